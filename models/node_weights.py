"""Read or draw the weights that each node starts from (`model.node_weights`, `model.node_init`)."""

from __future__ import annotations

from pathlib import Path
from typing import Final

import numpy as np

from gossamer.errors import ExperimentError, Problem
from gossamer.experiment import Experiment
from gossamer.spec import rng
from gossamer.spec.constants import Init, LayerKind, Stream
from gossamer.spec.nn import F32, Model

_BYTES_MAX: Final = 1 << 31  # they stand in the experiment image, whose length is 32 bits


def node_weights(experiment: Experiment) -> F32 | None:
    """Return the trainable parameters of each node, [P, N]; None if all start alike. Raises ExperimentError."""
    if experiment.model.node_init is not None:
        return _drawn(experiment, experiment.model.node_init)
    if experiment.model.node_weights is None:
        return None
    path, shape = Path(experiment.model.node_weights), (experiment.network.parameters, experiment.experiment.nodes)

    def refusal(what: str, mend: str = "give the weights.npy of a run of the same model and nodes") -> ExperimentError:
        return ExperimentError([Problem("", "model.node_weights", f"{path} {what}", mend)])

    try:
        values = np.load(path, allow_pickle=False)
    except (OSError, EOFError, ValueError) as error:
        raise refusal(f"cannot be read: {getattr(error, 'strerror', None) or 'no .npy file'}") from error
    if not isinstance(values, np.ndarray) or values.dtype != np.float32:
        raise refusal("holds no float32 array", "save it with np.save(FILE, weights.astype(np.float32))")
    if values.shape != shape:
        raise refusal(f"has shape {list(values.shape)}, not {list(shape)} (trainable parameters, nodes)")
    if (wrong := np.flatnonzero(~np.isfinite(values).all(axis=0))).size:
        raise refusal(f"holds NaN or infinity for node {wrong[0]}", "replace it")
    if values.nbytes > _BYTES_MAX:
        raise refusal(f"holds {values.nbytes:,} bytes", f"allowed up to {_BYTES_MAX:,}: use fewer nodes")
    return np.ascontiguousarray(values)


def _drawn(experiment: Experiment, method: str) -> F32:
    """Draw each node's parameters from a seed of its own, which does not depend on the number of nodes."""
    head = experiment.experiment
    network = experiment.network
    if (size_bytes := 4 * network.parameters * head.nodes) > _BYTES_MAX:
        what = f"the weights of all nodes take {size_bytes:,} bytes, and at most {_BYTES_MAX:,} are allowed"
        raise ExperimentError([Problem("", "model.node_init", what, "use fewer nodes")])
    seeds = rng.draws(head.seed, Stream.INIT, 1, 0, np.arange(head.nodes)).tolist()
    return np.stack([network.part(_initial(network, seed, method), frozen=False) for seed in seeds], axis=1)


def _initial(network: Model, seed: int, method: str) -> F32:
    if method != "pytorch":
        return network.initial(seed, Init[method.upper()])
    values = network.initial(seed, Init.HE)  # Normalization layers start alike in every method.
    for block in network.blocks:
        if network.layers[block.layer].kind in (LayerKind.DENSE, LayerKind.CONV):
            places = np.arange(block.at, block.at + block.size)
            uniform = rng.unit(rng.draws(seed, Stream.INIT, 0, 0, places)) * np.float32(2) - np.float32(1)
            values[places] = uniform / np.sqrt(np.float32(block.taps * block.inputs))
    return values
