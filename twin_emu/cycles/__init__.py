"""Predict the cycles of programs on the ESP32-S3 with a model of its pipeline and caches (docs/models/cycles.md).

That page lists the main untested assumptions. These are the others:

- A preload yields to a miss between lines, and takes no time for lines that are already cached. The ROM's own work,
  about a hundred cycles per layer, is not counted.
- Caches have 8 ways and replace the least recently used line. A hit is as fast as internal RAM. Code always comes from
  flash, even with `CONFIG_SPIRAM_XIP_FROM_PSRAM`.
- The result of an integer multiplication can be used after 2 cycles. Reading ACCX after a sum, or summing after a load
  of QACC, waits 1 cycle. `gossamer board bench` measures all three.
- The C is compiled without register windows or Arduino's stack protector, and `memcpy` and `memset` are plain loops.
- In `board`, the cycles of DIO flash, of quad PSRAM and of octal PSRAM with 32-byte lines are derived, not measured.
"""

from gossamer.twin_emu.cycles.board import DEFAULT, IN_RAM, Board
from gossamer.twin_emu.cycles.chip import Counts, Invocation, Run, link, run
from gossamer.twin_emu.cycles.models import Layer, Timing, time_model

__all__ = ["DEFAULT", "IN_RAM", "Board", "Counts", "Invocation", "Layer", "Run", "Timing", "link", "run", "time_model"]
