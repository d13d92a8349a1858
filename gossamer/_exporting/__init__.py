"""Do the work of `gossamer codegen` and `gossamer.export`: compile, write, report, check."""

from typing import TYPE_CHECKING

from gossamer._lazy import share_lazily

if TYPE_CHECKING:  # shared with Gossamer's other packages; not supported API
    from gossamer._exporting._scaling import header_of
    from gossamer._exporting.common import Listener

share_lazily(globals())
