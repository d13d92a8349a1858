"""Say which sources of variation the seeds of a study leave out."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from filecmp import cmp
from typing import Final

from gossamer.trials.file import Trial
from gossamer.trials.text import in_line

_NAMED: Final = 4  # cases


def fixed_notes(trials: Sequence[Trial]) -> list[str]:
    """Return a sentence for the cases whose seeds share their first weights or their partition."""
    by_case: dict[tuple[str, str], list[Trial]] = {}
    for trial in trials:
        by_case.setdefault((trial.case, trial.where), []).append(trial)
    fixed = {key: _held_fixed(own) for key, own in by_case.items() if len(own) > 1}
    notes = []
    for what in filter(None, dict.fromkeys(fixed.values())):
        cases = [key for key in fixed if fixed[key] == what]
        is_everywhere = {case for case, _ in cases}.isdisjoint(case for case, where in fixed.keys() - set(cases))
        names = list(dict.fromkeys(case if is_everywhere else f"{case} with {where}" for case, where in cases))
        listed = in_line("; ".join(names[:_NAMED])) + (f"; and {len(names) - _NAMED} more" if names[_NAMED:] else "")
        whose = "" if len(cases) == len(fixed) else f" ({listed})"
        notes.append(f"Held fixed over the seeds: {what}{whose}. The intervals leave out that variation.")
    return notes


def _held_fixed(trials: Sequence[Trial]) -> str:
    first, *others = (trial.experiment for trial in trials)
    shared = []
    weights = first.model.files
    with suppress(OSError):  # Files differ by seed only in the study's own folder, which may have been moved.
        if weights and first.model.node_init is None:
            pairs = ((path, other.model.files.get(key, "")) for other in others for key, path in weights.items())
            if all(path == other or cmp(path, other, shallow=False) for path, other in pairs):
                shared.append("the initial weights")
    if first.model.state is not None and all(other.model.hash == first.model.hash for other in others):
        shared.append("the initial weights")
    if first.data.partition == "nodes" and all(other.data.sha256 == first.data.sha256 for other in others):
        shared.append("the partition of the data")
    return " and ".join(shared)
