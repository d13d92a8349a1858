"""Build a fleet's ESP-IDF project for the emulator."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from gossamer.crashes.symbols import Symbols
from gossamer.errors import RunError, need_linux
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.hardware.emulated.emulator import Qemu, find_qemu, qemu_command
from gossamer.fleet.hardware.hooked import HookedProgram, build_hooked, check_room, hooked_variants
from gossamer.fleet.hardware.program import Variant
from gossamer.hil.idf.idf import Idf, find_idf
from gossamer.hil.idf.program import Program
from gossamer.system import IS_WINDOWS
from gossamer.util.git import add_lines

_USUAL_PSRAM_MB: Final = 8


@dataclass(frozen=True)
class ChipProgram:
    """A build, with the emulator's command for it and the symbols that decode its backtraces."""

    program: Program
    flash_bytes: int
    command: Sequence[str]
    symbols: Symbols

    def flash(self, image: bytes, identity: bytes) -> bytes:
        """Return the whole flash of a newly flashed board. Raises RunError."""
        table = self.program.table
        check_room(self.program, image)
        flash = bytearray(b"\xff" * self.flash_bytes)
        for offset, part in {
            **self.program.parts,
            table["identity"][0]: identity,
            table["experiment"][0]: image,
        }.items():
            flash[offset : offset + len(part)] = part
        return bytes(flash)


def find_chip_tools() -> tuple[Idf, Qemu]:
    """Return the owner's ESP-IDF and Espressif's QEMU. Raises RunError with the command that installs one."""
    if IS_WINDOWS:  # There, QEMU's standard streams would change the line endings in binary messages.
        need_linux("--on chip", RunError)
    idf = find_idf(may_use_docker=False)
    return idf, find_qemu(idf)


def build_for_chip(
    tools: tuple[Idf, Qemu], fleet: Fleet, app: Path, image: bytes, boards: int, say: Callable[[str], None]
) -> Sequence[ChipProgram]:
    """Return the program of each board; boards with the same module share one. Raises RunError, OSError."""
    idf, qemu = tools
    for warning in qemu.warnings():
        say(warning)
    variants = hooked_variants("chip", fleet, app, image, [next(iter(fleet.own.board), None)] * boards)
    if (project := variants[0].project) != fleet.path.parent:
        add_lines(project / ".gitignore", "Gossamer generates this project for --on chip.", ["*"])
    built = build_hooked(idf, variants, say)
    return [_describe(variant, hooked, qemu) for variant, hooked in zip(variants, built, strict=True)]


def _psram_mb(variant: Variant) -> int:
    """Return the size of a board's PSRAM, or the usual one if the fleet file does not say which module it has."""
    if variant.profile is not None:
        return variant.profile.psram_bytes >> 20
    if variant.kind is not None and variant.kind.is_psram_known:
        return variant.kind.profile.psram_bytes >> 20
    return _USUAL_PSRAM_MB


def _describe(variant: Variant, hooked: HookedProgram, qemu: Qemu) -> ChipProgram:
    settings = variant.settings()
    psram_mb = _psram_mb(variant) if hooked.program.uses_psram else 0
    command = qemu_command(qemu, psram_mb, is_octal=settings.get("SPIRAM_MODE_OCT") == "y")
    flash_mb = int(settings["ESPTOOLPY_FLASHSIZE"].strip('"MB'))
    return ChipProgram(hooked.program, flash_mb << 20, command, hooked.symbols)
