"""Read models of environments and previews."""

from contextlib import suppress
from typing import Literal

from pydantic import Field

from api.context import ApiContext
from api.views.domains import DomainViewBuilder
from iarnet.errors import NotFound
from iarnet.models.app import AppStatus, Promotion
from iarnet.models.base import AppName, Timestamp, Value
from iarnet.models.environment import BASE_ENVIRONMENT, Environment
from iarnet.models.traffic import is_served_natively
from iarnet.planning.inheritance import list_withheld_variables


class EnvironmentView(Value):
    """An environment and the state of its application `app`.

    `promotion` names the revision whose images it runs. `urls` are those of its domains. `pull_request` and
    `expires_at` are set only for a preview. `withheld_variables` are those of `inherits_from` that it lacks.
    """

    name: str = Field(examples=["staging"])
    app: AppName = Field(examples=["shop-staging"])
    kind: Literal["base", "permanent", "preview"]
    ref: str = Field(examples=["develop"])
    status: AppStatus
    revision: int
    commit: str | None = Field(examples=["9fceb02d0ae598e95dc970b74767f19372d61af8"])
    promotion: Promotion | None
    inherits_from: AppName | None
    inherit_variables: tuple[str, ...] = Field(examples=[["LOG_LEVEL"]])
    inherit_secrets: tuple[str, ...] = Field(examples=[["SENTRY_DSN"]])
    withheld_variables: tuple[str, ...] = Field(examples=[["DATABASE_URL"]])
    urls: tuple[str, ...] = Field(examples=[["https://staging.example.org"]])
    pull_request: int | None
    expires_at: Timestamp | None


class EnvironmentList(Value):
    """The base application, then its permanent environments, then its previews."""

    base: AppName
    environments: list[EnvironmentView]


async def load_environment_list(context: ApiContext, base: str) -> EnvironmentList:
    """Load all environments of a base application. Raises `NotFound`."""
    views = [await load_environment_view(context, base, None)]
    for each in sorted(await context.store.environments.list_environments(base), key=lambda e: bool(e.preview)):
        with suppress(NotFound):  # deleted meanwhile
            views.append(await load_environment_view(context, each.app, each))
    return EnvironmentList(base=base, environments=views)


async def load_environment_view(context: ApiContext, name: str, environment: Environment | None) -> EnvironmentView:
    """Load the view of an application with its link, or of a base application. Raises `NotFound`."""
    app, preview = await context.store.apps.get(name), environment.preview if environment else None
    revision = await context.store.revisions.get(name, app.revision)
    parent = await context.store.apps.get(environment.parent) if environment and environment.parent else app
    return EnvironmentView(
        name=environment.name if environment else BASE_ENVIRONMENT,
        app=name,
        kind="preview" if preview else "permanent" if environment else "base",
        ref=app.git.ref,
        status="deleting" if preview and preview.is_deleting else app.status,
        revision=app.revision,
        commit=app.commit,
        promotion=revision.promotion if revision else None,
        inherits_from=environment.parent if environment else None,
        inherit_variables=environment.inherit_variables if environment else (),
        inherit_secrets=environment.inherit_secrets if environment else (),
        withheld_variables=list_withheld_variables(app.settings, parent.settings),
        urls=await _list_urls(context, name),
        pull_request=preview.source.pull_request if preview else None,
        expires_at=preview.expires_at if preview else None,
    )


async def _list_urls(context: ApiContext, app: str) -> tuple[str, ...]:
    domains = [d for d in await context.store.domains.list(app) if not (d.redirect_to or "*" in d.host)]
    services = await context.store.traffic.list_services(app) if domains else []
    builder = DomainViewBuilder(
        http_port=context.http_port,
        https_port=context.https_port,
        ingress_errors={},
        domain_errors={},
        now=context.clock(),
        native_apps={app} if services and is_served_natively(services) else (),
    )
    return tuple(builder.build(domain, None).url for domain in sorted(domains, key=lambda d: len(d.host)))
