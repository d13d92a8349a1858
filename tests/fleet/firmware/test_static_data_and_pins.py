"""An application's static data and pins are read from C and from sketches, and compared with what a board has."""

import re

import pytest

from gossamer.fleet._config.fleet import load_fleet
from gossamer.fleet._firmware.application.checks import Application
from gossamer.fleet._firmware.application.program import Entry, Program, Variable
from gossamer.fleet._firmware.application.sketches import sketches_in
from gossamer.fleet._firmware.application.static_data import data_obstacles
from gossamer.fleet._image.memory import board_sizes
from gossamer.fleet._weights.recorded_lessons import IDLE_APP
from gossamer.fleet._weights.starting import image_of
from tests.messages import mentions

FLEET = """
name = "mine"
model = { bursts = true }
[fleet]
classes = ["low", "high"]
features = ["a", "b", "c"]
ranges = [[0, 1], [0, 1], [0, 1]]
keep = 200
"""
# The sizes are those of the Xtensa ABI, in which `long` and pointers have 4 bytes, and `double` is aligned to 8.
COMMON = """
#define ROWS (10 * 10u)
enum { FIRST, SECOND, COLUMNS };
typedef struct { char flag; double value; short rest[3]; } sample_t;
typedef float row_t[COLUMNS];
union either { char text[7]; int number; };
static unsigned long stamps[ROWS], *pointers[20], single = 3;
sample_t samples[ROWS];
union either both[5];
row_t rows[ROWS] = {{1, 2}, {3, 4}};
struct { long long when; } anonymous[9];
const short table[] __attribute__((aligned(4))) = {1, 2, 3,};
const char *names[6];
char unused[500000];
#if 0
char hidden[500000];
#endif
void use(const void *, ...);
void loop(void)
{
    char local[70];
    for (int i = 0; i < 1; i = i + 1) {
        static volatile unsigned char kept[2][sizeof stamps];
        use((void *)kept, single);
    }
    use(stamps, pointers, samples, both, rows, anonymous, table, names, local);
}
"""
SIZES = {"stamps": 400, "pointers": 80, "single": 4, "samples": 2400, "both": 40, "rows": 800, "anonymous": 72}
SIZES |= {"table": 6, "names": 24, "kept": 800}


@pytest.fixture(autouse=True)
def own_cache(tmp_path, monkeypatch):
    monkeypatch.setattr("gossamer.fleet._firmware.application.compiled.make_cache_folder", lambda error: tmp_path)


def read(folder, files, more=""):
    for name, text in {"fleet.toml": FLEET + more, **files}.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return Application.read(load_fleet(folder / "fleet.toml"), folder / "main" if "main/main.c" in files else IDLE_APP)


def variables(application):
    (program,) = application.programs
    return {variable.name: variable for variable in program.variables}


def pins(application):
    return [int(re.search(r"GPIO (\d+)", found.message)[1]) for found in application.obstacles()]


@pytest.mark.parametrize("file", ["main/main.c", "mine/mine.ino"])
def test_variables_have_the_sizes_of_the_chip(tmp_path, file):
    found = variables(read(tmp_path, {file: COMMON}))
    assert {name: variable.size_bytes for name, variable in found.items()} == SIZES
    assert [name for name, variable in found.items() if variable.is_constant] == ["table"]
    assert found["kept"].place == f"{file.partition('/')[2]}:23"
    assert variables(read(tmp_path, {file: COMMON})) == found, "from the cache"


@pytest.mark.skipif("sys.platform != 'linux'", reason="only assembly for ELF states the sizes")
def test_the_compiler_knows_what_the_text_does_not_tell(tmp_path):
    files = {
        "main/main.c": '#include "log.h"\nEXT_RAM_BSS_ATTR char far[9];\nvoid *all[] = {queue, far, (void *)text};\n',
        "main/log.h": '#include "esp_attr.h"\nstatic char queue[1 ? 700 : 2];\n'
        'static const char text[] = "twelve bytes";\n',
        "main/other.c": "void (*handlers[1000])(void);\nvoid call(void) { handlers[0](); }\n",
    }
    found = variables(read(tmp_path, files))
    assert found["queue"] == Variable("queue", "log.h:2", 700) and found["text"] == ("text", "log.h:3", 13, True, False)
    assert found["far"].is_external and found["handlers"].size_bytes >= 4000 and not found["handlers"].is_constant


def test_all_files_of_a_sketch_count_with_the_forms_of_cpp(tmp_path):
    files = {
        "a/b/mine.ino": '#include <mine.h>\n#include "src/log.h"\nLog mine;\n'
        "void loop() { use(mine, logs::rows, ring); }",
        "a/b/src/log.h": "#pragma once\nconstexpr size_t N = 50;\nusing Row = std::array<float, GOSSAMER_FEATURES>;\n"
        "class Log {\n public:\n  Log() : n(0) {}\n  int get() const { return n; }\n"
        " private:\n  Row all[N];\n  int n;\n};",
        "a/b/src/log.cpp": '#include "log.h"\nnamespace logs {\nstd::array<int16_t, N> rows{};\n}',
        "a/b/tab.ino": "uint8_t ring[N][UNKNOWN] {0};",
        "libraries/other/other.ino": "int ring[9];",
    }
    sizes = {name: variable.size_bytes for name, variable in variables(read(tmp_path, files)).items()}
    assert sizes == {"N": 4, "mine": 604, "rows": 100, "ring": 50}


def test_a_platformio_project_is_one_sketch(tmp_path):
    read(tmp_path, {"platformio.ini": "", "src/main.cpp": "", "src/old.ino": "", "include/a.h": "", "lib/b/b.ino": ""})
    assert [[file.name for file in files] for files in sketches_in(tmp_path)] == [["a.h", "main.cpp", "old.ino"]]


def test_without_a_compiler_a_sketch_is_read_as_it_is_written(tmp_path, monkeypatch):
    monkeypatch.setenv("CC", "none")
    application = read(tmp_path, {"mine.ino": "#define N 27\nint all[N];\nvoid setup() { pinMode(N, all[0]); }"})
    assert variables(application)["all"].size_bytes == 108 and pins(application) == [27]


@pytest.mark.long
def test_data_is_held_to_what_the_fleet_leaves(tmp_path, monkeypatch):
    def found(*data, entries=(), more="", is_sketch=False, **settings):
        fleet = read(tmp_path, {}, more).fleet
        program = Program([], list(entries), list(data), is_sketch=is_sketch)
        return [(one.name, one.needed, one.available) for one in data_obstacles(fleet, image, program, settings)]

    image = image_of(read(tmp_path, {}).fleet, {})
    free = 192_000 - board_sizes(image)[0]
    full, byte = Variable("full", "a.c", free), Variable("byte", "a.c", 1)
    assert found(full) == [] and found(full, byte) == [("ram", free + 1, free)]
    assert found(full, entries=[Entry("run", "a.c", "own", 9)]) == [("ram", free + 9, free)]
    assert found(full, entries=[Entry("run", "a.c", "own static", 9)]) == []
    assert found(full, byte, SPIRAM="y") == found(full, byte, more='[[boards]]\nmodule = "n8r2"') == []
    far = Variable("far", "a.c", 300_000, is_external=True)
    assert found(far, SPIRAM="y") == [("ram", 300_000, 192_000)]
    assert found(far, SPIRAM="y", SPIRAM_ALLOW_BSS_SEG_EXTERNAL_MEMORY="y") == []
    table = Variable("table", "a.c", 500_000, is_constant=True)
    assert found(table) == [("flash", 500_000, 460_000)]
    assert found(table._replace(size_bytes=460_000)) == found(table, is_sketch=True) == []
    monkeypatch.setattr("gossamer.fleet._firmware.application.static_data.check_backbone", lambda _: (100, 460_000))
    assert found(full, table) == [("ram", free, free - 100), ("flash", 500_000, 0)]


def test_the_pins_of_an_application_are_read_from_calls_and_from_settings(tmp_path):
    main = """#include "driver/i2c_master.h"
    #include "driver/gpio.h"
    #define RELAY GPIO_NUM_28
    static void gpio_pulse(int ms) {}
    void app_main(void)
    {
        gpio_pulse(20); gpio_set_level(4, 27); gpio_reset_pin(GPIO_NUM_NC); gpio_get_level(35);
        gpio_pullup_en(RELAY); gpio_set_level(RELAY, 1); gpio_set_level(23, 1); gpio_intr_enable((gpio_num_t)19);
        gpio_config_t config = {.pin_bit_mask = BIT64(5) | 1ULL << 30, .mode = GPIO_MODE_INPUT};
        i2c_master_bus_config_t bus = {.sda_io_num = 26, .scl_io_num = 9};
    }"""
    application = read(tmp_path, {"main/main.c": main})
    assert sorted(pins(application)) == [19, 23, 26, 28, 30]
    assert mentions(application.obstacles()[0].message, "main.c:8: gpio_set_pull_mode", "flash", "such as 1, 2, 4")
    assert 35 in pins(read(tmp_path, {"main/main.c": main}, '[[boards]]\nmodule = "n8r8"'))
    assert 35 not in pins(read(tmp_path, {"main/main.c": main}, '[[boards]]\nmodule = "n8r2"'))


def test_the_pins_of_a_sketch_are_those_that_it_uses_on_this_chip(tmp_path):
    sketch = """#if CONFIG_IDF_TARGET_ESP32
const int LAMP = 26;
#else
const int LAMP = 5, BELL = 31;
#endif
int button = 29;
int moving = 27;
void setup() {
  moving = 4;
  pinMode(LAMP, OUTPUT); pinMode(moving, OUTPUT); digitalWrite(97, 1); expander.pinMode(20, OUTPUT);
  tone(BELL, 27); attachInterrupt(digitalPinToInterrupt(button), isr, RISING);
  Wire.begin(32, 8); Wire.begin(20); Serial1.begin(27, SERIAL_8N1, 17, 30);
  const int relays[] = {4, 28}, spare[] = {6, 19}, inputs[2] = {7, 23};
  for (int relay : relays) pinMode(relay, OUTPUT);
  digitalRead(spare[0]); digitalRead(inputs[moving]);
}"""
    assert sorted(pins(read(tmp_path, {"mine.ino": sketch}))) == [23, 28, 29, 30, 31, 32]
