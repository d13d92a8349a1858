"""The defaults for cameras, speech and anomalies are on, and fleets that were built with the former ones are kept."""

import shutil
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.fleet.as_data.tables import load_sampled_fleet, sampled_digest
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.folder.releases.store import Store
from gossamer.fleet.image.image import build_fleet_image, scaling_of
from gossamer.fleet.image.weights_file import Given
from gossamer.fleet.weights.starting import image_of
from tests.compatibility.releases import run_released
from tests.fleet.sensing import dense, eye
from tests.messages import mentions

CLASSES = 'classes = ["a", "b"]\nlabels = "state"\n'
EXAMPLES = 'kind = "examples"'
CAMERA = 'kind = "model", file = "eye.tflite"'
MOTION = 'kind = "motion", channels = 1, rate_hz = 50, window = 32, step = 16'
NORMAL = "learn_normal_s = 20\n"
BUILD = ["fleet", "build", "fleet.toml"]
V0_26_0, V0_28_0 = "f2b947bd", "52dd2dfe"


@pytest.fixture(autouse=True)
def _in_project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name, model in {"eye": eye(side=24), "small": eye(side=22), "dense": dense((1, 64, 3))}.items():
        Path(f"{name}.tflite").write_bytes(model)
    Path("traces").mkdir()


def write(front, own=CLASSES, model=EXAMPLES):
    table = f"[model]\n{model}\n" if "classes" in own else ""
    Path("fleet.toml").write_text(f'name = "f"\n{table}[fleet]\n{own}front = {{ {front} }}\n')
    return Path("fleet.toml")


def write_traces(front):
    if front == MOTION:
        Path("traces/0.csv").write_text("ms,z\n" + "".join(f"{20 * row},{row * row % 89}\n" for row in range(400)))
    elif front == CAMERA:
        Path("traces/0").mkdir()
        for number, pixels in enumerate(np.random.default_rng(0).integers(40, 255, (8, 4, 4, 3), np.uint8)):
            Image.fromarray(pixels.repeat(6, 0).repeat(6, 1)).save(f"traces/0/{number}.png")
        rows = "".join(f"{1000 * number},{number}.png,{'ab'[number % 2]}\n" for number in range(8))
        Path("traces/0/pictures.csv").write_text(f"ms,file,label\n{rows}")


@pytest.mark.parametrize(
    ("front", "own", "model", "low_light", "check_view"),
    [
        (CAMERA, CLASSES, EXAMPLES, True, True),
        (CAMERA, CLASSES, "means = true", True, True),
        (CAMERA, CLASSES, "means = true\nlayers = [12, 2]", True, False),
        (CAMERA, CLASSES, "layers = [12, 2]", True, False),
        (CAMERA, NORMAL, "", True, False),
        (CAMERA.replace("eye", "small"), CLASSES, EXAMPLES, True, False),
        (f"{CAMERA}, low_light = false", CLASSES, EXAMPLES, False, True),
        (f"{CAMERA}, check_view = false", CLASSES, EXAMPLES, True, False),
        (f"{CAMERA.replace('eye', 'dense')}, rate_hz = 100, step = 64", CLASSES, EXAMPLES, None, None),
    ],
)
def test_a_camera_has_the_options_that_it_can_use(front, own, model, low_light, check_view):
    loaded = load_fleet(write(front, own, model)).own.front
    assert (loaded.low_light, loaded.check_view) == (low_light, check_view)


def test_speech_and_anomalies():
    assert load_fleet(write('kind = "words"')).own.front.file.name == "english_3"
    assert load_fleet(write(MOTION, NORMAL)).own.hold_s == 15
    assert load_fleet(write(MOTION, NORMAL), ["fleet.hold_s=0"]).own.hold_s == 0
    assert load_fleet(write(MOTION)).own.hold_s == 0


@pytest.mark.parametrize(("front", "own"), [(CAMERA, CLASSES), ('kind = "words"', CLASSES), (MOTION, NORMAL)])
def test_a_stored_fleet_keeps_the_defaults_that_it_was_written_with(front, own):
    fleet = load_fleet(write(front, own))
    image = build_fleet_image(fleet, scaling=np.ones((2, fleet.own.front.features), np.float32))
    Path("out").mkdir()
    FleetFolder.write(Path("out"), fleet, image, 2)
    stored = FleetFolder.read(Path("out"))
    for one in stored.fleet, stored.changed([]):
        assert one.own.model_dump() == fleet.own.model_dump()


def test_an_experiments_digest_tells_the_defaults_apart(monkeypatch):
    """A run that began with the former defaults must not resume on other features."""
    write_traces(CAMERA)
    now = sampled_digest(write(CAMERA), False)
    monkeypatch.setattr("gossamer.fleet.config.fleet.add_camera_defaults", lambda tables, is_stored: {})
    assert sampled_digest(Path("fleet.toml"), False) != now


def test_weights_from_before_are_told_the_line_that_suits_them():
    before = load_sampled_fleet(write(f"{CAMERA}, low_light = false"))
    weights, scaling = np.zeros(26, np.float32), np.ones((2, 12), np.float32)
    given = Given(weights, scaling, {"layers": [12, 2]}, ("a", "b"), before.own.front.meaning())
    Path("weights.npz").write_bytes(given.dumps())
    with pytest.raises(RunError, match="write low_light = false in fleet.front"):
        image_of(load_fleet(write(CAMERA, model='weights = "weights.npz"')), {})
    with pytest.raises(RunError, match="use the same fleet.front"):
        image_of(load_fleet(write(f"{CAMERA}, low_light = true", model='weights = "weights.npz"')), {})


@pytest.mark.long
@pytest.mark.parametrize(
    ("commit", "front", "own", "kept_front", "kept_own"),
    [
        (V0_26_0, CAMERA, CLASSES, ["low_light = false", "check_view = false"], []),
        (V0_28_0, 'kind = "words"', CLASSES, ['file = "english_1"'], []),
        (V0_28_0, MOTION, NORMAL, [], ["hold_s = 0"]),
    ],
    ids=["camera", "speech", "anomaly"],
)
def test_a_fleet_that_was_built_with_the_former_defaults_needs_a_decision(
    commit, front, own, kept_front, kept_own, capfd
):
    write(front, own)
    write_traces(front)
    run_released(commit, f"import gossamer.cli as cli; assert 'released' in cli.__file__; exit(cli.main({BUILD}))")
    old = FleetFolder.read(Path("out"))
    assert build_fleet_image(old.fleet, scaling=scaling_of(old.image)) == old.image
    capfd.readouterr()
    assert main(BUILD) == 2 and FleetFolder.read(Path("out")).image == old.image
    lines = [f"{line} in fleet.front" for line in kept_front] + [f"{line} under [fleet]" for line in kept_own]
    assert mentions(capfd.readouterr().err, f"write {' and '.join(lines)}\n", "--replace")

    shutil.copytree("out", "replaced")
    assert main([*BUILD, "--out=replaced", "--replace"]) == 0 == main([*BUILD, "--out=replaced"])
    store = Store(Path("replaced"))
    for release in store.releases.values():
        with store.checked_out(release) as stored:
            assert (stored.image == old.image) == (release.number == 1)
            assert build_fleet_image(stored.fleet, scaling=scaling_of(stored.image)) == stored.image

    write(", ".join([front, *kept_front]), own + "".join(f"{line}\n" for line in kept_own))
    assert main(BUILD) == 0 and FleetFolder.read(Path("out")).image == old.image
