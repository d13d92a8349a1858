"""Trace `x += y` and `x *= y` as the changes in place that they are. torch.fx records `x + y` and `x * y`."""

from __future__ import annotations

import operator
from typing import Any

import torch


class _Proxy(torch.fx.Proxy):  # type: ignore[misc]
    def __iadd__(self, other: Any) -> Any:
        return self._in_place(operator.add, other)

    def __imul__(self, other: Any) -> Any:
        return self._in_place(operator.mul, other)

    def _in_place(self, function: Any, other: Any) -> Any:
        result = function(self, other)
        result.node.meta["inplace"] = True
        return result


class Tracer(torch.fx.Tracer):  # type: ignore[misc]
    """Mark such nodes with `meta["inplace"]`."""

    def proxy(self, node: Any) -> Any:
        return _Proxy(node, self)
