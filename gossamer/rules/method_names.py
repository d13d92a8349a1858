"""Name the rule files of the folder `methods`."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Final

from gossamer.errors import GossamerError
from gossamer.util.suggestions import did_you_mean, similar_names

METHODS: Final[Mapping[str, str]] = {
    "push_sum": "push_sum.py:PushSum",
    "gradient_tracking": "gradient_tracking.py:GradientTracking",
    "beer": "beer.py:Beer",
    "d2": "d2.py:D2",
    "quasi_global": "quasi_global.py:QuasiGlobal",
    "relay_sum": "relay_sum.py:RelaySum",
    "fedprox": "fedprox.py:FedProx",
    "dfedavgm": "dfedavgm.py:DFedAvgM",
    "dfedsam": "dfedsam.py:DFedSam",
    "fedbn": "fedbn.py:FedBN",
    "fedper": "fedper.py:FedPer",
    "ditto": "ditto.py:Ditto",
    "dispfl": "dispfl.py:DisPfl",
    "pens": "pens.py:Pens",
    "jwins": "jwins.py:Jwins",
    "power_gossip": "power_gossip.py:PowerGossip",
    "sparq": "sparq.py:Sparq",
    "divshare": "divshare.py:DivShare",
    "dfa": "dfa.py:Dfa",
    "sdfa": "dfa.py:Sdfa",
    "tinygist_dfa": "tinygist.py:TinyGistDfa",
    "tinygist_sdfa": "tinygist.py:TinyGistSdfa",
    "clipped_gossip": "byzantine.py:ClippedGossip",
    "krum": "byzantine.py:Krum",
    "dp_gaussian": "dp_gaussian.py:DpGaussian",
    "steady": "steady.py:Steady",
}
"""The file and class of each name."""


def source_of(name: str) -> str:
    """Return a method's `FILE.py:CLASS` with an absolute path, as `gossamer.rules.load` takes it.

    Raises: GossamerError if there is no such method.
    """
    if name not in METHODS:
        mend = did_you_mean(similar_names(name, METHODS)) or "`gossamer experiment methods` lists them"
        raise GossamerError(f"there is no method {name!r}", None, mend)
    return f"{Path(__file__).resolve().with_name('methods').as_posix()}/{METHODS[name]}"
