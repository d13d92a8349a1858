"""The arrays of a built-in policy become plain loops, without checks or temporaries."""

from __future__ import annotations

import importlib.util
import re
import sys
from pathlib import Path

import pytest

from gossamer.rules import RulesError, load
from gossamer.rules.c.comments import without_comments
from gossamer.rules.c.policy import policy_code
from gossamer.rules.many_policies import read_policy

TEXT = """import numpy as np
from gossamer.rules import Rules, f32, scratch

class Mine(Rules):
    a, b = scratch(f32, 6), scratch(f32, 6)

    def share(self):
        {line}
"""


def statements(line: str, folder: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    """Return the C of `share` after the pointers to its arrays, on one line."""
    (path := folder / "mine.py").write_text(TEXT.format(line=line))
    spec = importlib.util.spec_from_file_location("mine", path)
    assert spec and spec.loader
    monkeypatch.setitem(sys.modules, "mine", module := importlib.util.module_from_spec(spec))
    spec.loader.exec_module(module)
    code = without_comments(policy_code(read_policy(module.Mine), "mine")[-1])
    return " ".join(re.sub(r".*\*const.*", "", code).partition("{")[2].rpartition("}")[0].split())


@pytest.mark.parametrize(
    ("line", "wanted"),
    [
        (
            "self.a[-2:] = self.b[1:3]",
            "const uint32_t end1 = 2u; for (uint32_t i = 0u; i < end1; ++i) { a[4u + i] = b[1u + i]; }",
        ),
        (
            "self.a = np.cumsum(self.a)",
            "float running = 0.0f; for (uint32_t i = 0u; i < 6u; ++i) { running += a[i]; a[i] = running; }",
        ),
    ],
)
def test_a_line_becomes_one_loop(line: str, wanted: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    assert statements(line, tmp_path, monkeypatch) == wanted


@pytest.mark.parametrize("value", ["np.cumsum(self.b)[::-1]", "np.cumsum(self.a[::-1])", "np.cumsum(self.b[:1])"])
def test_a_cumsum_that_must_be_stored_is_refused(value: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(RulesError, match="needs a temporary array"):
        statements(f"self.a = {value}", tmp_path, monkeypatch)


def test_an_authors_cumsum_keeps_the_memory_that_firmware_expects(tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(TEXT.format(line="self.a = np.cumsum(self.a)"))
    assert load("mine.py:Mine", tmp_path).plan({}, nodes=2, peers=1, parameters=9, rounds=1).temporary_bytes == 24
