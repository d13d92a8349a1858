"""The jobs of each new project pass as they are written, and fail for the faults that they are there for."""

import json
import platform
import re
import shlex
import subprocess
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pydantic_core
import pytest
import yaml

from gossamer.cli import main
from gossamer.hil.idf import idf
from gossamer.runs import workflow as ci
from gossamer.starters import STARTS
from gossamer.util.pins import constraints
from tests.messages import mentions
from tests.new.workflows import change, commands
from tests.testing.projects import run_pytest

PAGE = Path(__file__).parents[2] / "docs/start/ci.md"


@pytest.fixture
def new(tmp_path, monkeypatch):
    def begin(kind):
        assert main(["new", str(tmp_path / "mine"), "--from", kind]) == 0
        monkeypatch.chdir(tmp_path / "mine")

    return begin


def run_tests_job():
    ((program, *arguments),) = commands("tests")
    assert program == "pytest"
    return run_pytest(".", *arguments)


@pytest.mark.long
@pytest.mark.parametrize(
    "kind", [kind if kind == "csv" else pytest.param(kind, marks=pytest.mark.slow) for kind in STARTS]
)
def test_the_jobs_pass(new, kind):
    new(kind)
    done = run_tests_job()
    assert done.returncode == 0 and "1 passed" in done.stdout, done.stdout
    if STARTS[kind].thresholds:
        ((_, *arguments),) = commands("scores")
        assert main(arguments) == 0 and Path("runs/scores.xml").is_file()
    else:
        assert main(commands("cluster")[0][1:]) == 0  # tests/emu/test_workflow.py runs the other steps.


@pytest.mark.long
def test_the_workflow_for_boards_is_started_by_hand_and_allows_no_restart(new, capsys):
    new("csv")
    workflow = yaml.safe_load(Path(".github/workflows/boards.yml").read_text())
    assert workflow[True] == "workflow_dispatch"  # YAML reads `on` as true.
    (command,) = [step["run"] for step in workflow["jobs"]["boards"]["steps"] if "--on hil" in step.get("run", "")]
    assert "--yes" not in Path(".github/workflows/boards.yml").read_text()  # A job overwrites no foreign program.
    assert main(command.replace("--on hil", "--on host --set experiment.rounds=2").split()[2:]) == 0
    assert "passed: no unscheduled restart; --max-restarts allows 0" in capsys.readouterr().out


@pytest.mark.long
def test_the_lamp_of_the_tutorial_leaves_the_test_green(new):
    new("words")
    (lamp,) = re.findall(
        r"```toml\n(\[\[fleet.actions.*?)```", PAGE.with_name("teach-boards.md").read_text("utf-8"), re.S
    )
    Path("words.toml").write_text(Path("words.toml").read_text() + lamp)
    done = run_tests_job()
    assert done.returncode == 0 and mentions(done.stdout, "not evidence", "synthetic", "1 passed"), done.stdout


@pytest.mark.long
def test_a_worse_accuracy_fails(new):
    new("csv")
    change("experiment.toml", "lr = 0.1", "lr = 0.0001")
    done = run_tests_job()
    assert done.returncode == 1 and mentions(done.stdout, "accuracy is", "below", "0.9")


@pytest.mark.long
@pytest.mark.parametrize(
    ("code", "cause"),
    [
        ("gpio_set_direction(5, GPIO_MODE_OUTPUT); gpio_set_level(5, 1);", ("differ from OUTPUTS", "{5: True}")),
        ("while (gpio_get_level(0)) {}", ("board 0", "task 'sense' never waits in on_window")),
    ],
)
def test_a_wrong_pin_or_a_busy_loop_fails(new, code, cause):
    new("machine")
    change("main/main.c", '#include "esp_log.h"', '#include "driver/gpio.h"\n#include "esp_log.h"')
    change("main/main.c", "    was_learning = is_learning;", f"    was_learning = is_learning; {code}")
    done = run_tests_job()
    assert done.returncode == 1 and mentions(done.stdout, *cause)


@pytest.mark.long
def test_an_inverted_light_fails(new):
    new("meter")
    change("main/main.c", "controls_light(is_running)", "controls_light(!is_running)")
    done = run_tests_job()
    assert done.returncode == 1 and mentions(done.stdout, "did not switch its LED on", "has been dark since")


@pytest.mark.long
def test_the_job_on_the_chip_runs_in_the_image_of_the_recommended_esp_idf(new, monkeypatch, capsys):
    new("words")
    job = yaml.safe_load(Path(".github/workflows/ci.yml").read_text())["jobs"]["chip"]
    *_, install, (program, *arguments) = (shlex.split(step["run"]) for step in job["steps"] if "run" in step)
    assert job["container"] == idf.IMAGE and install[-1] == "requirements.txt" and program == "gossamer"
    monkeypatch.setenv("IDF_PATH", "nowhere")
    assert main(arguments) == 2 and mentions(Path("runs/chip.xml").read_text(), "nowhere", "not an ESP-IDF")


def test_the_page_has_the_same_commands_for_gitlab(new):
    new("words")
    (text,) = re.findall(r"```yaml\n(test:.*?)```", PAGE.read_text("utf-8"), re.DOTALL)
    _, *script = yaml.safe_load(text)["test"]["script"]
    assert [shlex.split(line) for line in script] == commands("tests") + commands("scores")


def test_the_page_shows_the_docker_commands_of_the_workflow(new):
    new("digits")
    (text,) = (
        block for block in re.findall(r"```sh\n(.*?)```", PAGE.read_text("utf-8"), re.DOTALL) if "docker" in block
    )
    assert [shlex.split(line) for line in text.splitlines()] == commands("cluster")


def test_the_jobs_pin_the_installed_packages_and_those_that_they_need(new):
    new("digits")
    assert Path("requirements.txt").read_text().endswith("\n-c constraints.txt\n")
    python = ".".join(platform.python_version_tuple()[:2])
    assert f'python-version: "{python}"' in Path(".github/workflows/ci.yml").read_text()
    pins = Path("constraints.txt").read_text()
    for name, version in (
        ("numpy", np.__version__),
        ("pydantic-core", pydantic_core.__version__),
        ("pytest", pytest.__version__),
    ):
        assert f'\n{name}=={version} ; python_version == "{python}"\n' in pins
    assert "gossamer-twin" not in pins and "ruff==" not in pins, "only the extras that the jobs install count"


def test_only_versions_that_an_index_can_have_are_pinned(tmp_path, monkeypatch):
    versions = {"released": "1.0", "local": "2.0+cpu", "linked": "3.0", "gossamer_twin": "4.0"}
    for name, version in versions.items():
        (folder := tmp_path / f"{name}-{version}.dist-info").mkdir()
        (folder / "METADATA").write_text(f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n")
    (tmp_path / "linked-3.0.dist-info/direct_url.json").write_text('{"url": "file:///linked", "dir_info": {}}')
    monkeypatch.syspath_prepend(tmp_path)
    assert re.findall(r"^\S+==\S+", constraints(versions), re.MULTILINE) == ["released==1.0"]


def installed_from(monkeypatch, origin):
    record = SimpleNamespace(read_text=lambda name: origin and json.dumps(origin), version="1", requires=[])
    monkeypatch.setattr(ci.metadata, "distribution", lambda name: record)


@pytest.mark.parametrize(
    ("url", "kind", "source"),
    [
        ("https://me:secret@example.org/g.git", "vcs_info", "git+https://example.org/g.git@abc"),
        ("ssh://git@example.org:22/a/g.git", "vcs_info", "git+https://example.org/a/g.git@abc"),
        ("https://example.org/g.whl?token=secret", "archive_info", "https://example.org/g.whl"),
        ("file:///nowhere/g.whl", "archive_info", None),
        ("file:///nowhere", "dir_info", None),
        (None, None, None),
    ],
)
def test_the_job_installs_from_where_this_gossamer_came(new, monkeypatch, capsys, url, kind, source):
    installed_from(monkeypatch, url and {"url": url, kind: {"commit_id": "abc"}})
    new("digits")
    assert Path("requirements.txt").read_text().split()[2] == (source or "git+ADDRESS-OF-GOSSAMER")
    assert ("ADDRESS-OF-GOSSAMER" in capsys.readouterr().out) == (source is None)


def test_a_clone_stands_for_its_origin_at_the_last_commit_that_is_there(new, tmp_path, monkeypatch):
    def git(*words):
        identity = ["-c", "user.name=test", "-c", "user.email=test@example.org"]
        return subprocess.check_output(["git", *identity, *words], cwd=tmp_path, text=True).strip()

    git("init", "-q")
    git("remote", "add", "origin", "git@example.org:a/g.git")
    git("commit", "-q", "--allow-empty", "-m", "pushed")
    git("update-ref", "refs/remotes/origin/HEAD", pushed := git("rev-parse", "HEAD"))
    git("commit", "-q", "--allow-empty", "-m", "only here")
    installed_from(monkeypatch, {"url": tmp_path.as_uri(), "dir_info": {"editable": True}})
    new("digits")
    assert Path("requirements.txt").read_text().split()[2] == f"git+https://example.org/a/g.git@{pushed}"
