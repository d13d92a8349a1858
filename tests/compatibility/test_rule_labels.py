"""The stored hash of a rule class is a label: a digest notices edits, and no release computes the label again."""

from __future__ import annotations

import gzip
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.experiment import load_experiment
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.rules import rules_text
from gossamer.record import different_keys
from gossamer.rules import load
from gossamer.spec.image import parse_image
from gossamer.trials.file import load_study
from tests.compatibility.releases import ROOT, run_released
from tests.fleet.sensors import write_fleet

V0_34_0 = "67ca5107"
MINE = """from gossamer.rules import Rules
class Mine(Rules):
    def share(self):
        self.pack(1.0)
        self.send_all()
    def own_weight(self, others): return 2.0
"""
HEIR = """from gossamer.rules import option, u32
from gossamer.rules.gist import Gist
class Mine(Gist):
    segments, sends, units, head = option(u32, 2), option(u32, 2), option(u32, 60), option(float, 0.25)
    parts = "segments"
    def most_messages(self): return 8
    def largest_part(self): return self.parameters
    def begin_round(self): self.sizes[:] = 1
"""
FILES = {
    "mine.py": MINE,
    "heir.py": HEIR.replace("60", "101"),
    "weighing.py": HEIR.replace("60", "101") + "    def merge_weight(self, accuracy): return accuracy ** 8\n",
    "hooked.py": HEIR.replace("60", "101") + "    def is_drawn(self, k: u32) -> bool: return k == 1\n",
    "base.py": MINE.replace("Mine", "Base").replace("2.0", "K") + "K = 2.0\n",
    "child.py": "from base import Base\nclass Mine(Base):\n    def message_weight(self, field): return 0.5\n",
    "draft.py": MINE.replace("2.0", "float(len({1: 2, 3: 4}))"),
    "attack.py": "def attack(view): return -view.own\n",
    "slow.py": "from gossamer.rules.rates import Rate\nclass Slow(Rate):\n    policy = 3\n",
}
STUDY = """study = { name = "s", experiment = "tiny.toml", seeds = 1, references = false }
case = [{ name = "gist" }, { name = "mine", set = { "policy.name" = "%s" } }]
"""


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(write_fleet(tmp_path / "project", 20, labelled=(1,)).parent)
    monkeypatch.setattr(sys, "path", [*sys.path])
    text = (ROOT / "tests/stored/tiny.toml").read_text()
    Path("tiny.toml").write_text(
        text.replace("segments = 2\nsends = 2\n", "").replace("[data]", "[data]\nvalidation = 0.2")
    )
    for name, text in FILES.items():
        Path(name).write_text(text)
    yield
    sys.modules.pop("base", None)


def edit(file, old, new):
    assert old in (text := Path(file).read_text())
    Path(file).write_text(text.replace(old, new))
    sys.modules.pop(Path(file).stem, None)


def run(options, out, *more):
    return ["run", "tiny.toml", "--engine=numpy", *(f"--set={one}" for one in options.split()), f"--out={out}", *more]


def begun(cases):
    """Return the commands for a whole run and a half one of each case."""
    halves = [run(f"{options} experiment.rounds=2", f"half-{name}") for name, options in cases.items()]
    return [*halves, *(run(options, f"whole-{name}") for name, options in cases.items())]


def resumed(cases):
    return [run(options, f"half-{name}", "--resume", f"--equal-to=whole-{name}") for name, options in cases.items()]


def program(commands):
    return f"from gossamer.cli import main\nfor command in {commands}: assert main(command) == 0, command"


def trials_of(study):
    (recipes,) = Path(study, "copies").glob("trials-*")
    return [f"{study}/runs/{name}" for name in json.loads(gzip.decompress(recipes.read_bytes()))["trials"]]


def relabel(folder):
    """Give a run another label, as another release would have."""
    label = gs.load(folder).experiment.policy.hash.partition("-")[0]
    edit(f"{folder}/experiment.toml", f'"{label}-', '"0badcafe-')


@pytest.mark.parametrize(("old", "new"), [("2.0", "3.0"), ("class ", "# A remark.\nclass ")])
def test_an_edited_copy_is_noticed_and_its_run_still_opens(old, new, capsys):
    assert main(run("policy.name=mine.py:Mine", "run")) == 0
    edit("run/mine.py", old, new)
    assert main(["run", "run/experiment.toml", "--out=again"]) == 2
    assert "the file has changed since" in capsys.readouterr().err and gs.load("run").rounds == 4
    assert main(run("policy.name=mine.py:Mine experiment.rounds=5", "run", "--resume")) == 0  # with the original


@pytest.mark.long(after=2)
@pytest.mark.parametrize(
    ("file", "edited", "old", "new", "is_same"),
    [
        ("mine.py", "mine.py", "class ", "# A remark.\nclass ", True),
        ("mine.py", "mine.py", "2.0", "3.0", False),
        ("child.py", "base.py", "2.0", "2.0", True),
        ("child.py", "base.py", "2.0", "3.00", False),
    ],
)
def test_a_run_with_any_label_is_resumed_only_with_its_class(file, edited, old, new, is_same, capsys):
    assert main(run(f"policy.name={file}:Mine experiment.rounds=2", "run")) == 0
    relabel("run")
    edit(edited, old, new)
    assert main(run(f"policy.name={file}:Mine", "run", "--resume")) == (0 if is_same else 2)
    assert ("recorded with other rules" in capsys.readouterr().err) != is_same
    now = load_experiment("tiny.toml", [f"policy.name={file}:Mine"]).resolved()
    assert ("policy.name" not in different_keys(gs.load("run").experiment, now)) == is_same


def test_a_label_without_a_digest_does_not_hide_another_class():
    options = "policy.name=mine.py:Mine policy.hash=0badcafe"
    assert main(run(f"{options} experiment.rounds=2", "run")) == 0
    edit("mine.py", "2.0", "3.0")
    assert main(run(options, "run", "--resume")) == 2


def test_a_trial_is_named_by_all_that_its_class_is_made_of():
    def digests(source):
        Path("s.toml").write_text(STUDY % source)
        return load_study(Path("s.toml")).trials[1].digest

    first = digests("mine.py:Mine")
    assert digests('mine.py:Mine", "policy.hash" = "0badcafe') == first
    edit("mine.py", "2.0", "3.0")
    found = [first, digests("mine.py:Mine"), digests("child.py:Mine")]
    edit("base.py", "2.0", "3.00")
    found.append(digests("child.py:Mine"))
    Path("chosen.py").write_text(
        f"{MINE}class Other(Mine):\n    def own_weight(self, others): return 3.0\n"
        "import pathlib\nclass Chosen(Mine if pathlib.Path('choice').read_text() else Other): pass\n"
    )
    for choice in "", "mine":
        Path("choice").write_text(choice)
        found.append(digests("chosen.py:Chosen"))
    assert len(set(found)) == 6


@pytest.mark.long
def test_an_override_of_merge_weight_has_an_effect():
    assert load("weighing.py:Mine").warnings == ()
    plain, weighted = (
        gs.run("tiny.toml", set={"policy.name": f"{name}.py:Mine"}, show=False) for name in ("heir", "weighing")
    )
    assert not np.array_equal(plain.weights(), weighted.weights())
    assert main(run("policy.name=weighing.py:Mine", "numpy", f"--equal-to={weighted.folder}")) == 0


FLEETS = {
    "built_in": "policy.name=gist",
    "own": "policy.name=mine.py:Mine",
    "heir": "policy.name=heir.py:Mine",
    "scheduled": "policy.name=mine.py:Mine schedule.policy=slow.py:Slow model.bursts=true",
}


def build(name, *more):
    return [
        "fleet",
        "build",
        "fleet.toml",
        f"--out=fleet-{name}",
        *(f"--set={one}" for one in (*FLEETS[name].split(), *more)),
    ]


@pytest.mark.long
@pytest.mark.parametrize("file", ["mine.py", "slow.py"])
def test_a_fleet_notices_an_edited_copy_and_a_build_restores_it(file):
    assert main(build("scheduled")) == 0
    image = FleetFolder.read(folder := Path("fleet-scheduled")).image
    edit(folder / file, "\nclass ", "\n# A remark.\nclass ")
    with pytest.raises(RunError, match="has changed since the image was built"):
        rules_text(FleetFolder.read(folder).fleet, image)
    assert main(build("scheduled")) == 0
    assert rules_text(FleetFolder.read(folder).fleet, image) and FleetFolder.read(folder).image == image


@pytest.mark.long
def test_a_study_notices_an_edited_copy():
    Path("s.toml").write_text(STUDY % "mine.py:Mine")
    assert main(["study", "s.toml", "--out=study", "--jobs=1"]) == 0
    (copy,) = Path("study/copies").glob("*/mine.py")
    edit(copy, "class ", "# A remark.\nclass ")
    with pytest.raises(gs.GossamerError, match="the file has changed since"):
        gs.load(max(trials_of("study")))


@pytest.mark.slow
def test_stored_work_goes_on_after_gist_and_the_tree_have_changed(tmp_path):
    cases = {"gist": "", "heir": "policy.name=heir.py:Mine", "child": "policy.name=child.py:Mine"}
    cases["draft"] = "policy.name=draft.py:Mine faults.attack=attack.py:attack faults.liars=[0]"
    Path("s.toml").write_text(STUDY % "mine.py:Mine")
    study = ["study", "s.toml", "--out=study", "--jobs=1"]
    assert not any(map(main, [*begun(cases), study, build("heir"), build("scheduled")]))
    images = {path: path.read_bytes() for path in Path().glob("fleet-*/experiment.bin")}
    trials = {path: path.stat().st_mtime_ns for path in Path("study/trials").iterdir()}

    later = tmp_path / "later"
    shutil.copytree(ROOT / "gossamer", later / "gossamer", symlinks=True)
    for path in ROOT.iterdir():
        if path.name != "gossamer":
            (later / path.name).symlink_to(path)
    edit(later / "gossamer/rules/gist.py", "return 1 if self.head > 0.0 else 0", "return 0 if self.head <= 0.0 else 1")
    edit(later / "gossamer/rules/tree.py", 'return f"{type(self).__name__}(', 'return f"Later{type(self).__name__}(')
    check = f"from gossamer.rules import load; assert load('mine.py:Mine').hash != {load('mine.py:Mine').hash}\n"
    again = ["run", "whole-heir/experiment.toml", "--engine=numpy", "--out=again", "--equal-to=whole-heir"]
    commands = [*resumed(cases), again, study, build("heir"), build("scheduled")]
    subprocess.run(
        [sys.executable, "-c", check + program(commands)], env=os.environ | {"PYTHONPATH": str(later)}, check=True
    )

    assert {path: path.read_bytes() for path in images} == images and len(images) == 2
    assert {path: path.stat().st_mtime_ns for path in Path("study/trials").iterdir()} == trials


@pytest.mark.slow
def test_the_runs_of_0_34_resume_with_equal_bits(capfd):
    cases = {name: f"policy.name={name}.py:Mine" for name in ("mine", "heir", "weighing", "hooked", "child", "draft")}
    cases |= {"gist": "", "method": "policy.name=steady", "attack": "faults.attack=attack.py:attack faults.liars=[0]"}
    slow = run("schedule.policy=slow.py:Slow schedule.stairs=[0.5] schedule.patience=[0.0]", "whole-slow")
    run_released(V0_34_0, program([*begun(cases), slow]))
    shutil.copytree("half-heir", "by-copy")
    for command in resumed(cases):
        assert main(command) == 0, command
    by_copy = ["by-copy/experiment.toml", "--set=experiment.rounds=4", "--out=by-copy", "--equal-to=whole-heir"]
    assert main(["run", *by_copy, "--resume"]) == 0
    for name in "mine", "heir", "weighing", "hooked", "slow":
        old, again = f"whole-{name}", f"again-{name}"
        assert main(["run", f"{old}/experiment.toml", f"--out={again}", f"--equal-to={old}"]) == 0
        assert main(["run", f"{again}/experiment.toml", f"--out=third-{name}", f"--equal-to={old}"]) == 0
        assert main(["report", old]) == main(["compare", old, again]) == main(["codegen", old, f"--out=c-{name}"]) == 0
        assert not any("version that began" in text for text in gs.load(old).warnings)
    edit("mine.py", "2.0", "3.0")
    capfd.readouterr()
    assert main(run(f"{cases['mine']} experiment.rounds=6", "whole-mine", "--resume")) == 2
    assert "recorded with other rules" in capfd.readouterr().err


@pytest.mark.slow
def test_a_study_of_0_34_opens_and_repeats_its_own_rules_once(capfd):
    Path("s.toml").write_text(STUDY % "heir.py:Mine")
    run_released(V0_34_0, program([study := ["study", "s.toml", "--out=study", "--jobs=1"]]))
    old = gs.load(max(trials_of("study")))  # Opening a trial simulates it again, and compares the results.
    for cached in 1, 2:
        capfd.readouterr()
        assert main(study) == 0 and f"2 runs, {cached} of them cached" in capfd.readouterr().err
    options = {"policy.name": "heir.py:Mine", "experiment.seed": old.experiment.experiment.seed}
    assert np.array_equal(gs.run("tiny.toml", set=options, show=False).weights(), old.weights())


@pytest.mark.slow
def test_the_fleets_of_0_34_keep_their_images_and_take_updates(capfd):
    run_released(V0_34_0, program([build(name) for name in FLEETS]))
    for name in FLEETS:
        before = FleetFolder.read(folder := Path(f"fleet-{name}"))
        label = parse_image(before.image).config.get("rules_hash")
        assert not label or f"0x{label:08x}u" in rules_text(before.fleet, before.image)
        for changes in (), (), ("train.lr=0.04",):
            assert main(build(name, *changes)) == 0  # Any cost would need --replace.
            after = FleetFolder.read(folder).image
            assert (after == before.image) == (not changes), name
            assert parse_image(after).config.get("rules_hash") == label
            assert not label or f"0x{label:08x}u" in (folder / "rules.c").read_text()
    assert "part of the program" not in "".join(capfd.readouterr())
    edit("slow.py", "3", "1")
    main(build("scheduled"))
    assert "the rules are part of the program" in "".join(capfd.readouterr())


@pytest.mark.slow
def test_a_class_of_0_34_that_has_become_a_draft_keeps_its_fleet_but_not_its_results(capsys):
    edit("mine.py", "2.0", "float(((np.arange(4).astype(np.uint32) - 2) % 7).sum())")
    edit("mine.py", "class ", "import numpy as np\nclass ")
    Path("s.toml").write_text(STUDY % "mine.py:Mine")
    half = run("policy.name=mine.py:Mine experiment.rounds=2", "run")
    run_released(V0_34_0, program([build("own"), half, ["study", "s.toml", "--jobs=1"]]))
    image, weights = FleetFolder.read(Path("fleet-own")).image, gs.load("run").weights()
    assert main(build("own")) == 0 and FleetFolder.read(Path("fleet-own")).image == image
    assert main([*build("own"), "--out=another"]) == 2
    assert main(["run", "run/experiment.toml", "--engine=numpy", "--out=again"]) == 0
    assert np.array_equal(gs.load("again").weights(), weights)
    capsys.readouterr()
    assert main(run("policy.name=mine.py:Mine", "run", "--resume")) == 2
    assert "did not wrap" in capsys.readouterr().err
    assert main(["study", "s.toml", "--jobs=1"]) == 0
    assert "2 runs, 1 of them cached" in "".join(capsys.readouterr())
    edit("mine.py", "% 7", "% 5")
    assert main(build("own")) == 2
