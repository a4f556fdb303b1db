"""Renders the Helm chart, and runs its pods as processes.

`Machine` runs containers as a kubelet would: each pod gets a network namespace, and each container a read-only root with
its volumes. `Cluster` starts those of rendered manifests one by one, without Kubernetes.
"""

import ctypes
import http.client
import itertools
import json
import os
import re
import shlex
import shutil
import signal
import socket
import ssl
import subprocess
import tempfile
import time
from contextlib import closing, contextmanager, suppress
from pathlib import Path

import pytest
import yaml

from harness import BINARY, PATIENCE_S, ROOT, TOKEN, cannot_run, until

CHART = ROOT / "deploy/helm"
NAME = NAMESPACE = "plimsoll"
PODS = [f"{NAME}-{ordinal}" for ordinal in range(3)]
BOOTSTRAP = "ConfigMap", f"{NAME}-bootstrap"
EXTERNAL_DNS_PREFIXES = ["external-dns.kubernetes.io", "external-dns.alpha.kubernetes.io"]

# Longer than an empty node waits for its seeds, and than a starting node waits for a leader.
NODE_GIVES_UP_S = 25

RUNNING = {"phase": "Running", "containerStatuses": [{"name": "plimsoll", "state": {"running": {}}}]}
# What the chart's lookups find, unless a test says otherwise.
FOUND = {"isVisible": True, "hasClaims": False, "statefulSet": {}, "pods": dict.fromkeys(PODS, RUNNING)}

ADMIN, BACKUP = f"admin-{TOKEN}", f"backup-{TOKEN}"
TOKENS = {
    "tokens": f"acme:{TOKEN}:read+write,acme:{ADMIN}:read+admin:operators,operators:{BACKUP}:backup",
    "admin": ADMIN,
    "backup": BACKUP,
}


def helm(*arguments, values, found=FOUND):
    """`found` replaces the chart's lookups. With `None` they stay, and are empty, as with Argo CD."""
    if not shutil.which("helm"):
        cannot_run("helm is not on PATH")
    values = {
        "backup": {"destination": "none"},
        **values,
        "image": {"repository": "plimsoll", **values.get("image", {})},
    }
    with tempfile.TemporaryDirectory() as folder:
        chart = shutil.copytree(CHART, Path(folder, NAME))
        if found:
            (chart / "templates/_lookups.tpl").write_text(
                '{{ define "plimsoll.found" }}' + json.dumps(found) + "{{ end }}"
            )
        command = ["helm", *arguments, chart, "--namespace", NAMESPACE, "--values", "-"]
        return subprocess.run(command, input=json.dumps(values), text=True, capture_output=True, check=False)


def render_all(values, found=FOUND):
    rendered = helm("template", NAME, values=values, found=found)
    assert rendered.returncode == 0, rendered.stderr
    return [manifest for manifest in yaml.safe_load_all(rendered.stdout) if manifest]


def render(values, found=FOUND):
    """The manifests by kind and name. Of two hooks with one name it has the first: the state during an installation."""
    return {(one["kind"], one["metadata"]["name"]): one for one in reversed(render_all(values, found))}


def pod_templates(manifests):
    """By kind, but for the job that runs before an upgrade."""
    specs = {
        "Check" if name.endswith("-upgrade-check") else kind: manifest.get("spec", {})
        for (kind, name), manifest in manifests.items()
    }
    specs = {kind: spec["jobTemplate"]["spec"] if kind == "CronJob" else spec for kind, spec in specs.items()}
    return {kind: spec["template"] for kind, spec in specs.items() if "template" in spec}


@contextmanager
def containers_can_run():
    for tool in ["unshare", "nsenter", "setpriv", "ip", "openssl"]:
        if not shutil.which(tool):
            cannot_run(f"{tool} is not on PATH")
    probe = subprocess.run(["unshare", "--net", "--mount", "ip", "link", "add", "type", "veth"], check=False)
    if os.geteuid() != 0 or probe.returncode != 0:
        cannot_run("pods need root, for mount and network namespaces")
    # The user of a container must be able to enter the folders of its root.
    umask = os.umask(0o022)
    try:
        yield
    finally:
        os.umask(umask)


class Network:
    """A network namespace, which a process holds."""

    def __init__(self):
        pipe = subprocess.PIPE
        self.holder = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec cat"], stdin=pipe, stdout=pipe)
        assert self.holder.stdout.readline(), "cannot create a network namespace"
        self.path = f"/proc/{self.holder.pid}/ns/net"
        self.enter = ["nsenter", f"--net={self.path}"]
        self.ip("link set lo up")

    def ip(self, *commands):
        subprocess.run([*self.enter, "ip", "-batch", "-"], input="\n".join(commands) + "\n", text=True, check=True)

    def add_gateway(self, name, address):
        """Adds a bridge. Its MAC address is fixed: by default it is a port's, and changes when that port goes."""
        self.ip(f"link add {name} address 02:00:00:00:00:01 up type bridge", f"address add {address}/24 dev {name}")

    def socket(self):
        """A socket stays in the namespace in which its thread has created it."""
        setns = ctypes.CDLL(None).setns
        with open("/proc/thread-self/ns/net") as own, open(self.path) as other:
            assert setns(other.fileno(), 0) == 0
            try:
                return socket.socket()
            finally:
                assert setns(own.fileno(), 0) == 0

    def https(self, address, path, *, method="GET", body=None, headers=None, trust=None, timeout=30):
        """Returns the status and the JSON, or `None, None` without a response. `trust` is a CA's file and a name."""
        context, name = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), address[0]
        if trust:
            context.load_verify_locations(trust[0])
            name = trust[1]
        else:
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        headers = {"Content-Type": "application/json", **(headers or {})}
        try:
            with self.socket() as plain, closing(http.client.HTTPConnection(name, address[1])) as connection:
                plain.settimeout(timeout)
                plain.connect(address)
                connection.sock = context.wrap_socket(plain, server_hostname=name)
                connection.request(method, path, body and json.dumps(body), headers)
                response = connection.getresponse()
                return response.status, json.loads(response.read() or "null")
        except ssl.SSLCertVerificationError:
            raise
        except (OSError, http.client.HTTPException):
            return None, None


class Machine:
    """Runs containers as processes, to be used with `with`. Claims are folders in `claims`."""

    def __init__(self, folder, claims, subnet="10.0.0"):
        self.folder, self.claims, self.subnet = folder, claims, subnet
        self.address, self.numbers = f"{subnet}.254", itertools.count(1)
        self.processes, self.networks, self.addresses, self.nodes = [], {}, {}, {}

    def __enter__(self):
        self.folder.mkdir()
        (self.folder / "hosts").touch()
        self.switch = self.new_network()
        self.switch.add_gateway("switch", self.address)
        return self

    def __exit__(self, *_):
        self.kill()
        for log in sorted(self.folder.glob("*.log")):
            print(f"--- {log.name}\n{log.read_text()}")

    def kill(self):
        for process in self.processes:
            process.kill()
        for process in self.processes:
            process.wait()

    def data(self, kind, name):
        """The keys and values of a Secret or a ConfigMap, or `None` if it does not exist."""
        raise NotImplementedError

    def projected_files(self, sources):
        raise NotImplementedError

    def new_network(self):
        network = Network()
        self.processes.append(network.holder)
        return network

    def schedule(self, pod):
        """Gives a pod a network with a new address."""
        network, number = self.new_network(), next(self.numbers)
        address = f"{self.subnet}.{number}"
        self.switch.ip(f"link add pod{number} up master switch type veth peer name eth0 netns {network.holder.pid}")
        network.ip(f"address add {address}/24 dev eth0", "link set eth0 up", f"route add default via {self.address}")
        self.networks[pod], self.addresses[pod] = network, address

    def publish(self, names):
        """Stands in for DNS. Containers have mounted the file, so it changes in place."""
        with (self.folder / "hosts").open("r+") as hosts:
            hosts.write("".join(f"{address} {name}\n" for name, address in names.items()))
            hosts.truncate()

    def volume(self, pod, spec, name):
        """The folder of a volume. It belongs to root and to the group `fsGroup`."""
        source = next((volume for volume in spec["volumes"] if volume["name"] == name), {})
        folder, files, mode = self.folder / f"{name}-{pod}", {}, 0o644
        if "secret" in source:
            secret = source["secret"]
            data = self.data("Secret", secret["secretName"])
            files, mode = {item["path"]: data[item["key"]] for item in secret["items"]}, secret["defaultMode"]
        elif "configMap" in source:
            files = self.data("ConfigMap", source["configMap"]["name"])
        elif "projected" in source and not folder.exists():
            files = self.projected_files(source["projected"]["sources"])
        elif "persistentVolumeClaim" in source:
            folder = self.claims / source["persistentVolumeClaim"]["claimName"]
        if not folder.exists():
            (folder / "lost+found").mkdir(mode=0o700, parents=True)
            group = spec["securityContext"].get("fsGroup", 0)
            os.chown(folder, 0, group)
            folder.chmod(0o2775)
        for path, text in files.items():
            # A test may be reading the file of an earlier pod of this name.
            (new := folder / f"..{path}").write_text(text)
            new.chmod(mode)
            new.replace(folder / path)
        return folder

    def variables(self, pod, container):
        variables = {"PATH": "/image:/usr/bin"}
        for variable in container["env"]:
            match variable:
                case {"value": value}:
                    value = re.sub(r"\$\((\w+)\)", lambda found: variables.get(found[1], found[0]), value)
                case {"valueFrom": {"secretKeyRef": {"name": name, "key": key}}}:
                    value = self.data("Secret", name)[key]
                case {"valueFrom": {"configMapKeyRef": {"name": name, "key": key, "optional": True}}}:
                    value = (self.data("ConfigMap", name) or {}).get(key)
                case {"valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}:
                    value = pod
                case _ if "valueFrom" not in variable:
                    # The API server leaves out an empty value.
                    value = ""
                case _:
                    pytest.fail(f"cannot resolve {variable}")
            if value is not None:
                variables[variable["name"]] = value
        return variables

    def start(self, pod, spec, container):
        """Starts a container. The machine's /usr stands in for the image, and tini is left out."""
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
        unshare = [*self.networks[pod].enter, "unshare", "--mount", "--pid", "--kill-child"]
        with self.log(pod, container["name"]).open("a") as log:
            process = subprocess.Popen([*unshare, "sh", "-c", script], stdout=log, stderr=log)
        self.processes.append(process)
        return process

    def log(self, pod, container):
        return self.folder / f"{pod}.{container}.log"

    def probe(self, pod, container, name):
        """Whether a probe passes. Like the kubelet, it does not verify the certificate."""
        probe, get = container[name], container[name]["httpGet"]
        assert get["scheme"] == "HTTPS"
        (port,) = (port["containerPort"] for port in container["ports"] if port["name"] == get["port"])
        status, _ = self.switch.https((self.addresses[pod], port), get["path"], timeout=probe["timeoutSeconds"])
        return status == 200

    def send(self, pod, path, *, token=TOKEN, headers=None, **options):
        """Sends a request by the name of the Service, which leads to `pod`. Returns the status and the JSON."""
        trust = self.folder / f"tls-{pod}/ca.pem", f"{NAME}.{NAMESPACE}.svc"
        headers = {"Authorization": f"Bearer {token}", **(headers or {})}
        return self.switch.https((self.addresses[pod], 7171), path, headers=headers, trust=trust, **options)

    def request(self, pod, path, **options):
        """The JSON of a request that has succeeded, or `None`."""
        status, answer = self.send(pod, path, **options)
        return answer if status in (200, 201) else None

    def write_directive(self, pod, name, **options):
        body = {"title": name, "goal": f"The text of {name}."}
        put = {"method": "PUT", "headers": {"Idempotency-Key": name}, "body": body, **options}
        until(f"{pod} writes {name}", lambda: self.request(pod, f"/directives/{name}", **put))

    def wait_for_directive(self, pod, name, **options):
        directive = until(f"{pod} has {name}", lambda: self.request(pod, f"/directives/{name}", **options))
        assert directive["goal"] == f"The text of {name}."

    def wait_until_waiting(self, pod):
        """Waits until a node says that it is empty, and will begin no cluster."""

        def waits():
            status, answer = self.send(pod, "/readyz")
            assert status != 200, f"{pod} has not waited"
            return status == 503 and "waits for a ready member" in (answer.get("trouble") or "")

        until(f"{pod} waits", waits)


class Cluster(Machine):
    """Runs the pods of a rendered release, each when the test says so."""

    def __init__(self, folder, manifests, secrets, claims):
        super().__init__(folder, claims)
        self.manifests, self.secrets = dict(manifests), {"plimsoll-tokens": TOKENS, **secrets}
        self.templates = pod_templates(manifests)
        self.spec = self.templates["StatefulSet"]["spec"]

    def data(self, kind, name):
        return self.secrets[name] if kind == "Secret" else self.manifests.get((kind, name), {}).get("data")

    def start(self, pod, spec, container):
        if pod not in self.addresses:
            self.schedule(pod)
            service = self.manifests["StatefulSet", NAME]["spec"]["serviceName"]
            assert self.manifests["Service", service]["spec"].get("publishNotReadyAddresses"), "the pod has no name"
            nodes = self.addresses.keys() & PODS
            self.publish({f"{node}.{service}.{NAMESPACE}.svc": self.addresses[node] for node in nodes})
        return super().start(pod, spec, container)

    def start_job(self, kind):
        spec = self.templates[kind]["spec"]
        return self.start(kind.lower(), spec, spec["containers"][0])

    def start_init(self, pod):
        (container,) = self.spec["initContainers"]
        return self.start(pod, self.spec, container)

    def start_node(self, pod):
        self.nodes[pod] = self.start(pod, self.spec, self.spec["containers"][0])

    def stop_node(self, pod):
        """The next pod of this name has a new address."""
        terminate(self.nodes[pod])
        succeeds(self.nodes[pod])
        del self.addresses[pod]

    def wait_for_probes(self, *pods):
        for pod, name in itertools.product(pods, ["startupProbe", "livenessProbe", "readinessProbe"]):

            def passes(pod=pod, name=name):
                assert self.nodes[pod].poll() is None, f"{pod} has ended"
                return self.probe(pod, self.spec["containers"][0], name)

            until(f"the {name} of {pod} passes", passes)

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


def is_ready(pod):
    conditions = (pod or {}).get("status", {}).get("conditions", [])
    return any((found["type"], found["status"]) == ("Ready", "True") for found in conditions)


def holds(what, is_so):
    """Checks that something stays so for longer than a node waits for anything."""
    deadline = time.monotonic() + NODE_GIVES_UP_S
    while time.monotonic() < deadline:
        assert is_so(), what
        time.sleep(1)


def succeeds(process):
    assert process.wait(PATIENCE_S) == 0


def terminate(container):
    """Sends SIGTERM to the program of a container, which is the child of `unshare`."""
    with suppress(FileNotFoundError, ProcessLookupError):
        for child in Path(f"/proc/{container.pid}/task/{container.pid}/children").read_text().split():
            os.kill(int(child), signal.SIGTERM)
