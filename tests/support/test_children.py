"""Python's child processes ignore the modules in the current folder, and their own errors are reported."""

import ast
import os
from contextlib import closing
from subprocess import PIPE

import pytest

from gossamer.runs.cores import on_cores
from gossamer.util.children import PythonChild
from tests.project.sources import SOURCES


@pytest.fixture
def users_modules(tmp_path, monkeypatch):
    for name in "random", "pickle", "signal":
        (tmp_path / f"{name}.py").write_text(f"open('imported', 'a').write('{name} '); raise SystemExit(7)")
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("PYTHONSAFEPATH", raising=False)
    return tmp_path


def test_a_child_ignores_modules_in_the_current_folder(users_modules):
    with closing(PythonChild("-c", "import random; print(random.randrange(4, 5))", stdout=PIPE)) as child:
        assert (child.stdout.read().strip(), child.wait()) == (b"4", 0)


@pytest.mark.long(after=1)
@pytest.mark.parametrize("users_setting", [None, "1"])
def test_so_do_the_workers_of_a_study_and_the_environment_stays_the_users(users_setting, users_modules, monkeypatch):
    if users_setting:
        monkeypatch.setenv("PYTHONSAFEPATH", users_setting)
    with on_cores(1) as workers:
        assert list(workers.map(os.getenv, [("PYTHONSAFEPATH",)])) == [(0, users_setting)]
    assert os.getenv("PYTHONSAFEPATH") == users_setting and not (users_modules / "imported").exists()


@pytest.mark.parametrize(
    ("program", "ending"),
    [
        ("raise SystemExit(3)", "ended with status 3"),
        ("import sys; print('x' * 200_000, file=sys.stderr); {}['key']", "ended with status 1: KeyError: 'key'"),
        ("raise ValueError('line 2:\\n\\tno value')", "ended with status 1: ValueError: line 2: no value"),
        ("raise SystemExit('a\\nb\\nc\\nd')", "ended with status 1: b c d"),
    ],
    ids=["silent", "after much output", "two lines", "without a traceback"],
)
def test_the_ending_names_the_childs_error(program, ending):
    with closing(PythonChild("-c", program)) as child:
        assert child.ending() == ending


def test_no_other_module_starts_the_interpreter():
    def starts_it(path):
        text = path.read_text("utf-8")
        nodes = ast.walk(ast.parse(text)) if "sys.executable" in text else ()
        lists = (node.elts for node in nodes if isinstance(node, ast.List | ast.Tuple))
        return any(words and ast.unparse(words[0]) == "sys.executable" for words in lists)

    assert [path.name for path in SOURCES if starts_it(path)] == ["children.py"]
