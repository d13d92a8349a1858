"""Run with `pytest`. Gossamer's docs/start/ci.md describes the fixture."""

import gossamer as gs


def test_the_nodes_learn(gossamer_run):
    run = gossamer_run("experiment.toml")
    assert gs.judge(run, min_accuracy=0.9)
