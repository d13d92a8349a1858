"""A fleet may have a single class, such as a wake word, if its boards can answer "unknown"."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.errors import ExperimentError
from gossamer.fleet.broker.home_assistant import discovery
from gossamer.fleet.config.fleet import load_fleet
from gossamer.starters import begin
from tests.messages import mentions


@pytest.fixture
def file(tmp_path: Path) -> Path:
    begin(tmp_path / "mine", "words")
    path = tmp_path / "mine/words.toml"
    path.write_text(
        'name = "luna"\n[model]\nkind = "examples"\n[fleet]\nclasses = ["hey luna"]\nhome = "teach"\n'
        'front = { kind = "words", file = "english_2" }\n'
    )
    return path


@pytest.mark.parametrize(
    ("overrides", "fix"),
    [
        (["fleet.unknown_below=0"], "set fleet.unknown_below"),
        (["fleet.background=hey luna"], "remove fleet.background"),
        (["model.kind=network", "fleet.unknown_below=0.7"], 'model.kind = "examples"'),
    ],
)
def test_a_class_that_would_always_win_is_refused_with_the_fix(overrides: list[str], fix: str, file: Path) -> None:
    with pytest.raises(ExperimentError) as caught:
        load_fleet(file, overrides)
    assert mentions(str(caught.value), "fleet.classes", "one class", fix)


def test_home_assistant_gets_the_class_and_one_other_state(file: Path) -> None:
    components = discovery(load_fleet(file), "luna", 0, 3000)[1]["components"]
    assert len(components["guess"]["options"]) == 2 and components["event"]["options"] == ("hey luna",)


@pytest.mark.long
def test_one_word_is_taught_found_replayed_and_fetched(
    file: Path, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    run = tmp_path / "run"
    assert main(["fleet", "try", str(file), "-o", str(run), "--json"]) == 0
    untaught = json.loads(capfd.readouterr().out)["boards"][3]
    assert (untaught["told"], untaught["events"], untaught["found"], untaught["alarms"]) == (0, 6, 6, 0)
    assert main(["report", str(run)]) == 0
    assert "hey luna" in (run / "report.html").read_text("utf-8")
    assert main(["fleet", "replay", str(run)]) == 0
    assert main(["fleet", "fetch", str(run), "-o", str(tmp_path / "fetched")]) == 0
    assert "9 hey luna" in capfd.readouterr().out
    for folder in run, tmp_path / "fetched":
        assert main(["codegen", str(folder), "-o", str(tmp_path / "exported")]) != 0
        assert mentions(capfd.readouterr().err, "one class", "second class")
