"""The Helm chart: its manifests are valid, and their containers work.

long_kubernetes.py installs and upgrades it under real kubelets. The cases here need containers to start in a set order.
"""

import os
import re
import shlex
import shutil
import subprocess

import kubernetes_validate
import pytest
import yaml

from harness import BINARY, PATIENCE_S, ROOT, until
from kubelet import (
    ADMIN,
    BOOTSTRAP,
    CHART,
    EXTERNAL_DNS_PREFIXES,
    FOUND,
    NAME,
    PODS,
    TOKENS,
    Cluster,
    containers_can_run,
    helm,
    pod_templates,
    render,
    render_all,
    succeeds,
)

FOLDER = {"destination": "/backups/plimsoll", "claim": "backups"}
PEERS = {"domain": "paris.example", "seeds": ["plimsoll-0.tokyo.example:7172"]}
REGION = {"region": "paris", "peers": PEERS, "tls": {"issuerRef": {"name": "shared"}}}
VARIANTS = {
    "defaults": {},
    "folder": {
        "tls": {"secret": "own-tls"},
        "backup": FOLDER,
        "restore": {"source": "/backups/old.tar", "claim": "backups"},
    },
    "region": {**REGION, "peers": {**PEERS, "loadBalancers": True, "annotations": {"internal": "true"}}},
    "everything else": {
        "serviceAccountToken": True,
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
        "podLabels": {"team": "platform"},
        "serviceAccountName": "plimsoll",
        "jobs": {"resources": {"limits": {"memory": "1Gi"}}, "podAnnotations": {"mesh": "off"}},
        "nodeSelector": {"disk": "ssd"},
        "tolerations": [{"key": "database", "operator": "Exists"}],
    },
}


@pytest.mark.parametrize("variant", VARIANTS)
def test_the_manifests_are_valid_and_restricted(variant):
    linted = helm("lint", "--strict", values=VARIANTS[variant], found=None)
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
        has_token = kind == "StatefulSet" and "serviceAccountToken" in VARIANTS[variant]
        assert pod["automountServiceAccountToken"] == has_token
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
        *(({"upgradeCheck": value}, "upgradeCheck") for value in ["False", "no", "", 0]),
        *(({name: None}, name) for name in ["replicas", "zoneSpread", "tokensSecret"]),
        ({"minDomains": 0}, "minDomains"),
        ({"backup": {**FOLDER, "keep": 0}}, "keep"),
        ({"backup": {}}, "set `backup.destination`"),
        ({**REGION, "bootstrap": "auto", "backup": {}}, "set `backup.destination`"),
        ({"restore": {"options": ["--drill; true"]}}, "options"),
        ({"backup": {**FOLDER, "claim": None}}, "claim"),
        ({"podLabels": {"app.kubernetes.io/name": "other"}}, "remove it from `podLabels`"),
        ({"jobs": {"podLabels": {"app.kubernetes.io/component": "node"}}}, "remove it from `podLabels`"),
        ({"env": [{"name": "ALLOW_BOOTSTRAP", "value": "true"}]}, "remove it from `env`"),
        ({"config": '"bootstrap" = true'}, "the value `bootstrap`"),
        ({"backup": {"destination": "/backups/plimsoll"}}, "claim"),
        ({"backup": {"destination": "/elsewhere", "claim": "backups"}}, "destination"),
        ({"restore": {"source": "s3://backups/old"}}, "bucketSecret"),
        ({"region": "Paris"}, "region"),
        ({"region": "paris", "config": 'region = "lima"'}, "`region` is set twice"),
        ({"config": "bootstrap = true"}, "the value `bootstrap`"),
        ({"env": [{"name": "PLIMSOLL_BOOTSTRAP", "value": "true"}]}, "the value `bootstrap`"),
        ({"bootstrap": "never"}, "needs `peers.seeds`"),
        ({"peers": {"loadBalancers": True}}, "need `peers.domain`"),
        ({**REGION, "region": ""}, "needs `region`"),
        ({**REGION, "peers": {**PEERS, "domain": ""}}, "need `peers.domain`"),
        ({**REGION, "peers": {**PEERS, "seeds": ["tokyo.example"]}}, "seeds"),
        ({**REGION, "tls": {}}, "`tls.secret` or `tls.issuerRef`"),
        ({**REGION, "restore": VARIANTS["folder"]["restore"]}, "`restore` begins a new cluster"),
    ],
)
def test_wrong_values_are_refused_by_name(values, named):
    rendered = helm("template", NAME, values=values)
    assert rendered.returncode != 0
    assert named in rendered.stderr


def test_cert_manager_is_asked_for_only_if_it_is_needed_and_known_to_be_missing():
    lacking = {**FOUND, "lacksCertManager": True}
    assert "install cert-manager, or set `tls.secret`" in helm("template", NAME, values={}, found=lacking).stderr
    assert ("Certificate", NAME) not in render({"tls": {"secret": "own-tls"}}, lacking)
    assert ("Certificate", NAME) in render({}, None)
    # Argo CD passes the APIs of the cluster, and may install cert-manager later.
    assert helm("template", NAME, "--api-versions=apps/v1/StatefulSet", values={}, found=None).returncode == 0


def test_a_backup_tries_all_pods_in_their_order():
    (container,) = pod_templates(render({"backup": FOLDER, "replicas": 4}))["CronJob"]["spec"]["containers"]
    urls = [f"https://{NAME}-{ordinal}.{NAME}-peers.plimsoll.svc:7171" for ordinal in range(4)]
    assert {"name": "PLIMSOLL_URL", "value": ",".join(urls)} in container["env"]


@pytest.mark.parametrize(("keep", "option"), [({}, []), ({"keep": None}, []), ({"keep": 30}, ["--keep", "30"])])
def test_a_backup_overrides_the_remembered_number_only_if_keep_is_set(keep, option):
    (container,) = pod_templates(render({"backup": FOLDER | keep}))["CronJob"]["spec"]["containers"]
    assert container["args"] == ["backup", FOLDER["destination"], *option]


@pytest.mark.parametrize("values", [{"backup": {"destination": "none"}}, {**REGION, "backup": {}}])
def test_a_release_has_no_backups_if_it_says_so_or_joins_other_regions(values):
    assert ("CronJob", f"{NAME}-backup") not in render(values)


def test_a_restore_gets_its_options():
    restore = {**VARIANTS["folder"]["restore"], "options": ["--skip-unreadable-backups"]}
    (container,) = pod_templates(render({"restore": restore}))["StatefulSet"]["spec"]["initContainers"]
    assert '"$BACKUP"} --skip-unreadable-backups\n' in container["args"][0]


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


def test_a_release_with_seeds_begins_a_cluster_only_if_it_is_told_to():
    joining, first = render(REGION), render({**REGION, "bootstrap": "auto"})
    assert "data" in first[BOOTSTRAP]
    assert ("Job", f"{NAME}-ledger") in first
    assert ("Job", f"{NAME}-ledger") not in joining
    assert BOOTSTRAP[1] not in str(joining["StatefulSet", NAME])


@pytest.mark.parametrize(
    ("values", "found"),
    [(REGION, FOUND), ({}, {**FOUND, "hasClaims": True}), ({}, None)],
    ids=["a joining region", "old claims", "empty lookups"],
)
def test_an_installation_that_may_not_begin_a_cluster_ends_an_earlier_bootstrap(values, found):
    (ending,) = (manifest for manifest in render_all(values, found) if manifest["metadata"]["name"] == BOOTSTRAP[1])
    assert "data" not in ending
    assert {"pre-install", "post-rollback", "post-delete"} <= set(
        ending["metadata"]["annotations"]["helm.sh/hook"].split(",")
    )


def test_jobs_take_limits_labels_annotations_and_the_service_account_of_the_nodes():
    limits = {"cpu": "2", "memory": "2Gi"}
    values = {"backup": FOLDER, "resources": {"limits": limits}, "serviceAccountName": "own"}
    values |= {"podLabels": {"team": "a", "mesh": "on"}, "podAnnotations": {"note": "a", "prometheus.io/port": "7171"}}
    own = {"resources": {"limits": {"memory": "1Gi"}}, "podLabels": {"mesh": "off"}, "podAnnotations": {"note": ""}}
    inherited, overridden = (pod_templates(render({**values, "jobs": jobs})) for jobs in [None, own])
    assert inherited.keys() == {"StatefulSet", "Job", "Check", "CronJob"}
    assert overridden["StatefulSet"] == inherited["StatefulSet"]
    for kind, pod in inherited.items():
        assert pod["spec"]["serviceAccountName"] == "own"
        assert pod["spec"]["containers"][0]["resources"]["limits"] == limits
        assert pod["metadata"]["labels"].items() >= values["podLabels"].items()
        assert pod["metadata"]["annotations"]["note"] == "a"
        assert ("prometheus.io/port" in pod["metadata"]["annotations"]) == (kind == "StatefulSet")
    for kind in ["Job", "Check", "CronJob"]:
        pod = overridden[kind]
        assert pod["spec"]["containers"][0]["resources"] == own["resources"]
        assert pod["metadata"]["labels"].items() >= {"team": "a", "mesh": "off"}.items()
        assert pod["metadata"]["annotations"] == own["podAnnotations"]


def test_pods_need_three_zones_unless_they_were_placed_without_a_minimum():
    def zones(stateful_set):
        return stateful_set["spec"]["template"]["spec"]["topologySpreadConstraints"][0]

    def upgraded(stateful_set, **values):
        return render(values, {**FOUND, "statefulSet": stateful_set})["StatefulSet", NAME]

    assert zones(render({}, None)["StatefulSet", NAME])["minDomains"] == 3
    assert "minDomains" not in zones(upgraded({}, zoneSpread="ScheduleAnyway", minDomains=3)), "it would be refused"
    running = upgraded({}, minDomains=1)
    assert zones(running)["minDomains"] == 1
    assert zones(upgraded(running))["minDomains"] == 3
    del zones(running)["minDomains"]
    assert "minDomains" not in zones(upgraded(running))
    assert zones(upgraded(running, minDomains=2))["minDomains"] == 2


@pytest.mark.parametrize("given", EXTERNAL_DNS_PREFIXES)
def test_annotations_for_external_dns_get_both_prefixes(given):
    peers = {**PEERS, "annotations": {f"{given}/hostname": "paris.example"}}
    notes = render({**REGION, "peers": peers})["Service", f"{NAME}-peers"]["metadata"]["annotations"]
    assert notes == {f"{prefix}/hostname": "paris.example" for prefix in EXTERNAL_DNS_PREFIXES}


def test_each_pod_of_a_region_is_reached_at_a_name_of_its_certificate():
    manifests = render({**VARIANTS["region"], "replicas": 4})
    (container,) = pod_templates(manifests)["StatefulSet"]["spec"]["containers"]
    assert {"name": "PLIMSOLL_ADVERTISE", "value": "$(POD_NAME).paris.example:7172"} in container["env"]
    assert "*.paris.example" in manifests["Certificate", NAME]["spec"]["dnsNames"]
    for pod in [*PODS, f"{NAME}-3"]:
        service = manifests["Service", pod]
        hostname = {f"{prefix}/hostname": f"{pod}.paris.example" for prefix in EXTERNAL_DNS_PREFIXES}
        assert service["metadata"]["annotations"] == {**hostname, "internal": "true"}
        assert service["spec"]["selector"] == {"statefulset.kubernetes.io/pod-name": pod}
        assert service["spec"]["publishNotReadyAddresses"]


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
    commands = re.search(r"^plimsoll cluster tls ca.*?(?=^kubectl)", manual, re.MULTILINE | re.DOTALL)[0]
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
    with containers_can_run():
        yield


@pytest.mark.usefixtures("namespaces")
def test_a_release_forms_its_ledger_and_is_restored_from_its_backup(tmp_path):
    config = "drain_s = 0"
    manifests = render({"tls": {"secret": "own-tls"}, "backup": FOLDER, "config": config})
    with Cluster(tmp_path / "first", manifests, {"own-tls": secret_of_plimsoll_tls(tmp_path)}, tmp_path) as cluster:
        # The job starts before any pod has an address.
        job = cluster.start_job("Job")
        for pod in PODS:
            cluster.start_node(pod)
        cluster.wait_for_probes(*PODS)
        succeeds(job)
        cluster.wait_for_ledger()
        cluster.write_directive(PODS[1], "before")

        cluster.secrets["plimsoll-tokens"] = {**TOKENS, "admin": "wrong"}
        assert cluster.start_job("Job").wait(PATIENCE_S) == 2
        assert cluster.start_job("Check").wait(PATIENCE_S) == 1
        assert f"cannot ask {PODS[0]} with its admin token" in cluster.log("check", "check").read_text()

        cluster.wait_for_directive(PODS[0], "before")
        succeeds(cluster.start_job("CronJob"))

    restore = {"source": FOLDER["destination"], "claim": FOLDER["claim"]}
    manifests = render({"restore": {**restore, "backup": "no-such-backup"}})
    secrets = secrets_of_cert_manager(tmp_path, manifests)
    with Cluster(tmp_path / "mistyped", manifests, secrets, tmp_path) as mistyped:
        failing = mistyped.start_init(PODS[0])
        manifests = render({"restore": restore, "config": config})
        with Cluster(tmp_path / "second", manifests, secrets, tmp_path) as cluster:
            restores_once(cluster)
        assert failing.wait(PATIENCE_S) != 0
        assert "has no such backup" in mistyped.log(PODS[0], "restore").read_text()


@pytest.mark.usefixtures("namespaces")
def test_the_upgrade_check_refuses_while_a_voter_runs_without_its_ledger(tmp_path):
    values = {"tls": {"secret": "own-tls"}, "config": "drain_s = 0"}
    # The check asks only pod 0, so that pod 2 is like a voter of another region.
    manifests = render(values, {**FOUND, "statefulSet": {"spec": {"replicas": 1}}})
    pod_templates(manifests)["Check"]["spec"]["containers"][0]["env"].append({"name": "GRACE_S", "value": "0"})
    with Cluster(tmp_path / "new", manifests, {"own-tls": secret_of_plimsoll_tls(tmp_path)}, tmp_path) as cluster:
        for pod in PODS:
            cluster.start_node(pod)
        cluster.wait_for_probes(*PODS)
        succeeds(cluster.start_job("Job"))
        cluster.wait_for_ledger()
        until("the check passes", lambda: cluster.start_job("Check").wait(PATIENCE_S) == 0)

        cluster.stop_node(PODS[2])
        cluster.spec["containers"][0]["env"].append({"name": "PLIMSOLL_ONLY", "value": "projections"})
        cluster.start_node(PODS[2])
        cluster.wait_for_probes(PODS[2])
        voter = cluster.request(PODS[2], "/cluster", token=ADMIN)["node_id"]

        def is_refused():
            code = cluster.start_job("Check").wait(PATIENCE_S)
            return code == 1 and f"The voter {voter} takes no part" in cluster.log("check", "check").read_text()

        until("the check names the voter", is_refused)


def restores_once(cluster):
    # An interrupted restore has left its folder.
    spec = cluster.spec
    data = cluster.volume(PODS[0], spec, "data") / "data"
    for folder in [data, data / "restoring", data / "restoring/fjall"]:
        folder.mkdir()
        os.chown(folder, spec["securityContext"]["runAsUser"], -1)
    (data / "restoring/made-by-plimsoll-restore").touch()
    os.chown(data / "restoring/made-by-plimsoll-restore", spec["securityContext"]["runAsUser"], -1)

    job = cluster.start_job("Job")
    for pod in PODS[1:]:
        succeeds(cluster.start_init(pod))
        cluster.start_node(pod)
    # An init container can run twice.
    for _ in range(2):
        succeeds(cluster.start_init(PODS[0]))
    for pod in PODS[1:]:
        cluster.wait_until_waiting(pod)
    assert job.poll() is None, "the bootstrap would end before pod 0 runs"
    cluster.start_node(PODS[0])
    succeeds(job)
    del cluster.manifests[BOOTSTRAP]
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
        succeeds(cluster.start_init(pod))
        assert not data.exists() or pod != PODS[0], "pod 0 has restored the backup again"
        cluster.start_node(pod)
        cluster.wait_until_waiting(pod)
    succeeds(cluster.start_init(PODS[1]))
    cluster.start_node(PODS[1])
    until("pod 0 is in the old ledger", lambda: cluster.ledger(PODS[0]).get("id") == ledger)


@pytest.mark.usefixtures("namespaces")
def test_only_pod_0_begins_a_cluster_and_only_during_the_bootstrap(tmp_path):
    # Without a ledger, which its job must not wait for.
    only = [{"name": "PLIMSOLL_ONLY", "value": "projections"}]
    manifests = render({"tls": {"secret": "own-tls"}, "bootstrap": "manual", "config": "drain_s = 0", "env": only})
    steps = (ROOT / "docs/operate/kubernetes.md").read_text().split("# Bootstrap by hand\n")[1].split("\n#")[0]
    name, key, value = re.search(r"kubectl create configmap (\S+) --from-literal (\w+)=(\w+)", steps).groups()
    assert f"kubectl delete pod {PODS[0]}" in steps
    assert f"kubectl delete configmap {name}" in steps

    with Cluster(tmp_path / "new", manifests, {"own-tls": secret_of_plimsoll_tls(tmp_path)}, tmp_path) as cluster:
        cluster.manifests["ConfigMap", name] = {"data": {key: "false"}}
        cluster.start_node(PODS[0])
        cluster.wait_until_waiting(PODS[0])
        cluster.manifests["ConfigMap", name] = {"data": {key: value}}
        for pod in PODS[1:]:
            cluster.start_node(pod)
            cluster.wait_until_waiting(pod)
        cluster.stop_node(PODS[0])
        cluster.start_node(PODS[0])
        cluster.wait_for_probes(*PODS)
        succeeds(cluster.start_job("Job"))
