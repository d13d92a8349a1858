"""Exported code in a user's project: in C++, beside other exports, for the wrong processor, and exported again."""

from __future__ import annotations

import re
import shutil
import subprocess
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection.check import checked_inputs
from gossamer.codegen.ir import Operator
from gossamer.codegen.kernel_copies import copies
from gossamer.codegen.kernels import _declarations
from tests.tflite.chains import Chain
from tests.tflite.single import int8, of_operators

DOCS = Path(__file__).parents[2] / "docs"


def layer() -> bytes:
    chain = Chain((1, 5, 7, 3))
    chain.conv(16, 3)
    return write(chain.graph())


def relu() -> bytes:
    y = int8("y", (1, 4), 0.05)
    return write(of_operators([Operator("RELU", [int8("x", (1, 4), 0.05)], [y])], [y]))


@pytest.mark.parametrize(("compiler", "language"), [("cc", "c"), ("g++", "c++")])
def test_the_examples_compile_and_shapes_have_macros(tmp_path: Path, compiler: str, language: str) -> None:
    if shutil.which(compiler) is None:
        pytest.skip(f"{compiler} is not installed")
    gs.export(layer(), out=tmp_path, name="kws")
    first, second = re.findall(r"```c\n(.*?)```", (DOCS / "models/codegen.md").read_text("utf-8"), re.DOTALL)[:2]
    includes, _, body = first.partition('#include "kws_io.h"')
    shapes = (
        "KWS_IN_RANK == 4 && KWS_IN_DIM0 == 1 && KWS_IN_DIM2 == 7 && KWS_IN_ROWS == 5 && KWS_IN_COLUMNS == 7 "
        "&& KWS_IN_CHANNELS == 3 && KWS_OUT_CHANNELS == 16"
    )
    text = (
        f'{includes}#include "kws_io.h"\n#if !({shapes})\n#error\n#endif\nvoid a() {{{body}}}\nvoid b() {{{second}}}\n'
    )
    command = [compiler, "-x", language, f"-std={language}11", "-Werror", f"-I{tmp_path}", "-c", "-", "-o", "a.o"]
    subprocess.run(command, cwd=tmp_path, input=text, text=True, check=True)


@pytest.mark.long
def test_folders_with_their_own_kernels_link_even_if_these_differ(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in "ab":
        gs.export(relu(), out=tmp_path / name, name=name, with_core=True)
    read = Path.read_bytes

    def of_another_release(path: Path) -> bytes:
        text = read(path)
        return re.sub(rb"(void gs_q8_map\([^{]*\{)", rb"\1 return;", text) if path.name == "gs_q8_map.c" else text

    monkeypatch.setattr(Path, "read_bytes", of_another_release)
    gs.export(relu(), out=tmp_path / "c", name="c", with_core=True)
    (tmp_path / "main.c").write_text(
        """#include "a/a.h"
#include "b/b.h"
#include "c/c.h"
int main(void) {
    int8_t in[4] = {3}, a[4] = {0}, b[4] = {0}, c[4] = {0};
    a_invoke(in, a, 0), b_invoke(in, b, 0), c_invoke(in, c, 0);
    return !(a[0] == 3 && b[0] == 3 && c[0] == 0);
}
"""
    )
    subprocess.run(["cc", *sorted(tmp_path.rglob("*.c")), "-o", tmp_path / "main"], check=True)
    subprocess.run([tmp_path / "main"], check=True)


@pytest.mark.long
def test_no_copied_kernel_defines_a_strong_symbol(tmp_path: Path) -> None:
    for name, content in copies(_declarations()).items():
        (tmp_path / name).write_bytes(content)
    subprocess.run(["cc", "-c", *tmp_path.glob("*.c")], cwd=tmp_path, check=True)
    listed = subprocess.run(["nm", "-g", *tmp_path.glob("*.o")], check=True, capture_output=True, text=True).stdout
    symbols = re.findall(r" (\w) (gs_\w+)", listed)
    assert {kind for kind, _ in symbols} == {"W", "U"}
    assert {name for kind, name in symbols if kind == "U"} <= {name for kind, name in symbols if kind == "W"}


def test_the_assembly_is_named_guarded_and_removed_when_it_is_stale(tmp_path: Path) -> None:
    assembly = tmp_path / "model_vector.S"
    gs.export(layer(), out=tmp_path, target="esp32s3")
    assert "Compile model.c and model_vector.S with" in (tmp_path / "model.h").read_text()
    (tmp_path / "sdkconfig.h").write_text("#define CONFIG_IDF_TARGET_ESP32 1\n")
    for flags in ([], ["-D__XTENSA__", "-DESP_PLATFORM"]):
        done = subprocess.run(["cc", "-c", *flags, assembly], cwd=tmp_path, capture_output=True, text=True)
        (error,) = re.findall("error: .*", done.stderr, re.IGNORECASE)
        assert "export it without --target esp32s3" in error
    gs.export(layer(), out=tmp_path)
    assert not assembly.exists()
    assembly.write_text("/* written by hand */")
    gs.export(layer(), out=tmp_path)
    assert assembly.exists()


def test_the_shortest_check_meets_the_extremes() -> None:
    chain = Chain((1, 4, 4, 4))
    chain.pool()
    ((values,),) = checked_inputs(chain.graph(), 1)
    assert (values[0, 0] == -128).all() and (values[0, 3] == 127).all() and len(np.unique(values[0, 1:3])) > 16
