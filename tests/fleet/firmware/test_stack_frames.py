"""An application's stack frames are compared with the task that runs them on the chip."""

import re

import pytest

from gossamer.fleet.firmware.application import stacks
from gossamer.fleet.firmware.application.compiled import read_compiled
from gossamer.fleet.firmware.application.sketches import read_sketch, sketches_in
from gossamer.fleet.twin.boards import app_flags, app_sources
from gossamer.native import FIRMWARE
from tests.messages import mentions

HEAD = """
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "freertos/timers.h"
#include "esp_timer.h"
#include "gossamer.h"
void use(void *);
#define BUFFER(n) char buffer[n]; use(buffer)
#define ON_WINDOW(name) static void name(void *ctx, const gossamer_guess_t *guess)
"""
MAIN = """
void format(void);
static void helper(void) { BUFFER(16); }
ON_WINDOW(shown) { BUFFER(2000); helper(); format(); }
static void trained(void *ctx, uint32_t round, float accuracy) { BUFFER(6000); }
ON_WINDOW(answered) { static char kept[9000]; use(kept); BUFFER(3400); }
static bool sense(void *ctx, int16_t *channels) { struct { float rows[1000]; } all; use(&all); return true; }
static void roomy(void *arg) { BUFFER(12000); roomy(arg); }
static void tight(void *arg) { BUFFER(1800); }
static void ticked(TimerHandle_t timer) { BUFFER(1700); }
static void rang(void *arg) { BUFFER(3700); }
static void pointed_at(void) { BUFFER(20000); }
static void also_pointed_at(void) { BUFFER(15000); }
void app_main(void)
{
    static gossamer_app_t app = {.on_window = shown, .on_round = &trained, .on_answer = answered};
    app.read = sense;
    use(&app); use(pointed_at); use(also_pointed_at);
    xTaskCreate(roomy, "a, b)", 16 * 1024u, NULL, 1, NULL);
    xTaskCreatePinnedToCore((TaskFunction_t)tight, "tight", 1 << 11, NULL, 1, NULL, 0);
    xTimerCreate("timer", pdMS_TO_TICKS(10), 1, NULL, ticked);
    esp_timer_create_args_t alarm = {.name = "alarm", .callback = rang};
    use(&alarm);
}
"""
OTHER = "static void helper(void) { BUFFER(2000); }\nvoid format(void) { helper(); }\n"
FED = """
ON_WINDOW(shown) { BUFFER(5000); }
static void listen(void *arg) { gossamer_feed(NULL, 0); }
void app_main(void)
{
    static gossamer_app_t app = {.on_window = shown};
    BUFFER(3700);
    use(&app);
    xTaskCreate(listen, "listen", SIZE, NULL, 1, NULL);
}
"""
SKETCH = """
#ifdef LARGE
#define ROWS 300
#else
#define ROWS 30
#endif
const int COLUMNS = 4 * 8; // char ignored[99999];
char everywhere[50000];
bool readSensor(float *reading) { /* in g */ float window[ROWS][COLUMNS]; return true; }
void report() {
  uint8_t packet[4000];
}
void setup() {
  static char kept[20000];
  const char table[20000] = "{";
  if (everywhere[0]) { char one[5000]; } else { char other[5000]; }
  Gossamer.begin(readSensor);
}
void loop() { Serial.report(); unsigned long times[1000]; { report(); } }
"""


@pytest.fixture(autouse=True)
def own_cache(tmp_path, monkeypatch):
    monkeypatch.setattr("gossamer.fleet.firmware.application.compiled.make_cache_folder", lambda error: tmp_path)


def compiled(folder, **files):
    for name, text in files.items():
        (folder / f"{name}.c").write_text(HEAD + text)
    return read_compiled(app_sources(folder), app_flags(folder, None))


def found(program, **settings):
    """Return the bytes that each overflowing chain of calls has, by that chain."""
    return {re.search(r": (.*) needs", one.message)[1]: one.available for one in stacks.overflows(program, settings)}


def test_each_function_is_held_to_the_stack_of_its_own_task(tmp_path):
    program = compiled(tmp_path, main=MAIN, other=OTHER)
    expected = {"shown": 4096, "sense": 4096, "tight": 2048, "ticked": 2048, "rang": 4096, "pointed_at": 16384}
    assert {chain.split()[0]: size for chain, size in found(program).items()} == expected
    (chain,) = (one for one in stacks.overflows(program, {}) if "shown" in one.message)
    assert 2000 + 2000 + 512 <= chain.needed < 2000 + 2000 + 512 + 300
    settings = {"GOSSAMER_STACK_BYTES": "6144", "FREERTOS_TIMER_TASK_STACK_DEPTH": "4096"}
    assert found(program, **settings)["trained"] == 6144 and "ticked" not in found(program, **settings)
    assert found(compiled(tmp_path)) == found(program), "from the cache"
    assert "shown" not in str(found(compiled(tmp_path, other=OTHER.replace("2000", "200"))))


@pytest.mark.long
@pytest.mark.parametrize(
    ("size", "expected"), [("8192", {}), ("4096", {"listen > shown": 4096}), ("(uint32_t)(size_t)&app", {})]
)
def test_on_window_runs_in_the_task_that_feeds(tmp_path, size, expected):
    program = compiled(tmp_path, main=FED.replace("SIZE", size))
    assert found(program) == {"app_main": 4096, **expected}
    assert found(program, ESP_MAIN_TASK_STACK_SIZE="8192") == expected


def test_a_sketch_is_read_from_its_text(tmp_path):
    for folder in ("mine", "build"):
        (tmp_path / folder).mkdir()
        (tmp_path / folder / "mine.ino").write_text(SKETCH)
    (files,) = sketches_in(tmp_path)
    overflows = list(stacks.overflows(read_sketch(files, {}), {}))
    assert [(one.needed, one.available) for one in overflows] == [(8000 + 512, 8192), (3840 + 512, 4096)]
    assert mentions(overflows[1].message, "mine.ino:9", "readSensor", "`read`")
    files[0].write_text(SKETCH + "SET_LOOP_TASK_STACK_SIZE(9 * 1024);\n")
    assert found(read_sketch(files, {})) == {"readSensor": 4096}


def test_the_sizes_are_those_of_the_firmware():
    port = FIRMWARE / "port/esp_idf"
    assert (
        f"#define STACK_BYTES {stacks._SENSING_BYTES}u"
        in (port / "components/gossamer_fleet/src/gs_os_idf.c").read_text()
    )
    assert (
        f"LEAST_STACK_BYTES {stacks._RESERVE_BYTES}u" in (port / "emulator/gossamer_emulator/gs_margins.c").read_text()
    )


PRINTING = """
#include <stdio.h>
#include "esp_log.h"
enum { SMALL = 1024, MEDIUM };
static const uint32_t usual = 2 * SMALL;
static StackType_t own_stack[1200];
static void helper(void *arg) { ESP_LOGW("tag", "%p", arg); }
static void logs(void *arg) { helper(arg); }
static void prints(void *arg) { printf("%p", arg); }
static void formats(void *arg) { char text[24]; snprintf(text, sizeof text, "%p", arg); use(text); }
static void roomy(void *arg) { printf("%p", arg); }
static void quiet(void *arg) { ESP_ERROR_CHECK(arg != NULL); ESP_EARLY_LOGI("tag", "%p", arg); ESP_LOGD("tag", "x"); }
void app_main(void)
{
    xTaskCreate(logs, "logs", configMINIMAL_STACK_SIZE, NULL, 1, NULL);
    xTaskCreate(prints, "prints", MEDIUM, NULL, 1, NULL);
    xTaskCreateStatic(formats, "formats", sizeof own_stack / sizeof(StackType_t), NULL, 1, own_stack, NULL);
    xTaskCreate(roomy, "roomy", usual, NULL, 1, NULL);
    xTaskCreate(quiet, "quiet", SMALL, NULL, 1, NULL);
}
"""


def test_printing_and_logging_take_their_share_of_a_stack(tmp_path):
    program = compiled(tmp_path, main=PRINTING)
    assert found(program) == {"logs > helper > ESP_LOG": 1536, "prints > printf": 1025, "formats > snprintf": 1200}
    assert found(program, LIBC_PICOLIBC="y") == {"prints > printf": 1025}
    assert mentions(next(stacks.overflows(program, {})).message, "main.c:16", "1,400", "another task", "xTaskCreate")
    assert "roomy > printf" in found(compiled(tmp_path, main=PRINTING.replace("2 * SMALL", "1800")))


def test_a_sketch_prints_through_a_helper_in_another_file(tmp_path):
    (tmp_path / "mine.ino").write_text('void run(void *) { show(); }\nvoid setup() { xTaskCreate(run, "", 1000); }\n')
    (tmp_path / "show.cpp").write_text('void show() { Serial.printf("%f", 1.5); }\n')
    (files,) = sketches_in(tmp_path)
    assert found(read_sketch(files, {})) == {"run > show > vsnprintf": 1000}
    (tmp_path / "mine.ino").write_text('void setup() { xTaskCreate([](void *) { for (;;) { show(); } }, "", 900); }')
    assert found(read_sketch(files, {})) == {"lambda 1 > show > vsnprintf": 900}
