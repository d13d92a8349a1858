"""Add extra metrics to the rows of any place.

The simulator can tell its weights. Processes, emulators and boards cannot; but in lockstep they compute the simulator's
bits, so a simulation runs beside them, and the CRCs in their rows prove that its weights are theirs.
"""

from __future__ import annotations

import weakref
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from types import TracebackType
from typing import Any, Final, Self

import numpy as np

from gossamer import native, twin_sim
from gossamer.errors import RunError
from gossamer.experiment import Experiment
from gossamer.job import Job
from gossamer.models.inference import Inference
from gossamer.place import Place, Row, Tell
from gossamer.record import is_run, read_run
from gossamer.results.standing import standing_scores
from gossamer.runs.metrics.built_in import BUILT_IN, Callback
from gossamer.runs.metrics.callbacks import columns_of, load_callback
from gossamer.runs.metrics.view import Evaluation, read_only, read_states
from gossamer.spec.nn import F32
from gossamer.timing.workload import Workload
from gossamer.twin_sim.watching import watch
from gossamer.util.outcome import row_scores

_PARTED: Final = "the weights differ from the simulator's, so the extra metrics end here"


@dataclass(frozen=True)
class Stopping:
    """The caller's callback, and what is told of its exception and of the weights before the round that it ends."""

    callback: Callback | None = None
    note: Callable[[BaseException, F32 | None], None] = lambda error, weights: None


def callbacks_of(experiment: Experiment, where: str, own: Callback | None = None) -> list[Callback]:
    """List what is called at each evaluation: the experiment's metrics, then `own`. Raises RunError."""
    section = experiment.metrics
    if (section.on or own) and where != "sim" and experiment.experiment.pace == "free":
        what = f"needs the nodes' weights, which free-running nodes on {where} do not report"
        raise RunError(what, "[metrics]" if section.on else "callback", 'use --on sim, or pace = "lockstep"')
    names = dict.fromkeys(section.built_in or ())
    if "macro_f1" in names and not experiment.network.objective.has_classes:
        raise RunError("'macro_f1' is for classification", "metrics.built_in", "remove it")
    return [*(BUILT_IN[name] for name in names), *filter(None, (load_callback(section), own))]


@contextmanager
def measured(
    place: Place,
    job: Job,
    callbacks: Sequence[Callback],
    where: str,
    folder: Path,
    tell: Tell,
    workload: Workload | None = None,
    engine: str | None = None,
    stopping: Stopping | None = None,
) -> Iterator[Place]:
    """Enter a place; yield one whose rows have the callbacks' results, too. `engine` is that of the place."""
    with ExitStack() as stack:
        stack.enter_context(place)  # ty: ignore[invalid-argument-type]
        twin = None
        if callbacks and where != "sim":
            twin_engine = "native" if native.available() else "numpy"
            twin = stack.enter_context(twin_sim.open_place(job, "sim", twin_engine, folder, workload=workload))  # ty: ignore[invalid-argument-type]
        stopping = stopping or Stopping()
        yield _Measured(place, twin, Inference(job, engine), callbacks, tell, folder, stopping) if callbacks else place


class _Measured:
    """Be a `gossamer.place.Place` around one that is entered already; `twin` simulates it, if it hides its weights."""

    def __init__(
        self,
        place: Place,
        twin: Place | None,
        inference: Inference,
        callbacks: Sequence[Callback],
        tell: Tell,
        folder: Path,
        stopping: Stopping,
    ) -> None:
        job = inference.job
        self._place, self._twin, self._callbacks, self._tell = place, twin, callbacks, tell
        self._job, self._head = job, job.experiment.experiment
        self._inference = inference
        self._stopping = stopping
        self._earlier: F32 | None = None  # The weights after the previous round, if they were read.
        self._honest = read_only(~job.experiment.liar_mask)
        self._parted = False  # the twin no longer has the nodes' weights
        self._weights_after: Callable[[int], F32 | None] = lambda number: (twin or place).weights()
        if self._head.pace == "free":  # nodes end a round at different times
            from gossamer.twin_sim.draft_place import DraftPlace
            from gossamer.twin_sim.events import EventPlace

            assert isinstance(place, EventPlace | DraftPlace)
            self._weights_after = place.keep_weights(self._needs_weights)
        self._folder, self._scores = folder, np.full(self._head.nodes, np.nan)
        self._has_own_callback = any(callback not in BUILT_IN.values() for callback in callbacks)
        self._states_after = watch(twin or place, lambda number: self._has_own_callback and self._is_evaluated(number))

    @property
    def facts(self) -> Mapping[str, Any]:
        return self._place.facts

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        pass

    def start(self, committed: int) -> int:
        first = self._place.start(committed)
        if self._job.untranslated and self._job.experiment.metrics.callback:
            # The drafts' modules have just started anew. The callback's file runs again, so that it shares them.
            again = callbacks_of(self._job.experiment, "sim")
            self._callbacks = [*again, *self._callbacks[len(again) :]]
        if first and is_run(self._folder):
            self._scores = read_run(self._folder).score_after(first)
        if self._twin is not None:
            for number in range(self._twin.start(first), first):
                self._twin.round(number)
        if first and self._needs_weights(first - 1):
            self._earlier = self.weights()
        return first

    def round(self, r: int) -> Sequence[Row]:
        rows = self._place.round(r)
        if self._twin is not None and not self._parted:
            pairs = zip(rows, self._twin.round(r), strict=True)
            if apart := [row["node"] for row, own in pairs if row["weights_crc"] != own["weights_crc"]]:
                self._parted = True
                self._tell("unmeasured", nodes=apart, why=_PARTED)
        weights = self._weights_after(r) if self._needs_weights(r) and not self._parted else None
        if self._is_evaluated(r) and not self._parted:
            self._measure(r, rows, weights)
        self._earlier = weights
        return rows

    def save(self) -> None:
        self._place.save()
        if self._twin is not None:
            self._twin.save()

    def weights(self) -> F32 | None:
        return self._place.weights() if self._twin is None or self._parted else self._twin.weights()

    def _is_evaluated(self, number: int) -> bool:
        return (number + 1) % self._head.eval_every == 0 or number + 1 == self._head.rounds

    def _needs_weights(self, number: int) -> bool:
        """Tell whether a round is evaluated, or is the last to be recorded if the callback stops the next one."""
        return self._is_evaluated(number) or (self._stopping.callback is not None and self._is_evaluated(number + 1))

    def _measure(self, number: int, rows: Sequence[Row], weights: F32 | None) -> None:
        present = np.array([row["present"] for row in rows])
        states = self._states_after(number)
        if weights is None or not present.any():
            return
        scores = np.where(self._job.experiment.honest_mask, row_scores(rows), np.nan)
        self._scores = read_only(standing_scores(scores[None], self._scores)[0])
        view = Evaluation(
            number, read_only(weights), read_only(present), self._honest, self._scores, self._inference, states
        )
        self._add_columns(view, rows)
        is_kept = weakref.ref(view)
        del view
        if (kept := is_kept()) is not None:  # A callback has stored it, and may read it after later rounds.
            read_states(kept)

    def _add_columns(self, view: Evaluation, rows: Sequence[Row]) -> None:
        for callback in self._callbacks:
            for name, values in columns_of(callback, self._call(callback, view), view).items():
                for row, value in zip(rows, np.broadcast_to(values, len(rows)).tolist(), strict=True):
                    extra = row.setdefault("extra", {})
                    if name in extra:
                        raise RunError(f"two metrics are named {name!r}", "callback", "rename yours, then resume")
                    extra[name] = value if row["present"] else float("nan")

    def _call(self, callback: Callback, view: Evaluation) -> Any:
        try:
            return callback(view)
        except BaseException as error:
            if callback is self._stopping.callback:
                self._stopping.note(error, self._earlier)
            raise
