"""A name keeps its values when the array of `self` that it came from is assigned.

Each body begins with w = 1..6, a = 10..60, rows of m that are 1, 2 and 3 times w, round = 1 and a message 101..106.
"""

from __future__ import annotations

import textwrap

import numpy as np
import pytest

from gossamer.native import available
from gossamer.rules import RulesError, load
from tests.rules.array_checks import SANITIZED, in_c, in_python, situation
from tests.rules.random_arrays import HEAD

HELPERS = """
def triple(self) -> f32:
    self.w = 3 * self.w
    return 1.0
def triple_twice(self):
    self.triple()
    self.triple()
    self.w += 1
def triple_if(self, is_wanted: bool):
    if not is_wanted:
        return
    self.w = 3 * self.w
def add_and_triple(self):
    self.w += 1
    self.triple()
def change(self, before):
    self.w = 3 * self.w
    return self.w - before
def change_of_part(self, before):
    part = before[1:]
    self.triple()
    return self.w[1] - part[0]
def hand_on(self, before):
    return self.change(before)
def first_of(self, before: Array[f32]) -> f32:
    self.triple()
    return before[0]
def add_and_put(self, values):
    values += 1
    self.w = 2 * values
def put(self, values):
    self.w = values
def spoil(self, before):
    self.triple()
    before[0] = 0.0
def add_and_change(self, before):
    self.w += 1
    return self.change(before)
def triple_and_spoil(self):
    before = self.w
    self.w = 3 * self.w
    before[0] = 0.0
def index(self) -> u32:
    self.triple()
    return 0
"""
W = np.arange(1, 7)
# The body of `merge`, and what it leaves in `a`.
RESULTS = {
    "old = self.w; self.w = 3 * self.w; self.a = self.w - old": 2 * W,
    "old = self.w; self.w = self.message(0); self.a = self.w - old": [0] + [100] * 5,
    "old = self.w; self.w = 0.0; self.w += 1; self.a = old": W,
    "old = self.w; self.w = 0.0; old += 1; self.a = old + 10 * self.w": W + 1,
    "old = self.w[::-1]; self.w = old; self.w += 1; self.a = old": W[::-1],
    "old = self.w; end = old[3:]; self.w = 0.0; end += 1; self.a = old": [1, 2, 3, 5, 6, 7],
    "row = self.m[1]; self.m = 0.0; self.a = row": 2 * W,
    "row = self.m[1]; self.m = row; self.m += 1; self.a = row": 2 * W,
    "rows = [self.w, self.a]; self.w = 0.0; self.w += 1; self.a = rows[0]": W,
    "self.w, self.a = self.a, self.w": W,
    "self.a, self.w = self.w, self.a; self.a += self.w": 11 * W,
    "for row in self.m:\n    self.m = 0.0\n    self.a += row": 16 * W,
    "old = self.w\nfor i in range(3):\n    self.w = self.w + old\nself.a = self.w": 4 * W,
    "p = q = self.w\nfor i in range(3):\n    p, q = q, self.w\n    self.w = 2 * q\nself.a = p + q": 6 * W,
    "old = self.w\nif self.round > 5: self.w = 0.0\nself.w += 1; self.a = old": W + 1,
    "old = self.w if self.round > 0 else self.a; self.w = 0.0; self.a = old": W,
    "old = self.w if self.round > 5 else self.a; self.w = 0.0; self.a += 1; self.a = old": 10 * W + 1,
    # Changes in place still show, and so does one after the array was assigned to itself.
    "old = self.w; self.w[:] = 7; self.a = old": [7] * 6,
    "old = self.w; self.w *= 2; self.a = old": 2 * W,
    "old = self.w; self.w.fill(7); self.a = old": [7] * 6,
    "old = self.w; self.w[self.w > 0] = 7; self.a = old": [7] * 6,
    "old = self.w; self.w = old; old += 1; self.a = self.w": W + 1,
    "self.add_and_put(self.w); self.a = self.w": 2 * W + 2,
    "w = self.w; self.add_and_put(w); self.a = self.w": 2 * W + 2,
    # Helpers
    "old = self.w; self.triple(); self.w += 1; self.a = old": W,
    "old = self.w; self.triple_twice(); old += 1; self.a = self.w + old": 10 * W + 2,
    "old = self.w; self.triple_if(True); self.a = self.w - old": 2 * W,
    "old = self.w\nfor i in range(self.index(), 1): self.a = old": W,
    "old = self.w\nwhile self.w[0] < 5: self.triple()\nself.a = self.w - old": 8 * W,
    "old = self.w; self.a = self.triple() + old": W + 1,
    "old = self.w; old = self.triple() + old; self.a = old": W + 1,
    "self.a = self.w + self.triple()": W + 1,
    "self.w += self.triple(); self.a = self.w": W + 1,
    "self.a = [x + self.triple() for x in self.w]": W + 1,
    "self.a = self.change(self.w)": 2 * W,
    "self.a = self.hand_on(self.w)": 2 * W,
    "self.a = self.change_of_part(self.w)": [4] * 6,
    "self.x = self.first_of(self.w); self.a = self.x": [1] * 6,
}
SHARED = "may or may not share it"
# The body, and a part of the refusal.
REFUSALS = {
    "old = self.w; self.triple_if(False); self.w += 1; self.a = old": SHARED,
    "old = self.w; self.triple_if(False); old[0] = 1.0": SHARED,
    "old = self.w; self.triple_if(False); self.read(0, old)": SHARED,
    "old = self.w; self.put(self.w); self.w += 1; self.a = old": SHARED,
    "old = self.w; self.x = self.triple() if self.round > 5 else 0.0; self.w += 1; self.a = old": SHARED,
    "old = self.w; self.add_and_triple(); self.a = old": SHARED,
    "old = self.w if self.round > 0 else self.a; self.w = old; self.w += 1; self.a = old": SHARED,
    "old = self.w; self.triple_and_spoil(); self.a = old": SHARED,
    "self.spoil(self.w)": SHARED,
    "self.a = self.add_and_change(self.w)": SHARED,
    "old = self.w; rows = [self.w]; self.w = 0.0; old += 1; self.a = rows[0]": "an array changes here",
    "self.w[:2] += self.triple()": "calls a method that assigns this array",
    "self.a = self.w[self.index()]": "calls a method that assigns this array",
    "old = self.u; self.u = 1; self.k = old[0]": "an array of u16",
}


def loaded(body, path):
    methods = f"{HELPERS}def merge(self):\n{textwrap.indent(body, '    ')}\n"
    path.write_text(f"{HEAD}class Random(Base):{textwrap.indent(methods, '    ')}", "utf-8")
    return load(f"{path}:Random")


@pytest.fixture(scope="module")
def programs(tmp_path_factory):
    folder = tmp_path_factory.mktemp("rules")
    return {body: loaded(body, folder / f"r{number}.py") for number, body in enumerate(RESULTS)}


@pytest.mark.parametrize("body", RESULTS)
def test_a_result(body, programs):
    outcome, left = in_python(programs[body], situation())
    assert outcome.fault is None
    np.testing.assert_array_equal(left["a"], RESULTS[body])


@pytest.mark.long
@pytest.mark.skipif(not available(), reason="no C compiler here")
def test_the_c_has_the_same_bits_and_steps(programs, tmp_path):
    calls = [(number, situation()) for number in range(len(programs))]
    found = in_c(list(programs.values()), calls, tmp_path, SANITIZED, None)
    assert dict(zip(programs, found, strict=True)) == {
        body: in_python(program, situation())[0] for body, program in programs.items()
    }


@pytest.mark.parametrize("body", REFUSALS)
def test_what_c_cannot_follow_is_refused(body, tmp_path):
    with pytest.raises(RulesError, match=REFUSALS[body]):
        loaded(body, tmp_path / "r.py")


@pytest.mark.parametrize(
    ("body", "copies"),
    [
        ("old = self.w; self.w = 3 * old", 0),
        ("self.add_and_put(self.w)", 0),
        ("old = self.w\nfor i in range(3):\n    self.w = 2 * self.w\nself.a = old", 1),
    ],
)
def test_only_values_that_are_still_needed_take_memory(body, copies, tmp_path):
    plan = loaded(body, tmp_path / "r.py").plan({"n": 2}, nodes=9, peers=2, parameters=6, rounds=9)
    assert sum("the old self.w" in text or text.endswith(": self.w") for text, _ in plan.temporaries) == copies
