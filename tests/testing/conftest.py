"""A project with a lamp, and the fixtures of the plugin."""

import shutil

import numpy as np
import pytest

from gossamer.pytest_plugin import _gossamer_bench, gossamer_fleet, gossamer_run  # noqa: F401
from tests.fleet.sensors import RATE_HZ, write_fleet
from tests.testing.projects import APP, EXAMPLES


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    """Board 0's trace teaches four shakes. Each trace has a shake of 1 s at 3 s, 9 s and so on."""
    folder = tmp_path_factory.mktemp("project")
    write_fleet(folder, 70, (0,), lessons=4).write_text(f'name = "lamp"{EXAMPLES}')
    (folder / "main").mkdir()
    shutil.copy(APP, folder / "main")
    values = np.random.default_rng(0).normal(0, 20, 12 * RATE_HZ)
    values[6 * RATE_HZ : 7 * RATE_HZ] += 3000 * np.sin(np.arange(RATE_HZ))
    rows = (f"{1000 * row // RATE_HZ},{value:.0f}\n" for row, value in enumerate(values))
    (folder / "shake-at-6s.csv").write_text("ms,z\n" + "".join(rows))
    return folder


@pytest.fixture
def start(gossamer_fleet, project):  # noqa: F811
    return lambda **options: gossamer_fleet(project / "fleet.toml", "here", **options)
