"""Tell from a run's events whether it ended before it was finished, and why."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from gossamer.results.recorded import Recorded

_STARTS_AND_ENDS: Final = ("started", "resumed", "interrupted", "failed", "finished")


@dataclass(frozen=True)
class EarlyEnd:
    """How a run ended early."""

    has_failed: bool  # Otherwise it was interrupted.
    text: str  # It follows the run's name, as in "was interrupted after 5 of 20 rounds".


def early_end(run: Recorded, events: Sequence[Mapping[str, Any]]) -> EarlyEnd | None:
    """Return how a run ended early; None if it is finished, or has recorded no end and may still be running."""
    # A fleet's watcher records no start, but the events of its boards show that it runs again.
    marks = [one for one in events if one.get("event") in _STARTS_AND_ENDS or "board" in one]
    last = marks[-1] if marks else {}
    if run.info.get("finished") or last.get("event") not in ("interrupted", "failed"):
        return None
    if last.get("round", 0) < run.rounds:
        return None
    after = f"after {run.progress()} rounds"
    why = str(last.get("why") or last.get("error") or "")
    if why.startswith("KeyboardInterrupt"):
        return EarlyEnd(False, f"was interrupted {after}")
    has_failed = last["event"] == "failed"
    text = f"failed {after}" if has_failed else f"was interrupted {after}"
    return EarlyEnd(has_failed, f"{text}: {why}" if why else text)
