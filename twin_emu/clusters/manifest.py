"""Write what runs an experiment's cluster on other machines: for Docker Compose, Docker Swarm, or Kubernetes.

All have the same parts: a broker, a gateway with the nodes' lines, the emulated nodes, and the coordinator, which
records the run.
"""

from __future__ import annotations

import os
import re
import secrets
import shutil
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.experiment import BOX_FORMATS, Experiment
from gossamer.experiment.own_rules import complete_copy
from gossamer.job import Job
from gossamer.preparing import prepare
from gossamer.spec.constants import KEY_BYTES, LAYERS_MAX
from gossamer.twin_emu.clusters.manifest_docker import compose, swarm
from gossamer.twin_emu.clusters.manifest_image import (
    CODE,
    CODE_VARIABLE,
    DATA,
    DOCKERFILE,
    INSTALLER,
    REQUIREMENTS,
    build_nodes,
    code_digest,
    digest_of,
    dockerfile,
    ignored_files,
    requirements,
    write_code,
    write_installer,
)
from gossamer.twin_emu.clusters.manifest_kubernetes import kubernetes
from gossamer.twin_emu.clusters.manifest_needs import Needs
from gossamer.twin_emu.clusters.manifest_parts import (
    BROKER_CONTENTS,
    BROKER_FILE,
    BROKER_IMAGE,
    BROKER_PORT,
    EXPERIMENT,
    GATEWAY_PORT,
    Cluster,
    cluster_name,
)
from gossamer.util.pins import CONSTRAINTS, constraints

__all__ = [
    "BROKER_IMAGE",
    "CODE_VARIABLE",
    "DOCKERFILE",
    "GATEWAY_PORT",
    "Files",
    "build_nodes",
    "cluster_name",
    "code_digest",
    "default_image",
    "run_name",
    "write",
]

Files = dict[str, str]

_KEY_FILE: Final = "run.key"
_RUN_LETTERS: Final = 20  # of the experiment's name
_WRITERS: Final[dict[str, Callable[[Cluster], Files]]] = {
    "compose": compose,
    "swarm": swarm,
    "kubernetes": kubernetes,
}


def run_name(experiment: Experiment) -> str:
    """Return `emu.run`, or else the experiment's name with a new random suffix."""
    if experiment.emu.run is not None:
        return experiment.emu.run
    plain = re.sub("[^a-z0-9]+", "-", experiment.experiment.name.lower())
    return f"{plain[:_RUN_LETTERS].strip('-')}-{secrets.token_hex(3)}"


def default_image(run: str) -> str:
    """Return a tag for one run's container image, so that other jobs on the same machine do not replace it."""
    return cluster_name(run).replace("-", ":", 1)


def write(
    experiment: Experiment,
    kind: str,
    folder: Path,
    image: str,
    flags: Sequence[str] = (),
    *,
    group_size: int = 1,
    job: Job | None = None,
    batches: bool = True,
) -> list[Path]:
    """Write a cluster's files into a new folder; return their paths. `image` is the container image that has gossamer.

    The folder is also what the image is built from, and has the experiment's own files. The run key is new, in files
    that only we can read. `flags` are added to the coordinator's command. A container runs `group_size` nodes.
    `job` saves preparing the experiment again. Without `batches`, each node's frames have their own MQTT topics.
    Raises RunError: the folder is not new, or the experiment has an attack.
    """
    experiment.faults.refuse_attack()
    run = run_name(experiment)
    # In Kubernetes all clusters of a namespace have their services in one place.
    broker = f"{cluster_name(run)}-broker" if kind == "kubernetes" else "broker"
    emu = {"backend": "remote", "run": run, "broker": f"mqtt://{broker}:{BROKER_PORT}"}
    here = experiment.model_copy(update={"emu": experiment.emu.model_copy(update=emu)}).resolved()
    remote, files, rules = _travelling(here)
    if (room := experiment.network.layers_room) > LAYERS_MAX:
        rules.append(str(room))
    key = secrets.token_hex(KEY_BYTES)
    group_size = min(group_size, experiment.experiment.nodes)
    needs = Needs.of(job or prepare(experiment), group_size)
    cluster = Cluster(remote, image, key, tuple(flags), group_size, needs, batches, digest_of(files) if files else None)
    texts = _WRITERS[kind](cluster)
    secret = [_KEY_FILE, *(name for name, text in texts.items() if key in text)]
    texts |= {
        EXPERIMENT: cluster.experiment_text,
        BROKER_FILE: BROKER_CONTENTS,
        "Dockerfile": dockerfile(bool(files), rules),
    }
    table = experiment.data.table_format
    extras = ["emu", table.extra] if table and table.extra else ["emu"]
    needed = list(requirements(extras))
    texts |= {REQUIREMENTS: "".join(f"{line}\n" for line in needed), CONSTRAINTS: constraints(needed)}
    texts = {**ignored_files(secret), **texts, _KEY_FILE: f"{key}\n"}  # no key is written before .gitignore
    try:
        folder.mkdir(parents=True)
    except FileExistsError as error:
        raise RunError("already exists", str(folder), "choose another --out, or remove it") from error
    written = []
    for name, text in texts.items():
        path = folder / name
        with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), "w", newline="\n") as file:
            file.write(text)
        written.append(path)
    (folder / "runs").mkdir()  # else Docker makes it, for root
    if files:
        (folder / DATA).mkdir()
        for name, taken in files.items():
            written.append(copy := folder / DATA / name)
            if isinstance(taken, bytes):
                copy.write_bytes(taken)
            else:
                shutil.copyfile(taken, copy)
        (folder / DATA).chmod(0o755)
    for path in set(written) - {folder / name for name in secret}:
        path.chmod(0o644)  # whatever the umask: parts read them as other users. Here the folder's own mode guards them
    write_code(folder / CODE)
    write_installer(folder / INSTALLER)
    return [*written, folder / INSTALLER, folder / CODE]


def _travelling(experiment: Experiment) -> tuple[Experiment, dict[str, str | bytes], list[str]]:
    """Return the experiment with its own files beside it; these files: name there, and path here or content; and the
    classes of its policy and its schedule there, "" for a built-in one.
    """
    files: dict[str, str | bytes] = {}

    def take(path: str, content: bytes | None = None) -> str:
        name, taken = Path(path).name, content or path
        if files.get(name, taken) != taken:
            name = f"{len(files)}-{name}"
        files[name] = taken
        return f"{DATA}/{name}"

    data, model = experiment.data, experiment.model
    if data.kind in BOX_FORMATS:
        mend = "give the images and their grids as an .npz file (docs/experiments/tasks.md), or run it on this machine"
        raise RunError("a cluster cannot be given the images that a file of boxes lists", "data.file", mend)
    if data.kind == "fleet":
        raise RunError("a cluster cannot be given a fleet's project and traces", "data.file", "run it on this machine")
    if data.file is not None:
        labels = {
            key: take(paths) if isinstance(paths, str) else tuple(map(take, paths))
            for key, paths in data.label_files.items()
        }
        tests = data.test_file and tuple(map(take, data.test_file))
        data = data.model_copy(update={"file": tuple(map(take, data.file)), "test_file": tests, **labels})
    model = model.model_copy(update={key: take(path) for key, path in model.files.items()})
    metrics = experiment.metrics
    if metrics.callback is not None:
        file, _, function = metrics.callback.rpartition(":")
        metrics = metrics.model_copy(update={"callback": f"{take(file)}:{function}"})
    sections, rules = {"data": data, "model": model, "metrics": metrics}, []
    for name, key in (("policy", "name"), ("schedule", "policy")):
        section = getattr(experiment, name)
        file, _, class_name = getattr(section, key).rpartition(":")
        rules.append(f"{take(file, complete_copy(section, Path(file)))}:{class_name}" if file else "")
        if file:
            sections[name] = section.model_copy(update={key: rules[-1]})
    return experiment.model_copy(update=sections), files, rules
