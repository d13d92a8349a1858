"""Free runs agree only within the tolerance, and a comparison of unlike runs says so first."""

import json
from pathlib import Path

import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.experiment import load_experiment
from gossamer.record import Recorder, read_run
from gossamer.report import render
from gossamer.results.comparison import compare
from tests.fakes import FakePlace
from tests.messages import mentions

EXAMPLES = Path(__file__).parents[2] / "examples"


def record(folder, correct, *, planned=None, free=False):
    """Record two nodes. `correct` has their right answers out of 1000 in each round, or None for no test."""
    options = ["experiment.nodes=2", f"experiment.rounds={planned or len(correct)}", "topology.kind=full"]
    experiment = load_experiment(EXAMPLES / "digits_gist.toml", options + ["experiment.pace=free"] * free)
    with Recorder.create(Path(folder), experiment, "host", "native") as recorder:
        place = FakePlace(experiment, Path(folder))
        for number, scores in enumerate(correct):
            tests = [
                {"weights_crc": own, "test_correct": own, "test_count": 1000 if scores else 0}
                for own in scores or (0, 0)
            ]
            recorder.append([row | test for row, test in zip(place.round(number), tests, strict=True)])
        if planned is None:
            recorder.finish()
    return read_run(Path(folder))


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(
    ("scores", "agrees"), [((900, 172), False), ((960, 848), False), ((960, 852), True), ((925, 927), False)]
)
def test_free_runs_agree_only_within_one_point(scores, agrees, capsys):
    record("a", [(910, 920)], free=True)
    record("b", [scores], free=True)
    assert gs.compare("a", "b").agree == bool(gs.judge(gs.load("b"), equal_to="a")) == agrees
    assert main(["compare", "a", "b", "--report", "both.html"]) == (0 if agrees else 1)
    verdict = "agree within" if agrees else "differ by more than"
    assert mentions(capsys.readouterr().out, f"{verdict} the tolerance of 1.00 points")
    assert ("They agree" in Path("both.html").read_text("utf-8")) == agrees


@pytest.mark.parametrize("free", [False, True])
def test_different_lengths_come_first_and_the_run_that_ends_ahead_is_ahead(free, capsys):
    record("short", [(500, 500), (700, 700)], free=free)
    record("long", [(400, 400), (563, 563), (800, 800), (880, 900)], free=free)
    caveat = "short and long differ in length: 2 and 4 rounds"
    main(["compare", "short", "long", "--json", "--report", "both.html", "--junit", "both.xml"])
    printed = capsys.readouterr()
    found = gs.compare("short", "long")
    assert printed.err.splitlines()[0] == str(found).splitlines()[0] == found[0].caveat == caveat
    values = json.loads(printed.out)
    assert values["caveats"] == [caveat]
    assert values["comparisons"][0]["accuracy_difference"] == pytest.approx(-0.137)
    assert values["comparisons"][0]["final_difference"] == pytest.approx(0.19)
    page = Path("both.html").read_text("utf-8")
    assert page.index(caveat) < page.index("settings that differ")
    # In round 1, one of the two nodes is away: 3,000 + 2 x 3,013 bytes in two rounds, and 6,013 in each later one.
    for text in (page, printed.err):
        assert "+19.00 points with 2.3 times the bytes, after 2 and 4 rounds" in text
        assert "at the last common round, after 2 rounds, -13.70 points with the same bytes" in text
    assert "final accuracy -13.70" not in page + printed.err
    assert caveat in Path("both.xml").read_text("utf-8")
    assert gs.judge(gs.load("long"), equal_to="short").failures[0].startswith(caveat)


def test_runs_that_were_interrupted_after_the_same_round_say_so():
    runs = [record(name, [(500, 500)], planned=3) for name in "ab"]
    assert mentions(compare(runs)[0].caveat, "a was interrupted after 1 of 3", "b was interrupted after 1 of 3")
    assert compare([record(name, [(500, 500)]) for name in "cd"])[0].caveat is None


def test_a_shorter_run_with_the_same_bits_does_not_stand_for_the_longer():
    whole = record("whole", [(500, 500), (700, 700)])
    cut = record("cut", [(500, 500)], planned=2)
    assert "accuracy, mean" in render([whole, whole]) and "accuracy, mean" not in render([whole, cut])
    assert mentions(gs.judge(whole, equal_to=cut).failures, "cut was interrupted", "not as many rounds")


def test_a_score_is_not_compared_with_an_older_one_of_the_longer_run():
    short = record("short", [None, (500, 500), (700, 700)], free=True)
    long = record("long", [None, (505, 505), None, (900, 900)], free=True)
    (found,) = compare([short, long])
    assert found.scored_rounds == 2
    assert found.score_difference == found.free.accuracy == pytest.approx(0.005)
