"""Link programs for the cycle model (firmware/port/cycles), run them on it, and read its counts."""

from __future__ import annotations

import bisect
import subprocess
from collections.abc import Mapping, Sequence
from dataclasses import astuple, dataclass
from functools import cache
from pathlib import Path
from typing import Final

from gossamer import toolchain
from gossamer.errors import describe_ending
from gossamer.native import CHECKED, FIRMWARE, executable
from gossamer.toolchain import BARE, Image, ToolchainError
from gossamer.twin_emu.cycles.board import CLOCK_MHZ, DEFAULT, Board
from gossamer.twin_emu.firmware import PORT, RUN_TIME

MODEL: Final = FIRMWARE / "port" / "cycles"
_FLAGS: Final = ("-fno-strict-aliasing", f"-I{PORT}", f"-I{BARE}", "-lm")
# Option of the model -> symbol of its linker script, and the value for programs that were linked for the emulator.
_REGIONS: Final = {
    "flash_begin": ("gs_flash_begin", 0x200000),
    "psram_begin": ("gs_psram_begin", 0x600000),
    "end": ("gs_psram_end", 0x1000000),
}
_TIMEOUT_S: Final = 3600.0


@dataclass(frozen=True)
class Counts:
    """Hold where cycles went, and how many lines the caches fetched."""

    instructions: int = 0
    interlocks: int = 0
    branches: int = 0
    data_waits: int = 0
    code_waits: int = 0
    data_lines: int = 0
    code_lines: int = 0

    @property
    def waits(self) -> int:
        """Count the cycles spent waiting for flash or PSRAM."""
        return self.data_waits + self.code_waits

    @property
    def cycles(self) -> int:
        """Count all cycles."""
        return self.instructions + self.interlocks + self.branches + self.waits

    @property
    def ms(self) -> float:
        """Return the milliseconds at 240 MHz."""
        return self.cycles / (CLOCK_MHZ * 1000)

    def __add__(self, other: Counts) -> Counts:
        return Counts(*(mine + theirs for mine, theirs in zip(astuple(self), astuple(other), strict=True)))

    def __sub__(self, other: Counts) -> Counts:
        return Counts(*(mine - theirs for mine, theirs in zip(astuple(self), astuple(other), strict=True)))


@dataclass(frozen=True)
class Invocation:
    """Hold the counts of one call of the root function."""

    counts: Counts
    calls: Sequence[tuple[int, Counts]]  # of each call that it made itself: the calling instruction's address, counts
    by_address: Mapping[int, Counts]  # of each instruction; empty without `profile`

    def by_symbol(self, image: Image) -> dict[str, Counts]:
        """Add the profile up by function, the slowest first."""
        symbols = sorted((address, name) for name, (address, _) in image.symbols.items())
        addresses = [address for address, _ in symbols]
        found: dict[str, Counts] = {}
        for address, counts in self.by_address.items():
            name = symbols[bisect.bisect(addresses, address) - 1][1]
            found[name] = found.get(name, Counts()) + counts
        return dict(sorted(found.items(), key=lambda item: -item[1].cycles))


@dataclass(frozen=True)
class Run:
    """Hold what a program wrote to its serial line, and the calls of its root function."""

    written: bytes
    invocations: Sequence[Invocation]


def link(
    sources: Sequence[Path],
    output: Path,
    *,
    include: Sequence[Path] = (),
    flags: Sequence[str] = (),
    target: toolchain.Target = toolchain.Target.ESP32S3,
) -> Image:
    """Build a bare-metal program: `sources` define `main` and `gs_board_on_fault`. Raises ToolchainError."""
    return toolchain.build_image(
        toolchain.find(),
        [*RUN_TIME, *sources],
        MODEL / "link.ld",
        output,
        target=target,
        include=[BARE, *include],
        flags=flags,
    )


@cache
def simulator(*, sanitize: bool = False) -> Path:
    """Build the model for this machine, once. Raises BuildError."""
    return executable("cycles", sorted(MODEL.glob("*.c")), (*(CHECKED if sanitize else ("-O2",)), *_FLAGS))


def run(
    image: Image,
    root: str,
    board: Board = DEFAULT,
    *,
    cold: bool = False,
    profile: bool = False,
    invocations: int = 0,
    second_core: bool = False,
    loop_jumps: bool = False,
    preloads: bool = True,
    in_psram: str | None = None,
    sanitize: bool = False,
) -> Run:
    """Run a program and count every call of the function `root`, until it powers off or after so many `invocations`.

    `cold` empties the caches before each of these calls. The model's idf/freertos/FreeRTOS.h explains
    `second_core`, and its main.c `loop_jumps`. Without `preloads` the cache ignores requests to preload. `in_psram`
    names a variable that is timed as if it lay in PSRAM.
    Raises BuildError; ToolchainError for an instruction that the model does not know, or an access that would fault.
    """
    options = board.options() | {"root": image.symbols[root][0], "cold": int(cold), "profile": int(profile)}
    options |= {"invocations": invocations, "second_core": int(second_core), "loop_jumps": int(loop_jumps)}
    moved_begin, moved_bytes = image.symbols[in_psram] if in_psram else (0, 0)
    options |= {"ignores_preloads": int(not preloads), "moved_begin": moved_begin, "moved_bytes": moved_bytes}
    options |= {name: image.symbols.get(symbol, (value, 0))[0] for name, (symbol, value) in _REGIONS.items()}
    command = [str(simulator(sanitize=sanitize)), image.elf.name, *(f"{k}={v}" for k, v in options.items())]
    try:
        done = subprocess.run(
            command, cwd=image.elf.parent, stdin=subprocess.DEVNULL, capture_output=True, timeout=_TIMEOUT_S
        )
    except subprocess.TimeoutExpired as error:
        raise ToolchainError(f"did not end within {_TIMEOUT_S:g} s on the cycle model", image.elf.name) from error
    report = done.stderr.decode(errors="replace")
    if done.returncode:
        said = report.partition("error: ")[2].strip() or f"it {describe_ending(done.returncode)}: {report[-400:]}"
        raise ToolchainError(f"the cycle model stopped: {said}", image.elf.name)
    return Run(done.stdout, _invocations(report))


def _invocations(report: str) -> list[Invocation]:
    found: list[Invocation] = []
    calls: list[tuple[int, Counts]] = []
    by_address: dict[int, Counts] = {}
    for word, address, *numbers in map(str.split, report.splitlines()):
        counts = Counts(*map(int, numbers))
        if word == "call":
            calls.append((int(address), counts))
        elif word == "pc":
            by_address[int(address)] = counts
        else:
            found.append(Invocation(counts, calls, by_address))
            calls, by_address = [], {}
    return found
