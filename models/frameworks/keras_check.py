"""Compare one training step of a node with Keras's, to find what the names and options of layers do not show."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import wraps
from typing import Any

import numpy as np

from gossamer.models.frameworks.comparing import (
    Probe,
    confirmed,
    first_wrong_layer,
    refuse_other_outputs,
    wrong_gradients,
)
from gossamer.models.frameworks.keras import layers_within
from gossamer.models.frameworks.steps import F32, Taken, differs, first_sentence, packages_of
from gossamer.spec.nn import activations
from gossamer.spec.nn.train import train_batch


def check_outputs(model: Any, taken: Taken) -> None:
    """Raise GossamerError if nodes would predict something else."""
    # Layers of 16 bits can round beyond the tolerance.
    if not any(str(getattr(layer, "compute_dtype", "")).endswith("16") for layer in layers_within(model)):
        fix = "use Keras's own layers and activations"
        refuse_other_outputs(taken, lambda probe: _compare(model, taken, probe, trains=False), "Keras", fix)


def differences(model: Any, taken: Taken) -> list[str]:
    """Say what nodes compute differently. The model is left as it was."""
    ignored = list(_ignored(model, taken))
    try:
        return confirmed(taken, lambda probe: _compare(model, taken, probe, trains=not ignored)) + ignored
    except Exception as error:  # the user's layers run here
        return [f"they could not be compared on random samples: {first_sentence(error)}", *ignored]


def _ignored(model: Any, taken: Taken) -> Iterator[str]:
    """Name what changes a training step in Keras, but not the outputs."""
    for layer in layers_within(model):
        options = {} if hasattr(layer, "layers") else layer.get_config()
        options["activity_regularizer"] = getattr(layer, "activity_regularizer", None)
        for key, value in options.items():
            if value and layer.trainable and key.endswith(("_regularizer", "_constraint", "noise_shape", "renorm")):
                yield f"they ignore the {key} of layer {layer.name!r}"
    for step in taken.steps:
        if step.trainable and not all(held.tensor.trainable for held in step.learned if held):
            yield f"they also train the frozen weights of layer {step.name!r}"


def _compare(model: Any, taken: Taken, probe: Probe, *, trains: bool) -> Iterator[str]:
    x = np.ascontiguousarray(probe.x[..., 0].T).reshape(-1, *model.input_shape[1:])
    with _observed(model, taken) as seen:
        result = model(x, training=False)
        if wrong := _wrong_output(taken, activations(probe.network, probe.weights, probe.x), seen, result):
            yield f"some layers compute other outputs than their names and options say: {wrong}"
            return
        if not trains or not probe.model.trainable:
            return
        trained = train_batch(probe.network, probe.weights, probe.x, probe.targets)
        errors = trained.values[-1].reshape(probe.targets.shape) - probe.targets
        if taken.has_softmax:  # it passes back only gradients whose sum is 0
            shift = errors.mean(axis=0)
            trained, errors = train_batch(probe.network, probe.weights, probe.x, probe.targets + shift), errors - shift
        slopes = (2 / errors.size * errors[..., 0].T.reshape(result.shape)).astype(np.float32)
        result, gradients = _step(model, x, slopes, taken.has_softmax, packages_of(result))
    if wrong := _wrong_output(taken, trained.values, seen, result):
        yield f"in training, {wrong}"
    elif gradients:
        pairs = zip(model.trainable_weights, gradients, strict=True)
        expected = {id(weight): _array(gradient) for weight, gradient in pairs if gradient is not None}
        yield from wrong_gradients(taken, probe.model, trained.gradient[:, 0], expected, "Keras")


def _step(model: Any, x: F32, slopes: F32, has_softmax: bool, backend: set[str]) -> tuple[Any, Any]:
    """Return the outputs in training and, with TensorFlow or PyTorch, the gradients for these slopes of the logits."""
    if "tensorflow" in backend:
        tf = sys.modules["tensorflow"]
        with tf.GradientTape() as tape:
            result = model(x, training=True)
            loss = tf.reduce_sum((tf.math.log(result) if has_softmax else result) * slopes) + sum(model.losses)
        return result, tape.gradient(loss, model.trainable_weights)
    result = model(x, training=True)
    if "torch" not in backend or not result.requires_grad:
        return result, None
    loss = ((result.log() if has_softmax else result) * result.new_tensor(slopes)).sum() + sum(model.losses)
    tensors = [weight.value for weight in model.trainable_weights]
    return result, sys.modules["torch"].autograd.grad(loss, tensors, allow_unused=True)


@contextmanager
def _observed(model: Any, taken: Taken) -> Iterator[dict[int, F32]]:
    """Collect each layer's output under the ids of its weights, and restore the running statistics afterwards.

    Dropout, whose draws differ on nodes, and normalizations that were folded stay in their mode for inference.
    """
    seen: dict[int, F32] = {}
    folded = {id(norm.mean.tensor) for step in taken.steps for norm in step.folded}

    def observing(layer: Any, call: Callable[..., Any]) -> Callable[..., Any]:
        weights = {id(weight) for weight in layer.weights}
        # The output of a separable convolution is that of its pointwise half.
        inner = {id(layer.depthwise_kernel)} if hasattr(layer, "pointwise_kernel") else set()
        mode = {"training": False} if "Dropout" in type(layer).__name__ or weights & folded else {}

        @wraps(call)
        def observed(*args: Any, **kwargs: Any) -> Any:
            output = call(*args, **kwargs | mode)
            if layer.get_config().get("activation") in (None, "linear", "relu"):  # others are layers of their own
                seen.update(dict.fromkeys(weights - inner, _array(output)))
            return output

        return observed

    with ExitStack() as stack:
        stack.callback(model.set_weights, model.get_weights())
        for layer in layers_within(model):
            if not hasattr(layer, "layers") and "call" not in vars(layer):
                vars(layer)["call"] = observing(layer, layer.call)
                stack.callback(vars(layer).pop, "call")
        yield seen


def _array(tensor: Any) -> F32:
    return np.asarray(tensor.detach().cpu().numpy() if hasattr(tensor, "detach") else tensor, np.float32)


def _wrong_output(taken: Taken, values: list[F32], seen: dict[int, F32], result: Any) -> str | None:
    if wrong := first_wrong_layer(taken, values, seen):
        return wrong
    found = values[-1].reshape(-1, result.shape[0]).T
    if taken.has_softmax:
        found = np.exp(found - found.max(axis=1, keepdims=True))
        found /= found.sum(axis=1, keepdims=True)
    return "the outputs differ" if differs(found.ravel(), _array(result).ravel()) else None
