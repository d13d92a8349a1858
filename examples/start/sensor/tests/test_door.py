"""Run with `pytest`. Gossamer's docs/start/ci.md describes the fixture."""

# List the pins that your own code drives, and whether each is high at the end of the test, as in {4: True}.
# The pins of fleet.actions need no entry, but one here checks their level too.
OUTPUTS = {}


def test_an_untaught_board_notices_a_knock(gossamer_fleet):
    fleet = gossamer_fleet("door.toml")
    board = fleet.boards[-1]
    knocks = board.truth("knock")
    knocked_s, _ = knocks[len(knocks) // 2]
    fleet.run_until(knocked_s)
    board.expect_log("somebody knocks", within_s=3)
    assert board.pins == board.action_pins | OUTPUTS, "the driven pins or their levels differ from OUTPUTS"
