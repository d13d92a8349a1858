"""Write random rules with lists that grow, helpers without annotations, pairs of index arrays, and `super()`."""

from __future__ import annotations

from tests.rules import random_arrays
from tests.rules.random_arrays import HEAD

_VECTOR = (3,)
_HELPERS = {
    "blend(self, p, q)": (
        "return p - q * 2",
        "p = p * 0.5\nreturn p + q",
        "for _ in range(self.n - 1):\n    p = p - q\nreturn p * 1",
    ),
    "total(self, items)": ("return sum(items)", "t = -1\nfor x in items:\n    t += x\nreturn t", "return items[-1]"),
    "shift(self, j)": ("return j - 3", "if j < 0:\n    return -1\nreturn j / 2", "self.k -= 1\nreturn self.k * j"),
    "nudge(self, p, q)": ("p -= q", "p[:] = p[::-1] * q", "p[PICK - 2] += q"),
    "series(self, q)": (
        "t = [q, -0.5]\nfor i in range(self.peers - 1, -1, -1):\n    t.append(t[-1] - t[-2] * i)\nreturn t",
    ),
}


class Writer(random_arrays.Writer):
    """One program of a parent and a child. Lists that can grow are "numbers" or "vectors"."""

    def text(self):
        self.helpers = []
        self.lines.append("class Parent(Base):")
        for head, bodies in _HELPERS.items():
            self.lines.append(f"    def {head}:")
            self.lines += [f"        {line}" for line in self.r.choice(bodies).splitlines()]
        self.lines += ["    def turn(self, p):", "        return p[::-1] - 1"]
        self.merge(1)
        self.lines += ["class Random(Parent):", "    def turn(self, p):", "        return super().turn(p * 2) + p"]
        self.merge(2, "super().merge()")
        return HEAD + "\n".join(self.lines) + "\n"

    def merge(self, count, inherited=None):
        self.lines.append("    def merge(self):")
        self.scope.names = {}
        self.begin()
        if inherited and self.chance(0.5):
            self.put(inherited)
        self.block(count)
        for name, kind in self.scope.names.items():
            self.count += 1
            shown = f"np.sum({name}, axis=0)" if kind == "vectors" else f"sum({name})"
            self.put(f"self.out[{self.count % 8}, :3] = {shown} - len({name}) * {name}[-1]")

    def block(self, count):
        for _ in range(count):
            self.pick(self.append, self.append, self.change, *[self.branch, self.loop] * (self.scope.depth < 3))

    def begin(self):
        kind, name = self.pick("numbers", "vectors"), self.fresh("items")
        self.put(f"{name} = []")
        self.put(f"{name}.append({self.item(kind)})")
        self.scope.names[name] = kind

    def item(self, kind):
        return f"{self.number(1) if kind == 'numbers' else self.value(_VECTOR, 1)} * 1.0"

    def append(self):
        name = self.r.choice(self.named("numbers") + self.named("vectors"))
        self.put(f"{name}.append({self.item(self.scope.names[name])})")

    def change(self):
        self.put(
            self.pick(
                lambda: (
                    f"{self.pair()} {self.pick('=', '+=', '*=')} {self.pick(self.number(1), self.value(_VECTOR, 1))}"
                ),
                lambda: f"self.nudge({self.pick('self.a[:3]', 'self.m[-1][3:]')}, {self.number(1)})",
                lambda: f"self.w[-3:] -= {self.value(_VECTOR, 1)}",
            )
        )

    def show(self, name):
        pass

    def loop(self):
        name = self.fresh("i")
        self.put(f"for {name} in range({self.pick('self.n', '-1, self.messages', 'self.peers, 0, -1', '1, -2, -1')}):")
        self.body({name: "whole"}, in_loop=True)

    def test(self, d):
        return f"{self.number(0)} < {self.whole(d)}"

    def pair(self):
        rows, columns = (self.pick(self.order(0), f"({self.order(0)} - {n})", self.index(n)) for n in (3, 6))
        return f"self.m[{rows}, {columns if self.chance(0.5) else 'PICK - 1'}]"

    def whole(self, d):
        return super().whole(0) if d <= 0 else f"({super().whole(0)} - {super().whole(0)})"

    def number(self, d):
        if d <= 0:
            return self.pick("0.5", "-2.0", "self.x", f"self.w[{self.r.randrange(-6, 6)}]", self.whole(1))
        return self.pick(
            lambda: self.number(0),
            lambda: f"self.blend({self.number(0)} * 1.0, {self.number(0)})",
            lambda: f"self.total({self.pick(self.value(_VECTOR, 0), *self.named('numbers'))})",
            lambda: f"self.shift({self.whole(1)})",
            *[f"{name}[-1]" for name in self.named("numbers")],
        )

    def value(self, shape, d):
        if d <= 0:
            return self.pick("self.w[:3]", "self.a[-3:]", "ROW", "self.m[:, -1]")
        return self.pick(
            "self.m[PICK - 1, -PICK]",
            lambda: f"self.blend({self.value(shape, 0)}, {self.pick(self.value(shape, 0), self.number(0))})",
            lambda: f"self.turn({self.value(shape, 0)})",
            lambda: f"np.array(self.series({self.number(0)}))[-3:]",
            *[self.pick(f"{name}[-1]", f"np.median({name}, axis=0)") for name in self.named("vectors")],
        )
