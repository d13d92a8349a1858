"""Find the parts of continuous logs that are learned, and those that are tested as they were recorded."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from itertools import groupby

from gossamer.fleet.new.signals.planning import Plan
from gossamer.fleet.new.signals.splitting import is_long_rest
from gossamer.models.files import Recording

Passage = Sequence[Recording]  # These recordings followed each other without a gap.


def training_passages(plan: Plan) -> list[Passage]:
    """Return the training recordings of events, with the pauses that touch no other event."""
    return _passages(plan, plan.split.training, all)


def held_out_passages(plan: Plan) -> list[Passage]:
    """Return the held-out recordings of events, with the pauses that touch them."""
    return _passages(plan, plan.split.tests, any)


def _passages(plan: Plan, recordings: Sequence[Recording], keeps_pause: Callable[[list[bool]], bool]) -> list[Passage]:
    chosen = set(recordings)
    pauses = dict(_pauses(plan))
    kept = chosen - pauses.keys()
    kept |= {pause for pause, events in pauses.items() if keeps_pause([event in chosen for event in events])}
    logged = {piece for log in plan.logs for piece in log}
    runs = [list(run) for log in plan.logs for is_kept, run in groupby(log, kept.__contains__) if is_kept]
    return [*runs, *([recording] for recording in recordings if recording not in logged)]


def _pauses(plan: Plan) -> Iterator[tuple[Recording, list[Recording]]]:
    """Yield each short rest of the logs with the events beside it. They decide its side of the split."""
    for log in plan.logs:
        for place, piece in enumerate(log):
            events = [one for one in log[max(0, place - 1) : place + 2] if one.label != plan.rest]
            if events and piece.label == plan.rest and not is_long_rest(piece, plan.rest, plan.window):
                yield piece, events
