"""Find the boards of an experiment, or virtual ones, and open them as its place."""

from __future__ import annotations

import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

from gossamer.errors import GossamerError, RunError, need_linux
from gossamer.experiment import Experiment
from gossamer.experiment.rules_memory import rules_memory, temporaries_hint
from gossamer.job import Job
from gossamer.place import Place, Tell
from gossamer.results.recorded import is_run, read_info
from gossamer.system import IS_WINDOWS, quoted, system

if TYPE_CHECKING:
    from gossamer.hil import Bench, Port
    from gossamer.hil.power import PowerSwitch
    from gossamer.runs.dialog import TerminalDialog
    from gossamer.toolchain import Image

DESK: Final = Path("boards.toml")


@dataclass(frozen=True)
class BenchRequest:
    """Hold what the command line says of boards."""

    ports: tuple[str, ...] = ()
    desk: Path | None = None
    virtual: int = 0
    flash: bool = True
    wifi: str | None = None
    broker: str | None = None
    agrees: bool = False  # Overwrite a fleet's board or other firmware without asking.

    def check(self, on: str) -> None:
        """Raise GossamerError for what goes not together, or not with the place."""
        if (self.wifi is not None or self.broker is not None or self.agrees) and (on != "hil" or self.virtual):
            raise GossamerError("--wifi, --broker and --yes are for real boards: give --on hil, without --virtual")
        if self.wifi is not None and self.broker is None:
            raise GossamerError("--wifi needs --broker, as in --wifi home --broker mqtt://192.168.1.10")
        if self.broker is not None and self.wifi is None and (self.ports or self.desk):
            raise GossamerError("--broker alone uses no cables: add --wifi to flash, or leave out --port and --boards")
        if on != "hil" and self != BenchRequest():
            what = f"--virtual, --port, --boards and --no-flash apply to --on hil, not --on {on}"
            raise GossamerError(what)
        if self.virtual and self != BenchRequest(virtual=self.virtual):
            raise GossamerError("--port, --boards and --no-flash are for real boards: leave out --virtual")

    def options(self) -> str:
        """Return the options with which a run continues on the same boards."""
        if self.broker is not None:
            return f" --broker {quoted(self.broker)}"
        words = [f"--port {quoted(path)}" for path in self.ports]
        words += [f"--boards {quoted(self.desk)}"] if self.desk is not None else []
        words += [f"--virtual {self.virtual}"] if self.virtual else []
        words += [] if self.flash else ["--no-flash"]
        return "".join(f" {word}" for word in words)


def check_bench(request: BenchRequest, experiment: Experiment) -> None:
    """Find what boards need, and boards. Raises GossamerError."""
    from gossamer import toolchain
    from gossamer.hil.place import assign

    nodes = experiment.experiment.nodes
    if request.broker is not None:
        from gossamer.hil.idf.wireless import check_wireless

        check_wireless(experiment, request.broker, may_flash=request.wifi is not None)
        return
    if experiment.hil.backend == "remote":
        if options := request.options().strip():
            what = "boards that connect through a broker are not attached to this machine"
            raise RunError(what, options, 'leave it out, or set hil.backend = "lines"')
        return
    if request.virtual:
        if request.virtual < nodes:
            what = f"the experiment has {nodes} nodes"
            raise RunError(what, f"--virtual {request.virtual}", f"give --virtual {nodes}")
        toolchain.find()
        toolchain.find_emulator()
        return
    from gossamer.hil.usb import find_ports

    wanted = known_boards(request, nodes)
    ports = find_ports(request.ports, wanted.values())
    try:
        assign(ports, wanted, nodes)
    except RunError as error:
        if ports:
            raise
        raise RunError(error.what, error.where, f"{error.mend}; for boards on Wi-Fi, add --broker") from error
    if request.flash:
        toolchain.find()


def open_hil(job: Job, request: BenchRequest, folder: Path, tell: Tell, told: Callable[[Port, str], None]) -> Place:
    """Open the place; `told` hears what boards are doing while they are made ready."""
    from gossamer.hil.cables import CableLog, logging_cables

    with logging_cables(CableLog(lambda port, text: tell("progress", why=f"warning: {port}: {text}"))):
        return _open_hil(job, request, folder, tell, told)


def _open_hil(job: Job, request: BenchRequest, folder: Path, tell: Tell, told: Callable[[Port, str], None]) -> Place:
    from gossamer.runs.dialog import TerminalDialog
    from gossamer.util.keys import kept_key

    if IS_WINDOWS:  # which cannot wait for a port
        need_linux("an experiment on boards")
    dialog = TerminalDialog(agrees=request.agrees, show=lambda line: tell("progress", why=line))
    if request.broker is not None:
        with dialog:
            return _open_wireless(job, request, folder, tell, dialog)
    if job.experiment.hil.backend == "remote":
        from gossamer.hil.networked import NetworkedPlace

        return NetworkedPlace(job, folder, job.experiment.hil, _key_of_flashed(job), tell=tell)
    from gossamer.hil import HilPlace

    if request.virtual:
        from gossamer.twin_emu.machines.virtual import VirtualBench

        check_fits(job)
        return HilPlace(job, folder, VirtualBench(request.virtual, folder / "state" / "boards"), tell=tell)
    wanted, switches = wanted_boards(request), power_switches(request, lambda text: dialog.say(f"warning: {text}"))
    if request.flash:
        with dialog:
            earlier = _earlier_boards(folder)
            bench, wanted, key = prepare_wired(
                job, request.ports, wanted, dialog, told, earlier=earlier, switches=switches
            )
    else:
        from gossamer.hil.usb import UsbBench

        key = kept_key(job.image)
        clock_mhz = job.experiment.hil.clock_mhz
        bench = UsbBench(request.ports, list(wanted.values()), flashes=False, told=told, clock_mhz=clock_mhz)
    return HilPlace(job, folder, bench, wanted, key, tell, switches=switches)


def prepare_wired(
    job: Job,
    paths: Sequence[str],
    wanted: Mapping[int, str],
    dialog: TerminalDialog,
    told: Callable[[Port, str], None],
    *,
    earlier: Mapping[int, str] | None = None,
    switches: Mapping[int, PowerSwitch] | None = None,
    defer: Callable[[RunError], None] | None = None,
) -> tuple[Bench, Mapping[int, str], bytes]:
    """Choose the firmware for boards on serial lines. Raises GossamerError, OSError.

    Returns the bench that flashes it, which board is which node, and the run's key. Nothing is written yet.
    The `earlier` boards of a run are preferred, and `switches` are for boards that do not answer. With `defer`, the
    nodes of ports that fail are left out, and it is given the error.
    """
    from gossamer.hil.choosing import Choice
    from gossamer.runs.wired import IdfBench, bare_bench
    from gossamer.util.keys import new_key

    choice = Choice(wanted, earlier or {}, switches or {}, defer)
    if _fits_bare_metal(job):
        return *bare_bench(job, paths, choice, dialog, told), new_key(job.image)
    dialog.say("the nodes need more memory than the bare-metal firmware has, so they run on ESP-IDF")
    bench = IdfBench(job, paths, choice, dialog)
    return bench, bench.assignment, new_key(job.image)


def _fits_bare_metal(job: Job) -> bool:
    from gossamer.native import rules_sources
    from gossamer.toolchain import ToolchainError, esp32s3

    if any(placement.psram_bytes for placement in job.placements.values()):
        return False
    try:
        image = esp32s3.build_node(job.experiment.hil.clock_mhz, rules=rules_sources(job))
    except ToolchainError as error:
        if "the largest symbols" in error.what:  # This firmware loads the rules' tables into RAM.
            return False
        raise
    return sum(ram_parts(job, image).values()) <= image.symbols["gs_data_bytes"][0]


def _open_wireless(job: Job, request: BenchRequest, folder: Path, tell: Tell, dialog: TerminalDialog) -> Place:
    """Flash the boards if --wifi is given and all are plugged in. Otherwise they must be at the broker already."""
    from gossamer.hil.choosing import Choice
    from gossamer.hil.idf.wireless import WirelessBench
    from gossamer.hil.place import assign
    from gossamer.hil.usb import find_ports

    assert request.broker is not None
    bench = WirelessBench(job, request.broker, dialog)
    if request.wifi is None or not request.flash:
        return bench.place(bench.find(None), folder, tell)
    nodes = job.experiment.experiment.nodes
    try:
        wanted = wanted_boards(request)
        if len(find_ports(request.ports, wanted.values())) >= nodes:  # Telling boards apart restarts them.
            known_boards(request, nodes)
        assign(find_ports(request.ports, wanted.values()), wanted, nodes)
    except RunError as shortage:
        return bench.place(bench.find(shortage), folder, tell)
    choice = Choice(wanted, switches=power_switches(request, lambda text: dialog.say(f"warning: {text}")))
    return bench.place(bench.flash(request.wifi, request.ports, choice), folder, tell)


def _key_of_flashed(job: Job) -> bytes:
    """Return the key of boards that were flashed by hand: the one given, else the one kept. Raises RunError."""
    from gossamer.util.keys import given_key, is_key_given, kept_key

    return given_key() if is_key_given() else kept_key(job.image)


def check_fits(job: Job) -> None:
    """Raise ToolchainError for an experiment whose nodes do not fit a board."""
    from gossamer.toolchain import esp32s3

    image = bare_metal_node(job)
    check_ram(job, image, ram_parts(job, image))
    esp32s3.check_experiment(image, job.image)


def wanted_boards(request: BenchRequest) -> Mapping[int, str]:
    """Return which board is which node, as far as a file says so."""
    from gossamer.hil.boards_file import read_desk

    path = _desk_file(request)
    return {} if path is None else read_desk(path)


def power_switches(request: BenchRequest, warn: Callable[[str], None]) -> Mapping[int, PowerSwitch]:
    """Return the commands of the same file that switch the power of nodes."""
    from gossamer.hil.boards_file import read_switches

    path = _desk_file(request)
    return {} if path is None else read_switches(path, warn)


def _desk_file(request: BenchRequest) -> Path | None:
    return request.desk or (DESK if DESK.exists() and not request.ports else None)


def _earlier_boards(folder: Path) -> dict[int, str]:
    """Return the boards on which the run in a folder has been, which hold its checkpoints."""
    boards = read_info(folder).get("facts", {}).get("boards", ()) if is_run(folder) else ()
    return dict(enumerate(map(str, boards)))


def known_boards(request: BenchRequest, nodes: int) -> Mapping[int, str]:
    """Return the same, after boards were asked for their MAC addresses if the file names any.

    A named board that is missing has its power cycled, if the file says how.
    """
    from gossamer.hil.bench import as_mac
    from gossamer.hil.choosing import Choice, switch_on_missing
    from gossamer.hil.usb import tell_apart

    wanted = wanted_boards(request)
    for path in missing_ports(request.ports):
        raise RunError("does not exist", path, "list the boards with: gossamer board list")
    names = [name for node, name in wanted.items() if node < nodes]
    if any(map(as_mac, names)):
        tell_apart(names, request.ports)
    switches = power_switches(request, lambda text: None)  # Opening the boards gives the warning.
    appeared = switch_on_missing(Choice(wanted, switches=switches), nodes, partial(print, file=sys.stderr, flush=True))
    if appeared and any(map(as_mac, names)):
        tell_apart(names, [port.path for port in appeared])
    return wanted


def missing_ports(paths: Sequence[str]) -> list[str]:
    """Return which of the ports that are named are not there."""
    return [path for path in paths if not system.port_exists(path)]


def ram_parts(job: Job, image: Image) -> dict[str, int]:
    """Return the bytes that a node takes of the ESP32-S3's data memory, by part.

    Raises BuildError without a C compiler of this machine, which the core is asked through.
    """
    from gossamer.twin_emu.checks.sizes import line_bytes
    from gossamer.twin_sim.native_nodes import node_parts

    boards, numbers = job.experiment.boards, range(len(job.shards))
    kinds = {boards.group_of(number): number for number in numbers}.values()  # one node of each group
    node = max((node_parts(job.image, "GS_LANES=1", node=number) for number in kinds), key=lambda it: sum(it.values()))
    arena = sum(size for name, size in node.items() if name != "node")
    return {
        "constants, data, bss, stack": image.constant_bytes + image.data_bytes + image.bss_bytes + image.stack_bytes,
        "experiment image, its copy": len(job.image),
        "arena, line": arena + line_bytes(int(job.config["mtu"])),
    }


def bare_metal_node(job: Job) -> Image:
    """Build the bare-metal firmware, which loads the rules' tables into RAM. Raises ToolchainError."""
    from gossamer.native import rules_sources
    from gossamer.toolchain import ToolchainError, esp32s3

    try:
        return esp32s3.build_node(job.experiment.hil.clock_mhz, rules=rules_sources(job))
    except ToolchainError as error:
        if "the largest symbols" in error.what and (table_bytes := rules_memory(job.experiment).table_bytes):
            raise ToolchainError(error.what, job.experiment.experiment.name, _tables_in_flash(table_bytes)) from error
        raise


def _tables_in_flash(table_bytes: int) -> str:
    return f"use --target esp_idf, which keeps the {table_bytes:,} bytes of the rules' tables in flash"


def check_ram(job: Job, image: Image, parts: Mapping[str, int]) -> None:
    """Raise ToolchainError where the parts of a node's memory are more than the ESP32-S3 has."""
    from gossamer.toolchain import ToolchainError

    missing = sum(parts.values()) - image.symbols["gs_data_bytes"][0]
    if missing > 0:
        what = f"a node needs {missing:,} bytes more than the ESP32-S3 has for data"
        mend = "choose a smaller model, batch, shard or FIFO: `gossamer experiment size` shows the breakdown"
        if job.placements:
            mend = "the bare firmware has no PSRAM or samples in flash; use real boards, --target esp_idf or --on emu"
        if (table_bytes := rules_memory(job.experiment).table_bytes) >= missing:
            mend += f"; or {_tables_in_flash(table_bytes)}"
        raise ToolchainError(what, job.experiment.experiment.name, mend + temporaries_hint(job.experiment, missing))
