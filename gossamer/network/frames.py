"""Name data frames by integers, so that thousands of them can be carried as one array.

A *handle* is an int64. From its lowest bit on, it has the frame's index in its message (16 bits), four flags, the slot
of the message in a `FrameTable` (27 bits), and the receiver (16 bits). The native port reads handles too.
"""

from __future__ import annotations

import struct
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from typing import Any, Final, NamedTuple, Self

import numpy as np
from numpy.typing import NDArray

from gossamer.spec.wire import Header

type Frames = NDArray[np.int64]  # Handles.

URGENT: Final = 1 << 16  # The frame's arrival can have an effect at once.
LOST: Final = 1 << 17
CORRUPTED: Final = 1 << 18
DUPLICATED: Final = 1 << 19
NO_FRAMES: Final[Frames] = np.zeros(0, np.int64)

_INDEX_MASK: Final = 0xFFFF
_SLOT_SHIFT: Final = 20
_SLOT_MASK: Final = (1 << 27) - 1
_RECEIVER_SHIFT: Final = 47
_HEAD_BYTES: Final = 40
_SOURCE_WORD: Final = 2  # Among the 16-bit words of a header.
_RECORD: Final = struct.Struct("<4xHHII2xHHH")  # The fields of a `Train`.
_FIRST_SLOTS: Final = 16


class Train(NamedTuple):
    """Consecutive frames of one message."""

    src: int
    dst: int
    round: int
    seq: int  # That of the first frame.
    frames: int
    frame_bytes: int  # The length of all frames but the last.
    last_bytes: int


class WholeMessage(bytes):
    """The record by which a node in this process describes all frames of a message. It begins like their header."""

    train: Train
    payload: object  # This keeps the memory allocated that the record points to.

    @classmethod
    def of(cls, record: bytes, payload: object) -> Self:
        """Read a record of the native port."""
        message = cls(record)
        message.train = tuple.__new__(Train, _RECORD.unpack_from(record))  # This takes half the time of `_make`.
        message.payload = payload
        return message


def train_of(data: bytes) -> Train:
    """Describe a single frame, or all frames of a `WholeMessage`."""
    if isinstance(data, WholeMessage):
        return data.train
    head = Header.of(data)
    return Train(head.src, head.dst, head.round, head.seq, 1, len(data), len(data))


def wire_bytes(data: bytes) -> int:
    """Return the length of a single frame, or of all frames of a `WholeMessage`."""
    if not isinstance(data, WholeMessage):
        return len(data)
    train = data.train
    return (train.frames - 1) * train.frame_bytes + train.last_bytes


def receivers_of(frames: Any) -> Any:
    """Return the receiver of a handle, or of each of an array."""
    return frames >> _RECEIVER_SHIFT


def with_duplicates(frames: Frames) -> Frames:
    """Put a second copy behind each duplicated frame."""
    return frames.repeat(1 + (frames & DUPLICATED != 0))


def joined(pieces: Sequence[Frames]) -> Frames:
    """Concatenate any number of arrays of handles."""
    return pieces[0] if len(pieces) == 1 else np.concatenate(pieces) if pieces else NO_FRAMES


class Batch(NamedTuple):
    """Trains that are sent at the same time, and the handles of all their frames."""

    trains: list[Train]
    frames: Frames
    counts: list[int]  # The frames of each train.
    lasts: list[int]  # The place of each train's last frame in `frames`.

    def routes(self) -> NDArray[np.int64]:
        """Return the source, destination, round and sequence number of each frame, [4, frames]."""
        routes = np.array([train[:4] for train in self.trains], np.int64).T.repeat(self.counts, axis=1)
        routes[3] += self.frames & _INDEX_MASK
        return routes

    def by_length(self, values_of: Callable[[int], Sequence[int]]) -> NDArray[np.int64]:
        """Return some values that depend on a frame's length in bytes, [values, frames]."""
        values = np.array([values_of(train.frame_bytes) for train in self.trains], np.int64).T
        if len(self.frames) > len(self.trains):
            values = values.repeat(self.counts, axis=1)
            values.T[self.lasts] = [values_of(train.last_bytes) for train in self.trains]
        return values


class FrameTable:
    """The single frames and whole messages that handles refer to. `marks_ends` makes the last frame of each URGENT."""

    def __init__(self, *, marks_ends: bool = False) -> None:
        self.heads = bytearray()  # The first 40 bytes in each slot, for numpy and C.
        self._marks_ends = marks_ends
        self._data: dict[int, bytes] = {}  # By slot.
        self._unused: list[int] = []
        self._crowded_from = _FIRST_SLOTS

    @property
    def is_crowded(self) -> bool:
        """Whether so much was added since the last `sweep` that another one is worth its time."""
        return len(self._data) >= self._crowded_from

    def add(self, sent: Iterable[bytes]) -> Batch:
        """Keep some frames or whole messages, of which there is at least one, and return their handles."""
        trains, offsets, counts, lasts, total = [], [], [], [], 0
        for data in sent:
            train = train_of(data)
            trains.append(train)
            offsets.append((train.dst << _RECEIVER_SHIFT | self._keep(data) << _SLOT_SHIFT) - total)
            counts.append(train.frames)
            total += train.frames
            lasts.append(total - 1)
        frames = np.arange(total) + (np.array(offsets).repeat(counts) if total > len(trains) else offsets)
        if self._marks_ends:
            frames[lasts] |= URGENT
        return Batch(trains, frames, counts, lasts)

    def data_of(self, frame: int) -> bytes:
        """Return a frame as it was sent, or the whole message that it is part of."""
        return self._data[frame >> _SLOT_SHIFT & _SLOT_MASK]

    def header_of(self, frame: int) -> Header:
        """Return a frame's header, without the true `flags` and `payload_bytes` if it is part of a whole message."""
        head, index = Header.of(self.data_of(frame)), frame & _INDEX_MASK
        return Header(*head[:7], head.seq + index, head.fragment + index, *head[9:]) if index else head

    def count_by_message(self, frames: Frames) -> Iterable[tuple[Header, int]]:
        """Return the first header in each slot that frames belong to, and how many of them do."""
        counts = Counter((frames >> _SLOT_SHIFT & _SLOT_MASK).tolist())
        return [(Header.of(self._data[slot]), count) for slot, count in counts.items()]

    def links_of(self, frames: Frames) -> NDArray[np.int64]:
        """Return for each frame a number that identifies its source and its receiver."""
        sources = np.frombuffer(self.heads, "<u2")[_SOURCE_WORD :: _HEAD_BYTES // 2]
        return np.asarray(receivers_of(frames) << 16 | sources[frames >> _SLOT_SHIFT & _SLOT_MASK])

    def sweep(self, under_way: Frames, is_needed: Callable[[bytes], bool]) -> None:
        """Forget everything that neither has a frame under way nor is needed for another reason."""
        is_under_way = np.zeros(len(self.heads) // _HEAD_BYTES, np.bool_)
        is_under_way[under_way >> _SLOT_SHIFT & _SLOT_MASK] = True
        marks = is_under_way.tolist()
        for slot in [slot for slot, data in self._data.items() if not (marks[slot] or is_needed(data))]:
            del self._data[slot]
            self._unused.append(slot)
        self._crowded_from = _FIRST_SLOTS + len(self._data) * 3 // 2

    def _keep(self, data: bytes) -> int:
        slot = self._unused.pop() if self._unused else len(self._data)
        self._data[slot] = data
        self.heads[slot * _HEAD_BYTES : (slot + 1) * _HEAD_BYTES] = data[:_HEAD_BYTES].ljust(_HEAD_BYTES)
        return slot
