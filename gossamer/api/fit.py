"""Search for a model."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import nullcontext
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal

from gossamer.api.given import Given, as_files, from_here, overrides, written
from gossamer.api.objects import for_seed
from gossamer.api.spelling import python_spelling
from gossamer.api.watch import choose
from gossamer.util.table import Table

if TYPE_CHECKING:  # the search is imported when it is used, as it needs the compiler
    from gossamer.fitting.result import Found
    from gossamer.fitting.settings import Tuned


@dataclass(frozen=True)
class FitResult:
    """The result of a search. Printing it shows the finalists."""

    found: Found
    """The underlying results, from which the other attributes are derived."""

    @property
    def folder(self) -> Path:
        """The folder with the model, its C, its weights and the report."""
        return self.found.folder

    @property
    def best(self) -> dict[str, Any]:
        """The first row of `finalists`, which describes the model in `folder`."""
        return self.found.finalist_rows()[0]

    @property
    def finalists(self) -> Table:
        """The int8 models that were trained to the end, the most accurate first, with their measured sizes."""
        return Table.of(self.found.finalist_rows())

    @property
    def candidates(self) -> Table:
        """Every model that was tried, with the number of its parent, as in `candidates.jsonl`."""
        return Table.of(self.found.candidate_rows())

    @property
    def by_boards(self) -> dict[str, list[float] | None] | None:
        """With `boards`, the `validation` and `test` accuracies when 1, 2, ... boards answer."""
        team = self.found.team
        return None if team is None else {"validation": team.validation, "test": team.test}

    def __str__(self) -> str:
        return str(self.found)

    def _repr_html_(self) -> str:
        from gossamer.fitting.page import page
        from gossamer.report import framed

        return framed(page(self.found))


@python_spelling
def fit(
    source: Given | tuple[Any, Any],
    *,
    out: str | Path | None = None,
    ram: int | str | None = None,
    flash: int | str | None = None,
    ms: float | None = None,
    set: Mapping[str, Any] | None = None,
    seed: int = 1,
    effort: float = 1.0,
    boards: int = 1,
    together: bool = False,
    jobs: int | None = None,
    engine: Literal["local", "ray"] = "local",
    ray_address: str | None = None,
    show: bool = True,
) -> FitResult | Tuned:
    """Find the best int8 model within limits on RAM, flash and time, as `gossamer fit` does.

    `source` is a pair of arrays `(x, y)`, a data file, a built-in set, a folder of pictures, an experiment as `run`
    takes it, or a fleet file. `ram` and `flash` are bytes, such as 16384 or "16k". For a folder with a fleet's
    journals, the result is the tuned settings, with the attributes `settings` and `accuracy`
    (docs/fleets/fleet-tuning.md).

    Models are trained in separate processes, so a script must call this under `if __name__ == "__main__":`. The same
    call continues an interrupted search. Raises GossamerError.
    """
    from gossamer.fitting.run import FitRequest, fit_model, tune_fleet

    source = for_seed(source, seed) if isinstance(source, Mapping) else source
    files = as_files({"data": dict(zip("xy", source, strict=False))} if isinstance(source, tuple) else source)
    ram, flash = (None if limit is None else str(limit) for limit in (ram, flash))
    with nullcontext((files.file, None)) if files.file else written(files) as (path, _):
        options = ram, flash, ms, overrides(from_here(files, set)), seed, effort, boards, together
        request = FitRequest(path, None if out is None else Path(out), *options, jobs, engine, ray_address)
        if request.is_tuning:
            return tune_fleet(request, choose(show))
        return FitResult(fit_model(request, choose(show)))
