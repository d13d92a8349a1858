"""Trace `x += y` and `x *= y` as the changes in place that they are. torch.fx records `x + y` and `x * y`."""

from __future__ import annotations

import operator
import threading
from typing import Any, override

import torch


class _Proxy(torch.fx.Proxy):
    def __iadd__(self, other: Any) -> Any:
        return self._in_place(operator.add, other)

    def __imul__(self, other: Any) -> Any:
        return self._in_place(operator.mul, other)

    def _in_place(self, function: Any, other: Any) -> Any:
        result = function(self, other)
        result.node.meta["inplace"] = True
        return result


class Tracer(torch.fx.Tracer):
    """Mark such nodes with `meta["inplace"]`. Modules that other threads use meanwhile are left alone."""

    def __init__(self) -> None:
        super().__init__()
        self._thread = threading.current_thread()

    @override
    def call_module(self, module: Any, forward: Any, args: Any, kwargs: Any) -> Any:
        if threading.current_thread() is not self._thread:
            return forward(*args, **kwargs)
        return super().call_module(module, forward, args, kwargs)

    @override
    def getattr(self, name: str, value: Any, cache: Any) -> Any:
        return super().getattr(name, value, cache) if threading.current_thread() is self._thread else value

    @override
    def proxy(self, node: Any) -> Any:
        return _Proxy(node, self)
