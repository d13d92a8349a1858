"""A study on a cluster whose machines cannot see its folder."""

from __future__ import annotations

import csv
import json
import struct
import tempfile
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.experiment import MIRROR, Experiment, load_experiment
from gossamer.preparing import prepare
from gossamer.runs.parcels import Sender, remove_copies, with_original_paths
from gossamer.runs.ray import RayWorkers
from gossamer.runs.studying import find_problems
from gossamer.trials.copies import copy_files, in_mirror, with_copied_code
from tests.local_ray import local_ray
from tests.models import test_boxes as boxes

FILES = {
    "mine.py": """
from gossamer.rules import Rules
class Mine(Rules):
    def share(self):
        self.pack(1.0)
        self.send(0)
""",
    "slower.py": """
from gossamer.rules import Rules
class Slower(Rules):
    def begin_round(self): self.rate = self.rate / 2.0
""",
    "line.txt": "0 1\n1 2\n",
    "measure.py": "def first(view): return {'first': view.weights[0]}",
    "experiment.toml": """
experiment = { name = "far", seed = 1, nodes = 3, rounds = 2 }
data = { file = "data/train.npz" }
model = { layers = [4, 2], weights = "start.npy" }
train = { batch = 4, local_steps = 2, lr = 0.1 }
policy = { name = "mine.py:Mine" }
schedule = { policy = "slower.py:Slower" }
topology = { kind = "file", path = "line.txt" }
metrics = { callback = "measure.py:first" }
""",
    "study.toml": """
study = { name = "far", experiment = "experiment.toml", seeds = 2 }
case = [{ name = "mine" }, { name = "shipped", set = { "policy.name" = "fedprox" } }]
""",
}


@pytest.fixture
def head(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return the folder of a study that names every kind of file; temporary files go to `worker` beside it."""
    folder, random = tmp_path / "head", np.random.default_rng(0)
    (folder / "data").mkdir(parents=True)
    for name, text in FILES.items():
        (folder / name).write_text(text)
    np.savez(folder / "data" / "train", x=random.normal(size=(60, 4)).astype(np.float32), y=np.arange(60) % 2)
    np.save(folder / "start.npy", random.normal(size=10).astype(np.float32))
    (tmp_path / "worker").mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / "worker"))
    return folder


@contextmanager
def out_of_sight(folder: Path) -> Iterator[None]:
    hidden = folder.rename(folder.with_name("hidden"))
    try:
        yield
    finally:
        hidden.rename(folder)


class Store:
    """Stand in for a cluster's object store, and count the contents of files that go in and out."""

    def __init__(self) -> None:
        self.objects: list[Any] = []
        self.sent: Counter[bytes] = Counter()
        self.fetched: Counter[bytes] = Counter()

    def put(self, value: Any) -> int:
        self.objects.append(value)
        self.sent.update(item for item in value if isinstance(item, bytes))
        return len(self.objects) - 1

    def get(self, reference: int) -> Any:
        self.fetched.update(item for item in self.objects[reference] if isinstance(item, bytes))
        return self.objects[reference]


def loaded(head: Path, changes: Sequence[str] = ()) -> Experiment:
    return with_copied_code(load_experiment(head / "experiment.toml", changes), {})


def inputs_of(experiment: Experiment) -> tuple[bytes, list[bytes], tuple[str, ...]]:
    job = prepare(experiment)
    return job.image, [x.tobytes() for x, _ in job.shards], job.warnings


def test_each_file_is_sent_and_fetched_once_for_all_trials(head: Path) -> None:
    store, changes = Store(), ([], ["experiment.seed=2"], ["policy.name=fedprox"])
    sender, experiments = Sender(store.put), [loaded(head, own) for own in changes]
    deliveries, expected = [sender.send(one) for one in experiments], [inputs_of(one) for one in experiments]
    with out_of_sight(head):
        pairs = zip(deliveries, experiments, strict=True)
        assert [delivery.call(inputs_of, one, (), store.get) for delivery, one in pairs] == expected
    assert list(store.sent.values()) == [1] * 2 and store.fetched == store.sent
    remove_copies(sender.study)
    assert not list((head.parent / "worker").iterdir())


@pytest.mark.parametrize("is_same", [True, False])
def test_a_machine_reads_its_own_files_only_if_they_are_the_same(is_same: bool, head: Path) -> None:
    store, experiment = Store(), load_experiment(head / "experiment.toml")
    delivery, expected = Sender(store.put).send(experiment), inputs_of(experiment)
    if not is_same:
        np.save(head / "start.npy", np.ones(10, np.float32))
    assert delivery.call(inputs_of, experiment, (), store.get) == expected
    assert bool(store.fetched) != is_same


@pytest.mark.parametrize(
    "changes",
    [
        ["data.file=images", "data.format=idx", "data.labels_file=labels"],
        ["data.file=train.json", "data.format=leaf", "data.test_file=test.json"],
        ["model.node_weights=starts.npy"],
    ],
)
def test_further_files_are_sent(changes: list[str], head: Path) -> None:
    (head / "images").write_bytes(struct.pack(">4I", 0x803, 60, 2, 2) + bytes(range(240)))
    (head / "labels").write_bytes(struct.pack(">2I", 0x801, 60) + bytes([0, 1] * 30))
    for number, name in enumerate(("train.json", "test.json")):
        own = {"x": np.random.default_rng(number).random((60, 4)).tolist(), "y": [0, 1] * 30}
        (head / name).write_text(json.dumps({"users": ["a"], "num_samples": [60], "user_data": {"a": own}}))
    np.save(head / "starts.npy", np.arange(30, dtype=np.float32).reshape(10, 3))
    store, experiment = Store(), loaded(head, changes)
    delivery, expected = Sender(store.put).send(experiment), inputs_of(experiment)
    with out_of_sight(head):
        assert delivery.call(inputs_of, experiment, (), store.get) == expected


def test_a_problem_names_the_original_file(head: Path) -> None:
    (head / "data" / "train.npz").write_text("no arrays")
    store, experiment = Store(), loaded(head)
    delivery, expected = Sender(store.put).send(experiment), find_problems(experiment)
    assert str(head / "data" / "train.npz") in str(expected[0][0])
    with out_of_sight(head):
        assert delivery.call(find_problems, experiment, (), store.get) == expected


@pytest.mark.long
@pytest.mark.parametrize("kind", ["yolo", "coco", "edge_impulse"])
def test_images_are_sent_with_the_file_that_names_them(kind: str, head: Path) -> None:
    for number, scene in enumerate(boxes.SCENES):
        boxes.draw(head / "images" / f"{number}.jpg", scene)
    for part in ("val", "test"):
        boxes.draw(head / part / "0.jpg", boxes.SCENES[0])
    yaml = f"train: {head / 'images'}\nval: [val]\ntest: test\nnames: [cat, dog]"  # `val` is left out, with a warning
    files = boxes.yolo(yaml=yaml) | {"labels/9.txt": ""} if kind == "yolo" else getattr(boxes, kind)()
    store, experiment, mirror = Store(), load_experiment(boxes.write(head, files)), head.parent / "study" / MIRROR
    copy_files([experiment], mirror)
    copied, expected = in_mirror(experiment, mirror), inputs_of(experiment)
    with out_of_sight(head):
        assert with_original_paths(inputs_of(copied), mirror) == expected
        delivery = Sender(store.put).send(copied)
    with out_of_sight(head), out_of_sight(mirror):
        assert with_original_paths(delivery.call(inputs_of, copied, (), store.get), mirror) == expected


@pytest.mark.long
def test_two_nodes_without_a_shared_folder_give_the_table_of_one_machine(
    head: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(tempfile, "tempdir", None)
    study = ["study", str(head / "study.toml"), "--out"]
    assert main([*study, str(tmp_path / "here"), "--jobs", "1"]) == 0
    local_ray(monkeypatch, tmp_path / "home")
    from ray.cluster_utils import Cluster

    map_, copies = RayWorkers.map, set()

    def map_unseen(self: RayWorkers, function: Any, calls: Any) -> Any:
        """Hide the study's folder and its copies from before the first call is made until the last has ended."""
        deliveries = {id(call): self._delivery(call) for call in calls}
        (mirror,) = (folder for folder in Path(calls[0][0].data.file[0]).parents if folder.name == MIRROR)
        with monkeypatch.context() as patch, out_of_sight(head), out_of_sight(mirror):
            patch.setattr(self, "_delivery", lambda call: deliveries[id(call)])
            results = list(map_(self, function, calls))
        copies.update((tmp_path / "worker").rglob("train.npz"))
        return iter(results)

    monkeypatch.setattr(RayWorkers, "map", map_unseen)
    cluster = Cluster(initialize_head=True, head_node_args={"num_cpus": 0, "include_dashboard": False})
    try:
        with monkeypatch.context() as patch:
            patch.setenv("TMPDIR", str(tmp_path / "worker"))
            cluster.add_node(num_cpus=1)
        assert main([*study, str(tmp_path / "far"), "--engine", "ray", "--ray-address", cluster.address]) == 0
    finally:
        cluster.shutdown()
    table = (tmp_path / "far" / "table.csv").read_text()
    assert table == (tmp_path / "here" / "table.csv").read_text()
    assert [row["case"] for row in csv.DictReader(table.splitlines()) if row["first"]] == ["mine"] * 2 + ["shipped"] * 2
    assert len(copies) == 1 and not copies.pop().exists()
