"""List the temporary arrays and constant tables of an experiment's rules, and say how to save their memory."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Final

from gossamer.experiment._model import Experiment
from gossamer.experiment.own_rules import TAGS
from gossamer.experiment.rules_plan import plan_of

_LISTED: Final = re.compile(r"(.*?):(\d+): (.*)", re.DOTALL)  # an entry of `Plan.temporaries`
_SHARE_WORTH_A_HINT: Final = 0.1  # of the bytes that are missing
_REUSE: Final = "an array that the rule already has"


@dataclass(frozen=True)
class Temporary:
    """An array that the compiler reserves for a variable or an expression."""

    file: str
    line: int
    text: str
    bytes: int


@dataclass(frozen=True)
class RulesMemory:
    """The arrays that the classes of [policy] and [schedule] need without declaring them."""

    temporaries: list[Temporary]
    temporary_bytes: int  # This can be less than their sum, because they share memory.
    tables: list[tuple[str, int]]  # names and bytes

    @property
    def table_bytes(self) -> int:
        """Return the size of all constant tables."""
        return sum(size_bytes for _, size_bytes in self.tables)


def rules_memory(experiment: Experiment, peers_max: int | None = None) -> RulesMemory:
    """Return the temporary arrays and tables of the rules. A fleet has no graph, and gives its own `peers_max`."""
    temporaries, total_bytes, tables = [], 0, []
    for name in TAGS:
        if (program := getattr(experiment, name).program) is None:
            continue
        # Resolving lengthens the queue of free-running nodes.
        plan = experiment.resolved().own_plan(name) if peers_max is None else plan_of(experiment, name, peers_max)
        for listed, size_bytes in plan.temporaries:
            found = _LISTED.fullmatch(listed)
            assert found is not None
            temporaries.append(Temporary(found[1], int(found[2]), found[3], size_bytes))
        total_bytes += plan.temporary_bytes
        tables += [(table, values.nbytes) for table, values in program.read.tables.items()]
    return RulesMemory(temporaries, total_bytes, tables)


def temporaries_hint(experiment: Experiment, missing_bytes: int, peers_max: int | None = None) -> str:
    """Return a clause to append to the remedies for a lack of RAM, or nothing if temporary arrays hardly matter."""
    memory = rules_memory(experiment, peers_max)
    if not 0 < _SHARE_WORTH_A_HINT * missing_bytes <= memory.temporary_bytes:
        return ""
    largest = max(memory.temporaries, key=lambda one: one.bytes)
    how = f"compute it in a loop over slices such as x[i : i + 64], or in {_REUSE}"
    if "self.message(" in largest.text:
        how = f"call self.read(m, out) for one message at a time, with {_REUSE}"
    where = f"{largest.file}:{largest.line}, {largest.bytes:,} bytes"
    return f"; or avoid the rules' largest temporary array, `{largest.text}` ({where}): {how}"
