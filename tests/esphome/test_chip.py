"""Compile the parts of the components that only a chip's build has."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from gossamer import toolchain
from gossamer.cli import main
from gossamer.models import zoo
from gossamer.native import FIRMWARE, shared_object
from tests.esphome.conftest import COMPONENTS, KEY, ROOT, esphome

STUBS = ROOT / "tests" / "hil" / "idf" / "stubs" / "include"
# What ESP-IDF's build puts before a component's own options, with ESPHome's CONFIG_COMPILER_OPTIMIZATION_SIZE.
IDF_FLAGS = (
    *("-std=gnu17", "-mabi=windowed", "-mlongcalls", "-ffunction-sections", "-fdata-sections", "-DESP_PLATFORM"),
    *("-Os", "-freorder-blocks", "-fstrict-volatile-bitfields", "-fno-jump-tables", "-fno-tree-switch-conversion"),
)
BOARD = f"""esphome: {{name: board}}
external_components: [{{source: {{type: local, path: "{COMPONENTS}"}}}}]
sensor: [{{platform: template, id: x, unit_of_measurement: g, update_interval: 20ms}}]
gossamer: {{key: {KEY}, classes: [a, b], sensors: [x], transport: none}}
"""
# ESPHome's core is read for the platform `host`, and its real ESP-NOW headers with stubs of ESP-IDF's.
ESPNOW = """
#include "esphome/core/automation.h"
#include "esphome/core/component.h"
#include "esphome/core/lock_free_queue.h"
#define USE_ESP32
#define USE_GOSSAMER_ESPNOW
#include "esphome/components/gossamer/transport.h"
esphome::gossamer::EspNowTransport transport(nullptr);
"""
ENTROPY = """
#include <stdio.h>
#include "gs_entropy.c"
void bootloader_random_enable(void) { puts("enable"); }
void bootloader_random_disable(void) { puts("disable"); }
void esp_fill_random(void *bytes, size_t len) { printf("%zu\\n", len); (void)bytes; }
int main(void) { uint8_t nonce[6]; return !gs_entropy_draw(nonce, sizeof nonce); }
"""


def generate(folder, config, **options):
    (folder / "board.yaml").write_text(BOARD + config)
    done = esphome("compile", "--only-generate", "board.yaml", cwd=folder, **options)
    assert done.returncode == 0, done.stdout
    return folder / ".esphome" / "build" / "board"


def run(command, **options):
    done = subprocess.run(command, capture_output=True, text=True, **options)
    assert done.returncode == 0, done.stderr[:4000]
    return done.stdout


@pytest.mark.long
@pytest.mark.usefixtures("installed")
def test_the_c_compiles_for_xtensa_with_the_options_of_its_cmake_file(tmp_path):
    try:
        compiler = toolchain.find().tool("gcc")
    except toolchain.ToolchainError as missing:
        pytest.skip(str(missing))
    assert main(["models", "esphome", str(zoo.get("mnist_lenet5").tflite), "-o", str(tmp_path / "eye.zip")]) == 0
    example = (ROOT / "examples" / "esphome" / "garage.yaml").read_text()
    camera = re.search(r"^psram:.*?(?=^gossamer:)", example, re.DOTALL | re.MULTILINE)[0]
    chip = "esp32: {variant: esp32s3, framework: {type: esp-idf}}\n"
    core = generate(tmp_path, f"{chip}{camera}gossamer_model: {{model: eye.zip, camera: eye}}\n") / "gossamer_core"
    cmake = (core / "CMakeLists.txt").read_text()
    options = " ".join(re.findall(r"target_compile_options\(\S+ PRIVATE (.*)\)", cmake)).split()
    # The one file that includes Mbed TLS needs a C library's headers, which this compiler lacks.
    sources = [name for name in re.findall(r"\w+\.c\b", cmake) if "gs_psa.h" not in (core / name).read_text()]
    assert "gs_nn.c" in sources and "-ffp-contract=off" in options
    headers = FIRMWARE / "toolchain" / "include", FIRMWARE / "port" / "cycles" / "idf", STUBS
    includes = ["-ffreestanding", *(f"-I{folder}" for folder in headers)]
    processor = shared_object("xtensa-config", [FIRMWARE / "toolchain" / "core_config.c"])
    environment = os.environ | ({} if toolchain.find().knows_chip else {"XTENSA_GNU_CONFIG": str(processor)})
    command = [compiler, *IDF_FLAGS, *options, *includes, "-Wall", "-Werror", "-S"]
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        list(pool.map(lambda name: run([*command, name], cwd=core, env=environment), sources))


@pytest.mark.long
def test_the_esp_now_transport_fits_esphome(python, tmp_path):
    if not shutil.which("g++"):
        pytest.skip("g++ is missing: apt install g++")
    project = generate(tmp_path, "host:\n", python=python)
    (tmp_path / "transport.cpp").write_text(ESPNOW)
    (tmp_path / "esp_mac.h").touch()
    packages = run([python, "-c", "import sysconfig; print(sysconfig.get_path('purelib'))"]).strip()
    includes = [f"-I{folder}" for folder in (project / "src", packages, STUBS, tmp_path)]
    run(["g++", "-std=gnu++20", "-DUSE_HOST", "-fsyntax-only", *includes, tmp_path / "transport.cpp"])


def test_a_chip_draws_its_nonce_while_a_source_of_noise_is_on(tmp_path):
    includes = [f"-I{COMPONENTS / 'gossamer' / 'board'}", f"-I{STUBS}"]
    run(["cc", "-DESP_PLATFORM", *includes, "-xc", "-", "-o", tmp_path / "draw"], input=ENTROPY)
    assert run([tmp_path / "draw"]).split() == ["enable", "6", "disable"]
