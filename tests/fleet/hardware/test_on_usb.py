"""`pytest --gossamer-fleet-on hil`, on virtual boards. They run in real time, so the limits are generous."""

import re
import runpy
import shutil
import signal
import wave
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.hardware.usb import air, link
from gossamer.fleet.traces.synthetic.voices import synthetic_traces
from gossamer.pytest_plugin import _gossamer_bench, gossamer_fleet  # noqa: F401
from gossamer.testing import clock
from gossamer.toolchain import pack_identity
from tests.fleet.flashing import BARE_NODE, IDENTITY, SAMPLES
from tests.fleet.hardware.usb_boards import BY_BROWNOUT, build_with_hooks, usb_boards
from tests.fleet.releasing import needs_mbedtls
from tests.fleet.sensors import RATE_HZ, write_fleet
from tests.messages import mentions
from tests.testing.projects import EXAMPLES

pytestmark = [pytest.mark.long, needs_mbedtls]

APP = Path(__file__).with_name("usb_app.c")
ACTION = '[[fleet.actions]]\npin = 4\non = "shaken"\n'
SOON_S = 60


@pytest.fixture(scope="module")
def objects(tmp_path_factory):
    return tmp_path_factory.mktemp("objects")


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    """Both recordings have a shake of 1 s in every 5 s, and one of them labels the shakes and the pauses."""
    folder = tmp_path_factory.mktemp("project")
    write_fleet(folder, 20, ()).write_text(f'name = "lamp"{EXAMPLES}{ACTION}')
    (folder / "main").mkdir()
    shutil.copy(APP, folder / "main")
    rows = np.arange(2 * SOON_S * RATE_HZ)
    phase = rows % (5 * RATE_HZ)
    is_shaken = (phase >= 3.5 * RATE_HZ) & (phase < 4.5 * RATE_HZ)
    values = np.random.default_rng(0).normal(0, 20, len(rows)) + 3000 * np.sin(rows) * is_shaken
    for name, labels in ("shakes.csv", {}), ("lessons.csv", {170: "quiet", 245: "shaken"}):
        lines = (f"{20 * row},{values[row]:.0f},{labels.get(phase[row], '')}\n" for row in rows)
        (folder / name).write_text("ms,z,label\n" + "".join(lines))
    return folder


@pytest.fixture(scope="module")
def program(objects, project):
    return build_with_hooks(objects, project / "fleet.toml", [APP])


@pytest.fixture(autouse=True)
def _short_run_out(monkeypatch):
    monkeypatch.setattr(clock, "_RUN_OUT_MS", 100)


@pytest.fixture
def set_options(pytestconfig, monkeypatch):
    def set_options(**options):
        for name, value in options.items():
            monkeypatch.setattr(pytestconfig.option, f"gossamer_{name}", value, raising=False)

    return set_options


@pytest.fixture
def chips(tmp_path_factory, program, set_options):
    with usb_boards(tmp_path_factory.mktemp("usb"), program, 2) as boards:
        set_options(ports=[str(board.path) for board in boards], board=None, overwrite=False)
        yield boards


@pytest.fixture
def start(chips, gossamer_fleet, project):  # noqa: F811
    return lambda boards=1, on="hil": gossamer_fleet(project / "fleet.toml", on, boards=boards)


def error_of(call, *arguments):
    with pytest.raises(RunError) as raised:
        call(*arguments)
    return str(raised.value)


def run_pytest(folder, chips, *arguments):
    """Run a project's tests in this process, whose ports can be reset."""
    options = ["--gossamer-fleet-on", "hil", "--gossamer-ports=" + ",".join(str(chip.path) for chip in chips)]
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
        patch.delenv("PYTEST_ADDOPTS", raising=False)
        patch.chdir(folder)
        own = ["-p", "gossamer.pytest_plugin", "-p", "no:faulthandler", "--capture=sys", "--import-mode=importlib"]
        return pytest.main([*own, "-Wignore::pytest.PytestAssertRewriteWarning", *options, *arguments])


@pytest.mark.parametrize("place", ["here", "hil"])
def test_the_same_test_works_the_controls_the_radio_and_the_power(place, start, project):
    teacher, pupil = start(2, place).boards
    pupil.radio_off()
    teacher.play(project / "lessons.csv")
    pupil.play(project / "shakes.csv")
    pupil.press(hold_s=2)
    pupil.expect_light(lit=True, within_s=SOON_S)
    pupil.expect_light(lit=False, within_s=SOON_S)
    assert pupil.pins == {4: False, 5: False}
    pupil.press(pin=7)
    pupil.expect_pin(5, high=True, within_s=SOON_S)

    teacher.expect_class("shaken", within_s=SOON_S)
    pupil.expect_no_class(for_s=6)
    pupil.radio_on()
    pupil.type("r")  # After a restart, it greets the others at once.
    pupil.expect_log("app: starts", within_s=SOON_S)
    pupil.expect_class("shaken", within_s=SOON_S)

    teacher.power_off()
    pupil.power_off()
    assert pupil.pins == {}
    pupil.power_on()
    pupil.expect_pin(4, high=True, within_s=SOON_S)
    assert pupil.log.count("I app: starts") == 3 and pupil.pins == {4: True, 5: False}


def test_a_panic_after_the_last_step_fails_with_its_backtrace_and_the_next_test_starts_afresh(
    chips, project, tmp_path, monkeypatch, capsys
):
    monkeypatch.setattr(clock, "_RUN_OUT_MS", 1000 * SOON_S)
    board = f"gossamer_fleet({str(project / 'fleet.toml')!r}, boards=1).boards[0]"
    (tmp_path / "test_a.py").write_text(
        f"def test_crash(gossamer_fleet): {board}.type('c')\ndef test_device(gossamer_fleet): {board}.unplug()\n"
    )
    assert run_pytest(tmp_path, chips, "-rs") == pytest.ExitCode.TESTS_FAILED
    line = APP.read_text().splitlines().index("        *nowhere = 1;") + 1
    said = capsys.readouterr().out
    assert mentions(
        said, "board 0", "port0", "StoreProhibited", "obey_key", f"usb_app.c:{line}", "app_main", "last words"
    )
    assert mentions(said, "no simulated device", "1 failed, 1 skipped")
    (console,) = tmp_path.glob("runs/failed/test_crash-*/fleet-1/0/console.log")
    assert "Backtrace:" in console.read_text() and not chips[1].commands


def test_an_unexpected_restart_is_named_with_its_cause(start, chips):
    fleet = start()
    chips[0].restart(BY_BROWNOUT)
    assert mentions(error_of(fleet.run, SOON_S), "board 0", "restarted", "brownout", "powered hub")


def test_an_unplugged_board_is_named(start, chips, monkeypatch):
    fleet = start()
    monkeypatch.setattr(link, "_RETURN_S", 0.2)
    chips[0].__exit__()
    assert mentions(error_of(fleet.run, SOON_S), "board 0", "port0", "unplugged", "plug it in")


def test_a_frozen_board_and_a_callback_that_never_returns_fail(start, chips, project, monkeypatch, request):
    frozen = start()
    stuck = start()  # A second fleet takes the next port.
    stuck.boards[0].type("h")
    stuck.boards[0].play(project / "shakes.csv")
    monkeypatch.setattr(air, "_STUCK_MS", 1500)
    assert mentions(error_of(stuck.run, SOON_S), "port1", "behind its recording", "on_window")
    assert mentions((text for _, text in request.getfixturevalue("_gossamer_bench")._last_lines()), "board 0", "s late")
    monkeypatch.setattr(air, "_STUCK_MS", 1000 * SOON_S)
    chips[0].board.process.send_signal(signal.SIGSTOP)
    monkeypatch.setattr(link, "_SILENCE_S", 1)
    assert mentions(error_of(frozen.run, SOON_S), "port0", "not answered")


def test_a_fleet_that_does_not_start_says_why(start, chips, monkeypatch):
    chips[0].environment["STUB_RAM"] = "70000"
    monkeypatch.setattr(air, "_OPENING_MS", 2000)
    assert re.search("does not start: .*(RAM|memory)", error_of(start))


def test_ports_must_be_named_and_suffice(start, chips, set_options, tmp_path):
    assert mentions(error_of(start, 3), "--gossamer-ports", "2 boards", "needs 3", "name more")
    first = chips[0].path
    for ports, words in [
        ([], ("erase", "--gossamer-ports=")),
        ([first, first.resolve()], ("twice",)),
        ([first, tmp_path / "absent"], ("absent", "plug the board in")),
    ]:
        set_options(ports=list(map(str, ports)))
        assert mentions(error_of(start, 2), *words)
    assert not any(chip.commands for chip in chips)


def test_a_board_of_another_fleet_is_erased_only_on_request(start, chips, set_options, project):
    assert main(["fleet", "build", str(project / "fleet.toml"), "-o", str(project / "out")]) == 0
    chips[0].put(IDENTITY, (project / "out/identity-0.bin").read_bytes())
    chips[1].put(IDENTITY, pack_identity(5, 100, bytes(32)))
    chips[1].put(SAMPLES + 0x20000, b"lessons")
    said = error_of(start, 2)
    assert mentions(said, "port1", "board 5 of another fleet", "--gossamer-overwrite") and "port0" not in said
    assert not any(chip.written for chip in chips)
    set_options(ports=[str(chips[1].path)], overwrite=True)
    start()
    assert chips[1].number == 0 and not chips[1].flash.startswith(b"lessons", SAMPLES + 0x20000)


def test_the_lessons_of_the_projects_own_board_are_erased_only_on_request(start, chips, set_options, project):
    assert main(["fleet", "build", str(project / "fleet.toml")]) == 0
    chips[0].put(IDENTITY, (project / "out/identity-1.bin").read_bytes())
    chips[0].put(SAMPLES + 0x20000, b"lessons")
    assert mentions(error_of(start), "port0", "board 1 of this fleet", "--gossamer-overwrite") and not chips[0].written
    set_options(overwrite=True)
    start()
    assert not chips[0].flash.startswith(b"lessons", SAMPLES + 0x20000)


def test_an_experiments_node_needs_no_consent(start, chips):
    for at, data in BARE_NODE.items():
        chips[0].put(at, data)
    start()
    assert chips[0].number == 0


def write_a_command(project):
    """Cut the first command out of a synthetic voice, with 3 s before it."""
    with synthetic_traces(load_fleet(project / "words.toml")) as traces:
        track = sorted(path for path in traces.glob("*.txt") if ".told" not in path.name)[-1]
        spans = (line.split("\t") for line in track.read_text().splitlines())
        begin_s, end_s = [(float(a), float(b)) for a, b, name in spans if name == "lights on"][-1]
        with wave.open(str(track.with_suffix(".wav"))) as voice, wave.open(str(project / "traces/0.wav"), "wb") as cut:
            cut.setparams(voice.getparams())
            voice.setpos(round(voice.getframerate() * (begin_s - 3)))
            cut.writeframes(voice.readframes(7 * voice.getframerate()))
    (project / "traces/0.txt").write_text(f"3\t{3 + end_s - begin_s}\tlights on\n")


def write_pictures(project):
    """Teach each class once, the last one in the very first picture, and then show that again."""
    scene = runpy.run_path(str(project / "make_traces.py"))["scene"]
    classes = load_fleet(project / "camera.toml").own.classes
    (folder := project / "traces/0").mkdir()
    rows = ["ms,file,label,truth"]
    for second, label in enumerate([2, 1, 0, 0, 0, 0, 2, 2, 2]):
        scene(label, np.random.default_rng(label)).save(folder / f"{second}.png")
        rows.append(f"{1000 * second},{second}.png,{classes[label] if second < 3 else ''},{classes[label]}")
    (folder / "pictures.csv").write_text("\n".join(rows))


@pytest.mark.parametrize(
    ("starter", "write_trace"),
    [("camera", write_pictures), pytest.param("words", write_a_command, marks=pytest.mark.slow)],
)
def test_the_generated_test_of_a_starter_passes(starter, write_trace, objects, tmp_path_factory, capsys):
    """Its trace is shortened, and it may wait for longer, since a virtual board can be kept from its processor."""
    folder = tmp_path_factory.mktemp("usb")
    project = folder / starter
    assert main(["new", str(project), "--from", starter]) == 0
    shutil.rmtree(project / "traces", ignore_errors=True)
    (project / "traces").mkdir()
    write_trace(project)
    test = project / f"tests/test_{starter}.py"
    test.write_text(re.sub(r"within_s=\d+", f"within_s={SOON_S}", test.read_text()))
    sources = [project / "main/main.c", project / "main/controls.c"]
    with usb_boards(folder, build_with_hooks(objects, project / f"{starter}.toml", sources), 1) as chips:
        status = run_pytest(project, chips)
    said = capsys.readouterr().out
    assert status == pytest.ExitCode.OK and mentions(said, "not evidence", "above the sensor's driver", "1 passed"), (
        said
    )
    assert not (project / "out").exists() and not (project / "build").exists()
