"""The instruction scheduler and the fusion of loads: fewer stalls, and the same results."""

from __future__ import annotations

import numpy as np
import pytest

from gossamer.codegen._tools.vector_unit import FIELDS, INSTRUCTIONS
from gossamer.codegen.vector.effects import effects, split
from gossamer.codegen.vector.schedule import cycles, fused, scheduled
from tests.emu.vector_reading import Chip

ADDRESSES, SHIFT, RESULTS = (2, 3), 4, (5, 6)
MEMORY_BYTES = 4096


def test_an_independent_instruction_fills_the_wait_for_a_load() -> None:
    block = ("ee.vld.128.ip q0, a2, 16", "ee.vadds.s8 q1, q0, q0", "ee.zero.q q2")
    assert scheduled(block) == (block[0], block[2], block[1])
    assert (cycles(block), cycles(scheduled(block))) == (4, 3)


def test_a_loop_is_scheduled_against_its_previous_iteration() -> None:
    body = ("ee.vadds.s8 q1, q1, q0", "ee.zero.q q2", "ee.vld.128.ip q0, a2, 16")
    assert (cycles(body), cycles(body, is_loop=True)) == (3, 4)
    assert cycles(scheduled(("loopnez a7, end", *body, "end:"))[1:-1], is_loop=True) == 3


@pytest.mark.parametrize("barrier", ["label:", "bnez a7, label", "add.s f0, f1, f2", "ee.vst.128.ip q0, a3, 0"])
def test_a_load_crosses_no_label_branch_store_or_unknown_instruction(barrier: str) -> None:
    block = ("ee.vmulas.s8.qacc q0, q1", barrier, "ee.vld.128.ip q2, a2, 16", "ee.notq q3, q2")
    assert scheduled(block).index(barrier) < scheduled(block).index(block[2])
    assert fused(block) == list(block)


def random_line(random: np.random.Generator, names: list[str]) -> str:
    """Draw an instruction on few registers, so that most depend on each other."""
    name = random.choice(names)
    (instruction,) = (each for each in INSTRUCTIONS if each.name == name)
    is_transfer = name.endswith((".ip", ".xp", ".incp", "vldbc.8"))
    operands = []
    for place in instruction.operands:
        field = FIELDS[place]
        if field.kind == "q":
            operands.append(f"q{random.integers(4)}")
        elif field.kind != "a":
            operands.append(str(field.unit * int(random.integers(2))))
        elif place == "a" and is_transfer:
            operands.append(f"a{random.choice(ADDRESSES)}")
        elif is_transfer or (place == "a" and name.startswith("ee.sr")):
            operands.append(f"a{SHIFT}")
        else:
            operands.append(f"a{random.choice(RESULTS)}")
    return f"{name} {', '.join(operands)}"


def state_after(block: list[str] | tuple[str, ...], seed: int) -> tuple[object, ...]:
    random = np.random.default_rng(seed)
    a = [0, 0, 1024, 1024, 3, *random.integers(1 << 32, size=11)]
    chip = Chip(random.integers(-128, 128, 128), 0, 0, 5, 0, a, [], random.bytes(MEMORY_BYTES), 0)
    for name, operands in map(split, block):
        chip.run(name, [int(operand.lstrip("qa")) for operand in operands])
    return chip.q.tobytes(), chip.qacc, chip.accx, chip.sar_byte, chip.a, chip.memory


@pytest.mark.long
def test_random_blocks_compute_the_same_after_both_passes() -> None:
    """The results come from the numpy reading of the instructions, which does not use the table of effects."""
    random, moved, merged = np.random.default_rng(0), 0, 0
    names = [each.name for each in INSTRUCTIONS if effects(random_line(random, [each.name]))]
    assert len(names) > 60
    names += ["ee.vld.128.ip"] * 20
    for seed in range(200):
        block = tuple(random_line(random, names) for _ in range(12))
        expected = state_after(block, seed)
        assert state_after(scheduled(block), seed) == expected, block
        assert state_after(fused(block), seed) == expected, block
        assert cycles(scheduled(block)) <= cycles(block)
        moved += scheduled(block) != block
        merged += len(fused(block)) < len(block)
    assert moved > 50 and merged > 10
