"""Keep the guarantee of a private run true when runs are resumed, or start from each other's records or weights."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from gossamer.errors import ExperimentError, GossamerError, RunError
from gossamer.experiment.kept_files import record_info
from gossamer.experiment.public_rows import PUBLIC_ROWS, public_rows_problem, records_public_rows
from gossamer.job import Job
from gossamer.results.recorded import read_info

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


def check_recorded_default(job: Job, file: Path, overrides: Sequence[str]) -> None:
    """Raise ExperimentError if only the default `test_fraction` in another run's record names public rows."""
    info = record_info(file)
    is_overridden = any(text.partition("=")[0].strip() == "data.test_fraction" for text in overrides)
    is_record = info is not None and not records_public_rows(info) and not is_overridden
    if is_record and (problem := public_rows_problem(job.experiment, is_record=True)):
        raise ExperimentError([problem])


def guarantee_of(job: Job, *, is_new: bool) -> dict[str, Any]:
    """Return what the record of a private run says of its guarantee."""
    assert job.privacy is not None
    guarantee = job.privacy.stored()
    if is_new:  # A resumed run may have begun before its public rows had to be named.
        guarantee[PUBLIC_ROWS] = True
    if (total := _total(job)) is not None:
        guarantee["total"] = total
    return guarantee


def privacy_warnings(job: Job) -> Iterator[str]:
    """Yield what limits the guarantee of this run."""
    if job.privacy is None:
        return
    if job.privacy.is_repeatable:
        yield (
            "train.dp_repeatable: the noise follows from experiment.seed, so the run protects no sample from anyone "
            "who knows it; remove the option for secret noise"
        )
    if _first_weights(job) is None:
        return
    earlier = "any samples that they were trained on are not protected"
    if (total := _total(job)) is not None:
        spent = f"epsilon {total['epsilon']:.3g} at delta {total['delta']:g}"
        earlier = f"with the private runs that made them, a sample in all of them spends {spent}"
    yield f"model: this run's epsilon does not cover its first weights; {earlier}"


def _first_weights(job: Job) -> Path | None:
    model = job.experiment.model
    first = model.node_weights or model.weights
    return None if first is None else Path(first)


def _total(job: Job) -> dict[str, float] | None:
    """Add up this run and those that led to its first weights, or return None unless those had secret noise."""
    if job.privacy is None or (first := _first_weights(job)) is None:
        return None
    with suppress(GossamerError, KeyError, TypeError, ValueError):
        recorded = read_info(first.parent)["privacy"]
        if not recorded["repeatable"]:
            spent = recorded.get("total") or {"epsilon": max(recorded["epsilon"]), "delta": recorded["delta"]}
            epsilon = spent["epsilon"] + max(job.privacy.epsilons)
            return {"epsilon": epsilon, "delta": spent["delta"] + job.privacy.delta}
    return None
