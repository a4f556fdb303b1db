"""Renders the Helm chart, and runs its pods as processes.

No Kubernetes runs here. `Cluster` does the kubelet's part: each pod gets a network namespace, and each container a
read-only root with its volumes. Scheduling, the order of updates and cert-manager itself are not tested.
"""

import json
import os
import re
import shlex
import shutil
import subprocess

import pytest
import yaml

from harness import BINARY, PATIENCE_S, ROOT, TOKEN, cannot_run, until

CHART = ROOT / "deploy/helm"
NAME = NAMESPACE = "plimsoll"
PODS = [f"{NAME}-{ordinal}" for ordinal in range(3)]
BOOTSTRAP = "ConfigMap", f"{NAME}-bootstrap"

ADMIN, BACKUP = f"admin-{TOKEN}", f"backup-{TOKEN}"
TOKENS = {
    "tokens": f"acme:{TOKEN}:read+write,acme:{ADMIN}:read+admin:operators,operators:{BACKUP}:backup",
    "admin": ADMIN,
    "backup": BACKUP,
}


def helm(*arguments, values):
    if not shutil.which("helm"):
        cannot_run("helm is not on PATH")
    values = {**values, "image": {"repository": "plimsoll", **values.get("image", {})}}
    command = ["helm", *arguments, CHART, "--namespace", NAMESPACE, "--values", "-"]
    return subprocess.run(command, input=json.dumps(values), text=True, capture_output=True, check=False)


def render_all(values):
    rendered = helm("template", NAME, values=values)
    assert rendered.returncode == 0, rendered.stderr
    return [manifest for manifest in yaml.safe_load_all(rendered.stdout) if manifest]


def render(values):
    """The manifests by kind and name. Of two hooks with one name it has the first: the state during an installation."""
    return {(found["kind"], found["metadata"]["name"]): found for found in reversed(render_all(values))}


def pod_templates(manifests):
    """By kind, but for the job that runs before an upgrade."""
    specs = {
        "Check" if name.endswith("-upgrade-check") else kind: manifest.get("spec", {})
        for (kind, name), manifest in manifests.items()
    }
    specs = {kind: spec["jobTemplate"]["spec"] if kind == "CronJob" else spec for kind, spec in specs.items()}
    return {kind: spec["template"] for kind, spec in specs.items() if "template" in spec}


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
            key = "ConfigMap", source["configMap"]["name"]
            assert key in self.manifests or source["configMap"].get("optional"), "the pod would not start"
            files = self.manifests[key]["data"] if key in self.manifests else {}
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

    def set_bootstrap(self, data):
        """Creates the ConfigMap, or deletes it if there is no data. Pods that have mounted it see the change."""
        self.manifests = {key: manifest for key, manifest in self.manifests.items() if key != BOOTSTRAP}
        if data:
            self.manifests[BOOTSTRAP] = {"data": data}
        for folder in self.folder.glob("bootstrap-*"):
            for file in filter(os.path.isfile, folder.iterdir()):
                file.unlink()
            for path, text in data.items():
                (folder / path).write_text(text)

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
        self.log(pod, "join").unlink(missing_ok=True)
        return self.start(pod, spec, container)

    def keeps_waiting(self, pod, init, reason):
        """Waits until the init container has looked for a cluster and has decided to go on. Returns its log."""
        log = self.log(pod, "join")
        until(f"{pod} has decided", lambda: init.poll() is not None or f"waiting {reason}" in log.read_text())
        assert init.poll() is None, f"{pod} has not waited"
        return log.read_text()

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

    def ledger(self, pod):
        return (self.request(pod, "/cluster", token=ADMIN) or {}).get("ledger", {})

    def wait_for_ledger(self):
        """Waits until each node sees three voters, and returns the id of their one ledger."""
        ids = set()
        for pod in PODS:

            def formed(pod=pod):
                ledger = self.ledger(pod)
                return ledger.get("state") == "ready" and len(ledger["voters"]) == 3 and ledger["id"]

            ids.add(until(f"{pod} sees three voters", formed))
        assert len(ids) == 1
        return ids.pop()


def succeeds(process):
    assert process.wait(PATIENCE_S) == 0
