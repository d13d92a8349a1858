"""The report of `codegen --target esp32s3 --check`, from timings that are made up."""

from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from gossamer.codegen.esp32s3.cores import Split
from gossamer.codegen.lower import Call, Function, Struct
from gossamer.codegen.program import Settings
from gossamer.twin_emu.cycles import Board, Counts, Layer, Timing
from gossamer.twin_emu.cycles import report as reporting
from gossamer.twin_emu.cycles.frame import FrameTiming, Source
from tests.messages import mentions

BOARD = Board(flash="dio", clock_mhz=160)
RAM_BYTES = 416 * 1024


def call(kind, index, name, assembly=None):
    parameters = Struct("t", {"run": Mock(Function, text=assembly)} if assembly else {})
    return Mock(kind, operator=Mock(index=index, kind=name, output=Mock(shape=(1, 4))), parameters=parameters)


CALLS = [call(Split, 0, "DEPTHWISE_CONV_2D", " ee.zero.q q0"), call(Call, 1, "ADD", " ret"), call(Call, -1, "PAD")]


@pytest.fixture
def report(monkeypatch):
    def time_job(job, board, invocations, second_core, preloads=True, inputs_in_psram=False):
        assert second_core == (job.program.settings.cores == 2)
        cycles = [60_000, 50_000, 9000] if board.constants == "ram" else [100_000, 40_000, 12_000]
        total = 16_000_000 if not preloads else 320_000 if inputs_in_psram else 160_000 if board == BOARD else 120_000
        return Timing([], Counts(total), Counts(480_000), [*map(Layer, CALLS, map(Counts, cycles), strict=True)], {})

    def report(arena_bytes=1000, fast_bytes=200, preloads=(), **settings):
        program = SimpleNamespace(settings=Settings(**settings), file="m", ends=None, psram=Mock(peak_bytes=0))
        program.arena, program.graph = Mock(peak_bytes=arena_bytes), Mock(inputs=[Mock(bytes=64)])
        program.placement = Mock(fast_bytes=fast_bytes, preloads=preloads)
        return reporting.report(Mock(program=program), BOARD, 3)

    monkeypatch.setattr(reporting, "time_job", time_job)
    return report


def test_the_table_has_each_operators_cycles_and_its_wait_for_flash(report):
    lines = list(report().lines())
    first = next(at for at, line in enumerate(lines) if line.startswith("operator"))
    table = lines[first : first + 7]
    assert [" ".join(line.split()) for line in table[1:]] == [
        "0 DEPTHWISE_CONV_2D 1x4 vectors, 2 cores 100,000 62.5% 40,000",
        "1 ADD 1x4 assembly 40,000 25.0% 0",
        "PAD 1x4 portable C 12,000 7.5% 3,000",
        "between operators 8,000 5.0%",
        "total 160,000 100.0%",
        "of which portable C 12,000 7.5%",
    ]
    assert {line.index("%") for line in table[1:]} == {table[0].index("share") + 4}


@pytest.mark.parametrize(("cores", "how"), [(1, "modelled"), (2, "estimated for two cores")])
def test_the_times_are_at_each_boards_own_clock(report, cores, how):
    assert [line.strip() for line in report(preloads=[1], psram=True, cores=cores).lines()][:5] == [
        f"time             1.00 ms at 160 MHz, {how}: DIO flash, 32 KB data cache",
        "3.00 ms with empty caches",
        "100 ms without the preload of constants",
        "2.00 ms with the input in octal PSRAM",
        "0.500 ms at 240 MHz with QIO flash, 32 KB data cache",
    ]


@pytest.mark.parametrize(
    ("arena_bytes", "fast_bytes", "moved_cycles", "is_too_large"),
    [(RAM_BYTES, 0, None, False), (RAM_BYTES, 1, 320_000, False), (RAM_BYTES + 1, 0, 320_000, True)],
)
def test_scarce_ram_is_told_and_the_input_is_timed_in_psram(
    report, arena_bytes, fast_bytes, moved_cycles, is_too_large
):
    found = report(arena_bytes, fast_bytes)
    assert (found.cycles_with_input_in_psram, found.cycles) == (moved_cycles, 120_000)
    assert mentions(found.lines(), "64 bytes", f"{arena_bytes + fast_bytes:,} bytes")
    assert mentions(found.lines(), "does not fit") == is_too_large


@pytest.mark.parametrize(("boxes", "from_ram", "from_psram"), [(None, 176_000, 512_000), (8000, 184_000, 520_000)])
def test_a_frame_from_psram_meets_empty_caches(report, boxes, from_ram, from_psram):
    found = replace(report(), frame=FrameTiming(Source(), 16_000, 32_000, boxes))
    assert found.values()["frame"].items() >= {"cycles": from_ram, "cycles_from_psram": from_psram}.items()
    parts = ["0.100 ms to read", *(["0.050 ms to decode"] if boxes else [])]
    assert mentions(found.lines(), f"{from_ram / 160_000:.2f} ms from a frame of 320 x 240", *parts)
