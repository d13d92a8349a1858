"""List the options of `gossamer run` by their purpose."""

from __future__ import annotations

from collections import defaultdict
from typing import Any, Final, override

import typer

_ARGUMENTS: Final = "Arguments"
_OTHERS: Final = "Options"
_PURPOSES: Final = {
    "Results": "--out --json --junit --live --track --references --figures --verbose",
    "Thresholds": "--min-accuracy --target --stop-at-target --equal-to "
    "--max-bytes --max-seconds --max-joules --max-lost --max-restarts --check-boards --accept",
    "Boards (--on hil)": "--port --boards --virtual --no-flash --wifi --broker --yes",
}


class RunCommand(typer.core.TyperCommand):  # ty: ignore[possibly-missing-submodule]
    """Print each option under the heading that `_PURPOSES` gives it, or else among the first ones."""

    @override
    def format_options(self, ctx: Any, formatter: Any) -> None:
        heading_of = {flag: heading for heading, flags in _PURPOSES.items() for flag in flags.split()}
        rows = defaultdict(list)
        for parameter in self.get_params(ctx):
            if (row := parameter.get_help_record(ctx)) is not None:
                is_argument = parameter.param_type_name == "argument"
                rows[_ARGUMENTS if is_argument else heading_of.get(parameter.opts[0], _OTHERS)].append(row)
        for heading in (_ARGUMENTS, _OTHERS, *_PURPOSES):
            with formatter.section(heading):
                formatter.write_dl(rows[heading])
