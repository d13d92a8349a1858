"""Read what phones record with decoders that the user installs: ffmpeg for sound, and pillow-heif for photos.

Neither is a dependency, because their usual builds are under the GPL.
"""

from __future__ import annotations

import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import IO, Final

from gossamer.errors import RunError
from gossamer.util.installing import install_extra

PHONE_AUDIO: Final = (".m4a", ".aac", ".mp4", ".3gp", ".amr", ".caf", ".opus", ".webm", ".wma")
PHONE_PICTURES: Final = (".heic", ".heif", ".hif")
# ffmpeg goes by a file's content, and some of its other formats are playlists that name files and addresses.
_CONTAINERS: Final = "mov,aac,amr,caf,ogg,matroska,asf,mp3,wav"
_HEIF_BRANDS: Final = (b"heic", b"heix", b"mif1")
_INSTALLERS: Final = {
    "apt-get": "sudo apt install ffmpeg",
    "dnf": "sudo dnf install ffmpeg-free",
    "pacman": "sudo pacman -S ffmpeg",
    "brew": "brew install ffmpeg",
    "winget": "winget install Gyan.FFmpeg",
}


class NoDecoderError(RunError):
    """Report a file whose decoder is not installed; the fix is the command that installs it."""


def needs_ffmpeg(content: IO[bytes], kind: str) -> bool:
    """Tell whether libsndfile cannot read a file. It reads Opus, but not an M4A that was renamed."""
    head = content.read(8)
    content.seek(0)
    return head[4:] == b"ftyp" or (kind in PHONE_AUDIO and not head.startswith(b"OggS"))


@contextmanager
def decode_with_ffmpeg(content: IO[bytes], where: str) -> Iterator[tuple[IO[bytes], list[str]]]:
    """Yield a file's first audio stream as a temporary 16-bit WAV file, and warnings. Raises RunError."""
    if (program := shutil.which("ffmpeg")) is None:
        usual = _INSTALLERS[{"darwin": "brew", "win32": "winget"}.get(sys.platform, "apt-get")]
        command = next((line for tool, line in _INSTALLERS.items() if shutil.which(tool)), usual)
        raise NoDecoderError("needs ffmpeg", where, f"run `{command}`, or convert it to WAV")
    with tempfile.TemporaryDirectory(prefix="gossamer-") as folder:  # an M4A's index may be at its end, so no pipe
        with Path(folder, "in").open("wb") as copy:
            shutil.copyfileobj(content, copy)
        options = ["-nostdin", "-v", "error", "-protocol_whitelist", "file", "-format_whitelist", _CONTAINERS]
        line = [program, *options, "-i", "in", "-map", "0:a:0", "-c:a", "pcm_s16le", "-rf64", "auto", "out.wav"]
        done = subprocess.run(line, cwd=folder, capture_output=True, text=True, errors="replace", check=False)
        if done.returncode:
            reason = (done.stderr.strip().splitlines() or ["no reason given"])[0].rpartition("] ")[2]
            what = f"cannot be read as audio (ffmpeg: {reason.removeprefix('in: ')})"
            raise RunError(what, where, "copy it again, or export it as WAV")
        faults = ["is damaged, so parts of it may be missing; copy it again"] if done.stderr.strip() else []
        with Path(folder, "out.wav").open("rb") as decoded:
            yield decoded, faults


def heif_formats(content: bytes, where: str) -> tuple[str, ...]:
    """Return the formats that Pillow needs for a picture beyond the usual ones. Raises NoDecoderError."""
    if content[4:8] != b"ftyp" or content[8:12] not in _HEIF_BRANDS:
        return ()
    try:
        from pillow_heif import register_heif_opener
    except ImportError as error:
        fix = f"{install_extra('heic')}, or convert it to JPEG"
        raise NoDecoderError("needs a decoder for HEIC", where, fix) from error
    register_heif_opener()
    return ("HEIF",)
