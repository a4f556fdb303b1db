"""The static programs: in a root without glibc, on an emulated ARM machine, and in one cluster with this machine's own program.

`cargo verify cross` builds them, and runs this file.
"""

import json
import os
import re
import shutil
import subprocess
from contextlib import contextmanager
from pathlib import Path

import pytest

from harness import BINARY, PATIENCE_S, ROOT, TOKEN, git, is_ok, own_host, until, write_program

X86_64 = Path(os.environ["PLIMSOLL_TEST_STATIC_X86_64"])
AARCH64 = Path(os.environ["PLIMSOLL_TEST_STATIC_AARCH64"])
TUTORIAL = (ROOT / "docs/start.md").read_text()
VARYING = r"\d{4}-\d\d-\d\dT\S+|\b(set-)?[0-9a-f]{7,}\b"

# Starts the demo in a network of its own, so that it gets the ports of the tutorial. Its arguments are the shell for the steps.
SESSION = """
ip link set lo up
cd /clone
: > /demo.log
target/debug/plimsoll dev >> /demo.log 2>&1 &
until grep -q 'Serving until' /demo.log; do kill -0 $! || exit; sleep 0.2; done
"$@" < /steps
kill $!
wait $!
"""

# It mounts only in its own namespace.
ENTER = 'mount --rbind /dev "$0/dev" && mount -t proc proc "$0/proc" && exec chroot "$0" /bin/sh -c "$@"'


def emulated(folder, page_bytes=4096):
    return write_program(folder / "arm/plimsoll", f'exec qemu-aarch64-static -p {page_bytes} "{AARCH64}" "$@"')


def add_with_private_libraries(root, name):
    """Debian's git and zsh need glibc. They get a copy in a place where no other program finds it."""
    private = root / "opt" / name
    private.mkdir(parents=True)
    program = shutil.which(name, path="/usr/bin")
    for file in [program, *re.findall(r"/\S+", subprocess.check_output(["ldd", program], text=True))]:
        shutil.copy(file, private)
    start = f"exec /opt/{name}/ld-linux-x86-64.so.2 --library-path /opt/{name} /opt/{name}/{name}"
    write_program(root / "bin" / name, f'{start} "$@"')


@pytest.fixture(scope="module")
def root(tmp_path_factory):
    """Like Alpine, it has BusyBox and no glibc."""
    root = tmp_path_factory.mktemp("root")
    for folder in ["bin", "dev", "proc", "tmp", "clone/target/debug"]:
        (root / folder).mkdir(parents=True)
    shutil.copy(shutil.which("busybox"), root / "bin")
    for name in set(subprocess.check_output(["busybox", "--list"], text=True).split()) - {"busybox"}:
        (root / "bin" / name).symlink_to("busybox")
    for name in ["git", "zsh"]:
        add_with_private_libraries(root, name)
    for name in ["upload-pack", "receive-pack"]:
        write_program(root / f"bin/git-{name}", f'exec git {name} "$@"')
    shutil.copytree(ROOT / "docs/decisions", root / "clone/docs/decisions")
    git(root / "clone", "init", "-q")
    git(root / "clone", "add", "docs")
    git(root / "clone", "commit", "-qm", "Add the decisions")
    shutil.copy(X86_64, root / "clone/target/debug/plimsoll")
    shutil.copy(ROOT / ".ci/trial", root)
    yield root
    shutil.rmtree(root)


def inside(root, script, *arguments):
    command = [shutil.which("unshare"), "--mount", "--net", "--pid", "--kill-child", "sh", "-c", ENTER, root, script]
    variables = {"PATH": "/bin:/usr/bin:/usr/sbin", "HOME": "/tmp"}
    options = {"capture_output": True, "text": True, "timeout": PATIENCE_S}
    return subprocess.run([*command, "sh", *arguments], env=variables, check=False, **options)


def test_a_program_for_glibc_does_not_start_in_that_root(root):
    shutil.copy("/usr/bin/true", root / "true")
    assert inside(root, "/true").returncode == 127


# Only an interactive zsh treats its input as if it were pasted.
@pytest.mark.parametrize("shell", ["sh", "zsh -f -i"])
def test_the_tutorial_works_without_glibc(root, shell):
    lines = "".join(re.findall(r"```console\n(.*?)```", TUTORIAL, re.DOTALL)).splitlines()
    (root / "steps").write_text("".join(f"{line[2:]}\n" for line in lines if line.startswith("$ ")))
    ran = inside(root, SESSION, *shell.split())
    assert ran.returncode == 0, ran.stderr + (root / "demo.log").read_text()
    shown = "\n".join(line for line in lines if not line.startswith("$ "))
    assert re.sub(VARYING, "*", ran.stdout).split() == re.sub(VARYING, "*", shown).split(), ran.stderr


def test_the_trial_passes_without_glibc(root):
    ran = inside(root, "ip link set lo up && /trial /clone/target/debug/plimsoll")
    assert ran.returncode == 0, ran.stderr


@pytest.mark.parametrize("page_bytes", [4096, 65536])
def test_the_trial_passes_on_arm(tmp_path, page_bytes):
    subprocess.run([ROOT / ".ci/trial", emulated(tmp_path, page_bytes)], check=True, timeout=5 * PATIENCE_S)


class Member:
    def __init__(self, folder, region):
        self.folder, self.region, self.host = folder, region, own_host()
        self.url = f"http://{self.host}:17171"
        self.variables = {"PLIMSOLL_CLUSTER_KEY_FILE": folder / "key", "PLIMSOLL_DRAIN_S": "0"}
        self.variables |= {"PLIMSOLL_TOKENS": f"acme:{TOKEN}:read+write+admin", "PATH": os.environ["PATH"]}

    def start(self, program, engine):
        self.program = program
        command = [program, "serve", "--data-dir", self.folder / self.region, "--engine", engine]
        command += ["--region", self.region, "--listen", f"{self.host}:17171", "--seed", self.seeds]
        command += ["--peer-listen", f"{self.host}:17172", "--advertise", f"{self.host}:17172"]
        self.process = subprocess.Popen(command, env=self.variables, stdout=subprocess.DEVNULL)
        until("the node listens", lambda: self.process.poll() is not None or is_ok(f"{self.url}/healthz"))
        assert self.process.poll() is None

    def run(self, *arguments):
        variables = {"PLIMSOLL_URL": self.url, "PLIMSOLL_TOKEN": TOKEN, "PATH": os.environ["PATH"]}
        return subprocess.check_output([self.program, *arguments], env=variables, text=True, timeout=PATIENCE_S)

    def ask(self, *arguments):
        return json.loads(self.run("--output", "json", *arguments))


@contextmanager
def running(members, programs, engine):
    """Ends with a crash, so that the next program also has to replay a journal."""
    started = []
    try:
        for member, program in zip(members, programs, strict=True):
            started.append(member)
            member.start(program, engine)
        yield
    finally:
        for member in started:
            member.process.kill()
            member.process.wait()


def digests(members):
    return {member.ask("status")["digest"] for member in members}


@pytest.mark.parametrize("engine", ["fjall", "sled", "redb"])
def test_arm_and_x86_64_form_a_cluster_and_open_each_others_data(tmp_path, engine):
    arm = emulated(tmp_path)
    subprocess.run([arm, "cluster", "key", "--out", tmp_path / "key"], check=True)
    members = [Member(tmp_path, region) for region in ["eu", "us", "ap"]]
    for member in members:
        member.seeds = ",".join(f"{other.host}:17172" for other in members)
    write_program(tmp_path / "site/start", "echo hello")

    with running(members, [arm, X86_64, BINARY], engine):
        members[0].run("cluster", "init")
        for member in members:
            member.run("set", f"specs/{member.region}", "in_review", "--attribute", "priority=2.5")
        package = (
            members[0].run("packages", "push", tmp_path / "site", "--producer", "ci", "--subject", "test").split()[-1]
        )
        until("all have the same data", lambda: len(digests(members)) == 1)
        lists = [member.ask("list") for member in members]
        assert len(lists[0]["items"]) == 3
        assert lists[0] == lists[1] == lists[2]

    # Each runs alone, so its data cannot come from another member.
    for member, program in zip(members, [BINARY, arm, arm], strict=True):
        with running([member], [program], engine):
            until("the node is ready", lambda member=member: is_ok(f"{member.url}/readyz"))
            assert member.ask("list") == lists[0]

    with running(members, [BINARY, arm, X86_64], engine):
        until("the ledger has a leader", lambda: members[1].ask("status")["ledger"]["leader"])
        members[1].run("packages", "pull", package, tmp_path / "copy")
        assert (tmp_path / "copy/start").read_text() == (tmp_path / "site/start").read_text()
