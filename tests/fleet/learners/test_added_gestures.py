"""Boards learn gestures that had no recordings, and keep them through updates, restarts and full stores."""

from contextlib import closing
from itertools import count

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.fleet.folder.folder import FleetFolder
from tests.fleet.sharing import House
from tests.messages import mentions
from tests.new.signals import HEADER, gesture, lines, write

pytestmark = pytest.mark.long


class Wands(House):
    """Two boards with a project's image."""

    def __init__(self, folder):
        super().__init__(folder, sanitize=False)
        self.takes = count(100)
        self.say("checkpoints", 32)
        self.say("tick", 10)

    def upload(self, file):
        library = str(file.with_name("wand_fleet"))
        assert main(["fleet", "build", str(file), "--package=arduino", "-o", library, "--replace"]) == 0
        built = FleetFolder.read(file.with_name("out"))
        self.fleet = built.fleet
        self.install(built.image)
        self.on(0, 1)

    def scene(self, name):
        return np.concatenate([gesture(part, next(self.takes), n) for part, n in (("", 301), (name, 60), ("", 100))])

    def move(self, board, name):
        """Make a gesture, and return the board's answers."""
        counts = np.rint(self.scene(name) * self.fleet.own.traces.counts_per_unit).astype(int)
        return [self.fleet.own.classes[int(event)] for row in counts for event in self.say("sense", board, *row)]

    def lessons(self, board, name, times):
        for _ in range(times):
            self.move(board, name)
            assert self.say("label", board, self.fleet.own.classes.index(name), 3000) == ["0"]
        self.run(120_000)

    def knows(self, board, *names):
        return all(sum(self.move(board, name) == [name] for _ in range(5)) >= 4 for name in names)


def test_one_recorded_gesture_gains_a_spare_and_an_appended_one(tmp_path, capfd):
    log = np.concatenate([gesture(name, take, 60 if name else 150) for take, name in enumerate(["", "poke"] * 10)])
    write(tmp_path / "poke.csv", lines(log, "{time},{row}"), f"ms,{HEADER}")
    file = tmp_path / "wand/fleet.toml"
    options = "--from=arduino", "--spare=wave", "--network=narrow"
    assert main(["new", str(file.parent), str(tmp_path / "poke.csv"), *options]) == 0
    assert "warning: boards" not in capfd.readouterr().out
    with closing(Wands(tmp_path)) as wands:
        wands.upload(file)
        assert wands.knows(1, "poke") and "wave" not in wands.move(1, "wave")
        wands.lessons(0, "wave", 5)
        assert wands.knows(1, "poke", "wave")

        wands.run(120_000)
        stored = wands.samples(0)[0]
        file.write_text(file.read_text().replace('"wave"]', '"wave", "lift"]').replace(", 3] # f", ", 4] # f"))
        wands.upload(file)
        assert mentions(capfd.readouterr().out, "keep their weights", "keep their samples")
        assert sorted(wands.samples(0)[0]) == sorted(stored) and wands.knows(1, "poke", "wave")

        wands.lessons(0, "poke", 100)
        assert wands.state(0).samples == wands.fleet.own.keep
        wands.lessons(0, "lift", 5)
        wands.say("off", 0)
        wands.on(1)
        assert wands.knows(1, "poke", "wave", "lift")
