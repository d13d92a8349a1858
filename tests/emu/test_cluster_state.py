"""A cluster runs the present experiment on the present code, or says at once why it cannot."""

import os
import re
import shutil
import socket
import tarfile
from contextlib import ExitStack
from pathlib import Path

import pytest
import yaml

import gossamer as gs
from gossamer.cli import main
from gossamer.cli.cluster_parts import folder_for, note_code
from gossamer.experiment import load_experiment
from gossamer.link.dialogue import Dialogue, Patience
from gossamer.link.ports import free_port
from gossamer.preparing import prepare
from gossamer.record import read_run
from gossamer.spec.constants import COORDINATOR, NONCE_BYTES, MessageType
from gossamer.spec.messages import Failure, Hello
from gossamer.spec.settings import Settings
from gossamer.spec.wire import CobsStream, Frame, pack_frame, parse_frame
from gossamer.twin_emu.clusters import manifest
from gossamer.util.keys import KEY_FILE_VARIABLE
from tests.emu.supervised import STARTER
from tests.emu.test_cluster import KEY, part
from tests.link.encrypted import data_of
from tests.link.test_mqtt import mosquitto, needs_mosquitto, until
from tests.messages import mentions
from tests.new.workflows import change

SMALL = [
    "experiment.nodes=2",
    "experiment.rounds=2",
    "topology.kind=line",
    "data.test_max=20",
    "data.samples_per_node=40",
]
SETS = [f"--set={text}" for text in SMALL]
LARGE = "--set=model.layers=[64,400,10]"
KILL = '--set=faults.event=[{at="round 1",do="kill",nodes=[1]}]'


def write(folder, *words, kind="compose"):
    return main(["emu", "manifest", str(STARTER), kind, "-o", str(folder), *SETS, *words])


@pytest.mark.long
@needs_mosquitto
@pytest.mark.realtime
@pytest.mark.usefixtures("chain")
def test_waiting_nodes_tell_their_error_and_follow_an_edit(tmp_path, monkeypatch, capsys):
    assert write(tmp_path / "cluster", "--set=emu.patience_s=120") == 0
    file, here = tmp_path / "cluster/experiment.toml", f"127.0.0.1:{free_port()}"
    monkeypatch.setenv(KEY_FILE_VARIABLE, str(tmp_path / "cluster/run.key"))
    change(file, "[64, 32, 10]", "[64, 400, 10]")
    with ExitStack() as stack:
        common = [str(file), f"--set=emu.broker={stack.enter_context(mosquitto(tmp_path, 'allow_anonymous true'))}"]
        stack.enter_context(part(tmp_path, "gateway", "gateway", *common, "--listen", here, "--logs", str(tmp_path)))
        nodes = stack.enter_context(part(tmp_path, "nodes", "node", *common, "--node", "0-1", "--gateway", here))
        until(lambda: (tmp_path / "gateway.log").read_text().count("is here") == 2, 300)
        coordinate = ["emu", "coordinator", *common, "--out", str(tmp_path / "run")]
        assert main(coordinate) == 2 and mentions(capsys.readouterr().err, "bytes of RAM", "boards.module")
        with monkeypatch.context() as image:
            image.setenv("CC", "none")  # An image has no compiler with which it could tell that.
            assert main(coordinate) == 2 and mentions(capsys.readouterr().err, "bytes missing", "smaller model")
        change(file, "[64, 400, 10]", "[64, 8, 10]")
        until(lambda: (tmp_path / "nodes.log").read_text().count("running node") == 2, 300)
        assert main(coordinate) == 0 and nodes.wait(60) == 0
    assert read_run(tmp_path / "run-2").experiment.network.parameters == 65 * 8 + 9 * 10
    assert (tmp_path / "run-2/code.txt").read_text() == manifest.code_digest()


def test_a_container_that_cannot_start_reports_that_for_each_of_its_nodes(tmp_path, monkeypatch, capsys):
    (tmp_path / "key").write_text(KEY.hex())
    monkeypatch.setenv(KEY_FILE_VARIABLE, str(tmp_path / "key"))
    came, said, lost = [], [], []
    with socket.create_server(("127.0.0.1", 0)) as gateway:
        words = ["--node", "0", "--group-size", "2", "--gateway", f"127.0.0.1:{gateway.getsockname()[1]}"]
        assert main(["emu", "node", str(STARTER), *SETS, "--set=policy.name=absent.py:Rule", *words]) == 2
        gateway.settimeout(60)
        for _ in range(2):
            with gateway.accept()[0] as line, line.makefile("rb") as stream:
                frames = CobsStream(64).feed(data_of(stream.read()))
            came.append([(parse_frame(data, KEY).src, data) for data in frames])
    hello = Hello(**dict.fromkeys(Hello.__dataclass_fields__, 0) | {"nonce": bytes(NONCE_BYTES)})
    late = Failure(bytes(NONCE_BYTES), -17, "of its earlier start")

    def of_node_1(kind, message):
        return [(1, pack_frame(Frame(kind, 1, COORDINATOR, 0, 1, message.pack()), KEY))]

    class Replaying:
        turns = iter(
            [of_node_1(MessageType.HELLO, hello), came[0], *[of_node_1(MessageType.ERROR, late)] * 2, came[1], came[1]]
        )

        def receive(self, timeout_s):
            return next(self.turns)

    settings = Settings.from_words(prepare(load_experiment(STARTER, SMALL)).config)
    dialogue = Dialogue(settings, Replaying(), KEY, Patience(), lambda: 0.0, lost.append, True, said.append)
    for _ in range(6):
        dialogue.idle(0)
    assert [error.nodes[0] for error in lost] == [0, 1] and "absent.py" in lost[0].what and "OK" not in lost[0].what
    assert len(said) == 1 and mentions(said, "cannot start again", "node 1", "absent.py")


@pytest.mark.long
@pytest.mark.parametrize(
    ("option", "words"),
    [
        (LARGE, ("bytes of RAM", "boards.module")),
        (KILL, ("kill", "other machines")),
    ],
)
@pytest.mark.usefixtures("chain")
def test_no_files_are_written_for_what_the_nodes_cannot_run(tmp_path, capsys, option, words):
    assert write(tmp_path / "cluster", option) == 2 and mentions(capsys.readouterr().err, *words)
    assert not (tmp_path / "cluster").exists()


@pytest.mark.long
def test_the_image_must_have_the_code_and_the_files_of_the_manifest(tmp_path, monkeypatch, capsys):
    rule = shutil.copy(STARTER.parents[1] / "rules/few_peers.py", tmp_path)
    folder = tmp_path / "cluster"
    assert write(folder, f"--set=policy.name={rule}:FewPeers", kind="swarm") == 0
    services = yaml.safe_load((folder / "stack.yaml").read_text())["services"]
    assert all(service["deploy"]["restart_policy"]["max_attempts"] for service in services.values())
    variables, (code,) = services["node"]["environment"], [w for w in services["coordinator"]["command"] if "code" in w]
    with tarfile.open(folder / "code.tar.gz") as archive:
        archive.extractall(tmp_path / "image", filter="data")
    with monkeypatch.context() as image:
        image.setattr("gossamer.twin_emu.clusters.manifest_image.FIRMWARE", tmp_path / "image/firmware")
        assert f"--code={manifest.code_digest.__wrapped__()}" == code
        (tmp_path / "image/firmware/node/gs_node.c").write_text("")
        assert f"--code={manifest.code_digest.__wrapped__()}" != code

    def refusal(*words):
        assert (
            main(["emu", "coordinator", str(folder / "experiment.toml"), "--out", str(tmp_path / "run"), *words]) == 2
        )
        return capsys.readouterr().err

    monkeypatch.delenv(KEY_FILE_VARIABLE, raising=False)
    monkeypatch.setenv("GOSSAMER_FILES", variables["GOSSAMER_FILES"])
    assert KEY_FILE_VARIABLE in refusal(code), "the image is accepted"
    assert "different versions" in refusal("--code=0123456789abcdef")
    monkeypatch.setenv(manifest.CODE_VARIABLE, "0123456789abcdef")
    assert "different versions" in refusal()
    change(folder / "data/few_peers.py", "class ", "# Of another job.\nclass ")
    assert "another experiment" in refusal(code)


@pytest.mark.long
def test_each_cluster_gets_its_own_image_by_default(tmp_path, capsys):
    def image_of(name, *words):
        folder = tmp_path / name
        assert write(folder, *words) == 0
        services = yaml.safe_load((folder / "compose.yaml").read_text())["services"]
        (image,) = {service["image"] for part, service in services.items() if part != "broker"}
        said = capsys.readouterr()
        assert f"docker build -t {image} " in said.out and "--image" not in said.err
        return image

    first = image_of("first", "--set=train.lr=0.375")
    written = load_experiment(tmp_path / "first/experiment.toml")
    assert written.train.lr == 0.375 and first == f"gossamer:{written.emu.run}" != image_of("second")
    assert image_of("named", '--set=emu.run="17"') == "gossamer:17"
    # Docker refuses a tag that begins with a dash, as this run's name does.
    assert re.fullmatch(r"gossamer:\w[\w.-]*", image_of("dashed", '--set=emu.run="-a"'))
    assert image_of("given", "--image=example/job:7") == "example/job:7"


@pytest.mark.long
def test_compose_restarts_nothing_for_ever_and_says_how_to_remove_everything(tmp_path, capsys):
    assert write(tmp_path / "cluster", "--image", "gossamer:job-7") == 0
    said, text = capsys.readouterr(), (tmp_path / "cluster/compose.yaml").read_text()
    assert "--image" not in said.err and all("down --remove-orphans --volumes" in own for own in (said.out, text))
    restarts = {name: service.get("restart") for name, service in yaml.safe_load(text)["services"].items()}
    assert restarts == {"coordinator": None} | dict.fromkeys(("broker", "gateway", "node0", "node1"), "on-failure:20")


@pytest.mark.long
def test_an_older_run_names_the_newest_and_other_code_gets_its_own(tmp_path, capsys):
    first, second = tmp_path / "run", tmp_path / "run-2"
    assert main(["run", str(STARTER), *SETS, "--engine", "numpy", "--out", str(first)]) == 0
    experiment = read_run(first).experiment
    assert folder_for(experiment, first) == first
    note_code(first)
    assert folder_for(experiment, first) == first
    (first / "code.txt").write_text("0123456789abcdef")
    assert folder_for(experiment, first) == second
    for name in ("run-2", "run-10", "other-1", "other-2"):
        shutil.copytree(first, tmp_path / name)  # Copies are equally old, so their numbers decide.
    assert main(["run", str(first), "--min-accuracy", "0"]) == 0
    assert mentions(capsys.readouterr().out, "not evidence", "older run", "run-10")
    assert mentions(gs.judge(second).not_evidence, "run-10") and not gs.judge(tmp_path / "other-1").not_evidence
    later_s = (first / "run.json").stat().st_mtime + 60  # as if the coordinator had gone back to the first experiment
    os.utime(first / "run.json", (later_s, later_s))
    assert not gs.judge(first).not_evidence and gs.judge(Path(tmp_path, "run-10")).not_evidence
