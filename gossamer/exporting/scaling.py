"""Write NAME_scaling.h, which takes a sample in the user's order and units to the input of a trained model."""

from __future__ import annotations

import textwrap
from collections.abc import Iterator

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.literals import real
from gossamer.spec.nn import F32
from gossamer.util.formats import GENERATED_BANNER
from gossamer.util.interface import Interface


def header_of(name: str, interface: Interface) -> bytes:
    """Return NAME_scaling.h."""
    macro = name.upper()
    shape = "".join(f"[{size}]" for size in interface.shape)
    lines = [
        f"{GENERATED_BANNER} */",
        f"#ifndef {macro}_SCALING_H",
        f"#define {macro}_SCALING_H",
        "",
        *(["#include <math.h>", ""] if interface.by_sample else []),
        f'#include "{name}_io.h"',
        "",
        *_feature_list(interface),
        f"/* Fill the input of {name}_invoke from a sample in the order and units of the training data: an array",
        f"   float{shape}, which has {macro}_IN_COUNT elements. */",
        f"static inline void {name}_scale_input(const float *features, {name}_in_t *in)",
        "{",
        *_body(name, interface),
        "}",
        "",
        "#endif",
    ]
    return "".join(f"{line}\n" for line in lines).encode()


def scaled_as_in_c(interface: Interface, sample: F32) -> F32:
    """Return the real numbers that NAME_scale_input makes of a flat sample, with the same roundings."""
    values = sample[interface.positions]
    if interface.limits is not None:
        values = values.clip(*interface.limits.astype(np.float32))
    centre, unit = (np.asarray(part, np.float32) for part in interface.affine())
    if interface.by_sample:
        mean = squares = np.float32(0)
        for count, value in enumerate(sample, 1):
            step = value - mean
            mean += step / np.float32(count)
            squares += step * (value - mean)
        centre, unit = np.asarray(mean), np.sqrt(squares / np.float32(len(sample)) if squares > 0 else np.float32(1))  # ty: ignore[unsupported-bool-conversion]
    return (values - centre) / unit


def _feature_list(interface: Interface) -> Iterator[str]:
    if interface.features:
        yield "/* The features are, in this order: */"
        yield from (f"/* {feature.replace('*', '_')} */" for feature in interface.features)
        yield ""


def _body(name: str, interface: Interface) -> Iterator[str]:
    count = f"{name.upper()}_IN_COUNT"
    loop = f"    for (uint32_t i = 0; i < {count}; i++) {{"
    centre, unit = interface.affine()
    position = _position(interface.positions)
    if position is None:
        position = "positions[i]"
        yield from _table("uint32_t positions", map(str, interface.order))
    value = f"features[{position}]"
    clipping = []
    if interface.limits is not None:
        yield "    /* The training data had error codes, which were clipped to these limits. */"
        yield from _table("float lows", map(real, interface.limits[0].tolist()))
        yield from _table("float highs", map(real, interface.limits[1].tolist()))
        clipping = [
            f"        const float given = {value};",
            "        const float clipped = given < lows[i] ? lows[i] : given > highs[i] ? highs[i] : given;",
        ]
        value = "clipped"
    if interface.by_sample:
        yield "    float mean = 0.0f;"
        yield "    float squares = 0.0f;"
        yield loop
        yield "        const float step = features[i] - mean;"
        yield "        mean += step / (float)(i + 1);"
        yield "        squares += step * (features[i] - mean);"
        yield "    }"
        yield f"    const float deviation = squares > 0.0f ? sqrtf(squares / (float){count}) : 1.0f;"
        value = f"({value} - mean) / deviation"
    elif np.ptp(centre) or np.ptp(unit):
        yield from _table("float shifts", map(real, centre.tolist()))
        yield from _table("float divisors", map(real, unit.tolist()))
        value = f"({value} - shifts[i]) / divisors[i]"
    elif centre[0] != 0 or unit[0] != 1:
        value = f"({value} - {real(float(centre[0]))}) / {real(float(unit[0]))}"
    yield loop
    yield from clipping
    yield f"        {name}_set_in(in, i, {value});"
    yield "    }"


def _position(positions: NDArray[np.int64]) -> str | None:
    """Return C for the position of input i in the sample, if nothing moves or only the channels go last."""
    count = len(positions)
    length = int(positions[1]) if count > 1 else 1  # of one channel
    if length and count % length == 0 and np.array_equal(positions, np.arange(count).reshape(-1, length).T.ravel()):
        return "i" if length == 1 else f"i % {count // length}u * {length}u + i / {count // length}u"
    return None


def _table(declaration: str, values: Iterator[str]) -> Iterator[str]:
    yield f"    static const {declaration}[] = {{"
    yield from (f"        {line}" for line in textwrap.wrap(", ".join(values), 108, break_on_hyphens=False))
    yield "    };"
