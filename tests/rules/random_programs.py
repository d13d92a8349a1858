"""Write random rules that say everything the language has, without what it refuses. Few of them end with a fault."""

from __future__ import annotations

import random

_WHOLE = ["1", "2", "3", "7", "31", "33", "255", "65536", "2147483648", "4294967295"]
_NEGATIVE = ["(-1)", "(-3)", "(-65536)", "(-2147483649)"]
_FLOATS = ["0.0", "0.5", "1.0", "3.0", "0.1", "1e-45", "1e-38", "3.4e38", "16777217.0", "4294967296.0", "88.5"]
_HEAD = """from gossamer.rules import *
ZERO, HALF, MANY, YES = 0, 0.5, 2**20, True

class Random(Rules):
    n, m, x, y, flag = option(u32, {}), option(u32, 3), option(f32, {}), option(f32, -2.5), option(bool, {})
    ends = rounds(0.1, 0.5)
    a, b, p, q, seen = kept(u32, 5), kept(u32), kept(f32, 0.25), kept(f32), kept(bool)
    ku, kf, ks, kb = kept(u32, 2, 4), kept(f32, 0, "m + 2"), kept(u16, 7, 5), kept(bool, False, 3)
    su, sf, ss = scratch(u32, 6), scratch(f32, "2 * m"), scratch(u16, "peers")
"""


class Writer:
    """One program; `names` are the locals that have a value, with their types."""

    def __init__(self, seed: int) -> None:
        self.r = random.Random(seed)
        self.lines: list[str] = []
        self.helpers: list[tuple[str, str, list[str]]] = []
        self.count = 0

    def text(self) -> str:
        r = self.r
        options = r.choice([*_WHOLE, "0"]), r.choice(_FLOATS), r.choice(["True", "False"])
        for i in range(r.randrange(3)):
            self.helper(f"helper{i}")
        self.lines.append("    def see_loss(self, loss):")
        self.block({"loss": "f32"}, 2, 5, False)
        for name, kind in (("a", "u32"), ("p", "f32"), ("q", "f32"), ("seen", "bool")):
            self.lines.append(f"        self.{name} = {self.stored(kind, {'loss': 'f32'}, 2)}")
        self.lines.append("    def own_weight(self, others):")
        self.lines.append(f"        return {self.expr('f32', {'others': 'f32'}, 3, pure=True)}")
        return _HEAD.format(*options) + "\n".join(self.lines) + "\n"

    def helper(self, name: str) -> None:
        kinds = [self.r.choice(["u32", "f32", "bool"]) for _ in range(self.r.randrange(3))]
        result = self.r.choice(["u32", "f32", "bool"])
        arguments = "".join(f", v{i}: {kind}" for i, kind in enumerate(kinds))
        self.lines.append(f"    def {name}(self{arguments}) -> {result}:")
        names = {f"v{i}": kind for i, kind in enumerate(kinds)}
        if self.r.random() < 0.5:
            self.lines.append(f"        if {self.expr('bool', names, 1, pure=True)}:")
            self.lines.append(f"            return {self.expr(result, names, 2, pure=True)}")
        self.lines.append(f"        return {self.expr(result, names, 3, pure=True)}")
        self.helpers.append((name, result, kinds))

    def block(self, names: dict[str, str], depth: int, count: int, loop: bool) -> None:
        names = dict(names)
        for _ in range(self.r.randint(1, count)):
            self.statement(names, depth, loop)

    def put(self, depth: int, text: str) -> None:
        self.lines.append("    " * depth + text)

    def statement(self, names: dict[str, str], depth: int, loop: bool) -> None:
        r = self.r
        kind = r.choice(["u32", "f32", "bool"])
        match r.randrange(12 if depth < 5 else 6):
            case 0 | 1:
                name = f"t{self.count}"
                self.count += 1
                value = self.expr(kind, names, 3)
                self.put(depth, f"{name} = {value}" if r.random() < 0.7 else f"{name}: {kind} = {value}")
                names[name] = kind
            case 2:
                known = [name for name, one in names.items() if one != "bool" and not name.startswith("i")]
                if known:
                    name = r.choice(known)
                    op = r.choice("+-*") if names[name] == "f32" else r.choice(["+", "-", "&", "|", "^"])
                    self.put(depth, f"{name} {op}= {self.expr(names[name], names, 2)}")
                else:
                    self.put(depth, "pass")
            case 3:
                name = {"u32": r.choice(["a", "b"]), "f32": r.choice(["p", "q", "rate"]), "bool": "seen"}[kind]
                self.put(depth, f"self.{name} = {self.stored(kind, names, 3)}")
            case 4 | 5:
                array, size = r.choice(_ARRAYS[kind])
                index = self.index(size, names)
                if kind != "bool" and r.random() < (0.3 if kind == "f32" else 0.03):
                    self.put(depth, f"self.{array}[{index}] {r.choice('+-*')}= {self.expr(kind, names, 2, quiet=True)}")
                else:
                    self.put(depth, f"self.{array}[{index}] = {self.stored(kind, names, 3, array)}")
            case 6 | 7:
                self.put(depth, f"if {self.expr('bool', names, 2)}:")
                self.block(names, depth + 1, 3, loop)
                if r.random() < 0.5:
                    self.put(depth, "else:")
                    self.block(names, depth + 1, 2, loop)
            case 8:
                name = f"i{self.count}"
                self.count += 1
                array, size = r.choice(_ARRAYS["f32"])
                end = r.choice([f"len(self.{array})", f"{self.expr('u32', names, 1)} % 6", "3"])
                self.put(depth, f"for {name} in range({end if r.random() < 0.7 else f'1, {end}'}):")
                if end.startswith("len"):
                    self.put(depth + 1, f"self.{array}[{name}] = {self.expr('f32', names | {name: 'u32'}, 2)}")
                self.block(names | {name: "u32"}, depth + 1, 3, True)
            case 9:
                name = f"t{self.count}"
                self.count += 1
                self.put(depth, f"{name} = {self.expr('u32', names, 1)} % 9")
                self.put(depth, f"while {name} > 0:")
                self.put(depth + 1, f"{name} -= 1")
                self.block(names, depth + 1, 3, True)
            case 10 if loop:
                self.put(depth, f"if {self.expr('bool', names, 1)}:")
                self.put(depth + 1, r.choice(["break", "continue"]))
            case _:
                self.put(depth, f"self.b = self.choose({r.randrange(4)}, self.ss)" if r.random() < 0.3 else "pass")

    def stored(self, kind: str, names: dict[str, str], depth: int, array: str = "") -> str:
        """Write a value that nearly always fits a field."""
        value = self.expr(kind, names, depth)
        is_masked = kind == "u32" and self.r.random() < 0.99
        return f"({value}) & {'0xFFFF' if array in ('ks', 'ss') else '0xFFFFFFFF'}" if is_masked else value

    def index(self, size: str, names: dict[str, str]) -> str:
        index = self.expr("u32", names, 1, quiet=True)
        return index if self.r.random() < 0.02 else f"({index}) % {self.r.choice(['', '-'])}{size}"

    def expr(self, kind: str, names: dict[str, str], depth: int, pure: bool = False, quiet: bool = False) -> str:
        """Write an expression; `pure` for weights and helpers, `quiet` for what may not draw anew."""
        r = self.r

        def go(other: str, less: int = 1) -> str:
            return self.expr(other, names, depth - less, pure, True)

        if depth <= 0 or r.random() < 0.15:
            leaves = {
                "u32": [
                    "self.n",
                    "self.m",
                    "self.a",
                    "self.b",
                    "self.peers",
                    "self.round",
                    "self.ends[1]",
                    "MANY",
                    "(self.b + ZERO)",
                ],
                "f32": ["self.x", "self.y", "self.p", "self.q", "self.success", "self.rate", "self.floor", "HALF"],
                "bool": ["self.flag", "self.seen", "self.kb[2]", "YES", "False"],
            }[kind]
            own = [name for name, one in names.items() if one == kind]
            literals = {"u32": _WHOLE, "f32": _FLOATS, "bool": ["True"]}[kind]
            typed = r.choice(literals)
            return r.choice(
                [
                    r.choice(leaves),
                    r.choice(own or leaves),
                    r.choice([f"u32({typed})", r.choice(_NEGATIVE)]) if kind == "u32" else typed,
                ]
            )
        calls = [(name, kinds) for name, result, kinds in self.helpers if result == kind]
        if calls and r.random() < 0.15:
            name, kinds = r.choice(calls)
            return f"self.{name}({', '.join(go(one) for one in kinds)})"
        if r.random() < 0.1:
            return f"({go(kind)} if {go('bool')} else {go(kind)})"
        if kind != "bool" and r.random() < 0.1:
            return f"{r.choice(['min', 'max'])}({go(kind)}, {go(kind)})"
        if kind != "bool" and r.random() < 0.15:
            array, size = r.choice(
                [*_ARRAYS[kind], ("w", "self.parameters")] if kind == "f32" and not pure else _ARRAYS[kind]
            )
            return f"self.{array}[({go('u32')}) % {size}]"
        if kind == "u32":
            return r.choice(
                [
                    *(f"({go('u32')} {op} {go('u32')})" for op in "+-&|^"),
                    *(f"({go('u32')} {op} ({go('u32')} | 1))" for op in ("//", "%")),
                    *(f"(({go('u32')} {op} ({go('u32')} % 70)) & 0xFFFFFFFFFF)" for op in ("<<", ">>")),
                    f"({go('u32')} * {go('u32')} & 0xFFFFFFFF)",
                    f"({go('u32')} % 99999 * {go('u32')})",
                    f"u32({go('f32')})",
                    f"u32({go('bool')})",
                    f"int(min(1e12, max(-1e12, {go('f32')})))",
                    f"{r.choice('~-')}{go('u32')}",
                    f"below({go('u32')}, {go('u32')} & 0xFFFFFFFF)",
                    f"mul_div({go('u32')} & 0xFFFFFFFF, {go('u32')} % 5, {go('u32')} % 9 + 4)",
                    "self.next()" if not pure and not quiet else "self.n",
                ]
            )
        if kind == "f32":
            return r.choice(
                [
                    *(f"({go('f32')} {op} {go('f32')})" for op in "+-*/+-"),
                    f"(0.0 - f32({go('u32')}))",
                    f"f32({go('u32')})",
                    f"-{go('f32')}",
                    f"{r.choice(['exp', 'log', 'sqrt', 'abs'])}({go('f32')})",
                    f"unit({go('u32')})",
                    f"({r.choice(['2', '3', '16777217'])} * {go('f32')})",
                ]
            )
        side = r.choice(["u32", "f32", "f32"])
        return r.choice(
            [
                f"({go(side)} {r.choice(['<', '<=', '>', '>=', '==', '!='])} {go(side)})",
                f"({go('f32')} < {go('f32')} <= {go('f32')})",
                f"({go('bool')} {r.choice(['and', 'or', '=='])} {go('bool')})",
                f"(not {go('bool')})",
                f"finite({go('f32')})",
            ]
        )


_ARRAYS = {
    "u32": [("ku", "4"), ("ks", "5"), ("su", "6"), ("ss", "self.peers")],
    "f32": [("kf", "(self.m + 2)"), ("sf", "(2 * self.m)")],
    "bool": [("kb", "3")],
}
