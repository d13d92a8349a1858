"""Call an attack for each message from a liar to an honest node, and check what it returns."""

from __future__ import annotations

from collections.abc import Callable
from copy import deepcopy
from functools import partial
from typing import Any, Final

import numpy as np

from gossamer.errors import RunError
from gossamer.experiment.attack import load_attack
from gossamer.job import Job
from gossamer.rules.attack_view import AttackView, Content, Observed, Traffic, each_array
from gossamer.spec.array_message import Array, encode
from gossamer.spec.constants import PolicyKind
from gossamer.spec.nn import F32
from gossamer.spec.settings import Settings
from gossamer.util.user_code import definition, in_words, line_in

_FIX: Final = "correct the attack, and start a new run"


class Attacker:
    """The attack of one simulation. Its file runs anew, so that its global variables start anew."""

    def __init__(self, job: Job) -> None:
        experiment = job.experiment
        self._function = partial(load_attack(experiment.faults), **deepcopy(experiment.faults.attack_options or {}))
        self._plan = job.plan
        self._settings = Settings.from_words(job.config)
        self._liars = frozenset(np.flatnonzero(experiment.liar_mask).tolist())
        program = experiment.policy.program
        self._sends_weights = experiment.policy.kind is not PolicyKind.CHOCO and not (
            program and "own values" in program.uses
        )

    def gaps(self, weights: Callable[[int], F32], node: int) -> F32:
        """Return a new array with what stands for the coordinates that a node does not send."""
        return weights(node).copy() if self._sends_weights else np.zeros_like(weights(node))

    def forge(self, traffic: Traffic) -> dict[int, Content | None]:
        """Return what is sent instead of some messages, by their rows; None stands for nothing. Raises RunError."""
        observed = Observed(traffic, self._plan, self._liars)
        with np.errstate(all="ignore"):  # Under attack, weights may overflow.
            return {
                row: self._call(AttackView(observed, liar, victim, position), observed.content(row))
                for victim, senders in sorted(observed.by_receiver.items())
                for liar, rows in senders.items()
                if liar in observed.liars and victim not in observed.liars
                for position, row in enumerate(rows)
            }

    def _call(self, view: AttackView, true: Content) -> Content | None:
        try:
            result = self._function(view)
        except MemoryError:
            raise
        except (Exception, SystemExit) as error:
            if isinstance(error, RunError) and error.where == "faults.attack":  # A shipped attack has refused.
                raise
            raise self._failure(view, f"failed with {in_words(error)}", error) from error
        try:
            return None if result is None else self._checked(result, view.field, true)
        except ValueError as error:
            raise self._failure(view, str(error)) from None

    def _failure(self, view: AttackView, what: str, error: BaseException | None = None) -> RunError:
        file, line = definition(self._function)
        where = (line_in(file, error) if error else None) or f"{file}:{line}"
        return RunError(
            f"in round {view.round}, the attack of node {view.liar} on node {view.victim} {what}", where, _FIX
        )

    def _checked(self, result: Any, given_field: Any, true: Content) -> Content:
        """Return a copy of a result in the types of the true message. Raises ValueError."""
        field = _numbers(given_field, "set the field to").astype(np.float32)
        if field.shape:
            raise ValueError(f"set the field to an array of shape {list(field.shape)}, not a number")
        if true.covered is not None:
            values = _floats(_numbers(result, "returned"))
            if values.shape != true.arrays.shape:
                raise ValueError(f"returned the shape {list(values.shape)}, but the message has {[len(true.arrays)]}")
            return Content(float(field), values, true.covered)

        like = each_array(true.arrays)
        if len(like) > 1 and not (isinstance(result, tuple | list) and len(result) == len(like)):
            raise ValueError(f"did not return a tuple of {len(like)} arrays, as the message is")
        given = result if len(like) > 1 else (result,)
        arrays = [_array_like(*one) for one in zip(given, like, range(len(like)), strict=True)]
        encoded = encode(np.float32(float(field)), arrays, self._settings.bits)
        assert self._settings.rules is not None and self._settings.rules.arrays is not None
        if not self._settings.rules.arrays.allows(arrays, len(encoded.payload)):
            shapes = ", ".join(str(list(array.shape)) for array in arrays)
            raise ValueError(
                f"returned arrays of the shapes {shapes}, outside the lengths or numbers that the class packs"
            )
        return Content(float(field), encoded.arrays, None, encoded)


def _array_like(given: Any, true: Array, position: int) -> Array:
    """Convert one array of a result to the type of the true one. Raises ValueError."""
    array = _numbers(given, "returned")
    if array.ndim != true.ndim:
        raise ValueError(f"returned {array.ndim} dimensions for array {position}, but the message has {true.ndim}")
    if true.dtype.kind == "f":
        return _floats(array)
    if not np.array_equal(converted := array.astype(true.dtype), array):
        raise ValueError(f"returned values for array {position} that do not fit its type {true.dtype}")
    return converted


def _floats(array: Array) -> F32:
    """Return a copy with infinity for NaN. Receivers reject both, but quantization defines only the former."""
    values = array.astype(np.float32, order="C")
    np.copyto(values, np.inf, where=np.isnan(values))
    return values


def _numbers(given: Any, verb: str) -> Array:
    try:
        values = np.asarray(given)
    except TypeError, ValueError, RuntimeError:  # Ragged lists, and tensors that need a gradient.
        values = np.asarray(None)
    if values.dtype.kind not in "biuf":
        raise ValueError(f"{verb} a value of type {type(given).__name__}, not numbers")
    return values
