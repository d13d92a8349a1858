"""A study's live page, from its own process or another, shows what its report shows, however the study ends."""

from __future__ import annotations

import contextlib
import csv
import json
import os
import re
import socket
import subprocess
import sys
from dataclasses import replace
from html import unescape
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import live, main
from gossamer.errors import GossamerError, RunError
from gossamer.live import LiveStudy
from gossamer.runs import studying
from gossamer.runs.stored_study import StoredStudy
from gossamer.runs.studying import StudyRequest, run_study
from gossamer.runs.watching import Watcher
from gossamer.trials import Cache, Description, Outcome, load_study, page
from gossamer.trials.status import Status, read_status
from tests.messages import mentions
from tests.study.small_study import Here, write
from tests.ui.browser import needs_browser, open_tab

pytestmark = pytest.mark.long

LONG_NAME = "<b>tuned with a name that is much too long for the screen of a phone"[:64]
CASES = (
    'target = 0.2\n[grid]\n"link.loss" = [0.0, 0.9]',
    f'[[case]]\nname = "{LONG_NAME}"\ngrid = {{ "train.lr" = [0.001, 0.5] }}',
    '[[case]]\nname = "frugal"\nset = { "policy.bits" = 2 }',
)
TWO_CASES = ("references = false", '[[case]]\nname = "a"', '[[case]]\nname = "b"\nset = { "train.lr" = 0.1 }')
run_trial = studying.run_trial


@pytest.fixture(autouse=True)
def _in_this_process(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(studying, "_workers", lambda *_: contextlib.nullcontext(Here()))


def request(file, **more):
    return StudyRequest(file, Path("out"), None, 1, "local", None, **more)


def stored_body(file):
    """Return the page that another process draws."""
    return LiveStudy(StoredStudy(load_study(file), Cache(Path("out/trials")), Path("out")).describe).body()


def report_body():
    return Path("out/report.html").read_text("utf-8").split("<main>")[1].split("</main>")[0]


def cards(body):
    return [unescape(f"{a}: {b}") for a, b in re.findall(r'verdict \w+"><b>(.*?)</b><span>(.*?)</span>', body)]


def rows_of(name):
    with Path("out", name).open(encoding="utf-8") as file:
        return list(csv.DictReader(file))


@needs_browser
def test_the_live_pages_show_what_the_report_shows(tmp_path, monkeypatch):
    file = write(tmp_path, *CASES)

    def failing(experiment, where):
        is_broken = (experiment.policy.bits, experiment.experiment.seed, experiment.link.loss) == (2, 2, 0.0)
        return "node 3: <i>it broke" if is_broken else run_trial(experiment, where)

    monkeypatch.setattr(studying, "run_trial", failing)
    warnings, seen = [], []
    with open_tab() as tab:

        class Looking(Watcher):
            def warn(self, text):
                warnings.append(text)

            def say(self, text):
                if text.startswith("live: "):
                    tab.goto(text.removeprefix("live: "))
                    tab.get_by_text("0 of 8 validation runs are done").wait_for()
                if text.startswith("[1/8]") and "train.lr" not in text:
                    tab.get_by_text("1 of 8 runs are done").wait_for()
                    assert "being trained" not in tab.inner_text("main")
                    tab.locator("#trial-0 summary").click()
                    tab.locator("#trial-0 svg").first.press("Home")
                if text.startswith("training the baselines"):
                    tab.get_by_text("being trained").wait_for()

        def look():
            tab.locator(".ended").wait_for()
            assert tab.title().startswith("small")
            charts = tab.locator("main > .charts svg").evaluate_all("all => all.map(svg => svg.innerHTML)")
            seen.append((tab.inner_text("main"), charts))

        with contextlib.ExitStack() as servers:
            run_study(request(file, live=True, serve=servers.enter_context), Looking())
            tab.locator("#live", has_text="Finished").wait_for()
        assert tab.locator("#trial-0 .tip:visible b").inner_text() == "round 0", "updates keep the reader's place"
        tab.locator("#trial-0 summary").click()
        look()
        monkeypatch.setattr(live, "wait_for_interrupt", lambda address: (tab.goto(address), look()))
        assert main(["live", str(file), "--out", "out"]) == 0
        tab.goto(Path("out/report.html").resolve().as_uri())
        look()
        assert seen[0] == seen[1] == seen[2]
        text = seen[2][0]
        assert re.search(r"Finished\s+8 runs\W+4 experiments\W+2 seeds", text) and "are done" not in text
        assert warnings and all(warning in text for warning in warnings)
        assert mentions(text, "1 run failed", "frugal, link.loss=0.0, seed 2: node 3: <i>it broke")
        pooled = np.mean([float(row["pooled"]) for row in rows_of("references.csv") if row["link.loss"] == "0"])
        assert f"pooled samples\t{100 * pooled:.2f}" in text

        # Only seed 1 is common to both cases without loss, so every figure of their rows is of that seed.
        first = rows_of("table.csv")[0]
        cells = tab.locator(".scroll tr", has_text=LONG_NAME).first.locator("td").all_inner_texts()
        assert [cells[1], cells[4]] == [f"{100 * float(first[name]):.2f}" for name in ("accuracy", "accuracy_worst")]
        ranges = re.findall(r"\((-?[\d.]+) % to (-?[\d.]+) %\)", report_body())
        assert ranges and all(0 <= float(low) <= float(high) <= 100 for low, high in ranges)

        trial = tab.locator("#trial-5")
        row = next(row for row in rows_of("table.csv") if (row["link.loss"], row["seed"]) == ("0.9", "2"))
        shown = trial.locator("summary > *").all_inner_texts()
        assert shown[:3] == [LONG_NAME, "train.lr=0.5, link.loss=0.9", "2"]
        assert shown[3:5] == [f"{100 * float(row[name]):.3g} %" for name in ("accuracy", "accuracy_worst")]
        trial.locator("summary").click()
        command, call = trial.locator("pre").inner_text().splitlines()
        assert call == f'study.run("{LONG_NAME}", seed=2, situation="link.loss=0.9")'
        curves = [one for one in rows_of("curves.csv") if all(one[key] == row[key] for key in list(row)[:3])]
        for chart, name, factor in (0, "accuracy", 100), (1, "train_loss", 1):
            trial.locator("svg").nth(chart).press("ArrowLeft")
            _, number, value, *_ = trial.locator(".tip:visible").inner_text().split()
            assert (number, float(value)) == ("1", pytest.approx(factor * float(curves[1][name]), rel=6e-4))

        tab.set_viewport_size({"width": 375, "height": 800})
        assert tab.evaluate("document.documentElement.scrollWidth <= innerWidth")
        score = tab.locator(".scroll tr", has_text=LONG_NAME).first.locator("td").nth(1).bounding_box()
        assert score["x"] + score["width"] < 375
    assert str(tmp_path) not in report_body()
    monkeypatch.chdir("out")
    assert main(command.split()[1:]) == 0 and Path(command.split()[2], "report.html").is_file()


@pytest.mark.parametrize(
    ("error", "words"),
    [
        (KeyboardInterrupt(), ["Interrupted: ", "3 of 4 runs"]),
        (RunError("a <b>worker was killed"), ["Failed: ", "a <b>worker was killed", "3 of 4 runs"]),
    ],
)
def test_a_study_that_stops_says_why_until_it_is_continued(error, words, tmp_path, monkeypatch):
    file = write(tmp_path, *TWO_CASES)

    def stopping(experiment, where):
        if (experiment.train.lr, experiment.experiment.seed) == (0.1, 2):
            assert cards(stored_body(file))[0].startswith("3 of 4 runs are done")
            raise error
        return run_trial(experiment, where)

    monkeypatch.setattr(studying, "run_trial", stopping)
    with pytest.raises(type(error)):
        run_study(request(file), Watcher())
    assert stored_body(file) == report_body()
    assert ">Stopped<" in report_body() and mentions(cards(report_body())[0], *words)
    assert report_body().count("not done") == 1
    monkeypatch.setattr(studying, "run_trial", run_trial)
    run_study(request(file), Watcher())
    assert stored_body(file) == report_body() and ">Finished<" in report_body()

    Path("out/status.json").unlink()  # Earlier releases wrote none.
    assert stored_body(file) == report_body()
    longer = stored_body(write(tmp_path, *TWO_CASES, seeds="3"))
    assert cards(longer)[0].startswith("4 of 6 runs are done") and "ended" not in longer


def test_a_study_without_any_result_names_its_errors_once(tmp_path, monkeypatch):
    file = write(tmp_path, '[[case]]\nname = "a"\ngrid = { "train.lr" = [0.1, 0.2, 0.3] }')
    monkeypatch.setattr(studying, "run_trial", lambda *_: "it broke")
    run_study(request(file), Watcher())
    (card,) = cards(report_body())
    assert mentions(card, "6 runs failed", "a, train.lr=0.1, seed 1;", "and 2 more: it broke")
    assert stored_body(file) == report_body()
    assert not cards(stored_body(write(tmp_path, seeds="1")))[1:], "the status is that of other trials"


@pytest.mark.skipif(sys.platform == "win32", reason="Windows cannot ask for a process by a signal")
def test_a_study_that_was_killed_is_not_waited_for(tmp_path, monkeypatch):
    file, statuses = write(tmp_path, seeds="1"), []
    monkeypatch.setattr(studying, "run_trial", lambda *_: statuses.append(Path("out/status.json").read_text()) or "no")
    run_study(request(file), Watcher())
    assert json.loads(statuses[0])["process"] == [socket.gethostname(), os.getpid()]
    with subprocess.Popen([sys.executable, "-c", ""]) as ended:
        pass
    for host, is_known in (socket.gethostname(), True), ("another machine", False):
        Path("out/status.json").write_text(json.dumps(json.loads(statuses[0]) | {"process": [host, ended.pid]}))
        assert ("process was killed" in stored_body(file)) == is_known


def test_a_status_of_format_1_is_read_and_a_newer_one_is_refused():
    text = '{"format": 1, "trials": "ab12", "state": "failed", "error": "no", "failures": {"c3": "x"}, "process": null}'
    Path("status.json").write_text(text)
    assert read_status(Path(), "ab12") == Status("failed", "no", {"c3": "x"})
    for damaged in text[:40], text.replace("failed", "lost"), "[]":
        Path("status.json").write_text(damaged)
        assert read_status(Path(), "ab12") is None
    Path("status.json").write_text(text.replace(": 1,", ": 2,"))
    with pytest.raises(GossamerError, match="status.json"):
        read_status(Path(), "ab12")


def test_the_terminal_and_the_page_name_the_time_to_the_target_alike(tmp_path, capsys):
    assert main(["study", str(write(tmp_path, "target = 0.1", "references = false", seeds="1")), "--out", "out"]) == 0
    head, row = (re.split(r"\s\s+", line) for line in capsys.readouterr().out.strip().splitlines()[:2])
    names, cells = (
        re.findall(f"<{tag}[^>]*>(.*?)</{tag}>", report_body().split("<table>")[-1]) for tag in ("th", "td")
    )
    until = float(cells[names.index("modelled seconds to 10 %")])
    assert float(row[head.index("modelled s to 10 %")]) == until < float(cells[names.index("modelled seconds")])


def test_a_trial_with_secret_noise_has_no_command(tmp_path):
    private = '[[case]]\nname = "a"\nset = { "train.dp_noise" = 1.0, "policy.name" = "dpsgd" }'
    run_study(request(write(tmp_path, "references = false", private, seeds="1")), Watcher())
    assert "noise was secret" in report_body() and "gossamer report" not in report_body()


@pytest.mark.slow(after=1)
@pytest.mark.parametrize(("situations", "cases"), [(1, 1000), (100, 10), (1000, 1)])
def test_the_page_of_1000_trials_has_at_most_5_mb(situations, cases, tmp_path, monkeypatch):
    """All trials share one noisy outcome of 3,000 rounds, and each has five warnings."""
    study = load_study(write(tmp_path, "target = 0.5", seeds="1"))
    small = run_trial(study.trials[0].experiment, "sim").scored_for(study.trials[0])
    rounds, random = 3000, np.random.default_rng(1)
    shape = (rounds, 5)
    correct, sent, loss = random.integers(40, 350, shape), random.integers(900, 9000, shape), random.random(shape)
    elapsed_s, spent_j = random.random(rounds).cumsum(), random.random(shape).cumsum(axis=0)
    cost = replace(small.cost, elapsed_s=elapsed_s, spent_j=spent_j)
    outcome = Outcome(correct, np.full(shape, 359), loss, sent, sent, sent, cost=cost)
    # These take most of the time, and their size is known.
    monkeypatch.setattr("gossamer.trials.study_page.warnings_of", lambda *_: ["a warning " * 30] * 5000)
    monkeypatch.setattr("gossamer.trials.page_trials.run_folder", lambda *_: Path("runs", "n" * 63))
    monkeypatch.setattr("gossamer.trials.file.Trial.digest", "0" * 24)
    trials = tuple(
        replace(
            study.trials[0],
            case=f"the case number {case}",
            situation={"link.loss": where / 1000, "train.lr": 0.125},
            overrides=(f"link.loss={where / 1000}", f"policy.name=rules.py:Method{case}", f"train.batch={case}"),
        )
        for where in range(situations)
        for case in range(cases)
    )
    references = [(trial, {"pooled": 0.98, "alone": 0.4, "constant": 0.1}) for trial in trials[::cases]]
    found = [(trial, outcome) for trial in trials]
    html = page(Description(replace(study, trials=trials), found, references=references, state="finished"))
    assert len(html.encode()) <= 5_000_000
    assert html.count('<details class="trial"') == 1000 and html.count(">gap to the best</th>") == situations
    assert "Accuracy against modelled energy" in html and "More warnings (4,992)" in html
    assert ("best 30 of 1,000 cases" in html, "only tables" in html) == (situations == 1, situations > 1)
