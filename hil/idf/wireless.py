"""Bring the boards of an experiment to a broker: flash them if all are plugged in, and else find them there."""

from __future__ import annotations

import hashlib
import os
import socket
from collections.abc import Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, field, replace
from functools import cache
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.experiment import Experiment, ranges
from gossamer.hil.choosing import Choice
from gossamer.hil.idf.dialog import Dialog
from gossamer.hil.idf.network import (
    EACH_BOARD,
    broker_for_boards,
    changed_network,
    is_own_address,
    parse_broker,
    password_of,
)
from gossamer.hil.idf.nodes import plan_nodes, write_nodes
from gossamer.hil.networked import NetworkedPlace, reserved
from gossamer.hil.roll_call import absent_nodes
from gossamer.hil.usb import UsbBench
from gossamer.job import Job
from gossamer.link.mqtt import check_address, require_client
from gossamer.link.remote_place import check_remote_faults
from gossamer.place import Tell
from gossamer.util.broker import PASSWORD_FILE_VARIABLE, PASSWORD_VARIABLE, Address
from gossamer.util.keys import fingerprint_of, given_key, is_key_given, kept_key, new_key

_COORDINATOR: Final = "coordinator"  # This machine's user where each board has a login, as in examples/broker.


@dataclass(frozen=True)
class _Login(Address):
    """An address with a password that may have been typed."""

    secret: str | None = field(default=None, repr=False)

    @property
    def password(self) -> str | None:
        """Return the password."""
        return self.secret


def check_wireless(experiment: Experiment, broker: str, *, may_flash: bool) -> None:
    """Raise RunError for an address or an experiment that cannot work with boards at a broker."""
    address = broker_for_boards(broker) if may_flash else parse_broker(broker)
    require_client(str(address))
    check_remote_faults(experiment)
    if experiment.hil.shaping != "none":
        raise RunError("boards that connect through a broker have no gateway", "hil.shaping", "leave it out")


class WirelessBench:
    """The boards of an experiment at a broker. Nothing about them is stored on this machine but their key."""

    def __init__(self, job: Job, broker: str, dialog: Dialog) -> None:
        self._job = job
        self._broker = broker
        self._dialog = dialog
        self._ask = cache(dialog.ask_secret)  # This machine and the boards may share a login.
        self._address = self._login()

    def flash(self, wifi: str, paths: Sequence[str], choice: Choice) -> bytes:
        """Flash a board for each node, and return their key once all wait at the broker. Raises RunError, OSError."""
        job, dialog = self._job, self._dialog
        check_address(self._address, job.experiment.link.mtu_bytes)
        self._confirm_name()
        network = changed_network(None, wifi, self._broker, None, "unnamed", self._ask)
        assert network is not None
        network = network.with_logins(range(job.experiment.experiment.nodes), self._ask)
        with closing(UsbBench(paths, list(choice.wanted.values()))) as bench:
            nodes = plan_nodes(job, bench, choice, dialog, uses_wifi=True, uses_tls=parse_broker(self._broker).tls)
            key = given_key() if is_key_given() else new_key(job.image)
            write_nodes(nodes, bench, job.image, key, replace(network, run=self._run_name(key)), dialog)
        self._await_nodes(key, "check that the broker's access list lets boards publish and subscribe")
        dialog.say("the boards no longer need their cables to repeat this experiment")
        return key

    def find(self, shortage: RunError | None) -> bytes:
        """Return the key of boards that were flashed earlier, once all wait at the broker. Raises RunError.

        `shortage` says why they cannot be flashed now, if that was asked for.
        """
        fix = "plug in a board for each node, and flash them with --wifi and --broker"
        cables = "" if shortage is None else f" (on USB: {shortage.what})"
        try:
            key = given_key() if is_key_given() else kept_key(self._job.image)
        except RunError as error:
            if is_key_given():
                raise
            if shortage is None:
                raise RunError(error.what, "boards", fix) from error
            fix = "plug in a board for each node, which the first run needs, or lower experiment.nodes"
            raise RunError(shortage.what, "boards", fix) from error
        if shortage is not None:
            self._dialog.say("not all boards are plugged in, so none is flashed, and they keep their network settings")
        self._await_nodes(key, f"switch them on within reach of their network, or {fix}{cables}")
        return key

    def place(self, key: bytes, folder: Path, tell: Tell) -> NetworkedPlace:
        """Return the place that runs the experiment on the boards."""
        route = self._job.experiment.hil.model_copy(update={"run": self._run_name(key)})
        return NetworkedPlace(self._job, folder, route, key, tell=tell, address=self._address)

    def _await_nodes(self, key: bytes, fix: str) -> None:
        timeout_s = self._job.experiment.hil.return_s
        run = self._run_name(key)
        self._dialog.say(f"waiting up to {timeout_s:g} s for the boards at {self._address}, under gossamer/{run}")
        with reserved(self._address, run):
            absent = absent_nodes(self._job, self._address, run, key, timeout_s)
        if absent:
            raise RunError(f"these nodes do not answer: {ranges(absent)}", str(self._address), fix)

    def _run_name(self, key: bytes) -> str:
        """Name the topics after the key and the image, so that boards from an earlier flashing cannot interfere."""
        digest = hashlib.sha256(fingerprint_of(key) + self._job.image).hexdigest()
        return self._job.experiment.hil.run or f"run-{digest[:12]}"

    def _login(self) -> Address:
        """Return how this machine reaches the broker: as the experiment says, or else as the boards do."""
        hil = self._job.experiment.hil
        address = parse_broker(hil.broker if hil.broker.startswith("mqtt") else self._broker)
        if address.user is None:
            return address
        user = _COORDINATOR if address.user == EACH_BOARD else address.user
        whose = f"{user} at {address.host}"
        secret: str | None
        if EACH_BOARD in os.environ.get(PASSWORD_FILE_VARIABLE, ""):
            secret = password_of(user, whose, self._ask)
        elif (secret := address.password) is None:
            secret = self._ask(f"Password of {whose}", PASSWORD_VARIABLE)
        return _Login(address.host, address.port, address.tls, user, secret)

    def _confirm_name(self) -> None:
        """Ask before using a name such as this machine's own, which a router may or may not know as well."""
        host = parse_broker(self._broker).host
        with suppress(OSError, UnicodeError):
            if not host.endswith(".local") and is_own_address(found := socket.gethostbyname(host)):
                fix = "if your router does not know that name, give this machine's address in --broker"
                self._dialog.confirm([f"here, {host} means {found}, which boards cannot reach ({fix})"])
