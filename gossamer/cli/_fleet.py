"""Do `gossamer fleet try`."""

from __future__ import annotations

from typing import Any, Final

from gossamer.cli._fleet_asked import print_asked
from gossamer.cli._fleet_scores import print_limits, print_scores
from gossamer.experiment import Fleet
from gossamer.fleet._espnow import REASSEMBLY, RadioReport
from gossamer.fleet._sdkconfig import INBOX, OPEN_FRAMES, RADIO
from gossamer.fleet.boards import Event
from gossamer.fleet.score import Score
from gossamer.runs.trying import TryRequest, try_boards
from gossamer.spec._learners.anomaly import ANOMALY
from gossamer.twin_emu._checks.fleet import Costs
from gossamer.words import counted

_INSTRUCTIONS_A_MS: Final = 240_000
_CAUSES: Final = {
    INBOX: "the inbox was full while the board was sending or writing flash",
    OPEN_FRAMES: "too many neighbours' frames were incomplete at once",
    REASSEMBLY: "too many neighbours' messages were incomplete at once",
}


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
