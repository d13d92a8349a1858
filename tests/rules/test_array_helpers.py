"""Lists that grow, helpers without annotations and calls that work in place agree with numpy, or are refused."""

from __future__ import annotations

import textwrap

import numpy as np
import pytest

from gossamer.native import available
from gossamer.rules import RulesError, as_file, load
from tests.rules.native import Native
from tests.rules.test_random_programs import C_FACTS, FACTS, memory

HEAD = "import numpy as np\nfrom gossamer.rules import Rules, f32, kept, option, u32\n"
HELPERS = """
def same(self, a):
    return a
def twice(self, a):
    return [a, a]
def multiples(self, a, factor=3):
    return [a * 2, a * factor]
def repeated(self):
    rows, zeros = [], np.zeros(self.parameters)
    rows.append(zeros)
    rows.append(zeros)
    return rows
def bump(self, a):
    a += 1
    return a[0]
def tick(self):
    self.ticks += 1
    return self.ticks
"""
BEGINNING = "x = np.array([3.0, -1.5, 0.25, 7.0]); m = np.outer(x, x); odd = np.array([1.0, np.nan, -2.0, 5.0])"
# `; ` separates lines, and the last line is a vector.
CASES = """
a, b = [], []; a.append(1); b.append(x); b[0] + a[0]
a = []; a.append(-1); a.append(2.5); b = np.array(a); b[0] = 0.5; b
b = []; for i in range(3):;     a = [0.5];     a.append(i);     b.append(a); np.array(b).reshape(-1)
a = [1.0]; b = self.same(a).copy(); b.append(2.0); np.concatenate([a, b])
self.multiples(x)[1]
a = self.multiples(x, 4); a[0][0] = 1; a.append(x); np.sum(a, axis=0)
s = slice(1, 3); s = slice(len(x[s]), len(x[s]) + 1); x[s]
[min(range(4), key=lambda i: odd[i]), max(range(4), key=lambda i: odd[i])]
[min(range(1, 4), key=lambda i: odd[i]), max(range(1, 4), key=lambda i: odd[i])]
a = [i for i in range(4)]; a.sort(key=lambda i: x[i], reverse=True); a
x.fill(self.tick()); np.fill_diagonal(m, self.tick()); m[1] + x
""".strip().split("\n")
SHARED, REFERRED = "shares its elements", "a list that another variable refers to"
REFUSED = [  # the case, the line that is refused, and a part of the message
    ("a = [1.0]; b = [a]; a.append(2.0); b[0]", "a.append(2.0)", REFERRED),
    ("a = [1.0]; b = []; b.append(a); a.append(2.0); b[0]", "a.append(2.0)", REFERRED),
    ("a = [1.0]; b = self.same(a); a.append(2.0); b", "a.append(2.0)", REFERRED),
    ("a = [1.0]; b = self.same(a); b.append(2.0); a", "b = self.same(a)", "is not a new list"),
    ("a = []; a.append(x); a.append(x * self.bump(x)); a[0]", "a.append(x * self.bump(x))", SHARED),
    ("a = self.twice(x * 2); a[0][0] = 1; a[1]", "a[0][0] = 1", SHARED),
    ("a = self.repeated(); a[0][0] = 1; a[1]", "a[0][0] = 1", SHARED),
    ("a = [x[:2]]; a.append([1.0, 2.0]); a[1] * 2", "a.append([1.0, 2.0])", "mixes lists and arrays"),
    ("a = [-1]; a.append(2.5); a", "a.append(2.5)", "is f32, but `a` is a list of int"),
    ("k = np.arange(2); a = [k.astype(u32)]; a.append(k); a[1] - 1", "a.append(k)", "a list of vectors of u32"),
    ("m[self.tick()].fill(self.tick()); x", "m[self.tick()].fill(self.tick())", "may depend on a call"),
    ("m[self.ticks].fill(self.tick()); x", "m[self.ticks].fill(self.tick())", "may depend on a call"),
    ("a = [1.0]; a.fill(0); a", "a.fill(0)", "is a list, not an array"),
    ("x.fill(m[0]); x", "x.fill(m[0])", "is a whole array"),
    ("k = 1; a = sorted(x, key=lambda v, *, k=-1: k * v); a", "a = sorted(x", "has a key that rules do not support"),
]


def methods(cases) -> str:
    lines = []
    for number, case in enumerate(cases):
        *statements, last = f"{BEGINNING}; {case}".split("; ")
        body = [*statements, f"self.keep(np.array({last}, f32))"]
        lines += [f"def case{number}(self):", *(f"    {line}" for line in body)]
    return textwrap.indent(HELPERS + "\n".join(lines), "    ")


def written(folder, cases) -> str:
    body = [
        "case, ticks, count, found = option(u32, 0), kept(u32), kept(u32), kept(f32, 0.0, 16)",
        "def keep(self, values):\n    self.count = len(values)\n    self.found[: self.count] = values",
        "def see_loss(self, loss):",
        *(f"    if self.case == {number}: self.case{number}()" for number in range(len(cases))),
    ]
    path = folder / "cases.py"
    path.write_text(f"{HEAD}class Cases(Rules):\n{textwrap.indent(chr(10).join(body), '    ')}{methods(cases)}\n")
    return f"{path}:Cases"


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    return load(written(tmp_path_factory.mktemp("helpers"), CASES))


def ran(program, number: int):
    node = program.node(program.values({"case": number}, FACTS["rounds"]), **FACTS, seed=7, id=3)
    node.call("see_loss", 0.0)
    return node


@pytest.mark.parametrize("number", range(len(CASES)))
def test_it_means_what_it_means_with_numpy(program, number):
    scope, found = {}, []
    exec(f"{HEAD}class Plain:\n    ticks = 0{methods(CASES)}", scope)
    plain = scope["Plain"]()
    plain.keep = found.append
    getattr(plain, f"case{number}")()
    kept = ran(program, number).kept()
    assert kept["found"][: kept["count"]].tolist() == found[0].tolist()


@pytest.mark.long
@pytest.mark.skipif(not available(), reason="no C compiler here")
def test_c_has_the_same_bits(program, tmp_path):
    native, w = Native([program], tmp_path, ["-O1"]), np.zeros(FACTS["parameters"], np.float32)
    for number, case in enumerate(CASES):
        assert native.open(0, [number], C_FACTS, 7, w, w) > 0
        native.lib.bench_see_loss(0, 0.0, 0.0)
        assert (native.fault(), native.kept()) == (None, memory(ran(program, number))), case


def test_a_copy_that_is_only_read_has_the_same_hash(program, tmp_path):
    (tmp_path / "copied.py").write_text(as_file(program.read.cls))
    assert load("copied.py:Cases", tmp_path, run=False).hash == program.hash


@pytest.mark.parametrize(("case", "line", "what"), REFUSED, ids=range(len(REFUSED)))
def test_what_would_differ_from_numpy_is_refused(tmp_path, case, line, what):
    with pytest.raises(RulesError, match=what) as caught:
        load(written(tmp_path, [case]))
    (problem,) = caught.value.problems
    assert line in (tmp_path / "cases.py").read_text().split("\n")[problem.line - 1]


@pytest.mark.parametrize(
    ("helper", "what"),
    [
        ("def f():\n        return 1", "has no `self`"),
        ("def f(self):\n        if self.round > 1:\n            return 1", "`f` can end without a value"),
    ],
)
def test_a_mistake_in_a_helper_is_named(tmp_path, helper, what):
    text = f"class Bad(Rules):\n    k = kept(u32)\n    def see_loss(self, loss): self.k = self.f()\n    {helper}\n"
    (tmp_path / "bad.py").write_text(HEAD + text)
    with pytest.raises(RulesError, match=what):
        load("bad.py:Bad", tmp_path)
