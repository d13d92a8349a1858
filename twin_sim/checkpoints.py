"""Turn the checkpoints of the native engine's nodes into the arrays of a state file, and back.

Most of a checkpoint is the FIFO's empty places. So each is padded to whole blocks, and blocks of zeros are left out:

checkpoint_lengths   [N], in bytes
is_kept_K            [nodes, blocks] for the K-th group of nodes: which blocks are stored
blocks_K             [stored blocks, words]
image_crc            [4] bytes that replace the image CRC in each checkpoint, if the run has taken more rounds
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.twin_sim.native_nodes import NativeNodes

_BLOCK_WORDS: Final = 32  # of 8 bytes
_IMAGE_CRC_AT: Final = 12  # This is the offset in a checkpoint's head, which its own CRC does not cover.
_GROUP_BYTES: Final = 1 << 22  # of the checkpoints that are in memory at a time, or one if it is larger


def packed_checkpoints(nodes: NativeNodes) -> Iterator[tuple[str, NDArray[Any]]]:
    """Yield the arrays with their names, for a few nodes at a time."""
    lengths = nodes.checkpoint_lengths()
    yield "checkpoint_lengths", lengths
    blocks = -(-int(lengths.max()) // (8 * _BLOCK_WORDS))
    together = min(len(lengths), max(1, _GROUP_BYTES // (8 * _BLOCK_WORDS * blocks)))
    room = np.zeros((together, blocks, _BLOCK_WORDS), np.uint64)
    for number, first in enumerate(range(0, len(lengths), together)):
        group = room[: len(lengths) - first]
        for node, out in enumerate(group, first):
            nodes.write_checkpoint(node, out.view(np.uint8))
        is_kept = np.bitwise_or.reduce(group, axis=2) != 0
        yield f"is_kept_{number}", is_kept
        yield f"blocks_{number}", group[is_kept]
        group[is_kept] = 0


def stored_slots(stored: Mapping[str, NDArray[Any]]) -> Iterator[tuple[bytes, bytes]]:
    """Return what each node's two checkpoint slots hold."""
    if "image_crc" not in stored:
        return _slots(stored)
    crc = stored["image_crc"].tobytes()
    return ((_with_image_crc(first, crc), _with_image_crc(second, crc)) for first, second in _slots(stored))


def _with_image_crc(checkpoint: bytes, crc: bytes) -> bytes:
    return checkpoint and checkpoint[:_IMAGE_CRC_AT] + crc + checkpoint[_IMAGE_CRC_AT + len(crc) :]


def _slots(stored: Mapping[str, NDArray[Any]]) -> Iterator[tuple[bytes, bytes]]:
    if "slots" in stored:  # format 1
        pieces = np.split(stored["slots"], np.cumsum(stored["slot_lengths"])[:-1])
        yield from ((a.tobytes(), b.tobytes()) for a, b in zip(pieces[::2], pieces[1::2], strict=True))
        return
    lengths = iter(stored["checkpoint_lengths"].tolist())
    for number in range(sum(name.startswith("blocks_") for name in stored)):
        is_kept, blocks = stored[f"is_kept_{number}"], stored[f"blocks_{number}"]
        group = np.zeros((*is_kept.shape, blocks.shape[1]), blocks.dtype)
        group[is_kept] = blocks
        yield from ((checkpoint.tobytes()[: next(lengths)], b"") for checkpoint in group)
