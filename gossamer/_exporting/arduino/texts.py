"""Write what the user of a fleet's Arduino library reads: its header, example, manifests and README."""

from __future__ import annotations

import json
import textwrap
from typing import Final

from gossamer._exporting.arduino.chips import pins_macro, pins_table
from gossamer._exporting.arduino.sources import count_features, takes_floats
from gossamer.experiment import Fleet

EXAMPLE: Final = "Learn"
PLATFORM: Final = (
    "PlatformIO's own platform espressif32 has too old an Arduino core; in platformio.ini, write platform = "
    "https://github.com/pioarduino/platform-espressif32/releases/download/stable/platform-espressif32.zip"
)
_COLUMNS: Final = 100
_LESSON_MS: Final = 3000
_ROWS: Final = """
void setup() {
  Serial.setRxBufferSize(4096);  // Pasted lines wait here while loop() is busy.
  Serial.begin(115200);
  Gossamer.begin();
}

void loop() {
  float row[GOSSAMER_FEATURES];
  String name;
  if (!Gossamer.readRow(Serial, row, name)) return;  // Fill `row` from your own sensors instead.

  if (name.length() == 0) {
    GossamerAnswer answer = Gossamer.predict(row);
    Serial.printf("%s (%.0f %%), peers: %d\\n", answer.name, 100 * answer.confidence, Gossamer.peers());
  } else if (Gossamer.teach(row, name)) {
    Serial.printf("taught %s\\n", name.c_str());
  }
}
"""
_VALUES: Final = """
void setup() {
  Serial.setRxBufferSize(4096);  // Pasted lines wait here while loop() is busy.
  Serial.begin(115200);
  Gossamer.begin();
}

void loop() {
  float row[GOSSAMER_FEATURES];
  float value;
  if (!Gossamer.readRow(Serial, row, value)) return;  // Fill `row` from your own sensors instead.

  if (isnan(value)) {
    GossamerAnswer answer = Gossamer.predict(row);
    if (answer.known) Serial.printf("%s = %g, peers: %d\\n", answer.name, answer.value, Gossamer.peers());
    else Serial.printf("unknown, peers: %d\\n", Gossamer.peers());
  } else if (Gossamer.teachValue(row, value)) {
    Serial.printf("taught %g\\n", value);
  }
}
"""
_SENSOR: Final = """
// This is called GOSSAMER_RATE_HZ times a second. Read your own sensor here, in the units of your recordings.
bool readSensor(TYPE *channels) {
  const int pins[] = {GOSSAMER_ADC1_PINS};  // The library's README lists them for each chip.
  static_assert(sizeof pins / sizeof *pins >= GOSSAMER_CHANNELS, "too few analog pins; read your own sensor here");
  for (int i = 0; i < GOSSAMER_CHANNELS; i++) channels[i] = analogRead(pins[i]);
  return true;
}

void setup() {
  Serial.begin(115200);
  Gossamer.begin(readSensor);
}

void loop() {
"""
_MICROPHONE: Final = """\
#include <ESP_I2S.h>

#ifndef CONFIG_IDF_TARGET_ESP32S3
#error "The microphone's pins and mode in setup() need an ESP32-S3. Write those of your board, and remove this line."
#endif

I2SClass microphone;

void setup() {
  Serial.begin(115200);
  microphone.setPinsPdmRx(42, 41);  // These are the clock and data pins of the XIAO ESP32S3 Sense.
  microphone.begin(I2S_MODE_PDM_RX, GOSSAMER_RATE_HZ, I2S_DATA_BIT_WIDTH_16BIT, I2S_SLOT_MODE_MONO);
  Gossamer.begin();
}

void loop() {
  int16_t sound[256];
  Gossamer.feed(sound, microphone.readBytes((char *)sound, sizeof sound) / sizeof *sound);

"""
_ANSWERING: Final = f"""\
  GossamerAnswer answer;
  if (Gossamer.nextAnswer(answer)) Serial.printf("%s (%.0f %%)\\n", answer.name, 100 * answer.confidence);

  if (Serial.available()) {{
    String name = Serial.readStringUntil('\\n');
    name.trim();
    if (Gossamer.teachLast({_LESSON_MS}, name)) Serial.printf("taught %s\\n", name.c_str());
  }}
}}
"""
_BATTERY: Final = """\
#include <esp_sleep.h>

RTC_DATA_ATTR unsigned wakes;  // This survives deep sleep.

void setup() {
  Serial.begin(115200);
  Gossamer.keepRadioOff();
  Gossamer.begin();

  // After a reset, take lessons from the serial monitor, until none has come for 20 s.
  float row[GOSSAMER_FEATURES];
  String name;
  for (uint32_t last = millis(); wakes == 0 && millis() - last < 20000; delay(1)) {
    if (!Gossamer.readRow(Serial, row, name)) continue;
    if (name.length() == 0) Serial.println(Gossamer.predict(row).name);
    else if (Gossamer.teach(row, name)) Serial.printf("taught %s\\n", name.c_str());
    last = millis();
  }

  if (wakes++ % 12 == 0) Serial.printf("sync: %s\\n", Gossamer.sync().text);

  for (int i = 0; i < GOSSAMER_FEATURES; i++) row[i] = 0;  // Read your own sensors here.
  Serial.println(Gossamer.predict(row).name);

  Serial.flush();
  esp_deep_sleep(5 * 60 * 1000000ULL);
}

void loop() {}
"""
# These turn that sketch into one for a numeric target.
_BATTERY_VALUES: Final = {
    "String name;": "float value;",
    "row, name)": "row, value)",
    "name.length() == 0": "isnan(value)",
    "Serial.println(Gossamer.predict(row).name)": 'Serial.printf("%g\\n", Gossamer.predict(row).value)',
    "teach(": "teachValue(",
    '%s\\n", name.c_str()': '%g\\n", value',
}


def library_texts(fleet: Fleet, name: str) -> dict[str, str]:
    """Return these files by their paths in the library `name`."""
    sentence = f"Boards of the Gossamer fleet {fleet.name} learn, and teach each other over ESP-NOW."
    properties = {
        "name": name,
        "version": "1.0.0",
        "author": "Gossamer",
        "maintainer": "Gossamer",
        "sentence": sentence,
        "paragraph": "It needs version 3.1 or newer of the esp32 boards package.",
        "category": "Data Processing",
        "url": "https://docs.arduino.cc/libraries/",  # The specification requires one, and a fleet has no site.
        "architectures": "esp32",
        "includes": f"{name}.h",
    }
    manifest = {
        "name": name,
        "version": "1.0.0",
        "description": sentence,
        "frameworks": "arduino",
        "platforms": "espressif32",
        "headers": [f"{name}.h"],
    }
    texts = {
        "README.md": _readme(name, sentence),
        "library.properties": "".join(f"{key}={value}\n" for key, value in properties.items()),
        "library.json": json.dumps(manifest, indent=2) + "\n",
        f"src/{name}.h": _header(fleet),
        f"examples/{EXAMPLE}/{EXAMPLE}.ino": _sketch(fleet, name),
    }
    if count_features(fleet):
        usage = (
            "A board on a battery wakes every five minutes, answers, and syncs once an hour. "
            f"Upload the example {EXAMPLE} to another board, which stays on."
        )
        body = _BATTERY
        for old, new in _BATTERY_VALUES.items() if fleet.own.target else ():
            body = body.replace(old, new)
        texts["examples/Battery/Battery.ino"] = f"{_comment(usage)}#include <{name}.h>\n{body}"
    return texts


def _comment(*paragraphs: str) -> str:
    lines = (line for text in paragraphs for line in textwrap.wrap(text, _COLUMNS, break_on_hyphens=False))
    return "".join(f"// {line}\n" for line in lines).replace("\\\n", "\\ .\n")  # A backslash would join two lines.


def _header(fleet: Fleet) -> str:
    front = fleet.own.front
    sizes = {"CHANNELS": front.channels, "RATE_HZ": front.rate_hz}
    if features := count_features(fleet):
        sizes = {"FEATURES": features}
    if not fleet.own.target:
        sizes["CLASSES"] = len(fleet.own.classes)
    defines = "".join(f"#define GOSSAMER_{name} {value}\n" for name, value in sizes.items())
    # PlatformIO finds the libraries that this one needs by the includes of its public header.
    includes = '#include "gossamer/gs_sketch_version.h"\n\n#include <WiFi.h>\n\n#include "gossamer/GossamerClass.h"\n'
    return f"// Generated by gossamer fleet build; do not edit.\n#pragma once\n\n{includes}\n{defines}\n{pins_macro()}"


def _sketch(fleet: Fleet, name: str) -> str:
    own = fleet.own
    classes = f"Classes: {', '.join(own.classes)}."
    upload = "Upload this to every board, and open the serial monitor."
    if not count_features(fleet):
        usage = f"{upload} Send the name of a class to teach that the last {_LESSON_MS // 1000} seconds were of it."
        sensor = _SENSOR.replace("TYPE", "float" if takes_floats(fleet) else "int16_t")
        body = (_MICROPHONE if own.front.is_sound else sensor) + _ANSWERING
        if own.traces.channels:
            usage += f" Channels: {', '.join(own.traces.channels)}."
        return f"{_comment(usage, classes)}#include <{name}.h>\n{body}"
    names = ", ".join(own.features) if isinstance(own.features, tuple) else f"{own.features} numbers"
    usage = f"{upload} Send a row of numbers, separated by commas, to ask for its"
    if own.target:
        usage += f" {own.target}. Add the true value to teach it."
        return f"{_comment(usage, f'Features: {names}.')}#include <{name}.h>\n{_VALUES}"
    usage += " class. Add a class to teach it."
    return f"{_comment(usage, f'Features: {names}.', classes)}#include <{name}.h>\n{_ROWS}"


def _readme(name: str, sentence: str) -> str:
    return f"""\
# {name}

{sentence}

In the Arduino IDE, open File > Examples > {name} > {EXAMPLE}, and upload it to every board. The serial monitor
shows the answers, and the fix for any problem, at 115200 baud. If the cable is in the chip's own USB socket, enable
Tools > USB CDC On Boot before you upload, or the monitor stays empty. In PlatformIO, the same setting is
`build_flags = -DARDUINO_USB_CDC_ON_BOOT=1`. `src/gossamer/GossamerClass.h` describes the calls.

{PLATFORM}

## Pins

While Wi-Fi is on, `analogRead` is reliable only on the pins of ADC1. `GOSSAMER_ADC1_PINS` lists them in this order.
Your board may lack some, or use them for something else. The BOOT button is `BOOT_PIN` on every chip.

{pins_table()}

## Sketches with files

The lessons take the partition for files if nothing else has used it. If your sketch uses SPIFFS, LittleFS or FFat, copy
`extras/partitions.csv` into the sketch's folder. In PlatformIO, also set `board_build.partitions = partitions.csv`.
That table is the default scheme for 4 MB, with a partition `gossamer` in place of the one for wireless updates.

If your files are in another scheme, copy that scheme's table instead. Leave the line of the files as it is, and make
room for a partition `gossamer`. It holds all lessons with 0xC0000 bytes, and a small network makes do with 0x20000.
Whatever that partition holds at first is erased. A store keeps its size until you erase the board.

## The key

`src/gossamer/gs_sketch_key.h` holds the fleet's secret key, and git ignores it. Compiled sketches contain it too.

Do not edit `src`. Run the command again to update the library; your changes to the example are kept.
"""
