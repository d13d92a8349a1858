"""Run with `pytest`. Gossamer's docs/start/ci.md describes the fixture."""

OUTPUTS = {}  # List the pins that are driven at the end, and whether each is high, as in {4: True}.


def test_an_untaught_board_notices_a_knock(gossamer_fleet):
    fleet = gossamer_fleet("door.toml")
    board = fleet.boards[-1]
    knocks = board.truth("knock")
    knocked_s, _ = knocks[len(knocks) // 2]
    fleet.run_until(knocked_s)
    board.expect_log("somebody knocks", within_s=3)
    assert board.pins == OUTPUTS, "the driven pins or their levels differ from OUTPUTS"
