"""Get the environment of an ESP-IDF on Windows, where its scripts are for cmd.exe or PowerShell."""

from __future__ import annotations

import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Final

_SCRIPT: Final = "GOSSAMER_IDF_SCRIPT"  # a variable needs no quoting
_MARK: Final = "GOSSAMER_ACTIVATED"
# Both end by listing the variables; with /u, cmd.exe writes UTF-16.
_BATCH: Final = f'cmd /d /u /s /c "call "%{_SCRIPT}%" >nul 2>&1 && set {_MARK}=1&& set"'
_POWERSHELL: Final = (
    "powershell -NoProfile -NonInteractive -ExecutionPolicy Bypass -Command "
    f'". $env:{_SCRIPT} *> $null; $env:{_MARK} = 1; Start-Process cmd -ArgumentList /d,/u,/c,set -NoNewWindow -Wait"'
)


def activated(script: Path, environment: Mapping[str, str]) -> dict[str, str]:
    """Return the variables after a script such as export.bat has run; none if it failed."""
    command = _POWERSHELL if script.suffix.lower() == ".ps1" else _BATCH
    given = {**environment, _SCRIPT: str(script)}
    said = subprocess.run(command, env=given, stdin=subprocess.DEVNULL, capture_output=True, check=False).stdout
    pairs = (line.partition("=") for line in said.decode("utf-16-le", "replace").splitlines())
    found = {name.upper(): value for name, equals, value in pairs if name and equals}
    return found if found.pop(_MARK, None) else {}
