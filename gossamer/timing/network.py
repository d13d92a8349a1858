"""Say how long the exchange of a lockstep round takes on a shared channel."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any, ClassVar, Final, Self

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment import Experiment
from gossamer.experiment.measured_radio import has_measured_loss
from gossamer.experiment.setup import sends_over_wifi
from gossamer.network import Channel
from gossamer.place import Row
from gossamer.spec.constants import PolicyKind
from gossamer.timing.workload import Workload
from gossamer.util.obstacle import Obstacle
from gossamer.util.rows import has_column, table_of

F64 = NDArray[np.float64]

_DROPPED: Final = 0.05  # of frames, from which on a channel counts as overloaded


@dataclass(frozen=True)
class Counts:
    """Hold what the nodes did in some rounds, each [R, N], under the names of a run's columns."""

    present: NDArray[np.bool_]
    bytes_sent: F64
    frames_sent: F64
    bytes_received: F64
    frames_received: F64
    messages_merged: F64
    local_steps: F64 | None = None  # if rules chose them
    at_s: F64 | None = None  # of free-running nodes
    frames_lost: F64 | None = None  # Trials of earlier versions did not keep it with the other counts.
    states_s: F64 | None = None  # [R, N, STATES], of free-running nodes

    COLUMNS: ClassVar = ("present", "bytes_sent", "frames_sent", "bytes_received", "frames_received", "messages_merged")

    @classmethod
    def of(
        cls,
        columns: Mapping[str, NDArray[Any]],
        extra: Mapping[str, F64],
        workload: Workload,
        at_s: F64 | None = None,
        states_s: F64 | None = None,
    ) -> Self:
        """Take a run's columns and its extra columns."""
        present, *counts = (np.ascontiguousarray(columns[name], np.float64) for name in cls.COLUMNS)
        chosen = extra.get("local_steps") if workload.chooses_steps.any() else None
        steps = None if chosen is None else np.nan_to_num(chosen)
        named = dict(zip(cls.COLUMNS[1:], counts, strict=True))
        lost = np.ascontiguousarray(columns["frames_lost"], np.float64)
        states_s = states_s if states_s is not None and states_s.any() else None
        return cls(present > 0, **named, local_steps=steps, at_s=at_s, frames_lost=lost, states_s=states_s)

    @classmethod
    def of_rows(cls, rounds: Sequence[Sequence[Row]], workload: Workload) -> Self:
        """Take the rows that a place returned for some rounds."""
        names = [*cls.COLUMNS, "frames_lost"]
        if has_column(rounds[0], "at_s"):
            names.append("at_s")
        columns, extra = {name: table_of(rounds, name) for name in names}, {}
        if workload.chooses_steps.any():
            steps = [[row.get("extra", {}).get("local_steps", 0) for row in rows] for rows in rounds]
            extra["local_steps"] = np.array(steps, np.float64)
        has_states = has_column(rounds[0], "states_s")
        states_s = np.array([[row["states_s"] for row in rows] for rows in rounds]) if has_states else None
        return cls.of(columns, extra, workload, columns.get("at_s"), states_s)


@dataclass(frozen=True)
class Exchange:
    """Hold when the last frame of each round has arrived, [R, 1], and what the nodes' radios did, [R, N]."""

    end_s: F64
    airtime_s: F64  # summed over a node's links
    sending_s: F64  # during which any of them transmits


def longest_delays_s(experiment: Experiment, workload: Workload) -> F64:
    """Return how long the delays of [link] can hold up each node's exchange, [N]."""
    link = experiment.link
    delay_ms = np.full(experiment.experiment.nodes, link.delay_ms, np.float64)
    for between in link.between:
        np.maximum.at(delay_ms, list(between.nodes), between.delay_ms or 0)
    return (delay_ms + link.jitter_ms) / 1000 * workload.trips


class SharedChannel:
    """Let all nodes take turns on one channel, as [radio] describes."""

    def __init__(self, experiment: Experiment, workload: Workload) -> None:
        self._experiment, self._mtu_bytes = experiment, experiment.link.mtu_bytes
        self._has_server = experiment.policy.kind is PolicyKind.FEDAVG
        channel = Channel.between_nodes(experiment)
        self._channel = channel.direct() if self._has_server else channel
        is_addressed = experiment.burst.speakers is None  # A broadcast is never repeated.
        repeats_losses = is_addressed and not has_measured_loss(experiment)  # Measured retries are in the throughput.
        self._retries = channel.options.retries if repeats_losses else 0
        self._collides = not sends_over_wifi(experiment)
        self._delay_s = longest_delays_s(experiment, workload)
        self.name = {"esp_now": "ESP-NOW", "wifi": "Wi-Fi", None: "a shared radio channel"}[experiment.radio.kind]

    def exchange(self, counts: Counts, ready_s: F64, first: int) -> Exchange:
        """Carry the frames of some rounds, which nodes begin to send at `ready_s`."""
        senders = np.ceil((counts.frames_sent > 0).sum(axis=1) * self._sensed).astype(np.int64)
        if not self._collides:  # Under TCP, many senders together have the throughput of one.
            senders = np.ones_like(senders)
        frames, sent_bytes = counts.frames_sent, counts.bytes_sent
        if self._retries and counts.frames_lost is not None:  # A frame is lost only when its last retry has failed.
            repeats = 1 + self._retries * np.minimum(counts.frames_lost / np.maximum(frames, 1), 1)
            frames, sent_bytes = repeats * frames, repeats * sent_bytes
        airtime_s, taken_s = self._channel.carry_s(frames, sent_bytes, self._mtu_bytes, senders)
        # The channel is a queue: after any node is ready, it must still carry that node's frames and all later ones.
        order = np.argsort(-ready_s, axis=1, kind="stable")
        behind_s = np.take_along_axis(taken_s, order, axis=1).cumsum(axis=1)
        end_s = (np.take_along_axis(ready_s, order, axis=1) + behind_s).max(axis=1, keepdims=True)
        if self._has_server:
            served = counts.frames_received, counts.bytes_received, self._mtu_bytes, np.ones_like(senders)
            end_s += self._channel.carry_s(*served)[1].sum(axis=1, keepdims=True)
        end_s += np.where(frames > 0, self._delay_s, 0).max(axis=1, keepdims=True)
        return Exchange(end_s, airtime_s, airtime_s)

    @cached_property
    def _sensed(self) -> float:
        """The share of the nodes with which one contends."""
        radio, (width_m, height_m) = self._experiment.radio, self._experiment.field.size_m
        if not self._experiment.has_ranged_radio or radio.range_m is None:
            return 1.0
        return min(1.0, math.pi * (radio.sense_m or radio.range_m) ** 2 / (width_m * height_m))

    def warnings(self) -> list[str]:
        """Say where lockstep, which delivers every frame, is faster than such a radio would be."""
        return [f"radio: {obstacle.message}" for obstacle in self.obstacles()]

    def obstacles(self) -> list[Obstacle]:
        """Return a finding if lockstep delivers frames that would collide."""
        head, radio = self._experiment.experiment, self._experiment.radio
        if head.pace == "free" or self._experiment.policy.kind is PolicyKind.LOCAL or not self._collides:
            return []
        if (dropped := self._channel.contention(head.nodes).dropped) <= _DROPPED:
            return []
        mend = "use fewer nodes, or separate links" if radio.kind or radio.retries >= 7 else "raise radio.retries"
        what = (
            f"{head.nodes} nodes on one channel would lose {dropped:.0%} of their frames to collisions, "
            f"but lockstep delivers them, so the modelled seconds and joules are too low; {mend}"
        )
        return [Obstacle("radio", what, dropped, _DROPPED)]
