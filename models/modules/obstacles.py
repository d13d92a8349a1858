"""List what keeps nodes from computing an experiment's model. PyTorch is imported only for a module."""

from __future__ import annotations

from gossamer.errors import ExperimentError, GossamerError, Problem
from gossamer.experiment import Experiment
from gossamer.experiment.module_section import modules_of
from gossamer.experiment.own_rules import split
from gossamer.models.frameworks import pytorch
from gossamer.util.seeding import seeded

_KEY = "model.module"


def model_obstacles(experiment: Experiment) -> list[Problem]:
    """Return what must change before boards can train the model; nothing unless it needs the engine `torch`."""
    found = module_obstacles(experiment)
    if hooks := experiment.model.rule_hooks:
        names = " and ".join(f"`{'self.model' if name == 'model' else name}`" for name in hooks)
        what = f"a rule class uses the model as a PyTorch module, through {names}"
        found.append(Problem("", "model", what, "nodes offer its weights as `self.w`, and its loss in see_gradient"))
    return found


def check_inference(experiment: Experiment) -> None:
    """Raise ExperimentError unless nodes can predict as a run of this experiment does. Its loss does not matter."""
    if experiment.model.module is not None or "predict" in (experiment.model.rule_hooks or ()):
        raise ExperimentError(model_obstacles(experiment))


def module_obstacles(experiment: Experiment) -> list[Problem]:
    """Return those of `model.module` alone."""
    model = experiment.model
    if model.module is None or model.layout is None:
        return []
    what = f"only the simulator can run {split(model.module)[1]}, with PyTorch"
    try:
        modules = modules_of(experiment)
    except GossamerError as error:
        return [Problem("", _KEY, f"{what}, and its layers cannot be listed: {error}")]
    found = [Problem("", _KEY, what, "for anything else, change this:")]
    if len(modules) > 1:
        what = f"lists {len(modules)} modules, but all boards have one architecture"
        found.append(Problem("", _KEY, what, "give one module; model.node_weights lets nodes start differently"))
    from gossamer.models.modules.probing import copy_of

    layout, task = model.layout, experiment.train.task or "classification"
    may_rearrange = not (layout.channels_last and len(layout.shape) == 3)
    for module in {repr(one): one for one in modules}.values():
        name = type(module).__name__ if len(modules) > 1 else ""
        try:
            with seeded(0):  # Tracing may leave its proxies in a module, so it gets a copy.
                pytorch.take(copy_of(module), layout.shape, task, may_rearrange=may_rearrange)
        except ExperimentError as error:
            found += [Problem(name, one.key, one.what, one.mend) for one in error.problems]
        except GossamerError as error:
            found.append(Problem(name, error.where or "model", error.what, error.mend))
        except Exception as error:  # Tracing runs the user's code, which can fail in any way.
            found.append(Problem(name, "model", f"cannot be taken apart into layers: {error!r}"))
    if len(found) == 1 and not model.rule_hooks:  # Nodes have all its layers.
        found.append(Problem("", _KEY, model.outcome.obstacle or "has a model.hash, so it stays a draft; remove that"))
    return list(dict.fromkeys(found))
