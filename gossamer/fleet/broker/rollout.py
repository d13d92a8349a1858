"""Take a release first to the boards that judge it, then to all others (docs/fleets/fleet-updating.md).

The losses of a release are found by comparing it with the release that each board reports. Boards that are away get it
from the others later, so they count as running the oldest reported release or any later one. Losses from releases
before that are only named, since the owner accepted them for the boards that answer. By cable, only the connected board
can be asked, so all others count as away.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.broker.courier import Courier, Status
from gossamer.fleet.folder.fingerprints import doubt_about_key
from gossamer.fleet.folder.folder import FleetFolder, read_fleet_key
from gossamer.fleet.folder.releases.review import Review, losses_if_sent, review
from gossamer.fleet.folder.releases.signing import HEAD_BYTES, OWNER_KEY, OwnerKey, Parcel
from gossamer.fleet.folder.releases.store import IMAGE, WEIGHTS, Release, Store
from gossamer.fleet.folder.releases.wiring import check_wiring
from gossamer.fleet.image.image import image_crc
from gossamer.spec.constants import Verdict
from gossamer.util.text import counted

Converse = Callable[[Courier, Callable[[], bool]], None]  # carries a courier's frames until it is done
TOLERANCE: Final = 5
_UNCOMPARED, _FORCED = 100, 255  # tolerances in a ticket; only the second also accepts training that diverges
_GATHER_MS: Final = 3000  # for the broker to deliver every board's last HERE
_JUDGED: Final = (Verdict.WORSE, Verdict.DIVERGES)  # on behalf of all boards
_UNFIT: Final = (Verdict.REFUSED, Verdict.NO_MEMORY, Verdict.CRASHED, Verdict.TOO_LARGE)
_REFUSALS: Final = {
    Verdict.WORSE: "is rolled back",
    Verdict.DIVERGES: "is rolled back: its training diverges; lower train.lr",
    Verdict.REFUSED: "is rolled back: the board's program lacks its learner or other code; run `gossamer fleet flash`",
    Verdict.NO_MEMORY: "is rolled back: the board has too little RAM for it",
    Verdict.CRASHED: "is rolled back: the board crashed or lost power in each of three trials",
    Verdict.NOT_SIGNED: "is refused: the board trusts another owner.key; restore that, or flash the board by cable",
    Verdict.TOO_OLD: "is refused: the board has seen a higher number; restore the folder that sent it",
    Verdict.FOR_ANOTHER: "is refused: it was signed for another board",
    Verdict.TOO_LARGE: "is refused: it does not fit half of the partition experiment",
    Verdict.DAMAGED: "arrived damaged; try again in a minute",
    Verdict.FLASH_FAILS: "cannot be written to the board's flash; restart the board, and replace it if this repeats",
}


@dataclass(frozen=True)
class Plan:
    """Hold the options of `gossamer fleet update`; `nodes` go first, or else the `first` with the most samples."""

    first: int = 1
    nodes: Sequence[int] = ()
    tolerance: int | None = None
    anew: bool = False
    timeout_s: float = 60


class Rollout:
    """Deliver the newest release of a folder, or one that is `planned` to become it. Every method raises RunError."""

    def __init__(self, built: FleetFolder, plan: Plan, planned: Release | None = None) -> None:
        self._built, self._plan, self._store = built, plan, Store(built.path)
        where = str(built.path)
        if (newest := planned or self._store.newest) is None:
            mend = "run `gossamer fleet build` again, and flash the program, the identity and the image by cable once"
            raise RunError("has no releases, so its boards cannot take any", where, mend)
        self._release = newest
        self.number = newest.number
        self._parcel = Parcel(newest.number, self._store.read(newest, IMAGE), self._store.read(newest, WEIGHTS))
        if planned is None and self._parcel.image != built.image:
            what = f"its image is not that of its newest release, {newest.number}"
            raise RunError(what, where, f"add --to {newest.number} to send that, or run `gossamer fleet build` again")
        if max(plan.nodes, default=0) >= built.boards:
            raise RunError(f"there is no board {max(plan.nodes)}", where, f"choose one of 0 to {built.boards - 1}")
        fleet = built.fleet  # A change of its boards makes no new release, so the folder's own file may be newer.
        if planned is not None:
            with self._store.checked_out(planned) as stored:
                fleet = stored.fleet
        self.warnings = list(check_wiring(fleet, built.path, f"release {newest.number}"))
        if doubt := doubt_about_key(built.path):
            self.warnings.append(f"warning: {doubt}")
        self._key = OwnerKey.read(built.path / OWNER_KEY)
        self.courier = Courier(read_fleet_key(built.path), self._parcel)
        self._reviews: dict[int, Review] = {}  # by the CRC of the image that a board runs

    def for_cable(self, room_bytes: int, running: int | None) -> tuple[bytes, list[str]]:
        """Return half a partition for the first of the plan's `nodes`, which judges and passes it on, and any warnings.

        `running` is the release of that board. It is 0 if the folder lacks that one, and None if no board is connected.
        """
        self._check_room(room_bytes, "a board")
        if running is None:
            reviews = [self._review(release) for release in self._earlier[-1:]]
        else:
            reviews = [self._review(self._store.releases.get(running))]
        self._check_losses(reviews, unasked_since=running or 0)
        ticket = self._key.ticket(
            self._parcel, is_open=True, judge=self._plan.nodes[0], tolerance=self._tolerance(reviews)
        )
        return ticket.ljust(HEAD_BYTES, b"\xff") + self._parcel.content, list(self._warn_of_older(running or 0))

    def run(self, converse: Converse, before_sending: Callable[[], None] = lambda: None) -> Iterator[str]:
        """Yield what happens. The error at the end names the boards that lack the release."""
        courier, number = self.courier, self._release.number
        self._gather(converse)
        statuses = {board: status for board, status in sorted(courier.statuses.items()) if board < self._built.boards}
        waiting = [board for board, status in statuses.items() if not status.is_final]
        for board in waiting:
            self._check_room(statuses[board].room_bytes, f"board {board}")
        known = self._store.by_image_crc()
        self._reviews = {crc: self._review(known.get(crc)) for crc in {statuses[board].image_crc for board in waiting}}
        oldest = min((status.running for status in statuses.values()), default=number)
        unasked = [board for board in range(self._built.boards) if board not in waiting and not self._runs_it(board)]
        reaches_unasked = bool(waiting and unasked)
        self._check_losses(list(self._reviews.values()), unasked_since=oldest if reaches_unasked else None)
        if reaches_unasked:
            yield from self._warn_of_older(oldest)
        yield from (self._describe(board, status) for board, status in statuses.items() if status.is_final)
        if worse := [board for board, status in statuses.items() if status.verdict in _JUDGED]:
            raise self._stopped(worse[0])
        judges = self._judges(statuses, waiting)
        before_sending()
        if any(found.changes_actions for found in self._reviews.values()):
            yield f"release {number} changes fleet.actions; each board's outputs begin in their safe states"
        for board in judges:
            tolerance = self._tolerance([self._reviews[statuses[board].image_crc]])
            if tolerance == _UNCOMPARED:
                yield f"board {board}  the new model starts untrained, so it is not rolled back for its accuracy"
            ticket = self._key.ticket(self._parcel, is_open=False, judge=board, tolerance=tolerance)
            yield from self._deliver(converse, {board: statuses[board]}, ticket)
            if courier.statuses[board].verdict is not Verdict.ACCEPTED:
                raise self._stopped(board)
            waiting.remove(board)
        if waiting:
            ticket = self._key.ticket(self._parcel, is_open=True)
            yield from self._deliver(converse, {board: statuses[board] for board in waiting}, ticket)
        lacking = [board for board in range(self._built.boards) if not self._runs_it(board)]
        yield from (self._describe_absent(board) for board in lacking if board not in statuses)
        if lacking:
            what = f"release {number} is missing on {counted(len(lacking), 'board')}: {', '.join(map(str, lacking))}"
            raise RunError(what, str(self._built.path), "run the same command again when they are ready")
        yield f"all boards run release {number}"

    def _runs_it(self, board: int) -> bool:
        status = self.courier.statuses.get(board)
        return status is not None and status.verdict is Verdict.ACCEPTED

    def _wait(self, converse: Converse, is_done: Callable[[], bool]) -> None:
        """Carry frames until something is done, or no board has come further for the plan's time."""
        courier, begun_ms = self.courier, self.courier.ms
        limit_ms = 1000 * self._plan.timeout_s
        converse(courier, lambda: is_done() or courier.ms - max(begun_ms, courier.progress_ms) > limit_ms)

    def _gather(self, converse: Converse) -> None:
        courier, boards = self.courier, set(range(self._built.boards))
        converse(courier, lambda: courier.ms > 0)
        end_ms = courier.ms + _GATHER_MS

        def have_all() -> bool:
            known = courier.statuses.keys() | courier.need_cable
            return boards <= known or (courier.ms > end_ms and boards & courier.samples.keys() <= known)

        self._wait(converse, have_all)
        if not boards & courier.samples.keys():
            mend = "switch one on, or give its name at the broker as --name"
            raise RunError("no board of this fleet is online", str(self._built.path), mend)
        if (twin := self._other_with_this_number()) is not None:
            what = f"board {twin} runs another release {self._release.number}"
            raise RunError(what, str(self._built.path), f"add --to {self._release.number} to send this one anew")

    def _other_with_this_number(self) -> int | None:
        crc = image_crc(self._parcel.image)
        statuses = self.courier.statuses.items()
        return next((board for board, status in statuses if self._runs_it(board) and status.image_crc != crc), None)

    def _check_room(self, room_bytes: int, who: str) -> None:
        if (size := len(self._parcel.content)) > room_bytes:
            what = f"has {size:,} bytes, but {who} has room for {room_bytes:,}, half of its partition experiment"
            raise RunError(what, f"release {self._release.number}", "choose a smaller model, or flash it by cable")

    @property
    def _earlier(self) -> list[Release]:
        return [release for release in self._store.releases.values() if release.number < self._release.number]

    def _review(self, running: Release | None) -> Review:
        if running is not None:
            return review(self._store, running, self._release)
        return Review([f"boards with an image that is not in {self._store.path} may lose everything"], [], False)

    def _check_losses(self, reviews: Sequence[Review], unasked_since: int | None) -> None:
        """Raise RunError if boards would lose something without the owner's consent.

        `reviews` are for the boards that have named their release. Any others get the new one from their neighbours,
        and may run the release `unasked_since` or any later one.
        """
        if self._plan.anew:
            return
        losses = dict.fromkeys(loss for found in reviews for loss in found.losses)
        lines = list(losses)
        for release in self._earlier:
            if unasked_since is not None and release.number >= unasked_since:
                more = [loss for loss in losses_if_sent(self._store, release, self._release) if loss not in losses]
                losses |= dict.fromkeys(more)
                lines += (f"if any run release {release.number}, {loss}" for loss in more)
        if lines:
            lines += dict.fromkeys(caveat for found in reviews for caveat in found.caveats)
            listed = "".join(f"  {line}\n" for line in lines)
            what = f"cannot keep all that boards have learned:\n{listed}Nothing was sent. Add --anew to go ahead."
            raise RunError(what, f"release {self._release.number}")

    def _warn_of_older(self, running: int) -> Iterator[str]:
        """Name the releases before `running` from which boards lose something, which the owner accepted for others."""
        older = [release for release in self._earlier if release.number < running]
        if numbers := [str(release.number) for release in older if losses_if_sent(self._store, release, self._release)]:
            yield (
                f"warning: boards that still run release {' or '.join(numbers)} lose weights or samples; "
                "a board logs its release at every start, and --list shows what changed"
            )

    def _tolerance(self, reviews: Sequence[Review]) -> int:
        if self._plan.tolerance is not None:
            return _FORCED if self._plan.tolerance >= 100 else self._plan.tolerance
        return _UNCOMPARED if any(found.starts_untrained for found in reviews) else TOLERANCE

    def _judges(self, statuses: dict[int, Status], waiting: Sequence[int]) -> list[int]:
        """Return the boards that have yet to try the release before the others get it."""
        named = list(dict.fromkeys(self._plan.nodes))
        if absent := [board for board in named if board not in waiting and not self._runs_it(board)]:
            raise RunError(f"board {absent[0]} cannot go first", "--node", "choose one that is online and takes it")
        if named:
            return [board for board in named if board in waiting]
        # A board that got the release by cable, or without being a judge, has compared nothing.
        passed = sum(self._runs_it(board) and status.asked_before > 0 for board, status in statuses.items())
        return sorted(waiting, key=lambda board: -self.courier.samples.get(board, 0))[
            : max(self._plan.first - passed, 0)
        ]

    def _deliver(self, converse: Converse, before: dict[int, Status], ticket: bytes) -> Iterator[str]:
        courier = self.courier
        courier.tickets = dict.fromkeys(before, ticket)
        self._wait(converse, lambda: all(courier.statuses[board].is_final for board in before))
        courier.tickets = {}
        for board, status in before.items():
            yield self._describe(board, courier.statuses[board], self._reviews[status.image_crc])

    def _describe(self, board: int, status: Status, found: Review | None = None) -> str:
        head = f"board {board}  release {self._release.number}"
        scores = f"{status.right} of {status.asked} held-out samples right"
        scores += f", before {status.right_before} of {status.asked_before}" * bool(status.asked_before)
        if not status.is_final:
            return f"{head} is not confirmed: the board has stopped answering"
        if status.verdict is not Verdict.ACCEPTED:
            return f"{head} {_REFUSALS[status.verdict]}" + f": {scores}" * (status.verdict is Verdict.WORSE)
        if found is None:
            return f"{head} is running already"
        kept = " and ".join(found.kept) or "nothing"
        scores = scores if status.asked else "it starts, but there are no held-out samples to test it on"
        return f"{head} ({self.courier.sent_bytes[board]:,} bytes sent): {kept} kept; {scores}"

    def _describe_absent(self, board: int) -> str:
        if board in self.courier.need_cable:
            return f"board {board}  cannot take this release over the air: run `gossamer fleet flash` once"
        if board in self.courier.samples:
            return f"board {board}  does not answer: it has another fleet.key, or the ACL lacks do/ and tell/"
        return f"board {board}  is away"

    def _stopped(self, board: int) -> RunError:
        number, status = self._release.number, self.courier.statuses[board]
        mend = f"build a better one, or go back with --to {status.running}"
        if status.verdict in _JUDGED:
            mend += f"; `--to {number} --tolerance 100` sends it anyway"
        elif not status.is_final or status.verdict is Verdict.DAMAGED:
            mend = "run the same command again"
        elif status.verdict not in _UNFIT:  # the fault is that board's, not the release's
            mend = "fix that and run the same command again, or let another board go first with --node"
        return RunError(f"release {number} stopped at board {board}", str(self._built.path), mend)
