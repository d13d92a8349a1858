"""Predict the cycles of programs on the ESP32-S3 with a model of its pipeline and caches (docs/models/cycles.md)."""

from gossamer.twin_emu.cycles.board import DEFAULT, IN_RAM, Board
from gossamer.twin_emu.cycles.chip import Counts, Invocation, Run, link, run
from gossamer.twin_emu.cycles.models import Layer, Timing, time_model

__all__ = ["DEFAULT", "IN_RAM", "Board", "Counts", "Invocation", "Layer", "Run", "Timing", "link", "run", "time_model"]
