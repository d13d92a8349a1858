"""Boards go on with what earlier releases left in their flash or in a browser (tests/stored/README.md)."""

import gzip
import json
import shutil
import subprocess
from contextlib import closing
from itertools import groupby
from pathlib import Path

import numpy as np
import pytest

from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.protocol.journal import SAMPLE
from gossamer.fleet.replay.replay import replay
from gossamer.fleet.traces.trace import read_trace
from gossamer.fleet.twin.boards import Air, build_board
from gossamer.spec.constants import Note
from tests.archives import unpack
from tests.fleet.browser.browser import needs_node, needs_zig
from tests.fleet.browser.test_browser_runtime import run, site_of
from tests.fleet.front_ends.test_vibration import CHANGED, LOUDER, NORMAL, motor, seconds, states, trace_of
from tests.fleet.runtime.test_damage import check_all_have, start
from tests.fleet.sensors import APP, KEY, notes_of, parts_of, write_fleet
from tests.fleet.sharing import House
from tests.fleet.twin.test_rtos import boards

pytestmark = pytest.mark.long
STORED = Path(__file__).parents[2] / "stored"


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


def test_a_machine_has_the_sensitivity_of_its_image(tmp_path):
    """The image has the sensitivity 2. With 1, a rise of 1.5 dB would stay normal (test_vibration.py)."""
    image = gzip.decompress((STORED / "sensitivity-1.bin.gz").read_bytes())
    time_s = seconds(130)
    trace = trace_of(motor(time_s, np.where(time_s < 80, 1, 10 ** (1.5 / 20))))
    with Air(build_board(APP), image, KEY, [trace], tmp_path) as air:
        air.step_ms = 10_000
        went = states(air.run(129_000))
    assert [state for state, _ in went] == [NORMAL, CHANGED] and went[1][1] > 80


def open_fleet(name, folder):
    unpack(STORED / f"fleet-{name}.tar.gz", folder)
    return FleetFolder.read(folder / "run")


def check_that_board_1_finds_a_shake(stored, tmp_path):
    """Start it alone, with its stored flash. Return the number of rounds that its first answer comes from."""
    program, _, key, traces, _ = parts_of(write_fleet(tmp_path / "new", 20, labelled=()), tmp_path / "unused")
    with Air(program, stored.image, key, traces, stored.path) as air:
        air.stop(air.boards[0])
        windows = [event for event in air.run(7000) if event.kind == "W"]
    shaken_ms = [window.ms for window in windows if window.label == 1]
    assert shaken_ms and all(3000 < ms < 5000 for ms in shaken_ms)
    return windows[0].rounds


def test_an_untaught_board_keeps_the_means_and_the_result_of_a_burst(tmp_path):
    stored = open_fleet("means", tmp_path)
    assert all(board.difference is None and board.rounds >= 20 for board in replay(stored))
    assert check_that_board_1_finds_a_shake(stored, tmp_path) > 20


def test_an_untaught_board_keeps_the_result_of_a_burst_without_means(tmp_path):
    stored = open_fleet("hidden", tmp_path)
    # A burst has four more rounds that only share, and adopting the leader's result counts as one (SPEC.md 16.6).
    assert [(board.difference, board.rounds) for board in replay(stored)] == [(None, 8 + 4), (None, 8 + 4 + 1)]
    assert check_that_board_1_finds_a_shake(stored, tmp_path) == 8 + 4 + 1


def test_the_examples_of_the_front_end_impact_are_those_of_their_recording(tmp_path):
    def lessons(board):
        return {data[SAMPLE.size :] for data in notes_of(board, Note.SAMPLE) if data[2] == 1}

    stored = open_fleet("impact", tmp_path)
    assert [board.difference for board in replay(stored)] == [None, None]
    trace = read_trace(tmp_path / "fleet/traces/0.csv", 1, ("quiet", "shaken"))
    with Air(build_board(APP), stored.image, KEY, [trace], tmp_path / "again") as air:
        list(air.run(30_000))
    taught = lessons(stored.path / "1")
    assert len(taught) == 4 and lessons(tmp_path / "again/0") == taught
    assert check_that_board_1_finds_a_shake(stored, tmp_path) > 0


def test_an_application_reads_its_settings_from_nvs(tmp_path):
    air = boards(build_board(Path(__file__).with_name("nvs_app.c")), tmp_path)
    shutil.copy(STORED / "nvs-1.bin", air.boards[0].folder / "nvs.bin")
    with air:
        said = [event.values[0] for event in air.run(250) if event.kind == "T"]
    assert said == ["I nvs: -70000, 200, kitchen, 3 bytes ff0009"]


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


@needs_zig
@needs_node
def test_classes_that_were_renamed_in_a_browser_keep_their_actions(tmp_path):
    """The class "a" was renamed to "lamp", and then "b" to "a"."""
    (tmp_path / "saved").write_bytes(gzip.decompress((STORED / "browser-2.bin.gz").read_bytes()))
    script = """
        const displaced = await fleet.restore(await read("saved"));
        return [displaced, fleet.classes.map(({ name }) => name), fleet.actions];"""
    site = site_of(tmp_path, ['fleet.actions=[{pin = 4, on = "a", off = "b"}]'])
    actions = [{"name": "lamp", "verb": "on", "pin": 4}, {"name": "a", "verb": "off", "pin": 4}]
    assert run(site, tmp_path, script) == [[], ["lamp", "a", "c"], actions]
