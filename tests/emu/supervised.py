"""Run a small cluster's parts as processes, and restart those that fail, as an orchestrator does."""

import os
import shutil
import subprocess
import sys
import time
from pathlib import Path

from gossamer.cli import main
from gossamer.link.ports import free_port
from gossamer.record import read_events, read_run
from tests.link.test_mqtt import MOSQUITTO

STARTER = Path(__file__).parents[2] / "examples/start/digits/gist.toml"
NODES = 5
ROUNDS = 30
VERDICTS = (0, 1, 3, 4)


class Supervised:
    """Nodes 0 to 2 are the part `node0`, and the other two are `node1`."""

    def __init__(self, folder, *sets, batch=True):
        self.folder = folder
        self.out = folder / "run"
        self.running = {}
        self.held_down = set()
        port, address = free_port(), f"127.0.0.1:{free_port()}"
        sets = [f"experiment.nodes={NODES}", f"experiment.rounds={ROUNDS}", "link.loss=0.1", "data.test_max=40", *sets]
        self._experiment = [str(STARTER), *(f"--set={text}" for text in sets)]
        remote = ["--set=emu.backend=remote", "--set=emu.run=test", f"--set=emu.broker=mqtt://127.0.0.1:{port}"]
        (folder / "key").write_text("5a" * 32)
        (folder / "broker.conf").write_text(f"listener {port} 127.0.0.1\nallow_anonymous true\nset_tcp_nodelay true\n")

        def emu(command, *words):
            return [sys.executable, "-m", "gossamer.cli", "emu", command, *self._experiment, *remote, *words]

        self.commands = {
            "broker": [MOSQUITTO, "-c", "broker.conf"],
            "gateway": emu("gateway", "--listen", address, "--once", *(["--batch"] if batch else [])),
            "coordinator": emu("coordinator", "--out", "run"),
        }
        for group in "01":
            words = ["--node", group, "--group-size", "3", "--gateway", address, "--keep", f"node{group}"]
            self.commands[f"node{group}"] = emu("node", *words)

    def __enter__(self):
        for part in self.commands:
            self.start(part)
        return self

    def __exit__(self, *_):
        for process in self.running.values():
            process.kill()
            process.wait()

    def start(self, part):
        environment = os.environ | {"GOSSAMER_KEY_FILE": str(self.folder / "key"), "TMPDIR": str(self.folder)}
        with (self.folder / f"{part}.log").open("ab") as log:
            options = {"cwd": self.folder, "env": environment, "stdout": log, "stderr": log}
            self.running[part] = subprocess.Popen(self.commands[part], **options)

    def end(self, part, signal_number, *, wipes=False):
        self.running[part].send_signal(signal_number)
        self.until(lambda: self.running[part].poll() is not None, spared=part)
        if wipes:
            shutil.rmtree(self.folder / part, ignore_errors=True)

    def emulators(self, part):
        pid = self.running[part].pid
        return [int(child) for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]

    @property
    def rounds(self):
        rows = self.out / "metrics.jsonl"
        return rows.read_bytes().count(b"\n") // NODES if rows.exists() else 0

    @property
    def said(self):
        return "\n".join(f"--- {part}\n{(self.folder / f'{part}.log').read_text()}" for part in self.commands)

    def events(self, kind):
        return [event for event in read_events(self.out) if event["event"] == kind]

    def until(self, happened, spared=None):
        deadline_s = time.monotonic() + 240
        while not happened():
            assert time.monotonic() < deadline_s, self.said
            for part, process in self.running.items():
                final = {"coordinator": VERDICTS, "broker": (), "gateway": ()}.get(part, (0,))
                if process.poll() not in (None, *final) and part not in {spared, *self.held_down}:
                    self.start(part)
            time.sleep(0.01)

    def finish(self):
        """Wait until the coordinator and the nodes have ended for good, and return the coordinator's exit code."""
        self.until(lambda: self.running["coordinator"].poll() in VERDICTS)
        self.until(lambda: all(self.running[part].poll() == 0 for part in {"node0", "node1"} - self.held_down))
        assert "Traceback" not in self.said, self.said
        return self.running["coordinator"].returncode

    def assert_simulated(self):
        assert self.finish() == 0, self.said
        assert main(["run", *self._experiment, "--engine", "numpy", "--out", str(self.folder / "sim")]) == 0
        expected, found = read_run(self.folder / "sim"), read_run(self.out)
        for name in ("weights_crc", "present", "bytes_sent", "bytes_received", "frames_lost"):
            assert found.columns[name].tolist() == expected.columns[name].tolist(), name
        assert found.weights().tobytes() == expected.weights().tobytes()
