"""The fast frame reader gives the bytes of the released one, on the PC and with the chip's vectors, and in time."""

from __future__ import annotations

import json
import subprocess
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.codegen.camera.text import camera_of
from gossamer.codegen.formats.read import parse_model
from gossamer.codegen.ir import DType
from gossamer.codegen.program import Settings, Target, compile_graph
from gossamer.native import CHECKED, FIRMWARE, executable
from gossamer.toolchain import Toolchain
from gossamer.twin_emu.cycles import DEFAULT, link, run
from gossamer.twin_emu.cycles.frame import Source, time_frames
from tests.compatibility.releases import archive_of
from tests.tflite.operators import typed
from tests.tflite.test_camera import model

pytestmark = pytest.mark.long
CASES = Path(__file__).with_name("picture_cases.c")
HEADERS = FIRMWARE / "fleet/include"
RELEASED = """
bool released_read(const gs_picture_t *picture, const gs_camera_frame_t *frame, const gs_view_t *view, void *out)
{
    return gs_picture_read(picture, frame, view, out);
}
"""


@pytest.fixture(scope="module")
def released(tmp_path_factory: pytest.TempPathFactory) -> Path:
    name = "firmware/fleet/include/gs_picture.h"
    path = tmp_path_factory.mktemp("picture") / "released.c"
    path.write_bytes(archive_of("91e00c30", name).extractfile(name).read() + RELEASED.encode())
    return path


def defined(**values: int) -> list[str]:
    return [f"-D{name}={value}" for name, value in values.items()]


def test_the_bytes_are_those_of_the_released_reader(released: Path) -> None:
    sizes = defined(CASES=3000, FRAME_SIDE=176, PICTURE_SIDE=96, RGB565_EIGHTHS=2)
    program = executable("pictures", [CASES, released], (*CHECKED, f"-I{HEADERS}", *sizes))
    assert subprocess.run([program], capture_output=True, check=True).stdout == b"." * 3000


def test_so_are_the_bytes_of_the_vector_unit(chain: Toolchain, released: Path, tmp_path: Path) -> None:
    flags = defined(CASES=150, FRAME_SIDE=64, PICTURE_SIDE=16, RGB565_EIGHTHS=7, GS_PICTURE_VECTORS=1)
    image = link([CASES, released], tmp_path / "pictures.elf", include=[HEADERS], flags=flags)
    assert any(name.startswith("gs_picture_sum_vectors") for name in image.symbols)
    assert run(image, "main").written == b"." * 150


@pytest.mark.parametrize(("shape", "level", "most_ms"), [((224, 224, 3), "-Os", 8), ((96, 96, 1), "-Og", 3)])
def test_a_frame_is_read_in_time(chain: Toolchain, shape: tuple[int, ...], level: str, most_ms: float) -> None:
    data = model(typed("x", (1, *shape), DType.INT8, 1 / 255, -128), typed("y", (4,), DType.FLOAT32))
    program = compile_graph(parse_model(data, "ends"), Settings(name="model", target=Target.ESP32S3), "ends")
    sources = [Source(fit=fit) for fit in ("CROP", "LETTERBOX", "STRETCH")]
    for timing in time_frames(program, camera_of(program, "0..1"), np.zeros(4), DEFAULT, sources, (level,)):
        assert 0.5 * most_ms < DEFAULT.ms(timing.read_cycles) < most_ms, timing


def test_a_check_gives_the_time_of_a_whole_frame(
    chain: Toolchain, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    data = model(
        typed("x", (1, 48, 64, 1), DType.INT8, 1 / 255, -128), typed("y", (1, 6, 8, 2), DType.INT8, 1 / 256, -128)
    )
    (file := tmp_path / "step.tflite").write_bytes(data)
    options = ["--target", "esp32s3", "--camera", "0..1", "--boxes", "fomo", "--check", "--json"]
    assert main(["codegen", str(file), "-o", str(tmp_path), "--name", "step", *options]) == 0
    said = capsys.readouterr()
    done = json.loads(said.out)
    (timing,) = done["timings"]
    frame = timing["frame"]
    assert frame["cycles"] == frame["read_cycles"] + done["cycles"] + frame["boxes_cycles"]
    assert frame["boxes_cycles"] > 6 * 8
    lines = 320 * 240 * 2 // 32  # of the cache; each takes 122 cycles, of which the reader hides some
    assert 60 * lines < frame["read_cycles_from_psram"] - frame["read_cycles"] <= 122 * lines
    assert f"{frame['cycles'] / 240_000:.2f} ms from a frame of 320 x 240 RGB565 to boxes" in said.err
