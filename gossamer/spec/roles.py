"""Describe how each node saves memory, and what role each layer has in it (SPEC.md 3.10).

To add a role, follow `FOLLOWED` through `LayerRole`, this module, the three predicates in gs_model.h, gs_roles.c and
experiment/learning.py. The trained parameters must be the last ones, because the gradient and the optimizer cover one
range. Messages cover all parameters that are not frozen, so a role for private layers needs a fourth predicate in
gs_segment.c and the merges.
"""

from __future__ import annotations

import struct
from dataclasses import astuple, dataclass, replace
from typing import Final

from gossamer.spec.constants import Among, Block, LayerRole
from gossamer.spec.image import pack_block, parse_image
from gossamer.spec.nn import Model

_ENTRY: Final = struct.Struct("<6I")


@dataclass(frozen=True)
class Method:
    """Hold one way to learn. The default is that of a node with ample memory."""

    cuts: int = 0  # a bit for each layer from which activations are recomputed (SPEC.md 3.9)
    frugal: bool = False
    lowest: int = 0  # a frugal node only follows the layers below this one
    among: Among = Among.ALL

    def roles(self, model: Model) -> list[LayerRole]:
        """List the role of each of `model.blocks`."""
        follows = {block.layer: LayerRole.FOLLOWED for block in model.trainable if block.layer < self.lowest}
        return [follows.get(block.layer, model.layers[block.layer].role) for block in model.blocks]

    def followed(self, model: Model) -> int:
        """Count the parameters that the node only follows. They come first among the P."""
        roles = zip(model.blocks, self.roles(model), strict=True)
        return sum(block.size for block, role in roles if role is LayerRole.FOLLOWED)

    def as_trained(self, model: Model) -> Model:
        """Return the model with the followed layers frozen, whose training takes the same work."""
        layers = list(model.layers)
        for block, role in zip(model.blocks, self.roles(model), strict=True):
            layers[block.layer] = replace(layers[block.layer], frozen=role is not LayerRole.SHARED)
        return replace(model, layers=tuple(layers))

    def describe(self, model: Model) -> str:
        """Name the method: "standard", "frugal", "frugal, last 2 layers, recomputing" and so on."""
        words = ["frugal" if self.frugal else "standard"]
        if self.lowest:
            trained = self.roles(model).count(LayerRole.SHARED)
            words.append("last layer" if trained == 1 else f"last {trained} layers")
        return ", ".join([*words, "recomputing"] if self.cuts else words)


@dataclass(frozen=True)
class Roles:
    """Hold the block ROLES: ranges of nodes, disjoint and ascending, each with another method than the default."""

    entries: tuple[tuple[range, Method], ...] = ()

    @property
    def has_frugal(self) -> bool:
        """Tell whether any node is frugal."""
        return any(method.frugal for _, method in self.entries)

    def of(self, node: int) -> Method:
        """Return a node's method."""
        return next((method for nodes, method in self.entries if node in nodes), Method())

    def block(self) -> bytes:
        """Return the block for an image; nothing if there are no entries."""
        words = [_ENTRY.pack(nodes[0], nodes[-1], *astuple(method)) for nodes, method in self.entries]
        return pack_block(Block.ROLES, b"".join(words)) if words else b""


def roles_of(image: bytes) -> Roles:
    """Read the roles of an image that the core accepts. Raises MalformedError."""
    words = _ENTRY.iter_unpack(parse_image(image).blocks.get(Block.ROLES, b""))
    entries = [
        (range(first, last + 1), Method(cuts, bool(frugal), lowest, Among(among)))
        for first, last, cuts, frugal, lowest, among in words
    ]
    return Roles(tuple(entries))
