"""A rule file inherits from built-in methods and schedules, and its copy keeps them as they were."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.experiment import assumed_by, load_experiment
from gossamer.experiment.idle.classes import method_of
from gossamer.rules import RulesError, RulesFaultError, as_file, c_source, library, load, methods, schedules
from gossamer.rules.methods import METHODS, FedProx, source_of
from gossamer.rules.program import addition_of
from gossamer.rules.reading import modules
from tests.rules.copies import EXPERIMENT, copied, only_read, project

CHILD = """from gossamer.rules.methods import FedProx

class Mine(FedProx):
    def own_weight(self, others):
        return 0.9 - others
"""
MU = "self.mu * (self.w[i] - self.start[i])"
FACTS = {"nodes": 5, "peers": 4, "parameters": 100, "rounds": 10}
PARENT = '''"""A parent, by Müller \\N{EM DASH} with backslashes."""
from gossamer.rules import Rules, scratch, f32
import numpy as np
THIRD = np.mean([0, 0, 1])
class Earlier(Rules):
    few = scratch(f32, 2)
    def share(self):
        self.pack(THIRD)
        self.send(0)
    def see_loss(self, loss):
        self.few[self.round] = loss
    def most_messages(self):
        return 7 // (self.peers - 1)
    def helper(self):
        return len(np.zeros(3))
'''


@pytest.mark.long
@pytest.mark.parametrize("name", METHODS)
def test_every_method_can_be_a_parent(name, tmp_path):
    parent, cls = load(source_of(name)), METHODS[name].partition(":")[2]
    copy = copied_class(tmp_path, f"from gossamer.rules.methods import {cls}\nclass Mine({cls}):\n    pass\n")
    assert (copy.hash, copy.options, assumed_by(copy)) == (parent.hash, parent.options, assumed_by(parent))
    assert copy.plan(copy.values({}, 10), **FACTS) == parent.plan(parent.values({}, 10), **FACTS)
    assert getattr(copy.read.cls, "policy_defaults", ()) == getattr(parent.read.cls, "policy_defaults", ())
    assert c_source(copy, None) == c_source(load("mine.py:Mine", tmp_path), None) and not copy.warnings


def copied_class(folder, text):
    (folder / "mine.py").write_text(text)
    (folder / "kept").mkdir()
    (folder / "kept" / "mine.py").write_text(text + addition_of(load("mine.py:Mine", folder)))
    return only_read(folder / "kept" / "mine.py")


def test_the_packages_have_only_their_classes():
    assert methods.Dfa.__module__ == "gossamer.rules.methods.dfa"
    assert not any(hasattr(schedules, name) for name in ("FedProx", "Ada", "Rules"))


@pytest.fixture
def earlier(tmp_path, monkeypatch):
    """Install the method `Earlier`, and return what removes it again."""
    folder = tmp_path / "installed"
    folder.mkdir()
    (folder / "earlier.py").write_text(PARENT, "utf-8")
    files = library.installed_files
    with monkeypatch.context() as patch:
        patch.setattr(methods, "__path__", [*methods.__path__, str(folder)])
        for module in (library, modules):
            more = {"gossamer.rules.methods.earlier": folder / "earlier.py"}
            patch.setattr(module, "installed_files", lambda package, more=more: files(package) | more)

        def remove():
            patch.undo()
            sys.modules.pop("gossamer.rules.methods.earlier", None)
            vars(methods).pop("earlier", None)

        yield remove
        remove()


@pytest.mark.parametrize(
    ("line", "base"),
    [
        ("from gossamer.rules.methods import Earlier", "Earlier"),
        ("from gossamer.rules.methods import Earlier as Mine", "Mine"),
        ("from gossamer.rules.methods.earlier import Earlier", "Earlier"),
        ("from gossamer.rules.methods.earlier import *", "Earlier"),
        ("from gossamer.rules.methods import earlier", "earlier.Earlier"),
        ("from gossamer.rules import methods", "methods.Earlier"),
        ("import gossamer.rules.methods as m", "m.Earlier"),
        ("import gossamer.rules.methods.earlier", "gossamer.rules.methods.earlier.Earlier"),
    ],
)
def test_a_copy_outlives_its_parent_however_it_imports_it(line, base, earlier, tmp_path):
    text = f"{line}\nfrom gossamer.rules import option, u32\nclass Mine({base}):\n    k = option(u32, 2)\n"
    copy = copied(tmp_path, f"{text}import pathlib\npathlib.Path(__file__).with_name('ran').touch()\n")
    first = load("mine.py:Mine", tmp_path)
    earlier()
    assert c_source(only_read(copy), None) == c_source(first, None) and not copy.with_name("ran").exists()
    assert c_source(load(f"{copy}:Mine"), None) == c_source(first, None) and copy.with_name("ran").exists()


def test_mistakes_name_the_file_that_has_them(earlier, tmp_path):
    text = (
        "from gossamer.rules.methods import Earlier\nclass Mine(Earlier):\n    def begin_round(self):\n        pass\n"
    )
    text += "class Other(Earlier):\n    def largest_part(self):\n        return self.helper()\n"
    copy = copied(tmp_path, text)
    first = load("mine.py:Mine", tmp_path)
    with pytest.raises(RulesError, match=r"^earlier\.py:13: most_messages ends with ZeroDivisionError"):
        first.plan({}, **FACTS | {"peers": 1})
    earlier()
    with pytest.raises(RulesError, match=r"^earlier\.py:15: this needs .*kept\n +return len\(np.zeros\(3\)\)"):
        only_read(copy, "Other").plan({}, **FACTS)
    for program in (first, only_read(copy)):
        node = program.node({}, **FACTS, seed=1, id=0)
        node.begin(round=2)
        with pytest.raises(RulesFaultError, match=r"^earlier\.py:11: "):
            node.call("see_loss", 0.5)
        assert '"earlier.py:11"' in c_source(program, None)
    with pytest.raises(RulesError, match=r"^wrong\.py:5: "):
        (tmp_path / "wrong.py").write_text(CHILD.replace("0.9", "nothing"))
        only_read(tmp_path / "wrong.py")


def test_a_child_can_build_on_the_plans_of_its_parent(tmp_path):
    text = """from gossamer.rules.methods import Steady
class Mine(Steady):
    def most_messages(self):
        return super().most_messages() + Steady.most_messages(self)
    def largest_part(self):
        return super().largest_part() - 1
"""
    programs = copied_class(tmp_path, text), load(source_of("steady"))
    child, parent = (one.plan(one.values({}, 10), **FACTS) for one in programs)
    assert (child.messages, child.largest_part) == (2 * parent.messages, parent.largest_part - 1)


def test_a_child_may_have_the_name_of_a_parent_without_methods(tmp_path):
    text = "from gossamer.rules import methods\nclass Dfa(methods.Dfa):\n    pass\nMine = Dfa\n"
    assert c_source(copied_class(tmp_path, text), None) == c_source(load("mine.py:Mine", tmp_path), None)


@pytest.mark.long
@pytest.mark.parametrize(
    ("parent", "options"),
    [
        ("AdaStair", "milestones = [0.25, 0.5]\nstair_factor = 3.0"),
        ("AdaLoss", "patience = [0.05]\nreference = BEST"),
        ("Cosine", ""),
    ],
)
def test_a_child_of_a_schedule_gives_its_rates(parent, options, tmp_path):
    text = f"from gossamer.rules.schedules import {parent}\nfrom gossamer.rules import f32, kept\n"
    text += f"class Mine({parent}):\n    seen = kept(f32)\n"
    text += (
        f"    def {'begin_round(self)' if parent == 'AdaLoss' else 'see_loss(self, loss)'}:\n        self.seen += 1.0\n"
    )
    (tmp_path / "mine.py").write_text(text)
    runs = []
    for name in (parent.lower(), "mine.py:Mine"):
        tables = EXPERIMENT.replace("mine.py:Mine", "dpsgd").replace("rounds = 4", "rounds = 12")
        tables = tables.replace("lr = 0.1", "lr = 3.0")
        own = options.replace("BEST", "1" if runs else '"best"')
        (tmp_path / "own.toml").write_text(f'{tables}[schedule]\npolicy = "{name}"\n{own}\n')
        runs.append(gs.run(tmp_path / "own.toml", engine="numpy", out=tmp_path / str(len(runs)), show=False))
    runs.append(gs.run(tmp_path / "1" / "experiment.toml", engine="numpy", out=tmp_path / "2", show=False))
    assert len(np.unique(runs[0].columns["lr"])) > 1
    assert all(run.columns["lr"].tobytes() == runs[0].columns["lr"].tobytes() for run in runs)


@pytest.mark.long
def test_only_an_unchanged_dp_gaussian_has_its_epsilon(tmp_path):
    pytest.importorskip("dp_accounting")
    text = "from gossamer.rules import methods\nclass DpGaussian(methods.DpGaussian):\n    {}\nMine = DpGaussian\n"
    (warning,) = load_experiment(project(tmp_path, text.format("pass"))).warnings()
    assert "epsilon = " in warning
    changed = load_experiment(project(tmp_path, text.format("def privatize(self): pass")))
    (warning,) = (one for one in changed.warnings() if "protects nobody" in one)
    assert "epsilon = " not in warning and "does not cover a changed class" in warning and method_of(changed) is None


def test_a_class_from_a_notebook_imports_its_parent(tmp_path):
    class Mine(FedProx):
        def own_weight(self, others):
            return 0.9 - others

    other = type("FedProx", (FedProx,), {"mu": gs.rules.option(gs.rules.f32, 0.25, low=0.0), "assumes": ("tree",)})
    for cls in (Mine, other):
        (tmp_path / "cell.py").write_text(text := as_file(cls))
        written = load(f"cell.py:{cls.__name__}", tmp_path)
        assert "def share" not in text and (written.hash, written.options) == (load(cls).hash, load(cls).options)
    assert (written.options[0].value, assumed_by(written)) == (0.25, ("tree",))
    assert "class FedProx(" in as_file(FedProx)


class Release:
    """A copy of the package, whose built-in methods can be changed."""

    def __init__(self, folder: Path) -> None:
        real = Path(gs.__file__).parent
        self.folder, package = folder, folder / "release" / "gossamer"
        shutil.copytree(real / "rules", package / "rules", ignore=shutil.ignore_patterns("__pycache__"))
        for entry in [*real.iterdir(), *real.parent.glob("firmware")]:
            if entry.name not in ("rules", "__pycache__"):
                ((package if entry.parent == real else package.parent) / entry.name).symlink_to(entry)
        self.methods = package / "rules" / "methods"

    def run(self, *arguments: str, status: int = 0) -> str:
        environment = os.environ | {"PYTHONPATH": str(self.folder / "release"), "PYTHONDONTWRITEBYTECODE": "1"}
        code = "import sys; from gossamer.cli import main; sys.exit(main(sys.argv[1:]))"
        command = [sys.executable, "-c", code, "run", *arguments, "--engine", "numpy"]
        done = subprocess.run(command, cwd=self.folder, env=environment, capture_output=True, text=True, check=False)
        assert bool(done.returncode) == bool(status), done.stdout + done.stderr
        return done.stderr


BASE = """from gossamer.rules import Rules, f32, option
class Mixing(Rules):
    def share(self):
        self.pack(1.0)
        self.send(0)
    def message_weight(self, field):
        return 0.25
"""
METHOD = f"""from gossamer.rules import f32, option
from gossamer.rules.methods.mixing import Mixing
class FedProx(Mixing):
    mu = option(f32, 0.1)
    def see_gradient(self):
        for i in range(self.parameters):
            self.gradient[i] += {MU}
"""


@pytest.mark.long
@pytest.mark.parametrize("name", ["mine.py:Mine", "fedprox"])
def test_a_run_repeats_and_resumes_after_a_release_has_changed_its_grandparent(name, tmp_path):
    def weights(run):
        return (tmp_path / run / "weights.npy").read_bytes()

    release, policy = Release(tmp_path), ("--set", f"policy.name={name}")
    (release.methods / "mixing.py").write_text(BASE)
    (release.methods / "fedprox.py").write_text(METHOD)
    project(tmp_path, CHILD)
    release.run("own.toml", *policy, "--out", "whole")
    release.run("own.toml", *policy, "--out", "half", "--set", "experiment.rounds=2")
    (release.methods / "mixing.py").write_text(BASE.replace("0.25", "self.k") + "    k = option(f32, 0.125)\n")
    release.run("own.toml", *policy, "--out", "new")
    release.run("whole/experiment.toml", "--out", "again")
    if name != "fedprox":
        (tmp_path / "mine.py").write_text(CHILD.replace("0.9", "0.8"))
        assert "policy.name" in release.run("own.toml", "--out", "half", "--resume", status=1)
        (tmp_path / "mine.py").write_text(CHILD)
    release.run("own.toml", *policy, "--out", "half", "--resume")
    assert weights("whole") == weights("again") == weights("half") != weights("new")
    (copy,) = (tmp_path / "whole").glob("*.py")
    assert copy.read_bytes() == (tmp_path / "again" / copy.name).read_bytes()
