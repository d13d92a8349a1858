"""The learner `examples` on whole boards, with real encryption: on this PC, emulated, and under ESP-IDF's stubs."""

from __future__ import annotations

import subprocess
from contextlib import ExitStack
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.fleet.esp_idf.sdkconfig import read_radio_options
from gossamer.fleet.firmware.build import table_of
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import data_key
from gossamer.fleet.protocol.journal import SAMPLE
from gossamer.fleet.protocol.owner import Owner
from gossamer.fleet.replay.replay import replay
from gossamer.fleet.trial.on_emulator import EmulatedAir
from gossamer.fleet.twin.boards import Air, Event, build_board
from gossamer.fleet.twin.radio.espnow import RadioModel
from gossamer.link.broker import LocalBroker
from gossamer.record import read_run
from gossamer.spec.constants import Note
from gossamer.spec.messages import Metrics
from tests.fleet.sensors import KEY, notes_of, open_air, parts_of, write_fleet
from tests.fleet.sharing import LEARNERS
from tests.fleet.trial.test_commands import has_emulator
from tests.hil.idf.nodes import Board
from tests.hil.idf.project import build
from tests.link.test_mqtt import needs_mosquitto, until
from tests.messages import mentions

HERE = Path(__file__).parent
STORED = HERE.parents[1] / "stored"
WIDE = ("fleet.front.channels=64", "fleet.front.window=8", "fleet.front.step=8", "fleet.labels=state")


def write_shaker(folder: Path, seconds: int, labelled: tuple[int, ...], boards: int = 2) -> Path:
    file = write_fleet(folder, seconds, labelled, boards)
    file.write_text(file.read_text().replace("layers = [17, 8, 2]", 'kind = "examples"').replace("round_new = 3\n", ""))
    return file


def write_wide(folder: Path) -> Path:
    """Write three boards with 512 features; boards 0 and 1 are each told of one window per class."""
    (folder / "traces").mkdir(parents=True)
    (folder / "fleet.toml").write_text(LEARNERS["examples"])
    for board in range(3):
        readings = np.random.default_rng(board).integers(-500, 500, (4, 8, 64))
        lines = ["ms," + ",".join(f"c{channel}" for channel in range(64)) + ",label"]
        for label, window in enumerate(readings):
            begin_ms = 3200 * label
            lines += [f"{begin_ms + 10 * at},{','.join(map(str, row))}," for at, row in enumerate([*window, *window])]
            lines[-1] += "abcd"[label] if board < 2 else ""
        (folder / f"traces/{board}.csv").write_text("\n".join(lines) + "\n")
    return folder / "fleet.toml"


def last_crc(board: Path) -> int:
    return int(Metrics.parse(notes_of(board, Note.REPORT)[-1]).words["weights_crc"])


def test_no_frame_shows_a_sample_but_the_owner_reads_the_journal(tmp_path: Path) -> None:
    frames: list[bytes] = []
    with open_air(write_shaker(tmp_path / "fleet", 30, (0,)), tmp_path / "run", "fleet.journal=broker") as air:
        air.owner, air.fate = lambda ms, frame: frames.append(frame), lambda frame: frames.append(frame) or [frame]  # type: ignore[func-returns-value]
        list(air.run(30_000))
    samples = [data[SAMPLE.size :] for data in notes_of(tmp_path / "run/1", Note.SAMPLE) if data[2] == 1]
    owner = Owner(data_key(FleetFolder.read(tmp_path / "run").image, KEY))
    journal = b"".join(heard.piece for frame in frames if (heard := owner.hear(0, frame)) and heard.piece)
    assert len(samples) == 4 and all(sample in journal for sample in samples)
    assert not any(sample[:8] in frame for sample in samples for frame in frames)


@pytest.mark.long
def test_a_tried_fleet_is_replayed_fetched_and_exported(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    file, run, fetched = write_shaker(tmp_path / "fleet", 60, (0,)), tmp_path / "run", tmp_path / "fetched"
    app = ["--app", str(file.with_name("main.c"))]
    assert main(["fleet", "try", str(file), *app, "-o", str(run), "--set=link.loss=0.2", "--set=fleet.keep=8"]) == 0
    assert "the store is full" in capsys.readouterr().out
    assert main(["fleet", "replay", str(run)]) == 0
    assert "node 1: " in (said := capsys.readouterr().out) and "8 samples" in said and "the same bits" in said
    assert main(["fleet", "replay", str(run), "--seeds", "2"]) == 2
    assert "has no training settings and no seed" in capsys.readouterr().err
    assert main(["fleet", "fetch", str(run), "-o", str(fetched)]) == 0
    assert read_run(fetched).weights(1).any()
    assert main(["codegen", str(fetched), "--node", "1", "-o", str(tmp_path / "generated")]) == 0


def test_a_network_says_unknown_below_a_probability(tmp_path: Path) -> None:
    with open_air(write_fleet(tmp_path / "fleet", 60, (0,)), tmp_path / "run", "fleet.unknown_below=0.9") as air:
        windows = [event for event in air.run(60_000) if event.kind == "W"]
    for label, probability, _ in (event.values for event in windows):
        assert (label == 255) == (probability < 0.9)
    assert {event.values[0] for event in windows if event.values[2]} == {0, 1, 255}


def test_wide_samples_cross_esp_now_within_two_seconds(tmp_path: Path) -> None:
    """Board 2 starts late, so it also has to catch up."""
    with open_air(write_wide(tmp_path / "fleet"), tmp_path / "run", *WIDE) as air:
        air.radio = radio = RadioModel(read_radio_options(tmp_path), 3, 1024, 2)
        air.stop(air.boards[2])
        events: list[Event] = list(air.run(8500))
        air.start(air.boards[2])
        events += air.run(13_000)
    told_ms = max(event.ms for event in events if event.kind == "L")
    assert told_ms < max(event.ms for event in events if (event.board, event.kind) == (2, "R")) < told_ms + 2000
    assert len({last_crc(tmp_path / f"run/{board}") for board in range(3)}) == 1
    assert radio.report().messages > 20 and not any(radio.report().lost.values())


@pytest.mark.long
@pytest.mark.skipif(not has_emulator(), reason="no Xtensa compiler or emulator: gossamer toolchain install")
def test_emulated_boards_have_the_same_bits_through_loss_a_power_cut_and_forgetting(tmp_path: Path) -> None:
    _, *parts = parts_of(write_wide(tmp_path / "fleet"), tmp_path / "run", *WIDE)
    with EmulatedAir(build_board(HERE / "forgetful_app.c"), *parts) as air:  # type: ignore[arg-type]
        air.fate = lambda frame: [frame] * (frame[-1] % 4 != 0) * (1 + (frame[-2] % 5 == 0))
        list(air.run(1500))
        air.stop(air.boards[2])
        list(air.run(1750))
        air.start(air.boards[2])
        list(air.run(20_000))
    boards = replay(FleetFolder.read(tmp_path / "run"))
    assert [board.difference for board in boards] == [None] * 3
    assert len({last_crc(tmp_path / f"run/{board}") for board in range(3)}) == 1
    labels = [sample[2] for sample in boards[2].samples]
    assert labels.count(3) == 2 * labels.count(0) > 0  # board 1 was taught class 0 before it was forgotten


def test_stored_flash_and_journals_of_shared_examples_open_whole(tmp_path: Path) -> None:
    subprocess.run(["tar", "-xf", STORED / "fleet-examples.tar.gz", "-C", tmp_path], check=True)
    stored = FleetFolder.read(tmp_path / "flash")
    before = replay(stored)
    assert [(board.difference, len(board.samples)) for board in before] == [(None, 14)] * 2
    crc = last_crc(stored.path / "1")
    program, *_, traces, _ = parts_of(write_shaker(tmp_path / "fleet", 10, ()), tmp_path / "unused")
    for board in range(2):
        stored.journal(board).unlink()
    with Air(program, stored.image, KEY, traces, stored.path) as air:
        air.fate = lambda frame: []
        list(air.run(1000))
    assert [last_crc(stored.path / str(board)) for board in range(2)] == [crc] * 2


@pytest.mark.long
@needs_mosquitto
@pytest.mark.skipif(not Path("/usr/include/psa/crypto.h").exists(), reason="no Mbed TLS: apt install libmbedtls-dev")
@pytest.mark.realtime
def test_boards_with_mbed_tls_share_and_their_owner_fetches_and_forgets(
    tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    """The boards encrypt with Mbed TLS. The owner decrypts with the package that boards on a PC use, too."""
    built = tmp_path / "out"
    assert main(["fleet", "build", str(write_shaker(tmp_path / "fleet", 20, ())), "-o", str(built)]) == 0
    image, key = (built / "experiment.bin").read_bytes(), bytes.fromhex((built / "fleet.key").read_text())
    program = build(tmp_path, {}, HERE.parent / "features.c", "-DGS_HAS_PSA", "-lmbedcrypto")
    with ExitStack() as stack:
        broker = stack.enter_context(LocalBroker(tmp_path / "broker.log"))
        teacher, pupil = boards = [Board(tmp_path, program, number, image, key, table_of(4)) for number in range(2)]
        for board in boards:
            stack.callback(board.cut)
            board.tell(wifi_ssid="a network", broker_uri=str(broker.address), run="shaker")
        teacher.start({"TEACHES": "1"})
        pupil.start()
        meet, attempts = [str(built), "--broker", str(broker.address)], iter(range(1000))

        def have_all() -> bool:
            out = tmp_path / f"fetched-{next(attempts)}"
            assert main(["fleet", "fetch", *meet, "--timeout", "120", "-o", str(out)]) == 0
            has_all = capfd.readouterr().out.count("15 quiet, 15 shaken") == 2
            return has_all and np.array_equal(read_run(out).weights(0), read_run(out).weights(1))

        until(lambda: "40 of 40 right" in pupil.said, 90)
        until(have_all, 90)
        teacher.cut()
        assert main(["fleet", "forget", str(built), "2", *meet[1:]]) == 2
        assert main(["fleet", "forget", str(built), "0", *meet[1:]]) == 0
        assert mentions(capfd.readouterr().out, "board 0", "30 samples", "1 of 2 boards")
        said = len(teacher.said)
        teacher.start()
        until(lambda: "round 0:" in teacher.said[said:].partition("40 of 40 right")[2], 90)
