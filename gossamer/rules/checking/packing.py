"""Find messages that a class cannot pack or read as it says, given its number of parts."""

from __future__ import annotations

from collections.abc import Iterator

from gossamer.rules import tree
from gossamer.rules.checking.sends import sparse_packs
from gossamer.rules.errors import RulesProblem
from gossamer.rules.reading.classes import ReadClass
from gossamer.spec.constants import RULES_FAULTS


def mispacked(read: ReadClass, parts: int, has_zero_gaps: bool) -> Iterator[RulesProblem]:
    """Yield the calls that would end a run with the fault WHOLE or GAPS."""

    def problem(method: str, verb: tree.Verb, fault: str) -> RulesProblem:
        what, _, fix = RULES_FAULTS[fault][1].partition("; ")
        return read.sources[method].problem(verb.at, what, fix)

    for method in read.methods if parts > 1 else ():
        verbs = (verb for verb in tree.inside(method) if isinstance(verb, tree.Verb) and verb.name == "pack")
        yield from (problem(method.name, verb, "WHOLE") for verb in verbs)
    for name, verb, is_own in sparse_packs(read.methods) if has_zero_gaps else ():
        if not is_own and (parts > 1 or verb.name == "pack_units"):
            yield problem(name, verb, "GAPS")
