"""The warning about the wear of a journal's flash, against the journals that boards really write."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.image import build_fleet_image
from gossamer.fleet.image.wear import journal_years
from gossamer.fleet.protocol.journal import file_pieces
from tests.fleet.sensors import open_air, write_fleet

WIDE = "model.layers=[17, 300, 2]"


def test_the_remedy_of_the_warning_ends_it(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    build = ["fleet", "build", str(write_fleet(tmp_path, 4, ())), "-o", str(tmp_path / "out"), "--boards=3"]
    assert main([*build, f"--set={WIDE}"]) == 0
    [warning] = [line for line in capfd.readouterr().out.splitlines() if "wear" in line]
    remedy = [f"--set={name}={value}" for name, value in re.findall(r"(fleet\.\w+) = (\d+)", warning)]
    assert len(remedy) == 2 and main([*build, f"--set={WIDE}", *remedy]) == 0
    assert "wear" not in capfd.readouterr().out


@pytest.mark.long
def test_try_warns_too(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    words = [str(write_fleet(tmp_path, 4, ())), "--app", str(tmp_path / "main.c"), "-o", str(tmp_path / "run")]
    assert main(["fleet", "try", *words, f"--set={WIDE}"]) == 0
    assert "wear" in capfd.readouterr().out


@pytest.mark.long
@pytest.mark.parametrize("policy", ["dpsgd", "gist"])
def test_the_estimate_is_close_to_what_a_board_writes(policy: str, tmp_path: Path) -> None:
    file, sets = write_fleet(tmp_path / "fleet", 500, (0, 1, 2), 3), (WIDE, f"policy.name={policy}")
    with open_air(file, tmp_path / "run", *sets) as air:
        list(air.run(500_000, None))
    filled = sectors = 0
    for ms, piece in file_pieces((tmp_path / "run/1/journal.bin").read_bytes()):
        if ms >= 100_000:  # after the labels; a record has a head of 8 bytes, and a sector one of 12 (gs_log.c)
            size = 8 + len(piece) + -len(piece) % 4
            sectors, filled = (sectors + 1, 12 + size) if filled + size > 4096 - 288 else (sectors, filled + size)
    years = 100_000 * 112 / (sectors / 400) / (365 * 86_400)
    fleet = load_fleet(file, sets)
    assert journal_years(fleet, build_fleet_image(fleet), 3) == pytest.approx(years, rel=0.25)


def test_steady_labels_on_many_teachers_get_a_note(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    """Each label of each teacher adds a tally of 52 bytes to every board's flash."""
    build = [
        "fleet",
        "build",
        str(write_fleet(tmp_path, 4, ())),
        "-o",
        str(tmp_path / "out"),
        "--set=model.means=true",
        "--set=model.layers=[17, 2]",
    ]
    assert main([*build, "--boards=4"]) == 0
    assert "wear" not in capfd.readouterr().out
    assert main([*build, "--boards=60", "--set=model.teachers=60", "--replace"]) == 0
    [years] = re.findall(r"wear out in about ([\d.]+) years", capfd.readouterr().out)
    assert float(years) == pytest.approx(100_000 * 0.9 * 0x40000 / (60 * 52 / 30) / (365 * 86_400), rel=0.1)
