"""Do without make what `make demo` and `make test` do, as far as it works on Windows.

Usage: py -3.14 scripts/tasks.py demo|test

Both first install Gossamer and a C compiler into .venv.
"""

from __future__ import annotations

import hashlib
import os
import subprocess
import sys
import sysconfig
import venv
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
VERSION = (ROOT / ".python-version").read_text("utf-8").strip()
PYTHON = ROOT / ".venv" / ("Scripts/python.exe" if os.name == "nt" else "bin/python")


def python(*words: str) -> None:
    """Run the Python of .venv; end with its exit code if it fails."""
    if status := subprocess.run([PYTHON, *words], cwd=ROOT, stdin=subprocess.DEVNULL, check=False).returncode:
        sys.exit(status)


def set_up() -> None:
    """Fill .venv, unless that was done for these requirements."""
    stamp = ROOT / ".venv/.installed-tasks"
    now = hashlib.sha256((ROOT / "pyproject.toml").read_bytes() + (ROOT / "scripts/pins.txt").read_bytes()).digest()
    if not stamp.exists() or stamp.read_bytes() != now:
        if not PYTHON.exists() or f"version = {VERSION}." not in (ROOT / ".venv/pyvenv.cfg").read_text("utf-8"):
            venv.create(ROOT / ".venv", clear=True, with_pip=True)
        print("installing Gossamer and a C compiler into .venv", flush=True)
        python("scripts/install.py", "--tested", "-e", ".[cc,check,hil]", "pytest", "pytest-timeout")
        python("scripts/check_packages.py")
        stamp.write_bytes(now)


def demo() -> None:
    """Run the demo, which names the parts that this system lacks."""
    python("scripts/demo.py")


def test() -> None:
    """Run the tests that hold on every system; the others need Linux."""
    python("-m", "pytest", "-q", "--noconftest", "tests/systems")


if __name__ == "__main__":
    tasks = {"demo": demo, "test": test}
    if len(sys.argv) != 2 or sys.argv[1] not in tasks:
        sys.exit(__doc__)
    if sysconfig.get_python_version() != VERSION:
        sys.exit(f"Gossamer's packages need Python {VERSION}; run this script with it, as in `py -{VERSION}`")
    set_up()
    tasks[sys.argv[1]]()
