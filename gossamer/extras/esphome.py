"""Export a model as one file for the ESPHome components, which cannot run the compiler (docs/fleets/esphome.md).

The file is a zip archive with `model.tflite`, a folder of generated C for each target, and `model.json`. That has the
format, the shape and quantization of `input` and `output`, and for each of the `targets` its files, the kernels that
they call and its memory. A model of speech or pictures also has the `scaling` of its features, and `speech` if
its file has the entry `gossamer.words`. A text encoder that lies beside the model is added as `model.text`.

An input or output that is not int8 with one scale has `type`, `scales`, `zero_points` and `stride` in place of `scale`
and `zero_point`. Such a model also says whether its outputs are `probabilities`.
"""

from __future__ import annotations

import json
import math
import tempfile
import zipfile
import zlib
from contextlib import suppress
from dataclasses import asdict
from pathlib import Path
from typing import Any, Final

from gossamer.codegen.formats.downloads import refuse_download
from gossamer.codegen.formats.read import parse_model
from gossamer.codegen.ir import DType, Graph, Tensor
from gossamer.codegen.labels import last_operator
from gossamer.errors import GossamerError
from gossamer.extras.backbones.picture_scaling import picture_scaling
from gossamer.extras.typed import SUFFIX, EncoderError, beside
from gossamer.fleet.config.backbone_file import read_backbone
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.backbone import export_backbone
from gossamer.fleet.image.recordings import measure_scaling
from gossamer.native import FIRMWARE
from gossamer.spec.fronts import Backbone
from gossamer.spec.fronts.words import Words
from gossamer.util.files import whole_file
from gossamer.util.outputs import check_outputs

# A file has the lowest format that holds it, so that older components read it if they can.
_SPEECH_FORMAT: Final = 2
_WIDE_FORMAT: Final = 3
_TYPES: Final = (DType.INT8, DType.INT16, DType.FLOAT32)
_MANIFEST: Final = "model.json"
_WORDS_FLEET: Final = """
name = "words"
model.kind = "examples"
fleet.classes = ["lights", "blinds", "stop"]
fleet.front = {{ kind = "words", file = {file} }}
"""


def refuse_output(out: Path) -> None:
    """Raise GossamerError unless `out` is a free name for a zip file, or an earlier export."""
    if out.suffix != ".zip":
        raise GossamerError("does not end in .zip", str(out), "give --out a name such as model.zip")
    check_outputs([out], _is_export)


def _is_export(path: Path) -> bool:
    with suppress(zipfile.BadZipFile, KeyError, ValueError, TypeError), zipfile.ZipFile(path) as archive:
        return {"format", "targets"} <= set(json.loads(archive.read(_MANIFEST)))
    return False


def export_bundle(model: Path, out: Path, ram_limit: int | None = None) -> str:
    """Export a .tflite file with one input and one output; return a summary. Raises GossamerError, OSError."""
    refuse_output(out)
    refuse_download(model)
    files, targets = {"model.tflite": model.read_bytes()}, {}
    graph = _read(files["model.tflite"], str(model))
    first, last = graph.inputs[0], graph.outputs[0]
    is_plain = _is_plain(first) and _is_plain(last)
    if is_plain:
        backbone = read_backbone(model.name, model)
    else:  # Only its file and sizes are used.
        backbone = Backbone(model.name, model, zlib.crc32(files["model.tflite"]), first.shape, 1.0, 0, last.size)
    try:
        if encoder := beside(model):
            files["model.text"] = encoder.data
    except EncoderError as error:
        raise GossamerError(error.what, str(model.with_suffix(SUFFIX)), error.fix) from error
    for target in ("portable", "esp32s3"):
        name = f"net_{backbone.crc:08x}"
        code = export_backbone(backbone, for_chip=target == "esp32s3", name=name, ram_limit=ram_limit)
        files |= {f"{target}/{file}": content for file, content in code.files.items()}
        targets[target] = {
            "files": list(code.files),
            "kernels": [path.relative_to(FIRMWARE).as_posix() for path in code.kernels],
            "ram_bytes": code.arena_bytes,
            "flash_bytes": code.constant_bytes,
        }
    about = {"format": 1, "input": _encoding(first), "output": _encoding(last), "targets": targets}
    if is_plain:
        about |= _as_backbone(backbone)
    else:
        about |= {"format": _WIDE_FORMAT, "probabilities": last_operator(graph, last) in ("SOFTMAX", "LOGISTIC")}
    out.parent.mkdir(parents=True, exist_ok=True)
    with whole_file(out) as partial, zipfile.ZipFile(partial, "w") as archive:
        for name, content in {_MANIFEST: json.dumps(about).encode(), **files}.items():
            entry = zipfile.ZipInfo(name)  # without a date
            entry.create_system = 3  # Unix, on Windows too
            archive.writestr(entry, content, zipfile.ZIP_DEFLATED)
    chip = targets["esp32s3"]
    needs = f"{chip['ram_bytes']:,} bytes of RAM and {chip['flash_bytes']:,} of flash on an ESP32-S3"
    return f"wrote {out}: {list(backbone.shape)} -> {backbone.outputs} outputs, {needs}; copy it beside your YAML file"


def _read(content: bytes, where: str) -> Graph:
    """Return a model that ESPHome can run. Raises GossamerError."""
    quantize = "`gossamer codegen MODEL --quantize INPUTS.npz` writes a .tflite file that ESPHome can run"
    if content[4:8] != b"TFL3":
        raise GossamerError("is not a .tflite file", where, quantize)
    graph = parse_model(content, where)
    for role, tensors in {"input": graph.inputs, "output": graph.outputs}.items():
        if len(tensors) != 1:
            fix = "ESPHome needs one input and one output; see `--constant` and `--cut` of `gossamer codegen`"
            raise GossamerError(f"has {len(tensors)} {role}s", where, fix)
        if tensors[0].dtype not in _TYPES:
            raise GossamerError(f"has a {tensors[0].dtype.value} {role}", where, quantize)
        if tensors[0].quantization is None and tensors[0].dtype is not DType.FLOAT32:
            raise GossamerError(f"has an {role} without a scale", where, quantize)
    return graph


def _is_plain(tensor: Tensor) -> bool:
    return tensor.dtype is DType.INT8 and tensor.quantization is not None and tensor.quantization.is_per_tensor


def _encoding(tensor: Tensor) -> dict[str, Any]:
    shape, quantization = list(tensor.shape), tensor.quantization
    if _is_plain(tensor):
        return {"shape": shape, "scale": float(tensor.scale), "zero_point": tensor.zero_point}
    scales, zero_points, stride = [1.0], [0], 1
    if quantization is not None and tensor.dtype is not DType.FLOAT32:
        scales, zero_points = list(map(float, quantization.scales)), list(map(int, quantization.zero_points))
        stride = 1 if quantization.is_per_tensor else math.prod(shape[quantization.axis + 1 :])
    return {"shape": shape, "type": tensor.dtype.value, "scales": scales, "zero_points": zero_points, "stride": stride}


def _as_backbone(backbone: Backbone) -> dict[str, Any]:
    """Return what a fleet needs to know of a model of speech or pictures."""
    about: dict[str, Any] = {}
    if backbone.shape == Words.INPUT or (backbone.speech and not Words.refuses(backbone)):
        about["scaling"] = _speech_scaling(backbone)
    if backbone.speech:
        about |= {"format": _SPEECH_FORMAT, "speech": asdict(backbone.speech)}
    if (scaling := picture_scaling(backbone)) is not None:
        about["scaling"] = scaling
    return about


def _speech_scaling(backbone: Backbone) -> dict[str, list[float]]:
    """Return the model's own scaling, or else measure one on synthetic voices."""
    with tempfile.TemporaryDirectory(prefix="gossamer-") as name:
        file = Path(name) / "words.toml"
        file.write_text(_WORDS_FLEET.format(file=json.dumps(str(backbone.path.resolve()))), "utf-8", newline="\n")
        mean, gain = measure_scaling(load_fleet(file), {}, lambda warning: None)
    return {"mean": mean.tolist(), "gain": gain.tolist()}
