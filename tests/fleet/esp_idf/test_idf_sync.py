"""An application for ESP-IDF keeps its radio off, and calls `gossamer_sync` beside a board on mains."""

import itertools
import re
from contextlib import ExitStack
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.fleet.firmware.build import table_of
from tests.arduino.fleets import PLANTS
from tests.hil.idf.nodes import Board
from tests.hil.idf.project import RADIO, SERIAL, build
from tests.link.test_mqtt import until

pytestmark = [
    pytest.mark.long,
    pytest.mark.realtime,
    pytest.mark.skipif(not Path("/usr/include/psa/crypto.h").is_file(), reason="libmbedtls-dev is missing"),
]


@pytest.fixture(scope="module")
def firmware(tmp_path_factory):
    """The program, the image and the key of a fleet on channel 6."""
    folder = tmp_path_factory.mktemp("plants")
    file, out = folder / "plants.toml", folder / "out"
    file.write_text(PLANTS + "[model]\nbursts = true\nburst_rounds = 6\n")
    assert main(["fleet", "build", str(file), "-o", str(out), "--boards=2"]) == 0
    program = build(folder, SERIAL | RADIO, Path(__file__).with_name("battery.c"), "-DGS_HAS_PSA", "-lmbedcrypto")
    return program, (out / "experiment.bin").read_bytes(), bytes.fromhex((out / "fleet.key").read_text())


@pytest.fixture
def start(firmware, tmp_path):
    """A function that starts another board in the same air, with these variables."""
    program, image, key = firmware
    numbers = itertools.count()
    (tmp_path / "air").mkdir()

    def start_board(**variables):
        board = Board(tmp_path, program, next(numbers), image, key, table_of(4))
        stack.callback(board.cut)
        board.start({"STUB_AIR": str(tmp_path / "air"), **variables})
        return board

    with ExitStack() as stack:
        yield start_board


def await_report(board, last):
    """Return the lines of the application, once the last has come."""
    until(lambda: f"(app) {last}" in board.said or board.process.poll() is not None, 60)
    return re.findall(r"\(app\) (.*)", board.said)


def test_a_sync_teaches_a_board_on_mains_and_leaves_wifi_as_it_was(start):
    board = start()
    until(lambda: "no peer, radio off" in board.said, 60)
    mains = start(MAINS="1")
    until(lambda: board.said.count("done, radio off, classes 0 and 1") >= 3, 90)
    until(lambda: "failed, radio on, classes 0 and 1" in mains.said)
    troubled = start(TROUBLES="1")
    reports = await_report(troubled, "another channel")
    assert "radio on" not in board.said and "without noise" not in board.said
    assert "set keeps_radio_off" in mains.said
    assert reports == [
        "no heap: failed, no driver",
        "no ESP-NOW: failed, no driver",
        "stopped: done, radio off, mode 2, saving 1, channel 1",
        "access point: failed, radio on, mode 2, saving 1, channel 6",
        "both: done, radio on, mode 3, saving 2, channel 6",
        "station: done, radio on, mode 1, saving 2, channel 6",
        "another channel: no peer, radio on, mode 1, saving 2, channel 11",
    ], troubled.said
    for advice in "70 kB", "ESP-NOW cannot be started", "WIFI_MODE_APSTA", "on channel 11":
        assert troubled.said.count(advice) == 1
    assert "has connected" not in board.said + troubled.said


@pytest.mark.parametrize(("router_channel", "end"), [("6", "done"), ("11", "no peer")])
def test_a_sync_that_sets_off_the_applications_connection_works_or_says_why(start, router_channel, end):
    mains = start(MAINS="1")
    until(lambda: "radio on" in mains.said, 60)
    board = start(CONNECTS="always", STUB_PROMPT_EVENTS="1", STUB_ROUTER_CHANNEL=router_channel)
    assert await_report(board, "as advised") == [
        f"connecting: {end}, radio off, mode 1, saving 1, channel 1",
        "as advised: done, radio off, mode 1, saving 1, channel 1",
    ], board.said
    assert board.said.count("WIFI_EVENT_STA_START") == board.said.count("has connected") == 1


@pytest.mark.parametrize(
    "variables",
    [
        {"CONNECTS": "always", "STUB_ROUTER_CHANNEL": "6"},
        {"CONNECTS": "once", "STUB_ROUTER_CHANNEL": "11"},
        {"CONNECTS": "once", "STUB_ROUTER_CHANNEL": "6", "STUB_PROMPT_EVENTS": "1"},
    ],
    ids=["after the channel is set", "and fails on another", "before it, and fails"],
)
def test_a_late_or_brief_connection_is_noticed_too(start, variables):
    board = start(**variables)
    assert await_report(board, "connecting")[0].startswith("connecting: no peer, radio off")
    assert board.said.count("has connected") == 1
