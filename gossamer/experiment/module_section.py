"""Bring a PyTorch module into an experiment: `module = "net.py:Net"` in [model].

Loading runs the module once, and writes its layout into the section. A run's folder therefore opens without running it.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from gossamer.errors import ExperimentError, GossamerError, RunError
from gossamer.experiment._explain import Finding
from gossamer.experiment._sections import ExperimentSection, ModelSection, TrainSection
from gossamer.experiment.data import DataSection
from gossamer.experiment.module_layout import ModuleLayout
from gossamer.experiment.own_rules import OwnRules, short, split
from gossamer.experiment.section import Section
from gossamer.experiment.setup import Setup
from gossamer.spec.constants import ELEMENTS_MAX, Task
from gossamer.spec.tasks import task_of

if TYPE_CHECKING:
    from torch import nn

    from gossamer.models.dataset import Dataset
    from gossamer.models.modules.loading import ModuleCode

KEY: Final = ("model", "module")
_HASH_DIGITS: Final = 16
_LAYOUTS: Final[dict[tuple[Any, ...], ModuleLayout]] = {}  # A run loads its experiment several times.


def with_rule_hooks(sections: Mapping[str, Section]) -> dict[str, Section]:
    """Note in [model] what the rule classes use or define of the model."""
    model = sections.get("model")
    own = [one for one in map(sections.get, ("policy", "schedule")) if isinstance(one, OwnRules)]
    if not isinstance(model, ModelSection):
        return dict(sections)
    hooks = sorted({name for one in own for name in getattr(one, "program").hooks})  # noqa: B009
    return {**sections, "model": model.model_copy(update={"rule_hooks": tuple(hooks) or None})}


def complete_module(
    sections: Mapping[str, Section], folder: Path, may_run: bool
) -> tuple[dict[str, Section], list[Finding]]:
    """Return the sections with the module's file found from a folder, and with its layout; and what is wrong."""
    model, head, data, train = map(sections.get, ("model", "experiment", "data", "train"))
    if not isinstance(model, ModelSection) or model.module is None:
        return dict(sections), []
    file, name = split(model.module)
    state = model.state and str((folder / model.state).resolve())
    model = model.model_copy(update={"module": f"{(folder / file).resolve()}:{name}", "state": state})
    found = {**sections, "model": model}
    is_valid = isinstance(head, ExperimentSection) and isinstance(data, DataSection) and isinstance(train, TrainSection)
    if not (is_valid and (may_run or model.layout is None)):
        return found, []
    try:
        code = _code_of(model, may_run)
        model = model.with_code(code).model_copy(update={"hash": code.digest[:_HASH_DIGITS]})
        modules = code.modules(head.seed)
        if len(modules) not in (1, head.nodes):
            what = f"lists {len(modules)} modules for {head.nodes} nodes"
            return found, [(KEY, what, "give one for each node, or a single one for all")]
        if model.layout is None or sections["model"].hash is None:
            key = (
                code.digest,
                head.seed,
                model.input,
                model.dtype,
                model.classes,
                model.rule_hooks,
                repr(data.model_copy(update={"file": None}) if data.sha256 else data),  # A run moves its arrays.
                train.task,
            )
            if key not in _LAYOUTS:
                from gossamer.models.modules.describing import describe

                task = task_of(Task[(train.task or "classification").upper()])
                _LAYOUTS[key] = describe(modules, model, _samples(data, head, task), task.has_classes)
            model = model.model_copy(update={"layout": _LAYOUTS[key]})
    except ExperimentError as error:
        return found, [(KEY, str(problem), None) for problem in error.problems]
    except GossamerError as error:
        key = (
            tuple(where.split(".")) if (where := error.where or "").startswith("model.") and ":" not in where else None
        )
        return found, [(key, error.what, error.mend) if key else (KEY, str(error), None)]
    if "float" not in model.layout.dtype and data.file is not None and "scaling" not in data.model_fields_set:
        found["data"] = data.model_copy(update={"scaling": "none"})  # Tokens must stay what they are.
    return found | {"model": model}, []


def _samples(data: DataSection, head: ExperimentSection, task: Any) -> Dataset:
    """Read the data without a model, and without scaling them. Raises ExperimentError."""
    from gossamer.models.data import load
    from gossamer.models.files import Purpose, read

    if data.set is not None:
        return load(data.set)
    outputs = len(data.label) if isinstance(data.label, tuple) else 1
    stand_in = task(1, (1, 1, outputs), tuple(map(float, task.options.values())))
    unscaled, purpose = data.model_copy(update={"scaling": "none"}), Purpose.of_experiment(data, head.seed)
    dataset, problems = read(unscaled, task=stand_in, purpose=purpose, features_max=ELEMENTS_MAX)
    if dataset is None:
        raise ExperimentError(problems)
    return dataset


def _code_of(model: ModelSection, may_run: bool) -> ModuleCode:
    """Copy the code of a section. Raises GossamerError if it must not run, or has changed."""
    from gossamer.models.modules.loading import ModuleCode
    from gossamer.rules.drafts.program import allow_imports, present_code
    from gossamer.rules.reading.file import read_text
    from gossamer.rules.reading.without_running import is_trusted, trusting

    assert model.module is not None
    file, name = split(model.module)
    state = None if model.state is None else Path(model.state)
    for key, path in ("module", file), ("state", state):
        if path is not None and not path.is_file():
            raise RunError(f"there is no file {path}", f"model.{key}", "the path is relative to the experiment file")
    text = read_text(file, model.module)
    if may_run := may_run or is_trusted(file):
        allow_imports(file, text)
    code = ModuleCode.of(file, name, present_code(file, text), state)
    if not (may_run or code.has_run):
        raise RunError("is ordinary Python, and a run's folder runs none by itself", str(file), trusting(file))
    if model.hash not in (None, code.digest[:_HASH_DIGITS]):
        what = f"is {model.hash}, but {short(model.module)} or a file that it needs has changed since"
        raise RunError(what, "model.hash", "remove the key to accept the change")
    return code


def module_code(model: ModelSection) -> ModuleCode:
    """Return the code of a section that has a module. Raises GossamerError if it must not run."""
    return model.module_code or _code_of(model, may_run=False)


def modules_of(experiment: Setup) -> Sequence[nn.Module]:
    """Return an experiment's module, or that of each node. Do not change them. Raises GossamerError."""
    return module_code(experiment.model).modules(experiment.experiment.seed)


def unfit_for_torch(e: Setup) -> Iterator[Finding]:
    """Find the options that cannot work with a module, or with rules that use one."""
    hooks, layout = e.model.rule_hooks or (), e.model.layout
    if not (hooks or layout):
        return
    if e.train.is_private:
        key = "dp_epsilon" if e.train.dp_epsilon is not None else "dp_noise"
        what = "needs each sample's own gradient, which cannot be guaranteed for a module or a loss of your own"
        yield ("train", key), what, "use a model that nodes can compute, with the task's loss"
    programs = [one for one in (e.policy.program, e.schedule.program) if one is not None]
    if "loss" in hooks and (others := [one.name for one in programs if one.needs["needs_targets"]]):
        what = f"{others[0]} changes the task's loss through its targets or logits, but a class defines `loss`"
        yield ("policy", "name"), what, "write all of it in `loss`"
    for name in ("loss", "predict"):
        if sum(name in one.hooks for one in programs) > 1:
            yield ("schedule", "policy"), f"defines `{name}`, and so does the policy", "define it in one of them"
    if layout is None:
        return
    if "float" not in layout.dtype and e.data.scaling not in ("none", "auto"):
        yield ("data", "scaling"), f"would change the samples, which the module takes as {layout.dtype}", "remove it"
    for key, is_set in (("boards", bool(e.boards.groups)), ("burst", e.burst.on)):
        if is_set:
            yield (key,), "describes boards, which cannot compute model.module", "remove it"
    if layout.is_mixed:
        yield from _unfit_for_mixed(e)


def _unfit_for_mixed(e: Setup) -> Iterator[Finding]:
    program = e.policy.program
    if e.policy.name != "local" and (program is None or ("share" in program.entries and not program.sends_arrays)):
        what = f"{program.name if program else e.policy.name} merges weights, but the nodes' architectures differ"
        fix = 'write a rule class that sends other arrays, such as prototypes or logits, or choose "local"'
        yield ("policy", "name"), what, fix
    for name in {"consensus_distance", "mean_model"}.intersection(e.metrics.built_in or ()):
        yield ("metrics", "built_in"), f"{name!r} needs a mean of different architectures", "remove it"
