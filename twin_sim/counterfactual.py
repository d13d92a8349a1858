"""Compute what would have been of a free run in real time, with other settings and seeds.

Every node takes for every round as long as its journal says, and is lost where it was. Links and radio were models in
the run, too: they draw their losses and delays as then, so a longer message takes longer.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.job import Job
from gossamer.link.journal import JOURNAL, read_journal
from gossamer.record import Run
from gossamer.spec.constants import MessageType
from gossamer.spec.image import build_image, starts_block
from gossamer.spec.settings import liar_words
from gossamer.twin_sim.events import EventPlace
from gossamer.util.outcome import TESTED, Outcome, last_tested, scores_of

_SECTIONS: Final = ("model", "train", "schedule", "policy", "topology", "link", "radio")  # that can change
_JUDGED: Final = (*TESTED, "test_loss", "bytes_sent")


def check_overrides(overrides: Sequence[str]) -> None:
    """Raise RunError for a setting that would have given other nodes, samples or times."""
    for text in overrides:
        if text.strip().partition(".")[0] not in _SECTIONS:
            mend = f"change an option of {', '.join(f'[{name}]' for name in _SECTIONS)}; or use `gossamer run`"
            raise RunError("a replay cannot change the recorded nodes, samples and times", f"--set {text}", mend)


class History:
    """Hold how long the nodes of a run worked (`gossamer.twin_sim.events.Pace`). Raises RunError."""

    def __init__(self, run: Run) -> None:
        self._run = run
        path = run.folder / JOURNAL
        entries = read_journal(path, run.nodes)
        self._took_us = {(node, values[0]): values[1:] for kind, node, values in entries if kind == "took"}
        if not self._took_us:
            raise RunError("has no times, which --set and --seeds need", str(path), "run it again with this gossamer")
        for round_, node in np.argwhere(run.columns["present"]).tolist():
            if (node, round_) not in self._took_us:
                what = f"lacks the time of round {round_} of node {node}"
                raise RunError(what, str(path), "restore the file from a copy of the run")
        if not run.columns["test_count"].any():
            raise RunError("no node was tested", str(run.folder), "run it for experiment.eval_every rounds at least")

    def work_s(self, node: int, type_: int, round_: int) -> float:
        """Return how long a node worked at a message; infinity in a round that it never ended."""
        if type_ not in (MessageType.ROUND, MessageType.COMMIT):
            return 0.0
        training_us, merging_us = self._took_us.get((node, round_), (math.inf, math.inf))
        return (training_us if type_ == MessageType.ROUND else merging_us) / 1e6

    def as_it_was(self) -> Outcome:
        """Judge the record."""
        return _judge(self._run.columns, self._run.honest)

    def run(self, job: Job, seed: int) -> Outcome:
        """Live through it again; the seed is that of the nodes' own draws alone. Raises RunError, BuildError."""
        liars = liar_words(np.flatnonzero(job.experiment.liar_mask).tolist())  # The new seed must not choose others.
        config = {**job.config, **liars, "seed_lo": seed & 0xFFFFFFFF, "seed_hi": seed >> 32}
        blocks = starts_block(job.starts) + job.roles.block()
        seeded = replace(job, config=config, image=build_image(config, job.test_x, job.test_y, job.given, blocks))
        columns = {name: np.zeros((self._run.rounds, self._run.nodes)) for name in _JUDGED if name in self._run.columns}
        with EventPlace(seeded, pace=self) as place:
            place.start(0)
            for number in range(self._run.rounds):
                rows: Sequence[Mapping[str, Any]] = place.round(number)
                for name in columns:
                    columns[name][number] = [row[name] for row in rows]  # ty: ignore[non-literal-typed-dict-key]
        return _judge(columns, self._run.honest)


def _judge(columns: Mapping[str, NDArray[Any]], honest: NDArray[np.bool_]) -> Outcome:
    """Take each honest node's last test from columns [R, N]."""
    score, loss = (last_tested(values, columns["test_count"]) for values in (scores_of(columns), columns["test_loss"]))
    tested, sent = ~np.isnan(score) & honest, columns["bytes_sent"].sum(axis=0)
    return Outcome(float(score[tested].mean()), float(loss[tested].mean()), float(sent.mean()))
