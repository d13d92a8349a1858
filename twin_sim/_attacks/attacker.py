"""Call an attack for each message from a liar to an honest node, and check what it returns."""

from __future__ import annotations

from collections.abc import Callable
from copy import deepcopy
from functools import partial
from typing import Any, Final

import numpy as np

from gossamer._util.user_code import definition, in_words, line_in
from gossamer.errors import RunError
from gossamer.experiment._attack import load_attack
from gossamer.job import Job
from gossamer.rules._attack_view import AttackView, Content, Observed, Traffic
from gossamer.spec.constants import PolicyKind
from gossamer.spec.nn import F32

_FIX: Final = "correct the attack, and start a new run"


class Attacker:
    """The attack of one simulation. Its file runs anew, so that its global variables start anew."""

    def __init__(self, job: Job) -> None:
        experiment = job.experiment
        self._function = partial(load_attack(experiment.faults), **deepcopy(experiment.faults.attack_options or {}))
        self._plan = job.plan
        self.liars = experiment.liar_mask
        program = experiment.policy.program
        self._sends_weights = experiment.policy.kind is not PolicyKind.CHOCO and not (
            program and "own values" in program.uses
        )

    def gaps(self, weights: Callable[[int], F32], node: int) -> F32:
        """Return a new array with what stands for the coordinates that a node does not send."""
        return weights(node).copy() if self._sends_weights else np.zeros_like(weights(node))

    def forge(self, traffic: Traffic) -> dict[int, Content | None]:
        """Return what is sent instead of some messages, by their rows; None stands for nothing. Raises RunError."""
        observed = Observed(traffic, self._plan, self.liars)
        return {
            row: self._call(AttackView(observed, liar, victim, position), observed.content(row))
            for victim, senders in sorted(observed.by_receiver.items())
            for liar, rows in senders.items()
            if observed.lies(liar) and not observed.lies(victim)
            for position, row in enumerate(rows)
        }

    def _call(self, view: AttackView, true: Content) -> Content | None:
        with np.errstate(all="ignore"):  # Under attack, weights may overflow.
            try:
                result = self._function(view)
            except MemoryError:
                raise
            except (Exception, SystemExit) as error:
                raise self._failure(view, f"failed with {in_words(error)}", error) from error
            try:
                return None if result is None else _checked(result, view.field, true)
            except ValueError as error:
                raise self._failure(view, str(error)) from None

    def _failure(self, view: AttackView, what: str, error: BaseException | None = None) -> RunError:
        file, line = definition(self._function)
        where = (error and line_in(file, error)) or f"{file}:{line}"
        return RunError(f"in round {view.round}, liar {view.liar}'s attack on {view.victim} {what}", where, _FIX)


def _checked(result: Any, field: Any, true: Content) -> Content:
    """Return a copy of a result in the types of the true message. Raises ValueError."""
    if (number := _numbers(field, "set the field to")).shape:
        raise ValueError(f"set the field to an array of shape {list(number.shape)}, not a number")
    values = _numbers(result, "returned").astype(np.float32)
    if values.shape != true.arrays.shape:
        raise ValueError(f"returned the shape {list(values.shape)}, but the message has {list(true.arrays.shape)}")
    values[np.isnan(values)] = np.inf  # Receivers reject both, but quantization defines only this one.
    return Content(float(np.float32(number)), values, true.covered)


def _numbers(given: Any, verb: str) -> np.ndarray:
    try:
        values = np.asarray(given)
    except TypeError, ValueError, RuntimeError:  # Ragged lists, and tensors that need a gradient.
        values = np.asarray(None)
    if values.dtype.kind not in "biuf":
        raise ValueError(f"{verb} a value of type {type(given).__name__}, not numbers")
    return values
