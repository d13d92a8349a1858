"""Each operation on arrays gives what real numpy gives for the same text, with equal bits as Python and as C."""

from __future__ import annotations

import math
import textwrap
from types import SimpleNamespace

import numpy as np
import pytest

from gossamer.native import available
from gossamer.rules import RulesFaultError, load
from gossamer.spec.constants import RULES_FAULTS
from tests.rules.native import Native
from tests.rules.test_random_programs import C_FACTS, FACTS, memory, python_node

HEAD = """import math
import numpy as np
from gossamer.rules import Array, Rules, f32, kept, option, u32
V = np.array([3.0, -1.5, 0.25, 7.0, -1.5, 2.0])
M = np.array([[1.0, -2.0, 3.5], [0.5, 4.0, -6.0], [2.5, 0.0, 1.5], [9.0, -3.0, 0.75]])
PICK, PAIRS, SIGNS = np.array([3, 0, 3]), ((1, 2), (3, 4)), [1, -1]
ODD = np.array([0.0, np.nan, -0.0, np.inf, -2.5, 0.0, -np.inf, 0.5, 1.5, -0.25])
"""
HELPERS = """
def halve(self, a: Array[f32]):
    a /= 2
def shift(self, a: Array[f32], b: Array[f32]):
    a[:] = b
def unit(self, a: np.ndarray, least: float) -> np.ndarray:
    if np.linalg.norm(a) > least:
        a = a / np.linalg.norm(a)
    return a.copy()
def positive(self, a: Array[f32]) -> Array[f32]:
    return a[a > 0]
def limited(self, a, radius=1.0):
    if np.linalg.norm(a) <= radius:
        return a
    return a * (radius / np.linalg.norm(a))
def step(self, k):
    return 0 if k == 0 else k / 2
def either(self, k):
    if k > 2:
        return k
    return 0.5
def nearest(self, rows, count):
    return rows[np.argsort(np.linalg.norm(rows - rows[0], axis=1))[:count]]
def centre(self, rows: Array[f32]):
    rows -= rows.mean(axis=0)
def listed(self, values):
    return [2 * v for v in values + [1.0]]
def bump(self, a: Array[f32]) -> f32:
    a += 1
    return a[0]
"""
# Each case begins with x = V.copy(), m = M.copy(), n = 3 and two = 2. Its last line is a vector.
# A `;` that is not followed by a space stays within its line, and so within a loop.
CASES = """
2 * x - x / 4 + x * x - n
x**2 + abs(x) ** 0.5 + 2**x + x**n + x**-1 + abs(x) ** 1.7
[(-2) ** n, 2**n, 2 ** -two, 0.999**1000, (-1.01) ** 101, 1 / 2 ** (20 * two), math.pow(n, 2), n**2]
[int(x[1]), self.step(two - n)]
[1 / (n + 1), (two - n) / 2, max(0, two - n) * 0.5, abs(two - n), -n, n + -1, float(n), int(7.9), (n > two) + 0.5]
[math.floor(2.7), math.ceil(2.1), round(2.5), math.sqrt(n), math.exp(1), math.log(n), math.fabs(-2), float('inf')]
total = 0; for v in x: total += v; [total]
k = 0.9 * n; k = int(k); [x[k], x[-1], x[-k], m[-1, 1], m[k][0]]
np.concatenate([x[1:3], x[:-4], x[-two:], x[two - n :], x[4:2], x[5:99], x[::-1], x[1::2], x[-99:1]])
np.concatenate([m[1], m[:, 1], m[1:3, 1:].flatten(), m.T[2], x.reshape(two, -1)[1], x.reshape(-1, 2)[:, 0]])
[len(m), m.shape[1], m.size, len(x[1:]), m.T.shape[0]]
x[1:] = x[:-1]; x
x[:-1] += x[1:]; x
x[:] = x[::-1]; x
x -= x[2]; x
x /= x.sum(); x
m[:3] = m[:3].T; m.ravel()
m -= m[1]; m.ravel()
m[0], m[1] = m[1].copy(), m[0].copy(); m.ravel()
y = x; y += 1; x
y = x + 0; x += 1; y
y = x[1:4]; y[:] = 0; y = y + 1; y *= 2; x
y = x; for i in range(n): y = y + x;y += 1; np.concatenate([x, y])
y = x; for i in range(n): y = y[::-1] * 2; y
y = x; for i in range(n): y = np.sort(y[1:] * -1); y
y = x[:2] if n > 5 else x[2:]; y *= 2; x
1 + (x[:3] if n > two else 2 * m[0])
a, b = x[:2], x[3:]; a, b = b, a; a += 1; x
rows, columns = m.shape; np.zeros((rows, columns)).sum(axis=0) + np.ones(n) + np.full(n, 2.5) + np.arange(n) - 4
np.concatenate([np.ones_like(x), np.full_like(x, 2), np.arange(two, 5), np.zeros(m[0].shape), np.array(PAIRS)[1]])
np.concatenate([np.sign(x), np.sqrt(abs(x)), np.exp(x), np.log(abs(x)), np.clip(x, -1, 2), x.clip(max=1)])
np.concatenate([np.minimum(x, 0), np.maximum(x, x[::-1]), np.where(x > 0, x, -1), np.where((x > 0) & ~(x > 2), 1, -1)])
np.concatenate([np.floor(ODD), np.ceil(ODD), np.round(ODD), np.sign(ODD), np.isnan(ODD), np.isfinite(ODD)])
np.concatenate([np.minimum(ODD, 0.25), np.maximum(1, ODD), [ODD.min(), ODD.argmax(), min(ODD), max(ODD)]])
[x.sum(), x.mean(), x.std(), np.var(x, ddof=1), x.min(), np.max(x), x.argmin(), np.argmax(m), sum(x), m.mean()]
[x @ x, np.dot(x, V), np.linalg.norm(m), np.linalg.norm(x, 1), np.linalg.norm(x, np.inf), np.median(x), np.median(m[0])]
[(x > 0).sum(), np.count_nonzero(m), np.any(x > 5), np.all(x > -1), all(v > -2 for v in x), np.median(ODD)]
np.concatenate([m.sum(axis=0), m.mean(axis=1), m.std(axis=0), m.min(axis=-1), m.argmax(axis=0), np.median(m, axis=0)])
np.concatenate([x[:4] @ m, m @ x[:3], np.average(m, axis=0, weights=x[:4]), np.outer(x[:2], x[3:]).ravel()])
(x[:4, None] * m - m.mean(axis=0) + m.max(axis=1, keepdims=True) + m.sum(keepdims=True)).ravel()
np.concatenate([np.sort(x), np.argsort(x, kind="stable"), np.argsort(-x, kind="stable"), sorted(x, reverse=True)])
np.concatenate([1 / np.sort(ODD, kind="stable"), np.argsort(ODD, kind="stable"), np.sort(PICK)])
np.concatenate([np.sort(m, axis=0).ravel(), np.sort(m).ravel(), np.argsort(m, axis=0).ravel(), np.argsort(x[:3][::-1])])
np.concatenate([x[PICK], x[x > 0], m[PICK].sum(axis=0), m[m[:, 0] > 1].ravel(), np.flatnonzero(x < 0)])
x[x < 0] = 9; x[x > 5] *= 2; m[m < 0] = 0; np.concatenate([x, m.ravel()])
x[PICK] += 1; x[x > 2] = -x[x > 2]; m[PICK[:2]] = m[:2]; np.concatenate([x, m.ravel()])
xs = [v * i for i, v in enumerate(x) if v > 0]; ys = xs[1:]; ys[0] = 5.5; np.array([1.5] + xs)
[a * b for a, b in zip(x, m[0])]
m[np.arange(n), [2, 0, 2]] -= x[:3]; m[3, [0, 1]] = 5; m[[0, 3], 1:] *= 2; np.append(m.ravel(), m[PICK, PICK % 2])
rest = list(range(n)); np.concatenate([m[rest].ravel(), m[1, rest], m[PICK, 1], m[1:, [2, 0]].ravel()])
m[:, x[:3] > 0][0]
np.append(np.take_along_axis(m, np.argsort(abs(m), axis=0)[:two], 0).ravel(), np.take_along_axis(m, m.argsort(), 1)[1])
a, b = [x[0]], [x]; a.append(2); b.append(x * a[1]); np.append(b[1], sum(range(1, n)))
for i in range(1, len(x), 4): piece = x[i : i + 2] * 2;x[i : i + 2] = piece[::-1]; x
[i * v + j for (j, i), v in zip(enumerate(range(two, 9, 3)), x)] + [0.5] + [i for i in range(n, two, 2)]
np.stack([m[i] - x[:3] for i in range(1, n)]).ravel()
sum(v * m[i] for i, v in enumerate(x[:4])) + np.mean([row[:n] for row in m], axis=0)
np.append(np.vstack([m[:2], x[:3]]).sum(axis=0), SIGNS[1] * PAIRS[1][0])
i = 0; while x[i:].sum() > 8: i += 1; [i]
self.halve(x[1:4]); self.shift(x[1:], x[:-1]); x
self.unit(x, 1) - self.unit(x * 0.01, 1) + self.positive(x).sum()
x * 2 + self.bump(x) + x
self.limited(x) + self.limited(x / 100) + self.limited(x[::-1], radius=n) + self.step(n) + self.step(0.5)
[self.either(n), self.either(two)] + self.listed([3.0, 4.0])
self.centre(m[1:]); np.vstack([self.nearest(m, two), m]).ravel()
z = x; for i in range(n): new = z[::-1] / 2 + x;step = np.linalg.norm(new - z) if i else 0;z = new; z
a, b = x, x * 2; for i in range(n): a, b = b, a + b[::-1]; np.concatenate([a, b])
a, b, c = x, x, x; for i in range(5): c = b;b = a;a = a[::-1] + b - c / 2 + i; np.concatenate([a, b, c])
xs = []; for i in range(n): xs.append(i);xs.append(x[i]); xs.sort(reverse=True); xs
rows = [m[0] * 2]; for i in range(n): row = m[i] + 1;row *= 2;rows.append(row); np.mean(rows, axis=0)
rows = []; for row in m: rows.append(row[:two]); rows.append(x[:2]); np.array(rows).ravel()
xs = []; for v in x[99:]: xs.append(v); [len(xs), sum(xs)]
part = slice(1, n); x[part] *= 2; m[0, 1] = m[1, 0] = x[0] = x[part].sum(); np.concatenate([x, m[0], m[1]])
np.maximum(x, 0, out=x); m.sort(axis=0); m[0].fill(7); np.fill_diagonal(m, -1); np.concatenate([x, m.ravel()])
[min(range(n), key=lambda i: x[i]), max(x, key=lambda v: -v)] + sorted(range(6), key=lambda i: x[i], reverse=True)
np.concatenate([np.sort(np.argpartition(x, -two)[-two:]), np.partition(x, 2)[2:3], np.where(x < 0)[0], np.cumsum(x)])
np.concatenate([(m @ m.T).ravel(), (np.eye(n) - m[:n]).ravel(), np.add(x, 1), np.round(x / 7, 2), x.tolist()])
np.append(np.quantile(m, 0.3, axis=0), [np.percentile(x, 100), np.percentile(x, 35), np.quantile(ODD, 0.1)])
np.concatenate([np.tanh(x), np.sin(x), np.cos(x * 100), np.log1p(abs(x) * 1e-6), np.log2(abs(x)), [math.cos(n)]])
np.append(np.arccos(np.arange(23) / 10 - 1.125), [math.acos(1), math.acos(-1), math.acos(0.5)])
(m - np.quantile(m, 0.7, axis=1, keepdims=True) * np.average(m, 0, x[:4], keepdims=True)).ravel()
[int(math.log2(2**i)) for i in range(32)]
[1.0 if [v for v in x if v > 9] else 2.0, 3.0 if n else 4.0, n > 5 and x[99:].max() > 0]
""".strip().split("\n")
FAULTS = {
    "x + x[1:]": "SHAPE",
    "x[:2] * x": "SHAPE",
    "m[0] = x; x": "SHAPE",
    "x.reshape(4, -1)[0]": "SHAPE",
    "x[m[0] > 0]": "SHAPE",
    "np.array([x[:i] for i in range(n)])[0]": "SHAPE",
    "m[n + 1]": "INDEX",
    "[x[-7]]": "INDEX",
    "x[PICK * 2]": "INDEX",
    "[x[6:].max()]": "EMPTY",
    "[int(x[3] * 1e20)]": "RANGE",
    "d = two - 2; [n / d]": "ZERO",
    "np.zeros(two - n)": "RANGE",
    "rows = [x]; rows.append(x[1:]); np.array(rows)[0]": "SHAPE",
    "m[PICK, PICK]": "INDEX",
    "(m @ m)[0]": "SHAPE",
    "[np.quantile(x, n)]": "RANGE",
    "np.arange(n) // (two - 2)": "ZERO",
    "while True: x += 1; x": "STEPS",
}
ALL = [*CASES, *FAULTS]


def statements(case: str) -> str:
    lines = case.split("; ")[:-1]
    return "\n".join(["x, m = V.copy(), M.copy()", "n, two = self.peers, self.rounds // 20", *lines])


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    methods = [
        f"def case{number}(self):\n"
        + textwrap.indent(f"{statements(case)}\nself.keep(np.array({case.split('; ')[-1]}, f32))", "    ")
        for number, case in enumerate(ALL)
    ]
    body = [
        "case, count, found = option(u32, 0), kept(u32), kept(f32, 0.0, 64)",
        "def keep(self, values: Array[f32]):\n    self.count = len(values)\n    self.found[: self.count] = values",
        "def see_loss(self, loss):",
        *(f"    if self.case == {number}: self.case{number}()" for number in range(len(ALL))),
    ]
    path = tmp_path_factory.mktemp("arrays") / "cases.py"
    path.write_text(f"{HEAD}class Cases(Rules):\n" + textwrap.indent("\n".join([*body, HELPERS, *methods]), "    "))
    return load(f"{path}:Cases")


def ran(program, case: str):
    """Return the node that has run a case as Python, and its fault."""
    node = python_node(SimpleNamespace(node=program.node, values=lambda *_: {"case": ALL.index(case)}))
    try:
        node.call("see_loss", 0.0)
    except RulesFaultError as fault:
        return node, fault
    return node, None


def by_numpy(case: str):
    scope = {}
    exec(f"{HEAD}class Plain:\n    peers, rounds = 3, 40\n{textwrap.indent(HELPERS, '    ')}\nself = Plain()", scope)
    with np.errstate(all="ignore"):
        exec(statements(case), scope)
        return np.array(eval(case.split("; ")[-1], scope), float)


@pytest.mark.parametrize("case", CASES, ids=range(len(CASES)))
def test_it_means_what_it_means_with_numpy(program, case):
    node, fault = ran(program, case)
    assert fault is None
    kept = node.kept()
    np.testing.assert_allclose(kept["found"][: kept["count"]], by_numpy(case), rtol=2e-5, atol=0)


@pytest.mark.parametrize("case", FAULTS)
def test_a_fault_names_its_line(program, case):
    _, fault = ran(program, case)
    assert fault.name == FAULTS[case]
    line = program.text.split("\n")[int(fault.where.removeprefix("cases.py:")) - 1]
    assert any(part in line for part in case.split("; ") if part != "x")


@pytest.mark.long
@pytest.mark.skipif(not available(), reason="no C compiler here")
def test_c_has_the_same_bits_and_faults(program, tmp_path):
    native = Native([program], tmp_path, ["-O1"])
    w = np.zeros(FACTS["parameters"], np.float32)
    for number, case in enumerate(ALL):
        node, fault = ran(program, case)
        assert native.open(0, [number], C_FACTS, 7, w, w) > 0
        native.lib.bench_see_loss(0, 0.0, 0.0)
        assert native.fault() == (fault and (RULES_FAULTS[fault.name][0], fault.where)), case
        assert fault or native.kept() == memory(node), case


def test_a_sum_runs_in_the_order_of_the_indices(tmp_path):
    text = "class Sum(Rules):\n    total = kept(f32)\n    def see_loss(self, loss): self.total = TERMS.sum()\n"
    (tmp_path / "sum.py").write_text(f"{HEAD}TERMS = np.array([2.0**24] + [1.0] * 200)\n{text}")
    node = python_node(load("sum.py:Sum", tmp_path))
    node.call("see_loss", math.nan)
    assert node.kept()["total"] == 2**24  # Each 1 is rounded away, while numpy's pairwise sum keeps most of them.
