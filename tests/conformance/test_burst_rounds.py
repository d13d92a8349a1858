"""An experiment with [burst]: turns, broadcasts, sharing rounds and adapted gradients (SPEC.md 4.7)."""

import numpy as np
import pytest

import gossamer as gs
from gossamer.errors import ExperimentError
from gossamer.spec.burst_plan import RoundPlans, Turns
from tests.conformance.random_experiments import to_toml
from tests.conformance.test_equal import assert_equal_everywhere, combination, prepare, run

RULES = """from gossamer.rules import Rules, kept, rounds, u32


class Twice(Rules):
    parts = 2
    marks = rounds(0.5)
    seen = kept(u32, metric=True)

    def begin_round(self):
        self.seen = 10000 * self.marks[0] + 100 * self.rounds + self.round

    def share(self):
        for part in range(2):
            for place in range(self.peers):
                self.pack_part(part, 1.0)
                self.send(place)


class Counting(Rules):
    counts = kept(u32, 0, "peers")

    def share(self):
        self.counts[0] += 1
        self.pack(1.0)
        self.send(0)
"""
BURST = {"sharing_rounds": 2, "speakers": 2, "peers": 3, "gain": 3.0, "decay": 0.01}


def in_a_burst(policy="gist", schedule="cosine", **burst):
    tables = combination(policy, 8, schedule) | {"burst": BURST | burst, "topology": {"kind": "full"}}
    tables["experiment"] |= {"nodes": 7, "rounds": 8}
    tables["model"] = {"layers": [64, 8, 10]}
    return tables


@pytest.mark.long(after=1)
@pytest.mark.parametrize("policy", ["gist", "dpsgd", "epidemic", "topk", "local"])
def test_all_places_have_the_same_bits(policy, tmp_path):
    tables = in_a_burst(policy, "adastair+adaloss" if policy == "topk" else "cosine")
    tables["policy"] |= {"merge_momentum": 0.4, "error_feedback": policy == "dpsgd"}
    tables["link"] |= {"duplication": 0.1, "mtu_bytes": 256}
    tables["churn"] = {"away": 0.1}
    assert_equal_everywhere(tables, tmp_path)


@pytest.mark.long
@pytest.mark.parametrize(
    "changes",
    [
        {"burst": {"sharing_rounds": 3}},
        {"burst": {"speakers": 9}, "topology": {"kind": "ring"}},
        {"burst": {"speakers": 5, "peers": 1}, "policy": {"name": "dpsgd", "frames": "independent"}},
    ],
)
def test_each_option_works_alone(changes, tmp_path):
    assert_equal_everywhere(in_a_burst() | changes, tmp_path, ("numpy", "native"))


@pytest.mark.long
def test_rules_count_the_rounds_that_train_and_broadcast_each_part_once(tmp_path):
    (tmp_path / "mine.py").write_text(RULES)
    tables = in_a_burst() | {"policy": {"name": "mine.py:Twice"}, "link": {"mtu_bytes": 4096}}
    assert_equal_everywhere(tables, tmp_path, ("numpy", "native"))
    rows = run(prepare(tables, tmp_path), "numpy", tmp_path)
    assert [each[0]["extra"]["seen"] for each in rows] == [30600 + number for number in (0, 1, 2, 3, 4, 5, 5, 5)]
    assert {row["frames_sent"] for each in rows for row in each} == {0, 2}


def test_only_speakers_train_and_everybody_hears_what_they_send_once(tmp_path):
    tables = in_a_burst("dpsgd") | {"link": {}, "data": {"set": "digits", "partition": "iid"}}
    tables["policy"]["frames"] = "joined"
    rows = run(prepare(tables, tmp_path), "native", tmp_path)
    for number, each in enumerate(rows):
        speakers = [row["node"] for row in each if row["frames_sent"]]
        assert len(speakers) == 2 and sum(row["frames_sent"] for row in each) == 2
        assert [row["node"] for row in each if np.isfinite(row["train_loss"])] == (speakers if number < 6 else [])
        assert [row["messages_merged"] for row in each] == [2 - (node in speakers) for node in range(7)]
        # 610 values of 8 bits, the segment's 16 bytes, and the frame's header and tag.
        assert {row["bytes_sent"] for row in each} == {0, 610 + 16 + 22 + 16}
    assert rows[5][0]["lr"] == rows[7][0]["lr"] == pytest.approx(0.3 * (1 + np.cos(np.pi * 5 / 6)) / 2, abs=1e-4)


def test_the_share_of_lost_broadcasts_is_that_of_the_links(tmp_path):
    tables = in_a_burst("dpsgd", speakers=7) | {"link": {"loss": 0.25, "mtu_bytes": 128}}
    tables["experiment"]["rounds"] = 24
    rows = [row for each in run(prepare(tables, tmp_path), "native", tmp_path) for row in each]
    lost, sent = (sum(row[name] for row in rows) for name in ("frames_lost", "frames_sent"))
    assert lost / sent == pytest.approx(0.25, abs=0.02)


def test_turns_follow_the_samples_and_leave_the_mean_evidence_as_it_was():
    samples = [300, 0, 100, 100, 100, 0]  # With their mean of 150, the stretches are 750 and 350 of 1,800.
    plans = RoundPlans(900, True, np.float32(0), np.float32(0), Turns.of(samples, 2))
    speaking = np.array([plans.turns.speaking(number) for number in range(1000)])
    assert speaking.mean(axis=0) == pytest.approx(np.array([1500, 0, 700, 700, 700, 0]) / 1800, abs=0.005)
    evidence = np.array([plans.evidence(number) for number in range(1000)])
    assert (evidence * speaking).mean(axis=0) == pytest.approx(np.array(samples) / 600, abs=0.005)
    assert set(evidence[~speaking]) == {np.float32(0.05)}


def test_a_gradient_is_clipped_before_the_gain_and_the_decay():
    plans = RoundPlans(1, False, np.float32(3), np.float32(0.5), Turns.of([1], None))
    gradients, w = np.array([[3, 0.6], [4, 0.8]], np.float32), np.ones((2, 2), np.float32)
    assert plans.adapted(gradients, w) == pytest.approx(np.array([[3.6, 1.8], [4.8, 2.4]]) + 1.5)


@pytest.mark.long
def test_only_speakers_pay_for_training_and_a_broadcast_takes_the_air_once(tmp_path):
    def cost(name, **burst):
        tables = in_a_burst("dpsgd") | {"link": {}, "radio": {"kind": "esp_now"}, "burst": burst}
        tables["train"]["local_steps"] = 600
        (file := tmp_path / f"{name}.toml").write_text(to_toml(tables))
        found = gs.run(file, out=tmp_path / name, show=False).cost
        return np.array([found.joules_by_cause["computing"].sum(), found.airtime_s.sum()])

    plain = cost("plain", sharing_rounds=0)
    assert cost("turns", speakers=2) / plain == pytest.approx([2 / 7, 2 / 7 / 6], rel=0.2)
    assert cost("sharing", sharing_rounds=4) / plain == pytest.approx([0.5, 1], rel=0.1)


@pytest.mark.parametrize(
    ("changes", "pattern"),
    [
        ({"burst": {"sharing_rounds": 8}}, "sharing_rounds.*none of the 8"),
        ({"burst": {"peers": 2}}, "peers.*without burst.speakers"),
        ({"burst": {"decay": 0.1}}, "decay.*without burst.gain"),
        ({"experiment": {"name": "a", "seed": 1, "nodes": 3, "rounds": 8, "pace": "free"}}, "burst.*lockstep"),
        ({"experiment": {"name": "a", "seed": 1, "nodes": 3, "rounds": 65_536}}, "rounds.*65535"),
        ({"policy": {"name": "fedavg"}}, r"policy.name.*remove \[burst\]"),
        ({"policy": {"name": "mine.py:Counting"}}, "speakers.*tells its peers apart"),
        ({"topology": {"kind": "exponential"}}, "speakers.*both directions"),
        ({"train": {"batch": 4, "local_steps": 1, "lr": 0.1, "dp_noise": 1.0}}, "burst.*private"),
        ({"boards": {"module": "N8R8"}}, "gain.*boards"),
    ],
)
def test_what_a_burst_cannot_do_is_refused(changes, pattern, tmp_path):
    (tmp_path / "mine.py").write_text(RULES)
    with pytest.raises(ExperimentError, match=pattern):
        prepare(in_a_burst() | changes, tmp_path)
