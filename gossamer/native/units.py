"""Group the firmware's sources into translation units, and choose the flags of each.

A unit parses the headers once, and lets the compiler inline across its files. Its flags do not depend on the program
that it is linked into, so the simulator, host processes and a fleet's boards share the objects.
benchmarks/first_steps.py shows what a change here costs, both to compile and to run.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import Final, NamedTuple

from gossamer.bundling import NODE, RUNTIME, node_sources, runtime_sources
from gossamer.native._compiler import NATIVE, NATIVE_NARROW
from gossamer.native.flags import (
    CHECKED,
    COUNTED_HEAP,
    FAST,
    FIRMWARE,
    FREESTANDING,
    HOSTED,
    LINE_TABLES,
    RELOCATABLE,
    SIZES_ONLY,
    WITHOUT_VECTORS,
)
from gossamer.spec.constants import FLEET_WORDS, Block, Front, LayerKind, Learner, Score, Task
from gossamer.spec.errors import MalformedError
from gossamer.spec.image import Image, parse_image
from gossamer.spec.learners import learner_class
from gossamer.spec.nn import Model
from gossamer.spec.roles import roles_of


class Group(NamedTuple):
    """Files that are compiled together. A file belongs to the group with the longest path that contains it."""

    level: str  # This replaces -O3.
    paths: tuple[str, ...]  # They are relative to firmware/.
    depends_on_lanes: bool = False  # GS_LANES changes the code, so a library of the chip's sizes cannot share it.
    unused_level: str = ""  # This is the level for an image that does not need the group; see `tuning_flags`.


class Unit(NamedTuple):
    """One call of the compiler."""

    name: str
    sources: tuple[Path, ...]
    flags: tuple[str, ...]


def _under(folder: str, names: str) -> tuple[str, ...]:
    return tuple(f"{folder}/{name}" for name in names.split())


_VECTORIZED: Final = "-O2 -ftree-vectorize -funswitch-loops"  # Gcc's -O2 alone leaves most loops scalar.
_LIGHT: Final = "-Og"  # This is for code without arithmetic. It takes a third less time to compile than -O1.
_UNOPTIMIZED: Final = "-O0 -DGS_NO_UNROLLING"
# The slowest to compile come first, so that they start first.
GROUPS: Final = {
    "node": Group(_VECTORIZED, (NODE,), depends_on_lanes=True),
    "runtime": Group(_LIGHT, (RUNTIME,)),
    "products": Group(  # The kernels that dense layers share with convolutions.
        _VECTORIZED,
        _under(
            f"{NODE}/nn/simd", "gs_conv_down.c gs_conv_lanes.c gs_conv_product.c gs_dense_sparse.c gs_interleaved.c"
        ),
        depends_on_lanes=True,
        unused_level=_UNOPTIMIZED,
    ),
    "convolutions": Group(
        _VECTORIZED,
        (
            *_under(f"{NODE}/nn", "gs_conv.c gs_depthwise.c gs_pool.c"),
            *_under(f"{NODE}/nn/simd", "gs_conv_sparse.c gs_depthwise_product.c gs_pool_lanes.c"),
        ),
        depends_on_lanes=True,
        unused_level=_UNOPTIMIZED,
    ),
    "layers": Group(
        _VECTORIZED,
        _under(f"{NODE}/nn", "gs_nn.c gs_dense.c gs_norm.c"),
        depends_on_lanes=True,
        unused_level="-O1 -DGS_NO_UNROLLING",  # Perceptrons get their first weights here, and pass through.
    ),
    "perceptrons": Group(
        _VECTORIZED,
        _under(f"{NODE}/nn", "gs_product.c simd/gs_dense_lanes.c simd/gs_masked_product.c simd/gs_perceptron_lanes.c"),
        depends_on_lanes=True,
    ),
    "extensions": Group(
        _VECTORIZED,
        (
            *_under(NODE, "rules exchange/gs_tile.c"),
            *_under(f"{NODE}/methods", "gs_hessian.c gs_liar.c gs_median_lanes.c gs_private.c gs_robust.c"),
            *(f"{NODE}/nn/tasks/gs_task_{task.name.lower()}.c" for task in Task if task is not Task.CLASSIFICATION),
        ),
        depends_on_lanes=True,
        unused_level=_UNOPTIMIZED,
    ),
    "bursts": Group(_LIGHT, (f"{RUNTIME}/learners/bursts",)),
    "sensing": Group("-O2", (f"{RUNTIME}/sensing",), unused_level=_UNOPTIMIZED),
    "examples": Group(
        _VECTORIZED,
        _under(RUNTIME, "board/gs_texts.c learners/examples/gs_discriminant.c learners/examples/gs_typed.c"),
        unused_level=_UNOPTIMIZED,
    ),
    "api": Group(_LIGHT, _under(RUNTIME, "gossamer.c updates")),  # Only these need gs_os.h.
    "configuration": Group(
        "-O1", _under(NODE, "gs_config.c gs_config_block.c gs_error.c gs_profile.c gs_roles.c nn/gs_model.c")
    ),
    "simulator": Group("-O2", ("port/native",), depends_on_lanes=True),
    # Programs replace the following, use them without the rest, or compile them with macros of their own.
    "coach": Group("-O2", _under(f"{RUNTIME}/learners/network", "gs_coach.c gs_rehearsal.c"), depends_on_lanes=True),
    "memory": Group("-O1", (f"{NODE}/gs_memory.c",), depends_on_lanes=True),
    "log": Group("-O2", (f"{RUNTIME}/store/gs_log.c",)),
    "digests": Group("-O2", _under(f"{NODE}/base", "gs_crc.c gs_sha256.c")),
}
# The levels of files that are in no group. The longest path decides, and the others keep -O3.
SINGLE_LEVELS: Final = {
    "port/pc": "-O1",
    "port/pc/digests": "-O2",
    **dict.fromkeys(_under("q8", "gs_q8_elementwise.c gs_q8_matrix.c"), "-O2 -ftree-vectorize"),
}

_UNUSED: Final = "@unused-"  # With a group's name, this is a flag that selects its `unused_level`.
FOR_PERCEPTRONS: Final = tuple(_UNUSED + name for name, group in GROUPS.items() if group.unused_level)

_CONVOLUTION_KINDS: Final = {LayerKind.CONV, LayerKind.POOL_MAX, LayerKind.POOL_AVERAGE}
_SHARING_SAMPLES: Final = {kind for kind in Learner if learner_class(kind).shares_samples}
_RUNTIME: Final = FIRMWARE / RUNTIME
# These have only short loops. After each use of 512-bit vectors, some processors lower their clock for all programs.
_NARROW: Final = (_RUNTIME, FIRMWARE / "port/pc")
_SHARED: Final = (*FREESTANDING, _RUNTIME, FIRMWARE / "port/native", FIRMWARE / "port/pc/digests")


def tuning_flags(image: bytes) -> tuple[str, ...]:
    """Return the flags with which a FAST build does not optimize the code that an image never runs.

    The build is still complete, and gives the same results for any image.
    """
    try:
        parsed, roles = parse_image(image), roles_of(image)
    except MalformedError:  # The firmware will refuse it, and say why.
        return ()
    words = parsed.config
    model = Model.from_words(words)
    # A node that only follows the lowest layers of a perceptron takes the general path too.
    is_general = not (model.is_perceptron or model.is_foreign) or any(method.lowest for _, method in roles.entries)
    is_used = {
        "convolutions": any(layer.kind in _CONVOLUTION_KINDS for layer in model.layers),
        "products": is_general,
        "layers": is_general,
        "extensions": model.task is not Task.CLASSIFICATION
        or Block.PRIVACY in parsed.blocks
        or words["score"] >= Score.SAMPLE_GRADIENT
        or any(words.get(name) for name in ("rules_hash", "robust", "liars")),
        "sensing": _word(parsed, Block.FLEET, list(FLEET_WORDS).index("front")) not in (None, Front.ROWS),
        "examples": _word(parsed, Block.LEARNER, 0) in _SHARING_SAMPLES,
    }
    return tuple(_UNUSED + name for name, uses in is_used.items() if not uses)


def _word(image: Image, block: Block, index: int) -> int | None:
    """Return a 32-bit word of a block, or None if the image lacks the block."""
    contents = image.blocks.get(block)
    return None if contents is None else int.from_bytes(contents[4 * index : 4 * index + 4], "little")


def compiler_flags(flags: Iterable[str]) -> tuple[str, ...]:
    """Drop the flags of `tuning_flags`, which no compiler knows."""
    return tuple(flag for flag in flags if not flag.startswith(_UNUSED))


@cache
def members() -> dict[str, tuple[Path, ...]]:
    """Return the files of each group."""
    found: dict[str, list[Path]] = {name: [] for name in GROUPS}
    names = {path: name for name, group in GROUPS.items() for path in group.paths}
    for source in (*node_sources(FIRMWARE), *runtime_sources(FIRMWARE), *sorted(FIRMWARE.glob("port/native/*.c"))):
        found[_by_longest_path(source, names)].append(source)
    return {name: tuple(sources) for name, sources in found.items()}


def _by_longest_path(source: Path, values: Mapping[str, str]) -> str:
    """Return the value of the longest path below firmware/ that contains a file, or "" if none does."""
    depth = len(FIRMWARE.parts)
    parts = source.parts[depth:] if source.parts[:depth] == FIRMWARE.parts else ()
    paths = ("/".join(parts[:length]) for length in range(len(parts), 0, -1))
    return next((values[path] for path in paths if path in values), "")


def units_of(sources: Sequence[Path], flags: tuple[str, ...]) -> list[Unit]:
    """Divide a build into units. Without FAST, and where the build has only part of a group, each file is one."""
    units = []
    left = dict.fromkeys(sources)
    is_fast = set(FAST) <= set(flags)
    if is_fast:
        units = list(_grouped(left.keys(), flags))
        for unit in units:
            for source in unit.sources:
                del left[source]
    for source in left:
        level = _by_longest_path(source, SINGLE_LEVELS) if is_fast else ""
        units.append(Unit(source.name, (source,), _flags_of(source, flags, level)))
    return units


def _grouped(sources: Iterable[Path], flags: tuple[str, ...]) -> Iterator[Unit]:
    wanted = set(sources)
    is_for_sizes = SIZES_ONLY[-1] in flags
    for name, group in GROUPS.items():
        level, own = group.level, flags
        if is_for_sizes and group.depends_on_lanes:
            level = _UNOPTIMIZED
        elif is_for_sizes:
            level = group.unused_level or level
            own = tuple(flag for flag in flags if flag != WITHOUT_VECTORS)
        elif _UNUSED + name in flags:
            level = group.unused_level
        files = members()[name]
        if wanted.issuperset(files):
            yield Unit(f"the unit `{name}`", files, _flags_of(files[0], own, level))
        else:
            yield from (Unit(file.name, (file,), _flags_of(file, own, level)) for file in files if file in wanted)


def _flags_of(source: Path, flags: tuple[str, ...], level: str) -> tuple[str, ...]:
    """Return the flags for the unit of a file, without those that would keep programs and libraries from sharing it."""
    is_checked = set(CHECKED) <= set(flags)
    folder = _RUNTIME if source.is_relative_to(_RUNTIME) else source.parent
    is_shared = folder in _SHARED and (is_checked or set(FAST) <= set(flags))
    flags = tuple(flag for flag in compiler_flags(flags) if flag != "-shared" and not flag.startswith(("-l", "-Wl,")))
    if source.is_relative_to(FIRMWARE):
        needed = flags.index("-g1") if is_checked else None  # Sanitizers name lines there too.
        flags = tuple(flag for at, flag in enumerate(flags) if flag not in LINE_TABLES or at == needed)
        flags = tuple(flag for flag in flags if flag not in COUNTED_HEAP)
    if level:
        flags = tuple(word for flag in flags for word in (level.split() if flag == "-O3" else (flag,)))
    if folder in _NARROW:
        flags = tuple(NATIVE_NARROW if flag == NATIVE else flag for flag in flags)
    if is_shared:
        flags = (*(flag for flag in flags if flag not in (*HOSTED, *RELOCATABLE)), *RELOCATABLE)
    return flags
