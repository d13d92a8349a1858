"""The simulated devices, with values that were worked out from the data sheets, and the starters' drivers on them."""

from __future__ import annotations

import numpy as np
import pytest

from tests.fleet.device_bench import Scene, drive, hear, tone_level

pytestmark = pytest.mark.long
XIAO = "xiao-esp32s3-sense"


def answers(scene: Scene, *steps: str) -> list[str]:
    """Return the last line of each step that gives a result."""
    return [lines[-1].strip() for lines in drive(XIAO, *steps, scene=scene) if lines and lines[-1]]


def numbers(line: str) -> np.ndarray:
    return np.array(line.split(), int)


def test_an_mpu6050_sleeps_until_woken_and_follows_its_ranges() -> None:
    options = {"kind": "mpu6050", "counts_per_g": 1000, "counts_per_dps": 1}
    scene = Scene(options, 100, np.tile([1000, -500, 3000, 100, 0, -1], (50, 1)))
    assert answers(scene, "i2c 1 75", "i2c 1 6b", "i2c 2 3b") == ["68", "40", "0000"]
    steps = "i2c 0 6b 00", "i2c 6 3b", "i2c 6 43", "i2c 0 1b 08 10", "i2c 6 3b", "i2c 2 43", "i2c 0 6b 80", "i2c 1 1c"
    assert answers(scene, *steps) == ["4000e0007fff", "332c0000ff7d", "1000f8003000", "1996", "00"]


def test_a_full_fifo_drops_single_bytes_and_raises_its_flag_once() -> None:
    scene = Scene({"kind": "mpu6050"}, 100, np.tile([0x0102, 0x0304, 0x0506], (300, 1)))
    start = "i2c 0 6b 00", "i2c 0 19 09 01", "i2c 0 23 08", "i2c 0 38 10", "i2c 0 6a 40"  # It samples at 100 Hz.
    steps = "wait 100", "i2c 2 72", "i2c 6 74", "wait 2000", "i2c 2 72", "i2c 6 74", "i2c 1 3a", "i2c 1 3a"
    assert answers(scene, *start, *steps) == ["003c", "010203040506", "0400", "030405060102", "11", "00"]


def test_an_ads1115_converts_once_at_the_chosen_input_and_range() -> None:
    scene = Scene({"kind": "ads1115", "inputs": ("A0", "A2-A3")}, 1, np.tile([1024, -300], (3, 1)))
    single = "i2c 0 01 c3 83", "wait 7", "i2c 2 01", "i2c 2 00", "wait 1", "i2c 2 01", "i2c 2 00"  # It takes 7.8 ms.
    assert answers(scene, "i2c 2 01", *single) == ["8583", "4383", "0000", "c383", "2000"]
    for config, code in ("38", "b500"), ("3a", "8000"), ("58", "0000"):
        assert answers(scene, f"i2c 0 01 {config} e3", "wait 2", "i2c 2 00") == [code]


def test_a_described_lis3dh_keeps_its_settings_in_a_stall_and_loses_them_when_unplugged() -> None:
    options = {"kind": "i2c", "address": 0x18, "data": 0x28, "format": "int16le", "scale": 16, "register_mask": 0x7F}
    options |= {"initial": ({"register": 0x0F, "value": 0x33},), "needs": ({"register": 0x20, "value": 0x57},)}
    scene = Scene(options, 100, np.tile([1, -2, 4000], (50, 1)))
    steps = "i2c 1 0f", "i2c 2 a8", "i2c 0 20 57", "stall", "i2c 2 a8", "plug", "i2c 6 a8"
    found = answers(scene, *steps, "unplug", "i2c 2 a8", "plug", "i2c 2 a8")
    assert found == ["33", "0000", "timeout", "1000e0ffff7f", "failed", "0000"]


@pytest.mark.parametrize(
    ("board", "change", "level"),
    [
        (XIAO, "unplug", 0),
        ("home-assistant-voice-pe", "plug", 1),
        ("m5stack-cores3", "plug", 1),
        ("esp32-s3-box-3", "chip 40[43]=18", 0.501),  # The gain is 24 dB.
        ("esp32-s3-box-3", "chip 40[15]=03", 0),  # It is muted.
        ("esp32-s3-box-3", "chip 40[11]=61", 2),  # Its words are left-justified, so they come a bit early.
        ("m5stack-atom-echos3r", "chip 18[17]=cb", 1.995),  # The volume is 6 dB.
        ("m5stack-atom-echos3r", "chip 18[02]=20", 0),  # The dividers need twice the clock.
    ],
)
def test_a_tone_arrives_as_the_registers_say(board: str, change: str, level: float) -> None:
    assert tone_level(board, "listen", change) == pytest.approx(level, abs=0.01)


def test_the_wrong_format_loses_the_sign_of_a_microphone() -> None:
    assert tone_level("esp32-s3-eye", "msb", "listen") > 5


@pytest.mark.parametrize("board", [XIAO, "esp32-s3-eye"])
def test_the_microphone_halves_its_rate_without_aliases_or_offset(board: str) -> None:
    time_s = np.arange(16640) / 16000
    sound = 7000 + sum(6000 * np.sin(2 * np.pi * hz * time_s) for hz in (500, 3400, 4700, 7000))
    samples = hear(board, sound, 16000, "toggle enabling", "listen", "toggle enabling", "listen")
    levels = np.abs(np.fft.rfft(samples[4000:8000])) / 2000  # The lines are 2 Hz apart.
    assert levels[[250, 1700]] == pytest.approx([6000] * 2, rel=0.01)
    assert np.delete(levels, [250, 1700]).max() < 3  # 4,700 and 7,000 Hz would appear at 3,300 and 1,000 Hz.


def test_a_loud_microphone_saturates_and_does_not_wrap_around() -> None:
    sound = np.tile(np.repeat([30000, -30000], 20), 64)
    samples = hear("esp32-s3-box-3", sound, 16000, "listen", "chip 40[43]=1d")
    assert set(samples[640:][(np.arange(len(samples) - 640) - 16) % 20 == 4].tolist()) == {32767}


def test_the_microphone_refuses_the_block_after_an_overflow() -> None:
    for late_ms, is_whole in (239, True), (240, False):  # Six buffers hold 40 ms each.
        *_, first, second = drive(XIAO, "listen", f"wait {late_ms}", "hear", "hear")
        assert (first != ["failed"], second != ["failed"]) == (is_whole, True)


def test_the_camera_gives_the_newest_frame_as_small_rgb() -> None:
    frames = np.zeros((2, 240, 240, 3), int)
    frames[1, :120, :120, 0] = frames[1, :120, 120:, 1] = frames[1, 120:, :120, 2] = 255
    frames[1, 120::2, 120:] = 255  # These stripes must not alias.
    _, seen, unplugged = answers(Scene({"kind": "camera"}, 1, frames), "start", "wait 1000", "look", "unplug", "look")
    pixels = numbers(seen).reshape(96, 96, 3)
    assert (pixels[:48, :48] == (255, 0, 0)).all() and (pixels[:48, 48:] == (0, 255, 0)).all()
    assert (pixels[48:, :48] == (0, 0, 255)).all() and np.abs(pixels[48:, 48:] - 127.5).max() < 45
    assert unplugged == "failed"


def test_the_camera_gives_only_the_region() -> None:
    frames = np.zeros((1, 96, 96, 3), int)
    frames[0, :48, :, 0] = frames[0, 48:, :, 2] = 255
    seen = answers(Scene({"kind": "camera"}, 1, frames, (40, 12.5, 20, 50)), "start", "look")[1]
    assert (numbers(seen) == frames.ravel()).all()


@pytest.mark.parametrize(("kind", "holds_ms"), [("mpu6050", 170), ("mpu6500", 85)])
def test_the_accelerometer_recovers_from_an_overflow_or_a_power_cut(kind: str, holds_ms: int) -> None:
    scene = Scene({"kind": kind, "counts_per_g": 2048}, 1000, np.array([(ms, -1024, 2048) for ms in range(999)]))
    recovery = "drain", "drain", "wait 20", "drain"
    steps = "unplug", "start", "plug", "start", f"wait {holds_ms - 2}", "drain", f"wait {holds_ms + 1}", *recovery
    absent, opened, full, overflowed, second, reset, third = answers(scene, *steps, "unplug", "plug", *recovery)
    assert (absent, opened, overflowed, reset) == ("failed", "ok", "failed", "failed")
    for line, least in (full, holds_ms - 2), (second, 20), (third, 20):
        xyz = numbers(line).reshape(-1, 3)
        assert len(xyz) >= least and (np.diff(xyz[:, 0]) == 1).all() and (xyz[:, 1:] == (-1024, 2048)).all()


@pytest.mark.parametrize("mains_hz", [50, 60])
def test_the_clamp_measures_a_sine_and_comes_back_after_losing_power(mains_hz: int) -> None:
    tenths_of_amps = np.array([[0], [2], [100]])
    scene = Scene({"kind": "ads1115", "counts_per_volt": 300, "mains_hz": mains_hz}, 1, tenths_of_amps)
    cycle = "unplug", "plug", "measure", "wait 2", "measure", "wait 1000"
    found = answers(scene, "unplug", "start", "plug", "start", *3 * cycle)
    assert found[1] == "ok" and set(found[::2]) == {"failed"}
    assert list(map(int, found[3::2])) == pytest.approx([0, 46, 2300], rel=0.01)
