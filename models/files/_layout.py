"""Take the samples' groups and the test set from the files that they are in, and from their order."""

from __future__ import annotations

from dataclasses import replace

import numpy as np

from gossamer.experiment import DataSection
from gossamer.models._dataset import Confirmation
from gossamer.models.files._findings import Findings
from gossamer.models.files._labels import as_word
from gossamer.models.files._raw import Raw
from gossamer.models.files._test_rows import Order, choose_tests


def with_file_groups(raw: Raw, data: DataSection) -> Raw:
    """Give each sample the group of its file. Test files have groups if they are as many as the files or groups."""
    groups, tests = data.groups_of_files, len(data.test_file or ())
    if tests == len(groups):
        groups += groups
    else:
        groups += tuple(range(tests)) if tests == max(groups) + 1 else (0,) * tests
    names = [f"{group:05}" for group in groups]  # Groups are numbered in the order of their names.
    return replace(raw, groups=[names[file] for file in raw.file_numbers.tolist()])


def with_newest_held_out(raw: Raw, data: DataSection, findings: Findings, heeds_classes: bool = False) -> Raw:
    """Mark the last part of each file, and of each group within it, as the test set, and as many rows before it."""
    if raw.parts is not None or not len(raw.x) or (raw.groups is not None and len(raw.groups) != len(raw.x)):
        return raw
    logs, is_reversed = raw.file_numbers, (np.array(raw.directions or (0,)) < 0)[raw.file_numbers]
    if raw.groups is not None and not data.is_by_file:
        logs = logs * len(logs) + np.unique([as_word(group) for group in raw.groups], return_inverse=True)[1]
    labels = np.zeros_like(logs)
    if heeds_classes and len(raw.y) == len(logs):
        labels = np.unique([as_word(label) for label in raw.y], return_inverse=True)[1]
    is_test, which = choose_tests(labels, logs, Order.TIME, data.test_fraction, is_reversed)
    whose = "" if logs.min() == logs.max() else f" in each {'group' if data.owners else 'file'}"
    findings.note(Confirmation(f"{which}{whose}, {is_test.sum():,} rows, are the test set"))
    rest, before = ~is_test, np.zeros_like(is_test)
    fraction = min(0.5, data.test_fraction / (1 - data.test_fraction))
    before[rest] = choose_tests(labels[rest], logs[rest], Order.TIME, fraction, is_reversed[rest])[0]
    return replace(raw, parts=is_test.tolist(), before_test=before)
