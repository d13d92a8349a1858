"""What `gossamer fit` makes of data and traces, and what it refuses."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest

from gossamer import toolchain
from gossamer.cli import main
from gossamer.errors import GossamerError
from gossamer.experiment import load_experiment
from gossamer.fitting.from_data import data_problem
from gossamer.fitting.from_fleet import fleet_problem
from gossamer.fitting.problem import Problem
from gossamer.preparing import prepare
from gossamer.runs.watching import Terminal
from tests.fit.conftest import Backwards
from tests.messages import mentions

EXAMPLES = Path(__file__).parents[2] / "examples"
FLEET = """name = "ramp"
[fleet]
classes = ["a", "b"]
front = { kind = "raw", channels = 1, rate_hz = 10, window = 8, step = 2 }
scaling = "traces"
"""


def write_trace(path: Path, readings: np.ndarray, column: str, labels: dict[int, str]) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    rows = [f"{100 * row},{value},{labels.get(row, '')}\n" for row, value in enumerate(readings)]
    path.write_text("".join([f"ms,x,{column}\n", *rows]))


def read_fleet(folder: Path, more: str) -> Problem:
    (folder / "fleet.toml").write_text(FLEET + more)
    return fleet_problem(folder / "fleet.toml", (), 1, Terminal())


def readings_of(problem: Problem, x: np.ndarray) -> np.ndarray:
    """Undo the scaling of the front end `raw`."""
    mean, gain = problem.given.scaling
    return np.rint((x - 128.0) / gain + mean).astype(int)


def test_groups_stay_on_one_side(tmp_path: Path) -> None:
    who = np.arange(300) % 10
    np.savez(
        tmp_path / "d.npz",
        x=np.tile(who[:, None, None], (1, 6, 3)).astype(np.uint8),
        y=who * 0 + np.arange(300) // 150,
        who=who,
    )
    problem = data_problem(tmp_path / "d.npz", ["data.group=who"], 1, Terminal())
    people = [set(part.x[:, 0]) for part in (problem.train, problem.validation, problem.test)]
    assert sorted(person for some in people for person in some) == list(range(10))
    assert all(people)
    assert problem.linear.input == (6, 1, 3)


def test_overlapping_windows_are_noticed_and_share_no_reading(tmp_path: Path) -> None:
    series = np.random.default_rng(1).permutation(1700)
    windows = series[4 * np.arange(400)[:, None] + np.arange(16)]
    np.savez(tmp_path / "d.npz", x=windows.astype(np.float32), y=np.arange(400) // 7 % 2)
    problem = data_problem(tmp_path / "d.npz", [], 1, Terminal())
    assert problem.split == "by time" and "overlaps" in problem.test_rows
    train, *others = (
        set(readings_of(problem, part.x * 32 + 128).ravel())
        for part in (problem.train, problem.validation, problem.test)
    )
    assert all(other and not train & other for other in others)
    assert problem.independent == len(problem.validation) // 4


def test_unscaled_features_are_pointed_out(tmp_path: Path, capsys: pytest.CaptureFixture) -> None:
    np.savez(tmp_path / "d.npz", x=np.linspace(4000, 4001, 40).reshape(20, 2), y=np.arange(20) % 2)
    for scaling in "auto", "none":
        data_problem(tmp_path / "d.npz", [f"data.scaling={scaling}"], 1, Terminal())
        assert ("features reach 4e+03" in capsys.readouterr().err) == (scaling == "none")


@pytest.mark.parametrize("seed", ["", "seed = 3\n"], ids=["default seed", "stated seed"])
def test_an_experiment_keeps_its_test_samples(seed: str, tmp_path: Path) -> None:
    text = (EXAMPLES / "digits_cnn.toml").read_text()
    assert "seed" not in text
    path = tmp_path / "digits.toml"
    path.write_text(text.replace("[experiment]\n", f"[experiment]\n{seed}"))
    problem, job = data_problem(path, [], 7, Terminal()), prepare(load_experiment(path))
    assert job.experiment.experiment.seed == (3 if seed else 1)
    assert sorted(map(bytes, problem.test.x)) == sorted(map(bytes, job.test_x))
    assert len(problem.train) + len(problem.validation) + len(problem.test) == 1797
    assert problem.split == "at random"


def test_one_trace_is_split_in_stretches_that_share_no_reading(tmp_path: Path) -> None:
    write_trace(
        tmp_path / "traces/0.csv", np.arange(1200) // 12, "truth", {row: "ab"[row // 48 % 2] for row in range(1200)}
    )
    problem = read_fleet(tmp_path, 'labels = "state"')
    assert problem.split == "by stretch of time"
    for part in problem.train, problem.validation:
        assert np.array_equal(part.y, readings_of(problem, part.x)[:, 4] // 4 % 2)
    train, validation = (readings_of(problem, part.x)[:, 4] for part in (problem.train, problem.validation))
    assert len(set(train) & set(validation)) <= 6  # a level lasts 12 readings, and may cross the border of a stretch
    assert problem.independent < len(problem.validation) / 3


def test_a_label_names_the_liveliest_window_and_quiet_ones_are_background(tmp_path: Path) -> None:
    for board in range(4):
        readings = np.full(600, board)
        readings[[100, 300]], readings[500] = 9, 10  # nobody labels the last one
        write_trace(tmp_path / f"traces/{board}.csv", readings, "label", {115: "b", 315: "b"})
    problem = read_fleet(tmp_path, 'background = "a"')
    assert problem.split == "by trace"
    train, validation = (readings_of(problem, part.x) for part in (problem.train, problem.validation))
    assert len(set(validation.min(axis=1))) == 1
    assert not set(validation.min(axis=1)) & set(train.min(axis=1))
    assert np.array_equal(problem.train.y, np.ptp(train, axis=1) > 0)
    assert problem.train.y.sum() == 6


def test_recordings_by_class_keep_the_owners_test_set(tmp_path: Path) -> None:
    for number in range(10):
        part, name = "testing" if number < 2 else "training", "ab"[number % 2]
        path = tmp_path / "traces" / part / name / f"{number}.csv"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("ms,x\n" + "".join(f"{100 * row},{number}\n" for row in range(20)))
    problem = read_fleet(tmp_path, 'labels = "state"')
    parts = problem.test, problem.validation, problem.train
    test, validation, train = (set(readings_of(problem, part.x).ravel()) for part in parts)
    assert (test, len(validation), len(train), validation | train) == ({0, 1}, 2, 6, set(range(2, 10)))
    assert all(np.array_equal(part.y, readings_of(problem, part.x)[:, 0] % 2) for part in parts)


@pytest.mark.long(after=2)
@pytest.mark.parametrize(
    ("words", "said"),
    [
        ("absent.csv", "absent.csv: does not exist; name a data file"),
        ("absent.toml", "absent.toml: cannot be read"),
        ("t.csv --ram lots", "--ram: 'lots' is not a number of bytes"),
        ("t.csv --flash 0", "--flash: is 0; give a positive number"),
        ("t.csv --ms nan", "--ms: is nan"),
        ("t.csv --effort 0", "--effort: is 0.0; allowed"),
        ("t.csv --boards 17", "--boards: is 17; allowed 1 .. 16"),
        ("t.csv --together", "--together: needs several boards"),
        ("t.csv --ray-address auto", "add --engine ray"),
        ("t.csv --engine ray --jobs 2", "--jobs: "),
        ("t.csv --set train.lr=1", "train.lr: has no effect on the search"),
        ("t.csv --set data.label=kind", "kind"),
        ("t.csv --set model.input=[2,2,1]", "2 x 2 x 1 is 4, but a sample has 2 features"),
        ("t.csv --set model.input=4", "give [height, width, channels]"),
        ("t.csv -o traces", "traces: exists, and `gossamer fit` did not make it"),
        ("t.csv -o newer", "it has format 2"),
        ("t.csv --flash 40", "no model fits; the smallest (linear) needs "),
        ("t.csv --ram 1 --flash 1", "bytes of flash; raise --ram and --flash"),
        ("one.npz --set data.group=who", "has too few groups to set some aside for validation"),
        ("same.csv", "the same label"),
        ("regression.toml", "fit searches only for classifiers"),
        ("traces", "traces: is a folder without a fleet's journals"),
        ("fleet.toml", "has no labelled window of b; add a column label or truth"),
        ("fleet.toml --set model.kind=examples", "has no network to search for"),
    ],
)
def test_bad_input_is_refused_in_one_line(
    words: str,
    said: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture,
    here: Backwards,
) -> None:
    monkeypatch.chdir(tmp_path)
    for name, labels in ("t", [0, 1] * 10), ("same", [0] * 9):
        Path(f"{name}.csv").write_text(
            "a,b,label\n" + "".join(f"{n * n}.5,{n % 3},{y}\n" for n, y in enumerate(labels))
        )
    np.savez("one.npz", x=np.eye(8), y=[0, 1] * 4, who=[0] * 8)
    Path("regression.toml").write_text('[data]\nfile = "t.csv"\n[train]\ntask = "regression"\n')
    Path("fleet.toml").write_text(FLEET)
    write_trace(Path("traces/0.csv"), np.arange(50), "label", {30: "a"})
    Path("newer").mkdir()
    Path("newer/fit.json").write_text('{"format": 2, "finished": true}')
    assert main(["fit", *words.split()]) == 2
    (error,) = [line for line in capsys.readouterr().err.splitlines() if line.startswith("error: ")]
    assert said in error
    assert [path.name for path in Path("traces").iterdir()] == ["0.csv"]


def test_a_limit_on_time_needs_the_xtensa_compiler(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture
) -> None:
    def missing() -> None:
        raise GossamerError("no Xtensa compiler is installed", None, "install one")

    monkeypatch.setattr(toolchain, "find", missing)
    assert main(["fit", "digits", "--ms", "1"]) == 2
    assert mentions(capsys.readouterr().err, "--ms", "no Xtensa compiler")
