"""A message is any arrays: `message` returns what `pack` was given, in every place."""

import numpy as np
import pytest

import gossamer as gs
from gossamer import rules
from gossamer.spec.array_message import Bound
from gossamer.spec.constants import Element
from tests.emu.conftest import chain  # noqa: F401
from tests.messages import mentions
from tests.rules.small_runs import ENGINES, rule, tables, weights_of

PARAMETERS = 43  # of the layers 4-5-3
FRAME_BYTES = 22 + 16  # a header and a tag
AS_DRAFT = "\n    def see_loss(self, loss):\n        self.losses = {self.round: loss}\n"

# Each node sends to the next one, which writes what it gets into its weights.
MIXED = """
class Mine(Rules):
    def share(self):
        n = self.node
        counts = np.array([n - 2, 70000 * n, 5])
        table = np.outer(np.arange(n + 1), np.array([1.0, -0.5]))
        self.pack(n, counts, table.T, np.arange(5) < n, 0.1 * n, (n + 1) << 40, self.w[:n].copy())
        self.send(1 if 0 < n < 3 else 0)

    def merge(self):
        self.w = 0
        for m in range(self.messages):
            counts, table, mask, share, large, few = self.message(m)
            self.w[:3] = counts
            self.w[3], self.w[4] = table.shape
            self.w[5 : 5 + table.size] = table.ravel()
            self.w[13:18] = mask
            self.w[18:24] = [share, large >> 39, len(few), self.field(m), self.arrived(m), len(self.message(m)[0])]
"""
# The lengths change with the round, and indices come in and out of order.
SPARSE = """
class Mine(Rules):
    known = kept(f32, 0.0, "parameters")
    order_of_last = kept(u32, 0, 3)

    def share(self):
        change = self.w - self.known
        top = np.argsort(-np.abs(change))[: 3 * self.round + self.node]
        indices = np.sort(top) if self.round % 2 else top
        values = change[indices]
        self.pack(self.peers, indices, values, self.known[::9], self.order_of_last)
        self.send_all()
        self.known[indices] += values
        self.order_of_last += 1

    def merge(self):
        for m in range(self.messages):
            indices, values, sample, counts = self.message(m)
            self.w[indices] += 0.1 * values / self.field(m)
            self.w[:5] += 0.01 * sample[:5] * counts.sum()
"""


def run(folder, text, *, on="sim", engine="native", **sections):
    name = f"{on}-{engine}-{len(list(folder.iterdir()))}"
    if AS_DRAFT not in text:
        translated(folder, text)
    where = {"engine": engine} if on == "sim" else {}
    return gs.run(tables(rule(folder, text), **sections), out=folder / name, on=on, show=False, **where)


def counted(result):
    return {name: result.metrics[name].tolist() for name in result.metrics if name.startswith(("bytes", "messages"))}


def translated(folder, text):
    return rules.load(rule(folder, text))


@pytest.mark.long(after=1)
@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize("ending", ["", AS_DRAFT], ids=["translated", "draft"])
def test_arrays_arrive_as_they_were_sent(ending, engine, tmp_path):
    found = weights_of(run(tmp_path, MIXED + ending, engine=engine))
    for n in range(4):
        wanted = np.zeros(PARAMETERS, np.float32)
        wanted[:5] = n - 2, 70000 * n, 5, 2, n + 1
        wanted[5 : 7 + 2 * n] = [*range(n + 1), *(-0.5 * k for k in range(n + 1))]
        wanted[13 : 13 + n] = 1
        wanted[18:24] = 0.1 * n, 2 * (n + 1), n, n, 1, 3
        np.testing.assert_allclose(found[(n + 1) % 4], wanted, rtol=1e-7)


@pytest.mark.long(after=1)
@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize("ending", ["", AS_DRAFT], ids=["translated", "draft"])
def test_only_arrays_of_floats_are_quantized_and_each_by_its_own_scale(ending, engine, tmp_path):
    text = """
class Mine(Rules):
    def share(self):
        self.w[:6] = [1.0, 9.0, -0.4, 9.0, 0.6, 9.0]
        self.pack(1.0, self.w[:6:2], np.array([30.0, -100.0]), np.array([1001, -7]), 0.3, self.start)
        self.send(0)

    def merge(self):
        for m in range(self.messages):
            small, large, whole, number, _ = self.message(m)
            self.w[6:14] = np.concatenate([small, large, whole, np.array([number])])
"""
    found = run(tmp_path, text + ending, engine=engine, policy={"bits": 2}).weights(0)
    np.testing.assert_array_equal(found[:14], np.float32([1, 9, 0, 9, 1, 9, 1, 0, 1, 0, -100, 1001, -7, 0.3]))


@pytest.mark.long(after=1)
@pytest.mark.parametrize("engine", ENGINES)
def test_bytes_follow_the_real_lengths(engine, tmp_path):
    text = """
class Mine(Rules):
    def share(self):
        self.pack(1.0, 8 * np.arange(self.node * 8), self.w[: self.round], np.array([4, 1, 2]))
        self.send(0)

    def merge(self):
        for m in range(self.messages):
            self.w[0] += len(self.message(m)[1])
"""
    result = run(tmp_path, text, engine=engine, policy={"bits": 16})
    # A gap of 8 takes five bits, and the first, which is 0, takes three. The last array takes six.
    gap_bytes = [0, *((5 * count - 2 + 7) // 8 for count in (8, 16, 24))]
    fixed_bytes = FRAME_BYTES + 8 + 3 * 10 + 2 * 9 + 4 + 1
    wanted = [fixed_bytes + own + 2 * round_ for round_ in range(4) for own in gap_bytes]
    assert result.metrics["bytes_sent"].tolist() == wanted


@pytest.mark.long
def test_time_and_energy_follow_the_real_lengths(tmp_path):
    text = """
class Mine(Rules):
    count = option(u32, 10)

    def share(self):
        self.pack(1.0, np.zeros(5000)[: min(self.count, 5000)], 1)
        self.send_all()

    def merge(self):
        pass
"""
    short, long = (run(tmp_path, text, policy={"count": count}, radio={"kind": "esp_now"}) for count in (10, 5000))
    assert long.cost.seconds > 10 * short.cost.seconds
    assert long.cost.joules > 10 * short.cost.joules


SETTINGS = {
    "plain": {},
    "lost frames": {"link": {"mtu_bytes": 80, "loss": 0.08}, "policy": {"bits": 8}},
    "liars": {"faults": {"liars": 1, "lie": "noise"}, "policy": {"bits": 4}},
    "a limit on the norm": {"faults": {"liars": 1, "lie_factor": 50.0}, "policy": {"max_norm": 20.0}},
    "one bit": {"policy": {"bits": 1}},
}


@pytest.mark.long
@pytest.mark.parametrize("name", SETTINGS)
def test_both_engines_have_equal_bits_and_counts(name, tmp_path):
    native, numpy = (run(tmp_path, SPARSE, engine=engine, **SETTINGS[name]) for engine in ENGINES)
    np.testing.assert_array_equal(weights_of(native), weights_of(numpy))
    assert counted(native) == counted(numpy)
    merged, rejected = (native.metrics[f"messages_{what}"].sum() for what in ("merged", "rejected"))
    assert (rejected > 0) == (name == "a limit on the norm")
    assert 8 < merged < 32 if name in ("lost frames", "a limit on the norm") else merged == 32


@pytest.mark.long
@pytest.mark.parametrize(
    ("text", "name"), [(SPARSE, "lost frames"), (SPARSE, "liars"), (MIXED, "plain")], ids=list("abc")
)
def test_host_processes_have_the_same_bits(text, name, tmp_path):
    simulated, hosted = (run(tmp_path, text, on=on, **SETTINGS[name]) for on in ("sim", "host"))
    np.testing.assert_array_equal(weights_of(hosted), weights_of(simulated))
    assert counted(hosted) == counted(simulated)


@pytest.mark.long
@pytest.mark.usefixtures("chain")
@pytest.mark.parametrize(("text", "name"), [(SPARSE, "lost frames"), (MIXED, "plain")], ids=["sparse", "mixed"])
def test_emulated_nodes_have_the_same_bits(text, name, tmp_path):
    simulated, emulated = (run(tmp_path, text, on=on, **SETTINGS[name]) for on in ("sim", "emu"))
    np.testing.assert_array_equal(weights_of(emulated), weights_of(simulated))
    assert counted(emulated) == counted(simulated)


@pytest.mark.long
def test_free_running_nodes_and_answers_carry_arrays(tmp_path):
    free = run(tmp_path, MIXED, experiment={"pace": "free"})
    assert free.metrics["messages_merged"].sum() >= 8
    assert free.metrics["dropped_malformed"].sum() == 0
    asking = MIXED.replace("def share(self):", "def share(self):\n        self.ask(0, 0)\n\n    def answer(self):")
    asking = asking.replace("self.send(1 if 0 < n < 3 else 0)", "self.send_all()")
    native, numpy = (weights_of(run(tmp_path, asking, engine=engine)) for engine in ENGINES)
    np.testing.assert_array_equal(native, numpy)
    assert native.any()


ONE_VECTOR = """
class Mine(Rules):
    count = option(u32, 43)

    def share(self):
        self.pack(1.0, {packed})
        self.send_all()

    def merge(self):
        for m in range(self.messages):
            values = self.message(m)
            count = min(len(values), self.parameters)
            self.w[:count] = (self.w[:count] + values[:count]) / 2
"""


@pytest.mark.long
@pytest.mark.parametrize("engine", ENGINES)
def test_a_vector_of_the_models_size_travels_as_a_model(engine, tmp_path):
    model = run(tmp_path, ONE_VECTOR.format(packed="self.w.copy()"), engine=engine, policy={"bits": 8})
    assert set(model.metrics["bytes_sent"].flat) == {2 * (FRAME_BYTES + 16 + PARAMETERS)}
    text = ONE_VECTOR.format(packed="np.concatenate([self.w, self.w])[: self.count]")
    for ending in "", AS_DRAFT:
        same = run(tmp_path, text + ending, engine=engine, policy={"bits": 8})
        np.testing.assert_array_equal(weights_of(same), weights_of(model))
        assert counted(same) == counted(model)
    for count in 7, 80:
        other = run(tmp_path, text, engine=engine, policy={"bits": 8, "count": count})
        assert set(other.metrics["bytes_sent"].flat) == {2 * (FRAME_BYTES + 8 + 10 + 4 + count)}


@pytest.mark.long
def test_lists_of_messages_may_differ_in_length(tmp_path):
    text = """
class Mine(Rules):
    def share(self):
        self.pack(1.0, 1001 * np.arange(self.node + 1))
        self.send_all()

    def merge(self):
        joined = np.concatenate([self.message(m) for m in range(self.messages)])
        self.w[:2] = [len(joined), joined.sum()]
"""
    for engine in ENGINES:  # Node 0 hears nodes 1 and 3.
        assert run(tmp_path, text, engine=engine, policy={"bits": 8}).weights(0)[:2].tolist() == [2 + 4, 7007]


def test_buffers_are_sized_by_the_bounds(tmp_path):
    def plan(packed):
        program = translated(tmp_path, ONE_VECTOR.format(packed=packed))
        return program.plan({"count": 10}, nodes=4, peers=2, parameters=1000, rounds=4)

    assert plan("self.w - self.start").arrays == ()
    sketch = plan("self.w[: self.count] + 1")
    assert ([bound.size for bound in sketch.arrays], sketch.largest_part) == ([10], 0)
    assert sketch.temporary_bytes < 200
    assert [bound.size for bound in plan("np.concatenate([self.w, self.start])").arrays] == [2000]


@pytest.mark.long(after=2)
@pytest.mark.parametrize(
    ("share", "merge", "words"),
    [
        ("self.pack(1.0, self.w, self.w)", None, ("several arrays", "`merge`")),
        ("self.pack(1.0, self.w, self.w)", "self.read(0, self.w)", ("several arrays", "`read`")),
        (
            "self.pack(1.0, self.w, 1)\n        self.pack(1.0)",
            "pass",
            ("line 7", "a vector of f32 and a number of int"),
        ),
        ("self.pack(1.0, self.w, 1)", "self.w = self.message(0)", ("a, b = self.message(0)",)),
        ("self.pack(1.0, self.w, 1)", "a, b, c = self.message(0)", ("2 names",)),
        ("self.pack(1.0, self.w, 1)", "a = self.message(0)[2]", ("below 2",)),
        ("self.pack(self.w, self.w)", "pass", ("weight field",)),
        ("self.pack(0.5, self.w > 0)", "a, b = self.message(0)", ("one array", "weight field")),
        ("self.pack(1.0, [1.0, 2.0])", "pass", ("np.array",)),
        ("self.pack(1.0, np.zeros(self.next()))", "pass", ("bound",)),
        (
            "self.pack(1.0, self.twice(self.w), 1)",
            "self.twice(self.message(0)[0])\n\n    def twice(self, x):\n        return np.append(x, x)",
            ("grow", "fixed length"),
        ),
    ],
)
def test_what_cannot_be_translated_names_its_cause(share, merge, words, tmp_path):
    text = f"\nclass Mine(Rules):\n    def share(self):\n        {share}\n        self.send_all()\n"
    with pytest.raises(rules.RulesError) as caught:
        translated(tmp_path, text + (f"\n    def merge(self):\n        {merge}\n" if merge else ""))
    assert mentions(str(caught.value), *words)


@pytest.mark.long(after=1)
@pytest.mark.parametrize("engine", ENGINES)
def test_a_draft_sends_any_number_of_arrays_of_any_shape(engine, tmp_path):
    text = """
class Mine(Rules):
    def share(self):
        cube = np.arange(24.0).reshape(2, 3, 4)
        self.pack(0, *[cube] * (self.node + 1), [True, False], -(2**63), np.uint8([3, 255]))
        self.send(0)
        self.pack(1)
        self.send(0)

    def merge(self):
        for m in range(self.messages):
            if self.field(m):
                assert self.message(m).shape == self.w.shape
                continue
            *cubes, flags, least, small = self.message(m)
            assert (flags, type(least), small.dtype, small.tolist()) == ([True, False], int, np.uint8, [3, 255])
            self.w[:3] = len(cubes), cubes[-1][1, 2, 3], least == -(2**63)
"""
    assert run(tmp_path, text + AS_DRAFT, engine=engine).weights(0)[:3].tolist() in ([2, 23, 1], [4, 23, 1])


@pytest.mark.long(after=1)
@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize(
    ("packed", "words"),
    [("np.array([np.nan]), 1", "NaN"), ("{'a': print}, 1", "builtin_function")],
)
def test_a_message_that_cannot_be_sent_stops_the_run_with_its_cause(packed, words, engine, tmp_path):
    text = f"\nclass Mine(Rules):\n    def share(self):\n        self.pack(1, {packed})\n        self.send(0)\n"
    text += "\n    def merge(self):\n        pass\n" + AS_DRAFT
    with pytest.raises(gs.GossamerError, match=words):
        run(tmp_path, text, engine=engine)


@pytest.mark.long(after=1)
@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize("ending", ["", AS_DRAFT], ids=["translated", "draft"])
def test_a_lie_that_would_change_nothing_is_refused(ending, engine, tmp_path):
    text = """
class Mine(Rules):
    def share(self):
        self.pack(1.0, np.abs(self.w).mean(), self.w > 0)
        self.send_all()

    def merge(self):
        for m in range(self.messages):
            scale, signs = self.message(m)
            self.w += 0.1 * np.where(signs, scale, -scale)
"""
    with pytest.raises(gs.GossamerError, match=r"faults\.lie: falsifies arrays of floats"):
        run(tmp_path, text + ending, engine=engine, faults={"liars": 1})
    honest = run(tmp_path, text + ending, engine=engine, faults={"liars": 1, "lie": "none"})
    assert honest.metrics["messages_merged"].all()


@pytest.mark.long
def test_a_draft_without_a_weight_field_is_told_so(tmp_path):
    text = "\nclass Mine(Rules):\n    def share(self):\n        self.pack(self.w, self.w)\n"
    with pytest.raises(gs.GossamerError, match="weight field"):
        run(tmp_path, text + AS_DRAFT)


def test_whole_numbers_are_packed_from_where_they_lie(tmp_path):
    text = """
class Mine(Rules):
    counts = kept(u32, 0, 1000)

    def helper(self):
        return self.counts

    def share(self):
        counts = self.helper()
        self.pack(1.0, counts, self.counts)
        self.send_all()

    def merge(self):
        pass
"""
    program = translated(tmp_path, text)
    plan = program.plan({}, nodes=4, peers=2, parameters=PARAMETERS, rounds=4)
    assert plan.temporary_bytes == 4 * 1000  # the helper's result


def test_whole_numbers_must_keep_to_both_ends_of_their_bound():
    bound = Bound(Element.WHOLE, 1, 4, 0, 4, 0, 0, low=-1, high=7)
    assert [bound.allows(np.array(one)) for one in ([-1, 7], [-2, 7], [-1, 8])] == [True, False, False]


@pytest.mark.long
@pytest.mark.usefixtures("chain")
def test_listed_liars_falsify_the_same_arrays_on_emulated_nodes(tmp_path):
    faults = {"liars": [0, 3], "lie": "noise"}
    simulated, emulated = (weights_of(run(tmp_path, SPARSE, on=on, faults=faults)) for on in ("sim", "emu"))
    np.testing.assert_array_equal(emulated, simulated)
    assert (weights_of(run(tmp_path, SPARSE, faults=faults | {"liars": [1, 2]})) != simulated).any()
