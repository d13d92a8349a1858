"""The Python programs in a cluster's Dockerfile run with today's code."""

from __future__ import annotations

import re
import shlex
import sys
from unittest.mock import Mock

import pytest

from gossamer.twin_emu.clusters import manifest_image
from tests.conformance.random_experiments import RULES


def test_its_programs_install_the_toolchain_and_build_the_nodes(monkeypatch: pytest.MonkeyPatch) -> None:
    install, node_image, prebuild = Mock(), Mock(), Mock()
    monkeypatch.setattr("gossamer.toolchain.installing.install", install)
    monkeypatch.setattr(manifest_image, "node_image", node_image)
    monkeypatch.setattr(manifest_image, "prebuild", prebuild)
    text = manifest_image.dockerfile(has_data=True, rules=["", f"{RULES / 'patient.py'}:Patient"])

    for command in re.findall(r"python -c (.*) \\$", text, re.MULTILINE):
        program, *arguments = shlex.split(command)
        monkeypatch.setattr(sys, "argv", ["-c", *arguments])
        exec(program, {})

    install.assert_called_once_with()
    assert node_image.call_count == 4  # with and without the rules, for each of two clocks
    assert [bool(call.args[0]) for call in prebuild.call_args_list] == [False, True]
