"""Train the zoo's models with Keras, in floats."""

from __future__ import annotations

import json
import zipfile
from contextlib import suppress
from pathlib import Path
from typing import Final

from gossamer.models.tensorflow import seed, tensorflow
from gossamer.models.zoo import get
from gossamer.models.zoo.layers import build
from gossamer.util.outputs import check_outputs

_PASSES: Final = 40  # forget the start: 0.9^40 is 1.5 %


def train(name: str, out: Path) -> Path:
    """Train a model, write it into a folder as `<name>.keras` and return the file's path.

    The weights are the same every time with one release of TensorFlow on one kind of processor.
    Raises: GossamerError for another name, and where TensorFlow or the data are not installed.
    """
    entry = get(name)
    path = out / f"{name}.keras"
    check_outputs([path], _is_trained_here)
    tf = tensorflow()
    samples = entry.samples()
    seed(tf, entry.seed)
    model = build(tf.keras, name, entry.shape, entry.classes, None)
    if entry.epochs:
        steps = entry.epochs * -(-len(samples.train_y) // entry.batch)
        rate = tf.keras.optimizers.schedules.CosineDecay(entry.learning_rate, steps)
        model.compile(tf.keras.optimizers.Adam(rate), "sparse_categorical_crossentropy", metrics=["accuracy"])
        model.fit(samples.train_x, samples.train_y, entry.batch, entry.epochs, verbose=2)
    else:
        for _ in range(_PASSES):  # so that batch normalization knows what comes in
            model(samples.train_x, training=True)
    out.mkdir(parents=True, exist_ok=True)
    model.save(path)
    return path


def _is_trained_here(path: Path) -> bool:
    """Tell whether a Keras file has a model of the zoo, which is sequential and is named like its file."""
    with suppress(zipfile.BadZipFile, KeyError, ValueError, TypeError), zipfile.ZipFile(path) as archive:
        model = json.loads(archive.read("config.json"))
        return (model["class_name"], model["config"]["name"]) == ("Sequential", path.stem)
    return False
