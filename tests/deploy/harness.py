"""Real nodes, repositories and waiting, for the tests of what is in deploy/."""

import os
import random
import shutil
import subprocess
import time
import urllib.error
import urllib.request
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
BINARY = Path(os.environ.get("PLIMSOLL_TEST_BINARY", ROOT / "target/debug/plimsoll"))

TOKEN = "token-of-the-tests-of-deployments"
TRANSITION = '{"artifact_id": "spec-1", "transition_id": "t-1", "status": "in_review", "produced_refs": []}'

# Far longer than anything takes, also beside a build.
PATIENCE_S = 120


def until(what, is_so):
    """Waits for a true value, and returns it."""
    deadline = time.monotonic() + PATIENCE_S
    while not (value := is_so()):
        assert time.monotonic() < deadline, f"timed out waiting until {what}"
        time.sleep(0.1)
    return value


def cannot_run(reason):
    """Skips a test that this machine cannot run. In CI that is a failure."""
    (pytest.fail if os.environ.get("CI") == "true" else pytest.skip)(reason)


def own_host():
    """A loopback address that no other test uses, so that any port is free there."""
    return f"127.{random.randrange(100, 250)}.{random.randrange(1, 250)}.{random.randrange(1, 250)}"


def is_ok(url):
    try:
        with urllib.request.urlopen(url, timeout=10):
            return True
    except (urllib.error.URLError, OSError):
        return False


def git(folder: Path, *arguments: str | Path) -> str:
    command = ["git", "-C", folder, "-c", "user.name=CI", "-c", "user.email=ci@acme.example", *arguments]
    variables = {"GIT_CONFIG_GLOBAL": "/dev/null", "PATH": str(Path(shutil.which("git")).parent)}
    return subprocess.check_output(command, env=variables, text=True).strip()


def commit(repository: Path, version: str) -> str:
    (repository / "version").write_text(version)
    git(repository, "add", ".")
    git(repository, "commit", "-qm", version)
    return git(repository, "rev-parse", "HEAD")


class Node:
    """A node with its data in `folder`, to be used with `with`. `arguments` go to `plimsoll serve`."""

    def __init__(self, folder, *arguments, host=None, tokens=f"acme:{TOKEN}:read+write+admin"):
        self.host = host or own_host()
        self.url = f"http://{self.host}:17171"
        command = [BINARY, "serve", "--data-dir", folder, "--listen", f"{self.host}:17171", *arguments]
        variables = {"PATH": os.environ["PATH"], "PLIMSOLL_TOKENS": tokens, "PLIMSOLL_DRAIN_S": "0"}
        self.process = subprocess.Popen(command, env=variables, stdout=subprocess.DEVNULL)

    def __enter__(self):
        until("the node listens or has ended", lambda: self.process.poll() is not None or is_ok(f"{self.url}/healthz"))
        assert self.process.poll() is None, "the node has not started"
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def run(self, *arguments, **options):
        """Runs the command line against this node, and returns its output."""
        variables = {"PATH": os.environ["PATH"], "PLIMSOLL_URL": self.url, "PLIMSOLL_TOKEN": TOKEN}
        return subprocess.check_output([BINARY, *arguments], env=variables, text=True, **options)


def write_program(path, script):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.unlink(missing_ok=True)
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(0o755)
    return path
