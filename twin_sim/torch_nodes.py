"""Hold nodes of the firmware core whose models PyTorch computes: the engine `torch`.

In lockstep, each node stops where it needs a gradient or outputs. Once all have stopped, their requests are answered
together, and they go on in the order of their ids.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack
from functools import partial
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer.job import Job
from gossamer.models.modules.devices import repeatable
from gossamer.models.modules.learner import Task
from gossamer.models.modules.optimizer import state_floats
from gossamer.spec.nn import F32
from gossamer.spec.settings import Settings
from gossamer.twin_sim.draft_nodes import DraftNodes
from gossamer.util.code_copy import USER_CODE_LOCK
from gossamer.util.processors import processors


class TorchNodes(DraftNodes):
    """Native nodes that call PyTorch for their models, and Python for their drafts."""

    def __init__(self, job: Job, key: bytes, threads: int | None) -> None:
        self._learner, self._torch_threads = job.learner, threads or min(processors(), job.learner.useful_threads)
        super().__init__(job, key, 1)
        settings = Settings.from_words(job.config)
        self._parameters, self._state_floats = settings.model.parameters, state_floats(settings)
        programs = filter(None, (job.experiment.policy.program, job.experiment.schedule.program))
        self._recomputes = any("compute" in program.uses for program in programs)
        self._compute = self._ffi.callback("void(gs_native_request_t *)", self._answer_at_once)
        waits = job.experiment.experiment.pace == "lockstep"
        self._foreign = self._ffi.new("gs_native_foreign_t *", (self._compute, waits))
        self._results: dict[int, F32] = {}  # The core reads these when their nodes go on.
        self._settings_of_torch = ExitStack()

    @property
    def facts(self) -> dict[str, Any]:
        """Name the engine, and what the last bits of its results depend on."""
        return {"engine": "torch", "device": str(self._learner.device), "threads": self._torch_threads}

    def open(self, slots: Iterable[tuple[bytes, bytes]]) -> None:
        """Start all nodes anew, each with a new instance of its module."""
        self._settings_of_torch.close()
        self._settings_of_torch.enter_context(USER_CODE_LOCK)
        self._settings_of_torch.enter_context(repeatable(self._learner.device, self._torch_threads))
        self._learner.start()
        super().open(slots)
        self._waiting = self._ffi.new("gs_native_request_t *[]", len(self._handles))
        self._learner.hooks = partial(_call_hook, self._calls)

    def shutdown(self) -> None:
        """Free all, for good."""
        with self._settings_of_torch:
            super().shutdown()

    # --- letting nodes go on ------------------------------------------------------------------------------------------

    def receive(self, timeout_s: float) -> Sequence[tuple[int, bytes]]:
        """Let every node with frames work them off; return what they sent."""
        came = list(super().receive(timeout_s))
        came += [(node, frame) for node in self._answer_all() for frame in self.run(node, ())]
        return sorted(came, key=lambda item: item[0])

    def _do(self, work: Any, nodes: NDArray[np.int64]) -> None:
        super()._do(work, nodes)
        self._answer_all()
        self._lib.gs_native_recount(work)

    def _answer_all(self) -> list[int]:
        """Answer requests until no node waits; return the nodes that had any."""
        served: set[int] = set()
        while count := self._lib.gs_native_requests(self._table, len(self._handles), self._waiting):
            kinds = defaultdict(list)
            for request in self._waiting[0:count]:
                kinds[request.work, bool(request.rows)].append(request)
            # Training comes first, so that the nodes that have fewer steps are evaluated together with the others.
            work, _ = kind = max(kinds)
            nodes = [request.node for request in kinds[kind]]
            for node in self._answer(kinds[kind]):
                if work == self._lib.GS_NATIVE_GRADIENT and not self._drafts:  # So few gradients are held at a time.
                    self._resume(node)
                    nodes.remove(node)
                served.add(node)
            for node in nodes:
                self._resume(node)
        return sorted(served)

    def _resume(self, node: int) -> None:
        self._lib.gs_native_resume(self._handles[node])
        self._results.pop(node, None)
        self._raise_error()

    def _answer_at_once(self, request: Any) -> None:
        self._guarded(lambda: list(self._answer([request])))

    # --- requests -----------------------------------------------------------------------------------------------------

    def _answer(self, requests: Sequence[Any]) -> Iterator[int]:
        """Answer requests of one kind, and yield each one's node."""
        first, learner = requests[0], self._learner
        tasks, by_node = list(map(self._task, requests)), {request.node: request for request in requests}
        answers: Iterable[tuple[Task, float, F32 | None]]
        if first.work == self._lib.GS_NATIVE_DESCENT:
            answers = ((task, loss, None) for task, loss in learner.descend(tasks))
        elif first.work == self._lib.GS_NATIVE_GRADIENT:
            answers = learner.gradients(tasks, drops=first.drops, is_apart=self._recomputes)
        else:
            outputs = learner.outputs(tasks, None if first.rows else learner.samples.test)
            answers = ((task, 0.0, z) for task, z in zip(tasks, outputs, strict=True))
        for task, loss, result in answers:
            request = by_node[task.node]
            request.loss = loss
            if result is not None:
                self._results[request.node] = np.ascontiguousarray(result)
                request.result = self._ffi.from_buffer("float[]", self._results[request.node])
            yield request.node

    def _task(self, request: Any) -> Task:
        task = Task(
            request.node, self._view(request.w, self._parameters), None, request.round, request.step, request.rate
        )
        if request.rows:
            task.rows = self._view(request.rows, request.steps * request.count, np.uint16).reshape(request.steps, -1)
        if request.work == self._lib.GS_NATIVE_DESCENT and self._state_floats:
            task.state = self._view(request.optimizer, self._state_floats)
        if request.has_targets:
            task.loss_gradient = partial(self._loss_gradient, request.node)
        return task

    def _view(self, pointer: Any, count: int, kind: type[np.generic] = np.float32) -> NDArray[Any]:
        return np.frombuffer(self._ffi.buffer(pointer, count * np.dtype(kind).itemsize), kind)

    def _loss_gradient(self, node: int, outputs: F32) -> float:
        return float(self._lib.gs_native_loss_gradient(self._handles[node], self._ffi.from_buffer("float[]", outputs)))


def _call_hook(calls: Any, node: int, name: str, *arguments: Any) -> Any:
    """Call `loss` or `predict` of the draft that has it."""
    (own,) = (one for one in calls.values() if name in one.hooks)
    return own.call_hook(node, name, *arguments)
