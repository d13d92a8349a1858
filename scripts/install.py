"""Install packages for the Python that runs this script: python scripts/install.py ARGUMENTS-OF-PIP-INSTALL.

uv installs several times as fast as pip, but ignores pip's configuration, and so would bypass a private index.
This script passes that configuration on. It uses pip itself if a setting has no equivalent, if uv is missing or fails,
or if the variable INSTALLER is `pip`. Neither compiles modules in advance, because few of them are ever imported.
"""

from __future__ import annotations

import ast
import importlib.util
import os
import subprocess
import sys
from collections.abc import Mapping
from typing import Final

PIP: Final = (sys.executable, "-m", "pip")
UV: Final = (sys.executable, "-m", "uv", "pip")
# Each setting of pip, with uv's variable and the separator of its values. Unlike arguments, variables do not show
# the password in a URL to other users.
EQUIVALENTS: Final = {
    "index-url": ("UV_DEFAULT_INDEX", " "),
    "extra-index-url": ("UV_INDEX", " "),
    "find-links": ("UV_FIND_LINKS", ","),
    "constraint": ("UV_CONSTRAINT", " "),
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
    "require-virtualenv",
    "retries",
    "root-user-action",
}


def pip_settings() -> dict[str, str]:
    """Return the settings that `pip install` takes from its files and from the environment."""
    lines = subprocess.run([*PIP, "config", "list"], stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()
    settings = {}
    for section in ("global.", "install.", ":env:."):  # Later sections override earlier ones.
        for name, _, quoted in (line.partition("=") for line in lines):
            if name.startswith(section) and (value := ast.literal_eval(quoted)):
                settings[name.removeprefix(section)] = value
    return settings


def uv_variables(settings: Mapping[str, str]) -> dict[str, str] | None:
    """Return the variables that give uv these settings of pip, or None if only pip can follow them."""
    if not settings:
        return None  # With `quiet`, pip lists nothing, not even the setting that `main` adds.
    variables = {"UV_NO_CONFIG": "1", "UV_INDEX_STRATEGY": "unsafe-best-match"}  # The latter is pip's strategy.
    for name, value in settings.items():
        if name in EQUIVALENTS:
            variable, separator = EQUIVALENTS[name]
            variables[variable] = separator.join(value.split())
        elif name not in IRRELEVANT:
            return None
    return variables


def main() -> int:
    """Install, and return the exit code."""
    os.environ["PIP_DISABLE_PIP_VERSION_CHECK"] = "1"
    wants_uv = os.environ.get("INSTALLER") != "pip" and importlib.util.find_spec("uv") is not None
    if wants_uv and (variables := uv_variables(pip_settings())):
        command = [*UV, "install", "-q", "--python", sys.executable, *sys.argv[1:]]
        if subprocess.call(command, env=os.environ | variables) == 0:
            return 0
        print("setup: uv failed; trying pip", flush=True)
    return subprocess.call([*PIP, "install", "-qq", "--no-input", "--no-compile", *sys.argv[1:]])


if __name__ == "__main__":
    try:
        sys.exit(main())
    except subprocess.CalledProcessError as error:  # pip's configuration is invalid.
        sys.exit(error.stdout or error.returncode)
    except KeyboardInterrupt:
        sys.exit(130)
