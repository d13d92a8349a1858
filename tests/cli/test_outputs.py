"""No command replaces or deletes a file that Gossamer did not write."""

import inspect
import shutil
import tarfile
import tomllib
import typing
import zipfile
from pathlib import Path

import numpy as np
import pytest
import typer

import gossamer as gs
from gossamer.cli import app, main
from gossamer.fitting.folder import claim
from gossamer.fleet.traces.importing.output import check_output
from gossamer.fleet.trial.try_folder import emptied
from gossamer.models import zoo
from gossamer.record import Recorder, check_free, reserved
from gossamer.util.outputs import remove_outputs
from tests.fleet.sensors import write_fleet
from tests.messages import mentions

STORED = Path(__file__).parents[1] / "stored"
RUN = "run ../e.toml --engine numpy"

# For each option that names an output: a command, and the files of the user's that are in its way, one at a time.
GUARDED = {
    "new name": ("new mine", "mine/experiment.toml"),
    "run --out": (
        f"{RUN} -o .",
        "experiment.toml weights.npy run.json model.npz workload.json events.jsonl lock given/x.csv state/x nodes/x",
    ),
    "run --junit": (f"{RUN} --junit x.toml", "x.toml"),
    "study --junit": ("study s.toml --junit x.xml", "x.xml"),
    "report --out": ("report ../run -o index.html", "index.html"),
    "compare --report": ("compare ../run ../run --junit x.xml --report report.html", "report.html"),
    "compare --junit": ("compare ../run ../run --report report.html --junit x.xml", "x.xml"),
    "codegen --out": ("codegen ../m.tflite --name m -o .", "m.c m.h"),
    "codegen --plan": ("codegen ../m.tflite --plan plan.html", "plan.html"),
    "fit --out": ("fit ../e.toml -o .", "fit.json report.html"),
    "fleet try --out": ("fleet try ../fleet/fleet.toml --app ../fleet/main.c -o .", "board.txt"),
    "fleet try --junit": ("fleet try ../fleet/fleet.toml --junit x.xml", "x.xml"),
    "fleet build --out": (
        "fleet build ../fleet/fleet.toml -o .",
        "partitions.csv experiment.bin fleet-file.toml fleet.json identity-1.bin",
    ),
    "fleet fetch --out": ("fleet fetch ../tried -o .", "weights.npy experiment.toml"),
    "fleet backbone --out": ("fleet backbone words absent.whl -o b.tflite", "b.tflite"),
    "models train --out": ("models train digits_mlp -o .", "digits_mlp.keras"),
    "models quantize --out": (
        "models quantize digits_mlp -o .",
        "facts.json digits_mlp_int8.tflite digits_mlp_inputs.npz",
    ),
    "models export --out": ("models export digits_mlp -o .", "digits_mlp.h"),
    "models esphome --out": ("models esphome ../m.tflite -o m.zip", "m.zip"),
    "models speech --out": ("models speech ../fleet -o .", "speech.tflite speech.text"),
    "experiment methods --out": ("experiment methods fedprox -o .", "fedprox.py"),
    "experiment worst --out": ("experiment worst ../e.toml -o x.toml", "x.toml"),
    "experiment schema --out": ("experiment schema -o .", "study.schema.json"),
    "experiment data show --out": ("experiment data show ../e.toml -o x.toml", "x.toml"),
    "board monitor --save": ("board monitor --port absent --save x.csv", "x.csv"),
    "board build --out": ("board build ../e.toml --target esp_idf -o .", "experiment.bin identity-2.bin"),
    "board bench --out": ("board bench ../m.tflite -o x.json", "x.json"),
    "board calibrate --out": ("board calibrate --fit -o x.json", "x.json"),
    "emu manifest --out": ("emu manifest ../e.toml compose -o mine", "mine/compose.yaml"),
}
SLOW = {"models speech --out"}  # It imports PyTorch.
# These need boards, a broker, an emulator or recordings, or do not refuse. Each names what guards it.
GUARDED_ELSEWHERE = {
    "study --out": "gossamer/runs/studying.py",
    "study --cache": "its files are named by their digests",
    "fleet traces --out": "gossamer/fleet/traces/importing/output.py",
    "fleet flash --out": "as fleet build --out",
    "fleet watch --out": "as run --out",
    "fleet watch --record": "as run --out",
    "emu coordinator --out": "as run --out",
    "emu coordinator --junit": "as run --junit",
    "emu node --keep": "gossamer/twin_emu/clusters/remote_nodes.py",
    "emu gateway --logs": "logs are only appended to",
    "emu renode --out": "the folder must be new",
    "experiment examples --out": "existing files stay",
}
INPUT_OPTIONS = {
    *("--app", "--boards", "--calibrate", "--commands", "--data", "--dictionary", "--equal-to", "--fleet", "--labels"),
    *("--model", "--noise", "--quantize", "--sdkconfig", "--table", "--talk", "--teacher", "--trace"),
}
INPUT_ARGUMENTS = {
    *("built", "corpora", "experiment", "fleet", "folders", "model", "more", "recordings", "run", "runs"),
    *("samples_file", "source", "study", "tables"),
}


def path_parameters(command, words=()):
    for name, inner in getattr(command, "commands", {}).items():
        yield from path_parameters(inner, (*words, name))
    if not hasattr(command, "commands"):
        types = typing.get_type_hints(inspect.unwrap(command.callback))
        for parameter in command.params:
            if "Path" in str(types.get(parameter.name)) or "--out" in parameter.opts:
                yield " ".join(words), parameter.opts[0]


def test_every_path_of_every_command_is_an_input_or_has_a_guard():
    found = path_parameters(typer.main.get_command(app))
    outputs = {f"{words} {name}" for words, name in found if name not in INPUT_OPTIONS | INPUT_ARGUMENTS}
    assert outputs - {"live --out", "live --cache"} == GUARDED.keys() | GUARDED_ELSEWHERE.keys()  # `live` only reads.


@pytest.fixture(scope="module")
def inputs(tmp_path_factory):
    folder = tmp_path_factory.mktemp("inputs")
    shutil.copy(STORED / "tiny.toml", folder / "e.toml")
    shutil.copy(zoo.get("digits_mlp").tflite, folder / "m.tflite")
    write_fleet(folder / "fleet", 20, labelled=(0,))
    for name in "run", "fleet-try":
        with tarfile.open(STORED / f"{name}.tar.gz") as archive:
            archive.extractall(folder, filter="data")
    return folder


@pytest.fixture
def here(inputs, monkeypatch):
    folder = inputs / "here"
    folder.mkdir()
    monkeypatch.chdir(folder)
    yield folder
    monkeypatch.chdir(inputs)
    shutil.rmtree(folder)


def mine(name):
    """Write a file that is like a user's of its kind."""
    texts = {
        ".html": '<!doctype html><html lang="en"><head><meta charset="utf-8"><title>My shop</title>',
        ".xml": '<?xml version="1.0"?>\n<testsuite name="mine" tests="1"><testcase classname="a"/></testsuite>',
        ".json": '{"format": 1, "title": "mine"}',
    }
    path = Path(name)
    path.parent.mkdir(parents=True, exist_ok=True)
    if path.suffix == ".zip":
        with zipfile.ZipFile(path, "w") as archive:
            archive.writestr("model.json", texts[".json"])
    else:
        path.write_text(texts.get(path.suffix, "# mine\n"))
    return path


def contents():
    return {path: path.is_symlink() or path.read_bytes() for path in Path().rglob("*") if not path.is_dir()}


@pytest.mark.long(after=1)
@pytest.mark.parametrize("option", [pytest.param(one, marks=[pytest.mark.long] * (one in SLOW)) for one in GUARDED])
def test_a_users_file_stops_the_command_before_it_writes(option, here, capsys):
    command, names = GUARDED[option]
    if option == "models speech --out":
        pytest.importorskip("torch")
    for name in names.split():
        for path in here.iterdir():
            shutil.rmtree(path) if path.is_dir() else path.unlink()
        if option == "models quantize --out":
            mine("digits_mlp.keras")
        mine(name)
        before = contents()
        assert main(command.split()) == 2, name
        said = capsys.readouterr().err
        causes = ("did not generate", "not empty", "exists", "other files", f"{name}: is damaged")
        assert any(cause in said for cause in causes), said
        assert contents() == before, name


@pytest.mark.parametrize(
    "option",
    [
        *("report --out", "compare --report", "experiment schema --out", "experiment data show --out"),
        *("board build --out", "fleet build --out", "models esphome --out"),
    ],
)
def test_a_command_replaces_its_own_output(option, here):
    assert main(GUARDED[option][0].split()) == main(GUARDED[option][0].split()) == 0


@pytest.mark.parametrize("option", ["report --out", "compare --junit", "experiment worst --out", "run --out"])
@pytest.mark.parametrize("exists", [True, False])
def test_a_link_and_its_target_stay(option, exists, here):
    command, names = GUARDED[option]
    if exists:
        assert main(["report", "../run", "-o", "target"]) == 0
    Path(names.split()[0]).symlink_to("target")
    before = contents()
    assert main(command.split()) == 2 and contents() == before


def test_the_experiment_is_no_place_for_its_own_run_or_report(here):
    shutil.copy("../e.toml", "experiment.toml")
    np.save("weights.npy", np.zeros(101, np.float32))
    before = contents()
    for options in "--out .", "--junit experiment.toml":
        assert main(["run", "experiment.toml", "--set", "model.weights=weights.npy", *options.split()]) == 2
    assert contents() == before


def test_python_refuses_as_the_commands_do(here):
    run = gs.load("../run")
    tables = tomllib.loads(Path("../e.toml").read_text())
    calls = {
        "out/given/experiment.toml": lambda: gs.run(tables, out="out"),
        "index.html": lambda: run.report("index.html"),
        "x.xml": lambda: gs.judge(run).write_junit("x.xml"),
    }
    for name, call in calls.items():
        mine(name)
        before = contents()
        with pytest.raises(gs.GossamerError, match="did not generate|not empty"):
            call()
        assert contents() == before


@pytest.mark.parametrize(("command", "written"), [("new mine", "experiment.toml"), (f"{RUN} -o mine", "run.json")])
def test_the_files_of_git_and_file_managers_leave_a_folder_empty_and_stay(command, written, here):
    for name in ".git/HEAD", ".DS_Store", "Thumbs.db", "desktop.ini":
        mine(f"mine/{name}")
    before = contents()
    with reserved(here / "mine"):  # as a run that is refused
        pass
    assert contents() == before
    mine("mine/.gitignore")
    assert main(command.split()) == 2
    Path("mine/.gitignore").unlink()
    assert main(command.split()) == 0
    assert Path("mine", written).is_file() and before.items() <= contents().items()


def test_a_run_without_rounds_gives_way_unless_the_user_has_added_a_file(here):
    experiment = gs.load("../run").experiment
    with reserved(here / "never"):
        mine("never/given/experiment.toml")
        check_free(here / "never")
    assert not any(here.iterdir())
    for _ in range(2):
        with Recorder.create(here, experiment, "sim", "numpy"):
            pass
    mine("report.html")
    with pytest.raises(gs.GossamerError, match="report.html: gossamer did not generate it"):
        Recorder.resume(here, experiment, "sim", "numpy")
    Path("report.html").rename("weights.npy")
    with pytest.raises(gs.GossamerError):
        check_free(here)


@pytest.mark.long
def test_figures_replace_only_figures(here, capsys):
    figure = pytest.importorskip("matplotlib.figure").Figure()
    shutil.copytree("../run", "run")
    assert main(["run", "run", "--figures"]) == main(["run", "run", "--figures"]) == 0
    for name in "run/figures/accuracy-bytes.pdf", "run/figures/accuracy-bytes.svg":
        figure.savefig(name)
        assert main(["run", "run", "--figures"]) == 2 and mentions(capsys.readouterr().err, Path(name).name)
        Path(name).unlink()


@pytest.mark.parametrize("name", ["notes.txt", "0/journal-old.bin", "nodes/notes.log", "mine/run.json", "mine.py"])
def test_a_try_empties_an_earlier_releases_folder_unless_a_file_was_added(name, here):
    folder = Path(shutil.copytree("../tried", "tried"))
    added = mine(folder / name)
    before = contents()
    with pytest.raises(gs.GossamerError, match=added.name), emptied(folder):
        pass
    assert contents() == before
    added.unlink()
    with emptied(folder):
        assert not contents()


def test_a_first_build_that_was_killed_can_be_repeated(here):
    command = GUARDED["fleet build --out"][0].split()
    assert main(command) == 0
    for path in here.iterdir():
        if path.name != "identity-0.bin":
            shutil.rmtree(path) if path.is_dir() else path.unlink()
    assert main(command) == 0


def test_a_later_build_spares_a_file_that_the_earlier_did_not_write(here, capsys):
    command = GUARDED["fleet build --out"][0].split()
    assert main(command) == 0
    assert main(["experiment", "methods", "fedprox", "-o", "../rules/mine.py"]) == 0
    with_rules = [*command, "--replace", "--set", "policy.name=../rules/mine.py:FedProx"]
    for name in "rules.c", "mine.py":
        mine(name)
        assert main(with_rules) == 2 and mentions(capsys.readouterr().err, name, "did not generate")
        Path(name).unlink()
    assert main(with_rules) == 0
    with Path("../rules/mine.py").open("a") as file:
        file.write("# edited\n")
    assert main(with_rules) == 0


@pytest.mark.parametrize("name", ["report.html", "model_scaling.h", "weights.npz", "finalists/7/model.toml"])
def test_a_search_does_not_take_added_files_for_its_own(name, here):
    shutil.copy(STORED / "fit-1.json", "fit.json")
    shutil.copy(STORED / "weights-1.npz", "weights.npz")
    mine("finalists/7/notes.txt")
    claim(here)
    mine(name)
    with pytest.raises(gs.GossamerError, match=Path(name).name):
        claim(here)


def test_an_import_of_traces_does_not_delete_a_link_to_a_folder(here):
    Path("recordings").symlink_to(here.parent / "fleet")
    with pytest.raises(gs.GossamerError, match="has recordings, which was not imported"):
        check_output(here)


def test_cleaning_a_folder_leaves_other_files_and_does_not_follow_links(here):
    kept = [mine("out/1/notes.txt"), mine("elsewhere/a.own")]
    mine("out/1/a.own")
    mine("out/2/a.own")
    Path("out/link.own").symlink_to(here / "elsewhere")
    remove_outputs(Path("out"), lambda path: path.suffix == ".own")
    assert sorted(path.name for path in Path("out").rglob("*")) == ["1", "link.own", "notes.txt"]
    assert all(path.exists() for path in kept)
