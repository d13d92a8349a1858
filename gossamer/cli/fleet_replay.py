"""Do `gossamer fleet replay`."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from gossamer.cli.counterfactual import print_otherwise
from gossamer.errors import RunError
from gossamer.fleet.folder.folder import FleetFolder, is_fleet_folder
from gossamer.fleet.replay.replay import Replayed, replay
from gossamer.fleet.trial.what_if import History, check_overrides
from gossamer.util.text import counted

_GAPS_NAMED = 5


def replay_fleets(paths: Sequence[Path], overrides: Sequence[str], seeds: int | None) -> bool:
    """Replay fleets and print what came of it; return whether all bits are the same. A board stands for its fleet."""
    check_overrides(overrides)
    same = True
    for path in dict.fromkeys(map(_fleet_of, paths)):
        folder = FleetFolder.read(path)
        if (overrides or seeds) and not folder.fleet.learner.trains:
            what = f"the learner '{folder.fleet.kind.name.lower()}' has no training settings and no seed"
            raise RunError(what, "--set" if overrides else "--seeds", "compare settings with `gossamer fleet try`")
        other = folder.changed(overrides) if overrides else None
        boards = replay(folder)
        for board in boards:
            print(_describe(board, folder.fleet.learner.trains))
        if differences := [board.difference for board in boards if board.difference]:
            same = False
            print(f"{path}: the first difference: {min(differences)}")
            continue
        rounds, nodes = sum(board.rounds for board in boards), sum(board.rounds > 0 for board in boards)
        print(f"{path}: {counted(rounds, 'round', ',')} of {nodes} of {folder.boards} nodes: the same bits")
        if errors := [board.unreadable for board in boards if board.unreadable]:
            raise errors[0]
        if overrides or seeds:
            history = History(folder)
            was = history.as_it_was([board.weights for board in boards if board.weights is not None])
            samples = f"{len(history.labels)} held-out samples of all boards"
            print_otherwise(was, history.run, folder.fleet, other, seeds, samples=samples, member="board")
    return same


def _fleet_of(path: Path) -> Path:
    return path.parent if path.is_dir() and not is_fleet_folder(path) and is_fleet_folder(path.parent) else path


def _describe(board: Replayed, trains: bool) -> str:
    if board.unreadable:
        return f"node {board.node}: its file is not a journal"
    rounds = counted(board.rounds, "round", ",")
    taken = f"{board.frames:,} frames ({board.confirmed:,} computed again)"
    words = [f"node {board.node}: {rounds}, {taken if trains else counted(len(board.samples), 'sample')}"]
    words += [f"a gap in round {number}" for number in board.gaps[:_GAPS_NAMED]]
    for count, noun, rest in (
        (len(board.gaps[_GAPS_NAMED:]), "more gap", ""),
        (board.foreign, "chapter", " from another image or board"),
        (board.skipped, "round", " cannot be computed"),
    ):
        words += [counted(count, noun, ",") + rest] if count else []
    words += ["its end is truncated"] if board.is_torn else []
    words += [f"differs in round {board.difference.round}, {board.difference.what}"] if board.difference else []
    return "; ".join(words)
