"""Score the last weights of nodes that missed the last round, so that the result does not depend on `eval_every`."""

from __future__ import annotations

import math
import zlib
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import GossamerError
from gossamer.job import Job
from gossamer.results.last_scores import untested_nodes, untested_warnings
from gossamer.results.traffic import COUNTED
from gossamer.runs.metrics.simulating import final_weights
from gossamer.spec.nn import F32, Bool

if TYPE_CHECKING:
    from gossamer.trials import TimedOutcome


def with_absent_nodes_scored(outcome: TimedOutcome, job: Job, liars: Bool, weights: F32 | None) -> TimedOutcome:
    """Add to a trial's outcome the scores of honest nodes that missed the last round, or a warning about them."""
    assert outcome.traffic is not None
    took_part = outcome.traffic[COUNTED.index("present")] > 0
    nodes = untested_nodes(outcome.weights_crc, outcome.tested, took_part & ~liars)
    if not nodes:
        return outcome
    known = last_weights(job, nodes, outcome.weights_crc, weights)
    has_local_test = "local_test" in (job.experiment.metrics.built_in or ())
    last = np.full((2, len(took_part)), np.nan)
    for row, scores in enumerate([common_scores(job, known), local_scores(job, known) if has_local_test else {}]):
        last[row, list(scores)] = list(scores.values())
    warnings = untested_warnings([node for node in nodes if node not in known], job.experiment.experiment.eval_every)
    return replace(outcome, last_scores=last, noted=(*outcome.noted, *warnings))


def last_weights(job: Job, nodes: Sequence[int], crcs: NDArray[Any], weights: F32 | None) -> dict[int, F32]:
    """Return the last weights [P] of those `nodes` for which they are known, by node.

    `crcs` [R, N] are those that the nodes reported, and `weights` [P, N] those of the place, if it knows them. Without
    them, a run in lockstep is simulated again, which gives the same bits unless nodes were lost.
    """
    if weights is None and job.experiment.experiment.pace == "lockstep":
        with suppress(GossamerError):  # The run itself has succeeded, and warns about the nodes that have no score.
            weights = final_weights(job)
    if weights is None:
        return {}
    columns = {node: weights[:, node] for node in nodes}
    return {node: own for node, own in columns.items() if zlib.crc32(own.astype("<f4").tobytes()) == crcs[-1, node]}


def common_scores(job: Job, weights: dict[int, F32], engine: str | None = None) -> dict[int, float]:
    """Score weights on the common test samples, by node. An error that overflows is infinite."""
    from gossamer.models.inference import Inference

    if not weights:
        return {}
    inference = Inference(job, engine)
    _, scores = inference.evaluate(*inference.test, np.stack(list(weights.values()), axis=1), list(weights))
    return {
        node: math.inf if math.isnan(score) else score for node, score in zip(weights, scores.tolist(), strict=True)
    }


def local_scores(job: Job, weights: dict[int, F32], engine: str | None = None) -> dict[int, float]:
    """Score weights on their node's own test samples, by node. Nodes without such samples are left out."""
    from gossamer.models.inference import Inference

    if not weights:
        return {}
    inference = Inference(job, engine)
    tests = inference.local_tests
    scores = {
        node: inference.evaluate(*tests[node], own, node)[1] for node, own in weights.items() if len(tests[node][1])
    }
    return {node: math.inf if math.isnan(score) else score for node, score in scores.items()}
