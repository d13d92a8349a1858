"""Find what the language allows but an author rarely means: text that has no effect."""

from __future__ import annotations

import ast
from collections.abc import Iterator

from gossamer.rules import tree
from gossamer.rules.checking.writes import Writes
from gossamer.rules.errors import RulesProblem
from gossamer.rules.library import is_in_library
from gossamer.rules.reading.classes import ReadClass
from gossamer.rules.reading.texts import called_names
from gossamer.rules.table import ENTRIES, PLANS


def warnings_of(read: ReadClass) -> list[RulesProblem]:
    """Return the warnings about a class, in the order of its lines."""
    finders = (
        _uncalled,
        _weights_beside_merge,
        _parts_for_numbers,
        _success_after_validate,
        _mixed_keys,
    )
    return sorted({problem for find in finders for problem in find(read)})


def _uncalled(read: ReadClass) -> Iterator[RulesProblem]:
    """Yield the methods that neither the node nor another method calls; an overridden method counts as a caller."""
    # A built-in parent may offer helpers that a class does not need.
    texts = [text for text in read.texts if not is_in_library(text.scope.get("__name__", ""))]
    methods = [(text, n) for text in texts for n in text.node.body if isinstance(n, ast.FunctionDef)]
    entries = [name for name in ENTRIES if name not in read.helpers]
    called = {*entries, *PLANS, *read.authors, *called_names(read.texts)}
    # The Python form renames the calls of helpers that are typed by their arguments, so these are found by their lines.
    reached = {(author.file, author.function.lineno) for author in read.authors.values()}
    for text, method in methods:
        if method.name not in called and not method.name.startswith("__") and (text.file, method.lineno) not in reached:
            what = f"nothing calls `{method.name}`, so it is not checked and has no effect"
            yield text.source.problem(method.lineno, what, f"a node calls only {', '.join(entries)}")


def _weights_beside_merge(read: ReadClass) -> Iterator[RulesProblem]:
    """Yield the weights of a mean that the class's own merge replaces, unless they are inherited from before it."""
    for text in read.texts if "merge" in read.entries else ():
        methods = {n.name: n for n in text.node.body if isinstance(n, ast.FunctionDef)}
        for name in methods.keys() & {"message_weight", "own_weight"}:
            what = f"`{name}` has no effect, because `merge` replaces the weighted mean"
            yield text.source.problem(methods[name].lineno, what, "weigh the messages in `merge`")
        if "merge" in methods:
            return


def _parts_for_numbers(read: ReadClass) -> Iterator[RulesProblem]:
    """Yield each `send(place, x)` where x is the index given to a pack method, instead of the number it returned."""
    for method in read.methods:
        pieces = list(tree.inside(method))
        verbs = [piece for piece in pieces if isinstance(piece, tree.Verb)]
        indices = {repr(verb.arguments[0]) for verb in verbs if verb.name in ("pack_part", "pack_units")}
        returned = {
            repr(piece.target)
            for piece in pieces
            if isinstance(piece, tree.Assign) and isinstance(piece.value, tree.Verb) and "pack" in piece.value.name
        }
        for verb in verbs:
            if verb.name != "send" or len(verb.arguments) < 2:
                continue
            number = verb.arguments[1]
            # Of literals only 0 is sure to be wrong: the first part packed has the number 1, whatever its index.
            if number.value == 0 if isinstance(number, tree.Literal) else repr(number) in indices - returned:
                what = "`send` takes the number that a pack method returned, not a part's index, and 0 sends nothing"
                yield read.sources[method.name].problem(number.at, what, "write send(index) after packing")


def _success_after_validate(read: ReadClass) -> Iterator[RulesProblem]:
    """Yield each `success` that follows a validate() in its method, if the class may have put other weights into w."""
    writes = Writes(read.methods)
    facts = {piece.name for method in read.methods for piece in tree.inside(method) if isinstance(piece, tree.Fact)}
    if "validated_success" in facts or not any(("node", "w") in writes.of(method.name) for method in read.methods):
        return
    validating: set[str] = set()
    for method in read.methods:
        pieces = list(tree.inside(method))
        lines = [
            getattr(piece.at, "lineno", 0)
            for piece in pieces
            if (isinstance(piece, tree.Verb) and piece.name == "validate")
            or (isinstance(piece, tree.Helper) and piece.name in validating)
        ]
        if not lines:
            continue
        validating.add(method.name)
        for piece in (piece for piece in pieces if isinstance(piece, tree.Fact) and piece.name == "success"):
            if getattr(piece.at, "lineno", 0) >= min(lines):
                what = "is the score of the node's own training, which validate() does not change"
                mend = "read self.validated_success for the weights that were validated"
                yield read.sources[method.name].problem(piece.at, what, mend)


def _mixed_keys(read: ReadClass) -> Iterator[RulesProblem]:
    """Yield each word of a key that combines two variables so that different pairs give the same word."""
    for method in read.methods:
        for verb in tree.inside(method):
            for word in verb.arguments if isinstance(verb, tree.Verb) and verb.name == "common_draw" else ():
                if (
                    isinstance(word, tree.Binary)
                    and word.op in ("+", "*", "^", "|")
                    and not any(isinstance(side, tree.Literal | tree.Binary) for side in (word.left, word.right))
                ):
                    what = "gives the same key, and so the same draws, for different pairs of values"
                    mend = "pass them as two arguments; for a link, pass min(a, b), max(a, b)"
                    yield read.sources[method.name].problem(word.at, what, mend)
