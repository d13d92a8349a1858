"""The file of measured figures: what is written, and what is refused."""

from __future__ import annotations

import tomllib

import pytest

from gossamer.errors import ExperimentError
from gossamer.experiment import load_experiment
from gossamer.experiment.free_memory import camera_block_bytes, fleet_room, node_room_bytes, wifi_block_bytes
from gossamer.experiment.measurements import Measurements, read_measurements
from gossamer.timing.measured import modelled_figures
from tests.messages import mentions
from tests.timing.measured import ORIGIN, PLANTED, heap, slower, write_measured
from tests.timing.pairs import pair

ALL = {
    **PLANTED,
    **slower(int8_inference=0.9),
    **heap(61_000),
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
        expected | {"heap_free_bytes": 301_000, "heap_block_bytes": 239_271}
    )


def rooms(**keys):
    measured = Measurements(**ORIGIN, **keys) if keys else None
    return {
        "wifi": wifi_block_bytes(measured),
        "camera": camera_block_bytes(measured),
        "fleet": fleet_room(None, 1024, measured=measured).usual_bytes,
        "fleet with TLS": fleet_room("MQTT with TLS", 1024, measured=measured).usual_bytes,
        "node": node_room_bytes("MQTT", 1024, measured=measured),
        "node with TLS": node_room_bytes("MQTT with TLS", 1024, measured=measured),
    }


def test_a_board_that_equals_the_model_changes_no_room():
    """A node has 391,000 bytes, less 134,151 static ones, 42 frames of 1,064, an outbox of 32,768 and TCP's 5,760."""
    expected = {"wifi": 180_000, "camera": 135_000, "fleet": 180_000, "node": 173_000, "node with TLS": 145_000}
    assert rooms().items() >= expected.items()
    larger_program = {"heap_free_bytes": 274_241, "heap_block_bytes": 212_512, "heap_program_bytes": 126_759}
    assert rooms(**heap(0)) == rooms(**larger_program) == rooms(**PLANTED) == rooms()


@pytest.mark.parametrize("sign", [1, -1])
def test_another_heap_changes_each_room_by_as_much(sign):
    keys = heap(sign * 20_000) | {"heap_free_bytes": 301_000 - sign * 30_000}
    less = [sign * (rooms()[name] - room) for name, room in rooms(**keys).items()]
    assert less == [20_000, 20_000, 20_000, 30_000, 30_000, 30_000]
    assert node_room_bytes("a serial line", 1024, measured=Measurements(**ORIGIN, **keys)) == 260_000


def test_the_client_at_a_broker_takes_its_share_of_a_measured_heap():
    """The radio's program has no MQTT client, so 391,000 bytes there are 10,000 fewer than the emulator's node had."""
    found = rooms(heap_free_bytes=264_241, heap_block_bytes=193_241, heap_program_bytes=126_759)
    assert (found["node"], found["node with TLS"]) == (163_000, 135_000)
