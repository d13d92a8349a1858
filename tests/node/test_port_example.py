"""The port in firmware/README.md compiles without a warning, and links against the core."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest

from gossamer.native import FIRMWARE, core_sources, shared_library
from gossamer.native.flags import NODE_FOLDERS
from gossamer.spec.constants import CORE_ERRORS

pytestmark = pytest.mark.long

STRICT = ("-O1", "-Wall", "-Wextra", "-Wconversion", "-Wshadow", "-Wpedantic", "-Werror")
BOARD = """
#include <stddef.h>
#include <stdint.h>
extern const uint8_t experiment_image[];
extern const size_t experiment_image_len;
int uart_read(void);
void uart_write(const uint8_t *data, size_t len);
const uint8_t experiment_image[4] = {1, 2, 3, 4};
const size_t experiment_image_len = sizeof experiment_image;
int uart_read(void)
{
    return -1;
}
void uart_write(const uint8_t *data, size_t len)
{
    (void)data;
    (void)len;
}
"""


@pytest.mark.slow(after=1)
@pytest.mark.parametrize("compiler", ["gcc", "clang"])
def test_the_port_of_the_readme_builds_and_starts(compiler: str, tmp_path: Path) -> None:
    if not shutil.which(compiler):
        pytest.skip(f"no {compiler} here")
    _, _, rest = (FIRMWARE / "README.md").read_text().partition("```c\n")
    code, _, _ = rest.partition("```")
    header, found, body = code.partition("gs_err_t run(uint16_t id, const uint8_t key[GS_KEY_BYTES])")
    (tmp_path / "port.c").write_text(f"{header}{found};\n{found}{body}")
    (tmp_path / "board.c").write_text(BOARD)
    includes = [f"-I{folder}" for folder in NODE_FOLDERS]
    subprocess.run([compiler, "-std=c11", *STRICT, *includes, "-c", "port.c"], cwd=tmp_path, check=True)
    sources = [*core_sources(), tmp_path / "port.c", tmp_path / "board.c"]
    declared = "int run(uint16_t id, const uint8_t *key);"
    _, lib = shared_library("port", sources, declared)
    assert lib.run(1, bytes(32)) == CORE_ERRORS["IMAGE_MAGIC"][0]  # four bytes are no image
