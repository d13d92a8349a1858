"""Lower the usual first and last layers, QUANTIZE of floats and SOFTMAX, to scalar routines in hardware loops."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.lower import Call, Struct
from gossamer.codegen.vector.assembly import Routine
from gossamer.codegen.vector.places import Ends, Sized
from gossamer.codegen.vector.scalars import InlineRoutine, borrowed, high_mul, repeated, values_of, words_table

_ABREAST: Final = 4  # floats in flight: a float result takes four cycles
_NEIGHBOURS: Final = 4  # floats on each side of a product, among which a quotient reaches the factor


def _call(call: Call, routine: Routine, numbers: list[int]) -> Sized:
    kernel = routine.ctype.removesuffix("_fn")
    struct = Struct(f"{kernel}_t", {"compute": routine, "constants": words_table(numbers)})
    made = replace(call, kernel=kernel, parameters=struct)
    return lambda _: made


def _thresholds(scale: np.float32, steps: NDArray[np.int64]) -> NDArray[np.float32]:
    """Return for each step the least float whose quotient by the scale, in float32, rounds to it or above."""
    halves = (steps - 0.5).astype(np.float32)[:, np.newaxis]
    near = (halves * scale).view(np.int32) + np.arange(-_NEIGHBOURS, _NEIGHBOURS + 1, dtype=np.int32)
    floats = np.sort(near.view(np.float32))
    reached = np.where(halves > 0, floats / scale >= halves, floats / scale > halves)
    assert not reached[:, 0].any() and reached[:, -1].all()
    found: NDArray[np.float32] = floats[np.arange(len(steps)), reached.argmax(axis=1)]
    return found


def lower_quantize(call: Call, _: Ends) -> Sized:
    """Quantize without a division. Raises NoKernelError.

    The product with 1 / scale, rounded down, is the result or one less; a comparison with the least float of the next
    step decides. So ties, which are common in images, are exact too. Lowering has refused scales so extreme that a
    constant here would overflow or be subnormal.
    """
    scale, zero_point, count = np.float32(call.outputs[0].scale), call.outputs[0].zero_point, call.outputs[0].size
    least = -128 - zero_point
    steps = np.arange(least + 1, least + 256, dtype=np.int64)
    floats = np.array([1 / scale, (least + 0.25) * scale, *_thresholds(scale, steps)], np.float32)
    r = InlineRoutine("gs_q8_vector_quantize_fn")
    r.ops("lsi f8, a2, 0", "lsi f9, a2, 4", f"movi a5, {least + 254}")
    r.add("a2", 8 - 4 * least)
    for width, times in (_ABREAST, count // _ABREAST), (count % _ABREAST, 1):
        if width and times:
            with repeated(r, times), borrowed(r, 2 * width) as registers:
                stages = (
                    "lsi {x}, a3, {at}|olt.s b0, f9, {x}|movf.s {x}, f9, b0",  # NaN becomes the least too
                    "mul.s {y}, {x}, f8",
                    "floor.s {n}, {y}, 0",
                    "min {n}, {n}, a5|addx4 {t}, {n}, a2|lsi {y}, {t}, 0",
                    "sub.s {y}, {x}, {y}",
                    "rfr {t}, {y}",
                    "srai {t}, {t}, 31|add {n}, {n}, {t}|addi {n}, {n}, {offset}|s8i {n}, a4, {i}",
                )
                for stage in stages:
                    for i in range(width):
                        names = {"x": f"f{i}", "y": f"f{4 + i}", "n": registers[i], "t": registers[width + i]}
                        r.ops(*stage.format(**names, i=i, at=4 * i, offset=(zero_point + 129) % 256 - 128).split("|"))
                r.ops(f"addi a3, a3, {4 * width}", f"addi a4, a4, {width}")
    return _call(call, r, floats.view(np.int32).tolist())


def lower_softmax(call: Call, _: Ends) -> Sized:
    """Write `gs_q8_softmax` with the layer's sizes built in. Raises NoKernelError.

    The table has twice the exponentials, as unsigned words, and a 0 for every level that does not count.
    """
    levels, rows, depth = map(call.parameters.number, ("levels", "rows", "depth"))
    size = call.outputs[0].dtype.numpy.itemsize
    r = InlineRoutine("gs_q8_vector_softmax_fn")
    greatest, total, x = "a5", "a6", "a7"
    last = r.register()
    r.op("movi", last, levels)

    def load_byte() -> None:
        r.ops(f"l8ui {x}, a3, 0", "addi a3, a3, 1", f"sext {x}, {x}, 7")

    def load_exponential() -> None:
        load_byte()
        r.ops(f"sub {x}, {greatest}, {x}", f"minu {x}, {x}, {last}", f"addx4 {x}, {x}, a2", f"l32i {x}, {x}, 12")

    with repeated(r, rows):
        r.ops(f"movi {greatest}, -128", f"movi {total}, 0")
        with repeated(r, depth):
            load_byte()
            r.op("max", greatest, greatest, x)
        r.add("a3", -depth)
        with repeated(r, depth):
            load_exponential()
            r.ops(f"srli {x}, {x}, 12", f"addi {x}, {x}, 1", f"srli {x}, {x}, 1", f"add {total}, {total}, {x}")
        r.add("a3", -depth)
        _invert(r, total, 8 * size)
        with repeated(r, depth):
            load_exponential()
            r.ops(
                f"muluh {x}, {x}, {total}",
                f"addi {x}, {x}, 1",
                f"srl {x}, {x}",
                f"addi {x}, {x}, 1",
                f"srli {x}, {x}, 1",
            )
            r.add(x, -(1 << 8 * size - 1))
            r.ops(f"clamps {x}, {x}, {8 * size - 1}", f"s{8 * size}i {x}, a4, 0", f"addi a4, a4, {size}")
    return _call(call, r, [-1010580540, 1515870810, 1 << 29, *(2 * values_of(call, "exps")).tolist(), 0])


def _invert(r: Routine, total: str, bits: int) -> None:
    """Turn a row's sum into twice the `scale` of gs_q8_softmax.c, and set SAR to the shift that follows the product.

    No step of Newton's method saturates, since its corrections are below 1/16. Only the result 1 does.
    """
    with borrowed(r, 4) as (zeros, y, x, one):
        r.ops(f"nsau {zeros}, {total}", f"ssl {zeros}", f"sll {total}, {total}", f"srli {total}, {total}, 1")
        r.ops(f"l32i {y}, a2, 0", f"l32i {x}, a2, 4", f"l32i {one}, a2, 8")
        high_mul(r, y, total, y)
        r.op("add", y, y, x)
        for _ in range(3):
            high_mul(r, x, total, y)
            r.op("sub", x, one, x)
            high_mul(r, x, y, x)
            r.op("addx4", y, x, y)
        r.ops(f"movi {x}, -1", f"srli {x}, {x}, 1", f"slli {y}, {y}, 1", f"minu {y}, {y}, {x}", f"slli {total}, {y}, 1")
        # A shift of 32 or more leaves 0 of every product, as a scale of 0 does with a shift of 31. SSR takes five bits.
        r.ops(f"movi {x}, {43 - bits}", f"sub {x}, {x}, {zeros}", f"addi {x}, {x}, -32", f"movi {y}, 0")
        r.ops(f"movgez {total}, {y}, {x}", f"movi {y}, -1", f"min {x}, {x}, {y}", f"ssr {x}")
