"""Choose the device that PyTorch computes on, and make its results repeatable."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

import torch

from gossamer.errors import RunError


def choose_device(name: str | None) -> torch.device:
    """Return the device of `train.device`, which by default is PyTorch's accelerator if there is one."""
    if name is None:
        return torch.accelerator.current_accelerator(check_available=True) or torch.device("cpu")
    try:
        return torch.zeros(1, device=name).cpu().to(name).device
    except (RuntimeError, AssertionError, ImportError) as error:  # A build without CUDA asserts.
        what = f"is {name!r}, which PyTorch cannot use here: {str(error).splitlines()[0]}"
        raise RunError(what, "train.device", 'remove it, or write "cpu"') from None


def seed_device(device: torch.device, seed: int) -> None:
    """Seed the generators that modules on a device draw from."""
    if device.type == "cpu":
        torch.default_generator.manual_seed(seed)
    else:
        torch.manual_seed(seed)


@contextmanager
def repeatable(device: torch.device, threads: int) -> Iterator[None]:
    """Within the block, use so many threads, and only deterministic kernels with the full precision of float32.

    The random generators get their states back afterwards.
    """
    with ExitStack() as stack:
        stack.enter_context(torch.random.fork_rng([device] if device.type == "cuda" else []))
        stack.callback(torch.set_num_threads, torch.get_num_threads())
        torch.set_num_threads(threads)
        if device.type != "cpu":
            os.environ.setdefault("CUBLAS_WORKSPACE_CONFIG", ":4096:8")
            was_on = torch.are_deterministic_algorithms_enabled()
            only_warned = torch.is_deterministic_algorithms_warn_only_enabled()
            stack.callback(torch.use_deterministic_algorithms, was_on, warn_only=only_warned)
            torch.use_deterministic_algorithms(True, warn_only=True)
            stack.enter_context(torch.backends.cudnn.flags(enabled=True, deterministic=True, allow_tf32=False))
        yield
