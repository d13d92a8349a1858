"""Read `faults.attack`: the name of a shipped attack, or a function in a file, which is treated like a draft."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from gossamer.errors import RunError
from gossamer.experiment._explain import Finding, explain_unknown
from gossamer.experiment._sections import FaultsSection
from gossamer.experiment.own_rules import names_rules, short, split
from gossamer.experiment.setup import Setup
from gossamer.util.suggestions import did_you_mean, joined_advice, similar_names
from gossamer.util.user_code import load_function

_KEY = ("faults", "attack")


def load_attack(faults: FaultsSection) -> Callable[..., Any]:
    """Return the function that `faults.attack` names. Its file runs anew. Raises RunError."""
    from gossamer.rules.attacks import SHIPPED
    from gossamer.rules.drafts.live import live_object
    from gossamer.rules.reading.without_running import trusting

    assert faults.attack is not None
    if faults.attack in SHIPPED:
        return SHIPPED[faults.attack]
    file, name = split(faults.attack)
    if (code := faults.attack_code) is None:
        raise RunError("is ordinary Python, and a run's folder runs none by itself", str(file), trusting(file))
    live: Callable[..., Any] | None = live_object(code.text)
    return live or load_function(file, name, lambda: code, "attack")


def check_trusted(faults: FaultsSection) -> None:
    """Raise RunError if the attack's file must not run."""
    if faults.has_attack and faults.attack_code is None:
        load_attack(faults)


def complete_attack(faults: FaultsSection, folder: Path, may_run: bool) -> tuple[FaultsSection, list[Finding]]:
    """Return the section with the attack's file found from a folder and read, and what is wrong with the attack."""
    from gossamer.rules.attacks import SHIPPED

    if faults.attack is None or faults.attack == "none":
        return faults, []
    if names_rules(faults.attack):
        faults, wrong = _with_file(faults, folder, may_run)
        if wrong or faults.attack_code is None:
            return faults, wrong
    elif faults.attack in ("flip", "noise"):
        return faults, [(_KEY, f"is {faults.attack!r}", f'write faults.lie = "{faults.attack}" instead')]
    elif faults.attack not in SHIPPED:
        close = similar_names(str(faults.attack), [*SHIPPED, "none"], 0.5)
        fix = f"choose {', '.join(SHIPPED)} or none, or write FILE.py:FUNCTION"
        return faults, [(_KEY, f"is {faults.attack!r}", joined_advice(did_you_mean(close), fix))]
    try:
        function = load_attack(faults)
    except RunError as error:
        return faults, [(_KEY, f"{error.where}: {error.what}", error.mend)]
    return faults, list(_wrong_options(faults, function))


def _with_file(faults: FaultsSection, folder: Path, may_run: bool) -> tuple[FaultsSection, list[Finding]]:
    from gossamer.rules import RulesError
    from gossamer.rules.drafts.program import allow_imports, draft_hash, present_code
    from gossamer.rules.reading.file import read_text
    from gossamer.rules.reading.without_running import is_trusted

    assert faults.attack is not None
    file, name = split(faults.attack)
    file = (folder / file).resolve()
    if not (may_run or is_trusted(file)):  # The experiment is good for all but a simulation.
        return faults.model_copy(update={"attack": f"{file}:{name}"}), []
    if not file.is_file():
        return faults, [(_KEY, f"there is no file {file}", "the path is relative to the experiment file")]
    try:
        text = read_text(file, faults.attack)
    except RulesError as error:
        return faults, [(_KEY, str(error), None)]
    digest = f"{draft_hash(file, name, text):08x}"
    if faults.attack_hash not in (None, digest):
        what = f"is {faults.attack_hash}, but {short(faults.attack)} is {digest} now: the file has changed since"
        return faults, [(("faults", "attack_hash"), what, "remove the key to accept the changed file")]
    allow_imports(file, text)
    found = faults.model_copy(update={"attack": f"{file}:{name}", "attack_hash": digest})
    return found.with_copy(present_code(file, text)), []


def _wrong_options(faults: FaultsSection, function: Callable[..., Any]) -> Iterator[Finding]:
    """Compare `attack_options` with the function's parameters after the first."""
    given = faults.attack_options or {}
    try:
        _, *others = inspect.signature(function).parameters.values()
    except ValueError:
        yield _KEY, "names a function without a parameter", "give it one for the view: def attack(view): ..."
        return
    named = {one.name: one for one in others if one.kind in (one.POSITIONAL_OR_KEYWORD, one.KEYWORD_ONLY)}
    takes_any = any(one.kind is one.VAR_KEYWORD for one in others)
    for key, value in given.items():
        if key not in named and not takes_any:
            if named:
                yield explain_unknown(("faults", "attack_options", key), list(named), [], "key")
            else:
                yield ("faults", "attack_options", key), "is given, but the attack has no options", "remove it"
        elif not names_rules(faults.attack):
            is_switch = isinstance(named[key].default, bool)
            if type(value) not in ((bool,) if is_switch else (int, float)):
                fix = "give true or false" if is_switch else "give a number"
                yield ("faults", "attack_options", key), f"is {value!r}", fix
    for key, one in named.items():
        if one.default is one.empty and key not in given:
            yield ("faults", "attack_options"), f"lacks {key!r}", "set it, or give that parameter a default"


def unfit_for_attack(experiment: Setup) -> Iterator[Finding]:
    """Find the options under which no message can be forged."""
    if not experiment.faults.has_attack:
        return
    if experiment.experiment.pace == "free":
        what = "needs the honest messages of the same round, which free-running nodes do not wait for"
        yield _KEY, what, 'set experiment.pace = "lockstep", or use faults.lie'
    elif experiment.burst.speakers is not None:
        yield _KEY, "tells each victim something else, but a burst broadcasts its messages", "use faults.lie"
    elif experiment.faults.attack == "isolation" and experiment.policy.name == "fedavg":
        yield (
            _KEY,
            "isolates a node from its neighbours, but with fedavg, Byzantine nodes send only to the server",
            None,
        )
