"""Run every node behind a line of its own, driven by the coordinator: what processes and containers share."""

from __future__ import annotations

import contextlib
import json
import secrets
from abc import ABC, abstractmethod
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import TracebackType
from typing import Any, Final, Self

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import GossamerError, NodeLostError, RunError
from gossamer.job import Job
from gossamer.link.attendance import FOREVER, UnfinishedRound
from gossamer.link.checkpoints import CheckpointSchedule, RunIdentity
from gossamer.link.coordinator import Coordinator, Crcs
from gossamer.link.dialogue import Carrier, Patience
from gossamer.link.free import FreeCoordinator, check_real_time
from gossamer.link.journal import JOURNAL, Journal
from gossamer.link.lines import Line, Lines, NodeLog
from gossamer.link.message_log import remove_log
from gossamer.link.processes import allow_files
from gossamer.link.remote_recovery import RemoteRecovery, failed_too_often
from gossamer.link.virtual import VirtualCoordinator, check_virtual_clock
from gossamer.place import Row, Tell, tell_nobody
from gossamer.spec.constants import KEY_BYTES, RUN_ID_MAX
from gossamer.spec.plan import Absence
from gossamer.util.files import write_whole
from gossamer.util.formats import check_format

STOP_TIMEOUT_S: Final = 5.0
REVIVALS_MAX: Final = 5  # of a node in a round
_CHECKPOINTS_KEPT: Final = 3  # Nodes hold two, and the record may lack the newest.
_FORMAT: Final = 1  # of what is kept beside the nodes' checkpoints


class LinePlace(ABC):
    """Run every node behind a line of its own (`gossamer.place.Place`).

    The faults of the experiment happen to the nodes themselves: a killed one is ended and started anew, and goes on
    from its checkpoint; the plan has what that means for the others. A node that is lost otherwise ends the run; unless
    it `revives`: then the node is started anew and does its part of the round again, as if nothing had been; unless it
    is `tolerant`: then the others go on without the node. `tell` hears of all of it.

    If it `is_virtual`, the nodes are emulated and run freely against a virtual clock, and any such loss ends the run.
    """

    tolerant = False
    revives = False
    last_words_s: float | None = None  # to hear nodes out that were told to stop; else as long as to stop them
    starters = 1  # nodes that can be started at once
    window_frames: int | None = None  # that a node can buffer, unless its line makes the sender wait

    def __init__(
        self,
        job: Job,
        run_dir: Path,
        patience: Patience | None = None,
        tell: Tell = tell_nobody,
        *,
        is_virtual: bool = False,
    ) -> None:
        if is_virtual:
            check_virtual_clock(job.experiment)
        else:
            check_real_time(job.experiment)
        self._is_virtual = is_virtual
        self._job = job
        self._folder = run_dir
        self._state = run_dir / "state"
        self._image = self._state / "experiment.image"  # This is for all nodes, if they start from the same weights.
        self._kept_file = self._state / "coordinator.json"
        self._nodes = job.experiment.experiment.nodes
        self._faults = job.experiment.fault_schedule()
        self._key = b""
        self._identity = RunIdentity(1 + secrets.randbelow(RUN_ID_MAX))
        self._remote: RemoteRecovery | None = None
        self._rounds = 0
        self._schedule = CheckpointSchedule(job.plan, job.experiment.time)
        self._checkpoint_crcs: dict[str, list[Crcs]] = {}  # By the rounds in each common checkpoint, oldest first.
        self._patience = patience
        self._tell = tell
        self._lines = Lines()
        self._carrier: Carrier = self._lines
        self._closing = contextlib.ExitStack()  # behind the lines
        self._paused: set[int] = set()
        self._coordinator: Coordinator | None = None

    @abstractmethod
    def open_line(self, node: int, log: NodeLog) -> Line:
        """Start a node. Raises OSError, RunError."""

    def _image_file(self, node: int) -> Path:
        """Return a file with a node's image. One with its own first weights lasts until the place is closed."""
        if self._job.starts is None:
            return self._image
        path = self._state / f"experiment-{node:05}.image"
        path.write_bytes(self._job.image_of(node))
        self._closing.callback(path.unlink, missing_ok=True)
        return path

    def carry(self, lines: Lines) -> Carrier:
        """Return what carries frames from and to the lines; what it opens is closed by `self._closing`."""
        return lines

    @property
    @abstractmethod
    def facts(self) -> dict[str, Any]:
        """Describe the nodes."""

    @property
    def _clock_facts(self) -> dict[str, Any]:
        """Describe the clock of free-running nodes."""
        return self._coordinator.facts if isinstance(self._coordinator, FreeCoordinator) else {}

    @property
    def arena_bytes(self) -> int:
        """Return what the nodes named, once they did."""
        return 0 if self._coordinator is None else self._coordinator.arena_bytes

    @property
    def lines(self) -> list[Line]:
        """List the lines of the nodes that run, by node."""
        return list(self._lines)

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        try:
            for node in sorted(self._paused):
                self.resume(node)
            if error is None and self._coordinator is not None:
                self._save_interrupted()
                self._stop_nodes()
        finally:
            with self._closing:
                self._lines.stop(STOP_TIMEOUT_S)
            if self._remote is None or (error is None and self._has_all_rounds):
                remove_log(self._state)

    @property
    def _has_all_rounds(self) -> bool:
        return self._rounds == self._job.experiment.experiment.rounds

    def _stop_nodes(self) -> None:
        assert self._coordinator is not None
        self._coordinator.stop()
        self._carrier.hear_out(STOP_TIMEOUT_S if self.last_words_s is None else self.last_words_s)

    def _save_interrupted(self) -> None:
        """Let a run that is left between checkpoints continue from its last round."""
        assert self._coordinator is not None
        if self._has_all_rounds:
            return
        killed = {node for node, do in self._still_away(self._rounds).items() if do == "kill"}
        with contextlib.suppress(GossamerError):  # The run then continues from the checkpoint before.
            if self._coordinator.save_unsaved(killed):
                self.save()

    # --- starting ----------------------------------------------------------------------------------------------------

    def start(self, committed: int) -> int:
        """Start the nodes; continue from the newest round that all of them kept."""
        if self._is_virtual:  # Frames under way are not kept, but the run can be repeated.
            committed = 0
        self._state.mkdir(parents=True, exist_ok=True)
        (self._folder / "nodes").mkdir(exist_ok=True)
        if self._job.starts is None:
            self._image.write_bytes(self._job.image)
        if not committed:
            self.forget()
            self._kept_file.unlink(missing_ok=True)
        kept = self._kept() if committed else {}
        is_lockstep = self._job.experiment.experiment.pace == "lockstep"
        if kept:
            self._identity = RunIdentity(kept.get("run_id", 0), set(kept.get("unmarked", ())))
        elif committed and is_lockstep and [*self._state.glob("node-*"), *self._state.glob("flash-*")]:
            raise self._missing_state(committed)  # Without its id, the run's checkpoints would be erased as foreign.
        self._key = self.new_key()
        allow_files(self._nodes)
        self._carrier = self.carry(self._lines)
        self.start_all()
        on_lost = self._on_lost if self.tolerant or self.revives else None
        if self._is_virtual:
            journal = Journal(self._folder / JOURNAL)
            self._coordinator = VirtualCoordinator(
                self._job, self._carrier, self._key, self._patience, self._tell, self._say, journal
            )
        elif self._job.experiment.experiment.pace == "free":  # which revives nobody
            self._coordinator = FreeCoordinator(
                self._job,
                self._carrier,
                self._key,
                self._patience,
                on_lost=self._on_lost if self.tolerant else None,
                say=self._say,
                journal=None if committed else Journal(self._folder / JOURNAL),  # a refused --resume leaves it as it is
                window_frames=self.window_frames,
            )
        else:
            absences = [Absence(*words) for words in kept.get("absences", [])]
            self._coordinator = Coordinator(
                self._job,
                self._carrier,
                self._key,
                self._patience,
                on_lost=on_lost,
                absences=absences,
                revive=self._revive if self.revives else None,
                say=self._say,
                window_frames=self.window_frames,
                log_folder=self._state,
                resumable=set(map(int, kept.get("crcs", ()))) or None,
                identity=self._identity,
                unfinished=[UnfinishedRound(*words) for words in kept.get("unfinished", [])],
                remote=self._remote,
            )
        rounds = self._coordinator.start(committed)
        if rounds:
            self._restore(kept, rounds)
            missed = {node for node, first, end in kept.get("absences", []) if first < rounds and end == FOREVER}
            if back := missed - self._coordinator.gone:
                self._tell("returned", nodes=sorted(back))
        self._rounds = rounds
        self._note_checkpoint()
        for node, do in self._still_away(rounds).items():
            self._apply_fault(node, do)
        return rounds

    def new_key(self) -> bytes:
        """Return the run's key."""
        return secrets.token_bytes(KEY_BYTES)

    def start_all(self) -> None:
        """Start all nodes. One that fails ends the run: nothing has begun that the others could go on with."""
        if self.starters == 1:
            for node in range(self._nodes):
                self._start(node)
            return
        with ThreadPoolExecutor(self.starters) as pool:
            starts = [pool.submit(self._start, node) for node in range(self._nodes)]
            try:
                for start in starts:
                    start.result()
            except BaseException:
                for start in starts:
                    start.cancel()
                raise

    def _start(self, node: int) -> None:
        log = NodeLog.of(self._folder / "nodes", node)
        try:
            self._lines.add(self.open_line(node, log))
        except OSError as error:
            what = f"it cannot be started: {error}"
            raise NodeLostError([node], what, mend="use fewer nodes, or --on sim") from error

    def _kept(self) -> dict[str, Any]:
        with contextlib.suppress(OSError, ValueError):
            kept = json.loads(self._kept_file.read_text("utf-8"))
            if isinstance(kept, dict):
                check_format(kept.get("format"), _FORMAT, self._kept_file)
                return kept
        return {}

    def _restore(self, kept: dict[str, Any], rounds: int) -> None:
        assert self._coordinator is not None
        try:
            self._coordinator.restore_crcs(kept["crcs"][str(rounds)])
        except (KeyError, TypeError, ValueError) as error:
            raise self._missing_state(rounds) from error

    def _missing_state(self, rounds: int) -> RunError:
        mend = f"delete {self._state}; --resume then starts from the beginning"
        return RunError(f"no state was saved for round {rounds}", str(self._kept_file), mend)

    # --- rounds ------------------------------------------------------------------------------------------------------

    def round(self, r: int) -> Sequence[Row]:
        """Let the faults of a round happen, then run it."""
        assert self._coordinator is not None
        for fault in self._faults:
            if fault.round == r:
                self._tell("fault", do=fault.do, nodes=list(fault.nodes))
                for node in fault.nodes:
                    self._apply_fault(node, fault.do)
        before = self._coordinator.gone
        rows = self._coordinator.round(r)
        if back := before - self._coordinator.gone:
            self._tell("returned", nodes=sorted(back))
        self._rounds = r + 1
        if self._schedule.ends_interval(self._rounds):
            self._note_checkpoint()
        return rows

    def _note_checkpoint(self) -> None:
        assert self._coordinator is not None
        if self._schedule.every != 1:
            noted = [*self._checkpoint_crcs.items(), (str(self._rounds), self._coordinator.crcs())]
            self._checkpoint_crcs = dict(noted[-_CHECKPOINTS_KEPT:])

    @property
    def _has_new_checkpoints(self) -> bool:
        return self._coordinator is not None and self._coordinator.has_new_checkpoints

    def keep(self) -> None:
        """Write down what the coordinator needs to continue from here, from the call before, or from a checkpoint."""
        assert self._coordinator is not None
        before = self._kept().get("crcs", {})
        older = max((int(rounds) for rounds in before if int(rounds) < self._rounds), default=None)
        crcs = {} if older is None else {str(older): before[str(older)]}
        crcs |= self._checkpoint_crcs
        crcs[str(self._rounds)] = self._coordinator.crcs()
        absences = [(absence.node, absence.first, absence.end) for absence in self._coordinator.absences]
        kept = {"format": _FORMAT, "crcs": crcs, "absences": absences, "unfinished": self._coordinator.unfinished}
        kept |= {"run_id": self._identity.id, "unmarked": sorted(self._identity.unmarked)}  # ty: ignore[unsupported-operator]
        write_whole(self._kept_file, json.dumps(kept))

    # --- faults ------------------------------------------------------------------------------------------------------

    def restart(self, node: int) -> None:
        """Cut a node off between two rounds and start it anew; it goes on from its checkpoint, to the same bits.

        Raises NodeLostError: it does not come back, or has no checkpoint; where that is not tolerated.
        """
        self.cut(node)
        self._return(node)

    def cut(self, node: int) -> None:
        """Take a node's power: it has what it kept when it is started anew."""
        self._paused.discard(node)
        self._lines.cut(node)

    def pause(self, node: int) -> None:
        """Stop a node where it stands."""
        if node in self._lines:
            self._paused.add(node)
            self._lines[node].body.pause()

    def resume(self, node: int) -> None:
        """Let a paused node go on."""
        if node in self._paused:
            self._paused.discard(node)
            self._lines[node].body.resume()

    def _return(self, node: int) -> None:
        assert self._coordinator is not None
        try:
            self._start(node)
        except NodeLostError as error:
            self._coordinator.lose(error)
        else:
            self._coordinator.rejoin(node, self._rounds)

    def _still_away(self, rounds: int) -> dict[int, str]:
        """Return the nodes that faults of earlier rounds took and none gave back, and how."""
        away: dict[int, str] = {}
        for fault in self._faults:
            for node in fault.nodes if fault.round < rounds else ():
                if fault.do in ("kill", "pause"):
                    away[node] = fault.do
                elif fault.do in ("restart", "resume"):
                    away.pop(node, None)
        return away

    def _apply_fault(self, node: int, do: str) -> None:
        """Do to a node what a fault says. Partitions and noise are the plan's alone."""
        match do:
            case "kill":
                self.cut(node)
            case "pause":
                self.pause(node)
            case "resume":
                self.resume(node)
            case "restart":
                self.restart(node)

    def _revive(self, node: int, error: NodeLostError, times: int) -> bool:
        """Start a node anew that a round lost so many times; return whether it runs, or raise the error."""
        try:
            self._start_again(node, error, times)
        except NodeLostError as last:
            if not self.tolerant:
                raise
            self._tell("given up", nodes=[node], why=last.what)
            return False
        self._tell("back", nodes=[node])
        return True

    def _start_again(self, node: int, error: NodeLostError, times: int) -> None:
        """Start a lost node unless it has restarted by itself. Raises NodeLostError to give it up."""
        assert self._coordinator is not None
        if times > REVIVALS_MAX:
            raise failed_too_often(node, error, times)
        if node not in self._coordinator.returned:
            self._start(node)

    def _say(self, text: str) -> None:
        self._tell("progress", why=text)

    def _on_lost(self, error: NodeLostError) -> None:
        if self._remote is not None and self.revives:
            self._remote.note_loss(error)
        else:
            self._tell("lost", nodes=list(error.nodes), why=error.what)
        returned = set() if self._coordinator is None else self._coordinator.returned
        for node in set(error.nodes) - returned:
            self.cut(node)

    @property
    def lost(self) -> list[int]:
        """List the nodes that the run goes on without, though no fault of the experiment took them."""
        return [] if self._coordinator is None or self._is_virtual else sorted(self._coordinator.gone)

    # --- keeping -----------------------------------------------------------------------------------------------------

    @abstractmethod
    def forget(self) -> None:
        """Remove what the nodes of an older run kept."""

    @abstractmethod
    def save(self) -> None:
        """Make the rounds run so far survive the end of this process."""

    def weights(self) -> NDArray[np.float32] | None:
        """Return None: a node keeps its weights to itself."""
        return None
