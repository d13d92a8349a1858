"""Rules that change weights, gradients and merges on emulated processors."""

from __future__ import annotations

from pathlib import Path

import pytest

from gossamer import preparing
from gossamer.errors import CoreError
from gossamer.experiment import load_experiment
from gossamer.place import tell_nobody
from gossamer.runs.places import open_place
from gossamer.twin_emu import EmuPlace
from tests.conformance.test_equal import first_difference, prepare, run
from tests.conformance.test_learning_rules import tables
from tests.rules.test_arriving_samples import arriving_job
from tests.rules.test_common_draws import drawing_job
from tests.rules.test_local_steps import choosing_job
from tests.rules.test_losses import combined_job
from tests.timing.pairs import on_batteries

pytestmark = [pytest.mark.usefixtures("chain"), pytest.mark.long]


def test_the_bits_of_the_simulation_also_when_resumed(tmp_path: Path) -> None:
    job, rows = prepare(tables(experiment={"nodes": 3, "rounds": 2}, faults={"liars": 1}), tmp_path), []
    for number in range(2):
        with EmuPlace(job, tmp_path / "emu") as place:
            assert place.start(number) == number
            rows.append(place.round(number))
            place.save()
    assert first_difference(run(job, "numpy", tmp_path), rows) is None


def test_epochs_and_chosen_steps_give_the_bits_of_the_simulation(tmp_path: Path) -> None:
    job = choosing_job(tmp_path, rounds=2)
    with EmuPlace(job, tmp_path / "emu") as place:
        place.start(0)
        rows = [place.round(number) for number in range(2)]
    assert first_difference(run(job, "numpy", tmp_path), rows) is None


JOBS = {
    "focal": lambda folder: combined_job(folder, "classes", "Focal", "gist"),
    "evidential": lambda folder: combined_job(folder, "classes", "Evidential", "Watching"),
    "huber": lambda folder: combined_job(folder, "one number", "Huber", "dpsgd"),
    "labels": lambda folder: combined_job(folder, "labels", "Confident", "topk"),
    "draws": drawing_job,
    "samples": lambda folder: arriving_job(folder, experiment={"rounds": 2}),
}


@pytest.mark.slow(after=2)
@pytest.mark.parametrize("wide_loads", [False, True])  # with them, the training code that is tuned for the chip
@pytest.mark.parametrize("name", JOBS)
def test_losses_draws_and_samples_give_the_bits_of_the_simulation(name: str, wide_loads: bool, tmp_path: Path) -> None:
    job = JOBS[name](tmp_path)
    with EmuPlace(job, tmp_path / "emu", wide_loads=wide_loads) as place:
        place.start(0)
        rows = [place.round(number) for number in range(2)]
    assert first_difference(run(job, "numpy", tmp_path), rows) is None


def test_a_board_reads_its_charge_and_leaves_as_in_the_simulation(tmp_path: Path) -> None:
    job = preparing.prepare(load_experiment(on_batteries(tmp_path, rounds=4)))
    with open_place(job, "emu", "", tmp_path / "emu", tell_nobody) as place:
        place.start(0)
        rows = [place.round(number) for number in range(4)]
    assert [own[0]["present"] for own in rows] == [True, True, True, False]
    assert first_difference(run(job, "numpy", tmp_path), rows) is None


def test_arrays_that_the_board_has_no_room_for_are_named(tmp_path: Path) -> None:
    options = tables(experiment={"nodes": 3}, model={"layers": [64, 300, 10]}) | {"emu": {"on_loss": "stop"}}
    with pytest.raises(CoreError, match=r"bytes missing: \d+.*smaller arrays in Everything"):
        with EmuPlace(prepare(options, tmp_path), tmp_path) as place:
            place.start(0)
