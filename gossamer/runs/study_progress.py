"""Keep the description of a running study, for its live page, its stored status and its report."""

from __future__ import annotations

from contextlib import ExitStack, suppress
from dataclasses import replace
from pathlib import Path
from types import TracebackType
from typing import Self

from gossamer.errors import GossamerError
from gossamer.runs.watching import Serve, Watcher
from gossamer.trials import Description, Outcome, References, Study, Trial, page
from gossamer.trials.outputs import write_outputs
from gossamer.trials.status import fingerprint, write_status


class StudyProgress:
    """A context manager around the work of a study, which records how that ends.

    With `is_live`, it serves the live page until then, unless `serve` takes the server.
    """

    def __init__(self, study: Study, out: Path, watcher: Watcher, is_live: bool, serve: Serve | None) -> None:
        self.description = Description(study)  # The page's thread reads it, so it is only ever replaced.
        self._out = out
        self._watcher = watcher
        self._is_live = is_live
        self._servers = ExitStack()
        self._serve = serve or self._servers.enter_context
        self._fingerprint = fingerprint(study)
        self._has_begun = False
        self._outcomes: list[Outcome | None] = []
        self._errors: dict[int, str] = {}
        self._earlier_failures: list[tuple[Trial, str]] = []

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        with self._servers:
            if error is not None and self._has_begun:
                self._note_stop(error)

    def turn_to(self, study: Study, outcomes: list[Outcome | None]) -> None:
        """Follow a study's validation trials, or its trials if it has none. `outcomes` has those that are known."""
        self._earlier_failures = list(self.description.failures)
        self._outcomes = list(outcomes)
        self._errors = {}
        self._describe(study)

    def begin(self) -> None:
        """Note that the study was accepted. Until then, its folder is left as it is. Raises RunError."""
        if self._has_begun:
            return
        self._store()
        self._has_begun = True
        if self._is_live:
            from gossamer.live import LiveServer, LiveStudy

            server = self._serve(LiveServer(LiveStudy(lambda: self.description)))
            self._watcher.say(f"live: {server.address}")

    def add(self, number: int, result: Outcome | str) -> None:
        """Note a trial's outcome, or its error. Raises RunError."""
        if isinstance(result, str):
            self._errors[number] = result
        else:
            self._outcomes[number] = result
        self._describe(self.description.study)
        if isinstance(result, str):
            self._store()

    def finish(self, references: References) -> None:
        """Note that the results are written, and add the report. Raises RunError."""
        self._end(replace(self.description, references=references, state="finished"))

    def _describe(self, study: Study) -> None:
        trials = study.validation or study.trials
        found = [(trial, one) for trial, one in zip(trials, self._outcomes, strict=True) if one is not None]
        failures = [*self._earlier_failures, *((trials[n], error) for n, error in sorted(self._errors.items()))]
        if study.validation:
            self.description = Description(study, (), failures, validated=len(found))
        else:
            self.description = Description(study, found, failures)

    def _note_stop(self, error: BaseException) -> None:
        stopped = replace(self.description, references=(), state="interrupted")
        if not isinstance(error, KeyboardInterrupt):
            why = str(error) if isinstance(error, GossamerError) else f"{type(error).__name__}: {error}"
            stopped = replace(stopped, state="failed", error=why)
        with suppress(GossamerError):  # A full disk is reported once, by what failed first.
            self._end(stopped)

    def _end(self, description: Description) -> None:
        self.description = description
        self._store()
        write_outputs(self._out, {"report.html": page(description)})

    def _store(self) -> None:
        write_status(self._out, self._fingerprint, self.description)
