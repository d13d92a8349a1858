"""Copy the inputs of a study at its start, so that all trials compute the same experiment whatever the user edits.

Loading an experiment already puts graphs, traces of absences and measurements into it. Python code is added to it in
memory. Data and weights are copied into a mirror, which has each file under its whole path, so that files which name
each other still do.
"""

from __future__ import annotations

import os
import shutil
import time
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path

from gossamer.errors import GossamerError, RunError
from gossamer.experiment import TAGS, Experiment, split
from gossamer.experiment.data_source import fleet_source
from gossamer.experiment.named_files import named_files, with_files
from gossamer.experiment.own_rules import OwnRules
from gossamer.util.code_copy import CodeCopy, changed_error
from gossamer.util.files import sha256_of
from gossamer.util.user_code import run_file


def with_copied_code(experiment: Experiment, copies: dict[Path, CodeCopy]) -> Experiment:
    """Return an experiment that carries its rule files and its callback. `copies` has those of earlier calls."""
    from gossamer.rules.drafts.program import Draft  # here, as most experiments need no compiler

    sources = {
        name: getattr(section, tag)
        for name, tag in TAGS.items()
        if isinstance(section := getattr(experiment, name), OwnRules)
    }
    if experiment.metrics.callback is not None and experiment.metrics.may_run:
        sources["metrics"] = experiment.metrics.callback
    sections = {}
    for name, source in sources.items():
        if name in TAGS and isinstance(program := getattr(experiment, name).program, Draft):
            sections[name] = getattr(experiment, name).with_copy(program.code)
            continue
        if (file := split(source)[0]) not in copies:
            try:
                copies[file] = _after_running(file) if name == "metrics" else CodeCopy.of(file)
            except OSError as error:
                raise RunError(f"cannot be read: {error.strerror}", str(error.filename or file)) from error
        sections[name] = getattr(experiment, name).with_copy(copies[file])
    if (code := experiment.faults.attack_code) is not None:
        file = split(str(experiment.faults.attack))[0]
        sections["faults"] = experiment.faults.with_copy(_with_opened(code, file))
    return experiment.model_copy(update=sections)


def _after_running(file: Path) -> CodeCopy:
    """Run and copy a file, and note what it reads in its own folder or the current one. Raises OSError."""
    _try_running(file)
    return _with_opened(CodeCopy.of(file), file)


def _with_opened(copy: CodeCopy, file: Path) -> CodeCopy:
    from gossamer.rules.reading.imported import noting_files

    # Libraries are imported by now, so only the user's code opens files, whatever this process did before.
    with copy.imported(anew=True), noting_files() as names:
        _try_running(file)
    return copy.with_opened(names, file)


def _try_running(file: Path) -> None:
    with suppress(Exception, SystemExit):  # Whoever needs the file's functions reports the error.
        run_file(file, file.read_bytes(), "copy")


def _draft_copies(experiment: Experiment) -> dict[Path, CodeCopy]:
    """Return the copies of drafts, of a module and of an attack that an experiment carries, by their files."""
    sections = [(one, tag) for name, tag in TAGS.items() if isinstance(one := getattr(experiment, name), OwnRules)]
    found = {split(getattr(one, tag))[0]: copy for one, tag in sections if (copy := one.code_copy) and copy.is_draft}
    faults = experiment.faults
    if faults.has_attack and faults.attack_code is not None:
        found[split(str(faults.attack))[0]] = faults.attack_code
    if (module := experiment.model.module_code) is not None:
        found[module.file] = module.code
    return found


def class_keys(experiment: Experiment) -> dict[str, str]:
    """Return what stands for each section's rule class in a trial's digest. Its label does not, which may change."""
    if not experiment.own_classes:
        return {}
    from gossamer.rules.program import trial_key

    names = [name for name in TAGS if isinstance(getattr(experiment, name), OwnRules)]
    keys = (trial_key(getattr(experiment, name).program) for name in names)
    return {name: f"{cls}, rules {key}" for name, cls, key in zip(names, experiment.own_classes, keys, strict=True)}


def draft_inputs(experiment: Experiment) -> bytes:
    """Return what stands for the modules and files of drafts in a trial's digest."""
    parts: list[str] = []
    for file, copy in _draft_copies(experiment).items():
        parts += copy.further_files.values()
        # The same code in two folders may open different files during a trial, if it asks where it is.
        contents = {str(file): copy.content} | {one.path: one.content for one in copy.modules}
        parts += [_from_here(Path(path)) for path, content in contents.items() if b"__file__" in content]
    return os.fsencode("".join(parts))


def _from_here(path: Path) -> str:
    """Make a path in the current folder relative, so that a copy of a project is judged by its own files."""
    return (path.relative_to(Path.cwd()) if path.is_relative_to(Path.cwd()) else path).as_posix()


@contextmanager
def watching_drafts(experiment: Experiment) -> Iterator[dict[str, str]]:
    """Yield a mapping that gets, after a trial, the further files that the drafts' methods read, with their readers.

    Raises: RunError if a file that a draft reads on import was edited during the study.
    """
    from gossamer.rules.drafts.program import Draft

    for file, copy in _draft_copies(experiment).items():
        copy.check_unchanged(file.name)
    drafts = [one for one in (experiment.policy.program, experiment.schedule.program) if isinstance(one, Draft)]
    for draft in drafts:
        draft.opened_later.clear()
    readers: dict[str, str] = {}
    yield readers
    for draft in drafts:
        assert draft.path is not None
        draft.code.check_unchanged(draft.path.name)
        files = map(str, draft.code.own_files(draft.opened_later, draft.path))
        readers |= {name: draft.path.name for name in files if name not in dict(draft.code.opened)}


def contents_since(readers: Mapping[str, str], begun_ns: int) -> tuple[tuple[str, str], ...]:
    """Return the path and SHA-256 of such files. Raises RunError if one was written after the study began."""
    found = []
    for name, reader in readers.items():
        try:
            sha256, status = sha256_of(path := Path(name)), path.stat()
        except OSError as error:
            raise changed_error(name, reader) from error
        if any(begun_ns <= at_ns <= time.time_ns() for at_ns in (status.st_mtime_ns, status.st_ctime_ns)):
            raise changed_error(name, reader)
        found.append((_from_here(path), sha256))
    return tuple(found)


def copy_files(experiments: Iterable[Experiment], mirror: Path) -> None:
    """Copy the data and weights into a mirror, each file once. Raises RunError."""
    # Trials differ mostly in other options, and listing the traces of a fleet takes time.
    distinct = {
        (one.data.files, one.data.sha256, one.model.state, *one.model.files.items()): one for one in experiments
    }.values()
    for path in dict.fromkeys(path for one in distinct for path in named_files(one)):
        copy = _place_of(path, mirror)
        # A trial reports a file that cannot be read. A path can have more `..` than folders.
        if os.path.isfile(path) and os.access(path, os.R_OK) and Path(os.path.normpath(copy)).is_relative_to(mirror):
            try:
                copy.parent.mkdir(parents=True, exist_ok=True)
                shutil.copyfile(path, copy)
            except OSError as error:
                fix = f"make room in {mirror.parents[1]}, or name another folder in TMPDIR"
                raise RunError(f"cannot be copied for the study: {error.strerror or error}", path, fix) from error
    for experiment in distinct:
        if experiment.data.kind == "fleet" and not _is_whole_fleet(experiment, mirror):
            # The trials then read the fleet in its place, and `data.sha256` refuses any change.
            _place_of(experiment.data.files[0], mirror).unlink(missing_ok=True)


def _is_whole_fleet(experiment: Experiment, mirror: Path) -> bool:
    data = experiment.data
    with suppress(GossamerError, OSError):
        return fleet_source().digest(_place_of(data.files[0], mirror), bool(data.fleet_weights)) == data.sha256
    return False


def in_mirror(experiment: Experiment, mirror: Path) -> Experiment:
    """Return an experiment that names the copies of its data and weights."""
    return with_files(
        experiment, lambda path: str(copy) if (copy := _place_of(path, mirror)).exists() else path, with_code=False
    )


def _place_of(path: str, mirror: Path) -> Path:
    whole = Path(path).absolute()
    return mirror.joinpath(whole.drive.replace(":", "").strip("\\"), *whole.parts[1:])
