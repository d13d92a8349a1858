"""`gossamer fleet traces`: which board gets which recordings, and what it says about wrong ones."""

from __future__ import annotations

import csv
import io
import json
import re
import wave
import zipfile
from collections import Counter
from collections.abc import Callable, Iterable
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from gossamer.cli import main
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.recordings import read_recordings
from gossamer.fleet.traces.pictures import read_picture_trace
from gossamer.fleet.traces.trace import NOBODY, Trace
from tests.fleet.sensors import DOOR
from tests.fleet.traces.test_media_traces import write_wav
from tests.messages import mentions

Import = Callable[..., tuple[int, str]]
STATES = DOOR + 'labels = "state"\n'


@pytest.fixture
def run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Import:
    monkeypatch.chdir(tmp_path)

    def imported(*words: str) -> tuple[int, str]:
        code = main(["fleet", "traces", *words])
        return code, "".join(capsys.readouterr())

    return imported


def beep(number: int) -> np.ndarray:
    """Return a quarter of a second whose greatest sample tells its number."""
    return np.resize([1000 + number, 0, -1000, 0], 2000)


def write_clips(folder: str, numbers: Iterable[int]) -> None:
    for number in numbers:
        write_wav(Path(folder, f"{number}.wav"), beep(number), 8000)


def beeps(board: str, track: str) -> list[tuple[int, str, float]]:
    """Return number, class and end of the labelled beeps of a trace."""
    with wave.open(f"traces/{board}.wav") as file:
        assert file.getparams()[:3] == (1, 2, 8000)
        samples = np.frombuffer(file.readframes(file.getnframes()), "<i2")
    found = []
    for begin, end, name in csv.reader(Path(f"traces/{board}{track}").read_text().splitlines(), delimiter="\t"):
        own = samples[round(float(begin) * 8000) : round(float(end) * 8000)]
        assert own.tolist() == beep(own.max() - 1000).tolist()
        found.append((int(own.max()) - 1000, name, float(end)))
    return found


@pytest.mark.long
@pytest.mark.parametrize("count", [12, 40])  # the taught part is the longer one, or the judged part
def test_taught_clips_come_before_the_half_and_are_never_judged(run: Import, count: int) -> None:
    write_clips("in/on", range(count))
    write_clips("in/off", range(100, 100 + count))
    assert run("in")[0] == 0
    half_s = max((path.stat().st_size - 44) / 16000 for path in Path("traces").glob("*.wav")) / 2
    told = [beeps(board, ".told.txt") for board in "0123"]
    assert [Counter(name for _, name, _ in own) for own in told] == [{"on": 3, "off": 3}] * 3 + [{}]
    taught = {number for own in told for number, _, _ in own}
    assert len(taught) == 18 and max(end_s for own in told for *_, end_s in own) < half_s - 5
    for board, own in zip("0123", told, strict=True):
        judged = beeps(board, ".txt")[len(own) :]
        assert len(judged) == 2 * min(30, count - 9) and not taught & {number for number, _, _ in judged}
        assert all(
            end_s > half_s + 0.25 and name == ("on" if number < 100 else "off") for number, name, end_s in judged
        )


def test_each_labelled_recording_is_a_person_with_a_board(run: Import) -> None:
    for person, name in enumerate(("ann", "bob", "cy")):
        parts = [np.concatenate([beep(100 * person + turn), np.ones(2000)]) for turn in range(6)]
        write_wav(Path(f"in/{name}.wav"), np.concatenate([*parts, np.resize([50, -50], 40000)]), 8000)
        Path(f"in/{name}.txt").write_text("".join(f"{at / 2}\t{at / 2 + 0.25}\t{'ab'[at % 2]}\n" for at in range(6)))
    code, said = run("in", "--labels=2", "--untaught=2")
    assert code == 0 and mentions(said, "2-cy", "never taught", "6 examples", "1 without")
    assert sorted(number for number, _, _ in beeps("0-ann", ".told.txt")) == [0, 1, 2, 3]
    assert [number for number, _, _ in beeps("1-bob", ".txt")] == list(range(100, 106))
    assert not beeps("1-bob", ".told.txt")


def test_the_owners_test_folder_is_what_is_judged(run: Import) -> None:
    for folder, numbers in {"train/a": (0, 1), "train/b": (2, 3), "test/a": (4,), "test/b": (5,)}.items():
        write_clips(f"in/{folder}", numbers)
    assert run("in", "--boards=1", "--labels=2")[0] == 0
    assert [number for number, _, _ in beeps("0", ".txt")][4:] == [4, 5]


def test_strays_copies_and_unusable_clips_are_named_and_left_out(run: Import) -> None:
    write_clips("in/a", (0, 1))
    write_clips("in/b", (2, 3))
    write_wav(Path("in/a/copy.wav"), beep(1), 8000)
    write_wav(Path("in/a/mute.wav"), np.zeros(900), 8000)
    for name in ("a/broken.wav", "b/notes.docx", "b/.DS_Store", "README.md"):
        Path("in", name).write_text("text")
    code, said = run("in")
    warnings = dict(line.split(": ", 2)[1:] for line in said.splitlines() if line.startswith("warning"))
    assert code == 0 and {name: what[:14] for name, what in warnings.items()} == {
        "in/a/copy.wav": "repeats anothe",
        "in/a/mute.wav": "is silent: lef",
        "in/a/broken.wav": "cannot be read",
        "in/b/notes.docx": "is not a recor",
        "in": "has too few ex",
    }


def test_pictures_come_from_zip_files(run: Import) -> None:
    for person in range(2):
        with zipfile.ZipFile(f"{'ab'[person]}.zip", "w") as archive:
            archive.writestr("__MACOSX/dark/._0.png", "")
            archive.writestr("dark/cut.png", "\x89PNG")
            for turn in range(4):
                Image.new("L", (20, 10), 10 * person + 50 * turn).save(content := io.BytesIO(), "PNG")
                archive.writestr(f"{'dark' if turn < 2 else 'light'}/{turn}.png", content.getvalue())
    code, said = run("a.zip", "b.zip", "--labels=1")
    assert code == 0 and "a.zip/dark/cut.png and 1 more: is not a picture" in said and "MACOSX" not in said
    found = [
        (row["label"], row["truth"], np.asarray(Image.open(f"traces/0-a/{row['file']}"))[95, 95].tolist())
        for row in csv.DictReader(Path("traces/0-a/pictures.csv").read_text().splitlines())
    ]
    assert found == [
        ("dark", "dark", [0] * 3),
        ("light", "light", [100] * 3),
        ("", "dark", [50] * 3),
        ("", "light", [150] * 3),
    ]


def write_table(path: str, first: int, rows: int, more: Callable[[int], str] = lambda _: "", head: str = "") -> None:
    """Write readings in quarters at 100 Hz, whose x counts up from `first`."""
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    lines = (f"{at / 100};{(first + at) / 4};{at % 7};0.25{more(at)}\n" for at in range(rows))
    Path(path).write_text(f"Time (s);x;y;z{head}\n" + "".join(lines))


def played(fleet: str) -> list[Trace]:
    return list(read_recordings(load_fleet(Path(fleet)), None, pytest.fail).values())


def parts(traces: list[Trace]) -> tuple[set[int], set[int]]:
    """Return the values of x that any board senses in the first half, and in the second."""
    half_ms = max(int(trace.ms[-1]) for trace in traces) // 2
    first, second = (
        {x for trace in traces for x in trace.readings[trace.is_read & ((trace.ms >= half_ms) == is_late), 0].tolist()}
        for is_late in (False, True)
    )
    return first, second


@pytest.mark.long
def test_tables_are_converted_once_and_a_long_state_is_split(run: Import) -> None:
    Path("door.toml").write_text(STATES + '[fleet.traces]\ncounts_per_unit = 4\nfiles = "Acc*"\ntime = "Time (s)"\n')
    write_table("in/knock/Acc.csv", 0, 1600)
    write_table("in/nothing/Acc.csv", 2000, 1600)
    assert run("in")[0] == 0
    traces = played("door.toml")
    taught, judged = parts(traces)
    assert judged == {*range(800, 1600), *range(2800, 3600)} and len(taught) == 18 * 80 and not taught & judged
    assert [Counter(trace.said[trace.said != NOBODY].tolist()) for trace in traces] == [{0: 3, 1: 3}] * 3 + [{}]
    assert all((trace.truth == (trace.readings[:, 0] < 2000))[trace.is_read].all() for trace in traces)


def test_a_table_is_cut_by_its_truth_and_an_event_is_taught_as_one_window(run: Import) -> None:
    Path("door.toml").write_text(DOOR + "[fleet.traces]\ncounts_per_unit = 4\n")
    write_table("in/day.csv", 0, 800, lambda at: ";" + ("knock", "", "nothing", "")[at // 20 % 4], ";truth")
    assert run("in", "--boards=1")[0] == 0
    (trace,) = played("door.toml")
    taught, judged = parts([trace])
    assert not taught & judged and (trace.is_read & (trace.ms <= trace.ms[trace.said != NOBODY][-1])).sum() == 6 * 32
    known = trace.is_read & (trace.truth != NOBODY)
    assert (trace.readings[known, 0] // 20 % 4 == 2 - 2 * trace.truth[known]).all()


@pytest.mark.long
def test_arrays_get_their_class_from_a_pattern(run: Import) -> None:
    Path("door.toml").write_text(STATES)
    counting = np.arange(8 * 40 * 3).reshape(8, 40, 3)
    np.savez("in.npz", rap=counting, nothing_left=counting.reshape(-1, 3) + 5000)
    assert run("in.npz", "--class=knock=r*", "--boards=1", "--labels=1")[0] == 0
    (trace,) = played("door.toml")
    assert (trace.truth == (trace.readings[:, 0] < 5000))[trace.is_read].all()
    assert len(trace.windows(100, 40, 1)[:, 0, 0].tolist()) == 8 + (80 - 39) + (160 - 39)  # recordings stay apart


@pytest.mark.long(after=2)
@pytest.mark.parametrize(
    ("folders", "words", "message"),
    [
        ("knock", (), "in: has only the class 'knock'; boards need two or more"),
        ("up down", (), 'in: has none of fleet.classes (nothing, knock); write classes = ["down", "up"] in the fleet'),
        (". ", (), "in: has no recording whose class is known; sort them into a folder per class"),
        ("knock nothing", ("--untaught=4",), "--untaught: leaves none of 4 boards to be taught"),
        ("knock nothing", ("--class=rap=*",), "--class: 'rap' is not in fleet.classes"),
        ("knock nothing", ("--class=knock",), "--class: 'knock' is not NAME=PATTERN"),
        ("knock nothing", ("--set=fleet.traces.counts_per_unit=[]",), "z is 0.25, but a board reads whole counts"),
        ("knock nothing", ("-o", "in"), "in: holds the recordings"),
        ("knock nothing", ("missing",), "missing: does not exist"),
        ("knock nothing", ("-o", "elsewhere/traces"), "in: has tables of readings; name the fleet file with --fleet"),
    ],
)
def test_what_cannot_be_imported_is_refused(run: Import, folders: str, words: tuple[str, ...], message: str) -> None:
    Path("door.toml").write_text(STATES + "[fleet.traces]\ncounts_per_unit = 4\n")
    for number, folder in enumerate(folders.split()):
        write_table(f"in/{folder}/a.csv", 1000 * number, 200)
    code, said = run("in", *words)
    assert (code, Path("traces").exists()) == (2, False) and message in said


@pytest.mark.long
def test_another_class_is_judged_as_none_and_a_misspelling_is_pointed_out(run: Import) -> None:
    Path("door.toml").write_text(STATES.replace('"knock"]', '"knock", "steps"]').replace("8, 2]", "8, 3]"))
    for number, folder in enumerate(("knock", "nothing", "stepps")):
        write_table(f"in/{folder}/a.csv", 1000 * number, 200)
    code, said = run("in", "--set=fleet.traces.counts_per_unit=4")
    assert code == 0 and mentions(said, "'stepps'", "fleet.classes", "1 example", "'steps'")
    trace = played("door.toml")[0]
    assert set(trace.truth[trace.readings[:, 0] >= 2000].tolist()) == {NOBODY}


@pytest.mark.parametrize(
    ("patterns", "unused"),
    [(("a=on", "b=of?"), []), (("a=on", "b=of"), ["of"]), (("a=o*", "b=off", "b=up"), ["off"])],
)
def test_a_pattern_without_effect_gets_a_warning(run: Import, patterns: tuple[str, ...], unused: list[str]) -> None:
    for place, folder in enumerate(("on", "off", "up")):
        write_clips(f"in/{folder}", (2 * place, 2 * place + 1))
    code, said = run("in", *(f"--class={text}" for text in patterns))
    assert code == 0 and re.findall(r"the pattern '(.*)' has no effect", said) == unused


def test_a_clip_with_several_words_gets_a_warning_and_one_with_long_pauses_does_not(run: Import) -> None:
    pause = np.resize([9, -9], 16000)
    write_clips("in/off", (0, 1))
    write_wav(Path("in/on/once.wav"), np.concatenate([pause, beep(2), pause]), 8000)
    write_wav(Path("in/on/thrice.wav"), np.concatenate([beep(3), pause, beep(4) // 2, pause, beep(5) // 2]), 8000)
    write_wav(Path("in/talk.wav"), np.tile(beep(6), 20), 8000)
    code, said = run("in")
    assert code == 0 and re.findall(r"warning: (.*): has sound for longer", said) == ["in/on/thrice.wav"]


def test_a_phones_format_is_named_as_one_to_convert(run: Import) -> None:
    write_clips("in/on", (0, 1))
    write_clips("in/off", (2, 3))
    for name in ("memo.MOV", "notes.pdf"):
        Path("in/on", name).write_bytes(b"?")
    said = run("in")[1]
    assert mentions(said, "memo.MOV", "left out", "WAV")
    assert "notes.pdf: is not a recording of sound" in said


@pytest.mark.long
def test_only_an_untouched_import_is_replaced(run: Import) -> None:
    write_clips("in/a", (0, 1))
    write_clips("in/b", (2, 3))
    assert run("in")[0] == run("in", "--boards=2")[0] == 0
    assert sorted(path.name for path in Path("traces").glob("*.wav")) == ["0.wav", "1.wav"]
    Path("traces/0.txt").write_bytes(Path("traces/0.txt").read_bytes().replace(b"\n", b"\r\n"))  # as git may
    assert run("in", "--boards=2")[0] == 0
    Path("traces/0.txt").write_text("mine")
    assert mentions(run("in")[1], "0.txt", "changed")
    Path("traces/0.txt").rename("traces/mine.txt")
    assert "has mine.txt, which was not imported" in run("in")[1] and Path("traces/mine.txt").read_text() == "mine"


def test_more_examples_than_the_boards_keep_get_a_warning(run: Import) -> None:
    fleet = 'classes = ["a", "b"]\nfront = { kind = "mel" }\nscaling = "traces"\nkeep = 4'
    Path("w.toml").write_text(f'name = "w"\n[model]\nkind = "examples"\n[fleet]\n{fleet}')
    write_clips("in/a", range(4))
    write_clips("in/b", range(4, 8))
    assert mentions(run("in", "--boards=1")[1], "6 examples", "keep 4", "fleet.keep")


@pytest.mark.long
def test_a_machine_learns_from_the_start_of_each_normal_state(run: Import) -> None:
    front = 'front = { kind = "motion", channels = 3, rate_hz = 100, window = 32, step = 32 }'
    options = 'scaling = "traces"\ntraces = { counts_per_unit = 4 }'
    Path("m.toml").write_text(f'name = "m"\n[fleet]\nlearn_normal_s = 5\n{front}\n{options}')
    for number, name in enumerate(("normal/slow", "normal/fast", "anomaly/coin")):
        write_table(f"in/{name}.csv", 1000 * number, 640)
    assert run("in")[0] == 0
    (trace,) = played("m.toml")
    learned, judged = parts([trace])  # 5 s are 15 windows; one more is spare, so each state gives 8
    assert learned == {*range(256), *range(1000, 1256)} and (trace.said == NOBODY).all()
    assert judged == {*range(256, 640), *range(1256, 1640), *range(2000, 2640)}
    assert "too few to learn for 13 s and then test" in run("in", "--set=fleet.learn_normal_s=13")[1]


@pytest.mark.long
def test_a_machines_trace_has_no_pause_that_looks_like_a_silent_sensor(run: Import) -> None:
    front = 'front = { kind = "motion", channels = 3, rate_hz = 100, window = 32, step = 32 }'
    options = 'scaling = "traces"\ntraces = { counts_per_unit = 4 }'
    Path("m.toml").write_text(f'name = "m"\n[fleet]\nlearn_normal_s = 60\n{front}\n{options}')
    write_table("in/normal/long.csv", 0, 7000)
    assert run("in")[0] == 0
    (trace,) = played("m.toml")
    assert np.diff(trace.ms).max() < 60_000


NAMES = [
    '6"',
    '"a"',
    "a",
    " a ",
    "two\nlines",
    "cr\rlf",
    "tab\there",
    "#1",
    "x # y",
    "a,b;c",
    "\\n",
    "\u2028",
    "none",
    "7",
]
NAMES += ["train", "test"]


@pytest.mark.long
@pytest.mark.parametrize("kind", ["wav", "png", "csv"])
def test_any_class_name_survives(kind: str, run: Import) -> None:
    for place, name in enumerate(NAMES):
        Path("in", name).mkdir(parents=True)
        for number in 2 * place, 2 * place + 1:
            path = Path("in", name, f"n{number}.{kind}")
            if kind == "wav":
                write_wav(path, beep(number), 8000)
            elif kind == "png":
                Image.new("RGB", (96, 96), (number, 0, 0)).save(path)
            else:
                path.write_text("ms,x,y,z\n" + "".join(f"{10 * at},{number},{at % 5},0\n" for at in range(40)))
    fronts = {"wav": 'kind = "mel"', "csv": 'kind = "motion", channels = 3, rate_hz = 100, window = 32, step = 16'}
    if kind in fronts:
        fleet = f'classes = {json.dumps(NAMES)}\nfront = {{ {fronts[kind]} }}\nscaling = "traces"'
        Path("fleet.toml").write_text(f'name = "names"\n[model]\nkind = "examples"\n[fleet]\n{fleet}\n')
    assert run("in", "--boards=1", "--untaught=0")[0] == 0
    if kind in fronts:
        [trace], names = read_recordings(load_fleet("fleet.toml"), None, print).values(), NAMES
    else:  # without a fleet file, train and test are no classes
        trace, names = read_picture_trace(Path("traces/0"), (96, 96, 3), NAMES)[0], NAMES[:-2]
    assert set(trace.said.tolist()) == set(trace.truth.tolist()) | {NOBODY} == {*range(len(names)), NOBODY}


@pytest.mark.parametrize(
    ("layout", "arguments"),
    [
        ("in/{split}/{person}/{name}", "in"),
        ("in/{split}/{person}/{name}", "in --boards 2"),
        ("in/{split}/{person}/{name}", "in --untaught 0"),
        ("in/{split}/{person}/{name}", "in/test in/train"),
        ("in/{person}/{name}/{split}_data", "in"),
        ("in/{person}_{split}/{name}", "in"),
    ],
)
def test_a_person_who_is_set_aside_only_tests(run: Import, layout: str, arguments: str) -> None:
    for first, person, split in (0, "ann", "test"), (100, "bob", "train"), (200, "cy", "train"):
        for name, offset in ("on", 0), ("off", 10):
            write_clips(layout.format(split=split, person=person, name=name), range(first + offset, first + offset + 2))
    code, said = run(*arguments.split(), "--labels", "2")
    boards = sorted(path.stem for path in Path("traces").glob("*.wav"))
    assert code == 0 and "set aside" in said
    assert {number // 100 for board in boards for number, _, _ in beeps(board, ".told.txt")} == {1, 2}
    assert all(
        sorted(number for number, _, _ in beeps(board, ".txt") if number < 100) == [0, 1, 10, 11] for board in boards
    )
    assert "--" in arguments or [board[:4] for board in boards] == ["0-bo", "1-cy", "2-an"]


def test_a_class_that_only_test_files_have_is_taught_with_a_warning(run: Import) -> None:
    write_clips("in/train/on", range(3))
    write_clips("in/test/off", range(10, 13))
    assert mentions(run("in", "--boards", "1")[1], "off only in its test files")
    assert {name for _, name, _ in beeps("0", ".told.txt")} == {"on", "off"}
