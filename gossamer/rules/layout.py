"""Where a class's options and memory lie (SPEC.md 14.4)."""

from __future__ import annotations

import struct
from collections.abc import Collection, Iterator, Mapping
from typing import Any, Final, TypeGuard

import numpy as np

from gossamer.rules import tree
from gossamer.rules.checking.sends import sends_to_all, sparse_packs
from gossamer.rules.declare import ROUNDS_MAX, TYPE_NAMES, Declared
from gossamer.rules.reading.classes import ReadClass
from gossamer.rules.reading.scored import scored_of
from gossamer.rules.reading.texts import problem_at
from gossamer.rules.table import BY_SAMPLE, PACKS
from gossamer.rules.whole.ranges import carried_place
from gossamer.spec.array_message import Bound
from gossamer.spec.constants import Element

WIDTHS: Final = {"u16": 2, "u32": 4, "i32": 4, "i64": 8, "f32": 4, "bool": 1}
HOMES: Final = ("kept", "scratch")
_WORD_MAX: Final = 2**32 - 1
_PACKED: Final = tree.Array | tree.Carried


def option_places(read: ReadClass) -> dict[str, int]:
    """Return the first word of each option: one word each, `rounds` a count and 8 words."""
    places, place = {}, 0
    for name, declared in read.fields.items():
        if declared.home == "option":
            places[name] = place
            place += 1 if declared.size is None else 1 + ROUNDS_MAX
    return places


def option_count(read: ReadClass) -> int:
    """Return how many words the options take."""
    return sum(1 if item.size is None else 1 + ROUNDS_MAX for item in read.fields.values() if item.home == "option")


def option_words(read: ReadClass, values: Mapping[str, Any]) -> tuple[int, ...]:
    """Return the options as words of the image."""
    words: list[int] = []
    for name, declared in read.fields.items():
        if declared.home != "option":
            continue
        value = values[name]
        if declared.size is not None:
            words += [len(value), *value, *[0] * (ROUNDS_MAX - len(value))]
        elif declared.type is np.float32:
            words.append(struct.unpack("<I", struct.pack("<f", value))[0])
        else:
            words.append(int(value) % 2**32)
    return tuple(words)


def singles(read: ReadClass, home: str) -> dict[str, Declared]:
    """Return a home's single values: they lie first, four bytes each."""
    return {name: item for name, item in read.fields.items() if item.home == home and item.size is None}


def arrays(read: ReadClass, home: str) -> dict[str, Declared]:
    """Return a home's arrays: they follow, each filled up to a multiple of four bytes."""
    return {name: item for name, item in read.fields.items() if item.home == home and item.size is not None}


def home_bytes(read: ReadClass, home: str, known: Mapping[str, int]) -> int:
    """Return how many bytes a home takes; `known` are the options and facts that sizes name."""
    widths = [
        (count(read.sizes[name], known), WIDTHS[TYPE_NAMES[item.type]]) for name, item in arrays(read, home).items()
    ]
    return 4 * len(singles(read, home)) + sum((length * width + 3) // 4 * 4 for length, width in widths)


def temporary_bytes(read: ReadClass, known: Mapping[str, int]) -> int:
    """Return how many bytes the temporary arrays take, behind the scratch arrays."""
    return sum((count(size, known) * WIDTHS[element] + 3) // 4 * 4 for element, size in read.pools.items())


def message_bounds(read: ReadClass, known: Mapping[str, int]) -> Iterator[Bound]:
    """Yield a bound for each array of a class's messages, unless they are all of the model."""
    for position, (form, sent) in enumerate(zip(read.contents or (), read.sent, strict=False)):
        assert read.ranges
        most = [min(count(length, known), _WORD_MAX) for length in sent.lengths]
        axes = [(length if is_fixed else 0, length) for length, is_fixed in zip(most, sent.are_fixed, strict=True)]
        rows, columns, *_ = *axes, (0, 0), (0, 0)
        element = {"f32": Element.FLOAT, "u32": Element.WHOLE, "bool": Element.BOOL}[form.element]
        low, high = read.ranges.stored(carried_place(position)) if element is Element.WHOLE else (0, 1)
        yield Bound(element, form.rank, min(count(sent.size, known), _WORD_MAX), *rows, *columns, low, high)


def uses(read: ReadClass) -> frozenset[str]:
    """Return the node's facts, arrays and verbs that a class names, and also "own values" and "set samples"."""
    found = set()
    for piece in (piece for method in read.methods for piece in tree.inside(method)):
        if isinstance(piece, tree.Fact | tree.Verb) or (isinstance(piece, tree.Array) and piece.home == "node"):
            found.add(piece.name)
        if isinstance(piece, tree.Verb) and piece.name in PACKS and isinstance(piece.arguments[-1], _PACKED):
            found.add("own values")
        if _sets_samples(piece):
            found.add("set samples")
    return frozenset(found)


def needs(read: ReadClass) -> dict[str, bool]:
    """Return what the core has to do for a class, by the members of gs_rules_class_t that say so."""
    used = uses(read)
    return needs_of(used, read.entries, sends_to_all(read.methods)) | {
        "fills_gaps": "message" in used,
        "has_zero_gaps": "message" in used and any(is_own for *_, is_own in sparse_packs(read.methods)),
    }


def needs_of(used: frozenset[str], entries: Collection[str], to_all: bool) -> dict[str, bool]:
    """Return those that follow from the names that a class uses, and the methods that it defines."""
    return {
        "needs_senders": "sender" in used,
        "needs_targets": not used.isdisjoint((*BY_SAMPLE, "backward")),
        "needs_logits": "logits" in used,
        "needs_logit_gradient": not used.isdisjoint(("logit_gradient", "backward")),
        "needs_start": "start" in used and "merge" in entries,
        "tells_lies": "lies" in used,
        "sends_to_all": to_all,
    }


def sets_steps_at(read: ReadClass) -> str | None:
    """Return file and line where a class sets `local_steps`, or those of `begin_round` if there are several."""
    places = {
        f"{read.sources[method.name].file}:{getattr(piece.at, 'lineno', 0)}"
        for method in read.methods
        for piece in tree.inside(method)
        if isinstance(piece, tree.Assign) and isinstance(piece.target, tree.Fact) and piece.target.name == "local_steps"
    }
    if len(places) > 1:
        return f"{read.sources['begin_round'].file}:{read.authors['begin_round'].function.lineno}"
    return places.pop() if places else None


def scored_at(read: ReadClass) -> str | None:
    """Return file and line where a class names its scored array, if it has one."""
    if scored_of(read.cls) is None:
        return None
    place = problem_at(read.texts, "scored", "", "")
    return f"{place.file}:{place.line}"


def trains_scored(read: ReadClass, used: frozenset[str]) -> bool:
    """Tell whether a class has a scored array and computes further gradients, as for training a second model."""
    return scored_of(read.cls) is not None and not used.isdisjoint(("compute", "backward"))


def may_empty_shard(read: ReadClass) -> bool:
    """Tell whether a class sets `samples` to a value whose text does not show that it is at least 1."""

    def is_positive(value: tree.Expr) -> bool:
        match value:
            case tree.Literal():
                return bool(value.value)
            case tree.Binary(op="+", left=left, right=right):
                return is_positive(left) or is_positive(right)
            case tree.Call(name="max", arguments=arguments):
                return any(map(is_positive, arguments))
        return False

    pieces = (piece for method in read.methods for piece in tree.inside(method))
    return any(_sets_samples(piece) and not is_positive(piece.value) for piece in pieces)


def _sets_samples(piece: tree.Piece) -> TypeGuard[tree.Assign]:
    return isinstance(piece, tree.Assign) and isinstance(piece.target, tree.Fact) and piece.target.name == "samples"


def metrics(read: ReadClass) -> dict[str, int]:
    """Return the kept fields that are metrics, each with the number of its word."""
    return {name: word for word, (name, item) in enumerate(singles(read, "kept").items()) if item.metric}


def count(size: tree.Expr, known: Mapping[str, int]) -> int:
    """Work out the size of an array."""
    match size:
        case tree.Literal(value=value):
            return int(value)
        case tree.Fact(name="places"):  # Memory is planned for the node with the most.
            return int(known["peers_max"])
        case tree.Option(name=name) | tree.Fact(name=name):
            return int(known[name])
        case tree.Binary(op=op, left=left, right=right):
            a, b = count(left, known), count(right, known)
            return a + b if op == "+" else a * b if op == "*" else b and a // b
        case tree.Call(name="max", arguments=arguments):
            return max(count(argument, known) for argument in arguments)
    raise AssertionError(size)


def by_peers(read: ReadClass) -> Iterator[str]:
    """Yield the kept arrays that start anew when the list of peers changes."""
    return (name for name in arrays(read, "kept") if has_places(read.sizes[name]))


def has_places(size: tree.Expr) -> bool:
    """Tell whether a size names "peers", which is the fact `places` in the tree."""
    return any(isinstance(part, tree.Fact) and part.name == "places" for part in tree.inside(size))
