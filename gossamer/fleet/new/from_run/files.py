"""Write the fleet file, the README and the checks of a project that comes from a run."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from gossamer.experiment import as_toml, dump
from gossamer.fleet.new.tables import write_min_accuracy
from gossamer.runs.workflow import write_ci

_COMMENTS: Final = {
    "weights": "the run's layers, scaling and weights",
    "bursts": "boards train after lessons, for as many rounds as their samples need",
    "burst_rounds": "the run's rounds, because its schedule needs more than the shortest burst has",
    "broadcast": "each message goes to the peer that the policy names; without this, many teachers take turns",
    "classes": "the application teaches them by these names",
    "target": "the number that boards answer with",
    "unknown_beyond": "standard deviations from the samples' mean; rows beyond it need lessons",
    "features": "in the order in which the application passes them",
    "ranges": "these scale the features as the run did",
    "scaling": "the traces that `fleet try` plays",
    "keep": "samples that each board stores",
    "held_out": "the fraction of them that a board holds out for validation",
    "untaught": "an extra board without lessons, which learns only from the others",
    "counts_per_unit": "they convert the readings to 16 bits; do not change",
    "scored_from_s": "the test samples begin here",
}
_README: Final = """\
# Boards that continue the run `{run}`

`gossamer new` made this fleet from that run, which it no longer needs. `fleet.toml` has the run's policy and \
schedule. {start} `data/` has the samples that each board is taught in a trial, and those on which the boards are \
tested.

```console
$ gossamer fleet try fleet.toml                        # runs the boards' firmware on those samples
$ gossamer fleet build fleet.toml --package arduino    # writes a library with an example sketch
$ gossamer fleet build fleet.toml                      # writes the partitions for an ESP-IDF project
```

Real boards get none of `data/`, and learn from the lessons that you give them. Gossamer's `docs/fleets/rows.md` has \
the details.

The library and the folder `out/` hold the fleet's secret key, and keep it out of git. They and the weights also hold \
an outline of each class. Gossamer's `SECURITY.md` says what that reveals.
"""
_TEST: Final = '''\
"""Run with `pytest`. Gossamer's docs/start/ci.md has more about testing fleets."""

from pathlib import Path

import gossamer

FLEET = Path(__file__).parents[1] / "fleet.toml"


def test_the_boards_give_right_answers(tmp_path):
    scores = gossamer.try_fleet(FLEET, out=tmp_path / "run").scores
    assert any(score.right or score.rmse is not None for score in scores)
'''
_MARGIN: Final = 0.1  # The project's checks fail this far below the accuracy of the run's weights.


def write_fleet_file(path: Path, tables: Mapping[str, Mapping[str, Any]]) -> None:
    """Write a fleet file that is named after its folder. Raises OSError."""
    fleet = dict(tables["fleet"])
    inner = {"fleet.traces": fleet.pop("traces")} if "traces" in fleet else {}
    lines = ["# Boards that continue a run. README.md has the steps.", f"name = {as_toml(path.resolve().parent.name)}"]
    for line in "", *dump({**tables, "fleet": fleet, **inner}).split("\n"):
        comment = _COMMENTS.get(line.partition(" = ")[0])
        lines.append(f"{line} # {comment}" if comment else line)
    path.write_text("\n".join(lines), "utf-8", newline="\n")


def write_readme(project: Path, run: str, warnings: Sequence[str], *, is_blank: bool) -> None:
    """Describe the project, and repeat the run's warnings. Raises OSError."""
    start = "Boards start with its layers, untrained." if is_blank else "Boards start from its weights."
    text = _README.format(run=run, start=start)
    if warnings:
        text += (
            "\nThe run gave these warnings. Those about its test samples also apply to the scores of `fleet try`.\n\n"
        )
        text += "".join(f"- {warning}\n" for warning in warnings)
    (project / "README.md").write_text(text, "utf-8", newline="\n")


def write_checks(fleet_file: Path, accuracy: float | None) -> None:
    """Let the project's test and workflow fail well below an accuracy, or else only if a trial does. Raises OSError."""
    if accuracy is not None:
        write_min_accuracy(fleet_file.parent, max(0, accuracy - _MARGIN))
        return
    (fleet_file.parent / "tests/test_untaught.py").write_text(_TEST, "utf-8", newline="\n")
    write_ci(fleet_file.parent, fleet_file.name, "--max-channel-load 0.9", has_chip_job=False)
