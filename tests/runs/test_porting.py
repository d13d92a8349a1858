"""A translated class is held against its Python draft, one round at a time."""

import json
import shutil
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.experiment import load_experiment
from gossamer.record import read_run
from gossamer.results import drafts
from gossamer.runs.studying import run_trial
from tests.messages import mentions

EXPERIMENT = """
[experiment]
name = "porting"
nodes = 5
rounds = 12
eval_every = 100
[data]
set = "digits"
partition = "dirichlet"
alpha = 0.3
[model]
layers = [64, 12, 10]
[train]
batch = 8
local_steps = 5
lr = 0.2
[policy]
name = "port.py:Port"
[topology]
kind = "ring"
"""
# Each node moves half way to its left neighbour, with momentum. The draft rounds differently.
DRAFT = """
import os
from pathlib import Path
import numpy as np
from gossamer.rules import Rules

if "DRAFT_MARK" in os.environ:
    Path(os.environ["DRAFT_MARK"]).touch()

class Draft(Rules):
    velocity = None

    def see_gradient(self):
        self.gradient = (10 * self.gradient + self.w - self.start) / 10

    def share(self):
        self.pack(1.0)
        self.send_all()

    def merge(self):
        models = {self.peer(self.sender(m)): self.message(m).astype(float) for m in range(self.messages)}
        pull = models.get((self.node + self.nodes - 1) % self.nodes, self.w) - self.w
        self.velocity = pull if self.velocity is None else 0.3 * self.velocity + pull
        self.w = self.w + 0.4 * self.velocity
"""
PORT = """
from gossamer.rules import Rules, f32, kept, option, u32

class Port(Rules):
    mistake = option(u32, 0)
    since = option(u32, 0)
    velocity = kept(f32, 0.0, "parameters")

    def has(self, mistake: u32):
        return self.mistake == mistake and self.round >= self.since and self.node >= 3

    def see_gradient(self):
        self.gradient += (0.101 if self.has(6) else 0.1) * (self.w - self.start)

    def share(self):
        self.pack(1.0)
        self.send_all()

    def merge(self):
        self.velocity *= 0.3
        for m in range(self.messages):
            if self.peer(self.sender(m)) == (self.node + (1 if self.has(1) else self.nodes - 1)) % self.nodes:
                self.velocity += self.message(m) - self.w
        self.w += (-0.4 if self.has(2) else 0.404 if self.has(3) else 0.4) * self.velocity
        if self.has(4):
            first = self.w[800]
            self.w[800] = self.w[801]
            self.w[801] = first
        if self.has(5):
            self.w[800] += 1e-7 * 2.0**self.round
"""
MISTAKES = {"neighbour": 1, "sign": 2, "factor": 3, "swap": 4, "growing": 5, "proximal factor": 6}


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    folder = tmp_path_factory.mktemp("porting")
    for name, text in {"experiment.toml": EXPERIMENT, "draft.py": DRAFT, "port.py": PORT}.items():
        (folder / name).write_text(text)
    return folder


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("GOSSAMER_TRUST", raising=False)


def run_port(project, out="port", options=None, **how):
    return gs.run(project / "experiment.toml", set=options or {}, out=out, show=False, **how)


def run_draft(project, out="draft", options=None, **how):
    return run_port(project, out, {"policy.name": f"{project / 'draft.py'}:Draft", **(options or {})}, **how)


@pytest.fixture(scope="module")
def draft(project):
    return run_draft(project, project / "draft")


@pytest.fixture(scope="module")
def port(project):
    return run_port(project, project / "port")


def printed(capsys, *arguments):
    capsys.readouterr()
    code = main(list(map(str, arguments)))
    return code, *capsys.readouterr()


@pytest.mark.long
def test_a_correct_port_agrees_without_running_the_draft(draft, port, monkeypatch):
    monkeypatch.setenv("DRAFT_MARK", "mark")
    assert (draft.untranslated, port.untranslated) == (("Draft",), ())
    assert (draft.columns["weights_crc"] != port.columns["weights_crc"]).all()
    for pair in (draft, port), (port, draft):
        (found,) = comparisons = gs.compare(*pair)
        assert comparisons.agree and found.parting is None and found.equal.tolist() == [True] * 12
        assert 1e-8 < found.port.difference < 1e-6 and found.port.sensitive == 0
        assert mentions(str(comparisons), f"{port.folder} agrees with the draft {draft.folder}", "2e-06", "12 rounds")
        assert "except" not in str(comparisons) and "They agree" in comparisons._repr_html_()
        assert "12 of 12, within the tolerance" in str(comparisons)
    assert not Path("mark").exists() and not (port.folder / "round_weights.f32").exists()


@pytest.mark.long(after=1)
@pytest.mark.parametrize(
    ("mistake", "since"), [("neighbour", 0), ("sign", 3), ("factor", 0), ("factor", 9), ("swap", 11)]
)
def test_a_mistake_is_found_in_its_first_round(mistake, since, project, draft):
    wrong = run_port(project, options={"policy.mistake": MISTAKES[mistake], "policy.since": since})
    (found,) = gs.compare(draft, wrong)
    assert not found.agrees and (found.parting.round, found.parting.node, found.parting.nodes) == (since, 3, 2)
    assert found.equal.tolist() == [number < since for number in range(12)]
    if mistake == "swap":
        weights = draft.weights(3)
        assert found.parting.tensor == "layer 2 weights"
        assert found.port.difference == pytest.approx(abs(weights[800] - weights[801]) / abs(weights).max(), 1e-3)


def test_a_mistake_that_grows_slowly_does_not_raise_its_own_bound(project, draft):
    (found,) = gs.compare(draft, run_port(project, options={"policy.mistake": MISTAKES["growing"]}))
    assert found.parting.node == 3 and 4 <= found.parting.round <= 8


@pytest.mark.long
def test_rounding_that_grows_passes_and_hides_no_late_mistake(project):
    options = {"experiment.rounds": 60, "policy.bits": 8, "model.layers": [64, 64, 10], "train.local_steps": 20}
    draft, port = run_draft(project, options=options), run_port(project, options=options)
    assert np.abs(draft.weights() - port.weights()).max() > 1e-3
    (found,) = comparisons = gs.compare(draft, port)
    assert found.agrees and found.port.sensitive > 0 and found.port.difference > 1e-4
    assert mentions(str(comparisons), f"{found.port.sensitive} node-rounds")
    for mistake in ("factor", "proximal factor"):
        wrong = run_port(project, mistake, {**options, "policy.mistake": MISTAKES[mistake], "policy.since": 50})
        assert gs.compare(draft, wrong)[0].parting.round == 50


CHAOS = """
from gossamer.rules import f32, kept

class Chaos({parent}):
    x = kept(f32, 0.0)

    def begin_round(self):
        if self.round == 1:
            self.x = min(abs(self.w[801]), 0.9)
        for _ in range(12):
            self.x = {step}
        self.w[0] = self.x  # The first pixel is always zero.
"""


@pytest.mark.long
def test_an_unstable_method_is_not_blamed_for_a_difference(project):
    Path("draft.py").write_text(DRAFT + CHAOS.format(parent="Draft", step="3.9 * self.x * (1 - self.x)"))
    Path("port.py").write_text(PORT + CHAOS.format(parent="Port", step="3.9 * (self.x - self.x * self.x)"))
    draft = run_port(project, "draft", {"policy.name": f"{Path('draft.py').resolve()}:Chaos"})
    chaos = {"policy.name": f"{Path('port.py').resolve()}:Chaos"}
    (found,) = gs.compare(draft, run_port(project, "right", chaos))
    assert found.agrees and found.port.difference > 0.1
    early = run_port(project, "early", {**chaos, "policy.mistake": MISTAKES["factor"], "policy.since": 1})
    assert gs.compare(draft, early)[0].parting.round == 1
    late = run_port(project, "late", {**chaos, "policy.mistake": MISTAKES["sign"], "policy.since": 9})
    (found,) = gs.compare(draft, late)
    assert not found.agrees and mentions(found.port.obstacle, "round 9, node 3", "unstable")


@pytest.mark.long
def test_the_commands_name_the_tolerance_and_the_first_difference(project, draft, port, capsys):
    code, out, _ = printed(capsys, "compare", draft.folder, port.folder, "--json", "--report", "good.html")
    (good,) = json.loads(out)["comparisons"]
    assert code == 0 and good["agree"] and good["parting"] is None and good["port"]["tolerance"] == 2e-6
    assert mentions(Path("good.html").read_text(), "They agree", "2e-06")
    assert mentions(Path("good.html").read_text(), "draft: Draft", "boards cannot run")
    run = ["run", project / "experiment.toml", "--equal-to", draft.folder]
    code, out, err = printed(capsys, *run, "--out", "right")
    assert code == 0 and mentions(out + err, "agrees with the draft", "2e-06")
    code, _, err = printed(capsys, *run, "--out", "wrong", "--set", "policy.mistake=3", "--set", "policy.since=7")
    assert code == 4 and mentions(err, "2e-06", "round 7, node 3")
    assert printed(capsys, *run, "--out", "short", "--set", "experiment.rounds=3")[0] == 4
    code, out, _ = printed(capsys, "compare", draft.folder, "wrong")
    assert code == 1 and mentions(out, "2e-06", "round 7, node 3") and "boards cannot run" in out
    assert printed(capsys, "report", draft.folder, "wrong", "--out", "bad.html")[0] == 0
    assert mentions(Path("bad.html").read_text(), "They differ", "round 7, node 3")


@pytest.mark.long
def test_a_port_on_host_is_checked_with_absent_nodes_and_lost_frames(project):
    options = {
        "link.loss": 0.05,
        "faults.event": [
            {"at": "round 2", "do": "kill", "nodes": [1]},
            {"at": "round 6", "do": "restart", "nodes": [1]},
        ],
    }
    draft = run_draft(project, options=options, engine="numpy")
    assert not draft.columns["present"].all() and draft.columns["frames_lost"].any()
    (found,) = gs.compare(draft, run_port(project, options=options, on="host"))
    assert found.agrees and found.port is not None


@pytest.mark.long
def test_a_port_is_checked_without_a_compiler(project, draft, monkeypatch):
    wrong = run_port(project, options={"policy.mistake": MISTAKES["factor"], "policy.since": 2})
    monkeypatch.setattr("gossamer.native.available", lambda: False)
    assert gs.compare(draft, wrong)[0].parting.round == 2


def test_a_run_that_its_class_does_not_repeat_is_not_passed(draft, port):
    shutil.copytree(port.folder, "copy")
    rows = [json.loads(line) for line in Path("copy/metrics.jsonl").read_text().splitlines()]
    rows[5 * 4 + 2]["weights_crc"] ^= 1
    Path("copy/metrics.jsonl").write_text("".join(json.dumps(row) + "\n" for row in rows))
    (found,) = comparisons = gs.compare(draft, "copy")
    assert not found.agrees and mentions(str(comparisons), "cannot be checked", "round 4, node 2")
    assert "Not checked" in comparisons._repr_html_()


@pytest.mark.long(after=1)
@pytest.mark.parametrize("cause", ["too large", "damaged"])
def test_a_draft_without_its_weights_runs_again_only_if_trusted(cause, project, port, monkeypatch):
    file = Path("draft/round_weights.f32")
    monkeypatch.setattr(drafts, "ROUND_WEIGHTS_MIB_MAX", 0.2 if cause == "too large" else 0.21)
    draft = run_draft(project)  # Its 12 rounds of 5 nodes with 910 weights take 0.208 MiB.
    assert file.exists() == (cause == "damaged")
    if file.exists():
        file.write_bytes(file.read_bytes()[:-4] + bytes(4))
    monkeypatch.setenv("DRAFT_MARK", "mark")
    (found,) = gs.compare(draft, port)
    assert not found.agrees and "GOSSAMER_TRUST" in found.port.obstacle and not Path("mark").exists()
    monkeypatch.setenv("GOSSAMER_TRUST", "draft")
    assert gs.compare(draft, port).agree and Path("mark").exists()


@pytest.mark.long
def test_a_resumed_draft_has_the_weights_of_all_rounds(project, draft):
    run_draft(project, options={"experiment.rounds": 5})
    with Path("draft/round_weights.f32").open("ab") as file:
        file.write(b"torn")
    run_draft(project, resume=True)
    stored = np.fromfile("draft/round_weights.f32", "<f4").reshape(12, 5, 910)
    assert stored.tobytes() == (draft.folder / "round_weights.f32").read_bytes()
    assert np.array_equal(stored[-1].T, draft.weights())


@pytest.mark.long
def test_a_free_draft_is_compared_by_its_score_even_with_an_emulation(project):
    free = {"experiment.pace": "free"}
    draft = run_draft(project, options=free)
    file = run_port(project, options=free).folder / "run.json"
    file.write_text(json.dumps(json.loads(file.read_text()) | {"place": "emu", "facts": {"clock": "modelled"}}))
    (found,) = gs.compare(draft, read_run(file.parent))
    assert found.free is not None and found.port is None and not (draft.folder / "round_weights.f32").exists()


@pytest.mark.long
def test_every_result_of_a_draft_says_what_it_leaves_out(project, draft, port, capsys, monkeypatch):
    said = "Draft", "boards cannot run it yet", "modelled time leaves out"
    run = ["run", project / "experiment.toml", "--set", f"policy.name={project / 'draft.py'}:Draft"]
    out = printed(capsys, *run, "--out", "again")[1]
    assert mentions(out, *said) and "gossamer experiment check" in out.splitlines()[-1]
    assert mentions(Path("again/report.html").read_text(), *said)
    assert "boards cannot run" not in (port.folder / "report.html").read_text()
    assert mentions(run_trial(load_experiment(run[1], run[3:]), "sim").noted, *said)
    code, _, err = printed(capsys, *run, "--out", "never", "--check-boards")
    assert code == 4 and mentions(err, "Draft", "--accept draft") and not Path("never").exists()
    monkeypatch.setenv("DRAFT_MARK", "mark")
    code, out, _ = printed(capsys, "run", draft.folder, "--check-boards", "--json")
    assert (
        code == 4
        and json.loads(out)["untranslated"] == ["Draft"]
        and mentions(json.loads(out)["untranslated_note"], *said)
    )
    assert printed(capsys, "run", draft.folder, "--check-boards", "--accept", "draft")[0] == 0
    assert not Path("mark").exists()
