"""A board that gets several models from one neighbour between two rounds still takes a mean (SPEC.md 6.9)."""

from __future__ import annotations

import subprocess
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import pytest

from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.protocol.journal import read_journal
from gossamer.fleet.replay.replay import replay
from gossamer.fleet.replay.twin import KEY, Twin
from gossamer.fleet.twin.boards import Air
from gossamer.spec.constants import HEADER_BYTES, SEGMENT_HEADER_BYTES, Note
from gossamer.spec.wire import pack_frame, parse_frame
from tests.fleet.sensors import open_air, write_fleet

pytestmark = pytest.mark.long

SETTINGS = "fleet.round_every_s=1", "policy.bits=32"  # a model fits one frame
QUEUE = 4
SECONDS = 70  # new boards only listen for the first half


def deliver_in_bursts(air: Air) -> None:
    """Let board 1 hear its neighbour only every five seconds."""
    held: list[bytes] = []
    for step in range(1, 4 * SECONDS):
        list(air.run(250 * step))
        held += air.boards[1].coming
        air.boards[1].coming[:], held = (held, []) if step % 20 == 0 else ([], held)


def distances_from_the_mean(run: Path) -> Iterator[float]:
    """For each merge of a full queue, yield how far board 1 ends from the mean of those models.

    Each has the weight 1/2, which leaves none for the board's own.
    """
    folder = FleetFolder.read(run)
    assert all(board.difference is None and board.rounds > 30 for board in replay(folder))
    model, heard = folder.fleet.rules.network, []
    twin = Twin(folder.image, model, [])
    for _, kind, data in read_journal(folder.journal(1)).entries:
        assert twin.follow(kind, pack_frame(parse_frame(data, None), KEY) if kind is Note.FRAME else data)
        if kind is Note.FRAME:
            heard.append(np.frombuffer(data, "<f4", model.parameters, HEADER_BYTES + SEGMENT_HEADER_BYTES))
        elif kind is Note.MERGE:
            if len(heard) >= QUEUE:
                yield float(np.abs(twin.weights() - np.mean(heard[-QUEUE:], axis=0)).max())
            heard = []


def test_a_burst_of_models_gives_their_mean(tmp_path: Path) -> None:
    with open_air(write_fleet(tmp_path / "fleet", SECONDS, labelled=(0, 1)), tmp_path / "run", *SETTINGS) as air:
        deliver_in_bursts(air)
    distances = list(distances_from_the_mean(tmp_path / "run"))
    assert len(distances) > 3 and max(distances) < 1e-6


def test_journals_of_firmware_that_overshot_replay_with_their_own_bits(tmp_path: Path) -> None:
    stored = Path(__file__).parents[2] / "stored/fleet-bursts.tar.gz"
    subprocess.run(["tar", "--no-same-owner", "-xf", stored, "-C", tmp_path], check=True)
    assert max(distances_from_the_mean(tmp_path / "fleet-bursts")) > 0.01
