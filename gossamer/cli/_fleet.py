"""Do `gossamer fleet try` and `build`."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

from gossamer.cli._columns import print_table
from gossamer.experiment import Fleet, load_fleet
from gossamer.fleet.boards import Event
from gossamer.fleet.image import build_fleet_image
from gossamer.fleet.partitions import write_partitions
from gossamer.fleet.score import Score
from gossamer.runs.trying import TryRequest, try_boards
from gossamer.twin_emu.fleet import Costs
from gossamer.words import counted

_INSTRUCTIONS_A_MS: Final = 240_000


def print_tried(request: TryRequest) -> dict[str, Any]:
    """Run boards with traces, print what they say and how well they answer; return it."""
    tried = try_boards(request, print, _tell)
    _print_scores(tried.traces, tried.scores, tried.fleet.own.background is not None)
    rows = [
        {"trace": trace, **vars(score), "accuracy": score.accuracy if score.accuracy >= 0 else None}
        for trace, score in zip(tried.traces, tried.scores, strict=True)
    ]
    for number, took in enumerate(tried.costs):
        _print_costs(number, tried.scores[number].rounds, took)
        rows[number]["emulated"] = {"rounds": tried.scores[number].rounds, **vars(took)}
    return {"boards": rows}


def _print_costs(board: int, rounds: int, costs: Costs) -> None:
    name, longest = max(costs.instructions.items(), key=lambda piece: piece[1], default=("none", 0))
    told = f"{counted(rounds, 'round')} with the same bits, {costs.memory_bytes:,} bytes of memory"
    pause = f"{longest:,} instructions ({name}), {longest / _INSTRUCTIONS_A_MS:.1f} ms at 240 MHz and one a cycle"
    print(f"board {board}, emulated: {told}; longest pause {pause}")


def _tell(event: Event, fleet: Fleet) -> None:
    at = f"{event.ms / 1000:9.2f} s  board {event.board}"
    match event.kind, event.values:
        case "T", (text,):
            print(f"{at}  {text}")
        case "L", (label, err, _):
            name = fleet.own.classes[label] if label < len(fleet.own.classes) else str(label)
            outcome = ("", ": too much at once", ": no window of that time", ": no such class")[err]
            print(f"{at}  told: {name}{outcome}")
        case "R", (rounds, accuracy):
            known = f", {accuracy:.0%} of held-out samples right" if accuracy >= 0 else ""
            print(f"{at}  round {rounds}{known}")


def _print_scores(traces: Sequence[str], scores: Sequence[Score], has_events: bool) -> None:
    heads = ["board", "trace", "told", "rounds", "held-out", "windows right"]
    heads += ["events found", "false alarms an hour"] if has_events else []
    rows = [heads]
    for number, (trace, score) in enumerate(zip(traces, scores, strict=True)):
        row = [str(number), trace, str(score.told), str(score.rounds)]
        row.append(f"{score.accuracy:.0%}" if score.accuracy >= 0 else "-")
        row.append(f"{score.right / score.windows:.1%}" if score.windows else "-")
        if has_events:
            row.append(f"{score.found} of {score.events}" if score.windows else "-")
            row.append(f"{score.alarms / score.quiet_h:.1f}" if score.quiet_h else "-")
        rows.append(row)
    print("\nin the second half of the time:")
    print_table(rows)


def build_partitions(file: Path, overrides: Sequence[str], boards: int, out: Path, flash_mb: int) -> None:
    """Write the partitions of a fleet's boards, and how to flash them."""
    fleet = load_fleet(file, overrides)
    for line in write_partitions(fleet, build_fleet_image(fleet), boards, out, flash_mb):
        print(line)
