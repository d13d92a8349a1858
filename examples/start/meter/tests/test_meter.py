"""Run with `pytest`. Gossamer's docs/start/ci.md describes the fixture."""

# List the pins that your own code drives, and whether each is high at the end of the test, as in {4: True}.
# The pins of fleet.actions need no entry, but one here checks their level too.
OUTPUTS = {}


def test_an_untaught_board_announces_the_end_of_a_wash(gossamer_fleet):
    fleet = gossamer_fleet("meter.toml")
    board = fleet.boards[-1]
    for _, ended_s in board.truth("running")[1:]:
        fleet.run_until(ended_s)
        board.expect_light(lit=True, within_s=1)
        board.expect_log("the machine has finished", within_s=600)
        fleet.run(10)
        board.expect_light(lit=False, within_s=1)
    assert board.pins == board.action_pins | OUTPUTS, "the driven pins or their levels differ from OUTPUTS"
