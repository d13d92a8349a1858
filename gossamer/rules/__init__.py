"""Write what a node does once, in Python, for the simulation and, as C, the firmware (docs/experiments/rules.md)."""

from typing import TYPE_CHECKING

from gossamer.rules.author import Rules
from gossamer.rules.declare import Array, f32, kept, option, rounds, scratch, u16, u32
from gossamer.rules.errors import RulesError, RulesFaultError, RulesProblem
from gossamer.rules.functions import below, exp, finite, log, mul_div, sqrt, unit
from gossamer.util.lazy import lazy_names

if TYPE_CHECKING:
    from gossamer.rules.class_files import as_file
    from gossamer.rules.node import Node
    from gossamer.rules.program import Option, Plan, Program, c_source, load, rules_hash
else:  # These need the compiler of rules, which a run of a built-in policy does without.
    __getattr__ = lazy_names(
        __name__, class_files="as_file", node="Node", program="Option Plan Program c_source load rules_hash"
    )

__all__ = [
    "Array",
    "Node",
    "Option",
    "Plan",
    "Program",
    "Rules",
    "RulesError",
    "RulesFaultError",
    "RulesProblem",
    "as_file",
    "below",
    "c_source",
    "exp",
    "f32",
    "finite",
    "kept",
    "load",
    "log",
    "mul_div",
    "option",
    "rounds",
    "rules_hash",
    "scratch",
    "sqrt",
    "u16",
    "u32",
    "unit",
]


def __dir__() -> list[str]:
    return sorted({*globals(), *__all__})
