"""Write the files in which a project for a signal differs from one for rows."""

from __future__ import annotations

from pathlib import Path
from typing import Final

from gossamer.experiment import as_toml, as_toml_line
from gossamer.fleet.new.signals.planning import Plan
from gossamer.fleet.new.signals.sizing import front_of, size_of
from gossamer.fleet.new.signals.spacing import DEBOUNCE_WINDOWS, spacing_of
from gossamer.fleet.new.signals.traces import UNTAUGHT, write_traces
from gossamer.runs.workflow import write_ci

_CONFIDENCE_MIN: Final = 0.5
_README: Final = """\
# Boards that recognize a signal in an Arduino sketch

{origin} Held out: {method}. `data/{trace}` plays these to an untaught board. Rest without a `truth` is synthetic.

```console
$ gossamer fleet try fleet.toml                        # runs the boards' firmware on that trace
$ pytest                                               # fails if the untaught board gets worse
$ gossamer fleet build fleet.toml --package arduino    # writes a library with an example sketch
```

In the sketch, read your sensor in the units of the recordings. To teach all boards, move one, and send the name \
of its class in the serial monitor. To start again from more recordings, run `gossamer new NAME --from arduino FILE...`.

The library and the folder `out/` hold the fleet's secret key, and keep it out of git. They and the weights also hold \
an outline of each class. Gossamer's `SECURITY.md` says what that reveals.
"""
_TEST: Final = '''\
"""Run with `pytest`. Gossamer's docs/start/ci.md has more about testing fleets."""

from pathlib import Path

import gossamer

FLEET = Path(__file__).parents[1] / "fleet.toml"
MIN_ACCURACY = {accuracy:.2f}


def test_an_untaught_board_recognizes_the_held_out_recordings(tmp_path):
    untaught = gossamer.try_fleet(FLEET, out=tmp_path / "run").scores[-1]
    assert untaught.told == 0
    assert {share} >= MIN_ACCURACY
'''


def write_project(fleet_file: Path, plan: Plan, is_blank: bool, is_narrow: bool = False) -> None:
    """Write the traces, the README and a fleet file that does not name its weights yet. Raises OSError."""
    folder = fleet_file.parent
    write_fleet_file(fleet_file, plan, is_blank, is_narrow, write_traces(folder / "data", plan, is_blank))
    readme = _README.format(origin=plan.origin, method=plan.split.method, trace=UNTAUGHT)
    (folder / "README.md").write_text(readme, "utf-8", newline="\n")


def write_fleet_file(fleet_file: Path, plan: Plan, is_blank: bool, is_narrow: bool, scored_from_s: int = 0) -> None:
    """Write only the fleet file. Raises OSError."""
    lines = [
        "# Boards that recognize a signal, and teach each other. README.md has the steps.",
        f"name = {as_toml(fleet_file.parent.resolve().name)}",
        "\n[model]",
        *_model_lines(plan, is_blank, is_narrow),
        "\n[fleet]",
        *_fleet_lines(plan, is_blank, is_narrow),
        "\n[fleet.traces]",
        *_traces_lines(plan),
        f"scored_from_s = {scored_from_s} # the held-out recordings begin here\n",
    ]
    fleet_file.write_text("\n".join(lines), "utf-8", newline="\n")


def write_checks(fleet_file: Path, plan: Plan, accuracy: float) -> None:
    """Write the project's test and workflow, which fail below an accuracy. Raises OSError."""
    share = "untaught.found / untaught.events" if plan.has_events else "untaught.right / untaught.windows"
    test = _TEST.format(accuracy=accuracy, share=share)
    (fleet_file.parent / "tests/test_untaught.py").write_text(test, "utf-8", newline="\n")
    option = "--min-found" if plan.has_events else "--min-accuracy"
    write_ci(fleet_file.parent, fleet_file.name, f"{option} {accuracy:.2f}", has_chip_job=False)


def _model_lines(plan: Plan, is_blank: bool, is_narrow: bool) -> list[str]:
    if is_blank:
        return ["means = true # one dense layer, which needs only a few lessons per class"]
    layers = [front_of(plan).features, size_of(plan, is_narrow).hidden, len(plan.classes)]
    return [
        "bursts = true # after a lesson, the boards train the network together, with Gist and AdaStair",
        f"layers = {layers} # features, hidden units and classes",
    ]


def _fleet_lines(plan: Plan, is_blank: bool, is_narrow: bool) -> list[str]:
    sizes = f"channels = {len(plan.channels)}, rate_hz = {plan.rate_hz}, window = {plan.window}, step = {plan.step}"
    lines = [
        f"classes = {as_toml_line(plan.classes)} # the sketch teaches them by these names",
        f'front = {{ kind = "motion", {sizes}, pose = true }}',
        'scaling = "data" # the traces that `fleet try` plays',
        f"keep = {size_of(plan, is_narrow).keep} # samples that each board stores",
    ]
    if not plan.has_events:
        return [*lines, 'labels = "state" # every window gets an answer']
    lines += ['labels = "event" # one answer per event', f"background = {as_toml(plan.rest)} # it is never reported"]
    debounce_s = DEBOUNCE_WINDOWS * plan.window / plan.rate_hz
    if is_blank:
        return [*lines, f"debounce_s = {debounce_s:.3g} # the same class again within this time is the same event"]
    return [
        *lines,
        f"spacing_s = {spacing_of(plan) / plan.rate_hz:.3g} # between events; raise it if one gesture gets two answers",
        f"debounce_s = {debounce_s:.3g} # within this time after an event, only a confident one is reported",
        f"unknown_below = {_CONFIDENCE_MIN} # raise it for fewer false alarms",
    ]


def _traces_lines(plan: Plan) -> list[str]:
    sensor = plan.sensor
    lines = [
        f"channels = {as_toml_line(plan.channels)} # in the order in which the sketch passes them",
        f"counts_per_unit = {sensor.counts_per_unit.tolist()} # they convert the sketch's floats; do not change",
    ]
    if sensor.steady:
        lines += [
            f"steady_channels = {sensor.steady} # the library checks the unit by their magnitude",
            f"steady_magnitude = {sensor.magnitude:.3g}",
        ]
    return lines
