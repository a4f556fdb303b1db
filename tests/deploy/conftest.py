"""Fixtures that several files use."""

import shutil
import subprocess
from pathlib import Path

import pytest

from harness import BINARY, ROOT
from machine import PATH, need


@pytest.fixture(scope="session")
def debian_package(tmp_path_factory):
    need("dpkg-deb", "dpkg-shlibdeps")
    folder = tmp_path_factory.mktemp("package")
    variables = {"PATH": PATH, "DPKG_DEB_COMPRESSOR_TYPE": "none"}
    build = [ROOT / "deploy/debian/build", "--binary", BINARY, "--out", folder]
    yield Path(subprocess.check_output(build, env=variables, text=True, umask=0o077).strip())
    shutil.rmtree(folder)
