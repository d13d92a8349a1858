"""Write the built-in policies as C that works on the core's own node.

An author's rules see a copy of a node's facts, and count steps and check indices. These are part of the core and are
tested with it, so they do neither: they take no more memory or time than C by hand.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import Final

from gossamer.rules import tree
from gossamer.rules.c.comments import comment, field_remarks
from gossamer.rules.c.function import ATOM
from gossamer.rules.c.literals import C_TYPES, declaration, literal
from gossamer.rules.c.names import Constants
from gossamer.rules.c.trusted import TrustedFunction
from gossamer.rules.c.trusted_arrays import lower_trusted
from gossamer.rules.declare import TYPE_NAMES
from gossamer.rules.layout import WIDTHS, arrays
from gossamer.rules.reading.classes import ReadClass

# Where a node has what rules name; facts and options that are not here are members of its config.
_VALUES: Final = {
    "peers": "node->state->peers",
    "places": "node->state->peers",
    "parameters": "node->config.model.parameters",
    "samples": "node->n_train",
    "success": "node->success",
    "weighing": "node->config.success",
    "units": "gs_units_count(&node->config.model, node->config.unit)",
}
_ARRAYS: Final = {"importance": "node->gradient", "order": "gs_rank_order(node)"}  # others: members of the node
_ELEMENTS: Final = {"send_counts": "node->peers[{}].sends", "sizes": "gs_rank_unit_size(node, {})"}
_VERBS: Final = {  # the number of what was packed is its length in bytes
    "rank": "gs_rank(node)",
    "pack": "(uint32_t)gs_segment_encode_part(node, 0u, {})",
    "pack_part": "(uint32_t)gs_segment_encode_part(node, {}, {})",
    "pack_units": "(uint32_t)gs_rank_encode(node, {}, {}, {}, {})",
    "send": "gs_segment_send(node, {}, {})",
    "ask": "gs_pull_want(node, {}, {})",
    "asked": "gs_pull_is_asked(node, {}, {})",
}
_DRAWS: Final = {"draw": "gs_rng_at(&{}, {})", "choose": "gs_rng_choose(&{}, node->state->peers, {}, {}, {})"}
_PLUS: Final = " +\n        "  # A sum of sizes has one term per line.


def policy_code(read: ReadClass, prefix: str, exported: Collection[str] = ()) -> list[str]:
    """Return the constants and functions of a policy as paragraphs of C, whose names begin with `prefix`.

    `exported` names the functions that only other files call: methods, and `bytes` for the size of the arrays.
    """
    read, constants = lower_trusted(read), Constants(prefix, {})
    functions = list(_functions(prefix, read, constants, exported))
    return [*constants.definitions(), *_memory(prefix, read, exported), *functions]


def _functions(prefix: str, read: ReadClass, constants: Constants, exported: Collection[str]) -> Iterator[str]:
    acting: set[str] = set(_VERBS)  # and the methods that use them; to the others the node is const
    for method in read.methods:
        if any(isinstance(piece, tree.Verb | tree.Helper) and piece.name in acting for piece in tree.inside(method)):
            acting.add(method.name)
        node = "gs_node_t" if method.name in acting else "const gs_node_t"
        function = _CoreFunction(prefix, method, read.sources[method.name], constants)
        yield function.text(entry=False, node=node, is_exported=method.name in exported)


def _memory(prefix: str, read: ReadClass, exported: Collection[str]) -> Iterator[str]:
    """Yield functions that find the arrays of a round in node->policy, wide ones first, and one for their bytes."""
    kinds = {name: TYPE_NAMES[item.type] for name, item in arrays(read, "scratch").items()}
    remarks = field_remarks(read)
    ahead: list[str] = []
    for name in sorted(kinds, key=lambda name: -WIDTHS[kinds[name]]):
        kind = C_TYPES[kinds[name]]
        place = _PLUS.join(["node->policy", *ahead]).replace("config->", "node->config.")
        head = f"{comment(remarks.get(name, ''))}static {kind} *{prefix}_{name}(const gs_node_t *node)"
        yield f"{head}\n{{\n    return ({kind} *)(void *)({place});\n}}\n"
        ahead.append(f"sizeof({kind}) * {_length(read.sizes[name])}")
    if ahead:
        about = comment("The bytes that the arrays of a round take in node->policy.")
        declared = declaration("size_t", f"{prefix}_bytes", is_exported="bytes" in exported)
        head = f"{about}{declared}(const gs_config_t *config)"
        yield f"{head}\n{{\n    return {_PLUS.join(ahead)};\n}}\n"


def _length(size: tree.Expr) -> str:
    match size:
        case tree.Literal():
            return literal(size)
        case tree.Fact(name="places"):
            return "(size_t)config->peers_max"
        case tree.Fact(name=name) | tree.Option(name=name):
            return f"(size_t)config->{name}"
        case tree.Binary(op=op, left=left, right=right):
            return f"({_length(left)} {op} {_length(right)})"
    raise AssertionError(size)


class _CoreFunction(TrustedFunction):
    def _write(self, value: tree.Expr, store: bool) -> tuple[str, int]:
        match value:
            case tree.Fact(name=name) | tree.Option(name=name):
                place = _VALUES.get(name, f"node->config.{name}")
                return self._once(name, f"const {C_TYPES[value.type]} {{}} = {place};"), ATOM
            case tree.Field(name=name):
                return f"node->state->{name}", ATOM
            case tree.Element(array=array, index=index) if array.name in _ELEMENTS:
                return _ELEMENTS[array.name].format(self._value(index)), ATOM
        return super()._write(value, store)

    def _array(self, array: tree.Array) -> str:
        if array.home == "scratch" or isinstance(array, tree.Window):
            return super()._array(array)
        place = _ARRAYS.get(array.name, f"node->{array.name}")
        return self._once(array.name, f"{C_TYPES[array.type[:-2]]} *const {{}} = {place};")

    def _verb(self, value: tree.Verb) -> str:
        texts = [self._value(item) for item in value.arguments]
        if value.name in _DRAWS:
            return _DRAWS[value.name].format(self._once("rng", "gs_rng_t {} = gs_policy_stream(node);"), *texts)
        return _VERBS[value.name].format(*texts)
