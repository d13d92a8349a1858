"""Set up the radio of a trial: its options, and which boards receive each other.

In a timed trial, a board stops learning while it sends. Training takes the modelled time of an ESP32-S3, and other
computing next to none. While boards exchange data, a frame reaches them within 25 ms of its transmission. A sketch's
trial always uses ESP-NOW, and spends no time on a journal, which sketches do not write.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path

from gossamer.errors import RunError
from gossamer.experiment.frames import has_independent_frames
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.esp_idf.sdkconfig import RadioOptions, read_radio_options, sketch_radio_options
from gossamer.fleet.trial.sketches import has_sketch_radio
from gossamer.fleet.twin.radio.espnow import RadioModel, fits_radio
from gossamer.fleet.weights.recorded_lessons import IDLE_APP


def radio_options(fleet: Fleet, app: Path) -> RadioOptions:
    """Read the project's settings, which without an application lie beside the fleet file. Raises RunError."""
    return read_radio_options(fleet.path.parent if app == IDLE_APP else app)


def unheard_pairs(fleet: Fleet, boards: int, say: Callable[[str], None]) -> set[tuple[int, int]]:
    """Return the pairs of a sender and a board that does not hear it. Raises RunError if a pair names no board."""
    trial = fleet.own.trial
    if (last := max(map(max, (*(trial.reach or ()), *trial.one_way)), default=0)) >= boards:
        what = f"fleet.trial names board {last}, but the boards are 0 to {boards - 1}"
        raise RunError(what, str(fleet.path), "remove the pair, or add boards")
    unheard = trial.unheard(boards)
    if unheard and len(groups := trial.groups(boards)) > 1:
        what = f"no link that works in both directions joins the boards {' and '.join(map(str, groups))}"
        say(f"warning: fleet.trial: {what}, so they cannot learn from each other; add a pair to reach")
    return unheard


def model_radio(
    fleet: Fleet, app: Path, boards: int, unheard: set[tuple[int, int]], ids: Sequence[int]
) -> RadioModel | None:
    """Return the model of ESP-NOW; None if the project does not use it and could not. Raises RunError."""
    options, link = radio_options(fleet, app), fleet.rules.link
    assert link.reassembly is not None  # a fleet's has a default
    if fits_radio(link.mtu_bytes):
        options = sketch_radio_options() if has_sketch_radio(fleet, app) else options
        has_slices = has_independent_frames(fleet.rules)
        seed, measured = fleet.rules.plan().seed, fleet.own.trial.measured
        return RadioModel(options, boards, link.mtu_bytes, link.reassembly, unheard, has_slices, ids, seed, measured)
    if options.is_on:
        raise RunError(f"link.mtu_bytes is {link.mtu_bytes}, too long for ESP-NOW", str(fleet.path), "lower it")
    return None
