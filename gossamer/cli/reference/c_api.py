"""Write the page of gossamer.h: each declaration with the comment above it."""

from __future__ import annotations

import re
from collections.abc import Iterator

from gossamer.cli.reference.markdown import fenced, prose
from gossamer.util.docstrings import in_one_line


def c_api_page(header: str) -> Iterator[str]:
    """Yield the blocks of the page. Raises ValueError for a declaration without a comment."""
    yield "# C API (gossamer.h)"
    yield (
        "`gossamer.h` is the interface between your application and a board's learning tasks. The same application runs"
        " under ESP-IDF and in `gossamer fleet try`. See [fleets](../fleets/fleets.md) for an example, and"
        " [the exporter](../models/codegen.md) for the C interface of an exported model."
    )
    body = header.partition('extern "C" {\n#endif\n')[2].partition("#ifdef __cplusplus")[0]
    for block in re.split(r"\n\n(?=\S)", body.strip()):
        parts = re.fullmatch(r"/\*(.*?)\*/\n(.*)", block, re.DOTALL)
        name = parts and re.search(r"#define (\w+)|^} (\w+);|^\w+ (\w+)\(", parts[2], re.MULTILINE)
        if not parts or not name:
            raise ValueError(f"gossamer.h: write a comment and then one declaration, instead of {block!r}")
        yield f"## `{next(filter(None, name.groups()))}`"
        yield fenced("c", parts[2])
        yield prose(in_one_line(parts[1]))
