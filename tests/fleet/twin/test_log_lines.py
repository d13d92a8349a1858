"""`fleet try` prints a board's log with the names of classes, and says what a pin's level means."""

import pytest

from gossamer.cli import main
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.hardware.console import for_owner
from gossamer.fleet.trial.narration import Narrator
from gossamer.fleet.twin.boards import Event
from gossamer.fleet.twin.log_lines import in_plain_words
from tests.fleet.runtime.test_rows import LIMITED, rows_at
from tests.fleet.runtime.test_rows import write_fleet as write_rows_fleet
from tests.fleet.sensors import write_fleet
from tests.messages import mentions


@pytest.mark.parametrize(
    ("line", "appended"),
    [
        ("I words: heard word 2", "heard 'lights off'"),
        ("I words: say word 1 now", "say 'lights on' now"),
        ("I camera: sees class 1", "sees 'lights on'"),
        ("I camera: show class 2 now", "show 'lights off' now"),
        ("I gpio: pin 21 is 1", "sets pin 21 high"),
        ("I gpio: pin 21 is 0", "sets pin 21 low"),
        ("I gpio: pin 4 is 0", "sets pin 4 low"),
    ],
)
def test_a_line_of_a_starter_is_explained(line: str, appended: str) -> None:
    assert in_plain_words(line, ["lights on", "lights off"]) == f"{line} ({appended})"


@pytest.mark.parametrize("line", ["I words: say word 3 now", "I words: heard word 0", "I mine: class 1 of 2 is rare"])
def test_other_lines_and_numbers_without_a_class_stay(line: str) -> None:
    assert in_plain_words(line, ["lights on", "lights off"]) == line


@pytest.mark.parametrize(
    ("logged", "printed"),
    [
        ("I words: heard word 2", "I words: heard word 2 (heard 'shaken')"),
        ("I mine: the 2nd class is rare", "I mine: the 2nd class is rare"),
        ("I gossamer: the 2nd class is rare", "I gossamer: 'shaken' is rare"),
    ],
)
def test_an_applications_line_is_printed_whole_even_after_its_action(logged, printed, tmp_path) -> None:
    fleet = load_fleet(write_fleet(tmp_path, 1, ()))
    narrator = Narrator()
    assert narrator.line(Event(0, "O", 500, (4, True, True), (1, 1)), fleet).endswith("'shaken': pin 4 on")
    assert narrator.line(Event(0, "T", 500, (logged,)), fleet).endswith(f"board 0  {printed}")


@pytest.mark.long
@pytest.mark.parametrize(("features", "named"), [('["a", "b"]', "in 'b';"), ("2", "in value 2;")])
def test_clipped_rows_get_one_warning_that_names_their_boards(features, named, tmp_path, capfd) -> None:
    tables = {"p": rows_at(90), "q": rows_at(0), "r": rows_at(0, 90), "s": rows_at(-90), "test": rows_at(0)}
    fleet = write_rows_fleet(tmp_path, LIMITED.replace("features = 2", f"features = {features}"), **tables)
    assert main(["fleet", "try", str(fleet.path), "-o", str(tmp_path / "run")]) == 0
    (line,) = (line for line in capfd.readouterr().out.splitlines() if "outside the scaling" in line)
    assert mentions(line, "warning:", "boards 0, 2-3,", named, "fleet.ranges")


def test_the_monitor_leaves_an_applications_words_alone() -> None:
    assert for_owner("I (7) mine: the 2nd class is rare", ["a", "b"]) == "mine: the 2nd class is rare"
