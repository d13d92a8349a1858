"""In the trial of a sketch, the firmware has derived numbers, and the user addresses boards by their position."""

import json

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.protocol.journal import CHAPTER
from gossamer.fleet.protocol.numbers import derived_ids
from gossamer.fleet.replay.replay import replay
from gossamer.fleet.trial.what_if import History
from gossamer.spec.constants import Note
from tests.fleet.runtime.test_rows import APP, TABLE, write_fleet
from tests.fleet.sensors import notes_of
from tests.fleet.trial.test_commands import needs_emulator
from tests.messages import mentions

FIRST = 2882171086 % 65534  # ESPHome's fnv1a_32bit_hash("f412fa000001")
PERIODIC = "--set=model.bursts=false"


@pytest.fixture
def run_trial(tmp_path, capfd):
    """Two boards are taught one class each, and a third is not taught."""
    lines = TABLE.splitlines(keepends=True)
    tables = {name: "".join([lines[0], *lines[first:81:2]]) for name, first in (("low", 1), ("high", 2))}
    fleet = write_fleet(tmp_path, "features = 3\ntraces = { untaught = 1 }", **tables)

    def run(*options):
        assert main(["fleet", "try", str(fleet.path), "-o", str(tmp_path / "run"), "--json", "-v", *options]) == 0
        printed = capfd.readouterr()
        return json.loads(printed.out), printed.err, FleetFolder.read(tmp_path / "run")

    return run


def firmware_numbers(folder):
    return [CHAPTER.unpack_from(notes_of(folder.path / str(board), Note.CHAPTER)[0])[0] for board in range(3)]


def test_a_sketch_learns_and_replays_with_derived_numbers(run_trial):
    result, printed, folder = run_trial("--set=link.loss=0.05")
    numbers = firmware_numbers(folder)
    assert numbers[0] == FIRST and len(set(numbers)) == 3 and min(numbers) >= 64
    (line,) = (line for line in printed.splitlines() if "addresses" in line)
    assert mentions(line, *(f"board {board} is {number}" for board, number in enumerate(numbers)))
    assert [(board["told"], board["right"]) for board in result["boards"]] == [(32, 16), (32, 16), (0, 16)]
    assert "board 2  burst 1" in printed
    *teachers, _ = replayed = replay(folder)
    assert [(board.node, board.foreign, board.difference) for board in replayed] == [(n, 0, None) for n in range(3)]
    assert all(board.rounds > 0 and board.confirmed > 0 for board in teachers)


def test_the_reach_of_a_trial_names_positions(run_trial):
    result, *_ = run_trial("--set=fleet.trial.reach=[[0, 1]]")
    assert [board["right"] == 16 for board in result["boards"]] == [True, True, False]


@pytest.mark.parametrize("options", [[f"--app={APP}"], [PERIODIC, "--set=fleet.links=[[0, 1], [1, 2]]"]])
def test_boards_count_from_0_with_an_application_or_if_the_file_names_them(options, run_trial):
    _, printed, folder = run_trial("--seconds=5", *options)
    assert firmware_numbers(folder) == [0, 1, 2] and "addresses" not in printed


@pytest.mark.long
def test_the_history_of_a_periodic_sketch_is_computed_again(run_trial):
    result, _, folder = run_trial(PERIODIC, "--set=fleet.trial.timed=false")  # A history has no delays.
    assert firmware_numbers(folder)[0] == FIRST and result["esp_now"]["messages"] > 0
    weights, _ = History(folder).train(folder.fleet, folder.fleet.own.seed)
    assert np.array_equal(weights[0], replay(folder)[0].weights)


@pytest.mark.long
@needs_emulator
def test_emulated_doubles_have_the_same_numbers(run_trial):
    result, _, folder = run_trial("--on=emu")
    assert firmware_numbers(folder)[0] == FIRST and result["boards"][2]["right"] == 16


def test_many_boards_have_different_numbers():
    assert len(set(derived_ids(2000))) == 2000
