"""Rules can print, and can see what share of a message arrived."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer.rules import RulesError, c_source, load

TABLES: dict[str, Any] = {
    "experiment": {"nodes": 2, "rounds": 2},
    "data": {"set": "breast_cancer"},
    "model": [30, 8, 2],
    "train": {"batch": 8, "local_steps": 1, "lr": 0.1},
    "topology": {"kind": "full"},
}
PRINTING = """from gossamer.rules import Rules
LAST = 1
class Mine(Rules):
    def share(self):
        self.pack(1.0)
        for place in range(self.peers):
            {}
            self.send(place)
"""
# `read` leaves an element that did not arrive at 1e9, or at the node's weight, which is that too.
COUNTING = """from gossamer.rules import Rules, f32, kept, scratch
class Mine(Rules):
    parts = 2
    told = kept(f32, 0.0, metric=True)
    counted = kept(f32, 0.0, metric=True)
    theirs = scratch(f32, "parameters")
    own = scratch(f32, "parameters")
    def largest_part(self):
        return 133
    def share(self):
        {pack}
        self.send(0)
    def merge(self):
        self.told = 0.0
        self.counted = 0.0
        for m in range(self.messages):
            for i in range(self.parameters):
                self.own[i] = self.w[i]
                self.w[i] = 1e9
                self.theirs[i] = 1e9
            self.read(m, self.theirs)
            for i in range(self.parameters):
                self.w[i] = self.own[i]
                if self.theirs[i] != 1e9:
                    self.counted += 1.0
            self.told = self.arrived(m)
"""
PACKS = {133: "self.pack_part(1, 1.0)", 266: "self.rank()\n        self.pack_units(0, 0, 133, 1.0)"}


@pytest.fixture(autouse=True)
def in_a_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def printing(statement: str) -> str:
    Path("mine.py").write_text(PRINTING.format(statement))
    return "mine.py:Mine"


def test_print_runs_once_per_call_on_the_numpy_engine(capsys: pytest.CaptureFixture[str]) -> None:
    name = printing('print(f"{self.node}>{self.peer(place):02d}", self.round == LAST, self.w[:0], sep="|")')
    gs.run(TABLES | {"policy": {"name": name}}, engine="numpy", show=False)
    assert capsys.readouterr().out.split() == ["0>01|False|[]", "1>00|False|[]", "0>01|True|[]", "1>00|True|[]"]


def test_print_changes_neither_the_hash_nor_the_c() -> None:
    silent, loud = (load(printing(statement)) for statement in ("pass", "print(self.w, place + 1, 2)"))
    assert silent.hash == loud.hash and "print" not in c_source(loud, None)


def test_print_cannot_draw_a_number_that_c_would_not() -> None:
    with pytest.raises(RulesError, match="only by the numpy engine"):
        load(printing('print(f"{self.next()}")'))


@pytest.mark.long(after=2)
@pytest.mark.parametrize("whole", PACKS)
@pytest.mark.parametrize("engine", ["numpy", "native"])
def test_arrived_is_the_share_of_the_values_that_can_be_read(engine: Any, whole: int) -> None:
    Path("mine.py").write_text(COUNTING.format(pack=PACKS[whole]))
    lossy = {"policy": {"name": "mine.py:Mine", "frames": "independent"}, "link": {"loss": 0.3, "mtu_bytes": 120}}
    run = gs.run(TABLES | lossy, engine=engine, show=False)
    counted = run.extra["counted"].astype(np.float32)
    assert run.extra["told"].astype(np.float32).tolist() == (counted / np.float32(whole)).tolist()
    assert ((counted > 0) & (counted < 133)).any()
