"""Read runs that `gossamer.record` wrote, also while they grow."""

from __future__ import annotations

import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property, partial
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Literal

import numpy as np
import orjson
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.place import Row
from gossamer.report import framed, render, run_figure, write_report
from gossamer.results.columns import Columns, with_nan
from gossamer.results.extra_columns import ExtraColumns, Values, extra_of
from gossamer.results.recorded import (
    EXPERIMENT,
    GIVEN,
    METRICS,
    Recorded,
    mean_weights,
    read_info,
    read_recorded_experiment,
    way_to_weights,
)

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

    from gossamer.job import Job
    from gossamer.models.predicting import Predictor

_TAIL_BYTES: Final = 4096  # of what was read, by which a reader knows that it is still there


@dataclass(frozen=True, repr=False)
class Run(Recorded):
    """A recorded run with R complete rounds of N nodes. A notebook displays it as its report."""

    mlflow_run_id: str | None = None
    """The run's id in MLflow, if the call that returned it had `track`."""

    def __getstate__(self) -> dict[str, Any]:
        """Leave out the model that `predict` has loaded, which cannot be pickled."""
        return {name: value for name, value in vars(self).items() if name != "_predictor"}

    @property
    def privacy(self) -> dict[str, Any] | None:
        """The guarantee of private training, or None without it.

        `epsilon` lists what each node spends in all rounds of the experiment, at `delta`. `noise`, `clip`,
        `repeatable` and `accountant` say how it was reached. If the run starts from the weights of another with secret
        noise, `total` has the `epsilon` and `delta` of all those runs together.
        """
        return self.info.get("privacy")

    def report(self, path: Path | str | None = None) -> Path:
        """Write the HTML report, by default into the run folder, and return its path. Raises RunError."""
        out = self.folder / "report.html" if path is None else Path(path)
        write_report([self], out)
        return out

    def figure(
        self, x: Literal["rounds", "bytes", "seconds", "joules"] = "rounds", *, ax: Axes | None = None
    ) -> Figure:
        """Draw the nodes' mean score over `x`, in a band from the worst node to the best, as a matplotlib figure.

        It is as wide as a column of a paper, unless it is drawn into your axes `ax`, which may hold several runs.
        It needs the extra `figures`. Raises GossamerError.
        """
        return run_figure(self, x, ax)

    def predict(self, x: Any, node: int | Literal["mean"] | None = None, *, outputs: bool = False) -> NDArray[Any]:
        """Apply the last round's weights to unscaled samples [n, ...], in the form of the experiment's data.

        `x` may also be a `Dataset` of PyTorch or Hugging Face, whose labels are ignored.

        Returns the data's own labels or targets: [n, ...] for one `node` or for the "mean" of the honest nodes'
        weights, and otherwise [N, n, ...]. With `outputs`, returns the last layer's outputs (logits).

        Raises: GossamerError.
        """
        weights = self._chosen_weights(node)
        nodes = range(self.nodes) if node is None else None if node == "mean" else node
        return self._predictor.predict(x, weights, outputs, self.folder / GIVEN, nodes)

    def load_into[Model](
        self, model: Model, node: int | Literal["mean"] | None = None, *, scaled: bool = False
    ) -> Model:
        """Put the last weights of a `node`, or the "mean" of all, into a PyTorch or Keras model, and return that.

        The default is the first honest node, and the mean leaves out Byzantine nodes.

        The model must have the architecture that the run trained. The run's scalings are folded into its first and
        last layer, so in evaluation mode it takes the same samples as `predict`, and a regression gives the targets'
        units. With `scaled`, it gets the weights as nodes hold them instead.

        Raises: GossamerError, and leaves the model unchanged then.
        """
        node = int(self.honest.argmax()) if node is None else node
        self._predictor.load_into(model, self._chosen_weights(node), scaled, None if node == "mean" else node)
        return model

    def _chosen_weights(self, node: int | Literal["mean"] | None) -> NDArray[np.float32]:
        weights = None if self.of_fleet else self.weights()
        if weights is None:
            raise RunError("keeps no weights to predict with", str(self.folder), way_to_weights(self))
        if node == "mean" and (layout := self.experiment.model.layout) is not None and layout.is_mixed:
            raise RunError("has different architectures, which have no mean", str(self.folder), "give a node's number")
        if node == "mean":
            weights = mean_weights(self, weights)
        elif isinstance(node, int | np.integer):
            weights = self.weights(int(node))
        elif node is not None:
            raise RunError(f"there is no node {node!r}", str(self.folder), 'give a number, "mean" or None')
        return weights

    @cached_property
    def _predictor(self) -> Predictor:
        from gossamer.models.predicting import Predictor
        from gossamer.results.inference_job import inference_job, repeated_job

        return Predictor(inference_job(self), partial(repeated_job, self))

    def _predict_with(self, job: Job) -> None:
        """Predict with the job that has just been simulated, whose modules and rules still have their state."""
        from gossamer.models.predicting import Predictor

        vars(self)["_predictor"] = Predictor(job)

    def _repr_html_(self) -> str:
        """Show the run's page in a notebook."""
        return framed(render([self]))


def read_run(folder: Path) -> Run:
    """Read a recorded run, finished or not.

    Raises: RunError if the folder holds none, or not one of this version.
    """
    return RunReader(folder).read()


class RunReader:
    """Read a run again and again while it grows; what was read before is not read anew.

    The runs that it returns share one `experiment` object for as long as each only adds rounds to the one before.

    Raises: RunError if the folder holds no run, or not one of this version.
    """

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._turn = threading.Lock()  # a run's thread gives rounds, a page's reads
        self._begin(read_info(folder))

    def _begin(self, info: Mapping[str, Any]) -> None:
        self._experiment = read_recorded_experiment(self.folder, info)
        head = self._experiment.experiment
        model = self._experiment.network
        has_states = head.pace == "free"
        self._columns = Columns(
            head.nodes, len(model.tensors), head.rounds, not model.objective.has_classes, has_states
        )
        self._extra = ExtraColumns(head.nodes)
        self._at, self._tail = 0, b""  # where the whole rounds end in the file, and with what
        self._text = _bytes_of(self.folder / EXPERIMENT)

    def read(self) -> Run:
        """Return the run with the whole rounds that it has now. Raises RunError."""
        with self._turn:
            info = read_info(self.folder)
            if _bytes_of(self.folder / EXPERIMENT) != self._text or not self._has_tail():
                self._begin(info)  # begun anew, or resumed from an earlier round
            nodes = self._experiment.experiment.nodes
            with suppress(FileNotFoundError), (self.folder / METRICS).open("rb") as file:
                file.seek(self._at)
                while len(lines := list(islice(file, nodes))) == nodes:
                    if not lines[-1].endswith(b"\n") or not (lines[-1].endswith(b"}\n") or file.peek(1)):
                        break  # a torn end
                    self._add(*self._parse(lines), b"".join(lines))
            columns = self._columns.arrays()
            crcs, ticks, at_s = (columns.pop(name) for name in ("tensor_crcs", "ticks", "at_s"))
            states_s = columns.pop("states_s", None)
            return Run(self.folder, self._experiment, info, columns, crcs, ticks, at_s, self._extra.arrays(), states_s)

    def offer(self, rows: Sequence[Row], text: bytes, at: int) -> None:
        """Take a round that was just written as `text` at this offset, if it is the next: that spares parsing it."""
        with self._turn:
            if at == self._at and len(rows) == self._experiment.experiment.nodes and self._has_tail():
                with suppress(ValueError):  # `read` names the line
                    self._add(self._columns.pack(rows), extra_of(rows, len(rows)), text)

    def _add(self, packed: bytes, extra: Mapping[str, Values], text: bytes) -> None:
        self._columns.add(packed)
        self._extra.add(extra)
        self._at, self._tail = self._at + len(text), text[-_TAIL_BYTES:]

    def _has_tail(self) -> bool:
        """Tell whether the file still has the last rows that were read."""
        return _bytes_of(self.folder / METRICS, self._at - len(self._tail), len(self._tail)) == self._tail

    def _parse(self, lines: Sequence[bytes]) -> tuple[bytes, dict[str, Values]]:
        """Pack the lines of the next round; return their extra values, too."""
        round_, node = self._columns.rounds, 0
        parsed = []

        def rows() -> Iterator[dict[str, Any]]:
            nonlocal node
            for node, line in enumerate(lines):
                row = orjson.loads(line)
                if row["round"] != round_ or row["node"] != node:
                    raise KeyError("round")
                parsed.append(row)
                yield with_nan(row)

        try:
            return self._columns.pack(rows()), extra_of(parsed, len(lines))
        except ValueError as error:
            what = (
                "damaged row" if isinstance(error, orjson.JSONDecodeError) else "not a row that this version can read"
            )
            where = f"{self.folder / METRICS}:{round_ * len(lines) + node + 1}"
            raise RunError(f"{what}: {error}", where, "run it again") from error


def _bytes_of(path: Path, start: int = 0, count: int = -1) -> bytes:
    """Return a part of a file; nothing of one that is gone."""
    try:
        with path.open("rb", buffering=0) as file:
            file.seek(start)
            return file.read(count)
    except OSError:
        return b""
