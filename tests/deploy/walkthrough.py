"""Types the commands of the operating pages into the shells of several hosts, and compares the output with the pages."""

import contextlib
import itertools
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

from harness import BINARY, PATIENCE_S, ROOT, until
from machine import PATH, Machine
from ssh import SOCKET

NUMBERS = {"laptop": 1, "tokyo": 2, "paris": 3, "lima": 4, "oslo": 5}

# The pages copy files only to the home of root.
SCP = """#!/bin/sh -eu
[ "$1" != -r ] || shift
host=${2#root@}
cp -rp "$1" "/run/homes/${host%.example:}/"
"""

# Each command gets the variables and the umask that the previous one has left.
SHELL = """
cd /run/homes/$0
[ ! -e /run/shell ] || . /run/shell
eval "$1"
{ export -p; umask -p; } > /run/shell
"""

# A reader repeats these until the cluster has got that far. All other commands must succeed at once.
QUERY = re.compile(r"plimsoll (status|get|cluster members)\b")

ID = r"\b(?:[0-9a-f]{16}|[0-9a-f]{8})\b"

# What differs between two runs, apart from the ids of nodes and tokens.
VARYING = [
    r"\d{4}-?\d\d-?\d\dT\S+",
    r"(?<![\d.])\d+\.\d+\.\d+(?![\d.])\S*",
    r"[+-]?\b[\d.]+ (?:ms|s|B|KiB|MiB)\b",
    r"(?<=: )\d+(?=[,;)]|$)",
    r"is (?:silent|down): no contact for [^;]+",
    r"leader \w+ \(\w+\)",
]


def blocks(page, heading):
    """The language and the text of each block of commands, up to the next heading."""
    text = (ROOT / f"docs/operate/{page}.md").read_text()
    (section,) = [part for part in re.split(r"\n##+ ", text) if part.startswith(f"{heading}\n")]
    return re.findall(r"```(sh|console)\n(.*?)```", section, re.DOTALL)


def stable_lines(text):
    lines = [" ".join(re.sub("|".join(VARYING), "*", line).split()) for line in text.splitlines()]
    return [line for line in lines if line not in ["", "…"]]


class Host(Machine):
    def __init__(self, folder, name):
        super().__init__(folder)
        self.name = name
        self.outputs = (folder / f"output-{number}" for number in itertools.count())

    def type(self, script):
        """Returns the exit code, and the file with the output, to which commands in the background keep writing."""
        path = next(self.outputs)
        with path.open("a") as output:
            command = ["chroot", self.root, "bash", "-ec", SHELL, self.name, script]
            code = self.start(*command, stdin=subprocess.DEVNULL, stdout=output, stderr=output).wait(PATIENCE_S)
        return code, path

    def shell(self, script):
        code, output = self.type(script)
        assert code == 0, f"{self.name}: {script}\n{output.read_text()}"
        return output.read_text()

    def paste(self, script):
        """Returns the exit code and the output. As in a terminal, a failure must not end the shell."""
        _, path = self.type(f'set +e\n{script}\necho "exit code $?"')
        print(f"{self.name}$ {script}{path.read_text()}")
        output, is_open, code = path.read_text().rpartition("exit code ")
        assert is_open, "the shell was closed"
        return int(code), output

    def ip(self, *commands):
        enter = ["nsenter", f"--target={self.process.pid}", "--net", "ip", "-batch", "-"]
        subprocess.run(enter, input="\n".join(commands) + "\n", text=True, env={"PATH": PATH}, check=True)


class Site(contextlib.ExitStack):
    """Hosts on a network of their own. The first is the operator's laptop, which has the bridge."""

    def __init__(self, folder):
        super().__init__()
        self.folder = folder
        self.hosts = {}
        self.serials = itertools.count()
        # The real id for the first eight digits of each id in the pages.
        self.ids = {}

    def __getitem__(self, name):
        return self.hosts[name]

    def boot(self, name):
        serial = next(self.serials)
        folder = self.folder / f"{name}-{serial}"
        folder.mkdir()
        (self.folder / "homes" / name).mkdir(parents=True)
        host = self.hosts[name] = Host(folder, name).__enter__()
        self.callback(self.destroy, host)
        host.share(self.folder / "homes", "/run/homes", "rw")
        host.add_program("/usr/local/bin/scp", SCP)
        host.add_stand_in("/usr/local/bin/ssh", "ssh.py")
        host.start("chroot", host.root, "env", f"--chdir=/run/homes/{name}", "/usr/local/bin/ssh")
        names = "\n".join(f"192.0.2.{number} {other}.example" for other, number in NUMBERS.items())
        host.run('echo "$NAMES" >> /etc/hosts; touch /run/journal.log', NAMES=names)
        if name == "laptop":
            host.ip("link add name eth0 type bridge")
        else:
            peer = f"peer name eth0 netns {host.process.pid}"
            self["laptop"].ip(f"link add name port{serial} up master eth0 type veth {peer}")
        # A replacement has the same MAC address, so that no ARP entry has to expire.
        number = NUMBERS[name]
        host.ip(f"link set eth0 address 02:00:00:00:00:0{number} up", f"address add 192.0.2.{number}/24 dev eth0")
        return host

    def boot_with_binary(self, name):
        host = self.boot(name)
        host.share(BINARY.resolve().parent, "/run/built")
        host.run(f"ln -sf /run/built/{BINARY.resolve().name} /usr/local/bin/plimsoll")

    def destroy(self, host):
        """Ends the host's processes at once, and loses its disk. Its log and its home stay in the test's folder."""
        if host.process.poll() is None:
            (host.folder.parent / "journal.log").write_text(host.file("/run/journal.log").read_text())
            host.ip("link delete eth0")
            host.__exit__()
            (self.folder / "homes" / host.name).rename(host.folder.parent / "home")

    @contextlib.contextmanager
    def without_ssh(self, name):
        path = self.folder / "homes" / name / SOCKET
        hidden = path.rename(path.with_suffix(".hidden"))
        yield
        hidden.rename(path)

    def follow(self, block, *names):
        """Runs a block at once on all these hosts, or on those of its prompts. `node=tokyo` gets each host's name."""
        language, text = block
        if language == "sh":
            return on_each(names, lambda name: self[name].shell(text.replace("node=tokyo\n", f"node={name}\n")))
        _, *parts = re.split(r"(?m)^(\w*)[$#] (.*)\n", text)
        assert parts, text
        for prompt, command, shown in zip(parts[::3], parts[1::3], parts[2::3], strict=True):
            self.expect(self[prompt or names[0]], command, shown)

    def expect(self, host, command, shown):
        command = re.sub(ID, lambda found: self.ids[found[0][:8]][: len(found[0])], command)
        code, output = host.type(command)

        def is_as_shown():
            nonlocal code, output
            if code == 0 and self.has_lines(output.read_text(), shown):
                return True
            if QUERY.match(command):
                code, output = host.type(command)
            else:
                assert command.endswith("&"), f"{command} has exited with {code}, and the page shows:\n{shown}"
            return False

        try:
            until(f"{command} prints:\n{shown}", is_as_shown)
        finally:
            print(f"{host.name}$ {command}\n{output.read_text()}", end="")

    def has_lines(self, output, shown):
        """Whether the output has each line that is shown, in any order, as members are sorted by random ids."""
        lines = stable_lines(output)
        for line in stable_lines(shown):
            pattern = f"({ID})".join(map(re.escape, re.split(ID, line))).replace("…", ".*")
            found = next(filter(None, (re.fullmatch(pattern, real) for real in lines)), None)
            if not found:
                return False
            lines.remove(found[0])
            self.ids.update(zip((sample[:8] for sample in re.findall(ID, line)), found.groups(), strict=True))
        return True


def on_each(names, action):
    with ThreadPoolExecutor(len(names)) as pool:
        return list(pool.map(action, names))
