"""Refuse tables that are far too wide for a board, before anything looks at their cells."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from gossamer.errors import ExperimentError
from gossamer.experiment import DataSection
from gossamer.models.files import Findings, UnreadableError, check_file_width
from gossamer.spec.fronts.rows import ROW_FEATURES_MAX


def check_widths(files: Iterable[Path]) -> None:
    """Raise ExperimentError if the first lines of a text file show that its rows cannot fit a board."""
    findings = Findings("", features_max=ROW_FEATURES_MAX)
    try:
        for file in files:
            if DataSection(file=(file.name,)).kind in ("csv", None):
                check_file_width(file, findings)
    except UnreadableError as error:
        raise ExperimentError(findings.problems()) from error
