"""Who answers the questions of a fleet: what is refused, a person, a model's tail, and all of it at a real broker."""

from __future__ import annotations

import json
import re
import subprocess
import sys
import time
from contextlib import ExitStack
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.codegen.formats.write import write
from gossamer.codegen.quantization.quantize import quantize_network
from gossamer.fleet.broker.person import Interview
from gossamer.fleet.broker.questions import Answerer, Question
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.firmware.build import table_of
from gossamer.fleet.image.image import build_fleet_image, scaling_of
from gossamer.fleet.image.weights_file import Given, front_of
from gossamer.fleet.trial.teacher import ModelTeacher
from gossamer.spec.nn import Model, Network
from tests.fleet.asking import CLASSES, SCALING, matrix, write_models, write_panel, write_teacher
from tests.hil.idf.nodes import Board
from tests.hil.idf.project import build
from tests.hil.idf.test_broker import Broker, broker  # noqa: F401
from tests.link.test_mqtt import needs_mosquitto, until
from tests.messages import mentions

Said = pytest.CaptureFixture[str]
NOWHERE = ["--broker", "mqtt://127.0.0.1:1"]  # never reached: each refusal comes first


def built(file: Path, *options: str) -> int:
    return main(["fleet", "build", str(file), "-o", str(file.parent / "out"), *(f"--set={text}" for text in options)])


@pytest.mark.long(after=2)
@pytest.mark.parametrize(
    ("option", "said"),
    [
        ("fleet.ask.below=0.0", "fleet.ask.below"),
        ("fleet.ask.wait_ms=5", "fleet.ask.wait_ms"),
        ("fleet.ask.wait=100", "wait_ms"),
        ("model.kind=examples", "fleet.ask: does not apply to the learner 'examples'"),
        ("fleet.ask.models=nowhere", "fleet.ask.models: nowhere does not exist"),
        ("fleet.ask.models=traces", "traces is not a folder of `gossamer fit`"),
    ],
)
def test_wrong_options_are_refused(option: str, said: str, tmp_path: Path, capfd: Said) -> None:
    assert built(write_panel(tmp_path, 1, 10), option) == 2
    assert said in capfd.readouterr().err


@pytest.mark.long
def test_models_that_do_not_fit_the_fleet_are_refused(tmp_path: Path, capfd: Said) -> None:
    file, option = write_panel(tmp_path, 1, 10), "fleet.ask.models=models"

    def refusal(*options: str) -> str:
        assert built(file, option, *options) == 2
        return capfd.readouterr().err

    write_models(file, [matrix()] * 2, together=False, classes=CLASSES[::-1])
    assert mentions(refusal(), '["right", "middle", "left"]', '["left",')
    write_models(file, [matrix()], together=False)
    assert "was made with --boards 1" in refusal()
    write_models(file, [matrix(), np.nan * matrix()], together=True)
    assert "holds NaN" in refusal()
    write_models(file, [matrix()] * 2, together=True)
    assert "another fleet.front" in refusal("fleet.front.rate_hz=11")
    assert np.array_equal(scaling_of(build_fleet_image(load_fleet(file, [option]))), SCALING)
    (tmp_path / "models/fit.json").write_text('{"finished": false, "boards": 2, "together": true}')
    assert "unfinished search" in refusal()


@pytest.mark.long
def test_build_says_what_leaves_the_board_and_a_teacher_that_does_not_fit_is_refused(
    tmp_path: Path, capfd: Said
) -> None:
    file, out = write_panel(tmp_path, 1, 10), str(tmp_path / "out")
    assert built(file) == 0
    assert mentions(capfd.readouterr().out, "features", "encrypted")

    def refusal(*words: str | Path) -> str:
        assert main(["fleet", *map(str, words)]) == 2
        return capfd.readouterr().err

    for shape, said in ((3, 5), "maps 1x1x1x5 to 1x3"), ((4, 6), "maps 1x1x1x6 to 1x4"):
        teacher = write_teacher(tmp_path / "model.tflite", np.ones(shape))
        for words in ("answer", out, *NOWHERE, "--model"), ("try", file, "--teacher"):
            assert mentions(refusal(*words, teacher), f"{said}", "6 features", "3 classes")
    write_teacher(teacher, matrix())
    other = Given(np.zeros(21, np.float32), SCALING, {"layers": [6, 3]}, ("a", "b", "c"), None)
    (tmp_path / "weights.npz").write_bytes(other.dumps())
    assert 'has the classes ["a", "b", "c"]' in refusal("answer", out, *NOWHERE, "--model", tmp_path)
    assert "say who answers" in refusal("answer", out, *NOWHERE)
    assert main(["fleet", "try", str(file), "-o", str(tmp_path / "run")]) == 0
    assert "no question was answered" in capfd.readouterr().out
    (tmp_path / "sdkconfig.defaults").write_text("CONFIG_GOSSAMER_RADIO=y\n")
    assert "uses ESP-NOW; remove CONFIG_GOSSAMER_RADIO=y from" in refusal("try", file, "--teacher", teacher)
    assert built(file) == 0 and "warning: nobody can answer" in capfd.readouterr().out
    tail = write_teacher(tmp_path / "net_tail.tflite", matrix())
    assert "is a tail, but does not read" in refusal("answer", out, *NOWHERE, "--model", tail)
    assert built(file, "fleet.ask.learn=false") == 0
    assert main(["fleet", "answer", out, *NOWHERE, "--model", str(tail), "--person"]) == 2
    assert "learn nothing from a person's answers" in capfd.readouterr().out
    file.write_text(file.read_text().replace("ask =", "# ask ="))
    assert "these boards ask no questions" in refusal("try", file, "--teacher", teacher)
    assert built(file) == 0 and "features of a window" not in capfd.readouterr().out
    assert "these boards ask no questions" in refusal("answer", out, *NOWHERE, "--person")


@pytest.mark.long
def test_a_teacher_with_a_recorded_scaling_reads_the_features_in_that(tmp_path: Path) -> None:
    fleet = load_fleet(write_panel(tmp_path, 1, 10))
    write_teacher(tmp_path / "model.tflite", matrix() / 2)
    own = np.array([[300, 300, 400, 400, 200, 200], [0.16] * 6], np.float32)
    given = Given(np.zeros(21, np.float32), own, {"layers": [6, 3]}, CLASSES, front_of(fleet))
    (tmp_path / "weights.npz").write_bytes(given.dumps())
    teacher = ModelTeacher(tmp_path, fleet, build_fleet_image(fleet, scaling=SCALING))
    odds = np.exp([0.5, 0, 1])  # every reading is 400
    assert teacher(np.full(6, 136, np.uint8)) == pytest.approx(odds / odds.sum(), abs=0.01)


@pytest.mark.long
def test_the_tail_of_a_cut_model_answers_for_the_head_on_the_boards(tmp_path: Path, capfd: Said) -> None:
    file, whole = write_panel(tmp_path, 1, 40), tmp_path / "whole.tflite"
    first = np.tile(np.eye(3), 2)[[1, 2, 0]]  # a window comes row by row
    bias = np.array([20.0, 0, 0])  # which the fleet's scaling removes, and the tail expects
    second = np.eye(3)[[2, 0, 1]]
    flat = np.concatenate([first.ravel(), bias, second.ravel(), -second @ bias]).astype(np.float32)
    samples = np.random.default_rng(0).uniform(-2, 11, (200, 6)).astype(np.float32)
    whole.write_bytes(write(quantize_network(Network(Model.dense((6, 3, 3))), flat, samples, "whole")))
    plan = tmp_path / "plan.html"
    assert main(["codegen", str(whole), "-o", str(tmp_path / "whole"), "--plan", str(plan)]) == 0
    cells = re.findall(r"<td[^>]*>([^<]*)", plan.read_text().partition("Bytes of each cut")[2].partition("</table>")[0])
    cut, *figures = cells[-6:]
    assert figures == ["FULLY_CONNECTED", "1", "3", "50%", "38"]  # 18 weights; 3 biases and a shape of 2 in int32
    assert main(["codegen", str(whole), "--cut", cut, "--split", "-o", str(tmp_path / "cut")]) == 0
    front = 'kind = "model", file = "cut/model_head.tflite", counts_per_unit = 100.0'
    file.write_text(file.read_text().replace('kind = "raw"', front).replace("[6, 8, 3]", "[3, 3]"))
    options = ["--teacher", str(tmp_path / "cut/model_tail.tflite"), "--set=fleet.ask.below=1.0", "--json"]
    capfd.readouterr()
    assert main(["fleet", "try", str(file), "-o", str(tmp_path / "run"), *options]) == 0
    said = capfd.readouterr()
    score = json.loads(said.out)["boards"][0]["asked"]["with_answers"]
    assert "is the tail of the boards' backbone" in said.err and score["right"] >= score["windows"] - 1 > 15


def test_a_person_is_asked_one_question_at_a_time_and_no_reply_goes_to_another(tmp_path: Path) -> None:
    answerer = Answerer(build_fleet_image(load_fleet(write_panel(tmp_path, 1, 10))), bytes(32), None)
    said, told = [], []
    answerer.label = lambda question, label: told.append((question.board, question.number, label))
    interview = Interview(CLASSES, answerer, said.append)

    def ask(board: int, number: int, ms: int, nonce: bytes = b"first!") -> None:
        interview.add(Question(board, nonce, number, (2, 0), b"", ms))

    interview.press(0, b"1")
    assert "no question is open" in said[-1] and interview.text == "no question"
    for board in range(3):
        ask(board, 0, 1000 * board)
    assert re.fullmatch(r"What did board 0 sense at \d\d:\d\d:\d\d\? Perhaps right or left\.", interview.text)
    interview.type(3000, "top")
    interview.press(3000, b"3")
    assert "'top' is not a class" in said[-2] and "send 0 to 2" in said[-1]
    interview.type(3000, " middle\r")  # then the newest is shown
    interview.press(3100, b"skip")
    ask(1, 32, 4000)  # the board has now forgotten the question that is shown
    interview.press(4500, b"0")
    assert "has just changed" in said[-1]
    interview.press(6500, b"0")
    ask(2, 1, 7000)
    ask(2, 0, 8000, b"second")
    interview.type(11_000, "right")
    assert told == [(0, 0, 1), (1, 32, 0), (2, 0, 2)] and interview.text == "no question"


@pytest.mark.long
@needs_mosquitto
@pytest.mark.skipif(not Path("/usr/include/psa/crypto.h").exists(), reason="no Mbed TLS: apt install libmbedtls-dev")
@pytest.mark.slow
@pytest.mark.realtime
def test_a_board_under_esp_idf_asks_a_person_and_a_model_at_the_example_broker(
    broker: Broker,  # noqa: F811
    tmp_path: Path,
) -> None:
    file, out, log = write_panel(tmp_path / "fleet", 1, 60), tmp_path / "fleet/out", tmp_path / "answer.log"
    assert (
        built(file, "fleet.home=teach", "fleet.ask={below=1.0, wait_ms=3000, most_a_minute=999}", "fleet.round_new=2")
        == 0
    )
    image, key = (out / "experiment.bin").read_bytes(), bytes.fromhex((out / "fleet.key").read_text())
    program = build(tmp_path, {}, Path(__file__).with_name("ask_app.c"), "-DGS_HAS_PSA", "-lmbedcrypto")
    meet = [str(out), "--broker", f"mqtts://coordinator@127.0.0.1:{broker.port}"]
    assert main(["fleet", "announce", *meet]) == 0
    with ExitStack() as stack:

        def answering(*options: str) -> subprocess.Popen[bytes]:
            command = [sys.executable, "-m", "gossamer.cli", "fleet", "answer", *meet, *options]
            with log.open("wb") as said:
                process = stack.enter_context(
                    subprocess.Popen(command, stdin=subprocess.PIPE, stdout=said, stderr=said)
                )
            stack.callback(process.kill)
            until(lambda: "waiting for questions" in log.read_text(), 90)
            return process

        board = Board(tmp_path, program, 0, image, key, table_of(4))
        stack.callback(board.cut)
        uri = f"mqtt://127.0.0.1:{broker.plain_port}"
        board.tell(wifi_ssid="a network", broker_uri=uri, run="panel", mqtt_user="0", mqtt_pass=broker.secret("0"))
        person = answering("--person")
        home, heard = stack.enter_context(
            broker.client("homeassistant", topic="homeassistant/device/gossamer-panel-questions/#")
        )
        until(lambda: bool(heard))
        entities = json.loads(heard[0])["components"]
        home.subscribe(entities["question"]["state_topic"])
        board.start()
        until(lambda: "What did board 0 sense" in heard[-1], 90)

        def has_replied(name: str, reply: object) -> bool:
            if f"is told: {name}" in log.read_text():
                return True
            reply()
            time.sleep(0.5)
            return False

        button = next(part for part in entities.values() if part.get("name") == "That was right")
        until(lambda: has_replied("right", lambda: home.publish(button["command_topic"], button["payload_press"])), 60)
        until(lambda: has_replied("middle", lambda: (person.stdin.write(b"middle\n"), person.stdin.flush())), 60)
        until(lambda: "round 1" in board.said, 60)  # only a sample starts a round
        person.terminate()
        assert person.wait(30) == 0 and "of which a person answered" in log.read_text()

        board.cut()  # it starts anew, without the person's arbitrary labels
        (tmp_path / "again").mkdir()
        board = Board(tmp_path / "again", program, 0, image, key, table_of(4))
        stack.callback(board.cut)
        board.tell(wifi_ssid="a network", broker_uri=uri, run="panel", mqtt_user="0", mqtt_pass=broker.secret("0"))
        answering("--model", str(write_teacher(tmp_path / "teacher.tflite", matrix())))
        board.start()
        until(lambda: all(f"knows that {label} is {label}" in board.said for label in range(3)), 90)
        until(lambda: all(f"1 answers say {label}" in board.said for label in range(3)), 90)
        assert "board 0  question" in log.read_text()
