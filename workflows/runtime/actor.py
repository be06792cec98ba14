"""The actor on whose behalf a workflow runs."""

from temporalio import workflow

from iarnet.models.access import ACTOR_MEMO_KEY, TEMPORAL_ACTOR


def get_run_actor() -> str:
    """Return the actor that the node put in the run's memo, or `TEMPORAL_ACTOR` if another client started the run."""
    return workflow.memo_value(ACTOR_MEMO_KEY, TEMPORAL_ACTOR, type_hint=str)
