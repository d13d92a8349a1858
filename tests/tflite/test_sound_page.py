"""The program of docs/models/camera.md, built as the page says, against tflite-micro."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from pathlib import Path

import numpy as np
import pytest
from numpy.lib.stride_tricks import sliding_window_view

from gossamer.cli import main
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection import oracle
from gossamer.codegen.ir import DenseOptions, DType, FusedOptions, Graph, Operator, Options, Tensor, Variable
from tests.outside import outside
from tests.pages import DOCS, read_section
from tests.tflite.single import int8, quantized

PAGE = read_section("models/camera.md", "Audio models and wake words")


def loudness() -> Graph:
    """Make a model with the ends of a wake word that wakes at any sound, so that the test needs no speech."""
    x, w = int8("x", (1, 3, 40), 1, -128), int8("w", (1, 120), 1, data=np.arange(120) // 40 + 1)
    now, before, both = (int8(name, (1, 1), 200, -128) for name in ("now", "before", "both"))
    y = Tensor("y", (1, 1), DType.UINT8, quantized(200))
    operators = [
        Operator("FULLY_CONNECTED", [x, w, None], [now], DenseOptions()),
        Operator("ADD", [before, now], [both], FusedOptions()),
        Operator("QUANTIZE", [both], [y], Options()),
    ]
    return Graph("loudness", operators, [x], [y], variables=[Variable("last", before, now, np.zeros((1, 1), np.int8))])


@pytest.mark.long
def test_it_wakes_when_tflite_micro_does(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    front = outside("models/audio_features_int8.tflite")
    monkeypatch.chdir(tmp_path)
    shutil.copyfile(front, "audio_preprocessor_int8.tflite")
    Path("hey_jarvis.tflite").write_bytes(write(loudness()))
    (program,) = re.findall(r"\]\((\S+/listen\.c)\)", PAGE)
    shutil.copyfile(DOCS / "models" / program, "listen.c")
    assert [main(line.split()) for line in re.findall(r"\$ gossamer (.*)", PAGE)] == [0, 0]
    (arguments,) = re.findall(r"\$ cc (.*)", PAGE)
    subprocess.run(f"{os.environ.get('CC', 'cc')} -Wall -Wextra -Werror {arguments}", shell=True, check=True)

    samples = (np.random.default_rng(0).normal(0, 3000, 96_000) * (np.arange(96_000) % 32_000 > 24_000)).astype("<i2")
    said = subprocess.run("./listen", input=samples.tobytes(), capture_output=True, check=True).stdout.decode()

    frames = sliding_window_view(np.pad(samples, (320, 0)), 480)[::160]
    features = np.array(oracle.run(front.read_bytes(), [[frame[None]] for frame in frames]).outputs)
    judged = oracle.run(write(loudness()), [[rows] for rows in features.reshape(-1, 1, 3, 40)]).outputs
    runs = list(re.finditer("1{5,}", "".join(str(int(y.item() >= 248)) for (y,) in judged)))
    assert len(runs) == 3 and said.splitlines() == [f"hey jarvis, at {30 * (run.start() + 5)} ms" for run in runs]
