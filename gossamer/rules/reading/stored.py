"""Write and read the block of comments that completes the copy of a rule file (docs/experiments/experiment.md).

It holds what the file's own text does not: the files of the built-in classes that it imports, and the constants that
only running it would give. It comes last, so the lines keep their numbers, and it applies only to the text for which
it was written, so a constant that someone edits is never overridden.

The text above the block has the original's bytes. The block is never executed, and has these lines:

    # gossamer: stored with this copy, format 1    the start, followed by a line of explanation
    # text DIGEST                                  the text above the block
    # parent MODULE                                a built-in file; its lines follow after `# |`, with Python's escapes
    # value ["file", NAME, VALUE]                  a constant in JSON; a parent's has its module instead of "file"
    # end DIGEST                                   the lines between the start and this one

A digest is the first 16 hexadecimal digits of the SHA-256, without trailing white space. A NAME is like `MIXING` or
`Mine.WEIGHTS`. A tuple is `{"tuple": [...]}`, and an array is `{"dtype": "f8", "shape": [6, 6], "base64": "..."}`,
little-endian and row by row; a numpy scalar has no shape. A declaration is `{"declared": {"home": "option", "type":
"f32", "value": 0.1, ...}}`.
"""

from __future__ import annotations

import hashlib
import json
import re
from dataclasses import dataclass, field
from typing import Any, Final

from gossamer.rules.errors import RulesError, Source
from gossamer.rules.library import is_in_library
from gossamer.rules.reading.values import decoded, encoded, is_constant

OWN: Final = "file"  # stands for the rule file itself, among the modules of its parents
BEGIN: Final = "\n# gossamer: stored with this copy, format "
_FORMAT: Final = "1"
_ABOUT: Final = "# These parents and values replace those that Python would find, until the text above is edited."
_END: Final = "# end "
_NAME: Final = re.compile(r"(?!__)\w+'*(\.(?!__)\w+)*")


@dataclass(frozen=True)
class Stored:
    """The contents of a block."""

    parents: dict[str, str] = field(default_factory=dict)  # the text of each module
    values: dict[str, dict[str, Any]] = field(default_factory=dict)  # by module or `OWN`, and by dotted name

    def block(self, text: str) -> str:
        """Return what to append to a file with this text, in ASCII; nothing if nothing is stored."""
        lines = []
        for module, parent in sorted(self.parents.items()):
            lines.append(f"# parent {module}")
            escaped = (line.encode("unicode_escape").decode() for line in parent.removesuffix("\n").split("\n"))
            lines += [f"# | {line}".rstrip() for line in escaped]
        for module, values in sorted(self.values.items()):
            lines += [f"# value {json.dumps([module, name, encoded(value)])}" for name, value in values.items()]
        if not lines:
            return ""
        checked = "\n".join([_ABOUT, f"# text {_digest(text)}", *lines])
        return f"{BEGIN}{_FORMAT}\n{checked}\n{_END}{_digest(checked)}\n"


def split_off(text: str, file: str) -> tuple[str, Stored | None]:
    """Return a file's own text and what is stored with it; all of it and None, if no block applies.

    Raises: RulesError if the block is damaged.
    """
    own, found, block = text.rpartition(BEGIN)
    if not found:
        return text, None
    source, first = Source.of(file, text), own.count("\n") + 2
    version, _, rest = block.partition("\n")
    if version.isdigit() and version != _FORMAT:
        raise RulesError([source.problem(first, "this block is from a later release", "update gossamer")])
    checked, _, end = rest.partition(f"\n{_END}")
    digest, _, after = end.partition("\n")
    try:
        if digest.strip() != _digest(checked):
            raise ValueError("its checksum is wrong or missing")
        _, of_text, *lines = checked.split("\n")
        if after.strip() or of_text != f"# text {_digest(own)}":
            return text, None
        return own, _parsed(lines)
    except (ValueError, TypeError, RecursionError) as error:
        what = f"the parents and values that are stored from this line on are damaged: {error}"
        mend = "restore the file, or delete the block to have them computed again"
        raise RulesError([source.problem(first, what, mend)]) from error


def _parsed(lines: list[str]) -> Stored:
    stored, module = Stored(), None
    for line in lines:
        kind, _, rest = line.removeprefix("# ").partition(" ")
        if kind == "parent" and is_in_library(rest):
            module = rest
            stored.parents[module] = ""
        elif kind == "|" and module:
            stored.parents[module] += f"{rest.encode().decode('unicode_escape')}\n"
        elif kind == "value":
            home, name, value = json.loads(rest)
            if not _NAME.fullmatch(name) or not is_constant(value := decoded(value)):
                raise ValueError(f"{name!r} is not a constant")
            stored.values.setdefault(home, {})[name] = value
        else:
            raise ValueError("a line is of no known kind")
    return stored


def _digest(text: str) -> str:
    return hashlib.sha256(text.rstrip().encode()).hexdigest()[:16]
