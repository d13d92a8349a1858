"""Write JUnit XML, which CI systems display as test results."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Literal
from xml.etree import ElementTree

from gossamer.errors import RunError
from gossamer.util.outputs import check_outputs, starting_with

# A board's log can contain escape sequences, which XML 1.0 does not allow even as character references.
_NOT_XML: Final = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1f\ud800-\udfff\ufffe\uffff]")
_is_report: Final = starting_with(
    rb'<\?xml [^>]*>\s*<testsuite (name="gossamer[ "]|[^>]*><testcase classname="gossamer\.arguments")'
)


@dataclass(frozen=True)
class Case:
    """A test case. The start of `text` is the message of one that did not pass."""

    subject: str
    name: str
    outcome: Literal["passed", "failure", "error", "skipped"]
    text: str = ""
    seconds: float = 0.0


def check_junit(path: Path) -> None:
    """Raise RunError if a report would replace anything but a JUnit report of Gossamer's. Raises OSError."""
    if not (path.is_char_device() or path.is_fifo()):  # such as /dev/stdout
        check_outputs([path], _is_report, "--junit")


def write_junit(path: Path, suite_name: str, cases: Sequence[Case]) -> None:
    """Write one test suite. Raises RunError."""
    outcomes = [case.outcome for case in cases]
    counts = {"tests": len(cases), "failures": outcomes.count("failure"), "errors": outcomes.count("error")}
    counts["skipped"] = outcomes.count("skipped")
    suite = ElementTree.Element("testsuite", {"name": suite_name} | {key: str(n) for key, n in counts.items()})
    seen: Counter[tuple[str, str]] = Counter()
    for case in cases:
        subject, name, text = (_NOT_XML.sub("\ufffd", own) for own in (case.subject, case.name, case.text))
        seen[subject, name] += 1
        if seen[subject, name] > 1:  # GitLab shows only the first case of a name.
            name += f" ({seen[subject, name]})"
        element = ElementTree.SubElement(suite, "testcase", classname=f"gossamer.{subject}", name=name)
        element.set("time", f"{case.seconds:.3f}")
        if case.outcome != "passed":
            ElementTree.SubElement(element, case.outcome, message=_headline(text)).text = text
        elif text:
            ElementTree.SubElement(element, "system-out").text = text
    try:
        check_junit(path)
        path.parent.mkdir(parents=True, exist_ok=True)
        ElementTree.ElementTree(suite).write(path, "utf-8", xml_declaration=True)
    except OSError as error:
        raise RunError(f"cannot be written: {error.strerror or error}", str(path), "name another file") from error


def _headline(text: str) -> str:
    """Return the first line. If it only introduces a compiler's output, add the first error of that."""
    first, *rest = text.split("\n")
    causes = [line for line in rest if "error:" in line or "undefined reference" in line]
    return f"{first} {causes[0]}" if causes and first.endswith(":") else first
