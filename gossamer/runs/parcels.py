"""Bring the data and weights of experiments to the machines of a cluster. A study's trials carry their code along.

The files that an experiment is the first to name form a parcel, which is put into the cluster's store once. A machine
that has the same files at the same paths reads them there. Any other fetches the parcel once, and unpacks it into a
mirror, which has each file under its whole path, so that files which name each other still do.
"""

from __future__ import annotations

import os
import secrets
import shutil
import tempfile
from collections.abc import Callable, Sequence
from dataclasses import dataclass, fields, is_dataclass, replace
from pathlib import Path
from typing import Any, Final, cast

from gossamer.errors import RunError
from gossamer.experiment import MIRROR, Experiment, digest
from gossamer.experiment.named_files import named_files, with_files
from gossamer.system import system

Fetch = Callable[[Any], Any]  # returns what a reference into the store stands for

_IS_IN_PLACE: Final[dict[tuple[str, int], bool]] = {}  # what this process has found, by study and parcel


@dataclass(frozen=True)
class _Parcel:
    """Refer to a list of paths and a list of their contents in the store."""

    number: int
    sha256: str
    paths: Any
    contents: Any


@dataclass(frozen=True)
class Delivery:
    """Hold what a worker needs to get the files of one experiment; `study` is a name that nobody can guess."""

    study: str
    parcels: tuple[_Parcel, ...]

    def call[T](self, function: Callable[..., T], experiment: Experiment, more: Sequence[Any], fetch: Fetch) -> T:
        """Call a function of the experiment on this machine; messages name the original files. Raises RunError."""
        if all(self._is_in_place(parcel, fetch) for parcel in self.parcels):
            return function(experiment, *more)
        mirror = _folder(self.study) / MIRROR
        try:
            for parcel in self.parcels:
                _unpack(parcel, mirror, fetch)
        except OSError as error:
            mend = "make room on that machine, or start Ray there with another TMPDIR"
            raise RunError(f"cannot keep the study's files: {error.strerror}", str(mirror), mend) from error
        here = with_files(
            experiment, lambda path: f"{mirror}{path}" if os.path.exists(f"{mirror}{path}") else path, with_code=False
        )
        return with_original_paths(function(here, *more), mirror)

    def _is_in_place(self, parcel: _Parcel, fetch: Fetch) -> bool:
        if (key := (self.study, parcel.number)) not in _IS_IN_PLACE:
            try:
                _IS_IN_PLACE[key] = digest(fetch(parcel.paths)) == parcel.sha256
            except OSError:
                _IS_IN_PLACE[key] = False
        return _IS_IN_PLACE[key]


class Sender:
    """Put files into a cluster's store, each once; `put` returns a reference to what it is given."""

    def __init__(self, put: Callable[[Any], Any]) -> None:
        self.study = secrets.token_hex(12)
        self._put = put
        self._parcels: list[_Parcel] = []
        self._number_of: dict[str, int] = {}  # by path: its parcel's

    @property
    def has_sent(self) -> bool:
        """Whether any file is in the store."""
        return bool(self._parcels)

    def send(self, experiment: Experiment) -> Delivery:
        """Store the files of an experiment that are new. One that cannot be read is left for the worker to find."""
        files = named_files(experiment)
        new = (path for path in files if path not in self._number_of)
        if paths := tuple(path for path in new if os.path.isfile(path) and os.access(path, os.R_OK)):
            number, contents = len(self._parcels), [Path(path).read_bytes() for path in paths]
            self._parcels.append(_Parcel(number, digest(paths), self._put(paths), self._put(contents)))
            self._number_of |= dict.fromkeys(paths, number)
        numbers = {self._number_of[path] for path in files if path in self._number_of}
        return Delivery(self.study, tuple(self._parcels[number] for number in sorted(numbers)))


def remove_copies(study: str) -> None:
    """Remove what this machine has unpacked for a study."""
    shutil.rmtree(_folder(study), ignore_errors=True)


def _folder(study: str) -> Path:
    return Path(tempfile.gettempdir()).resolve() / f"gossamer-{study}"


def _unpack(parcel: _Parcel, mirror: Path, fetch: Fetch) -> None:
    """Write a parcel's files, unless another worker of this machine has. Raises OSError."""
    mirror.parent.mkdir(0o700, exist_ok=True)
    marker = mirror.parent / f"parcel-{parcel.number}"  # empty until all files are whole
    with system.locked(marker, wait=True), marker.open("ab") as mark:
        if os.fstat(mark.fileno()).st_size:
            return
        for path, content in zip(fetch(parcel.paths), fetch(parcel.contents), strict=True):
            copy = Path(f"{mirror}{path}")
            if Path(os.path.normpath(copy)).is_relative_to(mirror):  # a path can have more `..` than folders
                copy.parent.mkdir(parents=True, exist_ok=True)
                copy.write_bytes(content)
        mark.write(b"unpacked\n")


def with_original_paths[T](result: T, mirror: Path | None) -> T:
    """Let the messages in a result name the user's files instead of their copies in a mirror."""
    return result if mirror is None else cast("T", _without(str(mirror), result))


def _without(prefix: str, value: Any) -> Any:
    """Take a text out of all strings in a result."""
    if isinstance(value, str):
        return value.replace(prefix, "")
    if type(value) in (list, tuple):
        return type(value)(_without(prefix, item) for item in value)
    if is_dataclass(value) and not isinstance(value, type):
        texts = (item.name for item in fields(value) if isinstance(getattr(value, item.name), str | list | tuple))
        return replace(value, **{name: _without(prefix, getattr(value, name)) for name in texts})
    return value
