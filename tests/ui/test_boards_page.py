"""The page of the boards in Chromium. Its microphone and camera play recordings in real time."""

from __future__ import annotations

import base64
import shutil
import zipfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from PIL import Image
from scipy.signal import firwin, resample_poly

from gossamer.extras.browser.site import write_site
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.traces.trace import read_fleet_trace
from gossamer.live import FileServer
from gossamer.starters import begin
from tests.fleet.browser.browser import needs_zig, starter_site
from tests.fleet.browser.test_browser_runtime import site_of
from tests.ui.browser import needs_browser
from tests.ui.visitor import Visitor, chromium, hand_sign, takes, write_camera, write_microphone

pytestmark = [pytest.mark.long, needs_browser, needs_zig]

WORD = "computer"
MARKUP = '<img src=x onerror="window.ran = 1">'
Visit = Callable[..., Visitor]
Record = dict[str, Any]  # A stored fleet with its key, and with its bytes in Base64.

_READ = """async () => {
  const storage = await import("./storage.js");
  return Promise.all((await storage.readKeys()).map(async (key) => {
    const record = await storage.read(key);
    return { ...record, key, bytes: btoa(Array.from(record.bytes, (byte) => String.fromCharCode(byte)).join("")) };
  }));
}"""
_CLEAR = """async () => {
  const storage = await import("./storage.js");
  await storage.remove(await storage.readKeys());
}"""
_WRITE = """async ({ key, bytes, ...record }) => {
  const storage = await import("./storage.js");
  await storage.write(key, { ...record, bytes: Uint8Array.from(atob(bytes), (letter) => letter.charCodeAt(0)) });
}"""
_TOUR = """async () => {
  const [{ loadFleet }, { tour }] = await Promise.all([import("./runtime/fleet.js"), import("./steps.js")]);
  return tour(await loadFleet("0/"));
}"""


@pytest.fixture(scope="module")
def address() -> Iterator[str]:
    with FileServer(starter_site()) as server:
        yield server.address


@pytest.fixture(scope="module")
def profile(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Any]:
    """Yield one profile for all tests, with a tab that keeps its window open. A new window is costly."""
    folder = tmp_path_factory.mktemp("devices")
    microphone = write_microphone(folder / "microphone.wav", takes(WORD)[:3])
    camera = write_camera(folder / "camera.y4m", ["zero", "five"], seconds_each=8)
    with chromium(microphone, camera) as browser, browser.new_context() as profile:
        profile.new_page()
        yield profile


@contextmanager
def visits(profile: Any, address: str) -> Iterator[Visit]:
    """Yield a function that opens a tab, and begin with empty storage. No script may fail or reach another site."""
    visitors: list[Visitor] = []
    profile.grant_permissions(["microphone", "camera"])
    helper = profile.pages[0]
    helper.goto(f"{address}fleets.json")
    helper.evaluate(_CLEAR)

    def visit(stored: Record | None = None, script: str = "", query: str = "") -> Visitor:
        if stored:
            helper.evaluate(_WRITE, stored)
        visitors.append(Visitor(profile, address + query, script))
        return visitors[-1]

    try:
        yield visit
    finally:
        for tab in profile.pages[1:]:
            tab.close()
    for visitor in visitors:
        assert visitor.failures == []
        assert all(request.startswith(address) for request in visitor.requests)


@pytest.fixture(scope="module")
def lesson(profile: Any, address: str) -> Record:
    """Return what the browser stores after board 0 has had one lesson for WORD."""
    with visits(profile, address) as visit:
        visitor = visit()
        visitor.add(WORD)
        visitor.teach(WORD)
        visitor.boards_hold(1, 1, 1)
        visitor.sees("#kept", "1 lesson stored")
        (record,) = visitor.tab.evaluate(_READ)
    return record


@pytest.fixture
def visit(profile: Any, address: str) -> Iterator[Visit]:
    with visits(profile, address) as visit:
        yield visit


def at_rate(rate_hz: int) -> str:
    """Return a script that gives the page's sound the rate of another device."""
    return (
        f"AudioContext = class extends AudioContext {{ constructor(o) {{ super({{...o, sampleRate: {rate_hz}}}) }} }}"
    )


def rename(visitor: Visitor, label: int, name: str) -> None:
    field = visitor.tab.locator("#classes .name").nth(label)
    field.fill(name)
    field.press("Enter")
    visitor.sees("#outcome", f"“{name}” keeps")


# --- what the page is for ---------------------------------------------------------------------------------------------


def test_a_lesson_reaches_the_untaught_board_and_one_without_radio_catches_up(visit: Visit) -> None:
    visitor = visit(script=at_rate(48_000))
    visitor.add(WORD)
    visitor.set_radio(2, False)
    visitor.teach(WORD)
    visitor.boards_show("held", ["1 lesson", "1 lesson", "0 lessons, missed 1"])
    visitor.boards_show("answer", [WORD, WORD, "listening"])
    visitor.sees("#announcer", "Boards 0, 1 recognized")
    assert visitor.tab.evaluate("[...flights]") == ["0 to 1"]
    settings = visitor.tab.evaluate("track.getSettings()")
    assert not any(settings[name] for name in ("echoCancellation", "noiseSuppression", "autoGainControl"))

    visitor.press("Stop")
    assert visitor.tab.evaluate("track.readyState") == "ended"
    visitor.set_radio(2, True)
    visitor.boards_hold(1, 1, 1)
    visitor.press("Start listening")
    visitor.boards_show("answer", [WORD] * 3)
    assert visitor.tab.locator("#steps li").count() == 3 and visitor.tab.evaluate("violations") == []

    visitor.press("Undo lesson")
    visitor.boards_hold(0, 0, 0)


def test_a_lesson_survives_a_reload_works_at_another_rate_and_can_be_saved_and_deleted(
    visit: Visit, lesson: Record, tmp_path: Path
) -> None:
    visitor = visit(lesson, at_rate(44_100))
    visitor.boards_hold(1, 1, 1)
    visitor.press("Start listening")
    visitor.boards_show("answer", [WORD] * 3)
    visitor.press("Stop")
    with visitor.tab.expect_download() as download:
        visitor.press("Save recordings")
    download.value.save_as(tmp_path / "lessons.zip")
    with zipfile.ZipFile(tmp_path / "lessons.zip") as archive:
        (told,) = (archive.read(name).decode() for name in archive.namelist() if name.endswith("0.told.txt"))
    assert told.split()[2:] == [WORD]

    visitor.press("Delete all")
    visitor.press("Keep them")
    visitor.boards_hold(1, 1, 1)
    visitor.press("Delete all")
    visitor.press("Delete them")
    visitor.sees("#outcome", "forgotten")
    visitor.load()
    visitor.boards_hold(0, 0, 0)
    with visitor.tab.expect_file_chooser() as chooser:
        visitor.press("Load recordings")
    chooser.value.set_files(tmp_path / "lessons.zip")
    visitor.boards_hold(1, 1, 1)
    visitor.sees("#kept", "1 lesson stored")


def test_a_typed_command_needs_no_lesson_and_a_guessed_pronunciation_can_be_corrected(visit: Visit) -> None:
    visitor = visit()
    assert visitor.tab.locator("#classes .warning").count() == 0, "the first screen must not warn of its own commands"
    visitor.add(WORD, is_typed=True)
    visitor.sees("#outcome", "All boards know")
    visitor.press("Start listening")
    visitor.boards_show("answer", [WORD] * 3)
    visitor.boards_hold(0, 0, 0)
    visitor.press("Stop")

    visitor.add("привет", is_typed=True)
    visitor.sees("#outcome", "alphabet")
    visitor.add("go", is_typed=True)
    visitor.sees("#classes .warning", "short")
    visitor.add("hello zorblax", is_typed=True)
    sounds = visitor.tab.get_by_label("“zorblax” is")
    assert sounds.input_value().startswith("Z ")
    sounds.fill("z ao r b l ey k s")
    sounds.press("Enter")
    visitor.sees("#outcome", "this pronunciation")
    assert sounds.input_value() == "Z AO R B L EY K S"


def test_the_prompt_asks_for_the_wake_word_and_then_for_a_command(profile: Any, tmp_path: Path) -> None:
    site = site_of(tmp_path, ["fleet.say.a=lights on", f"fleet.wake_word={WORD}"])
    with FileServer(site) as server, visits(profile, server.address) as visit:
        visitor = visit()
        visitor.tab.locator("#prompt", has_text=f"“{WORD}”, and wait").wait_for(state="attached")
        visitor.press("Start listening")
        visitor.sees("#prompt", "“lights on”")


def test_the_leds_and_lamps_follow_the_firmware(visit: Visit) -> None:
    visitor = visit()
    visitor.boards_show("pins", ["pin 4 off"] * 3)
    rename(visitor, 0, WORD)
    visitor.teach(WORD)
    visitor.boards_show("pins", ["pin 4 on"] * 3)
    # The teacher's LED is white while it listens and then green, and its neighbours' is blue when the lesson arrives.
    teacher, *others = visitor.tab.evaluate("lights.map((colors) => [...colors])")
    assert teacher[:2] == ["rgb(255 255 255)", "rgb(0 255 0)"]
    assert all("rgb(0 0 255)" in colors and "rgb(0 255 0)" not in colors for colors in others)


def test_one_board_hears_and_the_lamps_of_the_others_follow_by_radio(visit: Visit) -> None:
    visitor = visit()
    rename(visitor, 0, WORD)
    visitor.tab.get_by_label("Speak to").select_option("1")
    visitor.set_radio(2, False)
    visitor.tab.click("#power")
    visitor.boards_show("answer", ["far away", WORD, "far away"])
    visitor.boards_show("pins", ["pin 4 on", "pin 4 on", "pin 4 off"])
    visitor.set_radio(2, True)
    visitor.boards_show("pins", ["pin 4 on"] * 3)


def test_removing_a_class_names_the_pin_that_it_no_longer_switches(visit: Visit) -> None:
    visitor = visit()
    rename(visitor, 0, "lamp on")
    visitor.press("Remove lamp on")
    visitor.sees("#outcome", "pin 4")
    assert "“lamp on”" in visitor.tab.inner_text("#outcome")
    visitor.press("Remove lights off")
    visitor.sees("#outcome", "“lights off”")
    visitor.press("Remove open the blinds")
    visitor.tab.locator("#outcome", has_text="pin 4").wait_for(state="detached")


def test_the_boards_learn_from_the_camera(visit: Visit) -> None:
    visitor = visit(query="?fleet=camera")
    visitor.teach("cup")
    brightness = """() => {
      const canvas = new OffscreenCanvas(8, 8).getContext("2d");
      canvas.drawImage(document.querySelector("video"), 0, 0, 8, 8);
      return canvas.getImageData(0, 0, 8, 8).data.reduce((sum, value) => sum + value);
    }"""
    first = visitor.tab.evaluate(brightness)
    visitor.tab.wait_for_function(f"(first) => ({brightness})() !== first", arg=first, polling=100)
    visitor.teach("ball")
    visitor.boards_hold(2, 2, 2)
    visitor.boards_show("answer", ["cup"] * 3)
    visitor.boards_show("answer", ["ball"] * 3)


def test_a_region_is_shown_and_saved_lessons_are_not_cropped_twice(profile: Any, tmp_path: Path) -> None:
    begin(tmp_path / "p", "camera")
    file = tmp_path / "p/camera.toml"
    file.write_text(file.read_text().replace('"edges.tflite" }', '"edges.tflite", region = [25, 10, 40, 40] }'))
    write_site([load_fleet(file)], tmp_path / "site")
    with FileServer(tmp_path / "site") as server, visits(profile, server.address) as visit:
        visitor = visit()
        visitor.teach("cup")
        assert visitor.tab.locator("#preview.region").is_visible()
        with visitor.tab.expect_download() as download:
            visitor.press("Save recordings")
        shutil.unpack_archive(download.value.path(), tmp_path / "p", "zip")
    saved = tmp_path / "p/lessons/0"
    found = read_fleet_trace(load_fleet(file), saved).readings[0].reshape(96, 96, 3)
    assert np.array_equal(found, Image.open(saved / "0.png"))
    whole = [np.asarray(hand_sign(sign), float)[24:120, 60:156] for sign in ("zero", "five")]
    assert min(np.abs(found - part).mean() for part in whole) < 12


def test_the_page_fits_a_phone_works_by_keyboard_and_cannot_reach_other_sites(visit: Visit) -> None:
    visitor = visit()
    tab = visitor.tab
    tab.set_viewport_size({"width": 340, "height": 640})
    assert tab.evaluate("document.documentElement.scrollWidth") <= 340
    steps = tab.locator("#steps").bounding_box()
    assert steps["y"] + steps["height"] <= 640
    for _ in range(3):  # The two links come first.
        tab.keyboard.press("Tab")
    tab.keyboard.press("Enter")
    tab.wait_for_function("() => Number(document.getElementById('level').ariaValueNow) > -30", polling=50)
    tab.keyboard.press("Tab")
    tab.keyboard.press("Space")
    assert not tab.get_by_role("switch", name="Radio of board 0").is_checked()
    policy = tab.locator("meta[http-equiv=Content-Security-Policy]").get_attribute("content")
    sources = {source for rule in policy.split(";") for source in rule.split()[1:]}
    assert "default-src 'none'" in policy and sources == {"'none'", "'self'", "'wasm-unsafe-eval'"}


def test_a_phone_shows_the_boards_while_one_teaches_and_the_way_to_real_ones(visit: Visit) -> None:
    visitor = visit()
    tab = visitor.tab
    tab.set_viewport_size({"width": 375, "height": 667})
    visitor.add(WORD)
    visitor.teach(WORD)
    tab.evaluate("scrollTo(0, document.body.scrollHeight)")
    stage = tab.locator(".stage").bounding_box()
    assert stage["y"] >= 0 and stage["height"] < 667 / 2
    tab.get_by_role("link", name="real boards").click()
    visitor.sees("#onward", "gossamer fleet flash words.toml")


@pytest.mark.parametrize("rate_hz", [44_100, 48_000])
def test_resampling_equals_that_of_scipy_in_blocks_of_any_length(profile: Any, address: str, rate_hz: int) -> None:
    sound = np.random.default_rng(0).uniform(-0.5, 0.5, rate_hz // 10).astype(np.float32)
    script = """async ([sound, rateHz]) => {
      const resampler = new (await import("./resampler.js")).Resampler(rateHz, 8000);
      const cuts = [0, 1, 2, 130, 130, 3000, sound.length];
      return cuts.slice(1).flatMap((end, at) => [...resampler.push(Float32Array.from(sound.slice(cuts[at], end)))]);
    }"""
    tab = profile.pages[0]
    tab.goto(f"{address}fleets.json")
    found = tab.evaluate(script, [sound.tolist(), rate_hz])
    down = rate_hz // np.gcd(rate_hz, 8000)
    taps = firwin(32 * down + 1, 1 / down, window=("kaiser", 7))
    expected = 32768 * resample_poly(sound.astype(float), 8000, rate_hz, window=taps)
    assert len(found) == 800 - 16  # The last outputs wait for more input.
    assert np.abs(found - expected[: len(found)]).max() < 20, "the filters differ by more than -64 dB"


# --- bad input --------------------------------------------------------------------------------------------------------


def test_a_refused_or_missing_microphone_is_explained(visit: Visit, lesson: Record) -> None:
    visitor = visit(lesson)
    visitor.tab.context.clear_permissions()
    visitor.tab.context.grant_permissions([])  # This denies all others.
    visitor.press(f"Teach {WORD}")
    visitor.is_told("may not use the microphone", "Allow")
    # Chromium cannot hide the devices of the machine that runs the test, so this is its answer without any.
    visitor.tab.evaluate(
        "() => { navigator.mediaDevices.getUserMedia = () => Promise.reject(new DOMException('', 'NotFoundError')) }"
    )
    visitor.press("Start listening")
    visitor.is_told("No microphone", "Connect")
    assert visitor.tab.locator(".notice").count() == 1
    visitor.boards_hold(1, 1, 1)


def test_an_unplugged_microphone_or_a_hidden_tab_cancels_only_the_lesson_in_progress(
    visit: Visit, lesson: Record
) -> None:
    visitor = visit(lesson)

    def interrupt(action: str) -> None:
        """Act in the page itself as soon as the lesson begins, however slow the test's process is."""
        visitor.tab.evaluate(f"""() => new MutationObserver((_, observer) => {{
          if (!document.querySelector("#prompt.now")) return;
          observer.disconnect();
          {action};
        }}).observe(document.getElementById("prompt"), {{ attributes: true }})""")
        visitor.press(f"Teach {WORD}")

    interrupt("track.dispatchEvent(new Event('ended'))")
    visitor.is_told("microphone was disconnected", "kept")
    visitor.sees("#outcome", "cancelled")
    visitor.sees("#power", "Start listening")

    interrupt("setHidden(true)")
    visitor.is_told("hidden", "Repeat the lesson")
    assert visitor.tab.evaluate("track.enabled") is False
    visitor.tab.evaluate("setHidden(false)")
    visitor.boards_show("answer", [WORD] * 3)
    visitor.boards_hold(1, 1, 1)


def test_a_microphone_that_never_delivers_is_given_up(visit: Visit) -> None:
    stall = """AudioWorkletNode = function (context) { return Object.assign(new GainNode(context), { port: {} }) };
    const repeat = setInterval;
    setInterval = (run, ms) => repeat(run, ms / 10);"""
    visitor = visit(script=stall)
    visitor.add(WORD)
    visitor.press(f"Teach {WORD}")
    visitor.is_told("Nothing arrives from the microphone")
    visitor.sees("#outcome", "cancelled")
    assert visitor.tab.evaluate("track.readyState") == "ended"


def test_a_muted_microphone_is_named_and_teaches_nothing(visit: Visit, lesson: Record) -> None:
    mute = """const open = navigator.mediaDevices.getUserMedia;
    navigator.mediaDevices.getUserMedia = async (constraints) => {
      const stream = await open(constraints);
      track.enabled = false;
      Object.defineProperty(track, "enabled", { set() {} });
      return stream;
    };"""
    visitor = visit(lesson, mute)
    visitor.press(f"Teach {WORD}")
    visitor.sees("#outcome", "heard nothing")
    visitor.is_told("silence", "Unmute")
    visitor.boards_hold(1, 1, 1)


def test_with_full_storage_a_lesson_stays_in_the_page_until_there_is_room(profile: Any, address: str) -> None:
    # The quota gets a profile of its own, so that it cannot outlast a failure of this test.
    with profile.browser.new_context(permissions=["microphone"]) as fresh:
        visitor = Visitor(fresh, address)
        system = visitor.tab.context.new_cdp_session(visitor.tab)
        origin = visitor.tab.evaluate("location.origin")
        system.send("Storage.overrideQuotaForOrigin", {"origin": origin, "quotaSize": 1})
        visitor.add(WORD)
        visitor.teach(WORD)
        visitor.is_told("storage is full", "Save recordings")
        visitor.boards_hold(1, 1, 1)
        # Once there is room, any write of a board also saves, and removes the button. A handle outlives that.
        retry = visitor.tab.get_by_role("button", name="Try again", exact=True).element_handle()
        system.send("Storage.overrideQuotaForOrigin", {"origin": origin})
        retry.evaluate("(button) => button.click()")
        visitor.sees("#kept", "1 lesson stored")
        visitor.load()
        visitor.boards_hold(1, 1, 1)
        assert visitor.failures == []


def test_without_storage_the_page_runs_and_says_so(visit: Visit) -> None:
    visitor = visit(script="indexedDB.open = () => { throw new DOMException('forbidden', 'SecurityError') }")
    visitor.is_told("storage", "not stored")
    visitor.add(WORD)
    visitor.sees("#outcome", "Press Teach")


def test_damaged_lessons_are_set_aside_and_not_overwritten(visit: Visit, lesson: Record) -> None:
    damaged = bytearray(base64.b64decode(lesson["bytes"]))
    damaged[len(damaged) // 2] ^= 1
    stored = lesson | {"bytes": base64.b64encode(damaged).decode()}
    visitor = visit(stored)
    visitor.is_told("damaged", "set aside")
    visitor.boards_hold(0, 0, 0)
    visitor.add(WORD)
    visitor.tab.wait_for_function(f"() => ({_READ})().then((all) => (window.count = all.length)) && window.count == 2")
    assert stored["bytes"] in [record["bytes"] for record in visitor.tab.evaluate(_READ)]
    visitor.press("Delete all")
    visitor.press("Delete them")
    visitor.sees("#outcome", "forgotten")
    assert [record["lessons"] for record in visitor.tab.evaluate(_READ)] == [0]


def test_the_lessons_of_another_fleet_file_are_named_and_kept(visit: Visit, lesson: Record) -> None:
    other = lesson | {"key": "other-0", "name": MARKUP}
    visitor = visit(other)
    visitor.is_told("another fleet file", MARKUP, "kept")
    visitor.boards_hold(0, 0, 0)
    visitor.press("Delete all")
    visitor.press("Delete them")
    visitor.sees("#outcome", "forgotten")
    assert other in visitor.tab.evaluate(_READ)


def test_an_edited_fleet_file_names_the_classes_that_it_displaces_and_its_own_lessons(
    profile: Any, visit: Visit, lesson: Record, tmp_path: Path
) -> None:
    visitor = visit(lesson)
    with visitor.tab.expect_download() as download:
        visitor.press("Save recordings")
    begin(tmp_path / "words", "words")
    shutil.unpack_archive(download.value.path(), tmp_path / "saved", "zip")
    shutil.copytree(tmp_path / "saved/lessons", tmp_path / "words/lessons")
    saved = tmp_path / "saved/words.toml"
    saved.write_text(saved.read_text("utf-8").replace('name = "words"', 'name = "again"'), "utf-8")
    write_site([load_fleet(tmp_path / "words/words.toml"), load_fleet(saved)], tmp_path / "site")
    with FileServer(tmp_path / "site") as server, visits(profile, server.address) as visit_edited:
        visitor = visit_edited(lesson)
        visitor.is_told("fleet file", f"“{WORD}”", "set aside")
        visitor.add(WORD)
        visitor.sees("#outcome", "are back")
        visitor.boards_hold(1, 1, 1)
        assert "words.toml --trace lessons-2" in str(visitor.tab.evaluate(_TOUR))
        visitor = visit_edited(query="?fleet=again")
        assert visitor.tab.locator("#classes .known").last.inner_text() == "lessons from the fleet file"


def test_a_second_tab_cannot_overwrite_the_first_and_takes_over_from_it(visit: Visit, lesson: Record) -> None:
    first = visit(lesson)
    second = visit()
    second.is_told("another tab")
    second.boards_hold(1, 1, 1)
    assert second.tab.get_by_role("button", name=f"Teach {WORD}").is_disabled()
    first.teach(WORD)
    first.sees("#kept", "2 lessons stored")
    first.tab.close()
    second.boards_hold(2, 2, 2)
    second.add("later")
    second.sees("#outcome", "Press Teach")
    assert second.tab.locator(".notice").count() == 0


def test_names_stay_text_and_lessons_return_with_their_name(visit: Visit, lesson: Record) -> None:
    visitor = visit(lesson)
    rename(visitor, -1, MARKUP)
    visitor.boards_hold(1, 1, 1)
    visitor.add(MARKUP)
    visitor.sees("#outcome", f"already a class “{MARKUP}”")
    visitor.press(f"Teach {MARKUP}")
    visitor.sees("#prompt", MARKUP)
    visitor.boards_hold(2, 2, 2)
    visitor.boards_show("answer", [MARKUP] * 3)
    assert visitor.tab.locator("main img, aside img").count() == 0 and visitor.tab.evaluate("violations") == []
    visitor.press(f"Remove {MARKUP}")
    visitor.boards_hold(0, 0, 0)
    visitor.add(MARKUP)
    visitor.boards_hold(2, 2, 2)


def test_a_fleet_that_cannot_start_is_explained(profile: Any, tmp_path: Path) -> None:
    site = Path(shutil.copytree(starter_site(), tmp_path / "site"))
    (site / "0/board.wasm").write_bytes(b"not a module")
    with FileServer(site) as server, visits(profile, server.address) as visit:
        visitor = visit()
        visitor.is_told("cannot start", "firmware")
        assert visitor.tab.locator("main").is_hidden()
