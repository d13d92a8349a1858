"""Do `gossamer fleet try` and `build`."""

from __future__ import annotations

import shutil
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from gossamer.air.shaping import LinkModel
from gossamer.cli._columns import print_table
from gossamer.errors import RunError
from gossamer.experiment import Fleet, load_fleet
from gossamer.fleet.boards import Air, Event, build_board
from gossamer.fleet.folder import FleetFolder, check_boards
from gossamer.fleet.image import build_fleet_image, data_key
from gossamer.fleet.partitions import write_partitions
from gossamer.fleet.rows import links_of
from gossamer.fleet.score import Score, judge
from gossamer.fleet.trace import Trace, find_traces, read_trace
from gossamer.fleet.watch import watching
from gossamer.keys import new_secret
from gossamer.twin_emu.fleet import Costs, EmulatedAir, board_image

_INSTRUCTIONS_A_MS: Final = 240_000
_OWNED: Final = "board.txt"  # marks a folder that may be emptied


@dataclass(frozen=True)
class TryRequest:
    """Hold what `gossamer fleet try` was asked for."""

    file: Path
    overrides: Sequence[str]
    app: Path | None
    traces: Path | None
    speed: float | None
    seconds: int | None
    out: Path | None
    sure: float
    emulate: bool = False


def try_boards(request: TryRequest) -> dict[str, Any]:
    """Run boards with traces, print what they say and how well they answer; return it."""
    fleet = load_fleet(request.file, request.overrides)
    own, front = fleet.own, fleet.own.front
    folder = request.traces or fleet.path.parent / own.scaling
    program = build_board(request.app or fleet.path.parent / "main")
    read = {path: read_trace(path, front.channels, own.classes) for path in find_traces(folder)}
    image, found = build_fleet_image(fleet, read), list(read.values())
    check_boards(fleet, len(found))
    if request.emulate:
        board_image()  # before anything is deleted
    kept = _empty(request.out or Path("runs") / f"{fleet.name}-try")
    end_ms = 1000 * request.seconds if request.seconds else max(int(trace.ms[-1]) for trace in found)
    events: list[Event] = []
    key = new_secret()
    with watching(FleetFolder(kept, fleet, image, len(found)), data_key(image, key), kept, "try") as watcher:
        (kept / _OWNED).write_text("Boards of `gossamer fleet try`, a folder each; emptied by the next.\n", "utf-8")
        print(f"{len(found)} boards; in a browser: gossamer live {kept}")
        with (EmulatedAir if request.emulate else Air)(program, image, key, found, kept) as air:
            air.owner = watcher.hear
            air.fate = LinkModel(fleet.experiment(len(found), links_of(fleet, len(found))).plan()).fate
            for event in air.run(end_ms, request.speed):
                events.append(event)
                _tell(event, fleet)
            costs = [air.costs(number) for number in range(len(found))] if isinstance(air, EmulatedAir) else []
        watcher.finish()
    window_ms = 1000 * front.window // front.rate_hz
    background = own.classes.index(own.background) if own.background else None
    scores = []
    for number, trace in enumerate(found):
        told = [event for event in events if event.board == number]
        scores.append(judge(trace, told, window_ms, background, (end_ms // 2, end_ms), request.sure))
    _print_scores(found, scores, background is not None)
    rows = [
        {"trace": trace.name, **vars(score), "accuracy": score.accuracy if score.accuracy >= 0 else None}
        for trace, score in zip(found, scores, strict=True)
    ]
    for number, took in enumerate(costs):
        _print_costs(number, scores[number].rounds, took)
        rows[number]["emulated"] = {"rounds": scores[number].rounds, **vars(took)}
    return {"boards": rows}


def _print_costs(board: int, rounds: int, costs: Costs) -> None:
    name, longest = max(costs.instructions.items(), key=lambda piece: piece[1], default=("none", 0))
    told = f"{rounds} rounds with the same bits, {costs.memory_bytes:,} bytes of memory"
    pause = f"{longest:,} instructions ({name}), {longest / _INSTRUCTIONS_A_MS:.1f} ms at 240 MHz and one a cycle"
    print(f"board {board}, emulated: {told}; longest pause {pause}")


def _empty(folder: Path) -> Path:
    """Make room for boards that begin anew. Raises RunError rather than empty another's."""
    if folder.exists() and any(folder.iterdir()) and not (folder / _OWNED).exists():
        raise RunError("has other files", str(folder), "choose another folder with --out")
    shutil.rmtree(folder, ignore_errors=True)
    return folder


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


def _print_scores(traces: Sequence[Trace], scores: Sequence[Score], has_events: bool) -> None:
    heads = ["board", "trace", "told", "rounds", "held-out", "windows right"]
    heads += ["events found", "false alarms an hour"] if has_events else []
    rows = [heads]
    for number, (trace, score) in enumerate(zip(traces, scores, strict=True)):
        row = [str(number), trace.name, str(score.told), str(score.rounds)]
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
