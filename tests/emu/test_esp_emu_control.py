"""How esp-emu is started and its flash is read, with stand-ins for its process and its ports."""

import io
import itertools
from unittest.mock import MagicMock, Mock

import pytest

from gossamer.errors import RunError
from gossamer.link.lines import NodeLog
from gossamer.twin_emu.machines import esp_emu, esp_emu_chip, espressif
from tests.emu.stand_ins import Clock, image, replace_in
from tests.link_fakes import small_job


@pytest.fixture
def start(monkeypatch, tmp_path):
    """Return what starts a chip. The free ports are 1, 2, ..., and port n is opened after n seconds."""
    clock = Clock(monkeypatch, esp_emu_chip)

    def start(foreign=(), status=None, ports=None):
        def is_open(port):
            return status is None and clock.passed_s >= port

        start.popen = Mock(return_value=Mock(returncode=status, poll=lambda: status))
        replace_in(monkeypatch, esp_emu_chip, "subprocess", Popen=start.popen)
        monkeypatch.setattr(esp_emu_chip, "free_port", iter(ports or itertools.count(1)).__next__)
        monkeypatch.setattr(esp_emu_chip, "is_taken", lambda port: port in foreign or is_open(port))
        monkeypatch.setattr(esp_emu_chip, "listens", lambda pid, port: port not in foreign and is_open(port))
        monkeypatch.setattr(esp_emu_chip, "esp_emu_version", lambda _: "esp-emu 1.3.0")
        return esp_emu_chip.Chip("esp-emu", tmp_path / "flash", tmp_path, NodeLog(tmp_path / "log"))

    start.clock = clock
    return start


def test_a_chip_is_awaited_on_both_ports_and_gets_others_at_once_if_one_is_taken(start, tmp_path):
    start(foreign={2})
    assert start.clock.passed_s == pytest.approx(4, abs=0.05) and start.popen.call_count == 2
    assert " ".join(start.popen.call_args.args[0]) == (
        f"esp-emu --chip esp32s3 --firmware {tmp_path / 'flash'} --net user,restrict=yes"
        " --uart-tcp 127.0.0.1:3 --control-tcp 127.0.0.1:4"
    )


@pytest.mark.parametrize(
    ("given", "waited_s", "said"),
    [
        ({"status": 2}, 0, "1.3.0 ended with status 2; it said: nothing"),
        ({"ports": [100, 200]}, 60, "does not listen"),
        ({"foreign": range(99)}, 0, "ports in use"),
    ],
)
def test_a_chip_that_does_not_start_is_explained(start, given, waited_s, said):
    with pytest.raises(RunError, match=said):
        start(**given)
    assert start.clock.passed_s == pytest.approx(waited_s, abs=0.05)


def test_the_flash_is_read_over_the_control_channel(start, tmp_path, monkeypatch):
    chip, channel = start(), MagicMock()
    replace_in(monkeypatch, esp_emu_chip, "socket", create_connection=lambda *_: channel)
    channel.__enter__.return_value = channel
    channel.sendall.side_effect = lambda _: (tmp_path / "read.bin").write_bytes(b"abc")
    channel.makefile.side_effect = map(io.StringIO, ["ok\n", "ok\n", "err: outside the flash\n", ""])
    assert chip.read_flash(4096, 3) == b"abc"
    channel.sendall.assert_called_once_with(b"read-region 0x1000 0x3 read.bin\n")
    for said in "3 of 4 bytes", "outside the flash", "answers ``":
        with pytest.raises(RunError, match=said):
            chip.read_flash(4096, 4)


def test_checkpoints_are_read_from_the_running_chip_and_are_in_the_next_flash(tmp_path, monkeypatch):
    program = image(gs_identity_offset=0xF0000, gs_experiment_offset=0x100000, gs_checkpoints_offset=0x300000)
    replace_in(monkeypatch, espressif, "esp32s3", build_node=lambda rules: program)
    monkeypatch.setattr(espressif.ChipPlace, "blank", lambda _: b"program")
    job = small_job(tmp_path, nodes=2, emu={"machine": "esp32s3"})
    chip = Mock(read_flash=lambda at, count, *_: f"{count:#x} bytes at {at:#x}".encode())
    monkeypatch.setattr(esp_emu, "find_esp_emu", lambda: "/opt/esp-emu")
    monkeypatch.setattr(esp_emu, "esp_emu_version", lambda emulator: f"{emulator} 1.3.0")
    with esp_emu.EspEmuPlace(job, tmp_path) as place:
        place._lines, place._chips, place.keep = MagicMock(__contains__=lambda _, node: node == 1), {1: chip}, Mock()
        (tmp_path / "state").mkdir()
        place.fill()
        place.save()
        place.fill()
        other, flash = (place.flash(node).read_bytes() for node in range(2))
        assert place.facts["emulator"] == "/opt/esp-emu 1.3.0"
    assert len(flash) == 4 << 20 and flash.startswith(b"program\xff") and flash[0xF0000:0xF0005] == b"GSID\1"
    assert flash[0x100000:0x300000].rstrip(b"\xff") == job.image.rstrip(b"\xff")
    assert [part[0x300000:].rstrip(b"\xff") for part in (other, flash)] == [b"", b"0x100000 bytes at 0x300000"]
