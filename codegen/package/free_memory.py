"""Warn if a package needs more RAM or flash than a usual board gives it."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from gossamer.codegen.package.kinds import FREE_RAM_BYTES, Contents, Package
from gossamer.codegen.program import Target

# The heap's largest region has 113,840 bytes, of which the allocator hands out at most 110,580 at once.
CLASSIC_BLOCK_BYTES: Final = 110_000
# Source: default.csv and huge_app.csv of the Arduino core. Both are for 4 MB of flash.
_DEFAULT_SCHEME_BYTES: Final = 0x140000
_HUGE_SCHEME_BYTES: Final = 0x300000
_USUAL_APP_BYTES: Final = 0x3F0000  # This is what 4 MB of flash leave for one program.
_LARGEST_APP_BYTES: Final = 0xFF0000
_PSRAM_BYTES: Final = 8 << 20
_SHRINK: Final = "shrink the model with --quantize or --weights 4"


def room_warnings(package: Package, contents: Contents) -> list[str]:
    """Return a warning for each memory of an ESP32-S3 that the package's example exceeds."""
    programs = contents.programs.values()
    constant_bytes = max(program.flash_bytes for program in programs)
    ram_bytes = max(program.ends.size_bytes + program.placement.fast_bytes for program in programs if program.ends)
    return [*ram_warnings(package, ram_bytes), *flash_warnings(package, constant_bytes, contents.app_bytes)]


def classic_notes(contents: Contents) -> Iterator[str]:
    """Yield a note if the portable code's arena fits an ESP32-S3, but not a classic ESP32."""
    program = contents.programs.get(Target.PORTABLE)
    if program and program.ends and CLASSIC_BLOCK_BYTES < program.ends.size_bytes <= FREE_RAM_BYTES:
        yield (
            f"a classic ESP32 has about {CLASSIC_BLOCK_BYTES:,} bytes of RAM in one block; "
            "for that chip, use a board with PSRAM, or try --ram-limit"
        )


def ram_warnings(package: Package, ram_bytes: int) -> Iterator[str]:
    """Yield a warning if the arena with its input and output, and the copies of constants, exceed internal RAM."""
    if ram_bytes <= FREE_RAM_BYTES:
        return
    what = f"the model needs {ram_bytes:,} bytes of RAM with its input and output"
    enabling = "Tools > PSRAM" if package is Package.ARDUINO else "CONFIG_SPIRAM"
    fix = f"use a board with PSRAM and enable {enabling}"
    if ram_bytes > _PSRAM_BYTES:
        fix = "a smaller input, since 8 MB of PSRAM are too little as well"
    yield f"{what}, and an ESP32-S3 has about {FREE_RAM_BYTES:,} free; try --ram-limit, or {fix}"


def flash_warnings(package: Package, constant_bytes: int, app_bytes: int) -> Iterator[str]:
    """Yield a warning if a program exceeds its partition. The example for ESP-IDF brings its own partition table."""
    what = (
        f"with {constant_bytes:,} bytes of constants, the example takes about {app_bytes / (1 << 20):.1f} MB of flash"
    )
    if app_bytes > _LARGEST_APP_BYTES:
        yield f"{what}, which no partition of a board with 16 MB holds; {_SHRINK}"
    elif package is Package.ESP_IDF:
        if app_bytes > _USUAL_APP_BYTES:
            yield f"{what}; use a board with more than 4 MB and the example's partitions.csv, or {_SHRINK}"
        elif app_bytes > 1 << 20:
            yield f"{what}, and the default partition has 1 MB; give your own project the example's partitions.csv"
    elif app_bytes > _HUGE_SCHEME_BYTES:
        fix = "choose a larger Tools > Flash Size and Partition Scheme if the board has the flash"
        yield f"{what}, and even the scheme Huge APP has only 3 MB; {fix}, or {_SHRINK}"
    elif app_bytes > _DEFAULT_SCHEME_BYTES:
        yield f"{what}, and the default partition has 1.25 MB; choose Tools > Partition Scheme > Huge APP"
