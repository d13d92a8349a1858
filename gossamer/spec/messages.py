"""Lay out the payloads of messages (SPEC.md 10). Every `parse` raises MalformedError for what `pack` never writes."""

from __future__ import annotations

import struct
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import cache
from itertools import pairwise
from typing import Any, ClassVar, Self

from gossamer.spec.constants import METRIC_WORDS, NONCE_BYTES, PHASES, SEGMENT_HEADER_BYTES
from gossamer.spec.errors import MalformedError


class _Fixed:
    """Pack a dataclass of numbers and nonces as one struct."""

    LAYOUT: ClassVar[struct.Struct]

    def pack(self) -> bytes:
        """Return the payload."""
        return self.LAYOUT.pack(*vars(self).values())

    @classmethod
    def parse(cls, payload: bytes) -> Self:
        """Read a payload."""
        return cls(*_unpack(cls.LAYOUT, payload, cls.__name__))


def _unpack(layout: struct.Struct, payload: bytes, name: str) -> tuple[Any, ...]:
    if len(payload) != layout.size:
        raise MalformedError(f"{name}: {len(payload)} bytes instead of {layout.size}")
    return layout.unpack(payload)


@dataclass(frozen=True)
class Hello(_Fixed):
    """Announce a node that started."""

    LAYOUT = struct.Struct(f"<HHIIII{NONCE_BYTES}s")
    spec_version: int
    wire_version: int
    image_crc: int
    newest_rounds: int
    older_rounds: int
    arena_bytes: int
    nonce: bytes


@dataclass(frozen=True)
class Welcome(_Fixed):
    """Tell a node the rounds to continue from."""

    LAYOUT = struct.Struct(f"<I{NONCE_BYTES}s{NONCE_BYTES}s")
    rounds: int
    node_nonce: bytes
    nonce: bytes


@dataclass(frozen=True)
class Ack(_Fixed):
    """Say how much of the shard is held."""

    LAYOUT = struct.Struct("<I")
    held_bytes: int


@dataclass(frozen=True)
class Done(_Fixed):
    """End a phase of a round. The data frames since the last METRICS tell what a line lost."""

    LAYOUT = struct.Struct("<III")
    phase: int
    frames_sent: int
    frames_received: int


@dataclass(frozen=True)
class Work(_Fixed):
    """Tell a virtual clock how many instructions the present work has taken so far (SPEC.md 10.7)."""

    LAYOUT = struct.Struct("<QII")
    instructions: int
    local_steps: int
    is_finished: int


@dataclass(frozen=True)
class Provision:
    """Carry a piece of the shard."""

    total_bytes: int
    offset: int
    piece: bytes

    _LAYOUT: ClassVar[struct.Struct] = struct.Struct("<II")

    def pack(self) -> bytes:
        """Return the payload."""
        return self._LAYOUT.pack(self.total_bytes, self.offset) + self.piece

    @classmethod
    def parse(cls, payload: bytes) -> Self:
        """Read a payload."""
        piece = payload[cls._LAYOUT.size :]
        total_bytes, offset = _unpack(cls._LAYOUT, payload[: cls._LAYOUT.size], cls.__name__)
        if offset + len(piece) > total_bytes:
            raise MalformedError(f"Provision: {len(piece)} bytes at {offset} of {total_bytes}")
        return cls(total_bytes, offset, piece)


@dataclass(frozen=True)
class _Ascending:
    """Pack a list of ascending 16-bit numbers."""

    numbers: tuple[int, ...]

    def pack(self) -> bytes:
        """Return the payload."""
        return struct.pack(f"<H{len(self.numbers)}H", len(self.numbers), *self.numbers)

    @classmethod
    def parse(cls, payload: bytes) -> Self:
        """Read a payload."""
        count = int.from_bytes(payload[:2], "little")
        count, *numbers = _unpack(struct.Struct(f"<H{count}H"), payload, cls.__name__)
        if any(a >= b for a, b in pairwise(numbers)):
            raise MalformedError(f"{cls.__name__}: {numbers} are not ascending")
        return cls(tuple(numbers))


@dataclass(frozen=True)
class Peers(_Ascending):
    """List the ids of a node's neighbours; on a directed graph, its own id and its sources may follow (SPEC.md 7.2).

    `parse` reads a list without sources only.
    """


@dataclass(frozen=True)
class Pull(_Ascending):
    """Ask a peer for segments, one at least."""

    @classmethod
    def parse(cls, payload: bytes) -> Self:
        """Read a payload."""
        pull = super().parse(payload)
        if not pull.numbers:
            raise MalformedError("Pull: no segment")
        return pull


@dataclass(frozen=True)
class Segment:
    """Carry one part of a model; `index` and `values` are packed."""

    coding: int
    bits: int
    part: int
    weight: float
    scale: float
    index: bytes
    values: bytes

    _LAYOUT: ClassVar[struct.Struct] = struct.Struct("<BBHffI")

    def pack(self) -> bytes:
        """Return the payload."""
        header = self._LAYOUT.pack(self.coding, self.bits, self.part, self.weight, self.scale, len(self.index))
        return header + self.index + self.values

    @classmethod
    def parse(cls, payload: bytes) -> Self:
        """Read a payload."""
        if len(payload) < SEGMENT_HEADER_BYTES:
            raise MalformedError(f"Segment: {len(payload)} bytes; its header has {SEGMENT_HEADER_BYTES}")
        coding, bits, part, weight, scale, index_bytes = cls._LAYOUT.unpack_from(payload)
        values_at = SEGMENT_HEADER_BYTES + index_bytes
        if values_at > len(payload):
            raise MalformedError(f"Segment: an index of {index_bytes} bytes in a message of {len(payload)}")
        return cls(coding, bits, part, weight, scale, payload[SEGMENT_HEADER_BYTES:values_at], payload[values_at:])


_METRICS = tuple(METRIC_WORDS)


@dataclass(frozen=True)
class Metrics:
    """Report a node's round: the words of METRIC_WORDS, the CRC of each tensor, and the ticks of PHASES, in a row."""

    values: tuple[int | float, ...]

    @classmethod
    def of(
        cls, words: Mapping[str, int | float], tensor_crcs: Iterable[int], ticks: Iterable[int] = (0,) * len(PHASES)
    ) -> Self:
        """Put values in their places."""
        return cls((*(words[name] for name in METRIC_WORDS), *tensor_crcs, *ticks))

    @property
    def words(self) -> dict[str, Any]:
        """Return the words by name, whole numbers or floats."""
        return dict(zip(_METRICS, self.values, strict=False))

    @property
    def tensor_crcs(self) -> tuple[int, ...]:
        """Return the CRCs of W and b, layer by layer; then the words that `split` takes off, if there are any."""
        return self.values[len(METRIC_WORDS) : -len(PHASES)]  # type: ignore[return-value]

    def split(self, fields: Mapping[str, str]) -> tuple[Metrics, dict[str, float]]:
        """Take off the kept fields that an author's rules report, given in order with their types (SPEC.md 14.4)."""
        end = len(self.values) - len(PHASES)
        first = end - len(fields)
        layout = "".join({"f32": "f", "i32": "i"}.get(kind, "I") for kind in fields.values())
        values = struct.unpack(f"<{layout}", struct.pack(f"<{len(fields)}I", *self.values[first:end]))
        return Metrics(self.values[:first] + self.ticks), dict(zip(fields, map(float, values), strict=True))

    @property
    def ticks(self) -> tuple[int, ...]:
        """Return what the phases took."""
        return self.values[-len(PHASES) :]  # type: ignore[return-value]

    def pack(self) -> bytes:
        """Return the payload."""
        return _metrics_layout(4 * len(self.values)).pack(*self.values)

    @classmethod
    def parse(cls, payload: bytes | memoryview) -> Self:
        """Read a payload."""
        return cls(_metrics_layout(len(payload)).unpack(payload))


@cache
def _metrics_layout(size: int) -> struct.Struct:
    words = "".join({"u": "I", "f": "f"}[kind] for kind in METRIC_WORDS.values())
    least = struct.calcsize(f"<{words}{len(PHASES)}I")
    if size < least or size % 4:
        raise MalformedError(f"Metrics: {size} bytes; expected {least}, plus 8 per layer and 4 per metric of the rules")
    return struct.Struct(f"<{words}{size // 4 - len(METRIC_WORDS)}I")


@dataclass(frozen=True)
class Failure:
    """Carry the error of a node that started with `nonce` (ERROR)."""

    nonce: bytes
    code: int
    text: str

    _LAYOUT: ClassVar[struct.Struct] = struct.Struct(f"<{NONCE_BYTES}si")

    def pack(self) -> bytes:
        """Return the payload."""
        return self._LAYOUT.pack(self.nonce, self.code) + self.text.encode()

    @classmethod
    def parse(cls, payload: bytes) -> Self:
        """Read a payload."""
        fixed = cls._LAYOUT.size
        nonce, code = _unpack(cls._LAYOUT, payload[:fixed], cls.__name__)
        return cls(nonce, code, payload[fixed:].decode("utf-8", "replace"))
