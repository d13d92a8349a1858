"""Spell the options in a message as the arguments of the Python function that was called.

Messages are written once, for the command line. `--resume` then becomes `resume=True`, `--on sim` becomes `on="sim"`,
and `--set train.lr=0.1` becomes `set={"train.lr": 0.1}`. A whole command in a message stays as it is.
"""

from __future__ import annotations

import inspect
import json
import re
import shlex
from collections.abc import Callable, Mapping
from contextvars import ContextVar
from dataclasses import replace
from functools import partial, wraps
from typing import Final

from gossamer.errors import ExperimentError, GossamerError, Problem
from gossamer.util.settings import parse_value

_Parameters = Mapping[str, inspect.Parameter]

_CALLED: Final[ContextVar[_Parameters]] = ContextVar("called")
_OVERRIDE: Final = r"""--set (?:(?:'[^']*'|"'")+|"[^"]*"|[\w.]+=\S*?(?=[,;.)`]?(?:\s|$)))"""
_MENTION: Final = re.compile(
    rf"""(?<![\w/\\.-])(?:
        gossamer\ [a-z]+[^`;\n]*
        | (?P<overrides>(?-x:{_OVERRIDE}(?: {_OVERRIDE})*))
        | --(?P<name>[a-z]+(?:-[a-z]+)*)(?:\ (?P<value>\w[\w.]*\b))?
    )""",
    re.VERBOSE,
)


def python_spelling[**Arguments, Result](function: Callable[Arguments, Result]) -> Callable[Arguments, Result]:
    """Decorate a function of the API, so that its errors and `spelled` name its own arguments."""
    parameters = inspect.signature(function).parameters

    @wraps(function)
    def call(*args: Arguments.args, **kwargs: Arguments.kwargs) -> Result:
        token = _CALLED.set(parameters)
        try:
            return function(*args, **kwargs)
        except GossamerError as error:
            _respell(error)
            raise
        finally:
            _CALLED.reset(token)

    return call


def spelled(text: str) -> str:
    """Return a text with the arguments of the function that is being called, in place of their options."""
    return _MENTION.sub(partial(_as_argument, _CALLED.get({})), text)


def _respell(error: GossamerError) -> None:
    if isinstance(error, ExperimentError):
        ExperimentError.__init__(error, map(_respelled, error.problems))
        return
    error.what = spelled(error.what)
    error.where = error.where and spelled(error.where)
    error.mend = error.mend and spelled(error.mend)


def _respelled(problem: Problem) -> Problem:
    # The problem has the override's key anyway, and its value may be a large array.
    where = "set" if problem.where.startswith("--set ") else spelled(problem.where)
    return replace(problem, where=where, what=spelled(problem.what), mend=problem.mend and spelled(problem.mend))


def _as_argument(parameters: _Parameters, found: re.Match[str]) -> str:
    if found["overrides"] and "set" in parameters:
        return f"set={{{', '.join(map(_as_item, re.findall(_OVERRIDE, found['overrides'])))}}}"
    name, value = (found["name"] or "").replace("-", "_"), found["value"]
    if name not in parameters:
        return found[0]
    rest = f" {value}" if value else ""
    if parameters[name].default is False:
        return f"{name}=True{rest}"
    if value and re.fullmatch(r"[\d.]+|[A-Z]+", value):  # a number, or a placeholder such as FILE
        return f"{name}={value}"
    if value and repr(value) in str(parameters[name].annotation):  # one of the choices of a Literal
        return f'{name}="{value}"'
    return f"`{name}`{rest}"


def _as_item(override: str) -> str:
    """Turn `--set key=value` into an item of a dictionary."""
    word = override.removeprefix("--set ")
    key, _, text = (shlex.split(word)[0] if word.startswith("'") else word.removeprefix('"')).partition("=")
    if word.startswith('"'):  # Windows has these quotes.
        text = text.removesuffix('"')
    try:
        value = parse_value(text) if text else ...
    except ExperimentError:
        value = ...
    shown = json.dumps(value, ensure_ascii=False) if isinstance(value, str) else repr(value).replace("Ellipsis", "...")
    return f'"{key}": {shown}'
