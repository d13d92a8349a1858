"""The component writes a fleet's image without numpy; it must be the image that `gossamer fleet build` writes."""

from __future__ import annotations

import importlib
import json
import struct
import sys
import types
import zipfile
import zlib
from dataclasses import replace

import pytest

from gossamer.fleet.config.backbone_file import read_backbone
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.config.front import SPEECH_MODELS
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import build_fleet_image, fleet_words, scaling_of
from gossamer.fleet.image.memory import board_sizes
from gossamer.models import zoo
from gossamer.spec.learners.examples import Examples
from tests.esphome.conftest import COMPONENTS, ROOT
from tests.outside import outside

# The package's own __init__.py needs ESPHome, and these two modules do not.
sys.modules["component"] = types.ModuleType("component")
sys.modules["component"].__path__ = [str(COMPONENTS / "gossamer")]
image, plan = (importlib.import_module(f"component.{name}") for name in ("_image", "_plan"))

G = (-2.0, 2.0)


def bundle_of(path):
    model = read_backbone(path.name, path)
    return types.SimpleNamespace(
        tflite=path.read_bytes(),
        crc=zlib.crc32(path.read_bytes()),
        shape=model.shape,
        inputs=model.shape[1] * model.shape[2] * model.shape[3],
        outputs=model.outputs,
        input_quantization=(model.scale, model.zero_point),
        scaling=([0.5] * model.outputs, [2.0] * model.outputs),
        speech=model.speech and (model.speech.pooled, model.speech.unknown_below),
    )


def fleet_of(kind):
    if kind in ("words", "pictures", "low light"):
        words = kind == "words"
        bundle = bundle_of(
            outside("senses/models/speech_embedding_stream_int8.tflite") if words else zoo.get("mnist_lenet5").tflite
        )
        front = plan.sound_front(bundle) if words else plan.picture_front(bundle, kind == "low light")
        return image.Fleet(["a", "b"], front, words, 60, 0.7 * words), bundle
    if kind in ("checked view", "region"):
        fleet, bundle = fleet_of("low light" if kind == "checked view" else "pictures")
        front = plan.with_view(
            fleet.front, bundle, kind == "checked view", [40, 50, 25, 20.5] if kind == "region" else []
        )
        return replace(fleet, front=front), bundle
    if kind == "sensitivity":
        return replace(fleet_of("vibration")[0], sensitivity_percent=50), None
    motion = plan.sensor_front([G] * 3, 20)
    return {
        "mel": image.Fleet(["lights", "Küche", 'say "stop"'], plan.sound_front(None), True, 200, 0.7),
        "motion": image.Fleet(["normal", "finished"], motion, False, 200),
        "one slow channel": image.Fleet(["a", "b"], plan.sensor_front([(0, 3600)], 1000), False, 1000),
        "present values": image.Fleet(["a", "b", "c"], plan.sensor_front([G, (0, 100)], 0), False, 50),
        "levels": image.Fleet(["a", "b"], plan.levels_front([G], 120), False, 200, hold_ms=300_000, nearest=True),
        "anomaly": image.Fleet(["normal", "anomaly"], replace(motion, mean_of=8), True, 200, learn_normal_s=600),
        "vibration": image.Fleet(
            ["normal", "louder", "changed"], plan.vibration_front(), True, 200, 0, 240, hold_ms=15_000
        ),
        "drift": image.Fleet(["normal", "anomaly"], motion, True, 200, 0, 600, hold_ms=15_000, drift_percent=12),
    }[kind], None


@pytest.mark.parametrize(
    "kind",
    [
        "mel",
        "motion",
        "one slow channel",
        "present values",
        "levels",
        "anomaly",
        "drift",
        "sensitivity",
        "vibration",
        "words",
        "pictures",
        "low light",
        "checked view",
        "region",
    ],
)
def test_the_image_is_that_of_its_fleet_file(kind, tmp_path):
    fleet, bundle = fleet_of(kind)
    for name, content in (fleet.folder() | ({"backbone.tflite": bundle.tflite} if bundle else {})).items():
        (tmp_path / name).write_bytes(content)
    folder = FleetFolder.read(tmp_path)
    assert build_fleet_image(folder.fleet, scaling=scaling_of(folder.image)) == fleet.image()
    needed, _ = board_sizes(folder.image)
    assert needed <= plan.heap_bytes(fleet.front, len(fleet.classes), fleet.keep) <= 1.5 * needed + 8000


def test_an_accelerometer_has_the_model_of_the_starter():
    starter = build_fleet_image(load_fleet(ROOT / "examples/start/machine/machine.toml"))
    assert fleet_words(fleet_of("vibration")[0].image())["model"] == fleet_words(starter)["model"]


# As first released. With another number, updated boards would ignore the others, and drop their examples.
RELEASED = {
    "mel": 0x3239C7C2,
    "motion": 0xB90AD417,
    "one slow channel": 0x8B97D842,
    "present values": 0x54604280,
    "anomaly": 0x4577EB18,
}


@pytest.mark.parametrize("kind", RELEASED)
def test_a_configuration_keeps_its_model_number(kind):
    assert fleet_words(fleet_of(kind)[0].image())["model"] == RELEASED[kind]


@pytest.mark.parametrize(
    ("ends", "zero", "far"), [((0, 3600), 0, 3600), ((0, 3.6), 0, 3.6), ((-16, 4), 0, 16), ((400, 2000), 400, 2000)]
)
def test_levels_count_from_the_value_nearest_to_zero(ends, zero, far):
    low, high = plan.levels_range(*ends)
    counts = [(value - (low + high) / 2) * 32768 / (high - low) for value in (zero, far)]  # as in fleet.cpp
    assert counts == pytest.approx([0, 3600], abs=1e-6)


def test_other_ranges_are_another_model():
    models = {
        fleet_words(image.Fleet(["a", "b"], plan.sensor_front(ranges, 20), False, 20).image())["model"]
        for ranges in ([G, G], [G, (-4, 4)], [(-4, 4), G])
    }
    assert len(models) == 3


@pytest.mark.parametrize("features", [1, 57, 96, 256, 1001])
def test_as_many_examples_as_a_fleet_file_allows(features):
    most = plan.most_examples(features)
    assert not list(Examples(features, 2, most).problems())
    assert list(Examples(features, 2, most + 1).problems())


def test_each_interval_is_another_model():
    fronts = [plan.sensor_front([G], interval_ms) for interval_ms in range(20, 1001)]
    kinds = {(front.rate_hz, struct.pack(f"<{len(front.mean)}f", *front.mean)) for front in fronts}
    assert len(kinds) == len(fronts)
    for first, second in ((700, 1000), (400, 600)):
        images = [image.Fleet(["a", "b"], fronts[ms - 20], False, 20).image() for ms in (first, second)]
        assert fleet_words(images[0])["model"] != fleet_words(images[1])["model"]


def test_the_component_knows_the_speech_models_of_a_fleet_file():
    assert plan.SPEECH_MODELS == SPEECH_MODELS  # it is installed without Gossamer, so it has a list of its own


@pytest.mark.parametrize(
    ("name", "choice"),
    [("english_1", 'front.file = "english_1"'), ("english_2", 'front.file = "english_2"'), ("english_3", "")],
)
def test_a_built_in_speech_model_gives_the_image_of_a_fleet_file_that_sets_nothing_else(name, choice, tmp_path):
    model, export = f"models/speech/{name}.tflite", (COMPONENTS / f"gossamer/{name}.zip").relative_to(ROOT)
    with zipfile.ZipFile(ROOT / export) as archive:
        is_current = archive.read("model.tflite") == (ROOT / model).read_bytes()
        about = json.loads(archive.read("model.json"))
    assert is_current, f"run `gossamer models esphome {model} -o {export}`"
    assert about["format"] == 2, "a component that knows only format 1 would average seven outputs"
    bundle = bundle_of(ROOT / model)
    bundle.scaling = about["scaling"]["mean"], about["scaling"]["gain"]
    bundle.speech = about["speech"]["pooled"], about["speech"]["unknown_below"]
    fleet = image.Fleet(["a", "b"], plan.sound_front(bundle), True, 200, bundle.speech[1])
    own = f'[fleet]\nclasses = ["a", "b"]\nfront.kind = "words"\n{choice}'
    (tmp_path / "x.toml").write_text(f'name = "x"\nmodel.kind = "examples"\nlink.mtu_bytes = 250\n{own}')
    assert build_fleet_image(load_fleet(tmp_path / "x.toml")) == fleet.image()
