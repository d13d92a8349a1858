"""Convert Keras models to .tflite models for the compiler."""

from __future__ import annotations

import json
import os
import re
import shutil
import sys
import tempfile
import zipfile
from collections.abc import Iterator
from contextlib import contextmanager, redirect_stdout
from pathlib import Path
from typing import Any

from gossamer.errors import GossamerError
from gossamer.models.frameworks.keras_versions import code_in, keras2_config
from gossamer.models.frameworks.steps import (
    first_sentence,
    packages_of,
)
from gossamer.models.tensorflow import tensorflow
from gossamer.util.installing import install_extra


class ConversionError(GossamerError):
    """Report a model that Keras does not save or load, or that TensorFlow does not convert."""


def is_model(value: Any) -> bool:
    """Tell whether a value is a Keras model."""
    return bool(packages_of(value) & {"keras", "tf_keras"}) and hasattr(value, "layers")


def save(model: Any, path: Path) -> None:
    """Save a model for `convert`, which changes the layers of the copy that it loads. Raises ConversionError."""
    with _refusing(path, "Keras cannot save it", "convert it to .tflite yourself"):
        model.save(path)


def convert(path: Path, *, loops: bool = False) -> bytes:
    """Convert a saved model to a float32 .tflite model. Raises ConversionError; GossamerError without TensorFlow.

    Recurrent layers are unrolled. With `loops`, those of several steps become a WHILE instead.
    """
    with _quiet():
        # A program that uses TensorFlow keeps its settings: with ours, its random operators would need seeds.
        tf = sys.modules.get("tensorflow") or tensorflow()
        with _refusing(path, "it cannot be read as a Keras model", "save the model again"):
            keras = _library_for(tf, path)
        with _refusing(
            path,
            f"Keras {keras.__version__} cannot load it",
            "convert it to .tflite with a Keras version that loads it",
        ):
            model = _load(keras, path)
        with _refusing(path, f"TensorFlow {tf.__version__} cannot convert it", "convert it to .tflite yourself"):
            if any(None in given.shape[1:] for given in model.inputs):
                raise ConversionError(
                    "an input has a dynamic dimension other than the batch", str(path), "give the input a fixed shape"
                )
            is_changed = [_simplify(tf, keras, layer, loops) for layer in layers_within(model)]
            has_order = len(model.inputs) > 1 or len(model.outputs) > 1
            if has_order or any(is_changed):
                model = _numbered(tf, keras, model)
            content: bytes = tf.lite.TFLiteConverter.from_keras_model(model).convert()
            return _in_order(content) if has_order else content


def _library_for(tf: Any, path: Path) -> Any:
    """Return the major version of Keras that saved a file. Raises ConversionError if it holds code."""
    config = keras2_config(path)
    if config is None:
        return tf.keras
    if code := next(code_in(json.loads(config)), None):
        what = f"it contains {code}, and code from a model's file is not run"
        raise ConversionError(what, str(path), "load the model in your own program, and convert it to .tflite there")
    try:
        import tf_keras
    except ImportError:
        if hasattr(tf.keras, "ops") and re.search(
            "hard_sigmoid|time_major|DepthwiseConv|SeparableConv|OpLambda", config
        ):
            what = "Keras 2 saved it, and Keras 3 refuses or changes some of its layers"
            raise ConversionError(what, str(path), install_extra("tf")) from None
        return tf.keras
    return tf_keras


def _load(keras: Any, path: Path) -> Any:
    """Load a model by what its file contains. Keras goes by the suffix, which Keras 2 also gave to HDF5 files."""
    suffix = ".keras" if zipfile.is_zipfile(path) else ".h5"
    if path.suffix == suffix or not path.is_file():
        return keras.models.load_model(path, compile=False)
    with tempfile.TemporaryDirectory() as folder:
        copy = shutil.copyfile(path, Path(folder) / f"{path.stem}{suffix}")
        return keras.models.load_model(copy, compile=False)


@contextmanager
def _refusing(path: Path, what: str, mend: str) -> Iterator[None]:
    """Tell the first sentence of any error: layers of one's own, another version's file, what has no operator."""
    try:
        yield
    except ConversionError:
        raise
    except Exception as error:
        raise ConversionError(f"{what}: {first_sentence(error)}", str(path), mend) from error


def _simplify(tf: Any, keras: Any, layer: Any, loops: bool) -> bool:
    """Let a layer compute the same with operators that a microcontroller has; tell whether it was changed."""
    if isinstance(layer, keras.layers.RNN):
        # Otherwise an LSTM of Keras 2 becomes the converter's LSTM operator, which keeps its state between calls.
        layer._could_use_gpu_kernel = False
        layer.unroll = not loops or _steps(layer) == 1
        layer.cell.dropout = layer.cell.recurrent_dropout = 0.0  # else it draws masks, though it uses none
        return True
    if type(layer) is keras.layers.Embedding:
        layer.call = lambda inputs: tf.gather(layer.embeddings, tf.cast(inputs, "int32"))  # no SELECT for indices < 0
        return True
    return False


def _steps(layer: Any) -> int | None:
    """Return the length of the sequence for which a recurrent layer was built, if Keras has recorded it."""
    shapes = (layer.get_build_config() or {}).get("shapes_dict", {})
    shape = shapes.get("sequences_shape") or (layer.get_build_config() or {}).get("input_shape")
    return shape[1] if shape and isinstance(shape[1], int) else None


def _numbered(tf: Any, keras: Any, model: Any) -> Any:
    """Return the model with numbers in the names of its ends, for a batch of 1 where it leaves that open."""
    inputs = [
        keras.Input(given.shape[1:], batch_size=given.shape[0] or 1, dtype=given.dtype, name=f"in{number}_{given.name}")
        for number, given in enumerate(model.inputs)
    ]
    results = model(inputs if len(inputs) > 1 else inputs[0])
    flatten = keras.tree.flatten if hasattr(keras, "tree") else tf.nest.flatten
    outputs = flatten(results)
    if len(outputs) == 1:
        return keras.Model(inputs, outputs)
    keys = {id(tensor): key for key, tensor in results.items()} if isinstance(results, dict) else {}
    names = getattr(model, "output_names", None) or ["output"] * len(outputs)
    named = {}
    for number, tensor in enumerate(outputs):
        name = re.sub(r"[^\w.-]", "_", f"out{number}_{keys.get(id(tensor), names[number])}", flags=re.ASCII)
        # The signature gets the dictionary's key with Keras 3, and the last layer's name with Keras 2.
        named[name] = keras.layers.Activation("linear", name=name)(tensor)
    return keras.Model(inputs, named)


def _in_order(content: bytes) -> bytes:
    """Order inputs and outputs by the numbers that they have in the file's signature: the converter shuffles them."""
    import tflite  # slow to import, and training does not need it

    data = bytearray(content)
    model = tflite.Model.GetRootAs(data)
    graph, signature = model.Subgraphs(0), model.SignatureDefs(0)
    for places, end in ((graph.InputsAsNumpy(), signature.Inputs), (graph.OutputsAsNumpy(), signature.Outputs)):
        for named in map(end, range(len(places))):
            places[int(re.findall(rb"\d+", named.Name())[0])] = named.TensorIndex()  # a view into `data`
    return bytes(data)


def layers_within(layer: Any) -> Iterator[Any]:
    """Yield a layer and those that it wraps or consists of."""
    yield layer
    wrapped = (getattr(layer, name, None) for name in ("forward_layer", "backward_layer", "layer"))
    for inner in (*getattr(layer, "layers", ()), *filter(None, wrapped)):
        yield from layers_within(inner)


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
