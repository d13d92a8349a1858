"""The runtime below the page: lessons, the radio, saving, and changing classes."""

from __future__ import annotations

import json
import shutil
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from gossamer.extras.browser.site import write_site
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.given_examples import describe_commands
from gossamer.fleet.weights.starting import image_of
from tests.fleet.browser.browser import needs_node, needs_zig, run_script, scenes, starter, starter_site, turns
from tests.messages import mentions

pytestmark = [pytest.mark.long, needs_zig, needs_node]
FILE = """name = "mine"
[model]
kind = "examples"
[fleet]
classes = ["a", "b", "c"]
front = { kind = "words", file = "english_2" }
"""
SILENCE = 6  # The turn without a word. The turns before it have the words 0, 1, 2, 0, 1, 2.


def site_of(folder: Path, *variants: list[str]) -> Path:
    """Write a site with a fleet for each list of overrides."""
    (folder / "mine.toml").write_text(FILE)
    write_site([load_fleet(folder / "mine.toml", overrides) for overrides in variants], folder / "site")
    return folder / "site"


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return site_of(tmp_path_factory.mktemp("site"), [], ['fleet.classes=["c", "new", "a"]'], ["fleet.keep=20"])


def run(site: Path, folder: Path, script: str) -> Any:
    turns([0, 1, 2, 0, 1, 2, None]).tofile(folder / "turns")
    return run_script(site, folder, f'const fleet = await load();\nconst turns = await sound("turns");\n{script}')


def test_a_board_whose_radio_is_cut_misses_a_lesson_and_catches_up(site: Path, tmp_path: Path) -> None:
    script = """
        const events = collect(fleet, "event");
        const hearers = () => events.splice(0).map(({ board, label }) => [board, label]);
        fleet.idle(1000);
        fleet.setRadio(2, false);
        say(fleet, turns, 0, 0, 0);
        say(fleet, turns, 1, 2, 1);
        hearers();
        say(fleet, turns, 3);
        const apart = [counts(fleet), hearers()];
        fleet.setRadio(2, true);
        fleet.idle(2000);
        say(fleet, turns, 3);
        return [apart, [counts(fleet), hearers()]];"""
    apart, together = run(site, tmp_path, script)
    assert apart == [[[1, 0, 0], [1, 0, 0], [0, 1, 0]], [[0, 0], [1, 0]]]
    assert together == [[[1, 1, 0]] * 3, [[0, 0], [1, 0], [2, 0]]]


def test_undoing_and_resetting_reach_all_boards_and_the_recordings(site: Path, tmp_path: Path) -> None:
    script = """
        const lessons = collect(fleet, "lesson");
        const states = [];
        const note = () => {
            fleet.idle(3000);
            states.push([counts(fleet), fleet.recordings, fleet.boards.map((board) => board.canUndo)]);
        };
        [0, 0, 1].forEach((board, turn) => say(fleet, turns, turn, board, turn));
        note();
        await fleet.restore(fleet.save());
        fleet.undo(0);
        note();
        fleet.undo(0);
        fleet.undo(0);
        note();
        await fleet.reset();
        note();
        return [states, lessons.map(({ outcome }) => outcome)];"""
    states, outcomes = run(site, tmp_path, script)
    assert states == [
        [[[1, 1, 1]] * 3, 3, [True, True, False]],
        [[[1, 0, 1]] * 3, 2, [True, True, False]],
        [[[0, 0, 1]] * 3, 1, [False, True, False]],
        [[[0, 0, 0]] * 3, 0, [False, False, False]],
    ]
    assert outcomes == ["taught", "taught", "taught", "undone", "undone", "no-undo"]


def test_a_lesson_that_is_not_stored_says_why_and_leaves_nothing(site: Path, tmp_path: Path) -> None:
    script = f"""
        const lessons = collect(fleet, "lesson");
        const listening = collect(fleet, "listening");
        say(fleet, turns, {SILENCE}, 0, 0);
        say(fleet, turns, {SILENCE});
        fleet.teach(0, 1);
        const refusals = [await refusal(() => fleet.teach(1, 1)), await refusal(() => fleet.undo(0))];
        fleet.hear(turns.subarray(8000, 20000));
        fleet.idle(100);
        fleet.teach(1, 2);
        await fleet.setClasses([{{ name: "z" }}, {{ name: "y" }}]);
        for (const call of [
            () => fleet.teach(0, 2), () => fleet.hear(new Float32Array(80)), () => fleet.see([]),
            () => fleet.download(),
        ]) refusals.push(await refusal(call));
        return [lessons, listening, refusals.map(([code]) => code), counts(fleet), fleet.lesson];"""
    lessons, listening, codes, counts, lesson = run(site, tmp_path, script)
    assert [(one["outcome"], one["label"]) for one in lessons] == [("silent", 0), ("cancelled", 1), ("cancelled", 2)]
    assert not any(one["stored"] for one in lessons) and counts == [[0, 0]] * 3 and lesson is None
    assert [one["active"] for one in listening] == [True, False] * 3
    assert codes == ["busy", "busy", "classes", "input", "input", "empty"]


def test_sound_may_come_in_pieces_of_any_length(site: Path, tmp_path: Path) -> None:
    script = """
        const other = await load();
        const guesses = [fleet, other].map((one) => collect(one, "guess"));
        for (const one of [fleet, other]) say(one, turns, 0, 0, 0);
        fleet.hear(turns);
        for (let at = 0; at < turns.length; at += 37) other.hear(turns.subarray(at, at + 37));
        return guesses;"""
    whole, in_pieces = run(site, tmp_path, script)
    assert whole == in_pieces and len(whole) == 3 * (8 * 50 - 15)


def test_saved_boards_answer_as_before_and_bad_bytes_change_nothing(site: Path, tmp_path: Path) -> None:
    script = """
        const changes = collect(fleet, "change");
        await fleet.setClasses([{ name: "a" }, { name: "<b>" }, { name: "c" }]);
        [0, 1].forEach((turn) => say(fleet, turns, turn, turn, turn));
        const saved = fleet.save();
        const again = await load();
        await again.restore(saved);
        const flipped = saved.slice();
        flipped[saved.length - 1] ^= 1;
        const refusals = [];
        for (const bad of [flipped, saved.subarray(0, 500), new Uint8Array(3), "text", undefined]) {
            refusals.push((await refusal(() => again.restore(bad)))[0]);
        }
        const [edited, smaller] = [await load("1/"), await load("2/")];
        refusals.push((await refusal(() => smaller.restore(saved)))[0]);
        await edited.restore(saved);
        const answers = [fleet, again].map((one) => {
            one.idle(100);
            const guesses = collect(one, "guess");
            say(one, turns, 4);
            return guesses.map(({ atMs, ...guess }) => guess);
        });
        const names = (one) => one.classes.map(({ name }) => name);
        return {
            answers, refusals, changes: changes.length,
            again: [names(again), again.recordings], edited: [names(edited), counts(edited)[2], edited.recordings],
            keys: [fleet, edited, smaller].map((one) => one.storageKey),
        };"""
    found = run(site, tmp_path, script)
    before, after = found["answers"]
    assert before == after and any(guess["label"] == 1 for guess in after)
    assert found["refusals"] == ["damaged"] * 5 + ["other-fleet"] and found["changes"] >= 3
    assert found["again"] == [["a", "<b>", "c"], 2]
    assert found["edited"] == [["c", "new", "a"], [0, 0, 1], 1], "the classes of an edited fleet file win"
    assert found["keys"][0] == found["keys"][1] != found["keys"][2]


def test_lessons_follow_the_names_of_their_classes(site: Path, tmp_path: Path) -> None:
    script = """
        const named = (...names) => names.map((name) => ({ name }));
        [0, 1].forEach((turn) => say(fleet, turns, turn, 0, turn));
        await fleet.setClasses(named("x", "y", "z", "b"));
        const events = collect(fleet, "event");
        [3, 4].forEach((turn) => say(fleet, turns, turn));
        const moved = [counts(fleet)[2], fleet.recordings, events.map(({ label }) => label)];
        const refusals = [];
        for (const names of [[], ["a", "a"], ["a", " "], ["plumless", "buckeroo"], [..."abcdefghijklm"], ["\\ud800"]]) {
            refusals.push(await refusal(() => fleet.setClasses(named(...names))));
        }
        const kept = fleet.classes.length;
        fleet.setClasses(named("q"));
        await fleet.setClasses(named("b", "a"));
        return [moved, refusals, kept, counts(fleet)[2], fleet.recordings];"""
    moved, refusals, kept, counts, recordings = run(site, tmp_path, script)
    assert moved == [[0, 0, 0, 1], 1, [3, 3, 3]]
    assert {code for code, _ in refusals} == {"classes"} and kept == 4
    assert mentions(refusals[3][1], "plumless", "buckeroo"), "these two have the same CRC-32"
    assert (counts, recordings) == ([1, 1], 2)


@pytest.mark.parametrize(
    "options",
    [
        [],
        ["fleet.background=b", "fleet.links=[[0, 1], [1, 2]]"],
        ["fleet.nearest=true", "fleet.labels=state", "fleet.hold_s=2"],
    ],
    ids=["plain", "background", "nearest"],
)
def test_a_patched_image_is_the_one_that_python_builds(options: list[str], tmp_path: Path) -> None:
    lists = [["a", "b", "c"], ["b", "Küche 🙂"], [*"zyxwvutsrqp", "b"]]
    script = """
        const fleet = await load();
        const images = [];
        for (const names of given.lists) {
            await fleet.setClasses(names.map((name) => ({ name })));
            images.push(Buffer.from(fleet.image).toString("hex"));
        }
        return images;"""
    found = run_script(site_of(tmp_path, options), tmp_path, script, lists=lists)
    for names, image in zip(lists, found, strict=True):
        fleet = load_fleet(tmp_path / "mine.toml", [*options, f"fleet.classes={json.dumps(names, ensure_ascii=False)}"])
        assert bytes.fromhex(image) == image_of(fleet, {})


def test_typed_commands_give_the_image_and_the_warnings_of_the_downloaded_fleet_file(tmp_path: Path) -> None:
    classes = {
        "lights on": ["lights on"],
        "lamp": ["Zorblat's lamp 2", "lamp on", "Lamp on!"],
        "licht": [],
        "short": ["go"],
        "common": ["thank you"],
        "long": ["please switch on the lights in the upstairs bathroom"],
        "close": ["likes on"],
    }
    script = """
        const fleet = await load();
        const classes = Object.entries(given.classes).map(([name, say]) => ({ name, say }));
        await fleet.setClasses(classes);
        const guessed = fleet.classes[1].pronounced[0];
        await fleet.setClasses(fleet.classes, { pronounce: { Zorblat: "z ao1 r b l ah t", unused: "AH" } });
        const refusals = [];
        for (const [say, pronounce] of [[["Привет"]], [[" "]], [["LAMP ON"]], [["fan on"], { fan: "X" }]]) {
            refusals.push(await refusal(() => fleet.setClasses([...classes, { name: "new", say }], { pronounce })));
        }
        const again = await load();
        await again.restore(fleet.save());
        await writeFile("download.zip", (await again.download()).bytes);
        return [guessed, refusals, again.pronounce, again.classes, Buffer.from(again.image).toString("hex")];"""
    site = site_of(tmp_path, ["fleet.say={ b = 'hey luna' }", "fleet.pronounce={ luna = 'L UW N AH' }"])
    guessed, refusals, pronounce, found, image = run_script(site, tmp_path, script, classes=classes)
    assert guessed["guessed"] and pronounce == {"zorblat": "Z AO R B L AH T"}
    assert [code for code, _ in refusals] == ["wording"] * 4 and mentions(refusals[2][1], "LAMP ON", "lamp on")

    shutil.unpack_archive(tmp_path / "download.zip", tmp_path)
    fleet = load_fleet(tmp_path / "mine.toml")
    assert {name: list(fleet.own.commands.texts_of(name)) for name in fleet.own.classes} == classes
    assert bytes.fromhex(image) == image_of(fleet, {})
    at_build = [line for line in describe_commands(fleet) if line.startswith("warning")]
    warned = [any(repr(text) in line for line in at_build for text in texts) for texts in classes.values()]
    assert [bool(one["warnings"]) for one in found] == warned and sum(warned) >= 5


def test_commands_typed_in_the_page_get_the_variants_and_the_wake_word_of_a_fleet_file(tmp_path: Path) -> None:
    names = ["switch the TV off", "open the blinds", "volume up", "wake up", "fan on", "turn on the fans"]
    script = """
        const fleet = await load();
        const classes = given.names.map((name) => ({ name, say: [name] }));
        await fleet.setClasses(classes);
        const refused = await refusal(() => fleet.setClasses([...classes, { name: "new", say: ["Hey, Luna"] }]));
        await writeFile("download.zip", (await fleet.download()).bytes);
        return [refused, fleet.classes.at(-1).warnings, Buffer.from(fleet.image).toString("hex")];"""
    options = ["fleet.variants=true", "fleet.margin=0.03", "fleet.wake_word=hey luna", "fleet.pronounce.luna=L UW N AA"]
    refused, warnings, image = run_script(site_of(tmp_path, options), tmp_path, script, names=names)
    assert mentions(refused[1], "hey luna", "wake word") and mentions(warnings, "wording of “fan on”")
    shutil.unpack_archive(tmp_path / "download.zip", tmp_path)
    assert bytes.fromhex(image) == image_of(load_fleet(tmp_path / "mine.toml"), {})


def test_leds_and_pins_show_what_the_firmware_does(tmp_path: Path) -> None:
    script = """
        const events = collect(fleet, "light", "pin");
        const seen = [];
        const note = () => seen.push(events.splice(0));
        fleet.idle(1000);
        say(fleet, turns, 0, 0, 0);
        fleet.idle(3000);
        note();
        say(fleet, turns, 3);
        const pins = structuredClone(fleet.boards.map((board) => board.pins));
        fleet.idle(3000);
        note();
        fleet.teach(1, 1);
        fleet.idle(100);
        note();
        await fleet.setClasses([{ name: "b" }, { name: "x" }]);
        return [seen, pins, fleet.actions, fleet.boards[2].pins];"""
    lamp = '{pin = 4, on = "a", off = "b", active_low = true}'
    actions = f'fleet.actions=[{lamp}, {{pin = 5, pulse = "a", boards = 2, pulse_s = 2}}]'
    (taught, heard, cancelled), pins, actions_left, pins_left = run(site_of(tmp_path, [actions]), tmp_path, script)

    def signals(events: list[dict[str, Any]], board: int) -> list[str]:
        return list(dict.fromkeys(one["signal"] for one in events if one["board"] == board and "signal" in one))

    assert signals(taught, 0) == ["cue", "none", "stored"] and signals(taught, 2) == ["neighbour", "none"]
    lit = {(one["signal"], colour) for one in taught for colour in ("red", "green", "blue") if one[colour]}
    assert lit == {("cue", "red"), ("cue", "green"), ("cue", "blue"), ("stored", "green"), ("neighbour", "blue")}
    assert signals(heard, 2) == ["class", "none"] and signals(cancelled, 1) == []
    changes = [(one["pin"], one["level"], one["atMs"]) for one in heard if one["board"] == 2 and "pin" in one]
    began_ms = changes[0][2]
    assert changes == [(4, True, began_ms), (5, True, began_ms), (5, False, began_ms + 2000)]
    assert pins[0] == [{"pin": 4, "level": True}] and len(pins[2]) == 2
    assert actions_left == [{"name": "b", "verb": "off", "pin": 4}] and pins_left == [{"pin": 4, "level": False}]


def test_only_the_chosen_board_and_the_one_being_taught_hear(tmp_path: Path) -> None:
    script = """
        fleet.listener = 1;
        fleet.idle(1000);
        say(fleet, turns, 0, 0, 0);
        fleet.idle(3000);
        fleet.setRadio(2, false);
        const events = collect(fleet, "event");
        say(fleet, turns, 3);
        fleet.idle(300);
        return [events.map(({ board }) => board), fleet.boards.map(({ pins }) => pins[0].level)];"""
    site = site_of(tmp_path, ['fleet.actions=[{pin = 4, toggle = "a", shared = true}]'])
    assert run(site, tmp_path, script) == [[1], [True, True, False]]


def test_the_led_shows_success_for_an_unlike_lesson_only_once_another_agrees(tmp_path: Path) -> None:
    script = """
        const lights = collect(fleet, "light");
        return [0, 1, 3].map((turn) => {
            say(fleet, turns, turn, 0, 0);
            fleet.idle(3000);
            const signals = lights.splice(0).filter(({ board }) => board === 0).map(({ signal }) => signal);
            return [...new Set(signals)].filter((signal) => !["none", "cue"].includes(signal));
        });"""
    assert run(site_of(tmp_path, ["fleet.say.a=computer"]), tmp_path, script) == [["again"], ["again"], ["stored"]]


def test_a_camera_takes_rgba_refuses_darkness_and_gives_up_without_a_picture(tmp_path: Path) -> None:
    picture = scenes([1])[0]
    np.dstack([picture, np.full((96, 96), 255, np.uint8)]).tofile(tmp_path / "rgba")
    picture.tofile(tmp_path / "rgb")
    script = """
        const fleet = await load("1/");
        const lessons = collect(fleet, "lesson");
        for (const picture of [await read("rgba"), new Uint8Array(27648), null]) {
            fleet.teach(0, 1);
            fleet.idle(1500);
            if (picture) fleet.see(picture);
            fleet.idle(3000);
        }
        const guesses = collect(fleet, "guess");
        fleet.see(await read("rgb"));
        fleet.see(await read("rgba"));
        const [code] = await refusal(() => fleet.see(new Uint8Array(100)));
        return [lessons.map(({ outcome }) => outcome), counts(fleet)[2], fleet.samplesPerLesson, guesses, code];"""
    outcomes, counts, per_lesson, guesses, code = run_script(starter_site(), tmp_path, script)
    assert outcomes == ["taught", "dark", "no-sample"] and counts == [0, 3, 0] and per_lesson == 3 and code == "input"
    assert guesses[:3] == guesses[3:] and starter("camera").own.front.low_light


def test_a_missing_or_damaged_file_gets_a_plain_message(site: Path, tmp_path: Path) -> None:
    script = """
        const cut = (name) => async (url) => (await read(url)).subarray(0, url.href.endsWith(name) ? 900 : undefined);
        const loadCut = (name) => loadFleet(new URL("0/", site), { read: cut(name) });
        const calls = ["board.wasm", "experiment.bin", "fleet.json"].map((name) => () => loadCut(name));
        return Promise.all([() => load("9/"), ...calls].map(refusal));"""
    assert [code for code, _ in run_script(site, tmp_path, script)] == ["load"] * 4
