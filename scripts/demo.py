"""Take one experiment from a simulation to an Arduino library, with the commands that a user would type.

`make demo` and `scripts/tasks.py demo` run this in the repository's folder. It replaces its earlier results in runs/.
"""

from __future__ import annotations

import importlib.util
import json
import os
import shutil
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

EXPERIMENT: Final = "examples/demo.toml"
SIMULATED: Final = "runs/demo-sim"
ON_HOST: Final = "runs/demo-host"
EMULATED: Final = "runs/demo-emu"
MODEL: Final = "runs/demo-model"
PROJECT: Final = "runs/demo-digits"
LIBRARY: Final = "runs/demo-library"
REPORT: Final = "runs/demo.html"
LOG: Final = "runs/demo.log"

GOSSAMER: Final = (sys.executable, "-m", "gossamer.cli")
INSTALL_CHECKER: Final = (sys.executable, "scripts/install.py", "--tested", "-e", ".[check]")
HAS_PROCESSES: Final = os.name == "posix"  # Windows lacks `--on host`.
ERROR_LINES: Final = 10
REDRAW_S: Final = 1.0
PLACES: Final = {"numpy": "numpy", "native": "simulator in C", "host": "C processes", "emu": "emulated chips"}


class CommandError(Exception):
    """A command failed. The message is the end of its output."""


def say(text: str) -> None:
    """Print at once, also into a pipe."""
    print(text, flush=True)


def logged(*command: str) -> list[str]:
    """Run a command with its output in the log, and return the lines of that output. Raises CommandError."""
    environment = os.environ | {"PYTHONUNBUFFERED": "1", "PYTHONIOENCODING": "utf-8"}
    with Path(LOG).open("a+b", buffering=0) as log:
        log.write(f"\n$ {' '.join(command)}\n".encode())
        start = log.tell()
        with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment) as process:
            status = follow(process, start) if sys.stdout.isatty() else process.wait()
        log.seek(start)
        lines = log.read().decode(errors="replace").splitlines()
    if status:
        readable = [line for line in lines if not line.startswith("{")]
        raise CommandError("\n".join(readable[-ERROR_LINES:]) or f"exit code {status}")
    return lines


def follow(process: subprocess.Popen[bytes], start: int) -> int:
    """Show a command's newest line, from `start` on in the log, until it ends. Return its exit code."""
    width = shutil.get_terminal_size().columns - 1
    began_s = time.monotonic()
    try:
        while True:
            with suppress(subprocess.TimeoutExpired):
                return process.wait(REDRAW_S)
            lines = Path(LOG).read_bytes()[start:].decode(errors="replace").splitlines()
            text = f"      {time.monotonic() - began_s:.0f} s  {lines[-1] if lines else ''}"
            print(f"\r{text[:width]:{width}}", end="", flush=True)
    finally:
        print(f"\r{'':{width}}\r", end="", flush=True)


def gossamer(arguments: str) -> list[str]:
    """Show and run a command of Gossamer, pass on its warnings, and return its lines."""
    say(f"      gossamer {arguments}")
    lines = logged(*GOSSAMER, *arguments.split())
    for line in lines:
        if line.startswith("warning:"):
            say(line)
    return lines


def is_installed_by(command: tuple[str, ...], part: str) -> bool:
    """Install what an optional part needs, or say why the demo goes on without it."""
    try:
        logged(*command)
    except CommandError as error:
        say(f"demo: going on without {part}, because an installation failed:\n{error}")
        return False
    return True


def remove_earlier_results() -> None:
    """Remove only what the demo writes, since other runs may have similar names."""
    for folder in SIMULATED, ON_HOST, EMULATED, MODEL, PROJECT, LIBRARY:
        if Path(folder).exists():
            shutil.rmtree(folder)
    Path(REPORT).unlink(missing_ok=True)
    Path(LOG).parent.mkdir(exist_ok=True)
    Path(LOG).write_bytes(b"")


def train() -> list[str]:
    """Run the experiment in every place that this machine has, and return the runs' folders."""
    install = (*GOSSAMER, "toolchain", "install")
    # The toolchain downloads during the first runs. The second call below reports any error.
    with subprocess.Popen(install, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL):
        say("[1/6] Simulating nodes that learn handwritten digits from each other")
        gossamer(f"run {EXPERIMENT} --engine numpy --references --out {SIMULATED}")
        say("[2/6] Compiling their firmware, and running it on this PC")
        gossamer(f"run {EXPERIMENT} {'--on host' if HAS_PROCESSES else '--engine native'} --out {ON_HOST}")
        say("[3/6] Running it on emulated chips; the first time downloads their compiler and QEMU")
    if not is_installed_by(install, "the emulated chips"):
        return [SIMULATED, ON_HOST]
    gossamer(f"run {EXPERIMENT} --on emu --out {EMULATED}")
    return [SIMULATED, ON_HOST, EMULATED]


def compare(runs: list[str]) -> list[str]:
    """Write the report, and return the summary's table. The command fails if any bit differs."""
    say("[4/6] Comparing all weights after every round")
    lines = gossamer(f"compare {' '.join(runs)} --report {REPORT} --json")
    return table_of(json.loads("{" + after("{", lines)))


def table_of(result: dict[str, Any]) -> list[str]:
    """Return a heading, a row for each run in the result of `gossamer compare --json`, and the first's references."""
    equal = ["-", *(f"{pair['equal_rounds']} of {pair['rounds']}" for pair in result["comparisons"])]
    rows = ["run in          nodes  accuracy  rounds with the same bits as numpy"]
    for run, rounds in zip(result["runs"], equal, strict=True):
        place = PLACES[run["engine"] if run["place"] == "sim" else run["place"]]
        rows.append(f"{place:<16}{run['nodes']:>5}{run['accuracy']:>10.1%}  {rounds}")
    first = result["runs"][0]
    alone, pooled = first["references"]["alone"], first["references"]["pooled"]
    gain = f"together {first['accuracy']:.1%}, each alone {alone:.1%}, and with all samples in one place {pooled:.1%}"
    return [*rows, "", f"the nodes score:  {gain}"]


def export(has_emulator: bool) -> str:
    """Export the mean of the nodes' weights, which boards also start from, and return a line for the summary."""
    say("[5/6] Exporting the model as int8 C for the ESP32-S3")
    can_check = has_emulator and (
        importlib.util.find_spec("tflite_micro") is not None or is_installed_by(INSTALL_CHECKER, "checking the C")
    )
    check = " --check --samples 5" if can_check else ""
    lines = gossamer(f"codegen {SIMULATED} --node mean --name digits --target esp32s3 --out {MODEL}{check}")
    return f"int8 C:           {MODEL} ({after('accuracy on ', lines).partition(': ')[2]})"


def make_library() -> str:
    """Make a project and its library, outside the user's sketchbook, and return a line for the summary."""
    say("[6/6] Making an Arduino library, with which boards go on learning")
    gossamer(f"new {PROJECT} --from arduino {SIMULATED}")
    gossamer(f"fleet build {PROJECT}/fleet.toml --package arduino --out {LIBRARY}")
    return f"Arduino library:  {LIBRARY}"


def after(beginning: str, lines: list[str]) -> str:
    """Return the rest of the first line that has this beginning."""
    return next(line.removeprefix(beginning) for line in lines if line.startswith(beginning))


def main() -> int:
    """Run the demo, and return the exit code."""
    say(f"demo: the output of these commands goes to {LOG}")
    try:
        remove_earlier_results()
        runs = train()
        summary = [*compare(runs), export(EMULATED in runs), make_library(), f"report:           {REPORT}"]
    except (CommandError, OSError) as error:
        print(f"{error}\ndemo: failed; see {LOG}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    say("\n".join(["", *summary]))
    return 0


if __name__ == "__main__":
    sys.exit(main())
