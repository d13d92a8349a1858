"""Speech models that describe themselves, fleets without recordings, and audio that a board cannot use as it is."""

from __future__ import annotations

import json
import struct
from pathlib import Path

import numpy as np
import pytest
import tflite

from gossamer.cli import main
from gossamer.errors import ExperimentError, GossamerError
from gossamer.fleet.config.speech_entry import with_speech_entry
from gossamer.fleet.firmware.cautions import cautions
from gossamer.fleet.image.front import front_sources
from gossamer.fleet.image.image import build_fleet_image, fleet_words, scaling_of
from gossamer.fleet.image.memory import board_sizes
from gossamer.fleet.traces.trace import read_fleet_trace
from gossamer.fleet.twin.boards import Air, Board, build_board
from gossamer.models import zoo
from gossamer.spec.constants import Block, Lesson, Trouble
from gossamer.spec.fronts import SpeechEntry
from gossamer.spec.fronts.sound import log_mel
from gossamer.spec.image import build_image, pack_block, parse_image
from gossamer.spec.spotting import UNKNOWN
from tests.fleet.front_ends.test_sensing import SOUND, assert_streams_agree
from tests.fleet.image.test_front_models import MEL, WORDS, image_of, tried, write_sounds
from tests.fleet.runtime.test_lessons import REFUSED
from tests.fleet.sensing import STEP, WINDOW, Probe, ear, fleet_of, hiss, with_oracle, write_file
from tests.fleet.sensors import APP, KEY
from tests.fleet.trial.test_commands import needs_emulator
from tests.messages import mentions

OUTPUTS = 6  # of `ear`


def described(pooled: int = 1, unknown_below: float = 0.55) -> bytes:
    return with_speech_entry(ear(), pooled=pooled, unknown_below=unknown_below)


def test_the_entry_replaces_an_earlier_one_and_keeps_the_rest_of_a_converted_file() -> None:
    def entries(data: bytes) -> list[tuple[bytes, bytes]]:
        model = tflite.Model.GetRootAs(data)
        own = map(model.Metadata, range(model.MetadataLength()))
        return [(entry.Name(), model.Buffers(entry.Buffer()).DataAsNumpy().tobytes()) for entry in own]

    original = zoo.get("digits_mlp").tflite.read_bytes()
    written = with_speech_entry(with_speech_entry(original, pooled=3, unknown_below=0), pooled=1, unknown_below=0.5)
    *others, (name, text) = entries(written)
    assert others == entries(original) != [] and written.index(original) % 16 == 0
    assert (name, json.loads(text)) == (b"gossamer.words", {"pooled": 1, "unknown_below": 0.5})
    with pytest.raises(GossamerError, match="pooled"):
        with_speech_entry(original, pooled=8, unknown_below=0.5)


@pytest.mark.parametrize(
    ("right", "wrong"),
    [(b'": 1,', b'": 0,'), (b"0.55", b"1.55"), (b"0.55", b'"no"'), (b"pooled", b"pulled"), (b'{"po', b"\xff\0po")],
)
def test_an_entry_that_this_version_does_not_know_is_refused(right: bytes, wrong: bytes, tmp_path: Path) -> None:
    with pytest.raises(ExperimentError) as refused:
        fleet_of(tmp_path, WORDS, described().replace(right, wrong, 1))
    assert mentions(str(refused.value), "fleet.front.file", "gossamer.words", "update")


def test_the_limit_is_the_default_for_examples_only(tmp_path: Path) -> None:
    network = 'model.kind="network"', f"model.layers=[{OUTPUTS}, 2]"
    fleets = [fleet_of(tmp_path, WORDS, described(), *more) for more in ((), ["fleet.unknown_below=0"], network)]
    assert fleets[0].own.front.file.speech == SpeechEntry(1, 0.55)
    assert [fleet.own.unknown_below for fleet in fleets] == [0.55, 0, 0]
    assert fleet_of(tmp_path, WORDS, ear()).own.unknown_below == 0


def test_the_scaling_is_fixed_and_needs_no_traces(tmp_path: Path) -> None:
    """The folder of traces is empty, which is an error for any front end that reads it."""
    model = tflite.Model.GetRootAs(data := bytearray(described()))
    model.Subgraphs(0).Tensors(model.Subgraphs(0).Outputs(0)).Quantization().ZeroPointAsNumpy()[0] = -9
    image = build_fleet_image(fleet_of(tmp_path, f"{WORDS}, mel = true", bytes(data)))
    mean, gain = scaling_of(image).tolist()
    assert (mean[:OUTPUTS], gain[:OUTPUTS]) == ([-9] * OUTPUTS, [1] * OUTPUTS)
    assert (mean[OUTPUTS], mean[-1], gain[-1]) == (6, 3.5, 30)


def test_a_model_without_the_entry_keeps_its_image(tmp_path: Path) -> None:
    """The numbers are those of version 0.3.0."""
    images = [image_of(fleet_of(tmp_path, WORDS + more, ear())) for more in ("", ", mel = true")]
    assert [fleet_words(image)["model"] for image in images] == [0x8D58096B, 0x40C09C9E]


@pytest.mark.long
@pytest.mark.parametrize(("pooled", "more"), [(1, ""), (3, ", mel = true")])
def test_so_many_outputs_are_averaged_with_the_same_bits_in_c(pooled: int, more: str, tmp_path: Path) -> None:
    fleet, samples = fleet_of(tmp_path, WORDS + more, described(pooled)), SOUND[: 32 * STEP]
    assert_streams_agree(fleet, samples, 512)
    front = with_oracle(fleet)
    levels = log_mel(samples[None])[0].astype(float) / np.log(10) + 2
    outputs = front.backbone(np.rint(levels / 0.06 - 128).clip(-128, 127).astype(np.int8).reshape(1, 32, -1))[0]
    assert front.stream(samples[None])[0][0, -1, :OUTPUTS] == pytest.approx(outputs[-pooled:].mean(axis=0), abs=1e-4)


@pytest.mark.long
@pytest.mark.parametrize("pooled", [0, 1.5, 7, 8, float("nan")])
def test_a_board_refuses_an_image_with_a_wrong_number_of_outputs_to_average(pooled: float, tmp_path: Path) -> None:
    parsed = parse_image(build_fleet_image(fleet_of(tmp_path, WORDS, described(2))))

    def heap_bytes(value: float) -> int:
        blocks = {**parsed.blocks, Block.FLEET: bytes(parsed.blocks[Block.FLEET][:-4]) + struct.pack("<f", value)}
        behind = b"".join(pack_block(*block) for block in blocks.items())
        return board_sizes(build_image(parsed.config, parsed.test_x, parsed.test_y, parsed.given, behind))[0]

    assert heap_bytes(2) > 0 == heap_bytes(pooled)


@pytest.mark.long
@needs_emulator
def test_the_emulated_chip_has_the_same_bits(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    """`try` fails unless every frame and every answer's distance equal those on the PC."""
    file = write_file(tmp_path, WORDS, described(6))
    write_sounds(tmp_path, 2)
    (board,) = tried(file, capfd, "--on=emu", "--set=fleet.traces.files=a.*")
    assert board["told"] == 2 and board["emulated"]["rounds"] > 0


@pytest.mark.long
@pytest.mark.parametrize("seed", [0, 1], ids=["same", "different"])
def test_boards_with_different_speech_models_say_so_and_do_not_mix_samples(seed: int, tmp_path: Path) -> None:
    """The models have the same shape and scaling, so nothing but their checksums keeps the samples apart."""
    models = [with_speech_entry(ear(own), pooled=6, unknown_below=0.5) for own in (0, seed)]
    fleets = [fleet_of(tmp_path / name, WORDS, model) for name, model in zip("ab", models, strict=True)]
    programs = [build_board(APP, front_sources(fleet.own.front)) for fleet in fleets]
    images = [build_fleet_image(fleet) for fleet in fleets]
    write_sounds(tmp_path / "a", 8)
    traces = [read_fleet_trace(fleets[0], tmp_path / f"a/traces/{name}.wav") for name in "ab"]

    class MixedAir(Air):
        def start(self, board: Board) -> None:
            self._program = programs[board.number]
            (board.folder / "experiment.bin").write_bytes(images[board.number])
            super().start(board)

    with MixedAir(programs[0], images[0], KEY, traces, tmp_path / "run") as air:
        events = list(air.run(18_000))
    late = [event for event in events if event.kind == "W" and event.ms > 12_000]
    heard = [{event.values[0] for event in late if event.board == board} - {UNKNOWN} for board in (0, 1)]
    warned = {event.board for event in events if event.kind == "T" and "speech model" in event.values[0]}
    assert (heard, warned) == (([{0, 1}, set()], {0, 1}) if seed else ([{0, 1}, {0, 1}], set()))


@pytest.mark.parametrize(
    ("front", "backbone", "overrides", "has_hint"),
    [
        (MEL, None, (), True),
        (WORDS, ear(), (), True),
        (WORDS, described(), (), False),
        (MEL, None, ['fleet.labels="state"'], False),
    ],
    ids=["mel", "older model", "model with an entry", "states"],
)
def test_older_ways_to_listen_for_events_get_a_hint(
    front: str, backbone: bytes | None, overrides: list[str], has_hint: bool, tmp_path: Path
) -> None:
    fleet = fleet_of(tmp_path, front, backbone, *overrides)
    hints = [line for line in cautions(fleet, image_of(fleet), 2) if line.startswith("hint:")]
    assert [mentions(line, 'kind = "words"', "0.7") for line in hints] == [True] * has_hint
    limited = fleet_of(tmp_path, front, backbone, *overrides, "fleet.unknown_below=0.5")
    assert not any("0.7" in line for line in cautions(limited, image_of(limited), 2))


@pytest.mark.long
def test_without_traces_other_front_ends_are_scaled_on_synthetic_voices_with_a_warning(
    tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    file = write_file(tmp_path, MEL)
    (tmp_path / "traces").rmdir()
    build = ["fleet", "build", str(file), "-o", str(tmp_path / "out")]
    assert main(build) == 2, "the file names the folder, so it must exist"
    file.write_text(file.read_text().replace('scaling = "traces"', ""))
    capfd.readouterr()
    assert main(build) == 0 and mentions(capfd.readouterr().err, "warning", "synthetic", "fleet traces")


@pytest.mark.long
@pytest.mark.parametrize(
    ("rate_hz", "trouble"), [(16000, Trouble.RATE), (11025, Trouble.RATE), (4000, Trouble.RATE), (8400, 0)]
)
def test_audio_at_another_sample_rate_is_a_trouble(rate_hz: int, trouble: int, tmp_path: Path) -> None:
    probe = Probe(fleet_of(tmp_path, MEL))
    probe.board.probe_rate_hz = rate_hz
    probe.feed(hiss(15), 4096)
    assert probe.board.probe_trouble() == 0, "one period may be a backlog"
    probe.feed(hiss(7), 4096)
    assert probe.board.probe_trouble() == trouble
    is_refused = (probe.board.probe_label(0, 3000), probe.board.probe_lesson()) == (REFUSED, Lesson.RATE)
    assert is_refused == bool(trouble)


@pytest.mark.long
def test_the_first_window_after_a_long_pause_may_be_flat(tmp_path: Path) -> None:
    """The pause of an imported trace ends with a window of digital silence, which was reported as a silent sensor."""
    probe = Probe(fleet_of(tmp_path, MEL))
    probe.board.probe_rate_hz = 100  # so that the first window ends 102 s after the gap began
    probe.skip()
    probe.feed(np.zeros(WINDOW, np.int16))
    assert (len(probe.windows), probe.board.probe_trouble()) == (1, 0)
    probe.feed(np.zeros(STEP, np.int16))
    assert probe.board.probe_trouble() == Trouble.SENSOR
