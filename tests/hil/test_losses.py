"""What a run says about a board that it has lost."""

import pytest

from gossamer.errors import NodeLostError
from gossamer.hil.last_words import crash_restarts, explain_loss
from gossamer.hil.pacing import start_patience_s
from gossamer.link.dialogue import NoHelloError
from gossamer.results.restarts import describe_restarts, unscheduled_restarts
from tests.messages import mentions

BOOT = ["ESP-ROM:esp32s3-20210327", "rst:0x1 (POWERON),boot:0x8 (SPI_FAST_FLASH_BOOT)"]
SILENCE = "no HELLO within 15 s; 2 of 3 nodes are silent; frames dropped: "


@pytest.mark.parametrize(
    ("what", "lines", "explained"),
    [
        ("it restarted", [], "it restarted"),
        (
            "it restarted",
            [*BOOT, "\x1b[0;31mE (9) task_wdt: Task watchdog got triggered.\x1b[0m", "rst:0x7 (TG0WDT_SYS_RST),boot"],
            "it restarted: E (9) task_wdt: Task watchdog got triggered, reset reason TG0WDT_SYS_RST",
        ),
        ("no DONE", BOOT, "no DONE"),
        ("no DONE", ["assert failed: a", "abort() was called", "more"], "it said: abort() was called; no DONE"),
        ("it vanished; it said: Brownout", ["Brownout"], "it vanished; it said: Brownout"),
    ],
)
def test_the_cause_is_added(what, lines, explained):
    error = explain_loss(1, NodeLostError([0, 1], what, "round 2", "a hint"), lines)
    assert (error.nodes, error.what, error.where, error.mend) == ((1,), explained, "round 2", "a hint")


def test_a_boot_loop_is_quoted_once_and_wrong_keys_keep_their_hint():
    silent = NoHelloError([0], SILENCE + "none", mend="check the key")
    assert explain_loss(0, silent, ["\0\1"]).what == "no HELLO within 15 s; it said nothing"
    loop = explain_loss(0, silent, ["Guru Meditation", *["a", "b", "c", "d", "e"] * 3, "half a li"])
    assert loop.what.endswith("it said: Guru Meditation / a / b / c / d / e") and "--check" in loop.mend
    assert explain_loss(0, silent, list("abcdefg")).what.endswith("it said: c / d / e / f / g")
    other = explain_loss(0, NoHelloError([0], SILENCE + "7 tag", mend="check the key"), ["a"])
    assert other.what.endswith("7 tag; it said: a") and other.mend == "check the key"


def test_only_starts_after_a_crash_or_a_watchdog_count():
    lines = [*BOOT, "Guru Meditation", "rst:0xc (SW)", "hello", "rst:0xc (SW)", "rst:0x8 (TG1WDT_SYS_RST)", "abort()"]
    assert crash_restarts(lines) == ["Guru Meditation, reset reason SW", "reset reason TG1WDT_SYS_RST"]


def test_free_nodes_and_resumed_runs_have_restarts_too():
    events = [
        {"event": "lost", "round": 1, "nodes": [0], "why": "it restarted: a panic"},
        {"event": "lost", "round": 1, "nodes": [1], "why": "it left, and does not return"},
        {"event": "lost", "round": 2, "nodes": [2], "why": "it vanished"},
    ]
    assert unscheduled_restarts(events) == [(0, 1, "it restarted: a panic")]
    assert [restart.node for restart in unscheduled_restarts([*events, {"event": "resumed"}] * 2)] == [0, 2] * 2


def test_two_starts_take_half_a_minute_unless_the_patience_says_otherwise():
    assert [start_patience_s(patience_s) for patience_s in (4, 60, 120, 800)] == [4, 15, 15, 100]


def test_each_loss_that_a_node_returns_from_is_one_restart():
    events = [
        {"event": "fault", "round": 0, "do": "restart", "nodes": [0]},
        {"event": "lost", "round": 1, "nodes": [0, 1, 2, 3, 4, 5], "why": "the hub\nand more"},
        {"event": "back", "round": 1, "nodes": [0, 1, 2, 3]},
        {"event": "returned", "round": 2, "nodes": [3, 4]},
        {"event": "given up", "round": 2, "nodes": [5]},
        {"event": "lost", "round": 6, "nodes": [4], "why": "a panic"},
        {"event": "back", "round": 6, "nodes": [4]},
    ]
    restarts = unscheduled_restarts(events)
    assert [restart.node for restart in restarts] == [0, 1, 2, 3, 4, 4]
    text = describe_restarts(restarts)
    assert text.startswith("6 unscheduled restarts: node 4 (2 times), last in round 6 (a panic); node 0 in round 1")
    assert mentions(text, "(the hub)", "2 other nodes")
