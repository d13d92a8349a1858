"""A node's own image holds no other node's first weights."""

import struct
import subprocess

import numpy as np
import pytest

from gossamer.errors import ExperimentError
from gossamer.experiment import load_experiment
from gossamer.preparing import prepare
from gossamer.runs.profiles import check_profiles
from gossamer.spec.constants import Block
from gossamer.spec.image import parse_image
from gossamer.timing.calibration import BASE
from gossamer.twin_sim.host import node_program

PARAMETERS = 65 * 24 + 25 * 10


def job_of(*options):
    return prepare(load_experiment(BASE, ["topology.kind=ring", "experiment.nodes=3", *options]))


def test_it_has_the_nodes_column_and_does_not_grow_with_the_nodes(tmp_path):
    weights = np.arange(3 * PARAMETERS, dtype=np.float32).reshape(PARAMETERS, 3)
    np.save(tmp_path / "first.npy", weights)
    job = job_of(f"model.node_weights={tmp_path / 'first.npy'}")
    blocks = parse_image(job.image_of(2)).blocks
    assert Block.STARTS not in blocks
    assert blocks[Block.OWN_START] == struct.pack("<I", 2) + job.image[12:16] + weights[:, 2].tobytes()
    common_bytes = len(job_of().image)
    many = job_of("model.node_init=he", "experiment.nodes=50")
    assert len(job.image_of(0)) == len(many.image_of(49)) == common_bytes + 16 + 4 * PARAMETERS


def test_only_real_boards_need_flash_for_the_weights_of_all():
    """The 90 columns take 4.1 MB."""
    job = job_of("model.node_init=he", "experiment.nodes=90", "model.layers=[64, 150, 10]", "boards.module=n4r2")
    check_profiles(job, "emu")
    with pytest.raises(ExperimentError, match="bytes of flash"):
        check_profiles(job, "hil")


def test_another_node_refuses_it(tmp_path):
    (tmp_path / "image").write_bytes(job_of("model.node_init=he").image_of(1))
    command = [node_program(()), "2", tmp_path / "image", "0", tmp_path]
    done = subprocess.run(command, input=bytes(32), capture_output=True, timeout=60)
    assert done.returncode and b"block" in done.stderr
