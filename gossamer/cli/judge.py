"""Describe results for programs, as one JSON object."""

from __future__ import annotations

import codecs
import contextlib
import json
import math
import sys
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict
from pathlib import Path
from typing import Any, Final

from gossamer.results.comparison import Comparison, mean
from gossamer.results.drafts import untranslated_note
from gossamer.results.guarantee import recorded_guarantee
from gossamer.results.recorded import Recorded
from gossamer.timing import Cost

_FORMAT: Final = 1  # of the objects; later ones may have more keys


def describe_run(run: Recorded) -> dict[str, Any]:
    """Return a run's figures for programs."""
    name, final = run.metric.name, run.final_score
    worst, best = run.metric.worst_and_best(final)
    figures = {name: mean(final), f"{name}_worst": float(worst), f"{name}_best": float(best)}
    guarantee = recorded_guarantee(run.info)
    return {
        "run": str(run.folder),
        "name": run.experiment.experiment.name,
        "place": run.info["place"],
        "engine": run.info["engine"],
        "finished": run.is_finished,
        "rounds": run.rounds,
        "nodes": run.nodes,
        **{key: None if math.isnan(value) else value for key, value in figures.items()},
        **({**guarantee._asdict(), "references_private": False} if guarantee else {}),
        "references": run.references,
        "bytes_sent": run.bytes_sent,
        "seconds": run.info["seconds"],
        "airtime_s": None if run.airtime_s is None else run.airtime_s.tolist(),
        **_describe_cost(run.cost),
        "untranslated": run.untranslated,
        **({"untranslated_note": untranslated_note(run.untranslated, run.experiment)} if run.untranslated else {}),
        "warnings": run.warnings,
    }


def _describe_cost(cost: Cost | None) -> dict[str, Any]:
    if cost is None:
        return dict.fromkeys(("modelled_seconds", "joules", "modelled"))
    details = {
        "network": cost.network,
        "idealized": cost.is_idealized,
        "joules_by_cause": {cause: float(own.sum()) for cause, own in cost.joules_by_cause.items()},
        "joules_by_node": cost.spent_j[-1].tolist(),
        **{
            name: getattr(cost, name).tolist()
            for name in ("airtime_s", "mean_ma", "battery_mah", "battery_life_h", "flash_erases", "flash_life_h")
        },
        "empty_after": cost.empty_after,
        "time_shares": cost.time_shares,
        "notes": cost.notes,
    }
    origins = {"figures": cost.origins.values()} if cost.origins else {}
    return {"modelled_seconds": cost.seconds, "joules": cost.joules, "modelled": details, **origins}


def describe_comparisons(comparisons: Sequence[Comparison]) -> dict[str, Any]:
    """Return what runs have in common with the first, for programs."""
    return {
        "caveats": [found.caveat for found in comparisons if found.caveat],
        "agree": all(comparison.agrees for comparison in comparisons),
        "runs": [describe_run(run) for run in (comparisons[0].first, *(found.second for found in comparisons))],
        "comparisons": [
            {
                "first": str(found.first.folder),
                "second": str(found.second.folder),
                "agree": found.agrees,
                "rounds": found.rounds,
                "equal_rounds": found.equal_rounds,
                "parting": None if found.parting is None else asdict(found.parting),
                "port": None if found.port is None else asdict(found.port),
                f"{found.first.metric.name}_difference": found.score_difference,
                "scored_rounds": found.scored_rounds,
                "final_difference": found.final_difference,
                "bytes_difference": found.bytes_difference,
                "options": {key: list(values) for key, values in found.keys.items()},
            }
            for found in comparisons
        ],
    }


@contextlib.contextmanager
def aside(for_programs: bool) -> Iterator[None]:
    """Print words for people to standard error where standard output is for programs."""
    with contextlib.redirect_stdout(sys.stderr) if for_programs else contextlib.nullcontext():
        yield


def print_object(values: Mapping[str, Any]) -> None:
    """Print one JSON object in a line; what is no number is null."""
    is_utf8 = codecs.lookup(sys.stdout.encoding or "utf-8").name == "utf-8"  # JSON has no other encoding
    print(json.dumps(_plain({"format": _FORMAT, **values}), ensure_ascii=not is_utf8))


def _plain(value: Any) -> Any:
    match value:
        case Mapping():
            return {str(key): _plain(item) for key, item in value.items()}
        case list() | tuple():
            return [_plain(item) for item in value]
        case float() if not math.isfinite(value):
            return None
        case Path():
            return str(value)
        case _:
            return value


def _warn(text: str) -> None:
    print(f"failed: {text}", file=sys.stderr, flush=True)
