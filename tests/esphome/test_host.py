"""Real ESPHome programs on loopback are fed real recordings, and taught through the native API."""

from __future__ import annotations

import gzip
import io
import re
import shutil
import socket
import time
from pathlib import Path

import numpy as np
import pytest
import soundfile
from scipy.signal import resample_poly

from gossamer.cli import main
from gossamer.codegen.formats.write import write
from gossamer.codegen.ir import DenseOptions, DType, Options, Tensor
from gossamer.spec.constants import COORDINATOR, MessageType
from gossamer.spec.wire import Frame, pack_frame
from tests.esphome.boards import Board, build, free_port
from tests.esphome.conftest import ROOT
from tests.outside import outside
from tests.tflite.single import int8, one_operator, plain, quantized, tflite_micro

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("installed")]

MUTED_S = 2  # For so long after a lesson, boards do not act on a word.
WEIGHTS = np.random.default_rng(1).integers(-127, 128, (3, 12))
ROWS_MODEL = one_operator(
    "FULLY_CONNECTED",
    [int8("x", (1, 12), 0.02, -3), int8("w", (3, 12), 0.01, 0, WEIGHTS), None],
    int8("y", (1, 3), 0.05, 7),
    DenseOptions(),
)


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    if not shutil.which("g++") or not Path("/usr/include/psa/crypto.h").exists():
        pytest.skip("g++ or Mbed TLS is missing: apt install g++ libmbedtls-dev")
    folder = tmp_path_factory.mktemp("esphome")
    for number, name in (1, "rows"), (3, "from_int16"):  # The first is that of ROWS_MODEL.
        shutil.copy(Path(__file__).parents[1] / "stored" / f"esphome-{number}.zip", folder / f"{name}.zip")
    real, wide = plain("real", (1, 3), DType.FLOAT32), Tensor("wide", (1, 3), DType.INT16, quantized(2**-15))
    (folder / "to_int16.tflite").write_bytes(write(one_operator("QUANTIZE", [real], wide, Options())))
    assert main(["models", "esphome", str(folder / "to_int16.tflite"), "-o", str(folder / "to_int16.zip")]) == 0
    return folder


@pytest.fixture
def start(tmp_path):
    """Return a function that starts a board of one fleet; a board with the same name finds its flash again."""
    boards, port = [], free_port(socket.SOCK_DGRAM)

    def started(project, name, number=None):
        boards.append(Board(project, tmp_path / name, port, number))
        return boards[-1]

    started.port = port
    yield started
    for board in boards:
        board.cut_power()


def replay(project, boards, tmp_path, capsys):
    """Return how many rounds `gossamer fleet replay` found equal."""
    fleet = shutil.copytree(project / "gossamer-fleet", tmp_path / "fleet")
    for board in boards:
        number = fleet / re.search(r"This is board (\d+)", board.log)[1]
        number.mkdir()
        shutil.copy(board.home / ".esphome/prefs/board.gs_journal", number / "journal.bin")
    capsys.readouterr()
    assert main(["fleet", "replay", str(fleet)]) == 0
    said = capsys.readouterr().out
    assert "the same bits" in said
    return [int(count) for count in re.findall(r"node \d+: (\d+) round", said)]


@pytest.mark.slow(after=1)
def test_one_board_is_taught_exercises_and_another_reports_them(folder, python, start, tmp_path, capsys):
    recorded = np.load(outside("senses/data/exercises/person01.npz"))
    for name, key in {"raise": "ABD_right", "row": "ROW_right"}.items():
        in_g = (recorded[key][:, :3] / 500).astype("<f4")
        in_g[200:800].tofile(tmp_path / f"{name}-taught")
        in_g[900:1500].tofile(tmp_path / f"{name}-new")
    project = build(folder, {"classes": ["raise", "row"], "sensors": ["y", "z", "x"]}, python)
    boards = teacher, pupil, idle = [start(project, "a", 1), start(project, "b", 2), start(project, "c")]
    for board in boards:
        board.wait_for("Peers", 2)
    idle.press("Teach row")
    idle.wait(lambda: "no complete window" in idle.log)

    for name in ("raise", "row"):
        teacher.call("play_rows", path=str(tmp_path / f"{name}-taught"))
        teacher.run_for(5)  # a window, and the time that a label reaches back
        had = teacher.states["Examples"]
        while teacher.states["Examples"] < had + 3:
            teacher.press(f"Teach {name}")
            teacher.run_for(1.5)
    pupil.wait(lambda: pupil.states["Examples"] == teacher.states["Examples"])
    for name in ("row", "raise"):
        pupil.call("play_rows", path=str(tmp_path / f"{name}-new"))
        pupil.wait_for("Guess", name)
        pupil.wait_for("Heard", name)
    assert 50 < pupil.states["Confidence"] <= 100

    # A sensor that is NaN is named once by each of the four blocks that read it. So is a board with another key.
    hello = pack_frame(Frame(MessageType.HELLO, 9, COORDINATOR, 0, 1, bytes(30)), bytes(32))
    with socket.socket(type=socket.SOCK_DGRAM) as stranger:
        stranger.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        stranger.sendto(b"a packet of another protocol", ("127.255.255.255", start.port))
        stranger.sendto(hello, ("127.255.255.255", start.port))
    idle.wait(lambda: "A board with another key" in idle.log and "Sensor 'z' is unavailable" in idle.log)
    assert idle.log.count("unavailable") == 4 and idle.states["Guess"] == "unknown"

    # Alone, after a power cut, the pupil still knows.
    for board in boards:
        board.cut_power()
    assert min(replay(project, boards, tmp_path, capsys)) >= 2
    pupil = start(project, "b", 2)
    pupil.wait_for("Peers", 0)
    pupil.call("play_rows", path=str(tmp_path / "row-new"))
    pupil.wait_for("Guess", "row")

    teacher = start(project, "a", 1)
    teacher.wait_for("Peers", 1)
    teacher.call("forget")
    pupil.wait_for("Examples", 0)
    pupil.wait_for("Guess", "unknown")


@pytest.mark.parametrize("learning", [{"classes": ["a", "b"]}, {"learn_normal": "5s"}], ids=["classes", "anomaly"])
def test_a_board_keeps_its_examples_from_a_build_that_knew_nothing_of_them(learning, folder, start, tmp_path):
    def build_elsewhere(far, **options):
        for path in "gossamer-builds", ".esphome/build/board/gossamer-fleet":
            shutil.rmtree(folder / path, ignore_errors=True)
        sensors = [{"id": name, "range": [-far, far]} for name in "yzx"]
        return start(build(folder, {**learning, "sensors": sensors, "hold": "1s", **options}), "a", 1)

    def restart(board, far, **options):
        board.cut_power()
        return build_elsewhere(far, **options)

    np.random.default_rng(0).normal(0, 0.3, (600, 3)).astype("<f4").tofile(tmp_path / "rows")
    board = build_elsewhere(2)
    board.call("play_rows", path=str(tmp_path / "rows"))
    board.run_for(5)
    board.press("Teach a" if "classes" in learning else "Teach normal")
    board.wait(lambda: board.states.get("Examples", 0) > 0)
    board.run_for(2)

    board = restart(board, 4)
    board.wait(lambda: "accept_loss" in board.log)
    code = re.search(r"`accept_loss: (\S+)`", board.log)[1]
    board = restart(board, 2)
    board.wait(lambda: board.states.get("Examples", 0) > 0)
    board = restart(board, 4, accept_loss=code)
    board.wait_for("Examples", 0)


def test_a_plug_that_reports_changes_gives_one_notice(folder, start):
    """With a linear boundary, the heater's lessons put 140 W and 60 W on the side of `finished`."""
    block = {"classes": ["running", "finished"], "sensors": ["power"], "levels": "2s", "hold": "4s"}
    board = start(build(folder, block), "a")
    board.wait_for("Examples", 0)

    def play(watts, seconds):
        board.call("set_power", watts=str(watts))
        board.run_for(seconds)

    for watts, name in (2000, "running"), (140, "running"), (60, "running"), (1, "finished"):
        had = board.states["Examples"]
        play(watts, 5.5)  # a window, and the time that a label reaches back
        board.press(f"Teach {name}")
        board.wait(lambda had=had: board.states["Examples"] > had)
    play(60, 0)
    board.wait_for("Heard", "running")
    before = len(board.history)
    for watts, seconds in (1, 2), (140, 7), ("nan", 2), (450, 3), (-1, 0):  # a pause, the motor, an outage, and the end
        assert not [value for name, value in board.history[before:] if name in ("Guess", "Heard")]
        ended_s = time.monotonic()
        play(watts, seconds)
    board.wait_for("Heard", "finished")
    assert time.monotonic() - ended_s > 3 and "outside its `range`" not in board.log
    assert [value for name, value in board.history[before:] if name == "Guess"] == ["finished"]
    assert board.values("Recognized")[-1:] == ["finished"]


def recording(folder, group, word, turn) -> str:
    """Write one utterance as the host's microphone plays it, and return the file's path."""
    recordings = outside("senses/data/wakewords")
    sound, rate = soundfile.read(io.BytesIO(gzip.decompress((recordings / f"group{group}.wav.gz").read_bytes())))
    rows = [line.split("\t") for line in (recordings / f"group{group}.txt").read_text().splitlines()]
    begin, end = [(float(begin), float(end)) for begin, end, name in rows if name == word][turn]
    doubled = resample_poly(sound[round(begin * rate) : round(end * rate)], 2, 1)
    path = folder / f"{group}-{word}-{turn}"
    np.rint(np.clip(doubled, -1, 1) * 32767).astype("<i2").tofile(path)
    return str(path)


@pytest.mark.slow
def test_spoken_words_at_16_khz_through_a_backbone(folder, start, tmp_path, capsys):
    words = ("jarvis", "computer")

    def say(board, group, word, turn):
        board.call("play_sound", path=recording(tmp_path, group, word, turn))

    project = build(folder, {"classes": words, "microphone": "mic"})
    boards = teacher, pupil = start(project, "a", 1), start(project, "b", 2)
    for board in boards:
        board.wait_for("Peers", 1)
    for count, (turn, word) in enumerate((turn, word) for turn in range(3) for word in words):
        say(teacher, 0, word, turn)
        teacher.run_for(1.9)
        teacher.call("label", name=word)
        teacher.wait_for("Examples", count + 1)
    pupil.wait_for("Examples", 6)
    pupil.run_for(MUTED_S)
    for word in words:
        say(pupil, 1, word, 0)  # another person
        pupil.wait_for("Guess", word)
        pupil.wait_for("Guess", "unknown")
    assert [value for name, value in pupil.history if name == "Heard" and value] == list(words)
    assert pupil.values("Recognized") == list(words)
    teacher.call("undo")
    pupil.wait_for("Examples", 5)
    teacher.press("Undo last lesson")
    pupil.wait_for("Examples", 4)
    teacher.call("label", name="jarvis")  # nobody has spoken to it for seconds
    teacher.wait(lambda: "Refused 'jarvis'" in teacher.states["Last lesson"] and "Refused 'jarvis'" in teacher.log)
    assert teacher.states["Examples"] == 4 and teacher.log.count("Taught 'jarvis'") == 3 and "1st" not in teacher.log
    teacher.call("label", name="alexa")
    teacher.wait(lambda: "There is no class 'alexa'" in teacher.log)
    for board in boards:
        board.cut_power()
    assert min(replay(project, boards, tmp_path, capsys)) >= 2


@pytest.fixture(scope="module")
def relay(folder, tmp_path_factory):
    """Build a board with the automation of the example relay.yaml. Its classes are said as the recordings' words."""
    example = (ROOT / "examples" / "esphome" / "relay.yaml").read_text()
    block = {"classes": ["lights on", "lights off"], "microphone": "mic"}
    block["say"] = {"lights on": "jarvis", "lights off": ["lights off", "computer"]}
    project = build(folder, block, on_guess=example.split("  on_guess:\n")[1])
    copy = tmp_path_factory.mktemp("relay")
    shutil.copy(project / "program", copy)
    return copy


def test_typed_commands_switch_the_relay_at_the_first_start(relay, start, tmp_path):
    board = start(relay, "a")
    board.wait_for("Examples", 0)
    board.run_for(1.5)  # The first window fills.
    for group, word in (0, "alexa"), (0, "jarvis"), (0, "computer"), (1, "jarvis"):
        board.call("play_sound", path=recording(tmp_path, group, word, 0))
        board.run_for(3)
    board.wait(lambda: board.values("Lights") == [False, True, False, True])
    assert board.values("Recognized") == ["lights on", "lights off", "lights on"] and board.states["Examples"] == 0
    assert 50 < board.states["Confidence"] <= 100


@pytest.mark.slow
def test_a_light_shows_when_to_speak_after_the_wake_word(folder, start, tmp_path):
    block = {"classes": ["computer"], "typed": True, "microphone": "mic", "backbone": "english_2"}
    block |= {"wake_word": "jarvis", "on_wake": {"switch.turn_on": "lights"}, "on_sleep": {"switch.turn_off": "lights"}}
    board = start(build(folder, block), "a")
    board.wait_for("Examples", 0)
    board.run_for(1.5)  # The first window fills.
    board.call("play_sound", path=recording(tmp_path, 0, "computer", 0))
    board.run_for(3)
    board.call("play_sound", path=recording(tmp_path, 0, "jarvis", 0))
    board.wait_for("Lights", True)
    assert not board.values("Recognized")
    board.call("play_sound", path=recording(tmp_path, 0, "computer", 0))
    board.wait(lambda: board.values("Recognized") == ["computer"] and not board.states["Lights"])


def test_no_board_obeys_a_word_that_is_being_taught(relay, start, tmp_path):
    boards = teacher, _ = start(relay, "a", 1), start(relay, "b", 2)
    for board in boards:
        board.wait_for("Peers", 1)
        board.run_for(1.5)  # The first window fills.
    teacher.press("Teach lights on")
    teacher.wait_for("Last lesson", "Say 'lights on' now")
    for board in boards:
        board.call("play_sound", path=recording(tmp_path, 0, "jarvis", 0))
    for board in boards:
        board.wait_for("Examples", 1)
    teacher.wait(lambda: teacher.states["Last lesson"].startswith("Taught 'lights on'"))
    for board in boards:
        board.run_for(MUTED_S)
    for board in boards:
        assert not board.values("Recognized") and not board.states["Lights"] and board.values("Guess") == ["unknown"]
        board.call("play_sound", path=recording(tmp_path, 0, "jarvis", 0))
        board.wait_for("Lights", True)
        assert board.values("Recognized") == ["lights on"]


def test_stopping_frees_the_microphone_and_drops_what_was_heard(relay, start, tmp_path):
    board = start(relay, "a")
    board.wait_for("Examples", 0)
    word = recording(tmp_path, 0, "jarvis", 0)
    board.run_for(1.5)  # The first window fills.
    board.call("start_listening")  # It listens already, so one stop must still free the microphone.

    def hear():
        had = len(board.values("Recognized"))
        began_s = time.monotonic()
        board.call("play_sound", path=word)
        board.wait(lambda: len(board.values("Recognized")) > had)
        took_ms = round(1000 * (time.monotonic() - began_s))
        board.run_for(1.5)
        return took_ms

    # The first stop cuts the word in two. At the second, its best window has passed, but it is not yet reported.
    for after_ms in 350, hear() - 160:
        board.call("play_and_stop", path=word, after_ms=after_ms)
        board.wait_for("Listening", "stopped")
        before = board.values("Recognized")
        board.press("Teach lights off")
        board.wait(lambda: "not listening" in board.states["Last lesson"])
        board.call("start_listening")
        board.call("label", name="lights off")  # It must not reach back to the word.
        board.wait(lambda: "no complete window" in board.states["Last lesson"])
        board.run_for(2.5)
        assert board.values("Recognized") == before and board.states["Listening"] == "listens"
    hear()

    board.press("Teach lights off")
    board.wait_for("Last lesson", "Say 'lights off' now")
    board.call("play_and_stop", path=word, after_ms=100)
    board.wait(lambda: "not listening" in board.states["Last lesson"])
    assert board.states["Examples"] == 0


@pytest.mark.slow
def test_a_model_on_sensors_gives_the_outputs_of_tflite_micro(folder, start, tmp_path):
    project = build(folder, {"learn_normal": "1s", "sensors": ["y", "z", "x"]})
    board = start(project, "a")
    # The block lists x first, but x publishes last: a row must not mix its previous value with the new y and z.
    np.array([[0.5, -1.25, 0.013], [-0.7, 0.3, 1.0]], "<f4").tofile(tmp_path / "rows")
    first, second = np.array([[25, -63, 1], [-35, 15, 50]], np.int8) - 3  # in steps of 0.02; a half goes away from 0
    windows = [[np.concatenate(pair * 2)[None]] for pair in ([first, second], [second, first])]
    expected = set()
    for (result,) in tflite_micro(ROWS_MODEL, windows):
        outputs = (result[0].astype(np.float32) - 7) * np.float32(0.05)
        expected.add((("first", "second", "third")[outputs.argmax()], float(outputs[0]), float(outputs[2])))
    board.wait(lambda: "Guess" in board.states)
    board.call("play_rows", path=str(tmp_path / "rows"))
    board.wait(lambda: tuple(map(board.states.get, ("Model guess", "Output 0", "Output 2"))) in expected)
    np.array([[0.3, -1.25, 0]], "<f4").tofile(tmp_path / "row")
    board.call("play_rows", path=str(tmp_path / "row"))
    board.wait(lambda: list(map(board.states.get, ("Rounded", "Clamped", "Wide output"))) == [9830 / 32768, -1, -1])


@pytest.mark.slow
def test_an_accelerometer_reports_a_louder_machine_with_its_level_and_band(folder, start):
    board = start(build(folder, {"accelerometer": {}, "learn_normal": "30s", "hold": "5s"}), "a", 1)
    board.wait_for("Guess", "normal")
    board.call("stall")
    board.wait(lambda: "FIFO has overflowed" in board.log)
    board.call("shake", amplitude=1000)
    board.wait_for("Guess", "louder")
    board.wait(
        lambda: board.states["Level"] == pytest.approx(20, abs=1) and board.states["Changed band"] != "no change"
    )
    assert board.states["Changed band"] == "24 to 30 Hz", "the spectral lines 13 to 15, of 1.95 Hz each"
    board.press("Teach normal")
    board.wait_for("Guess", "normal")
