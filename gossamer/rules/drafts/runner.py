"""Call the methods of one node's draft, in either engine, and report its errors with the author's traceback."""

from __future__ import annotations

import traceback
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import numpy as np

from gossamer.errors import CoreError
from gossamer.rules.author import F32, Rules
from gossamer.rules.declare import Declared, Fields
from gossamer.rules.drafts.declarations import Declarations, length_of, names_in, sides_of
from gossamer.rules.drafts.interface import Access, InterfaceError, instance_of
from gossamer.rules.drafts.lent_module import LentModule
from gossamer.rules.errors import RulesFaultError
from gossamer.rules.reading.imported import noting_files
from gossamer.rules.table import ENTRIES
from gossamer.spec.constants import CORE_ERRORS
from gossamer.util.user_code import authors_traceback

_OURS: Final = str(Path(__file__).parent)
_NUMBERS: Final = np.ndarray | np.generic | int | float


class Runner:
    """One node's instance of a draft. It is made in the node's first call, so that `__init__` can read the node."""

    def __init__(
        self, cls: type[Rules], declared: Declarations, values: Mapping[str, Any], gaps: set[bool], opened: set[str]
    ) -> None:
        self._declared, self._values = declared, values
        self._opened = opened  # gets the files that the author's code reads
        self._access = Access(declared.role, declared.usage.places, gaps)
        self._draft = instance_of(cls, self._access)
        self._has_begun = False
        self._is_new_round = True
        self._peers: list[int] = []
        fields = declared.fields.items()
        self._scratch = [name for name, one in fields if one.home == "scratch"]
        self._kept = [name for name, one in fields if one.home == "kept"]
        self._by_peers = [name for name, one in fields if one.home != "option" and _names_peers(one)]
        self._metrics = [name for name, one in fields if one.metric]
        self.metrics: dict[str, Any] = {}  # their values after the last call
        self._scored: F32 | None = None  # The scored array, as it was converted since the last call.
        self._where, self._parameters = "", 0  # of the last call

    def new_round(self) -> None:
        """Note that a round begins. This runs none of the author's code."""
        self._is_new_round, self._access.has_ranked = True, False

    def call(self, core: Rules, entry: str, *given: Any) -> np.float32 | None:
        """Call a method on this node, if the class defines it. Raises CoreError."""
        access = self._access
        access.calling, self._scored = core, None
        self._where, self._parameters = f"node {core.node}, round {core.round}", int(core.parameters)
        try:
            # An engine may have changed numpy's defaults.
            with np.errstate(all="warn", under="ignore"), noting_files() as names:
                self._prepare()
                result = self._call(entry, given) if entry in self._declared.entries else None
                self.metrics = {name: self._metric(name) for name in self._metrics}
                self._opened |= names
                return result
        except CoreError:  # It is the schedule's, whose `see_gradient` runs within the policy's `compute`.
            raise
        except Exception as error:
            said = f"{self._declared.cls.__name__}.{access.entry}\n{describe(error)}"
            raise CoreError(CORE_ERRORS["RULES_FAULT"][0], self._where, None, said) from error
        finally:
            access.calling, access.arrays, access.decoded = None, {}, {}
            if access.module is not None:
                access.module.end_call()

    def lend(self, module: LentModule) -> None:
        """Give the instance its node's model as a module."""
        self._access.module = module

    def call_hook(self, facts: Rules, name: str, *arguments: Any) -> Any:
        """Call `loss` or `predict`, perhaps from within another method. They can read only the node's `facts`."""
        access = self._access
        around = access.calling, access.entry, access.arrays
        access.calling, access.entry, access.arrays = facts, name, {}
        try:
            return getattr(self._draft, name)(*arguments)
        except Exception as error:
            said = f"{self._declared.cls.__name__}.{name}\n{authors_traceback(error)}"
            where = f"node {facts.node}, round {facts.round}"
            raise CoreError(CORE_ERRORS["RULES_FAULT"][0], where, None, said) from error
        finally:
            access.calling, access.entry, access.arrays = around

    def scored(self, name: str) -> F32 | None:
        """Return the scored array as float32 [P], or None if the class has not assigned it yet. Raises CoreError."""
        if self._scored is None and (value := vars(self._draft).get(name)) is not None:
            with suppress(ValueError, TypeError, RuntimeError), np.errstate(over="ignore"):
                if (array := np.asarray(value)).dtype.kind == "f" and array.shape == (self._parameters,):
                    self._scored = np.require(array, np.float32, ["C", "W", "E"])
            if self._scored is None and not (np.isscalar(value) and value == 0):
                is_array = isinstance(value, np.ndarray)
                found = f"{value.dtype} of shape {value.shape}" if is_array else f"a {type(value).__name__}"
                what = f"the scored `{name}` is {found}, and not a vector of {self._parameters} floats like `w`"
                said = f"{self._declared.line_of('scored')}: {what}"
                raise CoreError(CORE_ERRORS["RULES_FAULT"][0], self._where, "correct it", said)
        return self._scored

    def fields(self) -> Fields:
        """Return the declared kept fields, and the numbers and arrays among the attributes that the class assigns."""
        others = {*self._values, *self._scratch}
        own = {name: value for name, value in vars(self._draft).items() if name not in others}
        found = {name: np.asarray(value) for name, value in own.items() if isinstance(value, _NUMBERS)}
        return {name: array for name, array in found.items() if array.dtype.kind in "biuf"}

    def offer(self, messages: Iterable[Any]) -> None:
        """Keep the first waiting messages for the next `merge`. They must have no gaps."""
        self._access.decoded = dict(enumerate(messages))

    def planner(self, core: Rules) -> Rules:
        """Return the instance for the methods that plan memory, on a node that never runs."""
        self._access.calling = core
        self._prepare()
        return self._draft

    def _call(self, entry: str, given: tuple[Any, ...]) -> np.float32 | None:
        access, kinds = self._access, ENTRIES[entry].arguments
        access.entry = entry
        arguments = (np.float32(one) if kind == "f32" else int(one) for kind, one in zip(kinds, given, strict=True))
        result = getattr(self._draft, entry)(*arguments)
        if ENTRIES[entry].result == "none" and isinstance(result, np.ndarray | np.floating | float):
            raise InterfaceError(f"the node ignores what {entry} returns", None, "assign self.w, gradient or rate")
        changed = access.arrays.get("logit_gradient")
        if changed is not None and "backward" not in self._declared.usage.places:
            if not np.array_equal(changed, access.core.logit_gradient, equal_nan=True):
                raise InterfaceError("changing `logit_gradient` has no effect", None, "call self.backward() after it")
        access.write_back()
        return np.float32(float(result)) if ENTRIES[entry].result == "f32" else None

    def _prepare(self) -> None:
        access = self._access
        renewed = self._scratch if self._is_new_round else []
        if self._by_peers and (peers := self._ids_by_place()) != self._peers:
            self._peers, renewed = peers, [*renewed, *self._by_peers]
        self._is_new_round = False
        if self._has_begun:
            self._renew(renewed)
            return
        self._has_begun = True
        for name, value in self._values.items():
            is_float = self._declared.fields[name].type is np.float32
            vars(self._draft)[name] = np.array(value, np.int64) if isinstance(value, tuple) else value
            vars(self._draft).update({name: np.float32(value)} if is_float else {})
        self._renew([*self._kept, *self._scratch])
        self._draft.__init__()
        access.write_back()
        access.arrays = {}

    def _ids_by_place(self) -> list[int]:
        """List the peers, and the nodes that only send to this one if the class gets their places."""
        core, ids = self._access.core, []
        meets_sources = "sender" in self._declared.usage.places or "heard" in self._declared.entries
        with suppress(RulesFaultError):
            for place in range(core.peers_max if meets_sources else core.peers):
                ids.append(int(core.peer(place)))
        return ids

    def _renew(self, names: list[str]) -> None:
        core = self._access.core
        for name in names:
            one = self._declared.fields[name]
            is_whole = one.type in (np.uint16, np.uint32, np.int32)
            if one.size is None:
                vars(self._draft)[name] = int(one.value) if is_whole else one.type(one.value)
                continue
            known = {"peers": len(self._peers), "nodes": int(core.nodes), "parameters": int(core.parameters)}
            known |= {"layers": len(core._state.layers), **self._values}
            shape = [length_of(side, known) for side in sides_of(one)]
            vars(self._draft)[name] = np.full(shape, one.value, np.int64 if is_whole else one.type)

    def _metric(self, name: str) -> Any:
        value = np.asarray(getattr(self._draft, name)).item()
        try:
            return metric_type(self._declared.fields[name])(value)
        except OverflowError:
            raise InterfaceError(f"the metric `{name}` cannot be {value}", None, "declare it with float") from None


def metric_type(declared: Declared) -> Any:
    """Return the type in which a node reports a metric."""
    return {np.uint32: np.uint32, bool: np.uint32, np.int32: np.int32}.get(declared.type, np.float32)


def _names_peers(declared: Declared) -> bool:
    return any("peers" in names_in(side) for side in sides_of(declared))


def describe(error: BaseException) -> str:
    """Return an error's traceback without the frames that lead to the author's code, and those within a verb."""
    described = traceback.TracebackException.from_exception(error)
    frames = list(described.stack)
    while frames and frames[0].filename.startswith(_OURS):
        del frames[0]
    own = next((at for at, frame in enumerate(frames) if frame.filename.startswith(_OURS)), len(frames))
    described.stack = traceback.StackSummary.from_list(frames[:own])
    return "".join(described.format()).rstrip()
