"""Boards: find them, flash them, and run experiments on them over their serial lines."""

from gossamer.hil.bench import Bench, Contents, Port
from gossamer.hil.place import HilPlace

__all__ = ["Bench", "Contents", "HilPlace", "Port"]
