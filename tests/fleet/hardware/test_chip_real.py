"""A starter boots from the ROM, wherever ESP-IDF and Espressif's QEMU are installed. test_chip.py has mocks of both."""

import json
import shutil
from contextlib import chdir
from pathlib import Path

import pytest

from gossamer.api.fleet_trial import try_request
from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.fleet.hardware.emulated.project import find_chip_tools
from gossamer.fleet.trial.trial import open_try
from tests.fleet import rtos_app
from tests.messages import mentions

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def fleet(tmp_path_factory):
    """Return the fleet file of the `machine` starter, with chip_faults.c added to its application."""
    try:
        find_chip_tools()
    except RunError:
        pytest.skip("ESP-IDF or Espressif's QEMU is not installed")
    project = tmp_path_factory.mktemp("machine", numbered=False)
    assert main(["new", str(project), "--from", "machine"]) == 0
    shutil.copy(Path(__file__).with_name("chip_faults.c"), project / "main")
    for name, old, new in (
        ("CMakeLists.txt", 'SRCS "main.c"', 'SRCS "chip_faults.c" "main.c"'),
        (
            "main.c",
            "    gossamer_start(&app);",
            "    gossamer_start(&app);\n    void start_faults(void);\n    start_faults();",
        ),
    ):
        text = (project / "main" / name).read_text()
        assert old in text
        (project / "main" / name).write_text(text.replace(old, new))
    with chdir(project):
        yield project / "machine.toml"


def one_board(fleet):
    return open_try(try_request(fleet, "chip", None, None, None, None, idle_boards=1), print)


def test_the_answers_and_scores_equal_those_on_the_pc(fleet, capsys):
    options = ["--set", "fleet.learn_normal_s=20", "--json"]
    results = {}
    for place in "here", "chip":
        capsys.readouterr()
        assert main(["fleet", "try", str(fleet), "--on", place, "--seconds", "40", *options]) == 0
        results[place] = json.loads(capsys.readouterr().out)
    margins = [board.pop("chip") for board in results["chip"]["boards"]]
    assert results["chip"] == results["here"]
    for board in margins:
        assert board["equal_answers"] > 5 and 50_000 < board["heap_bytes"] < 300_000
        assert {"main", "learn", "sense", "faulty"} <= set(board["stack_bytes"])


def test_a_board_follows_its_pins_and_starts_again_from_its_flash(fleet):
    with one_board(fleet) as trying:
        air, board = trying.air, trying.air.boards[0]
        list(air.run(1000))
        air.hold_pin(board, 11, False)
        assert [(event.ms, event.values) for event in air.run(2000) if event.kind == "V"] == [(1100, (10, True, False))]
        air.stop(board)
        list(air.run(3000))
        air.start(board)
        assert (10, True, False) in [event.values for event in air.run(4000) if event.kind == "V"]
    assert (board.folder / "console.log").read_text().count("2nd stage bootloader") == 2


@pytest.mark.parametrize(
    ("pin", "cause"),
    [
        (1, ("panic", "StoreProhibited", "0x00000000", "write_to_null", "chip_faults.c:21", "watch_pins")),
        (2, ("panic", "ESP_ERR_NOT_FOUND", "check_a_result", "chip_faults.c:26", "watch_pins")),
        (3, ("task watchdog", "'faulty' never waits", "spin", "chip_faults.c", "watch_pins")),
        (4, ("interrupt watchdog", "spin_without_interrupts", "chip_faults.c")),
        (5, ("'faulty'", "nearly used up its stack of 4096", "watch_pins", "chip_faults.c")),
        (6, ("'faulty'", "overflowed its stack")),
        (7, ("'faulty'", "nearly used up the internal heap", "watch_pins", "chip_faults.c")),
        (8, ("'faulty' never waits", "watch_pins", "chip_faults.c")),
    ],
    ids=["null", "check", "spin", "critical", "stack", "overflow", "leak", "no-delay"],
)
def test_a_fault_is_named_with_its_backtrace(fleet, pin, cause):
    with one_board(fleet) as trying:
        air = trying.air
        list(air.run(1000))
        air.hold_pin(air.boards[0], pin, False)
        with pytest.raises(RunError) as raised:
            list(air.run(20_000))
    print(raised.value)
    assert mentions(str(raised.value), "board 0", *cause)


def test_an_ordinary_application_logs_what_the_documentation_says(fleet):
    """It takes the place of the starter's application for a while, so that ESP-IDF is not compiled a second time."""
    source, cmake = fleet.parent / "main/main.c", fleet.parent / "main/CMakeLists.txt"
    before = {path: path.read_text() for path in (source, cmake)}
    try:
        source.write_text(rtos_app.APP.read_text())
        cmake.write_text(before[cmake].replace("PRIV_REQUIRES", "PRIV_REQUIRES esp_timer nvs_flash"))
        with one_board(fleet) as trying:
            assert rtos_app.play_scenes(trying.air) == rtos_app.EXPECTED
    finally:
        for path, text in before.items():
            path.write_text(text)
