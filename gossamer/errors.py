"""Name what can go wrong; every error says what, where and the mend."""

from __future__ import annotations

import contextlib
import errno
import signal
import traceback
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path

from gossamer.spec.constants import CORE_ERRORS
from gossamer.system import IS_LINUX, IS_WINDOWS


class GossamerError(Exception):
    """The base class of all errors. The message is `where: what; mend`, in which `mend` is the suggested fix."""

    def __init__(self, what: str, where: str | None = None, mend: str | None = None) -> None:
        self.what = what
        self.where = where
        self.mend = mend
        super().__init__(what, where, mend)

    def __str__(self) -> str:
        text = f"{self.where}: {self.what}" if self.where else self.what
        separator = "" if text.endswith("\n") else "; "  # After a tool's output, the fix has its own line.
        return f"{text}{separator}{self.mend}" if self.mend else text

    def _render_traceback_(self) -> list[str]:
        """Let IPython show the caller's lines and the message, without the frames inside this package."""
        frames = traceback.extract_tb(self.__traceback__)
        callers = [
            frame
            for frame, called in pairwise(frames)
            if _is_own(called.filename) and not _is_own(frame.filename) and frame.filename != contextlib.__file__
        ]
        lines = [f"in {frame.name}, line {frame.lineno}: {frame.line}" for frame in callers]
        return [*lines, f"{type(self).__name__}: {self}", *getattr(self, "__notes__", ())]


class GossamerWarning(UserWarning):
    """The category of the warnings that a call with `show=False` issues, such as that messages were rejected."""


@dataclass(frozen=True, order=True)
class Problem:
    """Hold one thing wrong in an experiment: where (`file:line` or `--set`), the dotted key, what, and the mend."""

    where: str
    key: str
    what: str
    mend: str | None = None

    def __str__(self) -> str:
        text = ": ".join(part for part in (self.where, self.key, self.what) if part)
        return f"{text}; {self.mend}" if self.mend else text


class ExperimentError(GossamerError):
    """An invalid experiment, fleet or study. `problems` lists all mistakes, and the message has one per line."""

    def __init__(self, problems: Iterable[Problem]) -> None:
        self.problems = tuple(problems)
        super().__init__("\n".join(map(str, self.problems)))
        self.args = (self.problems,)  # what a copy in another process is made of; so below


class RunError(GossamerError):
    """Report a run that cannot start, continue or be read."""


class NodeLostError(RunError):
    """Report nodes that take no further part in a run; the others could go on."""

    def __init__(self, nodes: Sequence[int], what: str, where: str | None = None, mend: str | None = None) -> None:
        self.nodes = tuple(nodes)
        super().__init__(what, where or f"node {', '.join(map(str, self.nodes))}", mend)
        self.args = self.nodes, what, self.where, mend


class CoreError(GossamerError):
    """Report an error of the firmware core, by its stable code (`CORE_ERRORS`).

    `said` are the words that came with it, which may tell more than the code's own text.
    """

    def __init__(self, code: int, where: str | None = None, mend: str | None = None, said: str = "") -> None:
        self.code = code
        self.name, self.text = _CORE_BY_CODE.get(code, (f"CODE_{code}", "an error code this version does not know"))
        more = said.removeprefix(self.text).lstrip(":; ")
        super().__init__(f"{self.name} ({code}): {self.text}" + (f": {more}" if more else ""), where, mend)
        self.args = code, where, mend, said


def _is_own(file: str) -> bool:
    return Path(file).is_relative_to(Path(__file__).parent)


def need_linux(what: str, error: type[GossamerError] = GossamerError, instead: str | None = None) -> None:
    """Raise `error` on other systems; `instead` is another way for their users."""
    if not IS_LINUX:
        there = "WSL" if IS_WINDOWS else "a Docker container"
        raise error("needs Linux", what, f"run it in {there}" + (f", or {instead}" if instead else ""))


def describe_os_error(error: OSError) -> str:
    """Return what the system refused as `where: what; mend`, as far as it is known."""
    text = ": ".join(filter(None, (error.filename and str(error.filename), error.strerror or str(error))))
    mend = _OS_MENDS.get(error.errno or 0)
    return f"{text}; {mend}" if mend else text


def close_it(error: OSError) -> str:
    """Return the beginning of a mend if the file may only be open in another program, such as a spreadsheet."""
    return "close the program that has it open, or " * (IS_WINDOWS and error.errno == errno.EACCES)


def describe_ending(status: int) -> str:
    """Say how a process ended, by the code that `subprocess` gives it: below zero is a signal."""
    if status >= _WINDOWS_CRASHES:
        return f"crashed with the code 0x{status:X}"
    if status >= 0:
        return f"ended with status {status}"
    try:
        return f"was ended by {signal.Signals(-status).name}"
    except ValueError:
        return f"was ended by signal {-status}"


_WINDOWS_CRASHES = 0xC0000000  # the lowest exit code that stands for an exception, such as an access violation
_OS_MENDS = {
    errno.EEXIST: "a folder is needed and this is a file: choose another path",
    errno.ENOTDIR: "a folder is needed and this is a file: choose another path",
    errno.ENOSPC: "make room there",
    errno.EACCES: "close the program that has it open, " * IS_WINDOWS + "choose another path, or check its permissions",
    errno.EPERM: "choose another path, or check its permissions",
    errno.EROFS: "choose another place",
}
_CORE_BY_CODE = {code: (name, text) for name, (code, text) in CORE_ERRORS.items()}
