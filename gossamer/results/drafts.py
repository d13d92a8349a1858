"""What is special about the run of a draft, a model or a class that ran in Python because nodes cannot run it."""

from __future__ import annotations

import zlib
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import numpy as np

from gossamer.experiment import Experiment
from gossamer.spec.nn import F32

ROUND_WEIGHTS: Final = "round_weights.f32"
ROUND_WEIGHTS_MIB_MAX: Final = 128
_STORED: Final = np.dtype("<f4")


def untranslated_note(names: Sequence[str], experiment: Experiment) -> str:
    """Say what the results leave out if the model or rule classes ran as ordinary Python."""
    them, their = ("them", "their") if len(names) > 1 else ("it", "its")
    how, left_out = "as ordinary Python", f"the modelled time leaves out {their} own computing"
    if experiment.model.needs_torch:
        how, left_out = "in Python and PyTorch", "no seconds or joules are modelled"
    return (
        f"{' and '.join(names)} ran {how}, so boards cannot run {them} yet, and {left_out}; "
        "`gossamer experiment check` lists what must change"
    )


@dataclass(frozen=True)
class RoundWeights:
    """A file with all weights after each round: little-endian float32 [R, N, P], without a header."""

    path: Path
    nodes: int
    parameters: int

    @classmethod
    def in_folder(cls, folder: Path, experiment: Experiment) -> RoundWeights:
        """Return the file of a run, which need not exist."""
        return cls(folder / ROUND_WEIGHTS, experiment.experiment.nodes, experiment.network.parameters)

    @property
    def _round_bytes(self) -> int:
        return self.nodes * self.parameters * _STORED.itemsize

    def is_small(self, rounds: int) -> bool:
        """Tell whether so many rounds are small enough to keep in a run's folder."""
        return rounds * self._round_bytes <= ROUND_WEIGHTS_MIB_MAX * 2**20

    def write(self, number: int, weights: F32) -> None:
        """Store the weights [P, N] after a round, and drop those of later rounds. Raises OSError."""
        with self.path.open("ab") as file:
            file.truncate(number * self._round_bytes)
            file.write(weights.T.astype(_STORED, copy=False).tobytes())

    def read(self, number: int) -> F32:
        """Return the weights [P, N] after a round. Raises OSError, or ValueError if the file ends before."""
        values = np.fromfile(self.path, _STORED, self.nodes * self.parameters, offset=number * self._round_bytes)
        return values.reshape(self.nodes, self.parameters).T

    def has(self, crcs: Sequence[Sequence[int]]) -> bool:
        """Tell whether the file begins with the rounds that have these CRCs, [R, N]."""
        try:
            return all([zlib.crc32(w) for w in self.read(number).T] == row for number, row in enumerate(crcs))
        except OSError, ValueError:
            return False
