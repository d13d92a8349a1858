"""The C of rules keeps the names of constants, the docstrings and the comments, and none of them changes the code."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import numpy as np
import pytest

from gossamer.native.flags import NODE_FOLDERS
from gossamer.rules import Program, c_source, load
from tests.rules.native import WARNINGS, Native

EXPLAINED = '''
from gossamer.rules import *

LIMIT = 3
SIZE_MAX = -0.25  # <stdint.h> has a macro of this name.
YES = True

class Mine(Rules):
    """Count the rounds."""

    limit = 7
    step = option(u32, 1)
    seen = kept(u32)  # The rounds so far.
    is_late = kept(bool)

    def see_loss(self, loss):
        """Count one round.

        The loss does not matter.
        """
        # A whole line
        # and another.
        POLICY_LIMIT = LIMIT + self.step  # The end of a line.
        self.seen += POLICY_LIMIT * self.limit
        self.is_late = YES

    def own_weight(self, others):
        # This comment names the node, which the code does not use.
        return others * SIZE_MAX + others * f32(LIMIT)
'''
BARE = """
from gossamer.rules import *

QUARTER = -0.25

class Mine(Rules):
    step = option(u32, 1)
    seen = kept(u32)
    is_late = kept(bool)

    def see_loss(self, loss):
        POLICY_LIMIT = 3 + self.step
        self.seen += POLICY_LIMIT * 7
        self.is_late = True

    def own_weight(self, others):
        return others * QUARTER + others * 3.0
"""


def program(folder: Path, text: str, *, run: bool = True) -> Program:
    (folder / "mine.py").write_text(text, "utf-8")
    return load("mine.py:Mine", folder, run=run)


def test_constants_keep_their_names(tmp_path: Path) -> None:
    lines = [line.strip() for line in c_source(program(tmp_path, EXPLAINED), None).splitlines()]
    assert [line for line in lines if line.startswith("#define")] == [
        "#define POLICY_STEP_AT 0",
        "#define POLICY_LIMIT INT64_C(3)",
        "#define POLICY_LIMIT_ INT64_C(7)",
        "#define POLICY_YES true",
        "#define POLICY_SIZE_MAX (-0.25f)",
        "#define POLICY_LIMIT__ 3.0f",
    ]
    assert "const uint32_t step = node->options[POLICY_STEP_AT];" in lines
    assert "return others * POLICY_SIZE_MAX + others * POLICY_LIMIT__;" in lines


def test_docstrings_and_comments_stand_above_what_they_describe(tmp_path: Path) -> None:
    text = c_source(program(tmp_path, EXPLAINED), None)
    assert "/* Count the rounds. */\n" in text
    assert "    /* The rounds so far. */\n    uint32_t seen;\n    uint32_t is_late;\n" in text
    assert "/* Count one round.\n\n   The loss does not matter. */\nstatic void policy_see_loss(" in text
    assert "    /* A whole line\n       and another.\n       The end of a line. */\n    int64_t my_POLICY_LIMIT" in text


def test_the_c_is_the_same_after_the_class_ran_as_python(tmp_path: Path) -> None:
    """Running a class rewrites its syntax tree, from which the names and the docstrings come."""
    mine = program(tmp_path, EXPLAINED)
    before = c_source(mine, None)
    mine.node({"step": 1}, nodes=2, peers=1, parameters=1, rounds=1, seed=0, id=0).call("see_loss", 1.0)
    assert c_source(mine, None) == before == c_source(program(tmp_path, EXPLAINED, run=False), None)


def test_names_and_comments_do_not_change_the_hash(tmp_path: Path) -> None:
    assert program(tmp_path, EXPLAINED).hash == program(tmp_path, BARE).hash


@pytest.mark.long
@pytest.mark.parametrize("compiler", ["gcc", "clang"])
def test_named_constants_have_their_values_in_c(compiler: str, tmp_path: Path) -> None:
    if not shutil.which(compiler):
        pytest.skip(f"no {compiler} here")
    weights = np.zeros(10, np.float32)
    native = Native([program(tmp_path, EXPLAINED)], tmp_path, ["-O1"], compiler)
    native.open(0, [2], [16, 4, 3, 30, 1, 10, 7], 5, weights, weights)
    native.lib.bench_see_loss(0, 1.0, 1.0)
    assert np.frombuffer(native.kept(), np.uint32).tolist() == [(3 + 2) * 7, 1]
    assert native.lib.bench_own_weight(0, 4.0) == -1 + 12


@pytest.mark.long(after=1)
@pytest.mark.parametrize("compiler", ["gcc", "clang"])
def test_no_text_gets_out_of_its_comment(compiler: str, tmp_path: Path) -> None:
    if not shutil.which(compiler):
        pytest.skip(f"no {compiler} here")
    texts = ["*/ out /* in", "**//**/", "/ a *", "*\\\n/ out", "*\\ \r/ out", "a ??/\n???/", "a \0 \u202e b \\"]
    methods = [f"    def f{number}(self) -> None:\n        {text!r}\n" for number, text in enumerate(texts)]
    calls = [f"        self.f{number}()  # */ out /* ??/\n" for number in range(len(texts))]
    text = "from gossamer.rules import *\nclass Mine(Rules):\n    '*/ out'\n    def share(self):\n"
    source = tmp_path / "rules.c"
    source.write_text(c_source(program(tmp_path, "".join([text, *calls, *methods]), run=False), None), "utf-8")
    command = [
        compiler,
        "-std=c11",
        "-fsyntax-only",
        *WARNINGS,
        *(f"-I{folder}" for folder in NODE_FOLDERS),
        str(source),
    ]
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
