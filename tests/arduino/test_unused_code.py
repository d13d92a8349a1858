"""A sketch's flash has only the code that its fleet can use."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from tests.arduino.building import needs_core, run
from tests.arduino.fleets import PLANTS, write_library, write_light_library
from tests.hil.idf.project import HEADERS, STUBS

pytestmark = [pytest.mark.long, needs_core]

TABLES = "gs_pilot.c", "gs_dispatch.c", "gs_front.c", "gs_learner_network.c", "gs_policy.c", "gossamer.c"
# Each name is the way into a part, so the linker drops that part if no table refers to it.
NETWORK = {"gs_learner_network", "gs_gist_share"}
OPTIONAL = NETWORK | {
    *("gs_learner_examples", "gs_learner_anomaly", "gs_pacer_bursts", "gs_pacer_periodic", "gs_periodic_greet"),
    *("gs_front_end_rows", "gs_front_end_raw", "gs_front_end_motion", "gs_front_end_words", "gs_front_end_model"),
    *("gs_asking_hear", "gs_asking_work", "gs_outputs_work", "gs_regions_hear", "gs_regions_open"),
    *("gs_release_hear", "gs_release_work", "gs_rules_share"),
}


def symbols(*words: object) -> set[str]:
    listing = subprocess.check_output(["nm", "--just-symbols", *map(str, words)], text=True, timeout=60)
    return set(listing.split())


def parts_of(library: Path) -> set[str]:
    """Return the optional parts to which a library's tables refer."""
    includes = [f"-I{folder}" for folder in (STUBS, *HEADERS)]
    objects = [library / f"{name}.o" for name in TABLES]
    for name, target in zip(TABLES, objects, strict=True):
        run("gcc", "-c", "-DGS_LANES=1", *includes, library / "src/gossamer" / name, "-o", target)
    return symbols("--undefined-only", *objects) & OPTIONAL


def test_a_fleet_with_bursts_has_no_other_learner_pacer_or_front_end(tmp_path):
    library = write_library(tmp_path, PLANTS + "unknown_beyond = 4\n[model]\nbursts = true\n")
    assert parts_of(library) == NETWORK | {"gs_pacer_bursts", "gs_front_end_rows", "gs_regions_hear", "gs_regions_open"}


def test_a_fleet_with_periodic_rounds_has_no_bursts(tmp_path):
    parts = parts_of(write_library(tmp_path, PLANTS + "[model]\nbursts = false\n"))
    assert {"gs_pacer_periodic", "gs_periodic_greet"} <= parts and "gs_pacer_bursts" not in parts


def test_a_fleet_of_examples_has_no_network(tmp_path):
    parts = parts_of(write_light_library(tmp_path))
    assert {name for name in parts if "learner" in name or "front" in name} == {
        "gs_learner_examples",
        "gs_front_end_raw",
    }


def test_a_linked_sketch_of_dense_layers_trains_no_other_kind(calls):
    linked = symbols(calls)
    assert {"gs_perceptron_backward", "gs_pacer_bursts"} <= linked
    assert not linked & {"gs_conv_backward", "gs_depthwise_backward", "gs_pool_backward", "gs_norm_backward"}
    assert not linked & {"gs_learner_examples", "gs_pacer_periodic", "gs_release_hear"}
