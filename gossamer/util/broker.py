"""Say which MQTT broker carries the frames of a run, and who we are to it."""

from __future__ import annotations

import ipaddress
import os
import re
import socket
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Self
from urllib.parse import unquote, urlsplit

from gossamer.errors import RunError
from gossamer.util.settings import name_foreign

PASSWORD_VARIABLE: Final = "GOSSAMER_MQTT_PASSWORD"
PASSWORD_FILE_VARIABLE: Final = "GOSSAMER_MQTT_PASSWORD_FILE"
CA_FILE_VARIABLE: Final = "GOSSAMER_MQTT_CA_FILE"

_PORTS: Final = {"mqtt": 1883, "mqtts": 8883}
_HOST_BYTES_MAX: Final = 253  # RFC 1035


@dataclass(frozen=True)
class Address:
    """Say where a broker is and who we are to it. The password is never part of it: that comes by the environment."""

    host: str
    port: int
    tls: bool = False
    user: str | None = None

    @classmethod
    def parse(cls, text: str) -> Self:
        """Read mqtt[s]://[USER@]HOST[:PORT]. Raises ValueError, which says what is wrong."""
        parts = urlsplit(text)
        if parts.scheme not in _PORTS or not parts.hostname:
            raise ValueError("not a broker address; allowed none, auto, or mqtt://HOST:PORT, mqtts://USER@HOST:PORT")
        if parts.password is not None:
            raise ValueError(f"do not write the password in a file: put it into {PASSWORD_VARIABLE}")
        if parts.path.strip("/") or parts.query or parts.fragment:
            raise ValueError("a broker address must end after the port")
        if not _is_host(parts.hostname):
            foreign = name_foreign(parts.hostname)
            raise ValueError(
                f"{parts.hostname!r} is not a host name or an IP address" + (f": it has {foreign}" if foreign else "")
            )
        if not (parts.username or "").isprintable():
            raise ValueError("the user's name has a character that cannot be printed")
        port = parts.port or _PORTS[parts.scheme]  # raises ValueError for one that is none
        return cls(parts.hostname, port, parts.scheme == "mqtts", unquote(parts.username) if parts.username else None)

    def __str__(self) -> str:
        host = f"[{self.host}]" if ":" in self.host else self.host
        user = f"{self.user}@" if self.user else ""
        return f"mqtt{'s' if self.tls else ''}://{user}{host}:{self.port}"

    @property
    def password(self) -> str | None:
        """Return the password from the environment, or from the file that it names. Raises RunError."""
        if (file := os.environ.get(PASSWORD_FILE_VARIABLE)) is None:
            return os.environ.get(PASSWORD_VARIABLE)
        try:
            return Path(file).read_text("utf-8").rstrip("\n")
        except (OSError, ValueError) as error:
            raise RunError(f"the password cannot be read: {error}", PASSWORD_FILE_VARIABLE, "name its file") from error


def _is_host(name: str) -> bool:
    """Tell whether a resolver could look a name up. Underscores are allowed, because containers' names have them."""
    try:
        if ":" in name:
            ipaddress.IPv6Address(name)
            return True
        if re.fullmatch(r"[0-9.]+", name):
            socket.inet_aton(name.removesuffix("."))
        length = len(name.encode("idna").removesuffix(b"."))  # This refuses an empty label, and one that is too long.
    except OSError, ValueError:
        return False
    return length <= _HOST_BYTES_MAX and bool(re.fullmatch(r"\w[\w.-]*", name))
