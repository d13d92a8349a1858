"""Read and build all that a trial's boards need before they start."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Final

from gossamer.errors import RunError, need_linux
from gossamer.experiment.origins import emulated_obstacles
from gossamer.fleet.broker.questions import Teacher
from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.fleet.firmware.application.checks import Application
from gossamer.fleet.image.front import front_sources
from gossamer.fleet.image.rules import rules_sources
from gossamer.fleet.image.voters import describe_asking
from gossamer.fleet.protocol.numbers import derived_ids
from gossamer.fleet.traces.trace import Trace
from gossamer.fleet.trial.asking import load_teacher
from gossamer.fleet.trial.judging import check_fleet
from gossamer.fleet.trial.measured import slow_radio_obstacles
from gossamer.fleet.trial.network import model_radio, radio_options, unheard_pairs
from gossamer.fleet.trial.request import TryRequest
from gossamer.fleet.trial.scene import read_scene
from gossamer.fleet.trial.sketches import derives_numbers
from gossamer.fleet.twin.boards import build_board
from gossamer.fleet.twin.heap import HeapRoom
from gossamer.fleet.twin.radio.espnow import RadioModel
from gossamer.fleet.weights.starting import check_output
from gossamer.native import BuildError
from gossamer.util.obstacle import Obstacle

if TYPE_CHECKING:  # Only the runs that use emulators import them.
    from gossamer.fleet.hardware.emulated.project import ChipProgram

_NOT_COMPARED: Final = (
    "warning: the application does not build for this PC (`gossamer fleet try` says why), so the chip's answers are "
    "not compared with the PC's; note that callbacks of esp_timer and FreeRTOS timers do not follow the traces' time"
)
_NOT_TIMED: Final = (
    "note: on emulated boards, the radio and the flash take no time, so results may differ from the PC's"
)
_SLOW_BACKBONE: Final = (
    "the emulator runs the backbone's vector instructions in software, which takes up to 20 s per window or step "
    "and board; --seconds and --trace shorten the run"
)


@dataclass(frozen=True)
class Setup:
    """What is read and built before the boards start."""

    fleet: Fleet
    app: Path
    image: bytes
    traces: list[Trace]
    is_synthetic: bool
    program: Path | None  # This is None if only ESP-IDF can build the application.
    chips: Sequence[ChipProgram]
    rules: Sequence[Path]
    radio: RadioModel | None
    unheard: set[tuple[int, int]]  # The air and the radio share this set.
    teacher: Teacher | None
    folder: Path
    ids: tuple[int, ...]  # The numbers of a sketch's boards. Those of other fleets have their positions.
    obstacles: Sequence[Obstacle]
    application: Application
    heap: HeapRoom | None  # The room for the application's allocations, if they are counted.


def prepare(request: TryRequest, say: Callable[[str], None]) -> Setup:
    """Read, check and build all that the boards need, before anything is deleted. Raises GossamerError."""
    if request.emulate:
        need_linux("--on emu", instead="leave the option out")
    fleet = load_fleet(request.file, request.overrides)
    if request.thresholds is not None:
        check_fleet(fleet, request.thresholds)
    chip_tools = None
    if request.chip:
        from gossamer.fleet.hardware.emulated.project import build_for_chip, find_chip_tools

        chip_tools = find_chip_tools()
    app, image, traces, is_synthetic, obstacles, application = read_scene(request, fleet, say)
    rules = rules_sources(fleet, image)
    chips = build_for_chip(chip_tools, fleet, app, image, len(traces), say) if chip_tools else ()
    try:
        kind = next(iter(fleet.own.board), None)
        program = build_board(app, (*rules, *front_sources(fleet.own.front)), kind=kind, image=image)
    except (BuildError, RunError) as error:
        if not chips or error.where != str(app):  # Another place means that this PC has no compiler.
            raise
        program = None
        say(_NOT_COMPARED)
    if request.emulate:
        from gossamer.fleet.trial.on_emulator import board_image

        rules += front_sources(fleet.own.front, for_chip=True)
        board_image(rules)
        if fleet.own.front.file is not None:
            say(_SLOW_BACKBONE)
    if (fleet.own.trial.timed or fleet.own.trial.measured) and (request.emulate or request.chip):
        say(_NOT_TIMED)
    unheard = unheard_pairs(fleet, len(traces), say)
    ids = derived_ids(len(traces)) if derives_numbers(fleet, app) else ()
    radio = model_radio(fleet, app, len(traces), unheard, ids)
    emulated = emulated_obstacles(fleet.own.trial.measured, "fleet.trial.measured")
    for obstacle in *emulated, *slow_radio_obstacles(fleet, radio, len(traces)):
        say(f"warning: {obstacle.message}")
        obstacles.append(obstacle)
    teacher, lines = load_teacher(request.teacher, fleet, image, radio_options(fleet, app))
    for line in lines or describe_asking(fleet, image, len(traces), app):
        say(line)
    kept = request.out or Path("runs") / f"{fleet.name}-try"
    check_output(fleet, kept)
    heap = None if request.chip else application.heap_room(image)  # The emulated chip has a real one.
    if heap is not None and request.accepted is not None and "ram" not in request.accepted:
        heap = heap._replace(refuses=True)
    return Setup(
        fleet,
        app,
        image,
        traces,
        is_synthetic,
        program,
        chips,
        rules,
        radio,
        unheard,
        teacher,
        kept,
        ids,
        obstacles,
        application,
        heap,
    )
