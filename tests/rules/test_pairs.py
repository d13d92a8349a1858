"""Which loops take their distances from a table or add up in blocks, and that the bits stay those of the Python."""

import re
import textwrap

import pytest

from gossamer.rules import c_source, load
from gossamer.rules.methods import source_of
from tests.conformance.test_equal import first_difference, prepare, run

CLASS = """
import numpy as np
from gossamer.rules import *

class Mine(Rules):
    a, b, c = scratch(f32, "parameters"), scratch(f32, "parameters"), scratch(f32, "parameters")
    d, e = scratch(f32, "parameters"), scratch(f32, "parameters")
    old = kept(f32, 0.0, "parameters")
    total = scratch(f32)

    def share(self):
        self.pack(self.round + 0.5)
        self.send_all()

    def merge(self):
{merge}
        self.w += (self.a + self.b + self.c + self.d + self.e - 5 * self.w) / 16 + self.total / 1024

    def compare(self, x: Array[f32], y: Array[f32]):
        self.total = self.total / 2 + np.sum((x - y) ** 2)

    def peek(self, x: Array[f32]):
        self.total += x[0]
"""


def pairs_with(*lines):
    """Return a loop over pairs of messages that also has these lines."""
    inner = "".join(f"\n        {line}" for line in lines)
    return f"""for m in range(self.messages):
    self.read(m, self.a)
    for k in range(self.messages):
        self.total += self.read(k, self.b)
        self.compare(self.a, self.b){inner}"""


def source_with(merge, folder):
    (folder / "mine.py").write_text(CLASS.format(merge=textwrap.indent(merge, " " * 8)))
    return c_source(load("mine.py:Mine", folder), None)


def test_krum_takes_its_distances_from_the_table():
    macros = re.findall(r"GS_RULES_PAIRS_\w+", c_source(load(source_of("krum")), None))
    assert sorted(macros) == [f"GS_RULES_PAIRS_{name}" for name in ("BEGIN", "COPY", "DISTANCE", "END")]


@pytest.mark.parametrize(
    "line",
    [
        "self.total += self.a[0]",
        "self.peek(self.b)",
        "self.b[1] = 0.0",
        "self.w[0] = 0.0",
        "self.read(k, self.w)",
        "self.read(k, self.old)",
        "self.read(k, self.b[1:])",
        "self.c[:] = self.b",
        "self.compare(self.a[1:], self.b[1:])",
        "self.total += np.sum(self.a * self.b)",
        "self.total += np.sum((self.a + self.b) ** 2)",
        "self.total += np.sum((self.a - self.b) * self.a)",
        "self.c = self.message(k)",
        "self.peek(self.a if k else self.c)",
        "if k > m: return",
    ],
)
def test_a_loop_that_does_more_with_its_models_runs_as_it_is_written(line, tmp_path):
    assert "PAIRS" not in source_with(pairs_with(line), tmp_path)


def test_distances_to_one_model_need_no_table(tmp_path):
    merge = "for m in range(self.messages):\n    self.read(m, self.a)\n    self.compare(self.a, self.w)"
    assert "PAIRS" not in source_with(merge, tmp_path)


def test_a_loop_that_looks_at_an_unknown_argument_runs_as_it_is_written(tmp_path):
    text = CLASS.format(merge=" " * 8 + "self.look(self.b)")
    text += "\n    def look(self, x: Array[f32]):\n" + textwrap.indent(pairs_with("self.total += x[0]"), " " * 8)
    (tmp_path / "mine.py").write_text(text)
    assert "PAIRS" not in c_source(load("mine.py:Mine", tmp_path), None)


@pytest.mark.parametrize(
    ("body", "is_in_blocks"),
    [
        ("x += self.old[i] * self.w[i]", True),
        ("y = self.old[i]; self.a[i] = y; x += y * y", True),
        ("x += x * self.old[i]", False),
        ("self.a[i] = x; x += self.old[i]", False),
        ("x -= self.old[i]", False),
        ("x = self.w[i] + self.old[i]", False),
        ("i = 0; x += self.old[i]", False),
        ("x += self.old[i]; break", False),
    ],
)
def test_only_a_plain_sum_is_added_in_blocks(body, is_in_blocks, tmp_path):
    merge = f"x = 0.0\nfor i in range(self.parameters):\n    {body}\nself.total = x"
    assert ("GS_RULES_SUM_FOR(x, " in source_with(merge, tmp_path)) == is_in_blocks


# The arrays are used behind the loops. One is not a model, there are more than the core notes, and the weights change
# between two loops.
TRICKY = "\n".join(
    [
        pairs_with("self.compare(self.b, self.w)", "self.c[:] = self.w", "self.compare(self.c, self.w)"),
        "self.w += (self.b - self.c) / 8",
        pairs_with("self.compare(self.w, self.a)", "self.compare(self.old, self.b)", "self.compare(self.a, self.b)"),
        "self.old = self.a",
        pairs_with(
            *(f"self.read(k // 2, self.{name})" for name in "cde"), "self.compare(self.e, self.d)", "if k > m: break"
        ),
    ]
)


@pytest.mark.long(after=1)
@pytest.mark.parametrize(
    ("policy", "link"),
    [({"frames": "joined"}, {}), ({"frames": "independent", "bits": 8}, {"loss": 0.2, "mtu_bytes": 200})],
)
def test_the_table_gives_the_bits_of_the_python(policy, link, tmp_path):
    assert source_with(TRICKY, tmp_path).count("GS_RULES_PAIRS_BEGIN") == 3
    assert_equal_to_numpy(policy, link, tmp_path)


@pytest.mark.long
def test_messages_with_a_part_of_the_model_are_copied(tmp_path):
    assert "GS_RULES_PAIRS_BEGIN" in source_with(pairs_with(), tmp_path)
    file = tmp_path / "mine.py"
    text = file.read_text().replace("self.pack(", "self.pack_part(self.node % 2, ")
    file.write_text(text.replace("class Mine(Rules):", "class Mine(Rules):\n    parts = 2"))
    assert_equal_to_numpy({}, {}, tmp_path)


def assert_equal_to_numpy(policy, link, folder):
    tables = {
        "experiment": {"name": "pairs", "nodes": 5, "rounds": 3},
        "data": {"set": "digits"},
        "model": {"layers": [64, 23, 10]},
        "train": {"batch": 4, "local_steps": 2, "lr": 0.1},
        "policy": {"name": "mine.py:Mine", **policy},
        "topology": {"kind": "full"},
        "link": link,
    }
    job = prepare(tables, folder)
    expected, found = (run(job, name, folder) for name in ("numpy", "native"))
    assert first_difference(expected, found) is None
    assert all(row["messages_merged"] > 1 for row in found[-1])
