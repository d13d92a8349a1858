"""Run nodes of the ESP-IDF port, with what stands for ESP-IDF, as the boards of an experiment."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from gossamer.job import Job
from gossamer.toolchain.identity import pack_identity
from tests.hil.idf.project import PROJECT

FLASH_BYTES: Final = 4 << 20
IDENTITY_AT: Final = 0x0F0000  # docs/hardware/boards.md
EXPERIMENT_AT: Final = 0x100000
RESTARTED: Final = 42  # the exit code of a board that restarts


class Board:
    """Hold a board: its flash as a file, its NVS as the table that makes it, and the process while it has power."""

    def __init__(
        self, folder: Path, program: Path, node: int, image: bytes, key: bytes, table: Path = PROJECT / "partitions.csv"
    ) -> None:
        self.node = node
        self.folder = folder / f"board-{node}"
        self.folder.mkdir()
        self._program = program
        self._environment = {"STUB_PARTITIONS": str(table)}
        flash = bytearray(b"\xff" * FLASH_BYTES)
        identity = pack_identity(node, len(image), key)
        flash[IDENTITY_AT : IDENTITY_AT + len(identity)] = identity
        flash[EXPERIMENT_AT : EXPERIMENT_AT + len(image)] = image
        self._put("STUB_FLASH", "flash.bin", bytes(flash))
        self.process: subprocess.Popen[bytes] | None = None

    def tell(self, **settings: str) -> None:
        """Write NVS, in the form of the project's example."""
        lines = ["key,type,encoding,value", "gossamer,namespace,,"]
        for name, value in settings.items():
            lines.append(f"{name},data,{'hex2bin' if name == 'run_key' else 'string'},{value}")
        self._put("STUB_NVS", "nvs.csv", "\n".join([*lines, ""]).encode())

    def start(self, more: Mapping[str, str] | None = None, line: int | None = None) -> subprocess.Popen[bytes]:
        """Give it power; its words go to its log."""
        passed = () if line is None else (line,)
        environment = {**os.environ, **self._environment, **(more or {})}
        if line is not None:
            environment["STUB_LINE"] = str(line)
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                [self._program], env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log, pass_fds=passed
            )
        return self.process

    def cut(self) -> None:
        """Take its power."""
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    @property
    def log(self) -> Path:
        """Return where its words are."""
        return self.folder / "log"

    @property
    def said(self) -> str:
        """Return its words."""
        return self.log.read_text("utf-8", "replace")

    def _put(self, variable: str, name: str, contents: bytes) -> None:
        path = self.folder / name
        path.write_bytes(contents)
        self._environment[variable] = str(path)


def boards(folder: Path, program: Path, job: Job, key: bytes) -> list[Board]:
    """Flash a board for every node of an experiment."""
    nodes = job.experiment.experiment.nodes
    return [Board(folder, program, node, job.image, key) for node in range(nodes)]
