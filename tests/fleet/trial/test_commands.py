"""The commands of fleets, from an application to what it takes on a board."""

from __future__ import annotations

import json
import shutil
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.fleet.trial.on_emulator import EmulatedAir
from gossamer.record import read_run
from gossamer.spec.constants import Note
from gossamer.toolchain import find as find_compiler
from gossamer.toolchain import find_emulator
from tests.fleet.sensors import notes_of, parts_of, write_fleet
from tests.messages import mentions


def has_emulator() -> bool:
    try:
        return bool(find_emulator()) and bool(find_compiler())
    except Exception:
        return False


needs_emulator = pytest.mark.skipif(
    not has_emulator(), reason="no Xtensa compiler or emulator: gossamer toolchain install"
)


@pytest.mark.long
def test_try_tells_how_well_boards_answer(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    file = write_fleet(tmp_path / "fleet", 80, labelled=(0,))
    words = ["fleet", "try", str(file), "--app", str(file.parent / "main.c"), "-o", str(tmp_path / "boards")]
    assert main([*words, "--json"]) == 0
    told, said = capfd.readouterr()
    first, second = json.loads(told)["boards"]
    assert (first["trace"], first["told"], second["told"]) == ("0", 12, 0)
    assert all(board["found"] == board["events"] > 4 and board["alarms"] == 0 for board in (first, second))
    assert "board 0  label: shaken" in said and "in the second half of the run" in said
    run = read_run(tmp_path / "boards")
    assert (run.nodes, run.place, run.info["finished"]) == (2, "fleet", True)
    assert (run.columns["lr"] > 0).sum(axis=0).tolist() == [first["rounds"], second["rounds"]]
    assert run.final_accuracy[0] == first["accuracy"] and "board 1 is there" in run.report().read_text("utf-8")
    assert main(["fleet", "replay", *map(str, (tmp_path / "boards").glob("*/"))]) == 0
    assert f"{first['rounds'] + second['rounds']} rounds of 2 of 2 nodes: the same bits" in capfd.readouterr().out
    (tmp_path / "mine").mkdir()
    (tmp_path / "mine/letter.txt").write_text("dear")
    assert main([*words[:-1], str(tmp_path / "mine")]) == 2
    assert mentions(capfd.readouterr().err, "other files", "--out")
    assert (tmp_path / "mine/letter.txt").exists()


@pytest.mark.long
def test_links_of_try_lose_frames(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    file, out = write_fleet(tmp_path / "fleet", 80, labelled=(0,)), tmp_path / "boards"
    words = ["fleet", "try", str(file), "--app", str(file.parent / "main.c"), "-o", str(out)]
    assert main([*words, "--set", "link.loss=0.999", "--json"]) == 0
    told, untold = json.loads(capfd.readouterr().out)["boards"]
    assert told["found"] == told["events"] and untold["found"] == 0
    assert main(["fleet", "replay", str(out), "--set", "link.loss=0.5"]) == 2
    assert mentions(capfd.readouterr().err, "options", "fleet try")


def tried(folder: Path, *words: str) -> Path:
    file, out = write_fleet(folder / "fleet", 80, labelled=(0,)), folder / "boards"
    assert main(["fleet", "try", str(file), "--app", str(file.parent / "main.c"), "-o", str(out), *words]) == 0
    return out


@pytest.mark.long
@pytest.mark.parametrize("on", ["here", pytest.param("emu", marks=[pytest.mark.long, needs_emulator])])
def test_the_record_of_try_has_lost_frames_and_the_boards_time(on: str, tmp_path: Path) -> None:
    out = tried(tmp_path, "--set=link.loss=0.5", "--set=fleet.round_every_s=5", "--seconds=59", "--on", on)
    run = read_run(out)
    sent, lost = (run.columns[name][:, 0].sum() for name in ("frames_sent", "frames_lost"))
    assert 0 < lost == sent - len(notes_of(out / "1", Note.FRAME)) < sent
    assert run.info["seconds"] == 59


@pytest.mark.long
def test_what_tried_boards_say_is_in_their_logs_and_on_the_page(
    tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    out = tried(tmp_path, "--seconds=150")  # the traces end after 80 s
    capfd.readouterr()
    assert main(["logs", str(out), "--node", "1"]) == 0
    assert "sensor" in capfd.readouterr().out
    assert "<h3>Logs</h3>" in read_run(out).report().read_text("utf-8")


@pytest.mark.long
def test_what_tried_boards_learned_is_fetched_and_quantized(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    out, fetched = tried(tmp_path), tmp_path / "fetched"
    assert main(["fleet", "fetch", str(out), "-o", str(fetched)]) == 0
    assert read_run(fetched).tensor_crcs[0].tolist() == read_run(out).tensor_crcs[-1].tolist()
    assert main(["compare", str(out), str(fetched)]) == 0
    assert mentions(capfd.readouterr().out, "last rounds", "final accuracy +0.00 points")
    for run in (out, fetched):
        assert main(["codegen", str(run), "-o", str(run / "int8")]) == 0
    assert (out / "int8/model.tflite").read_bytes() == (fetched / "int8/model.tflite").read_bytes()
    for node, says in [("1", "fewer than two classes"), ("2", "no journal has a complete round of board 2")]:
        assert main(["codegen", str(out), "-o", str(out / "none"), "--node", node]) == 2
        assert says in capfd.readouterr().err
    (out / "1/journal.bin").unlink()
    assert main(["fleet", "fetch", str(out), "-o", str(tmp_path / "one")]) == 2
    assert mentions(capfd.readouterr().err, "board 1", "no journal", "left out")
    (out / "0/journal.bin").unlink()
    assert main(["fleet", "fetch", str(out), "-o", str(tmp_path / "none")]) == 2
    assert mentions(capfd.readouterr().err, "no journals", "--broker")


@pytest.mark.long
@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("#include <stdlib.h>\nvoid app_main(void) { abort(); }", "board 0 (0): its program was ended by SIGABRT"),
        (
            '#include "driver/spi_master.h"\n',
            "the PC has no driver/spi_master.h",
        ),
        ("int nothing;", "undefined reference to `app_main'"),
    ],
)
def test_applications_that_cannot_run_are_told(
    text: str, says: str, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    file = write_fleet(tmp_path / "fleet", 10, ())
    (file.parent / "main.c").write_text(text)
    words = ["fleet", "try", str(file), "--app", str(file.parent / "main.c"), "-o", str(tmp_path / "boards")]
    assert main(words) == 2
    assert says in capfd.readouterr().err


@pytest.mark.long
@needs_emulator
def test_emulated_boards_teach_each_other_through_a_power_cut(tmp_path: Path) -> None:
    """The air raises as soon as a bit differs from those of the boards on this PC."""
    file = write_fleet(tmp_path / "fleet", 70, labelled=(0,))
    with EmulatedAir(*parts_of(file, tmp_path, "fleet.round_every_s=5")) as air:
        list(air.run(45_000))
        air.stop(air.boards[0])
        list(air.run(46_000))
        air.start(air.boards[0])
        answers = [event.values for event in air.run(60_000) if (event.board, event.kind) == (1, "W")]
        assert {label for label, probability, _ in answers if probability > 0.7} == {0, 1}
        costs = air.costs(0)
        assert 10_000 < costs.memory_bytes < 18_100
        assert costs.instructions["window"] < 30_000 and 10_000 < max(costs.instructions.values()) < 400_000
        with pytest.raises(RunError, match="different results"):
            while air.ms < 70_000:
                air.doubles[1].coming.clear()
                list(air.run(air.ms + 250))
    for double in air.doubles:  # what Xtensa noted is computed again here
        assert len(notes_of(double.folder, Note.REPORT)) > 2
        shutil.copy(double.folder / "journal.bin", tmp_path / str(double.number))
    assert main(["fleet", "replay", str(tmp_path)]) == 0
