"""`run`, `fit` and `new` test a table on rows that are independent of the others, and learn from no ID or clock."""

from datetime import datetime, timedelta
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.errors import GossamerError
from gossamer.experiment import dump, load_experiment
from gossamer.fitting.from_data import data_problem
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.new.tables import deal, read_tables
from gossamer.fleet.traces.sample_files import read_sample_files
from gossamer.preparing import prepare
from gossamer.runs.watching import Terminal
from tests.messages import mentions
from tests.new.test_guesses import write

RANDOM = np.random.default_rng(4)
ROW = np.arange(400)
SHUFFLED = RANDOM.permutation(400)
NOISE = RANDOM.normal(size=(400, 3)).round(5)
COIN = RANDOM.integers(2, size=400)
DRIFT = RANDOM.normal(size=(400, 3)).cumsum(axis=0).round(5)
PERSON = SHUFFLED // 10
TRAITS = (RANDOM.normal(size=(40, 3))[PERSON] + NOISE / 20).round(5)  # They tell the person, and nothing else.
NAMES = np.char.add("p", PERSON.astype(str))
MOMENTS = [datetime(2026, 3, 1) + timedelta(hours=5 * row) for row in range(400)]


@pytest.fixture(autouse=True)
def _elsewhere(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    RANDOM.bit_generator.state = np.random.default_rng(5).bit_generator.state  # No test depends on those before it.


class Parts(NamedTuple):
    trained: set[int]
    tested: set[int]
    which: str


def rows_of(found, x):
    """Recognize samples among the rows of `x`."""
    assert found.shape[1] == x.shape[1]
    return set(np.abs(found[:, None] - x).sum(axis=2).argmin(axis=1).tolist())


def sections(width=3, nodes=2, **data):
    return {
        "experiment": {"name": "t", "seed": 3, "nodes": nodes, "rounds": 1},
        "data": {"file": "t.csv", "scaling": "none", **data},
        "model": {"layers": [width, 2]},
        "train": {"batch": 2, "local_steps": 1, "lr": 0.1},
        "policy": {"name": "dpsgd"},
        "topology": {"kind": "line"},
    }


def job(overrides=(), **options):
    Path("t.toml").write_text(dump(sections(**options)))
    return prepare(load_experiment("t.toml", overrides))


def by_run(x, **options):
    found = job(width=x.shape[1], **options)
    return Parts(rows_of(np.concatenate([x for x, _ in found.shards]), x), rows_of(found.test_x, x), found.test_rows)


def problem_of(**options):
    sets = [f"data.{key}={value}" for key, value in {"scaling": "none", **options}.items()]
    return data_problem(Path("t.csv"), sets, 1, Terminal())


def by_fit(x, **options):
    problem = problem_of(**options)
    return Parts(
        rows_of(problem.train.x, x) | rows_of(problem.validation.x, x), rows_of(problem.test.x, x), problem.test_rows
    )


def by_new(x, file="t.csv", **options):
    tables = deal(read_tables(sorted(Path().glob(file)), None, **options))
    return Parts(*(rows_of(tables.samples.x[rows], x) for rows in (tables.taught, tables.tests)), tables.origin)


every_command = pytest.mark.parametrize("command", [by_run, by_fit, by_new])


def shared(parts, persons):
    return set(persons[list(parts.trained)]) & set(persons[list(parts.tested)])


CLOCKS = {
    "when": [moment.isoformat() for moment in MOMENTS],
    "day,time": [f"{moment:%d/%m/%Y,%H:%M}" for moment in MOMENTS],
    "timestamp": [int(moment.timestamp()) for moment in MOMENTS],
    "millis": 20 * ROW + ROW % 3,
    "measured": [f"{datetime(2025, 1, 1) + timedelta(days=row):%Y%m%d}" for row in range(400)],
}


@pytest.mark.long(after=2)
@every_command
@pytest.mark.parametrize("order", [ROW, ROW[::-1], SHUFFLED], ids=["forwards", "backwards", "shuffled"])
@pytest.mark.parametrize("clock", CLOCKS)
def test_a_table_with_a_clock_is_tested_on_its_end(command, clock, order):
    write("t.csv", f"a,b,c,{clock},label", DRIFT[order], np.array(CLOCKS[clock])[order], (ROW % 2)[order])
    assert command(DRIFT)[:2] == (set(range(320)), set(range(320, 400)))


@pytest.mark.parametrize("clock", ["when", "day,time", "timestamp"])
def test_a_log_that_is_sorted_by_station_is_tested_on_the_end_of_all(clock):
    order = np.argsort(ROW % 2, kind="stable")
    write("t.csv", f"a,b,c,{clock},label", DRIFT[order], np.array(CLOCKS[clock])[order], (ROW // 2 % 2)[order])
    assert by_run(DRIFT).tested == set(range(320, 400))


@pytest.mark.parametrize("is_shuffled", [False, True])
def test_a_long_log_shows_late_whether_its_months_come_first(is_shuffled):
    rows = RANDOM.permutation(5000) if is_shuffled else np.arange(5000)
    dates = [f"{datetime(2026, 1, 2) + timedelta(minutes=6 * int(row)):%m/%d/%Y %H:%M}" for row in rows]
    lines = [f"{row}.5,{date},{row % 2}" for row, date in zip(rows, dates, strict=True)]
    Path("t.csv").write_text("\n".join(["a,at,label", *lines[:70], "garbled,01/09/2027 10:00,1", *lines[70:]]))
    assert sorted(job(width=1, features=["a"]).test_x[:, 0] - 0.5) == list(range(4000, 5000))


def test_the_first_column_of_a_log_without_a_header_is_its_clock():
    write("t.csv", "", np.cumsum(RANDOM.integers(1, 5, 400) / 4), NOISE, ROW % 2)
    assert by_run(NOISE, label="5").tested == set(range(320, 400))


def test_times_of_day_pass_midnight_and_durations_are_no_clock():
    write("t.csv", "a,b,c,at,label", DRIFT, [f"{(22 + row // 60) % 24}:{row % 60:02}" for row in ROW], ROW % 2)
    assert by_run(DRIFT).tested == set(range(320, 400))
    write("t.csv", "a,b,c,lap,label", NOISE, [f"{row // 60}:{row % 60:02}" for row in SHUFFLED], COIN)
    assert by_run(NOISE).which == "a random 20 %"


def test_persons_who_occur_once_are_no_logs_of_their_own():
    write("t.csv", "a,b,c,when,patient,label", NOISE, CLOCKS["when"], np.char.add("p", ROW.astype(str)), ROW % 2)
    assert by_new(NOISE).tested == set(range(320, 400))


@pytest.mark.long(after=1)
@every_command
def test_duplicate_rows_stay_on_one_side(command):
    write("t.csv", "a,b,c,label", NOISE[SHUFFLED // 4], COIN[SHUFFLED // 4])
    parts = command(NOISE)
    assert parts.tested.isdisjoint(parts.trained) and "20 of the 100 different samples" in parts.which


@pytest.mark.parametrize("features", [("a", "b", "c"), ("a", "b", "c", "millis")])
def test_a_clock_counts_whether_or_not_it_is_a_feature(features):
    x = np.column_stack([DRIFT, CLOCKS["millis"]])
    write("t.csv", "a,b,c,millis,label", x, ROW % 2)
    parts = by_run(x[:, : len(features)], features=features)
    assert parts.tested == set(range(320, 400)) and parts.which == "the newest 20 %"


def test_a_parquet_file_has_clocks_and_persons_too():
    pa, parquet = pytest.importorskip("pyarrow"), pytest.importorskip("pyarrow.parquet")
    timed = dict(zip("abc", DRIFT[SHUFFLED].T, strict=True)) | {"at": [MOMENTS[row] for row in SHUFFLED]}
    parquet.write_table(pa.table(timed | {"label": SHUFFLED % 2}), "t.parquet")
    assert by_run(DRIFT, file="t.parquet").tested == set(range(320, 400))
    repeated = dict(zip("abc", TRAITS.T, strict=True)) | {"patient": NAMES, "label": PERSON % 2}
    parquet.write_table(pa.table(repeated), "t.parquet")
    assert not shared(by_run(TRAITS, file="t.parquet"), PERSON)


@pytest.mark.long(after=1)
@every_command
@pytest.mark.parametrize(
    ("name", "ids"), [("patient_id", NAMES), ("subject#", PERSON + 100), ("who", NAMES), ("tree", 3 * PERSON)]
)
def test_repeated_persons_are_tested_unseen(command, name, ids):
    write("t.csv", f"a,b,c,{name},label", TRAITS, ids, PERSON % 2)
    parts = command(TRAITS)
    assert not shared(parts, PERSON) and len(parts.tested) == 80 and len(parts.trained) == 320
    assert f"8 of the 40 specimens in {name}" in parts.which and sum(PERSON[list(parts.tested)] % 2) == 40


@pytest.mark.long(after=1)
@every_command
def test_persons_who_come_back_at_the_end_of_a_log_are_tested_unseen(command):
    write("t.csv", "a,b,c,when,user,label", TRAITS, CLOCKS["when"], NAMES, PERSON % 2)
    assert not shared(command(TRAITS), PERSON)


@every_command
def test_four_persons_give_one_of_each_class_to_the_test(command):
    x = (np.eye(4, 3)[PERSON % 4] + NOISE / 20).round(5)
    write("t.csv", "a,b,c,person,label", x, PERSON % 4, PERSON % 2)
    if command is by_fit:  # It has nobody left to validate on, so it goes without a test.
        problem = problem_of()
        parts = Parts(rows_of(problem.train.x, x), rows_of(problem.validation.x, x), "")
    else:
        parts = command(x)
    assert not shared(parts, PERSON % 4) and len(parts.tested) == 200


@pytest.mark.long
def test_persons_with_several_classes_are_held_out_only_if_that_matters():
    own_rule = (NOISE[:, 0] > 0) ^ (PERSON % 10 < 5)
    x = (np.column_stack([NOISE[:, 0], np.eye(10)[PERSON % 10]]) + RANDOM.normal(0, 0.01, (400, 11))).round(5)
    header = ",".join("abcdefghijk") + ",user,label"
    write("t.csv", header, x, PERSON % 10, own_rule.astype(int))
    assert not shared(by_run(x), PERSON % 10)
    write("t.csv", header, x, PERSON % 10, (NOISE[:, 0] > 0).astype(int))
    assert by_run(x).which == "a random 20 %"


@pytest.mark.long(after=1)
@pytest.mark.parametrize("seed", range(4))
def test_chance_does_not_make_persons_matter(seed):
    write("t.csv", "a,b,c,user,label", NOISE, PERSON % 16, np.random.default_rng(seed).integers(2, size=400))
    assert by_run(NOISE).which == "a random 20 %"


def test_a_feature_that_identifies_persons_stays_if_it_is_a_measurement():
    weight = RANDOM.normal(75, 12, 40).round(3)[PERSON]
    write("t.csv", "a,b,c,mass,label", TRAITS, weight, PERSON % 2)
    assert not shared(by_run(np.column_stack([TRAITS, weight])), PERSON)


def test_numbered_persons_are_found_beside_a_noisy_target():
    write("t.csv", "a,b,c,proband,label", TRAITS, PERSON, RANDOM.normal(120, 15, 40)[PERSON] + NOISE[:, 0])
    assert not shared(by_new(TRAITS), PERSON)


@pytest.mark.long(after=1)
@every_command
@pytest.mark.parametrize(("count", "column", "said"), [(6, "cow", "6 specimens in cow"), (40, "", "tight clusters")])
@pytest.mark.parametrize("noise", [0.05, 0.002])
def test_repetitions_that_may_recur_in_new_data_are_refused(command, count, column, said, noise):
    centres = np.eye(6)[PERSON % 6] @ RANDOM.normal(size=(6, 8)) if column else RANDOM.normal(size=(40, 8))[PERSON]
    x = (centres + RANDOM.normal(0, noise, (400, 8))).round(5)
    names = np.char.add("n", (PERSON % count if column else ROW).astype(str))
    write("t.csv", f"a,b,c,d,e,f,g,h,{column or 'remark'},label", x, names, PERSON % 2)
    with pytest.raises(GossamerError, match=f"{said}.*specimen.*random"):
        command(x)
    assert len(command(x, hold_out="random").tested) == 80


def test_one_person_per_class_is_refused_but_a_number_per_class_is_not():
    write("t.csv", "a,b,c,patient,label", NOISE, 7 + COIN, COIN)
    with pytest.raises(GossamerError, match=r"only one of its class.*random"):
        job()
    write("t.csv", "a,b,c,class_id,label", NOISE, 7 + COIN, COIN)
    assert by_run(NOISE).which == "a random 20 %"


def test_the_points_of_a_grid_are_no_specimens():
    x = 1.5 * RANDOM.integers(4, size=(400, 3))
    write("t.csv", "a,b,c,label", x, (x.sum(axis=1) / 1.5 % 2).astype(int))
    assert job().test_rows == "a random 20 %"


@pytest.mark.parametrize("seed", range(6))
def test_close_readings_without_a_gap_around_them_are_no_clusters(seed):
    x = np.random.default_rng(seed).uniform(0, 1, 400).round(7)
    write("t.csv", "a,label", x, (40 * x).astype(int) % 2)
    assert job(width=1).test_rows == "a random 20 %"


def test_interleaved_logs_are_alike_too():
    x = np.stack([DRIFT[:200], DRIFT[200:][::-1] + 50], axis=1).reshape(400, 3)
    write("t.csv", "a,b,c,node,label", x, np.tile(["A", "B"], 200), ROW // 40 % 2)
    with pytest.raises(GossamerError, match="neighbouring rows"):
        job()


def test_the_parts_of_a_date_are_a_clock():
    parts = np.array([moment.timetuple()[:4] for moment in MOMENTS])
    write("t.csv", "a,b,c,Year,Month,Day,Hour,label", DRIFT[SHUFFLED], parts[SHUFFLED], SHUFFLED % 2)
    assert by_run(np.column_stack([DRIFT, parts])).tested == set(range(320, 400))


def test_persons_in_blocks_explain_why_neighbours_are_alike():
    order = np.argsort(PERSON, kind="stable")
    write(
        "t.csv", "a,b,c,user,label", TRAITS[order], NAMES[order], (TRAITS[order, 0] > 0.3).astype(int) ^ (ROW % 10 == 0)
    )
    assert not shared(by_run(TRAITS), PERSON)


@pytest.mark.long(after=1)
@pytest.mark.parametrize("command", [by_run, by_new])
def test_a_file_per_person_is_tested_unseen(command):
    for person in range(40):
        write(f"in/{person}.csv", "a,b,c,label", TRAITS[person == PERSON], [person % 2] * 10)
    parts = command(TRAITS, file="in/*.csv")
    assert not shared(parts, PERSON) and "8 of the 40 files" in parts.which


@pytest.mark.long
def test_a_few_takes_of_each_class_are_tested_unseen_but_a_few_boards_are_not():
    x = (np.eye(6)[PERSON % 6] + RANDOM.normal(0, 0.1, (400, 6))).round(5)
    for take in range(6):
        rows = take == PERSON % 6
        write(f"takes/{['tea', 'air'][take % 2]}_{take}.csv", "a,b,c,d,e,f", x[rows])
        write(f"boards/{take}.csv", "a,b,c,d,e,f,label", x[rows], (take + (x[rows, take] > 1)) % 2)
    assert not shared(by_new(x, file="takes/*.csv"), PERSON % 6)
    assert len(shared(by_new(x, file="boards/*.csv"), PERSON % 6)) == 6


@pytest.mark.parametrize(
    ("names", "said"), [(np.where(ROW % 9 == 4, "", NAMES), "no value in lines 6, 15"), (ROW * 3, "every row")]
)
def test_a_column_that_keeps_no_specimens_together_is_refused(names, said):
    write("t.csv", "a,b,c,who,label", TRAITS, names, PERSON % 2)
    with pytest.raises(GossamerError, match=said):
        job(specimen="who")


@pytest.mark.long
def test_nodes_keep_their_own_files_and_a_refusal_says_why_a_node_has_no_person():
    for person in range(40):
        write(f"in/{person}.csv", "a,b,c,label", TRAITS[person == PERSON], [person % 2] * 10)
    assert by_run(TRAITS, file="in/*.csv", partition="groups", nodes=40).which == "a random 20 %"
    assert by_run(TRAITS, file="in/*.csv", hold_out="last").which == "the last 20 % in each file"
    write("t.csv", "a,b,c,patient,label", TRAITS, NAMES, PERSON % 2)
    assert not shared(by_run(TRAITS, partition="groups", group="patient", nodes=32), PERSON)
    with pytest.raises(GossamerError, match=r'8 of the 40 specimens.*data\.hold_out = "random"'):
        job(partition="groups", group="patient", nodes=33)


@pytest.mark.long
def test_the_seeds_choose_the_persons():
    write("t.csv", "a,b,c,patient,label", TRAITS, NAMES, PERSON % 2)

    def tested(*overrides):
        return rows_of(job(overrides).test_x, TRAITS)

    assert tested("experiment.seed=4") != tested() == tested("experiment.seed=4", "data.test_seed=3")
    validated = by_run(TRAITS, score_on="validation")
    assert not shared(validated, PERSON) and not (validated.trained | validated.tested) & tested()


@pytest.mark.long
def test_a_search_validates_on_other_persons_and_times_than_it_trains_on():
    write("t.csv", "a,b,c,patient,label", TRAITS, NAMES, PERSON % 2)
    problem = problem_of()
    assert not shared(Parts(rows_of(problem.train.x, TRAITS), rows_of(problem.validation.x, TRAITS), ""), PERSON)
    write("t.csv", "a,b,c,millis,label", DRIFT, CLOCKS["millis"], ROW % 2)
    assert rows_of(problem_of().validation.x, DRIFT) == set(range(256, 320))


@pytest.mark.long(after=1)
@every_command
def test_the_options_overrule_the_rules(command):
    write("t.csv", "a,b,c,millis,batch,label", NOISE, CLOCKS["millis"], NAMES, COIN)
    assert min(command(NOISE, hold_out="random").tested) < 50
    assert not shared(command(NOISE, specimen="Batch"), PERSON)


@pytest.mark.long(after=1)
@pytest.mark.parametrize(
    ("command", "option"),
    [(by_run, 'data.hold_out = "{}"'), (by_fit, "--set data.hold_out={}"), (by_new, "--hold-out {}")],
)
@pytest.mark.parametrize("x", [DRIFT, np.column_stack([DRIFT[:, :2], NOISE])], ids=["slow", "partly noisy"])
def test_alike_neighbours_are_refused_until_the_option_is_written(command, option, x):
    write("t.csv", ",".join(["a,b,c,d,e"[: 2 * x.shape[1] - 1], "row,label"]), x, ROW, ROW // 20 % 2)
    with pytest.raises(GossamerError) as error:
        command(x)
    assert mentions(str(error.value), option.format("last"), "specimen", option.format("random"))
    assert command(x, hold_out="last").tested == set(range(320, 400))


@pytest.mark.long
def test_error_codes_hide_neither_a_log_nor_its_specimens():
    is_code = (RANDOM.random(400) < 0.03)[:, None]
    write("t.csv", "a,b,c,d,e,label", np.where(is_code, -9999, DRIFT[:, :2]), NOISE, ROW // 20 % 2)
    with pytest.raises(GossamerError, match="neighbouring rows"):
        job(width=5)
    write(
        "t.csv",
        "a,b,c,d,e,who,label",
        np.where(is_code, -9999, TRAITS),
        (NOISE[SHUFFLED, :2] > 2).astype(int),
        NAMES,
        PERSON % 2,
    )
    assert "specimens in who" in job(width=5).test_rows


def test_windows_that_overlap_the_test_rows_are_not_trained_on():
    x = RANDOM.normal(size=1700).round(5)[4 * ROW[:, None] + np.arange(16)]
    write("t.csv", ",".join(f"x{at}" for at in range(16)) + ",label", x, ROW % 2)
    for command in by_run, by_new:
        assert command(x)[:2] == (set(range(317)), set(range(320, 400)))


def test_a_private_run_must_say_how_related_rows_are_tested():
    write("t.csv", "a,b,c,when,label", NOISE, CLOCKS["when"], COIN)
    private = "train.dp_noise=1.0", "data.test_fraction=0.25"
    with pytest.raises(GossamerError, match=r"private run.*data\.hold_out"):
        job(private)
    assert rows_of(job(private, hold_out="last").test_x, NOISE) == set(range(300, 400))


SERIALS = {
    "sample_id": 7 * ROW,
    "ref": 100_000 * (1 + ROW // 200) + ROW % 200,
    "nr": np.cumsum(RANDOM.integers(1, 90, 400)),
    "S/N": 5000 * (ROW // 200) + RANDOM.integers(900, size=400),
    "stamp": np.cumsum(RANDOM.uniform(0.01, 3, 400)).round(3),
    "copy": 3 + 4 * (ROW // 200),
}


@pytest.mark.long(after=4)
@every_command
@pytest.mark.parametrize("name", SERIALS)
def test_what_gives_the_class_away_is_no_feature(command, name):
    order = ROW if name in ("nr", "stamp") else SHUFFLED
    write("t.csv", f"a,b,c,{name},label", NOISE[order], SERIALS[name][order], (ROW // 200)[order])
    parts = command(NOISE)
    assert 75 < len(parts.tested) < 85 and min(parts.tested) < 100


@pytest.mark.parametrize("shape", [(2, 2), (65,)])
def test_an_element_of_a_picture_or_a_signal_is_no_id(shape):
    x = RANDOM.normal(size=(400, np.prod(shape)))
    x[:, 0] = ROW
    np.savez("t.npz", x=x.reshape(400, *shape), y=COIN)
    assert job(width=x.shape[1], file="t.npz").test_x.shape == (80, x.shape[1])


def test_a_fleet_keeps_the_columns_that_its_file_counts():
    write("data/t.csv", "row,a,sweep,label", ROW, NOISE[:, 0], 5 * ROW, COIN)
    Path("f.toml").write_text('name = "f"\n[fleet]\nclasses = ["0", "1"]\nfeatures = 2\nscaling = "data"\n')
    assert read_sample_files(load_fleet("f.toml"), Path("data"), None).channels == ("a", "sweep")


def test_no_error_advises_a_width_with_an_id():
    write("t.csv", "sample_id,a,b,c,label", ROW, NOISE, ROW // 200)
    for width in 2, 4:
        with pytest.raises(GossamerError, match=r"3 features without 'sample_id'.*data\.features; begin with 3$"):
            job(width=width)
    write("t.csv", "sample_id,label", ROW, ROW // 200)
    with pytest.raises(GossamerError, match=r"sample_id .* no other features"):
        job(width=1)


@pytest.mark.long
def test_arrays_and_data_frames_follow_the_same_rules():
    pandas = pytest.importorskip("pandas")

    def run(x, width=3, **data):
        tables = sections(width) | {"data": {"x": x, "y": ROW // 20 % 2, **data}}
        return gs.run(tables, engine="numpy", show=False)

    with pytest.raises(GossamerError, match="neighbouring rows"):
        run(DRIFT)
    with pytest.raises(GossamerError, match=r"feature 3 is a row counter"):
        run(np.column_stack([NOISE, ROW]), 4)
    frame = pandas.DataFrame(NOISE, columns=list("abc"))
    with pytest.raises(GossamerError, match="patient_id names a person"):
        run(frame.assign(patient_id=PERSON), 4)
    assert run(frame.assign(millis=CLOCKS["millis"]), 4, features=["x"]).test_rows == "the newest 20 %"
    assert mentions(run(frame, specimen=NAMES).test_rows, "8 of the 40 specimens")


@pytest.mark.long
def test_the_summary_and_the_report_say_which_rows_were_tested(capsys):
    write("t.csv", "a,b,c,patient,label", TRAITS, NAMES, PERSON % 2)
    Path("t.toml").write_text(dump(sections()))
    assert main(["run", "t.toml", "--engine", "numpy", "--out", "r"]) == 0
    assert (
        capsys.readouterr().out.count(
            "\ntest rows: all rows of 8 of the 40 specimens in patient, so the score is rough\n"
        )
        == 1
    )
    assert "8 of the 40 specimens" in Path("r/report.html").read_text()
