"""Measure the page of `gossamer fleet try --live` in Chromium: its start, its load, and the commands that it finds.

Run: python benchmarks/browser.py --wake-words DIR

DIR is the folder `audio` of Picovoice's wake-word benchmark. Board 0 is taught three of its words, three times each,
and the others hear further people say them. Chromium plays the recording in real time as its microphone, at 48 kHz.
`gossamer fleet try` gets the same recording. This needs Chromium, Playwright and the extra `cc`.

Times are given as CPU time of all of the browser's processes, which depends little on what else the machine does.
"""

from __future__ import annotations

import argparse
import shutil
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from typing import Any

import numpy as np
import soundfile
from playwright.sync_api import sync_playwright
from scipy.signal import resample_poly
from words import LESSONS, LEVEL, WORDS, Said, loudest, sensed, shuffled

from gossamer.experiment import Fleet, load_fleet
from gossamer.fleet._browser.site import write_site, write_starter_site
from gossamer.fleet._traces.tracks import Span, format_track
from gossamer.live import FileServer
from gossamer.runs.trying import TryRequest, try_boards
from gossamer.spec import RATE_HZ
from gossamer.starts import begin

TURN_S = 3.2
LEAD_S = 0.4  # From the start of a turn, when Teach is pressed, to its clip.
PAUSE_TURNS = 2  # Before the lessons, and after them. `fleet try` scores from 5 s after the last lesson.
DEVICE_HZ = 48_000

# This script presses Teach at the right places of the recording, and notes what the last board shows after which clip.
# It counts the clips by their loudness, because a busy machine drops some of the microphone's samples.
WATCHER = """([lessons, turnS]) => {
  window.heardS = 0;
  window.clips = 0;
  window.answers = [];
  let loudS = 0;
  AudioWorkletNode = class extends AudioWorkletNode {
    constructor(context, ...rest) {
      super(context, ...rest);
      this.port.addEventListener("message", ({ data }) => {
        heardS += data.length / context.sampleRate;
        if (data.subarray(0, 400).some((sample) => sample > 0.01)) {
          if (heardS - loudS > 1.2) clips++;
          loudS = heardS;
        }
        if (lessons.length && heardS >= lessons[0][0] * turnS) {
          document.querySelectorAll("#classes .teach")[lessons.shift()[1]].click();
        }
      });
    }
  };
  const answer = [...document.querySelectorAll("#boards .answer")].at(-1);
  new MutationObserver(() => {
    if (answer.classList.contains("sure")) answers.push([clips - 1, answer.textContent]);
  }).observe(answer, { childList: true });
}"""


@contextmanager
def chromium(*flags: str) -> Iterator[Any]:
    """Yield the system's Chromium."""
    with sync_playwright() as driver:
        with driver.chromium.launch(executable_path=shutil.which("chromium"), args=flags) as browser:
            yield browser


@cache
def session_of(browser: Any) -> Any:
    """Return a connection to the browser's developer tools."""
    return browser.new_browser_cdp_session()


def cpu_seconds(browser: Any) -> Counter[str]:
    """Return the CPU time so far, by kind of process."""
    seconds: Counter[str] = Counter()
    for process in session_of(browser).send("SystemInfo.getProcessInfo")["processInfo"]:
        seconds[process["type"]] += process["cpuTime"]
    return seconds


def cpu_seconds_at_rest(browser: Any) -> Counter[str]:
    """Wait until the browser has finished its own start, and return the CPU time of that."""
    while True:
        before = cpu_seconds(browser)
        time.sleep(2)
        if (cpu_seconds(browser) - before).total() < 0.05:
            return cpu_seconds(browser)


def measure_start(site: Path) -> None:
    """Print what a first visit to each fleet of the documentation's site takes."""
    for name in "words", "camera":
        with FileServer(site) as server, chromium() as browser:
            tab = browser.new_page()
            before = cpu_seconds_at_rest(browser)
            tab.goto(f"{server.address}?fleet={name}")
            tab.wait_for_function("() => performance.getEntriesByName('ready').length", polling=100)
            cpu_s = (cpu_seconds(browser) - before).total()
            ready_s = tab.evaluate("performance.getEntriesByName('ready')[0].startTime") / 1000
            size = sum(tab.evaluate("performance.getEntries().map((entry) => entry.decodedBodySize ?? 0)"))
        print(f"{name}: ready after {cpu_s:.2f} s of CPU time and {ready_s:.2f} s, with {size:,} bytes uncompressed")


def record(said: Said, fleet: Fleet, folder: Path) -> list[tuple[int, int]]:
    """Write the microphone's file and the traces, and return the turn and the class of each clip."""
    taught = WORDS * LESSONS
    turns = [at + PAUSE_TURNS * (1 if at < taught else 2) for at in range(len(said))]
    sound = np.zeros(round((turns[-1] + 1 + PAUSE_TURNS) * TURN_S * RATE_HZ))
    spans = []
    for turn, (clip, label) in zip(turns, said, strict=True):
        begin_s = turn * TURN_S + LEAD_S
        sound[round(begin_s * RATE_HZ) :][: len(clip)] = clip * (LEVEL / clip.std())
        spans.append(Span(begin_s, begin_s + len(clip) / RATE_HZ, fleet.own.classes[label]))
    samples = sensed(sound, np.random.default_rng(0))
    played = resample_poly(samples / 32768, DEVICE_HZ, RATE_HZ).clip(-1, 1)
    soundfile.write(folder / "microphone.wav", played, DEVICE_HZ, "PCM_16")
    (folder / "traces").mkdir()
    for board in range(3):
        soundfile.write(folder / f"traces/{board}.wav", samples, RATE_HZ)
        (folder / f"traces/{board}.txt").write_text(format_track(spans), "utf-8")
    (folder / "traces/0.told.txt").write_text(format_track(spans[:taught]), "utf-8")
    return [(turn, label) for turn, (_, label) in zip(turns, said, strict=True)]


def measure_listening(fleet: Fleet, folder: Path, turns: list[tuple[int, int]]) -> None:
    """Print the commands that the page's last board finds, and the load while the boards listen."""
    lessons = turns[: WORDS * LESSONS]
    tests = turns[WORDS * LESSONS :]
    write_site([fleet], folder / "site")
    flags = (
        "--use-fake-device-for-media-stream",
        f"--use-file-for-fake-audio-capture={folder / 'microphone.wav'}%noloop",
    )
    with FileServer(folder / "site") as server, chromium(*flags) as browser:
        tab = browser.new_context(permissions=["microphone"]).new_page()
        tab.goto(server.address)
        tab.locator("#power").wait_for()
        tab.evaluate(WATCHER, [lessons, TURN_S])
        tab.locator("#power").click()

        def wait_for_turn(turn: int) -> None:
            while (left_s := turn * TURN_S - tab.evaluate("heardS")) > 0:
                time.sleep(max(1, left_s))

        wait_for_turn(tests[0][0])
        before = cpu_seconds(browser)
        began_s = time.monotonic()
        wait_for_turn(tests[-1][0] + PAUSE_TURNS + 1)
        used = cpu_seconds(browser) - before
        elapsed_s = time.monotonic() - began_s
        held = tab.locator("#boards .held").last.inner_text()
        answers = tab.evaluate("answers")
        clips = tab.evaluate("clips")
    if clips != len(turns):
        print(f"warning: the page heard {clips} clips in place of {len(turns)}, so its score is wrong")
    shown = {(clip, name) for clip, name in answers if clip >= len(lessons)}
    found = len(shown & {(clip, fleet.own.classes[label]) for clip, (_, label) in enumerate(turns)})
    print(f"page: {found} of {len(tests)} found ({found / len(tests):.1%}), {len(shown) - found} wrong, with {held}")
    shares = ", ".join(f"{kind} {seconds / elapsed_s:.1%}" for kind, seconds in used.most_common())
    print(f"three listening boards: {used.total() / elapsed_s:.1%} of one core ({shares})")


def main() -> None:
    """Measure the start, and then the same recording in `fleet try` and in the page."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--wake-words", type=Path, required=True, help="audio/ of Picovoice's wake-word benchmark")
    parser.add_argument("--asked", type=int, default=40, help=f"tests per word; each takes {TURN_S} s")
    given = parser.parse_args()
    draw = np.random.default_rng(0)
    words = sorted(path for path in given.wake_words.iterdir() if path.is_dir())[:WORDS]
    clips = [shuffled(word, draw) for word in words]
    said = [(loudest(next(takes)), label) for _ in range(LESSONS + given.asked) for label, takes in enumerate(clips)]
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        write_starter_site(folder / "starters")
        measure_start(folder / "starters")
        begin(folder / "words", "words")
        overrides = [
            f"fleet.classes={[word.name for word in words]}",
            "fleet.typed=false",
            "fleet.actions=[]",
            "fleet.device.kind=none",
        ]
        fleet = load_fleet(folder / "words/words.toml", overrides)
        turns = record(said, fleet, folder)
        request = TryRequest(fleet.path, overrides, None, folder / "traces", None, None, folder / "run", 0.0)
        score = try_boards(request, lambda text: None, lambda event, fleet: None).scores[-1]
        wrong = score.alarms + (score.mistaken or 0)
        print(f"fleet try: {score.found} of {score.events} found ({score.found / score.events:.1%}), {wrong} wrong")
        measure_listening(fleet, folder, turns)


if __name__ == "__main__":
    main()
