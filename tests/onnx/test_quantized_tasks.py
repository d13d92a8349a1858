"""`--quantize` judges a model by its task, and `--precision auto` aims at that measure."""

from __future__ import annotations

import json
from pathlib import Path

import numpy as np
import onnx
import onnxruntime
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.codegen.program import compile_graph
from gossamer.codegen.quantization.calibration import Precision
from gossamer.codegen.quantization.calibration import Wanted as Quantizing
from gossamer.codegen.quantization.pins import Pin
from gossamer.codegen.quantization.quantize_file import quantize_on
from gossamer.codegen.quantization.samples import Samples
from gossamer.codegen.quantization.simulator import Simulator
from gossamer.codegen.quantization.states import find_states
from gossamer.codegen.quantization.tasks.boxes import find_boxes
from gossamer.codegen.quantization.tasks.decisions import Decisions
from gossamer.codegen.quantization.tasks.finding import find_tasks
from gossamer.codegen.quantization.tasks.task import Answers
from gossamer.codegen.quantization.tasks.values import Values
from tests.messages import mentions
from tests.onnx.nets import Net, converted
from tests.onnx.test_quantization_loss import dense, normal, sound, warnings_in
from tests.onnx.test_quantized_sequences import both, grid


def quantized(model, folder, precision="int8", pins=(), **samples):
    np.savez(folder / "data.npz", **samples)
    wanted = Quantizing(precision=Precision(precision), pins=tuple(map(Pin.parse, pins)))
    return quantize_on(converted(model), folder / "data.npz", "net.onnx", wanted)


def answers(exact, found):
    return Answers([exact], [found], np.arange(len(exact)))


def decided(before, after, truth=None):
    """Judge two classifiers whose best class leads by only a point."""
    exact, found = (0.2475 + 0.01 * np.eye(4)[classes][:, None] for classes in (before, after))
    return Decisions(0, np.asarray, None if truth is None else truth[:, None]).loss(answers(exact, found), "samples")


def test_a_lost_class_does_not_hide_behind_one_that_gains():
    truth = np.repeat([0, 1, 2, 3], [180, 180, 20, 20])
    loss = decided(np.where(truth == 2, 3, truth), np.where(truth == 3, 2, truth), truth)
    assert loss.figures["accuracy"] == loss.figures["float32_accuracy"] == 0.95
    assert mentions(loss.symptom, "class 3", "0 instead of 20")


def test_decisions_are_compared_without_labels():
    before = np.repeat([0, 1, 2, 3], [180, 180, 20, 20])
    assert mentions(decided(before, np.minimum(before, 2)).symptom, "class 3", "0 instead of 20")
    before = np.arange(400) % 4
    assert mentions(decided(before, np.concatenate([before[:100] ^ 1, before[100:]])).symptom, "25.0%")
    assert decided(before, np.concatenate([before[:20] ^ 1, before[20:]])).symptom is None


def test_a_model_that_only_guesses_casts_doubt_on_the_samples():
    truth = np.repeat([0, 1, 2, 3], [180, 180, 30, 10])
    constant = np.zeros(400, int)
    assert mentions(decided(constant, constant, truth).doubt, "45%", "as in training")
    weak = np.where(np.arange(400) % 3, (truth + 1) % 4, truth)
    assert decided(weak, weak, truth).doubt is None
    two_events = np.repeat([0, 1], [398, 2])
    assert decided(constant, constant, two_events).doubt is None


def doubted(chosen, truth, classes):
    scores = np.eye(classes)[chosen][:, None]
    return Decisions(0, np.asarray, truth[:, None]).loss(answers(scores, scores), "samples").doubt


@pytest.mark.parametrize(("classes", "shown", "percent"), [(10, 10, 40), (10, 2, 40), (10, 3, 35), (100, 100, 10)])
def test_a_weak_model_casts_no_doubt_on_its_samples(classes, shown, percent):
    truth = np.repeat(np.arange(shown), 100)
    turn = np.arange(len(truth))
    other = (truth + 1 + turn % (classes - 1)) % classes
    assert doubted(np.where(turn % 100 < percent, truth, other), truth, classes) is None
    assert mentions(doubted(turn % classes, truth, classes), "guessing")


def test_few_samples_cast_doubt_only_if_one_class_is_always_chosen():
    truth = np.repeat([0, 1], 20)
    assert doubted(np.arange(40) % 2, truth, 2) is None
    assert mentions(doubted(np.zeros(40, int), truth, 2), "guessing")


def test_classes_without_a_sample_are_named():
    two, four = np.arange(400) % 2, np.arange(400) % 4
    assert mentions(decided(two, two).gap, "classes 2, 3")
    assert mentions(decided(four, four, np.minimum(four, 2)).gap, "class 3")
    assert decided(two, two, four).gap is None


def classified(x):
    session = onnxruntime.InferenceSession(sound().model().SerializeToString())
    return np.array([session.run(None, {"x": one[None]})[0].argmax() for one in x])


def test_the_report_names_unscaled_samples_and_missing_classes(tmp_path):
    x = normal(400, 16)
    y = classified(x)
    _, verdict = quantized(sound().model(), tmp_path, x=x * 100 + 1000, y=y)
    assert mentions(verdict.warnings, "data.npz", "guessing")
    _, verdict = quantized(sound().model(), tmp_path, x=x[y != 2], y=y[y != 2])
    assert mentions(verdict.lines, "no sample shows class 2") and not verdict.warnings


def test_a_guessed_task_is_reported_as_a_guess():
    scores = np.eye(2)[:, None]
    assert Decisions(0, np.asarray, is_guess=True).loss(answers(scores, scores), "samples").text.startswith("if ")


def test_the_worst_channel_of_a_regression_counts():
    exact = np.resize([[100, 0.01], [-100, -0.01]], (200, 2))
    loss = Values(0, np.zeros((200, 1, 2))).loss(answers(exact, exact * [1, 3]), "samples")
    assert mentions(loss.symptom, "channel 1", "200%", "0.01 to 0.03")


@pytest.mark.parametrize(("difference", "is_harmless"), [(0.001, True), (0.1, False)])
def test_a_reconstruction_is_not_intact_without_its_small_values(difference, is_harmless):
    exact = np.tile([100, 0.01], (200, 1))
    task = Values(0, np.zeros((200, 2, 1)), is_reconstruction=True)
    assert task.loss(answers(exact, exact + difference), "samples").is_harmless is is_harmless


def weighing():
    """Return a linear model with its inputs and its exact results."""
    weights = np.float32([[1, -2, 0.7, 0.3]])
    x = normal(400, 4)
    return Net([1, 4]).then("Gemm", weights, transB=1).model(), x, x @ weights.T


@pytest.mark.long
def test_a_precise_regression_gets_a_warning_and_auto_repairs_it(tmp_path):
    model, x, y = weighing()
    y = y + 0.002 * normal(400, 1)
    _, verdict = quantized(model, tmp_path, x=x, y=y)
    assert verdict.snr_db > 30 and mentions(verdict.warnings, "mean error grows", "--precision auto")
    graph, verdict = quantized(model, tmp_path, "auto", x=x, y=y)
    exact, ours = (np.abs(values.reshape(-1, 1) - y).mean() for values in both(model, graph, x[:, None]))
    assert ours < 1.1 * exact and not verdict.warnings


@pytest.mark.long
def test_a_regression_with_noisy_labels_stays_int8(tmp_path):
    model, x, y = weighing()
    _, verdict = quantized(model, tmp_path, "auto", x=x, y=y + 0.3 * normal(400, 1))
    assert "-> int8" in verdict.lines[0] and not verdict.warnings


@pytest.mark.long
def test_advice_does_not_repeat_an_option(tmp_path):
    model, x, y = weighing()
    _, verdict = quantized(model, tmp_path, "auto", ["x=int8"], x=x, y=y + 0.002 * normal(400, 1))
    (warning,) = verdict.warnings
    assert "remove a --pin" in warning and "--precision" not in warning


def test_an_autoencoder_needs_no_labels(tmp_path):
    basis = np.linalg.qr(normal(16, 2))[0]
    x = normal(300, 2) @ basis.T + 0.0005 * normal(300, 16)
    model = Net([1, 16]).then("MatMul", basis).then("MatMul", basis.T).model()
    assert mentions(quantized(model, tmp_path, x=x)[1].warnings, "reconstruction grows")
    graph, verdict = quantized(model, tmp_path, "auto", x=x)
    exact, ours = (np.abs(values.reshape(x.shape) - x).mean() for values in both(model, graph, x[:, None]))
    assert ours < 1.1 * exact and not verdict.warnings


@pytest.mark.long
def test_a_low_ratio_is_harmless_if_the_error_stays(tmp_path):
    """The second result hardly varies, and the model misses its labels by far more than a step."""
    x = normal(300, 2)
    model = Net([1, 2]).then("MatMul", np.float32([[1, 0], [0, 0.002]])).model()
    _, verdict = quantized(model, tmp_path, x=x, y=x * [1, 0] + 0.2 * normal(300, 1, 2)[:, 0])
    assert verdict.snr_db < 3 and not verdict.warnings


@pytest.mark.long
def test_positions_in_pixels_are_not_taken_for_confident_logits(tmp_path):
    net = Net([1, 16])
    net.then("Gemm", 300 * net.weights(16, 16), transB=1).then("Relu").then("Gemm", net.weights(8, 16), transB=1)
    _, verdict = quantized(net.model(), tmp_path, x=normal(1000, 16))
    assert verdict.tasks[0]["changed_decisions"] > 0 and not verdict.warnings


@pytest.mark.parametrize(("count", "kinds"), [(7, [Decisions]), (64, [])], ids=["logits", "features"])
def test_which_linear_outputs_are_taken_for_logits(count, kinds):
    net = Net([1, 16])
    graph = compile_graph(converted(net.then("Gemm", 3 * net.weights(count, 16), transB=1).model())).graph
    samples = Samples.of([normal(100, 1, 16)])
    tasks = find_tasks(graph, samples, Simulator(graph).run(samples.take(samples.probing)))
    assert list(map(type, tasks.found)) == kinds


def test_labels_belong_to_the_output_that_follows_them():
    """A face detector returns a box before the probabilities of its two classes."""
    net = Net([1, 16])
    box = dense(net, 4, 16).last
    net.node("MatMul", "x", np.eye(16, 2, dtype=np.float32))
    graph = compile_graph(converted(net.model(box, net.then("Softmax").last))).graph
    x = normal(100, 1, 16)
    samples = Samples.of([x], x[:, 0, :2].argmax(1))
    (task,) = find_tasks(graph, samples, Simulator(graph).run(samples.take(samples.probing))).found
    assert task.outputs == (1,) and task.labels is not None


@pytest.mark.parametrize(("shift", "factor", "agreement"), [(0, 1, 1), (10, 1, 0.6), (0, 0.75, 0.75)])
def test_boxes_agree_by_their_overlap_and_their_scores(shift, factor, agreement):
    """Each picture has one box of 40 x 40 among 400 places. Moved by 10, it overlaps by 30 of 50."""
    exact = np.tile([100.0, 100, 40, 40, 0.01], (20, 1, 400, 1))
    exact[:, 0, 7, 4] = 0.8
    found = exact * [1, 1, 1, 1, factor] + [shift, 0, 0, 0, 0]
    task = find_boxes([exact], [exact[:1] < 1], [0])
    loss = task.loss(answers(exact, found), "samples")
    assert loss.figures["agreement"] == pytest.approx(agreement) and loss.figures["boxes"] == 20
    assert bool(loss.symptom) == (task.noise(answers(exact, found)) > 1) == (agreement < 1)


@pytest.mark.parametrize(
    ("y", "words"),
    [
        (np.zeros(39, int), ["y is 39", "40 samples"]),
        (np.zeros((40, 3)), ["y has 3", "1x4"]),
        (np.linspace(0, 1, 40), ["y has 1", "whole number"]),
        (np.array(["up", "down"] * 20), ["not numbers", "counted from 0"]),
    ],
)
def test_labels_that_do_not_fit(y, words, tmp_path):
    onnx.save(sound().model(), tmp_path / "net.onnx")
    with pytest.raises(gs.GossamerError) as refused:
        gs.export(tmp_path / "net.onnx", out=tmp_path / "out", quantize={"x": normal(40, 16), "y": y})
    assert mentions(str(refused.value), *words) and not (tmp_path / "out").exists()


@pytest.mark.long
def test_labels_in_another_unit_cannot_judge(tmp_path):
    model, x, y = weighing()
    assert mentions(quantized(model, tmp_path, x=x, y=y + 273)[1].warnings, "data.npz", "unit of the output")


@pytest.mark.long
@pytest.mark.parametrize("count", [40, 120])
def test_the_report_says_when_samples_are_too_few(count, tmp_path: Path, capsys):
    onnx.save(sound().model(), tmp_path / "net.onnx")
    labels = classified(normal(count, 16))
    np.savez(tmp_path / "data.npz", x=normal(count, 16), y=labels)
    command = ["codegen", str(tmp_path / "net.onnx"), "--quantize", str(tmp_path / "data.npz"), "-o", str(tmp_path)]
    assert main(command) == 0
    printed = capsys.readouterr()
    assert ("too few samples to evaluate" in printed.out) == (count == 40) and not warnings_in(printed.err)
    assert main([*command, "--json"]) == 0
    (task,) = json.loads(capsys.readouterr().out)["quantization"]["tasks"]
    assert task["kind"] == "classes" and task["changed_decisions"] < 0.2


def cell(results):
    """Return a recurrent cell whose first output is its state, and whose names do not say so."""
    net = Net([1, 3])
    before = net.input("second", [1, 4])
    state = net.node("Tanh", net.node("Add", dense(net, 4, 3).last, net.node("MatMul", before, net.weights(4, 4))))
    return net.model(state, dense(net, results, 4).last) if results else net.model(state)


@pytest.mark.parametrize("results", [0, 2, 4])
def test_a_state_may_be_the_first_output(results):
    assert find_states(converted(cell(results))) == ((1, 0),)


@pytest.mark.long
@pytest.mark.parametrize("results", [0, 4])
def test_a_state_that_is_the_first_output_shares_its_scale(results, tmp_path):
    graph, _ = quantized(cell(results), tmp_path, x=normal(60, 3) * 0.3)
    assert grid(graph.inputs[1]) == grid(graph.outputs[0])
