"""Boards encrypt their frames at a broker and over ESP-NOW, and name peers of 0.26.0, which do not (SPEC.md 9.7)."""

import socket
import threading
from collections import defaultdict
from contextlib import contextmanager

import pytest

from gossamer.errors import RunError
from gossamer.hil.roll_call import absent_nodes
from tests.archives import unpack
from tests.compatibility.releases import ROOT, archive_of, run_released
from tests.hil.idf import project
from tests.hil.idf.nodes import RESTARTED, Board, boards
from tests.hil.idf.project import RADIO, SERIAL, build
from tests.hil.idf.test_harsh import place_at
from tests.hil.idf.test_run import KEY, RUN, RadioHost, radio_node  # noqa: F401
from tests.link.eavesdropping import (
    ROUNDS,
    assert_no_nonce_repeats,
    assert_only_the_key_reveals,
    each_kind,
    exposed,
    known_job,
)
from tests.link.encrypted import cipher
from tests.link.test_encryption import RELEASE_0_26, overheard
from tests.link.test_mqtt import needs_mosquitto, until
from tests.link_fakes import small_job
from tests.messages import mentions

pytestmark = pytest.mark.long


def build_released(folder, changes):
    """Build the ESP-IDF component of 0.26.0 with today's core and stubs."""
    component = project.NODE.relative_to(ROOT)
    main = (project.PROJECT / "main/main.c").relative_to(ROOT)
    with archive_of(RELEASE_0_26, component.as_posix(), main.as_posix()) as archive:
        unpack(archive, folder)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(project, "NODE", folder / component)
        return build(folder, changes, None, f"-iquote{folder / component / 'portable'}", main=folder / main)


@contextmanager
def powered(folder, programs, job, address):
    nodes = [Board(folder, program, node, job.image, KEY) for node, program in enumerate(programs)]
    try:
        for board in nodes:
            board.tell(wifi_ssid="a network", broker_uri=str(address), run=RUN)
            board.start()
        yield nodes
    finally:
        for board in nodes:
            board.cut()


@needs_mosquitto
@each_kind
def test_a_listener_at_the_broker_needs_the_key(kind, mqtt_node, tmp_path):
    job = known_job(tmp_path, kind)
    with overheard(tmp_path) as (address, heard), powered(tmp_path, [mqtt_node] * 3, job, address) as nodes:
        with place_at(job, tmp_path, address) as place:
            for number in range(place.start(0), ROUNDS):
                place.round(number)
    assert_only_the_key_reveals(job, kind, heard)
    assert not any("numbers without noise" in board.said for board in nodes)


@needs_mosquitto
def test_no_nonce_repeats_after_a_restart_a_resumed_run_or_restored_flash(mqtt_node, tmp_path):
    job = small_job(tmp_path, nodes=2, rounds=4, data={"samples_per_node": 20})
    with overheard(tmp_path) as (address, heard), powered(tmp_path, [mqtt_node] * 2, job, address) as nodes:
        with place_at(job, tmp_path, address) as place:
            place.round(place.start(0))
            nodes[1].cut()
            nodes[1].start()
            until(lambda: nodes[1].said.count("broker: connected") == 2)
            place.round(1)
        assert [board.process.wait(20) for board in nodes] == [RESTARTED] * 2
        stored = [*tmp_path.glob("board-*/flash.bin"), *tmp_path.glob("state/*")]
        backup = {path: path.read_bytes() for path in stored}
        for _ in "resumed", "restored":
            for path, contents in backup.items():
                path.write_bytes(contents)
            for board in nodes:
                board.start()
            with place_at(job, tmp_path, address) as place:
                assert place.start(2) == 2
                place.round(2)
            assert [board.process.wait(20) for board in nodes] == [RESTARTED] * 2
    assert_no_nonce_repeats(heard)


@needs_mosquitto
def test_a_board_of_0_26_is_named(mqtt_node, tmp_path):
    job = small_job(tmp_path, nodes=2)
    programs = mqtt_node, build_released(tmp_path, {})
    with overheard(tmp_path) as (address, _), powered(tmp_path, programs, job, address) as nodes:
        until(lambda: "broker: connected" in nodes[1].said)
        with pytest.raises(RunError) as calling:
            absent_nodes(job, address, RUN, KEY, 60)
        with pytest.raises(RunError) as starting, place_at(job, tmp_path, address) as place:
            place.start(0)
    for caught in calling, starting:
        assert mentions(str(caught.value), "node 1 runs", "does not encrypt", "flash the board again")


@needs_mosquitto
def test_a_coordinator_of_0_26_is_named_by_the_board_and_hears_of_it(mqtt_node, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    job = small_job(tmp_path, nodes=2)
    with overheard(tmp_path) as (address, _), powered(tmp_path, [mqtt_node], job, address) as (board,):
        program = f"""
from pathlib import Path
from gossamer._util.broker import Address
from gossamer.errors import NodeLostError
from gossamer.link.mqtt import open_carrier

with open_carrier(Address.parse("{address}"), "{RUN}", 2, 1024) as carrier:
    carrier.restart_boards()
    try:
        for _ in range(30):
            carrier.receive(2)
    except NodeLostError as error:
        Path("error").write_text(str(error))
"""
        run_released(RELEASE_0_26, program)
    for text in board.said, (tmp_path / "error").read_text():
        assert mentions(text, "the coordinator runs", "does not encrypt", "upgrade it")


# --- ESP-NOW ----------------------------------------------------------------------------------------------------------


@contextmanager
def on_the_air(folder):
    """Join the simulated radio, and yield a list that has the whole broadcast messages after the block."""
    fragments, messages = defaultdict(list), []

    def listen():
        while packet := radio.recv(300):
            _, _, count, _, *frame = packet[13:21]  # The stub's addresses and channel come first.
            fragments[*frame].append(packet[21:])
            if len(fragments[*frame]) == count:
                messages.append(b"".join(fragments[*frame]))

    (folder / "air").mkdir()
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as radio:
        radio.bind(str(folder / "air/020000000000"))
        listener = threading.Thread(target=listen)
        listener.start()
        try:
            yield messages
        finally:
            radio.sendto(b"", radio.getsockname())
            listener.join()


@pytest.fixture(scope="module")
def released_radio_node(tmp_path_factory):
    return build_released(tmp_path_factory.mktemp("released"), {**SERIAL, **RADIO})


def broadcasts(job, folder, program):
    folder.mkdir()
    with on_the_air(folder) as messages, RadioHost(job, folder, program, boards(folder, program, job, KEY)) as place:
        for number in range(place.start(0), ROUNDS):
            place.round(number)
    assert not any("numbers without noise" in board.said for board in place.nodes)
    return messages


def test_a_listener_on_the_air_needs_the_key(radio_node, released_radio_node, tmp_path_factory):  # noqa: F811
    folder = tmp_path_factory.mktemp("air")  # The path of a socket must be short.
    job = known_job(folder, "free", link={"mtu_bytes": 400})
    assert exposed(job, broadcasts(job, folder / "a", released_radio_node)) == {"weights"}
    messages = broadcasts(job, folder / "b", radio_node) + broadcasts(job, folder / "c", radio_node)
    assert exposed(job, messages) == set()
    assert exposed(job, [cipher().decrypt(message[:12], message[12:], b"") for message in messages]) == {"weights"}
    assert len({message[:12] for message in messages}) == len(messages)  # Both runs have the same key and frames.


@pytest.mark.parametrize("auth", [True, False])
def test_a_board_of_0_26_on_the_air_is_named(auth, radio_node, released_radio_node, tmp_path_factory):  # noqa: F811
    folder = tmp_path_factory.mktemp("air")
    (folder / "air").mkdir()
    job = small_job(folder, nodes=2, rounds=200, experiment={"pace": "free"}, link={"auth": auth})
    nodes = [
        Board(folder, program, node, job.image, KEY) for node, program in enumerate((radio_node, released_radio_node))
    ]
    with pytest.raises(RunError) as caught, RadioHost(job, folder, radio_node, nodes) as place:
        for number in range(place.start(0), 200):
            place.round(number)
    for text in str(caught.value), nodes[0].said:
        assert mentions(text, "node 1 runs", "does not encrypt", "flash it again")
