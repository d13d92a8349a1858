"""Hold what the plan of a run knows of its batteries."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

import numpy as np
from numpy.typing import NDArray


@dataclass
class Batteries:
    """Hold the state of the nodes' batteries, which whoever drives the rounds updates between them (SPEC.md 7.3)."""

    empty_from: Mapping[int, int] = field(default_factory=dict)  # by node: the first round that it misses
    charge: NDArray[np.float32] | None = None  # the share that is left, [N]; None unless rules read it
