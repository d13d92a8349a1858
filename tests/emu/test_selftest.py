"""The self-test: chips that are right pass, and of one that is not it says which assumption breaks."""

from __future__ import annotations

import struct
import zlib
from pathlib import Path

import numpy as np
import pytest

from gossamer.bundling import flatten_includes
from gossamer.native import FIRMWARE, core_sources
from gossamer.spec import rng
from gossamer.toolchain import SELFTEST, WIDE_LOADS, Toolchain, build_image, run_image
from gossamer.twin_emu.checks.selftest import on_qemu
from gossamer.util.selftest import GROUPS, expected, judge
from tests.emu.conftest import BARE, PORT, RUN_TIME

pytestmark = pytest.mark.long


def test_the_emulated_processor_passes(chain: Toolchain) -> None:
    verdict = judge(on_qemu())
    assert verdict.lines() == [] and verdict.passed


def test_expected_values_are_those_of_scalar_arithmetic() -> None:
    """A second reading of the vectors, one by one, in double: sums and products of two floats are exact there."""
    u = [int(word) for word in rng.draws(20 | 26 << 32, 1002, 0, 0, np.arange(3 * 128))]
    near = [struct.unpack("<f", struct.pack("<I", w & 0x807FFFFF | 120 + (w >> 23 & 15) << 23))[0] for w in u]
    sums = [struct.pack("<f", near[3 * i] + near[3 * i + 1]) for i in range(128)]
    assert expected("add") == [zlib.crc32(b"".join(sums[at : at + 64])) for at in range(0, 128, 64)]
    assert all(len(set(expected(name))) == 2 for name in GROUPS)  # no group is constant


@pytest.mark.parametrize(
    ("flags", "broken"),
    [
        (["-Dgs_expf(x)=((x)*0.999f)"], {"exp"}),
        (["-Dgs_rintf(x)=((float)(int32_t)(x))"], {"round_to_even"}),
        (["-Dgs_sqrtf(x)=((x)*0.5f)"], {"square_root"}),
    ],
)
def test_what_is_broken_is_named(chain: Toolchain, tmp_path: Path, flags: list[str], broken: set[str]) -> None:
    spoiled = tmp_path / "main.c"
    text = SELFTEST.read_text()
    at = text.index("#define VERSION")
    macros = "".join(f"#undef {name.split('(')[0]}\n#define {name} {body}\n" for name, body in map(_macro, flags))
    spoiled.write_text(text[:at] + macros + text[at:])
    image = build_image(
        chain, [spoiled, *RUN_TIME, *core_sources()], PORT / "link.ld", tmp_path / "s.elf", include=[BARE]
    )
    verdict = judge(run_image(image, timeout_s=60).decode("latin-1"))
    assert set(verdict.broken) == broken and not verdict.passed
    (line,) = verdict.lines()
    assert "results 0 to 63 differ; broken: " in line


def test_a_wide_store_in_another_order_is_named(chain: Toolchain, tmp_path: Path) -> None:
    for source in SELFTEST, *FIRMWARE.glob("node/nn/esp32s3/gs_loops*.h"):
        (tmp_path / source.name).write_bytes(flatten_includes(source.read_bytes()))
    loops = tmp_path / "gs_loops_xtensa.h"
    loops.write_text(loops.read_text().replace("stf.128.ip f13, f12, f11, f10", "stf.128.ip f10, f11, f12, f13"))
    sources = [tmp_path / SELFTEST.name, *RUN_TIME, *core_sources()]
    image = build_image(chain, sources, PORT / "link.ld", tmp_path / "s.elf", include=[BARE], flags=WIDE_LOADS)
    (line,) = judge(run_image(image, timeout_s=60).decode("latin-1")).lines()
    assert line.startswith("leaky_relu: results 0 to 63 differ") and "ee.stf.128" in line


def test_only_the_first_version_may_lack_the_stores(chain: Toolchain) -> None:
    text = "\n".join(line for line in on_qemu().split("\n") if "leaky_relu" not in line)
    assert judge(text).missing == ["leaky_relu"]
    assert judge(text.replace("selftest 2 begins", "selftest 1 begins")).passed


def _macro(flag: str) -> tuple[str, str]:
    name, body = flag.removeprefix("-D").split("=", 1)
    return name, body


def test_what_is_missing_is_told() -> None:
    assert judge("").missing == list(GROUPS)
    whole = "selftest 1 begins\n" + "\n".join(
        f"{name} {' '.join(f'{crc:08x}' for crc in expected(name))}" for name in GROUPS
    )
    assert judge(whole).lines() == ["the self-test did not finish"]
    assert judge("noise" + whole + "\0\nselftest ends\nselftest 1 begins\nphilox 0").passed
    assert judge(whole.replace("hmac", "hm\xffac") + "\nselftest ends").lines() == ["hmac: no result was received"]


@pytest.mark.slow
def test_the_chip_in_an_emulator_passes(chain: Toolchain) -> None:
    labwired = pytest.importorskip("labwired", reason="labwired is not installed")
    from gossamer.hil.stream import GREETING
    from gossamer.toolchain import esp32s3

    said = b""
    # labwired 0.25 lacks ee.ldf.128, and its lsxp and ssxp increment before the access instead of after it.
    image = esp32s3.build_selftest(wide_loads=False)
    with labwired.Sim(str(image.elf), chip="esp32s3") as board:
        board.send_bytes(GREETING)  # chooses the UART
        for _ in range(200):
            try:
                board.run_for("1ms")
            except RuntimeError:  # how it meets the restart at the end
                said += board.read_uart_bytes()
                break
            said += board.read_uart_bytes()
            if b"selftest ends" in said:
                break
    text = said.decode("latin-1")
    assert judge(text).lines() == []
