"""Runs the services of compose.yaml as they stand there, each with its own address and volumes, without a container engine."""

import copy
import graphlib
import signal

import pytest
import yaml

from harness import PATIENCE_S, ROOT, TOKEN, TRANSITION, until
from machine import Machine
from test_container import Image

FOLDER = ROOT / "deploy/compose"
TEXT = (FOLDER / "compose.yaml").read_text()
COMPOSE = yaml.safe_load(TEXT.replace("$$", "$"))
SERVICES = COMPOSE["services"]
NODES = [name for name, service in SERVICES.items() if "ports" in service]

# Up to 0.1.6, the volumes had certificates and no key.
SETUP_WITH_CERTIFICATES = f"""
umask 077
plimsoll cluster tls ca --out /setup/cluster/ca
printf {TOKEN} > /setup/cluster/token
for node in eu us ap; do
    cd /nodes/$node
    plimsoll cluster tls node --ca /setup/cluster/ca --out tls --host $node
    cp /setup/cluster/token .
    echo 'tokens = [{{ tenant = "acme", secret = "{TOKEN}", scopes = ["read", "write", "admin"] }}]' > tokens.toml
    chown -R 10001:10001 .
done
"""


def services_with_certificates():
    services = copy.deepcopy(SERVICES)
    services["setup"]["command"] = [SETUP_WITH_CERTIFICATES]
    services["ledger"]["command"] = ["until plimsoll cluster ledger init; do sleep 1; done"]
    for name in NODES:
        variables = services[name]["environment"]
        del variables["PLIMSOLL_CLUSTER_KEY_FILE"]
        variables.update(PLIMSOLL_TLS="/etc/plimsoll/tls", PLIMSOLL_PEER_LISTEN="0.0.0.0:7172")
    return services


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


def start(image, name, service):
    volumes = [image.volume(*volume.split(":")) for volume in service.get("volumes", [])]
    overrides = {key: service.get(key) for key in ["user", "entrypoint", "command"]}
    return image.start(volumes, service.get("environment", {}), network=name, **overrides)


def succeeds(image, name, program, *arguments):
    """Like `docker compose exec`."""
    return start(image, name, {**SERVICES[name], "entrypoint": [program], "command": list(arguments)}).wait() == 0


def is_healthy(image, name):
    return succeeds(image, name, *SERVICES[name]["healthcheck"]["test"][1:])


def up(image, services):
    """Like `docker compose up --wait`: a service may end only if another one waits for that. Returns the nodes."""
    started, jobs = {}, set()
    dependencies = {name: service.get("depends_on", {}) for name, service in services.items()}
    for name in graphlib.TopologicalSorter(dependencies).static_order():
        for other, dependency in dependencies[name].items():
            if dependency["condition"] == "service_completed_successfully":
                assert started[other].wait(PATIENCE_S) == 0, other
                jobs.add(other)
        started[name] = start(image, name, services[name])
    until("the nodes are healthy", lambda: all(is_healthy(image, name) for name in NODES))
    assert {name for name, process in started.items() if process.poll() is not None} == jobs
    return [started[name] for name in NODES]


def test_the_file_needs_no_variables_and_names_what_exists():
    assert "$" not in TEXT.replace("$$", ""), "Compose would replace it"
    for service in SERVICES.values():
        assert (FOLDER / service["build"]["context"] / service["build"]["dockerfile"]).is_file()
        assert {volume.split(":")[0] for volume in service.get("volumes", [])} <= COMPOSE["volumes"].keys()
    for name in NODES:
        assert SERVICES[name]["ports"] == [SERVICES[name]["environment"]["PLIMSOLL_ADVERTISE_HTTP"] + ":7171"]
    assert len({SERVICES[name]["ports"][0] for name in NODES}) == 3


@pytest.mark.parametrize("first", [SERVICES, services_with_certificates()], ids=["new", "volumes without a key"])
def test_three_regions_form_a_ledger_and_come_back_after_a_restart(tmp_path, first):
    with Machine(tmp_path) as machine:
        image = Image(machine)
        connect(image)
        nodes = up(image, first)
        secrets = machine.file("/../volumes/eu-config")
        token = (secrets / "token").read_text()

        def ask(node, script):
            return machine.attempt(script, PLIMSOLL_URL=f"http://{node}:7171", PLIMSOLL_TOKEN=token)

        def is_everywhere(script, text):
            return all(text in ask(node, script)[1] for node in NODES)

        assert ask("us", f"echo '{TRANSITION}' | plimsoll artifacts post -")[0] == 0
        assert ask("ap", "echo 'Before the restart.' | plimsoll directives put first -")[0] == 0
        until("all have the status", lambda: is_everywhere("plimsoll get spec-1", "in_review"))
        assert [machine.stop(node, signal.SIGTERM) for node in nodes] == [0, 0, 0]

        assert not is_healthy(image, "eu")

        up(image, SERVICES)
        assert ask("us", "echo 'After the restart.' | plimsoll directives put second -")[0] == 0
        until("all have the old directive", lambda: is_everywhere("plimsoll directives get first", "Before"))
        until("all have the new directive", lambda: is_everywhere("plimsoll directives get second", "After"))
        assert succeeds(image, "ap", "plimsoll", "tokens", "create", "ci", "--tenant", "acme", "--scope", "read")
        if first is SERVICES:
            backup_token = (secrets / "backup-token").read_text()
            machine.run("plimsoll backup /tmp/backup", PLIMSOLL_URL="http://eu:7171", PLIMSOLL_TOKEN=backup_token)
