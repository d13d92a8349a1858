"""Ordinary ESP-IDF applications build and behave on the PC. test_chip_real.py runs the same one on the whole chip."""

from pathlib import Path

import pytest

from gossamer.errors import RunError
from gossamer.fleet.esp_idf.app_options import option_flags
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.twin.boards import Air, build_board
from gossamer.fleet.twin.missing_names import build_remedy
from gossamer.native import BuildError
from tests.fleet.rtos_app import APP, EXPECTED, PULSE, play_scenes
from tests.messages import mentions

KCONFIG = """
menu "Lamp"
    config PIN
        int "Pin"
        default 2 if IDF_TARGET_ESP32C3
        default 8 if IDF_TARGET_ESP32 || IDF_TARGET_ESP32S3 && !DIMS  # a comment
        default 18
    config DIMS
        bool "Dim it"
        help
            Only with a dimmer is the

            default y
    choice KIND
        default RELAY
        config LED
            bool "LED"
        config RELAY
            bool "Relay"
    endchoice
    if LED
        config ROOM
            string "Room"
            default "hall #2 if any"
    endif
    config FAST
        bool "Fast"
        depends on DIMS && SOC_RMT_SUPPORTED
        default y
endmenu
"""


def boards(program, folder, count=1):
    return Air(program, b"none", bytes(32), [PULSE] * count, folder)


@pytest.fixture(scope="module")
def mistakes():
    return build_board(Path(__file__).with_name("rtos_mistakes.c"))


@pytest.mark.long
@pytest.mark.parametrize("step_ms", [250, 7])
def test_an_application_logs_what_the_documentation_says(tmp_path, step_ms):
    with boards(build_board(APP), tmp_path) as air:
        air.step_ms = step_ms
        assert play_scenes(air) == EXPECTED


@pytest.mark.long
@pytest.mark.parametrize(
    ("mistake", "cause"),
    [
        ("handler waits", ("waits in an interrupt handler", "FromISR")),
        ("handler logs", ("logs in an interrupt handler", "ESP_DRAM_LOGI")),
        ("level lasts", ("interrupt watchdog", "gpio_intr_disable")),
        ("foreign mutex", ("'worker'", "another task holds")),
        ("returns", ("'worker'", "vTaskDelete")),
        ("null", ("'main'", "NULL")),
        ("priority", ("'main'", "configMAX_PRIORITIES")),
        ("deleted", ("'main'", "deleted")),
        ("critical", ("'main'", "critical section")),
        ("polls", ("'main' never waits", "polled")),
        ("ping pong", ("never waits",)),
    ],
)
def test_a_mistake_that_stops_a_board_is_named(mistakes, tmp_path, monkeypatch, mistake, cause):
    monkeypatch.setenv("MISTAKE", mistake)
    monkeypatch.setenv("GOSSAMER_WATCHDOG_S", "0.5" if mistake == "ping pong" else "4")
    with boards(mistakes, tmp_path) as air, pytest.raises(RunError) as raised:
        list(air.run(6000))
    assert mentions(str(raised.value), *cause)


@pytest.mark.long
def test_doubtful_values_get_a_warning_and_random_ones_repeat(mistakes, tmp_path, monkeypatch):
    monkeypatch.setenv("MISTAKE", "none")
    logs = []
    for _ in range(2):
        with boards(mistakes, tmp_path, 2) as air:
            logs.append([event.values[0] for event in air.run(500) if event.kind == Line.TEXT])
    assert logs[0] == logs[1] and len({line for line in logs[0] if "random" in line}) == 2
    text = "\n".join(logs[0])
    assert all(part in text for part in ("gpio5", "GPIO_MODE_INPUT_OUTPUT", "ESP_ERR_TIMEOUT", "not measured"))
    assert "hidden" not in text


@pytest.mark.long
def test_a_damaged_file_of_nvs_is_named(mistakes, tmp_path):
    air = boards(mistakes, tmp_path)
    (air.boards[0].folder / "nvs.bin").write_bytes(b"\xff" * 50)
    with air, pytest.raises(RunError, match=r"nvs\.bin: is damaged"):
        list(air.run(250))


@pytest.mark.long
@pytest.mark.parametrize(
    ("code", "name"),
    [
        ('#include "esp_wifi.h"', "esp_wifi.h"),
        ("gpio_hold_en(4);", "gpio_hold_en"),
        ("StreamBufferHandle_t stream;", "StreamBufferHandle_t"),
        ("int how = ESP_TIMER_ISR;", "ESP_TIMER_ISR"),
    ],
)
def test_what_the_pc_lacks_is_named_with_the_remedy(tmp_path, code, name):
    (tmp_path / "main.c").write_text(f"void app_main(void) {{\n{code}\n}}\n")
    with pytest.raises(BuildError) as raised:
        build_board(tmp_path)
    assert mentions(str(raised.value), f"the PC has no {name};", "--on chip")


def test_the_wordings_of_clang_and_its_linkers_are_understood():
    output = """main.c:1:10: fatal error: 'driver/ledc.h' file not found
    main.c:2:1: error: call to undeclared function 'first'; ISO C99 and later do not support implicit function
    lld-link: error: undefined symbol: second
      "_third", referenced from:"""
    assert "no driver/ledc.h, first, second, third;" in build_remedy(output)


@pytest.fixture
def flags_with(tmp_path):
    def flags(settings):
        (tmp_path / "sdkconfig.defaults").write_text(settings)
        return [flag.removeprefix("-DCONFIG_") for flag in option_flags(tmp_path / "main")]

    (tmp_path / "main").mkdir()
    (tmp_path / "main/Kconfig.projbuild").write_text(KCONFIG)
    (tmp_path / "main/main.c").write_text("CONFIG_PIN CONFIG_RELAY CONFIG_ROOM CONFIG_FAST CONFIG_SPIRAM")
    return flags


def test_the_options_of_an_application_follow_its_kconfig_and_its_settings(flags_with):
    assert flags_with("CONFIG_SPIRAM=y") == ["PIN=8", "RELAY=1"]
    assert flags_with("CONFIG_LED=y\nCONFIG_PIN=3") == ["PIN=3", 'ROOM="hall #2 if any"']
    assert flags_with("CONFIG_DIMS=y\nCONFIG_FAST=y") == ["FAST=1", "PIN=18", "RELAY=1"]


def test_an_option_that_depends_on_esp_idf_is_not_guessed(flags_with):
    with pytest.raises(RunError, match=r"CONFIG_FAST.*sdkconfig\.defaults"):
        flags_with("CONFIG_DIMS=y")
