"""Run a study."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal

from gossamer.api.given_study import written_study
from gossamer.api.spelling import python_spelling
from gossamer.api.watch import choose, watching
from gossamer.errors import GossamerError, RunError
from gossamer.fleet.trial.study_report import FleetEnding
from gossamer.runs.engines import check_engine
from gossamer.runs.studying import StudyEnding, StudyRequest, announce, run_study
from gossamer.runs.trials import open_trial
from gossamer.trials import (
    Rank,
    chosen_settings,
    grouped,
    is_fleet_study,
    latex_table,
    page,
    ranking,
    reference_means,
    study_figure,
    summary,
    table_rows,
    warnings_of,
)
from gossamer.trials.results import curve_rows
from gossamer.trials.trial_names import chosen_trial, run_folder
from gossamer.util.table import Table

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

    from gossamer.record import Run


@dataclass(frozen=True, repr=False)
class StudyResult:
    """The results of a study. Printing it shows the summary."""

    ending: StudyEnding | FleetEnding
    """The underlying results, from which the other attributes are derived."""

    @property
    def folder(self) -> Path:
        """The folder with the tables and the report."""
        return self.ending.folder

    @property
    def failed(self) -> tuple[str, ...]:
        """The error messages of the trials that have no result."""
        return self.ending.failed

    @property
    def warnings(self) -> list[str]:
        """Warnings about cases that may not have done what was intended, as in `Run.warnings`."""
        if isinstance(self.ending, FleetEnding):
            return self.ending.warnings
        return warnings_of(self.ending.found, self.ending.references)

    @property
    def table(self) -> Table:
        """The final figures with one row per trial, as in `table.csv`."""
        if isinstance(self.ending, FleetEnding):
            return Table.of(self.ending.rows())
        return Table.of(table_rows(self.ending.found, self.ending.study.target))

    @property
    def curves(self) -> Table:
        """The learning curves with one row per trial and round, as in `curves.csv`. A fleet has none."""
        return Table.of(curve_rows(self._of_experiments("curves").found))

    def run(self, case: str, seed: int, situation: str | Mapping[str, Any] | None = None, *, show: bool = False) -> Run:
        """Open a trial as an ordinary run, with its nodes, weights and report.

        The first call simulates the trial from the study's copies of its inputs into the subfolder `runs`, and checks
        every node's weights after every round against the stored CRCs. Of several grid points, `situation` selects one.
        It is a key of `ranking`, or has the values of the grid's columns in `table`, such as `{"link.loss": 0.2}`.
        `show` shows the progress. Raises GossamerError.
        """
        ending = self._of_experiments("runs")
        trial = chosen_trial(ending.study, case, seed, situation)
        folder = run_folder(ending.folder, trial)
        assert ending.study.recipes is not None
        run = open_trial(folder, ending.study.recipes.by_name[folder.name], choose(show), is_trusted=True)
        if run.rounds != trial.experiment.experiment.rounds:
            fix = "move this folder, and open the trial again"
            raise RunError(f"has been continued to {run.rounds} rounds, so it is no longer the trial", str(folder), fix)
        return run

    @property
    def ranking(self) -> dict[str, list[Rank]]:
        """The cases from best to worst, for each grid point. In a study without any, the key is ""."""
        if isinstance(self.ending, FleetEnding):
            return self.ending.ranking
        return {where: ranking(cases) for where, cases in grouped(self.ending.found).items()}

    @property
    def references(self) -> dict[str, dict[str, float]]:
        """The means over seeds of the baselines in `Run.references`, with the same keys as `ranking`.

        They take as many steps as the best case, with settings chosen on validation samples. A study of a fleet
        has none.
        """
        if isinstance(self.ending, FleetEnding):
            return {where: {} for where in self.ranking}
        return {where: reference_means(self.ending.references, where) for where in grouped(self.ending.found)}

    @property
    def settings(self) -> dict[str, dict[str, Mapping[str, Any]]]:
        """The best validated setting of each case that has a `grid`, by the keys of `ranking` and then by case."""
        if isinstance(self.ending, FleetEnding):
            return {where: {} for where in self.ranking}
        return chosen_settings(self.ending.found)

    def figure(
        self,
        x: Literal["rounds", "bytes", "seconds", "joules"] = "rounds",
        situation: str | None = None,
        *,
        ax: Axes | None = None,
    ) -> Figure:
        """Draw each case's mean score over `x`, with its 95 % interval over seeds, as a matplotlib figure.

        It is as wide as a column of a paper, and needs the extra `figures`. With a grid, `situation` is a
        key of `ranking`. With `ax`, it draws into those axes instead. Raises GossamerError.
        """
        ending = self._of_experiments("figures")
        return study_figure(ending.study, ending.found, ending.references, situation, x, ax)

    def latex(self) -> str:
        """Return the ranking as a LaTeX `tabular`, as in `ranking.tex`. Raises GossamerError for a fleet."""
        ending = self._of_experiments("LaTeX")
        return latex_table(ending.study, ending.found, ending.references)

    def _of_experiments(self, what: str) -> StudyEnding:
        if isinstance(self.ending, FleetEnding):
            raise GossamerError(f"a study of a fleet has no {what}", str(self.folder), "use its `table`")
        return self.ending

    def __str__(self) -> str:
        if isinstance(self.ending, FleetEnding):
            return self.ending.summary()
        return summary(self.ending.study, self.ending.found, self.ending.references)

    __repr__ = __str__

    def _repr_html_(self) -> str:
        from gossamer.report import framed

        if isinstance(self.ending, FleetEnding):
            return framed(self.ending.page())
        return framed(page(self.ending.description))


@python_spelling
def study(
    file: str | Path | Mapping[str, Any],
    *,
    out: str | Path | None = None,
    cache: str | Path | None = None,
    jobs: int | None = None,
    engine: Literal["local", "ray"] = "local",
    ray_address: str | None = None,
    track: str | None = None,
    show: bool = True,
) -> StudyResult:
    """Run a study as `gossamer study` does, skipping the trials that already have a result.

    `file` can also be a mapping of the study's tables. Its experiments, `set` and `grid` may then have all that
    `run` takes, and a model or shards that are a function of the seed differ between seeds. They are written to the
    folder `given` among the results, but without the samples if any case trains privately. A study without a name
    gets a folder that is named after its experiment and its `set`.

    `jobs` is the number of parallel trials; the default is one per core. Trials run in separate processes, so a script
    must call this under `if __name__ == "__main__":`. Raises GossamerError.
    """
    check_engine(engine, None, None)
    folders = [None if path is None else Path(path) for path in (out, cache)]
    request = StudyRequest(Path(), folders[0], folders[1], jobs, engine, ray_address, track)
    if not isinstance(file, Mapping):
        return _run(replace(request, study=Path(file)), show)
    with watching(show), written_study(file, request.out) as (path, folder):
        return _run(replace(request, study=path, out=folder), show)


def _run(request: StudyRequest, show: bool) -> StudyResult:
    watcher = choose(show)
    announce(request.study, watcher)
    if is_fleet_study(request.study):
        from gossamer.fleet.trial.study import run_fleet_study

        return StudyResult(run_fleet_study(request, watcher))
    return StudyResult(run_study(request, watcher))
