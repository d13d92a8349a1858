"""Whatever happens in a fleet's life, no sample is lost, every board is heard again, and the fleet comes to rest."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.fleet.life import Life
from tests.fleet.sharing import BURSTS, LEARNERS

pytestmark = pytest.mark.long


@pytest.mark.parametrize("seed", [0, *(pytest.param(n, marks=pytest.mark.slow) for n in range(1, 11))])
@pytest.mark.parametrize("learner", LEARNERS | BURSTS)
def test_a_whole_life(learner: str, seed: int, tmp_path: Path) -> None:
    life = Life(tmp_path, learner, seed)
    try:
        life.live(200)
    except AssertionError as error:
        error.add_note(f"{len(life.boards)} boards that reach {life.reach}, keep {life.keep}: {', '.join(life.story)}")
        raise
    finally:
        life.house.close()
