"""The packets and credits of an emulated node's line, against a peer that follows gs_ethernet.c."""

import socket
from contextlib import closing

import pytest

from gossamer.twin_emu.machines.ethernet import EthernetStream
from tests.emu.stand_ins import packet


@pytest.fixture
def ends():
    ours, node = socket.socketpair()
    node.setblocking(False)
    with closing(EthernetStream(ours)) as stream, node:
        assert node.recv(100) == packet(credits=48)
        yield stream, node


def assert_silent(end):
    with pytest.raises(BlockingIOError):
        end.recv(1 << 16)


def test_each_packet_of_data_costs_a_credit(ends):
    stream, node = ends
    data = bytes(range(256)) * 128
    assert stream.send(bytearray(data + b"rest")) == 32772 and stream.send(bytearray(b" and more")) == 9
    assert node.recv(1 << 16) == packet(data)
    assert_silent(node)
    node.sendall(packet(credits=1) + packet(credits=1))
    assert_silent(stream)
    assert node.recv(100) == packet(b"rest and more")
    stream.send(bytearray(b"second"))
    stream.send(bytearray(b"third"))
    assert node.recv(100) == packet(b"second")


def test_credits_are_returned_for_24_packets_of_data_at_a_time(ends):
    stream, node = ends
    node.sendall(packet(b"ab") * 23 + packet())
    assert stream.recv(1000) == b"ab" * 23
    assert_silent(node)
    node.sendall(packet(b"c"))
    assert stream.recv(1000) == b"c" and node.recv(100) == packet(credits=24)


def test_a_packet_may_come_in_pieces(ends):
    stream, node = ends
    for byte in packet(b"one")[:-1]:
        node.sendall(bytes([byte]))
        assert_silent(stream)
    node.sendall(b"e" + packet(b"two"))
    node.close()
    assert [stream.recv(100), stream.recv(100)] == [b"onetwo", b""]
