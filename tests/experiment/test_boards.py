"""`[[boards]]`: how groups of nodes are read, written and refused."""

from __future__ import annotations

import struct
from pathlib import Path

import pytest

from gossamer.errors import ExperimentError
from gossamer.experiment import load_experiment
from gossamer.experiment.boards import Profile
from gossamer.experiment.placement import boards_block
from gossamer.fleet.config.fleet import load_fleet
from gossamer.spec.constants import NODE_ID_MAX
from tests.experiment.board_groups import load

TWO_GROUPS = """\
[[boards]]
module = "ESP32-S3-WROOM-1-N16R8"
[[boards]]
nodes = "1, 4-"
ram = "48k"
"""
FLEET = Path(__file__).parents[2] / "examples/start/machine/machine.toml"


def test_each_node_has_the_profile_of_its_group(tmp_path: Path) -> None:
    boards = load(tmp_path, TWO_GROUPS).boards
    large, small = Profile("n16r8", None, 8_388_608, "octal", 16_777_216), Profile(stated_ram_bytes=49_152)
    assert [boards.profile(node) for node in range(6)] == [large, small, large, large, small, small]
    assert (str(large), str(small)) == ("N16R8", "N4 with 48k of RAM")
    boards = load(tmp_path, '[[boards]]\nnodes = [2, 3]\nmodule = "n8r2"\nflash = "16MB"\n').boards
    assert boards.profile(2) == Profile("n8r2", None, 2_097_152, "quad", 16_777_216) and boards.profile(4) == Profile()


def test_the_image_names_each_range_of_nodes(tmp_path: Path) -> None:
    large, small = (300_000, 8 << 20), (49_152, 0)
    words = (0, 0, *large, 1, 1, *small, 2, 3, *large, 4, NODE_ID_MAX, *small)
    assert boards_block(load(tmp_path, TWO_GROUPS).boards) == b"GBRD" + struct.pack("<17I", 72, *words)
    assert boards_block(load(tmp_path, "").boards) == b""


def test_groups_are_written_as_they_are_read_and_count_for_the_identity(tmp_path: Path) -> None:
    plain, experiment = load(tmp_path, ""), load(tmp_path, TWO_GROUPS)
    assert "boards" not in plain.dumps() and "boards" not in plain.identity()
    assert experiment.identity()["boards"] == {"groups": [{"module": "n16r8"}, {"nodes": "1, 4-", "ram": 49_152}]}
    (tmp_path / "again.toml").write_text(experiment.dumps())
    assert experiment.dumps().count("[[boards]]") == 2 and load_experiment(tmp_path / "again.toml") == experiment


def test_an_override_applies_to_every_group_or_replaces_them(tmp_path: Path) -> None:
    assert str(load(tmp_path, "", "boards.module=n8r2").boards.profile(5)) == "N8R2"
    both = load(tmp_path, TWO_GROUPS, "boards.ram=64k").boards
    assert [str(both.profile(node)) for node in (0, 1)] == ["N16R8 with 64k of RAM", "N4 with 64k of RAM"]
    assert load(tmp_path, TWO_GROUPS, "boards.groups=[]") == load(tmp_path, "")
    with pytest.raises(ExperimentError, match=r"--set boards.module=n9: "):
        load(tmp_path, TWO_GROUPS, "boards.module=n9")


def test_a_group_without_a_node_is_reported(tmp_path: Path) -> None:
    (warning,) = load(tmp_path, '[[boards]]\nnodes = "6-9"\nram = "48k"\n').warnings()
    assert "the nodes are 0-5" in warning


@pytest.mark.parametrize(
    ("boards", "message"),
    [
        ('nodes = "0-3"\n[[boards]]\nnodes = "5, 3"', r"e.toml:21: boards\[1\].nodes: node 3 is also in boards\[0\]"),
        ('ram = "48k"\n[[boards]]\nram = "64k"', "name the nodes of all groups but one"),
        ('module = "n16r9"', r"e.toml:19: boards\[0\].module: is 'n16r9'; did you mean 'n16r\d'\? Allowed: n4, "),
        ('modul = "n4"', "unknown key.*did you mean 'module'"),
        ('ram = "8M"', "give external RAM as psram"),
        ("ram = 48", "a number without a unit counts bytes"),
        ('ram = "much"', "not a size"),
        ('psram = "3M"', "the sizes are 0, 2M, 4M, 8M, 16M"),
        ('psram_mode = "octal"', "has no effect without PSRAM"),
        ('nodes = "5-2"', "a range must ascend"),
        ('nodes = "4..9"', "not a list of nodes"),
    ],
)
def test_bad_groups_are_refused(tmp_path: Path, boards: str, message: str) -> None:
    with pytest.raises(ExperimentError, match=message):
        load(tmp_path, f"[[boards]]\n{boards}\n")


def test_fleets_have_the_same_groups(tmp_path: Path) -> None:
    path = tmp_path / "fleet.toml"
    path.write_text(FLEET.read_text() + TWO_GROUPS)
    assert [load_fleet(path).rules.boards.profile(board).ram_bytes for board in (0, 900)] == [300_000, 49_152]
    assert load_fleet(FLEET, ["boards.module=n8r8"]).rules.boards.profile(3).psram_mode == "octal"
    path.write_text(FLEET.read_text() + TWO_GROUPS + "[[boards]]\nnodes = 7\n")
    with pytest.raises(ExperimentError, match=r"node 7 is also in boards\[1\]"):
        load_fleet(path)
