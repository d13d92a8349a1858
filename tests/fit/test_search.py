"""Whole searches: their limits, their files, and that neither workers nor interruptions change them."""

from __future__ import annotations

import json
import re
import shutil
import tomllib
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer import toolchain
from gossamer.cli import main
from gossamer.codegen.export import compile_file
from gossamer.codegen.formats.read import read_model
from gossamer.codegen.inspection import oracle
from gossamer.codegen.program import Settings, Target
from gossamer.experiment.trained_scaling import TrainedScaling, scaling_file
from gossamer.fitting import jobs
from gossamer.fitting.from_fleet import fleet_problem
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.weights_file import Given
from gossamer.fleet.trial.what_if import History
from gossamer.runs.watching import Terminal
from gossamer.twin_emu.cycles import time_model
from tests.fit.conftest import Backwards
from tests.fleet.sensors import APP
from tests.local_ray import local_ray
from tests.messages import mentions

pytestmark = pytest.mark.long

STORED = Path(__file__).parents[1] / "stored"
DIGITS = {"ram": 900, "flash": "3k", "effort": 0.03, "show": False}


def files_of(folder: Path) -> dict[str, bytes]:
    paths = (path for path in folder.rglob("*") if path.is_file() and "cache" not in path.relative_to(folder).parts)
    return {str(path.relative_to(folder)): path.read_bytes() for path in paths}


def defined(folder: Path, name: str) -> int:
    return int(re.search(rf"#define MODEL_{name} (\d+)u", (folder / "model.h").read_text())[1])


def tflite_logits(folder: Path, real: np.ndarray) -> np.ndarray:
    """Run a written model in tflite-micro."""
    graph = read_model(folder / "model.tflite")
    (given,), (output,) = graph.inputs, graph.outputs
    rows = np.clip(np.rint(real / given.scale) + given.zero_point, -128, 127).astype(np.int8)
    answer = oracle.run((folder / "model.tflite").read_bytes(), [[row.reshape(given.shape)] for row in rows])
    return (np.array(answer.outputs, np.float64).reshape(len(rows), -1) - output.zero_point) * output.scale


def without_times(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("gossamer.fitting.run._can_time", lambda *_: False)


@pytest.fixture(scope="module")
def digits(tmp_path_factory: pytest.TempPathFactory) -> gs.FitResult:
    return gs.fit("digits", out=tmp_path_factory.mktemp("fit"), jobs=2, **DIGITS)


def test_the_result_is_not_below_the_plain_cnn_in_tflite_micro(digits: gs.FitResult) -> None:
    validation = digits.found.problem.validation
    scores = {}
    for row in json.loads((digits.folder / "fit.json").read_text())["finalists"]:
        folder = digits.folder / row["folder"]
        assert defined(folder, "FULL_ARENA_BYTES") == row["ram_bytes"] <= 900
        assert defined(folder, "CONSTANT_BYTES") == row["flash_bytes"] <= 3072
        if row["folder"] == "." or "plain CNN" in row["role"]:
            scores[row["role"]] = np.mean(tflite_logits(folder, validation.x / 16).argmax(axis=1) == validation.y)
            assert scores[row["role"]] == row["validation"]
    (plain,) = (score for role, score in scores.items() if "plain CNN" in role)
    assert digits.best["validation"] >= plain > 0.8


def test_the_c_is_what_codegen_makes_of_the_tflite_file(digits: gs.FitResult, tmp_path: Path) -> None:
    gs.export(digits.folder / "model.tflite", out=tmp_path, target="esp32s3", fast_bytes="0")
    assert files_of(tmp_path).items() <= files_of(digits.folder).items()


def test_an_experiment_starts_from_the_weights(digits: gs.FitResult, tmp_path: Path) -> None:
    model = tomllib.loads((digits.folder / "model.toml").read_text())["model"]
    sections = {
        "experiment": {"nodes": 1, "rounds": 1},
        "data": {"set": "digits"},
        "model": model | {"weights": digits.folder / model["weights"]},
        "train": {"batch": 1, "local_steps": 1, "lr": 1e-9},
        "policy": {"name": "local"},
        "topology": {"kind": "full"},
    }
    assert gs.run(sections, out=tmp_path / "run", engine="numpy", show=False).accuracy[-1, 0] > 0.8


def test_candidates_descend_from_recent_ones_and_the_report_shows_the_result(digits: gs.FitResult) -> None:
    rows = [json.loads(line) for line in (digits.folder / "candidates.jsonl").read_text().splitlines()]
    assert [row["number"] for row in rows] == list(range(16))
    assert re.fullmatch(r"dense \d+", rows[0]["model"])
    assert re.fullmatch(r"conv \d+ k3, pool, conv \d+ k3, pool", rows[1]["model"])
    assert all(row["parent"] in range(8) for row in rows[8:])
    page = (digits.folder / "report.html").read_text()
    assert "Accuracy against flash" in page
    assert f"<td>{digits.best['model']}</td>" in page
    assert re.search(r"with 287 validation samples, differences below \d\.\d points may be chance", str(digits))


def test_an_interrupted_search_gives_the_same_files(digits: gs.FitResult, tmp_path: Path, here: Backwards) -> None:
    here.interrupt_after = 11
    with pytest.raises(KeyboardInterrupt):
        gs.fit("digits", out=tmp_path, **DIGITS)
    assert not json.loads((tmp_path / "fit.json").read_text())["finished"]
    next((tmp_path / "cache").iterdir()).write_bytes(b"damaged")
    here.interrupt_after = None
    gs.fit("digits", out=tmp_path, **DIGITS)
    assert here.trainings <= 16 + digits.finalists.rows + 1
    assert files_of(tmp_path) == files_of(digits.folder)


@pytest.mark.slow
def test_ray_gives_the_same_files(digits: gs.FitResult, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    local_ray(monkeypatch, tmp_path / "home")
    gs.fit("digits", out=tmp_path / "out", engine="ray", **DIGITS)
    assert files_of(tmp_path / "out") == files_of(digits.folder)


def test_a_limit_on_time_holds_on_the_cycle_model(tmp_path: Path, here: Backwards) -> None:
    try:
        toolchain.find()
    except gs.GossamerError as error:
        pytest.skip(str(error))
    random = np.random.default_rng(1)
    x = random.integers(256, size=(300, 400), dtype=np.uint8)
    found = gs.fit((x, x[:, 0] > 127), out=tmp_path, ms=0.006, effort=0.02, show=False)
    program = compile_file(tmp_path / "model.tflite", Settings(target=Target.ESP32S3))
    assert time_model(program).counts.cycles == found.best["cycles"] <= 1440
    assert found.candidates["cycles"].max() <= 1440


def test_a_finalist_that_outgrows_a_limit_gives_way(
    tmp_path: Path, here: Backwards, monkeypatch: pytest.MonkeyPatch
) -> None:
    def predict_size(*arguments: object) -> tuple[np.ndarray]:
        return (honest(*arguments)[0] // 2,)

    honest = jobs.predict_size
    monkeypatch.setattr(jobs, "predict_size", predict_size)
    without_times(monkeypatch)
    found = gs.fit("breast_cancer", out=tmp_path, flash=900, effort=0.01, show=False)
    assert found.candidates["model"][0] == "dense 24"
    assert defined(tmp_path, "CONSTANT_BYTES") <= 900
    assert found.finalists["flash_bytes"].max() <= 900
    assert any("plain perceptron" in role for role in found.finalists["role"])


def test_variants_and_shards_answer_as_reported(
    tmp_path: Path, here: Backwards, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture
) -> None:
    without_times(monkeypatch)
    words = [
        "fit",
        "mnist_1d",
        "-o",
        str(tmp_path),
        "--set",
        "model.input=[1,1,40]",
        "--flash",
        "2400",
        "--effort",
        ".05",
    ]
    test = gs.fit("mnist_1d", out=tmp_path, set={"model.input": [1, 1, 40]}, flash=2400, effort=0.05).found.problem.test
    assert mentions(capsys.readouterr().err, "only perceptrons", "no shape")
    for boards, more in (3, []), (2, ["--together"]):
        assert main([*words, "--json", "--boards", str(boards), *more]) == 0
        told = json.loads(capsys.readouterr().out)
        folders = sorted((tmp_path / "boards").iterdir())
        assert (len(folders), told["together"]) == (boards, bool(more))
        assert len({(folder / "weights.npy").read_bytes() for folder in folders}) == boards
        assert len({read_model(folder / "model.tflite").outputs[0].scale for folder in folders}) == 1
        assert all(defined(folder, "CONSTANT_BYTES") <= 2400 for folder in folders)
        answers = np.array([tflite_logits(folder, test.x) for folder in folders])
        if not more:
            shares = np.exp(answers) / np.exp(answers).sum(axis=2, keepdims=True)
            ranks = np.argsort(np.argsort(-answers, kind="stable"))  # int8 logits are often equal
            answers = np.where(ranks < 2, np.rint(255 * shares), 0)
        alone, *_, together = told["by_boards"]["test"]
        total = answers.sum(axis=0)
        is_best = total >= total.max(axis=1, keepdims=True) - 1e-3
        is_right = is_best[np.arange(len(test)), test.y]  # rounding decides ties
        assert np.mean(is_right & (is_best.sum(axis=1) == 1)) <= together <= np.mean(is_right)
        assert alone == pytest.approx(np.mean(answers.argmax(axis=2) == test.y), abs=0.003)
        assert together > alone


def test_a_stored_folder_is_recognized_and_replaced(
    tmp_path: Path, here: Backwards, monkeypatch: pytest.MonkeyPatch
) -> None:
    without_times(monkeypatch)
    shutil.copy(STORED / "fit-1.json", tmp_path / "fit.json")
    gs.fit("breast_cancer", out=tmp_path, flash=200, effort=0.001, show=False)
    stored, new = (json.loads(path.read_text()) for path in (STORED / "fit-1.json", tmp_path / "fit.json"))
    assert stored.keys() <= new.keys()
    assert stored["finalists"][0].keys() <= new["finalists"][0].keys()
    assert "model_scale_input" in (tmp_path / "model_scaling.h").read_text()
    assert TrainedScaling.read(scaling_file(tmp_path / "weights.npy")).inputs.shift.any()


def write_fleet(folder: Path, labels: int) -> Path:
    """Write four boards that shake slowly or quickly, in spells of 12 s; the first spells end with a label."""
    (folder / "traces").mkdir()
    for board in range(4):
        random, rows = np.random.default_rng(board), np.arange(9600)
        readings = 900 * np.sin(rows * np.where(rows // 600 % 2, 1.5, 0.4)) + random.normal(0, 200, len(rows))
        said = {600 * spell + 590: ("slow", "quick")[spell % 2] for spell in range(labels)}
        lines = [f"{20 * row},{readings[row]:.0f},{said.get(row, '')}\n" for row in rows]
        (folder / f"traces/{board}.csv").write_text("".join(["ms,x,label\n", *lines]))
    front = '{ kind = "motion", channels = 1, rate_hz = 50, window = 64, step = 32, mean_of = 2 }'
    text = f'classes = ["slow", "quick"]\nfront = {front}\nscaling = "traces"\nlabels = "state"\n'
    (folder / "fleet.toml").write_text(f'name = "shake"\n[model]\nweights = "found"\n[fleet]\n{text}')
    return folder / "fleet.toml"


def test_a_fleet_starts_from_the_result_and_its_journals_are_tuned(
    tmp_path: Path, here: Backwards, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture
) -> None:
    without_times(monkeypatch)
    path = write_fleet(tmp_path, labels=6)
    assert main(["fit", str(path), "-o", str(tmp_path / "found"), "--ram=16k", "--effort=0.02", "--boards=2"]) == 0
    said = capsys.readouterr().out
    assert 'weights = "found"' in said
    assert mentions(said, "windows were not kept")
    assert re.search(r"label these moments next: \d\.csv at \d+\.\d s", said)
    best = json.loads((tmp_path / "found/fit.json").read_text())["finalists"][0]
    assert best["validation"] == 1
    assert Given.read(tmp_path / "found/boards/1/weights.npz").classes == ("slow", "quick")
    assert load_fleet(path).rules.network.parameters == best["parameters"]

    assert main(["fleet", "try", str(path), "--app", str(APP), "-o", str(tmp_path / "tried")]) == 0
    assert f"a board needs {best['ram_bytes']:,} bytes of RAM" in "".join(capsys.readouterr())
    assert best["ram_bytes"] <= 16384
    history, problem = History(FleetFolder.read(tmp_path / "tried")), fleet_problem(path, (), 1, Terminal())
    ours = {
        (bytes(x), y) for part in (problem.train, problem.validation) for x, y in zip(part.real(), part.y, strict=True)
    }
    assert {(bytes(x), y) for x, y in zip(history.features, history.labels, strict=True)} <= ours

    assert main(["fit", str(tmp_path / "tried"), "--ram", "1k"]) == 2
    assert mentions(capsys.readouterr().err, "--ram", "no effect")
    assert main(["fit", str(tmp_path / "tried")]) == 0
    assert "keep your settings" in capsys.readouterr().out
