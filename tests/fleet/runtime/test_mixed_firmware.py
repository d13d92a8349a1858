"""A board names a neighbour whose firmware does not encrypt, and takes over the flash of such firmware."""

from __future__ import annotations

import struct
import zlib
from collections.abc import Iterator
from pathlib import Path

import pytest

from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import build_fleet_image, scaling_of
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.protocol.owner import Here
from gossamer.fleet.replay.replay import replay
from gossamer.fleet.twin.boards import Air, build_board
from gossamer.native import executable
from gossamer.spec.constants import HEADER_BYTES, MessageType, Note, Trouble
from gossamer.spec.messages import Metrics
from tests.archives import unpack
from tests.compatibility.releases import archive_of
from tests.fleet.bursts.test_bursts_boards import MEANS
from tests.fleet.sensors import APP, notes_of, parts_of, write_fleet
from tests.messages import mentions

pytestmark = pytest.mark.long

EXAMPLES = """
name = "shaker"
[model]
kind = "examples"
[fleet]
classes = ["quiet", "shaken", "spare"]
front = { kind = "motion", channels = 1, rate_hz = 50, window = 32, step = 16 }
scaling = "traces"
"""
ANOMALY = EXAMPLES.replace("examples", "anomaly").replace(
    'classes = ["quiet", "shaken", "spare"]', "learn_normal_s = 20"
)
# The learners, each as the text of a fleet's file (None for that of write_fleet) and options.
LEARNERS = {
    "periodic": (None, ()),
    "bursts": (None, ("model.bursts=true",)),
    "means": (None, MEANS),
    "examples": (EXAMPLES, ()),
    "anomaly": (ANOMALY, ()),
}
ENTRY_RECORD = bytes([16, 1])  # its kind and format


def is_intact(record: bytes) -> bool:
    return zlib.crc32(record[:4] + record[8:]) == int.from_bytes(record[4:8], "little")


BEFORE_ENCRYPTION = "f2b947bd"  # This is 0.26.0.
BEFORE_CHECKSUMS = "13c47dc"  # Its ledger has no checksums of gaps.
BEFORE_BURSTS = "9aa2413c"  # This is 0.8.0.
BEFORE_EXPOSURE = "52be21fd"  # This is 0.23.0.


@pytest.fixture(scope="module")
def released(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Path:
    return build_released(getattr(request, "param", BEFORE_ENCRYPTION), tmp_path_factory.mktemp("released"), APP)


def build_released(commit: str, folder: Path, app: Path, takes_releases: bool = False) -> Path:
    with archive_of(commit, "firmware") as archive:
        unpack(archive, folder)
    firmware = folder / "firmware"
    portable = firmware / "port/esp_idf/components/gossamer_node/portable"
    sources = [path for room in ("core", "fleet", "port/pc") for path in sorted((firmware / room).glob("*.c"))]
    rooms = ("core", "fleet", "fleet/include", "port/bare", "port/pc", "port/pc/include")
    flags = ["-O0", "-D_DEFAULT_SOURCE", "-pthread", f"-I{portable}", *(f"-I{firmware / room}" for room in rooms)]
    sources = [path for path in sources if not path.name.startswith("gs_q8")]
    if takes_releases:
        sources.append(firmware / "port/pc/releases/gs_releases.c")
        flags.append("-lmbedcrypto")
    return executable("released", [*sources, firmware / "port/bare/gs_flash.c", portable / "gs_identity.c", app], flags)


class Mixed(Air):
    """Start the boards in `old` with the released program, and keep each board's last HERE."""

    parts_of = staticmethod(parts_of)

    def __init__(self, released: Path, old: set[int], file: Path, folder: Path, *overrides: str) -> None:
        program, self.image, *others = self.parts_of(file, folder, *overrides)
        super().__init__(program, self.image, *others)
        self.programs, self.old, self.step_ms = (program, released), old, 500
        self.heres: dict[int, Here] = {}
        self.owner = self._note

    def _note(self, ms: int, frame: bytes) -> None:
        if frame[1] == MessageType.HELLO:
            self.heres[frame[4]] = Here(*struct.unpack_from("<6I6s", frame, HEADER_BYTES))

    def start(self, board) -> None:
        self._program = self.programs[board.number in self.old]
        super().start(board)

    def wait(self, seconds: int) -> None:
        list(self.run(self.ms + 1000 * seconds))

    def restart(self, number: int, erased: bool = False, image: bytes | None = None) -> None:
        board = self.boards[number]
        self.stop(board)
        if erased:
            (board.folder / "flash.bin").unlink()
        if image:
            (board.folder / "experiment.bin").write_bytes(image)
        self.start(board)

    def damage(self, number: int, entry: int) -> None:
        """Switch a board off, and change a byte in the record of one of its stored examples."""
        self.stop(self.boards[number])
        path = self.boards[number].folder / "flash.bin"
        flash = bytearray(path.read_bytes())
        starts = [
            at
            for at in range(0, len(flash), 4)
            if flash[at + 2 : at + 4] == ENTRY_RECORD and is_intact(flash[at : at + 8 + flash[at]])
        ]
        flash[starts[entry] + 20] ^= 1
        path.write_bytes(flash)

    def reports(self, number: int) -> Iterator[Metrics]:
        return map(Metrics.parse, notes_of(self.boards[number].folder, Note.REPORT))

    def merged(self, number: int) -> int:
        return sum(int(report.words["messages_merged"]) for report in self.reports(number))

    def solutions(self) -> set[int]:
        return {list(self.reports(board.number))[-1].words["weights_crc"] for board in self.boards}


def write_learner(folder: Path, learner: str, seconds: int, labelled: tuple[int, ...]) -> tuple[Path, tuple[str, ...]]:
    """Write a fleet of two boards, and return its file and options."""
    text, options = LEARNERS[learner]
    file = write_fleet(folder, seconds, () if learner == "anomaly" else labelled, lessons=4)
    if text:
        file.write_text(text)
    return file, options


@pytest.mark.parametrize("learner", LEARNERS)
def test_an_older_board_is_named_once_and_keeps_its_lessons_when_it_is_flashed(
    released: Path, learner: str, tmp_path: Path
) -> None:
    """Only the older board is taught. Links make the boards send to each other whatever their greetings say."""
    file, options = write_learner(tmp_path / "fleet", learner, 60, (1,))
    links = () if learner == "anomaly" else ("fleet.links=[[0, 1]]",)
    with Mixed(released, {1}, file, tmp_path / "run", *options, *links) as air:
        air.step_ms = 100
        events = list(air.run(125_000))
        ignored = [event for event in events if event.kind == Line.TEXT and "is ignored" in event.values[0]]
        assert [event.board for event in ignored] == [0] and mentions(ignored[0].values[0], "board 1", "firmware")
        assert air.merged(0) == 0 and (learner != "examples" or air.heres[0].samples == 0)
        taught = air.heres[1].samples
        air.old.clear()
        air.restart(1)
        air.wait(2)
        assert air.heres[1].samples == taught >= 4
        air.wait(90)
        assert not any(here.trouble & ~(Trouble.SENSOR | Trouble.ONE_CLASS) for here in air.heres.values())
        if learner == "examples":
            assert air.heres[0].samples == taught
        elif learner != "anomaly":
            assert air.merged(0) > 0 or notes_of(air.boards[0].folder, Note.ADOPT)
    if learner != "anomaly":
        assert [board.difference for board in replay(FleetFolder.read(tmp_path / "run"))] == [None] * 2


def test_an_older_board_merges_nothing_of_encrypted_weights(released: Path, tmp_path: Path) -> None:
    file = write_fleet(tmp_path / "fleet", 80, (0, 1))
    for frames in "joined", "independent":
        with Mixed(released, {1}, file, tmp_path / frames, "fleet.links=[[0, 1]]", f"policy.frames={frames}") as air:
            received = []
            air.fate = lambda frame, received=received: received.append((frame[1], frame[6])) or [frame]
            air.wait(85)
            assert (MessageType.SEGMENT, 1) in received and air.merged(1) == 0 < air.heres[1].rounds


@pytest.mark.parametrize("released", [BEFORE_BURSTS], indirect=True)
class TestTheFlashOfFirmwareWithoutBursts:
    def test_its_lessons_are_undone_and_the_journal_of_both_replays(self, released: Path, tmp_path: Path) -> None:
        with Mixed(released, {0}, write_fleet(tmp_path / "fleet", 60, (0,)), tmp_path / "run") as air:
            air.wait(65)
            air.restart(0)
            air.wait(2)
            before = air.heres[0]
            air.programs = build_board(Path(__file__).with_name("undoing_app.c")), released
            air.old.clear()
            for _ in range(2):
                air.restart(0)
                air.wait(1)
                assert air.heres[0].rounds >= before.rounds > 0
                air.wait(9)
            air.old.add(0)
            air.restart(0)
            air.wait(2)
            assert (air.heres[0].samples, air.heres[0].trouble) == (before.samples - 2, 0)
            rounds = [len(list(air.reports(board))) for board in (0, 1)]
        boards = replay(FleetFolder.read(tmp_path / "run"))
        assert [(board.difference, board.gaps, board.rounds) for board in boards] == [(None, [], n) for n in rounds]

    def test_it_refuses_bursts_and_the_new_program_keeps_its_samples(self, released: Path, tmp_path: Path) -> None:
        file = write_fleet(tmp_path / "fleet", 40, (0,))
        with Mixed(released, {0}, file, tmp_path / "run") as air:
            air.wait(45)
            air.restart(0)
            air.wait(2)
            before = air.heres.pop(0)
            bursts = build_fleet_image(load_fleet(file, ["model.bursts=true"]), scaling=scaling_of(air.image))
            air.restart(0, image=bursts)
            said = [event.values[0] for event in air.run(air.ms + 2000) if event.kind == "T"]
            assert 0 not in air.heres and any("experiment image" in line for line in said), said
            air.old.clear()
            air.restart(0)
            air.wait(2)
            assert air.heres[0].samples == before.samples >= 6


def test_an_upgraded_board_forgets_only_its_earlier_lessons_at_a_request_that_older_firmware_stored(
    tmp_path: Path,
) -> None:
    def press(board: int, keys: bytes) -> None:
        for key in keys:
            air.type_keys(air.boards[board], bytes([key]))
        air.wait(65)

    app = Path(__file__).parents[1] / "keyed_app.c"
    older = build_released(BEFORE_EXPOSURE, tmp_path, app)
    file = write_fleet(tmp_path / "fleet", 20, (), boards=3)
    file.write_text(file.read_text().replace('background = "quiet"', ""))
    air = Mixed(older, {0, 1, 2}, file, tmp_path / "run", *MEANS, "model.teachers=1")
    air.programs = build_board(app), older
    with air:
        air.wait(5)
        press(0, b"00")
        press(2, b"000111")
        air.stop(air.boards[2])
        press(1, b"f")
        air.old.clear()
        air.restart(0)
        air.restart(1)
        air.unheard.update({(0, 2), (2, 0), (1, 2), (2, 1)})
        air.start(air.boards[2])
        air.wait(5)
        press(2, b"0011")
        assert air.heres[2].samples == 10
        air.unheard.clear()
        air.wait(130)
        assert air.heres[2].samples == 4 and len(air.solutions()) == 1
        air.restart(2)
        press(1, b"f")
        assert [air.heres[board].samples for board in range(3)] == [2, 0, 0]
        assert [here.trouble & ~Trouble.SENSOR for here in air.heres.values()] == [0, 0, 0]


def test_examples_of_older_firmware_survive_damage_and_end_with_each_sample_once(
    released: Path, tmp_path: Path
) -> None:
    file = write_fleet(tmp_path / "fleet", 80, labelled=(0,), boards=3)
    file.write_text(EXAMPLES + "keep = 12")  # The store is full, so a doubled sample would push another out.
    with Mixed(released, {0, 1, 2}, file, tmp_path / "run") as air:
        air.wait(85)  # board 0 gets 12 lessons
        solutions = air.solutions()
        air.stop(air.boards[0])
        air.damage(1, entry=3)
        air.old.clear()
        air.restart(2, erased=True)
        air.start(air.boards[1])
        air.wait(65)
        assert [air.heres[board].samples for board in (1, 2)] == [11, 11]
        assert air.heres[1].trouble & Trouble.DAMAGED
        air.stop(air.boards[2])
        air.start(air.boards[0])
        air.wait(30)
        air.start(air.boards[2])
        air.wait(65)
        assert [(here.samples, here.trouble & Trouble.NONSENSE) for here in air.heres.values()] == [(12, 0)] * 3
        assert air.solutions() == solutions


@pytest.mark.parametrize(
    "released",
    [
        BEFORE_CHECKSUMS,
        *(
            pytest.param(older, marks=pytest.mark.slow)
            for older in ("18049c45", "d5b42ebf", "3e352fd4", "cc8d4d27", "91e00c30", BEFORE_BURSTS, "b40e1d6f")
        ),
    ],
    indirect=True,
)
@pytest.mark.parametrize("learner", ["network", "examples"])
def test_a_fleet_that_is_upgraded_at_once_keeps_its_samples(released: Path, learner: str, tmp_path: Path) -> None:
    file = write_fleet(tmp_path / "fleet", 80, labelled=(0,))
    if learner == "examples":
        file.write_text(EXAMPLES + "keep = 8")  # The 12 lessons leave gaps in the ledger.
    with Mixed(released, {0, 1}, file, tmp_path / "run") as air:
        air.wait(85)
        for board in 0, 1:
            air.restart(board)
        air.wait(2)
        before = [air.heres[board].samples for board in (0, 1)]
        air.old.clear()
        air.heres.clear()
        for board in 0, 1:
            air.restart(board)
        air.wait(2)
        assert [air.heres[board].samples for board in (0, 1)] == before and before[0] >= 8
        assert [here.trouble & ~(Trouble.FULL | Trouble.ONE_CLASS) for here in air.heres.values()] == [0, 0]
