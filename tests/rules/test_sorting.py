"""C sorts only the part of a long vector that a subscript takes, and gives what numpy's stable sort has there."""

import numpy as np
import pytest

from gossamer.rules import c_source, load
from tests.rules.native import Native
from tests.rules.small_runs import rule

COUNT = 5000
EXPRESSIONS = [
    *(
        f"np.{function}(x){subscript}"
        for function in ("sort", "argsort")
        for subscript in ("", "[:k]", "[-k:]", "[::-1][:k]", "[k : 2 * k : 3]", "[k:][::-1][:20]", "[-k:][:9]")
    ),
    "np.array([np.sort(x)[k], np.sort(x)[-k]])",
    "np.array([np.argsort(x)[k - 1]])",
    "np.sort(np.argsort(x)[:k])",
    "np.sort(x.copy()[::2])[:k]",
    "np.argsort(x[::-1])[:k]",
]
TEXT = """
class Mine(Rules):
    k = option(u32, 0)
    out = kept(f32, 0.0, "parameters")

    def see_loss(self, loss):
        x, k = self.w, self.k
        found = {}
        self.out[: len(found)] = found
"""


def vectors():
    random = np.random.default_rng(0)
    normal, ramp = random.normal(size=COUNT), np.arange(COUNT)
    ties = random.choice([0.0, -0.0, 1.0, -1.0, np.nan, np.inf, 0.5], COUNT)
    sparse = np.where(random.random(COUNT) < 0.02, normal, np.copysign(0, normal))
    return [one.astype(np.float32) for one in (normal, ties, sparse, ramp, -ramp, ramp % 161, np.ones(COUNT))]


def stably(function):
    return lambda array: function(array, kind="stable")


class Numpy:
    array, sort, argsort = np.array, stably(np.sort), stably(np.argsort)


@pytest.fixture(scope="module")
def compiled(tmp_path_factory):
    folders = [tmp_path_factory.mktemp("sorting") for _ in EXPRESSIONS]
    programs = [load(rule(folder, TEXT.format(text))) for folder, text in zip(folders, EXPRESSIONS, strict=True)]
    assert "gs_rules_positions(" in c_source(programs[1], None)
    return Native(programs, folders[0], ["-O1", "-DBYTES=65536u"])


@pytest.mark.parametrize("text", EXPRESSIONS)
def test_a_part_of_a_sorted_vector_is_numpys(text, compiled):
    for x in vectors():
        for k in 1, 17, 50, 1300, 2500, 4999:
            compiled.open(EXPRESSIONS.index(text), [k], [1, 1, 1, 1, 0, COUNT, 1], 0, x.copy(), x)
            compiled.lib.bench_see_loss(EXPRESSIONS.index(text), 0.0, 0.0)
            assert compiled.fault() is None
            wanted = eval(text, {"np": Numpy, "x": x, "k": k}).astype(np.float32)
            found = np.frombuffer(compiled.kept(), np.float32)[: len(wanted)]
            np.testing.assert_array_equal(found, wanted)
            assert (np.signbit(found) == np.signbit(wanted))[wanted == 0].all()
