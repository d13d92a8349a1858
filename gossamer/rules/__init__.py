"""Write what a node does once, in Python, for the simulation and, as C, the firmware (docs/experiments/rules.md)."""

from typing import TYPE_CHECKING

from gossamer._lazy import share_lazily
from gossamer.rules._as_file import as_file
from gossamer.rules.author import Rules
from gossamer.rules.declare import Array, f32, kept, option, rounds, scratch, u16, u32
from gossamer.rules.errors import RulesError, RulesFaultError, RulesProblem
from gossamer.rules.functions import below, exp, finite, log, mul_div, sqrt, unit
from gossamer.rules.node import Node
from gossamer.rules.program import Option, Plan, Program, c_source, load, rules_hash

if TYPE_CHECKING:  # shared with Gossamer's other packages; not supported API
    from gossamer.rules._c.built_in import gist_file, policies_file, schedule_file
    from gossamer.rules._checking.option_readers import option_readers
    from gossamer.rules._layout import option_count
    from gossamer.rules._scores import SCORES, ScoreSource, ScoreTerm, score_named, score_of
    from gossamer.rules._sharing import (
        DPSGD,
        ONE,
        POLICIES,
        Choco,
        Epidemic,
        FedAvg,
        Gist,
        GossipFL,
        Local,
        Memory,
        Policy,
        Round,
        SegmentedGossip,
        TopK,
        fresh_memory,
        sharpen,
    )

share_lazily(globals())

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
