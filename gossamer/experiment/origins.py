"""Say which of the figures behind a result are measured, and which are modelled."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Any, Final

from gossamer.experiment.measured_radio import has_measured_loss, packets_of
from gossamer.experiment.measurements import Measurements
from gossamer.experiment.setup import Setup
from gossamer.util.obstacle import Obstacle
from gossamer.util.text import counted

# Each figure's name for people, and the key of the file that has it.
FIGURES: Final[Mapping[str, tuple[str, str]]] = {
    "training": ("training", "training_cycles"),
    "sharing": ("sharing", "sharing_cycles"),
    "merging": ("merging", "merging_cycles"),
    "inference": ("inference", "inference_cycles"),
    "int8_inference": ("int8 inference", "int8_inference_cycles"),
    "flash_erase": ("flash erase", "sector_erase_us"),
    "flash_write": ("flash write", "page_program_us"),
    "unicast_throughput": ("unicast throughput", "unicast_kbps"),
    "unicast_loss": ("unicast loss", "unicast_loss_percent"),
    "broadcast_throughput": ("broadcast throughput", "broadcast_kbps"),
    "broadcast_loss": ("broadcast loss", "broadcast_loss_percent"),
    "free_heap": ("free heap", "heap_block_bytes"),
}
COMPUTING: Final = ("training", "sharing", "merging", "inference")
FLASH: Final = ("flash_erase", "flash_write")
_ALL_MODELLED: Final = "all are modelled"
EMULATED_WARNING: Final = (
    "has the figures of emulated boards, which say nothing about real ones; "
    "measure real boards with `gossamer board calibrate --on hil`"
)


@dataclass(frozen=True)
class Origins:
    """The figures that a result depends on, by where they come from, and those of the file that it does not use."""

    file: Measurements
    taken: tuple[str, ...]  # from the file
    modelled: tuple[str, ...]
    options: tuple[tuple[str, str], ...]  # Each figure that the user has set, with its option.
    unused: tuple[str, ...]
    frame_loss: float | None = None  # The `link.loss` that follows from the file's loss of packets.

    @classmethod
    def of(
        cls, file: Measurements, needed: Iterable[str], options: Mapping[str, str], always_modelled: Iterable[str]
    ) -> Origins:
        """Sort the `needed` figures. `options` has those that the user has set."""
        given = [name for name, (_, key) in FIGURES.items() if getattr(file, key) is not None]
        needed = list(needed)
        left = [name for name in needed if name not in options]
        return cls(
            file,
            tuple(name for name in left if name in given),
            (*(name for name in left if name not in given), *always_modelled),
            tuple((name, options[name]) for name in needed if name in options),
            tuple(name for name in given if name not in needed),
        )

    @property
    def has_measurements(self) -> bool:
        """Whether any figure comes from real boards."""
        return bool(self.taken) and not self.file.is_emulated

    def lines(self) -> Iterator[str]:
        """Yield a line for each origin."""
        file = self.file
        boards = counted(file.boards, "emulated board" if file.is_emulated else "board")
        source = f"not measured, but taken from {boards}" if file.is_emulated else f"measured on {boards}"
        yield f"{source} (firmware {file.firmware}): {_listed(self.taken) or 'nothing that this run uses'}"
        if self.frame_loss:
            yield f"that loss of packets gives link.loss = {self.frame_loss:.3g}"
        yield f"modelled: {_listed(self.modelled)}"
        if self.options:
            yield "set by options: " + ", ".join(f"{_listed([name])} ({option})" for name, option in self.options)
        if self.unused:
            yield f"in the file, but not used here: {_listed(self.unused)}"

    def __str__(self) -> str:
        return "; ".join(self.lines())

    def values(self) -> dict[str, Any]:
        """Return the same for `--json`."""
        taken = list(self.taken)
        return {
            "measured": [] if self.file.is_emulated else taken,
            "emulated": taken if self.file.is_emulated else [],
            "modelled": list(self.modelled),
            "options": dict(self.options),
            "unused": list(self.unused),
            "file": self.file.model_dump(exclude_none=True),
        }


def _listed(names: Iterable[str]) -> str:
    return ", ".join(FIGURES[name][0] if name in FIGURES else name.replace("_", " ") for name in names)


def emulated_obstacles(file: Measurements | None, option: str) -> list[Obstacle]:
    """Return what keeps `--check-boards` from counting as evidence if the option's figures come from an emulator."""
    return [Obstacle("ram", f"{option}: {EMULATED_WARNING}")] if file is not None and file.is_emulated else []


def describe_origins(cases: Iterable[tuple[str, Origins | str | None]]) -> list[str]:
    """Return a sentence for each group of named cases with the same origins; none if no case has a file."""
    names: dict[str, dict[str, None]] = {}
    for name, origins in cases:
        names.setdefault(str(origins or _ALL_MODELLED), {})[name] = None
    if names.keys() <= {_ALL_MODELLED}:
        return []
    if len(names) == 1:
        return [f"Figures: {text}." for text in names]
    return [f"Figures of {' and '.join(own)}: {text}." for text, own in names.items()]


def origins_of(experiment: Setup) -> Origins | None:
    """Return the origins of an experiment's seconds, joules and checks; None without `time.measured`."""
    if (file := experiment.time.measured) is None:
        return None
    needed, others = [*COMPUTING, *(FLASH if experiment.time.checkpoint_interval else ())], ["currents"]
    options = dict.fromkeys(COMPUTING, "time.cycles_per_instruction") if states_speed(experiment) else {}
    if packets := packets_of(experiment):
        throughput, loss = f"{packets}_throughput", f"{packets}_loss"
        needed += [throughput, loss]
        if experiment.radio.throughput_kbps is not None:
            options[throughput] = "radio.throughput_kbps"
        is_measured = getattr(file, FIGURES[loss][1]) is not None
        if not has_measured_loss(experiment) and (is_measured or experiment.link.loss):
            options[loss] = "link.loss"
        others.insert(0, "collisions")
    else:
        others.insert(0, "network")
    if experiment.radio.on or experiment.hil.backend == "remote":
        needed.append("free_heap")
    if experiment.boards.groups:
        others.append("memory_waits")
    frame_loss = experiment.link.loss if has_measured_loss(experiment) else None
    return replace(Origins.of(file, needed, options, others), frame_loss=frame_loss)


def states_speed(experiment: Setup) -> bool:
    """Tell whether `time.cycles_per_instruction` decides the speed of the processor, instead of measurements."""
    return experiment.time.cycles_per_instruction != 1


def cycle_ratios(experiment: Setup) -> dict[str, float]:
    """Return the factor on the modelled cycles of each of `COMPUTING`, which is 1 where nothing was measured."""
    file = None if states_speed(experiment) else experiment.time.measured
    return {name: (file and file.cycle_ratio(name)) or 1.0 for name in COMPUTING}  # ty: ignore[invalid-explicit-return]
