"""Keep the epsilon that a private run reports true when runs are resumed, or start from each other's weights."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from gossamer._results.recorded import read_info
from gossamer.errors import GossamerError, RunError
from gossamer.job import Job

NOT_RESUMABLE: Final = "a private run cannot be resumed, because repeating a round with a new secret would spend more"


def has_secret_noise(job: Job) -> bool:
    """Tell whether no other process can compute the run again."""
    return job.privacy is not None and not job.privacy.is_repeatable


def check_resuming(job: Job, folder: Path, is_done: bool) -> None:
    """Refuse to go on with a recorded run if its epsilon would then be wrong. Raises RunError."""
    recorded = read_info(folder).get("privacy")
    if job.privacy is None or recorded is None:
        return
    if has_secret_noise(job) and not is_done:
        mend = "start a new run with another --out; for a study of accuracy alone, set train.dp_repeatable = true"
        raise RunError(NOT_RESUMABLE, str(folder), mend)
    if job.experiment.train.dp_noise is None and job.privacy.noise != recorded["noise"]:
        what = f"has used the noise {recorded['noise']:.4g}, but this experiment's budget needs {job.privacy.noise:.4g}"
        mend = "start a new run with another --out; to prolong it later, give train.dp_noise instead of a budget"
        raise RunError(what, str(folder), mend)


def privacy_warnings(job: Job) -> Iterator[str]:
    """Yield what limits the guarantee of this run."""
    if job.privacy is None:
        return
    if job.privacy.is_repeatable:
        yield (
            "train.dp_repeatable: the noise follows from experiment.seed, so the run protects no sample from anyone "
            "who knows it; remove the option for secret noise"
        )
    model = job.experiment.model
    if (first := model.node_weights or model.weights) is None:
        return
    earlier = "any samples that they were trained on are not protected"
    with suppress(GossamerError, KeyError, TypeError, ValueError):
        spent = read_info(Path(first).parent)["privacy"]
        epsilon, delta = max(spent["epsilon"]) + max(job.privacy.epsilons), spent["delta"] + job.privacy.delta
        earlier = f"with the run that made them, a sample in both spends epsilon {epsilon:.3g} at delta {delta:g}"
    yield f"model: this run's epsilon does not cover its first weights; {earlier}"
