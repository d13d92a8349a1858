"""Read the weights of an interrupted run from its saved state, without computing anything."""

from __future__ import annotations

import zlib
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

import numpy as np

from gossamer.spec.nn import F32
from gossamer.twin_sim.checkpoints import stored_slots
from gossamer.twin_sim.state import StateFile

# In a checkpoint, the weights follow a header whose length depends on the port and on the rules.
_HEADER_BYTES_MOST: Final = 1024


def saved_weights(state: Path, crcs: Sequence[int], parameters: int) -> F32 | None:
    """Return the weights [P, N] that have these CRCs, if a run's folder `state` has all of them. Raises RunError."""
    found: dict[int, bytes] = {}
    wanted, length = set(crcs), 4 * parameters
    for content in _checkpoints(state):
        checkpoint = memoryview(content)
        for start in range(0, min(_HEADER_BYTES_MOST, len(checkpoint) - length) + 1, 4):
            if (crc := zlib.crc32(weights := checkpoint[start : start + length])) in wanted:
                found[crc] = bytes(weights)
                break
        if len(found) == len(wanted):
            return np.stack([np.frombuffer(found[crc], "<f4") for crc in crcs], axis=1)
    return None


def _checkpoints(state: Path) -> Iterator[bytes]:
    """Yield what the engines of the simulator saved for each node, and the two slots of nodes in other places."""
    if stored := StateFile(state / "numpy.npz").load():
        yield from (column.astype("<f4").tobytes() for column in stored["w"].T)
    if stored := StateFile(state / "native.npz").load():
        yield from (slot for slots in stored_slots(stored) for slot in slots)
    yield from (path.read_bytes() for path in sorted(state.rglob("*.[01]")))
