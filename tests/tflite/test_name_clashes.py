"""Two exports with the same name never take each other's place in a program."""

from __future__ import annotations

import re
import shutil
import subprocess

import pytest

import gossamer as gs
from gossamer.codegen.formats.write import write
from gossamer.codegen.ir import DType, Options
from tests.messages import mentions
from tests.tflite.single import one_operator, plain
from tests.tflite.test_package import run_example

MAIN = '#include "model.h"\nint main(void) { float x = 2.5f, y; model_invoke(&x, &y, 0); return (int)y; }\n'

pytestmark = pytest.mark.skipif(not shutil.which("make"), reason="make is not installed")


def network(kind):
    x, y = (plain(name, (1, 1), DType.FLOAT32) for name in "xy")
    return write(one_operator(kind, [x], y, Options()))


def library(folder, model, main=MAIN, **options):
    """Export a model, and compile it into lib.a and its caller into main.o."""
    gs.export(model, out=folder, **options)
    sources = folder / "src" if "package" in options else folder
    compiler = ["cc", "-O2", "-ffunction-sections", "-fdata-sections", f"-I{sources}", "-c"]
    subprocess.run([*compiler, *sources.rglob("*.c")], cwd=folder, check=True)
    subprocess.run(["ar", "rcs", "lib.a", *folder.glob("*.o")], cwd=folder, check=True)
    subprocess.run([*compiler, "-xc", "-", "-o", "main.o"], input=main.encode(), cwd=folder, check=True)


def outcome(folder, words):
    """Return the linker's complaint, or else the program's exit code."""
    done = subprocess.run(["cc", "-Wl,--gc-sections", *words.split()], cwd=folder, capture_output=True, text=True)
    return done.stderr if done.returncode else subprocess.run([folder / "a.out"]).returncode


@pytest.mark.long
@pytest.mark.parametrize("options", [{"with_core": True}, {"package": "esp-idf"}, {"package": "arduino"}])
def test_static_libraries_give_the_right_network_or_a_link_error(options, tmp_path):
    library(tmp_path / "down", network("FLOOR"), **options)
    library(tmp_path / "up", network("CEIL"), **options)
    assert outcome(tmp_path, "down/main.o down/lib.a up/lib.a") == 2
    assert mentions(outcome(tmp_path, "up/main.o down/lib.a up/lib.a"), "multiple definition", "model_invoke")
    assert outcome(tmp_path, "down/main.o up/lib.a") == 3  # A caller need not be compiled again for a new model.
    if options.get("package") == "esp-idf":  # There, the first component's header can hide the second's.
        (flag,) = re.findall(r'INTERFACE "(.*)"', (tmp_path / "up/CMakeLists.txt").read_text())
        assert "multiple definition" in outcome(tmp_path, f"down/main.o down/lib.a up/lib.a {flag}")


@pytest.mark.long
def test_forests_clash_in_the_same_way(tmp_path):
    tree = pytest.importorskip("sklearn.tree")
    main = '#include "model.h"\nint main(void) { float x = 0; return model_predict(&x); }\n'
    for name, classes in (("a", [1, 0]), ("b", [0, 1])):
        library(tmp_path / name, tree.DecisionTreeClassifier().fit([[0], [1]], classes), main)
    assert outcome(tmp_path, "a/main.o a/lib.a b/lib.a") == 1
    assert "multiple definition" in outcome(tmp_path, "b/main.o a/lib.a b/lib.a")


@pytest.mark.long
def test_the_export_warns_of_a_neighbour_with_the_same_name(tmp_path):
    assert not gs.export(network("FLOOR"), out=tmp_path / "gestures", package="esp-idf").warnings
    assert not gs.export(network("CEIL"), out=tmp_path / "named", package="esp-idf", name="named").warnings
    assert mentions(gs.export(network("CEIL"), out=tmp_path / "b", package="esp-idf").warnings, "gestures", "--name")


@pytest.mark.long(after=1)
@pytest.mark.parametrize("name", ["features", "alloca"])
def test_a_package_named_like_a_header_of_the_c_library(name, tmp_path):
    done = gs.export(network("CEIL"), out=tmp_path / name, package="esp-idf", name=name)
    assert mentions(done.warnings, f"{name}.h", "-iquote", "--name")
    assert "check: passed" in run_example(tmp_path / name).stdout
