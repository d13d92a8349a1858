"""The policies give the weights that they always gave.

Their Python and their C come from one text, so the two agree after a slip in it, too. These CRCs are of commit c6984d1,
where each policy was written twice by hand.
"""

from __future__ import annotations

import zlib
from pathlib import Path
from typing import Any

import pytest

from gossamer import native
from tests.conformance.test_equal import combination, prepare, run

KNOWN: list[tuple[str, dict[str, Any], int]] = [
    ("gist", {}, 0xFBF0AC3D),
    ("gist", {"score": "weight", "spread": "uniform_without_replacement", "sends": 9, "base": 50.0}, 0x0615AAC1),
    ("gist", {"score": "pending", "spread": "balanced", "head": 0.4, "success": "equal"}, 0xA4AA2D40),
    ("gist", {"score": "fisher", "spread": "round_robin", "unit": "channel", "success_base": 9.0}, 0xF27C5F1D),
    ("gist", {"score": "taylor", "unit": "kernel", "head": 0.2, "success": "verified"}, 0xE493863A),
    ("gist", {"unit": "layer", "segments": 2, "head": 0.9}, 0xBE36D4E7),
    ("segmented_gossip", {"segments": 3, "pulls": 2}, 0x1A0232E3),
    ("gossipfl", {}, 0x1F0B1B68),
    ("dpsgd", {}, 0xA3E13A37),
    ("epidemic", {"fanout": 2}, 0x6968A8B1),
    ("topk", {}, 0x81500630),
    ("choco", {"ratio": 1.0}, 0xD86D6723),
    ("fedavg", {}, 0x35163BEA),
]


def crc_of(policy: str, options: dict[str, Any], place: str, folder: Path) -> int:
    tables = combination(policy, 8, "constant")
    tables["model"]["layers"] = [64, 7, 10]
    tables["policy"] |= options | {"frames": "joined"}
    rounds = run(prepare(tables, folder), place, folder)
    return zlib.crc32(str([(row["weights_crc"], row["bytes_sent"]) for rows in rounds for row in rows]).encode())


@pytest.mark.long(after=3)
@pytest.mark.parametrize(("policy", "options", "crc"), KNOWN)
def test_weights_and_bytes(policy: str, options: dict[str, Any], crc: int, tmp_path: Path) -> None:
    for place in ("numpy", "native") if native.available() else ("numpy",):
        assert crc_of(policy, options, place, tmp_path) == crc, place
