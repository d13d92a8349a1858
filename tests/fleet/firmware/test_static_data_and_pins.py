"""An application's static data and pins are read from C and from sketches, and compared with what a board has."""

import re

import pytest

from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.firmware.application.checks import Application
from gossamer.fleet.firmware.application.pins import PinWatch
from gossamer.fleet.firmware.application.program import Entry, Program, Variable
from gossamer.fleet.firmware.application.sketches import sketches_in
from gossamer.fleet.firmware.application.static_data import data_obstacles
from gossamer.fleet.image.memory import board_sizes
from gossamer.fleet.protocol.board_events import Event
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.weights.recorded_lessons import IDLE_APP
from gossamer.fleet.weights.starting import image_of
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
    monkeypatch.setattr("gossamer.fleet.firmware.application.compiled.make_cache_folder", lambda error: tmp_path)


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
    assert found(table) == [("flash", 500_000, 450_000)]
    assert found(table._replace(size_bytes=450_000)) == found(table, is_sketch=True) == []
    monkeypatch.setattr("gossamer.fleet.firmware.application.static_data.check_backbone", lambda _: (100, 450_000))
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


DEVKIT = 'board = "esp32-s3-devkitc-1"\n'  # Its sensor is on GPIO 8 and 9.
IDF_HEAD = '#include "driver/i2c_master.h"\n#include "driver/gpio.h"\n'
OWN_BUS = "i2c_new_master_bus(&(i2c_master_bus_config_t){.sda_io_num = 5, .scl_io_num = 6}, 0);"
COMPUTED_BUS = "volatile int first; i2c_new_master_bus(&(i2c_master_bus_config_t){.sda_io_num = first}, 0);"


def with_main(folder, body, more=DEVKIT):
    return read(folder, {"main/main.c": f"{IDF_HEAD}void app_main(void) {{ {body} }}"}, more)


@pytest.mark.parametrize(
    ("body", "more", "wrong"),
    [
        (f"{OWN_BUS} gpio_set_level(6, 1); gpio_set_level(8, 1);", DEVKIT, [6]),
        (f"{OWN_BUS} gpio_config(&(gpio_config_t){{.pin_bit_mask = 3 << 4}});", "", [5]),
        (f"{OWN_BUS} gpio_pullup_en(5); gpio_get_level(6); gpio_reset_pin(6);", DEVKIT, []),
        (f"gpio_set_direction(6, GPIO_MODE_OUTPUT_OD); gpio_set_level(6, 0); {OWN_BUS}", DEVKIT, []),
        (f"gpio_set_direction(4, GPIO_MODE_OUTPUT_OD); gpio_set_level(6, 0); {OWN_BUS}", DEVKIT, [6]),
        (f"{COMPUTED_BUS} gpio_set_level(9, 0);", DEVKIT, [9]),
        ("gpio_set_level(9, 0);", DEVKIT, []),
        ("gpio_set_level(18, 0);", 'board = "esp32-s3-box-3"\n', [18]),
        ("struct { int clk, din; } pdm = {.clk = 42, .din = 41}; gpio_set_level(41, 0);", "", [41]),
    ],
)
def test_the_pins_of_the_sensors_bus_serve_nothing_else(tmp_path, body, more, wrong):
    assert pins(with_main(tmp_path, body, more)) == pins(with_main(tmp_path, body, more)) == wrong


@pytest.mark.parametrize(
    ("sketch", "wrong"),
    [
        ("void setup() { Wire.begin(5, 6); pinMode(5, OUTPUT); pinMode(6, INPUT_PULLUP); tone(8, 440); }", [5]),
        ("#include <Wire.h>\nvoid loop() { analogRead(8); digitalRead(9); }", [8]),
        ("void loop() { analogRead(8); }", []),
        ("i2s_pin_config_t old = {.bck_io_num = 4, .ws_io_num = 5};\nvoid loop() { digitalWrite(5, 1); }", [5]),
        ("void loop() { pinMode(39, INPUT); analogRead(39); analogRead(39); analogReadMilliVolts(21); }", [39, 21]),
        ("void loop() { analogRead(0); analogRead(1); analogRead(18); analogWrite(39, 1); analogRead(A0); }", [0]),
    ],
)
def test_a_sketch_keeps_off_its_bus_and_reads_voltages_where_there_is_an_adc(tmp_path, sketch, wrong):
    assert pins(read(tmp_path, {"mine.ino": sketch}, DEVKIT)) == wrong


def test_a_pin_without_an_adc_gets_the_free_ones_that_have_one(tmp_path):
    (found,) = read(tmp_path, {"mine.ino": "void loop() { Wire.begin(5, 6); analogRead(39); }"}, DEVKIT).obstacles()
    assert "has no ADC" in found.message and found.message.endswith("such as 1, 2, 4, 7, 10")


@pytest.mark.parametrize(
    ("levels", "is_wrong"),
    [({0: False}, True), ({5: False, 16: True}, True), ({5: False, 15: True, 900: True}, False)],
)
def test_a_run_shows_a_line_of_the_bus_that_is_held_low(tmp_path, levels, is_wrong):
    watch = PinWatch()
    for ms, is_high in levels.items():
        watch.see(Event(1, Line.GPIO, ms, (6, True, is_high)))
    watch.see(Event(0, Line.GPIO, 0, (5, False, False)))
    watch.see(Event(0, Line.GPIO, 0, (4, True, False)))
    found = with_main(tmp_path, f"gpio_set_direction(6, GPIO_MODE_OUTPUT_OD); {OWN_BUS}").obstacles_in_run(watch)
    assert [mentions(one.message, "board 1", "GPIO 6", "scl_io_num") for one in found] == [True] * is_wrong


def test_the_allocations_of_a_sketch_are_read_where_their_size_is_constant(tmp_path):
    sketch = """#define ROWS 100
struct Sample { float xyz[3]; short label; };
float *history, *rows[8];
void setup() {
  history = (float *)malloc(ROWS * sizeof *history);
  history = static_cast<float *>(realloc(history, 2 * ROWS * sizeof(history[0])));
  auto *samples = new (std::nothrow) Sample[ROWS];
  int16_t *sound = (int16_t *)calloc(ROWS, sizeof(int16_t));
  for (int i = 0; i < 8; i++) rows[i] = new float[ROWS];
  void *far = heap_caps_malloc(1 << 20, MALLOC_CAP_SPIRAM | MALLOC_CAP_8BIT), *picture = ps_malloc(5000);
  void *computed = malloc(Serial.read()), *pooled = pool.malloc(9000);
  char *text = new char[300], *line = (char *)malloc(70);
  delete[] text; free(line);
  use(new unsigned long[2][5]);
}"""
    (program,) = read(tmp_path, {"mine.ino": sketch}).programs
    sizes = {"history": 800, "samples": 1600, "sound": 200, "rows": 3200, "far": 1_048_576, "picture": 5000}
    assert {one.name: one.size_bytes for one in program.allocations} == sizes | {"text": 300, "the allocation": 40}
    assert [one.place for one in program.allocations if one.is_external] == ["mine.ino:10"] * 2


@pytest.mark.long
def test_allocations_have_what_the_fleet_and_the_static_data_leave(tmp_path):
    def room(options="", more=""):
        files = {"main/main.c": "char data[3000]; void app_main(void) { data[1] = 1; }", "sdkconfig.defaults": options}
        return read(tmp_path, files, more).heap_room(image)[:3]

    def needs(call, more=""):
        application = read(tmp_path, {"mine.ino": f"void setup() {{ use({call}); }}"}, more)
        return [(one.name, one.needed) for one in application.obstacles_beside(image)]

    image = image_of(read(tmp_path, {}).fleet, {})
    fleet_bytes = board_sizes(image)[0]
    xiao, enabled = 'board = "xiao-esp32s3-sense"\n', "CONFIG_SPIRAM=y\n"
    two_mb, eight_mb = 1_966_080 - fleet_bytes, 7_864_320 - fleet_bytes
    assert room() == room(more=xiao) == (189_000 - fleet_bytes, 0, True)
    assert room(enabled) == room(enabled, DEVKIT) == room(more='[[boards]]\nmodule = "n8r2"') == (189_000, two_mb, True)
    assert room(enabled, xiao) == room(f"{enabled}CONFIG_SPIRAM_MODE_OCT=y") == (189_000, eight_mb, True)
    assert room(f"{enabled}CONFIG_SPIRAM_USE_CAPS_ALLOC=y") == (189_000, two_mb, False)
    free = 192_000 - fleet_bytes
    assert needs(f"malloc({free})") == [] and needs(f"malloc({free + 1})") == [("ram", free + 1)]
    assert needs("new float[100000]", xiao) == needs("ps_malloc(400000)") == []
    assert needs("ps_malloc(400000)", 'board = { name = "mine", module = "n8" }') == [("ram", 400_000)]
    assert needs("ps_malloc(9000000)", xiao) == [("ram", 9_000_000)]
