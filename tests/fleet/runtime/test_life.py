"""Whatever happens in a fleet's life, no sample is lost, every board is heard again, and the fleet comes to rest."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.fleet.health import assert_only_warns_of
from tests.fleet.runtime.life import Life
from tests.fleet.sharing import BURSTS, LEARNERS

pytestmark = pytest.mark.long


def live(life: Life, steps: int) -> None:
    try:
        life.live(steps)
        if life.house.learner in BURSTS:
            assert_only_warns_of(life.house.runs, "")  # Such a life has reasons for any warning, but not for a flood.
    except AssertionError as error:
        error.add_note(f"{len(life.boards)} boards that reach {life.reach}, keep {life.keep}: {', '.join(life.story)}")
        raise
    finally:
        life.house.close()


@pytest.mark.parametrize("seed", [0, *(pytest.param(n, marks=pytest.mark.slow) for n in range(1, 11))])
@pytest.mark.parametrize("learner", LEARNERS | BURSTS)
def test_a_whole_life(learner: str, seed: int, tmp_path: Path) -> None:
    live(Life(tmp_path, learner, seed), 200)


@pytest.mark.parametrize("boards", [8, *(pytest.param(n, marks=pytest.mark.slow) for n in (11, 16))])
def test_the_life_of_a_crowd(boards: int, tmp_path: Path) -> None:
    """Each board teaches by the end, when all must have the same result."""
    live(Life(tmp_path, "bursts", seed=boards, crowd=boards), 60)
