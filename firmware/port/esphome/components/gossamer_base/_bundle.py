"""Read a model that `gossamer models esphome` exported; gossamer/extras/esphome.py describes the file."""

from __future__ import annotations

import json
import logging
import math
import zipfile
import zlib
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import esphome.codegen as cg
import esphome.config_validation as cv
import esphome.final_validate as fv
from esphome.components import esp32
from esphome.core import CORE

from ._sources import FIRMWARE, add_sources

_FORMAT: Final = 3
_TEXT_ENCODER: Final = "model.text"
_EXPORT: Final = "export it with `gossamer models esphome MODEL -o FILE.zip`"
_UPDATE: Final = "comes from a newer Gossamer; update the component with `refresh: 0s` under external_components"
_SIDE_MIN: Final = 8  # of a picture; [1, 128, 6, 1] is a window of six sensors
# Estimates for ESPHome with Wi-Fi and its API: the static RAM that it leaves, and the flash that it takes.
_FREE_RAM_BYTES: Final = {"ESP32S3": 200_000, "ESP32": 90_000}
_FREE_RAM_BYTES_ELSEWHERE: Final = 120_000
_BLOCK_BYTES: Final = 180_000  # of that in one piece: BLOCK_BYTES_WITH_WIFI of gossamer/experiment/free_memory.py
_PROGRAM_BYTES, _OTHER_PARTITIONS_BYTES = 1_100_000, 0x80000


@dataclass(frozen=True)
class Encoding:
    """How an input or output holds real numbers: real = (element - zero_point) * scale."""

    type: str  # It is int8, int16 or float32.
    scales: tuple[float, ...]  # There is one for all elements, or one for each channel.
    zero_points: tuple[int, ...]
    stride: int = 1  # This many elements in a row belong to one channel.

    @classmethod
    def of(cls, end: dict[str, Any]) -> Encoding:
        """Read the description of an input or output."""
        if "type" not in end:
            return cls("int8", (end["scale"],), (end["zero_point"],))
        return cls(end["type"], tuple(end["scales"]), tuple(end["zero_points"]), end["stride"])

    @property
    def is_plain(self) -> bool:
        """Tell whether the elements are int8 with one scale."""
        return self.type == "int8" and len(self.scales) == 1


@dataclass(frozen=True)
class Bundle:
    """Hold an exported model, with its C for the board that is being configured."""

    name: str  # as the configuration has it
    tflite: bytes
    shape: tuple[int, ...]  # of the input
    outputs: int
    input_quantization: tuple[float, int]  # scale and zero point
    output_quantization: tuple[float, int]
    scaling: tuple[list[float], list[float]] | None  # mean and gain of the outputs as features
    files: dict[str, bytes]
    kernels: tuple[Path, ...]
    ram_bytes: int
    flash_bytes: int
    speech: tuple[int, float] | None = None  # of a speech model that states them: outputs to average, and its limit
    text_encoder: bytes | None = None  # The file with which a speech model's commands can be typed.
    encodings: tuple[Encoding, ...] = ()  # Those of the input and the output.
    has_probabilities: bool = False  # The model ends in a softmax or a sigmoid.

    @property
    def crc(self) -> int:
        """Return the CRC-32 of the .tflite file."""
        return zlib.crc32(self.tflite)

    @property
    def inputs(self) -> int:
        """Count the numbers of the input."""
        return math.prod(self.shape)

    @property
    def picture(self) -> tuple[int, ...] | None:
        """Return the height, width and colours of the input, if it is a picture."""
        is_picture = len(self.shape) == 4 and self.shape[3] in (1, 3) and min(self.shape[1:3]) >= _SIDE_MIN
        return self.shape[1:] if is_picture else None


def read_bundle(name: str, built_in: Path | None = None, *, is_backbone: bool = True) -> Bundle:
    """Read the file that a configuration names, or the `built_in` one that has this name. Raises cv.Invalid."""
    is_s3 = CORE.is_esp32 and esp32.get_esp32_variant() == "ESP32S3"
    try:
        with zipfile.ZipFile(built_in or CORE.relative_config_path(name)) as archive:
            about = json.loads(archive.read("model.json"))
            if about["format"] > _FORMAT:
                raise cv.Invalid(f"{name} {_UPDATE}")
            bundle = _bundle(name, archive, about, "esp32s3" if is_s3 else "portable")
    except OSError as error:
        raise cv.Invalid(f"{name} cannot be read ({error.strerror}); {_EXPORT}, beside this file") from None
    except (zipfile.BadZipFile, zlib.error, KeyError, TypeError, ValueError):
        raise cv.Invalid(f"{name} is not an exported model, or is damaged; {_EXPORT}") from None
    if not all(path.is_file() for path in bundle.kernels):
        raise cv.Invalid(f"{name} {_UPDATE}")
    if is_backbone and not all(encoding.is_plain for encoding in bundle.encodings):
        what = f"{name} can only run in `gossamer_model:`, because a backbone needs int8 with one scale at both ends"
        raise cv.Invalid(f"{what}; quantize it with `gossamer fleet backbone`")
    return bundle


def _bundle(name: str, archive: zipfile.ZipFile, about: dict[str, Any], target: str) -> Bundle:
    code, scaling, speech = about["targets"][target], about.get("scaling"), about.get("speech")
    first, last = Encoding.of(about["input"]), Encoding.of(about["output"])
    return Bundle(
        name,
        archive.read("model.tflite"),
        tuple(about["input"]["shape"]),
        math.prod(about["output"]["shape"]),
        (first.scales[0], first.zero_points[0]),
        (last.scales[0], last.zero_points[0]),
        (scaling["mean"], scaling["gain"]) if scaling else None,
        {Path(file).name: archive.read(f"{target}/{file}") for file in code["files"]},
        tuple(FIRMWARE / Path(file).parent.name / Path(file).name for file in code["kernels"]),
        code["ram_bytes"],
        code["flash_bytes"],
        (speech["pooled"], speech["unknown_below"]) if speech else None,
        archive.read(_TEXT_ENCODER) if _TEXT_ENCODER in archive.namelist() else None,
        (first, last),
        about.get("probabilities", last == Encoding("int8", (1 / 256,), (-128,))),
    )


def check_fit(bundle: Bundle | None, heap_bytes: int = 0, partition_bytes: int = 0) -> None:
    """Raise cv.Invalid if a block does not fit the chip beside those before it. PSRAM can take the `heap_bytes`."""
    if CORE.is_host:
        return
    config = fv.full_config.get()
    free = _FREE_RAM_BYTES.get(esp32.get_esp32_variant(), _FREE_RAM_BYTES_ELSEWHERE)
    blocks = CORE.data.setdefault("gossamer_needs", [])
    blocks.append((bundle, heap_bytes, partition_bytes))
    bundles, heaps, partitions = zip(*blocks, strict=True)
    heap_bytes, partition_bytes = sum(heaps), sum(partitions)
    static_bytes = sum(model.ram_bytes for model in bundles if model)
    flash_bytes = sum({model.crc: model.flash_bytes for model in bundles if model}.values())  # blocks share weights
    if bundle and static_bytes > free:
        who = "The model needs" if static_bytes == bundle.ram_bytes else "Together, the models need"
        what = f"{who} {static_bytes:,} bytes of internal RAM, but ESPHome leaves about {free:,}"
        raise cv.Invalid(f"{what}; export it with --ram-limit, or choose a smaller one")
    if static_bytes + heap_bytes > free and "psram" not in config:
        what = f"This needs about {static_bytes + heap_bytes:,} bytes of RAM, but ESPHome leaves about {free:,}"
        raise cv.Invalid(f"{what}; lower `keep`, or add `psram:`")
    if (inside := static_bytes + heap_bytes * ("psram" not in config)) > _BLOCK_BYTES:
        logging.getLogger(__name__).warning(
            "Gossamer needs about %s bytes of internal RAM, and only about %s are free in one piece; %s",
            f"{inside:,}",
            f"{_BLOCK_BYTES:,}",
            "choose a smaller model" if static_bytes > _BLOCK_BYTES else "lower `keep`, or add `psram:`",
        )
    size = config["esp32"]["flash_size"]
    app_bytes = (int(size.removesuffix("MB")) * 2**20 - _OTHER_PARTITIONS_BYTES - partition_bytes) // 2
    if (needed := _PROGRAM_BYTES + flash_bytes) > app_bytes and "partitions" not in config["esp32"]:
        what = f"The firmware will have about {needed:,} bytes, but {size} of flash leave {app_bytes:,} for it"
        raise cv.Invalid(f"{what}; set esp32.flash_size to your module's size, or choose a smaller model")


def backbone_to_code(bundle: Bundle, symbol: str) -> cg.RawExpression:
    """Add a model's C, and return a pointer to its `gs_backbone_t`. Each `symbol` gets an arena of its own."""
    files = dict(bundle.files)
    files[f"{symbol}.c"] = f"#define gs_backbone {symbol}\n".encode() + files.pop("backbone.c")
    add_sources(bundle.kernels, files)
    cg.add_global(cg.RawStatement(f'extern "C" const gs_backbone_t {symbol};'))
    return cg.RawExpression(f"&{symbol}")
