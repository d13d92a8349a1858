"""Nodes of the ESP-IDF port, by themselves at a real broker or on a line, have the bits of the simulation."""

from __future__ import annotations

import os
import re
import signal
import socket
import subprocess
import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from pathlib import Path

import pytest

from gossamer.hil.networked import NetworkedPlace
from gossamer.job import Job
from gossamer.link.broker import LocalBroker
from gossamer.link.lines import Line, NodeLog
from gossamer.link.mqtt import MqttCarrier
from gossamer.link.remote_place import RemotePlace
from gossamer.place import Row
from gossamer.spec.constants import MessageType
from gossamer.twin_sim.host import HostPlace
from tests.conformance.test_equal import first_difference, run
from tests.hil.idf.nodes import EXPERIMENT_AT, IDENTITY_AT, RESTARTED, Board, boards
from tests.hil.idf.project import RADIO, SERIAL, build
from tests.link.encrypted import type_of
from tests.link.test_checkpoints import assert_simulated, job_of, rounds_of
from tests.link.test_mqtt import busy_job, needs_mosquitto, until
from tests.link_fakes import small_job
from tests.timing.test_cost import cost_of

pytestmark = pytest.mark.long

pytest.importorskip("paho.mqtt", reason="paho-mqtt is missing: pip install -e '.[emu]'")
KEY = bytes(range(32))
RUN = "tuesday"


def at_a_broker(job: Job, address: str) -> Job:
    options = job.experiment.emu.model_copy(update={"backend": "remote", "broker": address, "run": RUN})
    return replace(job, experiment=job.experiment.model_copy(update={"emu": options}))


@contextmanager
def network(job: Job, folder: Path, program: Path) -> Iterator[tuple[RemotePlace, list[Board], LocalBroker]]:
    """Have a broker, boards that know it, and the coordinator."""
    with ExitStack() as stack:
        broker = stack.enter_context(LocalBroker(folder / "broker.log"))
        nodes = boards(folder, program, job, bytes(32))  # NVS's key goes before that of the identity
        at_broker = at_a_broker(job, str(broker.address))
        place = RemotePlace(at_broker, folder, at_broker.experiment.emu, KEY)
        for board in nodes:
            stack.callback(board.cut)
            board.tell(wifi_ssid="a network", broker_uri=str(broker.address), run=RUN, run_key=KEY.hex())
            board.start()
        yield place, nodes, broker


def kill_soon(broker: LocalBroker, delay_s: float) -> threading.Timer:
    killer = threading.Timer(delay_s, lambda: os.kill(broker.pid, signal.SIGKILL))
    killer.start()
    return killer


@needs_mosquitto
def test_native_nodes_at_a_broker_that_dies(mqtt_node: Path, tmp_path: Path) -> None:
    job = busy_job(tmp_path)
    expected = run(job, "numpy", tmp_path / "sim")
    rows: list[list[Row]] = []
    with network(job, tmp_path, mqtt_node) as (place, nodes, broker):
        with place:
            place.start(0)
            assert isinstance(place._carrier, MqttCarrier)
            place._carrier._revive = broker.revive
            rows.append(place.round(0))
            os.kill(broker.pid, signal.SIGKILL)
            rows.append(place.round(1))
            killer = kill_soon(broker, 0.05)  # in the middle of a round
            rows.append(place.round(2))
            killer.join()
            rows.append(place.round(3))
        for board in nodes:
            assert board.process is not None and board.process.wait(20) == RESTARTED  # STOP came
            assert "broker: lost" in board.said and "the run is over" in board.said
    assert first_difference(expected, rows) is None


@needs_mosquitto
def test_native_nodes_whose_messages_the_broker_loses(
    mqtt_node: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each fifth data frame is lost on its first way, in both directions; then a node's last word, with the broker."""
    job = busy_job(tmp_path, loss=0.0)
    expected = run(job, "numpy", tmp_path / "sim")
    lost: set[bytes] = set()
    counted: Counter[str] = Counter()
    rows: list[list[Row]] = []
    with network(job, tmp_path, mqtt_node) as (place, _, broker), place:
        place.start(0)
        assert isinstance(place._carrier, MqttCarrier)
        place._carrier._revive = broker.revive
        client = place._carrier._end.client
        publish, take = client.publish, client.take

        def is_lost(topic: str, payload: bytes) -> bool:
            kind = type_of(payload) if topic.startswith("node/") and topic[-1] in "nt" else None
            if kind == MessageType.SEGMENT and payload not in lost:
                counted[topic.rpartition("/")[2]] += 1
                if sum(counted.values()) % 5 == 0:
                    lost.add(payload)
                    return True
            if kind == MessageType.DONE and topic == "node/2/out" and len(rows) == 2 and "done" not in counted:
                counted["done"] = 1
                os.kill(broker.pid, signal.SIGKILL)
                return True
            return False

        def lossy_publish(topic: str, payload: bytes) -> None:
            if not is_lost(topic, payload):
                publish(topic, payload)

        def lossy_take(timeout_s: float) -> tuple[str, bytes] | None:
            while (message := take(timeout_s)) is not None and is_lost(*message):
                pass
            return message

        monkeypatch.setattr(client, "publish", lossy_publish)
        monkeypatch.setattr(client, "take", lossy_take)
        rows += [place.round(0), place.round(1)]
        rows.append(place.round(2))
        rows.append(place.round(3))
    assert first_difference(expected, rows) is None
    assert len(lost) > 10 and min(counted["in"], counted["out"]) > 20 and counted["done"] == 1


@needs_mosquitto
def test_boards_at_a_broker_continue_a_run(mqtt_node: Path, tmp_path: Path) -> None:
    job = small_job(tmp_path, rounds=4)
    expected = run(job, "numpy", tmp_path / "sim")
    with network(job, tmp_path, mqtt_node) as (_, nodes, broker):
        hil = job.experiment.hil.model_copy(update={"backend": "remote", "broker": str(broker.address), "run": RUN})
        with NetworkedPlace(job, tmp_path, hil, KEY) as place:
            assert place.start(0) == 0
            rows = [place.round(number) for number in range(2)]
            assert place.facts["ticks_mhz"] == 240.0
        for board in nodes:
            assert board.process is not None and board.process.wait(20) == RESTARTED  # after STOP a board starts anew
            board.start()
        with NetworkedPlace(job, tmp_path, hil, KEY) as place:
            assert place.start(2) == 2
            rows += [place.round(number) for number in (2, 3)]
    assert first_difference(expected, rows) is None


@needs_mosquitto
def test_a_native_node_that_restarts_goes_on_from_its_checkpoint(mqtt_node: Path, tmp_path: Path) -> None:
    job = small_job(tmp_path, rounds=5)
    with network(job, tmp_path, mqtt_node) as (place, nodes, _):
        with place:
            place.start(0)
            rows = [place.round(0)]
            nodes[1].cut()
            nodes[1].start()
            until(lambda: nodes[1].said.count("broker: connected") == 2)
            rows += [place.round(number) for number in range(1, 5)]
            assert place.lost == []
    assert crcs(rows) == crcs(run(job, "numpy", tmp_path / "sim"))


def crcs(rounds: list[list[Row]]) -> list[int]:
    """Leave out the counters, in which a restarted board shows the frames that were meant for its earlier start."""
    return [row["weights_crc"] for rows in rounds for row in rows]


@needs_mosquitto
def test_boards_that_served_another_run_meanwhile_begin_again(mqtt_node: Path, tmp_path: Path) -> None:
    job, other = (small_job(tmp_path, nodes=2, link={"loss": loss}) for loss in (0.0, 0.6))
    with network(job, tmp_path, mqtt_node) as (_, nodes, broker):
        hil = job.experiment.hil.model_copy(update={"backend": "remote", "broker": str(broker.address), "run": RUN})
        for own, name, committed, end in ((job, "a", 0, 2), (other, "b", 0, 2), (job, "a", 2, 3)):
            with NetworkedPlace(own, tmp_path / name, hil, KEY) as place:
                rows = [place.round(number) for number in range(place.start(committed), end)]
            for board in nodes:
                assert board.process is not None and board.process.wait(20) == RESTARTED
                board.start()
    assert crcs(rows) == crcs(run(job, "numpy", tmp_path / "sim"))


@needs_mosquitto
def test_a_node_at_a_broker_that_restarts_between_checkpoints_catches_up(mqtt_node: Path, tmp_path: Path) -> None:
    job = job_of(tmp_path, 4, away=[(1, 6, 7)])  # It misses the round in which its restart is noticed.
    with network(job_of(tmp_path, 4), tmp_path, mqtt_node) as (place, nodes, _), place:
        place.revives = False  # As with emu.on_loss = "continue".
        rows = [place.round(number) for number in range(place.start(0), 6)]
        nodes[1].cut()
        nodes[1].start()
        until(lambda: nodes[1].said.count("broker: connected") == 2)
        rows += [place.round(number) for number in range(6, 11)]
    assert_simulated(job, tmp_path, rows)


class SerialHost(HostPlace):
    """Nodes of the port, each behind a serial line; their flash lives as long as the place."""

    def __init__(self, job: Job, folder: Path, program: Path, nodes: list[Board]) -> None:
        super().__init__(job, folder)
        self.nodes = nodes

    def new_key(self) -> bytes:
        return KEY

    def open_line(self, node: int, log: NodeLog) -> Line:
        mine, its = socket.socketpair()
        with its:
            process = self.nodes[node].start(self.more(), line=its.fileno())
        return Line(node, mine, Running(process), log, int(self._job.config["mtu"]))

    def more(self) -> dict[str, str]:
        return {}


class Running:
    """A board's process as the body behind its line."""

    def __init__(self, process: subprocess.Popen[bytes]) -> None:
        self.pid = process.pid
        self._process = process

    def ending(self) -> str | None:
        return "it ended"

    def end(self) -> None: ...

    def wait(self, deadline_s: float) -> None:
        self.kill()

    def kill(self) -> None:
        self._process.kill()
        self._process.wait()

    def pause(self) -> None: ...

    def resume(self) -> None: ...


@pytest.fixture(scope="module")
def serial_node(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return build(tmp_path_factory.mktemp("serial"), {**SERIAL, "GOSSAMER_UART_PORT": "1"})


def test_nodes_behind_serial_lines_and_a_restart(serial_node: Path, tmp_path: Path) -> None:
    job = busy_job(tmp_path)
    expected = run(job, "numpy", tmp_path / "sim")
    with SerialHost(job, tmp_path, serial_node, boards(tmp_path, serial_node, job, KEY)) as place:
        place.start(0)
        rows = [place.round(0), place.round(1)]
        place.restart(3)  # from its checkpoint in flash
        rows += [place.round(2), place.round(3)]
    assert first_difference(expected, rows) is None
    assert not any("numbers without noise" in node.said for node in place.nodes)


@pytest.mark.parametrize(("every", "checkpoints"), [(None, 11), (4, 2), (0, 0)])
def test_nodes_erase_as_many_sectors_as_the_model_says(
    serial_node: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, every: int | None, checkpoints: int
) -> None:
    monkeypatch.setenv("STUB_LOG_ERASES", "1")
    job = job_of(tmp_path, every, model={"layers": [64, 32, 10]})
    nodes = boards(tmp_path, serial_node, job, KEY)
    rounds_of(SerialHost(job, tmp_path, serial_node, nodes), 11)
    erased = [sum(map(int, re.findall(r"erased (\d+) sectors", node.said))) for node in nodes]
    assert erased == cost_of(tmp_path / "small.toml").flash_erases.tolist() == [5 * checkpoints] * 4


def test_power_cuts_while_checkpoints_are_written(
    serial_node: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("STUB_POWER_CUT_AT_ERASE", "8")  # This is amid the second checkpoint after each start.
    job = job_of(tmp_path, 3, model={"layers": [64, 32, 10]})
    place = SerialHost(job, tmp_path, serial_node, boards(tmp_path, serial_node, job, KEY))
    place.revives = True
    told: list[str] = []
    place._tell = lambda kind, **details: told.append(kind)
    assert_simulated(job, tmp_path, rounds_of(place, 11))
    assert told.count("back") == 2 * 4


# --- ESP-NOW ----------------------------------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def radio_node(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return build(tmp_path_factory.mktemp("radio"), {**SERIAL, **RADIO})


class RadioHost(SerialHost):
    def more(self) -> dict[str, str]:
        return {"STUB_AIR": str(self._folder / "air")}


def test_free_nodes_over_the_air(radio_node: Path, tmp_path: Path) -> None:
    """The coordinator sees no data, and the nodes have each other's all the same."""
    (tmp_path / "air").mkdir()
    job = small_job(tmp_path, rounds=6, experiment={"pace": "free"})
    with RadioHost(job, tmp_path, radio_node, boards(tmp_path, radio_node, job, KEY)) as place:
        place.start(0)
        rows = [place.round(number) for number in range(6)]
        assert place._coordinator is not None
        assert sum(place._coordinator._dialogue.heard) == 0
    merged = [sum(row[node]["messages_merged"] for row in rows) for node in range(4)]
    assert min(merged) > 0, merged


def test_the_air_is_refused_in_lockstep(radio_node: Path, tmp_path: Path) -> None:
    job = small_job(tmp_path)
    [board, *_] = boards(tmp_path, radio_node, job, KEY)
    board.start({"STUB_AIR": str(tmp_path)})
    try:
        until(lambda: "lockstep" in board.said)
    finally:
        board.cut()


# --- what cannot run says why -----------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("settings", "says"),
    [
        ({}, "broker_uri is neither"),
        ({"broker_uri": "http://a"}, "broker_uri is neither"),
        ({"broker_uri": "mqtt://ann:secret-word@a:1"}, "mqtt_user and mqtt_pass"),
        ({"broker_uri": "mqtts://a:1", "run": "a"}, "mqtt_ca is missing"),
        ({"broker_uri": "mqtt://a:1", "run": "a/#"}, "run may contain only"),
        ({"broker_uri": "mqtt://a:1", "run": "a"}, "wifi_ssid is missing"),
        ({"wifi_pass": "secret-word" * 9}, "wifi_pass: ESP_ERR_NVS_INVALID_LENGTH"),
        ({"run_key": "abcd"}, "run_key: ESP_ERR_NVS_INVALID_LENGTH"),
    ],
)
def test_wrong_settings(settings: dict[str, str], says: str, mqtt_node: Path, tmp_path: Path) -> None:
    [board, *_] = boards(tmp_path, mqtt_node, small_job(tmp_path, nodes=2), KEY)
    board.tell(**settings)
    process = board.start()
    try:
        until(lambda: says in board.said)
        assert process.poll() is None and "secret-word" not in board.said
    finally:
        board.cut()


def test_nobody_said_who_it_is(mqtt_node: Path, tmp_path: Path) -> None:
    job = small_job(tmp_path, nodes=2)
    [board, other] = boards(tmp_path, mqtt_node, job, KEY)
    flash = bytearray((board.folder / "flash.bin").read_bytes())
    flash[IDENTITY_AT : IDENTITY_AT + 4] = b"\xff" * 4
    (board.folder / "flash.bin").write_bytes(flash)
    flash = bytearray((other.folder / "flash.bin").read_bytes())
    flash[EXPERIMENT_AT + 100] ^= 1
    (other.folder / "flash.bin").write_bytes(flash)
    board.start()
    other.start()
    try:
        until(lambda: "no identity in flash" in board.said and "experiment: " in other.said)
    finally:
        board.cut()
        other.cut()
