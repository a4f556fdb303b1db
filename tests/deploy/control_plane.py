"""Kubernetes clusters in network namespaces: real API servers and controllers, and a stand-in for the kubelet.

The stand-in also does the work of the scheduler, of DNS and of external-dns. A load balancer's name leads straight to
its pod. Nothing is reachable from outside the namespaces.
"""

import base64
import json
import shutil
import subprocess
import threading
import time
from contextlib import suppress

from harness import BINARY, TOKEN, cannot_run, until
from kubelet import EXTERNAL_DNS_PREFIXES, NAMESPACE, PODS, Machine, Network, succeeds, terminate

API = f"/api/v1/namespaces/{NAMESPACE}"
ISSUER = "https://kubernetes.default.svc.cluster.local"
CONTROLLERS = "statefulset,job,disruption,serviceaccount,garbagecollector,root-ca-cert-publisher"
TICK_S = 0.5


class World:
    """The network between the regions, and an operator's folder with a context for each. To be used with `with`."""

    def __init__(self, folder):
        self.folder, self.regions, self.started, self.lock = folder, {}, [], threading.Lock()

    def __enter__(self):
        for tool in ["etcd", "kube-apiserver", "kube-controller-manager", "kubectl", "helm"]:
            if not shutil.which(tool):
                cannot_run(f"{tool} is not on PATH")
        self.network = Network()
        self.network.add_gateway("wan", "192.168.0.254")
        forward(self.network, True)
        return self

    def __exit__(self, *_):
        for region in self.started:
            region.kill()
        self.network.holder.kill()
        self.network.holder.wait()
        assert not [region.failures for region in self.started if region.failures]

    def add(self, *names):
        """Starts empty clusters. Each replaces an earlier one of its name."""
        for name in names:
            number = len(self.started) + 1
            region = Region(self, self.folder / f"{name}-{number}", number)
            self.started.append(region)
            self.regions[name] = region.__enter__()
        for name in names:
            self.regions[name].start_controllers()
        (self.folder / "kubeconfig").write_text(kubeconfig(self.regions))

    def publish(self):
        with self.lock:
            regions = list(self.regions.values())
            public = {name: address for region in regions for name, address in region.public_names.items()}
            for region in regions:
                region.publish({**public, **region.local_names})


def forward(network, is_on):
    subprocess.run([*network.enter, "sh", "-c", f"echo {int(is_on)} > /proc/sys/net/ipv4/ip_forward"], check=True)


def kubeconfig(regions):
    config = {"apiVersion": "v1", "kind": "Config", "clusters": [], "contexts": []}
    for name, region in regions.items():
        cluster = {"server": f"https://{region.address}", "certificate-authority": str(region.folder / "api/ca.pem")}
        config["clusters"].append({"name": name, "cluster": cluster})
        config["contexts"].append({"name": name, "context": {"cluster": name, "user": "admin"}})
    return json.dumps({**config, "current-context": name, "users": [{"name": "admin", "user": {"token": TOKEN}}]})


class Region(Machine):
    """One Kubernetes cluster. Its pods keep running and restarting while its API server is down."""

    def __init__(self, world, folder, number):
        super().__init__(folder, folder / "claims", f"10.0.{number}")
        self.world, self.number = world, number
        self.signing_keys, self.known, self.local_names, self.public_names = [], {}, {}, {}
        self.threads, self.failures, self.is_over = [], [], threading.Event()

    def __enter__(self):
        super().__enter__()
        outside, wan, link = f"192.168.0.{self.number}", self.world.network, f"region{self.number}"
        wan.ip(f"link add {link} up master wan type veth peer name wan netns {self.switch.holder.pid}")
        wan.ip(f"route add {self.subnet}.0/24 via {outside}")
        self.switch.ip(f"address add {outside}/24 dev wan", "link set wan up", "route add default via 192.168.0.254")
        self.set_connected(True)

        hosts = ["--host", self.address, "kubernetes.default.svc"]
        for command in [["ca", "--out", "ca"], ["node", "--ca", "ca", "--out", "api", *hosts]]:
            subprocess.run([BINARY, "cluster", "tls", *command], cwd=self.folder, check=True, capture_output=True)
        (self.folder / "users.csv").write_text(f"{TOKEN},admin,admin,system:masters\n")
        (self.folder / "kubeconfig").write_text(kubeconfig({"own": self}))
        self.run("etcd", "--data-dir=etcd", "--unsafe-no-fsync")
        self.start_api_server()
        return self

    def set_connected(self, is_connected):
        """Lets packets pass between its pods and other regions, or drops them. The operator reaches it either way."""
        forward(self.switch, is_connected)

    def kill(self):
        self.is_over.set()
        super().kill()
        for thread in self.threads:
            thread.join()
        # A thread may have started one more.
        super().kill()

    def run(self, program, *arguments):
        with (self.folder / f"{program}.out").open("a") as log:
            command = [*self.switch.enter, program, *arguments]
            self.processes.append(process := subprocess.Popen(command, cwd=self.folder, stdout=log, stderr=log))
        return process

    def start_api_server(self):
        """Each start signs tokens with a new key, and still accepts those of the earlier keys."""
        key = self.folder / f"signing-{len(self.signing_keys)}.key"
        subprocess.run(["openssl", "genrsa", "-out", key, "2048"], check=True, capture_output=True)
        self.signing_keys.append(key)
        self.api_server = self.run(
            "kube-apiserver",
            "--etcd-servers=http://127.0.0.1:2379",
            f"--bind-address={self.address}",
            f"--advertise-address={self.address}",
            "--secure-port=443",
            "--tls-cert-file=api/node.pem",
            "--tls-private-key-file=api/node.key",
            "--token-auth-file=users.csv",
            "--authorization-mode=RBAC",
            "--service-cluster-ip-range=10.96.0.0/24",
            f"--service-account-issuer={ISSUER}",
            f"--service-account-signing-key-file={key}",
            *(f"--service-account-key-file={key}" for key in self.signing_keys),
        )

    def stop_api_server(self):
        self.api_server.kill()
        self.api_server.wait()

    def wait_for_api_server(self):
        binding = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/system:service-account-issuer-discovery"
        until("the API server has its roles", lambda: self.api(binding))
        until("the API server has its namespaces", lambda: self.api("/api/v1/namespaces/default"))

    def start_controllers(self):
        self.wait_for_api_server()
        options = ["--kubeconfig=kubeconfig", "--root-ca-file=api/ca.pem", "--leader-elect=false", "--secure-port=0"]
        self.run("kube-controller-manager", *options, f"--controllers={CONTROLLERS}")
        self.spawn(self.watch_pods)

    def api(self, path, method="GET", body=None):
        """The JSON of a request that has succeeded, or `None`."""
        status, answer = self.ask_api(path, method, body)
        return answer if status in (200, 201) else None

    def ask_api(self, path, method="GET", body=None):
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": kind}
        return self.switch.https((self.address, 443), path, method=method, body=body, headers=headers)

    def token(self, namespace, account, *audiences):
        path = f"/api/v1/namespaces/{namespace}/serviceaccounts/{account}/token"
        request = {"spec": {"audiences": audiences}}
        return until(f"{account} has a token", lambda: self.api(path, "POST", request))["status"]["token"]

    def data(self, kind, name):
        status, found = self.ask_api(f"{API}/{kind.lower()}s/{name}")
        if status in (200, 404):
            self.known[kind, name] = found.get("data")
        data = self.known.get((kind, name))
        return {key: base64.b64decode(value).decode() for key, value in data.items()} if kind == "Secret" else data

    def projected_files(self, sources):
        """The volume that the API server adds to a pod for its service account."""
        files = {}
        for source in sources:
            match source:
                case {"serviceAccountToken": {"path": path}}:
                    files[path] = self.token(NAMESPACE, "default")
                case {"configMap": {"name": name, "items": items}}:
                    data = until(f"{name} exists", lambda name=name: self.data("ConfigMap", name))
                    files |= {item["path"]: data[item["key"]] for item in items}
        return files

    def pods(self):
        """The pods of the nodes that are not being deleted, by name."""
        pods = (self.api(f"{API}/pods") or {"items": []})["items"]
        pods = {pod["metadata"]["name"]: pod for pod in pods if "deletionTimestamp" not in pod["metadata"]}
        return {name: pod for name, pod in pods.items() if name in PODS}

    def spawn(self, work, *arguments):
        def guarded():
            try:
                work(*arguments)
            except BaseException as failure:
                if not self.is_over.is_set():
                    self.failures.append(failure)
                    raise

        thread = threading.Thread(target=guarded)
        thread.start()
        self.threads.append(thread)

    def watch_pods(self):
        deletions = {}
        while not self.is_over.wait(TICK_S):
            pods, services = self.api(f"{API}/pods"), self.api(f"{API}/services")
            if not (pods and services):
                continue
            for pod in pods["items"]:
                name, uid = pod["metadata"]["name"], pod["metadata"]["uid"]
                binding = {"metadata": {"name": name, "uid": uid}, "target": {"name": "machine"}}
                if uid not in deletions and self.api(f"{API}/pods/{name}/binding", "POST", binding):
                    deletions[uid] = threading.Event()
                    self.schedule(name)
                    self.spawn(self.run_pod, pod, deletions[uid])
            staying = {pod["metadata"]["uid"] for pod in pods["items"] if "deletionTimestamp" not in pod["metadata"]}
            for uid in deletions.keys() - staying:
                deletions[uid].set()
            self.name_pods([pod for pod in pods["items"] if pod["metadata"]["uid"] in deletions], services["items"])

    def name_pods(self, pods, services):
        local, public = {"kubernetes.default.svc": self.address}, {}
        for service in services:
            spec, notes = service["spec"], service["metadata"].get("annotations", {})
            for pod in pods:
                name = pod["metadata"]["name"]
                if (
                    spec.get("publishNotReadyAddresses")
                    and spec["selector"].items() <= pod["metadata"]["labels"].items()
                ):
                    if spec["type"] == "LoadBalancer":
                        (hostname,) = {notes[f"{prefix}/hostname"] for prefix in EXTERNAL_DNS_PREFIXES}
                        public[hostname] = self.addresses[name]
                    elif pod["spec"]["subdomain"] == service["metadata"]["name"]:
                        local[f"{name}.{pod['spec']['subdomain']}.{NAMESPACE}.svc"] = self.addresses[name]
        if (local, public) != (self.local_names, self.public_names):
            self.local_names, self.public_names = local, public
            self.world.publish()

    def report(self, pod, phase, is_ready=False):
        """Sets the status of a pod. Returns whether the API server has taken it."""
        since = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        ready = {"type": "Ready", "status": str(is_ready), "lastTransitionTime": since}
        patch = {"metadata": {"uid": pod["metadata"]["uid"]}, "status": {"phase": phase, "conditions": [ready]}}
        return bool(self.api(f"{API}/pods/{pod['metadata']['name']}/status", "PATCH", patch))

    def run_pod(self, pod, is_deleted):
        name, spec = pod["metadata"]["name"], pod["spec"]
        network, (container,) = self.networks[name], spec["containers"]
        for init in spec.get("initContainers", []):
            succeeds(self.start(name, spec, init))
        process = self.nodes[name] = self.start(name, spec, container)
        has_started, reported = False, None
        while not is_deleted.is_set():
            if self.is_over.wait(TICK_S if reported != ("Running", True) else 2):
                return
            if process.poll() is None:
                is_node = "startupProbe" in container
                has_started = has_started or is_node and self.probe(name, container, "startupProbe")
                status = "Running", has_started and self.probe(name, container, "readinessProbe")
            elif spec["restartPolicy"] == "Never":
                status = "Failed" if process.returncode else "Succeeded", False
            else:
                process = self.nodes[name] = self.start(name, spec, container)
                has_started, status = False, ("Running", False)
            if status != reported and self.report(pod, *status):
                reported = status

        if process.poll() is None:
            terminate(process)
            with suppress(subprocess.TimeoutExpired):
                process.wait(spec["terminationGracePeriodSeconds"])
            process.kill()
        self.report(pod, "Failed" if process.wait() else "Succeeded")
        network.holder.kill()
        gone = {"gracePeriodSeconds": 0, "preconditions": {"uid": pod["metadata"]["uid"]}}
        self.api(f"{API}/pods/{name}", "DELETE", gone)
