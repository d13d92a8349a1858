"""Model the cycles of a fleet's board with the options of the ESP-IDF components, and with -O3 everywhere.

Run: python benchmarks/fleet_cycles.py FLEET.toml [--board N] [OPTIONS OF `fleet try`]

The fleet runs on this PC. One board's calls are recorded, and repeated on the cycle model, with code and constants in
flash. The model has no register windows, so a call costs a little more than under ESP-IDF. It needs CMake.

The components use -O3 for training and the front ends, with which ten models train in up to 3 % fewer cycles.
"""

from __future__ import annotations

import argparse
import bisect
import io
import re
import struct
import subprocess
import sys
import tempfile
from collections import Counter, defaultdict, deque
from collections.abc import Mapping, Sequence
from contextlib import redirect_stderr, redirect_stdout
from pathlib import Path
from typing import Final
from unittest.mock import patch

sys.path.insert(0, str(Path(__file__).parents[1]))

from gossamer import toolchain
from gossamer.cli import main as gossamer
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.twin.boards import Air, Event, Message
from gossamer.native import FIRMWARE, Inputs
from gossamer.native.flags import NODE_FOLDERS
from gossamer.spec.constants import PHASES
from gossamer.toolchain import Target, build
from gossamer.twin_emu.cycles.chip import MODEL, Counts, run
from gossamer.twin_emu.firmware import RUN_TIME
from tests.fleet.esp_idf.portable_code import configure_components, portable

PROGRAM: Final = Path(__file__).with_suffix(".c")
FOLDERS: Final = (
    *(FIRMWARE / name for name in ("toolchain/include", "fleet", "fleet/include", "q8", "f32", "signal")),
    *(FIRMWARE / "port" / name for name in ("xtensa_fleet", "bare", "pc")),
    *NODE_FOLDERS,
)
WORK: Final = (*PHASES, "front end and answer", "other work", "start")
FILES_SHOWN: Final = 8


def record(file: Path, board: int, options: Sequence[str], folder: Path) -> list[Message]:
    """Run `fleet try`, and return the calls into the runtime of one board."""
    calls: list[Message] = []
    frames = deque[bytes]()

    class RecordingAir(Air):
        _options = ("calls",)

        def _hand(self, number: int, frame: bytes) -> None:
            super()._hand(number, frame)
            if number == board:
                frames.append(frame)

        def _step(self) -> list[Event]:
            events = super()._step()
            for kind, data in self.boards[board].calls:
                more = frames.popleft() if kind == Line.CALL_FRAME.code and frames else b""
                if kind == Line.CALL_INIT.code:
                    flash = self.boards[board].folder
                    more = (flash / "identity.bin").read_bytes() + (flash / "experiment.bin").read_bytes()
                calls.append((kind, data + more))
            for other in self.boards:
                other.calls.clear()
            return events

    log = io.StringIO()
    with patch("gossamer.fleet.trial.trial.Air", RecordingAir), redirect_stdout(log), redirect_stderr(log):
        status = gossamer(["fleet", "try", str(file), "-o", str(folder / "try"), *options])
        status = status or gossamer(["fleet", "build", str(file), "--out", str(folder / "out")])
    if status:
        sys.exit(log.getvalue())
    return calls


def link(options: Mapping[Path, Sequence[str]], elf: Path) -> toolchain.Image:
    """Compile each source with its options, through the toolchain's cache, and write a map beside the program."""
    tools = toolchain.find()
    digests = build._digests(tools, list(options), Inputs((), FOLDERS))
    objects = [
        build._object(tools, Target.ESP32S3, source, FOLDERS, digests[source], words)
        for source, words in options.items()
    ]
    command = [tools.linker, "--gc-sections", "--no-relax", "-T", str(MODEL / "link.ld"), f"-Map={elf}.map"]
    command += ["--defsym=gs_psram=gs_psram_begin", "--defsym=GS_STACK_BYTES=32768"]
    subprocess.run([*command, *objects, "-o", elf], check=True)
    return build._image(tools, elf)


def measure(options: Mapping[Path, Sequence[str]], elf: Path) -> tuple[dict[str, Counts], Counter[str], bytes]:
    """Return the cycles by kind of work, those by source without the waits for flash, and what the board sent."""
    found = run(link(options, elf), "measured", profile=True)
    [invocation] = found.invocations
    calls = invocation.calls[1::2]  # The others read the recording.
    by_work = defaultdict[str, Counts](Counts)
    for work, (_, counts) in zip(found.written[-len(calls) :], calls, strict=True):
        by_work[WORK[work]] += counts
    sections = re.findall(r"^ \.text\S*\s+0x(\w+)\s+0x\w+ .*-(\w+)\.o$", Path(f"{elf}.map").read_text(), re.MULTILINE)
    starts = sorted((int(address, 16), name) for address, name in sections)
    by_source = Counter[str]()
    for address, counts in invocation.by_address.items():
        by_source[starts[bisect.bisect(starts, (address + 1, "")) - 1][1]] += counts.cycles - counts.waits
    return by_work, by_source, found.written


def main() -> None:
    """Print millions of cycles for each kind of work, and for the sources that lose most."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("fleet", type=Path)
    parser.add_argument("--board", type=int, default=0)
    arguments, trial_options = parser.parse_known_args()
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        calls = record(arguments.fleet, arguments.board, trial_options, folder)
        recording = b"".join(struct.pack("<cI", kind, len(data)) + data for kind, data in calls)
        (folder / "calls.bin").write_bytes(recording)
        (folder / "recording.S").write_text(
            ".section .rodata\n.global gs_recording, gs_recording_end\n"
            f'gs_recording: .incbin "{folder / "calls.bin"}"\ngs_recording_end:\n'
        )
        configured = portable(configure_components(folder / "out", folder / "build"))
        needs_port = ("gossamer.c", "gs_release_halves.c", "gs_release_transfer.c", "gs_release_trial.c")
        options = {source: list[str]() for source in (*RUN_TIME, PROGRAM, folder / "recording.S")}
        for source, words in configured.items():
            if source.name not in needs_port:
                options[source] = [word for word in words if not word.startswith(("-I", "-DGS_HAS_"))]
        fastest = {source: ["-O3" if word.startswith("-O") else word for word in options[source]] for source in options}
        work, sources, sent = measure(options, folder / "board.elf")
        fastest_work, fastest_sources, fastest_sent = measure(fastest, folder / "fastest.elf")
    if sent != fastest_sent:
        sys.exit("the two builds gave different results")
    print("Millions of cycles. The waits for flash are apart, since they also depend on where the linker puts code.")
    print(f"{'':28}{'-O3':>10}{'components':>12}{'-O3 waits':>12}{'their waits':>12}")
    for kind in sorted(work):
        before, after = fastest_work[kind], work[kind]
        line = f"{kind:28}{(before.cycles - before.waits) / 1e6:10.2f}{(after.cycles - after.waits) / 1e6:12.2f}"
        print(f"{line}{before.waits / 1e6:12.2f}{after.waits / 1e6:12.2f}")
    print("The sources that lose most:")
    for stem, _ in (sources - fastest_sources).most_common(FILES_SHOWN):
        print(f"  {stem:26}{fastest_sources[stem] / 1e6:10.2f}{sources[stem] / 1e6:12.2f}")


if __name__ == "__main__":
    main()
