"""Check that rules on arrays do the same with real numpy, in the numpy engine's form, and as C."""

from __future__ import annotations

import gc
import shutil
import subprocess
import tempfile
import traceback
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

import numpy as np

from gossamer.native import FIRMWARE, find_compiler
from gossamer.rules import RulesError, RulesFaultError, load
from gossamer.rules import program as programs
from gossamer.rules.author import Message
from gossamer.spec.constants import RULES_FAULTS
from tests.rules import plain_numpy, random_arrays, random_lists, random_whole
from tests.rules.native import HERE, WARNINGS, bench_sources
from tests.rules.random_arrays import PARAMETERS

SANITIZED = ("-O0", "-fsanitize=address,undefined", "-fno-sanitize-recover=all")
_VALUES = np.array([0, -0.0, 1, 1, -1, 0.5, 2, 2, -2, 3, -1.5, 4, np.nan, np.inf], np.float32)
_FAULTS = {number: name for name, (number, _) in RULES_FAULTS.items()}
# The faults that numpy may lack, and what the line must have met.
_EXCUSES = {
    "SHAPE": ("length 1", "ragged", "empty", "empty mask"),
    "INDEX": ("empty",),
    "RANGE": ("negative", "large"),
    "ZERO": ("zero",),
}
WRITERS = {"arrays": random_arrays.Writer, "lists": random_lists.Writer, "whole": random_whole.Writer}


class Outcome(NamedTuple):
    """What a call leaves. After a fault, only that counts."""

    fault: tuple[str, str] | None
    steps: int | None = None
    memory: bytes = b""


@dataclass
class Report:
    counts: Counter = field(default_factory=Counter)
    refusals: Counter = field(default_factory=Counter)
    failures: list[str] = field(default_factory=list)


def situations(seed):
    """Return what the node holds in three calls. Only the last has NaN and infinity."""
    random, found = np.random.default_rng(seed), []
    for values in (_VALUES[:-2], _VALUES[:-2], _VALUES):
        peers, messages, round_, n = map(int, random.integers([1, 1, 0, 0], [4, 4, 4, 4]))
        shapes = {"w": PARAMETERS, "start": PARAMETERS, "a": PARAMETERS, "m": (3, PARAMETERS)}
        arrays = {name: random.choice(values, shape) for name, shape in shapes.items()}
        found.append(situation(peers=peers, round=round_, n=n, waiting=random.choice(values, (messages, 6)), **arrays))
    return found


def situation(**given):
    """Return all attributes of a node with the fields of `random_arrays.HEAD`."""
    w = np.arange(1, PARAMETERS + 1, dtype=np.float32)
    found = {"parameters": PARAMETERS, "peers": 2, "round": 1, "n": 2, "x": np.float32(1.5), "k": 1}
    found |= {"w": w, "start": -w, "a": 10 * w, "b": 0 * w, "m": np.stack([w, 2 * w, 3 * w]), "waiting": w[None] + 100}
    found |= {"u": np.zeros(6, np.uint16), "out": np.full((8, 24), 99, np.float32)} | given
    return found | {"messages": len(found["waiting"])}


def _memory(values):
    """Return the weights and the kept fields, as C lays them out."""
    kinds = {"w": "f4", "x": "f4", "k": "u4", "a": "f4", "m": "f4", "u": "u2", "out": "f4"}
    return b"".join(np.asarray(values[name]).astype(kind).tobytes() for name, kind in kinds.items())


def _canonical(memory):
    """Give all NaNs the same bits."""
    words = np.frombuffer(memory, np.float32)
    is_nan = np.isnan(words)
    is_nan[[7, 32, 33, 34]] = False  # These are `k` and `u`.
    return np.where(is_nan, np.float32("nan"), words).tobytes()


def in_python(program, given):
    """Return the outcome of the numpy engine's form, and the arrays that it leaves."""
    node = program.node({"n": given["n"]}, **_facts(given), seed=0, id=0)
    node.begin(round=given["round"], peers=given["peers"], w=(w := given["w"].copy()), start=given["start"].copy())
    node.restore({name: np.array(given[name]) for name in ("a", "m")})
    waiting = [
        Message(values=values, covers=np.arange(PARAMETERS) != m, field=np.float32(m + 0.5), sender=0)
        for m, values in enumerate(given["waiting"])
    ]
    try:
        node.call("merge", waiting)
    except RulesFaultError as fault:
        if fault.name != "WEIGHT":  # In C, the core looks for that.
            return Outcome((fault.name, fault.where)), {}
    left = {"w": w, **node.kept()}
    return Outcome(None, node.steps_taken, _canonical(_memory(left))), left


def _facts(given):
    return {"nodes": 9, "peers": given["peers"], "parameters": PARAMETERS, "rounds": 9}


def _request(number, program, given):
    plan = program.plan({"n": given["n"]}, **_facts(given), queue=lambda _: given["messages"])
    head = [
        number,
        *(given[name] for name in ("parameters", "peers", "messages", "round", "n")),
        plan.kept,
        plan.scratch,
    ]
    arrays = [np.array(head, np.uint32), given["w"], given["start"], given["waiting"]]
    scratch = bytes(plan.scratch - plan.temporary_bytes) + b"\x4b" * plan.temporary_bytes
    return b"".join(array.tobytes() for array in arrays) + _memory(given)[4 * PARAMETERS :] + scratch


def in_c(loaded, calls, folder, flags, compiler):
    """Return the outcome of each call, a program's number and a situation. That of a crash is its message."""
    source, _, *base = bench_sources(loaded, folder)
    command = [*find_compiler(compiler).command, "-std=c11", "-ffp-contract=off", *WARNINGS, *flags]
    command += [f"-I{FIRMWARE / 'node/rules'}", f"-I{HERE}", source, HERE / "array_bench.c", *base]
    done = subprocess.run([*command, "-o", folder / "bench"], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr[:3000]
    requests, found = [_request(number, loaded[number], given) for number, given in calls], []
    while len(found) < len(calls):
        done = subprocess.run(folder / "bench", input=b"".join(requests[len(found) :]), capture_output=True, timeout=60)
        for line in done.stdout.decode().splitlines():
            fault, where, left, memory = line.split()
            messages = calls[len(found)][1]["messages"]
            budget = 1_000_000 + (100 + 4 * messages * (messages + 10)) * PARAMETERS  # SPEC.md 14.6
            steps = 0 if int(left) == 2**32 - 1 else budget - int(left)
            good = Outcome(None, steps, _canonical(bytes.fromhex(memory)))
            found.append(Outcome((_FAULTS[int(fault)], where)) if int(fault) else good)
        found += [f"exit {done.returncode}: {done.stderr.decode()[:600]}"] * bool(done.returncode)
    return found


def against_numpy(text, code, given, outcome, left, is_exact=False):
    """Return how a call compares with real numpy. Raises AssertionError if nothing excuses a difference."""
    if verdict := _agreement(outcome, left, *plain_numpy.run(code, given)):
        return verdict
    node, error, odd = plain_numpy.run_closely(text, given)
    if _agreement(outcome, left, node, error):
        return "overlap that numpy misses"
    if isinstance(error, OverflowError):  # numpy takes no integer beyond 64 bits, even if a mask follows.
        return "beyond numpy"
    if outcome.fault:
        name, where = outcome.fault
        if any(int(where.rpartition(":")[2]) in odd[excuse] for excuse in _EXCUSES.get(name, ())):
            return "fault only here"
    assert odd["inexact"] and not is_exact, (
        f"{outcome.fault} here, {error!r} in numpy; different are {_different(left, node)}"
    )
    return "rounded"


def _agreement(outcome, left, node, error):
    if outcome.fault:
        return isinstance(error, IndexError | ValueError | ArithmeticError) and "fault in both"
    return not (error or _different(left, node)) and "equal"


def _different(left, node):
    return [name for name in left if not np.array_equal(left[name], getattr(node, name), equal_nan=True)]


def check(cases, folder, flags, compiler=None, report=None):
    """Check texts, which are given by name, each with its situations."""
    report, loaded, calls, expected = report or Report(), [], [], []
    for name, (text, givens) in cases.items():
        (path := folder / f"{name}.py").write_text(text, "utf-8")
        try:
            program, code = load(f"{path}:Random"), compile(text, path, "exec")
            results = [(given, *in_python(program, given)) for given in givens]
        except RulesError as error:
            assert all(problem.line and problem.mend for problem in error.problems), text
            report.counts["refused"] += 1
            report.refusals[error.problems[0].what] += 1
            continue
        except Exception:
            report.failures.append(f"{path}: {traceback.format_exc(-3)}")
            continue
        report.counts.update(accepted=1, faulting=int(any(outcome.fault for _, outcome, _ in results)))
        for given, outcome, left in results:
            calls.append((len(loaded), given))
            expected.append((path, outcome))
            try:
                report.counts[
                    f"calls: {against_numpy(text, code, given, outcome, left, name.startswith('whole'))}"
                ] += 1
            except AssertionError as error:
                report.failures.append(f"{path}: {error}")
        loaded.append(program)
    for (path, wanted), found in zip(expected, in_c(loaded, calls, folder, flags, compiler), strict=True):
        if found != wanted:
            shown = found if isinstance(found, str) else found[:2]
            report.failures.append(f"{path}: the fault, steps or bits differ: {wanted[:2]} in Python, {shown} in C")
    return report


def drawn(seeds, kind="arrays"):
    return {f"{kind}{seed}": (WRITERS[kind](seed).text(), situations(seed)) for seed in seeds}


def main(count, first=0):
    """Check many programs in batches, with each compiler. The files of a batch stay if it fails."""
    report, compilers = Report(), [name for name in ("gcc", "clang") if shutil.which(name)]
    gc.disable()  # Collecting once per batch saves much time.
    levels = [SANITIZED, ["-O0"], ["-O0"], ["-O2"], *[["-O0"]] * 11]  # An odd number gives each compiler all of them.
    for batch, start in enumerate(range(first, first + count, 100)):
        folder, known = Path(tempfile.mkdtemp(prefix="arrays")), len(report.failures)
        kind = ("arrays", "lists", *["whole"] * 6)[batch % 8]
        cases = drawn(range(start, min(start + 100, first + count)), kind)
        try:
            check(cases, folder, levels[batch % len(levels)], compilers[batch % len(compilers)], report)
        except AssertionError as error:
            report.failures.append(str(error))
        print(*report.failures[known:], f"{start + len(cases) - first}: {dict(report.counts)}", sep="\n", flush=True)
        if len(report.failures) == known:
            shutil.rmtree(folder)
        programs._LOADED.clear()  # They would fill the memory.
        programs._FILES.clear()
        gc.collect()
    print(*(f"{number:6} {what}" for what, number in report.refusals.most_common(12)), sep="\n")
    return bool(report.failures)
