"""Training samples in an image stay off the air in bursts, and out of git."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.folder.releases.store import Store
from gossamer.fleet.image.samples_file import dump_samples
from gossamer.fleet.image.trained_on import TrainedOn
from gossamer.fleet.image.weights_file import Given
from gossamer.fleet.weights.starting import image_of
from tests.fleet.rehearsed import NO_SAMPLES, write_project
from tests.fleet.school import GIVEN, GivenSchool, table_of
from tests.fleet.sharing import House
from tests.messages import mentions

ALL_TYPES = 256  # sharing.c then logs every frame. Its cipher leaves messages readable.
PART_BYTES = 16


def frames_of(house: House) -> bytes:
    lines = [line for logged in house.logs.values() for line in logged if line.startswith("frame ")]
    return b"".join(bytes.fromhex(line.split()[1]) for line in lines)


def count_sent(rows: np.ndarray, frames: bytes) -> int:
    """Count the rows of which a half is in the frames, so that one that is cut into two messages is found too."""
    return sum(row[:PART_BYTES].tobytes() in frames or row[PART_BYTES:].tobytes() in frames for row in rows)


def test_a_burst_sends_no_training_sample(tmp_path: Path) -> None:
    """One board lacks the samples, and gets the weights all the same."""
    with GivenSchool(tmp_path, 3, is_outlined=True) as school:
        table, file = school.table, tmp_path / "weights.npz"
        rows, labels = table.rows[school.trained], table.labels[school.trained]
        given = Given.read(file)
        samples = {f"class {label}": rows[labels == label] for label in GIVEN}
        counts = {name: len(some) for name, some in samples.items()}
        file.write_bytes(replace(given, trained_on=TrainedOn(counts)).dumps())
        (tmp_path / "samples.npz").write_bytes(dump_samples(given, samples))
        image = image_of(school.load(GIVEN, 'weights = "weights.npz"\nsamples = "samples.npz"'), {})
        assert TrainedOn.in_image(image, given.classes).sample_count == count_sent(rows, image) == 300
        school.house.install(image)
        school.house.say("tap", ALL_TYPES)
        for board in 0, 1:
            school.start(board)
            school.teach(board, school.pick(10, [board]))
        school.settle()
        weights = {school.house.state(board).weights for board in range(3)}
        assert len(weights) == 1 and given.weights.tobytes() not in weights
        frames = frames_of(school.house)
        assert len(frames) > given.weights.nbytes and count_sent(rows, frames) == 0


def test_the_same_search_finds_the_lessons_that_another_learner_shares(tmp_path: Path) -> None:
    house = House(tmp_path, "examples", sanitize=False)
    house.build("fleet.front.channels=32")
    house.say("tap", ALL_TYPES)
    house.on(0, 1)
    rows = table_of("digits").rows[:3]
    for row in rows:
        house.say("add", 0, 1, row.tobytes().hex())
        house.run(5000)
    house.close()
    assert count_sent(rows, frames_of(house)) == 3


def ignored_in(folder: str) -> list[str]:
    file = Path(folder, ".gitignore")
    return file.read_text().splitlines() if file.exists() else []


def build(capsys: pytest.CaptureFixture[str], *options: str, status: int = 0) -> str:
    capsys.readouterr()
    assert main(["fleet", "build", "fleet.toml", *options]) == status
    return "".join(capsys.readouterr())


@pytest.mark.long
def test_folders_with_samples_ignore_themselves(tmp_path, monkeypatch, capsys) -> None:
    monkeypatch.chdir(tmp_path)
    write_project(tmp_path)
    for name in "harmless", "watched":
        Path(name).mkdir()
    build(capsys, f"--set={NO_SAMPLES}")
    assert "*" not in ignored_in("out")
    Store(Path("out")).copy_to(Path("harmless"))
    assert mentions(build(capsys), "3 training samples", "git rm -r --cached") and "*" in ignored_in("out")
    assert "git rm" not in build(capsys) + build(capsys, "-o", "fresh") and "*" in ignored_in("fresh")
    build(capsys, f"--set={NO_SAMPLES}")
    Store(Path("out")).copy_to(Path("watched"))
    fleet = load_fleet("fleet.toml")
    FleetFolder.write(Path("tried"), fleet, image_of(fleet, {}), 2)
    assert ["*" in ignored_in(name) for name in ("out", "watched", "tried", "harmless")] == [True, True, True, False]
    assert mentions(build(capsys, "-o", ".", status=2), "fleet.toml", "--out") and not ignored_in(".")
    build(capsys, "-o", ".", f"--set={NO_SAMPLES}")


@pytest.mark.long
def test_a_library_warns_of_the_size_of_many_samples(tmp_path, monkeypatch, capsys) -> None:
    monkeypatch.chdir(tmp_path)
    write_project(tmp_path, {"a": np.zeros((1500, 4), np.uint8)})
    options = "--package", "arduino", "-o", "library"
    assert "Huge APP" not in build(capsys, *options, f"--set={NO_SAMPLES}") and not ignored_in("library")
    said = build(capsys, *options)
    assert mentions(said, "gs_sketch_fleet.c now holds") and "Huge APP" not in said
    monkeypatch.setattr("gossamer.fleet.firmware.arduino.library._SPARE_SAMPLES_BYTES", 7503)
    said = build(capsys, *options)
    assert mentions(said, "7,504 are samples", "Huge APP", "model.samples") and "git rm" not in said
