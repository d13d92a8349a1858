"""An owner watches boards and asks them, in virtual time; test_idf.py has the same at a broker."""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.codegen.formats.write import write
from gossamer.codegen.quantization.quantize import of_bytes, quantize_network
from gossamer.errors import RunError
from gossamer.fleet.broker import at_broker
from gossamer.fleet.broker.at_broker import FleetBroker
from gossamer.fleet.broker.home_assistant import discovery
from gossamer.fleet.broker.watch import Watcher, watching
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import data_key
from gossamer.fleet.protocol.owner import Owner
from gossamer.fleet.protocol.sealing import unseal
from gossamer.fleet.replay.fetch import Fetcher, write_fetched
from gossamer.fleet.replay.recall import recall
from gossamer.fleet.replay.replay import replay
from gossamer.fleet.twin.boards import Air
from gossamer.record import read_events, read_run
from gossamer.report import body
from gossamer.spec.constants import Ask, Note, OwnerType
from gossamer.spec.messages import Metrics
from gossamer.spec.nn import Network
from gossamer.spec.wire import parse_frame
from tests.fleet.sensors import KEY, notes_of, open_air, write_fleet
from tests.messages import mentions

pytestmark = pytest.mark.long

CONV = (
    "model.input=[1, 17, 1]",
    'model.layers=[{kind="conv", filters=3, kernel=[1, 3]}, {kind="flatten"}, {kind="dense", width=2}]',
)


@pytest.fixture(scope="module")
def file(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return write_fleet(tmp_path_factory.mktemp("fleet"), 80, labelled=(1,))


def built_in(folder: Path) -> tuple[FleetFolder, bytes]:
    built = FleetFolder.read(folder)
    return built, data_key(built.image, KEY)


def carry(air: Air, owner: Watcher | Fetcher, until_ms: int, loses: Callable[[bytes], bool] = lambda _: False) -> None:
    air.owner = lambda ms, frame: loses(frame) or owner.hear(ms, frame)
    while air.ms < until_ms:
        list(air.run(air.ms + 250))
        for board, frame in owner.tick(air.ms):
            air.boards[board].coming.append(frame)


@pytest.mark.parametrize("model", [(), CONV], ids=["dense", "conv"])
def test_what_is_fetched_is_quantized_as_with_the_samples(
    model: tuple[str, ...], file: Path, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    with open_air(file, tmp_path, *model) as air:
        built, key = built_in(tmp_path)
        list(air.run(100_000))
        fetcher = Fetcher(key, {1})

        def has_labels(frame: bytes) -> bool:
            return frame[1] == OwnerType.TELL and unseal(parse_frame(frame, key), key)[1] == Note.LABELS

        carry(air, fetcher, 122_000, has_labels)
        assert fetcher.there and not fetcher.answers
        carry(air, fetcher, 127_000)
    recalled = vars(recall(built)[1]) | {"features": b""}  # A board does not send its samples.
    np.testing.assert_equal(recalled, vars(fetcher.answers[1]), "its journal says what the board says")
    out = tmp_path / "fetched"
    write_fetched(built, fetcher.answers, out)
    run = read_run(out)
    facts = run.info["facts"]["boards"]["1"]
    report = Metrics.parse(notes_of(tmp_path / "1", Note.REPORT)[facts["rounds"] - 1])
    assert run.tensor_crcs[0, 1].tolist() == list(report.tensor_crcs) and facts["samples"]["shaken"] == 12
    assert run.final_accuracy[1] == report.words["test_correct"] / report.words["test_count"]
    assert main(["report", str(out)]) == main(["compare", str(out), str(out)]) == 0
    compared = capfd.readouterr().out
    assert mentions(compared, "tolerance", "last rounds") and "final accuracy +0.00 points" in compared
    page = (out / "report.html").read_text("utf-8")
    assert re.search(r"<td class=n>-</td><td class=n>[\d.]+</td></tr>", page)  # nobody counted lost frames
    assert "  1 round  " in page  # of no number: a fleet has no last round
    assert f"are not fetched ({built.boards - 1})" in page and page.count("<td class=n>yes</td>") == 1
    assert "<td>offline" not in page and "rounds offline" not in page
    assert main(["codegen", str(out), "-o", str(tmp_path / "model"), "--name", "shake"]) == 0
    samples = {data[:2]: list(data[4:]) for data in notes_of(tmp_path / "1", Note.SAMPLE)}
    real = (np.array(list(samples.values())) / 32 - 4).astype(np.float32)
    wanted = quantize_network(Network(run.experiment.network), run.weights(1), real, "shake", of_bytes(1 / 32, -4))
    assert (tmp_path / "model/shake.tflite").read_bytes() == write(wanted)
    assert main(["codegen", str(out), "-o", str(tmp_path / "model"), "--node", "0"]) == 2
    assert "node 0 was not fetched; choose --node 1" in capfd.readouterr().err


def test_a_board_that_is_off_is_left_out_unless_it_is_named(
    file: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    """The air stands in for the broker."""
    client = SimpleNamespace(address="the air", prefix="shaker", close=lambda: None)
    monkeypatch.setattr(at_broker, "Client", lambda *given, **named: client)
    monkeypatch.setattr(at_broker, "require_client", lambda broker: None)
    monkeypatch.setattr(FleetBroker, "_carry", lambda _, owner, is_done: carry(air, owner, air.ms + 70_000) or ())
    monkeypatch.setattr(FleetFolder, "key", lambda built: data_key(built.image, KEY))
    words = ["fleet", "fetch", str(tmp_path), "--broker", "mqtt://air.invalid", "-o", str(tmp_path / "fetched")]
    with open_air(file, tmp_path) as air:
        air.stop(air.boards[0])
        assert main([*words, "--node", "0", "--node", "1"]) == 2
        assert "board 0 is not online; switch it on" in capfd.readouterr().err
        assert main(words) == 2
    note, error = capfd.readouterr().err.splitlines()
    assert mentions(note, "note: board 0", "not online") and "fetched: has only 1 of 2 boards" in error
    assert read_run(tmp_path / "fetched").columns["present"].tolist() == [[False, True]]


def test_a_board_answers_its_owner_once_and_keeps_its_samples(file: Path, tmp_path: Path) -> None:
    with open_air(file, tmp_path) as air:
        _, key = built_in(tmp_path)
        frames: list[bytes] = []
        air.owner = lambda _, frame: frames.append(frame)

        def answers(ask: bytes) -> bool:
            before = len(frames)
            air.boards[0].coming.append(ask)
            list(air.run(air.ms + 2000))
            return any(frame[1] == OwnerType.TELL for frame in frames[before:])

        list(air.run(250))
        heard = Owner(key).hear(0, frames[0])
        assert heard is not None and heard.here is not None
        ask, strange = (Owner(used).ask(0, heard.here, Ask.WEIGHTS | Ask.CHAPTER) for used in (key, KEY))
        assert [answers(strange), answers(ask), answers(ask)] == [False, True, False]
        air.stop(air.boards[0])
        air.start(air.boards[0])
        assert not answers(ask)
    assert OwnerType.JOURNAL not in {frame[1] for frame in frames}


def test_a_watcher_that_was_away_goes_on_in_its_folder(file: Path, tmp_path: Path) -> None:
    out = tmp_path / "journal"
    with open_air(file, tmp_path, "fleet.journal=broker", "fleet.round_every_s=10") as air:
        built, key = built_in(tmp_path)
        with watching(built, key, out, "watch") as watcher:
            watcher.records = True
            carry(air, watcher, 55_000)
        before = read_run(out).rounds
        carry(air, watcher, 90_000, lambda _: True)
        with watching(built, key, out, "watch") as watcher:
            watcher.records = True
            carry(air, watcher, 170_000)
            air.stop(air.boards[0])
            carry(air, watcher, 490_000)
    run, events = read_run(out), [event["event"] for event in read_events(out)]
    assert 0 < before < run.rounds and run.columns["present"][-1].tolist() == [False, True]
    assert (np.diff(run.at_s[:, 1]) >= 0).all()
    assert "board 1 trouble: silent sensor" in events and events[-1] == "board 0 has left"
    teacher = replay(FleetFolder.read(out))[1]
    assert (teacher.difference, len(teacher.gaps)) == (None, 1) and teacher.rounds > 35
    with pytest.raises(RunError, match="holds another run"), watching(built, key, out, "try"):
        pass


def test_a_board_stands_out_as_soon_as_it_is_broken_or_gone(file: Path, tmp_path: Path) -> None:
    def standing_out() -> list[tuple[str, str]]:
        page = body([read_run(tmp_path / "watch")])
        return re.findall(r"<td>board (\d)</td><td class=n>[^<]*</td><td>(silent sensor|offline)", page)

    with open_air(file, tmp_path) as air, watching(*built_in(tmp_path), tmp_path / "watch", "watch") as watcher:
        carry(air, watcher, 70_000)
        assert standing_out() == []
        carry(air, watcher, 170_000)  # the traces end after 80 s
        assert standing_out() == [("0", "silent sensor"), ("1", "silent sensor")]
        watcher.lose(0)
        assert standing_out() == [("1", "silent sensor"), ("0", "offline")]


@pytest.mark.parametrize(
    ("words", "says"),
    [
        (["watch", "--record", "journal"], 'write journal = "broker"'),
        (["watch"], "--broker: not a broker address; allowed mqtt://"),
        (["watch", "--name", "a/#"], "is not a valid fleet"),
        (["fetch", "--node", "2"], "there is no board 2"),
        (["fetch", "-o", "out"], "is not empty"),
        (["announce"], 'write home = "show"'),
        (["announce", "--remove", "--prefix", "#"], "is not a valid topic"),
    ],
)
def test_mistakes_are_told_before_anything_is_written(
    words: list[str],
    says: str,
    file: Path,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capfd: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.chdir(tmp_path)
    assert main(["fleet", "build", str(file), "-o", "out"]) == 0
    assert main(["fleet", *words, "out", "--broker", "no address"]) == 2
    assert says in capfd.readouterr().err and [path.name for path in tmp_path.iterdir()] == ["out"]


@pytest.mark.parametrize(("home", "presses"), [("show", []), ("teach", ["0 3000", "1 3000", "undo"])])
def test_discovery_has_what_home_assistant_requires(home: str, presses: list[str], file: Path) -> None:
    """By "Device discovery payload" of its MQTT integration."""
    topic, message = discovery(load_fleet(file, [f"fleet.home={home}"]), "hall.1", 3, 3000)
    assert re.fullmatch(r"device/[a-zA-Z0-9_-]+/config", topic)
    assert message["device"]["identifiers"] and message["origin"]["name"]
    entities = [part for part in message["components"].values() if part.keys() != {"platform"}]
    assert len({part["unique_id"] for part in entities}) == len(entities)
    assert [part["payload_press"] for part in entities if part["platform"] == "button"] == presses
    assert all(bytes(range(256)).decode(part["encoding"]) for part in entities)  # they read HERE, which is a frame
