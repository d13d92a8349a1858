"""Decide whether files and folders stand for boards or only for classes."""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

import numpy as np

from gossamer.fleet.new.tables.samples import Samples, listed
from gossamer.models.files import evidence

_PURE_SHARE: Final = 0.9  # The file of a class may have a few rows of others.


def with_file_sources(samples: Samples, files: Sequence[Path], file_groups: Sequence[int]) -> Samples:
    """Name the groups after their files or folders, and join them if each has only one class."""
    names = _group_names(files, file_groups)
    if _is_split_by_class(samples):
        return replace(samples, groups=np.zeros_like(samples.groups), source=listed(names))
    boards = {names[group]: samples.x[samples.groups == group].astype(float) for group in np.unique(samples.groups)}
    notes = evidence.unit_warnings(boards, samples.features, axes=1)
    return replace(samples, source=listed(names), notes=(*samples.notes, *notes))


def _group_names(files: Sequence[Path], file_groups: Sequence[int]) -> list[str]:
    """Name each group after its only file or the folder of its files, and after their parents if those differ."""
    members: dict[int, list[Path]] = {}
    for group, file in zip(file_groups, files, strict=True):
        members.setdefault(group, []).append(file.absolute())
    paths = [Path(os.path.commonpath(members[group])) for group in sorted(members)]
    parts = 2 if len({path.parent for path in paths}) > 1 else 1
    return ["/".join(path.parts[-parts:]) for path in paths]


def _is_split_by_class(samples: Samples) -> bool:
    """Tell whether each group has nearly only one class, and not all have the same."""
    groups = samples.groups[~samples.is_test]
    y = samples.y[~samples.is_test]
    counts = np.array([np.bincount(y[groups == group], minlength=len(samples.classes)) for group in np.unique(groups)])
    is_pure = counts.max(axis=1) >= _PURE_SHARE * counts.sum(axis=1)
    return bool(is_pure.all()) and len(set(counts.argmax(axis=1))) > 1
