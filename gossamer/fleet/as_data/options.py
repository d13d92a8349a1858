"""Express the plan of a fleet's first burst as the options of an experiment.

A stated `experiment.rounds` means what `burst_rounds` does on boards: each round takes at least 0.9 s if there are
several teachers. The run then has exactly so many rounds, over which it spreads the time of the four in which boards
only share. With a policy that fleets refuse, `pace = "free"`, a directed topology or `[[boards]]`, the run gets only
the fleet's number of rounds, and says so.
"""

from __future__ import annotations

from typing import Any

import numpy as np

from gossamer.experiment import DataSection
from gossamer.fleet.as_data.samples import board_samples
from gossamer.fleet.as_data.start import eased_effort
from gossamer.fleet.as_data.tables import load_sampled_fleet, sampled_digest
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.image.burst_plan import ADAPTIVE_MILESTONES, broadcasts, burst_length, effort, peers, speakers
from gossamer.fleet.image.bursts import air_ms
from gossamer.fleet.image.image import build_fleet_image
from gossamer.spec.image import parse_image
from gossamer.spec.nn import F32


def burst_options(fleet: Fleet, data: DataSection, nodes: int) -> dict[tuple[str, str], Any]:
    """Return, by table and key, the options with which nodes repeat the burst. Raises GossamerError."""
    assert fleet.bursts is not None
    with_weights = bool(data.fleet_weights)
    stored = board_samples(load_sampled_fleet(fleet.path), sampled_digest(fleet.path, with_weights), with_weights)
    boards = stored.board[~stored.is_test]
    samples, teachers = len(boards), len(np.unique(boards))
    if data.partition != "nodes" and nodes > 1:
        samples, teachers = (data.samples_per_node or 0) * nodes or samples, nodes
    samples = max(1, round(samples * (1 - fleet.own.held_out)))
    length = burst_length(fleet, air_ms(fleet), samples, teachers)
    # A stated number of rounds stays the length of the run, so the time of the sharing rounds is spread over them.
    rounds = length.rounds if fleet.bursts.states_rounds else length.all_rounds
    options: dict[tuple[str, str], Any] = {
        ("experiment", "rounds"): rounds,
        ("train", "lr"): fleet.rules.train.lr,
        ("radio", "kind"): "esp_now",
        ("time", "round_every_s"): round(length.duration_ms / rounds / 1000, 4),
        ("time", "checkpoint_every"): 0,
    }
    if rounds > length.rounds:
        options["burst", "sharing_rounds"] = rounds - length.rounds
    neighbours = peers(fleet, teachers)
    if broadcasts(fleet, teachers) and nodes > 1 and neighbours:
        options |= {("burst", "speakers"): speakers(fleet, teachers), ("burst", "peers"): neighbours}
    elif 0 < neighbours < teachers - 1 < nodes and not fleet.own.links:
        ring = {"kind": "watts_strogatz", "degree": neighbours, "rewire": 0.0}
        options |= {("topology", key): value for key, value in ring.items()}
    if fleet.has_default_momentum and _keeps_momentum(fleet, stored.scaling):
        options["policy", "merge_momentum"] = fleet.rules.policy.merge_momentum
    if (hard := effort(fleet, air_ms(fleet), samples, teachers)) is not None:
        by_class = np.bincount(stored.y[~stored.is_test], minlength=len(fleet.own.classes))
        hard = eased_effort(fleet, hard, (by_class * (samples / len(boards))).tolist())
        options["train", "local_steps"] = hard.local_steps
        options["schedule", "milestones"] = list(ADAPTIVE_MILESTONES)
        options |= {("burst", "gain"): round(hard.gain, 6), ("burst", "decay"): round(hard.decay, 6)}
    return options


def _keeps_momentum(fleet: Fleet, scaling: F32) -> bool:
    """Tell whether a board has room for the default momentum."""
    return bool(parse_image(build_fleet_image(fleet, scaling=scaling)).config["merge_momentum"])
