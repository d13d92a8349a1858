"""The parts of a user's project, and a way to run its tests with the pytest plugin."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
APP = ROOT / "tests/fleet/lamp_app.c"
EXAMPLES = """
[model]
kind = "examples"
[fleet]
classes = ["quiet", "shaken"]
front = { kind = "motion", channels = 1, rate_hz = 50, window = 32, step = 16 }
scaling = "traces"
background = "quiet"
"""


def failure(expect, *arguments, **options):
    with pytest.raises(AssertionError) as raised:
        expect(*arguments, **options)
    return str(raised.value)


def run_pytest(folder, *arguments):
    command = [sys.executable, "-m", "pytest", "-p", "gossamer.pytest_plugin", "-q", *arguments]
    environment = {**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, timeout=300)
