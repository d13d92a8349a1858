"""Boards go on with what earlier releases left in their flash or in a browser (tests/stored/README.md)."""

import gzip
import json
import subprocess
from contextlib import closing
from itertools import groupby
from pathlib import Path

import pytest

from gossamer.fleet.boards import Air, build_board
from gossamer.fleet.folder import FleetFolder
from gossamer.fleet.replay import replay
from tests.fleet.browser import needs_node, needs_zig
from tests.fleet.sensors import APP, KEY, parts_of, write_fleet
from tests.fleet.sharing import House
from tests.fleet.test_browser_runtime import run, site_of
from tests.fleet.test_damage import check_all_have, start
from tests.fleet.test_vibration import LOUDER, NORMAL, motor, seconds, states, trace_of

pytestmark = pytest.mark.long
STORED = Path(__file__).parents[1] / "stored"


def test_copies_and_rescued_entries_are_kept_and_shared_under_their_teachers(tmp_path):
    stored = json.loads(gzip.decompress((STORED / "ledger-rescued.json.gz").read_bytes()))
    copied, rescued = ([(label, bytes.fromhex(row)) for label, row in taught] for taught in stored["taught"])
    with closing(House(tmp_path)) as house:
        house.say("tick", 100)
        start(house, 0)
        house.say("off", 0)
        house.say("erase", 0)
        offset = 0
        for value, equal in groupby(bytes.fromhex(stored["flash"])):
            count = len(list(equal))
            house.say("damage", 0, offset, count, value)
            offset += count
        start(house, 0)
        assert house.samples(0)[0] == sorted(copied + rescued) and house.damage_reports(0) == 0
        start(house, 2)
        check_all_have(house, [0, 2], copied + rescued)
        house.say("forget", 2, 1)
        check_all_have(house, [0, 2], copied)


def test_a_machine_keeps_its_alarm_and_its_taught_and_followed_samples(tmp_path):
    """The stored board had followed its motor down by 5 dB. Without those samples, that level would be a change."""
    subprocess.run(["tar", "-xf", STORED / "fleet-machine.tar.gz", "-C", tmp_path], check=True)
    stored = FleetFolder.read(tmp_path / "run")
    assert [(board.difference, len(board.samples)) for board in replay(stored)] == [(None, 14)]
    with Air(build_board(APP), stored.image, KEY, [trace_of(motor(seconds(60), 10 ** (-5 / 20)))], stored.path) as air:
        air.step_ms = 10_000
        went = states(air.run(59_000))
    assert [state for state, _ in went] == [LOUDER, NORMAL] and went[0][1] < 6


def test_an_untaught_board_keeps_the_means_and_the_result_of_a_burst(tmp_path):
    subprocess.run(["tar", "-xf", STORED / "fleet-means.tar.gz", "-C", tmp_path], check=True)
    stored = FleetFolder.read(tmp_path / "run")
    assert all(board.difference is None and board.rounds >= 20 for board in replay(stored))
    program, _, key, traces, _ = parts_of(write_fleet(tmp_path / "new", 20, labelled=()), tmp_path / "unused")
    with Air(program, stored.image, key, traces, stored.path) as air:
        air.stop(air.boards[0])
        windows = [event for event in air.run(7000) if event.kind == "W"]
    shaken_ms = [window.ms for window in windows if window.values[0] == 1]
    assert shaken_ms and all(3000 < ms < 5000 for ms in shaken_ms) and windows[0].values[2] > 20


@needs_zig
@needs_node
def test_a_browsers_store_opens_with_its_lessons_and_recordings(tmp_path):
    (tmp_path / "saved").write_bytes(gzip.decompress((STORED / "browser-1.bin.gz").read_bytes()))
    script = """
        await fleet.restore(await read("saved"));
        fleet.idle(1000);
        const events = collect(fleet, "event");
        say(fleet, turns, 4);
        return [counts(fleet), fleet.recordings, events.map(({ label }) => label)];"""
    assert run(site_of(tmp_path, []), tmp_path, script) == [[[1, 1, 0]] * 3, 2, [1, 1, 1]]
