"""Export what a node or a board learned in a recorded run, as an int8 model."""

from __future__ import annotations

import tempfile
from collections import Counter
from dataclasses import replace
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from gossamer._exporting._scaling import scaling_header
from gossamer._exporting.common import Listener, Written
from gossamer._exporting.networks import account, check_model, find_checkers
from gossamer.codegen import accuracies, conversions, graph_of, quantize_by_ranges
from gossamer.codegen import write_tflite as write
from gossamer.codegen.export import check_name, write_program
from gossamer.codegen.program import Settings, Target, compile_graph
from gossamer.errors import RunError
from gossamer.fleet.fetch import calibration, read_fetched
from gossamer.fleet.folder import FleetFolder, is_fleet_folder
from gossamer.fleet.recall import recall
from gossamer.job import Job
from gossamer.record import Run, read_run, recorded_reading
from gossamer.runs.jobs import prepare
from gossamer.spec import learner_named
from gossamer.spec.constants import LayerKind
from gossamer.spec.nn import Network
from gossamer.twin_sim import open_place
from gossamer.twin_sim.replay import replay
from gossamer.words import counted


def quantize_run(
    folder: Path, out: Path, name: str, node: int | None, check: bool, target: str, listener: Listener
) -> Written:
    """Write a node's trained model as int8 .tflite and C, and check it if that is asked for. Raises GossamerError."""
    check_name(name)
    if check:
        find_checkers(Target(target))
    run = read_run(folder)
    job = None
    if run.of_fleet:
        flat, ranges = _of_board(run, node, listener)
        graph = quantize_by_ranges(Network(run.experiment.network), flat, ranges, name)
    else:
        job, flat = _trained(run, node or 0, listener)
        graph = graph_of(job, flat, node or 0, name)
    model = out / f"{name}.tflite"
    others = {model.name: write(graph)}
    settings = Settings(name=name)
    program = compile_graph(graph, settings, str(model))
    told = ["its input is a window's features, each byte minus 128; accuracy is not measured: a fleet has no test set"]
    if job is not None:
        before, after = accuracies(job, flat, program)  # of the portable C, whose bits all targets have
        metric = job.task.metric
        scores = [f"{score:.2%}" if metric.is_fraction else metric.show(score) for score in (before, after)]
        told = [f"{metric.label} on {len(job.test_y):,} test samples: float {scores[0]}, int8 {scores[1]}"]
        if (header := scaling_header(name, job.experiment, recorded_reading(folder))) is not None:
            others[f"{name}_scaling.h"] = header
            told += [f"the model reads scaled features; {name}_scale_input in {out / name}_scaling.h scales yours"]
        told += [job.task.meaning] if job.task.meaning else []
    if any(layer.kind is LayerKind.NORM for layer in run.experiment.network.layers):
        told += ["its normalization layers run in float32; a model without them is about twice as fast on the chip"]
    if Target(target) is not settings.target:
        settings = replace(settings, target=Target(target))
        program = compile_graph(graph, settings, str(model))
    files = write_program(program, out, others=others | conversions(program))
    for line in (f"wrote {model}", *account(out, program, files), *told):
        listener.say(line)
    equal = not check or check_model(model, settings, listener)
    return Written(tuple(files), program.arena.peak_bytes, program.flash_bytes, equal)


def _of_board(run: Run, node: int | None, listener: Listener) -> tuple[NDArray[np.float32], NDArray[np.float32]]:
    """Return weights and ranges of a fleet's board: as they were fetched, or by its journal. Raises RunError."""
    folder = FleetFolder.read(run.folder) if is_fleet_folder(run.folder) else None
    if (folder.fleet.learner if folder else learner_named(run.info["facts"].get("learner"))).learns_normal:
        fix = "a board keeps samples of its own machine and no model; `gossamer fleet fetch` prints their limit"
        raise RunError("belongs to an anomaly detection fleet, which has nothing to export", str(run.folder), fix)
    if folder is None or not folder.has_journals:
        return read_fetched(run, node)
    node, learned = min(recall(folder, [] if node is None else [node], listener.note).items())
    listener.say(f"{run.folder}: board {node} after {counted(learned.rounds, 'round')}, computed from its journal")
    return learned.weights, calibration(run, node, Counter(learned.labels).values(), learned.ranges)


def _trained(run: Run, node: int, listener: Listener) -> tuple[Job, NDArray[np.float32]]:
    """Return the job of an experiment's run, and a node's last weights [P]. Raises RunError."""
    if not 0 <= node < run.nodes:
        raise RunError(f"there is no node {node}", str(run.folder), f"choose one of 0 to {run.nodes - 1}")
    if not run.rounds:
        raise RunError("no round was recorded", str(run.folder), "continue it with gossamer run --resume")
    job = prepare(run.folder / "experiment.toml", [], listener.warn, reading=recorded_reading(run.folder))
    flat = _last_weights(run, job, listener)[:, node]
    _warn_of_divergence(run, node, listener)
    return job, flat


def _warn_of_divergence(run: Run, node: int, listener: Listener) -> None:
    rounds = int(run.columns["diverged"][:, node].sum())
    if rounds:
        what = f"node {node} diverged in {rounds} of {counted(run.rounds, 'round')}, and learned nothing in them"
        listener.note(f"{what}: choose another --node, or run it again with a lower train.lr")


def _last_weights(run: Run, job: Job, listener: Listener) -> NDArray[np.float32]:
    """Return the weights [P, N] after the last recorded round.

    Where the place could not tell them (a process, a board) the simulator computes them again: the same bits, which
    the recorded CRCs prove. Raises RunError if they do not.
    """
    kept = run.weights()
    if kept is not None:
        return kept
    listener.say(f"{run.folder}: computing {counted(run.rounds, 'round')} again to recover the weights")
    weights = replay(run, job).weights if run.in_real_time else _simulated(job, run.rounds)
    if weights is None or not run.is_last(weights):
        replaying = "gossamer experiment replay names the first difference"
        mend = replaying if run.in_real_time else "compare it with a run on sim"
        raise RunError("the simulator's final weights differ from the recorded ones", str(run.folder), mend)
    return weights


def _simulated(job: Job, rounds: int) -> NDArray[np.float32] | None:
    with tempfile.TemporaryDirectory() as state, open_place(job, "sim", "numpy", Path(state), None) as place:
        place.start(0)
        for number in range(rounds):
            place.round(number)
        return place.weights()
