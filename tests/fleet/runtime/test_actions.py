"""Actions from the fleet file to `fleet try`, `fleet update`, ESP-IDF's pins and Home Assistant's event entity."""

from __future__ import annotations

import json
import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.errors import ExperimentError
from gossamer.fleet.config.actions import ActionSection, check_actions
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.firmware.build import table_of
from gossamer.fleet.image.actions import action_warnings, actions_block
from gossamer.fleet.image.front import front_sources
from gossamer.fleet.image.image import fleet_words
from gossamer.fleet.image.recordings import read_recordings
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.traces.trace import NOBODY
from gossamer.fleet.twin.boards import Air, build_board
from gossamer.fleet.weights.starting import image_of
from gossamer.link.broker import LocalBroker
from gossamer.link.mqtt import Client
from gossamer.starters import begin
from tests.fleet.broker.test_home import render
from tests.fleet.folder.test_releases_idf import write_flash
from tests.fleet.releasing import Site, build, needs_mbedtls
from tests.fleet.runtime.test_signals import ALARMS, EVENTS, LESSONS, SHAKES, STATES, Life, action, write_shaker
from tests.hil.idf import project
from tests.hil.idf.nodes import IDENTITY_AT, RESTARTED, Board
from tests.link.test_mqtt import needs_mosquitto
from tests.messages import mentions

HERE = Path(__file__).parent
XIAO = 'board = "xiao-esp32s3-sense"\n'
SHAKEN = 'on = "shaken"'


def write(folder: Path, text: str) -> Path:
    (folder / "fleet.toml").write_text(text)
    return folder / "fleet.toml"


@pytest.mark.parametrize(
    ("text", "words"),
    [
        (EVENTS + action(4, 'on = ["shaken", "shakn"]'), ["actions", "on", "'shakn'", "did you mean 'shaken'"]),
        (ALARMS + action(4, 'during = "alarm"'), ["'alarm'", "normal, anomaly"]),
        (EVENTS + action(4, 'toogle = "shaken"'), ["toogle", "did you mean 'toggle'"]),
        (EVENTS + action(4, "on = true"), ["on", "text in quotes"]),
        (EVENTS + action(4), ["no class", "toggle"]),
        (EVENTS + action(4, SHAKEN, 'off = "shaken"'), ["off", "'shaken'", "as on does"]),
        (EVENTS + action(4, 'off = "quiet"'), ["'quiet'", "background"]),
        (EVENTS + action(4, 'during = "shaken"'), ["during", "events"]),
        (STATES + action(4, 'during = "shaken"', 'pulse = "quiet"'), ["during", "other classes"]),
        (EVENTS + action(4, SHAKEN, "pulse_s = 2"), ["pulse_s", "no effect"]),
        (EVENTS + action(4, SHAKEN, "boards = []"), ["boards", "at least 1"]),
        (EVENTS + action(4, SHAKEN, 'start = "low"'), ["start", "off, on"]),
        (EVENTS + action(4, SHAKEN) + action(4, SHAKEN, "boards = 1"), ["pin", "4", "merge"]),
        (EVENTS + action(4, SHAKEN, "boards = [1, 2]") + action(4, SHAKEN, "boards = 2"), ["pin", "4", "merge"]),
        (EVENTS + "".join(action(pin, SHAKEN, "boards = 3") for pin in range(1, 18)), ["17 outputs", "16"]),
        (STATES + action(4, 'during = "shaken"', "shared = true"), ["shared", "during", "on and off"]),
        (EVENTS + action(4, 'pulse = "shaken"', 'start = "last"'), ["start", "level to restore"]),
        (EVENTS + action(4, SHAKEN, "shared = true") + "[link]\nmtu_bytes = 64", ["mtu_bytes", "raise it"]),
        (EVENTS + "".join(action(4, SHAKEN, "shared = true", f"boards = {n}") for n in range(17)), ["17 shared"]),
        (EVENTS + action(19, SHAKEN), ["actions", "pin 19", "USB", "free pin"]),
        (EVENTS + action(27, SHAKEN), ["pin 27", "flash"]),
        (EVENTS + XIAO + action(4, SHAKEN) + action(21, SHAKEN), ["pin 21", "light of xiao"]),
        (EVENTS + XIAO + action(35, SHAKEN), ["pin 35", "PSRAM"]),
        (EVENTS + "[[actions]]\npin = 4\n", ["[[fleet.actions]]"]),
        (EVENTS + "[fleet.actions]\npin = 4\n", ["[[fleet.actions]]", "two brackets"]),
        (EVENTS + action(4, SHAKEN) + action(5, SHAKEN, "keep = 50"), ["actions[1].keep", "[fleet]", "move it above"]),
        (EVENTS + action(4, SHAKEN, "board = 1"), ["did you mean 'boards'"]),
    ],
    ids=lambda value: value[-1] if isinstance(value, list) else "",
)
def test_a_wrong_action_is_refused_with_its_fix(text: str, words: list[str], tmp_path: Path) -> None:
    with pytest.raises(ExperimentError) as caught:
        load_fleet(write(tmp_path, text))
    assert mentions(str(caught.value), *words), str(caught.value)


def test_the_block_has_the_bytes_of_the_specification(tmp_path: Path) -> None:
    relay = action(5, 'pulse = "shaken"', "pulse_s = 0.3", "active_low = true", 'start = "on"', "boards = [258, 1]")
    fleet = load_fleet(write(tmp_path, STATES + action(4, 'off = "quiet"', 'toggle = "shaken"') + relay))
    rows = "04 00 0000 00000000 02 03 0000" + "05 03 0200 2c010000 0100 0201 00 04 0000"
    assert actions_block(fleet) == b"GACT" + bytes.fromhex("24000000" + rows)
    assert actions_block(load_fleet(write(tmp_path, STATES))) == b""


def test_an_action_overrides_the_sharing_of_its_fleet_and_during_stays_local(tmp_path: Path) -> None:
    actions = action(4, SHAKEN, 'start = "last"') + action(5, SHAKEN, "shared = false")
    actions += action(6, SHAKEN, "shared = true") + action(7, 'during = "shaken"')
    for line, flags in ("", [8, 0, 4, 0]), ("share_outputs = true\n", [12, 0, 4, 0]):
        assert list(actions_block(load_fleet(write(tmp_path, STATES + line + actions)))[9::12]) == flags


def test_a_strapping_pin_gets_a_warning(tmp_path: Path) -> None:
    file = write_shaker(tmp_path, EVENTS + action(45, SHAKEN) + action(4, SHAKEN), 8, [Life(SHAKES)])
    (warning,) = (line for line in build(file, tmp_path / "out").splitlines() if "for an action" in line)
    assert mentions(warning, "warning", "pin 45", "strapping")


@pytest.mark.parametrize(
    ("lines", "words"),
    [
        (['off = "shaken"'], ["starts off", "never changes", "`on`"]),
        ([SHAKEN, 'start = "on"'], ["starts on", "never changes", "`off`"]),
        ([SHAKEN, 'start = "last"'], ["is on", "nothing switches it off"]),
        ([SHAKEN, "shared = true"], ["is on", "restart of all boards"]),
        ([SHAKEN], ["is on", "restart", "`off`"]),
        (['off = "shaken"', 'start = "on"'], ["is off", "restart", "`on`"]),
        (['pulse = "shaken"', 'start = "on"'], ["first pulse", "active_low"]),
    ],
)
def test_an_output_that_cannot_do_what_was_meant_gets_a_warning(
    lines: list[str], words: list[str], tmp_path: Path
) -> None:
    fleet = load_fleet(write(tmp_path, EVENTS + action(4, *lines) + action(5, 'pulse = "shaken"')))
    (warning,) = action_warnings(fleet, 2)
    assert mentions(warning, "pin 4", *words)


def test_an_absent_board_gets_a_warning(tmp_path: Path) -> None:
    fleet = load_fleet(write(tmp_path, EVENTS + action(4, 'toggle = "shaken"', "boards = [4]")))
    assert not list(action_warnings(fleet, 5)) and mentions(action_warnings(fleet, 4), "pin 4", "0 to 3")


@pytest.mark.long
def test_the_lamp_of_the_starter_follows_a_command_but_not_a_lesson_of_its_button(tmp_path: Path) -> None:
    begin(tmp_path / "lamp", "words")
    file = tmp_path / "lamp/words.toml"
    options, _, lamp = file.read_text().partition("# [[fleet.actions]]")
    file.write_text(options + "[[fleet.actions]]" + lamp.replace("\n# ", "\n").replace("[0]", "[0, 1]"))
    fleet = load_fleet(file)
    read = read_recordings(fleet, None, print)
    # Both boards hear "lights on" three times: as a lesson of the trace, as one of the button, and as a command.
    trace = next(iter(read.values()))
    first, second, third = map(int, trace.ms[trace.said == 0])
    is_down = (second - 2600 <= trace.ms) & (trace.ms < second - 2400)
    said = np.where(trace.ms == first, trace.said, NOBODY)
    teacher = replace(trace, said=said, pins=np.where(is_down, np.uint64(0), trace.pins))
    listener = replace(trace, said=np.full_like(said, NOBODY))
    program = build_board(tmp_path / "lamp/main", front_sources(fleet.own.front))
    with Air(program, image_of(fleet, read), bytes(32), [teacher, listener], tmp_path / "run") as air:
        list(air.run(second - 2000))
        lesson = list(air.run(second + 2000))
        later = list(air.run(third + 2000))
    assert {event.board for event in lesson if event.kind == "W" and event.more[2] == 0} == {0, 1}
    assert not [event for event in lesson if event.kind == "O"]
    shown = {(event.board, event.colour) for event in lesson if event.kind == Line.LIGHT}
    assert shown >= {(0, 0xFFFFFF), (0, 0x00FF00), (1, 0x0000FF)}
    assert {event.board for event in later if event.kind == "O" and event.values == (4, True, True)} == {0, 1}


@pytest.mark.long
def test_fleet_try_tells_the_changes_of_pins_in_words_and_in_json(
    tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    text = EVENTS + action(4, 'pulse = "shaken"', "active_low = true", "boards = 1")
    file = write_shaker(tmp_path, text, 24, [Life(SHAKES, LESSONS), Life(SHAKES)])
    words = ["fleet", "try", str(file), "--app", str(HERE / "signals_app.c"), "-o", str(tmp_path / "run"), "--json"]
    assert main(words) == 0
    printed = capfd.readouterr()
    lines = re.findall(r"(?m)^ *([\d.]+) s  board (\d)  (.*)", printed.err)
    assert [float(time_s) for time_s, _, _ in lines] == sorted(float(time_s) for time_s, _, _ in lines)
    assert [text for _, board, text in lines if board == "1" and not text.startswith("I light")] == [
        "starts with pin 4 off (high)",
        "recognized 'shaken' during a lesson, which switches nothing",
        "recognized 'shaken': pin 4 on (low)",
        "ends the pulse: pin 4 off (high)",
    ]
    first, second = (board["pins"] for board in json.loads(printed.out)["boards"])
    assert first == [] and [change["cause"] for change in second] == ["start", "class", "pulse_end"]
    time_s = pytest.approx(21, abs=1)
    assert second[1] == {"time_s": time_s, "pin": 4, "on": True, "high": False, "cause": "class", "class": "shaken"}


@pytest.mark.long
def test_fleet_try_shows_a_lamp_that_obeys_another_board_once(
    tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    text = EVENTS + action(4, 'toggle = "shaken"', "shared = true", "boards = 1")
    file = write_shaker(tmp_path, text, 29, [Life(SHAKES, LESSONS), Life([(26.32, 26.62)])])
    assert main(["fleet", "try", str(file), "--app", str(HERE / "signals_app.c"), "-o", str(tmp_path / "run")]) == 0
    assert re.findall(r" s  board 1  (?!I light)(.*)", capfd.readouterr().out) == [
        "starts with pin 4 off",
        "follows another board, which recognized 'shaken': pin 4 on",
        "follows another board, which recognized 'shaken': pin 4 off",
        "recognized 'shaken', which switches nothing more",
    ]


@pytest.mark.long
@needs_mbedtls
def test_an_update_brings_other_actions_and_keeps_the_lessons(tmp_path: Path) -> None:
    file = write_shaker(tmp_path, EVENTS + action(4, SHAKEN), 100, [Life([(6.5, 6.8), (80, 80.3)])] * 2)
    out = tmp_path / "out"
    build(file, out)
    site = Site(file, out)
    trace = site.air.boards[0].trace
    said = np.full(len(trace.ms), NOBODY, np.uint8)
    said[[150, 400]] = 0, 1
    replace(trace, said=said, said_ms=None).write(out / "0/trace.bin")
    model = fleet_words((out / "experiment.bin").read_bytes())["model"]
    with site.switched_on(15_000):
        file.write_text(EVENTS + action(5, SHAKEN))
        report = build(file, out)
        assert mentions(report, "changed: fleet.actions", "keep their samples") and "lose" not in report
        assert fleet_words((out / "experiment.bin").read_bytes())["model"] == model
        lines = site.update()
        assert mentions(lines, "changes fleet.actions") and lines[-1] == "all boards run release 2"
        assert site.air.ms < 78_000
        changes = [(event.board, *event.values) for event in site.air.run(90_000) if event.kind == "O"]
    assert sorted(changes) == [(0, 5, True, True), (1, 5, True, True)]


@pytest.mark.long
@needs_mosquitto
@needs_mbedtls
@pytest.mark.realtime
def test_under_esp_idf_a_relay_is_safe_and_home_assistant_gets_each_event_once(tmp_path: Path) -> None:
    text = EVENTS.replace("rate_hz = 50, window = 64, step = 16", "rate_hz = 1000, window = 32, step = 32")
    text = text.replace('"shaken"', '"l\\u00e4rm \\"1\\""') + 'home = "show"\n'
    name = 'l\u00e4rm "1"'
    file = write_shaker(tmp_path, text + action(4, f"on = {json.dumps(name)}", "active_low = true"), 1, [])
    rows = [f"{ms},{(3000 if ms // 64 % 2 else 20) * (1 if ms % 6 < 3 else -1)}" for ms in range(2000)]
    (tmp_path / "traces/0.csv").write_text("\n".join(["ms,z", *rows, ""]))
    out = tmp_path / "out"
    build(file, out, boards=1)
    program = project.build(tmp_path, {}, HERE / "commands_app.c", "-DGS_HAS_PSA", "-lmbedcrypto")
    board = Board(tmp_path, program, 0, (out / "experiment.bin").read_bytes(), bytes(32), table_of(4))
    write_flash(board, IDENTITY_AT, out / "identity-0.bin")
    with ExitStack() as stack:
        broker = stack.enter_context(LocalBroker(tmp_path / "broker.log"))
        meet = [str(out), "--broker", str(broker.address)]

        def connect(user: str) -> Client:
            return stack.enter_context(closing(Client(broker.address, "shaker", user, probe_bytes=None, standing=True)))

        def fired_by(payload: bytes) -> list[str]:
            rendered = render(entity["value_template"], **json.loads(payload))
            return [json.loads(rendered)["event_type"]] if rendered else []

        def hear_until(key: str, count: int) -> None:
            """Take messages until one that is no trigger has this count."""
            while message := home.take(30):
                fired.extend(fired_by(message[1]))
                if json.loads(message[1])[key] == count and not fired_by(message[1]):
                    return
            raise TimeoutError(board.said)

        assert main(["fleet", "announce", *meet]) == 0
        home = connect("home")
        device = json.loads(home.retained("homeassistant/#")["homeassistant/device/gossamer-shaker-0/config"])
        (entity,) = (part for part in device["components"].values() if part["platform"] == "event")
        assert entity["event_types"] == [name] and device["state_topic"] == "gossamer/shaker/state/0"
        home.subscribe("state/0")
        board.tell(wifi_ssid="a network", broker_uri=str(broker.address), run="shaker")
        process = board.start({"SHAKE": str(tmp_path / "shake")})
        stack.callback(board.cut)
        fired: list[str] = []
        hear_until("samples", 2)
        for count in (1, 2):
            (tmp_path / "shake").touch()
            hear_until("events", count)
        (retained,) = connect("later").retained("gossamer/shaker/state/0").values()
        assert json.loads(retained)["events"] == 2 and not fired_by(retained)

        file.write_text(text)
        build(file, out, boards=1)
        update = stack.enter_context(ThreadPoolExecutor()).submit(main, ["fleet", "update", *meet])
        assert process.wait(60) == RESTARTED
        assert re.findall(r"pin 4 drives (\d)", board.said) == ["1", "0", "1"], "the relay is off before the restart"
        assert board.start().wait(60) == RESTARTED  # after the trial
        board.start()
        assert update.result(60) == 0
        hear_until("events", 0)
    assert fired == [name, name]
    assert "drives" not in board.said.partition("running release 2")[2]


def test_a_renamed_class_is_not_mistaken_for_its_opposite() -> None:
    lamp = ActionSection(pin=4, on=("lights on",), off=("lights off",))
    ((_, _, fix),) = check_actions([lamp], ["lamp on", "lights off"], False, None)
    assert "lamp on" in fix and "lights off" not in fix
