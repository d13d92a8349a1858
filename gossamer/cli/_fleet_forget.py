"""Do `gossamer fleet forget`."""

from __future__ import annotations

import time
from contextlib import closing
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet._forget import Forgetter
from gossamer.fleet.at_broker import FleetBroker
from gossamer.fleet.folder import FleetFolder
from gossamer.words import counted

_GATHER_S: Final = 1.0  # for the broker to deliver every board's last HERE


def forget_board(folder: Path, board: int, broker: str, name: str | None, timeout_s: float) -> None:
    """Withdraw everything that a board was taught, on all boards. Raises RunError."""
    built = FleetFolder.read(folder)
    if not built.fleet.learner.shares_samples:
        what = f"the learner '{built.fleet.kind.name.lower()}' cannot forget a board"
        raise RunError(what, str(folder), 'only a fleet with kind = "examples" under [model] can')
    if board >= built.boards:
        raise RunError(f"there is no board {board}", str(folder), f"choose one of 0 to {built.boards - 1}")
    asker, begun_s = Forgetter(built.key(), board), time.monotonic()

    def is_done() -> bool:
        waited_s = time.monotonic() - begun_s
        have_all = bool(asker.withdrawn) and asker.there.keys() <= asker.withdrawn.keys()
        return waited_s > timeout_s or (have_all and waited_s > _GATHER_S)

    with closing(FleetBroker(broker, name or built.fleet.name)) as met:
        met.converse(asker, is_done)
    if not asker.there:
        raise RunError("no board of this fleet is online", broker, "switch one on, or give its `run` as --name")
    if not asker.withdrawn:
        raise RunError("no board answers", broker, "the broker's ACL must allow do/+ and tell/+; or raise --timeout")
    samples = counted(max(asker.withdrawn.values()), "sample")
    print(f"forgot board {board}: {samples} withdrawn; {len(asker.withdrawn)} of {built.boards} boards confirmed")
    if len(asker.withdrawn) < built.boards:
        print("the others will hear about it from their neighbours")
