"""Write YAML that people read: in our order, texts as blocks, a comment above each document."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final

import yaml

_WIDTH: Final = 120


class Mapped(dict[str, Any]):
    """Hold a mapping. One with a name is written once, and merged into those that are `like` it."""

    def __init__(self, values: Mapping[str, Any], name: str = "", base: Mapped | None = None) -> None:
        super().__init__(values)
        self.name = name
        self.base = base

    def like(self, name: str = "", **own: Any) -> Mapped:
        """Return a mapping that has all of this, and its own."""
        return Mapped(own, name, self)


class _Dumper(yaml.SafeDumper):
    """Know the forms that we write."""

    _names: dict[int, str]

    def ignore_aliases(self, data: Any) -> bool:
        return not (isinstance(data, Mapped) and data.name)

    def generate_anchor(self, node: yaml.Node) -> str:
        name: str = next(data.name for data in self.object_keeper if self.represented_objects.get(id(data)) is node)
        return name

    def increase_indent(self, flow: bool = False, indentless: bool = False) -> None:
        super().increase_indent(flow, False)  # items of a list stand in from its key


def _text(dumper: _Dumper, text: str) -> yaml.Node:
    return dumper.represent_scalar("tag:yaml.org,2002:str", text, style="|" if "\n" in text else None)


def _list(dumper: _Dumper, items: Sequence[Any]) -> yaml.Node:
    """Write lists of words in a line, as commands are."""
    return dumper.represent_sequence("tag:yaml.org,2002:seq", items, flow_style=all(isinstance(i, str) for i in items))


def _mapped(dumper: _Dumper, data: Mapped) -> yaml.Node:
    node = dumper.represent_mapping("tag:yaml.org,2002:map", dict(data), flow_style=False)
    if data.base is not None:
        merge = yaml.ScalarNode("tag:yaml.org,2002:merge", "<<")
        node.value.insert(0, (merge, dumper.represent_data(data.base)))
    return node


_Dumper.add_representer(str, _text)
_Dumper.add_representer(list, _list)
_Dumper.add_representer(Mapped, _mapped)


def dump(*documents: tuple[str, Mapping[str, Any]]) -> str:
    """Return documents as YAML, each with what is said above it."""
    texts = []
    for comment, document in documents:
        lines = "".join(f"# {line}".rstrip() + "\n" for line in comment.splitlines())
        texts.append(lines + yaml.dump(document, Dumper=_Dumper, sort_keys=False, width=_WIDTH, allow_unicode=True))
    return "---\n".join(texts)
