"""Profiles of boards: where memory is placed, what is refused, and which files ESP-IDF gets."""

from __future__ import annotations

import re
from itertools import pairwise
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.experiment.boards import MIB, MODULES, Profile
from gossamer.experiment.placement import Placement
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.firmware.build import places_of
from gossamer.fleet.folder.releases.review import review
from gossamer.fleet.folder.releases.store import Store
from gossamer.fleet.image.profiles import fleet_partitions
from gossamer.spec.constants import PHASES, MessageType
from gossamer.timing.memory import LINE_S, memory_wait_s
from gossamer.timing.speeds import Speeds
from gossamer.twin_emu.cycles.board import Board
from tests.fleet.sensors import write_fleet
from tests.link_fakes import small_job
from tests.messages import mentions

PARTS = {
    "node": 4_000,
    "state": 1_000,
    "weights": 100_000,
    "optimizer": 200_000,
    "peers": 1_000,
    "round start": 100_000,
    "gradient": 100_000,
    "score average": 0,
    "activations, outgoing": 150_000,
    "shard": 3_000_000,
}
WIDE = {"model": {"layers": [64, 400, 10]}, "policy": {"name": "topk", "ratio": 0.1}}  # 30,010 parameters


def where(placement: Placement, memory: str) -> list[str]:
    return [name for name, found in placement.memories.items() if found == memory and placement.parts[name]]


def test_the_most_used_parts_that_fit_stay_inside() -> None:
    placement = Placement(Profile.of("n16r8"), PARTS, 600_000)
    assert where(placement, "RAM") == ["node", "gradient", "activations, outgoing"]
    assert where(placement, "flash") == ["shard"]
    assert (placement.ram_bytes, placement.psram_bytes, placement.checkpoint_bytes) == (254_000, 652_000, 302_000)
    small = Placement(Profile(stated_ram_bytes=120_000, psram_bytes=2 * MIB), PARTS, 600_000)
    assert where(small, "RAM") == ["node", "gradient"]


def test_partitions_are_sized_to_fit() -> None:
    assert Placement(Profile.of("n8r2"), PARTS | {"state": 5_000}, 600_000).partitions == {
        "identity": (0xF0000, 0x1000),
        "experiment": (0x100000, 0xA0000),
        "checkpoints": (0x1A0000, 0xF0000),  # three times 75 sectors, which the gap below `identity` cannot hold
        "shard": (0x290000, 0x2E0000),
        "factory": (0x680000, 0x180000),
    }


@pytest.mark.parametrize(
    ("profile", "changes", "message"),
    [
        (Profile(), {}, 'needs at least 656,000 bytes of RAM, but N4 has 300,000; set module = "n8r2", the smallest'),
        (Profile.of("n4r8"), {}, "needs 6,291,456 bytes of flash .* but can use 4,194,304 of N4R8; set module = .n8r2"),
        (Profile.of("n8r2"), {"weights": 1_500_000}, 'N8R2 has 1,966,080 of PSRAM free; set module = "n16r8"'),
        (Profile.of("n16r8"), {"optimizer": 20_000_000}, "of PSRAM free; choose a smaller model"),
        (
            Profile(stated_ram_bytes=49_152),
            {"shard": 8, "optimizer": 0, "gradient": 0, "activations, outgoing": 0},
            '206,000 bytes of RAM, but N4 with 48k of RAM has 49,152; set ram = "202k", or set module = "n4r2"',
        ),
    ],
)
def test_a_misfit_names_the_least_ram_and_the_smallest_module(
    profile: Profile, changes: dict[str, int], message: str
) -> None:
    assert re.search(message, "; ".join(Placement(profile, PARTS | changes, 600_000).misfit() or ()))


@pytest.mark.parametrize("module", MODULES)
def test_a_fleets_partitions_do_not_overlap_and_keep_the_image_in_its_place(module: str) -> None:
    profile = Profile.of(module)
    places = fleet_partitions(profile)
    spans = [*sorted(places.values()), (min(profile.flash_bytes, 16 * MIB), 0)]
    assert all(at + size <= following for (at, size), (following, _) in pairwise(spans))
    assert (places["identity"][0], places["experiment"]) == (0xF0000, (0x100000, 0x100000))
    is_large = profile.psram_bytes and profile.flash_bytes > 4 * MIB
    assert places["checkpoints"][1] >= (3 * MIB if is_large else MIB // 2)


@pytest.mark.long
def test_commands_refuse_boards_that_are_too_small_until_the_named_mend_is_made(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    small_job(tmp_path, policy={"name": "topk", "ratio": 0.1}, boards={"ram": "8k"})
    file, out = str(tmp_path / "small.toml"), tmp_path / "out"
    for command in (["run", file, "--out", str(out)], ["board", "build", file, "--target", "esp_idf", "-o", str(out)]):
        assert main(command) == 2 and not out.exists()
        assert "boards[0]: a node needs at least" in capsys.readouterr().err
    assert main(["experiment", "size", file]) == 2
    said = capsys.readouterr()
    assert "of 8,192" in said.out
    (kib,) = map(int, re.findall(r'set ram = "(\d+)k"', said.err))
    assert main(["experiment", "size", file, f"--set=boards.ram={kib - 1}k"]) == 2
    assert main(["experiment", "size", file, f"--set=boards.ram={kib}k"]) == 0
    assert main(["experiment", "size", file, "--set=boards.module=n4r2"]) == 0


def test_each_module_gets_its_column_and_its_files(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    job = small_job(tmp_path, **WIDE, boards={"groups": [{"nodes": 0, "module": "n16r8"}, {"module": "n8r2"}]})
    assert main(["experiment", "size", str(tmp_path / "small.toml")]) == 0
    rows = {line[:22].strip(): line[22:].split() for line in capsys.readouterr().out.splitlines()}
    assert rows["nodes"] == ["0", "1-3"] and rows["weights"] == ["120,040", "PSRAM"] * 2
    assert rows["gradient"] == ["120,040", "RAM"] * 2 and rows["shard"][1] == "flash"
    assert main(["board", "build", str(tmp_path / "small.toml"), "--target", "esp_idf", "-o", str(tmp_path)]) == 0
    assert "sdkconfig.defaults;sdkconfig.n8r2" in capsys.readouterr().out
    for name, mode, end in ("n16r8", "OCT", 16 * MIB), ("n8r2", "QUAD", 8 * MIB):
        options = (tmp_path / f"sdkconfig.{name}").read_text().splitlines()
        assert {"CONFIG_SPIRAM=y", f"CONFIG_SPIRAM_MODE_{mode}=y"} <= set(options)
        places = places_of(tmp_path / f"partitions.{name}.csv")
        assert sum(places["factory"]) == end and places["shard"][1] >= job.shards[0][0].nbytes


def test_a_node_waits_for_psram_in_virtual_time(tmp_path: Path) -> None:
    for kind, line_s in LINE_S.items():
        board = Board(line_bytes=64, psram="octal" if kind == "octal" else "quad").options()
        assert line_s == board["flash_fill" if kind == "flash" else "psram_fill"] / 240e6
    groups = [{"nodes": 0, "module": "n8r8"}, {"nodes": 1, "module": "n8r2"}]
    job = small_job(tmp_path, nodes=3, **WIDE, boards={"groups": groups})
    octal, quad, inside = memory_wait_s(job)[:, PHASES.index("train")]
    # One step reads the weights twice, and reads and writes them in the update; its four samples come from flash.
    assert np.allclose([octal, quad], np.array([170, 473]) / 240e6 * 4 * 120_040 / 64, rtol=0.01) and inside == 0
    took_s = [Speeds(job).work_s(node, MessageType.ROUND, 1) for node in range(3)]
    assert took_s[1] - took_s[0] > quad - octal and took_s[0] - took_s[2] > octal


@pytest.mark.long
def test_a_fleet_that_is_too_large_for_the_ram_builds_for_a_module_with_psram(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = write_fleet(tmp_path / "fleet", 10, ())
    features = load_fleet(file).own.front.features
    layers = f"--set=model.layers=[{features}, {90_000 // features}, 2]"
    build = ["fleet", "build", str(file), "-o", str(tmp_path / "out"), layers, "--set=boards.frugal=false"]
    assert main([*build, "--set=boards.module=n16"]) == 2
    assert mentions(capsys.readouterr().err, "N16", "300,000", 'module = "n8r2"')
    assert main([*build, "--set=boards.module=n4r8"]) == 2
    assert "but N4R8 has 524,288 for them" in capsys.readouterr().err
    assert main([*build, "--set=boards.module=n8r2"]) == 0
    said = capsys.readouterr().out
    assert "which N8R2 takes from its PSRAM" in said and "-D GOSSAMER_MODULE=n8r2" in said
    assert places_of(tmp_path / "out/partitions.n8r2.csv")["checkpoints"] == (4 * MIB, 3 * MIB)


@pytest.mark.long
def test_a_release_cannot_bring_psram_that_the_program_lacks(tmp_path: Path) -> None:
    build = ["fleet", "build", str(write_fleet(tmp_path / "fleet", 10, ())), "-o", str(tmp_path / "out"), "--replace"]
    for option in "boards.module=n8", "boards.module=n8r2", "boards.module=n8":
        assert main([*build, "--set", option]) == 0
    store = Store(tmp_path / "out")
    without, with_psram, again = store.releases.values()
    with pytest.raises(RunError, match="declares another module with PSRAM"):
        review(store, without, with_psram)
    assert not review(store, with_psram, again).losses
