"""Put the frames of many nodes into one MQTT message, since a message costs much more than its bytes."""

from __future__ import annotations

import struct
from collections.abc import Iterable, Iterator
from typing import Final

from gossamer.spec.constants import MTU_MAX

_HEAD: Final = struct.Struct("<HI")  # The node, and the length of its frame.
BATCH_BYTES_MAX: Final = _HEAD.size + MTU_MAX


def pack_batches(frames: Iterable[tuple[int, bytes]]) -> Iterator[bytes]:
    """Yield the fewest batches that hold some frames in order, each given with its node."""
    batch = bytearray()
    for node, frame in frames:
        if len(batch) + _HEAD.size + len(frame) > BATCH_BYTES_MAX:
            yield bytes(batch)
            batch.clear()
        batch += _HEAD.pack(node, len(frame))
        batch += frame
    if batch:
        yield bytes(batch)


def parse_batch(batch: bytes, nodes: int) -> list[tuple[int, bytes]]:
    """Return the frames of a batch with their nodes, or nothing if it is malformed."""
    frames = []
    end = 0
    while end + _HEAD.size <= len(batch):
        node, length = _HEAD.unpack_from(batch, end)
        if node >= nodes:
            return []
        end += _HEAD.size + length
        frames.append((node, batch[end - length : end]))
    return frames if end == len(batch) else []
