"""Write test cases into the summary of a job in GitHub Actions."""

from __future__ import annotations

import html
import os
import re
import sys
from collections.abc import Sequence
from typing import Final

from gossamer.runs.judging.junit import Case

_VARIABLE: Final = "GITHUB_STEP_SUMMARY"
_OUTCOMES: Final = {"passed": "passed", "failure": "**failed**", "error": "**error**", "skipped": "not evidence"}
_MARKUP: Final = re.compile(r"[\\|*\[\]~$]")


def append_summary(title: str, cases: Sequence[Case]) -> None:
    """Append a table of the cases, if a job has named a file for that. The job does not fail for want of one."""
    if not (path := os.environ.get(_VARIABLE)):
        return
    lines = [f"### {_cell(title)}", "", "| check | result | details |", "|---|---|---|"]
    for case in cases:
        text = case.text.removeprefix("not evidence: ")
        lines.append(f"| {_cell(case.name)} | {_OUTCOMES[case.outcome]} | {_cell(text)} |")
    try:
        with open(path, "a", encoding="utf-8", errors="replace", newline="\n") as file:
            file.write("\n".join([*lines, "", ""]))
    except OSError as error:
        print(f"warning: {_VARIABLE}: {path} cannot be written: {error.strerror}", file=sys.stderr)


def _cell(text: str) -> str:
    return _MARKUP.sub(r"\\\g<0>", html.escape(text, quote=False)).replace("\n", "<br>")
