"""Compute what boards have learned from their journals, where there is no board to ask."""

from __future__ import annotations

from collections.abc import Callable, Collection

import numpy as np

from gossamer.errors import RunError
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import FEATURE_OFFSET, FEATURE_SCALE
from gossamer.fleet.protocol.journal import SAMPLE
from gossamer.fleet.replay.fetch import Learned
from gossamer.fleet.replay.replay import Replayed, replay
from gossamer.spec.nn import Network, activations
from gossamer.util.text import counted


def recall(
    folder: FleetFolder, boards: Collection[int] = (), note: Callable[[str], object] = lambda text: None
) -> dict[int, Learned]:
    """Return what boards would have answered after the last round that can be computed; if none is named, all that can.

    Raises RunError: a bit differs, or a board that is named has no such round.
    """
    found = [board for board in replay(folder) if not boards or board.node in boards]
    if differences := [board.difference for board in found if board.difference]:
        what = f"replaying a journal gives different weights from those that its board had: {min(differences)}"
        raise RunError(what, str(folder.path), "ask the board with `gossamer fleet fetch --broker`")
    network = folder.network
    learned = {board.node: _learned(network, board) for board in found if board.weights is not None}
    if not learned and not boards:
        what = "its journals have no complete round with its newest image"
        raise RunError(what, str(folder.path), "record for longer, or name the folder of the earlier image")
    if missing := set(boards) - learned.keys():
        what = f"no journal has a complete round of board {min(missing)}"
        raise RunError(what, str(folder.path), "choose another --node; `gossamer fleet replay` lists them")
    for board in found:
        if board.unreadable:
            note(str(board.unreadable))
        if board.rounds and board.skipped:
            note(f"board {board.node} has {counted(board.skipped, 'round')} after a gap, which cannot be computed")
    return learned


def _learned(network: Network, board: Replayed) -> Learned:
    assert board.weights is not None and board.report is not None
    ranges = np.zeros((len(network.model.layers), 2), np.float32)
    if board.samples:
        inputs = slice(SAMPLE.size, SAMPLE.size + network.model.input.numbers)  # Second bytes may follow.
        features = np.array([list(data[inputs]) for data in board.samples]) * FEATURE_SCALE + FEATURE_OFFSET
        _, *outputs = activations(network, board.weights[:, None], features.astype(np.float32).T[:, :, None])
        ranges[:] = [(values.min(initial=0), values.max(initial=0)) for values in outputs]
    words, labels = board.report.words, bytes(SAMPLE.unpack_from(data)[1] for data in board.samples)
    stored = b"".join(data[SAMPLE.size :] for data in board.samples)
    rounds = words["round"] + 1
    return Learned(rounds, words["test_correct"], words["test_count"], ranges, labels, board.weights, stored)
