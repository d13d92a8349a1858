"""Let the firmware core call drafts: a `gs_rules_t` whose functions are Python, and verbs that call the core."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import cache, partial
from pathlib import Path
from typing import Any, Final

import numpy as np

from gossamer.errors import CoreError
from gossamer.job import Job
from gossamer.native import FIRMWARE, declarations
from gossamer.rules import Rules, RulesFaultError
from gossamer.rules.author import F32, State
from gossamer.rules.declare import Fields
from gossamer.rules.draft_messages import Encoder
from gossamer.rules.drafts.lent_module import LentModule
from gossamer.rules.drafts.program import Draft
from gossamer.rules.drafts.runner import Runner
from gossamer.rules.program import layers_of
from gossamer.rules.table import ARRAYS, BY_SAMPLE, ENTRIES, FACTS, SETTABLE
from gossamer.spec.array_message import Encoded
from gossamer.spec.constants import RULES_FAULTS
from gossamer.spec.settings import Settings
from gossamer.twin_sim.native_nodes import too_long

_FAULT_NAMES: Final = {number: name for name, (number, _) in RULES_FAULTS.items()}
_MOST: Final = 2**32 - 1  # steps, and GS_RULES_LAST
_AHEAD_VALUES: Final = 2**24  # of a node's messages

Schedule = Callable[[int, Callable[[], Any]], Any]  # runs a node's call, and returns its result


@cache
def rules_interface(core: Path) -> tuple[Any, Any]:
    """Return cffi's (ffi, lib) for what rules see of a core that has been built."""
    import cffi

    ffi = cffi.FFI()
    for header in "node/base/gs_rng.h", "node/rules/gs_rules.h", "port/native/gs_native_drafts.h":
        ffi.cdef(declarations(FIRMWARE / header))
    return ffi, ffi.dlopen(str(core))


class _Core(Rules):
    """One node of the firmware core, during a call of its rules. Draws and layers are computed as for numpy's."""

    view: Any  # gs_rules_node_t *

    def __init__(self, ffi: Any, lib: Any, state: State) -> None:
        self._ffi, self._lib, self._state = ffi, lib, state
        self._where = ffi.new("char[]", b"")

    def _do(self, verb: str, *arguments: Any) -> Any:
        view = self.view
        view.steps = _MOST
        result = getattr(self._lib, f"gs_rules_{verb}")(view, *arguments, self._where)
        if view.fault:
            name, view.fault, view.failed_at = _FAULT_NAMES[view.fault], 0, self._ffi.NULL
            raise RulesFaultError(name)
        return result

    def _floats(self, values: F32) -> tuple[Any, int]:
        return self._ffi.from_buffer("float[]", values), len(values)

    def peer(self, place: Any) -> Any:
        return self._do("peer", place)

    def compute(self) -> None:
        self._do("compute")

    def backward(self) -> None:
        self._do("backward")

    def validate(self) -> Any:
        return self._do("validate")

    def read(self, message: Any, out: F32) -> Any:
        return self._do("read", message, *self._floats(out))

    def message(self, message: Any) -> Any:
        """Return a copy of a message that has no gaps: a model, or the bytes of anything else."""
        length = self._ffi.new("uint32_t *")
        if payload := self._lib.gs_native_waiting_payload(self.view, message, length):
            return np.frombuffer(self._ffi.buffer(payload, length[0]), np.uint8).copy()
        self.read(message, values := np.empty(self.view.parameters, np.float32))
        return values

    def _pack_encoded(self, weight: np.float32, encoded: Encoded) -> Any:
        if number := self._lib.gs_native_pack_payload(self.view, encoded.payload, len(encoded.payload)):
            return number
        raise too_long(encoded.payload)

    def falsified(self, values: F32, first: int) -> F32:
        """Return what the node sends instead of some floats if it is a liar."""
        told = values.copy()
        self._lib.gs_native_falsify(self.view, *self._floats(told), first)
        return told

    def field(self, message: Any) -> Any:
        return self._do("field", message)

    def sender(self, message: Any) -> Any:
        return self._do("sender", message)

    def arrived(self, message: Any) -> Any:
        return self._do("arrived", message)

    def rank(self) -> None:
        self._lib.gs_rules_rank(self.view)

    def pack_part(self, part: Any, weight: Any, values: F32 | None = None) -> Any:
        if values is None:
            return self._do("pack", part, weight)
        return self._do("pack_from", part, weight, *self._floats(values))

    def pack_units(self, part: Any, first: Any, end: Any, weight: Any, values: F32 | None = None) -> Any:
        if values is None:
            return self._do("pack_units", part, first, end, weight)
        return self._do("pack_units_from", part, first, end, weight, *self._floats(values))

    def send(self, place: Any, part: Any = None) -> None:
        self._do("send", place, _MOST if part is None else part)

    def ask(self, place: Any, part: Any) -> None:
        self._do("ask", place, part)

    def asked(self, place: Any, part: Any) -> bool:
        return bool(self._do("asked", place, part))


def _fact(name: str) -> property:
    member = "id" if name == "node" else name
    assign = (lambda core, value: setattr(core.view, member, value)) if name in SETTABLE else None
    return property(lambda core: getattr(core.view, member), assign)


def _array(name: str) -> property:
    def get(core: _Core) -> Any:
        count = core.view.batch_outputs if name in BY_SAMPLE else core.view.parameters
        return np.frombuffer(core._ffi.buffer(getattr(core.view, name), 4 * count), "u4" if name == "order" else "f4")

    return property(get)


_Node: Final[type[_Core]] = type("_Node", (_Core,), {n: _fact(n) for n in FACTS} | {n: _array(n) for n in ARRAYS})


class DraftCalls:
    """The functions of one draft for all nodes of a simulation."""

    def __init__(self, job: Job, role: str, draft: Draft, core: Path, schedule: Schedule) -> None:
        self._ffi, self._lib = rules_interface(core)
        self._draft, self._values = draft.anew(), job.experiment.own_values(role)
        self._schedule, self._layers = schedule, layers_of(job.experiment.network, 0)
        self._seed, self._parts = job.experiment.experiment.seed, int(job.config["rules_parts"])
        is_lossless = job.experiment.experiment.pace == "lockstep" and job.plan.leaves_frames_alone
        self._reads_ahead = is_lossless and "message" in draft.uses and not draft.indexed and self._parts == 1
        self._settings = Settings.from_words(job.config)
        self._liars_falsify = job.experiment.faults.lie != "none" and not draft.needs["tells_lies"]
        self._nodes: dict[int, tuple[Runner, _Core]] = {}
        self._held: list[Any] = []  # what the table points to
        self._job, self.hooks = job, draft.hooks
        self._facts: dict[int, Rules] = {}  # for the hooks, which run between the calls of the core and after the last

    def fill(self, row: Any) -> None:
        """Write the class into its gs_rules_class_t, as `rules/c/classes.py` does for a translated one."""
        draft, count = self._draft, len(self._draft.metrics)
        texts: Mapping[str, str | None] = {
            "name": draft.name,
            "sets_steps_at": draft.sets_steps_at,
            "scored_at": draft.scored_at,
            **{f"{entry}_writes_at": where for entry, where in draft._blamed.items()},
        }
        pointers = {name: self._ffi.new("char[]", text.encode()) for name, text in texts.items() if text}
        pointers["metrics"] = self._ffi.new("uint32_t[]", list(range(count)))
        functions: dict[str, Any] = {"kept_bytes": lambda view: 4 * count, "scratch_bytes": lambda view: 0}
        functions |= {entry: partial(self._enter, entry) for entry in draft.entries}
        if draft.scored:
            functions["scored"] = partial(self._scored, draft.scored)
            row.trains_scored = draft.trains_scored
        for name, function in functions.items():
            pointers[name] = self._ffi.callback(self._ffi.typeof(getattr(row, name)), function)
        if draft.needs["needs_targets"]:
            pointers["write_targets"] = self._ffi.addressof(self._lib, "gs_rules_write_targets")
        if draft.sets_samples:
            pointers["lower_samples"] = self._ffi.addressof(self._lib, "gs_rules_lower_samples")
        self._held.append(pointers)
        for name, value in {**pointers, **draft.needs, "hash": draft.hash, "metric_count": count}.items():
            setattr(row, name, value)

    def fields(self, node: int) -> Fields:
        """Return what a node's instance keeps."""
        return self._nodes[node][0].fields() if node in self._nodes else {}

    def call_hook(self, node: int, name: str, *arguments: Any) -> Any:
        """Call `loss` or `predict` of a node's instance."""
        return self._nodes[node][0].call_hook(self._facts[node], name, *arguments)

    def _note_facts(self, core: _Core) -> None:
        if self.hooks:
            facts = self._facts.setdefault(core.view.id, object.__new__(Rules))
            vars(facts).update({name: getattr(core, name) for name in FACTS}, _state=core._state)

    def _scored(self, name: str, view: Any) -> Any:
        """Return the address of a node's scored array, which its runner keeps alive until the next call."""
        if view.id not in self._nodes:
            return self._ffi.NULL
        find = partial(self._nodes[view.id][0].scored, name)
        try:
            array = find()  # This runs none of the author's methods, so the node need not wait for its turn.
        except CoreError:
            array = self._schedule(view.id, find)  # An error can reach the caller only in this way.
        return self._ffi.NULL if array is None else self._ffi.cast("float *", array.ctypes.data)

    def _enter(self, entry: str, view: Any, *given: Any) -> float | None:
        runner, core = self._nodes.get(view.id, (None, None))
        if runner is not None and core is not None and entry == "begin_round":
            runner.new_round()
            core._state.next = 0
            if entry not in self._draft.declared.entries:  # So this node need not wait for its turn.
                core.view = view
                self._note_facts(core)
                return None
        if runner is not None and core is not None and entry == "merge" and self._reads_ahead:
            core.view = view  # This thread decodes while the node before has its turn.
            count = min(view.messages, _AHEAD_VALUES // view.parameters)
            runner.offer(core.message(index) for index in range(count))
        result = self._schedule(view.id, partial(self._call, entry, view, given))
        return float(result or 0) if ENTRIES[entry].result == "f32" else None

    def _call(self, entry: str, view: Any, given: tuple[Any, ...]) -> Any:
        if view.id not in self._nodes:
            state = State(self._seed, view.rng.stream, view.id, self._parts, view.parameters, steps=2**62)
            state.layers, state.sends_arrays = self._layers, self._draft.sends_arrays
            node = _Node(self._ffi, self._lib, state)
            state.encoder = Encoder(self._settings, node.falsified if view.lies and self._liars_falsify else None)
            self._nodes[view.id] = self._draft.runner(self._values), node
            if self.hooks:
                self._nodes[view.id][0].lend(LentModule(self._job.learner, view.id))
        runner, core = self._nodes[view.id]
        core.view = view
        self._note_facts(core)
        result = runner.call(core, entry, *given)
        self._note_facts(core)
        if runner.metrics:
            words = b"".join(value.tobytes() for value in runner.metrics.values())
            self._ffi.memmove(view.kept, words, len(words))
        return result
