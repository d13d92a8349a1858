"""A study replaces only its own files, and its tables claim only what was tested."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.runs import studying
from gossamer.trials.outputs import is_own
from gossamer.util.statistics import rank
from tests.messages import mentions
from tests.study.small_study import Here

EXPERIMENT = """
experiment = { nodes = 2, rounds = 2 }
data = { set = "blobs" }
model = { layers = [32, 10] }
train = { batch = 4, local_steps = 2, lr = 0.1 }
policy = { name = "dpsgd" }
topology = { kind = "ring" }
"""
EVERYTHING = """
study = { name = "s", experiment = "e.toml", seeds = 1 }
case = [{ name = "free", set = { "experiment.pace" = "free" } }, { name = "tuned", grid = { "train.lr" = [0.1] } }]
"""
LITTLE = """
study = { name = "s", experiment = "e.toml", seeds = SEEDS, references = false }
grid = { "train.lr" = [0.1, 0.0001] }
"""
NAMES = [
    *("table.csv", "curves.csv", "moments.csv", "references.csv", "validation.csv"),
    *("summary.md", "summary.svg", "ranking.tex", "report.html"),
]


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(studying, "_workers", lambda *_: Here())
    Path("e.toml").write_text(EXPERIMENT)
    Path("everything.toml").write_text(EVERYTHING)
    for seeds in "12":
        Path(f"little-{seeds}.toml").write_text(LITTLE.replace("SEEDS", seeds))
    Path("out").mkdir()


@pytest.mark.parametrize("name", [*NAMES, "figures/accuracy-bytes.pdf", "figures/accuracy-rounds.svg"])
def test_a_file_of_the_user_stops_the_study_before_its_trials(name, capsys, monkeypatch):
    monkeypatch.setattr(studying, "check_matplotlib", lambda: None)
    path = Path("out", name)
    path.parent.mkdir(exist_ok=True)
    path.write_text("case,seed,accuracy\n")
    assert main(["study", "everything.toml", "--out", "out", "--figures"]) == 2
    assert mentions(capsys.readouterr().err, str(path), "--out")
    assert path.read_text() == "case,seed,accuracy\n" and not Path("out/trials").exists()


def test_a_study_replaces_and_removes_its_own_files():
    for file in ("everything.toml", "everything.toml", "little-2.toml", "little-1.toml"):
        assert main(["study", file, "--out", "out"]) == 0
        assert Path("out/moments.csv").exists() == Path("out/references.csv").exists() == (file == "everything.toml")


def test_files_of_the_user_that_the_study_does_not_need_stay():
    for name, text in (("references.csv", "Smith 2020"), ("moments.csv", ""), ("validation.csv", "mine")):
        Path("out", name).write_text(text)
    assert main(["study", "little-1.toml", "--out", "out"]) == 0
    assert Path("out/references.csv").read_text() == "Smith 2020" and Path("out/moments.csv").exists()


def test_a_file_that_appears_during_the_study_stays(monkeypatch):
    monkeypatch.setattr(studying, "_workers", lambda *_: Path("out/summary.md").write_text("# Notes\n") and Here())
    assert main(["study", "little-1.toml", "--out", "out"]) == 2
    assert Path("out/summary.md").read_text() == "# Notes\n" and len(list(Path("out/trials").iterdir())) == 2


def test_a_study_from_python_keeps_a_study_file_of_the_user():
    Path("out/given").mkdir()
    Path("out/given/study.toml").write_text("[study]\n")
    with pytest.raises(gs.GossamerError, match=r"study\.toml"):
        gs.study({"study": {"experiment": "e.toml"}}, out="out")
    assert Path("out/given/study.toml").read_text() == "[study]\n"


def test_the_results_of_earlier_releases_are_recognized():
    root = Path(__file__).parents[2]
    paths = [*root.glob("studies/results/*/*"), root / "tests/stored/table.csv", root / "tests/stored/best-1.toml"]
    assert len(paths) > 100 and all(map(is_own, paths))


@pytest.mark.long
def test_its_figures_are_told_from_those_that_the_user_drew():
    pytest.importorskip("matplotlib")
    for _ in range(2):
        assert main(["study", "little-1.toml", "--out", "out", "--figures"]) == 0
    figure = gs.study("little-1.toml", out="out", show=False).figure()
    for path in (Path("out/figures/accuracy-rounds.pdf"), Path("out/figures/accuracy-rounds.svg")):
        figure.savefig(path)
        assert not is_own(path)


@pytest.mark.parametrize("seeds", [1, 2])
def test_only_several_seeds_give_a_test(seeds, capsys):
    assert main(["study", f"little-{seeds}.toml", "--out", "out", "--json"]) == 0
    best, other = json.loads(capsys.readouterr().out)["situations"][0]["cases"]
    texts = [Path("out", name).read_text("utf-8") for name in ("summary.md", "ranking.tex", "report.html")]
    for text in texts:
        assert ("significantly" in text, "t-test" in text, "one seed" in text) == (seeds > 1, seeds > 1, seeds == 1)
    assert best["level_with_best"] is True and (other["level_with_best"] is None) == (seeds == 1)
    if seeds == 1:
        assert [text.count(bold) for text, bold in zip(texts, ("| **", "textbf", '"level"'), strict=True)] == [1, 1, 3]


def test_equal_scores_of_one_seed_are_no_tie():
    assert [place.level for place in rank({"a": [0.5], "b": [0.5], "c": [0.1]})] == [True, False, False]
