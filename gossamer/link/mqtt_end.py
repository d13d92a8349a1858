"""Pass frames through a broker once and in order. `gossamer.link.mqtt` describes the topics and messages."""

from __future__ import annotations

import base64
import json
import secrets
import struct
import time
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, Literal

from gossamer.errors import RunError
from gossamer.link.cipher import CIPHER_BYTES, LinkCipher
from gossamer.link.mqtt_batch import pack_batches, parse_batch
from gossamer.link.mqtt_client import Client

ENVELOPE: Final = struct.Struct("<II")  # session, number
OVERHEAD_BYTES: Final = ENVELOPE.size + CIPHER_BYTES  # What a message has beyond its frame or batch.
GATEWAY: Final = "gateway"  # The name of its end.
COORDINATOR: Final = "coordinator"  # The name of its end.
CHANGE: Final = "change"  # below ctl/, where ends have their names
_BATCHES: Final = -1  # The stream of batches. Every other stream has the number of its node.
_KEPT: Final = 512  # messages of a node, to give again
_KEPT_BATCHES: Final = 16384  # Confirmed ones are dropped earlier.
_CONFIRM_EVERY: Final = 128  # batches
_GATEWAY_PATIENCE_S: Final = 60.0  # A gateway answers at once, however busy its nodes are.
_QUIET_S: Final = 2.0  # without a frame, until ends compare what they have; then twice as long, and so on
_QUIET_MOST_S: Final = 60.0
_NOTICE: Final = b"notice"  # The context of an encrypted notice.
_UPGRADE_MEND: Final = "install this version there, or write the cluster's files and build its image again"
_FLASH_MEND: Final = "flash the board again with --wifi and --broker, or rebuild your own firmware with this version"


class FramesLostError(RunError):
    """The other end lacks messages that are no longer kept."""


class End:
    """Send frames one way and receive them the other; hide what brokers do to messages.

    `lost` is called with what the other end tells of a node that ended, `on_log` with a node's words for people, and
    `on_hang_up` with a node that the coordinator wants disconnected. An end that `batches` sends only at `flush`. The
    coordinator's end does so once it has received a batch. `on_other_key` is called once for each end whose messages
    cannot be decrypted with the run key `key`.
    """

    def __init__(
        self,
        client: Client,
        sends: Literal["in", "out"],
        nodes: int,
        key: bytes,
        lost: Callable[[int, str], None] | None = None,
    ) -> None:
        self.client = client
        self.batches = False
        self.dropped = 0  # messages that were none of ours
        self.is_over = False  # the other end, with which there were words, is another one now, or gone
        self.is_finished = False  # Whether the coordinator has concluded its run.
        self.watches_gateway = False  # Whether a gateway that stops answering is an error.
        self.on_log: Callable[[int, str], None] = lambda node, text: None
        self.on_hang_up: Callable[[int], None] = lambda node: None
        self.on_other_key: Callable[[str], None] = lambda who: None
        self.has_heard_gateway = False
        self._cipher = LinkCipher(key)
        self._undecryptable: set[int] = set()  # The streams that had such a message.
        self._other_keys: set[str] = set()  # The ends that `on_other_key` was called for.
        self._asked_s: float | None = None  # The time of the oldest question after which nothing has come.
        self._sends, self._hears = sends, "out" if sends == "in" else "in"
        self._is_gateway = sends == "out"
        self._nodes = nodes
        self._lost = lost
        self._id = self._session = secrets.randbits(32)  # Only the coordinator's session changes, with its gateway.
        self._coordinator_id: int | None = None
        self._unsent: list[tuple[int, bytes]] = []  # The frames of the next batches.
        self._addressed: set[int] = set()  # The nodes that frames were sent for in this session.
        self._sent: dict[int, int] = {}
        self._kept: dict[int, deque[tuple[int, bytes]]] = {}
        self._got: dict[int, tuple[int, int]] = {}  # by stream: session and number of the newest
        self._newest: dict[tuple[int, int], int] = {}  # by stream and session: number of the newest
        self._before: dict[tuple[int, int], int] = {}  # the same: number of the newest sent before it began
        self._missing: set[int] = set()  # The streams that have a gap.
        self._untold_gaps: set[int] = set()
        self._has_notice = False
        self._connections = client.connections
        self._quiet_since_s, self._quiet_s = time.monotonic(), _QUIET_S
        client.subscribe(f"node/+/{self._hears}")
        client.subscribe("ctl/+")

    # --- sending -----------------------------------------------------------------------------------------------------

    def send(self, node: int, frames: Sequence[bytes]) -> None:
        """Send frames of, or to, a node."""
        self._addressed.add(node)
        for frame in frames:
            if self.batches:
                self._unsent.append((node, frame))
            else:
                self._publish(node, frame)

    def flush(self) -> None:
        """Publish the frames that wait for a batch."""
        unsent, self._unsent = self._unsent, []
        for batch in pack_batches(unsent):
            self._publish(_BATCHES, batch)

    def tell_lost(self, node: int, why: str) -> None:
        """Tell the other end that a node ended."""
        self._tell_encrypted({"lost": node, "why": why})

    def tell_log(self, node: int, text: str) -> None:
        """Give the other end some lines of a node's log."""
        self._tell_encrypted({"log": node, "text": text})

    def tell_unencrypted(self, node: int) -> None:
        """Tell the coordinator that a node was turned away, because it does not encrypt."""
        self._tell_encrypted({"unencrypted": node})

    def tell_restart(self) -> None:
        """Ask the boards that are in a run to restart."""
        self._tell({"restart": True})

    def tell_hang_up(self, node: int) -> None:
        """Ask the gateway to disconnect a node, which then restarts."""
        self._tell({"hang_up": node})

    def greet(self) -> None:
        """Introduce this end to the other, and ask for an answer."""
        self._say_what_we_have(ask=True)

    def _publish(self, stream: int, content: bytes) -> None:
        self._sent[stream] = number = self._sent.get(stream, 0) + 1
        envelope = ENVELOPE.pack(self._session, number)
        payload = envelope + self._cipher.encrypt(content, envelope)
        if stream not in self._kept:
            self._kept[stream] = deque(maxlen=_KEPT_BATCHES if stream == _BATCHES else _KEPT)
        self._kept[stream].append((number, payload))
        self.client.publish(self._topic(stream), payload)

    def _topic(self, stream: int) -> str:
        return f"node/{'all' if stream == _BATCHES else stream}/{self._sends}"

    def _tell(self, words: Mapping[str, Any]) -> None:
        self.flush()
        self.client.publish(f"ctl/{self.client.name}", json.dumps({**words, "encrypts": True}).encode())

    def _tell_encrypted(self, words: Mapping[str, Any]) -> None:
        """Send a notice that may quote a node, whose output can hold anything, even part of a frame."""
        encrypted = self._cipher.encrypt(json.dumps(words).encode(), _NOTICE)
        self._tell({"notice": base64.b64encode(encrypted).decode()})

    # --- receiving ---------------------------------------------------------------------------------------------------

    def receive(self, timeout_s: float) -> list[tuple[int, bytes]]:
        """Return frames that came, in order, each with its node; waits so long for the first. Raises RunError.

        It stops at a notice about a node, so that the caller can handle that before any later frame.
        """
        came: list[tuple[int, bytes]] = []
        is_first = not self._got
        self._has_notice = False
        while not self._has_notice and (message := self.client.take(timeout_s)) is not None:
            came += self._read(*message)
            timeout_s = 0.0
        if self._untold_gaps:
            self._say_what_we_have(ask=False)
        if came:
            self._quiet_since_s, self._quiet_s = time.monotonic(), _QUIET_S
            self._asked_s = None
            if is_first and self.watches_gateway:  # The answer tells whether these nodes are behind a gateway.
                self._say_what_we_have(ask=True)
        if self.client.connections != self._connections:  # what a broker held when it went is gone
            self._connections = self.client.connections
            self._say_what_we_have(ask=True)
        elif time.monotonic() - self._quiet_since_s > self._quiet_s and self.client.away_since_s is None:
            # A broker whose queue is full drops silently, and behind the last frame no gap shows.
            self._quiet_since_s, self._quiet_s = time.monotonic(), min(2 * self._quiet_s, _QUIET_MOST_S)
            self._say_what_we_have(ask=True)
        if self.watches_gateway and self.has_heard_gateway and self._got:
            self._check_gateway()
        return came

    def _check_gateway(self) -> None:
        """Raise RunError if no gateway answers. Its nodes would otherwise be blamed, and only after their patience."""
        if self.client.away_since_s is not None:
            self._asked_s = None
        elif self._asked_s is not None and time.monotonic() - self._asked_s > _GATEWAY_PATIENCE_S:
            what = f"the gateway has not answered for {_GATEWAY_PATIENCE_S:g} s, so no node can be reached"
            mend = "start it again; --resume continues from the last committed round"
            raise RunError(what, str(self.client.address), mend)

    @property
    def has_heard_frames(self) -> bool:
        """Whether the other end has sent any frame."""
        return bool(self._got)

    def has_all(self, other: End) -> bool:
        """Whether all that the other end sent has come."""
        return all(self._got.get(stream, (0, 0))[1] >= number for stream, number in other._sent.items())

    def _read(self, topic: str, payload: bytes) -> list[tuple[int, bytes]]:
        kind, _, rest = topic.partition("/")
        if kind == "ctl":
            if rest == CHANGE:
                self.is_over |= bool(self._got)
                self.is_finished = False
            elif rest != self.client.name:
                self._hear(rest, payload)
            return []
        stream, frames = self._frames_of(rest.partition("/")[0], payload)
        if not frames:
            self.dropped += 1
            return []
        session, number = ENVELOPE.unpack_from(payload)
        known = self._newest.get((stream, session), 0)
        if number <= known:
            return []  # given twice
        if number > known + 1:  # ask for those between; then this comes again, too
            if stream not in self._missing:
                self._note_gap(stream)
            return []
        if known == 0 and stream in self._got and not self._is_gateway:
            self._before[stream, session] = self._sent.get(stream, 0)  # It restarted, and needs nothing older.
        self._got[stream] = session, number
        self._newest[stream, session] = number
        self._missing.discard(stream)
        if stream == _BATCHES:
            self.batches = True
            if number % _CONFIRM_EVERY == 0:
                self._say_what_we_have(ask=False)
        return frames

    def _frames_of(self, name: str, payload: bytes) -> tuple[int, list[tuple[int, bytes]]]:
        """Return the stream that a topic names, and the frames of a message; none if it is not ours."""
        if name.isdecimal() and int(name) < self._nodes:
            stream = int(name)
        elif name == "all":
            stream = _BATCHES
        else:
            return _BATCHES, []
        content = self._cipher.decrypt(payload[ENVELOPE.size :], payload[: ENVELOPE.size])
        if content is None:
            if stream not in self._undecryptable:  # The answer shows whether its sender encrypts at all.
                self._undecryptable.add(stream)
                self._say_what_we_have(ask=True)
            return stream, []
        return stream, parse_batch(content, self._nodes) if stream == _BATCHES else [(stream, content)]

    def _note_gap(self, stream: int) -> None:
        self._missing.add(stream)
        self._untold_gaps.add(stream)

    # --- comparing what the ends have ---------------------------------------------------------------------------------

    def _say_what_we_have(self, *, ask: bool) -> None:
        if ask and self._asked_s is None:
            self._asked_s = time.monotonic()
        words: dict[str, Any] = {"have": self._got, "ask": ask}
        if self._is_gateway or self.watches_gateway or self.has_heard_gateway:  # Boards need none of this.
            words |= {"id": self._id, "session": self._session, "sent": self._sent, "gaps": sorted(self._untold_gaps)}
            words["finished"] = self.is_finished
        self._untold_gaps.clear()
        self._tell(words)

    def _hear(self, end: str, payload: bytes) -> None:
        """Hear what another end has, or tells. What is not from an end is passed over."""
        try:
            words = json.loads(payload)
            if "notice" in words:
                words = json.loads(self._cipher.decrypt(base64.b64decode(words["notice"]), _NOTICE) or b"")
                if "log" in words and 0 <= int(words["log"]) < self._nodes:
                    self.on_log(int(words["log"]), str(words["text"]))
                if "unencrypted" in words:
                    raise self._unencrypted_error(f"node {words['unencrypted']}", _UPGRADE_MEND)
            if "lost" in words and self._lost is not None:
                self._has_notice = True
                self._lost(int(words["lost"]), str(words["why"]))
            if "hang_up" in words:
                self.on_hang_up(int(words["hang_up"]))
                self._has_notice = True
            if "receipt" in words:
                for node in self._streams_of(end):
                    receipt = ENVELOPE.pack(self._session, 0) + ENVELOPE.pack(*self._got.get(node, (0, 0)))
                    self.client.publish(self._topic(node), receipt)
            if "have" in words:
                self._compare(end, words)
        except ValueError, TypeError, KeyError, AttributeError:
            self.dropped += 1

    def _compare(self, end: str, words: Mapping[str, Any]) -> None:
        """Resend what another end lacks, and find what it has sent in vain.

        What an end has is outdated by whatever is still queued for it. But all that it has sent was queued ahead of
        its report, so the receiver can tell loss from backlog. Boards report only what they have.
        """
        have = {int(stream): (int(session), int(number)) for stream, (session, number) in words["have"].items()}
        self._check_encryption(end, words)
        self._asked_s = None
        self.has_heard_gateway |= end == GATEWAY
        if "id" not in words:
            self._give_again(have, self._streams_of(end))
        else:
            if self._is_gateway:
                self.is_over |= bool(self._got) and self._coordinator_id not in (None, words["id"])
                self._coordinator_id = words["id"]
                self.is_finished = bool(words["finished"])
                if self.is_over:
                    return
            elif self.watches_gateway:
                self._forget_other_gateways(words["session"])
            self._give_again(have, [stream for stream in words["gaps"] if stream in self._kept])
            self._drop_confirmed(*have.get(_BATCHES, (0, 0)))
            for stream, number in words["sent"].items():
                if self._newest.get((int(stream), words["session"]), 0) < number and not self.is_finished:
                    self._note_gap(int(stream))
        if words.get("ask"):
            self._say_what_we_have(ask=False)

    def _check_encryption(self, end: str, words: Mapping[str, Any]) -> None:
        """Raise RunError if a peer does not encrypt, and report one that has another key."""
        name, _, number = end.partition("-")
        if end == (COORDINATOR if self._is_gateway else GATEWAY):
            who, mend = f"the {end}", _UPGRADE_MEND
            has_other_key = bool(self._undecryptable) and not self._got
        elif name == "node" and int(number) < self._nodes and not self._is_gateway:
            who, mend = f"node {number}", _FLASH_MEND
            has_other_key = int(number) in self._undecryptable and int(number) not in self._got
        else:
            return
        if not words.get("encrypts"):
            raise self._unencrypted_error(who, mend)
        if has_other_key and who not in self._other_keys:
            self._other_keys.add(who)
            self.on_other_key(who)

    def _unencrypted_error(self, who: str, mend: str) -> RunError:
        what = f"{who} runs Gossamer 0.28.0 or earlier, which does not encrypt its frames"
        return RunError(what, str(self.client.address), mend)

    def _forget_other_gateways(self, session: int) -> None:
        """Begin a new session if the gateway has restarted. Its nodes have done so too, and need nothing older."""
        if all(known == session for _, known in self._newest):
            return
        self._newest = {key: number for key, number in self._newest.items() if key[1] == session}
        self._got = {stream: (session, number) for (stream, _), number in self._newest.items()}
        self._session = secrets.randbits(32)
        self._has_notice = True
        self.batches = _BATCHES in self._got
        if self._lost is not None:
            for node in sorted(self._addressed):
                self._lost(node, "its gateway restarted")
        for outdated in (self._unsent, self._addressed, self._sent, self._kept, self._before, self._missing):
            outdated.clear()

    def _drop_confirmed(self, session: int, number: int) -> None:
        kept = self._kept.get(_BATCHES)
        while kept and session == self._session and kept[0][0] < min(number, self._sent[_BATCHES]):
            kept.popleft()

    def _streams_of(self, end: str) -> list[int]:
        """Return the streams that an end speaks for, of those that something is kept for."""
        name, _, number = end.partition("-")
        if name != "node":
            return list(self._kept)
        return [node for node in self._kept if str(node) == number]

    def _give_again(self, have: Mapping[int, tuple[int, int]], streams: Sequence[int]) -> None:
        """Send again what the other end lacks of some streams. Raises FramesLostError."""
        for stream in streams:
            kept = self._kept[stream]
            session, number = have.get(stream, (0, 0))
            before = self._before.get((stream, self._got.get(stream, (0, 0))[0]), 0)
            newest = max(number if session == self._session else 0, before)
            if newest >= self._sent[stream]:
                continue
            if kept[0][0] > newest + 1:
                which = "batches of frames" if stream == _BATCHES else f"frames of node {stream}"
                what = f"the broker lost {kept[0][0] - newest - 1} {which}, too many to resend"
                mend = "--resume continues from the last committed round"
                raise FramesLostError(what, str(self.client.address), mend)
            for sent, payload in kept:
                if sent > newest:
                    self.client.publish(self._topic(stream), payload)
