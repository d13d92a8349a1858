"""Define the sections of free nodes that share the air, move about, and sleep: every option with its type and default.

What is in reality fixed by a radio's standard has the values of IEEE 802.11 at 1 Mbit/s with the long preamble, which
boards use where they broadcast.
"""

from typing import Annotated, Any, Final, Literal

import numpy as np
from numpy.typing import NDArray
from pydantic import BeforeValidator, Field

from gossamer.experiment.section import NodeId, Section
from gossamer.util.streams import EnvironmentStream, fractions

Metres = Annotated[float, Field(gt=0, le=1e6)]
Coordinate = Annotated[float, Field(ge=0, le=1e6)]
Speed = Annotated[float, Field(ge=0, le=1e3)]
Seconds = Annotated[float, Field(ge=0, le=1e8)]
Period = Annotated[float, Field(ge=1e-3, le=1e8)]
Microseconds = Annotated[int, Field(ge=0, le=1_000_000)]

SET_BY_KIND: Final = ("rate_kbps", "preamble_us", "gap_us", "slot_us", "window", "window_max", "retries")


def _without_none(kind: Any) -> Any:
    """TOML has no null, so a file needs a word with which it can do without a radio."""
    return None if kind == "none" else kind


class RadioSection(Section):
    """One shared radio channel with carrier sense, instead of separate links. In lockstep, it only takes time."""

    kind: Annotated[Literal["esp_now", "wifi", "none"] | None, BeforeValidator(_without_none)] = None
    """The frames and the timing of ESP-NOW, or of Wi-Fi through an access point. With `none`, nodes have separate
    links, or a radio that the other options describe. The default is `wifi`, unless `range_m` or a link's
    `bandwidth_kbps` is set."""
    throughput_kbps: Annotated[float, Field(ge=1, le=1e7)] | None = None
    """With `kind`: the throughput of a single sender in kbit/s. The defaults are Espressif's measurements in the open
    air: 214 for ESP-NOW and 20,000 for Wi-Fi. More than the bit rate can carry is refused."""
    range_m: Metres | None = None
    """Distance in metres within which a frame can be received. In lockstep, it must cover all nodes."""
    sense_m: Metres | None = None
    """Distance within which a sender is sensed and interferes with other frames. The default is `range_m`."""
    rate_kbps: Annotated[int, Field(ge=1, le=10_000_000)] = 1000
    """Bit rate of the channel in kbit/s. With `kind`, the default is the protocol's, and another needs
    `throughput_kbps`."""
    preamble_us: Microseconds = 192
    """Length of the preamble of every frame in microseconds."""
    gap_us: Microseconds = 50
    """Time for which the channel must be idle before a node sends, in microseconds."""
    slot_us: Annotated[int, Field(ge=1, le=1_000_000)] = 20
    """Length of a backoff slot in microseconds. Sensing a carrier takes one slot."""
    window: Annotated[int, Field(ge=0, le=32767)] = 31
    """Initial contention window: the backoff is a random number of slots from 0 to this value."""
    window_max: Annotated[int, Field(ge=0, le=32767)] = 1023
    """Limit of the contention window, which doubles with each retry."""
    retries: Annotated[int, Field(ge=0, le=255)] = 0
    """Number of times that a frame which was not received is sent again. Use 0 to model broadcasts."""
    neighbours: Literal["in_range", "topology"] = "in_range"
    """A node's peers: its neighbours in the topology that are in range (`in_range`), or all of them (`topology`)."""

    def unused(self) -> tuple[str, ...]:
        """Name the options that have no meaning beside the others given."""
        if not self.on:
            return tuple(name for name in type(self).model_fields if name not in ("range_m", "kind"))
        if self.kind is not None:
            return tuple(name for name in SET_BY_KIND if name != "rate_kbps" or not self.has_own_rate)
        return () if self.retries else ("window_max",)

    @property
    def has_own_rate(self) -> bool:
        """Whether `rate_kbps` is not the default, and so replaces the bit rate of a `kind`."""
        return bool(self.rate_kbps != RadioSection.model_fields["rate_kbps"].default)

    @property
    def on(self) -> bool:
        """Whether there is a radio."""
        return self.range_m is not None or self.kind is not None


class FieldSection(Section):
    """The area in which nodes with a radio stand or move. A moving node goes to a random point, pauses, and repeats."""

    size_m: tuple[Metres, Metres] = (100.0, 100.0)
    """Width and height of the area in metres."""
    places_m: tuple[tuple[Coordinate, Coordinate], ...] | None = None
    """Initial position `[x, y]` of every node in metres. By default, the positions are random."""
    speed_mps: tuple[Speed, Speed] = (0.0, 0.0)
    """Minimum and maximum speed in m/s. A speed is drawn for each leg. With `[0, 0]`, nodes do not move."""
    pause_s: tuple[Seconds, Seconds] = (0.0, 0.0)
    """Minimum and maximum pause after each leg in seconds."""

    def unused(self) -> tuple[str, ...]:
        """Name the options that have no meaning beside the others given."""
        return () if self.moves else ("pause_s",)

    @property
    def moves(self) -> bool:
        """Whether nodes walk."""
        return self.speed_mps[1] > 0

    def first_places(self, seed: int, nodes: int) -> NDArray[np.float64]:
        """Return where nodes are at first, [N, 2], in metres."""
        if self.places_m is not None:
            return np.array(self.places_m, np.float64)
        return fractions(seed, EnvironmentStream.PLACE, np.arange(nodes)[:, None], [0, 1]) * self.size_m


class DutySection(Section):
    """Duty cycling, with `pace = "free"`. A sleeping node does not compute, send or receive."""

    awake_s: Period | None = None
    """Seconds per period for which a node is awake. By default, nodes never sleep."""
    period_s: Period | None = None
    """Length of the period in seconds."""
    phase: Literal["drawn", "together"] = "drawn"
    """Whether each node's period starts at a random time (`drawn`), or all start at time 0 (`together`)."""

    def unused(self) -> tuple[str, ...]:
        """Name the options that have no meaning beside the others given."""
        return () if self.awake_s is not None else ("phase",)


class TimedAbsence(Section):
    """One node's absence, in seconds. The node keeps its memory."""

    node: NodeId
    """The absent node."""
    leaves_s: Seconds
    """When the node leaves, in seconds after the start of the first round."""
    returns_s: Seconds | None = None
    """When the node returns. By default, it never does."""
