"""Boards get by on a radio that loses packets, and say so if it does not work."""

from __future__ import annotations

from pathlib import Path

import pytest

from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.image import build_fleet_image
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.twin.boards import Air, build_board
from gossamer.fleet.twin.radio.espnow import loses_packet
from tests.arduino.fleets import WIDE
from tests.fleet.runtime.test_rows import idle_trace

APP = Path(__file__).with_name("weak_radio_app.c")


def two_boards(folder: Path) -> Air:
    (folder / "wide.toml").write_text(WIDE)
    fleet = load_fleet(folder / "wide.toml")
    traces = [idle_trace(name, fleet) for name in "01"]
    return Air(build_board(APP), build_fleet_image(fleet), bytes(32), traces, folder / "run")


def log_of_pupil(air: Air, ms: int) -> str:
    return "\n".join(event.text for event in air.run(air.ms + ms) if event.kind == Line.TEXT and event.board == 1)


def teach_first_alone(air: Air, monkeypatch: pytest.MonkeyPatch) -> None:
    for board in air.boards:
        air.stop(board)
    with monkeypatch.context() as patch:
        patch.setenv("TEACHES", "1")
        air.start(air.boards[0])
    log_of_pupil(air, 40_000)


@pytest.mark.parametrize(("length", "arriving"), [(100, 0.8), (1024, 0.8**5)])
def test_a_frame_needs_all_its_packets(length: int, arriving: float) -> None:
    lost = sum(loses_packet(number.to_bytes(4) + bytes(length - 4), 1, 0.2) for number in range(2000))
    assert 1 - lost / 2000 == pytest.approx(arriving, abs=0.04)


@pytest.mark.long
def test_a_new_board_answers_within_two_minutes_with_half_of_all_packets_lost(tmp_path, monkeypatch):
    with two_boards(tmp_path) as air:
        teach_first_alone(air, monkeypatch)
        air.packet_loss = 0.5
        air.start(air.boards[1])
        assert "class 1" in log_of_pupil(air, 120_000)


@pytest.mark.long
def test_a_board_that_is_not_heard_says_so_once_and_counts_no_peer(tmp_path, monkeypatch):
    with two_boards(tmp_path) as air:
        teach_first_alone(air, monkeypatch)
        air.unheard.add((1, 0))
        air.start(air.boards[1])
        log = log_of_pupil(air, 400_000)
        assert log.count("no board hears it") == 1 and "peers 1" not in log
        air.unheard.clear()
        assert "class 1, peers 1" in log_of_pupil(air, 130_000)


@pytest.mark.long
def test_a_result_that_cannot_be_fetched_is_reported_once(tmp_path, monkeypatch):
    with two_boards(tmp_path) as air:
        teach_first_alone(air, monkeypatch)
        air.fate = lambda frame: [frame] if len(frame) < 200 else []  # Only the pieces of the weights are longer.
        air.start(air.boards[1])
        assert log_of_pupil(air, 600_000).count("cannot be fetched") == 1
