"""The drivers of named boards against the simulated devices. The expected pins come from the makers' sources."""

from __future__ import annotations

import pytest

from tests.fleet.device_bench import ES7210, drive, registers

pytestmark = pytest.mark.long
AXP2101, AW9523 = 0x34, 0x58


@pytest.mark.parametrize(
    ("board", "role", "mode", "codec"),
    [
        ("xiao-esp32s3-sense", "primary", "pdm 16000 Hz clock 42 data 41", []),
        ("esp32-s3-eye", "primary", "i2s 16000 Hz 32 bits left mclk -1 bclk 41 ws 42 data 2", []),
        ("home-assistant-voice-pe", "secondary", "i2s 16000 Hz 32 bits right mclk -1 bclk 13 ws 14 data 15", []),
        ("esp32-s3-box-3", "primary", "i2s 16000 Hz 16 bits left mclk 2 bclk 17 ws 45 data 16", ["es7210 16000"]),
        ("m5stack-cores3", "primary", "i2s 16000 Hz 16 bits left mclk 0 bclk 34 ws 33 data 14", ["es7210 16000"]),
        ("m5stack-atom-echos3r", "primary", "i2s 16000 Hz 16 bits left mclk 11 bclk 17 ws 3 data 4", ["es8311 16000"]),
    ],
)
def test_a_microphone_gets_its_pins_and_a_codec_its_clocks_first(
    board: str, role: str, mode: str, codec: list[str]
) -> None:
    assert drive(board, "open", "listen")[1] == [f"channel {role}", mode, "clocks on", *codec, "ok"]


def test_a_silent_codec_frees_the_channel_for_the_next_try() -> None:
    first, _, second = drive("esp32-s3-box-3", "listen", "plug", "listen", absent=ES7210)
    assert first[-3:] == ["clocks off", "channel deleted", "failed"] and second[-1] == "ok"
    assert [line for line in first + second if line.startswith("bus")] == ["bus 8 18"]


def test_a_plain_led_starts_dark_and_is_lit_by_any_colour() -> None:
    opened, *rest = drive("xiao-esp32s3-sense", "open", "blue", "dark", "poll", "0", "poll")
    assert opened[:3] == ["input 0 pull-up", "level 21 1", "output 21"]
    assert rest == [["level 21 0"], ["level 21 1"], ["up"], [], ["down"]]


def test_the_led_of_the_eye_is_never_driven_high() -> None:
    opened, lit = drive("esp32-s3-eye", "open", "blue")
    assert "open-drain 3" in opened and "output 3" not in opened and lit == ["level 3 1"]


def test_the_voice_pe_powers_its_ring_and_releases_its_audio_processor() -> None:
    opened, lit = drive("home-assistant-voice-pe", "open", "blue")
    assert opened[:6] == ["level 4 0", "output 4", "level 45 1", "output 45", "bus 5 6", "wait 100"]
    assert opened[-6:-4] == ["strip 21 12", "colour 0 0 0"] and lit == ["colour 0 0 200"]


def test_the_voice_pe_listens_only_once_channel_1_has_noise_suppression() -> None:
    first, _, second = drive("home-assistant-voice-pe", "listen", "plug", "listen", absent=0x42)
    assert first[-2:] == ["log E board", "failed"]
    assert second[:3] == ["wait 3000", "message 66 241 64 1 3", "channel secondary"]  # As in write_pipeline_stages.


def test_the_atom_leaves_pin_0_to_its_bus() -> None:
    opened, lit, *polls = drive("m5stack-atom-echos3r", "open", "blue", "0", "poll", "41", "poll")
    assert (opened, lit, polls) == (["bus 45 0", "input 41 pull-up", "ok"], [], [[], ["up"], [], ["down"]])


@pytest.mark.parametrize("fill", [0x00, 0xFF])
def test_the_cores3_powers_its_parts_and_leaves_other_bits_alone(fill: int) -> None:
    opened, lit, dark = drive("m5stack-cores3", "open", "blue", "dark", fill=fill)
    power, expander = registers(opened, AXP2101), registers(opened, AW9523)
    assert [500 + 100 * power[number] for number in (0x92, 0x93, 0x94)] == [1800, 3300, 3300]
    assert power[0x90] == 0b0011_0111 | fill & 0b0100_1000  # ALDO1 to 3 and BLDO1 and 2 are on, and DLDO1 is off.
    assert (expander[0x03], expander[0x05]) == (fill | 0x83, fill & ~0x83)
    assert (expander[0x02], expander[0x04], expander[0x11]) == (fill | 0x02, fill & ~0x02 | 0x18, fill | 0x10)
    assert (registers(lit, AXP2101), registers(dark, AXP2101)) == ({0x90: power[0x90] | 0x80}, {0x90: power[0x90]})


@pytest.mark.parametrize(
    ("status", "ts_volts", "is_switched_on"),
    [
        (0x20, 2.5, False),
        (0x30, 2.01, False),
        (0x28, 2.5, True),
        (0x00, 2.5, True),
        (0x20, 1.8, True),
        (0x20, 8.19, True),
    ],
    ids=["guarded", "just-guarded", "battery", "no-vbus", "low-ts", "no-reading"],
)
def test_port_a_gets_power_unless_the_makers_guard_holds(status: int, ts_volts: float, is_switched_on: bool) -> None:
    upper_byte = 0xC0 | int(ts_volts * 2000) >> 8  # The two highest bits are not part of the reading.
    opened = drive("m5stack-cores3", f"chip 34[0]={status:x}", f"chip 34[36]={upper_byte:x}", "open")[-1]
    assert (0x02 in registers(opened, AW9523)) == is_switched_on
    assert ("log W board" not in opened) == is_switched_on and opened[-1] == "ok"


def test_the_power_key_counts_once_and_not_for_switching_on() -> None:
    steps = drive("m5stack-cores3", "key", "open", "poll", "key", "poll", "poll")
    assert [steps[at][-1] for at in (2, 4, 5)] == ["up", "down", "up"]


def test_a_silent_power_chip_is_reported_and_tried_again() -> None:
    first, _, second, third = drive("m5stack-cores3", "listen", "plug", "listen", "open", absent=AXP2101)
    assert "log E board" in first and first[-1] == "failed" and "channel primary" not in first
    assert second[-1] == "ok" and registers(second, AXP2101)[0x93] == 28 and third == ["ok"]
