"""Score quantized models on real samples, beside the float32 model and ONNX Runtime's quantizer.

Run: python benchmarks/quantizer.py [--imagenet DIR MODEL ...] [--yolo DIR MODEL] [--vad SOUND MODEL FLAT]

docs/models/quantizing.md has the results. Our scores are those of the generated C on this machine, and our times come
from the cycle model. No sample that is scored has calibrated a model.

The classifiers are timm's ResNet-18 (a1_in1k), MobileNetV2 (ra_in1k), EfficientNet-Lite0 (ra_in1k) and
MobileNetV3-Small (lamb_in1k), exported to ONNX at 160 x 160. Of the pictures of EliSchwartz/imagenet-sample-images, 48
are given to the quantizers and 800 others are scored, each by its middle 87.5 %.

The detector is `espdet_pico_224_224_cat` of espressif/esp-detection with YOLO's decoded output. Of that project's 184
COCO pictures of cats, 32 calibrate and 152 are scored.

Silero VAD runs on its own state over its project's `test.wav`: 20 seconds calibrate, and the next 1,250 frames are
scored. We read `silero_vad.onnx`. ONNX Runtime gets `silero_vad_openvino_16k.onnx` as FLAT, since it does not quantize
the branches of an `If`.
"""

from __future__ import annotations

import argparse
import logging
import tempfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import numpy as np
import onnxruntime
import soundfile
from onnxruntime import quantization
from PIL import Image

import gossamer as gs
from gossamer.codegen.export import compile_file
from gossamer.codegen.formats.channels import arranged_samples, to_file_layout
from gossamer.codegen.inspection import host
from gossamer.codegen.inspection.accuracy import quantize
from gossamer.codegen.ir import Array
from gossamer.codegen.program import Settings, Target
from gossamer.codegen.quantization.states import run_stream
from gossamer.twin_emu.cycles import time_model
from gossamer.twin_emu.cycles.board import CLOCK_MHZ

MEAN, DEVIATION = np.array([[0.485, 0.456, 0.406], [0.229, 0.224, 0.225]], np.float32)
TIMED_BYTES_MOST = 3 << 20  # of constants; larger models take minutes to build for the cycle model
STATE = (2, 1, 128)  # of Silero VAD


@dataclass(frozen=True)
class Task:
    """Hold a model with its samples, in the layout of its file."""

    model: Path
    calibrating: Array
    scored: Array
    score: Callable[[Array, Array], str]  # of the first outputs, given those of float32
    options: Mapping[str, Any] = field(default_factory=dict)  # of the export; only the model with a state has any
    flat: Path | None = None  # the model without If, whose branches ONNX Runtime's quantizer leaves in float32


def classifiers(folder: Path, models: Sequence[Path]) -> Iterator[Task]:
    """Take one picture of each ImageNet class, in a fixed random order: 48 calibrate, and the last 800 are scored."""
    files, labels = sorted(folder.glob("*.JPEG")), np.random.default_rng(0).permutation(1000)
    pictures = np.stack([centre_of(files[label], 160) for label in labels])
    x = ((pictures / np.float32(255) - MEAN) / DEVIATION).transpose(0, 3, 1, 2)

    def score(found: Array, exact: Array) -> str:
        classes = found.reshape(len(found), -1).argmax(1)
        same = np.mean(classes == exact.reshape(len(found), -1).argmax(1))
        return f"top-1 {np.mean(classes == labels[200:]):.1%}, {same:.1%} as float32"

    return (Task(model, x[:48], x[200:], score) for model in models)


def centre_of(file: Path, side: int) -> Array:
    """Return the middle 87.5 % of a picture, as ImageNet's classifiers are scored."""
    picture = Image.open(file).convert("RGB")
    (width, height), half = picture.size, min(picture.size) * 0.875 / 2
    box = (width / 2 - half, height / 2 - half, width / 2 + half, height / 2 + half)
    return np.asarray(picture.resize((side, side), Image.Resampling.BICUBIC, box))


def detector(folder: Path, model: Path, side: int = 224) -> Task:
    """Take the validation pictures of one class in YOLO's format: 32 calibrate, and the rest is scored."""
    pictures, truths = [], []
    for file in sorted((folder / "images" / "val").glob("*.jpg")):
        picture, padded = Image.open(file).convert("RGB"), Image.new("RGB", (side, side), (114, 114, 114))
        width, height = (round(length * side / max(picture.size)) for length in picture.size)
        corner = (side - width) // 2, (side - height) // 2
        padded.paste(picture.resize((width, height), Image.Resampling.BILINEAR), corner)
        pictures.append(np.asarray(padded))
        boxes = np.loadtxt(folder / "labels" / "val" / f"{file.stem}.txt", ndmin=2)[:, 1:]
        truths.append(boxes * [width, height, width, height] + [*corner, 0, 0])
    x = np.stack(pictures).transpose(0, 3, 1, 2) / np.float32(255)
    return Task(model, x[:32], x[32:], lambda found, _: f"mAP50-95 {100 * mean_precision(found, truths[32:]):.1f}")


def overlaps(box: Array, others: Array) -> Array:
    """Return the intersections over the unions of boxes, each given by its centre and its size."""
    low = np.maximum(box[:2] - box[2:] / 2, others[:, :2] - others[:, 2:] / 2)
    high = np.minimum(box[:2] + box[2:] / 2, others[:, :2] + others[:, 2:] / 2)
    shared = np.maximum(high - low, 0).prod(1)
    return np.asarray(shared / (box[2:].prod() + others[:, 2:].prod(1) - shared + 1e-9))


def suppressed(rows: Array) -> Iterator[Array]:
    """Yield the best boxes [centre, size, score] with the thresholds of Ultralytics' validation."""
    rows = rows[np.argsort(-rows[:, 4], kind="stable")]
    rows = rows[rows[:, 4] > 0.001]
    while len(rows):
        yield rows[0]
        rows = rows[1:][overlaps(rows[0, :4], rows[1:, :4]) <= 0.7]


def mean_precision(outputs: Array, truths: Sequence[Array]) -> float:
    """Return COCO's average precision: over 101 recalls, and over overlaps from 0.5 to 0.95."""
    thresholds, scores, hits = np.linspace(0.5, 0.95, 10), [], []
    for output, truth in zip(outputs, truths, strict=True):
        is_free = np.ones((len(thresholds), len(truth)), bool)
        for row in list(suppressed(output.reshape(5, -1).T))[:100]:
            shares = overlaps(row[:4], truth) * is_free
            is_hit = shares.max(1) >= thresholds
            is_free[is_hit, shares.argmax(1)[is_hit]] = False
            scores.append(row[4])
            hits.append(is_hit)
    if not scores:
        return 0
    found = np.array(hits)[np.argsort(scores, kind="stable")[::-1]].cumsum(0).T
    precisions = np.maximum.accumulate((found / np.arange(1, len(scores) + 1))[:, ::-1], 1)[:, ::-1]
    wanted = np.linspace(0, 1, 101) * sum(map(len, truths))
    pairs = zip(precisions, found, strict=True)
    return float(np.mean([np.concatenate([each, [0]])[np.searchsorted(counts, wanted)] for each, counts in pairs]))


def voice_detector(recording: Path, model: Path, flat: Path) -> Task:
    """Cut 16 kHz sound into Silero VAD's frames: the first third calibrates, and the rest is scored."""
    sound, _ = soundfile.read(recording, dtype="float32")
    x = np.lib.stride_tricks.sliding_window_view(np.pad(sound, (64, 0)), 576)[::512].copy()

    def score(found: Array, exact: Array) -> str:
        return f"{np.mean((found.ravel() > 0.5) == (exact.ravel() > 0.5)):.1%} of {len(found):,} decisions as float32"

    options = {"constant": {"sr": 16000}, "shape": {"input": (1, 576)}}
    return Task(model, x[: len(x) // 3], x[len(x) // 3 :], score, options, flat)


def on_onnx_runtime(model: Path, x: Array) -> tuple[list[dict[str, Array]], Array]:
    """Run samples in order, and feed a state back; return the inputs and the first outputs."""
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads, options.log_severity_level = 1, 3
    options.add_session_config_entry("session.disable_quant_qdq", "1")  # its fused kernels saturate on some processors
    session, state, feeds, outputs = onnxruntime.InferenceSession(model, options), np.zeros(STATE, np.float32), [], []
    names = [given.name for given in session.get_inputs()]
    for sample in x:
        feeds.append(dict(zip(names, (sample[None], state, np.array(16000)), strict=False)))
        first, *others = session.run(None, feeds[-1])
        state = others[0] if others else state
        outputs.append(first)
    return feeds, np.stack(outputs)


def theirs(task: Task, exact: Array, activations: str, folder: Path) -> str:
    """Score ONNX Runtime's static quantization, with a scale for each channel of the weights."""
    model = task.flat or task.model
    feeds = iter(on_onnx_runtime(model, task.calibrating)[0])
    reader = type("Reader", (quantization.CalibrationDataReader,), {"get_next": lambda _: next(feeds, None)})
    made, dtype = folder / "theirs.onnx", quantization.QuantType[activations]
    try:
        quantization.quantize_static(model, made, reader(), per_channel=True, activation_type=dtype)
        return task.score(on_onnx_runtime(made, task.scored)[1], exact)
    except Exception as error:  # its errors have no other base class
        return f"fails: {str(error).splitlines()[0][:100]}"


def ours(task: Task, exact: Array, precision: Any, folder: Path) -> str:
    """Export a model, score its C, and time it."""
    done = gs.export(task.model, out=folder, quantize=task.calibrating, precision=precision, **task.options)
    (model,) = host.build([compile_file(folder / "model.tflite", Settings())])
    graph = model.program.graph
    inputs = [arranged_samples(task.scored, graph.inputs[0])]
    inputs += [np.zeros((len(task.scored), *state.shape), np.float32) for state in graph.inputs[1:]]
    outputs = run_stream(model, inputs, ((1, 1),) if task.options else ())[1][0]
    found = np.stack([to_file_layout(output, graph.outputs[0]) for output in outputs])
    words = [task.score(found, exact), f"{done.snr_db:.1f} dB{' and a warning' * bool(done.warnings)}"]
    if done.flash_bytes <= TIMED_BYTES_MOST:
        program = compile_file(folder / "model.tflite", Settings(target=Target.ESP32S3, fast_bytes=None))
        sample = [quantize(values[0], tensor) for values, tensor in zip(inputs, graph.inputs, strict=True)]
        cycles = time_model(program, inputs=[sample] * 2).counts.cycles
        words += [f"{cycles / CLOCK_MHZ / 1000:.1f} ms", f"arena {program.arena.peak_bytes:,} bytes"]
    return "; ".join([*words, *(line for line in done.report.splitlines() if line.startswith("operators:"))])


def main() -> None:
    """Print a line for each model and quantizer."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--imagenet", nargs="+", type=Path, metavar="PATH", help="1,000 pictures, then the models")
    parser.add_argument("--yolo", nargs=2, type=Path, metavar=("DIR", "MODEL"))
    parser.add_argument("--vad", nargs=3, type=Path, metavar=("SOUND", "MODEL", "FLAT"))
    parser.add_argument("--precisions", nargs="*", default=["int8", "int16", "auto"], help="of ours")
    parser.add_argument("--peer", nargs="*", default=["QInt8", "QInt16"], help="types of ONNX Runtime's activations")
    given = parser.parse_args()
    tasks = [*classifiers(given.imagenet[0], given.imagenet[1:])] if given.imagenet else []
    tasks += [make(*paths) for make, paths in ((detector, given.yolo), (voice_detector, given.vad)) if paths]
    if not tasks:
        print("nothing to score: give --imagenet, --yolo or --vad")
    logging.disable(logging.WARNING)  # ONNX Runtime's advice
    for task in tasks:
        exact = on_onnx_runtime(task.model, task.scored)[1]
        print(f"{task.model.stem}\n  float32: {task.score(exact, exact)}", flush=True)
        with tempfile.TemporaryDirectory() as name:
            for activations in given.peer:
                scored = theirs(task, exact, activations, Path(name))
                print(f"  ONNX Runtime {onnxruntime.__version__}, {activations}: {scored}", flush=True)
            for precision in given.precisions:
                print(f"  {precision}: {ours(task, exact, precision, Path(name) / precision)}", flush=True)


if __name__ == "__main__":
    main()
