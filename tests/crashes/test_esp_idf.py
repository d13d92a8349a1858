"""A null pointer in a program of ESP-IDF's kind: the experiment's node, and a board of a fleet."""

import json
import re
import shutil
import signal
import socket
from contextlib import closing, contextmanager
from pathlib import Path
from unittest.mock import Mock

import pytest

from gossamer.cli import hil as hil_module
from gossamer.cli import main
from gossamer.crashes.symbols import Symbols, keep_symbols
from gossamer.hil import Port
from gossamer.hil.idf.program import read_program
from gossamer.hil.last_words import crash_restarts
from gossamer.hil.networked import NetworkedPlace
from gossamer.link.lines import Line, NodeLog
from gossamer.results.logs import last_words
from tests.crashes.conftest import CALLS
from tests.fleet.flashing import table_bytes
from tests.hil.idf.conftest import mqtt_node as mqtt_node
from tests.hil.idf.nodes import RESTARTED, boards
from tests.hil.idf.test_run import KEY, RUN, network
from tests.hil.idf.test_run import serial_node as serial_node
from tests.link.test_mqtt import needs_mosquitto, until
from tests.link_fakes import small_job
from tests.messages import mentions

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("symbols_folder")]

CRASH = rf"a load from a null pointer \(LoadProhibited at address 0x00000008\) {CALLS}"


@pytest.fixture
def panics(application, tmp_path):
    """Return the environment in which a node of the stubs panics with the application's registers."""
    keep_symbols(Symbols(application.elf))
    registers = f"{application.build} 8 {application.pc:x} {application.a0:x}"
    return {"STUB_PANIC": registers, "STUB_RTC": str(tmp_path / "rtc")}


def panic(board):
    board.process.send_signal(signal.SIGUSR1)
    assert board.process.wait(20) == RESTARTED


@needs_mosquitto
@pytest.mark.realtime
def test_a_node_on_wifi_reports_its_panic_after_the_restart(mqtt_node, panics, tmp_path):
    job, told = small_job(tmp_path, nodes=2), []
    with network(job, tmp_path, mqtt_node) as (_, nodes, broker):
        nodes[1].cut()
        nodes[1].start(panics)
        hil = job.experiment.hil.model_copy(update={"backend": "remote", "broker": str(broker.address), "run": RUN})
        with NetworkedPlace(job, tmp_path, hil, KEY, tell=lambda kind, **more: told.append((kind, more))) as place:
            place.start(0)
            place.round(0)
            panic(nodes[1])
            nodes[1].start(panics)
            place.round(1)
            nodes[1].cut()
            nodes[1].start()
            place.round(2)
    first, second = (more["why"] for kind, more in told if kind == "lost")
    assert re.fullmatch(f"it restarted: {CRASH}", first) and second == "it restarted"
    assert re.fullmatch(f"crash: {CRASH}", last_words(tmp_path, 9)[-1].text)


@pytest.mark.realtime
def test_a_node_on_a_serial_line_reports_it_too(serial_node, panics, tmp_path):
    job, log = small_job(tmp_path, nodes=2), NodeLog(tmp_path / "log")
    board = boards(tmp_path, serial_node, job, KEY)[0]
    ours, its = socket.socketpair()
    with ours, its:
        line = Line(0, ours, Mock(), log, int(job.config["mtu"]))
        for end in panic, lambda board: board.cut():
            board.start(panics, line=its.fileno())
            until(line.read)
            end(board)
            line.read()
            log.note(b"rst:0xc (RTC_SW_CPU_RST),boot:0x8\r\n")
    (cause,) = crash_restarts(log.words())
    assert re.fullmatch(CRASH, cause)


@pytest.mark.parametrize("piece_bytes", [7, 4096])
def test_a_console_that_arrives_in_pieces_is_explained_once(application, tmp_path, piece_bytes):
    keep_symbols(Symbols(application.elf))
    log, output = NodeLog(tmp_path / "log"), application.panic().encode()
    for at in range(0, len(output), piece_bytes):
        log.note(output[at : at + piece_bytes])
    (explained,) = (line for line in log.words() if "app.c" in line)
    assert re.fullmatch(f"crash: {CRASH}", explained)


@pytest.fixture
def monitor(monkeypatch, capsys, tmp_path):
    """Return a function that runs `board monitor` on a board with some output, and returns the explanations."""

    def run(output, *arguments):
        @contextmanager
        def bench(paths):
            ours, its = socket.socketpair()
            with closing(its):
                its.sendall(output.encode())
                ours.setblocking(False)
                yield Mock(ports=lambda: [Port("port0")], open=lambda port, reset: ours)

        monkeypatch.setattr(hil_module, "_bench", bench)
        monkeypatch.setattr(hil_module, "typed_lines", lambda: list)
        capsys.readouterr()
        assert main(["board", "monitor", "--seconds", "0.1", *arguments]) == 0
        return [line for line in capsys.readouterr().out.splitlines() if "crash: " in line]

    monkeypatch.chdir(tmp_path)
    return run


def test_the_monitor_names_only_the_build_that_the_board_runs(application, monitor):
    build = Path(shutil.copytree(application.elf.parent, "project/build"))
    (build / "table.bin").write_bytes(table_bytes([("factory", 0x10000, 0x10000)]))
    (build / "app.bin").touch()
    (build / "app.map").touch()
    files = {"0x8000": "table.bin", "0x10000": "app.bin"}
    named = {"app": {"offset": "0x10000", "file": "app.bin"}, "partition-table": {"offset": "0x8000"}}
    (build / "flasher_args.json").write_text(json.dumps({"flash_files": files, **named}))
    read_program(build, uses_psram=False)
    shutil.rmtree("project")

    known, other = monitor(application.panic() + application.panic("0badc0de1"))
    assert re.fullmatch(f"port0: crash: {CRASH}", known)
    assert mentions(other, "a null pointer", f"{application.pc:#x}", "0badc0de1") and "app.c" not in other


def test_a_fleets_monitor_finds_a_build_that_was_flashed_by_hand(application, monitor):
    assert (
        main(["new", "door", "--from", "sensor"]) == 0
        and main(["fleet", "build", "door/door.toml", "-o", "door/out"]) == 0
    )
    output = f"I (412) gossamer: board 3 runs\r\n{application.panic()}"
    shutil.copytree(application.elf.parent, "door/build")
    (line,) = monitor(output, "door")
    assert re.fullmatch(f"board 3  crash: {CRASH}", line)

    with Path("door/build/app.elf").open("ab") as file:  # The project was built again since.
        file.write(b"\0")
    (line,) = monitor(output, "door")
    assert application.build in line and "app.c" not in line
