"""Keep with a trial's outcome what its modelled seconds and joules are computed from.

The options that change only these figures are no part of a trial's digest, so they are applied when it is read.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, Self

import numpy as np
from numpy.typing import NDArray

from gossamer.job import Job
from gossamer.place import STATES, Row
from gossamer.results.traffic import COUNTED
from gossamer.timing.network import Counts
from gossamer.timing.workload import Workload

_COUNT: Final = "count."  # begins the names of the counts in a trial's file
_WORKLOAD: Final = "workload"


@dataclass(frozen=True)
class Usage:
    """Hold what the nodes of a trial did, and what each unit of it costs."""

    workload: Workload
    counts: Counts

    @classmethod
    def of(cls, workload: Workload, rounds: Sequence[Sequence[Row]]) -> Self:
        """Gather the rows of a run."""
        return cls(workload, Counts.of_rows(rounds, workload))

    @classmethod
    def of_totals(cls, job: Job, bytes_sent: NDArray[np.int64], traffic: NDArray[np.int64]) -> Self | None:
        """Rebuild it for a lockstep trial of an earlier version, which kept the other counts only as sums by node."""
        sums = dict(zip(COUNTED, traffic, strict=False))
        present = np.array([job.plan.present(number) for number in range(len(bytes_sent))])
        if (workload := Workload.of(job)) is None or (present.sum(axis=0) != sums["present"]).any():
            return None
        sent = bytes_sent / np.maximum(bytes_sent.sum(axis=0), 1)
        evenly = present / np.maximum(sums["present"], 1)
        frames_received = evenly * sums.get("frames_received", sums["frames_sent"] - sums["frames_lost"])
        counts = Counts(
            present=present,
            bytes_sent=bytes_sent.astype(np.float64),
            frames_sent=sent * sums["frames_sent"],
            bytes_received=frames_received * bytes_sent.sum() / max(sums["frames_sent"].sum(), 1),
            frames_received=frames_received,
            messages_merged=evenly * sums["messages_merged"],
        )
        return cls(workload, counts)

    def arrays(self) -> dict[str, NDArray[Any]]:
        """Return the arrays of a trial's file."""
        counts = {_COUNT + name: own for name, own in vars(self.counts).items() if own is not None}
        return {_WORKLOAD: np.array(json.dumps(self.workload.stored())), **counts}

    @classmethod
    def read(cls, arrays: Mapping[str, NDArray[Any]], shape: tuple[int, ...]) -> Self | None:
        """Read what `arrays` returned, for [R, N]; None if it is missing or unfit. Raises ValueError, TypeError."""
        if _WORKLOAD not in arrays:
            return None
        workload = Workload.from_stored(json.loads(str(arrays[_WORKLOAD])), shape[-1])
        counts = {name.removeprefix(_COUNT): arrays[name] for name in arrays if name.startswith(_COUNT)}
        kinds = {name: "b" if name == "present" else "f" for name in counts}
        shapes = dict.fromkeys(counts, shape) | {"states_s": (*shape, len(STATES))}
        fits = all(array.shape == shapes[name] and array.dtype.kind == kinds[name] for name, array in counts.items())
        if workload is None or not fits:
            return None
        return cls(workload, Counts(**counts))
