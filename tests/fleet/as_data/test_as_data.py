"""A fleet's recordings as the data of an experiment, and a fleet as the subject of a study."""

from __future__ import annotations

import json
import re
import tomllib
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer import models
from gossamer.cli import main
from gossamer.errors import ExperimentError
from gossamer.experiment import Experiment, dump, load_experiment
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.trial import study as fleet_study
from gossamer.fleet.trial.study_file import FleetOutcome, load_fleet_study
from gossamer.fleet.trial.study_report import FleetEnding
from gossamer.fleet.weights.recorded_lessons import IDLE_APP
from gossamer.preparing import prepare
from gossamer.record import different_keys, read_run
from gossamer.trials import load_study
from gossamer.trials.outputs import write_outputs
from tests.archives import unpack
from tests.messages import mentions

FLEET = """name = "levels"
[model]
bursts = true
burst_rounds = 8
layers = [12, 2]
[fleet]
classes = ["low", "high"]
front = { kind = "raw", channels = 3, rate_hz = 2, window = 4, step = 1 }
labels = "state"
"""
STORED = Path(__file__).parents[2] / "stored"
LESSONS_S = (8, 18, 28, 38)


def write_traces(folder: Path, lessons_s: tuple[int, ...] = LESSONS_S, has_truth: bool = True) -> None:
    """Write 140 s for three boards, of which the last is untaught. The channels show the class, time and board."""
    (folder / "traces").mkdir(exist_ok=True)
    for board in range(3):
        lines = ["ms,x,y,z,label,truth"]
        for step in range(281):
            name = ("low", "high")[step // 20 % 2]
            label = name if board < 2 and step / 2 in lessons_s else ""
            clock = 1000 if step > 140 else 0
            truth = name if has_truth else ""
            lines.append(f"{500 * step},{1000 * (name == 'high')},{clock},{1000 * board},{label},{truth}")
        (folder / f"traces/{board}.csv").write_text("\n".join(lines) + "\n")


@pytest.fixture(autouse=True)
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    write_traces(tmp_path)
    Path("levels.toml").write_text(FLEET)
    Path("sim.toml").write_text('[experiment]\nname = "sim"\nseed = 1\nnodes = 3\n[data]\nfile = "levels.toml"\n')


def experiment(*overrides: str) -> Experiment:
    return load_experiment("sim.toml", overrides)


def write_study(file: str, more: str) -> None:
    Path("study.toml").write_text(f'[study]\nname = "s"\nexperiment = "{file}"\nseeds = 2\n{more}')


def paste(best: Path) -> None:
    """Replace the fleet file's tables with the text of a study's best ones."""
    replaced = {"name", *tomllib.loads(best.read_text())}
    kept = {name: table for name, table in tomllib.loads(FLEET).items() if name not in replaced}
    Path("levels.toml").write_text(f'name = "levels"\n{dump(kept)}{best.read_text()}')


# --- as data ---


def test_private_training_refuses_recordings() -> None:
    with pytest.raises(ExperimentError, match="windows overlap"):
        prepare(experiment("train.dp_noise=1.0"))


def test_an_experiment_takes_the_tables_that_it_lacks_from_the_fleet() -> None:
    loaded = experiment("train.batch=5")
    assert (loaded.experiment.rounds, loaded.model.layers, loaded.data.validation) == (8, (12, 2), 0)
    assert (loaded.train.batch, loaded.train.local_steps, loaded.train.lr) == (5, 20, 0.1)
    assert (loaded.policy.name, loaded.policy.bits, loaded.schedule.policy) == ("gist", 8, "adastair")


@pytest.mark.long
@pytest.mark.parametrize("chosen", [[], ["train.batch=5", "policy.bits=4"], ["policy.name=dpsgd"]])
def test_a_runs_own_file_takes_the_fleets_settings_and_plan_again(chosen: list[str]) -> None:
    Path("levels.toml").write_text(FLEET.replace("burst_rounds = 8\n", ""))
    assert main(["run", "sim.toml", "--out=run", *(f"--set={text}" for text in chosen)]) == 0
    assert (
        "[burst]" not in Path("run/experiment.toml").read_text()
        and read_run(Path("run")).experiment.burst.sharing_rounds
    )
    for change in [], ["experiment.seed=2"], ["experiment.rounds=3"], ["experiment.pace=free"], ["train.lr=0.3"]:
        own = load_experiment("run/experiment.toml", change).resolved()
        assert different_keys(own, experiment(*chosen, *change).resolved()) == {}


def test_the_digest_follows_the_samples_but_not_how_the_fleet_learns() -> None:
    first = experiment().data.sha256
    Path("levels.toml").write_text(FLEET.replace("bursts = true", "means = true"))
    assert experiment().data.sha256 == first
    Path("levels.toml").write_text(FLEET.replace("step = 1", "step = 2"))
    second = experiment().data.sha256
    write_traces(Path(), (8, 18))
    assert len({first, second, experiment().data.sha256}) == 3
    with pytest.raises(ExperimentError, match="data.sha256.*changed"):
        prepare(experiment(f'data.sha256="{second}"'))


@pytest.mark.long
def test_each_node_gets_the_lessons_of_its_board_and_no_window_crosses_the_split() -> None:
    write_traces(Path(), (*LESSONS_S, 69, 74))  # The traces are split at 70 s.
    job = prepare(experiment())
    (x0, y0), (x1, _), (x2, _) = job.shards
    assert len(x0) == len(x1) > 10 and len(x2) == 0
    # A byte is 128, plus 32 for each standard deviation. Board 0 lies 1.22 of them below the mean.
    assert set(x0[:, 8:].ravel()) == {89} and set(x1[:, 8:].ravel()) == {128}
    assert ((x0[:, 0] > 128) == y0).all()
    assert (np.concatenate([x0, x1])[:, 4:8] < 128).all() and (job.test_x[:, 4:8] > 128).all()
    assert len(job.test_y) == 3 * 137  # 140 readings give so many windows of four.
    assert [len(y) for _, y in job.local_tests()] == [137] * 3
    assert mentions(job.warnings, "may not predict", "board 0-1")


@pytest.mark.long
def test_a_run_predicts_the_fleet_gives_it_weights_and_opens_without_it() -> None:
    run = gs.run("sim.toml", out="run", show=False)
    assert not mentions(run.warnings, "predict")
    assert gs.try_fleet("levels.toml", app=IDLE_APP, show=False).accuracy == pytest.approx(
        run.final_accuracy.mean(), abs=0.03
    )
    Path("untaught").mkdir()
    write_traces(Path("untaught"), ())
    given = gs.try_fleet(
        "levels.toml", app=IDLE_APP, traces="untaught/traces", set={"model.weights": "run"}, show=False
    )
    assert given.accuracy > 0.9
    Path("levels.toml").unlink()
    assert read_run(Path("run")).experiment.policy.name == "gist"


@pytest.mark.long
def test_a_run_of_version_0_10_repeats_and_opens_without_its_fleet() -> None:
    again = gs.run("sim.toml", engine="numpy", out="again", show=False)
    Path("levels.toml").unlink()
    unpack(STORED / "recordings.tar.gz")
    stored = read_run(Path("run"))
    assert (stored.experiment.policy.name, stored.weights(2).shape) == ("gist", (12 * 2 + 2,))
    assert np.array_equal(stored.tensor_crcs, again.tensor_crcs) and np.array_equal(stored.weights(2), again.weights(2))
    assert main(["report", "run"]) == 0


@pytest.mark.long
@pytest.mark.parametrize(
    ("old", "new", "reason"),
    [
        ("bursts = true", "means = true", "means"),
        ("bursts = true\nburst_rounds = 8", "", "model.bursts"),
        ("bursts = true\nburst_rounds = 8\nlayers = [12, 2]", 'kind = "examples"', "examples"),
        ("burst_rounds = 8", "burst_rounds = 40", "50 s after"),
        ("[fleet]", "[fleet]\npeers = 1", "neighbours"),
        ("[fleet]", '[fleet]\nbackground = "low"', "events"),
        ("[fleet]", "[fleet]\nunknown_below = 0.9", "unknown_below"),
        ('labels = "state"', 'labels = "event"\nunknown_below = 0.5', "events that it reports"),
        ("[fleet]", '[policy]\nname = "fedprox"\n[link]\nloss = 0.3\n[fleet]', "[link]"),
    ],
)
def test_a_run_says_why_it_cannot_predict_a_fleet(old: str, new: str, reason: str) -> None:
    Path("levels.toml").write_text(FLEET.replace(old, new))
    assert mentions(prepare(experiment()).warnings, "may not predict", reason, "study")


@pytest.mark.long
@pytest.mark.parametrize(
    ("lessons_s", "has_truth", "words"),
    [
        ((), True, ("has no labels", "column label")),
        ((), False, ("has no labels", "column label")),
        ((88, 98), True, ("has no labels", "70 s")),
        ((8, 28), True, ("only 'low'", "another class")),
        (LESSONS_S, False, ("nothing to test", "column truth")),
    ],
)
def test_traces_without_labels_are_refused(
    lessons_s: tuple[int, ...], has_truth: bool, words: tuple[str, ...], capsys: pytest.CaptureFixture[str]
) -> None:
    write_traces(Path(), lessons_s, has_truth)
    assert main(["run", "sim.toml"]) == 2
    assert mentions(capsys.readouterr().err, "traces", *words) and not Path("runs").exists()


@pytest.mark.long(after=4)
@pytest.mark.parametrize(
    ("override", "pattern"),
    [
        ("data.test_fraction=0.5", "test_fraction.*by board and time"),
        ("data.score_on=validation", "score_on.*overlap"),
        ("data.file=sim.toml", r"has no \[fleet\]"),
        ("data.file=gone.toml", "gone.toml.*cannot be read"),
        ("experiment.nodes=2", "nodes.*give 3"),
    ],
)
def test_options_that_do_not_suit_a_fleet_are_refused(override: str, pattern: str) -> None:
    with pytest.raises(ExperimentError, match=pattern):
        prepare(experiment(override))


@pytest.mark.long
def test_the_files_of_the_manual_work_with_the_starter_whose_labels_are_presses() -> None:
    assert main(["new", "doors", "--from", "sensor"]) == 0
    page = (Path(__file__).parents[3] / "docs/fleets/fleet-tuning.md").read_text("utf-8")
    for name, text in re.findall(r"```toml\n# (\S+)\n(.*?)```", page, re.DOTALL):
        Path("doors", name).write_text(text)
    knocks = models.deal(load_experiment("doors/sim.toml")).counts()[:, 1]
    assert knocks[:3].all() and knocks[3] == 0
    assert mentions(gs.run("doors/sim.toml", show=False).warnings, "may not predict", "means", "background")
    assert len(load_fleet_study(Path("doors/choose.toml")).trials) == 6


# --- in studies ---


@pytest.mark.long
def test_the_best_experiment_goes_into_the_fleet_file_with_its_meaning() -> None:
    with Path("sim.toml").open("a") as file:
        file.write('[policy]\nname = "dpsgd"\n[schedule]\n')  # A fleet has other defaults for both tables.
    Path("levels.toml").write_text(FLEET.replace("bursts = true", "bursts = true\noutlines = false"))
    write_study("sim.toml", 'set = { "experiment.rounds" = 5 }\n[grid]\n"train.lr" = [1e-9, 0.07]')
    before = experiment()
    paste(gs.study("study.toml", jobs=1, show=False).folder / "best.toml")
    fleet = load_fleet("levels.toml")
    assert (fleet.bursts.rounds, fleet.rules.train.lr, fleet.rules.schedule.policy) == (5, 0.07, "constant")
    assert fleet.rules.policy.model_dump() == before.policy.model_dump() and fleet.bursts.declines_outlines


def test_the_best_tables_that_version_0_10_wrote_go_into_the_fleet_file() -> None:
    paste(STORED / "best-1.toml")
    fleet = load_fleet("levels.toml")
    assert (fleet.bursts.rounds, fleet.rules.train.lr, fleet.rules.schedule.policy) == (5, 0.07, "constant")
    assert (fleet.rules.policy.name, fleet.rules.network.parameters) == ("dpsgd", 12 * 2 + 2)


@pytest.mark.long
@pytest.mark.parametrize(("layers", "keeps"), [([12, 2], True), ([12, 4, 2], False)])
def test_a_fleet_keeps_its_means_or_is_told_that_it_loses_them(layers: list[int], keeps: bool) -> None:
    Path("levels.toml").write_text(FLEET.replace("bursts = true", "means = true"))
    write_study("sim.toml", f'set = {{ "model.layers" = {layers} }}')
    best = gs.study("study.toml", jobs=1, show=False).folder / "best.toml"
    paste(best)
    assert load_fleet("levels.toml").has_means == keeps
    assert ("false alarms" in best.read_text()) != keeps


@pytest.mark.long
def test_a_study_ranks_what_fleet_try_measures(capsys: pytest.CaptureFixture[str]) -> None:
    cases = '[[case]]\nname = "stuck"\nset = { "train.lr" = 2e-5, "fleet.unknown_below" = 0.9 }\n'
    cases += '[[case]]\nname = "whole"\nset = { "policy.name" = "dpsgd" }\n'
    write_study("levels.toml", f'[grid]\n"link.loss" = [0.1]\n{cases}')
    result = gs.study("study.toml", jobs=1, show=False)
    assert [place.name for place in result.ranking["link.loss=0.1"]] == ["whole", "stuck"]
    accuracies = result.table["accuracy"]
    assert accuracies[0] != accuracies[1] and accuracies[2] > 0.9  # Each seed has other first weights.
    assert "**whole**" in str(result) and "whole" in (result.folder / "report.html").read_text()

    assert main(["study", "study.toml", "--json", "--min-accuracy", "0.9", "--case", "whole"]) == 0
    printed = capsys.readouterr()
    assert "4 of them cached" in printed.err
    assert json.loads(printed.out)["situations"][0]["cases"][0]["accuracy"] == pytest.approx(np.mean(accuracies[2:]))
    assert not gs.judge(result, min_accuracy=0.9) and not gs.judge(result, min_found=0)

    paste(result.folder / "best.toml")
    tried = gs.try_fleet("levels.toml", app=IDLE_APP, show=False)
    assert (tried.fleet.rules.policy.name, tried.accuracy) == ("dpsgd", accuracies[2])


@pytest.mark.long
def test_a_study_of_traces_without_labels_ranks_nothing() -> None:
    write_study("levels.toml", "")
    digests = {trial.digest for trial in load_fleet_study(Path("study.toml")).trials}
    write_traces(Path(), ())
    result = gs.study("study.toml", jobs=1, show=False)
    assert digests.isdisjoint(trial.digest for trial in result.ending.study.trials)
    assert mentions(result.failed, "traces", "has no labels", "column label")
    assert not gs.judge(result) and not (result.folder / "best.toml").exists()


@pytest.mark.parametrize("name", ["main/main.c", "main/drivers/sensor.h", "sdkconfig.defaults", "traces/0.csv"])
def test_a_study_runs_again_after_an_edit_of_the_application_or_a_trace(name: str) -> None:
    def digests_after_adding_a_line(path: Path) -> set[str]:
        path.parent.mkdir(parents=True, exist_ok=True)
        with path.open("a") as file:
            file.write("\n")
        return {trial.digest for trial in load_fleet_study(Path("study.toml")).trials}

    write_study("levels.toml", "")
    before = digests_after_adding_a_line(Path(name))
    assert digests_after_adding_a_line(Path("notes.txt")) == before
    assert digests_after_adding_a_line(Path(name)).isdisjoint(before)


def test_a_study_of_a_fleet_has_named_situations() -> None:
    write_study("levels.toml", '[[situation]]\nname = "short"\nset = { "model.burst_rounds" = 3 }')
    study = load_fleet_study(Path("study.toml"))
    outcome = FleetOutcome.read(STORED / "fleet-trial-1.json")
    ending = FleetEnding(study, [(trial, outcome) for trial in study.trials], (), Path())
    assert "\n## short\n" in ending.summary() and ending.rows()[0]["situation"] == "short"
    assert study.trials[0].changed["model"]["burst_rounds"] == 3


def test_a_trial_of_a_fleet_is_not_kept_if_a_trace_changes_while_it_runs(monkeypatch: pytest.MonkeyPatch) -> None:
    write_study("levels.toml", "")
    first, second = load_fleet_study(Path("study.toml")).trials
    outcome, cache = FleetOutcome.read(STORED / "fleet-trial-1.json"), Path("cache")
    cache.mkdir()
    monkeypatch.setattr(fleet_study, "_try", lambda trial: outcome)
    assert fleet_study._try_and_keep(first, cache) == outcome
    monkeypatch.setattr(fleet_study, "_try", lambda trial: write_traces(Path(), (8, 18)) or outcome)
    assert "has changed" in fleet_study._try_and_keep(second, cache)
    assert [path.stem for path in cache.iterdir()] == [first.digest]


def test_an_experiment_of_a_study_reads_copies_of_the_fleet_and_its_traces(tmp_path: Path) -> None:
    write_study("sim.toml", "")
    trial = load_study(Path("study.toml"), tmp_path / "mirror").trials[0]
    before = prepare(trial.experiment).test_x
    write_traces(Path(), (8, 18))
    Path("levels.toml").unlink()
    assert np.array_equal(prepare(trial.on_copies).test_x, before)


@pytest.mark.parametrize(
    ("file", "name"), [("levels.toml", "summary.md"), ("levels.toml", "best.toml"), ("sim.toml", "best.toml")]
)
def test_a_file_of_the_user_stops_a_study_before_its_trials(file: str, name: str) -> None:
    write_study(file, "")
    Path("out").mkdir()
    Path("out", name).write_text("# Mine")
    with pytest.raises(gs.GossamerError, match=name):
        gs.study("study.toml", out="out", show=False)
    assert [path.read_text() for path in Path("out").iterdir()] == ["# Mine"]


def test_one_seed_of_a_fleet_gives_no_ties() -> None:
    write_study("levels.toml", '[grid]\n"train.batch" = [1, 2]')
    study = load_fleet_study(Path("study.toml"))
    for trials, bold in (study.trials, 2), (study.trials[::2], 1):
        found = [(trial, FleetOutcome.read(STORED / "fleet-trial-1.json")) for trial in trials]
        ending = FleetEnding(replace(study, trials=trials), found, (), Path())
        assert ending.summary().count("| **") == ending.page().count('class="level"') == bold
        assert ("significantly" in ending.summary() + ending.page()) == (bold == 2)
        for _ in range(2):  # The second time replaces the first one's files.
            write_outputs(Path("out"), ending.files())


def test_false_alarms_break_a_tie_and_a_case_without_all_seeds_comes_last() -> None:
    write_study("levels.toml", '[grid]\n"train.batch" = [1, 2, 3]')
    study = load_fleet_study(Path("study.toml"))
    stored = FleetOutcome.read(STORED / "fleet-trial-1.json")
    changes = [{"accuracy": 1.0}, {"accuracy": None}, {}, {}, {"false_alarms_per_hour": 0.0}, {"scored": "otherwise"}]
    found = [(trial, stored.model_copy(update=change)) for trial, change in zip(study.trials, changes, strict=True)]
    ending = FleetEnding(study, found, (), Path())
    assert [place.name[-1] for place in ending.ranking[""]] == ["3", "2", "1"]
    assert [winner.tables for winner in ending.winners()] == [{"train": {"batch": 3}}]
    assert mentions(ending.warnings, "not scored alike") and mentions(ending.warnings, "batch=1", "not ranked")


@pytest.mark.parametrize(
    ("more", "key"),
    [
        ("target = 0.9", "study.target"),
        ('rank_by = "local_test"', "study.rank_by"),
        ('set = { "fleet.seed" = 3 }', "study.seeds"),
        ('[grid]\n"fleet.keep" = [20, 1]', "fleet.keep"),
    ],
)
def test_a_wrong_study_of_a_fleet_is_refused_before_it_runs(more: str, key: str) -> None:
    write_study("levels.toml", more)
    with pytest.raises(ExperimentError, match=key):
        gs.study("study.toml", show=False)
