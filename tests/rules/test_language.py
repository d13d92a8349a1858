"""What a class of rules is: its memory, options, hash and plan; how it runs as Python; where it may come from."""

from __future__ import annotations

import linecache
import pickle
import shutil
import subprocess
from pathlib import Path

import numpy as np
import pytest

from gossamer.native import available
from gossamer.native.flags import NODE_FOLDERS
from gossamer.rules import RulesError, RulesFaultError, c_source, load, rules_hash
from gossamer.spec import rng
from gossamer.spec.constants import Stream
from tests.messages import mentions
from tests.rules.native import WARNINGS, Native
from tests.rules.test_refusals import refused

FACTS = {"nodes": 16, "peers": 4, "parameters": 10, "rounds": 30}
W = np.arange(10, dtype=np.float32)


def rules(folder: Path, body: str, role: str = "policy", name: str = "Mine"):
    path = folder / f"{name.lower()}.py"
    path.write_text(f"from gossamer.rules import *\n\nclass {name}(Rules):\n{body}", "utf-8")
    return load(f"{path.name}:{name}", folder, role)


def node(program, given: dict = {}, **facts):  # noqa: B006
    made = program.node(program.values(given, FACTS["rounds"]), **FACTS, seed=5, id=2)
    made.begin(**{"round": 1, "peers": 3, "w": W, "start": W[::-1].copy()} | facts)
    return made


# --- as Python --------------------------------------------------------------------------------------------------------


def test_one_peer_sends_everything_to_a_peer_that_the_first_draw_chooses(tmp_path: Path) -> None:
    program = rules(
        tmp_path,
        """    chosen = scratch(u16, 1)
    def share(self):
        self.choose(1, 0, self.chosen)
        self.pack(1.0)
        self.send(self.chosen[0])
""",
    )
    made = node(program)
    made.call("share")
    place = int(rng.draws(5, Stream.SHARE, 1, 2, 0)) * 3 >> 32
    assert made.sent == [(place, 0)]
    assert [(part.part, part.units, part.weight) for part in made.packed] == [(0, None, 1.0)]
    assert (program.entries, program.indexed, program.asks) == ({"share"}, False, False)


def test_units_travel_by_importance(tmp_path: Path) -> None:
    program = rules(
        tmp_path,
        """    parts = 2
    def share(self):
        for i in range(self.parameters):
            self.importance[i] = self.w[i] - 5.0
        self.rank()
        first = self.pack_units(0, 0, 3, self.success)
        self.send(2, first)
        self.send(0, self.pack_units(1, 3, 3, 1.0))
        self.pack_units(1, 3, 5, 1.0)
        self.send(1)
""",
    )
    made = node(program, success=0.5)
    made.call("share")
    assert [list(part.units) for part in made.packed] == [
        [7, 8, 9],
        [0, 6],
    ]  # what is not above 0 counts as 0: the lowest first
    assert made.sent == [(2, 0), (1, 1)]  # the empty part is not sent
    assert program.indexed


def test_pulls_and_answers(tmp_path: Path) -> None:
    program = rules(
        tmp_path,
        """    parts = "segments"
    segments = option(u32, 4)
    def share(self):
        self.ask(1, 3)
        self.ask(0, 2)
        self.ask(1, 3)
    def answer(self):
        for part in range(self.segments):
            for place in range(self.peers):
                if self.asked(place, part):
                    self.send(place, self.pack_part(part, f32(self.samples)))
""",
    )
    made = node(program, samples=70)
    made.call("share")
    assert made.asked_for == [(1, 3), (0, 2)]
    made.requests = {(2, 0), (1, 1), (0, 0)}
    made.call("answer")
    assert [(place, made.packed[part].part) for place, part in made.sent] == [(0, 0), (2, 0), (1, 1)]
    assert program.asks


def test_what_is_kept_outlives_the_round_and_what_is_scratch_does_not(tmp_path: Path) -> None:
    program = rules(
        tmp_path,
        """    seen, by_peer, work = kept(u32, 3), kept(f32, 0.5, "peers"), scratch(u32)
    def see_loss(self, loss):
        self.seen += 1
        self.work += self.seen
        self.by_peer[self.work % self.peers] = loss
        self.rate = f32(self.work)
""",
    )
    made = node(program)
    made.call("see_loss", 2.0)
    made.call("see_loss", float("nan"))
    assert made.rate == 9
    made.new_round()
    made.call("see_loss", 1.0)
    assert made.rate == 6
    kept = made.kept()
    assert (kept["seen"], list(kept["by_peer"][1:])) == (6, [2.0, 0.5, 0.5])
    assert kept["by_peer"][:1].view(np.uint32) == [0x3F800000]
    other = node(program)
    other.restore(kept)
    other.forget_peers()
    assert (other.kept()["seen"], list(other.kept()["by_peer"])) == (6, [0.5] * 4)


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("self.few[self.count] = 1", "mine.py:7: the index is beyond the array"),
        ("x = self.few[self.long()]", "mine.py:9: the loops take too many steps"),
        ("self.send(3); self.pack(1.0)", "mine.py:7: there is no such peer"),
        (
            "self.send(0); self.pack(1.0)",
            "mine.py:7: sends what is no longer packed; send a part before the next is packed",
        ),
        ("self.pack_part(2, 1.0)", "mine.py:7: the part's number is beyond `parts`"),
        ("self.pack_part(1, 1.0)", "mine.py:7: packs more values than largest_part says"),
        ("self.choose(3, self.two)", "mine.py:7: the index is beyond the array"),
    ],
)
def test_faults_name_file_and_line(line: str, said: str, tmp_path: Path) -> None:
    program = rules(
        tmp_path,
        f"""    count, few, two = option(u32, 4), scratch(u32, 4), scratch(u16, 2)
    parts = 2
    def share(self):
        {line}
    def long(self) -> u32:
        for i in range(self.count - 5, 2**40):
            pass
        return 0
""",
    )
    program.read.cls.largest_part = lambda self: 4
    made = node(program)
    with pytest.raises(RulesFaultError) as error:
        made.call("share")
    assert str(error.value) == said
    assert str(pickle.loads(pickle.dumps(error.value))) == said


# --- memory, options, hash --------------------------------------------------------------------------------------------


def test_memory_is_a_sum_over_the_fields(tmp_path: Path) -> None:
    program = rules(
        tmp_path,
        """    many, on = option(u32, 3), option(bool, True)
    a, b, c = kept(u32), kept(f32), kept(bool)
    short, flags, long = kept(u16, 0, "many"), kept(bool, True, "peers * 2 + 1"), kept(f32, 1.5, "parameters + nodes")
    work = scratch(u16, 5)
    def see_loss(self, loss): self.a = len(self.short)
""",
    )
    plan = program.plan(program.values({"many": 5}, 30), **FACTS)
    assert plan.kept == 12 + 12 + 12 + 4 * 26  # 5 of 2 bytes fill three words, 9 of 1 byte too
    assert (plan.scratch, plan.parts, plan.largest_part, plan.messages) == (12, 1, 10, None)
    with pytest.raises(RulesError, match="mine.py:6.*8,000,000,128 bytes.*arrays"):
        program.plan(program.values({"many": 4_000_000_000}, 30), **FACTS)


def test_options(tmp_path: Path) -> None:
    program = rules(
        tmp_path,
        """    n, x = option(u32, 3, 1, 8), option(f32, 0.1)
    on, ends = option(bool, False), rounds(0.4, 0.7)
    def see_loss(self, loss): self.rate = self.x
""",
    )
    values = program.values({"x": 2, "on": True}, rounds=30)
    assert values == {"n": 3, "x": 2.0, "on": True, "ends": (12, 21)}  # 0.7 * 30 as decimals, not 21.000000000000004
    assert program.words(values) == (3, 0x40000000, 1, 2, 12, 21, 0, 0, 0, 0, 0, 0)
    assert [(o.name, o.type, o.value, o.low, o.high) for o in program.options][0] == ("n", "u32", 3, 1, 8)
    with pytest.raises(RulesError) as error:
        program.values({"n": 9, "x": "fast", "on": 1, "ends": [30], "m": 1}, rounds=30)
    assert str(error.value).splitlines() == [
        "mine.py:Mine: has no option `m`; it has n, x, on, ends",
        "mine.py:Mine: n = 9 is out of range; take at least 1 and at most 8",
        "mine.py:Mine: x = 'fast' is not of type f32; write a number",
        "mine.py:Mine: on = 1 is not of type bool; write true or false",
        "mine.py:Mine: ends = [30] is not a list of fractions; write up to 8 of them: [0.4, 0.65]",
    ]


PLAIN = """    best = kept(f32, 1.0)
    def see_loss(self, loss):
        if loss < self.best: self.best = loss
"""


def test_the_hash_is_of_the_meaning(tmp_path: Path) -> None:
    plain = rules(tmp_path, PLAIN).hash
    same = """    \"\"\"Keep the best.\"\"\"

    best = kept(f32, 1)  # so far
    def see_loss(self, x):
        \"\"\"See.\"\"\"
        if (x <
                self.best):
            self.best = x
"""
    assert rules(tmp_path, same.replace("x", "loss").replace("self, loss", "self, loss")).hash == plain
    for old, new in (("<", "<="), ("1.0", "2.0"), ("= loss", "= loss + 1"), ("best", "least")):
        assert rules(tmp_path, PLAIN.replace(old, new)).hash != plain
    assert rules_hash(None, None) == 0 != rules_hash(rules(tmp_path, PLAIN), None)


# --- where a class may come from --------------------------------------------------------------------------------------


def cell(text: str, name: str = "/tmp/ipykernel_1/2.py") -> dict:
    """Run text as a notebook's cell: it is in no file, but linecache knows it."""
    linecache.cache[name] = len(text), None, text.splitlines(keepends=True), name
    scope = {"__name__": "__main__"}
    exec(compile(text, name, "exec"), scope)
    return scope


def test_a_class_of_a_notebook() -> None:
    text = "from gossamer.rules import *\n\nclass Mine(Rules):\n" + PLAIN
    made = node(load(cell(text)["Mine"]))
    made.call("see_loss", 0.5)
    assert made.kept()["best"] == 0.5
    with pytest.raises(RulesError, match=r"^Mine:6: % is for whole numbers"):
        load(cell(text.replace("loss <", "loss % 2 <"))["Mine"])
    gone = cell(text)["Mine"]
    linecache.cache.clear()
    with pytest.raises(RulesError, match="^Mine: .*source.*file.*cell"):
        load(gone)


def test_a_class_may_build_on_another(tmp_path: Path) -> None:
    (tmp_path / "two.py").write_text(
        """from gossamer.rules import *
class First(Rules):
    step = option(f32, 2.0)
    def see_loss(self, loss): self.rate = self.next_rate(loss)
    def next_rate(self, loss: f32) -> f32: return loss * self.step
class Second(First):
    step = option(f32, 3.0)
    STEPS = 5
    def next_rate(self, loss: f32) -> f32: return loss - self.step * self.STEPS
""",
        "utf-8",
    )
    for name, rate in (("First", 2.0), ("Second", -14.0)):
        made = node(load(f"two.py:{name}", tmp_path))
        made.call("see_loss", 1.0)
        assert made.rate == rate


def test_a_program_travels_to_another_process(tmp_path: Path) -> None:
    program = rules(tmp_path, PLAIN)
    other = pickle.loads(pickle.dumps(program))
    assert (other.source, other.path, other.hash) == (program.source, program.path, program.hash)


def test_a_file_runs_under_each_of_its_names(tmp_path: Path) -> None:
    first = rules(tmp_path, "    def own_weight(self, others): return others + 0.5\n")
    for program in (first, load(f"./{first.path.name}:{first.name}", tmp_path)):
        node = program.node({}, nodes=2, peers=1, parameters=1, rounds=1, seed=0, id=0)
        assert node.call("own_weight", 2.0) == 2.5


def test_planning_is_ordinary_python(tmp_path: Path) -> None:
    program = rules(
        tmp_path,
        """    segments, parts = option(u32, 4), "segments"
    def largest_part(self): return max(len(range(i, self.parameters, self.segments)) for i in range(self.segments))
    def most_messages(self): return min(self.peers, 3)
    def share(self): self.pack_part(0, 1.0)
""",
    )
    plan = program.plan(program.values({}, 30), **FACTS)
    assert (plan.parts, plan.largest_part, plan.messages) == (4, 3, 3)
    with pytest.raises(RulesError) as error:
        program.plan(program.values({"segments": 0}, 30), **FACTS)
    assert mentions(str(error.value), "mine.py:Mine", "parts = 'segments'", "1 to 65535")


def test_a_schedule_only_sets_the_rate(tmp_path: Path) -> None:
    text = "from gossamer.rules import *\nclass Bad(Rules):\n    def share(self): pass\n"
    assert mentions(refused(text, tmp_path, "schedule").splitlines()[0], "bad.py:3", "`share`", "[policy]")


EXAMPLES = {
    "one_peer.py:OnePeer": "policy",
    "patient.py:Patient": "schedule",
    "ranked_gist.py:RankedGist": "policy",
    "pull_segments.py:PullSegments": "policy",
    "weakest_peer.py:WeakestPeer": "policy",
}


@pytest.mark.long
@pytest.mark.parametrize("compiler", ["gcc", "clang"])
def test_the_examples_compile_without_a_warning(compiler: str, tmp_path: Path) -> None:
    if not shutil.which(compiler):
        pytest.skip(f"no {compiler} here")
    for number, (name, role) in enumerate(EXAMPLES.items()):
        program = load(name, "examples/rules", role)
        source = tmp_path / f"rules{number}.c"
        source.write_text(c_source(*((program, None) if role == "policy" else (None, program))), "utf-8")
        command = [
            compiler,
            "-std=c11",
            "-O2",
            *WARNINGS,
            *(f"-I{folder}" for folder in NODE_FOLDERS),
            "-c",
            str(source),
        ]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("name", list(EXAMPLES)[:3])
def test_the_first_examples_still_load(name: str) -> None:
    folder = Path(__file__).parents[1] / "stored" / "rules-1"
    role = "schedule" if "patient" in name else "policy"
    assert load(name, folder, role).entries


# --- C ----------------------------------------------------------------------------------------------------------------


@pytest.mark.long
@pytest.mark.skipif(not available(), reason="no C compiler here")
@pytest.mark.parametrize("level", ["-O0", "-O1", "-O2", "-O3"])
def test_zero_minus_zero_is_no_negative_zero(level: str, tmp_path: Path) -> None:
    """Gcc 12 makes -(float)u of 0.0f - (float)u."""
    program = rules(
        tmp_path,
        """    n, x = option(u32, 0), kept(f32, 1.0)
    def see_loss(self, loss): self.x = 0.0 - f32(self.n)
    def own_weight(self, others): return 0.0 - f32(self.peers - 3)
""",
    )
    native = Native([program], tmp_path, [level])
    native.open(0, [0], [16, 4, 3, 30, 1, 10, 7], 5, W, W)
    native.lib.bench_see_loss(0, 1.0, 1.0)
    assert native.kept() == bytes(4)
    assert np.float32(native.lib.bench_own_weight(0, 0.0)).tobytes() == bytes(4)


def test_the_c_reads_like_the_text(tmp_path: Path) -> None:
    text = c_source(rules(tmp_path, PLAIN), None)
    assert (
        """static void policy_see_loss(gs_rules_node_t *node, float loss)
{
    kept_of_policy_t *const kept = node->kept;
    if (loss < kept->best) {
        kept->best = gs_rules_settled(loss);
    }
}
"""
        in text
    )


def test_draws_are_those_of_the_stream_in_any_order(tmp_path: Path) -> None:
    program = rules(tmp_path, "    def message_weight(self, field): return field\n")
    node = program.node({}, **FACTS, seed=5, id=3)
    for round_, index in [(0, 0), (0, 255), (0, 256), (1, 256), (1, 2**32 - 1), (0, 1)]:
        node.begin(round=round_)
        assert node._rules.draw(index) == rng.draws(5, Stream.SHARE, round_, 3, index)
