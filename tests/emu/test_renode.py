"""The machines for Renode: held against the firmware, then run, where there is a Renode."""

from __future__ import annotations

import contextlib
import gc
import os
import re
import signal
import socket
import struct
import subprocess
import sys
import time
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from gossamer import toolchain
from gossamer.cli import main
from gossamer.errors import GossamerError, NodeLostError, RunError
from gossamer.native import FIRMWARE
from gossamer.place import Row
from gossamer.toolchain import Target, Toolchain, ToolchainError, esp32s3
from gossamer.twin_emu import renode
from gossamer.twin_emu.renode.monitor import RenodeProcess
from gossamer.twin_emu.renode.opened import OpenedRenodePlace
from gossamer.twin_emu.renode.place import RenodePlace
from tests.conformance.test_equal import first_difference, run
from tests.link.test_checkpoints import assert_resumes, crash_after, job_of
from tests.link_fakes import small_job
from tests.messages import mentions

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("chain")]
PORT = FIRMWARE / "port" / "esp32s3"
BOARD, CLOCK, LINES = ((PORT / name).read_text("utf-8") for name in ("gs_board.c", "gs_clock.c", "gs_lines.c"))


@pytest.fixture
def written(tmp_path: Path) -> Path:
    renode.write(small_job(tmp_path, nodes=3), tmp_path / "out", 8000)
    return tmp_path / "out"


def regions(folder: Path) -> dict[str, list[range]]:
    """Read the platform: the addresses of every peripheral."""
    text = re.sub(r"//.*", "", (folder / "esp32s3.repl").read_text("utf-8"))
    found = {}
    for entry in re.split(r"\n(?=\w+:)", text):
        places = [int(place, 16) for place in re.findall(r"sysbus (0x[0-9A-Fa-f]+)", entry)]
        size = re.search(r"^    size: (0x[0-9A-Fa-f]+)", entry, re.MULTILINE)
        length = int(size[1], 16) if size else 0x1000  # the C# says its size itself
        found[entry.strip().split(":")[0]] = [range(place, place + length) for place in places]
    return found


def test_every_register_that_the_node_touches_is_there(written: Path) -> None:
    found = regions(written)
    registers = [int(text, 16) for text in re.findall(r"REGISTER\((0x[0-9A-F]+)u", BOARD + CLOCK + LINES)]
    registers += [int(text, 16) for text in re.findall(r"ROM_READ (0x[0-9A-F]+)u", CLOCK)]
    spi = (FIRMWARE / "port" / "esp32s3" / "gs_spi_flash.c").read_text("utf-8")
    registers += [int(text, 16) for text in re.findall(r"\b(0x6000[0-9A-F]{4})u", spi)]
    assert len(registers) > 20
    for register in registers:
        assert sum(register in place for places in found.values() for place in places) == 1, hex(register)


def test_memory_is_the_linker_scripts(written: Path) -> None:
    data, code = regions(written)["sram"]
    assert len(data) == len(code)
    script = (FIRMWARE / "port" / "esp32s3" / "link.ld").read_text("utf-8")
    found = re.findall(r"(?:code|data) : ORIGIN = (0x[0-9A-F]+), LENGTH = (0x[0-9A-F]+) - \1", script)
    (code_at, code_end), (data_at, data_end) = ([int(number, 16) for number in pair] for pair in found)
    (first,) = regions(written)["iram"]
    assert (code_at, first.stop, data_at) == (first.start, code.start, data.start)
    assert code_end <= code.stop and data_end <= data.stop


def test_every_node_is_a_machine_with_its_own_port_and_flash(written: Path) -> None:
    script = (written / "nodes.resc").read_text("utf-8")
    machines = script.split("mach create ")[1:]
    assert [re.match(r'"node(\d+)"', text)[1] for text in machines] == ["0", "1", "2"]  # type: ignore[index]
    symbols = {name: address for name, (address, _) in esp32s3.build_node(target=Target.QEMU).symbols.items()}
    key = bytes.fromhex((written / "run.key").read_text())
    for node, text in enumerate(machines):
        assert f"uart0 ListenAt {8000 + node}\n" in text
        assert f"cpu PC {symbols['gs_entry']:#x}\n" in text
        assert f"spi1 Open @node-{node:05}.bin\n" in text
        flash = (written / f"node-{node:05}.bin").read_bytes()
        assert len(flash) == symbols["gs_flash_end"]
        magic, number, size, own = struct.unpack_from("<4sII32s", flash, symbols["gs_identity_offset"])
        assert (magic, number, own) == (b"GSID", node, key)
        image = flash[symbols["gs_experiment_offset"] :][:size]
        assert image == small_job(written.parent, nodes=3).image
        assert set(flash[symbols["gs_experiment_offset"] + size :]) == {0xFF}
    for name in re.findall(r"@(\S+)", script):
        assert (written / name).is_file(), name
    for name in ("run.key", "node-00000.bin"):
        assert (written / name).stat().st_mode & 0o077 == 0


def test_the_uart_answers_as_the_firmware_asks(written: Path) -> None:
    text = (written / "GossamerS3.cs").read_text("utf-8")
    for name in ("FIFO", "STATUS"):
        register = re.search(rf"#define UART_{name} REGISTER\((0x[0-9A-F]+)u\)", LINES)
        offset = re.search(rf"const long {name.capitalize()} = (0x[0-9A-F]+);", text)
        assert register is not None and offset is not None
        assert int(register[1], 16) - regions(written)["uart0"][0].start == int(offset[1], 16)
    assert "#define UART_FIFO_BYTES 128u" in LINES and "const int FifoBytes = 128;" in text


# --- finding it -----------------------------------------------------------------------------------------------------


def program(path: Path, text: str) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)
    return path


@pytest.fixture
def bare(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Have no Renode and no conda; return a folder on PATH."""
    monkeypatch.setenv("PATH", f"{tmp_path / 'bin'}:/usr/bin:/bin")
    monkeypatch.setattr("gossamer.toolchain.finding._renode_home", lambda: tmp_path / "home")
    monkeypatch.delenv("CONDA_PREFIX", raising=False)
    return tmp_path / "bin"


def test_it_is_found_wherever_it_was_installed(
    bare: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(ToolchainError, match="Renode.*pipx install.*renode-run$"):
        toolchain.find_renode()
    program(bare / "uv", "exit 1")
    with pytest.raises(ToolchainError, match="Renode.*uv tool install.*renode-run$"):
        toolchain.find_renode()
    program(bare / "micromamba", "exit 1")
    assert main(["toolchain", "status"]) == 0
    home = bare.parent / "home"
    assert f"micromamba create -y -p {home} -c conda-forge renode-cli\n" in capsys.readouterr().out
    fetcher = program(bare / "renode-run", "exit 1")
    assert toolchain.find_renode() == [str(fetcher), "--"]
    # As conda-forge installs it: a launcher that wants variables of an active environment.
    for prefix in (home, bare.parent / "active"):
        program(prefix / "bin/renode", "exit 1")
        program(prefix / "libexec/renode-cli/Renode.dll", "")
        dotnet = program(prefix / "lib/dotnet/dotnet", "echo Renode v1.16.1.30446")
        assert toolchain.find_renode() == [str(dotnet), "exec", str(prefix / "libexec/renode-cli/Renode.dll")]
        monkeypatch.setenv("CONDA_PREFIX", str(bare.parent / "active"))
    own = program(bare / "renode", "echo Renode v1.17.0")
    assert toolchain.find_renode() == [str(own)]
    assert main(["toolchain", "status"]) == 0
    assert f"{own} 1.17.0\n" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("status", "ending"), [(247, "was ended by SIGKILL"), (143, "was ended by SIGTERM"), (3, "ended with status 3")]
)
def test_a_signal_is_named_also_when_renode_run_passes_it_on(tmp_path: Path, status: int, ending: str) -> None:
    folder = tmp_path / "own/files"
    folder.mkdir(parents=True)
    process = RenodeProcess([str(program(tmp_path / "renode-run", f"exit {status}")), "--"], folder, tmp_path / "log")
    while process.ending() is None:
        time.sleep(0.01)
    process.close()
    assert process.ending() == ending


def test_an_older_one_is_refused_before_a_record_begins(
    bare: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    program(bare / "renode", "echo Renode, version 1.15.3.12345")
    small_job(tmp_path, emu={"machine": "renode"})
    assert main(["run", str(tmp_path / "small.toml"), "--on", "emu", "--out", str(tmp_path / "run")]) == 2
    assert mentions(capsys.readouterr().err, "Renode 1.16", "1.15.3.12345", "pipx install")
    assert not (tmp_path / "run").exists()


def test_what_cannot_be_written_or_run_is_said(bare: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    small_job(tmp_path, nodes=3)
    words = ["emu", "renode", str(tmp_path / "small.toml")]
    assert main([*words, "-o", str(tmp_path)]) == 2
    assert "already exists; choose another --out" in capsys.readouterr().err
    assert main([*words, "-o", str(tmp_path / "a"), "--first-port", "65534"]) == 2
    assert mentions(capsys.readouterr().err, "3 nodes", "ports", "lower")
    assert main([*words, "-o", str(tmp_path / "a"), "--first-port", "-5"]) == 2
    assert "greater than or equal to 1" in capsys.readouterr().err
    assert main([*words, "-o", str(tmp_path / "b"), "--run"]) == 2
    said = capsys.readouterr()
    assert "Renode is not installed; pipx install" in said.err and "nodes.resc" in said.out


def test_without_a_terminal_its_input_stays_open(bare: Path, written: Path, capfd: pytest.CaptureFixture[str]) -> None:
    """At the end of its input Renode quits."""
    program(bare / "renode", 'test "$1" = --version && exec echo Renode v1.16.1; echo "$@"; exec timeout 0.3 cat')
    assert renode.run(written / "nodes.resc") == 124  # timeout's own: cat saw no end
    assert "--console --disable-gui nodes.resc" in capfd.readouterr().out


def test_what_cannot_be_used_of_a_users_renode_is_said(
    written: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    small_job(tmp_path, nodes=3)
    words = ["run", str(tmp_path / "small.toml"), "--on", "emu", "--set", "emu.machine=renode", "--out"]
    for number, (settings, message) in enumerate(
        [
            (["emu.renode=/nowhere"], "emu.renode = /nowhere: has no nodes.resc: No such file"),
            ([f"emu.renode={written}", "experiment.nodes=2"], "has 3 nodes, the experiment 2; write it with"),
            (
                [f"emu.renode={written}", "emu.backend=docker"],
                'applies only to nodes in Renode; set emu.machine = "renode" and',
            ),
        ]
    ):
        sets = [word for setting in settings for word in ("--set", setting)]
        assert main([*words, str(tmp_path / str(number)), *sets]) == 2
        assert message in capsys.readouterr().err
    with socket.socket() as taken:  # nobody else can listen there
        taken.bind(("127.0.0.1", 0))
        port = taken.getsockname()[1]
        job = small_job(tmp_path, nodes=2, emu={"machine": "renode", "renode": str(tmp_path / "one")})
        renode.write(job, tmp_path / "one", port)
        assert main([*words, str(tmp_path / "late")]) == 2
    assert mentions(capsys.readouterr().err, f"port {port}", "refused", f"{tmp_path}")


# --- running --------------------------------------------------------------------------------------------------------


@dataclass
class Played:
    """Hold what came of an experiment in two parts, each in a Renode of its own, the second ended by force.

    That one is in a container, where there is a Docker daemon.
    """

    expected: list[list[Row]]
    rows: list[list[Row]] = field(default_factory=list)
    resumed: int = 0
    without_docker: str | None = None
    error: str = ""
    hanging: str = ""
    left: list[Path] = field(default_factory=list)


@pytest.fixture(scope="module")
def _renode(chain: Toolchain) -> None:
    try:
        toolchain.find_renode()
    except ToolchainError as missing:
        pytest.skip(str(missing))


@pytest.fixture(scope="module")
def played(_renode: None, tmp_path_factory: pytest.TempPathFactory, request: pytest.FixtureRequest) -> Played:
    folder = tmp_path_factory.mktemp("renode")
    events = [("round 1", "kill", [1]), ("round 2", "pause", [0]), ("round 3", "resume", [0])]
    events += [("round 3", "restart", [1, 2])]
    faults = {"event": [{"at": at, "do": do, "nodes": nodes} for at, do, nodes in events]}
    emu = {"machine": "renode", "on_loss": "stop"}
    job = small_job(folder, nodes=3, rounds=6, faults=faults, emu=emu)
    found = Played(run(job, "numpy", folder))
    with RenodePlace(job, folder) as place:
        place.start(0)
        found.rows = [place.round(number) for number in range(4)]
        place.save()
        place.round(4)  # never saved
        found.left.append(place.flash(0).parent)
    try:
        request.getfixturevalue("daemon")
        job = small_job(folder, nodes=3, rounds=6, faults=faults, emu={**emu, "backend": "docker"})
    except pytest.skip.Exception as missing:
        found.without_docker = str(missing)
    with RenodePlace(job, folder) as place:
        found.resumed = place.start(5)
        found.rows.append(place.round(4))
        found.left.append(place.flash(0).parent)
        pid = place.lines[0].body.pid
        os.killpg(pid, signal.SIGSTOP)
        place._renode._patience_s = 0.5
        with pytest.raises(RunError) as error:
            place._on_lost(NodeLostError([1], "is silent"))
        found.hanging = str(error.value)
        os.killpg(pid, signal.SIGKILL)
        with pytest.raises(GossamerError) as error:
            place.round(5)
        found.error = str(error.value)
    key = bytes(place._key)
    del place, error
    gc.collect()  # A connection to Docker that was not closed properly would otherwise fail some later test.
    found.left += [path for path in folder.rglob("*") if path.is_file() and key in path.read_bytes()]
    return found


@pytest.mark.slow
def test_a_kill_a_pause_a_restart_and_a_resumed_run_come_to_the_simulations_bits(played: Played) -> None:
    assert played.resumed == 4
    assert first_difference(played.expected[:5], played.rows) is None


@pytest.mark.slow
@pytest.mark.usefixtures("_renode")
def test_nodes_restart_between_checkpoints_and_a_failed_run_resumes_from_the_last(tmp_path: Path) -> None:
    faults = {"event": [{"at": "round 2", "do": "restart", "nodes": [1]}]}
    job = job_of(tmp_path, 3, rounds=5, nodes=2, faults=faults, emu={"machine": "renode", "on_loss": "stop"})
    rows = crash_after(RenodePlace(job, tmp_path), 4)
    assert_resumes(RenodePlace(job, tmp_path), job, tmp_path, rows, 3)


def test_it_runs_in_a_container_too(played: Played) -> None:
    if played.without_docker is not None:
        pytest.skip(played.without_docker)
    assert first_difference(played.expected[4:5], played.rows[4:]) is None


def test_a_renode_that_hangs_is_named_not_its_nodes(played: Played) -> None:
    assert re.search(r"renode.log: Renode has not answered for 0.5 s; it said: .*; --resume continues", played.hanging)


def test_a_renode_that_ends_in_a_round_is_named_with_its_last_words(played: Played) -> None:
    hint = "" if played.without_docker else r" \(.*emu.memory_mib.*\)"
    assert re.search(rf"Renode was ended by SIGKILL{hint}; it said: .*; --resume continues", played.error)


def test_nothing_is_left_of_it_and_no_record_has_the_key(played: Played) -> None:
    assert not [path for path in played.left if path.exists()]


def two_free_ports() -> int:
    """Return the first of two in a row, below those that the system gives to other tests' connections."""
    for port in range(20_000, 20_100, 2):
        with contextlib.suppress(OSError), socket.socket() as first, socket.socket() as second:
            first.bind(("127.0.0.1", port))
            second.bind(("127.0.0.1", port + 1))
            return port
    pytest.fail("no free ports")


@pytest.mark.slow
def test_nodes_in_a_users_renode_learn_run_after_run(tmp_path: Path, chain: Toolchain) -> None:
    try:
        toolchain.find_renode()
    except ToolchainError as missing:
        pytest.skip(str(missing))
    port = two_free_ports()
    folder = tmp_path / "nodes"
    job = small_job(tmp_path, nodes=2, emu={"machine": "renode", "renode": str(folder)})
    command = [sys.executable, "-m", "gossamer.cli", "emu", "renode", str(tmp_path / "small.toml"), "-o", str(folder)]
    command += ["--run", "--first-port", str(port)]
    expected = run(job, "numpy", tmp_path)
    with (tmp_path / "log").open("wb") as log:
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
    try:
        while b"node1: Machine started" not in (tmp_path / "log").read_bytes():
            assert process.poll() is None
            time.sleep(0.1)
        for _ in range(2):
            with OpenedRenodePlace(job, tmp_path) as place:
                place.start(0)
                assert first_difference(expected, [place.round(number) for number in range(3)]) is None
    finally:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()
