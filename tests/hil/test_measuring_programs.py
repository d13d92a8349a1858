"""The programs of `gossamer board calibrate --on hil`: the radio's on the stubs of ESP-IDF, and that of the rounds."""

import socket
import struct
import subprocess
import tempfile
import zlib
from contextlib import ExitStack, contextmanager
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.hil.measuring.radio import RadioBoard, measure_broadcasts, measure_unicasts
from gossamer.runs.jobs import prepare
from gossamer.runs.reference_work import reference_jobs
from gossamer.spec.constants import EVERYBODY, PHASES
from gossamer.spec.wire import cobs_encode
from gossamer.timing.calibration import BASE
from gossamer.toolchain import Target, ToolchainError, find
from gossamer.twin_emu.cycles.board import IN_RAM
from gossamer.twin_emu.cycles.chip import run
from gossamer.twin_emu.cycles.rounds import RoundsProgram
from gossamer.twin_sim.lockstep import LockstepPlace
from tests.hil.measured_boards import Hardware, cycle_model_output, start_radio
from tests.messages import mentions

pytestmark = [pytest.mark.long, pytest.mark.realtime]

try:
    find()
except ToolchainError as missing:
    pytest.skip(str(missing), allow_module_level=True)


@contextmanager
def radios(hardware, sessions, **variables):
    """Yield a board for each session, and their processes."""
    with ExitStack() as stack:
        air = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        boards, processes = [], []
        for number, session in enumerate(sessions):
            command, environment = start_radio(air, air, hardware, over_usb=True)
            ours, theirs = socket.socketpair()
            with theirs:
                environment |= {"STUB_LINE": theirs.fileno(), **variables}
                environment = {name: str(value) for name, value in environment.items()}
                processes.append(subprocess.Popen(command, env=environment, pass_fds=[theirs.fileno()]))
            stack.enter_context(processes[-1])
            stack.callback(processes[-1].kill)
            boards.append(RadioBoard(stack.enter_context(ours), f"board {number}", number, session))
        yield boards, processes


def test_packets_of_another_bench_are_not_counted():
    with radios(Hardware(), [7, 7, 8]) as ((first, second, stranger), _):
        assert stranger.send(EVERYBODY, 20)[0] == 20
        transfers = measure_broadcasts([first, second], lambda board: None)
        assert transfers[first].received == {second: 1000} and first.received(stranger) == (0, 0)


def test_a_slow_radio_sends_fewer_packets_and_no_board_waits_long():
    with radios(Hardware(unicast=(1250, 0), broadcast=(2500, 0)), [1, 1]) as (boards, _):
        broadcasts = measure_broadcasts(boards, lambda board: None)
        unicasts = measure_unicasts(broadcasts, lambda board: None)
        assert boards[0].send(EVERYBODY, 50) == (20, 2_000_000)
    assert [(own.kbps, own.loss_percent) for own in unicasts.values()] == [(10, 0)] * 2
    assert sum(own.time_us for own in [*broadcasts.values(), *unicasts.values()]) < 100e6


def test_a_radio_that_does_not_start_is_quoted():
    with (
        pytest.raises(RunError, match="board 0: .* does not start: ESP-NOW cannot be started; ESP_FAIL"),
        radios(Hardware(), [1], STUB_NO_ESP_NOW=1),
    ):
        pass


def test_a_board_that_goes_away_is_named():
    with radios(Hardware(), [1, 1]) as (boards, processes):
        processes[1].kill()
        processes[1].wait()
        with pytest.raises(RunError, match="board 1: its connection was lost"):
            measure_broadcasts(boards, lambda board: None)


def test_a_program_that_crashes_is_quoted(monkeypatch):
    monkeypatch.setattr("gossamer.hil.measuring.radio._START_S", 0.1)
    ours, theirs = socket.socketpair()
    with ours, theirs:
        theirs.sendall(b"E BOD: Brownout detector was triggered\r\n")
        with pytest.raises(RunError, match="does not answer; seen: .*Brownout"):
            RadioBoard(ours, "a", 0, 1)


def test_an_answer_is_found_behind_a_long_log_and_a_damaged_one():
    def answer(letter, first, second, crc_error=0):
        words = struct.pack("<III", ord(letter), first, second)
        return b"\0" + cobs_encode(words + struct.pack("<I", zlib.crc32(words) ^ crc_error)) + b"\0"

    ours, theirs = socket.socketpair()
    with ours, theirs:
        theirs.sendall(answer("j", 5, 4))
        board = RadioBoard(ours, "a", 0, 1)
        theirs.sendall(b"I (1) wifi: noise\n" * 300 + answer("j", 5, 4) + answer("s", 9, 9, 1) + answer("s", 50, 70))
        assert board.send(1, 50) == (50, 70)


def test_the_timed_rounds_give_the_weights_of_the_simulator(tmp_path):
    jobs = reference_jobs()
    report = RoundsProgram(jobs, tmp_path).read(cycle_model_output()[0], "cycle model")
    for job, checksums in zip(jobs, report.checksums, strict=True):
        with LockstepPlace(job, tmp_path) as place:
            place.start(0)
            rows = [place.round(number) for number in range(3)][-1]
        assert [row["weights_crc"] for row in rows] == checksums
        assert all(row["messages_merged"] for row in rows)


def test_a_report_with_a_lost_line_or_a_fault_is_refused(tmp_path):
    program, written = RoundsProgram(reference_jobs(), tmp_path), cycle_model_output()[0]
    with pytest.raises(RunError, match="incomplete"):
        program.read(written.replace(b"case ", b"cse ", 1), "a")
    with pytest.raises(RunError, match="cause 29 at 0x40370000"):
        program.read(b"rounds begin\nfault 0000001d 40370000\nrounds end\n", "a")


def test_a_board_that_equals_the_cycle_model_has_a_training_ratio_near_one(tmp_path, monkeypatch, capsys):
    """The tuned code takes 0.6 cycles for each instruction of the untuned code, which is not the board's merit."""
    changes = ["model.layers=[64, 32, 10]", "train.batch=16", "train.local_steps=20", "train.lr=0.5"]  # The starter's.
    changes += ['policy.name="dpsgd"', "policy.fifo=1", "data.samples_per_node=100", "data.test_max=64"]
    program = RoundsProgram([prepare(BASE, changes, lambda _: None)], tmp_path)
    written = run(program.for_emulator(Target.ESP32S3), "gs_board_on_fault", IN_RAM).written
    ticks = np.array(program.read(written, "cycle model").cycles[0])
    facts = {"ticks_unit": "processor cycles", "ticks_mhz": 160.0}
    monkeypatch.setattr("gossamer.runs.calibrating.on_boards", lambda *_: (ticks, facts))
    assert main(["board", "calibrate", str(BASE), "--on", "hil", *(f"--set={change}" for change in changes)]) == 0
    out = capsys.readouterr().out
    name, instructions, _, shown_ticks, time_ms, ratio = out.splitlines()[1 + PHASES.index("train")].split()
    assert name == "train" and 0.85 <= float(ratio) <= 1.15, "the table's own error for a single experiment"
    assert int(shown_ticks.replace(",", "")) < 0.7 * int(instructions.replace(",", ""))
    assert float(time_ms) == pytest.approx(ticks[1] / 160_000, abs=0.01)
    assert mentions(out, "without an experiment")
