"""Rules on arrays keep the hash that 0.25.0 gave them, which stored runs and images carry."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from gossamer.rules import load

STORED = Path(__file__).parents[1] / "stored/rules-arrays/cases.py.txt"


@pytest.mark.long
def test_a_class_with_every_operation_keeps_its_hash(tmp_path):
    shutil.copy(STORED, tmp_path / "cases.py")
    assert load("cases.py:Cases", tmp_path).hash == 0xC4EC9451
