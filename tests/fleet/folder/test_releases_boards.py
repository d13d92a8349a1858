"""Boards on the PC take releases, judge them, pass them on, and refuse what the owner did not sign."""

from __future__ import annotations

import re
import shutil
import struct
import zlib
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.fleet.broker.courier import Courier
from gossamer.fleet.broker.watch import watching
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.firmware.build import restore_release
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.folder.releases.signing import OwnerKey, Parcel
from gossamer.fleet.image import backbone as _backbone
from gossamer.fleet.image.backbone import export_backbone
from gossamer.fleet.image.image import scaling_of
from gossamer.fleet.protocol.journal import read_journal
from gossamer.fleet.replay.replay import replay
from gossamer.spec.constants import Learner, Note, Verdict
from gossamer.spec.image import build_image, parse_image
from gossamer.spec.messages import Metrics
from tests.fleet.image.test_front_models import write_pictures
from tests.fleet.releasing import HALF, Site, build, needs_mbedtls
from tests.fleet.sensing import eye, write_file
from tests.fleet.sensors import change_learner, notes_of, write_fleet
from tests.messages import mentions

pytestmark = [pytest.mark.long, needs_mbedtls]

HELD_OUT = "fleet.held_out=0.4"
UPDATABLE, PORTABLE = "fleet.updatable_backbone=true", {"for_chip": False}
FORGETFUL = "train.weight_decay=20"  # at the default rate of 0.05, every step erases the weights
WIDER = "model.layers=[17, 12, 2]"


@pytest.fixture(scope="module")
def file(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return write_fleet(tmp_path_factory.mktemp("fleet"), 80, labelled=(1,), boards=3)


@pytest.fixture
def site(file: Path, tmp_path: Path) -> Iterator[Site]:
    """Three boards with release 1, of which board 1 has been taught."""
    build(file, tmp_path / "out", HELD_OUT, boards=3)
    with Site(file, tmp_path / "out").switched_on(125_000) as started:
        yield started


def rebuild(site: Site, *overrides: str) -> str:
    return build(site.file, site.out, HELD_OUT, *overrides)


def flash_anew(site: Site, number: int) -> None:
    board = site.air.boards[number]
    site.air.stop(board)
    shutil.copy(site.out / f"identity-{number}.bin", board.folder / "identity.bin")
    shutil.copy(site.out / "experiment.bin", board.folder / "experiment.bin")
    site.air.start(board)
    site.run(1000)


def weights_at_updates(site: Site, board: int) -> Iterator[tuple[bytes, bytes]]:
    """Yield the state with which a board began under each new image, and the weights that a twin had by then."""
    built, path = FleetFolder.read(site.out), site.out / f"{board}/journal.bin"
    crcs = [chapter[4:8] for chapter in notes_of(path.parent, Note.CHAPTER)]
    states = notes_of(path.parent, Note.STATE)
    earlier = replace(FleetFolder.read(site.out / "earlier/1"), path=built.path)
    (weights,) = [found.weights for found in replay(earlier) if found.node == board]
    yield from ((state, weights.tobytes()) for state, a, b in zip(states[1:], crcs, crcs[1:], strict=False) if a != b)


def test_a_new_learning_rate_keeps_every_weight_and_replay_crosses_updates(site: Site) -> None:
    assert mentions(rebuild(site, "train.lr=0.04"), "release 2", "fleet update")
    size = (site.out / "experiment.bin").stat().st_size
    first, *others, last = site.update()
    assert re.fullmatch(
        rf"board 1  release 2 \({size:,} bytes sent\): weights and samples kept; "
        r"(\d+) of (\d+) held-out samples right, before \d+ of \2",
        first,
    )
    assert [line[:18] for line in others] == ["board 0  release 2", "board 2  release 2"]
    assert (last, site.running()) == ("all boards run release 2", [2, 2, 2])
    site.run(45_000)
    for board in range(3):
        ((state, weights),) = weights_at_updates(site, board)
        assert weights in state and np.frombuffer(weights, np.float32).any()

    rebuild(site, WIDER)
    with pytest.raises(RunError, match="(?s)lose their weights.*Nothing was sent.*--anew"):
        site.update()
    assert "starts untrained" in site.update(anew=True)[0] and site.running() == [3, 3, 3]
    site.run(45_000)
    assert restore_release(FleetFolder.read(site.out), 1) == 4
    assert "samples kept" in site.update(anew=True)[1] and site.running() == [4, 4, 4]
    site.run(45_000)
    for found in replay(FleetFolder.read(site.out)):
        entries = read_journal(site.out / f"{found.node}/journal.bin").entries
        assert found.rounds == sum(entry.kind is Note.REPORT for entry in entries) > 8
        assert (found.difference, found.foreign, found.gaps) == (None, 0, []) and found.confirmed == found.frames
        assert found.frames > 0 or found.node == 1
    assert site.update() == [
        *(f"board {n}  release 4 is running already" for n in range(3)),
        "all boards run release 4",
    ]


def test_a_worse_release_stops_at_the_first_board_and_leaves_no_trace(site: Site) -> None:
    rebuild(site, FORGETFUL)
    others = [(site.out / f"{board}/experiment.bin").read_bytes() for board in (0, 2)]
    for _ in range(2):  # the same command does not try another board
        lines: list[str] = []
        with pytest.raises(RunError, match="release 2 stopped.*board 1.*--to 1"):
            site.update(lines)
        (line,) = lines
        assert line.startswith("board 1  release 2 is rolled back: ")
    site.run(130_000)
    assert site.running() == [1, 1, 1] and others == [(site.out / f"{n}/experiment.bin").read_bytes() for n in (0, 2)]
    earlier = replace(FleetFolder.read(site.out / "earlier/1"), path=site.out)
    before, after = notes_of(site.out / "1", Note.CHAPTER)
    assert before[4:8] == after[4:8] and [found.difference for found in replay(earlier)] == [None] * 3
    reports = [np.frombuffer(report, "<u4")[0] for report in notes_of(site.out / "1", Note.REPORT)]
    assert reports == list(range(len(reports))), "no round of the trial counts, and none before it is lost"

    stolen = (site.out / "1/experiment.bin").read_bytes()[HALF : HALF + 156]
    parcel = Parcel(2, (site.out / "experiment.bin").read_bytes())
    assert offer(site, 0, parcel, stolen) is Verdict.FOR_ANOTHER
    assert restore_release(FleetFolder.read(site.out), 2) == 3
    assert site.update(tolerance=100)[-1] == "all boards run release 3"


def test_a_release_that_diverges_is_rolled_back_although_its_score_is_good(site: Site) -> None:
    """Board 0 got it by cable, which is no trial."""
    rebuild(site, "train.lr=1e30", "train.weight_decay=1")
    flash_anew(site, 0)
    lines: list[str] = []
    with pytest.raises(RunError, match="stopped at board 1"):
        site.update(lines)
    assert lines[1:] == ["board 1  release 2 is rolled back: its training diverges; lower train.lr"]


def test_a_new_model_that_diverges_is_rolled_back_unless_it_is_forced(site: Site) -> None:
    rebuild(site, WIDER, "train.lr=1e30", "train.weight_decay=1")
    lines: list[str] = []
    with pytest.raises(RunError, match="stopped at board 1"):
        site.update(lines, anew=True)
    assert "its training diverges" in lines[-1] and site.running() == [1, 1, 1]
    restore_release(FleetFolder.read(site.out), 2)
    assert site.update(anew=True, tolerance=100)[-1] == "all boards run release 3"


def test_a_write_that_fails_leaves_the_old_release_and_the_command_can_be_repeated(site: Site) -> None:
    """Each write fails in turn: the erases, the pieces, the ticket, and the start and the end of the attempt."""
    board, failures = site.air.boards[1], 0
    rebuild(site, "train.lr=0.04")
    before = (board.folder / "experiment.bin").read_bytes()
    for fail_at in range(1, 100):
        (board.folder / "FAIL_AT").write_text(str(fail_at))
        lines: list[str] = []
        try:
            site.update(lines)
            break
        except RunError as error:
            assert "cannot be written to the board's flash" in lines[0] and "another board go first" in str(error)
        assert site.running() == [1, 1, 1] and (board.folder / "experiment.bin").read_bytes()[:HALF] == before[:HALF]
        failures += 1
        site.air.stop(board)
        (board.folder / "experiment.bin").write_bytes(before)
        site.air.start(board)
        site.run(750)
    assert int((board.folder / "FAIL_AT").read_text()) < 0, "the last failure, of the verdict, only repeats the trial"
    assert failures > 8 and "weights and samples kept" in lines[0] and site.running() == [2, 2, 2]


def test_a_board_with_too_little_ram_rolls_back(site: Site) -> None:
    rebuild(site, "model.layers=[17, 400, 2]")
    lines: list[str] = []
    with pytest.raises(RunError, match="stopped at board 1"):
        site.update(lines, anew=True)
    assert mentions(lines[-1], "board 1", "release 2", "rolled back", "RAM")


def test_given_weights_are_compared_with_the_learned_ones(site: Site, tmp_path: Path) -> None:
    learned = shutil.copytree(site.out, tmp_path / "learned")
    rebuild(site, f'model.weights="{learned}"')
    assert re.search(
        r"release 2 .*: samples kept; (\d+) of \1 held-out samples right, before", site.update(anew=True)[0]
    )


def test_a_recording_has_the_releases_that_its_replay_needs(site: Site, tmp_path: Path) -> None:
    rebuild(site, "train.lr=0.04")
    site.update()
    site.run(25_000)
    built = FleetFolder.read(site.out)
    with watching(built, built.key(), tmp_path / "watched", "watch"):
        shutil.copytree(site.out / "1", tmp_path / "watched/1")
    (found,) = replay(FleetFolder.read(tmp_path / "watched"))
    assert (found.rounds, found.foreign) == (len(notes_of(site.out / "1", Note.REPORT)), 0)


def offer(site: Site, board: int, parcel: Parcel, ticket: bytes) -> Verdict:
    """Offer a release as anybody can who has the fleet's key."""
    courier = Courier(bytes.fromhex((site.out / "fleet.key").read_text()), parcel)
    courier.tickets, end_ms = {board: ticket}, site.air.ms + 30_000
    site.converse(
        courier, lambda: site.air.ms > end_ms or board in courier.statuses and courier.statuses[board].is_final
    )
    return courier.statuses[board].verdict


def test_a_board_refuses_what_is_forged_replayed_or_unfit(site: Site) -> None:
    owner, old = OwnerKey.read(site.out / "owner.key"), (site.out / "experiment.bin").read_bytes()
    rebuild(site, "train.lr=0.04")
    new = (site.out / "experiment.bin").read_bytes()
    genuine, flash = owner.ticket(Parcel(2, new), is_open=True), site.out / "0/experiment.bin"
    before = flash.read_bytes()
    assert offer(site, 0, Parcel(2, new), OwnerKey.new().ticket(Parcel(2, new), is_open=True)) is Verdict.NOT_SIGNED
    for at in (*range(8), *range(12, 156, 5)):
        forged = genuine[:at] + bytes([genuine[at] ^ 1]) + genuine[at + 1 :]
        assert offer(site, 0, Parcel(2, new), forged) is Verdict.NOT_SIGNED
    assert offer(site, 0, Parcel(9, new), genuine[:8] + b"\x09" + genuine[9:]) is Verdict.NOT_SIGNED
    large = Parcel(2, new, bytes(HALF - 4096 - len(new) + 1))
    assert offer(site, 0, large, owner.ticket(large, is_open=True)) is Verdict.TOO_LARGE
    assert flash.read_bytes() == before

    assert offer(site, 0, Parcel(2, old), genuine) is Verdict.DAMAGED  # a true ticket, and other pieces
    assert offer(site, 0, Parcel(2, new), genuine) is Verdict.DAMAGED, "it spares its flash for a minute"
    site.run(60_000)
    assert offer(site, 0, Parcel(2, new), genuine) is Verdict.ACCEPTED
    assert offer(site, 0, Parcel(1, old), owner.ticket(Parcel(1, old), is_open=True)) is Verdict.TOO_OLD

    parsed = parse_image(new)
    no_fleet = Parcel(3, build_image(parsed.config, parsed.test_x, parsed.test_y))
    assert offer(site, 0, no_fleet, owner.ticket(no_fleet, is_open=True)) is Verdict.REFUSED
    assert site.running()[0] == 2 and mentions(site.said, "cannot run it") and not mentions(site.said, "learner")


def test_boards_that_are_away_or_old_are_named_and_neighbours_pass_a_release_on(site: Site) -> None:
    away, old = site.air.boards[0], site.air.boards[2]
    site.air.stop(away)
    site.air.stop(old)
    (old.folder / "identity.bin").write_bytes((old.folder / "identity.bin").read_bytes()[:44])
    shutil.copy(site.out / "experiment.bin", old.folder / "experiment.bin")
    site.air.start(old)
    site.run(1000)
    rebuild(site, WIDER)
    lines: list[str] = []
    with pytest.raises(RunError, match="release 2.*2 boards: 0, 2"):
        site.update(lines, anew=True, first=0)
    assert lines[1:] == [
        "board 0  is away",
        "board 2  cannot take this release over the air: run `gossamer fleet flash` once",
    ]
    draw = np.random.default_rng(5)
    site.air.fate = lambda frame: [frame] * draw.choice([0, 1, 2], p=[0.3, 0.5, 0.2])
    site.air.start(away)
    site.run(130_000)  # without the owner, over a bad link, and although the two have different models
    assert site.heres[0][52] == 2 and len(notes_of(old.folder, Note.REPORT)) > 5

    flash_anew(site, 2)
    assert site.update()[-1] == "all boards run release 2"


def flash_by_cable(site: Site, board: int, half: int) -> None:
    site.air.stop(site.air.boards[board])
    with (site.out / f"{board}/experiment.bin").open("r+b") as flash:
        flash.seek(half * HALF)
        flash.write((site.out / "release.bin").read_bytes())
    site.air.start(site.air.boards[board])


def test_a_release_by_cable_spreads_only_if_its_board_accepts_it(site: Site) -> None:
    for setting, running in (FORGETFUL, [1, 1, 1]), ("train.lr=0.04", [3, 3, 3]):
        rebuild(site, setting)
        assert main(["fleet", "update", str(site.out), "--cable", "--node", "1"]) == 0
        flash_by_cable(site, 1, 1)
        site.run(70_000)
        assert site.running() == running


def ticket_on(site: Site, board: int) -> bytes:
    return (site.out / f"{board}/experiment.bin").read_bytes()[HALF : HALF + 156]


def test_a_release_by_cable_waits_for_its_board_and_is_of_no_use_once_it_has_failed(site: Site) -> None:
    rebuild(site, FORGETFUL)
    assert main(["fleet", "update", str(site.out), "--cable", "--node", "1"]) == 0
    parcel = Parcel(2, (site.out / "experiment.bin").read_bytes())
    for board in 0, 1:
        flash_by_cable(site, board, 1)
        site.run(70_000)
        assert site.running() == [1, 1, 1]
        assert offer(site, 2, parcel, ticket_on(site, board)) is Verdict.NOT_SIGNED
    site.air.stop(site.air.boards[1])
    site.air.start(site.air.boards[1])
    assert offer(site, 1, parcel, (site.out / "release.bin").read_bytes()[:156]) is Verdict.WORSE, "it remembers"

    rebuild(site, "train.lr=0.04")
    assert main(["fleet", "update", str(site.out), "--cable", "--node", "1"]) == 0
    flash_by_cable(site, 0, 1)
    site.run(70_000)
    assert site.running() == [1, 1, 1]
    site.said.clear()
    site.air.stop(site.air.boards[0])
    site.air.start(site.air.boards[0])
    flash_by_cable(site, 1, 1)
    site.run(70_000)
    assert site.running() == [3, 3, 3]
    assert [line[0] for line in site.said if "for another board" in line] == ["0"], "it says so at every start"


def test_a_void_ticket_never_runs(site: Site) -> None:
    """Its mark needs no key, and neither does the verdict ACCEPTED."""
    rebuild(site, "train.lr=0.04")
    assert main(["fleet", "update", str(site.out), "--cable", "--node", "1"]) == 0
    half = bytearray((site.out / "release.bin").read_bytes())
    half[92:156], half[516:520] = bytes(64), struct.pack("<I", zlib.crc32(half[:92]) >> 1)
    accepted = struct.pack("<I8x", Verdict.ACCEPTED)
    for attempt in b"\xff" * 20, bytes(4) + accepted + struct.pack("<I", zlib.crc32(accepted)):
        half[256:276] = attempt
        (site.out / "release.bin").write_bytes(half)
        flash_by_cable(site, 1, 1)
        site.run(2000)
        assert site.running() == [1, 1, 1]


@pytest.mark.parametrize("number", [2, 3], ids=["into the empty half", "over the image from the cable"])
def test_a_power_cut_at_any_write_leaves_the_old_release_or_the_new(number: int, tmp_path: Path) -> None:
    file = write_fleet(tmp_path / "fleet", 80, labelled=(0,), boards=1)
    build(file, tmp_path, HELD_OUT, boards=1)
    site = Site(file, tmp_path)
    (board,) = site.air.boards
    with site.switched_on(125_000):
        for earlier in range(2, number):
            rebuild(site, f"train.lr=0.0{earlier}")
            site.update()
        site.run(45_000)
        rebuild(site, "train.lr=0.07")
        site.air.stop(board)
        saved = {name: (board.folder / name).read_bytes() for name in ("experiment.bin", "flash.bin")}
        parcel = Parcel(number, (tmp_path / "experiment.bin").read_bytes())
        ticket = OwnerKey.read(tmp_path / "owner.key").ticket(parcel, is_open=False, judge=0, tolerance=50)

        def restart() -> tuple[int, bytes, int]:
            """Return the release, the state and the number of samples with which the board starts."""
            site.air.stop(board)
            (board.folder / "journal.bin").unlink()
            site.air.start(board)
            site.run(750)
            places = {sample[:2] for sample in notes_of(board.folder, Note.SAMPLE)}
            return site.running()[0], notes_of(board.folder, Note.STATE)[-1], len(places)

        crcs = {Metrics.parse(report).words["weights_crc"] for report in notes_of(board.folder, Note.REPORT)}
        _, state, samples = restart()
        size = 4 * (18 * 8 + 9 * 2)
        weights = next(part for at in range(0, len(state), 4) if zlib.crc32(part := state[at : at + size]) in crcs)
        outcomes = []
        for cut_at in range(1, 1000):
            site.air.stop(board)
            for name, content in saved.items():
                (board.folder / name).write_bytes(content)
            (board.folder / "CUT_AT").write_text(str(cut_at))
            site.air.start(board)
            try:
                offer(site, 0, parcel, ticket)
                break
            except RunError as error:
                assert "9" in str(error)
            running, state, kept = restart()
            assert running in (number - 1, number) and weights in state and kept == samples > 10
            assert offer(site, 0, parcel, ticket) is Verdict.ACCEPTED
            outcomes.append(running)
    assert outcomes == sorted(outcomes) and min(outcomes.count(number - 1), outcomes.count(number)) > 5


def test_a_release_whose_trial_never_ends_is_given_up(site: Site) -> None:
    rebuild(site, "train.lr=0.04")
    assert main(["fleet", "update", str(site.out), "--cable", "--node", "1"]) == 0
    flash_by_cable(site, 1, 1)
    board = site.air.boards[1]
    for _ in range(3):
        site.air.stop(board)
        (board.folder / "CUT_AT").write_text("2")  # the first write counts the attempt, and the second ends it
        site.air.start(board)
        with pytest.raises(RunError):
            site.run(250)
    site.air.stop(board)
    site.air.start(board)
    lines: list[str] = []
    with pytest.raises(RunError):
        site.update(lines, nodes=[0])
    assert mentions(lines[0], "crashed", "three trials")


@pytest.mark.parametrize("kind", ["examples", "anomaly"])
def test_other_learners_take_releases(kind: str, tmp_path: Path) -> None:
    file = write_fleet(tmp_path, 80, labelled=(1,) if kind == "examples" else ())
    change_learner(file, kind)
    build(tmp_path / "fleet.toml", tmp_path / "out", boards=2)
    with Site(tmp_path / "fleet.toml", tmp_path / "out").switched_on(125_000) as site:
        samples = site.heres[1][34]
        build(site.file, site.out, "fleet.keep=50")
        assert mentions(site.update()[0], "samples kept", "no held-out samples")
        site.run(61_000)
        assert site.running() == [2, 2] and site.heres[1][34] >= samples > 5


def test_a_board_refuses_another_learner_and_keeps_its_lessons(site: Site, tmp_path: Path) -> None:
    samples = site.heres[1][34]
    other = shutil.copytree(site.file.parent, tmp_path / "other") / site.file.name
    change_learner(other, "examples")
    for overrides in (), ("fleet.keep=200",):
        build(other, site.out, *overrides)
        with pytest.raises(RunError, match="'examples'.*release 1.*'network'.*fleet flash"):
            site.update(anew=True)
    assert not any("receiving" in line for line in site.said)

    parcel = Parcel(3, (site.out / "experiment.bin").read_bytes())
    assert offer(site, 1, parcel, OwnerKey.read(site.out / "owner.key").ticket(parcel, is_open=True)) is Verdict.REFUSED
    assert mentions(site.said, "1: ", "rolled back", "another learner", "fleet flash")
    assert site.running() == [1, 1, 1] and site.heres[1][34] == samples > 5


def test_a_program_with_another_learner_than_its_release_says_so_and_writes_nothing(site: Site) -> None:
    """`idf.py flash` and OTA replace only the program."""
    board = site.air.boards[1]
    site.air.stop(board)
    before = {name: (board.folder / name).read_bytes() for name in ("flash.bin", "experiment.bin")}
    with Site(site.file, site.out, learner=Learner.EXAMPLES).switched_on(25_000) as other:
        assert sum(mentions(line, "1: ", "different learners", "fleet flash") for line in other.said) >= 3
    assert before == {name: (board.folder / name).read_bytes() for name in before}


def test_a_backbones_weights_travel_only_when_they_change(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The program for this PC is portable C, so the weights are those for that target."""
    monkeypatch.setattr(
        _backbone, "export_backbone", lambda *given, **named: export_backbone(*given, **named | PORTABLE)
    )
    file, out = write_file(tmp_path, 'kind = "model", low_light = false', eye(0)), tmp_path / "out"
    write_pictures(tmp_path, 40)
    labels = tmp_path / "traces/a/pictures.csv"
    labels.write_text(labels.read_text().replace("37.png,,", "37.png,high,"))
    build(file, out, UPDATABLE)
    kernels = export_backbone(FleetFolder.read(out).fleet.own.front.file, updatable=True, **PORTABLE).kernels
    with Site(file, out, [*kernels, out / "backbone.c", out / "backbone_net.c"]).switched_on(2000) as site:
        (tmp_path / "net.tflite").write_bytes(eye(1))
        assert "part of the program" not in build(file, out, UPDATABLE)
        image_bytes, weights_bytes = (
            (out / name).stat().st_size for name in ("experiment.bin", "backbone_net_weights.bin")
        )
        assert f"({image_bytes + weights_bytes:,} bytes sent): nothing kept" in site.update(anew=True)[-2]
        build(file, out, UPDATABLE, "fleet.keep=99")
        assert f"({image_bytes:,} bytes sent)" in site.update()[0]
        site.run(41_000 - site.air.ms)
    picture = (np.asarray(Image.open(tmp_path / "traces/a/37.png"), np.int16) - 128).astype(np.int8)
    mean, gain = scaling_of((out / "experiment.bin").read_bytes())
    outputs = _backbone.runnable(load_fleet(file).own.front.file).run(picture.reshape(1, 1, -1))[0, 0]
    assert bytes(np.rint(np.clip((outputs - mean) * gain + 128, 0, 255)).astype(np.uint8)) in [
        sample[4:] for sample in notes_of(out / "0", Note.SAMPLE)
    ]
