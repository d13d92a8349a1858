"""Fit the outputs of given weights to a fleet that names their numbered classes, or has more classes."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Final

import numpy as np

from gossamer.errors import RunError
from gossamer.experiment import as_toml_line
from gossamer.fleet.config.weights import with_outputs
from gossamer.fleet.image.weights_file import Given, mean_of

_UNTAUGHT_LOGITS: Final = 2  # An added class starts this far below the mean of the others.


def for_classes(given: Given, classes: tuple[str, ...]) -> Given:
    """Return the weights for a fleet's classes, or unchanged if they have others. Raises RunError."""
    are_numbered = all(map(_is_number, given.classes))
    if are_numbered and len(classes) >= len(given.classes) and not any(map(_is_number, classes)):
        given = _named(given, classes)
    return _with_added(given, classes) if set(given.classes) < set(classes) else given


def _is_number(name: str) -> bool:
    return re.fullmatch(r"[+-]?[0-9]+", name) is not None


def _named(given: Given, classes: tuple[str, ...]) -> Given:
    """Give the outputs the first names, in order."""
    names = dict(zip(given.classes, classes, strict=False))
    pairs = ", ".join(f"{number} is {name!r}" for number, name in names.items())
    return replace(
        given,
        classes=tuple(names.values()),
        outlines={names[number]: outline for number, outline in given.outlines.items() if number in names},
        trained_on=given.trained_on.renamed(names),
        notes=(*given.notes, f"their labels are named in the order of fleet.classes: {pairs}"),
    )


def _with_added(given: Given, classes: tuple[str, ...]) -> Given:
    """Add an output for each class that the weights lack. Until it is taught, it never wins."""
    if (model := with_outputs(given.model, len(classes))) is None:
        fix = f"write classes = {as_toml_line(given.classes)}, or train again with a dense last layer"
        raise RunError("cannot take an added class, because its last layer is not dense", None, fix)
    (_, matrix), (_, biases) = given.network.tensors[-2:]
    rows = list(np.column_stack([given.weights[matrix].reshape(len(given.classes), -1), given.weights[biases]]))
    untaught = mean_of(rows)
    untaught[-1] -= _UNTAUGHT_LOGITS
    last = np.array([rows[given.classes.index(name)] if name in given.classes else untaught for name in classes])
    weights = np.concatenate([given.weights[: matrix.start], last[:, :-1].ravel(), last[:, -1]])
    added = tuple(name for name in classes if name not in given.classes)
    return replace(given, weights=weights, model=model, classes=classes, added=added)
