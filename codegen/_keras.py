"""Turn a file of Keras into a .tflite model of float32, by TensorFlow's converter."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, redirect_stdout
from functools import cache
from pathlib import Path
from typing import Any

from gossamer.codegen.ir import ModelError


@cache
def converted(path: Path, changed_ns: int) -> bytes:
    """Convert a model, once for each state of its file. Raises ModelError; GossamerError without TensorFlow."""
    from gossamer.models._tensorflow import tensorflow

    with _quiet():
        tf = tensorflow()
        try:
            model = _without_loops(tf.keras, tf.keras.models.load_model(path, compile=False))
            content: bytes = tf.lite.TFLiteConverter.from_keras_model(model).convert()
        except Exception as error:  # of any kind: layers of one's own, another version's file, what has no operator
            said = (str(error).strip().splitlines() or [type(error).__name__])[0]
            what = f"TensorFlow {tf.__version__} does not convert it: {said[:300]}"
            raise ModelError(what, str(path), "convert it to .tflite yourself") from error
    return content


def _without_loops(keras: Any, model: Any) -> Any:
    """Return the model with its recurrent layers unrolled, for a batch of 1 where it leaves that open."""
    recurrent = [layer for layer in _within(model) if isinstance(layer, keras.layers.RNN)]
    if not recurrent:
        return model
    for layer in recurrent:
        layer.unroll = True
    inputs = [
        keras.Input(given.shape[1:], batch_size=given.shape[0] or 1, dtype=given.dtype, name=given.name)
        for given in model.inputs
    ]
    return keras.Model(inputs, model(inputs if len(inputs) > 1 else inputs[0]))


def _within(layer: Any) -> Iterator[Any]:
    """Yield a layer and those that it wraps or consists of."""
    yield layer
    wrapped = (getattr(layer, name, None) for name in ("forward_layer", "backward_layer", "layer"))
    for inner in (*getattr(layer, "layers", ()), *filter(None, wrapped)):
        yield from _within(inner)


@contextmanager
def _quiet() -> Iterator[None]:
    """Drop what TensorFlow prints: pages of it, much by native code, whether it succeeds or not."""
    sys.stderr.flush()
    kept = os.dup(2)
    with open(os.devnull, "w", encoding="utf-8") as nowhere, redirect_stdout(nowhere):
        os.dup2(nowhere.fileno(), 2)
        try:
            yield
        finally:
            sys.stderr.flush()
            os.dup2(kept, 2)
            os.close(kept)
