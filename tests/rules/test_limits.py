"""Rule files are read as Python reads them, and those beyond a limit get an error with a line."""

from __future__ import annotations

from pathlib import Path

import pytest

from gossamer.rules import Program, RulesError, c_source, load

FACTS = {"nodes": 3, "peers": 2, "parameters": 100, "rounds": 10}
HEAD = "from gossamer.rules import *\nclass Mine(Rules):\n"


def loaded(folder: Path, text: str | bytes, run: bool = True) -> Program:
    (folder / "mine.py").write_bytes(text.encode() if isinstance(text, str) else text)
    return load("mine.py:Mine", folder, run=run)


def weight(program: Program) -> float:
    return float(program.node({}, **FACTS, seed=1, id=0).call("message_weight", 1.0))


def elifs(count: int) -> str:
    branches = "".join(f"        elif field == {count - i}.0: return {i}.0\n" for i in range(count))
    first = "        if field < 0.0: return 0.0\n"
    return f"{HEAD}    def message_weight(self, field):\n{first}{branches}        return 0.0\n"


def terms(count: int) -> str:
    return f"{HEAD}    def message_weight(self, field):\n        return {' + '.join(['field'] * count)}\n"


def helpers(depth: int, body: str, entry: str = "return self.h0(field)") -> str:
    methods = [f"    def h{i}(self, x: f32) -> f32: return {body.format(i + 1)}\n" for i in range(depth)]
    last = f"    def h{depth}(self, x: f32) -> f32: return x\n"
    return f"{HEAD}    def message_weight(self, field):\n        {entry}\n{''.join(methods)}{last}"


def loops(depth: int, inner: str) -> str:
    heads = "".join(f"{' ' * (8 + i)}for i{i} in range(2):\n" for i in range(depth))
    return f"{HEAD}    def share(self):\n{heads}{' ' * (8 + depth)}{inner}\n"


def chained(depth: int) -> str:
    test = "True"
    for _ in range(depth):
        test = f"(True == {test} == True)"
    return f"{HEAD}    def message_weight(self, field):\n        return 1.0 if {test} else 0.0\n"


TWICE = "self.h{0}(x) + self.h{0}(x)"
IN_A_LOOP = "for i in range(self.parameters): field = self.h0(field)\n        return field"


@pytest.mark.long(after=1)
@pytest.mark.parametrize(
    ("text", "result"),
    [(elifs(200), 199), (terms(390), 390), (helpers(10, TWICE), 1024), (helpers(900, "self.h{}(x) + 1.0"), 901)],
    ids=["elifs", "terms", "calls", "chain"],
)
def test_large_rules_within_the_limits_run(text: str, result: float, tmp_path: Path) -> None:
    program = loaded(tmp_path, text)
    assert weight(program) == result and "message_weight" in c_source(program, None)


@pytest.mark.long(after=1)
@pytest.mark.parametrize(
    ("text", "said"),
    [
        (elifs(450), r"mine.py:40\d: .*is nested more than 400 levels"),
        (elifs(9000), "mine.py:4: .*is nested more than 400 levels"),
        (terms(1000), "mine.py:4: .*is nested more than 400 levels"),
        (terms(100_000), "mine.py:4: .*is nested more than 400 levels"),
        (loops(25, "pass"), r"mine.py:2\d: Python cannot read this: too many statically nested blocks"),
        (helpers(40, TWICE), "mine.py:26: `h21` can make 1,048,574 calls of helpers, and the limit is 1,000,000"),
        (helpers(13, TWICE, IN_A_LOOP), "mine.py:4: each pass through this loop can make 16,383 calls"),
        (helpers(1100, "self.h{}(x)"), "mine.py:1003: .*is more than 1,000 calls deep"),
        (chained(60), "mine.py:3: the class has more than 200,000 names"),
        (terms(1) + "#" * 2**20, "is larger than 1,048,576 bytes"),
        (terms(1) + "\0", "Python cannot read this"),
    ],
    ids=range(11),
)
def test_rules_beyond_a_limit_are_refused(text: str, said: str, tmp_path: Path) -> None:
    with pytest.raises(RulesError, match=said) as caught:
        loaded(tmp_path, text)
    assert len(str(caught.value)) < 600


def test_deep_loops_are_checked_without_doubling(tmp_path: Path) -> None:
    """With 2^19 passes this test would not end; the second class shows that the passes still find mistakes."""
    assert loaded(tmp_path, loops(19, "self.rank()")).ranks
    with pytest.raises(RulesError, match=r"mine\.py:23.*`start`.*no longer"):
        loaded(tmp_path, loops(19, "self.importance[0] = self.start[0]") + "         self.rank()\n")


def test_memory_is_limited_by_the_model(tmp_path: Path) -> None:
    fields = "    few = kept(f32, 0.0, 10)\n    many = kept(f32, 0.0, 100_000_000)\n"
    program = loaded(tmp_path, terms(1).replace(HEAD, HEAD + fields))
    with pytest.raises(RulesError, match=r"mine\.py:4: .*needs 400,000,040 bytes .* is 67,211,264"):
        program.plan({}, **FACTS)
    assert program.plan({}, **FACTS | {"parameters": 1_000_000}).kept == 400_000_040


@pytest.mark.parametrize("run", [True, False])
@pytest.mark.parametrize(
    "content",
    [
        ("# größer\n" + terms(2)).encode("utf-8-sig"),
        ("# coding: latin-1\ngröße = 2\n" + terms(1).replace("return", "return größe *")).encode("latin-1"),
        terms(2).replace("\n", "\r\n").encode(),
        terms(2).replace("\n", "\r").encode(),
        ("# a\x0cb \u2028 c\n" + terms(2)).encode(),
    ],
    ids=["bom", "latin-1", "crlf", "cr", "form feed"],
)
def test_a_file_is_read_as_python_reads_it(content: bytes, run: bool, tmp_path: Path) -> None:
    assert weight(loaded(tmp_path, content, run)) == 2
