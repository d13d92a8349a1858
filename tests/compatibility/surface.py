"""Read what a release's user documentation shows, and find what today's code no longer offers.

Each reader takes the release's files, and yields the items that they show. Only the field `is_offered` of an item
comes from today's code.
"""

from __future__ import annotations

import ast
import importlib.util
import inspect
import json
import pkgutil
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from typing import Any, get_args, get_type_hints
from unittest.mock import Mock

import typer

from gossamer import pytest_plugin
from gossamer.cli import app
from gossamer.cli.schemas import schemas
from tests.compatibility.releases import ROOT, files_of
from tests.project.sources import SOURCES

Files = Mapping[str, str]  # the text of each file, by its path

_SUFFIXES = (".md", ".py", ".toml", ".json", ".yaml", ".txt", ".c", ".h", ".ino")
# The guide to rules lets a class inherit from any class in these folders.
_RULE_LIBRARIES = ("gossamer/rules/methods", "gossamer/rules/schedules")
_MISSING = object()
_ANY_WORD = "*"  # among the values of an option that takes any text


@dataclass(frozen=True)
class Item:
    """Something that users may rely on, such as a command, with its parts, such as its flags."""

    name: str
    is_offered: bool
    parts: Sequence[Item] = ()


def documentation_of(commit: str) -> Files:
    """Return the pages, examples and starters that a commit gives to users."""
    folders = ("README.md", "docs", "examples", "studies", *_RULE_LIBRARIES)
    return {
        path: content.decode()
        for suffix in _SUFFIXES
        for path, content in files_of(commit, suffix, *folders).items()
        if not path.startswith(("docs/contributing/", "studies/results/"))
    }


def surface(files: Files) -> list[Item]:
    """List all that the files show."""
    readers = (_imports, _python_api, _programs, _commands, _options, _pytest_names, _variables, _c_api, _paths)
    return [item for read in readers for item in read(files)]


def upgrade_steps(changelog: str, version: str) -> list[str]:
    """Return the entries under Upgrading in the sections that are newer than a version."""
    newer = changelog[: changelog.index(f"\n## {version},")]
    sections = re.findall(r"^### Upgrading\n(.*?)(?=^#|\Z)", newer, re.MULTILINE | re.DOTALL)
    return [entry for section in sections for entry in re.split(r"^- ", section, flags=re.MULTILINE)[1:]]


def unannounced_removals(items: Iterable[Item], steps: Sequence[str], owners: tuple[str, ...] = ()) -> list[str]:
    """List the items that are gone, unless one upgrade step names the item and all that it is a part of."""
    found = []
    for item in items:
        names = (*owners, item.name)
        if item.is_offered:
            found += unannounced_removals(item.parts, steps, names)
        elif not any(all(_is_named(name, step) for name in names) for step in steps):
            found.append(" ".join(names))
    return sorted(set(found))


def _is_named(name: str, step: str) -> bool:
    """Tell whether a name stands whole in a step's code spans. A dot may join it to its owner or its part."""
    code = " | ".join(re.findall(r"`([^`]+)`", step))
    return re.search(rf"(?<![\w-]){re.escape(name)}(?![\w-])", code) is not None


def _shown(files: Files, pattern: str) -> list[Any]:
    """Return the distinct matches of a pattern in the pages and examples."""
    texts = (text for path, text in files.items() if not path.startswith(_RULE_LIBRARIES))
    return sorted({match for text in texts for match in re.findall(pattern, text)})


def _sections(page: str) -> Iterator[tuple[str, str]]:
    """Yield the name and the text of each section of a reference page whose heading is code."""
    yield from re.findall(r"^#+ `([^`]+)`\n(.*?)(?=^#+ |\Z)", page, re.MULTILINE | re.DOTALL)


def _rows(section: str) -> Iterator[tuple[str, str]]:
    """Yield the code in the first cell of each table row, and the second cell."""
    for plain, escaped, second in re.findall(r"^\| (?:`(.*?)`|<code>(.*?)</code>) \| (.*?) ?\|", section, re.MULTILINE):
        yield plain or escaped.replace("&#124;", "|").replace("\\", ""), second


# Python


def _resolve(name: str) -> Any:
    try:
        return pkgutil.resolve_name(name)
    except ImportError, AttributeError:
        return _MISSING


def _imports(files: Files) -> Iterator[Item]:
    """Yield the names that examples import, and the attributes that they use of imported modules."""
    names = {f"gossamer.{name}" for name in _shown(files, r"(?<![\w./])gs\.(\w+)")}
    names.update(_shown(files, r"\bimport (gossamer[\w.]*\w)"), _shown(files, r"\b(gossamer\.(?:cli\.\w+|__path__))"))
    for path, text in files.items():
        if path.startswith(_RULE_LIBRARIES):
            package = path.rpartition("/")[0].replace("/", ".")
            names.update(f"{package}.{name}" for name in re.findall(r"^class ([A-Z]\w*)\(", text, re.MULTILINE))
            continue
        for module, imported in re.findall(r"\bfrom (gossamer[\w.]*) import (\([^)]*\)|\w+(?:, \w+)*)", text):
            for name in re.findall(r"(\w+)(?: as \w+)?", imported):
                names.add(f"{module}.{name}")
                if path.endswith(".py"):
                    attributes = re.findall(rf"(?<![\w.]){name}(?!\.py\b)((?:\.\w+)+)", text)
                    names.update(f"{module}.{name}{attribute}" for attribute in attributes)
    yield from (Item(name, _resolve(name) is not _MISSING) for name in sorted(names))


def _python_api(files: Files) -> Iterator[Item]:
    for name, section in _sections(files.get("docs/reference/python-api.md", "")):
        thing = _resolve(name)
        if signature := re.match(r"\s*```python\n(.*?)\n```", section, re.DOTALL):
            yield Item(name, callable(thing), _parameters(signature[1], thing))
        else:
            yield Item(name, thing is not _MISSING, [_member(thing, code) for code, _ in _rows(section)])


def _member(cls: Any, code: str) -> Item:
    name, is_method, _ = code.partition("(")
    if is_method:
        method = getattr(cls, name, None)
        return Item(name, callable(method), _parameters(code, method))
    fields = {field for base in getattr(cls, "__mro__", ()) for field in inspect.get_annotations(base)}
    return Item(name, name in fields or hasattr(cls, name))


def _parameters(signature: str, function: Any) -> list[Item]:
    """Compare a documented signature with a function's.

    A parameter must keep its name, its position and its being optional, and a new one must be optional.
    """
    if not callable(function):
        return []
    definition = ast.parse(f"def {signature}: ...").body[0]
    assert isinstance(definition, ast.FunctionDef)
    then = definition.args
    unlisted = {"self", "cls"} - {one.arg for one in then.args}
    listed = [one for one in inspect.signature(function).parameters.values() if one.name not in unlisted]
    now = {one.name: one for one in listed}
    positions = [one.name for one in listed if one.kind is one.POSITIONAL_OR_KEYWORD]
    keywords = {one.name for one in listed if one.kind in (one.POSITIONAL_OR_KEYWORD, one.KEYWORD_ONLY)}
    variadic = {one.kind for one in listed if one.kind in (one.VAR_POSITIONAL, one.VAR_KEYWORD)}

    is_kept = {one.arg: positions[index : index + 1] == [one.arg] for index, one in enumerate(then.args)}
    is_kept |= {one.arg: one.arg in keywords for one in then.kwonlyargs}
    if then.vararg:
        is_kept[then.vararg.arg] = inspect.Parameter.VAR_POSITIONAL in variadic
    if then.kwarg:
        is_kept[then.kwarg.arg] = inspect.Parameter.VAR_KEYWORD in variadic
    required = {one.arg for one in then.args[: len(then.args) - len(then.defaults)]}
    required |= {one.arg for one, default in zip(then.kwonlyargs, then.kw_defaults, strict=True) if default is None}
    is_kept |= {name: False for name in keywords - required if now[name].default is inspect.Parameter.empty}
    return [Item(name, is_offered) for name, is_offered in is_kept.items()]


def _programs(files: Files) -> Iterator[Item]:
    """Yield the modules that are run with `python -m`."""
    for name in _shown(files, r"-m (gossamer[\w.]*\w)"):
        module = _resolve(name)
        if hasattr(module, "__path__"):
            runs = importlib.util.find_spec(f"{name}.__main__") is not None
        else:
            runs = inspect.ismodule(module) and '"__main__"' in inspect.getsource(module)
        yield Item(f"python -m {name}", runs)


def _pytest_names(files: Files) -> Iterator[Item]:
    parser = Mock()
    pytest_plugin.pytest_addoption(parser)
    options = {name for call in parser.getgroup.return_value.addoption.call_args_list for name in call.args}
    yield from (Item(name, name in options) for name in _shown(files, r"--gossamer-[a-z-]*[a-z]"))
    for fixture in _shown(files, r"def test_\w+\([^)]*?\b(gossamer_\w+)"):
        yield Item(fixture, hasattr(pytest_plugin, fixture))


# Commands


def _commands(files: Files) -> Iterator[Item]:
    root = typer.main.get_command(app)
    for name, section in _sections(files.get("docs/reference/commands.md", "")):
        command: Any = root
        for word in name.split()[1:]:
            command = getattr(command, "commands", {}).get(word)
        yield Item(name, command is not None, list(_command_parts(section, command)) if command else ())


def _command_parts(section: str, command: Any) -> Iterator[Item]:
    """Yield the arguments and flags in a command's table, its usage line, and its reference to another command."""
    usage = re.findall(r"```text\n(.*)", section)[0]
    spellings = [code for code, _ in _rows(section)] + re.findall(r"\[(--[^]]*)\]", usage)
    for shared in re.findall(r"^(.*) are the same as in ", section, re.MULTILINE):
        spellings += re.findall(r"`([^`]+)`", shared)
    flags = {flag: one for one in command.params for flag in (*one.opts, *one.secondary_opts)}
    arguments = [one for one in command.params if one.param_type_name == "argument"]

    for spelling in spellings:
        if match := re.fullmatch(r"(-[\w-]+(?:, -[\w-]+)*) ?(.*)", spelling):
            for flag in match[1].split(", "):
                option = flags.get(flag)
                is_offered = option is not None and option.is_flag == (not match[2])
                yield Item(flag, is_offered, _choices(match[2], command, option) if is_offered else ())

    words = re.sub(r"\[OPTIONS\]|\[--[^]]*\]|--\S+ \S+|^gossamer( [a-z-]+(?= |$))*", "", usage).split()
    for index, word in enumerate(words):
        argument = arguments[index] if index < len(arguments) else None
        is_offered = argument is not None and (argument.nargs == -1 or not word.endswith("..."))
        yield Item(word, is_offered and not (argument.required and word.startswith("[")))
    # What a command newly requires breaks the command lines that lack it.
    yield from (Item(one.human_readable_name, False) for one in arguments[len(words) :] if one.required)
    options = (one for one in command.params if one not in arguments)
    yield from (Item(one.opts[0], False) for one in options if one.required and f" {one.opts[0]} " not in usage)


def _choices(value: str, command: Any, option: Any) -> list[Item]:
    if "|" not in value:
        return []
    kind = get_type_hints(inspect.unwrap(command.callback))[option.name]
    members = [one.value for kinds in (kind, *get_args(kind)) for one in getattr(kinds, "__members__", {}).values()]
    offered = members or (option.metavar or "").split("|")
    return [Item(choice, choice in offered) for choice in value.split("|")]


# Experiment, fleet and study files


def _options(files: Files) -> Iterator[Item]:
    today = schemas()
    for path, text in files.items():
        if match := re.fullmatch(r"docs/reference/(\w+)\.schema\.json", path):
            yield from _option_items(_option_values(json.loads(text)), _option_values(today.get(match[1], {})))


def _option_items(then: Mapping[str, set[str]], now: Mapping[str, set[str]]) -> Iterator[Item]:
    """Yield the options with their values, but none within a table that is gone."""
    for key, values in then.items():
        table = key.rpartition(".")[0]
        if key and (table in now or table not in then):
            offered = now.get(key, set())
            words = [Item(value, not offered.isdisjoint({value, _ANY_WORD})) for value in sorted(values - {_ANY_WORD})]
            yield Item(key, key in now, words)


def _option_values(schema: Mapping[str, Any]) -> dict[str, set[str]]:
    """Return the dotted name of each option in a JSON Schema, with the words that it can be set to.

    References are not followed: a study's schema uses them to repeat the options of experiments and fleets.
    """
    found: dict[str, set[str]] = {}
    waiting: list[tuple[str, Any]] = [("", schema)]
    while waiting:
        key, node = waiting.pop()
        if isinstance(node, list):
            waiting += [(key, one) for one in node]
        elif isinstance(node, Mapping):
            words = [one for one in (*node.get("enum", ()), node.get("const")) if isinstance(one, str)]
            is_free = node.get("type") == "string" and not words and "pattern" not in node
            found.setdefault(key, set()).update(words, [_ANY_WORD] * is_free)
            waiting += [(f"{key}.{name}".lstrip("."), one) for name, one in node.get("properties", {}).items()]
            within = ("allOf", "anyOf", "oneOf", "then", "else", "items", "prefixItems", "additionalProperties")
            waiting += [(key, node.get(keyword)) for keyword in within]
    return found


# The environment and the firmware


@cache
def _words_of_the_sources() -> frozenset[str]:
    firmware = (
        path for path in (ROOT / "firmware").rglob("*") if path.is_file() and path.suffix not in (".md", ".pyc")
    )
    texts = (path.read_text("utf-8", "replace") for path in (*SOURCES, *firmware))
    return frozenset(word for text in texts for word in re.findall(r"GOSSAMER_\w+", text))


def _variables(files: Files) -> Iterator[Item]:
    """Yield the variables of the environment and of builds that the pages name. Some source must still name each."""
    pages = {path: text for path, text in files.items() if path.endswith(".md")}
    of_github = _shown(pages, r"\bvars\.(\w+)")  # Only the user's workflow reads these.
    for name in _shown(pages, r"GOSSAMER_[A-Z0-9_]*[A-Z0-9]\b"):
        if name not in of_github:
            yield Item(name, name in _words_of_the_sources())


def _identifiers(code: str) -> set[str]:
    return set(re.findall(r"[A-Za-z_]\w*", re.sub(r"/\*.*?\*/", "", code, flags=re.DOTALL)))


def _c_api(files: Files) -> Iterator[Item]:
    """Yield the declarations of gossamer.h, with the members of its types."""
    header = (ROOT / "firmware/fleet/include/gossamer.h").read_text("utf-8")
    types = {name: body for body, name in re.findall(r"^typedef [^\n]*\{(.*?)^\} (\w+);", header, re.M | re.S)}
    for name, section in _sections(files.get("docs/reference/c-api.md", "")):
        body = re.search(r"^typedef [^\n]*\{(.*?)^\}", re.sub(r"/\*.*?\*/", "", section, flags=re.S), re.M | re.S)
        members = re.findall(r"([A-Za-z_]\w*)(?:\)\([^)]*\)|\[\w*\]| = \w+)?[;,]", body[1]) if body else []
        offered = _identifiers(types.get(name, ""))
        yield Item(name, name in _identifiers(header), [Item(member, member in offered) for member in members])


def _paths(files: Files) -> Iterator[Item]:
    """Yield the paths below firmware/ that users build from. Links only point to sources, and are left out."""
    for path in _shown(files, r"(?:[ `]|\}/)(firmware/[\w./-]*\w)"):
        yield Item(path, (ROOT / path).exists())
