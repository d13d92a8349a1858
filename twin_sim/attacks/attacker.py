"""Call an attack for each message from a liar to an honest node, and check what it returns."""

from __future__ import annotations

import dis
from collections.abc import Callable, Mapping
from copy import deepcopy
from functools import partial
from itertools import pairwise
from types import FunctionType
from typing import Any, Final

import numpy as np

from gossamer.errors import RunError
from gossamer.experiment.attack import load_attack
from gossamer.job import Job
from gossamer.rules.attack_view import AttackView, Content, Observed, Traffic
from gossamer.rules.draft_messages import Encoder, MessageError
from gossamer.rules.nested import Path, as_array, as_tensor, container_type, filled, has_numbers, is_tensor, name_of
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
        self.reads_draft = bool(program and program.obstacles)
        self._can_return = _can_return(self._function.func)
        self._was_called = self._has_returned = False

    def end_round(self, number: int) -> None:
        """Raise RunError if this was the last round, and no call of the attack has returned a message."""
        if number + 1 == self._settings.rounds and self._was_called and not self._has_returned:
            raise self._silence("has returned None in every call of the run")

    def _silence(self, what: str) -> RunError:
        file, line = definition(self._function)
        fix = "return the forged message, or view.message for the true one, in at least one round"
        return RunError(f"the attack {what}, so its victims never get a message from a liar", f"{file}:{line}", fix)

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
        self._was_called = True
        if result is None:
            if not self._can_return:
                raise self._silence("has no `return` with a value")
            return None
        self._has_returned = True
        try:
            return self._checked(result, view.field, true)
        except ValueError as error:
            raise self._failure(view, str(error)) from None
        except MessageError as error:
            raise self._failure(view, f"returned what cannot be sent: {error.what}") from None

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
            if values.shape != true.covered.shape:
                raise ValueError(f"returned the shape {list(values.shape)}, but the message has {[len(true.arrays)]}")
            if not true.is_of_draft:
                return Content(float(field), values, true.covered)
        message = _like(result, true.arrays, ())
        if true.is_of_draft:
            encoded = Encoder(self._settings).forge(field[()], message, is_model=true.covered is not None)
            return Content(float(field), message, None, encoded)

        arrays = list(map(np.asarray, message if isinstance(message, tuple) else [message]))
        encoded = encode(field[()], arrays, self._settings.bits)
        assert self._settings.rules is not None and self._settings.rules.arrays is not None
        if not self._settings.rules.arrays.allows(arrays, len(encoded.payload)):
            shapes = ", ".join(str(list(array.shape)) for array in arrays)
            raise ValueError(
                f"returned arrays of the shapes {shapes}, outside the lengths or numbers that the class packs"
            )
        return Content(float(field), encoded.arrays, None, encoded)


def _can_return(function: object) -> bool:
    """Tell whether a call may give anything but None. Only the code of a plain function can show that it does not."""
    if not isinstance(function, FunctionType):
        return True
    return any(
        step.is_jump_target or (before.opname, before.argval) != ("LOAD_CONST", None)
        for before, step in pairwise(dis.get_instructions(function))
        if step.opname.startswith("RETURN_")
    )


def _like(given: Any, true: Any, path: Path) -> Any:
    """Convert a part of a result to the type that the true message has there. Raises ValueError.

    A dict or a list may lack items, or have others, which stay as they are.
    """
    if (kind := container_type(true)) is None:
        return _numbers_like(given, true, name_of(path)) if has_numbers(true) else given
    where = f"for {name_of(path)}" if path else "as the message is"
    if issubclass(kind, dict):
        if not isinstance(given, Mapping):
            raise ValueError(f"did not return a dict, {where}")
        pairs = given.items()
        return filled(kind, ((key, _like(one, true[key], (*path, key)) if key in true else one) for key, one in pairs))
    if not isinstance(given, tuple | list) or (kind is not list and len(given) != len(true)):
        raise ValueError(f"did not return {'a list' if kind is list else f'a tuple of {len(true)} arrays'}, {where}")
    return filled(kind, (_like(one, true[at], (*path, at)) if at < len(true) else one for at, one in enumerate(given)))


def _numbers_like(given: Any, true: Any, name: str) -> Any:
    if type(true) is int and isinstance(given, int):  # It may have any size.
        return int(given)
    like = np.asarray(0) if type(true) is int else as_array(true)
    array = _numbers(given, "returned", "biufc" if like.dtype.kind == "c" else "biuf")
    if array.ndim != like.ndim:
        raise ValueError(f"returned {array.ndim} dimensions for {name}, but the message has {like.ndim}")
    converted = _floats(array, like.dtype) if like.dtype.kind in "fc" else array.astype(like.dtype)
    if like.dtype.kind not in "fc" and not np.array_equal(converted, array):
        raise ValueError(f"returned values for {name} that do not fit its type {like.dtype}")
    if is_tensor(true):
        return as_tensor(converted, true.dtype, true.device)
    if isinstance(true, np.ndarray):
        return converted
    return converted[()] if isinstance(true, np.generic) else converted.item()


def _floats(array: Array, dtype: Any = np.float32) -> Array:
    """Return a copy with infinity for NaN. Receivers reject both, but quantization defines only the former."""
    values = array.astype(dtype, order="C")
    np.copyto(values, np.inf, where=np.isnan(values))
    return values


def _numbers(given: Any, verb: str, kinds: str = "biuf") -> Array:
    try:
        values = as_array(given)
    except TypeError, ValueError, RuntimeError:  # Ragged lists, and sparse tensors.
        values = np.asarray(None)
    if values.dtype.kind not in kinds:
        raise ValueError(f"{verb} a value of type {type(given).__name__}, not numbers")
    return values
