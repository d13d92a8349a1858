"""Run `esphome config` on many files, importing ESPHome once; this runs in ESPHome's environment.

usage: configure.py FILE...

Writes FILE.out, whose last line is the exit code. A file that begins with `# as VERSION` sees that version.
"""

import importlib
import os
import sys
from pathlib import Path

from esphome import const
from esphome.__main__ import run_esphome

for name in ("esp32", "esp32_camera", "sensor", "text_sensor", "button", "microphone", "wifi", "udp", "logger"):
    importlib.import_module(f"esphome.components.{name}")

for path in map(Path, sys.argv[1:]):
    if os.fork() == 0:
        out = os.open(f"{path}.out", os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
        os.dup2(out, 1)
        os.dup2(out, 2)
        if (first := path.read_text().splitlines()[0]).startswith("# as "):
            const.__version__ = first.removeprefix("# as ")
        print(f"\n{run_esphome(['esphome', 'config', str(path)])}", flush=True)
        os._exit(0)
    os.wait()
