"""Forests in C predict the same on the emulated chip."""

from __future__ import annotations

import subprocess
from pathlib import Path

import numpy as np
import pytest
from sklearn import datasets, ensemble

from gossamer.codegen.forests.check import Answers, draw_features, run_forest
from gossamer.codegen.forests.export import compile_source, write_forest
from gossamer.codegen.forests.program import ForestProgram, ForestSettings, Layout
from gossamer.codegen.forests.read import open_source
from gossamer.codegen.forests.splits import Input
from gossamer.codegen.program import Target
from gossamer.native import FIRMWARE, shared_object
from gossamer.toolchain import Toolchain
from gossamer.twin_emu.checks.forest_check import check_on_chip, run_on_chip
from gossamer.twin_emu.checks.inference import run_sources

pytestmark = pytest.mark.long


@pytest.mark.parametrize("layout", [Layout.TABLE, Layout.CODE])
def test_same_as_here(layout: Layout, monkeypatch: pytest.MonkeyPatch) -> None:
    x, y = datasets.load_iris(return_X_y=True)
    model = ensemble.RandomForestClassifier(8, max_depth=4, random_state=0).fit(x, y)
    program = compile_source(open_source(model), ForestSettings(layout=layout))
    x = x[::8].astype(np.float32)
    x[0, :2] = np.nan
    found = check_on_chip(program, x)
    assert found.equal and "instructions" in found.lines[1]
    monkeypatch.setattr(
        "gossamer.twin_emu.checks.forest_check.run_forest", lambda *_: Answers(np.zeros(0), 2 - model.predict(x))
    )
    assert not check_on_chip(program, x).equal


@pytest.mark.slow(after=1)
@pytest.mark.parametrize("depth", [4, 9])
def test_code_with_a_table(depth: int) -> None:
    x, y = datasets.load_digits(return_X_y=True)
    model = ensemble.RandomForestClassifier(6, max_depth=depth, random_state=0).fit(x[20:], y[20:])
    program = compile_source(open_source(model), ForestSettings())
    assert program.mixed and program.has_tally == (depth == 4)
    assert check_on_chip(program, x).equal


X, Y = datasets.load_digits(return_X_y=True)
SPREAD = {Input.UINT8: X * 255 // 16, Input.INT8: X * 255 // 16 - 128, Input.INT16: X * 4095 - 32768, Input.FLOAT32: X}


def for_chip(model: object, input_: Input, layout: Layout = Layout.AUTO) -> ForestProgram:
    return compile_source(open_source(model), ForestSettings("model", input_, None, layout, Target.ESP32S3))


def votes_as_the_library(model: ensemble.RandomForestClassifier, program: ForestProgram, x: np.ndarray) -> None:
    x = np.concatenate([x[:350], draw_features(program, 150)])
    shares, classes = run_on_chip(program, x, "proba").outputs, run_on_chip(program, x).outputs[:, 0]
    theirs, here = model.predict_proba(x), run_forest(program, x)
    assert np.abs(shares - theirs).max() < 3e-7
    assert (theirs.max(axis=1) - theirs[np.arange(len(x)), classes]).max() < 1e-7
    assert np.array_equal(shares, here.numbers) and np.array_equal(classes, here.classes)


@pytest.mark.slow(after=2)
@pytest.mark.parametrize(
    ("classes", "input_", "layout", "options"),
    [
        (2, Input.INT16, Layout.AUTO, {"max_depth": 7}),
        (2, Input.INT8, Layout.AUTO, {"max_depth": 7}),
        (2, Input.UINT8, Layout.AUTO, {}),
        (3, Input.INT8, Layout.AUTO, {"max_depth": 8, "class_weight": "balanced_subsample"}),
        (4, Input.UINT8, Layout.AUTO, {"min_samples_split": 3, "bootstrap": False}),  # shares of a half
        (10, Input.INT16, Layout.TABLE, {"max_depth": 3}),
        (10, Input.INT16, Layout.CODE, {"n_estimators": 60}),  # more than a jump reaches over
        (64, Input.UINT8, Layout.AUTO, {"max_depth": 20, "n_estimators": 4}),
    ],
)
def test_assembly(classes: int, input_: Input, layout: Layout, options: dict) -> None:
    x, y = SPREAD[input_], (Y if classes <= 10 else np.arange(len(Y))) % classes
    model = ensemble.RandomForestClassifier(**{"n_estimators": 12, "random_state": 0} | options).fit(x[200:], y[200:])
    program = for_chip(model, input_, layout)
    assert program.paths
    votes_as_the_library(model, program, x)


@pytest.mark.slow(after=1)
@pytest.mark.parametrize("classes", [2, 10])
def test_assembly_of_one_vote_a_tree(classes: int) -> None:
    model = ensemble.RandomForestClassifier(8, max_depth=5, random_state=0).fit(X, Y % classes)
    program = compile_source(open_source(model), ForestSettings(input=Input.UINT8, target=Target.ESP32S3, votes=True))
    counts = sum(np.eye(classes)[tree.predict(X[:400]).astype(int)] for tree in model)
    assert program.paths and np.array_equal(run_on_chip(program, X[:400]).outputs[:, 0], counts.argmax(axis=1))


@pytest.mark.parametrize("features", [224, 225])
def test_assembly_ends_where_a_byte_does(features: int) -> None:
    x = np.pad(X[:, :62], ((0, 0), (features - 62, 0)))
    model = ensemble.RandomForestClassifier(10, max_depth=9, random_state=0).fit(x[200:], Y[200:])
    program = for_chip(model, Input.INT16)
    assert bool(program.paths) == (features == 224)
    votes_as_the_library(model, program, x)


def test_check_finds_a_wrong_table_of_the_assembly() -> None:
    program = for_chip(ensemble.RandomForestClassifier(9, random_state=0).fit(X, Y), Input.UINT8, Layout.TABLE)
    assert check_on_chip(program, X).equal
    program.paths.table[2] += 100  # a limit of one split
    assert not all(check_on_chip(program, X[start:]).equal for start in range(0, len(X), 500))


@pytest.mark.slow(after=1)
@pytest.mark.parametrize("input_", Input)
def test_index_on_the_vector_unit(input_: Input) -> None:
    x = np.tile(SPREAD[input_], 4)  # sides lie farther apart than a load steps
    model = ensemble.GradientBoostingClassifier(n_estimators=20, max_features=2, random_state=0).fit(x, Y % 3)
    program = for_chip(model, input_, Layout.INDEX)
    x = np.concatenate([x[:30], draw_features(program, 30)])
    margins = run_on_chip(program, x, "margins").outputs
    assert np.abs(margins - model.decision_function(x)).max() < 1e-6
    assert np.array_equal(margins, run_on_chip(for_chip(model, input_, Layout.TABLE), x, "margins").outputs)


def to_assembly(chain: Toolchain, program: ForestProgram, folder: Path, *flags: str) -> str:
    """Compile with register windows, as ESP-IDF does."""
    write_forest(program, folder)
    config = shared_object("xtensa-config", [FIRMWARE / "toolchain" / "core_config_qemu.c"])
    strict = "-mabi=windowed -ffreestanding -Wall -Wextra -Wconversion -Wshadow -Wpedantic -Werror".split()
    command = [chain.tool("gcc"), *strict, *flags, f"-I{FIRMWARE}/toolchain/include", "-S", "model.c", "-o", "-"]
    return subprocess.check_output(command, cwd=folder, env={"XTENSA_GNU_CONFIG": str(config)}, text=True)


# What the assembler lacks of register windows, and a way in from the other convention.
WINDOWS = r"""
.macro entry sp, bytes
    gs_code3 (0x136 | \bytes << 9)
.endm
.macro retw.n
    gs_code3 0x90
.endm
.macro call8 function
    movi a8, \function
    gs_code3 0x8e0
.endm
    .global predict
    .align 4
predict:
    movi a9, model_predict
    j gs_call_windowed
"""


@pytest.mark.slow(after=1)
@pytest.mark.parametrize("layout", [Layout.AUTO, Layout.INDEX])
def test_register_windows(chain: Toolchain, layout: Layout, tmp_path: Path) -> None:
    model = ensemble.RandomForestClassifier(9, max_depth=5, random_state=0).fit(X, Y % 2)
    text = to_assembly(chain, for_chip(model, Input.UINT8, layout), tmp_path, "-O2")
    assert "call0" in text
    (tmp_path / "forest.S").write_text(WINDOWS + "".join(line for line in text.splitlines(True) if line[0] != "#"))
    invoke = "int predict(const void *);\n#define JOB_ARENA_BYTES 1\n"
    invoke += "#define JOB_INVOKE(in, out, arena) ((void)(arena), *(int8_t *)(out) = (int8_t)predict(in))\n"
    run = run_sources(tmp_path, [tmp_path / "forest.S", Path(__file__).with_name("windowed.S")], invoke, X[:60], 1)
    assert np.array_equal(run.outputs[:, 0], model.predict(X[:60]))


@pytest.mark.slow(after=1)
@pytest.mark.parametrize("level", ["-O0", "-Og", "-Os", "-O3"])
def test_other_chips_get_the_c(chain: Toolchain, level: str, tmp_path: Path) -> None:
    program = for_chip(ensemble.RandomForestClassifier(25, max_depth=8, random_state=0).fit(X, Y), Input.UINT8)
    assert len(program.paths.held) == 3  # it needs the most registers
    for chip in "ESP32S3", "ESP32":
        (tmp_path / "sdkconfig.h").write_text(f'#define CONFIG_IDF_TARGET ""\n#define CONFIG_IDF_TARGET_{chip} 1\n')
        assert (".Lwalk" in to_assembly(chain, program, tmp_path, level)) == (chip == "ESP32S3")
