"""The real esptool writes the firmware to a mock loader, and an emulated chip boots that flash through its mask ROM."""

import re
from functools import partial

import pytest

from gossamer import twin_sim
from gossamer.hil import Port
from gossamer.hil.bench import Contents
from gossamer.hil.flash import flash_board, flash_boards
from gossamer.hil.stream import GREETING
from gossamer.link import Coordinator, Patience
from gossamer.spec.constants import COORDINATOR, MessageType
from gossamer.spec.wire import CobsStream, cobs_encode, fragment_message, pack_frame
from gossamer.toolchain import esp32s3
from gossamer.util.selftest import judge
from tests.emu.rom_chip import boot
from tests.hil.rom import Rom
from tests.link_fakes import KEY, FakeLine, FakeNode, small_job

pytest.importorskip("labwired", reason="labwired is not installed")
pytest.importorskip("serial")
pytest.importorskip("esptool", reason="esptool is not installed")

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("chain")]

NODE = 1
SENSOR_TEXT = b"$GPTXT,01,01,02,fix weak? sats poor*3B\r\n"
VECTOR_GROUPS = ["matrices", "leaky_relu"]  # labwired lacks their instructions.


@pytest.fixture(scope="module")
def job(tmp_path_factory):
    sections = {"data": {"samples_per_node": 5, "test_max": 3}, "policy": {"name": "local"}}
    return small_job(tmp_path_factory.mktemp("job"), nodes=2, rounds=1, train={"batch": 3}, **sections)


def flash_node(job, folder):
    with Rom(folder / "port") as loader:
        flash_boards({Port(str(loader.path)): Contents(NODE, job.image, KEY)})
    return bytes(loader.flash)


@pytest.fixture(scope="module")
def node_flash(chain, job, tmp_path_factory):
    return flash_node(job, tmp_path_factory.mktemp("node"))


def coded(frame):
    return b"\0" + cobs_encode(frame) + b"\0"


def empty_message(kind, source, destination, key=KEY):
    (frame,) = fragment_message(kind, source, destination, 0, 1, b"", 1024, auth=True)
    return coded(pack_frame(frame, key))


def lines_with_the_next_hello(chip):
    """Skip to the node's next HELLO, and return on how many lines it came. Each copy has two zeros."""
    chip.settle()
    before = chip.output.count(0)
    milliseconds_at = esp32s3.build_node().symbols["polls"][0]
    chip.sim.write_u32(milliseconds_at, chip.sim.read_u32(milliseconds_at) + 2000)
    chip.settle()
    return (chip.output.count(0) - before) / 2


def test_the_node_boots_and_greets_on_both_lines_until_the_pc_answers(node_flash, tmp_path):
    with boot(node_flash, tmp_path, with_usb=True) as chip:
        chip.send(b"\xff" + SENSOR_TEXT * 4)
        chip.run_until(lambda output: output.count(0) == 2 * 4, within_ms=15)  # its description and HELLO
        chip.send(GREETING)
        chip.send(empty_message(MessageType.HELLO, NODE, COORDINATOR))  # an echo
        chip.send(empty_message(MessageType.WELCOME, COORDINATOR, NODE, key=bytes(32)))
        chip.send(empty_message(MessageType.WELCOME, COORDINATOR, NODE + 1))
        chip.send(empty_message(MessageType.WELCOME, NODE + 1, NODE))
        assert lines_with_the_next_hello(chip) == 2
        chip.send(empty_message(MessageType.WELCOME, COORDINATOR, NODE))  # The node drops it, and keeps saying HELLO.
        assert lines_with_the_next_hello(chip) == 1


@pytest.mark.parametrize(("offset", "complaint"), [(0, b"invalid header"), (12, b"Invalid chip id")])
def test_the_rom_refuses_a_wrong_image_header(offset, complaint, node_flash, tmp_path):
    flash = bytearray(node_flash)
    flash[offset] ^= 1
    with boot(flash, tmp_path) as chip:
        chip.run_until(lambda output: complaint in output, within_ms=3)
    assert b"load:" not in chip.output


def test_the_self_test_passes_the_groups_without_vector_instructions(tmp_path):
    program = esp32s3.write_program(esp32s3.build_selftest(), tmp_path)
    with Rom(tmp_path / "port") as loader:
        flash_board(Port(str(loader.path)), [(0, str(program))], 115200, True, lambda port, text: None)
    with boot(loader.flash, tmp_path) as chip:
        chip.send(SENSOR_TEXT)
        chip.run_until(lambda output: b"entry 0x" in output, within_ms=5)
        chip.settle()
        assert b"selftest" not in chip.output  # It gives the PC a second to greet it.
        chip.send(GREETING)
        with pytest.raises(RuntimeError):
            chip.run_until(lambda output: b"selftest ends" in output, within_ms=60)
    verdict = judge(chip.output.decode("latin-1"))
    assert (verdict.broken, verdict.missing) == ({}, VECTOR_GROUPS)


class OneChip(FakeLine):
    """A transport to the node on the chip. The other node is a fake that only answers."""

    def __init__(self, job, chip):
        super().__init__([FakeNode(number, job, lambda node, round_: []) for number in range(len(job.shards))])
        self.mute = {NODE}
        self._chip = chip
        self._frames = CobsStream(4096)

    def clock_s(self):
        return self._chip.sim.time

    def send(self, node, frames):
        if node == NODE:
            self._chip.send(b"".join(map(coded, frames)))
        else:
            super().send(node, frames)

    def receive(self, timeout_s):
        came = super().receive(0)
        deadline_s = self.clock_s() + timeout_s
        while not came and self.clock_s() < deadline_s:
            came = [(NODE, frame) for frame in self._frames.feed(self._chip.step())]
        return came


def test_a_round_has_the_bits_of_the_simulator(job, tmp_path, monkeypatch):
    monkeypatch.setattr(esp32s3, "build_node", partial(esp32s3.build_node, wide_loads=False))  # for labwired
    with boot(flash_node(job, tmp_path), tmp_path) as chip:
        line = OneChip(job, chip)
        coordinator = Coordinator(job, line, KEY, Patience(0.03), line.clock_s)
        coordinator.start(0)
        found = dict(coordinator.round(0)[NODE])
    with twin_sim.open_place(job, "sim", "numpy", tmp_path) as place:
        place.start(0)
        expected = dict(place.round(0)[NODE])
    assert re.search(rb"ESP32-S3, MAC [0-9a-f]{12}, +\d+ kHz measured", chip.output)
    assert found.pop("ticks")[1] > 10_000  # cycles of training
    del expected["ticks"]
    assert found == expected
