"""Data and graphs in the forms that other libraries give are taken, or refused with the form to use."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Set
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer.api import given
from gossamer.rules import RulesError, load
from tests.experiment.small_run import BASE, HEAD

X, Y = np.zeros((6, 32)), np.arange(6) % 2


@pytest.mark.parametrize(
    ("data", "said"),
    [
        ({"shards": [X] * 2}, r"data.shards\[0\]: is not a pair of samples and labels; give a pair"),
        ({"shards": [[{"image": 1, "label": 0}] * 2] * 2}, r"data.shards\[0\]: is not a pair"),
        (
            {"shards": [(X, Y), (X, Y[:5])]},
            r"data.shards\[1\]: has samples of shape \[6, 32\] and labels of shape \[5\]",
        ),
        ({"shards": []}, "data.shards: is not a list of shards"),
        ({"shards": 4}, "data.shards: is not a list of shards"),
        ({"x": X, "y": Y, "test": [(X, Y)] * 2}, "has 2 test sets for 0 shards; give one pair"),
        ({"shards": [(X, Y)] * 3, "test": [(X, Y)] * 4}, "has 4 test sets for 3 shards"),
    ],
    ids=range(7),
)
def test_data_in_another_form_is_refused_in_words(data: dict[str, Any], said: str) -> None:
    with pytest.raises(gs.ExperimentError, match=said):
        gs.check({**BASE, "data": data})


def test_shards_tell_a_model_the_shape_of_its_input(monkeypatch: pytest.MonkeyPatch) -> None:
    shapes = []
    monkeypatch.setattr(given, "put_model", lambda _, samples, *others: shapes.append(samples.shape[1:]))
    given.as_files({**BASE, "data": {"shards": zip([np.zeros((6, 1, 8, 8))] * 2, [Y] * 2, strict=True)}})
    assert shapes == [(1, 8, 8)]


class Edges(Mapping, Set):
    """Behave as networkx's `G.edges`: a set of pairs, and a mapping from these to their data."""

    def __iter__(self) -> Iterator[tuple[int, int]]:
        return iter([(0, 1), (1, 2), (2, 3)])

    def __len__(self) -> int:
        return 3

    def __getitem__(self, link: tuple[int, int]) -> dict[str, Any]:
        return {}


def test_the_edges_of_a_graph_are_links() -> None:
    experiment = gs.check({**BASE, "topology": {"kind": "file", "links": Edges()}})
    assert experiment.topology.links == ((0, 1), (1, 2), (2, 3))


def links_of(text: str, folder: Path) -> Any:
    (folder / "links.txt").write_text(text, "utf-8")
    return gs.check({**BASE, "topology": {"kind": "file", "path": folder / "links.txt"}}).topology.links


@pytest.mark.parametrize(
    "text", ["0 1 {}\n1 2 {}\n2 3 {}\n", "4\n0 1\n1 0\n1 2\n2 1\n2 3\n3 2\n", "\ufeff0,1\r\n1,2\r\n2,3\r\n"]
)
def test_edge_lists_of_other_programs_are_read(text: str, tmp_path: Path) -> None:
    assert links_of(text, tmp_path) == ((0, 1), (1, 2), (2, 3))


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("0 1 {'weight': 3}\n", "links have no weights"),
        ("0 1\n1 2 0.5\n2 3 0.5\n", r"^\S*links.txt:2: '1 2 0.5' .*the policy decides.*constant table.*$"),
        ("0 1 0.5\n2 9\n", "links.txt:2: there is no node 9"),
        ("96\n0 1\n1 0\n", "links.txt:1: the file is for 96 nodes, and experiment.nodes is 4"),
        ("0 1\n1 0\n1 2\n", "links.txt:2: the link 0 1 is already on line 1"),  # a directed graph
    ],
)
def test_edge_lists_that_mean_more_are_refused(text: str, said: str, tmp_path: Path) -> None:
    with pytest.raises(gs.ExperimentError, match=said):
        links_of(text, tmp_path)


def test_what_nodes_cannot_do_is_not_taken_for_a_slip(tmp_path: Path) -> None:
    with pytest.raises(gs.ExperimentError, match=r"train\.loss.*unknown.*train\.task"):
        gs.check(BASE, set={"train.loss": "mse"})
    (tmp_path / "mine.py").write_text(HEAD + "    def share(self): self.pack(self.gradient[0])\n")
    with pytest.raises(RulesError, match="share cannot use `gradient`; see_gradient can"):
        load("mine.py:Mine", tmp_path)
