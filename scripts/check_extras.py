"""Check the installation that users get: the published extras, without our pins, from pip's main index alone.

Usage: python scripts/check_extras.py resolve
       python scripts/check_extras.py install [EXTRA...]

`resolve` asks whether all extras together have wheels for each supported platform. `install` puts the wheel with each
extra into a new environment outside the checkout, and uses it there as tests/project/uses_of_extras.py says.
"""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
import time
import tomllib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import cache, partial
from pathlib import Path
from typing import Final

from install import pip_settings, uv_variables

ROOT: Final = Path(__file__).resolve().parents[1]
EXTRAS: Final = tuple(tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]["optional-dependencies"])
USES: Final = ROOT / "tests/project/uses_of_extras.py"
UV: Final = (sys.executable, "-m", "uv")
# Users have neither our pins nor a machine's own folders of wheels, which would hide other platforms' wheels from uv.
NOT_THE_USERS: Final = ("constraint", "build-constraint", "extra-index-url", "find-links")
# `--check` of an ONNX file needs both judges, and MLflow limits pyarrow.
INSTALLED_WITH: Final = {"onnx": "onnx,check", "track": "track,parquet", "base": ""}
PURE_SOURCES: Final = ("esptool",)  # These are published without a wheel, and need no compiler.


@dataclass(frozen=True)
class Platform:
    """A platform that docs/start/installing.md promises, with the limits that it states."""

    lacks: Sequence[str] = ()  # Extras that cannot be installed.
    compiles: Sequence[str] = ()  # Packages that are built from source.


PLATFORMS: Final = {
    "x86_64-manylinux_2_36": Platform(),  # Debian 12
    "aarch64-manylinux_2_36": Platform(),
    "x86_64-pc-windows-msvc": Platform(),
    "aarch64-apple-darwin": Platform(),
    "x86_64-apple-darwin": Platform(("dev", "onnx", "scale", "tf", "torch"), ("cbor2", "cryptography")),
}


@cache
def environment() -> dict[str, str]:
    """Return the variables with which uv reaches pip's index, and which lead no Python into the checkout."""
    variables = uv_variables({name: value for name, value in pip_settings().items() if name not in NOT_THE_USERS})
    if variables is None:
        raise SystemExit("uv cannot follow pip's settings; see `pip config list`")
    ours = ("PYTHONPATH", "PIP_CONSTRAINT", "UV_CONSTRAINT", "VIRTUAL_ENV")
    inherited = {name: value for name, value in os.environ.items() if name not in ours}
    return inherited | variables | {"MACOSX_DEPLOYMENT_TARGET": "15.0"}


def call(*command: str | Path, cwd: Path = ROOT) -> None:
    """Run a command. Raises CalledProcessError with its output."""
    subprocess.run(command, cwd=cwd, env=environment(), check=True, capture_output=True, text=True)


def resolve(name: str) -> None:
    """Resolve all extras of a platform together."""
    platform = PLATFORMS[name]
    extras = [f"--extra={extra}" for extra in EXTRAS if extra not in platform.lacks]
    sources = [f"--no-binary={package}" for package in (*PURE_SOURCES, *platform.compiles)]
    call(*UV, "pip", "compile", "pyproject.toml", f"--python-platform={name}", "--only-binary=:all:", *sources, *extras)


def install(wheel: Path, extra: str) -> None:
    """Install the wheel with one extra, or with none for `base`, and use it."""
    with tempfile.TemporaryDirectory(prefix="gossamer-extra-") as name:
        folder = Path(name)
        python = folder / "venv/bin/python"
        call(*UV, "venv", "--python", sys.executable, "venv", cwd=folder)
        requirement = f"gossamer-twin[{INSTALLED_WITH.get(extra, extra)}] @ {wheel.as_uri()}"
        call(*UV, "pip", "install", "--python", python, requirement, cwd=folder)
        call(python, "-P", USES, extra, cwd=folder)


def all_pass(checks: Mapping[str, Callable[[], None]]) -> bool:
    """Run every check, and print its outcome."""
    failures = 0
    for name, check in checks.items():
        began_s = time.monotonic()
        try:
            check()
        except subprocess.CalledProcessError as error:
            failures += 1
            print(f"{name}: failed\n{error.stdout}{error.stderr}", flush=True)
        else:
            print(f"{name}: passed in {time.monotonic() - began_s:.0f} s", flush=True)
    return failures == 0


def main(arguments: Sequence[str]) -> bool:
    """Do what the arguments say, and return whether all checks have passed."""
    match arguments:
        case ["resolve"]:
            return all_pass({name: partial(resolve, name) for name in PLATFORMS})
        case ["install", *extras] if set(extras) <= {"base", *EXTRAS}:
            with tempfile.TemporaryDirectory() as folder:
                if not all_pass({"wheel": partial(call, *UV, "build", "--wheel", "--out-dir", folder)}):
                    return False
                (wheel,) = Path(folder).glob("*.whl")
                return all_pass({extra: partial(install, wheel, extra) for extra in extras or ("base", *EXTRAS)})
    raise SystemExit(__doc__)


if __name__ == "__main__":
    sys.exit(0 if main(sys.argv[1:]) else 1)
