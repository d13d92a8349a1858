"""`gossamer fleet try --live`, and the server of its page."""

from __future__ import annotations

import http.client
import json
import socket
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from gossamer.cli import live, main
from gossamer.extras.browser import module, server
from gossamer.live import FileServer
from tests.fleet.browser.browser import needs_zig
from tests.messages import mentions

EXAMPLES = Path(__file__).parents[3] / "examples"
WORDS = str(EXAMPLES / "start/words/words.toml")


def get(address: str, path: str, host: str | None = None) -> tuple[int, str | None, bytes]:
    """Return the status, the type and the body for a path that is sent as it is, behind that of the address."""
    parts = urlsplit(address)
    connection = http.client.HTTPConnection(parts.netloc, timeout=30)
    try:
        connection.request("GET", parts.path + path, headers={"Host": host} if host else {})
        response = connection.getresponse()
        return response.status, response.getheader("Content-Type"), response.read()
    finally:
        connection.close()


def test_the_server_gives_only_its_files_and_only_with_its_token_and_host(tmp_path: Path) -> None:
    (tmp_path / "site/0").mkdir(parents=True)
    for name in "site/index.html", "site/0/board.wasm", "site/main.js", "beside":
        (tmp_path / name).write_text(name)
    with FileServer(tmp_path / "site") as served:
        address = served.address
        assert urlsplit(address).hostname == "127.0.0.1"
        assert get(address, "") == (200, "text/html; charset=utf-8", b"site/index.html")
        assert get(address, "0/board.wasm") == (200, "application/wasm", b"site/0/board.wasm")
        assert get(address, "main.js")[1] == "text/javascript; charset=utf-8"
        assert [get(address, path)[0] for path in ("../beside", "%2e%2e/beside", "0/", "absent")] == [404] * 4
        assert get(address, "", host="other.invalid")[0] == 404
        assert get(address[:-1], "x/")[0] == 404


@pytest.mark.long
@needs_zig
def test_live_serves_the_owners_fleet_at_a_fixed_port_or_warns(
    monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    seen = []
    monkeypatch.setattr(
        live, "wait_for_interrupt", lambda address: seen.append((address, get(address, "0/fleet.json")))
    )
    command = ["fleet", "try", WORDS, "--live", "--set", "fleet.keep=50", "--set", "fleet.peers=0"]
    with socket.create_server(("127.0.0.1", 0)) as taken:
        monkeypatch.setattr(server, "PORT", taken.getsockname()[1])
        assert main(command) == 0
    said = capfd.readouterr().out
    assert mentions(said, "warning", str(server.PORT)) and mentions(said, "warning", "fleet.peers")
    assert main(command) == 0
    assert [urlsplit(address).port == server.PORT for address, _ in seen] == [False, True]
    assert "keep = 50" in json.loads(seen[1][1][2])["download"]["fileHead"]


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        ([str(EXAMPLES / "door/door.toml")], ["microphone", "motion", "leave out --live"]),
        ([WORDS, "--seconds", "5", "--json"], ["--seconds, --json"]),
        ([WORDS], ["Zig", "extra 'cc'"]),
    ],
    ids=["sensor", "options", "no Zig"],
)
def test_what_cannot_run_live_gets_a_plain_message(
    arguments: list[str],
    words: list[str],
    monkeypatch: pytest.MonkeyPatch,
    capfd: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.setattr(module, "find_zig", lambda: None)
    assert main(["fleet", "try", "--live", *arguments]) == 2
    assert mentions(capfd.readouterr().err, *words)


def test_a_fleet_that_shares_weights_cannot_run_live(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    file = tmp_path / "network.toml"
    file.write_text(
        'name = "n"\n[model]\nlayers = [96, 2]\n[fleet]\nclasses = ["a", "b"]\nfront = { kind = "words" }\n'
    )
    assert main(["fleet", "try", str(file), "--live"]) == 2
    assert mentions(capfd.readouterr().err, "examples", "network", "leave out --live")
