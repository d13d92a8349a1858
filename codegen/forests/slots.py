"""Write the C that turns a sample into the values of slots, which a table or an index compares."""

from __future__ import annotations

from collections.abc import Iterator

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.forests.c_text import table
from gossamer.codegen.forests.splits import Input, Splits
from gossamer.codegen.forests.trees import NEARLY_ZERO, Missing


def are_features(splits: Splits) -> bool:
    """Tell whether each slot is the feature of its number."""
    return all(slot.feature == number for number, slot in enumerate(splits.slots))


def write_slots(splits: Splits) -> Iterator[str]:
    """Write what the loop of `each_slot` needs, but for SLOTS."""
    features = [slot.feature for slot in splits.slots]
    if splits.input is Input.FLOAT32:
        yield from _ranks(splits)
    elif not are_features(splits):
        yield "/* The features that are used. */"
        yield from table(f"uint{8 if max(features) < 256 else 16}_t features", features)


def each_slot(splits: Splits, *statements: str) -> Iterator[str]:
    """Write a loop in which statements have the `value` of slot `i` of the sample `x`."""
    if splits.input is Input.FLOAT32:
        yield "    int feature = -1, found = 0;"
    yield "    for (int i = 0; i < SLOTS; ++i) {"
    if splits.input is Input.FLOAT32:
        yield "        if (slots[i].feature != feature) {"
        yield "            feature = slots[i].feature;"
        yield "            found = rank(&slots[i], x[feature]);"
        yield "        }"
        yield "        const int value = found < 0 ? slots[i].missing : found;"
    else:
        offset = " + 128" if splits.input is Input.INT8 else ""
        yield f"        const int value = x[{'i' if are_features(splits) else 'features[i]'}]{offset};"
    yield from (f"        {statement}" for statement in statements)
    yield "    }"


def slot_instructions(splits: Splits) -> int:
    """Estimate that loop on the ESP32-S3."""
    searches = {slot.feature: 25 + 8 * slot.most.bit_length() for slot in splits.slots if slot.most}
    return 12 * len(splits.slots) + sum(searches.values())


def _ranks(splits: Splits) -> Iterator[str]:
    starts: dict[int, int] = {}
    thresholds: list[int] = []
    for slot in splits.slots:
        if slot.feature not in starts:
            starts[slot.feature] = len(thresholds)
            thresholds += _keys(slot.thresholds).tolist()
    yield "/* The thresholds of each feature, rising: floats as integers of the same order. */"
    yield from table("int32_t thresholds", thresholds)
    yield "/* A feature, how many thresholds it has and where they start, and what a missing value becomes. */"
    yield "typedef struct {"
    yield f"    uint{16 if len(thresholds) < 65536 else 32}_t start;"
    yield "    uint16_t feature, most, missing;"
    yield "} slot_t;"
    yield f"static const slot_t slots[{len(splits.slots)}] = {{"
    for slot in splits.slots:
        yield f"    {{{starts[slot.feature]}, {slot.feature}, {slot.most}, {slot.missing_rank}}},"
    yield "};"
    yield ""
    has_zeros = any(slot.missing in (Missing.ZERO_LEFT, Missing.ZERO_RIGHT) for slot in splits.slots)
    zero = f" || (key & INT32_MAX) <= {int(_keys(NEARLY_ZERO)[0])}" if has_zeros else ""
    yield "/* Count the thresholds below a value; -1 if it is missing. */"
    yield "static inline int rank(const slot_t *slot, float value)"
    yield "{"
    yield "    const int32_t *first = thresholds + slot->start, *from = first;"
    yield "    const union { float value; int32_t bits; } number = {value}; /* ESP-IDF makes memcpy a call. */"
    yield "    int32_t key = number.bits;"
    yield f"    if ((key & INT32_MAX) > 0x7F800000{zero}) {{"
    yield "        return -1;"
    yield "    }"
    yield "    key = key < 0 ? key ^ INT32_MAX : key;"
    yield "    for (unsigned left = slot->most; left > 1;) {"
    yield "        const unsigned half = left / 2;"
    yield "        if (from[half - 1] < key) {"
    yield "            from += half;"
    yield "        }"
    yield "        left -= half;"
    yield "    }"
    yield "    return (int)(from - first) + (*from < key);"
    yield "}"
    yield ""


def _keys(values: NDArray[np.float32]) -> NDArray[np.int32]:
    """Return integers in the order of floats."""
    bits = values.view(np.int32)
    return np.where(bits < 0, bits ^ np.int32(2**31 - 1), bits).astype(np.int32)
