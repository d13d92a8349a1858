"""The job `cluster` of a new project, with a real Docker daemon and a real broker."""

import signal
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.record import read_run
from gossamer.twin_emu.containers import docker
from tests.link.test_mqtt import until
from tests.new.workflows import commands, edit_experiment, steps_of

pytest.importorskip("docker", reason="Docker's Python package is missing: pip install -e '.[emu]'")
pytestmark = [
    pytest.mark.long,
    pytest.mark.usefixtures("daemon", "chain"),
    # Docker's package leaves a socket open where no daemon answers.
    pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning"),
]

VALID = {
    "starter": {},
    "burst": {"burst": {"speakers": 2}},
    "late kill": {"experiment": {"rounds": 9}, "faults": {"event": [{"at": "round 8", "do": "kill", "nodes": [1]}]}},
    "rule file": {"kind": "rules", "train": {"local_steps": 2}},
    "free nodes": {"experiment": {"pace": "free"}, "link": {"loss": 0.1, "delay_ms": 5}},
}


@pytest.fixture
def new(tmp_path, monkeypatch):
    def begin(kind="digits", experiment=None, **tables):
        assert main(["new", str(tmp_path / "mine"), "--from", kind]) == 0
        monkeypatch.chdir(tmp_path / "mine")
        few = {"nodes": 3, "rounds": 4} | (experiment or {})
        data = {"test_max": 40, "samples_per_node": 60}
        edit_experiment(experiment=few, data=data, topology={"kind": "ring", "degree": None, "rewire": None}, **tables)

    return begin


def containers_of(pid):
    with closing(docker.connect()) as client:
        return client.containers.list(all=True, filters={"name": f"gossamer-{pid}-"}, ignore_removed=True)


@pytest.mark.parametrize("edits", VALID.values(), ids=VALID)
def test_a_valid_experiment_is_green(new, edits):
    new(**edits)
    simulate, install, emulate, _ = commands("cluster")
    assert [main(words[1:]) for words in (simulate, install, emulate)] == [0, 0, 0]
    run = read_run(Path("runs/emu"))
    assert run.info["facts"]["backend"] == "docker" and Path("runs/emu/broker.log").exists()
    assert run.rounds == edits.get("experiment", {}).get("rounds", 4)
    assert "the same bits as" in Path("runs/cluster.xml").read_text()


def test_a_cancelled_job_leaves_nothing(new):
    new(experiment={"rounds": 400}, train={"local_steps": 1})
    *_, emulate, clean = (step for step in steps_of("cluster") if "run" in step)
    assert main(["run", "experiment.toml", "--set", "experiment.rounds=1", "--out", "runs/sim"]) == 0
    Path("step.sh").write_text(emulate["run"].replace("gossamer", f"{sys.executable} -m gossamer.cli", 1) + "\n")
    rows = Path("runs/emu/metrics.jsonl")
    with subprocess.Popen(["bash", "-e", "step.sh"]) as step:
        until(lambda: step.poll() is not None or (rows.exists() and rows.stat().st_size), 300)
        children = Path(f"/proc/{step.pid}/task/{step.pid}/children").read_text().split()
        assert len(containers_of(step.pid)) == 3
        step.send_signal(signal.SIGINT)  # A runner signals only the step's first process.
        assert step.wait(120) == 130
    assert not containers_of(step.pid) and children and not any(Path(f"/proc/{pid}").exists() for pid in children)
    assert "always()" in clean["if"] and clean["run"] == "gossamer emu clean --images"
