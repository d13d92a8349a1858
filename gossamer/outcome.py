"""Say how nodes ended, or would have: the figures that replays set side by side."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Outcome:
    """Hold means over the nodes, which were all tested on the same samples."""

    accuracy: float
    loss: float
    bytes_sent: float
