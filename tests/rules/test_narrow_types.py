"""A class with numpy's narrow integers is either translated with numpy's result, or it is a draft."""

import itertools
import warnings
from types import SimpleNamespace

import numpy as np
import pytest

import gossamer as gs
from gossamer.rules import RulesError, RulesFaultError, load
from tests.messages import mentions
from tests.rules.small_runs import rule, simulate, tables
from tests.rules.test_random_programs import python_node

ABOVE = (
    "BYTES = np.array([0, 1, 200, 255], np.uint8)\nWIDE = np.arange(4, dtype=np.uint64)\nK = np.uint32(2654435761)\n"
)
BELOW = """
class Mine(Rules):
    low, high = kept(u32), kept(u32)
    words, number = kept(u32, 0, 4), kept(int)
    def own_weight(self, others):
        return 1.0
    def less(self, a):
        return a - 2
    def lower(self, a):
        a -= 2
    def see_loss(self, loss):
        {lines}
        self.low, self.high = int(value) & 0xFFFFFFFF, int(value) >> 32 & 0xFFFFFFFF
"""
U, I = "a = np.arange(4).astype(np.uint32)", "a = np.arange(4).astype(np.int32)"  # noqa: E741
# Lines are separated by `; `, and the last one is the value. In each, numpy differs from 64 signed bits.
WRAPPING = f"""
((np.arange(4).astype(np.uint32) - 2) % 7).sum()
((np.arange(4, dtype=u32) - 2) % 7).sum()
((np.zeros(4, np.uint32) - 1) > 0).sum()
((np.array([1, 2], dtype=np.uint32) - 2) >> 1).max()
{U}; (-a).max()
{U}; (~a % 7).sum()
{U}; (a - a[::-1]).max()
{U}; (a * 2654435761 % 1000).sum()
{U}; (a << 31).sum()
{U}; ((a + 65536) ** 2).sum()
{U}; (a.sum() - 10) % 7
{U}; (a[1] - 2) % 7
{U}; (np.zeros_like(a) - 1).max()
{U}; (np.concatenate([a, a]) - 1).argmax()
{U}; (np.sort(a)[:2] - 1).argmax()
{U}; (np.where(a > 1, a, 0) - 1).argmax()
{U}; (a - 2).astype(int).max()
{U}; ((a - 2) / 2.0 > 0).sum()
{U}; ((a - (a > 0) - True) % 7).sum()
{U}; b = a - 2; (b % 7).sum()
{U}; a -= 2; (a % 7).sum()
{U}; a[0] -= 2; a[0] % 7
{U}; b = a[:2]; b -= 2; (a % 7).sum()
{U}; (self.less(a) % 7).sum()
{U}; self.lower(a); (a % 7).sum()
{U}; sum([(x - 2) % 7 for x in a])
{U}; for i in range(9): a = a * 31 + 1; (a % 7).sum()
{U}; a += 100; for i in range(101): a -= 1; a.max()
{U}; self.number = a[1]; (self.number - 2) % 7
{I}; (a * 2**30).max()
{I}; (a + (2**31 - 2)).min()
{I}; a *= 2**15; a @ a
(np.arange(4) * 2**30).astype(np.int32).max()
(np.arange(4) - 2).astype(np.uint32).max()
(BYTES + 100).max()
(BYTES * BYTES).max()
sum(BYTES)
(WIDE - 2).argmax()
K * self.round % 1000
(np.uint32(self.round) - 3) % 7
""".strip().splitlines()
RIGHT = f"""
{U}; (a % 3).sum() + (a // 2).max() + (a >> 1).sum()
{U}; ((a + 5 - 2) % 7).sum()
{U}; (a * 3 + 1).sum()
{U}; ((a - 2) & 0xFFFFFFFF).sum()
{U}; ((a * 2654435761 + 7) % 65536).sum()
{U}; a *= 2654435761; a &= 0xFFFF; a.sum()
{U}; for i in range(9): a = (a * 31 + 1) & 0xFFFFFFFF; (a % 7).sum()
{U}; (a - 2).astype(np.int32).min()
{U}; ((a.astype(int) - 2) % 7).sum()
{U}; ((a - np.arange(4)[::-1]) % 7).sum()
{U}; (int(a[1]) - 2) % 7 + (a[0].item() - 1) % 5
{U}; (np.maximum(a, 2) - 2).sum()
{U}; a += 5; a -= 2; a.sum()
{U}; for i in range(9): a += 1; a.sum()
{U}; self.words[:] = a; ((self.words - 2) % 7).sum()
{I}; ((a - 2) % 7).sum() + (-a).min() + a @ a
{I}; for i in range(9): a[i % 4] -= 1; a.sum()
{I}; ((a - a.astype(u32)[::-1]) % 7).sum()
b = np.arange(4) * 3; (b[1:] - b[:-1]).astype(u32).sum()
x = np.arange(4) * 0.5 - 1; ((x - x.min()) * 10).astype(u32).sum()
(np.abs(self.w) * 100 + 3).astype(np.uint32).sum()
(np.round(self.w * 127).astype(np.int32) * 2 + 1).sum()
BYTES.sum() + (BYTES >> 4).max() + (BYTES.astype(int) + 100).max()
((self.words - 2) % 7).sum()
""".strip().splitlines()


def source(folder, case):
    *lines, value = case.split("; ")
    return rule(folder, ABOVE + BELOW.format(lines="\n        ".join([*lines, f"value = {value}"])))


def in_numpy(case):
    """Declared whole numbers have 64 signed bits in a draft too."""
    this = SimpleNamespace(
        round=2, w=np.linspace(-1, 1, 16, dtype=np.float32), words=np.zeros(4, int), less=lambda a: a - 2
    )
    this.lower = lambda a: np.subtract(a, 2, out=a)
    scope = {"self": this, "np": np, "u32": np.uint32}
    *lines, value = case.split("; ")
    with warnings.catch_warnings(action="ignore"):
        exec(ABOVE + "\n".join(lines), scope)
        return int(eval(value, scope))


def translated(folder, case):
    node = python_node(load(source(folder, case)))
    node.begin(round=2, w=np.linspace(-1, 1, 16, dtype=np.float32))
    node.call("see_loss", 0.0)
    return int(node.kept()["high"]) << 32 | int(node.kept()["low"])


@pytest.mark.long(after=12)
@pytest.mark.parametrize("case", WRAPPING)
def test_what_numpy_would_wrap_is_refused(case, tmp_path):
    with pytest.raises(RulesError) as refusal:
        load(source(tmp_path, case))
    (problem,) = refusal.value.problems
    assert mentions(str(problem), "int", "wrap", ".astype(int)", "& 0xFF")


@pytest.mark.long(after=8)
@pytest.mark.parametrize("case", RIGHT)
def test_what_does_not_wrap_or_is_masked_stays_translated(case, tmp_path):
    assert translated(tmp_path, case) == in_numpy(case) % 2**64


@pytest.mark.parametrize("kind", ["uint8", "uint16", "uint64", "int8", "int16"])
def test_another_narrow_type_is_refused_with_its_mask(kind, tmp_path):
    mask = {"8": "0xFF", "16": "0xFFFF", "64": "0xFFFFFFFF"}[kind.lstrip("uint")]
    for case in f"np.arange(4).astype(np.{kind}).sum()", f"np.zeros(4, dtype=np.{kind}).sum()":
        with pytest.raises(RulesError, match=f"write int, .* & {mask}\n"):
            load(source(tmp_path, case))


@pytest.mark.slow
def test_every_pair_of_operations_is_refused_or_equals_numpy(tmp_path):
    starts = [U, I, "a = BYTES", "a = WIDE", "a = self.words + np.arange(4)", "a = np.full(4, 2**31 - 1, np.int32)"]
    steps = ["a - 2", "a + 100", "a * 100", "a * a", "-a", "~a", "a << 7", "a >> 1", "a % 7", "a & 127", "a // 3"]
    steps += ["a - a[::-1]", "a.astype(np.int32)", "a.astype(int)", "np.abs(a)", "np.cumsum(a)", "np.minimum(a, 5)"]
    kept = 0
    for start, first, second in itertools.product(starts, steps, steps):
        case = f"{start}; a = {first}; a = {second}; (a % 101).sum()"
        try:
            found = translated(tmp_path, case)
        except RulesError, RulesFaultError:  # The latter stops a run whose numbers leave even 64 bits.
            continue
        kept += 1
        assert found == in_numpy(case), case
    assert kept > 1000


SUMMED = """
class Mine(Rules):
    total = kept(u32, metric=True)
    def share(self):
        self.pack(1.0, np.arange(4).astype(np.uint32))
        self.send_all()
    def merge(self):
        self.total = ((self.message(0) - 2) % 7).sum()
"""


@pytest.mark.long
def test_such_a_class_is_a_draft_with_numpys_result(tmp_path):
    name = rule(tmp_path, SUMMED)
    (obstacle,) = gs.check(tables(name)).obstacles
    assert mentions(obstacle, "mine.py:11", "self.message(0) - 2", "uint32")
    assert simulate(name, tmp_path / "run", "numpy").extra["total"][-1].tolist() == [6] * 4
