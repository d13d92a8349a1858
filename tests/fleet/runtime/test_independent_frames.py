"""Fleets whose frames are independent: in bursts and in periodic rounds, on a radio that loses and reorders frames."""

import random

import pytest

from gossamer.cli import main
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.replay.replay import replay
from gossamer.spec.constants import MessageType, Note
from gossamer.spec.messages import Metrics
from tests.fleet.sensors import notes_of, open_air, write_fleet
from tests.fleet.trial.test_commands import needs_emulator

INDEPENDENT = "policy.frames=independent"
MANY_FRAMES = "policy.name=dpsgd", "policy.bits=32", "link.mtu_bytes=710", "model.layers=[17, 64, 2]"
FRUGAL = 'boards.groups=[{nodes = "0", frugal = true}]'


def run_on_a_bad_radio(folder, *options):
    """Let two teachers share while a third of their frames are lost, and the rest arrive in any order."""
    draw = random.Random(1)
    file = write_fleet(folder, 60, labelled=(0, 1), boards=2, lessons=4)
    with open_air(file, folder / "run", *MANY_FRAMES, *options) as air:
        air.fate = lambda frame: [] if frame[1] == MessageType.SEGMENT and draw.random() < 1 / 3 else [frame]
        while air.ms < 75_000:
            list(air.run(air.ms + 500))
            for board in air.boards:
                draw.shuffle(board.coming)
    reports = [Metrics.parse(data).words for data in notes_of(folder / "run" / "0", Note.REPORT)]
    return {name: sum(words[name] for words in reports) for name in ("messages_merged", "dropped_malformed")}


@pytest.mark.long(after=1)
@pytest.mark.parametrize("options", [["model.bursts=true"], [], [FRUGAL]], ids=["bursts", "periodic", "frugal"])
def test_boards_merge_what_arrives_and_their_journals_replay(options, tmp_path):
    joined = run_on_a_bad_radio(tmp_path / "joined", *options)
    independent = run_on_a_bad_radio(tmp_path / "independent", *options, INDEPENDENT)
    assert independent["messages_merged"] > 5 * joined["messages_merged"]
    assert independent["dropped_malformed"] == 0
    for board in replay(FleetFolder.read(tmp_path / "independent" / "run")):
        assert board.difference is None and board.rounds > 5


@pytest.mark.long
def test_a_neighbour_with_joined_frames_is_reported_with_the_fix(tmp_path):
    file = write_fleet(tmp_path, 80, labelled=(0, 1), boards=2, lessons=4)
    with open_air(file, tmp_path / "joined", *MANY_FRAMES):
        image = FleetFolder.read(tmp_path / "joined").image
    with open_air(file, tmp_path / "run", *MANY_FRAMES, INDEPENDENT) as air:
        list(air.run(1000))
        air.stop(air.boards[1])
        (air.boards[1].folder / "experiment.bin").write_bytes(image)
        air.start(air.boards[1])
        events = list(air.run(90_000))
    assert any(event.board == 0 and "give all boards the same image" in str(event.values) for event in events)


@pytest.mark.long
@needs_emulator
def test_emulated_boards_have_the_same_bits(tmp_path):
    file, run = write_fleet(tmp_path, 110, labelled=(0, 1), lessons=4), tmp_path / "run"
    options = INDEPENDENT, "model.bursts=true", "model.layers=[17, 64, 2]", "link.mtu_bytes=710", "link.loss=0.2"
    command = ["fleet", "try", str(file), "--app", str(tmp_path / "main.c"), "-o", str(run), "--on=emu"]
    assert main([*command, *(f"--set={option}" for option in options)]) == 0
    assert notes_of(run / "1", Note.FRAME)
