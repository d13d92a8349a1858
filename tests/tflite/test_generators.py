"""The generators in codegen/_tools give what is committed."""

from __future__ import annotations

import pytest

from gossamer.codegen._tools import fit_fmath, vector_unit
from gossamer.spec.constants import FMATH


def test_the_files_of_the_vector_unit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("sys.argv", ["vector_unit", "--check"])
    assert vector_unit.main() == 0


def test_the_fits_of_exp_and_log_after_few_exchanges(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(fit_fmath, "_EXCHANGES", 5)
    assert fit_fmath.constants() == FMATH
