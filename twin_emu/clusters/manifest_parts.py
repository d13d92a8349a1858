"""Say what a cluster's parts are, whatever starts them: their commands, their memory, and where their files are."""

from __future__ import annotations

import re
import zlib
from dataclasses import dataclass
from typing import Final

from gossamer.experiment import Experiment
from gossamer.experiment._dump import dump
from gossamer.experiment.derived import portable_values
from gossamer.twin_emu.clusters.manifest_image import CODE_VARIABLE, FILES_VARIABLE, PLACE, code_digest
from gossamer.twin_emu.clusters.manifest_needs import Needs
from gossamer.util.keys import KEY_FILE_VARIABLE

BROKER_IMAGE: Final = "eclipse-mosquitto:2"
BROKER_PORT: Final = 1883
BROKER_FILE: Final = "mosquitto.conf"
BROKER_FILE_INSIDE: Final = f"/mosquitto/config/{BROKER_FILE}"
GATEWAY_PORT: Final = 7000
EXPERIMENT: Final = "experiment.toml"
EXPERIMENT_INSIDE: Final = f"{PLACE}/{EXPERIMENT}"
KEY: Final = "run_key"
KEY_INSIDE: Final = f"/run/secrets/{KEY}"
RUNS: Final = "/runs"

BROKER_CONTENTS: Final = f"""\
listener {BROKER_PORT}
allow_anonymous true
persistence false
max_queued_messages 0
set_tcp_nodelay true
"""


@dataclass(frozen=True)
class Cluster:
    """Hold what all files of a cluster are written from."""

    experiment: Experiment  # as its parts read it
    image: str
    key: str
    flags: tuple[str, ...]  # The coordinator's thresholds.
    group_size: int  # Nodes per container.
    needs: Needs
    batches: bool  # Whether the gateway puts many frames into one MQTT message.
    files: str | None = None  # The digest of the experiment's own files, if it has any.

    @property
    def experiment_text(self) -> str:
        """Return the experiment file that all parts read."""
        return dump(portable_values(self.experiment))

    @property
    def groups(self) -> int:
        """Count the containers of the nodes."""
        return -(-self.nodes // self.group_size)

    @property
    def nodes(self) -> int:
        """Count the nodes."""
        return self.experiment.experiment.nodes

    @property
    def name(self) -> str:
        """Return what the cluster is called."""
        return cluster_name(str(self.experiment.emu.run))


def cluster_name(run: str) -> str:
    """Return what a run's cluster is called: small letters, digits and single dashes, as all that run it allow.

    Runs whose names differ by other letters alone get different names all the same.
    """
    plain = re.sub("[^a-z0-9]+", "-", run.lower()).strip("-")
    words = ["gossamer", plain, "" if plain == run else f"{zlib.crc32(run.encode()):08x}"]
    return "-".join(filter(None, words))


def environment(files: str | None = None) -> dict[str, str]:
    """Return the variables of all parts but the broker. `files` is for parts that find them in the image."""
    return {KEY_FILE_VARIABLE: KEY_INSIDE, CODE_VARIABLE: code_digest(), **({FILES_VARIABLE: files} if files else {})}


def gateway_words(cluster: Cluster, *, once: bool) -> list[str]:
    """Return the command of the gateway. Only under Compose does it serve more than one run."""
    words = ["emu", "gateway", EXPERIMENT_INSIDE, "--listen", f"0.0.0.0:{GATEWAY_PORT}", "--logs", "/tmp/nodes"]
    if cluster.batches:
        words.append("--batch")
    return [*words, "--once"] if once else words


def node_words(cluster: Cluster, group: str, gateway: str = "gateway") -> list[str]:
    """Return the command of a container of nodes."""
    words = ["emu", "node", EXPERIMENT_INSIDE, "--node", group, "--gateway", f"{gateway}:{GATEWAY_PORT}"]
    if cluster.group_size > 1:
        words += ["--group-size", str(cluster.group_size)]
    return [*words, "--keep", f"{RUNS}/checkpoints"]


def coordinator_words(cluster: Cluster) -> list[str]:
    """Return the command of the coordinator: it begins the run, or goes on with it.

    Versions before 0.22 pass over the variable with the code's digest, but refuse the option.
    """
    return ["emu", "coordinator", EXPERIMENT_INSIDE, "--out", f"{RUNS}/run", f"--code={code_digest()}", *cluster.flags]
