"""`gossamer new` refuses a random small run with its reason, or makes a fleet of it that learns without jamming."""

from __future__ import annotations

import random
import re
from dataclasses import replace
from pathlib import Path

import pytest

import gossamer as gs
from gossamer.api.fleet_trial import try_request
from gossamer.cli import main
from gossamer.fleet.trial.narration import BURST_EVENT
from gossamer.fleet.trial.trial import try_boards

RULES = Path(__file__).parents[2] / "examples/rules"
POLICIES = (
    {"name": "dpsgd"},
    {"name": "gist"},
    {"name": "gist", "head": 0.4, "segments": 4, "sends": 2, "threshold": 1, "frames": "independent"},
    {"name": "topk", "ratio": 0.25},
    {"name": "epidemic", "fanout": 2},
    *({"name": name} for name in ("fedprox", "jwins", "dfa", "sdfa", "divshare", "pens", "choco")),
    {"name": f"{RULES}/in_turn.py:InTurn"},
    {"name": f"{RULES}/one_peer.py:OnePeer"},
    {"name": f"{RULES}/weakest_peer.py:WeakestPeer"},
    {"name": f"{RULES}/ranked_gist.py:RankedGist"},
)
OPTIMIZERS = ({"lr": 0.2}, {"lr": 0.05, "momentum": 0.9}, {"optimizer": "adam", "lr": 0.01})
CONVOLUTION = {
    "input": [8, 8, 1],
    "layers": [
        {"kind": "conv", "filters": 6, "kernel": [3, 3], "activation": "relu"},
        {"kind": "dense", "width": 10},
    ],
}
# They have from 650 to 4,960 parameters.
MODELS = ([64, 10], [64, 16, 10], [64, 32, 10], [64, 66, 10], [64, 40, 24, 10], CONVOLUTION)
REASONS = "bytes of RAM|a checkpoint has|fleets do not support|never wait for each other"
IN_CI = (23, 32, 39, 54)  # A refusal, large broadcasts, frozen layers, and large messages of a rule.
STARTS_WORSE = 45  # Its nodes get 26.4 % right, and boards 25.1, which misses the target. `new` warns of that.


def draw(seed: int) -> dict:
    rng = random.Random(seed)
    nodes = rng.choice([2, 3, 4, 5, rng.randint(6, 9), rng.randint(10, 16)])
    bits = rng.choice([None, None, 32, 16, 8, 4])
    is_frozen = rng.random() < 0.25
    return {
        "experiment": {"seed": seed, "nodes": nodes, "rounds": 10},
        "data": {"set": "digits", **rng.choice([{}, {"partition": "dirichlet", "alpha": 0.5}])},
        "model": rng.choice([*MODELS[1:], [64, 128, 64, 10]] if is_frozen else MODELS),
        "train": {"batch": 16, "local_steps": 5, "trainable": 1 if is_frozen else "all", **rng.choice(OPTIMIZERS)},
        "policy": rng.choice(POLICIES) | ({"bits": bits} if bits else {}),
        "topology": {"kind": rng.choice(["full", "ring"])},
    }


@pytest.mark.long
@pytest.mark.slow(after=len(IN_CI))
@pytest.mark.parametrize("seed", [*IN_CI, *sorted(set(range(60)) - set(IN_CI))])
def test_a_run_is_refused_or_its_fleet_starts_as_well_and_learns_in_one_burst(seed, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    run = gs.run(draw(seed), engine="numpy", out="run", show=False)
    if status := main(["new", "p", "--from", "arduino", "run"]):
        assert status == 2 and re.search(f"cannot become a fleet.*({REASONS})", capsys.readouterr().err)
        return
    said = capsys.readouterr().out
    start = float(re.search(r"(\S+)%  a board before any lesson", said)[1]) / 100
    assert (start < run.final_accuracy.mean() - 0.01) == (seed == STARTS_WORSE) == ("boards start worse" in said)
    events = []
    request = replace(try_request("p/fleet.toml", "here", None, None, None, None), weighs_lessons=True)
    tried = try_boards(request, print, lambda event, _: events.append(event))
    trained = [event.board for event in events if event.kind == BURST_EVENT and "trained" in event.text]
    assert sorted(trained) == list(range(run.nodes))
    assert sum(tried.radio.lost.values()) < 0.05 * tried.radio.messages
    assert not any(score.lacks_result for score in tried.scores)
    if tried.lessons:  # Without rule files, the trial also lets the firmware answer with the starting weights.
        before = tried.lessons.figures["total"]["before"]
        assert before["right"] / before["scored"] == pytest.approx(start, abs=0.001)
