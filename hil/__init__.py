"""Boards: find them, flash them, and run experiments on them over their serial lines."""

from typing import TYPE_CHECKING

from gossamer._lazy import share_lazily
from gossamer.hil.bench import Bench, Contents, Port
from gossamer.hil.place import HilPlace

if TYPE_CHECKING:  # shared with Gossamer's other packages; not supported API
    from gossamer.hil._modules import check_module
    from gossamer.hil.flash import _restart_chip as restart_chip

share_lazily(globals())

__all__ = ["Bench", "Contents", "HilPlace", "Port"]

if __name__ == "hil":  # imported by its older name
    from gossamer.older_names import stand_in

    stand_in(__name__)
