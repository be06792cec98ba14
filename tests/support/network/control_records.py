"""Application states and signed control records for tests."""

from datetime import UTC, datetime
from typing import Any

from iarnet.federation.adoption.records import sign_record
from iarnet.models.app import App, Revision
from iarnet.models.app_configuration import AppConfiguration
from iarnet.models.component import Component
from iarnet.models.control import AppState, ControlClaim, ControlRecord
from iarnet.models.resources import MIB, Resources
from iarnet.models.source import GitSource
from iarnet.network.membership.credentials import Credentials

CREATED_AT = datetime(2026, 1, 1, tzinfo=UTC)


def build_state(app: str = "shop", **component: Any) -> AppState:
    """Return the state of a stopped application with the component `web`."""
    defaults = {"name": "web", "kind": "worker", "image": "busybox", "resources": Resources(memory_bytes=MIB)}
    components = (Component.model_validate(defaults | component),)
    git = GitSource(url="https://example.com/shop")
    return AppState(
        configuration=AppConfiguration(source=git),
        app=App(name=app, git=git, status="stopped", revision=1, created_at=CREATED_AT, updated_at=CREATED_AT),
        revision=Revision(
            app=app, number=1, commit="c" * 40, tree="d" * 40, components=components, created_at=CREATED_AT
        ),
    )


def build_claim(origin: Credentials, controller: Credentials | None = None, **fields: Any) -> ControlClaim:
    """Return the origin's claim to `shop`, or that of an adopter."""
    signer = (controller or origin).member
    defaults = {"app": "shop", "created_at": CREATED_AT, "revision": 1, "epoch": 2**40 if controller else 0}
    names = {"origin_name": origin.member.name, "controller_name": signer.name}
    return ControlClaim(origin_id=origin.member.id, controller_id=signer.id, **names, **defaults | fields)


def build_record(origin: Credentials, state: AppState) -> ControlRecord:
    return sign_record(origin, build_claim(origin, app=state.app.name), state)
