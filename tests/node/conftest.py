"""Build the small modules of the core in every way that must give the same bits."""

from __future__ import annotations

import os

import pytest

from tests.node.parts import BUILDS, Parts, load


def _chosen() -> list[object]:
    if named := os.environ.get("GOSSAMER_PARTS", ""):
        return [named]
    plain = [name for name, build in BUILDS.items() if not build.checked]
    marks = {"usual": (), "clang-O2": pytest.mark.slow, "clang-fast": pytest.mark.slow}
    return [pytest.param(name, marks=marks.get(name, pytest.mark.long)) for name in plain]


@pytest.fixture(scope="session", params=_chosen())
def build_name(request: pytest.FixtureRequest) -> str:
    """Name one build of the modules; tests that use it run once for each."""
    build = BUILDS[request.param]
    if not build.found:
        pytest.skip(f"no {build.compiler} here")
    return str(request.param)


@pytest.fixture(scope="session")
def parts(build_name: str) -> Parts:
    return load(build_name, layers=False)
