"""The twin in which the radio and the flash take time, and in which not every board hears every other."""

from __future__ import annotations

import json
import re
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from gossamer import RunningFleet
from gossamer.cli import main
from gossamer.errors import GossamerError
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.esp_idf.sdkconfig import INBOX, RadioOptions
from gossamer.fleet.twin.radio.espnow import RadioModel, Work
from gossamer.spec.constants import Note
from gossamer.spec.wire import Header
from gossamer.starters import begin
from tests.fleet.sensors import notes_of, write_fleet
from tests.fleet.twin.test_espnow import MTU, STALL, message
from tests.messages import mentions

Start = Callable[..., RunningFleet]
POLLING = Path(__file__).parents[3] / "examples/door/main"


def model(boards: int, *unheard: tuple[int, int]) -> RadioModel:
    return RadioModel(RadioOptions(True, 12, 4, Path("sdkconfig")), boards, MTU, 2, unheard)


def arrivals_ms(radio: RadioModel, work: dict[int, list[Work]], until_ms: int) -> list[tuple[int, int]]:
    """Give each work to the model in its millisecond. Return when each frame arrives, and its sender."""
    found = []
    for ms in range(until_ms):
        radio.step({board: [done for done in own if done.ms == ms] for board, own in work.items()}, ms)
        found += [(ms, Header.of(frame).src) for _, _, frame in radio.take_arrivals()]
    return found


def test_a_frame_arrives_after_its_airtime_and_holds_its_sender_until_then() -> None:
    """A full frame has four fragments of 9.346 ms, and one of 5.014 ms."""
    radio = model(2)
    assert arrivals_ms(radio, {0: [], 1: message(1, 1)}, 30) == [] and radio.senders == {1}
    radio.step({0: [], 1: []}, 42)
    assert radio.take_arrivals() == []
    radio.step({0: [], 1: []}, 43)
    assert [board for board, _, _ in radio.take_arrivals()] == [0] and radio.senders == set()


def test_a_later_sender_takes_turns_with_a_long_message() -> None:
    """Its five fragments each wait for at most one of the other's, so it needs 42 to 90 ms instead of a second."""
    found = arrivals_ms(model(4, (1, 0)), {0: [], 1: message(1, 25), 2: message(2, 1, ms=100), 3: []}, 1200)
    ((ms, sender),) = found  # Board 0 does not hear board 1, whose frames still take the channel.
    assert sender == 2 and 100 + 75 < ms <= 100 + 90


def test_losses_are_counted_across_steps() -> None:
    radio = model(2)
    singles = [work for seq in range(14) for work in message(1, 1, seq)]
    assert len(arrivals_ms(radio, {0: [STALL._replace(flash_us=700_000)], 1: singles}, 1200)) == 12
    assert (radio.report().messages, radio.report().lost[INBOX]) == (14, 2)


def test_a_board_without_power_sends_no_more() -> None:
    radio = model(2)
    assert len(arrivals_ms(radio, {0: [], 1: message(1, 10)}, 100)) == 2
    radio.switch_off(1)
    radio.step({0: []}, 1000)
    assert radio.take_arrivals() == []


def test_the_load_is_that_of_the_busiest_minute() -> None:
    """Ten frames take 0.424 s."""
    radio = model(2)
    for number, second in enumerate((0, 100, 130, 159, 200)):
        radio.step({0: [], 1: message(1, 10, 10 * number, 1000 * second)})
    assert radio.report().load == pytest.approx(3 * 0.424 / 60, rel=1e-3)


def test_the_options_say_who_hears_whom(tmp_path: Path) -> None:
    file = write_fleet(tmp_path, 1, ())

    def unheard(table: str) -> set[tuple[int, int]]:
        return load_fleet(file, [f"fleet.trial={{{table}}}"]).own.trial.unheard(3)

    assert unheard("") == set()
    assert unheard("one_way=[[0,1]]") == {(1, 0)}
    assert unheard("reach=[[0,1]],one_way=[[1,2]]") == {(0, 2), (2, 0), (2, 1)}
    for table, words in ("reach=[[1,1]]", "itself"), ("one_way=[[0,1],[1,0]]", "both directions"):
        with pytest.raises(GossamerError, match=words):
            unheard(table)


def test_only_links_in_both_directions_join_boards_into_a_group(tmp_path: Path) -> None:
    file = write_fleet(tmp_path, 1, ())
    for table, groups in ("one_way=[[0,1]]", [[0, 1, 2]]), ("reach=[[0,1]],one_way=[[1,2]]", [[0, 1], [2]]):
        assert load_fleet(file, [f"fleet.trial={{{table}}}"]).own.trial.groups(3) == groups


def senders_heard(fleet: RunningFleet, board: int) -> set[int]:
    return {Header.of(frame).src for frame in notes_of(fleet.folder / str(board), Note.FRAME)}


@pytest.mark.long(after=1)
@pytest.mark.parametrize("is_timed", [True, False])
def test_boards_get_frames_only_from_those_that_they_hear(
    is_timed: bool, gossamer_fleet: Start, tmp_path: Path
) -> None:
    file = write_fleet(tmp_path, 12, (0, 1, 2), boards=3)
    (tmp_path / "sdkconfig.defaults").write_text("CONFIG_GOSSAMER_RADIO=y\n")
    options = {"fleet.trial.timed": is_timed, "fleet.trial.reach": [[0, 1], [1, 2]], "fleet.round_every_s": 3}
    fleet = gossamer_fleet(file, app=tmp_path / "main.c", set=options)
    fleet.run(1)
    fleet.boards[2].radio_off(to=fleet.boards[1])
    fleet.run(14)
    assert [senders_heard(fleet, board) for board in range(3)] == [{1}, {0}, {1}]
    assert 0 < fleet.channel_load < 0.2


def tried(file: Path, capfd: pytest.CaptureFixture[str], *words: str) -> tuple[int, dict[str, Any], str]:
    code = main(["fleet", "try", str(file), "-o", str(file.parent / "run"), "--json", *words])
    out, err = capfd.readouterr()
    return code, json.loads(out) if out else {}, err


@pytest.mark.long
def test_an_overloaded_channel_slows_timed_boards_and_can_fail_a_job(
    tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    """A round is due every second, but the messages of three boards need the channel for longer."""
    file = write_fleet(tmp_path, 30, (0, 1, 2), boards=3)
    (tmp_path / "sdkconfig.defaults").write_text("CONFIG_GOSSAMER_RADIO=y\n")
    words = [f"--app={tmp_path / 'main.c'}", "--set=model.layers=[17,200,2]", "--set=fleet.round_every_s=1"]
    words += ["--set=policy.name=dfa", "--set=policy.bits=32"]
    code, untimed, said = tried(file, capfd, *words)
    assert code == 0 and untimed["esp_now"]["load"] > 1.5 and mentions(said, "overloaded", "timed = true")
    code, timed, said = tried(file, capfd, *words, "--set=fleet.trial.timed=true", "--max-channel-load=0.25")
    assert code == 4 and 0.25 < timed["esp_now"]["load"] <= 1 and mentions(said, "failed", "--max-channel-load")
    assert timed["esp_now"]["longest_wait_s"] < untimed["esp_now"]["longest_wait_s"] / 3
    assert timed["boards"][0]["rounds"] < 0.7 * untimed["boards"][0]["rounds"]
    assert main(["fleet", "replay", str(tmp_path / "run")]) == 0
    capfd.readouterr()
    code, _, said = tried(file, capfd, *words, "--set=fleet.trial.reach=[[0,3]]")
    assert code == 2 and mentions(said, "board 3", "0 to 2")


@pytest.mark.long
def test_erases_cost_a_polled_sensor_windows_but_not_the_starter(
    tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    begin(tmp_path / "doors", "sensor")
    file = tmp_path / "doors/door.toml"

    def outcome(*words: str) -> tuple[int, int, int, str]:
        code, found, said = tried(file, capfd, "--seconds=80", "--max-gaps=0", *words)
        gaps, windows = (sum(board[key] for board in found["boards"]) for key in ("gaps", "windows"))
        return code, gaps, windows, said

    code, gaps, all_windows, said = outcome(f"--app={POLLING}", "--set=fleet.trial.timed=false")
    assert code == 4 and gaps > 0 and mentions(said, "would leave", "read_block", "timed = true")
    code, gaps, windows, _ = outcome(f"--app={POLLING}")
    assert code == 4 and gaps > 0 and windows < all_windows - 10
    for device in "mpu6050", "none":  # A FIFO starts later, which may cost each of the four boards its last window.
        code, gaps, windows, said = outcome(f"--set=fleet.device={{kind='{device}'}}")
        assert (code, gaps) == (0, 0) and windows >= all_windows - 4 and "warning" not in said


def test_a_terminal_shows_progress_unless_logs_are_asked_for(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    file = write_fleet(tmp_path, 8, (0,), boards=1)

    def printed(*words: str) -> str:
        assert (
            main(["fleet", "try", str(file), f"--app={tmp_path / 'main.c'}", "-o", str(tmp_path / "run"), *words]) == 0
        )
        return capsys.readouterr().out

    piped = printed()
    assert "label: shaken" in piped and "\r" not in piped
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    shown = printed()
    assert "label: shaken" not in shown and re.search(r"\r +\d+%  \d of 7 s", shown) and "--logs" in shown
    assert shown.partition("predictions are scored")[2] == piped.partition("predictions are scored")[2] != ""
    assert printed("--logs") == piped
