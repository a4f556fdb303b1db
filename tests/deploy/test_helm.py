"""The Helm chart: its manifests are valid, and their containers work.

No Kubernetes runs here. `Cluster` does the kubelet's part: each pod gets a network namespace, and each container a
read-only root with its volumes. Scheduling, the order of updates and cert-manager itself are not tested.
"""

import json
import os
import re
import shlex
import shutil
import subprocess

import kubernetes_validate
import pytest
import yaml

from harness import BINARY, PATIENCE_S, ROOT, TOKEN, cannot_run, until

CHART = ROOT / "deploy/helm"
NAME = NAMESPACE = "plimsoll"
PODS = [f"{NAME}-{ordinal}" for ordinal in range(3)]

ADMIN, BACKUP = f"admin-{TOKEN}", f"backup-{TOKEN}"
TOKENS = {
    "tokens": f"acme:{TOKEN}:read+write,operators:{ADMIN}:admin,operators:{BACKUP}:backup",
    "admin": ADMIN,
    "backup": BACKUP,
}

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
        "zoneSpread": "ScheduleAnyway",
        "podAnnotations": {"prometheus.io/scrape": "true"},
        "nodeSelector": {"disk": "ssd"},
        "tolerations": [{"key": "database", "operator": "Exists"}],
    },
}


def helm(*arguments, values):
    if not shutil.which("helm"):
        cannot_run("helm is not on PATH")
    values = {**values, "image": {"repository": "plimsoll", **values.get("image", {})}}
    command = ["helm", *arguments, CHART, "--namespace", NAMESPACE, "--values", "-"]
    return subprocess.run(command, input=json.dumps(values), text=True, capture_output=True, check=False)


def render(values):
    """The manifests by kind and name."""
    rendered = helm("template", NAME, values=values)
    assert rendered.returncode == 0, rendered.stderr
    return {(found["kind"], found["metadata"]["name"]): found for found in yaml.safe_load_all(rendered.stdout) if found}


def pod_templates(manifests):
    specs = {kind: manifest.get("spec", {}) for (kind, _), manifest in manifests.items()}
    specs = {kind: spec["jobTemplate"]["spec"] if kind == "CronJob" else spec for kind, spec in specs.items()}
    return {kind: spec["template"] for kind, spec in specs.items() if "template" in spec}


@pytest.mark.parametrize("variant", VARIANTS)
def test_the_manifests_are_valid_and_restricted(variant):
    linted = helm("lint", "--strict", values=VARIANTS[variant])
    assert linted.returncode == 0, linted.stdout + linted.stderr
    manifests = render(VARIANTS[variant])
    for manifest in manifests.values():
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


def test_the_chart_has_the_version_of_the_program():
    version = subprocess.check_output([BINARY, "--version"], text=True).split()[1]
    assert yaml.safe_load((CHART / "Chart.yaml").read_text())["appVersion"] == version


class Cluster:
    """Runs the pods of a release as processes, to be used with `with`. Claims are folders in `claims`."""

    def __init__(self, folder, manifests, secrets, claims):
        self.folder, self.manifests, self.claims = folder, manifests, claims
        self.secrets = {"plimsoll-tokens": TOKENS, **secrets}
        self.templates = pod_templates(manifests)
        self.processes, self.nodes, self.networks = [], {}, {}

    def __enter__(self):
        self.folder.mkdir()
        (self.folder / "hosts").touch()
        self.switch = self.new_network()
        self.ip(self.switch, "link add switch up type bridge", "address add 10.0.0.254/24 dev switch")
        return self

    def __exit__(self, *_):
        for process in self.processes:
            process.kill()
            process.wait()
        for log in sorted(self.folder.glob("*.log")):
            print(f"--- {log.name}\n{log.read_text()}")

    def new_network(self):
        """Returns the id of a process that holds a new network namespace."""
        pipe = subprocess.PIPE
        holder = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec cat"], stdin=pipe, stdout=pipe)
        self.processes.append(holder)
        assert holder.stdout.readline(), "cannot create a network namespace"
        return holder.pid

    def ip(self, network, *commands):
        command = ["nsenter", f"--net=/proc/{network}/ns/net", "ip", "-batch", "-"]
        subprocess.run(command, input="\n".join(commands) + "\n", text=True, check=True)

    def schedule(self, pod):
        """Gives a pod its network and, if it is a node, its DNS name."""
        if pod in self.networks:
            return
        network, number = self.new_network(), len(self.processes)
        address = f"10.0.0.{number}"
        self.networks[pod] = network, address
        self.ip(self.switch, f"link add pod{number} up master switch type veth peer name eth0 netns {network}")
        self.ip(network, f"address add {address}/24 dev eth0", "link set eth0 up", "link set lo up")
        service = self.manifests["StatefulSet", NAME]["spec"]["serviceName"]
        assert self.manifests["Service", service]["spec"].get("publishNotReadyAddresses"), "the pod would have no name"
        names = [
            f"{self.networks[node][1]} {node}.{service}.{NAMESPACE}.svc\n" for node in PODS if node in self.networks
        ]
        (self.folder / "hosts").write_text("".join(names))

    def volume(self, pod, spec, name):
        """The folder of a volume. It belongs to root and to the group `fsGroup`."""
        source = next((volume for volume in spec["volumes"] if volume["name"] == name), {})
        folder, files, mode = self.folder / f"{name}-{pod}", {}, 0o644
        if "secret" in source:
            secret = source["secret"]
            files = {item["path"]: self.secrets[secret["secretName"]][item["key"]] for item in secret["items"]}
            mode = secret["defaultMode"]
        elif "configMap" in source:
            files = self.manifests["ConfigMap", source["configMap"]["name"]]["data"]
        elif "persistentVolumeClaim" in source:
            folder = self.claims / source["persistentVolumeClaim"]["claimName"]
        if not folder.exists():
            (folder / "lost+found").mkdir(mode=0o700, parents=True)
            group = spec["securityContext"].get("fsGroup", 0)
            os.chown(folder, 0, group)
            folder.chmod(0o2775)
            for path, text in files.items():
                (folder / path).write_text(text)
                (folder / path).chmod(mode)
        return folder

    def variables(self, pod, container):
        variables = {"PATH": "/image:/usr/bin"}
        for variable in container["env"]:
            match variable:
                case {"value": value}:
                    value = re.sub(r"\$\((\w+)\)", lambda found: variables.get(found[1], found[0]), value)
                case {"valueFrom": {"secretKeyRef": {"name": name, "key": key}}}:
                    value = self.secrets[name][key]
                case {"valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}:
                    value = pod
                case _:
                    pytest.fail(f"cannot resolve {variable}")
            variables[variable["name"]] = value
        return variables

    def start(self, pod, spec, container):
        """Starts a container. The machine's /usr stands in for the image, and tini is left out."""
        self.schedule(pod)
        root = self.folder / f"{pod}.{container['name']}"
        mounts = [(f"/{name}", name, True) for name in ["usr", "bin", "lib", "lib64"] if os.path.exists(f"/{name}")]
        mounts += [(BINARY, "image/plimsoll", True), (self.folder / "hosts", "etc/hosts", True)]
        mounts += [(f"/dev/{name}", f"dev/{name}", False) for name in ["null", "urandom"]]
        for mount in container["volumeMounts"]:
            mounts.append((self.volume(pod, spec, mount["name"]), mount["mountPath"][1:], mount.get("readOnly")))
        (root / "proc").mkdir(parents=True, exist_ok=True)
        steps = [["mount", "--bind", "-o", "ro", root, root], ["mount", "-t", "proc", "proc", root / "proc"]]
        for source, path, is_read_only in mounts:
            (root / path).parent.mkdir(parents=True, exist_ok=True)
            (root / path).mkdir(exist_ok=True) if os.path.isdir(source) else (root / path).touch()
            steps.append(["mount", "--bind", "-o", "ro" if is_read_only else "rw", source, root / path])
        (root / "etc/nsswitch.conf").write_text("hosts: files\n")

        command = container.get("command", ["tini", "--", "plimsoll"]) + container["args"]
        assert command[:2] == ["tini", "--"]
        variables = [f"{name}={value}" for name, value in self.variables(pod, container).items()]
        context = spec["securityContext"]
        user = [f"--reuid={context['runAsUser']}", f"--regid={context['runAsGroup']}", "--clear-groups"]
        # A change of the user clears the signal of --kill-child.
        setpriv = ["setpriv", *user, "--no-new-privs", "--pdeathsig=KILL"]
        steps.append(["exec", "chroot", root, *setpriv, "env", "-i", *variables, *command[2:]])
        script = " && ".join(shlex.join(map(str, step)) for step in steps)
        network = ["nsenter", f"--net=/proc/{self.networks[pod][0]}/ns/net"]
        with self.log(pod, container["name"]).open("a") as log:
            process = subprocess.Popen(
                [*network, "unshare", "--mount", "--pid", "--kill-child", "sh", "-c", script], stdout=log, stderr=log
            )
        self.processes.append(process)
        return process

    def log(self, pod, container):
        return self.folder / f"{pod}.{container}.log"

    def start_job(self, kind):
        spec = self.templates[kind]["spec"]
        return self.start(kind.lower(), spec, spec["containers"][0])

    def start_init(self, pod):
        spec = self.templates["StatefulSet"]["spec"]
        (container,) = spec["initContainers"]
        return self.start(pod, spec, container)

    def start_node(self, pod):
        spec = self.templates["StatefulSet"]["spec"]
        self.nodes[pod] = self.start(pod, spec, spec["containers"][0])

    def stop_node(self, pod):
        """Sends SIGTERM to the node, which is the child of `unshare`. The next pod of this name has a new address."""
        process = self.nodes[pod]
        subprocess.run(["sh", "-c", f"kill $(cat /proc/{process.pid}/task/{process.pid}/children)"], check=True)
        succeeds(process)
        del self.networks[pod]

    def curl(self, *arguments):
        command = ["nsenter", f"--net=/proc/{self.switch}/ns/net", "curl", "--noproxy", "*", "-fsS", "-m", "30"]
        answer = subprocess.run([*command, *arguments], text=True, capture_output=True, check=False)
        return answer.stdout if answer.returncode == 0 else None

    def wait_for_probes(self, *pods):
        (container,) = self.templates["StatefulSet"]["spec"]["containers"]
        ports = {port["name"]: port["containerPort"] for port in container["ports"]}
        for pod in pods:
            for name in ["startupProbe", "livenessProbe", "readinessProbe"]:
                probe = container[name]["httpGet"]
                url = f"{probe['scheme']}://{self.networks[pod][1]}:{ports[probe['port']]}{probe['path']}"

                def passes(pod=pod, url=url):
                    assert self.nodes[pod].poll() is None, f"{pod} has ended"
                    # The kubelet does not verify certificates.
                    return self.curl("--insecure", url) is not None

                until(f"the {name} of {pod} passes", passes)

    def request(self, pod, path, *options, token=TOKEN):
        """Sends a request by the name of the Service, which leads to `pod`. Returns the JSON, or None on failure."""
        (port,) = self.manifests["Service", NAME]["spec"]["ports"]
        service = f"{NAME}.{NAMESPACE}.svc:{port['port']}"
        route = ["--resolve", f"{service}:{self.networks[pod][1]}", "--cacert", self.folder / f"tls-{pod}/ca.pem"]
        headers = ["-H", f"Authorization: Bearer {token}", "-H", "Content-Type: application/json"]
        answer = self.curl(*route, *headers, *options, f"https://{service}{path}")
        return answer and json.loads(answer)

    def write_directive(self, pod, name):
        body = json.dumps({"title": name, "goal": f"The text of {name}."})
        put = ["-X", "PUT", "-H", f"Idempotency-Key: {name}", "-d", body]
        until(f"{pod} writes {name}", lambda: self.request(pod, f"/directives/{name}", *put))

    def wait_for_directive(self, pod, name):
        directive = until(f"{pod} has {name}", lambda: self.request(pod, f"/directives/{name}"))
        assert directive["goal"] == f"The text of {name}."

    def wait_for_ledger(self):
        """Waits until each node sees three voters, and returns the id of their one ledger."""
        ids = set()
        for pod in PODS:

            def formed(pod=pod):
                ledger = (self.request(pod, "/cluster", token=ADMIN) or {}).get("ledger", {})
                return ledger.get("state") == "ready" and len(ledger["voters"]) == 3 and ledger["id"]

            ids.add(until(f"{pod} sees three voters", formed))
        assert len(ids) == 1
        return ids.pop()


def succeeds(process):
    assert process.wait(PATIENCE_S) == 0


def secret_of_plimsoll_tls(folder):
    """Runs the commands of the manual, but for kubectl."""
    manual = (ROOT / "docs/kubernetes.md").read_text()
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
        cluster.stop_node(PODS[2])
        cluster.start_node(PODS[2])
        cluster.wait_for_probes(PODS[2])
        succeeds(cluster.start_job("Job"))
        assert cluster.wait_for_ledger() == ledger

        cluster.secrets["plimsoll-tokens"] = {**TOKENS, "admin": "wrong"}
        assert cluster.start_job("Job").wait(PATIENCE_S) == 2

        cluster.wait_for_directive(PODS[0], "before")
        succeeds(cluster.start_job("CronJob"))

    restore = {"source": FOLDER["destination"], "claim": FOLDER["claim"]}
    manifests = render({"restore": {**restore, "backup": "no-such-backup"}})
    secrets = secrets_of_cert_manager(tmp_path, manifests)
    with Cluster(tmp_path / "mistyped", manifests, secrets, tmp_path) as cluster:
        assert cluster.start_init(PODS[0]).wait(PATIENCE_S) != 0
        assert "has no such backup" in cluster.log(PODS[0], "restore").read_text()

    with Cluster(tmp_path / "second", render({"restore": restore, "config": config}), secrets, tmp_path) as cluster:
        # The other pods have no DNS names yet when pod 0 looks for them.
        succeeds(cluster.start_init(PODS[0]))
        # An init container can run twice.
        succeeds(cluster.start_init(PODS[0]))
        waiting = [cluster.start_init(pod) for pod in PODS[1:]]
        until("pod 1 has tried to reach pod 0", cluster.log(PODS[1], "restore").read_text)
        assert [process.poll() for process in waiting] == [None, None], "a pod has not waited for pod 0"
        cluster.start_node(PODS[0])
        for pod, process in zip(PODS[1:], waiting, strict=True):
            succeeds(process)
            cluster.start_node(pod)
        cluster.wait_for_probes(*PODS)
        cluster.wait_for_ledger()
        cluster.wait_for_directive(PODS[2], "before")
        cluster.write_directive(PODS[2], "after")

        # Pod 0 loses its volume while `restore` is still set. It joins the others, and leaves the backup alone.
        cluster.stop_node(PODS[0])
        shutil.rmtree(cluster.folder / f"data-{PODS[0]}")
        succeeds(cluster.start_init(PODS[0]))
        assert not (cluster.folder / f"data-{PODS[0]}/data").exists()
        cluster.start_node(PODS[0])
        cluster.wait_for_directive(PODS[0], "after")
