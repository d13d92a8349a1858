"""Seed the global random generators that a user's code draws from, and call functions of the seed."""

from __future__ import annotations

import inspect
import random
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

import numpy as np

from gossamer.errors import ExperimentError, Problem
from gossamer.util.code_copy import USER_CODE_LOCK


@contextmanager
def seeded(seed: int, numpy_seed: Any = None) -> Iterator[None]:
    """Seed the generators of Python (which Keras draws from), numpy and an imported PyTorch, and restore them."""
    with USER_CODE_LOCK, ExitStack() as stack:
        stack.callback(random.setstate, random.getstate())
        random.seed(seed)
        stack.callback(np.random.set_state, np.random.get_state())  # noqa: NPY002
        np.random.seed(seed % 2**32 if numpy_seed is None else numpy_seed)  # noqa: NPY002
        if (torch := sys.modules.get("torch")) is not None:
            is_on_gpu = torch.cuda.is_initialized()
            stack.enter_context(torch.random.fork_rng(range(torch.cuda.device_count()) if is_on_gpu else []))
            (torch if is_on_gpu else torch.default_generator).manual_seed(seed)
        yield


def is_seeded_function(value: Any) -> bool:
    """Tell a function or a class from a Keras or PyTorch model, which can be called too."""
    libraries = {kind.__module__.partition(".")[0] for kind in type(value).__mro__}
    is_model = not libraries.isdisjoint(("torch", "keras", "tf_keras")) and not inspect.isroutine(value)
    return callable(value) and (isinstance(value, type) or not is_model)


def call_with_seed(function: Callable[..., Any], seed: int) -> Any:
    """Call a function with the seed, if it takes one. A class takes it only as a parameter of that name."""
    name = getattr(function, "__name__", "function")
    parameters = inspect.signature(function).parameters
    needed = [one for one in parameters.values() if one.default is one.empty and one.kind <= one.POSITIONAL_OR_KEYWORD]
    if [one.name for one in needed] == ["node"]:
        fix = "give a list with an item for each node, or name the parameter `seed`"
        raise ExperimentError([Problem("", name, "takes `node`, but is called only once, with the seed", fix)])
    named = {"seed": seed} if "seed" in parameters else {}
    arguments = [seed] if needed and not named and not isinstance(function, type) else []
    try:
        inspect.signature(function).bind(*arguments, **named)
    except TypeError as error:
        fix = "give its arguments in a lambda, as in lambda seed: Net(hidden=64)"
        raise ExperimentError([Problem("", name, f"cannot be called with only the seed: {error}", fix)]) from None
    had_torch = "torch" in sys.modules
    with seeded(seed):
        result = function(*arguments, **named)
        result = list(result) if isinstance(result, Iterator) else result
    # If the function itself has imported PyTorch, that was not seeded.
    return result if had_torch or "torch" not in sys.modules else call_with_seed(function, seed)
