"""A real Kubernetes on one host, without Docker and without a registry.

It has a control plane, kube-proxy, CoreDNS, and a machine in each of three zones, with its own kubelet and containerd.
All share one network namespace, which has no link to the outside. Volumes are folders. There is no cert-manager and no
load balancer.
"""

import hashlib
import json
import os
import platform
import re
import shutil
import subprocess
from contextlib import suppress
from pathlib import Path

import yaml

from harness import BINARY, PATIENCE_S, TOKEN, cannot_run, until
from kubelet import Network, is_ready

ZONES = ["a", "b", "c"]
ZONE_LABEL = "topology.kubernetes.io/zone"
VOLUMES_PER_ZONE = 4
# The control plane, DNS and the kubelets all listen at the gateway of the pods.
GATEWAY, POD_NETWORK = "10.244.0.1", "10.244.0.0/16"
REGISTRY, TAG = "lab.invalid", "test"

TOOLS = ["containerd", "runc", "tini", "etcd", "coredns", "kube-apiserver", "kubelet", "kubectl", "helm"]
# What the chart's scripts and the manual run in a container, besides plimsoll.
IMAGE_TOOLS = ["tini", "sh", "cat", "grep", "sleep", "timeout"]

# The settings of kubeadm, without a forwarder. So answers are stale for as long as in a usual cluster.
COREFILE = f""".:53 {{
    bind {GATEWAY}
    kubernetes cluster.local in-addr.arpa {{
        kubeconfig kubeconfig lab
        ttl 30
    }}
    cache 30
}}
"""

KUBECONFIG = f"""
apiVersion: v1
kind: Config
current-context: lab
clusters: [{{name: lab, cluster: {{server: "https://{GATEWAY}:6443", insecure-skip-tls-verify: true}}}}]
users: [{{name: admin, user: {{token: {TOKEN}}}}}]
contexts: [{{name: lab, context: {{cluster: lab, user: admin}}}}]
"""

CONTAINERD = f"""
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]

[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{REGISTRY}/pause:{TAG}"
restrict_oom_score_adj = true
cni = {{bin_dir = "/usr/lib/cni", conf_dir = "/var/lib/networks"}}
"""

KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1",
    "kind": "KubeletConfiguration",
    "healthzPort": 0,
    "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
    "authorization": {"mode": "AlwaysAllow"},
    "clusterDNS": [GATEWAY],
    "clusterDomain": "cluster.local",
    "resolvConf": "",
    # The kubelets share the host, so none may manage its cgroups, its memory or its disk.
    "cgroupsPerQOS": False,
    "enforceNodeAllocatable": [],
    "failSwapOn": False,
    "oomScoreAdj": 0,
    "imageGCHighThresholdPercent": 100,
    "evictionHard": {"nodefs.available": "0%", "imagefs.available": "0%"},
    "volumePluginDir": "/var/lib/volume-plugins",
}


class Lab:
    """To be used with `closing`. Each program and each machine has a log in `folder`."""

    def __init__(self, folder):
        self.folder, self.network = folder, Network()
        self.processes, self.containers = {}, set()
        self.variables = {
            "PATH": f"{folder / 'bin'}:{os.environ['PATH']}",
            "HOME": folder,
            "KUBECONFIG": folder / "kubeconfig",
        }

    def start(self):
        for tool in TOOLS:
            if not shutil.which(tool):
                cannot_run(f"{tool} is not on PATH")
        (self.folder / "bin").mkdir()
        (plimsoll := self.folder / "bin/plimsoll").symlink_to(BINARY.resolve())
        write_image(self.folder / "images/pause", ["sleep"], ["sleep", "infinity"])
        write_image(self.folder / "images/plimsoll", [plimsoll, *IMAGE_TOOLS], ["tini", "--", "plimsoll"])
        self.start_network()
        self.start_control_plane()
        for zone in ZONES:
            self.configure_machine(zone)
            self.switch_on(zone)
        for zone in ZONES:
            self.wait_for_machine(zone)
        self.create_volumes()

    def close(self):
        for zone in self.processes.keys() & ZONES:
            self.switch_off(zone)
        for process in [*self.processes.values(), self.network.holder]:
            process.kill()
            process.wait()
        until("the cgroups of the containers are removed", self.remove_cgroups)
        for large in ["images", "etcd", *(f"{zone}/lib" for zone in ZONES)]:
            shutil.rmtree(self.folder / large, ignore_errors=True)

    def attempt(self, script, stdin=""):
        """Runs commands of the operator, which may fail."""
        command = [*self.network.enter, "unshare", "--pid", "--kill-child", "bash", "-eo", "pipefail", "-c", script]
        options = {"cwd": self.folder, "env": self.variables, "timeout": 4 * PATIENCE_S}
        return subprocess.run(command, check=False, input=stdin, capture_output=True, text=True, **options)

    def run(self, script, stdin=""):
        """Runs commands that must succeed, and returns their output."""
        ran = self.attempt(script, stdin)
        assert ran.returncode == 0, f"{script}\n{ran.stdout}{ran.stderr}"
        return ran.stdout.strip()

    def apply(self, *manifests):
        self.run("kubectl apply -f -", yaml.safe_dump_all(manifests))

    def get(self, path):
        """An object of the core API, or `None`."""
        headers = {"Authorization": f"Bearer {TOKEN}"}
        status, found = self.network.https((GATEWAY, 6443), f"/api/v1/{path}", headers=headers)
        return found if status == 200 else None

    def switch_on(self, zone):
        """A machine has its own processes and mounts, so they all end with its first process."""
        machine = ["unshare", "--pid", "--mount-proc", "--kill-child", Path(__file__).with_name("lab_machine.sh")]
        kubelet = [f"--hostname-override={zone}", f"--node-ip={GATEWAY}", f"--node-labels={ZONE_LABEL}={zone}"]
        self.spawn(*machine, *kubelet, machine=zone)

    def switch_off(self, zone):
        machine = self.processes.pop(zone)
        machine.kill()
        machine.wait()
        tasks = (self.folder / zone).glob("lib/containerd/io.containerd.runtime.v2.task/k8s.io/*")
        self.containers |= {task.name for task in tasks}

    def remove_cgroups(self):
        """The containers of a machine that was switched off leave their cgroups. Returns whether all are gone."""
        hierarchies = [Path("/sys/fs/cgroup"), *Path("/sys/fs/cgroup").glob("*")]
        cgroups = [hierarchy / "k8s.io" / name for hierarchy in hierarchies for name in self.containers]
        for cgroup in cgroups:
            with suppress(OSError):
                cgroup.rmdir()
        return not any(cgroup.exists() for cgroup in cgroups)

    def spawn(self, program, *arguments, machine=""):
        """Starts a program, which also ends if the tests are killed."""
        name = machine or program
        command = [*self.network.enter, "setpriv", "--pdeathsig=KILL", program, *arguments]
        options = {"cwd": self.folder / machine, "env": self.variables, "stdin": subprocess.DEVNULL}
        with (self.folder / f"{name}.log").open("a") as log:
            self.processes[name] = subprocess.Popen(command, stdout=log, stderr=log, **options)

    def start_network(self):
        self.network.ip(
            "link add pods address 02:00:00:00:00:01 up type bridge",
            f"address add {GATEWAY}/16 dev pods",
            "route add default dev pods",
        )
        self.run("echo 1 > /proc/sys/net/ipv4/ip_forward")
        if self.attempt("echo 1 > /proc/sys/net/bridge/bridge-nf-call-iptables").returncode:
            cannot_run("Services need the kernel module br_netfilter")

    def start_control_plane(self):
        (self.folder / "kubeconfig").write_text(KUBECONFIG)
        (self.folder / "Corefile").write_text(COREFILE)
        (self.folder / "users.csv").write_text(f"{TOKEN},admin,admin,system:masters\n")
        self.run("openssl genrsa -out accounts.key 2048")
        self.spawn("etcd", "--data-dir=etcd", "--unsafe-no-fsync")
        self.spawn(
            "kube-apiserver",
            "--etcd-servers=http://127.0.0.1:2379",
            "--cert-dir=api",
            f"--advertise-address={GATEWAY}",
            "--token-auth-file=users.csv",
            "--authorization-mode=RBAC",
            "--service-cluster-ip-range=10.96.0.0/16",
            "--service-account-issuer=https://kubernetes.default.svc",
            "--service-account-key-file=accounts.key",
            "--service-account-signing-key-file=accounts.key",
            "--kubelet-preferred-address-types=InternalIP",
        )
        until("the API server is ready", lambda: self.attempt("kubectl get --raw /readyz").returncode == 0)
        client = "--kubeconfig=kubeconfig"
        keys = ["--service-account-private-key-file=accounts.key", "--root-ca-file=api/apiserver.crt"]
        self.spawn("kube-controller-manager", client, "--leader-elect=false", *keys)
        self.spawn("kube-scheduler", client, "--leader-elect=false")
        self.spawn("coredns", "-conf", "Corefile")
        proxy = [f"--hostname-override={ZONES[0]}", f"--cluster-cidr={POD_NETWORK}", "--conntrack-max-per-core=0"]
        self.spawn("kube-proxy", client, *proxy)

    def configure_machine(self, zone):
        home, number = self.folder / zone, ZONES.index(zone) + 1
        for folder in ["lib/networks", "log"]:
            (home / folder).mkdir(parents=True)
        addresses = {"subnet": POD_NETWORK, "rangeStart": f"10.244.{number}.2", "rangeEnd": f"10.244.{number}.250"}
        ipam = {"type": "host-local", "routes": [{"dst": "0.0.0.0/0", "gw": GATEWAY}], "ranges": [[addresses]]}
        bridge = {"type": "bridge", "bridge": "pods", "hairpinMode": True, "ipam": ipam}
        network = {"cniVersion": "1.0.0", "name": "pods", "plugins": [bridge]}
        (home / "lib/networks/pods.conflist").write_text(json.dumps(network))
        (home / "containerd.toml").write_text(CONTAINERD)
        (home / "kubelet.yaml").write_text(yaml.safe_dump({**KUBELET, "port": 11260 + number}))

    def wait_for_machine(self, zone):
        machine, proof = self.processes[zone], self.folder / zone / "runs-containers"
        until(f"machine {zone} has tried a container", lambda: proof.exists() or machine.poll() is not None)
        if not proof.exists():
            reason = (self.folder / f"{zone}.log").read_text().splitlines()[-1]
            cannot_run(f"containerd cannot run a container here: {reason}")
        until(f"machine {zone} is ready", lambda: is_ready(self.get(f"nodes/{zone}")))

    def create_volumes(self):
        """Like new block volumes, they belong to root, have a lost+found, and are bound to a zone."""
        storage_class = {
            "apiVersion": "storage.k8s.io/v1",
            "kind": "StorageClass",
            "metadata": {"name": "zonal", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
            "provisioner": "kubernetes.io/no-provisioner",
            "volumeBindingMode": "WaitForFirstConsumer",
        }
        volumes = [self.new_volume(zone, f"{zone}{number}") for zone in ZONES for number in range(VOLUMES_PER_ZONE)]
        self.apply(storage_class, *volumes)

    def new_volume(self, zone, name):
        folder = self.folder / "volumes" / name
        (folder / "lost+found").mkdir(parents=True)
        in_zone = {"matchExpressions": [{"key": ZONE_LABEL, "operator": "In", "values": [zone]}]}
        spec = {
            "capacity": {"storage": "10Gi"},
            "accessModes": ["ReadWriteOnce"],
            "storageClassName": "zonal",
            "local": {"path": str(folder)},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [in_zone]}},
        }
        return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": spec}


def write_image(folder, programs, entrypoint):
    """Writes `folder`.tar in the format of `docker save`, from programs of this host and their libraries."""
    root = folder / "root"
    for path in ["bin", "etc/ssl/certs", "var/lib/plimsoll"]:
        (root / path).mkdir(parents=True)
    for program in map(shutil.which, programs):
        shutil.copy(program, root / "bin")
        # It fails for a static program, which needs no libraries.
        linked = subprocess.run(["ldd", program], check=False, capture_output=True, text=True)
        for library in re.findall(r"/(\S+) \(", linked.stdout):
            (root / library).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(f"/{library}", root / library)
    subprocess.run(["tar", "-cf", folder / "layer.tar", "-C", root, "."], check=True)
    digest = hashlib.sha256((folder / "layer.tar").read_bytes()).hexdigest()
    config = {
        "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()],
        "os": "linux",
        "config": {"Entrypoint": entrypoint, "Env": ["PATH=/bin", "HOME=/var/lib/plimsoll"]},
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}"]},
    }
    manifest = {"Config": "config.json", "RepoTags": [f"{REGISTRY}/{folder.name}:{TAG}"], "Layers": ["layer.tar"]}
    (folder / "config.json").write_text(json.dumps(config))
    (folder / "manifest.json").write_text(json.dumps([manifest]))
    subprocess.run(["tar", "-cf", f"{folder}.tar", "layer.tar", "config.json", "manifest.json"], cwd=folder, check=True)
    shutil.rmtree(folder)
