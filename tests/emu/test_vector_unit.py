"""The stand-in for the ESP32-S3's vector unit, against a second reading of it, and that against real chips."""

from __future__ import annotations

import json
from pathlib import Path

import numpy as np
import pytest

from gossamer.codegen._tools.vector_unit import FIELDS, INSTRUCTIONS, Instruction
from gossamer.toolchain import INSTRUCTIONS_A_CYCLE, Toolchain, build_image, run_image
from tests.emu.conftest import BARE, PORT, RUN_TIME
from tests.emu.vector_reading import Chip
from tests.outside import outside

HERE = Path(__file__).parent
CASES = 16  # of an instruction
MEMORY_BYTES, BASE = 256, 0x0012F000
STATE_BYTES = 368
QACC, ACCX, SHIFTS, FLOATS, REGISTERS = 128, 192, 208, 240, 304
SAR = 4  # among the words of the shifts, behind SAR_BYTE and the loop registers
PARTS = ("q", "qacc", "accx", "shifts", "floats", "registers", "memory")


def drawn(instruction: Instruction, draw: np.random.Generator, case: int) -> tuple[list[int], bytes, bytes]:
    """Return operands, a state and a memory: random, with many values at their ends."""
    operands, free = [], list(draw.permutation(np.arange(2, 16)))
    for name in instruction.operands:
        field = FIELDS[name]
        if field.kind == "a":
            operands.append(int(free.pop()))
        elif field.kind in "ns":  # no step leaves the memory
            least, greatest = max(field.least, -64), min(field.greatest, 64)
            operands.append(int(draw.integers(least // field.unit, greatest // field.unit + 1)) * field.unit)
        else:
            operands.append(int(draw.integers(8 if field.kind == "q" else 16)))
    floats = [place for place, name in enumerate(instruction.operands) if FIELDS[name].kind == "f"]
    for place, number in zip(floats, draw.permutation(16), strict=False):
        operands[place] = int(number)
    state = np.zeros(STATE_BYTES, np.uint8)
    state[:QACC] = draw.integers(0, 256, QACC)
    if case % 3 == 0:
        state[:QACC] = draw.choice(np.array([0, 1, 127, 128, 129, 255], np.uint8), QACC)
    qacc = draw.integers(0, 256, 40, np.uint8)
    if case % 3 == 1:  # lanes near their ends
        lanes = draw.choice([0x7FFFF, 0x80000, 0x7F000, 0x81000], 16)
        number = sum(int(lane) << 20 * i for i, lane in enumerate(lanes))
        qacc = np.frombuffer(number.to_bytes(40, "little"), np.uint8)
    for place, first, size in ((0, 0, 16), (16, 16, 4), (32, 20, 16), (48, 36, 4)):
        state[QACC + place : QACC + place + size] = qacc[first : first + size]
    accx = int(draw.integers(-(1 << 39), 1 << 39)) if case % 3 else int(draw.choice([(1 << 39) - 9, 9 - (1 << 39), -1]))
    state[ACCX : ACCX + 5] = list((accx & (1 << 40) - 1).to_bytes(5, "little"))
    words = state[SHIFTS:].view("<u4")
    words[[SAR, 0]] = case * 3 % 64, draw.integers(16)
    words[8:] = draw.integers(0, 1 << 32, 32, np.uint32)
    registers = state[REGISTERS:].view("<u4")
    registers[:2] = 0  # they hold the program
    for place, name in enumerate(instruction.operands):
        if name == "a" and instruction.name.startswith(("ee.v", "ee.ld", "ee.st", "ee.src.q")):
            registers[operands[place]] = BASE + draw.integers(96, 160)
        if name == "d" and instruction.name.endswith(".xp"):
            registers[operands[place]] = int(draw.integers(-64, 64)) & 0xFFFFFFFF
    if "src" in instruction.name or "srs" in instruction.name:
        if case % 2 and "src.q" not in instruction.name:  # a shift as it is used
            registers[operands[1]] = case * 3
    return operands, state.tobytes(), draw.integers(0, 256, MEMORY_BYTES, np.uint8).tobytes()


def chip_of(state: bytes, memory: bytes) -> Chip:
    words = np.frombuffer(state[SHIFTS:], "<u4")
    parts = state[QACC:][:16] + state[QACC + 16 :][:4] + state[QACC + 32 :][:16] + state[QACC + 48 :][:4]
    accx = int.from_bytes(state[ACCX : ACCX + 5], "little", signed=True)
    q = np.frombuffer(state[:QACC], np.int8)
    qacc = int.from_bytes(parts, "little")
    return Chip(q, qacc, accx, words[SAR], words[0], words[24:40], words[8:24], memory, BASE)


def sums_of(chip: Chip) -> dict[str, int]:
    """Return a checksum of each part, laid out as in a state."""
    qacc = chip.qacc.to_bytes(40, "little")
    accx = (chip.accx & (1 << 40) - 1).to_bytes(8, "little")
    parts = {
        "q": chip.q.tobytes(),
        "qacc": b"".join(part.ljust(16, b"\0") for part in (qacc[:16], qacc[16:20], qacc[20:36], qacc[36:])),
        "accx": accx.ljust(16, b"\0"),
        "shifts": np.array([chip.sar_byte, 0, 0, 0, chip.sar, 0, 0, 0], "<u4").tobytes(),
        "floats": np.array(chip.f, "<u4").tobytes(),
        "registers": np.array([0, 0, *chip.a[2:]], "<u4").tobytes(),
        "memory": bytes(chip.memory),
    }
    return {name: fnv(data) for name, data in parts.items()}


def fnv(data: bytes) -> int:
    value = 2166136261
    for byte in data:
        value = (value ^ byte) * 16777619 & 0xFFFFFFFF
    return value


def written(instruction: Instruction, operands: list[int]) -> str:
    kinds = [FIELDS[name].kind for name in instruction.operands]
    texts = [f"{'' if kind in 'ns' else kind}{number}" for kind, number in zip(kinds, operands, strict=True)]
    return f"{instruction.name} {', '.join(texts)}".strip()


@pytest.mark.long
def test_every_instruction_does_what_the_second_reading_says(chain: Toolchain, tmp_path: Path) -> None:
    draw = np.random.default_rng(5)
    cases = [(x, *drawn(x, draw, number)) for x in INSTRUCTIONS for number in range(CASES)]
    codes = "\n".join(
        f"    .align 4\ncode{i}:\n    {written(x, operands)}\n    ret" for i, (x, operands, _, _) in enumerate(cases)
    )
    table = "\n".join(f"    .word code{i}" for i in range(len(cases)))
    (tmp_path / "cases.S").write_text(
        f'    .section .states, "aw"\n    .global codes, states, memories\n    .align 16\n'
        f'states:\n    .incbin "{tmp_path}/states.bin"\nmemories:\n    .incbin "{tmp_path}/memories.bin"\n'
        f"    .align 4\ncodes:\n{table}\n    .text\n{codes}\n"
    )
    (tmp_path / "states.bin").write_bytes(b"".join(state for _, _, state, _ in cases))
    (tmp_path / "memories.bin").write_bytes(b"".join(memory for *_, memory in cases))
    (tmp_path / "cases.h").write_text(
        f"#include <stdint.h>\n#define CASES {len(cases)}u\n"
        f"#define PARTS 0, {QACC}, {ACCX}, {SHIFTS}, {FLOATS}, {REGISTERS}, {STATE_BYTES}\n"
        f'static uint8_t memory[{MEMORY_BYTES}] __attribute__((section(".memory")));\n'
        f"extern const void *const codes[CASES];\n"
        f"extern uint8_t states[CASES][{STATE_BYTES}];\nextern const uint8_t memories[CASES][{MEMORY_BYTES}];\n"
    )
    script = (
        (PORT / "link.ld")
        .read_text()
        .replace(
            "    .rodata :",
            f"    .memory {BASE:#x} : {{ *(.memory) }}\n    .states : {{ *(.states) }} > flash\n    .rodata :",
        )
    )
    (tmp_path / "link.ld").write_text(script)
    sources = [HERE / "vector_cases.c", HERE / "vector_state.S", BARE / "gs_vector_state.S", tmp_path / "cases.S"]
    sources += RUN_TIME
    image = build_image(chain, sources, tmp_path / "link.ld", tmp_path / "cases.elf", include=[BARE, tmp_path])
    said = run_image(image, timeout_s=60)
    assert len(said) == 4 * len(PARTS) * len(cases), said[-100:]
    found = np.frombuffer(said, "<u4").reshape(len(cases), -1).tolist()
    for (instruction, operands, state, memory), sums in zip(cases, found, strict=True):
        chip = chip_of(state, memory)
        chip.run(instruction.name, operands)
        assert dict(zip(PARTS, sums, strict=True)) == sums_of(chip), written(instruction, operands)


COUNTING = """
#include "gs_board.h"

static inline __attribute__((always_inline)) void run(uint32_t turns, int adds)
{
    uint32_t begun, end;
    static _Alignas(16) uint8_t bytes[16];
    __asm__ volatile("rsr %0, ccount\\n loopnez %2, 1f\\n .rept %4\\n add %2, %2, %2\\n .endr\\n"
                     "ee.zero.q q0\\n ee.vld.128.ip q1, %3, 0\\n 1: rsr %1, ccount"
                     : "=&a"(begun), "=&a"(end), "+a"(turns)
                     : "a"(bytes), "i"(adds));
    for (uint32_t i = 0; i < 4; ++i) {
        gs_board_put((uint8_t)((end - begun) >> 8 * i));
    }
}

_Noreturn void gs_board_on_fault(const gs_trap_t *trap)
{
    (void)trap;
    gs_board_stop();
}

int main(void)
{
    gs_board_init();
    for (volatile uint32_t turns = 0; turns <= 2000; turns += 1000) {
        RUNS
    }
    return 0;
}
"""


@pytest.mark.long
def test_an_instruction_counts_as_one_also_at_the_end_of_a_hardware_loop(chain: Toolchain, tmp_path: Path) -> None:
    # The counter's rounding repeats every 25 instructions, so an error would add up in a loop of one of these lengths.
    adds = np.arange(1, 26)
    (tmp_path / "main.c").write_text(COUNTING.replace("RUNS", "".join(f"run(turns, {count});" for count in adds)))
    image = build_image(
        chain, [tmp_path / "main.c", *RUN_TIME], PORT / "link.ld", tmp_path / "count.elf", include=[BARE]
    )
    cycles = np.frombuffer(run_image(image, timeout_s=60, counted=True), "<u4")
    counts = np.diff(cycles.astype(int).reshape(3, -1), axis=0) * INSTRUCTIONS_A_CYCLE
    np.testing.assert_allclose(counts, [1000 * (adds + 2)] * 2, atol=2)


def hexadecimal(case: dict, name: str) -> int:
    return int(case.get(name, "0"), 16)


def memory_from(seed: int) -> bytes:
    x, data = seed | 1, bytearray()
    for _ in range(1024):
        x ^= x << 13 & 0xFFFFFFFF
        x ^= x >> 17
        x ^= x << 5 & 0xFFFFFFFF
        data.append(x & 0xFF)
    return bytes(data)


@pytest.mark.parametrize(
    ("file", "least"),
    [("vector-unit/silicon/cases.json", 21), ("vector-unit/outputs/cases.json", 21), ("deploy/silicon_cases.json", 9)],
)
def test_the_second_reading_is_what_real_chips_do(file: str, least: int) -> None:
    """Published results of single instructions: states before, checksums of states after."""
    known, compared = {instruction.name for instruction in INSTRUCTIONS}, 0
    for case in json.loads(outside(file).read_text())["cases"]:
        if case["name"] not in known:
            continue
        q = b"".join(bytes.fromhex(text or "") or bytes(16) for text in case.get("q", [None] * 8))
        a = [0] * 16
        for name, value in (case.get("a", {}) | {k: f"{v:x}" for k, v in case.get("address", {}).items()}).items():
            a[int(name)] = int(value, 16)
        floats = [int(word, 16) for word in case.get("f", "").split()]
        qacc = int.from_bytes(bytes.fromhex(case.get("qacc", "")), "little")
        accx = (hexadecimal(case, "accx") ^ 1 << 39) - (1 << 39)
        shifts = hexadecimal(case, "sar") & 63, hexadecimal(case, "sar_byte") & 15
        memory = memory_from(hexadecimal(case, "seed"))
        chip = Chip(np.frombuffer(q, np.int8), qacc, accx, *shifts, a, floats, memory, 0)
        chip.run(
            case["name"], [int(text.strip().lstrip("qaf")) for text in case["operands"].split(",") if text.strip()]
        )
        words = {"accx": [chip.accx & 0xFFFFFFFF, chip.accx >> 32 & 255], "f": chip.f, "a": chip.a[2:]}
        found = {name: fnv(np.array(values, "<u4").tobytes()) for name, values in words.items()}
        found |= {"q": fnv(chip.q.tobytes()), "qacc": fnv(chip.qacc.to_bytes(40, "little")), "memory": fnv(chip.memory)}
        for part, expected in case["after"].items():
            if part in found:
                assert found[part] == int(expected, 16), (case["case"], case["name"], part)
                compared += 1
    assert compared >= least


@pytest.mark.parametrize(
    ("register", "rounded", "lane", "expected"),
    [
        (8, 0, -300, -2),
        (19, 0, -1, -1),
        (20, 0, -1, 0),
        (27, 0, -5, 0),
        (8, 1, 252, 1),
        (8, 1, 251, 0),
        (8, 1, -253, -2),
    ],
)
def test_odd_shifts_are_as_chips_have_them(register: int, rounded: int, lane: int, expected: int) -> None:
    """Real chips give 0 where all bits leave, and round by half of the register: a shift by 8 adds 4."""
    chip = Chip(np.zeros(128), 0, 0, 0, 0, [register] * 16, [0] * 16, b"", 0)
    chip.set_lanes([lane] * 16, 20)
    chip.run("ee.srcmb.s8.qacc", [1, 2, rounded])
    assert chip.q[1].tolist() == [expected] * 16


def test_the_table_is_espressifs() -> None:
    path = outside("vector-unit/encodings.txt")
    rows = {line.split("|")[0]: line.split("|") for line in path.read_text().splitlines()}
    for instruction in INSTRUCTIONS:
        if instruction.name in rows:
            _, length, code, *operands = rows[instruction.name]
            places = [
                [int(bit.split(">")[1]) for bit in text.split(":", 1)[1].split("(")[0].split()] for text in operands
            ]
            found = [list(FIELDS[name].places) for name in instruction.operands]
            assert (instruction.bytes, instruction.code, found) == (int(length), int(code, 16), places), (
                instruction.name
            )
    assert sum(instruction.name in rows for instruction in INSTRUCTIONS) > 70
