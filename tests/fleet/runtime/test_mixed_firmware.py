"""Boards with the firmware of a release work beside boards with this one, and this one takes over their flash."""

from __future__ import annotations

import statistics
import struct
import zlib
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path

import numpy as np
import pytest

from gossamer.fleet._config.fleet import load_fleet
from gossamer.fleet._folder.folder import FleetFolder
from gossamer.fleet._image.image import build_fleet_image, scaling_of
from gossamer.fleet._image.recordings import read_recordings
from gossamer.fleet._protocol.messages import Line
from gossamer.fleet._protocol.owner import Here
from gossamer.fleet._replay.replay import replay
from gossamer.fleet._twin.boards import Air, build_board
from gossamer.fleet._weights.recorded_lessons import IDLE_APP
from gossamer.native import executable
from gossamer.spec._spotting import UNKNOWN
from gossamer.spec.constants import HEADER_BYTES, MessageType, Note, Trouble
from gossamer.spec.messages import Metrics
from tests.archives import unpack
from tests.compatibility.releases import RELEASED, archive_of
from tests.fleet.bursts.test_bursts_boards import MEANS
from tests.fleet.sensors import APP, KEY, notes_of, parts_of, write_fleet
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
ENTRY_RECORD = bytes([16, 1])  # its kind and format


def is_intact(record: bytes) -> bool:
    return zlib.crc32(record[:4] + record[8:]) == int.from_bytes(record[4:8], "little")


BEFORE_ROUTES = "b40e1d6f"  # This is 0.10.3, whose greetings carry no routes.
BEFORE_OUTLINES = "dfd4dec9"  # This is 0.11.1.
BEFORE_SUBSTITUTES = "d831f449"  # This is 0.12.0.
BEFORE_TURNS = "983c9448"  # This is 0.15.0.
BEFORE_REQUESTS = "44e4f938"  # This is 0.20.0.
BEFORE_EXPOSURE = "52be21fd"  # This is 0.23.0.


@pytest.fixture(
    scope="module",
    params=[
        *(
            pytest.param(older, marks=pytest.mark.slow(group=older))
            for older in ("13c47dc", "18049c45", "d5b42ebf", "3e352fd4", "cc8d4d27", "91e00c30", "9aa2413c")
        ),
        BEFORE_ROUTES,
        RELEASED[-1],
    ],
)
def released(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Path:
    return build_released(request.param, tmp_path_factory.mktemp("released"), APP)


def build_released(commit: str, folder: Path, app: Path) -> Path:
    with archive_of(commit, "firmware") as archive:
        unpack(archive, folder)
    firmware = folder / "firmware"
    portable = firmware / "port/esp_idf/components/gossamer_node/portable"
    sources = [path for room in ("core", "fleet", "port/pc") for path in sorted((firmware / room).glob("*.c"))]
    rooms = ("core", "fleet", "fleet/include", "port/bare", "port/pc", "port/pc/include")
    flags = ["-O0", "-D_DEFAULT_SOURCE", "-pthread", f"-I{portable}", *(f"-I{firmware / room}" for room in rooms)]
    sources = [path for path in sources if not path.name.startswith("gs_q8")]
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


def test_networks_hear_each_other_across_restarts_a_replacement_and_an_upgrade(released: Path, tmp_path: Path) -> None:
    with Mixed(released, {1}, write_fleet(tmp_path / "fleet", 470, (0, 1), lessons=80), tmp_path / "run") as air:
        for change in (
            lambda: None,
            lambda: air.restart(1),  # it gets a RESUME that it does not know
            lambda: air.restart(0, erased=True),
            lambda: (air.old.clear(), air.restart(1)),
        ):
            change()
            air.wait(70)
            before = [air.merged(0), air.merged(1)]
            air.wait(45)
            assert air.merged(0) > before[0] and air.merged(1) > before[1]
            assert [here.trouble for here in air.heres.values()] == [0, 0]


@pytest.mark.parametrize("released", [BEFORE_ROUTES, RELEASED[-1]], indirect=True)
@pytest.mark.parametrize("old", [{0, 2}, {1}], ids=["old-new-old", "new-old-new"])
class TestBesideRecentReleases:
    @pytest.mark.parametrize("options", [MEANS, ("model.bursts=true",)], ids=["means", "hidden"])
    def test_two_teachers_share_a_burst_and_a_listener_fetches_its_result(
        self, released: Path, old: set[int], options: tuple[str, ...], tmp_path: Path
    ) -> None:
        file = write_fleet(tmp_path / "fleet", 100, (0, 1), boards=3, lessons=4)
        with Mixed(released, old, file, tmp_path / "run", *options) as air:
            air.step_ms = 100
            air.fate = lambda frame: [] if {frame[4], frame[6]} == {0, 2} else [frame]  # Only unlike boards talk.
            windows = [event for event in air.run(150_000) if event.kind == Line.WINDOW and event.board == 2]
            assert air.merged(0) > 0 and air.merged(1) > 0
            assert [here.trouble for here in air.heres.values()] == [0, 0, 0]
            assert len(air.solutions()) == 1 and notes_of(air.boards[2].folder, Note.ADOPT)
        shaken_ms = [window.ms for window in windows if window.label == 1 and window.ms > 90_000]
        assert shaken_ms and all(93_000 < ms < 95_000 for ms in shaken_ms)
        assert [board.difference for board in replay(FleetFolder.read(tmp_path / "run"))] == [None] * 3

    def test_with_links_the_board_between_two_teachers_merges_their_weights(
        self, released: Path, old: set[int], tmp_path: Path
    ) -> None:
        file = write_fleet(tmp_path / "fleet", 60, (0, 2), boards=3, lessons=4)
        with Mixed(released, old, file, tmp_path / "run", "model.bursts=true", "fleet.links=[[0, 1], [1, 2]]") as air:
            air.step_ms = 100
            air.wait(110)
            assert all(air.merged(board) > 0 for board in range(3)) and len(air.solutions()) == 1
            assert [here.trouble for here in air.heres.values()] == [0, 0, 0]

    def test_the_distance_to_a_teacher_grows_with_each_board(
        self, released: Path, old: set[int], tmp_path: Path
    ) -> None:
        """A board that did not understand TEACHERS would take its neighbour for a teacher, and tell the distance 1."""
        distances = {}

        def carry(frame: bytes) -> list[bytes]:
            if frame[1] == MessageType.TEACHERS:
                distances[frame[4]] = frame[HEADER_BYTES + 3]  # of the class "shaken"
            return [frame]

        file = write_fleet(tmp_path / "fleet", 60, (0,), boards=3)
        with Mixed(released, old, file, tmp_path / "run", "fleet.links=[[0, 1], [1, 2]]") as air:
            air.fate = carry
            air.wait(60)
            assert distances == {0: 0, 1: 1, 2: 2} and air.merged(2) > 0
            assert [here.trouble for here in air.heres.values()] == [0, 0, 0]

    def test_a_shared_output_is_switched_through_another_board(
        self, released: Path, old: set[int], tmp_path: Path
    ) -> None:
        file = write_fleet(tmp_path / "fleet", 60, (0,), boards=3, lessons=4)
        noise = np.random.default_rng(1).normal(0, 20, 3000)
        still = "ms,z\n" + "".join(f"{20 * row},{value:.0f}\n" for row, value in enumerate(noise))
        for board in 1, 2:
            (file.parent / f"traces/{board}.csv").write_text(still)
        file.write_text(EXAMPLES + 'background = "quiet"\nactions = [{ pin = 4, toggle = "shaken", shared = true }]')
        with Mixed(released, old, file, tmp_path / "run") as air:
            air.step_ms = 50
            air.fate = lambda frame: [] if {frame[4], frame[6]} == {0, 2} else [frame]
            air.wait(26)
            events = list(air.run(56_000))
            assert [here.trouble for here in air.heres.values()] == [0, 0, 0]
        hearers = [event.board for event in events if event.kind == Line.WINDOW and event.reported == 1]
        assert set(hearers) == {0} and len(hearers) >= 5  # There are five shakes.
        pins = [event for event in events if event.kind == Line.PIN]
        levels = [[event.is_on for event in pins if event.board == board] for board in range(3)]
        assert levels[0] == levels[1] == levels[2] and len(levels[0]) == len(hearers)
        assert all(before != after for before, after in pairwise(levels[0]))


@pytest.mark.parametrize("released", [BEFORE_TURNS], indirect=True)
def test_six_teachers_take_turns_only_once_the_older_ones_are_updated(released: Path, tmp_path: Path) -> None:
    def note(frame: bytes) -> list[bytes]:
        if frame[1] == MessageType.SEGMENT:
            receivers.add(int.from_bytes(frame[6:8], "little"))
        return [frame]

    def agree() -> bool:
        """Unlabelled windows start further bursts, so wait for a pause between them."""
        return any(air.wait(5) or len(air.solutions()) == 1 for _ in range(12))

    receivers: set[int] = set()
    file = write_fleet(tmp_path / "fleet", 220, tuple(range(6)), boards=6, lessons=4)
    with Mixed(released, {1, 4}, file, tmp_path / "run", "model.bursts=true") as air:
        air.step_ms, air.fate = 100, note
        air.wait(60)
        assert agree() and receivers == set(range(6))
        assert [here.trouble for here in air.heres.values()] == [0] * 6
        samples = [air.heres[board].samples for board in range(6)]
        air.old.clear()
        for board in air.boards:
            air.stop(board)
        for board in air.boards:
            air.start(board)
        air.wait(2)
        assert all(air.heres[board].samples >= samples[board] for board in range(6))
        receivers.clear()
        air.programs = build_board(Path(__file__).with_name("undoing_app.c")), released
        air.restart(1)
        air.wait(30)
        assert agree() and receivers == {65534}
    assert [board.difference for board in replay(FleetFolder.read(tmp_path / "run"))] == [None] * 6


@pytest.mark.parametrize("released", [RELEASED[-1]], indirect=True)
def test_teachers_of_dpsgd_merge_whether_they_broadcast_or_not(released: Path, tmp_path: Path) -> None:
    file = write_fleet(tmp_path / "fleet", 220, tuple(range(4)), boards=4, lessons=4)
    with Mixed(released, {1, 2}, file, tmp_path / "run", "model.bursts=true", "policy.name=dpsgd") as air:
        air.step_ms = 100
        air.wait(60)
        assert any(air.wait(5) or len(air.solutions()) == 1 for _ in range(12))
        assert [here.trouble for here in air.heres.values()] == [0] * 4
        for board in range(4):
            assert statistics.median(report.words["messages_merged"] for report in air.reports(board)) == 3
    assert [board.difference for board in replay(FleetFolder.read(tmp_path / "run"))] == [None] * 4


@pytest.mark.parametrize("released", ["9aa2413c"], indirect=True)
class TestBesideTheLastFirmwareWithoutRelays:
    def test_an_older_teacher_is_relayed_to_an_older_listener(self, released: Path, tmp_path: Path) -> None:
        with Mixed(released, {0, 2}, write_fleet(tmp_path / "fleet", 80, (0,), boards=3), tmp_path / "run") as air:
            air.fate = lambda frame: [] if {frame[4], frame[6]} == {0, 2} else [frame]
            air.wait(80)
            assert air.merged(2) > 0 and air.merged(0) == 0
            assert [here.trouble for here in air.heres.values()] == [0, 0, 0]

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


@pytest.mark.parametrize("commit", [BEFORE_SUBSTITUTES, pytest.param(BEFORE_OUTLINES, marks=pytest.mark.slow)])
def test_an_upgraded_board_carries_out_the_undo_of_an_older_one_from_outlines(commit: str, tmp_path: Path) -> None:
    def press(board: int, keys: bytes) -> None:
        for key in keys:
            air.type_keys(air.boards[board], bytes([key]))
            air.wait(1)
        air.wait(70)

    def answers() -> list[str]:
        for board in air.boards[1:]:
            air.type_keys(board, b"?")
        return [event.text[-1] for event in air.run(air.ms + 1000) if event.kind == Line.TEXT]

    def upgrade(board: int) -> None:
        air.old.remove(board)
        air.restart(board)
        air.wait(70)

    app = Path(__file__).parents[1] / "keyed_app.c"
    older = build_released(commit, tmp_path, app)
    file = write_fleet(tmp_path / "fleet", 20, (), boards=3)
    file.write_text(file.read_text().replace('background = "quiet"', ""))
    with Mixed(older, {0, 1, 2}, file, tmp_path / "run", "model.bursts=true") as air:
        air.programs, air.step_ms = (build_board(app), older), 250
        air.wait(5)
        press(0, b"01" * 8)
        upgrade(2)
        upgrade(0)
        air.stop(air.boards[0])
        press(1, b"w" * 24)
        assert answers() == ["1", "1"] or commit == BEFORE_OUTLINES  # That release spares the absent class.
        press(1, b"u" * 24)
        assert answers() == ["0", "0"]
        assert [here.trouble & ~Trouble.SENSOR for here in air.heres.values()] == [0, 0, 0]
    assert notes_of(air.boards[2].folder, Note.ABSENT)
    assert bool(notes_of(air.boards[1].folder, Note.ABSENT)) == (commit == BEFORE_SUBSTITUTES)
    assert [board.difference for board in replay(FleetFolder.read(tmp_path / "run"))] == [None] * 3


def test_an_older_board_that_cannot_be_told_to_forget_is_named_and_keeps_its_later_lessons(tmp_path: Path) -> None:
    def press(board: int, keys: bytes) -> list[str]:
        for key in keys:
            air.type_keys(air.boards[board], bytes([key]))
        return [event.text for event in air.run(air.ms + 65_000) if event.kind == Line.TEXT]

    app = Path(__file__).parents[1] / "keyed_app.c"
    older = build_released(BEFORE_REQUESTS, tmp_path, app)
    file = write_fleet(tmp_path / "fleet", 20, (), boards=3)
    file.write_text(file.read_text().replace('background = "quiet"', ""))
    air = Mixed(older, {2}, file, tmp_path / "run", *MEANS, "model.teachers=1")
    air.programs = build_board(app), older
    with air:
        air.wait(5)
        press(0, b"00")
        press(2, b"000111")
        assert mentions(press(1, b"f"), "board 2 may keep some lessons", "older firmware")
        assert air.heres[2].samples == 3
        press(2, b"11")
        air.old.clear()
        air.restart(2)
        air.wait(65)
        assert air.heres[2].samples == 5
        air.old.add(1)  # It passes on only the tallies, and must read the flash with the request.
        air.restart(1)
        air.fate = lambda frame: [] if {frame[4], frame[6]} == {0, 2} else [frame]
        air.unheard.update({(0, 2), (2, 0)})
        press(0, b"f")
        assert [air.heres[board].samples for board in range(3)] == [2, 0, 0] and len(air.solutions()) == 1
        assert [here.trouble & ~Trouble.SENSOR for here in air.heres.values()] == [0, 0, 0]


def test_an_upgraded_board_forgets_only_its_earlier_lessons_at_the_request_of_older_firmware(tmp_path: Path) -> None:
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
        air.old.remove(2)
        air.unheard.update({(0, 2), (2, 0), (1, 2), (2, 1)})
        air.start(air.boards[2])
        air.wait(5)
        press(2, b"0011")
        assert air.heres[2].samples == 10
        air.unheard.clear()
        air.wait(130)
        assert air.heres[2].samples == 4 and len(air.solutions()) == 1
        air.old.add(2)  # The older firmware passes over the new record.
        air.restart(2)
        air.wait(65)
        assert air.heres[2].samples == 4
        air.old.remove(2)
        air.restart(2)
        press(1, b"f")
        assert [air.heres[board].samples for board in range(3)] == [2, 0, 0]
        assert [here.trouble & ~Trouble.SENSOR for here in air.heres.values()] == [0, 0, 0]


def test_a_board_that_trains_harder_learns_with_one_of_0_12_0(tmp_path: Path) -> None:
    app = Path(__file__).parents[1] / "keyed_app.c"
    older = build_released(BEFORE_SUBSTITUTES, tmp_path, app)
    file = write_fleet(tmp_path / "fleet", 20, ())
    file.write_text(file.read_text().replace('background = "quiet"', ""))
    air = Mixed(older, {0}, file, tmp_path / "run", "model.bursts=true", "fleet.keep=200")
    air.programs, air.step_ms = (build_board(app), older), 250
    with air:
        air.wait(5)
        for _ in range(35):
            for board, key in zip(air.boards, (b"0", b"1"), strict=True):
                air.type_keys(board, key)
            air.wait(1)
        air.wait(70)
        for board in air.boards:
            air.type_keys(board, b"?")
        assert [event.text[-1] for event in air.run(air.ms + 1000) if event.kind == Line.TEXT] == ["0", "0"]
    lengths = [len(notes_of(board.folder, Note.ROUND)[-1]) for board in air.boards]
    assert lengths == [64, 76]  # Only the new board has adapted its plan.
    replayed = replay(FleetFolder.read(tmp_path / "run"))
    assert [board.difference for board in replayed] == [None] * 2
    assert replayed[0].weights.tobytes() == replayed[1].weights.tobytes()


def test_examples_agree_across_restarts_a_renamed_class_and_an_upgrade(released: Path, tmp_path: Path) -> None:
    file = write_fleet(tmp_path / "fleet", 80, labelled=(0, 1), boards=3)
    file.write_text(EXAMPLES)
    with Mixed(released, {1, 2}, file, tmp_path / "run") as air:
        air.wait(30)
        air.old.remove(1)
        for number in range(3):
            air.restart(number)
        air.wait(65)
        counts = {here.samples for here in air.heres.values()}
        assert counts == {24} and len(air.solutions()) == 1
        renamed = load_fleet(file, ['fleet.classes=["quiet", "bell", "spare"]'])
        for number in range(3):
            air.restart(number, erased=number == 2, image=build_fleet_image(renamed, scaling=scaling_of(air.image)))
        air.wait(65)
        assert len({here.samples for here in air.heres.values()}) == 1
        assert not any(here.trouble & Trouble.NONSENSE for here in air.heres.values())


def test_older_firmware_passes_an_undo_on_and_reads_the_flash_after_it(released: Path, tmp_path: Path) -> None:
    file = write_fleet(tmp_path / "fleet", 80, labelled=(0,), boards=3)
    file.write_text(EXAMPLES)
    with Mixed(released, {1, 2}, file, tmp_path / "run") as air:
        air.wait(85)  # board 0 gets 12 lessons
        air.programs = build_board(Path(__file__).with_name("undoing_app.c")), released
        air.stop(air.boards[2])
        air.restart(0)
        air.wait(10)
        air.old.add(0)
        air.restart(0)
        air.start(air.boards[2])
        air.wait(65)
        assert [(here.samples, here.trouble & Trouble.NONSENSE) for here in air.heres.values()] == [(11, 0)] * 3
        assert len(air.solutions()) == 1
        air.old.clear()
        air.restart(2)  # Its flash has a removal, but no checksums.
        air.wait(5)
        assert (air.heres[2].samples, air.heres[2].trouble & Trouble.DAMAGED) == (11, 0)


def test_older_firmware_takes_the_copies_of_a_damaged_board_and_ends_with_each_sample_once(
    released: Path, tmp_path: Path
) -> None:
    file = write_fleet(tmp_path / "fleet", 80, labelled=(0,), boards=3)
    file.write_text(EXAMPLES + "keep = 12")  # The store is full, so a doubled sample would push another out.
    with Mixed(released, {0, 1, 2}, file, tmp_path / "run") as air:
        air.wait(85)  # board 0 gets 12 lessons
        solutions = air.solutions()
        air.stop(air.boards[0])
        air.damage(1, entry=3)
        air.old.remove(1)
        air.restart(2, erased=True)
        air.start(air.boards[1])
        air.wait(65)
        assert [air.heres[board].samples for board in (1, 2)] == [11, 11]
        assert air.heres[1].trouble & Trouble.DAMAGED
        air.stop(air.boards[2])  # Two older boards would give each other both the originals and the copies.
        air.start(air.boards[0])
        air.wait(30)
        air.start(air.boards[2])
        air.wait(65)
        assert [(here.samples, here.trouble & Trouble.NONSENSE) for here in air.heres.values()] == [(12, 0)] * 3
        assert air.solutions() == solutions
        air.old.add(1)
        air.restart(1)  # The older firmware must not misread the records of the recovery.
        air.wait(65)
        assert [here.samples for here in air.heres.values()] == [12] * 3


class MixedRows(Mixed):
    """Play the tables of a fleet of rows."""

    @staticmethod
    def parts_of(file: Path, folder: Path, *overrides: str) -> tuple:
        fleet = load_fleet(file, overrides)
        traces = list(read_recordings(fleet, None, print).values())
        folder.mkdir()
        image = FleetFolder.write(folder, fleet, build_fleet_image(fleet), len(traces)).image
        return build_board(IDLE_APP), image, KEY, traces, folder


@pytest.fixture(scope="module")
def before_regions(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return build_released("d831f449", tmp_path_factory.mktemp("released"), next(IDLE_APP.glob("*.c")))


@pytest.mark.parametrize("model", ["bursts = true", 'kind = "examples"'])
def test_regions_trouble_no_older_board_and_reach_it_after_its_upgrade(before_regions, model, tmp_path):
    (tmp_path / "traces").mkdir()
    for name, places in ("0", [0]), ("1", [10]), ("test", [11, 60]):
        rows = "".join(f"-1.{n},{b},low\n1.{n},{b},high\n" for b in places for n in range(5))
        (tmp_path / f"traces/{name}.csv").write_text("a,b,label\n" + rows)
    file = tmp_path / "fleet.toml"
    file.write_text(
        f'name = "rows"\n[model]\n{model}\n[fleet]\nclasses = ["low", "high"]\nfeatures = 2\nranges = [[-3, 3]]\n'
        'unknown_beyond = 4\ntraces = { test_file = "test.csv", untaught = 1 }'
    )
    with MixedRows(before_regions, {0}, file, tmp_path / "run") as air:
        air.wait(35)
        assert [here.trouble for here in air.heres.values()] == [0, 0, 0]
        samples = air.heres[1].samples
        air.old = {1}
        air.restart(1)
        air.restart(0)
        events = list(air.run(130_000))
        assert (air.heres[1].samples, air.heres[1].trouble) == (samples, 0)
    labels = [event.label for event in events if event.kind == Line.WINDOW and event.board == 0]
    assert labels.count(0) >= 5 and labels.count(1) >= 5 and labels.count(UNKNOWN) >= 10
    assert [board.difference for board in replay(FleetFolder.read(tmp_path / "run"))] == [None] * 3
