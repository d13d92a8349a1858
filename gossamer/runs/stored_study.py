"""Describe a study from what it has stored, while another process runs it or after it has ended."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from gossamer.errors import GossamerError
from gossamer.network import Channel
from gossamer.runs.findings import Found
from gossamer.runs.study_references import kept_references
from gossamer.trials import Cache, Description, Outcome, ReferenceCache, Study, Trial, Usage, with_best_settings
from gossamer.trials.report import TrialKey, trial_key
from gossamer.trials.status import Status, fingerprint, read_status


class StoredStudy:
    """Follow the folder `out` of a study, which need not have begun. Each trial is read once."""

    def __init__(self, study: Study, cache: Cache, out: Path) -> None:
        self._study = study
        self._cache = cache
        self._out = out
        self._fingerprint = fingerprint(study)
        self._tuned: dict[int, Study] = {}  # By the number of validated trials. New trials would be hashed again.
        self._outcomes: dict[TrialKey, Outcome] = {}
        self._seen: tuple[Status | None, set[str]] | None = None
        self._description = Description(study)

    def describe(self) -> Description:
        """Return the study as it stands. Raises GossamerError."""
        # The status is read first, so that a study which has ended has all its trials.
        seen = read_status(self._out, self._fingerprint), self._cache.digests()
        if seen != self._seen:
            # The folders of earlier releases have no status, and are finished if no trial is missing.
            self._description = self._read(seen[0] or Status("finished"))
            self._seen = seen
        return self._description

    def _read(self, status: Status) -> Description:
        study = self._study
        # A study that has finished may have lost trials since, for example by a correction.
        state = "running" if status.state == "finished" else status.state
        validated, failures = self._ended(study.validation, status)
        if len(validated) + len(failures) < len(study.validation):
            return Description(study, (), failures, state=state, error=status.error, validated=len(validated))
        if study.validation:
            if len(validated) not in self._tuned:
                self._tuned[len(validated)] = with_best_settings(study, validated)
            study = self._tuned[len(validated)]
        found, further = self._ended(study.trials, status)
        description = Description(study, found, [*failures, *further], state=state, error=status.error)
        if status.state != "finished" or description.pending:
            return description
        references = kept_references(found, ReferenceCache(self._out / "references")) if study.references else ()
        return replace(description, state="finished", references=references)

    def _ended(self, trials: Sequence[Trial], status: Status) -> tuple[Found, list[tuple[Trial, str]]]:
        """Return the trials that have a result, and those that have an error."""
        found, failures = [], []
        for trial in trials:
            key = trial_key(trial)
            if outcome := self._outcomes.get(key) or stored_outcome(trial, self._cache):
                self._outcomes[key] = outcome
                found.append((trial, outcome))
            elif trial.digest in status.failures:
                failures.append((trial, status.failures[trial.digest]))
        return found, failures


def stored_outcome(trial: Trial, cache: Cache) -> Outcome | None:
    """Load what a trial found before, except with a version that had a fault which affects it. Raises RunError."""
    # The radio is no part of a lockstep trial's digest, so a cached one would escape the refusal of an impossible one.
    outcome = cache.load(trial) if Channel.of(trial.experiment.radio).is_possible else None
    return outcome and _with_cost(trial, outcome)


def _with_cost(trial: Trial, outcome: Outcome) -> Outcome:
    """Price a lockstep trial of an earlier version. That takes its data, but does not run it."""
    from gossamer import preparing

    if outcome.usage is not None or outcome.traffic is None or trial.experiment.experiment.pace == "free":
        return outcome
    try:
        job = preparing.prepare(trial.on_copies)
    except GossamerError:  # the other results can be summed up without the data
        return outcome
    return replace(outcome, usage=Usage.of_totals(job, outcome.bytes_sent, outcome.traffic)).priced(trial.experiment)
