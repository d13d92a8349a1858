"""Write a small study, and run its trials in this process."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

EXAMPLE = Path(__file__).parents[2] / "examples" / "digits_gist.toml"
SMALL = '{ "experiment.nodes" = 5, "experiment.rounds" = 3, "train.local_steps" = 4, "topology.kind" = "ring" }'


def write(folder: Path, *lines: str, seeds: str = "2") -> Path:
    path = folder / "study.toml"
    head = ["[study]", 'name = "small"', f'experiment = "{EXAMPLE}"', f"seeds = {seeds}", f"set = {SMALL}"]
    path.write_text("\n".join([*head, *lines]), "utf-8")
    return path


class Here:
    """Work in this process, in the order given (`gossamer.runs.studying.Workers`)."""

    def __enter__(self) -> Here:
        return self

    def __exit__(self, *_: object) -> None: ...

    def map(self, function: Callable[..., Any], calls: Sequence[tuple[Any, ...]]) -> Iterator[tuple[int, Any]]:
        for number, call in enumerate(calls):
            yield number, function(*call)
