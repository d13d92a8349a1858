"""Say how a user's files were dealt to the nodes, and warn where that may not be what was meant."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from gossamer.experiment import Experiment, folder_numbers
from gossamer.models._dataset import Confirmation, Dataset

_SHOWN: Final = 3


def file_notes(experiment: Experiment, dataset: Dataset) -> Iterator[str]:
    """Yield notes about the partition and the test set."""
    data, nodes = experiment.data, experiment.experiment.nodes
    paths = [Path(path) for path in data.file or ()]
    if data.is_by_file and nodes > 1:
        yield Confirmation(_dealt(paths, data.groups_of_files, nodes))
    elif data.has_rows and len(paths) > 1 and "partition" not in data.model_fields_set:
        folders = folder_numbers(paths)
        if nodes == (max(folders) + 1 if folders else len(paths)):
            yield (
                f"the {nodes} {'folders' if folders else 'files'} are pooled and dealt out again at random; "
                'to give each node one of them, set data.partition = "groups"'
            )
    if dataset.is_log and dataset.test is None and data.hold_out is None:
        yield (
            "the rows seem to be in the order of time, so test samples that are drawn at random resemble their "
            'neighbours in training, and the score may be too good; set data.hold_out = "last", '
            'or "random" if the rows are independent after all'
        )


def _dealt(paths: list[Path], groups: tuple[int, ...], nodes: int) -> str:
    common = os.path.commonpath([path.parent for path in paths])
    shown = []
    for node in range(min(nodes, _SHOWN)):
        own = [path for path, group in zip(paths, groups, strict=True) if group % nodes == node]
        if own:
            more = f" and {len(own) - 1} more" if len(own) > 1 else ""
            shown.append(f"node {node} has {own[0].relative_to(common).as_posix()}{more}")
    return f"each file stays on one node: {', '.join(shown)}{', and so on' if nodes > _SHOWN else ''}"
