"""Model when the frames of a fleet arrive over ESP-NOW, and which are lost although the radio itself loses nothing.

Boards share one channel and take turns, one fragment each. A board's learning task empties its inbox between pieces of
work, but not while it sends or writes flash. Sizes, reassembly and the journal are the firmware's own code
(firmware/port/pc/model). Radio and flash take as long as in experiments (`gossamer.network.Channel` and
`gossamer.util.flash_chip`), and computation takes no time. Packets collide only in a timed model (medium.py): a
broadcast is then lost, and an addressed packet is sent again.
"""

from __future__ import annotations

import math
import random
from collections import defaultdict
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Final

import numpy as np

from gossamer.experiment.measurements import Measurements
from gossamer.fleet.esp_idf.sdkconfig import INBOX, OPEN_FRAMES, RadioOptions, declared
from gossamer.fleet.protocol.numbers import by_position
from gossamer.fleet.twin.radio.medium import audiences_of
from gossamer.fleet.twin.radio.traffic import (
    COLLISION,
    REASSEMBLY,
    MessageName,
    Miss,
    Traffic,
    Work,
    is_data_broadcast,
    name_of,
    receiver_library,
)
from gossamer.spec.constants import DATA_TYPE_MIN, HEADER_BYTES, SEAL_BYTES, MessageType
from gossamer.spec.wire import Header

__all__ = ["REASSEMBLY", "RadioModel", "RadioReport", "Work", "fits_radio", "loses_packet"]

_REASSEMBLY_MAX: Final = 64
_LOAD_S: Final = 60  # The channel's load is averaged over so long.
_LOAD_S_MIN: Final = 10  # In a shorter run, it is averaged over the run, but at least over so long.
_WAITING_BYTES_MAX: Final = 32 << 20
_WORK_BYTES: Final = 200  # This is about the memory of a `Work`, apart from its frame.
_HARMLESS_SHARE: Final = 0.02  # A sketch is not told to send less in order to save fewer messages than this.
_ROUNDING: Final = 1e-6  # A sum of shares may exceed a whole number by this much.
# The loops over all frames use these, because an attribute of an enumeration is slow to look up.
_SEGMENT: Final = MessageType.SEGMENT.value
_TEACHERS: Final = MessageType.TEACHERS.value


@dataclass(frozen=True)
class RadioReport:
    """Hold the model's result. Its mappings have one entry per buffer, under the name of the option that sizes it.

    A broadcast is one message, and counts as lost by the share of the boards in reach that miss it.
    """

    options: RadioOptions
    messages: int
    lost: dict[str, int]  # messages, by the buffer that overflowed first
    sizes: dict[str, int]
    needed: dict[str, int]  # the sizes with which nothing would have been lost
    air_s: float
    load: float = 0.0  # The airtime that the busiest minute needs, as a share. Only in a timed model is it at most 1.
    longest_wait_s: float = 0.0  # From the sending of a frame to the end of its transmission.
    broadcasts: int = 0  # Of the messages.
    collided: int = 0  # Of the broadcasts. No buffer would save these, so they are not among the `lost`.

    @property
    def is_jammed(self) -> bool:
        """Whether the fleet uses ESP-NOW, and its buffers have lost enough messages to matter."""
        return self.options.is_on and sum(self.lost.values()) > _HARMLESS_SHARE * self.messages

    @property
    def fix(self) -> str | None:
        """Say how to prevent the losses, if there are any that are worth it."""
        if not any(self.lost.values()):
            return None
        raised = {name: size for name, size in self.needed.items() if size > self.sizes[name]}
        limits = {INBOX: declared(INBOX)[0][-1], OPEN_FRAMES: declared(OPEN_FRAMES)[0][-1], REASSEMBLY: _REASSEMBLY_MAX}
        if self.options.is_fixed:
            if REASSEMBLY not in raised and sum(self.lost.values()) < _HARMLESS_SHARE * self.messages:
                return None
            limits |= {INBOX: self.options.inbox, OPEN_FRAMES: self.options.open_frames}
        if not raised or any(size > limits[name] for name, size in raised.items()):
            return "send less: choose a smaller model, fewer policy.bits or fewer fleet.peers"
        steps = [f"reassembly = {raised.pop(REASSEMBLY)} under [link]"] if REASSEMBLY in raised else []
        if raised:
            lines = " and ".join(f"CONFIG_{name}={size}" for name, size in raised.items())
            steps.append(f"{lines} in {self.options.file}")
        return f"set {', and '.join(steps)}"


def fits_radio(mtu_bytes: int) -> bool:
    """Tell whether ESP-NOW can carry frames of this size once they are encrypted. Raises BuildError."""
    return bool(receiver_library()[1].gs_receiver_fragments(mtu_bytes + SEAL_BYTES))


def loses_packet(frame: bytes, receiver: int, packet_loss: float, repeater: int | None = None) -> bool:
    """Tell whether a board misses one of a frame's packets.

    The draw depends on the header, the board, and the board that repeats the frame if that is not its source.
    """
    packets = receiver_library()[1].gs_receiver_fragments(len(frame))
    seed = frame[:HEADER_BYTES] + receiver.to_bytes(2) + (b"" if repeater is None else repeater.to_bytes(2))
    return bool(random.Random(seed).random() >= (1 - packet_loss) ** packets)


class RadioModel:
    """Run the model with a project's buffers, and with unlimited ones to find the sizes that it needs.

    `unheard` has the pairs of a sender and a board that does not hear it, and may change between steps. With
    `has_slices`, the fleet's frames are independent, so each frame of a SEGMENT counts as a message of its own.
    `ids` are the boards' numbers in frames, if those are not their positions. `seed` decides which packets collide.
    The throughputs and the flash times of `measured` replace the modelled ones.
    """

    def __init__(
        self,
        options: RadioOptions,
        boards: int,
        mtu_bytes: int,
        reassembly: int,
        unheard: Collection[tuple[int, int]] = (),
        has_slices: bool = False,
        ids: Sequence[int] = (),
        seed: int = 0,
        measured: Measurements | None = None,
    ) -> None:
        self._head_of = by_position(ids, _head_of_slice if has_slices else Header.of)
        self.options = options
        self._unheard = unheard
        self._walls: frozenset[tuple[int, int]] = frozenset()  # What `unheard` was in the last step.
        self._audiences = audiences_of(boards, ())
        self._sizes = {INBOX: options.inbox, OPEN_FRAMES: options.open_frames, REASSEMBLY: reassembly}
        library = receiver_library()[1]
        longest_bytes = mtu_bytes + SEAL_BYTES
        self._places_per_frame: int = library.gs_receiver_places(1, longest_bytes)
        places = library.gs_receiver_places(options.inbox, longest_bytes)
        traffic = partial(
            Traffic,
            boards,
            longest_bytes,
            head_of=self._head_of,
            seed=seed,
            has_journal=options.has_journal,
            measured=measured,
        )
        self._real = traffic(places, options.open_frames, reassembly)
        self._ideal = _Unlimited(self._real, traffic(math.inf, boards, _REASSEMBLY_MAX))
        self._under_way: dict[MessageName, list[bytes]] = {}  # The frames of messages that the radio does not spoil.
        self._messages = 0
        self._broadcasts = 0
        self._lost: defaultdict[str, float] = defaultdict(float)
        self.misses: Sequence[Miss] = ()  # The broadcast frames that boards have missed in the last step.

    def step(self, work: Mapping[int, Sequence[Work]], until_ms: float = math.inf) -> set[tuple[int, bytes]]:
        """Take what each running board did during a step; return each lost addressed frame after its sender.

        What has not happened by `until_ms` is left for later steps.
        """
        self.misses = ()
        if not any(work.values()) and not self._real.has_events and not self._ideal.has_events:
            return set()
        if self._walls != self._unheard:
            self._walls = frozenset(self._unheard)
            self._audiences = audiences_of(len(self._audiences), self._walls)
        self._add_messages(work)
        self._real.run(work, 1000 * until_ms, self._audiences)
        self._ideal.run(work, 1000 * until_ms, self._audiences)
        if until_ms == math.inf:
            self._real.arrivals.clear()
        self.misses = self._real.misses
        for miss in self.misses:
            if miss.is_first and _is_reported(Header.of(miss.frame)):
                self._lost[miss.cause] += miss.share
        lost: set[tuple[int, bytes]] = set()
        for name, cause in self._real.outcomes.items():
            if (frames := self._under_way.pop(name, None)) and cause:
                lost.update((name[0], frame) for frame in frames)
                self._lost[cause] += _is_reported(Header.of(frames[0]))
        return lost

    def take_arrivals(self) -> list[tuple[int, int, bytes]]:
        """Return the frames that boards have received since the last call, each after its receiver and its sender."""
        arrivals, self._real.arrivals = self._real.arrivals, []
        return arrivals

    @property
    def air_s(self) -> float:
        """The airtime so far. Unlike a report, this never has to run the model with unlimited buffers."""
        return self._real.air_us / 1e6

    @property
    def senders(self) -> set[int]:
        """The boards whose frames still wait for the channel."""
        return self._real.senders

    def switch_off(self, board: int) -> None:
        """Drop what a board has not yet sent or read."""
        self._real.switch_off(board)
        self._ideal.switch_off(board)

    def _add_messages(self, work: Mapping[int, Sequence[Work]]) -> None:
        spoiled = set()
        for sender, done in ((sender, done) for sender, all_done in work.items() for done in all_done if done.frame):
            head = self._head_of(done.frame)
            is_counted = head.fragment == 0 and _is_reported(head)
            if is_data_broadcast(head):
                self._messages += is_counted
                self._broadcasts += is_counted
            elif head.type >= DATA_TYPE_MIN and head.dst in work:
                self._messages += is_counted
                name = name_of(sender, head)
                if head.fragment == 0:
                    self._under_way[name] = []
                self._under_way.get(name, []).append(done.frame)
                if not done.arrives or (sender, head.dst) in self._walls:
                    spoiled.add(name)
        for name in spoiled:
            self._under_way.pop(name, None)

    def report(self, run_ms: float = math.inf) -> RadioReport:
        """Return the result of a run that has lasted so long."""
        needed = dict(self._ideal.peaks())
        needed[INBOX] = math.ceil(needed[INBOX] / self._places_per_frame)
        lost = {name: math.ceil(self._lost[name] - _ROUNDING) for name in self._sizes}
        busy_us = self._real.busy_us
        seconds = np.array(sorted(busy_us), np.int64)
        before_us = np.cumsum([0, *(busy_us[second] for second in seconds.tolist())])
        minutes_us = before_us[np.searchsorted(seconds, seconds + _LOAD_S)] - before_us[:-1]
        load = float(minutes_us.max(initial=0)) / 1e6 / min(max(run_ms / 1000, _LOAD_S_MIN), _LOAD_S)
        wait_s = self._real.longest_wait_us / 1e6
        collided = round(self._lost[COLLISION])
        return RadioReport(
            self.options,
            self._messages,
            lost,
            self._sizes,
            needed,
            self.air_s,
            load,
            wait_s,
            self._broadcasts,
            collided,
        )


def _is_reported(head: Header) -> bool:
    """TEACHERS can be lost too, but it is repeated, so the report leaves it out."""
    return head.type != _TEACHERS


def _head_of_slice(frame: bytes) -> Header:
    head = Header.of(frame)
    return head._replace(fragment=0, fragments=1) if head.type == _SEGMENT and head.fragments > 1 else head


class _Unlimited:
    """The traffic with unlimited buffers. It equals the real one until that overflows, and runs only when it must."""

    def __init__(self, real: Traffic, unlimited: Traffic) -> None:
        self._real = real
        self._unlimited = unlimited
        self._waiting: list[Callable[[], None]] = []
        self._waiting_bytes = 0

    @property
    def has_events(self) -> bool:
        return not self._waiting and self._unlimited.has_events

    def peaks(self) -> Mapping[str, int]:
        """Return the most that each buffer has held."""
        if not self._real.has_overflowed:
            return self._real.peaks
        self._catch_up()
        return self._unlimited.peaks

    def run(self, work: Mapping[int, Sequence[Work]], until_us: float, audiences: tuple[int, ...]) -> None:
        """Follow a step that the real traffic has just made."""
        self._waiting.append(partial(self._unlimited.run, dict(work), until_us, audiences))
        self._waiting_bytes += sum(_WORK_BYTES + len(done.frame) for all_done in work.values() for done in all_done)
        self._waiting_bytes += _WORK_BYTES * len(work)
        if self._waiting_bytes > _WAITING_BYTES_MAX:
            self._catch_up()

    def switch_off(self, board: int) -> None:
        if self._waiting:
            self._waiting.append(partial(self._unlimited.switch_off, board))
        else:
            self._unlimited.switch_off(board)

    def _catch_up(self) -> None:
        for step in self._waiting:
            step()
            self._unlimited.arrivals.clear()
        self._waiting.clear()
        self._waiting_bytes = 0
