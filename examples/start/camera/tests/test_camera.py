"""Run with `pytest`. Gossamer's docs/start/ci.md describes the fixture."""

OUTPUTS = {}  # List the pins that are driven at the end, and whether each is high, as in {4: True}.


def test_an_untaught_board_sees_the_last_class(gossamer_fleet):
    fleet = gossamer_fleet("camera.toml")
    board = fleet.boards[-1]
    shown_s, _ = board.truth(fleet.classes[-1])[-1]
    fleet.run_until(shown_s - 0.5)
    board.expect_class(fleet.classes[-1], within_s=3)
    board.expect_log(f"sees class {len(fleet.classes)}", within_s=1)
    assert board.pins == OUTPUTS, "the driven pins or their levels differ from OUTPUTS"
