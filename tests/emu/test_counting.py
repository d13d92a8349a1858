"""Instructions of phases on emulated boards: the same in every run, no waiting, and near what is predicted."""

from __future__ import annotations

import os
import signal
import time
from pathlib import Path

import numpy as np
import pytest
from numpy.typing import NDArray

from gossamer.cli import main
from gossamer.cli._check import prepare
from gossamer.errors import NodeLostError
from gossamer.hil import HilPlace
from gossamer.job import Job
from gossamer.link import Patience
from gossamer.link.lines import Line
from gossamer.place import Row
from gossamer.spec.constants import PHASES, MessageType
from gossamer.timing import predict
from gossamer.timing.calibration import BASE, HELD_OUT
from gossamer.twin_emu import EmuPlace
from gossamer.twin_emu.checks.counting import count_phases
from gossamer.twin_emu.machines.virtual import VirtualBench
from tests.conformance.test_equal import first_difference, run

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("chain")]

RECEIVE = PHASES.index("receive")


@pytest.fixture(scope="module")
def job() -> Job:
    return prepare(BASE, HELD_OUT["narrow dense"], quiet=True)


@pytest.fixture(scope="module")
def counts(job: Job, chain: object) -> NDArray[np.int64]:
    return count_phases(job, 3)


def test_counts_repeat_and_waiting_is_not_among_them(job: Job, counts: NDArray[np.int64], tmp_path: Path) -> None:
    rows = []
    with EmuPlace(job, tmp_path, counted=True) as place:
        place.tolerant = False  # A loss then fails the test with its reason.
        place.start(0)
        for number in range(3):
            time.sleep(1.1)  # nodes sleep; their timers wake them
            rows.append(place.round(number))
        assert place.facts["ticks_unit"] == "instructions"
    again = np.array([[row["ticks"] for row in nodes] for nodes in rows])
    # What differs is the way into interrupts and back, some 60 instructions each; receiving has many.
    assert np.abs(again - counts)[:, :, RECEIVE].max() < 0.05 * counts[:, :, RECEIVE].max()
    others = np.delete(np.arange(len(PHASES)), RECEIVE)
    assert np.allclose(again[:, :, others], counts[:, :, others], rtol=1e-3, atol=500)
    assert first_difference(run(job, "native", tmp_path), rows) is None


def test_a_node_that_waits_for_the_end_of_a_message_is_nudged(
    job: Job, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """QEMU's clock stops too rarely for a test. A frame without its last delimiter also waits for one more byte."""
    send = Line.send

    def send_unfinished(line: Line, frame: bytes) -> None:
        send(line, frame)
        if line.node == 0 and frame[1] == MessageType.ROUND:
            del line.unsent[-1]

    monkeypatch.setattr(Line, "send", send_unfinished)
    with EmuPlace(job, tmp_path, Patience(30), counted=True) as place:
        place.tolerant = False
        place.start(0)
        rows = place.round(0)
    # Node 1 is nudged between two frames, which must not count as garbage.
    assert first_difference(run(job, "numpy", tmp_path)[:1], [rows]) is None


@pytest.mark.parametrize("on_loss", ["continue", "revive"])
def test_a_lost_node_ends_the_count(on_loss: str, monkeypatch: pytest.MonkeyPatch) -> None:
    run_round = EmuPlace.round

    def kill_and_run(place: EmuPlace, number: int) -> list[Row]:
        os.kill(place.lines[1].body.pid, signal.SIGKILL)
        return run_round(place, number)

    monkeypatch.setattr(EmuPlace, "round", kill_and_run)
    with pytest.raises(NodeLostError, match=r"node 1.*SIGKILL.*count again"):
        count_phases(prepare(BASE, [f"emu.on_loss={on_loss}"], quiet=True), 1)


def test_a_lost_board_ends_the_measurement(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    bench: list[VirtualBench] = []
    create, run_round = VirtualBench.__init__, HilPlace.round

    def create_and_keep(self: VirtualBench, boards: int, folder: Path) -> None:
        create(self, boards, folder)
        bench.append(self)

    def unplug_and_run(place: HilPlace, number: int) -> list[Row]:
        if number == 1:
            bench[0].unplug(1)
        return run_round(place, number)

    monkeypatch.setattr(VirtualBench, "__init__", create_and_keep)
    monkeypatch.setattr(HilPlace, "round", unplug_and_run)
    options = ["--set", "hil.on_loss=continue", "--set", "hil.return_s=0.1", "--rounds", "1"]
    assert main(["board", "calibrate", str(BASE), *options, "--on", "hil", "--virtual", "2"]) != 0
    assert "node 1: it was lost in round 1" in capsys.readouterr().err


def test_the_prediction_is_near(job: Job, counts: NDArray[np.int64]) -> None:
    for number in (1, 2):
        expected, found = predict(job, number), counts[number]
        ratio = np.where(found > 1000, expected / np.maximum(found, 1), 1.0)
        compute = [PHASES.index(name) for name in ("train", "validate", "evaluate")]
        assert (np.abs(ratio[:, compute] - 1) < 0.05).all()
        assert (np.abs(ratio - 1) < 0.15).all()


def test_ticks_are_time_where_nothing_is_counted(job: Job, tmp_path: Path) -> None:
    with EmuPlace(job, tmp_path) as place:
        place.start(0)
        rows = place.round(0)
        assert place.facts["ticks_unit"] == "25 ns of emulator time"
    assert all(row["ticks"][PHASES.index("train")] > 0 for row in rows)


def test_boards_are_measured_by_their_clock(capsys: pytest.CaptureFixture[str]) -> None:
    options = ["--set", "model.layers=[64, 9, 10]", "--set", "train.local_steps=2", "--rounds", "1"]
    assert (
        main(
            ["board", "calibrate", str(BASE), *options, "--on", "hil", "--virtual", "3", "--set", "experiment.nodes=3"]
        )
        == 0
    )
    lines = capsys.readouterr().out.splitlines()
    rows = {line[:10].strip(): line[10:].split() for line in lines[1:9]}
    for name in ("train", "validate", "evaluate", "in all"):
        instructions, cycles, ticks, time_ms = (float(value.replace(",", "")) for value in rows[name][:4])
        assert instructions > 10000 and cycles > 10000 and ticks > 0
        assert time_ms == pytest.approx(ticks * 25e-6, abs=0.006)
        assert rows[name][4] == "-", "the emulator's time is no count of cycles"
    assert "25 ns of emulator time" in lines[9]


def test_prediction_and_measurement_stand_side_by_side(capsys: pytest.CaptureFixture[str]) -> None:
    options = ["--set", "model.layers=[64, 9, 10]", "--set", "train.local_steps=2", "--rounds", "1"]
    assert main(["board", "calibrate", str(BASE), *options]) == 0
    rows = {line[:10].strip(): line[10:].split() for line in capsys.readouterr().out.splitlines()[1:9]}
    for name in ("train", "validate", "evaluate"):
        predicted, _, measured, ratio = rows[name]
        quotient = int(predicted.replace(",", "")) / int(measured.replace(",", ""))
        assert float(ratio) == pytest.approx(quotient, abs=1e-3) == pytest.approx(1, abs=0.1)
    assert rows["answer"][-1] == "-"
