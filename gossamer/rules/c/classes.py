"""Write classes of rules as one C file, for the firmware and for this machine (firmware/node/rules/gs_rules.h)."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Any, Final

from gossamer.rules import tree
from gossamer.rules.c.comments import class_comment, comment, field_remarks
from gossamer.rules.c.function import Function
from gossamer.rules.c.literals import C_TYPES, literal, text
from gossamer.rules.c.names import Constants, safe
from gossamer.rules.c.pairs import find_pairs
from gossamer.rules.c.temporaries import pool_bytes, tables, temporaries
from gossamer.rules.checking.writes import Writes
from gossamer.rules.declare import TYPE_NAMES, Declared
from gossamer.rules.layout import (
    HOMES,
    WIDTHS,
    arrays,
    by_peers,
    metrics,
    needs,
    option_count,
    option_places,
    scored_at,
    sets_steps_at,
    singles,
    trains_scored,
    uses,
)
from gossamer.rules.reading.classes import ReadClass
from gossamer.rules.reading.scored import scored_of
from gossamer.rules.whole.widths import with_widths


class ClassWriter:
    """Write one class; `prefix` is its role, "policy" or "schedule"."""

    def __init__(self, read: ReadClass, prefix: str, hash_: int, *, marks_lines: bool = False) -> None:
        self._read, self._prefix, self._hash = read, prefix, hash_
        self._marks_lines = marks_lines
        self._writes = Writes(read.methods)
        self._constants = Constants(prefix, option_places(read))

    def table(self) -> str:
        """Return the class's row in gs_rules."""
        prefix = self._prefix
        rows = {
            "name": text(self._read.cls.__name__),
            "hash": f"0x{self._hash:08x}u",
            "option_words": f"{option_count(self._read)}u",
            "kept_bytes": f"kept_bytes_of_{prefix}",
            "scratch_bytes": f"scratch_bytes_of_{prefix}",
        }
        if any(self._starts()):
            rows["start"] = f"start_{prefix}"
        if any(by_peers(self._read)):
            rows["forget_peers"] = f"forget_peers_of_{prefix}"
        rows |= {name: f"{prefix}_{name}" for name in self._read.entries}
        rows |= {f"{name}_writes_at": text(where) for name, where in self._writes.blamed(self._read).items()}
        rows |= {name: "true" for name, needed in needs(self._read).items() if needed}
        # A further pass through the model may move its running statistics.
        passes_again = not uses(self._read).isdisjoint(("compute", "backward"))
        if "see_gradient_writes_at" in rows and not passes_again and not self._writes.reaches_weights("see_gradient"):
            rows["only_reads_weights"] = "true"
        if "needs_targets" in rows:
            rows["write_targets"] = "gs_rules_write_targets"
        if "set samples" in uses(self._read):
            rows["lower_samples"] = "gs_rules_lower_samples"
        if where := sets_steps_at(self._read):
            rows["sets_steps_at"] = text(where)
        if (scored := scored_of(self._read.cls)) and (where := scored_at(self._read)):
            rows |= {"scored": f"{prefix}_{safe(scored)}", "scored_at": text(where)}
        if trains_scored(self._read, uses(self._read)):
            rows["trains_scored"] = "true"
        if words := metrics(self._read).values():
            rows["metrics"] = f"(const uint32_t[]){{{', '.join(f'{word}u' for word in words)}}}"
            rows["metric_count"] = f"{len(words)}u"
        return "".join(f"            .{name} = {value},\n" for name, value in rows.items())

    def parts(self) -> list[str]:
        """Return the paragraphs of the class: its docstring, constants, types and functions."""
        code = list(self._code())  # Writing the code collects the constants.
        return [class_comment(self._read), *self._constants.definitions(), *code]

    def _code(self) -> Iterator[str]:
        functions: list[str] = []
        used = {("kept", name) for name in by_peers(self._read)}
        used |= {("kept", name) for name, item in arrays(self._read, "kept").items() if item.value}
        if scored := scored_of(self._read.cls):
            used.add(("kept", scored))
        assert self._read.ranges
        methods = list(with_widths(self._read.methods, self._read.ranges))
        pairs = find_pairs(methods)
        for method in methods:
            source = self._read.sources[method.name]
            written = self._writes.of(method.name)
            own = None if self._read.methods is self._read.written else self._read.temporaries
            function = Function(
                self._prefix, method, source, self._constants, written, own, pairs, marks_lines=self._marks_lines
            )
            functions.append(function.text(method.name in self._read.entries))
            used |= function.arrays
        for home in HOMES:
            yield from struct(self._read, home, self._prefix)
            yield from self._arrays(home, used)
            yield self._bytes(home)
        yield from tables(self._read, self._prefix, used)
        yield from functions
        if any(self._starts()):
            yield self._function("start", list(self._starts()))
        if any(by_peers(self._read)):
            yield self._function(
                "forget_peers_of", [line for name in by_peers(self._read) for line in self._fill(name)]
            )

    def _arrays(self, home: str, used: set[tuple[str, str]]) -> Iterator[str]:
        """Yield a function for each array, which finds it behind those before it."""
        ahead = self._singles(home)
        remarks = field_remarks(self._read)
        for name, item in arrays(self._read, home).items():
            if (home, name) in used:
                kind = C_TYPES[TYPE_NAMES[item.type]]
                yield (
                    f"{comment(remarks.get(name, ''))}"
                    f"static inline {kind} *{self._prefix}_{safe(name)}(const gs_rules_node_t *node)\n{{\n"
                    f"    return ({kind} *)(void *)((uint8_t *)node->{home} + {' + '.join(ahead) or '0u'});\n}}\n"
                )
            ahead.append(self._room(name, item, "(size_t)"))
        if home == "scratch":
            yield from temporaries(self._read, self._prefix, used, ahead, lambda size: self._size(size, "(size_t)"))

    def _bytes(self, home: str) -> str:
        sizes = self._singles(home)
        sizes += [self._room(name, item, "(uint64_t)") for name, item in arrays(self._read, home).items()]
        if home == "scratch":
            sizes += pool_bytes(self._read, lambda size: self._size(size, "(uint64_t)")).values()
        total = " + ".join(sizes) or "0u"
        ignored = "" if "node->" in total else "    (void)node;\n"
        head = f"static uint64_t {home}_bytes_of_{self._prefix}(const gs_rules_node_t *node)"
        return f"{head}\n{{\n{ignored}    return {total};\n}}\n"

    def _singles(self, home: str) -> list[str]:
        single = singles(self._read, home)
        return [f"{4 * len(single)}u"] if single else []

    def _room(self, name: str, item: Declared, wide: str) -> str:
        width = WIDTHS[TYPE_NAMES[item.type]]
        length = self._size(self._read.sizes[name], wide)
        return f"{length} * 4u" if width == 4 else f"({length} * {width}u + 3u) / 4u * 4u"

    def _size(self, size: tree.Expr, wide: str) -> str:
        match size:
            case tree.Literal():
                return f"{wide}{literal(size)}"
            case tree.Fact(name=name):  # The memory has room for the most places that a node can have.
                return f"{wide}node->{'peers_max' if name == 'places' else name}"
            case tree.Option(name=name):
                return f"{wide}node->options[{self._constants.place(name)}]"
            case tree.Call(name="max", arguments=(first, *others)) if others:
                rest = replace(size, arguments=tuple(others)) if others[1:] else others[0]
                return f"{wide}gs_rules_larger({self._size(first, wide)}, {self._size(rest, wide)})"
            case tree.Binary(op="//", left=left, right=right):
                return f"{wide}gs_rules_quotient({self._size(left, wide)}, {self._size(right, wide)})"
            case tree.Binary(op=op, left=left, right=right):
                return f"({self._size(left, wide)} {op} {self._size(right, wide)})"
        raise AssertionError(size)

    def _starts(self) -> Iterator[str]:
        """Yield what gives kept memory, all zeros, its first values."""
        first = [name for name, item in singles(self._read, "kept").items() if item.value]
        if first:
            yield f"    kept_of_{self._prefix}_t *const kept = node->kept;"
        for name in first:
            yield f"    kept->{safe(name)} = {_value(self._read.fields[name])};"
        for name, item in arrays(self._read, "kept").items():
            if item.value:
                yield from self._fill(name)

    def _fill(self, name: str) -> Iterator[str]:
        item = self._read.fields[name]
        size = self._size(self._read.sizes[name], "")
        yield f"    for (uint32_t i = 0; i < {size}; ++i) {{"
        yield f"        {self._prefix}_{safe(name)}(node)[i] = {_value(item)};"
        yield "    }"

    def _function(self, name: str, lines: list[str]) -> str:
        return "\n".join([f"static void {name}_{self._prefix}(gs_rules_node_t *node)", "{", *lines, "}", ""])


# A file includes these only if it uses their macros.
_OPTIONAL_HEADERS: Final = {"GS_RULES_PAIRS_": "gs_rules_pairs.h", "GS_RULES_SUM_": "gs_rules_sums.h"}
# What an author writes may be needless, like x == x; that does not make it wrong.
_HEAD: Final = (
    "",
    '#pragma GCC diagnostic ignored "-Wtautological-compare"',
    '#pragma GCC diagnostic ignored "-Wtype-limits"',
    '#pragma GCC diagnostic ignored "-Wsign-compare"',  # gcc takes -1 - x for the complement of a narrower x.
    "",
)


def source(classes: dict[str, tuple[ReadClass, int]], hash_: int, *, marks_lines: bool = False) -> str:
    """Return the C of an experiment's classes, by role."""
    files = ", ".join(dict.fromkeys(read.source.file for read, _ in classes.values()))
    has_arrays = any(read.methods is not read.written for read, _ in classes.values())
    include = "#define GS_RULES_WITH_ARRAYS\n" * has_arrays + '#include "gs_rules_math.h"'
    lines = [f"/* Written by gossamer.rules from {files.replace('*/', '')}; do not edit. */", include, *_HEAD]
    table = [f"const gs_rules_t gs_rules = {{\n    .hash = 0x{hash_:08x}u,\n"]
    for role, (read, own) in classes.items():
        writer = ClassWriter(read, role, own, marks_lines=marks_lines)
        lines += writer.parts()
        table.append(f"    .{role} =\n        {{\n{writer.table()}        }},\n")
    lines[2:2] = [f'#include "{name}"' for macro, name in _OPTIONAL_HEADERS.items() if any(macro in c for c in lines)]
    return _ending_marks("\n".join([*lines, "".join([*table, "};\n"])]))


def _ending_marks(code: str) -> str:
    """Return to the C file's own lines after each function that has `#line` directives."""
    lines = []
    is_marked = False
    for line in code.split("\n"):
        lines.append(line)
        is_marked |= line.startswith("#line ")
        if is_marked and line == "}":
            lines.append(f'#line {len(lines) + 2} "rules.c"')
            is_marked = False
    return "\n".join(lines)


def struct(read: ReadClass, home: str, prefix: str) -> list[str]:
    """Return the type of a class's single "kept" or "scratch" values as a paragraph, if the class has any."""
    remarks = field_remarks(read)
    members = singles(read, home).items()
    rows = [f"{comment(remarks.get(name, ''), 1)}    {_word(item)} {safe(name)};\n" for name, item in members]
    return [f"typedef struct {{\n{''.join(rows)}}} {home}_of_{prefix}_t;\n"] if rows else []


def _word(item: Declared) -> str:
    return "float" if TYPE_NAMES[item.type] == "f32" else "uint32_t"


def _value(item: Declared) -> str:
    kind = TYPE_NAMES[item.type]
    value: Any = item.value
    at = tree.Literal("u32", 0, at=None)  # ty: ignore[invalid-argument-type]
    return literal(tree.Literal("u32" if kind == "u16" else kind, value, at=at.at))
