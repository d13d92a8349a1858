"""Fleets with sound, pictures and backbones, from the file to the boards: `try`, `build`, and what they refuse."""

from __future__ import annotations

import json
import wave
import zlib
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from PIL import Image

from gossamer.cli import main
from gossamer.codegen.formats.write import write
from gossamer.codegen.ir import DType, FusedOptions, Options, Padding, PoolOptions
from gossamer.errors import ExperimentError, RunError
from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.fleet.firmware.build import table_of
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.front import front_sources
from gossamer.fleet.image.image import build_fleet_image, fleet_words, has_same_front
from gossamer.fleet.image.memory import Fit, board_sizes, check_fit
from gossamer.fleet.traces.trace import read_fleet_trace
from gossamer.fleet.trial.on_emulator import EmulatedAir
from gossamer.fleet.twin.boards import Air, build_board
from tests.fleet.sensing import RATE_HZ, beep, dense, ear, eye, fleet_of, hiss, write_file
from tests.fleet.sensors import APP, KEY
from tests.fleet.trial.test_commands import has_emulator, needs_emulator
from tests.hil.idf.nodes import Board
from tests.hil.idf.project import build
from tests.link.test_mqtt import until
from tests.messages import mentions
from tests.outside import outside
from tests.tflite.single import int8, one_operator, plain

MEL, WORDS, MODEL = 'kind = "mel"', 'kind = "words"', 'kind = "model"'
PLAIN = f"{MODEL}, low_light = false"  # test_low_light.py has the default.
MOTION = 'kind = "motion", channels = 3, rate_hz = 100, window = 64, step = 64'
# Its microphone would drown the trace, if the board heard it.
NOISY_APP = """
#include "freertos/FreeRTOS.h"
#include "freertos/task.h"
#include "gossamer.h"
void app_main(void)
{
    static const gossamer_app_t app = {0};
    static const int16_t noise[800] = {30000, -30000};
    gossamer_start(&app);
    for (;; vTaskDelay(pdMS_TO_TICKS(100))) {
        (void)gossamer_feed(noise, 800);
    }
}
"""


def float_model() -> bytes:
    x, y = (plain(name, (1, 16, 16, 3), DType.FLOAT32) for name in "xy")
    return write(one_operator("RELU", [x], y, Options()))


def two_inputs() -> bytes:
    return write(one_operator("ADD", [int8("a", (1, 4)), int8("b", (1, 4))], int8("y", (1, 4)), FusedOptions()))


def image_of(fleet: Fleet) -> bytes:
    return build_fleet_image(fleet, scaling=np.ones((2, fleet.own.front.features), np.float32))


@pytest.mark.parametrize(
    ("front", "backbone", "message"),
    [
        (MODEL, None, "fleet.front.file: is missing; name an int8 .tflite file: `gossamer fleet backbone` makes one"),
        (f'{MODEL}, file = "gone.tflite"', None, "gone.tflite does not exist; correct the path"),
        (f'{MODEL}, file = "traces"', None, "traces cannot be read"),
        (MODEL, lambda: b"no model", "net.tflite is not a .tflite file"),
        (MODEL, lambda: eye()[:200], "net.tflite is damaged"),
        (MODEL, float_model, "net.tflite has a float32 input; a backbone needs int8 at both ends"),
        (MODEL, two_inputs, "net.tflite has 2 inputs; a backbone has one"),
        (WORDS, eye, "has the input [1, 16, 16, 3]; `words` needs a streaming model of [1, 8, 32, 1]"),
        (MODEL, ear, 'has the input [1, 8, 32, 1]; that is a speech embedding: write kind = "words"'),
        (MODEL, lambda: dense((1, 9, 9, 2)), "has the input [1, 9, 9, 2]; `model` needs a picture"),
        (f"{MODEL}, channels = 3", eye, "channels: is 3; allowed 768, as net.tflite has the input [1, 16, 16, 3]"),
        (f"{MODEL}, rate_hz = 9, step = 1, window = 9", lambda: dense((1, 8, 3)), "window: is 9; allowed 8, as net"),
        (f"{MODEL}, rate_hz = 9, step = 1, window = 9, channels = 3", lambda: dense((1, 24)), "is 9; allowed 8, as"),
        (MEL, eye, "fleet.front.file: does not apply to the front end 'mel'"),
        (f"{MEL}, rate_hz = 16000", None, "fleet.front.rate_hz: is 16000; allowed 8000"),
        (f"{MEL}, channels = 2", None, "fleet.front.channels: is 2; allowed <= 1"),
        (f"{MEL}, window = 1000", None, "window: is 1000; allowed 1 to 64 times fleet.front.step, which is 640"),
        (f"{MEL}, pose = true", None, "fleet.front.pose: does not apply to the front end 'mel'"),
        (f"{MEL}, mel = true", None, "fleet.front.mel: does not apply to the front end 'mel'"),
        (f"{WORDS}, step = 320", ear, "fleet.front.step: is 320; allowed 640"),
        (MOTION.replace("100", "8000"), None, "fleet.front.rate_hz: is 8000; allowed <= 1000"),
    ],
)
def test_a_wrong_front_is_refused_with_its_line(
    front: str, backbone: Callable[[], bytes] | None, message: str, tmp_path: Path
) -> None:
    with pytest.raises(ExperimentError) as refused:
        fleet_of(tmp_path, front, backbone() if backbone else None)
    assert "fleet.toml:7: " in str(refused.value) and message in str(refused.value)


def test_boards_with_another_backbone_or_option_are_another_fleet(tmp_path: Path) -> None:
    """Their frames have another key, and they drop their samples when they are flashed."""
    readings = f"{MODEL}, rate_hz = 100, step = 64"
    for fronts in [
        [(WORDS, ear(0)), (WORDS, ear(1)), (f"{WORDS}, mean_of = 2", ear(0)), (f"{WORDS}, mel = true", ear(0))],
        [(readings, dense((1, 64, 3))), (f"{readings}, counts_per_unit = 9", dense((1, 64, 3)))],
    ]:
        fleets = [fleet_of(tmp_path / str(number), *front) for number, front in enumerate(fronts)]
        images = [image_of(fleet) for fleet in fleets]
        assert len({fleet_words(image)["model"] for image in images}) == len(images)
        assert [has_same_front(fleets[0], image) for image in images] == [True] + [False] * (len(images) - 1)
    plain_, written_out = (fleet_of(tmp_path, MOTION + more) for more in ("", ", pose = false, mean_of = 1"))
    assert image_of(plain_) == image_of(written_out) and b"GFRO" not in image_of(plain_)


def pooling(side: int) -> bytes:
    options = PoolOptions(padding=Padding.VALID, stride=(side // 2,) * 2, window=(side // 2,) * 2)
    return write(one_operator("MAX_POOL_2D", [int8("x", (1, side, side, 3))], int8("y", (1, 2, 2, 3)), options))


@pytest.mark.long
def test_the_fit_counts_the_arena_and_the_flash_of_a_backbone(tmp_path: Path) -> None:
    def fit(backbone: bytes, *overrides: str) -> str:
        fleet = fleet_of(tmp_path, MODEL, backbone, *overrides)
        return check_fit(fleet, image_of(fleet)).report()

    assert "warning" not in fit(pooling(200))  # a picture of 120,000 bytes
    assert mentions(fit(pooling(264)), "Wi-Fi", "180,000", "smaller backbone")
    assert "PSRAM" not in fit(pooling(200)) and "warning" not in (said := fit(pooling(220)))
    assert mentions(said, "135,000", "PSRAM")
    assert mentions(fit(pooling(264), "boards.module=n8r8"), "warning", "backbone", "180,000")
    assert mentions(fit(dense((1, 32, 32, 3), 170)), "warning", "flash", "495,000")  # 522,240 bytes of weights
    with pytest.raises(RunError, match="300,000.*smaller backbone"):
        fit(pooling(294), "fleet.keep=1024")
    with pytest.raises(RunError, match=r"net.tflite.*1,4\d\d,\d+ bytes of flash"):
        fit(dense((1, 32, 32, 3), 470))


@pytest.mark.long
def test_the_flash_for_a_backbone_depends_on_the_link_of_the_project(tmp_path: Path) -> None:
    def fit(outputs: int) -> Fit:
        fleet = fleet_of(tmp_path, MODEL, dense((1, 32, 32, 3), outputs))  # 3,072 bytes of weights per output
        return check_fit(fleet, image_of(fleet))

    (tmp_path / "CMakeLists.txt").touch()
    (tmp_path / "sdkconfig.defaults").write_text("CONFIG_GOSSAMER_RADIO=y\n")
    assert not (found := fit(140)).obstacles() and "warning" not in found.report()
    assert mentions(found.report(), "the backbone takes", "fits over ESP-NOW", "broker", "385,000")
    (tmp_path / "sdkconfig").write_text("# CONFIG_GOSSAMER_RADIO is not set\n")
    assert mentions((found := fit(140)).report(), "warning", "at a broker", "385,000") and found.obstacles()
    assert "broker" not in fit(110).report()


@pytest.mark.long
def test_ten_classes_of_512_features_leave_room_for_a_backbone(tmp_path: Path) -> None:
    def fleet_with(classes: int, keep: int) -> Fleet:
        names = json.dumps([f"c{number}" for number in range(classes)])
        return fleet_of(tmp_path, PLAIN, dense((1, 8, 8, 1), 512), f"fleet.classes={names}", f"fleet.keep={keep}")

    samples_bytes, weights_bytes = 90 * 512, 4 * 10 * 513
    assert board_sizes(image_of(fleet_with(10, 90)))[0] <= samples_bytes + 2 * weights_bytes + 32_000
    many = fleet_with(45, 45)  # a network of this size would be refused for its checkpoints
    assert "warning: a board needs 2" in check_fit(many, image_of(many)).report()


def write_sounds(folder: Path, count: int) -> None:
    """Write two boards that hear low and high beeps in turn; the first is told its first four."""
    samples = np.concatenate(
        [*(np.concatenate([hiss(1.6), beep(2000 if at % 2 else 400)]) for at in range(count)), hiss(2)]
    )
    lines = [f"{2 * at + 1.6}\t{2 * at + 2}\t{'high' if at % 2 else 'low'}\n" for at in range(count)]
    for name in "ab":
        with wave.open(str(folder / f"traces/{name}.wav"), "wb") as file:
            file.setparams((1, 2, RATE_HZ, 0, "NONE", ""))
            file.writeframes(samples.tobytes())
        (folder / f"traces/{name}.txt").write_text("".join(lines))
    (folder / "traces/a.told.txt").write_text("".join(lines[:4]))


def write_pictures(folder: Path, count: int) -> None:
    """Likewise with dark and bright pictures."""
    draw = np.random.default_rng(1)
    for name in "ab":
        (board := folder / "traces" / name).mkdir()
        rows = ["ms,file,label,truth"]
        for at in range(count):
            truth = "high" if at % 2 else "low"
            Image.fromarray(draw.integers(0, 40, (16, 16, 3), np.uint8) + 200 * (at % 2)).save(board / f"{at}.png")
            rows.append(f"{1000 * (at + 1)},{at}.png,{truth if name == 'a' and at < 4 else ''},{truth}")
        (board / "pictures.csv").write_text("\n".join([*rows, ""]))


def tried(file: Path, capfd: pytest.CaptureFixture[str], *options: str) -> Any:
    (file.parent / "main.c").write_text(NOISY_APP)
    places = ["--app", str(file.parent / "main.c"), "-o", str(file.parent / "run")]
    assert main(["fleet", "try", str(file), *places, "--json", *options]) == 0
    return json.loads(capfd.readouterr().out)["boards"]


@pytest.mark.long
@pytest.mark.parametrize("kind", ["mel", pytest.param("words", marks=pytest.mark.slow), "model"])
def test_one_board_teaches_another(kind: str, tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    """On the emulator `try` also compares every answer's distance and every frame, bit for bit."""
    file = write_file(tmp_path, *{"mel": (MEL, None), "words": (WORDS, ear()), "model": (PLAIN, eye())}[kind])
    (write_pictures if kind == "model" else write_sounds)(tmp_path, 10)
    teacher, pupil = tried(file, capfd, "--on", "emu" if has_emulator() else "here")
    assert (teacher["told"], pupil["told"]) == (4, 0)
    right, asked = ("right", "windows") if kind == "model" else ("named", "events")
    assert pupil[right] == pupil[asked] > 3


@pytest.mark.long
@needs_emulator
@pytest.mark.slow
def test_listening_to_words_is_within_its_budget(tmp_path: Path) -> None:
    """Every step costs the same, and emulating one takes many seconds."""
    fleet = fleet_of(tmp_path, WORDS, outside("senses/models/speech_embedding_stream_int8.tflite").read_bytes())
    write_sounds(tmp_path, 0)
    front, traces = fleet.own.front, [read_fleet_trace(fleet, tmp_path / "traces/a.wav")]
    parts = build_board(APP, front_sources(front)), image_of(fleet), KEY, traces, tmp_path / "run"
    with EmulatedAir(*parts, front_sources(front, for_chip=True)) as air:
        list(air.run(85))
        assert 10e6 < (air.costs(0).listening or 0) <= 30e6


@pytest.mark.long
def test_a_program_without_the_images_backbone_does_not_start(tmp_path: Path) -> None:
    built, flashed = fleet_of(tmp_path / "a", WORDS, ear(0)), fleet_of(tmp_path / "b", WORDS, ear(1))
    write_sounds(tmp_path / "b", 1)
    trace = read_fleet_trace(flashed, tmp_path / "b/traces/a.wav")
    for sources, message in [(front_sources(built.own.front), "have different backbones"), ((), "has none")]:
        with Air(build_board(APP, sources), image_of(flashed), KEY, [trace], tmp_path / "run") as air:
            events = list(air.run(3000))
        (failed,) = (event for event in events if event.kind in "XW")
        assert message in failed.values[0]


@pytest.mark.long
def test_build_writes_the_backbone_and_the_folder_keeps_it(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    file, out = write_file(tmp_path, MODEL, eye()), tmp_path / "out"
    write_pictures(tmp_path, 4)
    words = ["fleet", "build", str(file), "-o", str(out)]
    assert main(words) == 0 and "/backbone.c" in (out / "program.cmake").read_text("utf-8")
    assert f"{zlib.crc32(eye()):#010x}" in (out / "backbone.c").read_text()
    assert "ee.vmulas" in (out / "backbone_net_vector.S").read_text()
    assert main(words) == 0 and "the image is the same as before" in capfd.readouterr().out
    (tmp_path / "net.tflite").write_bytes(eye(1))
    assert main(words) == 2
    said = capfd.readouterr().err
    assert "changed: fleet.front\n" in said and "lose all their samples" in said and "backbone is part of the" in said
    assert main([*words, "--replace"]) == 0
    (tmp_path / "net.tflite").unlink()
    stored = [FleetFolder.read(folder).fleet.own.front.file for folder in (out / "earlier/1", out)]
    assert [backbone and backbone.crc for backbone in stored] == [zlib.crc32(eye()), zlib.crc32(eye(1))]


@pytest.fixture(scope="module")
def feeder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    app = tmp_path_factory.mktemp("feeder") / "app.c"
    app.write_text(f'#define BACKBONE_CRC {zlib.crc32(eye())}u\n#include "{Path(__file__).with_name("feeder.c")}"\n')
    return build(app.parent, {}, app, "-Wl,--wrap=esp_timer_get_time")


@pytest.mark.long
@pytest.mark.realtime
def test_an_application_feeds_its_board_under_esp_idf(feeder: Path, tmp_path: Path) -> None:
    network = ["model.kind=network", "model.layers=[96, 2]"]
    sound, pictures = load_fleet(write_file(tmp_path / "a", MEL), network), fleet_of(tmp_path / "b", PLAIN, eye())
    cases = [  # 4 is GOSSAMER_BAD_INPUT, 5 GOSSAMER_NO_USE; 16,000 samples have 10 windows
        (sound, {}, "sound 0, picture 4, half 4, forget 5, normal 5, windows 10, input 0."),
        (pictures, {}, "sound 4, picture 0, half 4, forget 0, normal 5, windows 1, input 72."),
        (sound, {"READS": "1"}, "`read` cannot deliver sound or pictures"),
    ]
    for number, (fleet, environment, line) in enumerate(cases):
        board = Board(tmp_path, feeder, number, image_of(fleet), KEY, table_of(4))
        try:
            board.start(environment)
            until(lambda board=board: "windows" in board.said or "`read`" in board.said, 30)  # type: ignore[misc]
            assert line in board.said
        finally:
            board.cut()


@pytest.mark.long
@pytest.mark.realtime
def test_pictures_are_refused_until_the_application_asks_for_the_region(feeder: Path, tmp_path: Path) -> None:
    fleet = fleet_of(tmp_path / "a", f"{MODEL}, region = [10.1, 50, 25, 50]", eye())
    board = Board(tmp_path, feeder, 0, image_of(fleet), KEY, table_of(4))
    try:
        board.start({})
        until(lambda: "region 32 120 81 120, picture 0." in board.said, 30)
        assert "picture 4, half 4" in board.said and "ignores fleet.front.region" in board.said
    finally:
        board.cut()


@pytest.mark.long
@pytest.mark.realtime
def test_an_application_that_stops_feeding_is_a_silent_sensor_until_it_resumes(feeder: Path, tmp_path: Path) -> None:
    board = Board(tmp_path, feeder, 0, image_of(fleet_of(tmp_path, MEL)), KEY, table_of(4))
    try:
        board.start({"STOPS": str(tmp_path / "resume")})
        until(lambda: "silent for a minute" in board.said.partition("the long pause begins")[2], 30)
        assert board.said.count("silent for a minute") == 1 and "works again" not in board.said
        (tmp_path / "resume").touch()
        until(lambda: "the sensor works again" in board.said, 30)
    finally:
        board.cut()
