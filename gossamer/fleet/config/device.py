"""Define the options of `fleet.device`, the simulated device through which traces enter (docs/fleets/devices.md)."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated, Final, Literal

from pydantic import Field

from gossamer.experiment._explain import Finding
from gossamer.experiment.section import Section
from gossamer.fleet.config.board import Sense

AdcInputs = Literal["A0-A1", "A0-A3", "A1-A3", "A2-A3", "A0", "A1", "A2", "A3"]  # This is the order of the field MUX.
_Byte = Annotated[int, Field(ge=0, le=255)]
_Counts = Annotated[float, Field(ge=1, le=1e6)]
_I2C_CHANNELS_MAX: Final = 64
_KEY: Final = ("fleet", "device")
_MOTION_OPTIONS: Final = ("address", "counts_per_g", "counts_per_dps")
_OPTIONS: Final = {
    "microphone": (),
    "camera": (),
    "mpu6050": _MOTION_OPTIONS,
    "mpu6500": _MOTION_OPTIONS,
    "ads1115": ("address", "counts_per_volt", "mains_hz", "inputs"),
    "i2c": ("address", "data", "format", "scale", "register_mask", "initial", "needs"),
}


class RegisterBits(Section):
    """Some bits of a register of an `i2c` device."""

    register_: _Byte = Field(alias="register")
    """The register's number."""
    value: _Byte
    """The value of the bits."""
    mask: _Byte = 0xFF
    """The bits that count."""


class DeviceSection(Section):
    """The simulated device that plays traces to the application's driver. It has no effect on real boards."""

    kind: Literal["none", "microphone", "camera", "mpu6050", "mpu6500", "ads1115", "i2c"] = "none"
    """`microphone` and `camera` are those of `fleet.board`, and `i2c` is a sensor that the options describe. With
    `none`, traces enter above the driver, which is then not tested."""
    check: bool = True
    """Fail if the driver delivers something other than the trace. Switch this off for one that filters or pauses."""
    address: Annotated[int, Field(ge=0x08, le=0x77)] | None = None
    """The 7-bit I2C address: by default 0x68 for an MPU, and 0x48 for an ADS1115."""
    counts_per_g: _Counts = 16384
    """For an MPU: the value of 1 g in the first three channels."""
    counts_per_dps: _Counts = 131
    """For an MPU: the value of one degree per second in the other three channels."""
    counts_per_volt: _Counts = 1000
    """For an ADS1115: the reading that one volt at its inputs stands for."""
    mains_hz: Annotated[int, Field(ge=0, le=400)] = 0
    """For an ADS1115: readings are the RMS value of a sine of this frequency. With 0, they are the voltage itself."""
    inputs: Annotated[tuple[AdcInputs, ...], Field(min_length=1, max_length=4)] = ("A0-A1",)
    """For an ADS1115: where each channel is connected."""
    data: _Byte | None = None
    """For `i2c`: the register at which the channels begin. Without it, every read returns them."""
    format: Annotated[str, Field(pattern=r"^u?int(8|(16|24|32)(be|le))$")] = "int16be"
    """For `i2c`: the type and byte order of a channel, such as `uint8`, `int16le` or `uint24be`."""
    scale: Annotated[float, Field(ge=0.001, le=65536)] = 1
    """For `i2c`: the device sends a reading times this, such as 16 for twelve bits that are aligned to the left."""
    register_mask: _Byte = 0xFF
    """For `i2c`: the bits of the first written byte that select the register. Use 0x7f if the top bit only asks for
    consecutive registers, as on an LIS3DH."""
    initial: tuple[RegisterBits, ...] = ()
    """For `i2c`: registers that are not 0 at power-up, such as an identity."""
    needs: tuple[RegisterBits, ...] = ()
    """For `i2c`: what the driver must set before the channels are other than 0."""

    @property
    def is_simulated(self) -> bool:
        """Whether traces pass through the application's driver."""
        return self.kind != "none"


def check_device(device: DeviceSection, sense: Sense, channels: int, names_board: bool) -> Iterator[Finding]:
    """Yield the ways in which a device does not suit its fleet."""
    kind = device.kind
    if not device.is_simulated:
        if device.model_fields_set and "kind" not in device.model_fields_set:
            yield _KEY, "has no kind", f"add one of: {', '.join(_OPTIONS)}"
        return
    for option in sorted(device.model_fields_set - {"kind", "check", *_OPTIONS[kind]}):
        yield (*_KEY, option), f"does not apply to the kind {kind!r}", "remove it"
    if sense != (kind if kind in ("microphone", "camera") else "sensor"):
        yield (*_KEY, "kind"), f"is {kind!r}, but fleet.front needs a {sense}", 'name that device, or "none"'
    elif sense != "sensor" and not names_board:
        yield (*_KEY, "kind"), f"is the {kind} of fleet.board, which is not set", 'name the board, or the kind "none"'
    elif kind == "microphone" and channels != 1:
        yield (*_KEY, "kind"), f"has one channel, but fleet.front has {channels}", 'set it to "none"'
    elif kind.startswith("mpu") and channels not in (3, 6):
        yield (*_KEY, "kind"), f"has 3 or 6 channels, but fleet.front has {channels}", 'name your sensor, or "none"'
    elif kind == "ads1115" and not len(set(device.inputs)) == len(device.inputs) == channels:
        yield (*_KEY, "inputs"), f"must name {channels} different inputs", "give one per channel of fleet.front"
    elif kind == "i2c" and channels > _I2C_CHANNELS_MAX:
        yield (
            (*_KEY, "kind"),
            f"has at most {_I2C_CHANNELS_MAX} channels, but fleet.front has {channels}",
            'set it to "none"',
        )
    elif kind == "i2c" and device.address is None:
        yield _KEY, "has no address", "add the sensor's 7-bit I2C address"
