"""Of models with equal scores, the earlier one ranks first."""

import numpy as np

from gossamer.rules.methods import Krum

VALUES = np.array([2, 1, 2, 1, 2, 0], np.float32)  # The last is left over from an earlier round.


def test_the_defences_give_each_value_a_position_of_its_own():
    assert [Krum.position(None, VALUES, 5, k) for k in range(5)] == [2, 0, 3, 1, 4]
