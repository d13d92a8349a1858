"""Fake nodes whose answers take a chosen time on a scripted clock."""

from tests.link.clock import Clock
from tests.link_fakes import FakeLine


class TimedLine(FakeLine):
    """`answer_s` has the time of a node's answer, by node and type of the question. `sent` has time, node and frame."""

    def __init__(self, nodes):
        super().__init__(nodes)
        self.clock, self.answer_s, self.sent = Clock(None), {}, []

    def clock_s(self):
        return self.clock.monotonic()

    def send(self, node, frames):
        own = self.nodes[node]
        for frame in frames:
            self.sent.append((self.clock.passed_s, node, frame))
            own.take(frame)
            if time_s := self.answer_s.get((node, frame[1])):
                self.clock.after(time_s, lambda said=tuple(own.out): own.out.extend(said))
                own.out.clear()

    def receive(self, timeout_s):
        self.clock.wait(lambda: any(node.out for node in self.nodes), timeout_s)
        return super().receive(0.0)

    def times_s(self, node, type_):
        return [time_s for time_s, to, frame in self.sent if (to, frame[1]) == (node, type_)]
