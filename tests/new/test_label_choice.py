"""`gossamer new` asks for the label on a terminal, and otherwise ends with a warning about its guess."""

import io
import shutil
import sys
from pathlib import Path

import numpy as np
import pytest

from gossamer._system import system
from gossamer.cli import _new, main
from gossamer.errors import GossamerError
from gossamer.fleet._new.tables import LabelChoice, read_tables
from tests.messages import mentions
from tests.new.test_guesses import NOISE, ROW, SHUFFLED, write

SITE = np.array(["bed", "pot"])[ROW % 2]
RAW = 1200 + SHUFFLED // 2 * 7
MOISTURE = (RAW / 40 + NOISE).round(2)
EMPTY = [""] * 120


@pytest.fixture(autouse=True)
def _without_learning(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(system, "is_in_background", lambda: False)
    for name in "learn_tables", "learn_quantity", "learn_signals":
        monkeypatch.setattr(_new, name, lambda *arguments, **options: [])
    write("soil.csv", "site,raw,noise,moisture", SITE, RAW, NOISE, MOISTURE)


@pytest.fixture
def new(monkeypatch, capsys):
    """Run the command, and return its output and the input that it left unread."""

    def run(*arguments, typed="", terminals=(), code=0):
        monkeypatch.setattr(sys, "stdin", io.StringIO(typed))
        for name in terminals:
            monkeypatch.setattr(getattr(sys, name), "isatty", lambda: True)
        assert bool(main(["new", "p", "--from", "arduino", *arguments])) == bool(code)
        return "".join(capsys.readouterr()), sys.stdin.read()

    return run


BOTH = ("stdin", "stdout")


def before_next(said):
    return said.partition("\nnext:")[0].splitlines()[-1]


def header():
    return Path("p/data/test.csv").read_text().splitlines()[0]


@pytest.mark.parametrize("terminals", [(), ("stdin",), ("stdout",)])
def test_a_script_gets_the_guess_and_a_last_warning(new, terminals):
    said, unread = new("soil.csv", typed="4\n", terminals=terminals)
    assert unread == "4\n" and header() == "raw,noise,moisture,label"
    assert mentions(before_next(said), "warning", "'site'", "--label", "raw, noise, moisture.", "--label site")


def test_a_job_in_the_background_is_not_asked(new, monkeypatch):
    monkeypatch.setattr(system, "is_in_background", lambda: True)
    assert new("soil.csv", typed="4\n", terminals=BOTH)[1] == "4\n"


@pytest.mark.parametrize("answer", ["4", " Moisture "])
def test_a_terminal_is_asked_once(new, answer):
    said, unread = new("soil.csv", typed=f"{answer}\n2\n", terminals=BOTH)
    assert unread == "2\n" and header() == "raw,noise,moisture" and "guessed" not in said
    assert mentions(said, "1  site      bed, pot\n", "2  raw", "...\n", "4  moisture", "Enter for column 'site'")
    assert said.count("each row is taken") == 1


@pytest.mark.parametrize(("typed", "warns"), [("\n", False), ("1\n", False), ("", True)])
def test_enter_confirms_the_guess_but_the_end_of_input_does_not(new, typed, warns):
    said, _ = new("soil.csv", typed=typed, terminals=BOTH)
    assert header().endswith("label") and ("guessed" in said) == warns


def test_a_wrong_answer_is_asked_for_again(new):
    said, unread = new("soil.csv", typed="moist\n5\n4\n2\n", terminals=BOTH)
    assert mentions(said, "no column 'moist'", "'moisture'", "Which", "no column '5'", "Which")
    assert unread == "2\n" and header() == "raw,noise,moisture"


def test_the_names_of_files_are_an_answer(new):
    for name, rows in ("hall.csv", slice(60)), ("cellar.csv", slice(60, None)):
        write(name, "noise,moisture", NOISE[rows], MOISTURE[rows])
    said, unread = new("hall.csv", "cellar.csv", typed="filename\n2\n", terminals=BOTH)
    assert unread == "2\n" and "no column" not in said and header() == "noise,moisture,label"


def test_the_question_also_comes_if_the_guess_cannot_be_learned(new):
    write("t.csv", "moisture,raw,unit", MOISTURE, RAW, [5] * 120)
    assert mentions(new("t.csv", code=1)[0], "'unit'", "--label")
    said, _ = new("t.csv", typed="1\n", terminals=BOTH)
    assert header().endswith(",moisture") and "Enter" not in said


@pytest.mark.parametrize(
    ("name", "options", "code"), [("Label", [], 0), ("site", ["--label", "1"], 0), ("label", ["--column", "-x"], 1)]
)
def test_a_stated_label_is_neither_asked_for_nor_doubted(new, name, options, code):
    write("t.csv", f"{name},raw", SITE, RAW)
    said, unread = new("t.csv", *options, typed="2\n", terminals=BOTH, code=code)
    assert unread == "2\n" and "guessed" not in said


def test_classes_from_the_names_of_tables_are_a_guess(new):
    for name, rows in ("hall.csv", slice(60)), ("cellar.csv", slice(60, None)):
        write(name, "noise,moisture", NOISE[rows], MOISTURE[rows])
    last = before_next(new("hall.csv", "cellar.csv")[0])
    assert mentions(last, "warning", "paths", "noise, moisture.", "--label filename")
    assert read_tables([Path("hall.csv"), Path("cellar.csv")], "filename").guessed_label is None


@pytest.mark.parametrize("column", ["", "label", "mode"])
def test_recordings_are_asked_about_only_for_a_guessed_column(new, column):
    time = np.arange(3000)
    waves = [np.sin(time / period).round(3) for period in (3, 9)]
    for name, wave in zip(("fast", "slow"), waves, strict=True):
        write(f"{name}.csv", f"ax,{column}".strip(","), wave, *[[name] * 3000] * bool(column))
    said, _ = new("fast.csv", "slow.csv", "--as", "states", "--rate", "50", terminals=BOTH)
    assert ("Which" in said) == mentions(before_next(said), "warning", "'mode'", "filename") == (column == "mode")


@pytest.mark.parametrize(
    ("names", "label", "target"),
    [("a,b,c", "2", "b"), (",b,c", "2", "b"), ("c,b,1", "1", "1"), ("", "2", "column_2"), ("", "column_2", "column_2")],
)
def test_a_label_is_a_name_or_else_a_position(names, label, target):
    samples = read_tables([write("t.csv", names, RAW, MOISTURE, NOISE)], label)
    assert samples.target.removeprefix("column_") == target.removeprefix("column_") and samples.guessed_label is None
    assert samples.targets == pytest.approx(NOISE if target == "1" else MOISTURE)


@pytest.mark.parametrize("label", ["0", "5"])
def test_a_position_beyond_the_table_is_refused(label):
    with pytest.raises(GossamerError, match=f"no column '{label}'"):
        read_tables([Path("soil.csv")], label)


def test_a_position_counts_in_parquet_and_in_a_file_of_labels():
    pandas, _ = pytest.importorskip("pandas"), pytest.importorskip("pyarrow")
    pandas.read_csv("soil.csv").to_parquet("soil.parquet")
    assert read_tables([Path("soil.parquet")], "4").target == "moisture"
    write("y.csv", "noise,moisture", NOISE, MOISTURE)
    assert read_tables([write("x.csv", "a,b", RAW, NOISE)], "2").target == "moisture"


@pytest.mark.parametrize("names", ["status", "latitude,status", "notes", "class"])
def test_empty_columns_are_no_guess_and_no_alternative(names):
    table = write("t.csv", f"raw,door,{names}", RAW, ROW % 2, *[EMPTY] * len(names.split(",")))
    samples = read_tables([table], None)
    assert (samples.guessed_label, samples.classes) == ("door", ("0", "1")) and mentions(samples.notes, "is empty")
    assert mentions(LabelChoice([table], "door").warning(), "one of: raw.")


def test_a_column_that_is_only_empty_at_first_stays_the_guess():
    state = [""] * 200 + ["on", "off"] * 600
    assert read_tables([write("t.csv", "a,b,state", *np.resize(NOISE, (2, 1400)), state)], None).classes == (
        "off",
        "on",
    )


def test_of_a_wide_table_both_ends_are_shown():
    table = write("t.csv", ",".join(f"c{n}" for n in range(1, 101)), *[NOISE] * 100)
    choice = LabelChoice([table], "c100")
    assert len(choice.listing()) == 41 and mentions("\n".join(choice.listing()), "c20", "60 more", "81  c81")
    assert mentions(choice.warning(), "c1,", "c12, ..., c88", "c99.")


def test_one_table_without_times_that_is_taken_for_a_recording_is_a_guess(new):
    runs, steps = np.divmod(np.arange(176), 16)
    dose = 2.0 ** (steps // 2) / 10
    density = 2.3 * dose / (dose + 4) + np.random.RandomState(0).normal(0, 0.02, len(dose))
    write("assay.csv", "Run,dose,density", runs + 1, dose, density.round(3))
    assert mentions(before_next(new("assay.csv")[0]), "warning", "guessed", "files' paths", "dose", "density")
    shutil.rmtree("p")
    assert "was guessed" not in new("assay.csv", "--as", "events")[0]
