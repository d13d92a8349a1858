"""Nodes train a PyTorch module as PyTorch does, say where they do not, and give the weights back."""

import copy
import random

import numpy as np
import pytest

import gossamer as gs
from gossamer.api.models import take
from tests.api.torch_modules import Net, functional, one_channel, pretrained, residual, sequential, signal, time_first
from tests.messages import mentions

torch = pytest.importorskip("torch")
nn, F = torch.nn, torch.nn.functional
pytestmark = pytest.mark.long

SAMPLES, RATE, DECAY = 6, 0.05, 0.1


def trained(net, shape, folder, steps=1, **model):
    """Run steps of SGD on all samples of one node; return the run, the samples and their labels."""
    x, y = np.random.default_rng(1).normal(size=(SAMPLES, *shape)).astype(np.float32), np.arange(SAMPLES) % 3
    experiment = {
        "experiment": {"rounds": 1},
        "data": {"shards": [(x, y)], "test": (x, y), "validation": 0},
        "model": {"layers": net, **model},
        "train": {"batch": SAMPLES, "local_steps": steps, "lr": RATE, "weight_decay": DECAY},
        "policy": {"name": "local"},
        "topology": {"kind": "full"},
    }
    return gs.run(experiment, out=folder / "run", show=False), torch.from_numpy(x), torch.from_numpy(y)


def random_module(draw):
    def conv(stride=1):
        k = draw.randint(2, 4) if stride > 1 else draw.choice([1, 3])
        return nn.Conv2d(4, 4, k, stride, k // 2, groups=draw.choice([1, 2, 4]), bias=draw.random() < 0.5)

    def activation():
        return draw.choice([nn.ReLU(), nn.ReLU6(), nn.LeakyReLU(0.1), nn.Hardswish(), nn.Hardsigmoid(), nn.SiLU()])

    def unit():
        norm = draw.choice([nn.BatchNorm2d(4), nn.BatchNorm2d(4, 0.01, 0.3), nn.GroupNorm(2, 4, 1e-3)])
        nn.init.uniform_(norm.weight, 1, 4)  # to reach the flat ends of the activations
        return nn.Sequential(conv(), norm, activation())

    def gate():
        return nn.Sequential(nn.AdaptiveAvgPool2d(1), conv(), nn.Sigmoid())

    blocks = [
        unit,
        lambda: conv(2),
        lambda: nn.Sequential(nn.MaxPool2d(3, 2, 1), activation()),
        lambda: nn.Sequential(nn.AvgPool2d(2, 1, 1, count_include_pad=False), activation()),
        lambda: Net(lambda m, x: torch.relu(m.a(x) + m.b(x)), a=unit(), b=unit()),
        lambda: Net(lambda m, x: m.a(x) * m.b(x) + x, a=unit(), b=conv()),
        lambda: Net(lambda m, x: m.a(x) * m.b(x), a=gate(), b=unit()),
        lambda: Net(lambda m, x: x * m.a(x).expand_as(x), a=gate()),
        lambda: Net(lambda m, x: m.a(F.relu(x)) + (x + x), a=conv()),
    ]
    body = [make() for make in draw.choices(blocks, k=3)]
    return nn.Sequential(*body, nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(4, 3, bias=draw.random() < 0.5))


@pytest.mark.parametrize("seed", range(25))
def test_a_step_moves_weights_and_statistics_as_in_pytorch(seed, tmp_path):
    torch.manual_seed(seed)
    net = random_module(random.Random(seed))
    before, reference = copy.deepcopy(net.state_dict()), copy.deepcopy(net).double()
    run, x, y = trained(net, (4, 8, 6), tmp_path)
    assert not [warning for warning in run.warnings if warning.startswith("model")]
    assert all(torch.equal(before[name], tensor) for name, tensor in net.state_dict().items())
    F.cross_entropy(reference(x.double()), y).backward()
    torch.optim.SGD(reference.parameters(), RATE, weight_decay=DECAY).step()
    for name, tensor in run.load_into(net).state_dict().items():
        if tensor.is_floating_point():
            assert tensor.numpy() == pytest.approx(reference.state_dict()[name].numpy(), rel=3e-6, abs=3e-7), name


def with_frozen_stem():
    net = residual()
    net.stem.requires_grad_(False)
    return net


@pytest.mark.parametrize("mode", ["fold", "train"])
@pytest.mark.parametrize(
    ("make", "shape"),
    [
        (sequential, (2, 8, 6)),
        (functional, (96,)),
        (signal, (3, 21)),
        (time_first, (4, 4)),
        (one_channel, (9,)),
        (with_frozen_stem, (2, 7, 9)),
    ],
)
def test_another_copy_of_the_module_gets_the_nodes_answers(make, shape, mode, tmp_path):
    run, x, _ = trained(pretrained(make()), shape, tmp_path, 3, batch_norm=mode)
    assert not [warning for warning in run.warnings if "differ from" in warning]
    with torch.no_grad():
        found = run.load_into(make()).eval()(x).numpy()
    assert found == pytest.approx(run.predict(x, 0, outputs=True), rel=1e-3, abs=1e-4)


def perceptron(activation=nn.ReLU, width=5):
    torch.manual_seed(0)
    return nn.Sequential(nn.Linear(4, width), activation(), nn.Linear(width, 3))


def test_another_architecture_is_refused_and_stays_unchanged(tmp_path):
    run, _, _ = trained(perceptron(), (4,), tmp_path)
    for other in (perceptron(nn.Tanh), perceptron(width=6), perceptron()[:2], nn.Sequential(nn.Linear(9, 3))):
        before = other[0].weight.clone()
        with pytest.raises(gs.GossamerError, match="is not the run's model"):
            run.load_into(other)
        assert torch.equal(before, other[0].weight)


def test_a_computed_weight_cannot_be_returned(tmp_path):
    net = perceptron()
    nn.utils.spectral_norm(net[0]).eval()(torch.zeros(4))  # The call computes the weight.
    run, _, _ = trained(net, (4,), tmp_path)
    assert any("layer '0' is computed" in warning for warning in run.warnings)
    with pytest.raises(gs.GossamerError, match="layer '0'.*remove_spectral_norm"):
        run.load_into(net)


def prune(net):
    from torch.nn.utils import prune

    prune.l1_unstructured(net[0], "weight", 0.8)


@pytest.mark.parametrize(
    ("change", "said"),
    [
        (lambda net: net[0].register_forward_hook(lambda m, x, y: y + m.training), "in training, layer '0'"),
        (lambda net: net[0].weight.register_hook(torch.sign), "layer '0' gets another gradient"),
        (prune, "weight of layer '0'"),
        (lambda net: net[2].bias.requires_grad_(False), "bias of layer '2' learns on nodes only"),
        (lambda net: net[0].weight.requires_grad_(False), "bias of layer '0' learns in PyTorch only"),
        (lambda net: net.append(Net(lambda m, x: x + torch.randn_like(x) if m.training else x)), "randn_like"),
    ],
)
def test_what_nodes_do_differently_is_named(change, said):
    net = perceptron()
    assert not take(net, (4,), None, "classification").warnings
    change(net)
    (warning,) = take(net, (4,), None, "classification").warnings
    assert said in warning


@pytest.mark.parametrize(
    ("change", "said"),
    [
        (lambda net: net[2].register_forward_pre_hook(lambda _, x: 2 * x[0]), "layer '2' is the first"),
        (lambda net: net.append(Net(lambda m, x: x if m.training else x / 2)), "outputs differ"),
        (lambda net: net.insert(2, Net(lambda m, x: F.dropout(x, 0.5))), "dropout in evaluation"),
        (lambda net: nn.utils.spectral_norm(net[0]), "weight norms"),
    ],
)
def test_other_outputs_are_refused(change, said):
    net = perceptron()
    change(net)
    with pytest.raises(gs.GossamerError, match=f"other outputs than PyTorch.*{said}"):
        take(net, (4,), None, "classification")


@pytest.mark.parametrize("dtype", [torch.float32, torch.float64, torch.bfloat16])
def test_large_logits_and_other_precisions_are_not_refused(dtype):
    torch.manual_seed(0)
    hidden = [layer for _ in range(12) for layer in (nn.Linear(16, 16), nn.BatchNorm1d(16), nn.Dropout(0.3), nn.SiLU())]
    net = nn.Sequential(*hidden, nn.Linear(16, 3), nn.LogSoftmax(1))
    nn.init.normal_(net[-2].weight, std=1e4)
    assert len(take(net.to(dtype), (16,), None, "classification").steps) > 48


def test_dropout_that_only_training_calls_is_kept():
    net = Net(lambda m, x: m.b(F.dropout2d(x, 0.25) if m.training else x), b=nn.Conv2d(2, 3, 2)).eval()
    first = take(net, (2, 2, 2), None, "classification").layers()[0]
    assert (first["kind"], first["rate"], net.training) == ("channel_dropout", 0.25, False)


def test_only_an_optimizer_makes_a_normalization_pretrained():
    def imported(*mode):
        taken = take(net, (4,), None, "classification", *mode)
        return [layer["kind"] for layer in taken.layers()], " ".join(taken.warnings)

    net = nn.Sequential(nn.Linear(4, 3), nn.BatchNorm1d(3))
    net(torch.randn(5, 4)).sum().backward()
    assert imported() == (["dense", "batch_norm"], "")
    torch.optim.SGD(net.parameters(), 0.1).step()
    assert imported()[0] == ["dense"] and mentions(imported()[1], "'1'", "folded", '"train"')
    assert imported("fold") == (["dense"], "") and imported("train") == (["dense", "batch_norm"], "")
