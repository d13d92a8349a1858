"""Functions outside the class and helpers with several results mean what they mean in Python, in both forms."""

from __future__ import annotations

import linecache
import textwrap

import numpy as np
import pytest

from gossamer.native import available
from gossamer.rules import RulesError, as_file, load
from gossamer.rules.program import addition_of
from tests.messages import mentions
from tests.rules import array_checks, plain_numpy
from tests.rules.array_checks import in_python, situation
from tests.rules.random_arrays import HEAD

FUNCTIONS = '''
LIMIT = 4.0
def norm(x):
    """Return the sum of the magnitudes."""
    return np.abs(x).sum()
def clipped(x, limit=2.0, shift=0):
    return np.minimum(x, limit * LIMIT) + shift * norm(ROW)
def merge(a, b=3):
    return a * b
def halve(x: np.ndarray) -> None:
    x /= 2
def count(n: int) -> int:
    return n + 1
def of_node(node, factor):
    node.x += factor
    return node.w * node.x
def split(x, k) -> tuple[np.ndarray, np.ndarray, int]:
    return x[:k].copy(), x[k:] * 2, k + 1
def forwarded(x):
    return split(x, 1)
def step(a, b):
    return b + 1, a * 2
def early(x, k):
    if k > 1:
        return 0, x * 2, False
    return 0.5, x[:k] + 1, True
def twice(x):
    y = x * 2
    return y, y[1:]
def same(x):
    return x, x
def bump(x):
    x += 1
    return x[0]
def in_order(x):
    y = x.copy()
    return y * 1, y, y[0], bump(y)
def grid(x: list):
    return np.outer(x, ROW), [len(x), 7], np.array(x) > 2
def total(x):
    low, high, k = split(x, 2)
    return low.sum() + high.sum() + k
def at(x, k):
    return x[k], x * 2
def digits(a, b, c):
    return 100 * a + 10 * b + c
def tail(x):
    return x[1:]
def again(x):
    return again(x)
other_name = norm
'''
METHODS = """
def fill(self, value):
    self.b[:] = value
def sort(self):
    self.a[:] = np.sort(-self.a)
def extremes(self, x):
    return x.min(), x.max()
def noise(self):
    return self.normal()
def tick(self):
    self.k += 1
    return self.k, self.u
def bump(self):
    self.k += 1
    self.b[:] += 1
    return self.k
@staticmethod
def scaled(x, factor=2):
    return x * factor
@staticmethod
def both(x):
    return x + 1, Random.scaled(x)
"""
# `; ` separates lines, and the last line is a vector.
CASES = """
clipped(self.a) + clipped(self.w, 0.5) + clipped(self.w, shift=1) + clipped(self.w, limit=1, shift=2)
[norm(self.w), other_name(self.m), merge(2), merge(0.5, b=self.n), 1 + total(self.w)]
halve(self.w); halve(self.m[1]); [merge(i) for i in range(min(count(self.n), 5))]
of_node(self, 2) + self.x
low, high, k = split(self.a, self.n); low += 1; np.concatenate([low, high, self.a[:k]])
low, high, self.k = forwarded(self.w); np.concatenate([high, low])
a, b = self.w[:2], self.a[:3]; for i in range(self.n + 2):;     a, b = step(a, b); np.concatenate([a, b])
self.w, self.a = step(self.w, self.a); self.b
c, v, flag = early(self.w, self.n); np.append(v + c, 3.0 if flag else 4.0)
a, b = twice(self.w); np.concatenate([a, b])
a, b, c, d = in_order(self.w); np.concatenate([a, b, [c, d]])
g, sizes, mask = grid([self.w[0], self.w[3]]); np.concatenate([g[mask].sum(axis=0), sizes])
i, self.b[i] = self.pair(); self.b
low, high = self.extremes(self.a); k, u = self.tick(); [low, high, self.extremes(self.w)[1], k, u[0], len(u)]
self.u[1] = 7; self.u[4] = 9; tail(self.u)
self.a[count(self.n) - 5] *= 3; self.a
[digits(self.k, self.bump(), 7)]
np.where(self.b > 0.5, self.bump() * 2.0, 0.5) + self.b
self.fill(2); self.sort(); self.a + self.b
a, b = self.both(self.w); self.scaled(a, factor=3) + Random.scaled(b)
""".strip().split("\n")
REFUSED = [  # the case, the line that is refused, and a part of the message
    ("a, b = twice(self.w); a[1] = 0; b", "a[1] = 0", "shares its elements"),
    ("a, b = same(self.w * 2); a[1] = 0; b", "a[1] = 0", "shares its elements"),
    ("a, b = same(self.w); self.w[1] = 0; b", "self.w[1] = 0", "shares its elements"),
    ("a = tail(self.u); a[1] = 5; self.u", "a[1] = 5", "shares its elements"),
    ("self.w * (self.w.min() < self.noise() < 1)", "self.noise()", "would be called twice"),
    ("a, b = split(self.w, 1); a", "return x[:k].copy()", "does not return the 2 values"),
    ("a, b = count(1); self.w", "a, b = count(1)", "one value for each name"),
    ("again(self.w)", "def again(x)", "`again` calls itself"),
    ("norm(self.w, 1) * self.w", "norm(self.w, 1)", "`norm` takes 1 value, not 2"),
    ("norm = 1.0; norm(self.w) * self.w", "norm(self.w)", "cannot call"),
]


def text_of(case):
    *lines, last = case.split("; ")
    body = "\n".join([*lines, f"seen = np.array({last})", "self.out[0, : len(seen)] = seen"])
    methods = f"{METHODS}def pair(self):\n    return 2, 0.5\ndef merge(self):\n{textwrap.indent(body, '    ')}\n"
    return f"{HEAD}{FUNCTIONS}class Random(Base):{textwrap.indent(methods, '    ')}"


def loaded(folder, text, **how):
    (folder / "mine.py").write_text(text, "utf-8")
    return load("mine.py:Random", folder, **how)


@pytest.mark.parametrize("case", CASES)
def test_the_python_form_equals_plain_python(tmp_path, case):
    program = loaded(tmp_path, text := text_of(case))
    for given in (situation(n=1), situation(n=3)):
        outcome, left = in_python(program, given)
        node, error = plain_numpy.run(compile(text, "mine.py", "exec"), given)
        assert (outcome.fault, error) == (None, None)
        for name, value in left.items():
            np.testing.assert_array_equal(value, getattr(node, name), name)
    assert loaded(tmp_path, text + addition_of(program), run=False).hash == program.hash


@pytest.mark.long
@pytest.mark.skipif(not available(), reason="needs a C compiler")
def test_c_has_the_same_bits_steps_and_faults(tmp_path):
    cases = [*CASES, "a, b = at(self.w, 3 * self.n); b + a"]
    givens = [situation(n=1), situation(n=3)]
    report = array_checks.check({f"c{k}": (text_of(case), givens) for k, case in enumerate(cases)}, tmp_path, ["-O0"])
    assert not report.failures
    assert report.counts["calls: equal"] == 2 * len(cases) - 1
    assert report.counts["calls: fault in both"] == 1


@pytest.mark.parametrize(("case", "line", "message"), REFUSED)
def test_what_would_differ_is_refused(tmp_path, case, line, message):
    with pytest.raises(RulesError) as refusal:
        loaded(tmp_path, text := text_of(case))
    (problem,) = refusal.value.problems
    assert line in text.split("\n")[problem.line - 1]
    assert message in problem.what


SMALL = """import numpy as np
from gossamer.rules import Rules
{}
class Random(Rules):
    def merge(self):
        self.w = f(self.w)
"""


def merged(program):
    node = program.node({}, nodes=2, peers=1, parameters=2, rounds=1, seed=0, id=0)
    node.begin(round=0, peers=1, w=(w := np.array([1, 2], np.float32)))
    node.call("merge", [])
    return w.tolist()


@pytest.mark.parametrize(
    "definition",
    [
        "f = lambda x: x",
        "def twice(g):\n    return lambda x: g(g(x))\n@twice\ndef f(x):\n    return x + 1",
        "def same(g):\n    return g\n@same\ndef f(x):\n    return x + 1",
        "def make(k):\n    def f(x):\n        return x + k\n    return f\nk = 1\nf = make(2)",
        "def f(*x):\n    return x[0]",
        "K = 2\ndef f(x, k=K):\n    return x * k\nK = 3",
        "from textwrap import dedent as f",
    ],
)
@pytest.mark.parametrize("run", [True, False])
def test_only_a_plain_def_of_the_file_is_translated(tmp_path, definition, run):
    with pytest.raises(RulesError):
        loaded(tmp_path, SMALL.format(definition), run=run)


def test_the_last_definition_that_ran_counts(tmp_path):
    definitions = "def f(x):\n    return x + 1\nif True:\n    def f(x):\n        return x + 2\n"
    text = SMALL.format(definitions + "else:\n    def f(x):\n        return x + 3")
    assert merged(loaded(tmp_path, text)) == merged(loaded(tmp_path, text, run=False)) == [3, 4]


def test_a_name_of_an_enclosing_function_is_not_taken_for_that_of_the_file(tmp_path):
    head, cls = SMALL.format("def f(x):\n    return x + 1\n#").split("#")
    text = f"{head}def make(f):{textwrap.indent(cls, '    ')}    return Random\n"
    assert merged(loaded(tmp_path, text + "Random = make(f)")) == [2, 3]
    with pytest.raises(RulesError, match="reads `f` from the function around the class"):
        loaded(tmp_path, text + "Random = make(abs)")


def test_a_copy_stores_the_constants_that_only_functions_read(tmp_path):
    text = SMALL.format("T = np.linspace(3, 5, 2)\ndef g(x):\n    return x * T\nh = g\ndef f(x):\n    return h(x)")
    with pytest.raises(RulesError) as refusal:
        loaded(tmp_path, text, run=False)
    assert mentions(str(refusal.value), "mine.py:3", "GOSSAMER_TRUST")
    assert merged(loaded(tmp_path, text + addition_of(loaded(tmp_path, text)), run=False)) == [3, 10]


def test_a_parent_calls_the_function_of_its_own_file(tmp_path, monkeypatch):
    (tmp_path / "parent_with_function.py").write_text(SMALL.format("K = 10\ndef f(x):\n    return x * K"))
    monkeypatch.syspath_prepend(tmp_path)
    child = """from parent_with_function import Random as Parent
K = 1
def f(x):
    return x + K
class Random(Parent):
    def merge(self):
        super().merge()
        self.w = f(self.w)
"""
    assert merged(loaded(tmp_path, child)) == [11, 21]


def test_functions_of_other_cells_go_into_the_file_of_a_class(tmp_path, monkeypatch):
    scope = {"__name__": "__main__"}
    cells = ["import numpy as np\nT = np.array([3.0, 5.0])\ndef g(x):\n    return x * T, 1\nh = g\n"]
    cells += ["def g(x):\n    return x + 100\n", "def f(x):\n    y, k = h(x)\n    return g(y) + k\n", SMALL.format("")]
    for number, cell in enumerate(cells):
        file = f"<cell {number} of functions>"
        monkeypatch.setitem(linecache.cache, file, (len(cell), None, cell.splitlines(keepends=True), file))
        exec(compile(cell, file, "exec"), scope)
    program, copy = load(scope["Random"]), loaded(tmp_path, as_file(scope["Random"]))
    assert merged(program) == merged(copy) == [104, 111]
    assert program.hash == copy.hash
