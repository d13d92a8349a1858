"""Random programs give the same bits as Python and as C, with any numbers, at every level of optimization."""

from __future__ import annotations

import shutil
from pathlib import Path

import numpy as np
import pytest

from gossamer.native import FAST, available
from gossamer.rules import RulesFaultError, load
from gossamer.spec.constants import RULES_FAULTS
from tests.rules.native import Native
from tests.rules.random_programs import Writer

LEVELS = (["-O0"], ["-O1", "-fsanitize=undefined", "-fsanitize-undefined-trap-on-error"], ["-O2"], ["-O3"], [*FAST])
FACTS = {"nodes": 9, "peers": 4, "rounds": 40, "parameters": 16}
C_FACTS = [FACTS["nodes"], FACTS["peers"], 3, FACTS["rounds"], 2, FACTS["parameters"], 50]  # for bench_open
NAN, INF = float("nan"), float("inf")
LOSSES = (1.5, 0.0, -0.0, NAN, INF, 1e-45, 3e38, -INF, 2.0, 1e-39, -1.0, 0.1)
W = np.array([0, -0.0, 1, -1, 0.5, NAN, INF, -INF, 1e-45, -1e-45, 1e-38, 3.4e38, 2**32, 100, -100, 1 / 3], np.float32)


def python_node(program, given=None):
    node = program.node(program.values(given or {}, FACTS["rounds"]), **FACTS, seed=7, id=3)
    node.begin(round=2, peers=3, samples=50, rate=0.5, floor=2**-10, first_rate=0.75, w=W, start=W[::-1].copy())
    return node


def check(programs, folder: Path, flags: list[str], compiler: str | None = None) -> None:
    flags = [flag for flag in flags if not flag.startswith("@")]
    native = Native(programs, folder, flags, compiler)
    for number, program in enumerate(programs):
        values = program.values({}, FACTS["rounds"])
        node = python_node(program)
        bytes_ = native.open(number, program.words(values), C_FACTS, 7, W, W[::-1].copy())
        assert bytes_ == program.plan(values, **FACTS).kept
        for loss in LOSSES:
            node.begin(success=loss)
            native.lib.bench_see_loss(number, loss, loss)
            try:
                node.call("see_loss", loss)
            except RulesFaultError as fault:
                assert native.fault() == (RULES_FAULTS[fault.name][0], fault.where), program.text
                break
            assert native.fault() is None, program.text
            assert native.kept() == memory(node), f"{loss}\n{program.text}"
            assert same(native.lib.bench_rate(), node.rate), program.text
            assert same(native.lib.bench_own_weight(number, loss), node.call("own_weight", loss)), program.text


def same(a: float, b: float) -> bool:
    """Compare bits, but for those of a NaN: the core gives it the bits that others see."""
    a, b = np.float32(a), np.float32(b)
    return a.tobytes() == b.tobytes() or bool(np.isnan(a) and np.isnan(b))


def memory(node) -> bytes:
    """Lay out what a node keeps as SPEC.md 14.4 says: single values as words, then arrays, filled up to words."""
    kept = node.kept().values()
    words = b"".join(np.uint32(x).tobytes() if x.dtype == bool else x.tobytes() for x in kept if x.ndim == 0)
    return words + b"".join(x.tobytes() + bytes(-x.nbytes % 4) for x in kept if x.ndim)


def written(folder: Path, seeds: range):
    programs = []
    for seed in seeds:
        path = folder / f"r{seed}.py"
        path.write_text(Writer(seed).text(), "utf-8")
        programs.append(load(f"{path}:Random"))
    return programs


@pytest.mark.long
@pytest.mark.skipif(not available(), reason="no C compiler here")
def test_a_sample(tmp_path: Path) -> None:
    check(written(tmp_path, range(40)), tmp_path, ["-O2"])


@pytest.mark.slow
@pytest.mark.parametrize("batch", range(10))
def test_five_hundred(batch: int, tmp_path: Path) -> None:
    compilers = [name for name in ("gcc", "clang") if shutil.which(name)]
    if not compilers:
        pytest.skip("no C compiler here")
    compiler = compilers[batch // len(LEVELS) % len(compilers)]
    check(
        written(tmp_path, range(1000 + 50 * batch, 1050 + 50 * batch)), tmp_path, LEVELS[batch % len(LEVELS)], compiler
    )
