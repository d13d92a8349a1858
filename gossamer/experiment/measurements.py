"""Define, write and read the file of figures that `gossamer board calibrate --on hil` measured on boards.

Loading an experiment or a fleet replaces the file's name by its contents. So a run's own experiment holds a copy, and
everything that depends on the experiment depends on the contents.

Cycles are applied as a ratio to the model's, except those of int8 inference, which are only recorded. The figures of
broadcasts apply with `burst.speakers`, and those of the heap shift the free memory (docs/hardware/profiles.md). For
rules, the loss of a frame is estimated for messages of the whole model. An emulator's figures get a warning, and a pass
of `--check-boards` with them is no evidence.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Annotated, Any, Final, Literal, NamedTuple

from pydantic import ValidationError, WithJsonSchema

from gossamer.errors import ExperimentError, Problem
from gossamer.experiment._dump import as_toml
from gossamer.experiment._explain import Finding, explain, explain_unknown
from gossamer.experiment._locate import line_of, locate
from gossamer.experiment.section import Section
from gossamer.util.flash_chip import PAGE_PROGRAM_US, SECTOR_ERASE_US
from gossamer.util.settings import read_toml

MEASUREMENTS_FORMAT: Final = 1
MEASURED_CHIP: Final = "esp32s3"
ACTIVITIES: Final = ("training", "sharing", "merging", "inference", "int8_inference")
MEASURE_AGAIN: Final = "measure again with `gossamer board calibrate --on hil`"


class Measurements(Section):
    """The contents of a file that `gossamer board calibrate --on hil` wrote. Every figure is optional."""

    format: int = MEASUREMENTS_FORMAT
    """Version of the file's format."""
    training_cycles: int | None = None
    """Cycles that the local steps of the reference workload took."""
    training_modelled_cycles: int | None = None
    """The model's prediction for them. Only the ratio of the two is used, so the file outlives the release."""
    sharing_cycles: int | None = None
    """Cycles of choosing, encoding and framing what is sent."""
    sharing_modelled_cycles: int | None = None
    """The model's prediction for them."""
    merging_cycles: int | None = None
    """Cycles of decoding and merging what was received."""
    merging_modelled_cycles: int | None = None
    """The model's prediction for them."""
    inference_cycles: int | None = None
    """Cycles of the forward passes of a network that is being trained."""
    inference_modelled_cycles: int | None = None
    """The model's prediction for them."""
    int8_inference_cycles: int | None = None
    """Cycles of a compiled int8 model, such as a fleet's backbone."""
    int8_inference_modelled_cycles: int | None = None
    """The cycle model's prediction for them."""
    sector_erase_us: int | None = None
    """Microseconds to erase a sector of 4,096 bytes."""
    page_program_us: int | None = None
    """Microseconds to program a page of 256 bytes."""
    unicast_kbps: float | None = None
    """Rate in kbit/s at which one board sends ESP-NOW packets of 250 bytes to one peer, including lost packets."""
    unicast_loss_percent: float | None = None
    """Share of those packets that the peer did not receive, after all of the radio's retries."""
    broadcast_kbps: float | None = None
    """The same rate for broadcasts."""
    broadcast_loss_percent: float | None = None
    """Share of the broadcasts that a board did not receive."""
    heap_free_bytes: int | None = None
    """Free internal heap while Wi-Fi and ESP-NOW run."""
    heap_block_bytes: int | None = None
    """Its largest free block."""
    heap_program_bytes: int | None = None
    """Static RAM of the program that measured the heap. A program with more leaves that much less."""
    chip: str
    """The boards' chip, which must be `esp32s3`."""
    clock_mhz: int
    """CPU frequency at which the cycles were counted."""
    firmware: str
    """Version of Gossamer whose firmware was measured."""
    boards: int
    """Number of boards that were measured."""
    source: Literal["boards", "emulator"]
    """Whether the boards were real or emulated. Reports never call the figures of an emulator measured."""

    @property
    def is_emulated(self) -> bool:
        """Whether the figures come from an emulator."""
        return self.source == "emulator"

    def cycle_ratio(self, activity: str) -> float | None:
        """Return the measured cycles of one of `ACTIVITIES` over the modelled ones; None if it was not measured."""
        measured, modelled = getattr(self, f"{activity}_cycles"), getattr(self, f"{activity}_modelled_cycles")
        return None if measured is None or not modelled else float(measured / modelled)

    def dumps(self) -> str:
        """Return the text of the file. Its last key is a required one, so that a truncated file is refused."""
        values = self.model_dump(exclude_none=True)
        origin = "EMULATED boards, which say nothing about real ones" if self.is_emulated else "real boards"
        lines = [f"# Figures of {origin}. Name this file as time.measured or fleet.trial.measured."]
        lines.append(f"format = {self.format}")
        for comment, keys in _PARAGRAPHS.items():
            if found := [f"{key} = {as_toml(values[key])}" for key in keys if key in values]:
                lines += ["", f"# {comment}", *found]
        return "\n".join(lines) + "\n"


# An option that users write as the name of a file. After loading, it holds the contents.
MeasuredOption = Annotated[Measurements, WithJsonSchema({"anyOf": [{"type": "string"}, {"type": "object"}]})]


class FlashTimes(NamedTuple):
    """How long the flash takes, for experiments and fleets alike."""

    erase_us: int = SECTOR_ERASE_US  # a sector
    program_us: int = PAGE_PROGRAM_US  # a page

    @classmethod
    def of(cls, measured: Measurements | None) -> FlashTimes:
        """Return the measured times, or else the data sheet's."""
        if measured is None:
            return cls()
        return cls(measured.sector_erase_us or SECTOR_ERASE_US, measured.page_program_us or PAGE_PROGRAM_US)


_PAIRS: Final = tuple((f"{activity}_cycles", f"{activity}_modelled_cycles") for activity in ACTIVITIES)
_HEAP: Final = ("heap_free_bytes", "heap_block_bytes", "heap_program_bytes")
_ORIGIN: Final = ("chip", "clock_mhz", "firmware", "boards", "source")
_PARAGRAPHS: Final = {
    "Cycles of a reference workload. The twin multiplies its own by measured / modelled.": sum(_PAIRS, ()),
    "Flash: a sector has 4,096 bytes, and a page 256.": ("sector_erase_us", "page_program_us"),
    "ESP-NOW: the rate of one sender, lost packets included, and the share of its packets that were lost.": (
        "unicast_kbps",
        "unicast_loss_percent",
        "broadcast_kbps",
        "broadcast_loss_percent",
    ),
    "Internal heap beside Wi-Fi, its largest block, and the static RAM of the program that measured them.": _HEAP,
    "Where the figures come from.": _ORIGIN,
}

_RAM_BYTES: Final = 512 * 1024  # of an ESP32-S3
# The limits are wide: they catch a wrong unit or a failed measurement, not a poor board. Flash data sheets allow up to
# 500 ms for a sector and 5 ms for a page. At ESP-NOW's 1 Mbit/s, a packet of 250 bytes and its gap take 2,586 us.
_PLAUSIBLE: Final[Mapping[str, tuple[float, float]]] = {
    "sector_erase_us": (1_000, 1_000_000),
    "page_program_us": (20, 20_000),
    "unicast_kbps": (5, 773),
    "broadcast_kbps": (5, 773),
    "unicast_loss_percent": (0, 95),
    "broadcast_loss_percent": (0, 95),
    "heap_free_bytes": (10_000, _RAM_BYTES),
    "heap_block_bytes": (10_000, _RAM_BYTES),
    "heap_program_bytes": (10_000, _RAM_BYTES),
    "clock_mhz": (10, 240),
    "boards": (1, 1000),
}
_RATIO_MAX: Final = 10  # between measured and modelled cycles, either way


def implausible(figures: Measurements) -> Iterator[Finding]:
    """Yield what no ESP32-S3 can have measured."""
    values = figures.model_dump(exclude_none=True)
    if figures.chip != MEASURED_CHIP:
        what = f"is '{figures.chip}', but the twin models only the {MEASURED_CHIP}"
        yield ("chip",), what, "measure ESP32-S3 boards"
        return
    if values.keys() <= {"format", *_ORIGIN}:
        yield (), "has no figures", MEASURE_AGAIN
    for key, (least, most) in _PLAUSIBLE.items():
        if key in values and not least <= values[key] <= most:
            what = f"is {values[key]:,}, but only {least:,} to {most:,} is plausible"
            yield (key,), what, f"check the unit, or {MEASURE_AGAIN}"
    for keys in (*_PAIRS, _HEAP):
        if given := [key for key in keys if key in values]:
            yield from (((key,), f"is missing beside {given[0]}", MEASURE_AGAIN) for key in keys if key not in given)
    for measured, modelled in _PAIRS:
        if measured in values and modelled in values:
            least, most = sorted((values[measured], values[modelled]))
            if least <= 0 or most > _RATIO_MAX * least:
                what = f"is {values[measured]:,}, which is not within a factor of {_RATIO_MAX} of {modelled}"
                yield (measured,), what, MEASURE_AGAIN
    if all(key in values for key in _HEAP):
        free_bytes, block_bytes, program_bytes = (values[key] for key in _HEAP)
        if block_bytes > free_bytes:
            yield ("heap_block_bytes",), "is more than heap_free_bytes", MEASURE_AGAIN
        elif free_bytes <= _RAM_BYTES < free_bytes + program_bytes:
            yield ("heap_free_bytes",), "and heap_program_bytes together exceed the chip's RAM", MEASURE_AGAIN


def validated(table: Mapping[str, Any]) -> tuple[Measurements | None, list[Finding]]:
    """Return the figures of a table, or what is wrong with it."""
    number = table.get("format")
    if type(number) is not int or number < 1:
        return None, [(("format",), "is missing or wrong, so these are no measurements", MEASURE_AGAIN)]
    if number > MEASUREMENTS_FORMAT:
        what = f"is {number}, but this version reads up to {MEASUREMENTS_FORMAT}"
        return None, [(("format",), what, "use the gossamer that wrote the file, or a newer one")]
    try:
        figures = Measurements.model_validate(table)
    except ValidationError as error:
        return None, [_explained(detail) for detail in error.errors(include_url=False)]
    findings = list(implausible(figures))
    return None if findings else figures, findings


def _explained(detail: Mapping[str, Any]) -> Finding:
    key = tuple(detail["loc"])
    if detail["type"] == "missing":
        return key, "is missing, so the file is incomplete", MEASURE_AGAIN
    if detail["type"] == "extra_forbidden":
        return explain_unknown(key, list(Measurements.model_fields), [], "key")
    return explain(key, detail, None)


def read_measurements(path: Path) -> Measurements:
    """Read and validate a file. Raises ExperimentError, which names each problem with its line."""
    table, text = read_toml(path, "`gossamer board calibrate --on hil` writes such a file")
    figures, findings = validated(table)
    if figures is None:
        lines = locate(text)
        raise ExperimentError(
            Problem(f"{path}:{line_of(lines, key)}" if key in lines else str(path), ".".join(map(str, key)), what, fix)
            for key, what, fix in findings
        )
    return figures


def other_clock(figures: Measurements, clocks_mhz: Iterable[float]) -> str | None:
    """Say so if nodes run at another clock than the measured boards."""
    others = [mhz for mhz in clocks_mhz if mhz != figures.clock_mhz]
    return f"was measured at {figures.clock_mhz} MHz, but nodes run at {others[0]:g} MHz" if others else None
