"""An author's rules hold the same bits as Python, in the native engine and in processes; so do runs that were cut."""

from __future__ import annotations

import subprocess
from pathlib import Path
from typing import Any

import pytest

from gossamer import twin_sim
from gossamer.errors import GossamerError, RunError
from gossamer.native import rules_sources
from gossamer.twin_sim import native_nodes
from gossamer.twin_sim.host import node_program
from tests.conformance.random_experiments import RULES
from tests.conformance.test_equal import PLACES, first_difference, prepare, run

CLASSES: dict[str, dict[str, Any]] = {
    "one_peer.py:OnePeer": {},
    "ranked_gist.py:RankedGist": {"segments": 4, "sends": 3},
    "pull_segments.py:PullSegments": {"segments": 3, "error_feedback": True},
    "weakest_peer.py:WeakestPeer": {},
}


def tables(name: str, **policy: Any) -> dict[str, Any]:
    return {
        "experiment": {"name": "rules", "seed": 5, "nodes": 7, "rounds": 5},
        "data": {"set": "digits", "partition": "iid", "test_fraction": 0.1, "validation": 0.2},
        "model": {"layers": [64, 12, 10]},
        "train": {"batch": 8, "local_steps": 3, "lr": 2.0},
        "schedule": {"policy": str(RULES / "patient.py:Patient"), "patience": 0},
        "policy": {"name": str(RULES / name), "bits": 8, **policy},
        "topology": {"kind": "erdos_renyi", "probability": 0.6, "redraw": name.startswith("weakest")},
        "link": {"loss": 0.1},
        "churn": {"away": 0.2},
    }


@pytest.mark.long
@pytest.mark.parametrize("name", CLASSES)
def test_python_and_c_hold_the_same_bits(name: str, tmp_path: Path) -> None:
    job = prepare(tables(name, **CLASSES[name]), tmp_path)
    numpy, native, host = (run(job, place, tmp_path) for place in PLACES)
    assert first_difference(numpy, native) is None
    assert first_difference(numpy, host) is None
    rates = {row["lr"] for row in numpy[-1] if row["present"]}
    assert min(rates) < 2.0, "the schedule's rules never spoke"
    assert sum(row["messages_merged"] for rows in numpy for row in rows) > 10


@pytest.mark.long
@pytest.mark.parametrize("name", ["numpy", "native", "host"])
def test_a_run_that_was_cut_goes_on_with_what_rules_kept(name: str, tmp_path: Path) -> None:
    """The stairs of Patient and the memory of WeakestPeer live in checkpoints."""
    job = prepare(tables("weakest_peer.py:WeakestPeer"), tmp_path)
    whole = run(job, "numpy", tmp_path / "whole")
    where, engine = PLACES[name]
    rows = []
    for first, last in ((0, 3), (3, 5)):
        with twin_sim.open_place(job, where, engine, tmp_path / "cut", threads=1) as place:
            assert place.start(first) == first
            rows += [place.round(number) for number in range(first, last)]
            place.save()
    assert first_difference(whole, rows) is None


@pytest.mark.long
def test_a_policy_sees_the_rate_that_the_schedule_left(tmp_path: Path) -> None:
    (tmp_path / "rated.py").write_text("""from gossamer.rules import Rules
class Rated(Rules):
    def share(self): self.send(0, self.pack(self.rate))
    def message_weight(self, field): return field + self.rate
""")
    job = prepare(tables(str(tmp_path / "rated.py:Rated")), tmp_path)
    assert first_difference(run(job, "numpy", tmp_path), run(job, "native", tmp_path)) is None


MISTAKES = {
    "index": ("for i in range(self.round + 3):\n            self.seen[i] = 1", "the index is beyond the array", 11),
    "steps": ("while self.round == 1:\n            self.seen[0] += 1", "the loops take too many steps", 10),
    "place": ("self.pack(1.0)\n        self.send(self.round * 9)", "there is no such peer", 11),
    "large": (
        "self.rank()\n        self.pack_units(0, 0, 9 + self.round, 1.0)",
        "packs more values than largest_part says",
        11,
    ),
    "parts": ("self.pack_part(self.round, 1.0)", "the part's number is beyond `parts`", 10),
}


@pytest.mark.long
@pytest.mark.parametrize("name", MISTAKES)
def test_a_mistake_ends_the_run_with_file_and_line_everywhere(name: str, tmp_path: Path) -> None:
    """In round 1; what was committed before stands."""
    lines, what, line = MISTAKES[name]
    (tmp_path / "bad.py").write_text(
        f"""from gossamer.rules import Rules, scratch, u32


class Bad(Rules):
    seen = scratch(u32, 3)

    def largest_part(self): return {9 if name == "large" else "self.parameters"}

    def share(self):
        {lines}
"""
    )
    options = tables("weakest_peer.py:WeakestPeer")
    options["policy"]["name"] = "bad.py:Bad"
    del options["churn"], options["schedule"]
    job = prepare(options, tmp_path)
    for place in PLACES:
        where, engine = PLACES[place]
        with twin_sim.open_place(job, where, engine, tmp_path / place, threads=1) as opened:
            opened.start(0)
            opened.round(0)
            with pytest.raises(GossamerError) as caught:
                opened.round(1)
        assert f"bad.py:{line}: {what}" in str(caught.value), place
        assert "RULES_FAULT" in str(caught.value) and "round 1" in str(caught.value)


def test_a_program_with_other_rules_refuses_to_start(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    job = prepare(tables("one_peer.py:OnePeer"), tmp_path)
    other = prepare(tables("weakest_peer.py:WeakestPeer"), tmp_path)
    image = tmp_path / "image"
    image.write_bytes(job.image)
    for rules, names in (((), "none"), (rules_sources(other), "WeakestPeer, Patient")):
        done = subprocess.run([node_program(rules), "0", image, "0"], input=bytes(32), capture_output=True, timeout=20)
        expected = f"the firmware was built with different rules than the experiment image; it has {names}"
        assert done.returncode == 1 and expected in done.stderr.decode()
    monkeypatch.setattr(native_nodes, "own_rules", lambda _: (native_nodes.library()[0].NULL, None))
    with (
        twin_sim.open_place(job, "sim", "native", tmp_path) as place,
        pytest.raises(RunError, match="different rules"),
    ):
        place.start(0)
