"""Boards deliver a rule's messages as an experiment does, or the commands say what differs (SPEC.md 16.15)."""

import shutil
from pathlib import Path

import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.errors import ExperimentError, RunError
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.firmware.cautions import cautions
from gossamer.fleet.firmware.receivers import check_receivers
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import build_fleet_image
from gossamer.fleet.image.wear import round_messages
from gossamer.fleet.replay.replay import replay
from tests.messages import mentions

EXAMPLES = Path(__file__).parents[3] / "examples"
FLEET = """
name = "rows"
[model]
bursts = true
layers = [8, 10, 10]
[fleet]
classes = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j"]
features = 8
ranges = [[0, 1]]
"""
FIRST = """from gossamer.rules import Rules


class First(Rules):
    def share(self):
        self.pack(1.0)
        self.send(0)
"""
IN_TURN = f"policy.name={EXAMPLES}/rules/in_turn.py:InTurn"
ADDRESSED = "model.broadcast=false"


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("fleet.toml").write_text(FLEET)


@pytest.mark.parametrize(
    ("boards", "options", "words"),
    [
        (5, [IN_TURN], None),
        (6, [IN_TURN], ["warning", "6 teachers", "InTurn", "model.broadcast = false"]),
        (6, ["policy.name=epidemic"], ["warning", "epidemic", "model.broadcast = false"]),
        (9, [IN_TURN, ADDRESSED], ["note", "InTurn", "4 nearest of 9", "fleet.peers"]),
        (9, [IN_TURN, ADDRESSED, "fleet.peers=8"], None),
        (5, ["policy.name=fedprox"], None),
        (6, ["policy.name=fedprox"], ["note", "3 of 6", "FedProx", "model.broadcast = false"]),
        (6, ["policy.name=dpsgd"], None),
        (6, [], None),
    ],
)
def test_the_commands_say_what_differs_and_how_to_get_the_same(boards, options, words):
    fleet = load_fleet("fleet.toml", options)
    said = [line for line in cautions(fleet, build_fleet_image(fleet), boards) if "teachers" in line]
    assert [mentions(line, *words or ()) for line in said] == ([True] if words else [])


@pytest.mark.parametrize(
    ("options", "messages", "values"),
    [
        ([IN_TURN], 1, 200),
        (["policy.name=fedprox"], 4, 200),
        (["policy.name=dfa", "policy.sends=9"], 9, 200),
        ([f"policy.name={EXAMPLES}/rules/ranked_gist.py:RankedGist"], 20, 40),  # Its queue has room for no more.
    ],
)
def test_a_round_has_time_for_the_messages_that_a_rule_sends(options, messages, values):
    counted, message_bytes = round_messages(load_fleet("fleet.toml", options), 4)
    assert counted == messages and values + 16 <= message_bytes <= values + 16 + 200 / 8  # with a bitmap at most


def test_teachers_that_would_not_fit_into_the_longest_round_are_refused():
    options = ["policy.name=dfa", "policy.sends=9", "model.layers=[8, 200, 10]"]
    fleet = load_fleet("fleet.toml", [*options, ADDRESSED])  # Nine messages of 3.8 kB take 1.7 s.
    check_receivers(fleet, 30)
    check_receivers(load_fleet("fleet.toml", options), 64)
    with pytest.raises(RunError, match=r"40 teachers.*model\.broadcast"):
        check_receivers(fleet, 40)


def test_the_option_needs_bursts():
    with pytest.raises(ExperimentError, match=r"model\.broadcast.*without bursts"):
        load_fleet("fleet.toml", ["model.bursts=false", ADDRESSED])


@pytest.mark.long
def test_rules_that_choose_their_receivers_learn_in_one_burst_and_each_in_its_own_way(capsys):
    experiment = {
        "experiment": {"nodes": 6, "rounds": 2},
        "data": {"set": "digits", "partition": "dirichlet", "alpha": 0.2, "samples_per_node": 60},
        "model": [64, 32, 10],
        "train": {"batch": 16, "local_steps": 10, "lr": 0.2},
        "policy": {"name": f"{EXAMPLES}/rules/in_turn.py:InTurn"},
        "topology": {"kind": "ring"},
    }
    gs.run(experiment, engine="numpy", out="run", show=False)
    assert main(["new", "p", "--from", "arduino", "run", "--blank", "--verbose"]) == 0
    differences = "model.burst_rounds", "the one with most lessons", "4 nearest of 6 teachers"
    assert mentions(capsys.readouterr().out, "model.broadcast is false", *differences)
    Path("p/first.py").write_text(FIRST)
    shutil.copy(EXAMPLES / "rules/weakest_peer.py", "p")
    weights = set()
    for name in "in_turn.py:InTurn", "first.py:First", "weakest_peer.py:WeakestPeer":
        tried = gs.try_fleet("p/fleet.toml", set={"policy.name": name})
        said = capsys.readouterr().err
        assert mentions(said, *differences, "burst 1: trained") and "burst 2" not in said
        replayed = replay(FleetFolder.read(tried.folder))  # WeakestPeer hears messages while it waits for its slot.
        assert [board.difference for board in replayed] == [None] * 7
        weights.add(replayed[-1].weights.tobytes())
    assert len(weights) == 3
