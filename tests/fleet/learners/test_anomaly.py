"""A board learns what is normal: the bits of its distances, restarts, further lessons, a full store, and its owner."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from pathlib import Path

import numpy as np
import pytest
from numpy.typing import NDArray

from gossamer.cli import main
from gossamer.errors import ExperimentError
from gossamer.fleet.broker.status import Status
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import scaling_of
from gossamer.fleet.protocol.journal import SAMPLE
from gossamer.fleet.protocol.owner import Owner
from gossamer.fleet.replay.fetch import Fetcher
from gossamer.fleet.replay.recall import recall
from gossamer.fleet.replay.replay import replay
from gossamer.fleet.twin.boards import Air, Event
from gossamer.spec.constants import Ask, MessageType, Note
from gossamer.spec.front import to_bytes
from gossamer.spec.learners import anomaly
from tests.fleet.broker.test_owner import built_in, carry
from tests.fleet.sensors import APP, notes_of, open_air, write_files
from tests.fleet.trial.test_commands import needs_emulator

CHANNELS, RATE_HZ = 32, 2
FLEET = f"""
name = "machine"
[fleet]
learn_normal_s = 20
hold_s = 0
front = {{ kind = "raw", channels = {CHANNELS}, rate_hz = {RATE_HZ}, window = 1, step = 1 }}
scaling = "traces"
"""
STATES = {"idle": (0, 10), "busy": (300, 10), "rough": (-300, 25), "broken": (100, 10)}  # mean and noise


def write_machine(folder: Path, states: Iterable[tuple[str, int]], labels: Mapping[int, str] = {}) -> NDArray[np.int16]:
    """Write a fleet whose one board senses each state for so many seconds; return its readings."""
    draw, names = np.random.default_rng(5), [name for name, seconds in states for _ in range(seconds * RATE_HZ)]
    readings = np.array([draw.normal(*STATES[name], CHANNELS) for name in names]).astype(np.int16)
    lines = [f"ms,{','.join(f'c{number}' for number in range(CHANNELS))},label,truth"]
    for at, (name, row) in enumerate(zip(names, readings, strict=True)):
        ms, truth = 1000 * at // RATE_HZ, "anomaly" if name == "broken" else "normal"
        lines.append(f"{ms},{','.join(map(str, row))},{labels.get(ms, '')},{truth}")
    write_files(folder, {"0.csv": "\n".join(lines) + "\n"}, FLEET)
    return readings


def windows(air: Air, until_s: int) -> list[Event]:
    return [event for event in air.run(1000 * until_s) if event.kind == "W"]


def rings(events: Iterable[Event], from_s: int, to_s: int) -> float:
    return float(np.mean([event.values[0] for event in events if 1000 * from_s <= event.ms < 1000 * to_s]))


def test_scores_and_limits_worked_by_hand() -> None:
    line = np.array([[0], [10], [20], [30], [40], [50], [60], [250]], np.uint8)
    assert anomaly.own_scores(line)[:3] == [100 + 400 + 900, 100 + 100 + 400, 100 + 100 + 400]
    assert anomaly.limit(line) == 1750, "1.25 times 1400: the stray sample does not count"
    found = anomaly.distances(line, np.array([[25], [100]], np.uint8))
    assert found.tolist() == pytest.approx([(25 + 25 + 225) / 1750, (1600 + 2500 + 3600) / 1750])
    assert (anomaly.next_place(line, 9), anomaly.next_place(line, 8)) == (8, 1)
    assert anomaly.limit(np.full((6, 5), 7, np.uint8)) == 15, "a constant signal may still change by one step"


@pytest.mark.parametrize("option", ["fleet.keep=5", "fleet.unknown_below=0.5", "fleet.background=normal"])
def test_options_that_cannot_work_are_refused(option: str, tmp_path: Path) -> None:
    with pytest.raises(ExperimentError, match=option.partition("=")[0]):
        load_fleet(write_files(tmp_path, {}, FLEET), [option])


@pytest.mark.long
def test_a_full_store_keeps_a_rare_state_and_gives_the_bits_of_numpy(tmp_path: Path) -> None:
    readings = write_machine(tmp_path, [("busy", 3), ("idle", 27), ("busy", 5), ("broken", 5)])
    with open_air(tmp_path / "fleet.toml", tmp_path / "run", "fleet.keep=16") as air:
        found = windows(air, 39)
    folder = FleetFolder.read(tmp_path / "run")
    features = to_bytes(readings.astype(np.float32), *scaling_of(folder.image))
    samples = features[:16].copy()
    for row in features[16:40]:
        samples[anomaly.next_place(samples, 16)] = row
    assert [event.values[1] for event in found[:40]] == [0] * 40
    expected = anomaly.distances(samples, features[40 : len(found)])
    assert [event.more[0] for event in found[40:]] == expected.tolist()
    assert (rings(found, 20, 35), rings(found, 35, 39)) == (0, 1)
    assert [event.ms for event in found if event.more[2] == anomaly.ANOMALY] == [35_000]
    (board,) = replay(folder)
    assert (board.rounds, board.difference) == (1, None)
    assert sorted(note[SAMPLE.size :] for note in board.samples) == sorted(row.tobytes() for row in samples)


@pytest.mark.long
def test_the_learning_time_and_its_result_outlive_restarts(tmp_path: Path) -> None:
    write_machine(tmp_path, [("idle", 40), ("broken", 10)])
    with open_air(tmp_path / "fleet.toml", tmp_path / "run") as air:
        found = []
        for until_s in 10, 30, 40, 49:
            found += windows(air, until_s)
            air.stop(air.boards[0])
            air.start(air.boards[0])
    assert len({note[SAMPLE.size :] for note in notes_of(tmp_path / "run/0", Note.SAMPLE)}) == 40
    assert 20_000 <= min(event.ms for event in found if event.values[1]) <= 21_000
    assert (rings(found, 21, 40), rings(found, 41, 49)) == (0, 1)


@pytest.mark.long
def test_try_scores_faults_and_takes_a_state_as_normal_too(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    """The new state varies far more than the first, and has few samples. The fault between the two is still found."""
    states = [("idle", 30), ("rough", 30), ("broken", 10), ("idle", 10)]
    write_machine(tmp_path, states, {35_000: "normal", 65_000: "anomaly"})
    words = ["fleet", "try", str(tmp_path / "fleet.toml"), "--app", str(APP), "-o", str(tmp_path / "run"), "--json"]
    assert main(words) == 0
    told, said = capfd.readouterr()
    faults = json.loads(told)["boards"][0]["faults"]
    assert (faults["faults"], faults["faults_found"]) == (1, 1)
    assert faults["fault_windows_found"] == faults["fault_windows"] == 20
    assert 10 <= faults["false_windows"] <= 12, "the five seconds until the label"
    assert "30.00 s  board 0  anomaly, distance" in said and "1 label had no effect" in said and "AUC" in said
    assert main([*words, "--seconds", "15"]) == 0
    assert "still learning" in capfd.readouterr().err


@pytest.mark.slow
@needs_emulator
def test_an_emulated_board_finds_a_fault_with_the_same_bits(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    """On the emulator `try` fails unless every answer, with its distance, is that of the board on this machine."""
    write_machine(tmp_path, [("idle", 24), ("broken", 3)])
    places = ["--app", str(APP), "-o", str(tmp_path / "run")]
    assert main(["fleet", "try", str(tmp_path / "fleet.toml"), *places, "--on", "emu", "--json"]) == 0
    (board,) = json.loads(capfd.readouterr().out)["boards"]
    assert board["emulated"] and board["faults"]["normal_windows"] > 0
    assert [board["faults"][name] for name in ("faults_found", "fault_windows_found", "false_windows")] == [1, 6, 0]


@pytest.mark.long
def test_the_owner_fetches_the_limit_and_makes_a_board_start_again(tmp_path: Path) -> None:
    write_machine(tmp_path, [("idle", 30), ("busy", 40)])
    with open_air(tmp_path / "fleet.toml", tmp_path / "run", "fleet.home=show") as air:
        built, key = built_in(tmp_path / "run")
        fetcher, frames = Fetcher(key, {0}), list[bytes]()
        carry(air, fetcher, 1000)
        assert not fetcher.answers[0].weights.any()
        list(air.run(25_000))
        fetcher.answers.clear()
        carry(air, fetcher, 35_000)
        recalled = vars(recall(built)[0]) | {"features": b""}  # A board does not send its samples.
        np.testing.assert_equal(recalled, vars(fetcher.answers[0]))
        assert fetcher.answers[0].weights[-1] == len(fetcher.answers[0].labels) == 40
        air.owner = lambda _, frame: frames.append(frame)
        air.boards[0].coming.append(Owner(key).ask(0, fetcher.there[0], Ask.FORGET, bytes(2)))
        found = windows(air, 45)
        air.stop(air.boards[0])
        air.start(air.boards[0])
        found += windows(air, 69)
    assert rings(found, 36, 69) == 0 and 55_000 <= min(event.ms for event in found[2:] if event.values[1]) <= 57_000
    assert [board.difference for board in replay(built)] == [None]
    owner = Owner(key)
    told = [entry for frame in frames if (heard := owner.hear(0, frame)) for entry in heard.told]
    statuses = [Status.parse(entry.data) for entry in told if entry.kind is Note.STATUS]
    assert max(status.learning_s for status in statuses) == 20 and statuses[-1].learning_s == 0
    assert {entry.kind for entry in told} <= {None, Note.STATUS, Note.REPORT, Note.FORGOTTEN}, "samples stay on it"
    assert all(frame[1] < MessageType.SEGMENT for frame in frames)
