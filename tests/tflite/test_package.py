"""`gossamer codegen --package` writes a component or a library whose example runs, and keeps the user's files."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.codegen.formats.write import write
from gossamer.codegen.ir import DType, Operator, Tensor
from gossamer.errors import GossamerError
from gossamer.models import zoo
from tests.archives import unpack
from tests.outside import outside
from tests.tflite.chains import Chain
from tests.tflite.single import int8, of_operators

NUMBERS = "zero one two three four five six seven eight nine".split()
ARDUINO = """
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <iostream>
static struct {
    void begin(long) {}
    template <typename T> void print(T value, int = 0) { std::cout << value; }
    template <typename T> void println(T value, int = 0) { std::cout << value << '\\n'; }
} Serial;
static unsigned long micros() { static unsigned long now; return now += 1500; }
static void delay(long) {}
#include "RunSample.ino"
int main() { setup(); loop(); }
"""

pytestmark = pytest.mark.skipif(not shutil.which("make"), reason="make is not installed")


def relu(size=4):
    y = int8("y", (1, size), 0.5)
    return write(of_operators([Operator("RELU", [int8("x", (1, size), 0.5)], [y])], [y]))


def run_example(folder):
    strict = "CC=cc -std=c11 -Wall -Wextra -Wpedantic -Werror"
    return subprocess.run(["make", "-sC", folder / "example", strict], capture_output=True, text=True)


def contents(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


@pytest.mark.long
def test_the_example_prints_its_outputs_and_notices_wrong_ones(tmp_path):
    out = tmp_path / "relu"
    gs.export(relu(), out=out, package="esp-idf", data=np.array([[-3, 0.3, 7, 1000]], np.float32))
    done = run_example(out)
    assert done.stdout.startswith("out[0] = 0\nout[1] = 0.5\nout[2] = 7\nout[3] = 63.5\ntime: "), done.stderr
    assert done.stdout.endswith("check: passed\n") and done.returncode == 0
    sample = out / "example/main/stored_sample.h"
    sample.write_text(sample.read_text().replace("7.0f", "8.0f"))
    done = run_example(out)
    assert "check: FAILED" in done.stdout and done.returncode != 0


@pytest.mark.long
def test_the_example_says_how_many_outputs_it_leaves_out(tmp_path):
    gs.export(relu(30), out=tmp_path, package="esp-idf")
    assert "\nand 22 more\n" in run_example(tmp_path).stdout


@pytest.mark.long
def test_labels_name_the_results_of_a_regression(tmp_path):
    given, result = Tensor("x", (1, 2), DType.FLOAT32), Tensor("y", (1, 2), DType.FLOAT32)
    model = write(of_operators([Operator("RELU", [given], [result])], [result]))
    x = np.random.default_rng(0).uniform(1, 2, (100, 2))
    labels, out = tmp_path / "names.csv", tmp_path / "out"
    labels.write_text('volts,"amps, rms"\n')
    gs.export(model, out=out, package="esp-idf", labels=labels, quantize={"x": x, "y": x + 0.1})
    assert re.match(r"volts = 1\.6\d*\namps, rms = 1\.2\d*\ntime", run_example(out).stdout)


@pytest.mark.long
@pytest.mark.parametrize(
    ("y", "start"),
    [([[2.1, 7.2]], "volts = 2\namps = 7\n"), ([1], "class: amps"), ([[0.1, 0.9]], "class: amps")],
)
def test_the_true_answers_tell_a_regression_from_a_classifier(tmp_path, y, start):
    gs.export(relu(2), out=tmp_path, package="esp-idf", labels=["volts", "amps"], data={"x": [[2.0, 7.0]], "y": y})
    assert run_example(tmp_path).stdout.startswith(start)


@pytest.mark.long
def test_the_sketch_names_the_class_of_a_real_digit(tmp_path):
    if not shutil.which("g++"):
        pytest.skip("g++ is not installed")
    model, out = zoo.get("digits_mlp").tflite, tmp_path / "digits"
    data = model.with_name("digits_mlp_inputs.npz")
    gs.export(model, out=out, name="digits", package="arduino", labels=NUMBERS, data=data)
    (tmp_path / "sketch.cpp").write_text(ARDUINO)
    sources = [*out.glob("src/**/*.c"), *out.glob("src/**/*.S")]  # The IDE compiles all of them, with one -I.
    subprocess.run(["cc", "-Os", f"-I{out}/src", "-c", *sources], cwd=tmp_path, check=True)
    flags = ["-std=gnu++11", "-Wall", "-Werror", f"-I{out}/src", f"-I{out}/examples/RunSample", "-Wl,-z,noexecstack"]
    subprocess.run(["g++", *flags, "sketch.cpp", *tmp_path.glob("*.o"), "-o", "sketch"], cwd=tmp_path, check=True)
    printed = subprocess.check_output([tmp_path / "sketch"], text=True)
    assert printed.startswith(f"class: {NUMBERS[np.load(data)['y'][0]]} (score ")
    assert printed.endswith("time: 1.5 ms\ncheck: passed\n")


def test_the_library_has_what_the_specification_requires(tmp_path):
    gs.export(relu(), out=tmp_path / "lib", name="relu", package="arduino")
    assert "USB CDC On Boot" in (tmp_path / "lib/README.md").read_text()
    properties = dict(line.split("=", 1) for line in (tmp_path / "lib/library.properties").read_text().splitlines())
    assert properties.keys() >= {"name", "version", "author", "maintainer", "sentence", "paragraph", "url"}
    assert {path.name for path in (tmp_path / "lib/src").glob("*.*")} == set(properties["includes"].split(","))
    assert json.loads((tmp_path / "lib/library.json").read_text())["name"] == properties["name"] == "relu"


@pytest.mark.long
@pytest.mark.parametrize(
    ("model", "options", "expected"),
    [
        ("models/voice_activity.tflite", {}, r"out\[0\] = "),  # It has state.
        ("models/person_detect.tflite", {"ram_limit": "20k", "psram": True}, r"class: [01] "),
        ("exporter/public/fomo_mask.tflite", {"camera": "0..1", "boxes": "fomo"}, r"boxes: \d"),
    ],
)
def test_public_models(model, options, expected, tmp_path):
    gs.export(outside(model), out=tmp_path / "net", package="esp-idf", **options)
    done = run_example(tmp_path / "net")
    assert re.search(f"input: random numbers\n{expected}", done.stdout) and done.returncode == 0, done


@pytest.mark.long
def test_another_export_keeps_edits_and_removes_what_it_no_longer_needs(tmp_path, capsys):
    chain, out = Chain((1, 5, 7, 3)), tmp_path / "net"
    chain.conv(16, 3)
    gs.export(write(chain.graph()), out=out, package="esp-idf")
    assert (out / "src/model/gs_q8_conv.c").exists()
    main_c, notes, header = out / "example/main/main.c", out / "notes.txt", out / "src/model.h"
    main_c.write_text("mine")
    notes.write_text("mine")
    header.write_bytes(header.read_bytes().replace(b"\n", b"\r\n"))  # as git checks it out on Windows
    for _ in range(2):
        gs.export(relu(), out=out, package="esp-idf")
        assert main_c.read_text() == notes.read_text() == "mine"
        assert "main.c was changed, so it is kept" in capsys.readouterr().err
    assert not (out / "src/model/gs_q8_conv.c").exists()
    header.write_text("mine")
    before = contents(out)
    with pytest.raises(GossamerError, match=r"model\.h"):
        gs.export(relu(5), out=out, package="esp-idf")
    with pytest.raises(GossamerError, match="holds the ESP-IDF component model"):
        gs.export(relu(), out=out, package="arduino")
    assert contents(out) == before


def test_a_package_of_format_1_is_updated(tmp_path):
    unpack(Path(__file__).parents[1] / "stored/package-1.tar.gz", tmp_path)
    sketch = tmp_path / "net/examples/RunSample/RunSample.ino"
    sketch.write_text("mine")
    gs.export(relu(5), out=tmp_path / "net", package="arduino")
    assert re.search(r"MODEL_IN_COUNT\s+5", (tmp_path / "net/src/model/model_portable.h").read_text())
    assert sketch.read_text() == "mine"


@pytest.mark.parametrize(
    ("words", "expected"),
    [
        ("--package esp-idf -o project", "holds other files (main.c)"),
        ("--package esp-idf -o relu.tflite", "is a file"),
        ("--package esp-idf -o log", "ESP-IDF has its own log"),
        ("--package arduino -o my+model", "only letters"),
        ("--package arduino --name arduino_net", "Arduino reserves"),
        ("--package arduino --name wire", "wire.h would be mistaken"),
        ("--package arduino --name My-Model", "not a valid prefix"),
        ("--package arduino --weights-file", "leave out --split and --weights-file"),
        ("--package arduino --labels three.txt", "has 3 labels, but the model's output is 1x4"),
        ("--package arduino --data short.npz", "x is 2x3"),
    ],
)
def test_refusals_write_nothing(words, expected, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "project").mkdir()
    (tmp_path / "project/main.c").write_text("mine")
    (tmp_path / "relu.tflite").write_bytes(relu())
    (tmp_path / "three.txt").write_text("a\nb\nc\n")
    np.savez("short.npz", x=np.zeros((2, 3), np.float32))
    before = contents(tmp_path)
    assert main(["codegen", "relu.tflite", *words.split()]) == 2
    assert expected in capsys.readouterr().err
    assert contents(tmp_path) == before
