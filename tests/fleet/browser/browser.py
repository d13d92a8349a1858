"""Build the site of the browser port, and run scripts against its runtime in Node."""

from __future__ import annotations

import importlib.util
import json
import runpy
import shutil
import subprocess
import tempfile
from functools import cache
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from numpy.typing import NDArray

from gossamer.extras.browser.site import write_site
from gossamer.extras.browser.starters import starter_fleet
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.traces.synthetic.voices import _spoken

needs_zig = pytest.mark.skipif(not importlib.util.find_spec("ziglang"), reason="pip install -e '.[cc]'")
needs_node = pytest.mark.skipif(not shutil.which("node"), reason="Node.js is not installed")
RATE_HZ = 8000
TURN_MS = 4000
_SCRATCH = tempfile.TemporaryDirectory(prefix="gossamer-browser-")
_PRELUDE = """
import { readFile, writeFile } from "node:fs/promises";
import { pathToFileURL } from "node:url";
globalThis.crypto ??= (await import("node:crypto")).webcrypto; // Node 18 lacks the global.
const given = JSON.parse(await readFile("given.json", "utf8"));
const site = pathToFileURL(given.site + "/");
const { loadFleet } = await import(new URL("runtime/fleet.js", site));
const read = async (url) => new Uint8Array(await readFile(url));
const sound = async (name) => new Int16Array((await read(name)).buffer);
const load = (path = "0/") => loadFleet(new URL(path, site), { read });
const collect = (fleet, ...types) => {
  const events = [];
  for (const type of types) fleet.on(type, (detail) => events.push({ type, ...detail }));
  return events;
};
const refusal = async (call) => {
  try {
    await call();
  } catch (error) {
    return [error.code, error.message];
  }
};
const counts = (fleet) => fleet.boards.map((board) => [...board.samples]);
// Play one turn of `turns`, and teach it if a board is given.
const say = (fleet, turns, turn, board, label) => {
  const samples = turns.subarray(turn * 32000, (turn + 1) * 32000);
  fleet.hear(samples.subarray(0, 8000));
  if (board !== undefined) fleet.teach(board, label);
  fleet.hear(samples.subarray(8000));
};
"""


@cache
def starter(kind: str) -> Fleet:
    """Return the fleet of the starter `words` or `camera`, as the site has it."""
    return starter_fleet(kind, Path(_SCRATCH.name))


@cache
def starter_site() -> Path:
    """Return the folder of the documentation's site, in which `words` is 0/ and `camera` is 1/."""
    folder = Path(_SCRATCH.name, "site")
    write_site([starter("words"), starter("camera")], folder)
    return folder


def run_script(site: Path, folder: Path, script: str, **given: Any) -> Any:
    """Run the body of an async function in `folder`, and return its result. It can use the names of `_PRELUDE`."""
    (folder / "given.json").write_text(json.dumps({"site": str(site), **given}), "utf-8")
    text = f"{_PRELUDE}\nconsole.log(JSON.stringify(await (async () => {{\n{script}\n}})() ?? null));"
    (folder / "script.mjs").write_text(text, "utf-8")
    done = subprocess.run(["node", "script.mjs"], cwd=folder, capture_output=True, encoding="utf-8", timeout=300)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def turns(words: list[int | None]) -> NDArray[np.int16]:
    """Return a turn of TURN_MS per made-up word, which begins after 1.4 s. None is a turn with only noise."""
    draw = np.random.default_rng(1)
    sound = draw.normal(0, 15, (len(words), RATE_HZ * TURN_MS // 1000))
    for row, word in zip(sound, words, strict=True):
        if word is not None:
            spoken = _spoken(np.random.default_rng([13, word]).permutation(10)[:5], 0, draw)
            row[11_200 : 11_200 + len(spoken)] += 1500 * spoken
    return sound.astype(np.int16).ravel()


def scenes(classes: list[int]) -> NDArray[np.uint8]:
    """Return an RGB picture of each class, as the starter `camera` draws them."""
    scene = runpy.run_path(str(starter("camera").path.with_name("make_traces.py")))["scene"]
    draw = np.random.default_rng(2)
    return np.stack([np.asarray(scene(label, draw)) for label in classes])
