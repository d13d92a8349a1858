"""The learning rates that every node has: written once, as Python and as the C in the repository."""

from __future__ import annotations

import inspect
import shutil
import sys
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from gossamer.codegen._tools import built_in_rules
from gossamer.rules import Rules, load
from gossamer.rules.former_parents import Rate
from gossamer.rules.many_rates import LearningRate
from gossamer.rules.schedules import adaloss
from gossamer.rules.schedules.adaloss import AdaLoss
from gossamer.rules.schedules.adastair import AdaStair
from gossamer.rules.schedules.cosine import Cosine
from gossamer.spec.constants import CONFIG_WORDS, LossReference, LrPolicy
from tests.conformance.test_equal import first_difference, prepare, run
from tests.messages import mentions
from tests.spec.test_lr import ALL, settings


@pytest.mark.parametrize(
    ("schedule", "expected"),
    [
        (AdaStair, {"milestones": "stair_count", "stair_factor": "stair_factor"}),
        (
            AdaLoss,
            {
                "patience": "loss_count",
                "loss_factor": "loss_factor",
                "reference": "loss_reference",
                "loss_ema": "loss_ema",
            },
        ),
        (Cosine, {}),
    ],
)
def test_the_options_are_the_words_of_the_image(schedule: type[Rules], expected: dict[str, str]) -> None:
    """The core hands the image's words to the rules as they stand."""
    words = list(CONFIG_WORDS)
    options = load(schedule, role="schedule").options
    assert [option.name for option in options] == list(expected)
    place = min((words.index(word) for word in expected.values()), default=0)
    for option in options:
        assert words[place] == expected[option.name]
        place += 9 if option.type == "rounds" else 1


def test_adaloss_numbers_its_references_as_the_image_does() -> None:
    assert {one.name: getattr(adaloss, one.name) for one in LossReference} == dict(LossReference.__members__)


def test_the_kept_fields_have_the_order_of_released_checkpoints() -> None:
    programs = [load(schedule, role="schedule") for schedule in (AdaStair, AdaLoss, Cosine)]
    kept = [name for program in programs for name, field in program.read.fields.items() if field.home == "kept"]
    assert kept == ["stairs_done", "patience_index", "bad", "total", "count", "best", "ema"]


@pytest.mark.parametrize("reference", LossReference)
@pytest.mark.parametrize("policy", range(LrPolicy.COSINE + 1))
def test_the_schedules_give_the_bits_of_the_released_class(policy: int, reference: LossReference) -> None:
    chosen = settings(lr_policy=LrPolicy(policy), loss_reference=reference, rounds=12)
    options = {"policy": policy, "lowest": 1e-5, "stairs": (4, 7, 8), "stair_factor": 8}
    options |= {"patience": (2, 1), "loss_factor": 2, "reference": int(reference), "ema_share": 0.5}
    released = load(Rate, role="schedule").node(options, nodes=1, peers=0, parameters=0, rounds=12, seed=0, id=0)
    released.begin(rate=0.5, first_rate=0.5)
    state = LearningRate.fresh(chosen)
    for number, loss in enumerate(np.float32([np.nan, 3, 1, 1.9, 1.2, 1.5, np.inf, 1.3, 0.7, 2, 2, 2])):
        released.begin(round=number)
        released.call("begin_round")
        released.call("see_loss", loss)
        state.begin_round(chosen, number, ALL)
        state.see_loss(chosen, np.array([loss]), ALL)
        assert state.lr[0] == released.rate
        assert {name: getattr(state, name)[0] for name in released.kept()} == released.kept()


@pytest.mark.long
@pytest.mark.parametrize(
    ("schedule", "built_in", "copied"),
    [(AdaStair, {}, {}), (AdaLoss, {"reference": "best"}, {"reference": 1}), (Cosine, {}, {})],
)
def test_a_copy_of_a_file_gives_the_bits_of_the_built_in_schedule(
    schedule: type[Rules], built_in: dict[str, Any], copied: dict[str, Any], tmp_path: Path
) -> None:
    """The copy runs as Python with the defaults of its class, and the built-in one as C with the experiment's."""
    copy = shutil.copy(inspect.getfile(schedule), tmp_path)
    tables = {
        "experiment": {"name": "schedules", "seed": 5, "nodes": 3, "rounds": 20},
        "data": {"set": "digits"},
        "model": {"layers": [64, 12, 10]},
        "train": {"batch": 4, "local_steps": 1, "lr": 2.0},
        "policy": {"name": "dpsgd"},
        "topology": {"kind": "full"},
    }
    ours = prepare(tables | {"schedule": {"policy": schedule.__name__.lower(), **built_in}}, tmp_path)
    theirs = prepare(tables | {"schedule": {"policy": f"{copy}:{schedule.__name__}", **copied}}, tmp_path)
    rows = run(ours, "native", tmp_path / "built_in")
    assert first_difference(rows, run(theirs, "numpy", tmp_path / "copied")) is None
    assert min(row["lr"] for row in rows[-1]) < 2.0


@pytest.mark.long
def test_the_c_in_the_repository_is_up_to_date(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "argv", ["built_in_rules", "--check"])
    assert built_in_rules.main() == 0, "run: python -m gossamer.codegen._tools.built_in_rules"


@pytest.mark.long
def test_check_tells_a_stale_file(
    monkeypatch: pytest.MonkeyPatch, tmp_path, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(built_in_rules, "GIST", tmp_path / "gs_gist.c")
    monkeypatch.setattr(sys, "argv", ["built_in_rules", "--check"])
    assert built_in_rules.main() == 1
    assert mentions(capsys.readouterr().err, "out of date", "python -m gossamer.codegen._tools.built_in_rules")
    monkeypatch.setattr(sys, "argv", ["built_in_rules"])
    assert built_in_rules.main() == 0
    assert (tmp_path / "gs_gist.c").is_file()
