"""Keep the flash of emulated boards in files, as the board's own firmware writes it."""

from __future__ import annotations

import shutil
import tempfile
from abc import abstractmethod
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.job import Job
from gossamer.link import Patience
from gossamer.link.routed_place import RoutedPlace
from gossamer.place import Tell, tell_nobody
from gossamer.toolchain import Image, pack_identity
from gossamer.twin_emu.machines.boot import RUN_FOLDER
from gossamer.twin_emu.machines.flash import address, replacing

_FLASH_BYTES: Final = 4 << 20
_ERASED: Final = b"\xff"


class FlashPlace(RoutedPlace):
    """Run every node on an emulated board whose flash is a file (`gossamer.place.Place`).

    The flash has the run key: it stands in a folder of this user alone, outside the record, until the run ends.
    """

    def __init__(
        self, job: Job, run_dir: Path, program: Image, patience: Patience | None = None, tell: Tell = tell_nobody
    ) -> None:
        super().__init__(job, run_dir, job.experiment.emu, patience, tell)
        self._program = program
        self._files = Path(self._closing.enter_context(tempfile.TemporaryDirectory(prefix=RUN_FOLDER))) / "files"
        self._files.mkdir(mode=0o700)
        self._saved = self._state / "checkpoints"

    @abstractmethod
    def blank(self) -> bytes:
        """Return the flash from its beginning, in which each node then gets its own image and identity."""

    def fill(self) -> None:
        """Write every node's flash: what is common, who it is, and its checkpoints saved last, if there are some."""
        blank = self.blank()
        for node in range(self._nodes):
            image = self._job.image_of(node)
            flash = flash_of(self._program, blank, pack_identity(node, len(image), self._key), image)
            saved = self._saved / flash_name(node)
            if saved.exists():
                kept = saved.read_bytes()
                if len(kept) != len(flash) - self._checkpoints:
                    what = (
                        f"is {len(kept):,} bytes and not {len(flash) - self._checkpoints:,}, "
                        "so it comes from a different flash layout"
                    )
                    raise RunError(what, str(saved), f"delete {self._state}; --resume then starts from the beginning")
                flash[self._checkpoints :] = kept
            self.flash(node).write_bytes(flash)

    def flash(self, node: int) -> Path:
        """Return a node's flash."""
        return self._files / flash_name(node)

    def forget(self) -> None:
        """Remove the checkpoints of an older run."""
        shutil.rmtree(self._saved, ignore_errors=True)

    def save(self) -> None:
        """Write the nodes' checkpoints to files: all of them, then they replace those before."""
        with replacing(self._saved) as partial:
            for node in range(self._nodes):
                self.collect(node)
                with self.flash(node).open("rb") as flash:
                    flash.seek(self._checkpoints)
                    (partial / flash_name(node)).write_bytes(flash.read())
            self.keep()

    def collect(self, node: int) -> None:
        """Bring a node's file up to date, unless the emulator writes it by itself. Raises RunError."""

    @property
    def _checkpoints(self) -> int:
        return address(self._program, "gs_checkpoints_offset")


def flash_name(node: int) -> str:
    """Name the file of a node's flash."""
    return f"node-{node:05}.bin"


def flash_of(program: Image, blank: bytes, identity: bytes, image: bytes = b"") -> bytearray:
    """Return the whole flash of a node that has kept nothing yet. Its own `image` replaces the one in `blank`."""
    flash = bytearray(blank.ljust(_FLASH_BYTES, _ERASED))
    for symbol, part in ("gs_experiment_offset", image), ("gs_identity_offset", identity):
        at = address(program, symbol)
        flash[at : at + len(part)] = part
    return flash
