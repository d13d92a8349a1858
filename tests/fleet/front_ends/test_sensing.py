"""What a board senses: the features of numpy and tflite-micro, and the windows of labels (SPEC.md 15.2, 15.3)."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest
from numpy.lib.stride_tricks import sliding_window_view

from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.image.front import front_features, stream_features
from gossamer.spec.constants import Trouble
from gossamer.spec.fronts.model import Model
from gossamer.spec.fronts.sound import Sound, log_mel
from tests.fleet.front_ends.test_front import windows
from tests.fleet.sensing import (
    I16,
    RATE_HZ,
    STEP,
    WINDOW,
    Probe,
    beep,
    dense,
    ear,
    eye,
    fleet_of,
    hiss,
    scaled,
    scaling_for,
    with_oracle,
)
from tests.outside import outside

MEL, WORDS = 'kind = "mel"', 'kind = "words"'
PLAIN_PICTURES = 'kind = "model", low_light = false'  # test_low_light.py has the default.
MOTION = 'kind = "motion", channels = 3, rate_hz = 100, window = 64, step = 64'
EXTREMES = np.tile(np.array([32767, -32768, -32768], np.int16), 700)
SOUND = np.concatenate([beep(300), hiss(0.3, 900) + 1500, np.zeros(3000, np.int16), EXTREMES, beep(2100), hiss(1)])
OK, NO_SAMPLE = 0, 2


def slow_log_mel(samples: I16) -> np.ndarray:
    """Return the bands of whole frames in double precision, from a matrix of triangles."""
    frames = sliding_window_view(samples.astype(float), 200)[40::80]
    power = 4 * np.abs(np.fft.rfft((frames - frames.mean(1, keepdims=True)) * np.hanning(201)[:-1], 256)) ** 2
    mels = np.linspace(0.9, 15 + 27 * np.log(3.8) / np.log(6.4), 34)
    edges = np.where(mels < 15, mels * 200 / 3, 1000 * 6.4 ** ((mels - 15) / 27))
    hz = np.fft.rfftfreq(256, 1 / RATE_HZ)
    bank = [np.interp(hz, edges[i : i + 3], [0, 2 / (edges[i + 2] - edges[i]), 0]) for i in range(32)]
    return np.asarray(np.log(power @ np.transpose(bank) + 0.01))


def test_the_bands_and_their_statistics_are_those_of_a_mel_spectrum(tmp_path: Path) -> None:
    samples = np.concatenate([beep(300), hiss(0.6, 900) + 1500, beep(2100)])
    expected = slow_log_mel(samples)  # its first frame is the board's third
    assert log_mel(samples[None])[0][0, 2:] == pytest.approx(expected, abs=2e-3)
    level = expected[5:134] * 10 / np.log(10)  # the second window, and the frame before it
    statistics = [level[1:].mean(0) - level[1:].mean(), level[1:].std(0), np.abs(np.diff(level, axis=0)).mean(0)]
    found = stream_features(fleet_of(tmp_path, MEL).own.front, samples)
    assert found[1] == pytest.approx(np.concatenate(statistics), abs=5e-3)


def test_pose_and_shape_are_means_and_correlations_and_tell_left_from_right(tmp_path: Path) -> None:
    front, readings = fleet_of(tmp_path, f"{MOTION}, pose = true").own.front, windows(8, 64, 3)[2:] // 2
    found, apart = front_features(front, readings), readings - readings.mean(axis=1, keepdims=True)
    assert found[:, 51:54] == pytest.approx(readings.mean(axis=1))
    pairs = [np.corrcoef(one.T)[np.triu_indices(3, 1)] for one in readings]
    assert found[:, 54:57] / 32 == pytest.approx(np.array(pairs), abs=1e-4)
    course = (apart / apart.std(axis=(1, 2), keepdims=True)).reshape(-1, 16, 4, 3).mean(axis=2)
    assert found[:, 57:] / 32 == pytest.approx(course.swapaxes(1, 2).reshape(-1, 48), abs=1e-4)
    mirrored = front_features(front, -readings)
    assert np.array_equal(mirrored[:, :51], found[:, :51]) and np.array_equal(mirrored[:, 57:], -found[:, 57:])
    assert fleet_of(tmp_path, f"{MOTION}, pose = true", None, "fleet.labels=state").own.front.features == 57


def test_readings_are_quantized_as_the_model_states(tmp_path: Path) -> None:
    fleet = fleet_of(tmp_path, 'kind = "model", rate_hz = 50, step = 2, counts_per_unit = 200', dense((1, 3, 2)))
    model, readings = fleet.own.front.definition, np.array([[[0, 200], [-26, 14], [9000, -9000]]], np.int16)
    assert isinstance(model, Model) and (model.window, model.channels, model.picture) == (3, 2, None)
    assert model.inputs(readings).tolist() == [[3, 23, 0, 4, 127, -128]]  # 200 counts are 1.0, or 20 steps of 0.05


@pytest.mark.long
@pytest.mark.parametrize(("counts", "message"), [(1, "beyond the input range"), (1e6, "almost none of the input")])
def test_readings_in_the_wrong_unit_get_a_warning(counts: float, message: str, tmp_path: Path) -> None:
    front = f'kind = "model", rate_hz = 100, step = 64, counts_per_unit = {counts}'
    with pytest.warns(UserWarning, match=f"{message}.* set fleet.front.counts_per_unit"):
        front_features(fleet_of(tmp_path, front, dense((1, 64, 3))).own.front, windows(4, 64, 3))


def assert_streams_agree(fleet: Fleet, samples: I16, block: int) -> Probe:
    """Compare two runs of a sound, with a gap in the middle of a step before the second."""
    reference = with_oracle(fleet)
    assert isinstance(reference, Sound)
    (features,), (lively,) = reference.stream(samples[None])
    assert np.array_equal(stream_features(fleet.own.front, samples), features)
    probe = Probe(fleet, scaling_for(features))
    probe.feed(samples, block)
    probe.feed(hiss(0.01))
    probe.skip()
    probe.feed(samples, block)
    assert (probe.windows, probe.lively) == (2 * scaled(features).tolist(), 2 * lively.tolist())
    return probe


@pytest.mark.long
@pytest.mark.parametrize(("front", "block"), [(MEL, 1), (MEL, 99_999), (f"{MEL}, window = 1200, step = 240", 77)])
def test_mel_has_the_same_bits_in_c(front: str, block: int, tmp_path: Path) -> None:
    assert_streams_agree(fleet_of(tmp_path, front), SOUND[: len(SOUND) // 1920 * 1920], block)


@pytest.mark.long
def test_words_has_the_bits_of_tflite_micro_and_runs_without_the_lock(tmp_path: Path) -> None:
    probe = assert_streams_agree(fleet_of(tmp_path, WORDS, ear()), SOUND[: 32 * STEP], 512)
    assert list(probe.board.probe_runs) == [2 * 32, 0]


@pytest.mark.long
def test_words_with_mel_has_the_features_of_both_and_the_same_bits_in_c(tmp_path: Path) -> None:
    samples, fleet = SOUND[: 32 * STEP], fleet_of(tmp_path, f"{WORDS}, mel = true", ear())
    apart = [
        stream_features(one.own.front, samples) for one in (fleet_of(tmp_path, WORDS, ear()), fleet_of(tmp_path, MEL))
    ]
    assert np.array_equal(stream_features(fleet.own.front, samples), np.hstack(apart))
    assert_streams_agree(fleet, samples, 512)


@pytest.mark.long
def test_words_with_the_speech_embedding_depends_on_its_window_alone(tmp_path: Path) -> None:
    fleet = fleet_of(tmp_path, WORDS, outside("senses/models/speech_embedding_stream_int8.tflite").read_bytes())
    samples = SOUND[: 24 * STEP]
    assert_streams_agree(fleet, samples, 160)
    alone = front_features(fleet.own.front, samples[None, -WINDOW:, None])
    assert np.array_equal(alone[0], stream_features(fleet.own.front, samples)[-1])


@pytest.mark.long
@pytest.mark.parametrize(
    ("front", "backbone"),
    [
        (f"{MOTION}, pose = true", None),
        (f"{MOTION}, pose = true, shape = false", None),
        ('kind = "model", rate_hz = 100, step = 64, counts_per_unit = 4000', dense((1, 64, 3))),
        (PLAIN_PICTURES, eye()),
    ],
    ids=["shape", "pose", "readings", "pictures"],
)
def test_windows_and_pictures_have_the_same_bits_in_c(front: str, backbone: bytes | None, tmp_path: Path) -> None:
    fleet = fleet_of(tmp_path, front, backbone)
    pictures = np.random.default_rng(0).integers(0, 256, (12, 1, 768), np.uint8)
    given = pictures if fleet.own.front.picture else windows(12, 64, 3)
    features, lively = with_oracle(fleet).read(given.astype(np.int16))
    assert np.array_equal(front_features(fleet.own.front, given.astype(np.int16)), features)
    probe = Probe(fleet, scaling_for(features))
    probe.feed(np.concatenate(given), 50)
    assert (probe.windows, probe.lively) == (scaled(features).tolist(), lively.tolist())
    assert list(probe.board.probe_runs) == [12 if backbone else 0, 0]
    if fleet.own.front.picture:
        assert probe.board.probe_label(1, 5000) == OK and probe.samples() == [(1, 11)]  # the newest


@pytest.mark.long
@pytest.mark.parametrize("front", [MOTION, f"{MEL}, window = 160, step = 80"], ids=["motion", "mel"])
def test_mean_of_slides_over_the_last_whole_windows_across_gaps(front: str, tmp_path: Path) -> None:
    readings = np.concatenate(windows(12, 64, 3)) if front == MOTION else SOUND[:1500]
    found = []
    for count in (1, 5):
        probe = Probe(fleet_of(tmp_path, f"{front}, mean_of = {count}"))
        probe.feed(readings)
        probe.skip()
        probe.feed(readings)
        found.append(probe.windows)
    assert found[1] == np.floor(sliding_window_view(found[0], 5, axis=0).mean(axis=2) + 0.5).tolist()


@pytest.mark.long
@pytest.mark.parametrize(("labels", "named"), [("event", [39]), ("state", [37, 38, 39])])
def test_a_label_reaches_the_pictures_that_it_means(labels: str, named: list[int], tmp_path: Path) -> None:
    probe = Probe(fleet_of(tmp_path, 'kind = "model", rate_hz = 1', eye(), f"fleet.labels={labels}"))
    probe.feed(np.random.default_rng(0).integers(0, 256, (40, 768), np.uint8))
    assert probe.board.probe_label(1, 3500) == OK and probe.samples() == [(1, picture) for picture in named]


@pytest.mark.long
def test_a_picture_becomes_background_only_after_32_more(tmp_path: Path) -> None:
    """Until then a late label may still name it."""
    probe = Probe(fleet_of(tmp_path, PLAIN_PICTURES, eye(), "fleet.background=low"))
    ages = []
    for number, picture in enumerate(np.random.default_rng(0).integers(0, 256, (200, 1, 768), np.uint8)):
        probe.feed(picture)
        ages += [number - taken for _, taken in probe.samples()]
    assert set(ages) == {32}


def middle_s(window: int) -> float:
    return (window * STEP + WINDOW / 2) / RATE_HZ


@pytest.mark.long
@pytest.mark.parametrize("late_s", [0, 0.3, 2, 9])
def test_a_label_finds_the_window_that_centres_the_word_however_soon_it_comes(late_s: float, tmp_path: Path) -> None:
    probe, after = Probe(fleet_of(tmp_path, MEL)), hiss(10, 25)
    probe.feed(np.concatenate([hiss(3), beep(700), after[: round(late_s * RATE_HZ)]]))
    assert probe.board.probe_label(0, 10_000) == probe.board.probe_label(1, 10_000) == OK  # a correction
    probe.feed(after[round(late_s * RATE_HZ) :])
    samples = probe.samples()
    assert samples[-1][0] == 1 and len({window for _, window in samples}) == 1
    assert middle_s(samples[-1][1]) == pytest.approx(3.2, abs=0.05)


@pytest.mark.long
def test_a_waiting_label_is_kept_at_a_gap_and_a_short_one_does_not_wait(tmp_path: Path) -> None:
    probe = Probe(fleet_of(tmp_path, MEL))
    assert probe.board.probe_label(1, 3000) == NO_SAMPLE
    probe.feed(np.concatenate([hiss(2), beep(700)]))
    assert probe.board.probe_label(1, 3000) == OK and probe.samples() == []
    probe.skip()
    assert probe.samples() == [(1, len(probe.windows) - 1)]
    probe.feed(np.concatenate([hiss(2, 30), beep(900)]))
    assert probe.board.probe_label(0, 400) == OK and probe.samples() == [(0, len(probe.windows) - 1)]


@pytest.mark.long
def test_a_state_of_sound_is_sampled_every_half_window(tmp_path: Path) -> None:
    probe = Probe(fleet_of(tmp_path, MEL, None, "fleet.labels=state"))
    probe.feed(hiss(5))  # 47 windows
    assert probe.board.probe_label(1, 3000) == OK and probe.samples() == [(1, 16), (1, 24), (1, 32), (1, 40)]
    assert probe.board.probe_label(0, 200) == OK and len(probe.samples()) == 1


@pytest.mark.long
def test_clipped_and_silent_audio_are_troubles_while_the_board_keeps_answering(tmp_path: Path) -> None:
    probe, loud = Probe(fleet_of(tmp_path, MEL)), np.clip(hiss(1).astype(int) * 1000, -32768, 32767).astype(np.int16)
    dead, fed = np.full(31 * RATE_HZ, -1200, np.int16), 0
    for samples, trouble in [
        (np.concatenate([hiss(2), loud[:2000], hiss(1)]), 0),  # a bang
        (loud, Trouble.CLIPPED),
        (dead, 0),
        (dead, Trouble.SENSOR),
        (hiss(0.2, 2), 0),
    ]:
        probe.feed(samples, 4096)
        fed += len(samples)
        assert (probe.board.probe_trouble(), len(probe.windows)) == (trouble, (fed - WINDOW) // STEP + 1)
