"""Read and write the entry `gossamer.words` in a .tflite file's metadata (models/speech/README.md).

It marks a speech model whose outputs need no scaling, and holds JSON such as {"pooled": 1, "unknown_below": 0.6}.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Any, Final

from gossamer.errors import GossamerError
from gossamer.spec.fronts import SpeechEntry
from gossamer.spec.fronts.tables import POOLED_MAX

_NAME: Final = b"gossamer.words"
_ALIGNMENT: Final = 16  # of a buffer's data
# The slots of the table `Model` in the schema. All but the version refer to a vector or a string.
_SLOTS, _VERSION, _BUFFERS, _METADATA = 8, 0, 4, 6


def read_speech_entry(data: bytes) -> SpeechEntry | None:
    """Return the entry of a .tflite file, if it has one. Raises GossamerError if this version cannot use it."""
    import tflite  # here, because most fleets have no backbone

    model = tflite.Model.GetRootAs(data)
    found = next((entry for entry in _entries(model) if entry.Name() == _NAME), None)
    if found is None:
        return None
    buffer = model.Buffers(found.Buffer())
    return _parse(buffer.DataAsNumpy().tobytes() if buffer.DataLength() else b"")


def with_speech_entry(data: bytes, *, pooled: int, unknown_below: float) -> bytes:
    """Return a .tflite file with this entry in place of any earlier one. Raises GossamerError for a wrong value.

    A flatbuffer's offsets are relative and point forwards. So the file is kept whole, behind a new root table that
    refers to its parts, and nothing that this module does not know of is lost.
    """
    import flatbuffers
    import tflite

    text = json.dumps({"pooled": pooled, "unknown_below": unknown_below})
    _parse(text.encode())
    model, builder = tflite.Model.GetRootAs(data), flatbuffers.Builder(len(data) + 1024)
    start = _add_bytes(builder, data) - 4  # the builder counts from the end, and a vector begins with its length
    content, name = _add_bytes(builder, text.encode()), builder.CreateString(_NAME)
    tflite.BufferStart(builder)
    tflite.BufferAddData(builder, content)
    buffers = [start - model.Buffers(at)._tab.Pos for at in range(model.BuffersLength())] + [tflite.BufferEnd(builder)]
    tflite.MetadataStart(builder)
    tflite.MetadataAddName(builder, name)
    tflite.MetadataAddBuffer(builder, len(buffers) - 1)
    entries = [start - entry._tab.Pos for entry in _entries(model) if entry.Name() != _NAME]
    entries.append(tflite.MetadataEnd(builder))

    root = model._tab
    fields = {slot: root.Offset(4 + 2 * slot) for slot in range(_SLOTS) if slot != _VERSION}
    parts = {slot: start - root.Indirect(root.Pos + field) for slot, field in fields.items() if field}
    parts |= {_BUFFERS: _add_tables(builder, buffers), _METADATA: _add_tables(builder, entries)}
    builder.StartObject(_SLOTS)
    tflite.ModelAddVersion(builder, model.Version())
    for slot, part in parts.items():
        builder.PrependUOffsetTRelativeSlot(slot, part, 0)
    builder.Finish(builder.EndObject(), b"TFL3")
    return bytes(builder.Output())


def _entries(model: Any) -> list[Any]:
    return [model.Metadata(at) for at in range(model.MetadataLength())]


def _parse(text: bytes) -> SpeechEntry:
    try:
        entry = SpeechEntry(**json.loads(text))
    except ValueError, TypeError:
        entry = None
    if (
        entry is None
        or type(entry.pooled) is not int
        or type(entry.unknown_below) not in (int, float)
        or not (1 <= entry.pooled <= POOLED_MAX and 0 <= entry.unknown_below <= 1)
    ):
        what = f"has the entry {_NAME.decode()} = {text[:80].decode(errors='replace')!r}"
        fix = f"this version knows `pooled` (1 .. {POOLED_MAX}) and `unknown_below` (0 .. 1); update Gossamer"
        raise GossamerError(what, None, f"{fix}, or write the model again")
    return entry


def _add_bytes(builder: Any, data: bytes) -> int:
    builder.Prep(_ALIGNMENT, len(data))
    return int(builder.CreateByteVector(data))


def _add_tables(builder: Any, tables: Sequence[int]) -> int:
    builder.StartVector(4, len(tables), 4)
    for table in reversed(tables):
        builder.PrependUOffsetTRelative(table)
    return int(builder.EndVector())
