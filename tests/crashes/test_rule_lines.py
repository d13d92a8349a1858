"""The `#line` directives that lead from a rule's C to its Python."""

import re

from gossamer.rules import c_source, load

RULE = """\
from gossamer.rules import Rules


class Mine(Rules):
    def share(self):
        self.pack(1.0)
        if self.round == 101:
            self.send(102)
        elif self.round == 103:
            for _ in range(104):
                self.send(105)
        self.send(106)

    def message_weight(self, field):
        return 107.0
"""


def places(code):
    """Yield each line of C with the file and the line that a compiler gives it."""
    file, number = "rules.c", 1
    for line in code.split("\n"):
        if directive := re.fullmatch(r'#line (\d+) "(.*)"', line):
            file, number = directive[2], int(directive[1])
        else:
            yield line, file, number
            number += 1


def test_each_statement_has_its_line_and_the_code_is_the_same(tmp_path):
    (tmp_path / "node.py").write_text(RULE)  # The name must not count as a use of the argument `node`.
    program = load("node.py:Mine", tmp_path)
    code = c_source(program, None, marks_lines=True)
    assert "\n".join(line for line, _, _ in places(code)) == c_source(program, None)
    found = {(mark, *place) for line, *place in places(code) for mark in re.findall(r"\b(10\d)(?:u|\.0f)", line)}
    lines = {"101": 7, "102": 8, "103": 9, "104": 10, "105": 11, "106": 12, "107": 15}
    assert found == {(mark, "node.py", number) for mark, number in lines.items()}
    table = "const gs_rules_t gs_rules = {"
    assert (table, "rules.c", code.split("\n").index(table) + 1) in places(code)
