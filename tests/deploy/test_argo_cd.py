"""The notification in deploy/argo-cd, sent to a real node. Helm renders it: like Argo CD, it has Go templates and Sprig."""

import json
import re
import shutil
import subprocess
import urllib.request
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import yaml

from harness import PATIENCE_S, ROOT, TOKEN, Node, cannot_run, commit, git, until

Json = dict[str, Any]

DATA = yaml.safe_load((ROOT / "deploy/argo-cd/notifications.yaml").read_text())["data"]
PAGE = (ROOT / "docs/guides/argo-cd.md").read_text()
ANNOTATIONS = yaml.safe_load(PAGE.split("```yaml\n")[1].split("```")[0])["metadata"]["annotations"]
*_, TRIGGER_NAME, SERVICE_NAME = next(key for key in ANNOTATIONS if "/subscribe." in key).split(".")
SERVICE = yaml.safe_load(DATA[f"service.webhook.{SERVICE_NAME}"])
CONDITIONS = yaml.safe_load(DATA[f"trigger.{TRIGGER_NAME}"])
WEBHOOK = yaml.safe_load(DATA[f"template.{CONDITIONS[0]['send'][0]}"])["webhook"][SERVICE_NAME]

IMAGE = ANNOTATIONS["plimsoll/image"]
OLD, NEW = f"{IMAGE}:1.0.0", f"{IMAGE}:2.0.0"
MANIFESTS = {"repoURL": "https://git.example/acme/web-manifests.git"}
CODE = {"repoURL": "git@git.example:acme/web.git"}
CHART = {"repoURL": "registry.example/acme/web", "chart": "web"}
OTHER_COMMIT = "5e" * 20
LATER = "2025-03-01T13:00:00Z"


def application(*images: str, minute: int = 0, annotations: Json = ANNOTATIONS, **result: object) -> Json:
    """A healthy Application whose pods have `images`. It is out of sync, as after a rollback."""
    operation = {
        "phase": "Succeeded",
        "finishedAt": f"2025-03-01T12:{minute:02}:00Z",
        "operation": {"sync": {}},
        "syncResult": {"source": MANIFESTS, "revision": OTHER_COMMIT, **result},
    }
    status = {"health": {"status": "Healthy"}, "sync": {"status": "OutOfSync"}, "operationState": operation}
    summary = {"images": images} if images else {}
    return {"metadata": {"name": "shop", "annotations": annotations}, "status": status | {"summary": summary}}


class Time:
    """Stands in for Go's type of that name."""

    def __init__(self, rfc3339: str) -> None:
        self.seconds = datetime.fromisoformat(rfc3339).timestamp()

    def Sub(self, earlier: "Time") -> SimpleNamespace:
        return SimpleNamespace(Seconds=lambda: self.seconds - earlier.seconds)


def evaluate(expression: str, app: Json, now: str = LATER) -> object:
    """Stands in for Expr, the language of triggers. Apart from its paths and constants, ours is valid Python."""

    def field(path: str) -> object:
        value: Any = app
        for name in path.split("."):
            value = value.get(name)
        return value

    names = {"field": field, "nil": None, "true": True, "time": SimpleNamespace(Now=lambda: Time(now), Parse=Time)}
    return eval(re.sub(r"\bapp\.([\w.]+)", r"field('\1')", expression), names)


class TemplateError(Exception):
    pass


class Argo:
    """The notifications controller, and a node whose repository has the commits `old` and `new` with their tags."""

    def __init__(self, node: Node, chart: Path, old: str, new: str) -> None:
        self.node, self.chart, self.old, self.new = node, chart, old, new
        self.notified: set[object] = set()
        (chart / "templates").mkdir(parents=True)
        (chart / "Chart.yaml").write_text("{apiVersion: v2, name: notification, version: 1.0.0}")
        lines = [f'{part}: {{{{ tpl .Values.{part} (dict "app" .Values.app) | toJson }}}}' for part in ["path", "body"]]
        (chart / "templates/request.yaml").write_text("\n".join(lines))

    def render(self, app: Json) -> Json:
        command, values = ["helm", "template", str(self.chart), "--values", "-"], json.dumps(WEBHOOK | {"app": app})
        ran = subprocess.run(command, input=values, capture_output=True, text=True, check=False)
        if ran.returncode != 0:
            raise TemplateError(ran.stderr)
        return yaml.safe_load(ran.stdout)

    def observe(self, app: Json, now: str = LATER) -> None:
        """As in Argo CD, a condition with `oncePer` is remembered even if its notification fails."""
        for index, condition in enumerate(CONDITIONS):
            if not evaluate(condition["when"], app, now):
                self.notified.discard((index, None))
            elif (key := (index, evaluate(condition.get("oncePer", "nil"), app))) not in self.notified:
                self.notified.add(key)
                try:
                    self.send(app)
                except TemplateError:
                    self.notified.discard((index, None))

    def send(self, app: Json) -> None:
        rendered = self.render(app)
        headers = {header["name"]: header["value"].replace("$plimsoll-token", TOKEN) for header in SERVICE["headers"]}
        url, body = self.node.url + rendered["path"], rendered["body"].encode()
        request = urllib.request.Request(url, body, headers, method=WEBHOOK["method"])
        with urllib.request.urlopen(request, timeout=PATIENCE_S) as answer:
            assert not json.load(answer).get("warning")

    def history(self, environment: str = "web/production") -> list[str]:
        """The commits, newest first."""
        page = json.loads(self.node.run("--output", "json", "environments", "history", environment))
        return [deployment["commit"].split("acme/web@")[1] for deployment in page["items"]]


@pytest.fixture
def argo(tmp_path: Path) -> Iterator[Argo]:
    if not shutil.which("helm"):
        cannot_run("helm is not installed")
    git(tmp_path, "init", "-qb", "main", "web")
    commits = []
    for tag in ["v1.0.0", "v2.0.0"]:
        commits.append(commit(tmp_path / "web", tag))
        git(tmp_path / "web", "tag", tag)
    (tmp_path / "plimsoll.toml").write_text(f'[[repositories]]\nname = "acme/web"\ngit = "{tmp_path}/web"\n')
    with Node(tmp_path / "data", "--config", tmp_path / "plimsoll.toml") as node:
        until("the repository is read", lambda: "ready" in node.run("repositories"))
        yield Argo(node, tmp_path / "chart", *commits)


@pytest.mark.parametrize("order", [[0, 1, 2], [2, 0, 1]])
def test_a_rollback_ends_at_the_old_version_in_any_order_of_arrival(argo: Argo, order: list[int]) -> None:
    for minute in order:
        argo.observe(application([OLD, NEW, OLD][minute], minute=minute))
    assert argo.history() == [argo.old, argo.new, argo.old]


def test_the_health_of_the_previous_version_does_not_report_a_rollout(argo: Argo) -> None:
    argo.observe(application(OLD), now="2025-03-01T12:00:15Z")
    rollout = application(OLD, minute=1, resources=[{"kind": "Deployment", "status": "Synced", "images": [NEW]}])
    argo.observe(rollout, now="2025-03-01T12:01:14Z")
    rollout["status"]["health"]["status"] = "Progressing"
    argo.observe(rollout, now="2025-03-01T12:02:00Z")
    assert argo.history() == [argo.old]

    rollout["status"]["health"]["status"] = "Healthy"
    argo.observe(rollout, now="2025-03-01T12:03:00Z")
    assert argo.history() == [argo.new, argo.old]


def test_sidecars_and_the_revision_of_the_manifests_are_ignored(argo: Argo) -> None:
    argo.observe(application(f"{IMAGE}-proxy:1.0.0", f"{IMAGE}:main-{argo.new[:7]}@sha256:{'0' * 64}", "redis:7"))
    assert argo.history() == [argo.new]


def test_of_two_tags_the_applied_one_counts(argo: Argo) -> None:
    resources = [
        {"kind": "Job", "status": "Synced", "hookType": "PreSync", "images": [OLD]},
        {"kind": "Deployment", "status": "Pruned", "images": [OLD]},
        {"kind": "Deployment", "status": "Synced", "images": [NEW]},
        {"kind": "CronJob", "status": "Synced", "images": [NEW]},
        {"kind": "Service", "status": "Synced"},
    ]
    argo.observe(application(OLD, NEW, resources=resources))
    assert argo.history() == [argo.new]


def test_without_an_applied_tag_the_report_waits_until_the_old_pods_are_gone(argo: Argo) -> None:
    argo.observe(application(OLD, NEW))
    argo.observe(application(NEW))
    assert argo.history() == [argo.new]


def test_an_unclear_version_is_not_guessed(argo: Argo) -> None:
    for app, message in [
        (application(OLD, NEW), f"found [{OLD} {NEW}]"),
        (application(), f"of {IMAGE}, found []"),
        (application(NEW, annotations={"plimsoll/repository": "acme/web"}), "of acme/web, found []"),
        (application(NEW, annotations={}), "set exactly one"),
        (application(NEW, annotations=ANNOTATIONS | {"plimsoll/chart": "web"}), "set exactly one"),
    ]:
        with pytest.raises(TemplateError) as failure:
            argo.send(app)
        assert message in str(failure.value)


def test_among_several_sources_the_named_one_counts(argo: Argo) -> None:
    result = {"source": {"repoURL": ""}, "revision": "", "sources": [MANIFESTS, CHART, CODE]}
    result |= {"revisions": [OTHER_COMMIT, "1.0.0", argo.new]}
    argo.observe(application(annotations={"plimsoll/chart": "web"}, **result))
    argo.observe(application(annotations={"plimsoll/repository": "acme/web"}, minute=1, **result))
    assert argo.history("shop") == [argo.new, argo.old]


def test_a_hydrated_commit_counts_as_its_dry_commit(argo: Argo) -> None:
    app = application(annotations={"plimsoll/repository": "acme/web", "plimsoll/environment": "eu 1+2"}, source=CODE)
    app["status"]["sourceHydrator"] = {"lastSuccessfulOperation": {"drySHA": argo.new, "hydratedSHA": OTHER_COMMIT}}
    argo.observe(app)
    assert argo.history("eu 1+2") == [argo.new]


@pytest.mark.parametrize(
    "status, operation, fires",
    [
        ({"health": {"status": "Degraded"}}, {}, False),
        ({"health": {"status": "Progressing"}}, {}, False),
        ({"operationState": None}, {}, False),
        ({}, {"phase": "Running", "syncResult": None, "finishedAt": None}, False),
        ({}, {"phase": "Failed"}, False),
        ({}, {"operation": {"sync": {"dryRun": True}}}, False),
        ({}, {"operation": {"sync": {"manifests": ["{}"]}}}, False),
        ({}, {"operation": {"sync": {"resources": [{"kind": "Service"}]}}}, False),
        ({"sync": {"status": "Synced"}}, {"operation": {"sync": {"resources": [{"kind": "Service"}]}}}, True),
    ],
)
def test_only_a_whole_and_healthy_sync_fires(status: Json, operation: Json, fires: bool) -> None:
    app = application(NEW)
    app["status"]["operationState"] |= operation
    app["status"] |= status
    assert {evaluate(condition["when"], app) for condition in CONDITIONS} == {fires}
