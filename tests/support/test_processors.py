"""Check how many processors we take ourselves to have, by files as control groups of both versions have them."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

import gossamer.util.cgroups
import gossamer.util.processors
from gossamer.util.processors import processors


@pytest.mark.parametrize(
    ("groups", "files", "count"),
    [
        ("0::/\n", {}, 64),
        ("0::/\n", {"cpu.max": "max 100000\n"}, 64),
        ("0::/\n", {"cpu.max": "200000 100000\n"}, 2),  # docker run --cpus 2
        ("0::/\n", {"cpu.max": "50000 100000\n"}, 1),
        ("0::/\n", {"cpu.max": "250000 100000\n"}, 3),
        ("0::/ci/job\n", {"ci/cpu.max": "400000 100000\n", "ci/job/cpu.max": "max 100000\n"}, 4),
        (
            "4:memory:/x\n1:cpu:/x\n0::/\n",
            {"cpu/x/cpu.cfs_quota_us": "-1\n", "cpu/x/cpu.cfs_period_us": "100000\n"},
            64,
        ),
        ("1:cpu:/out/side\n", {"cpu/cpu.cfs_quota_us": "300000\n", "cpu/cpu.cfs_period_us": "100000\n"}, 3),
        ("2:cpu,cpuacct:/\n", {"cpu,cpuacct/cpu.cfs_quota_us": "1\n", "cpu,cpuacct/cpu.cfs_period_us": "9\n"}, 1),
        ("1:cpu:/\n", {"cpu/cpu.cfs_quota_us": "300000\n"}, 64),
        ("0::/\n", {"cpu.max": "what?\n"}, 64),
    ],
)
def test_a_quota_counts(
    groups: str, files: dict[str, str], count: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name, text in {"self": groups, **files}.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    monkeypatch.setattr(os, "process_cpu_count", lambda: 64)
    monkeypatch.setattr(gossamer.util.cgroups, "_GROUPS", tmp_path / "self")
    monkeypatch.setattr(gossamer.util.cgroups, "_MOUNTS", tmp_path)
    assert processors() == count


def test_elsewhere_there_are_no_control_groups(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(gossamer.util.cgroups, "_GROUPS", tmp_path / "none")
    monkeypatch.setattr(os, "process_cpu_count", lambda: 3)
    assert processors() == 3
