"""Every data set runs to the same bits: features of bytes, of floats, and of bytes with an offset."""

from __future__ import annotations

from pathlib import Path

import pytest

from gossamer import models
from tests.conformance.test_equal import assert_equal_everywhere, combination
from tests.models import load_or_skip


@pytest.mark.long
@pytest.mark.parametrize("name", models.DATA_SETS)
def test_equal_on(name: str, tmp_path: Path) -> None:
    dataset = load_or_skip(name)
    tables = combination("gist", 8, "adastair")
    tables["data"]["set"] = name
    tables["model"]["layers"] = [dataset.x.shape[1], 12, dataset.classes]
    if dataset.objects is not None:
        cells = {"kind": "conv", "filters": 1 + len(dataset.objects.names), "kernel": 2}
        tables["model"] = {"input": list(dataset.objects.shape), "layers": [{"kind": "max_pool", "size": 8}, cells]}
        tables["train"]["task"] = "detection"
        tables["data"]["test_max"] = 20
    assert_equal_everywhere(tables, tmp_path)
