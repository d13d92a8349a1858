"""What the text of a rule class shows about its receivers and the number of its messages."""

import textwrap

import pytest

from gossamer.rules import load

CLASS = """from gossamer.rules import Rules, option, scratch, u16, u32


class Some(Rules):
    copies = option(u32, 3)
    chosen = scratch(u16, "peers")

    def twice(self):
        self.send(0)
        self.send(0)

    def share(self):
        number = self.pack(1.0)
{}
"""
TO_ALL = "for place in range(self.peers):\n    self.send(place)"


@pytest.mark.parametrize(
    ("body", "is_to_all", "most"),
    [
        ("pass", False, 0),
        ("self.send(self.round % self.peers)", False, 1),
        (TO_ALL, True, 5),
        ("for place in range(self.peers):\n    self.send(place, number)", True, 5),
        ("for place in range(self.peers):\n    self.send(place, place)", False, 5),
        ("for place in range(self.peers):\n    self.send(number)", False, 5),
        ("for place in range(1, self.peers):\n    self.send(place)", False, 5),
        ("for place in range(self.copies):\n    self.send(place)", False, 3),
        ("for place in range(self.peers):\n    self.pack(1.0)\n    self.send(place)", False, 5),
        ("for place in range(self.peers):\n    if place != 1:\n        self.send(place)", False, 5),
        (f"{TO_ALL}\nself.send(0)", False, 6),
        ("for _ in range(2):\n" + textwrap.indent(TO_ALL, "    "), True, 10),
        ("if self.round > 2:\n    self.send(0)\nelse:\n    self.twice()", False, 2),
        ("for _ in range(self.copies):\n    self.twice()", False, 6),
        ("for k in range(self.choose(self.copies, self.chosen)):\n    self.send(self.chosen[k])", False, 3),
        ("for k in range(self.choose(9, self.chosen)):\n    self.send(self.chosen[k])", False, 5),
        ("for _ in range(self.round):\n    self.send(0)", False, None),
        ("while number < 3:\n    number += 1\n    self.send(0)", False, None),
        ("while number < 3:\n    number += 1\nself.send(0)", False, 1),
    ],
)
def test_a_class_sends_to_all_only_in_plain_loops_and_its_sends_are_bounded(body, is_to_all, most, tmp_path):
    (tmp_path / "some.py").write_text(CLASS.format(textwrap.indent(body, 8 * " ")))
    program = load("some.py:Some", tmp_path)
    assert (program.needs["sends_to_all"], program.most_sends({"copies": 3}, 5)) == (is_to_all, most)
