"""ESPHome refuses a build that would cost a board its examples, until the YAML accepts that very loss."""

import json
import re
import shutil

import pytest

from gossamer.cli import main
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.models import zoo
from tests.compatibility.releases import archive_of
from tests.esphome.conftest import COMPONENTS, ROOT, esphome
from tests.esphome.test_config import CHIP, EYE, FAST, HEAD, MACHINE, WORDS
from tests.messages import mentions

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("installed")]

V0_26_0, V0_28_0 = "f2b947bd", "52dd2dfe"
WIDE = FAST.replace("[fast]", "[{id: fast, range: [-4, 4]}]")
CAMERA = f"{EYE}  backbone: eye.zip\n"
FLEET = ".esphome/build/board/gossamer-fleet"


@pytest.fixture
def run(tmp_path):
    def run(block, *command, code=0, components=COMPONENTS, chip="", **options):
        head = HEAD.replace(str(COMPONENTS), str(components))
        (tmp_path / "board.yaml").write_text(f"{block}{head}{CHIP}{chip}}}\n")
        done = esphome(*(command or ("compile", "--only-generate")), "board.yaml", cwd=tmp_path, **options)
        assert done.returncode == code and "Traceback" not in done.stdout, done.stdout
        return done.stdout

    return run


def acceptance(said):
    return f"  {re.search(r'`(accept_loss: \S+)`', said)[1]}\n"


def test_a_wider_range_needs_an_acceptance_that_holds_only_once(run, python, tmp_path):
    run(FAST, python=python)
    run(FAST, "clean", python=python)
    shutil.rmtree(tmp_path / ".esphome")
    said = run(WIDE, code=2, python=python)
    assert mentions(said, "lose all its examples", "`range`", "Undo the change")
    line = acceptance(said)
    run(WIDE.replace("4]", "8]") + line, code=2, python=python)
    run(WIDE + line, python=python)
    run(FAST + acceptance(run(FAST + line, code=2, python=python)), python=python)
    assert acceptance(run(WIDE + line, code=2, python=python)) != line


def test_only_changes_that_lose_examples_are_refused(run):
    run(FAST)
    more = FAST.replace("[a, b]", "[c, b, a]")
    run(f"{more}  keep: 300\n  hold: 5s\n  journal: true\n")
    assert mentions(run(FAST, "config", code=2), "examples of 'c'", "up to 100 examples")
    assert "flash_size was 4MB" in run(f"{more}  keep: 300\n", "config", chip=", flash_size: 8MB", code=2)


def test_a_damaged_record_is_not_taken_for_a_first_build(run, tmp_path):
    run(FAST)
    record = tmp_path / "gossamer-builds/board.json"
    record.write_text(json.dumps(json.loads(record.read_text()) | {"format": 2}))
    assert mentions(run(FAST, "config", code=2), "board.json", "cannot be read")


def released(commit, folder):
    """Return the components of a release."""
    with archive_of(commit, "firmware", "gossamer", "models") as archive:
        archive.extractall(folder, filter="data")
    return folder / COMPONENTS.relative_to(ROOT)


@pytest.mark.parametrize(
    ("block", "commit", "is_cleaned", "lines"),
    [
        (CAMERA, V0_26_0, False, ["low_light: false", "check_view: false"]),
        (f"{CAMERA}  low_light: true\n", V0_28_0, True, ["check_view: false"]),
        (WORDS, V0_28_0, True, ["backbone: none"]),
        (MACHINE, V0_28_0, False, ["hold: 0s"]),
    ],
    ids=["camera", "view", "speech", "anomaly"],
)
def test_a_build_with_the_former_defaults_is_told_the_lines_that_keep_it(
    block, commit, is_cleaned, lines, run, tmp_path
):
    if "eye.zip" in block:
        assert main(["models", "esphome", str(zoo.get("mnist_lenet5").tflite), "-o", str(tmp_path / "eye.zip")]) == 0
    run(block, components=released(commit, tmp_path / "released"))
    before = FleetFolder.read(tmp_path / FLEET).image
    if is_cleaned:
        shutil.rmtree(tmp_path / ".esphome/build")
    said = run(block, code=2)
    assert re.findall("`([^`]*: [^`]*)`", said.partition("defaults have changed")[2])[:-1] == lines
    assert ("all its examples" in said) == (block != MACHINE)
    run(block + acceptance(said), "config")
    run(block + "".join(f"  {line}\n" for line in lines))
    assert FleetFolder.read(tmp_path / FLEET).image == before


def test_cleaning_does_not_forget_the_build_of_an_earlier_release(run, tmp_path):
    run(FAST, components=released(V0_28_0, tmp_path / "released"))
    run(FAST, "clean")
    shutil.rmtree(tmp_path / ".esphome")
    run(WIDE, "config", code=2)


def test_a_new_configuration_has_the_defaults(run, tmp_path):
    assert main(["models", "esphome", str(zoo.get("mnist_lenet5").tflite), "-o", str(tmp_path / "eye.zip")]) == 0
    run(re.sub("classes: .*", "learn_normal: 1min", CAMERA))
    own = FleetFolder.read(tmp_path / FLEET).fleet.own
    assert (own.front.low_light, own.front.check_view, own.hold_s) == (True, False, 15)
    run(CAMERA + acceptance(run(CAMERA, code=2)))
    own = FleetFolder.read(tmp_path / FLEET).fleet.own
    assert (own.front.low_light, own.front.check_view, own.hold_s, own.keep) == (True, True, 0, 300)
