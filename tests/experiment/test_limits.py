"""What is beyond the stated limits is refused before it is read or built, and small files need little memory."""

from __future__ import annotations

import gzip
import tracemalloc
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from gossamer import models
from gossamer.errors import ExperimentError
from gossamer.experiment import load_experiment
from gossamer.models.files import bytes
from tests.messages import mentions
from tests.models.test_kept_tables import experiment, table


@contextmanager
def allocating_at_most(megabytes: int) -> Iterator[None]:
    """Count what is requested, even if it is never touched, as a cap on the address space does."""
    tracemalloc.start()
    try:
        yield
        assert tracemalloc.get_traced_memory()[1] < megabytes << 20
    finally:
        tracemalloc.stop()


@pytest.mark.parametrize("name", ["t.csv", "t.csv.gz"])
def test_fifty_rows_need_little_memory(tmp_path, name):
    text = table(rows=50)
    (tmp_path / "t.csv.gz").write_bytes(gzip.compress(text.encode()))
    own = experiment(tmp_path, {"t.csv": text}, file=name)
    with allocating_at_most(20):
        assert len(models.deal(own).dataset.y) == 50


@pytest.mark.parametrize(
    "overrides, limit",
    [
        (['data.file="huge.csv"'], "2,147,483,648"),
        (['topology.kind="file"', 'topology.path="huge.csv"'], "134,217,728"),
        (['churn.trace="huge.csv"'], "134,217,728"),
    ],
)
def test_a_huge_file_is_refused_unread(tmp_path, overrides, limit):
    experiment(tmp_path, {"t.csv": table()})
    with (tmp_path / "huge.csv").open("wb") as file:
        file.truncate(2**31 + 1)
    with allocating_at_most(20), pytest.raises(ExperimentError) as error:
        load_experiment(tmp_path / "kept.toml", overrides)
    (tmp_path / "huge.csv").unlink()
    assert mentions(str(error.value), "huge.csv", limit)


def test_a_file_that_unpacks_beyond_the_limit_is_not_held_in_memory(tmp_path, monkeypatch):
    monkeypatch.setattr(bytes, "_HELD_BYTES", 1 << 20)
    content = table().encode() + b" " * (30 << 20)
    (tmp_path / "t.csv.gz").write_bytes(gzip.compress(content, 1))
    assert bytes.read_bytes([str(tmp_path / "t.csv.gz")], None, bytes.Findings("t")) == [content]
    monkeypatch.setattr(bytes, "BYTES_MAX", 25 << 20)
    own = experiment(tmp_path, {"t.csv": ""}, file="t.csv.gz")
    with allocating_at_most(10), pytest.raises(ExperimentError, match="has over 26,214,400 bytes"):
        models.deal(own)


@pytest.mark.parametrize(
    "kind, option, links",
    [
        ("full", "redraw=false", "1,799,970,000"),
        ("regular", "degree=2000", "60,000,000"),
        ("erdos_renyi", "probability=0.5", "899,985,000"),
        ("geometric", "radius=0.1", "51,83"),
        ("clustered", "clusters=2", "899,970,002"),
    ],
)
def test_too_many_links_are_refused_before_they_are_built(tmp_path, kind, option, links):
    experiment(tmp_path, {"t.csv": table()})
    overrides = ["experiment.nodes=60000", f'topology.kind="{kind}"', f"topology.{option}"]
    with pytest.raises(ExperimentError, match=rf"about {links}.* the limit is 50,000,000"):
        load_experiment(tmp_path / "kept.toml", overrides)
    assert load_experiment(tmp_path / "kept.toml", ["experiment.nodes=4000", *overrides[1:]]).experiment.nodes == 4000


def test_the_policy_decides_whether_all_nodes_are_linked(tmp_path):
    experiment(tmp_path, {"t.csv": table()})
    file, many = tmp_path / "kept.toml", "experiment.nodes=60000"
    assert load_experiment(file, [many, 'topology.kind="full"', 'policy.name="local"']).experiment.nodes == 60000
    with pytest.raises(ExperimentError, match=r"policy\.name: .* 1,799,970,000 links"):
        load_experiment(file, [many, 'policy.name="epidemic"'])
