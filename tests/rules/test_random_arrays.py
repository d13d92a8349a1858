"""Random rules on arrays are refused, or agree with real numpy and have the same bits, faults and steps in C."""

from __future__ import annotations

import shutil

import pytest

from gossamer.native import available
from tests.rules.array_checks import SANITIZED, WRITERS, Outcome, against_numpy, check, drawn, situation
from tests.rules.random_arrays import HEAD

needs_compiler = pytest.mark.skipif(not available(), reason="no C compiler here")


def passes(seeds, folder, flags, compiler=None, kind="arrays"):
    report = check(drawn(seeds, kind), folder, flags, compiler)
    assert not report.failures, "\n".join(report.failures)
    assert report.counts["accepted"] >= 0.85 * len(seeds), report.refusals
    assert report.counts["calls: equal"] >= 0.7 * 3 * len(seeds), report.counts


@needs_compiler
def test_a_few(tmp_path):
    passes(range(20), tmp_path, ["-O0"])


@pytest.mark.long
@needs_compiler
@pytest.mark.parametrize(("kind", "count"), [("whole", 40), ("lists", 8)])
def test_a_few_of_another_kind(kind, count, tmp_path):
    passes(range(count), tmp_path, ["-O0"], kind=kind)


@pytest.mark.long
@needs_compiler
@pytest.mark.parametrize(("seeds", "flags"), [(range(20, 170), SANITIZED), (range(170, 220), ["-O2"])])
def test_a_sample(seeds, flags, tmp_path):
    passes(seeds, tmp_path, flags)


@pytest.mark.slow
@needs_compiler
@pytest.mark.parametrize("batch", range(10))
def test_a_thousand_of_each_kind(batch, tmp_path):
    compilers = [name for name in ("gcc", "clang") if shutil.which(name)] or [None]
    flags = (SANITIZED, ["-O0"], ["-O1"], ["-O2"], ["-O3"])[batch % 5]
    for kind in WRITERS:
        passes(range(1000 + 100 * batch, 1100 + 100 * batch), tmp_path, flags, compilers[batch % len(compilers)], kind)


@pytest.mark.parametrize(
    ("body", "fault"),
    [("self.w += 1", None), ("self.x = self.w[6]", None), ("self.w += 0", "SHAPE"), ("self.x = self.w[2]", "INDEX")],
)
def test_the_comparison_notices_an_unchanged_array_and_a_missing_or_needless_fault(body, fault):
    text, given = f"{HEAD}class Random(Base):\n    def merge(self):\n        {body}\n", situation()
    outcome = Outcome(fault and (fault, f"r.py:{len(text.splitlines())}"))
    with pytest.raises(AssertionError, match="in numpy"):
        against_numpy(text, compile(text, "r.py", "exec"), given, outcome, {} if fault else {"w": given["w"]})
