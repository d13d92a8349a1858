"""Stored drafts and attacks run although Gossamer's modules move: old ones are migrated, new ones name the API."""

from __future__ import annotations

import importlib
import shutil
import sys
import zlib
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer import AttackView, Evaluation
from gossamer.errors import RunError
from gossamer.experiment import load_experiment
from gossamer.rules import Rules, RulesError, kept
from gossamer.rules.attacks import ipm
from gossamer.rules.drafts.as_file import function_as_file
from gossamer.rules.methods import FedProx, epsilon
from gossamer.trials.copies import with_copied_code
from gossamer.util.code_copy import CodeCopy
from gossamer.util.former_modules import present_name
from gossamer.util.user_code import load_function

STORED = Path(__file__).parents[1] / "stored/former-modules.tar.gz"
WEIGHTS_CRC = 0x62F2BB76  # as 0.33.0 computed it
# The modules that defined the documented names in 0.33.0, if they were private.
FORMER_HOMES = {
    "_api._compare": "Comparisons compare",
    "_api._export": "Export export",
    "_api._fit": "FitResult fit",
    "_api._judge": "judge",
    "_api._run": "check load run",
    "_api._study": "StudyResult study",
    "_api._try": "FleetResult try_fleet",
    "_reader": "Run",
    "_results.comparison": "Comparison",
    "_results.moments": "Moment",
    "_results.recorded": "Recorded",
    "_study._file": "Trial",
    "_testing.running": "RunningBoard RunningFleet",
    "experiment._model": "Experiment",
    "rules._as_file": "as_file",
    "rules._attack_view": "AttackView",
    "rules._to_all": "ToAll",
    "rules.methods._names": "source_of",
    "rules.methods._privacy": "epsilon",
    "runs._judging.verdict": "Check Verdict",
    "runs._metrics.view": "Evaluation",
    "timing._cost": "Cost",
}


@pytest.fixture
def stored(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    shutil.unpack_archive(STORED, tmp_path)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("GOSSAMER_TRUST", str(tmp_path))


def crc(run: gs.Run) -> int:
    return zlib.crc32(run.weights().tobytes())


def function_of(text: str) -> Any:
    return load_function(Path("mine.py"), "f", lambda: CodeCopy.of_content(text.encode()), "attack")


@pytest.mark.long
@pytest.mark.usefixtures("stored")
def test_a_stored_run_repeats_and_resumes_with_its_files_unchanged() -> None:
    text = Path("moved-run/Shrinking.py").read_text()
    assert "import gossamer._api._run" in text and "pickle.loads" in text
    again = gs.run("moved-run/experiment.toml", out="again", show=False)
    assert crc(again) == crc(gs.load("moved-run")) == WEIGHTS_CRC
    resumed = gs.run(
        "moved-run/experiment.toml", out="moved-run", resume=True, set={"experiment.rounds": 5}, show=False
    )
    assert resumed.rounds == 5 and np.array_equal(resumed.columns["weights_crc"][:4], again.columns["weights_crc"])
    assert Path("again/Shrinking.py").read_text() == Path("moved-run/Shrinking.py").read_text() == text


@pytest.mark.long
@pytest.mark.usefixtures("stored")
def test_a_stored_study_opens_and_reuses_its_trial(capsys: pytest.CaptureFixture[str]) -> None:
    assert crc(gs.load("moved-study/runs/a-seed7-75d19b7c")) == WEIGHTS_CRC
    experiment = "moved-study/given/base-5753fcc39f67/experiment.toml"
    head = f'[study]\nname = "s"\nexperiment = "{experiment}"\nseeds = [7]\nreferences = false\n'
    Path("s.toml").write_text(f'{head}[[case]]\nname = "a"\n')
    gs.study("s.toml", out="moved-study")
    assert "1 runs, 1 of them cached" in "".join(capsys.readouterr())


@pytest.mark.usefixtures("stored")
def test_a_study_notes_the_file_that_a_former_attack_reads() -> None:
    Path("factor.txt").write_text("2")
    lines = (
        "import gossamer._reader, pathlib",
        "FACTOR = pathlib.Path('factor.txt').read_text()",
        "f = lambda view: 0",
    )
    Path("mine.py").write_text("\n".join(lines))
    options = ("faults.attack=mine.py:f", "faults.liars=[0]")
    experiment = load_experiment(shutil.copy(STORED.with_name("tiny.toml"), "."), options)
    code = with_copied_code(experiment, {}).faults.attack_code
    assert code is not None and [Path(path).name for path, _ in code.opened] == ["factor.txt"]


@pytest.mark.parametrize(("home", "names"), FORMER_HOMES.items())
def test_the_former_homes_of_names_are_found(home: str, names: str) -> None:
    module = importlib.import_module(present_name(f"gossamer.{home}"))
    assert all(callable(getattr(module, name)) for name in names.split())


def test_a_former_name_works_only_in_the_code_of_a_loaded_file() -> None:
    imports = "import gossamer._api._run\nimport gossamer._reader as r\n"
    function = function_of(f"{imports}f = lambda: (gossamer._api._run.load, r.Run, 'gossamer._api')")
    assert function() == (gs.load, gs.Run, "gossamer._api")
    assert present_name("numpy._gone") == "numpy._gone" and "gossamer._reader" not in sys.modules
    with pytest.raises(ImportError):
        importlib.import_module("gossamer._reader")


def test_the_folder_that_a_clone_keeps_of_a_former_package_is_no_module(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "_api/__pycache__").mkdir(parents=True)
    monkeypatch.setattr(gs, "__path__", [*gs.__path__, str(tmp_path)])
    assert present_name("gossamer._api._run") == "gossamer.api.run"


@pytest.mark.parametrize(
    "line", ["import gossamer._reader._gone", "gossamer._api._run.gone", "pickle.loads(base64.b64decode(''))", "("]
)
def test_an_error_in_a_migrated_file_names_its_line(line: str) -> None:
    with pytest.raises(RunError, match="mine.py:3"):
        function_of(f"import base64, pickle\nimport gossamer._api._run\n{line}\n")


def test_a_new_file_names_documented_packages() -> None:
    held = {"view": Evaluation, "predict": gs.Run.predict, "load": gs.rules.load}

    def f(view: AttackView) -> Any:
        return held, epsilon, RulesError

    text = function_as_file(f, "f")
    assert {line for line in text.splitlines() if "import gossamer" in line or "from gossamer" in line} == {
        "import gossamer",
        "import gossamer.rules",
        "from gossamer import AttackView",
        "from gossamer.rules import RulesError",
        "from gossamer.rules.methods import epsilon",
    }
    assert function_of(text)(None) == (held, epsilon, RulesError)


def test_the_imports_that_name_finished_trials_are_written_as_before() -> None:
    def f(view: object) -> object:
        return FedProx, Rules, ipm, kept

    assert function_as_file(f, "f").splitlines()[:4] == [
        "from gossamer.rules.methods.fedprox import FedProx",
        "from gossamer.rules.author import Rules",
        "from gossamer.rules.attacks import ipm",
        "from gossamer.rules.declare import kept",
    ]
