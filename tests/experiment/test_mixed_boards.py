"""Mixed boards: which method each group gets, what that takes, and what is refused."""

from __future__ import annotations

import re
import struct
from pathlib import Path
from typing import Any

import pytest

from gossamer.cli import main
from gossamer.errors import ExperimentError, RunError
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.image import build_fleet_image
from gossamer.fleet.image.memory import board_sizes
from gossamer.native.plan import memory_plan
from gossamer.spec.constants import PHASES, Block
from gossamer.spec.image import build_image, pack_block
from gossamer.spec.roles import roles_of
from gossamer.timing import predict
from tests.conformance.random_experiments import to_toml
from tests.conformance.test_equal import prepare
from tests.conformance.test_frugal import mixed
from tests.experiment.board_groups import load
from tests.fleet.sensors import write_fleet

CONV = {"kind": "conv", "filters": 12, "kernel": 3, "padding": "same", "activation": "relu"}
DEEP = {"input": [8, 8, 1], "layers": [*[CONV] * 5, {"kind": "max_pool", "size": 4}, {"kind": "dense", "width": 10}]}


@pytest.mark.parametrize(
    ("group", "sets", "message"),
    [
        ("frugal = true", "policy.name=epidemic", r"boards\[0\].frugal: .*the policy is epidemic.*set policy.name"),
        ("last_layers = 1", "policy.name=dpsgd policy.robust=median", "remove policy.robust, or remove last_layers"),
        ('merge_among = "trainers"', "policy.name=dpsgd policy.merge_momentum=0.4", "remove policy.merge_momentum"),
        ("frugal = false\nlast_layers = 1", "policy.name=dpsgd", "needs frugal nodes, but frugal is false"),
        ("last_layers = 0", "policy.name=dpsgd", r"boards\[0\].last_layers"),
    ],
)
def test_what_a_frugal_node_cannot_do_is_refused(tmp_path: Path, group: str, sets: str, message: str) -> None:
    with pytest.raises(ExperimentError, match=message):
        load(tmp_path, f"[[boards]]\n{group}\n", *sets.split())


def test_fleets_refuse_the_same_and_other_learners(tmp_path: Path) -> None:
    file = write_fleet(tmp_path, 1, ())
    with pytest.raises(ExperimentError, match="remove policy.robust"):
        load_fleet(file, ["boards.frugal=true", "policy.robust=median"])
    with pytest.raises(ExperimentError, match="frugal.*'examples'"):
        load_fleet(file, ["boards.frugal=true", "model.kind=examples"])


def ram_bytes(image: bytes, node: int) -> int:
    plan = memory_plan(image, node)
    return sum(plan.values()) - plan["shard"]


@pytest.mark.long
def test_each_group_gets_the_richest_method_that_fits(tmp_path: Path) -> None:
    """Each step has one byte less than the last method took."""
    ram, seen = 200_000, []
    while True:
        job = prepare(mixed(8, {"nodes": "0"}, {"ram": ram}, model=DEEP), tmp_path)
        if ram_bytes(job.image, 5) > ram:
            break
        seen.append(job.roles.of(5).describe(job.experiment.network))
        assert job.roles.of(0).describe(job.experiment.network) == "standard" and roles_of(job.image) == job.roles
        assert any("boards[1]" in warning for warning in job.warnings) == seen[-1].startswith("frugal")
        ram = ram_bytes(job.image, 5) - 1
    assert seen[:4] == ["standard", "standard, recomputing", "frugal", "frugal, recomputing"]
    assert seen[-1] == "frugal, last layer" and any(name.startswith("frugal, last 3 layers") for name in seen)
    assert ram_bytes(job.image, 5) == ram + 1  # what nothing fits gets the smallest


@pytest.mark.long
def test_a_ram_that_nothing_fits_names_the_least(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    path = tmp_path / "e.toml"
    path.write_text(to_toml(mixed(8, {"nodes": "0"}, {"ram": "8k"}, model=DEEP)))
    assert main(["run", str(path), "--out", str(tmp_path / "run")]) == 2
    least = ram_bytes(prepare(mixed(8, {"last_layers": 1}, model=DEEP), tmp_path).image, 0)
    assert f"{least:,}" in capsys.readouterr().err and not (tmp_path / "run").exists()
    assert main(["experiment", "size", str(path), "--set", f"boards.ram={least}"]) == 0
    assert re.search("method +frugal, last layer +frugal, last layer", capsys.readouterr().out)


@pytest.mark.long
def test_other_policies_only_recompute(tmp_path: Path) -> None:
    job = prepare(mixed(8, {"ram": "8k"}, model=DEEP, policy={"name": "epidemic"}), tmp_path)
    assert job.roles.of(0).describe(job.experiment.network) == "standard, recomputing"


@pytest.mark.long
def test_a_frugal_perceptron_takes_its_weights_and_one_message(tmp_path: Path) -> None:
    plan = memory_plan(prepare(mixed(8, {"frugal": True}, model={"layers": [64, 100, 10]}), tmp_path).image, 0)
    assert plan["weights"] == 4 * 7510 and plan["gradient"] == plan["round start"] == plan["reassembly"] == 0
    assert sum(plan.values()) - plan["shard"] - plan["node"] < 5.5 * 7510


@pytest.mark.long
def test_a_fleet_chooses_from_its_own_plan(tmp_path: Path) -> None:
    file, wide = write_fleet(tmp_path, 10, ()), "model.layers=[17,200,2]"
    standard = board_sizes(build_fleet_image(load_fleet(file, [wide])))[0]
    groups = f'boards.groups=[{{ram = {standard}}}, {{nodes = "2-", ram = {standard - 1}}}]'
    image = build_fleet_image(load_fleet(file, [wide, groups]))
    assert [roles_of(image).of(board).frugal for board in (1, 2, 60_000)] == [False, True, True]
    assert board_sizes(image, 1)[0] == standard > 2 * board_sizes(image, 2)[0]


@pytest.mark.long
def test_the_time_model_follows_the_method(tmp_path: Path) -> None:
    job = prepare(mixed(8, {"nodes": "0", "last_layers": 1}, {"nodes": "1", "recompute": True}, model=DEEP), tmp_path)
    follows, recomputes, standard = predict(job)[:3, PHASES.index("train")]
    assert 2 * follows < standard < recomputes < 1.4 * standard


@pytest.mark.long
@pytest.mark.parametrize(
    ("words", "config"),
    [
        ((0, 5, 0, 1, 0), {}),  # too short
        ((5, 0, 0, 1, 0, 0), {}),
        ((0, 3, 0, 1, 0, 0, 3, 5, 0, 1, 0, 0), {}),  # node 3 twice
        ((0, 5, 0, 2, 0, 0), {}),
        ((0, 5, 0, 0, 1, 0), {}),  # follows without being frugal
        ((0, 5, 0, 1, 2, 0), {}),  # no such layer
        ((0, 5, 0, 1, 0, 2), {}),
        ((0, 5, 0, 1, 0, 0), {"policy": 7}),
        ((0, 5, 0, 1, 0, 0), {"merge_momentum": 0.5}),
    ],
)
def test_the_core_refuses_wrong_roles(tmp_path: Path, words: tuple[int, ...], config: dict[str, Any]) -> None:
    job = prepare(mixed(8), tmp_path)

    def plan(*words: int, **config: Any) -> dict[str, int]:
        block = pack_block(Block.ROLES, struct.pack(f"<{len(words)}I", *words))
        return memory_plan(build_image({**job.config, **config}, job.test_x, job.test_y, behind=block), 0)

    assert plan(0, 5, 0, 1, 1, 1)["round start"] == 0 < plan(0, 5, 0, 0, 0, 0, **config)["round start"]
    with pytest.raises(RunError, match="refuses"):
        plan(*words, **config)
