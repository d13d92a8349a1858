"""Layers for `[1, readings, channels]` mean the same in a fleet as in an experiment, and older results stay."""

from __future__ import annotations

import shutil
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.experiment import dump, load_experiment
from gossamer.experiment._data_source import fleet_source
from gossamer.fleet._config.fleet import load_fleet, load_stored_fleet
from gossamer.fleet._folder.folder import FleetFolder
from gossamer.models import deal
from tests.messages import mentions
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
def test_flashed_boards_keep_their_image_until_it_is_replaced(capsys):
    write_fleet(**CONVOLUTION, order="by_channel")  # This gives the image of earlier releases.
    assert main(["fleet", "build", "raw.toml"]) == 0
    write_fleet(**CONVOLUTION)
    shutil.copyfile("raw.toml", "out/fleet.toml")
    image = Path("out/experiment.bin").read_bytes()
    for _ in range(2):
        capsys.readouterr()
        assert main(["fleet", "build", "raw.toml"]) == 0
        assert mentions(capsys.readouterr().out, "scrambled", "--replace")
        assert Path("out/experiment.bin").read_bytes() == image
    for options in ["--replace"], []:
        assert main(["fleet", "build", "raw.toml", *options]) == 0
        assert "scrambled" not in capsys.readouterr().out
        assert FleetFolder.read(Path("out")).fleet.rules.network.input == (3, 16, 1)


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
    earlier, now = (deal(load_experiment("sim.toml"), reading=reading).dataset for reading in (10, 11))
    assert (earlier.x.reshape(-1, 3, 16).std(axis=2).argmax(axis=1) == earlier.y).all()
    assert (now.x.reshape(-1, 16, 3).std(axis=1).argmax(axis=1) == now.y).all()
    run = gs.run("sim.toml", out="run", show=False)
    assert run.final_accuracy.mean() > 0.9 and np.mean(run.predict(earlier.x) == np.array(list("xyz"))[now.y]) > 0.9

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


@pytest.mark.long
def test_a_study_repeats_only_the_trials_that_read_scrambled_windows(capsys):
    write_fleet(layers=[48, 3], outlines=False)
    tables = {"experiment": {"name": "c", "seed": 1, "nodes": 2, "rounds": 2}, "data": {"file": "raw.toml"}}
    Path("sim.toml").write_text(dump(tables))
    convolution = {f"model.{key}": value for key, value in CONVOLUTION.items()}
    study = {
        "study": {"name": "s", "experiment": "sim.toml", "seeds": 1, "references": False},
        "case": [{"name": "dense"}, {"name": "convolution", "set": convolution}],
    }
    gs.study(study, out="s", jobs=1, show=False)
    for file in Path("s/trials").glob("*.npz"):
        with np.load(file) as stored:
            arrays = dict(stored) | {"reading": np.array(10)}
        np.savez(file, **arrays)
    gs.study(study, out="s", jobs=1)
    said = capsys.readouterr().err
    assert mentions(said, "scrambled", "repeated") and mentions(said, "2 runs, 1 of them cached")


@pytest.mark.parametrize(
    ("window", "model", "last_wrong_reading", "fault"),
    [(16, CONVOLUTION, 10, "scrambled"), (1, {"layers": [3, 3]}, 4, "labels"), (16, {"layers": [48, 3]}, 0, None)],
)
def test_only_the_readings_before_a_correction_count_as_wrong(window, model, last_wrong_reading, fault):
    front = FLEET["front"] | {"window": window, "step": window}
    fleet = {"model": {"bursts": True, "layers": [3 * window, 3]}, "fleet": FLEET | {"front": front}}
    Path("raw.toml").write_text('name = "raw"\n' + dump(fleet))
    tables = {"experiment": {"name": "c", "seed": 1, "nodes": 2}, "data": {"file": "raw.toml"}, "model": model}
    Path("sim.toml").write_text(dump(tables))
    experiment = load_experiment("sim.toml")
    faults = [fleet_source().misreading(experiment, reading) for reading in range(1, 13)]
    assert all(fault in text for text in faults[:last_wrong_reading])
    assert faults[last_wrong_reading:] == [None] * (12 - last_wrong_reading)
