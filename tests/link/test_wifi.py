"""Wi-Fi is a queue that loses nothing to contention. Expected times follow from 20 Mbit/s and two hops."""

from __future__ import annotations

import math
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer.experiment import load_experiment
from gossamer.experiment.setup import sends_over_wifi
from gossamer.link.free import medium_of
from gossamer.network.frames import FrameTable, joined
from gossamer.network.presence import Presence
from gossamer.network.shaping import ROUTE
from tests.archives import unpack
from tests.link.test_radio import Sleepers, routes
from tests.link_fakes import small_job
from tests.messages import mentions
from tests.timing.pairs import INSTANT, cost_of, outcome_of

STORED = Path(__file__).parents[1] / "stored"
SEGMENT_BYTES = 1460
TURN_S = 2 * SEGMENT_BYTES * 8 / 20e6
TRANSMIT_S = 36e-6 + (SEGMENT_BYTES + 94) * 8 / 65e6


class Network:
    """Drive the medium of a free run over Wi-Fi. Times are counted in turns of a full segment."""

    def __init__(self, folder: Path, nodes: int = 4, presence: Presence | None = None, **sections: Any) -> None:
        sections["radio"] = {"kind": "wifi", **sections.get("radio", {})}
        job = small_job(folder, nodes, experiment={"pace": "free"}, topology={"kind": "ring"}, **sections)
        self.medium = medium_of(job, presence)
        self.arrived: list[tuple[float, int, int]] = []  # The time, the sender and the receiver.
        self._table = FrameTable()
        self._sequence = 0

    def send(self, sender: int, receiver: int, count: int = 1, at: float = 0, size: int = SEGMENT_BYTES) -> None:
        self.run(at)
        for _ in range(count):
            self._sequence += 1
            head = b"\x03\x10\x00\x00" + ROUTE.pack(sender, receiver, 0, self._sequence)[4:]
            self.medium.offer(self._table.add([head.ljust(size, b".")]), at * TURN_S)

    def run(self, until: float = 1e6) -> dict[str, Any]:
        """Go on, and return the counts of frames."""
        while (now_s := self.medium.next_s()) <= until * TURN_S:
            for route in routes(self._table, self.medium.arrivals(now_s)):
                self.arrived.append((round(now_s / TURN_S, 3), *route))
        return {name: count for name, count in self.medium.facts.items() if name != "airtime_s"}


def asleep(node: int, first: float, end: float) -> Sleepers:
    return Sleepers({node: (first * TURN_S, end * TURN_S)})


def test_senders_take_turns_and_pay_for_their_own_hop(tmp_path: Path) -> None:
    network = Network(tmp_path)
    network.send(2, 1, count=3)
    network.send(0, 3, at=0.5)
    network.run(2.5)
    assert network.medium.idle == [0] and network.medium.holds(2) and not network.medium.holds(0)
    network.send(1, 0, at=10)
    assert network.run() == {"sent": 5, "arrived": 5}
    assert network.arrived == [(1, 2, 1), (2, 0, 3), (3, 2, 1), (4, 2, 1), (11, 1, 0)]
    assert network.medium.facts["airtime_s"] == pytest.approx(5 * TRANSMIT_S, rel=1e-5)
    assert network.medium.take_sending_s(2) == pytest.approx((3 * TRANSMIT_S, 3 * TRANSMIT_S), rel=1e-5)
    assert network.medium.take_sending_s(2) == (0, 0)


def test_a_stated_throughput_and_a_frame_of_several_segments(tmp_path: Path) -> None:
    network = Network(tmp_path, radio={"throughput_kbps": 4000})
    network.send(0, 1, size=3 * SEGMENT_BYTES)
    network.run()
    assert network.arrived == [(15, 0, 1)]


@pytest.mark.parametrize(("radio", "tolerance"), [({}, 0), ({"range_m": 150.0}, 0.1)])
def test_a_crowd_loses_nothing_and_has_the_throughput_of_one(
    tmp_path: Path, radio: dict[str, float], tolerance: float
) -> None:
    network = Network(tmp_path, nodes=60, radio=radio)
    for node in range(60):
        network.send(node, (node + 1) % 60, count=3)
    assert network.run() == {"sent": 180, "arrived": 180}
    assert network.arrived[-1][0] == pytest.approx(180, rel=tolerance)


def test_other_radios_collide(tmp_path: Path) -> None:
    network = Network(tmp_path, nodes=20, radio={"kind": "esp_now"})
    for node in range(20):
        network.send(node, (node + 1) % 20, count=2)
    assert network.run()["repeated"] > 0


def test_a_range_limits_who_is_reached_and_who_must_wait(tmp_path: Path) -> None:
    places_m = [[0, 0], [20, 0], [40, 0], [90, 90], [99, 90], [60, 0]]
    network = Network(tmp_path, nodes=6, radio={"range_m": 25.0}, field={"places_m": places_m})
    network.send(0, 1)
    network.send(2, 5)  # Node 0 does not hear node 2, which would jam node 1.
    network.send(3, 4)
    network.send(2, 5, at=10)
    network.send(0, 1, at=10.5)
    network.send(0, 1, at=20)
    network.send(2, 5, at=20.5)
    network.send(3, 0, at=30)
    assert network.run() == {"sent": 15, "arrived": 7, "repeated": 7, "out_of_range": 1}
    assert [at for at, _, _ in network.arrived] == pytest.approx([1, 1, 2, 11, 12, 21, 22], abs=0.13)


def test_the_faults_of_a_link_apply_and_a_lost_frame_takes_all_its_retries(tmp_path: Path) -> None:
    between = [{"nodes": [0, 1], "loss": 1.0}, {"nodes": [2, 3], "delay_ms": 7300 * TURN_S}]
    network = Network(tmp_path, link={"between": between, "duplication": 1.0})
    network.send(0, 1, count=2)
    network.send(0, 3)
    network.send(2, 3, at=20)
    network.send(2, 1, at=20)
    assert network.run() == {"sent": 19, "repeated": 14, "lost": 2, "arrived": 3}
    assert network.arrived[::2] == network.arrived[1::2] == [(17, 0, 3), (22, 2, 1), (28.3, 2, 3)]
    assert len(joined(network.medium.lost)) == 2


def test_a_frame_reaches_a_sleeper_only_if_it_wakes_within_the_retries(tmp_path: Path) -> None:
    network = Network(tmp_path, presence=asleep(1, 0.5, 10.5))
    network.send(0, 1, count=2)
    network.send(0, 2)
    assert network.run() == {"sent": 13, "repeated": 10, "asleep": 1, "arrived": 2}
    assert network.arrived == [(12, 0, 1), (13, 0, 2)] and len(joined(network.medium.lost)) == 1


def test_a_sleeping_sender_leaves_the_channel_to_others(tmp_path: Path) -> None:
    network = Network(tmp_path, presence=asleep(0, 0.5, 6.25))
    network.send(0, 1, count=2)
    network.send(2, 3, count=2)
    network.run(2.0001)
    assert network.medium.next_s() == pytest.approx(3 * TURN_S), "a sleeper causes no event before it wakes"
    network.run()
    assert network.arrived == [(1, 0, 1), (2, 2, 3), (3, 2, 3), (7.25, 0, 1)]


def test_a_sender_that_leaves_for_good_loses_its_queue(tmp_path: Path) -> None:
    network = Network(tmp_path, presence=asleep(0, 0.5, math.inf))
    network.send(0, 1, count=3)
    assert network.run() == {"sent": 1, "arrived": 1, "unsent": 2}
    assert network.medium.idle == [0] and len(joined(network.medium.lost)) == 2


@pytest.mark.long
def test_both_paces_take_the_same_time_per_frame_in_a_crowd_as_in_a_pair(tmp_path: Path) -> None:
    time = INSTANT | {"checkpoint_every": 0}
    small_job(tmp_path, 2, 1, radio={"kind": "wifi"}, time=time, data={"test_fraction": 0.02})
    file, crowd = tmp_path / "small.toml", ("experiment.nodes=150", "topology.kind=ring")
    lockstep, free = cost_of(file, *crowd), outcome_of(file, *crowd, "experiment.pace=free")
    assert lockstep.seconds == pytest.approx(150 * cost_of(file).seconds, rel=1e-3) and not lockstep.warnings
    assert free.at_s.max() == pytest.approx(lockstep.seconds, rel=1e-3) and not free.frames_lost.any()


def test_only_experiments_that_send_over_wifi_are_affected() -> None:
    cases = ["radio.kind=none"], ["radio.kind=esp_now"], ["radio.kind=wifi", "policy.name=local"], ["radio.kind=wifi"]
    found = [sends_over_wifi(load_experiment(STORED / "tiny.toml", options)) for options in cases]
    assert found == [False, False, False, True]


@pytest.mark.long
def test_a_run_with_collisions_is_priced_again_in_lockstep_and_says_so_at_the_free_pace(tmp_path: Path) -> None:
    """Version 0.16.0 modelled 0.040511 s for the free run, and 0.044355513 s in lockstep."""
    unpack(STORED / "wifi-collisions.tar.gz", tmp_path)
    free, folder = (tmp_path / "wifi-collisions" / pace for pace in ("free", "lockstep"))
    assert gs.load(free).cost.seconds == pytest.approx(0.040511) and mentions(gs.load(free).warnings, "Wi-Fi")
    with pytest.raises(gs.GossamerError, match="cannot be resumed.*Wi-Fi"):
        gs.run(free / "experiment.toml", out=free, resume=True, show=False)
    seconds, weights = 0.044355513, np.load(folder / "weights.npy")
    resumed = gs.run(folder / "experiment.toml", out=folder, resume=True, show=False)
    assert np.array_equal(resumed.weights(), weights) and not mentions(resumed.warnings, "Wi-Fi")
    new = gs.run(folder / "experiment.toml", out=tmp_path / "new", show=False)
    assert (
        new.cost is not None
        and resumed.cost.seconds == new.cost.seconds < 0.95 * seconds
        and not mentions(new.warnings, "Wi-Fi")
    )
