"""Hold the objects in a data set's images, and put them on a detector's grid."""

from __future__ import annotations

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray


@dataclass(frozen=True, eq=False)
class Objects:
    """Hold m objects: the image [m] that each is in, its class [m] from 0, and its box [m, 4].

    A box is left, top, right and bottom, in fractions of the image. `shape` is the images' height, width and channels.
    """

    image: NDArray[np.int64]
    label: NDArray[np.int64]
    box: NDArray[np.float64]
    names: tuple[str, ...]
    shape: tuple[int, int, int]

    def on_grid(self, images: int, rows: int, columns: int) -> NDArray[np.uint8]:
        """Return [images, rows * columns]: 1 + the class of the object whose centre is in a cell, or 0.

        Of several objects in one cell, the largest counts; of equal ones, the first.
        """
        left, top, right, bottom = self.box.T
        row = np.minimum(((top + bottom) / 2 * rows).astype(np.int64), rows - 1)
        column = np.minimum(((left + right) / 2 * columns).astype(np.int64), columns - 1)
        by_size = np.argsort(-(right - left) * (bottom - top), kind="stable")
        cells, first = np.unique(((self.image * rows + row) * columns + column)[by_size], return_index=True)
        grid = np.zeros(images * rows * columns, np.uint8)
        grid[cells] = 1 + self.label[by_size[first]]
        return grid.reshape(images, -1)
