"""No example uses a pin twice, or one that its chip needs, and the stand-in core would say so."""

import re
from functools import cache
from pathlib import Path

import pytest

from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.firmware.arduino.sketches import learning_sketch
from tests.arduino.building import build, example, needs_core
from tests.arduino.fleets import WORDS, write_light_library

pytestmark = [pytest.mark.long, needs_core]

RECORD = Path(__file__).parents[2] / "examples/Record/Record.ino"
SERIAL = {"ESP32S3": {43, 44}, "ESP32": {1, 3}, "ESP32C3": {21, 20}, "ESP32C6": {16, 17}}
I2C = {"ESP32S3": {8, 9}, "ESP32": {21, 22}, "ESP32C3": {6, 7}, "ESP32C6": {23, 22}}
ANALOG = {"ESP32S3": {1}, "ESP32": {32}, "ESP32C3": {0}, "ESP32C6": {0}}
MOVES = """\
name = "moves"
model = {{ kind = "examples" }}

[fleet]
classes = ["up", "down", "rest"]
background = "rest"
front = {{ kind = "motion", channels = {}, rate_hz = 50, window = 64, step = 8 }}
traces = {{ counts_per_unit = [100], steady_channels = [0, 1, 2], steady_magnitude = {} }}
"""


MISTAKES = {
    "pin 9 is used twice": "Wire.begin(), pinMode(BOOT_PIN, INPUT_PULLUP);",
    "needs pinMode": "digitalRead(BOOT_PIN);",
    "pin 12 is not free": "Wire.begin(12, 13);",
}
PRINTING = """void setup() {}
void loop() {
  float values[] = {0, 0, 0, 7};
  if (readSensor(values)) Serial.printf("%.2f %.2f %.2f %.0f\\n", values[0], values[1], values[2], values[3]);
}"""


def sketch_of(text, folder):
    (folder / "fleet.toml").write_text(text)
    return learning_sketch(load_fleet(folder / "fleet.toml"), "any_fleet")


def joined(sketches):
    """Return one sketch that runs any of these, since each build takes a second. A line from Serial chooses which."""
    text = "#include <ESP_I2S.h>\n#include <Wire.h>\n#define GOSSAMER_FEATURES 2\nvoid (*chosen_loop)();\n"
    setup = "void setup() {\nconst std::string name = Serial.readStringUntil('\\r').c_str();\nSerial.read();\n"
    for at, (name, sketch) in enumerate(sketches.items()):
        text += f"namespace sketch{at} {{\n{re.sub('#include .*', '', sketch)}\n}}\n"
        setup += f'if (name == "{name}") sketch{at}::setup(), chosen_loop = sketch{at}::loop;\n'
    return f"{text}{setup}}}\nvoid loop() {{ chosen_loop(); }}\n"


@pytest.fixture(scope="module")
def program_for(plants, tmp_path_factory):
    folder = tmp_path_factory.mktemp("light")
    light = write_light_library(folder)
    files = {"rows": example(plants), "battery": example(plants, "Battery"), "record": RECORD, "analog": example(light)}
    sketches = {name: file.read_text("utf-8") for name, file in files.items()}
    sketches["three axes"] = sketch_of(MOVES.format(3, 10.4), folder).partition("void setup")[0] + PRINTING
    sketches |= {report: f"void setup() {{ {code} }} void loop() {{}}" for report, code in MISTAKES.items()}
    microphone = {"microphone": sketch_of(WORDS, folder)}  # test_chips.py shows that other chips refuse it.
    return cache(lambda chip: build(light, joined(sketches | microphone if chip == "ESP32S3" else sketches), pins=chip))


def pins_of(room, program, name):
    board = room.plug(program)
    board.type([name])
    room.run(2)
    return {pin for pin in range(63) if board.chip.used_pins >> pin & 1}


@pytest.mark.parametrize("chip", SERIAL)
def test_the_examples_use_each_pin_once(room, program_for, chip):
    """test_sketches.py has the example for gestures."""
    for name, pins in {"rows": set(), "battery": set(), "record": I2C[chip], "analog": ANALOG[chip]}.items():
        assert pins_of(room, program_for(chip), name) == SERIAL[chip] | pins


def test_the_microphone_has_its_own_pins(room, program_for):
    assert pins_of(room, program_for("ESP32S3"), "microphone") == SERIAL["ESP32S3"] | {41, 42}


@pytest.mark.parametrize("report", MISTAKES)
def test_the_core_reports_a_wrong_use_of_a_pin(room, program_for, report):
    program = program_for("ESP32C3")
    with pytest.raises(AssertionError, match=report):
        pins_of(room, program, report)


def test_the_gesture_example_has_the_channels_and_the_unit_of_the_recordings(room, program_for):
    board = room.plug(program_for("ESP32S3"), mpu_rate_hz=50)
    board.play([[1, -2, 0, 90, 90, 90]])
    board.type(["three axes"])
    board.wait_for("9.81 -19.62 0.00 7", 1)


@pytest.mark.parametrize(
    ("name", "reading"),
    [("record", "ax:5.000,ay:-2.000,az:0.000,gx:0.000,gy:0.000,gz:0.000"), ("three axes", "49.05 -19.62 0.00 7")],
)
def test_an_mpu_that_lost_its_power_is_set_up_again(room, program_for, name, reading):
    """The reading is beyond the range that the sensor has after a power-up."""
    board = room.plug(program_for("ESP32S3"), mpu_rate_hz=50)
    board.play([[5, -2, 0, 0, 0, 0]])
    board.type([name])
    board.wait_for(reading, 1)
    board.chip.mpu_lost_power = True
    room.run(0.2)
    readings = [line for line in board.answers if "sensor" not in line]
    assert not board.chip.mpu_lost_power and board.answers[-1].endswith(reading)
    assert all(line.endswith(reading) for line in readings)


@pytest.mark.parametrize(("channels", "magnitude"), [(6, 2048), (6, 0), (4, 1)])
def test_recordings_of_another_sensor_get_the_button_but_no_mpu(tmp_path, channels, magnitude):
    sketch = sketch_of(MOVES.format(channels, magnitude), tmp_path)
    assert "analogRead" in sketch and "Wire" not in sketch and 'BUTTON_CLASS = "down"' in sketch
