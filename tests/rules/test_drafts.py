"""First drafts run unchanged in the simulator, and mean what they mean in Python.

The files in `drafts/` were written without regard to what can be translated. Never adapt them to the product.
"""

import re
import runpy
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

import gossamer as gs
from gossamer import rules
from gossamer.spec import rng
from gossamer.spec.constants import Stream
from tests.emu.conftest import chain  # noqa: F401
from tests.outside import LISTED, outside
from tests.rules import draft_oracle

DRAFTS = sorted(Path(__file__).with_name("drafts").glob("*.py"))
PULLING = "researcher/drafts/dac.py"  # The outside oracle has neither `ask` nor `validate`.
THEIR_DRAFTS = [name for name in LISTED if name.startswith("researcher/drafts/") and name != PULLING]
TRAPS = 20  # The lines of traps.txt, which its hash fixes.


def last_class(file: Path) -> str:
    return re.findall(r"^class (\w+)", file.read_text("utf-8"), re.MULTILINE)[-1]


@pytest.mark.long(after=1)
@pytest.mark.parametrize("engine", ["numpy", "native"])
@pytest.mark.parametrize("file", [*DRAFTS, PULLING], ids=lambda file: Path(file).stem)
def test_a_first_draft_agrees_with_plain_python(file, engine, tmp_path):
    file = outside(file) if file == PULLING else file
    if "scipy" in file.read_text("utf-8"):
        pytest.importorskip("scipy")
    name = last_class(file)
    wanted = draft_oracle.final_weights(file, name)
    run = gs.run(draft_oracle.tables(file, name, tmp_path), engine=engine, out=tmp_path / "run", show=False)
    np.testing.assert_allclose(run.weights(), wanted, rtol=0, atol=2e-5)


@pytest.fixture(scope="module")
def plain():
    """Return the outside oracle, whose nodes get the one-word `common_draw` of SPEC.md 14.3 for its seed."""
    oracle = SimpleNamespace(**runpy.run_path(str(outside("researcher/plain.py"))))
    oracle.Rules.common_draw = lambda self, key: int(rng.draws(1, Stream.COMMON_KEY, 0, 0, 4 * key + 2))

    def in_order_of_arrival(node, name, value):
        """Deliver as SPEC.md 7.6 says. The oracle sorts by id, and two traps pick a message by its position."""
        if name == "waiting":
            value = sorted(value, key=lambda message: (message[0] - node.round) % oracle.NODES)
        vars(node)[name] = value

    oracle.Rules.__setattr__ = in_order_of_arrival
    return oracle


def their_file(case, plain, folder: Path) -> Path:
    """Return a draft by its name, or a trap by its number."""
    if isinstance(case, str):
        return outside(case)
    lines = outside("researcher/traps.txt").read_text("utf-8").splitlines()
    traps = [line for line in lines if line and not line.startswith("#")]
    assert len(traps) == TRAPS
    file = folder / "trap.py"
    file.write_text(plain.TRAP + traps[case].replace(" | ", "\n        ") + "\n")
    return file


def is_translated(file: Path) -> bool:
    try:
        rules.load(f"{file}:{last_class(file)}")
    except rules.RulesError:
        return False
    return True


@pytest.mark.long
@pytest.mark.parametrize("case", [*THEIR_DRAFTS, *range(TRAPS)])
def test_outside_drafts_and_traps_agree_with_their_oracle(case, plain, tmp_path):
    file = their_file(case, plain, tmp_path)
    name = last_class(file)
    try:
        wanted = plain.by_python(file, name)
    except ZeroDivisionError:
        for engine in ("numpy", "native"):
            with pytest.raises(gs.GossamerError, match=rf"{file.name}\S*(:|, line )14"):
                plain.by_gossamer(file, name, engine=engine)
        return
    in_numpy, in_c = (plain.by_gossamer(file, name, engine=engine)[0] for engine in ("numpy", "native"))
    for found in (in_numpy, in_c):
        np.testing.assert_allclose(found, wanted, rtol=1e-4, atol=1e-5)
    if is_translated(file):
        # The weights of other places are computed by the simulator, and kept only if the nodes' CRCs confirm them.
        assert in_numpy.tobytes() == in_c.tobytes() == plain.by_gossamer(file, name, on="host")[0].tobytes()


@pytest.mark.long
@pytest.mark.usefixtures("chain")
def test_a_draft_with_negative_whole_numbers_has_the_same_bits_on_the_chip(plain):
    file = outside("researcher/drafts/equidyn.py")
    simulated, emulated = (plain.by_gossamer(file, last_class(file), on=place)[0] for place in ("sim", "emu"))
    assert simulated.tobytes() == emulated.tobytes()
    np.testing.assert_allclose(emulated, plain.by_python(file, last_class(file)), rtol=1e-4, atol=1e-5)
