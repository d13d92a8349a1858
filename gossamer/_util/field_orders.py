"""Keep positional calls working for dataclasses whose fields were released in two orders."""

from __future__ import annotations

from collections.abc import Callable
from functools import wraps
from inspect import Parameter, signature
from types import UnionType
from typing import Any, TypeVar

_Class = TypeVar("_Class", bound=type[Any])


def other_order(*names: str, after: str, first_is: type | UnionType) -> Callable[[_Class], _Class]:
    """Let a dataclass also be called with the fields `names` directly behind the field `after`.

    A call means that order if the first of these arguments is of the type `first_is`, which the field that is declared
    in its place must never have. So does a call with more positional arguments than the declared order takes.
    """

    def decorate(cls: _Class) -> _Class:
        declared = cls.__init__
        parameters = signature(cls).parameters.values()
        positional = [one.name for one in parameters if one.kind is Parameter.POSITIONAL_OR_KEYWORD]
        shared = positional.index(after) + 1

        @wraps(declared)
        def initialize(self: object, *args: object, **kwargs: object) -> None:
            rest = args[shared:]
            if 0 < len(rest) <= len(names) and (isinstance(rest[0], first_is) or len(args) > len(positional)):
                declared(self, *args[:shared], **dict(zip(names, rest, strict=False)), **kwargs)
            else:
                declared(self, *args, **kwargs)

        cls.__init__ = initialize
        return cls

    return decorate
