"""Export a model as one file for the ESPHome components, which cannot run the compiler (docs/fleets/esphome.md).

The file is a zip archive with `model.tflite`, a folder of generated C for each target, and `model.json`. That has the
format, the shape and quantization of `input` and `output`, and for each of the `targets` its files, the kernels that
they call and its memory. A model of speech or pictures also has the `scaling` of its features, and `speech` if
its file has the entry `gossamer.words`. A text encoder that lies beside the model is added as `model.text`.
"""

from __future__ import annotations

import json
import tempfile
import zipfile
from dataclasses import asdict
from pathlib import Path
from typing import Any, Final

from gossamer._exporting.picture_scaling import picture_scaling
from gossamer._typed import SUFFIX, EncoderError, beside
from gossamer.codegen import parse_model
from gossamer.errors import GossamerError
from gossamer.experiment import load_fleet, read_backbone
from gossamer.files import whole_file
from gossamer.fleet import export_backbone, measure_scaling
from gossamer.native import FIRMWARE
from gossamer.spec import Backbone, Words

FORMAT: Final = 2  # written only with `speech`, which a component that knows format 1 would overlook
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
    if out.exists() and not _is_export(out):
        raise GossamerError("exists, and is not an exported model", str(out), "give --out another name")


def _is_export(path: Path) -> bool:
    if not zipfile.is_zipfile(path):
        return False
    with zipfile.ZipFile(path) as archive:
        return _MANIFEST in archive.namelist()


def export_bundle(model: Path, out: Path, ram_limit: int | None = None) -> str:
    """Export a .tflite file with one int8 input and output; return a summary. Raises GossamerError, OSError."""
    refuse_output(out)
    try:
        backbone = read_backbone(model.name, model)
    except GossamerError as error:
        fix = "ESPHome runs int8 .tflite files with one input and one output; `gossamer codegen MODEL --quantize"
        raise GossamerError(error.what, str(model), f"{fix} INPUTS.npz --integer-ends` writes one") from error
    files, targets = {"model.tflite": model.read_bytes()}, {}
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
    about = {"format": FORMAT if backbone.speech else 1, **_ends(files["model.tflite"], str(model)), "targets": targets}
    if backbone.shape == Words.INPUT or (backbone.speech and not Words.refuses(backbone)):
        about["scaling"] = _speech_scaling(backbone)
    if backbone.speech:
        about["speech"] = asdict(backbone.speech)
    if (scaling := picture_scaling(backbone)) is not None:
        about["scaling"] = scaling
    out.parent.mkdir(parents=True, exist_ok=True)
    with whole_file(out) as partial, zipfile.ZipFile(partial, "w") as archive:
        for name, content in {_MANIFEST: json.dumps(about).encode(), **files}.items():
            entry = zipfile.ZipInfo(name)  # without a date
            entry.create_system = 3  # Unix, on Windows too
            archive.writestr(entry, content, zipfile.ZIP_DEFLATED)
    chip = targets["esp32s3"]
    needs = f"{chip['ram_bytes']:,} bytes of RAM and {chip['flash_bytes']:,} of flash on an ESP32-S3"
    return f"wrote {out}: {list(backbone.shape)} -> {backbone.outputs} outputs, {needs}; copy it beside your YAML file"


def _ends(content: bytes, where: str) -> dict[str, Any]:
    graph, ends = parse_model(content, where), {}
    for role, (tensor,) in {"input": graph.inputs, "output": graph.outputs}.items():
        if tensor.quantization is None:
            raise GossamerError(f"has an {role} without a scale", where, "quantize the model again")
        scale, zero_point = float(tensor.quantization.scales[0]), int(tensor.quantization.zero_points[0])
        ends[role] = {"shape": list(tensor.shape), "scale": scale, "zero_point": zero_point}
    return ends


def _speech_scaling(backbone: Backbone) -> dict[str, list[float]]:
    """Return the model's own scaling, or else measure one on synthetic voices."""
    with tempfile.TemporaryDirectory(prefix="gossamer-") as name:
        file = Path(name) / "words.toml"
        file.write_text(_WORDS_FLEET.format(file=json.dumps(str(backbone.path.resolve()))), "utf-8", newline="\n")
        mean, gain = measure_scaling(load_fleet(file), {}, lambda warning: None)
    return {"mean": mean.tolist(), "gain": gain.tolist()}
