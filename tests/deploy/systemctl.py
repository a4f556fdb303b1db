"""Stands in for systemctl on a machine of machine.py.

It runs the commands of the installed units, with their user, variables and folders, but without their sandbox.
"""

import os
import re
import select
import shlex
import signal
import socket
import subprocess
import sys
from pathlib import Path


def assignments(path):
    return [tuple(line.split("=", 1)) for line in path.read_text().splitlines() if re.match(r"\w+=", line)]


class Service:
    def __init__(self, name):
        paths = [Path(folder, "systemd/system", name) for folder in ["/etc", "/lib"]]
        self.lines = assignments(next(path for path in paths if path.exists()))
        self.unit = dict(self.lines)
        self.pid_file = Path(f"/run/{name}.pid")

    def values(self, setting):
        return [value for key, value in self.lines if key == setting]

    def variables(self):
        # No load balancer has to notice that a node stops.
        variables = {"PATH": os.environ["PATH"], "PLIMSOLL_DRAIN_S": "0"}
        variables.update(word.split("=", 1) for value in self.values("Environment") for word in shlex.split(value))
        for value in self.values("EnvironmentFile"):
            path = Path(value.removeprefix("-"))
            if path.exists() or not value.startswith("-"):
                variables.update(assignments(path))
        return variables

    def spawn(self, line, **given):
        variables = self.variables() | given
        command = [re.sub(r"\$\{(\w+)}", lambda found: variables[found[1]], word) for word in shlex.split(line)]
        user = {"user": self.unit["User"], "group": self.unit["Group"], "extra_groups": []}
        with open("/run/journal.log", "a") as journal:
            files = {"stdin": subprocess.DEVNULL, "stdout": journal, "stderr": journal, "cwd": "/"}
            umask = int(self.unit["UMask"], 8)
            return subprocess.Popen(command, env=variables, umask=umask, start_new_session=True, **user, **files)

    def run(self, setting, **given):
        for line in self.values(setting):
            if self.spawn(line, **given).wait() != 0:
                sys.exit(f"failed: {line}")

    def start(self):
        if self.pid_file.exists():
            return
        for setting, parent in [("RuntimeDirectory", "/run"), ("StateDirectory", "/var/lib")]:
            for name in self.values(setting):
                mode = self.unit[f"{setting}Mode"]
                subprocess.check_call(["install", "-d", "-m", mode, "-o", self.unit["User"], f"{parent}/{name}"])
        self.run("ExecStartPre")
        {"oneshot": lambda: self.run("ExecStart"), "notify": self.start_until_notified}[self.unit["Type"]]()

    def start_until_notified(self):
        path = f"/run/notify-{os.getpid()}"
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notices:
            notices.bind(path)
            os.chmod(path, 0o666)
            process = self.spawn(self.unit["ExecStart"], NOTIFY_SOCKET=path)
            readable, _, _ = select.select([notices, os.pidfd_open(process.pid)], [], [], 120)
            if notices not in readable or b"READY=1" not in notices.recv(4096):
                sys.exit("the service has not started")
        self.pid_file.write_text(str(process.pid))

    def stop(self):
        if not self.pid_file.exists():
            return
        process = os.pidfd_open(int(self.pid_file.read_text()))
        signal.pidfd_send_signal(process, signal.SIGTERM)
        if not select.select([process], [], [], int(self.unit["TimeoutStopSec"]))[0]:
            sys.exit("the service has not stopped")
        self.pid_file.unlink()

    def restart(self):
        self.stop()
        self.start()

    def reload(self):
        self.run("ExecReload", MAINPID=self.pid_file.read_text())


def main(arguments):
    verb, *names = [word for word in arguments if not word.startswith("-")]
    names = [name if "." in name else f"{name}.service" for name in names]
    if verb in ["start", "stop", "restart", "reload"]:
        with open("/run/systemctl.log", "a") as log:
            print(verb, *names, file=log)
        for name in names:
            if name.endswith(".service"):
                getattr(Service(name), verb)()
    elif verb == "is-active":
        sys.exit(0 if Service(names[0]).pid_file.exists() else 3)
    elif verb != "daemon-reload":
        offline = [word for word in arguments if word != "--now"]
        os.execve("/bin/systemctl.real", ["systemctl", *offline], {**os.environ, "SYSTEMD_OFFLINE": "1"})


if __name__ == "__main__":
    main(sys.argv[1:])
