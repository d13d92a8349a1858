"""Write a forest as C into a folder; the one way in for the command line and for programs.

`--check` compares the C with the library on samples at and just above the thresholds, or on the user's. With `--target
esp32s3`, it also counts instructions for up to 500 samples on the emulated chip, except for regressions that call
`expf`. `--plan` shows each tree's size and depth, and for a table the cache lines that it touches. An integer `--input`
gets a warning if it leaves some leaves unreachable.

A model from an XGBoost or LightGBM file returns a class if its objective is `binary...` or `multi...`, and a number
otherwise. A LightGBM model with a custom objective returns the raw sum.

The readers refuse other ensembles (AdaBoost, bagging, isolation forests), categorical splits, multi-output models,
linear models in leaves, pipeline steps other than a scaler, a few losses, and pickles from another version of
scikit-learn.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

from gossamer.codegen.export import check_name
from gossamer.codegen.forests.emit import emit_forest
from gossamer.codegen.forests.program import ForestProgram, ForestSettings, compile_forest
from gossamer.codegen.forests.read import Source, open_source, read_forest
from gossamer.codegen.forests.trees import ForestError
from gossamer.codegen.linking import with_link_check
from gossamer.codegen.output import write_generated


def export_forest(model: Any, folder: Path | str, settings: ForestSettings | None = None) -> ForestProgram:
    """Write `<name>.c` and `<name>.h` of a fitted estimator, or of a model's file, into a folder.

    Either both files are written or none. Raises ModelError, ForestError.
    """
    program = compile_source(open_source(model), settings or ForestSettings())
    write_forest(program, Path(folder))
    return program


def compile_source(source: Source, settings: ForestSettings) -> ForestProgram:
    """Read and compile a forest, writing nothing. Raises ModelError, ForestError."""
    check_name(settings.name)
    return compile_forest(read_forest(source), settings, source.file)


def write_forest(program: ForestProgram, folder: Path) -> list[Path]:
    """Write the C files into a folder, which is made if it is missing; return their paths. Raises GossamerError."""
    texts = with_link_check(program.settings.name, emit_forest(program))
    files = {name: text.encode() for name, text in texts.items()}
    if any((folder / name).resolve() == Path(program.file).resolve() for name in files):
        raise ForestError("the C code would be written over the model", program.file, "give another --name or --out")
    return write_generated(folder, files)
