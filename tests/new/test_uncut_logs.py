"""`gossamer new` cuts logs of repeated gestures, takes a single gesture, and adds spare classes."""

from __future__ import annotations

from collections import Counter
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.fleet.new.signals import Request, make_plan, read_signals
from gossamer.fleet.new.signals.pauses import find_movements
from tests.messages import mentions
from tests.new.signals import HEADER, gesture, lines, write, write_blocks


@pytest.fixture(autouse=True)
def _elsewhere(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def joined(parts):
    return np.concatenate([gesture(name, take, length) for take, (name, length) in enumerate(parts)])


def repeated(name, count, pause=140):
    return joined([("", pause), *[(name, 60), ("", pause)] * count])


def write_log(name, readings):
    write(Path(f"{name}.csv"), lines(readings, "{time},{row}"), f"ms,{HEADER}")


def plan_of(*paths, **options):
    request = Request(**options)
    return make_plan(read_signals(list(map(Path, paths or ["in"])), request, print), request)


def gestures_in(plan):
    return Counter(one.label for one in plan.split.training + plan.split.tests if one.label != plan.rest)


@pytest.mark.parametrize("pause", [70, 140, 3000])
def test_each_movement_is_found_where_it_is(pause):
    noise = np.random.default_rng(0).normal(0, 500, (5 * 60 + 6 * pause, 1))
    found = find_movements(np.hstack([repeated("poke", 5, pause), 0 * noise, noise]), 100)
    assert len(found) == 5
    for place, movement in enumerate(found):
        first = pause + place * (60 + pause)
        assert movement.is_usual and 0 <= first - movement.first <= 15 and 0 <= movement.end - first - 60 <= 15


def test_two_strokes_with_a_short_hold_are_one_gesture():
    assert len(find_movements(joined([("", 250), ("poke", 60), ("", 70), ("wave", 60)] * 4), 100)) == 4
    assert len(find_movements(joined([("", 500), ("poke", 60), ("", 150), ("poke", 60)] * 4), 100)) == 8


@pytest.mark.parametrize(
    "parts",
    [
        [("", 2000)],
        [("poke", 2000)],
        [("poke", 600), ("", 300)] * 4,
        [*[("", 200), ("poke", 60)] * 3, ("", 200), ("poke", 900)],
    ],
)
def test_rest_and_lasting_movement_have_no_gestures(parts):
    assert find_movements(joined(parts), 100) == find_movements(np.ones((500, 3)), 100) == []


def test_logs_are_cut_and_counted_but_rest_is_not():
    for name, readings in ("poke", repeated("poke", 9)), ("wave", repeated("wave", 3)), ("idle", repeated("lift", 6)):
        write_log(f"in/{name}", readings)
    plan = plan_of()
    assert plan.has_events and gestures_in(plan) == {"poke": 9, "wave": 3} and not plan.warnings
    assert mentions(" ".join(plan.notes), "9 gestures of 0.8 to 0.8 s", "3 gestures")
    pokes, waves = plan.logs
    assert [piece.label for piece in waves] == ["idle", "wave"] * 3 + ["idle"]
    assert np.array_equal(np.concatenate([piece.readings for piece in pokes]), repeated("poke", 9))
    assert pokes[1] in plan.split.training and pokes[-2] in plan.split.tests
    assert not plan_of(kind="states").has_events
    write_log("in/still", gesture("", 0, 900))
    assert plan_of().classes == ("poke", "still", "wave")


def test_handling_and_a_gesture_that_is_cut_off_are_left_out():
    pokes = [("", 150), ("poke", 90)] * 4
    write_log("in/poke", joined([*pokes, ("", 150), ("poke", 300), *pokes, ("", 150), ("poke", 50)]))
    plan = plan_of()
    assert gestures_in(plan) == {"poke": 8} and "2 movements" in " ".join(plan.notes)
    assert list(map(len, plan.logs)) == [9, 9]


@pytest.mark.parametrize("stale", [3, 40])
def test_stale_lines_before_a_log_are_no_gesture(stale):
    rows = lines(gesture("", 0, stale), "{time},{row}") + lines(repeated("poke", 5), "{time},{row}", start=60000)
    write(Path("in/poke.csv"), rows, f"ms,{HEADER}")
    plan = plan_of()
    assert gestures_in(plan) == {"poke": 5} and "1 recording of poke" in " ".join([*plan.notes, *plan.warnings])


def test_a_class_without_pauses_is_named():
    write_log("in/poke", repeated("poke", 5))
    write_log("in/walk", gesture("wave", 0, 1500))
    plan = plan_of()
    assert not plan.has_events and mentions(plan.warnings[0], "walk", "poke", "rest")
    with pytest.raises(RunError, match="pauses in walk"):
        plan_of(kind="events")
    write_log("in/walk_2", gesture("wave", 1, 1500))
    assert not plan_of().has_events


def test_very_short_pauses_count_on_request_or_beside_clear_ones():
    write_log("in/poke", repeated("poke", 9, 40))
    write_log("in/wave", repeated("wave", 7, 40))
    assert not plan_of().has_events and "--as events" in plan_of().warnings[0]
    assert gestures_in(plan_of(kind="events")) == {"poke": 9, "wave": 7}
    write_log("in/wave", repeated("wave", 4))
    assert gestures_in(plan_of()) == {"poke": 9, "wave": 4}


def test_slow_gestures_of_several_strokes_stay_whole():
    for take in range(4):
        for name in "poke", "wave":
            write_log(f"in/{name}_{take}", repeated(name, 3, 80 + take))
    assert gestures_in(plan_of(kind="events")) == {"poke": 4, "wave": 4}


def test_a_labelled_log_keeps_its_short_pauses_and_ends_at_a_gap():
    rows = []
    for take, (name, length) in enumerate([("poke", 60), ("", 5), ("wave", 50), ("", 100)] * 4):
        start = 10 * len(rows) + (9000 if take >= 4 else 0)
        rows += lines(gesture(name, take, length), f"{{time}},{{row}},{name}", start=start)
    write(Path("in/log.csv"), rows, f"ms,{HEADER},label")
    lengths = [60, 5, 50, 100]
    assert [[len(piece.readings) for piece in log] for log in plan_of().logs] == [lengths, 3 * lengths]


@pytest.mark.parametrize("path", ["in/poke_{}", "in/poke/{}"])
def test_numbered_takes_are_one_gesture(path):
    for take in range(5):
        write_log(path.format(take), gesture("poke", take))
    plan = plan_of()
    assert plan.has_events and plan.classes == ("poke", "rest") and gestures_in(plan) == {"poke": 5}


def test_one_file_of_blocks_is_one_gesture_unless_it_is_rest():
    file = write_blocks(Path("in")) / "poke.csv"
    assert gestures_in(plan_of(file)) == {"poke": 8}
    with pytest.raises(RunError, match="only class"):
        plan_of(file.rename("idle.csv"))


def test_numbered_logs_get_a_warning_whose_advice_works():
    for count in 4, 5:
        write_log(f"in/poke/day_{count}", repeated("poke", count))
    assert "--label foldername" in plan_of().warnings[0]
    assert gestures_in(plan_of(label="foldername")) == {"poke": 9}


@pytest.mark.parametrize("rest", ["in/rest", "more/rest1"])
@pytest.mark.parametrize("names", [("g1", "g2"), ("poke", "wave")])
def test_a_file_of_rest_does_not_merge_the_gestures(names, rest):
    write_log(f"in/{names[0]}", repeated("poke", 4))
    write_log(f"in/{names[1]}", repeated("wave", 5))
    write_log(rest, gesture("lift", 0, 900))
    assert gestures_in(plan_of("in", f"{rest}.csv")) == {names[0]: 4, names[1]: 5}


def test_tables_with_codes_stay_rows_but_a_single_state_is_refused():
    readings = repeated("poke", 5)
    coded = np.column_stack([readings, np.where(np.abs(readings[:, 0]) > 0.5, 10, 20)])
    write(Path("coded.csv"), lines(coded, "{time},{row}"), f"ms,{HEADER},k")
    write_log("walk", gesture("wave", 0, 900))
    rows = [f"{row},{'hit' if at % 200 == 99 else 'ok'}" for at, row in enumerate(lines(readings, "{time},{row}"))]
    write(Path("rare.csv"), rows, f"ms,{HEADER},label")
    assert not any(read_signals([Path(f"{name}.csv")], Request(), print) for name in ("coded", "rare"))
    with pytest.raises(RunError, match="two classes.*--as rows"):
        read_signals([Path("walk.csv")], Request(), print)


@pytest.mark.parametrize(
    "options",
    [
        "in --spare Poke",
        "in --spare rest",
        "in --spare a --spare a",
        "in --spare a,b",
        "in --spare lift.csv",
        "in --as rows --spare a",
        "--network narrow",
        "in --blank --network wide",
    ],
)
def test_an_option_that_cannot_apply_is_refused_before_anything_is_written(options, capsys):
    write_blocks(Path("in"))
    assert main(["new", "p", "--from", "arduino", *options.split()]) == 2
    assert options.split()[-2] in capsys.readouterr().err and not Path("p").exists()


def test_a_mistyped_file_is_named_beside_a_spare_class(tmp_path, capsys):
    assert main(["new", str(tmp_path / "p"), "--from", "arduino", str(tmp_path / "pnuch.csv"), "--spare", "o"]) == 2
    assert "pnuch.csv: does not exist" in capsys.readouterr().err
