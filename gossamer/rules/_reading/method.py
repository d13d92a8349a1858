"""Read one method: give everything its type, or say what is wrong with it."""

from __future__ import annotations

import ast
import builtins
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from types import ModuleType
from typing import Any, Final, Protocol

import numpy as np

from gossamer.rules import _tree as tree
from gossamer.rules._reading.lookup import NOTHING, Nothing, is_zero, keyword, kind_of, suggest, text_of, type_named
from gossamer.rules._table import ARRAYS, BY_SAMPLE, FACTS, FUNCTIONS, PLANS, QUIET, SETTABLE, VERBS
from gossamer.rules._tree import Expr, Piece
from gossamer.rules.declare import TYPE_NAMES, f32, u16, u32
from gossamer.rules.errors import Source

Signature = tuple[str, tuple[str, ...]]  # the result's type, the arguments'

_OPERATORS: Final[dict[type[ast.operator], str]] = {
    ast.Add: "+", ast.Sub: "-", ast.Mult: "*", ast.Div: "/", ast.FloorDiv: "//", ast.Mod: "%",
    ast.BitAnd: "&", ast.BitOr: "|", ast.BitXor: "^", ast.LShift: "<<", ast.RShift: ">>",
}  # fmt: skip
_COMPARISONS: Final[dict[type[ast.cmpop], str]] = {
    ast.Lt: "<", ast.LtE: "<=", ast.Gt: ">", ast.GtE: ">=", ast.Eq: "==", ast.NotEq: "!=",
}  # fmt: skip
_NAMES: Final = {id(function.python): name for name, function in FUNCTIONS.items()}
_GRADIENTS: Final = ("grad", "grads", "gradients")
_STATEMENTS: Final = "assignments, if, while, for .. in range(..), break, continue and return"


class Owner(Protocol):
    """What a method knows of its class."""

    name: str
    entries: tuple[str, ...]  # the methods that the node would call

    def member(self, name: str, at: ast.AST) -> Expr | None:
        """Return a declared name of the class, or a constant."""

    def members(self) -> list[str]:
        """List the declared names."""

    def has(self, name: str) -> bool:
        """Tell whether the class has something of its own under one of the names that give way (YIELDING)."""

    def signature(self, name: str) -> Signature | None:
        """Return a helper's types; None if there is no such method."""


@dataclass
class Rewrites:
    """What the Python form changes, by the `id` of the author's piece of text."""

    constants: dict[int, Any] = field(default_factory=dict)
    widened: set[int] = field(default_factory=set)  # elements of u16
    functions: dict[int, str] = field(default_factory=dict)  # what a call calls
    prints: set[int] = field(default_factory=set)  # statements that call `print`


class MethodReader:
    """Read a method once; `problems` get what is wrong."""

    def __init__(self, owner: Owner, source: Source, scope: dict[str, Any], signature: Signature) -> None:
        self.rewrites = Rewrites()
        self.calls: list[tuple[str, ast.AST]] = []
        self._owner, self._source, self._scope = owner, source, scope
        self._result, self._arguments = signature
        self._types: dict[str, str] = {}
        self._since: dict[str, Expr | None] = {}
        self._assigned: set[str] = set()
        self._self = "self"
        self.problems: dict[tuple[int, int], Any] = {}

    def read(self, function: ast.FunctionDef) -> tree.Method:
        """Return the method as a tree; worth something only where no problem was found."""
        names = [argument.arg for argument in function.args.args]
        self._self = names[0] if names else "self"
        self._types = dict(zip(names[1:], self._arguments, strict=False))
        self._since = dict.fromkeys(self._types)
        self._assigned = {n.id for n in ast.walk(function) if isinstance(n, ast.Name) and isinstance(n.ctx, ast.Store)}
        arguments = tuple(self._types.items())
        body = self._block(function.body)
        return tree.Method(function.name, self._result, arguments, body, at=function)

    def wrong(self, at: ast.AST, what: str, mend: str) -> Expr:
        """Note a mistake, the first at each place, and go on."""
        self.problems.setdefault((getattr(at, "lineno", 0), getattr(at, "col_offset", 0)), (at, what, mend))
        return tree.Literal("?", 0, at=at)

    # --- statements ---------------------------------------------------------------------------------------------------

    def _block(self, statements: Sequence[ast.stmt]) -> tuple[Piece, ...]:
        return tuple(piece for statement in statements for piece in self._statement(statement))

    def _statement(self, n: ast.stmt) -> Sequence[Piece]:
        match n:
            case ast.Pass() | ast.Expr(value=ast.Constant(value=str())):
                return ()
            case ast.Expr(value=ast.Call() as call) if self._called(call.func) is print:
                self.rewrites.prints.add(id(n))
                for shown in (*call.args, *(one.value for one in call.keywords)):
                    self._shown(shown)
            case ast.Expr(value=ast.Call() as call):
                return (tree.Do(self._expr(call, as_statement=True), at=n),)
            case ast.Expr():
                self.wrong(n, "does nothing", "assign it to a name, or delete it")
            case ast.Assign(targets=[ast.Tuple() | ast.List()]) | ast.Assign(targets=[_, _, *_]):
                self.wrong(n, "assigns several names at once", "write one assignment per line")
                for name in ast.walk(n):  # Declare them, so that their uses are not reported too.
                    if isinstance(name, ast.Name) and isinstance(name.ctx, ast.Store):
                        self._types.setdefault(name.id, "?")
                        self._since.setdefault(name.id, None)
            case ast.Assign(targets=[target], value=value):
                return (self._assign(n, target, self._expr(value)),)
            case ast.AnnAssign(target=target, annotation=annotation, value=ast.expr() as value):
                kind = type_named(annotation, self._scope)
                if kind is None or kind.endswith("[]"):
                    self.wrong(
                        annotation, "is not a type that rules support", "write u32, f32 or bool, or leave it out"
                    )
                    return ()
                return (self._assign(n, target, self._settle(self._expr(value), kind)),)
            case ast.AugAssign(target=target, op=op, value=value):
                return (self._assign(n, target, self._binary(n, op, self._expr(target), self._expr(value))),)
            case ast.If(test=test, body=body, orelse=orelse):
                condition = self._condition(test)
                return (tree.If(condition, self._block(body), self._block(orelse), at=n),)
            case ast.While(test=test, body=body, orelse=[]):
                condition = self._condition(test)
                return (tree.While(condition, self._block(body), at=n),)
            case ast.For(orelse=[]):
                return self._for(n)
            case ast.For(orelse=[first, *_]) | ast.While(orelse=[first, *_]):
                self.wrong(
                    first, "a loop cannot have an else", "set a variable before `break`, and test it after the loop"
                )
            case ast.Return(value=value):
                return (self._return(n, value),)
            case ast.Break():
                return (tree.Break(at=n),)
            case ast.Continue():
                return (tree.Continue(at=n),)
            case _:
                self.wrong(n, f"rules have no `{keyword(n)}`", f"they have {_STATEMENTS}")
        return ()

    def _shown(self, n: ast.expr) -> None:
        """Check an argument of `print`. C leaves it out, so computing it must change nothing."""
        match n:
            case ast.Constant():
                return
            case ast.JoinedStr(values=parts):
                for part in parts:
                    self._shown(part)
            case ast.FormattedValue(value=value, format_spec=form):
                for part in filter(None, (value, form)):
                    self._shown(part)
            case ast.Subscript(value=array, slice=ast.Slice(lower=lower, upper=upper, step=step)):
                for part in filter(None, (array, lower, upper, step)):
                    self._shown(part)
            case _:
                read = self._expr(n)
                for piece in tree.inside(self._settle(read, "u32") if read.type == "whole" else read):
                    if isinstance(piece, tree.Helper) or (isinstance(piece, tree.Verb) and piece.name not in QUIET):
                        self.wrong(piece.at, "would be called only by the numpy engine", "assign it to a name first")

    def _for(self, n: ast.For) -> Sequence[Piece]:
        match n:
            case ast.For(target=ast.Name(id=name), iter=ast.Call(func=function, args=ends, keywords=[])) if (
                self._called(function) is range and 1 <= len(ends) <= 2
            ):
                sides = [self._settle(self._expr(end), "u32") for end in ends]
                first = sides[0] if len(sides) == 2 else tree.Literal("u32", 0, at=n.iter)
                if self._types.setdefault(name, "u32") != "u32":
                    self.wrong(n.target, f"`{name}` is {self._types[name]}{self._born(name)}", "choose another name")
                self._since.setdefault(name, None)
                return (tree.For(name, first, sides[-1], self._block(n.body), at=n),)
        self.wrong(n.iter, "a loop must run over a range", "write for i in range(n), or range(first, end)")
        return ()

    def _return(self, n: ast.Return, value: ast.expr | None) -> Piece:
        if value is None or (isinstance(value, ast.Constant) and value.value is None):
            if self._result != "none":
                self.wrong(n, "returns nothing", f"return a value of type {self._result}")
            return tree.Return(None, at=n)
        if self._result == "none":
            self.wrong(
                value,
                "returns a value, but the method has no return type",
                "write `return` alone, or declare the return type: -> u32",
            )
            return tree.Return(None, at=n)
        return tree.Return(self._settle(self._expr(value), self._result), at=n)

    def _assign(self, n: ast.stmt, target: ast.expr, value: Expr) -> Piece:
        match target:
            case ast.Name(id=name) if not self._types.get(name, "").endswith("[]"):
                if name not in self._types:
                    self._since[name] = value
                    value = self._settle(value, "u32") if value.type == "whole" else value
                    if value.type == "none":
                        value = self.wrong(value.at, "gives no value", "call it as a statement")
                    elif value.type.endswith("[]"):
                        value = self.wrong(
                            value.at, "is an array, which cannot be assigned to a variable", "use it by its own name"
                        )
                    self._types[name] = value.type
                kind = self._types[name]
                if {kind, value.type} <= {"u32", "f32", "bool"} and kind != value.type:
                    first = self._literal_origin(name)
                    mend = f"begin it with {first.value}.0" if first and value.type == "f32" else "choose another name"
                    value = self.wrong(value.at, f"is {value.type}, but `{name}` is {kind}{self._born(name)}", mend)
                return tree.Assign(tree.Local(kind, name, at=target), self._settle(value, kind), at=n)
            case _:
                place = self._expr(target)
                if isinstance(place, tree.Option) or (isinstance(place, tree.Fact) and place.name not in SETTABLE):
                    self.wrong(target, f"{text_of(target)} is read-only", "write to a kept or scratch field")
                elif isinstance(place, tree.Literal | tree.Array) and place.type != "?":
                    self.wrong(target, "cannot be assigned", "write to one element, or to a kept or scratch field")
                return tree.Assign(place, self._settle(value, place.type), at=n)

    # --- types --------------------------------------------------------------------------------------------------------

    def _condition(self, n: ast.expr) -> Expr:
        return self._settle(self._expr(n), "bool")

    def _settle(self, value: Expr, kind: str) -> Expr:
        """Make sure of a type; literals without one take it."""
        if value.type == kind or "?" in (value.type, kind) or kind.endswith("[]"):
            return value
        text = text_of(value.at)
        if value.type == "whole" and kind in ("u32", "f32"):
            return self._take(value, kind)
        if value.type == "none":
            return self.wrong(value.at, "gives no value", "call it as a statement")
        if value.type.endswith("[]"):
            return self.wrong(value.at, "is a whole array", f"name one element: {text}[i]")
        if kind == "bool":
            return self.wrong(value.at, "is a number, not a condition", f"write {text} != 0")
        name = "u32" if value.type == "whole" else value.type
        return self.wrong(value.at, f"is {name}, not {kind}", f"write {kind}({text})")

    def _take(self, value: Expr, kind: str) -> Expr:
        """Give a type to an expression of whole literals."""
        match value:
            case tree.Literal(value=number):
                if kind == "u32" and not 0 <= number < 2**32:
                    return self.wrong(value.at, "does not fit a whole number", "use a value from 0 to 4294967295")
                return self._literal(value.at, kind, number)
            case tree.Unary(value=inner) if kind == "u32":
                mend = "write a float (-1.0), or subtract"
                return self.wrong(value.at, "whole numbers cannot be negative", mend) if inner.type != "?" else inner
            case tree.Unary(value=inner):
                return replace(value, type=kind, value=self._take(inner, kind))
            case tree.Binary(left=left, right=right):
                return replace(value, type=kind, left=self._take(left, kind), right=self._take(right, kind))
            case tree.Choice(then=then, other=other):
                return replace(value, type=kind, then=self._take(then, kind), other=self._take(other, kind))
            case tree.Call(arguments=arguments):
                return replace(value, type=kind, arguments=tuple(self._take(item, kind) for item in arguments))
        return value

    def _literal(self, at: ast.AST, kind: str, value: Any) -> Expr:
        if kind == "f32":
            value = float(np.float32(value))
        self.rewrites.constants[id(at)] = {"u32": u32, "f32": f32, "bool": bool}[kind](value)
        return tree.Literal(kind, value, at=at)

    def _same(self, at: ast.AST, sides: Sequence[Expr]) -> tuple[str, tuple[Expr, ...]]:
        """Give several expressions one type."""
        kinds = {side.type for side in sides} - {"whole"}
        if "?" in kinds:
            return "?", tuple(sides)
        for side in sides:
            if side.type == "none" or side.type.endswith("[]"):
                return self._settle(side, "u32").type, tuple(sides)
        if len(kinds) > 1:
            order = [side for side in sides if side.type != "whole"]
            names = " and ".join(dict.fromkeys(side.type for side in order))
            if "bool" in kinds:
                flag = next(side for side in order if side.type == "bool")
                self.wrong(at, f"mixes {names}", f"write u32({text_of(flag.at)})")
            else:
                whole = next(side for side in order if side.type == "u32")
                first = self._literal_origin(whole.name) if isinstance(whole, tree.Local) else None
                mend = f"write f32({text_of(whole.at)})"
                if first:
                    mend = f"initialize `{text_of(whole.at)}` with {first.value}.0 in line {_line(first)}, or {mend}"
                self.wrong(at, f"mixes {names}", mend)
            return "?", tuple(sides)
        kind = kinds.pop() if kinds else "whole"
        return kind, tuple(self._settle(side, kind) for side in sides)

    def _literal_origin(self, name: str) -> tree.Literal | None:
        """Return the literal, like 0, that made a whole number of a name."""
        first = self._since.get(name)
        return first if isinstance(first, tree.Literal) and first.type == "whole" else None

    def _born(self, name: str) -> str:
        first = self._since.get(name)
        return f" since line {_line(first)}" if first else ""

    # --- expressions --------------------------------------------------------------------------------------------------

    def _expr(self, n: ast.expr, as_statement: bool = False) -> Expr:
        match n:
            case ast.Constant(value=bool() as flag):
                return self._literal(n, "bool", flag)
            case ast.Constant(value=int() as number):
                return tree.Literal("whole", number, at=n)
            case ast.Constant(value=float() as number):
                return self._literal(n, "f32", number)
            case ast.Name(id=name):
                return self._name(n, name)
            case ast.Attribute(value=ast.Name(id=base), attr=name) if base == self._self:
                return self._attribute(n, name)
            case ast.Attribute():
                return self._constant(n, self._called(n))
            case ast.Subscript(value=value, slice=index):
                return self._element(n, self._expr(value), index)
            case ast.BinOp(left=left, op=op, right=right):
                return self._binary(n, op, self._expr(left), self._expr(right))
            case ast.UnaryOp(op=ast.Not(), operand=operand):
                return tree.Unary("bool", "not", self._condition(operand), at=n)
            case ast.UnaryOp(op=ast.USub(), operand=operand):
                inner = self._expr(operand)
                if inner.type == "u32":
                    return self.wrong(
                        n, "whole numbers cannot be negative", f"write -f32({text_of(operand)}), or subtract"
                    )
                inner = inner if inner.type == "whole" else self._settle(inner, "f32")
                return tree.Unary(inner.type, "-", inner, at=n)
            case ast.UnaryOp(op=ast.Invert(), operand=operand):
                return tree.Unary("u32", "~", self._settle(self._expr(operand), "u32"), at=n)
            case ast.BoolOp(op=op, values=values):
                name = "and" if isinstance(op, ast.And) else "or"
                return tree.Logic("bool", name, tuple(map(self._condition, values)), at=n)
            case ast.Compare():
                return self._compare(n)
            case ast.IfExp(test=test, body=body, orelse=orelse):
                condition = self._condition(test)
                kind, (then, other) = self._same(n, (self._expr(body), self._expr(orelse)))
                return tree.Choice(kind, condition, then, other, at=n)
            case ast.Call():
                return self._call(n, as_statement)
        return self.wrong(
            n, f"rules have no {kind_of(n)}", "they support numbers, conditions and arrays declared in the class"
        )

    def _name(self, n: ast.Name, name: str) -> Expr:
        if self._types.get(name, "").endswith("[]"):
            return tree.Array(self._types[name], "argument", name, tree.Length("u32", name, at=n), at=n)
        if name in self._types:
            return tree.Local(self._types[name], name, at=n)
        if name in self._assigned:
            return self.wrong(n, f"`{name}` has no value yet", "assign it first")
        if name == self._self:
            return self.wrong(n, f"`{name}` alone is not a value", "use one of its attributes, such as self.peers")
        return self._constant(n, self._called(n))

    def _constant(self, n: ast.expr, value: Any) -> Expr:
        """Return a number that stands outside the class."""
        match value.item() if isinstance(value, np.generic) else value:
            case bool() as flag:
                return self._literal(n, "bool", flag)
            case int() as number:
                return tree.Literal("whole", number, at=n)
            case float() as number:
                return self._literal(n, "f32", number)
            case Nothing():
                return self.wrong(
                    n, f"`{text_of(n)}` has no value", "assign it first, or set it to a number above the class"
                )
        return self.wrong(
            n, f"`{text_of(n)}` is not a number", "rules can read only numbers and the fields of the class"
        )

    def _attribute(self, n: ast.Attribute, name: str) -> Expr:
        found = self._owner.member(name, n)
        if found is not None:
            return self._constant(n, found.value) if isinstance(found, tree.Literal) else found
        if name in VERBS or self._owner.signature(name):
            return self.wrong(n, f"`{name}` is a method, not a value", f"call it: {text_of(n)}()")
        if self._owner.has(name) and name in (*FACTS, *ARRAYS):
            return self.wrong(n, f"the class's own `{name}` hides the node's", "give it another name")
        if name in FACTS:
            return tree.Fact(FACTS[name], name, at=n)
        if name in ARRAYS:
            length = tree.Fact("u32", "batch_outputs" if name in BY_SAMPLE else "parameters", at=n)
            return tree.Array(f"{ARRAYS[name]}[]", "node", name, length, at=n)
        if name in _GRADIENTS:
            return self.wrong(n, f"a node has no `{name}`", "did you mean `gradient`? see_gradient can use it")
        known = [*self._owner.members(), *FACTS, *ARRAYS]
        return self.wrong(
            n, f"a node has no `{name}`", suggest(name, known, "declare it in the class: kept(u32), scratch(u32)")
        )

    def _element(self, n: ast.Subscript, array: Expr, index: ast.expr) -> Expr:
        if array.type == "?":
            return array
        if not isinstance(array, tree.Array):
            return self.wrong(n.value, "is not an array", "declare it with a size: scratch(u32, 8)")
        if isinstance(index, ast.Slice | ast.Tuple):
            return self.wrong(n, "takes more than one element", "write a loop over them")
        if isinstance(index, ast.UnaryOp) and isinstance(index.op, ast.USub):
            name = text_of(array.at)
            return self.wrong(
                index, "negative indices are not supported", f"write {name}[len({name}) - {text_of(index.operand)}]"
            )
        place = self._settle(self._expr(index), "u32")
        kind = array.type[:-2]
        if kind == "u16":
            self.rewrites.widened.add(id(n))
        return tree.Element("u32" if kind == "u16" else kind, array, place, at=n)

    def _binary(self, at: ast.AST, op: ast.operator, left: Expr, right: Expr) -> Expr:
        sign = _OPERATORS.get(type(op))
        if sign is None:
            mend = (
                "write x * x, or exp(y * log(x))" if isinstance(op, ast.Pow) else "they have + - * / // % & | ^ << >>"
            )
            return self.wrong(at, "has an operator that rules do not support", mend)
        if "?" in (left.type, right.type):
            return left if left.type == "?" else right
        kinds = {left.type, right.type}
        if sign == "/":
            if "u32" in kinds and "f32" not in kinds:
                mend = f"write // for a whole result, or f32({text_of(left.at)}) / f32({text_of(right.at)})"
                return self.wrong(at, "divides whole numbers", mend)
            if kinds == {"whole"}:
                left, right = self._take(left, "f32"), self._take(right, "f32")
        elif sign not in "+-*":
            if "f32" in kinds:
                return self.wrong(at, f"{sign} is for whole numbers", "use + - * / for floats, or write u32(...)")
            left, right = (self._take(side, "u32") if side.type == "whole" else side for side in (left, right))
        if kinds == {"bool"}:
            return self.wrong(at, "calculates with conditions", "join them with `and` and `or`, or write u32(...)")
        kind, (left, right) = self._same(at, (left, right))
        return tree.Binary(kind, sign, left, right, at=at)

    def _compare(self, n: ast.Compare) -> Expr:
        sides = [self._expr(side) for side in (n.left, *n.comparators)]
        found: list[Expr] = []
        for op, left, right in zip(n.ops, sides, sides[1:], strict=False):
            sign = _COMPARISONS.get(type(op))
            if sign is None:
                return self.wrong(n, f"rules have no `{keyword(op)}`", "compare with < <= > >= == !=")
            kind, (a, b) = self._same(n, (left, right))
            if kind == "whole":
                kind, (a, b) = "u32", (self._take(a, "u32"), self._take(b, "u32"))
            if kind == "bool" and sign not in ("==", "!="):
                return self.wrong(
                    n, "conditions can only be compared with == and !=", "join them with `and`, `or` and `not`"
                )
            if kind == "u32" and ((is_zero(b) and sign in ("<", ">=")) or (is_zero(a) and sign in (">", "<="))):
                return self.wrong(
                    n, "a whole number is never below 0", "compare before you subtract: a < b, not a - b < 0"
                )
            found.append(tree.Compare("bool", sign, a, b, at=n))
        return found[0] if len(found) == 1 else tree.Logic("bool", "and", tuple(found), at=n)

    # --- calls --------------------------------------------------------------------------------------------------------

    def _call(self, n: ast.Call, as_statement: bool) -> Expr:
        if n.keywords or any(isinstance(argument, ast.Starred) for argument in n.args):
            return self.wrong(n, "names its arguments", "pass them by position")
        match n.func:
            case ast.Attribute(value=ast.Name(id=base), attr=name) if base == self._self:
                return self._deed(n, name)
        called, text = self._called(n.func), text_of(n.func)
        arguments = [self._expr(argument) for argument in n.args]
        if called is NOTHING and text in VERBS:
            return self.wrong(n.func, f"`{text}` is a method of the node", f"write {self._self}.{text}(...)")
        if called is NOTHING and text in (*FUNCTIONS, "u32", "f32") and text not in (*self._types, *self._assigned):
            return self.wrong(n.func, f"`{text}` is not imported", f"add: from gossamer.rules import {text}")
        if as_statement:
            self.wrong(n, "changes nothing", "assign its result to a name")
        if called in (u32, f32) and len(arguments) == 1:
            return self._convert(n, TYPE_NAMES[called], arguments[0])
        if called in (min, max) and len(arguments) >= 2:
            self.rewrites.functions[id(n)] = called.__name__
            kind, sides = self._same(n, arguments)
            return tree.Call(kind, called.__name__, sides, at=n)
        if called is len and len(arguments) == 1:
            self.rewrites.functions[id(n)] = "len"
            if isinstance(arguments[0], tree.Array):
                return replace(arguments[0].length, at=n)
            return self.wrong(n.args[0], "has no length", "len is for the arrays of the class and the node")
        name = _NAMES.get(id(called), "")
        if name:
            self.rewrites.functions[id(n)] = name
            function = FUNCTIONS[name]
            if name == "abs" and arguments and arguments[0].type in ("u32", "whole"):
                return self.wrong(
                    n, "whole numbers cannot be negative", "remove abs; a - b wraps around if b is greater"
                )
            return tree.Call(function.result, name, self._match(n, text, (function.arguments,), arguments), at=n)
        if called in (int, float, u16, bool):
            kind = {int: "u32(...)", float: "f32(...)", u16: "u32(...) % 65536", bool: "... != 0"}[called]
            return self.wrong(n, f"`{text}` is not a value type", f"write {kind}")
        if (
            callable(called)
            and not isinstance(called, type)
            and getattr(called, "__module__", "") == self._scope.get("__name__")
        ):
            return self.wrong(n, f"rules cannot call the function `{text}`", f"make it a method: def {text}(self, ...)")
        return self.wrong(
            n, f"rules cannot call `{text}`", f"they can call {', '.join(FUNCTIONS)}, min, max, len, u32, f32"
        )

    def _convert(self, n: ast.Call, kind: str, value: Expr) -> Expr:
        self.rewrites.functions[id(n)] = kind
        if value.type == "whole":
            return replace(self._take(value, kind), at=n) if kind == "f32" else self._take(value, kind)
        if value.type == "bool" and kind == "f32":
            return self.wrong(n, "converts a condition to a float", f"write f32(u32({text_of(value.at)}))")
        if value.type == "none" or value.type.endswith("[]"):
            return self._settle(value, kind)
        return value if value.type in (kind, "?") else tree.Convert(kind, value, at=n)

    def _deed(self, n: ast.Call, name: str) -> Expr:
        arguments = [self._expr(argument) for argument in n.args]
        if name in VERBS and not self._owner.has(name):
            return tree.Verb(VERBS[name].result, name, self._match(n, name, VERBS[name].ways, arguments), at=n)
        if name in self._owner.entries or name in PLANS:
            return self.wrong(n, f"`{name}` is called by the node", "move the shared code into a helper method")
        signature = self._owner.signature(name)
        if signature is None and name in VERBS:
            return self.wrong(n, f"the class's own `{name}` hides the node's", "give it another name")
        if signature is None:
            return self.wrong(
                n, f"a node cannot `{name}`", suggest(name, [*VERBS], f"write the method: def {name}(self)")
            )
        self.calls.append((name, n))
        return tree.Helper(signature[0], name, self._match(n, name, (signature[1],), arguments), at=n)

    def _match(
        self, n: ast.Call, name: str, ways: tuple[tuple[str, ...], ...], arguments: Sequence[Expr]
    ) -> tuple[Expr, ...]:
        """Give the arguments of a call the types that it wants."""
        way = next((way for way in ways if len(way) == len(arguments)), None)
        if way is None:
            wanted = " or ".join(str(len(way)) for way in ways)
            written = " or ".join(f"{name}({', '.join(way)})" for way in ways)
            self.wrong(
                n,
                f"`{name}` takes {wanted} {'value' if wanted == '1' else 'values'}, not {len(arguments)}",
                f"write {written}",
            )
            return ()
        for kind, value in zip(way, arguments, strict=True):
            if kind.endswith("[]") and value.type not in ("?", kind):
                self.wrong(value.at, f"is not an array of {kind[:-2]}", f"declare one: scratch({kind[:-2]}, 8)")
        return tuple(self._settle(value, kind) for kind, value in zip(way, arguments, strict=True))

    def _called(self, n: ast.expr) -> Any:
        """Return what a name outside the class means, or NOTHING."""
        match n:
            case ast.Name(id=name):
                if name in self._types or name in self._assigned:
                    return NOTHING
                return self._scope.get(name, getattr(builtins, name, NOTHING))
            case ast.Attribute(value=value, attr=name):
                module = self._called(value)
                return getattr(module, name, NOTHING) if isinstance(module, ModuleType) else NOTHING
        return NOTHING


def _line(value: Expr) -> int:
    return getattr(value.at, "lineno", 0)
