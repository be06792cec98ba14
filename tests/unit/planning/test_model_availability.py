"""The bound models that cannot be called, or that depend on one node."""

from iarnet.models.inference import ModelReplica
from iarnet.planning.model_availability import explain_unavailable_models, list_model_failure_points

REPLICAS = [
    ModelReplica(model="spread", node="a", status="ready"),
    ModelReplica(model="spread", node="b", status="ready"),
    ModelReplica(model="crowded", node="a", server="one", status="ready"),
    ModelReplica(model="crowded", node="a", server="two", status="ready"),
    ModelReplica(model="crowded", node="c", status="untrusted", message="Trust c."),
    ModelReplica(model="foreign", node="c", status="untrusted", message="Trust c."),
]
MODELS = ["spread", "crowded", "foreign", "missing"]


def test_model_with_one_usable_owner_is_a_single_point_of_failure() -> None:
    points = list_model_failure_points(MODELS, REPLICAS)
    assert [each.message for each in points] == ["Only a serves the model crowded."]


def test_model_without_a_usable_replica_is_a_problem_with_a_remedy() -> None:
    foreign, missing = explain_unavailable_models(MODELS, REPLICAS)
    assert ("foreign" in foreign.message, foreign.remedy) == (True, "Trust c.")
    assert ("missing" in missing.message, "models serve" in missing.remedy) == (True, True)
