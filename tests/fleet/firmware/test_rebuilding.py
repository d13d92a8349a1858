"""Rebuilding the folder of an earlier release writes today's image, or refuses and names the cause."""

from __future__ import annotations

import shutil
from collections.abc import Sequence
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.experiment import dump
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import fleet_words
from gossamer.spec.constants import Block
from gossamer.spec.image import parse_image
from tests.compatibility.releases import run_released
from tests.fleet.sensors import DOOR, write_files
from tests.messages import mentions
from tests.new.signals import CONVOLUTION

Said = pytest.CaptureFixture[str]

FORMAT_1 = "f7ac800"  # Its images have no class names, and a named policy had 32 bits by default.
SCRAMBLING = "3d78460e"  # 0.16.0 ran listed layers on a raw window without reordering them.
V0_26_0 = "f2b947bd"  # It kept both when it rebuilt such a folder.
BUILD = ["fleet", "build", "fleet.toml", "-o", "out"]
TRACE = "ms,x,y,z\n" + "".join(f"{10 * i},{i * 37 % 201},{i * i % 89},{i * 53 % 97}\n" for i in range(200))
GIST = DOOR + '[policy]\nname = "gist"\n'
RAW_FLEET = {
    "classes": ["x", "y", "z"],
    "front": {"kind": "raw", "channels": 3, "window": 16, "step": 16, "rate_hz": 100},
    "scaling": "traces",
}
RAW = 'name = "raw"\n' + dump({"model": {"bursts": True, **CONVOLUTION}, "fleet": RAW_FLEET})


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def built_by(commits: Sequence[str], fleet_file: str) -> bytes:
    """Let each release in turn build a fleet into `out`, and return the image."""
    write_files(Path(), {"0.csv": TRACE}, fleet_file)
    program = f"import gossamer.cli as cli; assert 'released' in cli.__file__; raise SystemExit(cli.main({BUILD}))"
    for commit in commits:
        run_released(commit, program)
        shutil.rmtree("released")
    return image()


def image() -> bytes:
    return Path("out/experiment.bin").read_bytes()


def contents() -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in Path("out").rglob("*") if path.is_file()}


def refusal(capfd: Said, *options: str) -> str:
    """Check that a build refuses and writes nothing, and return its message."""
    before = contents()
    capfd.readouterr()
    assert main([*BUILD, *options]) == 2 and contents() == before
    return capfd.readouterr().err


def test_other_bits_are_named_with_the_way_to_keep_them(capfd: Said) -> None:
    write_files(Path(), {"0.csv": TRACE}, GIST)
    assert main([*BUILD, "--set=policy.bits=16"]) == 0
    assert mentions(refusal(capfd), "from 16 to 8", "bits = 16", "--replace")
    for change in "policy.name=dpsgd", "model.layers=[51, 4, 2]":  # Keeping the bits would not avoid the refusal.
        assert "bits = 16" not in refusal(capfd, f"--set={change}")


@pytest.mark.long
@pytest.mark.parametrize("commits", [[FORMAT_1], [FORMAT_1, V0_26_0]])
def test_boards_with_the_first_default_of_32_bits_need_a_decision(commits: list[str], capfd: Said) -> None:
    old = built_by(commits, GIST)
    assert parse_image(old).config["bits"] == FleetFolder.read(Path("out")).fleet.rules.policy.bits == 32
    assert mentions(refusal(capfd), "from 32 to 8", "bits = 32", "--replace")

    Path("fleet.toml").write_text(GIST + "bits = 32\n")
    assert main([*BUILD, "--replace"]) == 0
    assert mentions(capfd.readouterr().out, "keep their weights", "keep their samples")
    assert parse_image(image()).config == parse_image(old).config and fleet_words(image()) == fleet_words(old)


@pytest.mark.long
def test_an_image_without_class_names_gains_them_together_with_a_new_program(capfd: Said) -> None:
    old = built_by([FORMAT_1], DOOR)
    assert Block.CLASSES not in parse_image(old).blocks
    inserted = '--set=fleet.classes=["nothing", "bell", "knock"]', "--set=model.layers=[51, 8, 3]", "--replace"
    assert mentions(refusal(capfd, *inserted), "'knock'", "another class")

    assert main(BUILD) == 0 and mentions(capfd.readouterr().out, "an earlier version", "flash the program too")
    assert Block.CLASSES in parse_image(image()).blocks and fleet_words(image()) == fleet_words(old)
    assert main([*BUILD, *inserted]) == 0


@pytest.mark.long
@pytest.mark.parametrize("commits", [[SCRAMBLING], [SCRAMBLING, V0_26_0]])
def test_scrambled_channels_are_corrected_only_with_replace(commits: list[str], capfd: Said) -> None:
    old = built_by(commits, RAW)
    assert FleetFolder.read(Path("out")).fleet.rules.network.input == (1, 16, 3)
    assert mentions(refusal(capfd), "lose their weights", "keep their samples", "scrambled", "--replace")
    assert "scrambled" not in refusal(capfd, "--set=model.order=by_channel", "--set=fleet.keep=8")

    assert main([*BUILD, "--replace"]) == 0
    assert FleetFolder.read(Path("out")).fleet.rules.network.input == (3, 16, 1)
    assert FleetFolder.read(Path("out/earlier/1")).image == old
    assert "scrambled" not in refusal(capfd, "--set=fleet.keep=8")


@pytest.mark.long
@pytest.mark.parametrize("fleet_file", [GIST, RAW], ids=["named policy", "convolution"])
def test_an_unchanged_fleet_of_0_26_0_keeps_its_model(fleet_file: str) -> None:
    old = built_by([V0_26_0], fleet_file)
    assert main(BUILD) == 0 and fleet_words(image())["model"] == fleet_words(old)["model"]
