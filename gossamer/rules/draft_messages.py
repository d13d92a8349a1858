"""Write and read the messages of drafts, which arrive with their types and their nesting (SPEC.md 10.8).

A payload is what the sender pays for, and nodes carry it without looking beyond its header. Each value in it is a tag
that stands for its type, followed by its contents. A tag has a meaning only in this process, which no payload leaves.
"""

from __future__ import annotations

import struct
import sys
from collections import Counter, OrderedDict
from collections.abc import Callable, Hashable
from dataclasses import dataclass
from math import prod
from typing import Any, Final, NamedTuple

import numpy as np

from gossamer.errors import GossamerError
from gossamer.rules.errors import NOTHING_TO_FALSIFY, RulesFaultError
from gossamer.rules.nested import as_array, as_tensor, container_type, filled, has_numbers, is_tensor
from gossamer.spec import quant
from gossamer.spec.array_message import (
    BY_GAPS,
    SCALE_BYTES,
    WHOLE_HEADER,
    Array,
    Encoded,
    array_bytes,
    code_whole,
    is_rejected,
)
from gossamer.spec.constants import HEADER_BYTES, SEAL_BYTES, SEGMENT_HEADER_BYTES, TAG_BYTES, Coding
from gossamer.spec.nn import F32
from gossamer.spec.settings import Settings

type Lie = Callable[[F32, int], F32]  # Falsifies floats, given how many others precede them in the message.

_HEADER: Final = struct.Struct("<B??xf")  # The coding, whether receivers accept it, whether it is a model, the field.
_FRAGMENTS_MAX: Final = 65535
_EXACT: Final = 0  # As a form's bits: the values are sent as they lie in memory.
_NOT_NUMBERS: Final = (type(None), str, bytes, bytearray, set, frozenset)


class MessageError(GossamerError):
    """A value cannot be sent."""


class _Form(NamedTuple):
    """The type of an array, a tensor or a single number."""

    holder: str  # "array", "tensor", "scalar" for numpy's, or "number" for Python's
    dtype: Any
    device: Any
    kind: str  # as numpy names it
    shape: tuple[int | None, ...]  # None stands for a length that follows the tag.
    bits: int  # of each float

    def of_numbers(self, numbers: Array, shape: tuple[int, ...]) -> Any:
        """Convert a new vector of whole numbers, or of floats, two of which make a complex number."""
        array = (numbers.view(np.complex64) if self.kind == "c" else numbers).reshape(shape)
        if self.holder == "tensor":
            return as_tensor(array, self.dtype, self.device)
        return array.astype(self.dtype, copy=False)

    def of_bytes(self, data: memoryview, shape: tuple[int, ...]) -> Any:
        """Undo `_bytes_of`."""
        octets = np.frombuffer(data, np.uint8).copy()
        if self.holder == "tensor":
            return as_tensor(octets, None, self.device).view(self.dtype).reshape(shape)
        array = octets.view(self.dtype).reshape(shape)
        return array.item() if self.holder == "number" else array[()] if self.holder == "scalar" else array


# These have the tags of one byte. All other types get one of two bytes when they are first sent.
_PLAIN: Final = (
    *(*_NOT_NUMBERS, int, list, tuple, dict, OrderedDict, Counter),
    *(_Form("number", dtype, None, dtype.kind, (), _EXACT) for dtype in map(np.dtype, (bool, float, complex))),
)
_TAGS: Final[dict[Hashable, int]] = {one: tag for tag, one in enumerate(_PLAIN)}
_TYPES: Final[dict[int, Any]] = dict(enumerate(_PLAIN))


def _tag(type_: Any) -> bytes:
    # Each run defines a draft's named tuples anew, and they take the place of the last run's.
    is_named = isinstance(type_, type) and hasattr(type_, "_fields")
    key = (type_.__module__, type_.__qualname__, type_._fields) if is_named else type_
    tag = _TAGS.setdefault(key, 0x80 + len(_TAGS))
    _TYPES[tag] = type_
    return _varint(tag)


def _varint(number: int) -> bytes:
    """Return a length in LEB128."""
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + _varint(number >> 7)


def _bytes_of(value: Any) -> bytes:
    if is_tensor(value):
        value = value.detach().cpu().resolve_conj().resolve_neg().flatten()
        value = value.new_empty(len(value)).copy_(value).view(sys.modules["torch"].uint8)
    return as_array(value).tobytes()


def _floats_of(array: Array) -> F32:
    return np.ascontiguousarray(array, np.complex64 if array.dtype.kind == "c" else np.float32).ravel().view(np.float32)


@dataclass(frozen=True)
class Encoder:
    """How one node writes messages. `lie` is None for a node whose floats are sent as it packs them."""

    settings: Settings
    lie: Lie | None = None

    def pack(self, field: np.float32, message: Any, is_read_only: Callable[[object], bool]) -> Encoded:
        """Encode a draft's message, and overwrite its numpy arrays of floats with what receivers will read.

        Tensors stay as they are, since those of a `state_dict` are the module's own.
        Raises MessageError or RulesFaultError.
        """
        writer = _Writer(self, message, may_be_model=True)
        if not writer.is_finite:
            raise RulesFaultError("VALUE")
        if self.lie is not None and not writer.has_floats:
            raise MessageError(NOTHING_TO_FALSIFY[0], "faults.lie", NOTHING_TO_FALSIFY[1])
        encoded = writer.encoded(field)
        for original, received in writer.changed:  # Arrays may overlap, so this waits until all are encoded.
            if not is_tensor(original) and original.flags.writeable and not is_read_only(original):
                original[...] = received
        return encoded

    def forge(self, field: np.float32, message: Any, is_model: bool) -> Encoded:
        """Encode an attack's message, whose floats need not be finite. Raises MessageError."""
        return _Writer(self, message, may_be_model=is_model).encoded(field)


class _Writer:
    """The pieces of one message."""

    def __init__(self, encoder: Encoder, message: Any, may_be_model: bool) -> None:
        self._settings, self._lie = encoder.settings, encoder.lie
        self._pieces: list[bytes] = []
        self._floats = 0  # how many have been written
        self._is_acceptable = True
        self._is_model = False
        self._least_bytes = _HEADER.size  # of a translated class's message with the same arrays and numbers
        self.is_finite, self.has_floats = True, False
        self.changed: list[tuple[Any, Any]] = []  # each array that does not arrive exactly, with what arrives
        with np.errstate(all="ignore"):
            self._write(message, may_be_model)
        values = message if isinstance(message, tuple) else [message]
        if any(container_type(one) or isinstance(one, _NOT_NUMBERS) for one in values):
            self._least_bytes = 0

    def encoded(self, field: np.float32) -> Encoded:
        """Return the payload, also as the one array that engines carry. Raises MessageError if it is too long."""
        settings, is_acceptable = self._settings, self._is_acceptable and bool(np.isfinite(field))
        header = _HEADER.pack(Coding.ARRAYS, is_acceptable, self._is_model, field)
        padding = bytes(max(0, self._least_bytes - len(header) - sum(map(len, self._pieces))))
        payload = b"".join([header, *self._pieces, padding])
        most_bytes = _FRAGMENTS_MAX * (settings.mtu - HEADER_BYTES - TAG_BYTES * settings.auth - SEAL_BYTES)
        if len(payload) > most_bytes:
            what = f"the message has {len(payload):,} bytes, but {_FRAGMENTS_MAX:,} frames hold only {most_bytes:,}"
            raise MessageError(what, None, "raise link.mtu_bytes, or send several messages")
        return Encoded(payload, (np.frombuffer(payload, np.uint8),), not is_acceptable)

    def _write(self, value: Any, may_be_model: bool = False) -> None:
        if value is None:
            self._pieces.append(_tag(type(None)))
        elif isinstance(value, int) and not isinstance(value, bool):
            self._write_bytes(int, value.to_bytes(value.bit_length() // 8 + 1, "little", signed=True))
            self._least_bytes += array_bytes(0, WHOLE_HEADER.size)
        elif isinstance(value, str):
            self._write_bytes(str, value.encode("utf-8", "surrogatepass"))
        elif isinstance(value, bytes | bytearray):
            self._write_bytes(bytes if isinstance(value, bytes) else bytearray, bytes(value))
        elif kind := container_type(value) or (type(value) if type(value) in (set, frozenset) else None):
            self._pieces += _tag(kind), _varint(len(value))
            for item in (one for pair in value.items() for one in pair) if issubclass(kind, dict) else value:
                self._write(item)
        else:
            self._write_numbers(value, may_be_model)

    def _write_bytes(self, type_: type, data: bytes) -> None:
        self._pieces += _tag(type_), _varint(len(data)), data

    def _write_numbers(self, value: Any, may_be_model: bool) -> None:
        array = _checked(value)
        value = value if has_numbers(value) else array.copy()  # Such as a range, or an array of another library.
        form = self._form_of(value, array)
        if may_be_model and form.kind == "f" and array.shape == (self._settings.model.parameters,):
            self._is_model, form = True, form._replace(shape=array.shape)
        self._pieces += _tag(form), *(_varint(length) for length in array.shape if not self._is_model)
        if not array.ndim:
            self._pieces.append(_bytes_of(value))
            self._note_finite(array)
            self._floats += form.kind == "f"
            body_bytes = SCALE_BYTES + 4 if form.kind in "fc" else WHOLE_HEADER.size
        else:
            body = self._float_body(value, array, form) if form.kind in "fc" else [_whole_body(array)]
            self._pieces += body
            body_bytes = sum(map(len, body))
        self._least_bytes += array_bytes(array.ndim, body_bytes)
        if self._is_model:
            self._least_bytes = SEGMENT_HEADER_BYTES - SCALE_BYTES + body_bytes

    def _form_of(self, value: Any, array: Array) -> _Form:
        if is_tensor(value):
            holder, dtype, device = "tensor", value.dtype, value.device
        else:
            holder = "array" if isinstance(value, np.ndarray) else "scalar" if hasattr(value, "dtype") else "number"
            dtype, device = array.dtype, None
        kind, bits = array.dtype.kind, self._settings.bits
        own_bits = 8 * dtype.itemsize // (2 if kind == "c" else 1)
        is_exact = not array.ndim or kind not in "fc" or (own_bits <= bits and array.size > 0)
        return _Form(holder, dtype, device, kind, (None,) * array.ndim, _EXACT if is_exact else bits)

    def _note_finite(self, array: Array) -> None:
        if not np.isfinite(array).all():
            self.is_finite = self._is_acceptable = False

    def _float_body(self, value: Any, array: Array, form: _Form) -> list[bytes]:
        floats = _floats_of(array)
        self._note_finite(floats)
        told = floats if self._lie is None else self._lie(floats, self._floats)
        self._floats += len(floats)
        self.has_floats = True
        if form.bits == _EXACT:
            received = value if self._lie is None else form.of_numbers(told, array.shape)
            body = [bytes(SCALE_BYTES), _bytes_of(received)]
        else:
            scale = np.float32(quant.scale_of(told, form.bits))
            fields = quant.quantize(told, scale, form.bits)
            body = [scale.tobytes(), quant.pack(fields, form.bits)]
            received = form.of_numbers(quant.dequantize(fields, scale, form.bits), array.shape)
        if received is not value:
            self.changed.append((value, received))
            floats = _floats_of(as_array(received))
        counted = floats[self._settings.in_norm] if self._is_model and self._settings.statistics_apart else floats
        if is_rejected(np.float32(0), [counted], self._settings.max_norm) or not np.isfinite(floats).all():
            self._is_acceptable = False
        return body


def _checked(value: Any) -> Array:
    """Return the numbers of a value. Raises MessageError."""
    try:
        array = as_array(value)
    except (TypeError, ValueError, RuntimeError) as error:  # Sparse tensors, for example.
        raise MessageError(f"a message cannot hold this {type(value).__name__}: {error}") from None
    if array.dtype.kind not in "biufc":
        what = type(value).__name__ + (f" of {array.dtype}" if isinstance(value, np.ndarray) else "")
        fix = "send numbers, arrays, tensors, str, bytes or None, in dicts, lists, tuples or sets"
        raise MessageError(f"a message cannot hold a value of type {what}", None, fix)
    return array


def _whole_body(array: Array) -> bytes:
    """Code whole numbers in the bits of a translated class, but with the high parts of all gaps last (Elias-Fano)."""
    coding = code_whole(array.astype(np.int64).ravel())
    stream = coding.low_bits().ravel()
    if coding.high is not None:
        ends = np.cumsum(coding.high + 1)
        unary = np.ones(ends[-1], np.uint8)
        unary[ends - 1] = 0
        stream = np.concatenate([stream, unary])
    return coding.header() + np.packbits(stream, bitorder="little").tobytes()


def _of_bits(rows: Array) -> Array:
    """Return the uint64 that have these low bits, [n, bits]."""
    count, bits = rows.shape
    if bits == 1:  # numpy is slow with rows this short.
        return rows[:, 0].astype(np.uint64)
    width = 1 << max(3, (bits - 1).bit_length())
    padded = np.zeros((count, width), np.uint8)
    padded[:, :bits] = rows
    return np.packbits(padded, bitorder="little").view(f"<u{width // 8}").astype(np.uint64)


class Decoded(NamedTuple):
    """What a payload holds."""

    field: float
    message: Any
    is_model: bool  # whether it is one vector of floats of the model's size


def decode(payload: bytes | Array) -> Decoded:
    """Return a new copy of what an `Encoder` of this process has written."""
    reader = _Reader(memoryview(payload))
    _, _, is_model, field = _HEADER.unpack(reader.take(_HEADER.size))
    with np.errstate(all="ignore"):
        return Decoded(field, reader.read(), is_model)


class _Reader:
    def __init__(self, data: memoryview) -> None:
        self._left = data

    def take(self, count: int) -> memoryview:
        taken, self._left = self._left[:count], self._left[count:]
        return taken

    def _varint(self) -> int:
        byte = self.take(1)[0]
        return byte if byte < 0x80 else byte & 0x7F | self._varint() << 7

    def read(self) -> Any:
        type_ = _TYPES[self._varint()]
        if isinstance(type_, _Form):
            return self._read_numbers(type_)
        if type_ is type(None):
            return None
        count = self._varint()
        if type_ is int:
            return int.from_bytes(self.take(count), "little", signed=True)
        if type_ is str:
            return str(self.take(count), "utf-8", "surrogatepass")
        if type_ in (bytes, bytearray):
            return type_(self.take(count))
        has_keys = issubclass(type_, dict)
        return filled(type_, [(self.read(), self.read()) if has_keys else self.read() for _ in range(count)])

    def _read_numbers(self, form: _Form) -> Any:
        shape = tuple(self._varint() if length is None else length for length in form.shape)
        if shape and form.kind not in "fc":
            return form.of_numbers(self._read_whole(prod(shape)), shape)
        scale = np.frombuffer(self.take(SCALE_BYTES if shape else 0), np.float32)
        if form.bits == _EXACT:
            return form.of_bytes(self.take(prod(shape) * form.dtype.itemsize), shape)
        count = prod(shape) * (2 if form.kind == "c" else 1)
        fields = quant.unpack(bytes(self.take(quant.packed_bytes(count, form.bits))), count, form.bits)
        return form.of_numbers(quant.dequantize(fields, scale[0], form.bits), shape)

    def _read_whole(self, count: int) -> Array:
        low, coding = WHOLE_HEADER.unpack(self.take(WHOLE_HEADER.size))
        bits = coding & ~BY_GAPS
        end = count * bits
        # The high parts of the gaps add up to less than twice their number.
        most = quant.packed_bytes(count, bits + (3 if coding & BY_GAPS else 0))
        stream = np.unpackbits(np.frombuffer(self._left[:most], np.uint8), bitorder="little")
        numbers = _of_bits(stream[:end].reshape(count, bits))
        if coding & BY_GAPS:
            stops = np.flatnonzero(stream[end:] == 0)[:count]
            numbers = np.cumsum(numbers) + ((stops - np.arange(count)).astype(np.uint64) << np.uint64(bits))
            end += int(stops[-1]) + 1
        self.take(quant.packed_bytes(end, 1))
        return (numbers + np.uint64(low % 2**64)).view(np.int64)
