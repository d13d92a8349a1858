"""Load a rule class for an experiment: translated if that is possible, and otherwise as a draft."""

from __future__ import annotations

import ast
import copy
import sys
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from typing import Any, Final, Self

import numpy as np

from gossamer.rules.author import F32, Rules, State
from gossamer.rules.checking.left_out import hook_problems, left_out
from gossamer.rules.declare import TYPE_NAMES, Declared, Fields
from gossamer.rules.drafts.declarations import Declarations
from gossamer.rules.drafts.interface import with_interface
from gossamer.rules.drafts.lent_module import MEMBERS
from gossamer.rules.drafts.live import live_object
from gossamer.rules.drafts.runner import Runner, metric_type
from gossamer.rules.drafts.siblings import sibling_names, sibling_texts
from gossamer.rules.drafts.usage import usage_of
from gossamer.rules.errors import RulesError, RulesProblem, Source
from gossamer.rules.identity import Label, hash_of
from gossamer.rules.layout import needs_of
from gossamer.rules.node import Node
from gossamer.rules.program import Option, Plan, Program, Role, load_with
from gossamer.rules.reading.classes import ReadClass
from gossamer.rules.reading.file import class_of_run, read_text
from gossamer.rules.reading.imported import noting_files, state_of
from gossamer.rules.reading.texts import ClassText
from gossamer.rules.reading.without_running import is_trusted, trusting
from gossamer.rules.table import ENTRIES, OF_MODELS, PLANS
from gossamer.spec.constants import RULES_FAULTS
from gossamer.util.code_copy import USER_CODE_LOCK, CodeCopy

_UNLIMITED: Final = 2**62  # steps
_DRAFTS: Final[dict[tuple[Path, str, int, CodeCopy | None], Draft]] = {}
_FOLDERS: Final[set[str]] = set()  # that were put on the import path


class Draft(Program):
    """A class that only the simulator can run. Its `read` holds nothing but the metrics, which a node reports.

    It runs on `code`, a copy of the user's modules that it imports. That is a study's copy, or else made here.
    """

    def __init__(
        self, path: Path, name: str, text: str, role: Role, obstacles: Sequence[RulesProblem], code: CodeCopy | None
    ) -> None:
        self.code, self._text, source = code or present_code(path, text), text, Source.of(path.name, text)
        with self.code.imported(anew=True):
            self.meaning = draft_hash(path, name, text)  # Only its text shows what it does.
            self._digests = [self.meaning]
            with noting_files() as self._opened:
                cls = class_of_run(path, text, name)
            usage = usage_of(cls, {str(path): text})
        self._opened_state = state_of(self._opened)
        self.code = code or self.code.with_opened(self._opened, path)
        classes = [n for n in ast.walk(ast.parse(text)) if isinstance(n, ast.ClassDef) and n.name == cls.__name__]
        written = classes[-1] if classes else ast.parse(f"class {name}: ...").body[0]
        assert isinstance(written, ast.ClassDef)
        self.declared = declared = Declarations(cls, role, usage, ClassText(source, {}, str(path), written))
        if mistakes := declared.mistakes():
            raise RulesError(mistakes)
        reported = {key: Declared("kept", metric_type(one), metric=True) for key, one in declared.fields.items()
                    if one.metric}  # fmt: skip
        super().__init__(ReadClass(cls, source, reported, {}, texts=(declared.text,)), role, f"{path}:{name}", path)
        self._class_name = name
        listed = {one.what for one in obstacles}  # The reader stops before it looks for hooks.
        hooks = [one for one in hook_problems([declared.text], usage.hooks) if one.what not in listed]
        self.obstacles = tuple(sorted([*obstacles, *hooks]) if hooks else obstacles)
        self._gaps: set[bool] = set()
        self.opened_later: set[str] = set()  # by its methods; the results of `anew` add to the same set
        self.entries = frozenset({*declared.entries, "begin_round"})  # The first round calls `__init__`.
        self.uses, self.hooks = frozenset(usage.places), frozenset(usage.hooks)
        self.needs = needs_of(self.uses, self.entries, "send_all" in self.uses and "send" not in self.uses)
        self.indexed, self.asks, self.ranks = (verb in self.uses for verb in ("pack_units", "ask", "rank"))
        self.sets_steps_at = declared.line_of("begin_round") if "set local_steps" in self.uses else None
        self.sets_samples = "set samples" in self.uses
        self.sends_arrays = "merge" in self.entries and "own values" in self.uses and OF_MODELS.isdisjoint(self.uses)

    def __reduce__(self) -> Any:
        return Draft, (self.path, self._class_name, self._text, self.role, self.obstacles, self.code)

    @property
    def is_live(self) -> bool:
        """Whether the run calls a notebook's own class, which shares the notebook's modules."""
        return live_object(self._text) is not None

    def is_current(self) -> bool:
        """Tell whether its modules, and the files that running them has read, are unchanged."""
        assert self.path is not None
        is_same = present_code(self.path, self._text).modules == self.code.modules
        return is_same and state_of(self._opened) == self._opened_state

    @cached_property
    def _blamed(self) -> dict[str, str]:
        changing = [name for name in self.declared.entries if "set w" in ENTRIES[name].may]
        changing = changing if self.role == "policy" else [name for name in changing if name == "see_gradient"]
        return {name: self.declared.line_of(name) for name in changing}

    @cached_property
    def warnings(self) -> tuple[RulesProblem, ...]:
        """Attributes that look like misspelt names of the node."""
        return tuple(self.declared.warnings())

    @cached_property
    def options(self) -> tuple[Option, ...]:
        """The options that an experiment can set."""
        fields = [(name, one) for name, one in self.declared.fields.items() if one.home == "option"]
        return tuple(Option(name, _option_type(one), one.value, one.low, one.high) for name, one in fields)

    def most_sends(self, values: Mapping[str, Any], peers: int) -> None:
        """Return None, since the text does not show it."""

    def _with_arrays(self, plan: Plan, known: Mapping[str, int]) -> Plan:
        return replace(plan, largest_part=known["parameters"], sends_anything=True)

    def anew(self) -> Self:
        """Return the class for another simulation, whose file runs again, so that its global variables start anew."""
        fresh = copy.copy(self)
        vars(fresh).pop("_class", None)
        fresh._gaps = set()
        return fresh

    def alone(self) -> Self:
        """Return the class without its part in sharing: nodes call only `__init__`, `begin_round` and the hooks."""
        quiet = self.anew()
        quiet.declared, quiet.entries = replace(self.declared, called=("begin_round",)), frozenset({"begin_round"})
        quiet.needs = needs_of(self.uses, quiet.entries, False)
        quiet.asks = quiet.sends_arrays = False
        vars(quiet).pop("_blamed", None)
        return quiet

    @cached_property
    def _class(self) -> type[Rules]:
        assert self.path is not None
        with self.code.imported():  # A simulation that has started provides fresh modules.
            cls = live_object(self._text) or class_of_run(self.path, self._text, self._class_name)
        return self._with_interface(cls)

    def _with_interface(self, cls: type[Rules]) -> type[Rules]:
        arrays = [name for name, one in self.declared.fields.items() if one.home != "option" and one.size is not None]
        return with_interface(
            cls, self.declared.usage.hidden, arrays, {name: MEMBERS[name] for name in self.declared.usage.lent}
        )

    def runner(self, values: Mapping[str, Any]) -> Runner:
        """Return one node's instance of the class."""
        return Runner(self._class, self.declared, values, self._gaps, self.opened_later)

    def _planner(self, known: Mapping[str, Any], values: Mapping[str, Any], state: State) -> Rules:
        if state.parts > 1 and "pack" in self.uses:
            source, at = self.declared.usage.places["pack"]
            raise RulesError([source.problem(at, *RULES_FAULTS["WHOLE"][1].split("; ", 1))])
        core = _Planning()
        core._state = state
        vars(core).update(known, layers=len(state.layers), w=np.zeros(known["parameters"], np.float32))
        core.packs = max(self.declared.usage.packs, state.parts)
        cls = self.declared.cls
        if all(getattr(cls, name) is getattr(Rules, name) for name in PLANS):
            return core
        with self.code.imported(anew=True):
            return Runner(self._with_interface(cls), self.declared, values, set(), set()).planner(core)

    def _node(self, values: Mapping[str, Any], facts: Mapping[str, int], state: State) -> Node:
        runner = self.runner(values)

        def method(entry: str) -> Any:
            def call(core: Rules, *given: Any) -> np.float32 | None:
                core._state.steps = _UNLIMITED
                if entry == "begin_round":
                    runner.new_round()
                result = runner.call(core, entry, *given)
                vars(core).update(runner.metrics)
                return result

            return call

        form = type("Core", (Rules,), {name: method(name) for name in self.entries})
        node = _DraftNode(form, self.read, {}, facts, state, self._blamed)
        node.runner = runner
        return node


class _DraftNode(Node):
    """A node whose state lies in the author's instance."""

    runner: Runner

    def fields(self, peer_ids: Sequence[int]) -> Fields:
        return self.runner.fields()

    def scored(self, name: str) -> F32 | None:
        return self.runner.scored(name)


class _Planning(Rules):
    """The node of a draft's `__init__` before the methods that plan memory."""

    packs: int
    node = round = samples = batch = local_steps = np.uint32(1)
    rate = first_rate = floor = weight_decay = success = validation_loss = charge = np.float32(1)
    lies = False

    def most_messages(self) -> int:
        return max(1, int(self.peers_max)) * self.packs


def _option_type(declared: Declared) -> str:
    if declared.size is not None:
        return "rounds"
    return TYPE_NAMES.get(declared.type) or str(getattr(declared.type, "__name__", declared.type))


def draft_hash(path: Path, name: str, text: str) -> int:
    """Return the hash of a class as a draft, without running its file."""
    return hash_of(repr(("draft", name, [one.rstrip() for one in (text, *sibling_texts(path, text).values())])))


def present_code(path: Path, text: str) -> CodeCopy:
    """Copy a file's text and the user's modules that it imports."""
    return replace(CodeCopy.of_content(text.encode(), sibling_names(path, text)), is_draft=True)


def load_or_draft(
    addition: str, source: str, folder: Path, role: Role, run: bool, label: Label, code: CodeCopy | None = None
) -> Program:
    """Do what `load_with` does, but return a `Draft` for a class that is not translated, or was recorded as one.

    A study's `code` stands for the file's contents.
    """
    with USER_CODE_LOCK:
        return _load_or_draft(addition, source, folder, role, run, label, code)


def _load_or_draft(
    addition: str, source: str, folder: Path, role: Role, run: bool, label: Label, code: CodeCopy | None
) -> Program:
    file, _, name = source.rpartition(":")
    path = (folder / file).resolve()
    text = read_text(path, source) if code is None else code.text
    key = path, role, draft_hash(path, name, text), code
    may_run, was_draft = run or is_trusted(path), label.hash == key[2]
    if was_draft and not may_run:
        what = f"{name} runs as ordinary Python, and rule files in a run's or fleet's folder are only read"
        raise RulesError([RulesProblem(path.name, 0, 0, 0, "", what, trusting(path))])
    if may_run:
        allow_imports(path, text)
    if may_run and (known := _DRAFTS.get(key)) and (was_draft or not label.hash) and (code or known.is_current()):
        return known
    try:
        translated = load_with(addition, source, folder, role, run, label, text)
    except RulesError as refusal:
        if not may_run:
            raise
        try:
            _DRAFTS[key] = Draft(path, name, text, role, refusal.problems, code)
        except SyntaxError, ValueError, RecursionError, MemoryError:  # Python cannot read it either.
            raise refusal from None
        return _DRAFTS[key]
    if may_run and (was_draft or translated.hash != label.hash) and (obstacles := list(left_out(translated.read))):
        _DRAFTS[key] = Draft(path, name, text, role, obstacles, code)
        return _DRAFTS[key]
    if was_draft:
        what = f"{name} was recorded before it could be translated"
        return Draft(path, name, text, role, [RulesProblem(path.name, 0, 0, 0, "", what, "remove its `hash`")], code)
    return translated


def allow_imports(path: Path, text: str) -> None:
    """Let a file import the modules beside it, as a script can, rather than those beside another rule file."""
    folder = str(path.parent)
    if not (siblings := sibling_texts(path, text)) or sys.path[:1] == [folder]:
        return
    names = {file.relative_to(folder).parts[0].removesuffix(".py") for file in siblings}
    for name, module in list(sys.modules.items()):
        if name.partition(".")[0] in names:
            homes = map(str, Path(getattr(module, "__file__", None) or "").parents)
            if (_FOLDERS - {folder}).intersection(homes):
                del sys.modules[name]
    _FOLDERS.add(folder)
    sys.path[:] = [folder, *(one for one in sys.path if one != folder)]
