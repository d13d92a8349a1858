"""Emulated and virtual boards that lose power between checkpoints end with the simulation's records."""

from __future__ import annotations

import os
import random
import signal
from collections.abc import Callable
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from gossamer.hil import HilPlace
from gossamer.link.line_place import LinePlace
from gossamer.place import Row
from gossamer.twin_emu.machines.virtual import VirtualBench
from gossamer.twin_emu.place import EmuPlace
from tests.link.test_checkpoints import assert_resumes, job_of

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("chain")]

KILLS = 5
STOP_AFTER = 18


def run_with_kills(place: LinePlace, kill: Callable[[int], None], seed: int) -> list[list[Row]]:
    """Kill a random node in each of some random rounds, as soon as the round's first frames have arrived."""
    draws = random.Random(seed)
    victims = {number: draws.randrange(4) for number in draws.sample(range(STOP_AFTER), KILLS)}
    rows: list[list[Row]] = []
    with place:
        place.start(0)
        receive = place._carrier.receive

        def receive_and_kill(timeout_s: float) -> Any:
            received = receive(timeout_s)
            if received and len(rows) in victims:
                kill(victims.pop(len(rows)))
            return received

        with patch.object(place._carrier, "receive", receive_and_kill):
            while len(rows) < STOP_AFTER:
                rows.append(place.round(len(rows)))
    return rows


@pytest.mark.slow(after=1)
@pytest.mark.parametrize("seed", range(4))
def test_emulators_that_are_killed_at_random(tmp_path: Path, seed: int) -> None:
    job = job_of(tmp_path, 5, 21, policy={"name": "gist"}, emu={"on_loss": "revive"})
    told: list[str] = []
    place = EmuPlace(job, tmp_path, tell=lambda kind, **details: told.append(kind))
    rows = run_with_kills(place, lambda node: os.kill(place.lines[node].body.pid, signal.SIGKILL), seed)
    assert told.count("back") == KILLS
    assert_resumes(EmuPlace(job, tmp_path), job, tmp_path, rows, STOP_AFTER)


@pytest.mark.realtime
@pytest.mark.slow(after=2)
@pytest.mark.parametrize("crashes", [False, True])
@pytest.mark.parametrize("seed", [4, 5])
def test_virtual_boards_that_are_unplugged_at_random(tmp_path: Path, seed: int, crashes: bool) -> None:
    pytest.importorskip("serial")
    job = job_of(tmp_path, 5, 21, policy={"name": "gist"})
    bench = VirtualBench(4, tmp_path / "boards")
    lost: list[int] = []

    def unplug(node: int) -> None:
        if crashes:  # The bench cannot read the flash of an emulator that has ended.
            line = bench._boards[node].line
            assert line is not None
            os.kill(line.body.pid, signal.SIGKILL)
        bench.unplug(node)

    def plug_in_when_lost(kind: str, **details: Any) -> None:
        if kind == "lost":
            lost.extend(details["nodes"])
            bench.plug(*details["nodes"])

    rows = run_with_kills(HilPlace(job, tmp_path, bench, tell=plug_in_when_lost), unplug, seed)
    assert len(lost) == KILLS
    assert_resumes(HilPlace(job, tmp_path, VirtualBench(4, tmp_path / "boards")), job, tmp_path, rows, STOP_AFTER)
