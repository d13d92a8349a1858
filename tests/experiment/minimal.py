"""The smallest experiment file."""

from __future__ import annotations

MINIMAL = """\
[experiment]
name = "small"
seed = 7
nodes = 6
rounds = 30
[data]
set = "digits"
[model]
layers = [4, 3, 2]
[train]
batch = 8
local_steps = 2
lr = 0.5
[policy]
name = "dpsgd"
[topology]
kind = "ring"
"""
