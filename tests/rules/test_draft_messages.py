"""A draft receives the message that was sent, with its types, its nesting and any size, and pays for what it sends."""

import subprocess
import sys
from collections import Counter, OrderedDict, defaultdict, namedtuple
from fractions import Fraction
from types import SimpleNamespace

import numpy as np
import pytest

import gossamer as gs
from gossamer.rules.draft_messages import Encoder, MessageError, decode
from gossamer.spec import array_message
from tests.messages import mentions
from tests.rules.small_runs import ENGINES, rule, tables, weights_of
from tests.rules.test_array_messages import AS_DRAFT, FRAME_BYTES, ONE_VECTOR, SETTINGS, SPARSE, counted, run

Pair = namedtuple("Pair", "left right")
WHOLE_TYPES = [f"{kind}{width}" for kind in "iu" for width in (1, 2, 4, 8)]


def packed(message, bits=32, lie=None, **others):
    given = {"max_norm": np.float32(1e30), "mtu": 1024, "auth": True, "statistics_apart": False} | others
    settings = SimpleNamespace(bits=bits, model=SimpleNamespace(parameters=43), **given)
    return Encoder(settings, lie).pack(np.float32(1), message, lambda values: False)


def received(message, bits=32):
    return decode(packed(message, bits).payload).message


def size(message, bits=32):
    return len(packed(message, bits).payload)


def test_python_values_keep_their_types_and_nesting():
    message = {
        "numbers": [0, -1, 128, -129, 2**64, -(7**900), 0.1, 1e300, -0.0, 1 + 2j, True, False],
        (1, "key"): (None, "grüße \ud800", b"\0\xff", bytearray(b"ab"), (), [], {}, (5,), {3}, frozenset("a")),
        7: OrderedDict(b=Counter("hello"), a=Pair(np.float16(0.1), [np.uint64(2**64 - 1), np.True_, np.float64(0.1)])),
        None: [np.array(0.1), np.array(3, np.uint8), np.complex64(1j)],
    }
    assert repr(received(message, bits=4)) == repr(message)
    assert repr(received([defaultdict(list, a=[1]), range(3)])) == "[{'a': [1]}, array([0, 1, 2])]"


@pytest.mark.parametrize("dtype", [*WHOLE_TYPES, ">u4", "?"])
def test_whole_numbers_arrive_exactly_within_their_width_and_at_the_length_of_a_port(dtype):
    random = np.random.default_rng(0)
    values = np.frombuffer(random.bytes(2400), dtype) if dtype != "?" else random.random(300) < 0.5
    few = values[values.astype(np.uint64) % 7 == 0]
    for array in values, np.sort(values), np.sort(few), values.reshape(3, -1).T, values[:0], values[:1].repeat(9):
        found, _ = received((array, 5), bits=2)
        np.testing.assert_array_equal(found, array, strict=True)
        assert found.flags.writeable
        assert size(array) <= 31 + array.nbytes
        assert size((array, array, 5, 0.5)) == len(
            array_message.encode(1, [*[array] * 2, *map(np.array, (5, 0.5))], 32)[0]
        )


@pytest.mark.parametrize(
    ("dtype", "bits", "cost", "rounded"),
    [
        *[("f2", 32, 16, "f2"), ("f2", 16, 16, "f2"), ("f4", 32, 32, "f4"), (">f4", 32, 32, "f4")],
        *[("f8", 32, 32, "f4"), ("g", 32, 32, "f4"), ("c8", 32, 64, "c8"), ("c16", 32, 64, "c8")],
    ],
)
def test_floats_keep_their_type_and_cost_at_most_their_width(dtype, bits, cost, rounded):
    values = np.random.default_rng(0).normal(size=(10, 8)) * (1 + 2j if dtype[0] == "c" else 1)
    array, wanted = values.astype(dtype).T, values.astype(rounded).astype(dtype).T
    np.testing.assert_array_equal(received(array, bits), wanted, strict=True)
    np.testing.assert_array_equal(array, wanted)
    assert size(array, bits) == 8 + 14 + 4 + 10 * cost
    assert received(array[:0], bits).shape == (0, 10)


def test_narrow_floats_are_quantized_falsified_and_limited_like_others():
    array = np.float16([1, -0.4, 0.6, 0])
    assert repr(received({"x": array}, bits=2)["x"]) == repr(array) == repr(np.float16([1, 0, 1, 0]))
    message = [np.float16([1, 2]), 0.5, 7, {"x": np.float64([3])}]
    told = decode(packed(message, lie=lambda floats, first: floats + 10 * first + 100).payload).message
    assert repr(told) == repr([np.float16([101, 102]), 0.5, 7, {"x": np.float64([133])}])
    assert [packed([np.float16([3, 4]), 99.0], max_norm=most).is_rejected for most in (5, 4.9)] == [False, True]
    assert packed(np.float16([3]), lie=lambda floats, first: 1e5 * floats).is_rejected


def test_running_statistics_do_not_count_towards_the_norm_of_a_model():
    limits = {"max_norm": 1, "statistics_apart": True, "in_norm": np.arange(43) > 0}
    assert [packed(9 * np.eye(43)[at], **limits).is_rejected for at in (0, 1)] == [False, True]


def test_keys_and_structure_cost_their_bytes():
    assert size({"name": "abc", 300: [None, True, 0.5]}) == 8 + 2 + (2 + 4) + (2 + 3) + (2 + 2) + 2 + 1 + 2 + 9
    assert size(bytes(1000)) == 8 + 3 + 1000


@pytest.mark.parametrize(
    ("value", "words"),
    [(Fraction(1, 3), "Fraction"), (np.array(["a"]), "ndarray of <U1"), (bytes(700_000), "link.mtu_bytes")],
    ids=list("abc"),
)
def test_what_cannot_be_sent_is_named(value, words):
    with pytest.raises(MessageError, match=words):
        packed({"key": [value]}, mtu=52)


@pytest.mark.long
def test_tensors_arrive_detached_with_their_type():
    torch = pytest.importorskip("torch")
    module = torch.nn.Sequential(torch.nn.Linear(3, 4), torch.nn.BatchNorm1d(4))
    found = received(module.state_dict())
    assert type(found) is OrderedDict
    torch.testing.assert_close(found, module.state_dict(), rtol=0, atol=0)
    assert not received(module[0].weight * 2).requires_grad
    values = torch.arange(-8, 8).reshape(2, 8).T
    for name in "bool uint8 int16 uint32 uint64 float8_e4m3fn float16 bfloat16 float32 float64 complex64".split():
        tensor = values.to(getattr(torch, name))
        for one in tensor, tensor[1, 1], tensor[:0], tensor[2:3, 1]:
            found = received(one)
            assert (found.dtype, found.shape, found.tolist()) == (one.dtype, one.shape, one.tolist())
        assert size(tensor) <= 31 + tensor.nbytes
    weight = torch.nn.Parameter(torch.tensor([1, -0.4, 0.6], dtype=torch.bfloat16))
    assert received([weight, torch.ones(1).expand(3)], bits=2)[0].tolist() == [1, 0, 1]
    assert weight.tolist() == pytest.approx([1, -0.4, 0.6], abs=0.01)
    with pytest.raises(MessageError, match="Tensor"):
        packed(values.to_sparse())


MASKED = """
class Mine(Rules):
    def share(self):
        self.x = np.round(self.w * 2**20).astype(np.int32).view(np.uint32)
        for other in map(self.peer, range(self.peers)):
            key = [self.round, *sorted((other, self.node))]
            mask = np.random.default_rng(key).integers(0, 2**32, len(self.x), np.uint32)
            self.x = self.x + mask if self.node < other else self.x - mask
        self.pack(1.0, self.x)
        self.send_all()

    def merge(self):
        self.w = sum(map(self.message, range(self.messages)), self.x).view(np.int32) / 2**20 / self.nodes
"""
# The cache is far larger than the model, and grows. Each receiver spoils its copy.
NESTED = """
class Mine(Rules):
    def share(self):
        cache = [np.full(9000, self.node, np.float16) for _ in range(self.round * LARGE)]
        self.pack(1.0, {"w": self.w.astype(np.float16), "from": (f"node {self.node}", 2**70), "cache": cache})
        self.send_all()

    def merge(self):
        for m in range(self.messages):
            self.message(m)["w"][:] = 99
            message = self.message(m)
            assert message["from"] == (f"node {self.peer(self.sender(m))}", 2**70)
            assert {(one.dtype.name, len(one)) for one in message["cache"]} <= {("float16", 9000)}
            self.w = (self.w + message["w"]) / 2
            message["w"][:] = 99
"""


def nested(large):
    return NESTED.replace("LARGE", str(large)) + AS_DRAFT


@pytest.mark.long
@pytest.mark.parametrize("engine", ENGINES)
def test_masks_of_secure_aggregation_cancel(engine, tmp_path):
    masked = run(tmp_path, MASKED + AS_DRAFT, engine=engine, topology={"kind": "full"})
    plain = gs.run(tables("dpsgd", topology={"kind": "full"}), out=tmp_path / "plain", show=False)
    np.testing.assert_allclose(weights_of(masked), weights_of(plain), atol=1e-5)


@pytest.mark.long
@pytest.mark.parametrize("name", [*SETTINGS, "answers"])
def test_both_engines_agree_on_nested_messages_of_any_size(name, tmp_path):
    text, settings = nested(3), SETTINGS.get(name, {})
    if name == "lost frames":
        settings = {"link": {"loss": 0.005, "duplication": 0.05}}
    elif name == "a limit on the norm":
        settings = settings | {"policy": {"max_norm": 290.0}}
    elif name == "answers":
        text = text.replace("def share(self):", "def share(self):\n        self.ask(0, 0)\n\n    def answer(self):")
    native, numpy = (run(tmp_path, text, engine=engine, **settings) for engine in ENGINES)
    np.testing.assert_array_equal(weights_of(native), weights_of(numpy))
    assert counted(native) == counted(numpy)
    assert "liars" in str(settings) or np.abs(weights_of(native)).max() < 9
    assert ("link.mtu_bytes" in str(native.warnings)) == (name == "lost frames")
    merged = native.metrics["messages_merged"].sum()
    assert 8 < merged < 32 if name in ("lost frames", "a limit on the norm", "answers") else merged == 32


@pytest.mark.long
def test_free_running_nodes_carry_nested_messages_of_any_size(tmp_path):
    result = run(tmp_path, nested(3), experiment={"pace": "free", "rounds": 6})
    assert result.metrics["messages_merged"][-8:].sum() >= 4
    assert result.metrics["dropped_malformed"].sum() == result.metrics["dropped_reassembly"].sum() == 0
    assert result.metrics["bytes_sent"].max() > 2 * 15 * 18000
    large = run(tmp_path, nested(500), experiment={"pace": "free", "rounds": 2}, link={"mtu_bytes": 60000})
    assert large.metrics["bytes_sent"].max() > 2**24  # A node on a real line would be taken to flood it.


@pytest.mark.long
@pytest.mark.parametrize("name", SETTINGS)
def test_a_draft_and_its_port_have_equal_bits_and_counts(name, tmp_path):
    text = SPARSE.replace("counts.sum()", "f32(counts.sum())")  # numpy would go on in float64.
    port = run(tmp_path, text, **SETTINGS[name])
    for engine in ENGINES:
        draft = run(tmp_path, text + AS_DRAFT, engine=engine, **SETTINGS[name])
        np.testing.assert_array_equal(weights_of(draft), weights_of(port))
        assert counted(draft) == counted(port)


@pytest.mark.long
@pytest.mark.parametrize(("dtype", "value_bytes"), [("float16", 2), ("float64", 4)])
def test_a_model_of_another_type_has_the_header_of_a_model(dtype, value_bytes, tmp_path):
    text = ONE_VECTOR.format(packed=f"self.w.astype(np.{dtype})") + f"            assert values.dtype == np.{dtype}\n"
    assert set(run(tmp_path, text + AS_DRAFT).metrics["bytes_sent"].flat) == {2 * (FRAME_BYTES + 16 + 43 * value_bytes)}


@pytest.mark.long
@pytest.mark.parametrize(
    ("message", "words"),
    [("self.w.astype(np.float16)", ("float16", "bits to 16")), ("{'w': self.w}", ("only models",))],
)
def test_the_default_merge_refuses_what_it_cannot_carry(message, words, tmp_path):
    with pytest.raises(gs.GossamerError) as caught:
        run(tmp_path, f"\nclass Mine(Rules):\n    def share(self):\n        self.pack(1, {message})\n" + AS_DRAFT)
    assert mentions(str(caught.value), *words)


def attacked(folder, text, body, engine="native"):
    (folder / "attack.py").write_text(
        f"import numpy as np\nfrom gossamer.rules.attacks import ipm\n\ndef f(view):{body}"
    )
    return run(folder, text, engine=engine, faults={"liars": [0], "attack": f"{folder / 'attack.py'}:f"})


@pytest.mark.long
def test_attacks_see_and_forge_nested_messages(tmp_path):
    body = """
    assert view.heard["w"].shape == (1, 43) and view.honest["from"][0] == ["node 1", "node 2", "node 3"]
    return view.message | {"w": -2.0 * view.heard["w"][0].astype(float), "cache": [np.ones(9000)] * 2 * view.round}"""
    own = [attacked(tmp_path, nested(2), body, engine) for engine in ENGINES]
    shipped = attacked(tmp_path, nested(2), " return ipm(view, 2.0)")
    for other in own[1], shipped:
        np.testing.assert_array_equal(weights_of(other), weights_of(own[0]))
        assert counted(other) == counted(own[0])
    assert (weights_of(shipped) != weights_of(run(tmp_path, nested(2)))).any()
    with pytest.raises(gs.GossamerError, match="did not return a dict"):
        attacked(tmp_path, nested(0), ' return view.message["w"]')


@pytest.mark.long
@pytest.mark.parametrize("packed", ["self.w.astype(float)", "torch.from_numpy(self.w).requires_grad_()"])
def test_an_attack_treats_any_vector_of_the_models_size_as_a_model(packed, tmp_path):
    head = "import torch\n" if "torch" in packed and pytest.importorskip("torch") else ""
    body = "\n    assert view.covered.all() and view.heard.shape == (1, 43)\n    return ipm(view)"
    text = ONE_VECTOR.replace("self.message(m)", "np.asarray(self.message(m), np.float32)")
    other, plain = (
        attacked(tmp_path, head + text.format(packed=one) + AS_DRAFT, body) for one in (packed, "self.w.copy()")
    )
    np.testing.assert_array_equal(weights_of(other), weights_of(plain))
    assert counted(other) == counted(plain)


@pytest.mark.long
def test_a_draft_without_tensors_does_not_import_pytorch(tmp_path):
    experiment = {"data": {"set": "digits"}, "model": [64, 10], "policy": {"name": rule(tmp_path, nested(0))}}
    experiment |= {"experiment": {"nodes": 3, "rounds": 1}, "topology": "ring"}
    experiment |= {"train": {"batch": 8, "local_steps": 1, "lr": 0.1}}
    program = f"import sys, gossamer as gs; gs.run({experiment}, show=False); assert 'torch' not in sys.modules"
    subprocess.run([sys.executable, "-c", program], cwd=tmp_path, check=True)
