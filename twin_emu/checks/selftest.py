"""Run the self-test of firmware/selftest on an emulated processor, or on a whole emulated chip."""

from __future__ import annotations

import os
import subprocess
import tempfile
from pathlib import Path
from typing import Final

from gossamer import toolchain
from gossamer.errors import RunError, describe_ending
from gossamer.link.processes import die_with
from gossamer.native import core_sources
from gossamer.toolchain import BARE, SELFTEST, esp32s3
from gossamer.twin_emu.firmware import PORT, RUN_TIME
from gossamer.twin_emu.machines.esp_emu_chip import MEND, NO_NETWORK, need_esp_emu

_TIMEOUT_S: Final = 60.0
_WORDS: Final = 5  # lines of an emulator that failed, in the error


def on_qemu() -> str:
    """Return what it prints there. Raises ToolchainError."""
    sources = [SELFTEST, *RUN_TIME, *core_sources()]
    image = toolchain.build_cached(
        toolchain.find(), sources, PORT / "link.ld", "gossamer-selftest.elf", include=[BARE], flags=toolchain.WIDE_LOADS
    )
    return toolchain.run_image(image, timeout_s=_TIMEOUT_S).decode("latin-1")


def on_esp_emu() -> str:
    """Return what it prints on the ESP32-S3 of Espressif's esp-emu. Raises RunError, ToolchainError."""
    emulator = need_esp_emu()
    with tempfile.TemporaryDirectory(prefix="gossamer-") as made:
        program = esp32s3.write_program(esp32s3.build_selftest(), Path(made))
        command = [emulator, "--chip", "esp32s3", "--firmware", str(program), "--net", NO_NETWORK]
        command += ["--exit-on", "selftest ends", "--timeout", f"{_TIMEOUT_S:g}s"]
        ended = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, preexec_fn=die_with(os.getpid()))
    said = ended.stdout.decode("latin-1")
    if "selftest" not in said:
        words = " / ".join(ended.stderr.decode("utf-8", "replace").splitlines()[-_WORDS:])
        what = (
            f"the self-test printed no result; esp-emu {describe_ending(ended.returncode)}: {words or 'without a word'}"
        )
        raise RunError(what, emulator, MEND)
    return said
