"""Write the inner loops of convolutions for sixteen outputs at once: a lane of QACC each.

Every input is multiplied with the weights of all sixteen: as many multiplications as with ACCX, but one requantization.
Weights stream from memory for every pixel.
"""

from __future__ import annotations

from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.lower.requantize import Channels
from gossamer.codegen.vector import products
from gossamer.codegen.vector.assembly import Routine
from gossamer.codegen.vector.columns import Column
from gossamer.codegen.vector.pixels import Steps


def group(steps: Steps, column: Column, channels: Channels, rows: NDArray[Any]) -> products.Group:
    """Write the group of up to 16 outputs with weights [outputs, terms].

    `steps.offsets` are where the column's vectors are. Raises NoKernelError.
    """
    terms = [tuple(np.flatnonzero(vector >= 0).tolist()) for vector in column.terms]
    return products.group(steps, terms, channels, rows[:, column.terms[column.terms >= 0]])


def part(
    steps: Steps, column: Column, channels: Channels, rows: NDArray[Any]
) -> tuple[Routine, NDArray[np.int8], NDArray[np.int32]]:
    """Return the routine and the two tables of `group`."""
    found = group(steps, column, channels, rows)
    return found.routine, found.table, found.common
