"""Make the project of a run, and check that its boards can run it and give the run's answers.

Boards that start blank get only the run's layers and classes, and the scaling of rows if it is the same for all
features. `fleet try` teaches each of up to 64 shards to a board, as far as it fits.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import ExperimentError, RunError
from gossamer.fleet.config.fleet import load_foreign_fleet
from gossamer.fleet.firmware.receivers import check_receivers, receiver_notes
from gossamer.fleet.image.row_tables import range_of
from gossamer.fleet.image.trained_on import TrainedOn, by_class, choose_samples, samples_that_fit
from gossamer.fleet.image.weights_file import Given
from gossamer.fleet.new.from_run.draft import KEEP_MIN, TESTS_MAX, Draft
from gossamer.fleet.new.from_run.files import write_checks, write_readme
from gossamer.fleet.new.from_run.forms import Rows, Windows, choose_form
from gossamer.fleet.new.from_run.learning import take_learning
from gossamer.fleet.new.from_run.of_fleet import copy_fleet
from gossamer.fleet.new.from_run.quantity import of_regression
from gossamer.fleet.new.from_run.reading import OWN_FLEET, Places, read_samples
from gossamer.fleet.new.quantity_files import reword_readme
from gossamer.fleet.new.signals import Request, inputs_of
from gossamer.fleet.new.tables import DATA, listed, thinned
from gossamer.fleet.new.tables.left_out import note_lines
from gossamer.fleet.new.with_samples import write_samples
from gossamer.results.classes import ClassScores
from gossamer.results.inference_job import inference_job
from gossamer.results.recorded import Recorded
from gossamer.spec.constants import TALLY_TEACHERS_MAX
from gossamer.spec.front import to_bytes
from gossamer.spec.fronts.rows import ROW_FEATURES_MAX
from gossamer.spec.nn import Network, blocks, forward
from gossamer.util.details import Detail, as_details
from gossamer.util.suggestions import joined_advice
from gossamer.util.text import counted

_LOSS_NOTED: Final = 0.01
_TRAINS_DIFFERENTLY: Final = (
    "note: boards train differently from the run's nodes; `gossamer fleet try --verbose` says how"
)


@dataclass(frozen=True)
class Made:
    """What the user should know about a new project, and whether it has an application for ESP-IDF."""

    lines: tuple[str, ...]
    has_application: bool


def write_run_project(
    fleet_file: Path, run: Recorded, request: Request, *, is_blank: bool, with_samples: bool = False
) -> Made:
    """Complete an empty project of the starter `arduino`. No rule file is run. Raises GossamerError, OSError."""
    project = fleet_file.parent
    warnings = run.warnings  # They still apply to the weights, and to the scores on the run's test samples.
    write_readme(project, run.experiment.experiment.name, warnings, is_blank=is_blank)
    try:
        if run.experiment.data.kind != "fleet" and not run.experiment.network.objective.has_classes:
            lines, scores = of_regression(fleet_file, run, request, is_blank, with_samples)
        elif run.experiment.data.kind != "fleet":
            lines, scores = _of_samples(fleet_file, run, request, is_blank, with_samples)
        elif with_samples:
            fix = "leave it out, or name the tables or recordings themselves"
            raise RunError("does not apply to a run on a fleet's file", "--with-samples", fix)
        else:
            lines, scores = _of_fleet(fleet_file, run, request, is_blank), []
        fleet = load_foreign_fleet(fleet_file)
        if fleet.own.target:
            reword_readme(project)
        teachers = min(run.nodes, TALLY_TEACHERS_MAX)
        check_receivers(fleet, teachers)
        if differences := "\n".join(receiver_notes(fleet, teachers)):
            lines.append(Detail(differences, _TRAINS_DIFFERENTLY))
    except ExperimentError as error:
        reasons = "; ".join(f"{problem.key} {problem.what}".strip() for problem in error.problems)
        raise RunError(f"cannot become a fleet: {reasons}", str(run.folder), _fix_for(error)) from error
    except RunError as error:
        if error.where != str(fleet_file):
            raise
        what = error.what.removeprefix(f"model.weights: {run.folder.resolve()} ")
        raise RunError(f"cannot become a fleet: {what}", str(run.folder), error.mend) from error
    lines += [f"warning from the run: {warning}" for warning in warnings]
    if rule_files := sorted(file.name for file in project.glob("*.py")):
        lines.append(f"copied {listed(rule_files)} from the run; the next commands run that Python code")
    return Made((*lines, *scores), (project / "main").is_dir())


def _fix_for(error: ExperimentError) -> str | None:
    first = error.problems[0]
    if first.key.startswith(("policy", "schedule")):
        return joined_advice(first.mend, OWN_FLEET)
    return first.mend


def _of_fleet(fleet_file: Path, run: Recorded, request: Request, is_blank: bool) -> list[str]:
    """Write the project of a run whose data are a fleet's, and return the lines of the report."""
    if request.kind or request.rate_hz:
        raise RunError(
            "does not apply to a run on a fleet's file", "--as" if request.kind else "--rate", "leave it out"
        )
    options, notes = copy_fleet(run, fleet_file.parent)
    learning = take_learning(run, fleet_file.parent, int(inference_job(run).config["shard_max"]), is_blank=is_blank)
    draft = Draft(fleet_file, run, learning, options)
    given = draft.read_weights(None)
    chip_notes = as_details(draft.memory(given, is_blank).notes())
    fit = draft.finish(given, is_blank)
    write_checks(fleet_file, None)
    origin = f"the boards sense and store as those of {run.experiment.data.called}, and have its traces"
    return [origin, *note_lines([*given.notes, *notes, *learning.notes]), *as_details([fit]), *chip_notes]


def _of_samples(
    fleet_file: Path, run: Recorded, request: Request, is_blank: bool, with_samples: bool
) -> tuple[list[str], list[str]]:
    """Write the project of a run on tables or arrays, and return the lines of its description and of its scores."""
    samples = read_samples(run)
    form = choose_form(run.experiment, samples, request)
    if isinstance(form, Rows) and (width := samples.interface.width) > ROW_FEATURES_MAX:
        what = f"cannot become a fleet: its samples have {width:,} values, and a row at most {ROW_FEATURES_MAX:,}"
        fix = (
            "repeat it with smaller samples; or let a frozen backbone compute the features, as the front end 'model' "
            "of a fleet file (docs/fleets/front-ends.md)"
        )
        raise RunError(what, str(run.folder), fix)
    classes = samples.interface.classes or tuple(map(str, range(run.experiment.network.classes)))
    shard_size = round(np.mean([len(places) for places in samples.boards]) * (1 - run.experiment.data.validation))
    learning = take_learning(run, fleet_file.parent, shard_size, is_blank=is_blank)
    options = {"classes": classes, **form.options(), "scaling": DATA, "keep": KEEP_MIN}
    draft = Draft(fleet_file, run, learning, options)
    given = draft.read_weights(form.order)
    given = replace(given, scaling=(given.scaling * [form.counts_per_unit, 1 / form.counts_per_unit]).astype("f4"))
    given = replace(given, trained_on=TrainedOn(dict(zip(given.classes, samples.counts, strict=False))))
    # Blank boards would standardize each feature, to which a run that scaled all alike has not suited its rate.
    if is_blank and isinstance(form, Rows) and (given.scaling == given.scaling[:, :1]).all():
        options["ranges"] = [range_of(*given.scaling[:, 0].tolist())]

    longest = max(map(len, samples.boards))
    room, chip_notes = draft.choose_keep(given, min(longest, form.lessons_max), is_blank)
    most = min(form.lessons_max, room)
    boards = [_mixed(thinned(places, samples.y, most)) for places in samples.boards]
    tests = thinned(samples.tests, samples.y, TESTS_MAX, is_test=True)
    (fleet_file.parent / DATA).mkdir()
    options["traces"] |= form.write(fleet_file.parent, classes, boards, tests)  # ty: ignore[unsupported-operator]
    fit = draft.finish(given, is_blank)
    if with_samples:
        write_samples(fleet_file, given, _rehearsed(given, form))

    notes = [*given.notes, *samples.notes, *learning.notes]
    if longest > most:
        notes.append(f"each board gets at most {most} samples, rare classes first; the largest node had {longest:,}")
    if name := samples.interface.prescaled_set:
        notes.append(f"the set {name} has no original units, so boards take its values as they are")
    board = _board_scores(given, form, tests)
    accuracy = board.accuracy
    write_checks(fleet_file, min(accuracy, np.nanmean(run.final_accuracy)) if is_blank else accuracy)
    description = [
        form.describe(),
        f"{len(classes)} classes: {listed(classes)}",
        Detail(f"samples per board: {listed([str(len(places)) for places in boards])}"),
        *note_lines(notes),
        *as_details([fit]),
        *chip_notes,
    ]
    weak = [] if is_blank else board.weak_lines("samples", ", on a board")
    return description, [*_scores(run, None if is_blank else accuracy, len(tests)), *weak]


def _mixed(places: Places) -> Places:
    """Shuffle a board's lessons, which may be sorted by class."""
    return np.random.RandomState(0).permutation(places)


def _rehearsed(given: Given, form: Rows | Windows) -> dict[str, NDArray[np.uint8]]:
    """Return as many of the boards' samples as an image holds, by class and as boards store them."""
    places = np.unique(np.concatenate(form.samples.boards))
    stored = to_bytes(form.features(places), *given.scaling)
    samples = by_class(stored, np.array(given.classes)[form.samples.y[places]])
    return choose_samples(samples, samples_that_fit(stored.shape[1]))


def _board_scores(given: Given, form: Rows | Windows, tests: Places) -> ClassScores:
    """Count the tests that a board gets right before any lesson."""
    inputs = inputs_of(to_bytes(form.features(tests), *given.scaling)).T[:, :, None]
    network, widest = Network(given.network), max(shape.numbers for shape in given.network.shapes)
    answers = [
        forward(network, given.weights[:, None], np.ascontiguousarray(inputs[:, some]))[:, :, 0].argmax(axis=0)
        for some in blocks(len(tests), widest)
    ]
    return ClassScores.of_answers(form.samples.y[tests].tolist(), np.concatenate(answers).tolist(), given.classes)


def _scores(run: Recorded, accuracy: float | None, tests: int) -> Iterator[str]:
    of_nodes = float(np.nanmean(run.final_accuracy))
    if accuracy is None:
        yield f"boards start blank; the run's nodes reached {of_nodes:.1%} on average"
        return
    yield "accuracy on the test samples:"
    yield f"  {of_nodes:6.1%}  the run's nodes, on average"
    yield f"  {accuracy:6.1%}  a board before any lesson, on {counted(tests, 'sample')}"
    if accuracy < of_nodes - max(_LOSS_NOTED, 1.5 / tests):
        yield (
            "warning: boards start worse than the run's nodes, as they have one model for all and store each feature "
            'as a byte; more rounds, or data.scaling = "standard", may help'
        )
