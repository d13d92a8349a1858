"""Find the job with which a run's weights can be used: its model, its scaling, and a few samples."""

from __future__ import annotations

from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np

from gossamer.errors import RunError
from gossamer.job import Job
from gossamer.models.inference import Inference
from gossamer.results.corrections import Correction, named
from gossamer.results.kept import kept_job
from gossamer.results.recorded import MODEL, Recorded, corrections_of, recorded_threads
from gossamer.spec.nn import F32

# Other test samples give another score by chance, so the weights may lose this much.
_FRACTION_LOST_MOST = 0.05
_ERROR_FACTOR_MOST = 1.25


def misreadings_of(run: Recorded) -> list[Correction]:
    """Return the corrections through which a run's data may now give other samples than it was trained on."""
    return [correction for correction in corrections_of(run) if correction.changes_samples]


def inference_job(run: Recorded, weights: F32 | None = None) -> Job:
    """Return the job of a run's `model.npz`, or else that of its data.

    `weights` [P, N] are those of the last round, if the run does not keep them.
    Raises: GossamerError, also if the data now give samples on which the weights fail.
    """
    path = run.folder / MODEL
    job = kept_job(path, run.experiment)
    if path.exists() or not (misreadings := misreadings_of(run)):
        return job
    weights = run.weights() if weights is None else weights
    tested = ~np.isnan(run.final_score)
    if weights is None or not tested.any():
        return job
    inference = Inference(job)
    then, now = run.final_score[tested].mean(), inference.evaluate(*inference.test, weights[:, tested])[1].mean()
    if now >= then - _FRACTION_LOST_MOST if run.metric.is_fraction else now <= then * _ERROR_FACTOR_MOST:
        return job
    what = (
        f"its weights score {run.metric.show(now)} instead of {run.metric.show(then)} on the data as they are read "
        f"now, because in the version that began it, {named(misreadings)}"
    )
    raise RunError(what, str(run.folder), "run its experiment again")


def repeated_job(run: Recorded) -> Job:
    """Simulate a run again, and return its job, whose modules and rules then have their last state.

    That state can be any Python object, so a folder does not store it. Raises GossamerError.
    """
    from gossamer import preparing, twin_sim

    job, stored = preparing.prepare(run.experiment), run.weights()
    with TemporaryDirectory(prefix="gossamer-") as folder:
        with twin_sim.open_place(job, "sim", "torch", Path(folder), recorded_threads(run.info)) as place:
            place.start(0)
            for number in range(run.rounds):
                place.round(number)
            weights = place.weights()
    if weights is None or stored is None or not np.array_equal(weights, stored):
        what = "must be repeated to restore the state of its Python, but gives other weights now"
        raise RunError(what, str(run.folder), "use the machine that ran it, or use load_into")
    return job
