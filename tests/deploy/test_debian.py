"""Builds the Debian package, and installs, upgrades and purges it in a throwaway copy of this machine.

systemd does not run in the copy: the tests record what the package asks of it, and run the commands of the units themselves.
"""

import os
import re
import shlex
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

from harness import BINARY, ROOT, cannot_run, until

PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
TRANSITION = '{"artifact_id": "spec-1", "transition_id": "t-1", "status": "in_review", "produced_refs": []}'
UNITS = ["plimsoll.service", "plimsoll-backup.service", "plimsoll-backup.timer"]
TOKEN_FILES = [f"/etc/plimsoll/{name}.env" for name in ["tokens", "acme", "admin", "backup"]]

# The first process of the namespaces. When its input ends, the kernel ends all processes and mounts in them.
BOOT = """
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs "$0"
cd "$0"
mkdir upper work root
mount -t overlay overlay -o lowerdir=/,upperdir=upper,workdir=work root
mount --rbind /dev root/dev
mount -t proc proc root/proc
mount -t tmpfs -o mode=755 tmpfs root/run
mount -t tmpfs tmpfs root/tmp
ip link set lo up
echo ready
read -r _
"""

SYSTEMCTL = """#!/bin/sh
case " $* " in
    *" start "* | *" restart "* | *" stop "*) echo "$*" >> /run/systemctl.log ;;
    *" daemon-reload "*) ;;
    *" is-active "*) exit 3 ;;
    *) SYSTEMD_OFFLINE=1 exec /bin/systemctl.real "$@" ;;
esac
"""


def need(*programs):
    if missing := [program for program in programs if not shutil.which(program, path=PATH)]:
        cannot_run(f"needs {', '.join(missing)}")


class Machine:
    """A copy-on-write view of this machine, with its own network and processes. To be used with `with`."""

    def __init__(self, folder):
        need("unshare", "nsenter", "ip", "pgrep")
        if os.geteuid() != 0 or subprocess.call(["unshare", "--mount", "--net", "true"]) != 0:
            cannot_run("needs root, for namespaces and an overlay")
        if Path("/etc/plimsoll").exists() or Path("/var/lib/plimsoll").exists():
            cannot_run("needs a machine on which Plimsoll is not installed")
        self.folder = folder / "machine"
        self.folder.mkdir()
        self.root = self.folder / "root"
        self.started = []
        command = ["unshare", "--mount", "--net", "--pid", "--fork", "--mount-proc", "sh", "-euc", BOOT, self.folder]
        self.process = subprocess.Popen(command, env={"PATH": PATH}, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def __enter__(self):
        if self.process.stdout.readline() != b"ready\n":
            cannot_run("cannot mount an overlay")
        return self

    def __exit__(self, *_):
        self.process.communicate()
        for process in self.started:
            process.wait()

    def file(self, path):
        """A file of the copy, as the test reaches it. Write only to /tmp and /run: an absolute link would lead out."""
        return Path(f"/proc/{self.process.pid}/root{self.root}{path}")

    def start(self, *command, variables=None, **options):
        """Starts a command in the namespaces, where the copy is at `root`."""
        pid = self.process.pid
        enter = ["nsenter", f"--target={pid}", "--mount", "--net", f"--pid=/proc/{pid}/ns/pid_for_children"]
        self.started.append(subprocess.Popen([*enter, *command], env={"PATH": PATH, **(variables or {})}, **options))
        return self.started[-1]

    def stop(self, process, signal_number):
        """Sends a signal to a started command, and returns its exit code."""
        os.kill(int(subprocess.check_output(["pgrep", "--parent", str(process.pid)])), signal_number)
        return process.wait()

    def attempt(self, script, **variables):
        """Runs a script as root of the copy, and returns its exit code and output."""
        command = ["chroot", self.root, "sh", "-euc", script]
        process = self.start(*command, variables=variables, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)
        output, _ = process.communicate()
        return process.returncode, output

    def run(self, script, **variables):
        code, output = self.attempt(script, **variables)
        assert code == 0, f"{script}\n{output}"
        return output


def assignments(text):
    return [tuple(line.split("=", 1)) for line in text.splitlines() if re.match(r"\w+=", line)]


def start_unit(machine, name, setting="ExecStart", **given):
    """Runs the commands of a setting with the user and the variables of the installed unit. Returns the last one."""
    lines = assignments(machine.file(f"/lib/systemd/system/{name}").read_text())
    unit = dict(lines)
    variables = dict(word.split("=", 1) for key, value in lines if key == "Environment" for word in shlex.split(value))
    variables.update(assignments(machine.file(unit["EnvironmentFile"]).read_text()), **given)
    if "RuntimeDirectory" in unit:
        machine.run(f"install -d -m {unit['RuntimeDirectoryMode']} -o {unit['User']} /run/{unit['RuntimeDirectory']}")
    user, process = f"--userspec={unit['User']}:{unit['Group']}", None
    for line in [value for key, value in lines if key in [f"{setting}Pre", setting]]:
        assert process is None or process.wait() == 0
        command = [re.sub(r"\$\{(\w+)}", lambda found: variables[found[1]], word) for word in shlex.split(line)]
        process = machine.start(
            "chroot", user, machine.root, *command, variables=variables, umask=int(unit["UMask"], 8)
        )
    return process


def start_node(machine):
    node = start_unit(machine, "plimsoll.service")
    ask = ". /etc/plimsoll/admin.env; plimsoll ledger status"
    until("the node answers or has ended", lambda: node.poll() is not None or machine.attempt(ask)[0] == 0)
    assert node.poll() is None, "the node has not started"
    return node


def jobs(machine):
    """What systemd was asked to start and stop since the last call."""
    log = machine.file("/run/systemctl.log")
    lines = log.read_text().splitlines()
    log.write_text("")
    return [" ".join(word for word in line.split() if not word.startswith("-")) for line in lines]


def install(machine, package):
    shutil.copy(package, machine.file("/tmp"))
    machine.run(f"dpkg --no-triggers --install /tmp/{package.name}")


def install_with_apt(machine, package):
    shutil.copy(package, machine.file("/tmp"))
    # Without lists of packages, apt starts quickly and cannot download anything.
    offline = "-o Dir::Etc::SourceList=/dev/null -o Dir::Etc::SourceParts=/dev/null -o Dpkg::Options::=--no-triggers"
    machine.run(f"cd /tmp; apt-get install --yes --no-install-recommends {offline} ./{package.name}")


@pytest.fixture(scope="module")
def packages(tmp_path_factory):
    """The package, and the same with a later version."""
    need("dpkg-deb", "dpkg-shlibdeps")
    folder = tmp_path_factory.mktemp("packages")
    variables = {"PATH": PATH, "DPKG_DEB_COMPRESSOR_TYPE": "none"}
    build = [ROOT / "deploy/debian/build", "--binary", BINARY, "--out", folder]
    first = Path(subprocess.check_output(build, env=variables, text=True, umask=0o077).strip())
    subprocess.check_call(["dpkg-deb", "--raw-extract", first, folder / "tree"])
    control = folder / "tree/DEBIAN/control"
    control.write_text(re.sub(r"(?m)^(Version: .*)$", r"\1+1", control.read_text()))
    subprocess.check_call(["dpkg-deb", "-Znone", "--root-owner-group", "--build", folder / "tree", folder / "next.deb"])
    yield first, folder / "next.deb"
    shutil.rmtree(folder)


@pytest.fixture
def machine(tmp_path):
    """A machine that seems to run systemd."""
    need("systemctl", "systemd-analyze", "apt-get", "ss")
    with Machine(tmp_path) as machine:
        machine.run("rm -f /usr/sbin/policy-rc.d /usr/local/bin/plimsoll /var/lib/man-db/auto-update")
        # Images for containers have dpkg leave out manual pages.
        machine.run("rm -f /etc/dpkg/dpkg.cfg.d/*; mkdir -p /run/systemd/system; touch /run/systemctl.log")
        machine.file("/tmp/systemctl").write_text(SYSTEMCTL)
        machine.run("mv /bin/systemctl /bin/systemctl.real; install /tmp/systemctl /bin/systemctl")
        yield machine


def test_the_package_gives_a_node_that_serves_and_can_be_backed_up(machine, packages):
    install_with_apt(machine, packages[0])
    version = machine.run("plimsoll --version").split()[1]
    assert packages[0].name == f"plimsoll_{version}_{machine.run('dpkg --print-architecture').strip()}.deb"
    assert "libc6 (>= " in machine.run("dpkg-query --show --showformat '${Depends}' plimsoll")
    assert machine.run("dpkg --verify plimsoll") == ""
    assert "plimsoll" in machine.run("zcat /usr/share/man/man1/plimsoll-serve.1.gz")
    assert "plimsoll" in machine.run("bash -c '. /usr/share/bash-completion/completions/plimsoll; complete -p'")
    assert machine.run("head -1 /usr/share/zsh/vendor-completions/_plimsoll") == "#compdef plimsoll\n"
    assert "complete -c plimsoll" in machine.run("cat /usr/share/fish/vendor_completions.d/plimsoll.fish")
    assert "plimsoll" not in machine.run(f"systemd-analyze verify {' '.join(UNITS)} 2>&1")

    assert jobs(machine) == ["start plimsoll.service"]
    assert machine.attempt("systemctl is-enabled plimsoll.service plimsoll-backup.timer")[1] == "enabled\ndisabled\n"
    assert machine.run(f"stat -c '%a %U' {' '.join(TOKEN_FILES)}") == "600 root\n" * 4
    assert len(set(re.findall(r":([0-9a-f]{64}):", machine.file(TOKEN_FILES[0]).read_text()))) == 3

    start_node(machine)
    assert [line.split()[3] for line in machine.run("ss -Hltn").splitlines()] == ["127.0.0.1:7171"]
    machine.run(f". /etc/plimsoll/acme.env; echo '{TRANSITION}' | plimsoll post -")
    assert start_unit(machine, "plimsoll-backup.service").wait() == 0
    assert set(machine.run("find /var/backups/plimsoll -type f -printf '%u %m\n'").splitlines()) == {"plimsoll 600"}

    machine.run("install -d -o plimsoll /srv/other; echo BACKUP_DESTINATION=/srv/other >> /etc/plimsoll/backup.env")
    assert start_unit(machine, "plimsoll-backup.service").wait() == 0
    assert machine.run("ls /srv/other") != ""

    # The operator's token reaches the packages of the tenant, and a reload revokes the token of its clients.
    machine.run(". /etc/plimsoll/acme.env; plimsoll push /etc/skel --producer ci --subject leak > /tmp/pushed")
    machine.run(". /etc/plimsoll/admin.env; plimsoll package $(cut -d ' ' -f 1 /tmp/pushed) --delete")
    machine.run("sed -i 's/=acme:[^,]*,/=/' /etc/plimsoll/tokens.env")
    node = machine.run("pgrep -u plimsoll -x plimsoll").strip()
    assert start_unit(machine, "plimsoll.service", "ExecReload", MAINPID=node).wait() == 0
    until("the token is refused", lambda: machine.attempt(". /etc/plimsoll/acme.env; plimsoll get spec-1")[0] == 2)
    machine.run(". /etc/plimsoll/admin.env; plimsoll get spec-1")


def test_an_upgrade_keeps_tokens_and_settings_and_a_purge_keeps_data(machine, packages):
    install(machine, packages[0])
    node = start_node(machine)
    machine.run(f". /etc/plimsoll/acme.env; echo '{TRANSITION}' | plimsoll post -")
    machine.run("echo 'cache_mib = 32' >> /etc/plimsoll/plimsoll.toml; systemctl enable plimsoll-backup.timer")
    settings, tokens = machine.run("cat /etc/plimsoll/*"), machine.run("cat /etc/plimsoll/tokens.env")
    jobs(machine)

    install(machine, packages[1])
    assert machine.run("dpkg-query --show plimsoll").endswith("+1\n")
    assert machine.run("cat /etc/plimsoll/*") == settings
    assert jobs(machine) == ["restart plimsoll.service", "start plimsoll-backup.timer"]

    assert machine.stop(node, signal.SIGINT) == 0
    machine.run("touch /var/backups/plimsoll/kept; dpkg --purge plimsoll")
    assert jobs(machine) == ["stop plimsoll-backup.timer plimsoll-backup.service plimsoll.service"]
    assert machine.run("find /etc/systemd /usr/bin/ -name 'plimsoll*'") == ""
    assert not machine.file("/etc/plimsoll").exists()
    assert machine.file("/var/backups/plimsoll/kept").exists()

    install(machine, packages[0])
    assert machine.run("cat /etc/plimsoll/tokens.env") != tokens
    start_node(machine)
    assert "in_review" in machine.run(". /etc/plimsoll/acme.env; plimsoll get spec-1")


def test_the_choices_of_the_operator_stay(machine, packages):
    install(machine, packages[0])
    jobs(machine)
    machine.run("systemctl disable plimsoll.service")
    install(machine, packages[1])
    assert jobs(machine) == []
    assert machine.attempt("systemctl is-enabled plimsoll.service")[1] == "disabled\n"

    machine.run("dpkg --purge plimsoll; mkdir /etc/plimsoll; echo PLIMSOLL_TOKENS=own:one > /etc/plimsoll/tokens.env")
    install(machine, packages[0])
    assert machine.run("cat /etc/plimsoll/*.env") == "PLIMSOLL_TOKENS=own:one\n"
