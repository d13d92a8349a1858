"""What the clocks of boards and of places mean for a run, as far as no emulator is needed."""

from __future__ import annotations

from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.errors import ExperimentError, GossamerError
from gossamer.experiment import load_experiment
from gossamer.fleet.config.fleet import load_fleet
from gossamer.record import read_run
from gossamer.runs.places import check_place, lockstep_note
from tests.link_fakes import small_job
from tests.messages import mentions
from tests.timing.pairs import cost_of

EXAMPLES = Path(__file__).parents[2] / "examples"
GIST = EXAMPLES / "digits_gist.toml"
CLOCKS = 'boards.groups=[{nodes = "0", clock_mhz = 80}, {nodes = "1", clock_mhz = 160}]'


@pytest.mark.long
def test_times_and_energies_follow_the_clock_of_each_group(tmp_path: Path) -> None:
    small_job(tmp_path, nodes=3, policy={"name": "local"}, time={"checkpoint_every": 0})
    file = tmp_path / "small.toml"
    cost = cost_of(file, CLOCKS)
    assert cost.seconds == pytest.approx(3 * cost_of(file).seconds, rel=0.01), "a round waits for the node at 80 MHz"
    # The datasheet's currents. The faster nodes compute for a half and a third of the round, and then idle.
    assert cost.mean_ma == pytest.approx([28.4, (39.9 + 27.6) / 2, (51.2 + 2 * 32.9) / 3], rel=0.01)
    assert (
        main(["run", str(file), "--set", CLOCKS, "--set", "experiment.pace=free", "--out", str(tmp_path / "free")]) == 0
    )
    ends_s = read_run(tmp_path / "free").at_s[-1]
    assert ends_s / ends_s[2] == pytest.approx([3, 1.5, 1], rel=0.01)


def test_a_clock_makes_another_experiment_only_for_free_nodes_and_fleets_refuse_it() -> None:
    def identity(*overrides: str) -> object:
        return load_experiment(GIST, overrides).identity()

    assert identity("boards.clock_mhz=80") == identity("boards.clock_mhz=160")
    assert identity("boards.clock_mhz=80", "experiment.pace=free") != identity(
        "boards.clock_mhz=160", "experiment.pace=free"
    )
    with pytest.raises(ExperimentError, match=r"clock_mhz.*fleets"):
        load_fleet(EXAMPLES / "start/machine/machine.toml", ["boards.clock_mhz=80"])


@pytest.mark.parametrize(
    ("where", "option", "words"),
    [
        ("emu", "emu.machine=renode", ("emu.clock", "renode", "cannot count", '"real"')),
        ("emu", "emu.on_loss=continue", ("emu.on_loss", "[churn]")),
        ("host", "churn.absent=[{node = 1, leaves_s = 2}]", ("churn.absent", "--on sim", "emu.clock")),
    ],
)
def test_what_does_not_suit_a_clock_is_refused(where: str, option: str, words: tuple[str, ...]) -> None:
    with pytest.raises(GossamerError) as caught:
        check_place(where, load_experiment(GIST, ["experiment.pace=free", "emu.clock=counted", option]))
    assert mentions(str(caught.value), *words)


def test_lockstep_says_once_that_delays_change_nothing(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    small_job(tmp_path, nodes=2, link={"delay_ms": 300})
    assert main(["run", str(tmp_path / "small.toml"), "--engine", "numpy", "--out", str(tmp_path / "run")]) == 0
    assert "".join(capsys.readouterr()).count("link.delay_ms cannot change") == 1
    slow = "link.bandwidth_kbps=[4, 40]"
    assert "link.bandwidth_kbps" in str(lockstep_note(load_experiment(GIST, [slow])))
    for overrides in ([], [slow, "experiment.pace=free"], [slow, "policy.name=gossipfl"]):
        assert lockstep_note(load_experiment(GIST, overrides)) is None
