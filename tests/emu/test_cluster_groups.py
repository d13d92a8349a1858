"""Many nodes in one container, and what the gateway and the nodes' process need for that."""

import signal
import socket

import pytest
import yaml

from gossamer.cli import main
from gossamer.cli.emu_commands import parse_nodes
from gossamer.errors import GossamerError
from gossamer.experiment import load_experiment
from gossamer.link.lines import Line, NodeLog
from gossamer.preparing import prepare
from gossamer.twin_emu import EmuPlace
from gossamer.twin_emu.clusters import manifest
from gossamer.twin_emu.clusters.gateway import Door, Elsewhere, _RemoteLines
from gossamer.twin_emu.clusters.manifest_needs import Needs
from tests.emu.supervised import STARTER, Supervised
from tests.emu.test_cluster import KEY, KINDS, hello
from tests.link.encrypted import record
from tests.link.test_mqtt import needs_mosquitto
from tests.link_fakes import small_job


def test_groups_cover_every_node_once():
    assert [list(parse_nodes(text, 7, 3)) for text in ("0", "1-2", "2")] == [[0, 1, 2], [3, 4, 5, 6], [6]]
    with pytest.raises(GossamerError, match="a group from 0 to 1"):
        parse_nodes("2", 6, 3)


@pytest.mark.long
@pytest.mark.parametrize("kind", ["kubernetes", "swarm", "compose"])
def test_700_nodes_reserve_about_what_they_use(tmp_path, kind):
    """An emulator takes up to 26 MiB, and a container's Python about 60."""
    words = ["--set=experiment.nodes=700", "--set=emu.log_mib=3000", "--group-size=48"]
    assert main(["emu", "manifest", str(STARTER), kind, "-o", str(tmp_path / "c"), *words]) == 0
    assert "set_tcp_nodelay true" in (tmp_path / "c/mosquitto.conf").read_text()
    text = (tmp_path / "c" / KINDS[kind]).read_text()
    assert "--batch" in text and ("--once" in text) == (kind != "compose")
    documents = list(yaml.safe_load_all(text))
    if kind == "kubernetes":
        nodes, coordinator = (found["spec"] for found in documents if found["kind"] == "Job")
        (container,) = nodes["template"]["spec"]["containers"]
        count, command = nodes["completions"], container["args"]
        mib = int(container["resources"]["requests"]["memory"][:-2])
        final = {"action": "FailJob", "onExitCodes": {"operator": "In", "values": [1, 3, 4]}}
        assert final in coordinator["podFailurePolicy"]["rules"]
        assert documents[0]["spec"]["resources"]["requests"]["storage"] == "4024Mi"
    elif kind == "swarm":
        node = documents[0]["services"]["node"]
        count, command = node["deploy"]["replicas"], node["entrypoint"]
        mib = int(node["deploy"]["resources"]["reservations"]["memory"][:-1])
    else:
        nodes = [service for name, service in documents[0]["services"].items() if name.startswith("node")]
        count, command, mib = len(nodes), nodes[-1]["command"], int(nodes[-1]["mem_limit"][:-1]) / 2
    assert count == 15 and "--group-size 48" in " ".join(command)
    assert 1 <= mib / (48 * 26 + 60) < 1.1


@pytest.mark.long(after=1)
@pytest.mark.parametrize("kind", KINDS)
def test_a_manifest_can_keep_the_topics_of_each_node(tmp_path, kind):
    assert main(["emu", "manifest", str(STARTER), kind, "-o", str(tmp_path / "c"), "--no-batch"]) == 0
    text = (tmp_path / "c" / KINDS[kind]).read_text()
    assert "--listen" in text and "--batch" not in text and ("--once" in text) == (kind != "compose")


def test_a_program_that_gives_no_job_gets_the_same_reservations_and_batches(tmp_path):
    experiment = load_experiment(STARTER, ["emu.run=same"])
    manifest.write(experiment, "swarm", tmp_path / "without", "a")
    manifest.write(experiment, "swarm", tmp_path / "with", "a", job=prepare(experiment))
    without, given = ((tmp_path / name / KINDS["swarm"]).read_text() for name in ("without", "with"))
    assert without == given and "reservations" in without and "--batch" in without


def test_the_estimates_grow_with_the_model_and_the_run():
    """The model has 76,810 weights, or 0.293 MiB. The 200 nodes report 400,000 rows."""
    sets = ["experiment.nodes=200", "experiment.rounds=2000", "model.layers=[64,1024,10]"]
    needs = Needs.of(prepare(load_experiment(STARTER, sets)), 10)
    found = [part.request_mib for part in (needs.nodes, needs.gateway, needs.broker, needs.coordinator)]
    assert found == pytest.approx([80 + 260 + 106, 80 + 235, 16 + 235, 80 + 235 + 703 + 381], abs=3)


def test_the_gateway_listens_on_ipv6():
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("this machine has no IPv6")
    door = Door("::1", 0, 300, 4, KEY, lambda: None)
    with socket.create_connection(("::1", door.port)) as line:
        line.sendall(record(hello(3)))
        guest = door.guests.get(timeout=30)
    guest.line.close()
    door.close()
    assert guest.node == 3


def test_a_new_line_gets_nothing_that_was_meant_for_the_old(tmp_path):
    lines, (ours, theirs) = _RemoteLines(), socket.socketpair()
    lines.add(line := Line(1, ours, Elsewhere(), NodeLog(tmp_path / "log"), 300))
    commit, welcome = b"\5\x09", b"\5\2"
    lines.send(1, [commit])
    lines.hang_up(1)
    lines.send(1, [commit, welcome, commit])
    assert line.unsent == b"\0\3\5\2\0\0\3\5\x09\0"
    lines.hang_up(1)
    assert 1 not in lines
    lines.stop(0)
    theirs.close()


@pytest.mark.long
@pytest.mark.usefixtures("chain")
@pytest.mark.parametrize(
    ("pace", "clock", "is_tuned"),
    [("lockstep", "counted", True), ("free", "modelled", True), ("free", "counted", False)],
)
def test_emulated_nodes_have_the_loops_of_boards_unless_their_clock_counts(tmp_path, pace, clock, is_tuned):
    with EmuPlace(small_job(tmp_path, experiment={"pace": pace}, emu={"clock": clock}), tmp_path) as place:
        assert ("gs_sparse_gradient" in place._firmware.symbols) is is_tuned


@pytest.mark.long
@needs_mosquitto
@pytest.mark.usefixtures("chain")
def test_parts_raise_their_file_limit_and_a_killed_process_has_saved_recent_checkpoints(tmp_path):
    cluster = Supervised(tmp_path, "time.checkpoint_every=8")
    often = "from gossamer.twin_emu.clusters import remote_nodes; remote_nodes._SAVE_EVERY_S = 0"
    often += "; from gossamer.cli import main"
    cluster.commands["node0"][1:3] = ["-c", f"{often}; import sys; sys.exit(main(sys.argv[1:]))"]
    for part in ("gateway", "node0"):
        cluster.commands[part][:0] = ["prlimit", "--nofile=12:"]
    with cluster:
        cluster.until(lambda: cluster.rounds >= 9)
        cluster.running["coordinator"].send_signal(signal.SIGSTOP)
        slots = [tmp_path / f"node0/node-{node:05}.0" for node in range(3)]
        cluster.until(lambda: all(slot.exists() and slot.stat().st_size > 1000 for slot in slots))
        cluster.end("node0", signal.SIGKILL)
        (cluster.out / "state/messages-000007.bin").unlink()
        cluster.running["coordinator"].send_signal(signal.SIGCONT)
        cluster.assert_simulated()
        assert not cluster.events("failed") and "Too many open files" not in cluster.said
