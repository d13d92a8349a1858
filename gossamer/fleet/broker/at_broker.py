"""Meet the boards of a fleet at their MQTT broker (topics: docs/fleets/fleet-watching.md)."""

from __future__ import annotations

import json
import re
import time
from collections.abc import Callable, Collection, Iterator
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.broker.courier import Courier
from gossamer.fleet.broker.entities import replacing
from gossamer.fleet.broker.forget import Forgetter
from gossamer.fleet.broker.home_assistant import discovery
from gossamer.fleet.broker.person import questions_discovery
from gossamer.fleet.broker.watch import Watcher
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.protocol.owner import claims_to_be_here
from gossamer.fleet.replay.fetch import Fetcher, Learned
from gossamer.link.mqtt import Client, require_client
from gossamer.util.broker import Address

_POLL_S: Final = 0.2
_STRANGER: Final = "has a different key or model"


class FleetBroker:
    """Hold a connection; `name` is the fleet's there, `run` in the boards' NVS. Raises RunError."""

    def __init__(self, broker: str, name: str) -> None:
        if not re.fullmatch(r"[A-Za-z0-9._-]{1,32}", name):
            raise RunError(
                f"{name!r} is not a valid fleet name", "--name", "give the value of `run` in the boards' NVS"
            )
        try:
            address = Address.parse(broker)
        except ValueError as error:
            raise RunError(str(error).replace("none, auto, or ", ""), "--broker") from error
        require_client(broker)
        self._name = name
        self._begun_s = time.time() - time.monotonic()
        self._client = Client(address, name, "owner", probe_bytes=None, standing=True)

    def close(self) -> None:
        """Hang up."""
        self._client.close()

    def watch(self, watcher: Watcher, is_done: Callable[[], bool], say: Callable[[str], None]) -> None:
        """Carry frames until it is done; `say` hears when the broker goes and returns."""
        statuses = watcher.statuses
        for board, is_gone in self._carry(watcher, is_done):
            if board is not None and is_gone:
                watcher.doubt(board, self._now_ms())
            elif board is not None:
                watcher.warn(board, f"{_STRANGER}, and is ignored")
            if statuses.is_broker_away != (self._client.away_since_s is not None):
                statuses.is_broker_away = not statuses.is_broker_away
                say("the broker is unreachable; waiting for it" if statuses.is_broker_away else "the broker is back")
            watcher.forward_requests(self._client.publish_by)

    def fetch(
        self, key: bytes, boards: Collection[int], timeout_s: float, missed: Callable[[str], None] | None = None
    ) -> dict[int, Learned]:
        """Return what boards have learned; `missed` is told of each that does not answer in time.

        Raises RunError: none does; without `missed`, one does not.
        """
        fetcher, end_s = Fetcher(key, boards), time.monotonic() + timeout_s
        others = set(self._carry(fetcher, lambda: len(fetcher.answers) == len(boards) or time.monotonic() > end_s))
        for board in sorted(set(boards) - fetcher.answers.keys()):
            if board in fetcher.there:
                what, mend = (
                    "does not answer",
                    f"the broker's ACL must allow do/{board} and tell/{board}; or raise --timeout",
                )
            elif (board, False) in others:
                what, mend = _STRANGER, "name the folder that it was flashed from"
            else:
                what = "is not online"
                mend = "switch it on, name others with --node, or give its name at the broker as --name"
            if missed is None or not fetcher.answers:
                raise RunError(f"board {board} {what}", f"{self._client.address}, {self._client.prefix}", mend)
            missed(f"board {board} {what}")
        return fetcher.answers

    def converse(self, asker: Forgetter | Courier, is_done: Callable[[], bool]) -> None:
        """Carry frames both ways until it is done."""
        for _ in self._carry(asker, is_done):
            pass

    def announce(self, built: FleetFolder, prefix: str, about_ms: int, remove: bool) -> None:
        """Leave a message a board for Home Assistant, or take away all that were ever left for this fleet."""
        own, earlier = built.fleet.own, self._retained(f"{prefix}/device/+/config")
        devices = dict(discovery(built.fleet, self._name, board, about_ms) for board in range(built.boards))
        questions, device = questions_discovery(own.classes, self._name)
        if own.ask is not None and own.ask.models is None and own.home == "teach":
            devices[questions] = device
        payloads = {f"{prefix}/{questions}": b""}  # even if the broker has lost it, Home Assistant may still show it
        for topic, device in devices.items():
            successor = replacing(earlier.get(f"{prefix}/{topic}", b""), device)
            payloads[f"{prefix}/{topic}"] = json.dumps(successor).encode()
        if remove:
            of_board = re.escape(f"{prefix}/{questions}".removesuffix("questions/config")) + r"\d+/config"
            payloads = dict.fromkeys([*payloads, *(topic for topic in earlier if re.fullmatch(of_board, topic))], b"")
        for topic, payload in payloads.items():
            self._client.leave(topic, payload)
        if any(payload and payload != earlier.get(topic, payload) for topic, payload in payloads.items()):
            self._repeat_states()

    def _repeat_states(self) -> None:
        """Publish each board's status again: Home Assistant applies changed templates only to the next message."""
        for topic, status in self._retained(f"{self._client.prefix}/state/+").items():
            self._client.publish(topic.removeprefix(f"{self._client.prefix}/"), status)

    def _retained(self, topic: str) -> dict[str, bytes]:
        """Return the retained messages; none where the broker's ACL refuses the wildcard."""
        try:
            return self._client.retained(topic)
        except RunError:
            return {}

    def _now_ms(self) -> int:
        """Return Unix time by a clock that does not jump."""
        return round(1000 * (self._begun_s + time.monotonic()))

    def _carry(
        self, owner: Watcher | Fetcher | Forgetter | Courier, is_done: Callable[[], bool]
    ) -> Iterator[tuple[int | None, bool]]:
        """Carry frames both ways. Yields often: a board and that it has gone, or else is a stranger; or no board."""
        self._client.subscribe("tell/+")
        self._client.subscribe("here/+")
        while not is_done():
            topic, payload = self._client.take(_POLL_S) or ("", b"")
            ms = self._now_ms()
            here = None if owner.hear(ms, payload) else re.fullmatch(r"here/([0-9]{1,5})", topic)
            is_news = here is not None and (not payload or claims_to_be_here(int(here[1]), payload))
            yield (int(here[1]) if here and is_news else None), not payload
            for board, frame in owner.tick(ms):
                self._client.publish(f"do/{board}", frame)
