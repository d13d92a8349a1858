"""FedProto (Tan et al., AAAI 2022): nodes with different architectures share only each class's mean features."""

import torch
from torch import nn
from torch.nn import functional

import gossamer as gs
from gossamer.rules import Rules


def classifier(*body):
    return nn.ModuleDict({"body": nn.Sequential(*body), "head": nn.Linear(16, 10)})


def models():
    dense = classifier(nn.Linear(64, 32), nn.GELU(), nn.Linear(32, 16))
    conv = classifier(nn.Unflatten(1, (1, 8, 8)), nn.Conv2d(1, 4, 3), nn.GELU(), nn.Flatten(), nn.Linear(144, 16))
    return [dense, conv] * 4


class FedProto(Rules):
    means = None  # [classes, features], once the first messages have arrived

    def loss(self, model, x, y):
        features = model.body(x)
        pull = 0 if self.means is None else functional.mse_loss(features, self.means[y])
        return functional.cross_entropy(model.head(features), y) + 0.1 * pull

    def predict(self, model, x):  # the class with the nearest mean
        return model.head(model.body(x)) if self.means is None else -torch.cdist(model.body(x), self.means)

    def share(self):
        x, y = self.shard
        members = functional.one_hot(y, 10).float()
        self.own = members.T @ self.model.body(x).detach(), members.sum(0)
        self.pack(1.0, *self.own)
        self.send_all()

    def merge(self):
        sums, counts = map(sum, zip(self.own, *map(self.message, range(self.messages)), strict=True))
        self.means = sums / counts.clamp(min=1)[:, None]


EXPERIMENT = {"experiment": {"name": "fedproto", "nodes": 8, "rounds": 30}, "model": models, "policy": FedProto}
EXPERIMENT |= {"data": {"set": "digits", "partition": "dirichlet"}, "metrics": {"built_in": ["local_test"]}}
EXPERIMENT |= {"train": {"batch": 16, "local_steps": 10, "lr": 0.2}, "topology": "full"}

if __name__ == "__main__":
    print(gs.run(EXPERIMENT))
