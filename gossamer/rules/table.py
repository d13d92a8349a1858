"""What the language offers: each name with its types and its C. Its Python is the function or method of that name.

A class may have 64 fields with `metric=True`, minus 2 per trainable layer. Its `kept` memory, and likewise its
`scratch`, may take 64 MiB plus 1 KiB per parameter, and at most 1 GiB. Among the 32 options, `rounds(...)` counts as 9.
SPEC.md 14 limits the steps.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final

from gossamer.rules import functions


@dataclass(frozen=True)
class Function:
    """A function: it changes nothing, so that it may stand anywhere."""

    result: str
    arguments: tuple[str, ...]
    c: str
    python: Callable[..., Any]


@dataclass(frozen=True)
class Deed:
    """A verb of the node, with the arguments of each way to call it. It writes to the array that it is given."""

    result: str
    ways: tuple[tuple[str, ...], ...]


@dataclass(frozen=True)
class Entry:
    """A method that the node calls; `may` is what it, and the helpers it calls, can do there."""

    result: str
    arguments: tuple[str, ...]
    may: frozenset[str]


FUNCTIONS: Final[dict[str, Function]] = {
    "below": Function("u32", ("u32", "u32"), "gs_rng_below", functions.below),
    "unit": Function("f32", ("u32",), "gs_rng_unit", functions.unit),
    "mul_div": Function("u32", ("u32", "u32", "u32"), "gs_rules_mul_div", functions.mul_div),
    "exp": Function("f32", ("f32",), "gs_expf", functions.exp),
    "log": Function("f32", ("f32",), "gs_logf", functions.log),
    "sqrt": Function("f32", ("f32",), "gs_sqrtf", functions.sqrt),
    "finite": Function("bool", ("f32",), "gs_is_finite", functions.finite),
    "abs": Function("f32", ("f32",), "gs_absf", abs),
}

FACTS: Final[dict[str, str]] = {
    "peers": "u32",
    "peers_max": "u32",
    "nodes": "u32",
    "round": "u32",
    "rounds": "u32",
    "parameters": "u32",
    "samples": "u32",
    "success": "f32",
    "validation_loss": "f32",
    "rate": "f32",
    "first_rate": "f32",
    "floor": "f32",
    "weight_decay": "f32",
    "node": "u32",
    "lies": "bool",
    "layers": "u32",
    "batch": "u32",
    "messages": "u32",
    "local_steps": "u32",
    "charge": "f32",
    "validated_success": "f32",
}
SETTABLE: Final = ("rate", "local_steps", "samples")
CHANGING: Final = (*SETTABLE, "validated_success")  # within a call

# The node's arrays. Those of BY_SAMPLE have a row for each sample of a batch, the others `parameters` elements.
BY_SAMPLE: Final = ("outputs", "targets", "logits", "logit_gradient")
ARRAYS: Final[dict[str, str]] = {"order": "u32"} | dict.fromkeys(
    ("w", "start", "importance", "gradient", *BY_SAMPLE), "f32"
)
WRITABLE: Final = ("w", "importance", "gradient", "targets", "logit_gradient")

_KEYS: Final = tuple(("u32",) * words for words in range(1, 7))
VERBS: Final[dict[str, Deed]] = {
    "draw": Deed("u32", (("u32",),)),
    "next": Deed("u32", ((),)),
    "choose": Deed("u32", (("u32", "u16[]"), ("u32", "u32", "u16[]"))),
    "rank": Deed("none", ((),)),
    "pack": Deed("u32", (("f32",), ("f32", "f32[]"))),
    "pack_part": Deed("u32", (("u32", "f32"), ("u32", "f32", "f32[]"))),
    "pack_units": Deed("u32", (("u32", "u32", "u32", "f32"), ("u32", "u32", "u32", "f32", "f32[]"))),
    "send": Deed("none", (("u32",), ("u32", "u32"))),
    "ask": Deed("none", (("u32", "u32"),)),
    "asked": Deed("bool", (("u32", "u32"),)),
    "normal": Deed("f32", ((),)),
    "read": Deed("f32", (("u32", "f32[]"),)),
    "sender": Deed("u32", (("u32",),)),
    "arrived": Deed("f32", (("u32",),)),
    "compute": Deed("none", ((),)),
    "backward": Deed("none", ((),)),
    "common_draw": Deed("u32", (*_KEYS, *((*key, "f32[]") for key in _KEYS))),
    "validate": Deed("f32", ((),)),
    "peer": Deed("u32", (("u32",),)),
    "layer_start": Deed("u32", (("u32",),)),
    "bias_start": Deed("u32", (("u32",),)),
    "is_batch_norm": Deed("u32", (("u32",),)),
    "layer_end": Deed("u32", (("u32",),)),
    "layer_outputs": Deed("u32", (("u32",),)),
    "message": Deed("f32[]", (("u32",),)),
    "field": Deed("f32", (("u32",),)),
    "send_all": Deed("none", ((),)),
}
PACKS: Final = ("pack", "pack_part", "pack_units")
OF_MODELS: Final = frozenset({"read", "pack_part", "pack_units"})  # With these, every message is of the model.
KEYED: Final = ("draw", "common_draw")  # They take any whole numbers, modulo 2^32.
OF_DRAWS: Final = ("below", "unit")  # So do these, as their first argument.
COSTLY: Final = ("read", "message", "compute", "backward", "validate", "common_draw")  # They may take steps.
_ANYWHERE: Final = frozenset(
    {"peer", "layer_start", "bias_start", "layer_end", "layer_outputs", "is_batch_norm", "common_draw"}
)

# Names that the first release did not have. A class may have a field, constant or method of such a name, which wins.
YIELDING: Final = _ANYWHERE | {
    *("node", "lies", "layers", "batch", "messages", "weight_decay", "gradient", *BY_SAMPLE),
    *("local_steps", "charge", "arrived", "backward", "validated_success", "message", "field", "send_all"),
    *("normal", "read", "sender", "compute", "validate", "see_gradient", "merge", "scored"),
}

# Verbs that change nothing that rules can see; the others need a statement of their own.
# `common_draw` is quiet too, unless it is given an array. `array_length` is part of a lowered `message`.
QUIET: Final = _ANYWHERE - {"common_draw"} | {"draw", "asked", "sender", "arrived", "field", "array_length"}

_DRAWS: Final = frozenset({"draw", "next", "choose", "normal"})
_SENDS: Final = frozenset({"pack", "pack_part", "send"})
_KEEPS: Final = _ANYWHERE | {"a field"}  # may write the class's own fields
_ACTS: Final = _DRAWS | _KEEPS | {"w"}
_MOVES: Final = _ACTS | {"set w", "validate", "validated_success"}
OF_TORCH: Final = {  # What that engine shows a draft, with what a node can use instead.
    "model": "use the weights `w`, and `compute` or `validate` to apply them",
    "shard": "a node shows its rules only the `outputs` and `targets` of a batch, in see_gradient",
}
_RANKS: Final = frozenset({"importance", "order", "rank", "pack_units"})
ENTRIES: Final[dict[str, Entry]] = {
    "begin_round": Entry("none", (), _MOVES | {"set rate", "set local_steps", "set samples"}),
    "see_gradient": Entry("none", (), _MOVES | {"start", "gradient", "compute", "backward", *BY_SAMPLE}),
    "see_loss": Entry("none", ("f32",), _ACTS | {"start", "set rate"}),
    "share": Entry("none", (), _MOVES | _SENDS | _RANKS | {"start", "ask"}),
    "answer": Entry("none", (), _ACTS | _SENDS | {"asked"}),
    "heard": Entry("none", ("u32", "f32"), _KEEPS),
    "message_weight": Entry("f32", ("f32",), _ANYWHERE),
    "own_weight": Entry("f32", ("f32",), _ANYWHERE),
    "merge": Entry("none", (), _MOVES | {"start", "messages", "read", "sender", "arrived", "message", "field"}),
}

# Ordinary Python that plans a class's memory; never compiled.
PLANS: Final = ("largest_part", "most_messages")
