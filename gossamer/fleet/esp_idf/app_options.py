"""Work out the options that an application declares in its own Kconfig, for a build without ESP-IDF.

This reads `config`, `choice`, `default`, `depends on`, `if` and `menu`, with conditions made of names, `!`, `&&` and
`||`. Where an option needs more than that, the owner is asked to set it.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.esp_idf.sdkconfig import project_settings

_STRING: Final = r'"(?:\\.|[^"\\])*"'
_LITERAL: Final = re.compile(rf"[yn]|-?\d+|0x[\da-fA-F]+|{_STRING}")


@dataclass
class _Entry:
    """An option, or a menu, choice or `if` around options."""

    keyword: str
    parent: _Entry | None = None
    conditions: list[str] = field(default_factory=list)
    defaults: list[tuple[str, str]] = field(default_factory=list)  # Each is a value and its condition.
    members: list[str] = field(default_factory=list)


def option_flags(app: Path) -> list[str]:
    """Return compiler flags for those of an application's own options that its sources name. Raises RunError."""
    folder = app if app.is_dir() else app.parent
    kconfig = "\n".join(path.read_text("utf-8", "replace") for path in sorted(folder.glob("Kconfig*")))
    if not kconfig:
        return []
    sources = "\n".join(path.read_text("utf-8", "replace") for path in folder.rglob("*.[ch]"))
    options = _Options(kconfig, {name: value for name, (value, _) in project_settings(app).items()})
    flags = []
    for name in sorted(options.entries.keys() & re.findall(r"\bCONFIG_(\w+)", sources)):
        try:
            value = options.value(name)
        except (KeyError, RecursionError) as error:
            what = f"only ESP-IDF can work out CONFIG_{name}"
            raise RunError(what, str(app), "set it in sdkconfig.defaults, or use --on chip") from error
        if value != "n":
            flags.append(f"-DCONFIG_{name}={1 if value == 'y' else value}")
    return flags


def _statements(kconfig: str) -> Iterator[tuple[str, str]]:
    """Yield the keyword and the rest of each line, without comments and help texts."""
    text = kconfig.expandtabs().replace("\\\n", " ") + "\n"
    text = re.sub(r"^( *)help *\n(?:\1 .*\n| *\n)*", "", text, flags=re.MULTILINE)
    for keyword, rest in re.findall(rf'^ *(\w+)((?:{_STRING}|[^#"\n])*)', text, re.MULTILINE):
        yield keyword, rest.strip()


class _Options:
    """The options of a Kconfig text, under the settings of a project."""

    def __init__(self, kconfig: str, settings: Mapping[str, str]) -> None:
        self.entries: dict[str, _Entry] = {}
        self._settings = settings
        self._undecided: set[str] = set()  # These are selected by other options, or declared twice.
        block = _Entry("menu")
        entry = block
        for keyword, rest in _statements(kconfig):
            if keyword in ("config", "menuconfig"):
                if rest in self.entries:
                    self._undecided.add(rest)
                entry = _Entry(keyword, block)
                self.entries[rest] = entry
                block.members.append(rest)
            elif keyword in ("menu", "choice", "if"):
                block = _Entry(keyword, block, [rest] if keyword == "if" else [])
                entry = block
            elif keyword in ("endmenu", "endchoice", "endif"):
                block = block.parent or block
            elif keyword == "comment":
                entry = _Entry(keyword)
            elif keyword == "depends":
                entry.conditions.append(rest.removeprefix("on"))
            elif keyword in ("select", "imply"):
                self._undecided.add(rest.partition(" ")[0])
            elif keyword in ("default", "def_bool") and (
                found := re.fullmatch(rf"({_STRING}|.+?)(?: +if (.*))?", rest)
            ):
                entry.defaults.append((found[1], found[2] or "y"))

    def value(self, name: str) -> str:
        """Return the value of an option or a literal, which is "n" if it is not set. Raises KeyError: it is unknown."""
        if _LITERAL.fullmatch(name):
            return name
        if name in self._settings:
            return self._settings[name]
        if re.fullmatch(r"IDF_TARGET_(ESP\w+|LINUX)", name):
            return "y" if name == "IDF_TARGET_ESP32S3" else "n"
        if name in self._undecided:
            raise KeyError(name)
        entry = self.entries[name]
        if not self._is_enabled(entry):
            return "n"
        if entry.parent is not None and entry.parent.keyword == "choice":
            return "y" if name == self._chosen(entry.parent) else "n"
        return self.value(next(self._defaults(entry), "n"))

    def _chosen(self, choice: _Entry) -> str:
        wanted = [name for name in choice.members if self._settings.get(name) == "y"] or [*self._defaults(choice)]
        return next(name for name in (*wanted, *choice.members) if self._is_enabled(self.entries[name]))

    def _defaults(self, entry: _Entry) -> Iterator[str]:
        return (value for value, condition in entry.defaults if self._holds(condition))

    def _is_enabled(self, entry: _Entry | None) -> bool:
        return entry is None or (self._is_enabled(entry.parent) and all(map(self._holds, entry.conditions)))

    def _holds(self, condition: str) -> bool:
        if "(" in condition:
            raise KeyError(condition)
        return any(
            all((self.value(term.removeprefix("!")) == "y") != term.startswith("!") for term in terms.split("&&"))
            for terms in condition.replace(" ", "").split("||")
        )
