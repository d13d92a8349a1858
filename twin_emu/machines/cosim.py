"""Speak on esp-emu's co-simulation bus, as a device on I2C that also drives pins.

Source: espressif/esp-emulator: proto/esp_cosim.proto, protocol 1, whose field numbers these are; HOST-INTERFACES.md,
"Co-simulation over TCP", for the frames; protobuf.dev, "Encoding".
"""

from __future__ import annotations

import io
import socket
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from gossamer.errors import RunError
from gossamer.twin_emu.machines.esp_emu_chip import MEND

_PROTOCOL: Final = 1
_I2C: Final = 1  # BusOp
_TIME, _REGISTER, _REGISTER_ACK, _GPIO_DRIVE, _BUS_REQUEST, _BUS_REPLY, _CHIP_RESET = 1, 4, 5, 6, 7, 8, 9
_NUMBER, _BYTES = 0, 2  # protobuf's wire types
_FIXED_BYTES: Final = {1: 8, 5: 4}  # of its others


@dataclass(frozen=True)
class Transfer:
    """Hold what the chip wrote on I2C, and how many bytes it reads then."""

    number: int
    written: bytes
    read_bytes: int


@dataclass(frozen=True)
class Event:
    """Say what happened so long after the chip's last reset; mostly nothing but that time has passed."""

    time_ns: int
    is_reset: bool
    transfer: Transfer | None  # the chip stands still until it is answered


class Bus:
    """Own a connection to the bus. All methods raise OSError: the emulator has ended, or is silent."""

    def __init__(self, line: socket.socket) -> None:
        self._line = line
        self._coming = line.makefile("rb")

    def close(self) -> None:
        """Leave the bus."""
        self._coming.close()
        self._line.close()

    def register(self, address: int, scl: int, sda: int, pins: Sequence[int]) -> None:
        """Become the device at an address, and the driver of pins. Raises RunError: the emulator refuses."""
        on_i2c = _field(2, _fields(address, scl, sda))
        on_pins = _field(1, _fields(sum(1 << pin for pin in set(pins))))
        self._send(_field(_REGISTER, _fields(_PROTOCOL, b"gossamer", on_i2c) + _field(3, on_pins)))
        while _REGISTER_ACK not in (message := self._receive()).parts:
            pass
        answer = _Message(message.parts[_REGISTER_ACK])
        is_accepted, reason = answer.numbers[5], answer.parts[6].decode("utf-8", "replace")
        if not is_accepted:
            raise RunError(f"it refuses the sensor: {reason}", "esp-emu", f"check address and pins; {MEND}")

    def wait(self) -> Event:
        """Return the next event."""
        message, transfer = self._receive(), None
        if _BUS_REQUEST in message.parts:
            request = _Message(message.parts[_BUS_REQUEST])
            i2c = _Message(request.parts[2])
            transfer = Transfer(request.numbers[1], written=i2c.parts[3], read_bytes=i2c.numbers[4])
        return Event(message.numbers[_TIME], _CHIP_RESET in message.parts, transfer)

    def answer(self, transfer: Transfer, read: bytes | None) -> None:
        """Say what the chip reads; None: the device does not acknowledge."""
        self._send(_field(_BUS_REPLY, _fields(transfer.number, read is not None, read or b"", _I2C)))

    def drive(self, time_ns: int, pin: int, level: bool) -> None:
        """Let a pin take a level at a time, unless the chip is reset before."""
        self._send(_field(_TIME, time_ns) + _field(_GPIO_DRIVE, _fields(pin, level)))

    def _send(self, message: bytes) -> None:
        self._line.sendall(len(message).to_bytes(4, "little") + message)

    def _receive(self) -> _Message:
        frame = _take(self._coming, int.from_bytes(_take(self._coming, 4), "little"))
        topic_bytes = int.from_bytes(frame[:2], "little")
        return _Message(frame[2 + topic_bytes :])


class _Message:
    """Hold a message's fields by their numbers; those that were not sent are 0, or empty."""

    def __init__(self, data: bytes) -> None:
        self.numbers: dict[int, int] = defaultdict(int)
        self.parts: dict[int, bytes] = defaultdict(bytes)
        rest = io.BytesIO(data)
        while rest.tell() < len(data):
            field, kind = divmod(_take_varint(rest), 8)
            if kind == _NUMBER:
                self.numbers[field] = _take_varint(rest)
            else:
                self.parts[field] = _take(rest, _FIXED_BYTES.get(kind) or _take_varint(rest))


def _fields(*values: int | bytes) -> bytes:
    """Write the fields 1, 2, ... of a message."""
    return b"".join(_field(field, value) for field, value in enumerate(values, 1))


def _field(field: int, value: int | bytes) -> bytes:
    if isinstance(value, int):
        return _varint(8 * field + _NUMBER) + _varint(value)
    return _varint(8 * field + _BYTES) + _varint(len(value)) + value


def _varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([128 + number % 128]) + _varint(number // 128)


def _take_varint(source: io.BufferedIOBase) -> int:
    (byte,) = _take(source, 1)
    return byte if byte < 128 else byte - 128 + 128 * _take_varint(source)


def _take(source: io.BufferedIOBase, len_bytes: int) -> bytes:
    data = source.read(len_bytes)
    if len(data) < len_bytes:
        raise ConnectionError("its bus connection was closed")
    return data
