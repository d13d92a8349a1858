"""A listener at the broker learns no sample, weight or secret, and peers that do not encrypt are named."""

import base64
import json
import re
import shutil
from contextlib import contextmanager
from pathlib import Path

import pytest

from gossamer.errors import NodeLostError, RunError
from gossamer.link import Patience
from gossamer.link.cipher import LinkCipher
from gossamer.link.mqtt import End, MqttCarrier, open_gateway
from gossamer.link.remote_place import RemotePlace
from tests.compatibility.releases import run_released
from tests.link.eavesdropping import (
    ROUNDS,
    assert_no_nonce_repeats,
    assert_only_the_key_reveals,
    each_kind,
    exposed,
    known_job,
    sent_in,
    with_frames,
)
from tests.link.encrypted import cipher, envelope, frame_of
from tests.link.test_mqtt import MqttHost, mosquitto, needs_mosquitto, until, watching
from tests.link.test_mqtt_batches import Queued, connect, settle
from tests.link_fakes import KEY, small_job
from tests.messages import mentions

RELEASE_0_26 = "f2b947bd"
OTHER_KEY = bytes(range(1, 33))


@contextmanager
def overheard(folder):
    """Run a Mosquitto, and yield its address and a list that has all its messages after the block."""
    with mosquitto(folder, "allow_anonymous true", "max_queued_messages 0", "set_tcp_nodelay true") as address:
        with watching(address, "#") as (listener, heard):
            yield address, heard
            listener.publish("end", b"", 1)
            until(lambda: ("end", b"") in heard)


class KnownKey(MqttHost):
    def new_key(self):
        return KEY


# --- the cipher and the ends, without a broker ------------------------------------------------------------------------


def test_the_cipher_follows_the_specification():
    ours = LinkCipher(KEY)
    message = ours.encrypt(b"a frame", b"12345678")
    assert len(message) == 7 + 28 and frame_of(b"12345678" + message) == b"a frame"
    theirs = envelope(3, 4, b"")
    assert ours.decrypt(theirs[8:], theirs[:8]) == b""
    assert ours.decrypt(message, b"12345679") is None and LinkCipher(OTHER_KEY).decrypt(message, b"12345678") is None
    assert [ours.decrypt(message[:length], b"12345678") for length in range(len(message))] == [None] * len(message)


def test_a_changed_number_does_not_displace_the_true_message():
    _, coordinator, gateway = connect(False)
    gateway.send(1, [b"first", b"second"])
    (topic, first), (_, second) = coordinator.client.inbox
    coordinator.client.inbox.appendleft((topic, first[:8] + second[8:]))
    assert settle(coordinator, gateway)[0] == [(1, b"first"), (1, b"second")] and coordinator.dropped == 1


def test_what_a_node_prints_is_encrypted():
    carrier, coordinator, gateway = connect(False)
    logged = []
    carrier.keep_logs(lambda *line: logged.append(line))
    gateway.tell_log(3, "row 17 is 0.25")
    gateway.tell_lost(1, "it said: 0.75")
    notices = [base64.b64decode(json.loads(text)["notice"]) for _, text in coordinator.client.inbox]
    assert [json.loads(cipher().decrypt(one[:12], one[12:], b"notice")) for one in notices] == [
        {"log": 3, "text": "row 17 is 0.25"},
        {"lost": 1, "why": "it said: 0.75"},
    ]
    assert all(json.loads(text).keys() == {"notice", "encrypts"} for _, text in coordinator.client.inbox)
    with pytest.raises(NodeLostError, match="0.75"):
        carrier.receive(1)
    assert logged[0] == (3, "row 17 is 0.25")


def test_metrics_leave_out_the_checksums_of_single_tensors():
    carrier, _, gateway = connect(False)
    carrier.publish_metrics([{"node": 2, "weights_crc": 7, "tensor_crcs": [8, 9]}], 4)
    assert json.loads(gateway.client.inbox[-1][1]) == {"round": 4, "node": 2, "weights_crc": 7}


@pytest.mark.parametrize(
    ("hearer", "speaker", "words"),
    [
        ("in", "node-4", ("node 4", "flash the board")),
        ("in", "gateway", ("the gateway", "build its image")),
        ("out", "coordinator", ("the coordinator", "install this version")),
        ("in", "node-5", None),  # It is not part of this run.
        ("out", "node-4", None),
    ],
)
def test_a_peer_that_does_not_encrypt_is_named(hearer, speaker, words):
    end = End(Queued("coordinator" if hearer == "in" else "gateway"), hearer, 5, KEY)
    end.client.inbox.append((f"ctl/{speaker}", b'{"have": {}, "ask": true}'))
    if words is None:
        assert end.receive(0) == []
        return
    with pytest.raises(RunError) as caught:
        end.receive(0)
    assert mentions(str(caught.value), words[0], "does not encrypt", words[1])


def test_a_gateway_with_another_key_is_named_once():
    told = []
    carrier = MqttCarrier(Queued("coordinator"), 5, KEY, None, lambda kind, why: told.append(why))
    gateway = End(Queued("gateway", carrier._end.client), "out", 5, OTHER_KEY)
    for node in (1, 3):
        gateway.send(node, [b"hello"])
        gateway.tell_log(node, "a line")
        assert settle(carrier._end, gateway) == [[], []]
    assert len(told) == 1 and mentions(told[0], "the gateway", "different run key")


def test_only_a_board_that_was_never_understood_is_said_to_have_another_key():
    carrier = MqttCarrier(Queued("coordinator"), 5, KEY, None)
    inbox = carrier._end.client.inbox
    for node, key in ((1, KEY), (1, OTHER_KEY), (2, OTHER_KEY)):
        inbox.append((f"node/{node}/out", envelope(9, 1, b"hello", key)))
    inbox.extend((f"ctl/node-{node}", b'{"have": {}, "encrypts": true}') for node in range(4))
    assert carrier.receive(0) == [(1, b"hello")] and carrier.other_keys == ["node 2"]


# --- runs through Mosquitto -------------------------------------------------------------------------------------------


@pytest.mark.long
@needs_mosquitto
@each_kind
def test_a_listener_needs_the_key(kind, tmp_path):
    job = known_job(tmp_path, kind)
    with overheard(tmp_path) as (address, heard), KnownKey(job, tmp_path, str(address)) as place:
        for number in range(place.start(0), ROUNDS):
            place.mqtt.publish_metrics(place.round(number), number)
    assert_only_the_key_reveals(job, kind, heard)


@pytest.mark.long
@needs_mosquitto
def test_the_same_listener_reads_everything_of_0_26(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    job = known_job(tmp_path, "private", train={"dp_repeatable": True})  # Both processes then have the same secrets.
    with overheard(tmp_path) as (address, heard):
        program = f"""
from pathlib import Path
from gossamer import models
from gossamer.experiment import load_experiment
from gossamer.link.mqtt import through_broker
from gossamer.twin_sim.host import HostPlace

class Place(HostPlace):
    def carry(self, lines):
        return self._closing.enter_context(through_broker("{address}", lines, lines.waker(), 3, 1024, Path("log")))

with Place(models.prepare(load_experiment(Path("small.toml"))), Path("run")) as place:
    place.round(place.start(0))
"""
        run_released(RELEASE_0_26, program)
    assert exposed(job, [message for _, message in heard]) == sent_in("private")


@pytest.mark.long
@needs_mosquitto
def test_no_nonce_repeats_after_a_restart_a_resumed_run_or_a_restored_backup(tmp_path):
    job, run, backup = small_job(tmp_path, rounds=4), tmp_path / "run", tmp_path / "backup"
    with overheard(tmp_path) as (address, heard):
        with KnownKey(job, run, str(address)) as place:
            place.round(place.start(0))
            place.restart(2)
            place.round(1)
        shutil.copytree(run, backup)
        for folder in (run, backup):
            with KnownKey(job, folder, str(address)) as place:
                assert place.start(2) == 2
                place.round(2)
    assert_no_nonce_repeats(heard)
    frames = [frame_of(message) for topic, message in set(heard) if topic.endswith("/0/out")]
    assert len(set(frames)) < len(frames)  # The backup has repeated frames, with the same sequence numbers.


@pytest.mark.long
@needs_mosquitto
@pytest.mark.parametrize(
    ("key", "words"), [(OTHER_KEY, "the messages of the gateway"), (KEY, "no HELLO")], ids=["other", "same"]
)
def test_a_failed_start_names_a_different_key_only_if_there_is_one(key, words, tmp_path):
    job = small_job(tmp_path, emu={"on_loss": "stop"})
    with mosquitto(tmp_path, "allow_anonymous true") as address:
        route = job.experiment.emu.model_copy(update={"backend": "remote", "broker": str(address), "run": "r"})
        with open_gateway(address, "r", key, None, lambda: None, 4, 1024) as gateway:

            class Place(RemotePlace):
                def start_all(self):
                    gateway.end.send(0, [b"hello"])
                    gateway.end.greet()

            with pytest.raises(RunError) as caught, Place(job, tmp_path, route, KEY, Patience(3)) as place:
                place.start(0)
    assert caught.value.what.startswith(words)


@pytest.mark.long
@needs_mosquitto
def test_the_documented_code_reads_frames(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("run.key").write_text(KEY.hex() + "\n")
    page = (Path(__file__).parents[2] / "twin_emu/README.md").read_text("utf-8")
    names = {}
    exec(re.findall(r"```python\n(.*?)```", page, re.DOTALL)[-1], names)
    with overheard(tmp_path) as (address, heard), KnownKey(small_job(tmp_path), tmp_path, str(address)) as place:
        place.start(0)
    assert names["decrypt_frame"](with_frames(heard)[0])[:2] == b"\5\1"  # The wire version, and HELLO.
