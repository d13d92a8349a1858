"""Find out from a draft's text what it uses of its node, since memory and messages are planned before it runs.

The search follows names from the methods that a node calls to the author's other methods, functions and classes. It may
find more than a run uses. If it finds less, `interface.py` stops the run at that use.
"""

from __future__ import annotations

import ast
import inspect
import linecache
import sysconfig
from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property, partial, partialmethod
from pathlib import Path
from types import FunctionType, MethodType, ModuleType
from typing import Any, Final

from gossamer.rules.author import Rules
from gossamer.rules.errors import Source
from gossamer.rules.library import is_in_library
from gossamer.rules.table import ARRAYS, ENTRIES, FACTS, OF_TORCH, PACKS, PLANS, SETTABLE, VERBS, YIELDING

MANY_PACKS: Final = 16  # What a call in a loop or a helper counts for.
_OF_NODES: Final = frozenset({*FACTS, *ARRAYS, *VERBS})
OF_DRAFTS: Final = YIELDING | {"floor", "first_rate", "success", "validation_loss"}  # facts that a draft may hide
HOOKS: Final = {"loss": 3, "predict": 2}  # The methods that the engine `torch` calls, with their numbers of arguments.
_LOOPS: Final = ast.For | ast.While | ast.ListComp | ast.SetComp | ast.DictComp | ast.GeneratorExp
_INSTALLED: Final = tuple(sysconfig.get_path(name) for name in ("stdlib", "purelib", "platlib"))

Place = tuple[Source, ast.AST]


@dataclass
class Usage:
    """What the reachable text of a class mentions."""

    # The node's facts, arrays and verbs, each with its first mention; also "own values", "set samples" and the like.
    places: dict[str, Place] = field(default_factory=dict)
    hidden: set[str] = field(default_factory=set)  # the names of the node that the class has for its own purposes
    mentioned: set[str] = field(default_factory=set)  # all attributes that are read
    assigned: dict[str, Place] = field(default_factory=dict)  # the attributes of `self`
    called_by_others: set[str] = field(default_factory=set)  # the attributes of `self` in a method of another name
    lent: set[str] = field(default_factory=set)  # "model" and "shard", if the class reads them and has none of its own
    hooks: set[str] = field(default_factory=set)  # those of `HOOKS` that it defines, and "model" if anything is `lent`
    packs: int = 0  # an estimate of the messages that a node packs in a round


def usage_of(cls: type[Rules], texts: Mapping[str, str]) -> Usage:
    """Search a class. `texts` replace the files of these names."""
    return _Search(cls, texts).run()


def hooks_of(cls: type[Rules]) -> frozenset[str]:
    """Return `Usage.hooks` of a class."""
    return frozenset(usage_of(cls, {}).hooks)


def takes(cls: type, name: str, count: int) -> bool:
    """Tell whether a method can be called with so many arguments."""
    is_bound = isinstance(inspect.getattr_static(cls, name), staticmethod | classmethod)
    try:
        inspect.signature(getattr(cls, name)).bind(*[None] * (count + (not is_bound)))
    except TypeError:
        return False
    return True


def is_authors(value: FunctionType | type | ModuleType) -> bool:
    """Tell whether a function, class or module is an author's or a published method, and no installed library."""
    module = value.__name__ if isinstance(value, ModuleType) else value.__module__ or ""
    if module.partition(".")[0] == "gossamer":
        return is_in_library(module)
    if isinstance(value, type):
        return any(isinstance(one, FunctionType) and is_authors(one) for one in _inner(value))
    file = value.__code__.co_filename if isinstance(value, FunctionType) else vars(value).get("__file__")
    return bool(file) and not str(file).startswith((*_INSTALLED, "<frozen"))


def functions_of(value: type | FunctionType) -> list[FunctionType]:
    """Return a function itself, or those in the body of a class, without their decorators."""
    if isinstance(value, FunctionType):
        return [value]
    members = [one for member in vars(value).values() for one in (member, *_inner(member))]
    unwrapped = [inspect.unwrap(one) for one in members if isinstance(one, FunctionType)]
    return [one for one in unwrapped if getattr(one, "__qualname__", "").startswith(f"{value.__qualname__}.")]


def _inner(value: Any) -> Iterator[Any]:
    """Yield what a value holds that may be, or lead to, a function."""
    match value:
        case type():
            yield from (*vars(value).values(), *value.__bases__)
        case dict():
            yield from value.values()
        case list() | tuple():
            yield from (one for one in value if callable(one))
        case staticmethod() | classmethod() | MethodType():
            yield value.__func__
        case property():
            yield from (value.fget, value.fset)
        case cached_property() | partial() | partialmethod():
            yield value.func
        case FunctionType():
            for cell in value.__closure__ or ():
                with suppress(ValueError):  # The variable has no value yet.
                    yield cell.cell_contents
        case _:
            yield from (type(value), getattr(value, "__dict__", {}).get("__wrapped__"))


class _Search:
    def __init__(self, cls: type[Rules], texts: Mapping[str, str]) -> None:
        self._cls = cls
        self._family = [one for one in cls.__mro__ if one not in (Rules, object)]
        self._texts = texts
        self._usage = Usage()
        self._seen: dict[int, Any] = {}
        self._waiting: list[tuple[Any, str]] = []  # A value, and whose `self` its first parameter is.
        self._files: dict[str, tuple[Source, dict[int, list[ast.AST]]]] = {}
        self._of_self: dict[str, Place] = {}  # These count unless the class hides them.
        self._stored_anywhere: set[str] = set()  # the attributes of any object that are assigned
        self._stored: dict[str, set[str]] = defaultdict(set)  # attributes of `self`, by method

    def run(self) -> Usage:
        self._follow(*ENTRIES, *PLANS, "__init__", "__post_init__")
        usage = self._usage
        # A class that calls these methods itself, and knows nothing of the module, has them for its own purposes.
        fitting = {
            name for name in HOOKS if callable(getattr(self._cls, name, None)) and takes(self._cls, name, HOOKS[name])
        }
        if fitting - usage.mentioned or self._lent():
            self._follow(*fitting)
            usage.lent = self._lent()
            usage.hooks = fitting | ({"model"} if usage.lent else set())
        usage.hidden = {name for one in self._family for name in vars(one)} & _OF_NODES
        usage.hidden |= (self._stored["__init__"] | self._stored["__post_init__"]) & OF_DRAFTS & _OF_NODES
        usage.hidden |= {name for names in self._stored.values() for name in names} & VERBS.keys()
        if "rank" in usage.hidden or "rank" not in {*self._of_self, *usage.places}:
            usage.hidden |= {name for names in self._stored.values() for name in names} & {"importance", "order"}
        own = {name: at for name, at in self._of_self.items() if name.removeprefix("set ") not in usage.hidden}
        usage.places = own | usage.places
        return usage

    def _follow(self, *names: str) -> None:
        for name in names:
            self._follow_member(name)
        while self._waiting:
            self._visit(*self._waiting.pop(0))

    def _lent(self) -> set[str]:
        own = {*self._stored_anywhere, *(name for one in self._family for name in vars(one))}
        return self._usage.called_by_others & OF_TORCH.keys() - own

    def _follow_member(self, name: str, with_parents: bool = False) -> None:
        members = [vars(one)[name] for one in self._family if name in vars(one)]
        self._waiting += [(member, "node") for member in members[: None if with_parents else 1]]

    def _visit(self, value: Any, owner: str) -> None:
        if id(value) in self._seen or value is None or any(value is one for one in (*self._family, Rules)):
            return
        self._seen[id(value)] = value
        if isinstance(value, type):
            if is_authors(value):
                self._waiting += [(one, "other") for one in _inner(value)]
        elif not isinstance(value, ModuleType):
            self._waiting += [(one, owner) for one in _inner(value)]
            if isinstance(value, FunctionType) and is_authors(value):
                source, definitions = self._file(value.__code__.co_filename)
                for definition in definitions.get(value.__code__.co_firstlineno, ()):
                    self._read(value, source, definition, owner)

    def _file(self, file: str) -> tuple[Source, dict[int, list[ast.AST]]]:
        if file not in self._files:
            linecache.checkcache(file)
            text = self._texts.get(file) or "".join(linecache.getlines(file))
            definitions: dict[int, list[ast.AST]] = defaultdict(list)
            for n in ast.walk(ast.parse(text)):
                if isinstance(n, ast.FunctionDef | ast.Lambda):
                    definitions[min(one.lineno for one in (n, *getattr(n, "decorator_list", ())))].append(n)
            self._files[file] = Source.of(Path(file).name, text), definitions
        return self._files[file]

    def _read(self, function: FunctionType, source: Source, definition: ast.AST, owner: str) -> None:
        code, scope, usage = function.__code__, function.__globals__, self._usage
        first = code.co_varnames[0] if code.co_argcount else None
        local = {*code.co_varnames, *code.co_cellvars, *code.co_freevars}
        looped = {id(n) for loop in ast.walk(definition) if isinstance(loop, _LOOPS) for n in ast.walk(loop)}
        calls = {id(n.func): n for n in ast.walk(definition) if isinstance(n, ast.Call)}
        for n in ast.walk(definition):
            if isinstance(n, ast.Name) and n.id not in local:
                self._waiting.append((scope.get(n.id), "nobody"))
                for name in {name for one in self._family for name in vars(one)} if n.id == "getattr" else ():
                    self._follow_member(name, with_parents=name == code.co_name)
            if not isinstance(n, ast.Attribute):
                continue
            is_stored = isinstance(n.ctx, ast.Store)
            (self._stored_anywhere if is_stored else usage.mentioned).add(n.attr)
            root = _root(n)
            if isinstance(module := None if root in local else scope.get(root), ModuleType):
                self._waiting += [(vars(module).get(n.attr), "nobody")] if is_authors(module) else []
                continue
            is_direct = isinstance(n.value, ast.Name)
            is_self = is_direct and root == first
            if is_self and owner == "other":
                continue
            self._follow_member(n.attr, with_parents=root == "super" or (is_direct and root not in local))
            if is_self and owner == "node" and is_stored:
                usage.assigned.setdefault(n.attr, (source, n))
                self._stored[code.co_name].add(n.attr)
            elif is_self and owner == "node" and n.attr != code.co_name:
                usage.called_by_others.add(n.attr)
            # Within the class, `self.history.start` is not the node's. Elsewhere, `self.node.start` may be.
            if is_direct or root == "super" or owner == "other":
                places = usage.places if root == "super" else self._of_self
                for name in _uses(n, calls.get(id(n))):
                    places.setdefault(name, (source, n))
                if n.attr in PACKS:
                    usage.packs += MANY_PACKS if id(n) in looped or code.co_name not in ENTRIES else 1


def _root(n: ast.expr) -> str:
    """Return the name with which a chain of attributes and calls begins."""
    while isinstance(n, ast.Attribute | ast.Call):
        n = n.value if isinstance(n, ast.Attribute) else n.func
    return n.id if isinstance(n, ast.Name) else ""


def _uses(n: ast.Attribute, call: ast.Call | None) -> Iterator[str]:
    if n.attr in _OF_NODES:
        yield n.attr
    if n.attr in SETTABLE and isinstance(n.ctx, ast.Store):
        yield f"set {n.attr}"
    if n.attr in PACKS:
        plain = call is not None and not any(isinstance(one, ast.Starred) for one in call.args)
        if not (call and plain and len(call.args) + len(call.keywords) == len(VERBS[n.attr].ways[0])):
            yield "own values"
