"""Tell whether a rule class may have computed something else than its Python in an earlier release."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from typing import Final

from gossamer.errors import GossamerError
from gossamer.experiment import Experiment
from gossamer.experiment.idle.classes import method_of
from gossamer.experiment.own_rules import TAGS, OwnRules, split, unedited
from gossamer.rules import tree
from gossamer.rules.checking.narrow import NARROW_FIX, narrow_arithmetic
from gossamer.rules.drafts.program import draft_hash
from gossamer.rules.drafts.siblings import sibling_texts
from gossamer.rules.layout import has_places
from gossamer.rules.library import PACKAGES, POLICIES, installed_files
from gossamer.rules.operations import Form, Operation
from gossamer.rules.program import Program
from gossamer.rules.reading.file import read_text
from gossamer.rules.table import KEYED, PACKS, VERBS

_AT_LEAST_ONE: Final = ("nodes", "rounds", "parameters", "layers", "batch")
# The recorded labels of push_sum, relay_sum, clipped_gossip, krum and ranked_gist.py, whose texts only look affected.
_UNAFFECTED: Final = (0xC87D244B, 0x9E0AEE4C, 0x7C2F12CB, 0x26D62F0E, 0xB7389244)
# What makes an array of another type than float32, int64 and bool, and the codes of such types.
_OTHER_TYPE: Final = re.compile(
    r"uint\d*|int(8|16|32)|u16|u32|float(16|64)|half|double|u?(byte|short|intc)|ulong|packbits|frombuffer"
)
_OTHER_CODE: Final = re.compile(r"[<>=|]?(u[1248]|i[124]|f[28])")


def may_not_have_wrapped(section: OwnRules, name: str) -> bool:
    """Tell whether releases up to 0.34 translated a class whose arithmetic numpy may wrap."""
    if section.is_only_read and _draft_texts(section, name):
        return False  # It was a draft already, and loading it would run it.
    program = unedited(section, name)
    if program is None:
        return False
    return any(one.mend.startswith(NARROW_FIX) for one in program.obstacles or narrow_arithmetic(program.read))


def may_send_other_types(policy: OwnRules) -> bool:
    """Tell by its text whether a draft may pack arrays whose type releases up to 0.34 changed."""
    try:
        parts = [n for text in _draft_texts(policy, "policy") for n in _computing(ast.parse(text))]
    except SyntaxError, ValueError:
        return False
    names = {n.attr if isinstance(n, ast.Attribute) else n.id for n in parts if isinstance(n, ast.Attribute | ast.Name)}
    texts = {n.value for n in parts if isinstance(n, ast.Constant) and isinstance(n.value, str)}
    return "pack" in names and (
        any(map(_OTHER_TYPE.fullmatch, names | texts)) or any(map(_OTHER_CODE.fullmatch, texts))
    )


def _computing(n: ast.AST) -> Iterator[ast.AST]:
    """Yield the parts of a text, without annotations, the types of declarations, and the conversion `u32(x)`."""
    yield n
    idle = [getattr(n, "annotation", None), getattr(n, "returns", None)]
    match n:
        case ast.Call(func=ast.Name(id="option" | "kept" | "scratch"), args=[ast.Name(id="u16" | "u32") as kind, *_]):
            idle.append(kind)
        case ast.Call(func=ast.Name(id="u32") as conversion):
            idle.append(conversion)
    for part in ast.iter_child_nodes(n):
        if part not in idle:
            yield from _computing(part)


def _draft_texts(section: OwnRules, name: str) -> list[str]:
    """Return the texts of a class's file and modules if its label is that of a draft. Nothing is run."""
    source = getattr(section, TAGS[name])
    file, member = split(source)
    path = (section.folder / file).resolve()
    try:
        text = section.code_copy.text if section.code_copy else read_text(path, source)
    except GossamerError:
        return []
    is_draft = (section.hash or "").startswith(f"{draft_hash(path, member, text):08x}")
    return [text, *sibling_texts(path, text).values()] if is_draft else []


def may_differ_from_python(program: Program, experiment: Experiment) -> bool:
    """Judge what releases up to 0.27 computed by the class's text and its nodes' peers. Methods were right."""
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
