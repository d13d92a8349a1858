"""Lessons that are refused, warned of, or undone (SPEC.md 15.19)."""

from __future__ import annotations

import struct
from collections.abc import Iterator
from itertools import chain
from pathlib import Path

import numpy as np
import pytest

from gossamer.fleet.protocol.lessons import describe_lesson
from gossamer.spec.constants import Lesson
from tests.fleet.sensing import RATE_HZ, Probe, beep, fleet_of, hiss
from tests.fleet.sharing import House, Sample
from tests.messages import mentions

OK, NO_USE, REFUSED = 0, 5, 6
MEL, LIMIT = 'kind = "mel"', "fleet.unknown_below=0.6"


def test_a_note_names_both_classes_and_survives_unknown_numbers() -> None:
    assert mentions(describe_lesson(struct.pack("<4I", 5, 2, 0, 1), ["on", "off", "one"]), "'one'", "'on'", "undo")
    assert mentions(describe_lesson(struct.pack("<4I", 99, 7, 0, 1), ["on"]), "class 7")


# --- refusing ---------------------------------------------------------------------------------------------------------


@pytest.mark.long
@pytest.mark.parametrize("level", [0, 10, 3000])
def test_every_lesson_in_steady_noise_is_refused_and_a_faint_sound_is_not(level: int, tmp_path: Path) -> None:
    probe, noise = Probe(fleet_of(tmp_path, MEL, None, LIMIT)), hiss(63, level).reshape(21, -1)
    answers = set()
    for part in noise[:-1]:
        probe.feed(part[:RATE_HZ], 4096)  # a label that had to wait has ended by now
        probe.feed(part[RATE_HZ:], 4096)
        answers.add(probe.board.probe_label(1, 1300))
    probe.feed(hiss(1, level))
    assert REFUSED in answers and (OK in answers) == (level > 0)  # only the newest window makes a label wait
    assert probe.samples() == [] and probe.board.probe_lesson() == Lesson.SILENT
    faint = noise[-1].copy()
    faint[:4800] += beep(700, 0.6, 5 * max(level, 20))  # 7 dB above the noise
    probe.feed(faint)
    assert probe.board.probe_label(1, 3000) == OK and len(probe.samples()) == 1
    assert probe.board.probe_lesson() == Lesson.TAUGHT


@pytest.mark.long
@pytest.mark.parametrize("options", [(LIMIT, "fleet.labels=state"), (LIMIT, "fleet.background=low"), ()], ids=str)
def test_steady_noise_can_be_a_state_the_background_or_a_class_without_a_limit(
    options: tuple[str, ...], tmp_path: Path
) -> None:
    probe = Probe(fleet_of(tmp_path, MEL, None, *options))
    probe.feed(hiss(5))
    assert probe.board.probe_label(0, 1000) == OK and probe.samples()
    assert probe.board.probe_lesson() == Lesson.TAUGHT


@pytest.mark.long
def test_a_clipped_lesson_is_stored_with_a_warning_and_the_next_one_without(tmp_path: Path) -> None:
    probe, shout = Probe(fleet_of(tmp_path, MEL, None, LIMIT)), np.clip(20 * beep(700).astype(int), -32768, 32767)
    for sound, outcome in (shout.astype(np.int16), Lesson.CLIPPED), (beep(900), Lesson.TAUGHT):
        probe.feed(np.concatenate([hiss(3), sound, hiss(1.5, 25)]))
        assert probe.board.probe_label(0, 3000) == OK and len(probe.samples()) == 1
        assert probe.board.probe_lesson() == outcome


# --- warning and undoing ----------------------------------------------------------------------------------------------


@pytest.fixture
def house(tmp_path: Path) -> Iterator[House]:
    made = House(tmp_path)
    yield made
    made.close()


def undo(house: House, board: int) -> None:
    assert house.say("undo", board) == [str(OK)]
    house.run(100)


def long_lesson(house: House, board: int, label: int, windows: int = 3) -> list[Sample]:
    """Teach a state with one label for several windows."""
    house.run(100)
    samples = [(label, house.make(label)) for _ in range(windows)]
    for _, features in samples:
        house.show(board, features)
    assert house.say("label", board, label, 5) == [str(OK)]
    house.run(100)
    return samples


@pytest.mark.long
def test_a_word_that_is_close_to_another_class_is_named_with_it(house: House) -> None:
    house.build(f"fleet.front={{ {MEL} }}", LIMIT)
    house.on(0, 1)
    for board, label, sounds_like in (0, 0, 0), (0, 1, 1), (1, 1, 1), (1, 3, 3), (1, 2, 1):
        assert not mentions(house.logs[0] + house.logs[1], "sounds like")
        house.say("add", board, label, house.make(sounds_like).hex())
        house.run(3000)
    assert mentions(house.logs[1], "3rd class", "2nd class") and not mentions(house.logs[0], "sounds like")


@pytest.mark.long
def test_an_undo_takes_all_samples_of_one_lesson_from_all_boards_for_good(house: House) -> None:
    house.build("fleet.labels=state")
    house.on(0, 1, 2)
    house.say("air", 30, 20, 400, 1)
    kept = long_lesson(house, 0, 0) + long_lesson(house, 0, 1)
    mistake = long_lesson(house, 0, 1)
    kept += long_lesson(house, 1, 1)
    house.agree([0, 1, 2], kept + mistake)
    house.say("off", 2)
    undo(house, 0)
    assert mentions(house.logs[0], "2nd class", "undone")
    house.agree([0, 1], kept)
    house.say("off", 0)
    house.on(1, 2)  # board 2 still has the lesson, and its teacher is away
    house.agree([1, 2], kept)
    house.on(0)
    undo(house, 0)
    house.agree([0, 1, 2], kept[:3] + kept[6:] + long_lesson(house, 0, 2))


@pytest.mark.long
@pytest.mark.parametrize("is_published", [False, True])
def test_a_lesson_can_be_undone_after_a_restart_as_a_draft_or_once_published(house: House, is_published: bool) -> None:
    house.build("fleet.labels=state")
    house.on(0)
    kept = long_lesson(house, 0, 0) + long_lesson(house, 0, 1)
    house.on(0)
    kept += long_lesson(house, 0, 1, 2)
    mistake = long_lesson(house, 0, 1)
    house.on(0)
    if is_published:
        house.on(1)
        house.agree([0, 1], kept + mistake)
    undo(house, 0)
    house.on(0, 1)
    house.agree([0, 1], kept)


@pytest.mark.long
def test_equal_lessons_are_undone_one_by_one_also_across_a_restart(house: House) -> None:
    house.on(0)
    kept = [house.teach(0, 0), same := (1, house.make(1))]
    for _ in range(3):
        house.say("add", 0, 1, same[1].hex())
    for _ in range(2):
        undo(house, 0)
        house.on(0)
    house.agree([0], kept)


@pytest.mark.long
@pytest.mark.parametrize("has_neighbour", [False, True])
def test_undo_goes_back_lesson_by_lesson_through_restarts_and_a_log_that_wraps(
    house: House, has_neighbour: bool
) -> None:
    house.build("fleet.labels=state")
    house.say("sectors", 4)
    boards = [0, 1] if has_neighbour else [0]
    house.on(*boards)
    draw = np.random.default_rng(0)
    lessons = [long_lesson(house, 0, 0, windows) for windows in (3, 2)]
    for _ in range(250):
        if draw.random() < 0.3:
            house.on(0)
            house.run(1500)
        if len(lessons) == 2 or (len(lessons) < 16 and draw.random() < 0.55):
            lessons.append(long_lesson(house, 0, int(draw.integers(2)), int(draw.integers(1, 4))))
            house.run(500)
        else:
            undo(house, 0)
            lessons.pop()
        house.say("check", 0)
        assert house.samples(0)[0] == sorted(chain(*lessons))
    house.on(0)
    for _ in lessons[1:]:
        undo(house, 0)
    house.agree(boards, lessons[0])


@pytest.mark.long
def test_undo_reaches_every_lesson_of_its_board_and_none_of_another(house: House) -> None:
    house.on(0, 1)
    taught = [house.teach(0, turn // 3 % 4) for turn in range(24)]
    others = [house.teach(1, 0)]
    house.agree([0, 1], taught + others)
    while taught:
        undo(house, 0)
        taught.pop()
        assert house.samples(0)[0] == sorted(taught + others)
    undo(house, 0)
    assert mentions(house.logs[0][-1], "no lesson")
    house.agree([0, 1], others)


@pytest.mark.long
def test_a_lesson_that_a_power_cut_interrupts_is_undone_before_the_earlier_ones(house: House) -> None:
    house.on(0)
    kept = [house.teach(0, 0), house.teach(0, 1)]
    for writes in range(1, 9):
        house.say("cut", 0, writes)
        newest = house.teach(0, 1)
        house.say("cut", 0, 0)
        house.on(0)
        if newest in house.samples(0)[0]:
            undo(house, 0)
        assert house.samples(0)[0] == kept


@pytest.mark.long
def test_an_undo_spares_other_lessons_if_its_own_were_dropped_or_forgotten(house: House) -> None:
    house.build("fleet.labels=state", "fleet.keep=6")
    house.on(0)
    kept = long_lesson(house, 0, 0, 2)
    long_lesson(house, 0, 1, 7)  # of which four stay
    undo(house, 0)
    house.agree([0], kept)
    long_lesson(house, 0, 1)
    house.say("forget", 0, 0)
    undo(house, 0)
    assert mentions(house.logs[0][-1], "no lesson")


@pytest.mark.long
@pytest.mark.parametrize("writes", range(1, 7))
def test_a_power_cut_leaves_all_of_an_undone_lesson_or_nothing(house: House, writes: int) -> None:
    house.build("fleet.labels=state")
    house.on(0)
    kept, mistake = long_lesson(house, 0, 0) + long_lesson(house, 0, 1), long_lesson(house, 0, 1)
    house.say("cut", 0, writes)
    undo(house, 0)
    house.say("cut", 0, 0)
    house.on(0)
    assert house.samples(0)[0] in (sorted(kept), sorted(kept + mistake))


@pytest.mark.long
def test_an_anomaly_detector_cannot_undo(tmp_path: Path) -> None:
    house = House(tmp_path, "anomaly")
    house.on(0)
    assert house.say("undo", 0) == [str(NO_USE)]
    house.close()
