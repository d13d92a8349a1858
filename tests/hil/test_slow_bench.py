"""On slow lines and with pauses, a run ends with the simulation's bits, or with an error that names the cause."""

from __future__ import annotations

import os
import random
from functools import partial
from pathlib import Path

import pytest

from gossamer.errors import NodeLostError
from gossamer.job import Job
from gossamer.link.journal import Journal, read_journal
from gossamer.place import Row
from tests.conformance.test_equal import first_difference, run
from tests.hil.slow_bench import UART, USB, Cable, SlowBench
from tests.link_fakes import small_job
from tests.messages import mentions

SCHEDULES = int(os.environ.get("GOSSAMER_TEST_SCHEDULES", "10"))
FEW = {"samples_per_node": 20, "test_max": 20}
POLICIES = {"dpsgd": {}, "gist": {"threshold": 1}, "segmented_gossip": {}}  # The last has two deliveries in a round.
SLOW = Cable(10 / 2400, 4096)  # A small model takes as long here as one of 48 times its size at 115,200 baud.
Experiment = tuple[Job, list[list[Row]]]


def simulated(folder: Path, policy: str, frames: str = "joined", **sections: dict[str, object]) -> Experiment:
    options = {"name": policy, "bits": 32, "frames": frames, **POLICIES[policy]}
    job = small_job(folder, nodes=3, rounds=2, data=FEW, model={"layers": [64, 40, 10]}, policy=options, **sections)
    return job, run(job, "numpy", folder)


@pytest.fixture(scope="module")
def experiments(tmp_path_factory: pytest.TempPathFactory) -> list[Experiment]:
    plain = [simulated(tmp_path_factory.mktemp(policy), policy) for policy in POLICIES]
    link: dict[str, object] = {"loss": 0.1, "duplication": 0.1, "corruption": 0.1}
    return plain + [simulated(tmp_path_factory.mktemp(it), "dpsgd", it, link=link) for it in ("joined", "independent")]


@pytest.mark.parametrize("cable", [UART, USB], ids=["uart", "usb"])
def test_random_pauses_resets_and_unplugged_cables(cable: Cable, experiments: list[Experiment]) -> None:
    for seed in range(SCHEDULES):
        chance = random.Random(seed)
        job, expected = experiments[seed % len(experiments)]
        bench = SlowBench(job, cable)
        dead = chance.randrange(3) if seed % 10 == 9 else None
        has_only_pauses = seed % 3 == 0
        at_s = 0.0
        for _ in range(6):
            node, time_s = chance.randrange(3), chance.uniform(0, 30)
            pauses = [partial(bench.pause, node, time_s), partial(bench.pause_pc, time_s)]
            breaks = [] if has_only_pauses else [partial(bench.reset, node), partial(bench.unplug, node)]
            trouble = chance.choice(pauses + breaks)
            at_s += chance.uniform(0, 3 if cable is UART else 0.1)
            bench.agenda.put(at_s, trouble)
            if trouble in pauses:
                at_s += time_s
        if dead is not None:
            bench.agenda.put(chance.uniform(0, at_s), partial(bench.kill, dead))
        try:
            assert first_difference(expected, bench.run()) is None, seed
        except NodeLostError as error:
            assert dead in error.nodes, seed
        assert not bench.overflows, seed
        assert not (bench.losses and has_only_pauses and dead is None), seed


@pytest.mark.parametrize("cable", [UART, USB], ids=["uart", "usb"])
def test_free_running_boards_get_all_that_the_journal_names(cable: Cable, tmp_path: Path) -> None:
    """Each round's 24 KB arrive while a board trains or pauses, and its buffer holds a third of that at most."""
    options = {"data": FEW, "model": {"layers": [64, 40, 10]}, "policy": {"name": "dpsgd", "bits": 32}}
    job = small_job(tmp_path, nodes=3, rounds=4, experiment={"pace": "free"}, **options)
    bench = SlowBench(job, cable, training_s=1.0, journal=Journal(tmp_path / "journal"))
    for at_s, node, time_s in ((0.5, 0, 5.0), (6.0, 1, 30.0), (8.0, 2, 2.0)):
        bench.agenda.put(at_s, partial(bench.pause, node, time_s))
    rounds = bench.run()
    assert not bench.overflows and not bench.losses
    for node in range(3):
        kinds = [entry.kind for entry in read_journal(tmp_path / "journal", 3) if entry.node == node]
        before_last_merge = kinds[: len(kinds) - kinds[::-1].index("commit")]
        assert sum(rows[node]["frames_received"] for rows in rounds) == before_last_merge.count("data") > 24


def test_a_board_that_sends_for_minutes_is_not_silent_and_shows_progress(experiments: list[Experiment]) -> None:
    job, expected = experiments[0]
    bench = SlowBench(job, SLOW)
    assert first_difference(expected, bench.run()) is None and not bench.losses
    assert any(mentions(line, "waiting for DONE", "have sent", "KB") for line in bench.said)
    assert any(mentions(line, "round 1", "frames of their peers") for line in bench.said)


def test_a_dead_board_is_named_while_the_others_still_send(experiments: list[Experiment]) -> None:
    bench = SlowBench(experiments[0][0], SLOW)
    bench.agenda.put(15.0, partial(bench.kill, 1))  # The others send until after 100 s.
    with pytest.raises(NodeLostError, match="no DONE"):
        bench.run()
    [(at_s, error)] = bench.losses
    assert error.nodes == (1,) and 60 < at_s < 80


def test_the_patience_follows_the_modelled_training(tmp_path: Path) -> None:
    """3,000 weights and 40,000 samples need over 240 million products, or 1.5 s at one in each cycle of 160 MHz."""
    heavy = SlowBench(training_job(tmp_path, 1000), USB, training_s=64.0)
    heavy.run()
    assert not heavy.losses
    with pytest.raises(NodeLostError, match="no DONE"):
        SlowBench(training_job(tmp_path, 1), USB, training_s=64.0).run()


def training_job(folder: Path, steps: int) -> Job:
    train = {"batch": 40, "local_steps": steps}
    return small_job(folder, nodes=2, rounds=1, data=FEW, model={"layers": [64, 40, 10]}, train=train)
