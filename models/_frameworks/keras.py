"""Read Keras models: as layers that nodes train (`take`), or as a .tflite model for the compiler (`convert`).

Training needs what TensorFlow's converter discards: dropout, the layers' names and which layers are frozen. So `take`
reads the layers themselves, and works with every backend of Keras.
"""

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

import numpy as np

from gossamer.errors import GossamerError
from gossamer.models._frameworks._chain import Chain, Value
from gossamer.models._frameworks._keras_versions import code_in, keras2_config
from gossamer.models._frameworks.steps import (
    EPSILON,
    BatchNorm,
    Step,
    Taken,
    UnsupportedLayerError,
    first_sentence,
    packages_of,
    pair,
    require,
    weighted,
)
from gossamer.models._tensorflow import tensorflow
from gossamer.spec.nn import Shape


class ConversionError(GossamerError):
    """Report a model that Keras does not save or load, or that TensorFlow does not convert."""


def is_model(value: Any) -> bool:
    """Tell whether a value is a Keras model."""
    return bool(packages_of(value) & {"keras", "tf_keras"}) and hasattr(value, "layers")


def take(model: Any, task: str) -> Taken:
    """Return the layers and weights of a model. Raises ExperimentError, which names every layer that nodes lack."""
    shapes = getattr(model, "input_shape", None)
    if shapes is None or not model.built:
        raise GossamerError("the model has no weights yet", "model", "begin it with keras.Input(shape=...)")
    if isinstance(shapes, list) or len(getattr(model, "outputs", [0])) != 1:
        raise GossamerError(
            "the model has several inputs or outputs", "model", "give a model with one input and one output"
        )
    chain = Chain(Shape(*([1] * (4 - len(shapes))), *shapes[1:]))
    return chain.finish(_call(chain, model, [chain.last]), task)


def _call(chain: Chain, layer: Any, inputs: list[Value]) -> Value:
    """Append a layer, or the layers of a model, and return its result."""
    if any(kind.__name__ == "Sequential" for kind in type(layer).__mro__):
        for inner in layer.layers:
            inputs = [_call(chain, inner, inputs)]
        return inputs[0]
    if hasattr(layer, "_nodes_by_depth") and len(layer.inputs) == len(layer.outputs) == 1:
        return _call_functional(chain, layer, inputs[0])
    with chain.reporting(layer.name, type(layer).__name__):
        for step in _layer(layer, chain.size):
            inputs = [chain.append(step, inputs, owner=layer)]
    return inputs[0]


def _call_functional(chain: Chain, model: Any, given: Value) -> Value:
    """Follow the calls of a functional model. `layers` would hide repeated calls, and operations such as `x * 2`."""
    values = {id(model.inputs[0]): given}
    for _, nodes in sorted(model._nodes_by_depth.items(), reverse=True):
        for node in nodes:
            if not node.is_input:
                layer = node.operation if hasattr(node, "operation") else node.layer
                result = _call(chain, layer, [values[id(tensor)] for tensor in _listed(node.input_tensors)])
                values |= {id(tensor): result for tensor in _listed(node.output_tensors)}
    return values[id(model.outputs[0])]


def _listed(tensors: Any) -> list[Any]:
    return list(tensors) if isinstance(tensors, list | tuple) else [tensors]


def _layer(layer: Any, size: Shape) -> Iterator[Step | BatchNorm]:
    kind, name = type(layer).__name__, layer.name
    if not hasattr(layer, "get_weights") and kind != "Add":  # an operation of keras.ops
        raise UnsupportedLayerError("is not supported on nodes")
    options = layer.get_config()
    if options.get("data_format", "channels_last") not in ("channels_last", None):
        raise UnsupportedLayerError("uses the channels-first layout")
    axes = 1 if kind.endswith("1D") else 2
    match re.sub("[12]D$", "", kind):
        case "InputLayer" | "Flatten" | "Activation" | "Identity":
            pass  # dense layers read any shape
        case "Dense" | "Conv" | "DepthwiseConv" | "GroupNormalization":
            yield _weighted(layer, kind, options, axes)
        case "BatchNormalization":
            yield _batch_norm(layer, options)
        case "MaxPooling" | "AveragePooling":
            window = options["pool_size"]
            own = {"size": pair(window, axes), "stride": pair(options["strides"] or window, axes)}
            pool = "max_pool" if kind.startswith("Max") else "average_pool"
            yield Step(name, {"kind": pool, "padding": options["padding"], **own})
        case "GlobalAveragePooling":
            yield Step(name, {"kind": "global_average_pool"})
        case "GlobalMaxPooling":
            yield Step(name, {"kind": "max_pool", "size": [size.height, size.width]})
        case "Dropout":
            yield Step(name, {"kind": "dropout", "rate": float(options["rate"])})
        case "ReLU":
            require({"max_value": (options["max_value"], None), "negative_slope": (options["negative_slope"], 0.0)})
            require({"threshold": (options["threshold"], 0.0)})
            yield Step(name, {"kind": "relu"})
        case "Softmax" | "Add":
            yield Step(name, {"kind": kind.lower()})
        case _:
            raise UnsupportedLayerError("is not supported on nodes")
    activation = options.get("activation")
    if activation in ("relu", "softmax", "sigmoid", "tanh"):
        yield Step(name if kind == "Activation" else f"{name}.{activation}", {"kind": activation})
    elif activation not in (None, "linear"):
        shown = activation if isinstance(activation, str) else "of its own"
        raise UnsupportedLayerError(f"has the activation {shown!r}")


def _weighted(layer: Any, kind: str, options: dict[str, Any], axes: int) -> Step:
    arrays = [np.asarray(array, np.float32) for array in layer.get_weights()]
    own: dict[str, Any]
    if kind == "GroupNormalization":
        require({"axis": (options["axis"], -1), "epsilon": (options["epsilon"], EPSILON)})
        require({"scale": (options["scale"], True)})
        own, w = {"kind": "group_norm", "groups": options["groups"]}, arrays[0]
    elif kind == "Dense":
        own, w = {"kind": "dense", "width": options["units"]}, arrays[0].T
    else:
        require({"dilation_rate": (pair(options["dilation_rate"], axes), [1, 1])})
        own = {"kernel": pair(options["kernel_size"], axes), "stride": pair(options["strides"], axes)}
        own["padding"] = options["padding"]
        w = arrays[0] if axes == 2 else arrays[0][None]
        if kind.startswith("Conv"):
            own = {"kind": "conv", "filters": options["filters"], "groups": options["groups"], **own}
            w = w.transpose(3, 0, 1, 2)
        else:
            own = {"kind": "depthwise", "multiplier": options["depth_multiplier"], **own}
            w = w.transpose(2, 3, 0, 1)  # [channels, multiplier, height, width]
    if len(arrays) > 2:
        raise UnsupportedLayerError("has more weights than a kernel and a bias")
    return weighted(layer.name, own, w, arrays[1] if len(arrays) == 2 else None, trainable=bool(layer.trainable))


def _batch_norm(layer: Any, options: dict[str, Any]) -> BatchNorm:
    rank = layer.input_spec.ndim
    if [axis % rank for axis in _listed(options["axis"])] != [rank - 1]:
        raise UnsupportedLayerError("normalizes an axis other than the channels")
    arrays = [np.asarray(array, np.float32) for array in layer.get_weights()]
    gamma, beta = (arrays.pop(0) if options[has] else None for has in ("scale", "center"))
    return BatchNorm(layer.name, arrays[0], arrays[1], options["epsilon"], gamma, beta, bool(layer.trainable))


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
            is_changed = [_simplify(tf, keras, layer, loops) for layer in _within(model)]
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
            raise ConversionError(what, str(path), 'install tf_keras: pip install "gossamer-twin[tf]"') from None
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
