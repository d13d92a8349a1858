"""The projects that the last release's `gossamer new` generated work with today's code."""

from __future__ import annotations

import shutil
import subprocess
import sys
from contextlib import chdir
from pathlib import Path

import pytest

import gossamer
from gossamer.cli import main
from tests.compatibility.releases import RELEASED, ROOT, run_released
from tests.fleet.esp_idf.test_project import configure
from tests.hil.idf.test_project import needs_cmake
from tests.messages import mentions

pytestmark = pytest.mark.long

EXPERIMENTS = ("digits", "csv", "rules")
FLEETS = {"sensor": "door.toml", **{kind: f"{kind}.toml" for kind in ("words", "camera", "machine", "meter")}}
GENERATE = f"""
from gossamer.cli import main

for kind in {(*EXPERIMENTS, *FLEETS, "arduino")}:
    assert main(["new", kind, "--from", kind]) == 0
"""


@pytest.fixture(scope="module")
def projects(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Generate each starter with the release, and then replace the release as an upgrade would."""
    folder = tmp_path_factory.mktemp("projects")
    with chdir(folder):
        run_released(RELEASED[-1], GENERATE, with_examples=True)
    assert "/released/firmware/" in (folder / "camera/gossamer.cmake").read_text("utf-8")
    shutil.rmtree(folder / "released")
    (folder / "released").symlink_to(ROOT)
    return folder


def run_script(*words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([sys.executable, *words], capture_output=True, text=True, check=False)


@pytest.mark.parametrize("kind", EXPERIMENTS)
def test_an_experiment_runs_and_is_exported(kind: str, projects: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(projects / kind)
    assert main(["run", "experiment.toml", "--set=experiment.rounds=2", "--engine=numpy", "--out=run"]) == 0
    assert gossamer.load("run").rounds == 2
    assert main(["codegen", "experiment.toml", "--out=c"]) == 0


@needs_cmake
@pytest.mark.parametrize("kind", FLEETS)
def test_a_fleet_builds_and_its_application_runs(kind: str, projects: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(projects / kind)
    configure(Path.cwd())
    assert Path("out/experiment.bin").is_file()
    assert main(["fleet", "try", FLEETS[kind], "--seconds=1", "--out=tried"]) == 0


def test_the_fleet_for_arduino_builds_its_library(projects: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(projects / "arduino")
    assert main(["fleet", "build", "fleet.toml", "--package=arduino", "--out=library"]) == 0
    assert Path("library/library.properties").is_file()


@pytest.mark.parametrize(
    ("kind", "script", "product"),
    [
        ("camera", "make_edges.py", "edges.tflite"),
        *((kind, "make_traces.py", "traces") for kind in ("sensor", "camera", "machine", "meter")),
    ],
)
def test_a_script_makes_its_files_again(kind: str, script: str, product: str, projects: Path, tmp_path: Path) -> None:
    then = projects / kind
    now = shutil.copytree(then, tmp_path / kind, ignore=shutil.ignore_patterns(product, "out", "tried"))
    done = run_script(str(now / script))
    assert done.returncode == 0, done.stderr
    assert {path.relative_to(now) for path in (now / product).rglob("*")} == {
        path.relative_to(then) for path in (then / product).rglob("*")
    }
    assert (now / product).exists()


def test_the_sensors_player_gets_as_far_as_the_emulator(projects: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """By then, it has loaded the fleet and the trace, and has called `play`."""
    monkeypatch.chdir(projects / "sensor")
    monkeypatch.setenv("ESP_EMU_PATH", "no-such-emulator")
    Path("board.bin").write_bytes(b"\xff")
    done = run_script("play.py", "board.bin", "traces/0.csv")
    assert done.returncode == 2 and mentions(done.stderr, "error: ", "esp-emu"), done.stderr
