"""Tell whether a class may have computed other values up to release 0.27, whose whole numbers wrapped at 32 bits."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from gossamer.rules import tree
from gossamer.rules.library import PACKAGES, installed_files
from gossamer.rules.operations import Operation
from gossamer.rules.reading.classes import ReadClass
from gossamer.rules.table import KEYED, OF_DRAWS, PACKS, VERBS

_AT_LEAST_ONE: Final = ("nodes", "rounds", "parameters", "layers", "batch")
_LARGE: Final = 2**16


def may_have_wrapped(read: ReadClass) -> bool:
    """Tell whether an author's method subtracts whole numbers, or multiplies one by a large constant.

    What has the same value now does not count: a result that is masked, or used as a float, a key or a slice's end.
    """
    built_in = {file.name for package in PACKAGES for file in installed_files(package).values()}
    then = read.hashed or read
    methods = (method for method in then.written if then.sources[method.name].file not in built_in)
    return any(_may_wrap(piece) for method in methods for piece in _unmasked(method))


def may_pack_negative_field(read: ReadClass) -> bool:
    """Tell whether a weight field is written with a minus sign. Receivers dropped a negative one."""
    verbs = (piece for method in read.written for piece in tree.inside(method) if isinstance(piece, tree.Verb))
    fields = (verb.arguments[len(VERBS[verb.name].ways[0]) - 1] for verb in verbs if verb.name in PACKS)
    return any(
        getattr(part, "op", "") == "-" or (isinstance(part, tree.Literal) and part.value < 0)
        for field in fields
        for part in tree.inside(field)
    )


def _unmasked(piece: tree.Piece) -> Iterator[tree.Piece]:
    parts = [*tree.parts(piece)]
    match piece:
        case (
            tree.Binary(op="&", right=tree.Literal()) | Operation(name="checked float" | "checked whole" | "magnitude")
        ):
            parts = [inner for part in parts for inner in _terms(part)]
        case tree.Call(name=name) | tree.Verb(name=name) if name in (*KEYED, *OF_DRAWS):
            parts = [*_terms(parts[0]), *parts[1:]]
        case Operation(name="index", detail=kinds) if all(kind.kind in ("slice", "new") for kind in kinds):
            parts = [inner for part in parts for inner in _terms(part)]
    yield piece
    for part in parts:
        yield from _unmasked(part)


def _terms(piece: tree.Piece) -> list[tree.Piece]:
    """Return the operands of the sums and products that a value is made of."""
    if isinstance(piece, tree.Binary) and piece.op in ("+", "-", "*", "<<", "^"):
        return [*_terms(piece.left), *_terms(piece.right)]
    return [piece]


def _may_wrap(piece: tree.Piece) -> bool:
    match piece:
        case tree.Binary(op="-", left=tree.Fact(name=name), right=tree.Literal(value=1)) if name in _AT_LEAST_ONE:
            return False
        case tree.Binary(type="u32", op=op, left=left, right=right):
            sides = [left, right]
        case Operation(name=op, operands=(left, right)) if piece.form.element == "u32":
            sides = [left, right]
        case _:
            return isinstance(piece, tree.Unary) and piece.op == "~"
    is_large = any(isinstance(side, tree.Literal) and side.value >= _LARGE for side in sides)
    return op == "-" or (op in ("*", "+") and is_large)
