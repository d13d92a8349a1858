"""The option `low_light`: levelled pictures, darker copies of each lesson, and pictures that show nothing."""

from __future__ import annotations

import json
import string
import struct
import zipfile
import zlib
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray
from PIL import Image

from gossamer.cli import main
from gossamer.errors import GossamerError, RunError
from gossamer.extras.backbones.samples import generated_pictures
from gossamer.extras.esphome import export_bundle
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.image import build_fleet_image
from gossamer.fleet.image.memory import board_sizes, check_fit
from gossamer.spec.constants import IMAGE_HEADER_BYTES, Lesson, Trouble
from gossamer.spec.front import to_bytes
from gossamer.spec.fronts.light import darken, is_dark, level
from tests.fleet.image.test_front_models import tried
from tests.fleet.sensing import U8, Probe, dense, eye, fleet_of, scaling_for, with_oracle, write_file
from tests.fleet.trial.test_commands import has_emulator
from tests.fleet.words_starter import share_weights
from tests.messages import mentions

LOW_LIGHT = 'kind = "model", low_light = true'
OK, REFUSED, UNKNOWN = 0, 6, 255
Reals = NDArray[np.float64]


def taken(light: Reals, noise: float = 2, seed: int = 0) -> U8:
    """Return what a camera makes of a scene."""
    pixels = light + np.random.default_rng(seed).normal(0, noise, (*light.shape[:2], 1))
    return np.rint(pixels).clip(0, 255).astype(np.uint8)


def plain(*colour: float) -> Reals:
    return np.full((96, 96, 3), colour, np.float64)


def garage(door: str) -> Reals:
    """Draw a wall and a door by day."""
    light = plain(150, 135, 115)
    light[80:] = 95
    light[20:80, 18:78] = np.where(np.arange(60) % 10 == 0, 120, 190)[:, None, None] * np.array([1, 1, 0.9])
    top = {"closed": 80, "half": 50, "open": 22}[door]
    light[top:80, 18:78] = np.where(np.arange(top, 80)[:, None, None] < 58, (120, 190, 235), (70, 140, 60))
    return light


def at_dusk(light: Reals) -> Reals:
    return np.repeat(light @ [[0.299], [0.587], [0.114]], 3, axis=2) / 4


def lit(colour: tuple[int, int, int], rows: int, columns: int) -> Reals:
    """Return a rectangle that glows in the dark."""
    light = plain(1)
    light[36 : 36 + rows, 24 : 24 + columns] = colour
    return light


VIGNETTE = 1 - 0.3 * np.add.outer(*[np.linspace(-1, 1, 96) ** 2] * 2)[..., None]
NOTHING = {
    "black": taken(plain(0), 0),
    "night": taken(plain(1), 1),
    "a cap, with the gain raised": taken(plain(22, 18, 24), 8),
    "a finger": taken(plain(170, 14, 10) * VIGNETTE),
    "a pilot lamp": taken(lit((255, 255, 255), 4, 4)),
    "a trace of a scene": taken(garage("open") / 30),
}
SOMETHING = {
    "day": taken(garage("closed")),
    "dusk": taken(at_dusk(garage("closed")), 3),
    "a tenth of the light": taken(garage("open") / 10),
    "an empty table": taken(plain(150)),
    "an empty table at dusk": taken(plain(120) / 4, 3),
    "a red display": taken(lit((255, 0, 0), 20, 48)),
}


def test_only_pictures_that_show_nothing_are_dark() -> None:
    pictures = NOTHING | SOMETHING
    dark = [name for name, picture in pictures.items() if is_dark(picture[None])]
    assert dark == list(NOTHING)


@pytest.mark.parametrize(
    ("pixel", "levelled"),
    [
        ((32, 32, 32), [128, 128, 128]),
        ((255, 255, 255), [127, 127, 127]),  # the gain is 128 / 256, rounded down
        ((48, 40, 32), [128, 128, 128]),  # a lamp's tint
        ((160, 40, 40), [205, 80, 80]),  # red stays red: the means count as 100, 64 and 64
        ((2, 2, 2), [32, 32, 32]),  # the greatest gain
    ],
)
def test_levelling_brings_the_mean_to_the_middle(pixel: tuple[int, ...], levelled: list[int]) -> None:
    assert level(np.full((1, 8, 8, 3), pixel, np.uint8))[0, 3, 3].tolist() == pytest.approx(levelled, abs=1)


def test_the_copies_are_darker_noisy_and_shifted_and_the_second_is_grey() -> None:
    picture = np.full((1, 96, 96, 3), (200, 100, 60), np.uint8)
    picture[0, 40, 50] = 255
    half, quarter = (darken(picture, copy)[0].astype(float) for copy in range(2))
    assert half.mean(axis=(0, 1)) == pytest.approx([100, 50, 30], abs=0.2)
    assert quarter.mean(axis=(0, 1)) == pytest.approx([(0.299 * 200 + 0.587 * 100 + 0.114 * 60) / 4] * 3, abs=0.2)
    assert (half[60:, :, 0].std(), quarter[60:].std()) == pytest.approx((2.05, 2.87), abs=0.1)
    assert [divmod(int(copy[..., 2].argmax()), 96) for copy in (half, quarter)] == [(34, 56), (46, 44)]


def test_the_option_is_only_for_pictures(tmp_path: Path) -> None:
    with pytest.raises(GossamerError, match="low_light.*pictures"):
        fleet_of(tmp_path, f"{LOW_LIGHT}, rate_hz = 100, step = 64", dense((1, 64, 3)))


def random_pictures(shape: tuple[int, ...]) -> U8:
    """Return pictures of all brightnesses and tints, many of them near the limits of what is too dark."""
    draw, count = np.random.default_rng(0), 120
    light = 2 ** draw.uniform(2, 8, (count, 1, 1, 1)) * draw.uniform(0.4, 1.6, (count, 1, 1, shape[3]))
    detail = draw.normal(size=(count, *shape[1:])) * 2 ** draw.uniform(-5, 0, (count, 1, 1, 1))
    pictures = (light * (1 + detail)).clip(0, 255).astype(np.uint8)
    pictures[0], pictures[1] = 255, 0
    return pictures.reshape(count, 1, -1)


@pytest.mark.long
@pytest.mark.parametrize(("shape", "mean_of"), [((1, 16, 16, 3), 1), ((1, 19, 35, 1), 2)])
def test_pictures_and_their_copies_have_the_same_bits_in_c(
    shape: tuple[int, ...], mean_of: int, tmp_path: Path
) -> None:
    fleet = fleet_of(tmp_path, f"{LOW_LIGHT}, mean_of = {mean_of}", eye() if shape[3] == 3 else dense(shape))
    model: Any = with_oracle(fleet)
    pictures = random_pictures(shape)
    dark = model.is_dark(pictures.astype(np.int16))
    assert 20 < dark.sum() < 80
    shown = pictures[~dark].astype(np.int16)
    features = model.read(np.concatenate([shown, *model.copies(shown)]))[0]
    rows = np.hstack(np.split(to_bytes(features, *scaling_for(features)), 3))
    probe, answered = Probe(fleet, scaling_for(features)), []
    for picture in pictures:
        probe.feed(picture)
        answered.append(probe.board.probe_guess())
    assert [label == UNKNOWN for label in answered[3:]] == dark[3:].tolist()
    windows = [window for window, label in zip(probe.windows, answered[mean_of - 1 :], strict=True) if label != UNKNOWN]
    assert windows == np.floor(sliding_window_view(rows, mean_of, axis=0).mean(axis=2) + 0.5).tolist()
    assert list(probe.board.probe_runs) == [3 * len(shown), 0]


def small(picture: U8) -> U8:
    """Return a picture as one reading for `eye`."""
    return picture[3::6, 3::6].reshape(1, -1)


@pytest.mark.long
def test_a_lesson_is_three_samples_that_are_corrected_and_undone_together(tmp_path: Path) -> None:
    probe = Probe(fleet_of(tmp_path, LOW_LIGHT, eye(), "fleet.labels=state"))
    board, counts = probe.board, []
    for door, labels in ("closed", [1, 1, 0]), ("open", [1]):
        probe.feed(small(taken(garage(door))))
        for label in labels:
            assert board.probe_label(label, 1000) == OK
            counts.append(board.probe_learn(False))
    assert counts == [3, 3, 3, 6]
    for door, label in ("closed", 0), ("open", 1):
        probe.feed(small(taken(garage(door), seed=1)))
        assert board.probe_guess() == label
    assert board.probe_learn(True) == 3


@pytest.mark.long
def test_a_network_gets_no_copies(tmp_path: Path) -> None:
    probe = Probe(fleet_of(tmp_path, LOW_LIGHT, eye(), "model.kind=network", "model.layers=[12, 2]"))
    probe.feed(small(SOMETHING["day"]))
    assert probe.board.probe_label(1, 1000) == OK
    assert (probe.board.probe_learn(False), probe.board.probe_runs[0]) == (1, 1)


@pytest.mark.long
@pytest.mark.parametrize("labels", ["state", "event"])
def test_a_covered_lens_is_unknown_a_trouble_and_no_lesson(labels: str, tmp_path: Path) -> None:
    probe = Probe(fleet_of(tmp_path, LOW_LIGHT, eye(), f"fleet.labels={labels}"))
    board, day, troubles = probe.board, small(SOMETHING["day"]), []
    probe.feed(np.concatenate([day, small(NOTHING["a finger"])]))
    assert (board.probe_guess(), board.probe_trouble()) == (UNKNOWN, Trouble.DARK)
    assert (board.probe_label(0, 5000), board.probe_lesson(), probe.samples()) == (REFUSED, Lesson.DARK, [])
    probe.feed(np.repeat(small(NOTHING["night"]), 100, axis=0))
    for _ in range(3):
        probe.feed(day)
        troubles.append(board.probe_trouble())
        assert board.probe_guess() != UNKNOWN
    assert troubles == [Trouble.DARK, Trouble.DARK, 0]  # and never a silent sensor
    assert board.probe_label(0, 10_000) == OK and len(probe.samples()) == (3 if labels == "state" else 1)


@pytest.mark.long
@pytest.mark.parametrize("shape", [(16, 16, 4), (4, 64, 3), (16, 24, 2), (float("nan"), 16, 3), (-16, -16, 3)])
def test_an_image_with_a_wrong_shape_is_refused(shape: tuple[float, ...], tmp_path: Path) -> None:
    image = build_fleet_image(fleet_of(tmp_path, LOW_LIGHT, eye()), scaling=np.ones((2, 12), np.float32))
    body = image[IMAGE_HEADER_BYTES:].replace(struct.pack("<3f", 16, 16, 3), struct.pack("<3f", *shape))
    changed = image[: IMAGE_HEADER_BYTES - 4] + struct.pack("<I", zlib.crc32(body)) + body
    assert board_sizes(image)[0] > 0 and board_sizes(changed)[0] == 0


@pytest.mark.long
def test_ten_classes_fit_if_the_project_enables_psram(tmp_path: Path) -> None:
    names = json.dumps(list("abcdefghij"))
    fleet = fleet_of(tmp_path, LOW_LIGHT, dense((1, 8, 8, 1), 512), f"fleet.classes={names}", "fleet.keep=312")
    image = build_fleet_image(fleet, scaling=np.ones((2, 512), np.float32))
    assert mentions(check_fit(fleet, image).report(), "warning", "CONFIG_SPIRAM=y")
    (tmp_path / "sdkconfig.defaults").write_text("CONFIG_SPIRAM=y\n")
    assert mentions(said := check_fit(fleet, image).report(), "PSRAM") and "warning" not in said
    more = load_fleet(fleet.path, [f"fleet.classes={json.dumps(list(string.ascii_letters))}", "fleet.keep=312"])
    image = build_fleet_image(more, scaling=np.ones((2, 512), np.float32))
    assert board_sizes(image)[0] > 400_000 and "warning" not in check_fit(more, image).report()
    (tmp_path / "sdkconfig").write_text("# CONFIG_SPIRAM is not set\n")
    with pytest.raises(RunError, match="CONFIG_SPIRAM=y"):
        check_fit(more, image)


def write_pictures(folder: Path, rows: list[tuple[U8, str, str]]) -> None:
    """Write a trace of pictures with their labels and true classes, one per second."""
    folder.mkdir(parents=True)
    for at, (pixels, _, _) in enumerate(rows):
        Image.fromarray(pixels).save(folder / f"{at}.bmp")
    lines = "".join(f"{1000 * at},{at}.bmp,{label},{truth}\n" for at, (_, label, truth) in enumerate(rows))
    (folder / "pictures.csv").write_text(f"ms,file,label,truth\n{lines}")


def lessons_by_day(scenes: dict[str, Reals]) -> list[tuple[U8, str, str]]:
    """Teach each class once, and wait until the board is scored."""
    shown = [(name, name * (at == 1), name) for name in scenes for at in range(2)]
    shown += [(name, "", "") for name in list(scenes)[:1] * 6]
    return [(taken(scenes[name], seed=at), label, truth) for at, (name, label, truth) in enumerate(shown)]


@pytest.mark.long
def test_dark_pictures_take_no_part_in_the_scaling(tmp_path: Path) -> None:
    day, night = [(taken(garage(door)), "", "") for door in ("open", "closed")], [(NOTHING["night"], "", "")] * 3
    for name, rows in ("day", day), ("both", day + night), ("night", night):
        write_pictures(tmp_path / name / "traces/0", rows)
    fleets = [fleet_of(tmp_path / name, LOW_LIGHT, eye()) for name in ("day", "both", "night")]
    assert build_fleet_image(fleets[0], {}) == build_fleet_image(fleets[1], {})
    with pytest.raises(RunError, match="bright enough"):
        build_fleet_image(fleets[2], {})


@pytest.mark.long
def test_a_neighbour_knows_at_dusk_what_was_taught_by_day(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    """On the emulator `try` also compares every answer, and every frame with its samples, bit for bit."""
    file, shaded = write_file(tmp_path, LOW_LIGHT, eye()), plain(200, 180, 160)
    shaded[:48] /= 4
    scenes = {"low": shaded, "high": shaded[::-1]}
    dusk = [(taken(at_dusk(light), 3), "", name) for name, light in scenes.items()]
    night = [(NOTHING[name], "", "low") for name in ("night", "a finger")]
    taught = lessons_by_day(scenes)
    write_pictures(tmp_path / "traces/a", [*taught, *dusk])
    write_pictures(tmp_path / "traces/b", [(taught[0][0], "", "")] * len(taught) + dusk + night)
    _, pupil = tried(file, capfd, "--on", "emu" if has_emulator() else "here")
    assert (pupil["told"], pupil["windows"], pupil["right"], pupil["unknown"]) == (0, 4, 2, 2)


@pytest.mark.long
@pytest.mark.parametrize("learner", ["examples", "means"])
def test_the_starter_knows_a_garage_at_dusk_and_not_in_the_dark(
    learner: str, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    assert main(["new", str(tmp_path / "p"), "--from", "camera"]) == 0
    if learner == "means":
        share_weights(tmp_path / "p/camera.toml")
    file, names = tmp_path / "p/camera.toml", {"closed": "nothing", "half": "ball", "open": "cup"}
    dusk = [(taken(at_dusk(garage(door)), 3, seed), "", name) for door, name in names.items() for seed in range(4)]
    night = [(taken(plain(1), 1, seed), "", "nothing") for seed in range(40)]
    taught = lessons_by_day({name: garage(door) for door, name in names.items()})
    write_pictures(tmp_path / "home/0", [*taught, *dusk, *night])
    write_pictures(tmp_path / "home/1", [(night[0][0], "cup", ""), *night[:3]])
    capfd.readouterr()
    assert (
        main(["fleet", "try", str(file), "--trace", str(tmp_path / "home"), "-o", str(tmp_path / "run"), "--json"]) == 0
    )
    printed = capfd.readouterr()
    board, covered = json.loads(printed.out)["boards"]
    assert (board["windows"], board["right"], board["unknown"]) == (52, 12, 40)
    assert mentions(" ".join(board["notes"]), "too dark") and mentions(" ".join(covered["notes"]), "'cup'", "refused")
    assert "hint" not in printed.err and load_fleet(file).own.keep >= 10 * 3 * 3


@pytest.mark.long
def test_a_bundle_centres_the_features_of_pictures(tmp_path: Path) -> None:
    model = with_oracle(fleet_of(tmp_path, LOW_LIGHT, eye()))
    export_bundle(tmp_path / "net.tflite", tmp_path / "eye.zip")
    scaling = json.loads(zipfile.ZipFile(tmp_path / "eye.zip").read("model.json"))["scaling"]
    features = model.read(np.stack([small(picture) for picture in generated_pictures()]).astype(np.int16))[0]
    scaled = (features - scaling["mean"]) * scaling["gain"]  # other pixels than those that the export took
    assert np.abs(scaled.mean(axis=0)).max() < 24 < np.abs(features.mean(axis=0) * scaling["gain"]).max()
    assert 24 < scaled.std() < 44
