"""Runs the scripts that follow deploy/release/build in the release workflow, and the nightly search for seeds.

The programs are only headers. npm packs for real, and scripts stand in for the tools that talk to a service.
"""

import hashlib
import json
import os
import platform
import shutil
import struct
import subprocess
import tarfile

import pytest
import yaml

from harness import ROOT, git
from machine import need
from test_release import TAG, VERSION, Builder, template, write

__all__ = ["template"]

REPOSITORY = "https://git.example/acme/plimsoll"
SETTINGS = {"IMAGE": "registry.example/acme/plimsoll", "CHARTS": "oci://registry.example/acme/charts"}
GLIBC = {"x86_64-unknown-linux-gnu": "amd64", "aarch64-unknown-linux-gnu": "arm64"}


def elf(machine):
    header = struct.pack("<HHIQQQIHHHHHH", 2, machine, 1, 0, 64, 0, 0, 64, 56, 1, 64, 0, 0)
    return b"\x7fELF\x02\x01\x01" + bytes(9) + header + struct.pack("<IIQQQQQQ", 1, 5, 0, 0, 0, 120, 120, 4096)


def mach_o(processor, subtype):
    return struct.pack("<8I", 0xFEEDFACF, processor, subtype, 2, 0, 0, 0, 0)


# The header of each target's program, and its platforms for the archive and for npm.
PORTABLE = {
    "x86_64-unknown-linux-musl": (elf(62), "linux-x86_64-musl", "linux-x64"),
    "aarch64-unknown-linux-musl": (elf(183), "linux-aarch64-musl", "linux-arm64"),
    "x86_64-apple-darwin": (mach_o(0x01000007, 3), "macos-x86_64", "darwin-x64"),
    "aarch64-apple-darwin": (mach_o(0x0100000C, 0), "macos-aarch64", "darwin-arm64"),
}


def run(builder, script, *arguments, **variables):
    variables = {"PATH": f"{builder.home}/bin:{os.environ['PATH']}", "HOME": builder.home, **variables}
    command = [builder.clone / "deploy/release" / script, *arguments]
    return subprocess.run(command, cwd=builder.home, env=variables, capture_output=True, text=True, check=False)


def pack(file, name, text):
    write(file.parent.parent / "content", text)
    with tarfile.open(file, "w:gz") as archive:
        archive.add(file.parent.parent / "content", name)


def read(file, name):
    with tarfile.open(file) as archive:
        return archive.extractfile(name).read()


def with_parts(home):
    """A builder that has what the jobs of the workflow upload."""
    builder = Builder(home)
    for target, debian in GLIBC.items():
        folder = home / "parts" / target
        write(folder / f"plimsoll_{VERSION}_{debian}.deb", target)
        write(folder / f"plimsoll-{VERSION}.tgz", "chart")
        name = f"plimsoll-{VERSION}-linux-{target.partition('-')[0]}"
        pack(folder / f"{name}.tar.gz", f"{name}/plimsoll", target)
        pack(folder / f"plimsoll-client-{VERSION}.tgz", "package/package.json", '{"name": "@plimsoll/client"}')
        sums = [f"{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.name}\n" for file in folder.iterdir()]
        write(folder / "SHA256SUMS", "".join(sums))
    for target, (header, _, _) in PORTABLE.items():
        (home / "parts" / target).mkdir()
        (home / "parts" / target / "plimsoll").write_bytes(header + git(builder.clone, "rev-parse", "HEAD").encode())
    return builder


@pytest.fixture(scope="module")
def assembled(template, tmp_path_factory):
    need("file")
    builder = with_parts(shutil.copytree(template, tmp_path_factory.mktemp("assembled") / "home"))
    (builder.home / "bin/npm").unlink()
    ran = run(builder, "assemble", "--repository", REPOSITORY, "parts", builder.out, NO_UPDATE_NOTIFIER="1")
    assert (ran.returncode, ran.stdout) == (0, f"{builder.out}\n"), ran.stderr
    return builder


@pytest.fixture
def publisher(assembled, tmp_path):
    """The stand-ins note their calls, and remember what is published. The call that begins with FAILING fails."""
    builder = Builder(shutil.copytree(assembled.home, tmp_path / "home"))
    note = 'call="${0##*/} $*"; echo "$call" >> "$HOME/calls"; case $call in ${FAILING:-none}*) exit 1 ;; esac\n'
    builder.stand_in("docker", note)
    builder.stand_in("helm", note)
    npm = f"""if [ "$1" = view ]; then grep -qF "$(echo "${{3#@}}" | tr /@ --).tgz" "$HOME/on-npm" && echo {VERSION}; exit; fi
        {note}echo "$2" >> "$HOME/on-npm" """
    builder.stand_in("npm", npm)
    gh = f"""if [ "$2" = view ]; then exec cat "$HOME/is-draft"; fi
        {note}case $2 in create) echo true > "$HOME/is-draft" ;; edit) echo false > "$HOME/is-draft" ;; esac"""
    builder.stand_in("gh", gh)
    for architecture in ["x86_64", "aarch64"]:
        write(builder.home / f"images/{architecture}.tar", "")
    write(builder.home / "calls", "")
    return builder


def publish(builder, *parts, **variables):
    """Returns the result, and the calls of the stand-ins."""
    write(builder.home / "calls", "")
    ran = run(builder, "publish", builder.out, *parts, **(SETTINGS | {"IMAGE_FOLDER": "images"} | variables))
    return ran, (builder.home / "calls").read_text().replace(f"{builder.out}/", "").splitlines()


def test_each_program_is_in_its_archive_and_in_its_npm_package(assembled):
    launcher = json.loads(read(assembled.out / f"plimsoll-cli-{VERSION}.tgz", "package/package.json"))
    assert len(launcher["optionalDependencies"]) == len(PORTABLE)
    for header, name, npm in PORTABLE.values():
        folder, package = f"plimsoll-{VERSION}-{name}", assembled.out / f"plimsoll-cli-{npm}-{VERSION}.tgz"
        assert read(assembled.out / f"{folder}.tar.gz", f"{folder}/plimsoll").startswith(header)
        assert read(package, "package/plimsoll").startswith(header)
        assert b"Terms of linked" in read(package, "package/THIRD-PARTY-LICENSES")
        manifest = json.loads(read(package, "package/package.json"))
        assert launcher["optionalDependencies"][manifest["name"]] == manifest["version"] == VERSION
        assert manifest["repository"]["url"] == launcher["repository"]["url"] == f"git+{REPOSITORY}.git"


def test_one_list_has_the_checksums_of_all_files(assembled):
    checked = subprocess.check_output(["sha256sum", "--check", "--strict", "SHA256SUMS"], cwd=assembled.out, text=True)
    names = {line.removesuffix(": OK") for line in checked.splitlines()}
    assert names == set(os.listdir(assembled.out)) - {"SHA256SUMS"}
    assert {f"plimsoll_{VERSION}_arm64.deb", f"plimsoll-{VERSION}-linux-x86_64.tar.gz"} < names


def test_the_workflow_builds_the_targets_that_the_script_expects():
    jobs = yaml.safe_load((ROOT / ".github/workflows/release.yml").read_text())["jobs"]
    for job, targets in [("build", GLIBC), ("portable", PORTABLE)]:
        assert [entry["target"] for entry in jobs[job]["strategy"]["matrix"]["include"]] == list(targets)
    assert [name for name, job in jobs.items() if "write" in job.get("permissions", {}).values()] == ["publish"]
    assert jobs["publish"]["environment"] == "release"


def test_a_wrong_or_missing_part_is_named_and_leaves_nothing_behind(template, tmp_path):
    builder = with_parts(shutil.copytree(template, tmp_path / "home"))
    program = builder.home / "parts/x86_64-unknown-linux-musl/plimsoll"
    for change, message in [
        (lambda: program.write_bytes(elf(62)), "not built from HEAD"),
        (lambda: program.write_bytes(elf(183)), "is not a program for x86_64-unknown-linux-musl"),
        (lambda: shutil.copy(builder.home / "plimsoll", program), "without a need for glibc"),
        (program.unlink, "is missing"),
        (lambda: write(next(builder.home.glob("parts/*/*arm64.deb")), "changed"), "does not match its SHA256SUMS"),
    ]:
        change()
        assert message in run(builder, "assemble", "parts", builder.out).stderr
        assert not builder.out.parent.exists()


def test_the_launcher_follows_its_programs_and_the_release_comes_last(publisher):
    ran, calls = publish(publisher)
    assert ran.returncode == 0, ran.stderr
    image = f"{SETTINGS['IMAGE']}:{VERSION}"
    assert f"docker buildx imagetools create --tag {image} {image}-x86_64 {image}-aarch64" in calls
    assert f"helm push plimsoll-{VERSION}.tgz {SETTINGS['CHARTS']}" in calls
    npm = [call for call in calls if call.startswith("npm")]
    assert len(npm) == 6
    assert npm[4] == f"npm publish plimsoll-cli-{VERSION}.tgz --access public --tag next"
    assert "--prerelease=true" in calls[-3]
    assert set(calls[-2].split()) > set(os.listdir(publisher.out))
    assert calls[-1] == f"gh release edit {TAG} --draft=false"


def test_a_second_run_continues_after_a_failure(publisher):
    ran, calls = publish(publisher, "npm", "github", FAILING="npm publish */plimsoll-cli-darwin-x64")
    assert (ran.returncode, len(calls)) == (1, 4)
    ran, calls = publish(publisher, "npm", "github", FAILING="gh release upload")
    assert ran.returncode == 1
    assert [call.split()[1] for call in calls] == ["publish"] * 3 + ["release"] * 2
    ran, calls = publish(publisher, "npm", "github")
    assert [call.split()[2] for call in calls] == ["upload", "edit"]
    assert publish(publisher, "npm", "github")[1] == []


def test_nothing_is_published_if_a_later_part_could_not_be(publisher):
    for parts, variables in [([], {"CHARTS": ""}), (["npm", "image"], {"IMAGE_FOLDER": "none"}), (["npm", "pypi"], {})]:
        ran, calls = publish(publisher, *parts, **variables)
        assert (ran.returncode, calls) == (2, [])
    write(publisher.out / f"plimsoll-{VERSION}.tgz", "changed")
    assert publish(publisher)[1] == []


def test_the_image_gets_the_program_of_the_archive_and_is_tried_before_it_is_saved(publisher):
    source = (ROOT / "deploy/container/Containerfile").read_text().partition("COPY --from=build ")[2].split()[0]
    publisher.stand_in("docker", f'echo "$1"; [ "$1" != build ] || cat "${{5#build=}}{source}"')
    ran = run(publisher, "image", publisher.out, "saved")
    assert ran.stdout == f"build\n{platform.machine()}-unknown-linux-gnurun\nsave\n", ran.stderr


@pytest.mark.parametrize(
    ("gh", "variables", "message"),
    [
        ("echo wait_timer; echo required_reviewers", {}, None),
        ("echo wait_timer", {}, "needs a required reviewer"),
        ("exit 1", {}, "needs an environment"),
        ("", {"IMAGE": "registry.example/Acme/plimsoll"}, "IMAGE must be"),
        ("", {"CHARTS": ""}, "CHARTS must be"),
        ("", {"GITHUB_REF_NAME": "v7.8.9"}, f"needs {TAG}"),
        ("", {"CHARTS": "oci://registry.example/acme"}, "would replace the image"),
    ],
)
def test_a_release_does_not_begin_without_its_settings(publisher, gh, variables, message):
    publisher.stand_in("gh", gh)
    of_github = {"GITHUB_REPOSITORY": "acme/plimsoll", "GITHUB_REF_NAME": TAG}
    ran = run(publisher, "check-settings", **(SETTINGS | of_github | variables))
    assert ran.returncode == (2 if message else 0), ran.stderr
    assert (message or "") in ran.stderr


def test_the_nightly_search_goes_on_after_a_failure_and_keeps_only_its_report(tmp_path):
    builder = Builder(tmp_path)
    simulator = """case $1 in scenarios) printf 'good  A text\\nbad  A text\\n(hint)  A text\\n'; exit ;; esac
        echo "$2" >> "$0.runs"; echo "seed $4: $2"; sleep 0.1; [ "$2" = good ]"""
    builder.stand_in("simulator", simulator)
    ran = subprocess.run([ROOT / ".ci/seeds", tmp_path / "bin/simulator", "2", tmp_path / "kept"], check=False)
    runs = (tmp_path / "bin/simulator.runs").read_text().split()
    reports = [file.read_text() for file in (tmp_path / "kept").iterdir()]
    assert (ran.returncode, set(runs), len(reports)) == (1, {"good", "bad"}, runs.count("bad"))
    assert all(report.startswith("plimsoll-sim run bad --seed ") and report.endswith(": bad\n") for report in reports)
