"""The real ESPHome accepts the examples, and refuses mistakes with one message that names the fix."""

from __future__ import annotations

import json
import re
import shutil
import zipfile
import zlib
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import build_fleet_image, scaling_of
from gossamer.models import zoo
from tests.esphome.conftest import COMPONENTS, KEY, ROOT, esphome

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("installed")]

EXAMPLES = ROOT / "examples" / "esphome"
NAMES = {path.stem for path in EXAMPLES.glob("*.yaml")} - {"board", "secrets", "secrets.example"}
CHIP = "esp32: {variant: esp32s3, framework: {type: esp-idf}"
HEAD = f"""esphome: {{name: board}}
external_components: [{{source: {{type: local, path: "{COMPONENTS}"}}, components: [gossamer, gossamer_model]}}]
wifi: {{ssid: network, password: password}}
sensor:
  - {{platform: template, id: fast, unit_of_measurement: g, update_interval: 20ms}}
  - {{platform: template, id: hasty, unit_of_measurement: g, update_interval: 5ms}}
  - {{platform: template, id: slow, unit_of_measurement: "°C"}}
  - {{platform: template, id: odd, unit_of_measurement: lx}}
  - {{platform: template, id: calm, unit_of_measurement: g, update_interval: 20ms, filters: [throttle_average: 5s]}}
  - {{platform: template, id: mean, unit_of_measurement: g, update_interval: 20ms, filters: [median: ]}}
"""
GOOD = f"gossamer:\n  key: {KEY}\n  classes: [a, b]\n"
FAST = f"udp:\n{GOOD}  sensors: [fast]\n"
MACHINE = f"gossamer:\n  key: {KEY}\n  learn_normal: 5min\n  sensors: [fast]\n"
SHAKEN = f"i2c: {{sda: 5, scl: 6, frequency: 400kHz}}\ngossamer:\n  key: {KEY}\n  accelerometer:\n"
MIC = """i2s_audio: {i2s_lrclk_pin: 42}
microphone: [{platform: i2s_audio, id: mic, adc_type: external, i2s_din_pin: 41, pdm: true"""
CAMERA = re.search(r"^psram:.*?(?=^gossamer:)", (EXAMPLES / "garage.yaml").read_text(), re.DOTALL | re.MULTILINE)[0]
OLD_CAMERA = """esp32: {variant: esp32}
psram:
i2c: {id: bus, sda: 26, scl: 27}
esp32_camera: {id: eye, i2c_id: bus, external_clock: {pin: 4}, data_pins: [13, 18, 19, 21, 36, 39, 34, 35],
  vsync_pin: 25, href_pin: 23, pixel_clock_pin: 22}
"""
EYE = f"udp:\n{CAMERA}{GOOD}  camera: eye\n"
WORDS = f"udp:\n{MIC}}}]\n{GOOD}  microphone: mic\n"
TYPED = WORDS.replace("[a, b]", "[lights on, lights off]") + "  typed: true\n"
SPEAKER = "speaker: [{platform: i2s_audio, id: loud, dac_type: external, i2s_dout_pin: 15}]\n"
STOP = "  on_guess:\n    - gossamer.stop_listening:\n"
MODEL = "gossamer_model:\n  model: eye.zip\n"
# The fleet file that says what the example commands.yaml does.
COMMANDS = """name = "commands"
model.kind = "examples"
link.mtu_bytes = 250
[fleet]
classes = ["lights on", "lights off", "blinds"]
typed = true
say = { blinds = ["open the blinds", "blinds up"] }
front = { kind = "words" }
"""

REFUSED = {
    "learn classes, not numbers": f"{FAST}  target: lux\n",
    "Sensor 'slow' is too slow: it updates every 60000 ms, and another every 20 ms": FAST.replace(
        "[fast]", "[fast, slow]"
    ),
    "its filter `median` drops values": FAST.replace("[fast]", "[fast, mean]"),
    "add the line `gs_samples, 0x40, 0, , 0x40000`": f"{FAST}{CHIP}, partitions: own.csv}}\n",
    "Together, the models need 300,000 bytes": f"{EYE}  backbone: half.zip\n{MODEL}  camera: eye\n".replace(
        "eye.zip", "half.zip"
    ),
    "set its update_interval to 20ms or more": FAST.replace("[fast]", "[hasty]"),
    "The range of sensor 'odd' is not known": FAST.replace("[fast]", "[odd]"),
    "A range is the lowest and the highest value": FAST.replace("[fast]", "[{id: odd, range: [5, 1]}]"),
    "add `udp:`, `espnow:` or `mqtt:`": FAST.replace("udp:\n", ""),
    "There is no such block; add `mqtt:`": f"{FAST}  transport: mqtt\n",
    "32 random bytes in base64": FAST.replace(KEY, "password"),
    "1 to 255 different classes": FAST.replace("[a, b]", "[a, a]"),
    "set `unknown_below`, such as 70%": FAST.replace("[a, b]", "[a]"),
    "put the name in quotes": FAST.replace("[a, b]", "[on, b]"),
    "uses the state 'unknown' itself": FAST.replace("[a, b]", "[a, unknown]"),
    "A board holds 2 to 1024 examples": f"{FAST}  keep: 5000\n",
    "Cannot specify more than one of": f"{FAST}  learn_normal: 5min\n",
    "no effect without learn_normal": f"{FAST}  follow_drift: 12%\n",
    "bus is too slow": SHAKEN.replace("400kHz", "100kHz"),
    "follows slow changes by itself": f"{SHAKEN}  follow_drift: 12%\n",
    "only for `accelerometer`": f"{MACHINE}  level: {{name: Level}}\n",
    "at most 384 examples": f"{MACHINE}  follow_drift: 12%\n  keep: 400\n",
    "There is no class 'c'": f"{FAST}  on_guess:\n    - gossamer.label: c\n",
    "gossamer.stop_listening needs a `microphone`": FAST + STOP,
    "only for a microphone with `classes`": f"{FAST}  press_first: true\n",
    "Typed commands need a `microphone`": f"{FAST}  typed: true\n",
    "there is no speech model; write `backbone: english_3`": f"{TYPED}  backbone: none\n",
    "english_1 has no text encoder; write": f"{TYPED}  backbone: english_1\n",
    "mute.zip has no text encoder; run `gossamer models esphome` again": f"{TYPED}  backbone: mute.zip\n",
    "is also the command of the class 'lights on'": f"{TYPED}  wake_word: lights on\n",
    "never runs without a `wake_word`": f"{TYPED}  on_wake: [delay: 1s]\n",
    "did you mean 'lights on'?": f"{TYPED}  say: {{light on: lamp on}}\n",
    "or [] if it is only taught": f"{TYPED}  say: {{lights on: }}\n",
    "sounds the same as 'lights on'": TYPED.replace("lights off", "Lights_On"),
    "The microphone runs at 44100 Hz": f"udp:\n{MIC}, sample_rate: 44100}}]\n{GOOD}  microphone: mic\n",
    "eye.zip is no speech embedding": f"udp:\n{MIC}}}]\n{GOOD}  microphone: mic\n  backbone: eye.zip\n",
    "A camera needs a `backbone`": EYE,
    "This is only for `sensors`": f"{EYE}  backbone: eye.zip\n  levels: 2min\n",
    "have no hold time": f"udp:\n{MIC}}}]\n{GOOD}  microphone: mic\n  hold: 5s\n",
    "lacks the scaling of its features": f"{EYE}  backbone: unscaled.zip\n",
    "This accepts one particular loss": f"{FAST}  accept_loss: true\n",
    "applies only to a camera": f"{FAST}  low_light: true\n",
    "must lie inside the picture": f"{EYE}  backbone: eye.zip\n  region: [90, 0, 20, 20]\n",
    "absent.zip cannot be read": f"{EYE}  backbone: absent.zip\n",
    "cut.zip is not an exported model, or is damaged": f"{EYE}  backbone: cut.zip\n",
    "newer.zip comes from a newer Gossamer": f"{EYE}  backbone: newer.zip\n",
    "needs 400,000 bytes of internal RAM": f"{EYE}  backbone: wide.zip\n",
    "lower `keep`, or add `psram:`": FAST.replace("[fast]", f"[{'fast, ' * 10}]") + "  keep: 720\n",
    "set esp32.flash_size": f"{EYE}  backbone: heavy.zip\n",
    "which is not rows of 1 sensors": f"{MODEL}  sensors: [fast]\n",
    "name one class for each": f"{CAMERA}{MODEL}  camera: eye\n  classes: [a, b]\n  guess: {{name: Guess}}\n",
    "as in `pixel_range: [0, 1]`": f"{CAMERA}gossamer_model: {{model: int16.zip, camera: eye}}\n",
    "int16.zip can only run in `gossamer_model:`": f"{EYE}  backbone: int16.zip\n",
    "choose an index up to 9": f"{CAMERA}{MODEL}  camera: eye\n  outputs: [{{name: Out, index: 10}}]\n",
    "needs ESPHome 2026.6 or newer, and this is 2025.12.1": f"# as 2025.12.1\n{FAST}",
}


def words_on(variant: str, options: str = "") -> str:
    microphone = WORDS.replace("42", "4").replace("41, pdm: true", "5")
    return f"{microphone}esp32: {{variant: {variant}, flash_size: 8MB{options}}}\n"


ACCEPTED = {
    "Speaker 'loud' cannot play": WORDS + SPEAKER,
    "With `typed: true`, boards know": WORDS,
    "name: Teach lights off\n": TYPED,
    "WARNING 'go' is so short": TYPED.replace("lights off", "go"),
    "'zorblat' is not in the dictionary": TYPED.replace("lights off", "hey zorblat"),
    "stays deaf until it restarts": WORDS + STOP + SPEAKER,
    "`press_first: true` prevents that": f"{WORDS}  on_guess:\n    - delay: 1s\n",
    "The ESP32-C6 has no floating-point unit, so listening takes about 76 %": words_on("esp32c6"),
    "floating-point unit, so listening takes about 151 %": words_on("esp32c3", ", cpu_frequency: 80MHz"),
    "The ESP32-S2 has no floating-point unit": words_on("esp32s2"),
    "On the ESP32 a model runs without a vector unit": f"{OLD_CAMERA}{MODEL}  camera: eye\n",
    "variant: ESP32C3\n": f"{FAST}esp32: {{variant: esp32c3}}\n",
    "add `levels: 2min` and `hold: 5min`": FAST.replace("[fast]", "[slow]"),
    "add a time such as `hold: 5min`": FAST,
    "write `backbone: english_3` and remove": f"{WORDS}  backbone: none\n",
    "tested with ESPHome 2026.12, not 2027.1.0": f"# as 2027.1.0\n{FAST}",
    "Sensor 'calm' is so slow that only its present value counts": FAST.replace("[fast]", "[calm]"),
    "only about 180,000 are free in one piece": f"{CAMERA}gossamer_model: {{model: tight.zip, camera: eye}}\n",
    f"name: Teach 关 ({zlib.crc32('关'.encode()):08x})": FAST.replace("[a, b]", "[开, 关]"),
    "low_light: false\n": f"{EYE}  backbone: unscaled.zip\n  low_light: false\n",
    "low_light: true\n": f"{EYE.replace('[a, b]', str(list('abcdefghij')))}  backbone: eye.zip\n  low_light: true\n",
    "- 20.5\n": f"{EYE}  backbone: eye.zip\n  check_view: true\n  region: [40%, 50, 25, 20.5]\n",
    "name: Teach stop\n": FAST.replace("[a, b]", "[开, stop, 关]"),
    "partitions: ": f"{FAST}{CHIP}, partitions: whole.csv}}\n",
    "pixel_range:": f"{CAMERA}gossamer_model: {{model: int16.zip, camera: eye, pixel_range: [-1, 1]}}\n",
    "will get black as -2 and white as 3.1": f"{CAMERA}gossamer_model: {{model: normalized.zip, camera: eye}}\n",
    "name: Teach normal": f"gossamer: {{key: {KEY}, learn_normal: 9s, sensors: [{{id: odd, range: [0, 9]}}]}}\n",
    "write `accelerometer:` in place of": MACHINE,
    "name: Changed band": SHAKEN,
    "sensitivity: 0.5": f"{SHAKEN}  sensitivity: 50%\n",
    "follow_drift: 1.5": f"{MACHINE}  hold: 15s\n  follow_drift: 150%\n",
    "name: It is b": f"mqtt: {{broker: localhost}}\n{GOOD}  sensors: fast\n  buttons: {{class: b, name: It is b}}\n",
}


def changed(folder: Path, name: str, format_=1, input_=(), without="", **chip):
    with zipfile.ZipFile(folder / "eye.zip") as source, zipfile.ZipFile(folder / name, "w") as target:
        about = json.loads(source.read("model.json")) | {"format": format_}
        about.pop(without, None)
        about["input"].update(input_)
        about["targets"]["esp32s3"] |= chip
        for member in source.namelist():
            target.writestr(member, json.dumps(about) if member == "model.json" else source.read(member))


@pytest.fixture(scope="module")
def folder(tmp_path_factory, installed):
    folder = tmp_path_factory.mktemp("configs")
    assert main(["models", "esphome", str(zoo.get("mnist_lenet5").tflite), "-o", str(folder / "eye.zip")]) == 0
    (folder / "cut.zip").write_bytes((folder / "eye.zip").read_bytes()[:5000])
    changed(folder, "newer.zip", format_=4)
    changed(folder, "unscaled.zip", without="scaling")
    changed(folder, "wide.zip", ram_bytes=400_000)
    changed(folder, "heavy.zip", flash_bytes=900_000)
    changed(folder, "tight.zip", ram_bytes=190_000)
    changed(folder, "half.zip", ram_bytes=150_000)
    changed(folder, "int16.zip", 3, {"type": "int16", "scales": [2**-15], "zero_points": [0], "stride": 1})
    changed(folder, "normalized.zip", input_={"scale": 0.02, "zero_point": -28})
    shutil.copy(COMPONENTS / "gossamer" / "english_1.zip", folder / "mute.zip")
    (folder / "own.csv").write_text("app0, app, factory, , 2M\n# gs_samples, 0x40, 0, , 0x40000\n")
    (folder / "whole.csv").write_text("app0, app, factory, , 2M\ngs_samples, 0x40, 0, , 0x40000\n")
    return folder


@pytest.fixture(scope="module")
def answers(folder, python):
    cases = {expected: folder / f"case{number}.yaml" for number, expected in enumerate(REFUSED | ACCEPTED)}
    for expected, path in cases.items():
        text = (REFUSED | ACCEPTED)[expected]
        path.write_text(text + HEAD + ("" if "esp32: {" in text else f"{CHIP}}}\n"))
    done = esphome(str(Path(__file__).with_name("configure.py")), *cases.values(), cwd=folder, python=python)
    assert done.returncode == 0, done.stdout
    return {expected: Path(f"{path}.out").read_text() for expected, path in cases.items()}


@pytest.mark.parametrize("expected", REFUSED | ACCEPTED)
def test_esphome_config(expected, answers):
    said = answers[expected]
    assert said.count(expected) == 1 and "Traceback" not in said, said
    assert said.split()[-1] == ("2" if expected in REFUSED else "0"), said
    for warning in "floating-point unit", "vector unit", "cannot play":
        assert (warning in said) == (warning in expected), said


def test_an_owners_speech_model_takes_typed_commands(tmp_path):
    speech = ROOT / "models" / "speech"
    # With one more byte the model is the same, but the built-in encoder no longer belongs to it.
    model = (speech / "english_3.tflite").read_bytes() + b"\0"
    encoder = (speech / "english_3.text").read_bytes()
    encoder = encoder[:4] + zlib.crc32(model).to_bytes(4, "little") + encoder[8:-4]
    (tmp_path / "mine.tflite").write_bytes(model)
    (tmp_path / "mine.text").write_bytes(encoder + zlib.crc32(encoder).to_bytes(4, "little"))
    assert main(["models", "esphome", str(tmp_path / "mine.tflite"), "-o", str(tmp_path / "mine.zip")]) == 0
    rules = "  variants: true\n  margin: 0.03\n  wake_word: hey jarvis\n"
    (tmp_path / "board.yaml").write_text(f"{TYPED}  backbone: mine.zip\n{rules}{HEAD}{CHIP}}}\n")
    done = esphome("compile", "--only-generate", "board.yaml", cwd=tmp_path)
    assert done.returncode == 0, done.stdout
    folder = tmp_path / ".esphome" / "build" / "board" / "gossamer-fleet"
    fleet = FleetFolder.read(folder)
    assert fleet.fleet.own.commands.names == ["lights on", "lights off"] and fleet.fleet.own.wake_word == (
        "hey jarvis",
    )
    assert build_fleet_image(fleet.fleet, scaling=scaling_of(fleet.image)) == fleet.image


@pytest.mark.parametrize("name", sorted(NAMES))
def test_an_example_generates_a_project(name, folder, python, tmp_path):
    shutil.copytree(EXAMPLES, tmp_path, dirs_exist_ok=True)
    board = tmp_path / "board.yaml"
    assert (EXAMPLES / re.search(r"path: (.*)", board.read_text())[1]).resolve() == COMPONENTS.resolve()
    board.write_text(re.sub(r"path: .*", f'path: "{COMPONENTS}"', board.read_text()))
    (tmp_path / "secrets.yaml").write_text((EXAMPLES / "secrets.example.yaml").read_text().replace("REPLACE", KEY))
    shutil.copy(folder / "eye.zip", tmp_path)
    if name == "washer":
        with (tmp_path / "washer.yaml").open("a") as file:
            file.write("  journal: true\n")
    done = esphome("compile", "--only-generate", f"{name}.yaml", cwd=tmp_path, python=python)
    assert done.returncode == 0 and not re.search("cannot play|stays deaf|is so short", done.stdout), done.stdout
    project = tmp_path / ".esphome" / "build" / name
    last = (project / "partitions.csv").read_text().splitlines()[-1]  # so that a journal does not move it
    assert re.match(r"gs_samples, 0x40, 0x0, *, 0x40000", last)
    assert "gossamer_core" in (project / "src" / "idf_component.yml").read_text()
    cmake = (project / "gossamer_core" / "CMakeLists.txt").read_text()
    assert "-ffp-contract=off" in cmake and ("_vector.S" in cmake) == (name not in ("washer", "vibration", "machine"))
    assert "CONFIG_ESPTOOLPY_FLASHMODE_QIO=y" in (project / f"sdkconfig.{name}").read_text()
    if name == "voice-pe":  # The original firmware selects noise suppression with this message.
        program = (project / "src" / "main.cpp").read_text()
        assert all(part in program for part in ("xmos->set_i2c_address(0x42)", "{0xf1, 0x40, 1, 3}", "xmos->write("))
    if name == "commands":
        fleet = FleetFolder.read(project / "gossamer-fleet").fleet.own
        assert fleet.unknown_below == fleet.front.file.speech.unknown_below and "built-in speech" not in done.stdout
        (tmp_path / "commands.toml").write_text(COMMANDS)
        expected = build_fleet_image(load_fleet(tmp_path / "commands.toml"))
        assert (project / "gossamer-fleet" / "experiment.bin").read_bytes() == expected


def test_a_stored_speech_model_in_format_2_keeps_its_settings(tmp_path):
    shutil.copy(ROOT / "tests/stored/esphome-2.zip", tmp_path / "mine.zip")
    (tmp_path / "board.yaml").write_text(f"{WORDS}  backbone: mine.zip\n{HEAD}{CHIP}}}\n")
    done = esphome("compile", "--only-generate", "board.yaml", cwd=tmp_path)
    assert done.returncode == 0, done.stdout
    fleet = FleetFolder.read(tmp_path / ".esphome/build/board/gossamer-fleet")
    assert (fleet.fleet.own.unknown_below, fleet.fleet.own.front.features) == (0.55, 8)
    assert build_fleet_image(fleet.fleet) == fleet.image
