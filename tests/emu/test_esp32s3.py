"""The node on the bare ESP32-S3: its images, and its first words in an emulator of the chip."""

from __future__ import annotations

import re
import struct
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.toolchain import Toolchain, esp32s3
from tests.link_fakes import small_job
from tests.messages import mentions

pytestmark = pytest.mark.long


def test_the_program_stays_in_the_memory_that_the_rom_leaves(chain: Toolchain) -> None:
    image = esp32s3.build_node()
    symbols = {name: address for name, (address, _) in image.symbols.items()}
    assert 0x40374000 <= symbols["gs_entry"] < 0x40378000
    assert symbols["gs_vectors"] % 1024 == 0
    data_at = symbols["gs_bss_start"] - image.data_bytes - image.constant_bytes
    assert data_at == 0x40374000 + image.text_bytes - 0x6F0000  # the two buses show the same SRAM this far apart
    assert symbols["gs_stack_top"] < 0x3FCD7E00  # below the buffers of the ROM's download mode
    assert data_at + symbols["gs_data_bytes"] == symbols["gs_memory_end"] == 0x3FCED700  # up to the ROM's variables


def test_the_digits_node_leaves_half_of_the_memory(
    chain: Toolchain, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    pytest.importorskip("esptool", reason="esptool is not installed")
    example = Path(__file__).parents[2] / "examples" / "digits_gist.toml"
    assert main(["board", "build", str(example), "--target", "esp32s3", "-o", str(tmp_path)]) == 0
    lines = capsys.readouterr().out.splitlines()
    rows = {line[:28].strip(): int(line[28:38].replace(",", "")) for line in lines[:6]}
    assert [line.split()[0] for line in lines[-5:]] == ["0x000000", "0x0f0000", "0x100000", "0x300000", "0x400000"]
    parts = ("constants, data, bss, stack", "experiment image, its copy", "arena, line")
    assert sum(rows[name] for name in parts) == rows["data memory in all"]
    assert rows["text"] + rows["data memory in all"] < 512 * 1024 // 2
    assert main(["board", "build", str(example), "--target", "esp32s3", "--set", "model.layers=[64, 300, 10]"]) == 2
    assert mentions(capsys.readouterr().err, "bytes more", "for data")


def test_images_are_valid_and_repeat(chain: Toolchain, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    cmds = pytest.importorskip("esptool.cmds", reason="esptool is not installed")
    job = small_job(tmp_path)
    for name in ("a", "b"):
        assert (
            main(["board", "build", str(tmp_path / "small.toml"), "--target", "esp32s3", "-o", str(tmp_path / name)])
            == 0
        )
    for file in ("gossamer-s3.bin", "gossamer-s3-flash.bin"):
        assert (tmp_path / "a" / file).read_bytes() == (tmp_path / "b" / file).read_bytes()
    capsys.readouterr()
    cmds.image_info(str(tmp_path / "a/gossamer-s3.bin"))
    assert "(valid)" in capsys.readouterr().out
    flash = (tmp_path / "a/gossamer-s3-flash.bin").read_bytes()
    assert flash[0x100000 : 0x100000 + len(job.image)] == job.image
    assert set(flash[0xF0000:0x100000]) == {0xFF}  # nobody's
    magic, segments, _, _, entry = struct.unpack_from("<BBBBI", flash)
    assert (magic, segments <= 16, entry) == (0xE9, True, esp32s3.build_node().symbols["gs_entry"][0])


@pytest.mark.parametrize(("clock_mhz", "divider"), [(160, 1), (240, 2)])
def test_it_boots_and_says_what_it_is(chain: Toolchain, clock_mhz: int, divider: int) -> None:
    labwired = pytest.importorskip("labwired", reason="labwired is not installed")
    with labwired.Sim(str(esp32s3.build_node(clock_mhz).elf), chip="esp32s3") as board:
        with pytest.raises(RuntimeError, match="cause=0"):  # how it meets the halt of a node without an identity
            board.run_for("20ms")
        said = board.read_uart_bytes()
        assert (board.read_u32(0x600C0010) & 7, board.read_u32(0x600C0060) & 0xFFF) == (4 | divider, 1 << 10)
    told = re.search(rb"ESP32-S3, MAC [0-9a-f]{12}, +(\d+) kHz measured", said)
    assert told is not None and 239_500 < int(told[1]) < 240_500  # whatever is chosen: the emulator has one clock
    assert b"no identity in flash" in said
