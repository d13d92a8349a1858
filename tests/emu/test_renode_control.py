"""Renode's files and its monitor, without Renode or a compiler."""

import re
from contextlib import nullcontext
from unittest.mock import Mock

import pytest

from gossamer.errors import RunError
from gossamer.twin_emu import renode
from gossamer.twin_emu.renode import monitor
from gossamer.twin_emu.renode.opened import OpenedRenodePlace
from tests.emu.stand_ins import Clock, image, replace_in
from tests.link_fakes import small_job


def test_each_node_gets_a_machine_a_flash_and_one_of_the_last_ports(tmp_path, monkeypatch):
    job, out = small_job(tmp_path, nodes=2), tmp_path / "out"
    program = image(tmp_path / "small.toml", gs_entry=0x40, gs_identity_offset=0x10, gs_experiment_offset=0x100)
    replace_in(monkeypatch, renode, "esp32s3", build_node=lambda **_: program, check_experiment=Mock())
    for port in 0, 65535:
        with pytest.raises(RunError, match="2 nodes need as many ports"):
            renode.write(job, out, port)
    script, *others = renode.write(job, out, 65534)
    text, flashes = script.read_text(), ["node-00000.bin", "node-00001.bin"]
    assert [path.name for path in others] == ["GossamerS3.cs", "esp32s3.repl", "gossamer-s3.elf", *flashes, "run.key"]
    assert "include @GossamerS3.cs\n" in text and text.endswith("\nstart\n")
    assert re.findall(r"Open @(.*)\nuart0 ListenAt (.*)", text) == [(flashes[0], "65534"), (flashes[1], "65535")]
    flash, key = (out / flashes[1]).read_bytes(), bytes.fromhex((out / "run.key").read_text())
    assert flash.startswith(b"\xff" * 16 + b"GSID\1") and flash[0x1C:0x3C] == key
    assert flash[0x100:].startswith(job.image + b"\xff")
    with pytest.raises(RunError, match="has 2 nodes, the experiment 3"):
        OpenedRenodePlace(small_job(tmp_path, nodes=3, emu={"machine": "renode", "renode": str(out)}), tmp_path)


@pytest.mark.parametrize(
    ("answer", "ending", "waited_s", "said"),
    [
        ("[INFO] Script: {mark}\n", None, 0, None),
        ("There was an error executing command 'x'\nNo such file\n\n", None, 0, "refuses: No such file$"),
        ('(node0) log\nFatal\n\n  at Main()\nlog "{mark}"\nlast\n', "ended", 0, "ended; it said: Fatal / last$"),
        ("", None, 3, "not answered for 3 s$"),
    ],
    ids=["done", "refused", "ended", "silent"],
)
def test_a_command_is_awaited_in_the_log(tmp_path, monkeypatch, answer, ending, waited_s, said):
    def write(typed):
        mark = re.fullmatch('mach clear\nstart\nlog "(.*)"\n', typed.decode())[1]
        log.write_text(answer.format(mark=mark))

    clock, log = Clock(monkeypatch, monitor), tmp_path / "log"
    log.touch()
    speaker = monitor.Renode(Mock(write=write, ending=lambda: ending), log, 3)
    with pytest.raises(RunError, check=lambda error: bool(re.search(said, error.what))) if said else nullcontext():
        speaker.say("mach clear", "start")
    assert clock.passed_s == pytest.approx(waited_s, abs=0.02)


@pytest.mark.parametrize(("status", "ending"), [(-9, "SIGKILL"), (143, "SIGTERM"), (247, "SIGKILL"), (3, "status 3")])
def test_a_signal_is_named_whoever_passes_it_on(tmp_path, monkeypatch, status, ending):
    monkeypatch.setattr(monitor, "cache_folder", lambda: tmp_path / "cache/of/gossamer")
    replace_in(monkeypatch, monitor, "subprocess", Popen=lambda *_, **__: Mock(poll=lambda: status))
    assert monitor.RenodeProcess(["renode"], tmp_path, tmp_path / "log").ending().endswith(ending)
