"""The shortcuts of a board on the PC, one thread for all tasks and the system's cipher, change nothing that it does."""

from pathlib import Path

import pytest
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.twin.boards import Air, build_board
from gossamer.native import FIRMWARE, shared_library
from gossamer.native.flags import NODE_FOLDERS
from tests.fleet.rtos_app import PULSE

KEY = bytes(range(32))
NONCE = bytes(range(100, 112))
AAD = b"aad"
PROBE = "int probe_cipher(bool, const uint8_t *, const uint8_t *, const uint8_t *, const uint8_t *, size_t, uint8_t *);"


@pytest.mark.long
@pytest.mark.parametrize(("storage", "first_value"), [("", 22), ("_Thread_local", 11), ("__thread", 11)])
def test_tasks_keep_their_errno_and_their_thread_local_data(tmp_path, storage, first_value):
    app = tmp_path / "main.c"
    app.write_text(Path(__file__).with_name("own_data_app.c").read_text().replace("STORAGE", storage))
    with Air(build_board(app), b"none", bytes(32), [PULSE], tmp_path / "run") as air:
        lines = [event.text for event in air.run(250) if event.kind == Line.TEXT]
    assert lines == [f"I task: errno 11, value {first_value}", "I task: errno 22, value 22"]


def test_the_systems_cipher_agrees_with_the_owners_and_refuses_a_changed_bit():
    folders = [f"-I{FIRMWARE / name}" for name in (*NODE_FOLDERS, "fleet", "fleet/include", "port/bare", "port/pc")]
    ffi, library = shared_library("cipher", [Path(__file__).with_name("cipher_probe.c")], PROBE, folders)

    def run(opens, data):
        length = len(data) - 16 if opens else len(data)
        out = ffi.new("uint8_t[]", length + 16)
        outcome = library.probe_cipher(opens, KEY, NONCE, AAD, data, length, out)
        return outcome, bytes(out)[: length if opens else None]

    if run(False, b"x")[0] < 0:
        pytest.skip("needs glibc 2.34 and OpenSSL 3")
    for message in b"", b"knock", bytes(range(256)) * 4:
        sealed = AESGCM(KEY).encrypt(NONCE, message, AAD)
        assert run(False, message) == (1, sealed)
        assert run(True, bytes([sealed[0] ^ 1]) + sealed[1:]) == (0, bytes(len(message)))
        assert run(True, sealed) == (1, message)
