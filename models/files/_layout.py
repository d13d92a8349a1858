"""Take the samples' groups and the test set from the files that they are in, and from their order."""

from __future__ import annotations

from dataclasses import replace

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment import DataSection
from gossamer.models.files._findings import Findings
from gossamer.models.files._labels import as_word
from gossamer.models.files._logs import newest
from gossamer.models.files._raw import Raw


def with_file_groups(raw: Raw, data: DataSection) -> Raw:
    """Give each sample the group of its file. Test files have groups if they are as many as the files or groups."""
    groups, tests = data.groups_of_files, len(data.test_file or ())
    if tests == len(groups):
        groups += groups
    else:
        groups += tuple(range(tests)) if tests == max(groups) + 1 else (0,) * tests
    names = [f"{group:05}" for group in groups]  # Groups are numbered in the order of their names.
    return replace(raw, groups=[names[file] for file in raw.file_numbers.tolist()])


def with_newest_held_out(raw: Raw, data: DataSection, findings: Findings) -> Raw:
    """Mark the last part of each file, and of each group within it, as the test set."""
    if raw.parts is not None or not len(raw.x) or (raw.groups is not None and len(raw.groups) != len(raw.x)):
        return raw
    logs, is_reversed = raw.file_numbers, (np.array(raw.directions or (0,)) < 0)[raw.file_numbers]
    if raw.groups is not None and not data.is_by_file:
        logs = logs * len(logs) + np.unique([as_word(group) for group in raw.groups], return_inverse=True)[1]
    is_test = newest(logs, is_reversed, data.test_fraction)
    whose = "" if logs.min() == logs.max() else f" of each {'group' if data.owners else 'file'}"
    which = "newest" if is_reversed.any() else "last"
    findings.note(f"the {which} {data.test_fraction * 100:g} %{whose}, {is_test.sum():,} rows, are the test set")
    return replace(raw, parts=is_test.tolist(), before_test=_before(is_test, logs, is_reversed, data.test_fraction))


def _before(
    is_test: NDArray[np.bool_], logs: NDArray[np.int64], is_reversed: NDArray[np.bool_], fraction: float
) -> NDArray[np.bool_]:
    """Mark as many rows before the test set, but at most half of the others."""
    marked = np.zeros_like(is_test)
    if not is_test.all():
        marked[~is_test] = newest(logs[~is_test], is_reversed[~is_test], min(0.5, fraction / (1 - fraction)))
    return marked
