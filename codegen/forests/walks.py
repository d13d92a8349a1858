"""Write a forest's nodes as a table and the loop that walks through it."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

import numpy as np

from gossamer.codegen.forests.c_text import CTYPES, real, table
from gossamer.codegen.forests.layout import Laid, first_slot
from gossamer.codegen.forests.mixing import Mixed
from gossamer.codegen.forests.slots import are_features, each_slot, write_slots
from gossamer.codegen.forests.splits import Input, Splits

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
    yield from write_slots(splits)
    yield f"static void read_sample(const {CTYPES[splits.input]} *x, value_t *v)"
    yield "{"
    yield "    for (int i = 0; i < FIRST; ++i) {"
    yield "        v[i] = END;"
    yield "    }"
    yield "    v += FIRST;"
    if are_features(splits) and splits.input is (
        Input.UINT8 if is_byte else Input.INT16
    ):  # a value is what a feature is
        yield "    memcpy(v, x, SLOTS * sizeof *v);"
        if laid.mirrored:
            yield "    for (int i = 0; i < SLOTS; ++i) {"
            yield "        v[SLOTS + i] = (value_t)~v[i];"
            yield "    }"
        yield "}"
        yield ""
        return
    mirrored = {Input.FLOAT32: "slots[i].most - value", Input.INT16: "~value"}.get(splits.input, "255 - value")
    yield from each_slot(splits, "v[i] = (value_t)value;", *[f"v[SLOTS + i] = (value_t)({mirrored});"] * laid.mirrored)
    yield "}"
    yield ""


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
