"""Keep an image that holds training samples out of git, and tell the owner where those samples go."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.spec.constants import OUTLINE_SAMPLES_MIN, Block
from gossamer.spec.errors import MalformedError
from gossamer.spec.image import parse_image
from gossamer.util.git import add_lines
from gossamer.util.text import counted

_EVERYTHING: Final = "*"


def samples_block_of(image: bytes) -> bytes:
    """Return the contents of the block SAMPLES, or nothing if there is none or the bytes are no image."""
    try:
        return parse_image(image).blocks.get(Block.SAMPLES, b"")
    except MalformedError:
        return b""


def ignore_samples(folder: Path, images: Iterable[bytes], pattern: str = _EVERYTHING) -> bool:
    """Make git ignore a folder, or `pattern` in it, if one of the images has samples. Raises OSError.

    Call this before writing them. A fleet's folder is ignored as a whole, since a clone could not use the rest of it.
    Return whether `.gitignore` has changed.
    """
    if not any(map(samples_block_of, images)):
        return False
    folder.mkdir(parents=True, exist_ok=True)
    return add_lines(folder / ".gitignore", "The image holds training samples.", [pattern])


def check_ignorable(fleet: Fleet, image: bytes, out: Path) -> None:
    """Raise RunError if ignoring the folder `out` would hide the project itself from git."""
    if samples_block_of(image) and fleet.path.resolve().is_relative_to(out.resolve()):
        what = f"holds {fleet.path.name}, but a folder with training samples is kept out of git as a whole"
        raise RunError(what, str(out), "choose a folder of its own with --out")


def tracking_warning(path: Path) -> str:
    """Return the warning for a file or folder that gets samples, but may have been committed without them."""
    return (
        f"warning: {path} now holds training samples, and git ignores it; if you have committed it before, git still "
        "tracks it until you remove it with `git rm -r --cached`"
    )


def sample_cautions(fleet: Fleet, image: bytes) -> Iterator[str]:
    """Say that an image holds samples, or warn if it lacks them because their file is missing."""
    if block := samples_block_of(image):
        count = counted(int.from_bytes(block[:4], "little"), "training sample")
        yield (
            f"note: the image holds {count} ({len(block):,} bytes), which anybody with the firmware or a board can "
            "read; git ignores the folders that hold it, so back those up in another way"
        )
        if Block.OUTLINES not in parse_image(image).blocks:
            yield (
                "warning: boards will not rehearse these samples, because the weights have no outlines; train on at "
                f"least {OUTLINE_SAMPLES_MIN} samples of a class, or remove model.samples"
            )
    elif fleet.samples_file and not (fleet.path.parent / fleet.samples_file).exists():
        yield (
            f"warning: {fleet.samples_file} is missing, so boards rehearse no samples, and lessons cost the other "
            "classes more; git ignores that file, so copy it from the original project, or from one that "
            "`gossamer new --with-samples` makes of the same data"
        )
