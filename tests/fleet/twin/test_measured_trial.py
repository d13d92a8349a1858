"""Trials of a fleet with `fleet.trial.measured`."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.errors import ExperimentError
from gossamer.experiment.measurements import Measurements
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.esp_idf.sdkconfig import RadioOptions
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.protocol.journal import read_journal
from gossamer.fleet.trial.measured import packet_losses, slow_radio_obstacles, trial_origins
from gossamer.fleet.trial.sketches import is_timed
from gossamer.fleet.trial.study_file import load_fleet_study
from gossamer.fleet.twin.boards import Air
from gossamer.fleet.twin.energy import Meter
from gossamer.fleet.twin.radio.espnow import RadioModel, Work
from gossamer.spec.constants import EVERYBODY, HEADER_BYTES, TAG_BYTES, MessageType, Note
from gossamer.spec.wire import Frame, pack_frame
from tests.fleet.sensors import KEY, parts_of, write_fleet
from tests.fleet.twin.test_timed import tried
from tests.messages import mentions
from tests.timing.measured import ORIGIN, heap, slower, write_measured

MEASURED = "fleet.trial.measured=measured.toml"
BURSTS = "model.bursts=true"


def radio_of(is_on=True, **figures):
    measured = Measurements(**ORIGIN, **figures) if figures else None
    return RadioModel(RadioOptions(is_on, 12, 4, Path("sdkconfig")), 2, 1024, 2, measured=measured)


def full_packet(dst, seq=0):
    return pack_frame(Frame(MessageType.SEGMENT, 1, dst, 0, seq, bytes(242 - HEADER_BYTES - TAG_BYTES)), KEY)


@pytest.fixture
def file(tmp_path):
    """A fleet of three boards over ESP-NOW."""
    (tmp_path / "sdkconfig.defaults").write_text("CONFIG_GOSSAMER_RADIO=y\n")
    return write_fleet(tmp_path, 40, (0, 1, 2), boards=3)


@pytest.mark.parametrize(("dst", "kbps"), [(0, 480), (EVERYBODY, 100)])
def test_a_packet_takes_its_bits_divided_by_the_measured_throughput(dst, kbps):
    radio = radio_of(unicast_kbps=480, broadcast_kbps=100)
    radio.step({0: [], 1: [Work(0, full_packet(dst))]})
    assert radio.air_s == pytest.approx(2 / kbps, abs=1e-6)


def test_the_journals_flash_keeps_a_receiver_busy_for_the_measured_times():
    def lost(**figures):
        radio = radio_of(**figures)
        radio.step({0: [], 1: [Work(0, full_packet(0, seq)) for seq in range(150)]})
        return sum(radio.report().lost.values())

    assert lost() == 0 and lost(sector_erase_us=900_000) > 0 and lost(page_program_us=20_000) > 0


def test_the_loss_follows_the_kind_of_packet_unless_an_option_sets_it(file):
    write_measured(file.parent, unicast_loss_percent=5, broadcast_loss_percent=20)

    def outcome(*overrides, is_on=True):
        fleet, radio = load_fleet(file, [MEASURED, *overrides]), radio_of(is_on)
        origins = trial_origins(fleet, radio, is_timed=True, is_on_chip=False)
        return packet_losses(fleet, radio), origins.taken, {option for _, option in origins.options}

    assert outcome() == ((0.05, 0.2), ("unicast_loss", "broadcast_loss"), set())
    assert outcome("fleet.trial.packet_loss=0") == ((0, 0), (), {"fleet.trial.packet_loss"})
    assert outcome("fleet.trial.packet_loss=0.5")[0] == (0.5, 0.5)
    assert outcome("link.loss=0") == ((0, 0), (), {"link.loss"})
    assert outcome(is_on=False) == ((0, 0), (), set())


def test_only_what_a_trial_applies_counts_as_measured(file):
    write_measured(file.parent, **slower(training=2, merging=2), sector_erase_us=90_000, unicast_kbps=100)
    fleet = load_fleet(file, [MEASURED])
    timed = trial_origins(fleet, radio_of(), is_timed=True, is_on_chip=False)
    assert (timed.taken, timed.unused) == (("training", "flash_erase", "unicast_throughput"), ("merging",))
    on_chip = trial_origins(fleet, None, is_timed=False, is_on_chip=True)
    assert not on_chip.taken and "flash_erase" in on_chip.modelled
    app = file.parent / "main.c"
    assert is_timed(fleet, app) and not is_timed(load_fleet(file), app)
    assert not is_timed(load_fleet(file, [MEASURED, "fleet.trial.timed=false"]), app)


def test_a_burst_needs_four_fifths_of_the_planned_throughput(file):
    """That is 171.2 kbit/s. A broadcast gets nine tenths of the time, and so needs 190.2."""

    def needed(boards, *overrides, is_on=True, **figures):
        write_measured(file.parent, **figures)
        fleet = load_fleet(file, [MEASURED, BURSTS, *overrides])
        return [round(found.needed, 1) for found in slow_radio_obstacles(fleet, radio_of(is_on), boards)]

    assert needed(8, unicast_kbps=172, broadcast_kbps=191) == needed(8, sector_erase_us=90_000) == []
    slow = {"unicast_kbps": 171, "broadcast_kbps": 190}
    assert needed(8, **slow) == [171.2, 190.2] and needed(2, **slow) == [171.2]
    assert needed(1, **slow) == needed(8, is_on=False, **slow) == needed(8, "policy.name=local", **slow) == []
    assert needed(8, "model.bursts=false", **slow) == []


def test_a_fleet_refuses_measurements_of_another_clock(file):
    write_measured(file.parent, sector_erase_us=90_000, clock_mhz=160)
    with pytest.raises(ExperimentError, match=r"fleet.trial.measured: was measured at 160 MHz.*measure at 240 MHz"):
        load_fleet(file, [MEASURED])


def test_the_trials_of_a_study_depend_on_the_contents(file):
    study = file.with_name("study.toml")
    head = '[study]\nname = "s"\nexperiment = "fleet.toml"\nseeds = 1\n'
    study.write_text(head + '[grid]\n"fleet.trial.measured" = ["none", "measured.toml"]\n')
    digests = []
    for erase_us in 90_000, 91_000:
        write_measured(file.parent, sector_erase_us=erase_us)
        digests.append([trial.digest for trial in load_fleet_study(study).trials])
    assert [a == b for a, b in zip(*digests, strict=True)] == [True, False]


@pytest.mark.long
def test_a_study_says_which_of_its_cases_are_measured(file, capfd):
    write_measured(file.parent, sector_erase_us=90_000)
    study, out = file.with_name("study.toml"), file.with_name("out")
    head = '[study]\nname = "s"\nexperiment = "fleet.toml"\nseeds = 1\n'
    study.write_text(head + '[grid]\n"fleet.trial.measured" = ["none", "measured.toml"]\n')
    assert main(["study", str(study), "--out", str(out), "--jobs", "1", "--json"]) == 0
    printed, said = capfd.readouterr()
    cases = json.loads(printed)["situations"][0]["cases"]
    assert sorted(case.get("figures", {}).get("measured", []) for case in cases) == [[], ["flash_erase"]]
    for text in said, *((out / name).read_text("utf-8") for name in ("summary.md", "report.html")):
        assert "all are modelled" in text and "flash erase; modelled: training" in text


@pytest.mark.long
def test_a_board_spends_the_measured_times_on_its_flash(file):
    def flash_s(**figures):
        air = Air(*parts_of(file, file.with_name(f"run-{len(list(file.parent.iterdir()))}")))
        air.measured = Measurements(**ORIGIN, **figures) if figures else None
        air.meters = [Meter(over_esp_now=True) for _ in air.boards]
        with air:
            list(air.run(39_000))
        return air.meters[0].flash_s

    plain_s = flash_s()
    erases = (flash_s(sector_erase_us=170_000) - plain_s) / 0.1
    assert erases >= 1 and erases == pytest.approx(round(erases))
    assert flash_s(sector_erase_us=140_000, page_program_us=1600) == pytest.approx(2 * plain_s, rel=0.01)


@pytest.mark.long
def test_a_slower_processor_trains_for_longer(file, capfd):
    words = [f"--app={file.with_name('main.c')}", f"--set={MEASURED}", "--set=model.layers=[17,400,2]"]
    words += ["--set=fleet.round_every_s=1", "--set=policy.name=local", "--set=train.local_steps=400"]
    longest_ms = []
    for factor in 1, 1.3:
        write_measured(file.parent, **slower(training=factor), sector_erase_us=1000, page_program_us=20)
        assert tried(file, capfd, *words)[0] == 0
        entries = read_journal(file.parent / "run/0/journal.bin").entries
        begun_ms, merged_ms = ([ms for ms, kind, _ in entries if kind is note] for note in (Note.ROUND, Note.MERGE))
        longest_ms.append(max(end - begin for begin, end in zip(begun_ms, merged_ms, strict=False)))
    assert longest_ms[0] > 1000 and longest_ms[1] / longest_ms[0] == pytest.approx(1.3, rel=0.02)


@pytest.mark.long
@pytest.mark.parametrize("kind", ["unicast", "broadcast"])
def test_boards_miss_the_packets_of_one_kind(file, kind):
    air = Air(*parts_of(file, file.with_name("run")))
    air.packet_loss, air.broadcast_loss = (0.3, 0.0) if kind == "unicast" else (0.0, 0.3)
    shares = {
        name: sum(air._misses(0, 1, full_packet(dst, seq)) for seq in range(1000)) / 1000
        for name, dst in (("unicast", 0), ("broadcast", EVERYBODY))
    }
    assert shares.pop(kind) == pytest.approx(0.3, abs=0.05) and list(shares.values()) == [0]


@pytest.mark.long
def test_a_slow_radio_shows_in_the_trial_but_not_in_the_image(file, capfd):
    words = [f"--app={file.with_name('main.c')}", f"--set={BURSTS}", "--set=fleet.trial.timed=true", "--check-boards"]
    run = file.with_name("run")
    code, plain, said = tried(file, capfd, *words)
    image = (run / "experiment.bin").read_bytes()
    assert code == 0 and "figures" not in plain and "too slow" not in said and not (run / "measured.toml").exists()
    measured = write_measured(file.parent, unicast_kbps=20, broadcast_kbps=20, **slower(training=1.3), **heap(10_000))
    code, slow, said = tried(file, capfd, *words, f"--set={MEASURED}", "--verbose")
    assert (run / "experiment.bin").read_bytes() == image
    assert code == 4 and mentions(said, "warning", "too slow", "20 kbit/s", "at least 171", "8.6 times")
    assert mentions(slow["unmet"], "--accept radio")
    assert slow["esp_now"]["longest_wait_s"] > 3 * plain["esp_now"]["longest_wait_s"]
    assert slow["figures"]["measured"] == ["training", "unicast_throughput", "broadcast_throughput", "free_heap"]
    for text in said, (run / "report.html").read_text("utf-8"):
        assert "measured on 3 boards" in text and "modelled: flash erase, flash write" in text
    assert "ESP-NOW (predicted)" in said
    assert tried(file, capfd, *words, f"--set={MEASURED}", "--accept=radio")[0] == 0
    measured.unlink()
    assert FleetFolder.read(run).fleet.own.trial.measured.unicast_kbps == 20


@pytest.mark.long
def test_a_trial_checks_the_measured_heap_and_marks_an_emulator(file, capfd):
    write_measured(file.parent, **heap(170_000), source="emulator")
    words = [f"--app={file.with_name('main.c')}", f"--set={MEASURED}", "--check-boards", "--seconds=5"]
    words.append("--set=model.layers=[17,100,2]")
    code, found, _ = tried(file, capfd, *words)
    assert code == 4 and mentions(found["unmet"], "ram", "10,000")
    code, found, said = tried(file, capfd, *words, "--accept=ram")
    assert code == 0 and (found["figures"]["measured"], found["figures"]["emulated"]) == ([], ["free_heap"])
    assert mentions(found["not_evidence"], "fleet.trial.measured", "emulated boards")
    assert mentions(said, "warning", "emulated boards") and "measured on" not in said and "predicted" not in said
