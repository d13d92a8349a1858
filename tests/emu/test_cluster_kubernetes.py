"""The files for Kubernetes, judged by a real API server: a namespace with the strictest rules takes all of it."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from gossamer.experiment import load_experiment
from gossamer.twin_emu.clusters import manifest
from tests.emu.kubernetes_server import Server, kubernetes
from tests.emu.test_cluster import EXAMPLE, SMALL

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    with kubernetes(tmp_path_factory.mktemp("kubernetes")) as found:
        found.make_namespace("strict", **{"pod-security.kubernetes.io/enforce": "restricted"})
        yield found


def write(folder: Path, run: str) -> dict[str, Any]:
    """Write a cluster's files; return its objects by kind and name."""
    manifest.write(load_experiment(EXAMPLE, [*SMALL, f"emu.run={run}"]), "kubernetes", folder, "gossamer:latest")
    texts = [(folder / name).read_text() for name in ("cluster.yaml", "record.yaml")]
    found = [document for text in texts for document in yaml.safe_load_all(text)]
    return {f"{thing['kind']} {thing['metadata']['name']}": thing for thing in found}


def pods(objects: dict[str, Any]) -> dict[str, Any]:
    """Return the pods that controllers would make: of what holds a template the server judges the template little."""
    made = {}
    for name, thing in objects.items():
        if thing["kind"] == "Pod":
            made[name] = thing
        elif template := thing["spec"].get("template") if "spec" in thing else None:
            metadata = {**template["metadata"], "name": thing["metadata"]["name"]}
            made[name] = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": template["spec"]}
    return made


@pytest.mark.parametrize("run", ["tuesday", "It-ends-with_a-dash--", "_"])
def test_a_strict_namespace_takes_every_object_and_pod(server: Server, tmp_path: Path, run: str) -> None:
    objects = write(tmp_path / "cluster", run)
    for file in ("cluster.yaml", "record.yaml"):
        done, said = server.ask(
            *("apply", "-n", "strict", "--dry-run=server", "--validate=strict", "-f", str(tmp_path / "cluster" / file))
        )
        assert done, said
    assert len(pods(objects)) == 5
    for name, pod in pods(objects).items():
        done, said = server.ask("create", "-n", "strict", "--dry-run=server", "-o", "json", "-f", "-", given=pod)
        assert done, f"{name}: {said}"
        # With what the server puts in where a pod says nothing.
        for container in json.loads(said)["spec"]["containers"]:
            assert container["imagePullPolicy"] == "IfNotPresent", name
            assert container["resources"]["requests"], name
            places = {mount["mountPath"].replace("/var/run/", "/run/"): mount for mount in container["volumeMounts"]}
            for place, mount in places.items():  # nothing can be mounted in what cannot be written
                assert not mount.get("readOnly") or not any(other.startswith(f"{place}/") for other in places), name


def test_the_strict_namespace_is_strict(server: Server, tmp_path: Path) -> None:
    pod = next(iter(pods(write(tmp_path / "cluster", "tuesday")).values()))
    del pod["spec"]["securityContext"]["seccompProfile"]
    done, said = server.ask("create", "-n", "strict", "--dry-run=server", "-f", "-", given=pod)
    assert not done and "seccompProfile" in said


def test_only_a_clusters_own_pods_reach_its_broker_and_gateway(tmp_path: Path) -> None:
    own, other = write(tmp_path / "one", "one"), write(tmp_path / "other", "other")
    policy = own["NetworkPolicy gossamer-one-network"]["spec"]
    ((source,),) = (rule["from"] for rule in policy["ingress"])
    assert policy["policyTypes"] == ["Ingress"] and source.keys() == {"podSelector"}
    for selector in (policy["podSelector"], source["podSelector"]):
        wanted = selector["matchLabels"].items()
        assert all(wanted <= pod["metadata"]["labels"].items() for pod in pods(own).values())
        assert not any(wanted <= pod["metadata"]["labels"].items() for pod in pods(other).values())


def test_two_clusters_share_no_name_and_each_finds_its_own(tmp_path: Path) -> None:
    one, other = write(tmp_path / "one", "a-b"), write(tmp_path / "other", "a_b")
    assert not one.keys() & other.keys()
    for objects, folder in ((one, tmp_path / "one"), (other, tmp_path / "other")):
        services = [name.removeprefix("Service ") for name in objects if name.startswith("Service ")]
        broker = load_experiment(folder / "experiment.toml").emu.broker
        assert broker.removeprefix("mqtt://").removesuffix(":1883") in services
        node = next(pod for name, pod in pods(objects).items() if name.endswith("-node"))
        words = node["spec"]["containers"][0]["args"]
        assert words[words.index("--gateway") + 1].removesuffix(":7000") in services
