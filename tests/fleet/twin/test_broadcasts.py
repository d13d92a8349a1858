"""Broadcasts and repeated frames in the twin: who gets them, when they collide, and how they are counted."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from itertools import permutations
from pathlib import Path

import pytest

from gossamer.cli.fleet_try import _report_radio
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.esp_idf.sdkconfig import INBOX, OPEN_FRAMES, RadioOptions
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import build_fleet_image
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.replay.replay import replay
from gossamer.fleet.traces.playing import idle_trace
from gossamer.fleet.trial.request import SURE
from gossamer.fleet.trial.trial import TryRequest, try_boards
from gossamer.fleet.twin.boards import Air, Board, Message
from gossamer.fleet.twin.radio.espnow import REASSEMBLY, RadioModel, Work
from gossamer.network.shaping import LinkModel
from gossamer.spec.constants import EVERYBODY, HEADER_BYTES, TAG_BYTES, MessageType, Note
from gossamer.spec.wire import Frame, Header, pack_frame
from tests.fleet.runtime.test_rows import LIMITED, WITH_RANGES, rows_at, write_fleet
from tests.fleet.sensors import notes_of
from tests.fleet.twin.test_espnow import KEY, MTU, STALL, lost
from tests.messages import mentions

PACKET = 242  # The bytes of a frame that fill one packet.
BROADCAST_S = 9.346e-3 * 2.896 / 3.210  # The turn of a full packet, as test_espnow.py derives it.
HIDDEN = (1, 2), (2, 1)


def frame(src: int, seq: int, dst: int = EVERYBODY, packets: int = 1, part: tuple[int, int] = (0, 1)) -> bytes:
    payload = bytes(packets * PACKET - HEADER_BYTES - TAG_BYTES)
    return pack_frame(Frame(MessageType.SEGMENT, src, dst, 0, seq, payload, *part), KEY)


def stream(src: int, count: int, dst: int = EVERYBODY, packets: int = 1) -> list[Work]:
    return [Work(0, frame(src, seq, dst, packets)) for seq in range(count)]


def run(
    *work: list[Work], unheard: tuple[tuple[int, int], ...] = (), inbox: int = 999, seed: int = 0
) -> tuple[Counter[tuple[int, int]], RadioModel]:
    """Return how many frames each pair of a receiver and a sender has carried, and the timed model."""
    radio = RadioModel(RadioOptions(True, inbox, 4, Path("sdkconfig")), len(work), MTU, 2, unheard, seed=seed)
    radio.step(dict(enumerate(work)), 10**9)
    return Counter(arrival[:2] for arrival in radio.take_arrivals()), radio


def test_a_broadcast_takes_the_channel_once_and_reaches_those_who_hear_its_transmitter() -> None:
    """Board 1 repeats a frame of board 3, which board 0 does not hear."""
    got, radio = run([], [Work(0, frame(3, 7), spoiled_at=1 << 4)], [], [], [], unheard=((3, 0), (1, 2)))
    report = radio.report()
    assert got == {(0, 1): 1, (3, 1): 1} and report.air_s == pytest.approx(BROADCAST_S, abs=2e-6)
    assert (report.messages, report.broadcasts, report.collided, lost(report)) == (1, 1, 0, {})


def test_two_repeaters_of_the_same_frame_are_reassembled_apart() -> None:
    same = [Work(0, frame(3, 7, dst=0, packets=3))]
    got, radio = run([], same, same, [], unheard=((3, 0),))
    assert got == {(0, 1): 1, (0, 2): 1} and (radio.report().needed[OPEN_FRAMES], lost(radio.report())) == (2, {})


def test_hidden_boards_send_at_once_and_lose_broadcasts_only_where_both_are_heard() -> None:
    """Two signals of 2.536 ms begin within 5.896 ms, and miss each other with (1 - 2.536 / 5.896)² = 32.5 %."""
    got, radio = run([], stream(1, 1000), stream(2, 1000), [], unheard=(*HIDDEN, (2, 3)))
    report = radio.report(60_000)
    assert got[3, 1] == 1000 and got[0, 1] == got[0, 2] == pytest.approx(325, abs=45)
    assert report.longest_wait_s == pytest.approx(1000 * BROADCAST_S, rel=1e-3)
    assert (report.air_s, report.load) == pytest.approx((2000 * BROADCAST_S, 1000 * BROADCAST_S / 60), rel=1e-3)
    assert report.collided == round(1.5 * (1000 - got[0, 1])) and report.fix is None


def test_addressed_packets_of_hidden_boards_cost_time_but_arrive() -> None:
    got, radio = run([], stream(1, 100, dst=0), stream(2, 100, dst=0), unheard=HIDDEN)
    assert got == {(0, 1): 100, (0, 2): 100} and 2 < radio.air_s / (200 * 9.346e-3) < 3.2
    got, radio = run([], stream(1, 100, dst=0), stream(2, 100, dst=3), [], unheard=(*HIDDEN, (2, 0), (1, 3)))
    assert got == {(0, 1): 100, (3, 2): 100} and radio.air_s == pytest.approx(200 * 9.346e-3, rel=1e-3)


def test_an_addressed_packet_is_sent_eight_times_at_most() -> None:
    """Among 30 boards that do not hear each other, nearly every attempt overlaps with another."""
    walls = list(permutations(range(1, 31), 2))
    radio = RadioModel(RadioOptions(True, 64, 4, Path("sdkconfig")), 31, MTU, 2, walls)
    radio.step({0: [], **{src: stream(src, 1, dst=0) for src in range(1, 31)}}, 500)
    assert len(radio.take_arrivals()) == 30 and 7.8 < radio.air_s / (30 * 9.346e-3) < 8.001


def test_a_board_between_two_busy_rooms_gets_its_turn() -> None:
    late = [work._replace(ms=4) for work in stream(2, 50)]
    radio = RadioModel(RadioOptions(True, 64, 4, Path("sdkconfig")), 4, MTU, 2, HIDDEN)
    radio.step({0: [Work(5, frame(0, 1, dst=3))], 1: stream(1, 50), 2: late, 3: []}, 70)
    assert (3, 0) in {arrival[:2] for arrival in radio.take_arrivals()}


@pytest.mark.parametrize("senders", [2, 5])
def test_boards_in_one_room_collide_as_in_bianchis_model(senders: int) -> None:
    got, _ = run([], *(stream(src, 4000 // senders) for src in range(1, senders + 1)))
    arrived = sum(got[0, src] for src in range(1, senders + 1)) / 4000
    assert arrived == pytest.approx((1 - 2 / 33) ** (senders - 1), abs=0.025)


def test_the_seed_decides_the_collisions_and_addressed_frames_have_none() -> None:
    work = [], *(stream(src, 100) for src in (1, 2, 3))
    assert run(*work, seed=1)[0] == run(*work, seed=1)[0] != run(*work, seed=2)[0]
    got, radio = run([], *(stream(src, 100, dst=0) for src in (1, 2, 3)))
    assert got.total() == 300 and radio.air_s == pytest.approx(300 * 9.346e-3, rel=1e-3)


def test_no_buffer_is_blamed_for_collisions_or_for_the_link() -> None:
    got, radio = run([], stream(1, 100, packets=2), stream(2, 100, packets=2), unheard=HIDDEN)
    report = radio.report()
    assert report.collided == 200 - got.total() > 100 and lost(report) == {} and report.needed[OPEN_FRAMES] == 2
    halves = [Work(0, frame(1, 1, part=(0, 2)), spoiled_at=1), Work(0, frame(1, 2, part=(1, 2)))]
    assert lost(run([], halves, [])[1].report()) == {}


def test_a_broadcast_counts_as_lost_by_the_share_of_the_boards_whose_buffers_overflow() -> None:
    """An inbox for 4 frames has 20 places, so one of four listeners misses 40 of 60 frames."""
    got, radio = run([STALL], stream(1, 60), [], [], [], inbox=4)
    report = radio.report()
    assert (got[0, 1], got[2, 1], lost(report), report.needed[INBOX]) == (20, 60, {INBOX: 10}, 12)
    halves = [[Work(0, frame(src, 1 + at, part=(at, 2))) for at in (0, 1)] for src in (1, 2, 3)]
    assert lost(run([], *halves)[1].report()) == {REASSEMBLY: 1}


class ScriptedAir(Air):
    """Five boards without programs, which send what a test gives them."""

    def __init__(self, folder: Path, is_timed: bool, inbox: int = 64) -> None:
        fleet = write_fleet(folder, WITH_RANGES)
        super().__init__(Path(), build_fleet_image(fleet), bytes(32), [idle_trace("", fleet)] * 5, folder / "run")
        self.set_ids([50, 51, 52, 53, 54])
        self.is_timed = is_timed
        self.radio = RadioModel(RadioOptions(True, inbox, 4, folder), 5, MTU, 2, self.unheard, ids=self.ids)
        self.losers: list[int] = []
        self.lost = self.losers.append
        self._script: dict[int, list[bytes]] = {}
        for board in self.boards:
            board.say = lambda messages: None

    def carry(self, script: dict[int, list[bytes]]) -> list[int]:
        """Let boards send these frames at once, and return how many each board gets."""
        self._script = script
        self.ms += 10_000
        self._let_go(self.boards, lambda board: [], self.owner)
        return [len(board.coming) for board in self.boards]

    def _hand(self, number: int, frame: bytes) -> None:
        self.boards[number].coming.append(frame)

    def _collect(self, running: Sequence[Board]) -> dict[int, list[Message]]:
        return {number: [(Line.FRAME.code, data) for data in self._script.get(number, [])] for number in range(5)}


@pytest.mark.parametrize("is_timed", [False, True])
def test_the_air_draws_a_broadcast_for_each_board_that_hears_its_transmitter(is_timed: bool, tmp_path: Path) -> None:
    air = ScriptedAir(tmp_path, is_timed)
    air.unheard.update([(1, 4), (3, 0)])
    copies = iter([1, 0, 2] * 21)  # For the boards 0, 2 and 3.
    air.fate = lambda frame: [frame] * next(copies)
    assert air.carry({1: [frame(53, seq) for seq in range(7)]}) == [7, 0, 0, 14, 0]
    notices = [pack_frame(Frame(MessageType.BURST, 51, EVERYBODY, 0, seq, b""), KEY) for seq in range(7)]
    air.carry({1: notices})
    assert air.losers == [], "neither repeated frames nor notices count as sent"
    air.carry({1: [frame(51, seq) for seq in range(7)]})
    assert air.losers == [1, 1]  # A third of seven frames.

    asked = []
    air.fates_at = lambda frame, sender, receivers: asked.append((sender, receivers)) or [[frame]] * len(receivers)
    air.fate = lambda frame: []
    assert air.carry({1: [frame(53, 8), frame(53, 9, dst=50), frame(51, 1, dst=50)]}) == [2, 0, 1, 1, 0]
    assert asked == [(51, [50, 52, 53]), (51, [50])]


def test_an_untimed_broadcast_that_overflows_one_inbox_still_reaches_the_others(tmp_path: Path) -> None:
    """Board 0 does not read while it sends 50 packets, and its inbox holds 20 of the 44 that come meanwhile."""
    air = ScriptedAir(tmp_path, is_timed=False, inbox=4)
    script = {0: [frame(50, seq, dst=9) for seq in range(50)], 1: [frame(51, seq) for seq in range(44)]}
    assert air.carry(script) == [20, 0, 44, 44, 44] and air.losers == [1] * 6


def test_collisions_and_lost_packets_are_those_of_the_transmitter(tmp_path: Path) -> None:
    air = ScriptedAir(tmp_path, is_timed=True)
    air.unheard.update([*HIDDEN, (1, 3), (1, 4), (2, 3), (2, 4)])
    same = [frame(54, seq) for seq in range(200)]
    got = air.carry({1: same, 2: same})[0]
    assert got < 200 and air.radio.report().collided == 400 - got
    got = air.carry({number: [frame(50 + number, seq) for seq in range(200)] for number in (1, 2)})[0]
    assert got < 200 and Counter(air.losers) == {1: 200 - got // 2, 2: 200 - got // 2}
    air.packet_loss = 0.5
    arrived = []
    for repeater in 1, 2:
        air.carry({repeater: same})
        arrived.append(set(air.boards[0].coming))
    assert len(arrived[0] | arrived[1]) == pytest.approx(150, abs=18)


def test_link_loss_is_drawn_for_each_link_of_the_transmitter(tmp_path: Path) -> None:
    links = LinkModel(load_fleet(write_fleet(tmp_path, WITH_RANGES).path, ["link.loss=0.25"]).rules.plan())
    first, second = ([bool(got) for got in links.fates_at(frame(9, 1), sender, range(10, 810))] for sender in (1, 2))
    assert sum(first) == pytest.approx(600, abs=40)
    assert sum(a or b for a, b in zip(first, second, strict=True)) == pytest.approx(750, abs=22)


@pytest.mark.long
def test_a_replay_confirms_broadcasts_even_if_they_were_repeated(tmp_path: Path) -> None:
    fleet = write_fleet(tmp_path, LIMITED, a=rows_at(0), b=rows_at(1), c=rows_at(2), test=rows_at(0))
    sets = ["fleet.trial={timed=true,reach=[[0,1],[1,2],[2,3]]}"]
    out = tmp_path / "run"
    try_boards(TryRequest(fleet.path, sets, None, None, None, None, out, SURE), print, lambda event, fleet: None)
    folder = FleetFolder.read(out)
    assert folder.id_of(2) in {Header.of(data).src for data in notes_of(out / "0", Note.FRAME)}
    assert all(board.difference is None and board.confirmed == board.frames > 20 for board in replay(folder)[:3])


def test_the_summary_tells_collisions_from_full_buffers(capsys: pytest.CaptureFixture[str]) -> None:
    got, radio = run([], stream(1, 50), stream(2, 50), [Work(9000, frame(3, 0, dst=0))], unheard=HIDDEN)
    found, collided = _report_radio(radio.report()), (200 - got[0, 1] - got[0, 2] - got[3, 1] - got[3, 2]) // 2
    assert found["collided"] == collided > 0 and found["broadcasts"] == 100
    assert mentions(capsys.readouterr().out, "0 of 101 messages", "buffers", f"{collided} of 100 broadcasts")
