"""Check the options that say where the work of `study` and `fit` runs."""

from __future__ import annotations

from gossamer.errors import GossamerError


def check_engine(engine: str, jobs: int | None, address: str | None) -> None:
    """Refuse options that are wrong or would be ignored. Raises GossamerError."""
    if engine not in ("local", "ray"):
        of_trials = '; for the engine of a study\'s trials, write engine = "torch" in [study] or a [[case]]'
        raise GossamerError(f"is {engine!r}", "--engine", f"allowed local or ray{of_trials * (engine == 'torch')}")
    if engine == "local" and address is not None:
        raise GossamerError("applies only to a Ray cluster", "--ray-address", "add --engine ray")
    if jobs is not None and (engine == "ray" or jobs < 1):
        raise GossamerError("counts the cores of this machine to use", "--jobs", "give 1 or more, without --engine ray")
