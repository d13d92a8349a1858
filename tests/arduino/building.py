"""Build sketches for the stand-in core in `core`, which has only what the library and its examples call."""

from __future__ import annotations

import hashlib
import re
import shutil
import subprocess
from collections.abc import Iterable, Sequence
from functools import cache
from pathlib import Path
from typing import Final

import pytest

from gossamer.native import BuildError
from gossamer.native.inputs import Inputs
from gossamer.util.cache import cached, make_cache_folder
from tests.hil.idf.project import HEADERS, STUBS

HERE: Final = Path(__file__).parent
CALLS: Final = HERE / "Calls.ino"
_CORE: Final = (*sorted(HERE.glob("core/*.cpp")), STUBS / "heap.c", STUBS / "partitions.c", STUBS.parent / "gpio.c")
_INCLUDES: Final = tuple(f"-I{folder}" for folder in (HERE / "core", STUBS, *HEADERS))
# As on the chips, PSRAM is used if a board has it, and the memory is laid out without vectors.
_FLAGS: Final = (
    "-Wall",
    "-Wextra",
    "-Werror",
    "-D_GNU_SOURCE",
    "-DCONFIG_SPIRAM",
    "-DGS_LANES=1",
    "-ffunction-sections",
)
_LIGHTLY_OPTIMIZED: Final = ("-Og", "-U__OPTIMIZE__", "-DGS_NO_UNROLLING")  # The library would choose -O2.
_BUILDER_FILES: Final = "/usr/share/arduino-builder"

needs_core = pytest.mark.skipif(
    not shutil.which("g++") or not Path("/usr/include/psa/crypto.h").is_file(),
    reason="g++ or libmbedtls-dev is not installed",
)


def run(*words: object) -> None:
    """Run a build tool, which must succeed."""
    done = subprocess.run([*map(str, words)], capture_output=True, text=True, timeout=900)
    assert done.returncode == 0, done.stdout + done.stderr


def chip_flags(chip: str) -> list[str]:
    """Return the options of a chip's sdkconfig.h that the library reads."""
    flags = [f'-DCONFIG_IDF_TARGET="{chip.lower()}"', f"-DCONFIG_IDF_TARGET_{chip}"]
    if chip not in ("ESP32H2", "ESP32P4"):
        flags.append("-DCONFIG_SOC_WIFI_SUPPORTED")
    if chip not in ("ESP32", "ESP32S3", "ESP32P4"):
        flags.append("-DCONFIG_FREERTOS_UNICORE")
    if chip not in ("ESP32C3", "ESP32C6", "ESP32H2"):
        flags.append("-DCONFIG_SOC_SPIRAM_SUPPORTED")
    return flags


def example(library: Path, name: str = "Learn") -> Path:
    """Return the sketch of one of a library's examples."""
    return library / f"examples/{name}/{name}.ino"


def build(library: Path, sketch: Path | str = CALLS, chip: str = "ESP32S3", pins: str = "") -> Path:
    """Return the program of a sketch, which is a file or its text. Objects are cached by what they are made from.

    With `pins`, the sketch alone is compiled for that other chip, which saves compiling the library again.
    """
    text = sketch if isinstance(sketch, str) else sketch.read_text("utf-8")
    program = library.with_name(f"{library.name}-{chip}-{_digest([text, pins])}")
    source = program.with_suffix(".sketch") / "sketch.cpp"
    source.parent.mkdir(exist_ok=True)
    source.write_text(f"#include <{next(library.glob('src/*.h')).name}>\n#line 1\n{text}", "utf-8")
    includes = [*_INCLUDES, f"-I{library / 'src'}", f"-I{library / 'src/gossamer'}"]
    inputs = Inputs(includes, ())
    objects = [_compile(path, (), includes, inputs) for path in _CORE]
    objects.append(_compile(source, chip_flags(pins or chip), includes, inputs))
    for path in HERE / "probes.c", *sorted(library.glob("src/*/*.c*")):
        is_port = path.name.startswith("gs_sketch") or inputs.mentions(path, "esp_err_t")
        objects.append(_compile(path, chip_flags(chip) if is_port else (), includes, inputs))
    run("g++", *objects, *_linking([*_CORE, HERE / "probes.c"]), "-o", program)
    return program


def build_with_arduino(library: Path, folder: Path) -> Path:
    """Return the program that Arduino's own builder makes of a library's example. Its computations take no time."""
    platform = folder / "hardware/standin/esp32"
    (platform / "cores/standin").mkdir(parents=True)
    (folder / "build").mkdir()
    shutil.copy(HERE / "core/platform.txt", platform)
    (platform / "boards.txt").write_text("pc.name=PC\npc.build.core=standin\npc.build.board=PC\n")
    core = [str(_compile(path, (), _INCLUDES, Inputs(_INCLUDES, ()))) for path in _CORE]
    run(
        *("arduino-builder", "-compile", "-fqbn", "standin:esp32:pc", "-build-path", folder / "build"),
        *("-hardware", _BUILDER_FILES, "-hardware", folder / "hardware", "-tools", _BUILDER_FILES),
        *(
            "-prefs",
            f"flags={' '.join([*_FLAGS, *_INCLUDES])}",
            "-prefs",
            f"linking={' '.join(core + _linking(_CORE))}",
        ),
        *("-libraries", library.parent, example(library)),
    )
    return folder / "build/sketch.elf"


def _digest(words: Iterable[str]) -> str:
    return hashlib.sha256("\0".join(words).encode()).hexdigest()[:24]


@cache
def _compiler_version() -> str:
    return subprocess.check_output(["g++", "--version"], text=True, timeout=60)


def _compile(source: Path, flags: Sequence[str], includes: Sequence[str], inputs: Inputs) -> Path:
    compiler = ("g++", "-std=gnu++17") if source.suffix == ".cpp" else ("gcc", "-std=gnu17")
    words = (*compiler, *_FLAGS, *_LIGHTLY_OPTIMIZED, "-ffp-contract=off", *flags)
    folder = make_cache_folder(BuildError) / "objects"
    folder.mkdir(exist_ok=True)
    target = folder / f"{_digest([*words, _compiler_version(), inputs.digest(source)])}.o"
    return cached(target, lambda output: run(*words, *includes, "-c", source, "-o", output))


def _linking(sources: Iterable[Path]) -> list[str]:
    wrapped = {name for path in sources for name in re.findall(r"__wrap_(\w+)", path.read_text("utf-8"))}
    return ["-Wl,--gc-sections,-z,now", *(f"-Wl,--wrap={name}" for name in sorted(wrapped)), "-lmbedcrypto"]
