"""The node on the bare ESP32-S3: its images, and its first words in an emulator of the chip."""

from __future__ import annotations

import re
import struct
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

from gossamer import twin_sim
from gossamer.cli import main
from gossamer.job import Job
from gossamer.link import Coordinator, Patience
from gossamer.spec.wire import CobsStream, cobs_encode
from gossamer.toolchain import Image, Toolchain, esp32s3, pack_identity
from tests.link_fakes import KEY, FakeLine, FakeNode, small_job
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


class OneBoard(FakeLine):
    """Carry frames to nodes that only speak, and to one on an emulated ESP32-S3, whose RAM is filled as if by JTAG."""

    def __init__(self, job: Job, node: int, board: Any, image: Image) -> None:
        super().__init__([FakeNode(number, job, lambda node, round_: []) for number in range(len(job.shards))])
        self.mute = {node}
        self._node, self._board = node, board
        self._frames = CobsStream(4096)
        symbols = {name: address for name, (address, _) in image.symbols.items()}
        image_at = (symbols["gs_memory_end"] - len(job.image)) // 16 * 16
        self._write(symbols["gs_identity"], pack_identity(node, len(job.image), KEY))
        self._write(image_at, job.image)
        self._write(symbols["gs_experiment_loaded"], struct.pack("<I", image_at))

    def _write(self, address: int, data: bytes) -> None:
        for at in range(0, len(data), 4):
            self._board.write_u32(address + at, int.from_bytes(data[at : at + 4], "little"))

    def send(self, node: int, frames: Sequence[bytes]) -> None:
        if node != self._node:
            super().send(node, frames)
            return
        for frame in frames:
            self._board.send_bytes(b"\0" + cobs_encode(frame) + b"\0")

    def receive(self, timeout_s: float) -> Sequence[tuple[int, bytes]]:
        if came := super().receive(0):
            return came
        deadline_s = time.monotonic() + timeout_s
        while time.monotonic() < deadline_s:
            self._board.run_for("500us")
            if frames := self._frames.feed(self._board.read_uart_bytes()):
                return [(self._node, frame) for frame in frames]
        return ()


@pytest.mark.slow
def test_a_round_in_an_emulator_of_the_chip_has_the_simulations_bits(chain: Toolchain, tmp_path: Path) -> None:
    labwired = pytest.importorskip("labwired", reason="labwired is not installed")
    job = small_job(tmp_path, nodes=40, rounds=1, policy={"name": "local"}, link={"mtu_bytes": 256})
    image = esp32s3.build_node(wide_loads=False)  # labwired lacks ee.ldf.128
    with labwired.Sim(str(image.elf), chip="esp32s3") as board:
        coordinator = Coordinator(job, OneBoard(job, 3, board, image), KEY, Patience(300.0), time.monotonic)
        coordinator.start(0)
        found = coordinator.round(0)[3]
    with twin_sim.open_place(job, "sim", "numpy", tmp_path) as place:
        place.start(0)
        expected = place.round(0)[3]
    ours, theirs = ({name: row[name] for name in row if name != "ticks"} for row in (found, expected))  # type: ignore[literal-required]
    assert ours == theirs
    assert found["ticks"][1] > 10_000  # cycles of training
