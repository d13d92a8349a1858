"""Every option of an experiment has an entry that says whether boards honour it, and within which limits."""

from typing import get_args

import pytest
from pydantic import BaseModel

from gossamer.experiment import Experiment, load_experiment
from gossamer.experiment.measurements import Measurements
from gossamer.runs.honoured import OPTIONS, unhonoured_options
from gossamer.spec.constants import Task
from gossamer.spec.tasks import task_of
from tests.messages import mentions

EXPERIMENT = """
experiment = { nodes = 4, rounds = 2, pace = "free" }
data = { set = "digits" }
model = { layers = [64, 10] }
train = { batch = 4, local_steps = 1, lr = 0.1 }
policy = { name = "dpsgd" }
topology = { kind = "ring" }
"""
POWER = 'send = "300 mA", compute = "50 mA", idle = "9 mA", sleep = "1 mA", flash = "20 mA"'
REMOTE = 'hil = { backend = "remote", broker = "mqtt://example.org", run = "mine" }\n'


def tables_in(annotation):
    if isinstance(annotation, type) and issubclass(annotation, BaseModel):
        return [] if annotation is Measurements else [annotation]  # That is a file of figures.
    return [table for part in get_args(annotation) for table in tables_in(part)]


def options_of(table, prefix=""):
    for name, field in table.model_fields.items():
        path = prefix if (prefix, name) == ("boards.", "groups") else f"{prefix}{field.alias or name}."
        yield path.rstrip(".")
        for inner in tables_in(field.annotation):
            yield from options_of(inner, path)


def test_every_option_has_an_entry():
    options = {option for option in options_of(Experiment) if "." in option}
    options |= {f"train.task_options.{name}" for task in Task for name in task_of(task).options}
    assert len(options) > 200
    assert options == set(OPTIONS), "say in gossamer/runs/honoured.py whether boards honour each of these"


def findings(tmp_path, text):
    (tmp_path / "mine.toml").write_text(EXPERIMENT + text)
    return unhonoured_options(load_experiment(tmp_path / "mine.toml", ()))


@pytest.mark.parametrize(
    ("text", "name", "words"),
    [
        ("duty = { awake_s = 2.0, period_s = 10.0 }", "firmware", ("8 s of every 10", "remove [duty]")),
        (f'energy.power = {{ listen = "40 mA", {POWER} }}', "firmware", ("40 mA", "88 mA", "measure")),
        ('radio = { kind = "esp_now", rate_kbps = 2000, throughput_kbps = 400 }', "radio", ("2,000", "1,000")),
        (REMOTE + 'radio = { kind = "esp_now", rate_kbps = 2000, throughput_kbps = 400 }', "radio", ("ESP-NOW",)),
        ('radio = { kind = "wifi", rate_kbps = 150001, throughput_kbps = 400 }', "radio", ("150,001", "150,000")),
        ("radio = { range_m = 200.0, rate_kbps = 54000 }", "radio", ("54,000", "1,000", '"wifi"')),
        ("radio = { range_m = 200.0, preamble_us = 96 }", "radio", ("radio.preamble_us is 96", "192")),
        ("radio = { range_m = 200.0, gap_us = 0 }", "radio", ("radio.gap_us", "50")),
        ("radio = { range_m = 200.0, slot_us = 9 }", "radio", ("radio.slot_us", "20")),
        ("radio = { range_m = 200.0, window = 3 }", "radio", ("radio.window", "31")),
        ("radio = { range_m = 200.0, retries = 2, window_max = 63 }", "radio", ("radio.window_max", "1023")),
        (REMOTE + "radio = { range_m = 200.0, slot_us = 8 }", "radio", ("Wi-Fi has 9",)),
        ("link.bandwidth_kbps = [1000, 100000]", "radio", ("link.bandwidth_kbps", "100,000", "at most 79,")),
        ("link.between = [{ nodes = [0, 1], bandwidth_kbps = 90000 }]", "radio", ("link.between[0]", "90,000")),
        ("time.clock_mhz = 241.0", "clock", ("241", "240")),
    ],
)
def test_a_value_beyond_the_firmware_or_the_chip_is_found_once(tmp_path, text, name, words):
    (found,) = findings(tmp_path, text)
    assert found.name == name and not found.is_unchecked and mentions(found.message, *words), found


@pytest.mark.parametrize(
    "text",
    [
        "",
        "duty = { awake_s = 2.0, period_s = 2.0 }",
        f'energy.power = {{ listen = "80 mA", {POWER} }}',
        f'energy = {{ volts = 12.0, power = {{ listen = "28 mA", {POWER} }} }}',
        'radio = { kind = "esp_now", throughput_kbps = 714 }',
        'radio = { kind = "wifi", rate_kbps = 150000, throughput_kbps = 30000 }',
        "radio = { range_m = 200.0, rate_kbps = 250, window = 63, retries = 7 }",
        REMOTE + "radio = { range_m = 200.0, rate_kbps = 54000, preamble_us = 20, slot_us = 9 }",
        "link.bandwidth_kbps = [1000, 20000]",
    ],
)
def test_what_boards_can_do_is_no_finding(tmp_path, text):
    assert findings(tmp_path, text) == []


@pytest.mark.parametrize("radio", ["range_m = 200.0, retries = 0", 'kind = "esp_now", throughput_kbps = 714'])
def test_a_timing_that_the_model_does_not_use_is_no_finding(tmp_path, radio):
    (tmp_path / "mine.toml").write_text(f"{EXPERIMENT}radio = {{ {radio} }}")
    experiment = load_experiment(tmp_path / "mine.toml", ())
    narrow = experiment.radio.model_copy(update={"window_max": 63})  # A file cannot give an option that has no effect.
    assert unhonoured_options(experiment.model_copy(update={"radio": narrow})) == []
