"""A small transformer learns activities from a smartwatch's six axes, and shares its weights by Gist.

The data set comes with sktime; `gossamer experiment data list` says how to install it.
"""

import torch
from torch import nn

import gossamer as gs


class Attention(nn.Module):
    """Cut ten seconds of readings into 20 patches, and classify them with one encoder layer."""

    def __init__(self):
        super().__init__()
        self.patches = nn.Linear(30, 16)
        self.positions = nn.Parameter(0.1 * torch.randn(20, 16))
        self.encoder = nn.TransformerEncoderLayer(16, 2, 32, dropout=0.0, activation="gelu", batch_first=True)
        self.head = nn.Linear(16, 4)

    def forward(self, x):
        tokens = self.patches(x.view(len(x), 20, 30)) + self.positions
        return self.head(self.encoder(tokens).mean(1))


EXPERIMENT = {
    "experiment": {"name": "attention", "nodes": 4, "rounds": 40},
    "data": {"set": "basic_motions"},
    "model": Attention,
    "train": {"batch": 8, "local_steps": 4, "lr": 0.1},
    "policy": "gist",
    "topology": "ring",
}

if __name__ == "__main__":
    print(gs.run(EXPERIMENT))
