"""The commands of docs/operate/regions.md, against three Kubernetes clusters. `cargo verify regions` runs this file.

The tests share one store, and each leaves it whole.
"""

import base64
import json
import os
import re
import shutil
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import yaml

from control_plane import ISSUER, World
from harness import BINARY, PATIENCE_S, ROOT, until
from kubelet import PODS, containers_can_run, holds, is_ready

REGIONS = FIRST, SECOND, THIRD = "tokyo", "paris", "lima"
TWO_REGIONS = "regions=2"

ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount"
CONFIG = f"""
drain_s = 0

[[issuers]]
url = "{ISSUER}"
audience = "plimsoll"
keys_url = "https://kubernetes.default.svc/openid/v1/jwks"
ca_file = "{ACCOUNT}/ca.crt"
token_file = "{ACCOUNT}/token"

[[issuers.rules]]
claims = {{ sub = "system:serviceaccount:ci:smugglr" }}
tenant = "acme"
scopes = ["projections:read", "projections:write"]
author = "smugglr"
"""


def manual(heading):
    """The commands below a heading of the page."""
    section = (ROOT / "docs/operate/regions.md").read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return re.search(r"```bash\n(.*?)```", section, re.DOTALL)[1]


class Store(World):
    def shell(self, script):
        """Starts commands of the operator."""
        variables = {"PATH": f"{self.folder / 'bin'}:{os.environ['PATH']}", "HOME": self.folder}
        variables["KUBECONFIG"] = self.folder / "kubeconfig"
        command = [*self.network.enter, "unshare", "--pid", "--kill-child", "bash", "-ec", script]
        process = subprocess.Popen(command, cwd=self.folder, env=variables)
        self.started[-1].processes.append(process)
        return process

    def run(self, script):
        return self.shell(script).wait(5 * PATIENCE_S)

    def prepare(self, name):
        assert self.run(f"region={name}\n{manual('Prepare each region')}") == 0
        self.change(name, config=CONFIG, serviceAccountToken=True)

    def change(self, name, **values):
        file = self.folder / f"{name}.yaml"
        file.write_text(yaml.safe_dump({**yaml.safe_load(file.read_text()), **values}))

    def upgrade(self, name, *options):
        """Starts the page's upgrade of one region."""
        command = re.search(r"helm upgrade.*(?= \|\|)", manual("Upgrade"))[0]
        return self.shell(f"region={name}\n{command} {' '.join(options)}")

    def refusal_of_upgrade(self, name):
        """Tries an upgrade that the check must stop, and returns the last line of its log."""
        assert self.upgrade(name).wait(2 * PATIENCE_S) != 0
        log = max(self.regions[name].folder.glob("*.check.log"), key=os.path.getmtime)
        return log.read_text().splitlines()[-1]

    def nodes(self, *names):
        return [(self.regions[name], pod) for name in names or REGIONS for pod in PODS]

    def view(self, region, pod):
        return region.request(pod, "/cluster", token=self.admin) or {}

    def post(self, region, pod, artifact, ack="1", token=None):
        """Returns the status and the JSON of the response."""
        body = {"artifact_id": artifact, "transition_id": artifact, "status": "done", "produced_refs": []}
        options = {"token": token or self.token, "headers": {"Plimsoll-Ack": ack}}
        return region.send(pod, "/projections/transitions", method="POST", body=body, **options)

    def has(self, region, pod, artifact):
        return region.request(pod, f"/projections/{artifact}", token=self.token)

    def wait_until_whole(self):
        """Waits until each node is connected to eight others, and sees a voter in each region. Returns the one id."""
        ids = set()
        for region, pod in self.nodes():

            def is_whole(region=region, pod=pod):
                view = self.view(region, pod)
                if view.get("ledger", {}).get("state") != "ready":
                    return None
                others = [member for member in view["members"] if member["state"] != "gone"]
                voting = [node["region"] for node in [view, *others] if node["node_id"] in view["ledger"]["voters"]]
                is_connected = [member["connected"] for member in others] == [True] * 8
                return is_connected and sorted(voting) == sorted(REGIONS) and (view["cluster_id"], view["ledger"]["id"])

            ids.add(until(f"{pod} of {region.folder.name} sees the whole store", is_whole))
            until(f"{pod} is ready", lambda region=region, pod=pod: is_ready(region.pods().get(pod)))
        assert len(ids) == 1
        return ids.pop()


def uids(region):
    return {name: pod["metadata"]["uid"] for name, pod in region.pods().items()}


@pytest.fixture(scope="module")
def store(tmp_path_factory):
    """Follows the page, but installs the later regions first."""
    folder = tmp_path_factory.mktemp("regions")
    print(f"The logs are in {folder}")
    (folder / "deploy").symlink_to(ROOT / "deploy")
    (folder / "bin").mkdir()
    (folder / "bin/plimsoll").symlink_to(BINARY)
    with containers_can_run(), Store(folder) as store:
        store.add(*REGIONS)
        assert store.run(manual("Create the CA and the tokens")) == 0
        tokens = dict(line.split("=") for line in (folder / "tokens.env").read_text().splitlines())
        store.token, store.admin = tokens["tokens"].split(":")[1], tokens["admin"]
        for name in REGIONS:
            store.prepare(name)

        first, *later = manual("Install").splitlines()
        installations = [store.shell(command) for command in later]
        early = store.nodes(SECOND, THIRD)
        for region, pod in early:
            until(f"{pod} runs", lambda region=region, pod=pod: pod in region.nodes)
            region.wait_until_waiting(pod)
        holds("the later regions wait", lambda: all(store.post(*node, "early")[0] == 503 for node in early))
        assert not any(is_ready(region.pods()[pod]) for region, pod in early)
        for installation in [store.shell(first), *installations]:
            assert installation.wait(2 * PATIENCE_S) == 0
        store.id = store.wait_until_whole()
        yield store


def test_three_releases_are_one_store(store):
    for region in store.regions.values():
        assert region.data("ConfigMap", "plimsoll-bootstrap") is None
    for name, region in store.regions.items():
        assert store.post(region, PODS[1], f"from-{name}", TWO_REGIONS)[0] == 201
        region.write_directive(PODS[2], f"from-{name}", token=store.token)
    for region, pod in store.nodes():
        for name in REGIONS:
            until(f"{pod} has the post", lambda node=(region, pod), name=name: store.has(*node, f"from-{name}"))
            region.wait_for_directive(pod, f"from-{name}", token=store.token)


def encode(part):
    return base64.urlsafe_b64encode(part if isinstance(part, bytes) else json.dumps(part).encode()).decode().rstrip("=")


def test_tokens_of_service_accounts_pass_and_no_others(store):
    region, pod = store.regions[SECOND], PODS[0]
    kubectl = f"kubectl --context {SECOND}"
    assert store.run(f"{kubectl} create namespace ci; {kubectl} -n ci create serviceaccount smugglr") == 0
    token = region.token("ci", "smugglr", "plimsoll")
    for node in store.nodes(SECOND):
        assert store.post(*node, f"by-token-at-{node[1]}", token=token)[0] == 201

    def read(token):
        return region.send(pod, f"/projections/by-token-at-{pod}", token=token)

    header, body, signature = token.split(".")
    head, claims = (json.loads(base64.urlsafe_b64decode(f"{part}==")) for part in [header, body])

    def signed(**changes):
        """The API server issues no token for less than ten minutes, so its key signs one here."""
        text = f"{header}.{encode({**claims, **changes})}"
        sign = ["openssl", "dgst", "-sha256", "-sign", region.signing_keys[-1]]
        return f"{text}.{encode(subprocess.check_output(sign, input=text.encode()))}"

    stranger = region.token("ci", "default", "plimsoll")
    assert read(signed(exp=claims["exp"] + 1))[0] == 200
    assert read(stranger)[0] == 403
    for check, refused in {
        "expired": signed(exp=int(time.time()) - 1),
        "audience": region.token("ci", "smugglr", "another"),
        "algorithm": f"{encode({**head, 'alg': 'none'})}.{body}.",
        "signature": f"{header}.{encode({**claims, 'exp': claims['exp'] + 1})}.{signature}",
    }.items():
        status, problem = read(refused)
        assert status == 401, check
        assert check in problem["detail"]

    region.stop_api_server()
    region.start_api_server()
    region.wait_for_api_server()
    rotated = region.token("ci", "smugglr", "plimsoll")
    assert rotated.split(".")[0] != header
    assert read(rotated)[0] == 200

    region.stop_api_server()
    try:
        killed = region.nodes[pod]
        killed.kill()
        until("the node has restarted", lambda: region.nodes[pod] is not killed and region.request(pod, "/readyz"))
        assert [read(token)[0], read(rotated)[0]] == [200, 200]
    finally:
        region.start_api_server()
        region.wait_for_api_server()
    assert store.wait_until_whole() == store.id


def test_a_region_that_is_cut_off_serves_and_replaces_its_pods(store):
    region, other = store.regions[THIRD], store.regions[FIRST]
    region.set_connected(False)
    try:
        assert store.post(region, PODS[0], "cut-off")[0] == 201
        status, problem = store.post(region, PODS[0], "cut-off-twice", TWO_REGIONS)
        assert (status, problem["type"]) == (504, "urn:plimsoll:problem:under-replicated")
        other.write_directive(PODS[0], "without-one-region", token=store.token)

        def has_noticed(node):
            view = store.view(*node)
            return not any(m["connected"] for m in view["members"] if (m["region"] == THIRD) != (node[0] is region))

        until("both sides have noticed", lambda: all(map(has_noticed, store.nodes())))
        assert re.match(r"The voter \w+ is not connected", store.refusal_of_upgrade(FIRST))

        before = uids(region)
        store.change(THIRD, podAnnotations={"changed": "while cut off"})
        assert store.upgrade(THIRD).wait(3 * PATIENCE_S) == 0
        assert not uids(region).items() & before.items()
        for node in store.nodes(THIRD):
            assert store.has(*node, "cut-off")
    finally:
        region.set_connected(True)
    assert store.wait_until_whole() == store.id
    until("the post has left its region", lambda: store.has(other, PODS[0], "cut-off"))
    region.wait_for_directive(PODS[0], "without-one-region", token=store.token)


def test_the_regions_are_upgraded_one_after_another(store):
    before = {name: uids(region) for name, region in store.regions.items()}
    for name in REGIONS:
        store.change(name, podAnnotations={"changed": "everywhere"})
    assert store.run(manual("Upgrade")) == 0
    for name, region in store.regions.items():
        assert not uids(region).items() & before[name].items()
    assert store.wait_until_whole() == store.id


def test_a_destroyed_region_loses_no_write_that_two_regions_have_and_is_replaced(store):
    lost, survivor = store.regions[FIRST], store.regions[SECOND]
    lost_ids = [store.view(lost, pod)["node_id"] for pod in PODS]
    acknowledged, is_cut, has_answered_since = [], threading.Event(), threading.Event()

    def write(pod):
        for number in range(10_000):
            artifact, was_cut = f"load-{pod}-{number}", is_cut.is_set()
            status, _ = store.post(lost, pod, artifact, TWO_REGIONS)
            if status == 201:
                acknowledged.append(artifact)
            if was_cut:
                has_answered_since.set()
            if lost.is_over.is_set():
                return

    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(write, pod) for pod in PODS]
        try:
            until("writes are acknowledged", lambda: len(acknowledged) >= 200)
            # From here on, whatever the region acknowledges dies with it.
            lost.set_connected(False)
            is_cut.set()
            assert has_answered_since.wait(PATIENCE_S)
        finally:
            lost.kill()
        for writer in writers:
            writer.result()
    shutil.rmtree(lost.claims)

    def wait_for_writes(region, pod):
        missing = set(acknowledged)

        def has_all():
            missing.difference_update([artifact for artifact in missing if store.has(region, pod, artifact)])
            return not missing

        try:
            until(f"{pod} has all acknowledged writes", has_all)
        finally:
            print(f"{region.folder.name} lacks {len(missing)} of {len(acknowledged)} writes: {sorted(missing)[:10]}")

    for name in [SECOND, THIRD]:
        wait_for_writes(store.regions[name], PODS[0])
    assert store.post(survivor, PODS[0], "after-the-loss", TWO_REGIONS)[0] == 201
    survivor.write_directive(PODS[0], "after-the-loss", token=store.token)

    def forget(node_id):
        status, _ = survivor.send(PODS[0], f"/cluster/members/{node_id}", method="DELETE", token=store.admin)
        return status in (200, 204)

    for node_id in lost_ids:
        until("a lost member is removed", lambda node_id=node_id: forget(node_id))

    # It was the first region, and comes back as one that joins.
    store.add(FIRST)
    shutil.rmtree(store.folder / f"tls-{FIRST}")
    store.prepare(FIRST)
    assert store.run(manual("Replace a lost region")) == 0
    assert store.wait_until_whole() == store.id
    wait_for_writes(store.regions[FIRST], PODS[2])
    store.regions[FIRST].wait_for_directive(PODS[2], "after-the-loss", token=store.token)
