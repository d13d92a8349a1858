"""Resume a simulation of drafts by repeating its rounds.

A draft's state can be any Python object, also in global variables, and unpickling it would run code from a run's
folder. Repeating restores all of it, and the recorded CRCs prove that.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from types import TracebackType
from typing import Any, Self

import numpy as np
from numpy.typing import NDArray

from gossamer._util.text import counted
from gossamer.errors import RunError
from gossamer.place import Place, Row, Tell
from gossamer.record import is_run, read_run


class Repeating:
    """A `gossamer.place.Place` around another, which saves no state."""

    def __init__(self, place: Place, folder: Path, tell: Tell) -> None:
        self._place, self._folder, self._tell = place, folder, tell

    @property
    def facts(self) -> Mapping[str, Any]:
        """Those of the inner place."""
        return self._place.facts

    def __enter__(self) -> Self:
        self._place.__enter__()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._place.__exit__(kind, error, trace)

    def start(self, committed: int) -> int:
        """Repeat the recorded rounds. Raises RunError if one of them gives other weights."""
        self._place.start(0)
        if not committed or not is_run(self._folder):
            return 0
        self._tell("progress", why=f"repeating {counted(committed, 'round')} to restore the state of the Python class")
        for number, crcs in enumerate(read_run(self._folder).columns["weights_crc"][:committed].tolist()):
            for row in self._place.round(number):
                if row["present"] and row["weights_crc"] != crcs[row["node"]]:
                    what = f"cannot be resumed, since node {row['node']} ends round {number} with other weights now"
                    mend = "seed the class's random numbers, keep its files as they were, and start a new run"
                    raise RunError(what, str(self._folder), mend)
        return committed

    def round(self, r: int) -> list[Row]:
        """Run one round."""
        return self._place.round(r)

    def save(self) -> None:
        """Do nothing."""

    def weights(self) -> NDArray[np.float32] | None:
        """Return the weights [P, N]."""
        return self._place.weights()
