"""The memory that a cluster reserves, the code that its image gets, and what its pods mount."""

import re
import tarfile
from types import SimpleNamespace
from unittest.mock import Mock

from gossamer.experiment import load_experiment
from gossamer.twin_emu.clusters import manifest, manifest_image, manifest_needs
from gossamer.twin_emu.clusters.manifest_needs import Memory, Needs
from tests.emu.test_cluster import EXAMPLE, SMALL, documents

MIB = 1 << 20


def test_each_part_of_a_job_counts_in_the_memory(monkeypatch):
    """The weights have 2 MiB, the shards 2 and 5, the image 3, a node's image 4, and a node's rows 125."""
    monkeypatch.setattr(manifest_needs.Settings, "from_words", lambda _: Mock(model=Mock(parameters=MIB // 2)))
    shards, plan = [(Mock(nbytes=mib * MIB), None) for mib in (2, 5)], Mock(nodes=10, rounds=1 << 17)
    job = SimpleNamespace(config={}, shards=shards, image=range(3 * MIB), image_of=lambda _: range(4 * MIB), plan=plan)
    # Python takes 80 + 4 * 10 = 120, a state 12 * 2 + 5 = 29, a node 26 + 8 + 87 = 121, and a round 10 * 4 * 2 = 80.
    assert Needs.of(job, 3) == Needs(Memory(483, 966), Memory(200, 512), Memory(96, 192), Memory(1740, 3480))


def test_only_the_code_is_packed_and_names_its_version(tmp_path, monkeypatch):
    def digest_after(name, text):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
        return manifest_image.code_digest.__wrapped__()

    monkeypatch.setattr(manifest_image, "FIRMWARE", tmp_path / "firmware")
    versions = [digest_after("gossamer/run.py", "1"), *(digest_after("firmware/a.c", text) for text in "12")]
    others = {digest_after(f"gossamer/{folder}/a", "1") for folder in ("__pycache__", "studies", "examples")}
    assert len(set(versions)) == 3 and others == {versions[-1]}
    (tmp_path / "gossamer/run.py").chmod(0o700)
    manifest_image.write_code(tmp_path / "code")
    with tarfile.open(tmp_path / "code") as archive:
        modes = {entry.name: entry.mode for entry in archive if entry.isfile()}
    assert modes == {"gossamer/run.py": 0o755, "gossamer/examples/a": 0o644, "firmware/a.c": 0o644}


def test_a_kubernetes_cluster_with_groups(tmp_path):
    """Five nodes make three groups, and each pod has six tries."""
    manifest.write(load_experiment(EXAMPLE, [*SMALL, "emu.run=a"]), "kubernetes", tmp_path / "c", "a", group_size=2)
    found = documents("kubernetes", tmp_path / "c")
    jobs = {job["metadata"]["name"]: job["spec"] for job in found if job["kind"] == "Job"}
    assert jobs["gossamer-a-node"]["backoffLimit"] == 18
    nodes, coordinator = (jobs[f"gossamer-a-{part}"]["template"]["spec"] for part in ("node", "coordinator"))
    assert "--group-size 2" in " ".join(nodes["containers"][0]["args"])
    for pod, volume in (nodes, "scratch"), (coordinator, "runs"):
        assert {"name": volume, "mountPath": "/runs"} in pod["containers"][0]["volumeMounts"]
        assert ("persistentVolumeClaim" in str(pod["volumes"])) == (volume == "runs")
    assert (tmp_path / "c/Dockerfile").read_text().count("build_nodes(") == 1, "the usual program is enough"
    assert {"numpy", "docker"} <= {*re.findall(r"^\w+", (tmp_path / "c/requirements.txt").read_text(), re.MULTILINE)}
