"""Read what a draft declares and which of its methods a node calls, and find its mistakes against the interface."""

from __future__ import annotations

import ast
import inspect
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from types import FunctionType
from typing import Any, Final

from gossamer.rules.author import Rules
from gossamer.rules.declare import Declared
from gossamer.rules.drafts.usage import OF_DRAFTS, Usage, takes
from gossamer.rules.errors import RulesProblem
from gossamer.rules.reading.scored import scored_mistake
from gossamer.rules.reading.texts import ClassText, problem_at
from gossamer.rules.table import ARRAYS, ENTRIES, FACTS, PACKS, PLANS, YIELDING
from gossamer.util.suggestions import did_you_mean, similar_names

_OF_SCHEDULES: Final = ("begin_round", "see_gradient", "see_loss")
_SIZES: Final = ("peers", "nodes", "parameters", "layers")
_MEANT: Final = {
    **dict.fromkeys(("w", "weights", "model", "params"), "w"),
    **dict.fromkeys(("grad", "grads", "gradients"), "gradient"),
    **dict.fromkeys(("lr", "learning_rate"), "rate"),
}
_SIZE_PARTS: Final = ast.Expression | ast.BinOp | ast.operator | ast.Constant | ast.Name | ast.Load


@dataclass(frozen=True)
class Declarations:
    """A draft's class, as its author wrote it."""

    cls: type[Rules]
    role: str
    usage: Usage
    text: ClassText
    called: tuple[str, ...] = tuple(ENTRIES)  # The methods that nodes call if the class has them.

    @cached_property
    def fields(self) -> dict[str, Declared]:
        """The options and fields, with those of a base class first."""
        names = dict.fromkeys(name for one in reversed(self.cls.__mro__) for name in vars(one))
        members = {name: inspect.getattr_static(self.cls, name) for name in names}
        return {name: one for name, one in members.items() if isinstance(one, Declared)}

    @cached_property
    def entries(self) -> tuple[str, ...]:
        """The methods that the node calls."""
        helpers = YIELDING & {*self.usage.called_by_others, *(() if self.role == "policy" else ["merge"])}
        defined = {name for name in ENTRIES if callable(getattr(self.cls, name, None))} | self.usage.assigned.keys()
        return tuple(name for name in self.called if name in defined and name not in helpers)

    def line_of(self, name: str) -> str:
        """Return the file and the line at which a member begins."""
        problem = self._wrong(name, "", "")
        return f"{problem.file}:{problem.line}"

    def mistakes(self) -> list[RulesProblem]:
        """List what no form of the class could do."""
        return sorted({*self._of_members(), *self._of_entries(), *self._of_verbs()})

    def warnings(self) -> Iterator[RulesProblem]:
        """Yield the attributes that nothing reads, and whose names suggest that the node should."""
        for name, (source, at) in self.usage.assigned.items():
            meant = _MEANT.get(name.lower())
            if meant and meant != name and name not in {*self.usage.mentioned, *self.fields}:
                yield source.problem(at, f"nothing reads `{name}`, so it has no effect", did_you_mean([meant], "`"))

    def _wrong(self, name: str | None, what: str, mend: str) -> RulesProblem:
        return problem_at([self.text], name, what, mend)

    def _of_members(self) -> Iterator[RulesProblem]:
        members = {name: value for one in self.cls.__mro__ if one is not Rules for name, value in vars(one).items()}
        for name, value in members.items():
            if name in (*FACTS, "w", "start") and name not in OF_DRAFTS:
                yield self._wrong(name, f"`{name}` is already a built-in name of the node", "choose another name")
            elif isinstance(value, FunctionType) and name not in (*ENTRIES, *PLANS, *self.usage.mentioned):
                near = similar_names(name, [*ENTRIES, *PLANS], 0.8)
                if near and near[0] not in members:
                    yield self._wrong(name, f"nobody calls `{name}`", did_you_mean(near, "`"))
        own = self.usage.assigned.keys() - {*FACTS, *ARRAYS}
        if what := scored_mistake(self.cls, self.fields, self.usage.mentioned, own):
            yield self._wrong("scored", *what)
        known = {*_SIZES, *(name for name, one in self.fields.items() if one.home == "option")}
        for name, one in self.fields.items():
            if one.home != "option" and not all(_is_size(side, known) for side in sides_of(one)):
                mend = f"write a number, or a sum or product of numbers, {', '.join(sorted(known))}"
                yield self._wrong(name, f"`{one.size}` is not a valid size", mend)
            if one.metric and one.size is not None:
                yield self._wrong(name, "an array cannot be a metric", "keep its sum in a field of its own")

    def _of_entries(self) -> Iterator[RulesProblem]:
        allowed = _OF_SCHEDULES if self.role == "schedule" else tuple(ENTRIES)
        if not (self.entries or self.usage.hooks):
            yield self._wrong(None, "has no method that a node calls", f"write one of {', '.join(allowed)}")
        if "see_gradient" in self.entries and "gradient" in self.usage.hidden:
            yield self._wrong("gradient", "hides the node's `gradient` from see_gradient", "choose another name")
        for name in self.entries:
            if name not in allowed:
                yield self._wrong(name, f"a schedule has no `{name}`", "name the class in [policy]")
            elif hasattr(self.cls, name) and not takes(self.cls, name, count := len(ENTRIES[name].arguments)):
                yield self._wrong(name, "does not take the arguments that the node passes", f"take self and {count}")
        if not takes(self.cls, "__init__", 0):
            mend = "give them defaults, or declare options such as beta = option(f32, 0.9)"
            yield self._wrong("__init__", "needs arguments, but a node passes none", mend)

    def _of_verbs(self) -> Iterator[RulesProblem]:
        places = self.usage.places
        pairs = [("pack_units", other, "pack_units(0, 0, self.parameters, weight) packs all after rank()")
                 for other in PACKS[:2]]  # fmt: skip
        pairs += [(one, "draw", "number all draws, or none") for one in ("next", "normal")]
        for first, second, mend in pairs:
            if first in places and second in places:
                source, at = places[second]
                yield source.problem(at, f"the class uses both `{first}` and `{second}`", mend)


def sides_of(declared: Declared) -> tuple[int | str, ...]:
    """Return the sizes of a field's axes, as they are written."""
    size = declared.size
    return () if size is None else tuple(size) if isinstance(size, tuple | list) else (size,)


def length_of(side: int | str, known: Mapping[str, Any]) -> int:
    """Work out a size that `mistakes` has accepted."""
    return int(eval(str(side), {"__builtins__": {}}, dict(known)))


def names_in(side: int | str) -> set[str]:
    """Return the options and facts that a size depends on."""
    return {n.id for n in ast.walk(ast.parse(str(side), mode="eval")) if isinstance(n, ast.Name)}


def _is_size(side: int | str, known: set[str]) -> bool:
    try:
        parts = list(ast.walk(ast.parse(str(side), mode="eval")))
    except SyntaxError, ValueError, RecursionError, MemoryError:
        return False
    is_whole = all(isinstance(n.value, int) for n in parts if isinstance(n, ast.Constant))
    return is_whole and all(isinstance(n, _SIZE_PARTS) for n in parts) and names_in(side) <= known
