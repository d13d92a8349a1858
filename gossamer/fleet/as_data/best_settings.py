"""Write the settings of a study's best cases as tables of a fleet file."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from gossamer.errors import ExperimentError, RunError
from gossamer.experiment import Tables, dump
from gossamer.fleet.as_data.tables import fleet_tables, read_fleet
from gossamer.trials.outputs import best_files, check_outputs
from gossamer.trials.report import Found, grouped, ranking
from gossamer.trials.text import in_line

_HEADING = "# The best case"


@dataclass(frozen=True)
class Winner:
    """The best case of one situation, and the tables that give a fleet file its settings."""

    case: str
    where: str
    fleet: Path
    tables: Tables
    caution: str = ""

    def dumps(self) -> str:
        """Return the tables as TOML, below a comment that says what to do with them."""
        heading = f"{_HEADING} with {self.where} is {self.case}." if self.where else f"{_HEADING} is {self.case}."
        if not self.tables:
            return in_line(f"{heading} It is {self.fleet.name} without changes.") + "\n"
        advice = f"# Replace the tables of the same names in {self.fleet.name} with these."
        caution = f"# {self.caution}\n" if self.caution else ""
        return f"{in_line(heading)}\n{in_line(advice)}\n{caution}\n{dump(self.tables)}"


def _caution(path: Path, tables: Tables) -> str:
    """Say what an experiment's accuracy does not show about the fleet that gets its tables."""
    fleet = read_fleet(path)
    check = "Check them with `gossamer fleet try`."
    if tables["model"].get("means"):
        return f"These tables keep the fleet's means, but the experiment started from random weights. {check}"
    if fleet.has_means or not fleet.learner.trains:
        return f"These tables replace the fleet's learner, which can cause many more false alarms. {check}"
    return ""


def best_of_experiments(found: Found, warn: Callable[[str], None]) -> list[Winner]:
    """Return the best case of each situation that runs on a fleet's data, and that the fleet can run too."""
    winners = []
    of_fleets = [(trial, outcome) for trial, outcome in found if trial.experiment.data.kind == "fleet"]
    for where, cases in grouped(of_fleets).items():
        for place in ranking(cases):
            experiment = cases[place.name][0][0].experiment
            if experiment.experiment.nodes == 1:  # This is a central baseline.
                continue
            try:
                path, tables = Path(experiment.data.files[0]), fleet_tables(experiment)
                winners.append(Winner(place.name, where, path, tables, _caution(path, tables)))
                break
            except ExperimentError as error:
                problem = error.problems[0]
                warn(f"{in_line(place.name)} cannot go into the fleet file: {problem.key}: {problem.what}")
    return winners


def write_winners(winners: Sequence[Winner], folder: Path) -> list[str]:
    """Replace best.toml, or the numbered files of several situations. Return what to say of them. Raises RunError."""
    lines = []
    paths = best_files(folder, len(winners))[-len(winners) :] if winners else []
    check_outputs(paths)
    try:
        for earlier in (*folder.glob("best.toml"), *folder.glob("best-[0-9]*.toml")):
            if earlier.read_bytes().startswith(_HEADING.encode()):
                earlier.unlink()
        for path, winner in zip(paths, winners, strict=True):
            path.write_text(winner.dumps(), "utf-8", newline="\n")
            lines.append(in_line(f"tables of {', '.join(filter(None, (winner.case, winner.where)))}: {path}"))
            if winner.caution:
                lines.append(f"  {winner.caution}")
    except OSError as error:
        raise RunError(f"cannot be written: {error.strerror}", str(folder), "choose another --out") from error
    return lines
