"""A sketch can follow every advice that its board prints, and is not blamed for what it has not done."""

import re

import pytest

from tests.arduino.building import needs_core
from tests.arduino.fleets import ROWS

pytestmark = [pytest.mark.long, needs_core]

# These are the C API, Kconfig, partitions and commands of an ESP-IDF project.
FOREIGN = r"gossamer_\w+|GOSSAMER_(?!FEATURES|CHANNELS)|on_round|keeps_radio_off|`\w+` partition|fleet flash|Mbed TLS"
# The class refuses these mistakes before the firmware sees them. A sketch has no camera, and takes no releases.
UNREACHABLE = (
    "a row with a",
    "a fleet with fleet.features has no sensor",
    "rows that came before",
    "a board whose radio is always on needs no sync;",
    "the twin ignores",
    "the program ignores fleet.front.region",
    "a release cannot be saved",
)


def test_no_message_names_what_only_an_esp_idf_project_has(room, calls):
    texts = {text.decode() for text in re.findall(rb"(?<=\0)[a-zA-Z`][ -~]* [ -~]* [ -~]*(?=\0)", calls.read_bytes())}
    suspects = [text for text in texts if re.search(FOREIGN, text) and not text.startswith((*UNREACHABLE, "GNU"))]
    assert len(suspects) > 10
    board = room.plug(calls)
    board.do(*(f"say {text}" for text in suspects))
    assert [line for _, line in board.lines if re.search(FOREIGN, line)] == []


@pytest.mark.parametrize(("channel", "advice"), [(11, "setChannel(11)"), (12, "router to a channel from 1 to 11")])
def test_only_a_channel_that_begin_takes_is_advised(room, calls, channel, advice):
    joined, other = room.plug(calls, router_channel=channel), room.plug(calls)
    joined.do("join", "begin")
    other.do(f"channel {channel}")
    assert advice in joined.said and ("setChannel" in joined.said) == other.ask("begin")


def test_a_sketch_that_takes_the_callback_for_sending_is_told_so(room, calls):
    board = room.plug(calls)
    board.do("begin", "wait 100", "take-send-callback", "wait 130000")
    assert re.search(r"remove any esp_now_register_send_cb.*power supply\n", board.said)


@pytest.mark.parametrize("peer_stays", [True, False])
def test_peers_have_not_vanished_just_because_the_board_has_slept(room, calls, peer_stays):
    board, peer = room.plug(calls), room.plug(calls)
    peer.do("begin")
    board.do("begin", "wait 5000")
    assert board.ask("peers") == 1
    peer.cut_power()
    board.type(["doze 340000"])
    room.skim(345)
    if peer_stays:
        peer.do("begin")
    room.skim(200)
    assert ("vanished" in board.said) != peer_stays


@pytest.mark.parametrize(
    ("lessons", "pause_ms", "reports"),
    [
        pytest.param(250 * ROWS[:1], 500, 2, id="stuck"),
        pytest.param(100 * ROWS[:1], 500, 0, id="held"),
        pytest.param(10 * ROWS, 500, 0, id="table"),
        pytest.param(25 * ROWS[:1], 5000, 0, id="deliberate"),
        pytest.param(19 * ROWS[:1], 4000, 0, id="few"),
        pytest.param(20 * ROWS[:1], 4000, 1, id="just enough"),
    ],
)
def test_an_endless_series_of_one_class_is_reported_every_minute(room, calls, lessons, pause_ms, reports):
    board = room.plug(calls)
    board.do("battery", "begin", *(line for lesson in lessons for line in (lesson, f"wait {pause_ms}")))
    assert board.said.count("button is not stuck") == reports
