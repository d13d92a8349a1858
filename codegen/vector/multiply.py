"""Write the inner loops of convolutions and dense layers: dot products in ACCX, 16 terms an instruction."""

from __future__ import annotations

from contextlib import nullcontext

from gossamer.codegen.vector.assembly import Routine
from gossamer.codegen.vector.columns import LANES
from gossamer.codegen.vector.requantize import Method
from gossamer.codegen.vector.schedule import FUSED_STEPS

_HELD = 6  # vectors that stay in q0 to q5; q6 and q7 are what streams
_PLAIN_STEPS = range(-2048, 2048, 16)  # that fit a load without arithmetic
_UNROLLED = 24  # vectors of weights beyond which they are streamed in a loop of their own
# Words of the frame.
_IN, _ROWS, _CHANNELS, _ALL = 0, 1, 2, 3


def by_channel(
    offsets: tuple[int, ...], how: Method, outputs: int, out_step: int, pixels: int, pixel_step: int, row_step: int
) -> Routine:
    """Keep the weights of a channel in registers while the pixels stream; then the next channel.

    `offsets` are where a pixel's vectors are, `pixels` how many there are in a row.
    gs_q8_vector_multiply_fn: a2 weights, a3 channels, a4 in, a5 out, a6 rows.
    """
    r = Routine("gs_q8_vector_multiply_fn")
    r.op("s32i", "a4", "a1", 4 * _IN)
    is_one_row = row_step == pixels * pixel_step  # each goes on where the last ends: a6 counts pixels
    if is_one_row:
        r.load("a4", pixels)
        r.op("mull", "a6", "a6", "a4")
    r.op("s32i", "a6", "a1", 4 * _ALL)
    requantizer = how.begin(r)
    total = r.register()
    vectors = len(offsets)
    # What to add behind each vector, to come to the next one, and behind the last to the next pixel's first.
    steps = [b - a for a, b in zip(offsets, (*offsets[1:], offsets[0] + pixel_step), strict=True)]
    step_registers = r.step_registers(step for step in steps if step not in FUSED_STEPS)
    held = vectors if vectors <= _HELD else _HELD - 2  # else the other weights stream through q4 and q5
    streamed = LANES * (vectors - held)  # bytes of weights, from a2 on, that are read for every pixel
    back = r.step_registers([LANES - streamed] * (LANES - streamed not in _PLAIN_STEPS))
    # Inputs are loaded two vectors ahead. An odd number needs a third register, or else loads only one ahead.
    inputs = [f"q{6 + number % 2}" for number in range(vectors)]
    ahead = 1 + (vectors > 1 and (vectors % 2 == 0 or not streamed))
    if vectors % 2:
        inputs[-1] = "q5" if ahead == 2 else "q6"
    # a6 is the input, a7 the output within a channel; a4 counts.
    r.load("a4", outputs)
    r.op("s32i", "a4", "a1", 4 * _CHANNELS)

    def load(name: str, number: int, *factors: str) -> None:
        operands = inputs[number % vectors], "a6", *factors
        r.stepping(name, operands, steps[number % vectors], FUSED_STEPS, step_registers)

    def pixel() -> None:
        for number in range(vectors):
            weights = f"q{number if number < held else held + number % 2}"
            if number >= held:
                step = LANES if number + 1 < vectors else LANES - streamed
                r.stepping("ee.vld.128", (weights, "a2"), step, _PLAIN_STEPS, back)
            load("ee.vmulas.s8.accx.ld", number + ahead, inputs[number], weights)
        r.add("a7", out_step)
        r.ops(f"rur.accx_0 {total}", "ee.zero.accx")
        requantizer.put(total, "a7")

    r.op("ee.zero.accx")
    with r.loop_in_frame(_CHANNELS, "a4"):
        for number in range(held):
            r.op("ee.vld.128.ip", f"q{number}", "a2", LANES)
        requantizer.load("a3")
        r.op("l32i", "a6", "a1", 4 * _IN)
        r.add("a7", -out_step, "a5")
        r.add("a6", offsets[0])
        r.op("l32i", "a4", "a1", 4 * _ALL)
        if not is_one_row:
            r.op("s32i", "a4", "a1", 4 * _ROWS)
        with nullcontext() if is_one_row else r.loop_in_frame(_ROWS, "a4"):
            for number in range(ahead):
                load("ee.vld.128", number)
            if not is_one_row:
                r.load("a4", pixels)
            with r.loop("a4"):
                pixel()
            if not is_one_row:  # back from the pixel behind the last one, whose first vectors are loaded
                r.add("a6", row_step - pixels * pixel_step - sum(steps[:ahead]))
        r.add("a2", streamed)
        r.op("addi", "a5", "a5", 1)
    return r


def by_output(vectors: int, how: Method, outputs: int) -> Routine:
    """Compute one pixel: its input stays where it fits registers, the weights of all channels stream.

    gs_q8_vector_multiply_fn, with one row of one pixel whose vectors follow each other.
    """
    r = Routine("gs_q8_vector_multiply_fn")
    requantizer = how.begin(r)
    total = r.register()
    held = vectors if vectors <= _HELD else _HELD - 2  # else the other inputs stream through q4 and q5
    for number in range(held):
        r.op("ee.vld.128.ip", f"q{number}", "a4", LANES)
    r.op("s32i", "a4", "a1", 4 * _IN)

    def multiply(number: int) -> None:
        """Use a vector of weights and of inputs, and load those after next into the same registers."""
        weights, inputs = f"q{6 + number % 2}", f"q{number if number < held else held + number % 2}"
        if number + 2 < vectors:
            r.op("ee.vmulas.s8.accx.ld.ip", weights, "a2", LANES, weights, inputs)
        else:
            r.op("ee.vmulas.s8.accx", weights, inputs)
        if held <= number + 2 < vectors:
            r.op("ee.vld.128.ip", f"q{held + number % 2}", "a4", LANES)

    pairs = (vectors - held - 2) // 2 if vectors - held > _UNROLLED else 0
    r.load("a7", outputs)
    with r.loop("a7"):
        for number in range(min(2, vectors)):
            r.op("ee.vld.128.ip", f"q{6 + number}", "a2", LANES)
        r.op("ee.zero.accx")
        if vectors > held:
            r.op("l32i", "a4", "a1", 4 * _IN)
        for number in range(held):
            multiply(number)
        if pairs:
            r.load("a6", pairs)
            with r.loop("a6"):
                multiply(held)
                multiply(held + 1)
        for number in range(held + 2 * pairs, vectors):
            multiply(number)
        requantizer.load("a3")
        r.op("rur.accx_0", total)
        requantizer.put(total, "a5")
        r.op("addi", "a5", "a5", 1)
    return r


def gather(offsets: tuple[int, ...], piece: int, pixels: int, pixel_step: int, row_step: int) -> Routine:
    """Copy the pieces of each pixel, wherever they begin, into a column of whole vectors.

    gs_q8_vector_gather_fn: a2 columns, a3 in, a4 rows.
    """
    r = Routine("gs_q8_vector_gather_fn")
    steps = [b - a - LANES for a, b in zip(offsets, (*offsets[1:], offsets[0] + pixel_step), strict=True)]
    registers = r.step_registers(step for step in steps if step not in _PLAIN_STEPS)

    def store(number: int) -> None:
        vector = "q2" if number % 2 else "q0"
        if piece > 4:
            r.op("ee.vst.128.ip" if piece == LANES else "ee.vst.l.64.ip", vector, "a2", piece)
            return
        r.ops(f"ee.movi.32.a {vector}, a6, 0", f"s32i a6, a2, {number * piece % LANES}")
        r.add("a2", LANES * (number % 4 == 3 or number + 1 == len(steps)))

    r.add("a3", offsets[0])
    with r.loop("a4"):
        r.load("a5", pixels)
        with r.loop("a5"):
            is_begun = False
            for number, step in enumerate(steps):
                mine, following = ("q2", "q0") if number % 2 else ("q0", "q2")
                if not is_begun:
                    r.op("ee.ld.128.usar.ip", mine, "a3", LANES)
                r.stepping("ee.vld.128", ("q1", "a3"), step, _PLAIN_STEPS, registers)
                if number:  # the previous piece is stored while this one's load completes
                    store(number - 1)
                is_begun = step % LANES == 0 and number + 1 < len(steps)  # the next piece is shifted as far as this
                if is_begun:
                    r.op("ee.src.q.ld.ip", following, "a3", LANES, mine, "q1")
                else:
                    r.op("ee.src.q", mine, mine, "q1")
            store(len(steps) - 1)
            r.add("a2", -len(offsets) * piece % LANES if piece > 4 else 0)
        r.add("a3", row_step - pixels * pixel_step)
    return r
