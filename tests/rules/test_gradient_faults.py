"""A NaN after `see_gradient` is a fault only if weights and gradient were finite before (SPEC.md 14.6)."""

import pytest

from gossamer.errors import CoreError
from gossamer.rules import c_source, load
from tests.conformance.test_equal import prepare, run

CLASS = """
from gossamer.rules import *

class Mine(Rules):
    at, huge = option(u32, 0), option(f32, 0.0)
    steps = scratch(u32)

    def spoil(self, values: Array[f32]):
        values[self.at] = values[self.at] * 1e30 * 1e30 * 1e30 * 0.0

    def see_gradient(self):
        self.steps += 1
        if self.steps == 1:
            self.gradient[self.parameters - 1] = self.huge
        else:
            self.gradient[self.at] = 1.0
            {last}
"""
SPOILS_GRADIENT = "self.spoil(self.gradient)"


def write(last, folder):
    (folder / "mine.py").write_text(CLASS.format(last=last))


@pytest.mark.parametrize(
    ("last", "only_reads"),
    [(SPOILS_GRADIENT, True), ("self.spoil(self.w)", False), ("self.w[1:] *= 2", False), ("self.compute()", False)],
)
def test_which_classes_only_read_the_weights(last, only_reads, tmp_path):
    write(last, tmp_path)
    assert ("only_reads_weights" in c_source(load("mine.py:Mine", tmp_path), None)) == only_reads


def job_of(folder, **options):
    tables = {
        "experiment": {"name": "faults", "nodes": 3, "rounds": 1},
        "data": {"set": "digits"},
        "model": {"layers": [64, 9, 10]},  # It has 685 parameters.
        "train": {"batch": 4, "local_steps": 2, "lr": 2.0},
        "policy": {"name": "mine.py:Mine", **options},
        "topology": {"kind": "ring"},
    }
    return prepare(tables, folder)


@pytest.mark.parametrize("engine", ["numpy", "native"])
@pytest.mark.parametrize(("last", "at"), [*((SPOILS_GRADIENT, at) for at in (0, 684)), ("self.spoil(self.w)", 5)])
def test_a_nan_is_found_wherever_it_is(last, at, engine, tmp_path):
    write(last, tmp_path)
    with pytest.raises(CoreError, match="NaN in the gradient"):
        run(job_of(tmp_path, at=at), engine, tmp_path)


@pytest.mark.parametrize("engine", ["numpy", "native"])
def test_a_weight_that_has_overflowed_excuses_it(engine, tmp_path):
    """The last bias becomes minus infinity, which leaves the gradient finite."""
    write(SPOILS_GRADIENT, tmp_path)
    assert all(row["diverged"] for row in run(job_of(tmp_path, huge=3e38), engine, tmp_path)[0])
