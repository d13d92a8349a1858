"""Rules on arrays mean what they mean in numpy, and have the same bits and faults in every place."""

from __future__ import annotations

import runpy

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.errors import GossamerError
from gossamer.native import rules_sources
from gossamer.runs.bench import _fits_bare_metal, check_fits
from gossamer.toolchain import ToolchainError
from gossamer.twin_emu import EmuPlace, node_image
from tests.conformance.test_equal import PLACES, first_difference, prepare, run
from tests.messages import mentions
from tests.outside import outside
from tests.rules.test_array_memory import ARRAYS, ROBUST, large_job, line_of, with_ballast
from tests.rules.test_examples import example_job
from tests.rules.test_learning import tables

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("chain")]

DRAFTS = "FedProx DFedSam QuasiGlobal ClassWeights CsPlus TrimmedMean GivenMatrix Ngc".split()
FULL_TABLE = """
import numpy as np
from gossamer.rules import *
TABLE = np.sin(np.arange(65536))
class Mine(Rules):
    def see_gradient(self): self.gradient += 0.01 * TABLE[65536 - self.parameters :]
"""


def rows_in(place, job, folder):
    if place != "emu":
        return run(job, place, folder)
    with EmuPlace(job, folder / place) as nodes:
        nodes.start(0)
        return [nodes.round(number) for number in range(job.experiment.experiment.rounds)]


def assert_same_bits(job, folder):
    expected = rows_in("numpy", job, folder)
    for place in ("native", "host", "emu"):
        assert first_difference(expected, rows_in(place, job, folder)) is None, place
    return expected


@pytest.mark.parametrize("name", DRAFTS)
def test_a_draft_runs_unchanged(name):
    plain, drafts = runpy.run_path(str(outside("arrays/plain.py"))), outside("arrays/drafts.py")
    expected = plain["by_numpy"](drafts, name)
    places = [{"engine": "numpy"}, {"engine": "native"}, {"on": "host"}, {"on": "emu"}]
    found = [plain["by_gossamer"](f"{drafts}:{name}", **place) for place in places]
    assert np.abs(expected - plain["FIRST"]).max() > 0.1 and np.abs(found[0] - expected).max() < 1e-5
    assert len({weights.tobytes() for weights in found}) == 1


def test_a_computed_matrix_repeats_from_its_run_folder_without_trust(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("GOSSAMER_TRUST", raising=False)
    policy = {"name": f"{outside('arrays/drafts.py')}:GivenMatrix"}
    prepare(tables(experiment={"nodes": 6}, policy=policy, topology={"kind": "full"}), tmp_path)
    assert main(["run", "experiment.toml", "--out", "first"]) == 0
    assert main(["run", "first/experiment.toml", "--out", "again", "--equal-to", "first"]) == 0


def robust_job(folder, **options):
    return prepare(tables(policy=ROBUST | options, schedule={"policy": f"{ARRAYS}:Clipped"}), folder)


def test_many_operations_have_the_same_bits(tmp_path):
    assert all(row["extra"]["moved"] > 0 for row in assert_same_bits(robust_job(tmp_path), tmp_path)[-1])


def test_a_mismatch_of_shapes_has_the_same_message(tmp_path):
    job, said = robust_job(tmp_path, mismatch=True), set()
    for place in (*PLACES, "emu"):
        with pytest.raises(GossamerError) as caught:
            rows_in(place, job, tmp_path)
        said.add(str(caught.value).partition("round 0: RULES_FAULT")[2])  # Any node may be the first to fail.
    assert len(said) == 1 and mentions(said.pop(), f"on_arrays.py:{line_of('step[: self.messages]')}", "shapes")


@pytest.mark.parametrize(
    ("name", "sets"),
    [
        ("base_graph", ["experiment.rounds=9", "train.local_steps=1", "data.test_max=16"]),
        ("decor", ["experiment.nodes=3", "experiment.rounds=2", "train.local_steps=2"]),
        *(
            (
                "class_weights",
                ["experiment.nodes=3", "experiment.rounds=3", "train.local_steps=2", f"policy.name={name}"],
            )
            for name in ("gist", "topk", "dpsgd")
        ),
    ],
)
def test_an_example_has_the_same_bits(name, sets, tmp_path):
    assert_same_bits(example_job(name, *sets), tmp_path)


def test_the_largest_table_takes_flash_and_only_the_bare_metal_firmware_needs_ram_for_it(tmp_path):
    (tmp_path / "mine.py").write_text(FULL_TABLE)
    job = prepare(tables(experiment={"rounds": 1}), tmp_path)
    assert_same_bits(job, tmp_path)
    image = node_image(rules_sources(job))
    assert image.constant_bytes > 4 * 65536 and image.data_bytes + image.bss_bytes < 65536
    with pytest.raises(ToolchainError) as caught:
        check_fits(job)
    assert mentions(str(caught.value), "--target esp_idf", "262,144 bytes", "flash")
    assert not _fits_bare_metal(job)
    (tmp_path / "other.py").write_text(FULL_TABLE.replace("sin", "cos"))
    twice = prepare(tables(schedule={"policy": "other.py:Mine"}), tmp_path)
    assert not _fits_bare_metal(twice)  # It does not even link.


@pytest.mark.parametrize("command", [["run", "--on", "emu"], ["board", "build", "--target", "esp32s3"]])
def test_a_node_that_is_too_large_names_a_temporary(command, tmp_path, capsys):
    large_job(tmp_path, with_ballast(5000, 50000))
    assert main([*command, str(tmp_path / "experiment.toml"), "-o", str(tmp_path / "out")]) == 2
    assert mentions(capsys.readouterr().err, "smaller model", "avoid", "`ranked`", "mine.py:4", "slices")
