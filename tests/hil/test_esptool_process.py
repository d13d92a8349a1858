"""One child serves esptool's requests until one fails, and a failure of the child is not blamed on the cable."""

import os
import threading
from concurrent.futures import ThreadPoolExecutor

import psutil
import pytest

from gossamer.errors import RunError
from gossamer.hil import Port
from gossamer.hil.flash import flash_board
from gossamer.toolchain import EsptoolError, end_esptool, esptool, esptool_process
from tests.hil.rom import Rom
from tests.messages import mentions

pytest.importorskip("esptool", reason="esptool is not installed")

PATIENCE_S = 120
STAND_IN = """
import json, os, sys, time
for request in map(json.loads, sys.stdin):
    print(json.dumps({"pid": os.getpid()}), flush=True)
    exec(request["do"])
    print('{"ok": true}', flush=True)
"""


@pytest.fixture(autouse=True)
def own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def stand_in(tmp_path, monkeypatch):
    (tmp_path / "child.py").write_text(STAND_IN)
    monkeypatch.setattr(esptool_process, "_SCRIPT", tmp_path / "child.py")


def server_of(code="pass", timeout_s=PATIENCE_S, meanwhile=lambda: None):
    """Have the stand-in run some code, and return its process's number."""
    facts = {}

    def receive(line):
        facts.update(line)
        if "pid" in line:
            meanwhile()

    esptool({"do": code}, "board", timeout_s, receive)
    return facts["pid"]


def test_the_real_child_serves_requests_until_one_fails_and_ignores_the_users_modules(tmp_path):
    for name in "esptool", "random", "json":
        (tmp_path / f"{name}.py").write_text("raise SystemExit('the file of a user')")

    def merge(contents):
        (tmp_path / "part").write_bytes(contents)
        esptool({"do": "merge", "chip": "esp32s3", "parts": [(4, "part")], "whole": "whole"}, "image", PATIENCE_S)
        assert (tmp_path / "whole").read_bytes() == b"\xff" * 4 + contents
        (child,) = (one for one in psutil.Process().children() if "esptool_child" in " ".join(one.cmdline()))
        return child

    first = merge(b"abcd")
    assert merge(b"efghijkl") == first
    with pytest.raises(EsptoolError, match="missing"):
        esptool({"do": "merge", "chip": "esp32s3", "parts": [(0, "missing")], "whole": "whole"}, "image", PATIENCE_S)
    assert not first.is_running() and merge(b"mnop") != first


def test_a_typo_in_esptools_settings_is_named_and_not_tried_again(tmp_path, monkeypatch):
    (tmp_path / "esptool.cfg").write_text("[esptool]\ntimeout = 3s\n")
    starts, start = [], esptool_process.PythonChild
    monkeypatch.setattr(esptool_process, "PythonChild", lambda *a, **k: starts.append(a) or start(*a, **k))
    with Rom(tmp_path / "port") as rom, pytest.raises(RunError) as caught:
        flash_board(Port(str(rom.path)), [(0, b"data")], 115200, False, lambda port, text: None)
    assert mentions(caught.value.what, "ValueError", "'3s'") and "esptool.cfg" in caught.value.mend
    assert "cable" not in str(caught.value) and len(starts) == 1


def test_another_folder_or_environment_gets_a_new_child(stand_in, tmp_path, monkeypatch):
    first = server_of()
    monkeypatch.setenv("ESPTOOL_CFGFILE", "mine.cfg")
    second = server_of("assert os.environ['ESPTOOL_CFGFILE'] == 'mine.cfg'")
    monkeypatch.chdir(tmp_path.parent)
    third = server_of()
    assert len({first, second, third}) == 3 and not psutil.pid_exists(first) and not psutil.pid_exists(second)


def test_a_child_that_has_died_while_it_waited_is_replaced(stand_in):
    first = server_of()
    psutil.Process(first).kill()
    os.waitid(os.P_PID, first, os.WEXITED | os.WNOWAIT)
    assert server_of() != first


def test_requests_at_the_same_time_have_a_child_each_and_a_time_limit_ends_only_its_own(stand_in):
    has_begun, has_timed_out = threading.Event(), threading.Event()

    def wait():
        has_begun.set()
        assert has_timed_out.wait(PATIENCE_S)

    with ThreadPoolExecutor() as pool:
        other = pool.submit(server_of, meanwhile=wait)
        assert has_begun.wait(PATIENCE_S)
        with pytest.raises(EsptoolError, match="took more than 0 s"):
            server_of("time.sleep(600)", timeout_s=0.05)
        has_timed_out.set()
        assert other.result() == server_of()


def test_an_interrupt_ends_the_request_and_the_next_one_works(stand_in):
    with pytest.raises(EsptoolError, match="took more than"):
        server_of("time.sleep(600)", meanwhile=end_esptool)
    first = server_of()
    with pytest.raises(ZeroDivisionError):  # The answer that is left unread must not reach the next request.
        server_of(meanwhile=lambda: 1 / 0)
    assert server_of() != first


def test_a_crash_is_reported_with_what_was_said_before(stand_in):
    with pytest.raises(EsptoolError) as caught:
        server_of("print('connecting', flush=True); os.kill(os.getpid(), 9)")
    assert "SIGKILL" in caught.value.what and caught.value.said == "connecting"
