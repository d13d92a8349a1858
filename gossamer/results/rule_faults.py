"""Tell whether a rule class may have computed something else than its Python up to release 0.27."""

from __future__ import annotations

import ast
from typing import Final

from gossamer.experiment import Experiment
from gossamer.experiment.idle.classes import method_of
from gossamer.rules import tree
from gossamer.rules.layout import has_places
from gossamer.rules.library import PACKAGES, POLICIES, installed_files
from gossamer.rules.operations import Form, Operation
from gossamer.rules.program import Program
from gossamer.rules.table import KEYED, PACKS, VERBS

_AT_LEAST_ONE: Final = ("nodes", "rounds", "parameters", "layers", "batch")
# The recorded labels of push_sum, relay_sum, clipped_gossip, krum and ranked_gist.py, whose texts only look affected.
_UNAFFECTED: Final = (0xC87D244B, 0x9E0AEE4C, 0x7C2F12CB, 0x26D62F0E, 0xB7389244)


def may_differ_from_python(program: Program, experiment: Experiment) -> bool:
    """Judge a class by its text and its nodes' peers. The published methods did not differ."""
    read = program.read
    if program.hash in _UNAFFECTED or (program.role == "policy" and method_of(experiment)):
        return False
    if any(map(has_places, read.sizes.values())):
        plan = experiment.plan()
        if not plan.constant or any(len(peers) < plan.peers_max for peers in plan.peers(0)):
            return True
    if program.needs.get("has_zero_gaps") or any(x.text.startswith("the old self.") for x in read.temporaries.values()):
        return True
    modules = [*POLICIES, *(module for package in PACKAGES for module in installed_files(package))]
    built_in = {f"{module.rpartition('.')[2]}.py" for module in modules}
    return any(_may_differ(method) for method in read.written if read.sources[method.name].file not in built_in)


def _may_differ(piece: tree.Piece, may_wrap: bool = False) -> bool:
    """Look for a negative weight field, and for whole numbers that may leave 32 bits where they must not wrap."""
    parts = list(tree.parts(piece))
    match piece:
        case tree.Verb(name=name, arguments=arguments) if name in PACKS:
            field = list(tree.inside(arguments[len(VERBS[name].ways[0]) - 1]))
            if any(getattr(x, "op", "") == "-" or (isinstance(x, tree.Literal) and x.value < 0) for x in field):
                return True
        case tree.Binary(op="-", left=tree.Fact(name=name), right=tree.Literal(value=1)) if name in _AT_LEAST_ONE:
            return False
        case tree.Binary(type="u32", op=op) | Operation(form=Form(element="u32"), name=op, detail=None) if op in (
            "+",
            "-",
            "*",
        ):
            is_large = any(isinstance(part, tree.Literal) and part.value >= 2**16 for part in parts)
            is_written = isinstance(piece.at, ast.BinOp | ast.AugAssign) and not isinstance(piece, tree.Wrapping)
            is_found = is_written and not may_wrap and (op == "-" or is_large)
            return is_found or any(_may_differ(part, may_wrap) for part in parts)
        case tree.Unary(op="~"):
            return True
    # These computed with signs, or take their operands modulo 2^32.
    is_slice = (
        isinstance(piece, Operation) and piece.name == "index" and {x.kind for x in piece.detail} <= {"slice", "new"}
    )
    is_safe = is_slice or getattr(piece, "name", "") in ("float", "magnitude", *KEYED)
    return any(_may_differ(part, is_safe) for part in parts)
