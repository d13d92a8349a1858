"""Work out which rows each layer of a group computes at each step, and how many rows its line buffer keeps.

A group is a loop. At step t a layer computes the rows from `t * per_step + ahead` on, as far as they lie in its image.
It runs just far enough ahead for its readers, so every row is computed once, in the step that first needs it.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace

from gossamer.codegen.ir import Tensor


@dataclass(frozen=True, eq=False)
class Stage:
    """Say which input rows an output row needs: `reach` of them, from `row * stride - pad` on."""

    sources: tuple[Tensor, ...]
    output: Tensor
    stride: int = 1
    reach: int = 1
    pad: int = 0


@dataclass(frozen=True)
class Pace:
    """Say when a tensor's rows are computed."""

    per_step: int
    ahead: int
    kept: int | None  # earlier rows that its line buffer holds in front of the new ones; None if it is stored whole


@dataclass(frozen=True, eq=False)
class Schedule:
    """Hold the pace of every tensor that a group computes."""

    paces: Mapping[Tensor, Pace]

    @property
    def steps(self) -> range:
        """List the steps. The first are negative if early layers must run ahead before the last one can start."""
        first = min(-pace.ahead // pace.per_step for pace in self.paces.values())
        whole = [(tensor, pace) for tensor, pace in self.paces.items() if pace.kept is None]
        return range(first, max(-((pace.ahead - tensor.shape[1]) // pace.per_step) for tensor, pace in whole))

    def times(self, factor: int) -> Schedule:
        """Compute more rows at each step. How far a layer runs ahead, and what it keeps, do not depend on that."""
        return Schedule({tensor: replace(pace, per_step=pace.per_step * factor) for tensor, pace in self.paces.items()})


def row_bytes(image: Tensor) -> int:
    """Return the bytes of one row."""
    return image.bytes // image.shape[1]


def schedule(stages: Sequence[Stage], stored: Collection[Tensor]) -> Schedule | None:
    """Schedule stages for one row of the lowest image per step; `stored` are the outputs that are needed later.

    Returns None if two readers of a tensor move at different speeds, as no line buffer could serve both.
    """
    lowest = min(stage.output.shape[1] for stage in stages)
    paces: dict[Tensor, Pace] = {}
    for stage in reversed(stages):
        tensor = stage.output
        readers = [(reader, paces[reader.output]) for reader in stages if tensor in reader.sources]
        speeds = {pace.per_step * reader.stride for reader, pace in readers} or {round(tensor.shape[1] / lowest)}
        if len(speeds) > 1:
            return None
        # At step 0, each reader's windows begin at its `top` and end `reach - stride` rows beyond a step's worth.
        tops = [(reader, pace.ahead * reader.stride - reader.pad) for reader, pace in readers]
        ahead = max((top + max(0, reader.reach - reader.stride) for reader, top in tops), default=0)
        kept = None if tensor in stored else ahead - min(top for _, top in tops)
        paces[tensor] = Pace(speeds.pop(), ahead, kept)
    return Schedule(paces)
