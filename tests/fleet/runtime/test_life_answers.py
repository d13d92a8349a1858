"""Whatever happens in a fleet's life, its boards answer about as well as a random forest on the lessons that count."""

import numpy as np
import pytest

from tests.fleet.health import assert_only_warns_of
from tests.fleet.school import GivenSchool, School, table_of

MARGIN = 10
BOARDS = 4
KEEP = 160
CORRECTING = {"correct", "correct_once", "learn_elsewhere"}  # Later bursts can wear a correction away.


class Life:
    """Each event ends with all running boards in reach of each other."""

    def __init__(self, school):
        self.school, self.draw = school, school.draw
        self.unnamed = [label for label in range(school.table.labels.max() + 1) if label not in school.classes]

    def anyone(self):
        return self.draw.choice(self.school.running())

    def teach(self):
        school = self.school
        classes = self.draw.sample(school.classes, max(2, len(school.classes) // 2))
        school.teach(self.anyone(), [row for label in classes for row in school.pick(12, [label])])

    def correct(self):
        board = self.anyone()
        self.school.teach(board, self.school.mistakes(board, 3))

    def correct_once(self):
        """However many lessons the fleet has, all boards obey a single one."""
        school, board = self.school, self.anyone()
        rows = school.mistakes(board, 1)
        school.teach(board, rows)
        school.settle()
        for other in school.running():
            assert list(school.answers(other, school.table.rows[rows])) == list(school.table.labels[rows])

    def teach_everyone(self):
        """Each board gets a few rows of all classes, and they are no corrections."""
        for board in self.school.running():
            self.school.teach(board, self.school.pick(25))

    def fill_all_stores(self):
        """The last board stays untaught."""
        for board in self.school.running()[:-1]:
            self.school.teach(board, self.school.pick(KEEP))

    def unplug_teacher(self):
        running = self.school.running()
        if len(running) > 2:
            self.school.stop(max(running, key=lambda board: len(self.school.lessons[board])))

    def restart(self):
        self.school.start(self.draw.randrange(BOARDS))

    def erase(self):
        """The lessons still count, since the other boards' weights have them."""
        board = self.anyone()
        self.school.house.say("erase", board)
        self.school.start(board)

    def undo_a_wrong_lesson(self):
        school, board = self.school, self.anyone()
        right, wrong = self.draw.sample(school.taught_classes(), 2)
        if rows := school.pick(1, [right]):
            school.teach(board, rows, as_class=wrong)
            school.settle()
            school.house.say("undo", board)

    def learn_elsewhere(self):
        board = self.anyone()
        self.school.house.say("group", board, 1)
        for _ in range(3):
            self.school.teach(board, self.school.mistakes(board, 2))
            self.school.house.run(35_000)
        self.school.house.say("group", board, 0)
        self.school.settle()

    def add_class(self):
        if self.unnamed:
            names = list(self.school.classes)
            names.insert(self.draw.randrange(len(names) + 1), self.unnamed.pop())
            self.school.build(names)
            for board in self.school.running():
                self.school.start(board)

    def teach_one_class_and_leave(self):
        """As a fleet's first lessons, these start no burst, so only their outline can keep them."""
        school, board = self.school, self.anyone()
        school.teach(board, school.pick(20, [school.classes[0]]))
        school.settle()
        school.stop(board)
        school.teach(self.anyone(), [row for label in school.classes[1:3] for row in school.pick(15, [label])])

    def undo_the_only_lesson(self):
        school, board = self.school, self.anyone()
        rows = school.pick(1, [school.classes[0]])
        asked = school.table.rows[rows + school.pick(100)]
        before = list(school.answers(board, asked))
        school.teach(board, rows, as_class=school.classes[1])
        school.settle()
        school.house.say("undo", board)
        school.settle()
        assert all(list(school.answers(other, asked)) == before for other in school.running())

    def forget_a_bad_teacher(self):
        school = self.school
        if pupils := [board for board in school.running() if not school.lessons[board]]:
            right, wrong = self.draw.sample(school.taught_classes(), 2)
            school.teach(pupils[0], school.pick(30, [right]), as_class=wrong)
            school.settle()
            school.house.say("forget", self.anyone(), school.numbers[pupils[0]])

    def fill_a_store(self):
        """The lessons that count are those which the store has kept."""
        school, board = self.school, self.school.running()[0]
        rows = range(len(school.table.labels))
        for _ in range(2 * KEEP // 80):  # A small class takes longer to renew its samples.
            school.teach(board, school.pick(80))
            school.unused = self.draw.sample(rows, len(rows))
        kept = {features for _, features in school.house.samples(board)[0]}
        school.lessons[board] = [row for row in rows if school.table.rows[row].tobytes() in kept]

    def move_the_sensor(self):
        """Each class now looks as another one did, and the only teacher is taught again."""
        school, table = self.school, self.school.table
        moved = np.arange(table.labels.max() + 1)
        moved[school.classes] = np.roll(school.classes, 1)
        school.table = table._replace(labels=moved[table.labels], test_labels=moved[table.test_labels])
        self.fill_a_store()

    def teach_one_row(self):
        self.school.teach(self.anyone(), self.school.pick(1, self.school.taught_classes()))

    def live(self, opening, count):
        events = ["teach", "correct", "unplug_teacher"] * 2
        events += ["restart", "erase", "undo_a_wrong_lesson", "learn_elsewhere", "add_class"]
        story = []
        for event in [*opening, *self.draw.sample(events, count)]:
            story.append(event)
            getattr(self, event)()
            self.school.settle()
            if self.school.taught_classes():
                percents = [self.school.percent(board) for board in self.school.running()]
                assert min(percents) >= self.school.forest_percent() - MARGIN, (percents, story)
        assert not self.school.troubles(), story
        expected = ["is no longer obeyed"] if CORRECTING.intersection(story) else []
        assert_only_warns_of(self.school.house.runs, *expected)


def seeds(always, in_all):
    slow = (pytest.param(seed, marks=pytest.mark.slow) for seed in range(always, in_all))
    return pytest.mark.parametrize("seed", [*range(always), *slow])


pytestmark = pytest.mark.long
both_tables = pytest.mark.parametrize(("name", "classes"), [("digits", range(8)), ("wine", range(3))])
OPENINGS = {
    "one class": ["teach_one_class_and_leave"],
    "bad teacher": ["undo_the_only_lesson", "teach", "unplug_teacher", "forget_a_bad_teacher"],
    "moved sensor": ["fill_a_store", "move_the_sensor", "unplug_teacher", "teach_one_row"],
}


@seeds(1, 6)
@both_tables
def test_the_answers_of_a_whole_life(name, classes, seed, tmp_path):
    with School(tmp_path, table_of(name, by_range=seed % 2 == 1), BOARDS, seed, classes=classes) as school:
        Life(school).live(["teach", "unplug_teacher"], 9)


@seeds(1, 3)
@both_tables
@pytest.mark.parametrize("opening", OPENINGS)
def test_a_life_that_begins_with(opening, name, classes, seed, tmp_path):
    table = table_of(name, by_range=seed % 2 == 1)
    with School(tmp_path, table, 6, seed, classes=classes, options=[f"fleet.keep={KEEP}"]) as school:
        Life(school).live(OPENINGS[opening], 3)


@seeds(1, 4)
def test_a_full_fleet_obeys_single_corrections(seed, tmp_path):
    with School(tmp_path, table_of("digits"), BOARDS, seed, options=[f"fleet.keep={KEEP}"]) as school:
        Life(school).live(["fill_all_stores", "correct_once", "restart", "correct_once", "correct_once"], 2)


@pytest.mark.parametrize("teachers", [8, *(pytest.param(count, marks=pytest.mark.slow) for count in (12, 16))])
def test_the_answers_of_a_crowd(teachers, tmp_path):
    with School(tmp_path, table_of("digits"), teachers, seed=teachers, classes=range(8)) as school:
        Life(school).live(["teach_everyone", "correct_once", "unplug_teacher"], 2)


def test_a_life_that_begins_with_given_weights(tmp_path):
    with GivenSchool(tmp_path, BOARDS, is_outlined=True) as school:
        Life(school).live(OPENINGS["bad teacher"], 3)
