"""Open a place by its name; find first what its nodes need."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

from gossamer.errors import ExperimentError, Problem, need_linux
from gossamer.experiment import Experiment, drains
from gossamer.experiment._model import has_virtual_time
from gossamer.job import Job
from gossamer.place import Place, Tell
from gossamer.system import IS_WINDOWS

if TYPE_CHECKING:
    from gossamer.hil import Port
    from gossamer.runs.bench import BenchRequest
    from gossamer.timing.workload import Workload


def open_place(
    job: Job,
    where: str,
    engine: str,
    folder: Path,
    tell: Tell,
    threads: int | None = None,
    bench: BenchRequest | None = None,
    told: Callable[[Port, str], None] = lambda port, text: None,
    workload: Workload | None = None,
) -> Place:
    """Open the place; imported late, so that a broken one does not stop the others."""
    from gossamer import twin_sim
    from gossamer.twin_sim.batteries import with_batteries

    if where not in ("hil", "emu"):
        return twin_sim.open_place(job, where, engine, folder, threads, tell, workload)
    return with_batteries(_open_boards(job, where, folder, tell, bench, told), job, folder, workload)


def _open_boards(
    job: Job, where: str, folder: Path, tell: Tell, bench: BenchRequest | None, told: Callable[[Port, str], None]
) -> Place:
    """Open real or emulated boards."""
    if where == "hil":
        from gossamer.runs.bench import open_hil

        assert bench is not None
        return open_hil(job, bench, folder, tell, told)
    if job.experiment.emu.backend == "remote":
        from gossamer.link.remote_place import RemotePlace
        from gossamer.util.keys import given_key

        return RemotePlace(job, folder, job.experiment.emu, given_key(), tell=tell)
    if job.experiment.emu.machine == "esp32s3":
        from gossamer.toolchain import find_esp_emu
        from gossamer.twin_emu.machines.esp_emu import EspEmuPlace
        from gossamer.twin_emu.machines.espressif import EspressifPlace

        return (EspressifPlace if find_esp_emu() is None else EspEmuPlace)(job, folder, tell=tell)
    if job.experiment.emu.renode is not None:
        from gossamer.twin_emu.renode.opened import OpenedRenodePlace

        return OpenedRenodePlace(job, folder, tell=tell)
    if job.experiment.emu.machine == "renode":
        from gossamer.twin_emu.renode.place import RenodePlace

        return RenodePlace(job, folder, tell=tell)
    from gossamer.twin_emu import EmuPlace

    return EmuPlace(job, folder, tell=tell)


def runs_in_real_time(where: str, experiment: Experiment) -> bool:
    """Tell whether real clocks would decide the result of an experiment in a place."""
    return experiment.experiment.pace == "free" and not has_virtual_time(experiment, where)


def lockstep_note(experiment: Experiment) -> str | None:
    """Return a note for an experiment in lockstep whose links take time, if that cannot change the result."""
    options = experiment.timed_link_options
    if experiment.policy.name == "gossipfl":  # It pairs nodes by their bandwidth.
        options = tuple(name for name in options if name == "link.delay_ms")
    if experiment.experiment.pace == "free" or not options or drains(experiment):
        return None
    return (
        f"note: in lockstep, every round waits for its frames, so the times of {' and '.join(options)} cannot change "
        'what is learned; with experiment.pace = "free", they do'
    )


def check_translated(experiment: Experiment) -> None:
    """Raise an error with what must change in the model and the rule classes that only the simulator can run.

    Raises: ExperimentError if the model is among them, and otherwise RulesError.
    """
    problems = []
    if experiment.model.needs_torch:
        from gossamer.models.modules.obstacles import model_obstacles

        problems = model_obstacles(experiment)
    if programs := list(filter(None, (experiment.policy.program, experiment.schedule.program))):
        from gossamer.rules import RulesError
        from gossamer.rules.program import require_translation

        try:
            require_translation(*programs)
        except RulesError as error:
            if not problems:
                raise
            problems += [Problem("", "", str(problem)) for problem in error.problems]
    if problems:
        raise ExperimentError(problems)


def check_place(where: str, experiment: Experiment) -> None:
    """Find what nodes need that are not simulated: as processes, emulated, or on boards. Raises GossamerError."""
    from gossamer import native
    from gossamer.link.free import check_real_time
    from gossamer.link.virtual import check_virtual_clock

    check_translated(experiment)
    experiment.faults.refuse_attack()
    if where == "emu" or IS_WINDOWS:  # which cannot wait for a port, or hand a socket to a node
        need_linux(f"--on {where}", instead="use --on sim, which gives the same weights")
    if where == "emu" and experiment.has_virtual_clock:
        check_virtual_clock(experiment)
    else:
        check_real_time(experiment)
    if where == "host":
        native.find_compiler()
    if where == "emu":
        _check_emulation(experiment)


def _check_emulation(experiment: Experiment) -> None:
    """Find what emulated nodes need. Raises GossamerError."""
    from gossamer import toolchain

    emu, wait_s = experiment.emu, 0.0
    if emu.backend == "remote":
        from gossamer.twin_emu.clusters.gateway import BROKER_WAIT_S
        from gossamer.util.keys import given_key

        given_key()
        wait_s = BROKER_WAIT_S
    else:
        toolchain.find()
        if emu.machine == "esp32s3":
            if toolchain.find_esp_emu() is None:
                toolchain.find_espressif_emulator()
        elif emu.machine == "renode":
            if emu.renode is None:
                toolchain.find_renode()
        else:
            toolchain.find_emulator()
    if emu.backend == "docker" and emu.machine == "renode":
        from gossamer.twin_emu.renode import container

        container.check(toolchain.find_renode())
    elif emu.backend == "docker":
        from gossamer.twin_emu.containers.containers import check

        check(emu.image)
    _check_broker(emu.broker, experiment, wait_s)


def check_boards(bench: BenchRequest, experiment: Experiment) -> None:
    """Find the boards, and what they need. Raises GossamerError."""
    from gossamer.runs.bench import check_bench

    check_bench(bench, experiment)
    if bench.broker is None:  # Otherwise a password may have to be asked for first.
        _check_broker(experiment.hil.broker, experiment, 0.0)


def _check_broker(broker: str, experiment: Experiment, wait_s: float) -> None:
    if broker != "none":
        from gossamer.link.mqtt import check_broker

        check_broker(broker, experiment.link.mtu_bytes, wait_s)
