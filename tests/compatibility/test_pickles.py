"""Pickles name the modules that define their classes, so those of 0.23.0 must open although fleets have moved."""

import ast
import importlib
import pickle
import subprocess
import sys
from pathlib import Path

import pytest

from gossamer._moved import MOVED
from tests.compatibility.releases import ROOT, run_released
from tests.compatibility.test_released import Release, definitions, tree_of

BEFORE_THE_MOVE = "52be21fd"
FLEET_FILE = ROOT / "examples/start/sensor/door.toml"
DUMP = f"""
import pickle
from pathlib import Path
from gossamer.experiment import load_fleet
from gossamer.fleet._trying.strain import Strain
from gossamer.runs.trying import Tried

fleet = load_fleet(Path({str(FLEET_FILE)!r}))
tried = Tried(fleet, ["kitchen"], [], [], strain=Strain(True, 0.25, (3,), None))
Path("tried.pickle").write_bytes(pickle.dumps(tried))
"""
LOAD = """
import pickle
tried = pickle.load(open("tried.pickle", "rb"))
print(tried.fleet.name, *tried.traces, tried.strain.channel_load)
"""


@pytest.mark.long
def test_every_module_is_found_with_its_classes():
    missing = []
    for name, source in Release.of(BEFORE_THE_MOVE).sources.items():
        defined = definitions(tree_of(source))
        classes = [key for key, value in defined.items() if isinstance(value, ast.ClassDef)]
        full_name = name if name.startswith("gossamer") else f"gossamer.{name}"
        if (ROOT / name.replace(".", "/")).with_suffix(".py").exists() and not classes:
            continue  # This has not moved, and may be a script.
        try:
            module = importlib.import_module(full_name)
        except ModuleNotFoundError as error:
            if error.name.startswith("gossamer"):  # Otherwise an extra is not installed.
                missing.append(full_name)
            continue
        missing += [f"{full_name}.{key}" for key in classes if not hasattr(module, key)]
    assert missing == ["gossamer.runs.trying._Setup"]  # No result refers to it.


@pytest.mark.long
def test_the_result_of_a_trial_opens_as_the_first_import(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    run_released(BEFORE_THE_MOVE, DUMP)
    assert b"gossamer.experiment._fleets.fleet" in Path("tried.pickle").read_bytes()
    assert subprocess.check_output([sys.executable, "-c", LOAD], text=True).split() == ["door", "kitchen", "0.25"]


@pytest.mark.parametrize(
    ("former", "name", "present"),
    [
        ("experiment._fleets.fleet", "Fleet", "fleet._config.fleet"),
        ("fleet._trying.strain", "Strain", "fleet._twin.radio.load"),
        ("fleet._devices.audit", "DriverAudit", "fleet._twin.driver_audit"),
        ("_measuring.view", "Evaluation", "runs._metrics.view"),
        ("trials._fleets", "FleetStudy", "fleet._trial.study_file"),
    ],
)
def test_a_class_is_found_by_its_former_module(former, name, present):
    assert pickle.loads(f"cgossamer.{former}\n{name}\n.".encode()).__module__ == f"gossamer.{present}"


def test_a_loaded_module_does_not_take_the_name_of_one_that_moved_elsewhere(tmp_path):
    program = """
import sys, types, gossamer.fleet._trial
sys.modules["gossamer.fleet._trial.energy"] = types.ModuleType("a later namesake")
from gossamer.fleet._trying.energy import Draw
"""
    subprocess.run([sys.executable, "-c", program], cwd=tmp_path, check=True)


def test_no_former_name_hides_a_file():
    paths = [ROOT / name.replace(".", "/") for name in MOVED]
    assert [path for path in paths if path.with_suffix(".py").exists() or (path / "__init__.py").exists()] == []
