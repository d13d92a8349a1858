"""Boards behind ptys, with emulators in them: equal to the simulation, whatever happens to their plugs."""

from __future__ import annotations

from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from gossamer import twin_sim
from gossamer.cli import main
from gossamer.errors import NodeLostError, RunError
from gossamer.hil import HilPlace
from gossamer.job import Job
from gossamer.place import Place, Row
from gossamer.toolchain import ToolchainError, find, find_emulator
from gossamer.twin_emu.machines.virtual import VirtualBench
from tests.link_fakes import small_job

pytestmark = pytest.mark.long

pytest.importorskip("serial")
try:
    find()
    find_emulator()
except ToolchainError as missing:
    pytest.skip(str(missing), allow_module_level=True)


def bits(place: Place, job: Job) -> list[tuple[Any, ...]]:
    names = ("node", "present", "weights_crc", "train_loss", "bytes_sent", "bytes_received", "messages_merged")
    with place:
        place.start(0)
        rows: list[Row] = [row for number in range(job.experiment.experiment.rounds) for row in place.round(number)]
        place.save()
    return [tuple(row[name] for name in names) for row in rows]  # type: ignore[literal-required]


def simulated(job: Job, folder: Path) -> list[tuple[Any, ...]]:
    return bits(twin_sim.open_place(job, "sim", "numpy", folder), job)


class Told(list[tuple[str, dict[str, Any]]]):
    def __call__(self, kind: str, **details: Any) -> None:
        self.append((kind, details))

    @property
    def kinds(self) -> list[str]:
        return [kind for kind, _ in self]


def test_virtual_boards_equal_the_simulation(tmp_path: Path) -> None:
    job, told = small_job(tmp_path), Told()
    bench = VirtualBench(5, tmp_path / "boards")
    paths = [Path(port.path) for port in bench.ports()]
    assert len(paths) == 5 and all(path.resolve().parent == Path("/dev/pts") for path in paths)
    assert bits(HilPlace(job, tmp_path / "hil", bench, tell=told), job) == simulated(job, tmp_path / "sim")
    assert told == []
    assert not any(path.is_symlink() for path in paths)
    assert "stack:" in (tmp_path / "hil/nodes/node-00000.log").read_text()


class UnpluggedPlace(HilPlace):
    """From the second round on, unplug one board amid each round's frames, until its loss has been reported."""

    def __init__(self, job: Job, folder: Path, bench: VirtualBench, pulled: tuple[int, ...], told: Told) -> None:
        def plug_in_when_lost(kind: str, **details: Any) -> None:
            told(kind, **details)
            if kind == "lost":
                bench.plug(*details["nodes"])

        super().__init__(job, folder, bench, tell=plug_in_when_lost)
        self._unplug = bench.unplug
        self._pulled = dict(enumerate(pulled, 1))

    def round(self, number: int) -> list[Row]:
        receive = self._carrier.receive

        def receive_and_unplug(timeout_s: float) -> Any:
            received = receive(timeout_s)
            if received and number in self._pulled:
                self._unplug(self._pulled.pop(number))
            return received

        with patch.object(self._carrier, "receive", receive_and_unplug):
            return super().round(number)


@pytest.mark.slow(after=1)
@pytest.mark.parametrize(("boards", "rounds", "pulled"), [(4, 12, (2, 0)), (20, 3, (7,))])
def test_boards_that_are_unplugged_and_plugged_in_again_change_no_bit(
    tmp_path: Path, boards: int, rounds: int, pulled: tuple[int, ...]
) -> None:
    job, told = small_job(tmp_path, nodes=boards, rounds=rounds), Told()
    bench = VirtualBench(boards, tmp_path / "boards")
    place = UnpluggedPlace(job, tmp_path / "hil", bench, pulled, told)
    assert bits(place, job) == simulated(job, tmp_path / "sim")
    assert told.kinds == ["lost", "back"] * len(pulled)
    assert "vanished from" in told[0][1]["why"]


def test_a_board_that_does_not_come_back_ends_the_run_or_is_done_without(tmp_path: Path) -> None:
    job = small_job(tmp_path, hil={"return_s": 0.5})
    bench = VirtualBench(4, tmp_path / "boards")
    with HilPlace(job, tmp_path / "hil", bench) as place:
        place.start(0)
        place.round(0)
        bench.unplug(3)
        with pytest.raises(NodeLostError, match="node 3, board VIRTUAL03.*no port.*0.5 s"):
            place.round(1)
    job, told = small_job(tmp_path, hil={"return_s": 0.5, "on_loss": "continue"}), Told()
    bench = VirtualBench(4, tmp_path / "boards")
    with HilPlace(job, tmp_path / "hil2", bench, tell=told) as place:
        place.start(0)
        place.round(0)
        bench.unplug(3)
        assert [row["present"] for row in place.round(1)] == [True, True, True, False]
        assert [row["present"] for row in place.round(2)] == [True, True, True, False]
    assert told.kinds == ["lost", "given up"]


def test_through_a_broker_and_the_key_is_nowhere_in_the_record(tmp_path: Path) -> None:
    job = small_job(tmp_path, hil={"broker": "auto"})
    place = HilPlace(job, tmp_path / "hil", VirtualBench(4, tmp_path / "hil" / "state" / "boards"))
    assert bits(place, job) == simulated(job, tmp_path / "sim")
    key = place._key
    assert len(key) == 32
    files = [path for path in (tmp_path / "hil").rglob("*") if path.is_file()]
    assert len(files) > 4
    assert not [path for path in files if key in path.read_bytes() or key.hex().encode() in path.read_bytes()]


def test_an_interrupted_run_goes_on_from_what_was_saved(tmp_path: Path) -> None:
    job = small_job(tmp_path, rounds=4)
    expected = simulated(job, tmp_path / "sim")
    with HilPlace(job, tmp_path / "hil", VirtualBench(4, tmp_path / "boards")) as place:
        place.start(0)
        first = [row["weights_crc"] for number in range(2) for row in place.round(number)]
        place.save()
    with HilPlace(job, tmp_path / "hil", VirtualBench(4, tmp_path / "boards")) as place:
        assert place.start(2) == 2
        second = [row["weights_crc"] for number in (2, 3) for row in place.round(number)]
    assert first + second == [row[2] for row in expected]


def test_too_few_boards_are_told(tmp_path: Path) -> None:
    place = HilPlace(small_job(tmp_path), tmp_path / "hil", VirtualBench(3, tmp_path / "boards"))
    with pytest.raises(RunError, match="node 3 missing.*board-00"), place:
        place.start(0)


@pytest.mark.parametrize("boards", ["", '[[boards]]\nmodule = "n8r8"\n'], ids=["no profile", "PSRAM"])
def test_virtual_boards_refuse_what_the_build_refuses(
    boards: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    small_job(tmp_path, nodes=2, model={"layers": [64, 600, 10]})  # 180 kB for each copy of the weights
    file = tmp_path / "small.toml"
    file.write_text(f"{file.read_text()}\n{boards}")
    assert main(["board", "build", str(file), "--target", "esp32s3", "--out", str(tmp_path / "build")]) == 2
    refusal = capsys.readouterr().err.splitlines()[-1]
    assert main(["run", str(file), "--on", "hil", "--virtual", "2", "--out", str(tmp_path / "run")]) == 2
    assert "bytes more than the ESP32-S3 has" in refusal and capsys.readouterr().err.splitlines()[-1] == refusal
    assert not (tmp_path / "run" / "state" / "boards").exists(), "no board was started"
