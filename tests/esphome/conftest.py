"""Run the real ESPHome, which has an environment of its own: `scripts/setup esphome`."""

from __future__ import annotations

import base64
import os
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
COMPONENTS = ROOT / "firmware" / "port" / "esphome" / "components"
PYTHON = Path(os.environ.get("GOSSAMER_ESPHOME_PYTHON", ROOT / ".venv-esphome" / "bin" / "python"))
NEWEST = Path(os.environ.get("GOSSAMER_ESPHOME_NEWEST_PYTHON", ROOT / ".venv-esphome-newest" / "bin" / "python"))
KEY = base64.b64encode(bytes(range(32))).decode()


def esphome(*words, cwd, python=PYTHON):
    """Run a command of ESPHome, where Gossamer's Python is not to be had."""
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    environment["CPLUS_INCLUDE_PATH"] = str(Path(__file__).with_name("audio_libs"))
    command = [python, *words] if words[0].endswith(".py") else [python, "-m", "esphome", *words]
    return subprocess.run(
        command, cwd=cwd, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    )


@pytest.fixture(scope="session")
def installed():
    if not PYTHON.exists():
        pytest.skip("ESPHome is not installed; `make test-esphome` installs it")


@pytest.fixture(scope="session", params=["oldest", "newest"])
def python(request, installed):
    """Return the Python of each version of ESPHome that the components support at either end."""
    if request.param == "newest" and not NEWEST.exists():
        pytest.skip("the newest ESPHome is not installed; `make test-esphome` installs it")
    return NEWEST if request.param == "newest" else PYTHON
