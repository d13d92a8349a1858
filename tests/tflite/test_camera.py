"""The C of --camera and --boxes, against numpy, Pillow and scipy."""

from __future__ import annotations

import itertools
import re
import shutil
import subprocess
from fractions import Fraction
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from PIL import Image
from scipy import ndimage
from sklearn.datasets import load_sample_image

import gossamer as gs
from gossamer.codegen.formats.write import write
from gossamer.codegen.ir import AxisOptions, DType, Graph, Operator, ReshapeOptions, Tensor
from gossamer.errors import GossamerError
from gossamer.native import FAST, FIRMWARE, shared_library
from tests.outside import outside
from tests.tflite.operators import typed
from tests.tflite.single import Array, int32

I8, F32 = DType.INT8, DType.FLOAT32
GREY, RGB565, RGB565_LE, RGB888, BGR888, YUV422 = range(6)
CROP, LETTERBOX, STRETCH = range(3)
BOX = np.dtype([("sides", "f4", 4), ("score", "f4"), ("label", "u4")])
BYTES = typed("x", (1, 48, 64, 3), DType.UINT8, 1.0)
VIEW = np.array([10, 20, 320, 180, 0, 6, 64, 36], np.uint32)  # 5 pixels of the frame for one, between bars
MODELS = {  # input, --camera, output, --boxes
    "fomo": (BYTES, "0..255", typed("y", (1, 12, 16, 4), I8, 1 / 256, -128), "fomo"),
    "v8": (
        typed("x", (1, 48, 64, 1), I8, 1 / 127.5, -1),
        "-1..1",
        typed("y", (1, 7, 256), I8, 1 / 256, -128),
        "yolo11",
    ),
    "v5": (typed("x", (1, 3, 48, 64), F32), "bgr:imagenet", typed("y", (1, 192, 8), F32), "yolov5"),
}
_SHIM = """
#include "@_camera.h"
int @_read(void *pixels, size_t bytes, size_t width, size_t height, int format, int fit, void *view, void *in)
{
    const gs_camera_frame_t frame = {(const uint8_t *)pixels, bytes, width, height, (gs_pixel_format_t)format};
    if (fit >= 0) {
        *(gs_view_t *)view = @_view(&frame, (gs_fit_t)fit);
    }
    return @_read_frame(&frame, (gs_view_t *)view, (IN *)in);
}
size_t @_decode(void *out, void *view, float threshold, void *boxes, size_t room)
{
    return @_boxes((OUT *)out, (gs_view_t *)view, threshold, OVERLAP (gs_box_t *)boxes, room);
}
"""
_CTYPES = {I8: "int8_t", DType.UINT8: "uint8_t", F32: "float"}


def model(picture: Tensor, output: Tensor, last: str = "LOGISTIC") -> bytes:
    """Return a model that has only the ends of a detector."""
    zeros, value = (typed(name, shape, output.dtype) for name, shape in (("zeros", output.shape), ("value", ())))
    value.data = np.zeros((), output.dtype.numpy)
    operators = [Operator("FILL", [int32("shape", output.shape), value], [zeros]), Operator(last, [zeros], [output])]
    return write(Graph("ends", operators, [picture], [output]))


class Library:
    """Call the generated functions of the three models, which are compiled as one file."""

    def __init__(self, folder: Path) -> None:
        self.source, texts, declared = folder / "all.c", [], []
        for name, (picture, camera, output, boxes) in MODELS.items():
            gs.export(model(picture, output), out=folder, name=name, camera=camera, boxes=boxes)
            words = {"@": name, "IN": _CTYPES[picture.dtype], "OUT": _CTYPES[output.dtype]}
            words["OVERLAP"] = "" if boxes == "fomo" else "0.45f,"
            texts.append(re.sub("|".join(words), lambda found, words=words: words[found[0]], _SHIM))
            declared += [f"{line};" for line in texts[-1].splitlines() if line.startswith(("int ", "size_t "))]
        self.source.write_text("\n".join(["#include <stddef.h>", *declared, *texts]))
        base = [FIRMWARE / "node/base/gs_err.c"]
        self.ffi, self.library = shared_library("camera", [self.source], "\n".join(declared), FAST, base=base)

    def call(self, function: str, *arguments: Any) -> int:
        given = [self.ffi.cast("void *", one.ctypes.data) if isinstance(one, np.ndarray) else one for one in arguments]
        return getattr(self.library, function)(*given)

    def read(self, name: str, frame: Array, form: int, fit: int | Array, cut: int = 0) -> tuple[Array | None, Array]:
        """Return the input, or None if the frame is refused, and the view."""
        picture, frame = MODELS[name][0], np.ascontiguousarray(frame)
        view, fit = (np.zeros(8, np.uint32), fit) if isinstance(fit, int) else (fit, -1)
        found = np.zeros(picture.shape[1:], picture.dtype.numpy)
        status = self.call(f"{name}_read", frame, frame.nbytes - cut, *frame.shape[1::-1], form, fit, view, found)
        assert status == 0 or not found.any()
        return found if status == 0 else None, view

    def boxes(self, name: str, output: Array, threshold: float, room: int) -> Array:
        boxes = np.zeros(room + 1, BOX)
        count = self.call(f"{name}_decode", np.ascontiguousarray(output), VIEW, threshold, boxes, room)
        assert not boxes[count:].tobytes().strip(b"\0")
        return boxes[:count]


@pytest.fixture(scope="module")
def library(tmp_path_factory: pytest.TempPathFactory) -> Library:
    return Library(tmp_path_factory.mktemp("camera"))


@pytest.fixture(scope="module")
def photo() -> Array:
    return load_sample_image("china.jpg")


def means(length: int, count: int) -> Array:
    """Return which of `length` pixels each of `count` pixels averages."""
    if length < count:
        return np.eye(length)[[int(Fraction(2 * at + 1, 2 * count) * length) for at in range(count)]]
    owners = [-(-Fraction(2 * at + 1, 2 * length) * count // 1) - 1 for at in range(length)]
    return np.eye(count)[owners].T


def resized(levels: Array, white: Array | int, view: Array) -> Array:
    left, top, width, height, to_left, to_top, to_width, to_height = view.tolist()
    rows, columns = means(height, to_height), means(width, to_width)
    sums = np.einsum("yi,ijc,xj->yxc", rows, levels[top : top + height, left : left + width], columns, optimize=True)
    counts = np.outer(rows.sum(1), columns.sum(1))[..., None]
    picture = np.full((48, 64, 3), 114, np.uint8)
    picture[to_top : to_top + to_height, to_left : to_left + to_width] = np.floor(255 * sums / (white * counts) + 0.5)
    return picture


@pytest.mark.long
@pytest.mark.parametrize(("width", "height"), [(320, 240), (240, 240), (333, 101), (64, 48), (23, 57), (1, 1)])
def test_frames_equal_numpy(library: Library, photo: Array, width: int, height: int) -> None:
    rgb = photo[150 : 150 + height, 100 : 100 + width]
    short = (rgb >> (3, 2, 3)).astype(np.uint16)
    words = short[..., 0] << 11 | short[..., 1] << 5 | short[..., 2]
    frames = {
        GREY: (rgb[..., 1], rgb[..., 1:2], 255),
        RGB565: (words.astype(">u2"), short, np.array([31, 63, 31])),
        RGB565_LE: (words.astype("<u2"), short, np.array([31, 63, 31])),
        RGB888: (rgb, rgb, 255),
        BGR888: (rgb[..., ::-1], rgb, 255),
    }
    for (form, (frame, levels, white)), fit in itertools.product(frames.items(), (CROP, LETTERBOX, STRETCH)):
        found, view = library.read("fomo", frame, form, fit)
        assert np.array_equal(found, resized(levels, white, view)), (form, fit)


@pytest.mark.parametrize(("width", "height"), [(320, 240), (334, 101), (64, 48), (22, 57), (2, 1)])
def test_yuv_is_averaged_and_then_converted_as_jpeg_is(library: Library, photo: Array, width: int, height: int) -> None:
    yuv = np.array(Image.fromarray(photo[150 : 150 + height, 100 : 100 + width]).convert("YCbCr"))
    yuv[: height // 4] = np.random.default_rng(0).integers(0, 256, yuv[: height // 4].shape)  # beyond RGB's range
    yuv[:, 1::2, 1:] = yuv[:, ::2, 1:]
    frame = np.stack([yuv[..., 0], yuv[:, ::2, 1:].reshape(height, width)], axis=2)
    for fit in (CROP, STRETCH):
        found, view = library.read("fomo", frame, YUV422, fit)
        small = resized(yuv, 255, view)
        to_rgb = np.array([[1, 0, 1.402], [1, -0.114 * 1.772 / 0.587, -0.299 * 1.402 / 0.587], [1, 1.772, 0]])
        assert np.abs(found - ((small - (0, 128, 128)) @ to_rgb.T).clip(0, 255)).max() < 0.502
        assert np.abs(found - np.asarray(Image.frombytes("YCbCr", (64, 48), small).convert("RGB"), int)).max() <= 2
        assert np.array_equal(library.read("v8", frame, YUV422, fit)[0], library.read("v8", yuv[..., 0], GREY, fit)[0])
    assert library.read("fomo", frame[:, 1:], YUV422, CROP)[0] is None


def test_views(library: Library, photo: Array) -> None:
    views = [library.read("fomo", photo[:200, :400], RGB888, fit)[1].tolist() for fit in (CROP, LETTERBOX, STRETCH)]
    assert views == [[66, 0, 267, 200, 0, 0, 64, 48], [0, 0, 400, 200, 0, 8, 64, 32], [0, 0, 400, 200, 0, 0, 64, 48]]
    assert np.array_equal(library.read("fomo", photo, RGB888, VIEW)[0], resized(photo, 255, VIEW))


def test_frames_are_within_a_step_of_pillow(library: Library, photo: Array) -> None:
    small = Image.fromarray(photo).resize((64, 48), Image.Resampling.BOX)
    found = library.read("fomo", photo, RGB888, STRETCH)[0]
    assert np.abs(found - np.asarray(small, int)).max() <= 1  # Pillow rounds after each axis
    grey = np.asarray(Image.fromarray(found).convert("L"), float)[..., None]
    assert np.abs(library.read("v8", photo, RGB888, STRETCH)[0] - (grey - 128.5)).max() == 0.5
    normal = ((found / 255 - (0.485, 0.456, 0.406)) / (0.229, 0.224, 0.225))[..., ::-1]
    assert np.array_equal(library.read("v5", photo, RGB888, STRETCH)[0], normal.transpose(2, 0, 1).astype(np.float32))


def test_wrong_frames_and_views_are_refused(library: Library, photo: Array) -> None:
    assert library.read("fomo", photo, RGB888, CROP, cut=1)[0] is None
    assert library.read("fomo", photo, RGB565, CROP)[0] is None
    assert library.read("fomo", photo[:0], RGB888, CROP)[0] is None
    for at, value in ((0, 321), (0, 2**32 - 1), (1, 427), (2, 0), (3, 2**32 - 10), (5, 13), (6, 65), (7, 0)):
        view = VIEW.copy()
        view[at] = value
        assert library.read("fomo", photo, RGB888, view)[0] is None, (at, value)
    assert library.read("fomo", photo, RGB888, np.array([0, 0, 640, 427, 0, 0, 1, 1], np.uint32))[0] is None


def check_boxes(found: Array, expected: list[tuple[Any, float, int]]) -> None:
    """Compare with boxes in pixels of the picture."""
    assert [(box["score"], box["label"]) for box in found] == [(score, label) for _, score, label in expected]
    sides = (np.reshape([box[0] for box in expected], (-1, 4)) - (0, 6, 0, 6)).clip(0, (64, 36, 64, 36))
    assert found["sides"] == pytest.approx(sides * 5 + (10, 20, 10, 20), abs=1e-3)


@pytest.mark.parametrize(("threshold", "room"), [(0.5, 99), (0.75, 99), (0.875, 5), (0, 99), (1, 9), (0.5, 0)])
def test_fomo_equals_scipy(library: Library, threshold: float, room: int) -> None:
    for output in np.random.default_rng(0).integers(-128, 128, (10, 12, 16, 4), np.int8):
        expected = []
        for label, scores in enumerate(np.moveaxis(output / 256 + 0.5, 2, 0)[1:]):
            groups, _ = ndimage.label(scores > threshold, np.ones((3, 3)))
            for number, (rows, columns) in enumerate(ndimage.find_objects(groups), 1):
                sides = 4 * np.array([columns.start, rows.start, columns.stop, rows.stop])
                expected.append((sides, scores[groups == number].max(), label))
        check_boxes(library.boxes("fomo", output, threshold, room), sorted(expected, key=lambda box: -box[1])[:room])


def suppressed(centres: Array, scores: Array, threshold: float) -> list[tuple[Any, float, int]]:
    sides = np.hstack([centres[:, :2] - centres[:, 2:] / 2, centres[:, :2] + centres[:, 2:] / 2])
    both = (np.minimum(sides[:, None, 2:], sides[:, 2:]) - np.maximum(sides[:, None, :2], sides[:, :2])).clip(0).prod(2)
    areas, best, labels = centres[:, 2:].prod(1), scores.max(1), scores.argmax(1)
    hides = (both > 0.45 * (areas[:, None] + areas - both)) & (labels[:, None] == labels)
    alive, kept = best > threshold, []
    for at in np.argsort(-best, kind="stable"):
        if alive[at]:
            kept.append((sides[at], best[at], labels[at]))
            alive &= ~hides[at]
    return kept


@pytest.mark.parametrize(("threshold", "room"), [(0.25, 300), (0.875, 300), (0.25, 7), (1, 5), (0.25, 0)])
def test_yolo_equals_numpy(library: Library, threshold: float, room: int) -> None:
    draw = np.random.default_rng(0)
    for _ in range(5):
        output = draw.integers(-128, 128, (7, 256), np.int8)
        reals = output.T / 256 + 0.5
        expected = suppressed(reals[:, :4] * (64, 48, 64, 48), reals[:, 4:], threshold)
        check_boxes(library.boxes("v8", output, threshold, room), expected[:room])
        output = draw.random((192, 8), np.float32) * np.array([64, 48, 64, 48, 1, 1, 1, 1], np.float32)  # in pixels
        expected = suppressed(output[:, :4], output[:, 5:] * output[:, 4:5], threshold)
        check_boxes(library.boxes("v5", output, threshold, room), expected[:room])


@pytest.mark.parametrize(
    ("picture", "output", "options", "words"),
    [
        ((1, 49, 10), (1, 4), {}, "takes float32 1x49x10; --camera needs one picture"),
        ((1, 48, 64, 1), (1, 4), {"camera": "imagenet"}, "is for three channels"),
        (
            (1, 48, 64, 3),
            (1, 4),
            {"camera": "0-1"},
            "is not a range of pixel values; write the values of black and white",
        ),
        ((1, 48, 64, 3), (1, 4), {"camera": "0.5/0"}, "is not a range of pixel values"),
        ((1, 48, 64, 3), (1, 4), {"camera": True}, "give a string"),
        ((1, 48, 64, 3), (1, 4), {"camera": None, "boxes": "fomo"}, "add --camera"),
        ((1, 48, 64, 3), (1, 4), {"stream": True}, "leave out --split and --stream"),
        ((1, 48, 64, 3), (1, 4), {"boxes": "ssd"}, "choose one of fomo, yolov5"),
        ((1, 48, 64, 3), (1, 7, 64), {"boxes": "yolov5"}, "not the layout of yolov5; it fits --boxes yolov8"),
        ((1, 96, 96, 3), (1, 567, 9), {"boxes": "yolov8"}, "it fits --boxes yolov5"),  # 9 cells at stride 32
        ((1, 96, 96, 3), (1, 12, 189), {"boxes": "yolov5"}, "it fits --boxes yolov8"),  # 3 x 4 at stride 64
        ((1, 48, 64, 3), (1, 4), {"camera": "127.5/51"}, "divide both by 255: 0.50000000/0.20000000"),
        ((1, 48, 64, 3), (1, 300, 6), {"boxes": "yolov8"}, "without NMS"),
        ((1, 48, 64, 3), (1, 6, 8, 2), {"boxes": "fomo"}, "logits, not probabilities"),
    ],
)
def test_refusals_write_nothing(picture: Any, output: Any, options: Any, words: str, tmp_path: Path) -> None:
    data = model(typed("x", picture, F32), typed("y", output, F32), "RELU")
    with pytest.raises(GossamerError, match=re.escape(words)):
        gs.export(data, out=tmp_path / "c", **{"camera": "0..1"} | options)
    assert not (tmp_path / "c").exists()


@pytest.mark.parametrize("is_transposed", [False, True])
@pytest.mark.parametrize("last", ["LOGISTIC", "RELU"])
def test_keypoints_are_not_taken_for_classes(last: str, is_transposed: bool, tmp_path: Path) -> None:
    picture, output = typed("x", (1, 48, 64, 3), F32), typed("y", (1, 12, 64), F32)
    rows, parts = typed("rows", (1, 4, 2304), F32), [typed(name, (1, 4, 64), F32) for name in ("boxes", "a", "b")]
    raw = typed("raw", (1, 4, 64), F32)
    operators = [
        Operator("RESHAPE", [picture, int32("shape", rows.shape)], [rows], ReshapeOptions(rows.shape)),
        Operator("SLICE", [rows, int32("begin", (0, 0, 0)), int32("size", raw.shape)], [raw]),
        *(Operator(kind, [raw], [part]) for kind, part in zip(("RELU", "LOGISTIC", last), parts, strict=True)),
        Operator("CONCATENATION", [*parts], [output], AxisOptions(1)),
    ]
    if is_transposed:
        joined, output = output, typed("turned", (1, 64, 12), F32)
        operators.append(Operator("TRANSPOSE", [joined, int32("order", (0, 2, 1))], [output]))
    data = write(Graph("head", operators, [picture], [output]))
    if last == "LOGISTIC":
        assert "boxes of 8 classes" in gs.export(data, out=tmp_path, camera="0..1", boxes="yolov8").report
    else:
        with pytest.raises(GossamerError, match="4 of the 8 values"):
            gs.export(data, out=tmp_path, camera="0..1", boxes="yolov8")


def test_boxes_in_pixels_that_share_int8_with_the_scores_are_refused(tmp_path: Path) -> None:
    with pytest.raises(GossamerError, match="too coarse for scores"):
        gs.export(model(BYTES, typed("y", (1, 7, 64), I8, 0.25), "RELU"), out=tmp_path, camera="0..255", boxes="yolov8")


@pytest.mark.parametrize(("values", "warns"), [("0..1", False), ("-1..1", True), ("0..255", True), ("0..0.5", True)])
def test_a_range_that_contradicts_the_quantization(values: str, warns: bool, tmp_path: Path, capsys: Any) -> None:
    gs.export(model(typed("x", (1, 8, 8, 3), I8, 1 / 255, -128), typed("y", (4,), F32)), out=tmp_path, camera=values)
    assert ("the input is quantized for 0..1" in capsys.readouterr().err) == warns


@pytest.mark.long
def test_the_headers_compile_as_cpp(library: Library) -> None:
    if not shutil.which("g++"):
        pytest.skip("no g++ here")
    warnings = ["-Wall", "-Wextra", "-Wpedantic", "-Werror"]
    subprocess.run(["g++", "-std=c++11", "-fsyntax-only", *warnings, "-xc++", library.source], check=True)


@pytest.mark.long
def test_the_example_of_the_page_compiles(tmp_path: Path) -> None:
    gs.export(outside("exporter/public/fomo_mask.tflite"), out=tmp_path, name="mask", camera="0..1", boxes="fomo")
    page = (FIRMWARE.resolve().parent / "docs/models/camera.md").read_text("utf-8")
    (tmp_path / "main.c").write_text(re.findall(r"```c\n(.*?)```", page, re.DOTALL)[0])
    flags = ["-Wall", "-Wextra", "-Werror", f"-I{FIRMWARE / 'port/pc/include'}"]
    subprocess.run(["cc", "-fsyntax-only", *flags, tmp_path / "main.c"], check=True)
