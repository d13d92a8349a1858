"""Write what a new project needs for continuous integration (docs/start/ci.md)."""

from __future__ import annotations

import json
import re
import subprocess
from importlib import metadata
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit
from urllib.request import url2pathname

from gossamer.util.git import add_lines
from gossamer.util.installing import DISTRIBUTION
from gossamer.util.pins import CONSTRAINTS, PYTHON, constraints

REQUIREMENTS: Final = "requirements.txt"
NO_ADDRESS: Final = "ADDRESS-OF-GOSSAMER"

_GIT_WAIT_S: Final = 10
_SCP_ADDRESS: Final = re.compile(r"[\w.-]+@([\w.-]+):(.+)")  # such as git@example.org:owner/name.git
_PYTEST_INI: Final = "[pytest]\ntestpaths = tests\n"
_HEAD: Final = """\
# Gossamer's docs/start/ci.md explains these jobs, and has the same for GitLab.
name: CI
on: [push, pull_request]

permissions:
  contents: read

jobs:"""
_JOB: Final = """
  {name}:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
{setup}
      - run: pip install -r requirements.txt
{steps}
      - uses: actions/upload-artifact@v7
        if: ${{{{ !cancelled() }}}}
        with:
          name: {name}
          path: runs
"""
_WITH_PYTHON: Final = f"""\
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-python@v7
        with:
          python-version: "{PYTHON}\""""
_WITH_IDF: Final = f"""\
    container: espressif/idf:v5.5.4 # It has ESP-IDF and Espressif's QEMU, but an older Python.
    steps:
      - uses: actions/checkout@v7
      - run: apt-get update && apt-get install --yes --no-install-recommends gcc libc6-dev
      - run: python3 -m venv /tmp/uv && /tmp/uv/bin/pip install uv
      - run: /tmp/uv/bin/uv venv --seed --python {PYTHON} /tmp/venv && echo /tmp/venv/bin >> "$GITHUB_PATH\""""
_CHIP: Final = """\
      # `pytest --gossamer-fleet-on chip` runs your tests there too, if they are short enough for an emulator.
      - run: gossamer fleet try {file} --on chip --seconds 120 --junit runs/chip.xml"""
_PYTEST: Final = "      - run: pytest --junitxml runs/tests.xml"
_TRY: Final = "      - run: gossamer fleet try {file} {thresholds} --check-boards --junit runs/scores.xml"
_CLUSTER: Final = """\
      # This fails for what boards cannot do. To allow a finding, add `--accept NAME`.
      - run: gossamer run {file} --check-boards --out runs/sim --junit runs/boards.xml
      - run: gossamer toolchain install
      # The same experiment, as firmware in containers. With `exec`, a cancellation reaches the command.
      - id: nodes
        run: >-
          exec gossamer run {file} --on emu --set emu.backend=docker --set emu.broker=auto
          --set emu.clock=modelled --equal-to runs/sim --out runs/emu --junit runs/cluster.xml
      - run: gossamer emu clean --images
        if: ${{{{ always() && steps.nodes.outcome != 'skipped' }}}}"""

_BOARDS: Final = """\
# This runs the experiment on the boards of your own runner; Gossamer's docs/start/ci.md explains the setup.
name: Boards
on: workflow_dispatch # Never add pull_request: the code of any fork would run on your machine.

permissions:
  contents: read

jobs:
  boards:
    runs-on: [self-hosted, linux]
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
      - run: python{python} -m venv .venv && echo "$PWD/.venv/bin" >> "$GITHUB_PATH"
      - run: pip install -r requirements.txt
      - run: gossamer toolchain install
      - run: exec gossamer run {file} --on hil --max-restarts 0 --out runs/boards --junit runs/boards.xml
      - uses: actions/upload-artifact@v7
        if: ${{{{ !cancelled() }}}}
        with:
          name: boards
          path: runs
"""


def write_ci(folder: Path, file: str, thresholds: str | None, *, has_chip_job: bool = True) -> None:
    """Write the workflow and what it installs. Only a fleet has `thresholds`, for `fleet try`. Raises OSError."""
    jobs = [_job("tests", _PYTEST)]
    if thresholds is None:
        jobs.append(_job("cluster", _CLUSTER.format(file=file)))
        add_lines(folder / ".gitignore", "Results, and a cluster's files with their key.", ["/runs/", "/cluster/"])
    else:
        jobs.append(_job("scores", _TRY.format(file=file, thresholds=thresholds)))
        if has_chip_job:
            jobs.append(_job("chip", _CHIP.format(file=file), setup=_WITH_IDF))
    add_lines(folder / ".gitignore", "Python writes this beside the tests.", ["__pycache__/"])
    package = f"{DISTRIBUTION}[emu,hil]" if thresholds is None else DISTRIBUTION
    files = {
        ".github/workflows/ci.yml": _HEAD + "".join(jobs),
        REQUIREMENTS: f"{package} @ {_source() or f'git+{NO_ADDRESS}'}\npytest>=9\n-c {CONSTRAINTS}\n",
        CONSTRAINTS: constraints([package, "pytest"]),
        "pytest.ini": _PYTEST_INI,
    }
    if thresholds is None:
        files[".github/workflows/boards.yml"] = _BOARDS.format(file=file, python=PYTHON)
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, "utf-8", newline="\n")


def _job(name: str, steps: str, *, setup: str = _WITH_PYTHON) -> str:
    return _JOB.format(name=name, setup=setup, steps=steps)


def _source() -> str | None:
    """Return an address from which another machine can install this Gossamer, if pip has recorded one (PEP 610)."""
    try:
        origin = json.loads(metadata.distribution(DISTRIBUTION).read_text("direct_url.json") or "{}")
    except metadata.PackageNotFoundError, ValueError:
        return None
    url = origin.get("url", "")
    if "archive_info" in origin:
        return _public(url)
    commit = origin.get("vcs_info", {}).get("commit_id")
    if url.startswith("file:"):
        clone = url2pathname(urlsplit(url).path)
        url = _git(clone, "remote", "get-url", "origin") if Path(clone, ".git").exists() else ""
        commit = _git(clone, "merge-base", commit or "HEAD", "origin/HEAD")  # Later commits exist only here.
    if (address := _public(url)) is None:
        return None
    return f"git+{address}@{commit}" if commit else f"git+{address}"


def _public(url: str) -> str | None:
    """Return a remote address without a login, since it will be committed. A job has no key for SSH."""
    if found := _SCP_ADDRESS.fullmatch(url):
        return f"https://{found[1]}/{found[2].lstrip('/')}"
    parts = urlsplit(url)
    if parts.scheme == "ssh":
        return f"https://{parts.hostname}{parts.path}"
    if parts.scheme in ("http", "https", "git"):
        return f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}{parts.path}"
    return None


def _git(clone: str, *words: str) -> str:
    """Return what git prints; nothing if it fails or is missing."""
    try:
        done = subprocess.run(["git", "-C", clone, *words], capture_output=True, text=True, timeout=_GIT_WAIT_S)
    except OSError, subprocess.TimeoutExpired:
        return ""
    return done.stdout.strip() if done.returncode == 0 else ""
