"""A cluster ends with the simulation's bits, whichever of its parts restarts."""

import os
import random
import signal
import time

import pytest

from gossamer.record import read_run
from tests.emu.supervised import ROUNDS, Supervised
from tests.link.test_mqtt import needs_mosquitto

pytestmark = [pytest.mark.long, needs_mosquitto, pytest.mark.usefixtures("chain")]


@pytest.mark.slow(after=1)
@pytest.mark.parametrize("seed", range(20))
def test_random_parts_end_at_random_moments(tmp_path, seed):
    draws = random.Random(seed)
    every = draws.choice([0, 1, 4, 100])
    with Supervised(tmp_path, f"time.checkpoint_every={every}", batch=seed % 4 != 0) as cluster:
        for rounds in sorted(draws.sample(range(ROUNDS + 1), 2)):
            cluster.until(lambda rounds=rounds: cluster.out.exists() and cluster.rounds >= rounds)
            time.sleep(draws.uniform(0, 0.1))
            for part in draws.sample(sorted(cluster.commands), draws.choice([1, 1, 2])):
                ending = draws.choice([signal.SIGKILL, signal.SIGKILL, signal.SIGTERM])
                print(f"{ending.name} for {part} after {cluster.rounds} rounds")
                cluster.end(part, ending, wipes=draws.random() < 0.5)
        cluster.assert_simulated()


def test_each_part_is_killed_in_turn_and_no_recorded_round_is_run_again(tmp_path):
    with Supervised(tmp_path, "time.checkpoint_every=4") as cluster:
        cluster.until(lambda: cluster.rounds >= 2)
        os.kill(cluster.emulators("node0")[1], signal.SIGKILL)
        for rounds, parts in ((6, ["gateway"]), (10, ["broker"]), (14, ["coordinator", "node1"]), (19, ["node0"])):
            cluster.until(lambda rounds=rounds: cluster.rounds >= rounds)
            for part in parts:
                cluster.end(part, signal.SIGKILL, wipes=True)
        cluster.assert_simulated()
        (resumed,) = cluster.events("resumed")
        assert resumed["round"] >= 14 and len(cluster.events("started")) == 1
        assert [len(event["nodes"]) for event in cluster.events("back")] == [1, 5, 3]
    assert not list(cluster.out.glob("state/messages-*"))


def test_nodes_that_stay_away_cost_one_wait_and_exit_if_they_come_after_the_end(tmp_path):
    with Supervised(tmp_path, "emu.return_s=2") as cluster:
        cluster.until(lambda: cluster.rounds >= 5)
        cluster.held_down.add("node1")
        cluster.end("node1", signal.SIGKILL)
        assert cluster.finish() == 3
        assert cluster.said.count("waiting up to 2 s") == 1
        assert [event["nodes"] for event in cluster.events("given up")] == [[3, 4]]
        assert read_run(cluster.out).columns["present"][:, :3].all()
        cluster.start("node1")
        assert cluster.running["node1"].wait(120) == 0
