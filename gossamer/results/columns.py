"""Turn the rows of a run into arrays, a round at a time."""

from __future__ import annotations

import math
import struct
from collections.abc import Iterable, Mapping, Sequence
from operator import itemgetter
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.place import STATES, Row
from gossamer.spec.constants import PHASES
from gossamer.util.outcome import SCORES
from gossamer.util.rows import columns_of

_FLOATS: Final = ("train_loss", "val_loss", "test_loss", "lr")
_NUMBERS: Final = {  # by the letters of `struct` and numpy
    name: "d" if name in _FLOATS else "?" if name == "present" else "q"
    for name in Row.__annotations__
    if name not in {"node", "tensor_crcs", "ticks", "at_s", "states_s", "extra", *SCORES}
}
_NO_TICKS: Final = (0,) * len(PHASES)  # rows of wire version 1 have none
_NO_STATES: Final = (0.0,) * len(STATES)  # Rows in real time, and those before version 0.14, have none.
_RESERVED_ROWS: Final = 10_000_000  # at most; they take memory once they are filled, and spare the pauses of growing
_AT_ONCE_BYTES: Final = 1 << 18  # smaller rounds are taken apart together


class Columns:
    """Hold every number of whole rounds; `has_scores` if the task is not classification."""

    def __init__(
        self, nodes: int, tensors: int, planned_rounds: int, has_scores: bool = False, has_states: bool = False
    ) -> None:
        self.rounds = 0
        self._numbers = _NUMBERS | dict.fromkeys(SCORES if has_scores else (), "d")
        self._row = struct.Struct(f"={''.join(self._numbers.values())}{tensors + len(PHASES)}qd")
        kinds = {"d": np.float64, "?": np.bool_, "q": np.int64}
        fields: dict[str, Any] = {name: kinds[letter] for name, letter in self._numbers.items()}
        fields |= {"tensor_crcs": (np.int64, (tensors,)), "ticks": (np.int64, (len(PHASES),)), "at_s": np.float64}
        self._states = struct.Struct(f"={len(STATES)}d") if has_states else None
        if has_states:
            fields["states_s"] = (np.float64, (len(STATES),))
        self._kind = np.dtype(list(fields.items()))
        self._packed: list[bytes] = []  # the newest rounds
        room = planned_rounds if planned_rounds * nodes <= _RESERVED_ROWS else 0
        self._arrays = {name: np.empty((room, nodes), kind) for name, kind in fields.items()}

    def pack(self, rows: Iterable[Mapping[str, Any]]) -> bytes:
        """Return rows as `add` takes them. Raises ValueError: a number is missing, or is none."""
        if isinstance(rows, Sequence) and (columns := columns_of(rows)):
            packed = np.frombuffer(bytearray(self.pack([columns.first])) * len(columns), self._kind)
            for name, values in columns.varying.items():
                if name != "node":
                    packed[name] = values
            return packed.tobytes()
        pack, numbers = self._row.pack, itemgetter(*self._numbers)
        states = self._states
        try:
            return b"".join(
                [
                    pack(*numbers(r), *r["tensor_crcs"], *r.get("ticks", _NO_TICKS), r.get("at_s", 0.0))
                    + (states.pack(*r.get("states_s", _NO_STATES)) if states else b"")
                    for r in rows
                ]
            )
        except (KeyError, TypeError, struct.error) as error:
            raise ValueError(str(error)) from error

    def add(self, packed: bytes) -> None:
        """Put a round behind the others."""
        self._packed.append(packed)
        self.rounds += 1
        if len(self._packed) * len(packed) >= _AT_ONCE_BYTES:
            self._unpack()

    def arrays(self) -> dict[str, NDArray[Any]]:
        """Return [rounds, nodes, ...] by a row's names; later rounds leave them as they are."""
        if self._packed:
            self._unpack()
        return {name: array[: self.rounds] for name, array in self._arrays.items()}

    def _unpack(self) -> None:
        done = self.rounds - len(self._packed)
        rows = np.frombuffer(b"".join(self._packed), self._kind).reshape(len(self._packed), -1)
        self._packed.clear()
        for name, array in self._arrays.items():
            if self.rounds > len(array):
                self._arrays[name] = np.empty((2 * self.rounds, *array.shape[1:]), array.dtype)
                self._arrays[name][:done] = array[:done]
            new = self._arrays[name][done : self.rounds]
            new[:] = rows[name]
            if name in _FLOATS:
                new[np.isinf(new)] = np.nan  # the record has null for both


def with_nan(row: dict[str, Any]) -> dict[str, Any]:
    """Give a row of JSON its NaNs back. Raises KeyError."""
    for name in _FLOATS:
        if row[name] is None:
            row[name] = math.nan
    if "test_score" in row:
        row |= {name: math.nan for name in SCORES if row[name] is None}
    return row
