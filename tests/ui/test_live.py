"""The live page: it follows a run that grows, in a real browser too, and shows nothing to who has no token."""

from __future__ import annotations

import asyncio
import json
import re
import shutil
import threading
from contextlib import ExitStack
from http.client import HTTPConnection
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import urlopen

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.experiment import load_experiment
from gossamer.live import LiveRun, LiveServer, LiveStudy
from gossamer.live.drawing import Drawing
from gossamer.record import Run, RunReader, read_run
from gossamer.report import SCRIPT, Series, body, chart, document, size
from gossamer.runs.stored_study import StoredStudy
from gossamer.runs.studying import StudyRequest, run_study
from gossamer.runs.watching import Watcher
from gossamer.trials import Cache
from gossamer.util.files import write_whole
from tests.fakes import record_run
from tests.messages import mentions
from tests.ui.browser import needs_browser, open_tab

EXAMPLE = Path(__file__).parent.parent.parent / "examples" / "digits_gist.toml"
STUDY = f"""
case = [{{ name = "gist" }}, {{ name = "<b>alone", set = {{ "policy.name" = "local" }} }}]
[study]
name = "two"
experiment = "{EXAMPLE}"
seeds = 2
set = {{ "experiment.rounds" = 2 }}
"""


@pytest.fixture
def run(tmp_path: Path) -> Run:
    return record_run(tmp_path / "run", load_experiment(EXAMPLE))


def cut(run: Run, rounds: int) -> bytes:
    """Leave so many rounds of a run, and half a row; return what is missing."""
    path = run.folder / "metrics.jsonl"
    lines = path.read_bytes().splitlines(keepends=True)
    kept = b"".join(lines[: rounds * run.nodes]) + lines[rounds * run.nodes][:40]
    path.write_bytes(kept)
    return b"".join(lines)[len(kept) :]


def tell(run: Run, *events: dict[str, object]) -> None:
    with (run.folder / "events.jsonl").open("a") as file:
        file.writelines(json.dumps({"round": 3, **event}) + "\n" for event in events)


def set_finished(run: Run, finished: bool) -> None:
    path = run.folder / "run.json"
    write_whole(path, json.dumps(json.loads(path.read_text()) | {"finished": finished}))


def serve(run: Run) -> LiveServer:
    return LiveServer(LiveRun(RunReader(run.folder)))


def ask(server: LiveServer, path: str) -> str:
    with urlopen(server.address + path, timeout=30) as answer:
        return str(answer.read().decode())


@pytest.mark.long
def test_a_page_waits_for_the_next_round(run: Run) -> None:
    rest = cut(run, 7)
    with serve(run) as server:
        assert "7 of 30 rounds" in ask(server, "")
        answers: list[str] = []
        asking = threading.Thread(target=lambda: answers.append(ask(server, "newer?1")))
        asking.start()
        with (run.folder / "metrics.jsonl").open("ab") as file:
            file.write(rest)
        asking.join()
        found = json.loads(answers[0])
        assert found["number"] == 2 and "30 of 30 rounds" in found["body"]
        shutil.rmtree(run.folder)
        assert "holds no run" in json.loads(ask(server, "newer?2"))["body"]


@pytest.mark.long
def test_who_waits_when_the_run_ends_gets_its_last_round(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    waiting = threading.Event()
    newer_than = Drawing.newer_than

    async def noting_the_wait(drawing: Drawing, number: int) -> tuple[int, str]:
        if number == 1:
            asyncio.get_running_loop().call_soon(waiting.set)  # This runs once the request is suspended.
        return await newer_than(drawing, number)

    monkeypatch.setattr(Drawing, "newer_than", noting_the_wait)
    rest = cut(run, 29)
    answers: list[str] = []
    with serve(run) as server:
        ask(server, "")
        asking = threading.Thread(target=lambda: answers.append(ask(server, "newer?1")))
        asking.start()
        assert waiting.wait(60)
        with (run.folder / "metrics.jsonl").open("ab") as file:
            file.write(rest)
    asking.join()
    assert "30 of 30 rounds" in json.loads(answers[0])["body"]


@pytest.mark.long
def test_nobody_without_the_token_sees_anything(run: Run) -> None:
    with serve(run) as server:
        root, token = re.fullmatch(r"(http://127\.0\.0\.1:\d+/)(\S{20,})/", server.address).groups()  # type: ignore[union-attr]
        for path in ("", "x/", token[:-1] + "/", f"{token}x/", f"{token}/run.json", f"{token}/newer?x", "%C3%A4/"):
            with pytest.raises(HTTPError, match="404") as refused:
                urlopen(root + path, timeout=30)
            refused.value.close()
        port = int(root.rstrip("/").rpartition(":")[2])
        for host, status in (("localhost", 200), ("elsewhere.example", 404)):
            connection = HTTPConnection("127.0.0.1", port, timeout=30)
            connection.request("GET", f"/{token}/", headers={"Host": f"{host}:{port}"})
            assert connection.getresponse().status == status
            connection.close()


@pytest.mark.long
def test_what_nodes_say_stays_text(run: Run) -> None:
    tell(run, {"event": "lost", "why": "<script>no</script>"})
    (run.folder / "nodes").mkdir()
    (run.folder / "nodes/node-00002.log").write_text("the first line\n" + "noise\n" * 1000 + "<i>the last</i>\n")
    with serve(run) as server:
        page = ask(server, "")
    assert "&lt;script&gt;no" in page and "<script>no" not in page
    assert "<td>node 2</td><td>&lt;i&gt;the last" in page and "the first line" not in page


@pytest.mark.long
def test_a_simulation_shows_the_faults_that_it_went_through(tmp_path: Path) -> None:
    events = '[{at="round 2", do="kill", nodes=[5, 6]}, {at="round 9", do="restart", nodes=[5]}]'
    run = record_run(tmp_path / "run", load_experiment(EXAMPLE, [f"faults.event={events}"]))
    assert re.search("kill nodes 5, 6.*restart node 5.*finished", body([run], []))
    assert "[{at = round 2, do = kill, nodes = [5, 6]}, " in body([run], [])
    cut(run, 9)
    assert re.findall("kill node|restart node", body([read_run(run.folder)], [])) == ["kill node"]


@pytest.mark.long
def test_a_free_node_stands_out_while_it_is_slow(tmp_path: Path) -> None:
    slow = '{at="round 1", do="slow", nodes=[5]}'
    for rounds, events, stands_out in ((3, f"[{slow}]", True), (4, f'[{slow}, {{at="round 2", do="heal"}}]', False)):
        sets = [f"faults.event={events}", f"experiment.rounds={rounds}", "time.slowest=1.0"]
        words = [word for text in sets for word in ("--set", text)]
        assert main(["run", str(EXAMPLE.with_name("digits_free.toml")), *words, "-o", str(tmp_path / str(rounds))]) == 0
        page = body([read_run(tmp_path / str(rounds))], [])
        assert (
            re.findall(r"<td>node (\d)</td><td class=n>[^<]*</td><td>takes more than twice", page) == ["5"] * stands_out
        )


@pytest.mark.long
@needs_browser
def test_a_page_tells_when_its_run_has_fallen_silent(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("gossamer.live.drawing._HELD_S", 0.2)
    cut(run, 7)
    set_finished(run, False)
    with open_tab() as tab, serve(run) as server:
        tab.goto(server.address)
        tab.get_by_text("No updates since").wait_for()
        assert re.fullmatch(r"No updates since \d+:\d\d:\d\d.*", tab.locator("#live").inner_text())


@pytest.mark.long
@needs_browser
def test_a_browser_follows_the_run_and_keeps_the_keyboards_place(run: Run) -> None:
    rest = cut(run, 7)
    set_finished(run, False)
    with open_tab() as tab:
        with serve(run) as server:
            tab.goto(server.address)
            tab.get_by_text("7 of 30 rounds").wait_for()
            for key in ("Tab", "Tab", "ArrowLeft", "ArrowLeft"):
                tab.keyboard.press(key)
            assert tab.locator(".tip:visible b").inner_text() == "round 4"
            tab.evaluate("document.querySelector('#nodes').open = true")
            with (run.folder / "metrics.jsonl").open("ab") as file:
                file.write(rest)
            tab.get_by_text("30 of 30 rounds").wait_for()
            assert tab.inner_text("#live") == "Live"
            assert tab.locator(".tip:visible b").inner_text() == "round 4"
            tab.keyboard.press("End")
            assert tab.locator(".tip:visible b").inner_text() == "round 29"
            assert tab.get_by_role("img", name=re.compile(r"^Accuracy; .* from 13\.\d % to 88\.\d %")).count() == 1
            assert tab.get_by_role("rowheader").all_inner_texts() == [str(node) for node in range(16)]
            assert tab.evaluate("document.documentElement.scrollWidth <= innerWidth")
        ground = tab.get_by_text("Disconnected").evaluate("e => getComputedStyle(e).backgroundColor")
        assert ground == "rgb(255, 255, 255)"  # it lies over the page's text
        assert tab.get_by_text("30 of 30 rounds").is_visible()


@pytest.mark.long
@needs_browser
def test_a_page_says_live_only_while_its_run_goes_on(run: Run) -> None:
    set_finished(run, False)
    with open_tab() as tab:
        with serve(run) as server:
            tab.goto(server.address)
            assert tab.inner_text("#live") == "Waiting for updates"
            tell(run, {"round": 30, "event": "failed", "error": "OSError: no room"})
            tab.locator("#live", has_text="Stopped").wait_for()
            set_finished(run, True)
            tab.locator("#live", has_text="Finished").wait_for()
        tab.wait_for_event("requestfailed")
        assert tab.inner_text("#live") == "Finished"


@pytest.mark.long
def test_a_longer_run_in_the_same_folder_is_not_taken_for_more_of_the_first(run: Run) -> None:
    cut(run, 7)
    with serve(run) as server:
        ask(server, "")
        shutil.rmtree(run.folder)
        record_run(run.folder, load_experiment(EXAMPLE, ["experiment.nodes=20"]))
        assert "20 nodes  &middot;  30 of 30 rounds" in json.loads(ask(server, "newer?1"))["body"]


@pytest.mark.long
def test_a_reader_follows_a_run_that_grows_and_goes_back(run: Run) -> None:
    path, reader = run.folder / "metrics.jsonl", RunReader(run.folder)
    lines = path.read_bytes().splitlines(keepends=True)
    for rounds in (0, 1, 2, 3, 3, 17, 5, 30):
        path.write_bytes(b"".join(lines[: 16 * rounds]))
        written = [json.loads(line)["tensor_crcs"] for line in lines[: 16 * rounds]]
        assert reader.read().tensor_crcs.reshape(-1, 4).tolist() == written


@pytest.mark.long
def test_a_page_that_grew_is_the_report_of_the_same_rounds(run: Run) -> None:
    path, live = run.folder / "metrics.jsonl", LiveRun(RunReader(run.folder))
    lines = path.read_bytes().splitlines(keepends=True)
    for rounds in (0, 1, 2, 2, 17, 5, 30):
        path.write_bytes(b"".join(lines[: 16 * rounds]))
        assert live.body() == body([read_run(run.folder)])
    assert "<td class=n>87 kB</td><td class=n>30</td><td class=n>1</td>" in live.body()  # node 0 was away once


@pytest.mark.long
@needs_browser
def test_the_graph_tells_about_a_node_by_pointer_and_by_keys(tmp_path: Path) -> None:
    run = record_run(tmp_path / "run", load_experiment(EXAMPLE, ["topology.kind=ring"]))
    rest = cut(run, 2)
    with open_tab() as tab, serve(run) as server:
        tab.goto(server.address)
        picture, tip = tab.get_by_role("img", name=re.compile("^16 nodes")), tab.locator(".graph .tip")
        picture.focus()
        told = ["node 0, offline", "accuracy 13.1 %", "3,000 bytes sent", "frames lost: 2", "linked to 1, 15"]
        assert tip.inner_text().splitlines() == told
        tab.keyboard.press("End")
        with (run.folder / "metrics.jsonl").open("ab") as file:
            file.write(rest)
        tab.get_by_text("30 of 30 rounds").wait_for()
        assert tip.inner_text().splitlines()[::2] == ["node 15", "95,850 bytes sent", "linked to 0, 14"]
        picture.get_by_text("11", exact=True).hover()
        assert tip.locator("b").inner_text() == "node 11"
        curves = tab.locator(".curve polyline").evaluate_all("all => all.map(line => line.points.length)")
        assert curves == [29] + [30] * 15


@pytest.mark.long
@needs_browser
def test_a_chart_that_grows_tells_each_round_and_ends_on_its_scale() -> None:
    with open_tab() as tab:
        for rounds in (11, 21):
            values = np.arange(rounds)[:, None] + np.array([-1.0, 1.0])
            tab.set_content(document("", chart("", "", [Series.of("", 0, values, 99)], size), script=SCRIPT))
            for n in range(rounds):
                tab.locator("svg").press("ArrowRight" if n else "Home")
                assert tab.locator(".tip div").inner_text() == f"{n} B ({n - 1} B to {n + 1} B)"
            dot = tab.locator("circle").bounding_box()
            row = tab.locator(f"//*[text()='{rounds - 1} B']/preceding-sibling::*[1]").bounding_box()
            middle = dot["x"] + dot["width"] / 2, dot["y"] + dot["height"] / 2
            assert middle == pytest.approx((row["x"] + row["width"], row["y"]), abs=2)


def test_bands_are_numpys_percentiles_of_the_nodes_that_were_there() -> None:
    values = np.random.default_rng(1).random((9, 9))
    values[np.triu_indices(9, 1)] = np.nan
    drawn = Series.of("", 0, values, 9)
    expected = np.nanpercentile(values, [0, 10, 90, 100], axis=1)
    assert np.allclose([drawn.least, drawn.low, drawn.high, drawn.greatest], expected)


@pytest.mark.long
def test_a_study_is_shown_trial_by_trial(tmp_path: Path) -> None:
    file = tmp_path / "study.toml"
    file.write_text(STUDY)
    pages = []

    class Looking(Watcher):
        def say(self, text: str) -> None:
            if text.startswith("live: "):
                self.address = text.removeprefix("live: ")
            if text.startswith(("live: ", "[")):
                pages.append(json.loads(ask(self, f"newer?{len(pages)}"))["body"])

    file.write_text(file.read_text("utf-8").replace("[study]", "[study]\nreferences = false"), "utf-8")
    with ExitStack() as servers:
        request = StudyRequest(file, tmp_path / "out", None, 1, "local", None, live=True, serve=servers.enter_context)
        ending = run_study(request, looking := Looking())
        pages.append(json.loads(ask(looking, f"newer?{len(pages)}"))["body"])
    assert [re.findall(r"(\d) of 4 runs are done", page) for page in pages] == [["0"], ["1"], ["2"], ["3"], ["4"], []]
    assert pages[-1] in (tmp_path / "out/report.html").read_text("utf-8") and "&lt;b&gt;alone" in pages[-1]

    apart = Cache(tmp_path / "apart")  # runs end in any order: two cases may have no seed in common yet
    apart.make()
    for trial, outcome in (ending.found[0], ending.found[3]):
        apart.save(trial, outcome)
    assert "2 of 4 runs are done" in LiveStudy(StoredStudy(ending.study, apart, tmp_path / "apart").describe).body()


@pytest.mark.long
def test_what_is_no_run_is_refused(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["live", str(tmp_path)]) == 2
    assert "`fleet try` or `fleet watch`" in capsys.readouterr().err
    (tmp_path / "fleet.json").touch()
    assert main(["live", str(tmp_path)]) == 2
    assert mentions(capsys.readouterr().err, "no run", f"fleet watch {tmp_path} --broker")
    assert main(["live", str(EXAMPLE)]) == 2
    assert "has no [study]; `gossamer run`" in capsys.readouterr().err
    (tmp_path / "trials").mkdir()
    assert main(["live", str(tmp_path)]) == 2
    assert "holds a study; give the study's file" in capsys.readouterr().err


@pytest.mark.long
@pytest.mark.parametrize(
    ("event", "words"),
    [
        ({"event": "fault", "do": "heal", "nodes": []}, "heal all"),
        ({"event": "fault", "do": "partition", "nodes": [0, 1]}, "partition nodes 0, 1"),
        ({"event": "lost", "nodes": [3], "why": "it left"}, "lost node 3: it left"),
        ({"event": "failed", "error": "OSError: no room"}, "failed: OSError: no room"),
    ],
)
def test_events_are_told_in_words(event: dict[str, object], words: str, run: Run) -> None:
    tell(run, event)
    assert f"<td>round 3</td><td>{words}</td>" in body([run])


@pytest.mark.long
@needs_browser
def test_a_long_event_is_read_without_scrolling(run: Run) -> None:
    tell(run, {"event": "lost", "nodes": [3], "why": "it is far away, " * 9 + "x" * 30})
    with open_tab() as tab:
        tab.set_content(document("", body([run])))
        cell = tab.get_by_role("cell", name="far away")
        assert cell.evaluate("e => e.getBoundingClientRect().right <= e.closest('.card').getBoundingClientRect().right")


@pytest.mark.long
def test_what_happens_before_the_first_round_is_shown(run: Run) -> None:
    cut(run, 0)
    tell(run, {"event": "failed", "error": "node 2 does not boot"})
    (run.folder / "nodes").mkdir()
    (run.folder / "nodes/node-00002.log").write_text("Guru Meditation\n")
    page = body([read_run(run.folder)])
    assert "node 2 does not boot" in page and "Guru Meditation" in page and "<figure" not in page


@pytest.mark.long
def test_a_broken_node_is_listed_ahead_of_the_many_that_are_away(run: Run) -> None:
    path = run.folder / "metrics.jsonl"
    rows = [json.loads(line) for line in path.read_text().splitlines()]
    for row in rows[-16:]:
        row |= {"present": row["node"] > 11, "diverged": int(row["node"] == 15)}
    path.write_text("".join(json.dumps(row) + "\n" for row in rows))
    listed = re.findall(r"<td>node (\d+)</td><td class=n>[^<]*</td><td>(\w+)", body([read_run(run.folder)]))
    assert listed[:2] == [("15", "diverged"), ("0", "offline")]


@pytest.mark.long
def test_figures_are_final_once_the_run_has_ended(run: Run) -> None:
    assert "Final results" in body([run])
    set_finished(run, False)
    assert "Latest results" in body([read_run(run.folder)])
