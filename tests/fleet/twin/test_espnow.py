"""The model of ESP-NOW and the inbox against counts by hand, and what `fleet try` makes of it."""

from __future__ import annotations

import json
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.esp_idf.sdkconfig import INBOX, OPEN_FRAMES, RadioOptions, read_radio_options
from gossamer.fleet.scoring.scoring import explain_troubles
from gossamer.fleet.twin.radio.espnow import REASSEMBLY, RadioModel, RadioReport, Work
from gossamer.record import read_run
from gossamer.spec.constants import COORDINATOR, HEADER_BYTES, TAG_BYTES, MessageType, Note, Trouble
from gossamer.spec.wire import Frame, Header, fragment_message, pack_frame
from tests.fleet.sensors import KEY, notes_of, write_fleet
from tests.fleet.trial.test_commands import needs_emulator
from tests.messages import mentions

MTU = 1024  # five fragments: four of 250 bytes, and one of 64
STALL = Work(0, flash_us=10_000_000)


def message(src: int, frames: int, first_seq: int = 1, ms: int = 0) -> list[Work]:
    """Return the work of sending full frames to board 0."""
    payload = bytes(frames * (MTU - HEADER_BYTES - TAG_BYTES))
    cut = fragment_message(MessageType.SEGMENT, src, 0, 0, first_seq, payload, MTU, True)
    return [Work(ms, pack_frame(frame, KEY)) for frame in cut]


def modelled(
    *work: list[Work], inbox: int = 12, open_frames: int = 4, reassembly: int = 2, has_slices: bool = False
) -> RadioReport:
    options = RadioOptions(True, inbox, open_frames, Path("sdkconfig"))
    model = RadioModel(options, len(work), MTU, reassembly, has_slices=has_slices)
    model.step(dict(enumerate(work)))
    return model.report()


def lost(report: RadioReport) -> dict[str, int]:
    return {name: count for name, count in report.lost.items() if count}


@pytest.mark.long
def test_full_fragments_reach_the_throughput_that_espressif_measured() -> None:
    """At 214 kbit/s, 250 bytes take 9.346 ms. On an ideal channel they take 3.210 ms, and 64 bytes 1.722 ms."""
    report = modelled([], message(1, 1))
    assert report.air_s == pytest.approx(9.346e-3 * (4 + 1.722 / 3.210), abs=2e-6)
    assert (report.messages, lost(report), report.fix) == (1, {}, None)


def test_a_broadcast_waits_for_no_acknowledgement() -> None:
    """On an ideal channel, an acknowledgement takes 0.314 ms of a full fragment's 3.210 ms."""
    here = Frame(MessageType.HELLO, 1, COORDINATOR, 0, 1, bytes(242 - HEADER_BYTES - TAG_BYTES))
    assert modelled([], [Work(0, pack_frame(here, KEY))]).air_s == pytest.approx(9.346e-3 * 2.896 / 3.210, abs=2e-6)


def test_a_stalled_board_keeps_as_many_frames_as_the_firmware() -> None:
    """tests/fleet/esp_idf/radio_inbox.c finds the same 12 of 14 with the real inbox."""
    singles = [work for seq in range(14) for work in message(1, 1, seq)]
    report = modelled([STALL], singles)
    assert lost(report) == {INBOX: 2} and report.fix == "set CONFIG_GOSSAMER_INBOX=14 in sdkconfig"
    assert lost(modelled([STALL], singles, inbox=14)) == lost(modelled([], singles)) == {}
    assert "smaller model" in str(modelled([STALL], message(1, 65)).fix)


def test_a_board_does_not_read_its_inbox_while_it_sends() -> None:
    sending = [work._replace(frame=work.frame[:6] + b"\x09" + work.frame[7:]) for work in message(0, 20)]  # to board 9
    assert lost(modelled(sending, message(1, 13))) == {INBOX: 1}
    assert lost(modelled([work._replace(ms=240) for work in sending], message(1, 13))) == {}


def test_the_end_of_a_relayed_frame_comes_first_and_needs_no_reassembly() -> None:
    parts = [Frame(MessageType.RELAYED, 1, 0, 0, 7, bytes(20), fragment, 2) for fragment in (1, 1, 0)]
    assert lost(modelled([], [Work(0, pack_frame(part, KEY)) for part in parts])) == {}


def test_unmerged_weights_are_blamed_on_the_range_only_if_the_buffers_had_room(tmp_path: Path) -> None:
    fleet = load_fleet(write_fleet(tmp_path, 1, ()))
    jammed, free = (modelled(stall, message(1, 65)) for stall in ([STALL], []))
    [note] = explain_troubles(fleet, Trouble.UNMERGED, jammed)
    assert mentions(note, "buffers were full", "smaller model") and "reach" not in note
    for radio in None, replace(free, lost={INBOX: 0}), replace(jammed, options=replace(jammed.options, is_on=False)):
        assert mentions(explain_troubles(fleet, Trouble.UNMERGED, radio), "into reach")
    assert mentions(explain_troubles(fleet, Trouble.UNMERGED), "into reach")


def test_the_journal_keeps_up_with_the_radio_if_the_inbox_bridges_an_erase() -> None:
    """A frame takes 42 ms on the air. Its 1.1 KB of notes take 3.6 ms, and 70 ms per erased sector of 3.6 KB."""
    report = modelled([], message(1, 400))
    assert lost(report) == {} and report.needed[INBOX] == 2
    assert lost(modelled([], message(1, 20), inbox=1)) == {INBOX: 1}


def test_senders_that_take_turns_need_a_place_each() -> None:
    three = [message(src, 2) for src in (1, 2, 3)]
    report = modelled([], *three)
    assert lost(report) == {REASSEMBLY: 1} and report.fix == "set reassembly = 3 under [link]"
    assert lost(modelled([], *three, reassembly=3)) == {}
    assert lost(modelled([], *(message(src, 2, ms=50 * src) for src in (1, 2, 3)))) == {}
    report = modelled([], *(message(src, 1) for src in range(1, 7)))
    assert lost(report) == {OPEN_FRAMES: 2} and report.needed[OPEN_FRAMES] == 6


def test_what_the_link_loses_is_not_blamed_on_the_board() -> None:
    first, second = message(1, 2)
    assert lost(modelled([], [first._replace(arrives=False), second])) == {}


def test_options_are_read_as_esp_idf_reads_them(tmp_path: Path) -> None:
    app, defaults, configured = tmp_path / "main", tmp_path / "sdkconfig.defaults", tmp_path / "sdkconfig"
    app.mkdir()
    assert read_radio_options(app) == RadioOptions(False, 12, 4, defaults)
    defaults.write_bytes(b"CONFIG_GOSSAMER_RADIO=y\r\n# CONFIG_GOSSAMER_INBOX=9\r\nCONFIG_GOSSAMER_RADIO_FRAMES=6\r\n")
    assert read_radio_options(app / "main.c") == RadioOptions(True, 12, 6, defaults)
    configured.write_text("# CONFIG_GOSSAMER_RADIO is not set\nCONFIG_GOSSAMER_INBOX=20\n")
    assert read_radio_options(app) == RadioOptions(False, 20, 6, configured)
    configured.write_text("\nCONFIG_GOSSAMER_INBOX=65\n")
    with pytest.raises(RunError, match="sdkconfig:2: CONFIG_GOSSAMER_INBOX is 65; allowed 4 .. 64"):
        read_radio_options(app)


@pytest.mark.long
@pytest.mark.parametrize("on", ["here", pytest.param("emu", marks=needs_emulator)])
def test_try_shows_a_loss_and_its_fix_works(on: str, tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    """Two boards send more than 12 frames to each other at the same time; with a small MTU, a small model is enough."""
    file = write_fleet(tmp_path / "fleet", 60, labelled=(0, 1))
    sets = ["--set=link.mtu_bytes=64", "--set=model.layers=[17,16,2]", "--set=fleet.round_new=99"]
    sets.append("--set=energy.battery_mah=2000")

    def tried(name: str, sdkconfig: str, *words: str) -> tuple[dict[str, Any], str, list[Any]]:
        (file.parent / "sdkconfig.defaults").write_text(sdkconfig)
        command = ["fleet", "try", str(file), "--app", str(file.parent / "main.c"), "-o", str(tmp_path / name)]
        assert main([*command, *sets, "--set=fleet.round_every_s=9", "--json", *words]) == 0
        out, err = capfd.readouterr()
        for board in json.loads(out)["boards"]:  # it listens at 88 mA, and sends for a small part of the time
            assert 88 < board["energy"]["mean_ma"] < 100
            assert board["energy"]["battery_life_h"] == pytest.approx(2000 / board["energy"]["mean_ma"])
        assert mentions(err, "modelled", "mA", "2,000 mAh")
        return json.loads(out)["esp_now"], err, read_run(tmp_path / name).tensor_crcs.tolist()

    radio = "CONFIG_GOSSAMER_RADIO=y\n"
    found, said, lossy = tried("lossy", radio, "--on", on)
    taken = [Header.of(frame) for board in "01" for frame in notes_of(tmp_path / "lossy" / board, Note.FRAME)]
    missing = found["messages"] - sum(head.fragment == 0 for head in taken)
    assert found["applied"] and found["lost"][INBOX] == missing > 0
    assert f"(modelled, not measured): {missing} of {found['messages']} messages" in said
    assert main(["fleet", "replay", str(tmp_path / "lossy")]) == 0
    capfd.readouterr()
    if on == "here":
        predicted, said, whole = tried("broker", "")
        assert not predicted["applied"] and predicted["lost"][INBOX] > 0 and "would be lost" in said
        fixed, _, weights = tried("fixed", radio + found["fix"].split()[1])
        assert fixed["fix"] is None and weights == whole != lossy


@pytest.mark.long
def test_without_an_application_the_fix_names_a_file_of_the_project(
    tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    file = write_fleet(tmp_path, 60, labelled=(0, 1))
    sets = "link.mtu_bytes=64", "model.layers=[17,16,2]", "fleet.round_new=99", "fleet.round_every_s=9"

    def tried() -> dict[str, Any]:
        command = ["fleet", "try", str(file), "-o", str(tmp_path / "run"), "--json"]
        assert main([*command, *(f"--set={text}" for text in sets)]) == 0
        return json.loads(capfd.readouterr().out)["esp_now"]

    found = tried()
    _, line, _, named = found["fix"].split(maxsplit=3)
    assert Path(named) == tmp_path / "sdkconfig.defaults" and not found["applied"]
    Path(named).write_text(line)
    assert tried()["fix"] is None


def test_independent_frames_need_no_place_for_reassembly() -> None:
    work = [], message(1, 3), message(2, 3)
    assert lost(modelled(*work, inbox=99, reassembly=1)) == {"link.reassembly": 1}
    report = modelled(*work, inbox=99, reassembly=1, has_slices=True)
    assert (report.messages, lost(report)) == (6, {})


@pytest.mark.parametrize("waiting_bytes", [0, 1 << 20])
def test_the_sizes_needed_cover_the_steps_before_and_after_an_overflow(
    waiting_bytes: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Three senders take turns in the first step. In the second, 20 frames come while the board is stalled."""
    monkeypatch.setattr("gossamer.fleet.twin.radio.espnow._WAITING_BYTES_MAX", waiting_bytes)
    model = RadioModel(RadioOptions(True, 12, 4, Path("sdkconfig")), 4, MTU, 4)
    model.step({0: [], **{board: message(board, 1) for board in (1, 2, 3)}})
    assert (model.report().needed[OPEN_FRAMES], lost(model.report())) == (3, {})
    model.step({0: [STALL._replace(ms=5000)], 1: message(1, 20, first_seq=2, ms=5000)})
    report = model.report()
    assert (report.needed[OPEN_FRAMES], report.needed[INBOX], lost(report)) == (3, 20, {INBOX: 1})
