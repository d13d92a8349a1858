"""Define the calls that workers make, and keep their results so that an interrupted search continues."""

from __future__ import annotations

import hashlib
import zipfile
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.inspection import host
from gossamer.codegen.inspection.accuracy import quantize
from gossamer.codegen.program import Target
from gossamer.fitting import trainer
from gossamer.fitting.limits import Size, compiled, quantized, ranges_of, size_of
from gossamer.fitting.samples import Samples
from gossamer.fitting.space import Architecture, initial_weights
from gossamer.runs.cores import Workers
from gossamer.spec.nn import F32
from gossamer.util.files import whole_file

Arrays = tuple[NDArray[Any], ...]
Call = tuple[Any, ...]

_REVISION: Final = 2  # raise it when one of the functions below gives other results
_FIRST_RELEASE: Final = "0.2.0"  # a part of every key; it stays, so that a search continues after an upgrade


def predict_size(architecture: Architecture, samples: Samples, timed: bool) -> Arrays:
    """Return the `Size` of an architecture with random weights, with 0 for cycles that are not counted."""
    model, weights = architecture.model, initial_weights(architecture, 0)
    weights += np.linspace(0.001, 0.01, len(weights), dtype=np.float32)  # equal tables, such as zero biases, are shared
    size = size_of(quantized(model, weights, ranges_of(model, weights, samples), samples), timed)
    return (np.array([value or 0 for value in size]),)


def train(
    architecture: Architecture, weights: F32, samples: Samples, validation: Samples, steps: int, seed: int
) -> Arrays:
    """Return the weights after training, and their accuracy and loss on the validation samples."""
    model = architecture.model
    weights = trainer.train(model, weights, samples, steps, seed)
    logits = sum(trainer.run(model, shard, validation)[0] for shard in weights.reshape(-1, model.parameters))
    return weights, np.array(trainer.score(np.asarray(logits), validation))


def examine(
    architecture: Architecture, weights: F32, ranges: F32, parts: Sequence[Samples], timed: bool
) -> tuple[Size, list[F32]]:
    """Return the size of a trained int8 model, and the logits that its C computes for each part of the samples."""
    tflite = quantized(architecture.model, weights, ranges, parts[0])
    (built,) = host.build([compiled(tflite, Target.PORTABLE)])  # every target gives the same bits
    (given,), (output,) = built.program.graph.inputs, built.program.graph.outputs
    logits = []
    for part in parts:
        found = [built.invoke([row.reshape(given.shape)])[0] for row in quantize(part.real(), given)]
        steps = np.array(found, np.float32).reshape(len(part), architecture.classes) - np.float32(output.zero_point)
        logits.append(steps * np.float32(output.scale))
    return size_of(tflite, timed), logits


class Jobs:
    """Make calls on workers. A result is stored under a hash of the call, so it never answers another question."""

    def __init__(self, workers: Workers, folder: Path) -> None:
        self._workers, self._folder = workers, folder
        self.made = 0  # calls of `stored` that were not stored

    def fresh(self, function: Callable[..., Any], calls: Sequence[Call]) -> list[Any]:
        """Return the results in the order of the calls."""
        return [result for _, result in sorted(self._workers.map(function, calls), key=lambda pair: pair[0])]

    def stored(self, function: Callable[..., Arrays], calls: Sequence[Call]) -> list[Arrays]:
        """Do the same, but make only the calls whose results are not stored. Raises OSError."""
        paths = [self._folder / f"{_key(function, call)}.npz" for call in calls]
        results = [_load(path) for path in paths]
        missing = [number for number, result in enumerate(results) if not result]
        self.made += len(missing)
        self._folder.mkdir(exist_ok=True)
        for at, result in self._workers.map(function, [calls[number] for number in missing]):
            results[missing[at]] = result
            with whole_file(paths[missing[at]]) as partial:
                np.savez(partial, *result)
        return results


def _key(function: Callable[..., Any], call: Call) -> str:
    parts = [_FIRST_RELEASE, _REVISION, function.__name__]  # ty: ignore[missing-attribute]
    for argument in call:
        if isinstance(argument, np.ndarray):
            parts.append((argument.shape, hashlib.sha256(argument.tobytes()).hexdigest()))
        else:
            parts.append(argument.digest if isinstance(argument, Samples) else argument)
    return hashlib.sha256(repr(parts).encode()).hexdigest()[:32]


def _load(path: Path) -> Arrays:
    """Return a stored result; nothing if it is missing or damaged."""
    try:
        with path.open("rb") as file, np.lib.npyio.NpzFile(file) as archive:
            return tuple(archive.values())
    except OSError, EOFError, ValueError, zipfile.BadZipFile:
        return ()
