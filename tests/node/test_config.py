"""What gs_config_load takes and what it refuses, by name."""

from __future__ import annotations

import random
import struct

import pytest

from gossamer.experiment import load_experiment
from gossamer.native import FIRMWARE
from gossamer.preparing import prepare
from gossamer.spec.constants import CONFIG_WORDS, CORE_ERRORS, RULES_WORDS, Block, LrPolicy, PolicyKind, Task
from gossamer.spec.errors import MalformedError
from gossamer.spec.image import pack_block, parse_image
from tests.node.probe import image_of, library, reseal, words

NAMES = list(CONFIG_WORDS)
ALL_NAMES = [*CONFIG_WORDS, *RULES_WORDS]
CODES = {code: name for name, (code, _) in CORE_ERRORS.items()}
NAN, INF = float("nan"), float("inf")


def load(image: bytes) -> tuple[str, str | None]:
    """Return the error's name and the word it names."""
    ffi, lib = library()
    bad_word = ffi.new("uint32_t *")
    exact = ffi.new("uint8_t[]", list(image)) if image else ffi.NULL
    code = lib.probe_config(exact, len(image), bad_word)
    return CODES[code], ALL_NAMES[bad_word[0]] if code == CORE_ERRORS["CONFIG"][0] else None


def test_a_good_image_is_taken() -> None:
    assert load(image_of(words())) == ("OK", None)
    for policy in set(PolicyKind) - {PolicyKind.RULES}:
        assert load(image_of(words(policy=policy))) == ("OK", None), policy


def with_rules(**changes: int) -> bytes:
    """Return an image that has an author's rules."""
    own = dict.fromkeys(RULES_WORDS, 0) | {"rules_hash": 5, "rules_parts": 2, "rules_values": 3}
    return image_of(words(policy=PolicyKind.RULES) | own | changes)


def test_an_authors_rules_need_the_words_of_version_6() -> None:
    image = with_rules()
    assert image[4:6] == b"\x06\x00" and image_of(words())[4:6] == b"\x05\x00"
    assert load(image) == ("OK", None)
    assert load(image_of(words(policy=PolicyKind.RULES))) == ("CONFIG", "policy")
    assert load(image_of(words(lr_policy=LrPolicy.RULES))) == ("CONFIG", "lr_policy")


@pytest.mark.parametrize(
    ("word", "value"),
    [
        ("rules_policy_kept", 1 << 31),
        ("rules_schedule_scratch", 1 << 31),
        ("rules_indexed", 2),
        ("rules_asks", 2),
        ("rules_parts", 0),
        ("rules_parts", 65536),
        ("rules_values", 1 << 24),
        ("rules_hash", 0),
    ],
)
def test_a_wrong_word_about_rules_is_named(word: str, value: int) -> None:
    assert load(with_rules(**{word: value})) == ("CONFIG", word)


def test_words_of_other_policies_may_hold_anything() -> None:
    unused = {
        "sends": 0,
        "threshold": 99,
        "base": NAN,
        "score_ema": NAN,
        "pulls": 0,
        "ratio24": 1 << 30,
        "top": 1 << 30,
    }
    assert load(image_of(words(policy=PolicyKind.DPSGD, **unused))) == ("OK", None)


@pytest.mark.parametrize(
    ("changes", "word"),
    [
        ({"nodes": 0}, "nodes"),
        ({"nodes": 65535}, "nodes"),
        ({"rounds": 0}, "rounds"),
        ({"layers": 0}, "layers"),
        ({"layers": 33}, "layers"),
        ({"input_channels": 0}, "input_channels"),
        ({"input_width": 65536}, "input_width"),
        ({"input_height": 1024, "input_width": 1025, "input_channels": 1}, "input_height"),
        ({"layer0_outputs": 0}, "layer0_outputs"),
        ({"layer1_outputs": 65536}, "layer1_outputs"),
        ({"layer2_outputs": 257}, "layers"),
        ({"layer0_outputs": 65535, "layer1_outputs": 65535}, "layers"),
        ({"layer1_kind": 19}, "layer1_kind"),
        ({"optimizer": 2}, "optimizer"),
        ({"init": 3}, "init"),
        ({"batch": 0}, "batch"),
        ({"batch": 65536}, "batch"),
        ({"local_steps": 0}, "local_steps"),
        ({"lr": NAN}, "lr"),
        ({"lr": -0.5}, "lr"),
        ({"momentum": INF}, "momentum"),
        ({"weight_decay": -1.0}, "weight_decay"),
        ({"val_permille": 1000}, "val_permille"),
        ({"val_permille": 65536}, "val_permille"),
        ({"val_permille": 65536 + 65535}, "val_permille"),
        ({"eval_every": 0}, "eval_every"),
        ({"lr_policy": 5}, "lr_policy"),
        ({"stair_count": 9}, "stair_count"),
        ({"lr_policy": 1, "stair_factor": 0.5}, "stair_factor"),
        ({"loss_count": 9}, "loss_count"),
        ({"lr_policy": 2, "loss_factor": 0.0}, "loss_factor"),
        ({"loss_reference": 3}, "loss_reference"),
        ({"policy": 9}, "policy"),
        ({"policy": 8, "top": 0}, "top"),
        ({"own_weight": NAN}, "own_weight"),
        ({"own_weight": -1.0}, "own_weight"),
        ({"gamma": -1.0}, "gamma"),
        ({"bits": 3}, "bits"),
        ({"bits": 64}, "bits"),
        ({"error_feedback": 2}, "error_feedback"),
        ({"policy": PolicyKind.TOPK, "error_feedback": 1}, "error_feedback"),
        ({"segments": 0}, "segments"),
        ({"sends": 0}, "sends"),
        ({"threshold": 0}, "threshold"),
        ({"threshold": 9, "fifo": 8}, "threshold"),
        ({"policy": PolicyKind.DPSGD, "fifo": 0}, "fifo"),
        ({"unit": 5}, "unit"),
        ({"score": 12}, "score"),
        ({"head": 1.0}, "head"),
        ({"head": -0.5}, "head"),
        ({"head": 0.5, "segments": 1}, "segments"),
        ({"merge_momentum": 1.0}, "merge_momentum"),
        ({"merge_momentum": NAN}, "merge_momentum"),
        ({"reduce": 2}, "reduce"),
        ({"base": 0.5}, "base"),
        ({"spread": 4}, "spread"),
        ({"success": 3}, "success"),
        ({"success_base": NAN}, "success_base"),
        ({"policy": PolicyKind.SEGMENTED_GOSSIP, "pulls": 0}, "pulls"),
        ({"policy": PolicyKind.GOSSIPFL, "ratio24": (1 << 24) + 1}, "ratio24"),
        ({"policy": PolicyKind.EPIDEMIC, "fanout": 0}, "fanout"),
        ({"policy": PolicyKind.TOPK, "top": 0}, "top"),
        ({"policy": PolicyKind.TOPK, "top": 6 * 5 + 5 + 5 * 4 + 4 + 4 * 3 + 3 + 1}, "top"),
        ({"max_norm": NAN}, "max_norm"),
        ({"mtu": 63}, "mtu"),
        ({"mtu": 65536}, "mtu"),
        ({"reassembly": 0}, "reassembly"),
        ({"reassembly": 65536}, "reassembly"),
        ({"auth": 2}, "auth"),
        ({"shard_max": 1}, "shard_max"),
        ({"shard_max": 65536}, "shard_max"),
        ({"peers_max": 65535}, "peers_max"),
        ({"feature_scale": INF}, "feature_scale"),
        ({"feature_offset": NAN}, "feature_offset"),
    ],
)
def test_a_word_out_of_range_is_named(changes: dict[str, float], word: str) -> None:
    image = bytearray(image_of(words()))
    for name, value in changes.items():
        kind = {"u": "<I", "f": "<f"}[CONFIG_WORDS[name]]
        struct.pack_into(kind, image, 16 + 4 * NAMES.index(name), value)
    assert load(reseal(bytes(image))) == ("CONFIG", word)


def test_of_two_bad_words_the_first_is_named() -> None:
    for first, second in (("lr", "mtu"), ("layers", "lr"), ("batch", "base"), ("max_norm", "reassembly")):
        image = bytearray(image_of(words()))
        for name in (first, second):
            struct.pack_into("<I", image, 16 + 4 * NAMES.index(name), 0xFFFFFFFF)  # too great, or NaN
        assert load(reseal(bytes(image))) == ("CONFIG", first)


@pytest.mark.long
def test_every_truncation_is_refused() -> None:
    image = image_of(words())
    for length in range(len(image)):
        assert load(image[:length])[0] in ("IMAGE_MAGIC", "IMAGE_LENGTH"), length
        assert load(image[:8] + struct.pack("<I", length) + image[12:length])[0] != "OK", length
    assert load(image + b"\0")[0] == "IMAGE_LENGTH"


@pytest.mark.long
def test_every_flipped_bit_is_refused() -> None:
    image = image_of(words())
    for bit in range(8 * len(image)):
        damaged = bytearray(image)
        damaged[bit // 8] ^= 1 << bit % 8
        expected = ("IMAGE_MAGIC", "SPEC_VERSION", "WIRE_VERSION", "IMAGE_LENGTH", "IMAGE_CRC")[
            sum(bit >= 8 * at for at in (4, 6, 8, 12))
        ]
        assert load(bytes(damaged)) == (expected, None), bit


def test_a_size_that_does_not_fit_is_refused() -> None:
    """Words that ask for other test samples than there are: the CRC is right, the length is not."""
    for word, value in (("test_count", 8), ("test_count", 1 << 24), ("input_channels", 7), ("feature_type", 1)):
        image = bytearray(image_of(words()))
        struct.pack_into("<I", image, 16 + 4 * NAMES.index(word), value)
        assert load(reseal(bytes(image)))[0] == "IMAGE_LENGTH"


FLEET = b"GFLT\x0c\0\0\0abcd"


def own_start(node: int, weights: bytes) -> bytes:
    return pack_block(Block.OWN_START, struct.pack("<II", node, 0x12345678) + weights)


@pytest.mark.parametrize(
    ("chain", "error", "said"),
    [
        (FLEET, "OK", None),
        (b"GFLT\x08\0\0\0", "OK", None),
        (b"NEWS\x08\0\0\0", "IMAGE_BLOCK", "unknown block b'NEWS'"),
        (FLEET + b"NEWS\x0c\0\0\0abcd", "IMAGE_BLOCK", "unknown block b'NEWS'"),
        (FLEET + FLEET, "IMAGE_BLOCK", "FLEET twice"),
        (FLEET + b"GTSK\x0c\0\0\0\0\0\0\0", "OK", None),
        (b"GTSK\x0c\0\0\0\0\1\0\0" + FLEET, "IMAGE_BLOCK", "unknown task"),
        (b"GTSK\x08\0\0\0", "IMAGE_BLOCK", "unknown task"),
        (FLEET + pack_block(Block.STARTS, bytes(4 * 4 * 74)), "OK", None),  # 4 nodes of 74 parameters
        (pack_block(Block.STARTS, bytes(3 * 4 * 74)), "IMAGE_BLOCK", "finite weights for every node"),
        (pack_block(Block.STARTS, b"\xff" * (4 * 4 * 74)), "IMAGE_BLOCK", "finite weights for every node"),
        (FLEET + own_start(3, bytes(4 * 74)), "OK", None),
        (own_start(4, bytes(4 * 74)), "IMAGE_BLOCK", "OWN_START"),
        (own_start(3, bytes(4 * 73)), "IMAGE_BLOCK", "OWN_START"),
        (own_start(3, b"\xff" * (4 * 74)), "IMAGE_BLOCK", "OWN_START"),
        (b"GOWN\x0c\0\0\0\0\0\0\0", "IMAGE_BLOCK", "OWN_START"),
        (own_start(3, bytes(4 * 74)) + pack_block(Block.STARTS, bytes(4 * 4 * 74)), "IMAGE_BLOCK", "OWN_START"),
        (FLEET + bytes(4), "IMAGE_LENGTH", "does not hold"),
        (b"GFLT\0\0\0\0", "IMAGE_LENGTH", "does not hold"),
        (b"GFLT\x09\0\0\0a", "IMAGE_LENGTH", "does not hold"),
        (b"GFLT\x10\0\0\0abcd", "IMAGE_LENGTH", "does not hold"),
        (b"GFLT\xfc\xff\xff\xff", "IMAGE_LENGTH", "does not hold"),
        (b"", "IMAGE_LENGTH", "does not hold"),  # padding alone
    ],
    ids=lambda value: f"{len(value)} bytes" if isinstance(value, bytes) else None,
)
def test_both_readers_judge_a_chain_of_blocks_alike(chain: bytes, error: str, said: str | None) -> None:
    plain = image_of(words())
    assert len(plain) % 4
    image = plain + bytes(-len(plain) % 4) + chain
    image = reseal(image[:8] + struct.pack("<I", len(image)) + image[12:])
    assert load(image) == (error, None)
    if said is None:
        blocks = parse_image(image).blocks
        assert blocks[Block.FLEET] == chain[8:12]
        assert b"".join(pack_block(tag, contents) for tag, contents in blocks.items()) == chain
    else:
        with pytest.raises(MalformedError, match=said):
            parse_image(image)


def test_a_test_label_beyond_the_classes_is_refused() -> None:
    image = bytearray(image_of(words()))
    image[16 + 4 * len(NAMES) + 2] = 3
    assert load(reseal(bytes(image)))[0] != "OK"


@pytest.mark.long
def test_random_words_never_crash() -> None:
    draw = random.Random(1)
    good = image_of(words())
    seen = set()
    for _ in range(4000):
        image = bytearray(good)
        for _ in range(draw.choice([1, 1, 2, 5])):
            word = draw.randrange(len(NAMES))
            value = draw.choice([0, 1, 2, 255, 65535, 65536, 1 << 24, 1 << 31, 0xFFFFFFFF, draw.getrandbits(32)])
            struct.pack_into("<I", image, 16 + 4 * word, value)
        name, word_name = load(reseal(bytes(image)))
        assert (name == "CONFIG") == (word_name is not None)
        seen.add(name)
        if name == "OK":
            assert memory(reseal(bytes(image)))[0] > 0
    assert seen >= {"OK", "CONFIG", "IMAGE_LENGTH"}


def memory(image: bytes, *flags: str) -> tuple[int, int, int]:
    """Return the bytes of the arena, of the node, and of the arena's parts added up."""
    ffi, lib = library(*flags)
    sizes = ffi.new("size_t[3]")
    lib.probe_memory(image, len(image), sizes, sizes + 1, sizes + 2)
    return sizes[0], sizes[1], sizes[2]


def test_the_parts_add_up() -> None:
    for policy in set(PolicyKind) - {PolicyKind.RULES}:
        arena, _, parts = memory(
            image_of(
                words(policy=policy, error_feedback=policy not in (PolicyKind.TOPK, PolicyKind.CHOCO), momentum=0.5)
            )
        )
        assert arena == parts > 0


@pytest.mark.long
def test_the_digits_node_fits_64_kib() -> None:
    """The main job, as a processor without vectors runs it."""
    job = prepare(load_experiment(FIRMWARE.parent / "examples" / "digits_gist.toml"))
    arena, node, _ = memory(job.image, "-O0", "-U__SSE2__", "-U__AVX__", "-U__AVX512F__", "-U__ARM_NEON")
    assert 0 < arena + node <= 64 * 1024


def task_image(task: Task, constants: int, targets: bytes | None) -> bytes:
    """Return an image of a model with 3 outputs and 2 test samples, with the blocks of a task."""
    blocks = pack_block(Block.TASK, struct.pack(f"<I{constants}f", task, *[1.0] * constants))
    blocks += b"" if targets is None else pack_block(Block.TARGETS, targets)
    plain = image_of(words(test_count=2))
    image = plain + bytes(-len(plain) % 4) + blocks
    return reseal(image[:8] + struct.pack("<I", len(image)) + image[12:])


@pytest.mark.parametrize(
    ("task", "constants", "targets", "error"),
    [
        (Task.REGRESSION, 7, bytes(24), "OK"),
        (Task.REGRESSION, 6, bytes(24), "IMAGE_BLOCK"),
        (Task.REGRESSION, 7, bytes(20), "IMAGE_BLOCK"),
        (Task.REGRESSION, 7, None, "IMAGE_BLOCK"),
        (Task.REGRESSION, 7, bytes(20) + struct.pack("<f", NAN), "SHARD"),
        (Task.MULTI_LABEL, 1, bytes([1, 0, 1, 0, 1, 1, 0, 0]), "OK"),
        (Task.MULTI_LABEL, 1, bytes([1, 0, 1, 0, 1, 2, 0, 0]), "SHARD"),
        (Task.MULTI_LABEL, 0, bytes(8), "IMAGE_BLOCK"),
        (Task.AUTOENCODER, 0, b"", "IMAGE_BLOCK"),  # it has more inputs than outputs
        (Task.CLASSIFICATION, 0, bytes(4), "IMAGE_BLOCK"),
    ],
)
def test_the_blocks_of_a_task_must_suit_the_model(
    task: Task, constants: int, targets: bytes | None, error: str
) -> None:
    assert load(task_image(task, constants, targets)) == (error, None)
