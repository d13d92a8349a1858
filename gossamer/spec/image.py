"""Write and check experiment images and shards (SPEC.md 10, 11).

Data that only some images need goes into a tagged block after the test samples (SPEC.md 11). Images without the block
stay byte for byte the same, and older firmware refuses an image that has it. To add one:

1. Add a member to `Block` in `gossamer/spec/constants.py`. Its value is four letters, read as a little-endian u32.

2. Write it with `gossamer.spec.image.pack_block`, and pass it to `build_image` in `behind`. Leave it out if it holds
only defaults.

3. Read it with `gs_config_block(config, GS_BLOCK_NAME, &bytes)` in C, and from `parse_image(image).blocks` in Python.
The image's reader checks only the chain, so check the length and the values yourself. `read_task` in `gs_config.c` is
an example.
"""

from __future__ import annotations

import struct
import zlib
from collections.abc import Mapping
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer.spec.array_message import Limits
from gossamer.spec.constants import (
    CONFIG_WORDS,
    DEEP_LAYERS_MAX,
    FEATURE_BYTES,
    IMAGE_HEADER_BYTES,
    IMAGE_MAGIC,
    LAYER_WORDS,
    LAYERS_MAX,
    PROBES_MAX,
    RULES_WORDS,
    SPEC_VERSION,
    SPEC_VERSION_PLAIN,
    WIRE_VERSION,
    Block,
    FeatureType,
    Init,
    Task,
)
from gossamer.spec.errors import MalformedError
from gossamer.spec.nn import Model, faults, task_words
from gossamer.spec.settings import liar_words, listed_liars

_HEADER = struct.Struct("<IHHII")
_BLOCK = struct.Struct("<II")
_OWNER = struct.Struct("<II")  # The block OWN_START begins with a node, and the CRC of the image of all nodes.
_EMPTY_BLOCKS = {"convex": Block.CONVEX, "frames": Block.FRAMES, "statistics": Block.STATISTICS}
# These blocks hold one number, from 1 to a limit.
_COUNT_BLOCKS = {"epochs": (Block.EPOCHS, 65535), "probes": (Block.PROBES, PROBES_MAX)}
_PRIVACY = struct.Struct("<ff")
_PRIVACY_WORDS = ("privacy_noise", "privacy_clip")
# How the keys of a config begin that are not words of the image.
_AS_BLOCKS = ("task", "privacy", "arrays", *_COUNT_BLOCKS, *_EMPTY_BLOCKS, "liar_")
_NAMES = {SPEC_VERSION_PLAIN: CONFIG_WORDS, SPEC_VERSION: CONFIG_WORDS | RULES_WORDS}  # by version


def _words(spec_version: int) -> struct.Struct:
    kinds = _NAMES[spec_version].values()
    return struct.Struct("<" + "".join({"u": "I", "f": "f"}[kind] for kind in kinds))


_WORDS = {version: _words(version) for version in _NAMES}
_VERSIONS = " or ".join(map(str, _NAMES))


def further_words(layers: float) -> list[str]:
    """Name the words of the layers that `CONFIG_WORDS` has no room for. They follow all other words."""
    further = range(LAYERS_MAX, int(layers)) if layers <= DEEP_LAYERS_MAX else ()
    return [f"layer{at}_{name}" for at in further for name in LAYER_WORDS]


def image_version(config: Mapping[str, int | float]) -> int:
    """Return the spec version of an experiment's image: without rules of its own it is as it was before them."""
    return SPEC_VERSION if "rules_hash" in config else SPEC_VERSION_PLAIN


def _dtype(feature_type: int) -> np.dtype[Any]:
    return np.dtype({FeatureType.U8: "u1", FeatureType.F32: "<f4"}[FeatureType(feature_type)])


def _targets(y: NDArray[Any]) -> bytes:
    """Return classes [n], or stored targets [n, T], and zero bytes up to a multiple of 4."""
    if y.ndim == 1 and len(y) and not 0 <= y.min() <= y.max() <= 255:
        raise ValueError(f"labels from {y.min()} to {y.max()}; they are bytes, 0 to 255")
    stored = y.astype(np.uint8 if y.ndim == 1 else y.dtype.newbyteorder("<")).tobytes()
    return stored + bytes(-len(stored) % 4)


def _samples(x: NDArray[Any], y: NDArray[Any], feature_type: int) -> bytes:
    """Return the targets, then features row by row."""
    dtype = _dtype(feature_type)
    if len(x) != len(y) or x.dtype != dtype:
        raise ValueError(f"{len(x)} rows of {x.dtype} for {len(y)} labels; features must be {dtype}")
    return _targets(y) + np.ascontiguousarray(x).tobytes()


@dataclass(frozen=True)
class Image:
    """Hold what an image does: words, given parameters [G], test features [n, d0] as stored, their targets, blocks."""

    config: dict[str, int | float]
    given: NDArray[np.float32]
    test_x: NDArray[Any]
    test_y: NDArray[Any]
    blocks: dict[Block, bytes] = field(default_factory=dict)  # contents, without tag and length


def pack_block(tag: Block, contents: bytes) -> bytes:
    """Return a block of an image. Raises ValueError unless the contents are whole 32-bit words."""
    if len(contents) % 4:
        raise ValueError(f"block {tag.name} has {len(contents)} bytes; pad it to a multiple of 4")
    return _BLOCK.pack(tag, _BLOCK.size + len(contents)) + contents


def starts_block(starts: NDArray[np.float32] | None) -> bytes:
    """Return the block STARTS of each node's first weights [P, N]; nothing for None."""
    return b"" if starts is None else pack_block(Block.STARTS, starts.T.astype("<f4").tobytes())


class NodeImages:
    """Makes each node's own image from an image with the block STARTS (SPEC.md 11). Raises MalformedError."""

    def __init__(self, image: bytes) -> None:
        parsed = parse_image(image)
        blocks_at = len(image) - sum(_BLOCK.size + len(contents) for contents in parsed.blocks.values())
        others = [pack_block(tag, contents) for tag, contents in parsed.blocks.items() if tag is not Block.STARTS]
        self._header = _HEADER.unpack_from(image)
        self._common = b"".join([image[IMAGE_HEADER_BYTES:blocks_at], *others])
        self._starts = np.frombuffer(parsed.blocks[Block.STARTS], "<f4").reshape(int(parsed.config["nodes"]), -1)

    def of(self, node: int) -> bytes:
        """Return the image that holds only this node's first weights."""
        magic, spec_version, wire_version, _, crc = self._header
        body = self._common + pack_block(Block.OWN_START, _OWNER.pack(node, crc) + self._starts[node].tobytes())
        return _HEADER.pack(magic, spec_version, wire_version, IMAGE_HEADER_BYTES + len(body), zlib.crc32(body)) + body


def _is_own_start(contents: bytes, nodes: int, parameters: int) -> bool:
    if len(contents) != _OWNER.size + 4 * parameters or _OWNER.unpack_from(contents)[0] >= nodes:
        return False
    return bool(np.isfinite(np.frombuffer(contents, "<f4", offset=_OWNER.size)).all())


def _parse_blocks(chain: bytes) -> dict[Block, bytes] | None:
    """Return the contents of each block, or None if the bytes are no chain. Raises MalformedError for a wrong tag."""
    blocks: dict[Block, bytes] = {}
    while chain:
        tag, length = _BLOCK.unpack_from(chain) if len(chain) >= _BLOCK.size else (0, 0)
        if not _BLOCK.size <= length <= len(chain) or length % 4:
            return None
        if tag not in set(Block):
            raise MalformedError(f"the image has the unknown block {chain[:4]!r}; read it with a newer Gossamer")
        if tag in blocks:
            raise MalformedError(f"the image has the block {Block(tag).name} twice")
        blocks[Block(tag)], chain = chain[_BLOCK.size : length], chain[length:]
    return blocks or None


_NONE = np.zeros(0, np.float32)


def build_image(
    config: Mapping[str, int | float],
    test_x: NDArray[Any],
    test_y: NDArray[Any],
    given: NDArray[np.float32] = _NONE,
    behind: bytes = b"",
) -> bytes:
    """Return the image of an experiment, whose words are `CONFIG_WORDS` and, with an author's rules, `RULES_WORDS`.

    `test_x` is [n, d0] as stored, `test_y` the stored targets, `given` the given parameters, `behind` any number of
    blocks from `pack_block`, joined. A `task` in the config becomes the blocks TASK and TARGETS, and each of
    `convex`, `frames`, `statistics`, `epochs` and `probes` the block of that name. `privacy_noise`,
    `privacy_clip` and the optional `privacy_samples` become the block PRIVACY, and the words of
    `array_message.Limits` the block ARRAYS.
    """
    version = image_version(config)
    names, further = _NAMES[version], further_words(config.get("layers", 0))
    if wrong := {name for name in config if not name.startswith(_AS_BLOCKS)} ^ {*names, *further}:
        raise ValueError(f"words missing or unknown: {sorted(wrong)}")
    model = Model.from_words(config)
    if test_x.shape != (config["test_count"], model.input.numbers):
        raise ValueError(f"test features are {test_x.shape}, not [test_count, d_0] of the config")
    if given.shape != (model.given(Init(int(config["init"]))),) or given.dtype != np.float32:
        raise ValueError(f"given parameters are {given.dtype} {given.shape}, not those of the config")
    words = _WORDS[version].pack(*(config[name] for name in names))
    words += np.array([config[name] for name in further], "<u4").tobytes()
    behind += b"".join(pack_block(tag, b"") for name, tag in _EMPTY_BLOCKS.items() if name in config)
    for name, (tag, _) in _COUNT_BLOCKS.items():
        if name in config:
            behind += pack_block(tag, struct.pack("<I", config[name]))
    if liars := listed_liars(config):
        behind += pack_block(Block.LIARS, np.array(liars, "<u4").tobytes())
    if "privacy_noise" in config:
        samples = struct.pack("<I", config["privacy_samples"]) if "privacy_samples" in config else b""
        behind += pack_block(Block.PRIVACY, _PRIVACY.pack(*(config[name] for name in _PRIVACY_WORDS)) + samples)
    if limits := Limits.from_words(config):
        behind += pack_block(Block.ARRAYS, limits.block())
    if model.task is not Task.CLASSIFICATION:
        behind += _task_blocks(model, test_y)
        test_y = np.zeros(len(test_y), np.uint8)  # the blocks can be found without knowing the task
    body = words + given.astype("<f4").tobytes() + _samples(test_x, test_y, int(config["feature_type"]))
    body += bytes(-len(body) % 4) + behind if behind else b""
    total_bytes = IMAGE_HEADER_BYTES + len(body)
    return _HEADER.pack(IMAGE_MAGIC, version, WIRE_VERSION, total_bytes, zlib.crc32(body)) + body


def _task_blocks(model: Model, test_y: NDArray[Any]) -> bytes:
    task = model.objective
    if test_y.shape[1:] != (task.width,) or test_y.dtype != task.target_type:
        raise ValueError(f"test targets are {test_y.dtype} {test_y.shape}, not those of the task")
    described = struct.pack(f"<I{len(model.constants)}f", model.task, *model.constants)
    return pack_block(Block.TASK, described) + pack_block(Block.TARGETS, _targets(test_y))


def parse_image(image: bytes) -> Image:
    """Take an image apart; raises MalformedError."""
    if len(image) < IMAGE_HEADER_BYTES + _WORDS[SPEC_VERSION_PLAIN].size:
        raise MalformedError(f"an image of {len(image)} bytes is too short")
    magic, spec_version, wire_version, total, crc = _HEADER.unpack_from(image)
    for what, found, expected in (
        ("magic", magic, IMAGE_MAGIC),
        ("spec version", spec_version, spec_version if spec_version in _NAMES else _VERSIONS),
        ("wire version", wire_version, WIRE_VERSION),
        ("length", total, len(image)),
        ("CRC", crc, zlib.crc32(image[IMAGE_HEADER_BYTES:])),
    ):
        if found != expected:
            raise MalformedError(f"the image's {what} is {found}, not {expected}")
    words = _WORDS[spec_version]
    if len(image) < IMAGE_HEADER_BYTES + words.size:
        raise MalformedError(f"an image of {len(image)} bytes is too short")
    config = dict(zip(_NAMES[spec_version], words.unpack_from(image, IMAGE_HEADER_BYTES), strict=True))
    count, feature_type = int(config["test_count"]), int(config["feature_type"])
    if feature_type not in FEATURE_BYTES:
        raise MalformedError(f"the image's feature_type is {feature_type}, not one of {sorted(FEATURE_BYTES)}")
    further = further_words(config["layers"])
    at = IMAGE_HEADER_BYTES + words.size + 4 * len(further)
    if len(image) < at:
        raise MalformedError(f"an image of {len(image)} bytes is too short for {config['layers']} layers")
    config.update(zip(further, struct.unpack_from(f"<{len(further)}I", image, at - 4 * len(further)), strict=True))
    width, given = _sizes(config)
    labels_at = at + 4 * given
    features_at = labels_at + count + (-count % 4)
    end = features_at + count * width * FEATURE_BYTES[feature_type]
    blocks = {} if len(image) == end else _parse_blocks(image[end + -end % 4 :])
    if blocks is None:
        held = f"{given} parameters and {count} test samples of {width} features"
        raise MalformedError(f"the image does not hold {held}")
    config |= _parse_task(blocks[Block.TASK]) if Block.TASK in blocks else {}
    config |= {name: 1 for name, tag in _EMPTY_BLOCKS.items() if tag in blocks}
    for name, (tag, most) in _COUNT_BLOCKS.items():
        if tag in blocks:
            config[name] = int.from_bytes(blocks[tag], "little")
            if len(blocks[tag]) != 4 or not 1 <= config[name] <= most:
                raise MalformedError(f"the image's block {tag.name} does not hold a number from 1 to {most}")
    if Block.LIARS in blocks:
        liars = np.frombuffer(blocks[Block.LIARS], "<u4").tolist()
        if len(liars) != config["liars"] or any(a >= b for a, b in pairwise([*liars, config["nodes"]])):
            raise MalformedError("the image's block LIARS does not list its liars in ascending order")
        config |= liar_words(liars)
    if Block.PRIVACY in blocks:
        config |= _parse_privacy(blocks[Block.PRIVACY], int(config["batch"]))
    if Block.ARRAYS in blocks:
        config |= Limits.from_block(blocks[Block.ARRAYS]).words()
    model = Model.from_words(config)
    for what, _ in model.objective.misfits():
        raise MalformedError(f"the image's layers: {what}")
    if Block.STARTS in blocks:
        starts = np.frombuffer(blocks[Block.STARTS], "<f4")
        if starts.size != config["nodes"] * model.parameters or not np.isfinite(starts).all():
            raise MalformedError("the image's block STARTS does not hold finite weights for every node")
    if (own := blocks.get(Block.OWN_START)) is not None:
        if Block.STARTS in blocks or not _is_own_start(own, int(config["nodes"]), model.parameters):
            raise MalformedError("the image's block OWN_START does not hold the only first weights of one node")
    labels = np.frombuffer(image, np.uint8, count, labels_at)
    return Image(
        config,
        np.frombuffer(image, "<f4", given, at).astype(np.float32),
        np.frombuffer(image, _dtype(feature_type), count * width, features_at).reshape(count, width),
        labels if model.task is Task.CLASSIFICATION else _parse_targets(model, blocks.get(Block.TARGETS), count),
        blocks,
    )


def _parse_privacy(block: bytes, batch: int) -> dict[str, int | float]:
    if len(block) not in (_PRIVACY.size, _PRIVACY.size + 4):
        raise MalformedError("the image's block PRIVACY does not hold a noise and a bound")
    words = dict(zip(_PRIVACY_WORDS, _PRIVACY.unpack_from(block), strict=True))
    if samples := block[_PRIVACY.size :]:
        words["privacy_samples"] = int.from_bytes(samples, "little")
        if not batch <= words["privacy_samples"] <= 65535:
            raise MalformedError(f"the image's block PRIVACY does not hold a number of samples from {batch} to 65535")
    return words


def _parse_task(contents: bytes) -> dict[str, int | float]:
    number = int.from_bytes(contents[:4], "little")
    if not contents or number not in set(Task):
        raise MalformedError("the image has an unknown task; read it with a newer Gossamer")
    return task_words(Task(number), np.frombuffer(contents, "<f4", offset=4))


def _parse_targets(model: Model, contents: bytes | None, count: int) -> NDArray[Any]:
    width, dtype = model.objective.width, np.dtype(model.objective.target_type).newbyteorder("<")
    size = count * width * dtype.itemsize
    if contents is None or len(contents) != size + -size % 4:
        raise MalformedError(f"the image does not hold {width} targets for each of {count} test samples")
    return np.frombuffer(contents, dtype, count * width).reshape(count, width)


def _sizes(config: Mapping[str, int | float]) -> tuple[int, int]:
    """Return d_0 and the count of given parameters; raises MalformedError for a model that cannot be."""
    try:
        model, init = Model.from_words(config), Init(int(config["init"]))
    except ValueError as error:
        raise MalformedError(f"the image's model: {error}") from error
    for fault in faults(model.input, model.layers, task=None):  # its block is not found yet
        where = "" if fault.layer is None else f"layer{fault.layer}_"
        raise MalformedError(f"the image's {where}{fault.word}: {fault.what}")
    for name, value in model.words().items():
        if config[name] != value:  # no truth value, or the word of a layer beyond the last
            raise MalformedError(f"the image's {name}: is {config[name]}; allowed {value}")
    return model.input.numbers, model.given(init)


def shard_bytes(node: int, x: NDArray[Any], y: NDArray[Any], feature_type: int) -> bytes:
    """Return a node's shard as PROVISION carries it; x is [n, d0] and y the targets, both as stored."""
    return struct.pack("<II", node, len(x)) + _samples(x, y, feature_type)
