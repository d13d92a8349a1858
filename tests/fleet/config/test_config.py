"""The options of a fleet file: their defaults, the names in their errors, and the images that they give."""

from __future__ import annotations

import json
import re
from pathlib import Path

import numpy as np
import pytest

from gossamer.errors import ExperimentError
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import build_fleet_image, build_node_image, image_crc
from gossamer.spec.image import parse_image
from tests.fleet.sensors import FLEET, write_fleet


@pytest.fixture
def file(tmp_path: Path) -> Path:
    (tmp_path / "f.toml").write_text(FLEET.format(rate=50))
    return tmp_path / "f.toml"


def words_of(file: Path, *overrides: str) -> dict[str, int | float]:
    return parse_image(build_node_image(load_fleet(file, overrides))).config


@pytest.mark.parametrize(
    ("override", "changed"),
    [
        ("policy.name=dpsgd", {}),
        ("policy.max_norm=50", {"max_norm": 50}),
        ("policy.bits=4", {"bits": 4}),
        ("train.batch=3", {"batch": 3}),
        ("link.reassembly=5", {"reassembly": 5}),
        ("schedule.policy=constant", {}),
        ("fleet.held_out=0", {"val_permille": 0}),
    ],
)
def test_one_option_leaves_the_other_defaults_alone(override: str, changed: dict[str, int], file: Path) -> None:
    plain = words_of(file)
    assert plain["bits"] == 8 and words_of(file, override) == plain | changed
    section, _, setting = override.partition(".")
    key, _, value = setting.partition("=")
    header = "" if section == "fleet" else f"[{section}]\n"
    file.write_text(f"{file.read_text()}{header}{key} = {value if value.isdigit() else json.dumps(value)}\n")
    assert words_of(file) == plain | changed


def test_a_misspelled_front_end_is_the_only_error(file: Path) -> None:
    file.write_text(re.sub(r"(?m)^front = .*", 'front = { kind = "mell" }', file.read_text()))
    with pytest.raises(ExperimentError) as caught:
        load_fleet(file)
    (line,) = str(caught.value).splitlines()
    assert "fleet.front.kind: is 'mell'; did you mean 'mel'? Allowed: " in line


def test_another_policy_keeps_the_default_bits(file: Path) -> None:
    assert [words_of(file, f"policy.name={name}")["bits"] for name in ("gist", "topk", "epidemic")] == [8] * 3


@pytest.mark.parametrize(
    ("overrides", "crc"),
    [
        ("", 0x5D688D89),
        ("schedule.policy=plateau", 0x06D0EE53),
        ("schedule.policy=plateau schedule.patience=3 schedule.reference=ema", 0xE97523ED),
        ("train.optimizer=adam train.beta1=0.8 train.trainable=all", 0xDCBA3719),
        ("policy.name=epidemic policy.bits=8 link.mtu_bytes=220", 0x322A9B56),
        ("policy.name=gist policy.bits=4 fleet.held_out=0.1 model.init=he", 0xC3471315),
    ],
)
def test_settings_give_the_words_that_they_gave_in_ed1a498(overrides: str, crc: int, file: Path) -> None:
    assert image_crc(build_node_image(load_fleet(file, overrides.split()))) == crc


def test_only_a_stored_fleet_may_have_the_options_of_adastair_without_bursts(file: Path, tmp_path: Path) -> None:
    fleet = load_fleet(file)
    scaling = np.ones((2, fleet.own.front.features), np.float32)
    FleetFolder.write(tmp_path, fleet, build_fleet_image(fleet, scaling=scaling), 2)
    (tmp_path / "fleet.json").write_text('{"format": 2, "boards": 2, "set": ["schedule.stair_factor=3"]}')
    for one in file, tmp_path / "fleet-file.toml":
        one.write_text(f"{one.read_text()}\n[schedule]\nfloor = 0.01\nmilestones = [0.4, 0.65, 0.75]\n")
    assert image_crc(build_node_image(FleetFolder.read(tmp_path).fleet)) == 0x4A72BCAC  # as in ed1a498
    with pytest.raises(ExperimentError, match=r"schedule\.milestones: does not apply"):
        load_fleet(file)


@pytest.mark.parametrize(
    ("old", "new", "says"),
    [
        ('"shaker"', '"my door"', "f.toml:2: name: is 'my door'; allowed up to 64 letters"),
        ("keep = 40", "held_out = 0.0005", "f.toml:10: fleet.held_out: is 0.0005; allowed steps of 0.001"),
        ("peers = 4", "held_out = 0\n[policy]\nname = 'gist'", "samples; set fleet.held_out above 0"),
        ("peers = 4", "validation = 0.1", "f.toml:13: fleet.validation: unknown key"),
        ("peers = 4", "[train]\nrounds = 3", "f.toml:14: train.rounds: unknown key"),
        ("peers = 4", "[schedule]\npatience = 3", "f.toml:14: schedule.patience: has no effect with a constant"),
        ("peers = 4", "[link]\nauth = false", "f.toml:14: link.auth: is false, but boards only start with"),
        ("layers", "node_weights = 'w.npy'\nlayers", "f.toml:4: model.node_weights: does not apply to fleets"),
    ],
)
def test_errors_name_the_keys_of_the_fleet_file(old: str, new: str, says: str, file: Path) -> None:
    file.write_text(file.read_text().replace(old, new))
    with pytest.raises(ExperimentError) as found:
        load_fleet(file)
    assert says in str(found.value) and "experiment." not in str(found.value) and "data." not in str(found.value)


def test_a_folder_of_format_1_keeps_the_bits_that_naming_a_policy_meant(tmp_path: Path) -> None:
    fleet = load_fleet(write_fleet(tmp_path / "fleet", 10, ()), ["policy.bits=32"])
    FleetFolder.write(tmp_path, fleet, build_fleet_image(fleet), 2)
    (tmp_path / "fleet.json").write_text('{"format": 1, "boards": 2, "set": ["policy.name=dpsgd"]}')
    stored = FleetFolder.read(tmp_path)
    assert stored.fleet.rules.policy.bits == stored.changed(["train.lr=0.1"]).rules.policy.bits == 32
    (tmp_path / "copy").mkdir()
    FleetFolder.write(tmp_path / "copy", stored.fleet, stored.image, 2)  # as `fleet watch` does
    assert FleetFolder.read(tmp_path / "copy").fleet.rules.policy.bits == 32
