"""Keep a fleet's Wi-Fi and broker settings in a private file of its folder, and pack them for a board's NVS."""

from __future__ import annotations

import io
import ipaddress
import json
import os
import re
import socket
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Final, Self

from gossamer.errors import RunError
from gossamer.experiment import NodeLink
from gossamer.hil.idf.sectors import SECTOR_BYTES
from gossamer.util.broker import CA_FILE_VARIABLE, PASSWORD_FILE_VARIABLE, PASSWORD_VARIABLE, Address
from gossamer.util.files import write_whole
from gossamer.util.installing import install_extra
from gossamer.util.keys import guarding

NETWORK: Final = "network.json"
WIFI_VARIABLE: Final = "GOSSAMER_WIFI_PASSWORD"
EACH_BOARD: Final = "{board}"  # stands for a board's number, as the broker's user and in the name of a password file
AskSecret = Callable[[str, str], str]  # takes what it is for, and the variable that could have given it
_PAGE_HEAD_BYTES: Final = 64  # of a page of NVS: its state and those of its entries, which the board changes
# As in gs_settings.h. A certificate must fit one page of NVS.
_MOST_BYTES: Final = {
    "wifi_ssid": (32, "the network's name"),
    "wifi_pass": (64, "the Wi-Fi password"),
    "broker_uri": (128, "the broker's address"),
    "mqtt_user": (64, "the broker's user"),
    "mqtt_pass": (128, "the broker's password"),
    "mqtt_ca": (3900, f"the certificate in {CA_FILE_VARIABLE}"),
}


@dataclass(frozen=True)
class Network:
    """Hold the settings under their keys in NVS, and the boards' passwords if each logs in under its number."""

    mqtt_ca: str = field(default="", repr=False)
    wifi_ssid: str = ""
    wifi_pass: str = field(default="", repr=False)
    broker_uri: str = ""
    mqtt_user: str = ""
    mqtt_pass: str = field(default="", repr=False)
    run: str = ""
    logins: dict[str, str] = field(default_factory=dict, repr=False)

    @classmethod
    def read(cls, out: Path) -> Self | None:
        """Return a folder's settings, if it has any. Raises RunError."""
        if not (out / NETWORK).exists():
            return None
        try:
            stored = json.loads((out / NETWORK).read_bytes())
            logins = {user: str(password) for user, password in stored.pop("logins", {}).items()}
            return cls(**{key: str(value) for key, value in stored.items()}, logins=logins)
        except ValueError, TypeError, AttributeError:
            raise RunError("is damaged", str(out / NETWORK), "delete it, and give --wifi and --broker again") from None

    @property
    def link(self) -> NodeLink:
        """Return how boards reach the broker."""
        return "MQTT with TLS" if self.broker_uri.startswith("mqtts://") else "MQTT"

    def save(self, out: Path) -> None:
        """Write the file, for this user alone and hidden from git. Raises OSError."""
        with guarding(out, [NETWORK]):
            write_whole(out / NETWORK, json.dumps(asdict(self), indent=1) + "\n", private=True)

    def with_logins(self, boards: Iterable[int], ask: AskSecret) -> Self:
        """Add the passwords that boards with a login of their own still lack. Raises RunError, OSError."""
        if self.mqtt_user != EACH_BOARD:
            return self
        logins = dict(self.logins)
        for user in map(str, boards):
            if user not in logins:
                logins[user] = password_of(user, f"board {user} at {self.broker_uri}", ask)
                _check_value("mqtt_pass", logins[user])
        return replace(self, logins=logins)

    def packed(self, board: int, partition_bytes: int) -> bytes:
        """Return the contents of a board's partition `nvs`. Raises RunError."""
        entries = asdict(self)
        del entries["logins"]
        if self.mqtt_user == EACH_BOARD:
            entries |= {"mqtt_user": str(board), "mqtt_pass": self.logins[str(board)]}
        try:
            from esp_idf_nvs_partition_gen import nvs_partition_gen as nvs
        except ImportError as missing:
            what = "esp-idf-nvs-partition-gen is not installed"
            raise RunError(what, None, install_extra("hil")) from missing
        packed = io.BytesIO()
        with nvs.nvs_open(packed, partition_bytes - SECTOR_BYTES, nvs.Page.VERSION2) as pages:  # it adds a spare page
            nvs.write_entry(pages, "gossamer", "namespace", "", "")
            for key, value in entries.items():
                if value or key != "mqtt_ca":  # an empty certificate would hide one that is built into the program
                    nvs.write_entry(pages, key, "data", "string", value)
        return packed.getvalue()


def password_of(user: str, whose: str, ask: AskSecret) -> str:
    """Return a user's password at a broker where each board has a login. Raises RunError, OSError."""
    files = os.environ.get(PASSWORD_FILE_VARIABLE, "")
    if EACH_BOARD in files:  # Any other file holds the owner's password, which no board may get.
        return Path(files.replace(EACH_BOARD, user)).read_text("utf-8", "surrogateescape").rstrip("\n")
    return ask(f"Password of {whose}", f"{PASSWORD_FILE_VARIABLE} to a path with {EACH_BOARD} in it")


def has_entries(head: bytes, packed: bytes) -> bool:
    """Tell whether the first pages of a board's NVS begin with the packed entries; it appends its own to them."""
    return all(
        head[at:].startswith(packed[at : at + SECTOR_BYTES - _PAGE_HEAD_BYTES].rstrip(b"\xff"))
        for at in range(_PAGE_HEAD_BYTES, len(head), SECTOR_BYTES)
    )


def changed_network(
    stored: Network | None, wifi: str | None, broker: str | None, name: str | None, usual_name: str, ask: AskSecret
) -> Network | None:
    """Return the stored settings with those of the command line; None if there are neither. Raises RunError."""
    if stored is None and wifi is None and broker is None and name is None:
        return None
    if stored is None and not (wifi and broker):
        mend = "give both, as in --wifi home --broker mqtt://broker.local"
        raise RunError("boards need both a network and a broker", "--broker" if wifi else "--wifi", mend)
    network = stored or Network()
    network = replace(network, run=name or usual_name)
    if not re.fullmatch(r"[A-Za-z0-9_-]{1,32}", network.run):
        mend = "give --name with up to 32 letters, digits, '_' and '-'"
        raise RunError(f"{network.run!r} cannot be a fleet's name at a broker", None, mend)
    if broker is not None:
        network = _with_broker(network, broker, ask)
    if wifi == "":
        raise RunError("is empty", "--wifi", "give the network's name")
    if wifi is not None:
        password = os.environ.get(WIFI_VARIABLE)
        if password is None:
            password = ask(f"Wi-Fi password of {wifi} (none for an open network)", WIFI_VARIABLE)
        if 0 < len(password) < 8:
            raise RunError("a Wi-Fi password has at least 8 characters", "--wifi", "check it")
        network = replace(network, wifi_ssid=wifi, wifi_pass=password)
    for key in _MOST_BYTES:
        _check_value(key, getattr(network, key))
    return network


def _check_value(key: str, value: str) -> None:
    most_bytes, what = _MOST_BYTES[key]
    try:
        size_bytes = len(value.encode())
    except UnicodeEncodeError:  # its text would quote the value
        raise RunError(f"{what} is not UTF-8 text", None, "give it in a terminal that uses UTF-8") from None
    if size_bytes > most_bytes:
        raise RunError(f"{what} is too long", None, f"a board takes up to {most_bytes:,} bytes")


def parse_broker(broker: str) -> Address:
    """Read the option --broker. Raises RunError."""
    try:
        return Address.parse(broker)
    except ValueError:  # the text may contain a password, so it is not repeated
        mend = f"write mqtt[s]://[USER@]HOST[:PORT]; the password is asked for, or read from {PASSWORD_VARIABLE}"
        raise RunError("is not a broker's address", "--broker", mend) from None


def broker_for_boards(broker: str) -> Address:
    """Read the option --broker. Raises RunError if no board could reach that address."""
    address = parse_broker(broker)
    name = address.host.removesuffix(".")
    fix = "give this machine's address in the Wi-Fi network, and let the broker listen there"
    if is_own_address(name) or re.fullmatch(r"(.*\.|ip6-)?localhost(\.localdomain)?", name):
        raise RunError(f"on a board, {address.host} is the board itself", "--broker", fix)
    if name.endswith((".docker.internal", ".containers.internal")):
        raise RunError(f"only containers know the name {address.host}", "--broker", fix)
    return address


def is_own_address(host: str) -> bool:
    """Tell whether a host is a numeric address by which every machine means itself."""
    with suppress(OSError, ValueError):
        host = socket.inet_ntoa(socket.inet_aton(host))  # This expands short forms such as 127.1.
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        return False
    return address.is_loopback or address.is_unspecified


def _with_broker(network: Network, broker: str, ask: AskSecret) -> Network:
    address = broker_for_boards(broker)
    authority = ""
    if address.tls:
        file = os.environ.get(CA_FILE_VARIABLE)
        authority = Path(file).read_text("ascii", "replace") if file else ""
        if "-----BEGIN CERTIFICATE-----" not in authority or "PRIVATE KEY" in authority:
            mend = f"set {CA_FILE_VARIABLE} to a PEM file that holds only the certificate of its CA"
            raise RunError("boards cannot verify the broker", "--broker", mend)
    user = address.user or ""
    password = address.password if user and user != EACH_BOARD else ""
    if password is None:
        password = ask(f"Password of {address.user} at {address.host}", PASSWORD_VARIABLE)
    uri = str(replace(address, user=None))
    return replace(network, broker_uri=uri, mqtt_user=user, mqtt_pass=password, mqtt_ca=authority, logins={})
