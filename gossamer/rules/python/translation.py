"""Rewrite the lines that use arrays or implicit conversions, with the types that the reader found.

The result has the author's variables and line numbers, and its arrays are numpy's, so views and prints behave as they
are written. Only the operations are replaced, by those of `operations.py`.
"""

from __future__ import annotations

import ast
from collections.abc import Sequence
from typing import Any, Final

import numpy as np

from gossamer.rules import tree
from gossamer.rules.arrays.assigning import assigned_array
from gossamer.rules.author import Rules, read_array
from gossamer.rules.irregular import broadcasts, concatenated
from gossamer.rules.operations import (
    BUILT,
    ELEMENTWISE,
    NOT_EMPTY,
    REDUCTIONS,
    WRAPS,
    Bind,
    Comprehension,
    Iteration,
    Operation,
    Part,
    Store,
    Unpack,
    form_of,
    is_array,
    needs_lowering,
)
from gossamer.rules.python import elements, irregular, operations, whole
from gossamer.rules.reading.classes import ReadClass
from gossamer.rules.reading.operators import SIGNS
from gossamer.rules.reading.typer import python_name
from gossamer.rules.table import FUNCTIONS, KEYED, OF_DRAWS
from gossamer.rules.tree import Expr, Piece

_OPERATORS: Final[dict[str, Any]] = {sign: kind for kind, sign in SIGNS.items()}
_UNARY: Final = {"-": ast.USub, "not": ast.Not}
_WITH_STEPS: Final = {
    "store": "stored",
    "result": "stored",
    "nonzero": "nonzero",
    "gather": "gather",
    "cumsum": "cumsum",
    "matmul": "matmul",
    "append": "appended",
}
_PLAIN: Final = {
    "full": "full",
    "arange": "arange",
    "same": "same",
}


class Translator:
    """Translate the pieces of one method, which calls its node `this`. Constants are added to `scope`."""

    def __init__(self, this: str, scope: dict[str, Any], read: ReadClass, method: str) -> None:
        self._this, self._scope, self._tables, self._widths = this, scope, read.tables, read.widths
        self._irregular = read.irregular
        self._ragged_names = read.irregular.ragged_names(next(one for one in read.written if one.name == method))
        scope["#arrays"], scope["#irregular"] = operations, irregular

    def statements(self, pieces: Sequence[Piece]) -> list[ast.stmt]:
        """Translate simple statements."""
        return [_placed(self._statement(piece), piece.at) for piece in pieces]

    def _statement(self, piece: Piece) -> ast.stmt:
        match piece:
            case Bind(name=name, value=value):
                return ast.Assign([_stored(_name(name))], _arrays("same", self.value(value)))
            case Store(target=Operation(name="gather", operands=operands), value=value):
                return ast.Expr(self._store("scatter", value, *operands))
            case Store(value=value) if array := assigned_array(piece):
                return ast.Expr(self._store("rebind", value, name=array[1]))
            case Store(target=target, value=value) if is_array(target):
                return ast.Expr(self._store("store", value, target))
            case Store(target=Operation(type="u32") as target, value=value):
                place = self._place(target)
                place.value = _arrays("Checking", place.value)
                return ast.Assign([place], self.value(value))
            case tree.Assign(target=Expr(type="u32") as target, value=value) if not isinstance(target, tree.Local):
                like = target.array if isinstance(target, tree.Element) else target
                return ast.Assign([self._place(target)], _whole("fitted", self.value(value), self.value(like)))
            case tree.Assign(target=target, value=tree.Binary(type="f32", op=op, left=left, right=right)) if (
                left == target and not needs_lowering(target) and isinstance(piece.at, ast.AugAssign)
            ):
                return ast.AugAssign(self._place(target), _OPERATORS[op](), self.value(right))
            case Store(target=target, value=value) | tree.Assign(target=target, value=value):
                return ast.Assign([self._place(target)], self.value(value))
            case tree.If(test=test, then=then, other=other):
                return ast.If(self.value(test), self.statements(then), self.statements(other))
            case Unpack(call=call, bindings=bindings):
                places = [
                    _stored(_name(one.name)) if isinstance(one, Bind) else self._place(one.target) for one in bindings
                ]
                return ast.Assign([ast.Tuple(places, ast.Store())], _arrays("same", self.value(call)))
            case tree.Do(call=call):
                return ast.Expr(self.value(call))
            case tree.Return(value=Expr() as value):
                return ast.Return(self.value(value))
        raise AssertionError(piece)

    def _store(self, function: str, value: Expr, *target: Expr, name: str | None = None) -> ast.expr:
        given = [self._node(), self._constant(form_of(value).axes), *map(self.value, (value, *target))]
        given += [ast.Constant(name)] if name else []
        if stretches := self._irregular.stretches(value):
            return _irregular(function, self._constant(stretches), *given)
        return _arrays(function, *given)

    def _place(self, target: Expr) -> Any:
        return _stored(_placed(self._unwidened(target), target.at))

    def value(self, value: Expr) -> ast.expr:
        """Translate an expression."""
        found = self._unwidened(value)
        return _placed(_call(_name("#wide"), found) if _is_u16(value) else found, value.at)

    def _unwidened(self, value: Expr) -> ast.expr:
        match value:
            case Operation():
                return self._of_ragged(value) or self._operation(value)
            case tree.Literal(type=kind, value=number):
                return self._constant(operations.DTYPES[kind](number))
            case tree.Local(name=name) | tree.Array(home="argument", name=name):
                return _name(name)
            case tree.Array(home="table", name=name):
                return self._constant(self._tables[name])
            case tree.Length(name=name):
                return _call(_name("#len"), _name(name))
            case tree.Option(name=name) if name.startswith("len "):
                return _call(_name("#len"), self._member(name.removeprefix("len ")))
            case tree.Fact(name="batch_outputs" | "places" as name):
                return ast.Attribute(self._member("_state"), name, ast.Load())
            case tree.Fact(name=name) | tree.Option(name=name) | tree.Field(name=name) | tree.Array(name=name):
                return self._member(name)
            case tree.Element(array=array, index=index):
                return ast.Subscript(self.value(array), self.value(index), ast.Load())
            case tree.Unary(type="u32", op=op, value=inner):
                return _whole("negative" if op == "-" else op, self.value(inner))
            case tree.Binary(type="u32", op=op, left=left, right=right):
                return _whole("wrapping " * isinstance(value, tree.Wrapping) + op, self.value(left), self.value(right))
            case tree.Unary(op=op, value=inner):
                return ast.UnaryOp(_UNARY[op](), self.value(inner))
            case tree.Binary(op=op, left=left, right=right):
                return ast.BinOp(self.value(left), _OPERATORS[op](), self.value(right))
            case tree.Compare(op=op, left=left, right=right):
                return ast.Compare(self.value(left), [_OPERATORS[op]()], [self.value(right)])
            case tree.Logic(op=op, values=values):
                return ast.BoolOp(ast.And() if op == "and" else ast.Or(), [*map(self.value, values)])
            case tree.Choice(test=test, then=then, other=other):
                return ast.IfExp(*map(self.value, (test, then, other)))
            case tree.Convert(type=kind, value=inner):
                return _call(_name(f"#{kind}"), self.value(inner))
            case tree.Call(name=name, arguments=(draw, *others)) if name in OF_DRAWS:
                return _call(_name(f"#{name}"), self.value(draw), *map(self._word, others))
            case tree.Call(name=name, arguments=arguments):
                return _call(_name(f"#{name}"), *map(self.value if name in ("min", "max") else self._word, arguments))
            case tree.Verb(name="pack", arguments=arguments):
                return _call(self._member("pack"), *map(self.value, arguments))
            case tree.Verb(name=name, arguments=arguments):
                return _call(self._member(name), *map(self._key if name in KEYED else self._word, arguments))
            case tree.Helper(name=name, arguments=arguments):
                return _call(self._member(name), *map(self.value, arguments))
        raise AssertionError(value)

    def _of_ragged(self, operation: Operation) -> ast.expr | None:
        """Translate what creates or reads a ragged list. It is None for any other operation."""
        is_ragged, element = self._irregular.is_ragged, ast.Constant(operation.form.element)
        if (found := concatenated(operation)) and is_ragged(found[1]):
            return _irregular("concatenated", self.value(found[1]))
        match operation:
            case Operation(name="length", operands=(rows,)) if is_ragged(rows):
                return _call(_name("#len"), _irregular("vectors", self.value(rows)))
            case Operation(name="index", operands=(rows, *_)) if is_ragged(rows):
                operands = [self.value(operand) for operand in operation.operands]
                part = ast.Subscript(
                    _irregular("vectors", operands[0]), _key(operation.detail[0], operands), ast.Load()
                )
                return _irregular("column", element, part) if is_ragged(operation) else part
            case Operation(
                name="append",
            ) if is_ragged(operation):
                return _irregular("appended", self._node(), element, *map(self.value, operation.operands))
            case (
                Operation(name="variable", detail=name)
                | Operation(operands=(tree.Array(home="argument", name=name),), name="array")
            ):
                if name in self._ragged_names and not is_ragged(operation):  # What `print` shows is not in the tree.
                    return _irregular("shown", _name(name))
        return None

    def _word(self, argument: Expr) -> ast.expr:
        """Translate an argument of a verb or a function, whose whole numbers are unsigned."""
        return _whole("unsigned", self.value(argument)) if argument.type == "u32" else self.value(argument)

    def _key(self, argument: Expr) -> ast.expr:
        found = self.value(argument)
        return _whole("&", found, ast.Constant(2**32 - 1)) if argument.type == "u32" else found

    def _operation(self, operation: Operation) -> ast.expr:
        name, detail = operation.name, operation.detail
        if name in BUILT:
            return self._built(operation)
        if name == "array":
            return self.value(operation.operands[0])
        operands = [self.value(operand) for operand in operation.operands]
        if name in ELEMENTWISE:
            return self._elementwise(operation, operands)
        if self._irregular.is_open_sum(operation):
            return _irregular("open_sum", self._node(), ast.Constant(name), ast.Constant(detail), *operands)
        if name in (*REDUCTIONS, "sort", "argsort"):
            function = "reduce" if name in REDUCTIONS else "sort"
            return _arrays(function, self._node(), ast.Constant(name), ast.Constant(detail), *operands)
        if name in _WITH_STEPS:
            return _arrays(_WITH_STEPS[name], self._node(), *operands)
        match name:
            case "variable":
                return _name(detail)
            case "index":
                keys = [_key(part, operands) for part in detail]
                found = ast.Subscript(operands[0], ast.Tuple(keys, ast.Load()) if keys[1:] else keys[0], ast.Load())
                return _arrays("same", found) if is_array(operation) else found
            case "length":
                return _arrays("length", *operands, ast.Constant(detail))
            case "reshape":
                return _arrays("reshape", ast.Constant(detail), *operands)
            case "flat":
                return _arrays("reshape", ast.Constant(0), *operands)
            case "transpose":
                return _arrays("same", ast.Attribute(operands[0], "T", ast.Load()))
            case "choice":
                return _arrays("same", ast.IfExp(*operands))
            case "message" if detail is not None:
                return _call(
                    self._constant(read_array), self._node(), _whole("unsigned", *operands), ast.Constant(detail)
                )
            case "message":
                return _call(self._member("message"), _whole("unsigned", *operands))
            case "same" if detail == NOT_EMPTY:
                return _arrays("not_empty", *operands)
            case "results":
                # An array is copied only after all values are computed, since a later one may change it.
                return _call(self._constant(_results), self._node(), *operands)
            case "call":
                return operands[0]
        return _arrays(_PLAIN[name], *operands)

    def _elementwise(self, operation: Operation, operands: list[ast.expr]) -> ast.expr:
        name = "wrapping " * (operation.detail == WRAPS) + operation.name
        is_whole = operation.form.element == "u32" and name in whole.OPERATIONS
        if is_array(operation):
            function = (whole.OPERATIONS if is_whole else elements.ELEMENTWISE)[name]
            axes = self._constant([form_of(operand).axes for operand in operation.operands])
            stretches = [self._irregular.stretches(operand) for operand in operation.operands]
            if any(stretches) and broadcasts(operation):
                return _irregular("each", self._constant(stretches), self._constant(function), axes, *operands)
            return _arrays("each", self._constant(function), axes, *operands)
        if is_whole:
            return _whole(name, *operands)
        # `array_loops.py` knows these names, and computes them for all passes of a loop at once.
        known = {"float": "#f32", **{function: f"#{function}" for function in FUNCTIONS}}
        return _call(_name(known[name]) if name in known else self._constant(elements.ELEMENTWISE[name]), *operands)

    def _built(self, operation: Operation) -> ast.expr:
        width: ast.expr = ast.Constant(None)
        if operation.form.rank == 2:
            width = self.value(self._widths[id(operation)]) if id(operation) in self._widths else ast.Constant(0)
        operands = [self.value(operand) for operand in operation.operands]
        items: ast.expr = ast.List(operands, ast.Load())
        if isinstance(operation, Comprehension):
            items = ast.ListComp(operands[0], self._generators(operation.iteration, operation.tests))
        if operation.name != "join" and self._irregular.is_ragged(operation):
            return _irregular("listed", self._node(), ast.Constant(operation.form.element), items)
        function = "joined" if operation.name == "join" else "listed"
        return _arrays(function, self._node(), ast.Constant(operation.form.element), width, items)

    def _generators(self, head: Iteration, tests: Sequence[Expr]) -> list[ast.comprehension]:
        """Write each assignment of the head as a loop over one value."""

        def once(statement: ast.stmt) -> ast.comprehension:
            assert isinstance(statement, ast.Assign)
            return ast.comprehension(statement.targets[0], ast.List([statement.value], ast.Load()), [], 0)

        numbers = _call(_name("#range"), self._node(), self.value(head.first), self.value(head.end))
        counting = ast.comprehension(_stored(_name(head.counter)), _placed(numbers, head.at), [], 0)
        found = [*map(once, self.statements(head.before)), counting, *map(once, self.statements(head.bindings))]
        found[-1].ifs = [*map(self.value, tests)]
        return found

    def _node(self) -> ast.expr:
        return _name(self._this)

    def _member(self, name: str) -> ast.expr:
        return ast.Attribute(self._node(), name, ast.Load())

    def _constant(self, value: Any) -> ast.expr:
        self._scope[name := f"#{len(self._scope)}"] = value
        return _name(name)


def _results(rules: Rules, *values: Any) -> list[Any]:
    return [operations.stored(rules, value) if np.ndim(value) else value for value in values]


def _key(part: Part, operands: list[ast.expr]) -> ast.expr:
    """Return one subscript, and take its numbers from those that follow the array in `operands`."""
    if part.kind == "slice":
        ends = [
            _arrays("slice_end", operands.pop(1)) if has_end else None for has_end in (part.has_first, part.has_end)
        ]
        return ast.Slice(ends[0], ends[1], ast.Constant(part.step))
    if part.kind == "new":
        return ast.Constant(None)
    return _arrays("back", operands.pop(1)) if part.kind == "back" else operands.pop(1)


def _is_u16(value: Expr) -> bool:
    """Tell whether an expression is one element of an array of u16."""
    match value:
        case tree.Element(array=array) | Operation(name="index", type="u32", operands=(array, *_)):
            return form_of(array).element == "u16"
    return False


def _name(name: str) -> ast.expr:
    return ast.Name(python_name(name), ast.Load())


def _stored(place: Any) -> Any:
    place.ctx = ast.Store()
    return place


def _call(function: ast.expr, *arguments: ast.expr) -> ast.expr:
    return ast.Call(function, list(arguments), [])


def _whole(name: str, *arguments: ast.expr) -> ast.expr:
    return _call(_name(f"#whole {name}"), *arguments)


def _arrays(function: str, *arguments: ast.expr) -> ast.expr:
    return _call(ast.Attribute(_name("#arrays"), function, ast.Load()), *arguments)


def _irregular(function: str, *arguments: ast.expr) -> ast.expr:
    return _call(ast.Attribute(_name("#irregular"), function, ast.Load()), *arguments)


def _placed[Node: ast.AST](node: Node, at: ast.AST) -> Node:
    """Put new nodes on the first line of some text, which is the one that C names in a fault."""
    line, waiting = getattr(at, "lineno", 0), list[ast.AST]([node])
    while line and waiting:
        if not hasattr(part := waiting.pop(), "lineno"):
            if isinstance(part, ast.expr | ast.stmt):
                vars(part).update(lineno=line, end_lineno=line, col_offset=0, end_col_offset=0)  # ty: ignore[missing-attribute]
            waiting += ast.iter_child_nodes(part)
    return node
