"""The decisions of `gossamer fleet flash` and `board monitor`, without a port."""

from __future__ import annotations

import os
import pty
import shutil
import struct
import sys
import threading
import zlib
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import cast
from unittest.mock import Mock

import pytest

from gossamer.errors import RunError
from gossamer.experiment import Profile
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.folder.register import Register
from gossamer.fleet.hardware import console, report
from gossamer.fleet.hardware.monitor import Keyboard
from gossamer.fleet.hardware.plan import Marks, Placement, place_boards
from gossamer.fleet.hardware.program import Variant
from gossamer.fleet.hardware.writing import check_layout
from gossamer.hil import Port
from gossamer.hil.idf import idf
from gossamer.hil.idf.contents import Board
from gossamer.hil.idf.network import Network, changed_network
from gossamer.hil.idf.partition_tables import TABLES
from gossamer.hil.idf.sectors import Sectors
from gossamer.hil.usb import UsbBench
from gossamer.link.lines import Stream
from gossamer.runs.dialog import TerminalDialog
from gossamer.util.keys import fingerprint_of
from tests.fleet.flashing import PROGRAM, install_idf
from tests.fleet.sensors import DOOR, write_files
from tests.messages import mentions

Capture = pytest.CaptureFixture[str]
KEY, TABLE = b"k" * 32, {"identity": (0xF0000, 4096), "samples": (0x40000, 4096), "checkpoints": (0x380000, 4096)}
MARKS = Marks(frozenset([fingerprint_of(KEY)]), None, False, frozenset([7]), frozenset(["sha256:" + "11" * 32]), 2)


def board(mac: str, number: int | None = None, key: bytes = KEY, release: int = 1, image_crc: int = 7) -> Board:
    heads = dict.fromkeys(("identity", "experiment", "tag", "second half", "bootloader", "table"), b"\xff" * 256)
    if number is not None:
        heads["identity"] = struct.pack("<4sII32s4sII68x", b"GSID", number, 0, key, b"GOWN", release, image_crc)
    return Board(
        Port(f"/dev/{mac}"),
        mac,
        "ESP32-S3",
        8,
        0,
        {} if number is None else TABLE,
        heads,
        {"samples": Sectors(0x40000, [])},
    )


def received(first: Board, hash_byte: int) -> Board:
    """Put the ticket of release 2 (SPEC.md 15.20) into a board's second half."""
    ticket = struct.pack("<4s4xI8xI32s", b"GREL", 2, 100, bytes([hash_byte]) * 32).ljust(256, b"\xff")
    return replace(first, heads={**first.heads, "second half": ticket})


def placed(boards: list[Board], macs: dict[int, str], replaces: int | None = None) -> str:
    """Return each board's name and number, with + if it keeps its data and ? if the owner is asked."""
    placements = place_boards(boards, Register(Path(), macs), MARKS, replaces, lambda board, number: True)
    return " ".join(f"{one.board.mac}{one.number}{'+' * one.keeps}{'?' * bool(one.concerns)}" for one in placements)


@pytest.mark.parametrize(
    ("boards", "macs", "replaces", "outcome"),
    [
        pytest.param([board("n"), board("b", 1)], {0: "a", 1: "b", 4: "c"}, None, "b1+ n5", id="next"),
        pytest.param([board("n"), board("a", 0)], {}, None, "a0+ n1", id="own number first"),
        pytest.param([board("a", 0), board("b", 0)], {}, None, "a0+ b1+?", id="two with one number"),
        pytest.param([board("b", 0)], {0: "a"}, None, "b1+?", id="the other is absent"),
        pytest.param([board("b", 0)], {0: "a"}, 0, "b0+", id="the other is gone"),
        pytest.param([board("a", 1)], {0: "a", 1: "b"}, None, "a0+?", id="the register decides"),
        pytest.param([board("a"), board("a")], {}, None, "a0", id="both sockets"),
        pytest.param([board("n"), board("b", 1)], {0: "a", 1: "b"}, 0, "n0 b1+", id="replaces"),
        pytest.param([board("n")], {0: "n", 1: "b"}, 0, "n0+", id="replaces, repeated"),
        pytest.param([board("a", 0, b"other", image_crc=0)], {0: "a"}, None, "a0?", id="was lent to another fleet"),
        pytest.param([board("a", 0, b"other", image_crc=7)], {0: "a"}, None, "a0?", id="another fleet with this image"),
        pytest.param([board("a", 0, release=3)], {0: "a"}, None, "a0+?", id="the folder is behind"),
        pytest.param([board("a", 0, release=2, image_crc=8)], {0: "a"}, None, "a0+?", id="another copy's release"),
        pytest.param([received(board("a", 0), 0x22)], {0: "a"}, None, "a0+?", id="received from another copy"),
        pytest.param([received(board("a", 0, image_crc=8), 0x11)], {0: "a"}, None, "a0+", id="received from here"),
    ],
)
def test_numbers(boards: list[Board], macs: dict[int, str], replaces: int | None, outcome: str) -> None:
    assert placed(boards, macs, replaces) == outcome


@pytest.mark.parametrize(
    ("boards", "replaces", "says"),
    [
        ([board("n"), board("a", 0)], 0, "board 0 is connected"),
        ([board("n"), board("m")], 0, "there are 2"),
        ([board("b", 1)], 0, "plug in the new board"),
        ([board("n")], 2, "choose one of 0, 1"),
    ],
)
def test_a_replacement_must_be_unambiguous(boards: list[Board], replaces: int, says: str) -> None:
    with pytest.raises(RunError, match=says):
        placed(boards, {0: "a", 1: "b"}, replaces)


@pytest.mark.parametrize(
    "text", ["<<<<<<< HEAD", 'x = ""', "0 = 1", '0 = "no"', '0 = "a0b1c2d3e4f5"\n1 = "A0B1C2D3E4F5"']
)
def test_a_damaged_register_is_refused(text: str, tmp_path: Path) -> None:
    (tmp_path / "register.toml").write_text(text)
    with pytest.raises(RunError, match="register.toml.*correct it") as caught:
        Register.read(tmp_path)
    assert "delete" not in str(caught.value)


def test_a_conflict_in_the_register_is_resolved_and_not_deleted(tmp_path: Path) -> None:
    (tmp_path / "register.toml").write_text(
        '<<<<<<< HEAD\n0 = "a0b1c2d3e4f5"\n=======\n0 = "a0b1c2d3e4f6"\n>>>>>>> b\n'
    )
    with pytest.raises(RunError, match="merge conflict.*one MAC address") as caught:
        Register.read(tmp_path)
    assert "delete" not in str(caught.value)


def test_a_table_that_moves_the_weights_needs_consent() -> None:
    placement, moved = Placement(board("a", 0), 0, keeps=True), TABLE | {"checkpoints": (0x800000, 4096)}
    check_layout(placement, TABLE | {"ota_0": (0x400000, 4096)})
    check_layout(replace(placement, keeps=False), moved)
    with pytest.raises(RunError, match="its weights, .*--replace"):
        check_layout(placement, moved)


@pytest.mark.parametrize(
    ("wifi", "broker", "says"),
    [
        ("home", None, "--broker"),
        ("home", "mqtt://me:hunter2@broker.example", "GOSSAMER_MQTT_PASSWORD"),
        ("home", "mqtts://broker.example", "GOSSAMER_MQTT_CA_FILE"),
        ("", "mqtt://broker.example", "--wifi"),
        ("home", "mqtt://localhost", "the board itself"),
        ("é" * 17, "mqtt://broker.example", "32 bytes"),
        ("Caf\udce9", "mqtt://broker.example", "UTF-8"),
    ],
)
def test_settings_that_cannot_work_are_refused(wifi: str, broker: str | None, says: str) -> None:
    with pytest.raises(RunError, match=says) as caught:
        changed_network(None, wifi, broker, None, "door", lambda what, variable: "long enough")
    assert "hunter2" not in str(caught.value)


def test_boards_can_log_in_under_their_own_numbers(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def ask(what: str, variable: str) -> str:
        return f"typed for {what}"[:40]

    for user in "coordinator", "3":
        (tmp_path / user).write_text(f"secret of {user}\n")
    monkeypatch.setenv("GOSSAMER_MQTT_PASSWORD_FILE", str(tmp_path / "coordinator"))
    network = changed_network(None, "home", "mqtt://{board}@broker.example", None, "door", ask)
    assert network is not None
    network.with_logins([12], ask).save(tmp_path)
    monkeypatch.setenv("GOSSAMER_MQTT_PASSWORD_FILE", str(tmp_path / "{board}"))
    assert (network := Network.read(tmp_path)) is not None
    third, twelfth = (network.with_logins([3, 12], ask).packed(board, 0x6000) for board in (3, 12))
    assert b"secret of 3\0" in third and b"board 12" not in third
    assert b"board 12" in twelfth and b"secret of" not in twelfth
    for packed, user in (third, b"3\0"), (twelfth, b"12\0"):  # a string fills the entry after that of its key
        assert packed[packed.index(b"mqtt_user") + 24 :].startswith(user)


def test_a_project_for_another_chip_is_not_built(tmp_path: Path) -> None:
    (tmp_path / "sdkconfig").write_text('CONFIG_IDF_TARGET="esp32c3"\n')
    with pytest.raises(RunError, match="esp32c3.*set-target esp32s3"):
        Variant(tmp_path, tmp_path / "out").build(idf.Idf(tmp_path), print)


@contextmanager
def terminal(monkeypatch: pytest.MonkeyPatch, stream: str) -> Iterator[int]:
    """Make sys.stdin or sys.stderr a terminal, and yield its other end."""
    far, near = pty.openpty()
    monkeypatch.setenv("TERM", "xterm")
    with open(far, "rb"), open(near, "r" if stream == "stdin" else "w", encoding="utf-8") as file:
        with monkeypatch.context() as patch:
            patch.setattr(sys, stream, file)
            yield far


@pytest.mark.parametrize(("typed", "agrees"), [(b"y\n", True), (b" Yes\n", True), (b"\n", False), (b"\x04", False)])
def test_only_a_yes_is_consent(typed: bytes, agrees: bool, monkeypatch: pytest.MonkeyPatch, capsys: Capture) -> None:
    with terminal(monkeypatch, "stdin") as far, nullcontext() if agrees else pytest.raises(RunError, match="--port"):
        os.write(far, typed)
        TerminalDialog().confirm(["it holds other firmware"])
    assert mentions(capsys.readouterr().out, "other firmware", "[y/N]")


@pytest.mark.parametrize("typed", [b"hunter2\n", b"\x04"])
def test_a_password_is_typed_without_an_echo(typed: bytes, monkeypatch: pytest.MonkeyPatch) -> None:
    shown = []

    def answer(far: int) -> None:
        shown.append(os.read(far, 100))
        os.write(far, typed)

    with terminal(monkeypatch, "stdin") as far, monkeypatch.context() as patch:
        real_open, name = os.open, os.ttyname(sys.stdin.fileno())
        patch.setattr(os, "open", lambda path, flags: real_open(name, flags))  # in place of /dev/tty
        threading.Thread(target=answer, args=[far], daemon=True).start()
        with nullcontext() if b"\n" in typed else pytest.raises(RunError, match="set SECRET"):
            assert TerminalDialog().ask_secret("Password", "SECRET") == "hunter2"
        os.write(sys.stdin.fileno(), b"end")
        assert shown == [b"Password: "] and b"hunter2" not in os.read(far, 100)


def test_bars_appear_only_on_a_terminal(monkeypatch: pytest.MonkeyPatch, capsys: Capture) -> None:
    def work() -> None:
        with TerminalDialog() as shown:
            shown.progress("writing board 0", 1, 4)
            shown.progress("writing board 1", 3, 4)
            shown.say("done")

    work()
    assert capsys.readouterr() == ("done\n", "")
    with terminal(monkeypatch, "stderr") as far:
        work()
        print("end", file=sys.stderr, flush=True)
        drawn = b""
        while b"end" not in drawn:
            drawn += os.read(far, 1 << 16)
    assert mentions(drawn.decode().splitlines(), "writing board 1", "75%") and capsys.readouterr().out == "done\n"
    assert drawn.rindex(b"\x1b[?25h") > drawn.rindex(b"\x1b[?25l")  # the cursor is visible again


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return a home folder on a machine without ESP-IDF, where `docker` is a script whose daemon is off."""
    for name in "IDF_PATH", "IDF_TOOLS_PATH", "IDF_PYTHON_ENV_PATH":
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}{os.environ['PATH']}")
    monkeypatch.setattr(idf, "_IN_SYSTEM", ())
    (tmp_path / "docker").write_text("#!/bin/sh\nexit 1\n")
    (tmp_path / "docker").chmod(0o755)
    return tmp_path


def test_the_newest_supported_installation_is_used_unless_one_is_named(
    home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with pytest.raises(RunError, match="not installed, and `docker info` fails; start Docker .* or install ESP-IDF"):
        idf.find_idf()
    monkeypatch.setenv("PATH", str(home / "empty"))
    with pytest.raises(RunError, match="not installed; install Docker, or .*cmake.*clone -b v5.5.4 .*install.sh"):
        idf.find_idf()
    old = install_idf(home / "esp/v5.2/esp-idf", "5.2.6")
    with pytest.raises(RunError, match=r"5\.2\.6 .* not supported; .* 5\.3 to 6\.x; install"):
        idf.find_idf()
    usual = install_idf(home / "esp/esp-idf", "5.3.1")
    assert idf.find_idf().path == usual
    managed = install_idf(home / "elsewhere", "5.10.0")
    (home / ".espressif/tools").mkdir(parents=True)
    record = f'{{"idfInstalled": [{{"path": "{managed}", "activationScript": "/activate.sh"}}]}}'
    (home / ".espressif/tools/eim_idf.json").write_text(record)
    assert idf.find_idf() == idf.Idf(managed, (5, 10, 0), Path("/activate.sh"))
    for named, says in (old, "5.2.6"), (home, "not an ESP-IDF"):
        monkeypatch.setenv("IDF_PATH", str(named))
        with pytest.raises(RunError, match=f"IDF_PATH: .*{says}"):
            idf.find_idf()


def test_docker_sees_the_project_and_the_firmware_at_their_own_paths(home: Path) -> None:
    (home / "docker").write_text(f'#!/bin/sh\necho "$@" > {home}/called; echo "[3/4] Linking"\n')
    steps: list[tuple[int, int]] = []
    idf.find_idf().run(home, home / "out", ["build"], lambda *step: steps.append(step))
    parts = f"--volume={home}:{home}", "firmware:ro", f"--user={os.getuid()}", "espressif/idf:v5.5.4 idf.py build"
    assert mentions((home / "called").read_text(), *parts) and steps == [(3, 4)]
    assert not idf.find_idf().needs_download
    (home / "docker").write_text('#!/bin/sh\n[ "$1" != image ]\n')
    assert idf.find_idf().needs_download and not idf.Idf(home).needs_download


def test_idf_py_does_not_see_gossamers_python(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = install_idf(home / "esp/esp-idf")
    monkeypatch.setattr(sys, "prefix", str(home / "venv"))
    monkeypatch.setenv("PATH", f"{home}/venv/bin:{os.environ['PATH']}")
    monkeypatch.setenv("VIRTUAL_ENV", str(home / "venv"))
    (path / "export.sh").write_text(f'echo "$VIRTUAL_ENV$PATH" > {home}/seen; echo "no such environment"; false\n')
    with pytest.raises(RunError, match=f"(?s){path}/install.sh esp32s3.*no such environment"):
        idf.find_idf().run(home, home, ["build"], print)
    assert f"{home}/venv" not in (home / "seen").read_text()


def test_a_script_whose_last_step_fails_still_activates_esp_idf(home: Path) -> None:
    path = install_idf(home / "esp/esp-idf")
    with (path / "export.sh").open("a") as script:
        script.write("false\n")
    shutil.copy(TABLES[4], home / "partitions.csv")
    assert Variant(home, home).build(idf.find_idf(), print).flash_bytes == len(PROGRAM)


@pytest.mark.parametrize(
    ("said", "shown"),
    [
        ("noise\nmain.c:3:1: error: 'x' undeclared", ":\n  main.c:3:1: error: 'x' undeclared"),
        ("noise\n\x1b[01m\x1b[Ka.c:3:\x1b[01;31m\x1b[Kerror: \x1b[m\x1b[Kx" + "\nmore" * 20, ":\n  a.c:3:error: x"),
        ("/tools" * 50 + "/bin/ld: undefined reference to `x'", "  ld: undefined reference to `x'"),
        ("Error: app partition is too small for binary a.bin size 0x181000:\n (overflow 0x1000)", "4,096 bytes too"),
        ('"cmake" must be available on the PATH to use idf.py', "apt install .*cmake ninja-build"),
        ("error: always\nRun 'idf.py fullclean' to start again.", "error: always"),
    ],
)
def test_a_failed_build_shows_its_cause(said: str, shown: str, home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    install_idf(home / "esp/esp-idf")
    monkeypatch.setenv("IDF_SAYS", said)
    (home / "build").mkdir()
    (home / "sdkconfig").write_text('CONFIG_PARTITION_TABLE_CUSTOM_FILENAME="gone.csv"\nCONFIG_MINE=y\n')
    with pytest.raises(RunError, match=shown):
        Variant(home, home / "out").build(idf.find_idf(), print)
    assert (home / "sdkconfig").read_text() == "CONFIG_MINE=y\n"


@pytest.mark.long
@pytest.mark.parametrize(
    "said",  # by ESP-IDF 5.5.4
    [
        'The source "/b/CMakeLists.txt" does not match the source "/a/CMakeLists.txt" used to generate cache.',
        f"Build directory 'b' configured for project '{'/a' * 150}' not '/b'. Run 'idf.py fullclean' to start again.",
    ],
    ids=["cmake", "idf.py"],
)
def test_a_build_from_another_place_starts_over_and_keeps_its_configuration(said: str, home: Path) -> None:
    found, build = idf.Idf(install_idf(home / "idf"), (5, 5, 4), home / "idf/export.sh"), home / "build-n16r8"
    shutil.copy(TABLES[4], home / "partitions.n16r8.csv")
    (build / "bootloader").mkdir(parents=True)
    for name, text in ("bootloader/stale", said), ("sdkconfig", "CONFIG_MINE=y\n"), ("old.o", ""), (".git", ""):
        (build / name).write_text(text)
    variant = Variant(home, home, cast(Profile, SimpleNamespace(hardware="n16r8")))
    with pytest.raises(RunError, match="failed"):  # the folder may hold the owner's work
        variant.build(found, print)
    (build / ".git").unlink()
    assert variant.build(found, print).flash_bytes == len(PROGRAM)
    assert (build / "sdkconfig").read_text() == "CONFIG_MINE=y\n" and not (build / "old.o").exists()


@pytest.mark.parametrize(
    ("later", "advice"),
    [
        (["W (9) gossamer: Wi-Fi: not joined, reason 15; trying again"], "password"),
        (["W (9) gossamer: Wi-Fi: not joined, reason 201; trying again"], "2.4 GHz"),
        (["E (9) gossamer: broker: connection refused, reason 5", "W (9) gossamer: broker: disconnected"], "user"),
        (["E (9) gossamer: broker: cannot be reached: ESP_FAIL"], "listens"),
        (["W (8) gossamer: Wi-Fi: not joined, reason 2; trying again", "I (9) gossamer: broker: connected"], None),
    ],
)
def test_a_board_that_does_not_reach_its_broker_gets_advice(
    later: list[str], advice: str | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    def lines(bench: UsbBench, port: Port, is_over: Callable[[], bool]) -> Iterator[str]:
        for line in "I (1) gossamer: board 2 runs", *later:
            assert not is_over()
            yield line
        assert is_over() == (advice is None)

    monkeypatch.setattr(console, "lines_after_restart", lines)
    monkeypatch.setattr(console, "_AFTER_S", -1)
    shown: list[str] = []
    console.await_start(cast(UsbBench, None), cast(Port, None), 2, shown.append, joins=True)
    assert mentions(shown[-1], "warning", "learns alone", advice) if advice else shown[-1] == "broker: connected"


RUNS = "I (412) gossamer: board 2 runs"
IN_LOADER = ["rst:0x15 (USB_UART_CHIP_RESET),boot:0x22 (DOWNLOAD(USB/UART0))", "waiting for download"]
IN_ROM = ["rst:0x1 (POWERON),boot:0x8 (SPI_FAST_FLASH_BOOT)", "entry 0x403c8904"]


def start(monkeypatch: pytest.MonkeyPatch, *logs: list[str]) -> None:
    """Await board 2, which prints the first log, and the next one after a reset by its watchdog."""
    coming = list(logs)
    monkeypatch.setattr(console, "lines_after_restart", lambda bench, port, is_over: coming[0])
    monkeypatch.setattr(console, "restart_chip", lambda port: coming.pop(0))
    console.await_start(cast(UsbBench, None), cast(Port, None), 2, print)


@pytest.mark.parametrize(
    ("source", "prefix", "text"),
    [
        ("examples/start/camera/main/main.c", "E (500) camera", "the camera does not start"),
        ("examples/start/camera/main/main.c", "E (500) camera", "the model does not read RGB pictures"),
        ("examples/start/words/main/main.c", "E (500) words", "the microphone does not start"),
        (
            "firmware/fleet/gossamer.c",
            "W (500) gossamer",
            "the sensor cannot be opened",
        ),
    ],
)
def test_a_board_without_its_sensor_does_not_count_as_running(
    source: str, prefix: str, text: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert f'"{text}' in (Path(__file__).parents[3] / source).read_text("utf-8")
    for log in [RUNS, f"{prefix}: {text}"], [f"{prefix}: {text}", RUNS]:
        with pytest.raises(RunError, match=f"board 2: is flashed, but {text}"):
            start(monkeypatch, log)


@pytest.mark.parametrize(("first_ms", "fails"), [(4412, True), (412, False)])
def test_a_port_that_returns_late_waits_for_the_sensors_next_attempt(
    first_ms: int, fails: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    def lines(bench: UsbBench, port: Port, is_over: Callable[[], bool]) -> Iterator[str]:
        yield f"I ({first_ms}) gossamer: board 2 runs"
        clock.monotonic.return_value = 6.5
        if not is_over():
            yield "W (10900) gossamer: the sensor cannot be opened; check its wiring"

    clock = Mock(**{"monotonic.return_value": 0.0})
    monkeypatch.setattr(console, "time", clock)
    monkeypatch.setattr(console, "lines_after_restart", lines)
    with pytest.raises(console.SensorError) if fails else nullcontext():
        console.await_start(cast(UsbBench, None), cast(Port, None), 2, print)


@pytest.mark.parametrize(
    "logs",
    [
        [IN_LOADER, [*IN_ROM, RUNS]],
        [[RUNS, "E (500) gpio: gpio_install_isr_service(534): GPIO isr service already installed"]],
        [["W (300) gossamer: the stored samples were damaged", RUNS]],
    ],
)
def test_a_board_that_recovers_counts_as_running(logs: list[list[str]], monkeypatch: pytest.MonkeyPatch) -> None:
    start(monkeypatch, *logs)


@pytest.mark.parametrize(
    ("logs", "says"),
    [
        ([IN_LOADER, IN_LOADER], "download mode; release BOOT"),
        ([IN_ROM], "socket marked USB"),
        ([[*IN_ROM, "I (20) boot: ESP-IDF v5.5.4"]], "press its RESET"),
        ([[RUNS, "Guru Meditation Error: Core  1 panic'ed (LoadProhibited)"]], "stops .*LoadProhibited"),
    ],
)
def test_a_board_that_does_not_run_gets_advice_that_fits_its_log(
    logs: list[list[str]], says: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    with pytest.raises(RunError, match=says):
        start(monkeypatch, *logs)


@pytest.mark.parametrize("name", ["wifi_ssid", "wifi_pass", "mqtt_user", "mqtt_pass"])
def test_a_report_hides_each_network_setting_that_a_program_logs(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    pytest.importorskip("esp_idf_nvs_partition_gen")
    plain = board("a", 0)
    heads = {"nvs": Network(**{name: "hunter2"}).packed(0, 0x6000), "factory": bytes(256)}
    monkeypatch.setattr(report, "UsbBench", Mock())
    monkeypatch.setattr(report, "connected", lambda bench, paths: [plain.port])
    monkeypatch.setattr(report, "read_board", lambda port: replace(plain, heads={**plain.heads, **heads}))
    monkeypatch.setattr(report, "lines_after_restart", lambda *_: ["I (2) app: using hunter2 now"])
    assert list(report.report_board([], 1))[-1] == "  I (2) app: using (hidden) now"


class Line(list[bytes]):
    def send(self, data: bytearray) -> None:
        self.append(bytes(data))


def test_the_monitor_speaks_in_names(tmp_path: Path) -> None:
    fleet = load_fleet(write_files(tmp_path, {}, DOOR.replace("layers = [51, 8, 2]", 'kind = "examples"')))
    keyboard = Keyboard(fleet, Register(tmp_path, {2: "aa"}))
    known, unknown, lines = Port("/dev/a", mac="aa"), Port("/dev/b"), (Line(), Line())
    streams = {known: cast(Stream, lines[0]), unknown: cast(Stream, lines[1])}
    log = f"\x1b[0;32mI (9) gossamer: guess: class 0 [{zlib.crc32(b'knock'):08x}]\x1b[0m\r\n".encode()
    assert [*keyboard.hear(known, log[:30]), *keyboard.hear(known, log[30:])] == ["board 2  guess: knock"]
    assert mentions(keyboard.type("knock", streams), "board /dev/b", "board 2")
    heard = keyboard.hear(
        unknown, b"I (1) gossamer: board 5 runs\nW (2) gossamer: the lesson of the 2nd class is refused\n"
    )
    assert list(heard)[1] == "board 5  warning: the lesson of 'knock' is refused"
    assert list(keyboard.hear(known, b"I (3) words: heard word 2\n")) == [
        "board 2  words: heard word 2 (heard 'knock')"
    ]
    assert mentions(keyboard.help, "nothing | knock", "undo", "forget N")
    for typed in "board 5", "knock", "undo", "2", "board 2", " forget 5 ":
        keyboard.type(typed, streams)
    assert "'knock'" in keyboard.type("knok", streams)
    assert "board 2 is not connected" in keyboard.type("knock", {unknown: streams[unknown]})
    assert lines == ([b"forget 5\n"], [b"knock\n", b"undo\n"])
