"""The starters and the owner's commands with `means = true`."""

from __future__ import annotations

import json
import re
import shutil
from pathlib import Path
from unittest.mock import Mock

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.errors import GossamerError
from gossamer.extras.browser.description import check_runnable
from gossamer.fitting.from_fleet import fleet_problem
from gossamer.fleet.broker.home_assistant import discovery
from gossamer.fleet.broker.watch import watching
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.image import build_fleet_image
from gossamer.fleet.protocol.journal import read_journal
from gossamer.fleet.replay.fetch import Fetcher
from gossamer.fleet.replay.recall import recall
from gossamer.report import read_bursts
from gossamer.spec.constants import BurstEvent, Note
from gossamer.starters import begin
from tests.fleet.broker.test_owner import built_in, carry
from tests.fleet.esp_idf.test_starters import STARTS
from tests.fleet.sensors import open_air, write_fleet
from tests.fleet.trial.test_commands import needs_emulator
from tests.fleet.words_starter import only_teach, share_weights
from tests.ui.browser import look, needs_browser


@pytest.fixture
def door_file(tmp_path: Path) -> Path:
    (tmp_path / "traces").mkdir()
    return Path(shutil.copy(STARTS / "sensor/door.toml", tmp_path))


@pytest.fixture(scope="module")
def doors(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a new `sensor` project, whose folder `run` has its first bursts."""
    project = tmp_path_factory.mktemp("means") / "doors"
    begin(project, "sensor")
    assert main(["fleet", "try", str(project / "door.toml"), "--seconds=100", "-o", str(project / "run")]) == 0
    return project


def test_the_sensor_starter_spells_out_the_defaults_of_bursts_and_has_independent_frames(door_file: Path) -> None:
    written = load_fleet(door_file)
    text, removed = re.subn(r"(?ms)^\[(policy|schedule)\].*?\n\n", "", door_file.read_text())
    door_file.write_text(text)
    scaling = np.ones((2, 33), np.float32)
    assert removed == 2 and (written.rules.policy.name, written.rules.schedule.policy) == ("gist", "adastair")
    by_default = load_fleet(door_file, ["policy.frames=independent"])
    assert build_fleet_image(written, scaling=scaling) == build_fleet_image(by_default, scaling=scaling)


def test_gist_needs_held_out_samples_only_without_bursts(door_file: Path) -> None:
    text = re.sub(r"(?ms)^\[schedule\].*?\n\n", "", door_file.read_text())
    door_file.write_text(text.replace("\nmeans = true", "\nlayers = [33, 2]"))
    assert load_fleet(door_file, ["model.bursts=true"]).own.held_out == 0
    with pytest.raises(GossamerError, match=r"policy\.success.*fleet\.held_out"):
        load_fleet(door_file, ["fleet.held_out=0"])


def test_home_assistant_gets_distances_and_events_and_no_empty_accuracy(door_file: Path) -> None:
    def entities(*overrides: str) -> set[str]:
        _, message = discovery(load_fleet(door_file, ["fleet.home=teach", *overrides]), "doors", 0, 3000)
        return {key for key, component in message["components"].items() if "name" in component}

    assert entities() >= {"distance", "event", "events", "undo"}
    assert entities("fleet.held_out=0.2") - entities() == {"accuracy"}


def test_what_needs_examples_names_the_fix(tmp_path: Path) -> None:
    file = Path(shutil.copy(STARTS / "words/words.toml", tmp_path))
    (tmp_path / "lessons").mkdir()
    with pytest.raises(GossamerError, match=r"model\.means.*remove model\.kind"):
        load_fleet(file, ["model.means=true"])
    share_weights(file)
    with pytest.raises(GossamerError, match=r'fleet\.typed.*teach.*kind = "examples"'):
        load_fleet(file)
    only_teach(file, ["on", "off"])
    with pytest.raises(GossamerError, match=r'fleet\.lessons.*kind = "examples"'):
        load_fleet(file, ['fleet.lessons=["lessons"]'])
    with pytest.raises(GossamerError, match='kind = "examples".*--live'):
        check_runnable(load_fleet(file))


@pytest.mark.long
def test_a_try_is_replayed_fetched_and_exported(doors: Path, tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    run = str(doors / "run")
    assert main(["fleet", "replay", run]) == 0
    assert main(["fleet", "fetch", run, "-o", str(tmp_path / "fetched")]) == 0
    assert main(["codegen", run, "--out", str(tmp_path / "c")]) == 0
    said = capfd.readouterr().out
    assert "4 of 4 nodes: the same bits" in said and "held-out" not in said


@pytest.mark.long
def test_means_that_arrive_during_a_round_are_reported(doors: Path) -> None:
    """Board 2 is taught its second knock at 40.5 s, during the first burst."""
    notes = [entry for entry in read_journal(doors / "run/0/journal.bin").entries if entry.kind is Note.BURST]
    assert any(40_500 < note.ms < 46_000 and note.data[0] == BurstEvent.MEANS for note in notes)


@pytest.mark.long
def test_fit_reads_the_starter_with_its_board_and_its_schedule(doors: Path) -> None:
    problem = fleet_problem(doors / "door.toml", ["fleet.traces.files=0.csv"], 1, Mock())
    assert set(problem.train.y.tolist()) == {0, 1}


@pytest.mark.long
@needs_browser
def test_the_page_shows_a_burst_and_no_accuracy_on_a_phone(doors: Path, tmp_path: Path) -> None:
    assert main(["report", str(doors / "run"), "-o", str(tmp_path / "page.html")]) == 0
    script = "return [...document.querySelectorAll('details[open] :is(h3, h4)')].map(title => title.textContent);"
    page = look(tmp_path / "page.html", 375, script)
    assert page["failures"] == [] and page["overflow"] <= 0
    first, *boards, last = page["seen"]
    assert (first, len(boards), last) == ("Who learned when", 4, "Learning rate")
    assert not re.search("held-out|Not measured", (tmp_path / "page.html").read_text())


@pytest.mark.long
@needs_emulator
def test_emulated_boards_run_a_burst(doors: Path, tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    options = ["--on=emu", "--seconds=40", "--set=model.burst_rounds=4", "--set=fleet.traces.files=[23].csv", "--json"]
    assert main(["fleet", "try", str(doors / "door.toml"), "-o", str(tmp_path), *options]) == 0
    printed = capfd.readouterr()
    assert [board["emulated"]["rounds"] > 0 for board in json.loads(printed.out)["boards"]] == [True, True]
    assert sorted(re.findall(r"board (\d)  (?:burst|round) ", printed.err)) == ["0", "1"]


@pytest.mark.long
def test_an_owner_watches_a_burst_and_fetches_its_result(tmp_path: Path) -> None:
    file = write_fleet(tmp_path, 80, labelled=(1,))
    options = ["model.layers=[17, 2]", "model.means=true", "model.burst_rounds=4", "train.lr=1"]
    options += ["schedule.policy=adastair", "schedule.milestones=[0.5]", "schedule.stair_factor=2"]
    said = []
    (tmp_path / "air").mkdir()
    with open_air(file, tmp_path / "air", *options) as air:
        built, key = built_in(tmp_path / "air")
        with watching(built, key, tmp_path / "watch", "watch") as watcher:
            watcher.say = lambda board, text: said.append((board, text.partition(":")[0]))
            carry(air, watcher, 115_000)
        fetcher = Fetcher(key, {0, 1})
        carry(air, fetcher, 190_000)
    last = read_bursts(tmp_path / "watch")[-1]
    assert last.parts[1].rates == [1, 1, 0.5, 0.5]
    assert [said.count((board, f"burst {last.number}")) for board in (0, 1)] == [1, 1]
    assert not any(text.startswith("round") for _, text in said)
    recalled = vars(recall(built)[1]) | {"features": b""}  # A board does not send its samples.
    np.testing.assert_equal(recalled, vars(fetcher.answers[1]))
    np.testing.assert_equal(fetcher.answers[0].weights, fetcher.answers[1].weights)
