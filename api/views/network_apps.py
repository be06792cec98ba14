"""Views of the applications that other nodes control, as an admin node shows them."""

import asyncio
from collections.abc import Collection, Sequence
from typing import TypeVar

from pydantic import BaseModel, ValidationError

from api.errors import ProblemDetails
from api.views.app_list import AppList
from api.views.apps import AppView
from iarnet.errors import AlreadyExists, Forbidden, IarnetError, NodeUnreachable, NotFound, ProviderError
from iarnet.federation.forwarded_requests import (
    ApiForwarding,
    create_lost_error,
    create_malformed_error,
    read_response,
)
from iarnet.models.access import Principal
from iarnet.models.control import ControlClaim, ControlRecord
from iarnet.models.forwarded_requests import ForwardedRequest
from iarnet.models.problem import Problem
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.source import GitSource
from iarnet.store.base import Store

_Model = TypeVar("_Model", bound=BaseModel)

# A silent controller must not hold up the list of all other applications for long.
_LIST_TIMEOUT_S, _VIEW_TIMEOUT_S = 5.0, 15.0


def list_visible_records(forwarding: ApiForwarding | None, principal: Principal) -> list[ControlRecord]:
    """Return the records of other controllers' applications, if the principal administers an admin node."""
    return forwarding.list_records() if forwarding and principal.is_allowed("app.adopt") else []


def require_not_deployed_elsewhere(
    forwarding: ApiForwarding | None, principal: Principal, name: str, git: GitSource
) -> None:
    """Raise `AlreadyExists` if a running controller has an application with this name and repository.

    A second one would hide it from this node, and keep this node from adopting it.
    """
    for record in list_visible_records(forwarding, principal):
        if forwarding is None or record.claim.app != name or forwarding.is_lost(record.claim):
            continue
        if (app := forwarding.read_app(record)) and app.git.url == git.url:
            raise AlreadyExists(
                f"{name} is already deployed from this repository, and {record.claim.controller_name} controls it.",
                where=name,
                hint=f"Deploy its latest commit with `iarnet deploy {name}`, or choose another name for a copy.",
            )


async def load_network_apps(store: Store, forwarding: ApiForwarding | None, principal: Principal) -> list[AppView]:
    """Ask each controller for its applications, except those whose names this node's own applications have."""
    if not (records := list_visible_records(forwarding, principal)) or forwarding is None:
        return []
    own = {app.name for app in await store.apps.list()}
    by_controller: dict[str, list[ControlRecord]] = {}
    for record in records:
        if record.claim.app not in own:
            by_controller.setdefault(record.claim.controller_id, []).append(record)
    lists = await asyncio.gather(*(_list_apps(forwarding, each, principal.name) for each in by_controller.values()))
    return [view for views in lists for view in views]


async def load_network_app(forwarding: ApiForwarding, record: ControlRecord, user: str) -> AppView:
    """Ask its controller for an application. Without an answer, return what the record knows.

    Raises:
        Forbidden: The controller refuses this node.
        NotFound: The controller no longer has the application.
    """
    claim, request = record.claim, ForwardedRequest(user=user, path=f"/api/v1/apps/{record.claim.app}")
    try:
        view = await _fetch(forwarding, claim, request, AppView, _VIEW_TIMEOUT_S)
    except NodeUnreachable as error:
        return _describe_record(forwarding, record, error)
    return view.model_copy(update={"name": claim.app, "controller": claim.controller_name})


async def _list_apps(forwarding: ApiForwarding, records: Sequence[ControlRecord], user: str) -> Collection[AppView]:
    claim, request = records[0].claim, ForwardedRequest(user=user, path="/api/v1/apps")
    try:
        found = await _fetch(forwarding, claim, request, AppList, _LIST_TIMEOUT_S)
    except IarnetError as error:
        return [_describe_record(forwarding, record, error) for record in records]
    names = {record.claim.app for record in records}
    views = {view.name: view for view in found.apps if view.name in names}
    return [view.model_copy(update={"controller": claim.controller_name}) for view in views.values()]


async def _fetch(
    forwarding: ApiForwarding, claim: ControlClaim, request: ForwardedRequest, model: type[_Model], timeout_s: float
) -> _Model:
    name = claim.controller_name
    try:
        async with asyncio.timeout(timeout_s), forwarding.send(claim, request) as (start, chunks):
            body = await read_response(chunks, name)
        if start.status == 200:
            return model.model_validate_json(body)
        problem = ProblemDetails.model_validate_json(body)
    except TimeoutError:
        hint = f"Check it with `iarnet network peers test {name}`."
        raise NodeUnreachable(f"The controller {name} does not answer.", where=name, hint=hint) from None
    except ValidationError:
        raise create_malformed_error(name) from None
    kind = {403: Forbidden, 404: NotFound}.get(start.status, ProviderError)
    raise kind(f"{name}: {problem.detail}", where=problem.where, hint=problem.hint)


def _describe_record(forwarding: ApiForwarding, record: ControlRecord, error: IarnetError) -> AppView:
    claim, app = record.claim, forwarding.read_app(record)
    if forwarding.is_lost(claim):
        error = create_lost_error(claim)
    return AppView(
        **(app.model_dump(include={"title", "description", "commit"}) if app else {}),
        name=claim.app,
        project=app.project if app else DEFAULT_PROJECT,
        controller=claim.controller_name,
        git=app.git.model_copy(update={"declaration": ""}) if app else GitSource(url="unknown"),
        status="unknown",
        revision=claim.revision,
        problems=(Problem(code="controller-unavailable", component="", message=error.message, remedy=error.hint),),
        created_at=claim.created_at,
        updated_at=app.updated_at if app else claim.created_at,
    )
