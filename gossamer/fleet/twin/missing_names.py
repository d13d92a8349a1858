"""Name what an application needs and the PC's stand-ins for ESP-IDF lack, from the output of a failed build."""

from __future__ import annotations

import re
from typing import Final

# These are the wordings of gcc, clang, GNU ld, lld and Apple's linker. The quotes depend on the locale.
_MISSING: Final = re.compile(
    r"error: (\S+\.h): No such file"
    r"|'(\S+\.h)' file not found"
    r"|(?:undefined reference to|error: implicit declaration of function|unknown type name) \W(\w+)"
    r"|undeclared (?:function|identifier) '(\w+)"
    r"|error: \W(\w+)\W undeclared"
    r"|undefined symbol: _?(\w+)"
    r'|"_(\w+)", referenced from'
)
_PAGE: Final = "docs/fleets/devices.md"


def build_remedy(output: str) -> str:
    """Return what to do about the errors that a compiler or linker has printed."""
    names = dict.fromkeys("".join(groups) for groups in _MISSING.findall(output))
    if "app_main" in names:
        return "define `void app_main(void)` in the application"
    if not names:
        return f"correct the error, or use --on chip if ESP-IDF builds this code ({_PAGE})"
    return (
        f"the PC has no {', '.join(names)}; unless that is a typo or a missing #include, use --on chip, "
        f"or --gossamer-fleet-on chip with pytest ({_PAGE})"
    )
