"""Write a study's results without replacing or deleting a file that Gossamer did not write.

Such files are recognized by how they begin, which also holds for those of earlier releases.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Final

from gossamer.errors import RunError, close_it
from gossamer.util import outputs
from gossamer.util.files import write_whole

_TABLE: Final = r"case,.*\bseed,.*\bbytes_node,.*\bdigest\b"
_BEGINNINGS: Final = {  # By the pattern of a file's name.
    "table.csv": _TABLE,
    "validation.csv": _TABLE,
    "curves.csv": r"case,.*\bseed,round,.*_worst,(train_loss,)?bytes_node\b",
    "moments.csv": r"case,.*\bseed,modelled_seconds,rounds,.*_worst,bytes_node,joules\b",
    "references.csv": r"case,.*\bseed,pooled,alone\b",
    "summary.md": r"# \S+\n\n(\d+ runs, seeds -?\d|Means over the seeds with 95 %|Ranked by .* With one seed)",
    "summary.svg": r'<svg xmlns="[^"]*" width="\d+" height="\d+" viewBox="[ \d]*"><style>text ?\{ ?font: ?11px',
    "ranking.tex": r"% \S+: (means with 95 % confidence intervals over|The best case is in bold)",
    "report.html": r"<!doctype html>.*<title>[^<]* - Gossamer</title>",
    "status.json": r'\{"format": \d+, "trials": "[0-9a-f]+", "state": ',
    "best*.toml": r"# The best case",
    "study.toml": r"(\w+ = .*\n)*study = \{ ?name = ",
    # Unlike matplotlib's default, these figures have no date.
    "*.pdf": r"(?s)%PDF(?!.*/CreationDate).*/Creator \(Matplotlib",
    "*.svg": r"(?s)<\?xml(?!.*<dc:date>).*<dc:title>Matplotlib",
}
_READ_BYTES_MAX: Final = 8 << 20


def is_own(path: Path) -> bool:
    """Tell whether a file with the name of a study's result is one. Raises OSError."""
    with path.open("rb") as file:
        text = file.read(_READ_BYTES_MAX).decode("latin-1").replace("\r\n", "\n")
    beginning = next(beginning for pattern, beginning in _BEGINNINGS.items() if path.match(pattern))
    return re.match(beginning, text) is not None


def check_outputs(paths: Iterable[Path]) -> None:
    """Raise RunError if writing these results would replace a file that Gossamer did not write."""
    try:
        outputs.check_outputs(paths, is_own)
    except OSError as error:
        raise _unwritable(error, Path(error.filename or "")) from error


def write_outputs(folder: Path, texts: Mapping[str, str | None]) -> None:
    """Write texts by their names. None removes a result of an earlier form of the study. Raises RunError."""
    check_outputs(folder / name for name, text in texts.items() if text is not None)
    make_folder(folder)
    for name, text in texts.items():
        path = folder / name
        try:
            if text is not None:
                write_whole(path, text)
            elif path.is_file() and not path.is_symlink() and is_own(path):
                path.unlink()
        except OSError as error:
            raise _unwritable(error, path) from error


def make_folder(folder: Path) -> None:
    """Make the folder of the results, if it is missing. Raises RunError."""
    try:
        folder.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise RunError(f"cannot be written: {error.strerror or error}", str(folder), "choose another --out") from error


def best_files(folder: Path, situations: int) -> list[Path]:
    """List the files that can get the best settings for a fleet. Situations without a winner have none."""
    numbered = [folder / f"best-{number}.toml" for number in range(1, situations + 1)]
    return [folder / "best.toml", *(numbered if situations > 1 else ())]


def _unwritable(error: OSError, path: Path) -> RunError:
    fix = f"{close_it(error)}choose another --out; finished runs are kept"
    return RunError(f"cannot be written: {error.strerror or error}", str(path), fix)
