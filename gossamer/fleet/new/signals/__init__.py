"""Turn recordings of a signal into a project of the starter `arduino` (docs/fleets/traces.md).

The main steps are `reading`, `planning`, `training`, `preview` and `writing`. `gossamer.cli.new_signals` drives
those after the plan.

Files without a clear clock count as recordings by their repetitions, their smoothness and the names of their axes.
Postures stay rows if boards learn their windows badly. `--as events` also accepts very short pauses between gestures.
Synthetic rest in all orientations is added, unless other classes are postures. Test gestures from a log are played with
their recorded pauses. With recorded rest, more than ten false alarms an hour get a warning.
"""

from gossamer.fleet.new.signals.planning import Plan, make_plan
from gossamer.fleet.new.signals.preview import Preview, preview
from gossamer.fleet.new.signals.reading import read_signals
from gossamer.fleet.new.signals.recordings import Request, Signals
from gossamer.fleet.new.signals.rehearsed import rehearsed_windows
from gossamer.fleet.new.signals.spacing import quickest_repeat, spacing_of
from gossamer.fleet.new.signals.spares import add_spares
from gossamer.fleet.new.signals.traces import UNTAUGHT, Stretch, write_trace
from gossamer.fleet.new.signals.training import (
    Background,
    event_samples,
    flat_weights,
    inputs_of,
    train_events,
    train_states,
)
from gossamer.fleet.new.signals.validation import Trial, compare_networks
from gossamer.fleet.new.signals.writing import write_checks, write_project

__all__ = [
    "UNTAUGHT",
    "Plan",
    "Preview",
    "Request",
    "Signals",
    "Stretch",
    "add_spares",
    "flat_weights",
    "inputs_of",
    "make_plan",
    "preview",
    "read_signals",
    "rehearsed_windows",
    "train_events",
    "train_states",
    "Background",
    "Trial",
    "quickest_repeat",
    "spacing_of",
    "compare_networks",
    "event_samples",
    "write_checks",
    "write_project",
    "write_trace",
]
