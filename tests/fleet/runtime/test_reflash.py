"""A board that gets another image keeps what still fits, with its meaning, and says what it kept."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import pytest

from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import build_fleet_image, data_key, scaling_of
from gossamer.fleet.protocol.journal import SAMPLE
from gossamer.fleet.replay.fetch import Fetcher
from gossamer.fleet.replay.replay import replay
from gossamer.fleet.twin.boards import Air
from gossamer.spec.constants import Block, Note
from gossamer.spec.image import build_image, pack_block, parse_image
from tests.fleet.sensors import KEY, notes_of, open_air, parts_of, write_fleet

pytestmark = pytest.mark.long

STORED = Path(__file__).parents[2] / "stored"
BETWEEN = ('fleet.classes=["quiet", "bell", "shaken"]', "model.layers=[17, 8, 3]")
KEPT = ["new image: the weights are kept", "new image: samples are kept, each with its class"]
ANEW = "new image: the weights are reset, because the model changed"


def without_class_names(image: bytes) -> bytes:
    """Return an image as versions before the block CLASSES built it."""
    parsed = parse_image(image)
    blocks = b"".join(pack_block(tag, block) for tag, block in parsed.blocks.items() if tag is not Block.CLASSES)
    return build_image(parsed.config, parsed.test_x, parsed.test_y, parsed.given, blocks)


@dataclass(frozen=True)
class Started:
    """What board 0 has at its start, as its journal and its answer to the owner tell."""

    rounds: int
    weights: bytes
    samples: list[tuple[str, bytes]]  # class and features
    said: list[str]


@pytest.fixture(scope="module")
def file(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return write_fleet(tmp_path_factory.mktemp("fleet"), 100, labelled=(0,), boards=1)


@pytest.fixture(scope="module")
def taught(file: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("taught")
    with open_air(file, folder) as air:
        list(air.run(100_000))
    return folder


@pytest.fixture
def flash(taught: Path, tmp_path: Path) -> Path:
    return Path(shutil.copytree(taught, tmp_path / "flash"))


def start(file: Path, flash: Path, fleet: Fleet, image: bytes) -> Started:
    """Run board 0 for a second, in which it gets no sample; weights are the last that it tells in that time."""
    program, _, _, traces, _ = parts_of(file, flash.parent / "unused")
    (flash / "0/journal.bin").unlink(missing_ok=True)
    fetcher, said = Fetcher(data_key(image, KEY), {0}), []
    with Air(program, image, KEY, traces[:1], flash) as air:
        air.owner = fetcher.hear
        while air.ms < 1000:
            said += [event.values[0] for event in air.run(air.ms + 250) if event.kind == "T"]
            air.boards[0].coming += [frame for _, frame in fetcher.tick(air.ms)]
    samples = [(fleet.own.classes[data[2]], data[SAMPLE.size :]) for data in notes_of(flash / "0", Note.SAMPLE)]
    rounds = int.from_bytes(notes_of(flash / "0", Note.CHAPTER)[0][8:12], "little")
    texts = [text.partition("gossamer: ")[2] for text in said if "gossamer: " in text]
    return Started(rounds, fetcher.answers[0].weights.tobytes(), sorted(samples), texts)


def flashed(file: Path, flash: Path, *overrides: str, named: bool = True) -> Started:
    fleet = load_fleet(file, overrides)
    image = build_fleet_image(fleet, scaling=scaling_of(build_fleet_image(load_fleet(file))))
    return start(file, flash, fleet, image if named else without_class_names(image))


@pytest.fixture
def before(file: Path, flash: Path) -> Started:
    found = flashed(file, flash)
    assert found.rounds >= 4 and found.said == []
    assert {name for name, _ in found.samples} == {"quiet", "shaken"}
    return found


@pytest.mark.parametrize(
    "changes",
    [
        ["fleet.home=show"],
        ["train.lr=0.01", "fleet.round_every_s=30"],
        ["fleet.peers=16", "policy.bits=32", "train.optimizer=adam"],  # checkpoints take more sectors
        ["policy.name=topk"],
    ],
)
def test_the_same_model_keeps_weights_and_samples(
    changes: Sequence[str], file: Path, flash: Path, before: Started
) -> None:
    for sets, said in ((changes, KEPT), (changes, []), ([], KEPT)):  # the update, a restart, and back again
        assert flashed(file, flash, *sets) == Started(before.rounds, before.weights, before.samples, said)


def test_a_board_learns_on_after_an_update_and_its_journal_replays(file: Path, flash: Path, before: Started) -> None:
    with open_air(file, flash, "fleet.round_every_s=5") as air:
        rounds = [event.values[0] for event in air.run(12_000) if event.kind == "R"]
    assert rounds[:2] == [before.rounds + 1, before.rounds + 2]
    [board] = replay(FleetFolder.read(flash))
    assert (board.rounds, board.difference) == (len(rounds), None)


def test_samples_follow_their_class_by_name(file: Path, flash: Path, before: Started) -> None:
    for sets in (BETWEEN, ['fleet.classes=["shaken", "quiet"]']):
        after = flashed(file, flash, *sets)
        assert (after.rounds, after.samples, after.said) == (0, before.samples, [ANEW, KEPT[1]])


def test_samples_that_come_after_a_new_class_keep_their_meaning_too(file: Path, flash: Path, before: Started) -> None:
    """The trace labels class 1, which is the bell by now."""
    program, _, _, traces, _ = parts_of(file, flash.parent / "unused")
    with Air(program, build_fleet_image(load_fleet(file, BETWEEN)), KEY, traces, flash) as air:
        bells = sum(event.kind == "L" for event in air.run(20_000))
    between = flashed(file, flash, *BETWEEN).samples
    assert [name for name, _ in between].count("bell") == bells > 0
    assert flashed(file, flash, 'fleet.classes=["bell", "shaken", "quiet"]', BETWEEN[1]).samples == between
    assert flashed(file, flash, named=False).said[1].endswith("their classes cannot be matched")


def test_samples_of_a_class_that_is_gone_return_with_it(file: Path, flash: Path, before: Started) -> None:
    renamed = 'fleet.classes=["quiet", "bell"]'
    after = flashed(file, flash, renamed)
    assert after.samples == [sample for sample in before.samples if sample[0] == "quiet"]
    assert after.said == [ANEW, after.said[1], KEPT[1]] and "set aside" in after.said[1]
    again = flashed(file, flash, renamed, "fleet.home=show")
    assert again.samples == after.samples and "dropped" not in str(again.said)
    assert flashed(file, flash).samples == before.samples


@pytest.mark.parametrize(
    "sets", [["fleet.front.window=64"], ["fleet.front.kind=raw", "model.layers=[32, 8, 2]"], []], ids=str
)
def test_samples_of_other_features_are_dropped(sets: Sequence[str], file: Path, flash: Path, before: Started) -> None:
    fleet = load_fleet(file, sets)
    image = build_fleet_image(fleet, scaling=None if sets else 2 * scaling_of(build_fleet_image(fleet)))
    after = start(file, flash, fleet, image)
    assert (after.rounds, after.samples) == (0, [])
    assert after.said == [ANEW, "new image: the samples are dropped, because the front end or its scaling changed"]
    assert start(file, flash, fleet, image).samples == []


def test_fewer_places_are_told(file: Path, flash: Path, before: Started) -> None:
    after = flashed(file, flash, "fleet.keep=8")
    assert len(after.samples) == 8 and set(after.samples) < set(before.samples)
    assert after.said == [KEPT[0], "new image: the samples beyond fleet.keep are dropped", KEPT[1]]


def unpacked(name: str, folder: Path) -> FleetFolder:
    subprocess.run(["tar", "-xf", STORED / name, "-C", folder], check=True)
    return FleetFolder.read(folder / "flash")


def test_flash_of_released_firmware_goes_on_with_class_names(file: Path, tmp_path: Path) -> None:
    """New firmware and the rebuilt image come at once; the first copy shows what the old image finds there."""
    stored = unpacked("fleet-flash.tar.gz", tmp_path)
    old = start(file, Path(shutil.copytree(stored.path, tmp_path / "old")), stored.fleet, stored.image)
    image = build_fleet_image(stored.fleet, scaling=scaling_of(stored.image))
    assert without_class_names(image) == stored.image != image
    assert (old.rounds, old.said) == (4, []) and start(file, stored.path, stored.fleet, image) == old
    fleet = stored.changed(BETWEEN)
    after = start(file, stored.path, fleet, build_fleet_image(fleet, scaling=scaling_of(image)))
    assert after.samples == old.samples and {name for name, _ in old.samples} == {"quiet", "shaken"}


def test_flash_of_released_firmware_under_an_unknown_image_is_told(file: Path, tmp_path: Path) -> None:
    after = flashed(file, unpacked("fleet-flash.tar.gz", tmp_path).path, "fleet.home=show")
    assert after.samples and ["from earlier firmware" in text for text in after.said] == [True]


def test_stored_flash_with_a_stamp_and_class_ids_opens_whole(file: Path, tmp_path: Path) -> None:
    """The stored journal tells what the board had; the new image has the same model, but a built-in policy."""
    stored = unpacked("fleet-rules.tar.gz", tmp_path)
    had = {data[:2]: data for data in notes_of(stored.path / "0", Note.SAMPLE)}.values()
    fleet = stored.changed(["policy.name=dpsgd"])
    after = start(file, stored.path, fleet, build_fleet_image(fleet, scaling=scaling_of(stored.image)))
    assert after.samples == sorted((("quiet", "bell", "shaken")[data[2]], data[SAMPLE.size :]) for data in had)
    assert (after.rounds, after.said) == (4, KEPT) and "shaken" in dict(after.samples)
