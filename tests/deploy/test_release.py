"""Runs deploy/release/build in a small copy of the repository.

To be quick, the programs are a few lines of C, and scripts stand in for cargo, npm and dpkg-shlibdeps.
"""

import json
import os
import platform
import re
import shutil
import signal
import subprocess
import tarfile
import tomllib

import pytest
import yaml

from harness import ROOT, git, until
from machine import need
from walkthrough import blocks

WORKSPACE = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]
VERSION = "7.8.9-rc.1"
TAG = f"v{VERSION}"
NODE, SIMULATOR = (f"{name}-{VERSION}-linux-{platform.machine()}" for name in ["plimsoll", "plimsoll-sim"])
CHART, NPM = "deploy/helm/Chart.yaml", "crates/client/npm"
VERSIONED = ["Cargo.toml", CHART, f"{NPM}/package.json", f"{NPM}/package-lock.json"]
OF_NPM = ["README.md", ".gitignore", "cli/README.md", "cli/package.json", "cli/plimsoll.js", "scripts/pack-cli.js"]
PAGES = ["docs/start.md", "docs/operate/install.md", "docs/guides/simulation.md", "sim/SCENARIOS.md"]

PROGRAM = """
int puts(const char *), chdir(const char *), creat(const char *, unsigned);
int main(int count, char **words) {
    if (count == 3 && words[1][0] == 'm') return chdir(words[2]) || creat("plimsoll.1", 0644) < 0;
    return puts(TEXT) < 0;
}
"""

STAND_INS = {
    "cargo": """case $1 in
        tree) printf 'plimsoll-cli v1.0.0 (/source)\\nlinked v1.0.0\\nlinked v1.0.0 (*)\\n' ;;
        metadata) cat "$HOME/metadata.json" ;;
        build) echo "$* $CARGO_ENCODED_RUSTFLAGS $CARGO_PROFILE_RELEASE_LTO" >> "$HOME/builds"
            eval "$DURING_BUILD"
            printf '{"executable": null}\\n{"executable": "%s"}\\n' "$HOME/$6" ;;
    esac""",
    "npm": f'[ "$1" != pack ] || {{ for last; do :; done; ls > "$last/plimsoll-client-{VERSION}.tgz"; }}',
    "dpkg-shlibdeps": "echo shlibs:Depends=libc6",
    "getconf": "echo glibc 2.36",
}


def write(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


class Builder:
    """A home folder with a tagged clone, the stand-ins and the two programs."""

    def __init__(self, home):
        self.home = home
        self.clone = home / "the clone"
        self.out = home / "all releases/new"

    def stand_in(self, name, script):
        write(self.home / "bin" / name, f"#!/bin/sh\n{script}\n")
        (self.home / "bin" / name).chmod(0o755)

    def compile(self, name, text):
        command = ["cc", "-xc", f'-DTEXT="{text}"', "-o", self.home / name, "-"]
        subprocess.run(command, input=PROGRAM, text=True, check=True)

    def commit_and_tag(self):
        git(self.clone, "add", ".")
        git(self.clone, "commit", "-qm", "Release")
        git(self.clone, "tag", "--force", "-m", "Release", TAG)

    def start(self, *arguments, umask=0o022, **variables):
        command = [self.clone / "deploy/release/build", "--out", self.out.relative_to(self.home), *arguments]
        path = f"{self.home}/bin:{os.environ['PATH']}"
        variables = {"PATH": path, "HOME": self.home, "DPKG_DEB_COMPRESSOR_TYPE": "none", **variables}
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
        return subprocess.Popen(command, cwd=self.home, env=variables, umask=umask, start_new_session=True, **pipes)

    def build(self, *arguments, **options):
        process = self.start(*arguments, **options)
        output, errors = process.communicate()
        assert (process.returncode, output) == (0, f"{self.out}\n"), errors
        return errors

    def failure(self, *arguments, **variables):
        before = sorted(self.out.parent.rglob("*"))
        process = self.start("--tag", TAG, *arguments, **variables)
        _, errors = process.communicate()
        assert process.returncode != 0
        assert sorted(self.out.parent.rglob("*")) == before
        return errors

    def early_failure(self, *arguments, **variables):
        errors = self.failure(*arguments, **variables)
        assert not (self.home / "builds").exists()
        return errors


@pytest.fixture(scope="module")
def template(tmp_path_factory):
    need("cc", "dpkg-deb", "jq", "readelf", "unzip")
    builder = Builder(tmp_path_factory.mktemp("template"))
    shutil.copytree(ROOT / "deploy", builder.clone / "deploy")
    for name in [*VERSIONED, *PAGES, "LICENSE", "README.md", *(f"{NPM}/{name}" for name in OF_NPM)]:
        write(builder.clone / name, (ROOT / name).read_text().replace(WORKSPACE["version"], VERSION))
    write(builder.clone / "CHANGELOG.md", f"## {VERSION}\n")
    git(builder.clone, "init", "-q", "--template=")
    builder.commit_and_tag()
    git(builder.clone, "repack", "-qd")
    builder.compile("plimsoll", f"plimsoll {VERSION} ({git(builder.clone, 'rev-parse', 'HEAD')[:8]})")
    builder.compile("plimsoll-sim", f"plimsoll-sim {VERSION}")
    for name, script in STAND_INS.items():
        builder.stand_in(name, script)
    packages = []
    for name in ["linked", "unused"]:
        write(builder.home / name / "bundled/LICENSE-MIT", f"Terms of {name}")
        package = {"name": name, "version": "1.0.0", "source": "registry", "license": "MIT", "authors": []}
        packages.append(package | {"manifest_path": f"{builder.home}/{name}/Cargo.toml"})
    write(builder.home / "metadata.json", json.dumps({"packages": packages}))
    return builder.home


@pytest.fixture
def builder(template, tmp_path):
    return Builder(shutil.copytree(template, tmp_path / "home"))


@pytest.fixture(scope="module")
def built(template, tmp_path_factory):
    """A release from an untidy machine."""
    builder = Builder(shutil.copytree(template, tmp_path_factory.mktemp("built") / "home"))
    for other in ["v0.0.1", "v9.9.9"]:
        git(builder.clone, "tag", other)
    write(builder.clone / NPM / "dist/stale.js", "")
    own_settings = {"CARGO_ENCODED_RUSTFLAGS": "-Ctarget-cpu=native", "CARGO_PROFILE_RELEASE_LTO": "fat"}
    builder.build("--tag", TAG, umask=0o077, **own_settings)
    return builder


def test_the_files_are_named_after_the_given_tag_even_if_the_commit_has_others(built):
    architecture = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
    packages = [f"plimsoll_{VERSION}_{architecture}.deb", f"plimsoll-{VERSION}.tgz", f"plimsoll-client-{VERSION}.tgz"]
    assert set(os.listdir(built.out)) == {f"{NODE}.tar.gz", f"{SIMULATOR}.tar.gz", *packages, "SHA256SUMS"}
    assert os.listdir(built.out.parent) == [built.out.name]


def test_each_file_has_a_checksum_with_two_spaces_and_no_folder(built):
    names = re.findall(r"(?m)^[0-9a-f]{64}  (.*)$", (built.out / "SHA256SUMS").read_text())
    assert sorted([*names, "SHA256SUMS"]) == sorted(os.listdir(built.out))
    subprocess.check_call(["sha256sum", "--check", "--strict", "SHA256SUMS"], cwd=built.out)


def test_a_prerelease_has_a_tilde_in_its_debian_version_but_not_in_its_file_name(built):
    (package,) = built.out.glob("*.deb")
    assert subprocess.check_output(["dpkg-deb", "--field", package, "Version"]) == b"7.8.9~rc.1\n"
    assert "~" not in package.name


@pytest.mark.parametrize(("folder", "program"), [(NODE, "plimsoll"), (SIMULATOR, "plimsoll-sim")])
def test_an_archive_is_one_folder_without_the_user_umask_or_clock_of_the_builder(built, folder, program):
    time = int(git(built.clone, "log", "-1", "--format=%ct"))
    with tarfile.open(built.out / f"{folder}.tar.gz") as archive:
        assert {(file.name.split("/")[0], file.uid, file.uname, file.mtime) for file in archive} == {
            (folder, 0, "", time)
        }
        assert {file.mode for file in archive} == {0o644, 0o755}
        assert archive.getmember(f"{folder}/{program}").mode == 0o755
        assert {f"{folder}/{page}" for page in PAGES} <= set(archive.getnames())


def test_the_installation_page_unpacks_the_archive_and_prepares_the_tutorial(built, tmp_path):
    downloads = shutil.copytree(built.out, tmp_path / "downloads")
    steps = "".join(text for _, text in blocks("install", "Archive"))
    script = f"{steps}plimsoll --version\ngit ls-tree -r --name-only HEAD"
    environment = {"PATH": os.environ["PATH"], "HOME": str(tmp_path)}
    output = subprocess.check_output(["sh", "-ec", script], cwd=downloads, env=environment, text=True)
    assert f"plimsoll {VERSION} (" in output
    assert "docs/start.md" in output.splitlines()


def test_the_programs_come_with_the_licenses_of_the_linked_libraries(built):
    for folder in [NODE, SIMULATOR]:
        with tarfile.open(built.out / f"{folder}.tar.gz") as archive:
            assert f"{folder}/LICENSE" in archive.getnames()
            text = archive.extractfile(f"{folder}/THIRD-PARTY-LICENSES").read().decode()
        assert re.findall("Terms of .*", text) == ["Terms of linked"]
    assert b"THIRD-PARTY-LICENSES" in subprocess.check_output(["dpkg-deb", "--contents", *built.out.glob("*.deb")])


def test_the_real_cargo_leads_to_the_real_licenses():
    text = subprocess.check_output([ROOT / "deploy/release/licenses", "plimsoll-cli"]).decode(errors="replace")
    for expected in ["======== sled ", "Mozilla Public License", "SmartBear"]:
        assert expected in text
    assert "======== turmoil " not in text


def test_each_program_is_compiled_with_the_flags_of_the_repository_and_not_of_the_builder(built):
    flags = tomllib.loads((ROOT / ".cargo/config.toml").read_text())["build"]["rustflags"]
    node, simulator = (built.home / "builds").read_text().splitlines()
    assert "--profile release" in node
    assert "--profile sim" in simulator
    for build in [node, simulator]:
        assert "\x1f".join(flags) in build
        assert f"\x1f--remap-path-prefix={built.home}/.cargo=" in build
        assert not {"-Ctarget-cpu=native", "fat"} & set(build.split())


def test_a_release_neither_packs_ignored_files_nor_changes_the_clone(built):
    assert "dist" not in (built.out / f"plimsoll-client-{VERSION}.tgz").read_text()
    assert git(built.clone, "status", "--porcelain") == ""


def test_the_same_programs_give_the_same_archives_and_debian_package(built, builder):
    builder.build("--binary", "plimsoll", "--sim-binary", "plimsoll-sim")
    assert not (builder.home / "builds").exists()
    for file in [*built.out.glob("*.tar.gz"), *built.out.glob("*.deb")]:
        assert file.read_bytes() == (builder.out / file.name).read_bytes(), file.name


def test_all_missing_tools_are_named_at_once(builder):
    for tool in ["bash", "realpath"]:
        (builder.home / "bin" / tool).symlink_to(shutil.which(tool))
    assert "helm jq" in builder.early_failure(PATH=builder.home / "bin")


@pytest.mark.parametrize("name", [*VERSIONED, "CHANGELOG.md"])
def test_a_file_with_another_version_is_named(builder, name):
    file = builder.clone / name
    file.write_text(file.read_text().replace(VERSION, f"{VERSION}0"))
    builder.commit_and_tag()
    assert name in builder.early_failure()


def test_the_tag_must_match_the_version_and_the_commit(builder):
    assert f"needs {TAG}" in builder.early_failure("--tag", "v7.8.9")
    assert "usage" in builder.early_failure("--tag", "")
    git(builder.clone, "commit", "--allow-empty", "-qm", "Later")
    assert "does not point at HEAD" in builder.early_failure()


def test_uncommitted_files_are_named(builder):
    write(builder.clone / "build.rs", "")
    assert "build.rs" in builder.early_failure()


def test_an_earlier_release_is_not_overwritten(builder):
    write(builder.out / "SHA256SUMS", "")
    assert "exists already" in builder.early_failure()


def test_a_newer_glibc_is_rejected_in_a_program_and_on_the_builder(builder):
    builder.stand_in("readelf", "printf '  0x0010:   Name: GLIBC_%s  Flags: none\\n' 2.39 2.9")
    assert "needs glibc 2.39" in builder.early_failure("--binary", "plimsoll")
    builder.stand_in("getconf", "echo glibc 2.41")
    assert "has glibc 2.41" in builder.early_failure()


def test_a_given_program_must_belong_to_the_release(builder):
    assert "does not run" in builder.early_failure("--binary", "missing")
    for option, text, message in [
        ("--binary", f"plimsoll-sim {VERSION}", "is not plimsoll"),
        ("--binary", "plimsoll 0.1.0", "'0.1.0'"),
        ("--binary", f"plimsoll {VERSION} (00000000)", "not built from HEAD"),
        ("--sim-binary", f"plimsoll-sim {VERSION} {builder.home}/.cargo/registry/src", "paths of this machine"),
    ]:
        builder.compile("other", text)
        assert message in builder.early_failure(option, "other")


def test_a_failed_step_leaves_nothing_behind(builder):
    builder.stand_in("helm", "echo bad chart >&2; exit 1")
    assert "bad chart" in builder.early_failure()
    builder.stand_in("helm", "true")
    assert "bad code" in builder.failure(DURING_BUILD="echo bad code >&2; exit 101")
    builder.stand_in("dpkg-deb", "echo disk full >&2; exit 1")
    assert "disk full" in builder.failure()
    assert "changed during the build" in builder.failure(DURING_BUILD="echo >> README.md")


def test_a_cancelled_build_leaves_nothing_behind(builder):
    process = builder.start(DURING_BUILD="exec sleep 120")
    until("the compilation starts", (builder.home / "builds").exists)
    assert not builder.out.exists()
    os.killpg(process.pid, signal.SIGTERM)
    process.communicate()
    assert os.listdir(builder.out.parent) == []


def test_the_chart_and_the_client_name_where_they_are_published(builder):
    builder.stand_in("npm", f'[ "$1" != pkg ] || echo "$*" > "$HOME/settings"\n{STAND_INS["npm"]}')
    builder.build("--image", "registry.example/acme/plimsoll", "--repository", "https://git.example/acme/plimsoll")
    values = subprocess.check_output(["helm", "show", "values", builder.out / f"plimsoll-{VERSION}.tgz"], text=True)
    assert yaml.safe_load(values)["image"]["repository"] == "registry.example/acme/plimsoll"
    assert "no published image" not in values
    assert "repository.url=git+https://git.example/acme/plimsoll.git" in (builder.home / "settings").read_text()


def test_the_workflows_use_debian_12_and_the_toolchain_of_the_workspace():
    for file in (ROOT / ".github/workflows").iterdir():
        for name, job in yaml.safe_load(file.read_text())["jobs"].items():
            toolchain = job.get("env", {}).get("RUSTUP_TOOLCHAIN", WORKSPACE["rust-version"])
            assert toolchain == WORKSPACE["rust-version"], name
            if container := job.get("container"):
                image = container if isinstance(container, str) else container["image"]
                assert image == f"rust:{toolchain}-bookworm", name
    assert "container" in yaml.safe_load((ROOT / ".github/workflows/release.yml").read_text())["jobs"]["build"]
