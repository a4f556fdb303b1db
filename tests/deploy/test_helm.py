"""The Helm chart: its manifests are valid, and their containers work."""

import os
import re
import shlex
import shutil
import subprocess

import kubernetes_validate
import pytest
import yaml

from harness import BINARY, PATIENCE_S, ROOT, cannot_run, until
from kubelet import BOOTSTRAP, CHART, NAME, PODS, TOKENS, Cluster, helm, pod_templates, render, render_all, succeeds

FOLDER = {"destination": "/backups/plimsoll", "claim": "backups"}
VARIANTS = {
    "defaults": {},
    "folder": {
        "tls": {"secret": "own-tls"},
        "backup": FOLDER,
        "restore": {"source": "/backups/old.tar", "claim": "backups"},
    },
    "everything else": {
        "image": {"tag": "1", "pullSecrets": ["registry"]},
        "replicas": 5,
        "tls": {"issuerRef": {"kind": "ClusterIssuer", "name": "internal"}, "extraNames": ["plimsoll.example"]},
        "config": 'log_format = "json"\ncache_mib = 256\n',
        "env": [{"name": "PLIMSOLL_BUCKET_KEY", "valueFrom": {"secretKeyRef": {"name": "bucket", "key": "key"}}}],
        "filesSecret": "files",
        "storage": {"size": "1Ti", "className": "fast"},
        "service": {"type": "LoadBalancer", "annotations": {"internal": "true"}},
        "backup": {"destination": "s3://backups/new", "bucketSecret": "bucket", "keep": 30},
        "restore": {"source": "s3://backups/old", "bucketSecret": "bucket"},
        "bootstrap": "manual",
        "zoneSpread": "ScheduleAnyway",
        "podAnnotations": {"prometheus.io/scrape": "true"},
        "nodeSelector": {"disk": "ssd"},
        "tolerations": [{"key": "database", "operator": "Exists"}],
    },
}


@pytest.mark.parametrize("variant", VARIANTS)
def test_the_manifests_are_valid_and_restricted(variant):
    linted = helm("lint", "--strict", values=VARIANTS[variant])
    assert linted.returncode == 0, linted.stdout + linted.stderr
    manifests = render(VARIANTS[variant])
    for manifest in render_all(VARIANTS[variant]):
        # The validator has no schemas of custom resources.
        if manifest["apiVersion"] != "cert-manager.io/v1":
            for version in ["1.25", kubernetes_validate.utils.latest_version()]:
                kubernetes_validate.validate(manifest, version, strict=True)

    selectors = [
        manifests["Service", NAME]["spec"]["selector"],
        manifests["Service", f"{NAME}-peers"]["spec"]["selector"],
        manifests["PodDisruptionBudget", NAME]["spec"]["selector"]["matchLabels"],
    ]
    for kind, template in pod_templates(manifests).items():
        for selector in selectors:
            assert (selector.items() <= template["metadata"]["labels"].items()) == (kind == "StatefulSet")
        pod = template["spec"]
        assert pod["securityContext"]["runAsNonRoot"]
        assert pod["securityContext"]["seccompProfile"] == {"type": "RuntimeDefault"}
        volumes = {volume["name"] for volume in pod["volumes"]} | ({"data"} if kind == "StatefulSet" else set())
        for container in pod.get("initContainers", []) + pod["containers"]:
            assert {mount["name"] for mount in container["volumeMounts"]} <= volumes
            assert container["securityContext"] == {
                "allowPrivilegeEscalation": False,
                "readOnlyRootFilesystem": True,
                "capabilities": {"drop": ["ALL"]},
            }


@pytest.mark.parametrize(
    ("values", "named"),
    [
        ({"image": {"repository": ""}}, "repository"),
        ({"replicas": 2}, "replicas"),
        ({"replica": 5}, "replica"),
        ({"bootstrap": False}, "bootstrap"),
        ({"backup": {"destination": "/backups/plimsoll"}}, "claim"),
        ({"backup": {"destination": "/elsewhere", "claim": "backups"}}, "destination"),
        ({"restore": {"source": "s3://backups/old"}}, "bucketSecret"),
    ],
)
def test_wrong_values_are_refused_by_name(values, named):
    rendered = helm("template", NAME, values=values)
    assert rendered.returncode != 0
    assert named in rendered.stderr


def test_changed_settings_restart_the_pods_and_more_replicas_do_not():
    before, scaled, changed = (
        pod_templates(render(values))["StatefulSet"] for values in [{}, {"replicas": 4}, {"config": "cache_mib = 8"}]
    )
    assert scaled == before
    assert changed != before


@pytest.mark.parametrize("variant", ["defaults", "folder"])
def test_hooks_allow_a_new_cluster_only_from_the_installation_until_the_ledger_is_formed(variant):
    def hooks(event):
        found = [(manifest, manifest["metadata"].get("annotations", {})) for manifest in manifests]
        found = [(manifest, notes) for manifest, notes in found if event in notes.get("helm.sh/hook", "").split(",")]
        return sorted(found, key=lambda hook: (int(hook[1].get("helm.sh/hook-weight", 0)), hook[0]["metadata"]["name"]))

    manifests = render_all(VARIANTS[variant])
    ((allowing, notes),) = hooks("pre-install")
    assert notes == {"helm.sh/hook": "pre-install", "helm.sh/hook-delete-policy": "before-hook-creation"}
    for event in ["post-install", "post-upgrade"]:
        (job, _), (ending, notes) = hooks(event)
        assert job["kind"] == "Job"
        assert (ending["kind"], ending["metadata"]["name"]) == BOOTSTRAP
        assert notes["helm.sh/hook-delete-policy"] == "before-hook-creation,hook-succeeded"
    assert [manifest for manifest in manifests if BOOTSTRAP[1] == manifest["metadata"]["name"]] == [allowing, ending]
    assert "data" not in ending
    assert BOOTSTRAP not in render({**VARIANTS[variant], "bootstrap": "manual"})


def test_the_ledger_job_outlasts_a_restore_and_goes_away_without_helm():
    default, restoring, manual = (
        render(values)["Job", f"{NAME}-ledger"]["spec"] for values in [{}, VARIANTS["folder"], {"bootstrap": "manual"}]
    )
    assert "activeDeadlineSeconds" in default
    assert "activeDeadlineSeconds" not in restoring
    assert "ttlSecondsAfterFinished" in manual
    assert "ttlSecondsAfterFinished" not in default


def test_the_chart_has_the_version_of_the_program():
    version = subprocess.check_output([BINARY, "--version"], text=True).split()[1]
    assert yaml.safe_load((CHART / "Chart.yaml").read_text())["appVersion"] == version


def secret_of_plimsoll_tls(folder):
    """Runs the commands of the manual, but for kubectl."""
    manual = (ROOT / "docs/operate/kubernetes.md").read_text()
    commands = re.search(r"^plimsoll tls ca.*?(?=^kubectl)", manual, re.MULTILINE | re.DOTALL)[0]
    script = f'plimsoll() {{ {shlex.quote(str(BINARY))} "$@"; }}\n{commands}'
    subprocess.run(["bash", "-ec", script], cwd=folder, check=True)
    return {file.name: file.read_text() for file in (folder / "tls").iterdir()}


def secrets_of_cert_manager(folder, manifests):
    """Issues the Certificates of the manifests with openssl, in Secrets with the keys of cert-manager."""
    usages = {"server auth": "serverAuth", "client auth": "clientAuth"}
    secrets = {}
    for name in [f"{NAME}-ca", NAME]:
        spec = manifests["Certificate", name]["spec"]
        issuer = manifests["Issuer", spec["issuerRef"]["name"]]["spec"]
        own = spec["secretName"]
        ca = issuer["ca"]["secretName"] if "ca" in issuer else own
        key = ["-newkey", "ec", "-pkeyopt", f"ec_paramgen_curve:P-{spec['privateKey']['size']}", "-noenc"]
        command = ["openssl", "req", "-x509", "-config", os.devnull, *key, "-subj", f"/CN={spec['commonName']}"]
        command += ["-keyout", f"{own}.key", "-out", f"{own}.crt"]
        command += ["-addext", "basicConstraints=critical,CA:" + ("TRUE" if spec.get("isCA") else "FALSE")]
        if ca != own:
            command += ["-CA", f"{ca}.crt", "-CAkey", f"{ca}.key"]
            command += ["-addext", "subjectAltName=" + ",".join(f"DNS:{host}" for host in spec["dnsNames"])]
            command += ["-addext", "extendedKeyUsage=" + ",".join(usages[u] for u in spec["usages"] if u in usages)]
        subprocess.run(command, cwd=folder, check=True)
        files = {"tls.crt": f"{own}.crt", "tls.key": f"{own}.key", "ca.crt": f"{ca}.crt"}
        secrets[own] = {key: (folder / file).read_text() for key, file in files.items()}
    return secrets


@pytest.fixture
def namespaces():
    for tool in ["unshare", "nsenter", "setpriv", "ip", "curl", "openssl"]:
        if not shutil.which(tool):
            cannot_run(f"{tool} is not on PATH")
    probe = subprocess.run(["unshare", "--net", "--mount", "ip", "link", "add", "type", "veth"], check=False)
    if os.geteuid() != 0 or probe.returncode != 0:
        cannot_run("pods need root, for mount and network namespaces")
    # The user of a container must be able to enter the folders of its root.
    umask = os.umask(0o022)
    yield
    os.umask(umask)


@pytest.mark.usefixtures("namespaces")
def test_a_release_forms_its_ledger_and_is_restored_from_its_backup(tmp_path):
    config = 'drain_s = 0\nlog_format = "json"\n'
    manifests = render({"tls": {"secret": "own-tls"}, "backup": FOLDER, "config": config})
    with Cluster(tmp_path / "first", manifests, {"own-tls": secret_of_plimsoll_tls(tmp_path)}, tmp_path) as cluster:
        # The job starts before any pod has an address.
        job = cluster.start_job("Job")
        for pod in PODS:
            cluster.start_node(pod)
        cluster.wait_for_probes(*PODS)
        succeeds(job)
        ledger = cluster.wait_for_ledger()
        cluster.write_directive(PODS[1], "before")
        assert '"level":"INFO"' in cluster.log(PODS[0], "plimsoll").read_text(), "the value `config` has no effect"

        # An upgrade replaces a pod, and runs the job again.
        succeeds(cluster.start_job("Check"))
        cluster.stop_node(PODS[2])
        assert cluster.start_job("Check").wait(PATIENCE_S) == 1
        assert f"{PODS[2]}, so an upgrade could stop a second voter" in cluster.log("check", "check").read_text()
        succeeds(cluster.start_init(PODS[2]))
        cluster.start_node(PODS[2])
        cluster.wait_for_probes(PODS[2])
        succeeds(cluster.start_job("Job"))
        assert cluster.wait_for_ledger() == ledger

        cluster.secrets["plimsoll-tokens"] = {**TOKENS, "admin": "wrong"}
        assert cluster.start_job("Job").wait(PATIENCE_S) == 2

        cluster.wait_for_directive(PODS[0], "before")
        succeeds(cluster.start_job("CronJob"))

        # Pod 0 loses its volume while the bootstrap lasts. Nodes that refuse its API token are a cluster, too.
        cluster.stop_node(PODS[0])
        shutil.rmtree(cluster.folder / f"data-{PODS[0]}")
        assert cluster.start_init(PODS[0]).wait(PATIENCE_S) == 2
        assert "has refused the API token" in cluster.log(PODS[0], "join").read_text()
        # The kubelet restarts the container, which reads the corrected Secret.
        cluster.secrets["plimsoll-tokens"] = TOKENS
        succeeds(cluster.start_init(PODS[0]))
        assert "joining the cluster" in cluster.log(PODS[0], "join").read_text()

    restore = {"source": FOLDER["destination"], "claim": FOLDER["claim"]}
    manifests = render({"restore": {**restore, "backup": "no-such-backup"}})
    secrets = secrets_of_cert_manager(tmp_path, manifests)
    with Cluster(tmp_path / "mistyped", manifests, secrets, tmp_path) as mistyped:
        failing = mistyped.start_init(PODS[0])
        manifests = render({"restore": restore, "config": config})
        with Cluster(tmp_path / "second", manifests, secrets, tmp_path) as cluster:
            restores_once(cluster)
        assert failing.wait(PATIENCE_S) != 0
        assert "has no such backup" in mistyped.log(PODS[0], "join").read_text()


def restores_once(cluster):
    # An interrupted restore has left its folder.
    spec = cluster.templates["StatefulSet"]["spec"]
    data = cluster.volume(PODS[0], spec, "data") / "data"
    for folder in [data, data / "restoring", data / "restoring/fjall"]:
        folder.mkdir()
        os.chown(folder, spec["securityContext"]["runAsUser"], -1)
    (data / "restoring/made-by-plimsoll-restore").touch()
    os.chown(data / "restoring/made-by-plimsoll-restore", spec["securityContext"]["runAsUser"], -1)

    job = cluster.start_job("Job")
    inits = [cluster.start_init(pod) for pod in PODS]
    succeeds(inits[0])
    # An init container can run twice.
    succeeds(cluster.start_init(PODS[0]))
    for pod, init in zip(PODS[1:], inits[1:], strict=True):
        cluster.keeps_waiting(pod, init, "until pod 0")
    assert job.poll() is None, "the bootstrap would end before pod 0 runs"
    cluster.start_node(PODS[0])
    for pod, init in zip(PODS[1:], inits[1:], strict=True):
        succeeds(init)
        cluster.start_node(pod)
    succeeds(job)
    cluster.set_bootstrap({})
    cluster.wait_for_probes(*PODS)
    ledger = cluster.wait_for_ledger()
    cluster.wait_for_directive(PODS[2], "before")
    cluster.write_directive(PODS[2], "after")
    for pod in PODS:
        cluster.wait_for_directive(pod, "after")

    # All pods are down, two have lost their volumes, and `restore` is still set. They wait for the third.
    for pod in PODS:
        cluster.stop_node(pod)
    for pod in PODS[::2]:
        shutil.rmtree(cluster.folder / f"data-{pod}")
    inits = {pod: cluster.start_init(pod) for pod in PODS[::2]}
    for pod, init in inits.items():
        cluster.keeps_waiting(pod, init, "for one of the pods")
    succeeds(cluster.start_init(PODS[1]))
    cluster.start_node(PODS[1])
    succeeds(inits[PODS[0]])
    assert not data.exists()
    cluster.start_node(PODS[0])
    until("pod 0 is in the old ledger", lambda: cluster.ledger(PODS[0]).get("id") == ledger)


@pytest.mark.usefixtures("namespaces")
def test_empty_pods_begin_a_cluster_only_during_the_bootstrap(tmp_path):
    manifests, secrets = render({"tls": {"secret": "own-tls"}}), {"own-tls": secret_of_plimsoll_tls(tmp_path)}
    with (
        Cluster(tmp_path / "new", manifests, secrets, tmp_path) as new,
        Cluster(tmp_path / "lost", manifests, secrets, tmp_path) as lost,
    ):
        first, second = new.start_init(PODS[0]), new.start_init(PODS[1])

        # A node that runs, but has not got the data, is no cluster.
        lost.set_bootstrap({})
        lost.start_node(PODS[1])
        until("pod 1 answers", lambda: lost.ledger(PODS[1]))
        inits = {pod: lost.start_init(pod) for pod in PODS[::2]}
        for pod, init in inits.items():
            log = lost.keeps_waiting(pod, init, "for one of the pods")
        heading, page = re.search(r"see '(.+)' in (\S+)", log).groups()
        steps = (ROOT / page).read_text().split(f"# {heading}\n")[1].split("\n#")[0]
        name, key, value = re.search(r"kubectl create configmap (\S+) --from-literal (\w+)=(\w+)", steps).groups()
        assert f"kubectl delete configmap {name}" in steps
        assert name == BOOTSTRAP[1]
        lost.set_bootstrap({key: value})
        succeeds(inits[PODS[0]])

        succeeds(first)
        new.keeps_waiting(PODS[1], second, "until pod 0")
        new.start_node(PODS[0])
        succeeds(second)
