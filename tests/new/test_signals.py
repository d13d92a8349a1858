"""`gossamer new --from arduino` with recordings of a signal."""

from __future__ import annotations

import json
import tomllib
from collections import Counter
from dataclasses import replace
from pathlib import Path

import cbor2
import numpy as np
import pytest
from threadpoolctl import threadpool_info

import gossamer
from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.fleet.new.signals import Plan, Request, make_plan, read_signals
from gossamer.fleet.new.signals.traces import write_traces
from gossamer.fleet.new.signals.writing import _model_lines
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.trial.trial import TryRequest, try_boards
from gossamer.fleet.twin.boards import Event
from gossamer.spec.spotting import UNKNOWN
from tests.new.signals import HEADER, gesture, lines, write, write_blocks
from tests.outside import outside

NAMES = ("poke", "wave")
NO_OPTION = Request()


def plan_of(folder: Path, request: Request = NO_OPTION) -> Plan:
    signals = read_signals([folder], request, print)
    assert signals is not None
    return make_plan(signals, request)


def write_log(folder: Path, clock: str, step: float, start: float = 0) -> None:
    rows: list[str] = []
    for take in range(4):
        for name, length in ("poke", 60), ("", 200), ("wave", 60):
            rows += lines(gesture(name, take, length), f"{{time}},{{row}},{name}", step, start + step * len(rows))
    write(folder / "log.csv", rows, f"{clock},{HEADER},label")


@pytest.mark.parametrize(
    ("length", "form", "separator", "window"),
    [
        (60, "{row}", ("",), 64),
        (90, "{row}\n", ("", ""), 128),
        (25, "{row}", ("-,-,-",), 32),
        (300, "{row}", (HEADER,), 256),
        (119, "{row}", (), 128),
    ],
)
def test_blocks_are_events(tmp_path: Path, length: int, form: str, separator: tuple[str, ...], window: int) -> None:
    plan = plan_of(write_blocks(tmp_path, length, form, separator))
    assert (plan.has_events, plan.window, plan.classes) == (True, window, ("poke", "wave", "rest"))
    assert plan.rate_hz == (119 if length == 119 else 100) and "--rate" in plan.notes[1]
    assert Counter(recording.label for recording in plan.split.training) == {"poke": 6, "wave": 3}
    last = [gesture("poke", 6, length), gesture("poke", 7, length), gesture("wave", 3, length)]
    assert np.array_equal([recording.readings for recording in plan.split.tests], last)
    assert plan.sensor.steady == [0, 1, 2] and plan.sensor.magnitude == pytest.approx(1, abs=0.05)
    assert plan.sensor.counts_per_unit.tolist() == [8192] * 3


def test_a_garbled_line_does_not_split_a_recording(tmp_path: Path) -> None:
    rows = (write_blocks(tmp_path) / "poke.csv").read_text().splitlines()
    write(tmp_path / "poke.csv", [*rows[1:30], "0.5,0.2", "0.5,ovf,1", *rows[30:]])
    plan = plan_of(tmp_path)
    assert (
        np.array_equal(plan.split.training[0].readings, gesture("poke", 0)) and "2 lines of poke.csv" in plan.notes[0]
    )


@pytest.mark.parametrize(
    "path", ["{name}/{person}_{take}.csv", "{person}/{name}_{take}.csv", "{person}/{name}/{take}.csv"]
)
def test_whole_persons_are_held_out(tmp_path: Path, path: str) -> None:
    for take, person in enumerate(["ann", "bob", "cy"] * 3):
        for name in NAMES:
            rows = lines(gesture(name, take), f"{{time}},{{row}},{take}", 20)
            write(tmp_path / path.format(name=name, person=person, take=take), rows, f"timestamp,{HEADER},battery")
    plan = plan_of(tmp_path)
    assert [recording.person for recording in plan.split.tests] == ["cy"] * 6 and len(plan.split.training) == 12
    assert (plan.rate_hz, plan.channels) == (50, ("ax", "ay", "az"))
    assert ("ann" in plan_of(tmp_path, Request(label="foldername")).classes) == ("{name}_" in path)


@pytest.mark.parametrize("suffix", ["json", "cbor"])
def test_an_export_of_edge_impulse_keeps_its_split(tmp_path: Path, suffix: str) -> None:
    files = [("training", name, 16) for name in (*NAMES, "idle")] + [("testing", "wave", 8), ("testing", "odd", 16)]
    for take, (part, name, interval_ms) in enumerate(files):
        sensors = [{"name": f"acc{axis}"} for axis in "XYZ"]
        payload = {"interval_ms": interval_ms, "sensors": sensors, "values": gesture(name, take, 625).tolist()}
        file = tmp_path / part / f"{name}.3r7ufsr5.ingestion-75x9x.{suffix}"
        file.parent.mkdir(exist_ok=True)
        document = {"payload": payload}
        file.write_bytes(cbor2.dumps(document) if suffix == "cbor" else json.dumps(document).encode())
    plan = plan_of(tmp_path)
    assert (plan.has_events, plan.rate_hz, plan.rest, plan.classes) == (False, 62, "idle", ("idle", *NAMES))
    assert [(one.label, len(one.readings)) for one in plan.split.tests] == [("wave", 5 * 62)]
    file.write_bytes(file.read_bytes()[:500])
    with pytest.raises(RunError, match=r"odd\.3r7"):
        plan_of(tmp_path)


@pytest.mark.parametrize(("clock", "step", "start"), [("ms", 20, 0), ("time", 0.02, 5), ("timestamp", 20, 1.7e12)])
def test_a_fast_log_is_split_by_its_labels(tmp_path: Path, clock: str, step: float, start: float) -> None:
    write_log(tmp_path, clock, step, start)
    plan = plan_of(tmp_path)
    assert (plan.has_events, plan.rate_hz, plan.window) == (True, 50, 64)
    assert [(one.label, len(one.readings)) for one in plan.split.tests] == [("poke", 60), ("rest", 200), ("wave", 60)]


@pytest.mark.parametrize(("clock", "step", "start"), [("ms", 1000, 0), ("Time (s)", 20, 0), ("timestamp", 20, 1.7e9)])
def test_a_slow_log_stays_rows(tmp_path: Path, clock: str, step: float, start: float) -> None:
    write_log(tmp_path, clock, step, start)
    said: list[str] = []
    assert read_signals([tmp_path], NO_OPTION, said.append) is None and "--as" in said[0]


def test_a_sorted_table_of_samples_stays_rows(tmp_path: Path) -> None:
    for name in "ripe", "raw":
        write(tmp_path / f"{name}.csv", lines(gesture(name, 0, 500)))
    assert read_signals([tmp_path], NO_OPTION, print) is None


def test_options_overrule_the_guesses(tmp_path: Path) -> None:
    assert read_signals([write_blocks(tmp_path)], Request("rows"), print) is None
    plan = plan_of(tmp_path, Request("states", columns=["-az"], rate_hz=25))
    assert (plan.has_events, plan.rate_hz, plan.window, plan.channels) == (False, 25, 32, ("ax", "ay"))


@pytest.mark.parametrize(("channels", "has_full_width"), [(1, True), (9, False)])
def test_the_network_narrows_to_fit_a_board(tmp_path: Path, channels: int, has_full_width: bool) -> None:
    plan = replace(plan_of(write_blocks(tmp_path)), channels=tuple("abcdefghi"[:channels]))
    features, hidden, classes = tomllib.loads("\n".join(_model_lines(plan, False, is_narrow=False)))["layers"]
    assert hidden <= 32 and (hidden == 32) == has_full_width and hidden * (features + classes) <= 6500


def test_a_lesson_of_a_state_has_a_window_and_three_seconds(tmp_path: Path) -> None:
    plan = plan_of(write_blocks(tmp_path / "in", 300), Request("states", rate_hz=20))
    write_traces(tmp_path / "data", plan, is_blank=True)
    rows = [line.split(",") for line in (tmp_path / "data/taught.csv").read_text().splitlines()[1:]]
    first = next(place for place, row in enumerate(rows) if row[-1])
    assert plan.window == 32 and sum(row[-2] == rows[first][-1] for row in rows[:first]) == 32 + 3 * 20


def test_sound_gets_its_own_commands(tmp_path: Path) -> None:
    (tmp_path / "yes.wav").touch()
    with pytest.raises(RunError, match=r"--from words.*gossamer fleet traces"):
        plan_of(tmp_path)


@pytest.mark.long
def test_an_untaught_board_finds_real_gestures_as_previewed(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["new", str(tmp_path / "p"), "--from", "arduino", str(outside("makers/gestures"))]) == 0
    printed = capsys.readouterr().out
    events: list[Event] = []
    request = TryRequest(tmp_path / "p/fleet.toml", [], None, None, None, None, tmp_path / "run", 0.8)
    (score,) = try_boards(request, print, lambda event, _: events.append(event)).scores
    answers = sum(event.kind == Line.WINDOW and event.more[-1] != UNKNOWN for event in events)
    assert answers == score.found + score.mistaken <= 65 and not score.notes
    assert f"{score.found / 65:.1%}  board" in printed and "89.2%  forest" in printed
    assert score.events == 65
    assert score.alarms == score.rounds == 0 and score.quiet_h > 10 / 60
    handled = gossamer.try_fleet(request.file, traces=outside("wands/handling"), out=tmp_path / "handled")
    assert handled.scores[0].alarms <= 2  # Without made-up movement, there are about ten.
    # Training runs in BLAS, whose rounding depends on the processor and decides one gesture.
    if score.found == 60 and any(pool.get("architecture") in ("Haswell", "Nehalem") for pool in threadpool_info()):
        pytest.xfail("these BLAS kernels miss the target by one gesture (docs/results/senses.md)")
    assert score.found >= 0.93 * 65


@pytest.mark.long
def test_lessons_on_one_board_reach_another_and_keep_the_rest(tmp_path: Path) -> None:
    fleet = tmp_path / "p/fleet.toml"
    assert (
        main(["new", str(fleet.parent), "--from=arduino", "--network=narrow", str(write_blocks(tmp_path / "in"))]) == 0
    )
    # The teacher is told that a lift, which no recording shows, is a wave too.
    for board, label in ("taught", "wave"), ("untaught", ""):
        parts = []
        for _ in range(5):
            parts += [("", 300, ","), ("lift" if label else "", 60, ","), ("", 50, ","), ("", 1, f",{label}")]
        parts.append(("", 9000, ","))
        for name, truth in [("lift", "wave"), ("wave", "wave"), ("poke", "poke")] * 4:
            parts += [(name, 60, f"{truth},"), ("", 203, ",")]
        rows: list[str] = []
        for take, (name, length, cells) in enumerate(parts, 100):
            rows += lines(gesture(name, take, length), f"{{time}},{{row}},{cells}", start=10 * len(rows))
        write(fleet.parent / f"data/{board}.csv", rows, f"ms,{HEADER},truth,label")
    fleet.write_text(fleet.read_text().replace("scored_from_s = 0", "scored_from_s = 100"))
    pupil = gossamer.try_fleet(fleet, out=tmp_path / "run").scores[-1]
    assert (pupil.told, pupil.events, pupil.found, pupil.mistaken, pupil.alarms) == (0, 12, 12, 0, 0)
    assert not pupil.notes
    (fleet.parent / "data/taught.csv").unlink()
    (alone,) = gossamer.try_fleet(fleet, out=tmp_path / "alone").scores
    assert (alone.found, alone.notes) == (8, ())


@pytest.mark.long
@pytest.mark.parametrize("options", [["--blank"], ["--as", "states"]])
def test_blank_boards_and_states_are_scored(tmp_path: Path, options: list[str]) -> None:
    assert main(["new", str(tmp_path / "p"), "--from", "arduino", str(write_blocks(tmp_path / "in")), *options]) == 0
    score = gossamer.try_fleet(tmp_path / "p/fleet.toml", out=tmp_path / "run").scores[-1]
    if "--blank" in options:
        assert (score.told, score.found, score.events) == (0, 3, 3) and not (tmp_path / "p/weights.npz").exists()
    else:
        assert score.right == score.windows == 3 * 4
