"""The queries of deploy/grafana, against a real Prometheus that scrapes a real cluster."""

import itertools
import json
import math
import os
import re
import shutil
import subprocess
import time
import urllib.error
import urllib.parse
import urllib.request
from contextlib import ExitStack

import pytest
import yaml

from harness import BINARY, ROOT, TOKEN, Node, cannot_run, is_ok, own_host, until

DASHBOARDS = [json.loads(file.read_text()) for file in sorted((ROOT / "deploy/grafana").glob("*.json"))]
PANELS = [panel for dashboard in DASHBOARDS for panel in dashboard["panels"] if panel["type"] != "row"]
TILES = [panel for panel in PANELS if panel["type"] == "stat"]
ALERTS_FILE = ROOT / "deploy/prometheus/alerts.yml"
RULES = [rule for group in yaml.safe_load(ALERTS_FILE.read_text())["groups"] for rule in group["rules"]]
ALERTS = {rule["alert"]: rule for rule in RULES if "alert" in rule}

# Not the name in the manual, so that a query with a fixed job finds nothing.
JOB = "statuses"
# Transitions of a tenant. A test exceeds it to get a refused write and a firing alert.
QUOTA = 100


class Cluster:
    """Three nodes with TLS and a ledger, and a Prometheus with the rules. `stack` ends them."""

    def __init__(self, folder, stack):
        self.folder = folder
        self.numbers = itertools.count()
        hosts = [own_host() for _ in range(3)]
        self.start_prometheus([f"{host}:17171" for host in hosts], stack)
        subprocess.check_output([BINARY, "cluster", "tls", "ca", "--out", folder / "ca"])
        self.commits = make_repository(folder / "web")
        self.nodes = []
        for region, host in zip(["eu", "us", "ap"], hosts, strict=True):
            tls = folder / f"tls-{region}"
            subprocess.check_output(
                [BINARY, "cluster", "tls", "node", "--ca", folder / "ca", "--out", tls, "--host", host]
            )
            arguments = ["--region", region, "--tls", tls, "--peer-listen", f"{host}:17172"]
            arguments += ["--seed", ",".join(f"{seed}:17172" for seed in hosts)]
            arguments += ["--tenant-transitions-max", str(QUOTA), "--repository", folder / "web"]
            node = Node(folder / region, *arguments, host=host, tokens=f"acme:{TOKEN}:read+write+admin+backup+metrics")
            self.nodes.append(stack.enter_context(node))
        until("the nodes are ready", lambda: all(is_ok(f"{node.url}/readyz") for node in self.nodes))
        until("the ledger is formed", lambda: request(self.nodes[0], "POST", "/cluster/ledger") < 300)
        until("all nodes are scraped", lambda: self.value('sum(plimsoll_ledger_state{state="ready"})') == 3)

    def start_prometheus(self, targets, stack):
        settings = {
            "global": {"scrape_interval": "500ms", "evaluation_interval": "1s"},
            "rule_files": [str(ALERTS_FILE)],
            "scrape_configs": [
                {"job_name": JOB, "authorization": {"credentials": TOKEN}, "static_configs": [{"targets": targets}]}
            ],
        }
        (self.folder / "prometheus.yml").write_text(yaml.safe_dump(settings))
        address = f"{own_host()}:19090"
        command = ["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb", "--log.level=warn"]
        variables = {"PATH": os.environ["PATH"]}
        process = subprocess.Popen([*command, f"--web.listen-address={address}"], cwd=self.folder, env=variables)
        stack.callback(process.wait)
        stack.callback(process.kill)
        self.prometheus = f"http://{address}"
        until("Prometheus is ready or has ended", lambda: process.poll() or is_ok(f"{self.prometheus}/-/ready"))
        assert process.poll() is None, "Prometheus has not started"

    def api(self, path, **parameters):
        try:
            url = f"{self.prometheus}/api/v1/{path}?{urllib.parse.urlencode(parameters)}"
            with urllib.request.urlopen(url, timeout=60) as answer:
                return json.load(answer)["data"]
        except urllib.error.HTTPError as error:
            pytest.fail(f"Prometheus refuses {parameters}: {error.read().decode()}")

    def value(self, query):
        """The one value of a query, or NaN if it has none."""
        result = self.api("query", query=query)["result"]
        assert len(result) <= 1, f"{query} has several series"
        return float(result[0]["value"][1]) if result else math.nan

    def has_data(self, target, instance):
        query = substitute(target["expr"], instance)
        if target["instant"]:
            samples = [series["value"] for series in self.api("query", query=query)["result"]]
        else:
            now = time.time()
            result = self.api("query_range", query=query, start=now - 10, end=now, step=1)["result"]
            samples = [sample for series in result for sample in series["values"]]
        return any(math.isfinite(float(value)) for _, value in samples)

    def tiles(self):
        """The colour of each tile, by its title."""
        return {tile["title"]: colour(tile, self.value(substitute(tile["targets"][0]["expr"]))) for tile in TILES}

    def post(self, node, number):
        body = {"artifact_id": "spec", "transition_id": f"t-{number}", "status": "in_review", "produced_refs": []}
        return request(node, "POST", "/projections/transitions", body)

    def use(self):
        """Writes and reads at each node. The transition is repeated, so that this never exceeds the quota."""
        for index, node in enumerate(self.nodes):
            self.post(node, f"of-{index}")
            request(node, "GET", "/projections/spec/cursor")
            node.run("directives", "put", f"login-{next(self.numbers)}", "-", input="People log in with a passkey.")

    def deploy(self):
        for commit in self.commits:
            self.nodes[0].run("deployed", "--to", "production", f"web@{commit}")

    def back_up(self):
        self.nodes[0].run("backup", self.folder / "backup")


@pytest.fixture
def cluster(tmp_path):
    if not shutil.which("prometheus"):
        cannot_run("prometheus is not installed")
    with ExitStack() as stack:
        yield Cluster(tmp_path, stack)


def make_repository(folder):
    """Returns its two commits, oldest first."""
    folder.mkdir()
    git = ["git", "-C", folder, "-c", "user.name=test", "-c", "user.email=test@example.com"]
    for command in ["init -b main", "commit --allow-empty -m A", "commit --allow-empty -m B"]:
        subprocess.check_output([*git, *command.split()], env={"PATH": os.environ["PATH"]})
    return subprocess.check_output([*git, "rev-list", "--reverse", "main"], text=True).split()


def request(node, method, path, body=None):
    """Returns the status of the answer."""
    headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": "application/json"}
    data = body and json.dumps(body).encode()
    try:
        with urllib.request.urlopen(urllib.request.Request(node.url + path, data, headers, method=method)) as answer:
            return answer.status
    except urllib.error.HTTPError as error:
        return error.code


def substitute(query, instance=".*"):
    """Replaces the variables as Grafana does."""
    query = query.replace("$job", JOB).replace("$instance", instance).replace("$__rate_interval", "2m")
    assert "$" not in query, f"{query} has an unknown variable"
    return query


def colour(tile, value):
    """The colour that Grafana gives to a tile with this value."""
    defaults = tile["fieldConfig"]["defaults"]
    if math.isnan(value):
        return defaults["mappings"][0]["options"]["result"]["color"]
    reached = [step for step in defaults["thresholds"]["steps"] if step["value"] is None or value >= step["value"]]
    return reached[-1]["color"]


def until_none(what, find):
    """Waits until `find` returns nothing. A failure shows what it has last returned."""
    last = []

    def is_done():
        last[:] = find()
        return not last

    try:
        until(what, is_done)
    except AssertionError as error:
        pytest.fail(f"{error}: {last}")


def test_the_alerts_pass_their_rule_tests():
    if not shutil.which("promtool"):
        cannot_run("promtool is not installed")
    subprocess.run(["promtool", "test", "rules", *ALERTS_FILE.parent.glob("*.test.yml")], check=True)


def test_no_alert_or_panel_counts_probes_as_requests():
    queries = [rule["expr"] for rule in ALERTS.values()]
    queries += [target["expr"] for panel in PANELS for target in panel["targets"]]
    for query, probe in itertools.product(queries, ["/healthz", "/readyz", "/startupz"]):
        for labels in re.findall(r'plimsoll_http_request\w+(\{.*?"\})?', query):
            route = re.search(r'route(=~?|!~|!=)"(.*?)"', labels)
            assert route and bool(re.fullmatch(route[2], probe)) == route[1].startswith("!"), query


def test_every_query_returns_data(cluster):
    cluster.back_up()
    cluster.deploy()
    first = cluster.nodes[0]
    assert any(cluster.post(first, number) == 507 for number in range(2 * QUOTA))
    # For a variable with several values, Grafana escapes each value for a regular expression in a string.
    one_node = f"{first.host}:17171".replace(".", r"\\.")

    def without_data():
        cluster.use()
        return [
            (panel["title"], instance)
            for panel in PANELS
            for target in panel["targets"]
            for instance in [".*", one_node]
            if not cluster.has_data(target, instance)
        ]

    until_none("every panel has data", without_data)

    # One side of an `or` could have a wrong name, and the query would still return data.
    named = set(re.findall(r"plimsoll_\w+", json.dumps(DASHBOARDS)))
    assert named - set(cluster.api("label/__name__/values")) == set()

    expected = {"job": [JOB], "instance": sorted(f"{node.host}:17171" for node in cluster.nodes)}
    for dashboard in DASHBOARDS:
        found = {}
        for variable in dashboard["templating"]["list"]:
            if variable["type"] == "query":
                series, label = re.fullmatch(r"label_values\((.+), (\w+)\)", variable["query"]).groups()
                found[variable["name"]] = cluster.api(f"label/{label}/values", **{"match[]": substitute(series)})
        assert found == expected


def test_tiles_show_a_missing_backup_and_a_dead_node(cluster):
    def differences(expected):
        tiles = cluster.tiles()
        return [(title, tiles[title]) for title in expected if tiles[title] != expected[title]]

    assert cluster.tiles()["Age of last backup"] in ["orange", "red"]
    cluster.back_up()
    # The other tiles depend on the speed and the disk of the machine, or on 5xx while the cluster formed.
    well = {tile["title"]: "green" for tile in TILES}
    for title in ["Cursor latency, p99", "Disk room in a day", "Server errors"]:
        del well[title]
    until_none("the tiles are green", lambda: differences(well))

    cluster.nodes[2].process.kill()
    degraded = well | {"Nodes down": "red", "Members disconnected": "orange"}
    del degraded["Age of reads"]
    until_none("the tiles show the dead node", lambda: differences(degraded))


@pytest.mark.parametrize("panel", PANELS, ids=lambda panel: panel["title"])
def test_a_panel_explains_itself_and_agrees_with_its_alerts(panel):
    defaults = panel["fieldConfig"]["defaults"]
    assert defaults["unit"]
    assert "Normal is" in panel["description"]
    for target in panel["targets"]:
        assert target["datasource"]["uid"] == "${datasource}"
        assert "vector(" not in target["expr"]
        selectors = re.findall(r'\b(?:plimsoll_\w+|up|ALERTS)\b(\{job="\$job")?', re.sub("#.*", "", target["expr"]))
        assert selectors and all(selectors), "a selector mixes clusters"

    steps = defaults.get("thresholds", {"steps": []})["steps"]
    for name in re.findall(r"Plimsoll[A-Z]\w+", panel["description"]):
        alert = ALERTS[name]
        if steps:
            severity = {"warning": "orange", "critical": "red"}[alert["labels"]["severity"]]
            assert {step["color"] for step in steps} == {"green", severity}
        # The limit of an alert is a product of numbers at the end of its expression.
        product = re.search(r"[<>] ([\d. *]+)\)?$", alert["expr"])
        if product and (limit := math.prod(float(factor) for factor in product[1].split("*"))):
            assert [step["value"] for step in steps] == [None, pytest.approx(limit)]
