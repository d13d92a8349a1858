"""Put a validation error into words: what is wrong, what is allowed, what may have been meant."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

from gossamer.util.settings import name_foreign
from gossamer.util.suggestions import allowed_names, similar_names

Key = tuple[str | int, ...]
Finding = tuple[Key, str, str | None]

_KINDS: Final = {
    "int_type": "a whole number",
    "int_from_float": "a whole number",
    "float_type": "a number",
    "string_type": "a text in quotes",
    "bool_type": "true or false",
    "tuple_type": "a list",
    "dict_type": "a table",
    "model_type": "a table",
    "model_attributes_type": "a table",
    "finite_number": "a finite number",
}
_BOUNDS: Final = {"greater_than": ("gt", ">"), "greater_than_equal": ("ge", ">="),
                  "less_than": ("lt", "<"), "less_than_equal": ("le", "<=")}  # fmt: skip
_LENGTHS: Final = {"too_short": ("min_length", "at least"), "too_long": ("max_length", "at most")}
_UNSUPPORTED: Final[dict[Key, str]] = {  # what other libraries have; a similar name here would mean something else
    ("train", "loss"): 'the loss follows from train.task, such as "regression" for the squared error',
    ("train", "epochs"): "write train.local_epochs for the passes in each round, or train.local_steps for the batches",
}
_PART_OF_EPOCH: Final = (
    "allowed a whole number; for part of an epoch, give train.local_steps instead, or keep local_epochs = 1 and let a "
    "schedule's begin_round lower self.local_steps (docs/experiments/rules.md)"
)
# Dropping the weights alone would run another algorithm, so no message about them may suggest only that.
UNWEIGHTED: Final = "links have no weights: a graph only says who sends to whom, and the policy decides the weights"
WEIGHTS_IN_RULE: Final = (
    "to mix with your own weights, write a rule that reads them from a constant table, such as "
    "MIXING[self.node, self.peer(index)] in examples/rules/base_graph.py"
)


def explain(key: Key, detail: Mapping[str, Any], tag: str | None) -> Finding:
    """Turn one pydantic error at `key` into a finding; `tag` names the key that picks a union's choice."""
    kind, given, context = detail["type"], detail["input"], detail.get("ctx", {})
    if kind in ("missing", "union_tag_not_found"):
        key = key if kind == "missing" else (*key, tag or "")
        return key, "is missing", f"add it to [{key[0]}]" if len(key) == 2 else "add it"
    if kind == "union_tag_invalid":
        return explain_choice((*key, tag or ""), context["tag"], re.findall(r"'([^']*)'", context["expected_tags"]))
    if kind == "literal_error":
        numbers = re.findall(r"\d+", context["expected"])
        return explain_choice(key, given, re.findall(r"'([^']*)'", context["expected"]) or numbers)
    if kind in ("float_type", "int_type") and isinstance(given, str) and re.fullmatch(r"-?\d+,\d+", given):
        return key, f"is {given}, with a comma", f"write {given.replace(',', '.')}"
    if key == ("train", "local_epochs") and isinstance(given, float) and given > 0 and not given.is_integer():
        return key, f"is {_shown(given)}", _PART_OF_EPOCH
    if (
        kind == "too_long"
        and key[:2] in (("topology", "links"), ("topology", "sequence"))
        and context["max_length"] == 2
    ):
        return key[:2], f"has a link of more than two entries, but {UNWEIGHTED}", WEIGHTS_IN_RULE
    if kind in _KINDS:
        return key, f"is {_shown(given)}{_with_foreign(given)}", f"allowed {_KINDS[kind]}"
    if kind in _BOUNDS:
        name, sign = _BOUNDS[kind]
        bound = context[name]
        return key, f"is {_shown(given)}", f"allowed {sign} {f'{bound:g}' if isinstance(bound, float) else bound}"
    if kind in _LENGTHS:
        name, word = _LENGTHS[kind]
        return key, f"has {context['actual_length']} entries", f"allowed {word} {context[name]}"
    if kind == "string_pattern_mismatch":
        run = "{1,32}" in context["pattern"]  # the name of a run at its broker
        allowed = "32 letters, digits, _ and -" if run else "64 letters, digits and . _ -, a letter or digit first"
        return key, f"is {_shown(given)}{_with_foreign(given)}", f"allowed up to {allowed}"
    if kind == "string_too_short":
        return key, "is empty", "write a name"
    if kind == "value_error":
        return key, f"is {_shown(given)}: {context['error']}", None
    return key, f"is {_shown(given)}: {detail['msg'].lower()}", None


def explain_unknown(
    key: Key, allowed: Sequence[str], everywhere: Sequence[str], noun: str, choices: Sequence[str] = ()
) -> Finding:
    """Report an unknown key; look for the one meant in its own table first, then in the whole file.

    `choices` are the other policies or topologies that have this key, in which case it is not misspelled.
    """
    name = str(key[-1])
    if key in _UNSUPPORTED:
        return key, f"unknown {noun}", _UNSUPPORTED[key]
    if choices:
        return key, f"unknown {noun}", f"{allowed_names(allowed, [])}; '{name}' is an option of {', '.join(choices)}"
    close = similar_names(name, allowed)
    close = close or [k for k in everywhere if k.partition(".")[2] == name.lower()][:1]
    elsewhere = {k.partition(".")[2]: k for k in everywhere}
    close = close or [elsewhere[k] for k in similar_names(name, elsewhere, 0.8)]
    return key, f"unknown {noun}{_with_foreign(name)}", allowed_names(allowed, close)


def explain_choice(key: Key, given: Any, allowed: Sequence[str]) -> Finding:
    """Report a value that is none of the allowed ones, and name the closest."""
    if given in allowed:  # a text, where they are numbers
        return key, f"is {_shown(given)}", f"write {given}, without quotes"
    close = similar_names(given, allowed, 0.5) if isinstance(given, str) else []
    return key, f"is {_shown(given)}{_with_foreign(given)}", allowed_names(allowed, close)


def _with_foreign(value: Any) -> str:
    """Point out a character because of which a wrong text may look right."""
    name = name_foreign(value) if isinstance(value, str) else None
    return f", with the character {name}" if name else ""


def _shown(value: Any) -> str:
    """Show a value as the file has it, shortened."""
    match value:
        case bool():
            return str(value).lower()
        case str():
            text = f"'{value}'"
        case tuple() | list():
            text = f"[{', '.join(map(_shown, value))}]"
        case dict():
            return "a table"
        case _:
            text = str(value)
    return text if len(text) <= 60 else f"{text[:57]}..."
