"""Carry out `gossamer fit` and `gs.fit`."""

from __future__ import annotations

import math
import time
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

import numpy as np

from gossamer import toolchain
from gossamer.errors import ExperimentError, GossamerError
from gossamer.experiment import BLOCK_BYTES_WITH_WIFI
from gossamer.exporting.common import number_of_bytes
from gossamer.fitting import trainer
from gossamer.fitting.boards import BOARDS_MAX, train_team
from gossamer.fitting.finals import Finalist, hold_final
from gossamer.fitting.folder import CACHE, claim, write_found
from gossamer.fitting.from_data import data_problem
from gossamer.fitting.from_fleet import fleet_problem
from gossamer.fitting.from_pictures import is_picture_folder, picture_problem
from gossamer.fitting.jobs import Jobs
from gossamer.fitting.labels import use_unlabelled
from gossamer.fitting.limits import Limits
from gossamer.fitting.problem import Problem
from gossamer.fitting.result import Found
from gossamer.fitting.search import CHILDREN, Search, best
from gossamer.fitting.settings import Tuned, tune_settings
from gossamer.fleet.folder.folder import is_fleet_folder
from gossamer.runs.cores import Workers, on_cores
from gossamer.runs.engines import check_engine
from gossamer.runs.watching import Watcher
from gossamer.twin_emu.cycles.chip import simulator
from gossamer.util.processors import processors
from gossamer.util.settings import read_toml

_JOBS_MAX: Final = 16  # no batch of calls is larger
_EFFORTS: Final = (0.001, 10_000)
_CLASSES_SHOWN: Final = 20


@dataclass(frozen=True)
class FitRequest:
    """Hold the options of `gossamer fit`."""

    source: Path
    out: Path | None = None
    ram: str | None = None
    flash: str | None = None
    ms: float | None = None
    overrides: tuple[str, ...] = ()
    seed: int = 1
    effort: float = 1.0
    boards: int = 1
    together: bool = False
    jobs: int | None = None
    engine: str = "local"
    address: str | None = None  # of a Ray cluster

    @property
    def is_tuning(self) -> bool:
        """Whether the source is taken for a fleet's journals, so that `tune_fleet` applies instead of `fit_model`."""
        return self.source.is_dir() and not is_picture_folder(self.source)


def fit_model(request: FitRequest, watcher: Watcher) -> Found:
    """Search, and write the result. Raises GossamerError, OSError."""
    limits = _check(request)
    timed = _can_time(request, watcher)
    read = picture_problem if request.source.is_dir() else fleet_problem if _is_fleet(request.source) else data_problem
    problem = read(request.source, request.overrides, request.seed, watcher)
    if problem.fleet is not None and limits.ram_bytes is None:
        limits = replace(limits, ram_bytes=BLOCK_BYTES_WITH_WIFI)
    _describe(problem, watcher)
    folder = request.out or Path("runs") / f"{problem.name}-fit"
    claim(folder)
    with watcher.building("building the trainer (only once on this machine)"):  # or every worker would
        trainer.library()
        if timed:
            simulator()
    try:
        with _workers(request) as workers:
            work = Jobs(workers, folder / CACHE)
            problem, on_labels = use_unlabelled(problem, request.seed, work)
            search = Search(problem, limits, request.effort, request.seed, work)
            _evolve(search, watcher)
            watcher.say("training and measuring the finalists")
            finalists, team = hold_final(search, timed), None
            if request.boards > 1:
                watcher.say(f"training {request.boards} {'shards' if request.together else 'variants'}")
                team = train_team(search, finalists, request.boards, request.together, timed)
    except KeyboardInterrupt:
        watcher.say(f"interrupted: the trained candidates are kept in {folder}; repeat the command to continue")
        raise
    notes = [*on_labels, *_notes(search, finalists)]
    found = Found(problem, folder, limits, request.seed, request.effort, search.candidates, finalists, team, notes)
    write_found(found)
    return found


def tune_fleet(request: FitRequest, watcher: Watcher) -> Tuned:
    """Tune the settings of the fleet whose journals are in the folder `request.source`. Raises GossamerError."""
    if not is_fleet_folder(request.source):
        fix = (
            "name a data file, an experiment, a fleet file, a folder with a folder of pictures per class,"
            " or a folder of `gossamer fleet try` or `fleet watch`"
        )
        raise GossamerError("is a folder without a fleet's journals", str(request.source), fix)
    _check(request)
    plain = FitRequest(request.source)
    for name in ("out", "ram", "flash", "ms", "overrides", "effort", "boards"):
        if getattr(request, name) != getattr(plain, name):
            option = "--set" if name == "overrides" else f"--{name}"
            raise GossamerError(
                "has no effect on the tuning of settings", option, "leave it out, or name the fleet file"
            )
    with _workers(request) as workers:
        return tune_settings(request.source, request.seed, workers, watcher)


def _check(request: FitRequest) -> Limits:
    """Return the limits. Raises GossamerError for options that are out of range or do not go together."""
    limits = Limits(number_of_bytes(request.ram, "--ram"), number_of_bytes(request.flash, "--flash"), request.ms)
    for option, limit in ("--ram", limits.ram_bytes), ("--flash", limits.flash_bytes), ("--ms", limits.ms):
        if limit is not None and not 0 < limit < math.inf:
            raise GossamerError(f"is {limit}", option, "give a positive number, or leave it out for no limit")
    if not _EFFORTS[0] <= request.effort <= _EFFORTS[1]:
        raise GossamerError(f"is {request.effort}", "--effort", f"allowed {_EFFORTS[0]} .. {_EFFORTS[1]}")
    if not 1 <= request.boards <= BOARDS_MAX:
        raise GossamerError(f"is {request.boards}", "--boards", f"allowed 1 .. {BOARDS_MAX}")
    if request.together and request.boards == 1:
        raise GossamerError("needs several boards to share the model", "--together", "add --boards, such as --boards 4")
    check_engine(request.engine, request.jobs, request.address)
    return limits


def _workers(request: FitRequest) -> AbstractContextManager[Workers]:
    """Return the cores of this machine, or a Ray cluster. Raises GossamerError."""
    if request.engine == "ray":
        from gossamer.runs.ray import RayWorkers

        return RayWorkers(request.address)
    return on_cores(min(request.jobs or processors(), _JOBS_MAX))


def _can_time(request: FitRequest, watcher: Watcher) -> bool:
    """Tell whether the cycle model can be used. Raises GossamerError if --ms needs it and it cannot."""
    try:
        toolchain.find()
    except GossamerError as error:
        if request.ms is not None:
            raise GossamerError(f"cannot be measured, because {error.what}", "--ms", error.mend) from error
        watcher.say(f"note: times are not measured, because {error.what}; {error.mend}")
        return False
    return True


def _is_fleet(source: Path) -> bool:
    try:
        return source.suffix == ".toml" and "fleet" in read_toml(source).tables
    except ExperimentError:
        return False  # the loader says what is wrong


def _describe(problem: Problem, watcher: Watcher) -> None:
    linear, test = problem.linear, f", {len(problem.test):,} for testing" * (len(problem.test) > 0)
    shape = linear.input if linear.has_positions else f"{linear.input.numbers:,} features"
    parts = f"{len(problem.train):,} samples for training, {len(problem.validation):,} for validation{test}"
    watcher.say(f"{problem.name}: {shape}, {linear.classes} classes; {parts}, split {problem.split}")
    if not linear.has_positions:
        fix = "if the features form an image or a series, add --set model.input=[HEIGHT,WIDTH,CHANNELS]"
        watcher.say(f"note: only perceptrons are tried, because the input has no shape; {fix}")
    if unjudged := np.setdiff1d(problem.train.y, problem.validation.y).tolist():
        names = ", ".join(problem.classes[label] for label in unjudged)
        watcher.warn(f"no validation sample has the class {names}, so the choice ignores it; add independent samples")


def _evolve(search: Search, watcher: Watcher) -> None:
    """Run all generations, and say after each how it goes. The first one is not timed, as it starts the workers."""
    times_s: list[float] = []
    made = search.work.made
    for _ in search.generations():
        done, leader = len(search.candidates), best(search.candidates)
        is_cached, made = search.work.made == made, search.work.made
        times_s = [time.monotonic()] if is_cached else [*times_s, time.monotonic()]
        left = " (cached)" * is_cached
        if len(times_s) > 1 and done < search.total:
            left = f"; {(times_s[-1] - times_s[0]) / (len(times_s) - 1) * (search.total - done) / CHILDREN:.0f} s left"
        watcher.say(f"[{done}/{search.total}] {leader.architecture}: {100 * leader.accuracy:.1f} %{left}")


def _notes(search: Search, finalists: Sequence[Finalist]) -> Iterator[str]:
    """Say what a reader of the table would otherwise miss."""
    classes = search.problem.classes
    if search.problem.fleet is None and classes != tuple(map(str, range(len(classes)))):
        more = ", ... (see fit.json)" * (len(classes) > _CLASSES_SHOWN)
        yield f"the outputs are the classes in this order: {', '.join(classes[:_CLASSES_SHOWN])}{more}"
    if search.problem.linear.has_positions and not any("plain CNN" in one.roles for one in finalists):
        yield "no plain CNN fits the limits and the effort"
    if not search.is_trainable(finalists[0].architecture, times=2):
        yield "the result is nearly the largest model that this effort can train; a higher --effort tries larger ones"
    if search.problem.fleet is not None:
        yield "the weights have seen these traces, so use other recordings to test the fleet with `gossamer fleet try`"
