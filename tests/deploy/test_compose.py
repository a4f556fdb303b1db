"""Runs the services of compose.yaml as they stand there, each with its own address and volumes, without a container engine."""

import graphlib
import json
import re
import signal

import yaml

from harness import ROOT, until
from test_container import Image
from test_debian import TRANSITION, Machine

FOLDER = ROOT / "deploy/compose"
TEXT = (FOLDER / "compose.yaml").read_text()
COMPOSE = yaml.safe_load(TEXT.replace("$$", "$"))
SERVICES = COMPOSE["services"]
NODES = [name for name, service in SERVICES.items() if "ports" in service]


def connect(image):
    """Gives each service a network namespace, and an address on a bridge under its name."""
    # By default a bridge has the MAC address of a port, and changes it when that port goes.
    image.outside("ip link add name hub address 02:00:00:00:00:01 type bridge")
    image.outside("ip address add 10.0.0.1/24 dev hub; ip link set hub up")
    for number, (name, service) in enumerate(SERVICES.items(), 2):
        image.outside(f"ip netns add {name}; ip -n {name} link set lo up")
        if service.get("network_mode") != "none":
            image.outside(
                f"ip link add name to-{name} up master hub type veth peer name eth0 netns {name};"
                f"ip -n {name} address add 10.0.0.{number}/24 dev eth0; ip -n {name} link set eth0 up"
            )
            image.machine.run(f"echo '10.0.0.{number} {name}' >> /etc/hosts")


def up(image):
    """Starts the services in the order of their dependencies, and waits for those that end."""
    running = {}
    dependencies = {name: service.get("depends_on", {}) for name, service in SERVICES.items()}
    for name in graphlib.TopologicalSorter(dependencies).static_order():
        service = SERVICES[name]
        for other, dependency in dependencies[name].items():
            if dependency["condition"] == "service_completed_successfully":
                assert running[other].wait() == 0, other
        volumes = [image.volume(*volume.split(":")) for volume in service["volumes"]]
        overrides = {key: service.get(key) for key in ["user", "entrypoint", "command"]}
        running[name] = image.start(volumes, service.get("environment", {}), network=name, **overrides)
    nodes = [running.pop(name) for name in NODES]

    def have_jobs_ended():
        assert all(node.poll() is None for node in nodes), "a node has not started"
        return all(job.poll() is not None for job in running.values())

    until("the jobs have ended", have_jobs_ended)
    assert {name: job.returncode for name, job in running.items()} == {"setup": 0, "ledger": 0}
    return nodes


def test_the_file_needs_no_variables_and_names_what_exists():
    assert "$" not in TEXT.replace("$$", ""), "Compose would replace it"
    for service in SERVICES.values():
        assert (FOLDER / service["build"]["context"] / service["build"]["dockerfile"]).is_file()
        assert {volume.split(":")[0] for volume in service["volumes"]} <= COMPOSE["volumes"].keys()
    for name in NODES:
        assert SERVICES[name]["ports"] == [SERVICES[name]["environment"]["PLIMSOLL_ADVERTISE_HTTP"] + ":7171"]
    assert len({SERVICES[name]["ports"][0] for name in NODES}) == 3


def test_three_regions_form_a_ledger_and_come_back_after_a_restart(tmp_path):
    with Machine(tmp_path) as machine:
        image = Image(machine)
        connect(image)
        nodes = up(image)
        secrets = machine.file("/../volumes/eu-config")
        token = (secrets / "token").read_text()
        assert re.fullmatch("[0-9a-f]{64}", token)
        assert not list(secrets.rglob("ca.key"))

        def ask(node, script):
            return machine.attempt(script, PLIMSOLL_URL=f"http://{node}:7171", PLIMSOLL_TOKEN=token)

        def is_everywhere(script, text):
            return all(text in ask(node, script)[1] for node in NODES)

        def regions_alive():
            status = json.loads(ask("eu", "plimsoll --output json status")[1])
            return {status["region"], *(other["region"] for other in status["members"] if other["state"] == "alive")}

        until("all regions are members", lambda: regions_alive() == {"eu", "us", "ap"})
        assert ask("us", f"echo '{TRANSITION}' | plimsoll post -")[0] == 0
        assert ask("ap", "echo 'Before the restart.' | plimsoll directive put first -")[0] == 0
        until("all have the status", lambda: is_everywhere("plimsoll get spec-1", "in_review"))
        assert [machine.stop(node, signal.SIGTERM) for node in nodes] == [0, 0, 0]

        up(image)
        assert ask("us", "echo 'After the restart.' | plimsoll directive put second -")[0] == 0
        until("all have the old directive", lambda: is_everywhere("plimsoll directive get first", "Before"))
        until("all have the new directive", lambda: is_everywhere("plimsoll directive get second", "After"))
        backup_token = (secrets / "backup-token").read_text()
        machine.run("plimsoll backup /tmp/backup", PLIMSOLL_URL="http://eu:7171", PLIMSOLL_TOKEN=backup_token)
