"""The smallest rules on arrays that once differed from numpy, or between Python and C.

Each begins with w = 1..6, a = 10..60, u = 0, round = 1 and n = peers = 2.
"""

from __future__ import annotations

import shutil
import textwrap

import numpy as np
import pytest

from gossamer.native import available
from gossamer.rules import RulesError, load
from tests.rules.array_checks import SANITIZED, in_c, in_python, situation
from tests.rules.random_arrays import HEAD

NAN, INF = float("nan"), float("inf")
HELPERS = """
def bump(self) -> f32:
    self.w += 1
    self.u += 1
    return 4.0
def read_first(self, p: Array[f32]) -> f32:
    return p[0]
def write_first(self, p: Array[f32]):
    p[0] = 5.0
"""
NOTHING = "[self.w for i in range(self.peers // 3)]"
# The body of `merge`, and what it leaves in `a`.
RESULTS = {
    "v = np.ones(self.n - (self.peers - 9)); self.a = sum(v)": [9] * 6,
    "j = 6\nif j == 2: self.k = len(self.b[:2].reshape(j, -1))\nv = np.ones(j); self.a = v": [1] * 6,
    "self.a[:3] = np.array([-np.inf, -np.inf, -1]) ** np.array([1.5, -1.5, 1.5])": [INF, 0, NAN, 40, 50, 60],
    "self.a = np.arange(6) * (self.round + 1 - 2) + np.full(6, self.peers - 1)": [1] * 6,
    "self.a = ~np.maximum(self.w > 4, self.w < 2)": [0, 1, 1, 1, 0, 0],
    "self.a = np.maximum(self.w > 4, self.w)": [1, 2, 3, 4, 5, 6],
    "self.a = ~(self.m > 9).max(0)": [1, 1, 1, 0, 0, 0],
    "self.a = ~np.sort(self.w < 3)": [1, 1, 1, 1, 0, 0],
    "self.a = np.argsort(self.w < 3)": [2, 3, 4, 5, 0, 1],
    "self.a = ~np.abs(self.w < 3)": [0, 0, 1, 1, 1, 1],
    "self.a = np.stack([self.w for i in range(self.peers)]).sum(0)": [2, 4, 6, 8, 10, 12],
    "self.a = np.array(self.u) + self.bump()": [4] * 6,
    "self.a = np.minimum(self.w, self.bump())": [2, 3, 4, 4, 4, 4],
    "self.m[:, 2] = self.m[1, :3]; self.a[:3] = self.m[:, 2]": [2, 4, 6, 40, 50, 60],
    f"self.a = len(np.array({NOTHING}))": [0] * 6,
    "v = np.sqrt(np.arange(6) ** 2); v[0] = 0.5; self.a = np.floor(self.w) * v": [0.5, 2, 6, 12, 20, 30],
    "v = self.x; v = v; self.a = v": [1.5] * 6,
    "self.a = np.arange(6) * (self.round - 2) * 0.5": [0, -0.5, -1, -1.5, -2, -2.5],
    "self.a = np.arange(6) > 2 * (self.round - 2)": [1] * 6,
    "self.a = np.arange(6) + max(self.round - 3, 1)": [1, 2, 3, 4, 5, 6],
    "j = self.round - 2; self.a = np.full(6, j)": [-1] * 6,
    "self.a = sum(i - 2 for i in range(3))": [-3] * 6,
    "v = np.arange(6); v[0] = self.round - 2; self.a = v": [-1, 1, 2, 3, 4, 5],
}  # fmt: skip
# The body, its fault, and the text of the line that the fault names if that is another one.
FAULTS = [
    ("self.write_first(self.w[6:])", "INDEX", "p[0] = 5.0"),
    ("self.x = self.read_first(self.w[6:])", "INDEX", "return p[0]"),
    ("self.x = np.where(self.round > 0, 1.0, self.w[9])", "INDEX", None),
    ("self.x = np.logical_and(self.round > 5, self.w[9] > 0)", "INDEX", None),
    ("self.x = np.logical_or(self.round < 5, self.w[9] > 0)", "INDEX", None),
    (f"self.a = np.stack({NOTHING}).sum(0)", "EMPTY", None),
    (f"self.a = np.median(np.vstack({NOTHING}), axis=0)", "EMPTY", None),
    (f"self.x = len(np.concatenate({NOTHING}))", "EMPTY", None),
]
# The body, and a part of the refusal.
REFUSALS = {
    "self.a = np.clip(self.w, 0, self.bump())": "side effect that may change its array",
    "self.w[self.w > 2] += self.bump()": "side effect that may change its array",
    "self.a = self.u * self.bump()": "an array changes here",
    "rows = [self.w, self.u]; self.u += 1; self.a = rows[1]": "an array changes here",
    "v = np.sign(np.arange(6)); v[0] = 0.5": "is not a whole number",
    "v = np.floor(np.arange(6)); v[0] = 0.5": "is not a whole number",
    "v = np.maximum(np.arange(6), -1); v[0] = 0.5": "is not a whole number",
    "v = np.ones(self.n - (self.peers - self.round))": "without a bound",
    "v = np.ones(self.n - (self.peers - 9) * 2)": "without a bound",
}
# A length exceeds its bound if a variable is negative and no line shows that. Only C has a temporary to overflow.
TOO_LONG = [f"j = 0; j -= 9; v = {array}" for array in ("np.ones(self.n - j)", "np.array([np.ones(self.n - j)])")]


def loaded(body, path):
    """Return the program whose `merge` has this body, and its lines."""
    methods = f"{HELPERS}def merge(self):\n{textwrap.indent(body, '    ')}\n"
    path.write_text(text := f"{HEAD}class Random(Base):{textwrap.indent(methods, '    ')}", "utf-8")
    return load(f"{path}:Random"), [line.strip() for line in text.splitlines()]


@pytest.mark.parametrize("body", RESULTS)
def test_a_result(body, tmp_path):
    outcome, left = in_python(loaded(body, tmp_path / "r.py")[0], situation())
    assert outcome.fault is None
    np.testing.assert_array_equal(left["a"], RESULTS[body])


@pytest.mark.parametrize(("body", "name", "line"), FAULTS)
def test_a_fault(body, name, line, tmp_path):
    program, lines = loaded(body, tmp_path / "r.py")
    assert in_python(program, situation())[0].fault == (name, f"r.py:{lines.index(line or body) + 1}")


@pytest.mark.parametrize("body", REFUSALS)
def test_a_refusal(body, tmp_path):
    with pytest.raises(RulesError, match=REFUSALS[body]) as caught:
        loaded(body, tmp_path / "r.py")
    assert caught.value.problems[0].text == body


@pytest.mark.long
@pytest.mark.skipif(not available(), reason="no C compiler here")
def test_the_c_does_the_same_within_its_memory(tmp_path):
    bodies = [*RESULTS, *(body for body, _, _ in FAULTS), *TOO_LONG]
    programs = [loaded(body, tmp_path / f"r{number}.py")[0] for number, body in enumerate(bodies)]
    calls = [(number, situation()) for number in range(len(programs))]
    wanted = [in_python(program, situation())[0] for program in programs[: -len(TOO_LONG)]]
    for compiler in [name for name in ("gcc", "clang") if shutil.which(name)] or [None]:
        found = in_c(programs, calls, tmp_path, SANITIZED, compiler)
        assert found[: len(wanted)] == wanted
        assert [outcome[0][0] for outcome in found[len(wanted) :]] == ["INDEX", "INDEX"]
