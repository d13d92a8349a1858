"""`gossamer.export` writes what the commands write, and no export replaces a file that Gossamer did not generate."""

from __future__ import annotations

import codecs
import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from sklearn.tree import DecisionTreeClassifier

import gossamer as gs
from gossamer.cli import main
from gossamer.codegen import arduino
from gossamer.codegen.inspection import host
from tests.archives import unpack
from tests.compatibility.releases import RELEASED, archive_of

ROOT = Path(__file__).parents[2]
(MODEL,) = (ROOT / "models" / "zoo" / "digits_mlp").glob("*.tflite")
SAMPLES = ROOT / "tests" / "forests" / "samples"
TREES = SAMPLES / "xgboost_binary.json"
EXPERIMENT = ROOT / "examples" / "digits_gist.toml"
SMALL = {"experiment.nodes": 5, "experiment.rounds": 2}


@pytest.fixture(scope="module")
def run(tmp_path_factory: pytest.TempPathFactory) -> gs.Run:
    return gs.run(EXPERIMENT, set=SMALL, engine="numpy", out=tmp_path_factory.mktemp("export") / "run", show=False)


@pytest.fixture(autouse=True)
def in_an_empty_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def contents(folder: str = ".") -> dict[Path, bytes]:
    return {path.relative_to(folder): path.read_bytes() for path in Path(folder).rglob("*") if path.is_file()}


@pytest.mark.parametrize(
    ("source", "options", "words"),
    [
        (MODEL, {"name": "net", "target": "esp32s3", "with_core": True}, "--name net --target esp32s3 --with-core"),
        (MODEL, {"ram_limit": 4096, "plan": "generated/p.html"}, "--ram-limit 4k --plan generated/p.html"),
        (str(TREES), {"layout": "table", "flash_limit": "1M"}, "--layout table --flash-limit 1M"),
        pytest.param(EXPERIMENT, {"set": {"train.lr": 0.25}}, "--set train.lr=0.25", marks=pytest.mark.long),
    ],
)
def test_it_writes_and_reports_what_the_command_does(
    source: Any, options: dict[str, Any], words: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["codegen", str(source), *words.split()]) == 0
    Path("generated").rename("command")
    said = capsys.readouterr().out
    done = gs.export(source, **options)
    assert capsys.readouterr().out == "" and f"{done}\n" == said
    assert contents("generated") == contents("command")
    assert sorted(done.files) == sorted(Path("generated").iterdir())


def test_the_result_has_the_sizes() -> None:
    done = gs.export(MODEL.read_bytes())
    assert f"MODEL_ARENA_BYTES {done.arena_bytes}" in Path("generated/model.h").read_text()
    assert f" {done.flash_bytes:,} bytes of flash" in done.report


@pytest.mark.long
def test_a_run_is_quantized(run: gs.Run) -> None:
    assert main(["codegen", str(run.folder), "--node", "3", "-o", "command"]) == 0
    gs.export(run, node=3, out="object")
    gs.export(run.folder, out="first")
    assert contents("object") == contents("command") != contents("first")


@pytest.mark.parametrize(
    ("source", "words", "named"),
    [
        (MODEL, "--node 0", "--node"),
        (MODEL, "--input float32", "--input"),
        (MODEL, "--cores 3", "--cores"),
        (MODEL, "data.npz", "data.npz"),
        (TREES, "--ram-limit 4k", "--ram-limit"),
        (TREES, "--cut list", "--cut"),
        (EXPERIMENT, "--check", "--check"),
        (None, "--votes", "--votes"),
        (None, "--node best", "--node"),
        (None, "--set train.lr=1", "--set"),
    ],
)
def test_the_command_names_the_option_that_it_refuses(
    source: Path | None, words: str, named: str, run: gs.Run, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["codegen", str(source or run.folder), *words.split()]) == 2
    assert capsys.readouterr().err.startswith(f"error: {named}: ") and not contents()


@pytest.mark.long
def test_json_reports_any_export(run: gs.Run, capsys: pytest.CaptureFixture[str]) -> None:
    for source, out in (run.folder, "run"), (TREES, "trees"):
        assert main(["codegen", str(source), "--json", "-o", out]) == 0
        found = json.loads(capsys.readouterr().out)
        assert sorted(found["files"]) == sorted(map(str, Path(out).iterdir())) and found["equal"] is None


def test_an_estimator_is_checked_on_an_array() -> None:
    x = np.arange(7.0).reshape(-1, 1)
    done = gs.export(DecisionTreeClassifier().fit(x, x[:, 0] > 2), check=True, data=x)
    assert "1 with 1 splits" in done.report and "7 samples" in done.report and done.arena_bytes == 0


def test_a_difference_is_raised(monkeypatch: pytest.MonkeyPatch) -> None:
    pytest.importorskip("tflite_micro")
    invoke = host.HostModel.invoke
    monkeypatch.setattr(host.HostModel, "invoke", lambda *given: [output ^ 1 for output in invoke(*given)])
    with pytest.raises(gs.GossamerError, match="(?s)difference.*differs first"):
        gs.export(MODEL, check=True, samples=1)


@pytest.mark.parametrize(
    ("source", "options", "message"),
    [
        (MODEL, {"votes": True}, "votes: does not apply to a neural network"),
        (MODEL, {"node": 0}, "node: does not apply to a neural network"),
        (TREES, {"weights": 4}, "weights: does not apply to trees"),
        (EXPERIMENT, {"check": True}, "check: does not apply to an experiment; its options are set"),
        (MODEL, {"target": "avr"}, "target: 'avr' is not allowed; choose one of portable, esp32s3"),
        (MODEL, {"weights": 3}, "weights: 3 is not allowed"),
        (MODEL, {"check": True, "samples": 0}, "samples: 0 is not allowed"),
        (MODEL, {"ram_limit": -1}, "--ram-limit: '-1' is not a number of bytes"),
        (MODEL, {"weights": 4, "data": np.zeros((2, 64))}, "data.npz: has no x or no y"),
        (MODEL, {"quantize": iter([np.zeros(64)])}, "quantize: this list_iterator is not one array of samples"),
        (MODEL, {"quantize": [np.zeros((2, 64)), np.zeros((1, 64))]}, "quantize: this list is not one array"),
        (b"nonsense", {}, "model.tflite: this is not a .tflite file"),
        (7, {}, "source: an object of type int cannot be exported"),
    ],
)
def test_what_is_wrong_is_refused_before_writing(source: Any, options: dict[str, Any], message: str) -> None:
    with pytest.raises(gs.GossamerError) as raised:
        gs.export(source, **options)
    assert str(raised.value).startswith(message) and not contents()


def test_an_unknown_option_is_a_type_error() -> None:
    with pytest.raises(TypeError, match="'ram'"):
        gs.export(MODEL, ram=None)


@pytest.mark.parametrize("file", ["xgboost_binary.json", "lightgbm_binary.txt"])
@pytest.mark.parametrize(
    ("mark", "encoding"),
    [(codecs.BOM_UTF8, "utf-8"), (codecs.BOM_UTF16_LE, "utf-16-le"), (codecs.BOM_UTF16_BE, "utf-16-be")],
)
def test_trees_are_read_after_a_byte_order_mark(file: str, mark: bytes, encoding: str) -> None:
    Path("trees").write_bytes((SAMPLES / file).read_bytes())
    gs.export("trees", out="plain")
    Path("trees").write_bytes(mark + (SAMPLES / file).read_text().encode(encoding))
    gs.export("trees", out="marked")
    assert contents("marked") == contents("plain")


@pytest.mark.long(after=2)
@pytest.mark.parametrize(
    ("words", "file"),
    [
        (["codegen", MODEL], "model.h"),
        (["codegen", MODEL, "--target", "esp32s3"], "model_vector.S"),
        (["codegen", MODEL, "--with-core"], "gs_q8_dense.c"),
        (["codegen", MODEL, "--plan", "index.html"], "index.html"),
        (["codegen", TREES], "model.c"),
        (["codegen", TREES, "--plan", "index.html"], "index.html"),
        (["codegen"], "model.h"),
        (["codegen"], "model.tflite"),
        pytest.param(["codegen", EXPERIMENT], "experiment.toml", marks=pytest.mark.long),
        pytest.param(["codegen", EXPERIMENT], "experiment.cflags", marks=pytest.mark.long),
    ],
)
def test_a_users_file_stays(words: list[Any], file: str, run: gs.Run, capsys: pytest.CaptureFixture[str]) -> None:
    Path(file).write_bytes(MODEL.read_bytes() if file.endswith(".tflite") else b"/* Mine. */\nint answer(void);\n")
    before = contents()
    assert main([*map(str, words), *([str(run.folder)] if len(words) == 1 else []), "-o", "."]) == 2
    assert f"error: {file}: gossamer did not generate it" in capsys.readouterr().err
    assert contents() == before


@pytest.mark.long
def test_what_was_generated_is_replaced(run: gs.Run) -> None:
    gs.export(MODEL, with_core=True, plan="generated/plan.html")
    for path in Path("generated").iterdir():  # as git checks them out on Windows
        path.write_bytes(path.read_bytes().replace(b"\n", b"\r\n"))
    gs.export(MODEL, with_core=True)
    gs.export(TREES, plan="generated/plan.html")
    gs.export(run, node=1)
    gs.export(run, node=2)
    gs.export(EXPERIMENT)
    gs.export(ROOT / "examples" / "digits_cnn.toml")
    with open("generated/experiment.toml", "a") as edited:
        edited.write("# A note of the user's.\n")
    with pytest.raises(gs.GossamerError, match="experiment.toml.*did not generate"):
        gs.export(EXPERIMENT)


@pytest.mark.long
def test_what_the_first_release_generated_is_replaced(run: gs.Run) -> None:
    with archive_of(RELEASED[0], ".", ":!tests", ":!studies") as archive:
        unpack(archive, "release")
    commands = [
        ["codegen", str(MODEL), "--with-core", "--plan", "plan.html"],
        ["codegen", "release/examples/digits_gist.toml", "--set", "train.lr=0.25"],
    ]
    script = f"from gossamer.cli import main\nfor words in {commands}: assert main(words) == 0"
    subprocess.run([sys.executable, "-c", script], env=os.environ | {"PYTHONPATH": "release"}, check=True)
    before = contents("generated")
    gs.export(MODEL, with_core=True, plan="plan.html")
    gs.export(EXPERIMENT)
    replaced = {path.name for path, data in contents("generated").items() if before.get(path, data) != data}
    assert {"model.c", "experiment.toml"} <= replaced and any(name.startswith("gs_") for name in replaced)


def test_the_arduino_library_replaces_only_itself(capsys: pytest.CaptureFixture[str]) -> None:
    Path("other").mkdir()
    Path("other/library.properties").write_text("name=Servo\n")
    assert arduino.main(["other"]) == 2 and "did not generate it" in capsys.readouterr().err
    assert contents("other") == {Path("library.properties"): b"name=Servo\n"}
    assert arduino.main(["ours"]) == 0
    fresh = contents("ours")
    Path("ours/library.properties").write_text("name=Gossamer\nversion=0.1.0\n")
    Path("ours/src/gossamer_node.h").write_text("/* Of an earlier release. */\n")
    assert arduino.main(["ours"]) == 0 and contents("ours") == fresh
    Path("ours/src/rules.c").write_text("/* Mine. */\n")
    with pytest.raises(gs.GossamerError, match="rules.c: gossamer did not generate it"):
        arduino.write_library(Path("ours"), "int rules;\n")
