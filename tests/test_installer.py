"""scripts/install.py takes packages from where pip would take them."""

from __future__ import annotations

import os
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

pytestmark = pytest.mark.long
pytest.importorskip("uv", reason="uv is not installed; scripts/setup installs it")

SCRIPT = Path(__file__).parents[1] / "scripts" / "install.py"


def index(folder, *versions):
    """Write an index with these versions of the package `probe`, and return its URL."""
    (folder / "probe").mkdir(parents=True)
    links = ""
    for version in versions:
        name, info = f"probe-{version}-py3-none-any.whl", f"probe-{version}.dist-info"
        with zipfile.ZipFile(folder / "probe" / name, "w") as wheel:
            wheel.writestr(f"{info}/METADATA", f"Metadata-Version: 2.1\nName: probe\nVersion: {version}\n")
            wheel.writestr(f"{info}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
            wheel.writestr(f"{info}/RECORD", "")
        links += f'<a href="{name}">{name}</a>'
    (folder / "probe" / "index.html").write_text(links)
    return folder.as_uri()


@pytest.fixture
def install(tmp_path):
    """Return a function that installs `probe` under some variables, and returns its version and its installer."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("PIP_", "UV_"))}
    environment |= {"PIP_CONFIG_FILE": os.devnull, "PIP_INDEX_URL": index(tmp_path / "private", 1, 2)}
    environment |= {"XDG_CACHE_HOME": str(tmp_path / "cache"), "INSTALLER": ""}

    def run(**variables):
        command = [sys.executable, SCRIPT, "--target", tmp_path / "out", "probe"]
        subprocess.run(command, env=environment | variables, check=True)
        (info,) = (tmp_path / "out").glob("*.dist-info")
        return info.stem, (info / "INSTALLER").read_text().strip()

    return run


@pytest.mark.parametrize(("extra", "newest"), [(1, "probe-2"), (3, "probe-3")])
def test_uv_takes_the_newest_version_of_all_of_pips_indexes(extra, newest, install, tmp_path):
    assert install(PIP_EXTRA_INDEX_URL=index(tmp_path / "extra", extra)) == (newest, "uv")


def test_uv_follows_pips_constraints(install, tmp_path):
    (tmp_path / "my pins.txt").write_text("probe==1\n")
    assert install(PIP_CONSTRAINT=(tmp_path / "my pins.txt").as_uri()) == ("probe-1", "uv")


@pytest.mark.parametrize("variable", ["INSTALLER=pip", "PIP_PRE=1", "PIP_QUIET=1", "UV_LINK_MODE=invalid"])
def test_pip_installs_where_uv_must_not_or_cannot(variable, install):
    assert install(**dict([variable.split("=")])) == ("probe-2", "pip")


def test_a_failure_is_passed_on(install, tmp_path):
    with pytest.raises(subprocess.CalledProcessError):
        install(PIP_INDEX_URL=index(tmp_path / "empty"))
