"""Every reader shows a transparent or 16-bit picture as a viewer does, and earlier runs go on with their own pixels."""

from __future__ import annotations

import io
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from PIL import Image

from gossamer import models
from gossamer.experiment import load_experiment
from gossamer.models.files.pictures import pixels_of
from tests.models.test_boxes import coco, write

LEVELS = np.tile(np.array([0, 0, 100, 255], np.uint8), (4, 1))
ALPHA = np.tile(np.array([0, 255, 255, 255], np.uint8), (4, 1))
SHOWN = np.tile(np.array([255, 0, 100, 255], np.uint8), (4, 1))
FORMS = {
    "LA": (np.dstack([LEVELS, ALPHA]), "transparent"),
    "RGBA": (np.dstack([LEVELS] * 3 + [ALPHA]), "transparent"),
    "I;16": (SHOWN.astype(np.uint16) * 257, "8 bits"),
}


def png(pixels: Any) -> bytes:
    content = io.BytesIO()
    Image.fromarray(pixels).save(content, "PNG")
    return content.getvalue()


@pytest.mark.parametrize("form", FORMS)
def test_pictures_of_a_table(form: str) -> None:
    (pixels, note), changes = FORMS[form], list[str]()
    [found] = pixels_of([{"bytes": png(pixels)}], changes)
    assert found.shape[2] == (3 if form == "RGBA" else 1) and (found == SHOWN[:, :, None]).all()
    assert note in changes[0]


def test_the_transparent_level_of_16_bits_is_told_from_its_neighbours() -> None:
    content, changes = io.BytesIO(), list[str]()
    Image.fromarray(np.array([[25700, 25701]], np.uint16)).save(content, "PNG", transparency=25700)
    assert pixels_of([{"bytes": content.getvalue()}], changes).ravel().tolist() == [255, 100]
    assert "transparent" in changes[-1]


@pytest.mark.parametrize("form", FORMS)
def test_pictures_with_boxes(form: str, tmp_path: Path) -> None:
    pixels, note = FORMS[form]
    (tmp_path / "images").mkdir()
    for number in range(4):
        (tmp_path / f"images/{number}.jpg").write_bytes(png(pixels.repeat(10, 0).repeat(20, 1)))
    experiment = load_experiment(write(tmp_path, coco()))
    dataset = models.deal(experiment).dataset
    assert (dataset.x.reshape(4, 16, 32)[:, ::4, ::8] == SHOWN).all() and note in " ".join(dataset.notes)
