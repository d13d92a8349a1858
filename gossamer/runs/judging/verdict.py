"""The checks of a result, and the exit code that follows from them."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from gossamer.runs.judging.junit import Case, write_junit

FAILED_EXIT: Final = 1
LOST_EXIT: Final = 3
UNMET_EXIT: Final = 4
UNFINISHED_EXIT: Final = 130
_PRECEDENCE: Final = (UNFINISHED_EXIT, FAILED_EXIT, LOST_EXIT, UNMET_EXIT)  # An earlier one explains the later ones.


@dataclass(frozen=True)
class Check:
    """One requirement, and whether a result met it."""

    name: str
    """The threshold's flag, or `finished`, `nodes` or `restarts`. In a study, the case's name comes first."""
    passed: bool
    """Whether the requirement is met. It is not if there was nothing to measure."""
    message: str
    """A sentence with the measured value and the limit."""
    measured: float | None = None
    """The value that was compared with the limit; None if there was none."""
    limit: float | None = None
    """The threshold."""
    exit_code: int = UNMET_EXIT
    """The command's exit code if this check fails."""
    is_evidence: bool = True
    """False if it passed on data that cannot show that a real board would. The message says why."""


@dataclass(frozen=True, repr=False)
class Verdict:
    """The checks of one result. It is true if all of them passed, and printing it shows those that failed."""

    subject: str
    """The name of the experiment, study or fleet."""
    checks: tuple[Check, ...]
    """Every check, whether it passed or not."""

    @property
    def passed(self) -> bool:
        """Whether every check passed."""
        return all(check.passed for check in self.checks)

    @property
    def failures(self) -> list[str]:
        """The messages of the checks that failed."""
        return [check.message for check in self.checks if not check.passed]

    @property
    def unmet(self) -> list[str]:
        """The messages of the thresholds that were missed."""
        return [check.message for check in self.checks if not check.passed and check.exit_code == UNMET_EXIT]

    @property
    def not_evidence(self) -> list[str]:
        """The messages of the checks that passed, but are not evidence."""
        return [check.message for check in self.checks if check.passed and not check.is_evidence]

    @property
    def exit_code(self) -> int:
        """The exit code of the command that checks this result."""
        codes = {check.exit_code for check in self.checks if not check.passed}
        return next((code for code in _PRECEDENCE if code in codes), 0)

    def __bool__(self) -> bool:
        return self.passed

    def __str__(self) -> str:
        lines = [f"failed: {text}" for text in self.failures] or ["passed"]
        return "\n".join([*lines, *(f"not evidence: {text}" for text in self.not_evidence)])

    def __repr__(self) -> str:
        passed = "passed, but not all of it is evidence" if self.not_evidence else "passed"
        return f"<Verdict of {self.subject}: {'; '.join(self.failures) or passed}>"

    def write_junit(self, path: str | Path) -> None:
        """Write a JUnit report with one test case per check. Raises GossamerError."""
        write_junit(Path(path), "gossamer", junit_cases(self))


def junit_cases(verdict: Verdict) -> list[Case]:
    """Return one test case per check."""
    return [_case(verdict.subject, check) for check in verdict.checks]


def _case(subject: str, check: Check) -> Case:
    if check.passed and not check.is_evidence:
        return Case(subject, check.name, "skipped", f"not evidence: {check.message}")
    return Case(subject, check.name, "passed" if check.passed else "failure", check.message)


def describe_verdict(verdict: Verdict) -> dict[str, Any]:
    """Return the keys that `--json` has for every judged result."""
    keys = ("name", "passed", "message", "measured", "limit", "is_evidence")
    checks = [{key: getattr(check, key) for key in keys} for check in verdict.checks]
    return {
        "checks": checks,
        "unmet": verdict.unmet,
        "not_evidence": verdict.not_evidence,
        "exit_code": verdict.exit_code,
    }
