"""Read a trial's traces, build its image, and check that the boards can run both."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

from gossamer.experiment.free_memory import wifi_block_bytes
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.esp_idf.board_notes import describe_boards
from gossamer.fleet.firmware.application.checks import Application
from gossamer.fleet.firmware.cautions import cautions
from gossamer.fleet.firmware.receivers import check_receivers
from gossamer.fleet.folder.folder import check_boards
from gossamer.fleet.image.image import scaling_of
from gossamer.fleet.image.memory import check_backbone, check_fit
from gossamer.fleet.image.recordings import Recordings, read_recordings
from gossamer.fleet.scoring.machines.notices import teach_run
from gossamer.fleet.scoring.results_wait import after_lessons
from gossamer.fleet.traces.by_row import takes_rows
from gossamer.fleet.traces.playing import idle_trace
from gossamer.fleet.traces.rows import NOBODY
from gossamer.fleet.traces.targets import check_lessons
from gossamer.fleet.traces.trace import Trace
from gossamer.fleet.trial.request import TryRequest
from gossamer.fleet.trial.sketches import is_of_sketch, tests_follow_lessons
from gossamer.fleet.weights.recorded_lessons import IDLE_APP, lesson_warnings
from gossamer.fleet.weights.starting import describe_start, image_of
from gossamer.runs.judging.boards import require_fit
from gossamer.util.details import Detail
from gossamer.util.obstacle import Obstacle

_NOT_TUNED: Final = (
    "note: boards do not tune how hard a burst trains, because the fleet sets {}; for automatic tuning of the rate, "
    "the steps and the weight decay, leave that out"
)


def read_scene(
    request: TryRequest, fleet: Fleet, say: Callable[[str], None]
) -> tuple[Path, bytes, list[Trace], bool, list[Obstacle], Application]:
    """Return the application, the image, each board's trace, whether those are synthetic, and what boards cannot do.

    The last item is what was read of the application. Raises GossamerError.
    """
    app = request.app or fleet.path.parent / "main"
    if request.app is None and not app.exists():
        taken = "rows" if takes_rows(fleet.own.front) else "signal"
        line = f"there is no folder {app}, so the boards run an application that only takes the {taken}"
        say(Detail(line) if is_of_sketch(fleet) else line)
        app = IDLE_APP
    application = Application.read(fleet, app)
    obstacles = _announce(application.obstacles(), request, fleet, say)
    check_backbone(fleet)
    if request.idle_boards is not None and fleet.own.front.definition.scaling() is not None:
        read = Recordings({}, {})  # Neither the boards nor the scaling need any.
    else:
        read = read_recordings(fleet, request.traces, say)
    image = image_of(fleet, read, say=say)
    if request.idle_boards is None:
        traces = teach_run(fleet, list(read.values()), say)
    else:
        traces = [idle_trace(str(number), fleet) for number in range(request.idle_boards)]
    if tests_follow_lessons(fleet, app) and (in_order := after_lessons(traces)):
        say("the traces without lessons are played after the boards have learned from the others")
        traces = in_order
    check_boards(fleet, len(traces))
    check_lessons(fleet, traces, scaling_of(image))
    untaught = _count_untaught(fleet, traces)
    check_receivers(fleet, len(traces) - untaught)
    for line in *describe_start(fleet), *lesson_warnings(fleet, request.traces):
        say(line)
    if fleet.own.features:  # Only fleets of rows need this module, which is slow to import.
        from gossamer.fleet.firmware.build import check_kept_scaling

        for line in check_kept_scaling(fleet):
            say(line)
    fit = check_fit(fleet, image, len(traces), wifi_block_bytes(fleet.own.trial.measured))
    say(fit.report())
    if request.accepted is not None:
        require_fit(fleet.name, fit.obstacles(), request.accepted)
    obstacles += _announce(application.obstacles_beside(image), request, fleet, say)
    for line in cautions(fleet, image, len(traces), untaught):
        say(line)
    if fleet.tuning_obstacles:
        say(Detail(_NOT_TUNED.format(", ".join(fleet.tuning_obstacles))))
    for line in describe_boards(fleet, app):
        say(line)
    is_synthetic = read.is_synthetic and request.idle_boards is None
    return app, image, traces, is_synthetic, [*obstacles, *fit.obstacles()], application


def _announce(found: list[Obstacle], request: TryRequest, fleet: Fleet, say: Callable[[str], None]) -> list[Obstacle]:
    """Warn of findings and return them. With `--check-boards`, raises UnfitError unless they are accepted."""
    if request.accepted is not None:
        require_fit(fleet.name, found, request.accepted)
        return found
    for obstacle in found:
        if not obstacle.is_unchecked:
            say(f"warning: {obstacle.message}")
    return found


def _count_untaught(fleet: Fleet, traces: Sequence[Trace]) -> int:
    """Return how many boards have no samples. If no trace has a label, the application may teach any of them."""
    count = sum(bool((trace.said == NOBODY).all()) for trace in traces)
    return count if count < len(traces) and fleet.own.background is None else 0
