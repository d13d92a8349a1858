"""Run with `pytest`. Gossamer's docs/start/ci.md describes the fixture."""

# List the pins that your own code drives, and whether each is high at the end of the test, as in {4: True}.
# The pins of fleet.actions need no entry, but one here checks their level too.
OUTPUTS = {}


def test_an_untaught_board_sees_the_last_class(gossamer_fleet):
    fleet = gossamer_fleet("camera.toml")
    board = fleet.boards[-1]
    shown_s, _ = board.truth(fleet.classes[-1])[-1]
    fleet.run_until(shown_s - 0.5)
    board.expect_class(fleet.classes[-1], within_s=3)
    board.expect_log(f"sees class {len(fleet.classes)}", within_s=1)
    assert board.pins == board.action_pins | OUTPUTS, "the driven pins or their levels differ from OUTPUTS"
