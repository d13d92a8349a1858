"""Write random rules on whole numbers of any sign and size, which must give exactly Python's values."""

from __future__ import annotations

from tests.rules import random_arrays
from tests.rules.random_arrays import HEAD

_SMALL = ["0", "1", "2", "3", "7", "-1", "-2", "-5", "self.round", "self.n", "self.peers", "self.k", "self.messages"]
_LARGE = ["255", "65536", "2147483647", "-2147483648", "2654435761", "4294967295", "4294967296", "2**62", "-(2**63)"]
_MASKS = ["& 0xFFFFFFFF", "& 0xFFFF", "% 2**32", "& (2**40 - 1)"]
_SHOWN = 8191  # A float holds each remainder exactly.


class Writer(random_arrays.Writer):
    """One program. Its variables are "whole", or "vector" for three whole numbers."""

    def text(self):
        self.lines += ["import math", "DOWN, TABLE = -3, np.array([-4, 2**33, 1])", "class Random(Base):"]
        self.can_call = False
        if self.chance(0.3):
            self.lines.append(f"    def mix(self, p{self.pick(', q', ': u32, q: int')}):")
            self.scope.names = {"p": "whole", "q": "whole"}
            self.put(f"return {self.whole(2)}")
            self.scope.names, self.can_call = {}, True
        self.lines.append("    def merge(self):")
        self.block(self.r.randint(2, 3))
        for name in self.scope.names:
            self.show(name)
        return HEAD + "\n".join(self.lines) + "\n"

    def block(self, count):
        for _ in range(count):
            nested = [self.branch, self.loop] * (self.scope.depth < 3)
            self.pick(self.create, self.create, self.rebind, self.store, *nested)

    def leave(self):
        self.put("return")

    def show(self, name):
        self.count += 1
        row, column = divmod(3 * self.count % 192, 24)
        self.put(f"self.out[{row}, {column} : {column + 3}] = ({name}) % {_SHOWN}")

    def of_kind(self, kind, d):
        return self.whole(d + 1) if kind == "whole" else self.vector(d)

    def create(self):
        kind, name = self.pick("whole", "whole", "vector"), self.fresh("v")
        self.put(f"{name} = {self.of_kind(kind, self.r.randint(1, 2))}")
        self.scope.names[name] = kind

    def rebind(self):
        if not self.free():
            return self.create()
        name = self.r.choice(self.free())
        self.put(f"{name} {self.pick('=', '+=', '-=', '*=', '^=')} {self.of_kind(self.scope.names[name], 1)}")

    def store(self):
        self.put(
            self.pick(
                lambda: f"self.k {self.pick('=', '-=', '+=')} {self.whole(1)}",
                lambda: f"self.u[{self.index(6)}] = {self.whole(1)}{self.pick(' ', ' & 0xFFFF', ' & 255')}",
                lambda: f"self.u[:3] = {self.vector(1)} % 1000",
                lambda: f"self.w[{self.index(6)}] += {self.whole(1)} % 5",
                lambda: f"self.w[{self.vector(1)} % 12 - 6] = self.a[{self.vector(0)} % -6]",
                lambda: f"self.m[{self.vector(0)} % -3, {self.vector(0)} % 6 - 3] -= 1",
                lambda: f"self.a[{self.whole(1)} : {self.whole(1)}] = {self.whole(0)} % 7 - 3",
                *[f"{name}[{self.index(3)}] = {self.whole(1)}" for name in self.free() if name in self.named("vector")],
            )
        )

    def counting(self):
        """Return a range. The room for a list cannot follow a field that is declared unsigned below 0."""
        small = [number for number in _SMALL if number != "self.k"]
        ends = [self.pick(*small, f"{self.pick(*small)} - {self.pick('self.n', 'self.peers')}") for _ in range(2)]
        return f"range({self.pick(ends[0], *(', '.join(ends) + step for step in ('', '', ', -1', ', -2', ', 3')))})"

    def loop(self):
        name = self.fresh("i")
        self.put(f"for {name} in {self.pick(self.counting, self.counting, lambda: self.vector(1))}:")
        self.body({name: "whole"}, f"self.x = (self.x + {name} % 9) / 2", in_loop=True)

    def index(self, count):
        return self.pick(*[f"{self.whole(1)} % {2 * count} - {count}"] * 3, f"-({self.whole(0)} % 3)", self.whole(0))

    def divisor(self, value):
        return value if self.chance(0.15) else f"({value} | 1)"

    def calculation(self, left, right):
        return self.pick(
            *[lambda: f"({left()} {self.pick('+', '-', '-', '*', '&', '|', '^')} {right()})"] * 4,
            *[lambda: f"({left()} {self.pick('//', '%')} {self.divisor(right())})"] * 2,
            lambda: (
                f"({left()} {self.pick('<<', '>>', '>>')} {self.pick('1', '31', '33', 'self.n', 'self.peers - 2')})"
            ),
            lambda: f"(({left()} * {self.pick(*_LARGE)} + {right()}) {self.pick(*_MASKS)})",
            lambda: self.pick("(-{})", "(~{})", "abs({})", "(({}) ** 2)", "(({}) ** self.n)").format(left()),
        )

    def whole(self, d):
        if d <= 0:
            return self.pick(*_SMALL, "DOWN", *self.named("whole") * 4, self.chance(0.7) and self.pick(*_LARGE))

        def one():
            return self.whole(d - 1)

        return self.pick(
            *[lambda: self.calculation(one, one)] * 9,
            *[lambda: self.whole(0)] * 2,
            lambda: f"{self.pick('min', 'max')}({one()}, {one()})",
            lambda: f"({one()} if {self.test(d - 1)} else {one()})",
            lambda: f"{self.pick('int', 'math.floor', 'math.ceil', 'round')}(({one()} % 99 - 50) / 4)",
            lambda: f"int({self.pick('np.sum', 'np.min', 'np.max', 'np.argmin', 'sum')}({self.vector(d - 1)}))",
            lambda: f"int({self.pick(self.vector(d - 1), 'self.u[3:]')}[{self.pick('0', '-1', 'self.peers - 3')}])",
            lambda: self.pick("sum([j * 3 for j in {}])", "len([j for j in {}])").format(self.counting()),
            self.can_call and (lambda: f"self.mix({one()}, {one()})"),
        )

    def test(self, d):
        return f"{self.whole(d)} {self.pick('<', '<=', '>', '>=', '==', '!=')} {self.pick('0', self.whole(d))}"

    def vector(self, d):
        if d <= 0:
            return self.pick(
                *self.named("vector") * 3,
                self.pick("PICK.copy()", "TABLE.copy()", "np.arange(3)", "np.arange(-2, 1)", "self.u[:3].astype(int)"),
                lambda: f"np.array([{self.whole(0)}, {self.whole(0)}, {self.whole(0)}])",
                "(self.start[:3] * 3).astype(int)",
            )

        def one():
            return self.vector(d - 1)

        def other():
            return self.pick(one, lambda: self.whole(d - 1))

        return self.pick(
            *[lambda: self.calculation(one, other)] * 5,
            lambda: f"({self.whole(d - 1)} - {one()})",
            lambda: f"np.{self.pick('sort', 'cumsum', 'abs')}({one()})",
            lambda: f"np.argsort({one()}, kind='stable')",
            lambda: f"np.{self.pick('minimum', 'maximum')}({one()}, {other()})",
            lambda: f"np.where({one()} < {other()}, {one()}, {other()})",
            lambda: f"{one()}[{one()} % 6 - 3]",
        )
