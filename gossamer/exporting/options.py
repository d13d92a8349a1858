"""Check the options of `gossamer codegen` and `gossamer.export`, and pass them to the export that they are for."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from dataclasses import replace
from enum import StrEnum
from numbers import Integral, Real
from pathlib import Path
from typing import Any, Final, Literal

from gossamer.codegen.forests.files import holds_trees, is_pickle
from gossamer.codegen.forests.program import Layout
from gossamer.codegen.forests.splits import Input
from gossamer.codegen.formats.downloads import refuse_download
from gossamer.codegen.formats.fixed import Fixed
from gossamer.codegen.package.kinds import Package
from gossamer.codegen.program import Target
from gossamer.codegen.quantization.calibration import Precision
from gossamer.errors import GossamerError
from gossamer.exporting.common import Listener, Written
from gossamer.exporting.names import name_warnings


class Kind(StrEnum):
    """What can be exported, as messages name it."""

    NETWORK = "a neural network"
    TREES = "trees"
    RUN = "a run"
    EXPERIMENT = "an experiment"


_SHARED: Final = ("name", "target", "check", "data", "flash_limit", "plan", "samples")
_FILES: Final = ("with_core", "weights_file", "camera", "boxes", "package", "labels")
_CHIP: Final = ("fast_bytes", "cores", "sdkconfig")
_REWRITING: Final = ("constant", "shape", "cut", "integer_ends", "split", "stream", "stream_rows")
_QUANTIZING: Final = ("quantize", "precision", "pin", "min_snr")
_NETWORK: Final = (*_SHARED, "weights", *_QUANTIZING, "ram_limit", "psram", "layers", *_FILES, *_REWRITING, *_CHIP)
_TAKES: Final = {
    Kind.NETWORK: _NETWORK,
    Kind.TREES: (*_SHARED, "input", "layout", "votes"),
    Kind.RUN: (*_NETWORK, "node"),
    Kind.EXPERIMENT: ("set",),
}
_DEFAULTS: Final[dict[str, Any]] = {"name": "model", "target": "portable", "check": False}
_CHOICES: Final[dict[str, tuple[object, ...]]] = {
    "weights": (8, 4, 2, 1),
    "cores": (1, 2),
    "target": tuple(Target),
    "precision": tuple(Precision),
    "package": tuple(Package),
    "input": tuple(Input),
    "layout": tuple(Layout),
}
_SAMPLES_MOST: Final = 100_000


def kind_of(path: Path) -> Kind:
    """Tell what a file or a folder holds. Raises ModelError for a download that must be unpacked or converted."""
    if path.is_dir():
        from gossamer.record import is_run

        if is_run(path):
            return Kind.RUN
    if not is_pickle(path):  # joblib compresses its files.
        refuse_download(path)
    return Kind.EXPERIMENT if path.suffix == ".toml" else Kind.TREES if holds_trees(path) else Kind.NETWORK


def checked(kind: Kind, options: Mapping[str, Any], spell: Callable[[str], str] = str) -> dict[str, Any]:
    """Return the options that ask for something. `spell` writes an option's name as the user does.

    Raises: GossamerError for an option that is wrong or would be ignored; TypeError for an unknown one.
    """
    given = {}
    for key, value in options.items():
        if not any(key in taken for taken in _TAKES.values()):
            raise TypeError(f"export() got an unexpected keyword argument {key!r}")
        if value is None or value is False or (key in _DEFAULTS and value == _DEFAULTS[key]):
            continue
        if key not in _TAKES[kind]:
            fix = f"its options are {', '.join(map(spell, _TAKES[kind]))}"
            raise GossamerError(f"does not apply to {kind}", spell(key), fix)
        if fix := _fix_for(key, value):
            raise GossamerError(f"{value!r} is not allowed", spell(key), fix)
        given[key] = value
    return given


def _fix_for(key: str, value: Any) -> str:
    """Say what to give in place of a wrong value; the text is empty for a right one."""
    if key in _CHOICES and value not in _CHOICES[key]:
        return f"choose one of {', '.join(map(str, _CHOICES[key]))}"
    if key == "samples" and not (isinstance(value, Integral) and 1 <= int(value) <= _SAMPLES_MOST):
        return f"give a whole number from 1 to {_SAMPLES_MOST:,}"
    if key in ("camera", "boxes") and not isinstance(value, str):
        return 'give a string, as in camera="0..1", boxes="fomo"'
    if key in ("constant", "shape") and not isinstance(value, Mapping | list | tuple | str):
        return 'give a dictionary, as in constant={"sr": 16000}, shape={"input": (1, 576)}'
    if key == "pin" and not isinstance(value, Mapping | list | tuple | str):
        return 'give a dictionary, as in pin={"stem": "int16"}'
    if key == "min_snr" and (value is True or not (isinstance(value, Real) and 0 <= float(value) <= 100)):
        return "give a number of dB from 0 to 100, such as 20"
    if key == "node" and not re.fullmatch(r"-?\d{1,9}|mean", str(value)):
        return "give the number of a node, or mean"
    if key == "stream_rows" and not isinstance(value, Integral):
        return "give a whole number"
    if key in ("integer_ends", "split", "stream", "weights_file") and value is not True:
        return "give True or False"
    return ""


def export_source(kind: Kind, source: Any, out: Path, given: Mapping[str, Any], listener: Listener) -> Written:
    """Export a path, or a fitted estimator, with checked options in the types that the command line gives them."""
    options = _DEFAULTS | dict(given)
    written = _export(kind, source, out, options, listener)
    warnings = tuple(name_warnings(options["name"], out, is_package="package" in options))
    for warning in warnings:
        listener.warn(warning)
    return replace(written, warnings=(*written.warnings, *warnings))


def _export(kind: Kind, source: Any, out: Path, options: dict[str, Any], listener: Listener) -> Written:
    if kind is Kind.EXPERIMENT:
        from gossamer.exporting.experiments import export_experiment

        return export_experiment(source, options.get("set", ()), out, listener)
    if kind is Kind.TREES:
        from gossamer.exporting.forests import ForestRequest, export_forest

        return export_forest(ForestRequest(source, out, **options), listener)
    from gossamer.exporting.networks import ModelRequest, export_model

    bits, cut = int(options.pop("weights", 8)), tuple(options.pop("cut", ()))
    options["pin"] = tuple(options.get("pin", ()))
    options["fixed"] = Fixed.parse(options.pop("constant", ()), options.pop("shape", ()))
    node = node_of(options.pop("node", None))
    request = ModelRequest(source, out, weight_bits=bits, cut=cut, **options)
    if kind is Kind.RUN:
        from gossamer.exporting.runs import export_run

        return export_run(request, node, listener)
    return export_model(request, listener)


def node_of(value: Any) -> int | Literal["mean"] | None:
    """Return a checked value of the option `node`, which the command line gives as text."""
    return value if value is None or value == "mean" else int(value)
