"""Follow the accuracy of a model from its framework through a run and a moved folder to C and to a fleet's boards.

The data are a watch's six channels, in the sensor's own counts. Equal bits cannot reveal a wrong order or scaling.
"""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer import native
from tests.fleet.sensors import APP
from tests.outside import outside

pytestmark = [pytest.mark.long, pytest.mark.filterwarnings("ignore:__array__ implementation")]  # Keras with numpy 2

CLASSES = ["ABD", "ER", "FEL", "IR", "PEN", "ROW", "TRAP"]
WINDOW, CHANNELS = 32, 6
KINDS = pytest.mark.parametrize("kind", ["perceptron", "convolution"])
FLEET = f"""name = "watch"
[model]
weights = "moved"
[fleet]
classes = {CLASSES}
labels = "state"
front = {{ kind = "raw", channels = {CHANNELS}, rate_hz = 50, window = {WINDOW}, step = {WINDOW} }}
"""
CLASSIFY = """#include <stdalign.h>
#include <stdio.h>

#include "model_scaling.h"

int main(void)
{
    alignas(16) static uint8_t arena[MODEL_FULL_ARENA_BYTES];
    float sample[MODEL_IN_COUNT];
    FILE *samples = fopen("samples.bin", "rb");
    while (fread(sample, sizeof sample, 1, samples) == 1) {
        model_scale_input(sample, model_input(arena));
        model_invoke(model_input(arena), model_output(arena), arena);
        puts(model_label(model_class(model_output(arena))));
    }
    return 0;
}
"""


@pytest.fixture(autouse=True)
def _folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def windows() -> tuple[np.ndarray, np.ndarray]:
    """Return windows [n, readings, channels] of four people's right arms, and their classes."""
    samples, labels = [], []
    for file in sorted(outside("senses/data/exercises").glob("*.npz"))[:4]:
        with np.load(file) as recordings:
            for name in CLASSES:
                readings = recordings[f"{name}_right"]
                samples.append(readings[: len(readings) // WINDOW * WINDOW].reshape(-1, WINDOW, CHANNELS))
                labels += [name] * len(samples[-1])
    return np.concatenate(samples).astype(np.float32), np.array(labels)


def pytorch_model(kind: str) -> tuple[Any, Any]:
    torch = pytest.importorskip("torch")
    nn = torch.nn
    torch.manual_seed(1)
    if kind == "perceptron":
        model = nn.Sequential(nn.Flatten(), nn.Linear(WINDOW * CHANNELS, 24), nn.ReLU(), nn.Linear(24, len(CLASSES)))
    else:
        first = nn.Conv1d(CHANNELS, 12, 5, padding=2, bias=False), nn.BatchNorm1d(12), nn.ReLU()
        second = nn.Conv1d(12, 12, 3, stride=2), nn.BatchNorm1d(12), nn.ReLU()
        model = nn.Sequential(*first, *second, nn.AdaptiveAvgPool1d(1), nn.Flatten(), nn.Linear(12, len(CLASSES)))
    return model, lambda x: model.eval()(torch.from_numpy(x)).detach().numpy()


def keras_model(kind: str) -> tuple[Any, Any]:
    keras = pytest.importorskip("keras")
    layers = keras.layers
    keras.utils.set_random_seed(1)
    if kind == "perceptron":
        small = keras.initializers.RandomNormal(stddev=1e-3)  # The inputs are in the hundreds.
        hidden = [layers.Flatten(), layers.Dense(24, activation="relu", kernel_initializer=small)]
    else:
        first = layers.Conv1D(12, 5, padding="same"), layers.BatchNormalization(momentum=0.9), layers.ReLU()
        second = layers.Conv1D(12, 3, strides=2, activation="relu"), layers.BatchNormalization(momentum=0.9)
        hidden = [*first, *second, layers.GlobalAveragePooling1D()]
    model = keras.Sequential([layers.Input((WINDOW, CHANNELS)), *hidden, layers.Dense(len(CLASSES))])
    return model, lambda x: model.predict(x, batch_size=len(x), verbose=0)


def answers_of_package(folder: str, x: np.ndarray) -> list[str]:
    x.astype("<f4").tofile("samples.bin")
    Path("classify.c").write_text(CLASSIFY)
    sources = map(str, Path(folder).glob("src/*/*.c"))
    subprocess.run(
        [*native.find_compiler().command, f"-I{folder}/src", "classify.c", *sources, "-o", "classify"], check=True
    )
    return subprocess.run(["./classify"], check=True, capture_output=True, text=True).stdout.split()


def write_fleet(x: np.ndarray, y: np.ndarray) -> None:
    """Write two untaught boards. They read the windows twice, because only the second half of a trace is scored."""
    Path("fleet.toml").write_text(FLEET)
    Path("traces").mkdir()
    readings, truths = np.concatenate([x, x]).reshape(-1, CHANNELS).astype(int), np.tile(y, 2).repeat(WINDOW)
    rows = [f"{20 * n},{','.join(map(str, row))},{truths[n]}\n" for n, row in enumerate(readings)]
    for board in range(2):
        Path(f"traces/{board}.csv").write_text("ms,ax,ay,az,wx,wy,wz,truth\n" + "".join(rows))


@KINDS
def test_pytorch(kind: str) -> None:
    follow(*pytorch_model(kind), kind, channels_first=True)


@KINDS
def test_keras(kind: str) -> None:
    follow(*keras_model(kind), kind, channels_first=False)


def follow(model: Any, outputs_of: Any, kind: str, *, channels_first: bool) -> None:
    readings, y = windows()
    x = np.ascontiguousarray(readings.swapaxes(1, 2)) if channels_first else readings
    is_test = np.arange(len(y)) % 3 == 0
    test_x, test_y = x[is_test], y[is_test]
    experiment = {
        "experiment": {"nodes": 2, "rounds": 20, "eval_every": 20},
        "data": {"x": x[~is_test], "y": y[~is_test], "test": (test_x, test_y)},
        "model": model,
        "train": {"batch": 16, "local_steps": 30, "optimizer": "adam", "lr": 3e-4 if kind == "perceptron" else 5e-3},
        "policy": {"name": "dpsgd"},
        "topology": {"kind": "full"},
    }
    run = gs.run(experiment, out="run", show=False)
    run.load_into(model, "mean")
    answers = {"framework": np.array(CLASSES)[outputs_of(test_x).argmax(axis=1)]}
    shutil.move("run", "moved")
    answers["moved"] = gs.load("moved").predict(test_x, "mean")
    gs.export("moved", out="watch", node="mean", package="esp-idf")
    answers["package"] = answers_of_package("watch", test_x)
    write_fleet(readings[is_test], test_y)
    accuracies = {step: float(np.mean(own == test_y)) for step, own in answers.items()}
    accuracies["run"] = float(run.final_accuracy.mean())
    accuracies["boards"] = gs.try_fleet("fleet.toml", app=APP, show=False).accuracy
    assert min(accuracies.values()) > 0.6, accuracies  # Chance is 0.14.
    assert max(accuracies.values()) - min(accuracies.values()) <= 0.02, accuracies
