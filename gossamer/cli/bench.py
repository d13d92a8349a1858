"""Do `gossamer board bench`: measure a model on a board, beside the cycle model's prediction."""

from __future__ import annotations

import contextlib
import json
import tempfile
from pathlib import Path
from typing import Final

from gossamer import __version__, toolchain
from gossamer.cli.check_board import board_at, run_program
from gossamer.codegen.export import compile_file
from gossamer.codegen.inspection.check import random_inputs
from gossamer.codegen.program import Settings, Target
from gossamer.errors import GossamerError, RunError
from gossamer.toolchain import Image, esp32s3
from gossamer.twin_emu.checks.model_check import judged
from gossamer.twin_emu.cycles.bench import END, Bench, Comparison
from gossamer.util.files import whole_file
from gossamer.util.outputs import check_outputs

_FORMAT: Final = 1
_INPUTS: Final = 2
_LISTEN_S: Final = 60.0


def bench(model: Path, port: str | None, out: Path) -> bool:
    """Print the comparison and write it to `out`; return whether all went well. Raises GossamerError."""
    _check_out(out)
    program = compile_file(model, Settings(target=Target.ESP32S3))
    inputs = random_inputs(program.graph, _INPUTS)
    with tempfile.TemporaryDirectory(prefix="gossamer-") as folder:
        built = Bench(program, inputs, Path(folder))
        image = None if port is None else built.for_board()
        who, outputs = judged(model, compile_file(model, Settings()), inputs).popitem()
        predicted = built.predicted()
        is_restored = True
        if image and port:
            said, is_restored = _on_board(image, port)
            measured = built.read(said, port)
        else:
            measured = built.emulated()
    comparison = Comparison(program, predicted, measured, outputs)
    for line in comparison.lines():
        print(line)
    print(f"outputs {'are equal to' if comparison.equal else 'DIFFER from'} {who} for {_INPUTS} inputs")
    about = {"format": _FORMAT, "bench": "emulator" if port is None else "board", "gossamer": __version__}
    with whole_file(out) as partial:
        values = about | {"compiler": toolchain.find().version()} | comparison.values()
        partial.write_text(json.dumps(values, indent=1) + "\n", "utf-8", newline="\n")
    if port is None:
        print(f"wrote {out}. The emulator counts instructions, not stalls: only a board (--port) tests the prediction.")
    else:
        print("Code and constants were in internal RAM, so flash, preload and the second core were not measured.")
        outcome = "was restored" if is_restored else "has NOT been restored"
        print(f"wrote {out}; please attach it to an issue. The board's previous program {outcome}.")
    return comparison.equal and is_restored


def _check_out(out: Path) -> None:
    """Refuse now what could not be written after the measurement, or would replace another file."""
    if not out.parent.is_dir():
        raise GossamerError("its folder does not exist", str(out), "give another --out")
    check_outputs([out], _is_report)


def _is_report(path: Path) -> bool:
    with contextlib.suppress(ValueError, TypeError, KeyError):
        return json.loads(path.read_bytes())["bench"] in ("emulator", "board")
    return False


def _on_board(image: Image, path: str) -> tuple[bytes, bool]:
    """Run a program; return what it says, and whether the flash was restored. Raises RunError."""
    from gossamer.hil.diagnosis import readable

    with board_at(path) as (desk, port):
        said, is_restored = run_program(desk, port, esp32s3.write_program(image, image.elf.parent), END, _LISTEN_S)
    if b"bench begins" not in said:
        what = (
            f"the program did not start within {_LISTEN_S:g} s; seen: {readable(said.decode('latin-1')) or 'nothing'}"
        )
        raise RunError(what, path, "try again, or use another cable or port of the board")
    return said, is_restored
