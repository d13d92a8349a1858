"""Fleets that start from given weights: what reaches the boards, and what is refused."""

from __future__ import annotations

import io
import json
import shutil
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.errors import GossamerError
from gossamer.fleet.broker.watch import watching
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import fleet_words, scaling_of
from gossamer.fleet.image.weights_file import Given
from gossamer.fleet.replay.fetch import Learned, write_fetched
from gossamer.fleet.traces.trace import find_traces, read_trace
from gossamer.fleet.twin.boards import Air, build_board
from gossamer.fleet.weights.starting import image_of
from gossamer.spec.image import parse_image
from tests.fleet.sensors import APP, KEY, write_fleet
from tests.messages import mentions

Said = pytest.CaptureFixture[str]
STORED = Path(__file__).parents[2] / "stored/weights-1.npz"
FLEET = """name = "sign"
[model]
weights = "w.npz"
[fleet]
classes = ["low", "high"]
front = { kind = "raw", channels = 2, rate_hz = 10, window = 1, step = 1 }
scaling = "traces"
"""
# The stored file: one dense layer that says "high" where the first feature is above its mean of 100.
WEIGHTS, SCALING = [-1, 0, 1, 0, 0, 0], [[100, 0], [1, 1]]


@pytest.fixture(autouse=True)
def _files(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    shutil.copy(STORED, "w.npz")
    Path("f.toml").write_text(FLEET)
    write_traces("traces", 1)


def write_traces(folder: str, unit: float) -> None:
    Path(folder).mkdir(exist_ok=True)
    for board in range(2):
        rows = (f"{100 * i},{(60 + i // 10 % 2 * 80) * unit:.0f},{i % 7 * 9 * unit:.0f}\n" for i in range(60))
        Path(folder, f"{board}.csv").write_text("ms,a,b\n" + "".join(rows))


def image(*overrides: str) -> bytes:
    return image_of(load_fleet("f.toml", overrides), {})


def build(*words: str) -> int:
    return main(["fleet", "build", "f.toml", "-o", "out", *words])


def test_the_image_has_the_layers_weights_and_scaling_of_the_file() -> None:
    built = image()
    assert parse_image(built).given.tolist() == WEIGHTS and scaling_of(built).tolist() == SCALING
    assert image("model.layers=[2, 2]") == built
    assert fleet_words(image("train.lr=0.3", "fleet.front.rate_hz=10"))["model"] == fleet_words(built)["model"]


@pytest.mark.long
def test_a_folder_needs_its_source_no_more_and_notices_new_weights(capfd: Said) -> None:
    assert build("--set=train.lr=0.2") == 0 and "0.2, which can destroy given weights" in capfd.readouterr().out
    assert build() == 0 and "warning" not in capfd.readouterr().out
    first = Given.read(Path("w.npz"))
    Path("w.npz").rename("moved.npz")
    folder = FleetFolder.read(Path("out"))
    for _ in range(2):  # the second time resumes the record
        with watching(folder, KEY, Path("watched"), "watch"):
            pass
    assert build("--set=model.weights=moved.npz") == 0 and "the same as before" in capfd.readouterr().out
    assert image("model.weights=out", "model.layers=[2, 2]") == folder.image
    Path("w.npz").write_bytes(replace(first, weights=2 * first.weights).dumps())
    assert build() == 2
    said = capfd.readouterr().err
    assert "changed: model.weights\n" in said and "lose their weights" in said and "keep their samples" in said
    assert build("--rescale") == 2 and "need their own scaling" in capfd.readouterr().err


def test_fetched_boards_give_their_mean() -> None:
    folder, ranges = FleetFolder(Path(), load_fleet("f.toml"), image(), 3), np.zeros((1, 2), np.float32)
    answers = {n: Learned(n, 0, 0, ranges, b"", np.full(6, 10.0**n, np.float32)) for n in range(3)}
    write_fetched(folder, answers, Path("fetched"))
    built = image("model.weights=fetched")
    assert parse_image(built).given.tolist() == [55] * 6, "board 0 has not learned anything"
    assert scaling_of(built).tolist() == SCALING
    Path("fetched/weights.npz").unlink()
    with pytest.raises(GossamerError, match="scaling.*fleet fetch"):
        image("model.weights=fetched")


@pytest.mark.long
def test_a_run_on_a_table_gives_boards_the_same_logits() -> None:
    x = np.random.default_rng(1).normal((100, 27), (40, 18), (60, 2)).round()
    run = gs.run(
        {
            "experiment": {"name": "table", "seed": 1, "nodes": 2, "rounds": 2},
            "data": {"x": x, "y": np.where(x[:, 0] > 100, "high", "low")},
            "model": {"layers": [2, 4, 2]},
            "train": {"batch": 4, "local_steps": 5, "lr": 0.3, "trainable": 1},
            "policy": {"name": "dpsgd"},
            "topology": {"kind": "full"},
        },
        out="run",
        engine="numpy",
    )
    with pytest.raises(GossamerError, match=r'order.*classes = \["high", "low"\]'):
        image("model.weights=run")
    built = image("model.weights=run/weights.npy", 'fleet.classes=["high", "low"]')
    (mean, gain), w = scaling_of(built), parse_image(built).given
    hidden = np.maximum((x - mean) * gain / 32 @ w[:8].reshape(4, 2).T + w[8:12], 0)
    assert hidden @ w[12:20].reshape(2, 4).T + w[20:] == pytest.approx(run.predict(x, "mean", outputs=True), abs=1e-4)


@pytest.mark.parametrize(
    ("option", "says"),
    [
        ("model.layers=[2, 4, 2]", "w.npz was trained with other layers; remove model.layers"),
        ('fleet.classes=["low", "tall"]', 'other classes; write classes = ["low", "high"]'),
        ("fleet.front.rate_hz=20", "was trained with front.rate_hz = 10, not 20"),
        ("fleet.scaling=large", "another scaling, under which the features of large are clipped"),
        ("model.weights=faint.npz", "another scaling, under which the features of traces vanish in rounding"),
        ("model.weights=nan.npz", "nan.npz holds NaN or infinity"),
        ("model.weights=short.npz", "its arrays do not fit its layers"),
        ("model.weights=newer.npz", "it has format 2, but this version reads up to 1"),
        ("model.weights=absent", "model.weights: absent does not exist; name a folder of"),
        ("model.weights=traces", "model.weights: traces holds no weights"),
        ("model.weights=f.toml|model.layers=[2, 2]", "f.toml is not a weights file"),
        ("model.weights=bare.npy|model.layers=[2, 2]", "does not say which classes and scaling"),
        ("model.kind=examples", "model.weights: does not apply to the learner 'examples'"),
        ("model.init=he", "model.init: has no effect when model.weights is set"),
    ],
)
def test_weights_that_do_not_fit_are_refused(option: str, says: str) -> None:
    given = Given.read(Path("w.npz"))
    write_traces("large", 100)
    np.save("bare.npy", given.weights)
    Path("faint.npz").write_bytes(replace(given, scaling=given.scaling / 1000).dumps())
    Path("nan.npz").write_bytes(replace(given, weights=given.weights * np.nan).dumps())
    Path("short.npz").write_bytes(replace(given, weights=given.weights[1:]).dumps())
    arrays = dict(np.load(io.BytesIO(given.dumps())))
    np.savez("newer.npz", **arrays | {"about": json.dumps(json.loads(str(arrays["about"])) | {"format": 2})})
    with pytest.raises(GossamerError) as refused:
        image(*option.split("|"))
    assert says in str(refused.value)


@pytest.mark.long
def test_boards_answer_before_their_first_round() -> None:
    traces = [read_trace(path, 2, ("low", "high")) for path in find_traces(Path("traces"))]
    Path("air").mkdir()
    with Air(build_board(APP), image("fleet.unknown_below=0.6"), KEY, traces, Path("air")) as air:
        events = [event for event in air.run(5900) if event.board == 0]
    guesses = [event.values[0] for event in events if event.kind == "W"]
    assert not [event for event in events if event.kind == "R"] and len(guesses) > 50
    assert guesses[-50:-1:10] in ([1, 0, 1, 0, 1], [0, 1, 0, 1, 0]) and guesses[-5] == 1


@pytest.mark.long
def test_a_fleet_starts_from_what_another_learned(capfd: Said) -> None:
    def tried(file: Path, *words: str) -> int:
        return main(["fleet", "try", str(file), "--app", str(APP), *words])

    taught, untaught = write_fleet(Path("taught"), 120, (0, 1)), write_fleet(Path("untaught"), 60, ())
    assert tried(taught, "-o", "first") == 0
    shares = []
    for words in ([], ["--set=model.weights=../first"]):
        capfd.readouterr()
        assert tried(untaught, "-o", "second", "--json", *words) == 0
        boards = json.loads(capfd.readouterr().out)["boards"]
        shares.append(sum(board["found"] for board in boards) / sum(board["events"] for board in boards))
    assert shares[0] < 0.1 and shares[1] > 0.8
    assert tried(untaught, "-o", "first", *words) == 2 and "would be deleted" in capfd.readouterr().err
    assert main(["fleet", "replay", "second", "--set=model.weights=first", "--seeds=1"]) == 0
    shutil.rmtree("first")
    assert main(["fleet", "replay", "second", "--set=train.lr=0.1", "--seeds=1"]) == 0
    assert "the same bits" in capfd.readouterr().out
    assert main(["fleet", "replay", "second", "--set=model.weights=w.npz"]) == 2
    assert mentions(capfd.readouterr().err, "front.kind = 'raw'", "'motion'")
