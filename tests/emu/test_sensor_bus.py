"""The messages on esp-emu's co-simulation bus, and when a trace reaches the sensor and the pins."""

import socket
import struct
from contextlib import closing
from types import SimpleNamespace
from unittest.mock import Mock

import numpy as np
import pytest

from gossamer.errors import RunError
from gossamer.twin_emu import sensor
from gossamer.twin_emu.machines.cosim import Bus, Event, Transfer
from tests.emu.esp_emu_bus import ACCEPTED, CHIP_RESET, CLOCK_SYNC, NEWER, REFUSED, REGISTER

MS = 1_000_000


def bus_that_hears(*messages):
    """Return a bus on which these messages come, and the emulator's end of it."""
    ours, theirs = socket.socketpair()
    theirs.sendall(b"".join(struct.pack("<IH", 5 + len(message), 3) + b"SIM" + message for message in messages))
    theirs.shutdown(socket.SHUT_WR)
    return closing(Bus(ours)), theirs


def test_what_the_device_sends():
    """In protobuf, 128 is 80 01, and 300 is ac 02."""
    opened, theirs = bus_that_hears(CLOCK_SYNC, ACCEPTED, REFUSED)
    with opened as bus, theirs:
        bus.register(0x68, 9, 8, [0])
        assert theirs.recv(100) == b"\x1e\0\0\0" + REGISTER
        bus.drive(300, 21, True)
        assert theirs.recv(100) == bytes.fromhex("09000000 08ac02 3204 0815 1001")
        bus.answer(Transfer(128, b"", 2), b"\xab\xcd")
        assert theirs.recv(100) == bytes.fromhex("0d000000 420b 088001 1001 1a02abcd 2001")
        bus.answer(Transfer(127, b"", 2), None)
        assert theirs.recv(100) == bytes.fromhex("0a000000 4208 087f 1000 1a00 2001")
        with pytest.raises(RunError, match="pin 0 is taken"):
            bus.register(0x68, 9, 8, [0])


def test_what_the_chip_sends():
    request = bytes.fromhex("08808001 3a0c 0805 1208 1068 1a023b01 2006")
    opened, theirs = bus_that_hears(b"\x08\xac\x02" + NEWER + CLOCK_SYNC, CHIP_RESET, request)
    with opened as bus, theirs:
        assert bus.wait() == Event(300, False, None)
        assert bus.wait() == Event(0, True, None)
        assert bus.wait() == Event(16384, False, Transfer(5, b"\x3b\x01", 6))
        with pytest.raises(ConnectionError):
            bus.wait()


def test_a_trace_is_played_through_a_reset(tmp_path, monkeypatch):
    """A reading holds for two periods of 10 ms. Pin 2 is driven one second ahead, in the time since the last reset."""
    trace = SimpleNamespace(
        ms=np.array([5, 15, 25, 1500, 2000, 2600, 3000], np.uint32),
        readings=np.arange(10, 17, dtype=np.int16)[:, None],
        is_read=np.array([1, 1, 0, 1, 1, 1, 1], bool),
        pins=np.array([4, 5, 3, 4, 1, 6, 4], np.uint64),
    )
    steps = [
        (77, "idle", []),  # before the reset that gives it power
        (0, "reset", [(0, 2, True), (25 * MS, 2, False)]),
        (4, "read", [None]),
        (5, "read", [[10]]),
        (35, "read", [[11]]),
        (36, "read", [None]),
        (499, "idle", []),
        (500, "idle", [(1500 * MS, 2, True)]),
        (2100, "idle", [(2000 * MS, 2, False), (2600 * MS, 2, True)]),
        (1, "reset", [(1 * MS, 2, False), (501 * MS, 2, True)]),  # The chip's zero is now 2,099 ms of the trace.
        (901, "read", [[16]]),
        (902, "read", []),
    ]
    sent = []

    def wait():
        ms, what, _ = steps[len(sent)]
        sent.append([])
        return Event(ms * MS, what == "reset", Transfer(1, b"\x3b", 2) if what == "read" else None)

    bus = Mock(wait=wait, drive=lambda *drive: sent[-1].append(drive), answer=lambda _, read: sent[-1].append(read))
    chip = Mock()
    monkeypatch.setattr(sensor, "need_esp_emu", lambda: "esp-emu")
    monkeypatch.setattr(sensor, "Chip", lambda *_, **__: chip)
    monkeypatch.setattr(sensor, "Bus", lambda _: bus)
    (tmp_path / "flash").touch()
    device = sensor.Sensor(address=0x68, scl=9, sda=8, rate_hz=100, answer=lambda written, count, now: now)
    assert sensor.play(tmp_path / "flash", trace, device, [2]) == 5
    assert sent == [expected for _, _, expected in steps]
    assert [call.args for call in chip.order.call_args_list] == [("en low",), ("en high",)]
    bus.register.assert_called_once_with(0x68, 9, 8, [2])
