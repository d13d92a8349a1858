"""Carry questions and answers at a fleet's MQTT broker (topics: docs/fleets/fleet-tuning.md)."""

from __future__ import annotations

import math
import time
from collections.abc import Callable

from gossamer.fleet.broker.at_broker import _POLL_S, _STRANGER, FleetBroker
from gossamer.fleet.broker.person import QUESTION_TOPIC, REPEAT_S, REPLY_TOPIC, Interview
from gossamer.fleet.broker.questions import Answerer


class AnsweringBroker(FleetBroker):
    """Hold the connection of `gossamer fleet answer`."""

    def answer(
        self,
        answerer: Answerer,
        interview: Interview | None,
        typed: Callable[[], list[str]],
        is_done: Callable[[], bool],
        say: Callable[[str], None],
        *,
        in_home: bool,
    ) -> None:
        """Answer until it is done. With `in_home`, Home Assistant shows the interview and takes replies, too."""
        client, strangers, shown, due_s, is_away = self._client, set(), "", -math.inf, False
        for topic in ("tell/+", *[REPLY_TOPIC] * in_home):
            client.subscribe(topic)
        say(f"waiting for questions on {client.prefix}/tell/+")
        while not is_done():
            topic, payload = client.take(_POLL_S) or ("", b"")
            ms = self._now_ms()
            if interview is not None and topic == REPLY_TOPIC:
                interview.press(ms, payload)
            elif topic and not answerer.hear(ms, payload) and topic not in strangers:
                strangers.add(topic)
                say(f"the sender on {topic} {_STRANGER}, and is ignored")
            for line in typed():
                assert interview is not None
                interview.type(ms, line)
            for board, frame in answerer.tick(ms):
                client.publish(f"do/{board}", frame)
            if is_away != (client.away_since_s is not None):
                is_away = not is_away
                say("the broker is unreachable; waiting for it" if is_away else "the broker is back")
            if in_home and interview and not is_away and (interview.text != shown or time.monotonic() > due_s):
                shown, due_s = interview.text, time.monotonic() + REPEAT_S
                client.publish(QUESTION_TOPIC, shown.encode())
