"""Give drafts and a user's attack repeatable random numbers and fresh modules, and resume them by repeating rounds.

A draft's state can be any Python object, also in global variables, and unpickling it would run code from a run's
folder. Repeating restores all of it, and the recorded CRCs prove that.
"""

from __future__ import annotations

import gc
import importlib
import io
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from importlib.util import find_spec
from pathlib import Path
from types import TracebackType
from typing import TYPE_CHECKING, Any, Self, cast

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.job import Job
from gossamer.place import Place, Row, Tell
from gossamer.record import is_run, read_run
from gossamer.rules.drafts.program import Draft
from gossamer.twin_sim.watching import NodeStates, watch
from gossamer.util.code_copy import USER_CODE_LOCK, CodeCopy
from gossamer.util.seeding import seeded
from gossamer.util.text import counted

if TYPE_CHECKING:
    from gossamer.twin_sim.events import EventPlace


class DraftPlace:
    """A `gossamer.place.Place` around another, which saves no state."""

    def __init__(self, place: Place, job: Job, folder: Path, tell: Tell) -> None:
        self._place, self._head, self._folder, self._tell = place, job.experiment.experiment, folder, tell
        programs = job.experiment.policy.program, job.experiment.schedule.program
        copies = [one.code for one in programs if isinstance(one, Draft) and not one.is_live]
        copies += [job.experiment.metrics.code()] if job.experiment.metrics.may_run else []
        copies += filter(None, [job.experiment.faults.attack_code])
        live = [one.code for one in programs if isinstance(one, Draft) and one.is_live]
        self._imports_torch = any(code.imports("torch") for code in (*copies, *live))
        self._code, self._imports = CodeCopy.joined(copies), ExitStack()

    @property
    def facts(self) -> Mapping[str, Any]:
        """Those of the inner place."""
        return self._place.facts

    def __enter__(self) -> Self:
        with ExitStack() as stack:
            stack.enter_context(USER_CODE_LOCK)
            self._place.__enter__()
            self._turn = stack.pop_all()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        with self._turn, self._imports:
            _flush_files()
            self._place.__exit__(kind, error, trace)

    def start(self, committed: int) -> int:
        """Repeat the recorded rounds. Raises RunError if one of them gives other weights."""
        self._imports.close()
        self._imports.enter_context(self._code.imported(anew=True))
        if self._imports_torch and find_spec("torch"):  # A method may import it later, when it would miss the seed.
            importlib.import_module("torch")
        self._imports.enter_context(seeded(self._head.seed, numpy_seed=divmod(self._head.seed, 2**32)))
        self._place.start(0)
        if not committed or self._head.pace == "free" or not is_run(self._folder):
            return 0
        self._tell("progress", why=f"repeating {counted(committed, 'round')} to restore the state of your Python")
        for number, crcs in enumerate(read_run(self._folder).columns["weights_crc"][:committed].tolist()):
            for row in self._place.round(number):
                if row["present"] and row["weights_crc"] != crcs[row["node"]]:
                    what = f"cannot be resumed, since node {row['node']} ends round {number} with other weights now"
                    mend = "seed your Python's random numbers, keep its files as they were, and start a new run"
                    raise RunError(what, str(self._folder), mend)
        return committed

    def round(self, r: int) -> Sequence[Row]:
        """Run one round."""
        return self._place.round(r)

    def keep_weights(self, wanted: Callable[[int], bool]) -> Callable[[int], NDArray[np.float32]]:
        """Do what the place of free-running nodes does."""
        return cast("EventPlace", self._place).keep_weights(wanted)

    def watch(self, wanted: Callable[[int], bool]) -> Callable[[int], NodeStates]:
        """Watch the inner place."""
        return watch(self._place, wanted)

    def save(self) -> None:
        """Do nothing."""

    def weights(self) -> NDArray[np.float32] | None:
        """Return the weights [P, N]."""
        return self._place.weights()


def _flush_files() -> None:
    """Write out the logs that drafts have left open. Python loses their buffers when it collects cycles of objects."""
    for one in gc.get_objects():
        if type(one) in (io.TextIOWrapper, io.BufferedWriter):
            with suppress(OSError, ValueError):  # It is closed, or cannot be written.
                one.flush()
