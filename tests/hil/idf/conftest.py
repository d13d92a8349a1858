"""The node that several files run, built once."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.hil.idf.project import build


@pytest.fixture(scope="session")
def mqtt_node(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a node over MQTT whose inbox and outbox are as small as they may be."""
    return build(
        tmp_path_factory.mktemp("mqtt"), {"GOSSAMER_INBOX": "4", "GOSSAMER_OUTBOX_KB": "4"}, None, "-DGS_HAS_PSA"
    )
