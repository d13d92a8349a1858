"""Boards with less flash or PSRAM than their profile are refused before anything is written."""

from __future__ import annotations

from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.experiment.boards import MIB, Profile
from gossamer.hil import Contents, Port
from gossamer.hil.flash import flash_boards
from gossamer.hil.modules import check_module
from gossamer.toolchain import Toolchain
from tests.emu.conftest import chain  # noqa: F401
from tests.hil.rom import Rom
from tests.messages import mentions

# Of the ESP32-S3: the word of the eFuses with PSRAM_CAP in bits 3 and 4, and where the flash's JEDEC id is read.
PSRAM_CAP, SPI_W0 = 0x60007054, 0x60002058


def board(path: Path, psram_cap: int, flash_mb: int) -> Rom:
    pytest.importorskip("esptool", reason="esptool is not installed")
    rom = Rom(path)
    rom.registers |= {PSRAM_CAP: psram_cap << 3, SPI_W0: (19 + flash_mb.bit_length()) << 16 | 0x40C8}
    return rom


def test_only_what_the_loader_can_tell_is_refused() -> None:
    port, separate = Port("/dev/ttyACM0"), Profile(psram_bytes=8 * MIB)
    assert check_module(port, separate, {"flash_mb": 4, "psram_mb": 0}) == "N4"
    assert check_module(port, Profile.of("n16r8"), {"flash_mb": None, "psram_mb": None}) == "N?R?"
    with pytest.raises(RunError, match="2 MB of PSRAM.*N4R8"):
        check_module(port, separate, {"flash_mb": 4, "psram_mb": 2})
    with pytest.raises(RunError, match='has no PSRAM and 8 MB of flash, .* N16R8; .* module = "n8"'):
        check_module(port, Profile.of("n16r8"), {"flash_mb": 8, "psram_mb": 0})


@pytest.mark.long
def test_the_command_compares_a_board_with_a_module(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with board(tmp_path / "port", 2, 8) as rom:
        assert main(["board", "list", "--port", str(rom.path), "--module", "N4R2"]) == 0
        assert capsys.readouterr().out.split()[-1] == "N8R2"
        assert main(["board", "list", "--port", str(rom.path), "--module", "n8r8"]) == 2
        assert mentions(capsys.readouterr().err, "2 MB of PSRAM", "N8R8")
        assert main(["board", "list", "--port", str(rom.path), "--module", "n8r3"]) == 2
        assert mentions(capsys.readouterr().err, "unknown module; did you mean 'n8r", "Allowed: n4, ")


@pytest.mark.long
def test_no_board_is_flashed_if_one_lacks_its_psram(chain: Toolchain, tmp_path: Path) -> None:  # noqa: F811
    with board(tmp_path / "good", 1, 16) as good, board(tmp_path / "bad", 0, 16) as bad:
        ports = [Port(str(rom.path)) for rom in (good, bad)]
        contents = {
            port: Contents(node, b"image", bytes(32), (), Profile.of("n16r8")) for node, port in enumerate(ports)
        }
        with pytest.raises(RunError, match=r"^[^\n]*bad: has no PSRAM, but is declared as N16R8[^\n]*$"):
            flash_boards(contents, stub=False)
    assert good.written == bad.written == []
