"""Run with `pytest`. Gossamer's docs/start/ci.md describes the fixture."""

# List the pins that your own code drives, and whether each is high at the end of the test, as in {4: True}.
# The pins of fleet.actions need no entry, but one here checks their level too.
OUTPUTS = {}


def test_a_board_reports_the_first_fault_and_nothing_before_it(gossamer_fleet):
    fleet = gossamer_fleet("machine.toml")
    board = fleet.boards[0]
    fault_s, _ = board.truth("anomaly")[0]
    board.expect_no_log("machine: anomaly", for_s=fault_s)
    board.expect_log("machine: anomaly", within_s=60)
    assert board.pins == board.action_pins | OUTPUTS, "the driven pins or their levels differ from OUTPUTS"
