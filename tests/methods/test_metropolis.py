"""A user's class inherits Metropolis mixing."""

import pytest

from tests.methods.tiny import KITE, assert_close, experiment, metropolis, run

BODIES = {
    "inherited": "pass",
    "own merge": """def merge(self):
        own = self.w.copy()
        for m in range(self.messages):
            self.w += self.metropolis_weight(self.field(m)) * (self.message(m) - own)""",
}


def write(folder, body):
    text = f"from gossamer.rules.methods import Metropolis\nclass Mine(Metropolis):\n    {body}\n"
    (folder / "mine.py").write_text(text)
    return "mine.py:Mine"


@pytest.mark.parametrize("body", BODIES.values(), ids=BODIES)
def test_a_child_mixes_by_the_matrix(body, tmp_path):
    trace = run(tmp_path, write(tmp_path, body))
    assert_close(trace.x[1:], [metropolis(KITE) @ trace.step(x) for x in trace.x[:-1]])
    assert not trace.job.experiment.warnings()


def test_a_child_assumes_a_symmetric_graph(tmp_path):
    (warning,) = experiment(tmp_path, write(tmp_path, "pass"), topology={"kind": "ring", "directed": True}).warnings()
    assert "the topology is directed" in warning
