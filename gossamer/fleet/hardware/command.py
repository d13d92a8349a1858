"""Do `gossamer fleet flash`: everything that can be refused is checked before the first board is written."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager, nullcontext, suppress
from dataclasses import dataclass, field, replace
from functools import cache, partial
from pathlib import Path

from gossamer.errors import RunError
from gossamer.experiment import NodeBuffers
from gossamer.fleet.config.board import BoardKind
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.config.front import SPEECH_MODELS
from gossamer.fleet.config.named_boards import missing_controls
from gossamer.fleet.esp_idf.board_notes import check_application
from gossamer.fleet.esp_idf.cmake import link_project, linked_folder
from gossamer.fleet.esp_idf.sdkconfig import RADIO
from gossamer.fleet.firmware.build import build_folder
from gossamer.fleet.folder.fingerprints import doubt_about_key
from gossamer.fleet.folder.folder import FleetFolder, is_fleet_folder, read_fleet_key
from gossamer.fleet.folder.register import Flashed, Register
from gossamer.fleet.folder.releases.review import lost_learning
from gossamer.fleet.folder.releases.store import Store
from gossamer.fleet.hardware.broker_name import flashed_name, save_name
from gossamer.fleet.hardware.console import await_start
from gossamer.fleet.hardware.kinds import Kinds, named_kind
from gossamer.fleet.hardware.plan import Marks, Placement, place_boards
from gossamer.fleet.hardware.program import Variant, check_ram, leaving_radio, uses_radio
from gossamer.fleet.hardware.writing import check_layout, clearing, installing
from gossamer.hil import Port
from gossamer.hil.flash import side_by_side, write_in_order
from gossamer.hil.idf.contents import Board, Tag, connected, read_board
from gossamer.hil.idf.dialog import Dialog
from gossamer.hil.idf.idf import Idf, ProgramTooLargeError, find_idf
from gossamer.hil.idf.network import AskSecret, Network, changed_network
from gossamer.hil.idf.program import Parts, Program
from gossamer.hil.usb import UsbBench
from gossamer.system import quoted, system
from gossamer.util.keys import fingerprint_of


@dataclass(frozen=True)
class FlashRequest:
    """The command's options."""

    fleet: Fleet
    out: Path
    ports: Sequence[str] = ()
    replaces: int | None = None
    wifi: str | None = None
    broker: str | None = None
    name: str | None = None
    replace: bool = False
    dry_run: bool = False
    board: str | None = None  # the kind of the boards that the register does not know


@dataclass
class FlashResult:
    """Hold what was planned and built. A board runs unless it has an error, or this was a dry run."""

    idf: Idf | None  # only a dry run does without one
    placements: list[Placement] = field(default_factory=list)
    programs: dict[int, Program] = field(default_factory=dict)  # by board
    errors: dict[Port, RunError] = field(default_factory=dict)

    def attempt(self, work: Callable[[Port], object], ports: Sequence[Port]) -> None:
        """Do something to all boards without an error at once; the failure of one does not stop the others."""

        def guarded(port: Port) -> None:
            try:
                work(port)
            except RunError as error:
                self.errors[port] = error

        side_by_side(guarded, [port for port in ports if port not in self.errors])


def flash_fleet(request: FlashRequest, dialog: Dialog) -> FlashResult:
    """Build, flash and start the connected boards. Raises GossamerError, OSError for what concerns all of them."""
    fleet, out, project = request.fleet, request.out, request.fleet.path.parent
    if not (project / "CMakeLists.txt").is_file():
        mend = "put it into a project that `gossamer new NAME --from sensor` has made"
        if fleet.own.features:
            build = quoted("gossamer", "fleet", "build", fleet.path, "--package", "arduino")
            mend = f"run `{build}` and upload its sketch with the Arduino IDE, or {mend}"
        raise RunError("has no CMakeLists.txt beside it", str(fleet.path), mend)
    named_kind(fleet, request.board)
    for line in check_application(fleet, project / "main"):
        dialog.say(line)
    if request.dry_run:
        return _rehearse(request, dialog)
    last_used = linked_folder(project, fleet.path.name)  # it stays linked until there is a fleet in `out`
    link_project(fleet.path, last_used if is_fleet_folder(last_used) and not is_fleet_folder(out) else out)
    result = FlashResult(idf := find_idf())
    with _only_one(project), closing(UsbBench(request.ports)) as bench:
        ports = connected(bench, request.ports)
        network, register = _network(request, dialog.ask_secret), Register.read(out)
        concerns = _plan(request, bench, ports, register, result, dialog)
        if not result.placements:
            return result
        if concerns:
            if is_fleet_folder(out):  # the owner is not asked about something that the build would then refuse
                list(_build_folder(replace(request, dry_run=True), register, result.placements))
            dialog.confirm(concerns)
        if network is not None:
            network = network.with_logins((placement.number for placement in result.placements), dialog.ask_secret)
        for line in _build_folder(request, register, result.placements):
            dialog.say(line)
        link_project(fleet.path, out)
        result.placements = _with_losses(out, result.placements)  # now with the release that was just built
        _warn_about_network(request, network, register, result.placements, dialog)
        switches = _switches_to_broker(request)
        with leaving_radio(project) if switches else nullcontext():
            _build_programs(request, idf, network, result, dialog)
            if network is not None:
                _save_network(out, network)
        if switches:
            dialog.say(f"set {_describe_switch(project)}")
        _write(request, register, network, result, dialog)
        placed = {placement.board.port: placement for placement in result.placements}

        def start(port: Port) -> None:
            number = placed[port].number
            joins = network is not None and _variant(request, placed[port]).settings().get(RADIO) != "y"
            await_start(bench, port, number, lambda line: dialog.say(f"board {number}  {line}"), joins=joins)

        result.attempt(start, list(placed))
    return result


def _rehearse(request: FlashRequest, dialog: Dialog) -> FlashResult:
    """Read the boards and say what would happen. This needs neither ESP-IDF nor a password."""

    def would_ask(what: str, variable: str) -> str:
        dialog.say(f"would ask first: {what}")
        return ""

    result = FlashResult(None)
    with closing(UsbBench(request.ports)) as bench:
        ports = connected(bench, request.ports)
        network, register = _network(request, would_ask), Register.read(request.out)
        for concern in _plan(request, bench, ports, register, result, dialog):
            dialog.say(f"would ask first: {concern}")
    if result.placements:
        for line in _build_folder(request, register, result.placements):
            dialog.say(line)
        _warn_about_network(request, network, register, result.placements, dialog)
        if _switches_to_broker(request):
            dialog.say(f"would set {_describe_switch(request.fleet.path.parent)}")
    try:
        result.idf = find_idf()
        dialog.say(f"would build the program with {result.idf}")
    except RunError as error:
        dialog.say(f"warning: the program cannot be built yet: {error}")
    dialog.say("nothing was written")
    return result


def _network(request: FlashRequest, ask: AskSecret) -> Network | None:
    stored = Network.read(request.out)
    usual_name = flashed_name(request.out) or request.fleet.name
    return changed_network(stored, request.wifi, request.broker, request.name, usual_name, ask)


@contextmanager
def _only_one(project: Path) -> Iterator[None]:
    """Keep a second command out of a project, because both would hand out the same number."""
    with ExitStack() as stack:
        try:
            stack.enter_context(system.locked(project, wait=False))
        except BlockingIOError:
            raise RunError("another `fleet flash` is using it", str(project), "wait for it to finish") from None
        yield


def _variant(request: FlashRequest, placement: Placement) -> Variant:
    return _variant_for(request, placement.number, placement.kind)


def _variant_for(request: FlashRequest, number: int, kind: BoardKind | None) -> Variant:
    fleet = request.fleet
    is_first = kind is None or kind == fleet.own.board[0]
    return Variant(fleet.path.parent, request.out, fleet.rules.boards.declared(number), kind, is_first)


def _plan(
    request: FlashRequest,
    bench: UsbBench,
    ports: Sequence[Port],
    register: Register,
    result: FlashResult,
    dialog: Dialog,
) -> list[str]:
    """Read the boards, and place those that the program can run on; return what needs the owner's consent."""
    boards: dict[Port, Board] = {}
    kinds = Kinds(request.fleet, register, named_kind(request.fleet, request.board))

    def read(port: Port) -> None:
        bench.take(port)
        boards[port] = read_board(port)
        kinds.of(boards[port])  # A board whose kind is in doubt gets no number.

    def suits(board: Board, number: int) -> bool:
        with suppress(RunError):
            _variant_for(request, number, kinds.of(board)).check_board(board)
            return True
        return False

    result.attempt(read, ports)
    marks = Marks.read(request.out)
    while usable := [boards[port] for port in ports if port not in result.errors]:
        try:
            placements = place_boards(usable, register, marks, request.replaces, suits)
        except RunError as error:  # the board that --replaces misses may be one that has failed
            raise RunError("\n".join(map(str, [*result.errors.values(), error]))) from error
        placements = [_with_kind(placement, kinds) for placement in placements]
        for placement in placements:
            try:
                _variant(request, placement).check_board(placement.board)
            except RunError as error:
                result.errors[placement.board.port] = error
                break  # the number that it would have got is free again
        else:
            result.placements = [_with_consent(request, one) for one in _with_losses(request.out, placements)]
            break
    for placement in result.placements:
        dialog.say(placement.describe(may_lose=request.replace))
        for line in kinds.notes(placement.board):
            dialog.say(line)
    concerns = [concern for placement in result.placements for concern in placement.concerns]
    if result.placements and (doubt := doubt_about_key(request.out)):
        return [doubt, *concerns]
    return concerns


def _with_kind(placement: Placement, kinds: Kinds) -> Placement:
    concerns = (*placement.concerns, *kinds.concerns(placement.board))
    return replace(placement, kind=kinds.of(placement.board), concerns=concerns)


def _with_losses(out: Path, placements: Sequence[Placement]) -> list[Placement]:
    """Add what each board loses on the way to the folder's newest release."""
    store = Store(out)

    @cache
    def losses(release: int) -> tuple[str, ...]:
        before, after = store.releases.get(release), store.newest
        return tuple(lost_learning(store, before, after)) if before and after and before != after else ()

    return [
        replace(one, losses=losses(one.board.newest_release)) if one.keeps and not one.is_ahead else one
        for one in placements
    ]


def _with_consent(request: FlashRequest, placement: Placement) -> Placement:
    """Ask before a taught board gets an earlier build's losses, unless this command has --replace too."""
    if request.replace or not (placement.losses and placement.board.has_learned):
        return placement
    concern = f"{placement.board} will lose {', and also '.join(placement.losses)}"
    return replace(placement, concerns=(*placement.concerns, concern))


def _build_folder(request: FlashRequest, register: Register, placements: Sequence[Placement]) -> Iterator[str]:
    fleet, out = request.fleet, request.out
    linked = [high for _, high in fleet.own.pairs]
    highest = max([*register.macs, *linked, *(placement.number for placement in placements)])
    boards = max(highest + 1, FleetFolder.read(out).boards if is_fleet_folder(out) else 0)
    is_unused = not register.macs and not any(placement.keeps for placement in placements)
    may_lose = request.replace or is_unused
    return build_folder(
        fleet, out, boards, None, replace=may_lose, rescale=None, new_key=False, quiet=True, dry_run=request.dry_run
    )


def _switches_to_broker(request: FlashRequest) -> bool:
    return request.broker is not None and uses_radio(request.fleet.path.parent)


def _describe_switch(project: Path) -> str:
    return f"CONFIG_{RADIO}=n in {project / 'sdkconfig.defaults'}: boards on ESP-NOW need flashing again"


def _save_network(out: Path, network: Network) -> None:
    if (name := flashed_name(out)) is not None:  # The old name holds until a board has got the new one.
        save_name(out, name)
    network.save(out)


def _warn_about_network(
    request: FlashRequest, network: Network | None, register: Register, placements: Sequence[Placement], dialog: Dialog
) -> None:
    name = flashed_name(request.out)
    absent = sorted(register.macs.keys() - {placement.number for placement in placements})
    if network is not None and name not in (None, network.run) and absent:
        boards = _listed(absent)
        dialog.say(f"warning: until you flash them too, these boards keep the name {name} at the broker: {boards}")
    unset = [one for one in placements if not one.keeps or one.board.has_lost_settings]
    alone = [one.number for one in unset if _variant(request, one).settings().get(RADIO) != "y"]
    if network is None and alone:
        what = f"without network settings, these boards cannot reach any others, and learn alone: {_listed(alone)}"
        fix = f"add --wifi and --broker, or set CONFIG_{RADIO}=y in sdkconfig.defaults for ESP-NOW"
        dialog.say(f"warning: {what}; {fix}")


def _listed(numbers: Sequence[int]) -> str:
    return ", ".join(map(str, numbers))


def _build(variant: Variant, fleet: Fleet, idf: Idf, dialog: Dialog) -> Program:
    """Build one program. If it is too large, the error advises a smaller backbone only where the owner chose one."""
    try:
        return variant.build(idf, partial(dialog.progress, "building"))
    except ProgramTooLargeError as error:
        backbone = fleet.own.front.file
        if backbone is None or backbone.name in SPEECH_MODELS:  # The speech models all have the same size.
            raise
        raise RunError(error.what, error.where, f"choose a smaller backbone, or {error.mend}") from error


def _build_programs(
    request: FlashRequest, idf: Idf, network: Network | None, result: FlashResult, dialog: Dialog
) -> None:
    image, built, said = FleetFolder.read(request.out).image, dict[Path, Program](), set()
    if idf.needs_download:
        dialog.say("Docker first downloads Espressif's image, which has several gigabytes")
    for placement in result.placements:
        variant = _variant(request, placement)
        if variant.configured not in built:
            for line in variant.stale_settings():
                dialog.say(line)
            for line in missing_controls(variant.kind) if variant.kind else ():
                dialog.say(line)
            dialog.say(f"building the program{f' for {variant}' if str(variant) else ''} with {idf}")
            built[variant.configured] = _build(variant, request.fleet, idf, dialog)
            dialog.say(built[variant.configured].describe())
        program = result.programs[placement.number] = built[variant.configured]
        settings = variant.settings()
        link = None if network is None or settings.get(RADIO) == "y" else network.link
        if (line := check_ram(program, image, placement.number, link, NodeBuffers.configured(settings))) not in said:
            said.add(line)
            dialog.say(line)
        if not request.replace:
            check_layout(placement, program.table)


def _write(
    request: FlashRequest, register: Register, network: Network | None, result: FlashResult, dialog: Dialog
) -> None:
    """Clear the new boards, register all, and install. So a registered board never holds another fleet's data."""
    image = FleetFolder.read(request.out).image
    placements = {placement.board.port: placement for placement in result.placements}
    fingerprint = fingerprint_of(read_fleet_key(request.out))
    clear = {}
    install = {}
    for port, placement in placements.items():
        program = result.programs[placement.number]
        identity = (request.out / f"identity-{placement.number}.bin").read_bytes()
        install[port] = installing(placement, program, image, identity, Tag(placement.number, fingerprint), network)
        if not placement.keeps:
            clear[port] = clearing(placement.board, program.table)

    def write(verb: str, parts: Mapping[Port, Parts], port: Port) -> None:
        number = placements[port].number
        on_progress = partial(dialog.progress, f"{verb} board {number}")
        try:
            write_in_order(port, placements[port].board.mac, parts[port], on_progress, starts=parts is install)
        except RunError as error:
            again = "repeat the command to finish"
            if placements[port].keeps:
                again += "; nothing that the board has learned is lost"
            raise RunError(error.what, f"board {number} at {port.path}", f"{error.mend}, and {again}") from error

    result.attempt(partial(write, "clearing", clear), list(clear))
    for port, placement in placements.items():
        if port not in result.errors:
            flashed = Flashed(placement.kind.name) if placement.kind else None
            register.enter(placement.number, placement.board.mac, flashed)
    result.attempt(partial(write, "writing", install), list(install))
    for port, placement in placements.items():
        if port not in result.errors and (kind := placement.kind) is not None:
            register.enter(
                placement.number, placement.board.mac, Flashed(kind.name, kind.wiring(request.fleet.own.sense))
            )
    if network is not None and install.keys() - result.errors.keys():
        save_name(request.out, network.run)
