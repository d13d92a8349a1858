"""Bring a PyTorch module into an experiment: `module = "net.py:Net"` in [model].

Loading runs the module once. If nodes can compute it, its layers and weights take its place. Otherwise it is a draft,
and its layout is written into the section. Either way, a run's folder opens without running it.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from gossamer.errors import ExperimentError, GossamerError, RunError
from gossamer.experiment._explain import Finding
from gossamer.experiment._load import MODULE_OPTIONS, frozen_tables
from gossamer.experiment._model import Experiment
from gossamer.experiment._sections import ExperimentSection, ModelSection, TrainSection
from gossamer.experiment.data import DataSection
from gossamer.experiment.module_layout import ModuleLayout, ModuleOutcome
from gossamer.experiment.own_rules import OwnRules, short, split
from gossamer.experiment.section import Section
from gossamer.experiment.setup import Setup
from gossamer.experiment.taken_weights import store_weights
from gossamer.experiment.trained_scaling import TrainedScaling
from gossamer.spec.constants import Task
from gossamer.spec.tasks import task_of

if TYPE_CHECKING:
    from gossamer.models.modules.loading import ModuleCode
    from gossamer.models.modules.translating import Translation
    from gossamer.models.taken_outputs import Naming

KEY: Final = ("model", "module")
_HASH_DIGITS: Final = 16
_RECORDED: Final = "it was recorded as a draft"
# A run loads its experiment several times, and a study once for each trial.
_EXAMINED: Final[dict[tuple[Any, ...], Translation | _Draft]] = {}
_TRAINED: Final[dict[str, tuple[TrainedScaling, Naming]]] = {}


@dataclass(frozen=True)
class _Draft:
    layout: ModuleLayout
    obstacle: str
    has_tokens: bool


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
    """Return the sections with the module's layers, or else its layout and its file's whole path; and what is wrong."""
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
        if len(modules := code.modules(head.seed)) not in (1, head.nodes):
            what = f"lists {len(modules)} modules for {head.nodes} nodes"
            return found, [(KEY, what, "give one for each node, or a single one for all")]
        code = code.with_opened(head.seed)
        if model.hash is not None and model.layout is not None:
            return found | {"model": model.with_code(code)}, []
        # A run moves its files, and their digests stay.
        placeless = model.model_copy(update={"module": name, "state": None, "hash": None})
        samples = data.model_copy(update={"file": None}) if data.sha256 else data
        key = code.digest, code.code.opened, head.seed, repr(placeless), repr(samples), train.task
        if key not in _EXAMINED:
            _EXAMINED[key] = _examine(modules, model, data, head, train.task or "classification")
        if not isinstance(examined := _EXAMINED[key], _Draft):
            return found | _with_layers(examined, model, train), []
    except ExperimentError as error:
        return found, [(KEY, str(problem), None) for problem in error.problems]
    except GossamerError as error:
        key = (
            tuple(where.split(".")) if (where := error.where or "").startswith("model.") and ":" not in where else None
        )
        return found, [(key, error.what, error.mend) if key else (KEY, str(error), None)]
    model = model.model_copy(update={"hash": code.digest[:_HASH_DIGITS], "layout": examined.layout})
    model = model.with_code(code).with_outcome(ModuleOutcome(obstacle=examined.obstacle))
    return found | {"model": model, "data": _for_tokens(data) if examined.has_tokens else data}, []


def _examine(
    modules: Sequence[Any], model: ModelSection, data: DataSection, head: ExperimentSection, task_name: str
) -> Translation | _Draft:
    """Translate a module, or else describe it. One that was recorded as a draft stays one. Raises GossamerError."""
    from gossamer.models.modules.describing import describe, read_samples, takes_tokens
    from gossamer.models.modules.translating import translate

    task = task_of(Task[task_name.upper()])
    samples = read_samples(data, head.seed, task)
    if samples is None and model.input is None:
        raise RunError(
            f"is missing, and {data.called} does not tell it", "model.input", "add [height, width, channels]"
        )
    obstacle = _RECORDED
    try:
        if model.hash is None:
            return translate(modules, model, samples.axes if samples and model.axes is None else None, task_name)
    except GossamerError as error:
        if model.batch_norm is not None or samples is None:
            raise
        obstacle = (error.problems[0] if isinstance(error, ExperimentError) else error).what
    if samples is None:
        raise RunError(f"cannot be trained on {data.called}, because {obstacle}", "model.module", "remove model.hash")
    layout = describe(modules, model, samples, task.has_classes)
    return _Draft(layout, obstacle, takes_tokens(modules[0], layout, samples.rows(model)))


def _for_tokens(data: DataSection) -> DataSection:
    """Let tokens stay what they are: unscaled, and with the columns of an array that look like counters."""
    unscaled = {"scaling": "none"} if data.file is not None and data.scaling == "auto" else {}
    return data.model_copy(update=unscaled | ({"features": data.features or ("x",)} if data.kind == "npz" else {}))


def _with_layers(found: Translation, model: ModelSection, train: TrainSection) -> dict[str, Section]:
    """Return [model] and [train] as they would be if the module's layers and weights were written into them."""
    kept = {key: getattr(model, key) for key in model.model_fields_set.difference(MODULE_OPTIONS)}
    options = kept | frozen_tables(found.options) | {"weights": store_weights(found.npy, TrainedScaling())}
    model = ModelSection.model_validate(options).with_outcome(ModuleOutcome(is_taken=True, warnings=found.warnings))
    if found.trainable is not None and "trainable" not in train.model_fields_set:
        train = train.model_copy(update={"trainable": tuple(found.trainable)})
    return {"model": model, "train": train}


def as_trained(experiment: Experiment) -> Experiment:
    """Let the weights of a translated module keep the scaling and the order of classes that they were trained with.

    Raises: ExperimentError.
    """
    from gossamer.models.prepare import deal
    from gossamer.models.taken_outputs import Naming, name_outputs
    from gossamer.models.taken_scaling import may_scale, scaling_of_model
    from gossamer.preparing import job_of

    model, data, train = experiment.model, experiment.data, experiment.train
    npy = Path(str(model.weights)).read_bytes()

    def scaled(scaling: TrainedScaling) -> Experiment:
        weights = store_weights(npy, scaling)
        return experiment.model_copy(update={"model": model.model_copy(update={"weights": weights})})

    key = repr((model, data, experiment.experiment, train.task, train.task_options, train.trainable, train.is_private))
    if key not in _TRAINED:
        try:
            job = job_of(experiment, deal(experiment))
            scaling = scaling_of_model(job) if may_scale(experiment) else TrainedScaling()
            if scaling.dumps() != TrainedScaling().dumps():
                job = job_of(trained := scaled(scaling), deal(trained))
        except ExperimentError:
            return experiment  # Running it reports this, with whatever else is wrong.
        _TRAINED[key] = scaling, Naming() if data.file is None else name_outputs(job)
    scaling, naming = _TRAINED[key]
    outcome = replace(model.outcome, warnings=(*model.outcome.warnings, *filter(None, [naming.warning])))
    named = data if naming.classes is None else data.model_copy(update={"classes": naming.classes})
    return experiment.model_copy(update={"model": scaled(scaling).model.with_outcome(outcome), "data": named})


def draft_note(model: ModelSection) -> str:
    """Say why the engine torch runs a module; nothing if there is none."""
    if model.module is None:
        return ""
    why = model.outcome.obstacle or _RECORDED
    return f"note: the model runs in PyTorch ({why}); `gossamer experiment check` says more"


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
    if (code := model.module_code) is None:
        return _code_of(model, may_run=False)
    return code if model.state is None else replace(code, state=Path(model.state))  # A trial reads a copy of that.


def module_imports(model: ModelSection) -> AbstractContextManager[None]:
    """Let the imports within a module's methods find the copies of the user's modules."""
    return nullcontext() if model.module_code is None else model.module_code.code.imported()


def modules_of(experiment: Setup) -> Sequence[Any]:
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
