"""The parts of `pytest --gossamer-fleet-on hil` that need no running board."""

import os
import re
import shlex
import shutil
import struct
import subprocess
import zlib
from itertools import islice
from pathlib import Path

import pytest
import yaml

from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.firmware.build import table_of
from gossamer.fleet.hardware.usb.packets import Splitter, pack
from gossamer.fleet.hardware.usb.steps import steps_of
from gossamer.fleet.traces.board import trace_of
from gossamer.fleet.traces.rows import blank_rows
from tests.fleet.sensors import write_files
from tests.hil.idf.project import FLEET, PROJECT
from tests.hil.idf.test_project import needs_cmake, registered
from tests.messages import mentions
from tests.testing.projects import run_pytest

PAGE = Path(__file__).parents[3] / "docs/start/ci.md"
PACKET = b"\0\x03\x07*\x06\x01" + zlib.crc32(b"\x07*\0\x01").to_bytes(4, "little") + b"\0"


def test_a_packet_has_a_count_that_wraps_and_a_crc():
    assert pack(256 + 7, (b"*", b"\0\x01")) == PACKET


@pytest.mark.parametrize("piece_bytes", [1, 5, 1000])
def test_packets_are_taken_out_of_a_line_and_a_panic_needs_no_delimiter(piece_bytes):
    damaged = PACKET.replace(b"\x01", b"\x02")
    panic = b"abort() was called at PC 0x4037b94f on core 0\nCPU halted.\n"
    stream = b"I (5) do" + PACKET + b"or: knock\n" + damaged + PACKET + panic
    splitter = Splitter()
    found = [one for at in range(0, len(stream), piece_bytes) for one in splitter.feed(stream[at : at + piece_bytes])]
    assert [one for one in found if not isinstance(one, bytes)] == [(7, "*", b"\0\x01")] * 2
    assert b"".join(one for one in found if isinstance(one, bytes)) == b"I (5) door: knock\n" + damaged[1:-1] + panic


def test_a_trace_is_played_from_a_time_on_with_its_pins_labels_and_end(tmp_path):
    rows = blank_rows(4, 3)
    rows["ms"] = 0, 10, 20, 30
    rows["readings"] = [[1], [2], [3], [-4]]
    rows["is_read"] = True
    rows["pins"][:2] -= 1  # The button is released at 20 ms.
    rows["said"][[0, 3]] = 1
    steps = steps_of(load_fleet(write_files(tmp_path, {})), trace_of("door", rows), 10)
    assert list(islice(steps, 8)) == [
        (b"9", struct.pack("<Iq", 10, -2)),
        (b"9", struct.pack("<Iq", 20, -1)),
        (b"(", struct.pack("<I6h", 20, 2, 2, 2, 3, 3, 3)),
        (b"!", struct.pack("<IBI", 30, 1, 3000)),
        (b"(", struct.pack("<I6h", 40, *[-4] * 6)),
        (b"(", struct.pack("<I3h", 50, *[-4] * 3)),  # The last reading holds for two periods.
        (b"(", struct.pack("<I", 60)),
        (b"(", struct.pack("<I", 80)),
    ]


@needs_cmake
@pytest.mark.parametrize("variable", ["OUT", "EMULATOR", "HIL"])
def test_only_a_build_for_tests_on_boards_has_the_hooks(variable, tmp_path):
    """A variable that is left in the environment must not bring them into a product."""
    shutil.copy(table_of(4), tmp_path / "partitions.csv")
    asked = "$ENV{GOSSAMER_TEST_COMPONENT}|${EXTRA_COMPONENT_DIRS}|${SDKCONFIG_DEFAULTS}"
    (tmp_path / "ask.cmake").write_text(f'include("{PROJECT}/fleet.cmake")\nmessage("{asked}")')
    environment = os.environ | {"GOSSAMER_TEST_COMPONENT": "gossamer_hil", "GOSSAMER_HIL": str(tmp_path)}
    command = ["cmake", f"-DGOSSAMER_{variable}={tmp_path}", "-P", "ask.cmake"]
    done = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=True)
    required, folders, settings = done.stderr.split("|")
    sources = [path for folder in folders.split(";") for path in Path(folder).rglob("*.[ch]")]
    sources += map(Path, registered(FLEET, {})["SRCS"])
    code = "".join(path.read_text("utf-8") for path in sources)
    assert {required == "gossamer_hil", "gs_hil" in code, "sdkconfig.hil" in settings} == {variable == "HIL"}
    assert ("__wrap_" in code) == (variable != "OUT")


@pytest.mark.long
def test_the_job_for_a_runner_passes_its_ports_and_a_port_is_not_taken_for_a_test(tmp_path):
    (text,) = re.findall(r"```yaml\n(name: Boards.*?)```", PAGE.read_text("utf-8"), re.DOTALL)
    (job,) = yaml.safe_load(text)["jobs"].values()
    (command,) = (step["run"] for step in job["steps"] if "pytest" in step.get("run", ""))
    (tmp_path / "test_a.py").write_text(
        "def test_a(pytestconfig):\n"
        "    assert pytestconfig.option.gossamer_fleet_on == 'hil'\n"
        "    assert pytestconfig.option.gossamer_ports == ['A', 'B']\n"
    )
    done = run_pytest(tmp_path, *shlex.split(command.replace("$PORTS", "A,B"))[1:])
    assert done.returncode == 0, done.stdout + done.stderr
    (port := tmp_path / "port").touch()
    assert mentions(run_pytest(tmp_path, "--gossamer-ports", str(port)).stderr, f"write --gossamer-ports={port}")
