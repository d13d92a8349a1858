"""Keep the weights of the last recorded round, however a run ends."""

from __future__ import annotations

from contextlib import suppress

from gossamer.errors import GossamerError, RunError
from gossamer.job import Job
from gossamer.record import Recorder
from gossamer.runs.judging.runs import DIFFERS, lost_nodes
from gossamer.runs.recovering import OtherWeightsError, recover_weights
from gossamer.runs.watching import Watcher
from gossamer.spec.nn import F32
from gossamer.util.user_code import in_words


def recovered_weights(job: Job, recorder: Recorder, watcher: Watcher, is_repeatable: bool) -> F32 | None:
    """Return the last weights where the place did not tell them, and record if a repeatable run has wrong ones."""
    run = recorder.reader().read()
    lacks_state = job.predicts_with_state and not job.learner.has_run  # Computing the weights restores that, too.
    with suppress(RunError):  # A damaged file is replaced.
        if not lacks_state and (kept := run.weights()) is not None:
            return kept
    try:
        with watcher.building("computing the final weights, and checking them against the nodes' CRCs"):
            return recover_weights(run, job)
    except (GossamerError, OSError) as error:
        watcher.say(f"note: the run keeps no weights: {error}")
        if isinstance(error, OtherWeightsError) and is_repeatable and not lost_nodes(run):
            recorder.facts({**run.info["facts"], DIFFERS: True})
        return None


def keep_after_interrupt(job: Job, recorder: Recorder, weights: F32 | None, watcher: Watcher) -> None:
    """Keep the place's `weights`, or compute them if it has none or its free-running nodes are further already."""
    if weights is None or not recorder.reader().read().is_last(weights):
        with recorder.untimed():
            try:
                weights = recovered_weights(job, recorder, watcher, is_repeatable=False)
            except KeyboardInterrupt:  # The run itself is saved.
                return
    if weights is not None:
        recorder.keep(weights)


def note_callback_stop(recorder: Recorder, error: BaseException, weights: F32 | None) -> None:
    """Record that the caller's callback has stopped the run, and keep the `weights` of the round before."""
    with suppress(RunError):  # A full disk must not replace the caller's exception.
        recorder.interrupt(f"the callback raised {in_words(error)}")
        if weights is not None and recorder.reader().read().is_last(weights):
            recorder.keep(weights)
