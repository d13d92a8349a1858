"""Do the commands of `gossamer fleet` that prepare real boards or talk to them."""

from __future__ import annotations

import math
import re
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Final

from gossamer.cli.printing import note, typed_lines
from gossamer.errors import RunError
from gossamer.fleet.broker.answering import AnsweringBroker
from gossamer.fleet.broker.at_broker import FleetBroker
from gossamer.fleet.broker.forget import Forgetter
from gossamer.fleet.broker.person import Interview
from gossamer.fleet.broker.questions import Answerer, Question
from gossamer.fleet.broker.rollout import Plan, Rollout
from gossamer.fleet.broker.status import requests_of
from gossamer.fleet.broker.watch import watching
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.firmware.build import build_folder, places_of, planned_release, restore_release
from gossamer.fleet.folder.built_rules import load_to_build
from gossamer.fleet.folder.default_folder import default_folder, folder_for_library
from gossamer.fleet.folder.fingerprints import doubt_about_key
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.folder.releases.review import history
from gossamer.fleet.folder.releases.signing import HEAD_BYTES
from gossamer.fleet.folder.releases.store import Store
from gossamer.fleet.hardware.broker_name import flashed_name
from gossamer.fleet.image.image import FEATURE_SCALE
from gossamer.fleet.replay.fetch import Learned, write_fetched
from gossamer.fleet.replay.recall import recall
from gossamer.fleet.traces.importing.command import ImportRequest, import_recordings
from gossamer.fleet.traces.importing.target import Sense
from gossamer.record import check_free, is_run
from gossamer.report import BUTTONS
from gossamer.spec.learners.anomaly import NEAREST
from gossamer.system import quoted
from gossamer.util.files import write_together
from gossamer.util.keys import keep_out_of_git
from gossamer.util.text import counted

_REBUILD = "under [fleet], then build and flash again"
_FOR_CABLE = "release.bin"
_GATHER_S: Final = 1.0  # for the broker to deliver every board's last HERE


def _checked_key(built: FleetFolder) -> bytes:
    """Return the key of the boards' frames. Warn if it looks wrong, because all boards would then seem offline."""
    if doubt := doubt_about_key(built.path):
        note(f"warning: {doubt}")
    return built.key()


def watch_boards(
    folder: Path, broker: str, name: str | None, out: Path | None, records: bool, seconds: int | None
) -> None:
    """Print what boards tell and keep it in a run folder, for so long or until Ctrl-C or SIGTERM."""
    from gossamer.cli.emu_commands import ending_on_signals

    built = FleetFolder.read(folder)
    key, out = _checked_key(built), out or Path("runs") / f"{built.fleet.name}-watch"
    if records and built.fleet.own.journal != "broker":
        what = "these boards do not publish their journals, which contain their samples"
        raise RunError(what, "--record", f'write journal = "broker" {_REBUILD}')
    with closing(FleetBroker(broker, _name(built, name))) as met, watching(built, key, out, "watch") as watcher:
        watcher.records, watcher.say = records, lambda board, text: _say(f"board {board}  {text}")
        watcher.statuses.offers = requests_of(built.fleet)
        end_s = time.monotonic() + (seconds or math.inf)
        with suppress(KeyboardInterrupt), ending_on_signals():
            print(f"watching {counted(built.boards, 'board')}; in a browser: gossamer live {out}", flush=True)
            _explain_home(built.fleet)
            met.watch(watcher, lambda: time.monotonic() > end_s, _say)
        print(f"{len(watcher.there)} of {built.boards} boards are online")


def _name(built: FleetFolder, given: str | None) -> str:
    """Return the boards' name at the broker."""
    return given or flashed_name(built.path) or built.fleet.name


def _explain_home(fleet: Fleet) -> None:
    if fleet.own.home == "off" and fleet.has_distance:
        note(f'these boards do not publish their answers; to see them, write home = "show" or "teach" {_REBUILD}')
    elif requests_of(fleet):
        buttons = " and ".join(f'"{text}"' for request, text in BUTTONS.items() if request in requests_of(fleet))
        print(f"that page offers {buttons} for each board", flush=True)


def _say(text: str) -> None:
    print(f"{time.strftime('%H:%M:%S')}  {text}", flush=True)


def fetch_boards(
    folder: Path, broker: str | None, name: str | None, nodes: Sequence[int], out: Path | None, timeout_s: float
) -> None:
    """Write what boards have learned as a run folder; without `nodes`, all that answer, or have a journal.

    Raises RunError, also when the others are written but a board is left out.
    """
    built = FleetFolder.read(folder)
    out = out or Path("runs") / f"{built.fleet.name}-{'-'.join(map(str, nodes)) or 'all'}"
    if max(nodes, default=0) >= built.boards:
        raise RunError(f"there is no board {max(nodes)}", str(folder), f"choose one of 0 to {built.boards - 1}")
    if is_run(out):
        raise RunError("already holds a run", str(out), "choose another --out")
    check_free(out)
    wanted = set(nodes or range(built.boards))
    if broker is not None:
        key = _checked_key(built)
        with closing(FleetBroker(broker, _name(built, name))) as met:
            answers = met.fetch(key, wanted, timeout_s, None if nodes else _leave_out)
    elif built.has_journals:
        answers = recall(built, nodes, note)
        for board in sorted(wanted - answers.keys()):
            _leave_out(f"board {board} has no journal with a complete round")
    else:
        raise RunError("has no journals", str(folder), "name the boards' --broker")
    write_fetched(built, answers, out)
    for board, answer in sorted(answers.items()):
        print(f"board {board}: {_learned_words(built.fleet, answer)}")
    print(f"wrote {out}")
    if built.fleet.own.model_dump()["nearest"]:
        note(
            "these weights are a linear classifier of the boards' examples; with fleet.nearest, boards answer otherwise"
        )
    if len(answers) < len(wanted):
        what = f"has only {len(answers)} of {len(wanted)} boards"
        raise RunError(what, str(out), "if these are enough, name them with --node")


def _learned_words(fleet: Fleet, answer: Learned) -> str:
    if fleet.own.watches_vibration:
        taught = answer.labels.count(0)
        return f"{counted(taught, 'taught sample')}, and {len(answer.labels) - taught} that followed slow changes"
    if fleet.learner.learns_normal:
        limit = answer.weights[-2]
        spread = math.sqrt(limit / (NEAREST * fleet.own.front.features)) * FEATURE_SCALE
        known = f"an anomaly is more than {spread:.2f} standard deviations per feature from them"
        return f"{counted(len(answer.labels), 'normal sample')}; {known if limit else 'it is still learning'}"
    samples = ", ".join(f"{answer.labels.count(label)} {text}" for label, text in enumerate(fleet.own.classes))
    samples = counted(len(answer.labels), "sample") if fleet.own.target else samples
    if not fleet.learner.trains:
        return samples
    if fleet.bursts and not fleet.own.held_out:
        return f"{counted(answer.rounds, 'round')}; {samples}"
    right = f"{answer.right} of {answer.held_out} held-out samples right"
    return f"{counted(answer.rounds, 'round')}; {samples}; {right}"


def _leave_out(why: str) -> None:
    note(f"{why}, and is left out")


def announce_boards(folder: Path, broker: str, name: str | None, prefix: str, about_ms: int, remove: bool) -> None:
    """Tell Home Assistant of the boards, or make it forget them."""
    built = FleetFolder.read(folder)
    if built.fleet.own.home == "off" and not remove:
        raise RunError(
            "these boards do not publish their answers", str(folder), f'write home = "show" or "teach" {_REBUILD}'
        )
    if not re.fullmatch(r"[\w-]+(/[\w-]+)*", prefix):
        raise RunError(f"{prefix!r} is not a valid topic", "--prefix", "give Home Assistant's discovery prefix")
    with closing(FleetBroker(broker, _name(built, name))) as met:
        met.announce(built, prefix, about_ms, remove)
    print(f"{'removed' if remove else 'announced'} {counted(built.boards, 'board')} under {prefix}/device/")


def build_partitions(
    file: Path,
    overrides: Sequence[str],
    boards: int | None,
    out: Path | None,
    flash_mb: int | None,
    say: Callable[[str], None],
    *,
    replace: bool,
    rescale: bool,
    new_key: bool,
) -> None:
    """Write the partitions of a fleet's boards, and how to flash them; what is not given stays as the folder has it."""
    out = out or default_folder(file)
    fleet = load_to_build(file, overrides, out)
    for line in build_folder(fleet, out, boards, flash_mb, replace=replace, rescale=rescale, new_key=new_key):
        say(line)


def build_library(
    file: Path,
    overrides: Sequence[str],
    out: Path | None,
    say: Callable[[str], None],
    *,
    replace: bool,
    rescale: bool,
    new_key: bool,
) -> None:
    """Write a fleet as an Arduino library, and say how to upload it."""
    from gossamer.fleet.firmware.arduino.library import write_fleet_library

    fleet = load_to_build(file, overrides, folder_for_library(file))
    for line in write_fleet_library(fleet, out, replace=replace, rescale=rescale, new_key=new_key):
        say(line)


def print_imported(request: ImportRequest) -> None:
    """Import the recordings, and print what each board gets and what to do next."""
    imported = import_recordings(request, lambda text: print(text, file=sys.stderr))
    target, width = imported.target, max(len(board.name) for board in imported.boards)
    print(f"{request.out}: {counted(len(imported.boards), 'trace')} of up to {imported.seconds:,.0f} s")
    for board in imported.boards:
        taught = f"is taught with {counted(len(board.taught), 'example')}" if board.taught else "is never taught"
        known = sum(one.name is not None for one in board.judged)
        others = f" and {len(board.judged) - known:,} without a class" if known < len(board.judged) else ""
        first = f"learns for {target.learn_s:,} s" if target.learn_s else taught
        print(f"  {board.name:{width}}  {first}, and is tested on {counted(known, 'example')}{others}")
    if target.fleet is None:
        form = f"{target.rate_hz:,} Hz" if target.sense is Sense.SOUND else "{1} x {0} pixels".format(*target.shape)
        print(f"There is no fleet file beside {request.out}, so the traces have {form}. A fleet for them needs")
        print(f"  classes = {imported.classes}")
        return
    is_home = (target.fleet.path.parent / target.fleet.own.scaling).resolve() == request.out.resolve()
    options = [] if is_home else ["--trace", str(request.out)]
    options += [f"--set={text}" for text in request.overrides if not text.startswith("fleet.traces.")]
    print("next:", f"  gossamer fleet try {quoted(str(request.fleet or target.fleet.path), *options)}", sep="\n")


def list_releases(folder: Path) -> None:
    """Print a folder's releases. Raises RunError."""
    if not (store := Store(folder)).releases:
        raise RunError("has no releases", str(folder), "name the folder of `gossamer fleet build`, or build it again")
    for line in history(store):
        print(line)


def update_boards(
    folder: Path, broker: str | None, name: str | None, to: int | None, plan: Plan, ports: Sequence[str] = ()
) -> None:
    """Send a release through a broker, or without one by cable. Raises RunError."""
    built = FleetFolder.read(folder)
    rollout = Rollout(built, plan, None if to is None else planned_release(built, to))
    for line in rollout.warnings:
        print(line, flush=True)

    def restore() -> None:  # last, so that a refused command leaves the folder as it was
        if to is not None and (number := restore_release(built, to)) != to:
            print(f"release {number} repeats release {to}, and is now the image in {built.path}")

    if broker is None:
        _write_for_cable(built, plan, rollout, restore, ports)
        return
    with closing(FleetBroker(broker, _name(built, name))) as met:
        for line in rollout.run(met.converse, restore):
            print(line, flush=True)


def _write_for_cable(
    built: FleetFolder, plan: Plan, rollout: Rollout, restore: Callable[[], None], ports: Sequence[str]
) -> None:
    from gossamer.fleet.hardware.cable import cabled_board
    from gossamer.runs.dialog import TerminalDialog

    number = plan.nodes[0]
    _, size = places_of(built.path / "partitions.csv")["experiment"]
    with TerminalDialog() as terminal, cabled_board(built.path, number, ports) as board:
        running = None if board is None else board.release_in(Store(built.path))
        if board is not None and board.running >= rollout.number:
            if running != rollout.number:
                what = f"board {number} runs a release {board.running} that is not in this folder"
                raise RunError(what, str(built.path), "update the folder from the copy that made that release")
            restore()
            print(f"board {number} already runs release {running}")
            return
        half_partition, warnings = rollout.for_cable(size // 2 - HEAD_BYTES, running)
        restore()
        keep_out_of_git(built.path, [_FOR_CABLE])  # its ticket lets any holder of the fleet's key skip the trial
        write_together(built.path, {_FOR_CABLE: half_partition})
        for line in warnings:
            print(line)
        if board is None:
            print(f"wrote {built.path / _FOR_CABLE}, but no board is connected; plug in board {number} and repeat this")
        else:
            board.send(rollout.number, half_partition, terminal)


def answer_boards(
    folder: Path, broker: str, name: str | None, model: Path | None, *, person: bool, seconds: int | None
) -> None:
    """Answer questions for so long, or until Ctrl-C or SIGTERM. Raises GossamerError."""
    from gossamer.cli.emu_commands import ending_on_signals
    from gossamer.fleet.trial.teacher import ModelTeacher, require_asking

    built = FleetFolder.read(folder)
    own, key, asked = built.fleet.own, _checked_key(built), 0
    require_asking(built.fleet, str(folder))
    if person and own.ask is not None and not own.ask.learn:
        print("warning: with fleet.ask.learn = false, boards learn nothing from a person's answers; set it to true")
    teacher = None if model is None else ModelTeacher(model, built.fleet, built.image)
    answerer = Answerer(built.image, key, teacher)
    interview = Interview(own.classes, answerer, _say) if person else None

    def on_question(question: Question, label: int | None) -> None:
        nonlocal asked
        asked += 1
        if teacher is not None:
            outcome = "the model's output is not finite" if label is None else own.classes[label]
            _say(f"board {question.board}  question {question.number + 1}: {outcome}")
        if interview is not None:
            interview.add(question)

    answerer.on_question = on_question
    with closing(AnsweringBroker(broker, _name(built, name))) as met:
        with suppress(KeyboardInterrupt), ending_on_signals():
            if teacher is not None:
                print(f"{model} {teacher.role}")
            if person:
                print(f"type {', '.join(own.classes)}, or only Enter to skip a question")
            typed = typed_lines() if person else list
            end_s = time.monotonic() + (seconds or math.inf)
            in_home = person and own.home == "teach"
            met.answer(answerer, interview, typed, lambda: time.monotonic() > end_s, _say, in_home=in_home)
        labelled = f", of which a person answered {interview.labelled}" if interview is not None else ""
        print(f"received {counted(asked, 'question')}{labelled}")


def forget_board(folder: Path, board: int, broker: str, name: str | None, timeout_s: float) -> None:
    """Withdraw everything that a board was taught, on all boards. Raises RunError."""
    built = FleetFolder.read(folder)
    if not built.fleet.can_forget_others:
        what = f"the learner '{built.fleet.kind.name.lower()}' cannot forget a board"
        raise RunError(what, str(folder), 'only a fleet with kind = "examples", means or bursts under [model] can')
    if board >= built.boards:
        raise RunError(f"there is no board {board}", str(folder), f"choose one of 0 to {built.boards - 1}")
    asker, begun_s = Forgetter(_checked_key(built), board), time.monotonic()

    def is_done() -> bool:
        waited_s = time.monotonic() - begun_s
        have_all = bool(asker.withdrawn) and asker.there.keys() <= asker.withdrawn.keys()
        return waited_s > timeout_s or (have_all and waited_s > _GATHER_S)

    with closing(FleetBroker(broker, _name(built, name))) as met:
        met.converse(asker, is_done)
    if not asker.there and doubt_about_key(folder):
        raise RunError("no board answers to this folder's fleet.key", str(folder), "see the warning above")
    if not asker.there:
        fix = "switch one on, or give its name at the broker as --name"
        raise RunError("no board of this fleet is online", broker, fix)
    if not asker.withdrawn:
        raise RunError("no board answers", broker, "the broker's ACL must allow do/+ and tell/+; or raise --timeout")
    samples = counted(max(asker.withdrawn.values()), "sample")
    confirmed = f"{len(asker.withdrawn)} of {built.boards} boards confirmed"
    bursts = built.fleet.bursts
    if bursts and built.boards > bursts.teachers and board not in asker.withdrawn:  # Its lessons may have no tallies.
        print(f"told board {board} to forget: {samples} withdrawn now, and any others when it is back; {confirmed}")
    else:
        print(f"forgot board {board}: {samples} withdrawn; {confirmed}")
    if len(asker.withdrawn) < built.boards:
        print("the others will hear about it from their neighbours")
