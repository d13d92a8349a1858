"""A class that runs as ordinary Python sees the same node as a translated one, in both engines."""

from __future__ import annotations

import numpy as np
import pytest

import gossamer as gs
from gossamer.rules import RulesError, load
from gossamer.rules.methods import METHODS
from gossamer.rules.program import load_with
from tests.conformance.random_experiments import RULES
from tests.messages import mentions
from tests.rules.small_runs import ENGINES, SHARE, draft, rule, simulate, weights_of

UNTRANSLATED = """
class Mine(Parent):
    def begin_round(self):
        self.rounds_seen = {self.round}
        getattr(super(), "begin_round", dict)()
"""
LAYERS = [{"kind": "dense", "width": 5}, {"kind": "batch_norm"}, {"kind": "dense", "width": 3}]
LIARS = {"faults": {"liars": 1}}
NEEDS = {
    "fedbn": {"model": {"layers": LAYERS, "input": [1, 1, 4]}},
    "pens": {"data": {"validation": 0.3}, "experiment": {"rounds": 6}},
    "push_sum": {"topology": {"kind": "exponential"}},
    "relay_sum": {"topology": {"kind": "star"}},
    "krum": {"topology": {"kind": "full"}, "experiment": {"nodes": 6}, **LIARS},
}


def assert_same_weights(translated, parent, folder, engine, **sections):
    wanted = simulate(translated, folder / "translated", "numpy", **sections)
    got = simulate(rule(folder, parent + UNTRANSLATED), folder / "draft", engine, **sections)
    assert got.untranslated == ("Mine",) and not wanted.untranslated
    assert np.allclose(weights_of(got), weights_of(wanted), rtol=0, atol=2e-6)
    assert np.array_equal(got.columns["bytes_sent"], wanted.columns["bytes_sent"])
    assert got.extra.keys() == wanted.extra.keys()
    assert all(np.allclose(got.extra[name], wanted.extra[name], atol=1e-5) for name in got.extra)


@pytest.mark.long(after=1)
@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize("name", sorted(METHODS, key=lambda name: name not in ("push_sum", "jwins")))
def test_a_published_method_gives_the_same_weights_as_python(name, engine, tmp_path):
    parent = f"from gossamer.rules.methods import {METHODS[name].partition(':')[2]} as Parent\n"
    assert_same_weights(name, parent, tmp_path, engine, **NEEDS.get(name, {}))


@pytest.mark.long(after=1)
@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize("source", ["pull_segments.py:PullSegments", "one_peer.py:OnePeer"])
def test_an_example_gives_the_same_weights_as_python(source, engine, tmp_path):
    file, name = source.split(":")
    parent = f"{(RULES / file).read_text('utf-8')}\nParent = {name}\n"
    assert_same_weights(str(RULES / source), parent, tmp_path, engine)


DRAWS = """
class Parent(Rules):
    noise = scratch(f32, 5)

    def merge(self):
        self.common_draw(self.round - 9, 2, self.noise)
        self.w[:5] += self.noise
        self.w[5] = self.common_draw(self.round) % 7 + self.normal()
"""


@pytest.mark.long(after=1)
@pytest.mark.parametrize("engine", ENGINES)
def test_draws_are_those_of_the_translated_class(engine, tmp_path):
    assert_same_weights(rule(tmp_path, DRAWS + UNTRANSLATED, "Parent"), DRAWS, tmp_path, engine)


DECLARED = """
class Parent(Rules):
    rows, counts = kept(f32, 0.0, ("peers", "parameters")), kept(f32, 0.0, "parameters")

    def share(self):
        self.rows = self.w
        self.counts = self.w > 0
        self.counts += self.w > 0.1
        importance = self.importance
        importance += np.abs(self.w)
        self.rank()
        top = self.order[:5]
        importance[:] = 9 - np.abs(self.w)
        self.rank()
        self.w = self.rows[1] * self.counts / 2
        self.w[top] = self.draw(-1) % 3
"""


@pytest.mark.long(after=1)
@pytest.mark.parametrize("engine", ENGINES)
def test_arrays_keep_their_shapes_types_and_views_as_in_the_translated_class(engine, tmp_path):
    assert_same_weights(rule(tmp_path, DECLARED + UNTRANSLATED, "Parent"), DECLARED, tmp_path, engine)


@pytest.mark.long(after=1)
@pytest.mark.parametrize("engine", ENGINES)
def test_values_that_do_not_fit_a_declared_array_replace_it(engine, tmp_path):
    body = """
    counts, log = kept(int, 1, 2), kept(f32, 0.0, 2)

    def merge(self):
        self.counts, self.log = self.counts / 2, np.append(self.log, [1])
        self.w[:2] = self.counts[0], len(self.log)
    """
    assert simulate(draft(tmp_path, body), tmp_path / "run", engine).weights(0)[:2].tolist() == [1 / 16, 6]


@pytest.mark.long
@pytest.mark.parametrize("engine", ENGINES)
def test_a_node_reads_only_the_own_attributes_of_another(engine, tmp_path):
    body = """
    NODES = dict()

    def begin_round(self):
        self.NODES[self.node], self.number = self, self.node

    def merge(self):
        self.w[0] = np.sum([other.{} for other in self.NODES.values()])
    """
    assert simulate(draft(tmp_path, body.format("number")), tmp_path / "own", engine).weights(0)[0] == 6
    for name in "w", "node":
        with pytest.raises(gs.GossamerError, match="only in its own calls"):
            simulate(draft(tmp_path, body.format(name)), tmp_path / name, engine)


LOSS = """
class Parent(Rules):
    def begin_round(self):
        self.rate = self.first_rate / (1 + self.round)
        self.local_steps = 1 + self.round % 2
        self.samples = 20

    def see_gradient(self):
        self.targets = 0.9 * self.targets + 0.1 / 3
        self.compute()
        self.logit_gradient *= 1 + self.outputs + 0.01 * self.logits
        self.backward()
"""


@pytest.mark.long
@pytest.mark.parametrize("engine", ENGINES)
def test_a_schedule_as_python_works_beside_a_translated_policy(engine, tmp_path):
    file = rule(tmp_path, LOSS + UNTRANSLATED).removesuffix("Mine")
    wanted, got = (
        simulate("dfedsam", tmp_path / name, engine, schedule={"policy": file + name}) for name in ("Parent", "Mine")
    )
    assert got.untranslated == ("Mine",) and got.extra["local_steps"][:, 0].tolist() == [1, 2, 1, 2]
    assert np.allclose(weights_of(got), weights_of(wanted), rtol=0, atol=1e-6)


@pytest.mark.long(after=1)
@pytest.mark.parametrize("engine", ENGINES)
def test_a_class_has_pythons_values_and_names_of_its_own(engine, tmp_path):
    body = """
    rank = option(int, -2)
    mode = option(str, "mean")
    beta = option(float, 0.5)
    count = kept(u32, 0)
    cube = kept(f32, 1.0, ("peers", 2, "layers"))
    marks = scratch(u32, 3)

    def __init__(self):
        self.first, self.layers, self.history = self.w, ["own"], []

    def merge(self):
        self.count += below(self.next(), 1) - 1
        self.marks += 1
        self.order = sorted({self.peer(self.sender(m)) - 9 for m in range(self.messages)})
        self.history.append(self.w)
        moved = len({tuple(w) for w in [self.first, *self.history]})
        self.w = np.zeros(self.parameters)
        self.w[:9] = [self.count, self.rank, len(self.mode), self.beta, self.cube.sum(), self.marks.sum(), moved,
                      len(self.layers), self.order[0]]
    """
    run = simulate(draft(tmp_path, body), tmp_path / "run", engine, policy={"mode": "trimmed"})
    assert run.weights(0)[:9].tolist() == [-4, -2, 7, 0.5, 8, 3, 5, 1, -8]


@pytest.mark.long
def test_an_init_is_not_lost_in_translation(tmp_path):
    text = """
    class Mine(Rules):
        level = kept(f32, 0.0)

        def __init__(self):
            self.level = 7.0

        def merge(self):
            self.w[0] = self.level
    """
    source = rule(tmp_path, text)
    assert simulate(source, tmp_path / "run").weights(0)[0] == 7
    recorded = f"{load_with('', source, '.', 'policy', True).hash:08x}"  # A run that was translated stays as it was.
    assert not simulate(source, tmp_path / "earlier", "numpy", policy={"hash": recorded}).untranslated


@pytest.mark.long(after=1)
@pytest.mark.parametrize(
    "text",
    [
        "class Mixin:\n def merge(self): self.w[0] = 7\nclass Mine(Mixin, Base): pass",
        "class Mine(Base):\n merge = seven",
        "class Mine(Base):\n if True:\n  def merge(self): self.w[0] = 7",
        "class Mine(Base):\n def merge(self): self.w[0] = 1\nMine.merge = seven",
        "class Mine(Base):\n def __init__(self): self.merge = lambda: seven(self)",
    ],
)
def test_a_method_counts_however_the_class_got_it(text, tmp_path):
    source = rule(tmp_path, f"def seven(node): node.w[0] = 7\nclass Base(Rules):{SHARE}{text}")
    assert simulate(source, tmp_path / "run").weights(0)[0] == 7
    with pytest.raises(RulesError, match="plain `def`|not translated"):
        load(source)


@pytest.mark.long
def test_super_gives_the_default_merge(tmp_path):
    text = """
    class Parent(Rules):
        parts = 2

        def share(self):
            for place in range(self.peers):
                self.pack_part(place, 1.0 + self.node)
                self.send(place)

        def message_weight(self, field):
            return field

        def own_weight(self, others):
            return others / 2

    class Mine(Parent):
        def merge(self):
            super().merge()
    """
    file = rule(tmp_path, text).removesuffix("Mine")
    wanted, got = (weights_of(simulate(file + name, tmp_path / name)) for name in ("Parent", "Mine"))
    assert np.allclose(got, wanted, rtol=0, atol=1e-6)


@pytest.mark.long(after=1)
@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize(("values", "gap"), [("self.w", 5), ("self.w[:]", 5), ("self.w + 1", 0)])
def test_gaps_hold_the_weights_only_in_a_message_of_weights(values, gap, engine, tmp_path):
    body = f"""
    def share(self):
        self.importance = np.arange(self.parameters)
        self.rank()
        self.pack_units(0, 0, 3, 1.0, {values})
        self.send_all()

    def merge(self):
        self.w[0] = 5
        self.w[1] = self.message(0)[0]
    """
    assert simulate(draft(tmp_path, body), tmp_path / "run", engine).weights(0)[1] == gap


@pytest.mark.long
def test_a_misspelt_name_of_the_node_gets_a_warning(tmp_path):
    run = simulate(draft(tmp_path, "def begin_round(self): self.lr = 0.1"), tmp_path / "run")
    assert mentions(run.warnings, "nothing reads `lr`", "`rate`")


def test_a_constant_that_is_set_like_an_option_is_told_how_to_become_one(tmp_path):
    with pytest.raises(gs.ExperimentError, match=r"beta = option\(float, 0.5\)"):
        simulate(draft(tmp_path, "beta = 0.5"), tmp_path / "run", policy={"beta": 0.1})


@pytest.mark.long(after=1)
@pytest.mark.parametrize("engine", ENGINES)
def test_the_queue_has_room_for_a_message_per_layer(engine, tmp_path):
    text = """
    def share_layers(node):
        for layer in {0, 1}:
            node.pack(layer, node.w * (layer + 1))
            node.send_all()

    class Mine(Rules):
        def share(self):
            share_layers(self)

        def merge(self):
            self.w[0] = self.messages
    """
    assert weights_of(simulate(rule(tmp_path, text), tmp_path / "run", engine))[:, 0].tolist() == [4] * 4


@pytest.mark.long(after=1)
@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize(
    ("body", "words"),
    [
        ("def merge(self): self.message(self.messages)", ["Mine.merge", "line 12", "no such message"]),
        ("def merge(self): self.gradient.sum()", ["merge cannot use `gradient`", "see_gradient can"]),
        ("def merge(self): self.send_all()", ["merge cannot use `send`"]),
        ("def merge(self): self.rate = 0.1", ["merge cannot set `rate`"]),
        ("def merge(self): self.round = 1", ["`round` is a built-in name"]),
        ("def merge(self): self.start += 1", ["self.start is read-only"]),
        ("def merge(self): self.w = self.w[1:]", ["`w` has the shape (43,)", "(42,)"]),
        ("def merge(self): return self.w / 2", ["ignores what merge returns", "assign self.w"]),
        ("def merge(self): self.w = None", ["`w` takes real numbers"]),
        ("def merge(self): self.w = self.w * np.nan", ["mine.py:12", "NaN"]),
        ("def see_loss(self, loss): self.w[{0}.pop()] = 1", ["see_loss cannot set `w`"]),
        ("def share(self): self.pack(1.0, [0.0])", ["shorter than the model"]),
        ("def share(self): self.send(0)", ["no longer packed"]),
        ("def share(self): self.rank(); self.start", ["`start` is no longer available"]),
        ("def share(self): self.order.sum()", ["call self.rank() first"]),
        ("def begin_round(self): self.local_steps = -1", ["`local_steps` cannot be -1"]),
        ("k = kept(u32, metric=True)\ndef merge(self): self.k -= 1", ["the metric `k` cannot be -1"]),
        ("def see_gradient(self): self.logit_gradient *= 2", ["call self.backward()"]),
        ("def merge(self): getattr(self, 'sender')(0)", ["does not show that it will use `sender`"]),
    ],
)
def test_a_mistake_against_the_interface_stops_the_run(body, words, engine, tmp_path):
    with pytest.raises(gs.GossamerError) as raised:
        simulate(draft(tmp_path, body), tmp_path / "run", engine)
    assert mentions(str(raised.value), "node 0", "round 0", *words)


@pytest.mark.long(after=1)
@pytest.mark.parametrize(
    ("body", "words"),
    [
        ("def megre(self): pass", ["nobody calls `megre`", "`merge`"]),
        ("def merge(self, messages): pass", ["does not take the arguments"]),
        ("def __init__(self, beta): pass", ["needs arguments", "option("]),
        ("peers = 3", ["`peers` is already a built-in name"]),
        ("x = kept(f32, 0.0, 'weights')", ["`weights` is not a valid size"]),
        ("def answer(self): self.pack_units(0, 0, 1, 1.0)", ["both `pack_units` and `pack`"]),
        (f"parts = 3{SHARE}".replace("\n    ", "\n"), ["pack", "parts"]),
    ],
)
def test_a_mistake_in_the_class_is_refused_before_the_run(body, words, tmp_path):
    with pytest.raises(gs.ExperimentError) as raised:
        simulate(draft(tmp_path, body), tmp_path / "run")
    assert mentions(str(raised.value), *words)


def test_private_training_refuses_a_python_class_that_reads_the_batch(tmp_path):
    source = rule(tmp_path, "def peek(node): return {0: node.targets}\nclass Mine(Rules):\n  see_gradient = peek")
    with pytest.raises(gs.ExperimentError, match="uses `targets`"):
        simulate(source, tmp_path / "run", train={"dp_epsilon": 3.0}, data={"test_fraction": 0.2})
