"""Describe the settings of a board that decide how long its processor waits for memory."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final, Literal

# Cycles at 240 MHz, with the memory at 80 MHz: to fill a cache line of 32 and of 64 bytes, and for each word of it.
# docs/models/cycles.md says which were measured on chips and which are derived. They are never tuned to a target.
_SPEEDS: Final = {
    "qio": ({32: 266, 64: 473}, 24),
    "dio": ({32: 470, 64: 869}, 48),
    "quad": ({32: 266, 64: 473}, 24),
    "octal": ({32: 122, 64: 170}, 6),
}
CLOCK_MHZ: Final = 240


@dataclass(frozen=True)
class Board:
    """Hold a board's flash, cache and PSRAM settings."""

    flash: Literal["qio", "dio"] = "qio"
    cache_kb: int = 32  # of data
    line_bytes: int = 32  # of the data cache: 32 or 64
    code_cache_kb: int = 16
    psram: Literal["octal", "quad"] = "octal"
    constants: Literal["flash", "psram", "ram"] = "flash"  # "psram" is CONFIG_SPIRAM_RODATA; "ram" takes the code, too
    clock_mhz: int = CLOCK_MHZ  # of the processor; the memories keep theirs

    def __str__(self) -> str:
        if self.constants == "ram":
            return "code and constants in internal RAM"
        source = f"{self.flash.upper()} flash" if self.constants == "flash" else f"constants in {self.psram} PSRAM"
        lines = f" with {self.line_bytes}-byte lines" * (self.line_bytes != 32)
        code = f", {self.code_cache_kb} KB instruction cache" * (self.code_cache_kb != 16)
        return f"{source}, {self.cache_kb} KB data cache{lines}{code}"

    def ms(self, cycles: int) -> float:
        """Convert cycles to milliseconds."""
        return cycles / (self.clock_mhz * 1000)

    def options(self) -> dict[str, int]:
        """Return the settings as the model's program takes them."""
        found = {
            "data_cache": self.cache_kb << 10,
            "data_line": self.line_bytes,
            "code_cache": self.code_cache_kb << 10,
        }
        memories: dict[str, tuple[str, int]] = {"psram": (self.psram, self.line_bytes)}
        if self.constants != "ram":
            memories["code"] = self.flash, 32
            memories["flash"] = self.flash if self.constants == "flash" else self.psram, self.line_bytes
        for name, (kind, line_bytes) in memories.items():
            fills, word = _SPEEDS[kind]
            found[f"{name}_fill"] = fills[line_bytes] * self.clock_mhz // CLOCK_MHZ
            found[f"{name}_word"] = word * self.clock_mhz // CLOCK_MHZ
        return found


DEFAULT: Final = Board()
IN_RAM: Final = Board(constants="ram")
