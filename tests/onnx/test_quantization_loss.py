"""`--quantize` says when it loses accuracy: the samples that judge, the measure, the warning and the threshold."""

from __future__ import annotations

import json
import re
from pathlib import Path

import numpy as np
import onnx
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.codegen.ir import Array
from gossamer.codegen.program import compile_graph
from gossamer.codegen.quantization.fidelity import SOUND_DB, Reference
from gossamer.codegen.quantization.samples import Samples, doubts_about
from gossamer.codegen.quantization.tasks.decisions import Decisions
from gossamer.codegen.quantization.tasks.task import Answers
from gossamer.codegen.quantization.tasks.values import Values
from tests.messages import mentions
from tests.onnx.nets import Net, converted
from tests.outside import outside


def normal(*shape: int) -> Array:
    return np.random.default_rng(shape).normal(size=shape).astype(np.float32)


def dense(net: Net, outputs: int, inputs: int) -> Net:
    return net.then("Gemm", net.weights(outputs, inputs), transB=1)


def sound() -> Net:
    return dense(dense(Net([1, 16]), 32, 16).then("Relu"), 4, 32)


def ruined() -> Net:
    """Return a model whose abs2 spans orders of magnitude, all of which the logarithm behind it needs."""
    net = Net([1, 16])
    net.then("Gemm", net.weights(32, 16) * 4, transB=1).then("Exp").then("Abs").then("Add", 1e-9).then("Log")
    return dense(net, 4, 32)


def command(net: Net, folder: Path, x: Array, *options: str) -> int:
    onnx.save(net.model(), folder / "net.onnx")
    np.savez(folder / "data.npz", x=x)
    given = [str(folder / "net.onnx"), "--quantize", str(folder / "data.npz"), "-o", str(folder / "out")]
    return main(["codegen", *given, *options])


def warnings_in(text: str) -> list[str]:
    return [line for line in text.splitlines() if line.startswith("warning:")]


def test_the_order_of_the_samples_does_not_matter() -> None:
    x = normal(3000, 4) * np.linspace(0.1, 10, 3000, dtype=np.float32)[:, None]  # ever louder
    rising, shuffled = Samples.of([x]), Samples.of([np.random.default_rng(0).permutation(x)])
    for purpose in ("calibrating", "probing", "held_out"):
        one, other = (samples.take(getattr(samples, purpose))[0] for samples in (rising, shuffled))
        assert np.array_equal(one, other)
    for rows in (rising.calibrating, rising.held_out):
        assert len(rows) == 500 and np.histogram(rows, 5, (0, 3000))[0].min() > 75
    assert (x[rising.calibrating].min(), x[rising.calibrating].max()) == (x.min(), x.max())


def test_no_copy_of_a_held_out_sample_sets_a_range() -> None:
    x = np.tile(normal(40, 3), (3, 1))
    samples = Samples.of([x])
    assert (len(samples.calibrating), len(samples.held_out)) == (30, 10)
    assert not set(samples.calibrating % 40) & set(samples.held_out % 40)


@pytest.mark.long
def test_only_held_out_samples_judge_the_model(tmp_path: Path) -> None:
    """The model returns its input. The labels agree with it only for the samples that set the ranges."""
    x = normal(80, 2)
    x[np.arange(80), np.arange(80) % 2] += 20
    y = np.arange(80) % 2
    y[Samples.of([x]).held_out] ^= 1
    onnx.save(Net([1, 2]).then("Gemm", np.eye(2, dtype=np.float32)).model(), tmp_path / "net.onnx")
    np.savez(tmp_path / "data.npz", x=x, y=y)
    report = gs.export(tmp_path / "net.onnx", out=tmp_path / "out", quantize=tmp_path / "data.npz").report
    (line,) = [line for line in report.splitlines() if "20 held-out samples" in line]
    assert [float(share) for share in re.findall(r"([\d.]+) ?%", line)[:2]] == [0, 0]


@pytest.mark.parametrize(
    ("inputs", "words"),
    [
        ([normal(1, 4)], ["only one sample", "16"]),
        ([np.ones((50, 4), np.float32)], ["all samples are equal", "16"]),
        ([np.tile(normal(5, 4), (10, 1))], ["5 different samples", "too few", "16"]),
        ([normal(50, 4), np.zeros((50, 2), np.float32)], ["x1 is 0 in all samples"]),
    ],
)
def test_samples_that_cannot_set_ranges(inputs: list[Array], words: list[str]) -> None:
    (doubt,) = doubts_about(Samples.of(inputs), "data.npz")
    assert mentions(doubt, "data.npz", *words)


@pytest.mark.parametrize("value", [np.nan, -np.inf, 1e300])
def test_samples_that_float32_cannot_hold(value: float, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    x = normal(40, 16).astype(np.float64)
    x[[7, 30], 3] = value
    assert command(sound(), tmp_path, x) == 2
    assert mentions(capsys.readouterr().err, "data.npz", "NaN or infinity", "2 samples", "x[7]")
    assert not (tmp_path / "out").exists()


@pytest.mark.long
def test_equal_samples_confirm_no_threshold(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert command(sound(), tmp_path, np.zeros((20, 16)), "--precision", "int8", "--min-snr", "10") == 1
    said = capsys.readouterr().err
    assert mentions(warnings_in(said), "all samples are equal") and mentions(said, "--min-snr", "no sample")


def ratio(net: Net, exact: Array, errors: Array) -> tuple[float, str]:
    worst = Reference(compile_graph(converted(net.model())).graph, [exact]).compare([exact + errors]).worst
    return worst.snr_db, worst.channel


def test_the_signal_is_what_varies() -> None:
    signs = np.resize(np.float32([1, -1]), (1, 40)).T * np.ones(4)
    assert ratio(sound(), 1000 + signs, 0.1 * signs)[0] == pytest.approx(20, abs=0.01)


def test_a_channel_of_a_small_unit_is_not_hidden() -> None:
    snr_db, channel = ratio(sound(), normal(400, 4) * [300, 300, 0.1, 300], np.full((400, 4), 0.1))
    assert abs(snr_db) < 1 and channel == "channel 2"


@pytest.mark.parametrize(("quiet", "is_sound"), [(24, True), (63, False)])
def test_a_wide_output_may_have_quiet_channels_but_not_only_those(quiet: int, is_sound: bool) -> None:
    exact = normal(100, 64) * np.where(np.arange(64) < quiet, 0.01, 1)  # as the border of a reconstructed picture
    snr_db, _ = ratio(dense(Net([1, 64]), 64, 64), exact, np.full(exact.shape, 0.01))
    assert (snr_db > 30) if is_sound else (snr_db < 3)


@pytest.mark.parametrize(("last", "is_sound"), [("Identity", False), ("Relu", True)])
def test_many_results_may_have_several_units_but_features_have_one(last: str, is_sound: bool) -> None:
    exact = normal(100, 40) * np.where(np.arange(40) < 36, 100, 0.1)
    snr_db, _ = ratio(dense(Net([1, 8]), 40, 8).then(last), exact, np.full(exact.shape, 0.1))
    assert snr_db == pytest.approx(60 if is_sound else 0, abs=1.5)


def test_outliers_are_found_in_the_unit_of_their_channel() -> None:
    x = normal(200, 3) * np.float32([900, 4, 0.1]) + np.float32([101_000, 20, 3])
    assert not Samples.of([x]).outliers
    x[7, 1], x[30, 2] = 9999, -99
    (found,) = Samples.of([x]).outliers
    assert found.rows.tolist() == [7, 30] and found.are_apart
    assert not any(some.are_apart for some in Samples.of([np.exp(2 * normal(200, 24))]).outliers)


@pytest.mark.long
def test_an_outlier_does_not_pass_for_signal(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    x = normal(80, 16)
    x[7] *= 1000
    assert command(sound(), tmp_path, x, "--precision", "int8", "--min-snr", "6") == 1
    assert mentions(warnings_in(capsys.readouterr().err), "data.npz", "x[7]")
    done = gs.export(tmp_path / "net.onnx", out=tmp_path, quantize=x, precision="auto")
    assert "in int8" not in done.report and len(done.warnings) == 1 and "x[7]" in done.warnings[0]


@pytest.mark.long
def test_a_rare_loud_class_gets_no_warning(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    x = normal(200, 16)
    x[::40] += 20
    net = Net([1, 16]).then("Gemm", np.full((1, 16), 0.05, np.float32), np.float32([-6]), transB=1).then("Sigmoid")
    assert Samples.of([x]).outliers
    assert command(net, tmp_path, x) == 0 and capsys.readouterr().err == ""


@pytest.mark.long
def test_the_logarithm_of_a_rounded_0(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    net, x = dense(Net([1, 16]).then("Add", 1e-6).then("Log"), 4, 16), np.exp(2 * normal(80, 16))
    command(net, tmp_path, x, "--precision", "int8", "--check")
    printed = capsys.readouterr()
    assert mentions(warnings_in(printed.err), "log1", "infinite", "tflite-micro")
    assert "equal to tflite-micro" in printed.out or mentions(printed.out, "QUANTIZE", "undefined")  # by processor
    assert command(net, tmp_path, x, "--precision", "auto", "--check") == 0
    assert capsys.readouterr().err == ""


def test_the_sign_of_0_makes_no_other_sample() -> None:
    assert mentions(list(doubts_about(Samples.of([normal(50, 6) * 0]), "data.npz")), "all samples are equal")


@pytest.mark.long
def test_outputs_that_never_vary_confirm_no_threshold(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    net = dense(Net([1, 16]), 4, 16).then("Add", 3.0)
    assert command(net, tmp_path, normal(40, 16) * 1e-12, "--min-snr", "10") == 1
    assert mentions(warnings_in(capsys.readouterr().err), "the same for all samples")


def test_labels_that_are_not_numbers_are_left_out() -> None:
    labels, before = np.array([1, np.nan] * 10), np.zeros((20, 1))
    assert mentions(list(doubts_about(Samples.of([normal(20, 4)], labels), "data.npz")), "y contains NaN")
    answers = Answers([before], [before + 0.5], np.arange(20))
    assert "1 -> 0.5" in Values(0, labels.reshape(20, 1, 1)).loss(answers, "samples").text
    assert "nan" not in Values(0, np.full((20, 1, 1), np.nan)).loss(answers, "samples").text


@pytest.mark.long
def test_weights_that_are_not_packed(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert command(sound(), tmp_path, normal(40, 16), "--precision", "int16", "--weights", "2") == 0
    said = capsys.readouterr().out
    assert "changes nothing" in said and "2-bit" not in said


def test_a_missing_model_may_have_any_format(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["codegen", str(tmp_path / "gone.onnx"), "-o", str(tmp_path)]) == 2
    said = capsys.readouterr().err
    assert "no such file" in said and ".tflite" not in said


def test_probabilities_near_0_may_lose_their_last_bits_but_not_a_detection() -> None:
    net, exact = dense(Net([1, 8]), 4000, 8).then("Sigmoid"), np.full((20, 4000), 0.001)
    assert ratio(net, exact, -exact)[0] > 25
    exact[3, 17] = 0.9
    assert ratio(net, exact, -exact)[0] < SOUND_DB


@pytest.mark.parametrize(
    ("count", "lost", "gained", "is_serious"),
    [(200, 14, 1, True), (200, 14, 8, False), (12, 2, 0, False), (2000, 20, 0, False)],
)
def test_labels_show_a_loss_only_if_it_is_large_and_sure(count: int, lost: int, gained: int, is_serious: bool) -> None:
    before, after = np.tile([0.55, 0.45], (2, count, 1, 1))
    after[:lost] = before[count - gained :] = [0.45, 0.55]
    loss = Decisions(0, np.asarray, np.zeros((count, 1), int)).loss(Answers([before], [after], np.arange(count)), "")
    assert bool(loss.symptom) is is_serious


@pytest.mark.long
def test_a_chosen_precision_writes_a_ruined_model_with_a_warning(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert (
        command(
            ruined(), tmp_path, normal(80, 16), "--precision", "int8", "--json", "--plan", str(tmp_path / "plan.html")
        )
        == 0
    )
    printed = capsys.readouterr()
    (warning, infinite), result = warnings_in(printed.err), json.loads(printed.out)
    assert mentions(warning, "abs2", "--precision auto") and mentions(infinite, "log4", "infinite")
    assert result["warnings"] == [line.removeprefix("warning: ") for line in (warning, infinite)]
    found = result["quantization"]
    assert (found["lost_at"], found["held_out_samples"]) == ("abs2", 20) and found["snr_db"] < 3
    bars = dict(re.findall(r'class="box (?:lost|kept)"><title>(\w+): (\S+) dB', (tmp_path / "plan.html").read_text()))
    assert float(bars["x"]) > 35 and float(bars["gemm0"]) > 30 and float(bars["log4"]) < 3


def test_the_threshold(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert command(sound(), tmp_path, normal(80, 16), "--min-snr", "25") == 0
    assert capsys.readouterr().err == ""
    assert command(sound(), tmp_path, normal(80, 16), "--precision", "int8", "--min-snr", "60") == 1
    assert mentions(capsys.readouterr().err, "warning:", "error: --min-snr", "60 dB")
    with pytest.raises(gs.GossamerError, match=r"min_snr.*60 dB"):
        gs.export(
            tmp_path / "net.onnx", out=tmp_path / "out", quantize=tmp_path / "data.npz", precision="int8", min_snr=60
        )


@pytest.mark.parametrize(("value", "words"), [(20, "--quantize"), (-1, "0 to 100"), (np.nan, "0 to 100")])
def test_a_wrong_threshold(value: float, words: str, tmp_path: Path) -> None:
    onnx.save(sound().model(), tmp_path / "net.onnx")
    with pytest.raises(gs.GossamerError, match=words):
        gs.export(tmp_path / "net.onnx", out=tmp_path, min_snr=value)


@pytest.mark.long
def test_packed_weights_are_judged_too(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert command(sound(), tmp_path, normal(80, 16), "--weights", "1", "--min-snr", "20") == 1
    (warning,) = warnings_in(capsys.readouterr().err)
    assert "--weights" in warning and "--precision" not in warning


def test_labels_give_a_warning_where_the_ratio_does_not(tmp_path: Path) -> None:
    """The two classes differ by little, and share a large signal."""
    onnx.save(Net([1, 2]).then("Gemm", np.float32([[1, 0.002], [1, -0.002]]), transB=1).model(), tmp_path / "net.onnx")
    x = normal(400, 2)
    samples = {"x": x, "y": (x[:, 1] < 0).astype(int)}
    done = gs.export(tmp_path / "net.onnx", out=tmp_path, quantize=samples, precision="int8")
    assert done.snr_db is not None and done.snr_db > 30
    assert mentions(done.warnings, "accuracy 100.00% -> ", "--precision")


@pytest.mark.long
def test_samples_for_which_the_float_model_fails(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert command(dense(Net([1, 16]), 4, 16).then("Sqrt"), tmp_path, normal(40, 16)) == 0
    assert mentions(warnings_in(capsys.readouterr().err), "data.npz", "NaN", "sqrt1")


def test_scores_beside_coordinates_get_a_warning(tmp_path: Path) -> None:
    model, data = (outside(f"quantizer/inputs/boxes_and_scores.{suffix}") for suffix in ("onnx", "npz"))
    done = gs.export(model, out=tmp_path, quantize=data, precision="int8")
    assert mentions(done.warnings, "channels 4 to 5", "--precision auto") and "decisions" not in done.report
    assert done.snr_db is not None and done.snr_db < 0
