"""The page of who holds what: its numbers and its picture are those of the shards."""

from __future__ import annotations

import re
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.experiment import load_experiment
from gossamer.report import holdings_page
from gossamer.report.holdings import skew
from tests.messages import mentions
from tests.ui.browser import look, needs_browser

EXAMPLE = Path(__file__).parents[2] / "examples" / "digits_gist.toml"


def test_skew() -> None:
    assert skew(np.array([[5, 5], [1, 1]])) == 0
    assert skew(np.array([[4, 0], [0, 4]])) == 0.5
    # Shares of all are 3/4 and 1/4; of the nodes 1, 0 and 1/2, 1/2: off by 1/4 each.
    assert skew(np.array([[4, 0], [2, 2]])) == 0.25


def test_cells_are_where_samples_are() -> None:
    counts = np.array([[16, 0, 1], [0, 4, 0]])
    page = holdings_page(load_experiment(EXAMPLE), counts, 7, [1])
    shades = dict(re.findall(r'<path class="cells c0" opacity="([\d.]+)" d="([^"]+)"', page))
    across, down = (1060 - 104) / 2, 26
    # Of 16, 4 and 1 the square roots are 4, 2 and 1 fourths of the greatest.
    assert {shade: re.findall(r"M([\d.]+) ([\d.]+)h", path) for shade, path in shades.items()} == {
        "1": [("104.0", "6.0")],
        "0.5": [(f"{104 + across:.1f}", f"{6 + down:.1f}")],
        "0.25": [("104.0", f"{6 + 2 * down:.1f}")],
    }
    assert "given some from the largest shards: 1<" in page
    assert "<td>0</td><td class=n>17</td><td class=n>2</td><td class=n>16</td>" in page


def test_classes_have_their_names() -> None:
    counts = np.array([[16, 3], [9, 4]])
    page = holdings_page(load_experiment(EXAMPLE), counts, 7, [], ("cat & dog", "a very long name of a class"))
    assert ">cat &amp; dog</text>" in page and ">a very long n…</text>" in page
    assert '<th class="n">cat &amp; dog</th><th class="n">a very long name of a class</th>' in page


def test_thousands_of_nodes_make_a_small_page() -> None:
    counts = np.random.default_rng(1).integers(0, 3, (5000, 10))
    page = holdings_page(load_experiment(EXAMPLE), counts, 1, [])
    assert len(page) < 2_000_000 and "and 4,800 more nodes" in page


def test_show_writes_the_page(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    out = tmp_path / "page.html"
    assert main(["experiment", "data", "show", str(EXAMPLE), "--set", "data.partition=labels", "-o", str(out)]) == 0
    told = capsys.readouterr().out
    assert mentions(told, "1,438 samples", "10 classes", "16 nodes", "359")
    assert "of 2 to 2 classes" in told and f"picture: {out}" in told
    assert "partition labels, 2 per node" in out.read_text("utf-8")


def test_short_nodes_are_named(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    options = ["experiment", "data", "show", str(EXAMPLE), "-o", str(tmp_path / "x.html"), "--set", "data.alpha=0.01"]
    assert main(options) == 0
    named = re.search(r"warning: data.partition: left nodes ([\d, -]+) with fewer than 2", capsys.readouterr().err)
    assert named is not None
    assert main([*options, "--set", "data.fill=false"]) == 2
    refused = capsys.readouterr().err
    assert "toml:11: data.partition: 'dirichlet' leaves nodes" in refused and "set fill = true" in refused


@pytest.mark.long
@needs_browser
def test_the_page_in_a_browser(tmp_path: Path) -> None:
    path = tmp_path / "page.html"
    counts = np.random.default_rng(1).integers(0, 30, (16, 10))
    path.write_text(holdings_page(load_experiment(EXAMPLE), counts, 359, []), "utf-8")
    page = look(path, 1200, "return [...document.querySelectorAll('.cells, .bars')].map(x => x.getBBox().height);")
    assert page["failures"] == [] and page["requests"] == [] and page["overflow"] <= 0
    assert len(page["seen"]) > 5 and min(page["seen"]) > 0
    assert look(path, 375, "return 0;", dark=True)["overflow"] <= 0
