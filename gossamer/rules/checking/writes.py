"""Find the arrays that methods write to, directly or through the helpers that they pass them to."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from gossamer.rules import tree
from gossamer.rules.reading.classes import ReadClass


class Writes:
    """Know the writes of a class's methods, which are given with callees before their callers."""

    def __init__(self, methods: Sequence[tree.Method]) -> None:
        self._arguments: dict[str, list[bool]] = {}  # by method: whether it writes to each of its arguments
        self._own: dict[str, list[tree.Array]] = {}
        self._reached: dict[str, set[str]] = {}  # by method: itself, and the helpers that it reaches
        for method in methods:
            pieces = list(tree.inside(method))
            own = self._own[method.name] = [array for piece in pieces for array in self.by(piece)]
            written = {array.name for array in own if array.home == "argument"}
            self._arguments[method.name] = [name in written for name, _ in method.arguments]
            called = [self._reached[piece.name] for piece in pieces if isinstance(piece, tree.Helper)]
            self._reached[method.name] = {method.name}.union(*called)

    def by(self, piece: tree.Piece) -> Iterator[tree.Array]:
        """Yield the arrays that one statement or call names in order to write to them."""
        match piece:
            case tree.Assign(target=tree.Element(array=array)):
                yield from tree.roots(array)
            case tree.Verb(arguments=arguments):
                floats = (one.array for one in arguments if isinstance(one, tree.Carried) and one.array.type == "f32[]")
                arrays = (one for one in (*arguments, *floats) if isinstance(one, tree.Array))
                yield from (root for array in arrays for root in tree.roots(array))
            case tree.Helper(name=name, arguments=arguments):
                pairs = zip(arguments, self._arguments[name], strict=True)
                arrays = (one for one, written in pairs if written and isinstance(one, tree.Array))
                yield from (root for array in arrays for root in tree.roots(array))

    def of(self, method: str) -> set[tuple[str, str]]:
        """Return the home and name of each array that a method names in order to write to it."""
        return {(array.home, array.name) for array in self._own[method]}

    def reaches_weights(self, method: str) -> bool:
        """Tell whether a method, or a helper that it reaches, names the weights in order to write to them."""
        return any(("node", "w") in self.of(reached) for reached in self._reached[method])

    def blamed(self, read: ReadClass) -> dict[str, str]:
        """Return file and line for each entry that writes weights or the gradient, to report a NaN with.

        It is the line of the write, or that of the entry if there are several.
        """
        found = {}
        for entry in read.entries:
            places = {
                f"{read.sources[method].file}:{getattr(array.at, 'lineno', 0)}"
                for method in self._reached[entry]
                for array in self._own[method]
                if array.home == "node" and array.name in ("w", "gradient", "targets", "logit_gradient")
            }
            if places:
                head = f"{read.sources[entry].file}:{read.authors[entry].function.lineno}"
                found[entry] = places.pop() if len(places) == 1 else head
        return found
