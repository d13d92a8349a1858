"""Whatever happens in a fleet's life, its boards answer about as well as a random forest on the lessons that count."""

import pytest

from tests.fleet.school import School, table_of

MARGIN = 10
BOARDS = 4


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

    def live(self, count):
        events = [self.teach, self.correct, self.unplug_teacher] * 2
        events += [self.restart, self.erase, self.undo_a_wrong_lesson, self.learn_elsewhere, self.add_class]
        story = []
        for event in [self.teach, self.unplug_teacher, *self.draw.sample(events, count)]:
            story.append(event.__name__)
            event()
            self.school.settle()
            percents = [self.school.percent(board) for board in self.school.running()]
            assert min(percents) >= self.school.forest_percent() - MARGIN, (percents, story)
        assert not self.school.troubles() and not self.school.said("lack it"), story


@pytest.mark.long
@pytest.mark.parametrize("seed", [0, 1, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(2, 7))])
@pytest.mark.parametrize(("name", "classes"), [("digits", range(8)), ("wine", range(3))])
def test_the_answers_of_a_whole_life(name, classes, seed, tmp_path):
    with School(tmp_path, table_of(name, by_range=seed % 2 == 1), BOARDS, seed, classes=classes) as school:
        Life(school).live(9)
