"""The cycle model on a system that may have no compiler for the ESP32-S3. test_commands.py explains the variables."""

import dataclasses
import json
import os
import shutil
from pathlib import Path

import pytest

from gossamer import toolchain
from gossamer.codegen.export import compile_file
from gossamer.codegen.inspection import host
from gossamer.codegen.inspection.check import random_inputs
from gossamer.codegen.program import Settings, Target
from gossamer.models import zoo
from gossamer.twin_emu.cycles import DEFAULT
from gossamer.twin_emu.cycles.job import Job, build_job
from gossamer.twin_emu.cycles.models import time_job


def linked(program, inputs, folder):
    """Link a model, and keep what another system needs to run it."""
    try:
        toolchain.find()
    except toolchain.ToolchainError as error:
        pytest.skip(str(error))
    folder.mkdir(parents=True)
    job = build_job(program, inputs, folder)
    image = dataclasses.asdict(job.image) | {"elf": job.image.elf.name}
    (folder / "job.json").write_text(json.dumps([image, time_job(job, DEFAULT).counts.cycles]))


@pytest.mark.long
def test_the_cycle_model_gives_the_same_bits_and_the_same_cycles(tmp_path):
    model = zoo.get("digits_cnn").tflite
    program = compile_file(model, Settings(target=Target.ESP32S3))
    inputs = random_inputs(program.graph, 2)
    folder = Path(os.environ.get("GOSSAMER_MADE_ELSEWHERE") or os.environ.get("GOSSAMER_MADE") or tmp_path) / "linked"
    if not folder.exists():
        linked(program, inputs, folder)
    image, cycles = json.loads((folder / "job.json").read_bytes())
    image["elf"] = shutil.copytree(folder, tmp_path / "Jürgens 模型") / image["elf"]
    timing = time_job(Job(program, toolchain.Image(**image), len(inputs)), DEFAULT)
    (portable,) = host.build([compile_file(model, Settings())])
    assert [found[0].tolist() for found in timing.outputs] == [portable.invoke(given)[0].tolist() for given in inputs]
    assert timing.counts.cycles == cycles
