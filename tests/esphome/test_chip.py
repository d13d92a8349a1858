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
from tests.hil.idf.project import HEADERS

# What ESP-IDF's build puts before a component's own options, with ESPHome's CONFIG_COMPILER_OPTIMIZATION_SIZE.
IDF_FLAGS = ("-std=gnu17", "-ffunction-sections", "-fdata-sections", "-DESP_PLATFORM", "-Os", "-fno-jump-tables")
XTENSA_FLAGS = (
    *("-mabi=windowed", "-mlongcalls", "-freorder-blocks"),
    *("-fstrict-volatile-bitfields", "-fno-tree-switch-conversion"),
)
# With Espressif's compilers, int32_t is a long, so a pointer to an int does not fit it.
CLANG_FLAGS = ("-U__INT32_TYPE__", "-D__INT32_TYPE__=long")
LISTENER = f"""esp32: {{variant: esp32c3, flash_size: 8MB}}
i2s_audio: {{i2s_lrclk_pin: 4}}
microphone: [{{platform: i2s_audio, id: mic, adc_type: external, i2s_din_pin: 5}}]
gossamer: {{key: {KEY}, classes: [a, b], microphone: mic, backbone: english_3, transport: none}}
"""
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


def generate(folder, config, board=BOARD, **options):
    (folder / "board.yaml").write_text(board + config)
    done = esphome("compile", "--only-generate", "board.yaml", cwd=folder, **options)
    assert done.returncode == 0, done.stdout
    return folder / ".esphome" / "build" / "board"


def run(command, **options):
    done = subprocess.run(command, capture_output=True, text=True, **options)
    assert done.returncode == 0, done.stderr[:4000]
    return done.stdout


def xtensa_compiler():
    try:
        return toolchain.find().tool("gcc")
    except toolchain.ToolchainError as missing:
        pytest.skip(str(missing))


def assembly(core, compiler, environment=None) -> str:
    """Compile a generated component with the options of its CMake file, and return the code of all its files."""
    cmake = (core / "CMakeLists.txt").read_text()
    options = " ".join(re.findall(r"target_compile_options\(\S+ PRIVATE (.*)\)", cmake)).split()
    # The one file that includes Mbed TLS needs a C library's headers, which these compilers lack.
    sources = [name for name in re.findall(r"\w+\.c\b", cmake) if "gs_psa.h" not in (core / name).read_text()]
    assert "gs_nn.c" in sources and "-ffp-contract=off" in options
    if compiler[0] == "clang":
        options.remove("-fno-if-conversion")  # Only GCC knows it.
    headers = FIRMWARE / "toolchain" / "include", FIRMWARE / "port" / "cycles" / "idf", *HEADERS
    includes = ["-ffreestanding", *(f"-I{folder}" for folder in headers)]
    command = [*compiler, *IDF_FLAGS, *options, *includes, "-Wall", "-Werror", "-S", "-o", "-"]
    environment = os.environ | (environment or {})
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        return "".join(pool.map(lambda name: run([*command, name], cwd=core, env=environment), sources))


@pytest.mark.long
@pytest.mark.usefixtures("installed")
def test_the_c_compiles_for_xtensa_with_the_options_of_its_cmake_file(tmp_path):
    compiler = xtensa_compiler()
    assert main(["models", "esphome", str(zoo.get("mnist_lenet5").tflite), "-o", str(tmp_path / "eye.zip")]) == 0
    example = (ROOT / "examples" / "esphome" / "garage.yaml").read_text()
    camera = re.search(r"^psram:.*?(?=^gossamer:)", example, re.DOTALL | re.MULTILINE)[0]
    chip = "esp32: {variant: esp32s3, framework: {type: esp-idf}}\n"
    core = generate(tmp_path, f"{chip}{camera}gossamer_model: {{model: eye.zip, camera: eye}}\n") / "gossamer_core"
    processor = shared_object("xtensa-config", [FIRMWARE / "toolchain" / "core_config.c"])
    environment = {} if toolchain.find().knows_chip else {"XTENSA_GNU_CONFIG": str(processor)}
    assert "mul.s" in assembly(core, [compiler, *XTENSA_FLAGS], environment)


@pytest.fixture(scope="module")
def portable_core(installed, tmp_path_factory):
    """Return the C of a board that listens, which is the same for all chips but the ESP32-S3."""
    folder = tmp_path_factory.mktemp("portable")
    return generate(folder, LISTENER, board=BOARD.split("sensor:")[0]) / "gossamer_core"


@pytest.mark.slow
@pytest.mark.parametrize("has_floats", [True, False], ids=["LX6 of the ESP32", "LX7 of the ESP32-S2"])
def test_the_c_compiles_for_the_other_xtensa_processors(has_floats, portable_core, tmp_path):
    compiler = xtensa_compiler()
    if toolchain.find().knows_chip:
        pytest.skip("Espressif's compiler for the ESP32-S3 cannot be told of another processor")
    # What the compiler uses of an LX6 is what it uses of the ESP32-S3's LX7. The ESP32-S2 lacks three options.
    description = (FIRMWARE / "toolchain" / "core_config.h").read_text()
    if not has_floats:
        description = re.sub(r"1, 1, 1,(?= +/\* release and sync)", "1, 0, 0,", description)
        description = re.sub(r"1(?=, 0, 0, 0, 0, 0, +/\* float)", "0", description).replace("FP=1", "FP=0")
    processor = tmp_path / "processor.so"
    run(["cc", "-shared", "-fPIC", "-DGS_MUL32_HIGH=1", "-xc", "-", "-o", processor], input=description)
    code = assembly(portable_core, [compiler, *XTENSA_FLAGS], {"XTENSA_GNU_CONFIG": str(processor)})
    assert ("mul.s" in code) == has_floats and ("__mulsf3" in code) != has_floats
    assert "madd.s" not in code, "a fused multiplication would give other bits than the other boards"


@pytest.mark.long
@pytest.mark.parametrize(
    ("isa", "abi"), [("rv32imc", "ilp32"), pytest.param("rv32imafc", "ilp32f", marks=pytest.mark.slow)]
)
def test_the_c_compiles_for_risc_v(isa, abi, portable_core):
    if not shutil.which("clang"):
        pytest.skip("clang is missing: apt install clang")
    code = assembly(portable_core, ["clang", "--target=riscv32", f"-march={isa}", f"-mabi={abi}", *CLANG_FLAGS])
    has_floats = abi == "ilp32f"
    assert ("fmul.s" in code) == has_floats and ("__mulsf3" in code) != has_floats
    assert "madd.s" not in code, "a fused multiplication would give other bits than the other boards"


@pytest.mark.long
def test_the_esp_now_transport_fits_esphome(python, tmp_path):
    if not shutil.which("g++"):
        pytest.skip("g++ is missing: apt install g++")
    project = generate(tmp_path, "host:\n", python=python)
    (tmp_path / "transport.cpp").write_text(ESPNOW)
    (tmp_path / "esp_mac.h").touch()
    packages = run([python, "-c", "import sysconfig; print(sysconfig.get_path('purelib'))"]).strip()
    includes = [f"-I{folder}" for folder in (project / "src", packages, *HEADERS, tmp_path)]
    run(["g++", "-std=gnu++20", "-DUSE_HOST", "-fsyntax-only", *includes, tmp_path / "transport.cpp"])


def test_a_chip_draws_its_nonce_while_a_source_of_noise_is_on(tmp_path):
    includes = [f"-I{COMPONENTS / 'gossamer' / 'board'}", *(f"-I{folder}" for folder in HEADERS)]
    run(["cc", "-DESP_PLATFORM", *includes, "-xc", "-", "-o", tmp_path / "draw"], input=ENTROPY)
    assert run([tmp_path / "draw"]).split() == ["enable", "6", "disable"]
