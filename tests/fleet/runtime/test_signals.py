"""The firmware's LED signals and actions, on boards that run on the PC."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache
from itertools import pairwise
from pathlib import Path

import numpy as np
import pytest

from gossamer.fleet.trial.on_emulator import EmulatedAir
from gossamer.fleet.twin.boards import Air, Event, build_board
from gossamer.spec.constants import Block
from gossamer.spec.image import build_image, pack_block, parse_image
from gossamer.spec.spotting import UNKNOWN
from tests.fleet.sensors import parts_of
from tests.fleet.trial.test_commands import needs_emulator

pytestmark = pytest.mark.long

RATE_HZ = 50
CUE, STORED, REFUSED, NEIGHBOUR, CLASS, ALARM = range(1, 7)  # as in gossamer.h
TEACH_SHAKEN, TEACH_NONSENSE, TEACH_QUIET = range(3)  # the pins of signals_app.c
FRONT = 'front = { kind = "motion", channels = 1, rate_hz = 50, window = 64, step = 16 }'
EVENTS = f"""
name = "shaker"
[model]
kind = "examples"
[fleet]
classes = ["quiet", "shaken"]
{FRONT}
background = "quiet"
"""
STATES = EVENTS.replace('background = "quiet"', 'labels = "state"')
ALARMS = f'name = "shaker"\n[fleet]\nlearn_normal_s = 20\nhold_s = 1\n{FRONT}\n'


@dataclass
class Life:
    """What happens to one board: when it is shaken, and when which pin is pressed, in seconds."""

    shakes: Sequence[tuple[float, float]] = ()
    presses: Mapping[float, int] = field(default_factory=dict)


def write_shaker(folder: Path, text: str, seconds: int, lives: Sequence[Life]) -> Path:
    (folder / "traces").mkdir(parents=True)
    time_s = np.arange(seconds * RATE_HZ) / RATE_HZ
    for board, life in enumerate(lives):
        values = np.random.default_rng(board).normal(0, 20, len(time_s))
        pins = np.ones((3, len(time_s)), int)
        for begin_s, end_s in life.shakes:
            values += np.where((begin_s <= time_s) & (time_s < end_s), 3000 * np.sin(RATE_HZ * time_s), 0)
        for at_s, pin in life.presses.items():
            pins[pin, (at_s <= time_s) & (time_s < at_s + 0.1)] = 0
        rows = np.column_stack([1000 * time_s, values, *pins]).round()
        np.savetxt(folder / f"traces/{board}.csv", rows, "%d", ",", header="ms,z,gpio0,gpio1,gpio2", comments="")
    (folder / "fleet.toml").write_text(text)
    return folder / "fleet.toml"


@cache
def _program() -> Path:
    return build_board(Path(__file__).with_name("signals_app.c"))


def open_shaker(folder: Path, text: str, seconds: int, *lives: Life) -> Air:
    _, *parts = parts_of(write_shaker(folder, text, seconds, lives), folder / "run")
    return Air(_program(), *parts)


def live(folder: Path, text: str, seconds: int, *lives: Life) -> list[Event]:
    with open_shaker(folder, text, seconds, *lives) as air:
        return list(air.run(1000 * seconds))


def switches(events: Sequence[Event], board: int, pin: int) -> list[tuple[float, bool]]:
    """Return when a pin was driven, and whether high."""
    return [(e.ms / 1000, e.values[2]) for e in events if (e.board, e.kind, e.values[0]) == (board, "O", pin)]


def levels(events: Sequence[Event], board: int, pin: int) -> str:
    return "".join("1" if is_high else "0" for _, is_high in switches(events, board, pin))


def lights(events: Sequence[Event], board: int) -> list[tuple[int, int, str]]:
    """Return the time in ms, the signal and the colour of each change of a board's LED."""
    texts = [(e.ms, e.values[0].split()) for e in events if e.board == board and e.kind == "T"]
    return [(ms, int(words[2]), words[3]) for ms, words in texts if words[1] == "light:"]


def signals(events: Sequence[Event], board: int) -> list[int]:
    changes = [0, *(signal for _, signal, _ in lights(events, board))]
    return [now for before, now in pairwise(changes) if now not in (0, before)]


def flashes(events: Sequence[Event], board: int, signal: int, until_s: float = 1000) -> list[tuple[int, str]]:
    """Return the length in ms and the colour of each flash of a signal."""
    return [
        (end_ms - ms, colour)
        for (ms, shown, colour), (end_ms, _, _) in pairwise(lights(events, board))
        if shown == signal and colour != "000000" and ms < 1000 * until_s
    ]


def action(pin: int, *lines: str) -> str:
    return "\n".join(["[[fleet.actions]]", f"pin = {pin}", *lines, ""])


# Both boards feel every shake. Board 0 is taught those at 6.5 s and 13 s, and the last two are commands.
SHAKES = [(at_s, at_s + 0.3) for at_s in (6.5, 13, 20, 26)]
LESSONS = {2: TEACH_QUIET, 6: TEACH_SHAKEN, 12.5: TEACH_SHAKEN, 30: TEACH_NONSENSE}
ACTIONS = (
    action(4, 'toggle = "shaken"')
    + action(5, 'pulse = "shaken"', "pulse_s = 0.73", "active_low = true")
    + action(6, 'on = "shaken"', "boards = [1, 7]")
    + action(6, 'off = "shaken"', 'start = "on"', "boards = 0")
    + action(7, 'pulse = "shaken"', "pulse_s = 7")
)


@pytest.fixture(scope="module")
def evening(tmp_path_factory: pytest.TempPathFactory) -> list[Event]:
    return live(tmp_path_factory.mktemp("evening"), EVENTS + ACTIONS, 36, Life(SHAKES, LESSONS), Life(SHAKES))


def test_classes_switch_the_pins_of_their_boards_from_the_safe_state(evening: list[Event]) -> None:
    for board in (0, 1):
        assert [levels(evening, board, pin) for pin in (4, 5, 7)] == ["010", "10101", "0110"]
        assert {switches(evening, board, pin)[0][0] for pin in (4, 5, 6, 7)} == {0}
        _, (on_s, _), (off_s, _), *_ = switches(evening, board, 5)
        assert 20 < on_s < 22 and off_s - on_s == pytest.approx(0.73)
        *_, (again_s, _), (end_s, _) = switches(evening, board, 7)
        assert end_s - again_s == pytest.approx(7)
    assert (levels(evening, 0, 6), levels(evening, 1, 6)) == ("100", "011")


def test_a_lesson_switches_nothing_although_both_boards_recognize_it(evening: list[Event]) -> None:
    recognized = {e.board for e in evening if e.kind == "W" and e.more[2] != UNKNOWN and 13_000 < e.ms < 14_500}
    assert recognized == {0, 1}
    assert not [e for e in evening if e.kind == "O" and 0 < e.ms < 20_000]


def test_the_led_tells_each_lesson_and_class_once(evening: list[Event]) -> None:
    assert signals(evening, 0) == [STORED, CUE, STORED, CUE, STORED, CLASS, CLASS, REFUSED]
    assert signals(evening, 1) == [NEIGHBOUR] * 3 + [CLASS] * 2


def test_the_signals_differ_in_rhythm_and_not_only_in_colour(evening: list[Event]) -> None:
    assert flashes(evening, 0, CUE) == [(2000, "ffffff")] * 2
    assert flashes(evening, 0, STORED) == [(900, "00ff00")] * 3
    assert flashes(evening, 0, REFUSED) == [(60, "ff0000")] * 8
    assert flashes(evening, 0, CLASS, until_s=25) == [(180, "ffffff")] * 2  # "shaken" is the second class
    assert flashes(evening, 1, NEIGHBOUR) == [(120, "0000ff"), (600, "0000ff")] * 3


def test_events_come_in_the_order_of_their_times(evening: list[Event]) -> None:
    assert all(first.ms <= second.ms for first, second in pairwise(evening))


@needs_emulator
def test_an_emulated_processor_announces_a_cue_with_the_same_frames(tmp_path: Path) -> None:
    file = write_shaker(tmp_path, EVENTS + ACTIONS, 5, [Life([(2, 2.3)], {1.5: TEACH_SHAKEN})])
    _, *parts = parts_of(file, tmp_path / "run")
    with EmulatedAir(_program(), *parts) as air:
        assert signals(list(air.run(5000)), 0) == [CUE, STORED]


def test_a_catch_up_is_one_signal(tmp_path: Path) -> None:
    with open_shaker(tmp_path, STATES, 60, Life(presses=dict.fromkeys(range(2, 38), TEACH_QUIET)), Life()) as air:
        air.stop(air.boards[1])
        list(air.run(40_000))
        air.start(air.boards[1])
        events = list(air.run(60_000))
    assert signals(events, 1) == [NEIGHBOUR] and flashes(events, 1, NEIGHBOUR) == [(120, "0000ff"), (600, "0000ff")]


def test_switching_on_ends_a_pulse_so_that_the_output_stays_on(tmp_path: Path) -> None:
    lamp = action(4, 'pulse = "shaken"', 'on = "quiet"', "pulse_s = 8")
    events = live(tmp_path, STATES + lamp, 34, Life([(4, 12), (18, 21)], {2: TEACH_QUIET, 6: TEACH_SHAKEN}))
    assert [is_high for at_s, is_high in switches(events, 0, 4) if at_s > 18] == [True, True]


FOLLOWING = (
    action(4, 'during = "shaken"')
    + action(5, 'on = "quiet"', 'off = "shaken"')
    + action(6, 'pulse = "quiet"')
    + action(7, 'toggle = "shaken"')
)


@pytest.mark.parametrize("hold", ["", "hold_s = 1\n"])
def test_pins_follow_states_but_neither_a_lesson_nor_a_restart_is_news(hold: str, tmp_path: Path) -> None:
    life = Life([(4, 12), (18, 24), (30, 38)], {2: TEACH_QUIET, 6: TEACH_SHAKEN, 29.5: TEACH_SHAKEN})
    with open_shaker(tmp_path, STATES + hold + FOLLOWING, 52, life) as air:
        list(air.run(17_000))
        used = list(air.run(29_000))
        taught = list(air.run(38_000))
        air.stop(air.boards[0])
        air.ms = 44_000
        air.start(air.boards[0])
        restarted = list(air.run(52_000))
    assert [levels(used, 0, pin) for pin in (4, 5, 6)] == ["10", "01", "10"] and len(levels(used, 0, 7)) == 1
    # The lesson ends at 31.5 s, and the mute 1.25 windows and two steps later.
    assert [levels(taught, 0, pin) for pin in (4, 5, 6, 7)] == ["1", "0", "", ""]
    assert 33.74 <= switches(taught, 0, 4)[0][0] < 34.1
    assert [levels(restarted, 0, pin) for pin in (4, 5, 6, 7)] == ["0", "01", "0", "0"]


def test_an_anomaly_lights_the_led_and_switches_a_siren_for_as_long_as_it_lasts(tmp_path: Path) -> None:
    actions = action(4, 'during = "anomaly"') + action(5, 'pulse = "anomaly"') + action(6, 'pulse = "normal"')
    events = live(tmp_path, ALARMS + actions, 48, Life([(30, 38)], {44: TEACH_QUIET}))
    _, (on_s, _), (off_s, _) = switches(events, 0, 4)
    assert 31 <= on_s < 33 and 39 <= off_s < 42
    assert [levels(events, 0, pin) for pin in (4, 5, 6)] == ["010"] * 3
    assert signals(events, 0) == [ALARM, STORED]
    assert flashes(events, 0, ALARM) == [(pytest.approx(1000 * (off_s - on_s), abs=20), "ff0000")]


@pytest.mark.parametrize(
    "rows",
    [
        "0400 0000 00000000 0006 0000",  # an unknown effect
        "0410 0000 00000000 0001 0000",  # an unknown flag
        "040a 0000 00000000 0001 0000",  # two starts
        "0404 0000 00000000 0005 0000",  # a shared output that follows a state
        "0404 0100 00000000 0900 0001" * 17,  # too many shared outputs, of another board
        "4000 0000 00000000 0001 0000",  # pin 64
        "0400 0000 00000000 0004 0000",  # a pulse without a length
        "0400 0200 00000000 0001 0000",  # a row that is cut short
        "0400 0000 00000000 0001 0000" * 2,  # a pin twice
        "".join(f"{pin:02x}00 0000 00000000 0001 0000" for pin in range(17)),
    ],
)
def test_a_board_refuses_an_invalid_block_and_drives_no_pin(rows: str, tmp_path: Path) -> None:
    _, image, *parts = parts_of(write_shaker(tmp_path, EVENTS, 8, [Life()]), tmp_path / "run")
    old = parse_image(image)
    blocks = b"".join(pack_block(*block) for block in (old.blocks | {Block.ACTIONS: bytes.fromhex(rows)}).items())
    with Air(_program(), build_image(old.config, old.test_x, old.test_y, old.given, blocks), *parts) as air:
        assert {event.kind for event in air.run(500)} == {"T", "X"}
