"""The hardware loops of tuned training (gs_loops_xtensa.h) keep every bit on the emulated chip."""

from __future__ import annotations

import pytest

from gossamer import toolchain
from gossamer.twin_emu.firmware import PORT, RUN_TIME
from tests.core.tuned import SOURCES, TUNED, Cases

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def cases(tmp_path_factory: pytest.TempPathFactory) -> Cases:
    return Cases(tmp_path_factory.mktemp("tuned"))


@pytest.mark.parametrize("flags", [toolchain.WIDE_LOADS, TUNED], ids=["wide loads", "plain loads"])
def test_the_hardware_loops_keep_every_bit(cases: Cases, flags: tuple[str, ...], chain: toolchain.Toolchain) -> None:
    sources, folder = [*RUN_TIME, *SOURCES], cases.folder
    image = toolchain.build_image(
        chain, sources, PORT / "link.ld", folder / "a.elf", include=[toolchain.BARE, folder], flags=flags
    )
    assert not cases.differing(toolchain.run_image(image, timeout_s=300))
