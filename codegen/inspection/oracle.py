"""Ask TensorFlow Lite Micro what a model computes: the judge of every bit.

It runs in a child process, for a model it does not like may end the process that asks.
"""

from __future__ import annotations

import atexit
import contextlib
import importlib.util
import json
import os
import platform
import signal
import tempfile
import threading
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from subprocess import PIPE
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import GossamerError, need_linux
from gossamer.system import IS_LINUX, IS_WINDOWS
from gossamer.util.children import PythonChild
from gossamer.util.installing import install_extra

Array = NDArray[Any]
Inputs = Sequence[Sequence[Array]]
"""One sequence of arrays for each invocation, one array for each input of the model."""

_HAS_BUILD: Final = IS_LINUX and platform.machine() == "x86_64"
_CHILD: Final = Path(__file__).with_name("oracle_child.py")


class OracleError(GossamerError):
    """Report a model that tflite-micro did not run."""


@dataclass(frozen=True, eq=False)
class Answer:
    """Hold what tflite-micro computed, invocation by invocation."""

    outputs: list[list[Array]]
    arena_bytes: int  # used of its arena, all of its own structures included; exact for this build of it
    tensors: list[dict[int, Array]]  # by the index in the file, every operator's output; empty unless asked for


def run(model: bytes, inputs: Inputs, *, layers: bool = False) -> Answer:
    """Run a .tflite model on each set of inputs in turn; what is variable lives on from one to the next.

    `layers` asks for every tensor. Raises OracleError if tflite-micro refuses the model or dies of it.
    """
    (answer,) = run_many([(model, inputs)], layers=layers)
    if isinstance(answer, OracleError):
        raise answer
    return answer


def find_judge() -> None:
    """Raise GossamerError unless tflite-micro is installed, or LiteRT where that has no build."""
    if not is_installed() and (_HAS_BUILD or importlib.util.find_spec("ai_edge_litert") is None):
        if platform.machine() == "x86_64":  # on a Mac with this processor, LiteRT has no build either
            need_linux("--check")
        raise _missing("tflite-micro" if _HAS_BUILD else "LiteRT")


def is_installed() -> bool:
    """Tell whether there is tflite-micro."""
    return importlib.util.find_spec("tflite_micro") is not None


def _missing(judge: str) -> GossamerError:
    what = f"{judge}, the reference for this check, is not installed"
    return GossamerError(what, mend=install_extra("check"))


def run_many(
    jobs: Sequence[tuple[bytes, Inputs]], *, layers: bool = False, timeout_s: float = 600
) -> list[Answer | OracleError]:
    """Run many models as `run` does, as few processes as can be; errors stand where answers would.

    `timeout_s` is for each process. Raises GossamerError if tflite-micro is not installed.
    """
    if not is_installed():
        raise _missing("tflite-micro")
    with tempfile.TemporaryDirectory(prefix="gossamer-oracle-") as name:
        folder = Path(name)
        for number, (model, sets) in enumerate(jobs):
            _store(folder, number, model, sets)
        return _answers(folder, jobs, layers, timeout_s)


def _store(folder: Path, number: int, model: bytes, sets: Inputs) -> None:
    (folder / f"{number}.tflite").write_bytes(model)
    rows = {f"in_{position}": np.stack(values) for position, values in enumerate(zip(*sets, strict=True))}
    np.savez(folder / f"{number}.npz", **rows)  # ty: ignore[invalid-argument-type]


def _answers(
    folder: Path, jobs: Sequence[tuple[bytes, Inputs]], layers: bool, timeout_s: float
) -> list[Answer | OracleError]:
    answers: list[Answer | OracleError] = []
    while len(answers) < len(jobs):
        end = _run_child(folder, range(len(answers), len(jobs)), layers, timeout_s)
        for number in range(len(answers), len(jobs)):
            found = _found(folder, number, len(jobs[number][1]))
            if found is None:  # the first without an answer is what the process died of
                answers.append(OracleError(f"tflite-micro {end}"))
                break
            answers.append(found)
    return answers


def _run_child(folder: Path, numbers: range, layers: bool, timeout_s: float) -> str:
    """Let a process answer these jobs; return how it ended."""
    code = _SERVER.ask({"folder": str(folder), "layers": layers, "jobs": [*map(str, numbers)], "timeout_s": timeout_s})
    said = _last_line((folder / "said").read_bytes())
    if code == -signal.SIGALRM:
        return f"did not end within {timeout_s:g} s"
    if code > 0:
        raise GossamerError(f"the process of tflite-micro failed: {said}")
    return f"died of signal {-code}: {said}"


class _Server:
    """Keep a process that forks for each request: importing tflite-micro takes longer than running most models."""

    _process: PythonChild | None

    def __init__(self) -> None:
        self._forget()
        atexit.register(self._stop)
        if not IS_WINDOWS:
            os.register_at_fork(after_in_child=self._forget)

    def ask(self, request: dict[str, Any]) -> int:
        """Return the exit code of the process that served a request."""
        with self._lock:
            if self._process is None or self._process.poll() is not None:
                self._stop()
                self._process = PythonChild(_CHILD, bufsize=0, stdin=PIPE, stdout=PIPE)
            assert self._process.stdin and self._process.stdout
            try:
                with contextlib.suppress(BrokenPipeError):
                    self._process.stdin.write(json.dumps(request).encode() + b"\n")
                if line := self._process.stdout.readline():
                    return int(line)
                raise GossamerError(f"the process of tflite-micro {self._process.ending()}")
            except BaseException:  # after an interrupt, its answer would be taken for that of the next request
                self._stop()
                raise

    def _stop(self) -> None:
        if self._process is not None:
            self._process.close()
        self._process = None

    def _forget(self) -> None:
        self._lock = threading.Lock()
        self._process = None


_SERVER: Final = _Server()


def _last_line(text: bytes) -> str:
    return (text.decode("utf-8", "replace").strip().splitlines() or ["it said nothing"])[-1]


def _found(folder: Path, number: int, sets: int) -> Answer | OracleError | None:
    refused = folder / f"{number}.refused"
    if refused.exists():
        return OracleError(f"tflite-micro refuses the model: {refused.read_text('utf-8')}")
    answer = folder / f"{number}.answer.npz"
    if not answer.exists():
        return None
    with np.load(answer) as stored:
        found = dict(stored)
    outputs = [found[f"out_{position}"] for position in range(sum(name.startswith("out_") for name in found))]
    tensors = {int(name.removeprefix("tensor_")): rows for name, rows in found.items() if name.startswith("tensor_")}
    return Answer(
        [[rows[row] for rows in outputs] for row in range(sets)],
        int(found["arena_bytes"]),
        [{index: rows[row] for index, rows in tensors.items()} for row in range(sets)] if tensors else [],
    )
