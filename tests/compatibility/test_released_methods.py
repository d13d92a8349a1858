"""What users began with an earlier text of a shipped method goes on. Release 0.24.0 gave all figures here."""

from __future__ import annotations

import subprocess
import zlib
from pathlib import Path

import numpy as np
import pytest

from gossamer import twin_sim
from gossamer.cli import main
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.replay.replay import replay
from gossamer.record import read_run
from gossamer.results.corrections import Computed, corrections_since, named
from gossamer.rules import load
from gossamer.rules.methods import METHODS, source_of
from gossamer.spec.constants import Note
from gossamer.spec.image import parse_image
from gossamer.timing.rules import Rehearsal
from tests.compatibility.releases import files_of, run_released
from tests.fleet.releasing import Site, build, needs_mbedtls
from tests.fleet.sensors import notes_of, write_fleet
from tests.methods.tiny import experiment, job_of

ROOT = Path(__file__).parents[2]
SOURCES = {name: source_of(name) for name in METHODS}
SOURCES["ranked_gist"] = f"{ROOT}/examples/rules/ranked_gist.py:RankedGist"

# The label; the bytes kept and of scratch; the steps of training, sharing and merging; the CRCs of a run in lockstep
# and of a free one.
RELEASED = {
    "push_sum": (0xC87D244B, (4, 4008), (138, 3, 210), (341896320, 601302049)),
    "gradient_tracking": (0x826F5683, (8000, 12008), (138, 144, 213), (2650044492, 1756540099)),
    "beer": (0xDEF14A0E, (24000, 12000), (138, 282, 210), (635887860, 992499764)),
    "d2": (0x36A6728C, (4004, 0), (0, 72, 0), (2681450633, 2897296599)),
    "quasi_global": (0x78C61BF3, (8004, 0), (138, 72, 0), (2981269547, 3140063428)),
    "relay_sum": (0x9E0AEE4C, (16016, 8000), (0, 489, 768), (2495747602, 4178892620)),
    "fedprox": (0x29DD32D3, (0, 0), (138, 3, 0), (1871584780, 238470682)),
    "dfedavgm": (0x146AD88C, (0, 4000), (138, 3, 0), (4046287629, 1055261780)),
    "dfedsam": (0xA46D92E4, (0, 4000), (414, 3, 0), (3437328653, 3250811083)),
    "fedbn": (0xC9160C09, (0, 0), (0, 75, 0), (1564969541, 765536007)),
    "fedper": (0xBCCF60B7, (0, 0), (0, 3, 0), (589479226, 3668414803)),
    "dispfl": (0x06DBA83F, (2004, 6008), (138, 429, 486), (2191266888, 2693338476)),
    "pens": (0xFE98B10D, (16, 4060), (0, 3, 230.25), (2138888403,)),
    "jwins": (0xF52CCD47, (4004, 12000), (0, 635, 941), (521098284, 2053386522)),
    "divshare": (0x79D8E67E, (0, 8), (0, 109, 0), (348352880, 2843782767)),
    "dfa": (0x081473C9, (0, 0), (0, 2, 0), (420061031, 666996774)),
    "sdfa": (0x80C61C2E, (0, 0), (0, 10, 0), (1101268309, 3080411211)),
    "tinygist_dfa": (0xAEC123A9, (8004, 4000), (0, 6, 451.5), (3612883298, 2555740638)),
    "tinygist_sdfa": (0x79181887, (8004, 4012), (0, 84, 451.5), (1356949244, 2177682103)),
    "dp_gaussian": (0x2A64200B, (0, 8000), (0, 261, 282), (3995996419, 3018558317)),
    "steady": (0x36F7FCF2, (4000, 4032), (138, 15, 120), (648469654, 2063863015)),
    "ranked_gist": (0xB7389244, (0, 16), (0, 124.5, 0), (168059760, 3335899061)),
}
UNCHANGED = ("fedprox", "fedbn", "fedper", "divshare", "dfa", "sdfa")
# These were rewritten since, but give the same bits in lockstep. The results of shipped studies rely on that.
SAME_BITS = ("push_sum", "d2", "quasi_global", "relay_sum", "dfedavgm", "dfedsam", "tinygist_dfa", "tinygist_sdfa")
SAME_BITS += ("steady",)
V0_31_0 = "ed67bed2"
LAYERS = [{"kind": "dense", "width": 6}, {"kind": "batch_norm"}, {"kind": "dense", "width": 3}]
SPECIAL = {
    "relay_sum": {"topology": {"kind": "tree"}},
    "pens": {"policy": {"sampled": 3, "top": 1, "search_rounds": 3}},
    "steady": {"policy": {"bound": 0.2}},
}


def job_for(name, source, folder, pace="lockstep"):
    sections = {
        "experiment": {"pace": pace},
        "data": {"validation": 0.3},
        "model": {"input": [1, 1, 3], "layers": LAYERS},
        "train": {"local_steps": 2, "weight_decay": 0.05},
        "link": {"loss": 0.1},
        "radio": {"kind": "none"},
        "time": {"checkpoint_every": 1},
        **SPECIAL.get(name, {}),
    }
    sections["policy"] = {"bits": 8, "max_norm": 1000.0, **sections.get("policy", {})}
    if name in ("gradient_tracking", "beer", "relay_sum", "fedbn"):
        sections["policy"]["frames"] = "joined"
    return job_of(experiment(folder, source, **sections))


def memory_of(source):
    program = load(source)
    plan = program.plan(program.values({}, 10), nodes=9, peers=4, parameters=1000, rounds=10)
    return plan.kept, plan.scratch


def steps_of(name, source, folder):
    habits = Rehearsal(job_for(name, source, folder)).habits(3, 3)
    return habits.training.steps, habits.sharing.steps, habits.merging.steps


def crcs_of(name, source, folder, paces):
    """Return a CRC of the CRCs of all weights in all rounds, for each pace."""
    found = []
    for pace in paces:
        job = job_for(name, source, folder, pace)
        with twin_sim.open_place(job, "sim", "native", folder / pace, threads=1) as place:
            place.start(0)
            crcs = [row["weights_crc"] for number in range(6) for row in place.round(number)]
        found.append(zlib.crc32(np.array(crcs, "<u4").tobytes()))
    return tuple(found)


def source_in_0_31(name, folder):
    """Return today's source of an unchanged method, or else a copy of its former text."""
    if name in UNCHANGED:
        return SOURCES[name]
    file, _, cls = SOURCES[name].rpartition(":")
    path = Path(file).relative_to(ROOT.resolve()).as_posix()
    (folder / Path(file).name).write_bytes(files_of(V0_31_0, ".py", path)[path])
    return f"{folder / Path(file).name}:{cls}"


@pytest.mark.parametrize("name", RELEASED)
def test_a_released_text_keeps_its_memory_and_steps(name, tmp_path):
    """Released firmware takes an image with its label only if the memory is equal, so it must not shrink either."""
    source = source_in_0_31(name, tmp_path)
    assert (memory_of(source), steps_of(name, source, tmp_path)) == RELEASED[name][1:3]


@pytest.mark.long
@pytest.mark.parametrize("name", RELEASED)
def test_a_released_text_keeps_its_bits(name, tmp_path):
    paces = ("lockstep",) if name == "pens" else ("lockstep", "free")
    assert crcs_of(name, source_in_0_31(name, tmp_path), tmp_path, paces) == RELEASED[name][3]


@pytest.mark.long
@pytest.mark.parametrize("name", [*SAME_BITS, "ranked_gist"])
def test_a_rewritten_method_keeps_its_bits_in_lockstep(name, tmp_path):
    assert crcs_of(name, SOURCES[name], tmp_path, ["lockstep"]) == RELEASED[name][3][:1]


@pytest.mark.parametrize("name", [name for name in SAME_BITS if name != "d2"])
def test_a_rewritten_method_needs_no_more_memory(name):
    assert sum(memory_of(SOURCES[name])) <= sum(RELEASED[name][1])


@pytest.mark.long
@pytest.mark.parametrize("name", ["push_sum", "relay_sum", "dispfl", "ranked_gist"])
def test_a_released_text_is_not_taken_to_have_differed_from_python(name, tmp_path):
    source, policy = source_in_0_31(name, tmp_path), {"hash": f"{RELEASED[name][0]:08x}"}
    recorded = experiment(tmp_path, source, policy=policy, topology={"kind": "star"})
    assert "differ from Python" not in named(corrections_since(14, Computed(recorded, "sim")))


def test_a_changed_copy_has_a_hash_of_its_own(tmp_path):
    text = (ROOT / "gossamer/rules/methods/fedprox.py").read_text("utf-8")
    (tmp_path / "same.py").write_text(text)
    (tmp_path / "other.py").write_text(text.replace("self.gradient +=", "self.gradient -="))
    assert (
        load("same.py:FedProx", tmp_path).hash
        == load(SOURCES["fedprox"]).hash
        != load("other.py:FedProx", tmp_path).hash
    )


@pytest.fixture
def stored(tmp_path, monkeypatch):
    subprocess.run(
        ["tar", "--no-same-owner", "-xf", ROOT / "tests/stored/methods-1.tar.gz", "-C", tmp_path], check=True
    )
    monkeypatch.chdir(tmp_path / "methods")
    return tmp_path / "methods"


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "where"), [("steady", "--engine=numpy"), ("relay_sum", "--engine=native"), ("quasi_global", "--on=host")]
)
def test_a_stored_run_resumes_and_repeats(name, where, stored):
    equal = [where, "--equal-to", f"whole-{name}"]
    assert main(["run", "tiny.toml", "--set", f"policy.name={name}", *equal, "--out", f"half-{name}", "--resume"]) == 0
    assert '"resumed"' in Path(f"half-{name}/events.jsonl").read_text()
    assert main(["run", f"whole-{name}/experiment.toml", *equal, "--out", "again"]) == 0
    assert read_run(Path(f"half-{name}")).experiment.identity() == read_run(Path("again")).experiment.identity()
    assert not any("written otherwise" in text for text in read_run(Path(f"whole-{name}")).warnings)


@pytest.mark.long
def test_a_run_of_0_31_resumes_although_its_method_has_other_messages_or_fewer_options(stored):
    common = ["run", "tiny.toml", "--engine=numpy", "--set=train.local_steps=1"]
    commands = {name: [*common, f"--set=policy.name={name}"] for name in ("beer", "clipped_gossip")}
    begun = [[*words, f"--out={name}", "--set=experiment.rounds=2"] for name, words in commands.items()]
    whole = [[*words, f"--out=whole-{name}"] for name, words in commands.items()]
    run_released(V0_31_0, f"from gossamer.cli import main\nassert not any(map(main, {[*begun, *whole]}))")
    for name, words in commands.items():
        assert main([*words, f"--out={name}", "--resume", "--equal-to", f"whole-{name}"]) == 0
        (note,) = (text for text in read_run(Path(f"whole-{name}")).warnings if "written otherwise" in text)
        assert "may differ" in note


@pytest.mark.long
def test_a_stored_free_run_replays(stored):
    assert read_run(Path("free")).columns["messages_merged"].any()
    assert main(["experiment", "replay", "free"]) == 0


@pytest.mark.long
def test_a_stored_study_repeats_its_trials_of_methods_once(stored, capfd):
    for cached in 0, 2:
        assert main(["study", "study.toml", "--cache", "trials", "--out", "study"]) == 0
        assert ("2 runs, 2 of them cached" in capfd.readouterr().err) == bool(cached)


@pytest.mark.long
@needs_mbedtls
@pytest.mark.parametrize("is_reflashed", [False, True])
def test_a_stored_fleet_keeps_its_weights_and_samples_through_an_update(is_reflashed, stored):
    """Its boards run the C that 0.24.0 wrote for `steady`, unless they get today's before the update."""
    file, out = write_fleet(stored / "fleet", 80, labelled=(1,), boards=2), stored / "out"
    options = "fleet.held_out=0.4", "policy.name=steady"
    image, old_rules = (out / "experiment.bin").read_bytes(), (out / "rules.c").rename(stored / "rules.c")
    site = Site(file, out, [old_rules])
    with site.switched_on(125_000):
        said = build(file, out, *options)
        assert (out / "experiment.bin").read_bytes() == image and "changed" not in said and "lose" not in said
        assert (out / "rules.c").read_bytes() != old_rules.read_bytes()
    site = Site(file, out, [out / "rules.c" if is_reflashed else old_rules])
    with site.switched_on(20_000):
        said = build(file, out, *options, "train.lr=0.04")
        assert "changed: train.lr\n" in said and "boards keep their weights" in said and "rules" not in said.split()
        lines = site.update()
        assert "weights and samples kept" in lines[0] and lines[-1].startswith("all boards run release")
        site.run(45_000)
    for board in range(2):
        rounds = [int.from_bytes(chapter[8:12], "little") for chapter in notes_of(out / str(board), Note.CHAPTER)]
        assert rounds[0] == 0 < rounds[1] <= rounds[-1]
    assert sum("the weights are kept" in line for line in site.said) == 2
    assert sum("samples are kept" in line for line in site.said) >= 1
    assert [(found.difference, found.rounds > 4) for found in replay(FleetFolder.read(out))] == [(None, True)] * 2


CHILD = """from gossamer.rules.methods import Steady
class Mine(Steady):
    def see_loss(self, loss):
        self.rate *= 0.5
"""


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "package"), [("steady", []), ("mine.py:Mine", []), ("jwins", ["--package", "arduino", "--out", "library"])]
)
def test_a_fleet_of_0_31_is_rebuilt_with_the_rules_that_its_boards_run(name, package, tmp_path, monkeypatch, capfd):
    monkeypatch.chdir(write_fleet(tmp_path / "fleet", 20, labelled=(1,)).parent)
    Path("mine.py").write_text(CHILD)
    command = ["fleet", "build", "fleet.toml", f"--set=policy.name={name}", *package]
    run_released(V0_31_0, f"import gossamer.cli as cli; assert 'released' in cli.__file__; exit(cli.main({command}))")
    before = FleetFolder.read(Path("out"))
    copy = before.fleet.rule_file.read_bytes()
    for changes in [], ["--set=train.lr=0.04"]:
        assert main([*command, *changes]) == 0  # Any cost would need --replace.
        after = FleetFolder.read(Path("out"))
        assert (after.image == before.image) == (not changes) and after.fleet.rule_file.read_bytes() == copy
        assert f"0x{parse_image(before.image).config['rules_hash']:08x}u" in Path("out/rules.c").read_text()
    assert "which the boards run" in "".join(capfd.readouterr())
    if not package:
        assert main([*command, "--out", "new"]) == 0
        assert FleetFolder.read(Path("new")).fleet.rules.policy.hash != before.fleet.rules.policy.hash


@pytest.mark.long
@needs_mbedtls
def test_boards_that_are_flashed_with_the_new_text_keep_their_weights_and_samples(stored):
    file, out = write_fleet(stored / "fleet", 80, labelled=(1,), boards=2), stored / "out"
    site = Site(file, out, [(out / "rules.c").rename(stored / "rules.c")])
    with site.switched_on(125_000):
        assert main(["experiment", "methods", "steady", "-o", str(file.with_name("mine.py"))]) == 0
        said = build(file, out, "fleet.held_out=0.4", "policy.name=mine.py:Steady")
        assert "boards keep their weights" in said and "flash that too" in said
    site = Site(file, out, [out / "rules.c"])
    with site.switched_on(20_000):
        pass
    assert sum("the weights are kept" in line for line in site.said) == 2
    assert sum("samples are kept" in line for line in site.said) >= 1
