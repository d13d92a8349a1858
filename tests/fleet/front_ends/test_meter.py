"""Slow sensors: the front end `levels`, the option `nearest`, Home Assistant's history, and the starter `meter`."""

from __future__ import annotations

import json
import math
from collections.abc import Sequence
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.fleet.firmware.cautions import cautions
from gossamer.fleet.image.image import build_fleet_image
from gossamer.fleet.image.recordings import read_recordings
from gossamer.fleet.scoring.machines.notices import judge_notices, teach_run
from gossamer.fleet.traces.reading import Wanted, read_recording
from gossamer.fleet.traces.trace import NOBODY, Trace
from gossamer.fleet.trial.trial import TryRequest, try_boards
from gossamer.fleet.twin.boards import Event
from gossamer.spec.front import to_bytes
from gossamer.spec.holding import hold_states
from gossamer.spec.learners.examples import nearest_guess
from gossamer.spec.spotting import UNKNOWN
from gossamer.starters import begin
from tests.fleet.fronts import assert_forms_agree
from tests.fleet.trial.test_commands import needs_emulator
from tests.messages import mentions

STARTER = Path(__file__).parents[3] / "examples/start/meter"
START_S = datetime(2026, 3, 1, 10, 7, tzinfo=UTC).timestamp()
WASH = [(8, 2), (2000, 10), (140, 15), (60, 8), (450, 5)]  # watts and minutes: fill, heat, wash, rinse, spin
Changes = Sequence[tuple[float, object]]  # seconds, and the state from then on


def meter(*overrides: str) -> Fleet:
    return load_fleet(STARTER / "meter.toml", overrides)


def export(**entities: Changes) -> str:
    """Return what Home Assistant saves: one entity after the other."""
    lines = ["entity_id,state,last_changed"]
    for name, changes in entities.items():
        for at_s, state in changes:
            time = datetime.fromtimestamp(START_S + at_s, UTC).isoformat(timespec="milliseconds")
            lines.append(f"sensor.{name},{state},{time.replace('+00:00', 'Z')}")
    return "\n".join(lines)


def phases(*parts: tuple[object, float]) -> Changes:
    """Return the changes of states that each last so many minutes."""
    starts = np.cumsum([0, *(60 * minutes for _, minutes in parts)]).tolist()
    return [(at_s, state) for at_s, (state, _) in zip(starts, parts, strict=False)]


def read(folder: Path, text: str, *overrides: str) -> tuple[Trace, str]:
    """Return the trace of a file, and the warnings."""
    said: list[str] = []
    (folder / "history.csv").write_text(text)
    (trace,) = read_recordings(meter(*overrides), folder / "history.csv", said.append).values()
    return trace, "\n".join(said)


def watts_of(trace: Trace) -> list[int | None]:
    """Return the reading of each second."""
    found: dict[int, int | None] = dict.fromkeys(range(int(trace.ms[-1]) // 1000 + 1))
    found |= dict(
        zip((trace.ms[trace.is_read] // 1000).tolist(), trace.readings[trace.is_read, 0].tolist(), strict=True)
    )
    return list(found.values())


def test_levels_are_signed_logarithms_of_two_means() -> None:
    window = np.array([[[2000, -3], [0, -3], [100, -5], [40, -1]]], np.int16)
    found, _ = meter(
        "fleet.front.channels=2", "fleet.front.window=4", "fleet.device.kind=none"
    ).own.front.definition.read(window)
    assert found[0] == pytest.approx([math.log(71), math.log(536), -math.log(4), -math.log(4)], rel=1e-6)


@pytest.mark.parametrize("window", [2, 121, 1024])
def test_levels_have_the_same_bytes_in_c(window: int) -> None:
    draw = np.random.default_rng(window)
    readings = (
        draw.normal(1, 1, (40, window, 3)) * draw.choice([-1, 1], (40, 1, 3)) * np.geomspace(1, 9000, 40)[:, None, None]
    )
    readings[0], readings[1], readings[2] = 0, 32767, -32768
    fleet = meter("fleet.front.channels=3", f"fleet.front.window={window}", "fleet.device.kind=none")
    assert_forms_agree(fleet, readings.clip(-32768, 32767).astype(np.int16))


def test_the_nearest_example_decides_and_repeating_a_lesson_outvotes_a_wrong_one() -> None:
    samples, labels = np.array([[200], [150], [130], [130], [130]], np.uint8), np.array([0, 0, 0, 1, 1], np.uint8)
    assert nearest_guess(samples, labels, np.array([146], np.uint8)) == (0, np.float32(16 / 20), 4 / 32)
    assert nearest_guess(samples, labels, np.array([130], np.uint8)) == (1, 0.5, 0)
    assert nearest_guess(samples[:4], labels[:4], np.array([128], np.uint8)) == (0, 0.5, 2 / 32)
    assert nearest_guess(samples[3:], labels[3:], np.array([2], np.uint8)) == (1, 1, 4)


def test_a_reading_lasts_until_the_next_change_and_an_outage_is_a_gap(tmp_path: Path) -> None:
    changes = [(0, 1.4), (1.5, 2000.6), (4, "unavailable"), (6, "unknown"), (7, -3), (9, 0)]
    trace, said = read(tmp_path, export(plug_power=changes, plug_voltage=[(2.5, 230)], door=[(0, "on")]))
    assert watts_of(trace) == [1, 1, 2001, 2001, None, None, None, -3, -3, *[0] * 1801]
    assert (trace.began_s, said) == (START_S, "")


def test_a_table_of_changes_is_read_likewise(tmp_path: Path) -> None:
    rows = "0,230,5,\n2000,230,,running\n3000,230,unavailable,\n4000,230,,\n5000,230,70,\n20000,230,1,finished\n"
    trace, said = read(tmp_path, f"ms,voltage,power,label\n{rows}")
    assert (watts_of(trace), said) == ([5, 5, 5, None, None, *[70] * 15, 1], "")
    assert trace.ms[trace.said != NOBODY].tolist() == [2000, 20000]


def test_hourly_means_and_another_name_get_a_warning(tmp_path: Path) -> None:
    hourly = [(3600 * hour - 420, 500) for hour in range(4)]
    trace, said = read(tmp_path, export(leistung=[*hourly, (15_000, 7), (15_002, 80)]))
    assert watts_of(trace)[:3] == [7, 7, 80] and trace.began_s == START_S + 15_000
    assert mentions(said, "4 rows", "purge_keep_days", "sensor.leistung")


HOURLY = [(3600 * hour - 420, 5 + hour) for hour in range(-2000, 3)]
CLIMATE = "current_temperature,hvac_action,target_temp_high,target_temp_low,temperature"
WATER_HEATER = "current_temperature,operation_mode,temperature"


@pytest.mark.parametrize("options", [[], ["fleet.traces.channels=[]"]])
@pytest.mark.parametrize("name", ["plug_power", "leistung"])
def test_another_sensor_with_only_hourly_means_does_no_harm(name: str, options: list[str], tmp_path: Path) -> None:
    trace, said = read(tmp_path, export(total_energy=HOURLY, **{name: [(0, 7), (2, 80)]}), *options)
    assert watts_of(trace)[:3] == [7, 7, 80] and trace.began_s == START_S
    assert ("sensor.total_energy" in said) == (name == "leistung" or bool(options)), "unless the fleet names another"


@pytest.mark.parametrize(
    "washer",
    [{"washer_power_2": [(0, 9)]}, {"plug_power_2": [(0, 9)]}, {"leistung": [(0, 9)]}, {"a_power": [(0, "unknown")]}],
)
def test_a_sensor_that_is_picked_among_several_devices_is_named(washer: dict[str, Changes], tmp_path: Path) -> None:
    text = export(plug_power=[(0, 70)], **washer)
    trace, said = read(tmp_path, text)
    assert watts_of(trace)[0] == 70 and mentions(said, "sensor.plug_power", "fleet.traces.channels")
    assert read(tmp_path, text, 'fleet.traces.channels=["sensor.plug_power"]')[1] == ""


def test_numbers_that_a_spreadsheet_turned_into_dates_get_a_warning(tmp_path: Path) -> None:
    text = export(power=[(0, 2000.6), (1, "01. Mai"), (2, "Mrz 25"), (3, "unknown"), (4, 140.2)]).replace(",", ";")
    trace, said = read(tmp_path, text)
    assert watts_of(trace)[:5] == [2001, None, None, None, 140] and mentions(said, "2 rows", "01. Mai", "line 3")


def test_hourly_means_in_joined_exports_are_not_played(tmp_path: Path) -> None:
    """The later export's first two means overlap the earlier one's readings, and its next three follow them."""
    means = [(3600 * hour - 420, 500) for hour in range(1, 6)]
    text = export(power=[(0, 1), (5000, 2), (8000, 3)]) + "\n" + export(power=[*means, (20_000, 4)])
    trace, said = read(tmp_path, text)
    assert watts_of(trace) == [*[1] * 5000, *[2] * 3000, *[3] * 2380, *[None] * 9620, *[4] * 1801]
    assert mentions(said, "5 rows", "hourly")


def with_appliances(count: int) -> str:
    """Return an export in which only the appliances' rows have cells for attributes, up to their last one."""
    header, *plug = export(plug_power=[(at_s, 7 + at_s) for at_s in range(9)]).splitlines()
    rows = [f"{header},{CLIMATE},action,current_humidity,humidity,{WATER_HEATER}"]
    for at_s in range(count):
        time = f"2026-03-01T10:07:{at_s:02}.000Z"
        rows.append(f"climate.hall,heat,{time},{20 + at_s},heating,,,22")
        rows.append(f"humidifier.cellar,on,{time},,,,,,drying,{60 + at_s}")
        rows.append(f"water_heater.tank,eco,{time},,,,,,,,,{50 + at_s},eco,55")
    return "\n".join([*rows, *plug, 'sensor.program,"Cotton, 40",2026-03-01T10:07:00.000Z'])


@pytest.mark.parametrize("count", [2, 30])
@pytest.mark.parametrize(
    ("channel", "first"),
    [
        ("power", 7),
        ("climate.hall.current_temperature", 20),
        ("humidity", 60),
        ("water_heater.tank.current_temperature", 50),
    ],
)
def test_attributes_have_columns_that_other_rows_lack(count: int, channel: str, first: int, tmp_path: Path) -> None:
    trace, said = read(tmp_path, with_appliances(count), f'fleet.traces.channels=["{channel}"]')
    assert (watts_of(trace)[:2], said) == ([first, first + 1], "")


def test_the_only_sensor_is_taken_beside_a_thermostat(tmp_path: Path) -> None:
    trace, said = read(tmp_path, with_appliances(2).replace("plug_power", "leistung"))
    assert watts_of(trace)[:2] == [7, 8] and mentions(said, "only sensor", "sensor.leistung")


def test_an_export_that_a_spreadsheet_saved_keeps_its_decimals(tmp_path: Path) -> None:
    text = export(power=[(0, 1.75), (1, 2000.25), (2, 3)]).replace(",", ";").replace(".75", ",75").replace(".25", ",25")
    trace, said = read(tmp_path, f"Washer\r\n\r\n{text}")
    assert (watts_of(trace)[:3], said) == ([2, 2000, 3], "")


@pytest.mark.parametrize("missing", [1, 11, 26])
def test_a_last_line_that_was_cut_off_is_skipped(missing: int, tmp_path: Path) -> None:
    trace, said = read(tmp_path, export(power=[(0, 1), (1, 2), (2, 300)])[:-missing])
    assert set(watts_of(trace)) == {1, 2} and trace.began_s == START_S and mentions(said, "line 4", "incomplete")


def test_of_a_longer_export_the_last_49_days_are_played(tmp_path: Path) -> None:
    day_s = 86_400
    (tmp_path / "history.csv").write_text(export(power=[(0, 1), (5 * day_s, 2), (20 * day_s, 3), (60 * day_s, 4)]))
    recording = read_recording(tmp_path / "history.csv", replace(Wanted.of(meter()), rate_hz=None))
    assert recording.began_s == START_S + 11 * day_s
    assert recording.rows["ms"].tolist() == [0, 9000 * day_s, 49_000 * day_s]
    assert recording.rows["readings"][:, 0].tolist() == [2, 3, 4]
    assert mentions("\n".join(recording.notes), "60 days", "last 49")


@pytest.mark.parametrize(
    ("text", "options", "words"),
    [
        (export(power=[(3600 * hour - 420, 9) for hour in range(9)]), [], ["hourly", "purge_keep_days"]),
        (export(power=[(0, "unavailable")], door=[(0, "on")]), [], ["no numbers", "sensor.power"]),
        (export(a_power=[(0, 1)], b_power=[(0, 1)]), [], ["fleet.traces.channels", "sensor.a_power", "sensor.b_power"]),
        (export(power=[(0, 1)]) + "\nsensor.power,2,1/3/26 10:08", [], ["history.csv:3", "last_changed"]),
        (export(power=phases((0, 9), (2.1, 40), (0, 9))), [], ["no run", "counts_per_unit = 1000"]),
        (export(power=phases((0, 9), *WASH, (0, 9))), ["fleet.traces.teach=2"], ["1 run", "fleet.traces.teach"]),
        (export(power=[*HOURLY, (9000, "unavailable")]), [], ["only hourly", "sensor.power"]),
        (export(a_power=[(0, 1)], a_apparent_power=[(0, 1)]), [], ['channels = ["sensor.a_power"]']),
        (export(volt_2=[(0, 1)], power_2=[(0, 1)]), [], ["sensor.volt_2", 'channels = ["sensor.power_2"]']),
        (export(power=HOURLY, voltage=[(0, 230)]), [], ["hourly", "sensor.power"]),
        (export(power=[(0, "unavailable")], voltage=[(0, 230)]), [], ["sensor.power", "unavailable"]),
        (export(power=[(0, 1.125)]).replace(",", ";"), [], ["1.125", "fleet.traces.decimal"]),
        (with_appliances(2), ['fleet.traces.channels=["temperature"]'], ["climate.hall.temperature"]),
        ("time,power\n2026-01-01T00:00:00,1\n2026-03-01T00:00:00,2\n", [], ["59 days", "split the file"]),
    ],
    ids=[
        *("hourly", "no numbers", "two plugs", "saved by a spreadsheet", "kilowatts", "no such run"),
        *("hourly and then offline", "apparent power", "numbered ids"),
        *("hourly beside another", "offline beside another", "thousands or decimals", "two attributes", "long table"),
    ],
)
def test_an_unusable_history_is_refused(text: str, options: list[str], words: list[str], tmp_path: Path) -> None:
    with pytest.raises(RunError) as refusal:
        teach_run(meter(*options), [read(tmp_path, text, *options)[0]], print)
    assert mentions(str(refusal.value), *words)


def test_one_run_is_taught_and_each_later_one_is_judged(tmp_path: Path) -> None:
    """Run n lasts from minute 100 * n - 90 to 100 * n - 45. The clamp is the wrong way round."""
    fleet, run = meter("fleet.traces.teach=2"), [(-1, 10), (-900, 45), (-1, 45)]
    (trace,) = teach_run(fleet, [read(tmp_path, export(power=phases(*run * 7, (-1, 10), (-900, 5))))[0]], print)
    pressed = np.rint(trace.ms[trace.said != NOBODY] / 60_000).tolist()
    assert pressed == [115, 120, 125, 130, 135, 140, 145, 150, 163, 165, 167]
    assert trace.said[trace.said != NOBODY].tolist() == [0] * 8 + [1] * 3

    states = np.zeros(750, np.uint8)  # by minute
    states[[262, 330, 362, 490, 560, 570, 662]], states[661] = 1, UNKNOWN
    notices = judge_notices(fleet, trace, 60_000 * np.arange(750), states, [115 * 60_000, 167 * 60_000], 2**31)
    outcomes = ["untaught", "taught", "right", "early", "missed", "repeated", "missed", "unfinished"]
    assert [run.outcome for run in notices.runs] == outcomes
    assert (notices.right, notices.later, notices.strays_ms) == (1, 5, (490 * 60_000,))


def test_importing_a_history_points_to_the_trial(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "history.csv").write_text("time,power\n0,5\n")
    command = ["fleet", "traces", str(tmp_path / "history.csv"), "-o", str(tmp_path / "traces")]
    assert main([*command, "--fleet", str(meter().path)]) == 2
    assert mentions(capfd.readouterr().err, "fleet try --trace", "history.csv")


def test_present_values_get_a_hint() -> None:
    old = meter('fleet.front={kind="raw",channels=1,rate_hz=1,window=1,step=1}')
    for fleet, count in (old, 1), (meter(), 0):
        image = build_fleet_image(fleet, scaling=np.ones((2, fleet.own.front.features), np.float32))
        assert sum('"levels"' in line for line in cautions(fleet, image, 1)) == count


@pytest.fixture(scope="module")
def file(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("meter") / "mine"
    begin(folder, "meter")
    return folder / "meter.toml"


@pytest.mark.long
def test_the_starter_teaches_a_second_board_and_its_commands_work(
    file: Path, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    run = str(tmp_path / "run")
    assert main(["fleet", "try", str(file), "-o", run, "--json"]) == 0
    printed = capfd.readouterr()
    for board, told in zip(json.loads(printed.out)["boards"], (True, False), strict=True):
        assert (board["told"] > 0, board["notices"]["right"], board["notices"]["later"]) == (told, 2, 2)
    assert "warning" not in printed.err and "hint" not in printed.err
    assert main(["fleet", "replay", run]) == main(["fleet", "fetch", run, "-o", str(tmp_path / "fetched")]) == 0
    assert "fleet.nearest" in capfd.readouterr().err
    assert main(["fleet", "build", str(file), "--boards=2", "-o", str(tmp_path / "out")]) == 0


@pytest.mark.long
def test_a_history_gives_one_notice_per_wash(file: Path, tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    """The second wash soaks for 4 minutes and loses the plug twice. Then the drum turns once, and the display is on."""
    second = [*WASH[:2], (1, 4), (140, 5), ("unavailable", 3), *WASH[2:], ("unavailable", 0.1)]
    idle = [(1, 20), (90, 1), (-1, 5), ("unknown", 10), (2, 5)]
    (tmp_path / "history.csv").write_text(export(power=phases((1, 3), *WASH, (1, 16), *second, *idle)))
    assert main(["fleet", "try", str(file), f"--trace={tmp_path}/history.csv", f"-o{tmp_path}/run", "--json"]) == 0
    printed = capfd.readouterr()
    (board,) = json.loads(printed.out)["boards"]
    assert [run["outcome"] for run in board["notices"]["runs"]] == ["taught", "right"]
    later = board["notices"]["runs"][1]
    assert 5 <= (later["notices_ms"][0] - later["ended_ms"]) / 60_000 <= 8 and not board["notices"]["strays_ms"]
    assert printed.err.count("meter: the machine has finished") == 1 and "warning" not in printed.err


@pytest.mark.long
def test_the_motor_is_not_taken_for_a_finished_machine(file: Path, tmp_path: Path) -> None:
    """With a linear boundary, the heater's lessons put 140 W and 60 W on the side of `finished`."""
    lessons = [(watts, "running") for watts in (2000, 2000, 140, 140, 60, 60, 450)] + [(1, "finished")] * 3
    rows = [(seconds, watts, name * (seconds == 10), name) for watts, name in lessons for seconds in (120, 10)]
    rows += [(60 * minutes, watts, "", "running") for watts, minutes in WASH] + [(600, 1, "", "finished")] * 2
    starts = np.cumsum([0, *(row[0] for row in rows)])
    lines = [
        f"{1000 * at_s},{watts},{label},{truth}\n" for at_s, (_, watts, label, truth) in zip(starts, rows, strict=False)
    ]
    (tmp_path / "0.csv").write_text("ms,power,label,truth\n" + "".join(lines))
    request = TryRequest(file, [], None, tmp_path / "0.csv", None, None, tmp_path / "run", 0.8)
    (score,) = try_boards(request, print, lambda event, fleet: None).scores
    assert score.notices and (score.notices.right, score.notices.later) == (1, 1)
    request = TryRequest(file, ["fleet.hold_s=0"], None, tmp_path / "0.csv", None, None, tmp_path / "unheld", 0.8)
    (score,) = try_boards(request, print, lambda event, fleet: None).scores
    assert score.told == 10 and score.right / score.windows >= 0.9


@pytest.mark.long
@pytest.mark.parametrize("emulate", [False, pytest.param(True, marks=needs_emulator)], ids=["pc", "emulated"])
def test_a_board_answers_with_the_bits_of_numpy(file: Path, tmp_path: Path, emulate: bool) -> None:
    """With `emulate`, the run fails if a bit on the emulated processor differs from the PC's."""
    draw = np.random.default_rng(4)
    lessons = {10: (2000, 0), 22: (60, 0), 34: (1, 1), 46: (9, 2), 58: (1, 0), 70: (1, 1)}
    later = np.repeat(draw.choice([-40, 0, 1, 1, 5, 12, 30, 900], 16), 8) + draw.integers(0, 2, 128)
    watts = np.concatenate([np.repeat([level for level, _ in lessons.values()], 12), later]).astype(np.int16)
    lines = [f"{1000 * at},{level},{lessons.get(at, ('', ''))[1]}\n" for at, level in enumerate(watts)]
    (tmp_path / "0.csv").write_text("ms,power,label\n" + "".join(lines))
    options = ["fleet.front.window=5", "fleet.front.step=3", "fleet.hold_s=3", 'fleet.classes=["a","b","c"]']
    options.append("fleet.device.kind=none")  # A clamp would round the readings, and lose their sign.
    request, events = (
        TryRequest(file, options, None, tmp_path / "0.csv", None, None, tmp_path / "run", 0.8, emulate),
        [],
    )
    front = try_boards(request, print, lambda event, fleet: events.append(event)).fleet.own.front.definition

    windows: list[Event] = [event for event in events if event.kind == "W"]
    readings = np.array([watts[event.ms // 1000 - 4 : event.ms // 1000 + 1, None] for event in windows])
    features = to_bytes(front.read(readings)[0], np.zeros(2, np.float32), np.full(2, 12, np.float32))
    told = [(at, event.values[0]) for at, event in enumerate(events) if event.kind == "L"]
    taught = [
        (place, label)
        for at, label in told
        for place, window in enumerate(windows)
        if events.index(window) < at and events[at].ms - window.ms <= 3000
    ]
    samples, labels = features[[place for place, _ in taught]], np.array([label for _, label in taught], np.uint8)
    first = next(place for place, window in enumerate(windows) if window.ms > 73_000)
    expected = [nearest_guess(samples, labels, window) for window in features[first:]]
    assert [(window.more[1], window.values[1], window.more[0]) for window in windows[first:]] == expected
    assert len(told) == 6 and {label for label, _, _ in expected} == {0, 1, 2}
    learned = [window for window in windows if window.values[1] > 0]
    assert [window.values[0] for window in learned] == hold_states([w.more[1] for w in learned], 3000, 3000).tolist()


def drying(tumbles: int) -> list[tuple[int, float]]:
    """Return 100 minutes of heating, five of cooling, and tumbles of 18 s in every 210 s."""
    return [(2400, 100), (190, 5), *[(2, 3.2), (215, 0.3)] * tumbles]


def run_minutes(folder: Path, *parts: tuple[int, float]) -> list[int]:
    """Return how long each run of a history is found to last."""
    trace, _ = read(folder, export(plug_power=phases((0, 10), *parts, (0, 30), (1, 1))))
    (taught,) = teach_run(meter(), [trace], lambda _: None)
    edges = np.flatnonzero(np.diff(taught.truth == 0, prepend=False, append=False))
    return np.rint(np.diff(taught.ms[edges])[::2] / 60_000).astype(int).tolist()


@pytest.mark.parametrize(
    ("parts", "minutes"),
    [
        (drying(10), [105]),
        ([*drying(10), (0, 60), *drying(1)], [105, 105]),
        ([*drying(5), (0, 2), *drying(5)], [105, 105]),
        ([(2400, 100), *[(2, 9.5), (150, 0.5)] * 3], [100]),
        ([(2000, 10), (90, 40), (450, 5), *[(2, 3.2), (60, 0.3)] * 4], [69]),
        ([(2000, 20), *[(5, 0.7), (150, 0.3)] * 30, (450, 5)], [55]),
        ([(2000, 30), *[(2, 4.5), (45, 0.5)] * 3], [45]),
    ],
    ids=[
        "dryer",
        "door opened early",
        "next load",
        "rare tumbles",
        "washer that tumbles",
        "gentle wash",
        "dishwasher that drains",
    ],
)
def test_only_a_dryers_run_ends_before_its_tumbling(
    parts: list[tuple[int, float]], minutes: list[int], tmp_path: Path
) -> None:
    assert run_minutes(tmp_path, *parts) == minutes


@pytest.mark.parametrize(
    ("parts", "warns"),
    [
        ([*drying(0), (2, 3), *[(96, 2), (87, 1)] * 4], True),  # Each report of a minute happens to hit a tumble.
        (drying(10), False),
        (drying(0), False),
        (WASH, False),
    ],
    ids=["slow meter", "fast meter", "no tumbling", "washer"],
)
def test_a_meter_that_is_too_slow_for_a_dryers_tumbling_gets_a_warning(
    parts: list[tuple[int, float]], warns: bool, tmp_path: Path
) -> None:
    trace, _ = read(tmp_path, export(plug_power=phases((0, 10), *parts, (0, 30))))
    said: list[str] = []
    teach_run(meter(), [trace], said.append)
    assert any(mentions(line, "warning", "tumbling", "every 10 s") for line in said) == warns


@pytest.mark.long
def test_a_dryers_notice_comes_soon_although_the_taught_run_did_not_tumble(
    file: Path, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    loads = [part for tumbles in (0, 0, 10, 10) for part in (*drying(tumbles), (0, 55 - 3.5 * tumbles))]
    (tmp_path / "history.csv").write_text(export(plug_power=phases((0, 10), *loads, (1, 1))))
    words = ["--trace", str(tmp_path / "history.csv"), "-o", str(tmp_path / "run"), "--json"]
    assert main(["fleet", "try", str(file), *words]) == 0
    printed = capfd.readouterr()
    runs = json.loads(printed.out)["boards"][0]["notices"]["runs"]
    assert [run["outcome"] for run in runs] == ["taught", "right", "taught", "right"]
    assert 5 < runs[3]["notices_ms"][0] / 60_000 - (10 + 3 * 160 + 105) < 8
    assert mentions(printed.err, "tumbles after run 3")
