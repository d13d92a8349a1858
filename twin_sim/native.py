"""Run the firmware core inside this process: exact and fast."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Sequence
from pathlib import Path
from types import TracebackType
from typing import Any, Self

import numpy as np
from numpy.typing import NDArray

from gossamer.job import Job
from gossamer.place import Row
from gossamer.spec.constants import KEY_BYTES
from gossamer.twin_sim.checkpoints import packed_checkpoints, stored_slots
from gossamer.twin_sim.engines import nodes_for
from gossamer.twin_sim.native_rounds import NativeCoordinator
from gossamer.twin_sim.state import StateFile
from gossamer.twin_sim.watching import NodeStates


class NativePlace:
    """Simulate all nodes with the firmware core (`gossamer.place.Place`)."""

    def __init__(self, job: Job, run_dir: Path, threads: int | None = None, engine: str = "native") -> None:
        self._job = job
        self._ids = range(job.experiment.experiment.nodes)
        self._state = StateFile(run_dir / "state" / "native.npz")
        self._key = secrets.token_bytes(KEY_BYTES)
        self._nodes = nodes_for(job, self._key, threads, engine)
        self._coordinator: NativeCoordinator | None = None
        self._rounds_done = 0
        self._is_watched: Callable[[int], bool] = lambda number: False

    @property
    def facts(self) -> dict[str, Any]:
        """Describe the engine and a node's memory."""
        return self._nodes.facts

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._nodes.shutdown()

    def start(self, committed: int) -> int:
        """Begin, or continue from the state saved last."""
        stored = self._state.load() if committed else None
        if stored is not None and int(stored["rounds_done"]) > committed:
            stored = None
        nodes = self._job.experiment.experiment.nodes
        self._nodes.open([(b"", b"")] * nodes if stored is None else stored_slots(stored))
        self._coordinator = NativeCoordinator(self._job, self._nodes, self._key)
        self._coordinator.on_shared = self._note_shared
        rounds = 0 if stored is None else int(stored["rounds_done"])
        self._rounds_done = self._coordinator.start(rounds)
        if self._rounds_done and stored is not None:
            crcs = zip(stored["weights_crcs"].tolist(), stored["tensor_crcs"].tolist(), strict=True)
            self._coordinator.restore_crcs(crcs)
        return self._rounds_done

    def round(self, r: int) -> Sequence[Row]:
        """Run one round; return a row a node."""
        assert self._coordinator is not None
        rows = self._coordinator.round(r)
        self._rounds_done = r + 1
        return rows

    def save(self) -> None:
        """Write all checkpoints to the run folder, whole or not at all."""
        assert self._coordinator is not None
        weights, tensors = zip(*self._coordinator.crcs(), strict=True)
        self._state.save(
            {
                "rounds_done": np.array(self._rounds_done),
                "weights_crcs": np.array(weights, np.uint32),
                "tensor_crcs": np.array(tensors, np.uint32),
            },
            packed_checkpoints(self._nodes),
        )

    def weights(self) -> NDArray[np.float32]:
        """Return a copy of the models that the nodes test, [P, N]."""
        return self._nodes.weights()

    def watch(self, wanted: Callable[[int], bool]) -> Callable[[int], NodeStates]:
        """Do what `gossamer.twin_sim.watching.watch` does."""
        self._is_watched = wanted
        return lambda number: NodeStates(
            lambda: self._before_merge, self._w, lambda: list(map(self._nodes.fields_of, self._ids))
        )

    def _note_shared(self, number: int) -> None:
        if self._is_watched(number):
            self._before_merge = self._w()

    def _w(self) -> NDArray[np.float32]:
        return np.array(list(map(self._nodes.w_of, self._ids))).T
