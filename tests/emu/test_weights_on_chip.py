"""A weights file with the vector unit's code, on the emulated chip."""

from __future__ import annotations

from pathlib import Path

import pytest

import gossamer as gs
from gossamer.codegen.formats.write import write
from tests.tflite.test_weights_file import trained


@pytest.mark.long
@pytest.mark.usefixtures("chain")
def test_the_check_runs_the_loader(tmp_path: Path) -> None:
    done = gs.export(write(trained(1)), out=tmp_path, target="esp32s3", weights_file=True, check=True, samples=2)
    assert "tflite-micro on the emulated chip" in done.report and done.fast_bytes == 0
