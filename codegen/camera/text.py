"""Write NAME_camera.h, which binds the firmware's gs_picture.h and gs_boxes.h to one model."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

import numpy as np

from gossamer.codegen import literals
from gossamer.codegen.camera.detector import Detector, detector_of
from gossamer.codegen.camera.picture import Picture, picture_of, scale_of
from gossamer.codegen.emit import ctype, decimal
from gossamer.codegen.program import Program, Target
from gossamer.native import FIRMWARE
from gossamer.util.formats import GENERATED_BANNER

_PICTURE: Final = FIRMWARE / "fleet/include/gs_picture.h"
_PICTURE_PARTS: Final = tuple(_PICTURE.with_name(name) for name in ("gs_picture_rows.h", "gs_picture_sums.h"))
_BOXES: Final = FIRMWARE / "port/model/gs_boxes.h"
_WITH_VECTORS: Final = (
    "/* ESP-IDF and Arduino name their chip. Without them, it is the ESP32-S3 that the model was exported for. */",
    "#if defined(__XTENSA__) && !defined(ESP_PLATFORM) && !defined(ARDUINO) && !defined(GS_PICTURE_VECTORS)",
    "#define GS_PICTURE_VECTORS 1",
    "#endif",
    "",
)


@dataclass(frozen=True)
class Camera:
    """Hold the files of --camera, and what to tell about them."""

    files: dict[str, bytes]
    summary: str
    warning: str | None
    detector: Detector | None = None


def camera_of(program: Program, values: str, boxes: str | None = None) -> Camera:
    """Return the C that reads frames, and with `boxes` decodes the output. Raises ModelError."""
    name = program.settings.name
    picture = picture_of(program.graph, values, program.file)
    detector = None if boxes is None else detector_of(program.graph, picture, boxes, program.file)
    parts = [_PICTURE, _BOXES] if detector else [_PICTURE]
    lines = [
        GENERATED_BANNER,
        f"   Options: --camera {values}{f' --boxes {boxes}' if boxes else ''}. There is no further file to compile. */",
        f"#ifndef {name.upper()}_CAMERA_H",
        f"#define {name.upper()}_CAMERA_H",
        "",
        *(_WITH_VECTORS if program.settings.target is Target.ESP32S3 else ()),
        *(f'#include "{header}"' for header in (parts[-1].name, f"{name}.h")),
        *_reading(name, picture),
        *(_decoding(name, picture, detector) if detector else ()),
        "",
        "#endif",
    ]
    files = {f"{name}_camera.h": "\n".join([*lines, ""]).encode()}
    files |= {path.name: path.read_bytes() for path in (*parts, *_PICTURE_PARTS)}
    colours = "grey" if len(picture.reals) == 1 else "BGR" if picture.is_bgr else "RGB"
    summary = f"frames to {picture.width} x {picture.height} {colours}"
    if detector:
        summary += f"; boxes of {detector.classes} class{'es' * (detector.classes > 1)} from {detector.places:,} "
        summary += "cells" if detector.columns else "anchors"
    return Camera(files, summary, picture.mismatch(), detector)


def _reading(name: str, picture: Picture) -> Iterator[str]:
    element, table = ctype(picture.tensor), picture.table
    members = [picture.width, picture.height, len(table), table.itemsize, "table", picture.is_planar, picture.is_bgr]
    yield ""
    yield "/* Choose which part of a frame the model sees. */"
    yield f"static inline gs_view_t {name}_view(const gs_camera_frame_t *frame, gs_fit_t fit)"
    yield "{"
    yield f"    return gs_picture_view(frame, {picture.width}, {picture.height}, fit);"
    yield "}"
    yield ""
    yield "/* Crop, resize, normalize and quantize a frame into the model's input. Returns 0, or -1, having done"
    yield "   nothing, if the frame's bytes do not fit its size and format, or the view leaves it. */"
    yield f"static inline int {name}_read_frame(const gs_camera_frame_t *frame, const gs_view_t *view, {element} *in)"
    yield "{"
    yield f"    static const {element} table[{table.size}] = {{"
    if table.dtype == np.float32:  # in decimals, which every C++ has
        yield from literals.wrapped([decimal(value) for value in table.reshape(-1)])
    else:
        yield from literals.rows(table.reshape(-1))
    yield "    };"
    yield f"    const gs_picture_t picture = {{{', '.join(str(member).lower() for member in members)}}};"
    yield "    return gs_picture_read(&picture, frame, view, in) ? 0 : -1;"
    yield "}"


def _decoding(name: str, picture: Picture, detector: Detector) -> Iterator[str]:
    scale, zero_point = scale_of(detector.tensor)
    steps = (1, detector.places) if detector.is_planar else (detector.fields, 1)
    members = [picture.width, picture.height, detector.places, detector.columns, *steps, detector.first_class]
    kinds = [detector.classes, f"GS_BOXES_{detector.tensor.dtype.name}", decimal(np.float32(scale)), zero_point]
    begin = f"static inline size_t {name}_boxes("
    yield ""
    yield f"#define {name.upper()}_CLASSES {detector.classes}u"
    yield ""
    yield "/* Write at most `room` boxes that score above `threshold`, best first, in frame pixels; return their"
    if detector.columns:
        yield "   number. Touching cells of one class make one box. */"
    else:
        yield "   number. A box is dropped if its intersection over union with a better one of its class is above"
        yield "   `most_overlap`. */"
    yield f"{begin}const {ctype(detector.tensor)} *out, const gs_view_t *view, float threshold,"
    yield f"{' ' * len(begin)}{'' if detector.columns else 'float most_overlap, '}gs_box_t *boxes, size_t room)"
    yield "{"
    yield f"    const gs_detector_t detector = {{{', '.join(map(str, [*members, *kinds]))}}};"
    if detector.columns:
        yield f"    uint16_t links[{detector.places}];"
        yield "    return gs_fomo_boxes(&detector, out, view, threshold, boxes, room, links);"
    else:
        yield "    return gs_yolo_boxes(&detector, out, view, threshold, most_overlap, boxes, room);"
    yield "}"
