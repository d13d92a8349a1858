"""Rule files that need the `Gist` of 0.34.0 keep their memory and bits; all others get the class that nodes run."""

from __future__ import annotations

from dataclasses import replace
from itertools import product
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from gossamer.rules import former_parents, gist, load
from gossamer.rules.many_policies import Nodes
from gossamer.rules.round import Round
from gossamer.spec.constants import PolicyKind, Score, Spread, Success, Unit
from tests.compatibility.test_released_methods import crcs_of, memory_of
from tests.spec.test_policies import settings, state_of

CHILD = """from gossamer.rules import option, u32
from gossamer.rules.{module} import Gist

class Mine(Gist):
    segments, sends, units = option(u32, 3), option(u32, 4), option(u32, 69)
    parts = "segments"

    def most_messages(self):
        return 20

    def begin_round(self):
        self.sizes[:] = 1

    def is_drawn(self, k: u32) -> bool:
        return k != 1 and super().is_drawn(k)

    def field(self) -> float:
        return self.sharpen(self.success, 2.0) + self.sum_of_p()
"""
# Releases gave these: the bytes kept and of scratch, and the CRCs of a run in lockstep and of a free one.
MEMORY = 8296, 52
CRCS = 2688092760, 2966522730


def child(folder: Path, module: str = "gist") -> str:
    (folder / "mine.py").write_text(CHILD.format(module=module))
    return f"{folder}/mine.py:Mine"


@pytest.mark.parametrize("module", ["gist", "policies"])
def test_a_subclass_keeps_its_memory(module: str, tmp_path: Path) -> None:
    source = child(tmp_path, module)
    assert memory_of(source) == MEMORY and load(source, run=False).hash == load(source).hash


@pytest.mark.parametrize("run", [True, False])
@pytest.mark.parametrize(
    ("head", "parent", "body", "is_former"),
    [
        ("from gossamer.rules.gist import Gist", "Gist", "pass", False),
        ("from gossamer.rules.gist import GistRules", "GistRules", "pass", False),
        ("from gossamer.rules.gist import Gist, NOT_PACKED", "Gist", "pass", True),
        ("from gossamer.rules import policies", "policies.Gist", "pass", True),
        ("import gossamer.rules.gist", "gossamer.rules.gist.Gist", "def is_drawn(self, k): return k > 0", True),
        ("from gossamer.rules import gist", "gist.Gist", "def field(self): return self.place[0] / 2", True),
        (
            "from gossamer.rules.gist import *",
            "Gist",
            "def field(self): return self.sharpen()\n  def sharpen(self): return 1.0",
            False,
        ),
    ],
)
def test_only_a_file_that_needs_a_lost_name_gets_the_former_class(head, parent, body, is_former, run, tmp_path):
    (tmp_path / "mine.py").write_text(f"{head}\nclass Mine({parent}):\n  {body}\n")
    methods = {method.name for method in load("mine.py:Mine", tmp_path, run=run).read.methods}
    assert ("draw_places" in methods, "draw_recipients" in methods) == (is_former, not is_former)


def test_gist_numbers_its_choices_as_the_image_does() -> None:
    for kind, names in (Score, "WEIGHT UPDATE PENDING"), (Success, "EQUAL VERIFIED"):
        assert [getattr(gist, name) for name in names.split()] == [kind[name] for name in names.split()]
    assert [getattr(gist, spread.name.removeprefix("UNIFORM_")) for spread in Spread] == list(Spread)


@pytest.mark.long
def test_a_subclass_keeps_its_bits(tmp_path: Path) -> None:
    assert crcs_of("mine", child(tmp_path), tmp_path, ("lockstep", "free")) == CRCS


def shared(cls: type, state: Round) -> list[Any]:
    """Return the segments and the messages of the nodes that have peers."""
    nodes, segments = Nodes(cls, state), []
    for number in np.flatnonzero(state.sending).tolist():
        part, memory = nodes.cut(number, state.settings.segments)
        nodes.share(number, memory)
        segments.append(part.tolist())
    return [segments, nodes.sent]


@pytest.mark.parametrize("spread", Spread)
def test_arrays_send_what_loops_send_also_of_a_diverged_model(spread: Spread) -> None:
    """The largest base overflows the softmax, and the largest `head` leaves nothing to draw."""
    for unit, head, base in product((Unit.PARAMETER, Unit.KERNEL, Unit.LAYER), (0.0, 0.3, 0.999), (1.0, 3e38)):
        chosen = settings(policy=PolicyKind.GIST, spread=spread, unit=unit, head=head, base=base, segments=4)
        found = []
        for cls in former_parents.Gist, gist.Gist:
            state = state_of(chosen)
            w = state.w.copy()
            w[3, 0], w[7, 1], w[:, 2], w[20, 3] = np.nan, np.inf, state.start[:, 2], 1e9
            with np.errstate(all="ignore"):
                found.append(shared(cls, replace(state, w=w)))
        assert found[0] == found[1] and found[0][1], (unit, head, base)
