"""A matplotlib figure that a notebook shows as a picture."""

from __future__ import annotations

import io

from matplotlib.figure import Figure

_SHOWN_DPI = 150  # The text of a paper's column would be too small at its true size.


class ShownFigure(Figure):
    """IPython knows how to show a plain `Figure` only after pyplot has drawn one."""

    def _repr_png_(self) -> tuple[bytes, dict[str, int]]:
        content = io.BytesIO()
        self.savefig(content, format="png", dpi=2 * _SHOWN_DPI)
        return content.getvalue(), {"width": round(self.get_figwidth() * _SHOWN_DPI)}
