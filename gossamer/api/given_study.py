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

from gossamer.api.given import Files, Given, as_files, code_name, from_here, plain_options
from gossamer.api.given_model import model_options
from gossamer.api.labels import Labels
from gossamer.api.objects import beside_file, for_seed, is_object, is_seeded, tables_of, with_objects
from gossamer.api.private_arrays import ARRAYS_FILE
from gossamer.api.study_inputs import Draft, Inputs
from gossamer.errors import ExperimentError, Problem, RunError
from gossamer.experiment import as_toml_line
from gossamer.experiment.public_rows import ARRAYS_PREFIX, PRIVATE_OPTIONS
from gossamer.record import GIVEN
from gossamer.runs.cores import shared_folder
from gossamer.trials.combinations import combinations
from gossamer.trials.keeping import refuse_earlier_samples
from gossamer.trials.outputs import check_outputs
from gossamer.trials.tables import read_study_file
from gossamer.util.digests import contents_hash
from gossamer.util.files import write_changed

_NAME: Final = "notebook"


@contextmanager
def written_study(tables: Mapping[str, Any], out: Path | None) -> Iterator[tuple[Path, Path]]:
    """Write the study with its experiments and classes; yield its file and the folder of its results.

    With private training, the samples and the study's file exist only during the block. Raises GossamerError.
    """
    head = tables.get("study")
    if not isinstance(head, Mapping) or "experiment" not in head:
        raise ExperimentError([Problem("", "study.experiment", "is missing", 'give {"study": {"experiment": ...}}')])
    for key in "case", "situation":
        given = tables.get(key, [])
        if not isinstance(given, list | tuple) or not all(isinstance(table, Mapping) for table in given):
            raise ExperimentError([Problem("", key, "is not a list of mappings", 'give [{"name": "a", "set": ...}]')])
    with shared_folder() as (name, _):
        scratch = Path(name, ARRAYS_PREFIX).resolve()
        try:
            sources = _sources(tables, scratch)
            out = out or _default_folder(head, sources[0], scratch)
            inputs = Inputs(out.resolve() / GIVEN, _is_private(tables, sources))
            check_outputs([inputs.folder / "study.toml"])
            if inputs.is_private:
                refuse_earlier_samples(inputs.folder.glob(f"*/{ARRAYS_FILE}"))
            text = _Writer(inputs, Labels(), scratch).study(tables, sources)
            # Another process may replace study.toml before this one has read it.
            file = (scratch if inputs.is_private else inputs.folder) / f"study-{contents_hash({'': text})}.toml"
            write_changed(file.parent, {file.name: text, "study.toml": text})
        except OSError as error:
            where = str(error.filename or out)
            raise RunError(f"cannot be written: {error.strerror or error}", where, "choose another out") from error
        yield file, out


@dataclass(frozen=True)
class _Source:
    """The experiment of the study or of a case."""

    name: str  # It begins the names of the folders in `given`.
    experiment: Given
    draft: Draft | None  # It is None if the experiment may differ between trials.


def _sources(tables: Mapping[str, Any], scratch: Path) -> list[_Source]:
    """List the experiment of the study, and then that of each case."""
    has_objects = any(is_object(key, value) for key, value in _options(tables))

    def source(name: str, experiment: Any) -> _Source:
        if isinstance(experiment, Mapping) and isinstance(data := experiment.get("data"), Mapping):
            lists = {key: list(value) for key, value in data.items() if isinstance(value, Iterator)}
            experiment = {**experiment, "data": {**data, **lists}}  # They may be read more than once.
        if has_objects or is_seeded(experiment) or _has_other_model_files(experiment, tables):
            return _Source(name, experiment, None)
        whole = for_seed(experiment, 1) if isinstance(experiment, Mapping) else experiment
        return _Source(name, experiment, Draft.of(whole, scratch / name))

    base = source("base", tables["study"]["experiment"])
    cases = enumerate(tables.get("case", []), 1)
    return [base, *(source(f"case-{n}", case["experiment"]) if "experiment" in case else base for n, case in cases)]


def _has_other_model_files(experiment: Given, tables: Mapping[str, Any]) -> bool:
    """Tell whether some trials need a module as code and others as layers, or name another module."""
    return isinstance(experiment, Mapping) and any(model_options(experiment, dict([one])) for one in _options(tables))


def _options(tables: Mapping[str, Any]) -> Iterator[tuple[str, Any]]:
    """Yield each value that any `set` or `grid` gives, with its key."""
    for part in tables, tables["study"], *tables.get("case", []), *tables.get("situation", []):
        if isinstance(options := part.get("set"), Mapping):
            yield from options.items()
        if isinstance(grid := part.get("grid"), Mapping):
            for key, values in grid.items():
                yield from ((key, value) for value in (values if isinstance(values, list | tuple) else [values]))


def _default_folder(head: Mapping[str, Any], base: _Source, scratch: Path) -> Path:
    """Name the folder after the study, or else after what all its trials share, whatever its seeds and cases are."""
    if isinstance(name := head.get("name"), str) and re.fullmatch(r"[\w.-]+", name):
        return Path("runs") / f"{name}-study"
    shared = head["set"] if isinstance(head.get("set"), Mapping) else {}
    objects = {key: value for key, value in shared.items() if is_object(key, value)}
    experiment = with_objects(base.experiment, objects) if objects or is_seeded(base.experiment) else None
    try:
        whole = base.experiment if experiment is None else for_seed(experiment, 1)
        draft = base.draft or Draft.of(whole, scratch / "naming")
    except Exception as error:
        error.add_note("A study without a name is named after its experiment, which is built alone with the seed 1.")
        raise
    contents = dict(draft.contents)
    with suppress(OSError):  # Loading the study reports a missing file, and an invalid name.
        contents = contents or {draft.path.name: draft.path.read_bytes()}
    for key in shared.keys() - objects.keys():
        value = shared[key]
        text = getattr(value, "__name__", "") if callable(value) else repr(plain_options({key: value}))
        contents[f"set {key}"] = text.encode()
    return Path("runs") / f"{_NAME}-{contents_hash(contents)}-study"


def _is_private(tables: Mapping[str, Any], sources: list[_Source]) -> bool:
    """Tell whether any trial may train privately on samples that were given in Python."""
    options = list(_options(tables))
    whole = [tables_of(one.experiment) if one.draft is None else one.draft.files.sections for one in sources]
    trains = [*(one.get("train") for one in whole), *(value for key, value in options if key == "train")]
    keys = {key for key, _ in options}
    keys |= {f"train.{key}" for train in trains if isinstance(train, Mapping) for key in train}
    return any(f"train.{key}" in keys for key in PRIVATE_OPTIONS)


def _text(tables: Mapping[str, Any]) -> bytes:
    return "".join(f"{key} = {as_toml_line(table)}\n" for key, table in plain_options(tables).items()).encode()


@dataclass(frozen=True)
class _Writer:
    inputs: Inputs
    labels: Labels
    scratch: Path

    def study(self, tables: Mapping[str, Any], sources: list[_Source]) -> bytes:
        """Write the inputs, and return the text of the study's file."""
        base, *of_cases = sources
        written = {**tables, "study": self._table({"name": _NAME, **tables["study"]}, base)}
        if "grid" in tables:
            written["grid"] = self._grid(tables["grid"], base)
        cases = zip(tables.get("case", []), of_cases, strict=True)
        written["case"] = [self._table(case, source) for case, source in cases]
        if situations := tables.get("situation"):
            written["situation"] = [self._table(situation, base) for situation in situations]
        if any(source.draft is None for source in sources):
            written["variant"] = variants = list(self._variants(written, sources))
            for table in written["study"], *written["case"]:
                if table.get("experiment") == "":
                    table["experiment"] = variants[0]["experiment"] if variants else ""
        return _text(written)

    def _variants(self, written: Mapping[str, Any], sources: list[_Source]) -> Iterator[dict[str, Any]]:
        """Write the experiment of each trial whose case has no single one, and yield its row of [[variant]]."""
        file = self.scratch / "study.toml"
        write_changed(self.scratch, {file.name: _text(written)})
        try:
            study, _ = read_study_file(file)
        except ExperimentError as error:
            raise ExperimentError(Problem("", one.key, one.what, one.mend) for one in error.problems) from None
        by_case = {case.name: source for case, source in zip(study.case, sources[1:], strict=True)}
        paths: dict[Any, Path] = {}
        listed = set()
        for one in combinations(study):
            source, labels = by_case.get(one.case.name, sources[0]), tuple(one.objects.items())
            if source.draft is not None or (one.case.name, labels, one.seed) in listed:
                continue
            listed.add((one.case.name, labels, one.seed))
            experiment = source.experiment
            if labels or isinstance(experiment, Mapping):
                experiment = with_objects(experiment, {key: self.labels.value(key, label) for key, label in labels})
            options = model_options(experiment, one.options) if isinstance(experiment, Mapping) else {}
            key = source.name, labels, one.seed if is_seeded(experiment) else None, *options.items()
            if key not in paths:
                whole = for_seed(experiment, one.seed) if isinstance(experiment, Mapping) else experiment
                paths[key] = self.inputs.write(Draft.of(whole, self.scratch / str(len(paths)) / source.name, options))
            yield {"case": one.case.name, "seed": one.seed, "objects": one.objects, "experiment": paths[key]}

    def _table(self, table: Mapping[str, Any], source: _Source) -> dict[str, Any]:
        """Return [study], a case or a situation with paths in the place of its experiment and its classes."""
        found = dict(table)
        if isinstance(options := table.get("set"), Mapping):  # Loading the study refuses anything else.
            found["set"] = {key: self._value(key, value, source) for key, value in options.items()}
        if "grid" in table:
            found["grid"] = self._grid(table["grid"], source)
        if isinstance(seeds := table.get("seeds"), range):
            found["seeds"] = list(seeds)
        if "experiment" in table:
            found["experiment"] = "" if source.draft is None else self.inputs.write(source.draft)
        return found

    def _grid(self, grid: Any, source: _Source) -> Any:
        if not isinstance(grid, Mapping):
            return grid
        return {
            key: [self._value(key, one, source) for one in values]
            if isinstance(values, list | tuple | range)
            else self._value(key, values, source)
            for key, values in grid.items()
        }

    def _value(self, key: str, value: Any, source: _Source) -> Any:
        if is_object(key, value):
            return self.labels.placeholder(key, value)
        if isinstance(value, list | tuple | range):
            return [self._value(key, item, source) for item in value]
        if callable(value):
            ((name, content),) = as_files(Path(), {key: value}).others.items()
            # Two classes may have the same name, as those that a function makes.
            folder = self.inputs.folder / "rules" / hashlib.sha256(content).hexdigest()[:8]
            write_changed(folder, {name: content})
            return f"{folder}/{code_name(value)}"
        if source.draft is None:
            return (from_here(Files({}), beside_file(source.experiment, {key: value})) or {})[key]
        return (from_here(source.draft.files, {key: value}) or {})[key]
