"""Say how long frames occupy a shared channel: one by one for `Radio` and fleets, in the mean for lockstep."""

from __future__ import annotations

import math
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import Any, Final, Self

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment import Experiment, RadioSection
from gossamer.experiment.measured_radio import ESP_NOW_DATA_BYTES, measured_kbps

F64 = NDArray[np.float64]


@dataclass(frozen=True)
class _Protocol:
    """Describe the packets that carry frames."""

    room_bytes: int = 1 << 30  # for a frame's bytes; a longer frame takes several packets
    own_bytes: int = 0  # Gossamer's header in each packet
    header_bytes: int = 0  # all other headers and the checksum
    ack_us: int = 0  # SIFS and the acknowledgement
    hops: int = 1  # how often a frame between two nodes crosses the channel
    measured_kbps: float = 0.0  # of one sender with full packets, over one hop


# ESP-NOW: IEEE 802.11b at 1 Mbit/s, action frames (ESP-IDF Programming Guide), fragments as in gs_radio.h. The ESP-FAQ
# measured 214 kbit/s in an open environment, and 555 in a shielded box.
# Wi-Fi: IEEE 802.11n at MCS 7, TCP segments. The ESP-IDF Programming Guide measured 20 Mbit/s in the air of a lab.
# That includes TCP's acknowledgements: with one for each segment, these timings give 21 Mbit/s. In a shielded box, the
# guide measured 83 Mbit/s. Its chip was an ESP32-S3, and the ESP-FAQ's an ESP32.
_PROTOCOLS: Final = {
    "esp_now": _Protocol(
        room_bytes=ESP_NOW_DATA_BYTES, own_bytes=8, header_bytes=43, ack_us=10 + 304, measured_kbps=214
    ),
    "wifi": _Protocol(room_bytes=1460, header_bytes=94, ack_us=10 + 34, hops=2, measured_kbps=20_000),
}
_TIMINGS: Final[dict[str, dict[str, int]]] = {
    "esp_now": {"retries": 7},
    "wifi": {"rate_kbps": 65_000, "preamble_us": 36, "gap_us": 28, "slot_us": 9, "window": 15, "retries": 7},
}


@dataclass(frozen=True)
class Contention:
    """Hold the means per frame on a channel on which some nodes always have a frame to send."""

    attempts: float  # transmissions
    turns: float  # times that the channel is busy; frames that collide share one
    idle_slots: float  # before each turn
    dropped: float  # the chance that all attempts collide


@dataclass(frozen=True)
class Channel:
    """Hold a channel's timing. Other networks and the driver make every packet take `stretch` times as long."""

    options: RadioSection
    protocol: _Protocol = _Protocol()
    stretch: float = 1.0

    @classmethod
    def of(cls, options: RadioSection) -> Self:
        """Return the channel of [radio]; one of a `kind` reaches the measured throughput with a single sender."""
        if options.kind is None:
            return cls(options)
        protocol = _PROTOCOLS[options.kind]
        own_rate = {"rate_kbps": options.rate_kbps} if options.has_own_rate else {}
        ideal = cls(options.model_copy(update=_TIMINGS[options.kind] | own_rate), protocol)
        packet_s = ideal.transmit_s(protocol.room_bytes) + ideal._access_s + protocol.ack_us / 1e6
        ideal_kbps = 8 * (protocol.room_bytes + protocol.own_bytes) / packet_s / 1000
        return replace(ideal, stretch=ideal_kbps / (options.throughput_kbps or protocol.measured_kbps))

    @classmethod
    def between_nodes(cls, experiment: Experiment) -> Self:
        """Return the channel of an experiment, at the throughput of `time.measured` if that applies."""
        return cls.of(experiment.radio).at_kbps(measured_kbps(experiment))

    def at_kbps(self, kbps: float | None) -> Self:
        """Return the channel on which a single sender has this throughput; None changes nothing."""
        return self if kbps is None else replace(self, stretch=self.stretch * self.single_kbps / kbps)

    @property
    def most_kbps(self) -> int:
        """The throughput of full packets that follow each other without backoff or acknowledgement."""
        packet_s = self.transmit_s(self.protocol.room_bytes) + self.options.gap_us / 1e6
        return int(8 * (self.protocol.room_bytes + self.protocol.own_bytes) / packet_s / 1000)

    @property
    def single_kbps(self) -> float:
        """The throughput of a single sender with full packets."""
        packet_s = self.turn_s(self.protocol.room_bytes)
        return 8 * (self.protocol.room_bytes + self.protocol.own_bytes) / packet_s / 1000

    @property
    def is_possible(self) -> bool:
        """Whether the bit rate can carry `radio.throughput_kbps`."""
        return self.options.throughput_kbps is None or self.options.throughput_kbps <= self.most_kbps

    def direct(self) -> Self:
        """Return the channel for frames to and from a server behind the access point, which cross it once."""
        return replace(self, protocol=replace(self.protocol, hops=1))

    def broadcast(self) -> Self:
        """Return the channel for frames to everybody, which nobody acknowledges."""
        return replace(self, protocol=replace(self.protocol, ack_us=0))

    @property
    def _access_s(self) -> float:
        """The gap and the mean backoff of a single sender."""
        return (self.options.gap_us + self.options.window / 2 * self.options.slot_us) / 1e6

    def _packets(self, frame_bytes: Any) -> Any:
        return np.ceil(frame_bytes / self.protocol.room_bytes)

    def transmit_s(self, frame_bytes: Any) -> Any:
        """Return how long the sender transmits a frame, or each of an array of frames."""
        packets, protocol = self._packets(frame_bytes), self.protocol
        sent_bytes = frame_bytes + packets * (protocol.own_bytes + protocol.header_bytes)
        return packets * self.options.preamble_us / 1e6 + 8 * sent_bytes / (1000 * self.options.rate_kbps)

    def busy_s(self, frame_bytes: Any) -> Any:
        """Return how long the channel is busy after the sender has won it."""
        between_s = self._packets(frame_bytes) * (self._access_s + self.protocol.ack_us / 1e6)
        whole_s = self.stretch * self.protocol.hops * (self.transmit_s(frame_bytes) + between_s)
        return np.maximum(whole_s - self._access_s, 0.0)

    def turn_s(self, frame_bytes: int) -> float:
        """Return how long a frame takes if nobody else contends, including the wait for the channel."""
        return self._access_s + float(self.busy_s(frame_bytes))

    def turn_ns(self, frame_bytes: int) -> tuple[int, int]:
        """Return `transmit_s` and `turn_s` in whole nanoseconds."""
        return round(1e9 * self.transmit_s(frame_bytes)), round(1e9 * self.turn_s(frame_bytes))

    def frame_ns(self, frame_bytes: int) -> tuple[int, int]:
        """Return `transmit_s` and `busy_s` in whole nanoseconds."""
        if self.options.kind is None:  # exactly, since these times decide the results of free-running nodes
            airtime_ns = 1000 * self.options.preamble_us + 8_000_000 * frame_bytes // self.options.rate_kbps
            return airtime_ns, airtime_ns
        return round(1e9 * self.transmit_s(frame_bytes)), max(1, round(1e9 * self.busy_s(frame_bytes)))

    def contention(self, senders: int) -> Contention:
        """Return what so many senders cost each other."""
        options = self.options
        return _contention(max(senders, 1), options.window, max(options.window, options.window_max), options.retries)

    def carry_s(self, frames: F64, sent_bytes: F64, mtu_bytes: int, senders: NDArray[np.int64]) -> tuple[F64, F64]:
        """Return how long each node transmits, and how long its frames take the channel, both [R, N].

        `frames` and `sent_bytes` are [R, N], and `senders` [R] counts the nodes that contend. Only the last frame of a
        message is shorter than the MTU, and is taken to be half full in the mean.
        """
        short = np.minimum(frames, 2 * np.maximum(frames - sent_bytes / mtu_bytes, 0))
        full = frames - short
        short_bytes = (sent_bytes - full * mtu_bytes) / np.where(short > 0, short, 1)
        each = [self.contention(count) for count in senders.tolist()]
        attempts, turns, idle_slots = np.array([(c.attempts, c.turns, c.idle_slots) for c in each]).T[..., None]
        transmit_s = full * self.transmit_s(mtu_bytes) + short * self.transmit_s(short_bytes)
        busy_s = full * self.busy_s(mtu_bytes) + short * self.busy_s(short_bytes)
        silent_s = frames * (self.options.gap_us + idle_slots * self.options.slot_us) / 1e6
        return attempts * transmit_s, turns * (busy_s + silent_s)


@lru_cache(1024)
def _contention(senders: int, window: int, window_max: int, retries: int) -> Contention:
    """Solve for the chance of a collision by bisection.

    Source: G. Bianchi, Performance analysis of the IEEE 802.11 distributed coordination function, JSAC 18 (2000), with
    a limit on the retries.
    """
    slots = [1 + min((window + 1 << tries) - 1, window_max) / 2 for tries in range(retries + 1)]
    low, high = 0.0, 1.0
    for _ in range(40):
        collides = (low + high) / 2
        reached = [collides**tries for tries in range(retries + 1)]
        sends = math.fsum(reached) / math.fsum(chance * own for chance, own in zip(reached, slots, strict=True))
        low, high = (collides, high) if 1 - (1 - sends) ** (senders - 1) > collides else (low, collides)
    attempts, silent = math.fsum(reached), (1 - sends) ** senders
    turns = attempts * (1 - silent) / (senders * sends)
    return Contention(attempts, turns, silent / (1 - silent), collides ** (retries + 1))
