"""Store what is needed to simulate a study's trials again, in the subfolder `copies` of its results.

    trials-HASH.json.gz   a `Recipe` for each trial, by the name of its run folder
    SECTION-HASH/         the copies of the rule file, small data files or first weights that a section names

All names follow from the contents, so studies that share a folder never replace each other's files.

A trial's weights and rows would take hundreds of times the space of its results, and simulating it again gives the same
bits. The list is separate from the results, because trials that differ only in their modelled cost share one result,
and studies can share a cache.
"""

from __future__ import annotations

import gzip
import hashlib
import json
import zlib
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from gossamer.errors import RunError
from gossamer.util.files import write_changed
from gossamer.util.formats import check_format

COPIES: Final = "copies"
RUNS: Final = "runs"
_FORMAT: Final = 2  # In format 1, the tables state every option.
_LISTS: Final = "trials-*.json.gz"
REPEAT: Final = "repeat the study, which keeps its finished trials"


@dataclass(frozen=True)
class Recipe:
    """One trial's experiment. All paths are relative to the study's folder."""

    results: list[str]  # The trial's result is the first of these files that exists.
    tables: dict[str, dict[str, Any]]  # as in the experiment file of a run
    revision: int  # of the table of corrections, which also says what the options that are left out mean
    refusal: str | None = None  # why the trial cannot be opened
    origin: str | None = None  # Where the study's folder was, if the experiment names files outside it.
    derived: dict[str, Any] | None = None  # as in the `run.json` of a run


@dataclass(frozen=True)
class Recipes:
    """The recipes of a study, and the copies that they name."""

    by_name: Mapping[str, Recipe]
    files: Mapping[str, bytes]  # by their paths in `COPIES`

    def write(self, out: Path) -> None:
        """Write what a study's folder does not have yet. Raises RunError."""
        trials = {name: vars(recipe) for name, recipe in self.by_name.items()}
        text = json.dumps({"format": _FORMAT, "trials": trials}).encode()
        name = _LISTS.replace("*", hashlib.sha256(text).hexdigest()[:12])
        try:
            write_changed(out / COPIES, {**self.files, name: gzip.compress(text, mtime=0)})
            (out / COPIES / name).touch()  # A study may have returned to an earlier form.
        except OSError as error:
            where = str(error.filename or out)
            raise RunError(f"cannot be written: {error.strerror or error}", where, "choose another --out") from error


def stored_recipes(out: Path) -> Iterator[dict[str, Recipe]]:
    """Yield the recipes of each form that the study in a folder has had, the newest first. Raises RunError."""
    for path in sorted((out / COPIES).glob(_LISTS), key=lambda path: -path.stat().st_mtime_ns):
        try:
            stored = json.loads(gzip.decompress(path.read_bytes()))
            check_format(stored["format"], _FORMAT, path)
            recipes = {name: Recipe(**fields) for name, fields in stored["trials"].items()}
        except (OSError, EOFError, zlib.error, ValueError, TypeError, KeyError, AttributeError) as error:
            raise RunError("is damaged", str(path), f"delete it and {REPEAT}") from error
        yield recipes
