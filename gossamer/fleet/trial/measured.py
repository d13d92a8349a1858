"""Apply `fleet.trial.measured` to a trial. The boards' image, and so their plan of a burst, never depends on it."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from gossamer.experiment.origins import FLASH, Origins
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.image.burst_plan import UNACKNOWLEDGED_PERCENT, broadcasts
from gossamer.fleet.image.bursts import PLANNED_LOAD
from gossamer.fleet.twin.radio.espnow import RadioModel
from gossamer.timing.measured import modelled_figures
from gossamer.util.obstacle import Obstacle

_THROUGHPUTS: Final = ("unicast_throughput", "broadcast_throughput")
_LOSSES: Final = ("unicast_loss", "broadcast_loss")


def _uses_esp_now(radio: RadioModel | None) -> bool:
    return radio is not None and radio.options.is_on


def _loss_option(fleet: Fleet) -> str | None:
    """Name the option with which the user has set the loss, if there is one."""
    if "packet_loss" in fleet.own.trial.model_fields_set:
        return "fleet.trial.packet_loss"
    return "link.loss" if fleet.states_loss else None


def packet_losses(fleet: Fleet, radio: RadioModel | None) -> tuple[float, float]:
    """Return the probabilities that a board misses an addressed packet, and a broadcast one."""
    trial = fleet.own.trial
    if trial.measured is None or not _uses_esp_now(radio) or _loss_option(fleet):
        return trial.packet_loss, trial.packet_loss
    return (trial.measured.unicast_loss_percent or 0) / 100, (trial.measured.broadcast_loss_percent or 0) / 100


def trial_origins(fleet: Fleet, radio: RadioModel | None, *, is_timed: bool, is_on_chip: bool) -> Origins | None:
    """Say which figures of a trial are measured; None without a file. The program of an emulated chip takes none."""
    if (file := fleet.own.trial.measured) is None:
        return None
    needed = [*(["training"] if is_timed and fleet.learner.trains else []), *(() if is_on_chip else FLASH)]
    others = [*(FLASH if is_on_chip else ()), "currents"]
    if radio is not None:
        needed += _THROUGHPUTS
    if _uses_esp_now(radio):
        needed += _LOSSES
        others.insert(0, "collisions")
    options = dict.fromkeys(_LOSSES, option) if (option := _loss_option(fleet)) else {}
    return Origins.of(file, [*needed, "free_heap"], options, others)


def slow_radio_obstacles(fleet: Fleet, radio: RadioModel | None, boards: int) -> Iterator[Obstacle]:
    """Yield a finding if the measured radio cannot carry a round of a burst in the time that the boards plan for it."""
    measured = fleet.own.trial.measured
    if measured is None or not (fleet.bursts and _uses_esp_now(radio)) or fleet.rules.policy.name == "local":
        return
    unicast_kbps = PLANNED_LOAD * modelled_figures()["unicast_kbps"]
    rates = {"addressed packets": (measured.unicast_kbps, unicast_kbps)} if boards > 1 else {}
    if broadcasts(fleet, boards):
        rates["broadcasts"] = measured.broadcast_kbps, unicast_kbps * 100 / UNACKNOWLEDGED_PERCENT
    for packets, (kbps, needed_kbps) in rates.items():
        if kbps is not None and kbps < needed_kbps:
            what = (
                f"the radio is too slow for the plan of a burst: fleet.trial.measured has {kbps:.0f} kbit/s for "
                f"{packets}, and the boards plan for at least {needed_kbps:.0f}, so a round's messages take "
                f"{needed_kbps / kbps:.2g} times the airtime that is reserved for them"
            )
            fix = (
                "choose a quieter channel and measure again, send less (policy.bits, a smaller model), or use a broker"
            )
            yield Obstacle("radio", f"{what}; {fix}", needed_kbps, kbps)
