"""The file of measured figures: what is written, and what is refused."""

from __future__ import annotations

import tomllib

import pytest

from gossamer.errors import ExperimentError
from gossamer.experiment import load_experiment
from gossamer.experiment._measurements import Measurements, read_measurements
from gossamer.experiment._room import camera_block_bytes, fleet_room, node_room_bytes, wifi_block_bytes
from gossamer.timing._measured import modelled_figures
from tests.messages import mentions
from tests.timing.measured import ORIGIN, PLANTED, heap, slower, write_measured
from tests.timing.pairs import pair

ALL = {
    **PLANTED,
    **slower(int8_inference=0.9),
    **heap(200_000),
    "page_program_us": 500,
    "broadcast_kbps": 512.5,
    "broadcast_loss_percent": 0.0,
}


def refusal(path):
    with pytest.raises(ExperimentError) as caught:
        read_measurements(path)
    return str(caught.value)


def test_the_writer_keeps_every_figure(tmp_path):
    figures = Measurements(**ORIGIN, **ALL)
    assert figures.model_dump().keys() == tomllib.loads(figures.dumps()).keys()
    assert tomllib.loads(figures.dumps()) == {"format": 1, **ORIGIN, **ALL}
    assert read_measurements(write_measured(tmp_path, **ALL)) == figures
    assert "EMULATED" not in figures.dumps()
    assert "EMULATED" in figures.model_copy(update={"source": "emulator"}).dumps().splitlines()[0]


def test_a_truncated_file_is_refused_wherever_it_ends(tmp_path):
    text = Measurements(**ORIGIN, **ALL).dumps().rstrip()
    for length in range(0, len(text), 7):
        (tmp_path / "cut.toml").write_text(text[:length])
        assert "cut.toml" in refusal(tmp_path / "cut.toml")


def test_a_file_from_notepad_is_read(tmp_path):
    path = write_measured(tmp_path, **ALL)
    expected, text = read_measurements(path), path.read_text().replace("480.0", "480")
    path.write_text(text, "utf-8-sig", newline="\r\n")
    assert read_measurements(path) == expected
    path.write_text(text, "utf-16")
    assert read_measurements(path) == expected


@pytest.mark.parametrize(
    ("keys", "words"),
    [
        ({"format": 2, "new_key": 1}, ("format: is 2", "up to 1", "newer")),
        ({"format": None}, ("format", "no measurements")),
        ({"format": 0}, ("format", "no measurements")),
        ({"chip": "esp32c3"}, ("measured.toml:2: chip", "esp32c3", "ESP32-S3")),
        ({"source": "guess"}, ("source", "boards, emulator")),
        ({"boards": None}, ("boards", "incomplete")),
        ({"boards": 0}, ("boards", "plausible")),
        ({"sector_erase_us": 70}, ("sector_erase_us", "1,000 to 1,000,000", "unit")),
        ({"page_program_us": 800_000}, ("page_program_us", "plausible")),
        ({"unicast_kbps": 774}, ("unicast_kbps", "to 773")),
        ({"broadcast_kbps": 0}, ("broadcast_kbps", "plausible")),
        ({"unicast_kbps": "480,5"}, ("unicast_kbps", "write 480.5")),
        ({"unicast_loss_percent": 100}, ("unicast_loss_percent", "plausible")),
        ({"broadcast_loss_percent": -1}, ("broadcast_loss_percent", "plausible")),
        ({"unicast_kbs": 480}, ("unknown key", "did you mean 'unicast_kbps'")),
        (slower(training=10.1), ("training_cycles", "factor of 10")),
        (slower(merging=0.09), ("merging_cycles", "factor of 10")),
        ({"sharing_cycles": 0, "sharing_modelled_cycles": 0}, ("sharing_cycles", "factor of 10")),
        ({"training_modelled_cycles": None}, ("training_modelled_cycles: is missing beside training_cycles",)),
        ({"heap_program_bytes": None}, ("heap_program_bytes: is missing",)),
        ({"heap_block_bytes": 240_001}, ("more than heap_free_bytes",)),
        ({"heap_program_bytes": 290_000}, ("exceed the chip's RAM",)),
        ({"heap_free_bytes": 512 * 1024}, ("exceed the chip's RAM",)),
        (dict.fromkeys(ALL), ("has no figures",)),
    ],
)
def test_a_wrong_file_gets_one_clear_error(tmp_path, keys, words):
    said = refusal(write_measured(tmp_path, **ALL | keys))
    assert mentions(said, *words) and "\n" not in said


def test_the_limits_themselves_are_plausible(tmp_path):
    keys = {**slower(training=10), "unicast_kbps": 773, "broadcast_kbps": 5, "heap_block_bytes": 240_000}
    assert read_measurements(write_measured(tmp_path, **ALL | keys)).cycle_ratio("training") == 10


@pytest.mark.parametrize(
    ("overrides", "words"),
    [
        (["time.measured=other.toml"], ("time.measured", "no file", "other.toml", "relative to small.toml")),
        (["time.measured=small.toml"], ("small.toml", "no measurements")),
        (["time.measured=3"], ("time.measured", "names no file")),
        (["time.measured={format=2}"], ("time.measured.format", "up to 1")),
        (["time.measured=measured.toml", "time.clock_mhz=160"], ("at 240 MHz", "at 160 MHz", "clock_mhz = 240")),
        (["time.measured=measured.toml", "boards.clock_mhz=80"], ("at 240 MHz", "at 80 MHz")),
        (["time.measured=measured.toml", "link.burst_frames=1.5"], ("link.burst_frames", "raise it")),
    ],
)
def test_an_experiment_refuses_what_does_not_suit_it(tmp_path, overrides, words):
    file = pair(tmp_path, time={"clock_mhz": 240}, radio={"kind": "esp_now"})
    write_measured(tmp_path, **PLANTED)
    with pytest.raises(ExperimentError) as caught:
        load_experiment(file, overrides)
    assert mentions(str(caught.value), *words)


def test_the_modelled_figures_are_those_of_the_data_sheet_and_the_faq():
    """A broadcast saves the acknowledgement: 314 us of the 3,210 that a packet would take alone."""
    expected = {"sector_erase_us": 70_000, "page_program_us": 800, "unicast_kbps": 214}
    expected |= {"broadcast_kbps": 214 * 3210 / 2896, "unicast_loss_percent": 0, "broadcast_loss_percent": 0}
    assert modelled_figures() == pytest.approx(expected)
    assert modelled_figures(100_000) == pytest.approx(
        expected | {"heap_free_bytes": 260_000, "heap_block_bytes": 220_000}
    )


def test_a_smaller_heap_leaves_that_much_less_beside_wifi():
    def rooms(measured):
        return (
            wifi_block_bytes(measured),
            camera_block_bytes(measured),
            fleet_room(None, 1024, measured=measured).usual_bytes,
            fleet_room("MQTT with TLS", 1024, measured=measured).usual_bytes,
            node_room_bytes("MQTT", 1024, measured=measured),
            node_room_bytes("a serial line", 1024, measured=measured),
        )

    assert rooms(Measurements(**ORIGIN, **heap(220_000))) == rooms(Measurements(**ORIGIN, **PLANTED)) == rooms(None)
    less = rooms(Measurements(**ORIGIN, **heap(190_000) | {"heap_free_bytes": 220_000}))
    assert [a - b for a, b in zip(rooms(None), less, strict=True)] == [30_000, 30_000, 30_000, 40_000, 40_000, 0]
