"""List the recordings of a speech corpus and what is said in them, from the layout in which it was published."""

from __future__ import annotations

import csv
import os
import re
import unicodedata
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from gossamer.errors import GossamerError
from gossamer.fleet.traces.audio import AUDIO
from gossamer.fleet.traces.entries import Entry
from gossamer.util.files import sorted_paths

_LAYOUTS: Final = (
    "use LibriSpeech's layout (*.trans.txt), Kaldi's (wav.scp and text), Common Voice's (validated.tsv), or a folder"
    " per word"
)
_APOSTROPHES: Final = "'\N{RIGHT SINGLE QUOTATION MARK}"


@dataclass(frozen=True)
class Utterance:
    """Hold one recording. Noise and music have no words."""

    path: Path
    speaker: str = ""
    words: tuple[str, ...] = ()


def read_corpus(folder: Path) -> list[Utterance]:
    """Return the utterances in and below a folder; their files may be missing. Raises GossamerError."""
    files = _files(folder)
    found = [*_librispeech(files), *_kaldi(files), *_common_voice(files)] or word_folders(folder)
    if not (found := [utterance for utterance in found if utterance.words]):
        raise GossamerError("has no transcribed recordings", str(folder), _LAYOUTS)
    return found


def word_folders(folder: Path) -> list[Utterance]:
    """Return the recordings WORD/SPEAKER_*.wav, as in Speech Commands. Folders that begin with `_` hold no word."""
    return [
        Utterance(path, path.stem.partition("_")[0], words_of(path.parent.name))
        for path in _files(folder)
        if _is_audio(path) and path.parent.parent == folder and not path.parent.name.startswith("_")
    ]


def recordings(folders: Sequence[Path]) -> list[Utterance]:
    """Return all audio files in and below the folders. Raises GossamerError."""
    found = []
    for folder in folders:
        if not (own := [Utterance(path) for path in _files(folder) if _is_audio(path)]):
            raise GossamerError("has no recordings", str(folder), f"give a folder with {', '.join(AUDIO)} files")
        found += own
    return found


def words_of(text: str) -> tuple[str, ...]:
    """Split a text of any script into lower-case words, without punctuation."""
    kept = (
        "'" if sign in _APOSTROPHES else sign if unicodedata.category(sign)[0] in "LMN" else " "
        for sign in unicodedata.normalize("NFC", text.lower())
    )
    return tuple(word for part in "".join(kept).split() if (word := part.strip("'")))


def _files(folder: Path) -> list[Path]:
    if not folder.is_dir():
        raise GossamerError("is not a folder", str(folder), "unpack the corpus, and give its folder")
    walk = os.walk(folder, followlinks=True)
    return sorted_paths(Path(parent, name) for parent, _, names in walk for name in names if not name.startswith("."))


def _is_audio(path: Path) -> bool:
    return path.suffix.lower() in AUDIO


def _table(path: Path) -> dict[str, str]:
    """Read lines of a key and the rest of the line."""
    rows = (line.split(None, 1) for line in Entry(path).read_text().splitlines())
    return {row[0]: row[1].strip() for row in rows if len(row) == 2}


def _librispeech(files: Sequence[Path]) -> Iterator[Utterance]:
    converted = {path.with_suffix(""): path for path in files if _is_audio(path)}
    for path in files:
        if path.name.endswith(".trans.txt"):
            for name, text in _table(path).items():
                audio = converted.get(path.parent / name, path.parent / f"{name}.flac")
                yield Utterance(audio, re.split("[-_]", name)[0], words_of(text))


def _kaldi(files: Sequence[Path]) -> Iterator[Utterance]:
    for path in files:
        if path.name != "wav.scp" or not (text := path.with_name("text")).exists():
            continue
        sources, names = _table(path), path.with_name("utt2spk")
        if path.with_name("segments").exists() or any(source.endswith("|") for source in sources.values()):
            raise GossamerError("lists segments or commands", str(path), "list one audio file for each utterance")
        speakers = _table(names) if names.exists() else {}
        for name, said in _table(text).items():
            # The path is relative to where Kaldi's scripts run, which is some folder above.
            places = [parent / sources.get(name, name) for parent in path.parents]
            yield Utterance(next(filter(Path.exists, places), places[0]), speakers.get(name, name), words_of(said))


def _common_voice(files: Sequence[Path]) -> Iterator[Utterance]:
    for path in files:
        if path.name != "validated.tsv":
            continue
        rows = csv.DictReader(Entry(path).read_text().splitlines(), delimiter="\t", quoting=csv.QUOTE_NONE, restval="")
        if lacking := {"client_id", "path", "sentence"} - set(rows.fieldnames or ()):
            raise GossamerError(f"has no column {min(lacking)}", str(path), "use the file as Common Voice publishes it")
        for row in rows:
            yield Utterance(path.parent / "clips" / row["path"], row["client_id"], words_of(row["sentence"]))
