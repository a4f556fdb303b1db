"""The notifications that an operator gets from a real Prometheus and Alertmanager, which watch real nodes."""

import json
import os
import re
import select
import shutil
import socket
import socketserver
import subprocess
import threading
import urllib.request
from contextlib import ExitStack, suppress
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest
import yaml

from harness import BINARY, ROOT, TOKEN, Node, cannot_run, is_ok, own_host, until

SHIPPED = ROOT / "deploy/prometheus"
ALERTMANAGER = shutil.which("prometheus-alertmanager") or shutil.which("alertmanager")
REGIONS = ["eu", "us", "ap"]

# A minute in the `for` of a rule lasts this long here. Over five minutes count as five.
MINUTE_S = 5


class PeerProxy(socketserver.BaseRequestHandler):
    """Forwards a node's advertised port to its peer port, until the network is cut."""

    def handle(self):
        with suppress(OSError), socket.create_connection((self.server.server_address[0], 17173)) as node:
            other_end = {self.request: node, node: self.request}
            while not self.server.cluster.is_cut:
                for end in select.select(list(other_end), [], [], 0.5)[0]:
                    if not (data := end.recv(65536)):
                        return
                    other_end[end].sendall(data)


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self):
        notification = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.cluster.notifications.append(notification)
        self.send_response(200)
        self.end_headers()


class WatchedCluster:
    """Three regions with a node each, of which `us` has another `retention_s`. `stack` ends all processes."""

    def __init__(self, folder, stack):
        self.folder = folder
        self.stack = stack
        self.is_cut = False
        self.notifications = []
        self.monitor = own_host()
        self.hosts = {region: own_host() for region in REGIONS}
        self.targets = {region: f"{host}:17171" for region, host in self.hosts.items()}
        self.nodes = {region: self.start_node(region) for region in REGIONS}
        self.nodes["eu"].run("cluster", "init")
        self.start_alertmanager()
        self.start_prometheus()

    def key_file(self, region):
        return self.folder / f"{region}.key"

    def start_node(self, region):
        if region == REGIONS[0]:
            subprocess.check_output([BINARY, "cluster", "key", "--out", self.key_file(region)])
        else:
            shutil.copy(self.key_file(REGIONS[0]), self.key_file(region))
        host = self.hosts[region]
        self.serve(socketserver.ThreadingTCPServer((host, 17172), PeerProxy))
        arguments = ["--region", region, "--cluster-key-file", self.key_file(region)]
        arguments += ["--advertise", f"{host}:17172", "--peer-listen", f"{host}:17173"]
        arguments += ["--seed", ",".join(f"{seed}:17172" for seed in self.hosts.values())]
        arguments += ["--retention-s", "700000"] if region == "us" else []
        tokens = f"acme:{TOKEN}:read+write+admin+metrics"
        return self.stack.enter_context(Node(self.folder / region, *arguments, host=host, tokens=tokens))

    def start_alertmanager(self):
        self.serve(HTTPServer((self.monitor, 19094), Receiver))
        settings = yaml.safe_load((SHIPPED / "alertmanager.yml").read_text())
        settings["route"] |= {"group_wait": "2s", "group_interval": "2s"}
        for receiver in settings["receivers"]:
            receiver["webhook_configs"] = [{"url": f"http://{self.monitor}:19094", "send_resolved": False}]
        self.start(ALERTMANAGER, 19093, settings, "--storage.path=alertmanager", "--cluster.listen-address=")

    def start_prometheus(self):
        rules = (SHIPPED / "alerts.yml").read_text()
        shortened = re.sub(r"for: (\d+)m", lambda minutes: f"for: {min(int(minutes[1]), 5) * MINUTE_S}s", rules)
        # An election is no faster in this test, so a missing quorum gets the time for one.
        shortened = re.sub(r"(alert: PlimsollLedgerNoMajority\n.*?for: )\w+", r"\g<1>30s", shortened, flags=re.DOTALL)
        (self.folder / "alerts.yml").write_text(shortened)
        settings = {
            "global": {"scrape_interval": "2s", "evaluation_interval": "2s"},
            "rule_files": ["alerts.yml"],
            "alerting": {"alertmanagers": [{"static_configs": [{"targets": [f"{self.monitor}:19093"]}]}]},
            "scrape_configs": [
                {
                    "job_name": "statuses",
                    "authorization": {"credentials": TOKEN},
                    "static_configs": [{"targets": list(self.targets.values())}],
                }
            ],
        }
        self.start("prometheus", 19090, settings, "--storage.tsdb.path=tsdb")

    def start(self, program, port, settings, *arguments):
        file = self.folder / f"{port}.yml"
        file.write_text(yaml.safe_dump(settings))
        address = f"{self.monitor}:{port}"
        command = [program, f"--config.file={file}", f"--web.listen-address={address}", "--log.level=warn", *arguments]
        process = subprocess.Popen(command, cwd=self.folder, env={"PATH": os.environ["PATH"]})
        self.stack.callback(process.wait)
        self.stack.callback(process.kill)
        until(f"{program} is ready or has ended", lambda: process.poll() or is_ok(f"http://{address}/-/ready"))
        assert process.poll() is None, f"{program} has not started"

    def serve(self, server):
        server.cluster = self
        server.daemon_threads = True
        self.stack.enter_context(server)
        threading.Thread(target=server.serve_forever).start()
        self.stack.callback(server.shutdown)

    def received(self, receiver, label="alertname"):
        """The label and the reporting region of each alert that the receiver has got."""
        regions = {target: region for region, target in self.targets.items()}
        sent = [notification for notification in self.notifications if notification["receiver"] == receiver]
        alerts = [alert["labels"] for notification in sent for alert in notification["alerts"]]
        return {(alert[label], regions.get(alert.get("instance"))) for alert in alerts if label in alert}

    def inhibited(self):
        with urllib.request.urlopen(f"http://{self.monitor}:19093/api/v2/alerts", timeout=60) as answer:
            return {alert["labels"]["alertname"] for alert in json.load(answer) if alert["status"]["inhibitedBy"]}


@pytest.fixture
def cluster(tmp_path):
    if not (ALERTMANAGER and shutil.which("prometheus")):
        cannot_run("prometheus or prometheus-alertmanager is not installed")
    with ExitStack() as stack:
        yield WatchedCluster(tmp_path, stack)


def test_each_fault_is_reported_once_and_hides_no_other(cluster):
    cluster.key_file("eu").write_text("a typo")
    until("both settings are reported", lambda: len(cluster.received("tickets", "setting")) >= 2)
    assert cluster.received("tickets", "setting") == {("retention_s", "us"), ("cluster_key_file", "eu")}

    cluster.nodes["ap"].process.kill()
    consequences = {"PlimsollMemberDisconnected", "PlimsollStale"}
    until("the consequences are inhibited", lambda: consequences <= cluster.inhibited())
    assert cluster.received("pager") == {("PlimsollNodeDown", "ap")}
    assert cluster.inhibited().isdisjoint(name for name, _ in cluster.received("tickets"))

    cluster.is_cut = True
    pages = {("PlimsollRegionsMissing", "eu"), ("PlimsollRegionsMissing", "us"), ("PlimsollLedgerNoMajority", "eu")}
    until("the partition pages", lambda: pages <= cluster.received("pager"))
    until("the second member is named", lambda: ("PlimsollMemberDisconnected", "eu") in cluster.received("tickets"))
