"""Turn a model, trees, a recorded run or an experiment into C."""

from __future__ import annotations

import json
import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Any, Literal, TypedDict, Unpack

import numpy as np
from numpy.typing import ArrayLike

from gossamer.api.given import as_files, overrides, written
from gossamer.api.spelling import python_spelling
from gossamer.errors import GossamerError
from gossamer.experiment import Experiment
from gossamer.models.frameworks import keras
from gossamer.models.frameworks.torch_export import TorchModel, as_array, is_exportable
from gossamer.record import Run
from gossamer.runs.trials import run_folder_of
from gossamer.runs.watching import Terminal, Watcher

if TYPE_CHECKING:  # the compiler is imported when it is used, so that `gossamer.run` does not wait for it
    from gossamer.exporting.common import Listener, Written
    from gossamer.exporting.options import Kind

Samples = str | Path | Mapping[str, ArrayLike] | ArrayLike  # an .npz file, its arrays by name, or its array x


class _Options(TypedDict, total=False):
    weights: Literal[8, 4, 2, 1]
    quantize: Samples | None
    precision: Literal["int8", "int16", "auto"] | None
    pin: Mapping[str, str] | Mapping[int, str] | None
    min_snr: float | None
    cut: int | str | Sequence[int | str] | None
    constant: Mapping[str, ArrayLike] | None
    shape: Mapping[str, Sequence[int]] | None
    integer_ends: bool
    split: bool
    stream: bool
    stream_rows: int | None
    data: Samples | None
    ram_limit: int | str | None
    flash_limit: int | str | None
    psram: bool
    fast_bytes: int | str | None
    cores: Literal[1, 2]
    sdkconfig: str | Path | None
    with_core: bool
    weights_file: bool
    camera: str | None
    boxes: Literal["fomo", "yolov5", "yolov8", "yolo11"] | None
    package: Literal["esp-idf", "arduino"] | None
    labels: str | Path | Sequence[str] | None
    plan: str | Path | None
    layers: bool
    samples: int
    input: str
    layout: str
    votes: bool
    node: int | Literal["mean"] | None
    set: Mapping[str, Any] | None


@dataclass(frozen=True)
class Export:
    """The result of `export`. Printing it shows the report of `gossamer codegen`."""

    files: tuple[Path, ...]
    """The files that were written."""
    arena_bytes: int
    """Internal RAM that the caller must provide; 0 for trees."""
    flash_bytes: int
    """Size of the constants, without the code."""
    report: str
    """The text of the report."""
    fast_bytes: int = 0
    """Size of the constants that are also kept in internal RAM."""
    cycles: int | None = None
    """Cycles that `check` modelled for the ESP32-S3, with QIO flash, a 32 KB cache and repeated invocation."""
    snr_db: float | None = None
    """Signal-to-noise ratio of the worst output channel after `quantize`, on held-out samples or in a long run."""
    warnings: tuple[str, ...] = ()
    """The warnings that were printed, such as that the chosen `precision` lost accuracy."""

    def __str__(self) -> str:
        return self.report


@python_spelling
def export(
    source: Any,
    example: Any = None,
    *,
    out: str | Path = "generated",
    name: str = "model",
    target: Literal["portable", "esp32s3"] = "portable",
    check: bool = False,
    **options: Unpack[_Options],
) -> Export:
    """Write C into the folder `out`, as `gossamer codegen` does.

    `source` is a file that `gossamer codegen` takes, the bytes of a .tflite model, a Keras model, a PyTorch module
    or exported program, a fitted estimator of scikit-learn, XGBoost or LightGBM, a run or its folder, or an experiment.
    A PyTorch module needs an `example` of its input, which fixes the shape: a tensor, or a tuple of them. `options` are
    the command's other options, with underscores: `ram_limit="64k"`. `quantize` and `data` take an .npz file, a mapping
    of its arrays, or the array x alone. `constant` and `shape` map the names of inputs to values and to shapes,
    and `pin` maps layers to types. `labels` is a file, or the names of the classes.

    Raises: GossamerError, also if `check` finds a difference, `min_snr` is missed, or the default `precision` cannot
    keep the accuracy; TypeError for an unknown option.
    """
    from gossamer.exporting.common import Listener
    from gossamer.exporting.options import checked

    if isinstance(source, str | os.PathLike):
        source = run_folder_of(Path(source), Watcher())
    kind = _kind_of(source)
    given = checked(kind, {"name": name, "target": target, "check": check, **options})
    lines: list[str] = []
    terminal = Terminal()
    listener = Listener(lines.append, terminal.warn, lambda text: terminal.say(f"note: {text}"))
    if is_exportable(source):
        source = TorchModel(source, example)
        if batch := next((len(one) for one in source.example if one.ndim > 1 and len(one) > 1), 0):
            listener.note(f"the C takes the example's whole shape; if its first axis of {batch} is a batch, give x[:1]")
    elif example is not None:
        raise GossamerError("applies only to a PyTorch module", "example", "leave it out; name the folder as out=...")
    done = _export(kind, source, Path(out), given, listener)
    report = "\n".join(lines)
    if not done.equal:
        raise GossamerError(f"the check found a difference, so do not use these files:\n{report}", str(out))
    if done.shortfall:
        raise GossamerError(done.shortfall, "min_snr", f"do not use the files in {out}")
    sizes, snr_db = (done.arena_bytes, done.flash_bytes), (done.quantization or {}).get("snr_db")
    return Export(done.files, *sizes, report, done.fast_bytes, done.cycles, snr_db, done.warnings)


def _kind_of(source: Any) -> Kind:
    """Tell what a source is. Raises GossamerError if it is nothing that can be exported."""
    from gossamer.exporting.options import Kind, kind_of

    if isinstance(source, Path):
        return kind_of(source)
    if isinstance(source, Run):
        return Kind.RUN
    if isinstance(source, Experiment | Mapping):
        return Kind.EXPERIMENT
    if isinstance(source, bytes | bytearray) or keras.is_model(source) or is_exportable(source):
        return Kind.NETWORK
    if hasattr(source, "predict"):
        return Kind.TREES
    fix = "give a model file, a Keras or PyTorch model, a fitted estimator, a run or an experiment"
    raise GossamerError(f"an object of type {type(source).__name__} cannot be exported", "source", fix)


def _export(kind: Kind, source: Any, out: Path, given: Mapping[str, Any], listener: Listener) -> Written:
    """Write what was given as an object to a file, and export that."""
    from gossamer.exporting.options import Kind, export_source

    if kind is Kind.EXPERIMENT:
        files = as_files(source, given.get("set"))
        if files.others:
            what = "the exported experiment.toml cannot refer to arrays, models or classes that only this program has"
            raise GossamerError(what, "source", "run it, then export the experiment.toml in the run's folder")
        with written(files) as (path, _):
            return export_source(kind, path, out, {"set": overrides(given.get("set"))}, listener)
    with _scratch() as scratch:
        options = {key: _as_option(key, value, scratch) for key, value in given.items()}
        if isinstance(source, TorchModel):
            options["origin"] = ("PyTorch", source.run)
        if kind is Kind.NETWORK:
            source = _as_file(source, scratch)
        return export_source(kind, source.folder if isinstance(source, Run) else source, out, options, listener)


@contextmanager
def _scratch() -> Iterator[Path]:
    """Yield a folder for what was given as an object; errors name its files without that folder."""
    with TemporaryDirectory(prefix="gossamer-") as name:
        folder = Path(name).resolve()
        try:
            yield folder
        except GossamerError as error:
            if error.where is not None:
                error.where = error.where.replace(f"{folder}{os.sep}", "")
            raise


def _as_option(key: str, value: Any, scratch: Path) -> Any:
    """Return an option as the command line has it."""
    if key in ("ram_limit", "flash_limit", "fast_bytes"):
        return str(value)
    if key in ("constant", "shape") and isinstance(value, Mapping):
        return [f"{name}={','.join(map(str, np.ravel(as_array(one)).tolist()))}" for name, one in value.items()]
    if key == "pin" and isinstance(value, Mapping):
        return [f"{place}={dtype}" for place, dtype in value.items()]
    if key in ("cut", "constant", "shape", "pin"):
        return tuple(map(str, value if isinstance(value, list | tuple) else [value]))
    if key in ("plan", "sdkconfig") or (key in ("quantize", "data", "labels") and isinstance(value, str | os.PathLike)):
        return Path(value)
    if key == "labels":
        names = dict(value) if isinstance(value, Mapping) else list(map(str, value))
        (scratch / "labels").write_text(json.dumps(names), "utf-8", newline="\n")
        return scratch / "labels"
    if key in ("quantize", "data"):
        arrays = value if isinstance(value, Mapping) else {"x": value}
        np.savez(scratch / f"{key}.npz", **{name: _as_samples(key, array) for name, array in arrays.items()})
        return scratch / f"{key}.npz"
    return value


def _as_samples(key: str, value: Any) -> Any:
    """Return samples as one array. Raises GossamerError for a data loader, or for samples of several shapes."""
    with suppress(ValueError):
        if (array := np.asarray(as_array(value))).dtype != object:
            return array
    what = f"this {type(value).__name__} is not one array of samples"
    raise GossamerError(what, key, f'join the samples or batches, and give {key}={{"x": inputs, "y": labels}}')


def _as_file(model: Any, scratch: Path) -> Path:
    """Return the file of a neural network, after saving one that was given as an object."""
    if isinstance(model, Path):
        return model
    if isinstance(model, TorchModel):
        model.save(scratch / "model.onnx")
        return scratch / "model.onnx"
    if keras.is_model(model):
        keras.save(model, scratch / "model.keras")
        return scratch / "model.keras"
    (scratch / "model.tflite").write_bytes(model)
    return scratch / "model.tflite"
