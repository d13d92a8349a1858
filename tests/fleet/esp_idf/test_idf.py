"""Boards of a fleet under ESP-IDF's stubs: they find each other at a real broker, and one teaches the other."""

from __future__ import annotations

import json
import os
import re
import signal
import struct
import subprocess
import zlib
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any

import pytest

from gossamer.cli import fleet_owner, main
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.esp_idf.board_files import pins_folder
from gossamer.fleet.firmware.build import places_of, table_of
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import data_key
from gossamer.fleet.protocol.journal import read_journal
from gossamer.fleet.protocol.owner import Owner
from gossamer.fleet.replay.replay import replay
from gossamer.link.broker import LocalBroker
from gossamer.link.mqtt import Client
from gossamer.record import read_run
from gossamer.spec.constants import HEADER_BYTES, BurstEvent, MessageType, Note
from gossamer.spec.messages import Metrics
from gossamer.spec.wire import Header
from gossamer.util.broker import Address
from tests.fleet.releasing import needs_mbedtls
from tests.fleet.sensors import write_fleet
from tests.hil.idf.nodes import Board
from tests.hil.idf.project import FLEET_FOLDERS, NODE, RADIO, SERIAL, WARNINGS, build, command
from tests.hil.idf.test_broker import Broker, broker  # noqa: F401
from tests.link.test_mqtt import needs_mosquitto, until

pytestmark = pytest.mark.long

KNOWS = "40 of 40 right"
EXAMPLES = Path(__file__).parents[3] / "examples"


@pytest.mark.parametrize("name", ["door", "activity"])
def test_examples_are_whole_and_compile_with_the_names_of_esp_idf(name: str, tmp_path: Path) -> None:
    assert load_fleet(EXAMPLES / name / f"{name}.toml").name == name
    words = command(tmp_path, {}, "gcc", *FLEET_FOLDERS, "-fsyntax-only", warnings=(*WARNINGS, "-Wno-unused-parameter"))
    subprocess.run([*words, f"-I{pins_folder()}", EXAMPLES / name / "main/main.c"], check=True, timeout=60)


def run_checks(name: str, folder: Path, changes: dict[str, str], *sources: str) -> None:
    """Build and run a C test beside this file, with some sources of the node's component."""
    words = command(folder, changes, "gcc", "-ffunction-sections", "-fdata-sections", "-Wl,--gc-sections")
    files = [Path(__file__).with_name(name), *(NODE / source for source in sources)]
    subprocess.run([*words, *FLEET_FOLDERS, *files, "-o", folder / "checks"], check=True, timeout=60)
    subprocess.run([folder / "checks"], check=True, timeout=60)


def test_the_activity_example_tolerates_unnamed_classes_and_a_sensor_that_lost_its_power(tmp_path: Path) -> None:
    run_checks("activity_names.c", tmp_path, {})


def test_a_pause_is_rounded_up_to_whole_ticks(tmp_path: Path) -> None:
    run_checks("pauses.c", tmp_path, {})


def test_the_inbox_keeps_up_with_the_radio_and_late_readings_are_gaps(tmp_path: Path) -> None:
    sources = ("src/gs_inbox.c", "src/gs_espnow.c", "src/gs_refuse.c", "portable/gs_radio.c")
    run_checks("radio_inbox.c", tmp_path, RADIO, *sources)


def test_the_radios_twenty_peers_serve_a_crowd(tmp_path: Path) -> None:
    run_checks("radio_peers.c", tmp_path, RADIO, "src/gs_inbox.c", "src/gs_refuse.c", "portable/gs_radio.c")


def test_an_esphome_board_takes_frames_for_itself_and_for_everybody(tmp_path: Path) -> None:
    run_checks("esphome_frames.c", tmp_path, {})


def test_a_board_copes_with_a_silent_or_restrictive_broker_and_with_bursts(tmp_path: Path) -> None:
    run_checks("topics.c", tmp_path, {}, "src/gs_inbox.c")


class Home:
    """Hold a board that teaches and one that is told nothing; both ask what they know five times a second.

    A fleet with bursts has three boards, which its test starts itself.
    """

    def __init__(self, folder: Path, changes: dict[str, str], stack: ExitStack, has_bursts: bool = False) -> None:
        self.built = folder / "out"
        sets = ["--set=fleet.round_every_s=1", "--set=fleet.journal=broker", "--set=fleet.home=teach"]
        count = 3 if has_bursts else 2  # Two teachers would address each other.
        if has_bursts:
            sets = ["--set=model.bursts=true", "--set=model.burst_rounds=4"]
        assert (
            main(["fleet", "build", str(write_fleet(folder / "fleet", 20, (), count)), "-o", str(self.built), *sets])
            == 0
        )
        image, key = (self.built / "experiment.bin").read_bytes(), bytes.fromhex((self.built / "fleet.key").read_text())
        self.data_key = data_key(image, key)
        program = build(folder, changes, Path(__file__).parents[1] / "features.c", "-DGS_HAS_PSA", "-lmbedcrypto")
        self.boards = [Board(folder, program, number, image, key, table_of(4)) for number in range(count)]
        for board in self.boards:
            stack.callback(board.cut)

    def start(self, **environment: str) -> None:
        teacher, pupil = self.boards
        teacher.start({"TEACHES": "1", **environment})
        pupil.start(environment)
        for board in self.boards:
            until(lambda board=board: KNOWS in board.said, 90)  # type: ignore[misc]


@needs_mosquitto
@pytest.mark.realtime
def test_boards_teach_each_other_at_a_broker_where_their_owner_meets_them(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    with ExitStack() as stack:
        broker = stack.enter_context(LocalBroker(tmp_path / "broker.log"))
        home = Home(tmp_path, {}, stack)
        for board in home.boards:
            board.tell(wifi_ssid="a network", broker_uri=str(broker.address), run="shaker")
        home.start()
        _, pupil = home.boards
        meet = [str(home.built), "--broker", str(broker.address)]
        fetch(meet, tmp_path / "fetched", capfd)
        with closing(Client(broker.address, "shaker", "test", probe_bytes=None, standing=True)) as client:
            be_home_assistant(meet, client, home)
        watch(meet, tmp_path / "journal", home, monkeypatch)
        os.kill(broker.pid, signal.SIGKILL)
        until(lambda: "learns alone" in pupil.said, 30)
        said = len(pupil.said)
        until(lambda: KNOWS in pupil.said[said:], 30)
        broker.revive()
        assert main(["fleet", "fetch", *meet, "--node", "1", "--timeout", "120", "-o", str(tmp_path / "back")]) == 0
    begin, length = places_of(table_of(4))["journal"]
    for board in home.boards:  # as esptool would read them, had the ring begun in its last sector
        ring = (board.folder / "flash.bin").read_bytes()[begin : begin + length]
        (home.built / str(board.node)).mkdir()
        (home.built / f"{board.node}/journal.bin").write_bytes(ring[4096:] + ring[:4096])
    first, second = replay(FleetFolder.read(home.built))
    assert (first.difference, second.difference) == (None, None) and first.rounds > 0 and second.confirmed > 0
    assert (first.gaps, second.gaps) == ([], [])


@needs_mosquitto
@pytest.mark.slow
@pytest.mark.realtime
def test_a_fleet_works_at_the_example_broker_and_learns_while_that_is_silent(broker: Broker, tmp_path: Path) -> None:  # noqa: F811
    address = f"mqtts://coordinator@127.0.0.1:{broker.port}"
    with ExitStack() as stack:
        home = Home(tmp_path, {}, stack)
        teacher, pupil = home.boards
        for board in home.boards:
            user, uri = str(board.node), f"mqtt://127.0.0.1:{broker.plain_port}"
            board.tell(
                wifi_ssid="a network", broker_uri=uri, run="shaker", mqtt_user=user, mqtt_pass=broker.secret(user)
            )
        os.kill(broker.pid, signal.SIGSTOP)  # the kernel still accepts connections
        teacher.start({"TEACHES": "1"})
        until(lambda: "round 3," in teacher.said, 60)
        assert "broker: connected" not in teacher.said
        os.kill(broker.pid, signal.SIGCONT)
        pupil.start()
        until(lambda: KNOWS in pupil.said, 90)

        meet = [str(home.built), "--broker", address]
        assert main(["fleet", "fetch", *meet, "--timeout", "120", "-o", str(tmp_path / "fetched")]) == 0
        assert main(["fleet", "announce", *meet, "--about-ms", "4321"]) == 0
        with broker.client("homeassistant", topic="homeassistant/device/gossamer-shaker-0/#") as (client, heard):
            until(lambda: bool(heard))
            device = json.loads(heard[0])
            client.subscribe(device["state_topic"])
            until(lambda: '"samples":30' in heard[-1])
            button = teaching_button(device)
            client.publish(button["command_topic"], button["payload_press"])
            until(lambda: "the last 4321 ms are class 1" in teacher.said, 90)

        with closing(Client(Address.parse(address), "shaker", "test", probe_bytes=None)) as owner:
            owner.subscribe("here/0")
            owner.publish("here/0", b"")
            until(lambda: owner.take(1) == ("here/0", b""))
            assert (owner.take(30) or ("", b""))[1], "the board says again that it is there"


@needs_mosquitto
@needs_mbedtls
@pytest.mark.realtime
@pytest.mark.parametrize("is_allowed", [True, pytest.param(False, marks=pytest.mark.slow)])
def test_teachers_broadcast_at_the_example_broker_even_with_its_former_access_list(
    is_allowed: bool,
    broker: Broker,  # noqa: F811
    tmp_path: Path,
) -> None:
    if not is_allowed:
        acl = broker.folder / "acl"
        acl.write_text(acl.read_text().replace("pattern read gossamer/+/to/all/from/+", ""))
        os.kill(broker.pid, signal.SIGHUP)
    address = Address.parse(f"mqtts://coordinator@127.0.0.1:{broker.port}")
    with ExitStack() as stack:
        home = Home(tmp_path, {}, stack, has_bursts=True)
        owner = stack.enter_context(closing(Client(address, "shaker", "test", probe_bytes=None)))
        owner.subscribe("#")
        for board in home.boards:
            user, uri = str(board.node), f"mqtt://127.0.0.1:{broker.plain_port}"
            board.tell(
                wifi_ssid="a network", broker_uri=uri, run="shaker", mqtt_user=user, mqtt_pass=broker.secret(user)
            )
            board.start({"TEACHES": "1"})
        routes = follow_burst(owner, home)
    kinds = ["to/all/from"] if is_allowed else ["to/all/from", "here"]
    assert routes == {(f"{kind}/{board}", 65534) for kind in kinds for board in range(3)}
    assert not any("into reach" in board.said for board in home.boards)


def follow_burst(client: Client, home: Home) -> set[tuple[str, int]]:
    """Wait until all boards have the same result, and return the topic and `dst` of all frames with weights."""
    owner = Owner(home.data_key)
    routes = set()
    crcs = {}
    finished: set[int] = set()
    while len(finished) < len(home.boards) or len(set(crcs.values())) > 1:
        topic, frame = client.take(30) or pytest.fail("the boards fall silent without a common result")
        if len(frame) >= HEADER_BYTES and (head := Header.of(frame)).type == MessageType.SEGMENT:
            routes.add((topic, head.dst))
        if (heard := owner.hear(0, frame)) is None:
            continue
        for entry in heard.told:
            if entry.kind is Note.REPORT:
                crcs[heard.board] = tuple(Metrics.parse(entry.data).tensor_crcs)
            elif entry.kind is Note.BURST and entry.data[0] in (BurstEvent.FINISHED, BurstEvent.ADOPTED):
                finished.add(heard.board)
    return routes


def fetch(meet: list[str], out: Path, capfd: pytest.CaptureFixture[str]) -> None:
    assert main(["fleet", "fetch", *meet, "--name", "other", "--timeout", "0.1", "-o", str(out)]) == 2
    assert "board 0 is not online" in capfd.readouterr().err and not out.exists()
    assert main(["fleet", "fetch", *meet, "--timeout", "120", "-o", str(out)]) == 0
    assert read_run(out).weights(1).any()


def teaching_button(device: dict[str, Any]) -> dict[str, Any]:
    return next(part for part in device["components"].values() if part.get("name") == "That was shaken")


def be_home_assistant(meet: list[str], client: Client, home: Home) -> None:
    """Find the teacher by the retained message, read its state, and press a button."""
    assert main(["fleet", "announce", *meet, "--prefix", f"{client.prefix}/found", "--about-ms", "4321"]) == 0
    client.subscribe("found/device/gossamer-shaker-0/config")
    device = json.loads((client.take(90) or ("", b""))[1])
    client.subscribe(device["state_topic"].removeprefix(f"{client.prefix}/"))
    until(lambda: json.loads((client.take(90) or ("", b""))[1])["samples"] == 30, 90)
    button = teaching_button(device)
    classes_crc = zlib.crc32(struct.pack("<2I", zlib.crc32(b"quiet"), zlib.crc32(b"shaken")))
    until(lambda: json.loads((client.take(90) or ("", b""))[1])["classes"] == classes_crc, 90)
    for payload, says in ((button["payload_press"], "the last 4321 ms are class 1"), ("knock", "invalid label")):
        client.publish(button["command_topic"].removeprefix(f"{client.prefix}/"), payload.encode())
        until(lambda says=says: says in home.boards[0].said, 90)  # type: ignore[misc]


def watch(meet: list[str], out: Path, home: Home, monkeypatch: pytest.MonkeyPatch) -> None:
    """Record from mid-life until both have a round behind a chapter; then the teacher loses its power."""

    def has_round(board: int) -> bool:
        path = out / f"{board}/journal.bin"
        kinds = iter([entry.kind for entry in read_journal(path).entries] if path.exists() else [])
        return Note.CHAPTER in kinds and Note.REPORT in kinds

    def hear(text: str) -> None:
        if text == "board 0  has left":
            raise KeyboardInterrupt
        if has_round(0) and has_round(1):
            home.boards[0].cut()

    monkeypatch.setattr(fleet_owner, "_say", hear)
    assert main(["fleet", "watch", *meet, "--record", str(out), "--seconds", "180"]) == 0
    assert "board 0 has left" in read_run(out).report().read_text("utf-8")
    assert [(board.rounds > 0, board.difference) for board in replay(FleetFolder.read(out))] == [(True, None)] * 2


@pytest.mark.realtime
def test_boards_teach_each_other_by_esp_now(tmp_path: Path) -> None:
    (tmp_path / "air").mkdir()
    with ExitStack() as stack:
        Home(tmp_path, {**SERIAL, **RADIO}, stack).start(STUB_AIR=str(tmp_path / "air"))


@pytest.mark.realtime
def test_a_board_without_room_in_flash_or_a_sensor_says_so_and_learns(tmp_path: Path) -> None:
    table = tmp_path / "small.csv"
    table.write_text(re.sub(r"(?m)^((?:samples|journal|checkpoints),.*) \w+,$", r"\1 0x1000,", table_of(4).read_text()))
    with ExitStack() as stack:
        board, nameless = Home(tmp_path, SERIAL, stack).boards
        board.start({"TEACHES": "1", "DEAD_SENSOR": "1", "STUB_PARTITIONS": str(table)})
        until(lambda: KNOWS in board.said and "check its wiring" in board.said, 90)
        flash = nameless.folder / "flash.bin"
        flash.write_bytes(b"\xff" * flash.stat().st_size)
        nameless.start()
        until(lambda: nameless.said.count("no identity in flash") > 1, 60)
    assert "cannot be opened" in board.said and "for a minute" not in board.said.partition("cannot be opened")[0]
    assert sorted(re.findall(r"check the `(\w+)` partition", board.said)) == ["checkpoints", "journal", "samples"]
