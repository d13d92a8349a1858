"""The mouse, the keys and a finger read the chosen round or node, and a run's page says how the run ended."""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
import sys
from pathlib import Path
from urllib.request import urlopen

import numpy as np
import pytest

from gossamer.experiment import load_experiment
from gossamer.live import LiveRun
from gossamer.record import Recorder, RunReader, read_run
from gossamer.report import SCRIPT, Series, body, chart, document, percent, render, size
from tests.fakes import FakePlace, record_run
from tests.messages import mentions
from tests.ui.browser import needs_browser, open_tab

EXAMPLE = Path(__file__).parents[2] / "examples" / "digits_gist.toml"
SMALL = ["experiment.nodes=6", "experiment.rounds=6"]


def centre(element):
    box = element.evaluate("e => (e.scrollIntoView({block: 'nearest'}), e.getBoundingClientRect().toJSON())")
    return box["x"] + box["width"] / 2, box["y"] + box["height"] / 2


@pytest.mark.long
@needs_browser
def test_the_mouse_the_keys_and_a_finger_read_the_same_round(tmp_path):
    run = record_run(tmp_path / "run", load_experiment(EXAMPLE))
    rows = [json.loads(line) for line in (run.folder / "metrics.jsonl").read_text().splitlines()]
    scores = [100 * row["test_correct"] / 360 for row in rows if row["round"] == 7]
    expected = ["round 7", f"{np.mean(scores):.3g} % ({min(scores):.3g} % to {max(scores):.3g} %)"]
    with open_tab(has_touch=True) as tab:
        tab.set_content(render([run]))
        plot, tip = tab.locator(".chart svg").first, tab.locator(".tip:visible")
        (at_5, y), (at_10, _) = (centre(plot.get_by_text(mark, exact=True)) for mark in ("5", "10"))
        round_7 = at_5 + 0.4 * (at_10 - at_5), y - 80
        tab.mouse.move(*round_7)
        assert tip.inner_text().splitlines() == expected
        tab.mouse.move(0, 0)
        assert tip.count() == 0
        for key in ("Home", *["ArrowRight"] * 7):
            plot.press(key)
        assert tip.inner_text().splitlines() == expected
        plot.blur()
        tab.touchscreen.tap(*round_7)
        assert tip.inner_text().splitlines() == expected
        tab.touchscreen.tap(at_10, y - 80)
        assert tip.locator("b").inner_text() == "round 10"
        tab.touchscreen.tap(*centre(tab.locator(".graph").get_by_text("8", exact=True)))
        assert tip.locator("b").inner_text() == "node 8"

        # The fake nodes 0 and 9 learn most slowly.
        assert tab.locator(".tile", has_text="worst node").locator("small").inner_text() == "node 0 and 1 more"
        tab.touchscreen.tap(*centre(tab.locator(".graph .worst")))
        assert tip.locator("b").inner_text() == "node 0"

        short, long = (
            Series(name, 0, np.array(x), *[np.array(y)] * 5)
            for name, x, y in (("short", [10.0, 30.0, 51.0], [0.2, 0.5, 0.75]), ("long", [40.0, 203.0], [0.3, 0.9]))
        )
        by_bytes = chart("", "", [short, long], percent, axis="sent", show_x=size)
        tab.set_content(document("", by_bytes, script=SCRIPT))
        read = []
        for key in ("Home", *["ArrowRight"] * 4):
            tab.locator("svg").press(key)
            read.append(tip.inner_text().splitlines())
        assert read[1:] == [
            ["sent 30 B", "short: 50 %"],
            ["sent 40 B", "short: 50 %", "long: 30 %"],
            ["sent 51 B", "short: 75 %", "long: 30 %"],
            ["sent 203 B", "long: 90 %"],
        ]


@pytest.mark.long
@pytest.mark.parametrize(("rounds", "step"), [(500, 1), (1500, 2)])
def test_the_pointer_has_every_round_or_the_chart_says_so(rounds, step, tmp_path):
    experiment = load_experiment(EXAMPLE, ["experiment.nodes=2", "topology.kind=full", f"experiment.rounds={rounds}"])
    page = body([record_run(tmp_path, experiment)])
    (stops,) = {tuple(json.loads(text)) for text in re.findall(r'"x":(\[.*?\])', page)}
    assert stops == (*range(0, rounds - 1, step), rounds - 1)
    assert set(re.findall(r"Only 1 in (\d+) rounds", page)) == {str(step)} - {"1"}


def stopped_run(folder, event, **details):
    experiment = load_experiment(EXAMPLE, SMALL)
    with Recorder.create(folder, experiment, "sim", "numpy") as recorder:
        place = FakePlace(experiment, folder)
        for number in range(2):
            recorder.append(place.round(number))
        recorder.event(event, **details)
        recorder.event("lost", nodes=[1])
    return read_run(folder)


@pytest.mark.long
@pytest.mark.parametrize(
    ("event", "details", "words"),
    [
        ("interrupted", {}, "was interrupted after 2 of 6 rounds<"),
        ("failed", {"error": "KeyboardInterrupt: "}, "was interrupted after 2 of 6 rounds<"),
        ("failed", {"error": "OSError: <no room"}, "failed after 2 of 6 rounds: OSError: &lt;no room<"),
    ],
)
def test_a_run_that_stopped_says_why_on_every_page(event, details, words, tmp_path):
    run = stopped_run(tmp_path / "cut", event, **details)
    page = body([run])
    assert page == LiveRun(RunReader(run.folder)).body() and ">Stopped<" in page and words in page
    compared = render([record_run(tmp_path / "whole", run.experiment), run])
    assert f"cut {words[:-1]};" in compared and ">Incomplete<" in compared and 'class="card verdict"' not in compared
    with Recorder.resume(run.folder, run.experiment, "sim", "numpy") as recorder:
        recorder.event("resumed")
    assert not re.search("Stopped|The run", body([read_run(run.folder)]))


@pytest.mark.long
@pytest.mark.parametrize(
    ("options", "keys", "words"),
    [
        (["experiment.nodes=12"], ["experiment.nodes"], "2.1 times the bytes"),  # 218,148 and 106,170
        (["experiment.rounds=96"], ["experiment.rounds"], "16.4 times the bytes, after 6 and 96 rounds"),
        (["policy.fifo=40", "train.lr=0.1"], ["policy.fifo", "train.lr"], "the same bytes"),
        (["policy.name=choco"], ["policy.name"], "the same bytes"),
    ],
)
def test_a_comparison_lists_only_chosen_settings_and_writes_plain_ratios(options, keys, words, tmp_path):
    file = tmp_path / "e.toml"
    file.write_text('experiment.name = "e"\ndata.set = "digits"\nmodel.layers = [64, 10]\npolicy.name = "gist"\n')
    base = [*SMALL, "train.lr=0.5", "train.batch=8", "train.local_steps=2", "policy.bits=8", "topology.kind=full"]
    first = record_run(tmp_path / "a", load_experiment(file, base))
    page = render([first, record_run(tmp_path / "b", load_experiment(file, base + options), differ=(0, 0, 0))])
    assert re.findall("<tr><td><code>(.*?)</code>", page) == keys
    assert mentions(page, "b relative to a", words) and "cannot be compared" not in page


@pytest.mark.long
@pytest.mark.realtime
@pytest.mark.skipif(sys.platform == "win32", reason="Windows has no pseudo-terminals")
def test_on_a_terminal_the_page_is_served_until_an_interrupt(tmp_path):
    ours, theirs = os.openpty()
    options = [word for text in SMALL for word in ("--set", text)]
    command = [sys.executable, "-m", "gossamer.cli", "run", str(EXAMPLE), *options, "--live", "-o", str(tmp_path)]
    with subprocess.Popen(command, stdout=theirs, stderr=theirs) as process, open(ours, encoding="utf-8") as terminal:
        os.close(theirs)
        try:
            printed = ""
            while "Ctrl-C" not in printed:
                printed += terminal.readline()
            with urlopen(re.search(r"live: (\S+)", printed)[1], timeout=60) as answer:
                assert b">Finished<" in answer.read()
            assert "bytes sent" in printed
            process.send_signal(signal.SIGINT)
            assert process.wait(60) == 0
        finally:
            process.kill()
