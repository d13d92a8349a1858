"""A mistyped name gets a suggestion without regard to case, before any other advice."""

from __future__ import annotations

from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.models.files import meant
from gossamer.util.suggestions import allowed_names, did_you_mean, joined_advice, similar_names

EXAMPLE = str(Path(__file__).parents[2] / "examples" / "digits_gist.toml")


@pytest.mark.parametrize(
    ("name", "known", "expected"),
    [
        ("FEDAVG", ["dfedavgm", "fedavg"], ["fedavg"]),
        ("temprature", ["Humidity", "TEMPERATURE"], ["TEMPERATURE"]),
        ("Top-K", ["top-n", "topk"], ["topk"]),
        ("learning_rate", ["learning", "lr"], ["lr"]),
        ("acc_x", ["ax", "AccX"], ["AccX"]),
        ("length", ["l"], []),  # One word has no initials.
        ("non-IID", ["iid", "dirichlet"], []),
        ("noniid", ["iid", "dirichlet"], []),
        ("_", ["-"], []),
        ("banana", ["batch", "lr"], []),
    ],
)
def test_the_most_likely_name_is_found(name: str, known: list[str], expected: list[str]) -> None:
    assert similar_names(name, iter(known)) == expected


def test_several_names_are_ordered_and_not_repeated() -> None:
    known = ["conv_12", "dense", "conv_1", "conv_123"]
    assert similar_names("CONV_1", known, count=2) == ["conv_1", "conv_12"]
    assert similar_names("CONV_1", known, 0.99, count=2) == ["conv_1"]


def test_a_question_ends_its_sentence() -> None:
    assert did_you_mean(["a", "b"], "`") == "did you mean `a` or `b`?"
    assert joined_advice(did_you_mean(["a"]), "or remove it") == "did you mean 'a'? Or remove it"
    assert joined_advice("rename it", "or remove it") == "rename it; or remove it"
    assert joined_advice(did_you_mean([]), "remove it") == "remove it"
    assert allowed_names("ab", []) == "allowed a, b"
    assert allowed_names("ab", ["b"]) == "did you mean 'b'? Allowed: a, b"


@pytest.mark.parametrize(
    ("override", "beginning"),
    [
        ("policy.name=FedAvg", "is 'FedAvg'; did you mean 'fedavg'? Allowed: gist, "),
        ("policy.name=DPSGD", "is 'DPSGD'; did you mean 'dpsgd'? Allowed: gist, "),
        ("policy.name=D-PSGD", "is 'D-PSGD'; did you mean 'dpsgd'? Allowed: gist, "),
        ("policy.name=FedProx", "is 'FedProx'; did you mean 'fedprox'? Allowed: gist, "),
        ("schedule.policy=Cosine", "is 'Cosine'; did you mean 'cosine'? Allowed: constant, "),
        ("train.batch_size=8", "unknown key; did you mean 'batch'? Allowed: "),
        ("train.learning_rate=0.1", "unknown key; did you mean 'lr'? Allowed: "),
        ("experiment.learning_rate=0.1", "unknown key; did you mean 'train.lr'? Allowed: "),
        ("train.LR=0.1", "unknown key; did you mean 'lr'? Allowed: "),
        ("TRAIN.lr=0.1", "unknown section; did you mean 'train'? Allowed: "),
        ("data.set=DIGITS", "did you mean 'digits'?"),
    ],
)
def test_an_experiment_names_the_suggestion_first(
    override: str, beginning: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["experiment", "check", EXAMPLE, "--set", override]) == 2
    error = capsys.readouterr().err
    assert beginning in error
    assert "?;" not in error


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        (["fleet", "TRY"], "No such command 'TRY'; did you mean 'try'? See "),
        (["fleet", "xyzzy"], "No such command 'xyzzy'; see "),
        (["run", "--RESUME"], "No such option: --RESUME; did you mean --resume? See "),
        (["run", "--xyzzy"], "No such option: --xyzzy; see "),
        (["experiment", "methods", "DITTO"], "did you mean 'ditto'?"),
    ],
)
def test_the_command_line_suggests_names(
    arguments: list[str], expected: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(arguments) == 2
    assert expected in capsys.readouterr().err


def test_a_column_is_suggested_in_its_own_spelling() -> None:
    assert meant("LABEL", ["x", "Label"]) == "did you mean 'Label'?"
