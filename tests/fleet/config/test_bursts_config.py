"""The options of bursts: what switches them on, and which combinations are refused with a fix."""

from __future__ import annotations

import numpy as np
import pytest

from gossamer.errors import GossamerError
from gossamer.experiment import BLOCK_BYTES_WITH_WIFI
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.folder.changes import compare
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image import memory
from gossamer.fleet.image.bursts import burst_cautions
from gossamer.fleet.image.image import build_fleet_image, fleet_words
from gossamer.fleet.image.memory import board_sizes
from gossamer.spec.image import parse_image
from tests.fleet.sharing import LEARNERS
from tests.messages import mentions

BURSTS, MEANS = "model.bursts=true", "model.means=true"


@pytest.fixture
def load(tmp_path):
    (tmp_path / "fleet.toml").write_text(LEARNERS["network"])
    return lambda *overrides: load_fleet(tmp_path / "fleet.toml", overrides)


def image_of(fleet):
    return build_fleet_image(fleet, scaling=np.ones((2, fleet.own.front.features), np.float32))


def test_an_existing_file_gets_a_hint_but_neither_bursts_nor_means(load):
    assert load().bursts is None and mentions(burst_cautions(load(), 4), "hint", "bursts = true")
    assert not list(burst_cautions(load("model.bursts=false"), 4))
    assert image_of(load("model.bursts=false")) == image_of(load())
    assert not load("schedule.policy=adastair").bursts.has_means
    assert len({fleet_words(image_of(fleet))["model"] for fleet in (load(), load(BURSTS), load(MEANS))}) == 3


def test_hidden_layers_get_merge_momentum_where_it_fits(load):
    def momentum(hidden, *overrides):
        image = image_of(load(BURSTS, f"model.layers=[12, {hidden}, 4]", *overrides))
        return parse_image(image).config["merge_momentum"], board_sizes(image)[0]

    assert momentum(8)[0] == pytest.approx(0.4)
    assert momentum(8, "policy.merge_momentum=0")[0] == momentum(8, "policy.name=gist")[0] == 0
    assert load(BURSTS).rules.policy.merge_momentum == load(MEANS).rules.policy.merge_momentum == 0
    tight = next(
        hidden
        for hidden in range(100, 600, 10)
        if momentum(hidden, "policy.merge_momentum=0.4")[1] > BLOCK_BYTES_WITH_WIFI
    )
    assert momentum(tight)[0] == 0 and momentum(tight)[1] <= BLOCK_BYTES_WITH_WIFI


def image_of_rows(tmp_path, keep, classes="abcd", policy=""):
    text = f"[fleet]\nclasses = {list(classes)}\nfeatures = 200\nranges = [[0, 1]]\nkeep = {keep}\n[policy]\n{policy}"
    (tmp_path / "k.toml").write_text(f'name = "k"\n{text}')
    fleet = load_fleet(tmp_path / "k.toml")
    return fleet, build_fleet_image(fleet)


def test_momentum_returns_only_where_no_release_could_have_fitted_the_block(tmp_path):
    plain_bytes = {}
    for keep in range(40, 240, 10):
        has_momentum = parse_image(image_of_rows(tmp_path, keep)[1]).config["merge_momentum"] > 0
        size_bytes = board_sizes(image_of_rows(tmp_path, keep, policy="merge_momentum = 0")[1])[0]
        plain_bytes.setdefault(has_momentum, []).append(size_bytes)
    assert 209_000 < max(plain_bytes[False]) <= 212_000 < min(plain_bytes[True]) < 215_000


@pytest.mark.parametrize("momentum", [0, 0.4])
def test_a_class_that_comes_with_another_momentum_names_the_way_to_keep_the_weights(tmp_path, momentum):
    keep = 79 if momentum else 5
    stated = f"merge_momentum = {momentum}"
    before = FleetFolder.write(tmp_path, *image_of_rows(tmp_path, keep, policy=stated), 2)
    other = "" if momentum else "merge_momentum = 0.4"
    same_classes = compare(before, *image_of_rows(tmp_path, keep, policy=other))
    assert same_classes.keeps_weights and same_classes.keeps_samples and not same_classes.costs
    assert mentions(same_classes.notes, "no longer", stated) == bool(momentum)
    both = compare(before, *image_of_rows(tmp_path, keep, "abcde", other))
    assert not both.keeps_weights and mentions(both.notes, f"{stated} under [policy]")
    advised = compare(before, *image_of_rows(tmp_path, keep, "abcde", stated))
    assert advised.keeps_weights and not mentions(advised.notes, "momentum")


def test_stating_that_a_full_fleet_has_no_momentum_keeps_its_weights_beside_a_new_class(tmp_path):
    before = FleetFolder.write(tmp_path, *image_of_rows(tmp_path, 79), 2)
    assert compare(before, *image_of_rows(tmp_path, 79, "abcde", "merge_momentum = 0")).keeps_weights
    assert not compare(before, *image_of_rows(tmp_path, 79)).notes


def test_a_backbone_takes_the_room_of_the_momentum(tmp_path, monkeypatch):
    for arena_bytes, has_momentum in (0, True), (150_000, False):
        monkeypatch.setattr(memory, "check_backbone", lambda fleet, size_bytes=arena_bytes: (size_bytes, 0))
        (tmp_path / "fleet.toml").write_text(LEARNERS["network"])
        image = image_of(load_fleet(tmp_path / "fleet.toml", [BURSTS, "model.layers=[12, 40, 4]"]))
        assert bool(parse_image(image).config["merge_momentum"]) == has_momentum


def test_named_tables_have_the_defaults_of_an_experiment(load):
    rules = load("policy.name=gist", "schedule.policy=adastair").rules
    assert (rules.policy.segments, rules.policy.sends, rules.schedule.milestones) == (5, 7, (0.4, 0.65, 0.75))
    rules = load(BURSTS, "policy.segments=2").rules
    assert (rules.policy.name, rules.policy.segments, rules.schedule.policy) == ("gist", 2, "adastair")


@pytest.mark.parametrize(
    ("overrides", "words"),
    [
        ([MEANS, "model.layers=[12, 8, 4]"], ["model.means", "single dense layer", "bursts = true"]),
        ([MEANS, "model.bursts=false"], ["model.means", "remove bursts = false"]),
        ([MEANS, "train.lr=3"], ["train.lr", "below 2"]),
        ([BURSTS, "model.teachers=3"], ["model.teachers", "means = true"]),
        ([MEANS, "model.outlines=false"], ["model.outlines", "without means"]),
        (["model.burst_rounds=5"], ["model.burst_rounds", "bursts = true"]),
        ([BURSTS, "schedule.policy=plateau"], ["schedule.policy", "adaloss"]),
        (["model.bursts=false", "schedule.policy=cosine"], ["schedule.policy", "needs bursts"]),
        (["schedule.policy=adastar"], ["schedule.policy", "adastair"]),
        ([BURSTS, "schedule.milestones=[0.99]"], ["schedule.milestones", "model.burst_rounds"]),
        (["schedule.policy=adaloss", "model.burst_rounds=3"], ["schedule.patience", "model.burst_rounds"]),
        ([BURSTS, "link.mtu_bytes=100"], ["link.mtu_bytes", "raise it"]),
        ([BURSTS, "model.layers=[12, 3000, 4]", "policy.name=dpsgd", "policy.bits=32"], ["radio", "policy.bits"]),
    ],
)
def test_what_does_not_work_is_refused_with_a_fix(load, overrides, words):
    with pytest.raises(GossamerError) as raised:
        image_of(load(*overrides))
    assert mentions(str(raised.value), *words)


def test_a_slow_burst_gets_a_warning(load):
    assert not list(burst_cautions(load(BURSTS), 8))
    wide = "model.layers=[12, 1000, 4]"
    assert not list(burst_cautions(load(BURSTS, wide), 8))  # Only three of them send in a round.
    assert mentions(
        burst_cautions(load(BURSTS, wide, "fleet.links=[[0, 1], [0, 2], [0, 3]]"), 8), "minutes", "smaller model"
    )
    assert mentions(burst_cautions(load(BURSTS, wide, "policy.bits=32"), 8), "minutes", "smaller model")


@pytest.mark.long
@pytest.mark.parametrize("teachers", [1, 64])
def test_boards_accept_the_shortest_frames_that_the_loader_does(load, teachers):
    options = MEANS, f"model.teachers={teachers}"
    least = load(*options).bursts.frame_bytes(4)
    assert board_sizes(image_of(load(*options, f"link.mtu_bytes={least}")))[0] > 0
