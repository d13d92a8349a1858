"""Keep the weights of the last whole round when rules make a mistake, so that corrected rules can start from them.

The mistake leaves the nodes in the middle of a round, and their saved state belongs to the old rules. So the simulator
computes the last whole round again, and the recorded CRCs confirm it. Corrected rules are then a run of their own: one
folder never holds rounds of two different rules.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryDirectory

from gossamer.errors import CoreError, GossamerError, NodeLostError
from gossamer.job import Job
from gossamer.record import Recorder
from gossamer.results.recorded import recorded_threads, way_on
from gossamer.runs.recovering import weights_after
from gossamer.util.text import counted


@contextmanager
def keeping_last_good(
    job: Job, recorder: Recorder, where: str, engine: str, say: Callable[[str], None]
) -> Iterator[None]:
    """Keep the last whole round's weights if the rules fail, and let the error say how to go on from them."""
    try:
        yield
    except (CoreError, NodeLostError) as error:  # a free-running node that fails is lost, in the same words
        if not error.what.startswith("RULES_FAULT") or not recorder.committed:
            raise
        if where == "sim" or job.experiment.experiment.pace == "lockstep":
            say(f"the rules failed; recovering the weights after {counted(recorder.committed, 'round')}")
            with suppress(GossamerError), TemporaryDirectory(prefix="gossamer-") as empty:
                state = recorder.folder if where == "sim" else Path(empty)
                run = recorder.reader().read()
                weights = weights_after(job, recorder.committed, engine, state, recorded_threads(run.info))
                if weights is not None and run.is_last(weights):
                    recorder.keep(weights)
        mend = way_on(recorder.folder, job.experiment, recorder.committed) or "start a new run with another --out"
        error.mend = f"correct it, then {mend}"
        raise
