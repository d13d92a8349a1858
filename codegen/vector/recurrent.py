"""Lower LSTM and SVDF to routines whose products run on the vector unit.

Each routine reads its weights, and its biases and multipliers, as two streams in the order of their use.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import replace
from functools import partial
from typing import Final

import numpy as np

from gossamer.codegen.lower import Call, Struct, Table
from gossamer.codegen.lower.calls import Field
from gossamer.codegen.lower.requantize import Ints
from gossamer.codegen.vector.assembly import Routine
from gossamer.codegen.vector.dots import READS_PAST, Dots
from gossamer.codegen.vector.moves import move
from gossamer.codegen.vector.places import Ends, Sized, round_up
from gossamer.codegen.vector.scalars import (
    ANY,
    InlineRoutine,
    borrowed,
    factor_of,
    repeated,
    rescale,
    values_of,
    words_table,
)

_GATES: Final = ("forget", "input", "candidate", "output")
_CELL_BYTES: Final = 2 * len(_GATES)  # of the gates' arguments, in the scratch
_PRODUCT_MOST: Final = 1 << 30  # of two int16
_UNROLLED: Final = 8  # products of int16 per iteration


class _Streams:
    """Collect a routine with the tables that it reads: weights at a2, and 32-bit numbers at a3."""

    def __init__(self, ctype: str) -> None:
        self.routine = InlineRoutine(ctype)
        self.weights = b""
        self.numbers: list[int] = []

    @contextmanager
    def sums(
        self, multiply: Callable[[str], None], bias: Ints, factor: tuple[int, int], most: int, zero_point: int = 0
    ) -> Iterator[str]:
        """Loop over rows, and yield the register with a row's rescaled sum, for what is written inside to store.

        `multiply` puts the products of the next row into a register; `most` bounds them with their bias.
        """
        r = self.routine
        self.numbers += [factor[0], *bias.tolist()]
        with borrowed(r, 2) as (total, multiplier):
            r.ops(f"l32i {multiplier}, a3, 0", "addi a3, a3, 4")
            with repeated(r, len(bias)):
                multiply(total)
                with borrowed(r, 1) as (start,):
                    r.ops(f"l32i {start}, a3, 0", "addi a3, a3, 4", f"add {total}, {total}, {start}")
                rescale(r, total, multiplier, factor, most, zero_point)
                yield total

    def rows(self, weights: Ints, bias: Ints, factor: tuple[int, int], stage: str) -> AbstractContextManager[str]:
        """Do as `sums` for the products of rows with the vector that `Dots` has loaded."""
        dots = Dots(weights.shape[1])
        self.weights += dots.padded(weights)
        return self.sums(lambda to: dots.multiply(self.routine, to, "a2", stage), bias, factor, _most(weights, bias))

    def fields(self) -> dict[str, Field]:
        """Return the members of the routine and its tables."""
        weights = Table(np.frombuffer(self.weights + bytes(READS_PAST), np.int8), "weights")
        return {"multiply": self.routine, "weights": weights, "numbers": words_table(self.numbers)}


def _most(weights: Ints, bias: Ints) -> int:
    return int((np.abs(weights).sum(axis=1) * 128 + np.abs(bias)).max())


def lower_lstm(call: Call, _: Ends) -> Sized:
    """Write the two routines of a step: the arguments of all gates, then the cells. Raises NoKernelError."""
    given, streams = call.parameters, _Streams("gs_q8_vector_gates_fn")
    r, cells = streams.routine, given.number("cells")
    sides = ("in", "a4", Dots(given.number("inputs"))), ("hidden", "a5", Dots(cells))
    r.add("a7", round_up(cells * _CELL_BYTES), "a6")
    for side, source, dots in sides:
        dots.load(r, source, "a7")
        for number, gate in enumerate(_GATES):
            weights, bias = (values_of(call, f"{gate}.{side}_{name}") for name in ("weights", "bias"))
            r.op("addi", "a4", "a6", 2 * number)
            with streams.rows(weights, bias, factor_of(call, f"{gate}.{side}_"), "a7") as total:
                r.op("clamps", total, total, 15)
                if side == "hidden":
                    r.ops("l16si a5, a4, 0", f"add {total}, {total}, a5", f"clamps {total}, {total}, 15")
                r.ops(f"s16i {total}, a4, 0", f"addi a4, a4, {_CELL_BYTES}")
    copied = ("sequences", "steps", "inputs", "cells", "sequence_stride", "step_stride")
    fields = streams.fields() | _cells(call) | {name: given.number(name) for name in copied}
    scratch = round_up(cells * _CELL_BYTES) + max(dots.stage_bytes for _, _, dots in sides)
    struct = Struct("gs_q8_vector_lstm_t", fields)
    made = replace(call, kernel="gs_q8_vector_lstm", parameters=struct, scratch_bytes=scratch, reads_past=READS_PAST)
    return lambda _: made


def _activate(r: Routine, x: str, is_tanh: bool) -> None:
    """Write `gs_q8_logistic` or `gs_q8_tanh`. The table at a2 is centred on 0, so a negative x only inverts the bits.

    The argument of the logistic function, three times an int16, never reaches the end of the table.
    """
    bits = 8 if is_tanh else 9
    with borrowed(r, 3) as (sign, here, slope):
        r.ops(f"srai {sign}, {x}, 31", f"abs {x}, {x}")
        if is_tanh:
            r.ops(f"l32i {here}, a3, 0", f"minu {x}, {x}, {here}")
        r.ops(f"srli {here}, {x}, {bits}", f"addx2 {here}, {here}, a2", f"extui {x}, {x}, 0, {bits}")
        r.ops(f"l16si {slope}, {here}, 2", f"l16si {here}, {here}, 0", f"sub {slope}, {slope}, {here}")
        r.ops(
            f"mull {x}, {x}, {slope}", f"slli {here}, {here}, {bits}", f"add {x}, {x}, {here}", f"xor {x}, {x}, {sign}"
        )
    r.add(x, 128 if is_tanh else 512)
    r.op("srai", x, x, 8 if is_tanh else 10)
    r.add(x, 0 if is_tanh else 1 << 14)


def _cells(call: Call) -> dict[str, Field]:
    """Write the routine that updates cells (a5) from the gates' arguments (a4), and writes hidden (a6) and out (a7)."""
    given, r = call.parameters, InlineRoutine("gs_q8_vector_cells_fn")
    sigmoid = values_of(call, "sigmoid")
    assert sigmoid[-1] == 65535  # so tanh can stop at the last entry
    numbers = [(len(sigmoid) - 1) << 8]

    def constant(register: str, number: int) -> None:
        r.op("l32i", register, "a3", 4 * len(numbers))
        numbers.append(number)

    def gate(to: str, name: str) -> None:
        r.ops(f"l16si {to}, a4, {2 * _GATES.index(name)}", f"addx2 {to}, {to}, {to}")
        _activate(r, to, name == "candidate")

    def scaled_product(x: str, y: str, name: str, zero_point: int = 0) -> None:
        r.op("mull", x, x, y)
        constant(y, given.number(f"{name}_multiplier"))
        rescale(r, x, y, factor_of(call, f"{name}_"), _PRODUCT_MOST, zero_point)

    with repeated(r, given.number("cells")), borrowed(r, 3) as (cell, x, y):
        gate(cell, "forget")
        r.op("l16si", y, "a5", 0)
        scaled_product(cell, y, "keep")
        gate(x, "input")
        gate(y, "candidate")
        scaled_product(x, y, "add")
        r.ops(f"clamps {cell}, {cell}, 15", f"clamps {x}, {x}, 15", f"add {cell}, {cell}, {x}")
        r.op("clamps", cell, cell, 15)
        if given.number("clip") < 1 << 15:
            constant(x, given.number("clip"))
            r.ops(f"min {cell}, {cell}, {x}", f"neg {x}, {x}", f"max {cell}, {cell}, {x}")
        gate(y, "output")
        constant(x, given.number("tanh_multiplier"))
        r.ops(f"mull {x}, {x}, {cell}", f"s16i {cell}, a5, 0")
        if shift := given.number("tanh_shift"):
            r.ops(f"addi {x}, {x}, {1 << shift - 1}", f"srai {x}, {x}, {shift}")
        _activate(r, x, True)
        scaled_product(x, y, "out", given.number("zero_point"))
        r.ops(f"clamps {x}, {x}, 7", f"s8i {x}, a6, 0", f"s8i {x}, a7, 0", f"addi a4, a4, {_CELL_BYTES}")
        r.ops("addi a5, a5, 2", "addi a6, a6, 1", "addi a7, a7, 1")
    table = Table((np.concatenate([sigmoid, [sigmoid[-1]]]) - (1 << 15)).astype(np.int16), "table")
    return {"update": r, "sigmoid": table, "factors": words_table(numbers)}


def lower_svdf(call: Call, _: Ends) -> Sized:
    """Write the routine of one batch: in (a4) to out (a5), with a state (a6) and a stage (a7). Raises NoKernelError."""
    given, streams = call.parameters, _Streams("gs_q8_vector_svdf_fn")
    r, size = streams.routine, call.state[0].dtype.numpy.itemsize
    inputs, units, rank, memory = map(given.number, ("inputs", "units", "rank", "memory"))
    state_bytes, dots = units * rank * memory * size, Dots(inputs)
    # The memories of all filters move as one; what crosses into a neighbour is overwritten by the new feature.
    if memory > 1:
        with borrowed(r, 1) as (older,):
            r.op("addi", older, "a6", size)
            move(r, "a6", older, (), state_bytes - size, size)
    dots.load(r, "a4", "a7")
    r.add("a4", (memory - 1) * size, "a6")
    weights, bias = values_of(call, "feature"), values_of(call, "feature_bias")
    with streams.rows(weights, bias, factor_of(call, "feature_"), "a7") as feature:
        r.op("clamps", feature, feature, 8 * size - 1)
        r.add(feature, given.number("state_zero_point"))
        r.op(f"s{8 * size}i", feature, "a4", 0)
        r.add("a4", memory * size)
    time, bias = values_of(call, f"time{8 * size}").reshape(units, -1), values_of(call, "bias")
    over_time = Dots(rank * memory)

    def multiply_bytes(to: str) -> None:
        over_time.load(r, "a6", "a7")
        over_time.multiply(r, to, "a2", "a7")
        r.add("a6", over_time.terms)

    if size == 1:
        streams.weights += over_time.padded(time)
        multiply, most = multiply_bytes, _most(time, bias)
    else:
        streams.weights += time.astype("<i2").tobytes()
        multiply, most = partial(_multiply_words, r, over_time.terms), ANY
    with streams.sums(multiply, bias, factor_of(call), most, given.number("zero_point")) as total:
        r.ops(f"clamps {total}, {total}, 7", f"s8i {total}, a5, 0", "addi a5, a5, 1")
    sizes = {"batches": given.number("batches"), "inputs": inputs, "units": units, "state_bytes": state_bytes}
    struct = Struct("gs_q8_vector_svdf_t", streams.fields() | sizes)
    scratch = max(dots.stage_bytes, over_time.stage_bytes * (size == 1))
    kernel = "gs_q8_vector_svdf_staged" if scratch else "gs_q8_vector_svdf"
    made = replace(call, kernel=kernel, parameters=struct, scratch_bytes=scratch, reads_past=READS_PAST)
    return lambda _: made


def _multiply_words(r: Routine, terms: int, to: str) -> None:
    """Sum the products of int16 weights (a2) and states (a6) modulo 2^32, and advance both."""
    r.op("movi", to, 0)
    for count, times in (_UNROLLED, terms // _UNROLLED), (terms % _UNROLLED, 1):
        if count and times:
            with repeated(r, times), borrowed(r, 4) as registers:
                for number in range(count):
                    x, y = registers[number % 2 :: 2]
                    r.ops(f"l16si {x}, a2, {2 * number}", f"l16si {y}, a6, {2 * number}")
                    r.ops(f"mull {x}, {x}, {y}", f"add {to}, {to}, {x}")
                r.ops(f"addi a2, a2, {2 * count}", f"addi a6, a6, {2 * count}")
