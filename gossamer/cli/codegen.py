"""Do `gossamer codegen` and `gossamer models`; `gossamer.exporting` writes the files."""

from __future__ import annotations

import sys
from collections.abc import Mapping
from contextlib import AbstractContextManager, nullcontext
from dataclasses import asdict
from enum import Enum
from pathlib import Path
from typing import Any, Final

from gossamer.cli.printing import note, print_table, warn
from gossamer.codegen.quantization.verdict import LostAccuracyError
from gossamer.errors import GossamerError
from gossamer.exporting.common import Listener, Written
from gossamer.exporting.options import Kind, checked, export_source, kind_of, node_of

CONSOLE: Final = Listener(say=print, warn=warn, note=note)


def export(
    source: Path, out: Path, options: Mapping[str, Any], samples_file: Path | None = None, *, as_json: bool = False
) -> bool:
    """Export what a path holds and print the report; return False if accuracy is lost, or a check failed."""
    kind = kind_of(source)
    plain = {key: value.value if isinstance(value, Enum) else value for key, value in options.items()}
    given = checked(kind, plain, lambda key: f"--{key.replace('_', '-')}")
    if samples_file is not None:
        if kind is not Kind.TREES:
            raise GossamerError("only trees take a second file", str(samples_file), "name one model, run or experiment")
        given["data"] = samples_file
    if given.get("cut") == ["list"]:
        from gossamer.exporting.rewriting import list_cuts

        with _model_file(kind, source, given.get("node")) as model:
            print(*list_cuts(model, given.get("constant", ()), given.get("shape", ()), note), sep="\n")
        return True
    if not as_json:
        return _has_passed(_written(kind, source, out, given))
    from gossamer.cli.judge import aside, print_object

    with aside(True):
        written = _written(kind, source, out, given)
    is_checked = written.files and given.keys() & {"check", "layers"}
    print_object(asdict(written) | {"equal": written.equal if is_checked else None})
    return _has_passed(written)


def _written(kind: Kind, source: Path, out: Path, given: Mapping[str, Any]) -> Written:
    try:
        return export_source(kind, source, out, given, CONSOLE)
    except LostAccuracyError as error:
        return Written(files=(), arena_bytes=0, flash_bytes=0, shortfall=str(error))


def _model_file(kind: Kind, source: Path, node: str | None) -> AbstractContextManager[Path]:
    if kind is not Kind.RUN:
        return nullcontext(source)
    from gossamer.exporting.runs import run_model_file

    return run_model_file(source, node_of(node), CONSOLE)


def _has_passed(written: Written) -> bool:
    if written.shortfall:
        print(f"error: {'--min-snr: ' if written.files else ''}{written.shortfall}", file=sys.stderr)
    return written.equal and not written.shortfall


def print_operators() -> None:
    """Print the operators that can be exported."""
    from gossamer.codegen.lower.catalog import catalog

    for kind, only in catalog().items():
        print(f"{kind} ({only})" if only else kind)


def list_models() -> None:
    """Print the models of the zoo."""
    from gossamer.models import zoo

    rows = [[one.name, f"{one.tflite.stat().st_size:>9,} bytes", one.title] for one in map(zoo.get, zoo.names())]
    print_table(rows, left={0, 2})


def train_model(name: str, out: Path) -> None:
    """Train a model of the zoo with TensorFlow."""
    from gossamer.models.train import train

    print(f"wrote {train(name, out)}")


def quantize_model(name: str, out: Path) -> None:
    """Turn a trained model into an int8 .tflite file with TensorFlow."""
    from gossamer.models.quantize import quantize

    print(f"wrote {quantize(name, out)}")


def export_zoo_model(name: str, out: Path, check: bool) -> bool:
    """Write a model of the zoo as C; return False when a check found a difference."""
    from gossamer.models import zoo

    return export(zoo.get(name).tflite, out, {"name": name, "check": check})
