"""Write a study that was made in Python as files, which then run as any other study.

Files are named by a hash of their contents, so that studies in one folder never replace each other's inputs.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from gossamer._api._given import Files, as_files, code_name, from_here, plain_options
from gossamer._api._private_arrays import ARRAYS_FILE
from gossamer._api._stored_arrays import as_stored
from gossamer._study._outputs import check_outputs
from gossamer._util.files import write_changed
from gossamer.errors import ExperimentError, Problem, RunError
from gossamer.experiment import as_toml_line
from gossamer.experiment._public_rows import ARRAYS_PREFIX, PRIVATE_OPTIONS
from gossamer.record import GIVEN
from gossamer.runs.cores import shared_folder

_NAME: Final = "notebook"


@contextmanager
def written_study(tables: Mapping[str, Any], out: Path | None) -> Iterator[tuple[Path, Path]]:
    """Write the study with its experiments and classes; yield its file and the folder of its results.

    With private training, the samples and the study's file exist only during the block. Raises GossamerError.
    """
    head, cases, situations = tables.get("study"), tables.get("case", []), tables.get("situation", [])
    if not isinstance(head, Mapping) or "experiment" not in head:
        raise ExperimentError([Problem("", "study.experiment", "is missing", 'give {"study": {"experiment": ...}}')])
    for key, given in ("case", cases), ("situation", situations):
        if not isinstance(given, list | tuple) or not all(isinstance(table, Mapping) for table in given):
            raise ExperimentError([Problem("", key, "is not a list of mappings", 'give [{"name": "a", "set": ...}]')])
    with shared_folder() as (name, _):
        scratch = Path(name, ARRAYS_PREFIX).resolve()
        try:
            base = _Draft.of(head["experiment"], scratch / "base")
            drafts = [
                _Draft.of(case["experiment"], scratch / f"case-{number}") if "experiment" in case else base
                for number, case in enumerate(cases, 1)
            ]
            out = out or _default_folder(head, base)
            given = out.resolve() / GIVEN
            writer = _Writer(given, _is_private(tables, [base, *drafts]))
            check_outputs([given / "study.toml"])
            if writer.is_private and (samples := sorted(given.glob(f"*/{ARRAYS_FILE}"))):
                what = "holds the samples of an earlier study, which the folder of a private study must not contain"
                raise RunError(what, str(samples[0]), "choose another out or study.name, or delete this file")
            written = {**tables, "study": writer.table({"name": _NAME, **head}, base)}
            if "grid" in tables:
                written["grid"] = writer.options(tables["grid"], base)
            written["case"] = [writer.table(case, draft) for case, draft in zip(cases, drafts, strict=True)]
            if situations:
                written["situation"] = [writer.table(situation, base) for situation in situations]
            text = "".join(f"{key} = {as_toml_line(table)}\n" for key, table in plain_options(written).items()).encode()
            # Another process may replace study.toml before this one has read it.
            file = (scratch if writer.is_private else given) / f"study-{_hash({'': text})}.toml"
            write_changed(file.parent, {file.name: text, "study.toml": text})
        except OSError as error:
            where = str(error.filename or out)
            raise RunError(f"cannot be written: {error.strerror or error}", where, "choose another out") from error
        yield file, out


@dataclass(frozen=True)
class _Draft:
    """An experiment in a temporary folder, unless it is a file already."""

    files: Files
    path: Path
    contents: dict[str, bytes]

    @classmethod
    def of(cls, experiment: Any, folder: Path) -> _Draft:
        files = as_files(experiment)
        path = files.write(folder).resolve()
        files.name_outputs(folder)
        return cls(files, path, {file.name: file.read_bytes() for file in folder.glob("*")})


def _default_folder(head: Mapping[str, Any], base: _Draft) -> Path:
    """Name the folder after the study, or else after what all its trials share, whatever its seeds and cases are."""
    if isinstance(name := head.get("name"), str) and re.fullmatch(r"[\w.-]+", name):
        return Path("runs") / f"{name}-study"
    contents = dict(base.contents)
    with suppress(OSError):  # Loading the study reports a missing file, and an invalid name.
        contents = contents or {base.path.name: base.path.read_bytes()}
    if isinstance(shared := head.get("set"), Mapping):
        for key, value in shared.items():
            is_class = isinstance(value, type)
            contents[f"set {key}"] = (value.__name__ if is_class else repr(plain_options({key: value}))).encode()
    return Path("runs") / f"{_NAME}-{_hash(contents)}-study"


def _is_private(tables: Mapping[str, Any], drafts: list[_Draft]) -> bool:
    """Tell whether any trial may train privately on samples that were given in Python."""
    parts = [tables, tables["study"], *tables.get("case", []), *tables.get("situation", [])]
    options = [part[name] for part in parts for name in ("set", "grid") if isinstance(part.get(name), Mapping)]
    keys = {key for own in options for key in own}
    keys |= {f"train.{key}" for draft in drafts for key in draft.files.sections.get("train", {})}
    return any(f"train.{key}" in keys for key in PRIVATE_OPTIONS)


def _hash(contents: Mapping[str, bytes]) -> str:
    digests = sorted((name, hashlib.sha256(content).hexdigest()) for name, content in contents.items())
    return hashlib.sha256(repr(digests).encode()).hexdigest()[:12]


@dataclass(frozen=True)
class _Writer:
    folder: Path
    is_private: bool

    def table(self, table: Mapping[str, Any], draft: _Draft) -> dict[str, Any]:
        """Return [study], a case or a situation with paths in the place of its experiment and its classes."""
        found = {key: self.options(own, draft) if key in ("set", "grid") else own for key, own in table.items()}
        if isinstance(seeds := table.get("seeds"), range):
            found["seeds"] = list(seeds)
        return found | ({"experiment": self._experiment(draft)} if "experiment" in table else {})

    def options(self, options: Any, draft: _Draft) -> Any:
        if not isinstance(options, Mapping):
            return options  # Loading the study says what is wrong.
        return {key: self._value(key, value, draft.files) for key, value in options.items()}

    def _experiment(self, draft: _Draft) -> Path:
        if not draft.contents:
            return draft.path
        if ARRAYS_FILE in draft.contents:
            stored = sorted(self.folder.glob(f"*/{ARRAYS_FILE}"))
            draft.contents[ARRAYS_FILE] = as_stored(draft.contents[ARRAYS_FILE], stored)
        folder = self.folder / f"{draft.path.parent.name}-{_hash(draft.contents)}"
        left_out = (ARRAYS_FILE,) if self.is_private else ()
        write_changed(folder, {name: content for name, content in draft.contents.items() if name not in left_out})
        if not self.is_private:
            return folder / draft.path.name
        if "weights.npy" in draft.contents:  # Their path is part of a trial's digest, so it must not be temporary.
            draft.files.sections["model"]["weights"] = str(folder / "weights.npy")
        return draft.files.write(draft.path.parent)

    def _value(self, key: str, value: Any, files: Files) -> Any:
        if isinstance(value, list | tuple | range):
            return [self._value(key, item, files) for item in value]
        if not callable(value):
            return (from_here(files, {key: value}) or {})[key]
        ((name, content),) = as_files(Path(), {key: value}).others.items()
        # Two classes may have the same name, as those that a function makes.
        folder = self.folder / "rules" / hashlib.sha256(content).hexdigest()[:8]
        write_changed(folder, {name: content})
        return f"{folder}/{code_name(value)}"
