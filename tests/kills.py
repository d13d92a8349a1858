"""Find what a kill would leave at each write of some work, without killing anything."""

import builtins
import io
import os
import shutil
import tempfile
from contextlib import contextmanager
from pathlib import Path

import pytest

_CHANGING = [(os, name) for name in ("mkdir", "rename", "replace", "unlink", "rmdir", "open")]
_CHANGING += [(io, "open"), (builtins, "open")]


def everything(root):
    """Return the bytes of each file below a folder, and None for each folder."""
    paths = root.rglob("*")
    return {path.relative_to(root).as_posix(): None if path.is_dir() else path.read_bytes() for path in paths}


def visible(root):
    """Return the same without scratch folders."""
    return {name: data for name, data in everything(root).items() if ".gossamer-tmp-" not in name}


def _visible_sizes(root):
    found = []
    for parent, folders, files in os.walk(root):
        folders[:] = [name for name in folders if not name.startswith(".gossamer-tmp-")]
        found += [(parent, name) for name in folders]
        found += [(parent, name, os.lstat(os.path.join(parent, name)).st_size) for name in files]
    return found


@contextmanager
def after_each_write(root, observe):
    """Call `observe` whenever a file below `root` has been opened for writing, renamed or removed."""
    is_observing = False

    def watched(real):
        def call(path, *arguments, **options):
            nonlocal is_observing
            result = real(path, *arguments, **options)
            is_reading = real.__name__ == "open" and (arguments or ("r",))[0] in ("r", "rb", os.O_RDONLY)
            if not (is_observing or is_reading or isinstance(path, int)) and (
                options.get("dir_fd") is not None or Path(os.path.abspath(path)).is_relative_to(root)
            ):
                is_observing = True
                try:
                    observe()
                finally:
                    is_observing = False
            return result

        return call

    with pytest.MonkeyPatch.context() as patch:
        for module, name in _CHANGING:
            patch.setattr(module, name, watched(getattr(module, name)))
        yield


def remains_of(work, root, every=1):
    """Do some work, and yield `root` in each state that a kill could have left. Nobody holds the locks of these.

    Of the writes that change only scratch folders, it takes one in `every`.
    """
    store = Path(tempfile.mkdtemp(dir=root.parent))
    copies, count, before = [], 0, None

    def copy():
        nonlocal count, before
        count += 1
        now = _visible_sizes(root)
        if now != before or count % every == 0:
            copies.append(shutil.copytree(root, store / str(count), symlinks=True))
        before = now

    with after_each_write(root, copy):
        work()
    assert len(copies) > 1
    for state in copies:
        for path in root.iterdir():  # The folder itself may be the working folder.
            shutil.rmtree(path) if path.is_dir() and not path.is_symlink() else path.unlink()
        for path in list(state.iterdir()):
            path.rename(root / path.name)
        state.rmdir()
        yield root
