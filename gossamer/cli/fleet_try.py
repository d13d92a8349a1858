"""Do `gossamer fleet try`, and print its scores."""

from __future__ import annotations

import sys
from collections.abc import Callable, Sequence
from dataclasses import asdict, replace
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from gossamer.cli.printing import print_table
from gossamer.cli.trial_progress import TrialProgress
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.esp_idf.sdkconfig import INBOX, OPEN_FRAMES, RADIO
from gossamer.fleet.scoring.error_table import all_estimates
from gossamer.fleet.scoring.events import LIMITS
from gossamer.fleet.scoring.headlines import result_lines
from gossamer.fleet.scoring.limits import weigh_limits
from gossamer.fleet.scoring.machines.notices import notice_rows
from gossamer.fleet.scoring.score import Score
from gossamer.fleet.scoring.score_table import (
    count_text,
    has_only_start,
    score_notes,
    score_rows,
    scored_time,
    share_text,
    unit_of,
)
from gossamer.fleet.scoring.scoring import has_events
from gossamer.fleet.trial.asking import Asked
from gossamer.fleet.trial.judging import fleet_figures, judge_fleet
from gossamer.fleet.trial.narration import Narrator
from gossamer.fleet.trial.request import TryRequest
from gossamer.fleet.trial.trial import try_boards, write_trial_report
from gossamer.fleet.twin.boards import Event
from gossamer.fleet.twin.energy import Draw
from gossamer.fleet.twin.radio.espnow import REASSEMBLY, RadioReport
from gossamer.runs.judging.thresholds import Thresholds
from gossamer.runs.judging.verdict import Verdict
from gossamer.util.details import Detail, as_details, printer
from gossamer.util.quantities import duration, significant
from gossamer.util.text import aligned, counted

if TYPE_CHECKING:
    from gossamer.fleet.hardware.emulated.board import Margins
    from gossamer.fleet.trial.on_emulator import Costs

_INSTRUCTIONS_A_MS: Final = 240_000
_BOARDS_LISTED: Final = 5  # The summary of a larger fleet leaves out the table of boards.
_CAUSES: Final = {
    INBOX: "the inbox was full while the board was sending or writing flash",
    OPEN_FRAMES: "too many neighbours' frames were incomplete at once",
    REASSEMBLY: "too many neighbours' messages were incomplete at once",
}


def print_tried(
    request: TryRequest, thresholds: Thresholds, logs: bool, is_verbose: bool
) -> tuple[Verdict, dict[str, Any]]:
    """Run boards with traces, and print how well they answer; return the verdict and the figures.

    What the boards do is printed too, but in a terminal only with `logs` or at a given speed.
    """
    narrator, say = Narrator(), printer(is_verbose)
    request = replace(request, weighs_lessons=True, thresholds=thresholds)
    if logs or request.speed is not None or not sys.stdout.isatty():
        tried = try_boards(request, say, partial(_tell, narrator))
    else:
        with TrialProgress(narrator) as progress:
            tried = try_boards(request, say, progress.see, progress.start)
    assert tried.strain is not None
    rows = [_row(trace, score) for trace, score in zip(tried.traces, tried.scores, strict=True)]
    for number, row in enumerate(rows):
        row["pins"] = narrator.pin_changes[number]
    for number, took in enumerate(tried.costs):
        _print_costs(number, tried.scores[number].rounds, took)
        rows[number]["emulated"] = {"rounds": tried.scores[number].rounds, **vars(took)}
    for number, margins in enumerate(tried.margins):
        _print_margins(number, margins)
        rows[number]["chip"] = asdict(margins)
    for row, draw in zip(rows, tried.draws, strict=True):
        row["energy"] = {"modelled": True, **vars(draw)}
    is_measured = tried.origins is not None and tried.origins.has_measurements
    _print_draws(tried.draws, say)
    found: dict[str, Any] = {
        "boards": rows,
        "esp_now": tried.radio and _report_radio(tried.radio, say, is_measured=is_measured),
        "lessons": tried.lessons and tried.lessons.figures,
    }
    if tried.origins is not None:
        print("figures:", *tried.origins.lines(), sep="\n  ")
        found["figures"] = tried.origins.values()
    for row, gaps in zip(rows, tried.strain.gaps, strict=True):
        row["gaps"] = gaps
    for warning in *narrator.warnings(tried.fleet), *tried.strain.warnings():
        print(f"warning: {warning}")
    print(f"report: {write_trial_report(tried)}")
    print_scores(tried.fleet, tried.traces, tried.scores, say)
    if tried.lessons:
        print(f"\n{tried.lessons}")
    found["unknown_below"] = print_limits(tried.fleet, tried.scores, say)
    for number, asked in enumerate(print_asked(tried.fleet, tried.asked)):
        rows[number]["asked"] = asked
    for line in result_lines(tried.fleet, tried.scores):
        print(line)
    if estimates := all_estimates(tried.scores):
        found["references"] = dict(estimates.references)
    found["timed"] = tried.strain.is_timed
    verdict = judge_fleet(tried.fleet, tried.scores, thresholds, tried.strain, tried.obstacles, tried.checked)
    return verdict, found | fleet_figures(tried.fleet, tried.scores)


def _row(trace: str, score: Score) -> dict[str, Any]:
    row = {"trace": trace, **vars(score), "accuracy": score.accuracy if score.accuracy >= 0 else None}
    del row["by_limit"], row["confusion"], row["estimates"]
    row |= {"rmse": score.rmse, "mae": score.mae}
    return row | {"faults": score.faults and vars(score.faults), "notices": score.notices and asdict(score.notices)}


def _report_radio(
    radio: RadioReport, say: Callable[[str], None] = print, *, is_measured: bool = False
) -> dict[str, Any]:
    """Print what the model of ESP-NOW found, and return it. That is a detail unless there is something to fix."""
    lost, is_on = sum(radio.lost.values()), radio.options.is_on
    lines = []
    if radio.messages:
        share = f" ({lost / radio.messages:.0%})" if lost else ""
        outcome = f"{lost} of {counted(radio.messages, 'message')}{share} {'were' if is_on else 'would be'} lost"
        basis = "predicted" if is_measured else "modelled, not measured"
        lines.append(f"ESP-NOW ({basis}): {outcome} in buffers; the channel is busy for {radio.air_s:.1f} s")
    for name, count in radio.lost.items():
        if count:
            lines.append(
                f"  {count}: {_CAUSES[name]} ({name} is {radio.sizes[name]}, the peak was {radio.needed[name]})"
            )
    if radio.fix:
        lines.append(f"  fix: {radio.fix}")
    if radio.collided:
        lines.append(f"  in addition, {radio.collided} of {counted(radio.broadcasts, 'broadcast')} collided in the air")
    if lost and not is_on:
        lines.append(f"  the results are without this loss, because the project does not set CONFIG_{RADIO}=y")
    for line in lines if radio.fix else as_details(lines):
        say(line)
    return {
        "modelled": True,
        "applied": is_on,
        "messages": radio.messages,
        "lost": radio.lost,
        "broadcasts": radio.broadcasts,
        "collided": radio.collided,
        "sizes": radio.sizes,
        "needed": radio.needed,
        "air_s": radio.air_s,
        "load": radio.load,
        "longest_wait_s": radio.longest_wait_s,
        "fix": radio.fix,
    }


def _print_draws(draws: Sequence[Draw], say: Callable[[str], None]) -> None:
    """Print the mean current and the battery life of the board that draws the most."""
    draw = max(draws, key=lambda own: own.mean_ma)
    life = duration(3600 * draw.battery_life_h)
    print(
        f"energy (modelled, not measured): a board draws {significant(draw.mean_ma)} mA on average, "
        f"so {draw.battery_mah:,g} mAh last {life}"
    )
    computing = f"computing adds up to {significant(draw.computing_ma)} mA, and " if draw.computing_ma else ""
    say(Detail(f"  its radio always listens; {computing}the sensor and the rest of the board are not included"))


def _print_costs(board: int, rounds: int, costs: Costs) -> None:
    name, longest = max(costs.instructions.items(), key=lambda piece: piece[1], default=("none", 0))
    told = f"{counted(rounds, 'round')} with the same bits, {costs.memory_bytes:,} bytes of memory"
    pause = (
        f"{longest:,} instructions ({name}), "
        f"{longest / _INSTRUCTIONS_A_MS:.1f} ms at 240 MHz and one instruction per cycle"
    )
    print(f"board {board}, emulated: {told}; longest pause {pause}")
    if costs.listening is not None:
        print(f"  listening takes {costs.listening / 1e6:.1f} million instructions per second of sound")


def _print_margins(board: int, margins: Margins) -> None:
    equal = f"{counted(margins.equal_answers, 'answer')} with the PC's bits; " if margins.equal_answers else ""
    stacks = ", ".join(f"{task} {free:,}" for task, free in sorted(margins.stack_bytes.items()))
    print(f"board {board}, on the emulated chip: {equal}least free internal heap {margins.heap_bytes or 0:,} bytes")
    print(f"  least free stack in bytes: {stacks}")


def _tell(narrator: Narrator, event: Event, fleet: Fleet) -> None:
    if (line := narrator.line(event, fleet)) is not None:
        print(line)


def print_scores(
    fleet: Fleet, traces: Sequence[str], scores: Sequence[Score], say: Callable[[str], None] = print
) -> None:
    """Print one row per board, and the reasons for missing figures."""
    for number, score in enumerate(scores):
        if score.notices and len(rows := notice_rows(score.notices)) > 1:
            print(f"\nboard {number} gives a notice when its state changes to {fleet.own.classes[-1]!r}:")
            print_table(rows)
    title = f"predictions are scored {scored_time(scores)}:"
    rows = score_rows(fleet, traces, scores)
    table = [Detail(f"\n{title}", title), *aligned(rows)]
    are_alike = has_only_start(fleet, scores) and len(scores) > 1 and len({tuple(row[2:]) for row in rows[1:]}) == 1
    if (len(scores) > _BOARDS_LISTED or are_alike) and result_lines(fleet, scores):
        table = as_details(table)
    for line in *table, *score_notes(fleet, scores):
        say(line)


def print_limits(fleet: Fleet, scores: Sequence[Score], say: Callable[[str], None] = print) -> dict[str, Any] | None:
    """Print the events found against the false alarms for several values of `unknown_below`; return those of all."""
    if (limits := weigh_limits(scores, fleet.own.unknown_below)) is None:
        return None
    for line in *as_details([f"\n{limits.basis}:", *aligned(limits.rows())]), limits.advice:
        say(line)
    return {
        "suggested": None if limits.best is None else LIMITS[limits.best],
        "events": limits.events,
        "quiet_h": limits.quiet_h,
        "limits": [{"limit": limit, **vars(outcome)} for limit, outcome in zip(LIMITS, limits.outcomes, strict=True)],
    }


def print_asked(fleet: Fleet, boards: Sequence[Asked]) -> list[dict[str, Any]]:
    """Print one row per board, and return the same for --json."""
    if not boards:
        return []
    by_events = has_events(fleet)
    outcome = f"{'events found' if by_events else f'{unit_of(fleet)} right'} with answers"
    rows = [["board", "questions", "answered in time", "mean ms", "longest ms", "bytes", "still asked", outcome]]
    for number, board in enumerate(boards):
        score = board.with_answers
        times = ["-" if ms is None else f"{ms:.0f}" for ms in (board.mean_ms, board.longest_ms)]
        whole = [str(board.questions), str(board.in_time), *times, f"{board.bytes:,}"]
        result = count_text(score.found, score.events) if by_events else share_text(score.right, score.windows)
        rows.append([str(number), *whole, share_text(board.scored_asked, board.scored), result])
    print("\nquestions of the whole run, with simulated times; the last two columns are scored as above:")
    print_table(rows)
    if withheld := sum(board.withheld for board in boards):
        print(f"at least {withheld} more were not asked, because of fleet.ask.most_a_minute")
    is_unanswered = any(board.questions for board in boards) and not any(board.in_time for board in boards)
    if is_unanswered and fleet.own.ask is not None and fleet.own.ask.models is None:
        print("no question was answered; in this command, only a model that you name with --teacher answers")
    return [_values(board) for board in boards]


def _values(board: Asked) -> dict[str, Any]:
    score = {name: getattr(board.with_answers, name) for name in ("windows", "right", "events", "found", "alarms")}
    return {**vars(board), "with_answers": score}
