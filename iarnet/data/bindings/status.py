"""The state of bindings, and of the applications and resources that they connect."""

from typing import Literal

from pydantic import Field

from iarnet.models.app import App
from iarnet.models.base import AppName, ComponentName, Timestamp, Value
from iarnet.models.resource_binding import ResourceBinding
from iarnet.store.base import Store
from iarnet.traffic.firewall.status import load_app_firewall

BindingState = Literal["active", "pending", "failed", "copying", "unbinding"]


class BindingStatus(Value):
    """A binding, and whether it is in effect. It has no values of variables.

    - `active`: the application runs with it, and its network path is open.
    - `pending`: the application or the resource is not running, or a change has yet to apply it.
    - `failed`: the network path cannot be opened.
    - `copying`: the data of the replaced component is being copied, and its clients are stopped.
    - `unbinding`: it is deleted once the application runs without it.
    """

    app: AppName
    resource: AppName = Field(examples=["main"])
    model: str | None = Field(
        description="The bound model. `resource` is then only the binding's name.", examples=[None]
    )
    state: BindingState
    message: str = Field(default="", description="Why it is not active.")
    components: tuple[ComponentName, ...] = Field(description="Those that have it, or else those that were named.")
    variables: tuple[str, ...] = Field(examples=[["DATABASE_URL"]])
    replaces: ComponentName | None
    path: str | None = Field(description="Where it is mounted.", examples=[None])
    read_only: bool
    created_at: Timestamp
    created_by: str


async def describe_binding(store: Store, binding: ResourceBinding) -> BindingStatus:
    """Return the status of a stored binding. Raises `NotFound` if its application was deleted meanwhile."""
    app = await store.apps.get(binding.app)
    revision = await store.revisions.get(app.name, app.revision)
    applied = next((each for each in (revision.bindings if revision else ()) if each.binding == binding), None)
    state, message = await _evaluate(store, app, binding, is_applied=applied is not None)
    return BindingStatus(
        **binding.model_dump(
            include={"app", "resource", "model", "replaces", "read_only", "created_at", "created_by"}
        ),
        state=state,
        message=message,
        components=applied.components if applied else binding.components,
        variables=tuple(variable.name for variable in binding.list_variables()),
        path=binding.mount.path if binding.mount else None,
    )


async def is_running(store: Store, app: App) -> bool:
    """Return whether a revision of an application runs. A stopped one whose start has failed has no instances."""
    if not app.revision or app.status == "stopped":
        return False
    return app.status != "failed" or bool(await store.instances.list(app=app.name))


async def _evaluate(
    store: Store, app: App, binding: ResourceBinding, *, is_applied: bool
) -> tuple[BindingState, str]:
    if binding.phase != "bound":
        return binding.phase, ""
    if not await is_running(store, app):
        return "pending", f"{app.name} is not running."
    if not is_applied:
        return "pending", f"The next change of {app.name} applies it."
    if binding.port:
        firewall = await load_app_firewall(store, binding.resource)
        for rule in (firewall.describe(r) for r in firewall.rules if r.is_binding and r.source_app == app.name):
            if rule.state != "enforced":
                return "failed" if rule.state == "failed" else "pending", rule.message
    return "active", ""
