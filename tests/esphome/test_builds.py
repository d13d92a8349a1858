"""What the record of an ESPHome build says about the next one. This needs no ESPHome."""

import importlib
from dataclasses import replace

import pytest

from tests.esphome.test_image import fleet_of

Build = importlib.import_module("component._builds").Build

FORMAT_1 = """{
  "format": 1,
  "meaning": 4000000000,
  "classes": [
    "a",
    "b"
  ],
  "keep": 200,
  "flash_size": "8MB",
  "former_defaults": [
    "hold"
  ],
  "accepted": [
    7
  ]
}
"""
OLD = Build(4_000_000_000, ["a", "b"], 200, "8MB", ["hold"], [7])


def described(kind, **changes):
    fleet = replace(fleet_of(kind)[0], **changes)
    return Build.of(fleet.image(), fleet.fleet_file())


def test_a_record_of_format_1_opens():
    assert Build.loads(FORMAT_1) == OLD and OLD.dumps() == FORMAT_1


@pytest.mark.parametrize(
    ("changes", "losses"),
    [
        ({"classes": ["c", "b", "a"], "keep": 201}, []),
        ({"keep": 199}, ["up to 1 examples"]),
        ({"classes": ["b"], "keep": 150}, ["examples of 'a'", "up to 50 examples"]),
        ({"meaning": 1, "keep": 150}, ["all its examples, because its input"]),
        ({"flash_size": "16MB"}, ["flash_size was 8MB"]),
    ],
)
def test_losses(changes, losses):
    found = OLD.losses(replace(OLD, **changes))
    assert len(found) == len(losses) and all(part in loss for part, loss in zip(losses, found, strict=True))


def test_an_unknown_flash_size_is_no_loss():
    assert replace(OLD, flash_size=None).losses(OLD) == []


def test_only_accepted_losses_are_remembered():
    new = Build(1, ["a"], 6)
    assert OLD.followed_by(new, is_accepted=True) == replace(new, accepted=[7, 4_000_000_000])
    assert OLD.followed_by(new, is_accepted=False) == replace(new, accepted=[7])


@pytest.mark.parametrize(
    ("kind", "former"),
    [
        ("pictures", ["low_light", "check_view"]),
        ("low light", ["check_view"]),
        ("checked view", []),
        ("mel", ["backbone"]),
        ("anomaly", ["hold"]),
        ("drift", []),
        ("motion", []),
    ],
)
def test_the_former_defaults_are_recognized(kind, former):
    assert described(kind).former_defaults == former


def test_the_meaning_follows_the_front_end_and_the_learner_but_not_the_classes():
    usual = described("motion").meaning
    assert described("motion", classes=["x", "y", "z"], keep=9, hold_ms=5).meaning == usual
    assert described("motion", learn_normal_s=5).meaning != usual
    assert described("pictures").meaning != described("region").meaning
