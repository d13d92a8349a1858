"""Boards that guess every 80 ms say "unknown", report each event once, and show this to people without a flood."""

from __future__ import annotations

import json
import re
from http import HTTPStatus
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import urlopen

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.cli.fleet_try import print_limits, print_scores
from gossamer.fleet.broker.home_assistant import discovery
from gossamer.fleet.broker.status import requests_of
from gossamer.fleet.broker.watch import watching
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.scoring.events import Outcome
from gossamer.fleet.scoring.limits import weigh_limits
from gossamer.fleet.scoring.score import Score
from gossamer.link.mqtt_client import Delivery
from gossamer.live import LiveRun, LiveServer
from gossamer.record import RunReader, read_run
from gossamer.report import body
from gossamer.spec.constants import OwnerType
from tests.fleet.broker.test_owner import built_in, carry
from tests.fleet.learners.test_anomaly import FLEET as MACHINE
from tests.fleet.learners.test_anomaly import write_machine
from tests.fleet.sensors import open_air, write_files
from tests.messages import mentions
from tests.ui.browser import needs_browser, open_tab

RATE_HZ, SECONDS = 100, 100
FLEET = f"""
name = "tones"
[model]
kind = "examples"
[fleet]
classes = ["low", "<high>"]
front = {{ kind = "motion", channels = 1, rate_hz = {RATE_HZ}, window = 128, step = 8 }}
scaling = "traces"
unknown_below = 0.8
"""
APP = """#include <stdio.h>
#include "gossamer.h"
static void on_window(void *ctx, const gossamer_guess_t *guess)
{
    (void)ctx;
    if (guess->event != GOSSAMER_UNKNOWN) {
        printf("event %d\\n", guess->event);
    }
}
void app_main(void)
{
    static const gossamer_app_t app = {.on_window = on_window};
    gossamer_start(&app);
}
"""
TONES = [("low", 6), ("<high>", 40), ("", 22)]  # the class and its frequency; the last is never taught


@pytest.fixture(scope="module")
def file(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Board 0 is taught two tones twice each. From 40 s on, board 1 senses five of each of the three."""
    draw, files = np.random.default_rng(2), {}
    for board, (first_s, tones) in enumerate([(2, TONES[:2] * 2), (40, TONES * 5)]):
        values, label, truth = draw.normal(0, 20, SECONDS * RATE_HZ), dict[int, str](), dict[int, str]()
        for turn, (name, hz) in enumerate(tones):
            at = (first_s + 4 * turn) * RATE_HZ
            values[at : at + 60] += 3000 * np.hanning(60) * np.sin(2 * np.pi * hz * np.arange(60) / RATE_HZ)
            truth |= dict.fromkeys(range(at, at + 60), name)
            label[at + 200] = name * (board == 0)
        rows = [f"{10 * at},{value:.0f},{label.get(at, '')},{truth.get(at, '')}\n" for at, value in enumerate(values)]
        files[f"{board}.csv"] = "ms,z,label,truth\n" + "".join(rows)
    path = write_files(tmp_path_factory.mktemp("tones"), files, FLEET)
    path.with_name("main.c").write_text(APP)
    return path


@pytest.mark.long
def test_try_counts_what_the_application_sees_at_any_limit(
    file: Path, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    words = ["fleet", "try", str(file), "--app", str(file.with_name("main.c")), "-o", str(tmp_path), "--json"]
    assert main([*words, "--set", "fleet.unknown_below=0.05"]) == 0
    told, said = capfd.readouterr()
    loose, limits = json.loads(told)["boards"][1], json.loads(told)["unknown_below"]
    reports = [float(at) for at in re.findall(r"([\d.]+) s  board 1  event", said)]
    assert loose["alarms"] >= 5 and loose["named"] == loose["events"] == 10
    assert sum(at >= 40 for at in reports) >= 15, "the untaught tone passes for a class"
    assert mentions(said, "never taught: board 1", "10 of 10 events") and "windows right" not in said
    assert f"suggested: unknown_below = {limits['suggested']:.2f}" in said and "to estimate the rate" in said

    assert main([*words, "--set", f"fleet.unknown_below={limits['suggested']}"]) == 0
    told, said = capfd.readouterr()
    strict = json.loads(told)
    assert re.findall(r"board 1  event (\d)", said) == ["0", "1"] * 5
    assert [strict["boards"][1][key] for key in ("found", "mistaken", "alarms")] == [10, 0, 0]
    assert strict["unknown_below"]["limits"] == limits["limits"], "one run predicts the others"
    page = read_run(tmp_path).report().read_text("utf-8")
    assert "<td>unknown</td>" in page and "senses &lt;high&gt;" in page and "Learning rate" not in page


@pytest.mark.long
def test_try_repeats_below_its_table_that_the_store_was_full(
    file: Path, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    words = ["fleet", "try", str(file), "--app", str(file.with_name("main.c")), "-o", str(tmp_path), "--seconds=25"]
    for options, is_full in ([], False), (["--set=fleet.labels=state"], True):  # one sample per label, or several
        assert main([*words, "--set=fleet.keep=4", *options]) == 0
        table = capfd.readouterr().out.partition("board  input")[2]
        assert (mentions(table, "dropped", "fleet.keep", "is 4")) == is_full


def test_limits_count_the_events_of_untaught_boards_and_the_false_alarms_of_all() -> None:
    taught = Score(told=3, events=5, quiet_h=1.5, by_limit=(Outcome(5, 1, 6),) * 50 + (Outcome(5, 0, 0),) * 50)
    untaught = Score(events=10, quiet_h=0.5, by_limit=(Outcome(9, 2, 1),) * 50 + (Outcome(7, 0, 0),) * 50)
    limits = weigh_limits([taught, untaught], 0.2)
    assert limits is not None and (limits.events, limits.quiet_h) == (10, 2.0)
    assert limits.rows()[1] == ["0.20", "90.0%", "2", "7", "3.5", "in the file"]
    assert limits.best is not None and limits.best >= 50, "lower limits have more than one false alarm per hour"


def test_the_advice_tells_boards_that_share_nothing_from_classes_that_are_too_alike() -> None:
    def board(told: int, found: int, alarms: int) -> Score:
        return Score(told=told, events=5, quiet_h=0.1, by_limit=(Outcome(found, 0, alarms),) * 100)

    def advice(*scores: Score) -> str:
        limits = weigh_limits(scores, 0.5)
        assert limits is not None
        return limits.advice

    alone = advice(board(3, 5, 0), board(0, 0, 0))
    assert mentions(alone, "no threshold", "share", "fleet.peers") and "classes" not in alone
    assert mentions(advice(board(3, 5, 9), board(0, 5, 9)), "no threshold", "classes that differ more")
    # Without an alarm, the bound is -ln(0.05) / 0.1 h.
    assert mentions(advice(board(3, 5, 0), board(0, 5, 0)), "30 per hour", "upper 95% confidence", "6 min per board")
    assert mentions(advice(board(3, 5, 0), Score(quiet_h=0.3, by_limit=(Outcome(0, 0, 0),) * 100)), "10 per hour")


@pytest.mark.parametrize(("own", "quiet_h", "warns"), [(0.8, 0.01, True), (0.2, 0.01, False), (0.8, 1.0, False)])
def test_the_summary_does_not_flatter_or_advise_a_lower_limit_on_short_traces(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], own: float, quiet_h: float, warns: bool
) -> None:
    fleet = load_fleet(write_files(tmp_path, {}, FLEET), [f"fleet.unknown_below={own}"])
    by_limit = (Outcome(10, 0, 0),) * 61 + (Outcome(2, 0, 0),) * 39  # the middle of the best limits is 0.3
    scores = [Score(told=3), Score(events=10, named=10, found=2, quiet_h=quiet_h, by_limit=by_limit)]
    print_scores(fleet, ["a", "b"], scores)
    print_limits(fleet, scores)
    said = capsys.readouterr().out
    assert "2 of 10 events found (20.0%)" in said and "100.0%" not in said.partition("never taught")[0]
    assert re.findall(r"(suggested|keep):? unknown_below = ([\d.]+)", said) == [
        ("keep", "0.8") if warns else ("suggested", "0.30")
    ]


@pytest.mark.long
def test_watch_hears_each_event_and_few_other_messages(file: Path, tmp_path: Path) -> None:
    said, frames = list[str](), list[bytes]()

    def count(frame: bytes) -> bool:
        frames.append(frame)
        return False

    with open_air(file, tmp_path, "fleet.home=show") as air:
        with watching(*built_in(tmp_path), tmp_path / "watch", "watch") as watcher:
            watcher.say = lambda board, text: said.append(f"{board} {text}")
            carry(air, watcher, 20_000)
            carry(air, watcher, 40_000, count)
            assert 2 <= sum(frame[1] == OwnerType.TELL for frame in frames) <= 6, "of 500 windows"
            carry(air, watcher, 99_000)
    assert [text for text in said if text.startswith("1 senses")] == ["1 senses low", "1 senses <high>"] * 5
    assert not any("round" in text for text in said if "is there" not in text)
    assert watcher.statuses.lessons == {0: 2, 1: 2}
    assert "<button" not in LiveRun(RunReader(tmp_path / "watch")).body()


@pytest.mark.long
def test_boards_keep_their_answers_unless_home_is_on(file: Path, tmp_path: Path) -> None:
    with open_air(file, tmp_path) as air, watching(*built_in(tmp_path), tmp_path / "watch", "watch") as watcher:
        carry(air, watcher, 50_000)
        assert not watcher.statuses.last
    assert "publish their answers only with home = " in body([read_run(tmp_path / "watch")])


@pytest.mark.long
def test_an_anomaly_fleet_says_that_it_has_nothing_to_export(
    file: Path, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    write_machine(tmp_path, [("idle", 30)])
    tried, fetched = str(tmp_path / "tried"), str(tmp_path / "fetched")
    assert (
        main(["fleet", "try", str(tmp_path / "fleet.toml"), "--app", str(file.with_name("main.c")), "-o", tried]) == 0
    )
    assert main(["fleet", "fetch", tried, "-o", fetched]) == 0
    for folder in tried, fetched:
        assert main(["codegen", folder, "-o", str(tmp_path / "model")]) == 2
        assert ", which has nothing to export" in capfd.readouterr().err


def post(address: str) -> int:
    try:
        with urlopen(address, b"", timeout=30) as answer:
            return int(answer.status)
    except HTTPError as error:
        with error:
            return error.code


def forwarded(watcher):
    """Return what the watcher sends for the waiting requests, however long the test has taken to get here."""
    sent = []
    for path in (watcher.recorder.folder / "requests").iterdir():
        path.touch()
    watcher.forward_requests(lambda topic, text, _: sent.append((topic, text)) or Delivery.ACCEPTED)
    return sent


@pytest.mark.long
def test_the_live_page_passes_requests_on_while_a_watcher_offers_them(file: Path, tmp_path: Path) -> None:
    with open_air(file, tmp_path, "fleet.home=teach") as air:
        built, key = built_in(tmp_path)
        with watching(built, key, tmp_path / "watch", "watch") as watcher:
            live = LiveRun(RunReader(tmp_path / "watch"))
            watcher.statuses.offers = requests_of(built.fleet)
            carry(air, watcher, 5000)
            watcher.lose(0)
            watcher.statuses.write(at_once=True)
            with LiveServer(live) as server:
                asked = [post(f"{server.address}ask/{what}") for what in ("0/forget", "1/normal", "2/forget")]
                assert asked == [HTTPStatus.ACCEPTED, HTTPStatus.CONFLICT, HTTPStatus.CONFLICT]
                assert post(f"{server.address[:-2]}/ask/1/forget") == HTTPStatus.NOT_FOUND
            assert forwarded(watcher) == [("label/1", b"forget 0")] and not forwarded(watcher)
            assert "<button" in live.body() and "<button" not in body([read_run(tmp_path / "watch")])
    assert not live.request(0, "forget") and "<button" not in live.body()


@pytest.mark.long
@needs_browser
def test_an_anomaly_is_shown_in_a_browser_and_taken_as_normal(tmp_path: Path) -> None:
    write_machine(tmp_path, [("idle", 25), ("busy", 10)])
    with open_air(tmp_path / "fleet.toml", tmp_path, "fleet.home=teach") as air:
        built, key = built_in(tmp_path)
        with watching(built, key, tmp_path / "watch", "watch") as watcher:
            watcher.statuses.offers = requests_of(built.fleet)
            carry(air, watcher, 30_000)
            watcher.statuses.write(at_once=True)
            with LiveServer(LiveRun(RunReader(tmp_path / "watch"))) as server, open_tab() as tab:
                tab.goto(server.address)
                assert tab.inner_text(".boards .alarm") == "anomaly"
                tab.once("dialog", lambda dialog: dialog.dismiss())
                tab.click("button:text('Forget')")
                with tab.expect_response("**/ask/**"):
                    tab.click("button:text('This is normal, too')")
            assert forwarded(watcher) == [("label/0", b"normal 60000")]


@pytest.mark.parametrize(
    ("text", "home", "sensors", "presses"),
    [
        (FLEET, "show", {"distance", "event", "events", "lesson"}, []),
        (FLEET, "teach", {"distance", "event", "events", "lesson"}, ["0 3000", "1 3000", "undo", "forget 4"]),
        (MACHINE, "teach", {"distance", "anomaly", "learning"}, ["normal 60000", "forget 4"]),
    ],
    ids=["show", "teach", "machine"],
)
def test_home_assistant_gets_the_entities_of_the_learner(
    text: str, home: str, sensors: set[str], presses: list[str], tmp_path: Path
) -> None:
    _, message = discovery(load_fleet(write_files(tmp_path, {}, text), [f"fleet.home={home}"]), "hall", 4, 3000)
    entities = {key: part for key, part in message["components"].items() if part.keys() != {"platform"}}
    assert {key for key, part in entities.items() if "value_template" in part} == {
        "guess",
        "samples",
        "trigger",
        "trouble",
        *sensors,
    }
    assert [part["payload_press"] for part in entities.values() if part["platform"] == "button"] == presses
    assert ("unknown class" in entities["guess"]["options"]) == (text == FLEET)
