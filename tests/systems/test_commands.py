"""The commands that must work on Windows, macOS and Arm as on x86-64 Linux. This file needs only Gossamer and pytest.

GOSSAMER_MADE names a folder in which to keep what the commands make. GOSSAMER_MADE_ELSEWHERE names such a folder from
another system; its files must equal ours, and must open here. Without it, the commands run a second time instead.
"""

import contextlib
import fnmatch
import io
import json
import os
import re
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.system import IS_LINUX
from gossamer.util.files import bundled

pytestmark = pytest.mark.long
HOME = "Jürgens 模型"  # no single code page has both
CNN = str(bundled("models") / "zoo/digits_cnn/digits_cnn_int8.tflite")
MAIN = "void app_main(void)\n{"
SHORT = ["--set=experiment.rounds=3", "--set=experiment.nodes=6"]
STUDY = """
[study]
name = "two"
experiment = "digits/experiment.toml"
seeds = [1]
set = { "experiment.rounds" = 2, "experiment.nodes" = 6 }
[[case]]
name = "plain"
[[case]]
name = "lossy: 20 %?"
set = { "link.loss" = 0.2 }
"""
# These hold times, absolute paths, the system's name, a new key, MP3, or cycles, which need the ESP32-S3's compiler.
OWN = (
    *("run.json", "events.jsonl", "*.html", "*.log", "gossamer.cmake", "requirements.txt", "*.pyc"),
    *("constraints.txt", "ci.yml"),  # They name the versions of Python and of its packages.
    *("*.key", "key-fingerprint.txt", "identity*.bin"),
    *("state/*", "fit.json", "review.json"),
)


def run(*words):
    said = io.StringIO()
    with contextlib.redirect_stdout(said):
        assert main(list(words)) == 0, said.getvalue()
    return said.getvalue()


def write(name, text):
    Path(name).write_bytes(text.encode())


def make_runs():
    run("new", "digits")
    for engine in "numpy", "native":
        run("run", "digits/experiment.toml", *SHORT, "--engine", engine, "-o", engine)
    run("compare", "numpy", "native")
    run("new", "rules", "--from", "rules")
    run("run", "rules/experiment.toml", *SHORT, "--engine", "native", "-o", "ruled")
    write("study.toml", STUDY)
    run("study", "study.toml", "--jobs", "1" if IS_LINUX else "2", "-o", "study")  # a worker starts slowly in QEMU


def use_runs():
    run("new", "again")
    run("run", "again/experiment.toml", *SHORT, "--set=experiment.name=digits", "--engine=numpy", "-o", "here")
    run("compare", "numpy", "native", "here")
    run("run", "ruled/experiment.toml", "--engine", "native", "-o", "ruled-here")
    run("compare", "ruled", "ruled-here")
    run("report", "ruled")
    with contextlib.redirect_stderr(io.StringIO()) as said:
        run("study", "study.toml", "-o", "study")
    assert "2 of them cached" in said.getvalue()


def make_models():
    from gossamer.codegen.formats.write import write as write_tflite
    from gossamer.codegen.ir import Activation, ConvOptions, DType, Tensor
    from gossamer.codegen.passes import shapes
    from gossamer.extras.backbones.layers import Layers

    draw, net = np.random.default_rng(0), Layers(Tensor("x", (1, 6, 6, 2), DType.FLOAT32))
    x = net.source
    for shape, activation in ((8, 3, 3, 2), Activation.RELU), ((4, 1, 1, 8), Activation.NONE):
        constants = [net.constant(draw.integers(-64, 64, size) / 64, DType.FLOAT32) for size in (shape, shape[:1])]
        x = net.add("CONV_2D", [x, *constants], ConvOptions(activation=activation))
    Path("float.tflite").write_bytes(write_tflite(shapes.infer(net.graph(x))))
    np.savez("samples.npz", x=(draw.integers(-999, 999, (200, 6, 6, 2)) / 999).astype(np.float32))
    run("codegen", "float.tflite", "--quantize", "samples.npz", "-o", "quantized")
    run("codegen", CNN, "--target", "esp32s3", "-o", "chip")
    run("models", "esphome", CNN, "-o", "cnn.zip")
    run("fit", "digits", "--ram", "2k", "--flash", "2k", "--effort", "0.01", "--jobs", "1", "-o", "fit")


def use_models():
    run("codegen", CNN, "--target", "esp32s3", "-o", "chip")  # it refuses to replace files that somebody has changed
    said = run("codegen", "quantized/model.tflite", "--check", "--samples", "5", "-o", "checked")
    assert "equal to tflite-micro" in said or "close to the reference kernels of LiteRT" in said


def make_fleets():
    run("new", "words", "--from", "words")
    text = Path("words/words.toml").read_text("utf-8")
    write("words/words.toml", text.replace('"lights on", "lights off", "open the blinds"', '"con", "Küche: an?"'))
    source = Path("words/main/main.c").read_text("utf-8")
    write("words/main/main.c", "#include <stdio.h>\n" + source.replace(MAIN, MAIN + 'printf("one\\ntwo\\n");'))
    write(
        "tried.json", json.dumps(json.loads(run("fleet", "try", "words/words.toml", "-o", "try", "--json"))["boards"])
    )
    assert json.loads(Path("tried.json").read_bytes())[3]["found"] > 0
    assert re.findall(r" 0.00 s: (one|two)$", Path("try/nodes/node-00003.log").read_text(), re.M) == ["one", "two"]
    run("fleet", "build", "words/words.toml", "-o", "out")


def use_fleets():
    key = Path("out/fleet.key").read_text("ascii").strip()
    run("fleet", "replay", "try")
    run(
        "fleet", "build", "words/words.toml", "-o", "out"
    )  # it would ask for --replace if the fleet seemed to have changed
    assert Path("out/fleet.key").read_text("ascii").strip() == key


JOBS = {"runs": (make_runs, use_runs), "models": (make_models, use_models), "fleets": (make_fleets, use_fleets)}


def made_in(folder, job):
    folder.mkdir(parents=True)
    with contextlib.chdir(folder):
        JOBS[job][0]()
    return folder


@pytest.fixture(scope="module", params=JOBS)
def both(request, tmp_path_factory):
    """Return a job, and the folders in which it has run here and elsewhere."""
    job, kept, given = request.param, os.environ.get("GOSSAMER_MADE"), os.environ.get("GOSSAMER_MADE_ELSEWHERE")
    ours = Path(kept or tmp_path_factory.mktemp("made")).absolute() / HOME / job
    if not ours.exists():
        made_in(ours, job)
    return (
        job,
        ours,
        Path(given).absolute() / HOME / job if given else made_in(tmp_path_factory.mktemp("other") / job, job),
    )


def content(path):
    if path.suffix != ".npz":
        return path.read_bytes()
    with zipfile.ZipFile(path) as archive:  # numpy notes the system in the archive's own headers
        return {name: archive.read(name) for name in archive.namelist()}


def contents(folder):
    names = (path.relative_to(folder).as_posix() for path in folder.rglob("*") if path.is_file())
    is_own = lambda name: any(fnmatch.fnmatch(f"/{name}", f"*/{own}") for own in OWN)  # noqa: E731
    return {name: content(folder / name) for name in names if not is_own(name)}


def test_the_files_have_the_same_bytes(both):
    ours, theirs = map(contents, both[1:])
    assert len(ours) > 15 and [name for name in sorted(ours | theirs) if ours.get(name) != theirs.get(name)] == []


@pytest.mark.parametrize("line_end", [b"\n", b"\r\n"], ids=["copied", "through autocrlf"])
def test_folders_from_elsewhere_go_on_here(both, line_end, tmp_path):
    job, _, theirs = both
    copy = shutil.copytree(theirs, tmp_path / HOME)
    for path in filter(Path.is_file, copy.rglob("*")):
        data = path.read_bytes()
        controls = len(data) - len(data.translate(None, bytes([*range(8), 11, *range(14, 27), *range(28, 32), 127])))
        if b"\0" not in data and b"\r" not in data and controls <= len(data) // 128:  # what git takes for text
            path.write_bytes(data.replace(b"\n", line_end))
    with contextlib.chdir(copy):
        JOBS[job][1]()


def test_a_console_without_utf_8_gets_valid_json(tmp_path):
    with contextlib.chdir(tmp_path):
        run("new", "digits")
    words = ["run", "digits/experiment.toml", *SHORT, "--engine=numpy", "-o", HOME, "--json"]
    environment = os.environ | {"PYTHONIOENCODING": "cp437"}
    done = subprocess.run(
        [sys.executable, "-m", "gossamer.cli", *words], cwd=tmp_path, env=environment, capture_output=True
    )
    assert done.returncode == 0, done.stderr
    assert HOME in str(json.loads(done.stdout.decode("ascii")))
