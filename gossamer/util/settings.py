"""Read files of settings. This is the only module that parses TOML, so all files have the same limits and errors."""

from __future__ import annotations

import errno
import re
import tomllib
import unicodedata
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final, NamedTuple

from gossamer.errors import ExperimentError, Problem
from gossamer.util.decoding import SAVE_AS_UTF8, decode_text

TEXT_BYTES_MAX: Final = 1 << 27  # A run's experiment holds its whole graph, so both kinds of file share this limit.
TOML_LEVELS_MAX: Final = 32  # Each list, table and part of a dotted key is one level.
TOML_DIGITS_MAX: Final = 100  # Any such integer can be printed, and converted to a float.

_HEAD_LETTERS: Final = 1 << 16
_TOO_DEEP: Final = f"is nested too deeply: the limit is {TOML_LEVELS_MAX} levels of keys, tables and lists"
_TOO_LONG: Final = f"has a number that is too long: the limit is {TOML_DIGITS_MAX} digits"
_NOT_UTF8: Final = "is not UTF-8 text"
# Closing quotes are optional, so that no pattern scans the rest of a damaged file and then fails.
_SHORT_STRING: Final = r""""(?:[^"\\\n]++|\\.)*+"?|'[^'\n]*+'?"""
_LONG_STRING: Final = r'"""(?:[^"\\]++|\\[\s\S]|"(?!""))*+"{0,5}' r"|'''(?:[^']++|'(?!''))*+'{0,5}"
_TEXT: Final = rf"(?P<comment>#[^\n]*+)|(?P<string>{_LONG_STRING}|{_SHORT_STRING})"
_TOKEN: Final = re.compile(
    rf"{_TEXT}|(?P<dots>(?:\.[ \t]*+(?>[\w-]++|{_SHORT_STRING})[ \t]*+){{{TOML_LEVELS_MAX}}})"
    rf"|(?P<digits>0x[\dA-Fa-f_]{{{TOML_DIGITS_MAX + 1}}}|(?<![\d_])[\d_]{{{TOML_DIGITS_MAX + 1}}})",
    re.ASCII,
)
_FOREIGN: Final = re.compile(r"[^\t\n -~]")
_UTF16: Final = re.compile(r"\0[^\0]\0")  # It has no byte order mark, or PowerShell's >> has appended it to UTF-8.
_QUOTES: Final = "‘’‚“”„«»′″´"  # noqa: RUF001


class TomlFile(NamedTuple):
    """The values of a file, and its text with Unix line ends."""

    tables: dict[str, Any]
    text: str


class TomlSyntaxError(ExperimentError):
    """A text that is within the limits, but is not TOML."""


def read_text(path: Path, note: Callable[[str], None] | None = None) -> str:
    """Return a file's text with Unix line ends. Raises OSError, also if it is too large, and UnicodeError."""
    if path.stat().st_size <= TEXT_BYTES_MAX:
        content = b""
        with path.open("rb") as file:  # A pipe has no size, so it is read in growing pieces.
            while len(content) <= TEXT_BYTES_MAX and (piece := file.read(len(content) // 8 + 4096)):
                content += piece
        if len(content) <= TEXT_BYTES_MAX:
            return decode_text(content, note).replace("\r\n", "\n").replace("\r", "\n")
    raise OSError(errno.EFBIG, f"it is too large: the limit is {TEXT_BYTES_MAX:,} bytes", str(path))


def read_toml(path: Path, if_unreadable: str | None = None) -> TomlFile:
    """Read a TOML file. Raises ExperimentError, which advises `if_unreadable` if the file cannot be opened."""
    guesses: list[str] = []
    try:
        text = read_text(path, guesses.append)
    except UnicodeError as error:
        raise _refusal(str(path), _NOT_UTF8, SAVE_AS_UTF8) from error
    except OSError as error:
        fix = None if error.errno == errno.EFBIG else if_unreadable
        raise _refusal(str(path), f"cannot be read: {error.strerror}", fix) from error
    except ValueError as error:  # The path has a null character.
        raise _refusal(str(path), f"cannot be read: {error}") from error
    if "\0" in text and _UTF16.match(text, text.index("\0")):
        raise _refusal(str(path), _NOT_UTF8, SAVE_AS_UTF8)
    if guesses:  # A wrong guess of the code page would change names. It does no harm to comments.
        for token in re.finditer(_TEXT, text):
            if token["string"] and not token["string"].isascii():
                raise _refusal(_place(str(path), text, token.start()), _NOT_UTF8, SAVE_AS_UTF8)
    return TomlFile(parse_toml(text, str(path)), text)


def parse_toml(text: str, source: str) -> dict[str, Any]:
    """Parse a text with Unix line ends, which errors call `source`. Raises ExperimentError."""
    if len(text) > _HEAD_LETTERS:  # So a large file of another kind is refused before all of it is scanned.
        _parse(text[:_HEAD_LETTERS], source, is_cut=True)
    return _parse(text, source, is_cut=False)


def _parse(text: str, source: str, *, is_cut: bool) -> dict[str, Any]:
    for token in _TOKEN.finditer(text):  # The parser would need quadratic time or memory for these two.
        if token.lastgroup in ("dots", "digits"):
            raise _refusal(_place(source, text, token.start()), _TOO_DEEP if token["dots"] else _TOO_LONG)
    try:
        tables = tomllib.loads(text)
    except tomllib.TOMLDecodeError as error:
        if is_cut and error.pos > len(text) // 2:  # The cut may be the cause.
            return {}
        raise TomlSyntaxError([Problem(f"{source}:{error.lineno}", "", *_explain(error))]) from error
    except RecursionError:
        raise _refusal(source, _TOO_DEEP) from None
    level: list[Any] = [tables]
    for _ in range(TOML_LEVELS_MAX):
        items = (item for outer in level for item in (outer.values() if isinstance(outer, dict) else outer))
        level = [item for item in items if isinstance(item, dict | list)]
    if any(level):
        raise _refusal(source, _TOO_DEEP)
    return tables


def parse_value(text: str) -> Any:
    """Return the value of an override, which is the text itself unless that is TOML. Raises ExperimentError."""
    try:
        return parse_toml(f"value = {text}", "")["value"]
    except TomlSyntaxError:
        return text


def name_foreign(text: str) -> str | None:
    """Name a character that may be invisible or may look like one of ASCII; None if there is none."""
    found = _FOREIGN.findall(text)
    return _named(min(found, key=str.isalpha)) if found else None


def _named(character: str) -> str:
    return f"U+{ord(character):04X} ({unicodedata.name(character, 'unprintable').lower()})"


def _refusal(where: str, what: str, fix: str | None = None) -> ExperimentError:
    return ExperimentError([Problem(where, "", what, fix)])


def _place(source: str, text: str, position: int) -> str:
    return f"{source}:{text.count('\n', 0, position) + 1}"


def _explain(error: tomllib.TOMLDecodeError) -> tuple[str, str]:
    """Return what is wrong in the line at which the parser stopped, and the fix."""
    column = error.colno - 1
    start = error.pos - column
    line = error.doc[start : error.pos + 200].partition("\n")[0]
    what = f"not TOML: {error.msg[:1].lower()}{error.msg[1:200]}"
    if (at := _find_foreign(line, column)) is not None:
        what = f"not TOML: column {at + 1} has the character {_named(line[at])}"
        before, after = re.split(r"[^\w.-]", line[:at])[-1], re.match(r"([\w.-]+)\s*=", line[at:])
        if after and line[at].isalpha():
            return what, f'write the key in quotes: "{before}{after[1]}"'
        return what, _replacement(line[at])
    if comma := re.search(r"=\s*(-?\d+),(\d+)\s*(#.*)?$", line):
        return "has a number with a comma", f"write {comma[1]}.{comma[2]}"
    if "\\" in line[max(column - 2, 0) : column]:
        return what, f"column {error.colno}; write a path with / or in single quotes"
    return what, f"column {error.colno}"


def _find_foreign(line: str, column: int) -> int | None:
    """Return the column of the character that has caused an error at `column`, if it is not ordinary ASCII."""
    if _FOREIGN.match(line, column):
        return column
    # The parser can stop before it, as in 1e-3 with a minus sign, or after it, if a typographic quote ends a string.
    for token in re.finditer(rf"{_TEXT}|(?P<foreign>{_FOREIGN.pattern})", line):
        if token["foreign"] and token.start() > column:
            return token.start()
        if (string := token["string"]) and string[-1] != string[0] and (quote := re.search(f"[{_QUOTES}]", string)):
            return token.start() + quote.start()
    return None


def _replacement(character: str) -> str:
    category = unicodedata.category(character)
    if category == "Zs":
        return "replace it with an ordinary space"
    if character in _QUOTES:
        return 'replace it with a straight quote: "'
    if category == "Pd" or character == "\N{MINUS SIGN}":
        return "replace it with a hyphen: -"
    return "type it again in ASCII" if character.isprintable() else "delete it"
