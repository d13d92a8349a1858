"""A stray press of the button, and a wrong key, in new projects."""

from __future__ import annotations

import shutil
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.link.broker import LocalBroker
from gossamer.starters import begin
from tests.fleet.sensing import RATE_HZ
from tests.fleet.traces.test_media_traces import write_wav
from tests.fleet.trial.test_first_lessons import clips, with_noise
from tests.link.test_mqtt import needs_mosquitto
from tests.messages import mentions

pytestmark = pytest.mark.long


@pytest.fixture(autouse=True)
def in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def test_stray_presses_leave_a_typed_command_working_and_long_presses_undo_them(gossamer_fleet, tmp_path):
    begin(tmp_path / "lamp", "words")
    for word in "computer", "jarvis", "snowboy":
        write_wav(tmp_path / f"{word}.wav", with_noise(np.pad(clips(word)[0], RATE_HZ // 4)), RATE_HZ)
    fleet = gossamer_fleet(tmp_path / "lamp/words.toml", boards=2, set={"fleet.classes": ["computer", "view glass"]})
    pressed, other = fleet.boards
    for word in "jarvis", "snowboy":
        fleet.run(4)
        pressed.press()
        fleet.run(0.8)
        pressed.play(tmp_path / f"{word}.wav")
        pressed.expect_log("nothing like its text", within_s=6)
    fleet.run(4)
    other.play(tmp_path / "computer.wav")
    other.expect_class("computer", within_s=5)
    for outcome in "is undone", "is undone", "no lesson to undo":
        pressed.press(hold_s=2.2)
        pressed.expect_log(outcome, within_s=4)


def test_a_very_long_press_undoes_a_lesson_of_the_starter_sensor(gossamer_fleet, tmp_path):
    begin(tmp_path / "doors", "sensor")
    fleet = gossamer_fleet(tmp_path / "doors/door.toml")
    untaught = fleet.boards[3]
    fleet.run(5)
    untaught.press()
    fleet.run(2)
    for outcome in "is undone", "no lesson to undo":
        untaught.press(hold_s=4.2)
        untaught.expect_log(outcome, within_s=6)


@needs_mosquitto
@pytest.mark.realtime
def test_forgetting_with_the_key_of_another_fleet_names_the_key(capfd):
    begin(Path("lamp"), "words")
    for out in "ours", "theirs":
        assert main(["fleet", "build", "lamp/words.toml", "-o", out]) == 0
    shutil.copyfile("theirs/fleet.key", "ours/fleet.key")
    capfd.readouterr()
    with LocalBroker(Path("broker.log").resolve()) as broker:
        assert main(["fleet", "forget", "ours", "0", "--broker", str(broker.address), "--timeout", "1"]) == 2
    said = capfd.readouterr().err
    assert mentions(said, "fleet.key", "another fleet") and "online" not in said
