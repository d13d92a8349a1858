"""An application for ESP-IDF keeps its radio off, and calls `gossamer_sync` beside a board on mains."""

import re
from contextlib import ExitStack
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.fleet.partitions import table_of
from tests.arduino.fleets import PLANTS
from tests.hil.idf.nodes import Board
from tests.hil.idf.project import RADIO, SERIAL, build
from tests.link.test_mqtt import until

pytestmark = [pytest.mark.long, pytest.mark.realtime]


@pytest.mark.skipif(not Path("/usr/include/psa/crypto.h").is_file(), reason="libmbedtls-dev is missing")
def test_a_sync_teaches_a_board_on_mains_and_leaves_wifi_as_it_was(tmp_path):
    file, out, air = tmp_path / "plants.toml", tmp_path / "out", tmp_path / "air"
    file.write_text(PLANTS + "[model]\nbursts = true\nburst_rounds = 6\n")
    air.mkdir()
    assert main(["fleet", "build", str(file), "-o", str(out), "--boards=2"]) == 0
    image, key = (out / "experiment.bin").read_bytes(), bytes.fromhex((out / "fleet.key").read_text())
    program = build(tmp_path, SERIAL | RADIO, Path(__file__).with_name("battery.c"), "-DGS_HAS_PSA", "-lmbedcrypto")
    board, mains, troubled = (Board(tmp_path, program, number, image, key, table_of(4)) for number in range(3))
    with ExitStack() as stack:
        for one in board, mains, troubled:
            stack.callback(one.cut)
        board.start({"STUB_AIR": str(air)})
        until(lambda: "no peer, radio off" in board.said, 60)
        mains.start({"STUB_AIR": str(air), "MAINS": "1"})
        until(lambda: board.said.count("done, radio off, classes 0 and 1") >= 3, 90)
        until(lambda: "failed, radio on, classes 0 and 1" in mains.said)
        troubled.start({"STUB_AIR": str(air), "TROUBLES": "1"})
        until(lambda: "(app) station" in troubled.said or troubled.process.poll() is not None, 60)
    assert "radio on" not in board.said and "without noise" not in board.said
    assert "set keeps_radio_off" in mains.said
    assert re.findall(r"\(app\) (.*)", troubled.said) == [
        "no heap: failed, no driver",
        "no ESP-NOW: failed, no driver",
        "stopped: done, radio off, mode 2, saving 1, channel 1",
        "access point: failed, radio on, mode 2, saving 1, channel 11",
        "both: done, radio on, mode 3, saving 2, channel 11",
        "station: done, radio on, mode 1, saving 2, channel 11",
    ], troubled.said
    for advice in "70 kB", "ESP-NOW cannot be started", "WIFI_MODE_APSTA", "on channel 11":
        assert troubled.said.count(advice) == 1
