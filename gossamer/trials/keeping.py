"""Make the recipes of a study's trials while its files are still those that the trials read."""

from __future__ import annotations

from collections.abc import Hashable, Iterable
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from gossamer.errors import RunError
from gossamer.experiment import Experiment, names_rules, split
from gossamer.experiment.derived import split_options
from gossamer.experiment.kept_files import GIVEN, copy_small_files
from gossamer.experiment.named_files import PATHS, with_files
from gossamer.experiment.own_rules import CODE_KEYS, keep_files
from gossamer.results.corrections import REVISION
from gossamer.results.recipes import COPIES, RUNS, Recipe, Recipes
from gossamer.results.recorded import is_run, read_info
from gossamer.trials.file import Study, Trial
from gossamer.trials.results import Cache
from gossamer.trials.trial_names import run_folder, why_not_opened
from gossamer.util.digests import contents_hash
from gossamer.util.files import named_from


def with_recipes(study: Study, out: Path, cache: Cache) -> Study:
    """Return the study with its `recipes`. Nothing is written to its folder yet. Raises RunError."""
    trials = (*study.trials, *study.validation)
    is_private = any(trial.experiment.train.is_private for trial in trials)
    if is_private and any(trial.experiment.data.files for trial in trials):
        runs = (run for run in out.glob(f"{RUNS}/*") if is_run(run) and "privacy" not in read_info(run))
        refuse_earlier_samples([*out.glob(f"{COPIES}/data-*"), *runs])
    keeper = _Keeper(out.resolve(), cache, is_private)
    try:
        by_name = {run_folder(out, trial).name: keeper.recipe(trial) for trial in trials}
    except OSError as error:
        raise RunError(f"cannot be copied for the study: {error.strerror}", str(error.filename or out)) from error
    return replace(study, recipes=Recipes(by_name, keeper.files))


def refuse_earlier_samples(samples: Iterable[Path]) -> None:
    """Raise RunError if an earlier form of a private study has left any of these files or folders."""
    if found := sorted(samples):
        what = "holds the samples of an earlier study, which the folder of a private study must not contain"
        raise RunError(what, str(found[0]), f"choose another --out, or delete {', '.join(map(str, found))}")


class _Keeper:
    """Copy the inputs that a run would copy, each once for all trials."""

    def __init__(self, out: Path, cache: Cache, is_private: bool) -> None:
        self.files: dict[str, bytes] = {}
        self._out, self._cache, self._is_private = out, cache, is_private
        self._copies: dict[Hashable, dict[Path, Path]] = {}

    def recipe(self, trial: Trial) -> Recipe:
        results = [named_from(self._out, path.resolve()) for path in self._cache.paths(trial)]
        experiment = trial.experiment.resolved()
        if refusal := why_not_opened(trial, self._is_private):
            return Recipe(results, {}, REVISION, refusal)
        copies: dict[Path, Path] = {}
        for section in PATHS:
            copies |= self._inputs(experiment, section)
        names = []

        def relative(path: str) -> str:
            names.append(named_from(self._out, copies.get(Path(path), Path(path))))
            return names[-1]

        tables = with_files(experiment, relative, with_code=False).written_values()
        for section, key in CODE_KEYS.items():
            if names_rules(source := tables.get(section, {}).get(key)):
                file, member = split(str(source))
                kept = file.name if section == "metrics" else relative(str(self._code(experiment, section, file)))
                tables[section][key] = f"{kept}:{member}"
        is_whole = not any(name.startswith("../") for name in names)
        choices, derived = split_options(experiment, tables)
        origin = None if is_whole else self._out.as_posix()
        return Recipe(results, choices, REVISION, origin=origin, derived=derived.stored())

    def _inputs(self, experiment: Experiment, section: str) -> dict[Path, Path]:
        options: Any = getattr(experiment, section)
        key = (section, *(getattr(options, name) for name in PATHS[section]))
        if key not in self._copies:
            with TemporaryDirectory(prefix="gossamer-") as scratch:
                copies = copy_small_files(experiment, section, Path(scratch), self._out / GIVEN)
                self._copies[key] = self._take(section, Path(scratch), copies)
        return self._copies[key]

    def _code(self, experiment: Experiment, name: str, file: Path) -> Path:
        section: Any = getattr(experiment, name)
        key = (name, file, section.attack_hash if name == "faults" else section.hash)
        if key not in self._copies:
            with TemporaryDirectory(prefix="gossamer-") as scratch:
                keep_files({name: section}, Path(scratch))
                # Such code may open the files beside it. It runs in its place, and its hash refuses any change.
                stays = any(b"__file__" in path.read_bytes() for path in Path(scratch).rglob("*.py"))
                copies = {file: Path(scratch, file.name)}
                self._copies[key] = {} if stays else self._take(name, Path(scratch), copies)
        return self._copies[key].get(file, file)

    def _take(self, section: str, scratch: Path, copies: dict[Path, Path]) -> dict[Path, Path]:
        """Take over the files of a folder, and return where the `copies` among them will be."""
        paths = sorted(path.relative_to(scratch).as_posix() for path in scratch.rglob("*") if path.is_file())
        contents = {path: (scratch / path).read_bytes() for path in paths}
        folder = f"{section}-{contents_hash(contents)}"
        self.files |= {f"{folder}/{path}": content for path, content in contents.items()}
        return {path: self._out / COPIES / folder / copy.relative_to(scratch) for path, copy in copies.items()}
