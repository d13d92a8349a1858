"""A clock that moves only while the code under test waits, in place of the modules `time` and `select`."""

import math

from gossamer.network.agenda import Agenda

_BEGIN_S = 1000.0
_READINGS_MAX = 100_000


class Clock:
    def __init__(self, monkeypatch, *modules):
        self.passed_s, self._readings, self._agenda = 0.0, 0, Agenda()
        for module in modules:
            for name in {"time", "select"} & vars(module).keys():
                monkeypatch.setattr(module, name, self)

    def monotonic(self):
        self._readings += 1
        assert self._readings < _READINGS_MAX, "a wait never ends"
        return _BEGIN_S + self.passed_s

    time = monotonic

    def after(self, time_s, action):
        self._agenda.put(self.passed_s + time_s, action)

    def wait(self, is_done, timeout_s):
        """Let the planned actions happen until `is_done` or the timeout, and return its last answer."""
        assert 0 <= timeout_s < math.inf
        end_s = self.passed_s + timeout_s
        while not is_done() and self.passed_s < end_s:
            self.passed_s = min(self._agenda.next_s, end_s)
            for action in list(self._agenda.due(self.passed_s)):
                action()
        return is_done()

    def sleep(self, time_s):
        self.wait(lambda: False, time_s)

    def select(self, readers, writers, errors, timeout_s):
        """Wait for streams that have their bytes in `said`, and tell by `has_room` whether they take any."""

        def ready():
            return [it for it in readers if it.said], [it for it in writers if it.has_room], []

        self.wait(lambda: any(ready()), timeout_s)
        return ready()
