"""The ESP-IDF components follow a board's profile, and refuse to start without the PSRAM that it declares."""

from __future__ import annotations

import random
import re
from contextlib import ExitStack
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.fleet.folder.releases.signing import OwnerKey, Parcel
from gossamer.job import Job
from gossamer.runs.profiles import write_module_files
from tests.conformance.test_equal import first_difference, run
from tests.fleet.esp_idf.test_idf import KNOWS
from tests.fleet.sensors import write_fleet
from tests.hil.idf.nodes import EXPERIMENT_AT, IDENTITY_AT, RESTARTED, Board
from tests.hil.idf.project import RADIO, SERIAL, build
from tests.hil.idf.test_run import KEY, SerialHost
from tests.link.test_mqtt import until
from tests.link_fakes import small_job

pytestmark = pytest.mark.long

R2 = {"STUB_RAM": "100000", "STUB_PSRAM": str(2 << 20)}
R2_WITH_ECC = R2 | {"STUB_PSRAM": str((2 << 20) * 7 // 8)}  # ESP-IDF reports only what error correction leaves


class WithPsram(SerialHost):
    def more(self) -> dict[str, str]:
        return R2_WITH_ECC


@pytest.fixture(scope="module")
def psram_node(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return build(tmp_path_factory.mktemp("psram"), {**SERIAL, "GOSSAMER_UART_PORT": "1"}, None, "-DCONFIG_SPIRAM=1")


def flashed(folder: Path, program: Path) -> tuple[Job, list[Board]]:
    job = small_job(folder, nodes=2, model={"layers": [64, 100, 10]}, boards={"module": "n4r2"})
    list(write_module_files(job, folder))
    return job, [Board(folder, program, node, job.image, KEY, folder / "partitions.n4r2.csv") for node in range(2)]


def test_a_node_with_little_free_ram_uses_psram_and_flash_and_keeps_its_bits(psram_node: Path, tmp_path: Path) -> None:
    job, boards = flashed(tmp_path, psram_node)
    shard_at, shard_bytes = job.placements[0].partitions["shard"]
    with (boards[0].folder / "flash.bin").open("r+b") as flash:  # what an earlier program left there
        flash.seek(shard_at)
        flash.write(bytes(shard_bytes))
    with WithPsram(job, tmp_path, psram_node, boards) as place:
        place.start(0)
        rows = [place.round(0)]
        place.restart(1)
        rows += [place.round(1), place.round(2)]
    assert first_difference(run(job, "numpy", tmp_path / "sim"), rows) is None
    (said,) = re.findall(r"memory: (\d+) bytes in internal RAM, (\d+) in PSRAM, \d+ in flash", boards[0].said)
    assert 4 * 7510 <= int(said[0]) < 100_000 < int(said[1])  # the gradient, at least, is inside
    assert job.shards[0][0].tobytes() in (boards[0].folder / "flash.bin").read_bytes()[shard_at:]


@pytest.mark.parametrize(
    ("program", "psram_mb", "said"),
    [
        ("psram_node", 0, "the board has 0 MB"),
        ("psram_node", 1, "the board has 1 MB"),
        ("mqtt_node", 2, "a firmware without CONFIG_SPIRAM has 0 MB"),
    ],
)
def test_a_node_without_its_psram_says_so(
    program: str, psram_mb: int, said: str, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    _, (board, _) = flashed(tmp_path, request.getfixturevalue(program))
    with ExitStack() as stack:
        stack.callback(board.cut)
        board.start({"STUB_PSRAM": str(psram_mb << 20)})
        until(lambda: f"[[boards]] declares 2 MB of PSRAM, but {said}; " in board.said)


@pytest.fixture(scope="module")
def radio_board(tmp_path_factory: pytest.TempPathFactory) -> Path:
    if not Path("/usr/include/psa/crypto.h").exists():
        pytest.skip("libmbedtls-dev is missing")
    app = Path(__file__).parents[2] / "fleet" / "features.c"
    flags = "-DCONFIG_SPIRAM=1", "-DGS_HAS_PSA", "-lmbedcrypto"
    return build(tmp_path_factory.mktemp("radio"), {**SERIAL, **RADIO}, app, *flags)


def fleet_board(folder: Path, program: Path, option: str, table: str = "partitions.csv") -> Board:
    out, sets = folder / "out", ["--set=fleet.round_every_s=1", f"--set={option}"]
    assert main(["fleet", "build", str(write_fleet(folder / "fleet", 20, ())), "-o", str(out), *sets]) == 0
    (folder / "air").mkdir()
    return Board(folder, program, 0, (out / "experiment.bin").read_bytes(), KEY, out / table)


def test_a_board_of_a_fleet_learns_in_psram(radio_board: Path, tmp_path: Path) -> None:
    board = fleet_board(tmp_path, radio_board, "boards.module=n4r2", "partitions.n4r2.csv")
    environment = {"TEACHES": "1", "STUB_AIR": str(tmp_path / "air")}
    with ExitStack() as stack:
        stack.callback(board.cut)
        board.start(environment)
        until(lambda: "declares 2 MB of PSRAM, but the board has 0 MB" in board.said)
        board.cut()
        board.start(environment | R2)  # of 100,000 bytes, all but 1,696 stay free for the radio
        until(lambda: KNOWS in board.said, 90)
    assert "bytes in PSRAM" in board.said


def test_a_fleet_that_fits_no_block_uses_undeclared_psram_or_says_why_it_cannot_start(
    radio_board: Path, tmp_path: Path
) -> None:
    board = fleet_board(tmp_path, radio_board, "fleet.keep=1024")
    divided = {"TEACHES": "1", "STUB_AIR": str(tmp_path / "air"), "STUB_RAM": ",".join(["25000"] * 7)}
    with_psram = divided | {"STUB_PSRAM": R2["STUB_PSRAM"]}
    sizes = r"(\d+) bytes are needed .* (\d+) free, at most (\d+) in one block"
    with ExitStack() as stack:
        stack.callback(board.cut)
        board.start(divided)
        until(lambda: "not enough free RAM" in board.said)
        needed, free, block = map(int, re.findall(sizes, board.said)[0])
        assert block == 25_000 < needed < free - 32_768
        board.cut()
        board.start(with_psram)
        until(lambda: KNOWS in board.said, 90)
        assert board.said.count("uses PSRAM") == 1
        board.cut()
        board.start(with_psram | {"STUB_RAM": str(needed + 80_000)})  # it would fit, and leave the radio too little
        until(lambda: board.said.count("uses PSRAM") == 2)
        assert int(re.findall(sizes, board.said)[-1][2]) > needed


@pytest.mark.parametrize(
    ("option", "ram"),
    [("train.lr=0.04", {}), ("fleet.keep=1024", {"STUB_RAM": ",".join(["37000"] * 7)})],  # The fleet needs two.
    ids=["whole", "divided"],
)
def test_a_release_with_a_layer_above_the_largest_block_is_accepted(
    option: str, ram: dict[str, str], radio_board: Path, tmp_path: Path
) -> None:
    board, out = fleet_board(tmp_path, radio_board, option), tmp_path / "out"
    parcel = Parcel(2, (out / "experiment.bin").read_bytes(), random.Random(0).randbytes(362_752))
    ticket = OwnerKey.read(out / "owner.key").ticket(parcel, is_open=True, judge=0)
    with (board.folder / "flash.bin").open("r+b") as flash:
        flash.seek(IDENTITY_AT)
        flash.write((out / "identity-0.bin").read_bytes())
        flash.seek(EXPERIMENT_AT + 0x80000)
        flash.write(ticket.ljust(4096, b"\xff") + parcel.content)
    environment = {"STUB_AIR": str(tmp_path / "air")} | ram
    with ExitStack() as stack:
        stack.callback(board.cut)
        assert board.start(environment).wait(30) == RESTARTED, board.said
        board.start(environment)
        until(lambda: "board 0 runs" in board.said.partition("running release 2")[2])
    assert "accepted" in board.said and "numbers without noise" not in board.said
