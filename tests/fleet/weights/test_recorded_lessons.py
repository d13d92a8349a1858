"""The page's download, and boards that start with the lessons of trace folders (`fleet.lessons`)."""

from __future__ import annotations

import json
import shutil
import tomllib
import wave
import zipfile
from pathlib import Path
from typing import Any

import pytest

from gossamer.cli import main
from gossamer.errors import ExperimentError, RunError
from gossamer.extras.browser.site import write_site
from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.fleet.weights.starting import image_of
from gossamer.spec.constants import Block
from gossamer.spec.given import GivenRows
from gossamer.spec.image import parse_image
from tests.fleet.browser.browser import RATE_HZ, needs_node, needs_zig, run_script, scenes, starter, starter_site, turns
from tests.messages import mentions

FILE = """name = "mine"
[model]
kind = "examples"
[fleet]
classes = ["a", "b", "c"]
front = { kind = "words", file = "english_2" }
"""
ACTIONS = """[[fleet.actions]]
pin = 4
pulse = "a"
off = ["b", "c"]
pulse_s = 1.5
active_low = true
start = "on"
boards = [2, 0]
[[fleet.actions]]
pin = 5
pulse = "c"
pulse_s = 3
toggle = "b"
start = "last"
shared = true
[[fleet.actions]]
pin = 6
on = "c"
"""
NAMES = ["b", ' "Tür", <b>\t\\ ', "a"]


def unpacked(folder: Path, file: str = "mine.toml") -> Fleet:
    with zipfile.ZipFile(folder / "download.zip") as download:
        assert download.testzip() is None
        download.extractall(folder)
    assert [path.name for path in folder.glob("*.toml")] == [file]
    return load_fleet(folder / file)


def without_times(guesses: list[dict[str, Any]]) -> list[dict[str, Any]]:
    return [{key: value for key, value in guess.items() if key != "atMs"} for guess in guesses]


@pytest.mark.long
@needs_zig
@needs_node
def test_boards_that_start_with_downloaded_words_answer_as_those_that_were_taught(
    tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "mine.toml").write_text(FILE + ACTIONS)
    write_site([load_fleet(tmp_path / "mine.toml", ["fleet.keep=30"])], tmp_path / "site")
    turns([0, 1, 3, 2, 0, 1, 2, 3]).tofile(tmp_path / "turns")
    test = """
        fleet.idle(3000);
        const guesses = collect(fleet, "guess");
        fleet.hear((await sound("turns")).subarray(4 * 32000));"""
    script = f"""
        const fleet = await load();
        const turns = await sound("turns");
        await fleet.setClasses(given.names.map((name) => ({{ name }})));
        fleet.teach(0, 0); // This lesson begins together with the sound.
        fleet.hear(turns.subarray(8000, 32000 + 240));
        say(fleet, turns, 1, 1, 1);
        say(fleet, turns, 2, 1, 0);
        fleet.undo(1);
        fleet.hear(turns.subarray(0, 400)); // The next label would come at the end of a window.
        say(fleet, turns, 3, 0, 2);
        {test}
        await writeFile("download.zip", (await fleet.download()).bytes);
        return [guesses, Buffer.from(fleet.image).toString("hex")];"""
    taught, patched = run_script(tmp_path / "site", tmp_path, script, names=NAMES)
    fleet = unpacked(tmp_path)
    assert (fleet.own.classes, fleet.own.keep) == (tuple(NAMES), 30)
    assert image_of(load_fleet(fleet.path, ["fleet.lessons=[]"]), {}) == bytes.fromhex(patched)

    write_site([fleet], tmp_path / "again")
    script = f"""
        const fleet = await load();
        {test}
        await fleet.setClasses([given.names[2], "new", given.names[0]].map((name) => ({{ name }})));
        return [guesses, Buffer.from(fleet.image).toString("hex")];"""
    started, reordered = run_script(tmp_path / "again", tmp_path, script, names=NAMES)
    assert without_times(started) == without_times(taught) and {0, 1, 2} < {guess["label"] for guess in taught}
    first, _, last = examples_of((tmp_path / "again/0/experiment.bin").read_bytes())
    assert examples_of(bytes.fromhex(reordered)) == [(0, last[1]), (2, first[1])]
    download = json.loads((tmp_path / "again/0/fleet.json").read_text())["download"]
    assert (download["folder"], download["earlierFolders"]) == ("lessons-2", ["lessons"])

    capfd.readouterr()
    app = Path(__file__).parents[3] / "firmware/port/pc/idle"
    command = [
        "fleet",
        "try",
        fleet.path,
        "--trace",
        tmp_path / "lessons",
        "--app",
        app,
        "-o",
        tmp_path / "run",
        "--json",
    ]
    assert main(list(map(str, command))) == 0
    printed = capfd.readouterr()
    assert [(board["told"], board["found"]) for board in json.loads(printed.out)["boards"]] == [(2, 3), (1, 3), (0, 3)]
    assert mentions(printed.err, "warning", "start with the lessons", "score")


@pytest.mark.long
@needs_zig
@needs_node
def test_a_renamed_class_keeps_its_lessons_and_actions_in_the_page_and_in_the_fleet_file(tmp_path: Path) -> None:
    (tmp_path / "mine.toml").write_text(f'{FILE}keep = 30  # my note\nsay.c = [\n"computer",\n]\n{ACTIONS}')
    write_site([load_fleet(tmp_path / "mine.toml")], tmp_path / "site")
    turns([0, 1, 1]).tofile(tmp_path / "turns")
    script = """
        const first = await load();
        const turns = await sound("turns");
        [0, 1].forEach((turn) => say(first, turns, turn, 0, turn));
        for (const [oldName, name] of ["ax", "ba", "xb"]) await first.rename(oldName, name);
        const refusals = [await refusal(() => first.rename("a", "c"))];
        const fleet = await load();
        const { name, bytes } = await first.download();
        await fleet.upload({ name, bytes });
        for (const end of [0, 40, 3000]) {
            refusals.push(await refusal(() => fleet.upload({ name, bytes: bytes.subarray(0, end) })));
        }
        const events = collect(fleet, "event");
        say(fleet, turns, 2);
        await writeFile("download.zip", (await fleet.download()).bytes);
        const heard = [counts(fleet), events.map(({ label }) => label), fleet.boards[1].pins[0]];
        return [heard, refusals.map(([code]) => code)];"""
    heard, refusals = run_script(tmp_path / "site", tmp_path, script)
    assert heard == [[[1, 1, 0]] * 3, [1, 1, 1], {"pin": 5, "level": True}]
    assert refusals == ["classes", "damaged", "damaged", "damaged"]
    text = unpacked(tmp_path).path.read_text()
    options = tomllib.loads(text)["fleet"]
    assert options["classes"] == ["b", "a", "c"] and options["say"]["c"] == ["computer"] and "# my note" in text
    assert options["actions"] == [
        {
            "pin": 4,
            "pulse": ["b"],
            "off": ["a", "c"],
            "pulse_s": 1.5,
            "active_low": True,
            "start": "on",
            "boards": [0, 2],
        },
        {"pin": 5, "pulse": ["c"], "pulse_s": 3, "toggle": ["a"], "start": "last", "shared": True},
        {"pin": 6, "on": ["c"]},
    ]
    assert (tmp_path / "lessons/0.told.txt").read_text().split()[2::3] == ["b", "a"]


def examples_of(image: bytes) -> list[tuple[int, bytes]]:
    return list(GivenRows.parse(parse_image(image).blocks[Block.GIVEN], 96).examples)


@pytest.mark.long
@needs_zig
@needs_node
def test_boards_that_start_with_downloaded_pictures_answer_as_those_that_were_taught(tmp_path: Path) -> None:
    shutil.copytree(starter("camera").path.parent, tmp_path, dirs_exist_ok=True)
    scenes([0, 1, 2, 1, 0, 1, 2]).tofile(tmp_path / "pictures")
    script = """
        const fleet = await load(given.path);
        const pictures = await read("pictures");
        const show = (number) => fleet.see(pictures.subarray(number * 27648, (number + 1) * 27648));
        await fleet.setClasses(given.names.map((name) => ({ name })));
        for (const [number, label] of given.labels.entries()) {
            fleet.teach(number % 2, label);
            fleet.idle(2000);
            show(number);
        }
        if (fleet.recordings) await writeFile("download.zip", (await fleet.download()).bytes);
        fleet.idle(3000);
        const guesses = collect(fleet, "guess");
        [4, 5, 6].forEach(show);
        return guesses;"""
    taught = run_script(starter_site(), tmp_path, script, path="1/", names=NAMES, labels=[0, 1, 2, 1])
    write_site([unpacked(tmp_path, "camera.toml")], tmp_path / "again")
    started = run_script(tmp_path / "again", tmp_path, script, path="0/", names=NAMES, labels=[])
    assert without_times(started) == without_times(taught) and len({guess["label"] for guess in taught}) > 1


def write_lessons(folder: Path, words: list[int | None], names: str) -> None:
    folder.mkdir()
    with wave.open(str(folder / "me.wav"), "wb") as file:
        file.setparams((1, 2, RATE_HZ, 0, "NONE", ""))
        file.writeframes(turns(words).tobytes())
    lines = [f"{4 * turn + 1}\t{4 * turn + 3}\t{name}\n" for turn, name in enumerate(names)]
    (folder / "me.told.txt").write_text("".join(lines))


@pytest.mark.long
def test_folders_add_up_and_a_refused_lesson_is_named(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    file = tmp_path / "mine.toml"
    write_lessons(tmp_path / "first", [0, None, 1], "cab")
    write_lessons(tmp_path / "second", [2], "c")
    command = ["fleet", "build", str(file), "-o", str(tmp_path / "out"), "--replace"]
    file.write_text(f'{FILE}lessons = ["first", "second"]\n')
    assert main(command) == 0
    assert [label for label, _ in examples_of((tmp_path / "out/experiment.bin").read_bytes())] == [1, 2, 2]
    assert mentions(capfd.readouterr().err, "warning", str(tmp_path / "first/me"), "'a'", "refused")
    (tmp_path / "first/me.told.txt").write_text("1\t3\tc\n")
    assert main(command) == 0
    assert mentions(capfd.readouterr().out, "changed: fleet.lessons")


@pytest.mark.long
def test_dropping_recorded_lessons_needs_replace(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    write_lessons(tmp_path / "first", [0, 1], "ab")
    write_lessons(tmp_path / "other", [2, 3], "ab")

    def builds(options: str, *flags: str) -> bool:
        capfd.readouterr()
        (tmp_path / "mine.toml").write_text(FILE + options)
        return main(["fleet", "build", str(tmp_path / "mine.toml"), "-o", str(tmp_path / "out"), *flags]) == 0

    assert builds('lessons = ["first"]')
    assert not builds("")
    assert mentions(capfd.readouterr().err, "'a', 'b'", 'lessons = ["first"]', "--replace")
    assert not builds('lessons = ["other"]')
    (tmp_path / "first").rename(tmp_path / "moved")
    assert builds('lessons = ["moved", "other"]')
    (tmp_path / "other/me.told.txt").write_text("1\t3\ta\n")
    assert not builds('lessons = ["moved", "other"]\nsay.c = "computer"')
    assert mentions(capfd.readouterr().err, "lessons of 'b'", "restore")
    assert builds("", "--replace")


@pytest.mark.long
def test_a_recording_that_two_folders_share_counts_once(tmp_path: Path) -> None:
    write_lessons(tmp_path / "first", [0, 1, 2], "ab")
    write_lessons(tmp_path / "later", [0, 1, 2], "abc")
    (tmp_path / "mine.toml").write_text(f'{FILE}lessons = ["first", "later"]\n')
    assert [label for label, _ in examples_of(image_of(load_fleet(tmp_path / "mine.toml"), {}))] == [0, 1, 2]


@pytest.mark.long
def test_more_lessons_than_a_board_keeps_get_one_warning(tmp_path: Path) -> None:
    write_lessons(tmp_path / "many", [0, 1, 2] * 4, "abc" * 4)
    (tmp_path / "mine.toml").write_text(f'{FILE}lessons = ["many"]\nkeep = 8\n')
    said: list[str] = []
    image_of(load_fleet(tmp_path / "mine.toml"), {}, say=said.append)
    assert sum("fleet.keep" in line for line in said) == 1


def test_the_lessons_of_a_removed_class_are_refused_with_a_fix_that_keeps_the_others(tmp_path: Path) -> None:
    write_lessons(tmp_path / "taught", [0, 1], "az")
    (tmp_path / "mine.toml").write_text(f'{FILE}lessons = ["taught"]\n')
    with pytest.raises(RunError) as caught:
        image_of(load_fleet(tmp_path / "mine.toml"), {})
    assert mentions(str(caught.value), "'z'", "delete", "fleet.lessons") and "make_traces" not in str(caught.value)


@pytest.mark.long(after=2)
@pytest.mark.parametrize(
    ("folder", "words"), [("absent", "does not exist"), ("unlabelled", "no labels"), ("silent", "refuse")]
)
def test_a_folder_that_teaches_nothing_is_an_error(folder: str, words: str, tmp_path: Path) -> None:
    write_lessons(tmp_path / "unlabelled", [0], "")
    write_lessons(tmp_path / "silent", [None], "a")
    (tmp_path / "mine.toml").write_text(f'{FILE}lessons = ["{folder}"]\n')
    with pytest.raises(RunError, match=words):
        image_of(load_fleet(tmp_path / "mine.toml"), {})


def test_only_boards_that_share_examples_take_lessons() -> None:
    with pytest.raises(ExperimentError, match="fleet.lessons.*does not apply to the learner 'network'"):
        load_fleet(Path(__file__).parents[3] / "examples/door/door.toml", ['fleet.lessons=["traces"]'])
