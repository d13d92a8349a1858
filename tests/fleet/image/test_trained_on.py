"""An image tells boards how many samples their starting weights had, and holds some of them if the file says so."""

from __future__ import annotations

import json
import struct
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from gossamer.errors import ExperimentError, RunError
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.config.inputs import input_files
from gossamer.fleet.firmware.cautions import cautions
from gossamer.fleet.firmware.chip_memory import ChipMemory
from gossamer.fleet.folder.changes import compare
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import fleet_words
from gossamer.fleet.image.samples_file import dump_samples, read_samples
from gossamer.fleet.image.trained_on import TrainedOn, choose_samples, fair_shares, samples_that_fit, trained_blocks
from gossamer.fleet.image.weights_file import Given
from gossamer.fleet.replay.fetch import Learned, given_of, write_fetched
from gossamer.fleet.weights.starting import given_in, image_of, read_given
from gossamer.spec.constants import Block
from gossamer.spec.image import parse_image
from tests.fleet.rehearsed import NO_SAMPLES, SAMPLES, SCALING, write_project
from tests.messages import mentions

STORED = Path(__file__).parents[2] / "stored/samples-1.npz"
GROWN = 'fleet.classes=["b", "new", "a"]'


@pytest.fixture(autouse=True)
def given(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Given:
    monkeypatch.chdir(tmp_path)
    return write_project(tmp_path)


def folder_of(*overrides: str, boards: int = 2) -> FleetFolder:
    fleet = load_fleet("fleet.toml", overrides)
    return FleetFolder(Path(), fleet, image_of(fleet, {}), boards)


def blocks_of(*overrides: str) -> dict[Block, bytes]:
    return dict(parse_image(folder_of(*overrides).image).blocks)


def as_lists(samples) -> dict[str, list[list[int]]]:
    return {name: rows.tolist() for name, rows in samples.items()}


def rewrite(path: str, about: dict[str, object], **arrays: np.ndarray) -> None:
    with np.load(path) as file:
        old = dict(file)
    np.savez(path, **old | arrays | {"about": json.dumps(json.loads(str(old["about"])) | about)})


def test_the_blocks_follow_the_order_of_the_fleets_classes() -> None:
    blocks = blocks_of(GROWN)
    assert blocks[Block.TRAINED] == struct.pack("<5I", 3, 0, 7, 0, 40)
    entries = [0, 21, 22, 23, 24, 2, 1, 2, 3, 4, 2, 11, 12, 13, 14]
    assert blocks[Block.SAMPLES] == bytes([3, 0, 0, 0, *entries, 0])


@pytest.mark.parametrize(
    ("labels", "kind", "more", "head"),
    [
        ("event", "motion", ", shape = true", (1, 3)),
        ("event", "motion", "", (1, 0)),
        ("event", "raw", "", (1, 0)),
        ("state", "motion", ", shape = true", (2, 0)),
    ],
)
def test_only_events_have_a_background_and_courses(labels: str, kind: str, more: str, head: tuple[int, int]) -> None:
    front = f'{{ kind = "{kind}", channels = 3, rate_hz = 50, window = 32, step = 8{more} }}'
    options = f'classes = ["a", "b"]\nfront = {front}\nlabels = "{labels}"\n'
    options += 'background = "b"\n' if labels == "event" else ""
    Path("f.toml").write_text(f'name = "f"\n[model]\nkind = "examples"\n[fleet]\n{options}')
    fleet = replace(load_fleet("f.toml"), bursts=load_fleet("fleet.toml").bursts)
    assert trained_blocks(fleet, TrainedOn({"a": 5})) == b"GTRN" + struct.pack("<5I", 24, *head, 5, 0)


def test_neither_block_counts_towards_the_model_and_a_file_without_counts_gives_none(given: Given) -> None:
    full = folder_of()
    Path("weights.npz").write_bytes(replace(given, trained_on=TrainedOn()).dumps())
    plain = folder_of(NO_SAMPLES)
    assert fleet_words(full.image) == fleet_words(plain.image)
    assert parse_image(full.image).blocks.keys() - parse_image(plain.image).blocks.keys() == {
        Block.TRAINED,
        Block.SAMPLES,
    }
    with np.load("weights.npz") as file:
        assert "counts" not in json.loads(str(file["about"]))


@pytest.mark.parametrize("option", ["model.bursts=false", "model.outlines=false"])
def test_boards_that_do_not_rehearse_get_no_counts_and_refuse_samples(option: str) -> None:
    assert Block.TRAINED not in blocks_of(option, NO_SAMPLES)
    with pytest.raises(ExperimentError, match=r"model\.samples.*cannot be rehearsed"):
        load_fleet("fleet.toml", [option])


def test_blank_boards_refuse_samples() -> None:
    Path("fleet.toml").write_text(Path("fleet.toml").read_text().replace('weights = "weights.npz"', ""))
    with pytest.raises(ExperimentError, match=r"model\.samples.*without weights"):
        load_fleet("fleet.toml")


def test_a_weights_file_keeps_counts_but_never_samples(given: Given) -> None:
    assert given.with_samples(SAMPLES).dumps() == given.dumps()
    assert Given.read(Path("weights.npz")).trained_on.counts == {"a": 40, "b": 7}
    rewrite("weights.npz", {"counts": {"a": 0, "b": 2**32 - 1}})
    assert Given.read(Path("weights.npz")).trained_on.counts == {"a": 0, "b": 2**32 - 1}
    assert TrainedOn.counting(["b", "a", "b"]).counts == {"a": 1, "b": 2}


@pytest.mark.parametrize("counts", [{"c": 1}, {"a": -1}, {"a": 2**32}, {"a": 1.5}, 3])
def test_impossible_counts_are_refused(counts: object) -> None:
    rewrite("weights.npz", {"counts": counts})
    with pytest.raises(RunError, match="damaged"):
        Given.read(Path("weights.npz"))


def test_counts_and_samples_follow_numbered_classes_to_their_names(given: Given) -> None:
    numbered = replace(given, classes=("0", "1"), outlines={}, trained_on=TrainedOn({"0": 40, "1": 7}))
    Path("weights.npz").write_bytes(numbered.dumps())
    Path("samples.npz").write_bytes(dump_samples(numbered, {"1": SAMPLES["b"]}))
    trained_on = read_given(load_fleet("fleet.toml")).trained_on
    assert trained_on.counts == {"a": 40, "b": 7} and as_lists(trained_on.samples) == {"b": [[21, 22, 23, 24]]}


@pytest.mark.parametrize(
    ("sizes", "total", "shares"),
    [
        ([5, 2], 7, [5, 2]),
        ([600, 300, 100], 100, [60, 30, 10]),
        ([9000, 3000, 50, 3], 160, [110, 37, 10, 3]),  # The floor is 10, and 147 places are left in the ratio 3 to 1.
        ([1000, 1, 1], 4, [2, 1, 1]),
        ([1000, 1, 1], 2, [2, 0, 0]),
    ],
)
def test_places_go_in_proportion_but_rare_classes_get_a_floor(sizes: list[int], total: int, shares: list[int]) -> None:
    assert fair_shares(sizes, total) == shares


def test_samples_are_drawn_from_all_of_a_class_without_repetition() -> None:
    rows = np.arange(200, dtype=np.uint8)[:, None]
    chosen = choose_samples({"a": rows[:150], "b": rows[150:]}, 40)
    assert [len(np.unique(some)) for some in chosen.values()] == [30, 10]
    assert chosen["a"].min() < 30 and 120 < chosen["a"].max() < 150 <= chosen["b"].min()
    assert choose_samples({"a": rows}, 0) == {}


def test_the_block_has_at_most_1500_samples_and_64_kb() -> None:
    assert [samples_that_fit(features) for features in (4, 41, 42, 63, 219)] == [1500, 1500, 1488, 999, 290]
    assert [samples_that_fit(4, len_bytes) for len_bytes in (-8, 11, 12, 19, 20)] == [0, 0, 1, 2, 3]


def test_a_file_with_too_many_samples_is_cut_down_with_a_warning(given: Given) -> None:
    Path("samples.npz").write_bytes(dump_samples(given, {"a": np.zeros((1501, 4), np.uint8)}))
    said: list[str] = []
    image = image_of(load_fleet("fleet.toml"), {}, say=said.append)
    assert TrainedOn.in_image(image, ("a", "b")).sample_count == 1500 and mentions(
        said, "warning", "1,500 of the 1,501"
    )


@pytest.mark.parametrize(("lacking_bytes", "kept"), [(0, 3), (1, 2), (8, 1), (9, 0), (28, 0), (29, 0)])
def test_a_full_partition_gets_fewer_samples_with_a_warning(
    lacking_bytes: int, kept: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """With its head, the block has 28 bytes."""
    room = len(folder_of().image) - lacking_bytes
    monkeypatch.setattr("gossamer.fleet.weights.starting.image_room_bytes", lambda: room)
    said: list[str] = []
    image = image_of(load_fleet("fleet.toml"), {}, say=said.append)
    assert len(image) <= room and TrainedOn.in_image(image, ("a", "b")).sample_count == kept
    assert mentions(said, "warning", f"only {kept} of the 3") == (kept < 3)
    assert (Block.OUTLINES in parse_image(image).blocks) == (lacking_bytes <= 28)


def test_a_stored_file_of_format_1_opens(given: Given) -> None:
    assert as_lists(read_samples(STORED, given)) == {"a": [[1, 2, 3, 4], [11, 12, 13, 14]], "b": [[21, 22, 23, 24]]}


@pytest.mark.parametrize(
    ("about", "arrays", "words"),
    [
        ({"format": 2}, {}, "format"),
        ({"classes": None}, {}, "damaged"),
        ({}, {"samples": np.zeros((3, 5), np.uint8)}, "damaged"),
        ({}, {"samples": np.zeros((3, 4), np.float32)}, "damaged"),
        ({}, {"labels": np.uint8([0, 0, 2])}, "damaged"),
        ({}, {"labels": np.uint8([[0], [0], [1]])}, "damaged"),
        ({}, {"labels": np.uint8([]), "samples": np.zeros((0, 4), np.uint8)}, "damaged"),
        ({}, {"scaling": SCALING[0]}, "damaged"),
        ({}, {"scaling": SCALING + 1}, "another scaling"),
        ({"features": ["x", "w", "y", "z"]}, {}, "other features"),
        ({"front": {"kind": "raw"}}, {}, "other features"),
        ({"classes": ["a", "new"]}, {}, "class 'new'"),
    ],
)
def test_a_damaged_or_foreign_file_is_refused(
    about: dict[str, object], arrays: dict[str, np.ndarray], words: str
) -> None:
    rewrite("samples.npz", about, **arrays)
    with pytest.raises(RunError, match=rf"model\.samples: samples\.npz.*{words}") as refused:
        folder_of(GROWN)
    assert words == "format" or mentions(str(refused.value), "--with-samples", "remove model.samples")


def test_the_weights_of_a_private_run_take_no_samples(given: Given) -> None:
    of_run = replace(given, samples=np.zeros((1, 4), np.float32))
    assert read_samples(STORED, replace(of_run, labels=np.zeros(1, int)))
    with pytest.raises(RunError, match="privacy"):
        read_samples(STORED, of_run)


def test_commands_say_that_samples_are_there_or_missing() -> None:
    def said(*overrides: str) -> str:
        folder = folder_of(*overrides)
        return "\n".join(cautions(folder.fleet, folder.image, 2))

    assert mentions(said(), "3 training samples", "20 bytes", "can read") and "warning" not in said()
    assert "samples" not in said(NO_SAMPLES)
    assert Path("samples.npz") in input_files(load_fleet("fleet.toml"))
    Path("samples.npz").unlink()
    assert mentions(said(), "warning", "samples.npz is missing", "--with-samples")
    assert folder_of().image == folder_of(NO_SAMPLES).image


def test_samples_that_boards_would_not_rehearse_get_a_warning(given: Given) -> None:
    Path("weights.npz").write_bytes(replace(given, outlines={}).dumps())
    folder = folder_of()
    assert mentions("\n".join(cautions(folder.fleet, folder.image, 2)), "will not rehearse", "at least 8 samples")


def test_boards_keep_everything_when_samples_come_or_go() -> None:
    def changes(before: FleetFolder, after: FleetFolder):
        found = compare(before, after.fleet, after.image)
        assert found.keeps_weights and found.keeps_samples
        return found

    without, full = folder_of(NO_SAMPLES), folder_of()
    gained, lost = changes(without, full), changes(full, without)
    assert gained.options == lost.options == ["model.samples"] and not gained.costs and not lost.costs
    assert not gained.notes and mentions(lost.notes, "no longer rehearse")
    assert len(lost.notes) == 1 and not changes(full, full).notes
    grown = folder_of('fleet.classes=["a", "b", "new"]')
    assert "model.samples" not in changes(full, grown).options
    assert "model.samples" in changes(without, grown).options


def test_a_folder_gains_counts_at_no_cost(given: Given) -> None:
    counted = folder_of(NO_SAMPLES)
    Path("weights.npz").write_bytes(replace(given, trained_on=TrainedOn()).dumps())
    changes = compare(folder_of(NO_SAMPLES), counted.fleet, counted.image)
    assert not changes.costs and changes.keeps_weights and not changes.notes


def test_the_images_for_other_chips_have_both_blocks() -> None:
    blocks = parse_image(ChipMemory.of(load_fleet("fleet.toml")).image_with(60)).blocks
    assert {Block.TRAINED, Block.SAMPLES} <= blocks.keys()


def answers_of(folder: FleetFolder, *labels: list[int]) -> list[Learned]:
    weights = np.ones(folder.fleet.rules.network.parameters, np.float32)
    return [Learned(1, 0, 0, np.zeros((2, 2), np.float32), bytes(own), weights) for own in labels]


def test_fetched_weights_count_all_samples_and_fit_the_same_file() -> None:
    folder = folder_of(GROWN, boards=3)
    answers = answers_of(folder, [0, 1, 1], [1, 2], [])
    write_fetched(folder, dict(enumerate([*answers[:2], replace(answers[2], rounds=0)])), Path("fetched"))
    assert Given.read(Path("fetched/weights.npz")).trained_on.counts == {"b": 8, "new": 3, "a": 41}
    again = blocks_of(GROWN, "model.weights=fetched")
    assert again[Block.TRAINED] == struct.pack("<5I", 3, 0, 8, 3, 41)
    assert again[Block.SAMPLES] == blocks_of(GROWN)[Block.SAMPLES]


def test_fetched_weights_have_no_counts_if_some_samples_are_unknown(given: Given) -> None:
    def counts(folder: FleetFolder) -> object:
        return given_of(folder, answers_of(folder, [0], [0])).trained_on.counts

    assert counts(folder_of(boards=3)) == {}
    Path("weights.npz").write_bytes(replace(given, trained_on=TrainedOn()).dumps())
    assert counts(folder_of()) == {}
    Path("fleet.toml").write_text(Path("fleet.toml").read_text().replace('weights = "weights.npz"', ""))
    blank = NO_SAMPLES, "fleet.ranges=[[0, 1], [0, 1], [0, 1], [0, 1]]"
    assert counts(folder_of(*blank)) == {"a": 2}
    declining = folder_of(*blank, "model.outlines=false")
    write_fetched(declining, dict(enumerate(answers_of(declining, [0], [0]))), Path("fetched"))
    assert not Given.read(Path("fetched/weights.npz")).trained_on.counts


def test_a_folder_as_weights_passes_on_its_counts_but_not_its_samples() -> None:
    built = folder_of()
    assert as_lists(given_in(built).trained_on.samples) == as_lists(SAMPLES)
    Path("out").mkdir()
    FleetFolder.write(Path("out"), built.fleet, built.image, 2)
    blocks = blocks_of("model.weights=out", "model.layers=[4, 3, 2]", NO_SAMPLES)
    assert blocks[Block.TRAINED] == struct.pack("<4I", 2, 0, 40, 7) and Block.SAMPLES not in blocks
