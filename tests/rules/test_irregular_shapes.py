"""Lists of vectors with different lengths, axes of length 1 and empty sums mean what they mean in numpy."""

from __future__ import annotations

import textwrap

import numpy as np
import pytest

from gossamer.native import available
from gossamer.rules import RulesError, load
from tests.messages import mentions
from tests.rules import array_checks, plain_numpy
from tests.rules.array_checks import in_python, situation
from tests.rules.random_arrays import HEAD

FUNCTIONS = """
def split(x):
    return [x[k : 2 * k + 1] for k in range(3)]
def halves(x, k):
    return x[:k] * 1, x[k:] * 1
def both(x):
    return [part * 2 for part in split(x)], len(x)
def doubled(parts):
    return [part * 2 for part in parts]
def times(x, y):
    return x * y
def bump(x):
    x += 1
    return x[0]
"""
# `; ` separates lines, and the last line is a vector.
CASES = """
a = []; for k in range(3):;     a.append(self.w[: k + self.n] * 2); np.concatenate(a)
a = [self.w[:2], self.a[:3]]; np.concatenate(a)
np.concatenate([self.w[:k] for k in range(5) if k != self.n])
np.concatenate([x * y.sum() for x, y in zip(split(self.w), split(self.a))])
[split(self.w)[1].sum(), split(self.a)[-1][2], len(split(self.w)), len(halves(self.w, self.n)[1])]
a = doubled(split(self.w)); a[1] *= 3; a[2][0] = 7; for x in a:;     x += 1; np.concatenate(a)
a = [self.a[:4]] + split(self.w); np.concatenate([np.concatenate(a[1:]), np.concatenate(a[::-1]), a[: self.n][-1]])
a = split(self.w); for i in range(self.n):;     a = doubled(a); np.concatenate(a)
a, k = both(self.w); np.append(np.concatenate(a), k)
a = [x > 2 for x in split(self.w)]; b = [np.arange(k) for k in range(4)]; np.append(np.concatenate(a), b[3]) * 1.0
a = [self.message(0)]; a.append(self.w[:1] * 1); a.append(a[0][:2] + 1); np.concatenate(a)
a = []; for k in range(self.n - 1):;     a.append(self.w[:k] + 1); [len(a), 1 if a else 5]
self.w * self.a[:1] + self.a[2:3] - self.a[-1:] + self.a[self.n : self.n + 1]
one = np.zeros(1) + np.array([self.x]); self.b[1:] = one; times(one, self.b) + times(self.w[:1], one)
self.w -= self.w[:1]; self.m -= self.m[:, :1]; self.m *= self.m[1:2]; (self.m[:1].T * self.m.T)[1]
x = self.w[:1] if self.n == 1 else self.w; np.append(x * self.a[:1], np.where(x > 1, self.a, x))
self.w[: self.n + 2] + sum(self.a[: self.n + 2] * k for k in range(self.n - 1)) / 2
a = []; for k in range(self.n - 1):;     a.append(self.a[: self.n + 1]); self.b[: self.n + 1] = np.mean(a, 0); self.b
total = np.sum([times(self.w, k) for k in range(self.n - 1)], axis=0); self.w + total
x = np.array([self.w[: self.n + 1] for k in range(self.n - 1)]); self.w[: self.n + 1] + x.sum(axis=0)
self.w[: self.n + 1] + np.median([self.a[: self.n + 1] for k in range(self.n - 1)], axis=0)
x = self.m[: self.n - 1, : self.n + 1].copy(); x.sum(axis=0)
self.w[self.w > 2] = self.a[:1]; self.w * self.m[:, :1].mean(axis=0) + self.m[:1].sum(axis=1) + self.a[[2]]
self.w + np.sort(self.a[:1]) + np.ones_like(self.a[:1]) + self.a[:1].ravel() + np.arange(1) + self.a[:1].reshape(1)
np.where(self.w > 2, bump(self.w), 0.5)
""".strip().split("\n")
FAULTS = [
    ("np.array([self.w[:k] for k in range(2, 4)])[0]", "SHAPE"),
    ("np.stack([self.w[:k] for k in range(2, 4)]).ravel()", "SHAPE"),
    ("split(self.w)[3]", "INDEX"),
    ("np.concatenate(split(self.w)[3:])", "EMPTY"),
    ("[self.w @ self.a[:1]]", "SHAPE"),
    ("[np.dot(self.w, self.a[:1])]", "SHAPE"),
    ("self.w[self.a[:1] > 0] = 0; self.w", "SHAPE"),
    ("x = self.w[:1] if self.n == 0 else self.w[:2]; x * self.w", "SHAPE"),
]
GIVENS = [situation(n=1), situation(n=3)]


def text_of(case):
    *lines, last = case.split("; ")
    body = "\n".join([*lines, f"seen = np.array({last})", "self.out[0, : len(seen)] = seen"])
    return f"{HEAD}{FUNCTIONS}class Random(Base):\n    def merge(self):\n{textwrap.indent(body, ' ' * 8)}\n"


def loaded(folder, case):
    (folder / "mine.py").write_text(text_of(case), "utf-8")
    return load("mine.py:Random", folder)


@pytest.mark.parametrize("case", CASES)
def test_the_python_form_equals_plain_python(tmp_path, case):
    program = loaded(tmp_path, case)
    for given in GIVENS:
        outcome, left = in_python(program, given)
        node, error = plain_numpy.run(compile(text_of(case), "mine.py", "exec"), given)
        assert (outcome.fault, error) == (None, None)
        for name, value in left.items():
            np.testing.assert_array_equal(value, getattr(node, name), name)


@pytest.mark.parametrize(("case", "fault"), FAULTS)
def test_what_numpy_rejects_is_a_fault(tmp_path, case, fault):
    assert plain_numpy.run(compile(text_of(case), "mine.py", "exec"), GIVENS[0])[1]
    assert in_python(loaded(tmp_path, case), GIVENS[0])[0].fault[0] == fault


@pytest.mark.long
@pytest.mark.skipif(not available(), reason="needs a C compiler")
def test_c_has_the_same_bits_steps_and_faults(tmp_path):
    cases = [*CASES, *(case for case, _ in FAULTS)]
    report = array_checks.check({f"c{k}": (text_of(case), GIVENS) for k, case in enumerate(cases)}, tmp_path, ["-O0"])
    assert not report.failures
    assert (report.counts["calls: equal"], report.counts["calls: fault in both"]) == (2 * len(CASES), 2 * len(FAULTS))


def test_print_shows_the_vectors(tmp_path, capsys):
    program = loaded(tmp_path, "a = split(self.w); print(len(a), a[1]); self.w")
    node = program.node({"n": 1}, nodes=2, peers=1, parameters=6, rounds=1, seed=0, id=0, prints=True)
    node.begin(round=0, peers=1, w=np.arange(6, dtype=np.float32))
    node.call("merge", [])
    assert capsys.readouterr().out == "3 [1. 2.]\n"


@pytest.mark.parametrize(
    ("case", "parts"),
    [
        ("a = split(self.w); a[0] *= 2; self.w", ["shares its elements"]),
        ("a = doubled(split(self.w)); b = a[1:]; b[0] *= 2; a[1]", ["shares its elements"]),
        (
            "if self.n:;     p = self.w * 2; else:;     p = 0; self.w + p",
            ["`p` may be an array", "or a number", "zeros"],
        ),
        ("p = 0; if self.n:;     p = self.w * 2; p + self.w", ["`p` may be a number", "or an array"]),
        ("if self.n:;     p = 0;     p = self.w * 2; p", ["`p` is not assigned on every path"]),
        ("n = 1; while n < 4:;     n *= 2; n = min(n, 9); np.zeros(n)", ["`n` is assigned more than once", "min(n, "]),
        ("np.zeros(self.k)", ["limit it with min("]),
    ],
)
def test_a_refusal_names_its_cause(tmp_path, case, parts):
    with pytest.raises(RulesError) as refusal:
        loaded(tmp_path, case)
    assert mentions(str(refusal.value), *parts)


def test_the_advice_about_a_bound_works(tmp_path):
    assert loaded(tmp_path, "n = 1; while n < 4:;     n *= 2; np.zeros(min(n, self.parameters))")


def test_other_updates_stay_in_place(tmp_path):
    program = loaded(tmp_path, "self.w[: self.n] += self.a[: self.peers]; self.w")
    assert [one.text for one in program.read.temporaries.values()] == ["seen"]
