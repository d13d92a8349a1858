"""Define the options of `fleet.board`, which describe a kind of board (docs/fleets/starters.md)."""

from __future__ import annotations

import zlib
from collections.abc import Iterator
from typing import Annotated, Final, Literal

from pydantic import Field

from gossamer.experiment._explain import Finding
from gossamer.experiment.boards import BoardGroup, FlashSize, ModuleName, Profile, PsramSize
from gossamer.experiment.section import Section

Sense = Literal["microphone", "camera", "sensor"]  # The part of a board that a fleet learns from.
Pin = Annotated[int, Field(ge=0, le=48)]
_Byte = Annotated[int, Field(ge=0, le=255)]
_Address = Annotated[int, Field(ge=0x08, le=0x77)]
_Label = Annotated[str, Field(min_length=1)]
CODECS: Final = ("es7210", "es8311")
OCTAL_PSRAM_PINS: Final = range(33, 38)


class I2cPins(Section):
    """The pins of an I2C bus."""

    sda: Pin
    """The data line."""
    scl: Pin
    """The clock line."""


class RegisterValue(Section):
    """A value in a register of a chip on the board's `bus`."""

    address: _Address
    """The chip's 7-bit address."""
    register_: _Byte = Field(alias="register")
    """The register's number."""
    value: _Byte
    """The bits to write."""
    mask: _Byte = 0xFF
    """The bits that change."""


class RegisterRange(Section):
    """A condition on a register of a chip on the board's `bus`."""

    address: _Address
    """The chip's 7-bit address."""
    register_: _Byte = Field(alias="register")
    """The register's number."""
    mask: _Byte = 0xFF
    """The bits that count."""
    between: Annotated[tuple[_Byte, ...], Field(min_length=2, max_length=2)]
    """The lowest and the highest value of those bits for which the condition holds."""


class PowerStep(RegisterValue):
    """A value that is written at the start, to switch a part of the board on."""

    unless: tuple[RegisterRange, ...] = ()
    """The value is not written if all of these conditions hold."""


class MicrophoneSetup(Section):
    """A message that configures an audio processor on the board's `bus`."""

    address: _Address
    """The processor's 7-bit address."""
    send: Annotated[tuple[_Byte, ...], Field(min_length=1, max_length=32)]
    """The message's bytes."""
    after_ms: Annotated[int, Field(ge=0, le=10_000)] = 0
    """The time that the processor needs to start."""


class Button(Section):
    """The button that teaches."""

    kind: Literal["plain", "i2c"] = "plain"
    """A `plain` button pulls `pin` low. With `i2c`, a press sets `flag`, and writing that value clears it."""
    pin: Pin | None = None
    """The pin of a `plain` button."""
    flag: RegisterValue | None = None
    """The flag of an `i2c` button."""
    label: _Label = "BOOT"
    """What messages call it."""


class Light(Section):
    """The LED, or what takes its place."""

    kind: Literal["plain", "ws2812", "i2c"]
    """A `plain` LED and an addressable `ws2812` have a `pin`. `i2c` writes `on` and `off`."""
    pin: Pin | None = None
    """The LED's pin."""
    lit: Literal["high", "low", "open"] = "high"
    """The level at which a plain LED is lit. With `open`, the pin is an open drain."""
    count: Annotated[int, Field(ge=1, le=64)] = 1
    """The number of addressable LEDs."""
    on: tuple[RegisterValue, ...] = ()
    """What switches it on."""
    off: tuple[RegisterValue, ...] = ()
    """What switches it off."""
    label: _Label = "the LED"
    """What messages call it."""


class Microphone(Section):
    """A digital microphone, or the codec of an analog one."""

    kind: Literal["pdm", "i2s", "es7210", "es8311"]
    """`i2s` has 32-bit slots, as the INMP441 does. A codec needs `bus` and `master_clock`."""
    clock: Pin
    """The bit clock, SCK."""
    data: Pin
    """The data from the microphone, SD."""
    word_select: Pin | None = None
    """WS, which all but `pdm` need."""
    master_clock: Pin | None = None
    """A codec's MCLK."""
    channel: Literal["left", "right"] = "left"
    """The I2S slot that has the sound."""
    secondary: bool = False
    """The `i2s` microphone drives the clocks, at 16 kHz."""
    external: bool = False
    """The owner wires it, so its pins are free in fleets that do not listen."""
    gain: Annotated[float, Field(ge=0.01, le=1000)] | None = None
    """The factor for its samples: by default 16, and 2 behind a codec. Lower it if the board reports clipping."""
    setup: MicrophoneSetup | None = None

    @property
    def factor(self) -> float:
        """Return the gain. Speech at arm's length is 60 dB below a microphone's full scale; a codec adds 30 dB."""
        return self.gain or (2.0 if self.kind in CODECS else 16.0)


class Camera(Section):
    """A camera that Espressif's esp32-camera supports."""

    data: Annotated[tuple[Pin, ...], Field(min_length=8, max_length=8)]
    """D0 to D7, also called Y2 to Y9."""
    vsync: Pin
    """The start of a frame."""
    href: Pin
    """The start of a line."""
    pclk: Pin
    """The pixel clock."""
    clock: Pin | None = None
    """XCLK, unless the camera has its own oscillator."""
    sda: Pin | None = None
    """Without `sda` and `scl`, the camera is on `bus`."""
    scl: Pin | None = None
    """The clock line of its I2C bus."""
    reset: Pin | None = None
    """Its reset, if that is wired."""
    power_down: Pin | None = None
    """PWDN, if that is wired."""
    clock_mhz: Annotated[int, Field(ge=6, le=24)] = 20
    """The frequency of XCLK."""
    upside_down: bool = False
    """Turn the picture, so that all boards see alike."""


class BoardKind(Section):
    """A kind of board. Pins are GPIO numbers."""

    name: Annotated[str, Field(pattern=r"^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$")]
    """The name for `--board` and the register."""
    like: str | None = None
    """A named board that supplies the options that are not given. `false` removes one of its parts."""
    title: _Label | None = None
    """The product's name."""
    note: str = ""
    """What its owner should know."""
    sources: tuple[str, ...] = ()
    """Where its pins are published."""
    module: ModuleName | None = None
    """As in `[[boards]]`. It selects the PSRAM's mode, and lets `fleet flash` notice another board. Only `[[boards]]`
    changes the layout of the flash."""
    flash: FlashSize | None = None
    """As in `[[boards]]`."""
    psram: PsramSize | None = None
    """As in `[[boards]]`."""
    psram_mode: Literal["quad", "octal"] | None = None
    """As in `[[boards]]`."""
    button: Button | None = None
    light: Light | None = None
    microphone: Microphone | None = None
    camera: Camera | None = None
    sensor: I2cPins | None = None
    """Where the owner wires the sensor of `sensor`, `machine` and `meter`."""
    bus: I2cPins | None = None
    """The I2C bus of the board's own chips."""
    high: tuple[Pin, ...] = ()
    """Pins that are set high at the start."""
    low: tuple[Pin, ...] = ()
    """Pins that are set low at the start."""
    power: tuple[PowerStep, ...] = ()
    """What is written at the start, to switch the board's parts on."""
    reserved: dict[str, tuple[Pin, ...]] = {}
    """Pins of other parts, such as `{ display = [4, 5] }`."""

    def __hash__(self) -> int:
        return hash(self.name)  # Pydantic's own hash would fail on `reserved`.

    @property
    def profile(self) -> Profile:
        """Return the board's flash and PSRAM."""
        return BoardGroup(module=self.module, flash=self.flash, psram=self.psram, psram_mode=self.psram_mode).profile

    @property
    def is_psram_known(self) -> bool:
        """Tell whether the description says how much PSRAM the board has, which may be none."""
        return self.module is not None or self.psram is not None

    @property
    def has_octal_psram(self) -> bool:
        """Tell whether the PSRAM takes GPIO 33 to 37."""
        return self.profile.psram_bytes > 0 and self.profile.psram_mode == "octal"

    def pins(self, sense: Sense) -> Iterator[tuple[int, str]]:
        """Yield the pins that the board's drivers own in a fleet with this sense, each with the key of its option."""
        parts: dict[str, Section | None] = {"button": self.button, "light": self.light, "bus": self.bus}
        parts["camera"] = self.camera
        if self.microphone is not None and (sense == "microphone" or not self.microphone.external):
            parts["microphone"] = self.microphone
        if sense == "sensor":
            parts["sensor"] = self.sensor
        for name, part in parts.items():
            for key in _PIN_OPTIONS:
                value = getattr(part, key, None)
                pins = value if isinstance(value, tuple) else (value,)
                yield from ((pin, f"{name}.{key}") for pin in pins if pin is not None)
        yield from ((pin, "high") for pin in self.high)
        yield from ((pin, "low") for pin in self.low)

    def uses_octal_pins(self, sense: Sense) -> bool:
        """Tell whether the board's drivers own a pin that an octal PSRAM would need."""
        return any(pin in OCTAL_PSRAM_PINS for pin, _ in self.pins(sense))

    def wiring(self, sense: Sense) -> str:
        """Return a checksum of the pins that the board's drivers own, and of their purposes."""
        return f"{zlib.crc32(repr(sorted(self.pins(sense))).encode()):08x}"

    def problems(self) -> Iterator[Finding]:
        """Yield the options that a part lacks or has no use for. The keys begin within the board's table."""
        on_bus = ["power"] if self.power else []
        for name, part in ("button", self.button), ("light", self.light), ("microphone", self.microphone):
            if part is None:
                continue
            needed, optional = _OPTIONS_BY_KIND[name][part.kind]
            special = {key for options in _OPTIONS_BY_KIND[name].values() for key in (*options[0], *options[1])}
            for key in sorted(set(needed) - part.model_fields_set):
                yield (name, key), "is missing", f"add it, because the kind is '{part.kind}'"
            for key in sorted(special & part.model_fields_set - {*needed, *optional}):
                yield (name, key), f"does not apply to the kind '{part.kind}'", "remove it"
            for key in sorted(set(needed) & part.model_fields_set):
                if getattr(part, key) == ():
                    yield (name, key), "is empty", "give at least one register's value"
            if part.kind in ("i2c", *CODECS):
                on_bus.append(name)
        if self.camera is not None and (self.camera.sda is None) != (self.camera.scl is None):
            yield ("camera",), "has only one of sda and scl", "give both, or neither for a camera on the board's bus"
        elif self.camera is not None and self.camera.sda is None:
            on_bus.append("camera")
        if self.microphone is not None and self.microphone.setup is not None:
            on_bus.append("microphone.setup")
        if on_bus and self.bus is None:
            yield ("bus",), f"is missing, but {on_bus[0]} needs it", "add bus = { sda = PIN, scl = PIN }"


_PIN_OPTIONS: Final = (
    *("pin", "sda", "scl", "clock", "master_clock", "word_select", "data"),
    *("vsync", "href", "pclk", "reset", "power_down"),
)
_CODEC_OPTIONS: Final = ("word_select", "master_clock"), ("channel",)
# The options that each kind of a part needs, and those that it may have.
_OPTIONS_BY_KIND: Final[dict[str, dict[str, tuple[tuple[str, ...], tuple[str, ...]]]]] = {
    "button": {"plain": (("pin",), ()), "i2c": (("flag",), ())},
    "light": {"plain": (("pin",), ("lit",)), "ws2812": (("pin",), ("count",)), "i2c": (("on", "off"), ())},
    "microphone": {
        "pdm": ((), ("external",)),
        "i2s": (("word_select",), ("channel", "secondary", "external", "setup")),
        **dict.fromkeys(CODECS, _CODEC_OPTIONS),
    },
}
