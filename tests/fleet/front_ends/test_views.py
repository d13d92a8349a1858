"""The options `check_view` and `region`: new light, blocked views, and the rectangle of interest."""

from __future__ import annotations

import json
import re
import struct
import zlib
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from gossamer.cli import main
from gossamer.errors import GossamerError
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.image import build_fleet_image
from gossamer.fleet.image.memory import board_sizes
from gossamer.fleet.traces.entries import Entry
from gossamer.fleet.traces.pictures import read_picture, read_picture_trace
from gossamer.fleet.traces.playing import read_played
from gossamer.spec.constants import IMAGE_HEADER_BYTES, Trouble
from gossamer.spec.front import to_bytes
from gossamer.spec.fronts.signature import judge, signatures
from tests.fleet.front_ends.test_low_light import OK, UNKNOWN, at_dusk, garage, plain, taken, write_pictures
from tests.fleet.sensing import Probe, dense, eye, fleet_of, scaling_for, with_oracle
from tests.fleet.words_starter import share_weights
from tests.messages import mentions

VIEWS = Trouble.NEW_LIGHT | Trouble.BLOCKED


def by_lamp(door):
    """Draw the garage at night: a warm lamp lights the ground, and the sky is black."""
    glow = np.exp(-np.add.outer((np.arange(96) - 90) ** 2, (np.arange(96) - 10) ** 2) / 3000)
    return garage(door) * (0.03 + glow[..., None]) * (1.3, 0.9, 0.4)


def test_a_signature_has_the_values_that_were_worked_out_by_hand():
    picture = np.full((1, 48, 48, 3), 32, np.uint8)
    picture[:, :, 24:] = 128
    layout, detail, (brightness, tint) = np.split(signatures(picture)[0].astype(int), [16, 32])
    octaves = np.log2((128 + 12) / (32 + 12)) / 2  # Both halves are raised by 15 % of the mean, which is 80.
    score = 32 * octaves / np.hypot(octaves, 0.3)
    assert layout == pytest.approx([128 - score, 128 - score, 128 + score, 128 + score] * 4, abs=1)
    assert detail == pytest.approx([64, 64, 64 + 32 * np.log2(1 + 32 * (96 / 6) / (128 + 20)), 64] * 4, abs=1)
    assert (brightness, tint) == (pytest.approx(128 + 16 * np.log2(80 / 128), abs=1), 128)


def test_dusk_is_known_but_not_a_lamp_or_a_card():
    taught = signatures(np.stack([taken(garage(door)) for door in ("open", "closed")]))
    seen = [garage("closed"), at_dusk(garage("open")), by_lamp("closed"), plain(60, 60, 60)]
    verdicts = [judge(signature, taught) for signature in signatures(np.stack([taken(light, 3, 1) for light in seen]))]
    assert verdicts == [None, None, Trouble.NEW_LIGHT, Trouble.BLOCKED]


def varied_pictures(shape):
    """Return pictures that differ from the first one by more and more, in layout, detail, brightness and tint."""
    draw, count = np.random.default_rng(0), 150
    coarse, fine = (draw.normal(size=(count, side, side, 1)) for side in (4, 64))
    coarse = coarse.repeat(16, axis=1).repeat(16, axis=2)[:, : shape[1], : shape[2]]
    change = np.linspace(0, 1, count).reshape(-1, 1, 1, 1)
    detail = fine[:1, : shape[1], : shape[2]] * 2 ** (change * draw.uniform(-4, 2, (count, 1, 1, 1)))
    light = 2 ** (change * draw.uniform(-2.5, 1, (count, 1, 1, shape[3])))
    pictures = 110 * light * np.exp(0.3 * ((1 - change) * coarse[:1] + change * coarse + detail))
    return pictures.clip(0, 255).astype(np.uint8).reshape(count, 1, -1)


@pytest.mark.long
@pytest.mark.parametrize(("shape", "low_light"), [((1, 32, 32, 3), "true"), ((1, 25, 59, 1), "false")])
def test_signatures_and_verdicts_have_the_same_bits_in_c(shape, low_light, tmp_path):
    front = f'kind = "model", low_light = {low_light}, check_view = true'
    fleet = fleet_of(tmp_path, front, dense(shape), "fleet.labels=state")
    pictures = varied_pictures(shape)
    rows = with_oracle(fleet).lesson(pictures.astype(np.int16))
    scaling = scaling_for(rows[0])
    scaling[:, -34:] = [[128], [1]]
    expected = [to_bytes(features, *scaling) for features in rows]
    probe = Probe(fleet, scaling)
    for label in range(2):
        probe.feed(pictures[label])
        assert probe.board.probe_label(label, 1000) == OK
    probe.board.probe_learn(False)
    found = []
    for picture in pictures:
        probe.feed(np.repeat(picture, 3, axis=0))
        found.append((probe.board.probe_guess() == UNKNOWN, probe.board.probe_trouble() & VIEWS))
    assert probe.windows[2::3] == np.hstack(expected).tolist()
    verdicts = [judge(signature, expected[0][:2, -34:]) for signature in expected[0][:, -34:]]
    assert found == [(verdict is not None, verdict or 0) for verdict in verdicts]
    assert set(verdicts) == {None, Trouble.NEW_LIGHT, Trouble.BLOCKED}


@pytest.mark.parametrize(
    ("option", "words"),
    [
        ("region = [90, 0, 20, 20]", "region.*90, 0, 20, 20.*inside the picture"),
        ("region = [0, -1, 20, 20]", "inside the picture"),
        ("region = [100, 60, 160, 120]", "in percent"),
        ("region = [0.4, 0.5, 0.2, 0.2]", "in percent"),
        ("region = [10, 10, 20]", "left, top, width, height"),
        ("check_view = true", "at least 24"),
    ],
)
def test_a_rectangle_outside_the_picture_and_a_tiny_picture_are_refused(option, words, tmp_path):
    with pytest.raises(GossamerError, match=words):
        fleet_of(tmp_path, f'kind = "model", {option}', eye())


@pytest.mark.long
@pytest.mark.parametrize("tail", [(0, 9000, 0, 2000, 2000), (0, 0, 0, 2000, 0), (4, 0, 0, 0, 0), (2, 0, 0, 0, 0)])
def test_a_board_refuses_them_too(tail, tmp_path):
    fleet = fleet_of(tmp_path, 'kind = "model", low_light = false, region = [1, 2, 3, 4.5]', eye())
    image = build_fleet_image(fleet, scaling=np.ones((2, 12), np.float32))
    body = image[IMAGE_HEADER_BYTES:].replace(struct.pack("<5f", 0, 100, 200, 300, 450), struct.pack("<5f", *tail))
    changed = image[: IMAGE_HEADER_BYTES - 4] + struct.pack("<I", zlib.crc32(body)) + body
    assert board_sizes(image)[0] > 0 and board_sizes(changed)[0] == 0


def test_the_starter_has_room_for_a_pretrained_backbone(tmp_path):
    (tmp_path / "eye.tflite").write_bytes(dense((1, 24, 24, 3), outputs=512))
    (tmp_path / "traces").mkdir()
    text = (Path(__file__).parents[3] / "examples/start/camera/camera.toml").read_text()
    (tmp_path / "camera.toml").write_text(text.replace("edges.tflite", "eye.tflite"))
    assert load_fleet(tmp_path / "camera.toml").own.front.features == 512 + 34


def test_an_empty_region_is_the_whole_frame(tmp_path):
    fleets = [fleet_of(tmp_path, f'kind = "model"{option}', eye()) for option in ("", ", region = []")]
    without, empty = (build_fleet_image(fleet, scaling=np.ones((2, 12), np.float32)) for fleet in fleets)
    assert without == empty


def yard(door, seed=0):
    """Return a wide frame with the garage at [70, 20, 24, 48] percent, and noise around it."""
    frame = np.random.default_rng(seed).integers(0, 256, (200, 400, 3), np.uint8)
    frame[40:136, 280:376] = taken(garage(door), seed=seed)
    return frame


def test_a_region_is_measured_on_the_whole_frame(tmp_path):
    Image.fromarray(yard("open")).save(tmp_path / "a.png")
    found = read_picture(Entry(tmp_path / "a.png"), (96, 96, 3), changes := [], (70, 20, 24, 48))
    assert np.array_equal(found, taken(garage("open"))) and not changes


def test_a_picture_that_is_already_cut_is_not_cut_again(tmp_path):
    Image.fromarray(cut := taken(garage("open"))).save(tmp_path / "a.png")
    (tmp_path / "pictures.csv").write_text("ms,file,region\n0,a.png,70 20 24 48.5\n")
    trace, notes = read_picture_trace(tmp_path, (96, 96, 3), [], region=(70, 20, 24, 48.5))
    assert np.array_equal(trace.readings[0], cut.ravel()) and not notes
    for other in (), (70, 20, 24, 50):
        with pytest.raises(GossamerError, match="cut to the region 70 20 24 48.5"):
            read_picture_trace(tmp_path, (96, 96, 3), [], region=other)


def test_a_single_picture_is_played_through_the_region(tmp_path):
    fleet = fleet_of(tmp_path, 'kind = "model", region = [50, 0, 50, 50]', eye())
    frame = np.zeros((64, 64, 3), np.uint8)
    frame[:32, 32:] = 200
    Image.fromarray(frame).save(tmp_path / "a.png")
    assert (read_played(fleet, tmp_path / "a.png", 0, 0).readings[0] == 200).all()


def tried(file: Path, capfd, *words):
    capfd.readouterr()
    assert main(["fleet", "try", str(file), "-o", str(file.parent / "run"), "--json", *map(str, words)]) == 0
    printed = capfd.readouterr()
    return json.loads(printed.out)["boards"], printed.err


@pytest.mark.long
@pytest.mark.parametrize("learner", ["examples", "means"])
def test_the_starter_asks_for_lessons_at_night_and_any_board_can_give_them(learner, tmp_path, capfd):
    assert main(["new", str(tmp_path / "p"), "--from", "camera"]) == 0
    if learner == "means":
        share_weights(tmp_path / "p/camera.toml")
    doors = {"closed": "nothing", "open": "cup"}
    wait = [(taken(garage("open")), "", "")] * 10
    day, night = ([(taken(draw(door)), name, "") for door, name in doors.items()] for draw in (garage, by_lamp))
    asked = [(taken(by_lamp(door), seed=seed), "", name) for door, name in doors.items() for seed in (1, 2)]
    for name, lessons in ("day", wait[:2]), ("both", night):
        write_pictures(tmp_path / name / "0", [*day, *wait, *asked])
        write_pictures(tmp_path / name / "1", [*lessons, *wait, *[(taken(plain(130)), "", "cup")] * 4])
    (dark, covered), log = tried(tmp_path / "p/camera.toml", capfd, "--trace", tmp_path / "day")
    assert (dark["unknown"], covered["unknown"]) == (4, 4) and mentions(log, "teach every class")
    assert mentions(" ".join(dark["notes"]), "light") and mentions(" ".join(covered["notes"]), "blocked")
    assert "0 right, 8 unknown, 0 wrong" in log
    (lit, _), _ = tried(tmp_path / "p/camera.toml", capfd, "--trace", tmp_path / "both")
    assert (lit["right"], lit["notes"]) == (4, [])


@pytest.mark.long
def test_imported_frames_stay_whole_and_the_page_shows_the_rectangle(tmp_path, capfd):
    assert main(["new", str(tmp_path / "p"), "--from", "camera"]) == 0
    file = tmp_path / "p/camera.toml"
    file.write_text(file.read_text().replace('"edges.tflite" }', '"edges.tflite", region = [70, 20, 24, 48] }'))
    for door, name in ("closed", "nothing"), ("open", "cup"), ("half", "ball"):
        (tmp_path / "photos" / name).mkdir(parents=True)
        for seed in range(6):
            Image.fromarray(yard(door, seed)).save(tmp_path / "photos" / name / f"{seed}.bmp")
    assert main(["fleet", "traces", str(tmp_path / "photos"), "-o", str(tmp_path / "p/traces")]) == 0
    assert mentions(capfd.readouterr().err, "not square", "crop")
    boards, log = tried(file, capfd)
    assert sum(board["right"] for board in boards) == sum(board["windows"] for board in boards) > 0
    assert "warning" not in log
    assert main(["report", str(tmp_path / "p/run"), "-o", str(tmp_path / "page.html")]) == 0
    assert "left:70%;top:20%;width:24%;height:48%" in (tmp_path / "page.html").read_text()


@pytest.mark.long
def test_the_score_says_that_a_board_would_refuse_the_pictures_of_a_program_that_does_not_crop(tmp_path, capfd):
    assert main(["new", str(tmp_path / "p"), "--from", "camera"]) == 0
    source = tmp_path / "p/main/camera.c"
    source.write_text(re.sub(r"gossamer_region\(.*\);", "GOSSAMER_NO_USE;", source.read_text()))
    boards, log = tried(tmp_path / "p/camera.toml", capfd, "--set", "fleet.front.region=[0,0,90,90]", "--seconds", 3)
    assert all(mentions(" ".join(board["notes"]), "would refuse", "camera.c") for board in boards)
    assert "SIDE" not in log
