"""Bursts on whole boards: their schedules, their cipher, their journals, and the same bits on an emulated processor."""

from __future__ import annotations

import math
import runpy
import shutil
import struct
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.protocol.journal import read_journal
from gossamer.fleet.replay.replay import replay
from gossamer.spec.constants import HEADER_BYTES, TAG_BYTES, BurstEvent, Note
from gossamer.spec.messages import Metrics
from tests.fleet.sensors import notes_of, open_air, write_fleet
from tests.fleet.trial.test_commands import needs_emulator
from tests.messages import mentions
from tests.outside import outside

MEANS = "model.layers=[17, 2]", "model.means=true"
HIDDEN = "model.bursts=true", "policy.name=dpsgd", "policy.bits=32", "link.mtu_bytes=710", "train.optimizer=adam"
RAMP = """
from gossamer.rules import Rules, f32, kept, u32

class Ramp(Rules):
    seen = kept(u32)

    def begin_round(self):
        self.seen += 1
        self.rate = f32(self.rounds - self.round) / f32(100 * self.seen)
"""


def rates_by_burst(board):
    """Return the learning rates of the training rounds of each burst that a board went through."""
    bursts = []
    for _, kind, data in read_journal(board / "journal.bin").entries:
        if kind is Note.BURST and data[0] == BurstEvent.JOINED:
            bursts.append([])
        elif kind is Note.REPORT:
            words = Metrics.parse(data).words
            if not math.isnan(words["train_loss"]):
                bursts[-1].append(words["lr"])
    return [rates for rates in bursts if len(rates) == 8]


@pytest.mark.long(after=1)
@pytest.mark.parametrize("options", [MEANS, HIDDEN], ids=["means", "hidden"])
def test_journals_replay_and_no_weight_is_readable_in_the_air(options, tmp_path):
    run, draw, frames = tmp_path / "run", np.random.default_rng(1), []
    with open_air(write_fleet(tmp_path, 200, labelled=(0, 1), boards=3), run, *options, "fleet.journal=broker") as air:
        air.fate = lambda frame: frames.append(frame) or [frame] * (draw.random() > 0.1)
        air.owner = lambda ms, frame: frames.append(frame)
        list(air.run(92_000))
        air.stop(air.boards[1])
        air.start(air.boards[1])
        list(air.run(260_000))
    boards = replay(FleetFolder.read(run))
    assert all(board.difference is None and board.rounds > 20 and board.confirmed > 20 for board in boards)
    assert len({board.weights.tobytes() for board in boards}) == 1
    secrets = [frame[HEADER_BYTES:-TAG_BYTES][-16:] for frame in notes_of(run / "2", Note.FRAME)]
    secrets += [data[8:24] for kind in (Note.ADOPT, Note.MEANS) for data in notes_of(run / "2", kind)]
    heard = b"".join(frames)
    assert notes_of(run / "2", Note.ADOPT) and not any(secret in heard for secret in secrets)


@pytest.mark.long(after=1)
@pytest.mark.parametrize(
    ("options", "expected"),
    [
        (["policy=adastair", "milestones=[0.25, 0.75]"], [0.08] * 2 + [0.01] * 4 + [0.00125] * 2),
        (["policy=cosine"], [0.04 * (1 + math.cos(math.pi * step / 8)) for step in range(8)]),
        (["policy=ramp.py:Ramp"], [(8 - step) / (100 * (step + 1)) for step in range(8)]),
    ],
    ids=["adastair", "cosine", "own"],
)
def test_an_experiments_schedule_runs_over_each_burst(options, expected, tmp_path):
    file, run = write_fleet(tmp_path / "fleet", 170, labelled=(0,), lessons=20), tmp_path / "run"
    file.with_name("ramp.py").write_text(RAMP)
    sets = ["--set=train.lr=0.08", "--set=model.burst_rounds=8", *(f"--set=schedule.{one}" for one in options)]
    assert main(["fleet", "try", str(file), "--app", str(file.with_name("main.c")), "-o", str(run), *sets]) == 0
    bursts = rates_by_burst(run / "0")
    assert len(bursts) > 1 and all(rates == pytest.approx(expected, abs=2e-5) for rates in bursts)
    shutil.rmtree(file.parent)
    assert main(["fleet", "replay", str(run)]) == 0


def test_a_teacher_that_is_left_alone_trains_only_with_its_share_of_the_samples(tmp_path):
    with open_air(write_fleet(tmp_path, 200, (0, 1), lessons=25), tmp_path / "run", *MEANS, "fleet.held_out=0") as air:
        list(air.run(125_000))
        before = len(notes_of(air.boards[0].folder, Note.ROUND))
        air.stop(air.boards[1])
        list(air.run(200_000))
    rounds = notes_of(tmp_path / "run/0", Note.ROUND)
    samples, attendance = struct.unpack_from("<4xI12xf", rounds[-1])  # SPEC.md 15.7 and 4.5
    everyones = sum(struct.unpack_from("<2I", notes_of(tmp_path / "run/0", Note.MEANS)[-1]))
    assert len(rounds) > before and attendance == pytest.approx(samples / everyones, abs=0.1) and attendance < 0.8


def test_adaloss_starts_again_with_each_burst(tmp_path, capfd):
    sets = "schedule.policy=adaloss", "schedule.reference=best", "schedule.patience=[0.1]", "model.burst_rounds=8"
    with open_air(write_fleet(tmp_path, 300, (0,), lessons=45), tmp_path / "run", *MEANS, *sets, "train.lr=1") as air:
        list(air.run(300_000))
    bursts = rates_by_burst(tmp_path / "run/0")
    assert all(rates[0] == 1 for rates in bursts) and sum(rates[-1] == 0.5 for rates in bursts) > 1
    assert main(["fleet", "replay", str(tmp_path / "run"), "--set=train.lr=0.1"]) != 0
    assert mentions(capfd.readouterr().err, "bursts", "fleet try --set")


@pytest.mark.long
@needs_emulator
@pytest.mark.parametrize("options", [MEANS, HIDDEN], ids=["means", "hidden"])
def test_emulated_boards_have_the_same_bits(options, tmp_path):
    file, run = write_fleet(tmp_path, 110, labelled=(0,), lessons=4), tmp_path / "run"
    sets = [f"--set={option}" for option in (*options, "link.loss=0.1")]
    assert main(["fleet", "try", str(file), "--app", str(tmp_path / "main.c"), "-o", str(run), "--on=emu", *sets]) == 0
    assert notes_of(run / "1", Note.ADOPT) and notes_of(run / "1", Note.FRAME)


@pytest.mark.slow
@pytest.mark.long
def test_spoken_digits_are_learned_as_well_as_from_shared_examples(tmp_path):
    benchmark = runpy.run_path(str(Path(__file__).parents[3] / "benchmarks/bursts.py"))
    task = benchmark["read_task"](outside("senses/data/digits").parent, "digits", tmp_path)
    found = {}
    for learner in "examples", "means":
        (tmp_path / learner).mkdir()
        found[learner] = benchmark["play"](benchmark["situation"]("3+1", task, 0), learner, tmp_path / learner)
    assert found["means"].percent.min() >= found["examples"].percent.min() - 2 > 70
    assert found["means"].sent_bytes <= 60_000 and found["means"].ram_bytes <= 68_928
    if found["means"].ram_bytes > 66_000:
        pytest.xfail("a board needs 68,928 bytes of RAM, and misses the target of 66,000")


def test_a_burst_that_rehearses_replays(tmp_path):
    run = tmp_path / "run"
    with open_air(write_fleet(tmp_path, 130, labelled=(0, 1), lessons=16), run, "model.bursts=true") as air:
        list(air.run(100_000))  # The first burst is over by then.
        air.stop(air.boards[0])
        list(air.run(130_000))
    outlined_samples = [struct.unpack_from("<I", data)[0] for data in notes_of(run / "1", Note.ABSENT)]
    assert notes_of(run / "1", Note.FORMER) and max(outlined_samples) >= 16
    teacher, heir = replay(FleetFolder.read(run))
    assert teacher.difference is None and teacher.rounds >= 20
    assert heir.difference is None and heir.rounds > 30  # The second burst is the first with weights to rehearse.


def test_a_burst_that_rehearses_without_former_weights_replays(tmp_path):
    """One board is taught a single class and goes, before the other is taught the second."""
    file, run, trace = write_fleet(tmp_path, 135, (0, 1), lessons=16), tmp_path / "run", tmp_path / "traces/1.csv"
    file.write_text(file.read_text().replace('background = "quiet"', ""))
    trace.write_text(trace.read_text().replace("shaken", "", 12).replace("shaken", "quiet"))
    with open_air(file, run, "model.bursts=true") as air:
        list(air.run(70_000))
        air.stop(air.boards[0])
        list(air.run(135_000))
    assert notes_of(run / "1", Note.ABSENT) and not notes_of(run / "1", Note.FORMER)
    _, heir = replay(FleetFolder.read(run))
    assert heir.difference is None and heir.rounds >= 20
