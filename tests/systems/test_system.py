"""What each system must guarantee in its own way. This file needs only Gossamer and pytest."""

import importlib
import os
import subprocess
import sys
import threading
import time
import urllib.request
from pathlib import Path

import pytest

from gossamer._system import IS_LINUX, IS_WINDOWS, quoted, system
from gossamer.cli import main
from gossamer.files import bundled, write_whole
from gossamer.native import FIRMWARE, shared_library

MODEL = str(bundled("models") / "zoo/digits_mlp/digits_mlp_int8.tflite")
HOLDER = """
import pathlib, sys
from gossamer._system import system
with system.locked(pathlib.Path(sys.argv[1]), wait=False):
    print("held", flush=True)
    sys.stdin.read()
"""


@pytest.mark.parametrize("name", [".", "a file"])
def test_a_lock_keeps_others_out_until_its_process_is_killed(name, tmp_path):
    path = tmp_path / name
    with subprocess.Popen(
        [sys.executable, "-c", HOLDER, path], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as holder:
        assert holder.stdout.readline().strip() == b"held"
        with pytest.raises(BlockingIOError), system.locked(path, wait=False):
            pass
        holder.kill()
    with system.locked(path, wait=True):
        assert [found.name for found in tmp_path.iterdir()] == [name] * (name != ".")


def test_only_its_owner_can_read_a_private_file(tmp_path):
    write_whole(key := tmp_path / "key", "secret\n", private=True)
    assert key.read_bytes() == b"secret\n"
    if IS_WINDOWS:
        import win32security as security

        rights = security.GetFileSecurity(str(key), security.DACL_SECURITY_INFORMATION).GetSecurityDescriptorDacl()
        users = {security.LookupAccountSid(None, rights.GetAce(at)[-1])[0] for at in range(rights.GetAceCount())}
        assert users - {"SYSTEM"} == {os.environ["USERNAME"]}
    else:
        assert key.stat().st_mode & 0o077 == 0


def test_a_file_that_is_open_for_a_moment_is_replaced(tmp_path):
    (path := tmp_path / "table.csv").write_bytes(b"old")
    closing = threading.Timer(0.1, path.open("rb").close)
    closing.start()
    write_whole(path, "new")
    closing.join()
    assert path.read_bytes() == b"new"


@pytest.mark.long
def test_two_loads_of_one_model_have_their_own_variables(tmp_path):
    (source := tmp_path / "count.c").write_text("int count(void) { static int calls; return ++calls; }")
    base = [FIRMWARE / "core/gs_err.c"]
    first, second = (shared_library("count", [source], "int count(void);", base=base)[1] for _ in range(2))
    assert [first.count(), first.count(), second.count()] == [1, 2, 1]


def test_the_shell_gets_back_what_was_quoted():
    words = ["C:\\My Files\\a.toml", "x=[1, 2]", "a&b", "plain"]
    line = quoted(sys.executable, "-c", "import sys; print(sys.argv[1:])", *words)
    assert subprocess.run(line, shell=True, capture_output=True, text=True).stdout.strip() == str(words)


@pytest.mark.long
def test_the_live_page_is_served(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert main(["new", "d"]) == main(["run", "d/experiment.toml", "--set=experiment.rounds=1", "--engine=numpy"]) == 0
    with subprocess.Popen(
        [sys.executable, "-m", "gossamer.cli", "live", "runs/d-sim-numpy"], stdout=subprocess.PIPE
    ) as live:
        try:
            opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            with opener.open(live.stdout.readline().decode().strip(), timeout=60) as page:
                assert b"<html" in page.read()
        finally:
            live.kill()


@pytest.mark.long
def test_the_modules_of_all_commands_can_be_imported():
    from gossamer import cli

    for path in Path(cli.__file__).parent.glob("_[a-z]*.py"):
        importlib.import_module(f"gossamer.cli.{path.stem}")


if IS_WINDOWS:

    def test_a_file_that_stays_open_is_kept_and_named(tmp_path):
        (path := tmp_path / "table.csv").write_bytes(b"old")
        began_s = time.monotonic()
        with path.open("rb"), pytest.raises(PermissionError, match="table.csv"):
            write_whole(path, "new")
        assert time.monotonic() - began_s > 1 and [found.read_bytes() for found in tmp_path.iterdir()] == [b"old"]

    @pytest.mark.parametrize("words", [["new", "con"], ["codegen", MODEL, "--name", "aux", "-o", "c"]])
    def test_names_of_devices_are_refused(words, tmp_path, monkeypatch, capsys):
        monkeypatch.chdir(tmp_path)
        assert main(words) == 2 and "Windows does not allow this name" in capsys.readouterr().err
        assert not any(path.is_file() for path in tmp_path.rglob("*"))

    def test_a_port_has_one_name():
        assert {system.real_port(name) for name in ("COM10", "com10", "\\\\.\\COM10")} == {"COM10"}
        assert not system.port_exists("COM250")


if not IS_LINUX:

    @pytest.mark.parametrize(
        "line",
        [
            "run d/experiment.toml --on emu",
            "emu manifest compose d/experiment.toml",
            "toolchain install",
            "board selftest",
            "board list --check --machine esp32s3",
            "fleet try w/words.toml --on emu",
            *["run d/experiment.toml --on host", "run d/experiment.toml --on hil"] * IS_WINDOWS,
        ],
    )
    def test_what_needs_linux_says_so(line, tmp_path, monkeypatch, capsys):
        monkeypatch.chdir(tmp_path)
        assert main(["new", "d"]) == main(["new", "w", "--from", "words"]) == 0
        assert main(line.split()) == 2
        (error,) = [said for said in capsys.readouterr().err.splitlines() if said.startswith("error:")]
        assert "needs Linux" in error and ("WSL" in error or "Docker" in error)
