"""The manual's recipes for nginx, taken from their pages, with a real nginx in front of a real node."""

import base64
import http.client
import http.server
import json
import os
import re
import shutil
import socket
import subprocess
import threading
import time
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from urllib.parse import urlencode

import pytest

from harness import PATIENCE_S, ROOT, TOKEN, Node, cannot_run, own_host, until

PORT = 17171
# Debian's places. The first is not on the PATH of other users than root.
NGINX = shutil.which("nginx", path=f"{os.environ['PATH']}:/usr/sbin")
STREAM_MODULE = Path("/usr/lib/nginx/modules/ngx_stream_module.so")

BALANCER_PAGE = (ROOT / "docs/operate/load-balancer.md").read_text()
(LOCATION,) = re.findall(r"```nginx\n(.*?)```", (ROOT / "docs/operate/tokens-and-tls.md").read_text(), re.DOTALL)
UPSTREAM, STREAM = re.findall(r"```nginx\n(.*?)```", BALANCER_PAGE, re.DOTALL)
RECIPES = ["reverse proxy", "load balancer", "tcp"]

TOKEN_BYTES_MAX, CONSOLE_TOKEN_BYTES_MAX = 16 * 1024, 4000


def encode(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


class Issuer(http.server.HTTPServer):
    """Issues JWTs of any size. One document serves as its discovery document and as its key set."""

    def __init__(self, folder):
        super().__init__((own_host(), 0), self.Handler)
        self.url, self.folder = "http://{}:{}".format(*self.server_address), folder
        self.openssl("genpkey", "-algorithm", "ED25519", "-out", "key")
        public = self.openssl("pkey", "-in", "key", "-pubout", "-outform", "DER")[-32:]
        key = {"kty": "OKP", "crv": "Ed25519", "kid": "one", "x": encode(public)}
        self.document = json.dumps({"issuer": self.url, "jwks_uri": self.url, "keys": [key]}).encode()

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.end_headers()
            self.wfile.write(self.server.document)

    def openssl(self, *arguments):
        return subprocess.check_output(["openssl", *arguments], cwd=self.folder)

    def token(self, size):
        """A token of at most `size` bytes, and at least one less."""
        head, signature_bytes = encode(b'{"alg":"EdDSA","kid":"one"}'), 86
        claims = json.dumps({"iss": self.url, "aud": "plimsoll", "sub": "robot", "exp": int(time.time()) + 3600})
        padded = claims.ljust((size - len(head) - signature_bytes - 2) * 3 // 4)
        (self.folder / "text").write_text(text := f"{head}.{encode(padded.encode())}")
        return f"{text}.{encode(self.openssl('pkeyutl', '-sign', '-rawin', '-inkey', 'key', '-in', 'text'))}"


@pytest.fixture(scope="module")
def issuer(tmp_path_factory):
    with Issuer(tmp_path_factory.mktemp("issuer")) as issuer:
        threading.Thread(target=issuer.serve_forever, args=[0.01]).start()
        yield issuer
        issuer.shutdown()


@pytest.fixture(scope="module")
def node(tmp_path_factory, issuer):
    folder = tmp_path_factory.mktemp("node")
    rule = 'claims = { sub = "robot" }\ntenant = "acme"\nscopes = ["read"]'
    config = f'[[issuers]]\nurl = "{issuer.url}"\naudience = "plimsoll"\n[[issuers.rules]]\n{rule}\n'
    (folder / "plimsoll.toml").write_text(config)
    with Node(folder / "data", "--config", folder / "plimsoll.toml") as node:
        until("the node has the keys", lambda: read(node.host, issuer.token(500)) == 200)
        yield node


def configuration(recipe, host, upstreams):
    """The recipe, with no other changes than its addresses."""
    remaining = iter(upstreams)

    def with_upstreams(text):
        return re.sub(r"[\w.]+:7171", lambda _: f"{next(remaining)}:{PORT}", text)

    head = "daemon off; master_process off; pid nginx.pid; events {}"
    if recipe == "tcp":
        if not STREAM_MODULE.exists():
            cannot_run("nginx has no module stream")
        stream = with_upstreams(STREAM).replace("listen 7171", f"listen {host}:{PORT}")
        return f"load_module {STREAM_MODULE}; {head} {stream}"
    if recipe == "load balancer":
        (proxy_pass,) = re.findall(r"`(proxy_pass .*?;)`", BALANCER_PAGE)
        upstream, location = with_upstreams(UPSTREAM), re.sub(r"proxy_pass .*?;", proxy_pass, LOCATION)
    else:
        upstream, location = "", with_upstreams(LOCATION)
    paths = " ".join(f"{name}_temp_path {name};" for name in ["client_body", "proxy", "fastcgi", "scgi", "uwsgi"])
    return f"{head} http {{ access_log off; {paths} {upstream} server {{ listen {host}:{PORT}; {location} }} }}"


@contextmanager
def nginx(folder, recipe, upstreams):
    """Yields its host."""
    if not NGINX:
        cannot_run("nginx is not installed")
    host = own_host()
    (folder / "nginx.conf").write_text(configuration(recipe, host, upstreams))
    with subprocess.Popen([NGINX, "-p", folder, "-c", "nginx.conf", "-e", "stderr"]) as process:
        try:
            # It writes this file once it listens.
            until("nginx listens or has ended", lambda: process.poll() is not None or (folder / "nginx.pid").exists())
            assert process.poll() is None, "nginx has refused the recipe"
            yield host
        finally:
            process.kill()


@contextmanager
def lost_host():
    """A host that drops all attempts to connect, as the queue of its listener is full."""
    with ExitStack() as stack:
        listener = stack.enter_context(socket.create_server((own_host(), PORT), backlog=0))
        stack.enter_context(socket.create_connection(listener.getsockname()))
        with pytest.raises(TimeoutError):
            socket.create_connection(listener.getsockname(), timeout=0.2)
        yield listener.getsockname()[0]


def send(host, method, path, body=None, headers=None, timeout=PATIENCE_S):
    with closing(http.client.HTTPConnection(host, PORT, timeout=timeout)) as connection:
        connection.request(method, path, body, headers or {})
        response = connection.getresponse()
        response.read()
        return response


def read(host, token):
    return send(host, "GET", "/projections", headers={"Authorization": f"Bearer {token}"}).status


def transition(name):
    return json.dumps({"artifact_id": name, "transition_id": name, "status": "open", "produced_refs": []})


@pytest.mark.parametrize("recipe", RECIPES)
def test_the_largest_tokens_read_and_sign_in_to_the_console(tmp_path, node, issuer, recipe):
    with nginx(tmp_path, recipe, [node.host] * 3) as host:
        assert read(host, issuer.token(TOKEN_BYTES_MAX)) == 200
        form = urlencode({"token": issuer.token(CONSOLE_TOKEN_BYTES_MAX)})
        signed_in = send(host, "POST", "/console/sign-in", form, {"Origin": f"http://{host}:{PORT}"})
        assert signed_in.status == 303
        session = {"Cookie": signed_in.getheader("Set-Cookie").split(";")[0]}
        assert send(host, "GET", "/console", headers=session).status == 200


@pytest.mark.parametrize("recipe", ["load balancer", "tcp"])
def test_a_lost_region_delays_a_write_by_less_than_the_timeout_of_a_command(tmp_path, node, recipe):
    headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": "application/json"}
    with lost_host() as lost, nginx(tmp_path, recipe, [lost, node.host, node.host]) as host:
        for turn in range(3):
            body = transition(f"{tmp_path.name}-{turn}")
            assert send(host, "POST", "/projections/transitions", body, headers, timeout=10).status == 201


def test_nginx_waits_for_responses_that_take_minutes():
    for recipe, directive in [(LOCATION, "proxy_read_timeout"), (STREAM, "proxy_timeout")]:
        assert int(re.search(rf"^ *{directive} (\d+)m;", recipe, re.MULTILINE)[1]) >= 10


@pytest.mark.parametrize(
    ("recipe", "is_chunked"), [("reverse proxy", False), ("load balancer", False), ("tcp", False), ("tcp", True)]
)
def test_a_large_batch_is_answered_to_its_last_line(tmp_path, node, recipe, is_chunked):
    stated_max = int(re.search(r"`Content-Length` of at most (\d+) MiB", BALANCER_PAGE)[1]) << 20
    size = stated_max + 20_000_000 if recipe == "tcp" else stated_max
    # Blanks leave the node little to do.
    lines = [transition(f"{tmp_path.name}-{number}").ljust(8191) + "\n" for number in range(size // 8192)]
    (tmp_path / "batch").write_text("".join(lines))
    headers = [f"Authorization: Bearer {TOKEN}", "Content-Type: application/x-ndjson"]
    headers += ["Transfer-Encoding: chunked"] * is_chunked
    with nginx(tmp_path, recipe, [node.host] * 3) as host:
        curl = ["curl", "-sS", "--noproxy", "*", "-X", "POST", "-T", tmp_path / "batch"]
        curl += [f"-H{header}" for header in headers]
        answers = subprocess.check_output([*curl, f"{host}:{PORT}/projections/transitions/batch"], timeout=PATIENCE_S)
    (tmp_path / "batch").unlink()
    assert [json.loads(answer)["status"] for answer in answers.splitlines()] == [201] * len(lines)
