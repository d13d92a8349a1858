"""Do `gossamer fleet try`, and print its scores."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, Final

from gossamer.cli._printing import print_table
from gossamer.experiment import Fleet
from gossamer.fleet import (
    INBOX,
    LIMITS,
    OPEN_FRAMES,
    RADIO,
    REASSEMBLY,
    Faults,
    Outcome,
    RadioReport,
    follows_reports,
    has_events,
    rate_bound,
    suggest_limit,
)
from gossamer.fleet.boards import Event
from gossamer.fleet.score import Score
from gossamer.runs import Asked
from gossamer.runs.trying import TryRequest, try_boards
from gossamer.spec import ANOMALY
from gossamer.twin_emu import Costs
from gossamer.words import counted

_INSTRUCTIONS_A_MS: Final = 240_000
_CAUSES: Final = {
    INBOX: "the inbox was full while the board was sending or writing flash",
    OPEN_FRAMES: "too many neighbours' frames were incomplete at once",
    REASSEMBLY: "too many neighbours' messages were incomplete at once",
}
Columns = dict[str, Callable[[Score], str]]
_ENOUGH_H: Final = 0.5  # without events: no alarm in less time still allows over 6 per hour
_AROUND: Final = (-20, -10, -5, 0, 5, 10, 20)  # the rows of the table, in hundredths from the suggested limit
_NO_FAULTS: Final = Faults(None, 0, 0, 0, 0, 0, 0)


def print_tried(request: TryRequest) -> dict[str, Any]:
    """Run boards with traces, print what they say and how well they answer; return it."""
    tried = try_boards(request, print, _tell)
    print_scores(tried.fleet, tried.traces, tried.scores)
    limits = print_limits(tried.fleet, tried.scores)
    rows = [_row(trace, score) for trace, score in zip(tried.traces, tried.scores, strict=True)]
    for number, asked in enumerate(print_asked(tried.fleet, tried.asked)):
        rows[number]["asked"] = asked
    for number, took in enumerate(tried.costs):
        _print_costs(number, tried.scores[number].rounds, took)
        rows[number]["emulated"] = {"rounds": tried.scores[number].rounds, **vars(took)}
    return {"boards": rows, "esp_now": tried.radio and _report_radio(tried.radio), "unknown_below": limits}


def _row(trace: str, score: Score) -> dict[str, Any]:
    row = {"trace": trace, **vars(score), "accuracy": score.accuracy if score.accuracy >= 0 else None}
    del row["by_limit"], row["confusion"]
    return row | {"faults": score.faults and vars(score.faults)}


def _report_radio(radio: RadioReport) -> dict[str, Any]:
    """Print what the model of ESP-NOW found, and return it."""
    lost, is_on = sum(radio.lost.values()), radio.options.is_on
    if radio.messages:
        share = f" ({lost / radio.messages:.0%})" if lost else ""
        outcome = f"{lost} of {counted(radio.messages, 'message')}{share} {'were' if is_on else 'would be'} lost"
        print(f"ESP-NOW (modelled, not measured): {outcome}; the channel is busy for {radio.air_s:.1f} s")
    for name, count in radio.lost.items():
        if count:
            print(f"  {count}: {_CAUSES[name]} ({name} is {radio.sizes[name]}, the peak was {radio.needed[name]})")
    if lost:
        print(f"  fix: {radio.fix}")
    if lost and not is_on:
        print(f"  the results above are without this loss, because the project does not set CONFIG_{RADIO}=y")
    return {
        "modelled": True,
        "applied": is_on,
        "messages": radio.messages,
        "lost": radio.lost,
        "sizes": radio.sizes,
        "needed": radio.needed,
        "air_s": radio.air_s,
        "fix": radio.fix,
    }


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


def _tell(event: Event, fleet: Fleet) -> None:
    at = f"{event.ms / 1000:9.2f} s  board {event.board}"
    match event.kind, event.values:
        case "T", (text,):
            print(f"{at}  {text}")
        case "L", (label, err, _):
            name = fleet.own.classes[label] if label < len(fleet.own.classes) else str(label)
            outcome = (
                "",
                ": too many labels at once",
                ": no window at that time",
                ": no such class",
                "",
                ": not used by this board",
            )[err]
            print(f"{at}  label: {name}{outcome}")
        case "W", _ if fleet.learner.learns_normal and event.more[2] == ANOMALY:
            print(f"{at}  anomaly, distance {event.more[0]:.2f}")
        case "R", _ if fleet.learner.learns_normal:
            print(f"{at}  has learned what is normal")
        case "R", (rounds, accuracy) if fleet.learner.trains:
            known = f", {accuracy:.0%} of held-out samples right" if accuracy >= 0 else ""
            print(f"{at}  round {rounds}{known}")


def print_scores(fleet: Fleet, traces: Sequence[str], scores: Sequence[Score]) -> None:
    """Print one row per board, and the reasons for missing figures."""
    columns = _fault_columns() if fleet.learner.learns_normal else _class_columns(fleet)
    rows = [
        [str(number), trace, *(cell(score) for cell in columns.values())]
        for number, (trace, score) in enumerate(zip(traces, scores, strict=True))
    ]
    print(f"\nguesses are scored {max(scores, key=lambda score: score.windows > 0).scored}:")
    print_table([["board", "trace", *columns], *rows])
    if not fleet.learner.learns_normal:
        _print_untaught(fleet, scores)
    for text in dict.fromkeys(text for score in scores for text in score.notes):
        print(f"{_boards(scores, lambda score: text in score.notes)}: {text}")  # noqa: B023 (it is called at once)


def _boards(scores: Sequence[Score], is_meant: Callable[[Score], bool]) -> str:
    boards = [str(number) for number, score in enumerate(scores) if is_meant(score)]
    return "every board" if len(boards) == len(scores) > 1 else f"board{'s' * (len(boards) > 1)} {', '.join(boards)}"


def _share(part: int | None, whole: int) -> str:
    return f"{part / whole:.1%}" if whole and part is not None else "-"


def _of(part: int, whole: int) -> str:
    return f"{part} of {whole}" if whole else "-"


def _class_columns(fleet: Fleet) -> Columns:
    columns: Columns = {"labels": lambda score: str(score.told)}
    if fleet.learner.trains:
        columns["rounds"] = lambda score: str(score.rounds)
        columns["held-out"] = lambda score: f"{score.accuracy:.0%}" if score.accuracy >= 0 else "-"
    if not has_events(fleet):
        columns[f"{_unit(fleet)} right"] = lambda score: _share(score.right, score.windows)
        return columns
    columns["events found"] = lambda score: _of(score.found, score.events)
    if follows_reports(fleet):
        columns["wrong class"] = lambda score: "-" if score.mistaken is None else str(score.mistaken)
    columns["false alarms per hour"] = lambda score: f"{score.alarms / score.quiet_h:.1f}" if score.quiet_h else "-"
    if follows_reports(fleet):
        columns["accuracy per event"] = lambda score: _share(score.named, score.events)
    return columns


def _fault_columns() -> Columns:
    cells: dict[str, Callable[[Faults], str]] = {
        "AUC": lambda own: "-" if own.auc is None else f"{own.auc:.1%}",
        "faults found": lambda own: _of(own.faults_found, own.faults),
        "share of their time": lambda own: _share(own.fault_windows_found, own.fault_windows),
        "false alarms, share of normal time": lambda own: _share(own.false_windows, own.normal_windows),
    }
    return {name: _of_faults(cell) for name, cell in cells.items()}


def _of_faults(cell: Callable[[Faults], str]) -> Callable[[Score], str]:
    return lambda score: cell(score.faults or _NO_FAULTS)


def _unit(fleet: Fleet) -> str:
    return "pictures" if fleet.own.front.picture else "windows"


def _print_untaught(fleet: Fleet, scores: Sequence[Score]) -> None:
    """Print how the boards did that know only what the others told them."""
    untaught = [score for score in scores if not score.told]
    if not has_events(fleet):
        counts, what = [(score.right, score.windows) for score in untaught], f"{_unit(fleet)} right"
    elif follows_reports(fleet):
        counts, what = [(score.named or 0, score.events) for score in untaught], "events given the right class"
    else:
        counts, what = [(score.found, score.events) for score in untaught], "events found"
    part, whole = sum(part for part, _ in counts), sum(whole for _, whole in counts)
    if whole and len(untaught) < len(scores):
        who = _boards(scores, lambda score: not score.told)
        line = f"never taught: {who}; {_of(part, whole)} {what} ({part / whole:.1%})"
        if has_events(fleet) and follows_reports(fleet):  # the limit may reject what has the right class
            found = sum(score.found for score in untaught)
            line += f", {found} found with unknown_below = {fleet.own.unknown_below:g} ({found / whole:.1%})"
        print(line)


def print_limits(fleet: Fleet, scores: Sequence[Score]) -> dict[str, Any] | None:
    """Print the events found against the false alarms for several values of `unknown_below`; return those of all."""
    scored = [score for score in scores if score.by_limit]
    untaught = [score for score in scored if score.events and not score.told]
    finders = untaught or scored
    if not (events := sum(score.events for score in finders)):
        return None
    hours = sum(score.quiet_h for score in scored)
    outcomes = [
        Outcome(
            sum(score.by_limit[at].found for score in finders),
            sum(score.by_limit[at].mistaken for score in finders),
            sum(score.by_limit[at].alarms for score in scored),
        )
        for at in range(len(LIMITS))
    ]
    best, own = suggest_limit(outcomes, hours), fleet.own.unknown_below
    marks = {LIMITS.index(own): "in the file"} if own in LIMITS else {}
    marks |= {} if best is None else {best: "suggested"}
    rows = [["unknown_below", "events found", "wrong class", "false alarms", "per hour", ""]]
    for at in sorted({*marks, *((70 if best is None else best) + apart for apart in _AROUND)} & {*range(len(LIMITS))}):
        found, mistaken, alarms = vars(outcomes[at]).values()
        rate = f"{alarms / hours:.1f}" if hours else "-"
        rows.append([f"{LIMITS[at]:.2f}", _share(found, events), str(mistaken), str(alarms), rate, marks.get(at, "")])
    whose = " of the boards that were never taught" if untaught else ""
    print(f"\n{counted(events, 'event')}{whose}, and {_duration(hours)} without events on all boards:")
    print_table(rows)
    print(_advice(best, own, outcomes, hours, max(score.quiet_h for score in scored)))
    return {
        "suggested": None if best is None else LIMITS[best],
        "events": events,
        "quiet_h": hours,
        "limits": [{"limit": limit, **vars(outcome)} for limit, outcome in zip(LIMITS, outcomes, strict=True)],
    }


def _duration(hours: float) -> str:
    return f"{60 * hours:.0f} min" if hours >= 1 / 30 else f"{3600 * hours:.0f} s"


def _advice(best: int | None, own: float, outcomes: Sequence[Outcome], hours: float, longest_h: float) -> str:
    """Name the limit. Boards may have sensed the same, so only the longest time of one board counts as evidence."""
    more = "add 30 minutes or more of what boards sense between events, such as talk"
    if not hours:
        return f"no limit is suggested, as false alarms cannot be counted; {more}"
    if best is None:
        return (
            "no limit finds events with at most one false alarm per hour; choose classes that differ more from the rest"
        )
    most = rate_bound(outcomes[best].alarms * longest_h / hours, longest_h)
    bound = f"false alarms may still be {most:.0f} per hour (95% confidence)"
    advice = f"suggested: unknown_below = {LIMITS[best]:.2f} under [fleet]; {bound}"
    if longest_h >= _ENOUGH_H:
        return advice
    wait = f", so do not go below {own:g} yet" if LIMITS[best] < own else ""
    return f"{advice}\nthe traces are too short to support a rate{wait}; {more}"


def print_asked(fleet: Fleet, boards: Sequence[Asked]) -> list[dict[str, Any]]:
    """Print one row per board, and return the same for --json."""
    if not boards:
        return []
    by_events = has_events(fleet)
    outcome = f"{'events found' if by_events else f'{_unit(fleet)} right'} with answers"
    rows = [["board", "questions", "answered in time", "mean ms", "longest ms", "bytes", "still asked", outcome]]
    for number, board in enumerate(boards):
        score = board.with_answers
        times = ["-" if ms is None else f"{ms:.0f}" for ms in (board.mean_ms, board.longest_ms)]
        whole = [str(board.questions), str(board.in_time), *times, f"{board.bytes:,}"]
        result = _of(score.found, score.events) if by_events else _share(score.right, score.windows)
        rows.append([str(number), *whole, _share(board.scored_asked, board.scored), result])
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
