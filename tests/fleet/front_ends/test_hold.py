"""A state is reported only once it has lasted for the hold time."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.errors import ExperimentError
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.image import build_fleet_image, fleet_words
from gossamer.native import FIRMWARE, shared_library
from gossamer.spec.holding import hold_alarms, hold_states
from gossamer.spec.spotting import UNKNOWN
from tests.fleet.sensors import write_files
from tests.messages import mentions

FLEET = """
name = "level"
[model]
kind = "examples"
[fleet]
classes = ["low", "high"]
front = { kind = "raw", channels = 1, rate_hz = 1, window = 1, step = 1 }
scaling = "traces"
labels = "state"
hold_s = 5
"""
APP = """#include <stdio.h>
#include "gossamer.h"
static void on_window(void *ctx, const gossamer_guess_t *guess)
{
    (void)ctx;
    if (guess->event != GOSSAMER_UNKNOWN) {
        printf("began %d\\n", guess->label);
    }
}
void app_main(void)
{
    static const gossamer_app_t app = {.on_window = on_window};
    gossamer_start(&app);
}
"""
_CDEF = """void hold_all(uint32_t, uint8_t, size_t, const uint32_t *, uint8_t *);
void hold_alarms(uint32_t, size_t, const uint32_t *, uint8_t *);"""


def in_c(labels: Sequence[int], passed_ms: Sequence[int], hold_ms: int, first: int | None) -> list[int]:
    """Hold states that begin as `first`, or else alarms."""
    flags = ("-O2", f"-I{FIRMWARE / 'fleet'}", f"-I{FIRMWARE / 'fleet/include'}")
    ffi, lib = shared_library("hold", [Path(__file__).with_name("hold.c")], _CDEF, flags)
    states = ffi.new("uint8_t[]", list(labels))
    if first is None:
        lib.hold_alarms(hold_ms, len(labels), list(passed_ms), states)
    else:
        lib.hold_all(hold_ms, first, len(labels), list(passed_ms), states)
    return list(states)


@pytest.mark.parametrize(
    ("labels", "states"),
    [
        ("0000", "??00"),
        ("000110110001111", "??0000000000011"),  # each flicker starts the time anew
        ("000???000", "??000???0"),
        ("00012121212111", "??000000?????1"),  # neither of the others lasts, but the first has ended
    ],
)
def test_a_state_begins_two_seconds_after_its_first_window(labels: str, states: str) -> None:
    given, expected = ([UNKNOWN if each == "?" else int(each) for each in text] for text in (labels, states))
    assert in_c(given, [1000] * len(given), 2000, UNKNOWN) == expected
    assert hold_states(given, 1000, 2000).tolist() == expected


@pytest.mark.parametrize(
    ("labels", "states"),
    [
        ("1111100000", "0001111100"),
        ("110110110110", "000000011111"),  # a fault that shows in two windows of three
        ("111000111000111", "000000000000000"),  # changes of speed
        ("11110010010010", "00011111111000"),
    ],
)
def test_an_alarm_needs_three_seconds_more_of_anomaly_than_of_normal(labels: str, states: str) -> None:
    given, expected = ([int(each) for each in text] for text in (labels, states))
    assert in_c(given, [1000] * len(given), 3000, None) == hold_alarms(given, 1000, 3000).tolist() == expected


@pytest.mark.parametrize(("hold_ms", "longest_ms"), [(1, 3), (3000, 1500), (86_400_000, 2**32)])
def test_numpy_and_c_agree_at_any_pace(hold_ms: int, longest_ms: int) -> None:
    draw = np.random.default_rng(hold_ms)
    labels = np.repeat(draw.choice([0, 1, 2, UNKNOWN], 2000), draw.integers(1, 6, 2000))
    passed_ms = draw.integers(0, longest_ms, len(labels))
    states = hold_states(labels, passed_ms, hold_ms, 0).tolist()
    assert set(states) == {0, 1, 2, UNKNOWN}
    assert in_c(labels.tolist(), passed_ms.tolist(), hold_ms, 0) == states
    alarms = hold_alarms(labels % 2, passed_ms, hold_ms).tolist()
    assert set(alarms) == {0, 1} and in_c((labels % 2).tolist(), passed_ms.tolist(), hold_ms, None) == alarms


def test_the_hold_time_needs_states_and_leaves_the_model_alone(tmp_path: Path) -> None:
    file, scaling = write_files(tmp_path, {}, FLEET), np.ones((2, 1), np.float32)
    held, plain = (build_fleet_image(load_fleet(file, [f"fleet.hold_s={s}"]), scaling=scaling) for s in (5, 0))
    assert held.endswith(b"GHLD\x0c\0\0\0\x88\x13\0\0") and b"GHLD" not in plain
    assert fleet_words(held) == fleet_words(plain)
    with pytest.raises(ExperimentError) as refusal:
        load_fleet(file, ['fleet.labels="event"'])
    assert mentions(str(refusal.value), "hold_s", '"state"')


@pytest.mark.long
def test_a_board_reports_neither_a_flicker_nor_the_same_state_after_a_gap(
    tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    levels = np.repeat([0, 900, 0, 900, 0, 900], [10, 20, 4, 36, 20, 10])
    label = {6: "low", 16: "high"}
    rows = [f"{1000 * at},{level},{label.get(at, '')}\n" for at, level in enumerate(levels) if not 45 <= at < 60]
    file = write_files(tmp_path, {"0.csv": "ms,z,label\n" + "".join(rows)}, FLEET)
    file.with_name("main.c").write_text(APP)
    assert main(["fleet", "try", str(file), "--app", str(file.with_name("main.c")), "-o", str(tmp_path / "run")]) == 0
    began = re.findall(r"(\d+)\.\d+ s  board 0  began (\d)", "".join(capfd.readouterr()))
    assert began[0][1] == "1" and began[1:] == [("75", "0"), ("95", "1")]
