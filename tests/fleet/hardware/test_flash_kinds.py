"""`fleet flash` and `fleet update` for a fleet with several kinds of board."""

from __future__ import annotations

import tomllib
from pathlib import Path

import pytest

from gossamer.errors import RunError
from gossamer.fleet.broker.rollout import Plan, Rollout
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.config.named_boards import named_boards
from gossamer.fleet.firmware.build import build_folder, planned_release
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.folder.register import Flashed, Register
from gossamer.fleet.folder.releases.wiring import check_wiring
from gossamer.fleet.hardware.kinds import Kinds
from gossamer.fleet.hardware.program import Variant
from gossamer.hil.idf.contents import Board
from gossamer.hil.idf.idf import find_idf
from tests.fleet.flashing import APP, PSRAM_CAP, Chip, plugged
from tests.fleet.hardware.test_flash import OUT, Capture, _project, chip, flash  # noqa: F401
from tests.messages import mentions

XIAO, CORE, KIT = "xiao-esp32s3-sense", "m5stack-cores3", "esp32-s3-devkitc-1"
BOTH = f'fleet.board=["{XIAO}", "{CORE}"]'
MAC = "34:85:18:00:00:01"


def program_of(board: Chip) -> str:
    return bytes(board.flash[APP : APP + 64]).partition(b"\0")[0].decode()


@pytest.mark.long
def test_each_board_gets_the_program_of_its_kind_and_keeps_that_kind(capfd: Capture) -> None:
    Path("home/main").mkdir()
    Path("home/main/main.c").write_text('#include "gossamer_board.h"\n')
    xiao, core = chip(1), chip(2, flash_mb=16)
    xiao.registers[PSRAM_CAP] = 1 << 3
    with plugged(xiao, core) as ports:
        assert mentions(flash(capfd, ports[0], "--set", BOTH, code=2), "--board", XIAO, CORE) and xiao.number is None
        assert mentions(flash(capfd, ports[0], "--set", BOTH, f"--board={KIT}", code=2), "add it to fleet.board")
        flash(capfd, ports[0], "--set", BOTH, f"--board={XIAO}")
        assert f"stays {XIAO}" in flash(capfd, *ports, "--set", BOTH, f"--board={CORE}")
        assert (program_of(xiao), program_of(core)) == (XIAO, CORE)
        assert "has no" not in flash(capfd, *ports, "--set", f'fleet.board=["{CORE}", "{XIAO}"]')
        assert (program_of(xiao), program_of(core)) == (XIAO, CORE)
    entries = tomllib.loads((OUT / "register.toml").read_text())
    assert [(entry["mac"], entry["board"]) for entry in entries.values()] == [(xiao.mac, XIAO), (core.mac, CORE)]
    assert "CONFIG_SPIRAM_MODE_QUAD=y" in (OUT / f"board.{CORE}.sdkconfig").read_text()


class Memory:
    """What `Kinds` reads of a connected board."""

    def __init__(self, flash_mb: int | None, psram_mb: int | None) -> None:
        self.mac = MAC
        self.flash_mb = flash_mb
        self.psram_mb = psram_mb


def judged(kind: str, memory: Memory, recorded: str | None = None, *, is_named: bool = False) -> list[str]:
    """Return the questions about a board in a fleet of one kind."""
    board: Board = memory  # type: ignore[assignment]
    register = Register(Path("register.toml"), {0: MAC}, {0: Flashed(recorded)} if recorded else {})
    fleet = load_fleet("home/fleet.toml", [f'fleet.board="{kind}"'])
    return list(Kinds(fleet, register, named_boards()[kind] if is_named else None).concerns(board))


@pytest.mark.parametrize(("kind", "flash_mb", "psram_mb"), [(XIAO, 4, 8), (XIAO, 8, 0), (XIAO, 8, 2), (CORE, 16, 8)])
def test_a_board_with_the_wrong_memory_is_not_of_a_kind(kind: str, flash_mb: int, psram_mb: int) -> None:
    with pytest.raises(RunError, match=f"so it is no {kind}"):
        judged(kind, Memory(flash_mb, psram_mb))


def test_a_larger_board_needs_consent_once() -> None:
    assert mentions("".join(judged(XIAO, Memory(16, 16))), "16 MB of flash", XIAO)
    assert not judged(XIAO, Memory(16, 16), XIAO) and not judged(XIAO, Memory(16, 16), is_named=True)
    assert not judged(XIAO, Memory(None, None)) and not judged(KIT, Memory(16, 8)) and not judged(CORE, Memory(16, 0))


def test_a_board_that_looks_like_another_of_the_fleets_kinds_needs_consent_although_it_is_named() -> None:
    fleet = load_fleet("home/fleet.toml", [f'fleet.board=["{XIAO}", "{KIT}", "esp32-s3-box-3"]'])
    kinds = Kinds(fleet, Register(Path("register.toml"), {}, {}), named_boards()[XIAO])
    box: Board = Memory(16, 16)  # type: ignore[assignment]
    xiao: Board = Memory(8, 8)  # type: ignore[assignment]
    assert mentions("".join(kinds.concerns(box)), "16 MB", "esp32-s3-box-3", f"pins of {XIAO}")
    assert not list(kinds.concerns(xiao))


def test_a_board_does_not_follow_the_fleet_file_to_another_kind() -> None:
    with pytest.raises(RunError, match=f"flashed as {XIAO}.*--board"):
        judged(KIT, Memory(8, 8), XIAO)
    assert mentions("".join(judged(KIT, Memory(8, 8), XIAO, is_named=True)), XIAO, KIT)


def test_a_register_without_kinds_opens_and_a_substitute_inherits_none() -> None:
    Path("register.toml").write_text(f'0 = "{MAC}"\n1 = ""\n')
    register = Register.read(Path())
    assert register.kind_of(MAC) is None
    register.enter(0, MAC, Flashed(XIAO, "12345678"))
    assert Register.read(Path()) == register and register.macs == {0: MAC, 1: ""}
    register.enter(0, "34:85:18:00:00:02")
    assert not Register.read(Path()).kinds
    Path("register.toml").write_text(f'0 = {{ mac = "{MAC}", board = 3 }}\n')
    with pytest.raises(RunError, match="correct it"):
        Register.read(Path())


@pytest.mark.long
def test_a_configuration_loses_the_psram_mode_of_another_kind() -> None:
    build()
    configured = Path("home/sdkconfig")
    configured.write_text("CONFIG_SPIRAM=y\nCONFIG_SPIRAM_MODE_OCT=y\n# CONFIG_SPIRAM_MODE_QUAD is not set\n")
    for name, is_kept in (XIAO, True), (CORE, False):
        Variant(Path("home"), OUT, None, named_boards()[name]).build(find_idf(), lambda done, total: None)
        assert ("MODE_OCT" in configured.read_text()) == is_kept and "CONFIG_SPIRAM=y" in configured.read_text()


def build(*overrides: str) -> FleetFolder:
    fleet = load_fleet("home/fleet.toml", overrides)
    list(build_folder(fleet, OUT, 2, None, replace=True, rescale=False, new_key=False))
    return FleetFolder.read(OUT)


@pytest.mark.long
def test_outputs_are_not_sent_to_boards_whose_pins_they_were_not_checked_against() -> None:
    only_xiao = f'fleet.board="{XIAO}"'
    first = build(BOTH)
    register = Register.read(OUT)
    for number, kind in enumerate(first.fleet.own.board):
        register.enter(number, f"34:85:18:00:00:0{number}", Flashed(kind.name, kind.wiring("sensor")))
    relay = f'fleet.actions=[{{pin=PIN,toggle="{first.fleet.own.classes[-1]}"}}]'
    assert not Rollout(build(BOTH, relay.replace("PIN", "7")), Plan()).warnings

    (warning,) = Rollout(build(only_xiao, "train.lr=0.04"), Plan()).warnings
    assert mentions(warning, "board 1", CORE, "fleet flash")
    with pytest.raises(RunError, match=f"board 1 .*{CORE}"):
        Rollout(build(only_xiao, relay.replace("PIN", "2")), Plan())  # A CoreS3 has its sensor at pin 2.
    rewired = f'fleet.board=[{{like="{XIAO}",sensor={{sda=8,scl=9}}}}, "{CORE}"]'
    with pytest.raises(RunError, match="board 0 .*other pins"):
        Rollout(build(rewired, relay.replace("PIN", "5")), Plan())

    built = build(BOTH, "train.lr=0.03")
    with pytest.raises(RunError, match=f"board 1 .*{CORE}"):
        Rollout(built, Plan(), planned_release(built, 4))


@pytest.mark.long
def test_a_voice_pe_that_was_flashed_before_it_used_its_bus_still_gets_releases(tmp_path: Path) -> None:
    board = "home-assistant-voice-pe"
    fleet = load_fleet(Path(__file__).parents[3] / "examples/start/words/words.toml", [f'fleet.board="{board}"'])
    Register.read(tmp_path).enter(0, "34:85:18:00:00:00", Flashed(board, "cadab3e3"))  # 0.8.0 wrote this checksum.
    assert not list(check_wiring(fleet, tmp_path, "release 2"))
