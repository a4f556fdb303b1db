"""Builds the Debian package, and installs, upgrades and purges it in a throwaway copy of this machine.

systemd does not run in the copy: systemctl.py stands in for it.
"""

import re
import shutil
import subprocess

import pytest

from harness import TRANSITION, until
from machine import Machine, need
from walkthrough import blocks

UNITS = ["plimsoll.service", "plimsoll-backup.service", "plimsoll-backup.timer"]
TOKEN_FILES = [f"/etc/plimsoll/{name}.env" for name in ["tokens", "acme", "admin", "backup"]]


def jobs(machine):
    """What systemd was asked to start and stop since the last call."""
    log = machine.file("/run/systemctl.log")
    lines = log.read_text().splitlines()
    log.write_text("")
    return lines


def install(machine, package):
    shutil.copy(package, machine.file("/tmp"))
    machine.run(f"dpkg --no-triggers --install /tmp/{package.name}")


@pytest.fixture(scope="module")
def packages(tmp_path_factory, debian_package):
    """The package, and the same with a later version."""
    folder = tmp_path_factory.mktemp("packages")
    subprocess.check_call(["dpkg-deb", "--raw-extract", debian_package, folder / "tree"])
    control = folder / "tree/DEBIAN/control"
    control.write_text(re.sub(r"(?m)^(Version: .*)$", r"\1+1", control.read_text()))
    subprocess.check_call(["dpkg-deb", "-Znone", "--root-owner-group", "--build", folder / "tree", folder / "next.deb"])
    yield debian_package, folder / "next.deb"
    shutil.rmtree(folder)


@pytest.fixture
def machine(tmp_path):
    need("systemd-analyze")
    with Machine(tmp_path) as machine:
        machine.prepare_for_services()
        yield machine


def test_the_package_gives_a_node_that_serves_and_can_be_backed_up(machine, packages):
    install(machine, packages[0])
    version = machine.run("plimsoll --version").split()[1]
    assert packages[0].name == f"plimsoll_{version}_{machine.run('dpkg --print-architecture').strip()}.deb"
    assert "libc6 (>= " in machine.run("dpkg-query --show --showformat '${Depends}' plimsoll")
    assert machine.run("dpkg --verify plimsoll") == ""
    assert "plimsoll" in machine.run("zcat /usr/share/man/man1/plimsoll-serve.1.gz")
    assert "plimsoll" in machine.run("bash -c '. /usr/share/bash-completion/completions/plimsoll; complete -p'")
    assert machine.run("head -1 /usr/share/zsh/vendor-completions/_plimsoll") == "#compdef plimsoll\n"
    assert "complete -c plimsoll" in machine.run("cat /usr/share/fish/vendor_completions.d/plimsoll.fish")
    assert "plimsoll" not in machine.run(f"systemd-analyze verify {' '.join(UNITS)} 2>&1")
    alerts = machine.run("cat /usr/share/plimsoll/deploy/prometheus/alerts.yml")
    pages = " ".join(set(re.findall(r"section: (\S+)#", alerts)))
    assert pages
    machine.run(f"cd /usr/share/plimsoll; ls {pages} deploy/prometheus/alertmanager.yml deploy/grafana/*.json")

    assert jobs(machine) == ["start plimsoll.service", "start plimsoll-backup.timer"]
    assert machine.run("systemctl is-enabled plimsoll.service plimsoll-backup.timer") == "enabled\nenabled\n"
    assert machine.run(f"stat -c '%a %U' {' '.join(TOKEN_FILES)}") == "600 root\n" * 4
    assert len(set(re.findall(r":plimsoll_local_([0-9a-f]{64}):", machine.file(TOKEN_FILES[0]).read_text()))) == 3

    assert [line.split()[3] for line in machine.run("ss -Hltn").splitlines()] == ["127.0.0.1:7171"]
    machine.run(f". /etc/plimsoll/acme.env; echo '{TRANSITION}' | plimsoll artifacts post -")
    machine.run("systemctl start plimsoll-backup")
    assert set(machine.run("find /var/backups/plimsoll -type f -printf '%u %m\n'").splitlines()) == {"plimsoll 600"}

    # The service respects the number that the folder was last given.
    machine.run("set -a; . /etc/plimsoll/backup.env; plimsoll backup /var/backups/plimsoll --keep 2")
    machine.run("systemctl start plimsoll-backup")
    assert len(machine.run("plimsoll restore /var/backups/plimsoll --list").splitlines()) == 2

    machine.run("install -d -o plimsoll /srv/other; echo BACKUP_DESTINATION=/srv/other >> /etc/plimsoll/backup.env")
    machine.run("systemctl start plimsoll-backup")
    assert machine.run("ls /srv/other") != ""

    # The operator's token reaches the packages of the tenant, and a reload revokes the token of its clients.
    machine.run(". /etc/plimsoll/acme.env; plimsoll packages push /etc/skel --producer ci --subject leak > /tmp/pushed")
    machine.run(". /etc/plimsoll/admin.env; plimsoll packages delete $(cut -d ' ' -f 1 /tmp/pushed)")
    machine.run("sed -i 's/=acme:[^,]*,/=/' /etc/plimsoll/tokens.env")
    machine.run("systemctl reload plimsoll")
    until("the token is refused", lambda: machine.attempt(". /etc/plimsoll/acme.env; plimsoll get spec-1")[0] == 2)
    machine.run(". /etc/plimsoll/admin.env; plimsoll get spec-1")


def test_the_manual_chooses_the_engine_before_the_first_start(machine, debian_package):
    machine.share(debian_package.parent, "/tmp/target/debian")
    ((_, commands),) = blocks("install", "Choose a storage engine")
    machine.run(f"cd /tmp\n{commands}")
    assert jobs(machine) == ["start plimsoll-backup.timer", "start plimsoll.service"]
    assert {"fjall", "sled"} & set(machine.run("ls /var/lib/plimsoll").split()) == {"sled"}
    assert machine.run("systemctl is-enabled plimsoll.service") == "enabled\n"
    machine.run(". /etc/plimsoll/acme.env; plimsoll set spec-0 in_review")


def test_invalid_settings_fail_a_reload_and_a_restart(machine, packages):
    def status():
        return machine.run(". /etc/plimsoll/admin.env; plimsoll status")

    install(machine, packages[0])
    assert machine.attempt("sed -i s/+write/+wirte/ /etc/plimsoll/tokens.env; systemctl reload plimsoll")[0] == 1
    until("the status shows the failure", lambda: "reload" in status())
    machine.run("sed -i s/+wirte/+write/ /etc/plimsoll/tokens.env; systemctl reload plimsoll")
    until("the failure is gone", lambda: "reload" not in status())
    assert machine.attempt("echo 'regoin = 1' >> /etc/plimsoll/plimsoll.toml; systemctl restart plimsoll")[0] == 1


def test_an_upgrade_keeps_tokens_and_settings_and_a_purge_keeps_data(machine, packages):
    install(machine, packages[0])
    machine.run(f". /etc/plimsoll/acme.env; echo '{TRANSITION}' | plimsoll artifacts post -")
    machine.run("echo 'cache_mib = 32' >> /etc/plimsoll/plimsoll.toml")
    settings, tokens = machine.run("cat /etc/plimsoll/*"), machine.run("cat /etc/plimsoll/tokens.env")
    jobs(machine)

    install(machine, packages[1])
    assert machine.run("dpkg-query --show plimsoll").endswith("+1\n")
    assert machine.run("cat /etc/plimsoll/*") == settings
    assert jobs(machine) == ["restart plimsoll.service", "start plimsoll-backup.timer"]

    machine.run("touch /var/backups/plimsoll/kept; dpkg --purge plimsoll")
    assert jobs(machine) == ["stop plimsoll-backup.timer plimsoll-backup.service plimsoll.service"]
    assert machine.run("find /etc/systemd /usr/bin/ -name 'plimsoll*'") == ""
    assert not machine.file("/etc/plimsoll").exists()
    assert machine.file("/var/backups/plimsoll/kept").exists()

    install(machine, packages[0])
    assert machine.run("cat /etc/plimsoll/tokens.env") != tokens
    assert "in_review" in machine.run(". /etc/plimsoll/acme.env; plimsoll get spec-1")


def test_the_choices_of_the_operator_stay(machine, packages):
    install(machine, packages[0])
    machine.run("systemctl disable plimsoll.service plimsoll-backup.timer; systemctl stop plimsoll.service")
    jobs(machine)
    install(machine, packages[1])
    assert jobs(machine) == []
    assert machine.attempt("systemctl is-enabled plimsoll.service plimsoll-backup.timer")[1] == "disabled\n" * 2

    machine.run("dpkg --purge plimsoll; mkdir /etc/plimsoll; echo PLIMSOLL_TOKENS=own:one > /etc/plimsoll/tokens.env")
    install(machine, packages[0])
    assert machine.run("cat /etc/plimsoll/*.env") == "PLIMSOLL_TOKENS=own:one\n"
