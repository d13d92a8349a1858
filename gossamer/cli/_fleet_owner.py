"""Do `gossamer fleet watch`, `fetch` and `announce`."""

from __future__ import annotations

import math
import re
import time
from collections.abc import Sequence
from contextlib import closing, suppress
from pathlib import Path

from gossamer.cli._emu import ending_on_signals
from gossamer.cli._notes import note
from gossamer.errors import RunError
from gossamer.experiment import Fleet
from gossamer.fleet._status import requests_of
from gossamer.fleet.at_broker import FleetBroker
from gossamer.fleet.fetch import Learned, write_fetched
from gossamer.fleet.folder import FleetFolder
from gossamer.fleet.image import FEATURE_SCALE
from gossamer.fleet.recall import recall
from gossamer.fleet.watch import watching
from gossamer.record import check_free, is_run
from gossamer.spec._learners.anomaly import NEAREST
from gossamer.words import counted

_REBUILD = "under [fleet], then build and flash again"


def watch_boards(
    folder: Path, broker: str, name: str | None, out: Path | None, records: bool, seconds: int | None
) -> None:
    """Print what boards tell and keep it in a run folder, for so long or until Ctrl-C or SIGTERM."""
    built = FleetFolder.read(folder)
    key, out = built.key(), out or Path("runs") / f"{built.fleet.name}-watch"
    if records and built.fleet.own.journal != "broker":
        what = "these boards do not publish their journals, which contain their samples"
        raise RunError(what, "--record", f'write journal = "broker" {_REBUILD}')
    with closing(FleetBroker(broker, name or built.fleet.name)) as met, watching(built, key, out, "watch") as watcher:
        watcher.records, watcher.say = records, lambda board, text: _say(f"board {board}  {text}")
        watcher.statuses.offers = requests_of(built.fleet)
        end_s = time.monotonic() + (seconds or math.inf)
        with suppress(KeyboardInterrupt), ending_on_signals():
            print(f"watching {built.boards} boards; in a browser: gossamer live {out}", flush=True)
            _explain_home(built.fleet)
            met.watch(watcher, lambda: time.monotonic() > end_s, _say)
        print(f"{len(watcher.there)} of {built.boards} boards are online")


def _explain_home(fleet: Fleet) -> None:
    if fleet.own.home == "off" and not fleet.learner.trains:
        note(f'these boards do not publish their answers; to see them, write home = "show" or "teach" {_REBUILD}')
    elif requests_of(fleet):
        normal = '"This is normal, too" and ' * ("normal" in fleet.learner.requests)
        print(f'that page offers {normal}"Forget" for each board', flush=True)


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
        key = built.key()
        with closing(FleetBroker(broker, name or built.fleet.name)) as met:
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
    if len(answers) < len(wanted):
        what = f"has only {len(answers)} of {len(wanted)} boards"
        raise RunError(what, str(out), "if these are enough, name them with --node")


def _learned_words(fleet: Fleet, answer: Learned) -> str:
    if fleet.learner.learns_normal:
        limit = answer.weights[-2]
        spread = math.sqrt(limit / (NEAREST * fleet.own.front.features)) * FEATURE_SCALE
        known = f"an anomaly is more than {spread:.2f} standard deviations per feature from them"
        return f"{counted(len(answer.labels), 'normal sample')}; {known if limit else 'it is still learning'}"
    samples = ", ".join(f"{answer.labels.count(label)} {text}" for label, text in enumerate(fleet.own.classes))
    if not fleet.learner.trains:
        return samples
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
    with closing(FleetBroker(broker, name or built.fleet.name)) as met:
        met.announce(built, prefix, about_ms, remove)
    print(f"{'removed' if remove else 'announced'} {built.boards} boards under {prefix}/device/")
