"""Throwaway copies of this machine, on which tests install software as root."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

from harness import cannot_run

PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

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

# Without lists of packages, apt starts quickly and cannot download anything.
APT_SETTINGS = """
Dir::Etc::SourceList "/dev/null";
Dir::Etc::SourceParts "/dev/null";
Dpkg::Options { "--no-triggers"; };
APT::Get::Assume-Yes "true";
APT::Install-Recommends "false";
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

    def share(self, folder, target, mode="ro"):
        """Mounts a folder of the real machine in the copy."""
        self.run(f"mkdir -p {target}")
        assert self.start("mount", "--bind", "-o", mode, folder, f"{self.root}{target}").wait() == 0

    def add_program(self, path, text):
        self.file("/tmp/program").write_text(text)
        self.run(f"install /tmp/program {path}")

    def add_stand_in(self, path, script):
        python = shutil.which("python3", path="/usr/bin") or Path(sys.executable).resolve()
        self.add_program(path, f"#!{python} -IS\n" + Path(__file__).with_name(script).read_text())

    def prepare_for_services(self):
        """Makes the copy a server on which apt works offline, and which seems to run systemd."""
        need("systemctl", "apt", "ss")
        self.run("rm -f /usr/sbin/policy-rc.d /usr/local/bin/plimsoll /var/lib/man-db/auto-update")
        # Images for containers have dpkg leave out manual pages.
        self.run("rm -f /etc/dpkg/dpkg.cfg.d/* /etc/apt/apt.conf.d/*; mkdir -p /run/systemd/system")
        self.run('echo "$TEXT" > /etc/apt/apt.conf; mv /bin/systemctl /bin/systemctl.real', TEXT=APT_SETTINGS)
        self.add_stand_in("/bin/systemctl", "systemctl.py")
