import os
from contextlib import ExitStack

import pytest


@pytest.fixture
def usb_desk(tmp_path, monkeypatch):
    """Return a function that makes a desk of mock boards. The current folder has `small.toml`."""
    pytest.importorskip("serial")
    pytest.importorskip("esptool", reason="esptool is not installed")
    if os.name != "posix":
        pytest.skip("the mock boards need pseudo-terminals")
    from tests.hil.usb_desk import Desk
    from tests.hil.usb_desk.runs import EXPERIMENT

    monkeypatch.chdir(tmp_path)
    (tmp_path / "small.toml").write_text(EXPERIMENT)
    with ExitStack() as stack:
        yield lambda *args, **options: stack.enter_context(Desk(*args, **options))
