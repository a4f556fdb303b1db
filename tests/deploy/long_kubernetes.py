"""Follows docs/operate/kubernetes.md under the real kubelets of lab.py. `cargo verify kubernetes` runs this file.

The tests share one release, and each leaves it whole.
"""

import json
import re
import threading
import uuid
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager

import pytest
import yaml

from harness import ROOT, until
from kubelet import NAME, NAMESPACE, PODS, containers_can_run, holds, is_ready
from lab import REGISTRY, TAG, ZONES, Lab

VALUES = {
    "image": {"repository": f"{REGISTRY}/plimsoll", "tag": TAG},
    "tls": {"secret": "plimsoll-tls"},
    "backup": {"destination": "/backups/plimsoll", "claim": "backups"},
    "config": 'log_format = "json"',
}
BACKUP_CLAIM = {
    "apiVersion": "v1",
    "kind": "PersistentVolumeClaim",
    "metadata": {"name": "backups"},
    "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
}
UPGRADE = "helm upgrade plimsoll deploy/helm --reuse-values --wait --timeout 5m"


def manual(words):
    """The one block of commands on the page that has these words."""
    blocks = re.findall(r"```(?:ba)?sh\n(.*?)```", (ROOT / "docs/operate/kubernetes.md").read_text(), re.DOTALL)
    (block,) = (block for block in blocks if words in block)
    return block


class Release(Lab):
    def install(self):
        (self.folder / "deploy").symlink_to(ROOT / "deploy")
        (self.folder / "values.yaml").write_text(yaml.safe_dump(VALUES))
        # As in an installation of 0.1.6. The test of tokens adds the scope.
        create_tokens = manual("kubectl create namespace").replace("+tokens", "")
        self.token, self.admin = self.run(f"{create_tokens}echo $acme $admin").split()[-2:]
        self.run(f"kubectl label namespace {NAMESPACE} pod-security.kubernetes.io/enforce=restricted")
        self.run(manual("plimsoll cluster tls ca"))
        self.apply(BACKUP_CLAIM)
        self.run("helm install plimsoll deploy/helm --values values.yaml --wait --timeout 5m")
        self.run("kubectl exec plimsoll-0 -- cat /etc/plimsoll/tls/ca.pem > ca.pem")
        self.service_address = self.find("services", NAME)["spec"]["clusterIP"]

    def find(self, kind, name):
        return self.get(f"namespaces/{NAMESPACE}/{kind}/{name}") or {}

    def uids(self):
        return {pod: found["metadata"]["uid"] for pod in PODS if (found := self.find("pods", pod))}

    def zone(self, pod):
        return self.find("pods", pod)["spec"]["nodeName"]

    def volume(self, claim):
        return self.folder / "volumes" / self.find("persistentvolumeclaims", claim)["spec"]["volumeName"]

    def address(self, pod):
        return self.find("pods", pod).get("status", {}).get("podIP")

    def send(self, target, path, *, token=None, **options):
        """Sends one request to a pod or an address. Returns the status and the JSON, or `None, None`."""
        address = self.address(target) if target in PODS else target
        if not address:
            return None, None
        headers = {"Authorization": f"Bearer {token or self.token}"}
        trust = self.folder / "ca.pem", f"{NAME}.{NAMESPACE}.svc"
        return self.network.https((address, 7171), path, headers=headers, trust=trust, **{"timeout": 10, **options})

    def post(self, target, **options):
        """Posts to a new artifact. Returns the status, and the path at which to read it."""
        name = f"w-{uuid.uuid4().hex}"
        body = {"artifact_id": name, "transition_id": name, "status": "draft", "produced_refs": []}
        status, _ = self.send(target, "/projections/transitions", method="POST", body=body, **options)
        return status, f"/projections/{name}/cursor"

    def write_directive(self, target, **options):
        """Like `post`, for the ledger."""
        path = f"/directives/w-{uuid.uuid4().hex}"
        status, _ = self.send(target, path, method="PUT", body={"title": "Title", "goal": "Goal"}, **options)
        return status, path

    def view(self, pod):
        status, view = self.send(pod, "/cluster", token=self.admin)
        return view if status == 200 else {}

    def plimsoll(self, pod, arguments):
        """The command that runs `plimsoll` in a pod, with the admin token."""
        client = f"SSL_CERT_FILE=/etc/plimsoll/tls/ca.pem PLIMSOLL_TOKEN={self.admin} plimsoll"
        return f"kubectl exec {pod} -- sh -c '{client} --url https://localhost:7171 {arguments}'"

    def back_up(self):
        """Runs the CronJob once, checks its backup, and returns the id of the node that it has read."""
        self.run("kubectl create job --from cronjob/plimsoll-backup backup-now")
        self.run("kubectl wait --for condition=complete job/backup-now --timeout 150s")
        name = re.search(r"saved and verified (\S+)", self.run("kubectl logs job/backup-now"))[1]
        self.run("kubectl delete job backup-now")
        folder = self.volume("backups") / "plimsoll"
        self.run(f"plimsoll restore {folder} --backup {name} --check")
        (manifest,) = folder.rglob(f"{name}*")
        return json.loads(manifest.read_text())["point"]["node_id"]

    def wait_until_whole(self):
        """Waits until each pod is ready, and sees three voters that take part. Returns the id of their one ledger."""

        def whole_ledger(pod):
            ledger = self.view(pod).get("ledger", {})
            is_whole = ledger.get("state") == "ready" and len(ledger["voters"]) == 3 and not ledger.get("absent_voters")
            return is_whole and is_ready(self.find("pods", pod)) and ledger["id"]

        (ledger,) = {until(f"{pod} is ready with three voters", lambda pod=pod: whole_ledger(pod)) for pod in PODS}
        return ledger

    def wait_for_writes(self, pod, paths):
        address = self.address(pod)
        for path in paths:
            until(f"{pod} has {path}", lambda path=path: self.send(address, path)[0] == 200)

    def wait_for_service(self):
        until("the Service takes a post", lambda: self.post(self.service_address)[0] == 201)
        until("the Service takes a directive", lambda: self.write_directive(self.service_address)[0] == 201)


@contextmanager
def under_load(release):
    """Clients write through the Service, without retries. Afterwards each pod must have each acknowledged write."""
    is_over = threading.Event()

    def keep_writing(write):
        outcomes = []
        while not is_over.wait(0.1):
            outcomes.append(write(release.service_address, timeout=3))
        print(f"{write.__name__}, by status: {dict(Counter(status for status, _ in outcomes))}")
        acknowledged = [path for status, path in outcomes if status in (200, 201)]
        assert acknowledged, f"no {write.__name__} has succeeded"
        return acknowledged

    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(keep_writing, write) for write in [release.post, release.write_directive]]
        try:
            yield
            release.wait_until_whole()
        finally:
            is_over.set()
        paths = [path for writer in writers for path in writer.result()]
        for reader in [pool.submit(release.wait_for_writes, pod, paths) for pod in PODS]:
            reader.result()


@pytest.fixture(scope="module")
def installed(tmp_path_factory):
    with containers_can_run(), closing(Release(tmp_path_factory.mktemp("kubernetes"))) as release:
        print(f"The logs are in {release.folder}")
        release.start()
        release.install()
        yield release


@pytest.fixture
def release(installed):
    ledger = installed.wait_until_whole()
    yield installed
    print(f"The logs are in {installed.folder}\n{installed.run('kubectl get pods --output wide')}")
    assert installed.wait_until_whole() == ledger


def test_an_installation_spreads_over_the_zones_and_ends_its_bootstrap(release):
    assert sorted(map(release.zone, PODS)) == ZONES
    assert not release.find("configmaps", "plimsoll-bootstrap")
    assert '"level":"INFO"' in release.run("kubectl logs plimsoll-0"), "the value `config` has no effect"
    release.wait_for_service()


def test_without_cert_manager_helm_says_what_to_do(release):
    arguments = "other deploy/helm --set image.repository=plimsoll --set backup.destination=none"
    refused = release.attempt(f"helm install {arguments}")
    assert refused.returncode != 0
    (message,) = refused.stderr.strip().splitlines()
    assert "install cert-manager, or set `tls.secret`" in message
    assert "kind: Certificate" in release.run(f"helm template {arguments}")


def test_a_rolling_upgrade_loses_no_write(release):
    before = release.uids()
    with under_load(release):
        release.run(f"{UPGRADE} --set podAnnotations.changed=under-load")
    assert not release.uids().items() & before.items()


def test_a_machine_that_is_switched_off_loses_no_write(release):
    zone = release.zone(PODS[1])
    with under_load(release):
        # Meanwhile its pod acknowledges some of the writes.
        holds("all pods are ready", lambda: all(is_ready(release.find("pods", pod)) for pod in PODS))
        release.switch_off(zone)
        try:
            until("Kubernetes has noticed", lambda: not is_ready(release.find("pods", PODS[1])))
            release.wait_for_service()
        finally:
            release.switch_on(zone)


def test_while_pod_0_is_down_backups_go_on_and_upgrades_wait_for_its_return(release):
    first, second = (release.view(pod)["node_id"] for pod in PODS[:2])
    zone = release.zone(PODS[0])
    try:
        release.run(f"kubectl drain {zone} --timeout 2m")
        assert release.attempt(UPGRADE).returncode != 0
        assert f"The ledger is not ready at {PODS[0]}," in release.run("kubectl logs job/plimsoll-upgrade-check")
        assert release.back_up() == second
    finally:
        release.run(f"kubectl uncordon {zone}")
    # The other pods have kept asking for its name, so DNS still has their answer.
    until("pod 0 is ready", lambda: is_ready(release.find("pods", PODS[0])))
    release.run(UPGRADE)
    assert release.back_up() == first


def test_a_rollout_stops_at_the_first_pod_that_has_lost_the_ledger(release):
    before, last = release.uids(), PODS[-1]
    ledger = release.volume(f"data-{last}") / "data/ledger"
    mode = ledger.stat().st_mode

    def has_stopped():
        uids = release.uids()
        return not is_ready(release.find("pods", last)) and all(uids[pod] == before[pod] for pod in PODS[:-1])

    with ThreadPoolExecutor() as pool:
        # The running node has its files open. Its successor cannot open them.
        ledger.chmod(0)
        try:
            upgrade = pool.submit(release.run, f"{UPGRADE} --set podAnnotations.changed=without-a-ledger")
            until("the last pod is replaced", lambda: release.uids().get(last, before[last]) != before[last])
            until("it serves statuses", lambda: release.send(last, "/readyz")[0] == 200)
            holds("the rollout has stopped", has_stopped)
            status, answer = release.send(last, "/startupz")
            assert status == 503
            assert "ledger" in answer["trouble"]
            assert not upgrade.done()
        finally:
            ledger.chmod(mode)
            release.run(f"kubectl delete pod {last}")
        upgrade.result()
    assert not release.uids().items() & before.items()


def test_the_sound_pods_serve_after_a_lost_volume_and_a_restart(release):
    *sound, lost = PODS
    old_id = release.view(lost)["node_id"]
    with under_load(release):
        release.run(f"kubectl delete pvc data-{lost} --wait=false; kubectl delete pod {lost}")
        try:
            until("the empty pod has fetched the data", lambda: release.send(lost, "/readyz")[0] == 200)
            assert release.view(lost)["node_id"] != old_id
            release.run(f"kubectl delete pods {' '.join(PODS)}")
            until("the pods exist again", lambda: len(release.uids()) == len(PODS))
            release.run(f"kubectl wait --for condition=Ready pods {' '.join(sound)} --timeout 80s")
            release.wait_for_service()
        finally:
            forget = release.plimsoll(sound[0], f"cluster forget {old_id}")
            until("the old member is forgotten", lambda: release.attempt(forget).returncode == 0)


def test_a_created_token_works_at_every_pod_until_it_is_revoked(release):
    commands = re.findall(r"^plimsoll ([^#\n]*)", manual("plimsoll tokens create"), re.MULTILINE)
    # Each command runs at another pod.
    create, list_tokens, revoke = map(release.plimsoll, PODS, commands)
    assert release.attempt(create).returncode == 2, "the scope admin manages tokens"

    release.run(manual("kubectl patch secret"))
    for pod in PODS:
        probe = release.plimsoll(pod, "tokens list")
        until(f"{pod} has reloaded the Secret", lambda probe=probe: release.attempt(probe).returncode == 0)

    secret = release.run(create)
    assert [release.post(pod, token=secret)[0] for pod in PODS] == [201] * 3
    listed = release.run(list_tokens)
    assert "smugglr" in listed
    assert secret not in listed
    release.run(revoke)
    assert [release.post(pod, token=secret)[0] for pod in PODS] == [401] * 3
