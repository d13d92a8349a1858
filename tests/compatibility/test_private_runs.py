"""Private runs of 0.12.0 go on as they began."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

import gossamer as gs

STORED = Path(__file__).parents[1] / "stored"


def test_a_stored_run_keeps_its_scaling_rates_and_noise(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The expected values are those of an uninterrupted run of 0.12.0."""
    pytest.importorskip("dp_accounting")
    monkeypatch.chdir(tmp_path)
    subprocess.run(["tar", "--no-same-owner", "-xf", STORED / "cut-private.tar.gz"], check=True)
    assert gs.load("private/cut").rounds == 3
    run = gs.run("private/tiny.toml", out="private/cut", resume=True, show=False)
    assert run.columns["weights_crc"][-1].tolist() == [3842182207, 1888681748, 943693915]
    assert run.privacy["noise"] == 2.0654296875
    assert run.privacy["epsilon"] == pytest.approx([2.645823, 5.999752, 2.560787])
    assert run.cost.after(6) == pytest.approx((0.46571310965296164, 0.5569560688218167), rel=1e-12)
    (warning,) = (text for text in run.warnings if "did not cover" in text)
    assert "scaling" in warning and "common validation" in warning
