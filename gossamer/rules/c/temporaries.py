"""Write the C that finds a class's temporary arrays, and its constant tables."""

from __future__ import annotations

import textwrap
from collections.abc import Callable, Iterator, Sequence

from gossamer.rules import tree
from gossamer.rules.c.comments import comment
from gossamer.rules.c.literals import ELEMENT_TYPES, accessor, literal
from gossamer.rules.layout import WIDTHS
from gossamer.rules.reading.classes import ReadClass

SizeWriter = Callable[[tree.Expr], str]


def pool_bytes(read: ReadClass, size: SizeWriter) -> dict[str, str]:
    """Return the bytes of the temporaries of each type. They follow the class's scratch arrays in this order."""
    return {
        element: f"{size(count)} * {WIDTHS[element]}u" if element != "bool" else f"({size(count)} + 3u) / 4u * 4u"
        for element, count in read.pools.items()
    }


def temporaries(
    read: ReadClass, prefix: str, used: set[tuple[str, str]], ahead: Sequence[str], size: SizeWriter
) -> Iterator[str]:
    """Yield a function for each temporary that is used. `ahead` are the bytes before the first pool."""
    pools = pool_bytes(read, size)
    for name, one in read.temporaries.items():
        if ("temporary", name) in used:
            kind, before = ELEMENT_TYPES[one.element], list(pools.values())[: list(pools).index(one.element)]
            pool = f"({kind} *)(void *)((uint8_t *)node->scratch + {' + '.join([*ahead, *before]) or '0u'})"
            yield (
                f"{comment(f'{one.file}:{one.line}: {one.text}')}"
                f"static inline {kind} *{accessor(prefix, 'temporary', name)}(const gs_rules_node_t *node)\n{{\n"
                f"    return {pool} + {size(one.offset)};\n}}\n"
            )


def tables(read: ReadClass, prefix: str, used: set[tuple[str, str]]) -> Iterator[str]:
    """Yield the tables that are used. They are constant, so a board keeps them in flash."""
    for name, values in read.tables.items():
        if ("table", name) in used:
            assert read.ranges
            element = {"f": "f32", "b": "bool"}.get(values.dtype.kind) or read.ranges.storage(("table", name))
            texts = ", ".join(_initializer(element, value) for value in values.ravel().tolist())
            lines = textwrap.fill(texts, 120, initial_indent="    ", subsequent_indent="    ", break_on_hyphens=False)
            declared = f"{ELEMENT_TYPES[element]} {accessor(prefix, 'table', name)}[{values.size}]"
            yield f"static const {declared} = {{\n{lines}}};\n"


def _initializer(element: str, value: float) -> str:
    """Write a number as a constant expression."""
    special = {"inf": "__builtin_inff()", "-inf": "-__builtin_inff()", "nan": '__builtin_nanf("")'}
    return special.get(str(value)) or literal(tree.Literal(element, value, at=None))  # ty: ignore[invalid-argument-type]
