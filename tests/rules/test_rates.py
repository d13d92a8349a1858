"""The learning rates that every node has: written once, as Python and as the C in the repository."""

from __future__ import annotations

import sys

import pytest

from gossamer.codegen._tools import built_in_rules
from gossamer.rules import load
from gossamer.rules.rates import Rate
from gossamer.spec.constants import CONFIG_WORDS
from tests.messages import mentions


def test_the_options_are_the_words_of_the_image() -> None:
    """The core hands the image's words to the rules as they stand."""
    words = list(CONFIG_WORDS)
    first, last = words.index("lr_policy"), words.index("loss_ema")
    expected = {
        "policy": "lr_policy",
        "lowest": "lr_floor",
        "stair_factor": "stair_factor",
        "loss_factor": "loss_factor",
    }
    expected |= {
        "reference": "loss_reference",
        "ema_share": "loss_ema",
        "stairs": "stair_count",
        "patience": "loss_count",
    }
    program = load(Rate, role="schedule")
    place = first
    for option in program.options:
        assert words[place] == expected[option.name]
        place += 9 if option.type == "rounds" else 1
    assert place == last + 1


@pytest.mark.long
def test_the_c_in_the_repository_is_up_to_date(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "argv", ["built_in_rules", "--check"])
    assert built_in_rules.main() == 0, "run: python -m codegen.built_in_rules"


@pytest.mark.long
def test_check_tells_a_stale_file(
    monkeypatch: pytest.MonkeyPatch, tmp_path, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(built_in_rules, "RATES", tmp_path / "gs_rates.c")
    monkeypatch.setattr(sys, "argv", ["built_in_rules", "--check"])
    assert built_in_rules.main() == 1
    assert mentions(capsys.readouterr().err, "out of date", "codegen.built_in_rules")
    monkeypatch.setattr(sys, "argv", ["built_in_rules"])
    assert built_in_rules.main() == 0
    assert (tmp_path / "gs_rates.c").is_file()
