"""Run a test of C code twice: without sanitizers among the quick tests, and with them among the long ones."""

import pytest

BUILDS = [pytest.param(False, id="plain"), pytest.param(True, id="sanitized", marks=pytest.mark.long)]
# It gives the test and its fixtures the argument `sanitize`. Sanitizers take long to compile, and zig has none.
both_builds = pytest.mark.parametrize("sanitize", BUILDS)
