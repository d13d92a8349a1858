"""Read the expressions of one method."""

from __future__ import annotations

import ast
import builtins
from collections.abc import Callable, Collection
from dataclasses import replace
from functools import partial
from types import ModuleType
from typing import Any, Final

import numpy as np

from gossamer.rules import tree
from gossamer.rules.declare import TYPE_NAMES, f32, u16, u32
from gossamer.rules.operations import Comprehension, Form, form_of, in_numpy, is_array, is_call
from gossamer.rules.reading import library, messages, operators, shapes
from gossamer.rules.reading.calls import Owner, function_call, matched, message_number, method_call, refused_attribute
from gossamer.rules.reading.keys import by_key
from gossamer.rules.reading.lookup import NOTHING, Nothing, kind_of, suggest, text_of
from gossamer.rules.reading.loops import iteration
from gossamer.rules.reading.subscripts import subscript, transposed
from gossamer.rules.reading.tables import TABLE_TYPES, table
from gossamer.rules.reading.typer import Typer
from gossamer.rules.reading.variables import Variables, slice_ends
from gossamer.rules.table import ARRAYS, BY_SAMPLE, FACTS, FUNCTIONS, OF_DRAWS, VERBS
from gossamer.rules.tree import Expr

_NAMES: Final = {id(function.python): name for name, function in FUNCTIONS.items()}
_GRADIENTS: Final = ("grad", "grads", "gradients")
_WHAT_RULES_CALL: Final = "write it as a helper, with the functions that docs/experiments/rules.md lists"


class ExpressionReader:
    """Read expressions. `names` are all that the method assigns, and `this` is what it calls `self`."""

    def __init__(
        self, owner: Owner, scope: dict[str, Any], typer: Typer, variables: Variables, names: Collection[str], this: str
    ) -> None:
        self.typer = typer
        self.read: Callable[[ast.expr], Expr] = self._expr
        self._owner, self._scope, self._variables, self._names, self._self = owner, scope, variables, names, this

    def meaning(self, n: ast.expr) -> Any:
        """Return what a constant or a name outside the class means, or NOTHING."""
        match n:
            case ast.Constant(value=value):
                return value
            case ast.UnaryOp(op=ast.USub(), operand=ast.Constant(value=int() as number)):
                return -number
            case ast.Name(id=name) if name not in self._variables and name not in self._names:
                return self._scope.get(name, getattr(builtins, name, NOTHING))
            case ast.Attribute(value=value, attr=name):
                module = self.meaning(value)
                return getattr(module, name, NOTHING) if isinstance(module, ModuleType) else NOTHING
        return NOTHING

    def test(self, n: ast.expr) -> Expr:
        """Read what only counts as true or false. A number is true unless it is 0, and a list unless it is empty."""
        if isinstance(n, ast.BoolOp):
            return tree.Logic("bool", _logic(n), tuple(map(self.test, n.values)), at=n)
        value = self._expr(n)
        if form_of(value).is_list:
            value = self.typer.operation(n, "length", Form("u32"), value, detail=0)
        if value.type not in ("u32", "f32", "whole"):
            return self.typer.settle(value, "bool")
        self.typer.translations += 1
        value = self.typer.typed(value)
        return tree.Compare(
            "bool", "!=", value, tree.Literal(value.type, 0 if value.type == "u32" else 0.0, at=n), at=n
        )

    def _expr(self, n: ast.expr) -> Expr:
        found = self._typed(n)
        if found.type == "?":
            self.typer.refused.add(n)
        return found

    def _typed(self, n: ast.expr) -> Expr:
        typer = self.typer
        match n:
            case ast.Constant(value=bool() | int() | float() as value):
                return self._constant(n, value)
            case ast.Name(id=name):
                return self._name(n, name)
            case ast.Attribute(value=ast.Name(id=base), attr=name) if base == self._self:
                return self._attribute(n, name)
            case ast.Attribute(value=base, attr="size" | "T" | "shape") if self.meaning(n) is NOTHING:
                return self._property(n, self._expr(base))
            case ast.Attribute(value=base) if self.is_value(base) and (owner := self._expr(base)).type == "?":
                return owner
            case ast.Attribute():
                return self._constant(n, self.meaning(n))
            case ast.Subscript(value=ast.Attribute(attr="shape") as shape, slice=axis) if lengths := shapes.lengths(
                self, shape
            ):
                number = self.meaning(axis)
                if isinstance(number, int) and -len(lengths) <= number < len(lengths):
                    return lengths[number]
                return typer.wrong(axis, "is not an axis of the array", "write 0, or 1 for a matrix")
            case ast.Subscript(value=ast.Call(func=function, args=[_], keywords=[]) as call, slice=first) if (
                self.meaning(function) in (np.where, np.nonzero) and self.meaning(first) == 0
            ):
                return library.call_function(self, call, np.flatnonzero)
            case ast.Subscript(value=value, slice=ast.Name(id=name) as key) if self._variables.is_slice(name):
                ends = (ast.copy_location(ast.Name(end, ast.Load()), key) for end in slice_ends(name))
                sliced = ast.Subscript(value, ast.copy_location(ast.Slice(*ends), key), n.ctx)
                return self._expr(ast.copy_location(sliced, n))
            case ast.Subscript(value=value, slice=key) if sent := message_number(self, self._owner, value, self._self):
                contents, position = self._owner.contents(), self.meaning(key)
                if isinstance(position, int) and -len(contents) <= position < len(contents):
                    return messages.received(typer, value, contents, sent, position % len(contents))
                return typer.wrong(key, "names no array of the message", f"write a number below {len(contents)}")
            case ast.Subscript(value=value):
                return subscript(self, n, self._expr(value))
            case ast.BinOp(left=left, op=op, right=right):
                return operators.binary(typer, n, op, self._expr(left), self._expr(right))
            case ast.UnaryOp(op=ast.Not(), operand=operand):
                return tree.Unary("bool", "not", self.test(operand), at=n)
            case ast.UnaryOp(op=ast.USub(), operand=operand):
                return operators.negative(typer, n, self._expr(operand))
            case ast.UnaryOp(op=ast.UAdd(), operand=ast.Constant(value=int() | float()) as number):
                return self._expr(number)
            case ast.UnaryOp(op=ast.Invert(), operand=operand):
                return operators.inverse(typer, n, self._expr(operand))
            case ast.BoolOp(values=values):
                return tree.Logic("bool", _logic(n), tuple(typer.settle(self._expr(v), "bool") for v in values), at=n)
            case ast.Compare(left=left, comparators=others):
                return operators.comparison(typer, n, [self._expr(side) for side in (left, *others)])
            case ast.IfExp(test=test, body=body, orelse=orelse):
                return operators.choice(typer, n, self.test(test), self._expr(body), self._expr(orelse))
            case ast.List(elts=[]):
                return typer.operation(n, "list", Form("f32", (False,), is_list=True))
            case ast.List(elts=items) | ast.Tuple(elts=items) if items:
                form, found = shapes.list_form(typer, n, [self._expr(item) for item in items])
                return typer.operation(n, "list", form._replace(is_tuple=isinstance(n, ast.Tuple)), *found)
            case ast.ListComp():
                return self._comprehension(n)
            case ast.GeneratorExp():
                return typer.wrong(n, "is a generator, which only sum, min, max and sorted take", "put it in [ ]")
            case ast.Call():
                return self._call(n)
        return typer.wrong(n, f"rules have no {kind_of(n)}", "they support numbers, conditions, arrays and lists")

    def _name(self, n: ast.Name, name: str) -> Expr:
        if self._variables.is_slice(name):
            return self.typer.wrong(n, "is a slice, which can only be a whole subscript", "write its two ends here")
        if name in self._variables:
            return self._variables.read(name, n)
        if name in self._names:
            return self.typer.wrong(n, f"`{name}` has no value yet", "assign it first")
        if name == self._self:
            return self.typer.wrong(
                n, f"`{name}` alone is not a value", "use one of its attributes, such as self.peers"
            )
        return self._constant(n, self.meaning(n))

    def _constant(self, n: ast.expr, value: Any) -> Expr:
        match value.item() if isinstance(value, np.generic) else value:
            case bool() as flag:
                return self.typer.literal(n, "bool", flag)
            case int() as number:
                found = self.typer.integer(n, number)
                return in_numpy(found, value.dtype) if isinstance(value, np.integer) else found
            case float() as number:
                return self.typer.literal(n, "f32", number)
            case Nothing():
                fix = "assign it first, or set it to a number above the class"
                return self.typer.wrong(n, f"`{text_of(n)}` has no value", fix, is_of_name=True)
        if isinstance(value, TABLE_TYPES):
            return table(self.typer, self._owner.tables, n, value)
        fix = "rules can read only numbers, tables and the fields of the class"
        return self.typer.wrong(n, f"`{text_of(n)}` is not a number", fix, is_of_name=True)

    def _attribute(self, n: ast.Attribute, name: str) -> Expr:
        wrong, found = partial(self.typer.wrong, is_of_name=True), self._owner.member(name, n)
        if found is not None:
            self.typer.translations += form_of(found).rank == 2
            return self._constant(n, found.value) if isinstance(found, tree.Literal) else found
        if self._owner.signature(name) or (name in VERBS and not self._owner.has(name)):
            return self.typer.wrong(n, f"`{name}` is a method, not a value", f"call it: {text_of(n)}()")
        if self._owner.has(name):
            return wrong(n, f"the class's own `{name}` hides the node's", "give it another name")
        if name in FACTS:
            return tree.Fact(FACTS[name], name, at=n)
        if name in ARRAYS:
            length = tree.Fact("u32", "batch_outputs" if name in BY_SAMPLE else "parameters", at=n)
            return tree.Array(f"{ARRAYS[name]}[]", "node", name, length, at=n)
        if refused := refused_attribute(self.typer, self._owner, n, name):
            return refused
        if name in _GRADIENTS:
            return wrong(n, f"a node has no `{name}`", "did you mean `gradient`? see_gradient can use it")
        known = [*self._owner.members(), *FACTS, *ARRAYS]
        fix = suggest(name, known, 'declare it in the class, as in kept(f32, 0.0, "parameters") or kept(int)')
        return wrong(n, f"a node has no `{name}`", fix)

    def _property(self, n: ast.Attribute, array: Expr) -> Expr:
        if array.type == "?":
            return array
        if not is_array(array) or form_of(array).is_list:
            return self.typer.wrong(n.value, "is not an array", f"only arrays have `{n.attr}`")
        if n.attr == "shape":
            return self.typer.wrong(n, "is a tuple", f"write {text_of(n)}[0]")
        if n.attr == "size":
            return self.typer.operation(n, "length", Form("u32"), array)
        return transposed(self.typer, n, array)

    def _comprehension(self, n: ast.ListComp | ast.GeneratorExp) -> Expr:
        loop, *others = n.generators
        if others or loop.is_async:
            return self.typer.wrong(n, "has several loops", "write one comprehension within another")
        with self._variables.comprehension():
            head = iteration(self, self._variables, loop.target, loop.iter)
            tests = tuple(map(self.test, loop.ifs))
            form, (item,) = shapes.list_form(self.typer, n, [self._expr(n.elt)])
        if head is None or item.type == "?":
            return tree.Literal("?", 0, at=n)
        self.typer.translations += 1
        return Comprehension(form.type, "comprehension", (item,), form, None, head, tests, at=n)

    # --- calls --------------------------------------------------------------------------------------------------------

    def _call(self, n: ast.Call) -> Expr:
        typer, called = self.typer, self.meaning(n.func)
        if any(isinstance(argument, ast.Starred) for argument in n.args):
            return typer.wrong(n, "unpacks its arguments", "pass them one by one")
        if found := function_call(self, self._owner, n, self._self):
            return found
        match n.func:
            case ast.Attribute(value=ast.Name(id=base), attr=name) if base == self._self:
                return method_call(self, self._owner, n, name)
            case ast.Attribute(value=ast.Call(func=base, args=[]), attr=name) if self.meaning(base) is super:
                typer.translations += 1
                if inherited := self._owner.inherited(name):
                    return method_call(self, self._owner, n, inherited)
                return typer.wrong(
                    n, f"no base class defines `{name}`", "remove the call, or inherit from a class that does"
                )
            case ast.Attribute(value=base, attr=name) if self.is_value(base):
                owner = self._expr(base)
                if is_array(owner):
                    return library.call_method(self, n, owner, name)
                if owner.type == "?" or (name == "item" and not n.args):
                    typer.translations += 1
                    return in_numpy(owner, int) if owner.type == "u32" else owner
                return typer.wrong(base, "is not an array", "use the number as it is")
            case ast.Name(id=name) if name in self._variables and (variable := self._expr(n.func)).type == "?":
                return variable
        if any(called is one for one in (sorted, min, max)) and any(keyword.arg == "key" for keyword in n.keywords):
            return by_key(self, n, called)
        if not n.keywords and (found := self._of_numbers(n, called)):
            return found
        if library.is_known(called):
            return library.call_function(self, n, called, self._generator(n, called))
        return self._unknown(n, called)

    def is_value(self, n: ast.expr) -> bool:
        """Tell whether an expression is something other than a module or a part of one."""
        while isinstance(n, ast.Attribute):
            n = n.value
        return not isinstance(self.meaning(n), ModuleType)

    def _generator(self, n: ast.Call, called: Any) -> Expr | None:
        if not (n.args and isinstance(n.args[0], ast.GeneratorExp) and called in library.TAKE_GENERATORS):
            return None
        found = self._comprehension(n.args[0])
        if called in (any, all) and any(map(is_call, tree.inside(found))):
            return self.typer.wrong(n.args[0], "has calls that Python may skip", "put it in [ ]")
        return found

    def _of_numbers(self, n: ast.Call, called: Any) -> Expr | None:
        """Read a call of a function that the loops' tree has too. It is None for any other."""
        typer, name = self.typer, _NAMES.get(id(called), "")
        is_extreme = (called is min or called is max) and len(n.args) >= 2
        is_conversion = (called is u32 or called is f32) and len(n.args) == 1
        if not (name or is_extreme or is_conversion or (called is len and len(n.args) == 1)):
            return None
        arguments = [self._expr(argument) for argument in n.args]
        if is_conversion:
            found = self._convert(n, TYPE_NAMES[called], arguments[0])
            # `u32(x)` is the language's own conversion, whose result is signed.
            return in_numpy(found, np.dtype(u32)) if text_of(n.func).endswith("uint32") else found
        typer.rewrites.functions[id(n)] = name or called.__name__
        if is_extreme:
            if any(map(is_array, arguments)):
                return typer.wrong(n, "compares whole arrays", f"write np.{called.__name__}imum(a, b)")
            kind, sides = typer.same([typer.to_number(argument) for argument in arguments])
            return tree.Call(kind, called.__name__, sides, at=n)
        if called is len and isinstance(arguments[0], tree.Array):
            return replace(arguments[0].length, at=n)
        if len(arguments) == 1 and library.is_known(called):
            (first,) = arguments
            if called is len or is_array(first) or (called is abs and first.type != "f32"):
                return library.call_function(self, n, called, first)
        function = FUNCTIONS[name]
        given = matched(typer, n, text_of(n.func), (function.arguments,), arguments)
        given = (typer.wrapping(given[0]), *given[1:]) if given and name in OF_DRAWS else given
        return tree.Call(function.result, name, given, at=n)

    def _unknown(self, n: ast.Call, called: Any) -> Expr:
        wrong, text = partial(self.typer.wrong, is_of_name=True), text_of(n.func)
        if called is NOTHING and text in VERBS:
            return wrong(n.func, f"`{text}` is a method of the node", f"write {self._self}.{text}(...)")
        if called is NOTHING and text in (*FUNCTIONS, "u32", "f32") and text not in self._names:
            return wrong(n.func, f"`{text}` is not imported", f"add: from gossamer.rules import {text}")
        if called is u16 or called is bool:
            return wrong(
                n, f"`{text}` is not a value type", f"write {'u32(...) % 65536' if called is u16 else '... != 0'}"
            )
        if id(called) in _NAMES or called is u32 or called is f32:
            return self.typer.wrong(n, "has arguments that rules do not support", "pass them by position")
        is_function = callable(called) and not isinstance(called, type)
        if is_function and getattr(called, "__module__", "") == self._scope.get("__name__"):
            return wrong(n, f"rules cannot call the function `{text}`", "define it with a plain `def` beside the class")
        if "random" in text.split("."):
            return wrong(n, f"rules cannot call `{text}`", "draw with self.normal(), unit(self.next()) or self.choose")
        return wrong(n, f"rules cannot call `{text}`", library.INSTEAD.get(text.rpartition(".")[2], _WHAT_RULES_CALL))

    def _convert(self, n: ast.Call, kind: str, value: Expr) -> Expr:
        typer = self.typer
        typer.rewrites.functions[id(n)] = kind
        if value.type == "whole":
            return (
                replace(typer.take(value, kind), at=n)
                if kind == "f32"
                else typer.checked(n, "unsigned", typer.take(value, kind))
            )
        if is_array(value):
            return typer.wrong(value.at, "is a whole array", f"write .astype({kind})")
        if value.type == "none" or (value.type == "bool" and kind == "f32"):
            return typer.settle(value, kind)
        if value.type == kind == "u32":
            return typer.checked(n, "unsigned", value)
        return value if value.type in (kind, "?") else tree.Convert(kind, value, at=n)


def _logic(n: ast.BoolOp) -> str:
    return "and" if isinstance(n.op, ast.And) else "or"
