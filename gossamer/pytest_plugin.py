"""Gossamer's pytest plug-in (docs/start/ci.md).

pytest loads it wherever Gossamer is installed, so the rest is imported only when a fixture is used.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import pytest

if TYPE_CHECKING:
    from gossamer.record import Run
    from gossamer.testing import RunningFleet
    from gossamer.testing.bench import Bench

_NOT_EVIDENCE: Final = "not evidence"


def pytest_addhooks(pluginmanager: pytest.PytestPluginManager) -> None:
    """Withdraw Gossamer from the packages whose assertions pytest rewrites, for which it has no public way.

    pytest marks every top-level package of a plug-in's distribution. That would compile hundreds of modules again in
    each new environment.
    """
    marked: set[str] = getattr(getattr(pluginmanager, "rewrite_hook", None), "_must_rewrite", set())
    marked.discard("gossamer")


def pytest_addoption(parser: pytest.Parser) -> None:
    """Declare where the fixtures run."""
    group = parser.getgroup("gossamer")
    group.addoption(
        "--gossamer-fleet-on",
        choices=("here", "emu", "chip", "hil"),
        default="here",
        help="Where gossamer_fleet runs its boards, unless the test says so (default: here).",
    )
    group.addoption(
        "--gossamer-ports",
        type=lambda text: [port.strip() for port in text.split(",") if port.strip()],
        default=[],
        metavar="PORT,PORT",
        help="The boards that gossamer_fleet uses on hil, from board 0. Each test erases what they have learned.",
    )
    group.addoption("--gossamer-board", metavar="KIND", help="Their kind, if fleet.board leaves it in doubt.")
    group.addoption(
        "--gossamer-overwrite",
        action="store_true",
        help="Erase them even if they hold a fleet's lessons, belong to another fleet, or hold other firmware.",
    )
    group.addoption(
        "--gossamer-run-on",
        choices=("sim", "host", "emu", "docker", "hil"),
        default="sim",
        help="Where gossamer_run runs its nodes, unless the test says so (default: sim).",
    )


def pytest_configure(config: pytest.Config) -> None:
    """Refuse what would go wrong in every test on boards."""
    ports = config.getoption("gossamer_ports")
    if ports and config.getoption("numprocesses", None):
        raise pytest.UsageError("tests cannot share the boards of --gossamer-ports; leave out -n")
    # pytest chooses its root folder before it knows this option, and takes a separate value for the path of a test.
    if len(ports) == 1 and ports[0] in config.invocation_params.args and config.rootpath in Path(ports[0]).parents:
        raise pytest.UsageError(f"pytest takes the port for a test's file; write --gossamer-ports={ports[0]}")


def pytest_terminal_summary(terminalreporter: Any) -> None:
    """List the tests that passed without showing that a real board would."""
    tests_by_reason: dict[str, list[str]] = {}
    for report in terminalreporter.stats.get("passed", ()):
        for key, reason in report.user_properties:
            if key == _NOT_EVIDENCE:
                tests_by_reason.setdefault(reason, []).append(report.nodeid)
    if tests_by_reason:
        terminalreporter.section(_NOT_EVIDENCE, yellow=True)
    for reason, tests in tests_by_reason.items():
        terminalreporter.line("\n  ".join([reason, *tests]))


@pytest.fixture
def _gossamer_bench(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Bench]:
    from gossamer.testing.bench import Bench

    bench = Bench(request.node, tmp_path_factory.mktemp("gossamer"), _NOT_EVIDENCE)
    request.config.pluginmanager.register(bench)
    yield bench
    request.config.pluginmanager.unregister(bench)
    bench.close()


@pytest.fixture
def gossamer_fleet(_gossamer_bench: Bench) -> Callable[..., RunningFleet]:
    """Start a fleet: `gossamer_fleet(file, on=None, *, set=None, app=None, traces=None, boards=None)`.

    It returns a `gossamer.RunningFleet`, with one board per trace, or with `boards` that sense what the test plays.
    """
    return _gossamer_bench.fleet


@pytest.fixture
def gossamer_run(_gossamer_bench: Bench) -> Callable[..., Run]:
    """Run an experiment with the arguments of `gossamer.run`, or with `on="docker"`.

    A lost node fails the test, unless the further argument `max_lost` allows so many. `max_restarts` limits
    the restarts that no fault has scheduled.
    """
    return _gossamer_bench.run
