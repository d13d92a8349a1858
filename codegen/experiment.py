"""Write an experiment as C, so that one firmware image serves all its nodes: they differ in id, key and data only."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterator, Mapping
from enum import IntEnum, IntFlag
from pathlib import Path
from typing import Final

from gossamer.codegen.output import write_generated
from gossamer.job import Job
from gossamer.native import rules_text
from gossamer.native.plan import memory_plan
from gossamer.spec.constants import (
    CONFIG_WORDS,
    IMAGE_HEADER_BYTES,
    LAYERS_MAX,
    RULES_WORDS,
    SPEC_VERSION,
    SPEC_VERSION_PLAIN,
    WIRE_VERSION,
    FeatureType,
    Init,
    LayerKind,
    LossReference,
    LrPolicy,
    Optimizer,
    Padding,
    PolicyKind,
    Reduce,
    Score,
    Spread,
    Success,
    Unit,
)
from gossamer.spec.image import further_words, parse_image
from gossamer.spec.roles import roles_of
from gossamer.util.formats import GENERATED_BANNER

_NAME: Final = "experiment"
_RULES: Final = "rules.c"
_LANES: Final = 1  # of the processors this is for; the arena's size depends on it, no result does
_ROW_BYTES: Final = 24
_TEXT_BYTES: Final = 1024

_ENUMS: Final[dict[str, type[IntEnum] | type[IntFlag]]] = {
    "kind": LayerKind,
    "padding": Padding,
    "init": Init,
    "optimizer": Optimizer,
    "lr_policy": LrPolicy,
    "loss_reference": LossReference,
    "policy": PolicyKind,
    "unit": Unit,
    "score": Score,
    "reduce": Reduce,
    "spread": Spread,
    "success": Success,
    "feature_type": FeatureType,
}


def export_experiment(job: Job, folder: Path) -> list[Path]:
    """Write `experiment.c`, `.h`, `.cflags` and `.toml` into a folder, all or none; return their paths.

    An author's rules are in `rules.c` beside them.

    The C holds the image (SPEC.md 11: model, policy, every option, test set) as a constant array and starts a node on
    it; the flags leave out of the core what only other experiments need; the TOML has every default written out.
    Raises BuildError where no compiler can build the core, which says how large the arena is.
    """
    toml = job.experiment.resolved().dumps()
    front = list(_front_matter(job, toml))
    files = {
        f"{_NAME}.h": [*front, *_header(job)],
        f"{_NAME}.c": [*front, *_source(job)],
        f"{_NAME}.cflags": list(_flags(job)),
    }
    texts = {name: "\n".join(lines) + "\n" for name, lines in files.items()} | {f"{_NAME}.toml": toml}
    if (rules := rules_text(job)) is not None:
        texts[_RULES] = rules
    return write_generated(folder, {name: text.encode() for name, text in texts.items()})


def arena_bytes(image: bytes) -> int:
    """Return the bytes of arena that any node needs on a processor without vectors, as the core says."""
    roles, nodes = roles_of(image), int(parse_image(image).config["nodes"])
    one_of_each = {roles.of(node): node for node in range(nodes)}.values()
    plans = [memory_plan(image, node) for node in one_of_each]
    return max(sum(plan.values()) - plan["node"] for plan in plans)  # whose place is not in the arena


def _front_matter(job: Job, toml: str) -> Iterator[str]:
    name = job.experiment.experiment.name
    yield GENERATED_BANNER
    yield f"   Experiment: {name}, SHA-256 of {_NAME}.toml {hashlib.sha256(toml.encode()).hexdigest()}"
    yield f"   Specification {job.experiment.spec_version}, frames {WIRE_VERSION}"
    yield f"   Command: gossamer codegen {_NAME}.toml -o DIR"
    it = "it" if job.experiment.spec_version == SPEC_VERSION_PLAIN else f"it and {_RULES}"
    yield f"   Compile {it} with firmware/node (see its README) and the options in {_NAME}.cflags. */"


def _header(job: Job) -> Iterator[str]:
    head = job.experiment.experiment
    numbers = {
        "IMAGE_BYTES": len(job.image),
        "ARENA_BYTES": arena_bytes(job.image),
        "NODES": head.nodes,
        "ROUNDS": head.rounds,
        "MTU_BYTES": job.experiment.link.mtu_bytes,
        "PARAMETERS": job.experiment.network.parameters,
    }
    yield "#ifndef GS_EXPERIMENT_H"
    yield "#define GS_EXPERIMENT_H"
    yield ""
    yield '#include "gs_node.h"'
    yield '#include "gs_product.h"'
    yield ""
    yield f"#if GS_SPEC_VERSION != {SPEC_VERSION} || GS_WIRE_VERSION != {WIRE_VERSION}"
    what = f"version {SPEC_VERSION} of SPEC.md and {WIRE_VERSION} of its frames"
    yield f'#error "made for {what}: run gossamer codegen again"'
    yield "#endif"
    yield f"#if GS_LANES != {_LANES}"
    yield f'#error "the arena is worked out for GS_LANES {_LANES}: compile with the options in {_NAME}.cflags"'
    yield "#endif"
    yield ""
    width = max(map(len, numbers))
    for name, number in numbers.items():
        yield f"#define GS_EXPERIMENT_{name:<{width}} {number}u"
    yield ""
    yield "/* What all nodes have in common: 4-byte aligned, for a place in flash. */"
    yield "extern const uint8_t gs_experiment_image[GS_EXPERIMENT_IMAGE_BYTES];"
    yield ""
    yield "/* Start a node and say HELLO. The arena has GS_EXPERIMENT_ARENA_BYTES and is aligned to 8 bytes;"
    yield "   errors are those of gs_node_init. */"
    yield f"{_PROTOTYPE};"
    yield ""
    yield "#endif"


_PROTOTYPE: Final = (
    "gs_err_t gs_experiment_start(gs_node_t *node, uint16_t id, const uint8_t key[GS_KEY_BYTES],\n"
    "                             const gs_port_t *port, void *arena)"
)


def _source(job: Job) -> Iterator[str]:
    yield f'#include "{_NAME}.h"'
    yield ""
    yield "const _Alignas(8) uint8_t gs_experiment_image[GS_EXPERIMENT_IMAGE_BYTES] = {"
    yield from _image(job)
    yield "};"
    yield ""
    yield _PROTOTYPE
    yield "{"
    port = "port"
    if "rules_hash" in job.config:
        yield "    gs_port_t own = *port;"
        yield f"    own.rules = &gs_rules; /* {_RULES} */"
        port = "&own"
    yield f"    return gs_node_init(node, id, key, {port}, gs_experiment_image, GS_EXPERIMENT_IMAGE_BYTES, arena,"
    yield "                        GS_EXPERIMENT_ARENA_BYTES);"
    yield "}"


def _image(job: Job) -> Iterator[str]:
    """Write the image part by part (SPEC.md 11)."""
    words_end = IMAGE_HEADER_BYTES + 4 * len(_word_names(job.config))
    given_end = words_end + 4 * job.given.size
    labels_end = given_end + len(job.test_y) + -len(job.test_y) % 4
    yield from _rows("magic, versions, length, CRC", job.image[:IMAGE_HEADER_BYTES])
    yield from _words(job.config, job.image[IMAGE_HEADER_BYTES:words_end])
    yield from _rows(f"{job.given.size} parameters that are given", job.image[words_end:given_end])
    yield from _rows(f"labels of {len(job.test_y)} test samples", job.image[given_end:labels_end])
    yield from _rows("features of the test samples", job.image[labels_end:])


def _word_names(config: Mapping[str, int | float]) -> list[str]:
    return [*CONFIG_WORDS, *(RULES_WORDS if "rules_hash" in config else ()), *further_words(config["layers"])]


def _words(config: Mapping[str, int | float], part: bytes) -> Iterator[str]:
    """Write a word a line, with its name and value; but those of layers that are not there together."""
    layers = int(config["layers"])
    absent = b""
    for number, name in enumerate(_word_names(config)):
        word = part[4 * number : 4 * number + 4]
        layer = re.fullmatch(r"layer(\d+)_(\w+)", name)
        if layer and int(layer[1]) >= layers:
            absent += word
            continue
        if name == "init":
            yield from _rows(f"layers {layers} to {LAYERS_MAX - 1}: none", absent)
        yield f"{_bytes(word)} /* {name} = {_value(_ENUMS.get(layer[2] if layer else name), config[name])} */"


def _rows(title: str, data: bytes) -> Iterator[str]:
    if data:
        yield f"    /* {title} */"
        yield from (_bytes(data[at : at + _ROW_BYTES]) for at in range(0, len(data), _ROW_BYTES))


def _value(kind: type[IntEnum] | type[IntFlag] | None, value: int | float) -> str:
    if kind is None:
        return f"{value:.9g}" if isinstance(value, float) else str(value)
    if issubclass(kind, IntEnum) and value not in set(kind):  # a word that packs further options
        return f"{int(value):#x}"
    member = kind(int(value))
    return f"{int(value)} ({member.name})"


def _bytes(data: bytes) -> str:
    return "    " + " ".join(f"{byte}," for byte in data)


def _flags(job: Job) -> Iterator[str]:
    yield "-std=c11"
    yield "-ffp-contract=off"
    yield f"-DGS_LANES={_LANES}"
    yield f"-DGS_ONLY_POLICY=GS_POLICY_{PolicyKind(int(job.config['policy'])).name}"
    if (room := job.experiment.network.layers_room) > LAYERS_MAX:
        yield f"-DGS_LAYERS_ROOM={room}u"
    is_perceptron = job.experiment.network.is_perceptron
    if not is_perceptron or not any(method.lowest for _, method in job.roles.entries):  # else nodes take both paths
        yield f"-DGS_ONLY_PERCEPTRON={int(is_perceptron)}"
    if "rules_hash" not in job.config:
        yield "-DGS_WITHOUT_RULES"
    if "frames" not in job.config:
        yield "-DGS_WITHOUT_SLICES"
