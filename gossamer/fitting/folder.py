"""Write the folder of a search (docs/models/fit.md).

| file | contents |
|---|---|
| model.c, model.h, model_io.h, model_vector.S | what `codegen model.tflite --target esp32s3 --fast-bytes 0` writes |
| model_scaling.h | for tables, the function that scales the features |
| model.toml, weights.npy | the table [model] and the float weights |
| weights.scaling.json | except for a fleet, the scaling with which an experiment starts from these weights |
| weights.npz | the same with class names, scaling and outlines; not for built-in sets whose scaling is unknown |
| finalists/N, boards/N | the same files for the other finalists, and for each board |
| report.html, candidates.jsonl, fit.json | the report, a line per candidate, and what `--json` prints |
| cache | the trained candidates, from which an interrupted search continues; it may be deleted |
"""

from __future__ import annotations

import io
import json
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import numpy as np

from gossamer.codegen.conversions import conversions
from gossamer.codegen.export import program_files, write_all
from gossamer.codegen.labels import find_classes
from gossamer.codegen.output import is_generated
from gossamer.errors import GossamerError
from gossamer.experiment import dump
from gossamer.fitting.finals import Finalist
from gossamer.fitting.limits import NAME, compiled, quantized
from gossamer.fitting.page import page
from gossamer.fitting.problem import Problem
from gossamer.fitting.result import Found
from gossamer.fleet.image.weights_file import WEIGHTS_FILE
from gossamer.report import is_page
from gossamer.util.files import write_whole
from gossamer.util.formats import check_format
from gossamer.util.outputs import IsOwn, check_outputs, files_below, remove_outputs, starting_with

FORMAT: Final = 1
CACHE: Final = "cache"
_INFO: Final = "fit.json"
_OPTIONAL: Final = (WEIGHTS_FILE, "weights.scaling.json", f"{NAME}_scaling.h", f"{NAME}_vector.S")
_SUBFOLDERS: Final = ("finalists", "boards")
_OWN_FILES: Final[dict[str, IsOwn]] = {
    **{f"{NAME}{end}": is_generated for end in (".c", ".h", "_io.h", "_scaling.h", "_vector.S", ".tflite")},
    f"{NAME}.toml": starting_with(rb'\[model\].*\nweights = "weights\.npy"'),
    "weights.npy": lambda path: path.with_name(f"{NAME}.toml").exists(),  # It has no mark, but that file names it.
    WEIGHTS_FILE: starting_with(rb"PK.{28}about\.npy"),
    "weights.scaling.json": starting_with(rb'\{"inputs": '),
    "candidates.jsonl": starting_with(rb'\{"number": '),
    "report.html": is_page,
}


def claim(folder: Path) -> None:
    """Make the folder of a search. An earlier result in it stays valid until `write_found` replaces it.

    Raises GossamerError if it holds anything else, and OSError.
    """
    if not folder.exists() or (folder.is_dir() and not any(folder.iterdir())):
        folder.mkdir(parents=True, exist_ok=True)
        _write_info(folder, {"finished": False})
        return
    try:
        info = json.loads((folder / _INFO).read_text("utf-8"))
        number, _ = int(info["format"]), info["finished"]
    except OSError, ValueError, TypeError, KeyError:
        raise GossamerError("exists, and `gossamer fit` did not make it", str(folder), "choose another --out") from None
    check_format(number, FORMAT, folder / _INFO)
    _check_files(folder)


def _check_files(folder: Path) -> None:
    """Raise RunError if a file that a search did not write has the place of one that it may write."""
    below = [path for name in _SUBFOLDERS for path in files_below(folder / name)]
    paths = [folder / name for name in _OWN_FILES] + [path for path in below if path.name in _OWN_FILES]
    check_outputs(paths + [path for path in below if path.is_symlink() and path.is_dir()], _is_own)


def _is_own(path: Path) -> bool:
    return path.name in _OWN_FILES and _OWN_FILES[path.name](path)


def write_found(found: Found) -> None:
    """Write the models, the candidates and the report. Raises OSError."""
    folder = found.folder
    models = {found.place_of(rank): finalist for rank, finalist in enumerate(found.finalists)}
    models |= {f"boards/{board}": member for board, member in enumerate(found.team.members if found.team else ())}
    files = {place: _files(found.problem, model) for place, model in models.items()}
    files["."]["candidates.jsonl"] = "".join(f"{json.dumps(row)}\n" for row in found.candidate_rows()).encode()
    files["."]["report.html"] = page(found).encode()
    _check_files(folder)
    _write_info(folder, {"finished": False})
    for name in _SUBFOLDERS:
        remove_outputs(folder / name, _is_own)
    for name in set(_OPTIONAL) - files["."].keys():
        (folder / name).unlink(missing_ok=True)
    for place, own in files.items():
        write_all(folder / place, own)
    _write_info(folder, {"finished": True, **found.values()})


def _write_info(folder: Path, values: dict[str, Any]) -> None:
    write_whole(folder / _INFO, json.dumps({"format": FORMAT, **values}, indent=1) + "\n")


def _files(problem: Problem, finalist: Finalist) -> dict[str, bytes]:
    """Return one model in all its forms."""
    tflite = quantized(finalist.architecture.model, finalist.weights, finalist.ranges, problem.train)
    options, weights = finalist.architecture.options(), io.BytesIO()
    np.save(weights, finalist.weights)
    program = compiled(tflite)
    files = {
        f"{NAME}.tflite": tflite,
        **program_files(program),
        **conversions(program, find_classes(program.graph, None, None, lambda note: None)),
        f"{NAME}.toml": dump({"model": {**options, "weights": "weights.npy"}}).encode(),
        "weights.npy": weights.getvalue(),
        **problem.files,
    }
    if problem.given is not None:
        files[WEIGHTS_FILE] = replace(problem.given, weights=finalist.weights, model=options).dumps()
    return files
