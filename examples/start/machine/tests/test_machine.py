"""Run with `pytest`. Gossamer's docs/start/ci.md describes the fixture."""

OUTPUTS = {}  # List the pins that are driven at the end, and whether each is high, as in {4: True}.


def test_a_board_reports_the_first_fault_and_nothing_before_it(gossamer_fleet):
    fleet = gossamer_fleet("machine.toml")
    board = fleet.boards[0]
    fault_s, _ = board.truth("anomaly")[0]
    fleet.run_until(fault_s)
    assert not [line for line in board.log if "machine: anomaly" in line]
    board.expect_log("machine: anomaly", within_s=60)
    assert board.pins == OUTPUTS, "the driven pins or their levels differ from OUTPUTS"
