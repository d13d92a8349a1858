"""Leave out the columns that a board cannot measure."""

from __future__ import annotations

from collections.abc import Container, Mapping
from dataclasses import replace

import numpy as np

from gossamer._system import quoted
from gossamer.fleet._new.tables.samples import Samples, listed
from gossamer.models.files import clocks, roles


def without_unmeasurable(samples: Samples, kept: Container[str], doubts: Mapping[str, str]) -> Samples:
    """Leave out all such columns but those `kept`, with notes that replace the reader's `doubts` about them."""
    groups = np.where(samples.is_test, -1, samples.groups)
    columns = [clocks.Series(name, values, groups) for name, values in zip(samples.features, samples.x.T, strict=True)]
    reasons = roles.why_no_features(columns, None if samples.target else samples.y)
    dropped = {name: why for name, why in reasons.items() if name not in kept}
    if len(dropped) == len(columns):
        notes = [f"{name} {why}, but stays, because there are no other features" for name, why in dropped.items()]
        return replace(samples, notes=(*samples.notes, *notes))
    others = [column for column in columns if column.name not in reasons and column.name not in kept]
    constant = [column.name for column in others if roles.class_levels(column.values, samples.y) > 1]
    notes = roles.column_notes(dropped, [column for column in others if column.name not in constant])
    if constant:
        subject = constant[0] if len(constant) == 1 else f"each of {listed(constant)}"
        option = quoted("-" + constant[0]) if len(constant) == 1 else "-NAME"
        hint = f"if no board measures it, add --column {option}, or the accuracy will look better than it is"
        notes.append(f"{subject} {roles.CONSTANT}; {hint}")
    settled = {doubts.get(name) or doubts.get(name.removeprefix("column_")) for name in dropped}
    return replace(
        samples,
        x=samples.x[:, [name not in dropped for name in samples.features]],
        features=tuple(name for name in samples.features if name not in dropped),
        class_copies=tuple(name for name, why in dropped.items() if why in (roles.COPY, roles.CONSTANT)),
        clocks=tuple(name for name, why in dropped.items() if why == roles.CLOCK),
        is_log=samples.is_log or roles.CLOCK in reasons.values(),
        notes=(*(note for note in samples.notes if note not in settled), *notes),
    )
