"""The temporary arrays and tables of rules are listed, counted as the C counts them, and named if they do not fit."""

from __future__ import annotations

import json
import re
from types import SimpleNamespace

import pytest

from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.hil.idf.node_program import variant_for
from tests.conformance.test_equal import prepare
from tests.messages import mentions
from tests.rules.test_learning import HEAD, LEARNING, job_of, tables

pytestmark = pytest.mark.long

ARRAYS = LEARNING / "on_arrays.py"
ROBUST = {"name": f"{ARRAYS}:Robust"}
VECTOR_BYTES = 4 * (33 * 3 + 4 * 10)  # of the model in `tables`
SHARING = """\
    T = (1.0, 2.0, 3.0)
    def see_gradient(self):
        saved = self.w.copy()
        self.compute()
        self.w = saved
    def merge(self):
        norms = [self.field(m) for m in range(self.messages)]
        doubled = 2 * self.w
        self.w = doubled * self.T[self.round % 3] / (1 + sum(norms))
"""
LARGE = """\
    def merge(self):
        ranked = np.zeros(100000)
        ranked[: self.parameters] = self.w
        small = ranked[:2].copy()
        self.w = ranked[1 : self.parameters + 1] + small[0]
"""
QUEUED = """\
import numpy as np
from gossamer.rules import *
class Mine(Rules):
    everybody = {everybody}
    def share(self):
        self.pack(1)
        self.send_all()
    def merge(self):
        if self.messages > 0:
            models = np.array([self.message(m) for m in range(self.messages)])
            is_far = np.abs(models - self.w).sum(axis=1) > 1
            self.w = (self.w + models[np.argsort(models[:, 0])[0]] * (1 - is_far.mean())) / 2
"""


def line_of(text):
    return next(number for number, line in enumerate(ARRAYS.read_text("utf-8").splitlines(), 1) if text in line)


def large_job(folder, rules=LARGE, **changes):
    (folder / "mine.py").write_text(f"import numpy as np; {HEAD}{rules}")
    return prepare(tables(**changes), folder)


def with_ballast(values, ballast):
    """Return rules whose largest temporary has so many values, beside a scratch array."""
    return f"{LARGE.replace('100000', str(values))}    ballast = scratch(f32, {ballast})"


def said_by(capsys, folder, *words, code=0):
    assert main([*words, str(folder / "experiment.toml")]) == code
    return capsys.readouterr()


def test_size_and_check_list_temporaries_and_tables(tmp_path, capsys):
    job_of(tmp_path, SHARING, schedule={"policy": f"{ARRAYS}:Clipped"})
    said = said_by(capsys, tmp_path, "experiment", "size", "--json")
    found = json.loads(said.out)
    places = [(one["file"], one["line"], one["text"], one["bytes"]) for one in found["temporaries"]]
    assert sorted(places) == [
        ("mine.py", 5, "saved", VECTOR_BYTES),
        ("mine.py", 9, "norms", 3 * 4),
        ("mine.py", 10, "doubled", VECTOR_BYTES),
        ("on_arrays.py", line_of("limit ="), "np.sort(np.abs(self.gradient))", VECTOR_BYTES),
    ]
    assert found["temporary_bytes"] == 2 * VECTOR_BYTES + 12 < found["bytes"]["policy"] < 3 * VECTOR_BYTES
    assert found["tables"] == [{"name": "T", "bytes": 12}]

    text = said_by(capsys, tmp_path, "experiment", "size").out
    lines = [line.split(maxsplit=1) for line in text.splitlines()]
    assert ["556", "mine.py:5: saved"] in lines and ["12", "T"] in lines and text in said.err
    assert mentions(text, "1,124  in all", "share memory", "in flash") and "avoid" not in said.err

    text = said_by(capsys, tmp_path, "experiment", "check").out
    assert "needs 568 during a round, 568 of them for temporary arrays; its tables take 12 of flash" in text
    assert "556 of them for temporary arrays\n" in text

    found = json.loads(said_by(capsys, tmp_path, "experiment", "size", "--json", "--set=boards.ram=64k").out)
    (group,) = found["groups"]
    assert group["bytes"]["weights"] == VECTOR_BYTES + 4 and group["memories"]["policy"] == "RAM" and found["tables"]


@pytest.mark.parametrize(
    ("words", "code"),
    [
        (["experiment", "size"], 0),
        (["experiment", "size", "--set=boards.module=n4"], 2),
        (["run", "--check-boards"], 4),
    ],
)
def test_a_node_that_is_too_large_names_a_temporary(words, code, tmp_path, capsys, monkeypatch):
    monkeypatch.chdir(tmp_path)
    large_job(tmp_path)
    said = said_by(capsys, tmp_path, *words, code=code)
    assert mentions(said.err, "smaller model", "avoid", "`ranked`", "mine.py:4", "400,000 bytes", "x[i : i + 64]")
    assert code == 4 or "mine.py:4: ranked" in said.out


def test_a_board_that_is_too_small_names_a_temporary(tmp_path):
    with pytest.raises(RunError, match="avoid.*`ranked`"):
        variant_for(large_job(tmp_path), 0, SimpleNamespace(flash_mb=4, psram_mb=0), "Wi-Fi", print)


def test_the_advice_fits_the_temporary_and_is_only_given_if_it_matters(tmp_path, capsys):
    changes = {"experiment": {"nodes": 20}, "model": {"layers": [32, 40, 10]}, "topology": {"kind": "ring"}}
    job_of(tmp_path, "    def merge(self): self.w += self.message(0)", **changes)
    assert mentions(said_by(capsys, tmp_path, "experiment", "size").err, "`self.message(0)`", "self.read(m, out)")
    large_job(tmp_path, with_ballast(200, 20000))
    assert "avoid" not in said_by(capsys, tmp_path, "experiment", "size").err


@pytest.mark.parametrize(("results", "names"), [("found", "found"), ("found, 0", "found, _")])
def test_a_short_result_of_a_helper_is_not_sized_like_the_model(tmp_path, results, names):
    rules = f"""
    def positive(self):
        found = np.array([k for k in range(3) if self.w[k] > 0])
        return {results}
    def merge(self):
        {names} = self.positive()
        padded = np.concatenate([[-1], found])
        n = len(padded)
        square = np.zeros((n, n))
        square[0, 0] = self.w[0]
        self.w[0] = np.sort(square, axis=1)[0, 0]"""
    assert large_job(tmp_path, rules).experiment.own_plan("policy").temporary_bytes <= 4 * (2 * 4 * 4 + 3 + 3 + 4 + 2)


def test_slices_that_follow_the_advice_are_small(tmp_path):
    rules = "    def merge(self):\n        for i in range(2): self.w[i : i + 64] = np.sort(self.w[i : i + 64])"
    assert large_job(tmp_path, rules).experiment.own_plan("policy").temporary_bytes == 4 * 64


@pytest.mark.parametrize(
    ("changes", "places"),
    [
        ({}, 3),
        ({"policy": {"fifo": 7}}, 7),
        ({"experiment": {"pace": "free"}}, 6),
        ({"experiment": {"pace": "free"}, "policy": {"fifo": 5}}, 5),
        ({"experiment": {"nodes": 30}, "everybody": True}, 29),
        ({"experiment": {"nodes": 8}, "topology": {"kind": "exponential"}}, 3 + 3),
        ({"topology": {"kind": "file", "directed": True, "links": [[1, 0], [2, 0], [3, 0], [0, 1]]}}, 3 + 1),
        ({"schedule": {"policy": f"{ARRAYS}:Clipped"}}, 3),
    ],
)
def test_the_plan_follows_the_queue_in_every_mode(changes, places, tmp_path, capsys):
    """A node refuses an image whose bytes of scratch memory differ from those that its C computes."""
    sections = dict(changes)
    (tmp_path / "mine.py").write_text(QUEUED.format(everybody=sections.pop("everybody", False)))
    assert prepare(tables(**sections), tmp_path).config["fifo"] == places
    found = json.loads(said_by(capsys, tmp_path, "experiment", "size", "--json").out)
    assert max(one["bytes"] for one in found["temporaries"]) == places * VECTOR_BYTES
    checked = re.findall(r"([\d,]+) of them", said_by(capsys, tmp_path, "experiment", "check").out)
    assert sum(int(number.replace(",", "")) for number in checked) == found["temporary_bytes"]
    said_by(capsys, tmp_path, "run", "--engine=native", f"--out={tmp_path / 'run'}")
