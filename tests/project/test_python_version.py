"""Setup uses the Python that .python-version names, and the project's other files agree with that one."""

import os
import re
import shutil
import subprocess
import sys
import sysconfig
import tomllib
from pathlib import Path

import pytest
from packaging.specifiers import SpecifierSet

from tests.messages import mentions

ROOT = Path(__file__).parents[2]
VERSION = (ROOT / ".python-version").read_text("utf-8").strip()
OLD_PYTHON = "#!/bin/sh\necho 3.11\n"


def test_the_package_and_ci_use_that_version():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    accepted = SpecifierSet(project["requires-python"])
    assert list(accepted.filter(f"3.{minor}.8" for minor in range(11, 20))) == [f"{VERSION}.8"]
    for name in ".ci/run", ".github/workflows/steps.yml", "docs/start/ci.md":
        assert set(re.findall(r"python[=:]?(3\.\d+)", (ROOT / name).read_text("utf-8"))) == {VERSION}, name


@pytest.fixture
def set_up(tmp_path):
    """Lay out a clone with the .venv of an older Python, and return a function that runs setup without any index."""
    shutil.copytree(ROOT / "scripts", tmp_path / "scripts")
    shutil.copy(ROOT / "pyproject.toml", tmp_path)
    (tmp_path / ".venv/bin").mkdir(parents=True)
    for script in tmp_path / ".venv/bin/python", tmp_path / "old-python":
        script.write_text(OLD_PYTHON)
        script.chmod(0o755)

    def run(version, **variables):
        (tmp_path / ".python-version").write_text(f"{version}\n")
        variables |= {"PATH": f"{Path(sys.executable).parent}:{os.defpath}", "HOME": str(tmp_path)}
        variables |= {"PIP_CONFIG_FILE": os.devnull, "PIP_NO_INDEX": "1"}
        done = subprocess.run([tmp_path / "scripts/setup"], env=variables, capture_output=True, text=True)
        assert done.returncode == 1, "no package can be installed"
        return done.stdout + done.stderr

    return run


@pytest.mark.long
def test_the_environment_of_another_python_is_replaced(set_up, tmp_path):
    version = sysconfig.get_python_version()
    said = set_up(version, PYTHON=str(tmp_path / "old-python"))
    assert mentions(said, "ignoring PYTHON", f"making .venv with Python {version}") and "downloading" not in said
    assert f"version = {version}." in (tmp_path / ".venv/pyvenv.cfg").read_text()


@pytest.mark.long
def test_a_python_that_cannot_be_had_is_named_and_the_environment_stays(set_up, tmp_path):
    assert mentions(set_up("3.99"), "Python 3.99 could not be downloaded", "make PYTHON=/path/to/python3.99")
    assert (tmp_path / ".venv/bin/python").read_text() == OLD_PYTHON
