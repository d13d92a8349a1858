"""Lead the frames of nodes with lines through what the experiment wants between them: shaped links, a broker."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from gossamer.experiment import RouteSection
from gossamer.job import Job
from gossamer.link.delayed import DelayedCarrier
from gossamer.link.dialogue import Carrier, Patience
from gossamer.link.line_place import LinePlace
from gossamer.link.lines import Lines
from gossamer.link.mqtt import MqttCarrier, through_broker
from gossamer.network.shaping import LinkModel
from gossamer.place import Row, Tell, tell_nobody


class RoutedPlace(LinePlace):
    """Run every node behind a line of its own, and a way of the experiment's choice between the lines."""

    def __init__(
        self, job: Job, run_dir: Path, route: RouteSection, patience: Patience | None = None, tell: Tell = tell_nobody
    ) -> None:
        is_virtual = route is job.experiment.emu and job.experiment.has_virtual_clock
        super().__init__(job, run_dir, patience or self._default_patience(job, route), tell, is_virtual=is_virtual)
        self.tolerant = route.on_loss == "continue"
        self._route = route
        self._mqtt: MqttCarrier | None = None

    @staticmethod
    def _default_patience(job: Job, route: RouteSection) -> Patience:
        """Return how long a node may be silent."""
        return Patience(route.patience_s)

    def carry(self, lines: Lines) -> Carrier:
        """Shape the links, and lead frames through a broker, as the experiment says."""
        route, mtu = self._route, int(self._job.config["mtu"])
        carrier: Carrier = lines
        if route.shaping == "gateway" and self._job.experiment.experiment.pace == "lockstep":  # free links always are
            carrier = DelayedCarrier(carrier, LinkModel(self._job.plan))
        if route.broker == "none":
            return carrier
        log = self._folder / "broker.log"
        opened = through_broker(route.broker, self._key, carrier, lines.waker(), self._nodes, mtu, log, self._tell)
        self._mqtt = self._closing.enter_context(opened)
        return self._mqtt

    def round(self, r: int) -> Sequence[Row]:
        """Run one round, and tell its figures at the broker."""
        rows = super().round(r)
        if self._mqtt is not None:
            self._mqtt.publish_metrics(rows, r)
        return rows
