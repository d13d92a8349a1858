"""Write `fleet.device` as `gs_device_setup_t` of firmware/port/devices/gs_devices.h."""

from __future__ import annotations

import re
import struct
from collections.abc import Sequence
from typing import Final, get_args

from gossamer.fleet.config.device import AdcInputs, DeviceSection
from gossamer.fleet.config.fleet import Fleet
from gossamer.spec.fronts.region import region_units

DEVICE_FILE: Final = "device.bin"
_REGISTERS: Final = 256
_LAYOUT: Final = struct.Struct(f"<2q 6I 4I 3i I 4s i 2B 2? {3 * _REGISTERS}s 4x")
_KINDS: Final = get_args(DeviceSection.model_fields["kind"].annotation)  # This is the order of gs_device_kind_t.
_ADDRESSES: Final = {"mpu6050": 0x68, "mpu6500": 0x68, "ads1115": 0x48}
_ONE: Final = 1 << 16


def pack_device(fleet: Fleet) -> bytes:
    """Return the content of a board's DEVICE_FILE, which is empty without a simulated device."""
    front = fleet.own.front
    if not fleet.own.device.is_simulated:
        return b""
    sensor = fleet.own.board[0].sensor if fleet.own.board else None
    pins = (sensor.sda, sensor.scl) if sensor else None
    return pack_setup(fleet.own.device, front.rate_hz, front.channels, front.picture, front.region, pins)


def pack_setup(
    device: DeviceSection,
    rate_hz: int,
    channels: int,
    picture: Sequence[int] | None,
    region: Sequence[float] | None,
    pins: tuple[int, int] | None = None,
) -> bytes:
    """Return the setup of a device for traces of a form. Without `pins`, a sensor answers on every bus."""
    return _LAYOUT.pack(
        round(_ONE * _scale(device)),
        round(_ONE * 131 / device.counts_per_dps),
        _KINDS.index(device.kind),
        rate_hz,
        channels,
        *(picture or (0, 0, 0)),
        *region_units(region or (0, 0, 0, 0)),
        *(pins or (-1, -1)),
        device.address or _ADDRESSES.get(device.kind, -1),
        device.mains_hz,
        bytes(map(get_args(AdcInputs).index, device.inputs)),
        -1 if device.data is None else device.data,
        device.register_mask,
        int(re.sub(r"\D", "", device.format)) // 8,
        device.format.startswith("int"),
        device.format.endswith("be"),
        _register_tables(device),
    )


def coarsest_step(device: DeviceSection) -> float:
    """Return the trace's counts in one step of a sensor, at its widest range."""
    return {"mpu6050": 8, "mpu6500": 8, "ads1115": 187.5}.get(device.kind, 1) / _scale(device)


def _scale(device: DeviceSection) -> float:
    if device.kind == "ads1115":
        return 1e6 / device.counts_per_volt
    return device.scale if device.kind == "i2c" else 16384 / device.counts_per_g


def _register_tables(device: DeviceSection) -> bytes:
    initial, masks, values = (bytearray(_REGISTERS) for _ in range(3))
    for bits in device.initial:
        initial[bits.register_] |= bits.value & bits.mask
    for bits in device.needs:
        masks[bits.register_] |= bits.mask
        values[bits.register_] |= bits.value & bits.mask
    return bytes(initial + masks + values)
