"""Install packages for the Python that runs this script: python scripts/install.py [--tested] ARGUMENTS-OF-PIP-INSTALL.

With --tested, it installs the versions in pins.txt. It takes the newest ones instead if the variable NEWEST is set, or
if the tested versions cannot be installed.

uv installs several times as fast as pip, but ignores pip's configuration, and so would bypass a private index.
This script passes that configuration on. It uses pip itself if a setting has no equivalent, if uv is missing or fails,
or if there are several sources of packages: uv then takes a version's files from the first source that has any, even if
another has the wheel for this machine (https://github.com/astral-sh/uv/issues/12123). The variable INSTALLER, `pip` or
`uv`, overrides that last choice. Neither compiles modules in advance, because few of them are ever imported.
"""

from __future__ import annotations

import ast
import importlib.util
import os
import subprocess
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

PINS: Final = Path(__file__).resolve().with_name("pins.txt")
PIP: Final = (sys.executable, "-m", "pip")
UV: Final = (sys.executable, "-m", "uv", "pip")
# Each setting of pip, with uv's variable and the separator of its values. Unlike arguments, variables do not show
# the password in a URL to other users.
EQUIVALENTS: Final = {
    "index-url": ("UV_DEFAULT_INDEX", " "),
    "extra-index-url": ("UV_INDEX", " "),
    "find-links": ("UV_FIND_LINKS", ","),
    "constraint": ("UV_CONSTRAINT", " "),
    "build-constraint": ("UV_BUILD_CONSTRAINT", " "),
    "trusted-host": ("UV_INSECURE_HOST", " "),
    "cert": ("SSL_CERT_FILE", " "),
    "timeout": ("UV_HTTP_TIMEOUT", " "),
    "default-timeout": ("UV_HTTP_TIMEOUT", " "),
}
# These do not affect what is installed into a virtual environment, or from where.
IRRELEVANT: Final = {
    "break-system-packages",
    "config-file",
    "disable-pip-version-check",
    "no-input",
    "progress-bar",
    "quiet",
    "require-virtualenv",
    "retries",
    "root-user-action",
}


def pip_settings() -> dict[str, str]:
    """Return the settings that `pip install` takes from its files and from the environment."""
    audible = os.environ | {"PIP_QUIET": "0"}  # A quiet pip lists nothing. This also overrides its files.
    listing = subprocess.run([*PIP, "config", "list"], env=audible, stdout=subprocess.PIPE, text=True, check=True)
    lines = listing.stdout.splitlines()
    settings = {}
    for section in ("global.", "install.", ":env:."):  # Later sections override earlier ones.
        for name, _, quoted in (line.partition("=") for line in lines):
            if name.startswith(section) and (value := ast.literal_eval(quoted)):
                settings[name.removeprefix(section)] = value
    return settings


def uv_variables(settings: Mapping[str, str]) -> dict[str, str] | None:
    """Return the variables that give uv these settings of pip, or None if only pip can follow them."""
    variables = {"UV_NO_CONFIG": "1", "UV_INDEX_STRATEGY": "unsafe-best-match"}  # The latter is pip's strategy.
    for name, value in settings.items():
        if name in EQUIVALENTS:
            variable, separator = EQUIVALENTS[name]
            variables[variable] = separator.join(value.split())
        elif name not in IRRELEVANT:
            return None
    return variables


def prefers_uv(settings: Mapping[str, str]) -> bool:
    """Tell whether uv is installed, and either was asked for or will choose the same files as pip."""
    has_one_source = not settings.keys() & {"extra-index-url", "find-links"}
    installer = os.environ.get("INSTALLER") or ("uv" if has_one_source else "pip")
    return installer != "pip" and importlib.util.find_spec("uv") is not None


def install(arguments: Sequence[str], settings: Mapping[str, str], pins: Path | None = None) -> int:
    """Install under pip's settings, and return the exit code. The pins also hold for the tools that build packages."""
    pinned = {}
    if pins:
        pinned = {name: f"{settings.get(name, '')} {pins.as_uri()}" for name in ("constraint", "build-constraint")}
    if prefers_uv(settings) and (variables := uv_variables({**settings, **pinned})):
        command = [*UV, "install", "-q", "--python", sys.executable, *arguments]
        if subprocess.call(command, env=os.environ | variables) == 0:
            return 0
        print("setup: uv failed; trying pip", flush=True)
    # Variables, unlike options, are ignored by a pip that is too old to know them.
    variables = {f"PIP_{name.upper().replace('-', '_')}": value for name, value in pinned.items()}
    command = [*PIP, "install", "-qq", "--no-input", "--no-compile", *arguments]
    return subprocess.call(command, env=os.environ | variables)


def main() -> int:
    """Install, and return the exit code."""
    os.environ["PIP_DISABLE_PIP_VERSION_CHECK"] = "1"
    arguments = [argument for argument in sys.argv[1:] if argument != "--tested"]
    settings = pip_settings()
    if "--tested" in sys.argv and not os.environ.get("NEWEST"):
        if install(arguments, settings, PINS) == 0:
            return 0
        reason = "the tested versions could not be installed (see above)"
        print(f"setup: {reason}; trying the newest versions, which are untested", flush=True)
    return install(arguments, settings)


if __name__ == "__main__":
    try:
        sys.exit(main())
    except subprocess.CalledProcessError as error:  # pip's configuration is invalid.
        sys.exit(error.stdout or error.returncode)
    except KeyboardInterrupt:
        sys.exit(130)
