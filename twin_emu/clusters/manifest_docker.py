"""Write a cluster for Docker Compose, and for a Docker Swarm."""

from __future__ import annotations

import os
from typing import Any, Final

from gossamer.twin_emu.clusters.manifest_image import PLACE
from gossamer.twin_emu.clusters.manifest_needs import Memory
from gossamer.twin_emu.clusters.manifest_parts import (
    BROKER_FILE,
    BROKER_FILE_INSIDE,
    BROKER_IMAGE,
    EXPERIMENT,
    EXPERIMENT_INSIDE,
    KEY,
    RUNS,
    Cluster,
    coordinator_words,
    environment,
    gateway_words,
    node_words,
)
from gossamer.twin_emu.clusters.manifest_yaml import Mapped, dump

USER_VARIABLE: Final = "GOSSAMER_USER"
_COORDINATOR_RESTARTS: Final = 6
_RESTARTS: Final = 20  # Of the other services. One that cannot start would otherwise try for ever.
_GRACE: Final = "1m"  # for the round that the coordinator is in
_TEMPORARY: Final = {"type": "tmpfs", "target": "/tmp"}  # a stack's `tmpfs` is passed over
_SOURCES: Final = {"experiment": EXPERIMENT, "mosquitto": BROKER_FILE}

_COMPOSE_SAYS: Final = """\
{nodes} emulated nodes, a gateway that has their lines, an MQTT broker, and the coordinator, which records the run.

  run:     docker compose -f compose.yaml run --rm coordinator      (Ctrl-C ends it after a round; again: it goes on)
  remove:  docker compose -f compose.yaml down --remove-orphans --volumes

The record is in ./runs, and belongs to you. All but the broker run as the owner of ./run.key, whom .env names."""
_SWARM_SAYS: Final = """\
{nodes} emulated nodes, a gateway that has their lines, an MQTT broker, and the coordinator, which records the run.

  run:     docker stack deploy -c stack.yaml {name}
  record:  docker run --rm --entrypoint tar -v {name}_runs:/runs {image} -c -C /runs . | tar -x -C runs
  remove:  docker stack rm {name}
           docker volume rm {name}_runs      (the record)

The record is in a volume of the machine that ran the coordinator: copy it there."""


def compose(cluster: Cluster) -> dict[str, str]:
    """Return the files for Docker Compose: every group of nodes is a service."""
    # The whole folder, since a container keeps seeing the old file if an editor replaces one that is mounted alone.
    experiment = f"./:{PLACE}:ro"
    again = f"on-failure:{_RESTARTS}"
    ours = {
        "image": cluster.image,
        "user": f"${{{USER_VARIABLE}}}",  # Compose gives a secret with the owner and the mode of its file
        "init": True,
        "read_only": True,
        "tmpfs": ["/tmp"],
        "cap_drop": ["ALL"],
        "security_opt": ["no-new-privileges:true"],
        "environment": environment(),
        "secrets": [KEY],
        "volumes": [experiment, f"./runs:{RUNS}"],
    }
    part = Mapped(ours, "part")
    node = part.like("node", restart=again, mem_limit=f"{cluster.needs.nodes.limit_mib}m", depends_on=["gateway"])
    nodes = {f"node{number}": node.like(command=node_words(cluster, str(number))) for number in range(cluster.groups)}
    broker = {
        "image": BROKER_IMAGE,
        "restart": again,
        "volumes": [f"./{BROKER_FILE}:{BROKER_FILE_INSIDE}:ro"],
    }
    coordinator = part.like(
        command=coordinator_words(cluster),
        stop_grace_period=_GRACE,
        depends_on=["broker", "gateway", *nodes],  # and so it is the first to be stopped
    )
    gateway = part.like(command=gateway_words(cluster, once=False), restart=again, depends_on=["broker"])
    project = {
        "x-part": part,
        "x-node": node,
        "services": {"coordinator": coordinator, "broker": broker, "gateway": gateway, **nodes},
        "secrets": {KEY: {"file": "./run.key"}},
    }
    named = f"COMPOSE_PROJECT_NAME={cluster.name}\n{USER_VARIABLE}={os.getuid()}:{os.getgid()}\n"
    says = _COMPOSE_SAYS.format(nodes=cluster.nodes)
    return {"compose.yaml": dump((says, project)), ".env": named}


def swarm(cluster: Cluster) -> dict[str, str]:
    """Return the file for a Swarm: nodes are replicas of one service, and the slot of a task names its group."""
    ours = {
        "image": cluster.image,
        "init": True,
        "read_only": True,
        "cap_drop": ["ALL"],
        "environment": environment(cluster.files),
        "secrets": [KEY],
        "configs": [{"source": "experiment", "target": EXPERIMENT_INSIDE}],
        "volumes": [_TEMPORARY],
    }
    again = {"restart_policy": {"condition": "on-failure", "max_attempts": _RESTARTS}}
    # A run that lost nodes or missed a threshold fails again at every start.
    limited = {"condition": "on-failure", "max_attempts": _COORDINATOR_RESTARTS}
    # Virtual addresses need more of the kernel than all have, and cut lines that are silent for long.
    found = {**again, "endpoint_mode": "dnsrr"}
    words = node_words(cluster, "$$(($$SLOT - 1))")
    stack = {
        "version": "3.8",  # Docker 20.10 wants to know
        "services": {
            "coordinator": {
                **ours,
                "command": coordinator_words(cluster),
                "stop_grace_period": _GRACE,
                "volumes": [_TEMPORARY, f"runs:{RUNS}"],
                "deploy": {"restart_policy": limited, "resources": _resources(cluster.needs.coordinator)},
            },
            "broker": {
                "image": BROKER_IMAGE,
                "configs": [{"source": "mosquitto", "target": BROKER_FILE_INSIDE}],
                "deploy": found,
            },
            "gateway": {**ours, "command": gateway_words(cluster, once=True), "deploy": found},
            "node": {
                **ours,
                "entrypoint": ["sh", "-c", " ".join(["exec", "python", "-m", "gossamer.cli", *words])],
                "environment": {**environment(cluster.files), "SLOT": "{{.Task.Slot}}"},
                "volumes": [_TEMPORARY, f"runs:{RUNS}"],
                "deploy": {"replicas": cluster.groups, **again, "resources": _resources(cluster.needs.nodes)},
            },
        },
        "secrets": {KEY: {"file": "./run.key"}},
        "configs": {name: {"file": f"./{file}"} for name, file in _SOURCES.items()},
        "volumes": {"runs": {}},
    }
    return {
        "stack.yaml": dump((_SWARM_SAYS.format(nodes=cluster.nodes, name=cluster.name, image=cluster.image), stack))
    }


def _resources(memory: Memory) -> dict[str, Any]:
    return {"limits": {"memory": f"{memory.limit_mib}M"}, "reservations": {"memory": f"{memory.request_mib}M"}}
