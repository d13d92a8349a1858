"""Run a tutorial's commands, and compare their output with the page."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

import gossamer
from tests.emu.conftest import chain  # noqa: F401

TUTORIALS = Path(__file__).parents[2] / "docs" / "start"
BLOCK = re.compile(r"(?:(Save it as|Append this to) `(\S+)`:\n\n)?```(\w+)\n(.*?)```", re.DOTALL)
NEXT = "--- next command ---"
ON_HARDWARE = "## 6. "  # tests/emu/test_tutorial.py follows the tutorial on algorithms from here.
AS_FLEET = "## 10. "  # From here on, it needs no hardware again.
MUTE = """from gossamer.rules import Rules


class Mute(Rules):
    def share(self):
        self.pack(1.0)
"""


def follow(page: str, folder: Path, until: str = "## Next steps", again_from: str | None = None) -> str:
    before, _, after = (TUTORIALS / page).read_text("utf-8").partition(until)
    return follow_text(before + (after.partition(again_from)[2] if again_from else ""), folder)


def follow_text(followed: str, folder: Path) -> str:
    script, steps = [], []
    for verb, name, language, text in BLOCK.findall(followed):
        if name:
            redirection = ">" if verb == "Save it as" else ">>"
            script.append(f"cat {redirection}{name} <<'END'\n{text}END")
        elif language == "console":
            for step in re.split(r"^\$ ", text, flags=re.MULTILINE)[1:]:
                command, *shown = step.splitlines()
                script += [f"echo {NEXT}", command]
                steps.append((command, shown))
    assert steps
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    done = subprocess.run(
        ["bash", "-ec", "\n".join(script)],
        cwd=folder,
        env={**os.environ, "PATH": path, "ARDUINO_DIRECTORIES_USER": str(folder)},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        encoding="utf-8",
    )
    assert done.returncode == 0, done.stdout
    for (command, shown), output in zip(steps, done.stdout.split(NEXT)[1:], strict=True):
        check_output(command, shown, output)
    return done.stdout


def check_output(command: str, shown: list[str], output: str) -> None:
    printed = (line.rstrip() for line in output.splitlines())
    for line in shown:
        # The search consumes the generator, so the lines must come in this order.
        if line.startswith("... "):
            is_printed = any(other.endswith(line.removeprefix("...")) for other in printed)
        else:
            is_printed = line == "..." or line in printed
        assert is_printed, f"$ {command}\ndoes not print\n{line}\nbut{output}"


def gain_over_silence(fleet: Path, output: str) -> float:
    """Return by how much the untaught board of a trial's output beats one whose teachers' rule sends nothing."""
    fleet.with_name("mute.py").write_text(MUTE)
    mute = gossamer.try_fleet(fleet, set={"policy.name": "mute.py:Mute"}, out=fleet.with_name("mute"), show=False)
    right, rows = map(int, re.findall(r"never taught: board \d+; (\d+) of (\d+)", output)[-1])
    return (right - mute.scores[-1].right) / rows
