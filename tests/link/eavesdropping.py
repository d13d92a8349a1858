"""Experiments whose samples, weights and secrets a listener would recognise, and the search for them."""

import pytest

from gossamer.spec.settings import Settings
from tests.link.encrypted import frame_of
from tests.link_fakes import KEY, small_job

ROUNDS = 2
KINDS = {
    "lockstep": {},
    "free": {"experiment": {"pace": "free"}},
    "private": {"train": {"dp_epsilon": 3.0}},
    "untagged": {"link": {"auth": False}},
}
each_kind = pytest.mark.parametrize("kind", KINDS)


def known_job(folder, kind, **sections):
    """Prepare a run whose steps are too small to change a weight, so that nodes send their first weights as floats."""
    tables = {"data": {"samples_per_node": 20, "test_max": 20}, "policy": {"bits": 32}, "train": {"lr": 1e-20}}
    for name, values in (*KINDS[kind].items(), *sections.items()):
        tables[name] = tables.get(name, {}) | values
    return small_job(folder, nodes=3, rounds=ROUNDS, **tables)


def exposed(job, traffic, key=KEY):
    """Return which kinds of private data some messages hold. Pieces of 16 bytes count, since frames cut rows."""
    settings = Settings.from_words(job.config)
    weights = settings.model.start(settings.seed, settings.init, job.given)[0]
    private = {
        "samples": [row.tobytes() for features, _ in job.shards for row in features],
        "weights": [weights.tobytes()],
        "secrets": [key, *map(job.secret_of, range(len(job.shards)))],
    }
    heard = b"".join(traffic)
    pieces = {
        kind: (one[at : at + 16] for one in all_ for at in range(0, len(one) - 15, 16))
        for kind, all_ in private.items()
    }
    return {kind for kind in private if any(len(set(piece)) > 4 and piece in heard for piece in pieces[kind])}


def sent_in(kind):
    """Return what `exposed` must find in such a run without encryption."""
    return {"samples", "weights", "secrets"} if kind == "private" else {"samples", "weights"}


def with_frames(heard):
    """Return those of the (topic, message) pairs that carry frames."""
    return [message for topic, message in heard if topic.endswith(("/in", "/out")) and len(message) > 16]


def assert_only_the_key_reveals(job, kind, heard, key=KEY):
    assert exposed(job, [message for _, message in heard], key) == set()
    assert exposed(job, [frame_of(message, key) for message in with_frames(heard)], key) == sent_in(kind)


def assert_no_nonce_repeats(heard):
    """A resent message has its nonce again, which reveals nothing."""
    messages = set(with_frames(heard))
    assert len({message[8:20] for message in messages}) == len(messages) > 0
