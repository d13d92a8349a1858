"""Run with `pytest`. Gossamer's docs/start/ci.md describes the fixture."""

# List the pins that your own code drives, and whether each is high at the end of the test, as in {4: True}.
# The pins of fleet.actions need no entry, but one here checks their level too.
OUTPUTS = {}


def test_an_untaught_board_obeys_the_first_command(gossamer_fleet):
    fleet = gossamer_fleet("words.toml")
    board = fleet.boards[-1]
    command = fleet.classes[0]
    spoken_s, _ = board.truth(command)[-1]
    fleet.run_until(spoken_s)
    board.expect_class(command, within_s=3)
    board.expect_log("heard word 1", within_s=1)
    assert board.pins == board.action_pins | OUTPUTS, "the driven pins or their levels differ from OUTPUTS"
