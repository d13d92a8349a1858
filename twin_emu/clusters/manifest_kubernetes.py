"""Write a cluster for Kubernetes: objects that a namespace with the Pod Security Standard `restricted` takes, too.

Source: Kubernetes documentation, "Pod Security Standards", "Indexed Job for Parallel Processing".
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import PurePosixPath
from typing import Any, Final

from gossamer.twin_emu.clusters.manifest_needs import Memory
from gossamer.twin_emu.clusters.manifest_parts import (
    BROKER_CONTENTS,
    BROKER_FILE,
    BROKER_FILE_INSIDE,
    BROKER_IMAGE,
    BROKER_PORT,
    EXPERIMENT,
    EXPERIMENT_INSIDE,
    GATEWAY_PORT,
    KEY,
    KEY_INSIDE,
    RUNS,
    Cluster,
    coordinator_words,
    environment,
    gateway_words,
    node_words,
)
from gossamer.twin_emu.clusters.manifest_yaml import dump

Pod = dict[str, Any]

_READER_MEMORY: Final = Memory(64, 64)
_RECORD_MIB: Final = 1024
# An evicted pod has not failed. The listed exit codes are verdicts on a finished run, which no further pod changes.
_COORDINATOR_FAILURES: Final = [
    {"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget"}]},
    {"action": "FailJob", "onExitCodes": {"operator": "In", "values": [1, 3, 4]}},
]
_TRIES: Final = 6  # of each pod
_GRACE_S: Final = 60  # for the round that the coordinator is in
_USER, _BROKER_USER = 1000, 1883  # the latter is the image's own
_SHUT_IN: Final = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}
_PART_OF: Final = "app.kubernetes.io/part-of"
_INDEX: Final = "$(JOB_COMPLETION_INDEX)"  # put in by Kubernetes

_SAYS: Final = """\
{nodes} emulated nodes, a gateway that has their lines, an MQTT broker, and the coordinator, which records the run.

  run:     kubectl apply -f cluster.yaml
  watch:   kubectl logs -f job/{name}-coordinator
  record:  kubectl apply -f record.yaml && kubectl wait --for=condition=Ready pod/{name}-record
           kubectl cp {name}-record:{runs} runs
  remove:  kubectl delete -f cluster.yaml -f record.yaml      (the record too)

Jobs do not change: for another experiment write new files, whose names differ, or use kubectl replace --force.

Where the record is kept. A cluster without a default storage class needs `storageClassName` in this spec: else the
coordinator waits for ever (kubectl get storageclass; kubectl describe pvc {name}-runs)."""
_SECRET_SAYS: Final = "Anyone with this key can read the run's traffic and impersonate any node: keep this file secret."


def kubernetes(cluster: Cluster) -> dict[str, str]:
    """Return the files for Kubernetes: nodes are an indexed Job, and the index of a pod names its group."""
    name, image = cluster.name, cluster.image
    gateway = _pod(cluster, "gateway", gateway_words(cluster, once=True), cluster.needs.gateway)
    node = _pod(cluster, "node", node_words(cluster, _INDEX, f"{name}-gateway"), cluster.needs.nodes)
    coordinator = _pod(cluster, "coordinator", coordinator_words(cluster), cluster.needs.coordinator)
    coordinator["terminationGracePeriodSeconds"] = _GRACE_S
    configs = {EXPERIMENT: cluster.experiment_text, BROKER_FILE: BROKER_CONTENTS}
    coordinator_job = _job(name, "coordinator", coordinator, 1, "Never")
    coordinator_job["spec"]["podFailurePolicy"] = {"rules": _COORDINATOR_FAILURES}
    storage = f"{_RECORD_MIB + cluster.experiment.emu.log_mib}Mi"
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": storage}}}
    documents = [
        (
            _SAYS.format(nodes=cluster.nodes, name=name, runs=RUNS),
            _object("PersistentVolumeClaim", name, "runs", claim),
        ),
        ("What all parts read.", {**_object("ConfigMap", name, "config"), "data": configs}),
        (_SECRET_SAYS, {**_object("Secret", name, "key"), "stringData": {KEY: cluster.key}}),
        ("Only this cluster's pods may connect to its broker and its gateway.", _network_policy(name)),
        *_server(name, "broker", BROKER_PORT, _broker_pod(name, cluster.needs.broker)),
        *_server(name, "gateway", GATEWAY_PORT, gateway),
        ("The nodes: the index of a pod chooses its nodes.", _job(name, "node", node, cluster.groups, "OnFailure")),
        ("It resumes the run where an earlier pod stopped.", coordinator_job),
    ]
    record = _object("Pod", name, "record", _reader_pod(name, image))
    return {"cluster.yaml": dump(*documents), "record.yaml": dump(("A pod to copy the record from.", record))}


def _object(kind: str, name: str, part: str, spec: Mapping[str, Any] | None = None) -> dict[str, Any]:
    version = {"Deployment": "apps/v1", "Job": "batch/v1", "NetworkPolicy": "networking.k8s.io/v1"}.get(kind, "v1")
    head = {"apiVersion": version, "kind": kind, "metadata": {"name": f"{name}-{part}", "labels": _labels(name, part)}}
    return head if spec is None else {**head, "spec": dict(spec)}


def _labels(name: str, part: str) -> dict[str, str]:
    return {_PART_OF: name, "app.kubernetes.io/component": part}


def _network_policy(name: str) -> dict[str, Any]:
    pods = {"podSelector": {"matchLabels": {_PART_OF: name}}}
    return _object(
        "NetworkPolicy", name, "network", {**pods, "policyTypes": ["Ingress"], "ingress": [{"from": [pods]}]}
    )


def _server(name: str, part: str, port: int, pod: Pod) -> Sequence[tuple[str, dict[str, Any]]]:
    """Return a Deployment of one pod, and the Service by whose name the others find it."""
    labels = _labels(name, part)
    deployment = {
        "replicas": 1,
        "strategy": {"type": "Recreate"},
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": pod},
    }
    service = {"selector": labels, "ports": [{"port": port, "targetPort": port}]}
    return [
        (f"The {part}.", _object("Service", name, part, service)),
        ("", _object("Deployment", name, part, deployment)),
    ]


def _job(name: str, part: str, pod: Pod, count: int, restart: str) -> dict[str, Any]:
    spec = {
        "completions": count,
        "parallelism": count,
        "completionMode": "Indexed",
        "backoffLimit": _TRIES * count,
        "template": {"metadata": {"labels": _labels(name, part)}, "spec": {"restartPolicy": restart, **pod}},
    }
    return _object("Job", name, part, spec)


def _broker_pod(name: str, memory: Memory) -> Pod:
    container = {
        "name": "broker",
        "image": BROKER_IMAGE,
        "ports": [{"containerPort": BROKER_PORT}],
        "resources": _resources(memory),
        "securityContext": _SHUT_IN,
        "volumeMounts": [_mount("config", BROKER_FILE_INSIDE, subPath=BROKER_FILE)],
    }
    volumes = [{"name": "config", "configMap": {"name": f"{name}-config"}}]
    return {**_nobody(_BROKER_USER), "containers": [container], "volumes": volumes}


def _reader_pod(name: str, image: str) -> Pod:
    container = {
        "name": "record",
        "image": image,
        "imagePullPolicy": "IfNotPresent",
        "command": ["sleep", "infinity"],
        "resources": _resources(_READER_MEMORY),
        "securityContext": _SHUT_IN,
        "volumeMounts": [_mount("runs", RUNS)],
    }
    pod = {**_nobody(_USER), "containers": [container], "volumes": [_claimed(name)]}
    return pod | {"terminationGracePeriodSeconds": 1}  # As the first process, `sleep` ignores SIGTERM.


def _mount(volume: str, path: str, **more: Any) -> dict[str, Any]:
    return {"name": volume, "mountPath": path, **more}


def _claimed(name: str) -> dict[str, Any]:
    return {"name": "runs", "persistentVolumeClaim": {"claimName": f"{name}-runs"}}


def _pod(cluster: Cluster, part: str, words: list[str], memory: Memory) -> Pod:
    name, image = cluster.name, cluster.image
    mounts = [
        _mount("config", EXPERIMENT_INSIDE, subPath=EXPERIMENT, readOnly=True),
        _mount("key", str(PurePosixPath(KEY_INSIDE).parent), readOnly=True),
        _mount("scratch", "/tmp"),
        _mount("runs" if part == "coordinator" else "scratch", RUNS),
    ]
    volumes: list[dict[str, Any]] = [
        {"name": "config", "configMap": {"name": f"{name}-config"}},
        {"name": "key", "secret": {"secretName": f"{name}-key"}},
        {"name": "scratch", "emptyDir": {}},
    ]
    if part == "coordinator":
        volumes.append(_claimed(name))
    container = {
        "name": part,
        "image": image,
        "imagePullPolicy": "IfNotPresent",  # else `latest` is pulled, though it is there
        "args": words,
        "env": [{"name": variable, "value": value} for variable, value in environment(cluster.files).items()],
        "resources": _resources(memory),
        "securityContext": {**_SHUT_IN, "readOnlyRootFilesystem": True},
        "volumeMounts": mounts,
    }
    return {**_nobody(_USER), "containers": [container], "volumes": volumes}


def _resources(memory: Memory) -> dict[str, Any]:
    """Return what a container may take, and what is kept free for it: without, a busy machine starts it last."""
    requests = {"memory": f"{memory.request_mib}Mi", "cpu": "100m"}
    return {"limits": {"memory": f"{memory.limit_mib}Mi"}, "requests": requests}


def _nobody(user: int) -> Pod:
    """Return what `restricted` asks of a pod. Its account's token would need a folder in that of our key."""
    context = {"runAsNonRoot": True, "runAsUser": user, "runAsGroup": user, "fsGroup": user}
    seccomp = {"seccompProfile": {"type": "RuntimeDefault"}}
    return {"automountServiceAccountToken": False, "enableServiceLinks": False, "securityContext": context | seccomp}
