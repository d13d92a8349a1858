"""Free emulated nodes against the virtual clock: the simulation's bits, repeatable counts, and true causes."""

from __future__ import annotations

import os
import signal
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from threading import Timer
from typing import Any

import pytest

from gossamer.cli import main
from gossamer.errors import NodeLostError
from gossamer.job import Job
from gossamer.place import Row
from gossamer.record import read_run
from gossamer.results.stages import phases_of
from gossamer.runs.studying import run_trial
from gossamer.spec.constants import PHASES
from gossamer.trials import TimedOutcome
from gossamer.twin_emu import EmuPlace
from tests.conformance.test_equal import first_difference, run
from tests.link_fakes import small_job
from tests.messages import mentions

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("chain")]

ROUNDS = 5
LINKS = {"loss": 0.2, "burst_frames": 3, "delay_ms": 12, "jitter_ms": 4, "corruption": 0.1, "duplication": 0.1}
# Each changes when frames arrive, or when nodes work. A round takes about 10 ms.
SITUATIONS: dict[str, dict[str, Any]] = {
    "links and stragglers": {
        "link": LINKS,
        "boards": {"groups": [{"nodes": "0", "clock_mhz": 80}]},
        "faults": {"event": [{"at": "round 1", "do": "slow", "nodes": [1]}]},
    },
    "waiting for messages": {"link": LINKS, "time": {"wait_messages": 2, "wait_s": 0.05}},
    "Wi-Fi with a broker, a period and checkpoints": {
        "link": LINKS,
        "radio": {"kind": "wifi"},
        "time": {"round_every_s": 0.03, "checkpoint_every": 2},
    },
    "radio, sleep and churn": {
        "radio": {"range_m": 500.0, "retries": 1},
        "duty": {"awake_s": 0.03, "period_s": 0.04},
        "churn": {"absent": [{"node": 2, "leaves_s": 0.09}, {"node": 0, "leaves_s": 0.02, "returns_s": 0.05}]},
    },
}
RULES = """
from gossamer.rules import Rules, f32, kept


class Mine(Rules):
    total = kept(f32)

    def begin_round(self):
        self.local_steps = 1 + (self.round + self.node) % 3

    def share(self):
        if self.round > 3:  # The cost model tries out only the first rounds.
            for i in range(100000):
                self.total = self.total * 0.5 + 1.0
        packed = self.pack(1.0)
        for peer in range(self.peers):
            self.send(peer, packed)
"""


def free_job(folder: Path, clock: str, rounds: int = ROUNDS, **sections: Any) -> Job:
    emu = {"clock": clock, **sections.pop("emu", {})}
    sections["time"] = {"checkpoint_every": 0, **sections.get("time", {})}
    data, policy = {"test_max": 40}, {"frames": "independent", **sections.pop("policy", {})}
    return small_job(folder, 3, rounds, experiment={"pace": "free"}, data=data, emu=emu, policy=policy, **sections)


def emulate(
    job: Job, folder: Path, before: Callable[[EmuPlace, int], None] = lambda place, number: None
) -> list[list[Row]]:
    with EmuPlace(job, folder) as place:
        place.start(0)
        rounds = []
        for number in range(job.experiment.experiment.rounds):
            before(place, number)
            rounds.append(place.round(number))
        assert place.lost == []
        return rounds


def command(folder: Path, out: str, *words: str) -> int:
    return main(["run", str(folder / "small.toml"), "--out", str(folder / out), *words])


@pytest.mark.parametrize("situation", SITUATIONS)
def test_modelled_times_give_the_rows_of_the_simulation(tmp_path: Path, situation: str) -> None:
    job = free_job(tmp_path, "modelled", **SITUATIONS[situation])
    expected = run(job, "native", tmp_path)
    assert first_difference(expected, emulate(job, tmp_path)) is None
    assert sum(row["frames_lost"] for rows in expected for row in rows) > 0
    assert [row["present"] for row in expected[-1]] == [True, True, "churn" not in SITUATIONS[situation]]


@pytest.mark.usefixtures("daemon")
@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")
def test_containers_count_like_processes_and_a_killed_one_ends_the_run(tmp_path: Path) -> None:
    job = free_job(tmp_path, "counted", link=LINKS, emu={"backend": "docker"})
    assert emulate(job, tmp_path / "docker") == emulate(free_job(tmp_path, "counted", link=LINKS), tmp_path / "process")
    with pytest.raises(NodeLostError, match="SIGKILL|137") as caught:
        emulate(job, tmp_path / "killed", signalling(signal.SIGKILL))
    assert caught.value.nodes == (1,)


def test_counted_times_repeat_with_another_key_and_an_emulator_that_is_held_up(tmp_path: Path) -> None:
    def hold_up(place: EmuPlace, number: int) -> None:
        pid = place.lines[number % 3].body.pid
        os.kill(pid, signal.SIGSTOP)
        Timer(0.2, os.kill, (pid, signal.SIGCONT)).start()

    job = free_job(tmp_path, "counted", link=LINKS)
    rounds = emulate(job, tmp_path / "idle")
    assert emulate(job, tmp_path / "busy", hold_up) == rounds
    assert first_difference(run(job, "native", tmp_path), rounds), "the counts are not the model's"


def test_the_count_is_that_of_qemu_and_decides_the_time(tmp_path: Path) -> None:
    job = free_job(tmp_path, "counted", 1, policy={"name": "local", "frames": "joined"}, time={"clock_mhz": 80})
    (rows,) = emulate(job, tmp_path / "virtual")
    real = replace(job, experiment=job.experiment.model_copy(update={"emu": type(job.experiment.emu)()}))
    with EmuPlace(real, tmp_path / "icount", counted=True) as place:  # It counts in another way, with -icount.
        place.start(0)
        expected = place.round(0)
    train = PHASES.index("train")
    for row, other, simulated in zip(rows, expected, run(job, "native", tmp_path)[0], strict=True):
        assert row["ticks"][train] == pytest.approx(other["ticks"][train], rel=0.005)
        assert row["at_s"] == pytest.approx(simulated["at_s"], rel=0.1) and row["at_s"] != simulated["at_s"]


def signalling(number: int) -> Callable[[EmuPlace, int], None]:
    def before(place: EmuPlace, round_: int) -> None:
        if round_ == 1:
            os.kill(place.lines[1].body.pid, number)

    return before


@pytest.mark.parametrize(("number", "cause"), [(signal.SIGKILL, "SIGKILL"), (signal.SIGSTOP, "hangs")])
def test_a_node_that_crashes_or_hangs_ends_the_run(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, number: int, cause: str
) -> None:
    monkeypatch.setattr("gossamer.link.emulated_time._SILENCE_S", 3.0)
    monkeypatch.setattr("gossamer.link.line_place.STOP_TIMEOUT_S", 0.1)
    with pytest.raises(NodeLostError, match=cause) as caught:
        emulate(free_job(tmp_path, "counted"), tmp_path, signalling(number))
    assert caught.value.nodes == (1,) and "last committed round" not in str(caught.value)


def test_both_stages_are_compared_and_a_slow_rule_shows(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "mine.py").write_text(RULES)
    free_job(tmp_path, "counted", 12, policy={"name": "mine.py:Mine"}, link={"delay_ms": 12})
    modelled, sim = ["--on", "emu", "--set", "emu.clock=modelled"], str(tmp_path / "sim")
    assert command(tmp_path, "sim") == 0
    assert command(tmp_path, "modelled", *modelled, "--equal-to", sim) == 0
    assert mentions("".join(capsys.readouterr()), "the same bits as --equal-to")
    facts = read_run(tmp_path / "modelled").info["facts"]
    assert set(facts["predicted_s"]) == set(facts["counted_s"]) == set(PHASES) and facts["counted_s"]["train"] > 0
    assert {phase.name for phase in phases_of(facts)} & {"train", "share"} == {"share"}
    assert command(tmp_path, "later", "--set", "link.delay_ms=200", "--equal-to", str(tmp_path / "modelled")) == 4
    assert command(tmp_path, "counted", "--on", "emu") == 0
    simulated, counted = read_run(tmp_path / "sim"), read_run(tmp_path / "counted")
    assert counted.weights() is not None and counted.cost is not None and not counted.in_real_time
    assert counted.cost.seconds == counted.at_s.max() == pytest.approx(counted.info["facts"]["virtual_s"], abs=1e-6)
    assert mentions(counted.warnings, "phase share", "counted instructions")
    assert counted.at_s[-1].mean() > simulated.at_s[-1].mean() + 8 * 100_000 * 2 / 240e6
    capsys.readouterr()
    main(["compare", sim, str(counted.folder), "--report", str(tmp_path / "both.html")])
    table = ("tolerance", "accuracy at virtual time", "sim", "counted", "predicted, ms", "counted, ms", "share")
    assert mentions(capsys.readouterr().out, *table)
    assert mentions((tmp_path / "both.html").read_text(), "against virtual time", "predicted, ms", "<td>share</td>")


def test_an_interrupted_run_is_resumed_to_the_same_rows(tmp_path: Path) -> None:
    free_job(tmp_path, "counted", link=LINKS, churn={"absent": [{"node": 2, "leaves_s": 0.03}]})
    assert command(tmp_path, "run", "--on", "emu") == 0
    done = read_run(tmp_path / "run")
    assert done.weights() is not None and done.columns["present"][-1].tolist() == [True, True, False]
    rows = tmp_path / "run" / "metrics.jsonl"
    whole = rows.read_text()
    rows.write_text("".join(whole.splitlines(keepends=True)[:6]))
    assert command(tmp_path, "run", "--on", "emu", "--resume") == 0
    assert rows.read_text() == whole


def test_a_trial_is_priced_like_a_simulated_one(tmp_path: Path) -> None:
    experiment = free_job(tmp_path, "modelled", 2).experiment
    simulated, emulated = (run_trial(experiment, where) for where in ("sim", "emu"))
    assert isinstance(simulated, TimedOutcome) and isinstance(emulated, TimedOutcome)
    expected, found = simulated.priced(experiment).cost, emulated.priced(experiment).cost
    assert expected is not None and found is not None and found.seconds == expected.seconds


def test_real_time_stays_the_default_and_warns_of_its_slowdown(tmp_path: Path) -> None:
    small_job(
        tmp_path,
        3,
        2,
        experiment={"pace": "free"},
        link={"delay_ms": 5},
        time={"clock_mhz": 24_000, "checkpoint_every": 0},
    )
    assert command(tmp_path, "run", "--on", "emu") == 0
    done = read_run(tmp_path / "run")
    slowdown = done.info["facts"]["slowdown"]
    assert done.in_real_time and slowdown > 10
    assert mentions(done.warnings, f"{slowdown:g} times as long", "too little", 'emu.clock = "counted"')
