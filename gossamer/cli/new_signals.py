"""The part of `gossamer new --from arduino` that learns recordings, and says what boards reach on them."""

from __future__ import annotations

import tempfile
from pathlib import Path
from typing import Final

from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.config.weights import WEIGHTS_FILE
from gossamer.fleet.new.chips import fit_chips
from gossamer.fleet.new.signals import (
    Background,
    Plan,
    Preview,
    Trial,
    add_spares,
    compare_networks,
    event_samples,
    preview,
    quickest_repeat,
    rehearsed_windows,
    spacing_of,
    train_events,
    train_states,
    write_checks,
    write_project,
)
from gossamer.fleet.new.tables import listed, write_weights
from gossamer.fleet.new.tables.left_out import note_lines
from gossamer.fleet.new.with_samples import write_samples
from gossamer.fleet.weights.starting import read_given
from gossamer.starters import STARTS, begin
from gossamer.util.details import Detail, as_details, prefixed
from gossamer.util.text import counted

_MARGIN: Final = 0.1  # The project's checks fail this far below the simulated accuracy.
_BLANK_ACCURACY: Final = 0.5
_FAR_BEHIND: Final = 0.1
_FOUND_MIN: Final = 0.8
_ALARMS_PER_HOUR_MAX: Final = 10
_EVERYDAY_MIN_H: Final = 1 / 60
_RECORD_REST: Final = "record five minutes or more of walking with the board and handling it, and add them as rest.csv"
_FITS: Final = "fits a classic ESP32 or a C3 with up to six channels"


def learn_signals(
    fleet_file: Path,
    plan: Plan,
    is_blank: bool,
    network: str | None = None,
    seed: int = 0,
    *,
    with_samples: bool = False,
) -> list[str]:
    """Write the project with its starting weights, unless `is_blank`, and return the lines of the report.

    `network` is narrow or wide. Without it, validation decides for events.
    `with_samples` puts some of the training windows into the image.
    """
    lines = _describe(plan)
    if is_blank:
        write_project(fleet_file, plan, is_blank)
        add_spares(fleet_file, plan.spares)
        write_checks(fleet_file, plan, _BLANK_ACCURACY)
        if plan.has_events:
            lines.append("warning: blank boards take most movement for a gesture; to save RAM, use --network narrow")
        return [*lines, "boards start blank, so expect false alarms; `gossamer fleet try` teaches one, and scores all"]
    found, choice = _learn(fleet_file, plan, network, seed, with_samples)
    write_checks(fleet_file, plan, max(0, found.board - _MARGIN))
    lines += as_details(
        [*choice, f"boards start from what was learned, which is in {fleet_file.with_name(WEIGHTS_FILE)}"]
    )
    lines += fit_chips(fleet_file)
    if not plan.has_events:
        return [*lines, *_scores(plan, found)]
    return [*lines, *_repeats(plan), *_rest_notes(found), *_scores(plan, found), *_false_alarms(found)]


def fails_on_postures(plan: Plan) -> bool:
    """Tell whether no class moves, and boards learn the windows badly. Single rows can tell such classes apart."""
    if not plan.is_still:
        return False
    with tempfile.TemporaryDirectory() as scratch:
        fleet_file = Path(scratch, "trial", STARTS["arduino"].file)
        begin(fleet_file.parent, "arduino", with_data=False)
        found, _ = _learn(fleet_file, plan, "wide", seed=0, with_samples=False)
    return found.behind_forest > _FAR_BEHIND


def _learn(
    fleet_file: Path, plan: Plan, network: str | None, seed: int, with_samples: bool
) -> tuple[Preview, list[str]]:
    """Write and score the project. Also return the lines about the choice of its network."""
    background = Background.of(plan, seed) if plan.has_events else None
    is_narrow = network == "narrow"
    lines: list[str] = []
    if background and not network:
        is_narrow, lines = _choose_network(compare_networks(plan, background, seed))
    write_project(fleet_file, plan, is_blank=False, is_narrow=is_narrow)
    fleet = load_fleet(fleet_file)
    if background:
        samples = event_samples(plan, background, seed)
        trained = train_events(fleet, samples, seed)
    else:
        trained, samples = train_states(fleet, plan, seed)
    write_weights(fleet_file, trained.dumps())
    if with_samples:
        write_samples(fleet_file, trained, rehearsed_windows(trained, samples, plan.rest, seed))
    add_spares(fleet_file, plan.spares)
    fleet = load_fleet(fleet_file)
    given = read_given(fleet)  # These weights also have the outputs of the spare classes.
    assert given is not None
    return preview(fleet, plan, given), lines


def _choose_network(trials: tuple[Trial, Trial | None] | None) -> tuple[bool, list[str]]:
    """Return whether to take the narrow network, and the lines that say why."""
    wide_line = f"network: wide; --network narrow {_FITS}"
    if trials is None:
        return False, [wide_line, "  there are too few recordings to measure what that costs"]
    narrow, wide = trials
    cost = f"  in validation, narrow finds {narrow.found:.1%} with {counted(narrow.alarms, 'false alarm')}"
    if wide:
        cost += (
            f", and wide {wide.found:.1%} with {wide.alarms}; {narrow.lost_against(wide):.1%} are found only by wide"
        )
    if not wide or narrow.is_as_good_as(wide):
        return True, [f"network: narrow, which {_FITS}; --network wide has fewer false alarms after lessons", cost]
    return False, [wide_line, cost]


def _repeats(plan: Plan) -> list[str]:
    """Say if the shortest gesture needs a pause of clearly more than half a second."""
    spacing = spacing_of(plan)
    quickest = quickest_repeat(plan)
    if spacing <= quickest + 2 * plan.step:
        return []
    return [
        f"note: gestures must begin {spacing / plan.rate_hz:.1f} s apart, so that the long ones get one answer; "
        f"to repeat short ones faster, lower fleet.spacing_s to {quickest / plan.rate_hz:.1f}"
    ]


def _rest_notes(found: Preview) -> list[str]:
    """Say what limits the count of false alarms."""
    lines = [prefixed("note: a board ", note) for note in found.score.notes]
    if not found.everyday or found.everyday.quiet_h < _EVERYDAY_MIN_H:
        lines.append(
            Detail(
                f"note: most of the rest is made up, so the count of false alarms shows little; {_RECORD_REST}",
                "note: to count real false alarms, record five minutes of everyday movement as rest.csv",
            )
        )
    return lines


def _false_alarms(found: Preview) -> list[str]:
    """Say what the false alarms mean for a board that is carried around."""
    everyday = found.everyday
    lines = []
    if everyday:
        lines.append(
            f"your held-out rest gives {counted(everyday.alarms, 'false alarm')} in {3600 * everyday.quiet_h:.0f} s"
        )
    rates = [score.alarms / score.quiet_h for score in (found.score, everyday) if score and score.alarms]
    if max(rates, default=0) > _ALARMS_PER_HOUR_MAX:
        fix = "record more of the movement that is no gesture as rest, or raise fleet.unknown_below"
        lines.append(f"warning: that is about {max(rates):.0f} false alarms an hour; {fix}")
    return lines


def _describe(plan: Plan) -> list[str]:
    classes = (*plan.classes, *plan.spares)
    return [
        plan.origin,
        f"If that is wrong, add --as {'states' if plan.has_events else 'events'} or --as rows.",
        *note_lines(plan.notes),
        *(f"warning: {warning}" for warning in plan.warnings),
        f"{counted(len(plan.channels), 'channel')} at {plan.rate_hz} Hz: {listed(plan.channels)}",
        f"{len(classes)} classes: {listed(classes)}",
        Detail(f"front end: motion, on windows of {plan.window} readings ({plan.window / plan.rate_hz:.1f} s)"),
        Detail(f"held out: {plan.split.method} (to choose, put files into a folder `test`)"),
    ]


def _scores(plan: Plan, found: Preview) -> list[str]:
    unit = "event" if plan.has_events else "window"
    board = "a board without lessons of its own"
    if plan.has_events:
        alarms = counted(found.score.alarms, "false alarm")
        board += f", with {alarms} in {60 * found.score.quiet_h:.0f} min of rest"
    lines = [
        f"simulated accuracy on {counted(found.count, f'held-out {unit}')}:",
        f"  {found.board:6.1%}  board: {board}",
    ]
    if plan.has_events and found.constant == 1:  # With one gesture, naming it is no achievement.
        if found.board < _FOUND_MIN:
            lines.append("warning: boards miss many gestures; record more, and make them alike")
        return lines
    lines += [
        f"  {found.forest:6.1%}  forest: a random forest trained on each {unit}'s mean, spread, minimum and maximum",
        f"  {found.constant:6.1%}  for comparison: predicting the majority class",
        *found.board_classes.weak_lines(f"{unit}s", others={"the forest": found.forest_classes}),
    ]
    if found.board <= found.constant and not (found.count and found.board_classes.tells_classes_apart):
        fix = "check the classes, or record more"
        lines.append(f"warning: boards do no better than predicting the majority class; {fix}")
    elif found.behind_forest > _FAR_BEHIND:
        lines.append("warning: boards are far behind the forest; record more, or try another value of --as")
    return lines
