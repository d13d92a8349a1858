"""Let an experiment on a fleet's file start from that fleet's weights (`data.fleet_weights`)."""

from __future__ import annotations

from pathlib import Path
from typing import Any, Final

from gossamer.errors import ExperimentError, Problem, RunError
from gossamer.experiment._load import Tables
from gossamer.experiment.data_source import Stated
from gossamer.fleet.as_data.tables import read_fleet, written_weights
from gossamer.util.suggestions import joined_advice

_DROPOUT: Final = ("dropout", "channel_dropout")
_OR_RANDOM: Final = "to start from random weights instead, set data.fleet_weights = false"


def add_fleet_start(tables: Tables, path: Path, stated: Stated) -> None:
    """Decide `data.fleet_weights`, and name the fleet's weights in [model] if it is true. Raises ExperimentError."""
    data, model, name = tables["data"], tables["model"], written_weights(path)
    if "fleet_weights" not in data:
        # The weights may not exist yet, because this very experiment is to train them.
        has_weights = name is not None and (path.parent / name).exists()
        data["fleet_weights"] = has_weights and not stated.has_table("model") and "sha256" not in data
    if data["fleet_weights"] is not True or not isinstance(model, dict):  # Validation reports wrong types.
        return
    if name is None:
        what = f"is true, but {path.name} has no model.weights"
        raise ExperimentError([Problem(str(path), "data.fleet_weights", what, "remove it")])
    from gossamer.fleet.as_data.start import cached_start

    fleet = read_fleet(path)
    try:
        model.setdefault("weights", str(cached_start(fleet)))
    except RunError as error:
        mend = joined_advice(error.mend, _OR_RANDOM)
        raise ExperimentError([Problem(error.where or "", "", error.what, mend)]) from error
    if fleet.bursts and not stated.has_table("model"):  # Boards refine given weights without dropout.
        model["layers"] = [_without_dropout(layer) for layer in model["layers"]]


def _without_dropout(layer: int | dict[str, Any]) -> int | dict[str, Any]:
    return layer | {"rate": 0.0} if isinstance(layer, dict) and layer["kind"] in _DROPOUT else layer
