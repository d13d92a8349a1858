"""Let a study that an earlier release began go on with the defaults of that release, as a resumed run does."""

from __future__ import annotations

from dataclasses import replace

from gossamer.experiment._dump import as_toml_line
from gossamer.experiment.defaults import filled
from gossamer.experiment.unstated import NEW_DEFAULTS_REVISION, former_defaults
from gossamer.trials.file import Study, Trial
from gossamer.trials.results import Cache


def as_begun(study: Study, cache: Cache) -> tuple[Study, list[str]]:
    """Return the study with the former defaults, and those as overrides, if the cache has such a trial of it.

    Added seeds and cases get them too, so that a table never mixes defaults.
    """
    if not (stored := cache.digests_before(NEW_DEFAULTS_REVISION)):
        return study, []
    trials, validation = (tuple(map(_with_former_defaults, part)) for part in (study.trials, study.validation))
    if all(stored.isdisjoint((*trial.digests, *trial.earlier_digests())) for trial in (*trials, *validation)):
        return study, []
    kept = dict.fromkeys(text for trial in study.trials for text in _overrides(trial))
    return replace(study, trials=trials, validation=validation), list(kept)


def _with_former_defaults(trial: Trial) -> Trial:
    experiment = filled(trial.experiment, former_defaults(trial.experiment))
    return replace(trial, experiment=experiment, overrides=(*trial.overrides, *_overrides(trial)))


def _overrides(trial: Trial) -> list[str]:
    former = former_defaults(trial.experiment)
    if trial.place != "emu" or trial.experiment.experiment.pace != "free":
        former.pop("emu.clock", None)
    return [f"{key}={as_toml_line('none' if value is None else value)}" for key, value in former.items()]
