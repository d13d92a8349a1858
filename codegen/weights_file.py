"""Keep a model's constants in a binary file instead of its C, and write the function that loads that file.

The file holds every table and every number of the kernels' parameters, so retraining and new scales change only the
file. What remains in the C is the order of the calls, the memory plan and any assembly. Its hash is the file's
fingerprint: a file is accepted exactly if the export that wrote it also wrote the code that is loading it.
firmware/port/model/gs_weights.h describes the layout.

The fingerprint of portable int8 code changes if a scale decides which kernel runs or how a state is reset. With
`--camera`, it also depends on the scales of inputs and outputs. Loading takes about 100 bytes of static RAM per layer.
"""

from __future__ import annotations

import struct
import zlib
from collections.abc import Iterable, Iterator, Mapping
from typing import Final, SupportsIndex

from gossamer.codegen.esp32s3.placement import Key, key_of
from gossamer.codegen.esp32s3.text import pasted
from gossamer.codegen.linking import hash_of_code
from gossamer.codegen.lower.calls import Field, Table
from gossamer.codegen.output import WEIGHTS_MAGIC, WEIGHTS_SUFFIX

_HEAD_BYTES: Final = 32
_ALIGN: Final = 16
_READ_PAST_BYTES: Final = 64  # vector loops load ahead of what they use
_PART_VALUES: Final = 64  # an optimizer takes minutes for one function with thousands of assignments
# The members of gs_q8_channels_t. Which of them a layer uses depends on its weights, so the loader assigns them all.
_CHANNELS: Final[dict[str, Field]] = {
    **dict.fromkeys(("bias", "multipliers", "shifts", "factors", "offsets", "below")),
    **dict.fromkeys(("all_right", "zero_point", "least", "greatest", "middle", "left", "right"), 0),
}


def file_name(name: str) -> str:
    """Return the name of a model's weights file."""
    return name + WEIGHTS_SUFFIX


def fingerprint_of(content: bytes) -> bytes:
    """Return what a weights file has in common with all others that the same code accepts."""
    return content[16:_HEAD_BYTES]


def declarations(name: str) -> Iterator[str]:
    """Yield what the model's header says about loading."""
    yield f"/* Use the bytes of {file_name(name)}, which are not copied: they must stay in place, aligned to 16."
    yield "   `len` may exceed the file's length. Call this before the other functions, and never while one runs."
    yield "   Returns 0; -1 if `file` is NULL or not aligned; -2 if it is no weights file; -3 if it is truncated or"
    yield "   damaged; -4 if it was exported with other code. Until it has returned 0, and after it has failed, the"
    yield "   model does not run and returns -2. */"
    yield f"int {name}_load(const void *file, size_t len);"


class WeightsFile:
    """Collect the values that the loader assigns, by the C objects that receive them."""

    def __init__(self, name: str) -> None:
        self.name = name
        self._values: list[tuple[str, Table | int | float | None]] = []

    def take(self, place: str, fields: Mapping[str, Field]) -> dict[str, Field]:
        """Take the tables and numbers of the struct `place`; return the members that stay in the C."""
        left: dict[str, Field] = {}
        for member, value in _completed(fields).items():
            if isinstance(value, tuple) and all(map(_fits, value)):
                self._values += [(f"{place}.{member}[{index}]", item) for index, item in enumerate(value)]
            elif isinstance(value, Table | float) or (value is None and member.rpartition(".")[2] in _CHANNELS):
                self.put(f"{place}.{member}", value)
            elif isinstance(value, SupportsIndex) and _fits(int(value)):
                self.put(f"{place}.{member}", int(value))
            else:
                left[member] = value
        return left

    def put(self, place: str, value: Table | int | float | None) -> None:
        """Have the loader assign a value to a C object."""
        self._values.append((place, value))

    def finish(self, lines: Iterable[str]) -> tuple[list[str], bytes]:
        """Return the lines of the loader and the file, given all the other code of the model."""
        fingerprint = hash_of_code([*lines, *self._loader(b"")])[:16]
        return list(self._loader(fingerprint)), self._content(fingerprint)

    def _loader(self, fingerprint: bytes) -> Iterator[str]:
        yield from pasted("gs_weights.h")
        yield ""
        yield "/* Some members are narrower than a word; their values fit. */"
        yield "#ifdef __GNUC__"
        yield from (f'#pragma GCC diagnostic ignored "-W{warning}"' for warning in ("conversion", "sign-conversion"))
        yield "#endif"
        starts = range(0, len(self._values), _PART_VALUES)
        for start in starts:
            yield from self._part(start)
        yield ""
        yield f"int {self.name}_load(const void *file, size_t len)"
        yield "{"
        yield f"    static const uint8_t fingerprint[16] = {{{','.join(map(str, fingerprint))}}};"
        yield "    const int status = gs_weights_check(file, len, fingerprint);"
        yield "    is_loaded = status == 0;"
        yield "    if (!is_loaded) {"
        yield "        return status;"
        yield "    }"
        yield from (f"    assign_from{start}(file);" for start in starts)
        yield "    return 0;"
        yield "}"

    def _part(self, start: int) -> Iterator[str]:
        """Yield the function that assigns the values from number `start` on."""
        yield ""
        yield f"GS_WEIGHTS_APART static void assign_from{start}(const uint8_t *file)"
        yield "{"
        for number, (place, value) in enumerate(self._values[start : start + _PART_VALUES], start):
            kind = "real" if isinstance(value, float) else "table" if isinstance(value, Table | None) else "integer"
            yield f"    {place} = gs_weights_{kind}(file, {_HEAD_BYTES + 4 * number});"
        yield "}"

    def _content(self, fingerprint: bytes) -> bytes:
        data = bytearray(_HEAD_BYTES + 4 * len(self._values))
        begins: dict[Key, int] = {}
        for number, (_, value) in enumerate(self._values):
            if isinstance(value, Table):
                if (key := key_of(value)) not in begins:
                    data += bytes(-len(data) % _ALIGN)
                    begins[key] = len(data)
                    data += value.values.astype(value.values.dtype.newbyteorder("<")).tobytes()
                value = begins[key] + value.begin * value.values.itemsize
            word = 0 if value is None else value
            struct.pack_into("<f" if isinstance(value, float) else "<i", data, _HEAD_BYTES + 4 * number, word)
        data += bytes(-len(data) % _ALIGN + _READ_PAST_BYTES)
        data[8:_HEAD_BYTES] = struct.pack("<II16s", len(data), 0, fingerprint)
        data[:8] = struct.pack("<4sI", WEIGHTS_MAGIC, zlib.crc32(memoryview(data)[8:]))
        return bytes(data)


def _fits(number: int) -> bool:
    return -(2**31) <= number < 2**31


def _completed(fields: Mapping[str, Field]) -> dict[str, Field]:
    """Add the members of gs_q8_channels_t that a layer leaves out, and sort all."""
    groups = {member.removesuffix("least") for member in fields if member.endswith("channels.least")}
    unused = {group + member: zero for group in groups for member, zero in _CHANNELS.items()}
    return dict(sorted({**unused, **fields}.items()))
