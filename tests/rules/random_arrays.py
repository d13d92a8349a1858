"""Write random rules on arrays.

`python -m tests.rules.random_arrays COUNT [FIRST_SEED]` checks that many, with those on lists and on whole numbers.

The shapes usually match, so that most programs run to their end. All values are small multiples of a power of two, and
whatever would round is wrapped in `np.rint`, so neither the order of a sum nor numpy's float64 changes a result.
"""

from __future__ import annotations

import random
import sys
from dataclasses import dataclass, field, replace

PARAMETERS = 6
_SEEN = 8  # rows of `out`
HEAD = f"""import numpy as np
from gossamer.rules import Array, Rules, f32, kept, option, scratch, u16, u32
ROW, PICK = np.array([1.5, -2.0, 0.0], f32), np.array([2, 0, 2])
GRID, LIST = np.array([[1, 2, 2], [0, -1, 4]], f32), (0.5, -1.0, 3.0)

class Base(Rules):
    n, x, k = option(u32, 2), kept(f32, 1.5), kept(u32, 1)
    a, m, u = kept(f32, 0.0, "parameters"), kept(f32, 0.0, (3, "parameters")), kept(u16, 0, 6)
    b, out = scratch(f32, 6), kept(f32, 99.0, ({_SEEN}, 24))
"""
# A shape is () for a float, (n,) or (rows, columns). None is a length that only a run knows.
_SHAPES = [(6,), (6,), (3,), (3,), (3,), (2,), (None,), (None,), (2, 3), (3, 3), (3, 2), (3, 6)]
_FIELDS = {(6,): ["self.w", "self.a", "self.b"], (3, 6): ["self.m"]}


@dataclass
class _Scope:
    """The variables that have a value, each with a shape or with "whole", "order", "mask", "list" or "rows"."""

    names: dict = field(default_factory=dict)
    fixed: frozenset = frozenset()  # those that must not be assigned
    depth: int = 2
    in_loop: bool = False
    result: object = None

    def inner(self, names=(), **changes):
        names = dict(names)
        return replace(self, names=self.names | names, fixed=self.fixed | set(names), **changes)


class Writer:
    """One program. A method that returns an expression takes its greatest depth `d`."""

    def __init__(self, seed):
        self.r = random.Random(seed)
        self.lines, self.helpers, self.scope, self.count = [], [], _Scope(), 0

    def text(self):
        for number in range(self.r.choice([0, 0, 1, 1, 2])):
            self.helper(f"help{number}", self.r.choice([(3,), (3,), (6,), (None,)]), self.r.choice([None, (), "same"]))
        self.lines.append("class Random(Base):")
        if self.helpers and self.chance(0.2):
            name, shape, result = self.helpers[-1]
            self.lines.append(_signature(name, result))
            self.lines.append(f"        {'' if result is None else 'return '}super().{name}(q, p + 1, j)")
        self.lines.append("    def merge(self):")
        self.scope = _Scope()
        for _ in range(self.r.randint(1, 2)):
            self.create()
        self.block(self.r.randint(1, 3))
        for name in self.r.sample(list(self.scope.names), min(3, len(self.scope.names))):
            self.show(name)
        return HEAD + "\n".join(self.lines) + "\n"

    def helper(self, name, shape, result):
        result = shape if result == "same" else result
        self.lines.append(_signature(name, result))
        self.scope = _Scope({"p": shape, "q": shape, "j": "whole"}, result=result)
        self.block(self.r.randint(0 if result is not None else 1, 2))
        if result is not None:
            self.leave()
        self.helpers.append((name, shape, result))

    # --- choices ------------------------------------------------------------------------------------------------------

    def chance(self, share):
        return self.r.random() < share

    def pick(self, *choices):
        """Return one of some texts, or what one of some functions returns."""
        found = self.r.choice([one for one in choices if one])
        return found() if callable(found) else found

    def named(self, kind):
        return [name for name, own in self.scope.names.items() if own == kind]

    def fresh(self, stem):
        self.count += 1
        return f"{stem}{self.count}"

    def within(self, scope, write):
        outer, self.scope = self.scope, scope
        found = write()
        self.scope = outer
        return found

    # --- statements ---------------------------------------------------------------------------------------------------

    def put(self, text):
        self.lines.append("    " * self.scope.depth + text)

    def block(self, count):
        for _ in range(count):
            nests = self.scope.depth < 4
            simple = [self.create, self.rebind, self.rebind, self.store, self.store, self.update, self.swap]
            self.pick(*simple, self.rare, self.helpers and self.call, *[self.branch, self.loop, self.loop] * nests)

    def body(self, names=(), first=None, **changes):
        def write():
            if first:
                self.put(first)
            self.block(self.r.randint(1, 2))
            if self.scope.names and self.chance(0.3):
                self.show(self.r.choice(list(self.scope.names)))
            if self.chance(0.3 if self.scope.in_loop else 0.05):
                self.put(f"if {self.test(0)}:")
                jump = self.pick("break", "continue")
                leave = (lambda: self.put(jump)) if self.scope.in_loop and self.chance(0.9) else self.leave
                self.within(self.scope.inner(depth=self.scope.depth + 1), leave)
                self.block(self.r.randint(0, 1))

        self.within(self.scope.inner(names, depth=self.scope.depth + 1, **changes), write)

    def leave(self):
        shape = self.scope.result
        self.put("return" if shape is None else f"return {self.new(shape, 1) if shape else self.number(1)}")

    def show(self, name):
        """Copy a variable to where the test sees it."""
        kind, row = self.scope.names[name], self.count % _SEEN
        self.count += 1
        if kind in ((), "whole"):
            self.put(f"self.out[{row}, 0] = {name}")
        elif kind == "rows" or (isinstance(kind, tuple) and len(kind) == 2):
            self.put(f"self.out[{row}, : np.array({name}).size] = np.array({name}).flatten()")
        else:
            self.put(f"self.out[{row}, : len({name})] = {name}")

    def of_kind(self, kind, d):
        makers = {"whole": self.whole, "order": self.order, "list": self.listed, "rows": lambda d: self.rows(2, 3, d)}
        if kind == "mask":
            return self.mask((3,), d)
        return makers[kind](d) if kind in makers else self.value(kind, d)

    def create(self):
        kind = self.r.choice([*_SHAPES, *self.scope.names.values(), (), "whole", "order", "mask", "list", "rows"])
        name = self.fresh("v")
        self.put(f"{name} = {self.of_kind(kind, self.r.randint(0, 2))}")
        self.scope.names[name] = kind

    def free(self):
        return [name for name in self.scope.names if name not in self.scope.fixed]

    def rebind(self):
        if not self.free():
            return self.create()
        name = self.r.choice(self.free())
        changes_type = self.scope.depth == 2 and self.chance(0.15)
        kind = self.r.choice([*_SHAPES, (), "whole"]) if changes_type else self.scope.names[name]
        self.put(f"{name} = {self.of_kind(kind, self.r.randint(0, 2))}")
        self.scope.names[name] = kind

    def target(self):
        """Return the text and the shape of something to assign into."""
        shape = self.r.choice([*_SHAPES, *(one for one in self.scope.names.values() if isinstance(one, tuple)), ()])
        return (self.view(shape, 1) if shape else self.pick(self.element, self.element, "self.x")), shape

    def source(self, shape):
        if None in shape or self.chance(0.15):
            return self.number(1)
        return self.value(shape[-1:] if self.chance(0.15) else shape, self.r.randint(0, 2))

    def store(self):
        target, shape = self.target()
        is_field = target.startswith("self.") and target[5:].isalpha()
        self.put(f"{target}{'' if not shape or (is_field and self.chance(0.5)) else '[:]'} = {self.source(shape)}")

    def update(self):
        target, shape = self.target()
        target += "[:]" if target.endswith((")", ".T")) or target in self.scope.fixed else ""
        self.put(f"{target} {self.pick('+=', '+=', '-=', '*=')} {self.source(shape)}")

    def swap(self):
        shape = self.r.choice([*_SHAPES[:6], (), *(k for k in self.scope.names.values() if isinstance(k, tuple))])
        names = [name for name in self.free() if self.scope.names[name] == shape]
        into = (lambda: f"{self.view(shape, 1)}[:]") if shape else self.element
        targets = [self.pick(*names, *names, None not in shape and into) for _ in range(2)]
        values = [self.pick(other, lambda: self.value(shape, 1)) for other in reversed(targets)]
        self.put(f"{', '.join(targets)} = {', '.join(values)}")

    def rare(self):
        sign, three = self.pick("=", "+="), self.view((3,), 1)
        self.put(
            self.pick(
                lambda: f"{three}[{self.mask((3,), 1)}] {sign} {self.number(1)}",
                lambda: f"{three}[{self.order(1)}] {sign} {self.source((3,))}",
                lambda: f"{self.view((3, 3), 1)}[{self.order(1)}] {sign} {self.source((3, 3))}",
                lambda: f"{self.view((2, 3), 1)}[{self.mask((2, 3), 1)}] {sign} {self.number(1)}",
                lambda: f"{three}[{(mask := self.mask((3,), 0))}] {sign} {self.view((3,), 1)}[{mask}]",
                lambda: f"self.u[{self.pick(':3', '1:4', '::2')}] = {self.order(1)}",
                lambda: f"self.k = {self.whole(2)} % 4",
                lambda: f"self.read({self.message()}, {self.pick('self.a', 'self.w', 'self.m[1]', *self.named((6,)))})",
                lambda: f"{self.view((6,), 1)}[:] = self.message({self.message()})",
            )
        )

    def call(self):
        self.put(self.called(self.r.choice(self.helpers), 1))

    def called(self, helper, d):
        name, shape, _ = helper
        p, q = (self.pick(lambda: self.view(shape, 1, gaps=False), lambda: self.new(shape, d)) for _ in range(2))
        return f"self.{name}({p}, {p if self.chance(0.2) else q}, {self.whole(0)})"

    def branch(self):
        self.put(f"if {self.test(1)}:")
        self.body()
        if self.chance(0.5):
            self.put(self.pick("else:", "else:", lambda: f"elif {self.test(1)}:"))
            self.body()

    def loop(self):
        if self.chance(0.15):  # It begins as a whole number, and may become a float.
            self.put(f"{(total := self.fresh('v'))} = 0")
            self.scope.names[total] = ()
        if self.chance(0.2):
            self.put(f"{(name := self.fresh('i'))} = 0")
            self.put(f"while {name} < 3{self.pick(' ', lambda: f' and {self.test(1)}').rstrip()}:")
            return self.body({name: "whole"}, f"{name} += 1", in_loop=True)
        head, names = self.iteration(self.r.choice([2, 3, 3, None]), 1)
        self.put(f"{head}:")
        self.body(names, in_loop=True)

    def iteration(self, count, d):
        """Return the head of a loop with so many passes, and its variables."""
        i, x = self.fresh("i"), self.fresh("e")
        ends = (
            self.pick("self.messages", "self.peers", "self.n", "1, self.peers", "self.n, -1, -1")
            if count is None
            else count
        )
        return self.pick(
            *[(f"for {i} in range({ends})", {i: "whole"})] * 3,
            lambda: (f"for {x} in {self.value((count,), d)}", {x: ()}),
            lambda: (f"for {i}, {x} in enumerate({self.value((count,), d)})", {i: "whole", x: ()}),
            lambda: (f"for {i}, {x} in zip({self.value((count,), d)}, {self.value((6,), d)})", {i: (), x: ()}),
            count in (2, 3) and (lambda: (f"for {x} in {self.value((count, 3), d)}", {x: (3,)})),
            count == 3 and (lambda: (f"for {i} in {self.order(d)}", {i: "whole"})),
            count == 2 and (lambda: (f"for {x} in {self.rows(2, 3, d)}", {x: (3,)})),
        )

    # --- single values ------------------------------------------------------------------------------------------------

    def whole(self, d):
        if d <= 0:
            return self.pick("0", "1", "2", "self.round", "self.n", "self.k", "self.peers", *self.named("whole") * 3)
        return self.pick(
            lambda: self.whole(0),
            lambda: f"({self.whole(d - 1)} {self.pick('+', '*', '-')} {self.whole(0)})",
            lambda: f"(({self.whole(d - 1)} - 4) {self.pick('//', '%')} {self.pick('3', '-2')})",
            lambda: self.pick("-1", "(-self.round)"),
            lambda: f"{self.pick('min', 'max')}({self.whole(d - 1)}, {self.whole(0)})",
            lambda: f"abs({self.whole(0)} - self.round)",
            lambda: f"len({self.value((None,), d - 1)})",
            lambda: f"np.{self.pick('argmin', 'argmax')}({self.value(self.r.choice(_SHAPES), d - 1)})",
            lambda: f"np.{self.pick('sum', 'count_nonzero')}({self.mask(self.r.choice(_SHAPES), d - 1)})",
            lambda: f"{self.order(d - 1)}[{self.index(3)}]",
        )

    def index(self, count):
        if self.chance(0.03):
            return self.pick(self.whole(1), f"self.round - {self.whole(0)}", f"-{self.whole(0)}")
        return self.pick(str(self.r.randrange(-count, count)), lambda: f"{self.whole(self.chance(0.2))} % {count}")

    def message(self):
        return self.pick("0", lambda: f"{self.whole(0)} % self.messages", self.chance(0.1) and self.whole(0))

    def element(self):
        if self.chance(0.2):
            return f"{self.view((3, 3), 1)}[{self.index(3)}, {self.index(3)}]"
        count = self.r.choice([3, 6, 3, 6, None] if self.named((None,)) else [3, 6])
        return f"{self.view((count,), self.chance(0.3))}[{self.index(count or 1)}]"

    def number(self, d):
        if d <= 0:
            return self.pick("0.5", "2.0", "-1.0", "-0.0", "self.x", self.element, self.element, *self.named(()) * 3)
        shape, helpers = self.r.choice(_SHAPES), [one for one in self.helpers if one[2] == ()]
        return self.pick(
            lambda: self.number(0),
            lambda: f"({self.number(d - 1)} {self.pick('+', '-', '*')} {self.number(d - 1)})",
            lambda: f"({self.number(d - 1)} {self.pick('+', '*')} ({self.whole(d - 1)} - {self.whole(0)}))",
            lambda: f"({self.whole(d)} / 2)",
            lambda: f"np.{self.pick('sum', 'sum', 'min', 'max', 'median')}({self.value(shape, d - 1)})",
            lambda: f"np.rint({self.pick('np.mean', 'np.std', 'np.linalg.norm')}({self.value(shape, d - 1)}))",
            lambda: f"{self.pick('sum', 'min', 'max')}({self.listed(d - 1)})",
            lambda: f"sum({self.comprehension(None, (), d - 1)})",
            lambda: f"({self.value((3,), d - 1)} @ {self.value((3,), d - 1)})",
            lambda: f"{self.value((3,), d)}[{self.index(3)}]",
            lambda: f"({self.number(d - 1)} if {self.test(d - 1)} else {self.number(d - 1)})",
            lambda: f"self.field({self.message()})",
            *[lambda: self.called(self.r.choice(helpers), d - 1)] * (3 if helpers else 0),
        )

    def test(self, d):
        return self.pick(
            lambda: f"{self.whole(d)} {self.pick('==', '!=', '<', '>=')} {self.pick('1', 'self.round')}",
            lambda: f"{self.number(d)} {self.pick('<', '>=')} {self.number(0)}",
            d > 0 and (lambda: f"np.{self.pick('any', 'all')}({self.mask(self.r.choice(_SHAPES), d - 1)})"),
            d > 0 and (lambda: f"({self.test(d - 1)} {self.pick('and', 'or', 'and not')} {self.test(d)})"),
        )

    # --- arrays -------------------------------------------------------------------------------------------------------

    def value(self, shape, d):
        if not shape:
            return self.number(d)
        if self.chance(0.004):
            shape = self.r.choice([one for one in _SHAPES if len(one) == len(shape)])
        if self.chance(0.04) and shape in (constants := {(3,): "ROW", (2, 3): "GRID", (6,): "self.start"}):
            return constants[shape]
        if d > 0 and self.chance(0.08):
            return f"({self.value(shape, d - 1)} if {self.test(d - 1)} else {self.value(shape, d - 1)})"
        if d > 0 and self.chance(0.12):
            return self.part(shape, lambda whole: self.new(whole, d - 1), gaps=True)
        return self.new(shape, d - 1) if d > 0 and self.chance(0.75) else self.view(shape, 1)

    def view(self, shape, d, gaps=True):
        """Return an array that can be assigned to."""
        names = [*self.named(shape) * 4, *_FIELDS.get(shape, [])]
        if names and (d <= 0 or self.chance(0.7)):
            return self.r.choice(names)
        return self.part(shape, lambda whole: self.view(whole, d - 1, gaps), gaps)

    def part(self, shape, of, gaps):
        """Return a view of what `of` returns for a shape."""
        if len(shape) == 2:
            rows, columns = shape
            return self.pick(
                lambda: f"{of((3, 6))}[{self.span(rows, 3, gaps)}, {self.span(columns, 6, gaps)}]",
                rows * columns == 6 and (lambda: f"{of((6,))}.reshape({self.pick(f'{rows}, -1', f'-1, {columns}')})"),
                columns < 6 and self.chance(0.5) and (lambda: f"{of((columns, rows))}.T"),
            )
        (count,) = shape
        if count is None:
            ends = [self.pick(" ", " ", "1", "-1", "-2", "7", self.whole(0), f"{self.whole(0)} - 2") for _ in range(2)]
            whole = self.r.choice([(6,), (3,), *[shape] * (3 if self.named(shape) else 0)])
            return f"{of(whole)}[{':'.join(ends).strip()}{':2' if gaps and self.chance(0.15) else ''}]"
        return self.pick(
            *[lambda: f"{of((6,))}[{self.span(count, 6, gaps and count < 6)}]"] * 3,
            count <= 3 and (lambda: f"{of((3,))}[{self.span(count, 3, gaps)}]"),
            count > 1 and (lambda: f"{of((3, count))}[{self.index(3)}]"),
            count in (2, 3) and gaps and (lambda: f"{of((count, 3))}[:, {self.index(3)}]"),
            count == 6 and gaps and self.chance(0.3) and (lambda: f"{of((6,))}[::-1]"),
        )

    def span(self, count, length, gaps):
        """Return a slice that takes `count` of `length` elements."""
        first, moving = self.r.randint(0, length - count), f"{self.whole(0)} % {length - count + 1}"
        if count == length:
            return self.pick(":", "0:", gaps and "::-1")
        strided = gaps and 2 * count == length and self.pick("::2", "1::2")
        return self.pick(f"{first}:{first + count}", f":{count}", f"-{count}:", f"{moving}:{moving} + {count}", strided)

    def new(self, shape, d):
        """Return an array that shares no memory."""

        def one(of=shape):
            return self.value(of, d)

        def other():
            return self.number(d) if None in shape or self.chance(0.3) else one()

        helpers, gap = [h for h in self.helpers if h[2] == shape], "\n" if self.chance(0.1) else " "
        return self.pick(
            *[lambda: f"({one()} {self.pick('+', '-', '*')}{gap}{other()})"] * 3,
            lambda: f"({self.pick(self.number(d), self.whole(d))} {self.pick('+', '-', '*')}{gap}{one()})",
            lambda: self.pick("{}.copy()", "np.array({})", "(-{})", "({} / 2)", "({} ** 2)").format(one()),
            lambda: f"np.{self.pick('abs', 'sign', 'floor', 'ceil', 'zeros_like', 'sort', 'sort')}({one()})",
            lambda: self.pick(f"np.{self.pick('minimum', 'maximum')}({one()}, {other()})", f"np.clip({one()}, -1, 2)"),
            None not in shape and (lambda: f"np.where({self.mask(shape, d)},{gap}{one()}, {other()})"),
            *[lambda: self.matrix(*shape, d) if len(shape) == 2 else self.vector(*shape, d)] * 5,
            *[lambda: self.called(self.r.choice(helpers), d)] * (4 if helpers else 0),
        )

    def vector(self, count, d):
        if count is None:
            return self.pick(
                lambda: f"{self.value((3,), d)}[{self.mask((3,), d)}]",
                lambda: f"np.array({self.listed(d)}, f32)",
                lambda: f"np.concatenate([{self.value((None,), d)}, {self.value((2,), d)}])",
                lambda: f"np.append({self.value((3,), d)}, {self.number(d)})",
                lambda: f"np.full({self.pick('self.peers', 'self.messages', 'self.n')}, {self.number(d)}, f32)",
                lambda: f"(np.flatnonzero({self.mask((6,), d)}) * 0.5)",
                lambda: f"np.ones(min({self.whole(d)}, self.parameters // 2))",
            )
        shape, axis = self.r.choice([((3, count), 0), ((count, 3), 1)] if count < 6 else [((3, 6), 0)])
        reduction = self.pick("sum", "sum", "min", "max", "median")
        return self.pick(
            lambda: f"np.{reduction}({self.value(shape, d)}, axis={axis})",
            lambda: f"np.{reduction}({self.rows(2, count, d)}, axis=0)",
            # Python reduces an empty list to a single number, so these add zeros to give it a length.
            lambda: f"(np.zeros({count}, f32) + np.{reduction}({self.rows(None, count, d)}, axis=0))",
            lambda: f"(np.zeros({count}, f32) + np.rint(np.mean({self.rows(None, count, d)}, axis=0)))",
            lambda: f"(np.zeros({count}, f32) + sum({self.rows(None, count, d)}))",
            lambda: f"({self.value((3,), d)} @ {self.value((3, count), d)})",
            lambda: f"np.array([{self.comprehension(count, (), d)}], f32)",
            lambda: f"((np.arange({count}) - {self.whole(0)}) * {self.number(d)})",
            lambda: (
                f"({self.pick(f'self.u[:{count}]', f'(np.arange({count}) * (self.peers - 2))')} * {self.number(d)})"
            ),
            count < 6 and (lambda: f"({self.value((count, 3), d)} @ {self.value((3,), d)})"),
            count < 6 and (lambda: f"np.array([{', '.join(self.number(d) for _ in range(count))}], f32)"),
            *[lambda: f"{self.value((self.r.choice([3, 6]),), d)}[{self.order(d)}]"] * (2 if count == 3 else 0),
            *[lambda: f"self.message({self.message()})"] * (3 if count == 6 else 0),
            count == 6 and (lambda: f"np.concatenate([{self.value((3,), d)}, {self.value((3,), d)}])"),
            count == 6 and (lambda: f"{self.value((2, 3), d)}.flatten()"),
        )

    def matrix(self, rows, columns, d):
        shape = rows, columns
        return self.pick(
            *[lambda: f"np.{self.pick('array', 'stack', 'vstack')}({self.rows(rows, columns, d)})"] * 2,
            lambda: f"({self.value(shape, d)} {self.pick('+', '*')} {self.value((columns,), d)})",
            lambda: f"({self.value((rows,), d)}[:, None] - {self.value(self.r.choice([shape, (columns,)]), d)})",
            lambda: (
                f"({self.value(shape, d)} - np.max({self.value(shape, d)}, axis={self.pick('0', '1')}, keepdims=True))"
            ),
            lambda: f"np.outer({self.value((rows,), d)}, {self.value((columns,), d)})",
            lambda: f"np.sort({self.value(shape, d)}, axis=0)",
            lambda: f"(np.argsort({self.value(shape, d)}, axis={self.pick('0', '1')}, kind='stable') * 0.5)",
            rows == 3 and (lambda: f"{self.value(shape, d)}[{self.order(d)}]"),
            shape == (3, 3) and (lambda: f"np.vstack([{self.value((2, 3), d)}, {self.value((3,), d)}])"),
        )

    def mask(self, shape, d):
        other = self.number(0) if None in shape or self.chance(0.5) else self.value(shape, 0)
        return self.pick(
            *[lambda: f"({self.value(shape, d)} {self.pick('<', '>=', '==', '!=', '>')} {other})"] * 3,
            *(self.named("mask") * 2 if shape == (3,) else []),
            d > 0
            and None not in shape
            and (lambda: f"({self.mask(shape, 0)} {self.pick('&', '| ~')} {self.mask(shape, 0)})"),
        )

    def order(self, d):
        """Return three indices below 3."""
        return self.pick(
            *self.named("order") * 2,
            self.pick("PICK", "np.arange(3)[::-1]", f"((np.arange(3) - {self.whole(0)}) % 3)"),
            lambda: f"np.argsort({self.value((3,), d)}, kind='stable')",
            d > 0
            and (
                lambda: f"np.{self.pick('argmin', 'argmax')}({self.value((3, 3), d - 1)}, axis={self.pick('0', '1')})"
            ),
            d > 0 and (lambda: f"{self.order(d - 1)}[{self.order(d - 1)}]"),
        )

    # --- lists --------------------------------------------------------------------------------------------------------

    def comprehension(self, count, shape, d):
        head, names = self.iteration(count, d)
        scope = self.scope.inner(names)
        test = f" if {self.within(scope, lambda: self.test(d))}" if count is None and self.chance(0.3) else ""
        return f"{self.within(scope, lambda: self.value(shape, d + self.chance(0.3)))} {head}{test}"

    def listed(self, d):
        """Return a list of floats."""
        return self.pick(
            *self.named("list") * 2,
            lambda: self.pick("LIST", f"[self.x, {self.number(d)}, {self.whole(d)}]"),
            lambda: f"[{self.comprehension(None, (), d)}]",
            lambda: f"sorted({self.value((self.r.choice([6, None]),), d)}{self.pick(')', ', reverse=True)')}",
            d > 0 and (lambda: f"{self.listed(d - 1)}[{self.pick('1:', ':-1', '::-1')}]"),
            d > 0 and (lambda: f"([self.x] + list({self.listed(d - 1)}))"),
        )

    def rows(self, count, width, d):
        """Return a list of vectors."""
        return self.pick(
            *(self.named("rows") * 2 if count in (2, None) and width == 3 else []),
            lambda: f"[{', '.join(self.value((width,), d) for _ in range(count or 2))}]",
            lambda: f"[{self.comprehension(count, (width,), d)}]",
            count is None and width == 6 and "([self.w] + [self.message(i) for i in range(self.messages)])",
        )


def _signature(name, result):
    returned = "" if result is None else " -> Array[f32]" if result else " -> f32"
    return f"    def {name}(self, p: Array[f32], q: Array[f32], j: u32){returned}:"


if __name__ == "__main__":
    from tests.rules.array_checks import main

    sys.exit(main(*map(int, sys.argv[1:])))
