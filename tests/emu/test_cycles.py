"""The cycle model: counts by hand from published timings, values against QEMU, and what it must refuse."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from gossamer import toolchain
from gossamer.native import core_sources
from gossamer.native.flags import NODE_FOLDERS
from gossamer.toolchain import SELFTEST, Image, ToolchainError
from gossamer.twin_emu.cycles import DEFAULT, IN_RAM, Board, Counts, link, run
from gossamer.twin_emu.cycles.chip import MODEL
from gossamer.util.selftest import judge
from tests.emu.conftest import BARE, PORT

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("chain")]

TABLE = ".section .rodata; .balign 64; table: .space 65536"
PRELOAD = "movi a3, 0x600C4040; s32i a2, a3, 4; movi a4, {lines}; s32i a4, a3, 8; movi a4, 1; s32i a4, a3, 0"
# Name -> a sequence, and its cycles by the Technical Reference Manual (table 1.7-2) or as measured on chips.
PUBLISHED = {
    "independent": ("l32i a4, a1, 0; add a5, a6, a6", 2),
    "load_use": ("l32i a4, a1, 0; add a5, a4, a4", 3),
    "taken_branch": ("beq a1, a1, 1f; .byte 0; 1:", 3),
    "dependent_floats": ("madd.s f0, f1, f1", 4),
    "four_float_sums": ("madd.s f0, f4, f4; madd.s f1, f4, f4; madd.s f2, f4, f4; madd.s f3, f4, f4", 4),
    "vector_load_use": ("ee.vld.128.ip q0, a1, 0; ee.vadds.s8 q1, q0, q0", 3),
    "vector_product_use": ("ee.vmul.s16 q1, q0, q0; ee.vadds.s16 q2, q1, q1", 3),
    "sum_after_sum": ("ee.vmulas.s8.accx.ld.ip q2, a1, 0, q0, q1", 1),
    "sum_of_the_last_load": ("ee.vmulas.s8.accx.ld.ip q0, a1, 0, q0, q1", 2),
}
REFUSED = {
    "syscall": (".byte 0, 0x50, 0", "unknown instruction 0x5000 "),
    "division_step": (".byte 0x70, 0x01, 0xfa", "unknown instruction 0xfa0170 "),  # div0.s
    "multiply_accumulate": (".byte 0x40, 0x13, 0x70", "unknown instruction"),
    "processor_id": (".byte 0x20, 0xeb, 0x03", "unknown instruction"),  # rsr.prid
    "vector_of_32_bits": (".byte 0x74, 0x00, 0x8e", "unknown instruction"),  # ee.vadds.s32
    "unaligned": ("addi a2, a1, 2; l32i a2, a2, 0", "unaligned access"),
    "null": ("movi a2, 0; ee.vld.128.ip q0, a2, 0", "outside the memory"),
    "flash_write": ("movi a2, table; s32i a2, a2, 0", "write to the flash"),
    "device": ("movi a2, 0x60004000; l32i a2, a2, 0", "unknown device register"),
    "zero": ("movi a2, 0; quou a2, a1, a2", "division by zero"),
}


def reads(count: int, step: int) -> str:
    return f"movi a3, {count}; loop a3, 1f; l32i a4, a2, 0; addi a2, a2, {step}; 1:"


def program(folder: Path, functions: dict[str, str]) -> Image:
    """Link a program that calls each function twice."""
    calls = "".join(f"call0 {name}; call0 {name}; .byte 0x3d, 0xf0; " for name in functions)  # nop.n: all align alike
    lines = [".text; .literal_position; .global main, gs_board_on_fault", ".align 4; gs_board_on_fault: main:"]
    lines += [
        f"{calls} j gs_board_stop",
        *(f".align 4; {name}: {body}; ret" for name, body in functions.items()),
        TABLE,
    ]
    (folder / "main.S").write_text("\n".join(lines) + "\n")
    return link([folder / "main.S"], folder / "main.elf")


@pytest.fixture(scope="module")
def image(tmp_path_factory: pytest.TempPathFactory) -> Image:
    functions = {f"{name}{n}": "; ".join([body] * n) for name, (body, _) in PUBLISHED.items() for n in (8, 16)}
    functions |= {f"loop{n}": f"movi a2, {n}; loop a2, 1f; add a3, a3, a3; 1:" for n in (10, 110)}
    functions["fitting"] = f"movi a2, table; {reads(4096, 4)}"
    functions["streaming"] = f"movi a2, table; {reads(16384, 4)}"
    busy = "movi a3, 2000; slli a3, a3, 5; loop a3, 2f; nop; 2:"
    functions["ahead"] = f"movi a2, table; {PRELOAD.format(lines=128)}; {busy}; {reads(1024, 4)}"
    functions["behind"] = f"movi a2, table; {busy}; {reads(1024, 4)}"
    return program(tmp_path_factory.mktemp("cycles"), functions)


def last(image: Image, root: str, board: Board = IN_RAM, *, cold: bool = False) -> Counts:
    return run(image, root, board, cold=cold, invocations=2).invocations[-1].counts


@pytest.mark.parametrize("name", PUBLISHED)
def test_sequences_take_their_published_cycles(image: Image, name: str) -> None:
    assert last(image, f"{name}16").cycles - last(image, f"{name}8").cycles == 8 * PUBLISHED[name][1]


def test_a_turn_of_a_hardware_loop_is_free(image: Image) -> None:
    assert last(image, "loop110").cycles - last(image, "loop10").cycles == 100


@pytest.mark.parametrize(
    ("board", "line_cycles"),
    [(DEFAULT, 266), (Board(line_bytes=64), 473), (Board(line_bytes=64, constants="psram"), 170)],
)
def test_a_table_larger_than_the_cache_arrives_at_the_published_rate(
    image: Image, board: Board, line_cycles: int
) -> None:
    counts, lines = last(image, "streaming", board), 65536 // board.line_bytes
    assert counts.data_lines == lines
    assert counts.cycles == pytest.approx(lines * line_cycles, rel=0.02)


def test_a_table_that_fits_waits_only_when_the_cache_is_cold(image: Image) -> None:
    assert last(image, "fitting", DEFAULT).cycles == last(image, "fitting").cycles
    assert last(image, "fitting", DEFAULT, cold=True).data_lines == 16384 // 32
    assert last(image, "streaming", Board(cache_kb=64)).data_lines == 0


def test_a_preload_hides_the_flash_behind_other_work(image: Image) -> None:
    ahead, behind = (last(image, name, DEFAULT, cold=True) for name in ("ahead", "behind"))
    assert ahead.data_lines == behind.data_lines == 128
    assert ahead.data_waits == 0 and behind.data_waits > 128 * 240


def test_the_profile_adds_up(image: Image) -> None:
    found = run(image, "streaming", DEFAULT, profile=True, sanitize=True).invocations[0]
    assert found.by_symbol(image) == {"streaming": found.counts}


@pytest.mark.parametrize("name", REFUSED)
def test_what_the_model_does_not_know_is_an_error(name: str, tmp_path: Path) -> None:
    body, said = REFUSED[name]
    with pytest.raises(ToolchainError, match=said):
        run(program(tmp_path, {"wrong": body}), "wrong", sanitize=True)


def test_the_self_test_of_the_arithmetic_passes_under_sanitizers(tmp_path: Path) -> None:
    """Its expected values come from gossamer.spec, and it uses most integer and floating-point instructions."""
    (tmp_path / "main.c").write_text(SELFTEST.read_text().replace("gs_board_wait();", ""))
    built = link([tmp_path / "main.c", *core_sources()], tmp_path / "s.elf", flags=toolchain.WIDE_LOADS)
    assert judge(run(built, "main", sanitize=True).written.decode("latin-1")).lines() == []


def test_every_vector_instruction_has_its_stages() -> None:
    codes, stages = (path.read_text() for path in (PORT / "gs_vector_codes.h", MODEL / "gs_chip_stages.h"))
    names = [line.split("(")[1].split(",")[0] for line in codes.splitlines() if "X(GS_" in line]
    assert {name for name in names if f"[{name}]" not in stages} == {"GS_MULSH", "GS_MULUH", "GS_SALT", "GS_SALTU"}


def test_the_model_compiles_without_warnings() -> None:
    warnings = "-Wall -Wextra -Wconversion -Wshadow -Wpedantic -Werror".split()
    folders = [f"-I{folder}" for folder in (PORT, BARE, *NODE_FOLDERS)]
    subprocess.run(["cc", "-std=c11", "-fsyntax-only", *warnings, *folders, *MODEL.glob("*.c")], check=True)
