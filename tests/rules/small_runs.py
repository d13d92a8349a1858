"""Write rule files, and run them on a few nodes with the iris table."""

from __future__ import annotations

import textwrap

import numpy as np
from sklearn.datasets import load_iris

import gossamer as gs

HEAD = "import numpy as np\nfrom gossamer.rules import Rules, below, f32, kept, option, scratch, u32\n\n"
SHARE = """
    def share(self):
        self.pack(1.0)
        self.send_all()
"""
ENGINES = ["native", "numpy"]


def rule(folder, text, name="Mine"):
    """Write a file whose text follows the usual imports, and return the name of its class."""
    (folder / "mine.py").write_text(HEAD + textwrap.dedent(text), "utf-8")
    return f"{folder / 'mine.py'}:{name}"


def draft(folder, body, above=""):
    """Write a class that shares its weights, and that its dict keeps from being translated."""
    own = "\n    def see_loss(self, loss):\n        self.losses = {self.round: loss}\n"
    members = textwrap.indent(textwrap.dedent(body), "    ")
    return rule(folder, f"{textwrap.dedent(above)}\nclass Mine(Rules):{SHARE}{own}{members}")


def tables(source, **sections):
    """Return an experiment of four nodes on a ring."""
    x, y = load_iris(return_X_y=True)
    found = {
        "experiment": {"nodes": 4, "rounds": 4, "eval_every": 4},
        "data": {"x": x.astype(np.float32), "y": y},
        "model": {"layers": [4, 5, 3]},
        "train": {"batch": 8, "local_steps": 2, "lr": 0.05},
        "topology": {"kind": "ring"},
        "policy": {"name": source},
    }
    return {name: {**found.get(name, {}), **sections.get(name, {})} for name in {*found, *sections}}


def simulate(source, out, engine="native", threads=None, **sections):
    return gs.run(tables(source, **sections), out=out, engine=engine, threads=threads, show=False)


def weights_of(run):
    return np.stack([run.weights(node) for node in range(run.nodes)])
