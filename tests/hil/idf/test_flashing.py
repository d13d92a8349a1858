"""`gossamer run --on hil` builds and flashes the ESP-IDF node, and names bad input before it writes."""

# ruff: noqa: F811

from __future__ import annotations

import io
import re
import socket
from collections.abc import Sequence
from functools import cache
from pathlib import Path
from unittest.mock import Mock

import pytest

import gossamer
from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.hil import Port
from gossamer.hil.choosing import Choice
from gossamer.hil.idf import nodes
from gossamer.hil.idf.contents import Board
from gossamer.hil.idf.node_program import variant_for
from gossamer.hil.idf.wireless import WirelessBench
from gossamer.link.coordinator import Coordinator
from gossamer.runs.dialog import TerminalDialog
from gossamer.runs.wired import bare_bench
from tests.fleet.flashing import APP, IDENTITY, IMAGE, NVS, SAMPLES, table_bytes
from tests.hil.idf.desk import HOST, PASSWORD, WIFI, Desk, NodeChip, desk  # noqa: F401
from tests.link_fakes import small_job
from tests.messages import mentions
from tests.timing.measured import heap, write_measured

Capture = pytest.CaptureFixture[str]
long = pytest.mark.long
BROKER = f"mqtt://{HOST}"
DEEP = {"layers": [64, *[8] * 39, 10]}
WIRELESS = ("--wifi", WIFI, "--broker", BROKER)


def run(capfd: Capture, *options: str, code: int = 0) -> str:
    status = main(["run", "small.toml", "--on", "hil", *options])
    said = "".join(capfd.readouterr())
    assert status == code, said
    return said


def in_a_fleet(chip: NodeChip) -> NodeChip:
    chip.put(0x8000, table_bytes([("samples", SAMPLES, 0x40000), ("identity", IDENTITY, 0x1000)]))
    chip.put(IDENTITY, b"GSID\7\0\0\0" + bytes(36))
    return chip


@pytest.mark.long(after=1)
@pytest.mark.parametrize("options", [(), WIRELESS], ids=["serial", "mqtt"])
def test_an_experiment_on_boards_has_the_bits_of_the_simulation(
    options: Sequence[str], desk: Desk, capfd: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    # Boards on cables would get the bare-metal firmware, which needs the Xtensa compiler and an emulator.
    monkeypatch.setattr("gossamer.toolchain.find", Mock())
    monkeypatch.setattr("gossamer.runs.bench._fits_bare_metal", lambda job: False)
    policy = {"name": "gist", "threshold": 1, "bits": 8}
    data = {"samples_per_node": 40}
    small_job(Path(), nodes=2, data=data, policy=policy, schedule={"policy": "adastair"}, link={"mtu_bytes": 256})
    simulated = gossamer.run("small.toml", engine="numpy", out="sim", show=False)
    chips = desk.chip(1), desk.chip(2, has_bridge=bool(options))
    with desk.plugged(*chips):
        run(capfd, *options, "--out", "boards")
    found = gossamer.load("boards")
    assert {chip.number for chip in chips} == {0, 1}
    assert found.columns["messages_merged"].sum(0).all()
    assert found.tensor_crcs.tolist() == simulated.tensor_crcs.tolist()


@pytest.mark.parametrize("program", [{}, {0: b"bootloader", APP: b"program"}], ids=["image", "image and program"])
def test_a_node_has_no_identity_until_all_else_is_written(program: dict[int, bytes]) -> None:
    table = {"nvs": (NVS, 0x6000), "identity": (IDENTITY, 0x1000), "experiment": (IMAGE, 0x80000)}
    flash = bytearray(4 << 20)
    flash[IDENTITY : IDENTITY + 5] = b"GSID\7"  # from an earlier run
    identities = []
    for at, data in nodes.NodeBoard(3, Mock(), Mock(table=table, parts=program)).parts(b"image", bytes(32), None):
        flash[at : at + len(data)] = data
        identities.append(bytes(flash[IDENTITY : IDENTITY + 5]))
    assert set(identities[:-1]) == {b"\xff" * 5} and identities[-1] == b"GSID\3"
    assert all(flash.startswith(data, at) for at, data in (program | {IMAGE: b"image"}).items())


@long
def test_boards_are_flashed_once_and_then_run_without_cables(
    desk: Desk, capfd: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    small_job(Path(), nodes=2, policy={"name": "gist"}, schedule={"policy": "adastair"})
    gossamer.run("small.toml", engine="numpy", out="sim", show=False)
    first, second, spare = desk.chip(1), desk.chip(2), desk.chip(3)
    with desk.plugged(first, second, spare), monkeypatch.context() as patch:
        patch.setattr(Coordinator, "stop", lambda self: None)  # The boards stay in the run, as after a crash.
        said = run(capfd, *WIRELESS, "--equal-to", "sim")
    assert (first.number, second.number, spare.commands) == (0, 1, [])
    files = [path for name in ("runs", "cache", "state") for path in Path(name).rglob("*") if path.is_file()]
    assert PASSWORD not in said and not any(PASSWORD.encode() in path.read_bytes() for path in files)

    monkeypatch.delenv("GOSSAMER_WIFI_PASSWORD")
    monkeypatch.setenv("IDF_PATH", "nowhere")
    assert "none is flashed" in run(capfd, *WIRELESS, "--equal-to", "sim")
    assert first.said.count("a new coordinator has come") == 1

    def try_a_second_command(self: Coordinator) -> None:
        assert "in use by process" in run(capfd, "--broker", BROKER, code=2)

    with monkeypatch.context() as patch:
        patch.setattr(Coordinator, "stop", try_a_second_command)
        assert gossamer.run("small.toml", "hil", broker=BROKER, show=False).rounds == 3

    assert mentions(run(capfd, "--broker", BROKER, "--set", "train.lr=0.2", code=2), "not flashed", "--wifi")
    second.switch_off()
    said = run(capfd, "--broker", BROKER, "--set", "hil.return_s=0", code=2)
    assert mentions(said, "do not answer", "1; switch them on")


@long
def test_a_fleets_board_needs_consent_and_outlasts_a_wrong_password(
    desk: Desk, capfd: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    small_job(Path(), nodes=2)
    member, other = in_a_fleet(desk.chip(1)), desk.chip(2)
    other.put(0, b"a sketch")
    monkeypatch.setenv("GOSSAMER_WIFI_PASSWORD", "wrong horse")
    with desk.plugged(member, other):
        said = run(capfd, *WIRELESS, code=2)
        assert mentions(said, f"{member.mac}) is board 7 of a fleet", f"{other.mac}) holds other firmware", "--yes")
        assert not other.written
        said = run(capfd, *WIRELESS, "--yes", code=2)
    assert mentions(said, "node 1", "check the Wi-Fi password", "No other board") and "horse" not in said
    assert not member.written


@long
def test_the_bare_firmware_needs_consent_for_a_fleets_board(desk: Desk, monkeypatch: pytest.MonkeyPatch) -> None:
    job = small_job(Path(), nodes=2)
    monkeypatch.setattr(nodes, "read_board", cache(nodes.read_board))
    with desk.plugged(in_a_fleet(desk.chip(1)), desk.chip(2)):
        with pytest.raises(RunError, match="(?s)board 7 of a fleet.*--yes"):
            bare_bench(job, (), Choice(), TerminalDialog(), print)
        bare_bench(job, (), Choice(), TerminalDialog(agrees=True), print)[0].close()
        monkeypatch.setattr(TerminalDialog, "can_ask", True)
        monkeypatch.setattr("sys.stdin", io.StringIO("n\n"))
        with pytest.raises(RunError, match="nothing was written"):
            bare_bench(job, (), Choice(), TerminalDialog(), print)


@long
def test_bad_input_is_named_before_any_board_is_touched(
    desk: Desk, capfd: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    small_job(Path(), nodes=2)
    own = "localhost", "LOCALHOST.", "127.0.1.1", "127.1", "0.0.0.0", "[::1]", "host.docker.internal"
    cases: list[tuple[Sequence[str], Sequence[str]]] = [
        *((["--wifi", WIFI, "--broker", f"mqtt://{host}"], ["--broker", "this machine's address"]) for host in own),
        (["--wifi", WIFI, "--broker", f"{BROKER}:1884"], ["cannot be reached", "listener"]),
        (["--wifi", WIFI, "--broker", f"mqtt://me:horse@{HOST}"], ["GOSSAMER_MQTT_PASSWORD"]),
        (["--wifi", WIFI], ["needs --broker"]),
        ([*WIRELESS, "--virtual", "2"], ["real boards"]),
        ([*WIRELESS, "--set", "experiment.nodes=3"], ["a board for node 2", "plug in", "experiment.nodes"]),
        ([*WIRELESS, "--set", "hil.shaping=gateway"], ["no gateway"]),
        ([*WIRELESS, "--set", 'faults.event=[{at="round 1", do="kill", nodes=[1]}]'], ["faults.event", "leave them"]),
        (["--wifi", WIFI, "--broker", "mqtt://my-pc", "--set", f"hil.broker={BROKER}"], ["my-pc means 127.0.1.1"]),
    ]
    monkeypatch.setattr(socket, "gethostbyname", {"my-pc": "127.0.1.1"}.get)
    chips = desk.chip(1), desk.chip(2)
    with desk.plugged(*chips):
        for options, words in cases:
            said = run(capfd, *options, code=2)
            assert mentions(said, *words) and "horse" not in said, said
    assert not any(chip.commands for chip in chips)


@long
@pytest.mark.slow
def test_a_deep_model_that_needs_psram_runs_over_both_kinds_of_cable(desk: Desk, capfd: Capture) -> None:
    boards = {"module": "n4r2", "ram": "24k", "frugal": False}
    small_job(Path(), nodes=2, rounds=2, model=DEEP, boards=boards)
    gossamer.run("small.toml", engine="numpy", out="sim", show=False)
    chips = desk.chip(1, psram_mb=2), desk.chip(2, psram_mb=2, has_bridge=False)
    chips[0].put(NVS, b"an earlier password")
    with desk.plugged(*chips):
        run(capfd, "--equal-to", "sim", "--out", "boards")
    assert gossamer.load("boards").info["facts"]["ticks_mhz"] == 240
    assert all(" in PSRAM" in chip.said and " 0 in PSRAM" not in chip.said for chip in chips)
    assert b"password" not in chips[0].flash


@long
def test_a_node_on_a_cable_says_why_it_does_not_start(desk: Desk, capfd: Capture) -> None:
    """A size without a module may be a separate chip, which the bootloader cannot see."""
    small_job(Path(), nodes=2, model=DEEP, boards={"psram": "2M", "ram": "24k", "frugal": False})
    with desk.plugged(desk.chip(1, psram_mb=2), desk.chip(2)):
        assert main(["board", "flash", "small.toml"]) == 2
    said = capfd.readouterr()
    assert "node 0  is flashed" in said.out and mentions(said.err, "node 1", "does not start", "2 MB of PSRAM", "0 MB")


@long
def test_without_a_declared_module_the_board_decides(tmp_path: Path) -> None:
    job = small_job(tmp_path, nodes=2, model={"layers": [64, 512, 10]})

    def options(psram_mb: int) -> str:
        board = Board(Port("port"), "", "", 16, psram_mb, {}, {}, {})
        return variant_for(job, 0, board, "UART", print)._files(job)["sdkconfig.defaults"].decode()

    assert "SPIRAM_MODE_OCT=y" in options(8) and "SPIRAM_MODE_QUAD=y" in options(2)
    with pytest.raises(RunError, match="node 0 needs .* PSRAM"):
        options(0)


@pytest.mark.parametrize(("uses_tls", "hidden"), [(False, 160), (True, 135)])
def test_a_node_that_leaves_the_network_too_little_is_refused(uses_tls: bool, hidden: int, tmp_path: Path) -> None:
    """On the whole chip, a node of 178,000 bytes connected with TLS, and then had no memory to send."""
    job = small_job(tmp_path, nodes=2, model={"layers": [64, hidden, 10]})
    board = Board(Port("port"), "", "", 16, 0, {}, {}, {})
    variant_for(job, 0, board, "Wi-Fi" if uses_tls else "UART", pytest.fail)
    with pytest.raises(RunError, match="node 0 needs .* samples in flash.*PSRAM.*weights"):
        variant_for(job, 0, board, "Wi-Fi", print, uses_tls=uses_tls)


def test_a_node_has_the_room_of_the_measured_heap(tmp_path: Path) -> None:
    board = Board(Port("port"), "", "", 16, 0, {}, {}, {})
    tables = {"model": {"layers": [64, 160, 10]}, "time": {"measured": "measured.toml", "clock_mhz": 240}}
    write_measured(tmp_path, **heap(-40_000))
    variant = variant_for(small_job(tmp_path, nodes=2, **tables), 0, board, "Wi-Fi", pytest.fail)
    assert variant.room_bytes == 173_000 + 40_000
    write_measured(tmp_path, **heap(3_000))
    with pytest.raises(RunError, match="with MQTT leaves about 170,000"):
        variant_for(small_job(tmp_path, nodes=2, **tables), 0, board, "Wi-Fi", print)


@long
def test_samples_move_to_flash_where_the_network_needs_their_ram(desk: Desk, capfd: Capture) -> None:
    small_job(Path(), nodes=2, rounds=1, model={"layers": [64, 125, 10]}, policy={"frames": "joined"})
    assert main(["experiment", "size", "small.toml"]) == 0
    notes = capfd.readouterr().err.splitlines()
    assert len(notes) == 2 and mentions(notes[0], "173,000", "samples in flash") and mentions(notes[1], "TLS", "PSRAM")
    gossamer.run("small.toml", engine="numpy", out="sim", show=False)
    chips = desk.chip(1), desk.chip(2)
    with desk.plugged(*chips):
        run(capfd, *WIRELESS, "--equal-to", "sim")
    assert all(re.search(r"0 in PSRAM, [1-9]\d+ in flash", chip.said) for chip in chips)


def test_where_each_board_has_a_login_this_machine_is_the_coordinator(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "coordinator").write_text("horse\n")
    monkeypatch.setenv("GOSSAMER_MQTT_PASSWORD_FILE", str(tmp_path / "{board}"))
    bench = WirelessBench(small_job(tmp_path), "mqtt://{board}@broker.example", TerminalDialog())
    address = bench.place(bytes(32), tmp_path, print).address
    assert (address.user, address.password) == ("coordinator", "horse") and "horse" not in f"{address} {address!r}"
