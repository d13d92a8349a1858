"""Names and scopes: what an author's names are in C, and where each is declared."""

from __future__ import annotations

import ast
import itertools
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from gossamer.rules import tree
from gossamer.rules.tree import Piece

_TAKEN: Final = frozenset(
    """auto break case char const continue default do double else enum extern float for goto if inline int long register
    restrict return short signed sizeof static struct switch typedef union unsigned void volatile while bool true false
    asm typeof node NULL memcpy size_t ptrdiff_t offsetof""".split()
)
# Names that begin like these belong to the core, to the generated file, or to <stdint.h>.
_OURS: Final = ("gs_", "GS_", "policy_", "POLICY_", "schedule_", "SCHEDULE_", "_", "int", "uint", "INT", "UINT")


def safe(name: str) -> str:
    """Return a name that C has not taken."""
    plain = _in_ascii(name)
    if plain.startswith(_OURS):
        plain = f"my_{plain.lstrip('_')}"
    return f"{plain}_" if plain in _TAKEN else plain


def _in_ascii(name: str) -> str:
    return "".join(letter if letter.isascii() else f"u{ord(letter):x}" for letter in name)


class Constants:
    """The named numbers of one class. They become macros, so that the compiler sees the same code as without names.

    `places` has the index of each option's first word among the class's words of the image.
    """

    def __init__(self, prefix: str, places: Mapping[str, int]) -> None:
        self._prefix = prefix
        self._places = places
        self._values: dict[str, str] = {}  # The C text of each macro.
        self._place_macros: dict[str, str] = {}  # The macro of each option that is used.

    def define(self, name: str, value: str) -> str:
        """Return the macro for a name and its C value. A name that is used with two types or values gets two macros."""
        macro = f"{self._prefix}_{_in_ascii(name)}".upper()
        value = f"({value})" if value.startswith("-") else value
        while self._values.setdefault(macro, value) != value:
            macro += "_"
        return macro

    def place(self, option: str) -> str:
        """Return the macro for the index of an option in `node->options`."""
        self._place_macros[option] = self.define(f"{option}_at", str(self._places[option]))
        return self._place_macros[option]

    def definitions(self) -> list[str]:
        """Return the macros that have been used so far, as paragraphs of C."""
        lines = {macro: f"#define {macro} {value}\n" for macro, value in self._values.items()}
        places = "".join(lines.pop(self._place_macros[name]) for name in self._places if name in self._place_macros)
        paragraphs = [f"/* Where each option begins in node->options. */\n{places}"] if places else []
        return [*paragraphs, "".join(lines.values())] if lines else paragraphs


def constant_name(value: tree.Literal) -> str | None:
    """Return the name by which the author wrote a number, as in `LIMIT`, `self.LIMIT`, `math.pi` or `f32(LIMIT)`."""
    at = value.at
    match at:
        case ast.Call(func=ast.Name(id="f32") | ast.Attribute(attr="f32"), args=[converted]):
            at = converted
    match at:
        case ast.Name(id=name) | ast.Attribute(attr=name):
            return name
    return None


class Names:
    """The names of one function. Those of the node and the class come first; the author's give way."""

    def __init__(self) -> None:
        self._found: dict[str, str] = {}
        self._taken: set[str] = set()

    def take(self, key: str, name: str) -> str:
        """Return the C name of something, the same each time."""
        if key not in self._found:
            plain = first = safe(tree.stem(name))
            for number in itertools.count(2):
                if plain not in self._taken:
                    break
                plain = f"{plain}_" if name == tree.stem(name) else f"{first}{number}"
            self._taken.add(plain)
            self._found[key] = plain
        return self._found[key]


def loop_names(method: tree.Method) -> set[str]:
    """Return the names that live only within `for` loops which count them, so that C can declare them there."""
    known: set[str] = set()
    others = {name for name, _ in method.arguments}

    def visit(piece: Piece, counting: frozenset[str]) -> None:
        match piece:
            case tree.For(name=name, first=first, end=end, body=body):
                known.add(name)
                if name in counting:
                    others.add(name)
                visit(first, counting)
                visit(end, counting)
                for inner in body:
                    visit(inner, counting | {name})
                return
            case tree.Assign(target=tree.Local(name=name)):
                others.add(name)
            case tree.Local(name=name) if name not in counting:
                others.add(name)
        for part in tree.parts(piece):
            visit(part, counting)

    visit(method, frozenset())
    return known - others


def mentioned(pieces: Iterable[Piece]) -> set[str]:
    """Return the author's names in some pieces."""
    found = set()
    for piece in pieces:
        for part in tree.inside(piece):
            if isinstance(part, tree.Local | tree.For):
                found.add(part.name)
    return found


def used(piece: Piece) -> set[str]:
    """Return the names that are read for anything but their own next value."""
    if isinstance(piece, tree.Local) or (type(piece) is tree.Array and piece.home == "argument"):
        return {piece.name}
    if isinstance(piece, tree.Pointer):
        return set()
    if isinstance(piece, tree.Window):  # Its length is written only where it is passed.
        return used(piece.base) | used(piece.offset)
    found = {name for part in tree.parts(piece) for name in used(part)}
    if isinstance(piece, tree.Assign) and isinstance(piece.target, tree.Local):
        found.discard(piece.target.name)
    return found


def assigned(pieces: Iterable[Piece]) -> set[str]:
    """Return the author's names that some pieces give a value."""
    found = set()
    for piece in pieces:
        for part in tree.inside(piece):
            match part:
                case tree.Assign(target=tree.Local(name=name)) | tree.For(name=name):
                    found.add(name)
    return found


def blocks(piece: Piece) -> Sequence[tuple[Piece, ...]]:
    """Return the blocks of a statement."""
    match piece:
        case tree.If(then=then, other=other):
            return then, other
        case tree.While(body=body) | tree.For(body=body):
            return (body,)
    return ()


def homes(body: Sequence[Piece], names: set[str]) -> dict[int, set[str]]:
    """Return which names are declared ahead of which statement, by its `id`: each in the smallest block possible."""
    found: dict[int, set[str]] = {}
    inner: dict[int, set[str]] = {}
    places: dict[str, list[Piece]] = {}
    for piece in body:
        for name in mentioned([piece]) & names:
            places.setdefault(name, []).append(piece)
    for piece in body:
        by_block = [(block, mentioned(block)) for block in blocks(piece)]
        in_head = mentioned(part for part in tree.parts(piece) if isinstance(part, tree.Expr))
        for name in mentioned([piece]) & names:
            if places[name][0] is not piece:
                continue
            within = [block for block, its_names in by_block if name in its_names]
            counts = isinstance(piece, tree.For) and piece.name == name
            if len(places[name]) == 1 and len(within) == 1 and not counts and name not in in_head:
                inner.setdefault(id(within[0]), set()).add(name)
            else:
                found.setdefault(id(piece), set()).add(name)
    for piece in body:
        for block in blocks(piece):
            if id(block) in inner:
                found |= homes(block, inner[id(block)])
    return found
