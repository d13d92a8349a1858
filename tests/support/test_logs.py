"""What nodes say to people: kept with its time, merged over nodes."""

from __future__ import annotations

import json
from datetime import UTC, datetime
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.link.lines import NodeLog, parse_stamped, stamped
from gossamer.results.logs import merged

WHEN = datetime(2026, 12, 9, 8, 20, 1, 123456, UTC)


def test_lines_have_their_time() -> None:
    text = stamped("one\ntwo\n", WHEN)
    assert text == "2026-12-09T08:20:01.123+00:00 one\n2026-12-09T08:20:01.123+00:00 two\n"
    assert parse_stamped(text.splitlines()[1]) == ("2026-12-09T08:20:01.123+00:00", "two")
    assert parse_stamped("qemu: it broke") == ("", "qemu: it broke")
    assert stamped("") == ""


def test_words_are_without_times_and_of_this_body(tmp_path: Path) -> None:
    path = tmp_path / "log"
    NodeLog(path).note(b"an older body")
    log = NodeLog(path)
    log.note(b"\xff\xffrst:0x1\r\n")
    with path.open("a") as file:
        file.write("its own words\n")
    assert log.words() == ["rst:0x1", "its own words"]


def test_a_flood_of_lines_fills_no_disk(tmp_path: Path) -> None:
    log = NodeLog(tmp_path / "log")
    for _ in range(100):
        log.note(b"x\n" * 50_000)
    log.note(b"last words")
    del log  # Whoever does not flush it gets its end then.
    text = (tmp_path / "log").read_text()
    assert 1 << 20 < len(text) < (1 << 20) + (1 << 16) + 100
    assert text.count("omitted") == 1 and text.endswith(" last words\n")
    assert {parse_stamped(line)[1] for line in text.splitlines() if "omitted" not in line} == {"x", "last words"}
    assert all(parse_stamped(line)[0] and parse_stamped(line)[1].count(":") == 0 for line in text.splitlines())


def record(folder: Path) -> Path:
    (folder / "nodes").mkdir()
    (folder / "run.json").write_text("{}")
    at = [WHEN.replace(second=second) for second in range(6)]
    (folder / "nodes" / "node-00000.log").write_text(stamped("a", at[1]) + "a's program\n" + stamped("c", at[4]))
    (folder / "nodes" / "node-00012.log").write_text(stamped("b", at[2]))
    event = {"time": at[3].isoformat(timespec="seconds"), "round": 0, "event": "started"}
    (folder / "events.jsonl").write_text(json.dumps(event) + "\n")
    return folder


def test_nodes_are_merged_by_time(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    run = record(tmp_path)
    found = [(entry.who, entry.text.split(" {")[0]) for entry in merged(run)]
    assert found == [("node 0", "a"), ("node 0", "a's program"), ("node 12", "b"), ("run", "started"), ("node 0", "c")]
    assert [entry.text for entry in merged(run, 12)] == ["b"]
    assert main(["logs", str(run)]) == 0
    assert capsys.readouterr().out.splitlines()[2] == "2026-12-09T08:20:02.123+00:00  node 12   b"


def test_what_is_not_there_is_said(tmp_path: Path) -> None:
    with pytest.raises(RunError, match="holds no run"):
        merged(tmp_path)
    with pytest.raises(RunError, match="has no log of node 7"):
        merged(record(tmp_path), 7)
