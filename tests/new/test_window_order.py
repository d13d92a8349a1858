"""Layers for `[1, readings, channels]` mean the same in a fleet as in an experiment, and older results stay."""

from __future__ import annotations

import shutil
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.experiment import dump, load_experiment
from gossamer.fleet.config.fleet import load_fleet, load_stored_fleet
from gossamer.models import deal
from tests.new.signals import CONVOLUTION, shakes

FLEET = {
    "classes": ["x", "y", "z"],
    "labels": "state",
    "front": {"kind": "raw", "channels": 3, "window": 16, "step": 16, "rate_hz": 50},
}


def write_fleet(**model):
    tables = {"model": {"bursts": True, **model}, "fleet": FLEET | {"traces": {"boards": 2}}}
    Path("raw.toml").write_text('name = "raw"\n' + dump(tables))


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for number, (window, label) in enumerate(zip(*shakes(120), strict=True)):
        file = Path("traces", "xyz"[label], f"{number}.csv")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text("ms,a,b,c\n" + "".join(f"{20 * at},{a},{b},{c}\n" for at, (a, b, c) in enumerate(window)))
    write_fleet(**CONVOLUTION)


def test_a_fleet_gets_layers_whose_first_kernel_covers_all_channels():
    fleet = load_fleet("raw.toml")
    assert (fleet.rules.network.input, fleet.rules.network.layers[0].kernel) == ((3, 16, 1), (3, 3))
    assert load_stored_fleet(Path("raw.toml"), fleet.overrides).rules.network == fleet.rules.network
    assert load_stored_fleet(Path("raw.toml"), ()).rules.network.input == (1, 16, 3)  # as earlier releases stored it
    assert load_fleet("raw.toml", ["model.order=by_channel"]).rules.network.input == (1, 16, 3)


@pytest.mark.long
def test_boards_without_an_application_learn_which_axis_shakes():
    assert gs.try_fleet("raw.toml", show=False).accuracy > 0.9


@pytest.mark.long
def test_an_experiment_reads_the_fleets_windows_by_reading_and_returns_to_boards():
    write_fleet(layers=[48, 3], outlines=False)
    tables = {
        "experiment": {"name": "c", "seed": 1, "nodes": 2, "rounds": 8},
        "data": {"file": "raw.toml"},
        "model": CONVOLUTION,
        "train": {"batch": 8, "local_steps": 20, "lr": 0.1},
    }
    Path("sim.toml").write_text(dump(tables))
    now = deal(load_experiment("sim.toml")).dataset
    on_boards = now.x.reshape(-1, 16, 3).transpose(0, 2, 1).reshape(-1, 48)
    assert (now.x.reshape(-1, 16, 3).std(axis=1).argmax(axis=1) == now.y).all()
    run = gs.run("sim.toml", out="run", show=False)
    assert run.final_accuracy.mean() > 0.9 and np.mean(run.predict(on_boards) == np.array(list("xyz"))[now.y]) > 0.9

    write_fleet(weights="run", **CONVOLUTION)
    assert load_fleet("raw.toml").rules.network.input == (3, 16, 1)
    Path("sdkconfig.defaults").write_text("# the owner's")
    assert main(["new", "p", "--from", "arduino", "run", "--with-samples"]) == 2 and not Path("p").exists()
    assert main(["new", "p", "--from", "arduino", "run"]) == 0
    assert Path("p/sdkconfig.defaults").is_file() and len(list(Path("p/data").glob("*/*.csv"))) == 120
    for folder in "run", "traces":
        shutil.rmtree(folder)
    barely_trained = gs.try_fleet("p/fleet.toml", set={"train.lr": 1e-5}, show=False)
    assert barely_trained.accuracy > 0.9
