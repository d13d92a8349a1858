"""Run with `pytest`. Gossamer's docs/start/ci.md describes the fixture."""

OUTPUTS = {}  # List the pins that are driven at the end, and whether each is high, as in {4: True}.


def test_an_untaught_board_announces_the_end_of_a_wash(gossamer_fleet):
    fleet = gossamer_fleet("meter.toml")
    board = fleet.boards[-1]
    for _, ended_s in board.truth("running")[1:]:
        fleet.run_until(ended_s)
        board.expect_light(lit=True, within_s=1)
        board.expect_log("the machine has finished", within_s=600)
        fleet.run(10)
        board.expect_light(lit=False, within_s=1)
    assert board.pins == OUTPUTS, "the driven pins or their levels differ from OUTPUTS"
