"""Build a backbone, write it, and report its source, licence and size."""

from __future__ import annotations

import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Final

import numpy as np

from gossamer.codegen.formats.read import parse_model
from gossamer.codegen.formats.write import write_marked
from gossamer.codegen.inspection import host
from gossamer.codegen.ir import Array, Graph, ModelError, OperatorError, shape_text
from gossamer.codegen.output import refuse_foreign, write_all
from gossamer.codegen.passes import fold, shapes
from gossamer.codegen.passes.streaming import stream
from gossamer.codegen.program import Settings, Target, compile_graph
from gossamer.codegen.quantization.quantize_file import real_outputs
from gossamer.errors import GossamerError
from gossamer.exporting.common import Listener
from gossamer.extras import esphome
from gossamer.extras.backbones import recipes, samples, sources, timm
from gossamer.extras.backbones.sources import Found

_COMPARED: Final = 16  # samples on which int8 and float32 are compared
_ERROR_MAX: Final = 0.5  # of the features' spread; a greater error gets a warning


def build_backbone(kind: str, given: str | None, out: Path, calibrate: Path | None, listener: Listener) -> None:
    """Write the backbone for `words` or `pictures` from the file that `given` names. Raises GossamerError."""
    if out.suffix == ".zip":
        esphome.refuse_output(out)
    elif out.suffix == ".tflite":
        refuse_foreign({out: b""})
    else:
        raise GossamerError("does not end in .tflite", str(out), "give --out a name such as backbone.tflite")
    found = sources.find(kind, given)
    try:
        graph, ranges = _convert(found, calibrate, listener)
    except OperatorError as refused:
        raise ModelError.of(refused, found.where) from None
    source = found.source
    content = write_marked(graph, f"From {source.name}, SHA-256 {found.sha256}. Licence: {source.licence[0]}.")
    program = compile_graph(parse_model(content, str(out)), Settings(target=Target.ESP32S3), str(out))
    front = "words" if kind == "words" else "model"
    written = _write(content, out, front)
    if source.sha256 is None:
        listener.warn(
            f"Gossamer has no SHA-256 and no accuracy on record for {source.name}; "
            "compare the hash with the model's page, and test it with `gossamer fleet try`"
        )
    arena_bytes = program.ends.size_bytes if program.ends else program.arena.peak_bytes
    rows = [
        ("source", source.name),
        ("", found.where),
        ("sha256", f"{found.sha256}, {'as expected' if source.sha256 else 'NOT VERIFIED'}"),
        *zip(["licence"] + [""] * len(source.licence), source.licence, strict=False),
        ("int8", ranges),
        ("model", f"{shape_text(graph.inputs[0].shape)} -> {graph.outputs[0].size} features"),
        ("memory", f"{arena_bytes:,} bytes of arena with input and output, {program.flash_bytes:,} bytes of flash"),
    ]
    for label, text in rows:
        listener.say(f"{label:<9}{text}")
    listener.say(written)


def _write(content: bytes, out: Path, front: str) -> str:
    """Write the .tflite file, or its export for ESPHome; return what to do with it."""
    if out.suffix == ".zip":
        with tempfile.TemporaryDirectory(prefix="gossamer-") as folder:
            model = Path(folder) / "backbone.tflite"
            model.write_bytes(content)
            return esphome.export_bundle(model, out)
    write_all(out.parent, {out.name: content})
    return f'wrote {out}; in a fleet file: front = {{ kind = "{front}", file = "{out.name}" }}'


def _convert(found: Found, calibrate: Path | None, listener: Listener) -> tuple[Graph, str]:
    """Return the backbone's graph, and in words where its ranges came from."""
    source, where = found.source, found.where
    if source is sources.MOBILENET_V1:
        if calibrate is not None:
            raise GossamerError(f"{source.name} has its ranges from training", "--calibrate", "leave it out")
        return recipes.mobilenet_v1(parse_model(found.content, where)), "ranges from the file's own training"
    if source is sources.SPEECH:
        reals, inputs = parse_model(found.content, where), samples.sounds(calibrate, listener.warn)
        whole = recipes.quantize_speech(reals, inputs, where)
        graph = stream(fold.fold(shapes.infer(whole)), None, where).graph
    else:
        reals = (timm.resnet if source is sources.RESNET else timm.mobilenet_v3)(found.content, where)
        inputs = samples.pictures(calibrate)
        graph = whole = recipes.quantize_pictures(reals, inputs, where)
    error = feature_error(reals, whole, inputs[:: -(-len(inputs) // _COMPARED)])
    if not error <= _ERROR_MAX:
        listener.warn(f"int8 changes the features by {error:.0%} of their spread; try --calibrate with varied data")
    what = f"{'generated ' * (calibrate is None)}{'sounds' if source is sources.SPEECH else 'pictures'}"
    return graph, f"ranges from {len(inputs)} {what}; on these, the error is {error:.0%} of the features' spread"


def feature_error(reals: Graph, quantized: Graph, inputs: Sequence[Array]) -> float:
    """Return the RMS error of the int8 features, as a share of their standard deviation across the inputs."""
    programs = [compile_graph(graph, Settings(name)) for name, graph in (("reals", reals), ("small", quantized))]
    exact, rounded = (real_outputs(model, [[one] for one in inputs]) for model in host.build(programs))
    return float(np.sqrt(np.mean((rounded - exact) ** 2) / max(float(exact.var(axis=0).mean()), 1e-12)))
