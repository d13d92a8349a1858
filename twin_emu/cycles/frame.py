"""Time what --camera and --boxes do around a model: reading a frame, and decoding boxes."""

from __future__ import annotations

import tempfile
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from gossamer.codegen.camera.text import Camera
from gossamer.codegen.emit import ctype, emit
from gossamer.codegen.ir import Array
from gossamer.codegen.program import Program
from gossamer.toolchain import ToolchainError
from gossamer.twin_emu.cycles.board import DEFAULT, Board
from gossamer.twin_emu.cycles.chip import link, run

_PROGRAM: Final = Path(__file__).with_name("frame.c")
_PIXEL_BYTES_MOST: Final = 3


@dataclass(frozen=True)
class Source:
    """A camera's frame, and how it is fitted into a model's input. The names are those of gs_picture.h."""

    width: int = 320
    height: int = 240
    format: str = "RGB565"
    fit: str = "CROP"

    def __str__(self) -> str:
        return f"{self.width} x {self.height} {self.format}"


@dataclass(frozen=True)
class FrameTiming:
    """The cycles around one invocation. They are counted with empty caches, as a model leaves them."""

    source: Source
    read_cycles: int
    read_cycles_from_psram: int
    boxes_cycles: int | None  # None if the model is no detector


def time_frames(
    program: Program,
    camera: Camera,
    output: Array,
    board: Board = DEFAULT,
    sources: Sequence[Source] = (Source(),),
    flags: Sequence[str] = (),
) -> list[FrameTiming]:
    """Time the camera's code of a program named `model` for each source; a detector decodes `output`.

    Raises BuildError, ToolchainError.
    """
    with tempfile.TemporaryDirectory(prefix="gossamer-") as name:
        folder = Path(name)
        job = "\n".join([*_header(program, camera, output, sources), ""])
        files = camera.files | {"model.h": emit(program)["model.h"].encode(), "frame_job.h": job.encode()}
        for file, content in files.items():
            (folder / file).write_bytes(content)
        image = link([_PROGRAM], folder / "frame.elf", include=[folder], flags=flags)
        in_ram = run(image, "step", board, cold=True)
        in_psram = run(image, "step", board, cold=True, in_psram="pixels", invocations=len(sources))
    if in_ram.written != bytes(len(sources)):
        raise ToolchainError(f"a frame was not read; the program wrote {in_ram.written[-16:]!r}", image.elf.name)
    *reads, boxes = (call.counts.cycles for call in in_ram.invocations)
    return [
        FrameTiming(source, cycles, slower.counts.cycles, boxes if camera.detector else None)
        for source, cycles, slower in zip(sources, reads, in_psram.invocations, strict=True)
    ]


def _header(program: Program, camera: Camera, output: Array, sources: Sequence[Source]) -> Iterator[str]:
    """Define what frame.c asks for."""
    picture = program.graph.inputs[0]
    yield '#include "model_camera.h"'
    yield f"#define FRAME_BYTES {max(source.width * source.height for source in sources) * _PIXEL_BYTES_MOST}u"
    yield f"#define INPUT_T {ctype(picture)}"
    yield f"#define INPUT_COUNT {picture.size}u"
    yield "typedef struct { size_t width, height; gs_pixel_format_t format; gs_fit_t fit; } source_t;"
    yield "static const source_t sources[] = {"
    yield from (f"    {{{one.width}, {one.height}, GS_{one.format}, GS_{one.fit}}}," for one in sources)
    yield "};"
    if detector := camera.detector:
        limits = "0.5f" if detector.columns else "0.25f, 0.45f"  # as in the manual's examples
        yield f"_Alignas(16) uint8_t output[] = {{{','.join(map(str, output.tobytes()))}}};"
        yield f"#define DECODE(view, boxes, room) model_boxes((const void *)output, view, {limits}, boxes, room)"
