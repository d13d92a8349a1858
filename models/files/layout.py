"""Take the samples' groups from the files that they are in."""

from __future__ import annotations

from dataclasses import replace

from gossamer.experiment import DataSection
from gossamer.models.files.raw import Raw


def with_file_groups(raw: Raw, data: DataSection) -> Raw:
    """Give each sample the group of its file. Test files have groups if they are as many as the files or groups."""
    groups, tests = data.groups_of_files, len(data.test_file or ())
    if tests == len(groups):
        groups += groups
    else:
        groups += tuple(range(tests)) if tests == max(groups) + 1 else (0,) * tests
    names = [f"{group:05}" for group in groups]  # Groups are numbered in the order of their names.
    return replace(raw, groups=[names[file] for file in raw.file_numbers.tolist()])
