"""Sum up what a run would cost on boards: seconds, joules, airtime, flash wear and battery life."""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.experiment import Experiment, drains, ranges
from gossamer.experiment.origins import Origins, emulated_obstacles, origins_of
from gossamer.network import Timetable
from gossamer.place import STATES
from gossamer.timing.accounts import Accounts, RoundsUntil
from gossamer.timing.billing import affordable_joules, bill
from gossamer.timing.clock import Clock, Rounds, checkpoint_sectors
from gossamer.timing.links import SeparateLinks
from gossamer.timing.network import Counts
from gossamer.timing.obstacles import battery_obstacles, period_obstacles, stated_period_s, transmitter_obstacles
from gossamer.timing.oversize import oversize_warnings
from gossamer.timing.workload import Workload
from gossamer.util.flash_chip import CHECKPOINT_PARTITION_BYTES, CHECKPOINT_PLACES_MIN, SECTOR_BYTES, SECTOR_ERASES_MAX
from gossamer.util.obstacle import Obstacle
from gossamer.util.quantities import duration
from gossamer.util.text import counted

F64 = NDArray[np.float64]

NOMINAL_MAH: Final = 1000.0  # for which a battery's life is given if there is none
_MOSTLY: Final = 0.5


def capacities_j(experiment: Experiment) -> F64:
    """Return the energy in each node's full battery, [N]; infinite without batteries."""
    energy = experiment.energy
    joules: F64 = np.broadcast_to(energy.battery_mah or math.inf, experiment.experiment.nodes) * 3.6 * energy.volts
    return joules


@dataclass(frozen=True)
class Cost:
    """What a run of R rounds would cost on N boards. It is modelled, with the figures of `time.measured` if set."""

    network: str
    """What carries the frames, in words."""
    elapsed_s: NDArray[np.float64]
    """The time at which all nodes have ended each round, before its pause, [R]. In lockstep, it stops when no
    node has power."""
    spent_j: NDArray[np.float64]
    """The energy that each node has spent by then, [R, N]. It is at most what its battery holds."""
    joules_by_cause: Mapping[str, NDArray[np.float64]]
    """Each node's energy for `computing`, `flash`, `sending`, `listening` and `waiting`, each [N]."""
    airtime_s: NDArray[np.float64]
    """The time for which each node transmits, [N]."""
    flash_erases: NDArray[np.int64]
    """The sectors that each node erases, [N]."""
    flash_life_h: NDArray[np.float64]
    """The hours until each node's flash is worn out at this pace, [N]; infinite without checkpoints."""
    mean_ma: NDArray[np.float64]
    """Each node's mean current while it has power, with a pause after every round, [N]."""
    battery_mah: NDArray[np.float64]
    """Each node's `energy.battery_mah`, or 1,000 without it, [N]."""
    empty_after: Mapping[int, int]
    """The nodes whose batteries ran out, each with the number of rounds that it lasted."""
    warnings: tuple[str, ...]
    """Reasons why the figures may mislead."""
    paid_rounds: int | None = None
    """If free-running nodes went on with empty batteries: the rounds that all batteries lasted."""
    fits_a_module: bool = True
    """False if some nodes are too large for every ESP32-S3 module, so that the figures describe no real board."""
    time_shares: Mapping[str, float] = field(default_factory=dict)
    """The parts of the time that go to `computing`, `checkpoints` and `radio and waiting`. In lockstep, they are
    those of each round's busiest node, and otherwise those of all nodes' rounds together."""
    accounts: Accounts | None = field(default=None, repr=False)
    """For free-running nodes, the data behind `Run.at`; not a supported interface."""
    obstacles: tuple[Obstacle, ...] = field(default=(), repr=False)
    """The findings behind `gossamer.judge(check_boards=True)`; not a supported interface."""
    origins: Origins | None = field(default=None, repr=False)
    """With `time.measured`, which figures are measured and which are modelled; not a supported interface."""

    @property
    def notes(self) -> tuple[str, ...]:
        """Remarks on figures that are right, but say little about the method: mostly the time of checkpoints."""
        if (share := self.time_shares.get("checkpoints", 0)) <= _MOSTLY:
            return ()
        mend = "to compare methods, set time.checkpoint_every = 0"
        return (f"{share:.0%} of the modelled time goes to writing checkpoints to flash; {mend}",)

    @property
    def seconds(self) -> float:
        """The duration of the run."""
        return float(self.elapsed_s[-1])

    @property
    def joules(self) -> float:
        """The energy of all nodes together."""
        return float(self.spent_j[-1].sum())

    @property
    def is_idealized(self) -> bool:
        """Whether nodes sent over separate links, each with its own transmitter, which no board has."""
        return self.network == SeparateLinks.name and bool(self.airtime_s.any())

    @property
    def needs_several_radios(self) -> bool:
        """Whether separate links let a node transmit for longer than the run lasts, which one radio cannot do."""
        return bool(self.airtime_s.max() > self.seconds * (1 + 1e-9))

    @property
    def battery_life_h(self) -> NDArray[np.float64]:
        """The hours that each node's `battery_mah` lasts at its mean current, [N]."""
        with np.errstate(divide="ignore"):
            return self.battery_mah / self.mean_ma

    def after(self, rounds: int | None) -> tuple[float, float]:
        """Return `seconds` and `joules` after so many rounds; NaN for None, and beyond `paid_rounds`.

        That is when the slowest node has ended them. For a result of `Run.rounds_to`, it is when the target was
        reached, although free-running nodes are then in different rounds.

        Raises: RunError outside the run.
        """
        if rounds is None:
            return math.nan, math.nan
        if isinstance(rounds, RoundsUntil) and self.accounts is not None:
            return self.accounts.until(rounds.seconds)
        if not 0 <= rounds <= len(self.elapsed_s):
            raise RunError(f"there is no cost after {rounds} rounds", mend=f"choose one of 0 to {len(self.elapsed_s)}")
        if not rounds:
            return 0.0, 0.0
        if self.paid_rounds is not None and rounds > self.paid_rounds:
            return math.nan, math.nan
        return float(self.elapsed_s[rounds - 1]), float(self.spent_j[rounds - 1].sum())


def airtime_of(experiment: Experiment, workload: Workload, counts: Counts) -> F64 | None:
    """Return `Cost.airtime_s`, which needs no model of computing; None if a free run has not recorded it."""
    if counts.at_s is not None:
        return None if counts.states_s is None else counts.states_s[:, :, STATES.index("airtime")].sum(axis=0)
    exchange = Clock(experiment, workload).network.exchange(counts, np.zeros(counts.present.shape), 0)
    return exchange.airtime_s.sum(axis=0)


def cost_of(experiment: Experiment, workload: Workload, counts: Counts) -> Cost | None:
    """Price the rounds of a run, of which there is at least one.

    Return None if the model needs PyTorch, and for a free run whose rows do not say how the nodes spent their time.
    """
    if experiment.model.needs_torch:
        return None
    capacity_j, sectors = capacities_j(experiment), checkpoint_sectors(workload)
    clock = Clock(experiment, workload)
    if counts.at_s is None:
        rounds = clock.price(counts)
    elif counts.states_s is None:
        return None
    else:
        rounds = clock.read(counts.at_s, counts.states_s)
    each_j = rounds.all_joules
    powered = np.ones(each_j.shape, np.bool_)
    powered[1:] = each_j.cumsum(axis=0)[:-1] < capacity_j
    billed = bill(rounds, capacity_j)
    is_empty = billed.is_empty
    # Currents and lives describe a run that goes on, so they count whole periods, each with its pause.
    duration_s = powered * rounds.duration_s
    powered_s = duration_s.sum(axis=0)
    saved = rounds.checkpoints.sum(axis=0)
    places = np.maximum(CHECKPOINT_PARTITION_BYTES // SECTOR_BYTES // sectors, CHECKPOINT_PLACES_MIN)
    empty = {node: int(is_empty[:, node].argmax()) + 1 for node in np.flatnonzero(is_empty[-1]).tolist()}
    lasted = min(empty.values(), default=len(each_j))
    went_on = not drains(experiment) and lasted < len(each_j)
    with np.errstate(divide="ignore", invalid="ignore"):
        flash_life_h = np.where(saved > 0, SECTOR_ERASES_MAX * places * powered_s / saved / 3600, np.inf)
        mean_ma = 1000 * (powered * each_j).cumsum(axis=0)[-1] / experiment.energy.volts / powered_s
    elapsed_s, spent_j, by_cause, accounts = billed.elapsed_s, billed.spent_j, billed.joules_by_cause, None
    if counts.at_s is not None:
        ended_s = np.maximum.accumulate(counts.at_s, axis=0)
        elapsed_s = ended_s.max(axis=1)
        waiting = affordable_joules(_until_the_end(experiment, clock, counts.at_s), capacity_j - spent_j[-1])
        by_cause = {cause: own_j + waiting.get(cause, 0) for cause, own_j in by_cause.items()}
        overdrawn_s = [float(ended_s[last - 1, node]) for node, last in empty.items() if went_on and last < len(each_j)]
        wanted_j: F64 = spent_j[-1] + sum(waiting.values())
        most_j: F64 = np.maximum(capacity_j, spent_j[-1])
        final_j = np.minimum(wanted_j, most_j)
        accounts = Accounts(ended_s, spent_j, final_j, min(overdrawn_s, default=math.inf))
        spent_j = accounts.joules_at(elapsed_s)
    slowed = clock.slowed(np.arange(len(each_j))[:, None]) > 1
    return Cost(
        network=clock.network.name,
        elapsed_s=elapsed_s,
        spent_j=spent_j,
        joules_by_cause=by_cause,
        airtime_s=rounds.airtime_s.sum(axis=0),
        flash_erases=(saved * sectors).astype(np.int64),
        flash_life_h=flash_life_h,
        mean_ma=mean_ma,
        battery_mah=np.broadcast_to(experiment.energy.battery_mah or NOMINAL_MAH, len(saved)).astype(np.float64),
        empty_after=empty,
        warnings=(
            *oversize_warnings(workload.oversize_bytes),
            *clock.network.warnings(),
            *_period_warnings(experiment, powered * rounds.busy_s, rounds.checkpoints),
            *_battery_warnings(experiment, empty),
        ),
        paid_rounds=lasted if went_on else None,
        fits_a_module=not workload.oversize_bytes.any(),
        time_shares=_time_shares(rounds, powered, float(elapsed_s[-1]), accounts),
        accounts=accounts,
        obstacles=(
            *period_obstacles(experiment, rounds, powered & counts.present, slowed),
            *clock.network.obstacles(),
            *transmitter_obstacles(experiment, rounds.airtime_s),
            *battery_obstacles(experiment, empty),
            *emulated_obstacles(experiment.time.measured, "time.measured"),
        ),
        origins=origins_of(experiment),
    )


def _until_the_end(experiment: Experiment, clock: Clock, at_s: F64) -> dict[str, F64]:
    """Return by cause what free-running nodes spend between their last reports and that of the slowest, each [N]."""
    timetable, last_s, end_s = Timetable(experiment), at_s.max(axis=0), float(at_s.max())
    awake_s = np.zeros_like(last_s)
    for node, own_s in enumerate(last_s.tolist()):
        is_lost = not at_s[-1, node] and math.isfinite(timetable.wakes_s(node, end_s))
        if not is_lost:  # A lost node sleeps, as in lockstep.
            awake_s[node] = timetable.awake_s(node, own_s, end_s)
    return clock.waiting_joules(end_s - last_s, awake_s)


def _time_shares(rounds: Rounds, powered: NDArray[np.bool_], end_s: float, free: Accounts | None) -> dict[str, float]:
    working_s = powered * np.array([rounds.computing_s, rounds.flash_s])  # [2, R, N]
    if free is None:
        working_s = np.take_along_axis(working_s, working_s.sum(axis=0).argmax(axis=1)[None, :, None], axis=2)
    total_s = end_s if free is None else float(free.ended_s[-1].sum())
    computing, flash = (working_s.sum(axis=(1, 2)) / (total_s or 1)).tolist()
    return {"computing": computing, "checkpoints": flash, "radio and waiting": max(1 - computing - flash, 0.0)}


def _period_warnings(experiment: Experiment, busy_s: F64, checkpoints: NDArray[np.bool_]) -> list[str]:
    every_s, rounds_s = stated_period_s(experiment), busy_s.max(axis=1)
    if every_s is None or not (late := np.count_nonzero(rounds_s > every_s)):
        return []
    is_for_flash = checkpoints[rounds_s > every_s].any(axis=1).all()
    mend = "they wrote checkpoints, so raise it or time.checkpoint_every" if is_for_flash else "raise it, or remove it"
    return [
        f"time.round_every_s is {every_s:g}, but {late} of {counted(len(rounds_s), 'round')} took longer, "
        f"up to {duration(rounds_s.max())} (modelled), and left no pause; {mend}"
    ]


def _battery_warnings(experiment: Experiment, empty: Mapping[int, int]) -> list[str]:
    early = [node for node, rounds in empty.items() if rounds < experiment.experiment.rounds]
    if not early:
        return []
    whose = f"the batteries of nodes {ranges(early)}" if len(early) > 1 else f"the battery of node {early[0]}"
    when = f"{'from round' if len(early) > 1 else 'in round'} {min(empty.values()) - 1}{' on' * (len(early) > 1)}"
    if not drains(experiment):
        what = f"{whose} would run out {when}, but free-running nodes go on, so later results would not be reached"
        return [f'{what}; choose experiment.pace = "lockstep"']
    return [f"{whose} ran out {when} (modelled); a node with an empty battery leaves, and keeps its last score"]
