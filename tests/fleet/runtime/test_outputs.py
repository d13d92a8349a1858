"""Shared and restored outputs (SPEC.md 15.23), on boards that recognize any class at will."""

from __future__ import annotations

import hmac
import random
import struct
import zlib
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

import pytest

from gossamer.fleet.image.image import data_key
from gossamer.spec.constants import AEAD_TAG_BYTES, HEADER_BYTES, TAG_BYTES, MessageType, Trouble
from tests.builds import both_builds
from tests.fleet.sharing import ENVELOPE_BYTES, House
from tests.messages import mentions

pytestmark = both_builds

ON, OFF, TOGGLE, RING = range(4)
LAMP_PIN = 4
BELL_PIN = 5
LAMP = 'pin = 4, on = "a", off = "b", toggle = "c"'
LASTING_LAMP = LAMP + ', start = "last"'
BELL = 'pin = 5, pulse = "d"'
OUTPUT_RECORD = 24


class Drive(NamedTuple):
    pin: int
    level: int
    cause: int
    ms: int


class Home(House):
    """Boards with outputs. As on a chip, each start has a new nonce and a clock that begins at 0."""

    def wire(self, *actions: str, shared: bool = True) -> None:
        tables = ", ".join(f"{{{action}}}" for action in actions)
        self.build(f"fleet.actions=[{tables}]", f"fleet.share_outputs={str(shared).lower()}", "fleet.keep=20")

    def start(self, *boards: int, for_ms: int = 3000, uptime_ms: int = 0) -> None:
        for board in boards:
            self.say("nonce", board)
            self.say("uptime", board, uptime_ms)
            self.on(board)
        self.run(for_ms)

    def hear(self, board: int, label: int, for_ms: int = 3000) -> None:
        self.say("recognize", board, label)
        self.run(for_ms)

    def drives(self, board: int, pin: int) -> list[Drive]:
        return [Drive(*map(int, line.split()[1:])) for line in self.logs[board] if line.startswith(f"pin {pin} ")]

    def levels(self, board: int, pin: int = LAMP_PIN) -> str:
        return "".join(str(drive.level) for drive in self.drives(board, pin))

    def frames_for(self, board: int) -> list[str]:
        return [line.split()[1] for line in self.logs[board] if line.startswith("frame ")]

    def deliver(self, board: int, frames: list[str]) -> None:
        for frame in frames:
            self.say("deliver", board, frame)


@pytest.fixture
def home(request: pytest.FixtureRequest, sanitize: bool, tmp_path: Path) -> Iterator[Home]:
    made = Home(tmp_path, getattr(request, "param", "examples"), sanitize=sanitize)
    made.wire(LAMP, BELL)
    made.say("tap", int(MessageType.OUTPUTS))
    yield made
    made.close()


@pytest.mark.parametrize("home", ["examples", "network", "means"], indirect=True)
def test_a_command_switches_the_board_that_has_the_lamp_unless_it_is_not_shared(home: Home) -> None:
    home.wire(BELL + ", shared = false", LAMP + ", boards = 2")
    home.start(0, 1, 2)
    for board, label in (0, ON), (1, OFF), (0, TOGGLE), (0, RING):
        home.hear(board, label, 30)
    assert [home.levels(board) for board in range(3)] == ["", "", "0101"]
    assert [home.levels(board, BELL_PIN) for board in range(3)] == ["01", "0", "0"]
    assert not any(home.state(board).trouble for board in range(3))


def test_a_fleet_that_does_not_share_sends_no_command(home: Home) -> None:
    home.wire(LASTING_LAMP, shared=False)
    home.start(0, 1)
    home.hear(0, ON, 20_000)
    assert (home.levels(0), home.levels(1), home.frames_for(1)) == ("01", "0", [])


@pytest.mark.parametrize("apart_ms", [0, 10, 400])
@pytest.mark.parametrize("order", [(0, 1, 2), (2, 1, 0)])
def test_what_several_boards_hear_is_done_once(home: Home, order: tuple[int, ...], apart_ms: int) -> None:
    home.start(0, 1, 2, 3)
    for label in TOGGLE, TOGGLE, TOGGLE, RING:
        for board in order:
            home.hear(board, label, apart_ms)
        home.run(600)
    assert {(home.levels(board), home.levels(board, BELL_PIN)) for board in range(4)} == {("0101", "010")}


@pytest.mark.parametrize(("labels", "level"), [((ON, OFF), "0"), ((OFF, ON), "1")])
def test_of_two_commands_at_the_same_time_the_higher_board_wins(
    home: Home, labels: tuple[int, int], level: str
) -> None:
    home.start(0, 1, 2)
    for board, label in enumerate(labels):
        home.hear(board, label, 0)
    home.run(3000)
    assert [home.levels(board)[-1] for board in range(3)] == [level] * 3


def test_a_command_reaches_a_board_through_another(home: Home) -> None:
    home.say("unheard", 0, 1 << 2)
    home.say("unheard", 2, 1 << 0)
    home.start(0, 1, 2)
    home.hear(0, ON, 50)
    assert home.levels(2) == "01"


def test_lost_frames_are_repeated_at_once_and_then_the_radio_rests(home: Home) -> None:
    home.start(0, 1)
    home.say("group", 1, 1)
    home.hear(0, ON, 150)
    home.say("group", 1, 0)
    home.run(60)
    assert home.levels(1) == "01"
    home.logs.clear()
    home.run(60_000)
    assert len(home.frames_for(1)) <= 13


@pytest.mark.parametrize("restarts", [False, True])
def test_after_an_absence_the_last_command_wins_and_no_pulse_is_made_up(home: Home, restarts: bool) -> None:
    home.start(0, 1, uptime_ms=2**32 - 10_000)
    home.say("group", 0, 1)
    for label in ON, OFF, ON, OFF, RING:
        home.hear(1, label)
    if restarts:
        home.start(0)
    home.hear(0, ON, 400_000)
    home.logs.clear()
    home.say("group", 0, 0)
    home.run(2500)
    assert (home.levels(0), home.levels(1), home.levels(0, BELL_PIN)) == ("", "1", "")


def test_a_restarted_board_takes_the_level_but_does_not_repeat_a_pulse(home: Home) -> None:
    home.start(0, 1)
    home.hear(0, ON)
    home.hear(0, RING, 100)
    home.start(1, for_ms=200)
    assert (home.levels(1), home.levels(1, BELL_PIN)) == ("0101", "010")


def test_recorded_frames_switch_nothing_even_at_the_same_time_after_a_restart(home: Home) -> None:
    home.start(0, 1)
    for label in RING, ON, OFF:
        home.hear(0, label, 300)
    recorded = home.frames_for(1)
    home.say("off", 0)
    home.deliver(1, recorded)
    home.start(1, for_ms=3900)
    home.deliver(1, recorded)
    assert (home.levels(1), home.levels(1, BELL_PIN)) == ("0100", "0100")


@pytest.mark.parametrize(("held_ms", "levels"), [(1900, "01"), (2100, "0")])
def test_a_frame_that_was_held_back_expires(home: Home, held_ms: int, levels: str) -> None:
    home.start(0, 1)
    home.say("group", 1, 1)
    home.hear(0, ON, 10)
    home.say("off", 0)
    home.run(held_ms)
    home.deliver(1, home.frames_for(1))
    assert home.levels(1) == levels


def test_a_frame_has_the_specified_bytes_and_a_damaged_one_is_ignored(home: Home, tmp_path: Path) -> None:
    home.wire(LAMP)
    home.start(0, 1)
    home.say("group", 0, 1)
    home.hear(1, TOGGLE, 50)
    frame = bytes.fromhex(home.frames_for(0)[-1])
    body = frame[:-TAG_BYTES]
    name = zlib.crc32(bytes.fromhex("04 00000000 01020300"))
    message_at, end = HEADER_BYTES + ENVELOPE_BYTES, len(body) - AEAD_TAG_BYTES
    assert struct.unpack("<B6xI6xI IIHxBBI", body[message_at:end]) == (1, 3040, 3030, name, 3, 1, 1, TOGGLE, 40)
    key = data_key((tmp_path / "image").read_bytes(), b"\1".ljust(32, b"\0"))

    def changed(at: int, value: int) -> str:
        data = bytearray(body)
        data[at] = value
        return (data + hmac.digest(key, data, "sha256")[:TAG_BYTES]).hex()

    # A wrong receiver, kind, effect and class, and a wrong tag of the cipher and of the frame.
    damaged = [changed(6, 2), changed(message_at, 4), changed(end - 6, 3), changed(end - 5, 4), changed(end, 1)]
    home.deliver(0, [*damaged, body.hex() + "00" * TAG_BYTES])
    assert home.levels(0) == "0"
    home.deliver(0, [changed(end - 5, ON)])
    assert home.levels(0) == "01"


@pytest.mark.parametrize("counter", [2**31 - 1, 2**32 - 3, 2**32 - 1])
def test_commands_go_on_after_any_counter(home: Home, counter: int, tmp_path: Path) -> None:
    home.wire(LAMP)
    home.start(0, 1, 2)
    home.say("group", 0, 1)
    home.hear(1, ON, 50)
    body = bytearray.fromhex(home.frames_for(0)[-1])[:-TAG_BYTES]
    struct.pack_into("<I", body, len(body) - AEAD_TAG_BYTES - 13, counter)
    key = data_key((tmp_path / "image").read_bytes(), b"\1".ljust(32, b"\0"))
    home.deliver(0, [(body + hmac.digest(key, body, "sha256")[:TAG_BYTES]).hex()])
    assert home.levels(0) == "01"
    home.say("group", 0, 0)
    home.run(3000)
    for board, label in (0, OFF), (2, ON), (1, OFF):
        home.hear(board, label)
    assert [home.levels(board) for board in range(3)] == ["01010"] * 3


def test_mangled_frames_leave_the_boards_able_to_switch(home: Home) -> None:
    home.start(0, 1)
    for label in [ON, RING, OFF] * 5:
        home.hear(0, label, 300)
        home.say("attack", 1, 200)
    home.say("off", 1)
    home.start(0, 1)
    home.hear(0, ON)
    assert home.levels(1).endswith("01")


@pytest.mark.parametrize("others", [(), (BELL, 'pin = 4, on = "b", off = "a"')])
def test_boards_with_different_actions_say_so_and_still_share_the_rest(home: Home, others: tuple[str, ...]) -> None:
    home.start(0)
    home.wire(*others)
    home.start(1)
    home.hear(0, ON)
    home.hear(0, RING)
    assert (home.levels(1), home.levels(1, BELL_PIN)) == (("0", "010") if others else ("", ""))
    lessons = [home.teach(0, 0), home.teach(1, 1)]
    home.agree([0, 1], lessons)
    for board in 0, 1:
        assert home.state(board).trouble == Trouble.ACTIONS
        assert mentions(home.logs[board], "different shared outputs", "same fleet.actions")
    home.wire(BELL, LAMP.replace("4", "6") + ", active_low = true")
    home.say("tick", 100)
    home.start(1, for_ms=310_000)
    assert home.levels(1, 6) == "01" and not home.state(0).trouble
    home.agree([0, 1], lessons)


@pytest.mark.parametrize("home", ["examples", "network", "means"], indirect=True)
def test_a_level_outlives_restarts_updates_and_laps_of_the_log(home: Home) -> None:
    home.say("sectors", 6)
    home.wire(LASTING_LAMP, shared=False)
    home.start(0)
    home.hear(0, ON, 10)
    (first,) = (record for record in home.records(0) if record.kind == OUTPUT_RECORD)
    for lesson in range(1000):
        home.say("add", 0, lesson % 4, home.make(lesson % 4).hex())
        home.run(20)
    assert first not in home.records(0)
    home.wire(BELL, 'pin = 4, toggle = "c", start = "last"')
    home.start(0)
    home.hear(0, TOGGLE, 10)
    home.start(0)
    assert home.levels(0) == "01100" and home.state(0).samples == 20 and not home.damage_reports(0)


def test_a_stored_level_gives_way_to_a_later_command(home: Home) -> None:
    home.wire(LASTING_LAMP + ", boards = 1")
    home.start(0, 1)
    home.hear(1, ON)
    home.say("off", 1)
    home.hear(0, OFF)
    home.start(0, 1)
    assert home.levels(1) == "0110"


def test_a_board_that_was_busy_out_of_reach_does_not_bring_back_its_stored_level(home: Home) -> None:
    home.wire(LASTING_LAMP)
    home.start(0, 1)
    home.say("group", 1, 1)
    for label in ON, OFF, ON:
        home.hear(1, label)
    home.hear(0, OFF)
    home.say("group", 1, 0)
    home.start(1)
    assert (home.levels(0), home.levels(1)) == ("00", "010110")


def test_endless_switching_is_saved_only_every_ten_seconds(home: Home) -> None:
    home.wire(LASTING_LAMP)
    home.start(0)
    for _ in range(1001):
        home.hear(0, TOGGLE, 100)
    home.run(10_000)
    assert 32 < sum(record.kind == OUTPUT_RECORD for record in home.records(0)) <= 32 + 12
    home.start(0)
    assert home.levels(0).endswith("011")


@pytest.mark.parametrize("write", [1, 2])
def test_a_power_cut_while_saving_leaves_the_earlier_level(home: Home, write: int) -> None:
    home.wire(LASTING_LAMP)
    home.start(0)
    home.hear(0, ON)
    home.say("cut", 0, write)
    home.hear(0, OFF)
    home.start(0)
    assert home.levels(0) == "0101" and not home.damage_reports(0)


def test_the_level_that_version_0_10_stored_is_restored(home: Home) -> None:
    home.wire(LASTING_LAMP)
    home.start(0)
    home.say("erase", 0)
    home.say("load", 0, (Path(__file__).parents[2] / "stored/outputs-1.bin").read_bytes().hex())
    home.start(0)
    assert home.levels(0) == "01"


@pytest.mark.parametrize("seed", [*range(3), *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(3, 13))])
def test_lamps_end_at_the_last_command_whatever_the_radio_and_the_power_do(home: Home, seed: int) -> None:
    draw = random.Random(seed)
    boards = range(draw.randint(2, 7))
    home.wire(draw.choice([LAMP, LASTING_LAMP]), BELL)
    home.say("tick", 50)
    home.say("air", draw.choice([0, 10, 30]), 10, draw.choice([0, 40, 150]), seed)
    home.start(*boards)
    rings_ms = []
    for _ in range(6):
        speaker = None
        for mishap in ["command", *draw.choices(["command", "ring", "partition", "restart", "replay"], k=12)]:
            board = draw.choice(boards)
            if mishap == "command":
                speaker = board
                home.hear(board, draw.choice([ON, OFF, TOGGLE]), 0)
                wanted = home.levels(board)[-1]
                home.run(4000)
            elif mishap == "ring":
                rings_ms.append(int(home.say("run", 0)[2]))
                for hearer in draw.sample(boards, 2):
                    home.hear(hearer, RING, draw.randrange(200))
                home.run(3000)
            elif mishap == "partition":
                home.say("group", board, draw.randrange(3))
            elif mishap == "replay" and home.frames_for(board):
                home.deliver(board, draw.choices(home.frames_for(board), k=20))
            elif mishap == "restart" and board != speaker:  # The speaker may be the only board that knows the command.
                home.start(board, for_ms=draw.randrange(500))
        for board in boards:
            home.say("group", board, 0)
        home.run(40_000)
        assert {home.levels(board)[-1] for board in boards} == {wanted}
    for board in boards:
        pulses_ms = [drive.ms for drive in home.drives(board, BELL_PIN) if drive.level]
        causes_ms = [max(ms for ms in rings_ms if ms <= pulse_ms) for pulse_ms in pulses_ms]
        assert all(pulse_ms - ms <= 2250 for pulse_ms, ms in zip(pulses_ms, causes_ms, strict=True))
        assert all(first != second for first, second in pairwise(causes_ms))
