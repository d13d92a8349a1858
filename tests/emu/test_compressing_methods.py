"""The methods that send arrays of their own have the same bits in every place."""

from __future__ import annotations

import pytest

from gossamer.twin_emu import EmuPlace
from tests.conformance.test_equal import first_difference, run
from tests.methods.test_compressing import DEEP
from tests.methods.tiny import experiment, job_of

pytestmark = [pytest.mark.usefixtures("chain"), pytest.mark.long]


@pytest.mark.parametrize(("name", "options"), [("power_gossip", {}), ("sparq", {"percent": 20, "trigger": 20.0})])
def test_a_method_has_the_same_bits_everywhere(name, options, tmp_path):
    sections = {"experiment": {"nodes": 3, "rounds": 5}, "topology": {"kind": "line"}, "link": {"loss": 0.1}}
    job = job_of(experiment(tmp_path, name, model=DEEP, policy={"bits": 16, **options}, **sections))
    with EmuPlace(job, tmp_path / "emu") as place:
        place.start(0)
        rows = [place.round(number) for number in range(5)]
    assert sum(row["messages_merged"] for own in rows for row in own) > 8
    for other in "numpy", "native", "host":
        assert first_difference(run(job, other, tmp_path), rows) is None, other
