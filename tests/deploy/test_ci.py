"""The action in deploy/github-action and the jobs of docs/guides/ci.md, run as their CI systems run them, against a real node.

Each job gets a fresh clone and only the variables of its CI system. The program reaches it only through the node.
"""

import hashlib
import http.server
import json
import re
import shutil
import subprocess
import threading
import urllib.error
import urllib.request
from collections.abc import Callable
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest
import yaml

from harness import BINARY, PATIENCE_S, ROOT, TOKEN, Node, cannot_run, commit, git, own_host, write_program

ACTION = ROOT / "deploy/github-action"
PAGE = (ROOT / "docs/guides/ci.md").read_text()
READER = "token-of-a-job-that-only-reads"
BUILD = "https://git.example/acme/web/actions/runs/7"
EXTERNAL = "web/external"
COREUTILS = ["cat", "chmod", "cut", "head", "mkdir", "mktemp", "mv", "rm", "sha256sum", "tee", "touch", "tr", "uname"]
TOOLS = [*COREUTILS, "bash", "cksum", "curl", "git", "gzip", "jq", "make", "sed", "sh", "tar"]

MAKEFILE = """site:
\tmkdir site
\tcat version > site/index.html
\techo SECRET= > site/.env.example
\techo '#!/bin/sh' > site/start
\tchmod +x site/start
"""


def snippet(heading):
    """The first block of code below a heading of the page."""
    return re.search(r"```\w+\n(.*?)```", PAGE.split(f"## {heading}\n")[1], re.DOTALL)[1]


@dataclass
class Project:
    """A repository whose commit `pushed` was never validated by itself: `green` follows it, and `red` follows that."""

    node: Node
    repository: Path
    pushed: str
    green: str
    red: str

    def ask(self, *arguments):
        return json.loads(self.node.run("--output", "json", *arguments))


def validate(node, repository):
    """Builds the head once."""
    node.run("validation", "ingest", "web/main")
    worker = ["validation", "worker", "web/main", "--once", "--dir", repository.parent / "worker"]
    node.run(*worker, "--", "grep", "-q", "green", "version")


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    if missing := [tool for tool in TOOLS if not shutil.which(tool)]:
        cannot_run(f"not installed: {missing}")
    folder = tmp_path_factory.mktemp("project")
    repository = folder / "web"
    shutil.copytree(ACTION, repository / ".github/actions/plimsoll")
    (repository / "ci").mkdir()
    shutil.copy(ACTION / "fetch-plimsoll.sh", repository / "ci")
    (repository / "Makefile").write_text(MAKEFILE)
    write_program(repository / "deploy", 'cat "$1/index.html" > deployed')
    git(repository, "init", "-qb", "main")
    pushed, green = commit(repository, "pushed"), commit(repository, "green")
    queue = f'name = "web/main"\ntenant = "acme"\ngit = "{repository}"\nbranch = "main"\nrunner = "worker"\n'
    external = queue.replace("web/main", EXTERNAL).replace('"worker"', '"external"')
    (folder / "plimsoll.toml").write_text(f"[[validation.queues]]\n{queue}[[validation.queues]]\n{external}")
    tokens = f"acme:{TOKEN}:read+write,acme:{READER}:read"
    with Node(folder / "data", "--config", folder / "plimsoll.toml", tokens=tokens) as node:
        validate(node, repository)
        red = commit(repository, "red")
        for _attempt in range(2):
            validate(node, repository)
        yield Project(node, repository, pushed, green, red)


class Job:
    """A fresh clone at the pushed commit, on a machine that has nothing but `TOOLS`."""

    def __init__(self, project, folder, **variables):
        self.project, self.folder, self.workspace = project, folder, folder / "workspace"
        for name in ["bin", "temp"]:
            (folder / name).mkdir(parents=True)
        for tool in TOOLS:
            (folder / "bin" / tool).symlink_to(shutil.which(tool))
        git(folder, "clone", "-q", project.repository, "workspace")
        git(self.workspace, "checkout", "-q", project.pushed)
        self.variables = {"PATH": str(folder / "bin"), "HOME": str(folder), **variables}
        self.context = {"github.repository": "acme/web", "github.sha": project.pushed, "secrets.PLIMSOLL_TOKEN": TOKEN}
        self.context |= {
            "github.server_url": "https://git.example",
            "github.run_id": "7",
            "github.action_repository": "",
        }

    def run(self, *command, **variables):
        options = {"capture_output": True, "text": True, "timeout": PATIENCE_S, "stdin": subprocess.DEVNULL}
        return subprocess.run(command, check=False, cwd=self.workspace, env=self.variables | variables, **options)

    def bash(self, script, **variables):
        return self.run("bash", "--noprofile", "--norc", "-eo", "pipefail", "-c", script, **variables)

    def action(self, inputs, uses="./.github/actions/plimsoll"):
        """Runs the action as GitHub's runner does. The result has the action's `outputs`."""
        folder = self.workspace / uses
        action = yaml.safe_load((folder / "action.yml").read_text())
        assert set(inputs) <= set(action["inputs"])
        defaults = {name: expand(input.get("default", ""), self.context) for name, input in action["inputs"].items()}
        context = self.context | {f"inputs.{name}": value for name, value in (defaults | inputs).items()}
        (step,) = action["runs"]["steps"]
        assert step["shell"] == "bash"
        assert "${{" not in step["run"], "an input would be read as shell code"
        files = {name: self.folder / name for name in ["GITHUB_OUTPUT", "GITHUB_PATH"]}
        for file in files.values():
            file.write_text("")
        variables = {name: expand(value, context) for name, value in step["env"].items()}
        ran = self.bash(step["run"], **variables, **files, GITHUB_ACTION_PATH=folder, RUNNER_TEMP=self.folder / "temp")
        self.variables["PATH"] = ":".join([*files["GITHUB_PATH"].read_text().splitlines(), self.variables["PATH"]])
        written = dict.fromkeys(action["outputs"], "") | assignments(files["GITHUB_OUTPUT"])
        context = {f"steps.{step['id']}.outputs.{name}": value for name, value in written.items()}
        ran.outputs = {name: expand(output["value"], context) for name, output in action["outputs"].items()}
        return ran

    def fetch(self, **variables):
        return self.run("sh", "ci/fetch-plimsoll.sh", ".plimsoll", **variables)

    def fetched(self):
        return sorted(path.name for path in (self.workspace / ".plimsoll").glob("*"))


@pytest.fixture(autouse=True)
def without_downloads_left(tmp_path):
    """pytest keeps the folders of tests, and each download is a whole debug build."""
    yield
    shutil.rmtree(tmp_path)


@pytest.fixture
def job(project, tmp_path):
    return Job(project, tmp_path, PLIMSOLL_URL=project.node.url, PLIMSOLL_TOKEN=TOKEN)


def expand(text, context):
    return re.sub(r"\$\{\{ (\S+) \}\}", lambda match: context[match[1]], text)


def assignments(file):
    return dict(line.split("=", 1) for line in file.read_text().splitlines())


def succeeds(ran):
    assert ran.returncode == 0, ran.stdout + ran.stderr
    assert TOKEN not in ran.stdout + ran.stderr
    return ran


def down():
    return f"http://{own_host()}:17171"


def with_real_nodes(urls, project):
    """The two nodes of an example, of which the first is down."""
    return urls.replace("https://paris.example:7171", down()).replace("https://tokyo.example:7171", project.node.url)


def github(project, folder):
    workflow = yaml.safe_load(snippet("GitHub Actions"))
    variables = {name: with_real_nodes(value, project) for name, value in workflow["env"].items()}
    outputs = {}
    for name, definition in workflow["jobs"].items():
        job = Job(project, folder / name, **variables)
        if needed := definition.get("needs"):
            job.context |= {f"needs.{needed}.outputs.{key}": value for key, value in outputs[needed].items()}
        for step in definition["steps"]:
            inputs = {key: expand(value, job.context) for key, value in step.get("with", {}).items()}
            if "run" in step:
                succeeds(job.bash(step["run"]))
            elif step["uses"].startswith("actions/checkout@"):
                git(job.workspace, "checkout", "-q", inputs.get("ref", project.pushed))
            else:
                ran = succeeds(job.action(inputs, step["uses"]))
                job.context |= {f"steps.{step.get('id')}.outputs.{key}": value for key, value in ran.outputs.items()}
        outputs[name] = {key: expand(value, job.context) for key, value in definition.get("outputs", {}).items()}
    return job


def gitlab(project, folder):
    pipeline = yaml.safe_load(snippet("GitLab"))
    variables = {name: with_real_nodes(value, project) for name, value in pipeline["variables"].items()}
    variables |= {"PLIMSOLL_TOKEN": TOKEN, "CI_PROJECT_PATH": "acme/web", "CI_COMMIT_SHA": project.pushed}
    for stage in pipeline["stages"]:
        job = Job(project, folder / stage, **variables)
        succeeds(job.bash("\n".join(pipeline["default"]["before_script"] + pipeline[stage]["script"])))
        if artifacts := pipeline[stage].get("artifacts"):
            variables |= assignments(job.workspace / artifacts["reports"]["dotenv"])
    return job


def jenkins(project, folder):
    head, *stages = snippet("Jenkins").split("stage(")
    variables = {name: with_real_nodes(value, project) for name, value in re.findall(r"(\w+) = '(.*)'", head)}
    variables |= dict.fromkeys(re.findall(r"(\w+) = credentials\(", head), TOKEN)
    stashes = {}
    for number, stage in enumerate(stages):
        job = Job(project, folder / str(number), **variables, GIT_COMMIT=project.pushed)
        for name in re.findall(r"unstash '(.*)'", stage):
            shutil.copy(stashes[name], job.workspace)
        (script,) = re.findall(r"sh '''(.*?)'''", stage, re.DOTALL)
        assert "\\" not in script, "Groovy would change the script"
        succeeds(job.run("sh", "-xe", "-c", script))
        for name, file in re.findall(r"stash name: '(.*)', includes: '(.*)'", stage):
            stashes[name] = job.workspace / file
    return job


@pytest.mark.parametrize("pipeline", [github, gitlab, jenkins])
def test_the_pipeline_deploys_the_green_commit_while_the_first_node_is_down(project, tmp_path, pipeline):
    project.node.run("deployed", f"acme/web@{project.pushed}", "--to", "production")

    workspace = pipeline(project, tmp_path).workspace

    assert (workspace / "deployed").read_text() == "green"
    assert (workspace / "site/start").stat().st_mode & 0o100, "it is still a program"
    assert (workspace / "site/.env.example").exists(), "a template is not private"
    running = json.dumps(project.ask("environments", "get", "production"))
    assert f"acme/web@{project.green}" in running
    assert "blake3:" in running


def report_at_github(job: Job, status: str) -> None:
    (step,) = yaml.safe_load(snippet("Report from GitHub Actions").replace("web/main", EXTERNAL))
    inputs = {key: expand(value, job.context | {"job.status": status}) for key, value in step["with"].items()}
    succeeds(job.action(inputs, step["uses"]))


def report_at_gitlab(job: Job, status: str) -> None:
    jobs = yaml.safe_load(snippet("Report from GitLab").replace("web/main", EXTERNAL)).values()
    (script,) = [one["script"] for one in jobs if one["rules"][0]["when"] == f"on_{status}"]
    succeeds(job.bash("\n".join(script), CI_COMMIT_SHA=job.project.pushed, CI_PIPELINE_URL=BUILD))


def report_at_jenkins(job: Job, status: str) -> None:
    scripts = dict(re.findall(r"(\w+) +\{ sh '(.*)' \}", snippet("Report from Jenkins").replace("web/main", EXTERNAL)))
    assert scripts["unstable"] == scripts["failure"]
    for condition in ["always", status]:
        succeeds(job.run("sh", "-xe", "-c", scripts[condition], GIT_COMMIT=job.project.pushed, BUILD_URL=BUILD))


@pytest.mark.parametrize("report", [report_at_github, report_at_gitlab, report_at_jenkins])
def test_a_build_reports_its_own_verdict(job: Job, report: Callable[[Job, str], None]) -> None:
    for status, state in [("failure", "failed"), ("success", "succeeded")]:
        report(job, status)
        newest = job.project.ask("validation", "requests", EXTERNAL)["items"][0]
        assert newest["state"] == state
        assert all(text in json.dumps(newest) for text in [job.project.pushed, BUILD])


def test_a_cancelled_job_reports_nothing(job: Job) -> None:
    succeeds(job.action({"command": "report", "queue": EXTERNAL, "status": "cancelled", "url": down()}))


def test_the_action_reports_the_checkout_only_if_it_is_asked_to(job: Job) -> None:
    git(job.workspace, "checkout", "-q", job.project.green)
    inputs = {"command": "deployed", "environment": "preview"}
    assert job.action(inputs | {"package": ""}).returncode == 2, "a misspelt output of another job is empty"
    succeeds(job.action(inputs | {"package": "HEAD"}))
    assert job.project.green in json.dumps(job.project.ask("environments", "get", "preview"))


def test_the_action_leaves_the_program_of_the_node_on_the_path(job):
    assert job.bash("command -v plimsoll").returncode != 0
    succeeds(job.action({"url": f"{job.project.node.url}/", "token": READER}))
    found = Path(succeeds(job.bash("command -v plimsoll")).stdout.strip())
    assert found.read_bytes() == BINARY.read_bytes()
    (job.folder / "bin/curl").unlink()
    succeeds(job.action({"url": f"{job.project.node.url}/"}))
    assert "curl is not installed" in job.action({"url": down()}).stderr, "another cluster has its own client"


def test_inputs_arrive_unchanged_and_are_never_run(job):
    path, odd = "-my $(touch run) site", "a 'b' \"c\" `touch run` $HOME *"
    (job.workspace / path).mkdir()
    for name, text in {"kept": "1", "a b": "2", "c.log": "3", "ignored": "4", ".gitignore": "ignored"}.items():
        (job.workspace / path / name).write_text(text)
    inputs = {"command": "push", "path": path, "name": "odd", "producer": odd, "retention-class": "transient"}
    inputs |= {"metadata": f"branch=main\nnote={odd}\n", "provenance": "run=7", "exclude": "a b\n\n*.log\n"}
    outputs = succeeds(job.action(inputs | {"gitignore": "true"})).outputs

    package = job.project.ask("packages", "get", outputs["id"])
    assert package["manifest_digest"] == outputs["digest"]
    assert (package["name"], package["producer"], package["retention_class"]) == ("odd", odd, "transient")
    assert package["subject"] == f"acme/web@{job.project.pushed}"
    assert package["metadata"] == {"branch": "main", "note": odd}
    succeeds(job.action({"command": "pull", "package": outputs["id"], "path": "-copy", "token": READER}))
    assert sorted(file.name for file in (job.workspace / "-copy").iterdir()) == [".gitignore", "kept"]
    link = "https://staging.example/?a=1&b=2"
    succeeds(job.action({"command": "deployed", "package": outputs["digest"], "environment": "staging", "link": link}))
    assert link in json.dumps(job.project.ask("environments", "get", "staging"))
    assert not (job.workspace / "run").exists()


def test_each_option_that_a_refused_push_or_pull_names_is_an_input(job):
    site = job.workspace / "site"
    site.mkdir()
    push = {"command": "push", "path": "site"}
    assert "--allow-empty" in job.action(push).stderr
    empty = succeeds(job.action(push | {"allow-empty": "true"})).outputs["id"]
    (site / ".env").write_text("COLOUR=red")
    assert "--include-private" in job.action(push).stderr
    succeeds(job.action(push | {"include-private": ".env"}))

    (site / ".env").rename(site / "old.html")
    pull = {"command": "pull", "package": empty, "path": "site"}
    assert "--delete-extra" in job.action(pull).stderr
    succeeds(job.action(pull | {"keep-extra": "true"}))
    assert (site / "old.html").exists()
    succeeds(job.action(pull | {"delete-extra": "true"}))
    assert not (site / "old.html").exists()


def test_the_action_replaces_another_repository_only_if_it_is_asked_to(job):
    deployed = {"command": "deployed", "environment": "moved"}
    succeeds(job.action(deployed | {"package": "acme/web@4f1c2e9"}))
    other = deployed | {"package": "acme/api@9a342dd"}
    refused = job.action(other)
    assert (refused.returncode, "--replace-repository" in refused.stderr) == (5, True), refused.stderr
    succeeds(job.action(other | {"replace-repository": "true"}))


@pytest.mark.parametrize("inputs, code", [({"fail-on-red": "true"}, 4), ({"timeout": "0"}, 3)])
def test_waiting_for_a_red_commit_fails_the_step(job, inputs, code):
    ran = job.action({"command": "wait", "queue": "web/main", "commit": job.project.red, "token": READER, **inputs})
    assert (ran.returncode, ran.outputs["green"]) == (code, ""), ran.stderr


@pytest.mark.parametrize(
    "inputs, message",
    [
        ({"command": "publish"}, "must be install, push, pull, wait, report or deployed"),
        ({"command": "report", "queue": EXTERNAL, "status": "passed"}, "must be success, failure"),
        ({"command": "pull", "path": "site"}, "needs the input package"),
        ({"command": "deployed", "package": "acme/web@4f1c2e9"}, "needs the input environment"),
        ({"command": "push", "path": "ci", "gitignore": "yes"}, "must be true or false"),
        ({"url": " , "}, "PLIMSOLL_URL is empty"),
    ],
)
def test_the_action_names_a_wrong_input(job, inputs, message):
    ran = job.action(inputs)
    assert ran.returncode == 2
    assert message in ran.stdout + ran.stderr


def detail(node, system, token):
    request = urllib.request.Request(f"{node.url}/client?system={system}", headers={"Authorization": f"Bearer {token}"})
    with pytest.raises(urllib.error.HTTPError) as refusal:
        urllib.request.urlopen(request, timeout=PATIENCE_S)
    return json.load(refusal.value)["detail"]


def test_a_wrong_token_fails_with_the_reason_of_the_node(job):
    node, token = job.project.node, "token-that-no-node-has-ever-seen"
    ran = job.action({"url": f"{node.url},{down()}", "token": token})
    assert ran.returncode == 2, "trying again would not help"
    assert f"{node.url} answered 401: {detail(node, 'Linux-x86_64', token)}\n" in ran.stderr
    assert token not in ran.stdout + ran.stderr


def test_a_secret_that_the_job_may_not_read_is_named(job):
    ran = job.fetch(PLIMSOLL_TOKEN="")
    assert ran.returncode == 2
    assert "PLIMSOLL_TOKEN is empty" in ran.stderr


@pytest.mark.parametrize("encoding", ["ascii", "utf-8-sig", "utf-16"])
def test_a_token_file_comes_before_the_variable_and_is_trimmed(job, encoding):
    (job.workspace / "-my token").write_text(f"\n {TOKEN}\t\r\n\n", encoding)
    job.variables |= {"PLIMSOLL_TOKEN": "token-that-no-node-has-ever-seen", "PLIMSOLL_TOKEN_FILE": "-my token"}
    succeeds(job.action({"command": "push", "path": "ci"}))


def test_the_input_token_comes_before_a_token_file(job):
    job.variables["PLIMSOLL_TOKEN_FILE"] = "missing"
    succeeds(job.action({"command": "push", "path": "ci", "token": TOKEN}))


@pytest.mark.parametrize(
    "file, content, defect",
    [
        ("missing", "", "cannot be read"),
        ("ci", "", "is not a regular file"),
        ("token", " \n", "is empty"),
        ("token", f"{TOKEN}\nHost: other", "must have only the token"),
        ("token", f"{TOKEN}é", "must have only the token"),
    ],
)
def test_a_token_file_without_a_token_is_refused_as_by_the_client(job, file, content, defect):
    (job.workspace / "token").write_text(content)
    for ran in [job.fetch(PLIMSOLL_TOKEN_FILE=file), job.run(BINARY, "environments", PLIMSOLL_TOKEN_FILE=file)]:
        assert ran.returncode == 2
        assert f"the token file {file} {defect}" in ran.stderr
        assert TOKEN not in ran.stderr


def test_an_unsupported_platform_fails_with_the_hint_from_the_node(job):
    write_program(job.folder / "bin/uname", "case $1 in -s) echo Darwin ;; -m) echo arm64 ;; esac")
    ran = job.fetch()
    assert (ran.returncode, job.fetched()) == (5, [])
    assert "aarch64" in ran.stderr
    assert f"answered 404: {detail(job.project.node, 'Darwin-arm64', TOKEN)}\n" in ran.stderr


def test_nodes_that_are_all_down_are_a_temporary_failure(job):
    nodes = [down(), down()]
    ran = job.fetch(PLIMSOLL_URL=",".join(nodes))
    assert (ran.returncode, job.fetched()) == (3, [])
    assert all(f"the download from {node} failed" in ran.stderr for node in nodes)


@contextmanager
def proxy(status, body, headers):
    """A reverse proxy that has one answer for everything."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(status)
            for name, value in headers.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body)

    with http.server.HTTPServer((own_host(), 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        try:
            yield "http://{}:{}".format(*server.server_address)
        finally:
            server.shutdown()


CHANGED = b"#!/bin/sh\n: > has-run\n"
WITHOUT_LOADER = b"#!/no/such/loader\n"


@pytest.mark.parametrize(
    "status, body, headers, code, message",
    [
        (200, CHANGED, {"Plimsoll-Sha256": "0" * 64}, 1, f"Plimsoll-Sha256 is {'0' * 64}"),
        (200, CHANGED, {}, 1, "Plimsoll-Sha256 is missing"),
        (200, CHANGED, {"Content-Length": "1000"}, 3, "the download from"),
        (200, WITHOUT_LOADER, {"Plimsoll-Sha256": hashlib.sha256(WITHOUT_LOADER).hexdigest()}, 1, "needs glibc"),
        (502, b"<h1>Bad Gateway</h1>", {}, 3, "answered 502\n"),
    ],
    ids=["wrong digest", "no digest", "cut short", "does not start", "bad gateway"],
)
def test_a_bad_download_is_not_kept(job, status, body, headers, code, message):
    with proxy(status, body, headers) as url:
        ran = job.fetch(PLIMSOLL_URL=url)
    assert (ran.returncode, job.fetched()) == (code, [])
    assert message in ran.stderr
    assert not (job.workspace / "has-run").exists()


def test_after_a_wrong_digest_the_next_node_is_asked(job):
    with proxy(200, CHANGED, {"Plimsoll-Sha256": "0" * 64}) as url:
        succeeds(job.fetch(PLIMSOLL_URL=f"{url}, {job.project.node.url}"))
    assert job.fetched() == ["plimsoll"]
    assert (job.workspace / ".plimsoll/plimsoll").stat().st_size == BINARY.stat().st_size


def test_the_single_commands_of_the_page_fetch_find_and_pull(job):
    variables = {"NODE": job.project.node.url, "COMMIT": "4f1c2e9", "PATH": f"{job.workspace}:{job.variables['PATH']}"}
    succeeds(job.bash(snippet("The client"), **variables))
    pushed = succeeds(job.bash("plimsoll packages push ci --producer ci --subject acme/web@4f1c2e9", **variables))
    digest = succeeds(job.bash(snippet("Find the newest build of a commit or branch"), **variables)).stdout.strip()
    assert digest == pushed.stdout.split()[1]
    succeeds(job.bash(snippet("Pull without plimsoll"), **variables, DIGEST=digest))
    assert (job.workspace / "fetch-plimsoll.sh").read_text() == (ACTION / "fetch-plimsoll.sh").read_text()
