"""Report verdicts in the same way for every command: as words, JSON, a JUnit file and the exit code."""

from __future__ import annotations

import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from itertools import pairwise
from pathlib import Path
from typing import Any

import typer

from gossamer.cli.judge import aside, print_object
from gossamer.errors import GossamerError
from gossamer.runs.judging.boards import UnfitError
from gossamer.runs.judging.junit import Case, write_junit
from gossamer.runs.judging.summary import append_summary
from gossamer.runs.judging.verdict import Verdict, describe_verdict, junit_cases

Results = list[tuple[Verdict, Mapping[str, Any]]]  # Each verdict with the other keys of its JSON object.


@contextmanager
def judging(command: str, subject: Path, for_programs: bool, junit: Path | None) -> Iterator[Results]:
    """Yield a list for the command's results, and report them afterwards. Raises typer.Exit if a check failed.

    The JUnit file holds an error until then, so a job that is killed does not leave the report of an earlier success.
    In GitHub Actions, its final contents also go into the job's summary.
    """
    results: Results = []
    checked: list[Case] = []

    def write(error: str | None, *, is_final: bool = True) -> None:
        errors = [] if error is None else [Case(subject.stem, "finished", "error", error)]
        if junit is not None:
            if is_final:
                append_summary(f"gossamer {command} {subject}", [*checked, *errors])
            write_junit(junit, f"gossamer {command}", [*checked, *errors])

    write("the command ended before it had a result", is_final=False)
    try:
        try:
            with aside(for_programs):
                yield results
        except UnfitError as error:
            results.append((error.verdict, {}))
        finally:  # Of several studies, some may have results although another was refused.
            for verdict, values in results:
                checked += junit_cases(verdict)
                _print(verdict, values, for_programs)
    except (GossamerError, OSError) as error:
        with suppress(GossamerError):
            write(str(error))
        raise
    write(None)
    if code := Verdict(command, tuple(check for verdict, _ in results for check in verdict.checks)).exit_code:
        raise typer.Exit(code)


def report_refusal(arguments: Sequence[str], command: str, text: str) -> None:
    """Write the error of a command line that was refused to the JUnit file that it names."""
    words = [word for argument in arguments for word in argument.split("=", 1)]
    for option, value in pairwise(words):
        # After `--junit` without a value, the next word may be the user's experiment, which must not be overwritten.
        if option == "--junit" and value.lower().endswith(".xml"):
            cases = [Case("arguments", "finished", "error", text)]
            append_summary(command, cases)
            with suppress(GossamerError):
                write_junit(Path(value), command, cases)


def _print(verdict: Verdict, values: Mapping[str, Any], for_programs: bool) -> None:
    with aside(for_programs):
        for check in verdict.checks:
            if check.passed and not check.is_evidence:
                print(f"not evidence: {check.message}")
            elif check.passed and "--" in check.name:
                print(f"passed: {check.message}")
    sys.stdout.flush()
    for text in verdict.failures:
        headline = text.partition("\n")[0]  # The details were printed when they happened.
        print(f"failed: {headline}", file=sys.stderr, flush=True)
    if for_programs:
        print_object({**values, **describe_verdict(verdict)})
