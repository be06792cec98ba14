"""Temporal search attributes. Workflows set their own, so they are present however a run was started."""

from typing import Any

from temporalio import workflow
from temporalio.common import SearchAttributeKey, SearchAttributeUpdate

_APP = SearchAttributeKey.for_keyword("IarnetApp")
_CAUSE = SearchAttributeKey.for_keyword("IarnetCause")
NODE_SEARCH_ATTRIBUTE = SearchAttributeKey.for_keyword("IarnetNode")
_REVISION = SearchAttributeKey.for_int("IarnetRevision")


def set_search_attributes(*, app: str = "", cause: str = "", node: str = "", revision: int = 0) -> None:
    """Upsert the search attributes that are non-empty and differ from their current values."""
    updates = [
        *_update_if_changed(_APP, app),
        *_update_if_changed(_CAUSE, cause),
        *_update_if_changed(NODE_SEARCH_ATTRIBUTE, node),
        *_update_if_changed(_REVISION, revision),
    ]
    if updates:
        workflow.upsert_search_attributes(updates)


def _update_if_changed(key: SearchAttributeKey[Any], value: str | int) -> list[SearchAttributeUpdate[Any]]:
    current = workflow.info().typed_search_attributes.get(key)
    return [key.value_set(value)] if value and value != current else []
