"""The bound models that a node cannot call, or that depend on one node. Pure."""

from collections.abc import Iterable, Sequence

from iarnet.models.inference import ModelReplica
from iarnet.models.problem import Problem
from iarnet.planning.high_availability import build_failure_point


def select_unavailable_models(models: Iterable[str], replicas: Sequence[ModelReplica]) -> list[str]:
    """Return the models without a ready replica among those that a node knows."""
    return [model for model in models if not _list_owners(model, replicas)]


def explain_unavailable_models(models: Iterable[str], replicas: Sequence[ModelReplica]) -> list[Problem]:
    """Return a problem, with its remedy, for each model without a ready replica."""
    problems = []
    for model in select_unavailable_models(models, replicas):
        remedies = dict.fromkeys(each.message for each in replicas if each.model == model and each.message)
        message = f"The model {model} has no replica that this node can call."
        remedy = " ".join(remedies) or "Start one with `iarnet models serve` or `iarnet models attach`."
        problems.append(Problem(code="model-unavailable", component="", message=message, remedy=remedy))
    return problems


def list_model_failure_points(models: Iterable[str], replicas: Sequence[ModelReplica]) -> list[Problem]:
    """Return the models whose ready replicas all have one owner, through which every request to them passes."""
    remedy = "Serve it on another node that the controller and its standbys trust."
    return [
        build_failure_point("", f"Only {min(owners)} serves the model {model}.", remedy)
        for model in models
        if len(owners := _list_owners(model, replicas)) == 1
    ]


def _list_owners(model: str, replicas: Sequence[ModelReplica]) -> set[str]:
    return {each.node for each in replicas if each.model == model and each.status == "ready"}
