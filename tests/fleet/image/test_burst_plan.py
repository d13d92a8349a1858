"""The plan that an experiment takes from a fleet's file is the one that the boards' firmware follows."""

import struct
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.experiment import load_experiment
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.burst_plan import burst_length, effort
from gossamer.fleet.image.bursts import burst_cautions
from gossamer.fleet.protocol.journal import read_journal
from gossamer.fleet.replay.replay import replay
from gossamer.preparing import prepare
from gossamer.report import read_bursts
from gossamer.spec.constants import Block, Note
from gossamer.spec.image import parse_image
from gossamer.spec.messages import Metrics
from tests.compatibility.releases import run_released
from tests.fleet.rehearsed import naming_weights
from tests.messages import mentions

ONLY_SHARES, REFINES, BROADCASTS, SILENT = 4, 4096, 8192, 16384
RULES = """from gossamer.rules import Rules, f32, kept, rounds, u32


class Everybody(Rules):
    def share(self):
        self.pack(1.0)
        for place in range(self.peers):
            self.send(place)


class Alternating(Rules):
    def share(self):
        if self.round % 2 == 1:
            self.pack(1.0)
            for place in range(self.peers):
                self.send(place)


class Counting(Everybody):
    counts = kept(u32, 0, "peers")


class Remembering(Everybody):
    def most_messages(self):
        return self.rounds


class Falling(Rules):
    marks = rounds(0.3)

    def begin_round(self):
        self.rate = self.first_rate * f32(self.rounds - self.round) / f32(self.rounds + self.marks[0])
"""
DPSGD = '[policy]\nname = "dpsgd"\n'
RULE = '[policy]\nname = "mine.py:Everybody"\n'


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("mine.py").write_text(RULES)


def write_project(rows, options="", by_class=False):
    """Give each teacher so many rows of three classes that overlap."""
    random = np.random.default_rng(1)
    Path("data").mkdir(exist_ok=True)
    for board, (name, count) in enumerate([*((f"p{at}", count) for at, count in enumerate(rows)), ("test", 900)]):
        labels = np.full(count, board % 3) if by_class and name != "test" else np.arange(count) % 3
        values = random.normal(size=(count, 4)) + 2 * np.eye(4)[labels]
        lines = (",".join([*map(str, row.round(3)), "abc"[label]]) for row, label in zip(values, labels, strict=True))
        Path(f"data/{name}.csv").write_text("\n".join(["w,x,y,z,label", *lines, ""]))
    Path("fleet.toml").write_text(
        'name = "plan"\n[fleet]\nclasses = ["a", "b", "c"]\nfeatures = 4\nscaling = "data"\n'
        f'traces.test_file = "test.csv"\ntrial.timed = true\n{options}'
    )
    head = f'[experiment]\nname = "sim"\nseed = 1\nnodes = {len(rows)}\n'
    Path("sim.toml").write_text(f'{head}[data]\nfile = "fleet.toml"\n')


class Round(NamedTuple):
    flags: int
    evidence: float
    local_steps: int
    gain: float
    decay: float
    lr: float


def rounds_of(folder, board):
    """Read the plans and rates of a board's rounds from its journal (SPEC.md 4.5, 15.7)."""
    rounds, plan = [], None
    for entry in read_journal(FleetFolder.read(folder).journal(board)).entries:
        if entry.kind is Note.ROUND:
            plan = struct.unpack_from("<I4xf44xIff", entry.data.ljust(76, b"\0"), 8)
        elif entry.kind is Note.REPORT and plan:
            rounds.append(Round(*plan, Metrics.parse(entry.data).words["lr"]))
            plan = None
    return rounds


@pytest.mark.long
@pytest.mark.parametrize(
    ("rows", "options"),
    [
        ([60, 30, 45, 21, 30, 15, 60], ""),
        ([21, 30], ""),
        ([90, 60, 30], DPSGD),  # Shorter rounds would wait for the steps of the untimed twin.
        ([90, 60, 45], RULE.replace("Everybody", "Alternating")),
        ([60, 30, 45, 21, 30, 15], RULE + '[schedule]\npolicy = "mine.py:Falling"\n'),
        ([200], '[schedule]\npolicy = "adastair+adaloss"\n'),
    ],
    ids=["turns", "few rows", "dpsgd", "silent rounds", "rules", "adaloss"],
)
def test_each_round_of_the_experiment_is_that_of_the_boards(rows, options, monkeypatch):
    if len(rows) > 3:  # The ids order the turns.
        monkeypatch.setattr("gossamer.fleet.trial.setup.derived_ids", lambda count: tuple(range(count)))
    write_project(rows, options)
    experiment = load_experiment("sim.toml", ["experiment.nodes=" + str(max(2, len(rows)))])
    plans, burst = prepare(experiment).round_plans, experiment.burst
    run = gs.run("sim.toml", set={"experiment.nodes": experiment.experiment.nodes}, show=False)
    folder = gs.try_fleet("fleet.toml", set={"fleet.trial.timed": False}, show=False).folder
    for board in range(len(rows)):
        played = rounds_of(folder, board)
        assert len(played) == experiment.experiment.rounds
        for number, one in enumerate(played):
            assert bool(one.flags & BROADCASTS) == (burst.speakers is not None)
            assert bool(one.flags & SILENT) != plans.turns.speaking(number)[board]
            assert bool(one.flags & ONLY_SHARES) != plans.training(number)[board]
            assert one.evidence == pytest.approx(plans.evidence(number)[board])
        last = played[-1]
        assert (last.gain, last.decay) == pytest.approx((burst.gain or 0, burst.decay or 0), abs=1e-6)
        assert [one.lr for one in played] == pytest.approx(run.columns["lr"][:, board].tolist())
    part = read_bursts(folder)[0].parts[0]
    assert part.rounds == experiment.experiment.rounds
    assert run.cost.seconds == pytest.approx((part.finished_ms - part.joined_ms) / 1000 - 2, rel=0.2)
    assert all(board.difference is None for board in replay(FleetFolder.read(folder)))


@pytest.mark.long
def test_the_timed_twin_scores_and_lasts_as_predicted():
    write_project([100] * 4)
    run, tried = gs.run("sim.toml", show=False), gs.try_fleet("fleet.toml", show=False)
    part = read_bursts(tried.folder)[0].parts[0]
    assert run.final_accuracy.mean() == pytest.approx(tried.accuracy, abs=0.02) and not run.warnings
    assert run.cost.seconds == pytest.approx((part.finished_ms - part.joined_ms) / 1000, rel=0.2)
    assert rounds_of(tried.folder, 0)[-1].local_steps == run.experiment.train.local_steps > 20
    assert len(np.unique(prepare(run.experiment).test_x, axis=0)) == 899  # Two rows have the same bytes.
    assert run.cost.network == "ESP-NOW" and not run.cost.flash_erases.any()


@pytest.mark.long
def test_adaloss_is_as_patient_in_a_long_burst_as_in_an_experiment_of_that_length():
    # No loss can fall at this rate, so each third of the 70 rounds that train halves it, soon after its patience ends.
    options = '[train]\nlr = 1e-30\nbatch = 200\n[schedule]\npolicy = "adaloss"\nreference = "best"\nfloor = 1e-35\n'
    write_project([200], options + "patience = [0.3]\n")
    rates = [one.lr for one in rounds_of(gs.try_fleet("fleet.toml", show=False).folder, 0)]
    assert 21 < rates.count(rates[0]) < len(rates) - 10 and rates[-1] == pytest.approx(rates[0] / 2)


@pytest.mark.long
def test_given_weights_judge_their_outlines_even_if_the_file_states_a_rate():
    write_project([30] * 2, "[train]\nlr = 0.04\n")
    gs.run("sim.toml", out="run", show=False)
    for out, options in ("blank", {}), ("given", {"model.weights": "run"}):
        last = rounds_of(gs.try_fleet("fleet.toml", set=options, out=out, show=False).folder, 0)[-1]
        assert (bool(last.flags & REFINES), last.gain) == (out == "given", 0)


@pytest.mark.long
def test_a_setting_has_the_same_plan_in_the_experiment_as_in_the_fleet():
    write_project([60] * 6)
    default = load_experiment("sim.toml")
    assert (default.burst.gain, default.policy.merge_momentum, default.train.local_steps) == (3, 0.4, 24)
    assert load_experiment("sim.toml", ["model.layers=[4, 128, 3]"]).train.local_steps == 50
    assert load_experiment("sim.toml", ["policy.sends=3"]).burst.gain == 3
    overridden = [load_experiment("sim.toml", [text]) for text in ("train.lr=0.2", "policy.name=mine.py:Everybody")]
    for experiment, options in zip(overridden, ("[train]\nlr = 0.2\n", RULE), strict=True):
        write_project([60] * 6, options)
        same = load_experiment("sim.toml")
        assert same.burst == experiment.burst and same.burst.gain is None
        assert (same.experiment, same.train, same.time) == (experiment.experiment, experiment.train, experiment.time)
    write_project([60] * 6, DPSGD)
    assert load_experiment("sim.toml").experiment.rounds == overridden[1].experiment.rounds > 20


@pytest.mark.long
def test_what_an_experiment_states_stays():
    write_project([60] * 6)
    stated = ["experiment.rounds=10", "radio.kind=wifi", "time.checkpoint_every=5", "burst.speakers=2"]
    experiment = load_experiment("sim.toml", stated)
    assert (experiment.experiment.rounds, experiment.training_rounds, experiment.burst.gain) == (10, 10, None)
    assert (experiment.radio.kind, experiment.time.checkpoint_every, experiment.burst.speakers) == ("wifi", 5, 2)
    assert experiment.time.round_every_s == 1.26  # Four more rounds of 0.9 s each only share.
    assert not load_experiment("sim.toml", ["link.bandwidth_kbps=[100, 400]"]).radio.on
    ring = load_experiment("sim.toml", ["policy.name=mine.py:Counting"])
    assert (ring.burst.speakers, ring.plan().peers(0)[0].tolist()) == (None, [1, 2, 4, 5])
    assert not mentions(prepare(ring).warnings, "predict")
    dealt = load_experiment("sim.toml", ["data.partition=iid", "experiment.nodes=2", "data.samples_per_node=30"])
    assert (dealt.experiment.rounds, dealt.burst.speakers, dealt.burst.gain) == (20, None, 1)


def test_boards_train_hard_from_65_samples_on_and_longer_from_given_weights():
    write_project([3] * 2)
    fleet = load_fleet("fleet.toml")
    assert [effort(fleet, 500, samples, 2)[:2] for samples in (64, 65)] == [(20, 1), (50, 1)]
    given = naming_weights(fleet)
    assert [burst_length(one, 30, 10, 2).all_rounds for one in (fleet, given)] == [20, 100]  # 266 samples make five.


def test_one_millisecond_decides_how_many_steps_fit_a_round():
    """Twenty steps of 12 * 3,500 products take 49.4 ms at 17,000 per ms, which count as 50.

    Each of two teachers has half of the airtime a, so SPEC.md 16.14 gives `20 * (a / 2) // 51` steps.
    """
    write_project([3] * 2)
    fleet = load_fleet("fleet.toml", ["model.layers=[4, 500, 3]"])
    assert [effort(fleet, air_ms, 65, 2).local_steps for air_ms in (101, 102)] == [39, 40]


@pytest.mark.long
@pytest.mark.parametrize(
    ("override", "reason"),
    [
        ("policy.name=fedavg", "policy.name"),
        ("experiment.pace=free", "free"),
        ("topology.kind=exponential", "directed"),
        ("boards.module=N8R8", "[[boards]]"),
    ],
)
def test_an_experiment_that_boards_cannot_run_gets_their_rounds_and_a_warning(override, reason):
    write_project([60] * 6)
    experiment = load_experiment("sim.toml", [override])
    assert experiment.experiment.rounds == load_experiment("sim.toml").training_rounds and not experiment.burst.on
    assert mentions(experiment.warnings(), "does not follow", reason) and experiment.time.checkpoint_every == 0


@pytest.mark.long
def test_rehearsal_is_named_where_it_matters():
    write_project([60] * 3, by_class=True)
    assert mentions(prepare(load_experiment("sim.toml")).warnings, "may not predict", "rehearse")
    write_project([200] * 3)
    assert not mentions(prepare(load_experiment("sim.toml")).warnings, "may not predict")
    write_project([200, 30, 3])
    assert not mentions(prepare(load_experiment("sim.toml")).warnings, "may not predict")


@pytest.mark.long
def test_a_folder_of_0_16_gets_long_bursts_for_its_rule_and_its_boards_keep_their_weights(capfd):
    write_project([9] * 2, RULE)
    build = ["fleet", "build", "fleet.toml", "-o", "out"]
    program = f"import gossamer.cli as cli; raise SystemExit(cli.main({build}))"
    run_released("3d78460e", program)
    assert Block.SPLITS not in parse_image(Path("out/experiment.bin").read_bytes()).blocks
    capfd.readouterr()
    assert main(build) == 0 and mentions(capfd.readouterr().out, "keep their weights", "keep their samples")
    assert Block.SPLITS in parse_image(Path("out/experiment.bin").read_bytes()).blocks


def test_rules_that_are_sized_by_the_rounds_keep_them_and_are_told_so():
    write_project([3] * 2)
    for name, is_sized in ("Remembering", True), ("Everybody", False):
        cautions = list(burst_cautions(load_fleet("fleet.toml", [f"policy.name=mine.py:{name}"]), 2))
        assert mentions(cautions, "only 16", "model.burst_rounds") == is_sized


@pytest.mark.long
def test_a_study_shows_each_cases_terms_and_the_best_experiment_still_adapts():
    write_project([100] * 3)
    cases = '[[case]]\nname = "plain"\n[[case]]\nname = "short"\nset = { "model.burst_rounds" = 5 }\n'
    Path("study.toml").write_text(f'[study]\nname = "s"\nexperiment = "fleet.toml"\nseeds = 1\n{cases}')
    result = gs.study("study.toml", jobs=1, show=False)
    assert list(result.table["adapted"]) == [1, 0] and list(result.table["rounds"]) == [pytest.approx(90, abs=10), 9]
    assert mentions(result.ending.warnings, "short 9", "burst_rounds")
    assert mentions(result.ending.warnings, "only the boards of plain adapted", "train.lr")
    assert "| 9 | no |" in str(result)

    Path("study.toml").write_text(
        '[study]\nname = "t"\nexperiment = "sim.toml"\nseeds = 1\nset = { "policy.sends" = 3 }'
    )
    best = (gs.study("study.toml", jobs=1, show=False).folder / "best.toml").read_text()
    write_project([100] * 3, best)
    fleet = load_fleet("fleet.toml")
    assert fleet.adapts_training and fleet.rules.policy.sends == 3
