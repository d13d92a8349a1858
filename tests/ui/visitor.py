"""Visit the page of the boards in a real Chromium, with recordings as its microphone and camera."""

from __future__ import annotations

import gzip
import io
import re
import zipfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import numpy as np
import soundfile
from PIL import Image
from scipy.signal import resample_poly

from tests.outside import outside
from tests.ui.browser import BROWSER

TURN_S = 3  # The time from one recorded word to the next, which is a little more than a lesson takes.
_WAIT_MS = 60_000

# The page never sees these hooks. They record what the browser does, and let a test play the part of the system.
_HOOKS = """
window.violations = [];
addEventListener("securitypolicyviolation", (event) => violations.push(event.violatedDirective));
const getUserMedia = navigator.mediaDevices.getUserMedia.bind(navigator.mediaDevices);
navigator.mediaDevices.getUserMedia = async (constraints) => {
  const stream = await getUserMedia(constraints);
  window.track = stream.getTracks()[0];
  return stream;
};
window.setHidden = (value) => {
  Object.defineProperty(document, "hidden", { value, configurable: true });
  document.dispatchEvent(new Event("visibilitychange"));
};
window.flights = new Set();
window.lights = [new Set(), new Set(), new Set()];
new MutationObserver(() => {
  for (const { style } of document.querySelectorAll(".link.moves")) {
    flights.add(`${style.getPropertyValue("--from")} to ${style.getPropertyValue("--to")}`);
  }
  document.querySelectorAll("#boards figure").forEach((figure, board) => {
    if (figure.classList.contains("lit")) lights[board].add(figure.style.getPropertyValue("--led"));
  });
}).observe(document, { childList: true, attributes: true, subtree: true });
"""


def takes(word: str, group: int = 0) -> list[np.ndarray]:
    """Return the recordings of a wake word at 8 kHz, each by another person and as loud as speech nearby."""
    folder = outside("senses/data/wakewords")
    sound = soundfile.read(io.BytesIO(gzip.decompress((folder / f"group{group}.wav.gz").read_bytes())))[0]
    rows = [line.split("\t") for line in (folder / f"group{group}.txt").read_text().splitlines()]
    cut = [sound[round(8000 * float(begin)) : round(8000 * float(end))] for begin, end, name in rows if name == word]
    return [0.08 / clip.std() * clip for clip in cut]


def write_microphone(path: Path, clips: Sequence[np.ndarray]) -> Path:
    """Write a clip per turn over a faint hiss. Chromium plays the file in a loop, from its start for each new track."""
    sound = np.random.default_rng(0).normal(0, 0.0003, 8000 * TURN_S * len(clips))
    for turn, clip in enumerate(clips):
        sound[8000 * TURN_S * turn + 4000 :][: len(clip)] += clip
    soundfile.write(path, resample_poly(sound, 6, 1).clip(-1, 1), 48_000, "PCM_16")
    return path


def hand_sign(sign: str) -> Image.Image:
    """Return the frame in which a hand shows a sign."""
    with zipfile.ZipFile(outside("senses/data/hands/group0.zip")) as archive:
        name = min(name for name in archive.namelist() if Path(name).parent.name == sign)
        return Image.open(io.BytesIO(archive.read(name))).convert("RGB").resize((240, 240))


def write_camera(path: Path, signs: Sequence[str], seconds_each: int) -> Path:
    """Write a video of five pictures per second, in which a hand shows one sign after another."""
    with path.open("wb") as video:
        for picture in map(hand_sign, signs):
            if not video.tell():
                video.write(b"YUV4MPEG2 W240 H240 F5:1 Ip A1:1 C420jpeg\n")
            luma, *chroma = picture.convert("YCbCr").split()
            frame = b"FRAME\n" + luma.tobytes() + b"".join(plane.reduce(2).tobytes() for plane in chroma)
            video.write(frame * 5 * seconds_each)
    return path


@contextmanager
def chromium(microphone: Path, camera: Path | None = None) -> Iterator[Any]:
    """Yield a Playwright browser whose devices play these files."""
    from playwright.sync_api import sync_playwright

    flags = ["--use-fake-device-for-media-stream", f"--use-file-for-fake-audio-capture={microphone}"]
    if camera:
        flags.append(f"--use-file-for-fake-video-capture={camera}")
    with sync_playwright() as driver, driver.chromium.launch(executable_path=BROWSER, args=flags) as browser:
        yield browser


class Visitor:
    """A tab with the page, and what a person does in it."""

    def __init__(self, profile: Any, address: str, script: str = "") -> None:
        self.address = address
        self.failures: list[str] = []
        self.requests: list[str] = []
        self.tab = profile.new_page()
        self.tab.set_default_timeout(_WAIT_MS)
        self.tab.add_init_script(_HOOKS + script)
        self.tab.on("pageerror", lambda error: self.failures.append(str(error)))
        self.tab.on("request", lambda request: self.requests.append(request.url))
        self.tab.on("dialog", lambda dialog: dialog.accept())
        self.load()

    def load(self) -> None:
        self.tab.goto(self.address)
        self.tab.locator("#loading").wait_for(state="hidden")

    def press(self, name: str) -> None:
        self.tab.get_by_role("button", name=name, exact=True).click()

    def add(self, name: str, *, is_typed: bool = False) -> None:
        if self.tab.locator("#is-typed").is_visible():
            self.tab.locator("#is-typed").set_checked(is_typed)
        self.tab.locator("#new-name").fill(name)
        self.tab.locator("#new-name").press("Enter")

    def begin_lesson(self, name: str) -> None:
        """Press Teach with the microphone off, so that the lesson gets the first recording."""
        if self.tab.locator("#level").is_visible():
            self.press("Stop")
        self.press(f"Teach {name}")

    def teach(self, name: str) -> None:
        self.begin_lesson(name)
        self.sees("#prompt", "now")
        self.sees("#outcome", "stored the lesson")

    def set_radio(self, board: int, is_on: bool) -> None:
        self.tab.get_by_role("switch", name=f"Radio of board {board}").set_checked(is_on)

    def sees(self, selector: str, text: str) -> None:
        """Wait until an element shows a text."""
        self.tab.locator(selector, has_text=re.compile(re.escape(text))).first.wait_for()

    def is_told(self, *words: str) -> None:
        """Wait for a notice with all these words."""
        self.tab.locator(".notice", has_text=re.compile(".*".join(map(re.escape, words)))).wait_for()

    def boards_show(self, part: str, texts: Sequence[str]) -> None:
        """Wait until this part of the three boards shows these texts at the same moment."""
        shown = f"[...document.querySelectorAll('#boards .{part}')].map((part) => part.textContent.trim())"
        try:
            self.tab.wait_for_function(f"(texts) => String({shown}) === String(texts)", arg=list(texts), polling=100)
        except Exception as error:
            raise AssertionError(f"the boards show {self.tab.evaluate(shown)}, not {texts}") from error

    def boards_hold(self, *lessons: int) -> None:
        self.boards_show("held", [f"{count} lesson{'' if count == 1 else 's'}" for count in lessons])
