"""What each system must guarantee in its own way. This file needs only Gossamer and pytest."""

import contextlib
import importlib
import io
import os
import signal
import subprocess
import sys
import threading
import time
import urllib.request
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.experiment.box_files.yolo import _images_in
from gossamer.experiment.data import DataSection, _found
from gossamer.native import FIRMWARE, shared_library
from gossamer.runs.cores import on_cores
from gossamer.system import IS_LINUX, IS_WINDOWS, quoted, system
from gossamer.util.files import bundled, write_together, write_whole

MODEL = str(bundled("models") / "zoo/digits_mlp/digits_mlp_int8.tflite")
HOLDER = """
import pathlib, sys
from gossamer.system import system
with system.locked(pathlib.Path(sys.argv[1]), wait=False):
    print("held", flush=True)
    sys.stdin.read()
"""
KEEPER = """
import sys
from gossamer.system import system
with system.removed_if_killed(sys.argv[1], 0):
    print("kept", flush=True)
    sys.stdin.read()
"""


def press_ctrl_c():
    signal.raise_signal(signal.SIGINT) if IS_WINDOWS else signal.pthread_kill(
        threading.main_thread().ident, signal.SIGINT
    )


@pytest.fixture
def ctrl_c():
    """Let Ctrl-C raise KeyboardInterrupt, even if the tests were started in the background."""
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield
    signal.signal(signal.SIGINT, before)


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
    base = [FIRMWARE / "node/base/gs_err.c"]
    first, second = (shared_library("count", [source], "int count(void);", base=base)[1] for _ in range(2))
    assert [first.count(), first.count(), second.count()] == [1, 2, 1]


def test_the_shell_gets_back_what_was_quoted():
    words = ["C:\\My Files\\a.toml", "x=[1, 2]", "a&b", "plain"]
    line = quoted(sys.executable, "-c", "import sys; print(sys.argv[1:])", *words)
    assert subprocess.run(line, shell=True, capture_output=True, text=True).stdout.strip() == str(words)


@pytest.mark.long
def test_the_live_page_is_served_until_ctrl_c(tmp_path, monkeypatch, ctrl_c):
    monkeypatch.chdir(tmp_path)
    assert main(["new", "d"]) == main(["run", "d/experiment.toml", "--set=experiment.rounds=1", "--engine=numpy"]) == 0
    said, pages, ended = io.StringIO(), [], threading.Event()

    def look():
        while not said.getvalue().endswith("\n"):
            if ended.wait(0.05):
                return
        try:
            opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            with opener.open(said.getvalue().strip(), timeout=60) as page:
                pages.append(page.read())
        finally:
            press_ctrl_c()

    threading.Thread(target=look).start()
    with contextlib.ExitStack() as stack:
        stack.callback(ended.set)
        stack.enter_context(contextlib.redirect_stdout(said))
        assert main(["live", "runs/d-sim-numpy"]) == 0
    assert b"<html" in pages[0]


def test_files_are_read_in_the_same_order_whatever_their_case(tmp_path):
    for name in "apple.png", "Zebra.png":
        (tmp_path / name).touch()
    for found in _found(tmp_path, ("*.png",), DataSection(file=("*.png",), format="parquet")), _images_in(tmp_path):
        assert [Path(path).name for path in found] == ["Zebra.png", "apple.png"]


@pytest.mark.long
def test_the_modules_of_all_commands_can_be_imported():
    from gossamer import cli

    for path in Path(cli.__file__).parent.glob("_[a-z]*.py"):
        importlib.import_module(f"gossamer.cli.{path.stem}")


if IS_WINDOWS:

    def test_a_file_that_stays_open_is_named_and_no_other_is_replaced(tmp_path):
        write_together(tmp_path, {"model.c": b"old", "table.csv": b"old"})
        began_s = time.monotonic()
        with (tmp_path / "table.csv").open("rb"), pytest.raises(PermissionError, match="table.csv"):
            write_together(tmp_path, {"model.c": b"new", "table.csv": b"new"})
        assert time.monotonic() - began_s > 1 and [found.read_bytes() for found in tmp_path.iterdir()] == [b"old"] * 2

    @pytest.mark.long
    def test_a_study_names_the_table_that_a_spreadsheet_has_open(tmp_path, monkeypatch, capsys):
        import win32file

        monkeypatch.chdir(tmp_path)
        assert main(["new", "d"]) == 0
        study = 'name = "s"\nexperiment = "d/experiment.toml"\nseeds = [1]\nset = { "experiment.rounds" = 1 }'
        write_whole(Path("s.toml"), f'[study]\n{study}\n[[case]]\nname = "plain"\n')
        Path("out").mkdir()
        access = win32file.GENERIC_WRITE, win32file.FILE_SHARE_READ
        with contextlib.closing(win32file.CreateFile("out/table.csv", *access, None, win32file.CREATE_NEW, 0, None)):
            assert main(["study", "s.toml", "-o", "out"]) == 2
        error = capsys.readouterr().err.splitlines()[-1]
        assert "table.csv" in error and "close the program" in error
        assert main(["study", "s.toml", "-o", "out"]) == 0 and "1 of them cached" in capsys.readouterr().err

    def test_imported_traces_stay_whole_while_one_is_open(tmp_path):
        from gossamer.fleet.traces.importing.output import replacing

        with replacing(tmp_path / "traces") as new:
            write_together(new, {"0.csv": b"old", "1.csv": b"old"})
        with (tmp_path / "traces/1.csv").open("rb"), pytest.raises(PermissionError), replacing(tmp_path / "traces"):
            pass
        assert [found.read_bytes() for found in tmp_path.glob("traces/*.csv")] == [b"old"] * 2

    @pytest.mark.long
    def test_ctrl_c_does_not_wait_for_a_worker(ctrl_c):
        began_s = time.monotonic()
        with pytest.raises(KeyboardInterrupt), on_cores(1) as workers:
            list(workers.map(time.sleep, [(0,)]))  # the worker starts
            threading.Timer(1, press_ctrl_c).start()
            list(workers.map(time.sleep, [(300,)]))
        assert time.monotonic() - began_s < 300

    def test_the_next_study_removes_the_folder_of_a_killed_one(tmp_path):
        for folder in (killed := tmp_path / "gossamer-1"), (own := tmp_path / "gossamer-2"):
            folder.mkdir()
        words = [sys.executable, "-c", KEEPER, killed]
        with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as keeper:
            assert keeper.stdout.readline().strip() == b"kept"
            with system.removed_if_killed(str(own), 0):
                assert killed.exists()
            keeper.kill()
        with system.removed_if_killed(str(own), 0):
            assert own.exists() and not killed.exists()

    def test_wildcards_are_expanded(tmp_path, monkeypatch):
        monkeypatch.chdir(tmp_path)
        write_together(tmp_path, {"[1]a.wav": b"", "[1]B.wav": b""})
        assert system.expanded(["[1]*.wav", "--class=a=*", "no?"]) == ["[1]B.wav", "[1]a.wav", "--class=a=*", "no?"]

    def test_the_commands_that_new_suggests_run(tmp_path, monkeypatch, capsys):
        monkeypatch.chdir(tmp_path)
        assert main(["new", "d"]) == 0
        lines = [line.split()[1:] for line in capsys.readouterr().out.partition("next:\n")[2].splitlines()]
        assert [main([*words, *["--set=experiment.rounds=1"] * (words[0] == "run")]) for words in lines] == [0] * 3

    @pytest.mark.parametrize("words", [["new", "con"], ["codegen", MODEL, "--name", "con", "-o", "."]])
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
