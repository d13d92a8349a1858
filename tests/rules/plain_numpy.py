"""Run a rule's `merge` as ordinary Python with real numpy, and without the compiler: what it must mean."""

from __future__ import annotations

import ast
import builtins
import warnings
from collections import defaultdict
from types import SimpleNamespace

import numpy as np


class _Rules:
    def __setattr__(self, name, value):
        old = vars(self).get(name)
        if isinstance(old, np.ndarray):
            new = np.empty_like(old)
            new[...] = value
            is_same = isinstance(value, np.ndarray) and value.__array_interface__ == old.__array_interface__
            vars(self)[name] = old if is_same else new
        else:
            vars(self)[name] = np.float32(value) if isinstance(old, np.float32) else value

    def field(self, m):
        return np.float32(range(self.messages)[m] + 0.5)

    def read(self, m, out):
        covers = np.arange(self.parameters) != m
        out[: self.parameters][covers] = self.waiting[m][covers]
        return self.field(m)

    def message(self, m):
        self.read(m, values := self.w.copy())
        return values


def _sorted(items, reverse=False):
    """Python leaves the place of a NaN open; in rules it is the greatest value."""
    return sorted(items, key=lambda x: (x != x, x), reverse=reverse)


def _import(name, *rest):
    if name != "gossamer.rules":
        return __import__(name, *rest)
    declarations = dict.fromkeys(("option", "kept", "scratch"), lambda *_: None)
    return SimpleNamespace(Rules=_Rules, Array=list, f32=np.float32, u32=np.uint32, u16=np.uint16, **declarations)


def run(code, attributes, **names):
    """Return the node after `Random.merge`, and the exception that ended it, if any."""
    scope = {"__name__": "plain", "__builtins__": vars(builtins) | {"__import__": _import, "sorted": _sorted}, **names}
    with warnings.catch_warnings(action="ignore"):
        exec(code, scope)
        node = scope["Random"]()
        vars(node).update({name: np.copy(x) if isinstance(x, np.ndarray) else x for name, x in attributes.items()})
        node.u = node.u.astype(int)  # A declared type limits what is stored, but not the arithmetic.
        try:
            node.merge()
        except Exception as error:
            return node, error
    return node, None


class _Target:
    """Copy a value first: numpy misses an overlap of vectors with different strides, as in `m[:, 2] = m[1]`."""

    def __init__(self, array):
        self._array = array

    def __getitem__(self, key):
        return self._array[key]

    def __setitem__(self, key, value):
        self._array[key] = value.copy() if isinstance(value, np.ndarray) else value


def run_closely(text, attributes):
    """Do as `run`, and also return the lines on which a value had each of `_oddities`."""
    found = defaultdict(set)

    def note(value, first, last, is_rounded):
        for name in _oddities(value, is_rounded):
            found[name].update(range(first, last + 1))
        return value

    code = compile(ast.fix_missing_locations(_Noting().visit(ast.parse(text))), "noted", "exec")
    return *run(code, attributes, note=note, target=_Target), found


def _oddities(value, is_rounded):
    if isinstance(value, list):
        yield from ["ragged"] * (len({np.shape(item) for item in value}) > 1) + ["empty"] * (not value)
        yield from ["length 1"] * (len(value) == 1)
    elif isinstance(value, int | np.integer):
        yield from ["negative"] * bool(value < 0) + ["large"] * (abs(int(value)) >= 2**16)
        yield from ["inexact"] * (abs(int(value)) > 2**14) + ["zero"] * bool(value == 0)
    elif isinstance(value, float | np.floating | np.ndarray):
        yield from ["empty mask"] * (np.shape(value) == (0,) and value.dtype == bool)  # numpy lets it index any array.
        x = np.asarray(value, float)
        yield from ["length 1"] * (1 in x.shape)
        yield from ["negative"] * bool((x < 0).any()) + ["large"] * (not (abs(x) < 2**16).all())
        yield from ["zero"] * bool((x == 0).any())
        x = x[np.isfinite(x)]
        if (abs(x) > 2**14).any() or (abs(x % 1 - 0.5) < 1e-3 if is_rounded else x * 2**8 % 1).any():
            yield "inexact"


class _Noting(ast.NodeTransformer):
    """Pass every value that a method computes through `note`."""

    def __init__(self):
        self._rounded, self._lines = set(), (0, 0)

    def visit(self, node):
        if isinstance(node, ast.stmt):
            self._lines = node.lineno, node.body[0].lineno - 1 if hasattr(node, "body") else node.end_lineno
        if isinstance(node, ast.Call) and ast.unparse(node.func) == "np.rint":
            self._rounded.add(node.args[0])
        more = [ast.Constant(value) for value in (*self._lines, node in self._rounded)]
        self.generic_visit(node)
        if isinstance(node, ast.Subscript) and isinstance(node.ctx, ast.Store):
            node.value = ast.Call(ast.Name("target", ast.Load()), [node.value], [])
        is_value = isinstance(node, ast.expr) and not isinstance(node, ast.Constant | ast.Slice | ast.Tuple)
        is_value |= isinstance(node, ast.Constant) and isinstance(node.value, int) and node.value >= 2**16
        if not is_value or isinstance(getattr(node, "ctx", None), ast.Store):
            return node
        if isinstance(node, ast.GeneratorExp):
            node = ast.ListComp(node.elt, node.generators)
        return ast.Call(ast.Name("note", ast.Load()), [node, *more], [])
