"""Run experiments on emulated boards: the firmware for the ESP32-S3's processor, one QEMU a node."""

from typing import TYPE_CHECKING

from gossamer import older_names as _older_names
from gossamer._lazy import share_lazily
from gossamer.twin_emu.firmware import node_image
from gossamer.twin_emu.place import EmuPlace

__all__ = ["EmuPlace", "node_image"]

if __name__ == "twin_emu":  # imported by its older name
    _older_names.stand_in(__name__)
else:
    _older_names.keep_moved(__name__)

if TYPE_CHECKING:  # shared with Gossamer's other packages; not supported API
    from gossamer.twin_emu._checks.board_check import check_chip
    from gossamer.twin_emu._checks.counting import count_phases, made_with
    from gossamer.twin_emu._checks.forest_check import check_on_chip as check_forest_on_chip
    from gossamer.twin_emu._checks.forest_check import refuse_expf
    from gossamer.twin_emu._checks.model_check import check_on_chip as check_model_on_chip
    from gossamer.twin_emu._checks.model_check import judged
    from gossamer.twin_emu._checks.selftest import on_esp_emu, on_qemu
    from gossamer.twin_emu._checks.sizes import line_bytes
    from gossamer.twin_emu._checks.sizes import sizes as image_sizes
    from gossamer.twin_emu._clusters._manifest_image import FILES_VARIABLE, files_digest
    from gossamer.twin_emu._clusters.failures import report_failure
    from gossamer.twin_emu._clusters.gateway import BROKER_WAIT_S, serve
    from gossamer.twin_emu._clusters.lone import run_nodes
    from gossamer.twin_emu._clusters.manifest import CODE_VARIABLE, cluster_name, code_digest
    from gossamer.twin_emu._clusters.manifest import write as write_manifest
    from gossamer.twin_emu._containers._container_image import remove_unused
    from gossamer.twin_emu._containers._docker import connect, sweep
    from gossamer.twin_emu._containers.containers import check as check_containers
    from gossamer.twin_emu._cycles import DEFAULT as DEFAULT_BOARD
    from gossamer.twin_emu._cycles import Board, time_model
    from gossamer.twin_emu._cycles.bench import END as BENCH_END
    from gossamer.twin_emu._cycles.bench import Bench, Comparison
    from gossamer.twin_emu._cycles.chip import simulator
    from gossamer.twin_emu._cycles.report import Report
    from gossamer.twin_emu._cycles.sdkconfig import read_board
    from gossamer.twin_emu._cycles.training import time_training
    from gossamer.twin_emu._machines.esp_emu import EspEmuPlace
    from gossamer.twin_emu._machines.espressif import EspressifPlace
    from gossamer.twin_emu._machines.virtual import VirtualBench
    from gossamer.twin_emu.firmware import DATA_BYTES, has_counted_clock

share_lazily(globals())
