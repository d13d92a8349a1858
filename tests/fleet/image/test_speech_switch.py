"""An owner replaces english_2 with english_3, one board at a time, and teaches nothing again."""

from __future__ import annotations

import zlib
from pathlib import Path

import pytest

from gossamer.extras.browser.description import _storage_key
from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.fleet.firmware.cautions import cautions
from gossamer.fleet.folder.changes import Harm, compare
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.front import front_sources
from gossamer.fleet.image.image import build_fleet_image
from gossamer.fleet.image.recordings import TraceReader
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.twin.boards import Air, build_board
from gossamer.spec.spotting import UNKNOWN
from tests.fleet.image.test_built_in_speech import MODEL, commands, write_trace
from tests.fleet.sensors import APP, KEY
from tests.messages import mentions

FLEET = 'name = "home"\nmodel.kind = "examples"\n[fleet]\nclasses = ["lights", "blinds", "stop"]\ntyped = false\n'


def fleet_with(model: str, folder: Path) -> Fleet:
    (folder / "home.toml").write_text(f'{FLEET}front = {{ kind = "words", file = "{model}" }}\n')
    return load_fleet(folder / "home.toml")


@pytest.mark.parametrize(("name", "crc"), [("english_2", 0xEDF689E3), ("english_3", 0x57CB6615)])
def test_a_released_model_is_unchanged(name: str, crc: int) -> None:
    assert zlib.crc32(MODEL.with_name(f"{name}.tflite").read_bytes()) == crc, "stored examples depend on it"


@pytest.mark.long
@pytest.mark.parametrize(("model", "keeps"), [("english_1", False), ("english_2", True)])
def test_the_hint_the_build_and_the_page_agree_on_what_is_kept(model: str, keeps: bool, tmp_path: Path) -> None:
    new = fleet_with("english_3", tmp_path)
    old = fleet_with(model, tmp_path)
    old_image, new_image = build_fleet_image(old), build_fleet_image(new)
    assert mentions(list(cautions(old, old_image, 2)), "english_3", "keep their lessons" if keeps else "taught again")
    (tmp_path / "out").mkdir()
    changes = compare(FleetFolder.write(tmp_path / "out", old, old_image, 2), new, new_image)
    assert changes.keeps_samples == keeps and Harm.MIXED_IMAGES in [cost.harm for cost in changes.costs]
    assert (_storage_key(old, old_image) == _storage_key(new, new_image)) == keeps


@pytest.mark.long
def test_lessons_work_on_both_sides_of_a_half_switched_fleet_and_after_it(tmp_path: Path) -> None:
    old, new = (fleet_with(model, tmp_path) for model in ("english_2", "english_3"))
    programs = [build_board(APP, front_sources(fleet.own.front)) for fleet in (old, new)]
    said = commands("jackson", 7)
    write_trace(tmp_path / "0", said, 2, [".txt"])
    (tmp_path / "0.told.txt").write_text("".join((tmp_path / "0.txt").read_text().splitlines(keepends=True)[:9]))
    write_trace(tmp_path / "1", said[9:], 24.5, [".txt"])
    traces = list(TraceReader(old).read([tmp_path / "0.wav", tmp_path / "1.wav"]).values())
    with Air(programs[0], build_fleet_image(old), KEY, traces, tmp_path / "run") as air:
        list(air.run(29_000))
        air._program = programs[1]
        for number, until_ms in ((1, 44_000), (0, 58_000)):
            board = air.boards[number]
            air.stop(board)
            (board.folder / "experiment.bin").write_bytes(build_fleet_image(new))
            air.start(board)
            events = list(air.run(until_ms))
            for other in (0, 1):
                heard = [one.reported for one in events if one.board == other and one.kind == Line.WINDOW]
                assert bytes([0, 1, 2]) in bytes(label for label in heard if label != UNKNOWN)
            texts = [str(one.values) for one in events if one.board == number and one.kind == Line.TEXT]
            assert mentions(texts, "samples are kept")
            assert any("speech model" in text and "flash both" in text for text in texts) == (number == 1)
