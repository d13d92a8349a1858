"""Write a forest's nodes as a table and the loop that walks through it."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.forests.c_text import CTYPES, real, table
from gossamer.codegen.forests.layout import Laid, first_slot
from gossamer.codegen.forests.mixing import Mixed
from gossamer.codegen.forests.splits import Input, Splits
from gossamer.codegen.forests.trees import NEARLY_ZERO, Missing

# Slot, skip, threshold, and the offset of a far jump.
_FIELDS: Final = {
    "bytes": ("n[0]", "n[1]", "n[2]", "n[1] + 256 * n[2]"),
    "halves": ("((const uint8_t *)n)[0]", "((const uint8_t *)n)[1]", "n[1]", "n[1]"),
    "wide": ("(uint16_t)n[0]", "(uint16_t)n[1]", "n[2]", ""),
}


def write_walks(laid: Laid, splits: Splits) -> Iterator[str]:
    """Write the table, read_sample, which fills the slots, and find_leaf."""
    yield from _nodes(laid)
    sizes = np.diff([*laid.roots, len(laid.data)]) // laid.format.unit
    yield "/* How many units each tree takes. */"
    yield from table(f"uint{16 if sizes.max() < 65536 else 32}_t sizes", sizes.tolist())
    yield from _reader(laid, splits)
    yield from _walker(laid)


def begin_walks(laid: Laid) -> Iterator[str]:
    """Write the statements before the first find_leaf."""
    yield f"    _Alignas(4) value_t v[FIRST + {2 if laid.mirrored else 1} * SLOTS];"
    yield "    const node_t *n = nodes;"
    yield "    read_sample(x, v);"


def write_rare_walks(mixed: Mixed, input_: Input) -> Iterator[str]:
    """Write the table of the subtrees that are no code, and walk, which needs no slots filled."""
    laid = mixed.laid
    slot, skip, limit, offset = _FIELDS[laid.format.name]
    yield from _nodes(laid)
    if mixed.roots:
        yield "/* Where the trees begin that have no code. */"
        yield from table(f"uint{16 if max(mixed.roots) < 65536 else 32}_t roots", mixed.roots)
    goes_left = f"x[slot] <= {limit}{f' - {-mixed.least}' if mixed.least else ''}"
    if input_ is Input.FLOAT32:
        yield from table("float thresholds", map(real, mixed.thresholds.tolist()))
        goes_left = f"slot & 1 ? !(x[slot >> 1] > thresholds[{limit}]) : x[slot >> 1] <= thresholds[{limit}]"
    yield "/* Return the number of the leaf that a sample comes to from a split. */"
    yield f"static int32_t walk(const node_t *n, const {CTYPES[input_]} *x)"
    yield "{"
    yield f"    int32_t slot = {slot};"
    yield "    do {"
    yield f"        const int skip = {skip};"
    yield f"        n += ({goes_left}) ? {laid.format.node_bytes // laid.format.unit} : skip;"
    yield f"        slot = {slot};"
    if laid.far:
        yield f"        if (slot == {laid.leaf_slot + laid.pages}) {{"
        yield f"            n += {offset};"
        yield f"            slot = {slot};"
        yield "        }"
    yield f"    }} while (slot < {laid.leaf_slot});"
    page = f"(slot - {laid.leaf_slot}) * {1 << laid.format.page_bits} + " if laid.pages > 1 else ""
    yield f"    return {page}{skip};"
    yield "}"
    yield ""


def _nodes(laid: Laid) -> Iterator[str]:
    unit, data = laid.format.unit, laid.data + b"\0" * (-len(laid.data) % laid.format.unit)
    if laid.format.name == "halves":
        yield "#if defined __BYTE_ORDER__ && __BYTE_ORDER__ != __ORDER_LITTLE_ENDIAN__"
        yield '#error "made for processors that put the low byte first"'
        yield "#endif"
        yield ""
    yield "/* {slot, skip, threshold} of a split, {slot, number} of a leaf. A sample goes on to what follows a split"
    yield "   while the slot's value is at most the threshold, else `skip` units on from the split. */"
    yield f"typedef {'uint8_t' if unit == 1 else 'int16_t'} node_t;"
    yield from table("_Alignas(32) node_t nodes", np.frombuffer(data, np.uint8 if unit == 1 else "<i2").tolist())


def _reader(laid: Laid, splits: Splits) -> Iterator[str]:
    """Write the function that fills the slots from a sample."""
    count, is_byte = len(splits.slots), laid.format.threshold == 1
    yield f"typedef {'uint8_t' if is_byte else 'int16_t'} value_t;"
    first, end = first_slot(laid.pages), 255 if is_byte else 32767
    yield f"enum {{ PAGES = {laid.pages}, FIRST = {first}, SLOTS = {count}, END = {end} }};"
    yield ""
    features = [slot.feature for slot in splits.slots]
    is_all = features == list(range(count))
    if splits.input is Input.FLOAT32:
        yield from _ranks(splits)
    elif not is_all:
        yield "/* The features that are used. */"
        yield from table(f"uint{8 if max(features) < 256 else 16}_t features", features)
    yield f"static void read_sample(const {CTYPES[splits.input]} *x, value_t *v)"
    yield "{"
    yield "    for (int i = 0; i < FIRST; ++i) {"
    yield "        v[i] = END;"
    yield "    }"
    yield "    v += FIRST;"
    if is_all and splits.input is (Input.UINT8 if is_byte else Input.INT16):  # a value is what a feature is
        yield "    memcpy(v, x, SLOTS * sizeof *v);"
        if laid.mirrored:
            yield "    for (int i = 0; i < SLOTS; ++i) {"
            yield "        v[SLOTS + i] = (value_t)~v[i];"
            yield "    }"
        yield "}"
        yield ""
        return
    if splits.input is Input.FLOAT32:
        yield "    int feature = -1, found = 0;"
    yield "    for (int i = 0; i < SLOTS; ++i) {"
    if splits.input is Input.FLOAT32:
        yield "        if (slots[i].feature != feature) {"
        yield "            feature = slots[i].feature;"
        yield "            found = rank(&slots[i], x[feature]);"
        yield "        }"
        yield "        const int value = found < 0 ? slots[i].missing : found;"
        mirrored = "slots[i].most - value"
    else:
        offset = " + 128" if splits.input is Input.INT8 else ""
        yield f"        const int value = x[{'i' if is_all else 'features[i]'}]{offset};"
        mirrored = "~value" if splits.input is Input.INT16 else "255 - value"
    yield "        v[i] = (value_t)value;"
    if laid.mirrored:
        yield f"        v[SLOTS + i] = (value_t)({mirrored});"
    yield "    }"
    yield "}"
    yield ""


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
    yield "    int32_t key;"
    yield "    memcpy(&key, &value, sizeof key);"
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


def _walker(laid: Laid) -> Iterator[str]:
    slot, skip, limit, offset = _FIELDS[laid.format.name]
    yield "/* Return the number of the leaf that a sample comes to. */"
    yield "static inline unsigned find_leaf(const node_t *n, const value_t *v)"
    yield "{"
    yield "    for (;;) {"
    yield f"        unsigned slot = {slot};"
    yield f"        while (v[slot] <= {limit}) {{"
    yield f"            n += {laid.format.node_bytes // laid.format.unit};"
    yield f"            slot = {slot};"
    yield "        }"
    yield f"        if (slot {'>' if laid.far else '>='} PAGES) {{"
    yield f"            n += {skip};"
    if laid.far:
        yield "        } else if (slot == PAGES) {"
        yield f"            n += {offset};"
    yield "        } else {"
    yield f"            return slot << {laid.format.page_bits} | {skip};"
    yield "        }"
    yield "    }"
    yield "}"
    yield ""
