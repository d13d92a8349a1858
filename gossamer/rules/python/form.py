"""Make the author's own methods compute what C does, for the numpy engine.

They stay the author's text, at the author's lines, so that a debugger and a traceback show it; only numbers get their
types, and loops count their steps. Operations on arrays are replaced by those with C's order of sums and C's faults
(`translation.py`). A long loop whose iterations are independent runs on arrays (`array_loops.py`).
"""

from __future__ import annotations

import ast
from collections.abc import Callable
from typing import Any, Final

import numpy as np

from gossamer.rules import functions
from gossamer.rules.author import Rules, take_steps
from gossamer.rules.errors import RulesFaultError
from gossamer.rules.python import whole
from gossamer.rules.python.array_loops import ArrayLoop
from gossamer.rules.python.translation import Translator
from gossamer.rules.reading.classes import ReadClass
from gossamer.rules.reading.typer import Rewrites, python_name
from gossamer.rules.table import FUNCTIONS, Function


def _show(rules: Rules, call_print: Callable[[], None]) -> None:
    if not rules._state.prints:
        return
    steps = rules._state.steps  # C leaves the line out, so it takes none.
    try:
        call_print()
    except RulesFaultError as fault:
        print(f"print: {fault}")
    except (AttributeError, NameError) as error:  # Nothing checks that what is only printed exists at that point.
        print(f"print: `{error.name}` has no value here")
    finally:
        rules._state.steps = steps


def _typed(function: Function) -> Callable[..., Any]:
    return (lambda *given: np.uint32(function.python(*given))) if function.result == "u32" else function.python


# No author can write the names with #.
_SCOPE: Final[dict[str, Any]] = {
    **{f"#{name}": _typed(function) for name, function in FUNCTIONS.items()},
    **{f"#whole {name}": function for name, function in whole.OPERATIONS.items()},
    "#u32": functions.to_u32,
    "#f32": np.float32,
    "#wide": np.uint32,
    "#min": min,
    "#max": max,
    "#len": lambda array: np.uint32(len(array)),
    "#range": whole.numbers,
    "#step": take_steps,
    "#locals": locals,
    "#breakpoint": breakpoint,
    "np": np,  # for the prompt of a debugger
    "#show": _show,
}
_UNCOUNTED: Final[dict[str, Any]] = {
    "#range": lambda rules, *ends: np.arange(*map(int, ends), dtype=np.int64),
    "#step": None,
}


def python_form(read: ReadClass, counted: bool = True) -> type[Rules]:
    """Return a subclass of the author's class that runs as the generated C does; `counted`: loops take steps."""
    if read.form is None:
        methods = {name: _method(read, name, counted) for name in read.authors}
        read.form = type(read.cls.__name__, (read.cls,), dict(methods))
    return read.form


def _method(read: ReadClass, name: str, counted: bool) -> Callable[..., Any]:
    author = read.authors[name]
    scope = _SCOPE | ({} if counted else _UNCOUNTED)
    function = _Typed(read, name, scope).visit(author.function)
    function.name, function.decorator_list, function.returns = name, [], None
    for argument in function.args.args:
        argument.annotation = None
    code = compile(ast.fix_missing_locations(ast.Module([function], [])), author.file, "exec")
    exec(code, scope)
    made: Callable[..., Any] = scope[name]
    return made


class _Typed(ast.NodeTransformer):
    def __init__(self, read: ReadClass, method: str, scope: dict[str, Any]) -> None:
        author = read.authors[method]
        self._rewrites: Rewrites = author.rewrites
        self._self = author.function.args.args[0].arg
        self._scope = scope
        self._translator = Translator(self._self, scope, read, method)

    def visit(self, node: ast.AST) -> Any:
        """Put a typed number in the place of a literal, or of a constant's name."""
        if id(node) in self._rewrites.statements:
            return self._translator.statements(self._rewrites.statements[id(node)])
        if id(node) in self._rewrites.expressions:
            return self._translator.value(self._rewrites.expressions[id(node)])
        if id(node) in self._rewrites.constants:
            name = f"#{len(self._scope)}"
            self._scope[name] = self._rewrites.constants[id(node)]
            return ast.copy_location(_name(name), node)
        return super().visit(node)

    def visit_Expr(self, node: ast.Expr) -> ast.AST:
        """Print and stop only in a simulation, and not where a class is rehearsed to plan its memory or its time."""
        if id(node) in self._rewrites.breakpoints:
            is_run = ast.Attribute(ast.Attribute(_name(self._self), "_state", ast.Load()), "prints", ast.Load())
            return ast.copy_location(ast.If(is_run, [ast.Expr(_call("#breakpoint", node))], []), node)
        self.generic_visit(node)
        if id(node) not in self._rewrites.prints:
            return node
        assert isinstance(node.value, ast.Call)
        node.value.func = ast.copy_location(_name("print"), node.value.func)
        nothing = ast.arguments(posonlyargs=[], args=[], kwonlyargs=[], kw_defaults=[], defaults=[])
        node.value = _call("#show", node, _name(self._self), ast.Lambda(nothing, node.value))
        return node

    def visit_AnnAssign(self, node: ast.AnnAssign) -> ast.AST:
        """Leave the type away."""
        assert node.value
        return ast.copy_location(ast.Assign([self.visit(node.target)], self.visit(node.value)), node)

    def visit_Subscript(self, node: ast.Subscript) -> ast.AST:
        """Widen an element of 16 bits that is read."""
        widened = id(node) in self._rewrites.widened and isinstance(node.ctx, ast.Load)
        self.generic_visit(node)
        return _call("#wide", node, node) if widened else node

    def visit_Call(self, node: ast.Call) -> ast.AST:
        """Call what the language means by a name."""
        name = self._rewrites.functions.get(id(node))
        if name:
            return _call(f"#{name}", node, *map(self.visit, node.args))
        return self.generic_visit(node)

    def visit_For(self, node: ast.For) -> list[ast.stmt]:
        """Count in whole numbers, also through an array."""
        if (head := self._rewrites.loops.get(id(node))) is None:
            assert isinstance(node.iter, ast.Call)
            self.generic_visit(node)
            return self._counted(node, node.iter.args)
        translate, at = self._translator, node.iter
        node.target, node.iter = (
            ast.Name(python_name(head.counter), ast.Store()),
            ast.copy_location(ast.Constant(0), at),
        )
        self.generic_visit(node)
        node.body[:0] = translate.statements(head.bindings)
        ends = [translate.value(head.first), translate.value(head.end)]
        return [*translate.statements(head.before), *self._counted(node, ends)]

    def _counted(self, node: ast.For, ends: list[ast.expr]) -> list[ast.stmt]:
        """Return a loop over a range that takes its steps."""
        rules = _name(self._self)
        loop = ArrayLoop.of(node, self._scope)
        if loop is None:
            node.iter = _call("#range", node.iter, rules, *ends)
            return [node]
        name = f"#{len(self._scope)}"
        self._scope[name] = loop
        numbers = _call("#range", node.iter, rules, ast.Starred(_name("#ends"), ast.Load()))
        takes: list[ast.stmt] = [
            ast.If(ast.Compare(ast.Constant(one), [ast.In()], [_name("#left")]), [_assign(one, _left(one))], [])
            for one in sorted(loop.assigned)
        ]
        statements: list[ast.stmt] = [
            _assign("#ends", ast.Tuple(ends, ast.Load())),
            _assign("#numbers", numbers),
            _assign("#left", _call(name, node.iter, _name("#ends"), _call("#locals", node.iter))),
            ast.If(_name("#left"), takes, [node]),
        ]
        at, node.iter = node.iter, _name("#numbers")
        return [ast.copy_location(statement, at) for statement in statements]

    def visit_While(self, node: ast.While) -> ast.AST:
        """Take a step each time around."""
        self.generic_visit(node)
        if self._scope["#step"]:
            step = ast.Expr(_call("#step", node.test, _name(self._self)))
            node.body.insert(0, ast.copy_location(step, node))
        return node


def _call(name: str, at: ast.AST, *arguments: ast.expr) -> ast.expr:
    call = ast.Call(_name(name), list(arguments), [])
    return ast.fix_missing_locations(ast.copy_location(call, at))


def _name(name: str) -> ast.expr:
    return ast.Name(name, ast.Load())


def _assign(name: str, value: ast.expr) -> ast.stmt:
    return ast.Assign([ast.Name(name, ast.Store())], value)


def _left(name: str) -> ast.expr:
    """Return the value that an array loop left in a variable."""
    return ast.Subscript(_name("#left"), ast.Constant(name), ast.Load())
