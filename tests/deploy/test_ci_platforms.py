"""CI jobs on a runner where the nodes' own program does not run: they take the program of the same release."""

import hashlib
import http.server
import io
import shutil
import tarfile
import threading
from contextlib import contextmanager

import pytest

from harness import BINARY, TOKEN, own_host, write_program
from test_ci import WITHOUT_LOADER, Job, down, project, succeeds
from test_release import WORKSPACE

__all__ = ["project"]

VERSION = WORKSPACE["version"]
FOLDER = f"/acme/plimsoll/releases/download/v{VERSION}"
PLATFORMS = ["linux-x86_64-musl", "linux-aarch64-musl", "macos-x86_64", "macos-aarch64"]


def archive(platform):
    """Its program names its platform, and otherwise is the real one."""
    program = f'#!/bin/sh\n[ "$1" != platform ] || {{ echo {platform}; exit; }}\nexec "{BINARY}" "$@"\n'.encode()
    member = tarfile.TarInfo(f"plimsoll-{VERSION}-{platform}/plimsoll")
    member.size = len(program)
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:gz") as file:
        file.addfile(member, io.BytesIO(program))
    return packed.getvalue()


def release_files():
    files = {f"plimsoll-{VERSION}-{platform}.tar.gz": archive(platform) for platform in PLATFORMS}
    sums = "".join(f"{hashlib.sha256(body).hexdigest()}  {name}\n" for name, body in files.items())
    return {f"{FOLDER}/{name}": body for name, body in (files | {"SHA256SUMS": sums.encode()}).items()}


@contextmanager
def serve(files):
    """Like GitHub, it redirects each download. A number stands for a status. It yields the server, with its `url` and `tokens`."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.server.tokens.append(self.headers["Authorization"])
            if self.path.startswith(FOLDER):
                self.send_response(302)
                self.send_header("Location", f"/storage{self.path}")
                self.end_headers()
                return
            body = files.get(self.path.removeprefix("/storage").partition("?")[0], 404)
            self.send_response(body if isinstance(body, int) else 200)
            if isinstance(body, bytes):
                self.send_header("Plimsoll-Sha256", hashlib.sha256(body).hexdigest())
            self.end_headers()
            self.wfile.write(body if isinstance(body, bytes) else b"")

    with http.server.HTTPServer((own_host(), 0), Handler) as server:
        server.url = "http://{}:{}".format(*server.server_address)
        server.releases = f"{server.url}/acme/plimsoll/releases/download"
        server.tokens = []
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        try:
            yield server
        finally:
            server.shutdown()


def become(job, system, machine):
    write_program(job.folder / "bin/uname", f"case $1 in -s) echo {system} ;; -m) echo {machine} ;; esac")


def platform_of(job):
    return succeeds(job.run(".plimsoll/plimsoll", "platform")).stdout.strip()


@pytest.fixture
def mac(project, tmp_path):
    job = Job(project, tmp_path, PLIMSOLL_URL=f"{down()},{project.node.url}", PLIMSOLL_TOKEN=TOKEN)
    become(job, "Darwin", "arm64")
    (job.folder / "bin/sha256sum").unlink()
    (job.folder / "bin/shasum").symlink_to(shutil.which("shasum"))
    return job


@pytest.mark.parametrize(("machine", "platform"), [("arm64", "macos-aarch64"), ("x86_64", "macos-x86_64")])
def test_a_mac_gets_the_release_of_the_node_and_keeps_its_token_to_itself(mac, machine, platform):
    become(mac, "Darwin", machine)
    with serve(release_files()) as server:
        succeeds(mac.fetch(PLIMSOLL_RELEASES=f"{server.releases}/"))
    assert (platform_of(mac), mac.fetched()) == (platform, ["plimsoll"])
    assert set(server.tokens) == {None}


@pytest.mark.parametrize("machine", ["x86_64", "aarch64"])
def test_alpine_gets_the_static_program(mac, machine):
    become(mac, "Linux", machine)
    node = {"/client": WITHOUT_LOADER, "/healthz": f'{{"status":"ok","version":"{VERSION}"}}'.encode()}
    with serve(release_files() | node) as server:
        succeeds(mac.fetch(PLIMSOLL_URL=server.url, PLIMSOLL_RELEASES=server.releases))
    assert platform_of(mac) == f"linux-{machine}-musl"


def test_the_action_finds_the_releases_of_its_own_repository(mac):
    mac.context["github.action_repository"] = "acme/plimsoll"
    with serve(release_files()) as server:
        mac.variables["GITHUB_SERVER_URL"] = server.url
        succeeds(mac.action({"command": "deployed", "package": "HEAD", "environment": "mac"}))
    assert mac.bash("plimsoll platform").stdout == "macos-aarch64\n"


def test_without_a_release_the_message_names_the_variable_and_the_files(mac):
    with serve({}) as server:
        for ran in [mac.fetch(), mac.fetch(PLIMSOLL_RELEASES=server.releases), mac.action({})]:
            assert (ran.returncode, mac.fetched()) == (5, [])
            assert f"PLIMSOLL_RELEASES to a URL below which v{VERSION}/plimsoll-{VERSION}-macos-aarch64" in ran.stderr


@pytest.mark.parametrize(
    ("name", "body", "code", "message"),
    [
        (f"plimsoll-{VERSION}-macos-aarch64.tar.gz", archive("other"), 1, "but its line in SHA256SUMS is "),
        ("SHA256SUMS", b"<h1>Sign in</h1>", 1, "its line in SHA256SUMS is missing"),
        ("SHA256SUMS", 503, 3, "answered 503"),
    ],
    ids=["changed archive", "no checksum", "server is down"],
)
def test_a_bad_release_is_not_kept(mac, name, body, code, message):
    with serve(release_files() | {f"{FOLDER}/{name}": body}) as server:
        ran = mac.fetch(PLIMSOLL_RELEASES=server.releases)
    assert (ran.returncode, mac.fetched()) == (code, [])
    assert message in ran.stderr


def test_a_wrong_token_is_no_reason_to_take_a_release(mac):
    with serve(release_files()) as server:
        ran = mac.fetch(PLIMSOLL_RELEASES=server.releases, PLIMSOLL_TOKEN="token-that-no-node-has-ever-seen")
    assert (ran.returncode, server.tokens) == (2, [])


def test_windows_is_pointed_to_wsl(mac):
    become(mac, "MINGW64_NT-10.0-20348", "x86_64")
    ran = mac.fetch()
    assert ran.returncode == 5
    assert "WSL" in ran.stderr
