"""Free-running nodes lose nothing on perfect links, pay for slow ones, and say when that does not hold."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from tests.messages import mentions

ROUNDS = 6
MESSAGE_BITS = 8 * 2_700  # about: 650 floats, and the headers and tags of three frames


def run(out: Path, policy: str = "dpsgd", topology: str = "full", **sections: Any) -> gs.Run:
    experiment = {
        "experiment": {"nodes": 6, "rounds": ROUNDS, "pace": "free"},
        "data": {"set": "digits", "test_max": 20},
        "model": [64, 10],
        "train": {"batch": 8, "local_steps": 2, "lr": 0.1},
        "policy": {"name": policy, "frames": "joined"},
        "radio": {"kind": "none"},
        "topology": {"kind": topology},
    }
    sections["time"] = {"checkpoint_every": 0, **sections.get("time", {})}
    return gs.run(experiment | sections, out=out, show=False, threads=1)


def total(done: gs.Run, column: str) -> int:
    return int(done.columns[column].sum())


OTHERS = ("dpsgd", "star"), ("gist", "full"), ("topk", "star"), ("epidemic", "ring"), ("divshare", "ring")


@pytest.mark.long
@pytest.mark.parametrize(
    ("policy", "topology"), [("dpsgd", "full"), *(pytest.param(*case, marks=pytest.mark.long) for case in OTHERS)]
)
def test_no_message_is_dropped_on_perfect_links(policy: str, topology: str, tmp_path: Path) -> None:
    done = run(tmp_path, policy, topology, link={"mtu_bytes": 128})
    assert (total(done, "dropped_reassembly"), total(done, "messages_evicted")) == (0, 0)
    ignored = ["topology.kind"] if policy in ("epidemic", "divshare") else []  # These send to any node.
    assert [warning.partition(":")[0] for warning in done.warnings] == ignored
    assert total(done, "frames_received") > 0.7 * total(done, "frames_sent")  # but for those of the last round


@pytest.mark.long
def test_a_hub_holds_messages_of_more_than_64_senders(tmp_path: Path) -> None:
    done = run(tmp_path, topology="star", experiment={"nodes": 70, "rounds": 3, "pace": "free"})
    assert total(done, "dropped_reassembly") == 0 and done.columns["messages_merged"][:, 0].sum() >= 2 * 69


@pytest.mark.parametrize("kbps", [200, pytest.param(20, marks=pytest.mark.long)])
def test_a_sender_waits_for_its_link_but_not_for_the_delay(kbps: int, tmp_path: Path) -> None:
    link = {"bandwidth_kbps": [kbps, kbps], "delay_ms": 20.0}
    done = run(tmp_path, link=link, time={"clock_mhz": 1e6})  # computing takes no time
    assert np.diff(done.at_s, axis=0) == pytest.approx(MESSAGE_BITS / (1000 * kbps), rel=0.02)


@pytest.mark.long
def test_one_slow_link_holds_up_its_two_ends_alone(tmp_path: Path) -> None:
    link = {"between": [{"nodes": [0, 1], "bandwidth_kbps": 500}]}
    done = run(tmp_path, topology="ring", link=link, time={"clock_mhz": 1e6})
    assert done.at_s[-1] / done.at_s[-1, -1] == pytest.approx([2, 2, 1, 1, 1, 1], rel=0.01)


@pytest.mark.long
@pytest.mark.parametrize(
    ("sections", "words"),
    [
        ({"link": {"reassembly": 2}}, ("dropped", "link.reassembly to 5")),
        ({"link": {"delay_ms": 20.0, "jitter_ms": 20.0}}, ("dropped", "link.jitter_ms")),
        ({"link": {"delay_ms": 80.0}, "time": {"clock_mhz": 1e6}}, ("last round", "link.delay_ms")),
        (
            {"faults": {"event": [{"at": "round 0", "do": "slow", "nodes": [0], "factor": 50.0}]}},
            ("evicted", "policy.fifo"),
        ),
    ],
)
def test_messages_that_are_not_merged_are_a_warning(
    sections: dict[str, Any], words: tuple[str, ...], tmp_path: Path
) -> None:
    assert mentions("\n".join(run(tmp_path, **sections).warnings), *words)


@pytest.mark.long
def test_boards_without_room_for_more_keep_the_buffers_of_lockstep(tmp_path: Path) -> None:
    done = run(tmp_path, boards=[{"ram": "48k", "frugal": False}])
    assert (done.experiment.policy.fifo, done.experiment.link.reassembly) == (5, 2)
    assert mentions("\n".join(done.warnings), "link.reassembly to 5")
