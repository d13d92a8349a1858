"""Nodes of the ESP-IDF port finish despite pauses, a full USB buffer and a restarted broker, or say why not."""

# ruff: noqa: F811

from __future__ import annotations

import os
import random
import signal
import socket
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from unittest.mock import Mock

import pytest

import gossamer
from gossamer.errors import RunError
from gossamer.hil.networked import NetworkedPlace
from gossamer.job import Job
from gossamer.link.mqtt import Client, MqttCarrier
from gossamer.native import FIRMWARE, core_sources, declarations, shared_library
from gossamer.native.plan import memory_plan
from gossamer.spec.constants import DATA_TYPE_MIN, MessageType
from tests.conformance.test_equal import first_difference, run
from tests.hil.idf import test_flashing
from tests.hil.idf.desk import Desk, desk  # noqa: F401
from tests.hil.idf.nodes import Board
from tests.hil.idf.test_run import KEY, RUN, crcs, network
from tests.link.encrypted import type_of
from tests.link.test_mqtt import needs_mosquitto
from tests.link_fakes import small_job
from tests.messages import mentions

pytestmark = pytest.mark.long
SCHEDULES = int(os.environ.get("GOSSAMER_TEST_SCHEDULES", "6"))


def talkative_job(folder: Path, nodes: int = 2) -> Job:
    """Each node sends each peer 108 frames in a round, and keeps only 28."""
    return small_job(
        folder,
        nodes=nodes,
        rounds=2,
        data={"samples_per_node": 20, "test_max": 20},
        model={"layers": [64, 80, 10]},
        policy={"bits": 32},
        link={"mtu_bytes": 256},
    )


def place_at(job: Job, folder: Path, address: object) -> NetworkedPlace:
    hil = job.experiment.hil.model_copy(update={"backend": "remote", "broker": str(address), "run": RUN})
    return NetworkedPlace(job, folder, hil, KEY)


def carrier_of(place: NetworkedPlace) -> MqttCarrier:
    assert isinstance(place._carrier, MqttCarrier)
    return place._carrier


def on_each_frame(client: Client, hear: Callable[[MessageType], None]) -> None:
    """Call a function before the coordinator reads a frame of a node."""
    take = client.take

    def watched(timeout_s: float) -> tuple[str, bytes] | None:
        message = take(timeout_s)
        if message is not None and message[0].endswith("/out"):
            hear(MessageType(type_of(message[1])))
        return message

    client.take = watched  # type: ignore[method-assign]


@needs_mosquitto
def test_a_late_acknowledgement_restarts_no_node(mqtt_node: Path, tmp_path: Path) -> None:
    """What the coordinator had before a round reaches a node after its last frame."""
    job = talkative_job(tmp_path)
    with network(job, tmp_path, mqtt_node) as (_, _, broker), place_at(job, tmp_path, broker.address) as place:
        place.start(0)
        end = carrier_of(place)._end
        late = {"have": {str(node): got for node, got in end._got.items()}, "ask": True}
        marks = [late]
        on_each_frame(end.client, lambda kind: end._tell(marks.pop()) if marks and kind is MessageType.DONE else None)
        rows = [place.round(0), place.round(1)]
    assert first_difference(run(job, "numpy", tmp_path / "sim"), rows) is None


@needs_mosquitto
def test_a_lost_welcome_is_sent_again(mqtt_node: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Until a node has heard the coordinator, the numbers of messages do not reveal a loss."""
    publish, lost = Client.publish, set()

    def lossy(client: Client, topic: str, payload: bytes) -> None:
        if topic.endswith("/in") and type_of(payload) == MessageType.WELCOME and topic not in lost:
            lost.add(topic)
        else:
            publish(client, topic, payload)

    monkeypatch.setattr(Client, "publish", lossy)
    job = small_job(tmp_path, nodes=2, data={"samples_per_node": 20}, hil={"patience_s": 20})
    with network(job, tmp_path, mqtt_node) as (_, _, broker), place_at(job, tmp_path, broker.address) as place:
        assert place.start(0) == 0 and len(lost) == 2


@needs_mosquitto
def test_repeated_frames_do_not_hold_up_a_receipt(mqtt_node: Path, tmp_path: Path) -> None:
    """Each report of a gap makes the coordinator resend all that follows, so copies can arrive while a node sends."""
    job = talkative_job(tmp_path)
    with network(job, tmp_path, mqtt_node) as (_, _, broker), place_at(job, tmp_path, broker.address) as place:
        place.start(0)
        end = carrier_of(place)._end
        copies = [end._kept[0][-1][1]] * 1000

        def repeat(kind: MessageType) -> None:
            while copies and kind >= DATA_TYPE_MIN:
                time.sleep(0.5 if len(copies) == 1000 else 0)  # The node fills its window meanwhile, and waits.
                end.client.publish("node/0/in", copies.pop())

        on_each_frame(end.client, repeat)
        rows = [place.round(0), place.round(1)]
    assert not copies and first_difference(run(job, "numpy", tmp_path / "sim"), rows) is None


@needs_mosquitto
def test_a_node_that_waits_for_a_receipt_starts_no_storm_of_questions(mqtt_node: Path, tmp_path: Path) -> None:
    """A frame is lost, and the coordinator's reports fill the inbox, which a node does not read while it sends."""
    job = talkative_job(tmp_path)
    questions, lost = [], []
    with network(job, tmp_path, mqtt_node) as (_, _, broker), place_at(job, tmp_path, broker.address) as place:
        place.start(0)
        end = carrier_of(place)._end
        take = end.client.take

        def lossy(timeout_s: float) -> tuple[str, bytes] | None:
            message = take(timeout_s)
            topic, payload = message or ("", b"")
            if topic == "ctl/node-0" and b'"ask": true' in payload:
                questions.append(payload)
            if topic == "node/0/out" and type_of(payload) >= DATA_TYPE_MIN and not lost:
                lost.append(payload[:8])
                for _ in range(30):
                    end._say_what_we_have(ask=False)
                return None
            return message

        end.client.take = lossy  # type: ignore[method-assign]
        rows = [place.round(0), place.round(1)]
    assert lost and len(questions) < 30
    assert first_difference(run(job, "numpy", tmp_path / "sim"), rows) is None


def pause(board: Board, time_s: float) -> threading.Timer:
    assert board.process is not None
    board.process.send_signal(signal.SIGSTOP)
    waking = threading.Timer(time_s, board.process.send_signal, [signal.SIGCONT])
    waking.start()
    return waking


@needs_mosquitto
@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, SCHEDULES))])
def test_random_trouble_at_a_broker(
    seed: int, mqtt_node: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Pauses are a hundredth of up to 30 s, and so is the time after which the coordinator compares what it has."""
    monkeypatch.setattr("gossamer.link.mqtt_end._QUIET_S", 0.02)
    monkeypatch.setattr("gossamer.link.mqtt_end._QUIET_MOST_S", 0.6)
    chance = random.Random(seed)
    troubles = ["board pauses", "PC pauses", "PC reconnects", "broker restarts"]
    troubles += chance.choices(troubles, k=2) + (["board resets"] if seed % 4 == 3 else [])
    schedule = dict(zip(chance.sample(range(400), len(troubles)), troubles, strict=True))  # by frames that came before
    frames = iter(range(1 << 30))
    timers = []
    job = talkative_job(tmp_path)

    def make_trouble(kind: MessageType) -> None:
        board = chance.choice(nodes)
        match schedule.pop(next(frames), None):
            case "board pauses":
                timers.append(pause(board, chance.uniform(0, 0.3)))
            case "PC pauses":
                time.sleep(chance.uniform(0, 0.3))
            case "PC reconnects":
                if connection := client._mqtt.socket():
                    with suppress(OSError):  # A broker that has just restarted may have ended it.
                        connection.shutdown(socket.SHUT_RDWR)
            case "broker restarts":
                broker._process.kill()
                broker._process.wait()
                broker.revive()
            case "board resets":
                board.cut()
                board.start()

    with network(job, tmp_path, mqtt_node) as (_, nodes, broker), place_at(job, tmp_path, broker.address) as place:
        place.start(0)
        client = carrier_of(place)._end.client
        on_each_frame(client, make_trouble)
        try:
            rows = [place.round(0), place.round(1)]
        finally:
            for timer in timers:
                timer.join()
    expected = run(job, "numpy", tmp_path / "sim")
    assert not schedule and crcs(rows) == crcs(expected)
    assert "board resets" in troubles or first_difference(expected, rows) is None


@needs_mosquitto
@pytest.mark.parametrize(
    ("mtu", "samples", "spare_bytes"),
    [(1024, 20, -700), (8192, 20, 100), (8192, 200, 100)],
    ids=["send", "encrypt", "decrypt"],
)
def test_a_node_that_runs_out_of_memory_says_so(
    mtu: int, samples: int, spare_bytes: int, mqtt_node: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The nodes have the memory to send HELLO, but not for a full frame, which Mbed TLS copies twice."""
    sections = {"data": {"samples_per_node": samples}, "policy": {"bits": 32}, "link": {"mtu_bytes": mtu}}
    job = small_job(tmp_path, nodes=2, model={"layers": [64, 32, 10]}, **sections)
    # The scratch depends on the width of the vectors, so this library has the flags of the node's core.
    port = FIRMWARE / "port/native"
    sources = [*core_sources(), *sorted(port.glob("*.c"))]
    library = shared_library("pc-arena", sources, declarations(port / "gs_native.h"), ["-O1"])
    parts = memory_plan(job.image, 0, library)
    buffers_bytes, wifi_bytes, sending_bytes = 4 * (mtu + 36) + 28 * (mtu + 40), 50_000, 5760
    taken_bytes = sum(parts.values()) - parts["node"] + buffers_bytes + wifi_bytes + sending_bytes
    monkeypatch.setenv("STUB_RAM", str(taken_bytes + spare_bytes))
    with network(job, tmp_path, mqtt_node) as (_, _, broker), pytest.raises(RunError) as caught:
        with place_at(job, tmp_path, broker.address) as place:
            place.start(0)
            place.round(0)
    assert mentions(caught.value.what, "run out of memory", "smaller model")


def test_a_usb_port_gets_no_more_than_its_buffer_holds(
    desk: Desk, capfd: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("gossamer.toolchain.find", Mock())
    monkeypatch.setattr("gossamer.runs.bench._fits_bare_metal", lambda job: False)
    talkative_job(Path())
    gossamer.run("small.toml", engine="numpy", out="sim", show=False)
    with desk.plugged(desk.chip(1, has_bridge=False), desk.chip(2, has_bridge=False)):
        said = test_flashing.run(capfd, "--equal-to", "sim")
    assert "did not arrive" not in said
